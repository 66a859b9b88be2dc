//! Worlds in which members are without quorum for so long that writes time out and sessions expire.

use std::time::Duration;

use orana_member::MemberHandle;

use super::{Event, MAX_MEMBERS, MAX_RETURN_TIME, World};
use crate::os::clock::now;
use crate::os::disk::ProcessExit;
use crate::os::random::random;

/// How long self-preservation lasts.
pub(super) const MASS_EXPIRY_HOLD: Duration = Duration::from_secs(1);
/// Time in which outages happen.
const OUTAGES_END: Duration = Duration::from_secs(18);
/// The time from the return of all members until none has an overlay.
const MAX_MERGE_TIME: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl World {
    /// Returns when the world has healed.
    pub(super) fn run_outages(&mut self) -> Result<(), String> {
        self.schedule(Duration::from_millis(random(1_500..3_000)), Event::Outage);
        if random(0..2) == 0 {
            self.max_calm = 6_000;
            self.schedule(Duration::from_millis(random(1_000..6_000)), Event::Fault);
        }
        self.run_until(OUTAGES_END)?;
        self.end_faults();
        self.wait_for_members(MAX_RETURN_TIME, "has no quorum", MemberHandle::has_quorum)?;
        self.wait_for_members(MAX_MERGE_TIME, "has not merged", |member| !member.is_provisional())?;
        self.wait_for_members(MAX_RETURN_TIME, "has no stable quorum", MemberHandle::has_stable_quorum)
    }

    fn wait_for_members(
        &mut self,
        limit: Duration,
        problem: &str,
        condition: fn(&MemberHandle) -> bool,
    ) -> Result<(), String> {
        let end = now() + limit;
        loop {
            self.run_until(now() + CHECK_INTERVAL)?;
            // A member that has just restarted has no handle yet, and its restart can still cause an election.
            let is_starting = |member: &usize| {
                self.members[*member].is_wanted && self.removing != Some(*member) && !self.access.is_serving(*member)
            };
            let starting = (0..MAX_MEMBERS).find(is_starting);
            match starting.or_else(|| self.access.find_exception(condition)) {
                None => return Ok(()),
                Some(member) if now() >= end => return Err(format!("member {member} {problem} after {limit:?}")),
                Some(_) => {}
            }
        }
    }

    /// Makes at least one member lose quorum, and plans the next outage. That one can interrupt the merge.
    pub(super) fn cause_outage(&mut self) {
        let survivor = self.any_member();
        let partner = self.any_member();
        let others = (0..MAX_MEMBERS).filter(|other| *other != survivor);
        // A member notices killed ones at once, and a cut after four seconds.
        let mut duration = Duration::from_millis(random(5_000..11_000));
        match random(0..6) {
            0 | 1 => {
                duration -= Duration::from_secs(4);
                for other in others {
                    self.crash(other, ProcessExit::Killed);
                    self.schedule(duration + Duration::from_millis(random(0..500)), Event::Start(other));
                }
            }
            2 | 3 => others.for_each(|other| self.separate(survivor, other, duration)),
            // Each member is a minority, and they return one after the other.
            4 => {
                for one in 0..MAX_MEMBERS {
                    for other in 0..one {
                        self.separate(one, other, duration - Duration::from_millis(random(0..300)));
                    }
                }
            }
            // In a cluster of five, two members share their provisional registrations.
            _ => {
                for other in others.filter(|other| *other != partner) {
                    self.separate(survivor, other, duration);
                    self.separate(partner, other, duration);
                }
            }
        }
        let calm = if random(0..2) == 0 { 10..1_200 } else { 1_200..4_000 };
        self.schedule(duration + Duration::from_millis(random(calm)), Event::Outage);
    }

    fn separate(&mut self, one: usize, other: usize, duration: Duration) {
        self.partition(one, other, duration);
        self.partition(other, one, duration);
    }
}
