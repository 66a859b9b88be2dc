//! Measures how busy the runtime of the clients is, from the length of its run queue and the time that a task waits there.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use orana_core::LogThrottle;
use orana_member::MemberHandle;
use orana_member::panic_policy::spawn_blocking;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};

const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// Tasks reach the runtime's shared queue in numbers only when the queues of its threads overflow.
const BACKLOG_TASKS: usize = 64;
/// Few tasks can be enough to keep the server busy, if they are slow.
const BUSY_DELAY: Duration = Duration::from_millis(50);
/// A request passes the run queue several times, so clients with a timeout of 3 seconds begin to give up.
const OVERLOAD_DELAY: Duration = Duration::from_millis(500);

/// The load at one moment.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    /// Whether the run queue is long right now.
    pub(super) has_backlog: bool,
    /// Whether requests should take turns.
    pub(super) is_busy: bool,
    /// How long tasks have lately waited for a thread.
    pub(super) delay: Duration,
}

#[derive(Default)]
pub(super) struct LoadMonitor {
    delay_micros: AtomicU64,
    has_rejected_client: AtomicBool,
}

impl LoadMonitor {
    pub(super) fn current(&self) -> Load {
        let has_backlog = queued_tasks() >= BACKLOG_TASKS;
        let delay = Duration::from_micros(self.delay_micros.load(Ordering::Relaxed));
        Load {
            has_backlog,
            is_busy: has_backlog || delay >= BUSY_DELAY,
            delay,
        }
    }

    pub(super) fn set_delay(&self, delay: Duration) {
        self.delay_micros.store(delay.as_micros() as u64, Ordering::Relaxed);
    }

    /// A connection or request of an application was shed. Shedding keeps the delay low, so this is an overload, too.
    pub(super) fn note_rejected_client(&self) {
        self.has_rejected_client.store(true, Ordering::Relaxed);
    }

    pub(super) async fn run(&self, member: &MemberHandle) {
        let mut previous = Duration::ZERO;
        let mut warnings = LogThrottle::new(Duration::from_secs(30));
        loop {
            let latest = probe().await;
            // A single late probe shows a pause of the process, which the member handles by itself.
            let delay = latest.min(std::mem::replace(&mut previous, latest));
            self.set_delay(delay);
            let has_rejected_client = self.has_rejected_client.swap(false, Ordering::Relaxed);
            if delay < OVERLOAD_DELAY && !has_rejected_client {
                continue;
            }
            let now = std::time::Instant::now();
            member.note_overload(now);
            if warnings.admit((), now).is_some() {
                tracing::warn!(
                    delay_ms = delay.as_millis() as u64,
                    "the server is overloaded: no lease expires until it has caught up, and requests that cannot be \
                     answered in time are shed; if this continues, add CPU or members"
                );
            }
        }
    }
}

fn queued_tasks() -> usize {
    Handle::current().metrics().global_queue_depth()
}

/// Waits for one interval, and returns how long this task had to wait for a thread.
async fn probe() -> Duration {
    let due = Instant::now() + PROBE_INTERVAL;
    sleep_until(due).await;
    let late = due.elapsed();
    if queued_tasks() < BACKLOG_TASKS {
        return late;
    }
    // A timer wakes its task on the queue of one thread. A wakeup from another thread goes through the shared queue.
    let woken_at = spawn_blocking(Instant::now).await;
    woken_at.map_or(late, |at| late.max(at.elapsed()))
}
