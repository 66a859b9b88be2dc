//! Turns a state into the database of a ZooKeeper. Only the tree of the clients goes there, so no user, token or
//! password of a session leaves Orana.

use std::collections::{BTreeMap, HashMap};
use std::io::Cursor;
use std::path::Path;

use orana_access::{Account, AccountKind};
use orana_catalog::ConfigId;
use orana_member::{StoppedMember, read_backup};
use orana_state::ensemble::CONFIG_PATH;
use orana_state::{AclEntry, Area, ClientProtocol, NodeImage, NodeOwner, State};
use orana_wire::zookeeper::Acl;
use orana_wire::zookeeper::data::{AclList, Database, NodeKind, PersistedStat, StoredNode, epoch_of};

use super::files::write_database;
use super::import::needs_login;
use super::{AffectedNodes, MigrationError, MigrationReport, MigrationWarning};

/// The default of `jute.maxbuffer`. ZooKeeper cannot read a snapshot with larger data.
const MAX_ZOOKEEPER_DATA_BYTES: usize = 0xf_ffff;

/// The kinds of nodes that the ZooKeeper knows. One that does not know a kind deletes such nodes at its start, even
/// those with children. So they become persistent by default.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExportedKinds {
    /// ZooKeeper 3.5 and later.
    pub containers: bool,
    /// With `extendedTypesEnabled`.
    pub ttl_nodes: bool,
}

/// The data of Orana, ready to become the data directory of a ZooKeeper.
pub struct ZooKeeperExport {
    database: Database,
    report: MigrationReport,
}

impl ZooKeeperExport {
    /// Reads the data directory of a member that does not run.
    ///
    /// # Errors
    /// If the directory is missing, in use or corrupted.
    pub fn of_directory(directory: &Path, kinds: ExportedKinds) -> Result<ZooKeeperExport, MigrationError> {
        let state = StoppedMember::open(directory)?.final_state()?;
        Ok(ZooKeeperExport::convert(&state, kinds))
    }

    /// Reads the content of a backup.
    ///
    /// # Errors
    /// If the backup is corrupted.
    pub fn of_backup(backup: &[u8], kinds: ExportedKinds) -> Result<ZooKeeperExport, MigrationError> {
        let (_, state) = read_backup(&mut Cursor::new(backup))?;
        Ok(ZooKeeperExport::convert(&state, kinds))
    }

    fn convert(state: &State, kinds: ExportedKinds) -> ZooKeeperExport {
        let mut lists: HashMap<&[AclEntry], AclList> = HashMap::new();
        let mut nodes = BTreeMap::new();
        for image in state.node_images() {
            let acl = lists.entry(image.acl).or_insert_with(|| convert_list(image.acl));
            let path = if &*image.path == "/" { "" } else { &*image.path };
            nodes.insert(path.to_owned(), convert_node(&image, acl.clone(), kinds));
        }
        let database = Database {
            // A server rejects a client that has seen a higher zxid, and a client may have seen later changes on
            // another member. The next epoch could begin right after this state, so the export skips it.
            zxid: (epoch_of(state.zxid().0) + 2) << 32,
            sessions: sessions_of(state),
            nodes,
        };
        let mut warnings = find_changed_nodes(state, kinds);
        warnings.extend(find_left_behind(state));
        ZooKeeperExport {
            report: MigrationReport::new(&database, state.zxid().0, warnings),
            database,
        }
    }

    /// What the export takes along.
    pub fn report(&self) -> &MigrationReport {
        &self.report
    }

    /// Writes the files into the `dataDir` of a ZooKeeper.
    ///
    /// # Errors
    /// If the directory has data of a ZooKeeper, or cannot be written.
    pub fn write(&self, data_dir: &Path) -> Result<(), MigrationError> {
        write_database(&self.database, data_dir)
    }
}

/// The timeout of each session, in milliseconds.
fn sessions_of(state: &State) -> BTreeMap<i64, i32> {
    let sessions = state.sessions();
    let timeouts = sessions.map(|(id, lease)| (id.0, i32::try_from(lease.period_ms).unwrap_or(i32::MAX)));
    timeouts.collect()
}

fn convert_list(entries: &[AclEntry]) -> AclList {
    let convert = |entry: &AclEntry| Acl {
        perms: entry.permissions,
        scheme: Some(entry.scheme.to_string().into()),
        id: Some(entry.id.to_string().into()),
    };
    entries.iter().map(convert).collect()
}

fn convert_node(image: &NodeImage<'_>, acl: AclList, kinds: ExportedKinds) -> StoredNode {
    let kind = match image.owner {
        NodeOwner::Lease(lease) => NodeKind::Ephemeral(lease.0),
        NodeOwner::Container if kinds.containers => NodeKind::Container,
        NodeOwner::Ttl(ms) if kinds.ttl_nodes => NodeKind::Ttl(ms),
        NodeOwner::Persistent | NodeOwner::Container | NodeOwner::Ttl(_) => NodeKind::Persistent,
    };
    // Curator would keep connecting to the members of Orana.
    let data = if &*image.path == CONFIG_PATH {
        Some(Vec::new())
    } else {
        image.data.map(<[u8]>::to_vec)
    };
    StoredNode {
        data,
        acl: Some(acl),
        stat: PersistedStat {
            czxid: image.czxid.0,
            mzxid: image.mzxid.0,
            ctime: image.ctime.as_millis(),
            mtime: image.mtime.as_millis(),
            version: image.version,
            created_children: image.created_children,
            aversion: image.aversion,
            owner: kind.owner(),
            pzxid: image.pzxid.0,
        },
    }
}

fn find_changed_nodes(state: &State, kinds: ExportedKinds) -> Vec<MigrationWarning> {
    let find = |is_affected: &dyn Fn(&NodeImage<'_>) -> bool| {
        let affected = state.node_images().filter(|image| is_affected(image));
        AffectedNodes::of(affected.map(|image| image.path))
    };
    let containers = find(&|image| !kinds.containers && image.owner == NodeOwner::Container);
    let ttl_nodes = find(&|image| !kinds.ttl_nodes && matches!(image.owner, NodeOwner::Ttl(_)));
    let large = find(&|image| image.data.unwrap_or_default().len() > MAX_ZOOKEEPER_DATA_BYTES);
    let unprotected = find(&|image| needs_login(&image.path) && image.acl == [AclEntry::open()]);
    let warnings = [
        containers.map(MigrationWarning::PersistentContainers),
        ttl_nodes.map(MigrationWarning::PersistentTtlNodes),
        large.map(MigrationWarning::LargeForZooKeeper),
        unprotected.map(MigrationWarning::UnprotectedConfigs),
    ];
    warnings.into_iter().flatten().collect()
}

fn find_left_behind(state: &State) -> Vec<MigrationWarning> {
    let mut registrations: BTreeMap<ClientProtocol, usize> = BTreeMap::new();
    for namespace in state.registration_namespaces() {
        for directory in state.registration_directories(namespace) {
            for registration in state.registrations(namespace, &directory) {
                *registrations.entry(registration.protocol).or_default() += 1;
            }
        }
    }
    let registrations = registrations.into_iter().map(|(protocol, count)| match protocol {
        ClientProtocol::Nacos => (count, "instances of Nacos clients"),
        ClientProtocol::Eureka => (count, "instances of Eureka clients"),
        ClientProtocol::Http => (count, "instances that were registered over HTTP"),
        ClientProtocol::Import => (count, "instances that `orana import` has copied from Nacos or Eureka"),
        ClientProtocol::Site => (count, "instances of other sites"),
    });
    let configs = ConfigId::all(state, None);
    let configs = configs.iter().filter(|id| !id.is_in_tree());
    let directories = state.directories_with_settings();
    let settings = directories.iter().map(|directory| state.settings(directory).count());
    let accounts = [AccountKind::User, AccountKind::Service].map(|kind| Account::all(state, kind).len());
    let others = [
        (
            configs.count(),
            "configurations that have no node in the tree, such as those of other namespaces",
        ),
        (ConfigId::with_canary_release(state, None).len(), "canary releases"),
        (
            state.records(Area::Drains, &[]).count(),
            "drains, so these addresses get calls again",
        ),
        (
            settings.sum(),
            "settings of instances, so an instance that was disabled gets calls again",
        ),
        (accounts.iter().sum(), "users and tokens"),
    ];
    let found = registrations.chain(others).filter(|(count, _)| *count > 0);
    found
        .map(|(count, what)| MigrationWarning::LeftBehind { count, what })
        .collect()
}
