//! The marker file stores the last flushed index outside the log, so that a log with a lost tail is
//! detected.
//!
//! The file has two slots, each with its own checksum. They are written in turn, so a power failure can
//! damage only one of them. The marker is a lower bound: it is written after the flush that it describes,
//! and is synced later. After a power failure (but not after a crash of the process) it can be slightly
//! outdated.
use std::fs::{File, OpenOptions};
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::error::{ErrorContext, StoreError};

/// Distance between the slots. Larger than a sector, so that one incomplete write cannot damage both.
const SLOT_STRIDE: u64 = 4096;
const SLOT_BYTES: usize = 256;
/// Checksum and length before the content of a slot.
const SLOT_HEADER_BYTES: usize = 6;

/// The content of a slot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MarkerContent {
    /// The data directory that the marker belongs to.
    pub(super) directory: u64,
    /// Incremented with each write. The slot with the higher value is the newer one.
    generation: u64,
    /// Lower bound of the last flushed log index.
    pub(super) flushed: Option<u64>,
    /// The number of the latest durable record.
    pub(super) records: u64,
    /// The commit index in the encoding of the caller. May be outdated.
    pub(super) committed: Vec<u8>,
}

/// The open marker file.
#[derive(Debug)]
pub(super) struct MarkerFile {
    file: File,
    path: PathBuf,
    content: MarkerContent,
    /// True if the file contains `content`.
    in_file: bool,
    /// True if the file was synced since the last write.
    on_disk: bool,
}

impl MarkerFile {
    pub(super) fn path(directory: &Path) -> PathBuf {
        directory.join("marker")
    }

    pub(super) fn create(directory: &Path, number: u64) -> Result<(), StoreError> {
        let path = Self::path(directory);
        let file = File::create(&path).context("create", &path)?;
        let content = MarkerContent {
            directory: number,
            ..MarkerContent::default()
        };
        let mut marker = Self {
            file,
            path,
            content,
            in_file: false,
            on_disk: false,
        };
        // Write both slots, so that neither is empty when the file is read.
        marker.write()?;
        marker.in_file = false;
        marker.write()?;
        marker.flush()
    }

    pub(super) fn open(directory: &Path, number: u64) -> Result<Self, StoreError> {
        let path = Self::path(directory);
        let file = match OpenOptions::new().read(true).write(true).open(&path) {
            Ok(file) => file,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(StoreError::corrupt(&path, "the marker file", "no such file"));
            }
            Err(error) => return Err(error).context("open", &path),
        };
        let mut newest: Option<MarkerContent> = None;
        for slot in 0..2 {
            let Some(content) = read_slot(&file, slot).context("read", &path)? else {
                continue;
            };
            if newest
                .as_ref()
                .is_none_or(|newest| newest.generation < content.generation)
            {
                newest = Some(content);
            }
        }
        let Some(content) = newest else {
            return Err(StoreError::corrupt(&path, "one slot with a valid checksum", "none"));
        };
        if content.directory != number {
            return Err(StoreError::corrupt(
                &path,
                format!("the marker of directory {number:016x}"),
                format!("the marker of directory {:016x}", content.directory),
            ));
        }
        Ok(Self {
            file,
            path,
            content,
            in_file: true,
            on_disk: false,
        })
    }

    pub(super) fn content(&self) -> &MarkerContent {
        &self.content
    }

    /// Changes the content in memory. [`MarkerFile::write`] writes it to the file.
    pub(super) fn update(&mut self, change: impl FnOnce(&mut MarkerContent)) {
        change(&mut self.content);
        self.in_file = false;
    }

    /// Writes the content into the older slot.
    pub(super) fn write(&mut self) -> Result<(), StoreError> {
        if self.in_file {
            return Ok(());
        }
        self.content.generation += 1;
        let slot = encode_slot(&self.content)
            .map_err(std::io::Error::other)
            .context("encode", &self.path)?;
        self.file
            .write_all_at(&slot, (self.content.generation % 2) * SLOT_STRIDE)
            .context("write", &self.path)?;
        self.in_file = true;
        self.on_disk = false;
        Ok(())
    }

    /// Makes the content durable.
    pub(super) fn flush(&mut self) -> Result<(), StoreError> {
        self.write()?;
        if !self.on_disk {
            self.file.sync_data().context("flush", &self.path)?;
            self.on_disk = true;
        }
        Ok(())
    }
}

fn encode_slot(content: &MarkerContent) -> Result<[u8; SLOT_BYTES], &'static str> {
    let mut slot = [0; SLOT_BYTES];
    let (head, body) = slot.split_at_mut(SLOT_HEADER_BYTES);
    let length = postcard::to_slice(content, body)
        .map_err(|_| "the marker does not fit into its slot")?
        .len();
    let length = u16::try_from(length)
        .map_err(|_| "the marker does not fit into its slot")?
        .to_le_bytes();
    let checksum = crc32fast::hash(body).to_le_bytes();
    for (to, from) in head.iter_mut().zip(checksum.into_iter().chain(length)) {
        *to = from;
    }
    Ok(slot)
}

/// Reads one slot. `None` if it is missing, incomplete or corrupted.
fn read_slot(file: &File, slot: u64) -> std::io::Result<Option<MarkerContent>> {
    let mut bytes = [0; SLOT_BYTES];
    match file.read_exact_at(&mut bytes, slot * SLOT_STRIDE) {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(None),
        Err(error) => return Err(error),
    }
    Ok(decode_slot(&bytes))
}

fn decode_slot(bytes: &[u8; SLOT_BYTES]) -> Option<MarkerContent> {
    let (checksum, rest) = bytes.split_first_chunk::<4>()?;
    let (length, body) = rest.split_first_chunk::<2>()?;
    if crc32fast::hash(body) != u32::from_le_bytes(*checksum) {
        return None;
    }
    postcard::from_bytes(body.get(..usize::from(u16::from_le_bytes(*length)))?).ok()
}
