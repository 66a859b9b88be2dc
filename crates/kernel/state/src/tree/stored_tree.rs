//! Builds a state from the nodes and sessions of another server, and lists the stored nodes for the way back. Both
//! keep all metadata, which no command could do. This file knows no format of files.

use std::sync::Arc;

use orana_core::Timestamp;

use crate::command::NodeLifetime;
use crate::id::{LeaseId, Zxid};
use crate::path;
use crate::registry::classify::classify_znode;
use crate::state::{RESERVED, State};
use crate::tree::PathBuilder;
use crate::tree::acl::{AclEntry, AclTable};
use crate::tree::ensemble::CONFIG_PATH;
use crate::tree::node::{ArcBytes, NodeOwner, NodeSlot, TreeNode};

/// A node of the clients' tree as it is stored, without the effect of drains and of other protocols.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeImage<'a> {
    /// The path; `/` for the root.
    pub path: Arc<str>,
    /// The data; `None` is null.
    pub data: Option<&'a [u8]>,
    /// The access control list, which is not empty.
    pub acl: &'a [AclEntry],
    /// When the node is deleted.
    pub owner: NodeOwner,
    /// As in [`NodeStat`](crate::NodeStat).
    pub czxid: Zxid,
    /// As in [`NodeStat`](crate::NodeStat).
    pub mzxid: Zxid,
    /// As in [`NodeStat`](crate::NodeStat).
    pub pzxid: Zxid,
    /// As in [`NodeStat`](crate::NodeStat).
    pub ctime: Timestamp,
    /// As in [`NodeStat`](crate::NodeStat).
    pub mtime: Timestamp,
    /// As in [`NodeStat`](crate::NodeStat).
    pub version: i32,
    /// As in [`NodeStat`](crate::NodeStat).
    pub aversion: i32,
    /// Number of children that were ever created, which is the next sequence number.
    pub created_children: i32,
}

/// Why a node cannot be part of a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImageError {
    /// The path is invalid.
    #[error("its path has a character that is not allowed")]
    Path,
    /// The parent is missing or ephemeral, or the node exists.
    #[error("its parent is missing or ephemeral, or it exists twice")]
    Place,
    /// The lease is missing, or the time to live is out of range.
    #[error("its session is missing, or its time to live is invalid")]
    Owner,
    /// The access control list is empty.
    #[error("its ACL is missing")]
    Acl,
    /// A zxid is above the latest one.
    #[error("it is newer than the last transaction")]
    Zxid,
}

/// Builds the first state of a new cluster.
pub struct StateBuilder {
    state: State,
}

impl StateBuilder {
    /// Starts with the reserved nodes. All commands get zxids above `zxid`.
    /// `None` if `zxid` leaves too few of them.
    pub fn new(zxid: Zxid, now: Timestamp) -> Option<StateBuilder> {
        let mut state = State::new();
        state.zxid = state.zxid.max(zxid);
        state.at = now;
        (zxid < Zxid::LIMIT).then_some(StateBuilder { state })
    }

    /// Adds a lease with any id, before its nodes. No command will get this id as long as the lease exists.
    pub fn add_lease(&mut self, id: LeaseId, period_ms: u32, secret: [u8; 16]) {
        self.state.grant(id, period_ms, secret, None);
    }

    /// Adds a node after its parent and its older siblings. A reserved node is overwritten, except for the list of
    /// members, which belongs to the new cluster.
    ///
    /// # Errors
    /// If the state would be inconsistent. It is not changed then.
    pub fn add_node(&mut self, image: &NodeImage<'_>) -> Result<(), ImageError> {
        if &*image.path == CONFIG_PATH {
            return Ok(());
        }
        self.check(image)?;
        let state = &mut self.state;
        let slot = match state.tree.find(&image.path) {
            Some(slot) if RESERVED.contains(&&*image.path) && image.owner == NodeOwner::Persistent => slot,
            Some(_) => return Err(ImageError::Place),
            None => state.insert_empty_node(&image.path, image.owner)?,
        };
        let acl = state.acls.acquire(image.acl.to_vec());
        let mut data = image.data.map(ArcBytes::from);
        state.tree.recent_data.share(&mut data);
        state.bytes += image.data.map_or(0, <[u8]>::len) as u64;
        let node = state.tree.node_mut(slot);
        node.data = data;
        node.class = path::split(&image.path).and_then(|(directory, name)| classify_znode(directory, name, node));
        node.acl = acl;
        node.czxid = image.czxid;
        node.mzxid = image.mzxid;
        node.pzxid = image.pzxid;
        node.ctime = image.ctime;
        node.mtime = image.mtime;
        node.version = image.version;
        node.aversion = image.aversion;
        node.created = image.created_children;
        Ok(())
    }

    fn check(&self, image: &NodeImage<'_>) -> Result<(), ImageError> {
        let has_owner = match image.owner {
            NodeOwner::Persistent | NodeOwner::Container => true,
            NodeOwner::Lease(lease) => self.state.lease(lease).is_some(),
            NodeOwner::Ttl(ms) => NodeLifetime::Ttl(ms).is_valid(),
        };
        if !path::is_valid(&image.path) {
            Err(ImageError::Path)
        } else if !has_owner {
            Err(ImageError::Owner)
        } else if image.acl.is_empty() {
            Err(ImageError::Acl)
        } else if image.czxid.max(image.mzxid).max(image.pzxid) > self.state.zxid {
            Err(ImageError::Zxid)
        } else {
            Ok(())
        }
    }

    /// The state.
    pub fn finish(mut self) -> State {
        // Clients that watch the members of the other server learn that this list has ended.
        if let Some(slot) = self.state.tree.find(CONFIG_PATH) {
            self.state.tree.node_mut(slot).mzxid = self.state.zxid;
        }
        self.state
    }
}

impl State {
    fn insert_empty_node(&mut self, path: &str, owner: NodeOwner) -> Result<NodeSlot, ImageError> {
        let (parent, name) = path::split(path).ok_or(ImageError::Path)?;
        let parent = self.tree.find(parent).ok_or(ImageError::Place)?;
        if matches!(self.tree.node(parent).owner(), NodeOwner::Lease(_)) {
            return Err(ImageError::Place);
        }
        let key = self.tree.index_key(parent, name.as_bytes());
        let stored_name = self.tree.share_name(parent, name.as_bytes());
        let node = TreeNode::new(&stored_name, None, owner, AclTable::OPEN, self.zxid, self.at);
        let slot = self.tree.insert(key, node);
        self.add_to_owner(slot);
        self.bytes += path.len() as u64;
        Ok(slot)
    }

    /// All nodes of the clients' tree, each parent before its children. Nothing of the system part is among them.
    pub fn node_images(&self) -> impl Iterator<Item = NodeImage<'_>> {
        let mut paths = PathBuilder::new();
        let slots = std::iter::once(NodeSlot::ROOT).chain(self.tree.descendants(NodeSlot::ROOT));
        slots.map(move |slot| {
            let node = self.tree.node(slot);
            NodeImage {
                path: paths.of(&self.tree, slot),
                data: node.data(),
                acl: self.acls.get(node.acl),
                owner: node.owner(),
                czxid: node.czxid,
                mzxid: node.mzxid,
                pzxid: node.pzxid,
                ctime: node.ctime,
                mtime: node.mtime,
                version: node.version,
                aversion: node.aversion,
                created_children: node.created,
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Command, CommandAction};
    use crate::outcome::CommandEffect;

    fn image<'a>(path: &str, owner: NodeOwner, acl: &'a [AclEntry]) -> NodeImage<'a> {
        NodeImage {
            path: path.into(),
            data: Some(&b"text"[..]),
            acl,
            owner,
            czxid: Zxid(1),
            mzxid: Zxid(2),
            pzxid: Zxid(3),
            ctime: Timestamp::from_millis(4),
            mtime: Timestamp::from_millis(5),
            version: 6,
            aversion: 7,
            created_children: 8,
        }
    }

    #[test]
    fn a_built_state_survives_a_snapshot_with_all_metadata() {
        let acl = [AclEntry {
            permissions: 1,
            ..AclEntry::open()
        }];
        let mut builder = StateBuilder::new(Zxid(3), Timestamp::UNIX_EPOCH).unwrap();
        let leases = [LeaseId(0x0100_000b_0932_0000), LeaseId(-5)];
        for lease in leases {
            builder.add_lease(lease, 4000, [1; 16]);
        }
        let images = [
            image("/", NodeOwner::Persistent, &acl),
            image("/locks", NodeOwner::Container, &acl),
            image("/locks/a", NodeOwner::Lease(leases[0]), &acl),
            image("/locks/b", NodeOwner::Lease(leases[1]), &acl),
            image("/brief", NodeOwner::Ttl(9), &acl),
        ];
        for image in &images {
            builder.add_node(image).unwrap();
        }
        let state = State::decode(builder.finish().encode()).unwrap();
        let listed = state.node_images().filter(|node| !node.path.starts_with("/zookeeper"));
        assert_eq!(listed.collect::<Vec<_>>(), images);
    }

    #[test]
    fn a_new_lease_never_gets_the_id_of_an_imported_one() {
        let mut builder = StateBuilder::new(Zxid(0), Timestamp::UNIX_EPOCH).unwrap();
        for distance in [1, 2] {
            builder.add_lease(LeaseId(Zxid::ORIGIN.0 + distance), 4000, [1; 16]);
        }
        let mut state = builder.finish();
        let grant = Command::of_server(CommandAction::Grant {
            period_ms: 4000,
            secret: [2; 16],
            client: None,
        });
        let outcome = state.apply_command(&grant, &mut Vec::new());
        assert_eq!(outcome.result, Ok(CommandEffect::Granted(LeaseId(Zxid::ORIGIN.0 + 3))));
    }

    #[test]
    fn a_node_that_would_make_the_state_inconsistent_is_rejected() {
        let open = [AclEntry::open()];
        let mut builder = StateBuilder::new(Zxid(3), Timestamp::UNIX_EPOCH).unwrap();
        builder.add_lease(LeaseId(1), 4000, [1; 16]);
        let ephemeral = image("/e", NodeOwner::Lease(LeaseId(1)), &open);
        builder.add_node(&ephemeral).unwrap();
        let too_new = NodeImage {
            pzxid: Zxid(i64::MAX),
            ..image("/a", NodeOwner::Persistent, &open)
        };
        let cases = [
            (image("/\u{1f}", NodeOwner::Persistent, &open), ImageError::Path),
            (image("/a/b", NodeOwner::Persistent, &open), ImageError::Place),
            (image("/e/b", NodeOwner::Persistent, &open), ImageError::Place),
            (ephemeral, ImageError::Place),
            (image("/a", NodeOwner::Lease(LeaseId(2)), &open), ImageError::Owner),
            (image("/a", NodeOwner::Ttl(0), &open), ImageError::Owner),
            (image("/a", NodeOwner::Persistent, &[]), ImageError::Acl),
            (too_new, ImageError::Zxid),
        ];
        for (image, error) in cases {
            assert_eq!(builder.add_node(&image), Err(error), "{image:?}");
        }
    }
}
