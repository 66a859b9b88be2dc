//! Decides which time a member uses: the time on which the system clocks of a quorum have agreed for a while. A single
//! member is its own quorum. Callers pass in the current time.

use std::time::{Duration, Instant};

use orana_core::Timestamp;

/// Clocks that differ by at most this much agree.
pub const MAX_CLOCK_SKEW: Duration = Duration::from_secs(1);
/// Smaller deviations can be errors of measurement.
const MIN_STEP_MS: i64 = 300;
/// How long a new time must last before a member relies on it.
const PROBATION: Duration = Duration::from_mins(2);
/// A longer gap between the last log entry and the start of a member can be a wrong clock as well as downtime.
const MAX_PLAUSIBLE_GAP: Duration = Duration::from_hours(1);

/// How far each system clock is ahead of this member's wall time, in milliseconds.
pub(super) struct ClockReadings {
    pub(super) own: i64,
    pub(super) is_voter: bool,
    /// Of the other voters that have responded.
    pub(super) others: Vec<i64>,
    pub(super) voters: usize,
}

pub(super) struct ClockTracker {
    /// The time of the last log entry before this process started.
    last_entry_at: Timestamp,
    started: Instant,
    /// Whether the wall time has been checked since the start. Before that, it is only one reading of one clock.
    is_trusted: bool,
    deviates_since: Option<Instant>,
}

impl ClockReadings {
    /// The offset on which a quorum agrees. This member's own is preferred, because it has no error of measurement.
    fn agreed(&self) -> Option<i64> {
        let own = self.is_voter.then_some(self.own);
        let offsets = || own.iter().chain(&self.others).copied();
        offsets().find(|candidate| {
            let agrees = |offset: &i64| Duration::from_millis(offset.abs_diff(*candidate)) <= MAX_CLOCK_SKEW;
            offsets().filter(agrees).count() > self.voters / 2
        })
    }

    /// How far this host's system clock is ahead, in milliseconds. Without agreement, the nearest clock is the measure.
    pub(super) fn skew(&self) -> i64 {
        let nearest = self.others.iter().copied().min_by_key(|other| other.abs_diff(self.own));
        match nearest {
            Some(nearest) => self.own - self.agreed().unwrap_or(nearest),
            None => self.own,
        }
    }
}

impl ClockTracker {
    pub(super) fn new(last_entry_at: Timestamp, started: Instant) -> ClockTracker {
        ClockTracker {
            last_entry_at,
            started,
            is_trusted: false,
            deviates_since: None,
        }
    }

    /// Returns the number of milliseconds by which the wall time must move.
    pub(super) fn observe(&mut self, readings: &ClockReadings, wall_time: Timestamp, now: Instant) -> Option<i64> {
        let was_trusted = self.is_trusted;
        let is_plausible = |offset: i64| self.is_plausible(Timestamp::from_millis(wall_time.as_millis() + offset), now);
        let Some(offset) = readings.agreed() else {
            // The log breaks the tie between two clocks, although neither is trusted until a quorum agrees.
            let better = readings.others.iter().copied().find(|offset| is_plausible(*offset));
            let step = better.filter(|_| !was_trusted && !is_plausible(0));
            self.deviates_since = None;
            return step;
        };
        self.is_trusted = was_trusted || readings.voters > 1 || is_plausible(offset) || now - self.started >= PROBATION;
        if offset.abs() < MIN_STEP_MS {
            self.deviates_since = None;
            return None;
        }
        if was_trusted && now - *self.deviates_since.get_or_insert(now) < PROBATION {
            return None;
        }
        self.deviates_since = None;
        Some(offset)
    }

    /// While the wall time is in doubt, the time that has certainly been reached.
    pub(super) fn certain_time(&self, now: Instant) -> Option<Timestamp> {
        (!self.is_trusted).then(|| self.last_entry_at + (now - self.started))
    }

    fn is_plausible(&self, time: Timestamp, now: Instant) -> bool {
        let expected = self.last_entry_at + (now - self.started);
        let gap = Duration::from_millis(time.as_millis().abs_diff(expected.as_millis()));
        self.last_entry_at == Timestamp::UNIX_EPOCH || gap <= MAX_PLAUSIBLE_GAP
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAST_ENTRY: Timestamp = Timestamp::from_millis(1_800_000_000_000);
    const HOURS_8: i64 = 8 * 3_600_000;

    fn readings(own: i64, others: &[i64], voters: usize) -> ClockReadings {
        ClockReadings {
            own,
            is_voter: true,
            others: others.to_vec(),
            voters,
        }
    }

    #[test]
    fn only_the_clock_that_differs_from_a_quorum_is_skewed() {
        for (own, others, voters, agreed, skew) in [
            (0, &[40, -30][..], 3, Some(0), 0),
            (0, &[HOURS_8, 20], 3, Some(0), 0),
            (HOURS_8, &[0, 20], 3, Some(0), HOURS_8),
            (0, &[5_000], 3, None, -5_000),
            (0, &[], 3, None, 0),
            (HOURS_8, &[], 1, Some(HOURS_8), HOURS_8),
        ] {
            let readings = readings(own, others, voters);
            assert_eq!((readings.agreed(), readings.skew()), (agreed, skew), "{own} {others:?}");
        }
    }

    #[test]
    fn a_jump_is_adopted_only_if_it_lasts() {
        let start = Instant::now();
        let mut tracker = ClockTracker::new(LAST_ENTRY, start);
        for (second, offset, expected) in [
            (0, 0, None),
            (2, HOURS_8, None),
            (100, 0, None),
            (102, HOURS_8, None),
            (221, HOURS_8, None),
            (222, HOURS_8, Some(HOURS_8)),
        ] {
            let now = start + Duration::from_secs(second);
            let step = tracker.observe(&readings(offset, &[], 1), LAST_ENTRY, now);
            assert_eq!((step, tracker.certain_time(now)), (expected, None), "at {second} s");
        }
    }

    #[test]
    fn a_member_that_starts_with_a_wrong_clock_takes_the_time_of_the_others() {
        let start = Instant::now();
        let mut tracker = ClockTracker::new(LAST_ENTRY, start);
        let wrong = LAST_ENTRY + Duration::from_hours(8);
        assert_eq!(
            tracker.observe(&readings(0, &[-HOURS_8; 2], 3), wrong, start),
            Some(-HOURS_8)
        );
        assert_eq!(tracker.certain_time(start), None);
    }

    #[test]
    fn two_clocks_that_disagree_are_never_trusted_and_the_log_breaks_the_tie() {
        let start = Instant::now();
        let mut tracker = ClockTracker::new(LAST_ENTRY, start);
        let wrong = LAST_ENTRY + Duration::from_hours(8);
        let step = tracker.observe(&readings(0, &[-HOURS_8], 3), wrong, start);
        assert_eq!(step, Some(-HOURS_8));

        let uptime = Duration::from_hours(8);
        let step = tracker.observe(&readings(HOURS_8, &[0], 3), LAST_ENTRY + uptime, start + uptime);
        assert_eq!(step, None);
        assert_eq!(tracker.certain_time(start + uptime), Some(LAST_ENTRY + uptime));
    }

    #[test]
    fn a_single_member_doubts_a_long_gap_until_the_clock_returns_or_stays() {
        let start = Instant::now();
        let ahead = LAST_ENTRY + Duration::from_hours(8);
        for (second, offset, step) in [(10, -HOURS_8, Some(-HOURS_8)), (120, 0, None)] {
            let mut tracker = ClockTracker::new(LAST_ENTRY, start);
            assert_eq!(tracker.observe(&readings(0, &[], 1), ahead, start), None);
            assert_eq!(tracker.certain_time(start), Some(LAST_ENTRY));

            let now = start + Duration::from_secs(second);
            assert_eq!(tracker.observe(&readings(offset, &[], 1), ahead, now), step);
            assert_eq!(tracker.certain_time(now), None);
        }
    }
}
