//! Statistics of calls: from the reports of Dubbo applications, or from a Prometheus server.
//!
//! ```text
//!  MonitorService.collect ─▶ service.rs ─▶ store.rs of one member ─┐
//!  Prometheus ─▶ prometheus.rs ────────────────────────────────────┴▶ SeriesQuery ─▶ charts.rs, rows of lists
//! ```

mod chart_scope;
mod charts;
pub(crate) mod jumps;
pub(crate) mod prometheus;
mod query;
mod report_namespace;
mod service;
mod store;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use orana_api::monitor::CallStatistics;
use orana_core::{NamespaceId, Secret};
use orana_kernel::reuse::reuse_time;
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_transport::ApiResult;

use crate::Traffic;
use query::{SeriesPoint, minute_of};

pub use jumps::ErrorJump;
pub(crate) use query::SeriesQuery;
pub use query::{CallTotals, GroupBy};
pub use service::{is_monitor_interface, serve_monitor};
pub(crate) use store::SeriesStore;

/// Each application reports once a minute by its own clock, so this many minutes are incomplete.
const INCOMPLETE_MINUTES: u32 = 2;

/// The calls of each group, by the first minute of their step.
type PointsByName = BTreeMap<String, BTreeMap<u32, CallTotals>>;

/// The result of a [`SeriesQuery`] for the whole cluster.
struct Statistics {
    points: PointsByName,
    /// Whether all members have answered.
    is_complete: bool,
}

/// The calls of the last complete minute, for the rows of a list. They come from the reports only, so that no
/// list waits for Prometheus.
#[derive(Clone, Default)]
pub struct CallRates(Arc<PointsByName>);

/// The latest rates of each grouping, with the end of the time in which all viewers share them.
#[derive(Default)]
pub(crate) struct RateCache(Mutex<BTreeMap<GroupBy, (CallRates, Instant)>>);

impl CallRates {
    /// The calls of the last complete minute, from the reports of all members that answer.
    pub async fn read(traffic: &Traffic, by: GroupBy) -> CallRates {
        if !service::is_offered(traffic) {
            return CallRates::default();
        }
        let started = Instant::now();
        if let Some((rates, expires_at)) = traffic.rates.0.lock().get(&by)
            && started < *expires_at
        {
            return rates.clone();
        }
        let now = minute_of(wall_time());
        let query = SeriesQuery {
            by,
            is_by_namespace: by != GroupBy::Host,
            is_consumer: (by == GroupBy::CallerAndService).then_some(true),
            from: now - INCOMPLETE_MINUTES,
            to: now + 1,
            step: 1,
            ..SeriesQuery::default()
        };
        // Only Prometheus can fail.
        let points = traffic.read_points(&query, None).await.unwrap_or_default();
        let expires_at = started + reuse_time(points.len());
        let rates = CallRates(Arc::new(points));
        traffic.rates.0.lock().insert(by, (rates.clone(), expires_at));
        rates
    }

    /// The calls of a service, an application, or a caller and a service.
    pub fn get(&self, namespace: &NamespaceId, name: &str) -> Option<&CallTotals> {
        self.0.get(&format!("{namespace} {name}"))?.values().next()
    }

    /// Like [`CallRates::get`], for a row.
    pub fn in_namespace(&self, namespace: &NamespaceId, name: &str) -> CallStatistics {
        self.get(namespace, name)
            .map(|totals| totals.describe(1))
            .unwrap_or_default()
    }

    /// The calls of an address, if the rates were read by host.
    pub fn of(&self, address: &str) -> CallStatistics {
        let totals = self.0.get(address).and_then(|points| points.values().next());
        totals.map(|totals| totals.describe(1)).unwrap_or_default()
    }
}

impl Traffic {
    /// The points for a chart or a table, without the reports that a silent member has received.
    async fn read_points(&self, query: &SeriesQuery, prometheus: Option<&Secret>) -> ApiResult<PointsByName> {
        Ok(self.read_statistics(query, prometheus).await?.points)
    }

    /// Both sides report each call, so they are never added. Without a side in the query, the reports of
    /// consumers count only if providers have sent none.
    async fn read_statistics(&self, query: &SeriesQuery, prometheus: Option<&Secret>) -> ApiResult<Statistics> {
        let mut joined = PointsByName::new();
        let mut is_complete = true;
        for is_consumer in query.is_consumer.map_or(vec![false, true], |side| vec![side]) {
            let query = SeriesQuery {
                is_consumer: Some(is_consumer),
                ..query.clone()
            };
            let points: Vec<SeriesPoint> = match prometheus {
                Some(url) => prometheus::query(url.expose(), &query).await?,
                None => {
                    let answers = self.kernel.members().ask(&query).await;
                    is_complete &= answers.silent.is_empty();
                    answers.partial().flatten().collect()
                }
            };
            for (name, minute, totals) in points {
                joined.entry(name).or_default().entry(minute).or_default().add(&totals);
            }
            if !joined.is_empty() {
                break;
            }
        }
        Ok(Statistics {
            points: joined,
            is_complete,
        })
    }

    /// The calls of the last minute at a host or an address. `None` if it has not reported for an hour, or if a
    /// member that may have its latest reports is silent.
    pub async fn calls_at(&self, address: &str) -> Option<u64> {
        let now = minute_of(wall_time());
        let query = SeriesQuery {
            host: Some(address.to_owned()),
            from: now - 60,
            to: now + 1,
            step: 1,
            ..SeriesQuery::default()
        };
        let mut statistics = self.read_statistics(&query, None).await.ok()?;
        let (_, points) = statistics.points.pop_first().filter(|_| statistics.is_complete)?;
        let latest = points.range(now - INCOMPLETE_MINUTES..).next_back();
        Some(latest.map_or(0, |(_, totals)| totals.calls))
    }
}
