//! Reads a snapshot and checks every block.
use std::fs::File;
use std::io::{BufReader, ErrorKind, Read};
use std::sync::Arc;

use super::super::error::{ErrorContext, StoreError};
use super::super::frame;
use super::{BLOCK_BYTES, SnapshotFile, SnapshotHeader};

/// Iterates over the blocks of a finished snapshot in order. A missing or corrupted block is an error. The
/// snapshot stays readable while this reader exists, even if it is replaced by later ones.
pub(crate) struct SnapshotReader {
    header: SnapshotHeader,
    seed: u64,
    /// Keeps the file.
    file: Arc<SnapshotFile>,
    /// `None` until the first block is read.
    opened: Option<BufReader<File>>,
    next: u64,
}

impl SnapshotReader {
    pub(super) fn new(header: SnapshotHeader, seed: u64, file: Arc<SnapshotFile>) -> Self {
        Self {
            header,
            seed,
            file,
            opened: None,
            next: 0,
        }
    }

    /// Metadata of the snapshot.
    pub(crate) fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// The caller's description of the snapshot.
    pub(crate) fn meta(&self) -> &[u8] {
        &self.header.meta
    }

    /// Creates the error for a snapshot with valid checksums that the caller cannot decode.
    pub(crate) fn corrupt(&self, found: impl std::fmt::Display) -> StoreError {
        let expected = format!("snapshot {}", self.header.number);
        StoreError::corrupt(&self.file.path, expected, found.to_string())
    }

    fn read_next(&mut self) -> Result<Vec<u8>, StoreError> {
        let path = &self.file.path;
        let number = self.next;
        let expected = || format!("block {number} of the {} of the snapshot", self.header.blocks);
        let read = match &mut self.opened {
            Some(file) => read_framed(file),
            closed => File::open(path).and_then(|file| read_framed(closed.insert(BufReader::new(file)))),
        };
        let framed = match read {
            Ok(Some(framed)) => framed,
            Ok(None) => return Err(StoreError::corrupt(path, expected(), "an impossible length")),
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) => {
                return Err(StoreError::corrupt(path, expected(), "nothing"));
            }
            Err(error) => return Err(error).context("read", path),
        };
        match frame::decode(self.seed, number, &framed) {
            Ok(block) => Ok(block.to_vec()),
            Err(defect) => Err(StoreError::corrupt(path, expected(), defect.to_string())),
        }
    }
}

/// Reads a length and as many bytes. `None` if no block has this length.
fn read_framed(file: &mut BufReader<File>) -> std::io::Result<Option<Vec<u8>>> {
    let mut length = [0; 4];
    file.read_exact(&mut length)?;
    let length = u32::from_le_bytes(length) as usize;
    if length > frame::HEADER_BYTES + BLOCK_BYTES {
        return Ok(None);
    }
    let mut framed = vec![0; length];
    file.read_exact(&mut framed)?;
    Ok(Some(framed))
}

impl Iterator for SnapshotReader {
    type Item = Result<Vec<u8>, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.next == self.header.blocks {
            return None;
        }
        let block = self.read_next();
        // Stop after the first error.
        self.next = if block.is_ok() {
            self.next + 1
        } else {
            self.header.blocks
        };
        Some(block)
    }
}
