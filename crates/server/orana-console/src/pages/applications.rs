//! The list of applications, and one application between its callers and the applications that it calls.

use serde_json::{Value, json};

use super::{addresses, changes, monitor, services, texts};
use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::cells::{InlineItem, cell, items, link, plain, text};
use crate::forms::FormBuilder;
use crate::request::PageRequest;
use crate::tables::DataTable;
use crate::words::fill;

const MAX_NEIGHBOURS: usize = 12;

fn name_cell(field: &str, row: &Value) -> Option<Vec<InlineItem>> {
    (field == "name").then(|| vec![link("applications", &row[field])])
}

pub(super) async fn list(request: &PageRequest<'_>) -> PageResult {
    let (words, list) = (request.words, request.get("/applications", "q sort page size").await?);
    let mut page = PageContent::new(words.applications);
    page.summary.push(InlineItem::Muted(words.releases.into()));
    let filter = |release| InlineItem::Link(request.with(&[("q", &plain(release)), ("page", "")]), plain(release));
    page.summary
        .extend(items(&list["releases"]).iter().take(20).map(filter));
    page.add(FormBuilder::filter(request, words.filter).text("q", words.q, "shop, 2.7"));
    let columns =
        labels!(words; name, instances, services_provided, services_called, releases, calls_per_minute, error_share);
    page.add(
        DataTable::with_cells(request, words.applications, &list["applications"], columns, &name_cell)
            .paged(request, &list)
            .sorted(request),
    );
    Ok(page)
}

pub(super) async fn show(request: &PageRequest<'_>) -> PageResult {
    let (words, is_first_tab) = (request.words, matches!(request.value("tab"), "" | "instances"));
    let application = request
        .get(request.path, if is_first_tab { "sort page" } else { "" })
        .await?;
    let (name, graph) = (
        plain(&application["name"]),
        request.get(&format!("{}/graph", request.path), "").await?,
    );
    let mut page = PageContent::new(&name);
    page.summary.extend(
        items(&application["releases"])
            .first()
            .map(|_| text(&format!("Dubbo {}", plain(&application["releases"])))),
    );
    page.actions = changes::buttons(request, "application", &name);
    let counts = [
        (words.instances, application["total"].to_string()),
        (
            words.services_provided,
            items(&application["provides"]).len().to_string(),
        ),
        (words.services_called, items(&application["calls"]).len().to_string()),
    ];
    let centre = [PageBlock::Heading(name.clone())]
        .into_iter()
        .chain(counts.map(|(label, count)| PageBlock::Line(vec![InlineItem::Muted(label.into()), text(&count)])));
    let sides = vec![
        neighbours(request, words.callers, &graph["callers"]),
        PageBlock::Group("card", centre.collect()),
        neighbours(request, words.called, &graph["called"]),
    ];
    page.add(PageBlock::Live("graph", false, vec![PageBlock::Group("graph", sides)]));
    match page.tabs(request, labels!(words; instances, services, rules, calls, journal)) {
        "services" => {
            let mut fields = request.fields("sort page");
            fields["app"] = name.into();
            page.add(services::table(
                request,
                &request.call("GET", "/services", fields).await?,
            ));
        }
        "rules" => page.add(texts::rule_table(request, "application", &name).await?),
        "calls" => monitor::add_statistics(request, &mut page, json!({ "application": name })).await?,
        "journal" => {
            page.add(addresses::journal(request, &format!("{name},{}", plain(&application["provides"]))).await?)
        }
        _ => {
            page.add(services::instance_table(request, &application));
            page.add(
                FormBuilder::selection(request, labels!(words; compare, weight, share, disable, tag))
                    .hidden("application", &name),
            );
        }
    }
    Ok(page)
}

fn neighbours(request: &PageRequest<'_>, title: &'static str, edges: &Value) -> PageBlock {
    let (words, busiest) = (request.words, edges[0]["calls"].as_f64());
    let line = |edge: &Value| {
        let share = busiest.map_or(1.0, |most| edge["calls"].as_f64().unwrap_or_default() / most);
        let rates = busiest.map(|_| {
            [
                cell(words, "calls_per_minute", edge),
                vec![InlineItem::Muted("/min".into())],
                cell(words, "error_share", edge),
            ]
            .concat()
        });
        PageBlock::Line(
            [
                vec![link("applications", &edge["name"]), InlineItem::Bar(share)],
                rates.unwrap_or_default(),
            ]
            .concat(),
        )
    };
    let mut blocks: Vec<_> = [PageBlock::Heading(title.into())]
        .into_iter()
        .chain(items(edges).iter().take(MAX_NEIGHBOURS).map(line))
        .collect();
    blocks.extend(busiest.is_none().then(|| {
        PageBlock::Line(vec![InlineItem::Muted(
            if edges[0].is_null() {
                words.nothing
            } else {
                words.no_rates
            }
            .into(),
        )])
    }));
    if items(edges).len() > MAX_NEIGHBOURS {
        let all = DataTable::with_cells(
            request,
            title,
            edges,
            labels!(words; name, services, calls_per_minute),
            &name_cell,
        );
        blocks.push(PageBlock::Folded(
            fill(words.more, &[&items(edges).len()]),
            vec![all.into()],
        ));
    }
    PageBlock::Group("card", blocks)
}
