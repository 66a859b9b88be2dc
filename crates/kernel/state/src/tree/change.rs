//! Changes of the tree, from which watch events are derived.

use std::sync::Arc;

use crate::id::Zxid;
use crate::path;
use crate::registry::instance::is_service_directory;
use crate::registry::registration::InstanceKind;
use crate::tree::acl::SharedAcl;
use crate::tree::node::{ArcBytes, TreeNode};

/// One change made by a command.
#[derive(Clone, Debug)]
pub struct TreeChange {
    /// The command that made the change.
    pub zxid: Zxid,
    /// The kind of change.
    pub kind: ChangeKind,
    /// Full path of the node.
    pub path: Arc<str>,
    /// The node's access control list (the last one if the node was deleted). `None` if everyone may
    /// read.
    pub acl: Option<SharedAcl>,
    /// The access control list of the parent. `None` if everyone may read.
    pub parent_acl: Option<SharedAcl>,
    /// The data of a new node, otherwise the data before the change.
    pub data: NodeData,
    /// Whether a lease owns the node.
    pub is_ephemeral: bool,
    /// What the change means for the lists of instances. Only the state reads it.
    pub entry: EntryChange,
}

/// What `registry/events.rs` needs to know about a changed node, which may be gone by the end of the command.
#[derive(Clone, Copy, Debug, Default)]
pub struct EntryChange {
    /// The node was not written, but its status may have changed.
    pub(crate) is_touch: bool,
    /// The touch follows the replacement of a znode by a new session.
    pub(crate) is_takeover: bool,
    /// Whether the node was listed before the command.
    pub(crate) was_listed: bool,
    /// `None` if the node did not exist before this change, or was an ordinary node.
    pub(crate) kind_before: Option<InstanceKind>,
    pub(crate) kind_after: Option<InstanceKind>,
}

/// The data of a node, which can outlive the node.
#[derive(Clone, Debug, Default)]
pub struct NodeData(Option<ArcBytes>);

impl EntryChange {
    /// `None` if the node was an ordinary one both before and after the change.
    pub(crate) fn kind(self) -> Option<InstanceKind> {
        self.kind_before.or(self.kind_after)
    }
}

impl TreeChange {
    /// Whether the node's parent lists instances. Curator's service discovery can use any base path, so the node's own
    /// class counts as well as the path.
    pub fn is_in_service_directory(&self) -> bool {
        self.entry.kind().is_some() || is_service_directory(path::parent(&self.path))
    }

    pub(crate) fn with_data(self, data: &Option<ArcBytes>) -> TreeChange {
        TreeChange {
            data: NodeData(data.clone()),
            ..self
        }
    }

    pub(crate) fn with_node(self, node: &TreeNode) -> TreeChange {
        TreeChange {
            is_ephemeral: node.is_ephemeral(),
            entry: EntryChange {
                is_touch: false,
                is_takeover: false,
                was_listed: node.was_listed_before(self.zxid),
                kind_before: node.instance_kind().filter(|_| self.kind != ChangeKind::Created),
                kind_after: node.instance_kind().filter(|_| self.kind != ChangeKind::Deleted),
            },
            ..self
        }
    }

    pub(crate) fn data(&self) -> &[u8] {
        self.data.0.as_deref().unwrap_or_default()
    }
}

/// Kinds of change. New access control lists are not included, because no watch reports them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ChangeKind {
    /// The node was created. The parent's list of children changed.
    Created,
    /// The node was deleted. The parent's list of children changed.
    Deleted,
    /// New data was set.
    DataSet,
}
