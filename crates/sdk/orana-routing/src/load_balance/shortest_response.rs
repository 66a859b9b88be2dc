//! `shortestresponse`: prefers the provider that is expected to respond first
//! (`ShortestResponseLoadBalance`).

use std::sync::Arc;
use std::time::Duration;

use super::LoadBalance;
use super::least;
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::endpoint::{Endpoint, MethodStatistics};

/// Default of `shortestResponseSlidePeriod`.
const DEFAULT_PERIOD: Duration = Duration::from_secs(30);

/// Assumed duration of each running call if no response time is known.
const UNKNOWN_RESPONSE_TIME: Duration = Duration::from_secs(1);

/// Selects the candidate with the smallest product of average response time and number of running
/// calls, including the new call. Ties are resolved by weight.
///
/// Deliberate differences from Dubbo:
///
/// - Response times are measured in microseconds instead of milliseconds.
/// - The average uses a sliding window (see `endpoint/sliding_average.rs`), which Dubbo resets
///   instead.
/// - A provider without a known response time gets one call at a time until it responds. Dubbo sends it
///   all calls.
/// - Providers with failing calls are only selected if all candidates fail. Failures have no response
///   time, so such a provider would look very fast.
#[derive(Clone, Copy, Debug)]
pub struct ShortestResponseLoadBalance {
    period: Duration,
}

impl ShortestResponseLoadBalance {
    /// Sets the period of the sliding window (`shortestResponseSlidePeriod`).
    pub fn new(period: Duration) -> ShortestResponseLoadBalance {
        ShortestResponseLoadBalance { period }
    }

    /// The expected time in microseconds until a new call is answered.
    fn expected_micros(&self, counters: &MethodStatistics, now: EpochMillis) -> u128 {
        let running = u128::from(counters.active());
        match counters.average(now, self.period) {
            Some(average) => average.as_micros() * (running + 1),
            None => UNKNOWN_RESPONSE_TIME.as_micros() * running,
        }
    }
}

impl Default for ShortestResponseLoadBalance {
    fn default() -> ShortestResponseLoadBalance {
        ShortestResponseLoadBalance::new(DEFAULT_PERIOD)
    }
}

impl LoadBalance for ShortestResponseLoadBalance {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        least::select_least(call, candidates, |counters| self.expected_micros(counters, call.now))
    }

    fn shares(&self, call: &RoutingCall<'_>, candidates: &Candidates<'_>) -> Option<Vec<f64>> {
        least::shares(call, candidates, |counters| self.expected_micros(counters, call.now))
    }
}
