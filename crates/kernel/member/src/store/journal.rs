//! Checks fjall's journals before fjall opens them. fjall truncates a journal at the first invalid byte
//! without a message, so half of the log could be lost, with the evidence. This module only scans the
//! journal. The caller compares the result with the marker and decides whether the tail is an incomplete
//! last write (after a power failure) or damage.
//!
//! This module knows the framing of fjall 3: batches of items between a start marker and an end marker
//! with a checksum. The tests of this module fail if a later version of fjall changes it.
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};

use rustix::fs::SeekFrom;
use xxhash_rust::xxh3::Xxh3;

use super::error::{ErrorContext, StoreError};

const TAG_START: u8 = 1;
const TAG_ITEM: u8 = 2;
const TAG_END: u8 = 3;
const TAG_CLEAR: u8 = 4;
const TRAILER: [u8; 4] = [b'F', b'J', b'L', 3];
/// Fields between the tag and the key of an item: kind (1), compression (1), keyspace (8), lengths (2, 4,
/// 4).
const ITEM_HEADER_BYTES: usize = 20;
/// Size of the read buffer. A journal can have 64 MiB, too much to read at once.
const BUFFER_BYTES: usize = 128 << 10;
/// Far above the size of any value that this store writes.
const MAX_VALUE_BYTES: u32 = 1 << 30;

/// The operation of a journal item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JournalOp<'a> {
    /// Stores a value.
    Put(&'a [u8]),
    /// Removes the key.
    Remove,
}

/// The result of scanning a journal.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct JournalScan {
    pub(super) path: PathBuf,
    /// Length of the intact batches.
    pub(super) intact_bytes: u64,
    /// True if other bytes than zeros follow the intact batches.
    pub(super) has_torn_tail: bool,
}

/// Returns the journals of a fjall database, oldest first.
pub(super) fn journals(database: &Path) -> Result<Vec<PathBuf>, StoreError> {
    let mut found: Vec<(u64, PathBuf)> = Vec::new();
    for entry in fs::read_dir(database).context("list", database)? {
        let path = entry.context("list", database)?.path();
        if path.extension().is_none_or(|extension| extension != "jnl") {
            continue;
        }
        let number = path
            .file_stem()
            .and_then(|stem| stem.to_str())
            .and_then(|stem| stem.parse().ok());
        match number {
            Some(number) => found.push((number, path)),
            None => {
                return Err(StoreError::corrupt(
                    &path,
                    "a journal with a number as name",
                    "another name",
                ));
            }
        }
    }
    found.sort();
    Ok(found.into_iter().map(|(_, path)| path).collect())
}

/// Reads a journal and calls `item` for each item of each intact batch, in order.
pub(super) fn scan(path: &Path, mut item: impl FnMut(&[u8], JournalOp<'_>)) -> Result<JournalScan, StoreError> {
    let file = File::open(path).context("open", path)?;
    let length = file.metadata().context("inspect", path)?.len();
    let mut reader = JournalReader {
        inner: BufReader::with_capacity(BUFFER_BYTES, &file),
        position: 0,
    };
    let mut intact_bytes = 0;
    let mut batch = JournalBatch::default();
    loop {
        match batch.read(&mut reader) {
            Ok(true) => {
                intact_bytes = reader.position;
                for (key, value) in batch.items() {
                    item(key, value);
                }
            }
            Ok(false) => break,
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => break,
            Err(error) => return Err(error).context("read", path),
        }
    }
    let has_torn_tail = intact_bytes < length && has_data(&file, intact_bytes).context("read", path)?;
    Ok(JournalScan {
        path: path.to_owned(),
        intact_bytes,
        has_torn_tail,
    })
}

/// Truncates the journal after the last intact batch.
pub(super) fn truncate_torn_tail(scan: &JournalScan) -> Result<(), StoreError> {
    let file = OpenOptions::new()
        .write(true)
        .open(&scan.path)
        .context("open", &scan.path)?;
    file.set_len(scan.intact_bytes).context("shorten", &scan.path)?;
    file.sync_all().context("flush", &scan.path)
}

struct JournalReader<'a> {
    inner: BufReader<&'a File>,
    position: u64,
}

impl JournalReader<'_> {
    fn read_exact(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.inner.read_exact(bytes)?;
        self.position += bytes.len() as u64;
        Ok(())
    }

    fn read_array<const N: usize>(&mut self) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.read_exact(&mut bytes)?;
        Ok(bytes)
    }
}

/// One batch. Its buffers are reused for the next batch.
#[derive(Default)]
struct JournalBatch {
    bytes: Vec<u8>,
    /// Ranges of key and value in `bytes`, and whether the item stores a value.
    places: Vec<(std::ops::Range<usize>, std::ops::Range<usize>, bool)>,
}

impl JournalBatch {
    /// Reads the next batch. Returns `false` if the data is not an intact batch.
    fn read(&mut self, reader: &mut JournalReader<'_>) -> io::Result<bool> {
        self.bytes.clear();
        self.places.clear();
        if reader.read_array::<1>()? != [TAG_START] {
            return Ok(false);
        }
        let items = u32::from_le_bytes(reader.read_array()?);
        let _sequence: [u8; 8] = reader.read_array()?;
        let mut checksum = Xxh3::new();
        for _ in 0..items {
            if !self.read_item(reader, &mut checksum)? {
                return Ok(false);
            }
        }
        if reader.read_array::<1>()? != [TAG_END] {
            return Ok(false);
        }
        let expected = u64::from_le_bytes(reader.read_array()?);
        let trailer: [u8; 4] = reader.read_array()?;
        Ok(trailer == TRAILER && checksum.digest() == expected)
    }

    fn read_item(&mut self, reader: &mut JournalReader<'_>, checksum: &mut Xxh3) -> io::Result<bool> {
        let begin = self.bytes.len();
        let tag: [u8; 1] = reader.read_array()?;
        self.bytes.extend_from_slice(&tag);
        match tag {
            [TAG_ITEM] => {
                let head: [u8; ITEM_HEADER_BYTES] = reader.read_array()?;
                self.bytes.extend_from_slice(&head);
                let [
                    kind,
                    _compression,
                    _,
                    _,
                    _,
                    _,
                    _,
                    _,
                    _,
                    _,
                    k0,
                    k1,
                    v0,
                    v1,
                    v2,
                    v3,
                    d0,
                    d1,
                    d2,
                    d3,
                ] = head;
                let value_bytes = u32::from_le_bytes([v0, v1, v2, v3]);
                if value_bytes > MAX_VALUE_BYTES || value_bytes != u32::from_le_bytes([d0, d1, d2, d3]) {
                    return Ok(false);
                }
                let key_end = self.bytes.len() + usize::from(u16::from_le_bytes([k0, k1]));
                let value_end = key_end + value_bytes as usize;
                self.places
                    .push((self.bytes.len()..key_end, key_end..value_end, kind == 0));
                self.extend(reader, value_end)?;
            }
            [TAG_CLEAR] => {
                let keyspace: [u8; 8] = reader.read_array()?;
                self.bytes.extend_from_slice(&keyspace);
            }
            _ => return Ok(false),
        }
        checksum.update(self.bytes.get(begin..).unwrap_or_default());
        Ok(true)
    }

    /// Reads until `bytes` has the length `end`. Grows in steps, because a corrupted length may be far
    /// larger than the file.
    fn extend(&mut self, reader: &mut JournalReader<'_>, end: usize) -> io::Result<()> {
        while self.bytes.len() < end {
            let from = self.bytes.len();
            self.bytes.resize(end.min(from + BUFFER_BYTES), 0);
            reader.read_exact(self.bytes.get_mut(from..).unwrap_or_default())?;
        }
        Ok(())
    }

    fn items(&self) -> impl Iterator<Item = (&[u8], JournalOp<'_>)> {
        self.places.iter().filter_map(|(key, value, is_value)| {
            let step = if *is_value {
                JournalOp::Put(self.bytes.get(value.clone())?)
            } else {
                JournalOp::Remove
            };
            Some((self.bytes.get(key.clone())?, step))
        })
    }
}

/// Checks whether anything but zeros follows. Holes of the preallocated file are skipped without reading
/// them.
fn has_data(file: &File, from: u64) -> io::Result<bool> {
    let mut from = from;
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        from = match rustix::fs::seek(file, SeekFrom::Data(from)) {
            Ok(found) => found,
            Err(rustix::io::Errno::NXIO) => return Ok(false),
            // A file system without holes, such as HFS+ of macOS.
            Err(rustix::io::Errno::NOTTY | rustix::io::Errno::NOTSUP) => from,
            Err(error) => return Err(error.into()),
        };
        let read = std::os::unix::fs::FileExt::read_at(file, &mut buffer, from)?;
        if read == 0 {
            return Ok(false);
        }
        if buffer.get(..read).unwrap_or_default().iter().any(|byte| *byte != 0) {
            return Ok(true);
        }
        from += read as u64;
    }
}

#[cfg(test)]
mod tests;
