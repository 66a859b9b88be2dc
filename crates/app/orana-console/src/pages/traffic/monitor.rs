//! The calls of a namespace: charts with one line for each of the busiest methods, and top lists.

mod charts;
mod top_list;

use std::time::Duration;

use askama::Template;
use orana_api::monitor::{GetSeries, Grouping, ListTop, Series, SeriesPoint};
use orana_api::{PointInTime, Side};
use orana_core::Timestamp;

use self::charts::{DAY, METHOD_CLASSES, MethodSeries};
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, service_name};
use crate::words::Sentence;

pub(crate) use self::charts::{call_cells, call_charts};

/// The shortest time that zooming in leads to.
const MIN_SPAN: Duration = Duration::from_mins(5);
/// The longest time that zooming out leads to.
const MAX_SPAN: Duration = Duration::from_hours(30 * 24);
const FILTERS: [&str; 4] = ["service", "method", "application", "host"];
const SPANS: [&str; 5] = ["1h", "6h", "24h", "7d", "30d"];
/// The rows of a top list.
const PAGE_SIZE: u32 = 20;

#[derive(Template)]
#[template(path = "traffic/monitor/monitor.html")]
struct MonitorTemplate<'a> {
    request: &'a PageRequest,
    top: &'a ListTop,
    series: &'a Series,
    charts: [Html; 2],
    lists: Vec<Html>,
}

/// An option of a field.
struct Choice {
    value: String,
    label: Sentence,
    is_chosen: bool,
}

/// A link with its label.
struct Shortcut {
    link: Link,
    label: Sentence,
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    if !path.is_empty() {
        return PageResponse::not_found();
    }
    let top = read_filters(request)?;
    let series = request.call(&series_of(&top)).await?;
    let mut charts = [Html::default(), Html::default()];
    let mut lists = Vec::new();
    if !series.points.is_empty() {
        charts = read_charts(request, &top, &series).await?;
        lists = read_lists(request, &top).await?;
    }
    let template = MonitorTemplate {
        request,
        top: &top,
        series: &series,
        charts,
        lists,
    };
    Page::new(request.say("section-monitor"), &template).show()
}

/// The groupings that fit the filters, the default first. The statistics of hosts are not divided by service.
fn groupings(top: &ListTop) -> &'static [Grouping] {
    if top.host.is_some() {
        &[Grouping::Host]
    } else if top.service.is_some() || top.method.is_some() {
        &[Grouping::Method, Grouping::Application]
    } else {
        &[
            Grouping::Method,
            Grouping::Service,
            Grouping::Application,
            Grouping::Host,
        ]
    }
}

fn read_filters(request: &PageRequest) -> ApiResult<ListTop> {
    let mut top = ListTop {
        namespace: Some(request.namespace.clone()),
        side: request.term("side")?,
        service: request.text("service"),
        method: request.text("method"),
        application: request.text("application"),
        host: request.text("host"),
        from: request.parsed("from")?,
        to: request.parsed("to")?,
        sort: request.text("sort"),
        page: request.parsed("page")?,
        size: Some(PAGE_SIZE),
        ..ListTop::default()
    };
    // The choice of a period ends a look into the past.
    if matches!(top.from, Some(PointInTime::Ago(_))) {
        top.to = None;
    }
    top.by = request.term("by")?.or(groupings(&top).first().copied());
    Ok(top)
}

/// The same calls over time.
fn series_of(top: &ListTop) -> GetSeries {
    GetSeries {
        namespace: top.namespace.clone(),
        side: top.side,
        service: top.service.clone(),
        method: top.method.clone(),
        application: top.application.clone(),
        host: top.host.clone(),
        from: top.from,
        to: top.to,
        ..GetSeries::default()
    }
}

async fn read_methods(request: &PageRequest, top: &ListTop) -> ApiResult<Vec<MethodSeries>> {
    if top.host.is_some() {
        return Ok(Vec::new());
    }
    let busiest = ListTop {
        by: Some(Grouping::Method),
        sort: None,
        page: None,
        size: Some(METHOD_CLASSES.len() as u32),
        ..top.clone()
    };
    let mut methods = Vec::new();
    for row in request.call_quietly(&busiest).await?.rows {
        let (Some(service), Some(method)) = (row.service.as_deref(), row.method.as_deref()) else {
            continue;
        };
        let query = GetSeries {
            service: Some(top.service.clone().unwrap_or_else(|| service.to_owned())),
            method: Some(method.to_owned()),
            ..series_of(top)
        };
        let label = match top.service {
            Some(_) => method.to_owned(),
            None => format!("{}.{method}", top_list::short_service(service)),
        };
        let series = request.call_quietly(&query).await?;
        methods.push(MethodSeries { label, series });
    }
    Ok(methods)
}

/// The charts by method, and those of all calls. The latter are needed only without the former, or for a comparison.
async fn read_charts(request: &PageRequest, top: &ListTop, series: &Series) -> ApiResult<[Html; 2]> {
    let by_method = charts::method_charts(request, series, &read_methods(request, top).await?);
    let total = if request.flag("yesterday") {
        let query = GetSeries {
            from: Some(PointInTime::At((series.from - DAY).max(Timestamp::UNIX_EPOCH))),
            to: Some(PointInTime::At(
                (series.to - Duration::from_millis(1) - DAY).max(Timestamp::UNIX_EPOCH),
            )),
            ..series_of(top)
        };
        let yesterday = request.call(&query).await?;
        charts::total_charts(request, series, Some(&yesterday))
    } else if by_method.is_empty() {
        call_charts(request, series)
    } else {
        Html::default()
    };
    Ok([total, by_method])
}

/// The list that the user has chosen, and the callers, whom only the reports of consumers name.
async fn read_lists(request: &PageRequest, top: &ListTop) -> ApiResult<Vec<Html>> {
    let title = request.label("monitor-by", top.by.unwrap_or_default());
    let mut lists = vec![top_list::card(request, title, top).await?];
    let lists_callers = top.by == Some(Grouping::Application) && top.side == Some(Side::Consumer);
    if top.host.is_none() && top.application.is_none() && !lists_callers {
        let callers = ListTop {
            by: Some(Grouping::Application),
            side: Some(Side::Consumer),
            ..top.clone()
        };
        lists.push(top_list::card(request, request.say("monitor-by-caller"), &callers).await?);
    }
    Ok(lists)
}

impl MonitorTemplate<'_> {
    fn summary(&self) -> Sentence {
        let points = &self.series.points;
        let calls: u64 = points.iter().filter_map(|point| point.calls.calls).sum();
        let errors: u64 = points
            .iter()
            .filter_map(|point| point.calls.errors)
            .map(u64::from)
            .sum();
        let sentence = if calls == 0 {
            self.request.say("monitor-no-calls")
        } else {
            let share = ui::percent(errors as f64 / calls as f64);
            self.request.say("monitor-summary").count(calls).with("share", share)
        };
        sentence
            .markup("from", ui::time(self.series.from))
            .markup("to", ui::time(self.series.to))
    }

    fn filters(&self) -> [&'static str; 4] {
        FILTERS
    }

    /// Each removes one filter.
    fn active_filters(&self) -> Vec<Shortcut> {
        let request = self.request;
        let active = FILTERS.into_iter().filter(|name| !request.value(name).is_empty());
        let removal = |name: &str| Shortcut {
            link: request.here().with(name, "").with("page", "").with("by", ""),
            label: request
                .label("monitor-filter", name)
                .with("value", service_name(request.value(name))),
        };
        active.map(removal).collect()
    }

    fn spans(&self) -> Vec<Choice> {
        let chosen = self.request.value("from");
        let span = |span: &str| Choice {
            value: span.to_owned(),
            label: self.request.label("monitor-span", span),
            is_chosen: span == chosen,
        };
        let mut spans = Vec::from(SPANS.map(span));
        if !chosen.is_empty() && !SPANS.contains(&chosen) {
            spans.push(Choice {
                value: chosen.to_owned(),
                label: self.request.say("monitor-span-own"),
                is_chosen: true,
            });
        }
        spans
    }

    fn groupings(&self) -> Vec<Choice> {
        let choice = |grouping: &Grouping| Choice {
            value: grouping.to_string(),
            label: self.request.label("monitor-by", grouping),
            is_chosen: self.top.by == Some(*grouping),
        };
        groupings(self.top).iter().map(choice).collect()
    }

    fn is_of_consumers(&self) -> bool {
        self.top.side == Some(Side::Consumer)
    }

    fn time_buttons(&self) -> [Shortcut; 4] {
        let request = self.request;
        let Series { from, to, .. } = *self.series;
        let half = ((to - from) / 2).max(MIN_SPAN);
        let button = |from: Timestamp, to: Timestamp, label: Sentence| Shortcut {
            link: request
                .here()
                .with("from", from.max(Timestamp::UNIX_EPOCH))
                .with("to", (to - Duration::from_millis(1)).max(Timestamp::UNIX_EPOCH)),
            label,
        };
        [
            button(from - half, to - half, request.say("monitor-earlier")),
            button(from + half, to + half, request.say("monitor-later")),
            button(to - MAX_SPAN.min(half * 4), to, request.say("monitor-zoom-out")),
            button(to - half, to, request.say("monitor-zoom-in")),
        ]
    }

    fn cells(&self, point: &SeriesPoint) -> Html {
        call_cells(self.request, &point.calls)
    }

    fn prometheus_setting(&self) -> String {
        format!(
            "http_sd_configs: [{{url: '{}/v1/prometheus/targets?kind=dubbo3'}}]",
            self.request.origin
        )
    }
}
