//! `/v1/status`: the state of the member and its protocol adapters as one document.

use std::sync::atomic::Ordering::Relaxed;

use orana_api::status::{ClusterStatus, DiskStatus, DubboStatus, LogStatus, MemoryStatus, ServerStatus, WatchStatus};
use orana_catalog::describe_provisional;

use super::adapters::ConnectedAdapters;

pub(super) fn read(adapters: &ConnectedAdapters) -> ServerStatus {
    let member = &adapters.member;
    let status = member.status();
    let state_stats = member.state_stats();
    let watches = member.watch_stats();
    let dubbo = &adapters.dubbo;
    ServerStatus {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        role: status.role.to_owned(),
        term: status.term,
        cluster: ClusterStatus {
            members: member.members().len(),
            quorum: status.has_quorum,
            removed: status.removal,
            lag: status.lag,
        },
        provisional: describe_provisional(member),
        uptime_ms: status.uptime.as_millis() as u64,
        zxid: format!("{:#x}", state_stats.zxid),
        index: LogStatus {
            log: status.last_log,
            applied: status.last_applied,
            snapshot: status.last_snapshot,
        },
        leases: state_stats.leases,
        suspects: member.read_instances(|state| state.suspects().count()),
        nodes: state_stats.nodes,
        ephemerals: state_stats.ephemerals,
        watches: WatchStatus {
            observers: watches.observers,
            paths: watches.paths,
            watches: watches.watches,
        },
        connections: adapters.zookeeper.connection_count(),
        zookeeper: adapters.zookeeper.port.get().cloned(),
        dubbo: DubboStatus {
            connections: dubbo.session_count(),
            registrations: dubbo.stats.registrations.load(Relaxed),
            subscriptions: dubbo.stats.subscriptions.load(Relaxed),
        },
        bytes: MemoryStatus {
            tree: state_stats.bytes,
            outstanding: member.outstanding_bytes(),
        },
        disk: DiskStatus {
            log: status.disk.log_bytes,
            snapshot: status.disk.snapshot_bytes,
            files: status.disk.file_bytes,
            free: status.disk.free_bytes,
            writes_rejected: status.writes_rejected,
            failure: status.disk_failure,
        },
    }
}
