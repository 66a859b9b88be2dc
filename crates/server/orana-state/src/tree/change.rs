//! Changes of the tree, from which watch events are derived.

use std::sync::Arc;

use crate::id::Zxid;
use crate::tree::acl::SharedAcl;
use crate::tree::node::{ArcBytes, NodeOwner};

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
}

/// The data of a node, which can outlive the node.
#[derive(Clone, Debug, Default)]
pub struct NodeData(Option<ArcBytes>);

impl TreeChange {
    pub(crate) fn with_data(self, data: &Option<ArcBytes>) -> TreeChange {
        TreeChange {
            data: NodeData(data.clone()),
            ..self
        }
    }

    pub(crate) fn with_owner(self, owner: NodeOwner) -> TreeChange {
        TreeChange {
            is_ephemeral: matches!(owner, NodeOwner::Lease(_)),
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
