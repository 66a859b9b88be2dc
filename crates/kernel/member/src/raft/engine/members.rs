//! Creates, reads and changes the member list in the Raft engine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::async_runtime::Instant as _;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::raft::AppendEntriesRequest;
use openraft::{ChangeMembers, RaftMetrics, ServerState};
use orana_state::EnsembleMember;

use super::{MAX_QUORUM_SILENCE, RaftEngine, start_error};
use crate::cluster::membership::{ChangeError, ChangeRequest, MemberAddresses, MemberReport, MemberRole};
use crate::error::StartError;
use crate::peer::{CallError, MemberId};
use crate::raft::new_cluster::FIRST_LEADER;
use crate::raft::state_machine::ensemble;
use crate::raft::{LogId, RaftEntry, TypeConfig, Vote};

/// How long a change waits for a new leader to commit its first entry.
const FIRST_COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

impl RaftEngine {
    /// Whether this member belongs to a cluster.
    pub(crate) async fn is_initialized(&self) -> Result<bool, StartError> {
        self.raft().is_initialized().await.map_err(start_error)
    }

    /// Forms a cluster of these members, each with the addresses that it reports.
    pub(crate) async fn initialize(&self, members: BTreeMap<MemberId, MemberAddresses>) -> Result<(), StartError> {
        let members: BTreeMap<u64, MemberAddresses> = members
            .into_iter()
            .map(|(member, addresses)| (member.0, addresses))
            .collect();
        let metrics = self.metrics();
        if metrics.last_log_index.is_some() || metrics.current_term == 0 {
            return self.raft().initialize(members).await.map_err(start_error);
        }
        // This member has voted for a founder that then lost its disk, and `initialize` is rejected after a
        // vote. So the first entry comes from the id 0, which no member has, and an election follows.
        let members =
            openraft::Membership::new(vec![members.keys().copied().collect()], members).map_err(start_error)?;
        let request = AppendEntriesRequest {
            vote: Vote::new_committed(metrics.current_term + 1, 0),
            prev_log_id: None,
            entries: vec![RaftEntry {
                log_id: LogId::new(FIRST_LEADER, 0),
                payload: openraft::EntryPayload::Membership(members),
            }],
            leader_commit: None,
        };
        self.raft().append_entries(request).await.map(drop).map_err(start_error)
    }

    /// Whether a member belongs to the cluster.
    pub(crate) fn has_member(&self, member: MemberId) -> bool {
        self.metrics()
            .membership_config
            .membership()
            .get_node(&member.0)
            .is_some()
    }

    /// The position in the log of the latest committed list of members, and whether it contains `member`.
    pub(crate) fn find_in_members(&self, member: MemberId) -> Option<(u64, bool)> {
        let members = self.metrics().committed_membership_config;
        let since = members.log_id().as_ref()?.index;
        Some((since, members.get_node(&member.0).is_some()))
    }

    /// Whether a member votes. While the voters are being changed, a new one does not count yet, because the old ones
    /// still need a quorum without it.
    pub(crate) fn has_vote(&self, member: MemberId) -> bool {
        let members = self.metrics().membership_config;
        let old_voters = members.membership().get_joint_config().first();
        old_voters.is_some_and(|voters| voters.contains(&member.0))
    }

    /// Whether the cluster has more than one member.
    pub(crate) fn has_other_members(&self) -> bool {
        self.context.has_other_members.load(Ordering::Relaxed)
    }

    /// Whether a member has received the snapshot, or log entries that need none. Only the leader knows.
    pub(crate) fn has_sent_state(&self, member: MemberId) -> bool {
        let metrics = self.metrics();
        let replication = metrics.replication.as_ref();
        replication.is_some_and(|replication| replication.get(&member.0).is_some_and(Option::is_some))
    }

    /// All members, as this one sees them. Only the leader knows which ones are reachable.
    pub(crate) fn members(&self) -> Vec<(MemberReport, MemberAddresses)> {
        let metrics = self.metrics();
        let membership = metrics.membership_config.membership().clone();
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let last = metrics.last_log_index.unwrap_or(0);
        // A stopped engine still reports the leader from the time when it stopped.
        let leader = metrics.current_leader.filter(|_| metrics.running_state.is_ok());
        let report = |(id, addresses): (&u64, &MemberAddresses)| {
            let is_own = *id == metrics.id;
            let matched = metrics.replication.as_ref().and_then(|replication| replication.get(id));
            let acked = metrics.heartbeat.as_ref().and_then(|heartbeat| heartbeat.get(id));
            let acked = acked.and_then(|acked| *acked).map(|acked| acked.into_inner().elapsed());
            let report = MemberReport {
                member: MemberId(*id),
                role: if leader == Some(*id) {
                    MemberRole::Leader
                } else if voters.contains(id) {
                    MemberRole::Follower
                } else {
                    MemberRole::Learner
                },
                is_reachable: is_own || acked.is_some_and(|since| since < MAX_QUORUM_SILENCE * 4),
                lag: if is_own {
                    0
                } else {
                    last - matched
                        .and_then(|matched| matched.as_ref())
                        .map_or(0, |id| id.index)
                        .min(last)
                },
            };
            (report, addresses.clone())
        };
        membership.nodes().map(report).collect()
    }

    /// The member list that is published to clients. `None` while several voters are being changed.
    pub(crate) fn ensemble(&self) -> Option<Vec<EnsembleMember>> {
        ensemble(self.metrics().membership_config.membership())
    }

    /// Adds a member that receives the log but does not vote.
    ///
    /// # Errors
    /// The reason for which the change was not made.
    pub(crate) async fn add_learner(&self, member: MemberId, addresses: MemberAddresses) -> Result<(), ChangeError> {
        self.wait_for_first_commit().await;
        let added = self.raft().add_learner(member.0, addresses, false).await;
        added.map(drop).map_err(|error| change_error(&error))
    }

    /// Changes the addresses of a member.
    ///
    /// # Errors
    /// The reason for which the change was not made.
    pub(crate) async fn set_addresses(&self, member: MemberId, addresses: MemberAddresses) -> Result<(), ChangeError> {
        let nodes = BTreeMap::from([(member.0, addresses)]);
        self.change_membership(ChangeMembers::SetNodes(nodes), true).await
    }

    /// Changes the members. The caller has checked that the change is safe.
    ///
    /// # Errors
    /// The reason for which the change was not made.
    pub(crate) async fn change_members(&self, change: ChangeRequest) -> Result<(), ChangeError> {
        let voters: BTreeSet<u64> = self.metrics().membership_config.membership().voter_ids().collect();
        let change = match change {
            ChangeRequest::Promote(member) => ChangeMembers::AddVoterIds(BTreeSet::from([member.0])),
            ChangeRequest::Remove(member) if voters.contains(&member.0) => {
                ChangeMembers::RemoveVoters(BTreeSet::from([member.0]))
            }
            ChangeRequest::Remove(member) => ChangeMembers::RemoveNodes(BTreeSet::from([member.0])),
            ChangeRequest::Replace(removed, added) if !voters.contains(&removed.0) => ChangeMembers::Batch(vec![
                ChangeMembers::AddVoterIds(BTreeSet::from([added.0])),
                ChangeMembers::RemoveNodes(BTreeSet::from([removed.0])),
            ]),
            ChangeRequest::Replace(removed, added) => {
                let voters = voters.into_iter().filter(|voter| *voter != removed.0).chain([added.0]);
                ChangeMembers::ReplaceAllVoters(voters.collect())
            }
            ChangeRequest::Transfer(next) => {
                return self
                    .raft()
                    .trigger()
                    .transfer_leader(next.0)
                    .await
                    .map_err(|error| ChangeError::Engine(CallError::internal(error)));
            }
        };
        self.change_membership(change, false).await
    }

    /// The log index of a joint consensus change whose second step is still missing.
    pub(crate) fn half_change(&self) -> Option<u64> {
        let metrics = self.metrics();
        let (latest, committed) = (&metrics.membership_config, &metrics.committed_membership_config);
        let is_half = latest.membership().get_joint_config().len() > 1 && latest.log_id() == committed.log_id();
        latest.log_id().as_ref().filter(|_| is_half).map(|id| id.index)
    }

    /// Makes the second step.
    ///
    /// # Errors
    /// The reason for which it was not made.
    pub(crate) async fn complete_change(&self) -> Result<(), ChangeError> {
        self.change_membership(ChangeMembers::AddVoterIds(BTreeSet::new()), false)
            .await
    }

    async fn change_membership(
        &self,
        change: ChangeMembers<u64, MemberAddresses>,
        keeps_removed: bool,
    ) -> Result<(), ChangeError> {
        self.wait_for_first_commit().await;
        let changed = self.raft().change_membership(change, keeps_removed).await;
        changed.map(drop).map_err(|error| change_error(&error))
    }

    /// The engine rejects a change until this leader has committed an entry of its own. That takes a flush, so it can come well
    /// after a quorum has answered the first heartbeat.
    async fn wait_for_first_commit(&self) {
        let is_over = |metrics: &RaftMetrics<TypeConfig>| {
            let committed_by = metrics.cluster_committed.map(|id| id.leader_id);
            metrics.state != ServerState::Leader || committed_by == Some(metrics.vote.leader_id)
        };
        // After a timeout, the engine's rejection says why.
        let wait = self.raft().wait(Some(FIRST_COMMIT_TIMEOUT));
        let _ = wait.metrics(is_over, "the first commit of this leader").await;
    }
}

fn change_error(error: &RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> ChangeError {
    match error.api_error() {
        Some(ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_))) => ChangeError::InProgress,
        Some(ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_))) => {
            ChangeError::NoQuorum
        }
        Some(ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_)) => {
            ChangeError::LeaderChanged
        }
        _ => ChangeError::Engine(CallError::internal(error)),
    }
}
