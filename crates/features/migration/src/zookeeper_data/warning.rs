//! What a move leaves behind, and what needs a setting afterwards. Each warning names the next step.

use std::fmt;
use std::path::PathBuf;

use orana_wire::zookeeper::data::DataError;

/// The number of the nodes that a warning is about, and the first one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AffectedNodes {
    /// At least 1.
    pub count: usize,
    /// A path.
    pub first: String,
}

/// A warning that does not stop a move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MigrationWarning {
    /// An older snapshot and the log have replaced this file.
    SkippedSnapshot(PathBuf, DataError),
    /// ZooKeeper was stopped while it wrote the last record of this file.
    IncompleteTransaction(PathBuf),
    /// The imported tree has another digest than the last transaction names.
    DigestDiffers,
    /// Ephemeral nodes without a session.
    Orphans(AffectedNodes),
    /// ACLs with schemes for which no client of Orana has an identity.
    UnknownScheme(AffectedNodes),
    /// ACLs with the scheme `sasl`.
    SaslUsers(AffectedNodes),
    /// Quotas of ZooKeeper.
    Quotas(AffectedNodes),
    /// Configurations that a server with logins hides from anonymous ZooKeeper clients.
    ClosedToGuests(AffectedNodes),
    /// The longest timeout of a session in milliseconds, which exceeds the default maximum.
    LongTimeout(i32),
    /// Nodes that exceed the default size of a request of Orana.
    LargeForOrana(AffectedNodes),
    /// Nodes that exceed the default size of a record of ZooKeeper.
    LargeForZooKeeper(AffectedNodes),
    /// Containers that are exported as persistent nodes.
    PersistentContainers(AffectedNodes),
    /// Nodes with a time to live that are exported as persistent nodes.
    PersistentTtlNodes(AffectedNodes),
    /// Configurations that only the logins of Orana have protected.
    UnprotectedConfigs(AffectedNodes),
    /// Data that have no place in a ZooKeeper.
    LeftBehind {
        /// At least 1.
        count: usize,
        /// A noun in the plural, with the consequence.
        what: &'static str,
    },
}

impl AffectedNodes {
    /// `None` without paths.
    pub(super) fn of<P: AsRef<str>>(paths: impl IntoIterator<Item = P>) -> Option<AffectedNodes> {
        let mut paths = paths.into_iter();
        let first = paths.next()?;
        let first = if first.as_ref().is_empty() { "/" } else { first.as_ref() };
        Some(AffectedNodes {
            count: 1 + paths.count(),
            first: first.to_owned(),
        })
    }
}

impl fmt::Display for AffectedNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            1 => write!(f, "`{}`", self.first),
            count => write!(f, "`{}` and {} more", self.first, count - 1),
        }
    }
}

impl fmt::Display for MigrationWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MigrationWarning::SkippedSnapshot(path, error) => write!(
                f,
                "cannot use `{}`: {error}; older data and the transaction log replace it",
                path.display()
            ),
            MigrationWarning::IncompleteTransaction(path) => write!(
                f,
                "the last transaction in `{}` is incomplete and is skipped, as ZooKeeper would skip it",
                path.display()
            ),
            MigrationWarning::DigestDiffers => f.write_str(
                "the tree differs from the digest in ZooKeeper's last transaction; look for `digest` in the log of \
                 ZooKeeper, and prefer a member whose data has no such warning",
            ),
            MigrationWarning::Orphans(nodes) => write!(
                f,
                "ephemeral nodes without a session are skipped, as ZooKeeper deletes them at its start: {nodes}"
            ),
            MigrationWarning::UnknownScheme(nodes) => write!(
                f,
                "ACLs have other schemes than `world`, `digest`, `ip` and `sasl`, and these entries grant \
                 nothing in Orana; change them before the migration, or later with `super-digest`: {nodes}"
            ),
            MigrationWarning::SaslUsers(nodes) => write!(
                f,
                "ACLs have the scheme `sasl`, which needs users of Orana with the same names and DIGEST-MD5; \
                 Kerberos is not supported: {nodes}"
            ),
            MigrationWarning::Quotas(nodes) => {
                write!(f, "Orana keeps ZooKeeper's quotas but does not apply them: {nodes}")
            }
            MigrationWarning::ClosedToGuests(nodes) => write!(
                f,
                "while Nacos clients need a login, ZooKeeper clients need one, too, for configurations outside of \
                 Dubbo's own groups: {nodes}"
            ),
            MigrationWarning::LongTimeout(ms) => write!(
                f,
                "a session has a timeout of {ms} ms, which is shortened when its client returns; set \
                 `max-session-timeout` to `{ms}ms` to keep it"
            ),
            MigrationWarning::LargeForOrana(nodes) => write!(
                f,
                "nodes are larger than a request may be by default; raise `max-request-bytes` to the \
                 `jute.maxbuffer` of ZooKeeper: {nodes}"
            ),
            MigrationWarning::LargeForZooKeeper(nodes) => write!(
                f,
                "ZooKeeper starts only if `jute.maxbuffer` is raised above the size of these nodes: {nodes}"
            ),
            MigrationWarning::PersistentContainers(nodes) => write!(
                f,
                "containers become persistent nodes; add `--keep-containers` for ZooKeeper 3.5 or later: {nodes}"
            ),
            MigrationWarning::PersistentTtlNodes(nodes) => write!(
                f,
                "nodes with a time to live become persistent; add `--keep-ttl` if ZooKeeper runs with \
                 `extendedTypesEnabled`: {nodes}"
            ),
            MigrationWarning::UnprotectedConfigs(nodes) => write!(
                f,
                "every client of ZooKeeper can read configurations that may have needed a login: {nodes}"
            ),
            MigrationWarning::LeftBehind { count, what } => write!(f, "not exported: {count} {what}"),
        }
    }
}
