//! One service: instances, consumers, routing, rules, calls and journal.

use orana_api::changes::ListChanges;
use orana_api::configs::ListRules;
use orana_api::explain::{CallExplanation, ExplainCall};
use orana_api::monitor::{Grouping, ListTop};
use orana_api::services::{
    GetService, ListConsumers, ListInstances, RemoveService, Service, ServiceDetails, ServiceKind,
};

use super::{addresses, changes, configurations, intents, monitor, services, test_call};
use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{
    InlineItem, application_link, application_links, link, service_state, short_name, shorten, state, text, time,
};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest, url};
use crate::tables::DataTable;
use crate::words::{ConsoleWords, fill};

/// Providers in the explanation of a call.
const MAX_CANDIDATES: usize = 100;
/// Changes above the journal.
const MAX_CHANGES: u32 = 10;

pub(super) async fn show(request: &PageRequest<'_>, id: &str) -> PageResult {
    let words = request.words;
    let details = request
        .call(&GetService {
            id: id.to_owned(),
            ..GetService::default()
        })
        .await?;
    let service = &details.service;
    let mut page = PageContent::new(&short_name(&service.name));
    if request.action() == "remove" {
        match request
            .call(&RemoveService {
                id: service.id.clone(),
                ..RemoveService::default()
            })
            .await
        {
            Ok(_) => return PageContent::redirect("/services"),
            Err(problem) => page.fail(&problem),
        }
    }
    page.summary = summary(words, service);
    page.add(PageBlock::Live("diagnosis", false, diagnosis(words, &details)));
    let mut tabs = labels!(words; instances, consumers, journal).to_vec();
    if service.kind == ServiceKind::Interface {
        page.actions = intents::buttons(request, "service", &service.id);
        tabs = labels!(words; instances, consumers, explain, rules, calls, journal).to_vec();
        if request.may_operate() {
            tabs.extend(labels!(words; test));
        }
    }
    if request.may_operate() && service.providers == 0 && service.consumers == 0 {
        page.actions.push(InlineItem::Post(
            request.path.to_owned(),
            "remove",
            words.remove_service,
        ));
    }
    match page.tabs(request, &tabs) {
        "consumers" => page.add(consumers(request, service).await?),
        "explain" => add_explanation(request, &mut page, &details).await?,
        "rules" => {
            let query = ListRules {
                service: Some(service.id.clone()),
                ..ListRules::default()
            };
            page.add(configurations::rule_table(request, query).await?);
        }
        "calls" => {
            let scope = ListTop {
                service: Some(service.name.clone()),
                by: Some(Grouping::Method),
                ..ListTop::default()
            };
            monitor::add_statistics(request, &mut page, scope).await?;
        }
        "journal" => add_journal(request, &mut page, service).await?,
        "test" => test_call::add(request, &mut page, &details).await,
        _ => add_instances(request, &mut page, service).await?,
    }
    Ok(page)
}

fn summary(words: &ConsoleWords, service: &Service) -> Vec<InlineItem> {
    let mut items = vec![
        service_state(words, service),
        text(&fill(words.take_calls, &[&service.taking_calls, &service.providers])),
        InlineItem::Muted(format!("· {} / {}", service.namespace, service.group)),
    ];
    for (label, applications) in [
        (words.provided_by, &service.provided_by),
        (words.called_by, &service.called_by),
    ] {
        if !applications.is_empty() {
            items.push(InlineItem::Muted(format!("· {label}")));
            items.extend(application_links(applications));
        }
    }
    items
}

/// Says why consumers get fewer providers than an operator may expect.
fn diagnosis(words: &ConsoleWords, details: &ServiceDetails) -> Vec<PageBlock> {
    let service = &details.service;
    let mut notices = Vec::new();
    if let Some(blocking) = &service.blocked_by {
        let cause = fill(words.blocked_consumers, &[&blocking.rule, &blocking.count]);
        notices.push(notice("down", &format!("{cause} {}", blocking.consumers.join(", "))));
    }
    for entry in &service.ignored {
        let line = vec![
            text(words.ignored),
            text(&shorten(&entry.reason)),
            InlineItem::Muted(shorten(&entry.name)),
        ];
        notices.push(PageBlock::Notice("warn", line));
    }
    if service.taking_calls > 0 {
        if details.mapped_providers > 0 {
            notices.push(notice("idle", words.from_mapping));
        }
        return notices;
    }
    if let Some(departure) = &details.last_departure {
        let cause = vec![
            text(words.last_departure),
            link("addresses", &departure.address),
            state(words, departure.event),
            time(departure.at),
        ];
        notices.push(PageBlock::Notice("down", cause));
    } else if service.providers == 0 {
        notices.push(notice("down", words.never_provided));
    }
    if !details.provided_elsewhere.is_empty() {
        let mut line = vec![text(words.provided_elsewhere)];
        line.extend(
            details
                .provided_elsewhere
                .iter()
                .map(|other| link("services", &other.id)),
        );
        notices.push(PageBlock::Notice("warn", line));
    }
    notices
}

async fn add_instances(request: &PageRequest<'_>, page: &mut PageContent, service: &Service) -> ApiResult<()> {
    let words = request.words;
    let is_interface = service.kind == ServiceKind::Interface;
    if is_interface && !service.rules.is_empty() {
        let routing = InlineItem::Link(url(request.path, &[("tab", "explain")]), words.explain.into());
        page.add(PageBlock::Notice("idle", vec![text(words.has_rules), routing]));
    }
    let query = ListInstances {
        id: service.id.clone(),
        q: request.text("q"),
        sort: request.text("sort"),
        page: request.parsed("page")?,
        ..ListInstances::default()
    };
    let list = request.call(&query).await?;
    let rows = list
        .instances
        .iter()
        .map(|instance| services::instance_row(request, &instance.process, &instance.calls));
    page.add(services::instance_table(request, rows, &list.page));
    let intents: &[_] = if is_interface {
        labels!(words; compare, weight, share, disable, tag)
    } else {
        labels!(words; compare)
    };
    page.add(FormBuilder::selection(request, intents).hidden("service", &service.id));
    Ok(())
}

async fn consumers(request: &PageRequest<'_>, service: &Service) -> ApiResult<DataTable> {
    let words = request.words;
    let query = ListConsumers {
        id: service.id.clone(),
        q: request.text("q"),
        page: request.parsed("page")?,
        ..ListConsumers::default()
    };
    let list = request.call(&query).await?;
    let rows = list.consumers.iter().map(|consumer| {
        let application = consumer.application.as_deref().unwrap_or_default();
        let name = format!("{application}@{}", consumer.address);
        let can_explain = service.kind == ServiceKind::Interface && !application.is_empty();
        let routing = url(request.path, &[("tab", "explain"), ("as", &name)]);
        row!(words, name;
            address: link("addresses", &consumer.address),
            application: application_link(application),
            release: &consumer.release,
            client_version: &consumer.client_version,
            registered_through: consumer.registered_through.to_string(),
            started_at: consumer.started_at.map(time),
            list: consumer.list.map(|list| state(words, list)),
            actions: can_explain.then_some(InlineItem::Action(routing, words.explain, "")),
        )
    });
    Ok(DataTable::new(request, words.consumers, rows).paged(request, &list.page))
}

async fn add_journal(request: &PageRequest<'_>, page: &mut PageContent, service: &Service) -> ApiResult<()> {
    let query = ListChanges {
        q: Some(service.interface.clone()),
        namespace: Some(service.namespace.clone()),
        size: Some(MAX_CHANGES),
        ..ListChanges::default()
    };
    let list = request.call(&query).await?;
    page.heading(request.words.last_changes);
    page.add(changes::table(request, &list.changes));
    page.heading(request.words.instances);
    page.add(addresses::journal(request, &service.interface, Some(service.namespace.clone())).await?);
    Ok(())
}

pub(super) fn method_names(details: &ServiceDetails) -> Vec<String> {
    details.methods.iter().map(|method| method.name.clone()).collect()
}

async fn add_explanation(request: &PageRequest<'_>, page: &mut PageContent, details: &ServiceDetails) -> ApiResult<()> {
    let words = request.words;
    let query = ExplainCall {
        id: details.service.id.clone(),
        consumer: request.text("as"),
        method: request.text("method"),
        ..ExplainCall::default()
    };
    let call = request.call(&query).await?;
    page.add(
        FormBuilder::filter(request, words.explain)
            .text("as", words.seen_by, "")
            .or_showing(&call.consumer)
            .suggesting(details.service.called_by.clone())
            .text("method", words.method, "")
            .suggesting(method_names(details)),
    );
    page.blocks
        .extend(call.no_provider_reason.iter().map(|reason| notice("down", reason)));
    page.blocks.extend(call.notes.iter().map(|note| notice("idle", note)));
    page.add(call_settings(words, &call));
    let stages = call.stages.iter().map(|stage| {
        row!(words, format!("{} {}", stage.name, stage.rule);
            stage: &stage.name,
            before: stage.before,
            after: stage.after,
            rule: &stage.rule,
            removed: &stage.removed,
        )
    });
    page.add(DataTable::new(request, words.stage, stages));
    page.heading(words.providers);
    let candidates = call.candidates.iter().take(MAX_CANDIDATES).map(|candidate| {
        row!(words, candidate.address;
            address: link("addresses", &candidate.address),
            weight: candidate.weight,
            probability: candidate.probability,
        )
    });
    page.add(DataTable::new(request, words.providers, candidates));
    Ok(())
}

/// Each setting of a call with its origin.
fn call_settings(words: &ConsoleWords, call: &CallExplanation) -> PageBlock {
    let setting = |value: String, origin: &str| [text(&value), InlineItem::Muted(format!("({origin})"))];
    let settings = [
        setting(
            format!("{}: {} ms", words.timeout, call.timeout.value),
            &call.timeout.origin,
        ),
        setting(
            format!("{}: {}", words.retries, call.retries.value),
            &call.retries.origin,
        ),
        setting(
            format!("{}: {}", words.balance, call.loadbalance.value),
            &call.loadbalance.origin,
        ),
    ];
    PageBlock::Line(settings.join(&InlineItem::Muted("·".into())))
}
