//! The metrics that all protocol adapters share, and those of the catalog, the writes and the process.

use std::time::Instant;

use orana_access::{AccessControl, ProtocolKind};
use orana_api::processes::InstanceState;
use orana_catalog::describe_health;
use orana_catalog::{Catalog, ClientScope, ConfigId, Health};
use orana_member::{DurationCounts, MemberHandle, wall_time};
use prometheus_client::encoding::EncodeMetric;
use prometheus_client::metrics::TypedMetric;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Metric, Registry, Unit};
use rustix::process::{Resource, getrlimit};

use super::labeled::{ConstHistogram, LabeledMetric};
use super::{MetricEntry, MetricsPage};
use crate::app::adapters::ConnectedAdapters;

/// The values of the label `health`: the states of an instance in the API.
const HEALTH_LABELS: [&str; 7] = [
    "up",
    "starting",
    "suspect",
    "unhealthy",
    "disabled",
    "drained",
    "terminating",
];

/// The position in [`HEALTH_LABELS`].
fn health_position(health: &Health) -> usize {
    match describe_health(health) {
        InstanceState::Up => 0,
        InstanceState::Starting => 1,
        InstanceState::Suspect => 2,
        InstanceState::Unhealthy => 3,
        InstanceState::Disabled => 4,
        InstanceState::Drained => 5,
        InstanceState::Terminating => 6,
    }
}

fn count(value: usize) -> ConstGauge<u64> {
    ConstGauge::new(value as u64)
}

fn by_protocol<M: EncodeMetric + TypedMetric>(read: impl Fn(ProtocolKind) -> M) -> LabeledMetric<M> {
    LabeledMetric {
        label: "protocol",
        series: ProtocolKind::ALL
            .map(|protocol| (protocol.name(), read(protocol)))
            .into(),
    }
}

/// These have the names that Prometheus' own libraries use, so that common alerts work.
pub(super) fn add_process(registry: &mut Registry) {
    if let Ok(open) = std::fs::read_dir("/proc/self/fd") {
        registry.register("process_open_fds", "Open file descriptors", count(open.count()));
    }
    if let Some(limit) = getrlimit(Resource::Nofile).current {
        registry.register(
            "process_max_fds",
            "Maximum number of open file descriptors",
            ConstGauge::new(limit),
        );
    }
}

impl MetricEntry<'_> {
    pub(super) fn metric(self, name: &str, metric: impl Metric) {
        self.page.register(name, self.help, metric);
    }

    pub(super) fn in_seconds(self, name: &str, metric: impl Metric) {
        self.page.register_with_unit(name, self.help, Unit::Seconds, metric);
    }

    fn histogram(self, name: &str, counts: DurationCounts) {
        self.in_seconds(name, ConstHistogram(counts));
    }
}

impl MetricsPage<'_> {
    pub(super) fn add_version(&mut self) {
        let version = LabeledMetric {
            label: "version",
            series: vec![(env!("CARGO_PKG_VERSION"), count(1))],
        };
        self.about("Always 1, with the version of this member")
            .metric("build_info", version);
    }

    pub(super) fn add_protocols(&mut self, server: &ConnectedAdapters, access: &AccessControl) {
        let connections = by_protocol(|protocol| count(server.connections(protocol)));
        self.about("Open connections on the ports of a protocol. All on the HTTP port count for `http`")
            .metric("protocol_connections", connections);
        let requests = by_protocol(|protocol| ConstCounter::new(server.traffic(protocol).requests));
        self.about("Requests from clients, on any port. Probes and `/metrics` are excluded")
            .metric("protocol_requests", requests);
        let errors = by_protocol(|protocol| ConstCounter::new(server.traffic(protocol).errors));
        self.about(
            "Requests that were rejected or have failed. A missing subject or a failed condition is not an error",
        )
        .metric("protocol_errors", errors);
        let pushes = by_protocol(|protocol| ConstCounter::new(server.traffic(protocol).pushes));
        self.about("Watch events, lists and change notifications, also as responses to long polls. Eureka has none")
            .metric("protocol_pushes", pushes);
        let delays = by_protocol(|protocol| ConstHistogram(server.traffic(protocol).push_delays));
        self.about("Time from a change at this member to its push, with the wait for further changes")
            .in_seconds("protocol_push_delay", delays);
        let logins = by_protocol(|protocol| ConstCounter::new(access.failed_logins(protocol)));
        self.about("Passwords, API tokens and session tokens that were rejected")
            .metric("logins_failed", logins);
    }

    pub(super) fn add_clients(&mut self, catalog: &Catalog) {
        let report = catalog.own_clients(&ClientScope::Counts);
        let subscription_counts = |protocol: ProtocolKind| {
            let clients = report.clients.iter().filter(move |client| client.protocol == protocol);
            clients.map(|client| client.subscription_count)
        };
        let clients = by_protocol(|protocol| count(subscription_counts(protocol).count()));
        self.about("Sessions, connections, event streams, and hosts that have polled in the last 40 s")
            .metric("protocol_clients", clients);
        let subscribers =
            by_protocol(|protocol| count(subscription_counts(protocol).filter(|count| *count > 0).count()));
        self.about("Clients that watch a list, a configuration or a node")
            .metric("subscribers", subscribers);
        let subscriptions = by_protocol(|protocol| count(subscription_counts(protocol).sum()));
        self.about("Lists, configurations and nodes that clients watch")
            .metric("subscriptions", subscriptions);
    }

    pub(super) fn add_inventory(&mut self, catalog: &Catalog) {
        let view = catalog.unrestricted_view_blocking();
        let now = wall_time();
        let mut instances = [0; HEALTH_LABELS.len()];
        for instance in view.services().flat_map(|service| service.instances.iter()) {
            instances[health_position(&instance.health(now))] += 1;
        }
        self.about("Services in all namespaces. All members have the same number")
            .gauge("services", view.services().count() as u64);
        let instances = LabeledMetric {
            label: "health",
            series: HEALTH_LABELS.into_iter().zip(instances.map(count)).collect(),
        };
        self.about("Instances of all services. Rules do not change their health here")
            .metric("instances", instances);
        self.about("Configurations and rules in all namespaces")
            .gauge("configs", ConfigId::all(view.state(), None).len() as u64);
    }

    pub(super) fn add_writes(&mut self, member: &MemberHandle) {
        let timings = member.timings();
        self.about("Log flush latency")
            .histogram("disk_flush_duration", timings.flushes.counts());
        self.about("For each batch of writes: time from the arrival of the oldest until this member applies it")
            .histogram("commit_duration", timings.commits.counts());
        self.about("1 after three flushes of over 0.5 s that no fast ones outweigh, or one of 5 s, also if it hangs")
            .gauge("disk_slow", u64::from(timings.slow_flush(Instant::now()).is_some()));
    }

    /// Background tasks, certificates and backups.
    pub(super) fn add_maintenance(&mut self, server: &ConnectedAdapters) {
        let tasks = server.task_health().into_iter();
        let restarts = LabeledMetric {
            label: "task",
            series: tasks
                .map(|health| (health.task, ConstCounter::new(health.restarts)))
                .collect(),
        };
        self.about("Restarts of a background task after it panicked or exited unexpectedly")
            .metric("task_restarts", restarts);
        if let Some(identity) = &server.identity {
            let expiry = identity.expiry();
            let times = [
                ("member", expiry.member),
                ("ca", expiry.ca),
                ("client_ca", expiry.client_ca),
            ];
            let known = times
                .into_iter()
                .filter_map(|(name, at)| Some((name, ConstGauge::new(at?))));
            let times = LabeledMetric {
                label: "certificate",
                series: known.collect(),
            };
            self.about("Certificate expiration time, as a Unix timestamp. Absent without certificates")
                .in_seconds("certificate_expiry_timestamp", times);
        }
        if let Some(backups) = &server.backups {
            self.about("1 while the scheduled backup of this member fails. Absent without `backup-directory`")
                .gauge("scheduled_backup_failed", u64::from(backups.failure().is_some()));
        }
        if let Some(at) = server.member.clone_state().last_backup_at() {
            self.about("Time of the latest backup of any member, as a Unix timestamp. Absent before the first one")
                .seconds("last_backup_timestamp", at.as_millis() as f64 / 1_000.0);
            self.about("Time since the latest backup of any member. Absent before the first one")
                .seconds("last_backup_age", (wall_time() - at).as_secs_f64());
        }
    }
}
