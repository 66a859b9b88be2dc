//! Joins the data that each member keeps for itself.

use std::sync::Arc;
use std::time::Instant;

use orana_member::{MemberQueryHandler, MemberSummary};
use orana_state::ServiceDirectory;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::journal::JournalQuery;
use crate::monitor::SeriesQuery;
use crate::paging::merge;
use crate::{AdminApi, ApiRequest, ApiResult, ConfigListener, ServiceSubscriber, subscribers};

/// A question to each member. The answer is a JSON array.
#[derive(Serialize, Deserialize)]
pub(crate) enum MemberQuery {
    Journal(JournalQuery),
    Series(SeriesQuery),
    /// The clients that follow these directories, by a member that has applied this revision.
    Subscribers(Vec<ServiceDirectory>, i64),
    ConfigListeners([String; 3]),
    Load,
}

impl MemberQueryHandler for AdminApi {
    fn answer(&self, question: &[u8]) -> Result<Vec<u8>, String> {
        let rows = match serde_json::from_slice(question).map_err(|error| error.to_string())? {
            MemberQuery::Journal(query) => serde_json::to_vec(&self.views.journal.search(&query)),
            MemberQuery::Series(query) => serde_json::to_vec(&self.statistics.query(&query)),
            MemberQuery::Subscribers(_, revision) if self.revision() < revision => {
                return Err("the member is behind".into());
            }
            MemberQuery::Subscribers(directories, _) => {
                let mut all = self.frontends.subscribers(&directories);
                all.extend(self.list_reads.subscribers(&directories, Instant::now()));
                serde_json::to_vec(&subscribers::by_client(all))
            }
            MemberQuery::ConfigListeners(place) => {
                serde_json::to_vec(&self.frontends.config_listeners(place.each_ref().map(String::as_str)))
            }
            MemberQuery::Load => serde_json::to_vec(&[self.load()]),
        };
        rows.map_err(|error| error.to_string())
    }
}

impl AdminApi {
    /// The clients of all members that follow a directory. Leaves out members that do not answer.
    pub async fn subscribers(&self, directory: ServiceDirectory) -> Vec<ServiceSubscriber> {
        let (subscribers, _) = self.ask_members(&MemberQuery::Subscribers(vec![directory], 0)).await;
        subscribers
    }

    /// The clients of all members that follow the configuration with this namespace, group and key. Leaves
    /// out members that do not answer.
    pub async fn config_listeners(&self, names: [&str; 3]) -> Vec<ConfigListener> {
        let (listeners, _) = self
            .ask_members(&MemberQuery::ConfigListeners(names.map(str::to_owned)))
            .await;
        listeners
    }

    /// The rows of all members, and the number of members that did not answer.
    pub(crate) async fn ask_members<T: DeserializeOwned>(&self, query: &MemberQuery) -> (Vec<T>, usize) {
        let (mut rows, mut silent) = (Vec::new(), 0);
        for answer in self
            .member
            .query_members(&serde_json::to_vec(query).unwrap_or_default())
            .await
        {
            match answer
                .ok()
                .and_then(|bytes| serde_json::from_slice::<Vec<T>>(&bytes).ok())
            {
                Some(more) => rows.extend(more),
                None => silent += 1,
            }
        }
        (rows, silent)
    }

    fn load(&self) -> Value {
        let process = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let kilobytes = process.lines().find_map(|line| {
            line.strip_prefix("VmRSS:")?
                .split_whitespace()
                .next()?
                .parse::<u64>()
                .ok()
        });
        let status = self.member.status();
        merge(
            self.frontends.load(),
            json!({
                "id": status.member.to_string(),
                "uptime_ms": status.uptime.as_millis() as u64,
                "leases": self.member.state_stats().leases,
                "watches": self.member.watch_stats().watches,
                "memory_bytes": kilobytes.map(|size| size << 10),
            }),
        )
    }
}

pub(crate) fn state(member: &MemberSummary) -> &'static str {
    match member.load {
        None => "unreachable",
        Some(load) if load.refuses_writes || load.has_disk_failed => "read_only",
        Some(_) => "ok",
    }
}

/// The members of a cluster that do not answer or cannot write.
pub(crate) async fn failing(api: &AdminApi) -> Vec<MemberSummary> {
    let mut members = api.member.cluster_report().await.members;
    members.retain(|member| state(member) != "ok" && !member.addresses.peer.is_empty());
    members
}

pub(crate) async fn centre(api: &Arc<AdminApi>, _: &ApiRequest) -> ApiResult {
    let (report, (loads, _)) = tokio::join!(
        api.member.cluster_report(),
        api.ask_members::<Value>(&MemberQuery::Load)
    );
    let members = report.members.iter().map(|member| {
        let id = member.member.to_string();
        let load = loads.iter().find(|load| load["id"] == id).cloned();
        let fields = json!({
            "id": id,
            "state": state(member),
            "role": member.role,
            "address": member.addresses.peer,
            "lag": member.lag,
            "version": member.version,
            "connections": member.load.map(|load| load.connections),
            "disk_free_bytes": member.load.and_then(|load| load.free_bytes),
        });
        merge(fields, load.unwrap_or_default())
    });
    Ok(json!({
        "revision": api.revision(),
        "majority": api.member.has_majority(),
        "members": members.collect::<Vec<_>>(),
    }))
}
