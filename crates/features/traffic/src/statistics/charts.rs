//! Charts and top lists of calls.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::monitor::{GetSeries, ListTop, Series, SeriesMark, SeriesPoint, StatisticsSource, TopList};
use orana_api::{Side, message};
use orana_catalog::{View, application_directory};
use orana_core::{NamespaceId, PUBLIC_NAMESPACE, Secret, Timestamp};
use orana_kernel::Blocking;
use orana_kernel::audit::AuditQuery;
use orana_kernel::events::EventQuery;
use orana_kernel::lookup::{ServiceRef, find_service, services_in};
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_state::InstanceEvent;
use orana_transport::{ApiError, ApiResult};

use super::chart_scope::ChartScope;
use super::query::{minute_of, start_of_minute};
use super::{GroupBy, INCOMPLETE_MINUTES, SeriesQuery, store};
use crate::Traffic;

const MAX_POINTS: u32 = 300;
const DEFAULT_SPAN_MINUTES: u32 = 60;
const MAX_SPAN_MINUTES: u32 = 31 * 1_440;
const MAX_RELEASE_MARKS: usize = 200;
const MAX_CHANGE_MARKS: usize = 30;

/// The query of a request at the time `now`, with steps that the store can give.
fn to_query(request: &GetSeries, by: GroupBy, now: Timestamp) -> ApiResult<SeriesQuery> {
    let is_of_hosts = by == GroupBy::Host || request.host.is_some();
    if is_of_hosts && (request.service.is_some() || request.method.is_some()) {
        return Err(ApiError::invalid(
            "host",
            message!(
                StatisticsOfHosts,
                "the statistics of hosts are not divided by service or method"
            ),
        ));
    }
    let to = minute_of(request.to.map_or(now, |to| to.resolve(now))) + 1;
    let from = match request.from {
        Some(from) => minute_of(from.resolve(now)),
        None => to.saturating_sub(DEFAULT_SPAN_MINUTES),
    };
    if from >= to || to - from > MAX_SPAN_MINUTES {
        return Err(ApiError::invalid(
            "from",
            message!(StatisticsPeriod, "expected a time before `to`, by at most 31 days"),
        ));
    }
    let resolution = store::resolution(minute_of(now).saturating_sub(from));
    let wanted_step = request
        .step
        .map_or(0, |step| u32::try_from(step.0.as_secs() / 60).unwrap_or_default());
    Ok(SeriesQuery {
        by,
        is_by_namespace: false,
        namespace: request.namespace.clone(),
        is_consumer: request.side.map(|side| side == Side::Consumer),
        service: request.service.clone(),
        method: request.method.clone(),
        application: request.application.clone(),
        host: request.host.clone(),
        from: from - from % resolution,
        to,
        step: wanted_step
            .max((to - from).div_ceil(MAX_POINTS))
            .next_multiple_of(resolution),
    })
}

/// Checks the caller's scopes, and names the service as the reports do.
fn authorize(query: &mut SeriesQuery, view: &View, caller: &Caller) -> ApiResult<()> {
    if let Some(id) = &query.service
        && let Ok(service) = find_service(view, caller, ServiceRef::new(id, &query.namespace, &None))
    {
        query.service = Some(service.id.short_name().into_owned());
        query.namespace = Some(service.id.namespace.clone());
        return Ok(());
    }
    // Statistics outlive their services.
    let path = query
        .application
        .as_ref()
        .map_or("/".into(), |name| application_directory(name).path);
    if !caller.reads_everywhere() {
        query.namespace.get_or_insert_with(NamespaceId::public);
    }
    Ok(caller.check_reading(query.namespace.as_deref().unwrap_or(PUBLIC_NAMESPACE), &path)?)
}

impl Traffic {
    /// Shows calls, errors and times over time.
    pub async fn series(self: &Arc<Self>, caller: &Caller, request: GetSeries) -> ApiResult<Series> {
        let now = wall_time();
        let mut query = to_query(&request, GroupBy::Nothing, now)?;
        let view = self.kernel.view(caller).await?;
        authorize(&mut query, &view, caller)?;
        let prometheus = self.prometheus_for(request.source);
        let (_, points) = self
            .read_points(&query, prometheus)
            .await?
            .pop_first()
            .unwrap_or_default();

        // A step has one mark, and a change wins over a release.
        let mut marks = Vec::new();
        if !points.is_empty() {
            marks.extend(self.release_marks(caller, &query).await);
        }
        marks.extend(self.change_marks(caller, view, &query).await?);
        let marks: BTreeMap<u32, SeriesMark> = marks
            .into_iter()
            .map(|mark| (minute_of(mark.at) / query.step, mark))
            .collect();

        let first_incomplete = minute_of(now) + 1 - INCOMPLETE_MINUTES;
        let points = points.iter().map(|(minute, totals)| SeriesPoint {
            at: start_of_minute(*minute),
            complete: minute + query.step <= first_incomplete,
            calls: totals.describe(query.step),
        });
        Ok(Series {
            source: prometheus.map_or(StatisticsSource::Reports, |_| StatisticsSource::Prometheus),
            from: start_of_minute(query.from),
            to: start_of_minute(query.to),
            step_ms: u64::from(query.step) * 60_000,
            points: points.collect(),
            marks: marks.into_values().collect(),
        })
    }

    /// Lists calls by service, method, application or host, the most calls first.
    pub async fn list_top(self: &Arc<Self>, caller: &Caller, request: ListTop) -> ApiResult<TopList> {
        let pages = self.kernel.pages(&request);
        let ListTop {
            namespace,
            by,
            side,
            service,
            method,
            application,
            host,
            from,
            to,
            source,
            q,
            ..
        } = request;
        let period = GetSeries {
            namespace,
            side,
            service,
            method,
            application,
            host,
            from,
            to,
            step: None,
            source,
        };
        let mut query = to_query(&period, by.unwrap_or_default().into(), wall_time())?;
        query.step = query.to - query.from;
        authorize(&mut query, &self.kernel.view(caller).await?, caller)?;

        let words = SearchWords::new(q.as_deref());
        let mut rows = Vec::new();
        for (name, points) in self.read_points(&query, self.prometheus_for(source)).await? {
            if let Some(totals) = points.values().next()
                && words.occur_in(&name)
            {
                rows.push(query.by.row(&name, totals.describe(query.step)));
            }
        }
        rows.sort_by_key(|row| Reverse(row.calls.calls));
        let selected = pages.of(&rows)?;
        Ok(TopList {
            page: selected.page,
            rows: selected.rows,
        })
    }

    /// The Prometheus server that answers a request.
    fn prometheus_for(&self, source: Option<StatisticsSource>) -> Option<&Secret> {
        if source == Some(StatisticsSource::Reports) {
            return None;
        }
        self.prometheus.as_ref()
    }

    /// The registrations of providers of the chart's subject.
    async fn release_marks(&self, caller: &Caller, query: &SeriesQuery) -> Vec<SeriesMark> {
        let interface = query.service.as_deref().and_then(|id| id.split(':').next());
        let Some(subject) = interface.or(query.host.as_deref()).or(query.application.as_deref()) else {
            return Vec::new();
        };
        let starts = EventQuery {
            subjects: vec![subject.to_owned()],
            namespace: query.namespace.clone(),
            events: vec![InstanceEvent::Registered],
            from: Some(start_of_minute(query.from)),
            to: Some(start_of_minute(query.to)),
            limit: MAX_RELEASE_MARKS,
            max_files: Some(4),
            ..EventQuery::default()
        };
        let entries = self.kernel.search_events(caller, starts).await.into_iter();
        let of_providers = entries.filter(|entry| entry.is_local_provider());
        of_providers
            .map(|entry| SeriesMark {
                at: entry.at,
                kind: "release".to_owned(),
                subject: entry.host,
                event: None,
            })
            .collect()
    }

    /// The drains and the changes of configurations that concern the chart's subject.
    async fn change_marks(
        self: &Arc<Self>,
        caller: &Caller,
        view: View,
        query: &SeriesQuery,
    ) -> ApiResult<Vec<SeriesMark>> {
        let period = AuditQuery {
            namespace: query.namespace.clone(),
            from: Some(start_of_minute(query.from)),
            to: Some(start_of_minute(query.to)),
            limit: MAX_CHANGE_MARKS,
            ..AuditQuery::default()
        };
        let scope = ChartScope::new(query, services_in(&view, query.namespace.as_ref()));
        self.run_job(caller, move |_, _| {
            let entries = period.search(view.records(), |entry| scope.includes(entry)).into_iter();
            Ok(entries
                .map(|entry| SeriesMark {
                    at: entry.at,
                    kind: entry.note.event.action().to_owned(),
                    subject: entry.note.event.subject(),
                    event: Some(entry.note.event),
                })
                .collect())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_step_fits_the_span_and_the_age() {
        let now = start_of_minute(30_000_000);
        for (from, step, expected) in [
            (None, None, Some(1)),
            (Some("1h"), Some("5m"), Some(5)),
            (Some("1d"), None, Some(10)),
            (Some("30d"), None, Some(180)),
            (Some("32d"), None, None),
        ] {
            let request = GetSeries {
                from: from.map(|from| from.parse().unwrap()),
                step: step.map(|step| step.parse().unwrap()),
                ..GetSeries::default()
            };
            let query = to_query(&request, GroupBy::Nothing, now);
            assert_eq!(query.ok().map(|query| query.step), expected, "{from:?}");
        }
    }
}
