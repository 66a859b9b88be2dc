//! Tests the public interface of the store. Tests with corrupted files are in `corruption.rs`.
mod corruption;
mod format;
mod reopening;
mod snapshot;

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use super::{MemberStore, RecoveryReport, StoreError, StoreOptions};

type TestResult = Result<(), Box<dyn std::error::Error>>;

fn open(directory: &Path) -> Result<(MemberStore, RecoveryReport), StoreError> {
    MemberStore::open(directory, StoreOptions::default())
}

/// Opens a store with small memtables, so that tables are created after a few entries.
fn open_small(directory: &Path) -> Result<(MemberStore, RecoveryReport), StoreError> {
    MemberStore::open(
        directory,
        StoreOptions {
            cache_bytes: 64 << 10,
            memtable_bytes: 64 << 10,
        },
    )
}

fn payload(index: u64) -> Vec<u8> {
    (0..500u64).map(|place| (index * 31 + place * 7) as u8).collect()
}

fn append(store: &MemberStore, indexes: std::ops::Range<u64>) -> Result<(), StoreError> {
    store.append(indexes.map(|index| (index, payload(index))))
}

fn assert_holds(store: &MemberStore, indexes: std::ops::Range<u64>) -> TestResult {
    let expected: Vec<(u64, Vec<u8>)> = indexes.map(|index| (index, payload(index))).collect();
    let found = store.read(0..u64::MAX, usize::MAX)?;
    assert_eq!(
        found.iter().map(|(index, _)| *index).collect::<Vec<_>>(),
        expected.iter().map(|e| e.0).collect::<Vec<_>>()
    );
    assert_eq!(found, expected);
    Ok(())
}

#[test]
fn flushed_data_survives_reopening() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, opened) = open(directory.path())?;
        assert!(opened.created);
        append(&store, 0..3)?;
        append(&store, 3..10)?;
        store.flush()?;
        store.save_vote(b"for me")?;
        store.save_committed(b"nine");
    }
    let (store, opened) = open(directory.path())?;
    assert_eq!(
        (opened.created, opened.first_index, opened.last_index),
        (false, Some(0), Some(9))
    );
    assert_eq!(opened.flushed, Some(9));
    assert_eq!(opened.warnings().count(), 0);
    assert_eq!(store.vote()?, Some(b"for me".to_vec()));
    assert_eq!(store.committed(), Some(b"nine".to_vec()));
    assert_holds(&store, 0..10)
}

#[test]
fn an_entry_out_of_order_is_rejected() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    append(&store, 0..3)?;
    let rejected = append(&store, 4..5);
    assert!(
        matches!(rejected, Err(StoreError::OutOfOrder { expected: 3, found: 4 })),
        "{rejected:?}"
    );
    assert_holds(&store, 0..3)
}

#[test]
fn a_read_returns_only_existing_entries() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    append(&store, 0..10)?;
    let read = |range, max_bytes| {
        store
            .read(range, max_bytes)
            .map(|found| found.iter().map(|(index, _)| *index).collect::<Vec<_>>())
    };
    assert_eq!(read(3..5, usize::MAX)?, [3, 4]);
    assert_eq!(read(8..20, usize::MAX)?, [8, 9]);
    assert_eq!(read(10..20, usize::MAX)?, [0; 0]);
    assert_eq!(read(3..9, 700)?, [3, 4]);
    Ok(())
}

#[test]
fn truncated_entries_stay_deleted_and_can_be_rewritten() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, _) = open_small(directory.path())?;
        append(&store, 0..300)?;
        store.flush()?;
        store.truncate_from(100)?;
    }
    {
        let (store, opened) = open_small(directory.path())?;
        assert_eq!(opened.last_index, Some(99));
        append(&store, 100..120)?;
        store.flush()?;
    }
    let (store, opened) = open_small(directory.path())?;
    assert_eq!(opened.flushed, Some(119));
    assert_holds(&store, 0..120)
}

#[test]
fn a_completely_truncated_log_starts_again_at_zero() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, _) = open(directory.path())?;
        append(&store, 0..5)?;
        store.flush()?;
        store.truncate_from(0)?;
        append(&store, 0..2)?;
        store.flush()?;
    }
    let (store, _) = open(directory.path())?;
    assert_holds(&store, 0..2)
}

#[test]
fn purged_entries_stay_deleted() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, _) = open_small(directory.path())?;
        append(&store, 0..300)?;
        store.flush()?;
        store.start_snapshot(b"up to 199".to_vec())?.finish()?;
        store.purge_through(199, b"t1-199")?;
        store.reclaim()?;
        assert_holds(&store, 200..300)?;
    }
    let (store, opened) = open_small(directory.path())?;
    assert_eq!((opened.first_index, opened.last_index), (Some(200), Some(299)));
    assert_eq!(store.purged()?, Some((199, b"t1-199".to_vec())));
    assert_holds(&store, 200..300)
}

#[test]
fn a_log_purged_beyond_its_end_continues_after_the_purge_point() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, _) = open(directory.path())?;
        append(&store, 0..10)?;
        store.flush()?;
        store.start_snapshot(Vec::new())?.finish()?;
        store.purge_through(49, b"")?;
        assert!(matches!(
            append(&store, 10..11),
            Err(StoreError::OutOfOrder { expected: 50, .. })
        ));
        append(&store, 50..52)?;
        store.flush()?;
    }
    let (store, _) = open(directory.path())?;
    assert_holds(&store, 50..52)
}

#[test]
fn a_purge_frees_disk_space() -> TestResult {
    const ENTRY: usize = 64 << 10;
    const KEPT: u64 = 16 << 20;
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    let mut most = 0;
    let entries_kept = KEPT / ENTRY as u64;
    for index in 0..(160u64 << 20) / ENTRY as u64 {
        store.append(std::iter::once((index, vec![index as u8; ENTRY])))?;
        if index % 16 == 15 {
            store.flush()?;
        }
        if index % entries_kept == entries_kept - 1 {
            store.purge_through(index - 1, b"")?;
            store.reclaim()?;
            assert!(
                store.disk_usage().log_bytes < 1 << 20,
                "{} bytes of log are left",
                store.disk_usage().log_bytes
            );
        }
        most = most.max(super::allocated_bytes(store.entries.path())?);
    }
    // fjall starts another journal after 64 MB. The previous one is deleted when its entries are in
    // tables.
    assert!(most < (64 << 20) * 2 + KEPT * 2, "the log took {} MiB", most >> 20);
    Ok(())
}

#[test]
fn a_purge_deletes_the_tables_of_purged_entries() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open_small(directory.path())?;
    for round in 0..3 {
        for first in (round * 8000..(round + 1) * 8000).step_by(40) {
            append(&store, first..first + 40)?;
            store.flush()?;
        }
        store.purge_through((round + 1) * 8000 - 10, b"")?;
        store.reclaim()?;
        // The table with the last ten entries may also contain many earlier ones.
        let tables = super::allocated_bytes(&directory.path().join("log/keyspaces"))?;
        assert!(
            tables < 1_500_000,
            "{tables} bytes of tables are left of 4 MB after round {round}"
        );
    }
    assert_holds(&store, 23_991..24_000)
}

#[test]
fn purged_entries_in_memory_are_not_written_into_a_table() -> TestResult {
    let directory = TempDir::new()?;
    // The memtable is large enough for all entries.
    let (store, _) = open(directory.path())?;
    append(&store, 0..20_000)?;
    store.flush()?;
    store.purge_through(19_989, b"")?;
    store.reclaim()?;
    let tables = super::allocated_bytes(&directory.path().join("log/keyspaces"))?;
    assert!(tables < 1_000_000, "{tables} bytes of tables are left of 10 MB");
    assert_holds(&store, 19_990..20_000)?;
    append(&store, 20_000..20_010)?;
    store.flush()?;
    drop(store);
    assert_holds(&open(directory.path())?.0, 19_990..20_010)
}

#[test]
fn a_second_process_is_rejected_with_the_id_of_the_first_one() -> TestResult {
    let directory = TempDir::new()?;
    let (_store, _) = open(directory.path())?;
    let rejected = open(directory.path()).map(|_| ()).expect_err("the directory is in use");
    assert!(matches!(rejected, StoreError::Locked { .. }), "{rejected}");
    let message = rejected.to_string();
    assert!(message.contains(&directory.path().display().to_string()), "{message}");
    assert!(message.contains(&std::process::id().to_string()), "{message}");
    Ok(())
}

#[test]
fn an_interrupted_creation_of_a_directory_is_repeated() -> TestResult {
    let directory = TempDir::new()?;
    drop(open(directory.path())?);
    std::fs::remove_file(directory.path().join("identity"))?;
    std::fs::remove_file(directory.path().join("marker"))?;
    std::fs::write(directory.path().join("creating"), "")?;
    let (_, opened) = open(directory.path())?;
    assert!(opened.created);
    assert!(!directory.path().join("creating").exists());
    Ok(())
}

#[test]
fn free_space_is_known() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    assert!(store.free_bytes()? > 0);
    let disk = store.disk_usage();
    assert!(disk.file_bytes.is_some_and(|bytes| bytes > 0), "{disk:?}");
    assert_eq!((disk.log_bytes, disk.snapshot_bytes), (0, 0));
    Ok(())
}

#[test]
fn only_temporary_files_of_a_killed_process_are_removed() -> TestResult {
    let directory = TempDir::new()?;
    drop(open(directory.path())?);
    let keyspace = directory.path().join("keep/keyspaces/0");
    let left = ["log/keyspaces/1/.tmpA1b2C3", "keep/keyspaces/0/.tmp0ZzaB9"].map(|file| directory.path().join(file));
    for file in &left {
        fs::write(file, "half of it")?;
    }
    let others = [".tmp", ".tmpA1b2C", ".tmpA1b2C34", ".tmpA1-2C3", "tmpA1b2C3"].map(|file| keyspace.join(file));
    for file in &others {
        fs::write(file, "unrelated")?;
    }
    let folder = keyspace.join(".tmpFolder");
    fs::create_dir(&folder)?;
    drop(open(directory.path())?);
    assert_eq!(left.map(|file| file.exists()), [false; 2]);
    assert_eq!(others.map(|file| file.exists()), [true; 5]);
    assert!(folder.is_dir());
    Ok(())
}
