//! The four-letter word `dump`: sessions, ephemeral nodes and connections in the layout of ZooKeeper's `DumpCommand`.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Instant;

use chrono::DateTime;
use orana_state::{LeaseId, State};

use crate::adapter::ZooKeeperAdapter;
use crate::client_connection::ClientConnection;

/// Lines grouped by when their subject expires, in seconds since 1970.
type ExpirySets = BTreeMap<i64, Vec<String>>;

pub(crate) fn render(adapter: &ZooKeeperAdapter, connections: &[Arc<ClientConnection>]) -> String {
    let member = &adapter.member;
    let state = member.read(State::clone);
    let now = Instant::now();
    let wall_now = orana_member::wall_time();
    let expiry_of = |session: Option<LeaseId>| {
        let remaining = session.and_then(|session| member.lease_remaining(session, now));
        (wall_now + remaining.unwrap_or_default()).as_secs()
    };

    let mut text = "SessionTracker dump:\n".to_owned();
    if member.is_leader() {
        let mut sessions = ExpirySets::new();
        for (id, _) in state.sessions() {
            sessions
                .entry(expiry_of(Some(id)))
                .or_default()
                .push(format!("0x{:x}", id.0));
        }
        write_expiry_sets(&mut text, "Session", &sessions);
    } else {
        // Only the leader knows when the sessions of other members expire.
        let _ = writeln!(text, "Global Sessions({}):", state.sessions().count());
        for (id, lease) in state.sessions() {
            let _ = writeln!(text, "0x{:x}\t{}ms", id.0, lease.period_ms);
        }
    }

    write_ephemeral_nodes(&mut text, &state);

    let mut peers = ExpirySets::new();
    for connection in connections {
        let session = connection.session.get().map(|session| session.lease);
        let line = format!(
            "ip: /{} sessionId: 0x{:x}",
            connection.peer,
            session.map_or(0, |id| id.0)
        );
        peers.entry(expiry_of(session)).or_default().push(line);
    }
    text.push_str("Connections dump:\n");
    write_expiry_sets(&mut text, "Connections", &peers);
    text
}

fn write_expiry_sets(text: &mut String, title: &str, sets: &ExpirySets) {
    let total: usize = sets.values().map(Vec::len).sum();
    let _ = writeln!(text, "{title} Sets ({})/({total}):", sets.len());
    for (expiry, lines) in sets {
        let expiry = DateTime::from_timestamp(*expiry, 0).unwrap_or_default();
        let _ = writeln!(
            text,
            "{} expire at {}:",
            lines.len(),
            expiry.format("%a %b %d %T UTC %Y")
        );
        for line in lines {
            let _ = writeln!(text, "\t{line}");
        }
    }
}

fn write_ephemeral_nodes(text: &mut String, state: &State) {
    let owners: Vec<_> = state.sessions().filter(|(_, lease)| lease.owned > 0).collect();
    let _ = writeln!(
        text,
        "ephemeral nodes dump:\nSessions with Ephemerals ({}):",
        owners.len()
    );
    for (owner, _) in owners {
        let _ = writeln!(text, "0x{:x}:", owner.0);
        for path in state.owned_paths(owner) {
            let _ = writeln!(text, "\t{path}");
        }
    }
}
