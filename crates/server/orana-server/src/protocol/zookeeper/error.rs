//! Maps rejections and failures of the member to ZooKeeper's error codes.

use orana_member::MemberError;
use orana_state::RefusalReason;
use orana_wire::zookeeper::ErrorCode;

/// The error code of a rejected write.
pub(super) fn refusal_code(refusal: RefusalReason) -> ErrorCode {
    match refusal {
        RefusalReason::NoNode => ErrorCode::NoNode,
        RefusalReason::NodeExists => ErrorCode::NodeExists,
        RefusalReason::NotEmpty => ErrorCode::NotEmpty,
        RefusalReason::BadVersion => ErrorCode::BadVersion,
        RefusalReason::NoAuth => ErrorCode::NoAuth,
        RefusalReason::NoChildrenForEphemerals => ErrorCode::NoChildrenForEphemerals,
        RefusalReason::InvalidAcl => ErrorCode::InvalidAcl,
        RefusalReason::BadArguments => ErrorCode::BadArguments,
        RefusalReason::Malformed => ErrorCode::MarshallingError,
        RefusalReason::LeaseGone => ErrorCode::SessionExpired,
        RefusalReason::LeaseMoved => ErrorCode::SessionMoved,
        // Only the leader receives it.
        RefusalReason::LeaseRenewed => ErrorCode::SystemError,
        // ZooKeeper returns these codes for the operations of a multi before and after the failed one.
        RefusalReason::RolledBack => ErrorCode::Ok,
        RefusalReason::NotAttempted => ErrorCode::RuntimeInconsistency,
    }
}

/// The error code of a failure. `None` if the outcome is unknown: the connection is closed, so the client
/// must assume that the write may have happened.
pub(super) fn failure_code(error: &MemberError) -> Option<ErrorCode> {
    match error {
        // All client versions know this code, and clients that retry do so for it. The write was not
        // executed.
        MemberError::DiskReserve { .. }
        | MemberError::DiskFailure(_)
        | MemberError::NoQuorum
        | MemberError::StateFull { .. }
        | MemberError::QuotaExceeded { .. } => Some(ErrorCode::OperationTimeout),
        MemberError::TooLarge(_) => Some(ErrorCode::BadArguments),
        _ => None,
    }
}
