//! Each check accepts a correct history and rejects one with its violation.

use super::*;
use crate::chaos::history::{ConfigDelivery, LockHold, Note, ProviderId, RegisterHistory, View, ZnodeWrite};

const PROVIDER: ProviderId = 1;
const OTHER: ProviderId = 2;

fn at(seconds: u64) -> Time {
    Time::from_secs(seconds)
}

fn violated(history: &History) -> Vec<Guarantee> {
    Vec::from_iter(violations(history).iter().map(|violation| violation.guarantee))
}

/// A successful call to the other provider.
fn call(seconds: u64, listed: &[ProviderId]) -> Call {
    Call {
        at: at(seconds),
        stack: Stack::Alibaba,
        listed: listed.iter().copied().collect(),
        target: Some(OTHER),
        error: None,
    }
}

fn failed_call(seconds: u64, target: Option<ProviderId>) -> Call {
    Call {
        target,
        error: Some("connection refused".to_owned()),
        ..call(seconds, &[OTHER])
    }
}

fn history_of(life: ProviderLife, calls: Vec<Call>) -> History {
    History {
        providers: [(PROVIDER, life), (OTHER, ProviderLife::new(Stack::Alibaba))].into(),
        calls,
        ..History::default()
    }
}

/// Must leave the list by second 115.
fn killed_at_100() -> ProviderLife {
    ProviderLife {
        exit: Some(ProviderExit {
            at: at(100),
            kind: ExitKind::Killed,
        }),
        ..ProviderLife::new(Stack::Alibaba)
    }
}

fn survey(seconds: u64, view: Result<View, String>) -> Survey {
    Survey {
        at: at(seconds),
        running: [OTHER].into(),
        min_version: 5,
        views: [("a", view)].into(),
    }
}

fn view(listed: &[ProviderId], config_version: u64) -> Result<View, String> {
    Ok(View {
        listed: listed.iter().copied().collect(),
        config_version,
    })
}

#[test]
fn only_calls_to_a_provider_that_just_exited_may_fail() {
    for (seconds, target, expected) in [
        (99, Some(PROVIDER), &[][..]),
        (119, Some(PROVIDER), &[]),
        (80, Some(PROVIDER), &[Guarantee::Calls]),
        (121, Some(PROVIDER), &[Guarantee::Calls]),
        (101, Some(OTHER), &[Guarantee::Calls]),
        (101, None, &[Guarantee::Calls]),
    ] {
        let history = history_of(killed_at_100(), vec![failed_call(seconds, target)]);
        assert_eq!(violated(&history), expected, "{target:?} at {seconds}");
    }
}

#[test]
fn no_call_to_a_drained_provider_may_fail() {
    let life = ProviderLife {
        drain_started: Some(at(90)),
        ..killed_at_100()
    };
    let history = history_of(life, vec![failed_call(101, Some(PROVIDER))]);
    assert_eq!(violated(&history), [Guarantee::Calls]);
}

#[test]
fn a_provider_stays_listed_from_its_first_appearance_until_its_exit() {
    for (missing_at, expected) in [(10, &[][..]), (60, &[Guarantee::Liveness]), (101, &[])] {
        let mut calls = vec![call(50, &[PROVIDER, OTHER]), call(missing_at, &[OTHER])];
        calls.sort_by_key(|call| call.at);
        assert_eq!(violated(&history_of(killed_at_100(), calls)), expected, "{missing_at}");
    }
}

#[test]
fn a_fault_delays_a_removal_only_until_the_next_survey() {
    for (fault, listed_at, expected) in [
        (None, 114, &[][..]),
        (None, 116, &[Guarantee::Removal]),
        (Some(at(10)..at(20)), 116, &[Guarantee::Removal]),
        (Some(at(105)..at(110)), 149, &[]),
        (Some(at(105)..at(110)), 151, &[Guarantee::Removal]),
    ] {
        let history = History {
            registry_faults: Vec::from_iter(fault.clone()),
            surveys: vec![survey(150, view(&[OTHER], 5))],
            ..history_of(killed_at_100(), vec![call(listed_at, &[PROVIDER, OTHER])])
        };
        assert_eq!(violated(&history), expected, "{fault:?}, {listed_at}");
    }
}

#[test]
fn a_provider_is_neither_listed_nor_called_after_safe_to_stop() {
    let from_a_cache = Call {
        target: Some(PROVIDER),
        ..call(21, &[OTHER])
    };
    for (call, expected) in [
        (call(19, &[PROVIDER, OTHER]), &[][..]),
        (call(21, &[PROVIDER, OTHER]), &[Guarantee::Drain]),
        (from_a_cache, &[Guarantee::Drain]),
    ] {
        let life = ProviderLife {
            drain_started: Some(at(10)),
            safe_to_stop: Some(at(20)),
            ..ProviderLife::new(Stack::Alibaba)
        };
        assert_eq!(violated(&history_of(life, vec![call])), expected);
    }
}

#[test]
fn acknowledged_writes_are_stored_and_rejected_ones_are_not() {
    for (outcome, is_stored, expected) in [
        (WriteOutcome::Acknowledged, true, &[][..]),
        (WriteOutcome::Acknowledged, false, &[Guarantee::Durability]),
        (WriteOutcome::Rejected, true, &[Guarantee::Durability]),
        (WriteOutcome::Rejected, false, &[]),
        (WriteOutcome::Unknown, true, &[]),
        (WriteOutcome::Unknown, false, &[]),
    ] {
        let history = History {
            writes: vec![ZnodeWrite {
                at: at(1),
                number: 7,
                outcome,
            }],
            stored_znodes: [("a", BTreeSet::from_iter(is_stored.then_some(7)))].into(),
            ..History::default()
        };
        assert_eq!(violated(&history), expected, "{outcome:?}, {is_stored}");
    }
}

#[test]
fn lock_holds_do_not_overlap() {
    for (second_start, expected) in [(20, &[][..]), (19, &[Guarantee::Locks])] {
        let holds = [at(second_start)..at(30), at(10)..at(20)].map(|period| LockHold {
            client: format!("client-{period:?}"),
            period,
        });
        let history = History {
            lock_holds: holds.into(),
            ..History::default()
        };
        assert_eq!(violated(&history), expected);
    }
}

#[test]
fn a_listener_may_skip_versions_but_not_go_back() {
    for (versions, expected) in [([1, 4, 4], &[][..]), ([1, 4, 3], &[Guarantee::Configs])] {
        let history = History {
            config_deliveries: versions.map(|version| ConfigDelivery { at: at(1), version }).into(),
            ..History::default()
        };
        assert_eq!(violated(&history), expected);
    }
}

#[test]
fn every_view_has_the_running_providers_and_a_new_config() {
    for (view, expected) in [
        (view(&[OTHER], 6), &[][..]),
        (view(&[OTHER], 4), &[Guarantee::Convergence]),
        (view(&[], 6), &[Guarantee::Convergence]),
        (view(&[PROVIDER, OTHER], 6), &[Guarantee::Convergence]),
        (Err("unreachable".to_owned()), &[Guarantee::Convergence]),
    ] {
        let history = History {
            surveys: vec![survey(1, view)],
            ..History::default()
        };
        assert_eq!(violated(&history), expected, "{:?}", history.surveys);
    }
}

#[test]
fn a_failed_operation_is_a_violation() {
    let history = History {
        failed_operations: vec![Note {
            at: at(1),
            text: "the drain failed".to_owned(),
        }],
        ..History::default()
    };
    assert_eq!(violated(&history), [Guarantee::Operations]);
}

#[test]
fn a_member_stays_near_its_first_resource_usage() {
    let usage = |descriptors, threads, resident_mib| ResourceUsage {
        at: at(1),
        member: "a",
        descriptors,
        threads,
        resident_mib,
    };
    for (later, expected) in [
        (usage(45, 20, 150), &[][..]),
        (usage(60, 16, 100), &[Guarantee::Leaks]),
        (usage(40, 40, 100), &[Guarantee::Leaks]),
        (usage(40, 16, 300), &[Guarantee::Leaks]),
    ] {
        let history = History {
            resources: vec![usage(40, 16, 100), later],
            ..History::default()
        };
        assert_eq!(violated(&history), expected, "{later:?}");
    }
}

#[test]
fn a_register_needs_a_legal_history_with_successes_and_conflicts() {
    for (successes, conflicts, verdict, expected) in [
        (9, 1, "Ok", &[][..]),
        (9, 1, "Illegal", &[Guarantee::Linearizability]),
        (9, 1, "Unknown", &[Guarantee::Linearizability]),
        (0, 1, "Ok", &[Guarantee::Linearizability]),
        (9, 0, "Ok", &[Guarantee::Linearizability]),
    ] {
        let history = History {
            registers: vec![RegisterHistory {
                at: at(1),
                protocol: "nacos".to_owned(),
                successes,
                conflicts,
                unknown_outcomes: 0,
                verdict: verdict.to_owned(),
            }],
            ..History::default()
        };
        assert_eq!(violated(&history), expected);
    }
}
