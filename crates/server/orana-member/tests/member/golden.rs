//! Checks that a data directory written by an earlier version opens with all its data: log entries, vote,
//! purge point, snapshots and membership.

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_member::{MemberConfig, MemberHandle, restore_backup};
use orana_state::{AclEntry, Command, CommandAction, CommandEffect, LeaseId, NodeLifetime, State, WriteOp};

use crate::WAIT_LIMIT;

/// Written by `orana server --snapshot-log-entries 30` of commit c95eedc, in format 1. A ZooKeeper client
/// made the writes of [`write_directory`]. Must stay readable for ever.
const DIRECTORY_OF_C95EEDC: &str = "tests/golden/directory-c95eedc.bin";
/// Written in format 2 by the last version without a cluster. Must stay readable for ever. If the format
/// changes, write another one beside it with `UPDATE_GOLDEN=1`.
const DIRECTORY: &str = "tests/golden/directory-1.bin";
/// A backup of the same data. The same rules apply.
const BACKUP: &str = "tests/golden/backup-1.bin";
/// Nodes below `/n`. Two snapshots contain most of them, and only the log contains the last ones.
const NODES: usize = 100;
const LEASE_PERIOD_MS: u32 = 30_000;

/// A file with its path in the data directory, its length, and its content without the zeros at the end.
type PackedFile = (String, u64, Vec<u8>);

fn config(dir: &Path) -> MemberConfig {
    MemberConfig {
        snapshot_log_entries: 30,
        reap_interval: Duration::from_secs(3600),
        ..MemberConfig::new(dir)
    }
}

fn command(issuer: Option<LeaseId>, action: CommandAction) -> Command {
    Command {
        issuer,
        identities: Arc::from([]),
        action,
    }
}

async fn create(member: &MemberHandle, issuer: Option<LeaseId>, path: &str, lifetime: NodeLifetime) {
    let write = WriteOp::Create {
        path: path.into(),
        data: Some(path.as_bytes().to_vec()),
        acl: vec![AclEntry::open()],
        lifetime,
        sequential: false,
    };
    let outcome = member.propose(command(issuer, CommandAction::Write(write))).await;
    assert!(outcome.expect("propose").result.is_ok(), "{path}");
}

/// Writes a data directory that contains everything that a member stores. Returns a backup of it.
async fn write_directory(dir: &Path) -> Vec<u8> {
    let member = MemberHandle::start(config(dir), Default::default())
        .await
        .expect("start");
    let grant = CommandAction::Grant {
        period_ms: LEASE_PERIOD_MS,
        secret: [1; 16],
    };
    let outcome = member.propose(command(None, grant)).await.expect("propose");
    let Ok(CommandEffect::Granted(lease)) = outcome.result else {
        panic!("{outcome:?}");
    };
    create(&member, None, "/n", NodeLifetime::Persistent).await;
    for number in 0..NODES {
        create(&member, None, &format!("/n/{number}"), NodeLifetime::Persistent).await;
        if number % 40 == 39 {
            let (written, deadline) = (member.status().last_log, Instant::now() + WAIT_LIMIT);
            while member.status().last_snapshot + 20 < written {
                assert!(Instant::now() < deadline, "no snapshot was written");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    }
    create(&member, Some(lease), "/n/ephemeral", NodeLifetime::Ephemeral).await;
    // The log before the previous snapshot is purged soon.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let backup = member.back_up().await.encode().flatten().collect();
    member.stop(Duration::from_secs(1)).await;
    backup
}

/// Checks everything that [`write_directory`] has written.
fn check_content(state: &State) {
    let names = (0..NODES).map(|number| number.to_string());
    for name in names.chain(["ephemeral".to_owned()]) {
        let path = format!("/n/{name}");
        let found = state.node(&path).unwrap_or_else(|| panic!("{path} is missing"));
        assert_eq!(found.data(), Some(path.as_bytes()));
    }
    let periods: Vec<u32> = state.leases().map(|(_, lease)| lease.period_ms).collect();
    assert_eq!(periods, [LEASE_PERIOD_MS]);
}

fn pack(root: &Path, dir: &Path, files: &mut Vec<PackedFile>) {
    for entry in std::fs::read_dir(dir).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            pack(root, &path, files);
            continue;
        }
        let mut bytes = std::fs::read(&path).expect("a file");
        let length = bytes.len() as u64;
        bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
        let name = path
            .strip_prefix(root)
            .expect("below the root")
            .to_str()
            .expect("a name");
        files.push((name.to_owned(), length, bytes));
    }
}

fn unpack(packed: &Path, dir: &Path) {
    let mut bytes = Vec::new();
    let packed = std::fs::File::open(packed).expect("the golden file");
    flate2::read::GzDecoder::new(packed)
        .read_to_end(&mut bytes)
        .expect("gzip");
    let files: Vec<PackedFile> = postcard::from_bytes(&bytes).expect("packed files");
    for (name, length, bytes) in files {
        let path = dir.join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("create");
        let mut file = std::fs::File::create(&path).expect("create");
        file.write_all(&bytes).expect("write");
        file.set_len(length).expect("write");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_of_format_1_opens_as_a_cluster_of_one() {
    check_directory(&Path::new(env!("CARGO_MANIFEST_DIR")).join(DIRECTORY_OF_C95EEDC)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_directory_of_format_2_opens_as_a_cluster_of_one() {
    let golden = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(DIRECTORY);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        let dir = tempfile::tempdir().expect("dir");
        write_directory(dir.path()).await;
        let mut files = Vec::new();
        pack(dir.path(), dir.path(), &mut files);
        let file = std::fs::File::create(&golden).expect("create");
        let mut packed = flate2::write::GzEncoder::new(file, flate2::Compression::best());
        packed
            .write_all(&postcard::to_allocvec(&files).expect("encode"))
            .expect("write");
        packed.finish().expect("write");
    }
    check_directory(&golden).await;
}

/// Starts a member with a packed directory, and checks its data and its writes.
async fn check_directory(golden: &Path) {
    let dir = tempfile::tempdir().expect("dir");
    unpack(golden, dir.path());
    let mut digest = None;
    // The second start reads what this version has added.
    for start in 0..2 {
        let member = MemberHandle::start(config(dir.path()), Default::default())
            .await
            .expect("start");
        assert!(digest.is_none() || digest == Some(member.read(State::digest)));
        member.read(check_content);
        let status = member.status();
        assert_eq!(status.role, "leader");
        assert!(
            status.last_snapshot > 0 && status.last_snapshot < status.last_log,
            "{status:?}"
        );
        create(&member, None, &format!("/new-{start}"), NodeLifetime::Persistent).await;
        digest = Some(member.read(State::digest));
        member.stop(Duration::from_secs(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_the_first_version_is_restored_with_all_its_data() {
    let golden = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(BACKUP);
    let dir = tempfile::tempdir().expect("dir");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(&golden, write_directory(&dir.path().join("source")).await).expect("write");
    }
    let (data, mut backup) = (
        dir.path().join("data"),
        std::fs::File::open(&golden).expect("the golden file"),
    );
    let (header, _) = restore_backup(&mut backup, &data).expect("a backup");
    for start in 0..2 {
        let member = MemberHandle::start(config(&data), Default::default())
            .await
            .expect("start");
        member.read(check_content);
        let zxid = member.read(State::zxid);
        assert!(zxid.0 - header.zxid.0 > 1 << 40, "{zxid}");
        create(&member, None, &format!("/new-{start}"), NodeLifetime::Persistent).await;
        member.stop(Duration::from_secs(1)).await;
    }
}
