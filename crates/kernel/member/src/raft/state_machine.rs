//! Implements openraft's state machine on top of [`Replica`]: applies entries and writes snapshots.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use futures_util::{Stream, TryStreamExt};
use openraft::alias::{SnapshotMetaOf, SnapshotOf};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use orana_state::{EnsembleMember, State};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::log::read_from_store;
use super::{LogId, Membership, TypeConfig, chunks};
use crate::cluster::membership::MemberAddresses;
use crate::recovery::restore;
use crate::replica::{MAX_APPLY_SLICE, Replica};
use crate::runtime::blocking::block_in_place;
use crate::store::{MemberStore, SnapshotReader, SnapshotWriter, StoreError};

/// Describes a snapshot: the last log entry that it contains, and the membership at that point.
pub(crate) type RaftSnapshotMeta = SnapshotMetaOf<TypeConfig>;

type RaftSnapshot = SnapshotOf<TypeConfig, SnapshotReader>;

pub(super) struct StateMachine {
    pub(super) replica: Arc<Replica>,
    pub(super) store: Arc<MemberStore>,
    /// The applied position and membership. They are not part of [`State`], and stay in memory with it while
    /// the store is closed.
    pub(super) applied: Arc<Mutex<RaftSnapshotMeta>>,
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotReader;
    type SnapshotBuilder = ReplicaSnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        let applied = self.applied.lock();
        Ok((applied.last_log_id, applied.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut yielded = Instant::now();
        while let Some((entry, responder)) = entries.try_next().await? {
            // The stream of a backlog is always ready.
            if yielded.elapsed() > MAX_APPLY_SLICE {
                tokio::task::yield_now().await;
                yielded = Instant::now();
            }
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(commands) => {
                    let mut applying =
                        self.replica
                            .apply(entry.log_id.index, super::leader_of(&entry.log_id), &commands);
                    while !applying.apply_slice(Instant::now()) {
                        tokio::task::yield_now().await;
                    }
                }
                EntryPayload::Membership(membership) => {
                    if let Some(members) = ensemble(&membership) {
                        self.replica
                            .publish_members(entry.log_id.index, &members, Instant::now());
                    }
                    self.applied.lock().last_membership = Membership::new(Some(entry.log_id), membership);
                }
            }
            self.applied.lock().last_log_id = Some(entry.log_id);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> ReplicaSnapshotBuilder {
        ReplicaSnapshotBuilder {
            state: self.replica.state.read().clone(),
            meta: self.applied.lock().clone(),
            store: self.store.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &RaftSnapshotMeta, snapshot: SnapshotReader) -> io::Result<()> {
        let progress = watch::Sender::default();
        let state =
            crate::runtime::blocking::spawn_blocking(move || restore::read_snapshot(snapshot, &progress)).await??;
        let previous = block_in_place(|| self.replica.replace_state(state, Instant::now()));
        *self.applied.lock() = meta.clone();
        crate::runtime::blocking::spawn_blocking(move || drop(previous));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        // A new snapshot locks the list of snapshots during a flush.
        Ok(block_in_place(|| current_snapshot(&self.store))?)
    }
}

/// The members for clients. `None` between the two entries of a change of several voters.
pub(super) fn ensemble(membership: &openraft::Membership<u64, MemberAddresses>) -> Option<Vec<EnsembleMember>> {
    let [voters] = membership.get_joint_config().as_slice() else {
        return None;
    };
    let member = |(id, addresses): (&u64, &MemberAddresses)| EnsembleMember {
        id: *id,
        peer_address: addresses.peer.clone(),
        client_address: addresses.client.clone(),
        is_voter: voters.contains(id),
    };
    Some(membership.nodes().map(member).collect())
}

/// Writes a copy of the state to the store while the member keeps serving requests.
pub(super) struct ReplicaSnapshotBuilder {
    state: State,
    meta: RaftSnapshotMeta,
    store: Arc<MemberStore>,
}

impl RaftSnapshotBuilder<TypeConfig> for ReplicaSnapshotBuilder {
    type SnapshotData = SnapshotReader;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        let started = Instant::now();
        // Move the copy into the writing thread, so that it is also freed there.
        let (state, store) = (std::mem::take(&mut self.state), self.store.clone());
        let last_log_id = self.meta.last_log_id;
        let meta = postcard::to_vec(&self.meta).map_err(io::Error::other)?;
        let index = state.index();
        let written = crate::runtime::blocking::spawn_blocking(move || -> Result<_, StoreError> {
            let (writer, bytes) = write_state(&state, meta, &store)?;
            // This member may have received a newer snapshot in the meantime. The log continues only that
            // one.
            let current = current_snapshot(&store)?;
            if current
                .as_ref()
                .is_some_and(|current| current.meta.last_log_id > last_log_id)
            {
                return Ok((bytes, current));
            }
            writer.finish()?;
            Ok((bytes, current_snapshot(&store)?))
        });
        let (bytes, snapshot) = written.await??;
        tracing::info!(
            index,
            bytes,
            ms = started.elapsed().as_millis() as u64,
            "snapshot written"
        );
        snapshot.ok_or_else(|| io::Error::other("the snapshot is gone"))
    }
}

fn write_state(state: &State, meta: Vec<u8>, store: &MemberStore) -> Result<(SnapshotWriter, u64), StoreError> {
    let mut writer = store.start_snapshot(meta)?;
    let mut bytes = 0;
    for block in state.encode() {
        bytes += block.len() as u64;
        for chunk in chunks::split(&block) {
            writer.write_block(chunk)?;
        }
    }
    Ok((writer, bytes))
}

/// Writes a snapshot if neither the log nor the snapshot in `store` contains the last entry of `state`. A
/// follower applies an entry as soon as the others have it, so the state in memory can contain entries that
/// were not written before the disk failed.
pub(super) fn save_unwritten_entries(state: &State, applied: &RaftSnapshotMeta, store: &MemberStore) -> io::Result<()> {
    // The engine starts from a snapshot that is newer than the state in memory.
    let saved = current_snapshot(store)?.and_then(|snapshot| snapshot.meta.last_log_id);
    let Some(last) = applied.last_log_id.max(saved) else {
        return Ok(());
    };
    let is_purged = store.purged()?.is_some_and(|(through, _)| through >= last.index);
    let written = read_from_store(store, last.index..last.index + 1, usize::MAX)?;
    if is_purged || written.first().is_some_and(|entry| entry.log_id == last) {
        return Ok(());
    }
    // Other entries at this place were never committed. The engine removes the earlier ones.
    store.truncate_from(last.index)?;
    if saved < Some(last) {
        let meta = postcard::to_vec(applied).map_err(io::Error::other)?;
        write_state(state, meta, store)?.0.finish()?;
    }
    Ok(())
}

/// The snapshot from which the member would start now. It stays readable while it is sent to another member.
pub(super) fn current_snapshot(store: &MemberStore) -> Result<Option<RaftSnapshot>, StoreError> {
    let Some(snapshot) = store.snapshots().into_iter().next() else {
        return Ok(None);
    };
    let meta = read_meta(&snapshot)?;
    Ok(Some(RaftSnapshot { meta, snapshot }))
}

/// Decodes the metadata that is stored with a snapshot.
pub(crate) fn read_meta(snapshot: &SnapshotReader) -> Result<RaftSnapshotMeta, StoreError> {
    postcard::from_bytes(snapshot.meta()).map_err(|error| snapshot.corrupt(error))
}

#[cfg(test)]
mod tests {
    use openraft::impls::leader_id_adv::LeaderId;
    use tempfile::TempDir;

    use super::*;
    use crate::store::StoreOptions;

    #[test]
    fn entries_that_only_the_memory_has_are_saved_as_a_snapshot() -> Result<(), Box<dyn std::error::Error>> {
        let directory = TempDir::new()?;
        let (store, _) = MemberStore::open(directory.path(), StoreOptions::default())?;
        store.append((0..6).map(|index| (index, vec![1; 10])))?;
        store.flush()?;
        let last = LogId {
            leader_id: LeaderId { term: 2, node_id: 1 },
            index: 8,
        };
        let mut applied = RaftSnapshotMeta::default();
        save_unwritten_entries(&State::new(), &applied, &store)?;
        assert!(current_snapshot(&store)?.is_none(), "there is nothing to save");
        applied.last_log_id = Some(last);
        save_unwritten_entries(&State::new(), &applied, &store)?;
        let saved = current_snapshot(&store)?.ok_or("no snapshot")?;
        assert_eq!(saved.meta, applied);
        assert_eq!(store.indexes(), 0..6);
        save_unwritten_entries(&State::new(), &applied, &store)?;
        assert_eq!(store.snapshots().len(), 1, "a second attempt has nothing to do");

        store.purge_through(8, &postcard::to_vec(&last)?)?;
        save_unwritten_entries(&State::new(), &applied, &store)?;
        assert_eq!(store.snapshots().len(), 1, "the log continues the snapshot");
        Ok(())
    }
}
