//! `/v1/status`: the state of the server as one JSON document.

use std::sync::atomic::Ordering::Relaxed;

use serde_json::{Value, json};

use crate::app::RunningServer;

/// The document. New versions add fields but never remove or rename them.
pub(super) fn status_document(server: &RunningServer) -> Value {
    let member = &server.member;
    let (status, census, watches) = (member.status(), member.state_stats(), member.watch_stats());
    let dubbo = &server.dubbo;
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "role": status.role,
        "term": status.term,
        "cluster": {
            "members": member.members().len(),
            // Whether a majority of them is connected. Without one, clients can only read.
            "majority": status.has_majority,
            // What the operator must do, if this member was removed. It serves no clients then.
            "removed": status.removal,
            // Committed log entries that this member has not applied yet.
            "lag": status.lag,
        },
        "uptime_ms": status.uptime.as_millis() as u64,
        "zxid": census.zxid.to_string(),
        "index": {
            "log": status.last_log,
            "applied": status.last_applied,
            "snapshot": status.last_snapshot,
        },
        "leases": census.leases,
        // Leases whose expiry is held back, because many clients fell silent together.
        "suspects": member.read(|state| state.suspects().len()),
        "nodes": census.nodes,
        "ephemerals": census.ephemerals,
        "watches": {
            "observers": watches.observers,
            "paths": watches.paths,
            "watches": watches.watches,
        },
        // Of the ZooKeeper front-end.
        "connections": server.zookeeper.connection_count(),
        "dubbo": {
            "connections": dubbo.session_count(),
            "registrations": dubbo.stats.registrations.load(Relaxed),
            "subscriptions": dubbo.stats.subscriptions.load(Relaxed),
        },
        "bytes": {
            // Paths and data.
            "tree": census.bytes,
            // Accepted commands that are not applied yet.
            "outstanding": member.outstanding_bytes(),
        },
        "disk": {
            "log": status.disk.log_bytes,
            "snapshot": status.disk.snapshot_bytes,
            "files": status.disk.file_bytes,
            "free": status.disk.free_bytes,
            "writes_refused": status.writes_refused,
            // Why the disk does not work. The server only answers reads then, and tries again by itself.
            "failure": status.disk_failure,
        },
    })
}
