//! Ids of commands and leases. Both come from one counter, which is incremented with each command.

use serde::{Deserialize, Serialize};

/// The id of a command. Strictly increasing and equal on all nodes. Signed 64 bits, as in the ZooKeeper
/// protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Zxid(pub i64);

impl Zxid {
    /// The first zxid of a new data directory. A client that moves here from another server sends the
    /// last zxid it has seen, and this must not be higher than ours. 2^52 is above the epoch/counter
    /// zxids that occur in practice (epoch 2^20), and leaves a range 2^11 times as large for new ids.
    pub const ORIGIN: Zxid = Zxid(1 << 52);

    /// Far above any real zxid. Leaves room for further commands without an overflow.
    pub(crate) const MAX: Zxid = Zxid(1 << 62);

    pub(crate) fn next(self) -> Zxid {
        Zxid(self.0 + 1)
    }
}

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

impl std::fmt::Display for Zxid {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "0x{:x}", self.0)
    }
}
