//! Remembers when members were too busy to read their clients' requests in time. Heartbeats are then late and clients
//! reconnect, and neither shows that a client has died. This file reads no clock.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long an overload counts after its last sign. A Nacos client backs off for up to 5 seconds, and registers again
/// within 3 more.
const AFTERMATH: Duration = Duration::from_secs(8);
/// A follower repeats its report several times per second, also during the aftermath.
const REPORT_LIFETIME: Duration = Duration::from_secs(2);
/// The time for which overloads can stop the leases. Without a limit, a member that keeps stalling, or a client that
/// keeps it busy, could keep dead instances listed and locks held forever.
const MAX_PROTECTION: Duration = Duration::from_secs(600);
/// Leases have to run for this many seconds to earn another second of protection.
const REFILL_DIVISOR: u32 = 10;

/// The latest signs of overload.
#[derive(Default)]
pub(crate) struct OverloadHistory {
    own: Mutex<Option<Protection>>,
    /// Only the leader gets reports.
    reported_at: Mutex<Option<Instant>>,
}

#[derive(Clone, Copy)]
struct Protection {
    last_sign: Instant,
    until: Instant,
    /// What was left of [`MAX_PROTECTION`] at the last sign.
    budget: Duration,
}

impl Protection {
    fn after_sign(self, now: Instant) -> Protection {
        let unprotected = now.saturating_duration_since(self.until.max(self.last_sign));
        let budget = (self.budget + unprotected / REFILL_DIVISOR).min(MAX_PROTECTION);
        let until = now + AFTERMATH;
        match budget.checked_sub(until.saturating_duration_since(self.until.max(now))) {
            Some(budget) => Protection {
                last_sign: now,
                until,
                budget,
            },
            None => Protection {
                last_sign: now,
                until: self.until,
                budget,
            },
        }
    }
}

impl OverloadHistory {
    pub(crate) fn note_own(&self, now: Instant) {
        let unused = Protection {
            last_sign: now,
            until: now,
            budget: MAX_PROTECTION,
        };
        let mut own = self.own.lock();
        *own = Some(own.unwrap_or(unused).after_sign(now));
    }

    pub(crate) fn note_report(&self, now: Instant) {
        *self.reported_at.lock() = Some(now);
    }

    pub(crate) fn is_overloaded(&self, now: Instant) -> bool {
        self.own.lock().is_some_and(|own| now < own.last_sign + AFTERMATH)
    }

    /// Whether this member's overload keeps leases from running down.
    pub(crate) fn protects_leases(&self, now: Instant) -> bool {
        self.own.lock().is_some_and(|own| now < own.until)
    }

    /// The leader does not know at which member a client sends its heartbeats, so any member's overload counts.
    pub(crate) fn any_member_protects_leases(&self, now: Instant) -> bool {
        self.protects_leases(now) || self.reported_at.lock().is_some_and(|at| now < at + REPORT_LIFETIME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn however_the_signs_are_spaced_leases_run_again_after_about_ten_minutes() {
        for spacing in [1, 5, 9] {
            let start = Instant::now();
            let history = OverloadHistory::default();
            let is_protected = |second: u64| {
                let now = start + Duration::from_secs(second);
                if second.is_multiple_of(spacing) {
                    history.note_own(now);
                }
                history.protects_leases(now)
            };
            let protected = Vec::from_iter((0..2_000).map(is_protected));
            let count = |seconds: &[bool]| seconds.iter().filter(|is_protected| **is_protected).count();

            assert!(count(&protected[..590]) >= 520, "every {spacing} s");
            assert!(count(&protected[1_000..]) <= 100, "every {spacing} s");
        }
    }
}
