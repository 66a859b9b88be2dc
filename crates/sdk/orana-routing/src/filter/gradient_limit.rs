//! Learns from response times how many concurrent calls a provider should accept.
//!
//! While calls take about as long as they do without load, the limit grows. When they take longer,
//! calls are waiting for each other, and the limit shrinks. A pure function of call windows without
//! clock, randomness or locks.

use std::collections::VecDeque;
use std::time::Duration;

/// Initial value and bounds of the limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct GradientSettings {
    pub(super) initial: u32,
    pub(super) min_limit: u32,
    pub(super) max_limit: u32,
    /// Response times up to this factor above the minimum do not count as overload.
    pub(super) tolerance: f64,
}

/// The defaults of dubbo-go.
impl Default for GradientSettings {
    fn default() -> GradientSettings {
        GradientSettings {
            initial: 50,
            min_limit: 4,
            max_limit: 500,
            tolerance: 1.5,
        }
    }
}

/// Summary of the calls that ended within one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CallWindow {
    pub(super) calls: u64,
    /// Calls without a response in time.
    pub(super) faulty: u64,
    pub(super) mean: Duration,
    /// Highest number of concurrent calls.
    pub(super) max_in_flight: u32,
}

/// The shortest mean of this many windows is the response time without load.
const REMEMBERED_WINDOWS: usize = 64;

/// After this many windows under load, one window runs with half of the limit to measure the response
/// time without queueing. Otherwise a provider under constant load would count its queueing time as
/// work.
const PROBE_EVERY: u32 = 20;

/// Weight of a new value in the moving average.
const SMOOTHING: f64 = 0.2;

/// The current limit and what it is based on.
#[derive(Debug)]
pub(super) struct GradientLimit {
    settings: GradientSettings,
    limit: f64,
    recent_means: VecDeque<Duration>,
    since_probe: u32,
    probing: bool,
}

impl GradientLimit {
    pub(super) fn new(settings: GradientSettings) -> GradientLimit {
        GradientLimit {
            settings,
            limit: f64::from(settings.initial),
            recent_means: VecDeque::with_capacity(REMEMBERED_WINDOWS),
            since_probe: 0,
            probing: false,
        }
    }

    /// Applies new bounds and returns the limit for the next window. The initial value no longer
    /// matters.
    pub(super) fn set_bounds(&mut self, settings: GradientSettings) -> u32 {
        self.limit = self
            .limit
            .clamp(f64::from(settings.min_limit), f64::from(settings.max_limit));
        self.settings = settings;
        self.effective_limit()
    }

    /// Adjusts the limit after a window. Returns the limit for the next window.
    pub(super) fn update(&mut self, window: &CallWindow) -> u32 {
        if window.calls == 0 {
            return self.effective_limit();
        }
        if self.recent_means.len() >= REMEMBERED_WINDOWS {
            self.recent_means.pop_front();
        }
        self.recent_means.push_back(window.mean);
        let loaded = u64::from(window.max_in_flight) * 2 >= u64::from(self.effective_limit());
        if std::mem::take(&mut self.probing) {
            // This window ran with half of the limit: it measures the response time but must not change
            // the limit.
            self.since_probe = 0;
            return self.effective_limit();
        }
        self.limit = self.adjusted_limit(window, loaded);
        self.since_probe = if loaded { self.since_probe + 1 } else { 0 };
        self.probing = self.since_probe >= PROBE_EVERY;
        self.effective_limit()
    }

    fn adjusted_limit(&self, window: &CallWindow, loaded: bool) -> f64 {
        let (minimum, maximum) = (f64::from(self.settings.min_limit), f64::from(self.settings.max_limit));
        let candidate = if window.faulty * 10 >= window.calls {
            self.limit * 0.5
        } else {
            let shortest = self
                .recent_means
                .iter()
                .min()
                .copied()
                .unwrap_or(window.mean)
                .as_secs_f64();
            let mean = window.mean.as_secs_f64().max(1e-9);
            let gradient = (self.settings.tolerance * shortest / mean).clamp(0.5, 1.0);
            // The square root leaves room to grow, which is relatively large for small limits.
            self.limit * gradient + self.limit.sqrt()
        };
        if candidate > self.limit && !loaded {
            // Unused capacity does not prove that more calls are possible.
            return self.limit;
        }
        (self.limit * (1.0 - SMOOTHING) + candidate * SMOOTHING).clamp(minimum, maximum)
    }

    fn effective_limit(&self) -> u32 {
        let limit = if self.probing { self.limit / 2.0 } else { self.limit };
        (limit.round() as u32).clamp(self.settings.min_limit, self.settings.max_limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BASE: f64 = 0.010;

    /// A provider that runs `capacity` calls at a time, 10 ms each. Further calls are queued. `wanted`
    /// concurrent calls are offered.
    fn window(limit: u32, capacity: u32, wanted: u32) -> CallWindow {
        let under_way = limit.min(wanted);
        let mean = BASE * f64::from(under_way.max(capacity)) / f64::from(capacity);
        CallWindow {
            calls: 1_000,
            faulty: 0,
            mean: Duration::from_secs_f64(mean),
            max_in_flight: under_way,
        }
    }

    fn run(gradient: &mut GradientLimit, windows: u32, capacity: u32, wanted: u32) -> Vec<u32> {
        let mut limit = gradient.effective_limit();
        (0..windows)
            .map(|_| {
                limit = gradient.update(&window(limit, capacity, wanted));
                limit
            })
            .collect()
    }

    #[test]
    fn under_overload_the_limit_settles_at_the_capacity() {
        for capacity in [8, 40, 150] {
            let mut gradient = GradientLimit::new(GradientSettings::default());
            // The first windows have no load, as after every start.
            run(&mut gradient, 5, capacity, 1);
            let limits = run(&mut gradient, 2_000, capacity, 10_000);
            let settled = &limits[500..];
            let (low, high) = (settled.iter().min().unwrap(), settled.iter().max().unwrap());
            assert!(*low >= capacity * 3 / 4, "{capacity}: {low} is too few");
            assert!(*high <= capacity * 3, "{capacity}: {high} is too many");
        }
    }

    #[test]
    fn an_unused_limit_does_not_grow() {
        let mut gradient = GradientLimit::new(GradientSettings::default());
        let limits = run(&mut gradient, 200, 1_000, 10);
        assert!(limits.iter().all(|limit| *limit == 50), "{limits:?}");
    }

    #[test]
    fn without_overload_the_limit_grows_to_its_maximum() {
        let mut gradient = GradientLimit::new(GradientSettings::default());
        let limits = run(&mut gradient, 500, 10_000, 10_000);
        assert_eq!(limits.iter().max(), Some(&500));
    }

    #[test]
    fn timeouts_shrink_the_limit_to_its_minimum() {
        let mut gradient = GradientLimit::new(GradientSettings::default());
        let mut bad = window(50, 1_000, 50);
        bad.faulty = 100;
        let limits: Vec<_> = (0..100).map(|_| gradient.update(&bad)).collect();
        assert!(limits[0] < 50);
        assert_eq!(limits.last(), Some(&4));
    }

    #[test]
    fn a_window_without_calls_changes_nothing() {
        let mut gradient = GradientLimit::new(GradientSettings::default());
        let empty = CallWindow {
            calls: 0,
            ..window(50, 10, 10)
        };
        assert_eq!(gradient.update(&empty), 50);
    }
}
