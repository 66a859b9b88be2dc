//! A circuit breaker. After too many failed or slow calls it rejects all calls for some time. Then it
//! lets a few probe calls through to find out whether the provider has recovered.
//!
//! ```text
//!   closed ──too many failed or slow──▶ open ──time over──▶ half-open ──probes succeed──▶ closed
//!                                         ▲                     └───────probes fail──────▶ open
//! ```
//!
//! A state machine that takes the time as an argument. The names follow Resilience4j, since Dubbo has
//! no circuit breaker.

use std::time::{Duration, Instant};

use super::call_window::{CallCounts, CallWindow, WindowSize};
use crate::call_outcome::HealthSignal;

/// When a breaker opens, and for how long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BreakerSettings {
    /// The calls that are evaluated.
    pub(super) window: WindowSize,
    /// The breaker stays closed until the window holds this many calls.
    pub(super) minimum_calls: u32,
    /// Opens at this percentage of failed calls. A value above 100 disables the check.
    pub(super) failure_percent: u8,
    /// Opens at this percentage of slow calls. A value above 100 disables the check.
    pub(super) slow_percent: u8,
    /// A call that takes at least this long is slow.
    pub(super) slow_call_time: Duration,
    /// How long the breaker stays open.
    pub(super) open_duration: Duration,
    /// Number of probe calls that decide whether the breaker closes again.
    pub(super) probes: u32,
}

impl Default for BreakerSettings {
    fn default() -> BreakerSettings {
        BreakerSettings {
            window: WindowSize::Time(Duration::from_secs(10)),
            minimum_calls: 20,
            failure_percent: 50,
            slow_percent: 101,
            slow_call_time: Duration::from_secs(60),
            open_duration: Duration::from_secs(5),
            probes: 5,
        }
    }
}

/// State of a breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BreakerState {
    /// Calls pass and are counted.
    Closed,
    /// Calls are rejected.
    Open {
        /// The earliest time at which a probe call may pass.
        until: Instant,
    },
    /// A limited number of probe calls may pass.
    HalfOpen,
}

/// The circuit breaker of one method of one provider.
#[derive(Debug)]
pub(super) struct CircuitBreaker {
    settings: BreakerSettings,
    state: BreakerState,
    /// Results of the calls in the closed state.
    window: CallWindow,
    running_probes: u32,
    finished_probes: CallCounts,
    /// Incremented with every change of state, so that results of calls from an earlier state are
    /// ignored.
    generation: u64,
}

/// Permission for one call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a probe call blocks other probes until its result is recorded"]
pub(super) struct BreakerPermit {
    generation: u64,
    probe: bool,
}

impl BreakerPermit {
    /// For a call that starts while the breaker is closed, in the given generation.
    pub(super) fn for_closed(generation: u64) -> BreakerPermit {
        BreakerPermit {
            generation,
            probe: false,
        }
    }

    /// Whether this is a probe call.
    pub(super) fn is_probe(self) -> bool {
        self.probe
    }
}

impl CircuitBreaker {
    /// Creates a closed breaker.
    pub(super) fn new(settings: BreakerSettings, now: Instant) -> CircuitBreaker {
        CircuitBreaker {
            window: CallWindow::new(settings.window, now),
            settings,
            state: BreakerState::Closed,
            running_probes: 0,
            finished_probes: CallCounts::default(),
            generation: 0,
        }
    }

    /// Applies new settings without a reset. Counted calls are kept if the window is unchanged. An open
    /// breaker stays open no longer than the new settings say, and a half-open breaker restarts its
    /// probes.
    pub(super) fn update_settings(&mut self, settings: BreakerSettings, now: Instant) {
        if self.settings == settings {
            return;
        }
        if self.settings.window != settings.window {
            self.window = CallWindow::new(settings.window, now);
        }
        self.settings = settings;
        match self.state {
            BreakerState::Closed => {}
            BreakerState::Open { until } => {
                let until = until.min(self.open_until(now));
                self.state = BreakerState::Open { until };
            }
            BreakerState::HalfOpen => self.transition_to(BreakerState::HalfOpen, now),
        }
    }

    /// The current state. An open breaker becomes half-open with the first call after its time is over,
    /// not before.
    pub(super) fn state(&self) -> BreakerState {
        self.state
    }

    /// How often the state has changed.
    pub(super) fn generation(&self) -> u64 {
        self.generation
    }

    /// Whether a call that starts now would pass.
    pub(super) fn admits(&self, now: Instant) -> bool {
        match self.state {
            BreakerState::Closed => true,
            BreakerState::Open { until } => until <= now,
            BreakerState::HalfOpen => {
                self.running_probes.saturating_add(self.finished_probes.calls) < self.settings.probes.max(1)
            }
        }
    }

    /// Lets a call through, or returns `None`.
    pub(super) fn try_acquire(&mut self, now: Instant) -> Option<BreakerPermit> {
        if !self.admits(now) {
            return None;
        }
        if matches!(self.state, BreakerState::Open { .. }) {
            self.transition_to(BreakerState::HalfOpen, now);
        }
        let probe = self.state == BreakerState::HalfOpen;
        self.running_probes += u32::from(probe);
        Some(BreakerPermit {
            generation: self.generation,
            probe,
        })
    }

    /// Ends a call without a result, for example because it was canceled. A probe call can then be
    /// repeated.
    pub(super) fn release(&mut self, permit: BreakerPermit) {
        if permit.probe && permit.generation == self.generation {
            self.running_probes = self.running_probes.saturating_sub(1);
        }
    }

    /// Records the result and the duration of a call.
    pub(super) fn record(&mut self, permit: BreakerPermit, signal: HealthSignal, duration: Duration, now: Instant) {
        if signal == HealthSignal::Neutral {
            return self.release(permit);
        }
        if permit.generation != self.generation {
            return;
        }
        let (faulty, slow) = (signal == HealthSignal::Faulty, duration >= self.settings.slow_call_time);
        if !permit.probe {
            let counts = self.window.add(faulty, slow, now);
            if counts.calls >= self.settings.minimum_calls.max(1) && self.exceeds_threshold(counts) {
                self.open(now);
            }
            return;
        }
        self.running_probes = self.running_probes.saturating_sub(1);
        self.finished_probes = self.finished_probes.plus(CallCounts::of_call(faulty, slow));
        if self.finished_probes.calls >= self.settings.probes.max(1) {
            match self.exceeds_threshold(self.finished_probes) {
                true => self.open(now),
                false => self.transition_to(BreakerState::Closed, now),
            }
        }
    }

    fn exceeds_threshold(&self, counts: CallCounts) -> bool {
        let reaches = |count: u32, percent: u8| u64::from(count) * 100 >= u64::from(percent) * u64::from(counts.calls);
        reaches(counts.faulty, self.settings.failure_percent.max(1))
            || reaches(counts.slow, self.settings.slow_percent.max(1))
    }

    fn open(&mut self, now: Instant) {
        let until = self.open_until(now);
        self.transition_to(BreakerState::Open { until }, now);
    }

    /// The time until which the breaker stays open if it opens now.
    fn open_until(&self, now: Instant) -> Instant {
        // `open_duration` is configured and may overflow the clock. Use one day then.
        now.checked_add(self.settings.open_duration)
            .unwrap_or(now + Duration::from_secs(86_400))
    }

    fn transition_to(&mut self, state: BreakerState, now: Instant) {
        self.state = state;
        self.generation += 1;
        self.running_probes = 0;
        self.finished_probes = CallCounts::default();
        self.window = CallWindow::new(self.settings.window, now);
    }
}

#[cfg(test)]
mod tests;
