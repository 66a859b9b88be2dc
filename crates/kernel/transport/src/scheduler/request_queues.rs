//! The requests that wait while the server is busy, with one queue for each priority. Within a queue, each account has
//! a lane, and the lanes take turns. A lane is bounded by length and by age. This file reads no clock.
//!
//! A lane that has fallen behind serves its newest requests first. In order of arrival, every request would start just
//! before its client gives up, and the server would work hard for nobody.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::held_back::HeldBack;
use super::load::Load;
use super::minimum_rate::MinimumRate;
use super::round_robin::RoundRobin;
use super::turn::RunningWrites;
use super::{Overloaded, RequestPriority, Turn, TurnRequest};

/// For each lane. More requests than this could not start within their time anyway.
const MAX_WAITING: usize = 20_000;
/// With this many expendable requests in a queue, a lane gets no more than its share of them.
const MAX_EXPENDABLE: usize = 1_024;
/// The expendable requests of one queue may take one such part of the limit on open requests.
const PARTS_OF_REQUEST_LIMIT: usize = 10;
/// A round that starts more requests admits only the minimum of new connections.
const MAX_REQUESTS_BESIDE_CONNECTIONS: usize = 64;
/// A lane has fallen behind when its oldest request has waited this long.
const MAX_ORDERED_WAIT: Duration = Duration::from_millis(500);
/// How often all lanes are searched for late requests.
const SWEEP_INTERVAL: Duration = Duration::from_millis(50);

/// How the requests of one priority are released.
struct Policy {
    /// The age at which a request is shed. Nacos clients wait 3 seconds, and need time for another attempt.
    max_age: Duration,
    /// The number of requests in a round, unless they yield to more urgent work. Each round also reads every connection, and
    /// with smaller batches an overloaded server would do little else.
    batch: usize,
    /// One request is released per interval, whatever the load.
    interval: Duration,
}

type Ticket = oneshot::Receiver<Result<Turn, Overloaded>>;

/// What becomes of a request that arrives.
pub(super) enum Entry {
    Started,
    Waiting(Ticket),
    Shed,
}

pub(super) struct RequestQueues {
    queues: [RequestQueue; RequestPriority::ALL.len()],
    expendable_places: usize,
    held_back: HeldBack,
    swept_at: Option<Instant>,
}

#[derive(Default)]
struct RequestQueue {
    /// No lane is empty.
    lanes: RoundRobin<Lane>,
    /// The sum over the lanes.
    expendable: usize,
    rate: MinimumRate,
}

/// The waiting requests of one account, the oldest first.
#[derive(Default)]
struct Lane {
    requests: VecDeque<WaitingRequest>,
    expendable: usize,
}

struct WaitingRequest {
    is_expendable: bool,
    arrived_at: Instant,
    deadline: Instant,
    if_held_back: HeldBack,
    turn: oneshot::Sender<Result<Turn, Overloaded>>,
}

impl RequestPriority {
    const ALL: [RequestPriority; 6] = [
        RequestPriority::Startup,
        RequestPriority::Write,
        RequestPriority::Normal,
        RequestPriority::Resubscription,
        RequestPriority::Connection,
        RequestPriority::OperatorQuery,
    ];

    /// Whether a request waits although no other does. Work that can wait makes way as soon as the run queue is long.
    pub(super) fn must_take_turns(self, load: Load) -> bool {
        load.is_busy || (load.has_backlog && self >= RequestPriority::Connection)
    }

    fn policy(self) -> Policy {
        let (max_age_ms, batch, per_second) = match self {
            RequestPriority::Startup => (2_500, 512, 1_000),
            RequestPriority::Write => (2_500, 1_024, 1_000),
            RequestPriority::Normal => (2_000, 512, 1_000),
            RequestPriority::Resubscription => (1_500, 256, 250),
            // A client whose connection is closed comes back sooner, so it waits almost as long as it is willing to.
            RequestPriority::Connection => (2_700, 32, 200),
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

impl Default for RequestQueues {
    fn default() -> RequestQueues {
        RequestQueues::new(usize::MAX)
    }
}

impl RequestQueues {
    /// `open_requests` is the limit on the open requests of one address. The queues stay well below it, because at that
    /// limit even a health check is rejected.
    pub(super) fn new(open_requests: usize) -> RequestQueues {
        RequestQueues {
            queues: Default::default(),
            expendable_places: MAX_EXPENDABLE.min(open_requests / PARTS_OF_REQUEST_LIMIT),
            held_back: HeldBack::Nobody,
            swept_at: None,
        }
    }

    /// `delay` is the time that tasks wait in the run queue.
    pub(super) fn enter(&mut self, request: &TurnRequest, is_busy: bool, delay: Duration, now: Instant) -> Entry {
        let priority = request.priority as usize;
        // Writes also wait for the disk or for quorum, which is no reason for reads to wait.
        let is_ahead = |other: usize| other == priority || other != RequestPriority::Write as usize;
        if !is_busy && (0..=priority).all(|other| self.queues[other].is_empty() || !is_ahead(other)) {
            return Entry::Started;
        }
        let queue = &mut self.queues[priority];
        let account = request.account.map_or(0, u64::from);
        let has_place = queue.has_place(account, request.is_expendable, self.expendable_places);
        let Some(remaining) = request.priority.remaining_time(delay).filter(|_| has_place) else {
            self.note_held_back(request.if_held_back());
            return Entry::Shed;
        };
        let (turn, ticket) = oneshot::channel();
        let waiting = WaitingRequest {
            is_expendable: request.is_expendable,
            arrived_at: now,
            deadline: now + remaining,
            if_held_back: request.if_held_back(),
            turn,
        };
        queue.push(account, waiting);
        Entry::Waiting(ticket)
    }

    /// Starts the requests of one round, and sheds those that are too old. Returns how many it has started.
    pub(super) fn release(
        &mut self,
        load: Load,
        has_waiting_pushes: bool,
        writes: &RunningWrites,
        now: Instant,
    ) -> usize {
        if self.swept_at.is_none_or(|at| now >= at + SWEEP_INTERVAL) {
            self.swept_at = Some(now);
            let held_back = self.queues.each_mut().map(|queue| queue.sweep(now));
            held_back.into_iter().for_each(|held| self.note_held_back(held));
        }
        let mut released = 0;
        for (priority, queue) in RequestPriority::ALL.into_iter().zip(&mut self.queues) {
            let must_yield = match priority {
                RequestPriority::Connection => load.has_backlog || released > MAX_REQUESTS_BESIDE_CONNECTIONS,
                RequestPriority::OperatorQuery => priority.must_take_turns(load) || has_waiting_pushes || released > 0,
                _ => false,
            };
            let policy = priority.policy();
            let turns = queue.rate.take(policy.interval, now) + if must_yield { 0 } else { policy.batch };
            for request in std::iter::from_fn(|| queue.pop(now)).take(turns.min(writes.room_for(priority))) {
                // Its client may have gone.
                let _ = request.turn.send(Ok(writes.start(priority)));
                released += 1;
            }
        }
        released
    }

    pub(super) fn note_held_back(&mut self, held_back: HeldBack) {
        self.held_back = self.held_back.and(held_back);
    }

    /// Whose requests were held back since the last call.
    pub(super) fn take_held_back(&mut self) -> HeldBack {
        std::mem::take(&mut self.held_back)
    }

    pub(super) fn is_waiting(&self, priority: RequestPriority) -> bool {
        !self.queues[priority as usize].is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queues.iter().all(RequestQueue::is_empty)
    }
}

impl RequestQueue {
    fn is_empty(&self) -> bool {
        self.lanes.entries.is_empty()
    }

    fn has_place(&self, account: u64, is_expendable: bool, expendable_places: usize) -> bool {
        let Some(lane) = self.lanes.entries.get(&account) else {
            return true;
        };
        let is_crowded = self.expendable >= expendable_places;
        let has_its_share = lane.expendable * self.lanes.entries.len() >= expendable_places;
        lane.requests.len() < MAX_WAITING && !(is_expendable && is_crowded && has_its_share)
    }

    fn push(&mut self, account: u64, request: WaitingRequest) {
        if self.is_empty() {
            self.rate.restart(request.arrived_at);
        }
        let lane = self.lanes.entries.entry(account).or_default();
        lane.expendable += usize::from(request.is_expendable);
        self.expendable += usize::from(request.is_expendable);
        lane.requests.push_back(request);
    }

    fn pop(&mut self, now: Instant) -> Option<WaitingRequest> {
        let account = self.lanes.advance()?;
        let lane = self.lanes.entries.get_mut(&account)?;
        let request = if lane.requests.front()?.is_held_back(now) {
            lane.requests.pop_back()?
        } else {
            lane.requests.pop_front()?
        };
        lane.expendable -= usize::from(request.is_expendable);
        self.expendable -= usize::from(request.is_expendable);
        if lane.requests.is_empty() {
            self.lanes.entries.remove(&account);
        }
        Some(request)
    }

    /// Sheds the requests that are too old. Returns whose requests those were, or have waited for long.
    fn sweep(&mut self, now: Instant) -> HeldBack {
        let mut held_back = HeldBack::Nobody;
        self.lanes.entries.retain(|_, lane| {
            while let Some(late) = lane.requests.pop_front_if(|request| request.deadline <= now) {
                lane.expendable -= usize::from(late.is_expendable);
                self.expendable -= usize::from(late.is_expendable);
                held_back = held_back.and(late.if_held_back);
                // Its client may have gone.
                let _ = late.turn.send(Err(Overloaded));
            }
            if let Some(oldest) = lane.requests.front().filter(|oldest| oldest.is_held_back(now)) {
                held_back = held_back.and(oldest.if_held_back);
            }
            !lane.requests.is_empty()
        });
        held_back
    }
}

impl WaitingRequest {
    fn is_held_back(&self, now: Instant) -> bool {
        now >= self.arrived_at + MAX_ORDERED_WAIT
    }
}

#[cfg(test)]
mod tests;
