//! The requests that wait while the server is busy, with one queue for each priority. A queue is bounded by length and
//! by age. This file reads no clock.
//!
//! A queue that has fallen behind serves its newest requests first. In order of arrival, every request would start just
//! before its client gives up, and the server would work hard for nobody.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::Overloaded;
use super::load::Load;
use super::minimum_rate::MinimumRate;

/// For each queue. More requests than this could not start within their time anyway.
const MAX_WAITING: usize = 20_000;
/// A queue has fallen behind when its oldest request has waited this long.
const MAX_ORDERED_WAIT: Duration = Duration::from_millis(500);

/// How urgent a request is, from most to least. Heartbeats and deregistrations have no priority, because they never wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RequestPriority {
    /// A registration or a config read. An application may fail to start without the response.
    Startup,
    /// Any other request of an application.
    Normal,
    /// A subscription that a client repeats after it has reconnected. It still has its previous list.
    Resubscription,
    /// A new gRPC connection. It brings many requests, so those that are already waiting come first. Shedding
    /// them later would cost almost as much as serving them.
    Connection,
    /// A console page, or a list of the operator API.
    OperatorQuery,
}

/// How the requests of one priority are released.
struct Policy {
    /// The age at which a request is shed. Nacos clients wait 3 seconds, and need time for another attempt.
    max_age: Duration,
    /// The number of requests in a round without a backlog.
    batch: usize,
    /// One request is released per interval, whatever the load.
    interval: Duration,
}

type Ticket = oneshot::Receiver<Result<(), Overloaded>>;

#[derive(Default)]
pub(super) struct RequestQueues([RequestQueue; RequestPriority::ALL.len()]);

#[derive(Default)]
struct RequestQueue {
    waiting: VecDeque<WaitingRequest>,
    rate: MinimumRate,
}

struct WaitingRequest {
    arrived_at: Instant,
    deadline: Instant,
    turn: oneshot::Sender<Result<(), Overloaded>>,
}

impl RequestPriority {
    const ALL: [RequestPriority; 5] = [
        RequestPriority::Startup,
        RequestPriority::Normal,
        RequestPriority::Resubscription,
        RequestPriority::Connection,
        RequestPriority::OperatorQuery,
    ];

    fn policy(self) -> Policy {
        let (max_age_ms, batch, per_second) = match self {
            RequestPriority::Startup => (2_500, MAX_WAITING, 1),
            RequestPriority::Normal => (2_000, 64, 1_000),
            RequestPriority::Resubscription => (1_500, 16, 250),
            RequestPriority::Connection => (2_000, 4, 200),
            RequestPriority::OperatorQuery => (5_000, 8, 4),
        };
        Policy {
            max_age: Duration::from_millis(max_age_ms),
            batch,
            interval: Duration::from_secs(1) / per_second,
        }
    }

    /// How long a request may still wait after it has spent `delay` in the run queue. `None` if it is too late.
    fn remaining_time(self, delay: Duration) -> Option<Duration> {
        match self {
            // A person waits longer than a client, but should be the first to make way.
            RequestPriority::OperatorQuery if delay >= Duration::from_secs(1) => None,
            _ => self.policy().max_age.checked_sub(delay),
        }
    }
}

impl RequestQueues {
    /// Returns `None` if the request may start at once. `delay` is the time that tasks wait in the run queue.
    pub(super) fn enter(
        &mut self,
        priority: RequestPriority,
        is_busy: bool,
        delay: Duration,
        now: Instant,
    ) -> Result<Option<Ticket>, Overloaded> {
        let remaining = priority.remaining_time(delay).ok_or(Overloaded)?;
        let is_first = self.0[..=priority as usize]
            .iter()
            .all(|queue| queue.waiting.is_empty());
        if priority == RequestPriority::Startup || (is_first && !is_busy) {
            return Ok(None);
        }
        let queue = &mut self.0[priority as usize];
        if queue.waiting.len() >= MAX_WAITING {
            return Err(Overloaded);
        }
        if queue.waiting.is_empty() {
            queue.rate.restart(now);
        }
        let (turn, ticket) = oneshot::channel();
        queue.waiting.push_back(WaitingRequest {
            arrived_at: now,
            deadline: now + remaining,
            turn,
        });
        Ok(Some(ticket))
    }

    /// Starts the requests of one round, and sheds those that are too old. Returns how many it has started.
    pub(super) fn release(&mut self, load: Load, has_waiting_pushes: bool, now: Instant) -> usize {
        let mut released = 0;
        for (priority, queue) in RequestPriority::ALL.into_iter().zip(&mut self.0) {
            while let Some(late) = queue.waiting.pop_front_if(|request| request.deadline <= now) {
                // Its client may have gone.
                let _ = late.turn.send(Err(Overloaded));
            }
            let must_yield = match priority {
                RequestPriority::OperatorQuery => load.is_busy || has_waiting_pushes || released > 0,
                RequestPriority::Connection => load.has_backlog || released > 0,
                _ => load.has_backlog,
            };
            let policy = priority.policy();
            let turns = queue.rate.take(policy.interval, now) + if must_yield { 0 } else { policy.batch };
            let turns = turns.min(queue.waiting.len());
            let oldest = queue.waiting.front();
            let is_behind = oldest.is_some_and(|oldest| now >= oldest.arrived_at + MAX_ORDERED_WAIT);
            let first = if is_behind { queue.waiting.len() - turns } else { 0 };
            for request in queue.waiting.drain(first..first + turns) {
                let _ = request.turn.send(Ok(()));
            }
            if queue.waiting.is_empty() {
                queue.waiting.shrink_to_fit();
            }
            released += turns;
        }
        released
    }

    pub(super) fn is_waiting(&self, priority: RequestPriority) -> bool {
        !self.0[priority as usize].waiting.is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.iter().all(|queue| queue.waiting.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use RequestPriority::{Connection, Normal, OperatorQuery, Resubscription, Startup};

    use super::*;

    const BACKLOG: Load = Load {
        has_backlog: true,
        is_busy: true,
        delay: Duration::ZERO,
    };

    fn enqueue(queues: &mut RequestQueues, priority: RequestPriority, count: usize, now: Instant) -> Vec<Ticket> {
        let enter = |_| queues.enter(priority, true, Duration::ZERO, now).unwrap().unwrap();
        (0..count).map(enter).collect()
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
            (2_100, &[Normal, Resubscription, Connection, OperatorQuery]),
            (2_600, &RequestPriority::ALL),
        ] {
            let delay = Duration::from_millis(delay_ms);
            let is_shed = |priority: &RequestPriority| {
                let entered = RequestQueues::default().enter(*priority, true, delay, Instant::now());
                entered.is_err()
            };
            assert_eq!(
                Vec::from_iter(RequestPriority::ALL.into_iter().filter(is_shed)),
                expected
            );
        }
    }

    #[test]
    fn a_request_waits_only_on_a_busy_server_or_behind_an_equal_or_more_urgent_one() {
        let now = Instant::now();
        let mut queues = RequestQueues::default();
        let _waiting = enqueue(&mut queues, Resubscription, 1, now);
        for (priority, is_busy, waits) in [
            (Normal, false, false),
            (Resubscription, false, true),
            (OperatorQuery, false, true),
            (Normal, true, true),
            (Startup, true, false),
        ] {
            let ticket = queues.enter(priority, is_busy, Duration::ZERO, now).unwrap();
            assert_eq!(ticket.is_some(), waits, "{priority:?}");
        }
    }

    #[test]
    fn under_a_lasting_backlog_each_priority_gets_its_minimum_rate_and_the_rest_is_shed_in_time() {
        let start = Instant::now();
        let mut queues = RequestQueues::default();
        let mut tickets = [Normal, Resubscription, OperatorQuery].map(|each| enqueue(&mut queues, each, 10_000, start));

        for round in 1..=100 {
            queues.release(BACKLOG, true, start + Duration::from_millis(10 * round));
        }
        let after_a_second = tickets.each_mut().map(|tickets| outcomes(tickets));
        assert_eq!(after_a_second, [(1_000, 0), (250, 0), (4, 0)]);

        queues.release(BACKLOG, true, start + Duration::from_secs(5));
        let later = tickets.each_mut().map(|tickets| outcomes(tickets));
        assert_eq!(later, [(0, 9_000), (0, 9_750), (0, 9_996)]);
        assert!(queues.is_empty());
    }

    #[test]
    fn a_queue_that_has_fallen_behind_serves_its_newest_requests_first() {
        for (waited, expected) in [(MAX_ORDERED_WAIT / 2, [true, false]), (MAX_ORDERED_WAIT, [false, true])] {
            let start = Instant::now();
            let mut queues = RequestQueues::default();
            let mut older = enqueue(&mut queues, Normal, 1_000, start);
            let mut newer = enqueue(&mut queues, Normal, 1_000, start + waited);

            queues.release(BACKLOG, false, start + waited);

            assert_eq!(
                [&mut older, &mut newer].map(|tickets| outcomes(tickets).0 > 0),
                expected
            );
        }
    }

    #[test]
    fn operator_queries_wait_for_pushes() {
        let now = Instant::now();
        let mut queues = RequestQueues::default();
        let _waiting = enqueue(&mut queues, OperatorQuery, 3, now);
        assert_eq!(queues.release(Load::default(), true, now), 0);
        assert_eq!(queues.release(Load::default(), false, now), 3);
    }
}
