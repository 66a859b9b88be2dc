//! Lists the members of the cluster with their state. The leader knows which members are reachable, so the
//! others ask it.

use futures_util::future::join_all;
use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use super::ClusterMember;
use crate::cluster::membership::{MemberAddresses, MemberReport, MemberRole};
use crate::health::{StateCheck, StateDigest};
use crate::peer::{CallError, ClusterId, ConnectionPurpose, MemberId};
use crate::raft::{Leadership, method};
use crate::runtime::clock::system_time;

/// Counts the open connections of clients at this member.
pub(crate) type ConnectionCounter = Box<dyn Fn() -> usize + Send + Sync>;

/// The members of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterReport {
    /// `None` for a server that was never a member of a cluster.
    pub cluster: Option<ClusterId>,
    /// The member that has written the report.
    pub member: MemberId,
    /// `None` during an election, and if there is no quorum.
    pub leader: Option<MemberId>,
    /// All members.
    pub members: Vec<MemberSummary>,
    /// The reason why the member that has written the report serves no clients, if it was removed.
    pub removal: Option<String>,
}

/// One member. Facts that only the leader knows are `None` if the leader has not answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberSummary {
    /// The member.
    pub member: MemberId,
    /// Its role.
    pub role: MemberRole,
    /// The addresses that it has told the others.
    pub addresses: MemberAddresses,
    /// Whether the leader has reached it lately.
    pub is_reachable: Option<bool>,
    /// Number of log entries that it does not have yet.
    pub lag: Option<u64>,
    /// Version of its program, if it is connected.
    pub version: Option<String>,
    /// What it reports about itself. `None` if it has not answered.
    pub load: Option<MemberLoad>,
}

/// What a member reports about itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberLoad {
    /// Open connections of clients.
    pub connections: u64,
    /// Free bytes on the file system of its data.
    pub free_bytes: Option<u64>,
    /// Whether it rejects writes, because free space is below the reserve.
    pub rejects_writes: bool,
    /// Whether its disk has failed, so that it only answers reads.
    pub has_disk_failed: bool,
    /// Whether it has finished starting.
    pub is_serving: bool,
    /// Whether it is in contact with a quorum.
    pub has_quorum: bool,
    /// Whether it is about to discard its data.
    pub is_resyncing: bool,
    /// The age of its oldest client connection through a trusted proxy.
    pub oldest_proxied_connection: Option<std::time::Duration>,
    /// The reading of its system clock.
    pub system_time: Timestamp,
    /// How far that clock is ahead of the time of the cluster, in milliseconds.
    pub clock_skew_ms: i64,
    /// Its [`MemberFingerprint::build`](crate::MemberFingerprint::build).
    pub build: u64,
    /// Its state at the latest checkpoint that it has hashed.
    pub digest: Option<StateDigest>,
    /// How its state compares with those of the others.
    pub state_check: StateCheck,
}

impl MemberLoad {
    /// Whether its disk accepts writes.
    pub fn can_write(&self) -> bool {
        !self.rejects_writes && !self.has_disk_failed
    }
}

impl ClusterMember {
    pub(crate) fn other_members(&self) -> Vec<MemberId> {
        let members = self.raft.members().into_iter().map(|(report, _)| report.member);
        members.filter(|member| *member != self.member).collect()
    }

    /// Lists the members, as the leader sees them if it answers.
    pub(crate) async fn report(&self) -> ClusterReport {
        let leadership = self.raft.leader();
        let (leader, members) = match leadership {
            Leadership::Own { .. } => (Some(self.member), None),
            Leadership::Other { leader, .. } => (Some(leader), self.ask_leader(leader).await),
            Leadership::Unknown => (None, None),
        };
        let members = match members {
            Some(members) => members,
            None => self.summaries(leadership.is_own()).await,
        };
        ClusterReport {
            cluster: self.links.hello().cluster,
            member: self.member,
            leader,
            members,
            removal: self.removal().map(ToString::to_string),
        }
    }

    async fn ask_leader(&self, leader: MemberId) -> Option<Vec<MemberSummary>> {
        let response = self.call_member(leader, method::MEMBERS, &()).await;
        response
            .inspect_err(|reason| tracing::debug!(%leader, %reason, "the leader does not list the members"))
            .ok()
    }

    /// The answer to [`method::MEMBERS`].
    pub(super) async fn list_members(&self) -> Result<Vec<MemberSummary>, CallError> {
        if self.raft.leader().is_own() {
            Ok(self.summaries(true).await)
        } else {
            Err(CallError::NotLeader)
        }
    }

    /// The answer to [`method::LOAD`].
    pub(crate) fn load(&self) -> MemberLoad {
        let health = *self.health.lock();
        MemberLoad {
            is_serving: self.connection_counter.get().is_some(),
            has_quorum: self.has_quorum(),
            is_resyncing: self.resync_claims.any(),
            oldest_proxied_connection: self.connections.oldest_proxied().map(|arrived| arrived.elapsed()),
            system_time: system_time(),
            clock_skew_ms: health.clock_skew_ms,
            build: self.fingerprint.build,
            digest: self.replica.checkpoints.digest(),
            state_check: health.state_check,
            connections: self.connection_counter.get().map_or(0, |count| count() as u64),
            free_bytes: self.raft.store().and_then(|store| store.free_bytes()).ok(),
            rejects_writes: self.proposer.disk().is_low(),
            has_disk_failed: self.proposer.disk().has_failed(),
        }
    }

    pub(crate) async fn ask_load(&self, member: MemberId) -> Option<MemberLoad> {
        if member == self.member {
            Some(self.load())
        } else {
            self.call_member(member, method::LOAD, &()).await.ok()
        }
    }

    async fn summaries(&self, is_leader: bool) -> Vec<MemberSummary> {
        let summary = async |(report, addresses): (MemberReport, MemberAddresses)| {
            let load = self.ask_load(report.member).await;
            let is_own = report.member == self.member;
            let link = self.links.connected(report.member, ConnectionPurpose::Control).ok();
            // An ended connection is known before a heartbeat is missing.
            let is_reachable = report.is_reachable && (is_own || link.is_some());
            let version = link.map(|link| link.peer().binary_version.clone());
            MemberSummary {
                member: report.member,
                role: report.role,
                addresses,
                is_reachable: (is_leader || is_own).then_some(is_reachable),
                lag: is_leader.then_some(report.lag),
                version: if is_own {
                    Some(self.links.hello().binary_version)
                } else {
                    version
                },
                load,
            }
        };
        join_all(self.raft.members().into_iter().map(summary)).await
    }
}
