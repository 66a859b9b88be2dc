//! Limits repeated log lines, so that neither a misbehaving client nor an outage floods the log.

use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

/// Maximum number of subjects with a limit of their own. All others share one.
const MAX_SUBJECTS: usize = 256;

/// Admits a few lines per subject and interval, and counts the others. A subject is what the lines are
/// about, for example the address of a client; `()` if there is only one.
///
/// ```
/// # use std::time::{Duration, Instant};
/// # use orana_core::LogThrottle;
/// let (mut throttle, now) = (LogThrottle::new(Duration::from_secs(10)), Instant::now());
/// assert_eq!(throttle.admit("client 1", now), Some(0));
/// assert_eq!(throttle.admit("client 1", now), None);
/// assert_eq!(throttle.admit("client 1", now + Duration::from_secs(10)), Some(1));
/// ```
#[derive(Debug)]
pub struct LogThrottle<S = ()> {
    interval: Duration,
    lines_per_interval: u32,
    /// `None` is the entry of all subjects without one of their own.
    subjects: HashMap<Option<S>, SubjectLog>,
}

#[derive(Debug)]
struct SubjectLog {
    interval_start: Instant,
    admitted: u32,
    suppressed: u64,
}

/// Admits one line per subject and minute.
impl<S> Default for LogThrottle<S> {
    fn default() -> LogThrottle<S> {
        LogThrottle {
            interval: Duration::from_secs(60),
            lines_per_interval: 1,
            subjects: HashMap::new(),
        }
    }
}

impl<S: Eq + Hash> LogThrottle<S> {
    /// Admits one line per subject and `interval`.
    pub fn new(interval: Duration) -> LogThrottle<S> {
        LogThrottle::with_burst(1, interval)
    }

    /// Admits `lines` lines per subject and `interval`.
    pub fn with_burst(lines: u32, interval: Duration) -> LogThrottle<S> {
        LogThrottle {
            interval,
            lines_per_interval: lines,
            ..LogThrottle::default()
        }
    }

    /// Returns `None` if a line about `subject` must not be logged now. Otherwise returns the number of
    /// lines suppressed since the last one.
    pub fn admit(&mut self, subject: S, now: Instant) -> Option<u64> {
        let interval = self.interval;
        let is_over = |log: &SubjectLog| now.saturating_duration_since(log.interval_start) >= interval;
        let mut subject = Some(subject);
        if self.subjects.len() >= MAX_SUBJECTS && !self.subjects.contains_key(&subject) {
            self.subjects.retain(|_, log| !is_over(log));
            if self.subjects.len() >= MAX_SUBJECTS {
                subject = None;
            }
        }
        let log = self.subjects.entry(subject).or_insert(SubjectLog {
            interval_start: now,
            admitted: 0,
            suppressed: 0,
        });
        if is_over(log) {
            log.interval_start = now;
            log.admitted = 0;
        }
        if log.admitted >= self.lines_per_interval {
            log.suppressed += 1;
            return None;
        }
        log.admitted += 1;
        Some(std::mem::take(&mut log.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_secs(60);

    #[test]
    fn each_subject_has_its_own_limit() {
        let (mut throttle, now) = (LogThrottle::default(), Instant::now());
        assert_eq!(throttle.admit(1, now), Some(0));
        assert!((0..100).all(|_| throttle.admit(1, now).is_none()));
        assert_eq!(throttle.admit(2, now), Some(0));
        assert_eq!(throttle.admit(1, now + INTERVAL), Some(100));
        assert_eq!(throttle.admit(1, now + INTERVAL), None);
    }

    #[test]
    fn a_burst_is_admitted_in_each_interval() {
        let (mut throttle, now) = (LogThrottle::with_burst(5, INTERVAL), Instant::now());
        assert_eq!((0..100).filter(|_| throttle.admit((), now).is_some()).count(), 5);
        assert_eq!(throttle.admit((), now + INTERVAL), Some(95));
        assert_eq!(throttle.admit((), now + INTERVAL), Some(0));
    }

    #[test]
    fn the_number_of_subjects_is_bounded() {
        let (mut throttle, now) = (LogThrottle::new(INTERVAL), Instant::now());
        let admitted = (0..100_000).filter(|subject| throttle.admit(*subject, now).is_some());
        assert_eq!(admitted.count(), MAX_SUBJECTS + 1);
        assert_eq!(throttle.admit(100_000, now + INTERVAL), Some(0), "there is room again");
        assert_eq!(throttle.subjects.len(), 1);
    }
}
