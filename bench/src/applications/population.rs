//! All simulated processes: starting and stopping them, and waiting until they reach a state.
//!
//! The processes have their own threads. The phases and the bystander run on others, so that their timing does not
//! include the queue of a busy load generator.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tokio::runtime::{self, Handle, Runtime};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::client::ClientContext;
use super::expected::ExpectedLists;
use super::plan::{Plan, ServiceId};
use super::process::SimulatedProcess;
use super::target::Accounts;
use crate::report::{grouped_digits, three_digits};

/// Limits the precision of all measured durations.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The processes that start together when the start is not measured.
const GRADUAL_BATCH: usize = 50;

pub(super) struct Population {
    pub(super) plan: Plan,
    pub(super) context: Arc<ClientContext>,
    pub(super) expected: Arc<ExpectedLists>,
    accounts: Accounts,
    /// In the order of their start.
    running: Vec<RunningProcess>,
    /// Processes that were ever started; no address is used twice.
    started: usize,
    shutdowns: JoinSet<()>,
    /// `None` only while it is dropped.
    runtime: Option<Runtime>,
}

struct RunningProcess {
    process: Arc<SimulatedProcess>,
    task: JoinSet<()>,
}

/// Whether all processes reached a state in time.
#[derive(Clone, Copy)]
pub(super) enum Convergence {
    Reached(Duration),
    Missed { after: Duration, done: usize, total: usize },
}

impl Population {
    pub(super) fn new(plan: Plan, context: Arc<ClientContext>, accounts: Accounts) -> Result<Population> {
        // The server gets the other half of the CPUs.
        let threads = std::thread::available_parallelism()?.get().div_ceil(2);
        let mut builder = runtime::Builder::new_multi_thread();
        builder.worker_threads(threads).thread_name("processes").enable_all();
        Ok(Population {
            expected: Arc::new(ExpectedLists::new(&plan)),
            plan,
            context,
            accounts,
            running: Vec::new(),
            started: 0,
            shutdowns: JoinSet::new(),
            runtime: Some(builder.build()?),
        })
    }

    /// The threads of the processes.
    pub(super) fn runtime(&self) -> &Handle {
        self.runtime
            .as_ref()
            .expect("the runtime lives until the drop")
            .handle()
    }

    pub(super) fn processes(&self) -> impl Iterator<Item = &SimulatedProcess> {
        self.running.iter().map(|running| &*running.process)
    }

    /// Starts a process, and does not wait for it.
    pub(super) fn start(&mut self, service: ServiceId) {
        let plan = self.plan.process(self.started, service);
        self.started += 1;
        self.expected.add(service, plan.ip);
        let credentials = self.accounts.of(service);
        let process = Arc::new(SimulatedProcess::new(plan, credentials, &self.context, &self.expected));
        let mut task = JoinSet::new();
        task.spawn_on(Arc::clone(&process).run(), self.runtime());
        self.running.push(RunningProcess { process, task });
    }

    /// Starts one process for each entry, at a pace that does not overload the server.
    pub(super) async fn start_gradually(&mut self, services: &[ServiceId], batch_limit: Duration) -> Result<()> {
        for batch in services.chunks(GRADUAL_BATCH) {
            for service in batch {
                self.start(*service);
            }
            let started = self
                .wait_for(Instant::now(), batch_limit, SimulatedProcess::has_started)
                .await;
            ensure!(started.is_reached(), "the processes do not start: {started}");
        }
        Ok(())
    }

    /// Lets the oldest process of a service deregister and exit, and does not wait for it.
    pub(super) fn stop_oldest(&mut self, service: ServiceId) {
        let oldest = self.processes().position(|process| process.plan.service == service);
        if let Some(index) = oldest {
            self.stop(index);
        }
    }

    /// Stops the newest processes until `count` remain.
    pub(super) fn shrink_to(&mut self, count: usize) {
        while self.running.len() > count {
            self.stop(self.running.len() - 1);
        }
    }

    /// Waits until all processes meet the condition, or until `limit` has passed since `since`.
    pub(super) async fn wait_for(
        &self,
        since: Instant,
        limit: Duration,
        condition: impl Fn(&SimulatedProcess) -> bool,
    ) -> Convergence {
        let is_pending = |running: &RunningProcess| !condition(&running.process);
        // Each poll resumes at the first pending process. A full pass confirms the end, as a process can fall back.
        let mut resume_at = 0;
        loop {
            let pending = self.running[resume_at..].iter().position(is_pending);
            let pending = pending.map(|offset| resume_at + offset);
            let elapsed = since.elapsed();
            match pending.or_else(|| self.running.iter().position(is_pending)) {
                None => return Convergence::Reached(elapsed),
                Some(index) => resume_at = index,
            }
            if elapsed >= limit {
                return Convergence::Missed {
                    after: elapsed,
                    done: self.processes().filter(|process| condition(process)).count(),
                    total: self.running.len(),
                };
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn stop(&mut self, index: usize) {
        let RunningProcess { process, task } = self.running.remove(index);
        // Ends the redo, which could register the instance again. The connections stay open.
        drop(task);
        self.expected.remove(process.plan.service, process.plan.ip);
        let runtime = self.runtime().clone();
        let shutdown = async move { process.naming.deregister().await };
        self.shutdowns.spawn_on(shutdown, &runtime);
    }
}

impl Drop for Population {
    fn drop(&mut self) {
        // A plain drop would block, which a task must not do.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Convergence {
    pub(super) fn is_reached(self) -> bool {
        matches!(self, Convergence::Reached(_))
    }
}

/// The seconds that it took, or how far it got.
impl fmt::Display for Convergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Convergence::Reached(elapsed) => f.write_str(&three_digits(elapsed.as_secs_f64())),
            Convergence::Missed { after, done, total } => {
                let (done, total) = (grouped_digits(done), grouped_digits(total));
                write!(f, "{done} of {total} after {} s", after.as_secs())
            }
        }
    }
}
