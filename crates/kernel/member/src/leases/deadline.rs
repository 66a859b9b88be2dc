//! The deadline of one lease. A renewal writes three numbers and takes no lock.

use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use orana_state::{HeartbeatStatus, LeaseId, State};

use super::LeaseHolder;
use crate::runtime::panic_policy::Mutex;

/// The deadline of one lease. Its holder keeps a reference, so a renewal needs no lookup.
pub struct LeaseDeadline {
    pub(super) renewed_ms: AtomicI64,
    /// When this member has itself last heard the client.
    heard_ms: AtomicI64,
    /// The leader is known to have all renewals before this time; see `lock_fence.rs`.
    pub(super) confirmed_ms: AtomicI64,
    pub(super) period_ms: AtomicU32,
    /// Time without a renewal after which the lease is silent; 0 if it never is.
    unhealthy_after_ms: AtomicU32,
    /// Whether the state says that it is.
    has_missed_heartbeats: AtomicBool,
    /// Whether self-preservation keeps the lease, according to the state. `renewed_ms` is the start of that time then.
    is_suspect: AtomicBool,
    /// Whether the state says that the client has lost its connection.
    is_disconnected: AtomicBool,
    /// Whether the client has renewed the lease since it was granted, or since it came under suspicion.
    pub(super) was_renewed: AtomicBool,
    pub(super) revoking: AtomicBool,
    /// The secret, until the command that creates the lease is applied.
    pub(super) unwritten_secret: Mutex<Option<[u8; 16]>>,
    /// Whether a fork has the lease, and its merge would grant it again. Neither the log nor the leader ends it then.
    pub(super) is_retained: AtomicBool,
    /// Whether a claim of this lease is on its way to the log.
    pub(crate) is_claimed: AtomicBool,
    pub(super) holder: Mutex<Option<Weak<dyn LeaseHolder>>>,
}

impl LeaseDeadline {
    pub(super) fn new(period_ms: u32, now: Instant) -> LeaseDeadline {
        LeaseDeadline {
            renewed_ms: AtomicI64::new(millis(now)),
            heard_ms: AtomicI64::new(NEVER_CONFIRMED_MS),
            confirmed_ms: AtomicI64::new(millis(now)),
            period_ms: AtomicU32::new(period_ms),
            unhealthy_after_ms: AtomicU32::new(0),
            has_missed_heartbeats: AtomicBool::new(false),
            is_suspect: AtomicBool::new(false),
            is_disconnected: AtomicBool::new(false),
            was_renewed: AtomicBool::new(false),
            revoking: AtomicBool::new(false),
            unwritten_secret: Mutex::new(None),
            is_retained: AtomicBool::new(false),
            is_claimed: AtomicBool::new(false),
            holder: Mutex::new(None),
        }
    }

    /// Renews the lease.
    pub fn touch(&self, now: Instant) {
        self.heard_ms.store(millis(now), Ordering::Relaxed);
        self.assume_renewal(now);
    }

    /// The time since this member has last heard the client. Very long if it never has.
    pub(super) fn unheard_for(&self, now: Instant) -> Duration {
        let unheard_ms = millis(now) - self.heard_ms.load(Ordering::Relaxed);
        Duration::from_millis(u64::try_from(unheard_ms).unwrap_or(0))
    }

    /// Renews the lease, because another member or the log tells of its client.
    pub(crate) fn assume_renewal(&self, now: Instant) {
        self.postpone(now);
        self.was_renewed.store(true, Ordering::Relaxed);
    }

    /// Starts the period again, without a sign of life from the client.
    pub(crate) fn postpone(&self, now: Instant) {
        self.renewed_ms.fetch_max(millis(now), Ordering::Relaxed);
    }

    /// The leader has all renewals before `time`.
    pub(crate) fn confirm(&self, time: Instant) {
        self.confirmed_ms.fetch_max(millis(time), Ordering::Relaxed);
    }

    /// Whether the last confirmation is at most a third of the period old.
    pub(crate) fn is_confirmed(&self, now: Instant) -> bool {
        let age_ms = millis(now) - self.confirmed_ms.load(Ordering::Relaxed);
        age_ms <= i64::from(self.period_ms.load(Ordering::Relaxed)) / 3
    }

    /// Changes the period. The change is lost when the member restarts.
    pub fn set_period(&self, period: Duration) {
        self.period_ms.store(period.as_millis() as u32, Ordering::Relaxed);
    }

    /// Time until the lease ends, unless it is renewed.
    pub(crate) fn remaining(&self, now: Instant) -> Duration {
        let end = self.renewed_ms.load(Ordering::Relaxed) + i64::from(self.period_ms.load(Ordering::Relaxed));
        let remaining = end - millis(now);
        Duration::from_millis(u64::try_from(remaining).unwrap_or(0))
    }

    /// Adopts the period and the health that the lease has in the state.
    pub(crate) fn follow(&self, state: &State, id: LeaseId, now: Instant) {
        if let Some(lease) = state.lease(id) {
            self.period_ms.store(lease.period_ms, Ordering::Relaxed);
        }
        self.set_heartbeat_status(state.heartbeat_status(id));
        let is_suspect = state.is_suspect(id);
        if is_suspect && !self.is_suspect() {
            self.was_renewed.store(false, Ordering::Relaxed);
            self.postpone(now);
            self.revoking.store(false, Ordering::Release);
        }
        self.is_suspect.store(is_suspect, Ordering::Release);
        let is_disconnected = !is_suspect && state.suspicion(id).is_some();
        if !self.is_disconnected.swap(is_disconnected, Ordering::AcqRel) && is_disconnected {
            self.was_renewed.store(false, Ordering::Relaxed);
            // The client has returned while the report was on its way.
            if self.is_connected() {
                self.touch(now);
            }
        }
    }

    /// Whether the client has a connection to this member.
    pub(crate) fn is_connected(&self) -> bool {
        self.holder
            .lock()
            .as_ref()
            .is_some_and(|holder| holder.strong_count() > 0)
    }

    /// Whether the client has renewed the lease after `time`.
    pub(crate) fn is_renewed_after(&self, time: Instant) -> bool {
        self.was_renewed() && self.renewed_ms.load(Ordering::Relaxed) > millis(time)
    }

    pub(super) fn is_under_suspicion(&self) -> bool {
        self.is_suspect() || self.is_disconnected.load(Ordering::Acquire)
    }

    pub(super) fn is_suspect(&self) -> bool {
        self.is_suspect.load(Ordering::Acquire)
    }

    pub(super) fn is_retained(&self) -> bool {
        self.is_retained.load(Ordering::Acquire)
    }

    pub(super) fn was_renewed(&self) -> bool {
        self.was_renewed.load(Ordering::Relaxed)
    }

    pub(super) fn set_heartbeat_status(&self, heartbeat_status: Option<HeartbeatStatus>) {
        let after_ms = heartbeat_status.map_or(0, |heartbeat_status| heartbeat_status.after_ms);
        self.unhealthy_after_ms.store(after_ms, Ordering::Relaxed);
        let has_missed_heartbeats =
            heartbeat_status.is_some_and(|heartbeat_status| heartbeat_status.has_missed_heartbeats);
        self.has_missed_heartbeats
            .store(has_missed_heartbeats, Ordering::Relaxed);
    }

    /// The new value, if the state does not know yet whether the lease is silent.
    pub(super) fn changed_heartbeat_status(&self, now_ms: i64) -> Option<bool> {
        if self.is_under_suspicion() {
            return self.was_renewed().then_some(false);
        }
        let unhealthy_after_ms = i64::from(self.unhealthy_after_ms.load(Ordering::Relaxed));
        let has_missed_heartbeats =
            unhealthy_after_ms > 0 && self.renewed_ms.load(Ordering::Relaxed) + unhealthy_after_ms <= now_ms;
        (has_missed_heartbeats != self.has_missed_heartbeats.load(Ordering::Relaxed)).then_some(has_missed_heartbeats)
    }

    /// Whether its client sends heartbeats, and two thirds of the time until it counts as unhealthy have passed without
    /// one. Only the leader knows of all heartbeats.
    pub fn is_overdue(&self, now: Instant) -> bool {
        let unhealthy_after_ms = i64::from(self.unhealthy_after_ms.load(Ordering::Relaxed));
        unhealthy_after_ms > 0 && millis(now) - self.renewed_ms.load(Ordering::Relaxed) >= unhealthy_after_ms * 2 / 3
    }

    /// Gives the lease its full period. A silent one stays silent until its client renews it.
    pub(super) fn restart(&self, now: Instant) {
        if self.has_missed_heartbeats.load(Ordering::Relaxed) {
            let unhealthy_after_ms = i64::from(self.unhealthy_after_ms.load(Ordering::Relaxed));
            let renewed_ms = millis(now) - unhealthy_after_ms;
            self.renewed_ms.fetch_max(renewed_ms, Ordering::Relaxed);
        } else {
            self.postpone(now)
        }
    }

    pub(crate) fn period(&self) -> Duration {
        Duration::from_millis(u64::from(self.period_ms.load(Ordering::Relaxed)))
    }

    /// Returns true once the revocation of the lease has been proposed. No new holder may attach to it.
    pub fn is_revoking(&self) -> bool {
        self.revoking.load(Ordering::Acquire)
    }

    /// The secret of a lease that is not part of the state yet. Its client can read, and write once there is
    /// a quorum.
    pub fn unwritten_secret(&self) -> Option<[u8; 16]> {
        *self.unwritten_secret.lock()
    }

    /// Makes `holder` the only holder and calls [`LeaseHolder::replaced`] on the previous holder.
    pub fn attach(&self, holder: Weak<dyn LeaseHolder>) {
        let previous = self.holder.lock().replace(holder);
        if let Some(previous) = previous.and_then(|previous| previous.upgrade()) {
            previous.replaced();
        }
    }

    pub(super) fn take_holder(&self) -> Option<Arc<dyn LeaseHolder>> {
        self.holder.lock().take()?.upgrade()
    }

    pub(super) fn is_expired(&self, now_ms: i64) -> bool {
        self.renewed_ms.load(Ordering::Relaxed) + i64::from(self.period_ms.load(Ordering::Relaxed)) <= now_ms
    }

    pub(super) fn extend(&self, pause: Duration, now_ms: i64) {
        let moved = self.renewed_ms.load(Ordering::Relaxed) + pause.as_millis() as i64;
        self.renewed_ms.fetch_max(moved.min(now_ms), Ordering::Relaxed);
    }
}

/// Long before any time of this process, and far from an overflow.
pub(super) const NEVER_CONFIRMED_MS: i64 = i64::MIN / 2;

/// Milliseconds since the first time that this process has asked for, rounded down.
pub(super) fn millis(now: Instant) -> i64 {
    static EPOCH: OnceLock<Instant> = OnceLock::new();
    let epoch = *EPOCH.get_or_init(|| now);
    match now.checked_duration_since(epoch) {
        Some(after) => after.as_millis() as i64,
        None => -((epoch - now).as_nanos().div_ceil(1_000_000) as i64),
    }
}
