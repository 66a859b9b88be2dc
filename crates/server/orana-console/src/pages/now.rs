//! The first page, with the problems that need an operator, and the results of the search.

use orana_api::configs::ConfigName;
use orana_api::monitor::{GetSeries, StatisticsSource};
use orana_api::overview::{GetOverview, OpenProblem, OpenProblemKind, Overview, Search, SearchHit, SearchHitKind};
use orana_api::services::DEFAULT_NAMESPACE;

use super::{changes, monitor};
use crate::blocks::{PageBlock, PageContent, PageResult};
use crate::cells::{
    InlineItem, application_links, configuration_path, label, number, path_of, short_name, state, text, time,
};
use crate::request::{PageRequest, url};
use crate::tables::{DataTable, RowContent};
use crate::words::{ConsoleWords, fill};

/// For each port, the setting that leads an application to it.
const CLIENT_SETTINGS: [(&str, &str); 3] = [
    ("zookeeper", "dubbo.registry.address=zookeeper://{}"),
    ("nacos", "spring.cloud.nacos.server-addr={}"),
    ("eureka", "eureka.client.service-url.defaultZone=http://{}/eureka"),
];

pub(super) async fn overview(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let now = request.call(&GetOverview::default()).await?;
    let mut page = PageContent::new(words.now);
    let mut top = vec![totals(words, &now)];
    if now.services == 0 {
        top.push(welcome(words, &now));
    }
    page.add(PageBlock::Live("totals", false, top));

    page.heading(words.needs_attention);
    let rows = now.problems.iter().map(|problem| problem_row(request, problem));
    let mut problems = DataTable::new(request, words.needs_attention, rows);
    problems.empty = vec![InlineItem::State("ok", words.all_well.into())];
    page.add(problems);

    // This page must not wait for Prometheus, and an account with patterns has no statistics of everything.
    if !request.context.is_limited {
        let query = GetSeries {
            source: Some(StatisticsSource::Reports),
            ..GetSeries::default()
        };
        if let Some(charts) = monitor::charts(request, &request.call(&query).await?, None) {
            page.add(PageBlock::Group("compact", vec![charts]));
        }
    }

    page.heading(words.last_changes);
    let mut table = changes::table(request, &now.changes);
    table
        .footer
        .push(InlineItem::Action("/centre?tab=changes".into(), words.all_changes, ""));
    page.add(table);
    Ok(page)
}

fn totals(words: &ConsoleWords, now: &Overview) -> PageBlock {
    let figures = [
        (words.services, now.services, "/services"),
        (words.instances, now.instances, "/applications?sort=-instances"),
        (words.applications, now.applications, "/applications"),
        (words.failing_services, now.failing_services, "/services?state=failing"),
    ];
    PageBlock::Figures(
        figures
            .map(|(label, count, target)| (label, number(count as f64), target))
            .into(),
    )
}

fn welcome(words: &ConsoleWords, now: &Overview) -> PageBlock {
    let mut blocks = vec![PageBlock::Line(vec![text(words.welcome)])];
    for (port, setting) in CLIENT_SETTINGS {
        if let Some(address) = now.ports.get(port) {
            blocks.push(PageBlock::Code(fill(setting, &[address]), words.copy));
        }
    }
    PageBlock::Group("card", blocks)
}

fn problem_row(request: &PageRequest<'_>, problem: &OpenProblem) -> RowContent {
    let words = request.words;
    let target = problem_page(problem);
    let action = if problem.kind == OpenProblemKind::Drained && request.may_operate() {
        InlineItem::Post(target.clone(), "bring_back", words.bring_back)
    } else {
        InlineItem::Action(target.clone(), words.details, "")
    };
    row!(words, format!("{} {}", problem.kind, problem.subject);
        subject: InlineItem::Link(target, short_name(&problem.subject)),
        state: state(words, problem.kind),
        details: problem_details(words, problem),
        at: problem.at.map(time),
        actions: action,
    )
}

/// The page on which an operator can solve the problem.
fn problem_page(problem: &OpenProblem) -> String {
    use OpenProblemKind as Kind;
    let subject = &problem.subject;
    match problem.kind {
        Kind::NoProvider | Kind::OnlyDrained | Kind::Blocked => path_of("services", subject),
        Kind::Expired | Kind::HeldBack | Kind::Drained => path_of("addresses", subject),
        Kind::Unreachable | Kind::ReadOnly | Kind::Undecodable => "/centre".to_owned(),
        Kind::Invalid | Kind::NoMatch if problem.namespaces == [DEFAULT_NAMESPACE] => path_of("rules", subject),
        // The list knows the namespace and the group of the rule.
        Kind::Invalid | Kind::NoMatch | Kind::Misplaced => url("/rules", &[("q", subject)]),
    }
}

fn problem_details(words: &ConsoleWords, problem: &OpenProblem) -> Vec<InlineItem> {
    use OpenProblemKind as Kind;
    let count = problem.count.unwrap_or_default();
    let mut details = Vec::from_iter(problem.reason.as_deref().map(text));
    match problem.kind {
        Kind::NoProvider | Kind::OnlyDrained | Kind::Blocked => {
            details.push(text(&fill(words.consumers_ask, &[&count])));
            details.extend(application_links(&problem.called_by));
        }
        Kind::Expired | Kind::HeldBack => details.push(text(&fill(words.registrations_lost, &[&count]))),
        _ => details.extend(problem.by.clone().map(InlineItem::Muted)),
    }
    details
}

pub(super) async fn search(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let searched = request.value("q");
    let in_services = url("/services", &[("q", searched)]);
    if searched.trim().is_empty() {
        return PageContent::redirect(in_services);
    }
    let found = request
        .call(&Search {
            q: searched.to_owned(),
            namespace: None,
        })
        .await?;
    match &found.hits[..] {
        // That page names the nearest service.
        [] => return PageContent::redirect(in_services),
        [only] => return PageContent::redirect(hit_page(only)),
        _ => {}
    }
    let rows = found.hits.iter().map(|hit| {
        row!(words, hit_page(hit);
            id: InlineItem::Link(hit_page(hit), short_name(&hit.id)),
            kind: label(words, hit.kind),
            namespace: &hit.namespace,
            state: hit.state.map(|service| state(words, service)),
            count: hit.count,
        )
    });
    let mut table = DataTable::new(request, words.search, rows);
    table.footer.push(InlineItem::Link(
        in_services,
        format!("{}: {}", words.services, found.services),
    ));
    let mut page = PageContent::new(&format!("{}: {searched}", words.search));
    page.add(table);
    Ok(page)
}

fn hit_page(hit: &SearchHit) -> String {
    let namespace = hit.namespace.as_deref().unwrap_or_default();
    match hit.kind {
        SearchHitKind::Address => path_of("addresses", &hit.id),
        SearchHitKind::Application => url(&path_of("applications", &hit.id), &[("namespace", namespace)]),
        SearchHitKind::Service => path_of("services", &hit.id),
        SearchHitKind::Rule | SearchHitKind::Config => configuration_path(&ConfigName {
            namespace: namespace.to_owned(),
            group: hit.group.clone().unwrap_or_default(),
            key: hit.key.clone().unwrap_or_default(),
        }),
    }
}
