//! Provisional registrations: the leased instances that a member accepts while it has no quorum. Decision 0005
//! explains the design.
//!
//! ```text
//!  Replicated ── quorum lost ─▶ Provisional ── quorum restored ─▶ Merging ── all commands applied ─▶ Replicated
//!
//!  requests.rs   what the adapters call        overlay.rs   the fork with its changes and renewals
//!  exchange.rs   shares them in a minority     liveness.rs  expiry and suspects in the fork
//!  merge.rs      writes them to the log        plan.rs      which commands the log lacks
//! ```

mod exchange;
mod liveness;
mod merge;
mod overlay;
mod plan;
pub(crate) mod recent_actions;
pub(crate) mod registry;
mod requests;
#[cfg(test)]
mod tests;

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_core::Timestamp;
use orana_state::{LeaseId, State};

use self::liveness::{ReviewContext, suspect_orders};
use self::overlay::{Observers, Overlay};
use self::registry::WriteMode;
use crate::local_member::LocalMember;
use crate::runtime::blocking::block_in_place;
use crate::runtime::clock::wall_time;
use crate::runtime::panic_policy::without_isolation;
use crate::watches::wakeup::PendingWakeups;

pub(crate) use exchange::{answer_queries, wait_for_merges};

/// How often this member checks for quorum, and polls each other member.
const TICK: Duration = Duration::from_millis(100);
/// The pause after a review is this many times as long as the review.
const REVIEW_PAUSE_FACTOR: u32 = 5;
/// How many commands a review applies each time it locks readers out of the fork.
const REVIEW_SLICE: usize = 500;
/// How often obsolete entries are removed from the overlay.
const CLEANING_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum time between rebases. A member without quorum that still receives the log would rebase constantly.
const REBASE_INTERVAL: Duration = Duration::from_secs(2);

/// A summary of the provisional changes on a member without quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProvisionalStatus {
    /// When the member started accepting provisional changes.
    pub since: Timestamp,
    /// Whether quorum has been restored, and the member writes its changes to the log.
    pub is_merging: bool,
    /// Whether the other members may have quorum. Clients are sent there first.
    pub others_may_lead: bool,
    /// New and changed registrations.
    pub registrations: usize,
    /// The registrations and leases that clients have removed.
    pub deregistrations: usize,
    /// Leases from before the outage that are not renewed here.
    pub suspects: usize,
}

/// Runs until its member stops.
pub(crate) async fn run(member: Weak<LocalMember>) {
    loop {
        tokio::time::sleep(TICK).await;
        let Some(member) = member.upgrade() else { return };
        if member.begin_overlay_if_due() {
            tokio::select! {
                biased;
                () = follow_outage(&member) => {}
                () = exchange::follow_others(&member) => {}
            }
        }
    }
}

/// Returns when the overlay has ended.
async fn follow_outage(member: &Arc<LocalMember>) {
    let mut next_review = Instant::now();
    let mut next_rebase = Instant::now();
    let mut next_cleaning = Instant::now();
    let mut collected_at = Instant::now();
    // This task must not keep a member alive whose handles are gone.
    while member.cluster.removal().is_none() && Arc::strong_count(member) > 1 {
        let now = Instant::now();
        member.collect_renewals(std::mem::replace(&mut collected_at, now), now);
        if member.cluster.has_quorum() {
            if merge::run(member, wall_time()).await {
                break;
            }
            member.change_overlay(|overlay, _| overlay.maybe_led_at = wall_time());
        } else if now >= next_review {
            if now >= next_rebase && block_in_place(|| member.rebase_overlay()) {
                next_rebase = Instant::now() + REBASE_INTERVAL;
            }
            block_in_place(|| member.review_overlay());
            if now >= next_cleaning {
                block_in_place(|| member.change_overlay(|overlay, _| overlay.forget_ended(wall_time())));
                next_cleaning = now + CLEANING_INTERVAL;
            }
            next_review = Instant::now() + now.elapsed() * REVIEW_PAUSE_FACTOR;
        }
        tokio::time::sleep(TICK).await;
    }
    block_in_place(|| member.end_overlay());
}

impl LocalMember {
    /// Whether this member would make an overlay if it lost quorum.
    fn may_have_overlay(&self) -> bool {
        self.provisional.is_enabled && self.raft.has_other_members()
    }

    /// Creates the overlay if there is no point in waiting for quorum. Returns whether there is one.
    fn begin_overlay_if_due(&self) -> bool {
        let registry = &self.provisional;
        if registry.has_overlay() {
            return true;
        }
        let cluster = &self.cluster;
        if cluster.has_quorum() || !self.may_have_overlay() || cluster.removal().is_some() {
            return false;
        }
        if !cluster.has_lost_quorum() && cluster.can_quorum_form() {
            return false;
        }
        let base = self.replica.state.read_recursive().clone();
        let mut overlay = registry.overlay.write();
        if overlay.is_none() {
            // If random numbers are unavailable, the time still distinguishes two forks.
            let random = getrandom::u64().unwrap_or_else(|_| wall_time().as_millis().unsigned_abs());
            let differs_from_base = base.differs_from_fork();
            *overlay = Some(Overlay::new(base, State::new_fork_zxid(random), wall_time()));
            registry.has_overlay.store(true, Ordering::Release);
            if differs_from_base {
                self.report_new_fork();
            }
            registry.mode.send_replace(WriteMode::Provisional);
            tracing::warn!(
                "quorum lost: leased instances are registered provisionally, in the memory of this \
                 member, until quorum is restored"
            );
        }
        true
    }

    /// `None` if there is no overlay. `change` gets the observers of instances.
    fn change_overlay<R>(&self, change: impl FnOnce(&mut Overlay, &Observers) -> R) -> Option<R> {
        if !self.provisional.has_overlay() {
            return None;
        }
        let observers = self.replica.instance_observers.read().clone();
        let mut overlay = self.provisional.overlay.write();
        let overlay = overlay.as_mut()?;
        let result = without_isolation(|| change(overlay, &observers));
        for id in overlay.newly_retained.drain(..) {
            if let Some(lease) = overlay.state.lease(id) {
                self.replica.lease_deadlines.retain(id, lease.period_ms, Instant::now());
            }
        }
        Some(result)
    }

    /// Drops the overlay, so that readers see the replicated state again.
    fn end_overlay(&self) {
        let registry = &self.provisional;
        let ended = {
            let mut overlay = registry.overlay.write();
            let ended = overlay.take();
            registry.has_overlay.store(false, Ordering::Release);
            self.report_new_fork();
            registry.mode.send_replace(WriteMode::Replicated);
            ended
        };
        self.release_deadlines(ended.iter().flat_map(|ended| &ended.retained).copied());
    }

    /// Rebuilds the fork if the replicated state has changed, and returns whether it did.
    fn rebase_overlay(&self) -> bool {
        let base = self.replica.state.read().clone();
        let is_rebased = self.change_overlay(|overlay, _| {
            if overlay.state.replicated_zxid() == base.zxid() {
                return false;
            }
            overlay.rebase(base, &self.replica.recent_actions, wall_time());
            self.report_new_fork();
            true
        });
        is_rebased.unwrap_or(false)
    }

    /// Scanning many leases is slow, so readers of the fork are blocked only while the results are applied.
    fn review_overlay(&self) {
        let registry = &self.provisional;
        let situation = ReviewContext {
            now: wall_time(),
            others_may_lead: self.cluster.can_others_lead(),
        };
        self.change_overlay(|overlay, _| {
            if situation.others_may_lead {
                overlay.maybe_led_at = situation.now;
            }
            if overlay.state.suspects_may_live() != situation.others_may_lead {
                overlay.state.set_suspects_may_live(situation.others_may_lead);
                if overlay.state.suspects().next().is_some() {
                    self.report_new_fork();
                }
            }
        });
        let late = registry.read(|overlay| overlay.late_leases(situation));
        for leases in late.unwrap_or_default().chunks(REVIEW_SLICE) {
            self.change_overlay(|overlay, observers| overlay.review(leases, situation, observers));
        }
        let Some(fork) = self.change_overlay(|overlay, _| overlay.take_unevaluated()).flatten() else {
            return;
        };
        for orders in suspect_orders(&fork, registry.min_remaining_percent).chunks(REVIEW_SLICE) {
            self.change_overlay(|overlay, observers| overlay.follow_orders(orders, situation.now, observers));
        }
        let ended = self.change_overlay(|overlay, _| overlay.take_ended_retained());
        let ended = ended.unwrap_or_default();
        self.release_deadlines(ended.iter().copied());
        // The replicated state may still have these leases. Their clients register again when they reconnect.
        for lease in ended {
            self.replica.lease_deadlines.detach(lease);
        }
    }

    /// Clients with a connection renew only the deadline of their lease.
    fn collect_renewals(&self, since: Instant, now: Instant) {
        let heard = self.replica.lease_deadlines.connected_heard_since(since, now);
        let wall_now = wall_time();
        self.change_overlay(|overlay, observers| {
            overlay.note_awake(wall_now);
            for (lease, heartbeat_status) in heard {
                overlay.renew(lease, wall_now - heartbeat_status, observers);
            }
        });
    }

    /// Disconnects the clients of those retained leases that the log does not have.
    fn release_deadlines(&self, leases: impl Iterator<Item = LeaseId>) {
        let mut wakeups = PendingWakeups::default();
        for lease in leases {
            let state = self.replica.state.read();
            self.replica.lease_deadlines.release(lease, &state, &mut wakeups);
        }
        wakeups.wake_all();
    }

    fn report_new_fork(&self) {
        for observer in self.replica.instance_observers.read_recursive().iter() {
            observer.fork_replaced();
        }
    }
}
