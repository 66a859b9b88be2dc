//! Statistics of calls: from the reports of Dubbo applications, or from a Prometheus server.
//!
//! ```text
//!  MonitorService.collect ─▶ service.rs ─▶ store.rs of one member ─┐
//!  Prometheus ─▶ prometheus.rs ────────────────────────────────────┴▶ SeriesQuery ─▶ charts and top lists
//! ```

mod chart_scope;
mod prometheus;
mod query;
mod service;
mod store;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use orana_member::unix_ms;
use orana_state::{InstanceAddress, InstanceEvent};
use serde_json::{Value, json};

use chart_scope::ChartScope;
pub(crate) use query::{CallTotals, GroupBy, SeriesQuery};
use query::{SeriesPoint, minute_of};
pub use service::serve_monitor;
pub(crate) use store::SeriesStore;

use crate::inventory::{find_service, visible_services};
use crate::journal::JournalQuery;
use crate::members::MemberQuery;
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult, audit};

/// Each application reports once a minute by its own clock, so this many minutes are incomplete.
const INCOMPLETE_MINUTES: u32 = 2;
const MAX_POINTS: u32 = 300;
const MAX_SPAN_MINUTES: u32 = 31 * 1_440;

type PointsByName = BTreeMap<String, BTreeMap<u32, CallTotals>>;

/// Both sides report each call, so they are never added. Without a side in the query, the reports of
/// consumers count only if providers have sent none.
async fn read_points(api: &AdminApi, query: &SeriesQuery, prometheus: Option<&str>) -> Result<PointsByName, ApiError> {
    let mut joined = PointsByName::new();
    for is_consumer in query.is_consumer.map_or(vec![false, true], |side| vec![side]) {
        let query = SeriesQuery {
            is_consumer: Some(is_consumer),
            ..query.clone()
        };
        let points: Vec<SeriesPoint> = match prometheus {
            Some(url) => prometheus::query(url, &query).await?,
            None => api.ask_members(&MemberQuery::Series(query)).await.0,
        };
        for (name, minute, totals) in points {
            joined.entry(name).or_default().entry(minute).or_default().add(&totals);
        }
        if !joined.is_empty() {
            break;
        }
    }
    Ok(joined)
}

/// The calls of the last complete minute, for the rows of a list. They come from the reports only, so that no
/// list waits for Prometheus.
pub(crate) struct CallRates(PointsByName);

impl CallRates {
    pub(crate) async fn read(api: &AdminApi, by: GroupBy) -> CallRates {
        let now = minute_of(unix_ms());
        let is_consumer = (by == GroupBy::CallerAndService).then_some(true);
        let query = SeriesQuery {
            by,
            is_consumer,
            from: now - INCOMPLETE_MINUTES,
            to: now + 1,
            step: 1,
            ..SeriesQuery::default()
        };
        CallRates(if service::is_offered(api) {
            read_points(api, &query, None).await.unwrap_or_default()
        } else {
            PointsByName::new()
        })
    }

    pub(crate) fn get(&self, name: &str) -> Option<&CallTotals> {
        self.0.get(name)?.values().next()
    }

    pub(crate) fn of(&self, name: &str) -> Value {
        CallTotals::to_json(self.get(name), 1)
    }
}

/// The calls of the last minute at a host or an address. `None` if it has not reported for an hour.
pub(crate) async fn calls_at(api: &AdminApi, address: &str) -> Option<u64> {
    let now = minute_of(unix_ms());
    let query = SeriesQuery {
        host: Some(address.to_owned()),
        from: now - 60,
        to: now + 1,
        step: 1,
        ..SeriesQuery::default()
    };
    let (_, points) = read_points(api, &query, None).await.ok()?.pop_first()?;
    Some(
        points
            .range(now - INCOMPLETE_MINUTES..)
            .next_back()
            .map_or(0, |(_, totals)| totals.calls),
    )
}

/// The query of a request, and the Prometheus server that answers it.
async fn parse_query<'a>(
    api: &'a Arc<AdminApi>,
    request: &ApiRequest,
) -> Result<(SeriesQuery, Option<&'a str>), ApiError> {
    let [mut service, method, application, host] =
        ["service", "method", "application", "host"].map(|name| request.text(name).map(String::from));
    let by = serde_json::from_value(request.text("by").unwrap_or("service".into()).into())
        .map_err(|error| ApiError::field("by", error))?;
    let found = match &service {
        Some(id) => find_service(api, request, id).await.ok(),
        None => None,
    };
    match found {
        Some(found) => service = Some(found.rule_id()),
        // Statistics outlive their services.
        None => request.caller.check_path(
            "public",
            &application
                .as_ref()
                .map_or("/".to_owned(), |name| format!("/services/{name}")),
        )?,
    }
    if (by == GroupBy::Host || host.is_some()) && (service.is_some() || method.is_some()) {
        return Err(ApiError::field(
            "host",
            "the statistics of hosts are not divided by service or method",
        ));
    }
    let is_consumer = match request.text("side").as_deref() {
        None => None,
        Some(side @ ("provider" | "consumer")) => Some(side == "consumer"),
        Some(_) => return Err(ApiError::field("side", "expected `provider` or `consumer`")),
    };
    let (now, to) = (
        minute_of(unix_ms()),
        minute_of(request.time("to")?.unwrap_or(unix_ms())) + 1,
    );
    let from = request.time("from")?.map_or(to.saturating_sub(60), minute_of);
    if from >= to || to - from > MAX_SPAN_MINUTES {
        return Err(ApiError::field(
            "from",
            "expected a time before `to`, by at most 31 days",
        ));
    }
    let resolution = store::resolution(now.saturating_sub(from));
    let wanted = request.duration("step")?.map_or(0, |step| (step.as_secs() / 60) as u32);
    let step = wanted
        .max((to - from).div_ceil(MAX_POINTS))
        .next_multiple_of(resolution);
    let prometheus = api
        .config
        .prometheus
        .as_deref()
        .filter(|_| request.text("source").as_deref() != Some("reports"));
    Ok((
        SeriesQuery {
            by,
            is_consumer,
            service,
            method,
            application,
            host,
            from: from - from % resolution,
            to,
            step,
        },
        prometheus,
    ))
}

pub(crate) async fn series(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (query, prometheus) = parse_query(api, request).await?;
    let (_, points) = read_points(
        api,
        &SeriesQuery {
            by: GroupBy::Nothing,
            ..query.clone()
        },
        prometheus,
    )
    .await?
    .pop_first()
    .unwrap_or_default();
    let (millis, complete) = (
        |minute: u32| i64::from(minute) * 60_000,
        minute_of(unix_ms()) + 1 - INCOMPLETE_MINUTES,
    );
    let describe = |(minute, totals): (&u32, &CallTotals)| {
        merge(
            CallTotals::to_json(Some(totals), query.step),
            json!({"at": millis(*minute), "complete": minute + query.step <= complete}),
        )
    };
    let (from, to, mut marks) = (millis(query.from), millis(query.to), BTreeMap::new());
    let subject = query
        .service
        .as_deref()
        .and_then(|id| id.split(':').next())
        .or(query.host.as_deref())
        .or(query.application.as_deref());
    if let Some(subject) = subject.filter(|_| !points.is_empty()) {
        let starts = JournalQuery {
            subjects: vec![subject.to_owned()],
            events: vec![InstanceEvent::Registered],
            from: Some(from),
            to: Some(to),
            limit: 200,
            max_files: Some(4),
        };
        let entries = api.journal(request, starts).await;
        marks.extend(entries.iter().filter(|entry| !entry.is_consumer()).map(|entry| {
            (
                minute_of(entry.at) / query.step,
                json!({"at": entry.at, "kind": "release", "subject": entry.host}),
            )
        }));
    }
    let scope = ChartScope::new(&query, visible_services(api, request).await?);
    let changes = audit::search(
        api,
        &ApiRequest::new(request.caller.clone(), json!({"from": from, "to": to})),
        30,
        move |entry| scope.includes(entry),
    )
    .await?;
    marks.extend(changes.iter().map(|entry| {
        (
            minute_of(entry.at) / query.step,
            json!({"at": entry.at, "kind": entry.note.action, "subject": entry.note.subject}),
        )
    }));
    Ok(json!({
        "source": if prometheus.is_some() { "prometheus" } else { "reports" },
        "from": from,
        "to": to,
        "step_ms": millis(query.step),
        "points": points.iter().map(describe).collect::<Vec<_>>(),
        "marks": marks.into_values().collect::<Vec<_>>(),
    }))
}

pub(crate) async fn top(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let (query, prometheus) = parse_query(api, request).await?;
    let (minutes, words) = (query.to - query.from, request.search());
    let groups = read_points(api, &SeriesQuery { step: minutes, ..query }, prometheus).await?;
    let mut rows: Vec<_> = groups
        .iter()
        .filter(|(name, _)| words.occur_in(name))
        .filter_map(|(name, points)| Some((name, points.values().next()?)))
        .collect();
    rows.sort_by_key(|(_, totals)| std::cmp::Reverse(totals.calls));
    api.page(request, "rows", rows.len(), &|index| {
        merge(
            json!({"name": rows[index].0}),
            CallTotals::to_json(Some(rows[index].1), minutes),
        )
    })
}

/// The QoS ports of Dubbo 3 processes, in the form of Prometheus' `http_sd_configs`.
pub(crate) async fn targets(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let port = request.number("port", 1..=65_535)?.unwrap_or(22_222) as u16;
    let (services, path) = (
        visible_services(api, request).await?,
        request.text("path").unwrap_or("/metrics".into()).into_owned(),
    );
    api.blocking(move |api| {
        let (state, mut seen) = (api.member.clone_state(), HashSet::default());
        let mut by_application: BTreeMap<String, std::collections::BTreeSet<String>> = BTreeMap::new();
        for service in services
            .iter()
            .filter(|service| !service.is_protected(&state) && service.has_new_addresses(&mut seen))
        {
            for process in [service.read_providers(&state), service.read_consumers(&state)]
                .concat()
                .iter()
                .filter(|process| process.release().starts_with('3'))
            {
                let target = InstanceAddress {
                    port: process.url.number_or("qos.port", port),
                    ..process.address.clone()
                };
                by_application
                    .entry(process.application().to_owned())
                    .or_default()
                    .insert(target.to_string());
            }
        }
        by_application
            .iter()
            .map(|(name, targets)| {
                json!({
                    "targets": targets,
                    "labels": {"application": name, "__metrics_path__": path},
                })
            })
            .collect()
    })
    .await
}
