//! Tests when a circuit breaker opens, admits probe calls, and closes.

use super::*;

const QUICK: Duration = Duration::from_millis(1);

fn settings() -> BreakerSettings {
    BreakerSettings {
        window: WindowSize::Calls(10),
        minimum_calls: 4,
        slow_call_time: Duration::from_secs(1),
        probes: 2,
        ..BreakerSettings::default()
    }
}

fn call(breaker: &mut CircuitBreaker, decision: HealthSignal, took: Duration, now: Instant) {
    let session_token = breaker.try_acquire(now).unwrap();
    breaker.record(session_token, decision, took, now);
}

/// A breaker that has just opened.
fn opened(now: Instant) -> CircuitBreaker {
    let mut breaker = CircuitBreaker::new(settings(), now);
    (0..4).for_each(|_| call(&mut breaker, HealthSignal::Faulty, QUICK, now));
    assert!(matches!(breaker.state(), BreakerState::Open { .. }));
    breaker
}

#[test]
fn it_opens_at_the_failure_rate_after_the_minimum_number_of_calls() {
    let now = Instant::now();
    let mut breaker = CircuitBreaker::new(settings(), now);
    (0..3).for_each(|_| call(&mut breaker, HealthSignal::Faulty, QUICK, now));
    assert_eq!(breaker.state(), BreakerState::Closed, "too few calls");
    let mut breaker = CircuitBreaker::new(settings(), now);
    for _ in 0..20 {
        call(&mut breaker, HealthSignal::Healthy, QUICK, now);
        call(&mut breaker, HealthSignal::Healthy, QUICK, now);
        call(&mut breaker, HealthSignal::Faulty, QUICK, now);
    }
    assert_eq!(
        breaker.state(),
        BreakerState::Closed,
        "33 % is below the threshold of 50 %"
    );
    (0..3).for_each(|_| {
        if breaker.admits(now) {
            call(&mut breaker, HealthSignal::Faulty, QUICK, now);
        }
    });
    let until = now + settings().open_duration;
    assert_eq!(breaker.state(), BreakerState::Open { until });
    assert!(!breaker.admits(now) && breaker.try_acquire(now).is_none());
}

#[test]
fn slow_calls_open_it() {
    let now = Instant::now();
    let slow_settings = BreakerSettings {
        slow_percent: 50,
        ..settings()
    };
    let mut breaker = CircuitBreaker::new(slow_settings, now);
    let slow = Duration::from_secs(1);
    for took in [QUICK, slow, QUICK, slow] {
        call(&mut breaker, HealthSignal::Healthy, took, now);
    }
    assert!(matches!(breaker.state(), BreakerState::Open { .. }));
}

#[test]
fn successful_probes_close_it() {
    let now = Instant::now();
    let mut breaker = opened(now);
    let later = now + settings().open_duration;
    assert!(!breaker.admits(later - QUICK));
    let (first, second) = (breaker.try_acquire(later).unwrap(), breaker.try_acquire(later).unwrap());
    assert_eq!(breaker.state(), BreakerState::HalfOpen);
    assert!(breaker.try_acquire(later).is_none() && !breaker.admits(later));
    breaker.record(first, HealthSignal::Healthy, QUICK, later);
    assert!(!breaker.admits(later), "a finished probe still counts");
    breaker.record(second, HealthSignal::Healthy, QUICK, later);
    assert_eq!(breaker.state(), BreakerState::Closed);
}

#[test]
fn failed_probes_open_it_again() {
    let now = Instant::now();
    let mut breaker = opened(now);
    let later = now + settings().open_duration;
    let (first, second) = (breaker.try_acquire(later).unwrap(), breaker.try_acquire(later).unwrap());
    breaker.record(first, HealthSignal::Healthy, QUICK, later);
    breaker.record(second, HealthSignal::Faulty, QUICK, later);
    let until = later + settings().open_duration;
    assert_eq!(breaker.state(), BreakerState::Open { until });
}

#[test]
fn a_cancelled_or_neutral_probe_can_be_repeated() {
    let now = Instant::now();
    let mut breaker = opened(now);
    let later = now + settings().open_duration;
    let (first, second) = (breaker.try_acquire(later).unwrap(), breaker.try_acquire(later).unwrap());
    breaker.release(first);
    breaker.record(second, HealthSignal::Neutral, QUICK, later);
    assert!(breaker.try_acquire(later).is_some() && breaker.try_acquire(later).is_some());
    assert!(breaker.try_acquire(later).is_none());
}

#[test]
fn results_of_calls_from_an_earlier_state_are_ignored() {
    let now = Instant::now();
    let mut breaker = CircuitBreaker::new(settings(), now);
    let old: Vec<_> = (0..20).map(|_| breaker.try_acquire(now).unwrap()).collect();
    (0..4).for_each(|_| call(&mut breaker, HealthSignal::Faulty, QUICK, now));
    let later = now + settings().open_duration;
    let probe = breaker.try_acquire(later).unwrap();
    old.iter()
        .for_each(|old| breaker.record(*old, HealthSignal::Faulty, QUICK, later));
    assert_eq!(breaker.state(), BreakerState::HalfOpen);
    breaker.record(probe, HealthSignal::Healthy, QUICK, later);
    call(&mut breaker, HealthSignal::Healthy, QUICK, later);
    assert_eq!(breaker.state(), BreakerState::Closed);
    old.iter()
        .for_each(|old| breaker.record(*old, HealthSignal::Faulty, QUICK, later));
    assert_eq!(breaker.state(), BreakerState::Closed);
}

#[test]
fn results_expire_in_a_window_by_time() {
    let now = Instant::now();
    let timed = BreakerSettings {
        window: WindowSize::Time(Duration::from_secs(10)),
        ..settings()
    };
    let mut breaker = CircuitBreaker::new(timed, now);
    (0..3).for_each(|_| call(&mut breaker, HealthSignal::Faulty, QUICK, now));
    let later = now + Duration::from_secs(11);
    (0..3).for_each(|_| call(&mut breaker, HealthSignal::Faulty, QUICK, later));
    assert_eq!(breaker.state(), BreakerState::Closed);
    call(&mut breaker, HealthSignal::Faulty, QUICK, later);
    assert!(matches!(breaker.state(), BreakerState::Open { .. }));
}

#[test]
fn new_settings_keep_the_state() {
    let now = Instant::now();
    let longer = BreakerSettings {
        open_duration: Duration::from_secs(60),
        ..settings()
    };
    let mut breaker = opened(now);
    let until = now + settings().open_duration;
    breaker.update_settings(longer, now);
    assert_eq!(breaker.state(), BreakerState::Open { until });
    let shorter = BreakerSettings {
        open_duration: Duration::from_secs(1),
        ..settings()
    };
    breaker.update_settings(shorter.clone(), now);
    let until = now + shorter.open_duration;
    assert_eq!(breaker.state(), BreakerState::Open { until });

    call(&mut breaker, HealthSignal::Healthy, QUICK, until);
    let one = BreakerSettings { probes: 1, ..shorter };
    breaker.update_settings(one, until);
    call(&mut breaker, HealthSignal::Healthy, QUICK, until);
    assert_eq!(
        breaker.state(),
        BreakerState::Closed,
        "the new settings need one probe only"
    );
}

#[test]
fn new_settings_with_the_same_window_keep_the_counted_calls() {
    let now = Instant::now();
    let mut breaker = CircuitBreaker::new(settings(), now);
    (0..3).for_each(|_| call(&mut breaker, HealthSignal::Faulty, QUICK, now));
    let other = BreakerSettings {
        probes: 9,
        ..settings()
    };
    breaker.update_settings(other, now);
    call(&mut breaker, HealthSignal::Faulty, QUICK, now);
    assert!(matches!(breaker.state(), BreakerState::Open { .. }));
}
