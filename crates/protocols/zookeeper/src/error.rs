//! Maps rejections and failures of the member to ZooKeeper's error codes.

use orana_member::MemberError;
use orana_state::RejectionReason;
use orana_wire::zookeeper::ErrorCode;

/// The error code of a rejected write.
pub(crate) fn rejection_code(rejection: RejectionReason) -> ErrorCode {
    match rejection {
        RejectionReason::NoNode => ErrorCode::NoNode,
        RejectionReason::NodeExists => ErrorCode::NodeExists,
        RejectionReason::NotEmpty => ErrorCode::NotEmpty,
        RejectionReason::BadVersion => ErrorCode::BadVersion,
        RejectionReason::NoAuth => ErrorCode::NoAuth,
        RejectionReason::NoChildrenForEphemerals => ErrorCode::NoChildrenForEphemerals,
        RejectionReason::InvalidAcl => ErrorCode::InvalidAcl,
        RejectionReason::BadArguments => ErrorCode::BadArguments,
        RejectionReason::Malformed => ErrorCode::MarshallingError,
        RejectionReason::LeaseGone => ErrorCode::SessionExpired,
        RejectionReason::LeaseMoved => ErrorCode::SessionMoved,
        // The same code as when the member rejects the write before proposing it.
        RejectionReason::ShareExceeded { .. } => ErrorCode::OperationTimeout,
        // Only the leader receives it.
        RejectionReason::LeaseRenewed => ErrorCode::SystemError,
        // ZooKeeper returns these codes for the operations of a multi before and after the failed one.
        RejectionReason::RolledBack => ErrorCode::Ok,
        RejectionReason::NotAttempted => ErrorCode::RuntimeInconsistency,
    }
}

/// The error code of a failure. `None` if the outcome is unknown: the connection is closed, so the client
/// must assume that the write may have happened.
pub(crate) fn failure_code(error: &MemberError) -> Option<ErrorCode> {
    match error {
        // All client versions know this code, and clients that retry do so for it. The write was not
        // executed.
        MemberError::DiskReserve { .. }
        | MemberError::DiskFailure(_)
        | MemberError::NoQuorum
        | MemberError::StateFull { .. }
        | MemberError::AccountShareExceeded { .. }
        | MemberError::QuotaExceeded { .. } => Some(ErrorCode::OperationTimeout),
        MemberError::TooLarge(_) => Some(ErrorCode::BadArguments),
        _ => None,
    }
}
