//! Tests a complete node through [`NodeHandle`], with a real store and the real Raft engine.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_node::{Completion, NodeConfig, NodeError, NodeHandle, PendingWakeups, WatchEvent, WatchKind, WatchObserver};
use orana_state::{
    AclEntry, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime, State, WriteOp, Zxid,
};
use parking_lot::Mutex;

fn config(dir: &Path) -> NodeConfig {
    NodeConfig {
        reap_interval: Duration::from_millis(50),
        ..NodeConfig::new(dir)
    }
}

fn create(issuer: Option<LeaseId>, path: &str, lifetime: NodeLifetime) -> Command {
    let write = WriteOp::Create {
        path: path.into(),
        data: Some(b"data".to_vec()),
        acl: vec![AclEntry::open()],
        lifetime,
        sequential: false,
    };
    Command {
        issuer,
        identities: Arc::from([]),
        action: CommandAction::Write(write),
    }
}

async fn lease(node: &NodeHandle, period_ms: u32) -> LeaseId {
    let action = CommandAction::Grant {
        period_ms,
        secret: [1; 16],
    };
    let outcome = node
        .propose(Command {
            issuer: None,
            identities: Arc::from([]),
            action,
        })
        .await
        .expect("propose");
    match outcome.result {
        Ok(CommandEffect::Granted(id)) => id,
        other => panic!("{other:?}"),
    }
}

async fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(10);
    while !check() {
        assert!(Instant::now() < deadline, "did not happen: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_a_restart() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let session = lease(&node, 60_000).await;
    let first = node
        .propose(create(None, "/a", NodeLifetime::Persistent))
        .await
        .expect("propose");
    node.propose(create(Some(session), "/a/e", NodeLifetime::Ephemeral))
        .await
        .expect("propose");
    assert!(first.zxid > Zxid::ORIGIN, "zxids start above the origin");
    let (digest, zxid) = node.read(|state| (state.digest(), state.zxid()));
    node.stop(Duration::from_secs(1)).await;
    drop(node);

    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    assert_eq!(
        node.read(State::digest),
        digest,
        "replaying the log restores the same state"
    );
    assert!(node.lease_deadline(session).is_some(), "the lease survives the restart");
    let next = node
        .propose(create(None, "/b", NodeLifetime::Persistent))
        .await
        .expect("propose");
    assert!(next.zxid > zxid);
    node.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_and_the_later_log_restore_the_same_state() {
    let dir = tempfile::tempdir().expect("dir");
    let config = NodeConfig {
        snapshot_log_entries: 20,
        ..config(dir.path())
    };
    let node = NodeHandle::start(config.clone(), Default::default())
        .await
        .expect("start");
    node.propose(create(None, "/n", NodeLifetime::Persistent))
        .await
        .expect("propose");
    for at in 0..100 {
        node.propose(create(None, &format!("/n/{at}"), NodeLifetime::Persistent))
            .await
            .expect("propose");
    }
    eventually("a snapshot is written", || node.status().last_snapshot > 0).await;
    for at in 100..110 {
        node.propose(create(None, &format!("/n/{at}"), NodeLifetime::Persistent))
            .await
            .expect("propose");
    }
    let digest = node.read(State::digest);
    node.stop(Duration::from_secs(1)).await;
    drop(node);
    let node = NodeHandle::start(config, Default::default()).await.expect("start");
    assert_eq!(node.read(State::digest), digest);
    assert!(node.status().last_snapshot > 0);
    node.stop(Duration::from_secs(1)).await;
}

/// Overwrites some bytes in the middle of a file.
fn damage(path: &Path) {
    let mut bytes = std::fs::read(path).expect("a file");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(path, bytes).expect("write");
}

/// The files of the snapshots, oldest first.
fn snapshots(dir: &Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(dir.join("snapshots")).expect("a directory");
    let mut files: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.sort_by_key(|file| file.file_name().and_then(|name| name.to_str()?.parse::<u64>().ok()));
    files
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_snapshot_is_replaced_by_the_previous_one_and_the_log() {
    let dir = tempfile::tempdir().expect("dir");
    let config = NodeConfig {
        snapshot_log_entries: 20,
        ..config(dir.path())
    };
    let start = async || NodeHandle::start(config.clone(), Default::default()).await;
    let mut node = start().await.expect("start");
    // The first snapshot has no predecessor, but then the log is complete.
    for round in 1..=4 {
        let before = node.status().last_snapshot;
        for at in 0..30 {
            let path = format!("/{round}-{at}");
            let created = node.propose(create(None, &path, NodeLifetime::Persistent)).await;
            assert!(created.expect("propose").result.is_ok());
        }
        eventually("a snapshot is written", || node.status().last_snapshot > before).await;
        let (digest, snapshot) = (node.read(State::digest), node.status().last_snapshot);
        node.stop(Duration::from_secs(1)).await;
        drop(node);
        let files = snapshots(dir.path());
        assert_eq!(files.len(), round.min(2), "round {round}");
        damage(files.last().expect("a snapshot"));
        node = start().await.expect("start");
        assert_eq!(node.read(State::digest), digest, "round {round}");
        assert!(node.status().last_snapshot < snapshot, "round {round}");
        eventually("another snapshot is written", || node.status().last_snapshot > before).await;
    }
    eventually("the log before the previous snapshot is purged", || {
        snapshots(dir.path()).len() == 2 && node.status().disk.log_bytes < 20_000
    })
    .await;
    node.stop(Duration::from_secs(1)).await;
    drop(node);
    for file in snapshots(dir.path()) {
        damage(&file);
    }
    for _ in 0..2 {
        let refused = start().await.err().expect("refused").to_string();
        assert!(
            refused.contains("cannot replace it, because log entries 0 to"),
            "{refused}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_expires_unless_it_is_renewed() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let (expiring, alive) = (lease(&node, 2_000).await, lease(&node, 2_000).await);
    let granted = Instant::now();
    for (id, path) in [(expiring, "/expiring"), (alive, "/alive")] {
        node.propose(create(Some(id), path, NodeLifetime::Ephemeral))
            .await
            .expect("propose");
    }
    eventually("the lease without renewals has expired", || {
        node.renew_lease(alive, Instant::now());
        node.read(|state| state.node("/expiring").is_none())
    })
    .await;
    assert!(
        granted.elapsed() >= Duration::from_millis(1_990),
        "expired too early: {:?}",
        granted.elapsed()
    );
    assert!(node.read(|state| state.node("/alive").is_some() && state.lease(alive).is_some()));
    assert!(node.lease_deadline(expiring).is_none());
    node.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_container_is_reaped_after_use() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    node.propose(create(None, "/c", NodeLifetime::Container))
        .await
        .expect("propose");
    node.propose(create(None, "/c/x", NodeLifetime::Ttl(1)))
        .await
        .expect("propose");
    eventually("both nodes are deleted", || {
        node.read(|state| state.node("/c").is_none())
    })
    .await;
    node.stop(Duration::from_secs(1)).await;
}

/// Records events and outcomes in order.
#[derive(Default)]
struct EventLog(Mutex<Vec<String>>);

impl WatchObserver for EventLog {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        self.0.lock().push(format!("event {} {:?}", event.path, event.kind));
    }
}

impl Completion for EventLog {
    fn applied(&self, tag: u64, state: &State, outcome: CommandOutcome, _wakeups: &mut PendingWakeups) {
        let nodes = state.stats().nodes;
        self.0.lock().push(format!(
            "{tag} {} at {nodes} nodes",
            if outcome.result.is_ok() { "done" } else { "refused" }
        ));
    }

    fn failed(&self, tag: u64, error: &NodeError, _wakeups: &mut PendingWakeups) {
        self.0.lock().push(format!("{tag} failed: {error}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_precede_the_outcome_and_each_outcome_sees_the_state_at_that_point() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let log = Arc::new(EventLog::default());
    let watcher = node.register_observer(log.clone());
    watcher.add("/", WatchKind::Persistent);
    for (tag, path) in [(1, "/a"), (2, "/a"), (3, "/b")] {
        node.submit(create(None, path, NodeLifetime::Persistent), 100, log.clone(), tag);
    }
    eventually("all events and outcomes have arrived", || log.0.lock().len() == 5).await;
    let expected = [
        "event / ChildrenChanged",
        "1 done at 5 nodes",
        "2 refused at 5 nodes",
        "event / ChildrenChanged",
        "3 done at 6 nodes",
    ];
    assert_eq!(*log.0.lock(), expected);
    node.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn there_is_no_capacity_until_outstanding_commands_are_applied() {
    let dir = tempfile::tempdir().expect("dir");
    let config = config(dir.path());
    let limit = config.max_outstanding_bytes;
    let node = NodeHandle::start(config, Default::default()).await.expect("start");
    let log = Arc::new(EventLog::default());
    assert!(node.has_capacity());
    // No command is applied while the state is being read.
    let full = node.read(|_| {
        node.submit(create(None, "/a", NodeLifetime::Persistent), limit, log.clone(), 1);
        (node.has_capacity(), node.outstanding_bytes())
    });
    assert_eq!(full, (false, limit));
    node.wait_for_capacity().await;
    assert_eq!((log.0.lock().len(), node.outstanding_bytes()), (1, 0));
    node.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_refused_below_the_disk_reserve_while_reads_work() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(
        NodeConfig {
            disk_reserve: u64::MAX,
            ..config(dir.path())
        },
        Default::default(),
    )
    .await
    .expect("start");
    eventually("the disk is measured", || node.status().writes_refused).await;
    let refused = node.propose(create(None, "/a", NodeLifetime::Persistent)).await;
    assert!(matches!(refused, Err(NodeError::DiskReserve { .. })), "{refused:?}");
    assert_eq!(node.state_stats().nodes, 4);
    assert!(matches!(node.check_writable(), Err(NodeError::DiskReserve { .. })));
    // Clients need a lease to read.
    let session = lease(&node, 60_000).await;
    let revoke = Command {
        issuer: None,
        identities: Arc::from([]),
        action: CommandAction::Revoke(session),
    };
    let outcome = node.propose(revoke).await.expect("propose");
    assert_eq!(outcome.result, Ok(CommandEffect::Revoked));
    node.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_one_node_can_use_a_data_directory() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let second = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .err()
        .expect("refused")
        .to_string();
    assert!(second.contains(&dir.path().display().to_string()), "{second}");
    node.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_node_refuses_commands() {
    let dir = tempfile::tempdir().expect("dir");
    let node = NodeHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    node.stop(Duration::from_secs(1)).await;
    let refused = node.propose(create(None, "/a", NodeLifetime::Persistent)).await;
    assert!(matches!(refused, Err(NodeError::Stopping)), "{refused:?}");
}

/// Blocks the command that it observes, until a task on the same runtime has run.
struct BlockingObserver {
    runtime: tokio::runtime::Handle,
    has_task_run: Mutex<Option<bool>>,
}

impl WatchObserver for BlockingObserver {
    fn notify(&self, _event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        let (sender, receiver) = std::sync::mpsc::channel();
        self.runtime.spawn(async move { sender.send(()) });
        *self.has_task_run.lock() = Some(receiver.recv_timeout(Duration::from_secs(5)).is_ok());
    }
}

#[test]
fn other_tasks_run_while_a_session_with_many_nodes_ends() {
    // As in a cluster, the engine has one thread, and the maintenance task has another runtime.
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        builder.worker_threads(1).enable_all().build().expect("a runtime")
    };
    let (engine, maintenance) = (runtime(), runtime());
    let dir = tempfile::tempdir().expect("dir");
    let config = NodeConfig {
        maintenance_runtime: Some(maintenance.handle().clone()),
        ..config(dir.path())
    };
    engine.block_on(async {
        let node = NodeHandle::start(config, Default::default()).await.expect("start");
        let session = lease(&node, 60_000).await;
        let create = |number| node.propose(create(Some(session), &format!("/{number}"), NodeLifetime::Ephemeral));
        futures_util::future::try_join_all((0..100).map(create))
            .await
            .expect("propose");
        let observer = Arc::new(BlockingObserver {
            runtime: tokio::runtime::Handle::current(),
            has_task_run: Mutex::default(),
        });
        let watches = node.register_observer(observer.clone());
        watches.add("/0", WatchKind::Data);
        node.propose(Command::of_server(CommandAction::Revoke(session)))
            .await
            .expect("propose");
        assert_eq!(*observer.has_task_run.lock(), Some(true));
        node.stop(Duration::from_secs(1)).await;
    });
}
