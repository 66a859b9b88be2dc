//! The order of picks, compared with a simple implementation of Dubbo's algorithm.

use std::time::{Duration, Instant};

use orana_core::Invocation;

use super::*;
use crate::clock::EpochMillis;
use crate::endpoint::tests::endpoint;
use crate::endpoint_list::EndpointList;
use crate::testing::{RoutingFixture, call_with};

const NOW: EpochMillis = EpochMillis(5_000_000);

fn calls(count: usize) -> Vec<Invocation> {
    vec![call_with("say", &[]); count]
}

/// Dubbo's algorithm, which scans all current weights with each pick.
fn naive(weights: &[i64], picks: usize) -> Vec<usize> {
    let mut numbers = vec![0; weights.len()];
    let pick = |_| {
        let mut best: Option<usize> = None;
        for place in 0..weights.len() {
            numbers[place] += weights[place];
            if weights[place] > 0 && best.is_none_or(|best| numbers[place] > numbers[best]) {
                best = Some(place);
            }
        }
        let best = best.unwrap_or(0);
        numbers[best] -= weights.iter().sum::<i64>();
        best
    };
    (0..picks).map(pick).collect()
}

fn weighted(weights: &[i64]) -> RoutingFixture {
    let url = |(port, weight)| format!("dubbo://h:{port}/i?weight={weight}");
    let urls: Vec<String> = (1..).zip(weights).map(url).collect();
    RoutingFixture::new(&urls.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn weights_five_one_one_give_a_a_b_a_c_a_a() {
    let lab = weighted(&[5, 1, 1]);
    let places = lab.picked_indices(&RoundRobinLoadBalance::default(), &calls(14), NOW);
    assert_eq!(places, [0, 0, 1, 0, 2, 0, 0, 0, 0, 1, 0, 2, 0, 0]);
}

#[test]
fn the_order_equals_a_full_scan_for_all_weights() {
    let mut rng = fastrand::Rng::with_seed(1);
    for _ in 0..200 {
        let weights: Vec<i64> = (0..rng.usize(2..9)).map(|_| rng.i64(0..6)).collect();
        let places = weighted(&weights).picked_indices(&RoundRobinLoadBalance::default(), &calls(60), NOW);
        assert_eq!(places, naive(&weights, 60), "{weights:?}");
    }
}

#[test]
fn a_single_candidate_does_not_advance_the_rotation() {
    let lab = weighted(&[1, 1]);
    let balance = RoundRobinLoadBalance::default();
    let invocation = call_with("say", &[]);
    let call = RoutingCall::new(&invocation, &lab.consumer, NOW, 0);
    let mut one = Candidates::all(&lab.list);
    one.retain(|endpoint| endpoint.url().port() == Some(1));
    for _ in 0..5 {
        balance.select(&call, &one);
    }
    assert_eq!(lab.picked_indices(&balance, &calls(2), NOW), [0, 1]);
}

#[test]
fn each_method_has_its_own_rotation() {
    let lab = weighted(&[1, 1]);
    let calls = ["say", "hear", "say", "hear"].map(|method| call_with(method, &[]));
    assert_eq!(
        lab.picked_indices(&RoundRobinLoadBalance::default(), &calls, NOW),
        [0, 0, 1, 1]
    );
}

#[test]
fn the_rotation_continues_when_the_list_changes() {
    let endpoints: Vec<_> = (1..=4).map(|port| endpoint(&format!("dubbo://h:{port}/i"))).collect();
    let lab = |places: &[usize]| RoutingFixture {
        list: EndpointList::new(places.iter().map(|place| Arc::clone(&endpoints[*place])).collect(), 4),
        ..weighted(&[1])
    };
    let balance = RoundRobinLoadBalance::default();
    assert_eq!(lab(&[0, 1, 2]).picked_indices(&balance, &calls(4), NOW), [0, 1, 2, 0]);
    // The provider that was picked last is still last.
    assert_eq!(lab(&[0, 1, 2]).picked_indices(&balance, &calls(2), NOW), [1, 2]);
    assert_eq!(lab(&[0, 1, 2]).picked_indices(&balance, &calls(1), NOW), [0]);
    assert_eq!(lab(&[0, 1, 2, 3]).picked_indices(&balance, &calls(4), NOW)[..2], [1, 2]);
    // After a change of the list, all providers still get the same number of calls.
    let mut counts = [0; 4];
    for place in lab(&[1, 2, 3]).picked_indices(&balance, &calls(300), NOW) {
        counts[place] += 1;
    }
    assert!(counts[..3].iter().all(|count| (98..=102).contains(count)), "{counts:?}");
}

#[test]
fn two_routing_results_of_one_method_share_the_rotation() {
    let lab = weighted(&[1, 1, 1, 1]);
    let balance = RoundRobinLoadBalance::default();
    let invocation = call_with("say", &[]);
    let plans = [0, 1].map(|_| lab.route(&RoutingCall::new(&invocation, &lab.consumer, NOW, 0)));
    let pick = |which: usize| {
        let call = RoutingCall::new(&invocation, &lab.consumer, NOW, 0);
        let candidates = Candidates::from_subset(&lab.list, plans[which].subset(0).unwrap());
        lab.index_of(balance.select(&call, &candidates).unwrap())
    };
    let places: Vec<usize> = [0, 0, 0, 1, 1, 1, 0, 1].into_iter().map(pick).collect();
    assert_eq!(places, [0, 1, 2, 3, 0, 1, 2, 3]);
}

#[test]
fn a_new_weight_starts_at_zero() {
    let statistics = Arc::default();
    let with = |weight: u32| {
        let base = weighted(&[1, 1]);
        let url = orana_core::ServiceUrl::parse(&format!("dubbo://h:1/i?weight={weight}")).unwrap();
        let invoker = Arc::clone(base.list.endpoints()[0].invoker());
        let changed = Arc::new(Endpoint::with_statistics(
            url.clone(),
            url,
            invoker,
            Arc::clone(&statistics),
        ));
        RoutingFixture {
            list: EndpointList::new(vec![changed, Arc::clone(&base.list.endpoints()[1])], 2),
            ..base
        }
    };
    let balance = RoundRobinLoadBalance::default();
    assert_eq!(with(1).picked_indices(&balance, &calls(1), NOW), [0]);
    assert_eq!(with(3).picked_indices(&balance, &calls(4), NOW), [0, 0, 1, 0]);
}

#[test]
fn rebasing_does_not_change_the_order() {
    let lab = weighted(&[7, 2, 1]);
    let places = lab.picked_indices(&RoundRobinLoadBalance::default(), &calls((1 << 12) + 50), NOW);
    let naive = naive(&[7, 2, 1], (1 << 12) + 50);
    assert_eq!(places[places.len() - 60..], naive[naive.len() - 60..]);
}

#[test]
fn ten_thousand_candidates_are_not_scanned() {
    let lab = RoutingFixture::with_size(10_000);
    let balance = RoundRobinLoadBalance::default();
    lab.picked_indices(&balance, &calls(2), NOW);
    let invocation = call_with("say", &[]);
    let call = RoutingCall::new(&invocation, &lab.consumer, NOW, 0);
    let plan = lab.route(&call);
    let candidates = Candidates::from_subset(&lab.list, plan.subset(0).unwrap());
    // A scan for each pick would take a billion steps, which is several minutes without optimization.
    let deadline = Instant::now() + Duration::from_secs(60);
    for pick in 0..100_000 {
        assert!(balance.select(&call, &candidates).is_some());
        assert!(Instant::now() < deadline, "only {pick} picks within a minute");
    }
}
