//! Decides how long child events of a busy directory are delayed so that they can be coalesced. The event
//! of a single change is delivered at once. If the directory changes again within the window, the event
//! is delayed until the end of the window.
//!
//! In a storm, the reads that follow the events slow the writes down, so the changes of a directory are more
//! than a window apart. Then longer times apply.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::RandomState;

/// The share of the time of the server that each event may cost, with the read that follows it.
const TIME_PER_EVENT: Duration = Duration::from_micros(100);
/// A storm begins when the events are this far ahead of their time.
const STORM_BACKLOG: Duration = Duration::from_secs(1);
/// In a storm, a directory is busy for this time after a change.
const STORM_MEMORY: Duration = Duration::from_secs(4);

/// How long child events of a busy directory may be delayed to coalesce them. The default delays nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventWindows {
    /// The usual limit. Zero disables all delays.
    pub normal: Duration,
    /// The limit in a storm: more than 10,000 events per second. It has no effect unless it exceeds `normal`.
    pub storm: Duration,
}

pub(super) struct EventCoalescer {
    window: Duration,
    storm_window: Duration,
    /// Time of the last change of each recently changed directory.
    last_changes: HashMap<Arc<str>, Instant, RandomState>,
    /// Start of the first window. All later windows are aligned to it.
    windows_start: Option<Instant>,
    /// The time up to which the events so far have used their shares.
    used_until: Option<Instant>,
    storm_window_end: Option<Instant>,
}

impl EventCoalescer {
    pub(super) fn new(windows: EventWindows) -> EventCoalescer {
        EventCoalescer {
            window: windows.normal,
            storm_window: windows.storm,
            last_changes: HashMap::default(),
            windows_start: None,
            used_until: None,
            storm_window_end: None,
        }
    }

    /// Returns the time until which the event of this change may be delayed. `watched` is the shared path
    /// of the directory if it has child watches.
    pub(super) fn hold_until(&mut self, directory: &str, watched: Option<&Arc<str>>, now: Instant) -> Option<Instant> {
        if self.window.is_zero() || (watched.is_none() && !self.last_changes.contains_key(directory)) {
            return None;
        }
        let is_storm = self.storm_window > self.window && self.used_until > Some(now + STORM_BACKLOG);
        let end = self.window_end(now);
        match self.last_changes.get_mut(directory) {
            Some(changed) => {
                let pause = now.saturating_duration_since(std::mem::replace(changed, now));
                if is_storm && pause <= STORM_MEMORY {
                    self.storm_window_end.take_if(|end| *end <= now);
                    return Some(*self.storm_window_end.get_or_insert(now + self.storm_window));
                }
                (pause <= self.window).then_some(end)
            }
            None => {
                // Without child watches there is no event to coalesce.
                self.last_changes.insert(watched?.clone(), now);
                None
            }
        }
    }

    /// Records that one-shot child watches have fired.
    pub(super) fn count_events(&mut self, events: usize, now: Instant) {
        if events > 0 {
            let used = self.used_until.map_or(now, |until| until.max(now)) + TIME_PER_EVENT * events as u32;
            self.used_until = Some(used.min(now + STORM_MEMORY));
        }
    }

    /// Forgets directories without recent changes.
    pub(super) fn prune(&mut self, now: Instant) {
        self.last_changes
            .retain(|_, changed| now.saturating_duration_since(*changed) <= self.window.max(STORM_MEMORY));
        if self.last_changes.is_empty() {
            self.last_changes.shrink_to_fit();
        }
    }

    /// Returns the end of the current window. All directories share the same windows: events are
    /// delivered in order, so the first due event of an observer also delivers all later ones. With
    /// separate windows, an observer of many directories would be notified nearly all the time.
    fn window_end(&mut self, now: Instant) -> Instant {
        let first = *self.windows_start.get_or_insert(now);
        let into = now.saturating_duration_since(first).as_nanos() % self.window.as_nanos();
        now + self.window - Duration::from_nanos(into as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn coalescer(storm_ms: u64) -> EventCoalescer {
        EventCoalescer::new(EventWindows {
            normal: Duration::from_millis(50),
            storm: Duration::from_millis(storm_ms),
        })
    }

    #[test]
    fn the_delay_in_a_storm_is_the_configured_one() {
        for (storm_ms, delay_ms) in [(0, None), (50, None), (200, Some(200)), (3_000, Some(3_000))] {
            let mut coalescer = coalescer(storm_ms);
            let start = Instant::now();
            let later = start + Duration::from_millis(500);
            coalescer.count_events(20_000, start);
            coalescer.hold_until("/busy", Some(&"/busy".into()), start);
            let expected = delay_ms.map(|ms| later + Duration::from_millis(ms));
            assert_eq!(coalescer.hold_until("/busy", None, later), expected, "{storm_ms} ms");
        }
    }

    #[test]
    fn a_storm_delays_only_busy_directories_and_ends() {
        let mut coalescer = coalescer(1_000);
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        coalescer.count_events(20_000, start);
        let mut change = |path: &str, millis| coalescer.hold_until(path, Some(&path.into()), at(millis));
        assert_eq!(change("/busy", 0), None);
        assert_eq!([change("/busy", 500), change("/busy", 700)], [Some(at(1_500)); 2]);
        assert_eq!(change("/quiet", 700), None);
        assert_eq!(change("/busy", 2_000), None);
    }
}
