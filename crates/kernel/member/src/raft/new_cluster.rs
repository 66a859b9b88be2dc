//! Reads and writes the log of a member that does not run, to start a new cluster from its data or from a
//! backup.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use openraft::EntryPayload;
use openraft::impls::leader_id_adv::LeaderId;
use orana_state::State;

use super::log::read_from_store;
use super::state_machine::{RaftSnapshotMeta, current_snapshot, ensemble};
use super::{CommandEntry, LogId, Membership, chunks};
use crate::cluster::membership::MemberAddresses;
use crate::peer::MemberId;
use crate::replica::Replica;
use crate::store::{MemberIdentity, MemberStore, StoreError};

/// Limits the memory for log entries.
const MAX_READ_BYTES: usize = 16 << 20;

/// The end of a log, with the members at that point.
#[derive(Default)]
pub(crate) struct LogEnd {
    last: Option<LogId>,
    membership: Membership,
}

impl LogEnd {
    /// Applies the log to `replica`, which was restored from the current snapshot. All entries take effect:
    /// only the lost members knew which of the last ones were acknowledged.
    pub(crate) fn replay(store: &MemberStore, replica: &Replica) -> Result<LogEnd, StoreError> {
        let meta = current_snapshot(store)?
            .map(|snapshot| snapshot.meta)
            .unwrap_or_default();
        let mut end = LogEnd {
            last: meta.last_log_id,
            membership: meta.last_membership,
        };
        let present = store.indexes();
        let mut next = end.last.map_or(present.start, |last| last.index + 1);
        while next < present.end {
            let entries = read_from_store(store, next..present.end, MAX_READ_BYTES)?;
            for entry in entries {
                match entry.payload {
                    EntryPayload::Blank => {}
                    EntryPayload::Normal(commands) => {
                        let mut applying = replica.apply(next, super::leader_of(&entry.log_id), &commands);
                        while !applying.apply_slice(Instant::now()) {}
                    }
                    EntryPayload::Membership(members) => {
                        end.membership = Membership::new(Some(entry.log_id), members);
                    }
                }
                end.last = Some(entry.log_id);
                next += 1;
            }
        }
        Ok(end)
    }

    /// Term of the last entry. Among several logs, the one with the highest term and index is the most
    /// complete.
    pub(crate) fn term(&self) -> u64 {
        self.last.map_or(0, |last| last.leader_id.term)
    }

    /// Index of the last entry.
    pub(crate) fn index(&self) -> u64 {
        self.last.map_or(0, |last| last.index)
    }

    /// The members with their addresses, and whether they vote.
    pub(crate) fn members(&self) -> Vec<(MemberId, MemberAddresses, bool)> {
        let membership = self.membership.membership();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let nodes = membership.nodes();
        nodes
            .map(|(id, addresses)| (MemberId(*id), addresses.clone(), voters.contains(id)))
            .collect()
    }

    /// Makes `state` the beginning of a new cluster, whose only member is `identity`. Its log continues after
    /// this end and after the last entry in `state`.
    ///
    /// If the process ends before the last step, the member has no quorum, and the caller can try again.
    pub(crate) fn start_cluster(
        &self,
        store: &MemberStore,
        identity: MemberIdentity,
        mut state: State,
    ) -> Result<(), StoreError> {
        let membership = self.membership.membership();
        let addresses = membership.get_node(&identity.member).cloned().unwrap_or_default();
        let voters = vec![BTreeSet::from([identity.member])];
        let members = openraft::Membership::new(voters, BTreeMap::from([(identity.member, addresses)]));
        let members = members.expect("the only voter is in the list of members");

        // Takes the place of the log entry that would announce the members.
        let last = LogId {
            leader_id: self.last.map_or(FIRST_LEADER, |last| last.leader_id),
            index: self.index().max(state.index()) + 1,
        };
        state.publish_members(last.index, &ensemble(&members).unwrap_or_default(), &mut Vec::new());
        let meta = RaftSnapshotMeta {
            last_log_id: Some(last),
            last_membership: Membership::new(Some(last), members),
        };
        let mut writer = store.start_snapshot(encode(&meta))?;
        for block in state.encode() {
            for chunk in chunks::split(&block) {
                writer.write_block(chunk)?;
            }
        }
        // A full disk is noticed here, and nothing has changed yet.
        writer.flush()?;
        store.save_member(identity)?;
        writer.finish()?;
        store.purge_through(last.index, &encode(&last))?;
        store.reclaim()
    }
}

/// The commands of the log entry with this index; `None` if it has none, or if the log does not have it.
pub(crate) fn read_commands(store: &MemberStore, index: u64) -> Result<Option<CommandEntry>, StoreError> {
    if !store.indexes().contains(&index) {
        return Ok(None);
    }
    let entry = read_from_store(store, index..index + 1, MAX_READ_BYTES)?.pop();
    Ok(entry.and_then(|entry| match entry.payload {
        EntryPayload::Normal(commands) => Some(commands),
        _ => None,
    }))
}

/// Comes before the first election.
pub(super) const FIRST_LEADER: LeaderId<u64, u64> = LeaderId { term: 0, node_id: 0 };

fn encode(value: &impl serde::Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("numbers and texts have an encoding")
}
