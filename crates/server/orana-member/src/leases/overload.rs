//! Remembers when members were too busy to read their clients' requests in time. Heartbeats are then late and clients
//! reconnect, and neither shows that a client has died. This file reads no clock.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long an overload counts after its last sign. A Nacos client backs off for up to 5 seconds, and registers again
/// within 3 more.
const AFTERMATH: Duration = Duration::from_secs(8);
/// A follower repeats its report several times per second, also during the aftermath.
const REPORT_LIFETIME: Duration = Duration::from_secs(2);
/// After this time, leases run down again although the overload goes on. Otherwise a client that keeps a member busy
/// could keep dead instances listed and locks held forever.
const MAX_PROTECTION: Duration = Duration::from_secs(600);

/// The latest signs of overload.
#[derive(Default)]
pub(crate) struct OverloadHistory {
    own: Mutex<Option<Episode>>,
    /// Only the leader gets reports.
    reported_at: Mutex<Option<Instant>>,
}

/// Signs of overload that are less than [`AFTERMATH`] apart.
#[derive(Clone, Copy)]
struct Episode {
    first_sign: Instant,
    last_sign: Instant,
}

impl OverloadHistory {
    pub(crate) fn note_own(&self, now: Instant) {
        let mut own = self.own.lock();
        let continued = own.filter(|episode| now < episode.last_sign + AFTERMATH);
        *own = Some(Episode {
            first_sign: continued.map_or(now, |episode| episode.first_sign),
            last_sign: now,
        });
    }

    pub(crate) fn note_report(&self, now: Instant) {
        *self.reported_at.lock() = Some(now);
    }

    pub(crate) fn is_overloaded(&self, now: Instant) -> bool {
        self.own
            .lock()
            .is_some_and(|episode| now < episode.last_sign + AFTERMATH)
    }

    /// Whether this member's overload keeps leases from running down.
    pub(crate) fn protects_leases(&self, now: Instant) -> bool {
        let own = *self.own.lock();
        own.is_some_and(|episode| now < (episode.last_sign + AFTERMATH).min(episode.first_sign + MAX_PROTECTION))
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
    fn an_overload_protects_leases_for_a_bounded_time() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let history = OverloadHistory::default();
        for second in (0..700).step_by(5) {
            history.note_own(at(second));
            assert_eq!(history.protects_leases(at(second)), second < 600, "at {second} s");
        }
        assert!(history.is_overloaded(at(702)) && !history.is_overloaded(at(703)));

        history.note_own(at(710));
        assert!(history.protects_leases(at(717)) && !history.protects_leases(at(718)));
    }
}
