//! The leader's decisions about leases that are not renewed.
//!
//! ```text
//!  expired ─┬─ alone, or enough instances remain ─▶ Expire
//!           └─ otherwise ─▶ Preserve ─▶ suspect ─┬─ self-preservation ends, or no list needs it ─▶ Expire
//!  lost connection ──────────────────────────────┴─ some lists have enough others ─▶ Hide
//! ```

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_state::{Command, CommandAction, CommandOutcome, LeaseId, RejectionReason, State, SuspicionCause};

use crate::config::MemberConfig;
use crate::error::MemberError;
use crate::leases::instance_counter::ServiceLossWindows;
use crate::leases::mass_expiry::MassExpiryDetector;
use crate::proposer::Proposer;
use crate::replica::{Completion, IgnoreOutcome, Replica};
use crate::runtime::blocking::block_in_place;
use crate::runtime::clock::wall_time;
use crate::watches::wakeup::PendingWakeups;

/// The pause after a review of the suspicions is this many times as long as the review.
const REVIEW_PAUSE_FACTOR: u32 = 9;

/// A sweep ends or hides no further lease once its leases own this many nodes, which take about 300 ms to remove.
/// The remaining leases are still expired at the next sweep, unless their clients have returned.
const MAX_NODES_PER_SWEEP: usize = 32_768;

/// What the leader remembers between two sweeps.
pub(crate) struct LeaseExpiry {
    detector: MassExpiryDetector,
    loss_windows: ServiceLossWindows,
    hold: Duration,
    next_review: Instant,
}

impl LeaseExpiry {
    pub(crate) fn new(config: &MemberConfig, now: Instant) -> LeaseExpiry {
        let mass_expiry = &config.mass_expiry;
        LeaseExpiry {
            detector: MassExpiryDetector::new(mass_expiry.clone()),
            loss_windows: ServiceLossWindows::new(mass_expiry.min_remaining_percent, config.lost_connection_grace),
            hold: mass_expiry.hold,
            next_review: now,
        }
    }

    /// The next sweep repeats a command that has failed.
    pub(crate) fn sweep(&mut self, proposer: &Proposer, term: u64, now: Instant) {
        self.end_expired(proposer, term, now);
        if now >= self.next_review && proposer.replica().state.read().suspicions().len() > 0 {
            let started = Instant::now();
            block_in_place(|| self.review_suspicions(proposer, term, now));
            self.next_review = now + started.elapsed() * REVIEW_PAUSE_FACTOR;
        }
        // All members show a client's instances as unhealthy when it misses heartbeats, and list them when it returns.
        for (lease, has_missed_heartbeats) in proposer.replica().lease_deadlines.changed_silences(now) {
            let action = CommandAction::ReportHeartbeatStatus {
                lease,
                has_missed_heartbeats,
                term,
            };
            submit(proposer, action, Arc::new(IgnoreOutcome));
        }
    }

    fn end_expired(&mut self, proposer: &Proposer, term: u64, now: Instant) {
        let deadlines = &proposer.replica().lease_deadlines;
        let mut expired = deadlines.start_expired_revocations(now);
        if expired.is_empty() {
            return;
        }
        let due = fitting_leases(&proposer.replica().state.read(), &expired);
        expired
            .drain(due..)
            .for_each(|lease| deadlines.cancel_revocation(lease));
        let held = self.select_held(proposer, &expired, now);
        if !held.is_empty() {
            tracing::warn!(
                leases = held.len(),
                hold = ?self.hold,
                "self-preservation activated: many clients missed heartbeats at the same time, and too few instances \
                 of their services would remain; check the network between the clients and the registry, and see \
                 `orana instance list --suspect -A`"
            );
        }
        for lease in expired {
            tracing::debug!(%lease, "lease expired");
            let action = if held.contains(&lease) {
                CommandAction::Preserve { lease, term }
            } else {
                CommandAction::Expire { lease, term }
            };
            if let Some(simulator) = crate::simulation::simulator() {
                simulator.record_expiry(lease, now);
            }
            let action = if crate::simulation::has_bug(crate::simulation::Bug::DeposedRevocation) {
                CommandAction::Revoke(lease)
            } else {
                action
            };
            submit(proposer, action, RevocationRetry::new(proposer.replica(), lease));
        }
    }

    fn select_held(&mut self, proposer: &Proposer, expired: &[LeaseId], now: Instant) -> BTreeSet<LeaseId> {
        let (late, clock_ms) = proposer.replica().lease_deadlines.late(now);
        if !self.detector.may_select(&late) {
            return BTreeSet::new();
        }
        block_in_place(|| {
            let state = proposer.replica().state.read().clone();
            let mut held = self.detector.select(&state, expired, &late, clock_ms);
            let mut instance_counter = self.loss_windows.instance_counter(&state, &late, clock_ms, wall_time());
            held.retain(|lease| instance_counter.evaluate(*lease).is_needed);
            held
        })
    }

    fn review_suspicions(&mut self, proposer: &Proposer, term: u64, now: Instant) {
        let deadlines = &proposer.replica().lease_deadlines;
        let (late, clock_ms) = deadlines.late(now);
        let state = proposer.replica().state.read().clone();
        let mut instance_counter = self.loss_windows.instance_counter(&state, &late, clock_ms, wall_time());
        let mut nodes = 0;
        for (lease, suspicion) in state.suspicions() {
            if nodes >= MAX_NODES_PER_SWEEP {
                break;
            }
            let decision = instance_counter.evaluate(lease);
            let hold = if decision.is_needed { self.hold } else { Duration::ZERO };
            if suspicion.cause == SuspicionCause::MissedHeartbeats
                && deadlines.start_suspect_revocation(lease, hold, now)
            {
                nodes += owned_nodes(&state, lease);
                submit(
                    proposer,
                    CommandAction::Expire { lease, term },
                    RevocationRetry::new(proposer.replica(), lease),
                );
            } else if !decision.removable.is_empty() {
                nodes += owned_nodes(&state, lease);
                let directories = decision.removable;
                submit(
                    proposer,
                    CommandAction::Hide { lease, directories },
                    Arc::new(IgnoreOutcome),
                );
            }
        }
    }
}

fn owned_nodes(state: &State, lease: LeaseId) -> usize {
    state.lease(lease).map_or(0, |lease| lease.owned as usize)
}

/// How many of these leases one sweep may end.
fn fitting_leases(state: &State, leases: &[LeaseId]) -> usize {
    let mut nodes = 0;
    let is_beyond = |lease: &LeaseId| {
        let was_full = nodes >= MAX_NODES_PER_SWEEP;
        nodes += owned_nodes(state, *lease);
        was_full
    };
    leases.iter().position(is_beyond).unwrap_or(leases.len())
}

fn submit(proposer: &Proposer, action: CommandAction, completion: Arc<dyn Completion>) {
    let command = Command::of_server(action);
    let bytes = 256 + command.data_len();
    proposer.submit(command, bytes, completion, 0);
}

/// Completion of a revocation. If the revocation fails, the next sweep proposes it again.
struct RevocationRetry {
    replica: Weak<Replica>,
    lease: LeaseId,
}

impl RevocationRetry {
    fn new(replica: &Arc<Replica>, lease: LeaseId) -> Arc<RevocationRetry> {
        let replica = Arc::downgrade(replica);
        Arc::new(RevocationRetry { replica, lease })
    }
}

impl Completion for RevocationRetry {
    fn applied(&self, tag: u64, _state: &State, outcome: CommandOutcome, wakeups: &mut PendingWakeups) {
        if outcome.result == Err(RejectionReason::LeaseRenewed) {
            self.failed(tag, &MemberError::Stopping, wakeups);
        }
    }

    fn failed(&self, _tag: u64, _error: &MemberError, _wakeups: &mut PendingWakeups) {
        if let Some(replica) = self.replica.upgrade() {
            replica.lease_deadlines.cancel_revocation(self.lease);
        }
    }
}
