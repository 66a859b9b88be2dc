//! Simulates a consumer that makes one call each millisecond to providers with fixed latency or
//! failures. Time is virtual.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;
use std::time::Duration;

use super::{RoutingFixture, call_with};
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::endpoint::MethodStatistics;
use crate::load_balance::LoadBalance;

/// How a provider responds to calls.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProviderBehavior {
    /// Latency of a call, in milliseconds.
    pub(crate) latency_millis: u64,
    /// True if calls fail.
    pub(crate) fails: bool,
}

/// A provider that responds after `latency_millis`.
pub(crate) const fn answers(latency_millis: u64) -> ProviderBehavior {
    ProviderBehavior {
        latency_millis,
        fails: false,
    }
}

/// A provider that fails after `latency_millis`.
pub(crate) const fn fails(latency_millis: u64) -> ProviderBehavior {
    ProviderBehavior {
        latency_millis,
        fails: true,
    }
}

/// Returns how many calls each provider receives within `seconds`, with one call each millisecond.
pub(crate) fn simulate(
    lab: &RoutingFixture,
    providers: &[ProviderBehavior],
    balance: &dyn LoadBalance,
    seconds: u64,
) -> Vec<usize> {
    const START: u64 = 1_000_000_000;
    let invocation = call_with("say", &[]);
    let statistics: Vec<Arc<MethodStatistics>> = lab
        .list
        .endpoints()
        .iter()
        .map(|endpoint| endpoint.statistics().method("say"))
        .collect();
    let plan = lab.route(&RoutingCall::new(&invocation, &lab.consumer, EpochMillis(START), 0));
    let candidates = Candidates::from_subset(&lab.list, plan.subset(0).unwrap());
    let mut random = fastrand::Rng::with_seed(11);
    let mut counts = vec![0; providers.len()];
    let mut started = Vec::new();
    let mut finish_times: BinaryHeap<Reverse<(u64, usize, usize)>> = BinaryHeap::new();
    for millis in START..START + seconds * 1_000 {
        while let Some(Reverse((at, number, index))) =
            finish_times.peek().copied().filter(|Reverse((at, ..))| *at <= millis)
        {
            finish_times.pop();
            let call: &mut Option<crate::endpoint::ActiveCall<'_>> = &mut started[number];
            let latency = Duration::from_millis(providers[index].latency_millis);
            call.take()
                .unwrap()
                .finish(!providers[index].fails, latency, EpochMillis(at));
        }
        let now = EpochMillis(millis);
        let call = RoutingCall::new(&invocation, &lab.consumer, now, random.u64(..));
        let index = lab.index_of(balance.select(&call, &candidates).unwrap());
        counts[index] += 1;
        finish_times.push(Reverse((
            millis + providers[index].latency_millis,
            started.len(),
            index,
        )));
        started.push(Some(statistics[index].start_call(now)));
    }
    counts
}
