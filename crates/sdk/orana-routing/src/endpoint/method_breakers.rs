//! The circuit breakers of one endpoint, one per method, shared by all threads.
//!
//! A call takes no lock while its breaker is closed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use orana_core::ServiceUrl;
use parking_lot::Mutex;

use super::call_window::WindowSize;
use super::circuit_breaker::{BreakerPermit, BreakerSettings, BreakerState, CircuitBreaker};
use crate::bounded_map::BoundedMap;
use crate::call_outcome::CallOutcome;
use crate::retained_state::RetainedState;

/// The circuit breakers of an endpoint, by method.
///
/// The picker skips endpoints whose breaker does not admit the call. An attempt is reported when it
/// starts and when it ends. If it is canceled, a probe call can be repeated.
pub(crate) struct MethodBreakers {
    url: ServiceUrl,
    /// Survive a change of the URL.
    shared: Arc<BoundedMap<SharedBreaker>>,
    /// `None` for a method without a breaker.
    methods: BoundedMap<Option<Arc<SharedBreaker>>>,
}

/// The breaker of one method. Its state can be read without the lock.
struct SharedBreaker {
    breaker: Mutex<CircuitBreaker>,
    /// The generation shifted left by one. The lowest bit is set unless the breaker is closed.
    packed_state: AtomicU64,
}

/// A call that a breaker let through. Dropping it without [`BreakerCall::finish`] counts as canceled.
#[must_use = "a call that is dropped counts as cancelled"]
pub(crate) struct BreakerCall {
    /// `None` if the method has no breaker, or if the call has finished.
    breaker: Option<(Arc<SharedBreaker>, BreakerPermit)>,
    started_at: Instant,
}

impl MethodBreakers {
    /// Creates the breakers if the merged URL of an endpoint contains `circuitbreaker=true`, for the
    /// service or for a method. Otherwise returns `None`.
    ///
    /// | key (also `METHOD.key`) | default | meaning |
    /// |---|---|---|
    /// | `circuitbreaker` | `false` | enables the breaker |
    /// | `circuitbreaker.window` | 10000 | length of the sliding window in milliseconds |
    /// | `circuitbreaker.calls` | – | size of the sliding window in calls, instead of a time |
    /// | `circuitbreaker.minimum` | 20 | calls in the window before the breaker can open |
    /// | `circuitbreaker.faulty` | 50 | opens at this percentage of failed calls |
    /// | `circuitbreaker.slow` | 101 | opens at this percentage of slow calls |
    /// | `circuitbreaker.slow.time` | 60000 | a call is slow from this many milliseconds |
    /// | `circuitbreaker.open` | 5000 | milliseconds for which the breaker stays open |
    /// | `circuitbreaker.probes` | 5 | probe calls that decide whether the breaker closes |
    ///
    /// The breakers continue from `state`. If two URLs share one state, the settings of the newer URL
    /// apply.
    pub(crate) fn from_url(url: &ServiceUrl, state: &RetainedState) -> Option<MethodBreakers> {
        let is_enabled = |(key, value): (&str, &str)| {
            let named = key == "circuitbreaker" || key.ends_with(".circuitbreaker");
            named && value.trim().eq_ignore_ascii_case("true")
        };
        url.parameters().any(is_enabled).then(|| MethodBreakers {
            url: url.clone(),
            shared: state.get_or_insert_with(BoundedMap::new),
            methods: BoundedMap::new(),
        })
    }

    /// Whether a call of `method` that starts now would pass. Used while picking an endpoint.
    pub(crate) fn admits(&self, method: &str, now: Instant) -> bool {
        match &*self.breaker(method, now) {
            Some(shared) => shared.closed_generation().is_some() || shared.breaker.lock().admits(now),
            None => true,
        }
    }

    /// Lets a call of `method` through, or returns `None`.
    pub(crate) fn start_call(&self, method: &str, now: Instant) -> Option<BreakerCall> {
        let shared = match &*self.breaker(method, now) {
            Some(shared) => {
                let permit = shared.try_acquire(now)?;
                Some((Arc::clone(shared), permit))
            }
            None => None,
        };
        Some(BreakerCall {
            breaker: shared,
            started_at: now,
        })
    }

    fn breaker(&self, method: &str, now: Instant) -> Arc<Option<Arc<SharedBreaker>>> {
        self.methods.get_or_insert_with(method, |name| {
            self.url.method_flag_or(name, "circuitbreaker", false).then(|| {
                let settings = settings(&self.url, name);
                let shared = self.shared.get_or_insert_with(name, |_| SharedBreaker {
                    breaker: Mutex::new(CircuitBreaker::new(settings.clone(), now)),
                    packed_state: AtomicU64::new(0),
                });
                shared.update(|breaker| breaker.update_settings(settings, now));
                shared
            })
        })
    }
}

/// Reads the settings for `method`. Invalid values count as absent.
fn settings(url: &ServiceUrl, method: &str) -> BreakerSettings {
    let default = BreakerSettings::default();
    let millis = |key: &str, default: Duration| url.method_millis_or(method, key, default);
    let window = match url.method_number_or(method, "circuitbreaker.calls", 0_u32) {
        0 => WindowSize::Time(millis("circuitbreaker.window", Duration::from_secs(10))),
        calls => WindowSize::Calls(calls),
    };
    BreakerSettings {
        window,
        minimum_calls: url.method_number_or(method, "circuitbreaker.minimum", default.minimum_calls),
        failure_percent: url.method_number_or(method, "circuitbreaker.faulty", default.failure_percent),
        slow_percent: url.method_number_or(method, "circuitbreaker.slow", default.slow_percent),
        slow_call_time: millis("circuitbreaker.slow.time", default.slow_call_time),
        open_duration: millis("circuitbreaker.open", default.open_duration),
        probes: url.method_number_or(method, "circuitbreaker.probes", default.probes),
    }
}

impl SharedBreaker {
    /// The generation if the breaker is closed, read without the lock.
    fn closed_generation(&self) -> Option<u64> {
        let packed = self.packed_state.load(Ordering::Acquire);
        (packed & 1 == 0).then_some(packed >> 1)
    }

    fn try_acquire(&self, now: Instant) -> Option<BreakerPermit> {
        match self.closed_generation() {
            Some(generation) => Some(BreakerPermit::for_closed(generation)),
            None => self.update(|breaker| breaker.try_acquire(now)),
        }
    }

    fn update<T>(&self, act: impl FnOnce(&mut CircuitBreaker) -> T) -> T {
        let mut breaker = self.breaker.lock();
        let before = breaker.generation();
        let result = act(&mut breaker);
        if breaker.generation() != before {
            let closed = breaker.state() == BreakerState::Closed;
            let packed = (breaker.generation() << 1) | u64::from(!closed);
            self.packed_state.store(packed, Ordering::Release);
        }
        result
    }
}

impl BreakerCall {
    /// Reports the result of the call.
    pub(crate) fn finish(mut self, outcome: CallOutcome, now: Instant) {
        if let Some((shared, permit)) = self.breaker.take() {
            let duration = now.saturating_duration_since(self.started_at);
            shared.update(|breaker| breaker.record(permit, outcome.health_signal(), duration, now));
        }
    }
}

impl Drop for BreakerCall {
    fn drop(&mut self) {
        if let Some((shared, permit)) = self.breaker.take()
            && permit.is_probe()
        {
            shared.update(|breaker| breaker.release(permit));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::invokers::url;

    const EASY: &str = "circuitbreaker=true&circuitbreaker.calls=4&circuitbreaker.minimum=4&circuitbreaker.open=1000\
                        &circuitbreaker.probes=2&hear.circuitbreaker=false";

    fn breakers(parameters: &str) -> Option<MethodBreakers> {
        MethodBreakers::from_url(&url(parameters), &RetainedState::default())
    }

    /// State of the breaker of `method`. `None` if the method has no breaker.
    fn state(breakers: &MethodBreakers, method: &str, now: Instant) -> Option<BreakerState> {
        let shared = breakers.breaker(method, now);
        shared.as_ref().as_ref().map(|shared| shared.breaker.lock().state())
    }

    fn fail(breakers: &MethodBreakers, method: &str, times: u32, now: Instant) {
        for _ in 0..times {
            breakers
                .start_call(method, now)
                .unwrap()
                .finish(CallOutcome::Network, now);
        }
    }

    #[test]
    fn each_method_has_its_own_breaker_or_none() {
        let (breakers, now) = (breakers(EASY).unwrap(), Instant::now());
        fail(&breakers, "say", 4, now);
        assert!(!breakers.admits("say", now) && breakers.start_call("say", now).is_none());
        assert!(breakers.admits("see", now));
        fail(&breakers, "hear", 100, now);
        assert!(breakers.admits("hear", now));
        assert_eq!(state(&breakers, "hear", now), None);
    }

    #[test]
    fn breakers_are_off_unless_the_url_enables_them() {
        assert!(breakers("").is_none() && breakers("circuitbreaker=false").is_none());
        let (breakers, now) = (breakers("say.circuitbreaker=true").unwrap(), Instant::now());
        assert!(state(&breakers, "say", now).is_some() && state(&breakers, "hear", now).is_none());
    }

    #[test]
    fn business_exceptions_and_limits_do_not_open_a_breaker() {
        let (breakers, now) = (breakers(EASY).unwrap(), Instant::now());
        for outcome in [
            CallOutcome::Business,
            CallOutcome::Limit,
            CallOutcome::Refused,
            CallOutcome::Codec,
        ] {
            (0..10).for_each(|_| breakers.start_call("say", now).unwrap().finish(outcome, now));
        }
        assert_eq!(state(&breakers, "say", now), Some(BreakerState::Closed));
    }

    #[test]
    fn a_cancelled_probe_can_be_repeated() {
        let (breakers, now) = (breakers(EASY).unwrap(), Instant::now());
        fail(&breakers, "say", 4, now);
        let later = now + Duration::from_secs(1);
        let probes = [
            breakers.start_call("say", later).unwrap(),
            breakers.start_call("say", later).unwrap(),
        ];
        assert!(!breakers.admits("say", later));
        drop(probes);
        for _ in 0..2 {
            breakers
                .start_call("say", later)
                .unwrap()
                .finish(CallOutcome::Success, later);
        }
        assert_eq!(state(&breakers, "say", later), Some(BreakerState::Closed));
        assert!(breakers.admits("say", later));
    }

    #[test]
    fn eight_threads_start_no_more_than_the_allowed_probes() {
        let now = Instant::now();
        for _ in 0..50 {
            let breakers = breakers(EASY).unwrap();
            fail(&breakers, "say", 4, now);
            let later = now + Duration::from_secs(1);
            let passed = Mutex::new(Vec::new());
            std::thread::scope(|scope| {
                for _ in 0..8 {
                    scope.spawn(|| passed.lock().extend(breakers.start_call("say", later)));
                }
            });
            assert_eq!(passed.lock().len(), 2);
        }
    }
}
