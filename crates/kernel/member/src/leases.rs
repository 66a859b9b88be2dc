//! Deadlines of leases. They are volatile and belong to the leader: a renewal only updates a number in
//! memory and never enters the log. The nodes that a lease owns are part of the replicated state, not of
//! this module.
//!
//! ```text
//!  touch ─▶ LeaseDeadline.renewed_ms      every sweep: renewed + period ≤ now ─▶ propose Expire
//!                                                      renewed + silence ≤ now ─▶ propose ReportHeartbeatStatus
//!  the whole process was paused ─▶ every deadline is extended by the pause
//! ```

mod deadline;
pub(crate) mod expiry;
pub(crate) mod instance_counter;
pub(crate) mod lease_claim;
pub(crate) mod lock_fence;
pub(crate) mod lost_connections;
pub(crate) mod mass_expiry;
mod overload;

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_state::{LeaseId, State};

pub use self::deadline::LeaseDeadline;
use self::deadline::{NEVER_CONFIRMED_MS, millis};
use crate::leases::mass_expiry::LateLease;
use crate::runtime::panic_policy::Mutex;
use crate::watches::wakeup::PendingWakeups;

/// The current user of a lease, for example a connection that is attached to a session.
pub trait LeaseHolder: Any + Send + Sync {
    /// The lease was revoked. Called while the state is locked: implementations must only queue work.
    fn revoked(&self, wakeups: &mut PendingWakeups);
    /// Another holder has attached to the lease.
    fn replaced(&self);
    /// This member must not serve the lease any more. The connection must close.
    fn isolated(&self) {}
    /// A quorum has committed the claim of this holder. Called while the state is locked.
    fn claimed(&self, _state: &State, _wakeups: &mut PendingWakeups) {}
    /// Whether the client treats this open connection as proof that it still holds its locks.
    fn vouches_for_locks(&self) -> bool {
        false
    }
}

/// Maximum number of leases whose command is not applied yet. Without quorum, the number would grow as
/// long as clients connect and disconnect.
const MAX_UNWRITTEN_LEASES: usize = 100_000;

/// A lease with its holder.
pub(crate) struct HeldLease {
    pub(crate) id: LeaseId,
    pub(crate) deadline: Arc<LeaseDeadline>,
    pub(crate) holder: Arc<dyn LeaseHolder>,
}

/// All lease deadlines of a member.
#[derive(Default)]
pub(crate) struct LeaseDeadlines {
    /// Sorted, so that a sweep reads the deadlines in the order of their allocation.
    deadlines: Mutex<BTreeMap<LeaseId, Arc<LeaseDeadline>>>,
    /// The number of leases whose grant has not been applied yet.
    unwritten: AtomicUsize,
    pub(crate) overload: overload::OverloadHistory,
}

impl LeaseDeadlines {
    /// Gives every lease in the state its full period, as needed after a start or a change of leader.
    pub(crate) fn reset(&self, state: &State, now: Instant) {
        let fresh = state.leases().map(|(id, lease)| {
            let deadline = LeaseDeadline::new(lease.period_ms, now);
            deadline.follow(state, id, now);
            (id, Arc::new(deadline))
        });
        *self.deadlines.lock() = fresh.collect();
    }

    /// Adapts the deadlines to another state. Leases that still exist lose their holder, which can attach
    /// again. They keep their [`LeaseDeadline`], because a client may attach to it at this moment.
    pub(crate) fn disconnect_holders(&self, state: &State, now: Instant, wakeups: &mut PendingWakeups) {
        let mut deadlines = self.deadlines.lock();
        let previous = deadlines.clone();
        let exists = |id: LeaseId, deadline: &LeaseDeadline| {
            state.lease(id).is_some() || deadline.unwritten_secret().is_some() || deadline.is_retained()
        };
        deadlines.retain(|id, deadline| exists(*id, deadline));
        for (id, lease) in state.leases() {
            let new = || Arc::new(LeaseDeadline::new(lease.period_ms, now));
            let deadline = deadlines.entry(id).or_insert_with(new);
            deadline.postpone(now);
            deadline.follow(state, id, now);
            self.mark_written(deadline);
        }
        drop(deadlines);
        // Closing the lease's connection would remove the instances that the merge is about to write.
        for (id, deadline) in previous.into_iter().filter(|(_, deadline)| !deadline.is_retained()) {
            let Some(holder) = deadline.take_holder() else {
                continue;
            };
            if exists(id, &deadline) {
                holder.replaced();
            } else {
                deadline.revoking.store(true, Ordering::Release);
                holder.revoked(wakeups);
            }
        }
    }

    /// Takes the lease from its local holder, because its client is connected elsewhere.
    pub(crate) fn detach(&self, id: LeaseId) {
        self.detach_if(id, |_| true);
    }

    /// Takes the lease from this holder, unless another one has attached since.
    pub(crate) fn detach_holder(&self, id: LeaseId, holder: &Weak<dyn LeaseHolder>) {
        self.detach_if(id, |current| current.ptr_eq(holder));
    }

    fn detach_if(&self, id: LeaseId, is_detached: impl Fn(&Weak<dyn LeaseHolder>) -> bool) {
        let Some(deadline) = self.get(id) else { return };
        let holder = deadline.holder.lock().take_if(|holder| is_detached(holder));
        if let Some(holder) = holder.and_then(|holder| holder.upgrade()) {
            holder.replaced();
        }
    }

    /// The current holder of a lease.
    pub(crate) fn holder(&self, id: LeaseId) -> Option<Weak<dyn LeaseHolder>> {
        self.get(id)?.holder.lock().clone()
    }

    /// Records that a leader with quorum received the report that this member started at `reported`. An expired
    /// confirmation is not renewed, because the leader may have expired the lease in the meantime.
    pub(crate) fn confirm_renewals(&self, reported: Instant, now: Instant) {
        for deadline in self.deadlines.lock().values() {
            if deadline.is_confirmed(now) {
                deadline.confirm(reported);
            }
        }
    }

    /// The leader has ended these leases, so their confirmation expires at once.
    pub(crate) fn withdraw_confirmations(&self, ended: &[LeaseId]) {
        for deadline in ended.iter().filter_map(|id| self.get(*id)) {
            deadline.confirmed_ms.store(NEVER_CONFIRMED_MS, Ordering::Relaxed);
        }
    }

    /// The leases with a holder at this member whose confirmation has expired.
    pub(crate) fn unconfirmed(&self, now: Instant) -> Vec<HeldLease> {
        let deadlines = self.deadlines.lock();
        let expired = deadlines.iter().filter(|(_, deadline)| !deadline.is_confirmed(now));
        let held = expired.filter_map(|(id, deadline)| {
            Some(HeldLease {
                id: *id,
                holder: deadline.holder.lock().as_ref()?.upgrade()?,
                deadline: deadline.clone(),
            })
        });
        held.collect()
    }

    /// Calls [`LeaseHolder::isolated`] on all holders, because this member serves no clients any more.
    pub(crate) fn disconnect_all(&self) {
        let holders: Vec<_> = {
            let deadlines = self.deadlines.lock();
            let holders = deadlines.values().map(|deadline| deadline.holder.lock().clone());
            holders.filter_map(|holder| holder?.upgrade()).collect()
        };
        holders.iter().for_each(|holder| holder.isolated());
    }

    /// The leases that were renewed after `since`.
    pub(crate) fn renewed_since(&self, since: Instant) -> Vec<LeaseId> {
        let since = millis(since);
        let deadlines = self.deadlines.lock();
        let renewed = deadlines
            .iter()
            .filter(|(_, deadline)| deadline.was_renewed() && deadline.renewed_ms.load(Ordering::Relaxed) >= since);
        renewed.map(|(id, _)| *id).collect()
    }

    /// The leases that clients connected to this member have renewed since `since`, each with the age of its renewal.
    pub(crate) fn connected_heard_since(&self, since: Instant, now: Instant) -> Vec<(LeaseId, Duration)> {
        // Times are rounded to milliseconds.
        let window = now - since + Duration::from_millis(1);
        let deadlines = self.deadlines.lock();
        let heard = deadlines.iter().filter_map(|(id, deadline)| {
            let unheard = deadline.unheard_for(now);
            (unheard <= window && deadline.is_connected()).then_some((*id, unheard))
        });
        heard.collect()
    }

    /// Whether the lease was renewed at this member within its period.
    pub(crate) fn is_heard(&self, id: LeaseId, now: Instant) -> bool {
        self.get(id)
            .is_some_and(|deadline| deadline.unheard_for(now) < deadline.period())
    }

    /// Called on a new leader, which did not see the renewals at other members while it was a follower. Assumes that
    /// a lease older than the usual renewal interval, a third of its period, has been renewed, unless it is a suspect.
    pub(crate) fn assume_renewals(&self, now: Instant) {
        for deadline in self.deadlines.lock().values() {
            if !deadline.is_under_suspicion() && deadline.remaining(now) <= deadline.period() * 2 / 3 {
                deadline.was_renewed.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Resets every lease to its full period. A new leader does not know when leases were renewed at other members.
    pub(crate) fn renew_all(&self, now: Instant) {
        for deadline in self.deadlines.lock().values() {
            deadline.restart(now);
            deadline.revoking.store(false, Ordering::Release);
        }
    }

    pub(crate) fn get(&self, id: LeaseId) -> Option<Arc<LeaseDeadline>> {
        self.deadlines.lock().get(&id).cloned()
    }

    /// The lease has become part of the state.
    pub(crate) fn insert(&self, id: LeaseId, period_ms: u32, now: Instant) -> Arc<LeaseDeadline> {
        let new = || Arc::new(LeaseDeadline::new(period_ms, now));
        let deadline = self.deadlines.lock().entry(id).or_insert_with(new).clone();
        deadline.postpone(now);
        self.mark_written(&deadline);
        deadline
    }

    /// Tracks a lease whose grant has not been applied yet. Returns false if there are too many such leases.
    pub(crate) fn insert_unwritten(&self, id: LeaseId, period_ms: u32, secret: [u8; 16], now: Instant) -> bool {
        // A merge grants a lease whose holder renews this deadline.
        if self.get(id).is_some() {
            return true;
        }
        if self.unwritten.fetch_add(1, Ordering::Relaxed) >= MAX_UNWRITTEN_LEASES {
            self.unwritten.fetch_sub(1, Ordering::Relaxed);
            return false;
        }
        let deadline = LeaseDeadline::new(period_ms, now);
        *deadline.unwritten_secret.lock() = Some(secret);
        self.deadlines.lock().insert(id, Arc::new(deadline));
        true
    }

    fn mark_written(&self, deadline: &LeaseDeadline) {
        if deadline.unwritten_secret.lock().take().is_some() {
            self.unwritten.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Keeps the deadline and holder of a fork's lease until [`LeaseDeadlines::release`], even if the replicated state
    /// loses the lease or never had it.
    pub(crate) fn retain(&self, id: LeaseId, period_ms: u32, now: Instant) {
        let new = || Arc::new(LeaseDeadline::new(period_ms, now));
        let mut deadlines = self.deadlines.lock();
        let deadline = deadlines.entry(id).or_insert_with(new);
        deadline.is_retained.store(true, Ordering::Release);
    }

    /// Called when no fork needs the lease anymore. Removes the deadline unless `state` has the lease.
    pub(crate) fn release(&self, id: LeaseId, state: &State, wakeups: &mut PendingWakeups) {
        if let Some(deadline) = self.get(id) {
            deadline.is_retained.store(false, Ordering::Release);
        }
        if state.lease(id).is_none() {
            self.remove(id, wakeups);
        }
    }

    /// The lease has left the state.
    pub(crate) fn remove(&self, id: LeaseId, wakeups: &mut PendingWakeups) {
        if self.get(id).is_some_and(|deadline| deadline.is_retained()) {
            return self.cancel_revocation(id);
        }
        let deadline = self.deadlines.lock().remove(&id);
        if let Some(deadline) = deadline {
            self.mark_written(&deadline);
            deadline.revoking.store(true, Ordering::Release);
            if let Some(holder) = deadline.take_holder() {
                holder.revoked(wakeups);
            }
        }
    }

    /// Returns the leases that have expired, sorted by id, and marks them as being revoked, so that each
    /// is returned only once.
    pub(crate) fn start_expired_revocations(&self, now: Instant) -> Vec<LeaseId> {
        let now_ms = millis(now);
        let deadlines = self.deadlines.lock();
        let expired = deadlines.iter().filter(|(_, deadline)| {
            deadline.is_expired(now_ms)
                && !deadline.is_suspect()
                && !deadline.is_retained()
                && deadline.unwritten_secret().is_none()
        });
        let started = expired.filter(|(_, deadline)| !deadline.revoking.swap(true, Ordering::AcqRel));
        started.map(|(id, _)| *id).collect()
    }

    /// Marks a suspect as being revoked, if it was not renewed for `hold`.
    pub(crate) fn start_suspect_revocation(&self, id: LeaseId, hold: Duration, now: Instant) -> bool {
        self.get(id).is_some_and(|deadline| {
            let held_ms = millis(now) - deadline.renewed_ms.load(Ordering::Relaxed);
            let is_due = u128::try_from(held_ms).is_ok_and(|held_ms| held_ms >= hold.as_millis());
            is_due && !deadline.was_renewed() && !deadline.revoking.swap(true, Ordering::AcqRel)
        })
    }

    /// The leases whose clients have missed a renewal, oldest renewal first, and `now` by the same clock.
    pub(crate) fn late(&self, now: Instant) -> (Vec<LateLease>, i64) {
        let now_ms = millis(now);
        let deadlines = self.deadlines.lock();
        let renewed = deadlines.iter().filter(|(_, deadline)| deadline.was_renewed());
        let leases = renewed.map(|(id, deadline)| LateLease {
            id: *id,
            renewed_ms: deadline.renewed_ms.load(Ordering::Relaxed),
            period_ms: deadline.period_ms.load(Ordering::Relaxed),
        });
        // Clients renew two or three times per period.
        let mut late: Vec<_> = leases
            .filter(|lease| now_ms - lease.renewed_ms >= i64::from(lease.period_ms) * 3 / 5)
            .collect();
        drop(deadlines);
        late.sort_unstable_by_key(|lease| (lease.renewed_ms, lease.id));
        (late, now_ms)
    }

    /// Detaches a holder whose connection has closed. Returns false if the lease has a different holder.
    pub(crate) fn release_holder(&self, id: LeaseId, holder: &Weak<dyn LeaseHolder>) -> bool {
        let Some(deadline) = self.get(id) else { return false };
        let released = deadline.holder.lock().take_if(|current| current.ptr_eq(holder));
        released.is_some()
    }

    /// The leases whose clients have started or stopped missing heartbeats, each with its new status.
    pub(crate) fn changed_silences(&self, now: Instant) -> Vec<(LeaseId, bool)> {
        let now_ms = millis(now);
        let deadlines = self.deadlines.lock();
        let live = deadlines.iter().filter(|(_, deadline)| !deadline.is_revoking());
        live.filter_map(|(id, deadline)| Some((*id, deadline.changed_heartbeat_status(now_ms)?)))
            .collect()
    }

    /// The revocation could not be proposed. The lease will be returned as expired again.
    pub(crate) fn cancel_revocation(&self, id: LeaseId) {
        if let Some(deadline) = self.get(id) {
            deadline.revoking.store(false, Ordering::Release);
        }
    }

    /// Extends every deadline by a time in which renewals could not be received.
    pub(crate) fn extend_all(&self, pause: Duration, now: Instant) {
        let now_ms = millis(now);
        for deadline in self.deadlines.lock().values() {
            deadline.extend(pause, now_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Command, CommandAction, HeartbeatStatus};

    use super::*;

    fn deadlines() -> (LeaseDeadlines, Instant) {
        let epoch = Instant::now();
        (LeaseDeadlines::default(), epoch)
    }

    #[test]
    fn a_lease_expires_after_its_period_and_is_reported_once() {
        let (deadlines, t0) = deadlines();
        deadlines.insert(LeaseId(1), 4000, t0);
        deadlines.insert(LeaseId(2), 4000, t0);
        deadlines
            .get(LeaseId(2))
            .expect("deadline")
            .touch(t0 + Duration::from_millis(1000));
        assert!(
            deadlines
                .start_expired_revocations(t0 + Duration::from_millis(3999))
                .is_empty()
        );
        assert_eq!(
            deadlines.start_expired_revocations(t0 + Duration::from_millis(4000)),
            [LeaseId(1)]
        );
        assert!(
            deadlines
                .start_expired_revocations(t0 + Duration::from_millis(4500))
                .is_empty()
        );
        deadlines.cancel_revocation(LeaseId(1));
        assert_eq!(
            deadlines.start_expired_revocations(t0 + Duration::from_millis(5000)),
            [LeaseId(1), LeaseId(2)]
        );
    }

    #[test]
    fn an_unresponsive_lease_is_reported_until_the_state_knows_it() {
        let (deadlines, t0) = deadlines();
        let at = |seconds| t0 + Duration::from_secs(seconds);
        deadlines.insert(LeaseId(1), 30_000, t0);
        deadlines.insert(LeaseId(2), 30_000, t0);
        let deadline = deadlines.get(LeaseId(1)).expect("deadline");
        let heartbeat_status = |has_missed_heartbeats| HeartbeatStatus {
            after_ms: 15_000,
            has_missed_heartbeats,
        };
        deadline.set_heartbeat_status(Some(heartbeat_status(false)));
        assert!(deadlines.changed_silences(at(14)).is_empty());
        assert_eq!(deadlines.changed_silences(at(15)), [(LeaseId(1), true)]);
        assert_eq!(deadlines.changed_silences(at(16)), [(LeaseId(1), true)], "quorum lost");
        deadline.set_heartbeat_status(Some(heartbeat_status(true)));
        assert!(deadlines.changed_silences(at(17)).is_empty());
        // A new leader does not know when the client last renewed.
        deadlines.renew_all(at(20));
        assert!(deadlines.changed_silences(at(20)).is_empty());
        assert!(deadlines.start_expired_revocations(at(34)).is_empty());
        deadline.touch(at(21));
        assert_eq!(deadlines.changed_silences(at(21)), [(LeaseId(1), false)]);
    }

    #[test]
    fn a_client_that_attaches_while_the_state_is_replaced_can_renew_its_lease() {
        let (deadlines, t0) = deadlines();
        let mut state = State::new();
        let grant = Command {
            issuer: None,
            identities: [].into(),
            received_at: None,
            payer: None,
            action: CommandAction::Grant {
                period_ms: 4000,
                secret: [0; 16],
                client: None,
            },
        };
        state.apply_command(&grant, &mut Vec::new());
        let (lease, _) = state.leases().next().expect("a lease");
        deadlines.reset(&state, t0);
        let attaching = deadlines.get(lease).expect("deadline");
        deadlines.disconnect_holders(&state, t0, &mut PendingWakeups::default());
        attaching.touch(t0 + Duration::from_secs(3));
        assert!(
            deadlines
                .start_expired_revocations(t0 + Duration::from_secs(5))
                .is_empty()
        );
    }

    #[test]
    fn a_new_leader_counts_leases_as_renewed_after_one_renewal_interval() {
        let (deadlines, t0) = deadlines();
        let at = |seconds| t0 + Duration::from_secs(seconds);
        deadlines.insert(LeaseId(1), 30_000, t0);
        deadlines.insert(LeaseId(2), 30_000, at(5));
        deadlines.assume_renewals(at(11));
        deadlines.renew_all(at(11));
        let (late, _) = deadlines.late(at(41));
        assert_eq!(late.iter().map(|lease| lease.id).collect::<Vec<_>>(), [LeaseId(1)]);
    }

    #[test]
    fn a_retained_deadline_outlives_the_expiry_in_the_log_until_its_merge() {
        let (deadlines, t0) = deadlines();
        let lease = LeaseId::drawn(1);
        let mut wakeups = PendingWakeups::default();
        let of_connection = deadlines.insert(lease, 4000, t0);
        deadlines.retain(lease, 4000, t0);
        assert!(
            deadlines
                .start_expired_revocations(t0 + Duration::from_secs(9))
                .is_empty()
        );
        deadlines.remove(lease, &mut wakeups);
        deadlines.disconnect_holders(&State::new(), t0, &mut wakeups);
        assert!(deadlines.insert_unwritten(lease, 4000, [0; 16], t0));
        assert!(Arc::ptr_eq(&deadlines.insert(lease, 4000, t0), &of_connection));
        assert!(!of_connection.is_revoking());

        deadlines.release(lease, &State::new(), &mut wakeups);
        assert!(deadlines.get(lease).is_none());
        assert!(of_connection.is_revoking());
    }

    #[test]
    fn leases_do_not_expire_because_of_a_process_pause() {
        let (deadlines, t0) = deadlines();
        deadlines.insert(LeaseId(1), 4000, t0);
        let later = t0 + Duration::from_secs(31);
        deadlines.extend_all(Duration::from_secs(30), later);
        assert!(deadlines.start_expired_revocations(later).is_empty());
        assert_eq!(
            deadlines.start_expired_revocations(t0 + Duration::from_secs(34)),
            [LeaseId(1)]
        );
    }

    #[test]
    fn a_pause_extends_a_lease_by_at_most_one_period() {
        let (deadlines, t0) = deadlines();
        deadlines.insert(LeaseId(1), 4000, t0);
        let later = t0 + Duration::from_secs(30);
        deadlines.get(LeaseId(1)).expect("deadline").touch(later);
        deadlines.extend_all(Duration::from_secs(30), later);
        assert_eq!(
            deadlines.start_expired_revocations(later + Duration::from_secs(4)),
            [LeaseId(1)]
        );
    }

    #[test]
    fn a_confirmation_lasts_a_third_of_the_period_and_a_late_one_does_not_close_the_gap() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        // Each case has the start of the report, the time of its response, the time of the check, and the result.
        for (reported, answered, checked, is_confirmed) in [
            (500, 510, 1_490, true),
            (500, 510, 1_510, false),
            (100, 990, 1_200, false),
            (1_100, 1_110, 1_120, false),
        ] {
            let deadlines = LeaseDeadlines::default();
            let deadline = deadlines.insert(LeaseId(1), 3_000, start);
            deadlines.confirm_renewals(at(reported), at(answered));
            assert_eq!(deadline.is_confirmed(at(checked)), is_confirmed, "at {checked} ms");
        }
    }
}
