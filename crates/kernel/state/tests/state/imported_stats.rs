//! Counters, versions and times that come from another registry.

use orana_core::Timestamp;
use orana_state::stat_import::{ImportedStat, ImportedTimes, ImportedVersions, StatImport};
use orana_state::{
    AclEntry, ChangeKind, Command, CommandAction, CommandEffect, NodeLifetime, NodeStat, RejectionReason, State,
    TreeChange, WriteOp, Zxid,
};

const RULE: &str = "/dubbo/config/dubbo/shop.configurators";
const TIMES: ImportedTimes = ImportedTimes {
    created_at: Timestamp::from_millis(1_000),
    modified_at: Timestamp::from_millis(2_000),
};

fn state_with(path: &str) -> State {
    let mut state = State::new();
    let create = CommandAction::Write(WriteOp::CreateWithParents {
        path: path.into(),
        data: Some(b"text".to_vec()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        siblings: Vec::new(),
    });
    state.apply_command(&Command::of_server(create), &mut Vec::new());
    state
}

fn stat_of(state: &State, path: &str) -> NodeStat {
    state.node(path).expect("the node exists").stat()
}

fn whole_stat(state: &State, path: &str, version: i32) -> ImportedStat {
    ImportedStat {
        path: path.into(),
        counter: Some(3),
        expected: stat_of(state, path).mzxid,
        versions: Some(ImportedVersions { data: version, acl: 2 }),
        times: Some(TIMES),
    }
}

fn counter(path: &str, counter: i32) -> ImportedStat {
    ImportedStat {
        path: path.into(),
        counter: Some(counter),
        ..ImportedStat::default()
    }
}

fn import(state: &mut State, stat: ImportedStat) -> Result<Vec<TreeChange>, RejectionReason> {
    let import = StatImport {
        source: "zookeeper://old:2181".to_owned(),
        stats: vec![stat],
    };
    let command = Command::of_server(CommandAction::ImportStats(Box::new(import)));
    let mut changes = Vec::new();
    match state.apply_command(&command, &mut changes).result? {
        CommandEffect::StatsImported(results) => results[0].map(|()| changes),
        other => panic!("{other:?}"),
    }
}

fn next_worker(state: &mut State) -> String {
    let create = CommandAction::Write(WriteOp::Create {
        path: "/workers/worker-".into(),
        data: None,
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        sequential: true,
    });
    match state.apply_command(&Command::of_server(create), &mut Vec::new()).result {
        Ok(CommandEffect::Created { path, .. }) => path.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_counter_never_goes_back() -> Result<(), RejectionReason> {
    let state = &mut state_with("/workers");
    import(state, counter("/workers", 3))?;
    assert_eq!(next_worker(state), "/workers/worker-0000000003");
    import(state, counter("/workers", 2))?;
    assert_eq!(next_worker(state), "/workers/worker-0000000004");
    Ok(())
}

#[test]
fn watchers_learn_of_a_new_version_and_of_nothing_else() -> Result<(), RejectionReason> {
    let state = &mut state_with(RULE);
    let revision = |state: &State| state.node(RULE).map(|node| node.revision());
    let before = revision(state);
    let same_version = whole_stat(state, RULE, 0);
    assert!(import(state, same_version)?.is_empty());
    assert_ne!(revision(state), before, "cached responses have the previous stat");

    let next_version = whole_stat(state, RULE, 7);
    let changes = import(state, next_version)?;
    let changes: Vec<_> = changes.iter().map(|change| (change.kind, &*change.path)).collect();
    assert_eq!(changes, [(ChangeKind::DataSet, RULE)]);
    let stat = stat_of(state, RULE);
    assert_eq!((stat.version, stat.aversion, stat.cversion), (7, 2, 6));
    assert_eq!(
        (stat.ctime, stat.mtime, stat.mzxid),
        (
            Timestamp::from_millis(1_000),
            Timestamp::from_millis(2_000),
            state.zxid()
        )
    );
    assert_eq!(state.versions(RULE).count(), 1, "the text is the same");

    let restored = State::decode([&state.encode().flatten().collect::<Vec<u8>>()]).expect("a snapshot");
    assert_eq!(stat_of(&restored, RULE), stat);
    Ok(())
}

#[test]
fn a_node_that_was_changed_since_gets_only_the_counter() {
    let state = &mut state_with("/workers");
    let stale = ImportedStat {
        expected: Zxid(1),
        ..whole_stat(state, "/workers", 7)
    };
    assert_eq!(import(state, stale).err(), Some(RejectionReason::BadVersion));
    assert_eq!(stat_of(state, "/workers").version, 0);
    assert_eq!(next_worker(state), "/workers/worker-0000000003");
}

#[test]
fn the_nodes_of_the_server_and_impossible_values_are_rejected() {
    let state = &mut state_with("/a");
    let rejected = [
        whole_stat(state, "/", 1),
        whole_stat(state, "/zookeeper/config", 1),
        whole_stat(state, "/a", -1),
        counter("\0/accounts/users/root", 1),
        counter("\0/configs/dev/G/key", 1),
        counter("", 1),
    ];
    for stat in rejected {
        let rejection = import(state, stat.clone()).err();
        assert_eq!(rejection, Some(RejectionReason::BadArguments), "{stat:?}");
    }
    assert_eq!(import(state, counter("/b", 1)).err(), Some(RejectionReason::NoNode));
    assert!(import(state, counter("/", 9)).is_ok());
}

#[test]
fn the_many_commands_of_an_import_have_one_audit_entry_in_an_hour() -> Result<(), RejectionReason> {
    let state = &mut state_with("/a");
    for (index, minutes, entries) in [(1, 0, 1), (2, 59, 1), (3, 61, 2)] {
        state.start_entry(index, Timestamp::from_secs(minutes * 60));
        import(state, counter("/a", 1))?;
        assert_eq!(state.audit_log().count(), entries);
    }
    Ok(())
}
