//! Tests for all load balancers, and for those that use call statistics.

use std::collections::HashSet;
use std::time::Duration;

use super::*;
use crate::clock::EpochMillis;
use crate::testing::allocations::count_allocations;
use crate::testing::simulation::{answers, fails, simulate};
use crate::testing::{RoutingFixture, call_with, chi_square};

const NOW: EpochMillis = EpochMillis(10_000_000);

fn all() -> impl Iterator<Item = (&'static str, Arc<dyn LoadBalance>)> {
    LOAD_BALANCES.iter().map(|(name, make)| (*name, make()))
}

/// Load balancers that select idle providers by weight.
fn by_weight_when_idle() -> impl Iterator<Item = (&'static str, Arc<dyn LoadBalance>)> {
    all().filter(|(name, _)| !matches!(*name, "consistenthash" | "adaptive"))
}

/// Providers with different weights, one of them warming up, and their current weights.
fn weighted() -> (RoutingFixture, Vec<f64>) {
    let young = format!("dubbo://h:4/i?timestamp={}", NOW.0 - 60_000);
    let urls = [
        "dubbo://h:1/i?weight=5",
        "dubbo://h:2/i?weight=20&say.weight=7",
        "dubbo://h:3/i?weight=0",
        &young,
    ];
    (RoutingFixture::new(&urls), vec![5.0, 7.0, 0.0, 10.0])
}

#[test]
fn idle_providers_are_selected_by_weight_even_during_warm_up() {
    for (name, balance) in by_weight_when_idle() {
        let (lab, weights) = weighted();
        let counts = lab.pick_counts(&*balance, NOW);
        assert_eq!(counts[2], 0, "{name}: weight 0 beside others");
        assert!(chi_square(&counts, &weights) < 16.3, "{name}: {counts:?}");
        let settled = RoutingFixture::new(&[
            "dubbo://h:1/i?weight=3",
            "dubbo://h:2/i?weight=1",
            "dubbo://h:3/i?weight=0",
        ]);
        let counts = settled.pick_counts(&*balance, NOW);
        assert!(chi_square(&counts, &[3.0, 1.0, 0.0]) < 10.9, "{name}: {counts:?}");
        assert_eq!(counts[2], 0, "{name}: weight 0 beside others");
    }
}

#[test]
fn adaptive_selects_by_weight_if_both_providers_are_idle() {
    let lab = RoutingFixture::new(&["dubbo://h:1/i?weight=30", "dubbo://h:2/i?weight=10"]);
    let counts = lab.pick_counts(&AdaptiveLoadBalance, NOW);
    assert!(chi_square(&counts, &[3.0, 1.0]) < 10.9, "{counts:?}");
}

#[test]
fn shares_match_the_observed_picks() {
    for (name, balance) in all().filter(|(name, _)| *name != "consistenthash") {
        let (lab, _) = weighted();
        let invocation = call_with("say", &[]);
        let call = RoutingCall::new(&invocation, &lab.consumer, NOW, 0);
        // One provider is busy, and one has just failed.
        let busy = lab.list.endpoints()[0].statistics().method("say");
        let failing = lab.list.endpoints()[1].statistics().method("say");
        if name != "roundrobin" {
            std::mem::forget(busy.start_call(NOW));
            failing.start_call(NOW).finish(false, Duration::ZERO, NOW);
        }
        let plan = lab.route(&call);
        let candidates = Candidates::from_subset(&lab.list, plan.subset(0).unwrap());
        let shares = balance.shares(&call, &candidates).unwrap();
        assert!((shares.iter().sum::<f64>() - 1.0).abs() < 1e-9, "{name}: {shares:?}");
        let counts = lab.pick_counts(&*balance, NOW);
        for (share, count) in shares.iter().zip(&counts) {
            assert!(*share > 0.0 || *count == 0, "{name}: {shares:?} {counts:?}");
        }
        let possible = shares.iter().filter(|share| **share > 0.0).count();
        assert!(
            possible == 1 || chi_square(&counts, &shares) < 16.3,
            "{name}: {shares:?} {counts:?}"
        );
    }
}

#[test]
fn a_provider_is_selected_even_if_all_weights_are_zero() {
    for (name, balance) in all() {
        let lab = RoutingFixture::new(&["dubbo://h:1/i?weight=0", "dubbo://h:2/i?weight=0"]);
        let counts = lab.pick_counts(&*balance, NOW);
        match name {
            "roundrobin" | "consistenthash" => assert!(counts.contains(&0), "{name}: {counts:?}"),
            _ => assert!(chi_square(&counts, &[1.0, 1.0]) < 10.9, "{name}: {counts:?}"),
        }
    }
}

#[test]
fn only_candidates_are_selected() {
    let lab = RoutingFixture::with_addresses((0..40).map(crate::testing::nth_address));
    let mut rng = fastrand::Rng::with_seed(3);
    for (name, balance) in all() {
        for round in 0..400 {
            let argument = rng.u32(..).to_string();
            let invocation = call_with(if round % 3 == 0 { "say" } else { "hear" }, &[&argument]);
            let call = RoutingCall::new(&invocation, &lab.consumer, NOW, rng.u64(..));
            let plan = lab.route(&call);
            let mut candidates = Candidates::from_subset(&lab.list, plan.subset(0).unwrap());
            let kept: HashSet<u16> = (0..rng.u16(0..40)).map(|_| rng.u16(0..40)).collect();
            let place = |endpoint: &Arc<Endpoint>| lab.index_of(endpoint) as u16;
            candidates.retain(|endpoint| kept.contains(&place(endpoint)));
            match balance.select(&call, &candidates) {
                Some(picked) => assert!(kept.contains(&place(picked)), "{name}"),
                None => assert!(kept.is_empty(), "{name}"),
            }
        }
    }
}

#[test]
fn picks_from_a_complete_routing_result_allocate_nothing() {
    for count in [3, 200] {
        for (name, balance) in all() {
            let lab = RoutingFixture::with_size(count);
            let invocation = call_with("say", &["x"]);
            let plan = lab.route(&RoutingCall::new(&invocation, &lab.consumer, NOW, 0));
            let candidates = Candidates::from_subset(&lab.list, plan.subset(0).unwrap());
            let pick = |chance| {
                let call = RoutingCall::new(&invocation, &lab.consumer, NOW, chance);
                assert!(balance.select(&call, &candidates).is_some());
            };
            (0..3).for_each(pick);
            assert_eq!(count_allocations(|| (0..1_000).for_each(pick)), 0, "{name} of {count}");
        }
    }
}

#[test]
fn concurrent_picks_are_balanced() {
    const EACH: usize = 5_000;
    for (name, balance) in all().filter(|(name, _)| *name != "consistenthash") {
        let lab = RoutingFixture::new(&["dubbo://h:1/i", "dubbo://h:2/i", "dubbo://h:3/i"]);
        let invocation = call_with("say", &[]);
        let plan = lab.route(&RoutingCall::new(&invocation, &lab.consumer, NOW, 0));
        let plan = &plan;
        let counts = std::thread::scope(|scope| {
            let thread = |seed| {
                let (lab, balance, invocation) = (&lab, &balance, &invocation);
                scope.spawn(move || {
                    let mut counts = vec![0_usize; 3];
                    let mut chance = fastrand::Rng::with_seed(seed);
                    let candidates = Candidates::from_subset(&lab.list, plan.subset(0).unwrap());
                    for _ in 0..EACH {
                        let call = RoutingCall::new(invocation, &lab.consumer, NOW, chance.u64(..));
                        let picked = balance.select(&call, &candidates).unwrap();
                        picked
                            .statistics()
                            .method("say")
                            .start_call(NOW)
                            .finish(true, Duration::from_millis(1), NOW);
                        counts[lab.index_of(picked)] += 1;
                    }
                    counts
                })
            };
            let threads: Vec<_> = (0..8).map(thread).collect();
            let of_threads = threads.into_iter().map(|thread| thread.join().unwrap());
            of_threads.reduce(|sum, counts| sum.iter().zip(&counts).map(|(one, other)| one + other).collect())
        });
        let counts = counts.unwrap();
        assert_eq!(counts.iter().sum::<usize>(), 8 * EACH, "{name}");
        // If a thread is descheduled during a call, its provider stays busy and the other threads avoid
        // it.
        let least = if name == "roundrobin" { 8 * EACH / 3 } else { EACH / 10 };
        assert!(counts.iter().all(|count| *count >= least), "{name}: {counts:?}");
    }
    let lab = RoutingFixture::with_size(3);
    for endpoint in lab.list.endpoints() {
        assert_eq!(endpoint.statistics().method("say").active(), 0);
    }
}

#[test]
fn a_slow_provider_gets_fewer_calls() {
    for name in ["leastactive", "shortestresponse", "p2c", "adaptive"] {
        let balance = LoadBalancers::new().get(name);
        let counts = simulate(
            &RoutingFixture::with_size(4),
            &[answers(10), answers(10), answers(10), answers(200)],
            &*balance,
            60,
        );
        let total: usize = counts.iter().sum();
        assert!(counts[3] * 16 < total, "{name}: {counts:?}");
        assert!(counts[3] > 0, "{name}: it still gets calls: {counts:?}");
        for quick in &counts[..3] {
            assert!(quick * 5 > total, "{name}: {counts:?}");
        }
    }
}

#[test]
fn a_provider_that_fails_fast_does_not_attract_calls() {
    for name in ["leastactive", "shortestresponse", "p2c", "adaptive"] {
        for failure in [fails(0), fails(1), fails(30)] {
            let balance = LoadBalancers::new().get(name);
            let counts = simulate(
                &RoutingFixture::with_size(4),
                &[answers(20), answers(20), failure, answers(20)],
                &*balance,
                60,
            );
            let total: usize = counts.iter().sum();
            assert!(counts[2] * 50 < total, "{name} {failure:?}: {counts:?}");
            assert!(counts[2] > 3, "{name}: it still gets calls: {counts:?}");
        }
    }
}

#[test]
fn if_all_providers_fail_all_are_called() {
    for name in ["leastactive", "shortestresponse", "p2c", "adaptive"] {
        let balance = LoadBalancers::new().get(name);
        let counts = simulate(&RoutingFixture::with_size(3), &[fails(5); 3], &*balance, 10);
        assert!(counts.iter().all(|count| *count > 1_000), "{name}: {counts:?}");
    }
}

#[test]
fn ties_are_resolved_by_weight() {
    for balance in [
        &LeastActiveLoadBalance as &dyn LoadBalance,
        &ShortestResponseLoadBalance::default(),
    ] {
        let lab = RoutingFixture::new(&[
            "dubbo://h:1/i?weight=10",
            "dubbo://h:2/i?weight=90",
            "dubbo://h:3/i?weight=30",
        ]);
        let busy = lab.list.endpoints()[1].statistics().method("say");
        let _begun = busy.start_call(NOW);
        let counts = lab.pick_counts(balance, NOW);
        assert_eq!(counts[1], 0);
        assert!(chi_square(&counts, &[1.0, 0.0, 3.0]) < 10.9, "{counts:?}");
    }
}

#[test]
fn shortest_response_multiplies_the_average_by_the_running_calls() {
    let lab = RoutingFixture::with_size(2);
    let [quick, slow] = [0, 1].map(|place| lab.list.endpoints()[place].statistics().method("say"));
    quick.start_call(NOW).finish(true, Duration::from_millis(10), NOW);
    slow.start_call(NOW).finish(true, Duration::from_millis(25), NOW);
    let calls = [call_with("say", &[])];
    let pick = || lab.picked_indices(&ShortestResponseLoadBalance::default(), &calls, NOW);
    assert_eq!(pick(), [0]);
    let waiting = [quick.start_call(NOW), quick.start_call(NOW)];
    assert_eq!(pick(), [1], "3 × 10 ms against 25 ms");
    drop(waiting);
    assert_eq!(pick(), [0]);
}

#[test]
fn adaptive_avoids_a_host_that_reports_high_load() {
    let lab = RoutingFixture::with_size(2);
    for (place, said) in [(0, 95.0), (1, 20.0)] {
        let statistics = lab.list.endpoints()[place].statistics();
        statistics.set_reported_load(said);
        statistics
            .method("say")
            .start_call(NOW)
            .finish(true, Duration::from_millis(9), NOW);
    }
    let counts = lab.pick_counts(&AdaptiveLoadBalance, NOW);
    assert_eq!(counts[0], 0);
    let later = EpochMillis(NOW.0 + 2_001);
    assert!(
        lab.pick_counts(&AdaptiveLoadBalance, later)[0] > 0,
        "after twice the timeout it gets a call again"
    );
}

#[test]
fn aliases_of_dubbo_go_are_resolved() {
    let balances = LoadBalancers::new();
    assert!(ALIASES.iter().all(|(alias, _)| balances.is_known(alias)));
    let (go, java) = (balances.get("consistenthashing"), balances.get("consistenthash"));
    assert!(Arc::ptr_eq(&go, &java));
    assert!(!balances.is_known("consistent"));
}

#[test]
fn an_unknown_name_uses_the_random_of_the_program() {
    let own: Arc<dyn LoadBalance> = Arc::new(LeastActiveLoadBalance);
    let balancers = LoadBalancers::new().with("random", Arc::clone(&own));
    assert!(Arc::ptr_eq(&balancers.get("nonsense"), &own));
}
