//! When faults were active, and how stale that allows a client's view to be.
//!
//! A *disturbance* lasts from the start of a fault until [`RECOVERY`] after its end, and overlapping ones merge. At all
//! other times the world is *calm*.

use std::ops::Range;
use std::time::Duration;

use super::Time;
use super::register::ReadWindow;

/// In a calm world, a change reaches every member, site and connected subscriber within this time.
pub(crate) const PROPAGATION: Duration = Duration::from_secs(3);
/// After the last fault, members elect a leader and merge, and clients reconnect, within this time.
pub(crate) const RECOVERY: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// One, most or all members are killed.
    Crash,
    /// Like a crash, but unflushed data is lost and connections are not closed.
    PowerFailure,
    /// A member stands still, or gets so little CPU time that it is overloaded.
    Pause,
    /// Members cannot reach each other, but clients still reach them all.
    MemberPartition,
    /// Applications cannot reach some or all members.
    ClientPartition,
    SitePartition,
    LeaderTransfer,
    RollingRestart,
    BalancerRestart,
    SlowDisk,
    FullDisk,
    /// A member restarts with an empty disk, with or without being removed first.
    LostDisk,
    /// A member's wall clock is off by seconds.
    ClockSkew,
    /// A member's wall clock is off by hours or days.
    ClockJump,
    Restore,
}

#[derive(Clone, Debug)]
pub(crate) struct FaultPeriod {
    pub(crate) fault: Fault,
    pub(crate) start: Time,
    /// [`Time::MAX`] while the fault is active.
    pub(crate) end: Time,
}

/// The faults of a world, by their start.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disturbances(pub(crate) Vec<FaultPeriod>);

impl Fault {
    pub(crate) const ALL: [Fault; 15] = [
        Fault::Crash,
        Fault::PowerFailure,
        Fault::Pause,
        Fault::MemberPartition,
        Fault::ClientPartition,
        Fault::SitePartition,
        Fault::LeaderTransfer,
        Fault::RollingRestart,
        Fault::BalancerRestart,
        Fault::SlowDisk,
        Fault::FullDisk,
        Fault::LostDisk,
        Fault::ClockSkew,
        Fault::ClockJump,
        Fault::Restore,
    ];

    /// Whether a running member may be unable to commit, so that it accepts registrations provisionally.
    pub(crate) fn threatens_quorum(self) -> bool {
        !matches!(
            self,
            Fault::SitePartition | Fault::LeaderTransfer | Fault::BalancerRestart | Fault::ClockSkew | Fault::ClockJump
        )
    }

    /// Whether two members that both serve clients may be unable to reach each other.
    pub(crate) fn splits_members(self) -> bool {
        matches!(self, Fault::MemberPartition | Fault::ClientPartition)
    }
}

impl Disturbances {
    /// The faults of the disturbance that is in progress at `at`, as far as they have started.
    pub(crate) fn in_progress(&self, at: Time) -> &[FaultPeriod] {
        let started = &self.0[..self.0.partition_point(|period| period.start <= at)];
        let mut first = 0;
        let mut calm_from = Time::ZERO;
        for (index, period) in started.iter().enumerate() {
            if period.start >= calm_from {
                first = index;
            }
            calm_from = calm_from.max(period.end.saturating_add(RECOVERY));
        }
        if at < calm_from { &started[first..] } else { &[] }
    }

    pub(crate) fn is_calm(&self, at: Time) -> bool {
        self.in_progress(at).is_empty()
    }

    pub(crate) fn stays_calm(&self, during: Range<Time>) -> bool {
        self.is_calm(during.start) && !self.0.iter().any(|period| during.contains(&period.start))
    }

    /// Whether the fault was active at some time in `during`.
    pub(crate) fn overlaps(&self, fault: Fault, during: Range<Time>) -> bool {
        let mut periods = self.0.iter();
        periods.any(|period| period.fault == fault && period.start <= during.end && during.start <= period.end)
    }

    /// The first time after `from` at which no fault has been active for `duration`.
    pub(crate) fn after_quiet(&self, from: Time, duration: Duration) -> Time {
        self.0.iter().fold(from.saturating_add(duration), |end, period| {
            if period.start < end {
                end.max(period.end.saturating_add(duration))
            } else {
                end
            }
        })
    }

    /// During a disturbance, a member may serve what it knew when the disturbance began.
    pub(crate) fn read_window(&self, at: Time) -> ReadWindow {
        let horizon = |at| {
            self.in_progress(at)
                .first()
                .map_or(at, |first| first.start)
                .saturating_sub(PROPAGATION)
        };
        // Each site can be restored once.
        let restored = self
            .0
            .iter()
            .filter(|period| period.fault == Fault::Restore && period.start <= at)
            .map(|restore| horizon(restore.start)..restore.end)
            .reduce(|first, second| first.start..first.end.max(second.end));
        ReadWindow {
            horizon: horizon(at),
            at,
            restored: restored.unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crashes() -> Disturbances {
        let crash = |(start, end)| FaultPeriod {
            fault: Fault::Crash,
            start: Time::from_secs(start),
            end: Time::from_secs(end),
        };
        Disturbances([(10, 20), (30, 31), (100, 101)].map(crash).to_vec())
    }

    #[test]
    fn the_horizon_stands_still_during_a_disturbance() {
        for (at, horizon) in [(9, 6), (10, 7), (29, 7), (45, 7), (46, 43), (105, 97)] {
            assert_eq!(
                crashes().read_window(Time::from_secs(at)).horizon.as_secs(),
                horizon,
                "at {at} s"
            );
        }
    }

    #[test]
    fn each_fault_restarts_a_quiet_period() {
        for (from, duration, end) in [(0, 5, 5), (8, 5, 25), (8, 12, 43), (50, 12, 62)] {
            let found = crashes().after_quiet(Time::from_secs(from), Duration::from_secs(duration));
            assert_eq!(found.as_secs(), end, "{duration} s from {from} s");
        }
    }
}
