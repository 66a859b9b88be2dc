//! Decides what runs first when the server has more work than CPU time.
//!
//! ```text
//!  Raft                                      its own thread
//!  heartbeats, deregistrations, acks         never wait here, and are never shed
//!  registrations, config reads and writes    never wait here; shed only if they cannot finish in time
//!  other requests ─────▶ request_queues ─┐
//!  resubscriptions ────▶ request_queues ─┤
//!  new connections ────▶ request_queues ─┤
//!  pushes ─────────────▶ push_lanes ─────┼─▶ one round ─▶ the run queue of the runtime
//!  operator queries ───▶ request_queues ─┘
//! ```
//!
//! The runtime runs its tasks in order, so whatever enters its run queue delays everything behind it. The scheduler
//! keeps that queue short. Each round releases a bounded amount of each kind of work, and the next round starts when
//! the runtime has worked through it. Each kind has a minimum rate, so none starves. Requests bypass the scheduler
//! while the server is not busy.
//!
//! Most clients send their next request only after the response to the previous one, so a delayed response lowers the
//! load without any error. ZooKeeper requests do not pass the scheduler: they must keep their order, and a connection
//! stops reading when it has too many of them open.

mod load;
mod minimum_rate;
mod push_lanes;
mod request_queues;
mod running_writes;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;
use orana_member::supervisor::Supervisor;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout};

use self::load::LoadMonitor;
use self::push_lanes::{Pressure, PushLanes, SlotPeriod};
use self::request_queues::RequestQueues;
use self::running_writes::RunningWrites;

pub use request_queues::RequestPriority;

/// How often waiting work is looked at if nothing else wakes the scheduler.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

/// A client that is shed, or served late instead, waits at least this long. The Nacos Java client makes four attempts
/// without any backoff, and this spreads them over its 3 seconds.
pub const MIN_REJECTION_TIME: Duration = Duration::from_millis(600);

/// The scheduler of one member.
#[derive(Default)]
pub struct Scheduler {
    load: LoadMonitor,
    requests: Mutex<RequestQueues>,
    /// Lets a request on a calm server start without a lock. Written only while `requests` is locked.
    has_waiting_requests: AtomicBool,
    pushes: Mutex<PushLanes<PushAction>>,
    writes: Mutex<RunningWrites>,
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

/// Counts a write as running until it is dropped.
pub struct RunningWrite<'s> {
    scheduler: &'s Scheduler,
    number: u64,
}

/// A request cannot be answered before its client gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the server is overloaded and has not started this request; retry in a few seconds")]
pub struct Overloaded;

impl Scheduler {
    /// Waits until a request may start.
    ///
    /// # Errors
    /// If it has waited too long. The caller serves it anyway if its client would not retry.
    pub async fn wait_for_turn(&self, priority: RequestPriority) -> Result<(), Overloaded> {
        let load = self.load.current();
        let has_waiting_pushes = priority == RequestPriority::OperatorQuery && !self.pushes.lock().is_empty();
        let is_busy = load.is_busy || has_waiting_pushes;
        if !is_busy && !self.has_waiting_requests.load(Relaxed) {
            return Ok(());
        }
        let now = Instant::now();
        let entered = self.change_requests(|queues| queues.enter(priority, is_busy, load.delay, now));
        match entered {
            Ok(None) => Ok(()),
            Ok(Some(ticket)) => {
                self.wakeup.notify_one();
                // Without a scheduler, the server is stopping.
                ticket.await.unwrap_or(Ok(()))
            }
            Err(Overloaded) => {
                if priority != RequestPriority::Startup {
                    sleep_until(now + MIN_REJECTION_TIME).await;
                }
                Err(Overloaded)
            }
        }
    }

    /// Whether new connections are waiting for their turn.
    pub(crate) fn has_waiting_connections(&self) -> bool {
        self.requests.lock().is_waiting(RequestPriority::Connection)
    }

    /// Starts a registration or another write that may be shed.
    ///
    /// # Errors
    /// If the running writes show that it would not finish in time.
    pub fn start_write(&self) -> Result<RunningWrite<'_>, Overloaded> {
        let number = self.writes.lock().start(Instant::now())?;
        Ok(RunningWrite {
            scheduler: self,
            number,
        })
    }

    /// Counts a request or connection that was rejected with [`Overloaded`].
    pub fn record_shed(&self, priority: RequestPriority) {
        self.shed_requests.fetch_add(1, Relaxed);
        // An application whose request is shed may reconnect, or be unable to register.
        if priority != RequestPriority::OperatorQuery {
            self.load.note_rejected_client();
        }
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
        tasks.spawn_critical("load-monitor", async move { scheduler.load.run(&member).await });
    }

    /// Releases waiting work. Runs until it is dropped.
    pub async fn run(self: Arc<Self>) {
        loop {
            let has_released = self.run_round(Instant::now());
            if has_released {
                tokio::task::yield_now().await;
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
        self.has_waiting_requests.store(!queues.is_empty(), Relaxed);
        output
    }

    fn run_round(self: &Arc<Self>, now: Instant) -> bool {
        let load = self.load.current();
        let has_waiting_pushes = !self.pushes.lock().is_empty();
        let requests = self.change_requests(|queues| queues.release(load, has_waiting_pushes, now));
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

impl Drop for RunningWrite<'_> {
    fn drop(&mut self) {
        self.scheduler.writes.lock().finish(self.number);
    }
}

impl Drop for PushSlot {
    fn drop(&mut self) {
        if self.scheduler.pushes.lock().free_slot(self.period) {
            self.scheduler.wakeup.notify_one();
        }
    }
}
