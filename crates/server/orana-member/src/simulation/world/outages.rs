//! Worlds in which members are without quorum for so long that they register instances provisionally.

use std::time::Duration;

use super::{Event, MAX_MEMBERS, MAX_RETURN_TIME, World};
use crate::simulation::disk::ProcessExit;
use crate::simulation::instances::MAX_PERIOD;
use crate::simulation::log;
use crate::simulation::system::{now, random};

/// How long a leader holds back a mass expiry.
pub(super) const MASS_EXPIRY_HOLD: Duration = Duration::from_secs(1);
/// Time in which outages happen.
const OUTAGES_END: Duration = Duration::from_secs(18);
/// The time from the return of all members until none has an overlay.
const MAX_MERGE_TIME: Duration = Duration::from_secs(5);
/// A merge or a new leader gives a lease one more period, and a command that has waited can do the same.
const MAX_CLEANING_TIME: Duration = MAX_PERIOD.saturating_mul(2).saturating_add(MASS_EXPIRY_HOLD);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl World {
    /// Returns when the world has healed, and its lists are right.
    pub(super) fn run_outages(&mut self) -> Result<(), String> {
        self.schedule(Duration::from_millis(random(1_500..3_000)), Event::Outage);
        // Other faults excuse many wrong lists, so only some worlds have them.
        if random(0..2) == 0 {
            self.max_calm = 6_000;
            self.schedule(Duration::from_millis(random(1_000..6_000)), Event::Fault);
        }
        self.run_until(OUTAGES_END)?;
        self.end_faults();
        self.wait_until(MAX_RETURN_TIME, |world| world.access.listings.lock().check_quorum())?;
        self.wait_until(MAX_MERGE_TIME, |world| world.access.listings.lock().check_merged())?;
        self.access.listings.lock().is_resting = true;
        self.wait_until(MAX_RETURN_TIME, |world| world.access.listings.lock().check_calm())?;
        self.wait_until(MAX_CLEANING_TIME, |world| world.access.listings.lock().check_final())?;
        log(format_args!("{}", self.access.listings.lock()));
        Ok(())
    }

    /// Returns the last error of `check` if the time is over.
    fn wait_until(&mut self, limit: Duration, check: impl Fn(&World) -> Result<(), String>) -> Result<(), String> {
        let end = now() + limit;
        loop {
            self.run_until(now() + CHECK_INTERVAL)?;
            let result = check(self);
            if result.is_ok() || now() >= end {
                return result.map_err(|reason| format!("{reason}, also after {limit:?}"));
            }
        }
    }

    /// Takes the majority from at least one member, and plans the next outage. That one can interrupt the merge.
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
