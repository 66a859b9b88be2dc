//! The list of services, and the tables of services and instances that other pages share.

use orana_api::monitor::CallStatistics;
use orana_api::processes::{InstanceState, Process};
use orana_api::services::{ListServices, Service, ServiceList};
use orana_api::{Page, Side};

use crate::blocks::{PageContent, PageResult};
use crate::cells::{
    Cell, InlineItem, application_link, application_links, health, link, path_of, service_state, short_name, text, time,
};
use crate::forms::FormBuilder;
use crate::request::{PageRequest, url};
use crate::tables::{DataTable, RowContent};
use crate::words::{ConsoleWords, fill};

/// The parameters of the list that an export keeps.
const FILTERS: [&str; 7] = ["q", "state", "namespace", "group", "dubbo_group", "app", "sort"];

pub(super) async fn list(request: &PageRequest<'_>) -> PageResult {
    let words = request.words;
    let query = ListServices {
        namespace: request.text("namespace"),
        group: request.text("group"),
        dubbo_group: request.text("dubbo_group"),
        app: request.text("app"),
        state: request.term("state")?,
        q: request.text("q"),
        sort: request.text("sort"),
        page: request.parsed("page")?,
        size: request.parsed("size")?,
        format: None,
    };
    let list = request.call(&query).await?;
    let mut page = PageContent::new(words.services);
    let mut states = vec![("", words.any), ("failing", words.failing_services)];
    states.extend(labels!(words; ok, degraded, blocked, no_provider, no_consumer, only_drained, unused));
    states.extend(labels!(words; under_rule, several_versions));
    page.add(
        FormBuilder::filter(request, words.filter)
            .text("q", words.q, "")
            .select("state", words.state, &states)
            .text("namespace", words.namespace, "")
            .text("group", words.group, "")
            .text("dubbo_group", words.dubbo_group, "")
            .text("app", words.app, ""),
    );
    let mut services = table(request, &list)
        .selecting("service")
        .exporting(request, "/v1/services", &FILTERS);
    if let Some(count @ 1..) = list.without_filters {
        let unfiltered = url("/services", &[("q", request.value("q"))]);
        services
            .empty
            .push(InlineItem::Link(unfiltered, fill(words.without_filters, &[&count])));
    } else if let Some(nearest) = &list.nearest {
        services.empty.extend([text(words.nearest), link("services", nearest)]);
    }
    page.add(services);
    page.add(FormBuilder::selection(
        request,
        labels!(words; weight, timeout, retries, balance),
    ));
    Ok(page)
}

pub(super) fn table(request: &PageRequest<'_>, list: &ServiceList) -> DataTable {
    let words = request.words;
    let rows = list.services.iter().map(|service| service_row(words, service));
    DataTable::new(request, words.services, rows)
        .paged(request, &list.page)
        .sorted(request)
}

fn service_row(words: &ConsoleWords, service: &Service) -> RowContent {
    let path = path_of("services", &service.id);
    let providers = if service.taking_calls == service.providers {
        Cell::from(service.providers)
    } else {
        Cell::from(format!("{} / {}", service.taking_calls, service.providers))
    };
    let rules = match service.rules.len() {
        0 => None,
        count => Some(InlineItem::Link(format!("{path}?tab=rules"), count.to_string())),
    };
    row!(words, service.id;
        id: InlineItem::Link(path, short_name(&service.name)),
        namespace: &service.namespace,
        group: &service.group,
        state: service_state(words, service),
        providers: providers,
        provided_by: application_links(&service.provided_by),
        consumers: service.consumers,
        called_by: application_links(&service.called_by),
        calls_per_minute: service.calls.calls_per_minute,
        error_share: service.calls.error_share,
        average_ms: service.calls.average_ms,
        rules: rules,
    )
}

pub(super) fn instance_table(
    request: &PageRequest<'_>,
    rows: impl Iterator<Item = RowContent>,
    page: &Page,
) -> DataTable {
    DataTable::new(request, request.words.instances, rows)
        .paged(request, page)
        .sorted(request)
        .selecting("addresses")
}

pub(super) fn instance_row(request: &PageRequest<'_>, process: &Process, calls: &CallStatistics) -> RowContent {
    let words = request.words;
    let action = if process.state == InstanceState::Drained {
        words.bring_back
    } else {
        words.drain
    };
    let may_drain = request.may_operate() && process.side == Side::Provider;
    row!(words, process.address;
        address: link("addresses", &process.address),
        state: health(words, process),
        application: application_link(&process.application),
        build: &process.build,
        release: &process.release,
        started_at: time(process.started_at),
        weight: process.weight,
        zone: &process.zone,
        tag: &process.tag,
        calls_per_minute: calls.calls_per_minute,
        error_share: calls.error_share,
        slowest_ms: calls.slowest_ms,
        actions: may_drain.then(|| InlineItem::Action(path_of("addresses", &process.address), action, "d")),
    )
}
