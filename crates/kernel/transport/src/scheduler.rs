//! Decides what runs first when the server has more work than CPU time.
//!
//! ```text
//!  Raft                                      its own thread
//!  heartbeats, deregistrations, acks         never wait here, and are never shed
//!  config reads ───────▶ request_queues ─┐
//!  writes over gRPC ───▶ request_queues ─┤
//!  other requests ─────▶ request_queues ─┤
//!  resubscriptions ────▶ request_queues ─┤
//!  new connections ────▶ request_queues ─┤
//!  pushes ─────────────▶ push_lanes ─────┼─▶ one round ─▶ the run queue of the runtime
//!  operator queries ───▶ request_queues ─┘
//! ```
//!
//! The runtime runs its tasks in order, so whatever enters its run queue delays everything behind it. The scheduler
//! keeps that queue short. Each round releases a bounded amount of each kind of work, and the next round starts when
//! the runtime has worked through it. Each kind has a minimum rate, so none starves, and within a kind accounts take turns.
//! Requests bypass the scheduler while the server is not busy.
//!
//! Most clients send their next request only after the response to the previous one, so a delayed response lowers the
//! load without any error. ZooKeeper requests do not pass the scheduler: they must keep their order, and a connection
//! stops reading when it has too many of them open.

mod held_back;
mod load;
mod minimum_rate;
mod push_lanes;
mod request_queues;
mod round_robin;
mod turn;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;
use orana_member::supervisor::Supervisor;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout};

use self::held_back::HeldBack;
use self::load::{LoadMonitor, pass_through_backlog};
use self::push_lanes::{Pressure, PushLanes, SlotPeriod};
use self::request_queues::{Entry, RequestQueues};
use self::turn::RunningWrites;

pub use turn::{RequestPriority, Turn, TurnRequest};

/// How often waiting work is looked at if nothing else wakes the scheduler.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// A client that is shed, or served late instead, waits at least this long unless it is expendable. The Nacos Java
/// client makes four attempts without any backoff, and this spreads them over its 3 seconds.
const MIN_REJECTION_TIME: Duration = Duration::from_millis(600);

/// The scheduler of one member.
#[derive(Default)]
pub struct Scheduler {
    load: LoadMonitor,
    requests: Mutex<RequestQueues>,
    /// Lets a request on a calm server start without a lock. Written only while `requests` is locked.
    has_waiting_requests: AtomicBool,
    pushes: Mutex<PushLanes<PushAction>>,
    writes: RunningWrites,
    wakeup: Notify,
    shed_requests: AtomicU64,
}

/// Hands one push to its connection.
type PushAction = Box<dyn FnOnce(PushSlot) + Send>;

/// Identifies a push, so that a subscriber waits only once for each topic.
#[derive(Clone, Copy, Debug)]
pub struct PushKey {
    /// Topics take turns.
    pub topic: u64,
    /// Identifies the connection that gets the push.
    pub subscriber: u64,
}

/// Counts a push as in flight until it is dropped, or its period ends.
pub struct PushSlot {
    scheduler: Arc<Scheduler>,
    period: SlotPeriod,
}

/// A request cannot be answered before its client gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the server is overloaded and has not started this request; retry in a few seconds")]
pub struct Overloaded;

impl Scheduler {
    /// `open_requests` is the limit on the open requests of one address.
    pub(crate) fn new(open_requests: usize) -> Scheduler {
        Scheduler {
            requests: Mutex::new(RequestQueues::new(open_requests)),
            ..Scheduler::default()
        }
    }

    /// Whether requests have to take turns at this moment.
    pub fn is_busy(&self) -> bool {
        self.has_waiting_requests.load(Relaxed) || self.load.current().is_busy
    }

    /// Waits until a request may start.
    ///
    /// # Errors
    /// If it has waited too long. The caller serves it anyway if its client would not retry.
    pub async fn wait_for_turn(&self, request: TurnRequest) -> Result<Turn, Overloaded> {
        let priority = request.priority;
        let is_of_operator = priority == RequestPriority::OperatorQuery;
        if let Some(account) = request.account.filter(|_| !is_of_operator) {
            self.load.note_account(account);
        }
        let load = self.load.current();
        let has_waiting_pushes = is_of_operator && !self.pushes.lock().is_empty();
        let is_busy = priority.must_take_turns(load) || has_waiting_pushes || self.writes.room_for(priority) == 0;
        if !is_busy && !self.has_waiting_requests.load(Relaxed) {
            return Ok(self.writes.start(priority));
        }
        let now = Instant::now();
        let turn = match self.change_requests(|queues| queues.enter(&request, is_busy, load.delay, now)) {
            Entry::Started => Ok(self.writes.start(priority)),
            // Without a scheduler, the server is stopping.
            Entry::Waiting(ticket) => ticket.await.unwrap_or_else(|_| Ok(Turn::default())),
            Entry::Shed => Err(Overloaded),
        };
        if turn.is_err() && !request.is_expendable {
            // Boxed, because the future of every request has room for this one.
            Box::pin(sleep_until(now + MIN_REJECTION_TIME)).await;
        }
        turn
    }

    /// Whether new connections are waiting for their turn.
    pub(crate) fn has_waiting_connections(&self) -> bool {
        self.requests.lock().is_waiting(RequestPriority::Connection)
    }

    /// Counts a request or connection that was rejected with [`Overloaded`].
    pub fn record_shed(&self) {
        self.shed_requests.fetch_add(1, Relaxed);
    }

    /// Counts a connection that was closed because not even the queue had room for it.
    pub(crate) fn record_refused_connection(&self) {
        self.record_shed();
        self.requests.lock().note_held_back(HeldBack::Clients);
    }

    /// The number of requests that were shed since the start.
    pub fn shed_requests(&self) -> u64 {
        self.shed_requests.load(Relaxed)
    }

    /// How long tasks have lately waited for a thread.
    pub fn delay(&self) -> Duration {
        self.load.current().delay
    }

    /// Pretends that tasks wait this long for a thread, so that the tests of an adapter can overload it.
    #[doc(hidden)]
    pub fn set_delay(&self, delay: Duration) {
        self.load.set_delay(delay);
    }

    /// The number of pushes that are due and wait for a slot.
    pub fn waiting_pushes(&self) -> usize {
        self.pushes.lock().len()
    }

    /// Calls `send` when the push has a slot. It replaces a waiting push with the same key, and must not block.
    pub fn schedule_push(&self, key: PushKey, send: impl FnOnce(PushSlot) + Send + 'static) {
        let mut pushes = self.pushes.lock();
        if pushes.is_empty() {
            self.wakeup.notify_one();
        }
        pushes.insert(key, Box::new(send), Instant::now());
    }

    /// Removes a push that is still waiting.
    pub fn cancel_push(&self, key: PushKey) {
        self.pushes.lock().remove(key);
    }

    /// Spawns the task that releases waiting work, and the one that measures the load and reports an overload to `member`.
    pub fn spawn_tasks(self: &Arc<Self>, member: MemberHandle, tasks: &Supervisor) {
        tasks.spawn_critical("scheduler", self.clone().run());
        let scheduler = self.clone();
        tasks.spawn_critical("load-monitor", async move {
            let take_held_back = || scheduler.requests.lock().take_held_back();
            scheduler.load.run(&member, take_held_back).await;
        });
    }

    /// Releases waiting work. Runs until it is dropped.
    pub async fn run(self: Arc<Self>) {
        loop {
            let has_released = self.run_round(Instant::now());
            if has_released {
                if pass_through_backlog().await.is_none() {
                    tokio::task::yield_now().await;
                }
            } else if self.requests.lock().is_empty() && self.pushes.lock().is_empty() {
                self.wakeup.notified().await;
            } else {
                let _ = timeout(RETRY_INTERVAL, self.wakeup.notified()).await;
            }
        }
    }

    fn change_requests<T>(&self, change: impl FnOnce(&mut RequestQueues) -> T) -> T {
        let mut queues = self.requests.lock();
        let output = change(&mut queues);
        let were_waiting = self.has_waiting_requests.swap(!queues.is_empty(), Relaxed);
        if !were_waiting && !queues.is_empty() {
            self.wakeup.notify_one();
        }
        output
    }

    fn run_round(self: &Arc<Self>, now: Instant) -> bool {
        let load = self.load.current();
        let has_waiting_pushes = !self.pushes.lock().is_empty();
        let requests = self.change_requests(|queues| queues.release(load, has_waiting_pushes, &self.writes, now));
        let pressure = match requests {
            _ if load.has_backlog => Pressure::Backlog,
            0 => Pressure::None,
            _ => Pressure::WaitingRequests,
        };
        let (pushes, period) = self.pushes.lock().release(pressure, now);
        let has_released = requests > 0 || !pushes.is_empty();
        for send in pushes {
            send(PushSlot {
                scheduler: self.clone(),
                period,
            });
        }
        has_released
    }
}

impl Drop for PushSlot {
    fn drop(&mut self) {
        if self.scheduler.pushes.lock().free_slot(self.period) {
            self.scheduler.wakeup.notify_one();
        }
    }
}
