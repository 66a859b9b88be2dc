//! The list of applications, and one application between its callers and the applications that it calls.

use orana_api::applications::{
    ApplicationDetails, ApplicationGraph, GetApplication, GetApplicationGraph, ListApplications, Neighbour,
};
use orana_api::configs::ListRules;
use orana_api::monitor::ListTop;
use orana_api::services::{DEFAULT_NAMESPACE, ListServices};

use super::{addresses, configurations, intents, monitor, services};
use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::cells::{Cell, InlineItem, link, path_of, text};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::DataTable;
use crate::words::fill;

const MAX_NEIGHBOURS: usize = 12;
/// Dubbo versions above the list.
const MAX_RELEASES: usize = 20;

pub(super) async fn list(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let query = ListApplications {
        namespace: request.text("namespace"),
        q: request.text("q"),
        sort: request.text("sort"),
        page: request.parsed("page")?,
        size: request.parsed("size")?,
        format: None,
    };
    let list = request.call(&query).await?;
    let mut page = PageContent::new(words.applications);
    page.summary.push(InlineItem::Muted(words.releases.into()));
    for release in list.releases.iter().take(MAX_RELEASES) {
        let filtered = request.with(&[("q", release), ("page", "")]);
        page.summary.push(InlineItem::Link(filtered, release.clone()));
    }
    page.add(
        FormBuilder::filter(request, words.filter)
            .text("q", words.q, "shop, 2.7")
            .text("namespace", words.namespace, ""),
    );
    let rows = list.applications.iter().map(|application| {
        let target = url(
            &path_of("applications", &application.name),
            &[("namespace", &application.namespace)],
        );
        row!(words, target;
            name: InlineItem::Link(target.clone(), application.name.clone()),
            namespace: &application.namespace,
            instances: application.instances,
            services_provided: application.services_provided,
            services_called: application.services_called,
            releases: &application.releases,
            calls_per_minute: application.calls.calls_per_minute,
            error_share: application.calls.error_share,
        )
    });
    let table = DataTable::new(request, words.applications, rows);
    page.add(table.paged(request, &list.page).sorted(request));
    Ok(page)
}

/// Shows the application in the namespace of the URL, or else in all.
pub(super) async fn show(request: &PageRequest<'_>, name: &str) -> PageResult {
    let words = request.words;
    let namespace = request.text("namespace");
    let mut query = GetApplication {
        name: name.to_owned(),
        namespace: namespace.clone(),
        ..GetApplication::default()
    };
    if matches!(request.value("tab"), "" | "instances") {
        query.sort = request.text("sort");
        query.page = request.parsed("page")?;
    }
    let application = request.call(&query).await?;
    let name = &application.name;
    let graph = GetApplicationGraph {
        name: name.clone(),
        namespace: namespace.clone(),
    };
    let graph = request.call(&graph).await?;

    let mut page = PageContent::new(name);
    if !application.releases.is_empty() {
        page.summary
            .push(text(&format!("Dubbo {}", application.releases.join(", "))));
    }
    if application.namespaces != [DEFAULT_NAMESPACE] {
        let namespaces = format!("{}: {}", words.namespace, application.namespaces.join(", "));
        page.summary.push(InlineItem::Muted(namespaces));
    }
    page.actions = intents::buttons(request, "application", name);
    page.add(graph_block(request, &application, &graph));
    match page.tabs(request, labels!(words; instances, services, rules, calls, journal)) {
        "services" => {
            let query = ListServices {
                app: Some(name.clone()),
                namespace,
                sort: request.text("sort"),
                page: request.parsed("page")?,
                ..ListServices::default()
            };
            page.add(services::table(request, &request.call(&query).await?));
        }
        "rules" => {
            let query = ListRules {
                application: Some(name.clone()),
                namespace,
                ..ListRules::default()
            };
            page.add(configurations::rule_table(request, query).await?);
        }
        "calls" => {
            let scope = ListTop {
                application: Some(name.clone()),
                ..ListTop::default()
            };
            monitor::add_statistics(request, &mut page, scope).await?;
        }
        "journal" => {
            let subject = format!("{name},{}", application.provides.join(","));
            page.add(addresses::journal(request, &subject, request.text("namespace")).await?);
        }
        _ => {
            let instances = application.instances.iter();
            let rows = instances.map(|instance| services::instance_row(request, &instance.process, &instance.calls));
            page.add(services::instance_table(request, rows, &application.page));
            let form = FormBuilder::selection(request, labels!(words; compare, weight, share, disable, tag));
            page.add(
                form.hidden("application", name)
                    .hidden("namespace", request.value("namespace")),
            );
        }
    }
    Ok(page)
}

fn graph_block(request: &PageRequest<'_>, application: &ApplicationDetails, graph: &ApplicationGraph) -> PageBlock {
    let words = request.words;
    let mut centre = vec![PageBlock::Heading(application.name.clone())];
    for (label, count) in [
        (words.instances, application.page.total),
        (words.services_provided, application.provides.len()),
        (words.services_called, application.calls.len()),
    ] {
        centre.push(PageBlock::Line(vec![
            InlineItem::Muted(label.into()),
            text(&count.to_string()),
        ]));
    }
    let sides = vec![
        neighbours(request, words.callers, &graph.callers),
        PageBlock::Group("card", centre),
        neighbours(request, words.called, &graph.called),
    ];
    PageBlock::Live("graph", false, vec![PageBlock::Group("graph", sides)])
}

/// The busiest neighbour comes first.
fn neighbours(request: &PageRequest<'_>, title: &'static str, neighbours: &[Neighbour]) -> PageBlock {
    let words = request.words;
    let most_calls = neighbours.first().and_then(|busiest| busiest.calls.calls);
    let mut blocks = vec![PageBlock::Heading(title.into())];
    for Neighbour { name, calls, .. } in neighbours.iter().take(MAX_NEIGHBOURS) {
        let mut line = vec![link("applications", name)];
        if let Some(most) = most_calls {
            line.push(InlineItem::Bar(
                calls.calls.unwrap_or_default() as f64 / most.max(1) as f64,
            ));
            line.extend(Cell::from(calls.calls_per_minute).into_items("calls_per_minute"));
            line.push(InlineItem::Muted("/min".into()));
            line.extend(Cell::from(calls.error_share).into_items("error_share"));
        } else {
            line.push(InlineItem::Bar(1.0));
        }
        blocks.push(PageBlock::Line(line));
    }
    if most_calls.is_none() {
        let remark = if neighbours.is_empty() {
            words.nothing
        } else {
            words.no_rates
        };
        blocks.push(PageBlock::Line(vec![InlineItem::Muted(remark.into())]));
    }
    if neighbours.len() > MAX_NEIGHBOURS {
        let rows = neighbours.iter().map(|neighbour| {
            row!(words, neighbour.name;
                name: link("applications", &neighbour.name),
                services: neighbour.services,
                calls_per_minute: neighbour.calls.calls_per_minute,
            )
        });
        let all = DataTable::new(request, title, rows);
        blocks.push(PageBlock::Folded(
            fill(words.more, &[&neighbours.len()]),
            vec![all.into()],
        ));
    }
    PageBlock::Group("card", blocks)
}
