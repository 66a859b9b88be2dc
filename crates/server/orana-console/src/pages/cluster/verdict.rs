//! Says whether writes work, and how many further failures they would survive.

use orana_api::cluster::{Centre, MemberRole, MemberState};
use orana_api::overview::{OpenProblem, OpenProblemKind};

use crate::request::PageRequest;
use crate::words::Sentence;

/// The members with a vote.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct VoterCount {
    pub(super) up: usize,
    pub(super) total: usize,
    /// Whether the member that has answered reaches a quorum.
    has_quorum: bool,
    /// Whether it has none, and accepts provisional registrations.
    is_provisional: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Verdict {
    Alone,
    AloneReadOnly,
    Stopped,
    OnlyRegistrations,
    NextFailureStops,
    Survives(usize),
}

impl VoterCount {
    pub(super) fn of(centre: &Centre) -> VoterCount {
        let voters = centre
            .members
            .iter()
            .filter(|member| member.role != MemberRole::Learner);
        let is_provisional =
            |problem: &OpenProblem| problem.kind == OpenProblemKind::NoQuorum && problem.count.is_some();
        VoterCount {
            up: voters.clone().filter(|member| member.state == MemberState::Ok).count(),
            total: voters.count(),
            has_quorum: centre.quorum,
            is_provisional: centre.problems.iter().any(is_provisional),
        }
    }

    pub(super) fn needed(self) -> usize {
        self.total / 2 + 1
    }

    fn verdict(self) -> Verdict {
        let spare = self.up.checked_sub(self.needed()).filter(|_| self.has_quorum);
        match (self.total, spare) {
            (1, Some(_)) => Verdict::Alone,
            (1, None) => Verdict::AloneReadOnly,
            (_, None) if self.is_provisional => Verdict::OnlyRegistrations,
            (_, None) => Verdict::Stopped,
            (_, Some(0)) => Verdict::NextFailureStops,
            (_, Some(spare)) => Verdict::Survives(spare),
        }
    }

    pub(super) fn sentence(self, request: &PageRequest) -> Sentence {
        let sentence = match self.verdict() {
            Verdict::Alone => request.say("cluster-alone"),
            Verdict::AloneReadOnly => request.say("cluster-alone-read-only"),
            Verdict::Stopped => request.say("cluster-stopped"),
            Verdict::OnlyRegistrations => request.say("cluster-only-registrations"),
            Verdict::NextFailureStops => request.say("cluster-next-failure"),
            Verdict::Survives(spare) => request.say("cluster-survives").count(spare),
        };
        sentence.number("up", self.up).number("total", self.total)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_verdict_counts_the_failures_that_writes_would_survive() {
        let cases = [
            (1, 1, true, Verdict::Alone),
            (0, 1, true, Verdict::AloneReadOnly),
            (2, 2, true, Verdict::NextFailureStops),
            (3, 3, true, Verdict::Survives(1)),
            (2, 3, true, Verdict::NextFailureStops),
            (1, 3, true, Verdict::Stopped),
            (2, 3, false, Verdict::Stopped),
            (4, 4, true, Verdict::Survives(1)),
            (5, 5, true, Verdict::Survives(2)),
        ];
        for (up, total, has_quorum, expected) in cases {
            let voters = VoterCount {
                up,
                total,
                has_quorum,
                is_provisional: false,
            };
            assert_eq!(voters.verdict(), expected, "{voters:?}");
        }
    }
}
