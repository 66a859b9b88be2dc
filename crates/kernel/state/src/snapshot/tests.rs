//! Tests snapshots with valid encoding and hash but contradictory records. The decoder must reject them
//! or return a usable state.

use std::sync::{Arc, LazyLock};

use orana_core::Timestamp;
use proptest::prelude::*;

use super::*;
use crate::command::{Command, CommandAction, NodeLifetime, WriteOp};
use crate::id::{LeaseId, Zxid};
use crate::state::RESERVED;
use crate::tree::node::{NodeOwner, NodeSlot, TreeNode};
use crate::{AclEntry, ClientIdentity, CommandOutcome, RejectionReason};

fn step(state: &mut State, issuer: Option<LeaseId>, action: CommandAction) -> CommandOutcome {
    let everything = ClientIdentity {
        scheme: "super".into(),
        id: "".into(),
    };
    let command = Command {
        issuer,
        identities: Arc::from([everything]),
        received_at: None,
        payer: None,
        action,
    };
    state.apply_command(&command, &mut Vec::new())
}

fn create(path: &str, lifetime: NodeLifetime, list: i32) -> CommandAction {
    CommandAction::Write(WriteOp::Create {
        path: path.into(),
        data: Some(vec![1; list as usize]),
        acl: vec![AclEntry {
            permissions: list,
            ..AclEntry::open()
        }],
        lifetime,
        sequential: false,
    })
}

fn delete(path: &str) -> CommandAction {
    CommandAction::Write(WriteOp::Delete {
        path: path.into(),
        version: -1,
    })
}

/// A state with three levels, three leases, many access control lists and free slots: 131 nodes.
fn sample_state() -> State {
    let mut state = State::new();
    state.start_entry(1, Timestamp::from_millis(1_000));
    for _ in 0..3 {
        let grant = CommandAction::Grant {
            period_ms: 4_000,
            secret: [9; 16],
            client: None,
        };
        step(&mut state, None, grant);
    }
    let leases: Vec<_> = state.leases().map(|(id, _)| id).collect();
    for top in 0..4 {
        step(
            &mut state,
            None,
            create(&format!("/t{top}"), NodeLifetime::Persistent, 31),
        );
        for below in 0..8 {
            let lifetime = [NodeLifetime::Persistent, NodeLifetime::Container, NodeLifetime::Ttl(50)][below % 3];
            let path = format!("/t{top}/b{below}");
            step(&mut state, None, create(&path, lifetime, 28 + below as i32 % 4));
            for leaf in 0..4 {
                let path = format!("{path}/e{leaf}");
                step(
                    &mut state,
                    leases.get(leaf % 3).copied(),
                    create(&path, NodeLifetime::Ephemeral, 31),
                );
            }
        }
    }
    for gone in [
        "/t1/b3/e0",
        "/t1/b3/e1",
        "/t1/b3/e2",
        "/t1/b3/e3",
        "/t1/b3",
        "/t2/b0/e1",
        "/t3/b7/e0",
    ] {
        assert!(step(&mut state, None, delete(gone)).result.is_ok());
    }
    state
}

/// Written without shared data, so that the tests can change each node on its own.
static WRITTEN: LazyLock<Vec<u8>> =
    LazyLock::new(|| encode_blocks(sample_state().snapshot_records()).flatten().collect());

/// Decodes all records except the end record.
fn records(mut bytes: &[u8]) -> Vec<SnapshotRecord<'static>> {
    bytes = &bytes[MAGIC.len() + 4..];
    let mut records = Vec::new();
    loop {
        let (record, rest) = postcard::take_from_bytes(bytes).expect("written a moment ago");
        if matches!(record, SnapshotRecord::End { .. }) {
            return records;
        }
        records.push(record);
        bytes = rest;
    }
}

fn decode(records: Vec<SnapshotRecord<'_>>) -> Result<State, SnapshotError> {
    State::decode(encode_blocks(records.into_iter()))
}

/// Checks that every node is found by its path, and that all nodes can be deleted.
fn check_state_works(mut state: State) {
    let mut paths = Vec::new();
    let mut open = vec![(String::new(), state.node("/").expect("the root"))];
    while let Some((path, node)) = open.pop() {
        assert!(node.children().count() == node.child_count() && node.child_count() <= 200);
        for child in node.children() {
            let path = format!("{path}/{}", child.name());
            assert_eq!(state.node(&path).expect("found by its path").stat(), child.stat());
            paths.push(path.clone());
            open.push((path, child));
        }
    }
    assert_eq!(paths.len() + 1, state.stats().nodes);
    assert_eq!(state.node("/").expect("the root").descendants(), paths.len());
    state.reapable(Timestamp::MAX, usize::MAX);
    for (id, lease) in state.leases() {
        assert_eq!(state.owned_paths(id).count(), lease.owned as usize);
    }
    for parent in std::iter::once(String::new()).chain(paths.clone()) {
        let path = format!("{parent}/new");
        if step(&mut state, None, create(&path, NodeLifetime::Container, 5))
            .result
            .is_ok()
        {
            let parent = state.node(&parent).expect("it has a child now");
            assert_eq!(parent.children().count(), parent.child_count());
            assert!(parent.children().last().is_some_and(|child| child.name() == "new"));
            paths.push(path);
        }
    }
    let leases: Vec<_> = state.leases().map(|(id, _)| id).collect();
    for id in leases {
        assert!(step(&mut state, None, CommandAction::Revoke(id)).result.is_ok());
    }
    // Delete the deepest nodes first.
    paths.sort_by_key(|path| std::cmp::Reverse(path.matches('/').count()));
    for path in paths.iter().filter(|path| !RESERVED.contains(&path.as_str())) {
        let result = step(&mut state, None, delete(path)).result;
        assert!(
            matches!(result, Ok(_) | Err(RejectionReason::NoNode)),
            "{path}: {result:?}"
        );
    }
    let stats = state.stats();
    assert_eq!((stats.nodes, stats.ephemerals, stats.leases), (4, 0, 0));
    assert_eq!(
        state.acls.iter().count(),
        2,
        "the open list and that of /zookeeper/config"
    );
    let again = State::decode(state.encode()).expect("its own snapshot");
    assert_eq!(again.digest(), state.digest());
}

/// A replacement value, often a valid slot.
fn number() -> impl Strategy<Value = u32> {
    prop_oneof![6 => 0..192u32, 2 => Just(u32::MAX), 1 => any::<u32>()]
}

fn corrupt(record: &mut SnapshotRecord<'_>, field: usize, number: u32) {
    let (wide, slot) = (i64::from(number), NodeSlot(number));
    match record {
        SnapshotRecord::NameTemplate(text) => *text = number.to_le_bytes()[..].into(),
        SnapshotRecord::Header(header) => match field % 7 {
            0 => header.free_head = slot,
            1 => header.ephemerals = number as usize,
            2 => header.bytes ^= u64::from(number),
            3 => header.zxid = Zxid(wide),
            4 => header.at = Timestamp::from_millis(-wide),
            5 => header.reapable_nodes.first = slot,
            _ => header.reapable_nodes.last = slot,
        },
        SnapshotRecord::Lease(id, lease) => match field % 4 {
            0 => *id = LeaseId(wide),
            1 => lease.owned = number,
            2 => lease.owned_nodes.first = slot,
            _ => lease.owned_nodes.last = slot,
        },
        SnapshotRecord::Acl(id, list) => match field % 3 {
            0 => id.0 = number,
            1 => list.uses = u64::from(number),
            _ => list.acl = list.acl.iter().take(number as usize % 2).cloned().collect(),
        },
        SnapshotRecord::Vacant(next) => *next = slot,
        SnapshotRecord::Suspicion(lease, _) | SnapshotRecord::Hidden(lease, _) => *lease = LeaseId(wide),
        SnapshotRecord::NodeWithRecentData(_, position) if field == 3 => *position ^= 1,
        SnapshotRecord::Node(Cow::Borrowed(_)) => unreachable!("decoded records own their nodes"),
        SnapshotRecord::Node(Cow::Owned(node)) | SnapshotRecord::NodeWithRecentData(node, _) => match field % 16 {
            0 => node.children = number,
            1 => node.acl.0 = number,
            2 => {
                node.name = ["", ".", "a/b", "b1", "e0", "\u{1}"][number as usize % 6]
                    .as_bytes()
                    .into()
            }
            3 => node.data = None,
            4 => node.set_owner(NodeOwner::Lease(LeaseId((1 << 52) + wide % 6))),
            5 => node.set_owner(NodeOwner::Container),
            6 => node.set_owner(NodeOwner::Persistent),
            7 => node.set_owner(NodeOwner::Ttl(u64::from(number) << 10)),
            8 => *[&mut node.czxid, &mut node.mzxid, &mut node.pzxid][number as usize % 3] = Zxid(wide << 40),
            9 => node.parent = slot,
            10 => node.previous = slot,
            11 => node.next = slot,
            12 => node.first_child = slot,
            13 => node.last_child = slot,
            14 => node.previous_owned = slot,
            _ => node.next_owned = slot,
        },
        SnapshotRecord::Attachment(lease, _) => *lease = LeaseId(wide),
        SnapshotRecord::Batch(member, _) => *member = u64::from(number),
        SnapshotRecord::MissedHeartbeats(lease, _) => *lease = LeaseId(wide),
        SnapshotRecord::SystemRoot(root) => *root = slot,
        SnapshotRecord::End { .. } => {}
    }
}

/// Number of cases, unless `PROPTEST_CASES` is set.
fn cases(cases: u32) -> u32 {
    let wanted = std::env::var("PROPTEST_CASES")
        .ok()
        .and_then(|number| number.parse().ok());
    wanted.unwrap_or(cases)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(400), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn corrupted_records_are_rejected_or_give_a_usable_state(
        corruptions in proptest::collection::vec((any::<prop::sample::Index>(), any::<usize>(), number()), 1..4),
    ) {
        let mut records = records(&WRITTEN);
        for (at, field, number) in corruptions {
            corrupt(at.get_mut(&mut records), field, number);
        }
        if let Ok(state) = decode(records) {
            check_state_works(state);
        }
    }

    #[test]
    fn reordered_records_are_rejected_or_give_a_usable_state(
        (one, other) in (any::<prop::sample::Index>(), any::<prop::sample::Index>()),
        dropped in any::<bool>(),
    ) {
        let mut records = records(&WRITTEN);
        let (one, other) = (one.index(records.len()), other.index(records.len()));
        if dropped {
drop(records.remove(one))
} else {
records.swap(one, other)
}
        if let Ok(state) = decode(records) {
            check_state_works(state);
        }
    }
}

#[test]
fn unchanged_records_are_accepted() {
    let state = decode(records(&WRITTEN)).expect("nothing was changed");
    assert_eq!(state.digest(), sample_state().digest());
    check_state_works(state);
}

/// Tries all corruptions one by one: every field of every record, with every slot and with "no slot".
#[test]
fn every_single_corruption_is_rejected_or_gives_a_usable_state() {
    let mut state = State::new();
    state.start_entry(1, Timestamp::from_millis(1_000));
    for _ in 0..2 {
        let grant = CommandAction::Grant {
            period_ms: 4_000,
            secret: [9; 16],
            client: None,
        };
        step(&mut state, None, grant);
    }
    let leases: Vec<_> = state.leases().map(|(id, _)| id).collect();
    for (path, lifetime, list) in [
        ("/a", NodeLifetime::Persistent, 31),
        ("/a/gone", NodeLifetime::Persistent, 31),
        ("/a/b", NodeLifetime::Container, 5),
        ("/a/e0", NodeLifetime::Ephemeral, 31),
        ("/a/e1", NodeLifetime::Ephemeral, 31),
        ("/t", NodeLifetime::Ttl(50), 5),
    ] {
        step(&mut state, leases.first().copied(), create(path, lifetime, list));
    }
    step(&mut state, None, delete("/a/gone"));
    let bytes: Vec<u8> = state.encode().flatten().collect();
    let (mut rejected, mut accepted) = (0, 0);
    let vacant = |record: &SnapshotRecord<'_>| matches!(record, SnapshotRecord::Vacant(_));
    let count = records(&bytes).iter().filter(|record| !vacant(record)).count() + 2;
    for at in 0..count {
        for (field, number) in (0..16).flat_map(|field| (0..12).chain([u32::MAX]).map(move |number| (field, number))) {
            let mut records = records(&bytes);
            corrupt(&mut records[at], field, number);
            match decode(records) {
                Ok(state) => {
                    accepted += 1;
                    check_state_works(state);
                }
                Err(_) => rejected += 1,
            }
        }
    }
    // Some values are the original ones, and some are harmless, such as another name or another zxid.
    assert!(
        rejected > 2 * accepted && accepted > 100,
        "{rejected} rejected, {accepted} accepted"
    );
}

fn change_node(records: &mut [SnapshotRecord<'_>], slot: NodeSlot, change: impl FnOnce(&mut TreeNode)) {
    let mut places = records.iter_mut().filter(|record| record.rank() == 3);
    match places.nth(slot.0 as usize) {
        Some(SnapshotRecord::Node(node)) => change(node.to_mut()),
        Some(SnapshotRecord::NodeWithRecentData(node, _)) => change(node),
        _ => panic!("{slot:?} is vacant"),
    }
}

/// Two siblings that link to each other: all links match, but the nodes are not reachable.
#[test]
fn a_cycle_of_siblings_is_rejected() {
    let mut records = records(&WRITTEN);
    let of = |records: &[SnapshotRecord<'_>], wanted: &str| {
        let mut places = records.iter().filter(|record| record.rank() == 3);
        let is_wanted =
            |record: &SnapshotRecord<'_>| matches!(record, SnapshotRecord::Node(node) if node.system_name() == wanted);
        NodeSlot(places.position(is_wanted).expect(wanted) as u32)
    };
    let (before, one, other) = (of(&records, "t1"), of(&records, "t2"), of(&records, "t3"));
    for (slot, previous, next) in [(one, other, other), (other, one, one)] {
        change_node(&mut records, slot, |node| (node.previous, node.next) = (previous, next));
    }
    change_node(&mut records, before, |node| node.next = NodeSlot::NONE);
    change_node(&mut records, NodeSlot::ROOT, |root| {
        (root.last_child, root.children) = (before, 3);
    });
    let error = decode(records).err().expect("refused").to_string();
    assert!(error.contains("not below the root"), "{error}");
}

/// A node that is its own grandparent: it is moved from the root to below its only child.
#[test]
fn a_cycle_of_parents_is_rejected() {
    let mut state = State::new();
    for path in ["/a", "/a/b"] {
        step(&mut state, None, create(path, NodeLifetime::Persistent, 31));
    }
    let bytes: Vec<u8> = state.encode().flatten().collect();
    let mut records = records(&bytes);
    let (zookeeper, a, b) = (NodeSlot(1), NodeSlot(4), NodeSlot(5));
    change_node(&mut records, NodeSlot::ROOT, |root| {
        (root.last_child, root.children) = (zookeeper, 1);
    });
    change_node(&mut records, zookeeper, |zookeeper| zookeeper.next = NodeSlot::NONE);
    change_node(&mut records, a, |a| (a.parent, a.previous) = (b, NodeSlot::NONE));
    change_node(&mut records, b, |b| {
        (b.first_child, b.last_child, b.children) = (a, a, 1)
    });
    let error = decode(records).err().expect("refused").to_string();
    assert!(error.contains("not below the root"), "{error}");
}
