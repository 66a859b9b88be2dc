//! Which members belong to a cluster: how a new cluster forms, and which changes of its members are safe.
//! Both are functions of what the members report; the caller talks to them.

mod addresses;
mod change;
mod error;
mod formation;

pub use addresses::MemberAddresses;
pub use change::{ChangeRejection, ChangeRequest, MemberReport, MemberRole, check_change};
pub use error::ChangeError;
pub use formation::{ExpectedPeer, FormationDecision, PeerPhase, PeerResponse, WaitReason, decide_formation};
