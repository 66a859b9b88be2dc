//! Restores the state from the snapshot in the store, and reports how far a start has come.

use std::time::{Duration, Instant};

use orana_state::State;
use tokio::sync::watch;

use crate::raft::{JoinedBlocks, read_meta};
use crate::start_progress::StartProgress;
use crate::store::{MemberStore, SnapshotReader, StoreError};

/// Restores the state from the newest usable snapshot. Without one, the state is that of a new data
/// directory.
///
/// An older snapshot is usable if the log has all entries since then, because they are applied after the
/// start.
pub(crate) fn restore_state(store: &MemberStore, progress: &watch::Sender<StartProgress>) -> Result<State, StoreError> {
    // Corrupted snapshots, all newer than the next candidate.
    let mut corruption: Vec<StoreError> = Vec::new();
    // End of the log entries that the corrupted snapshots contain.
    let mut end = 0;
    for candidate in store.snapshots().into_iter().map(Some).chain([None]) {
        let meta = candidate.as_ref().map(read_meta).transpose()?;
        let next = meta
            .as_ref()
            .and_then(|meta| meta.last_log_id)
            .map_or(0, |id| id.index + 1);
        let present = store.indexes();
        if let Some(first) = corruption.first_mut()
            && (present.start > next || present.end < end)
        {
            let missing = if present.start > next {
                next..present.start
            } else {
                present.end..end
            };
            first.add_detail(format_args!(
                "{} cannot replace it, because log entries {} to {} are missing",
                if meta.is_some() {
                    "the previous snapshot"
                } else {
                    "the log"
                },
                missing.start,
                missing.end - 1
            ));
            return Err(corruption.swap_remove(0));
        }
        let restored = match candidate {
            Some(snapshot) => read_snapshot(snapshot, progress),
            None => Ok(State::new()),
        };
        match restored {
            Ok(state) => {
                for error in &corruption {
                    if let StoreError::Corrupt { path, expected, found } = error {
                        let path = path.display();
                        tracing::warn!(
                            %path, expected, found,
                            "a corrupted snapshot was replaced by the previous one and the log since then; no data is \
                             lost, but check the disk"
                        );
                    }
                }
                if !corruption.is_empty() {
                    store.remove_newest_snapshots(corruption.len())?;
                }
                return Ok(state);
            }
            Err(error @ StoreError::Corrupt { .. }) => {
                end = end.max(next);
                corruption.push(error);
            }
            Err(error) => return Err(error),
        }
    }
    unreachable!("the last candidate is never corrupted")
}

/// Index of the last log entry that the previous snapshot contains. The log since then must be kept.
pub(crate) fn previous_snapshot_index(store: &MemberStore) -> Option<u64> {
    let previous = store.snapshots().into_iter().nth(1)?;
    Some(read_meta(&previous).ok()?.last_log_id?.index)
}

/// Decodes a snapshot.
pub(crate) fn read_snapshot(
    mut snapshot: SnapshotReader,
    progress: &watch::Sender<StartProgress>,
) -> Result<State, StoreError> {
    let started = Instant::now();
    let total = snapshot.header().bytes;
    let mut failed = None;
    let mut bytes = 0;
    let mut last_logged = started;
    let blocks = snapshot.by_ref().map_while(|block| match block {
        Ok(block) => {
            bytes += block.len() as u64;
            let state = StartProgress::ReadingSnapshot { bytes, total };
            progress.send_replace(state.clone());
            if last_logged.elapsed() > Duration::from_secs(1) {
                last_logged = Instant::now();
                tracing::info!("still starting: {state}");
            }
            Some(block)
        }
        Err(error) => {
            failed = Some(error);
            None
        }
    });
    let state = State::decode(JoinedBlocks(blocks));
    if let Some(error) = failed {
        return Err(error);
    }
    let state = state.map_err(|error| snapshot.corrupt(error))?;
    tracing::info!(
        index = state.index(),
        nodes = state.stats().nodes,
        bytes,
        ms = started.elapsed().as_millis() as u64,
        "snapshot read"
    );
    Ok(state)
}
