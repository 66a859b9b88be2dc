//! A short list of records that one member keeps in memory and in a file of JSON lines.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::PathBuf;

use orana_kernel::fair_share::{Charge, truncate_fairly};
use orana_member::panic_policy::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The file is not flushed, so a power failure can lose its end.
pub(super) struct RecentLog<T> {
    path: PathBuf,
    /// The log grows to twice this many records, and is then trimmed to it.
    capacity: usize,
    charge_of: fn(&T) -> Charge<'_>,
    /// The oldest one first.
    records: Mutex<Vec<T>>,
    /// The number of lines in the file. Its lock is held during a write, so that a slow disk blocks no reader.
    lines: Mutex<usize>,
}

/// Each record starts a new line, so that it never continues a torn one.
fn encode<'r, T: Serialize + 'r>(records: impl Iterator<Item = &'r T>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for record in records {
        bytes.push(b'\n');
        serde_json::to_writer(&mut bytes, record)?;
    }
    Ok(bytes)
}

impl<T: Clone + Serialize + DeserializeOwned> RecentLog<T> {
    /// Reads the file if there is one, and skips torn lines.
    pub(super) fn open(path: PathBuf, capacity: usize, charge_of: fn(&T) -> Charge<'_>) -> RecentLog<T> {
        let bytes = fs::read(&path).unwrap_or_default();
        let lines = bytes.split(|byte| *byte == b'\n');
        let records = Vec::from_iter(lines.filter_map(|line| serde_json::from_slice(line).ok()));
        let lines = Mutex::new(records.len());
        let log = RecentLog {
            path,
            capacity,
            charge_of,
            records: Mutex::new(records),
            lines,
        };
        log.trim();
        log
    }

    fn trim(&self) {
        let mut records = self.records.lock();
        records.reverse();
        truncate_fairly(&mut records, self.capacity, self.charge_of);
        records.reverse();
    }

    /// The matching records, the newest one first.
    pub(super) fn find(&self, is_wanted: impl Fn(&T) -> bool) -> Vec<T> {
        let records = self.records.lock();
        records.iter().rev().filter(|one| is_wanted(one)).cloned().collect()
    }

    /// Blocks. The records stay in memory if the file cannot be written.
    pub(super) fn append(&self, added: &[T]) -> io::Result<()> {
        let mut lines = self.lines.lock();
        self.records.lock().extend_from_slice(added);
        *lines += added.len();
        let is_full = *lines > 2 * self.capacity;
        if is_full {
            self.trim();
        }
        // The data directory itself must not be created again after an operator has removed it.
        if let Some(directory) = self.path.parent().filter(|directory| !directory.exists()) {
            fs::create_dir(directory)?;
        }
        if !is_full {
            let mut file = OpenOptions::new().append(true).create(true).open(&self.path)?;
            return file.write_all(&encode(added.iter())?);
        }
        let bytes = encode(self.records.lock().iter())?;
        let replacement = self.path.with_extension("new");
        fs::write(&replacement, bytes)?;
        fs::rename(replacement, &self.path)?;
        *lines = self.capacity;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_records_survive_a_restart_and_a_torn_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("events/log.jsonl");
        let open = || RecentLog::<Vec<u32>>::open(path.clone(), 3, |_| Charge::one(None, ""));
        let log = open();
        (1..=20).for_each(|number| log.append(&[vec![number]]).unwrap());
        assert!(fs::read_to_string(&path).unwrap().lines().count() <= 7);

        let mut file = OpenOptions::new().append(true).open(&path).unwrap();
        file.write_all(b"\n[2").unwrap();
        open().append(&[vec![21]]).unwrap();
        assert_eq!(open().find(|_| true), [[21], [20], [19]]);
    }
}
