//! Tests writing, replacing and reading snapshots.
use tempfile::TempDir;

use super::{TestResult, append, assert_holds, open};
use crate::store::MemberStore;

fn block(number: u64) -> Vec<u8> {
    vec![number as u8; 100_000]
}

fn write(store: &MemberStore, meta: &[u8], blocks: u64) -> TestResult {
    let mut writer = store.start_snapshot(meta.to_vec())?;
    for number in 0..blocks {
        writer.write_block(block(number))?;
    }
    writer.finish()?;
    Ok(())
}

fn assert_current(store: &MemberStore, meta: &[u8], blocks: u64) -> TestResult {
    let reader = store.snapshots().into_iter().next().ok_or("no snapshot")?;
    assert_eq!(reader.meta(), meta);
    let found = reader.collect::<Result<Vec<_>, _>>()?;
    assert_eq!(found.len() as u64, blocks);
    for (number, found) in (0..).zip(&found) {
        assert!(*found == block(number), "block {number} differs");
    }
    Ok(())
}

#[test]
fn a_snapshot_is_unchanged_after_reopening() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, _) = open(directory.path())?;
        assert!(store.snapshots().is_empty());
        write(&store, b"first", 40)?;
        assert_current(&store, b"first", 40)?;
    }
    let (store, opened) = open(directory.path())?;
    assert_eq!(
        opened.snapshot.map(|header| (header.blocks, header.bytes)),
        Some((40, 4_000_000))
    );
    assert_current(&store, b"first", 40)
}

#[test]
fn a_snapshot_may_have_no_blocks() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    write(&store, b"of nothing", 0)?;
    assert_current(&store, b"of nothing", 0)
}

#[test]
fn a_new_snapshot_replaces_the_previous_one_and_frees_its_space() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    for round in 0..5u8 {
        write(&store, &[round], 30)?;
        assert_current(&store, &[round], 30)?;
    }
    let taken = crate::store::allocated_bytes(&directory.path().join("snapshots"))?;
    assert!(taken < 3 * 3_000_000, "five snapshots of 3 MB take {taken} bytes");
    Ok(())
}

#[test]
fn a_reader_keeps_a_replaced_snapshot_readable() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    write(&store, b"earlier", 30)?;
    let mut reader = store.snapshots().into_iter().next().ok_or("no snapshot")?;
    assert!(reader.next().is_some());
    write(&store, b"later", 3)?;
    assert_eq!(reader.collect::<Result<Vec<_>, _>>()?.len(), 29);
    assert_current(&store, b"later", 3)
}

#[test]
fn an_unfinished_snapshot_is_ignored_and_deleted() -> TestResult {
    let directory = TempDir::new()?;
    let image = TempDir::new()?;
    {
        let (store, _) = open(directory.path())?;
        write(&store, b"finished", 3)?;
        append(&store, 0..3)?;
        store.flush()?;
        let mut writer = store.start_snapshot(b"unfinished".to_vec())?;
        for number in 0..50 {
            writer.write_block(block(number))?;
        }
        assert_current(&store, b"finished", 3)?;
        // The state after a kill.
        super::corruption::copy_consistently(directory.path(), image.path())?;
    }
    let (store, _) = open(image.path())?;
    assert_current(&store, b"finished", 3)?;
    assert_holds(&store, 0..3)?;
    let taken = crate::store::allocated_bytes(&image.path().join("snapshots"))?;
    assert!(taken < 1_000_000, "the unfinished snapshot still takes {taken} bytes");
    write(&store, b"next", 4)?;
    assert_current(&store, b"next", 4)
}

#[test]
fn snapshots_are_replaced_correctly_over_many_restarts() -> TestResult {
    let directory = TempDir::new()?;
    for round in 0..8u8 {
        let (store, opened) = open(directory.path())?;
        if let Some(before) = round.checked_sub(1) {
            assert!(opened.snapshot.is_some(), "the snapshot of round {before} is gone");
            assert_current(&store, &[before, 1], 4)?;
        }
        for which in 0..2 {
            let mut unfinished = store.start_snapshot(Vec::new())?;
            for number in 0..12 {
                unfinished.write_block(block(number))?;
            }
            drop(unfinished);
            write(&store, &[round, which], 4)?;
            assert_current(&store, &[round, which], 4)?;
        }
        let taken = crate::store::allocated_bytes(&directory.path().join("snapshots"))?;
        assert!(
            taken < 1_500_000,
            "two snapshots of 0.4 MB take {taken} bytes in round {round}"
        );
    }
    Ok(())
}

#[test]
fn the_snapshot_started_later_wins_if_two_are_written_at_once() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    let mut first = store.start_snapshot(b"first".to_vec())?;
    let mut second = store.start_snapshot(b"second".to_vec())?;
    for number in 0..30 {
        first.write_block(block(number))?;
        second.write_block(block(number))?;
    }
    second.finish()?;
    first.finish()?;
    assert_current(&store, b"second", 30)
}

#[test]
fn a_block_that_is_too_large_is_rejected() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    let mut writer = store.start_snapshot(Vec::new())?;
    assert!(
        writer
            .write_block(vec![0; crate::store::snapshots::BLOCK_BYTES + 1])
            .is_err()
    );
    Ok(())
}

#[test]
fn the_log_can_be_flushed_during_a_snapshot() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    let flushed = std::thread::scope(|scope| -> Result<u64, Box<dyn std::error::Error>> {
        let writing = scope.spawn(|| write(&store, b"large", 300).map_err(|error| error.to_string()));
        let mut index = 0;
        while !writing.is_finished() || index < 10 {
            append(&store, index..index + 1)?;
            store.flush()?;
            index += 1;
        }
        writing.join().map_err(|_| "the snapshot thread panicked")??;
        Ok(index)
    })?;
    assert_holds(&store, 0..flushed)?;
    assert_current(&store, b"large", 300)
}

#[test]
fn the_current_and_the_previous_snapshot_are_kept() -> TestResult {
    let directory = TempDir::new()?;
    {
        let (store, _) = open(directory.path())?;
        for round in 1..=4 {
            write(&store, &[round], u64::from(round))?;
        }
    }
    let (store, _) = open(directory.path())?;
    let metas: Vec<_> = store.snapshots().iter().map(|reader| reader.meta().to_vec()).collect();
    assert_eq!(metas, [[4], [3]]);
    store.remove_newest_snapshots(1)?;
    assert_current(&store, &[3], 3)?;
    drop(store);
    let (store, _) = open(directory.path())?;
    assert_current(&store, &[3], 3)?;
    assert_eq!(std::fs::read_dir(directory.path().join("snapshots"))?.count(), 1);
    write(&store, &[5], 5)?;
    assert_current(&store, &[5], 5)
}
