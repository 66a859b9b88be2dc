//! The small tabs of a service: calls, methods and event log.

use askama::Template;
use orana_api::Side;
use orana_api::changes::{ListAudit, RuleTemplateKind};
use orana_api::events::ListEvents;
use orana_api::monitor::{CallStatistics, GetSeries, Grouping, ListTop};
use orana_api::services::{Service, ServiceDetails, ServiceMethod};

use super::links::{instance_link, rule_template_link};
use crate::html::Html;
use crate::link::Link;
use crate::pages::configs::changes;
use crate::pages::diagnostics::events;
use crate::pages::traffic::monitor;
use crate::request::{ApiResult, PageRequest};
use crate::ui;

const MAX_CHANGES: u32 = 10;
const MAX_TOP_ROWS: u32 = 20;

#[derive(Template)]
#[template(path = "diagnostics/services/calls.html")]
struct CallsTemplate<'a> {
    request: &'a PageRequest,
    charts: Html,
    monitor: Link,
    tables: Vec<CallTable>,
}

struct CallTable {
    heading: Html,
    rows: Vec<CallRow>,
}

struct CallRow {
    name: Html,
    calls: CallStatistics,
}

#[derive(Template)]
#[template(path = "diagnostics/services/methods.html")]
struct MethodsTemplate<'a> {
    request: &'a PageRequest,
    rows: Vec<MethodRow<'a>>,
}

struct MethodRow<'a> {
    name: &'a str,
    /// The types without their packages; a dash if they are not known.
    parameters: String,
    result: String,
    test: Link,
    timeout: Link,
    routing: Link,
}

#[derive(Template)]
#[template(path = "diagnostics/services/events.html")]
struct EventsTemplate<'a> {
    request: &'a PageRequest,
    timeline: Option<Html>,
    changes: Option<Html>,
}

pub(super) async fn calls(request: &PageRequest, service: &Service) -> ApiResult<Html> {
    let series = GetSeries {
        namespace: Some(service.namespace.clone()),
        service: Some(service.name.clone()),
        ..GetSeries::default()
    };
    let series = request.call(&series).await?;
    let monitor = request.link("/monitor").with("service", &service.name);
    let mut tables = Vec::new();
    for (by, side) in [(Grouping::Method, None), (Grouping::Application, Some(Side::Consumer))] {
        let query = ListTop {
            namespace: Some(service.namespace.clone()),
            service: Some(service.name.clone()),
            by: Some(by),
            side,
            size: Some(MAX_TOP_ROWS),
            ..ListTop::default()
        };
        let mut rows = Vec::new();
        for row in request.call(&query).await?.rows {
            let name = match row.method.as_deref() {
                Some(method) => ui::link(monitor.clone().with("method", method), method),
                None => ui::link(request.link("/applications").segment(&row.name), &row.name),
            };
            rows.push(CallRow { name, calls: row.calls });
        }
        let heading = request.label("services-calls-by", by).html();
        tables.push(CallTable { heading, rows });
    }
    tables.retain(|table| !table.rows.is_empty());
    Ok(Html::of(&CallsTemplate {
        request,
        charts: monitor::call_charts(request, &series),
        monitor,
        tables,
    }))
}

/// `java.util.List<com.shop.Item>` becomes `List<Item>`.
fn short_type(name: &str) -> String {
    let parts = name.split_inclusive(['<', ',', ' ']);
    parts.filter_map(|part| part.rsplit('.').next()).collect()
}

fn method_row<'a>(request: &PageRequest, service: &Service, method: &'a ServiceMethod) -> MethodRow<'a> {
    let name = method.name.as_str();
    let types = method.types.as_ref().map(|types| {
        let types = Vec::from_iter(types.iter().map(|name| short_type(name)));
        format!("({})", types.join(", "))
    });
    let form = rule_template_link(request, service);
    MethodRow {
        name,
        parameters: types.unwrap_or_else(|| "–".to_owned()),
        result: short_type(method.returns.as_deref().unwrap_or("–")),
        test: instance_link(service, "test").with("method", name),
        timeout: form.with("template", RuleTemplateKind::Timeout).with("method", name),
        routing: Link::service(&service.id).segment("routing").with("method", name),
    }
}

pub(super) fn methods(request: &PageRequest, details: &ServiceDetails) -> Html {
    let methods = details.methods.iter();
    let rows = methods.map(|method| method_row(request, &details.service, method));
    Html::of(&MethodsTemplate {
        request,
        rows: rows.collect(),
    })
}

pub(super) async fn events(request: &PageRequest, service: &Service) -> ApiResult<Html> {
    let events = ListEvents {
        subject: Some(service.interface.clone()),
        namespace: Some(service.namespace.clone()),
        ..ListEvents::default()
    };
    let entries = request.call(&events).await?.entries;
    let edits = ListAudit {
        q: Some(service.interface.clone()),
        namespace: Some(service.namespace.clone()),
        // Each deployment rewrites the metadata of the interface.
        routine: Some(false),
        configs: Some(true),
        size: Some(MAX_CHANGES),
        ..ListAudit::default()
    };
    let edits = request.call(&edits).await?.entries;
    Ok(Html::of(&EventsTemplate {
        request,
        timeline: (!entries.is_empty()).then(|| events::timeline(request, &entries)),
        changes: (!edits.is_empty()).then(|| changes::list(request, &edits)),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_lose_their_packages() {
        let name = "java.util.Map<java.lang.String,com.shop.Item[]>";
        assert_eq!(short_type(name), "Map<String,Item[]>");
    }
}
