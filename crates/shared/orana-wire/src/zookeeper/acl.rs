//! Access control lists and authenticated identities. The rules of each authentication scheme are in
//! the server.

use super::record::{NullableString, record};

/// Read data and list children.
pub const READ: i32 = 1;
/// Write data.
pub const WRITE: i32 = 2;
/// Create children.
pub const CREATE: i32 = 4;
/// Delete children.
pub const DELETE: i32 = 8;
/// Set the ACL.
pub const ADMIN: i32 = 16;
/// All permissions.
pub const ALL: i32 = 31;

record! {
    /// One entry of a node's access control list.
    #[derive(Hash)]
    pub struct Acl<'a> {
        /// Sum of the permissions granted.
        pub perms: i32,
        /// `world`, `auth`, `digest`, `ip` or another scheme. Null only from a faulty client.
        pub scheme: NullableString<'a>,
        /// The identity, in the format of the scheme.
        pub id: NullableString<'a>,
    }
}

impl<'a> Acl<'a> {
    /// An entry with a scheme and an id.
    pub fn new(perms: i32, scheme: &'a str, id: &'a str) -> Self {
        Acl {
            perms,
            scheme: Some(scheme.into()),
            id: Some(id.into()),
        }
    }

    /// All permissions for everyone, as ZooKeeper's `OPEN_ACL_UNSAFE`.
    pub fn open_unsafe() -> Acl<'static> {
        Acl::new(ALL, "world", "anyone")
    }
}

record! {
    /// One identity of the connection, as `whoAmI` lists it.
    pub struct AuthIdentity<'a> {
        /// The scheme that authenticated the identity.
        pub scheme: NullableString<'a>,
        /// The user name, without any secret part.
        pub user: NullableString<'a>,
    }
}
