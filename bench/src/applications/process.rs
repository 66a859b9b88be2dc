//! One simulated Spring Cloud Alibaba process: it reads its [`config`]s, registers and subscribes through its
//! [`naming`] client, and then listens to its configs.
//!
//! A real application exits if its first registration fails. This one records a failed startup and goes on, as with
//! `fail-fast: false`, so that every run has the same number of processes.

mod config;
mod naming;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::JoinSet;

use self::config::ConfigClient;
use self::naming::NamingClient;
use super::client::{ClientContext, ClientIdentity, ConnectionInfo, Credentials, Incident};
use super::expected::ExpectedLists;
use super::plan::ProcessPlan;

pub(super) struct SimulatedProcess {
    pub(super) plan: ProcessPlan,
    pub(super) naming: NamingClient,
    config: ConfigClient,
    context: Arc<ClientContext>,
    has_started: AtomicBool,
}

impl SimulatedProcess {
    pub(super) fn new(
        plan: ProcessPlan,
        credentials: Option<Credentials>,
        context: &Arc<ClientContext>,
        expected: &Arc<ExpectedLists>,
    ) -> SimulatedProcess {
        let identity = Arc::new(ClientIdentity {
            ip: plan.ip,
            application: plan.service.name(),
            credentials,
        });
        SimulatedProcess {
            naming: NamingClient::new(&plan, context, &identity, expected),
            config: ConfigClient::new(plan.service, context, &identity),
            plan,
            context: Arc::clone(context),
            has_started: AtomicBool::new(false),
        }
    }

    /// Runs until the future is dropped.
    pub(super) async fn run(self: Arc<Self>) {
        let mut background = JoinSet::new();
        self.config.rpc.start().await;
        background.spawn(Arc::clone(&self.config.rpc).maintain());
        let may_read_configs = self.config.read_all().await;

        self.naming.rpc.start().await;
        background.spawn(Arc::clone(&self.naming.rpc).maintain());
        let process = Arc::clone(&self);
        background.spawn(async move { process.naming.keep_redoing().await });
        let is_registered = self.naming.register().await;
        if !(may_read_configs && is_registered) {
            self.context.record(Incident::FailedStartup);
        }
        self.naming.subscribe_all().await;

        self.has_started.store(true, Ordering::Relaxed);
        self.config.keep_listening().await;
    }

    /// Whether the process has tried each step of its startup once.
    pub(super) fn has_started(&self) -> bool {
        self.has_started.load(Ordering::Relaxed)
    }

    /// Whether the process has nothing left to redo, and all its lists are right.
    pub(super) fn is_settled(&self) -> bool {
        self.naming.is_registered()
            && self.naming.is_subscribed()
            && self.naming.has_right_lists()
            && self.config.is_listening()
    }

    /// Whether both clients have a healthy connection that meets the condition.
    pub(super) fn is_connected(&self, condition: impl Fn(ConnectionInfo) -> bool) -> bool {
        let connections = [&self.naming.rpc, &self.config.rpc].map(|client| client.healthy_connection());
        connections.into_iter().all(|open| open.is_some_and(&condition))
    }
}
