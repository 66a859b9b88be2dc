//! Charts and top lists of calls.

use orana_api::monitor::{GetSeries, Grouping, ListTop, Series};
use orana_api::{PointInTime, Side};

use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, text, time};
use crate::charts::ChartGroup;
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest};
use crate::tables::DataTable;

const DAY_MS: i64 = 86_400_000;
/// The shortest time that zooming in leads to.
const MIN_SPAN_MS: i64 = 300_000;
/// The longest time that zooming out leads to.
const MAX_SPAN_MS: i64 = 30 * DAY_MS;
const FILTERS: [&str; 4] = ["service", "method", "application", "host"];
const SPANS: [(&str, &str); 5] = [
    ("1h", "1 h"),
    ("6h", "6 h"),
    ("24h", "24 h"),
    ("7d", "7 d"),
    ("30d", "30 d"),
];
/// Rows of a top list.
const PAGE_SIZE: u32 = 20;

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let mut page = PageContent::new(request.words.monitor);
    for name in FILTERS {
        if let Some(value) = request.text(name) {
            let label = format!("{}: {value} ×", request.words.label(name));
            page.summary.push(InlineItem::Link(request.with(&[(name, "")]), label));
        }
    }
    add_statistics(request, &mut page, ListTop::default()).await?;
    Ok(page)
}

/// `None` if there are no calls.
pub(super) fn charts(request: &PageRequest<'_>, series: &Series, yesterday: Option<&Series>) -> Option<PageBlock> {
    if series.points.is_empty() {
        return None;
    }
    let charts = PageBlock::Charts(ChartGroup::new(request.words, series, yesterday));
    Some(PageBlock::Live("charts", false, vec![charts]))
}

/// `scope` has the filters of the page. Those of the request replace them.
pub(super) async fn add_statistics(request: &PageRequest<'_>, page: &mut PageContent, scope: ListTop) -> ApiResult<()> {
    let words = request.words;
    let top = ListTop {
        by: request.term("by")?.or(scope.by),
        side: request.term("side")?,
        service: request.text("service").or(scope.service),
        method: request.text("method"),
        application: request.text("application").or(scope.application),
        host: request.text("host"),
        from: request.parsed("from")?,
        to: request.parsed("to")?,
        sort: request.text("sort"),
        page: request.parsed("page")?,
        size: Some(PAGE_SIZE),
        ..ListTop::default()
    };
    let series = request.call(&series_of(&top)).await?;
    let mut yesterday = None;
    if request.flag("yesterday") {
        let query = GetSeries {
            from: Some(PointInTime::At((series.from - DAY_MS).max(0))),
            to: Some(PointInTime::At((series.to - 1 - DAY_MS).max(0))),
            ..series_of(&top)
        };
        yesterday = Some(request.call(&query).await?);
    }
    page.add(filter_form(request, &top));
    page.add(charts(request, &series, yesterday.as_ref()).unwrap_or_else(|| instructions(request)));
    page.add(time_buttons(request, &series));
    page.add(top_table(request, words.calls, &top).await?);
    if top.service.is_some() && top.by != Some(Grouping::Application) {
        let callers = ListTop {
            by: Some(Grouping::Application),
            side: Some(Side::Consumer),
            ..top
        };
        page.heading(words.callers);
        page.add(top_table(request, words.callers, &callers).await?);
    }
    let rows = series.points.iter().map(|point| {
        row!(words, point.at;
            at: time(point.at),
            calls_per_minute: point.calls.calls_per_minute,
            errors: point.calls.errors,
            average_ms: point.calls.average_ms,
            slowest_ms: point.calls.slowest_ms,
        )
    });
    let table = DataTable::new(request, words.as_table, rows);
    page.add(PageBlock::Folded(words.as_table.into(), vec![table.into()]));
    Ok(())
}

/// The same calls over time.
fn series_of(top: &ListTop) -> GetSeries {
    GetSeries {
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

fn filter_form(request: &PageRequest<'_>, top: &ListTop) -> PageBlock {
    let words = request.words;
    let groupings: &[_] = if top.host.is_some() {
        labels!(words; host)
    } else if top.service.is_some() {
        labels!(words; method, application)
    } else {
        labels!(words; service, method, application, host)
    };
    let mut form = FormBuilder::filter(request, words.filter)
        .select("from", words.from, &SPANS)
        .select(
            "side",
            words.side,
            &[("", words.provider), ("consumer", words.consumer)],
        )
        .select("by", words.by, groupings)
        .check("yesterday", words.yesterday);
    for name in FILTERS {
        form = form.hidden(name, request.value(name));
    }
    form.into()
}

fn time_buttons(request: &PageRequest<'_>, series: &Series) -> PageBlock {
    let words = request.words;
    let Series { from, to, .. } = *series;
    let half = ((to - from) / 2).max(MIN_SPAN_MS);
    let button = |from: i64, to: i64, label, key| {
        let target = request.with(&[("from", &from.to_string()), ("to", &(to - 1).to_string())]);
        InlineItem::Action(target, label, key)
    };
    PageBlock::Line(vec![
        button(from - half, to - half, words.earlier, "["),
        button(from + half, to + half, words.later, "]"),
        button(to - MAX_SPAN_MS.min(4 * half), to, words.zoom_out, "-"),
        button(to - half, to, words.zoom_in, "+"),
    ])
}

async fn top_table(request: &PageRequest<'_>, label: &'static str, query: &ListTop) -> ApiResult<DataTable> {
    let list = request.call(query).await?;
    let rows = list.rows.iter().map(|row| {
        row!(request.words, row.name;
            name: narrowing_link(request, query, &row.name),
            calls: row.calls.calls,
            errors: row.calls.errors,
            error_share: row.calls.error_share,
            average_ms: row.calls.average_ms,
            slowest_ms: row.calls.slowest_ms,
            most_concurrent: row.calls.most_concurrent,
        )
    });
    Ok(DataTable::new(request, label, rows)
        .paged(request, &list.page)
        .sorted(request))
}

/// Narrows the charts to the row with this name.
fn narrowing_link(request: &PageRequest<'_>, query: &ListTop, name: &str) -> InlineItem {
    let mut filters = match (query.by.unwrap_or_default(), name.split_once(' ')) {
        (Grouping::Method, Some((service, method))) => vec![("service", service), ("method", method)],
        (Grouping::CallerAndService, Some((caller, service))) => vec![("application", caller), ("service", service)],
        (Grouping::Host, _) => vec![("host", name), ("by", "host")],
        (Grouping::Application, _) => vec![("application", name), ("by", "method")],
        _ => vec![("service", name), ("by", "method")],
    };
    let side = query.side.as_ref().map(Side::to_string).unwrap_or_default();
    filters.extend([("side", side.as_str()), ("page", "")]);
    InlineItem::Link(
        request.with(&filters),
        name.replace(":: ", " ").trim_end_matches(':').to_owned(),
    )
}

/// Takes the place of the charts while there are no calls.
fn instructions(request: &PageRequest<'_>) -> PageBlock {
    let words = request.words;
    let targets = format!("http_sd_configs: [{{url: '{}/v1/prometheus/targets'}}]", request.origin);
    let steps = vec![
        notice("idle", words.no_statistics),
        PageBlock::Line(vec![text(words.monitor_setup)]),
        PageBlock::Code("dubbo.monitor.protocol=registry".into(), words.copy),
        PageBlock::Line(vec![text(words.prometheus_setup)]),
        PageBlock::Code(targets, words.copy),
    ];
    PageBlock::Live("charts", false, vec![PageBlock::Group("card", steps)])
}
