//! Starts the features, and mounts their routes. This is the only place that knows all of them.

use std::sync::Arc;

use orana_access::{AccessControl, ProtocolKind};
use orana_accounts::Accounts;
use orana_catalog::Catalog;
use orana_configs::Configs;
use orana_deployments::{ApplyTimes, Deployments};
use orana_diagnostics::{ClientPort, Diagnostics, DiagnosticsSettings, Features};
use orana_kernel::{Kernel, KernelSettings, SystemCaller};
use orana_kubernetes::{Kubernetes, PodApi};
use orana_member::supervisor::Supervisor;
use orana_migration::Migration;
use orana_sites::Sites;
use orana_traffic::{Traffic, TrafficSettings};
use orana_transport::routing::{ApiRouter, RequestCheck};

use super::adapters::ConnectedAdapters;
use crate::config::ServerConfig;

/// The features of a running server.
pub(super) struct RunningFeatures {
    pub(super) kernel: Arc<Kernel>,
    /// For the work that the server does at startup. No request may reach it.
    pub(super) system: SystemCaller,
    pub(super) accounts: Arc<Accounts>,
    pub(super) configs: Arc<Configs>,
    deployments: Arc<Deployments>,
    pub(super) diagnostics: Arc<Diagnostics>,
    migration: Arc<Migration>,
    pub(super) sites: Arc<Sites>,
    pub(super) traffic: Arc<Traffic>,
}

impl RunningFeatures {
    /// `tasks` gets their background work, which ends when the server stops.
    pub(super) fn start(
        kernel: Arc<Kernel>,
        system: SystemCaller,
        access: &Arc<AccessControl>,
        config: &ServerConfig,
        ports: Vec<ClientPort>,
        adapters: ConnectedAdapters,
        tasks: &Supervisor,
    ) -> RunningFeatures {
        let accounts = Accounts::new(kernel.clone(), access.clone(), config.data.clone());
        let sites = Sites::new(kernel.clone());
        let migration = Migration::new(kernel.clone(), access.clone(), Box::new(adapters.clone()));
        let settings = TrafficSettings {
            directory: config.data.join("monitor"),
            prometheus: config.prometheus.clone(),
        };
        let traffic = Traffic::new(kernel.clone(), sites.clone(), settings);
        let configs = Configs::new(kernel.clone(), traffic.clone());
        let apply_times = ApplyTimes {
            dubbo: config.drain_apply_dubbo,
            other: config.drain_apply_other,
        };
        let deployments = Deployments::new(
            kernel.clone(),
            sites.clone(),
            traffic.clone(),
            migration.clone(),
            apply_times,
        );
        let others = Features {
            accounts: accounts.clone(),
            configs: configs.clone(),
            deployments: deployments.clone(),
            migration: migration.clone(),
            sites: sites.clone(),
            traffic: traffic.clone(),
        };
        let settings = DiagnosticsSettings {
            ports,
            monitor: config.monitor,
        };
        let diagnostics = Diagnostics::new(kernel.clone(), others, settings, Box::new(move || adapters.report()));

        configs.spawn_tasks(&system, tasks);
        deployments.spawn_tasks(&system, tasks);
        diagnostics.spawn_tasks(&system, tasks);
        migration.spawn_tasks(&system, tasks);
        sites.spawn_tasks(&system, tasks);
        traffic.spawn_tasks(&system, tasks);
        RunningFeatures {
            kernel,
            system,
            accounts,
            configs,
            deployments,
            diagnostics,
            migration,
            sites,
            traffic,
        }
    }

    /// Follows the pods of `api`. Without one, the leader forgets the pods that it has.
    pub(super) fn follow_pods(&self, api: Option<Arc<dyn PodApi>>, tasks: &Supervisor) {
        Kubernetes::new(self.kernel.clone(), self.deployments.clone(), api).spawn_tasks(&self.system, tasks);
    }

    /// Adds the routes of all features. The kernel checks each request before its handler runs.
    pub(super) fn mount(&self, router: ApiRouter) -> ApiRouter {
        let check: Arc<dyn RequestCheck> = self.kernel.clone();
        let routes = [
            self.accounts.routes(),
            self.configs.routes(),
            self.deployments.routes(),
            self.diagnostics.routes(),
            self.migration.routes(),
            self.sites.routes(),
            self.traffic.routes(),
        ];
        routes
            .into_iter()
            .fold(router, |router, routes| router.mount(routes, Some(&check)))
    }
}

/// Starts the interface that the features get.
pub(super) fn start_kernel(
    catalog: &Arc<Catalog>,
    access: &Arc<AccessControl>,
    config: &ServerConfig,
    ports: &[ClientPort],
    tasks: &Supervisor,
) -> (Arc<Kernel>, SystemCaller) {
    let http_port = ports.iter().find(|port| port.protocol == ProtocolKind::Http);
    let settings = KernelSettings {
        directory: config.data.clone(),
        event_log_bytes: config.event_log_bytes,
        http_address: http_port.map(|port| port.address),
    };
    Kernel::start(catalog.clone(), access, settings, tasks)
}
