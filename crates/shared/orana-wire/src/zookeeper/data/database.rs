//! What a ZooKeeper server stores: its sessions, and its nodes with their metadata.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::zookeeper::Acl;
use crate::zookeeper::record::record;

/// The owner of a container.
const CONTAINER_OWNER: i64 = i64::MIN;
/// The owner of a node with a time to live is this, with the milliseconds in the bits of [`TTL_MASK`].
const TTL_OWNER: i64 = -1 << 56;
const TTL_MASK: i64 = (1 << 40) - 1;

/// An access control list that many nodes share.
pub type AclList = Arc<[Acl<'static>]>;

/// The content of a server after one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Database {
    /// The last transaction.
    pub zxid: i64,
    /// The timeout of each session in milliseconds, by its id.
    pub sessions: BTreeMap<i64, i32>,
    /// The nodes by path, so each parent comes before its children. The path of the root is empty.
    pub nodes: BTreeMap<String, StoredNode>,
}

/// A node of a [`Database`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredNode {
    /// The data; `None` is null.
    pub data: Option<Vec<u8>>,
    /// `None` if the list is newer than the table of lists in the snapshot. A transaction of the log supplies it.
    pub acl: Option<AclList>,
    /// The metadata.
    pub stat: PersistedStat,
}

record! {
    /// The metadata of a node in a snapshot. Two fields differ from the [`Stat`](crate::zookeeper::Stat) of clients.
    #[derive(Default)]
    pub struct PersistedStat {
        /// Transaction that created the node.
        pub czxid: i64,
        /// Transaction that last wrote the data.
        pub mzxid: i64,
        /// Creation time in milliseconds since 1970.
        pub ctime: i64,
        /// Time of the last write to the data, in milliseconds since 1970.
        pub mtime: i64,
        /// Number of writes to the data since creation.
        pub version: i32,
        /// Number of children that were ever created, which is the next sequence number.
        pub created_children: i32,
        /// Number of changes of the ACL.
        pub aversion: i32,
        /// An encoded [`NodeKind`].
        pub owner: i64,
        /// Transaction that last created or deleted a child.
        pub pzxid: i64,
    }
}

/// Decides when the server deletes a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeKind {
    /// Never.
    Persistent,
    /// When this session ends.
    Ephemeral(i64),
    /// After its last child. Since ZooKeeper 3.5.
    Container,
    /// When it has no children and was not written for these milliseconds. Needs `extendedTypesEnabled`.
    Ttl(u64),
}

impl NodeKind {
    /// The value of [`PersistedStat::owner`].
    pub fn owner(self) -> i64 {
        match self {
            NodeKind::Persistent => 0,
            NodeKind::Ephemeral(session) => session,
            NodeKind::Container => CONTAINER_OWNER,
            NodeKind::Ttl(ms) => TTL_OWNER | (ms as i64 & TTL_MASK),
        }
    }
}

impl Database {
    /// The content of a server that has never had a transaction.
    pub fn empty() -> Database {
        let node = StoredNode {
            data: Some(Vec::new()),
            acl: Some(open_list()),
            stat: PersistedStat::default(),
        };
        let reserved = ["", "/zookeeper", "/zookeeper/quota"];
        Database {
            zxid: 0,
            sessions: BTreeMap::new(),
            nodes: reserved.map(|path| (path.to_owned(), node.clone())).into(),
        }
    }

    /// The kind of a node of this database.
    pub fn kind_of(&self, node: &StoredNode) -> NodeKind {
        match node.stat.owner {
            0 => NodeKind::Persistent,
            CONTAINER_OWNER => NodeKind::Container,
            // The sessions of the server with the id 255 can look like a time to live.
            owner if owner & !TTL_MASK == TTL_OWNER && !self.sessions.contains_key(&owner) => {
                NodeKind::Ttl((owner & TTL_MASK) as u64)
            }
            session => NodeKind::Ephemeral(session),
        }
    }

    /// The digest of the tree that ZooKeeper 3.6 and later write into each transaction.
    pub(super) fn digest(&self) -> i64 {
        let counted = self.nodes.iter().filter(|(path, _)| !path.starts_with("/zookeeper/"));
        counted.map(|(path, node)| i64::from(node.digest(path))).sum()
    }
}

impl StoredNode {
    fn digest(&self, path: &str) -> u32 {
        let stat = &self.stat;
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(path.as_bytes());
        hasher.update(self.data.as_deref().unwrap_or_default());
        for number in [stat.czxid, stat.mzxid, stat.pzxid, stat.ctime, stat.mtime] {
            hasher.update(&number.to_be_bytes());
        }
        for number in [stat.version, stat.created_children, stat.aversion] {
            hasher.update(&number.to_be_bytes());
        }
        hasher.update(&stat.owner.to_be_bytes());
        hasher.finalize()
    }
}

/// All permissions for everyone.
pub(super) fn open_list() -> AclList {
    Arc::from([Acl::open_unsafe()])
}

/// A copy of a list that borrows nothing. ZooKeeper lets everyone use a node with an empty list.
pub(super) fn owned_list(entries: &[Acl<'_>]) -> AclList {
    if entries.is_empty() {
        return open_list();
    }
    let own = |entry: &Acl<'_>| Acl {
        perms: entry.perms,
        scheme: entry.scheme.as_deref().map(|scheme| scheme.to_owned().into()),
        id: entry.id.as_deref().map(|id| id.to_owned().into()),
    };
    entries.iter().map(own).collect()
}

/// The password of a session. ZooKeeper stores none: it takes 16 bytes of `java.util.Random`, seeded with the id.
pub fn session_password(session: i64) -> [u8; 16] {
    const SERVER_SECRET: u64 = 0xB341_5C00;
    const MULTIPLIER: u64 = 0x5_DEEC_E66D;
    const INCREMENT: u64 = 0xB;
    // Java keeps 48 bits. The higher ones have no effect on the bits that are used.
    let mut seed = session as u64 ^ SERVER_SECRET ^ MULTIPLIER;
    let mut password = [0; 16];
    for part in password.as_chunks_mut::<4>().0 {
        seed = seed.wrapping_mul(MULTIPLIER).wrapping_add(INCREMENT);
        *part = ((seed >> 16) as u32).to_le_bytes();
    }
    password
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_those_that_a_real_server_has_sent() {
        let captured = [
            (0x0100_000b_0932_0000, 0xfcbb_93df_d9a3_b08d_3a85_77e9_4a1e_b07c_u128),
            (0x0100_000c_75ca_0003, 0x11d7_3d47_41e5_aa1c_ad7e_c659_bfbd_5896),
        ];
        for (session, password) in captured {
            assert_eq!(session_password(session), password.to_be_bytes());
        }
    }

    #[test]
    fn the_owner_tells_the_kind_and_a_known_session_is_never_a_time_to_live() {
        let mut database = Database::empty();
        let of_server_255 = NodeKind::Ttl(7).owner();
        database.sessions.insert(of_server_255, 4000);
        let kinds = [
            NodeKind::Persistent,
            NodeKind::Container,
            NodeKind::Ttl(5000),
            NodeKind::Ephemeral(0x0100_000b_0932_0000),
            NodeKind::Ephemeral(of_server_255),
        ];
        for kind in kinds {
            let mut node = database.nodes[""].clone();
            node.stat.owner = kind.owner();
            assert_eq!(database.kind_of(&node), kind);
        }
    }
}
