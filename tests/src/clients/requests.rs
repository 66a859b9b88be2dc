//! Constructors for the requests that tests send most often.

use orana_wire::zookeeper::{
    Acl, ClientRequest,
    request::{CreateRequest, PathAndVersion, PathAndWatch, SetDataRequest},
};

/// Lifetime of a node, and whether the server completes its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeMode {
    /// The node stays.
    Persistent,
    /// The node is removed with its session.
    Ephemeral,
    /// The node stays; the server appends a sequence number.
    PersistentSequential,
    /// The node is removed with its session; the server appends a sequence number.
    EphemeralSequential,
}

impl NodeMode {
    /// Whether the node is removed with its session.
    pub fn is_ephemeral(self) -> bool {
        matches!(self, NodeMode::Ephemeral | NodeMode::EphemeralSequential)
    }

    /// Whether the server appends a sequence number.
    pub fn is_sequential(self) -> bool {
        matches!(self, NodeMode::PersistentSequential | NodeMode::EphemeralSequential)
    }

    fn flags(self) -> i32 {
        i32::from(self.is_ephemeral()) + 2 * i32::from(self.is_sequential())
    }
}

/// The record of a create request with an open ACL.
pub fn create_record<'a>(path: &'a str, data: &'a [u8], mode: NodeMode) -> CreateRequest<'a> {
    CreateRequest {
        path: Some(path.into()),
        data: Some(data),
        acl: Some(vec![Acl::open_unsafe()]),
        flags: mode.flags(),
        ttl: None,
    }
}

/// Creates a node; the reply holds its path.
pub fn create<'a>(path: &'a str, data: &'a [u8], mode: NodeMode) -> ClientRequest<'a> {
    ClientRequest::Create(create_record(path, data, mode))
}

/// Deletes a node of any version.
pub fn delete(path: &str) -> ClientRequest<'_> {
    ClientRequest::Delete(PathAndVersion {
        path: Some(path.into()),
        version: -1,
    })
}

/// Writes data, whatever the version.
pub fn set_data<'a>(path: &'a str, data: &'a [u8]) -> ClientRequest<'a> {
    ClientRequest::SetData(SetDataRequest {
        path: Some(path.into()),
        data: Some(data),
        version: -1,
    })
}

/// The record of a read without a watch.
pub fn without_watch(path: &str) -> PathAndWatch<'_> {
    PathAndWatch {
        path: Some(path.into()),
        watch: false,
    }
}

/// The record of a read that also sets a watch.
pub fn with_watch(path: &str) -> PathAndWatch<'_> {
    PathAndWatch {
        path: Some(path.into()),
        watch: true,
    }
}

/// Reads data and stat.
pub fn get_data(path: &str) -> ClientRequest<'_> {
    ClientRequest::GetData(without_watch(path))
}

/// Checks whether a node exists.
pub fn exists(path: &str) -> ClientRequest<'_> {
    ClientRequest::Exists(without_watch(path))
}

/// Reads the names of the children and the stat.
pub fn get_children(path: &str) -> ClientRequest<'_> {
    ClientRequest::GetChildren2(without_watch(path))
}
