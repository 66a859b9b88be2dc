//! Writes a snapshot block by block, with little effect on concurrent writes of the log.
use std::fs::File;
use std::io::Write;
use std::sync::Arc;

use super::super::error::{ErrorContext, StoreError};
use super::super::frame;
use super::super::identity::sync_directory;
use super::{SnapshotFile, SnapshotHeader, SnapshotStore};

/// Maximum size of a block.
pub(crate) const BLOCK_BYTES: usize = 1 << 20;
/// Blocks are buffered up to this size and then made durable, so that a flush of the log never waits for
/// a large part of a snapshot.
const FLUSH_BYTES: usize = 1 << 20;

/// Writes a new snapshot. If it is dropped before [`SnapshotWriter::finish`], the snapshot is deleted.
pub(crate) struct SnapshotWriter {
    store: Arc<SnapshotStore>,
    header: SnapshotHeader,
    output: File,
    file: SnapshotFile,
    buffered: Vec<u8>,
}

impl SnapshotWriter {
    pub(super) fn create(store: Arc<SnapshotStore>, number: u64, meta: Vec<u8>) -> Result<Self, StoreError> {
        let file = SnapshotFile::new(&store.directory, number, false);
        let output = File::create(&file.path).context("create", &file.path)?;
        let header = SnapshotHeader {
            number,
            blocks: 0,
            bytes: 0,
            meta,
        };
        Ok(Self {
            store,
            header,
            output,
            file,
            buffered: Vec::new(),
        })
    }

    /// Appends a block of at most [`BLOCK_BYTES`] bytes.
    pub(crate) fn write_block(&mut self, block: impl AsRef<[u8]>) -> Result<(), StoreError> {
        let block = block.as_ref();
        if block.len() > BLOCK_BYTES {
            let error = std::io::Error::other(format!(
                "a block of {} bytes exceeds the limit of {BLOCK_BYTES} bytes",
                block.len()
            ));
            return Err(error).context("write", &self.file.path);
        }
        let seed = self.store.seed_of(self.header.number);
        let framed = frame::encode(seed, self.header.blocks, block);
        // At most `BLOCK_BYTES` and a header.
        self.buffered.extend_from_slice(&(framed.len() as u32).to_le_bytes());
        self.buffered.extend_from_slice(&framed);
        self.header.blocks += 1;
        self.header.bytes += block.len() as u64;
        if self.buffered.len() >= FLUSH_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    /// Makes the snapshot durable and current.
    pub(crate) fn finish(self) -> Result<SnapshotHeader, StoreError> {
        let store = self.store.clone();
        let (header, file) = self.close()?;
        store.make_current(header.clone(), file)?;
        Ok(header)
    }

    /// Makes the file durable.
    fn close(mut self) -> Result<(SnapshotHeader, SnapshotFile), StoreError> {
        self.flush()?;
        self.output.sync_all().context("flush", &self.file.path)?;
        sync_directory(&self.store.directory)?;
        Ok((self.header, self.file))
    }

    /// Makes all blocks durable that were written until now.
    pub(crate) fn flush(&mut self) -> Result<(), StoreError> {
        self.output
            .write_all(&self.buffered)
            .context("write", &self.file.path)?;
        self.buffered.clear();
        self.output.sync_data().context("flush", &self.file.path)
    }
}
