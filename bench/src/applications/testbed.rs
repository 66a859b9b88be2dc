//! Everything that the phases of a run share: the server, the processes and the bystander.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use rustix::process::{Resource, getrlimit, setrlimit};

use super::arguments::ApplicationArguments;
use super::bystander::Bystander;
use super::client::{ClientContext, Patience};
use super::meter::PhaseMeter;
use super::plan::{Plan, ServiceId};
use super::population::{Convergence, Population};
use super::process::SimulatedProcess;
use super::target::{Accounts, Target};

/// A naming and a config connection.
const SOCKETS_PER_PROCESS: usize = 2;

/// For logins and reconnects of the processes.
const SPARE_SOCKETS: usize = 200;

/// For the bystander and the clients of the overload phase.
const STANDALONE_SOCKETS: usize = 400;

/// For logs, `/proc`, the runtimes and the HTTP API.
const OTHER_FILES: usize = 100;

/// A member inherits the limit of open files, and keeps this many of them from its clients.
const SERVER_FILES: usize = 1024;

pub(super) struct Testbed<'a> {
    pub(super) arguments: &'a ApplicationArguments,
    pub(super) population: Population,
    pub(super) bystander: Arc<Bystander>,
    /// Keeps the incidents of the benchmark's own clients apart from those of the processes.
    pub(super) standalone_context: Arc<ClientContext>,
    pub(super) accounts: Accounts,
    pub(super) target: Target,
    /// The number of processes that fit into the limit of open files.
    pub(super) max_processes: usize,
}

impl Testbed<'_> {
    /// Prepares the server and publishes the configs. No process runs yet.
    pub(super) async fn prepare(arguments: &ApplicationArguments) -> Result<Testbed<'_>> {
        let process_sockets = raise_open_file_limit()?.saturating_sub(STANDALONE_SOCKETS + OTHER_FILES);
        let max_processes = process_sockets.saturating_sub(SPARE_SOCKETS + SERVER_FILES) / SOCKETS_PER_PROCESS;
        ensure!(
            arguments.processes <= max_processes,
            "the limit of open files allows only {max_processes} processes; raise it with `ulimit -n`"
        );
        let (target, accounts) = Target::prepare(arguments).await?;
        let standalone_context = ClientContext::new(target.addresses(), Patience::JavaDefaults, STANDALONE_SOCKETS);
        let bystander = Bystander::connect(&standalone_context, accounts.of(ServiceId::LARGE)).await?;

        let plan = Plan::new(arguments.processes);
        let configs: BTreeSet<_> = plan.services().flat_map(ServiceId::configs).collect();
        for key in configs {
            bystander.publish(key).await?;
        }
        let context = ClientContext::new(target.addresses(), arguments.patience(), process_sockets);
        Ok(Testbed {
            arguments,
            population: Population::new(plan, context, accounts.clone())?,
            bystander: Arc::new(bystander),
            standalone_context,
            accounts,
            target,
            max_processes,
        })
    }

    pub(super) fn start_meter(&self) -> Result<PhaseMeter> {
        PhaseMeter::start(&self.population, self.target.process_ids())
    }

    /// Waits until all processes meet the condition, for at most the limit of a phase.
    pub(super) async fn wait_for(&self, since: Instant, condition: impl Fn(&SimulatedProcess) -> bool) -> Convergence {
        self.population.wait_for(since, self.arguments.limit(), condition).await
    }

    pub(super) async fn wait_until_settled(&self) -> Convergence {
        self.wait_for(Instant::now(), SimulatedProcess::is_settled).await
    }

    /// Fails if a member has exited, or if a client has received a wrong message.
    pub(super) fn check(&mut self) -> Result<()> {
        if let Target::Started(cluster) = &mut self.target {
            cluster.check_running()?;
        }
        self.population.context.check()?;
        self.standalone_context.check()
    }
}

/// Raises the soft limit to the hard one, and returns it. The members inherit it.
fn raise_open_file_limit() -> Result<usize> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit)?;
    let files = limit.current.context("Linux always limits open files")?;
    Ok(usize::try_from(files)?)
}
