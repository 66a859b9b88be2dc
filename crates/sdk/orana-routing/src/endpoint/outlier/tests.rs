//! Tests which endpoints are ejected, for how long, and how many at most.

use super::*;
use crate::testing::invokers::url;

const SECOND: Duration = Duration::from_secs(1);

fn fleet(size: usize, now: Instant) -> Vec<OutlierRecord> {
    (0..size).map(|_| OutlierRecord::new(now)).collect()
}

fn fail(detector: &OutlierDetector, fleet: &[OutlierRecord], index: usize, times: u32, now: Instant) -> bool {
    (0..times).any(|_| detector.record(&fleet[index], CallOutcome::Network, now, || fleet))
}

#[test]
fn consecutive_failures_eject_and_a_success_resets_the_count() {
    let now = Instant::now();
    let (detector, fleet) = (OutlierDetector::new(OutlierSettings::default(), now), fleet(4, now));
    assert!(!fail(&detector, &fleet, 0, 4, now));
    detector.record(&fleet[0], CallOutcome::Business, now, || &fleet);
    assert!(!fail(&detector, &fleet, 0, 4, now));
    detector.record(&fleet[0], CallOutcome::Limit, now, || &fleet);
    assert!(
        fail(&detector, &fleet, 0, 1, now),
        "a neutral result does not reset the count"
    );
    assert!(fleet[0].is_ejected(now) && fleet[0].is_ejected(now + 29 * SECOND));
    assert!(!fleet[0].is_ejected(now + 30 * SECOND));
}

#[test]
fn the_maximum_percentage_is_respected_and_one_endpoint_remains() {
    let now = Instant::now();
    for (size, percent, expected) in [
        (10, 50, 5),
        (3, 50, 1),
        (1, 100, 0),
        (2, 100, 1),
        (10, 0, 0),
        (9, 10, 0),
    ] {
        let settings = OutlierSettings {
            max_ejection_percent: percent,
            ..OutlierSettings::default()
        };
        let (detector, fleet) = (OutlierDetector::new(settings, now), fleet(size, now));
        let ejected = (0..size)
            .filter(|index| fail(&detector, &fleet, *index, 20, now))
            .count();
        assert_eq!(ejected, expected, "{percent} percent of {size}");
    }
}

#[test]
fn concurrent_ejections_do_not_exceed_the_maximum() {
    let now = Instant::now();
    let (detector, fleet) = (OutlierDetector::new(OutlierSettings::default(), now), fleet(8, now));
    std::thread::scope(|scope| {
        for index in 0..8 {
            let (detector, fleet) = (&detector, &fleet);
            scope.spawn(move || fail(detector, fleet, index, 1_000, now));
        }
    });
    assert_eq!(fleet.iter().filter(|record| record.is_ejected(now)).count(), 4);
}

#[test]
fn ejection_times_double_up_to_the_maximum_and_shrink_again() {
    let mut now = Instant::now();
    let (detector, fleet) = (OutlierDetector::new(OutlierSettings::default(), now), fleet(3, now));
    for seconds in [30, 60, 120, 240, 300, 300] {
        assert!(fail(&detector, &fleet, 0, 5, now));
        now += Duration::from_secs(seconds);
        assert!(
            fleet[0].is_ejected(now - SECOND) && !fleet[0].is_ejected(now),
            "{seconds}"
        );
    }
    let all: Vec<_> = fleet.iter().collect();
    (0..6).for_each(|_| assert_eq!(detector.sweep(&all, now), 0));
    assert_eq!(fleet[0].ejections.load(Ordering::Relaxed), 0);
    fail(&detector, &fleet, 0, 5, now);
    assert!(!fleet[0].is_ejected(now + 30 * SECOND));
}

#[test]
fn a_success_rate_far_below_the_mean_ejects() {
    let now = Instant::now();
    let settings = OutlierSettings {
        consecutive_failures: 0,
        ..OutlierSettings::default()
    };
    let (detector, fleet) = (OutlierDetector::new(settings, now), fleet(10, now));
    for (index, record) in fleet.iter().enumerate() {
        for call in 0..200 {
            let bad = index == 7 && call % 2 == 0;
            let outcome = if bad {
                CallOutcome::Timeout
            } else {
                CallOutcome::Success
            };
            detector.record(record, outcome, now, || &fleet);
        }
    }
    let all: Vec<_> = fleet.iter().collect();
    assert!(!detector.sweep_due(now + 9 * SECOND));
    assert!(detector.sweep_due(now + 10 * SECOND) && !detector.sweep_due(now + 10 * SECOND));
    assert_eq!(detector.sweep(&all, now), 1);
    assert!(fleet[7].is_ejected(now));
    assert_eq!(
        detector.sweep(&all, now + 10 * SECOND),
        0,
        "an interval without calls ejects nothing"
    );
}

#[test]
fn success_rates_need_enough_endpoints_and_calls() {
    let now = Instant::now();
    let settings = OutlierSettings {
        consecutive_failures: 0,
        ..OutlierSettings::default()
    };
    for (size, calls) in [(4, 200), (10, 50)] {
        let (detector, fleet) = (OutlierDetector::new(settings.clone(), now), fleet(size, now));
        for (index, record) in fleet.iter().enumerate() {
            let outcome = if index == 0 {
                CallOutcome::Network
            } else {
                CallOutcome::Success
            };
            (0..calls).for_each(|_| {
                detector.record(record, outcome, now, || &fleet);
            });
        }
        assert_eq!(detector.sweep(&fleet.iter().collect::<Vec<_>>(), now), 0);
    }
}

#[test]
fn settings_are_read_from_the_url() {
    assert_eq!(OutlierSettings::from_url(&url("outlier=false")), None);
    let settings = OutlierSettings::from_url(&url("outlier=true&outlier.percent=250&outlier.ejection=5")).unwrap();
    assert_eq!(
        (settings.max_ejection_percent, settings.base_ejection_time),
        (100, Duration::from_millis(5))
    );
}
