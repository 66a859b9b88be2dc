//! Everything that the phases of a run share: the server, the processes and the bystander.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Result, ensure};

use super::arguments::ApplicationArguments;
use super::bystander::Bystander;
use super::client::{ClientContext, Patience};
use super::meter::PhaseMeter;
use super::phase::{MAX_OVERLOAD_CLIENTS, Phase};
use super::plan::{Plan, ServiceId};
use super::population::{Convergence, Population};
use super::process::SimulatedProcess;
use super::target::{Accounts, Target};
use crate::host;

/// A naming and a config connection.
const SOCKETS_PER_PROCESS: usize = 2;

/// For logins and reconnects of the processes.
const SPARE_SOCKETS: usize = 200;

/// For the bystander and for logins. The overload phase needs more.
const STANDALONE_SOCKETS: usize = 100;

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
        let mut standalone_sockets = STANDALONE_SOCKETS;
        if arguments.phases.is_empty() || arguments.phases.contains(&Phase::Overload) {
            standalone_sockets += MAX_OVERLOAD_CLIENTS;
        }
        let process_sockets = host::raise_open_file_limit()?.saturating_sub(standalone_sockets + OTHER_FILES);
        let max_processes = process_sockets.saturating_sub(SPARE_SOCKETS + SERVER_FILES) / SOCKETS_PER_PROCESS;
        ensure!(
            arguments.processes <= max_processes,
            "the limit of open files allows only {max_processes} processes; raise it with `ulimit -n`"
        );
        let (target, accounts) = Target::prepare(arguments).await?;
        let standalone_context = ClientContext::new(target.addresses(), Patience::JavaDefaults, standalone_sockets);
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
