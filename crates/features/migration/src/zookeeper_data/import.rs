//! Turns the database of a ZooKeeper into the first state of a cluster, with its sessions and all metadata.

use std::path::Path;
use std::time::Duration;

use orana_access::resources;
use orana_core::Timestamp;
use orana_member::{create_data_directory, wall_time};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{AclEntry, LeaseId, NodeImage, NodeOwner, State, StateBuilder, Zxid};
use orana_transport::admission::TransportSettings;
use orana_wire::zookeeper::Acl;
use orana_wire::zookeeper::data::{Database, DigestCheck, NodeKind, StoredNode, session_password};

use super::files::{LoadedDatabase, ZooKeeperDirectories};
use super::{AffectedNodes, MigrationError, MigrationReport, MigrationWarning};

/// The default of `max-session-timeout`, which is also ZooKeeper's: 20 ticks of two seconds.
const DEFAULT_MAX_SESSION_TIMEOUT: Duration = Duration::from_secs(40);
/// A client may have seen the beginning of a later epoch than the last transaction has, since an election writes
/// none. This is the distance of 256 elections.
const ZXID_DISTANCE: i64 = 1 << 40;
const KNOWN_SCHEMES: [&str; 4] = ["world", "digest", "ip", "sasl"];

/// The data of a ZooKeeper, ready to become a data directory.
pub struct ZooKeeperImport {
    state: State,
    report: MigrationReport,
    is_verified: bool,
}

impl ZooKeeperImport {
    /// Reads the data of a stopped server. Changes none of its files.
    ///
    /// # Errors
    /// If the server seems to run, if files are corrupted or missing, or if a node cannot be stored.
    pub fn read(directories: &ZooKeeperDirectories) -> Result<ZooKeeperImport, MigrationError> {
        ZooKeeperImport::convert(directories.load_stopped()?, wall_time())
    }

    /// Like [`ZooKeeperImport::read`], but the server may run.
    ///
    /// # Errors
    /// If files are corrupted or missing, or if a node cannot be stored.
    pub fn rehearse(directories: &ZooKeeperDirectories) -> Result<ZooKeeperImport, MigrationError> {
        ZooKeeperImport::convert(directories.load()?, wall_time())
    }

    fn convert(loaded: LoadedDatabase, now: Timestamp) -> Result<ZooKeeperImport, MigrationError> {
        let LoadedDatabase {
            mut database,
            digest,
            mut warnings,
        } = loaded;
        if digest == DigestCheck::Different {
            warnings.push(MigrationWarning::DigestDiffers);
        }
        warnings.extend(remove_orphans(&mut database).map(MigrationWarning::Orphans));
        warnings.extend(find_differences(&database));
        Ok(ZooKeeperImport {
            state: build_state(&database, now)?,
            report: MigrationReport::new(&database, database.zxid, warnings),
            is_verified: digest == DigestCheck::Equal,
        })
    }

    /// What the import takes along.
    pub fn report(&self) -> &MigrationReport {
        &self.report
    }

    /// Whether the tree has the digest that ZooKeeper has logged for its own.
    pub fn is_verified(&self) -> bool {
        self.is_verified
    }

    /// Creates the data directory for the first member of a new cluster.
    ///
    /// # Errors
    /// If `directory` is not empty or cannot be written.
    pub fn write(self, directory: &Path) -> Result<(), MigrationError> {
        create_data_directory(directory, self.state)?;
        Ok(())
    }
}

fn remove_orphans(database: &mut Database) -> Option<AffectedNodes> {
    let is_orphan = |node: &StoredNode| match database.kind_of(node) {
        NodeKind::Ephemeral(session) => !database.sessions.contains_key(&session),
        _ => false,
    };
    let orphans = database.nodes.iter().filter(|(_, node)| is_orphan(node));
    let paths: Vec<String> = orphans.map(|(path, _)| path.clone()).collect();
    for path in &paths {
        database.nodes.remove(path);
    }
    AffectedNodes::of(paths)
}

/// What works in another way, or only with a setting.
fn find_differences(database: &Database) -> Vec<MigrationWarning> {
    let find = |is_affected: &dyn Fn(&str, &StoredNode) -> bool| {
        let affected = database.nodes.iter().filter(|(path, node)| is_affected(path, node));
        AffectedNodes::of(affected.map(|(path, _)| path))
    };
    let defaults = TransportSettings::default();
    let unknown = find(&|_, node| schemes_of(node).any(|scheme| !KNOWN_SCHEMES.contains(&scheme)));
    let sasl = find(&|_, node| schemes_of(node).any(|scheme| scheme == "sasl"));
    let quotas = find(&|path, _| path.starts_with("/zookeeper/quota/") && path.ends_with("/zookeeper_limits"));
    let closed = find(&|path, _| needs_login(path));
    let large = find(&|_, node| node.data.as_ref().map_or(0, Vec::len) > defaults.max_request_bytes);
    let max_timeout_ms = DEFAULT_MAX_SESSION_TIMEOUT.as_millis() as i32;
    let longest_timeout_ms = database.sessions.values().copied().max();
    let long_timeout = longest_timeout_ms.filter(|longest| *longest > max_timeout_ms);
    let warnings = [
        unknown.map(MigrationWarning::UnknownScheme),
        sasl.map(MigrationWarning::SaslUsers),
        quotas.map(MigrationWarning::Quotas),
        closed.map(MigrationWarning::ClosedToGuests),
        large.map(MigrationWarning::LargeForOrana),
        long_timeout.map(MigrationWarning::LongTimeout),
    ];
    warnings.into_iter().flatten().collect()
}

/// Whether the node is a configuration that a server with logins hides from anonymous ZooKeeper clients.
pub(super) fn needs_login(path: &str) -> bool {
    resources::is_config_node(path) && !resources::is_open_to_guests(PUBLIC_NAMESPACE, path)
}

fn entries_of(node: &StoredNode) -> &[Acl<'static>] {
    node.acl.as_deref().unwrap_or_default()
}

fn schemes_of(node: &StoredNode) -> impl Iterator<Item = &str> {
    let entries = entries_of(node).iter();
    entries.map(|entry| entry.scheme.as_deref().unwrap_or_default())
}

fn build_state(database: &Database, now: Timestamp) -> Result<State, MigrationError> {
    let builder = StateBuilder::new(Zxid(database.zxid.saturating_add(ZXID_DISTANCE)), now);
    let mut builder = builder.ok_or(MigrationError::ZxidTooHigh(database.zxid))?;
    for (&session, &timeout_ms) in &database.sessions {
        builder.add_lease(LeaseId(session), timeout_ms.max(0) as u32, session_password(session));
    }
    // Orana lists siblings in the order of their creation.
    let mut nodes: Vec<_> = database.nodes.iter().collect();
    nodes.sort_by_cached_key(|(path, node)| (path.matches('/').count(), node.stat.czxid));
    for (path, node) in nodes {
        let acl: Vec<AclEntry> = entries_of(node).iter().map(convert_entry).collect();
        let stat = &node.stat;
        let image = NodeImage {
            path: if path.is_empty() { "/" } else { path.as_str() }.into(),
            data: node.data.as_deref(),
            acl: &acl,
            owner: match database.kind_of(node) {
                NodeKind::Persistent => NodeOwner::Persistent,
                NodeKind::Ephemeral(session) => NodeOwner::Lease(LeaseId(session)),
                NodeKind::Container => NodeOwner::Container,
                NodeKind::Ttl(ms) => NodeOwner::Ttl(ms),
            },
            czxid: Zxid(stat.czxid),
            mzxid: Zxid(stat.mzxid),
            pzxid: Zxid(stat.pzxid),
            ctime: Timestamp::from_millis(stat.ctime),
            mtime: Timestamp::from_millis(stat.mtime),
            version: stat.version,
            aversion: stat.aversion,
            created_children: stat.created_children,
        };
        builder.add_node(&image).map_err(|source| MigrationError::Node {
            path: image.path.to_string(),
            source,
        })?;
    }
    Ok(builder.finish())
}

fn convert_entry(entry: &Acl<'_>) -> AclEntry {
    AclEntry {
        permissions: entry.perms,
        scheme: entry.scheme.as_deref().unwrap_or_default().into(),
        id: entry.id.as_deref().unwrap_or_default().into(),
    }
}
