//! The position of a change in the history of a cluster.

use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

/// The number of a command. It increases strictly, and is the same on all members. ZooKeeper clients see it as the zxid,
/// so it has 64 bits and a sign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(transparent))]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Revision(pub i64);

impl Revision {
    /// Earlier than every command.
    pub const ZERO: Revision = Revision(0);

    /// The first revision of a new data directory. A ZooKeeper client that moves here from another server sends the
    /// last zxid it has seen, and this must not be higher than ours. 2^52 is above the epoch/counter
    /// zxids that occur in practice (epoch 2^20), and leaves a range 2^11 times as large for new ids.
    pub const ORIGIN: Revision = Revision(1 << 52);

    /// The limit for stored revisions. It is far above any real one, and leaves room for further commands.
    pub const LIMIT: Revision = Revision(1 << 62);

    /// The revision of the following command.
    #[must_use]
    pub fn next(self) -> Revision {
        Revision(self.0 + 1)
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, formatter)
    }
}

impl fmt::LowerHex for Revision {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::LowerHex::fmt(&self.0, formatter)
    }
}

impl FromStr for Revision {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Revision, ParseIntError> {
        text.parse().map(Revision)
    }
}
