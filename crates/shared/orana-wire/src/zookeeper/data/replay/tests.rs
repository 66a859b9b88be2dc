//! The replay of snapshots that were written while transactions went on, and of logs with gaps.

use proptest::prelude::*;

use super::*;
use crate::zookeeper::data::NodeKind;

const PATHS: [&str; 6] = ["/a", "/a/b", "/a/b/c", "/a/d", "/a-b", "/e"];
const SESSION: i64 = 7;

fn transaction(zxid: i64, edits: Vec<TreeEdit<'static>>) -> Transaction<'static> {
    let header = TransactionHeader {
        session: SESSION,
        xid: 0,
        zxid,
        time: zxid,
        kind: 0,
    };
    Transaction {
        header,
        edits,
        digest: None,
    }
}

fn replay_from(database: Database) -> Replay {
    let reached_zxid = database.zxid;
    Replay::new(DecodedSnapshot { database, reached_zxid })
}

fn parent_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// The edits that a server logs for a request, or none if it rejects it.
fn edits_of(database: &Database, action: u8, path: &'static str) -> Vec<TreeEdit<'static>> {
    let has_children = database.nodes.keys().any(|other| parent_of(other) == path);
    let parent = database.nodes.get(parent_of(path));
    match (action, database.nodes.get(path), parent) {
        (0, ..) => {
            let owned = database.nodes.iter().filter(|(_, node)| node.stat.owner == SESSION);
            let deletions = owned.map(|(path, _)| TreeEdit::Delete(path.clone().into()));
            deletions.chain([TreeEdit::CloseSession]).collect()
        }
        (_, None, Some(parent)) if parent.stat.owner == 0 => vec![TreeEdit::Create {
            path: path.into(),
            data: None,
            acl: vec![Acl::new(i32::from(action), "world", "anyone")],
            kind: if action == 1 {
                NodeKind::Ephemeral(SESSION)
            } else {
                NodeKind::Persistent
            },
            created_children: Some(parent.stat.created_children + 1),
        }],
        (1, Some(node), _) => vec![TreeEdit::SetData {
            path: path.into(),
            data: Some(&b"text"[..]),
            version: node.stat.version + 1,
        }],
        (2, Some(node), _) => vec![TreeEdit::SetAcl {
            path: path.into(),
            acl: vec![Acl::open_unsafe()],
            version: node.stat.aversion + 1,
        }],
        (_, Some(_), _) if !has_children => vec![TreeEdit::Delete(path.into())],
        _ => Vec::new(),
    }
}

/// Copies each node from a later moment than the one before, if it existed when its parent was copied.
fn fuzzy_snapshot(history: &[Database], start: usize, delays: &[usize]) -> Database {
    let mut snapshot = history[start].clone();
    snapshot.nodes.retain(|path, _| !PATHS.contains(&path.as_str()));
    let mut moments = HashMap::from([("", start)]);
    let mut now = start;
    for (path, delay) in PATHS.into_iter().zip(delays) {
        now = (now + delay).min(history.len() - 1);
        let listing = moments.get(parent_of(path));
        let is_listed = listing.is_some_and(|moment| history[*moment].nodes.contains_key(path));
        if is_listed && let Some(node) = history[now].nodes.get(path) {
            snapshot.nodes.insert(path.to_owned(), node.clone());
            moments.insert(path, now);
        }
    }
    snapshot
}

proptest! {
    #[test]
    fn a_snapshot_that_is_partly_ahead_ends_in_the_state_of_the_server(
        requests in prop::collection::vec((0..6_u8, 0..PATHS.len()), 20..80),
        start in 0..20_usize,
        delays in prop::collection::vec(0..15_usize, PATHS.len()),
    ) {
        let mut server = Replay::without_snapshot();
        let mut history = vec![server.database.clone()];
        let mut log = Vec::new();
        for (zxid, (action, path)) in (1..).zip(requests) {
            let next = transaction(zxid, edits_of(&server.database, action, PATHS[path]));
            server.apply(&next).unwrap();
            history.push(server.database.clone());
            log.push(next);
        }
        let mut replay = replay_from(fuzzy_snapshot(&history, start, &delays));
        for logged in &log {
            replay.apply(logged).unwrap();
        }
        prop_assert_eq!(replay.database, server.database);
    }
}

#[test]
fn a_transaction_must_be_the_next_one_or_the_first_of_a_later_epoch() {
    let cases = [
        (5, 6, true),
        (5, 7, false),
        (0xffff_ffff, 0x1_0000_0000, true),
        (0x1_0000_0005, 0x4_0000_0001, true),
        (0x1_0000_0005, 0x2_0000_0002, false),
        (0, 0x3_0000_0001, true),
    ];
    for (zxid, next, is_accepted) in cases {
        let mut replay = replay_from(Database {
            zxid,
            ..Database::empty()
        });
        let applied = replay.apply(&transaction(next, Vec::new()));
        assert_eq!(applied.is_ok(), is_accepted, "{zxid:#x}, {next:#x}");
    }
}

#[test]
fn without_a_snapshot_the_log_must_begin_with_the_first_transaction() {
    for (first, is_accepted) in [(1, true), (0x1_0000_0001, true), (2, false), (0x2_0000_0001, false)] {
        let applied = Replay::without_snapshot().apply(&transaction(first, Vec::new()));
        assert_eq!(applied.is_ok(), is_accepted, "{first:#x}");
    }
}

#[test]
fn a_log_that_ends_before_a_known_transaction_is_rejected() {
    for (reached, is_accepted) in [(1, true), (2, false), (0x2_0000_0000, true)] {
        let mut replay = Replay::without_snapshot();
        replay.expect_zxid(reached);
        replay.apply(&transaction(1, Vec::new())).unwrap();
        assert_eq!(replay.finish().is_ok(), is_accepted, "{reached:#x}");
    }
}
