//! Owns the background tasks of a server. Each task has a name, and a policy for when it exits unexpectedly.
//!
//! | spawned with | if it returns | if it panics | at shutdown |
//! |---|---|---|---|
//! | [`Supervisor::spawn_critical`] | the server stops | the server stops | canceled |
//! | [`Supervisor::spawn_graceful`] | the server stops | the server stops | awaited |
//! | [`Supervisor::spawn_once`] | nothing happens | the server stops | canceled |
//! | [`Supervisor::spawn_restarting`] | restarted | restarted | canceled |
//!
//! A supervisor only reports a critical failure, through its [`TaskMonitor`], and its owner stops the server. Several
//! servers can therefore share a process. Tasks that serve one connection or request belong to their listener instead.

mod subtasks;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use orana_core::Backoff;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

pub use self::subtasks::Subtasks;
use super::panic_policy::{Mutex, catch_critical_task, isolate_task};

const MIN_RESTART_DELAY: Duration = Duration::from_millis(100);
const MAX_RESTART_DELAY: Duration = Duration::from_secs(30);
/// A task that has not failed for this long is healthy again: its problem clears and its backoff resets.
const RECOVERY_TIME: Duration = Duration::from_secs(300);

/// A group of background tasks that stop together. Dropping it aborts them. Each task runs on the runtime that is
/// current when it is spawned.
#[derive(Default)]
pub struct Supervisor {
    tasks: Mutex<JoinSet<()>>,
    stop: watch::Sender<bool>,
    monitor: TaskMonitor,
}

/// A cloneable view of the failures in one or more [`Supervisor`]s. It does not keep their tasks alive.
#[derive(Clone, Default)]
pub struct TaskMonitor {
    first_failure: watch::Sender<Option<TaskFailure>>,
    restarts: Arc<Mutex<BTreeMap<&'static str, RestartHistory>>>,
}

/// A critical task is no longer running, so the server must stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the critical task `{task}` {exit}")]
pub struct TaskFailure {
    /// The name of the task.
    pub task: &'static str,
    /// How the task ended.
    pub exit: TaskExit,
}

/// How a task ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TaskExit {
    /// Its future completed.
    #[error("exited unexpectedly")]
    Returned,
    /// It panicked. The panic hook has printed the message.
    #[error("panicked")]
    Panicked,
}

/// The health of a task that restarts when it fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskHealth {
    /// The name of the task.
    pub task: &'static str,
    /// How often it has failed and been scheduled for a restart.
    pub restarts: u64,
    /// Whether it has failed in the last five minutes.
    pub is_failing: bool,
}

#[derive(Default)]
struct RestartHistory {
    count: u64,
    last_failure: Option<Instant>,
}

impl Supervisor {
    /// Creates a group that reports to `monitor`. Groups that stop at different times can share a monitor.
    pub fn new(monitor: &TaskMonitor) -> Supervisor {
        Supervisor {
            monitor: monitor.clone(),
            ..Supervisor::default()
        }
    }

    /// The monitor that this group reports to.
    pub fn monitor(&self) -> &TaskMonitor {
        &self.monitor
    }

    /// Returns a signal that becomes true when shutdown begins.
    pub fn stopping(&self) -> watch::Receiver<bool> {
        self.stop.subscribe()
    }

    /// Spawns a task that the server cannot run without. It is canceled at shutdown.
    pub fn spawn_critical(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.supervise(name, Box::pin(cancel_on_stop(Box::pin(task), self.stopping())));
    }

    /// Spawns a critical task that has cleanup to do, such as closing connections. It must return by itself once
    /// [`Supervisor::stopping`] is true.
    pub fn spawn_graceful(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.supervise(name, Box::pin(task));
    }

    /// Spawns a task that returns when its job is done. It is canceled at shutdown.
    pub fn spawn_once(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let task = Box::pin(task);
        self.spawn_critical(name, async move {
            task.await;
            std::future::pending::<()>().await;
        });
    }

    /// Spawns a task that is restarted with exponential backoff whenever it returns or panics. Each run calls `start`
    /// with a clone of `owner`, and must cope with whatever an interrupted run has left undone. It spawns its
    /// own tasks through [`Subtasks`].
    pub fn spawn_restarting<T, F>(
        &self,
        name: &'static str,
        owner: &Arc<T>,
        start: impl Fn(Arc<T>) -> F + Send + 'static,
    ) where
        T: Send + Sync + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        // Listed from the start, so that a metric shows the first restart as an increase.
        self.monitor.restarts.lock().entry(name).or_default();
        let owner = owner.clone();
        let start = move || -> BoxFuture<'static, ()> { Box::pin(start(owner.clone())) };
        self.spawn_critical(name, restart_forever(name, Box::new(start), self.monitor.clone()));
    }

    /// Begins the shutdown without waiting for it. From now on, a task that returns has not failed.
    pub fn signal_stop(&self) {
        self.stop.send_replace(true);
    }

    /// Begins the shutdown and waits for all tasks. Dropping the future, as a timeout does, aborts the remaining ones.
    pub async fn stop(&self) {
        self.signal_stop();
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        while tasks.join_next().await.is_some() {}
    }

    fn supervise(&self, name: &'static str, task: BoxFuture<'static, ()>) {
        let monitor = self.monitor.clone();
        let stopping = self.stopping();
        self.tasks.lock().spawn(async move {
            let exit = match catch_critical_task(name, task).await {
                Ok(()) if is_stopping(&stopping) => return,
                Ok(()) => TaskExit::Returned,
                Err(_) => TaskExit::Panicked,
            };
            monitor.record_failure(TaskFailure { task: name, exit });
        });
    }
}

impl TaskMonitor {
    /// Waits until a critical task fails. Returns the first failure, since later ones tend to be its consequences.
    pub async fn wait_for_failure(&self) -> TaskFailure {
        let mut failures = self.first_failure.subscribe();
        loop {
            let failure = *failures.borrow_and_update();
            if let Some(failure) = failure {
                return failure;
            }
            // `self` holds a sender, so the channel cannot close.
            let _ = failures.changed().await;
        }
    }

    /// The health of each restarting task at `now`, sorted by name.
    pub fn health(&self, now: Instant) -> Vec<TaskHealth> {
        let mut health = Vec::new();
        for (&task, history) in self.restarts.lock().iter() {
            health.push(TaskHealth {
                task,
                restarts: history.count,
                is_failing: history.last_failure.is_some_and(|at| now < at + RECOVERY_TIME),
            });
        }
        health
    }

    fn record_failure(&self, failure: TaskFailure) {
        tracing::error!("{failure}");
        self.first_failure.send_modify(|first| *first = first.or(Some(failure)));
    }

    fn record_restart(&self, name: &'static str, now: Instant) {
        let mut restarts = self.restarts.lock();
        let history = restarts.entry(name).or_default();
        history.count += 1;
        history.last_failure = Some(now);
    }
}

/// A closed channel means that the supervisor was dropped, which is a shutdown, too.
fn is_stopping(stopping: &watch::Receiver<bool>) -> bool {
    stopping.has_changed().is_err() || *stopping.borrow()
}

async fn cancel_on_stop(task: BoxFuture<'static, ()>, mut stopping: watch::Receiver<bool>) {
    tokio::select! {
        biased;
        _ = stopping.wait_for(|stopping| *stopping) => {}
        () = task => {}
    }
}

async fn restart_forever(
    name: &'static str,
    start: Box<dyn Fn() -> BoxFuture<'static, ()> + Send>,
    monitor: TaskMonitor,
) {
    let mut backoff = Backoff::new(MIN_RESTART_DELAY, MAX_RESTART_DELAY);
    loop {
        let started = Instant::now();
        let run = start();
        let exit = match isolate_task(run).await {
            Ok(()) => TaskExit::Returned,
            Err(_) => TaskExit::Panicked,
        };
        if started.elapsed() >= RECOVERY_TIME {
            backoff.reset();
        }
        let delay = backoff.next_delay();
        monitor.record_restart(name, Instant::now());
        tracing::error!(task = name, %exit, ?delay, "a background task failed and will restart; report this bug");
        tokio::time::sleep(delay).await;
    }
}
