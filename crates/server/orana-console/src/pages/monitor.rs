//! Charts and top lists of calls.

use orana_operations::ApiError;
use serde_json::{Value, json};

use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{InlineItem, items, plain, text};
use crate::forms::FormBuilder;
use crate::request::PageRequest;
use crate::tables::DataTable;

const DAY_MS: i64 = 86_400_000;
const FILTERS: &str = "service method application host";

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let mut page = PageContent::new(request.words.monitor);
    for name in FILTERS.split(' ').filter(|name| !request.value(name).is_empty()) {
        page.summary.push(InlineItem::Link(
            request.with(&[(name, "")]),
            format!("{}: {} ×", request.words.label(name), request.value(name)),
        ));
    }
    add_statistics(request, &mut page, json!({})).await?;
    Ok(page)
}

/// `None` if there are no calls.
pub(super) fn charts(request: &PageRequest<'_>, series: &Value, yesterday: &Value) -> Option<PageBlock> {
    items(&series["points"]).first()?;
    Some(PageBlock::Live(
        "charts",
        false,
        vec![PageBlock::Charts(crate::charts::ChartGroup::new(
            request.words,
            series,
            yesterday,
        ))],
    ))
}

/// `fields` are the filters of the page. Those of the request are added.
pub(super) async fn add_statistics(
    request: &PageRequest<'_>,
    page: &mut PageContent,
    mut fields: Value,
) -> Result<(), ApiError> {
    let words = request.words;
    for (name, value) in request
        .fields(&format!("{FILTERS} by side from to"))
        .as_object()
        .into_iter()
        .flatten()
    {
        fields[name] = value.clone();
    }
    let series = request.call("GET", "/monitor/series", fields.clone()).await?;
    let [from, to] = ["from", "to"].map(|field| series[field].as_i64().unwrap_or_default());
    let groups = labels!(words; service, method, application, host);
    let groups = if fields["host"].is_string() {
        &groups[3..]
    } else if fields["service"].is_string() {
        &groups[1..3]
    } else {
        groups
    };
    let form = FormBuilder::filter(request, words.filter).select(
        "from",
        words.from,
        &[
            ("1h", "1 h"),
            ("6h", "6 h"),
            ("24h", "24 h"),
            ("7d", "7 d"),
            ("30d", "30 d"),
        ],
    );
    let form = form
        .select(
            "side",
            words.side,
            &[("", words.provider), ("consumer", words.consumer)],
        )
        .select("by", words.by, groups)
        .check("yesterday", words.yesterday);
    page.add(
        FILTERS
            .split(' ')
            .fold(form, |form, name| form.hidden(name, request.value(name))),
    );
    let mut yesterday = Value::Null;
    if !request.value("yesterday").is_empty() {
        let mut earlier = fields.clone();
        (earlier["from"], earlier["to"]) = ((from - DAY_MS).into(), (to - 1 - DAY_MS).into());
        yesterday = request.call("GET", "/monitor/series", earlier).await?;
    }
    page.add(
        charts(request, &series, &yesterday)
            .unwrap_or_else(|| PageBlock::Live("charts", false, vec![instructions(request)])),
    );
    let (half, span) = (((to - from) / 2).max(300_000), |from: i64, to: i64, label, key| {
        InlineItem::Action(
            request.with(&[("from", &from.to_string()), ("to", &(to - 1).to_string())]),
            label,
            key,
        )
    });
    let widest = (to - 4 * half).max(to - 30 * DAY_MS);
    page.add(PageBlock::Line(vec![
        span(from - half, to - half, words.earlier, "["),
        span(from + half, to + half, words.later, "]"),
        span(widest, to, words.zoom_out, "-"),
        span(to - half, to, words.zoom_in, "+"),
    ]));
    (fields["sort"], fields["page"], fields["size"]) =
        (request.value("sort").into(), request.value("page").into(), 20.into());
    page.add(top_table(request, words.calls, fields.clone()).await?);
    if fields["service"].is_string() && fields["by"] != "application" {
        (fields["by"], fields["side"]) = ("application".into(), "consumer".into());
        page.heading(words.callers);
        page.add(top_table(request, words.callers, fields).await?);
    }
    let columns = labels!(words; at, calls_per_minute, errors, average_ms, slowest_ms);
    page.add(PageBlock::Folded(
        words.as_table.into(),
        vec![DataTable::new(request, words.as_table, &series["points"], columns).into()],
    ));
    Ok(())
}

async fn top_table(request: &PageRequest<'_>, label: &'static str, fields: Value) -> Result<DataTable, ApiError> {
    let (list, by) = (
        request.call("GET", "/monitor/top", fields.clone()).await?,
        fields["by"].as_str().unwrap_or("service"),
    );
    // A row narrows the charts to itself.
    let cells = |field: &str, row: &Value| {
        let (name, side) = (
            row["name"].as_str().filter(|_| field == "name")?,
            plain(&fields["side"]),
        );
        let filter = match name.split_once(' ').filter(|_| by == "method") {
            Some((service, method)) => [("service", service), ("method", method)],
            None => [(by, name), ("by", if by == "host" { by } else { "method" })],
        };
        Some(vec![InlineItem::Link(
            request.with(&[&filter[..], &[("side", &side), ("page", "")]].concat()),
            name.replace(":: ", " ").trim_end_matches(':').to_owned(),
        )])
    };
    let columns = labels!(request.words; name, calls, errors, error_share, average_ms, slowest_ms, most_concurrent);
    Ok(DataTable::with_cells(request, label, &list["rows"], columns, &cells)
        .paged(request, &list)
        .sorted(request))
}

fn instructions(request: &PageRequest<'_>) -> PageBlock {
    let words = request.words;
    PageBlock::Group(
        "card",
        vec![
            notice("idle", words.no_statistics),
            PageBlock::Line(vec![text(words.monitor_setup)]),
            PageBlock::Code("dubbo.monitor.protocol=registry".into(), words.copy),
            PageBlock::Line(vec![text(words.prometheus_setup)]),
            PageBlock::Code(
                format!("http_sd_configs: [{{url: '{}/v1/prometheus/targets'}}]", request.origin),
                words.copy,
            ),
        ],
    )
}
