//! Limits how long a forwarded write stays valid, without comparing the clocks of two members.
//!
//! The network can deliver a message minutes late, when its client has long received an error and written something
//! newer. A forwarded write therefore carries a [`ForwardPermit`]: a deadline on the leader's own monotonic clock.
//! Followers get a new permit in the response to each report of lease renewals.
//!
//! ```text
//!  leader     issues ├───── accepts writes with this permit ─────┤ rejects them
//!  follower      receives ├───── attaches it to writes ───────────────┤ may report a timeout
//! ```
//!
//! The follower starts counting later than the leader. By the time it reports a timeout, the write is either in the
//! leader's log or will never get there.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

/// Longer than several reports of renewals, and shorter than the time it takes to declare quorum lost, so that waiting
/// for a permit to expire does not delay the errors of an isolated member.
const PERMIT_LIFETIME: Duration = Duration::from_secs(3);

/// Lets a follower forward writes for a short time. Only its issuer can interpret it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForwardPermit {
    /// Identifies the issuing process.
    incarnation: u64,
    /// The issuer's uptime at which the permit expires.
    expires_at: Duration,
}

/// The leader's side: issues and checks permits.
pub(crate) struct PermitIssuer {
    incarnation: u64,
    started: Instant,
}

/// The follower's side: keeps the newest permit, and knows until when the leader may accept what was sent.
#[derive(Default)]
pub(crate) struct PermitHolder {
    newest: Option<HeldPermit>,
    last_used: Option<HeldPermit>,
    is_paused: bool,
}

#[derive(Clone, Copy)]
struct HeldPermit {
    permit: ForwardPermit,
    /// On the follower's clock, and never earlier than the expiry at the issuer.
    expires_at: Instant,
}

impl PermitIssuer {
    pub(crate) fn new(incarnation: u64, started: Instant) -> PermitIssuer {
        PermitIssuer { incarnation, started }
    }

    pub(crate) fn issue(&self, now: Instant) -> ForwardPermit {
        ForwardPermit {
            incarnation: self.incarnation,
            expires_at: now - self.started + PERMIT_LIFETIME,
        }
    }

    pub(crate) fn has_issued(&self, permit: ForwardPermit) -> bool {
        permit.incarnation == self.incarnation
    }

    pub(crate) fn accepts(&self, permit: ForwardPermit, now: Instant) -> bool {
        if crate::simulation::has_bug(crate::simulation::Bug::AcceptedDelayedWrite) {
            return true;
        }
        self.has_issued(permit) && now - self.started < permit.expires_at
    }
}

impl PermitHolder {
    pub(crate) fn receive(&mut self, permit: ForwardPermit, now: Instant) {
        let expires_at = now + PERMIT_LIFETIME;
        self.newest = Some(HeldPermit { permit, expires_at });
    }

    /// Returns the permit for a write that is about to be sent, or `None` if the write has to wait.
    pub(crate) fn acquire(&mut self, now: Instant) -> Option<ForwardPermit> {
        let held = self.newest.filter(|held| !self.is_paused && now < held.expires_at)?;
        self.last_used = Some(held);
        Some(held.permit)
    }

    /// Stops handing out permits. Returns how much longer a leader may accept the writes that were already sent.
    pub(crate) fn pause(&mut self, now: Instant) -> Duration {
        self.is_paused = true;
        self.last_used
            .map_or(Duration::ZERO, |held| held.expires_at.saturating_duration_since(now))
    }

    pub(crate) fn resume(&mut self) {
        self.is_paused = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permit_expires_at_the_leader_before_the_follower_gives_up() {
        let start = Instant::now();
        let issuer = PermitIssuer::new(7, start);
        for transit in [0, 1, 900, 60_000].map(Duration::from_millis) {
            let received = start + transit;
            let mut holder = PermitHolder::default();
            holder.receive(issuer.issue(start), received);
            let permit = holder.acquire(received).expect("a permit");
            assert!(issuer.accepts(permit, start));
            assert!(!issuer.accepts(permit, received + holder.pause(received)));
        }
    }

    #[test]
    fn a_new_permit_does_not_extend_a_pause() {
        let start = Instant::now();
        let later = start + Duration::from_secs(2);
        let issuer = PermitIssuer::new(7, start);
        let mut holder = PermitHolder::default();
        holder.receive(issuer.issue(start), start);
        assert!(holder.acquire(start).is_some());
        assert_eq!(holder.pause(start), PERMIT_LIFETIME);

        holder.receive(issuer.issue(later), later);
        assert_eq!(holder.acquire(later), None);
        assert_eq!(holder.pause(start + PERMIT_LIFETIME), Duration::ZERO);

        holder.resume();
        assert_eq!(holder.acquire(start + PERMIT_LIFETIME), Some(issuer.issue(later)));
        assert_eq!(holder.acquire(later + PERMIT_LIFETIME), None);
    }
}
