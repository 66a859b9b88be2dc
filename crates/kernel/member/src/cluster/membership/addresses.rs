//! The addresses under which a member is reached. They are part of the membership in the log, so all members
//! know them.

use serde::{Deserialize, Serialize};

/// The addresses of one member, as it reports them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberAddresses {
    /// Address for the other members. Empty if the member has never had others.
    pub peer: String,
    /// Address for ZooKeeper clients, if the operator has declared one.
    pub client: Option<String>,
}
