//! Joins the data that each member keeps for itself: events, statistics and load.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::{Caller, ProtocolKind};
use orana_api::cluster::{self as api, ClusterHealth, GetClusterHealth, MemberHealth, MemberLoad, MemberState};
use orana_catalog::ClientScope;
use orana_member::membership::MemberRole;
use orana_member::peer::CallError;
use orana_member::{CALL_TIMEOUT, MemberQueryHandler, MemberSummary, StateCheck, wall_time};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::events::EventQuery;
use crate::monitor::SeriesQuery;
use crate::{OperationResult, Operations};

/// The topic of the questions of this crate to other members.
pub(crate) const TOPIC: &str = "operations";

/// A question to each member. The answer is a JSON array.
#[derive(Serialize, Deserialize)]
pub(crate) enum MemberQuery {
    Events(EventQuery),
    /// The deliveries of the changes with these revisions.
    Deliveries(BTreeSet<i64>),
    MemberEvents,
    Series(SeriesQuery),
    Load,
    /// Only the leader answers with a row.
    SiteLinks,
    /// The sites that follow this one, with their reports on the drain with this revision.
    Followers(Option<i64>),
    /// Only the member with this id answers with a row.
    History(String),
}

#[derive(Serialize, Deserialize)]
struct LoadReport {
    id: String,
    #[serde(flatten)]
    load: MemberLoad,
}

impl MemberQueryHandler for Operations {
    fn respond(&self, question: &[u8]) -> Result<Vec<u8>, CallError> {
        let rows = match serde_json::from_slice(question).map_err(CallError::invalid_message)? {
            MemberQuery::Events(query) => serde_json::to_vec(&self.event_log.search(&query)),
            MemberQuery::Deliveries(revisions) => serde_json::to_vec(&self.deliveries.find(&revisions)),
            MemberQuery::MemberEvents => serde_json::to_vec(&self.member_log.events(&self.own_name())),
            MemberQuery::Series(query) => serde_json::to_vec(&self.statistics.query(&query)),
            MemberQuery::SiteLinks => serde_json::to_vec(self.link_statuses().as_slice()),
            MemberQuery::Followers(drain) => serde_json::to_vec(&self.followers.heard(drain, wall_time())),
            MemberQuery::Load => serde_json::to_vec(&[self.load()]),
            MemberQuery::History(member) => {
                let is_asked = self.member.status().member.to_string() == member;
                serde_json::to_vec(&Vec::from_iter(is_asked.then(|| self.own_history())))
            }
        };
        rows.map_err(CallError::invalid_message)
    }
}

/// The role of a member in answers of the API.
pub fn describe_member_role(role: MemberRole) -> api::MemberRole {
    match role {
        MemberRole::Leader => api::MemberRole::Leader,
        MemberRole::Follower => api::MemberRole::Follower,
        MemberRole::Learner => api::MemberRole::Learner,
    }
}

/// The result of a member's digest comparison in answers of the API.
pub fn describe_state_check(check: StateCheck) -> api::StateCheck {
    match check {
        StateCheck::Unchecked => api::StateCheck::Unchecked,
        StateCheck::Matches => api::StateCheck::Matches,
        StateCheck::Disputed => api::StateCheck::Disputed,
        StateCheck::Outvoted => api::StateCheck::Outvoted,
    }
}

fn state_of(member: &MemberSummary) -> MemberState {
    match member.load {
        None => MemberState::Unreachable,
        Some(load) if !load.can_write() => MemberState::ReadOnly,
        Some(_) => MemberState::Ok,
    }
}

/// `None` on systems other than Linux.
fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes << 10)
}

impl Operations {
    /// Lists the members with their load.
    #[expect(clippy::disallowed_methods, reason = "reads only the time of the last backup")]
    pub async fn cluster_health(self: &Arc<Self>, _: &Caller, _: GetClusterHealth) -> OperationResult<ClusterHealth> {
        let members = self.describe_members().await;
        let last_backup_at = self
            .blocking(|operations| Ok(operations.member.clone_state().last_backup_at()))
            .await?;
        Ok(ClusterHealth {
            revision: self.revision(),
            quorum: self.member.has_quorum(),
            member: self.member.status().member.to_string(),
            problems: self.problems_of(&members),
            last_backup_at,
            members,
        })
    }

    pub(crate) async fn describe_members(&self) -> Vec<MemberHealth> {
        let (report, loads) = tokio::join!(
            self.member.cluster_report(),
            self.ask_members::<LoadReport>(&MemberQuery::Load)
        );
        let describe = |member: &MemberSummary| {
            let id = member.member.to_string();
            let reported = loads.iter().find(|reported| reported.id == id);
            MemberHealth {
                id,
                state: state_of(member),
                role: describe_member_role(member.role),
                address: member.addresses.peer.clone(),
                name: self.member_name(&member.addresses.peer),
                lag: member.lag,
                version: member.version.clone(),
                connections: member.load.map(|load| load.connections),
                disk_free_bytes: member.load.and_then(|load| load.free_bytes),
                load: reported.map(|reported| reported.load.clone()).unwrap_or_default(),
            }
        };
        report.members.iter().map(describe).collect()
    }

    /// A server without other members has no address for them, so that of its HTTP port stands for it.
    pub(crate) fn member_name(&self, peer_address: &str) -> String {
        let port = self
            .config
            .ports
            .iter()
            .find(|port| port.protocol == ProtocolKind::Http);
        match port {
            Some(port) if peer_address.is_empty() => port.address.to_string(),
            _ => peer_address.to_owned(),
        }
    }

    /// [`Operations::member_name`] of this member.
    pub(crate) fn own_name(&self) -> String {
        let id = self.member.status().member;
        let own = self
            .member
            .members()
            .into_iter()
            .find(|(report, _)| report.member == id);
        self.member_name(&own.map(|(_, addresses)| addresses.peer).unwrap_or_default())
    }

    /// The rows of all members that answer.
    pub(crate) async fn ask_members<T: DeserializeOwned>(&self, query: &MemberQuery) -> Vec<T> {
        self.ask_members_within(query, CALL_TIMEOUT).await
    }

    /// The rows of this member, and of the others that answer within `timeout`.
    pub(crate) async fn ask_members_within<T: DeserializeOwned>(
        &self,
        query: &MemberQuery,
        timeout: Duration,
    ) -> Vec<T> {
        // All keys are texts, and writing to memory cannot fail.
        let question = serde_json::to_vec(query).unwrap_or_default();
        let mut rows = Vec::new();
        let responses = self.member.query_members_within(TOPIC, &question, timeout).await;
        for response in responses.into_iter().flat_map(|response| response.result) {
            match serde_json::from_slice::<Vec<T>>(&response) {
                Ok(more) => rows.extend(more),
                Err(error) => tracing::debug!(%error, "cannot read the response of a member; its version may differ"),
            }
        }
        rows
    }

    fn load(&self) -> LoadReport {
        let status = self.member.status();
        let usage = self.member.state_usage();
        let slow_flush = self.member.timings().slow_flush(Instant::now());
        LoadReport {
            id: status.member.to_string(),
            load: MemberLoad {
                uptime_ms: Some(status.uptime.as_millis() as u64),
                leases: Some(self.member.state_stats().leases),
                watches: Some(self.member.watch_stats().watches),
                memory_bytes: resident_bytes(),
                leading_ms: status.leading_for.map(|time| time.as_millis() as u64),
                clients: Some(self.catalog.own_clients(&ClientScope::Counts).clients.len()),
                state_bytes: Some(usage.bytes),
                state_limit_bytes: Some(usage.max_bytes).filter(|limit| *limit < u64::MAX),
                disk_used_bytes: Some(status.disk.log_bytes + status.disk.snapshot_bytes),
                slow_flush_ms: slow_flush.map(|time| time.as_millis() as u64),
                clock_skew_ms: Some(status.clock_skew_ms),
                state_check: Some(describe_state_check(status.state_check)),
                ..(self.protocol_load)().load
            },
        }
    }
}
