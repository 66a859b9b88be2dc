//! The decisions of the reconciler, without I/O.

use super::*;

const RETRY: RetryPolicy = RetryPolicy {
    period: Duration::from_secs(5),
    times: None,
};
const DYNAMIC: ItemKind = ItemKind::Registration { dynamic: true };
const PERSISTENT: ItemKind = ItemKind::Registration { dynamic: false };

fn up(epoch: u64, now: Instant) -> Reconciler {
    let mut reconciler = Reconciler::new(16);
    reconciler.connection_changed(Some(epoch), now);
    reconciler
}

fn take(reconciler: &mut Reconciler, operation: ReconcileAction, now: Instant) -> ReconcileStep {
    let step = reconciler.next_step(now).expect("a step");
    assert_eq!(step.action, operation);
    step
}

fn publish(reconciler: &mut Reconciler, kind: ItemKind, now: Instant) -> (ItemId, ReconcileStep) {
    let key = reconciler.add(kind, RETRY, now);
    let step = take(reconciler, ReconcileAction::Register, now);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::Settled
    );
    (key, step)
}

#[test]
fn steps_start_when_the_registry_is_connected() {
    let now = Instant::now();
    let mut reconciler = Reconciler::new(16);
    reconciler.add(DYNAMIC, RETRY, now);
    reconciler.add(ItemKind::Watch, RETRY, now);
    assert_eq!((reconciler.next_step(now), reconciler.next_wakeup()), (None, None));
    reconciler.connection_changed(Some(1), now);
    take(&mut reconciler, ReconcileAction::Register, now);
    take(&mut reconciler, ReconcileAction::Watch, now);
    assert_eq!(reconciler.next_step(now), None);
}

#[test]
fn a_new_session_makes_everything_due_and_a_reconnect_nothing() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    publish(&mut reconciler, DYNAMIC, now);
    reconciler.connection_changed(None, now);
    reconciler.connection_changed(Some(1), now);
    assert_eq!(reconciler.next_step(now), None);
    reconciler.connection_changed(None, now);
    reconciler.connection_changed(Some(2), now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    assert_eq!(step.epoch, 2);
}

#[test]
fn a_failure_is_retried_after_the_period_with_jitter() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    reconciler.add(DYNAMIC, RETRY, now);
    for (chance, wait) in [(0.0, 4), (0.5, 5), (1.0, 6)] {
        let due = reconciler.next_wakeup().unwrap();
        let step = take(&mut reconciler, ReconcileAction::Register, due);
        let at = due + Duration::from_secs(wait);
        let StepDecision::RetryAt { at: told } = reconciler.step_finished(step, StepOutcome::Failed, due, chance)
        else {
            panic!("no retry");
        };
        assert!(told.duration_since(at).max(at.duration_since(told)) < Duration::from_millis(1));
        assert_eq!(reconciler.next_step(told - Duration::from_millis(1)), None);
        assert_eq!(reconciler.next_wakeup(), Some(told));
    }
}

#[test]
fn a_limited_number_of_retries_ends_until_the_next_session() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let retry = RetryPolicy {
        times: Some(1),
        ..RETRY
    };
    reconciler.add(DYNAMIC, retry, now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    let StepDecision::RetryAt { at } = reconciler.step_finished(step, StepOutcome::Failed, now, 0.0) else {
        panic!("no retry");
    };
    let step = take(&mut reconciler, ReconcileAction::Register, at);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Failed, at, 0.0),
        StepDecision::GivenUp
    );
    reconciler.connection_changed(None, at);
    reconciler.connection_changed(Some(1), at);
    assert_eq!(reconciler.next_step(at + Duration::from_secs(3600)), None);
    reconciler.connection_changed(None, at);
    reconciler.connection_changed(Some(2), at);
    take(&mut reconciler, ReconcileAction::Register, at);
}

#[test]
fn an_impossible_step_is_not_retried() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    reconciler.add(DYNAMIC, RETRY, now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Impossible, now, 0.0),
        StepDecision::GivenUp
    );
    assert_eq!(reconciler.next_wakeup(), None);
}

#[test]
fn a_step_that_failed_with_the_connection_is_repeated_after_the_reconnect() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    reconciler.add(DYNAMIC, RETRY, now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    reconciler.connection_changed(None, now);
    reconciler.step_finished(step, StepOutcome::Failed, now, 0.5);
    let soon = now + Duration::from_millis(10);
    reconciler.connection_changed(Some(1), soon);
    take(&mut reconciler, ReconcileAction::Register, soon);
}

#[test]
fn one_step_per_item_runs_at_a_time_and_the_last_request_wins() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let key = reconciler.add(DYNAMIC, RETRY, now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    assert!(!reconciler.release(key, now));
    reconciler.restore(key, now);
    assert!(!reconciler.release(key, now));
    assert_eq!(reconciler.next_step(now), None);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::RetryAt { at: now }
    );
    let step = take(&mut reconciler, ReconcileAction::Unregister, now);
    reconciler.restore(key, now);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::RetryAt { at: now }
    );
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::Settled
    );
}

#[test]
fn a_url_that_may_be_registered_is_unregistered() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let key = reconciler.add(DYNAMIC, RETRY, now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    reconciler.step_finished(step, StepOutcome::Failed, now, 0.5);
    assert!(!reconciler.release(key, now));
    let step = take(&mut reconciler, ReconcileAction::Unregister, now);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::Removed
    );
    assert!(reconciler.items.is_empty() && reconciler.due.is_empty());
}

#[test]
fn a_failed_unregistration_is_retried() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let (key, _) = publish(&mut reconciler, DYNAMIC, now);
    reconciler.release(key, now);
    let step = take(&mut reconciler, ReconcileAction::Unregister, now);
    let StepDecision::RetryAt { at } = reconciler.step_finished(step, StepOutcome::Failed, now, 0.5) else {
        panic!("no retry");
    };
    assert_eq!(reconciler.next_step(now), None);
    take(&mut reconciler, ReconcileAction::Unregister, at);
}

#[test]
fn a_new_session_unregisters_only_persistent_urls() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let (dynamic, _) = publish(&mut reconciler, DYNAMIC, now);
    let (persistent, _) = publish(&mut reconciler, PERSISTENT, now);
    reconciler.connection_changed(None, now);
    assert!(!reconciler.release(dynamic, now) && !reconciler.release(persistent, now));
    reconciler.connection_changed(Some(2), now);
    let step = take(&mut reconciler, ReconcileAction::Unregister, now);
    assert_eq!(step.item, persistent);
    assert_eq!(reconciler.next_step(now), None);
    assert_eq!(reconciler.take_removed(), [dynamic]);
    assert_eq!(reconciler.items.len(), 1);
}

#[test]
fn a_url_registered_by_a_step_of_the_old_session_is_registered_again_in_the_new_one() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    reconciler.add(DYNAMIC, RETRY, now);
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    reconciler.connection_changed(Some(2), now);
    assert_eq!(reconciler.next_step(now), None);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::RetryAt { at: now }
    );
    assert_eq!(take(&mut reconciler, ReconcileAction::Register, now).epoch, 2);
}

#[test]
fn a_watch_of_the_old_session_is_not_waited_for() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let key = reconciler.add(ItemKind::Watch, RETRY, now);
    let old = take(&mut reconciler, ReconcileAction::Watch, now);
    reconciler.connection_changed(Some(2), now);
    let new = take(&mut reconciler, ReconcileAction::Watch, now);
    assert_eq!(
        reconciler.step_finished(old, StepOutcome::Failed, now, 0.5),
        StepDecision::Stale
    );
    assert_eq!(
        reconciler.step_finished(new, StepOutcome::Succeeded, now, 0.5),
        StepDecision::Settled
    );
    assert!(reconciler.is_settled());
    assert!(reconciler.release(key, now));
    assert_eq!(reconciler.running, 0);
}

#[test]
fn an_ended_watch_is_restarted_and_a_short_one_only_after_a_delay() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    reconciler.add(ItemKind::Watch, RETRY, now);
    let step = take(&mut reconciler, ReconcileAction::Watch, now);
    reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5);
    assert_eq!(
        reconciler.stream_closed(step, true, now, 0.5),
        StepDecision::RetryAt { at: now }
    );
    assert_eq!(reconciler.stream_closed(step, true, now, 0.5), StepDecision::Stale);
    let step = take(&mut reconciler, ReconcileAction::Watch, now);
    reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5);
    reconciler.stream_closed(step, false, now, 0.5);
    assert_eq!(reconciler.next_step(now + Duration::from_secs(4)), None);
    take(&mut reconciler, ReconcileAction::Watch, now + Duration::from_secs(6));
}

#[test]
fn a_watch_that_ended_with_its_session_is_restarted_immediately() {
    let now = Instant::now();
    let mut reconciler = Reconciler::new(1);
    reconciler.connection_changed(Some(1), now);
    let mut step = || {
        reconciler.add(ItemKind::Watch, RETRY, now);
        let step = take(&mut reconciler, ReconcileAction::Watch, now);
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5);
        step
    };
    let streams = [step(), step()];
    reconciler.connection_changed(Some(2), now);
    // At most one watch can start at a time, so the stream of the other one ends while it is due.
    let first = take(&mut reconciler, ReconcileAction::Watch, now);
    for stream in streams {
        reconciler.stream_closed(stream, false, now, 0.5);
    }
    reconciler.step_finished(first, StepOutcome::Succeeded, now, 0.5);
    take(&mut reconciler, ReconcileAction::Watch, now);
}

#[test]
fn no_more_steps_run_than_the_limit_allows() {
    let now = Instant::now();
    let mut reconciler = Reconciler::new(2);
    reconciler.connection_changed(Some(1), now);
    for _ in 0..3 {
        reconciler.add(DYNAMIC, RETRY, now);
    }
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    take(&mut reconciler, ReconcileAction::Register, now);
    assert_eq!((reconciler.next_step(now), reconciler.next_wakeup()), (None, None));
    reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5);
    take(&mut reconciler, ReconcileAction::Register, now);
}

/// A registry with random failures and lost sessions, and a program that changes its registrations
/// randomly. At the end, the registry must contain exactly the desired state.
#[test]
fn the_desired_state_is_reached_after_any_sequence_of_failures() {
    for seed in 0..300 {
        let mut chance = fastrand::Rng::with_seed(seed);
        let mut now = Instant::now();
        let mut reconciler = Reconciler::new(3);
        let mut epoch = 1;
        let mut held: HashMap<ItemId, bool> = HashMap::new();
        let mut wanted: Vec<(ItemId, bool, bool)> = Vec::new();
        let mut under_way: Vec<ReconcileStep> = Vec::new();
        reconciler.connection_changed(Some(epoch), now);
        for round in 0..400 {
            let calm = round > 300;
            now += Duration::from_millis(chance.u64(0..if calm { 10_000 } else { 2_000 }));
            match chance.u8(0..if calm { 1 } else { 8 }) {
                1 => {
                    let dynamic = chance.bool();
                    let key = reconciler.add(ItemKind::Registration { dynamic }, RETRY, now);
                    wanted.push((key, dynamic, true));
                }
                2 | 3 if !wanted.is_empty() => {
                    let index = chance.usize(0..wanted.len());
                    let (key, _, on) = &mut wanted[index];
                    if *on {
                        *on = false;
                        reconciler.release(*key, now);
                    } else if reconciler.items.contains_key(key) {
                        *on = true;
                        reconciler.restore(*key, now);
                    }
                }
                4 => reconciler.connection_changed(None, now),
                5 => {
                    // The session is lost together with all dynamic URLs.
                    epoch += 1;
                    for (key, dynamic, _) in &wanted {
                        if *dynamic {
                            held.insert(*key, false);
                        }
                    }
                    reconciler.connection_changed(Some(epoch), now);
                }
                _ => reconciler.connection_changed(Some(epoch), now),
            }
            while let Some(step) = reconciler.next_step(now) {
                under_way.push(step);
            }
            while !under_way.is_empty() && (calm || chance.bool()) {
                let step = under_way.swap_remove(chance.usize(0..under_way.len()));
                let works = calm || chance.bool();
                // A step that reports a failure may have been executed, unless its session has ended.
                if step.epoch == epoch && (works || chance.bool()) {
                    held.insert(step.item, step.action == ReconcileAction::Register);
                }
                let works = works && step.epoch == epoch;
                let outcome = if works {
                    StepOutcome::Succeeded
                } else {
                    StepOutcome::Failed
                };
                reconciler.step_finished(step, outcome, now, chance.f64());
                while let Some(step) = reconciler.next_step(now) {
                    under_way.push(step);
                }
            }
        }
        assert!(reconciler.is_settled(), "seed {seed}");
        for (key, _, on) in wanted {
            assert_eq!(held.get(&key).copied().unwrap_or(false), on, "seed {seed}, {key:?}");
        }
    }
}

#[test]
fn a_url_restored_before_its_unregistration_is_registered_again() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let (key, _) = publish(&mut reconciler, DYNAMIC, now);
    assert!(!reconciler.release(key, now));
    reconciler.restore(key, now);
    assert!(!reconciler.is_settled());
    let step = take(&mut reconciler, ReconcileAction::Register, now);
    assert_eq!(
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5),
        StepDecision::Settled
    );
}

#[test]
fn a_url_restored_after_a_failed_unregistration_is_registered_again() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let (key, _) = publish(&mut reconciler, DYNAMIC, now);
    reconciler.release(key, now);
    let step = take(&mut reconciler, ReconcileAction::Unregister, now);
    let decision = reconciler.step_finished(step, StepOutcome::Failed, now, 0.5);
    assert!(matches!(decision, StepDecision::RetryAt { .. }));
    reconciler.restore(key, now);
    take(&mut reconciler, ReconcileAction::Register, now);
}

#[test]
fn a_removed_registration_is_due_again_later_each_time() {
    let mut now = Instant::now();
    let mut reconciler = up(1, now);
    let (_, mut step) = publish(&mut reconciler, DYNAMIC, now);
    for millis in [500, 1000, 2000] {
        let delay = Duration::from_millis(millis);
        assert_eq!(reconciler.registration_removed(step, now, 0.5), Some(delay));
        assert_eq!(reconciler.next_step(now), None);
        now += delay;
        step = take(&mut reconciler, ReconcileAction::Register, now);
        reconciler.step_finished(step, StepOutcome::Succeeded, now, 0.5);
    }
}

#[test]
fn a_registration_that_was_released_or_has_lost_its_session_does_not_count_as_removed() {
    let now = Instant::now();
    let mut reconciler = up(1, now);
    let (key, released) = publish(&mut reconciler, DYNAMIC, now);
    let (_, kept) = publish(&mut reconciler, DYNAMIC, now);
    reconciler.release(key, now);
    assert_eq!(reconciler.registration_removed(released, now, 0.5), None);
    reconciler.connection_changed(Some(2), now);
    assert_eq!(reconciler.registration_removed(kept, now, 0.5), None);
}
