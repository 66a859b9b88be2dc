//! Tests how a data directory is opened again after a failed write.
use std::fs;

use tempfile::TempDir;

use super::corruption::copy_consistently;
use super::{TestResult, append, assert_holds, open};
use crate::store::{MemberStore, StoreError, StoreOptions};

#[test]
fn a_directory_is_opened_again_with_all_its_entries() -> TestResult {
    let directory = TempDir::new()?;
    let (store, _) = open(directory.path())?;
    append(&store, 0..10)?;
    store.flush()?;
    store.save_vote(b"for me")?;
    let durable = store.durable_content();
    drop(store);
    let (store, report) = MemberStore::reopen(directory.path(), StoreOptions::default(), &durable)?;
    assert!(!report.created && report.truncated.is_empty(), "{report:?}");
    assert_holds(&store, 0..10)?;
    append(&store, 10..12)?;
    store.flush()?;
    assert_eq!(store.vote()?.as_deref(), Some(&b"for me"[..]));
    Ok(())
}

#[test]
fn a_directory_that_has_lost_flushed_entries_is_rejected() -> TestResult {
    let (directory, earlier) = (TempDir::new()?, TempDir::new()?);
    let copied = earlier.path().join("copy");
    let (store, _) = open(directory.path())?;
    append(&store, 0..5)?;
    store.flush()?;
    copy_consistently(directory.path(), &copied)?;
    append(&store, 5..10)?;
    store.flush()?;
    let durable = store.durable_content();
    drop(store);
    let rejected = MemberStore::reopen(&copied, StoreOptions::default(), &durable).err();
    assert!(matches!(rejected, Some(StoreError::Corrupt { .. })), "{rejected:?}");
    // Without that knowledge, nothing is wrong with it.
    assert_holds(&open(&copied)?.0, 0..5)
}

#[test]
fn nothing_is_created_where_the_disk_is_not_mounted() -> TestResult {
    let (directory, other) = (TempDir::new()?, TempDir::new()?);
    let durable = open(directory.path())?.0.durable_content();
    for missing in [other.path().to_owned(), other.path().join("data")] {
        let rejected = MemberStore::reopen(&missing, StoreOptions::default(), &durable).err();
        assert!(matches!(rejected, Some(StoreError::Corrupt { .. })), "{rejected:?}");
    }
    assert_eq!(fs::read_dir(other.path())?.count(), 0);
    drop(open(other.path())?);
    let rejected = MemberStore::reopen(other.path(), StoreOptions::default(), &durable).err();
    assert!(
        matches!(rejected, Some(StoreError::Corrupt { .. })),
        "another directory: {rejected:?}"
    );
    Ok(())
}
