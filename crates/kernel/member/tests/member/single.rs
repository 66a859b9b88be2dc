//! Tests a complete member through [`MemberHandle`], with a real store and the real Raft engine.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_member::{
    Completion, MemberConfig, MemberError, MemberHandle, PendingWakeups, WatchEvent, WatchKind, WatchObserver,
};
use orana_state::{
    AclEntry, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime, State, WriteOp, Zxid,
};
use parking_lot::Mutex;

use crate::WAIT_LIMIT;

fn config(dir: &Path) -> MemberConfig {
    MemberConfig {
        reap_interval: Duration::from_millis(50),
        ..MemberConfig::new(dir)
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
        received_at: None,
        payer: None,
        action: CommandAction::Write(write),
    }
}

async fn lease(member: &MemberHandle, period_ms: u32) -> LeaseId {
    let action = CommandAction::Grant {
        period_ms,
        secret: [1; 16],
        client: None,
    };
    let outcome = member
        .propose(Command {
            issuer: None,
            identities: Arc::from([]),
            received_at: None,
            payer: None,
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
    let deadline = Instant::now() + WAIT_LIMIT;
    while !check() {
        assert!(Instant::now() < deadline, "did not happen: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_a_restart() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let session = lease(&member, 60_000).await;
    let first = member
        .propose(create(None, "/a", NodeLifetime::Persistent))
        .await
        .expect("propose");
    member
        .propose(create(Some(session), "/a/e", NodeLifetime::Ephemeral))
        .await
        .expect("propose");
    assert!(first.zxid > Zxid::ORIGIN, "zxids start above the origin");
    let (digest, zxid) = member.read(|state| (state.digest(), state.zxid()));
    member.stop(Duration::from_secs(1)).await;
    drop(member);

    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    assert_eq!(
        member.read(State::digest),
        digest,
        "replaying the log restores the same state"
    );
    assert!(
        member.lease_deadline(session).is_some(),
        "the lease survives the restart"
    );
    let next = member
        .propose(create(None, "/b", NodeLifetime::Persistent))
        .await
        .expect("propose");
    assert!(next.zxid > zxid);
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_and_the_later_log_restore_the_same_state() {
    let dir = tempfile::tempdir().expect("dir");
    let config = MemberConfig {
        snapshot_log_entries: 20,
        ..config(dir.path())
    };
    let member = MemberHandle::start(config.clone(), Default::default())
        .await
        .expect("start");
    member
        .propose(create(None, "/n", NodeLifetime::Persistent))
        .await
        .expect("propose");
    for at in 0..100 {
        member
            .propose(create(None, &format!("/n/{at}"), NodeLifetime::Persistent))
            .await
            .expect("propose");
    }
    eventually("a snapshot is written", || member.status().last_snapshot > 0).await;
    for at in 100..110 {
        member
            .propose(create(None, &format!("/n/{at}"), NodeLifetime::Persistent))
            .await
            .expect("propose");
    }
    let digest = member.read(State::digest);
    member.stop(Duration::from_secs(1)).await;
    drop(member);
    let member = MemberHandle::start(config, Default::default()).await.expect("start");
    assert_eq!(member.read(State::digest), digest);
    assert!(member.status().last_snapshot > 0);
    member.stop(Duration::from_secs(1)).await;
}

/// Overwrites some bytes in the middle of a file.
fn corrupt(path: &Path) {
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
async fn a_corrupt_snapshot_is_replaced_by_the_previous_one_and_the_log() {
    let dir = tempfile::tempdir().expect("dir");
    let config = MemberConfig {
        snapshot_log_entries: 20,
        ..config(dir.path())
    };
    let start = async || MemberHandle::start(config.clone(), Default::default()).await;
    let mut member = start().await.expect("start");
    // The first snapshot has no predecessor, but then the log is complete.
    for round in 1..=4 {
        let before = member.status().last_snapshot;
        for at in 0..30 {
            let path = format!("/{round}-{at}");
            let created = member.propose(create(None, &path, NodeLifetime::Persistent)).await;
            assert!(created.expect("propose").result.is_ok());
        }
        eventually("a snapshot is written", || member.status().last_snapshot > before).await;
        let digest = member.read(State::digest);
        member.stop(Duration::from_secs(1)).await;
        drop(member);
        let files = snapshots(dir.path());
        assert_eq!(files.len(), round.min(2), "round {round}");
        let newest = files.last().expect("a snapshot");
        corrupt(newest);
        let corrupt = std::fs::read(newest).expect("a file");
        member = start().await.expect("start");
        assert_eq!(member.read(State::digest), digest, "round {round}");
        // Compare the content, because the member may already have written a new snapshot under the same name.
        let is_kept = std::fs::read(newest).is_ok_and(|bytes| bytes == corrupt);
        assert!(!is_kept, "the damaged snapshot of round {round} was not discarded");
        eventually("another snapshot is written", || member.status().last_snapshot > before).await;
    }
    eventually("the log before the previous snapshot is purged", || {
        snapshots(dir.path()).len() == 2 && member.status().disk.log_bytes < 20_000
    })
    .await;
    member.stop(Duration::from_secs(1)).await;
    drop(member);
    for file in snapshots(dir.path()) {
        corrupt(&file);
    }
    for _ in 0..2 {
        let rejected = start().await.err().expect("refused").to_string();
        assert!(
            rejected.contains("cannot replace it, because log entries 0 to"),
            "{rejected}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_expires_unless_it_is_renewed() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let granted = Instant::now();
    // Without its renewals, `alive` would expire first.
    let (alive, expiring) = (lease(&member, 3_000).await, lease(&member, 3_000).await);
    for (id, path) in [(expiring, "/expiring"), (alive, "/alive")] {
        member
            .propose(create(Some(id), path, NodeLifetime::Ephemeral))
            .await
            .expect("propose");
    }
    eventually("the lease without renewals has expired", || {
        member.renew_lease(alive, Instant::now()).expect("a quorum");
        member.read(|state| state.node("/expiring").is_none())
    })
    .await;
    assert!(
        granted.elapsed() >= Duration::from_millis(2_990),
        "expired too early: {:?}",
        granted.elapsed()
    );
    assert!(member.read(|state| state.node("/alive").is_some() && state.lease(alive).is_some()));
    assert!(member.lease_deadline(expiring).is_none());
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_lease_expires_while_the_member_is_overloaded() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    member.note_overload(Instant::now());
    let silent = lease(&member, 1_000).await;
    let exists = || member.read(|state| state.lease(silent).is_some());

    for _ in 0..30 {
        member.note_overload(Instant::now());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    assert!(exists());
    eventually("the lease expires after the overload", || !exists()).await;
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_container_is_reaped_after_use() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    member
        .propose(create(None, "/c", NodeLifetime::Container))
        .await
        .expect("propose");
    member
        .propose(create(None, "/c/x", NodeLifetime::Ttl(1)))
        .await
        .expect("propose");
    eventually("both nodes are deleted", || {
        member.read(|state| state.node("/c").is_none())
    })
    .await;
    member.stop(Duration::from_secs(1)).await;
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

    fn failed(&self, tag: u64, error: &MemberError, _wakeups: &mut PendingWakeups) {
        self.0.lock().push(format!("{tag} failed: {error}"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn events_precede_the_outcome_and_each_outcome_sees_the_state_at_that_point() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let log = Arc::new(EventLog::default());
    let watcher = member.register_observer(log.clone());
    watcher.add("/", WatchKind::Persistent);
    for (tag, path) in [(1, "/a"), (2, "/a"), (3, "/b")] {
        member.submit(create(None, path, NodeLifetime::Persistent), 100, log.clone(), tag);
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
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn there_is_no_capacity_until_outstanding_commands_are_applied() {
    let dir = tempfile::tempdir().expect("dir");
    let config = config(dir.path());
    let limit = config.max_outstanding_bytes;
    let member = MemberHandle::start(config, Default::default()).await.expect("start");
    let log = Arc::new(EventLog::default());
    assert!(member.has_capacity());
    // No command is applied while the state is being read.
    let full = member.read(|_| {
        member.submit(create(None, "/a", NodeLifetime::Persistent), limit, log.clone(), 1);
        (member.has_capacity(), member.outstanding_bytes())
    });
    assert_eq!(full, (false, limit));
    member.wait_for_capacity().await;
    assert_eq!((log.0.lock().len(), member.outstanding_bytes()), (1, 0));
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_rejected_below_the_disk_reserve_while_reads_work() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(
        MemberConfig {
            disk_reserve: u64::MAX,
            ..config(dir.path())
        },
        Default::default(),
    )
    .await
    .expect("start");
    eventually("the disk is measured", || member.status().writes_rejected).await;
    let rejected = member.propose(create(None, "/a", NodeLifetime::Persistent)).await;
    assert!(matches!(rejected, Err(MemberError::DiskReserve { .. })), "{rejected:?}");
    assert_eq!(member.state_stats().nodes, 4);
    assert!(matches!(member.check_writable(), Err(MemberError::DiskReserve { .. })));
    // Clients need a lease to read.
    let session = lease(&member, 60_000).await;
    let revoke = Command {
        issuer: None,
        identities: Arc::from([]),
        received_at: None,
        payer: None,
        action: CommandAction::Revoke(session),
    };
    let outcome = member.propose(revoke).await.expect("propose");
    assert_eq!(outcome.result, Ok(CommandEffect::Revoked));
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_one_member_can_use_a_data_directory() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    let second = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .err()
        .expect("refused")
        .to_string();
    assert!(second.contains(&dir.path().display().to_string()), "{second}");
    member.stop(Duration::from_secs(1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_member_rejects_commands() {
    let dir = tempfile::tempdir().expect("dir");
    let member = MemberHandle::start(config(dir.path()), Default::default())
        .await
        .expect("start");
    member.stop(Duration::from_secs(1)).await;
    let rejected = member.propose(create(None, "/a", NodeLifetime::Persistent)).await;
    assert!(matches!(rejected, Err(MemberError::Stopping)), "{rejected:?}");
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
        *self.has_task_run.lock() = Some(receiver.recv_timeout(WAIT_LIMIT).is_ok());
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
    let config = MemberConfig {
        maintenance_runtime: Some(maintenance.handle().clone()),
        ..config(dir.path())
    };
    engine.block_on(async {
        let member = MemberHandle::start(config, Default::default()).await.expect("start");
        let session = lease(&member, 60_000).await;
        let create = |number| member.propose(create(Some(session), &format!("/{number}"), NodeLifetime::Ephemeral));
        futures_util::future::try_join_all((0..100).map(create))
            .await
            .expect("propose");
        let observer = Arc::new(BlockingObserver {
            runtime: tokio::runtime::Handle::current(),
            has_task_run: Mutex::default(),
        });
        let watches = member.register_observer(observer.clone());
        watches.add("/0", WatchKind::Data);
        member
            .propose(Command::of_server(CommandAction::Revoke(session)))
            .await
            .expect("propose");
        assert_eq!(*observer.has_task_run.lock(), Some(true));
        member.stop(Duration::from_secs(1)).await;
    });
}
