//! Tests with corrupted files. The store must either open with all data, or reject with an error that
//! describes the damage. It must never open with missing data.
use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::{TestResult, append, assert_holds, open_small, payload};
use crate::store::{MemberStore, StoreError};

/// Last purged entry.
const PURGED: u64 = 99;
/// Index after the last flushed entry.
const END: u64 = 400;
const BLOCKS: u64 = 20;

type Failed = Box<dyn std::error::Error>;

/// Copies the data directory of an open store, in the state that a kill would leave. Repeats the copy if
/// the threads of the store changed a file meanwhile.
pub(super) fn copy_consistently(from: &Path, to: &Path) -> Result<(), Failed> {
    let state = || -> Result<Vec<_>, Failed> {
        let mut state = Vec::new();
        for file in files(from)? {
            let metadata = fs::metadata(&file)?;
            state.push((file, metadata.len(), metadata.modified()?));
        }
        Ok(state)
    };
    for _ in 0..200 {
        let before = state();
        let copied = copy(from, to);
        if let (Ok(before), Ok(()), Ok(after)) = (before, copied, state())
            && before == after
        {
            return Ok(());
        }
        fs::remove_dir_all(to)?;
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    Err("the store did not stop changing its files".into())
}

/// Copies a directory that does not change.
fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            copy_sparsely(&entry.path(), &target)?;
        }
    }
    Ok(())
}

/// Journals have 64 MiB, but most of it is a hole.
fn copy_sparsely(from: &Path, to: &Path) -> std::io::Result<()> {
    let (source, target) = (fs::File::open(from)?, fs::File::create(to)?);
    let length = source.metadata()?.len();
    target.set_len(length)?;
    let mut buffer = vec![0; 64 << 10];
    let mut at = 0;
    while let Ok(found) = rustix::fs::seek(&source, rustix::fs::SeekFrom::Data(at)) {
        let read = source.read_at(&mut buffer, found)?;
        if read == 0 {
            break;
        }
        target.write_all_at(buffer.get(..read).unwrap_or_default(), found)?;
        at = found + read as u64;
    }
    Ok(())
}

fn block(number: u64) -> Vec<u8> {
    vec![number as u8 + 1; 3000]
}

fn fill(store: &MemberStore) -> TestResult {
    append(store, 0..200)?;
    store.flush()?;
    let mut writer = store.start_snapshot(b"the snapshot".to_vec())?;
    for number in 0..BLOCKS {
        writer.write_block(block(number))?;
    }
    writer.finish()?;
    store.purge_through(PURGED, b"purged")?;
    store.save_vote(b"the vote")?;
    for index in 200..END {
        append(store, index..index + 1)?;
        if index % 10 == 9 {
            store.flush()?;
        }
    }
    store.flush()?;
    Ok(())
}

/// A data directory with all kinds of data after a kill: entries are in tables and in the journal.
fn image_after_kill() -> Result<TempDir, Failed> {
    let (directory, image) = (TempDir::new()?, TempDir::new()?);
    let (store, _) = open_small(directory.path())?;
    fill(&store)?;
    store.flush_marker()?;
    copy_consistently(directory.path(), image.path())?;
    Ok(image)
}

/// The same data directory after a clean shutdown and a restart.
fn cleanly_closed() -> Result<TempDir, Failed> {
    let directory = TempDir::new()?;
    fill(&open_small(directory.path())?.0)?;
    drop(open_small(directory.path())?);
    Ok(directory)
}

fn assert_complete(store: &MemberStore) -> TestResult {
    assert_holds(store, PURGED + 1..END)?;
    if store.vote()?.as_deref() != Some(b"the vote") {
        return Err("another vote".into());
    }
    if store.purged()?.map(|(index, _)| index) != Some(PURGED) {
        return Err("another purge point".into());
    }
    let reader = store.snapshots().into_iter().next().ok_or("no snapshot")?;
    assert_eq!(reader.meta(), b"the snapshot");
    let blocks = reader.collect::<Result<Vec<_>, _>>()?;
    assert_eq!(blocks, (0..BLOCKS).map(block).collect::<Vec<_>>());
    Ok(())
}

/// Returns true if the store reports damage, either when it is opened or when the snapshot is read, which
/// is part of the start of a member. Panics if the store opens with missing data.
fn is_rejected(directory: &Path, what: &str) -> Result<bool, Failed> {
    let store = match open_small(directory) {
        Ok((store, _)) => store,
        Err(error @ StoreError::Corrupt { .. }) => {
            let message = error.to_string();
            assert!(message.contains("restore the data directory"), "{what}: {message}");
            assert!(message.contains(&directory.display().to_string()), "{what}: {message}");
            return Ok(true);
        }
        Err(other) => return Err(format!("{what}: not reported as damage: {other}").into()),
    };
    if let Some(reader) = store.snapshots().into_iter().next()
        && reader
            .into_iter()
            .any(|block| matches!(block, Err(StoreError::Corrupt { .. })))
    {
        return Ok(true);
    }
    match assert_complete(&store) {
        Ok(()) => Ok(false),
        Err(error) => panic!("{what}: it opened, but {error}"),
    }
}

fn files(directory: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            found.extend(files(&entry.path())?);
        } else {
            found.push(entry.path());
        }
    }
    found.sort();
    Ok(found)
}

/// Length of a file without trailing zeros.
fn used_bytes(path: &Path) -> std::io::Result<u64> {
    let bytes = fs::read(path)?;
    Ok(bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last as u64 + 1))
}

fn overwrite(path: &Path, at: u64, bytes: &[u8]) -> std::io::Result<()> {
    OpenOptions::new().write(true).open(path)?.write_all_at(bytes, at)
}

/// Applies `corruption` to several places of each file, each time in a new copy of the image. Returns the
/// number of rejected copies and of all copies.
fn try_everywhere(
    image: &Path,
    places: u64,
    corruption: impl Fn(&Path, u64) -> std::io::Result<()>,
) -> Result<(usize, usize), Failed> {
    let (mut rejected, mut tried) = (0, 0);
    for file in files(image)? {
        let used = used_bytes(&file)?;
        let inside = file.strip_prefix(image)?;
        for place in 0..places.min(used) {
            let at = used * place / places;
            let scratch = TempDir::new()?;
            copy(image, scratch.path())?;
            corruption(&scratch.path().join(inside), at)?;
            tried += 1;
            rejected += usize::from(is_rejected(
                scratch.path(),
                &format!("{} at {at} of {used}", inside.display()),
            )?);
        }
    }
    Ok((rejected, tried))
}

#[test]
fn an_intact_directory_opens_with_all_data() -> TestResult {
    for directory in [image_after_kill()?, cleanly_closed()?] {
        assert!(!is_rejected(directory.path(), "undamaged")?);
    }
    Ok(())
}

#[test]
fn corrupted_bytes_are_rejected_or_harmless() -> TestResult {
    for image in [image_after_kill()?, cleanly_closed()?] {
        let (rejected, tried) = try_everywhere(image.path(), 5, |file, at| overwrite(file, at, b"\xa5garbled\x5a"))?;
        assert!(rejected * 2 > tried, "only {rejected} of {tried} were noticed");
    }
    Ok(())
}

#[test]
fn zeroed_bytes_are_rejected_or_harmless() -> TestResult {
    let image = image_after_kill()?;
    let (rejected, tried) = try_everywhere(image.path(), 4, |file, at| overwrite(file, at, &[0; 700]))?;
    assert!(rejected * 2 > tried, "only {rejected} of {tried} were noticed");
    Ok(())
}

#[test]
fn truncated_files_are_rejected_or_harmless() -> TestResult {
    for image in [image_after_kill()?, cleanly_closed()?] {
        let cut = |file: &Path, at| OpenOptions::new().write(true).open(file)?.set_len(at);
        let (rejected, tried) = try_everywhere(image.path(), 4, cut)?;
        assert!(rejected * 2 > tried, "only {rejected} of {tried} were noticed");
    }
    Ok(())
}

#[test]
fn missing_files_are_rejected_or_harmless() -> TestResult {
    for image in [image_after_kill()?, cleanly_closed()?] {
        try_everywhere(image.path(), 1, |file, _| fs::remove_file(file))?;
        for name in [
            "log",
            "keep",
            "marker",
            "identity",
            "log/keyspaces",
            "log/version",
            "keep/keyspaces",
        ] {
            let scratch = TempDir::new()?;
            copy(image.path(), scratch.path())?;
            let path = scratch.path().join(name);
            if path.is_dir() {
                fs::remove_dir_all(path)?
            } else {
                fs::remove_file(path)?
            }
            assert!(
                is_rejected(scratch.path(), name)?,
                "the missing {name} was not detected"
            );
            assert!(
                is_rejected(scratch.path(), name)?,
                "the missing {name} was not detected at the second start"
            );
        }
    }
    Ok(())
}

#[test]
fn a_missing_journal_is_rejected() -> TestResult {
    for database in ["log", "keep"] {
        let image = image_after_kill()?;
        for journal in crate::store::journal::journals(&image.path().join(database))? {
            fs::remove_file(journal)?;
        }
        assert!(is_rejected(image.path(), database)?);
        assert!(
            is_rejected(image.path(), database)?,
            "the second start must be refused, too"
        );
    }
    Ok(())
}

#[test]
fn files_of_another_directory_are_rejected() -> TestResult {
    let (ours, theirs) = (image_after_kill()?, image_after_kill()?);
    for name in ["log", "keep", "marker", "identity"] {
        let scratch = TempDir::new()?;
        copy(ours.path(), scratch.path())?;
        let path = scratch.path().join(name);
        if path.is_dir() {
            fs::remove_dir_all(&path)?;
            copy(&theirs.path().join(name), &path)?;
        } else {
            fs::copy(theirs.path().join(name), &path)?;
        }
        assert!(
            is_rejected(scratch.path(), name)?,
            "{name} of another directory was accepted"
        );
    }
    Ok(())
}

#[test]
fn a_journal_with_corrupt_flushed_entries_is_not_modified() -> TestResult {
    let image = image_after_kill()?;
    let journal = crate::store::journal::journals(&image.path().join("log"))?
        .pop()
        .ok_or("no journal")?;
    overwrite(&journal, used_bytes(&journal)? / 2, b"corrupted")?;
    let before = fs::read(&journal)?;
    assert!(is_rejected(image.path(), "corrupted in the middle")?);
    assert!(fs::read(&journal)? == before, "the damaged journal was modified");
    Ok(())
}

#[test]
fn the_marker_survives_one_corrupt_slot() -> TestResult {
    for slot in [0, 4096] {
        let image = image_after_kill()?;
        overwrite(&image.path().join("marker"), slot, b"torn")?;
        assert!(!is_rejected(image.path(), "one torn slot")?);
    }
    let image = image_after_kill()?;
    overwrite(&image.path().join("marker"), 0, &[0xff; 8192])?;
    assert!(is_rejected(image.path(), "both slots torn")?);
    Ok(())
}

/// A data directory after a power failure, with a marker that is older than the journal. The marker
/// includes the entries up to 19; the journal contains those up to 39, each in its own batch.
fn image_with_old_marker() -> Result<(TempDir, PathBuf, u64), Failed> {
    let (directory, image) = (TempDir::new()?, TempDir::new()?);
    let (store, _) = open_small(directory.path())?;
    append(&store, 0..20)?;
    store.flush()?;
    copy_consistently(directory.path(), image.path())?;
    let before = used_bytes(&journal_of(image.path())?)?;
    for index in 20..40 {
        append(&store, index..index + 1)?;
    }
    store.entries.flush()?;
    copy_consistently(&directory.path().join("log"), &image.path().join("log"))?;
    let journal = journal_of(image.path())?;
    Ok((image, journal, before))
}

fn journal_of(directory: &Path) -> Result<PathBuf, Failed> {
    Ok(crate::store::journal::journals(&directory.join("log"))?
        .pop()
        .ok_or("no journal")?)
}

#[test]
fn an_incomplete_write_after_a_power_failure_is_removed_and_reported() -> TestResult {
    let (image, journal, before) = image_with_old_marker()?;
    let after = used_bytes(&journal)?;
    for step in 0..20 {
        let at = before + (after - before) * step / 20;
        for torn in ["cut short", "zeroed", "corrupted"] {
            let scratch = TempDir::new()?;
            copy(image.path(), scratch.path())?;
            let file = scratch.path().join(journal.strip_prefix(image.path())?);
            let rest = usize::try_from(after - at)?;
            match torn {
                "cut short" => OpenOptions::new().write(true).open(&file)?.set_len(at)?,
                "zeroed" => overwrite(&file, at, &vec![0; rest])?,
                _ => overwrite(&file, at, &vec![0xd5; rest])?,
            }
            let (store, opened) = open_small(scratch.path()).map_err(|error| format!("{torn} at {at}: {error}"))?;
            let end = opened.last_index.map_or(0, |last| last + 1);
            assert!((20..40).contains(&end), "{torn} at {at} left {end} entries");
            assert!(end + 1 >= 20 + step, "{torn} at {at} left only {end} entries");
            if torn == "corrupted" {
                assert_eq!(opened.warnings().count(), 1, "{torn} at {at} was not reported");
            }
            // New entries can be appended, and the next start reports nothing.
            store.append(std::iter::once((end, payload(end))))?;
            store.flush()?;
            drop(store);
            let (store, opened) = open_small(scratch.path())?;
            assert_eq!(opened.warnings().count(), 0);
            assert_holds(&store, 0..end + 1)?;
        }
    }
    Ok(())
}

#[test]
fn an_incomplete_write_after_a_purge_is_removed() -> TestResult {
    let (directory, image) = (TempDir::new()?, TempDir::new()?);
    let (store, _) = open_small(directory.path())?;
    append(&store, 0..40)?;
    store.flush()?;
    // This writes the purged entries to the journal again, after the remaining ones.
    store.purge_through(19, b"")?;
    store.reclaim()?;
    copy_consistently(directory.path(), image.path())?;
    let journal = journal_of(image.path())?;
    let used = used_bytes(&journal)?;
    overwrite(&journal, used, b"torn")?;
    let (store, opened) = open_small(image.path())?;
    assert_eq!(opened.warnings().count(), 1);
    assert_holds(&store, 20..40)
}

#[test]
fn a_missing_page_in_the_last_batch_is_an_incomplete_write() -> TestResult {
    let (image, journal, _) = image_with_old_marker()?;
    let after = used_bytes(&journal)?;
    // The end of the batch is on the disk, but a part of its middle is missing.
    overwrite(&journal, after - 300, &[0; 100])?;
    let (store, opened) = open_small(image.path())?;
    assert_eq!(opened.last_index, Some(38));
    assert_eq!(opened.warnings().count(), 1);
    assert_holds(&store, 0..39)
}

#[test]
fn a_log_that_ends_before_the_marker_is_rejected() -> TestResult {
    let (directory, image) = (TempDir::new()?, TempDir::new()?);
    let (store, _) = open_small(directory.path())?;
    // These entries fit in one memtable, so no table can make up for a truncated journal.
    for index in 0..40 {
        append(&store, index..index + 1)?;
    }
    store.flush()?;
    store.flush_marker()?;
    copy_consistently(directory.path(), image.path())?;
    let journal = journal_of(image.path())?;
    let used = used_bytes(&journal)?;
    for part in 0..20 {
        let scratch = TempDir::new()?;
        copy(image.path(), scratch.path())?;
        let file = scratch.path().join(journal.strip_prefix(image.path())?);
        OpenOptions::new().write(true).open(&file)?.set_len(used * part / 20)?;
        assert!(is_rejected(scratch.path(), &format!("{part}/20 of the journal"))?);
    }
    Ok(())
}
