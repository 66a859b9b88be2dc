//! Tests the log with openraft's own test suite, and adds cases that the suite does not cover.
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::{Stream, TryStreamExt};
use openraft::alias::SnapshotOf;
use openraft::storage::{EntryResponder, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::vote::leader_id_adv::LeaderId;
use openraft::{EntryPayload, ErrorSubject, ErrorVerb, OptionalSend, RaftLogReader, RaftSnapshotBuilder};
use orana_core::Timestamp;
use orana_state::{Command, CommandAction};
use parking_lot::Mutex;
use tempfile::TempDir;

use super::{MAX_CACHED_BYTES, RETAINED_BYTES, RaftLog, decode, encode};
use crate::cluster::membership::MemberAddresses;
use crate::raft::state_machine::RaftSnapshotMeta;
use crate::raft::{BatchOrigin, CommandBatch, CommandEntry, LogId, Membership, RaftEntry, TypeConfig, Vote};
use crate::store::{MemberStore, StoreOptions};

type TestResult = Result<(), Box<dyn std::error::Error>>;
type TestSnapshot = SnapshotOf<TypeConfig, ()>;

/// A minimal state machine that only stores the last applied log id.
#[derive(Clone, Default)]
struct TestStateMachine {
    applied: RaftSnapshotMeta,
    snapshot: Arc<Mutex<Option<RaftSnapshotMeta>>>,
}

impl RaftSnapshotBuilder<TypeConfig> for TestStateMachine {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> io::Result<TestSnapshot> {
        let meta = self.applied.clone();
        *self.snapshot.lock() = Some(meta.clone());
        Ok(TestSnapshot { meta, snapshot: () })
    }
}

impl RaftStateMachine<TypeConfig> for TestStateMachine {
    type SnapshotData = ();
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok((self.applied.last_log_id, self.applied.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        while let Some((entry, _)) = entries.try_next().await? {
            self.applied.last_log_id = Some(entry.log_id);
            if let EntryPayload::Membership(membership) = entry.payload {
                self.applied.last_membership = Membership::new(Some(entry.log_id), membership);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &RaftSnapshotMeta, _snapshot: ()) -> io::Result<()> {
        self.applied = meta.clone();
        *self.snapshot.lock() = Some(meta.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<TestSnapshot>> {
        let meta = self.snapshot.lock().clone();
        Ok(meta.map(|meta| TestSnapshot { meta, snapshot: () }))
    }
}

struct TestStoreBuilder;

impl StoreBuilder<TypeConfig, RaftLog, TestStateMachine, TempDir> for TestStoreBuilder {
    async fn build(&self) -> Result<(TempDir, RaftLog, TestStateMachine), openraft::StorageError<TypeConfig>> {
        let opened = TempDir::new().and_then(|directory| Ok((open(&directory)?, directory)));
        let (log, directory) = opened
            .map_err(|error| openraft::StorageError::from_io_error(ErrorSubject::Store, ErrorVerb::Read, error))?;
        Ok((directory, log, TestStateMachine::default()))
    }
}

fn open(directory: &TempDir) -> Result<RaftLog, crate::store::StoreError> {
    let (store, _) = MemberStore::open(directory.path(), StoreOptions::default())?;
    RaftLog::open(
        Arc::new(store),
        tokio::sync::watch::Sender::new(None),
        Arc::new(true.into()),
        Arc::default(),
    )
}

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(LeaderId { term, node_id: 1 }, index)
}

fn entry(term: u64, index: u64) -> RaftEntry {
    let origin = BatchOrigin {
        member_id: 1,
        incarnation: 7,
        number: index,
    };
    let commands = CommandEntry {
        at: Timestamp::from_millis(1_700_000_000_000),
        first: CommandBatch {
            origin,
            commands: Arc::default(),
        },
        others: Vec::new(),
    };
    RaftEntry {
        log_id: log_id(term, index),
        payload: EntryPayload::Normal(commands),
    }
}

async fn all(log: &mut RaftLog) -> io::Result<Vec<RaftEntry>> {
    log.get_log_reader().await.try_get_log_entries(..).await
}

fn ids(entries: &[RaftEntry]) -> Vec<LogId> {
    entries.iter().map(|entry| entry.log_id).collect()
}

#[tokio::test]
async fn the_log_passes_openrafts_own_suite() -> TestResult {
    Ok(Suite::test_all(TestStoreBuilder).await?)
}

#[tokio::test]
async fn the_commit_index_is_saved_without_a_later_write() -> TestResult {
    let directory = TempDir::new()?;
    let mut log = open(&directory)?;
    log.blocking_append([entry(1, 0)]).await?;
    log.save_committed(Some(log_id(1, 0))).await?;
    let deadline = Instant::now() + Duration::from_secs(30);
    while log.read_committed().await? != Some(log_id(1, 0)) {
        assert!(Instant::now() < deadline, "the commit index has not reached the store");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

#[tokio::test]
async fn the_log_survives_a_restart() -> TestResult {
    let directory = TempDir::new()?;
    {
        let mut log = open(&directory)?;
        log.save_vote(&Vote::new_committed(3, 1)).await?;
        log.blocking_append((0..20).map(|index| entry(1, index))).await?;
        log.truncate_after(Some(log_id(1, 14))).await?;
        log.blocking_append((15..30).map(|index| entry(2, index))).await?;
        log.save_committed(Some(log_id(2, 25))).await?;
        log.purge(log_id(1, 9)).await?;
    }
    // Purging without a snapshot is allowed for callers that store their state elsewhere.
    let mut log = open(&directory)?;
    let state = log.get_log_state().await?;
    assert_eq!(state.last_purged_log_id, Some(log_id(1, 9)));
    assert_eq!(state.last_log_id, Some(log_id(2, 29)));
    let mut reader = log.get_log_reader().await;
    assert_eq!(reader.read_vote().await?, Some(Vote::new_committed(3, 1)));
    assert_eq!(log.read_committed().await?, Some(log_id(2, 25)));
    let expected: Vec<LogId> = (10..15)
        .map(|i| log_id(1, i))
        .chain((15..30).map(|i| log_id(2, i)))
        .collect();
    assert_eq!(ids(&all(&mut log).await?), expected);
    Ok(())
}

#[tokio::test]
async fn a_reader_combines_stored_and_cached_entries() -> TestResult {
    let directory = TempDir::new()?;
    open(&directory)?
        .blocking_append((0..10).map(|index| entry(1, index)))
        .await?;
    let mut log = open(&directory)?;
    log.blocking_append((10..20).map(|index| entry(1, index))).await?;
    let mut reader = log.get_log_reader().await;
    for (start, end) in [(0, 20), (3, 7), (7, 13), (12, 15), (5, 5), (18, 40), (20, 30)] {
        let expected: Vec<LogId> = (start..end.min(20)).map(|index| log_id(1, index)).collect();
        assert_eq!(
            ids(&reader.try_get_log_entries(start..end).await?),
            expected,
            "{start}..{end}"
        );
    }
    assert_eq!(
        ids(&reader.try_get_log_entries(5..=6).await?),
        [log_id(1, 5), log_id(1, 6)]
    );
    Ok(())
}

#[tokio::test]
async fn a_member_without_others_caches_only_the_latest_entries() -> TestResult {
    let directory = TempDir::new()?;
    let mut log = open(&directory)?;
    log.shared
        .has_other_members
        .store(false, std::sync::atomic::Ordering::Relaxed);
    log.blocking_append((0..100).map(|index| entry(1, index))).await?;
    // The writer evicts after it has reported an append, and before it starts the next one.
    log.blocking_append([entry(1, 100)]).await?;
    let (_, cached) = log.shared.cache.lock().split(&(0..u64::MAX));
    assert!((3..=4).contains(&cached.len()), "{}", cached.len());
    assert_eq!(log.get_log_reader().await.try_get_log_entries(0..101).await?.len(), 101);
    Ok(())
}

#[tokio::test]
async fn the_cache_stays_within_its_limit_and_all_entries_are_readable() -> TestResult {
    let directory = TempDir::new()?;
    let mut log = open(&directory)?;
    let kept = |log: &RaftLog| log.shared.cache.lock().split(&(0..u64::MAX)).1.len();
    // Entries of about 30 bytes, far below the limit.
    log.blocking_append((0..100).map(|index| entry(1, index))).await?;
    assert_eq!(kept(&log), 100);
    let large = |index, bytes| {
        let mut large = entry(1, index);
        if let EntryPayload::Normal(commands) = &mut large.payload {
            let action = CommandAction::Reap("x".repeat(bytes).into());
            commands.first.commands = Arc::new(vec![Command::of_server(action)]);
        }
        large
    };
    for index in 100..120 {
        log.blocking_append([large(index, RETAINED_BYTES / 8)]).await?;
    }
    // The size of the last entry may have been unknown during its append.
    assert!(matches!(kept(&log), 7 | 8), "{}", kept(&log));
    // An append keeps the latest entries of any size. The writer removes them when it has time.
    log.blocking_append([large(120, MAX_CACHED_BYTES + 1)]).await?;
    let emptied = async {
        while kept(&log) > 0 {
            tokio::time::sleep(std::time::Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(60), emptied).await?;
    assert_eq!(
        ids(&all(&mut log).await?),
        (0..=120).map(|i| log_id(1, i)).collect::<Vec<_>>()
    );
    Ok(())
}

#[tokio::test]
async fn a_write_after_a_failure_is_rejected() -> TestResult {
    let directory = TempDir::new()?;
    let mut log = open(&directory)?;
    log.blocking_append([entry(1, 0)]).await?;
    // The store rejects a gap between entries.
    assert!(log.blocking_append([entry(1, 5)]).await.is_err());
    let rejected = log.save_vote(&Vote::new(9, 1)).await.expect_err("the log is broken");
    assert!(rejected.to_string().contains("after a failure"), "{rejected}");
    Ok(())
}

#[tokio::test]
async fn entries_up_to_the_purge_point_are_not_appended_again() -> TestResult {
    let directory = TempDir::new()?;
    let mut log = open(&directory)?;
    log.blocking_append((0..5).map(|index| entry(1, index))).await?;
    log.purge(log_id(1, 9)).await?;
    log.blocking_append((5..12).map(|index| entry(1, index))).await?;
    assert_eq!(ids(&all(&mut log).await?), [log_id(1, 10), log_id(1, 11)]);
    Ok(())
}

#[tokio::test]
async fn a_completely_purged_log_keeps_its_last_index() -> TestResult {
    let directory = TempDir::new()?;
    {
        let mut log = open(&directory)?;
        log.blocking_append((0..10).map(|index| entry(1, index))).await?;
        log.purge(log_id(1, 9)).await?;
        assert_eq!(log.get_log_state().await?.last_log_id, Some(log_id(1, 9)));
        assert!(all(&mut log).await?.is_empty());
    }
    let mut log = open(&directory)?;
    assert_eq!(log.get_log_state().await?.last_log_id, Some(log_id(1, 9)));
    log.blocking_append([entry(2, 10)]).await?;
    assert_eq!(ids(&all(&mut log).await?), [log_id(2, 10)]);
    Ok(())
}

/// openraft defines most of these encodings, so an update of that dependency could change them unnoticed.
#[test]
fn the_encodings_on_disk_do_not_change() -> TestResult {
    fn line<T: serde::Serialize + serde::de::DeserializeOwned>(name: &str, value: &T) -> io::Result<String> {
        let bytes = encode(value)?;
        assert_eq!(encode(&decode::<T>(&bytes)?)?, bytes);
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        Ok(format!("{name}: {hex}\n"))
    }
    let id = log_id(3, 1000);
    let entry_with = |payload| RaftEntry { log_id: id, payload };
    let member = |id: u64| {
        let peer = format!("m{id}");
        (id, MemberAddresses { peer, client: None })
    };
    let joint = vec![BTreeSet::from([1, 2]), BTreeSet::from([2, 3])];
    let joint = openraft::Membership::new(joint, BTreeMap::from([1, 2, 3, 9].map(member)))?;
    let single = openraft::Membership::new(
        vec![BTreeSet::from([1])],
        BTreeMap::from([(1, MemberAddresses::default())]),
    )?;

    let meta = RaftSnapshotMeta {
        last_log_id: Some(id),
        last_membership: Membership::new(Some(log_id(1, 0)), single.clone()),
    };
    let lines = [
        line("committed vote", &Vote::new_committed(3, 1))?,
        line("vote", &Vote::new(300, 2))?,
        line("log id", &id)?,
        line("optional log id", &Some(id))?,
        line("blank entry", &entry_with(EntryPayload::Blank))?,
        line("command entry", &entry(3, 1000))?,
        line("single member", &entry_with(EntryPayload::Membership(single)))?,
        line("joint membership", &entry_with(EntryPayload::Membership(joint)))?,
        line("snapshot metadata", &meta)?,
    ];

    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden/raft.txt");
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        std::fs::write(golden, lines.concat())?;
    }
    assert_eq!(
        lines.concat(),
        std::fs::read_to_string(golden)?,
        "a stored format changed; see \"Stored formats\" in CONTRIBUTING.md"
    );
    Ok(())
}
