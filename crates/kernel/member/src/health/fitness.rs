//! Decides whether a member that can reach the others should leave its clients to them.

use super::StateCheck;
use crate::cluster::MemberLoad;

/// Why a member sheds its clients and reports that it is not ready.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnfitReason {
    /// See [`StateCheck::Outvoted`].
    #[error("the state of this member differs from that of a quorum")]
    Diverged,
    /// The disk is full or failing.
    #[error("the disk of this member accepts no writes")]
    Disk,
    /// The member has no quorum, and a configured peer belongs to another cluster that has one.
    #[error(
        "a peer of this member belongs to another cluster; check `--peers`, or after a restore, move this member's data \
         directory away"
    )]
    Superseded,
}

/// A member keeps its clients unless another one can do better.
pub(super) fn unfit_reason(own: &MemberLoad, others: &[MemberLoad]) -> Option<UnfitReason> {
    let mut alternatives = others
        .iter()
        .filter(|other| other.is_serving && other.state_check != StateCheck::Outvoted);
    if own.state_check == StateCheck::Outvoted {
        return alternatives.next().map(|_| UnfitReason::Diverged);
    }
    let is_better = |other: &MemberLoad| other.has_quorum && other.can_write();
    (!own.can_write() && alternatives.any(is_better)).then_some(UnfitReason::Disk)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_unfit_only_while_another_one_is_better() {
        let healthy = MemberLoad {
            is_serving: true,
            has_quorum: true,
            ..MemberLoad::default()
        };
        let full = MemberLoad {
            rejects_writes: true,
            ..healthy
        };
        let outvoted = MemberLoad {
            state_check: StateCheck::Outvoted,
            ..healthy
        };
        let isolated = MemberLoad {
            has_quorum: false,
            ..healthy
        };
        let starting = MemberLoad {
            is_serving: false,
            ..healthy
        };
        for (own, others, expected) in [
            (healthy, vec![healthy, full], None),
            (full, vec![healthy, full], Some(UnfitReason::Disk)),
            (full, vec![full, full], None),
            (full, vec![outvoted, isolated, starting], None),
            (outvoted, vec![full], Some(UnfitReason::Diverged)),
            (outvoted, vec![], None),
        ] {
            assert_eq!(unfit_reason(&own, &others), expected, "{own:?} {others:?}");
        }
    }
}
