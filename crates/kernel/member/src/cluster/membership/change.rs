//! Checks whether a change of the members is safe. A change that would cost quorum is rejected, because
//! the cluster could then neither write nor undo the change.

use serde::{Deserialize, Serialize};

use crate::peer::MemberId;

/// The role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberRole {
    /// Votes, counts toward quorum, and leads.
    Leader,
    /// Votes and counts toward quorum.
    Follower,
    /// Receives the log only.
    Learner,
}

/// A member, as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    /// The member.
    pub member: MemberId,
    /// Its role.
    pub role: MemberRole,
    /// Whether the leader has reached it lately.
    pub is_reachable: bool,
    /// Number of log entries that it does not have yet.
    pub lag: u64,
}

/// A requested change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeRequest {
    /// Makes a learner a voter.
    Promote(MemberId),
    /// Removes a member.
    Remove(MemberId),
    /// Removes the first member and makes the second one a voter, in one step.
    Replace(MemberId, MemberId),
    /// Makes another voter the leader.
    Transfer(MemberId),
}

/// Why a change is rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ChangeRejection {
    /// The cluster has no such member.
    #[error("the cluster has no member {0}; `orana cluster` lists the members")]
    Unknown(MemberId),
    /// The last voter cannot be removed.
    #[error("member {0} is the only voter; stop the process instead of removing it")]
    LastVoter(MemberId),
    /// The member has not received the log yet.
    #[error("member {member} is {lag} log entries behind; wait until it has caught up")]
    Behind {
        /// The member.
        member: MemberId,
        /// Number of missing entries.
        lag: u64,
    },
    /// The member cannot lead.
    #[error("member {0} cannot become leader, because it is a learner or not reachable")]
    CannotLead(MemberId),
    /// Too few voters are reachable to confirm the change.
    #[error(
        "only {reachable} of {voters} voters are reachable, and a change needs {quorum}; first start the members that \
         are not reachable"
    )]
    NoQuorum {
        /// Reachable voters.
        reachable: usize,
        /// All voters.
        voters: usize,
        /// The required number.
        quorum: usize,
    },
    /// After the change, too few voters would be reachable.
    #[error(
        "after this change only {reachable} of {voters} voters would be reachable, and writes need {quorum}; first \
         start or remove the members that are not reachable"
    )]
    QuorumLost {
        /// Reachable voters after the change.
        reachable: usize,
        /// Voters after the change.
        voters: usize,
        /// The required number.
        quorum: usize,
    },
    /// The member that should take the place of another one does not answer.
    #[error("the replacement {0} is not reachable; specify the old member first, and then its running replacement")]
    UnreachableReplacement(MemberId),
}

/// A learner with at most this many missing entries may become a voter.
const MAX_PROMOTION_LAG: u64 = 1000;

/// Checks a change against the present members.
///
/// # Errors
/// The reason to reject the change.
pub fn check_change(members: &[MemberReport], change: ChangeRequest) -> Result<(), ChangeRejection> {
    let find = |id: MemberId| {
        let found = members.iter().find(|member| member.member == id);
        found.ok_or(ChangeRejection::Unknown(id))
    };
    let caught_up = |id: MemberId| {
        let member = find(id)?;
        if member.lag > MAX_PROMOTION_LAG {
            return Err(ChangeRejection::Behind {
                member: id,
                lag: member.lag,
            });
        }
        Ok(())
    };
    let (removed, added) = match change {
        ChangeRequest::Promote(added) => (None, Some(added)),
        ChangeRequest::Remove(removed) => (Some(removed), None),
        ChangeRequest::Replace(_, added) if !find(added)?.is_reachable => {
            return Err(ChangeRejection::UnreachableReplacement(added));
        }
        ChangeRequest::Replace(removed, added) => (Some(removed), Some(added)),
        ChangeRequest::Transfer(next) => {
            let member = find(next)?;
            return if member.role == MemberRole::Learner || !member.is_reachable {
                Err(ChangeRejection::CannotLead(next))
            } else {
                caught_up(next)
            };
        }
    };
    if let Some(removed) = removed {
        find(removed)?;
    }
    if let Some(added) = added {
        caught_up(added)?;
    }
    // Returns the number of voters, of reachable ones among them, and of those that writes need.
    let count = |is_voter: &dyn Fn(&MemberReport) -> bool| {
        let voters = members.iter().filter(|member| is_voter(member));
        let reachable = voters.clone().filter(|member| member.is_reachable).count();
        let voters = voters.count();
        (voters, reachable, voters / 2 + 1)
    };
    let (voters, reachable, quorum) = count(&|member| member.role != MemberRole::Learner);
    if reachable < quorum {
        return Err(ChangeRejection::NoQuorum {
            reachable,
            voters,
            quorum,
        });
    }
    let (voters, reachable, quorum) = count(&|member| {
        Some(member.member) != removed && (member.role != MemberRole::Learner || Some(member.member) == added)
    });
    match removed {
        Some(removed) if voters == 0 => Err(ChangeRejection::LastVoter(removed)),
        _ if reachable < quorum => Err(ChangeRejection::QuorumLost {
            reachable,
            voters,
            quorum,
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64, role: MemberRole, is_reachable: bool) -> MemberReport {
        MemberReport {
            member: MemberId(id),
            role,
            is_reachable,
            lag: 0,
        }
    }

    #[test]
    fn a_change_that_would_cost_the_quorum_is_rejected() {
        use ChangeRequest::{Promote, Remove, Replace};
        use MemberRole::{Follower, Leader, Learner};
        let members = [
            member(1, Leader, true),
            member(2, Follower, true),
            member(3, Follower, false),
            member(4, Learner, true),
            member(5, Learner, false),
        ];
        let check = |change| check_change(&members, change);
        assert_eq!(check(Remove(MemberId(3))), Ok(()));
        assert_eq!(check(Replace(MemberId(3), MemberId(4))), Ok(()));
        assert_eq!(check(Remove(MemberId(5))), Ok(()));
        let rejected = check(Remove(MemberId(2))).unwrap_err().to_string();
        assert!(rejected.contains("only 1 of 2 voters"), "{rejected}");
        // Three of four voters remain reachable with 4, but only two of four with 5.
        assert_eq!(check(Promote(MemberId(4))), Ok(()));
        assert!(matches!(
            check(Promote(MemberId(5))),
            Err(ChangeRejection::QuorumLost { .. })
        ));
        assert_eq!(check(Remove(MemberId(9))), Err(ChangeRejection::Unknown(MemberId(9))));
    }

    #[test]
    fn the_last_voter_stays_and_learners_must_catch_up() {
        let mut members = [
            member(1, MemberRole::Leader, true),
            member(2, MemberRole::Learner, true),
        ];
        assert_eq!(
            check_change(&members, ChangeRequest::Remove(MemberId(1))),
            Err(ChangeRejection::LastVoter(MemberId(1)))
        );
        members[1].lag = MAX_PROMOTION_LAG + 1;
        let check = |members: &[MemberReport], change| check_change(members, change).unwrap_err();
        let behind = |rejection| matches!(rejection, ChangeRejection::Behind { .. });
        assert!(behind(check(&members, ChangeRequest::Promote(MemberId(2)))));
        let transfer = ChangeRequest::Transfer(MemberId(2));
        assert_eq!(check(&members, transfer), ChangeRejection::CannotLead(MemberId(2)));
        members[1].role = MemberRole::Follower;
        assert!(behind(check(&members, transfer)));
        members[1].is_reachable = false;
        assert_eq!(check(&members, transfer), ChangeRejection::CannotLead(MemberId(2)));
    }

    #[test]
    fn a_change_needs_a_quorum_of_the_present_voters() {
        let members = [
            member(1, MemberRole::Leader, true),
            member(2, MemberRole::Follower, false),
        ];
        let rejected = check_change(&members, ChangeRequest::Remove(MemberId(2))).unwrap_err();
        assert!(
            rejected.to_string().contains("only 1 of 2 voters are reachable"),
            "{rejected}"
        );
    }
}
