//! `/metrics`: metrics in the Prometheus text format. `docs/reference/metrics.md` is generated from their help texts.
//! No label depends on client input, so the number of series is bounded.

mod families;
mod labeled;
mod sites;

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use orana_access::AccessControl;
use orana_api::sites::SiteLink;
use orana_catalog::Catalog;
use orana_member::panic_policy::PANICKED_REQUESTS;
use orana_member::{MemberHandle, StateCheck};
use orana_transport::admission::{Admission, PortKind};
use orana_transport::scheduler::Scheduler;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::{Registry, Unit};

use super::adapters::ConnectedAdapters;

/// Blocks, because it counts all instances and clients.
pub(super) fn render(
    server: &ConnectedAdapters,
    catalog: &Catalog,
    access: &AccessControl,
    links: &[SiteLink],
) -> String {
    let member = &server.member;
    let status = member.status();
    let state_stats = member.state_stats();
    let watches = member.watch_stats();
    let counts = &server.zookeeper.stats;
    let admitted = server.admission.counters(PortKind::ZooKeeper);
    let mut registry = Registry::default();
    families::add_process(&mut registry);
    let mut page = MetricsPage(registry.sub_registry_with_prefix("orana"));
    page.about("1 while this member serves clients, also as a follower; 0 after its removal from the cluster")
        .gauge("up", u64::from(status.removal.is_none()));
    page.add_version();
    page.about("1 if this member is the leader. The sum over all members is 1, except during an election")
        .gauge("leader", u64::from(status.role == "leader"));
    page.about("1 while the cluster has quorum. Without quorum, clients can read, and register provisionally")
        .gauge("has_quorum", u64::from(status.has_quorum));
    page.about("Members of the cluster. A single server is a cluster of one")
        .gauge("members", member.members().len() as u64);
    page.about("Committed log entries that this member has not applied yet")
        .gauge("lag_entries", status.lag);
    page.about("How far the system clock of this host is ahead of the time of the cluster; negative if it is behind")
        .seconds("clock_skew", status.clock_skew_ms as f64 / 1000.0);
    page.about("1 if a quorum agrees on a state that differs from this member's, so that it needs a resync")
        .gauge("state_outvoted", u64::from(status.state_check == StateCheck::Outvoted));
    page.about("1 if this member's state differs from another member's, and no quorum of one build decides the matter")
        .gauge("state_disputed", u64::from(status.state_check == StateCheck::Disputed));
    page.about("Seconds since the server started")
        .gauge("uptime_seconds", status.uptime.as_secs());
    page.about("Read requests and blocking steps of background tasks that failed because of a bug in Orana")
        .counter("request_panics", &PANICKED_REQUESTS);
    page.about("Term of the leader. Increases with each election")
        .gauge("raft_term", status.term);
    page.about("Index of the last entry in the Raft log")
        .gauge("raft_log_index", status.last_log);
    page.about("Index of the last applied entry")
        .gauge("raft_applied_index", status.last_applied);
    page.about("Index of the last entry in the newest snapshot")
        .gauge("raft_snapshot_index", status.last_snapshot);
    page.about("Nodes in the tree")
        .gauge("tree_nodes", state_stats.nodes as u64);
    page.about("Ephemeral nodes in the tree")
        .gauge("tree_ephemerals", state_stats.ephemerals as u64);
    page.about("Bytes of paths and data in the tree")
        .gauge("tree_bytes", state_stats.bytes);
    let usage = member.state_usage();
    page.about("Estimated memory of all nodes, instances, configurations and sessions")
        .gauge("state_bytes", usage.bytes);
    page.about("Size of the state at which new data is rejected: the setting `max-state-bytes`")
        .gauge("state_limit_bytes", usage.max_bytes);
    page.about("Estimated memory of the watches and subscriptions of all clients")
        .gauge("subscription_bytes", member.subscription_budget().used_bytes() as u64);
    page.about("Leases. Each ZooKeeper session is one")
        .gauge("leases", state_stats.leases as u64);
    page.about(
        "Leases kept by self-preservation, because many clients missed heartbeats at the same time or this member has \
         lost quorum",
    )
    .gauge(
        "suspect_leases",
        member.read_instances(|state| state.suspects().count()) as u64,
    );
    page.add_provisional(member);
    page.about("Watches of all clients")
        .gauge("watches", watches.watches as u64);
    page.about("Paths with at least one watch")
        .gauge("watched_paths", watches.paths as u64);
    page.about("Bytes of accepted commands that are not applied yet")
        .gauge("outstanding_bytes", member.outstanding_bytes() as u64);
    page.about("Bytes of Raft log entries on disk")
        .gauge("disk_log_bytes", status.disk.log_bytes);
    page.about("Bytes of the newest snapshot")
        .gauge("disk_snapshot_bytes", status.disk.snapshot_bytes);
    page.about("Free bytes on the file system of the data directory")
        .gauge("disk_free_bytes", status.disk.free_bytes.unwrap_or(0));
    page.about("1 if writes are rejected because the disk is nearly full")
        .gauge("disk_writes_rejected", u64::from(status.writes_rejected));
    page.about("1 while the disk is failing, so that this member only serves reads")
        .gauge("disk_failed", u64::from(status.disk_failure.is_some()));
    page.about("Open connections from ZooKeeper clients")
        .gauge("zookeeper_connections", server.zookeeper.connection_count() as u64);
    page.about("ZooKeeper connections that were accepted")
        .counter("zookeeper_connections_accepted", &admitted.accepted);
    page.about("ZooKeeper connections that were rejected at a limit")
        .counter("zookeeper_connections_rejected", &admitted.rejected);
    page.about("ZooKeeper connections that were closed for an error or a timeout of the client")
        .total(
            "zookeeper_connections_dropped",
            counts.connections_dropped.load(Relaxed) + admitted.dropped.load(Relaxed),
        );
    page.about("Requests from ZooKeeper clients")
        .counter("zookeeper_requests", &counts.received);
    page.about("Requests from ZooKeeper clients that could not be decoded")
        .counter("zookeeper_requests_malformed", &counts.malformed);
    page.about("Replies and watch events that were sent to ZooKeeper clients")
        .counter("zookeeper_responses", &counts.sent);
    page.about("Watch events that were sent to ZooKeeper clients")
        .counter("zookeeper_events", &counts.events);
    page.about("Watch events that were delayed to join them with later events of the same directory")
        .counter("zookeeper_events_held", &counts.events_held);
    page.about("Failed authentications from ZooKeeper clients")
        .counter("zookeeper_auth_failed", &counts.auth_failed);
    page.about("Bytes received from ZooKeeper clients")
        .counter("zookeeper_received_bytes", &counts.bytes_received);
    page.about("Bytes in memory that ZooKeeper clients have not read yet. The limit is `max-unread-bytes`")
        .gauge("zookeeper_unread_bytes", server.zookeeper.output_budget.bytes() as u64);
    page.about("Bytes sent to ZooKeeper clients")
        .counter("zookeeper_sent_bytes", &counts.bytes_sent);
    let (_, average, highest) = counts.latency.millis();
    page.about("Average time from the arrival of a ZooKeeper request to its reply")
        .seconds("zookeeper_latency_average", average / 1000.0);
    page.about("Highest time from the arrival of a ZooKeeper request to its reply")
        .seconds("zookeeper_latency_highest", highest as f64 / 1000.0);
    page.add_dubbo(&server.dubbo);
    page.add_admission(&server.admission);
    page.add_scheduler(&server.admission.scheduler);
    page.about("Bytes of the instance lists that were pushed to Nacos gRPC clients, after compression")
        .counter("nacos_pushed_bytes", &server.nacos.grpc.traffic.sent_list_bytes);
    page.add_protocols(server, access);
    page.add_clients(catalog);
    page.add_inventory(catalog);
    page.add_sites(links);
    page.add_writes(member);
    page.add_maintenance(server);
    if let Some(bytes) = resident_bytes() {
        page.about("Resident memory of the process in bytes")
            .gauge("process_resident_bytes", bytes);
    }
    let mut text = String::new();
    // Writing to a string cannot fail, and all metrics hold constant values.
    let _ = encode(&mut text, &registry);
    text
}

struct MetricsPage<'r>(&'r mut Registry);

/// A metric whose description is known.
struct MetricEntry<'p> {
    page: &'p mut Registry,
    help: &'static str,
}

impl MetricEntry<'_> {
    fn gauge(self, name: &str, value: u64) {
        self.page.register(name, self.help, ConstGauge::new(value));
    }

    fn counter(self, name: &str, value: &AtomicU64) {
        self.total(name, value.load(Relaxed));
    }

    fn total(self, name: &str, value: u64) {
        self.page.register(name, self.help, ConstCounter::new(value));
    }

    fn seconds(self, name: &str, value: f64) {
        let gauge = ConstGauge::new(value);
        self.page.register_with_unit(name, self.help, Unit::Seconds, gauge);
    }
}

impl MetricsPage<'_> {
    fn about(&mut self, help: &'static str) -> MetricEntry<'_> {
        let page = &mut *self.0;
        MetricEntry { page, help }
    }

    fn add_provisional(&mut self, member: &MemberHandle) {
        let status = member.provisional_status();
        let registrations = status.map_or(0, |status| status.registrations);
        let deregistrations = status.map_or(0, |status| status.deregistrations);
        self.about("1 while this member keeps changes of leased instances in its memory, because it has lost quorum")
            .gauge("provisional", u64::from(status.is_some()));
        self.about("Registrations that wait for a quorum. Members that reach one another have the same ones")
            .gauge("provisional_registrations", registrations as u64);
        self.about("Deregistrations and lease revocations that wait for a quorum")
            .gauge("provisional_deregistrations", deregistrations as u64);
        self.about("Provisional changes that this member has written to the log after an outage")
            .total("provisional_changes_merged", member.merged_changes());
    }

    fn add_scheduler(&mut self, scheduler: &Scheduler) {
        self.about("How long tasks have lately waited for a thread; at half a second the member counts as overloaded")
            .seconds("scheduling_delay", scheduler.delay().as_secs_f64());
        self.about("Requests and gRPC connections rejected because they could not be answered in time")
            .total("client_requests_shed", scheduler.shed_requests());
        self.about("Pushes to Nacos gRPC clients that are due and wait for a slot")
            .gauge("pushes_waiting", scheduler.waiting_pushes() as u64);
    }

    fn add_admission(&mut self, admission: &Admission) {
        let usage = admission.usage();
        self.about("Open connections on all client ports")
            .gauge("client_connections", usage.connections as u64);
        self.about("Open connections that have not logged in").gauge(
            "client_connections_without_login",
            usage.connections_without_login as u64,
        );
        self.about("Maximum number of connections on all client ports")
            .gauge("client_connections_limit", usage.max_connections as u64);
        self.about("Connections that were rejected at a limit, on all client ports")
            .total("client_connections_rejected", admission.total(|port| &port.rejected));
        self.about("Connections closed for a limit, a missing login, a failed handshake or a wrong protocol")
            .total("client_connections_dropped", admission.total(|port| &port.dropped));
        self.about("Requests rejected because too many were open").total(
            "client_requests_rejected",
            admission.total(|port| &port.rejected_requests),
        );
        self.about("Bytes of large requests that are incomplete or wait. The limit is `max-received-bytes`")
            .gauge("client_received_bytes", usage.received_bytes as u64);
        self.about("Bytes of large responses that clients have not read, without those of ZooKeeper")
            .gauge("client_unread_bytes", usage.unsent_bytes as u64);
    }

    fn add_dubbo(&mut self, adapter: &orana_protocol_dubbo::DubboAdapter) {
        let counts = &adapter.stats;
        self.about("Open connections to the `dubbo://` registry that have sent a request")
            .gauge("dubbo_connections", adapter.session_count() as u64);
        self.about("URLs that are registered through `dubbo://`")
            .gauge("dubbo_registrations", counts.registrations.load(Relaxed));
        self.about("Subscriptions through `dubbo://`")
            .gauge("dubbo_subscriptions", counts.subscriptions.load(Relaxed));
        self.about("Distinct queries of the subscriptions through `dubbo://`")
            .gauge("dubbo_queries", adapter.publisher.query_count() as u64);
        self.about("Requests to the `dubbo://` registry")
            .counter("dubbo_requests", &counts.requests);
        self.about("Requests to the `dubbo://` registry that got an error")
            .counter("dubbo_requests_rejected", &counts.rejected);
        self.about("Provider lists that were delivered through `dubbo://`")
            .counter("dubbo_pushes", &counts.pushes);
        self.about("Failed attempts to deliver a provider list through `dubbo://`")
            .counter("dubbo_pushes_failed", &counts.pushes_failed);
    }
}

fn resident_bytes() -> Option<u64> {
    let statm = std::fs::read_to_string("/proc/self/statm").ok()?;
    let pages: u64 = statm.split_whitespace().nth(1)?.parse().ok()?;
    Some(pages * rustix::param::page_size() as u64)
}
