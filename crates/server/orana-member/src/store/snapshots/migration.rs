//! Converts data directories of format 1, which has the blocks of the snapshot in the database of the
//! records.
use std::sync::Arc;
use std::sync::atomic::Ordering;

use fjall::AbstractTree;

use super::super::StoreOptions;
use super::super::database::{SmallDatabase, record_options};
use super::super::error::{ErrorContext, StoreError};
use super::super::frame;
use super::{SnapshotStore, SnapshotWriter};

/// Copies the blocks into a file and then removes them. Does nothing if that has been done.
pub(in super::super) fn migrate(
    database: &SmallDatabase,
    snapshots: &Arc<SnapshotStore>,
    options: &StoreOptions,
) -> Result<(), StoreError> {
    let path = database.path();
    let keyspace = database.keyspace("blocks", || record_options(options))?;
    if keyspace.range([0; 16]..).next().is_none() {
        return Ok(());
    }
    if let Some(header) = snapshots.current() {
        let mut writer = SnapshotWriter::create(snapshots.clone(), header.number, header.meta.clone())?;
        // The keys consist of the number of the snapshot and that of the block.
        let prefix = header.number.to_be_bytes();
        for (number, stored) in (0..header.blocks).zip(keyspace.prefix(prefix)) {
            let (_, framed) = stored.into_inner().context("read a snapshot in", path)?;
            let seed = snapshots.seed_of(header.number);
            let block = frame::decode(seed, number, &framed).map_err(|error| {
                let expected = format!("block {number} of snapshot {}", header.number);
                StoreError::corrupt(path, expected, error.to_string())
            })?;
            writer.write_block(block)?;
        }
        let (copied, file) = writer.close()?;
        if copied.blocks != header.blocks {
            let expected = format!("{} blocks of snapshot {}", header.blocks, header.number);
            return Err(StoreError::corrupt(path, expected, copied.blocks.to_string()));
        }
        file.is_kept.store(true, Ordering::Release);
    }
    keyspace
        .tree
        .drop_range([0; 16]..)
        .map_err(fjall::Error::from)
        .context("remove a snapshot in", path)?;
    snapshots.records.delete_dropped_files()
}
