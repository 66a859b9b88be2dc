//! Tests the scanner with journals written by fjall.
use std::os::unix::fs::FileExt;

use fjall::{Database, KeyspaceCreateOptions, PersistMode};
use tempfile::TempDir;

use super::{JournalOp, JournalScan, journals, scan, truncate_torn_tail};

type TestResult = Result<(), Box<dyn std::error::Error>>;
type Items = Vec<(Vec<u8>, Option<Vec<u8>>)>;

fn scanned(path: &std::path::Path) -> Result<(JournalScan, Items), Box<dyn std::error::Error>> {
    let mut items = Vec::new();
    let found = scan(path, |key, step| {
        let value = match step {
            JournalOp::Put(value) => Some(value.to_vec()),
            JournalOp::Remove => None,
        };
        items.push((key.to_vec(), value));
    })?;
    Ok((found, items))
}

/// Writes a journal with three puts, a batch of two and a removal, and copies it without closing the
/// database, as after a kill.
fn written() -> Result<(TempDir, std::path::PathBuf), Box<dyn std::error::Error>> {
    let directory = TempDir::new()?;
    let database = Database::builder(directory.path().join("db"))
        .worker_threads(1)
        .open()?;
    let keyspace = database.keyspace("things", KeyspaceCreateOptions::default)?;
    for number in 0..3u8 {
        keyspace.insert([number], vec![number; 300_000])?;
    }
    let mut batch = database.batch();
    batch.insert(&keyspace, [3], "");
    batch.insert(&keyspace, [4], "four");
    batch.commit()?;
    keyspace.remove([1])?;
    database.persist(PersistMode::SyncAll)?;
    let journal = journals(&directory.path().join("db"))?.pop().ok_or("no journal")?;
    let copied = directory.path().join("0.jnl");
    std::fs::copy(journal, &copied)?;
    Ok((directory, copied))
}

#[test]
fn all_items_are_returned_in_order() -> TestResult {
    let (_directory, journal) = written()?;
    let (found, items) = scanned(&journal)?;
    assert!(!found.has_torn_tail);
    let expected: Items = vec![
        (vec![0], Some(vec![0; 300_000])),
        (vec![1], Some(vec![1; 300_000])),
        (vec![2], Some(vec![2; 300_000])),
        (vec![3], Some(Vec::new())),
        (vec![4], Some(b"four".to_vec())),
        (vec![1], None),
    ];
    assert!(
        items == expected,
        "{:?}",
        items.iter().map(|(key, _)| key).collect::<Vec<_>>()
    );
    Ok(())
}

#[test]
fn the_scan_stops_before_the_corrupt_batch() -> TestResult {
    let (_directory, journal) = written()?;
    let file = std::fs::OpenOptions::new().write(true).open(&journal)?;
    file.write_all_at(b"?", 450_000)?;
    let (found, items) = scanned(&journal)?;
    assert!(found.has_torn_tail);
    assert_eq!(items.len(), 1);
    truncate_torn_tail(&found)?;
    let (found, items) = scanned(&journal)?;
    assert!(!found.has_torn_tail);
    assert_eq!(items.len(), 1);
    Ok(())
}

#[test]
fn a_corrupt_length_does_not_allocate_gigabytes() -> TestResult {
    let directory = TempDir::new()?;
    let path = directory.path().join("0.jnl");
    let mut bytes = vec![super::TAG_START];
    bytes.extend(1u32.to_le_bytes());
    bytes.extend(0u64.to_le_bytes());
    bytes.push(super::TAG_ITEM);
    bytes.extend([0, 0]);
    bytes.extend(1u64.to_le_bytes());
    bytes.extend(1u16.to_le_bytes());
    bytes.extend((1u32 << 30).to_le_bytes());
    bytes.extend((1u32 << 30).to_le_bytes());
    bytes.push(7);
    std::fs::write(&path, bytes)?;
    let (found, items) = scanned(&path)?;
    assert!(found.has_torn_tail && items.is_empty());
    Ok(())
}

#[test]
fn a_journal_with_an_invalid_name_is_an_error() -> TestResult {
    let directory = TempDir::new()?;
    std::fs::write(directory.path().join("old.jnl"), "")?;
    assert!(journals(directory.path()).is_err());
    Ok(())
}
