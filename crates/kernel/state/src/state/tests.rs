//! Tests the rules of the state machine.

use std::time::Duration;

use orana_core::Timestamp;

use super::*;
use crate::command::{NodeLifetime, WriteOp};
use crate::tree::change::ChangeKind;

struct Fixture {
    state: State,
    index: u64,
    at: Timestamp,
}

impl Fixture {
    fn new() -> Fixture {
        Fixture {
            state: State::new(),
            index: 0,
            at: Timestamp::from_millis(1000),
        }
    }

    fn run(&mut self, issuer: Option<LeaseId>, action: CommandAction) -> (CommandOutcome, Vec<TreeChange>) {
        self.index += 1;
        let command = Command {
            issuer,
            identities: Arc::from([]),
            received_at: None,
            payer: None,
            action,
        };
        let mut applied = self.state.apply(&LogEntry {
            index: self.index,
            at: self.at,
            commands: vec![command],
        });
        (applied.outcomes.remove(0), applied.changes)
    }

    fn lease(&mut self) -> LeaseId {
        match self
            .run(
                None,
                CommandAction::Grant {
                    period_ms: 4000,
                    secret: [7; 16],
                    client: None,
                },
            )
            .0
            .result
        {
            Ok(CommandEffect::Granted(id)) => id,
            other => panic!("{other:?}"),
        }
    }

    fn create(
        &mut self,
        path: &str,
        lifetime: NodeLifetime,
        sequential: bool,
        issuer: Option<LeaseId>,
    ) -> Result<CommandEffect, RejectionReason> {
        self.run(issuer, CommandAction::Write(create(path, lifetime, sequential)))
            .0
            .result
    }

    fn ok(&mut self, path: &str) {
        assert!(
            matches!(
                self.create(path, NodeLifetime::Persistent, false, None),
                Ok(CommandEffect::Created { .. })
            ),
            "{path}"
        );
    }

    fn delete(&mut self, path: &str) -> Result<CommandEffect, RejectionReason> {
        self.run(
            None,
            CommandAction::Write(WriteOp::Delete {
                path: path.into(),
                version: -1,
            }),
        )
        .0
        .result
    }

    fn stat(&self, path: &str) -> crate::NodeStat {
        self.state.node(path).expect(path).stat()
    }
}

fn create(path: &str, lifetime: NodeLifetime, sequential: bool) -> WriteOp {
    WriteOp::Create {
        path: path.into(),
        data: Some(b"x".to_vec()),
        acl: vec![AclEntry::open()],
        lifetime,
        sequential,
    }
}

#[test]
fn a_new_state_looks_like_a_fresh_zookeeper() {
    let state = State::new();
    let root = state.node("/").expect("root").stat();
    assert_eq!((root.cversion, root.num_children, root.czxid.0), (-1, 1, 0));
    let config = state.node("/zookeeper/config").expect("config");
    assert_eq!(config.stat().aversion, -1);
    assert!(!config.permits(Permission::Write, &[]));
    assert_eq!(state.stats().nodes, 4);
}

#[test]
fn checks_have_the_same_order_as_in_zookeeper() {
    let mut fixture = Fixture::new();
    fixture.ok("/n");
    for (path, rejection) in [
        ("/a/../b", RejectionReason::NoNode),
        ("/n/..", RejectionReason::BadArguments),
        ("/", RejectionReason::NodeExists),
        ("//", RejectionReason::BadArguments),
        ("", RejectionReason::BadArguments),
        ("n", RejectionReason::BadArguments),
        ("/n/", RejectionReason::BadArguments),
        ("/n", RejectionReason::NodeExists),
        ("/x/y", RejectionReason::NoNode),
    ] {
        assert_eq!(
            fixture.create(path, NodeLifetime::Persistent, false, None),
            Err(rejection),
            "{path:?}"
        );
    }
    assert_eq!(fixture.delete("/zookeeper"), Err(RejectionReason::BadArguments));
    assert_eq!(fixture.delete("/"), Err(RejectionReason::BadArguments));
    assert_eq!(fixture.delete("/zz"), Err(RejectionReason::NoNode));
    assert_eq!(
        fixture.delete("//n"),
        Err(RejectionReason::NoNode),
        "`//n` is not an alias of `/n`"
    );
    fixture.ok("/zookeeper/foo");
}

#[test]
fn sequence_numbers_are_never_reused() {
    let mut fixture = Fixture::new();
    fixture.ok("/s");
    let name = |result| match result {
        Ok(CommandEffect::Created { path, .. }) => path.to_string(),
        other => panic!("{other:?}"),
    };
    let first = name(fixture.create("/s/a", NodeLifetime::Persistent, true, None));
    assert_eq!(first, "/s/a0000000000");
    fixture.delete(&first).expect("delete");
    fixture.ok("/s/plain");
    assert_eq!(
        name(fixture.create("/s/", NodeLifetime::Persistent, true, None)),
        "/s/0000000002"
    );
}

#[test]
fn revoking_a_lease_deletes_all_its_nodes_with_one_zxid() {
    let mut fixture = Fixture::new();
    let (mine, other) = (fixture.lease(), fixture.lease());
    fixture.ok("/p");
    for (path, lease) in [("/p/a", mine), ("/p/b", other), ("/p/c", mine)] {
        fixture
            .create(path, NodeLifetime::Ephemeral, false, Some(lease))
            .expect("create");
    }
    assert_eq!(
        fixture.create("/p/a/x", NodeLifetime::Persistent, false, None),
        Err(RejectionReason::NoChildrenForEphemerals)
    );
    let (outcome, changes) = fixture.run(None, CommandAction::Revoke(mine));
    assert_eq!(outcome.result, Ok(CommandEffect::Revoked));
    let deleted: Vec<_> = changes.iter().map(|c| (c.kind, &*c.path, c.zxid)).collect();
    assert_eq!(
        deleted,
        [
            (ChangeKind::Deleted, "/p/a", outcome.zxid),
            (ChangeKind::Deleted, "/p/c", outcome.zxid)
        ]
    );
    assert_eq!(fixture.state.owned_paths(other).collect::<Vec<_>>(), ["/p/b".into()]);
    assert_eq!(
        fixture.create("/p/z", NodeLifetime::Ephemeral, false, Some(mine)),
        Err(RejectionReason::LeaseGone)
    );
    assert_eq!(fixture.state.stats().ephemerals, 1);
    assert_eq!(fixture.stat("/p").cversion, 5);
}

#[test]
fn a_rejected_multi_changes_only_the_zxid() {
    let mut fixture = Fixture::new();
    let lease = fixture.lease();
    for path in ["/m", "/m/a", "/m/b", "/m/c"] {
        fixture.ok(path);
    }
    let before = fixture.state.clone();
    let writes = vec![
        create("/m/new", NodeLifetime::Ephemeral, false),
        WriteOp::Delete {
            path: "/m/b".into(),
            version: -1,
        },
        create("/m/b", NodeLifetime::Container, false),
        WriteOp::SetData {
            path: "/m/a".into(),
            data: None,
            version: 0,
        },
        WriteOp::SetAcl {
            path: "/m/c".into(),
            acl: vec![AclEntry {
                permissions: 1,
                ..AclEntry::open()
            }],
            version: 0,
        },
        WriteOp::Check {
            path: "/m/a".into(),
            version: 0,
        },
        WriteOp::Delete {
            path: "/m/c".into(),
            version: -1,
        },
    ];
    let (outcome, changes) = fixture.run(Some(lease), CommandAction::Multi(writes));
    let Ok(CommandEffect::Multi(results)) = outcome.result else {
        panic!("{outcome:?}")
    };
    let mut expected = vec![Err(RejectionReason::RolledBack); 5];
    expected.extend([Err(RejectionReason::BadVersion), Err(RejectionReason::NotAttempted)]);
    assert_eq!(results, expected);
    assert!(changes.is_empty());
    // Everything except zxid and index must be unchanged, including slots and orders.
    let mut after = fixture.state.clone();
    (after.zxid, after.index) = (before.zxid, before.index);
    assert_eq!(after.digest(), before.digest());
}

#[test]
fn operations_of_a_multi_see_the_effects_of_earlier_ones() {
    let mut fixture = Fixture::new();
    let writes = vec![
        create("/q", NodeLifetime::Persistent, false),
        create("/q/s", NodeLifetime::Persistent, true),
        create("/q/s", NodeLifetime::Persistent, true),
        WriteOp::Delete {
            path: "/q/s0000000000".into(),
            version: 0,
        },
    ];
    let (outcome, changes) = fixture.run(None, CommandAction::Multi(writes));
    let Ok(CommandEffect::Multi(results)) = outcome.result else {
        panic!("{outcome:?}")
    };
    assert!(results.iter().all(Result::is_ok), "{results:?}");
    assert_eq!(changes.len(), 4);
    assert!(changes.iter().all(|change| change.zxid == outcome.zxid));
}

#[test]
fn unused_containers_and_expired_ttl_nodes_are_reaped() {
    let mut fixture = Fixture::new();
    fixture
        .create("/c", NodeLifetime::Container, false, None)
        .expect("create");
    fixture
        .create("/t", NodeLifetime::Ttl(50), false, None)
        .expect("create");
    assert_eq!(
        fixture.create("/bad", NodeLifetime::Ttl(0), false, None),
        Err(RejectionReason::BadArguments)
    );
    assert!(
        fixture
            .state
            .reapable(fixture.at + Duration::from_millis(50), 10)
            .is_empty(),
        "the container is unused and the node has not expired"
    );
    fixture.ok("/c/x");
    fixture.delete("/c/x").expect("delete");
    assert_eq!(
        fixture.state.reapable(fixture.at + Duration::from_millis(51), 10),
        ["/c".into(), "/t".into()]
    );
    assert_eq!(
        fixture.run(None, CommandAction::Reap("/t".into())).0.result,
        Err(RejectionReason::NotEmpty),
        "not expired yet"
    );
    fixture.at += Duration::from_millis(51);
    assert_eq!(
        fixture.run(None, CommandAction::Reap("/t".into())).0.result,
        Ok(CommandEffect::Deleted)
    );
    assert_eq!(fixture.stat("/c").ephemeral_owner, 0);
}

#[test]
fn timestamps_never_decrease() {
    let mut fixture = Fixture::new();
    fixture.ok("/a");
    fixture.at -= Duration::from_millis(500);
    fixture.ok("/b");
    assert_eq!(fixture.stat("/b").ctime, fixture.stat("/a").ctime);
}

#[test]
fn a_clone_is_not_affected_by_later_writes() {
    let mut fixture = Fixture::new();
    for at in 0..300 {
        fixture.ok(&format!("/n{at}"));
    }
    let seen = fixture.state.clone();
    let digest = seen.digest();
    for at in 0..300 {
        fixture.delete(&format!("/n{at}")).expect("delete");
        fixture.ok(&format!("/m{at}"));
    }
    assert_eq!(seen.digest(), digest);
    assert!(seen.node("/n7").is_some() && seen.node("/m7").is_none());
    assert!(fixture.state.node("/n7").is_none() && fixture.state.node("/m7").is_some());
}

fn create_with_parents(path: &str, siblings: &[&str]) -> CommandAction {
    CommandAction::Write(WriteOp::CreateWithParents {
        path: path.into(),
        data: None,
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Ephemeral,
        siblings: siblings.iter().map(|name| Arc::from(*name)).collect(),
    })
}

#[test]
fn missing_parents_are_created_with_the_node_at_one_zxid() {
    let mut fixture = Fixture::new();
    let lease = fixture.lease();
    let (outcome, changes) = fixture.run(Some(lease), create_with_parents("/r/i/providers/u", &["routers"]));
    assert!(outcome.result.is_ok(), "{outcome:?}");
    let created: Vec<_> = changes.iter().map(|change| (&*change.path, change.zxid)).collect();
    let expected = ["/r", "/r/i", "/r/i/providers", "/r/i/routers", "/r/i/providers/u"];
    assert_eq!(created, expected.map(|path| (path, outcome.zxid)));
    fixture.run(None, CommandAction::Revoke(lease));
    assert!(
        fixture.state.node("/r/i/providers/u").is_none(),
        "the node is ephemeral"
    );
    assert_eq!(fixture.stat("/r/i/providers").ephemeral_owner, 0, "directories stay");
}

#[test]
fn a_rejected_node_leaves_no_new_directories() {
    let mut fixture = Fixture::new();
    let lease = fixture.lease();
    let nodes = fixture.state.stats();
    fixture.run(Some(lease), create_with_parents("/r/i/..", &["routers"]));
    let read_only = CommandAction::Write(WriteOp::CreateWithParents {
        path: "/r/i/providers/u".into(),
        data: None,
        acl: vec![AclEntry {
            permissions: Permission::Read as i32,
            ..AclEntry::open()
        }],
        lifetime: NodeLifetime::Ephemeral,
        siblings: Vec::new(),
    });
    let (outcome, changes) = fixture.run(Some(lease), read_only);
    assert_eq!(outcome.result, Err(RejectionReason::NoAuth));
    assert!(changes.is_empty(), "{changes:?}");
    let after = fixture.state.stats();
    assert_eq!((after.nodes, after.bytes), (nodes.nodes, nodes.bytes));
}

#[test]
fn a_member_can_draw_the_id_of_a_lease() {
    let mut fixture = Fixture::new();
    let lease = LeaseId::drawn(u64::MAX);
    assert!(lease.0 > 0 && lease.0 < Zxid::ORIGIN.0 && LeaseId::drawn(0) != lease);
    let grant = |secret| CommandAction::GrantWithId {
        lease,
        period_ms: 4000,
        secret: [secret; 16],
        client: None,
    };
    assert_eq!(fixture.run(None, grant(1)).0.result, Ok(CommandEffect::Granted(lease)));
    assert!(
        fixture.run(None, grant(2)).0.result.is_err(),
        "another member has drawn the same id"
    );
    assert_eq!(fixture.state.lease(lease).map(|lease| lease.secret), Some([1; 16]));
    let restored = State::decode(fixture.state.encode()).expect("a snapshot");
    assert_eq!(restored.digest(), fixture.state.digest());
}

#[test]
fn the_format_of_the_log_never_returns_to_an_earlier_one() {
    let mut fixture = Fixture::new();
    let base = crate::log_format::BASE;
    assert_eq!(fixture.state.log_format(), base);
    for format in [base + 2, base + 1] {
        let changed = fixture.run(None, CommandAction::UseLogFormat(format)).0.result;
        assert_eq!(changed, Ok(CommandEffect::LogFormatChanged));
    }
    let restored = State::decode(fixture.state.encode()).expect("a snapshot");
    assert_eq!(restored.log_format(), base + 2);
}
