//! Measures how busy the runtime of the clients is, from the length of its run queue and the time that a task waits there.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use orana_core::LogThrottle;
use orana_member::MemberHandle;
use orana_member::panic_policy::spawn_blocking;
use orana_state::AccountId;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};

use super::held_back::HeldBack;

const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// Tasks reach the runtime's shared queue in numbers only when the queues of its threads overflow.
const BACKLOG_TASKS: usize = 64;
/// A shorter delay is harmless, and taking turns costs each request another wakeup and system call.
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
    /// The account of the first request of an application.
    first_account: OnceLock<AccountId>,
    serves_several_accounts: AtomicBool,
}

impl LoadMonitor {
    pub(super) fn current(&self) -> Load {
        let has_backlog = queued_tasks() >= BACKLOG_TASKS;
        let delay = Duration::from_micros(self.delay_micros.load(Ordering::Relaxed));
        Load {
            has_backlog,
            is_busy: delay >= BUSY_DELAY,
            delay,
        }
    }

    pub(super) fn set_delay(&self, delay: Duration) {
        self.delay_micros.store(delay.as_micros() as u64, Ordering::Relaxed);
    }

    /// Called for each request of an application, so it writes to shared memory only twice in all.
    pub(super) fn note_account(&self, account: AccountId) {
        let is_known = self.serves_several_accounts.load(Ordering::Relaxed);
        if !is_known && *self.first_account.get_or_init(|| account) != account {
            self.serves_several_accounts.store(true, Ordering::Relaxed);
        }
    }

    /// Holding clients back keeps the delay low, so it is a sign of overload, too.
    pub(super) async fn run(&self, member: &MemberHandle, take_held_back: impl Fn() -> HeldBack) {
        let mut previous = Duration::ZERO;
        let mut warnings = LogThrottle::new(Duration::from_secs(30));
        loop {
            let latest = probe().await;
            // A single late probe shows a pause of the process, which the member handles by itself.
            let delay = latest.min(std::mem::replace(&mut previous, latest));
            self.set_delay(delay);
            let serves_several_accounts = self.serves_several_accounts.load(Ordering::Relaxed);
            let holds_clients_back = take_held_back().is_overload(serves_several_accounts);
            if delay < OVERLOAD_DELAY && !holds_clients_back {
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
    late.max(pass_through_backlog().await.unwrap_or_default())
}

/// If the run queue is long, waits behind all tasks in it, and returns how long that took.
pub(super) async fn pass_through_backlog() -> Option<Duration> {
    if queued_tasks() < BACKLOG_TASKS {
        return None;
    }
    // A timer or a yield puts a task on the queue of one thread. A wakeup from another thread goes through the shared queue.
    let woken_at = spawn_blocking(Instant::now).await.ok()?;
    Some(woken_at.elapsed())
}
