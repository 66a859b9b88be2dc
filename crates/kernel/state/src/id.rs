//! Ids of commands and leases. Both come from one counter, which is incremented with each command.

use serde::{Deserialize, Serialize};

/// A revision under the name that ZooKeeper gives it. The tree and its protocol use this name, and print it as `{:#x}`.
pub use orana_core::Revision as Zxid;

/// The id of a lease. Either the zxid of the command that created the lease, or drawn by a member before the
/// command was applied, see [`LeaseId::drawn`]. A session that was imported from ZooKeeper keeps its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LeaseId(pub i64);

impl LeaseId {
    /// An id that does not depend on the log, made from a random number. It is positive and below
    /// [`Zxid::ORIGIN`], so it differs from each zxid.
    pub fn drawn(random: u64) -> LeaseId {
        let half = Zxid::ORIGIN.0 / 2;
        LeaseId(half + (random % half.unsigned_abs()) as i64)
    }
}

impl std::fmt::Display for LeaseId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "0x{:x}", self.0)
    }
}
