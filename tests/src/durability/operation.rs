//! An operation of a worker on the tree. It can be sent to a server and applied to a model.

use orana_wire::zookeeper::{
    ClientRequest, MultiOp,
    request::{PathAndVersion, SetDataRequest},
};

use crate::clients::requests::{self, NodeMode};

/// One request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TreeOperation {
    /// Creates a node.
    Create {
        /// The path, or its prefix for sequential nodes.
        path: String,
        /// The data.
        data: Vec<u8>,
        /// Lifetime and kind of name.
        mode: NodeMode,
        /// Whether the reply includes the stat.
        with_stat: bool,
    },
    /// Deletes a node.
    Delete {
        /// The path.
        path: String,
        /// The expected version, or -1.
        version: i32,
    },
    /// Writes the data of a node.
    Set {
        /// The path.
        path: String,
        /// The data.
        data: Vec<u8>,
        /// The expected version, or -1.
        version: i32,
    },
    /// Compares the version of a node. Only valid inside a multi.
    Check {
        /// The path.
        path: String,
        /// The expected version, or -1.
        version: i32,
    },
    /// Applies all operations or none.
    Multi(Vec<TreeOperation>),
    /// Reads data and stat, which must reflect all earlier operations.
    Read(String),
    /// Closes the session.
    Close,
}

impl TreeOperation {
    /// The encoded request.
    pub fn request(&self) -> ClientRequest<'_> {
        match self {
            TreeOperation::Create {
                path,
                data,
                mode,
                with_stat: telling,
            } => {
                let create = requests::create_record(path, data, *mode);
                if *telling {
                    ClientRequest::Create2(create)
                } else {
                    ClientRequest::Create(create)
                }
            }
            TreeOperation::Delete { path, version } => ClientRequest::Delete(at_version(path, *version)),
            TreeOperation::Set { path, data, version } => ClientRequest::SetData(writing(path, data, *version)),
            // Outside a multi, servers do not support this operation.
            TreeOperation::Check { path, version } => {
                ClientRequest::Multi(vec![MultiOp::Check(at_version(path, *version))])
            }
            TreeOperation::Multi(operations) => {
                ClientRequest::Multi(operations.iter().filter_map(TreeOperation::multi_op).collect())
            }
            TreeOperation::Read(path) => requests::get_data(path),
            TreeOperation::Close => ClientRequest::CloseSession,
        }
    }

    fn multi_op(&self) -> Option<MultiOp<'_>> {
        Some(match self {
            TreeOperation::Create { path, data, mode, .. } => {
                MultiOp::Create(requests::create_record(path, data, *mode))
            }
            TreeOperation::Delete { path, version } => MultiOp::Delete(at_version(path, *version)),
            TreeOperation::Set { path, data, version } => MultiOp::SetData(writing(path, data, *version)),
            TreeOperation::Check { path, version } => MultiOp::Check(at_version(path, *version)),
            TreeOperation::Multi(_) | TreeOperation::Read(_) | TreeOperation::Close => return None,
        })
    }

    /// Whether it has a transaction of its own.
    pub fn is_write(&self) -> bool {
        !matches!(self, TreeOperation::Read(_))
    }

    /// Whether it concerns the nodes that all workers share.
    pub fn is_shared(&self) -> bool {
        match self {
            TreeOperation::Create { path, .. }
            | TreeOperation::Delete { path, .. }
            | TreeOperation::Set { path, .. } => path.starts_with(super::shared_nodes::ROOT),
            _ => false,
        }
    }
}

fn at_version(path: &str, version: i32) -> PathAndVersion<'_> {
    PathAndVersion {
        path: Some(path.into()),
        version,
    }
}

fn writing<'a>(path: &'a str, data: &'a [u8], version: i32) -> SetDataRequest<'a> {
    SetDataRequest {
        path: Some(path.into()),
        data: Some(data),
        version,
    }
}
