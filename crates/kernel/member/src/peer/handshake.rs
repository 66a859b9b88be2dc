//! The first message on each connection between members. Each side states its identity and checks that of the
//! other side before it reads anything else.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::obsolete_format::EXPORT_AND_IMPORT;

/// Version of the peer protocol. Members of different versions reject each other, so changing it rules out a rolling
/// upgrade. Keep the layouts of [`PeerHello`] and [`HandshakeRejection::Protocol`], so that both sides can report why.
pub const PROTOCOL_VERSION: u16 = 15;

/// Identifies a member. Random, on its disk, and never used twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MemberId(pub u64);

/// Identifies a cluster. Random, and on the disk of each member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ClusterId(pub u64);

/// The traffic for which a connection is used. A large batch or a snapshot does not delay heartbeats, because
/// they have connections of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ConnectionPurpose {
    /// Heartbeats, votes, renewals of leases, read positions and questions about the status.
    Control,
    /// Log entries and forwarded commands.
    Log,
    /// One snapshot.
    Snapshot,
}

/// The handshake message, in which a member identifies itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerHello {
    /// [`PROTOCOL_VERSION`] of the member.
    pub protocol: u16,
    /// The newest format of log entries that the member can read.
    pub log_format: u32,
    /// The newest format that its log may contain.
    pub used_log_format: u32,
    /// `None` if the member does not belong to a cluster yet.
    pub cluster: Option<ClusterId>,
    /// The member.
    pub member: MemberId,
    /// A random number, drawn at each start of the member.
    pub incarnation: u64,
    /// The version of the binary, for display only.
    pub binary_version: String,
    /// `None` in the answer to a hello.
    pub purpose: Option<ConnectionPurpose>,
}

/// Why a member rejects a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum HandshakeRejection {
    /// The protocol versions differ.
    #[error(
        "peer protocol {theirs} is not compatible with {ours}, so a rolling upgrade is not possible; export the data \
         and import it into a new cluster. {EXPORT_AND_IMPORT}"
    )]
    Protocol {
        /// Version of the rejecting member.
        ours: u16,
        /// Version of the rejected member.
        theirs: u16,
    },
    /// The members belong to different clusters.
    #[error(
        "member {member} belongs to cluster {theirs}, not to {ours}; check `--peers`, or move its data directory \
         away to add it as a new member"
    )]
    Cluster {
        /// Cluster of the rejecting member.
        ours: ClusterId,
        /// Cluster of the rejected member.
        theirs: ClusterId,
        /// The rejected member.
        member: MemberId,
        /// The rejecting member.
        by: MemberId,
    },
    /// The member was removed from the cluster.
    #[error(
        "member {member} was removed from cluster {cluster}; move its data directory away to add it as a new member"
    )]
    Removed {
        /// The cluster.
        cluster: ClusterId,
        /// The rejected member.
        member: MemberId,
        /// Position in the log of the latest list of members that the rejecting member knows.
        since: u64,
    },
    /// The log contains entries that one of the members cannot read.
    #[error("the log has format {used}, but the older member reads only up to {readable}; start a newer version of it")]
    LogFormat {
        /// Format of the log.
        used: u32,
        /// Newest format that the older member can read.
        readable: u32,
    },
    /// A member has connected to itself.
    #[error("the address leads back to this member")]
    Itself,
}

impl HandshakeRejection {
    /// The rejected member, if the rejection names it.
    pub(super) fn member(&self) -> Option<MemberId> {
        match self {
            HandshakeRejection::Cluster { member, .. } | HandshakeRejection::Removed { member, .. } => Some(*member),
            _ => None,
        }
    }
}

impl PeerHello {
    /// Checks the handshake message of another member.
    ///
    /// # Errors
    /// The reason to refuse the connection.
    pub fn check(&self, other: &PeerHello) -> Result<(), HandshakeRejection> {
        if self.protocol != other.protocol {
            return Err(HandshakeRejection::Protocol {
                ours: self.protocol,
                theirs: other.protocol,
            });
        }
        if self.member == other.member && self.incarnation == other.incarnation {
            return Err(HandshakeRejection::Itself);
        }
        for (one, another) in [(self, other), (other, self)] {
            if one.log_format < another.used_log_format {
                return Err(HandshakeRejection::LogFormat {
                    used: another.used_log_format,
                    readable: one.log_format,
                });
            }
        }
        match (self.cluster, other.cluster) {
            (Some(ours), Some(theirs)) if ours != theirs => Err(HandshakeRejection::Cluster {
                ours,
                theirs,
                member: other.member,
                by: self.member,
            }),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}", self.0)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
