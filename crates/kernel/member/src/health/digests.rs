//! Finds a member whose state has diverged. The leader regularly writes a checkpoint to the log. Each member hashes a
//! clone of its state at that position in the background, and compares the result with those of the others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_state::State;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::runtime::blocking::spawn_blocking;
use crate::runtime::panic_policy::Mutex;

const INTERVAL: Duration = Duration::from_mins(1);
/// Applies while some member has no digest of the latest checkpoint, usually because it has restarted.
const SHORT_INTERVAL: Duration = Duration::from_secs(5);
/// An interval is at least this many times as long as the hashing, so that a large state costs little CPU time.
const COST_FACTOR: u32 = 100;

/// A hash of the state at a checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateDigest {
    /// The log index of the checkpoint.
    pub index: u64,
    /// See [`State::digest`].
    pub hash: u128,
}

/// How the state of a member compares with the states of the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateCheck {
    /// There has been no comparison since the member started.
    #[default]
    Unchecked,
    /// A quorum has the same state.
    Matches,
    /// Another member has a different state, but no quorum agrees on one, or the members run different builds.
    Disputed,
    /// A quorum agrees on a different state.
    Outvoted,
}

/// The checkpoints of one member.
#[derive(Default)]
pub(crate) struct Checkpoints {
    /// A newer checkpoint replaces one that is still waiting.
    unhashed: Mutex<Option<State>>,
    has_unhashed: Notify,
    /// With the time that it took to compute.
    latest: Mutex<Option<(StateDigest, Duration)>>,
}

/// When the leader writes checkpoints.
pub(super) struct CheckpointSchedule {
    previous: Instant,
}

#[derive(Clone, Copy)]
pub(super) struct DigestReport {
    pub(super) digest: StateDigest,
    pub(super) build: u64,
    pub(super) is_voter: bool,
}

impl Checkpoints {
    /// Called while the state is locked. Cloning it is cheap.
    pub(crate) fn reach(&self, state: &State) {
        *self.unhashed.lock() = Some(state.clone());
        self.has_unhashed.notify_one();
    }

    pub(crate) fn digest(&self) -> Option<StateDigest> {
        self.latest.lock().map(|(digest, _)| digest)
    }

    pub(super) fn cost(&self) -> Duration {
        self.latest.lock().map_or(Duration::ZERO, |(_, cost)| cost)
    }

    /// Hashes each checkpoint. Runs until it is dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            self.has_unhashed.notified().await;
            let Some(state) = self.unhashed.lock().take() else {
                continue;
            };
            let started = Instant::now();
            let hashing = spawn_blocking(move || StateDigest {
                index: state.index(),
                hash: state.digest(),
            });
            match hashing.await {
                Ok(digest) => *self.latest.lock() = Some((digest, started.elapsed())),
                Err(error) => tracing::warn!(%error, "cannot compute the digest of the state"),
            }
        }
    }
}

impl CheckpointSchedule {
    pub(super) fn new(now: Instant) -> CheckpointSchedule {
        CheckpointSchedule { previous: now }
    }

    /// Whether the leader must write a checkpoint now.
    pub(super) fn start_if_due(&mut self, has_gaps: bool, cost: Duration, now: Instant) -> bool {
        let interval = if has_gaps { SHORT_INTERVAL } else { INTERVAL };
        let is_due = now - self.previous >= interval.max(cost * COST_FACTOR);
        if is_due {
            self.previous = now;
        }
        is_due
    }
}

/// Compares this member's digest with those of the same checkpoint. Returns `None` if the `previous` result stands.
pub(super) fn judge(
    previous: StateCheck,
    own: DigestReport,
    others: &[DigestReport],
    voters: usize,
) -> Option<StateCheck> {
    let mut compared = vec![own];
    compared.extend(others.iter().filter(|other| other.digest.index == own.digest.index));
    let has_quorum = |digest: StateDigest| {
        let votes = compared.iter().filter(|one| one.is_voter && one.digest == digest);
        votes.count() > voters / 2
    };
    if has_quorum(own.digest) {
        return Some(StateCheck::Matches);
    }
    // Another build can encode the same state differently.
    let is_one_build = compared.iter().all(|one| one.build == own.build);
    if is_one_build && compared.iter().any(|one| has_quorum(one.digest)) {
        return Some(StateCheck::Outvoted);
    }
    // A member stays marked as diverged even if a member that disagreed with it has become unreachable.
    let differs = compared.iter().any(|one| one.digest != own.digest);
    (differs && previous != StateCheck::Outvoted).then_some(StateCheck::Disputed)
}

#[cfg(test)]
mod tests {
    use super::StateCheck::{Disputed, Matches, Outvoted, Unchecked};
    use super::*;

    fn report(hash: u128) -> DigestReport {
        DigestReport {
            digest: StateDigest { index: 7, hash },
            build: 1,
            is_voter: true,
        }
    }

    #[test]
    fn only_a_quorum_of_the_same_build_outvotes_a_member() {
        let upgraded = DigestReport { build: 2, ..report(2) };
        let learner = DigestReport {
            is_voter: false,
            ..report(2)
        };
        let earlier = DigestReport {
            digest: StateDigest { index: 6, hash: 2 },
            ..report(2)
        };
        for (case, previous, others, expected) in [
            ("all agree", Unchecked, vec![report(1), report(1)], Some(Matches)),
            (
                "another one differs",
                Unchecked,
                vec![report(1), report(2)],
                Some(Matches),
            ),
            ("this one differs", Matches, vec![report(2), report(2)], Some(Outvoted)),
            ("all differ", Matches, vec![report(2), report(3)], Some(Disputed)),
            ("one against one", Matches, vec![report(2)], Some(Disputed)),
            ("mixed builds", Matches, vec![upgraded, upgraded], Some(Disputed)),
            (
                "a learner has no vote",
                Matches,
                vec![report(2), learner],
                Some(Disputed),
            ),
            ("another checkpoint", Matches, vec![earlier, earlier], None),
            ("a witness is lost", Outvoted, vec![report(2)], None),
            ("the state has healed", Outvoted, vec![report(1)], Some(Matches)),
        ] {
            assert_eq!(judge(previous, report(1), &others, 3), expected, "{case}");
        }
    }

    #[test]
    fn hashing_takes_at_most_one_percent_of_the_time() {
        let start = Instant::now();
        for (has_gaps, cost_ms, due_after_s) in [(false, 1, 60), (true, 1, 5), (true, 2_000, 200)] {
            let mut schedule = CheckpointSchedule::new(start);
            let mut is_due_at = |second| {
                schedule.start_if_due(
                    has_gaps,
                    Duration::from_millis(cost_ms),
                    start + Duration::from_secs(second),
                )
            };
            let found = [due_after_s - 1, due_after_s, due_after_s + 1].map(&mut is_due_at);
            assert_eq!(found, [false, true, false], "{has_gaps} {cost_ms}");
        }
    }
}
