//! Tests which requests the queues start, shed and report, at made-up times.

use RequestPriority::{Connection, Normal, OperatorQuery, Resubscription, Startup, Write};
use orana_state::AccountId;

use super::*;

const BACKLOG: Load = Load {
    has_backlog: true,
    is_busy: true,
    delay: Duration::ZERO,
};

fn request(priority: RequestPriority, account: &str) -> TurnRequest {
    TurnRequest {
        priority,
        account: Some(AccountId::new(account)),
        is_recovery: false,
        is_expendable: false,
    }
}

fn enqueue(queues: &mut RequestQueues, request: TurnRequest, count: usize, now: Instant) -> Vec<Ticket> {
    let enter = |_| match queues.enter(&request, true, Duration::ZERO, now) {
        Entry::Waiting(ticket) => Some(ticket),
        Entry::Started | Entry::Shed => None,
    };
    (0..count).filter_map(enter).collect()
}

fn run_round(queues: &mut RequestQueues, load: Load, now: Instant) -> usize {
    queues.release(load, false, &RunningWrites::default(), now)
}

/// The numbers of requests that were started and shed since the last call.
fn outcomes(tickets: &mut [Ticket]) -> (usize, usize) {
    let decided = Vec::from_iter(tickets.iter_mut().filter_map(|ticket| ticket.try_recv().ok()));
    let started = decided.iter().filter(|turn| turn.is_ok()).count();
    (started, decided.len() - started)
}

#[test]
fn as_the_delay_grows_operator_queries_are_shed_first_and_registrations_last() {
    for (delay_ms, expected) in [
        (900, &[][..]),
        (1_100, &[OperatorQuery]),
        (1_600, &[Resubscription, OperatorQuery]),
        (2_100, &[Normal, Resubscription, OperatorQuery]),
        (2_800, &RequestPriority::ALL),
    ] {
        let delay = Duration::from_millis(delay_ms);
        let is_shed = |priority: &RequestPriority| {
            let entered = RequestQueues::default().enter(&request(*priority, "shop"), true, delay, Instant::now());
            matches!(entered, Entry::Shed)
        };
        let shed = Vec::from_iter(RequestPriority::ALL.into_iter().filter(is_shed));
        assert_eq!(shed, expected);
    }
}

#[test]
fn a_request_waits_only_on_a_busy_server_or_behind_an_equal_or_more_urgent_one_that_is_no_write() {
    for (waiting, arriving, is_busy, waits) in [
        (Resubscription, Normal, false, false),
        (Resubscription, Resubscription, false, true),
        (Resubscription, OperatorQuery, false, true),
        (Resubscription, Startup, true, true),
        (Write, Write, false, true),
        (Write, Normal, false, false),
    ] {
        let now = Instant::now();
        let mut queues = RequestQueues::default();
        let _waiting = enqueue(&mut queues, request(waiting, "shop"), 1, now);
        let entered = queues.enter(&request(arriving, "shop"), is_busy, Duration::ZERO, now);
        assert_eq!(
            matches!(entered, Entry::Waiting(_)),
            waits,
            "{arriving:?} after {waiting:?}"
        );
    }
}

#[test]
fn under_a_lasting_backlog_work_that_yields_gets_its_minimum_rate_and_the_rest_is_shed_in_time() {
    let start = Instant::now();
    let mut queues = RequestQueues::default();
    let mut tickets =
        [Connection, OperatorQuery].map(|each| enqueue(&mut queues, request(each, "shop"), 10_000, start));

    for round in 1..=100 {
        run_round(&mut queues, BACKLOG, start + Duration::from_millis(10 * round));
    }
    assert_eq!(tickets.each_mut().map(|tickets| outcomes(tickets)), [(200, 0), (4, 0)]);

    run_round(&mut queues, BACKLOG, start + Duration::from_secs(5));
    let later = tickets.each_mut().map(|tickets| outcomes(tickets));
    assert_eq!(later, [(0, 9_800), (0, 9_996)]);
    assert!(queues.is_empty());
}

#[test]
fn a_lane_that_has_fallen_behind_serves_its_newest_requests_first() {
    for (waited, expected) in [(MAX_ORDERED_WAIT / 2, [true, false]), (MAX_ORDERED_WAIT, [false, true])] {
        let start = Instant::now();
        let mut queues = RequestQueues::default();
        let mut older = enqueue(&mut queues, request(Normal, "shop"), 5_000, start);
        let mut newer = enqueue(&mut queues, request(Normal, "shop"), 5_000, start + waited);

        run_round(&mut queues, BACKLOG, start + waited);

        let has_started = [&mut older, &mut newer].map(|tickets| outcomes(tickets).0 > 0);
        assert_eq!(has_started, expected);
    }
}

#[test]
fn a_flood_of_one_account_fills_only_its_own_lane_and_delays_no_other() {
    let expendable = |account| TurnRequest {
        is_expendable: true,
        ..request(Normal, account)
    };
    for (open_requests, places) in [(usize::MAX, MAX_EXPENDABLE), (1_000, 100)] {
        let now = Instant::now();
        let mut queues = RequestQueues::new(open_requests);
        let noisy = enqueue(&mut queues, expendable("noisy"), 2 * MAX_WAITING, now);
        let patient = enqueue(&mut queues, request(Normal, "noisy"), 2 * MAX_WAITING, now);
        let mut quiet = enqueue(&mut queues, expendable("quiet"), 10, now);

        run_round(&mut queues, BACKLOG, now);

        assert_eq!((noisy.len(), patient.len()), (places, MAX_WAITING - places));
        assert_eq!(outcomes(&mut quiet), (10, 0));
        assert_eq!(queues.take_held_back(), HeldBack::OneAccount(AccountId::new("noisy")));
    }
}

#[test]
fn a_write_waits_while_the_most_are_running_and_starts_when_one_has_ended() {
    let now = Instant::now();
    let writes = RunningWrites::default();
    let mut running = Vec::from_iter((0..RunningWrites::MAX).map(|_| writes.start(Write)));
    let mut queues = RequestQueues::default();
    let _waiting = enqueue(&mut queues, request(Write, "shop"), 5, now);
    assert_eq!(queues.release(Load::default(), false, &writes, now), 0);

    running.pop();

    assert_eq!(queues.release(Load::default(), false, &writes, now), 1);
    assert_eq!(queues.release(Load::default(), false, &writes, now), 0);
}

#[test]
fn a_request_is_held_back_once_it_has_waited_for_long_even_if_none_is_shed() {
    let recovery = TurnRequest {
        is_recovery: true,
        ..request(Normal, "shop")
    };
    let shop = HeldBack::OneAccount(AccountId::new("shop"));
    for (request, waited, expected) in [
        (request(Normal, "shop"), MAX_ORDERED_WAIT / 2, HeldBack::Nobody),
        (request(Normal, "shop"), MAX_ORDERED_WAIT, shop),
        (request(OperatorQuery, "shop"), MAX_ORDERED_WAIT, HeldBack::Nobody),
        (recovery, MAX_ORDERED_WAIT, HeldBack::Clients),
        (TurnRequest::CONNECTION, MAX_ORDERED_WAIT, HeldBack::Clients),
    ] {
        let start = Instant::now();
        let mut queues = RequestQueues::default();
        let mut tickets = enqueue(&mut queues, request, 1, start);

        run_round(&mut queues, BACKLOG, start + waited);

        assert_eq!(outcomes(&mut tickets).1, 0);
        assert_eq!(queues.take_held_back(), expected, "{request:?} after {waited:?}");
    }
}

#[test]
fn operator_queries_wait_for_pushes() {
    let now = Instant::now();
    let writes = RunningWrites::default();
    let mut queues = RequestQueues::default();
    let _waiting = enqueue(&mut queues, request(OperatorQuery, "admin"), 3, now);
    assert_eq!(queues.release(Load::default(), true, &writes, now), 0);
    assert_eq!(queues.release(Load::default(), false, &writes, now), 3);
}
