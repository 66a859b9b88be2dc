//! Shared test tools: endpoints without sockets, invocations, and counts of picked endpoints.

pub(crate) mod allocations;
pub(crate) mod invokers;
pub(crate) mod simulation;

use std::borrow::Cow;
use std::sync::Arc;

use orana_core::{EncodedArguments, Invocation, ServiceKey, ServiceMethod, ServiceUrl};

use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::clock::EpochMillis;
use crate::endpoint::Endpoint;
use crate::endpoint::tests::endpoint;
use crate::endpoint_list::EndpointList;
use crate::load_balance::LoadBalance;
use crate::route_result::RouteResult;
use crate::router::{RouteReport, RouterChain};

/// Number of picks in [`RoutingFixture::pick_counts`].
pub(crate) const PICKS: usize = 100_000;

/// An endpoint list and a consumer URL.
pub(crate) struct RoutingFixture {
    pub(crate) list: EndpointList,
    pub(crate) consumer: ServiceUrl,
}

/// An invocation of `method` with text arguments.
pub(crate) fn call_with(method: &str, arguments: &[&str]) -> Invocation {
    let text: fn(&[u8], usize) -> Option<Cow<'_, str>> = |bytes, index| {
        let text = std::str::from_utf8(bytes).ok()?;
        text.split('\n')
            .nth(index)
            .filter(|_| !text.is_empty())
            .map(Cow::Borrowed)
    };
    let method = ServiceMethod::new(ServiceKey::new("i", None, None), method, "");
    let bytes = arguments.join("\n");
    Invocation::new(
        Arc::new(method),
        EncodedArguments::new(bytes.into(), arguments.len(), text),
    )
}

impl RoutingFixture {
    /// A list of these URLs, for the consumer `consumer://10.0.0.1/i?application=me`.
    pub(crate) fn new(urls: &[&str]) -> RoutingFixture {
        RoutingFixture {
            list: EndpointList::new(urls.iter().map(|url| endpoint(url)).collect(), urls.len()),
            consumer: ServiceUrl::parse("consumer://10.0.0.1/i?application=me").unwrap(),
        }
    }

    /// A list of `count` providers that differ only in their address.
    pub(crate) fn with_size(count: usize) -> RoutingFixture {
        RoutingFixture::with_addresses((0..count).map(nth_address))
    }

    /// A list of providers at these addresses.
    pub(crate) fn with_addresses(addresses: impl Iterator<Item = String>) -> RoutingFixture {
        let urls: Vec<String> = addresses.map(|address| format!("dubbo://{address}/i")).collect();
        RoutingFixture::new(&urls.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// The list indices of the endpoints that the load balancer picks for `calls`, one after the other.
    pub(crate) fn picked_indices(
        &self,
        balance: &dyn LoadBalance,
        calls: &[Invocation],
        now: EpochMillis,
    ) -> Vec<usize> {
        let mut random = fastrand::Rng::with_seed(9);
        let mut results: Vec<(&str, RouteResult)> = Vec::new();
        for call in calls {
            if !results.iter().any(|(method, _)| *method == call.method_name()) {
                results.push((
                    call.method_name(),
                    self.route(&RoutingCall::new(call, &self.consumer, now, 0)),
                ));
            }
        }
        let index = |invocation: &Invocation| {
            let call = RoutingCall::new(invocation, &self.consumer, now, random.u64(..));
            let result = results.iter().find(|(method, _)| *method == invocation.method_name());
            let subset = result.and_then(|(_, result)| result.subset(0)).unwrap();
            self.index_of(
                balance
                    .select(&call, &Candidates::from_subset(&self.list, subset))
                    .unwrap(),
            )
        };
        calls.iter().map(index).collect()
    }

    /// The list index of an endpoint.
    pub(crate) fn index_of(&self, endpoint: &Arc<Endpoint>) -> usize {
        let endpoints = self.list.endpoints();
        endpoints.iter().position(|one| Arc::ptr_eq(one, endpoint)).unwrap()
    }

    /// Counts how often each endpoint is picked for calls of `say()` without rules.
    pub(crate) fn pick_counts(&self, balance: &dyn LoadBalance, now: EpochMillis) -> Vec<usize> {
        let invocation = call_with("say", &[]);
        let mut random = fastrand::Rng::with_seed(7);
        let mut counts = vec![0; self.list.endpoints().len()];
        let result = self.route(&RoutingCall::new(&invocation, &self.consumer, now, 0));
        let subset = result.subset(0).unwrap();
        for _ in 0..PICKS {
            let call = RoutingCall::new(&invocation, &self.consumer, now, random.u64(..));
            let picked = balance
                .select(&call, &Candidates::from_subset(&self.list, subset))
                .unwrap();
            counts[self.index_of(picked)] += 1;
        }
        counts
    }

    /// The routing result without rules.
    pub(crate) fn route(&self, call: &RoutingCall<'_>) -> RouteResult {
        RouterChain::default()
            .route(&self.list, call, &mut RouteReport::disabled())
            .0
    }
}

/// The address of provider `number`.
pub(crate) fn nth_address(number: usize) -> String {
    format!("10.{}.{}.{}:20880", number >> 16, (number >> 8) & 255, number & 255)
}

/// Pearson's chi-squared statistic of `counts` against the `expected` shares. With two degrees of
/// freedom it stays below 13.8 with a probability of 0.999.
pub(crate) fn chi_square(counts: &[usize], expected: &[f64]) -> f64 {
    let total: f64 = expected.iter().sum();
    let picks: usize = counts.iter().sum();
    let of = |(count, share): (&usize, &f64)| {
        let expected = share / total * picks as f64;
        (*count as f64 - expected).powi(2) / expected
    };
    counts
        .iter()
        .zip(expected)
        .filter(|(_, share)| **share > 0.0)
        .map(of)
        .sum()
}
