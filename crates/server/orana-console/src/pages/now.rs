//! The first page, with the problems that need an operator, and the results of the search.

use serde_json::{Value, json};

use super::{changes, monitor};
use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::cells::{InlineItem, cell, items, link, number, path_of, plain, state, text, text_link};
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

pub(super) async fn overview(request: &PageRequest<'_>) -> PageResult {
    let (words, now) = (request.words, request.get("/now", "").await?);
    let mut page = PageContent::new(words.now);
    let totals = labels!(words; services, instances, applications, failing_services)
        .iter()
        .zip([
            "/services",
            "/applications?sort=-instances",
            "/applications",
            "/services?state=no_provider",
        ])
        .map(|((field, label), target)| (*label, number(now[field].as_f64().unwrap_or_default()), target))
        .collect();
    let mut top = vec![PageBlock::Figures(totals)];
    if now["services"] == 0 {
        let settings = [
            ("zookeeper", "dubbo.registry.address=zookeeper://{}"),
            ("nacos", "spring.cloud.nacos.server-addr={}"),
            ("eureka", "eureka.client.service-url.defaultZone=http://{}/eureka"),
        ];
        let lines = settings.iter().filter_map(|(port, line)| {
            Some(PageBlock::Code(
                fill(line, &[&now["ports"][port].as_str()?]),
                words.copy,
            ))
        });
        top.push(PageBlock::Group(
            "card",
            [PageBlock::Line(vec![text(words.welcome)])]
                .into_iter()
                .chain(lines)
                .collect(),
        ));
    }
    page.add(PageBlock::Live("totals", false, top));
    page.heading(words.needs_attention);
    let cells = |field: &str, row: &Value| problem_cell(request, field, row);
    let mut problems = DataTable::with_cells(
        request,
        words.needs_attention,
        &now["problems"],
        labels!(words; subject, state, details, at, actions),
        &cells,
    );
    problems.empty = vec![InlineItem::State("ok", words.all_well.into())];
    page.add(problems);
    // This page must not wait for Prometheus, and an account with patterns has no statistics of everything.
    if request.caller.patterns().is_none() {
        let series = request
            .call("GET", "/monitor/series", json!({"source": "reports"}))
            .await?;
        page.blocks.extend(
            monitor::charts(request, &series, &Value::Null).map(|charts| PageBlock::Group("compact", vec![charts])),
        );
    }
    page.heading(words.last_changes);
    let mut table = changes::table(request, &now["changes"]);
    table
        .footer
        .push(InlineItem::Action("/centre?tab=changes".into(), words.all_changes, ""));
    page.add(table);
    Ok(page)
}

fn problem_cell(request: &PageRequest<'_>, field: &str, row: &Value) -> Option<Vec<InlineItem>> {
    let (words, kind) = (request.words, row["kind"].as_str()?);
    let section = match kind {
        "no_provider" | "only_drained" => "services",
        "expired" | "held_back" | "drained" => "addresses",
        "unreachable" | "read_only" => "centre",
        _ => "rules",
    };
    Some(match (field, section) {
        ("subject", "centre") => vec![InlineItem::Link("/centre".into(), plain(&row["subject"]))],
        ("actions", "centre") => vec![InlineItem::Action("/centre".into(), words.details, "")],
        ("subject", _) => vec![link(section, &row["subject"])],
        ("state", _) => vec![state(words, &row["kind"])],
        ("details", "services") => [
            vec![text(&fill(words.consumers_ask, &[&row["count"]]))],
            cell(words, "called_by", row),
        ]
        .concat(),
        ("details", "addresses") if kind != "drained" => vec![text(&fill(words.registrations_lost, &[&row["count"]]))],
        ("details", _) => vec![text(&plain(&row["reason"])), InlineItem::Muted(plain(&row["by"]))],
        ("actions", _) if kind == "drained" && request.may_operate() => vec![InlineItem::Post(
            path_of(section, &row["subject"]),
            "bring_back",
            words.bring_back,
        )],
        ("actions", _) => vec![InlineItem::Action(path_of(section, &row["subject"]), words.details, "")],
        _ => return None,
    })
}

pub(super) async fn search(request: &PageRequest<'_>) -> PageResult {
    let (words, in_services) = (request.words, url("/services", &[("q", request.value("q"))]));
    let found = if request.value("q").trim().is_empty() {
        Value::Null
    } else {
        request.get("/search", "q").await?
    };
    let target = |hit: &Value| match hit["kind"].as_str() {
        Some("address") => link("addresses", &hit["id"]),
        Some("application") => link("applications", &hit["id"]),
        Some("service") => link("services", &hit["id"]),
        _ => text_link(hit),
    };
    match &items(&found["hits"]).iter().map(target).collect::<Vec<_>>()[..] {
        // That page names the nearest service.
        [] => return PageContent::redirect(in_services),
        [InlineItem::Link(only, _)] => return PageContent::redirect(only),
        _ => {}
    }
    let mut page = PageContent::new(&format!("{}: {}", words.search, request.value("q")));
    let mut table = DataTable::with_cells(
        request,
        words.search,
        &found["hits"],
        labels!(words; id, kind, state, count),
        &|field, hit| match field {
            "id" => Some(vec![target(hit)]),
            "kind" => Some(vec![text(words.label(hit["kind"].as_str()?))]),
            _ => None,
        },
    );
    table.footer.push(InlineItem::Link(
        in_services,
        format!("{}: {}", words.services, found["services"]),
    ));
    page.add(table);
    Ok(page)
}
