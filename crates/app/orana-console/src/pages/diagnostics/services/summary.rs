//! The first tab of a service: callers and callees, its instances with their shares, and its rules.

use askama::Template;
use orana_api::Message;
use orana_api::configs::{ListRules, RuleState};
use orana_api::findings::Finding;
use orana_api::processes::{InstanceState, ServiceInstance};
use orana_api::services::{ListInstances, Service, ServiceKind};
use orana_api::traffic::{GetTraffic, InstanceShare, ServiceTraffic, WeightCause};

use super::graph;
use super::links::{instance_link, rule_template_link};
use crate::html::Html;
use crate::link::Link;
use crate::pages::sites::policy;
use crate::pages::traffic::rules::{RuleContext, rule_rows};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level, mark_if_provisional};

/// The parameters that have a column until the user chooses others.
const USUAL_COLUMNS: usize = 2;
/// A shorter list needs no filter.
const MIN_FILTERED: usize = 12;

#[derive(Template)]
#[template(path = "diagnostics/services/summary.html")]
struct SummaryTemplate<'a> {
    request: &'a PageRequest,
    service: &'a Service,
    page: Link,
    graph: Html,
    columns: Vec<&'a str>,
    column_choices: Vec<ColumnChoice<'a>>,
    has_filter: bool,
    has_reports: bool,
    is_interface: bool,
    rows: Vec<InstanceRow<'a>>,
    share_conditions: &'a [Message],
    cautions: &'a [Finding],
    pager: Html,
    sites: Html,
    rules: Html,
}

#[derive(Template)]
#[template(path = "diagnostics/services/rules.html")]
struct RulesTemplate<'a> {
    request: &'a PageRequest,
    active: usize,
    rows: Html,
    new_rule: Link,
}

struct ColumnChoice<'a> {
    name: &'a str,
    link: Link,
    is_shown: bool,
}

struct InstanceRow<'a> {
    instance: &'a ServiceInstance,
    link: Link,
    state: Html,
    values: Vec<ParameterCell<'a>>,
    weight: Html,
    share: f64,
    /// The review of its drain, or of the end of that.
    action: Link,
    action_label: Html,
}

struct ParameterCell<'a> {
    name: &'a str,
    value: &'a str,
}

fn instance_level(state: InstanceState) -> Level {
    match state {
        InstanceState::Up => Level::Ok,
        InstanceState::Starting | InstanceState::Drained | InstanceState::Terminating => Level::Info,
        InstanceState::Suspect => Level::Warn,
        InstanceState::Unhealthy => Level::Down,
        InstanceState::Disabled => Level::Idle,
    }
}

/// The registered weight, and the one that consumers use if that differs.
fn weight(request: &PageRequest, registered: f64, share: Option<&InstanceShare>) -> Html {
    match share.and_then(|share| Some((share.weight, share.cause?))) {
        Some((effective, WeightCause::Rule)) if effective == registered => {
            request.say("services-weight-of-rule").count(effective).html()
        }
        Some((effective, cause)) => {
            let sentence = request.label("services-weight", cause).number("registered", registered);
            sentence.number("effective", effective).html()
        }
        None => Html::text(ui::number(registered)),
    }
}

fn row<'a>(
    request: &PageRequest,
    service: &Service,
    instance: &'a ServiceInstance,
    traffic: &ServiceTraffic,
    columns: &[&'a str],
) -> InstanceRow<'a> {
    let process = &instance.process;
    let share = traffic.shares.iter().find(|share| share.address == process.address);
    let action = match process.state {
        InstanceState::Drained => "undrain",
        _ => "drain",
    };
    let review = request.link("/addresses").segment(action);
    let cell = |name: &&'a str| ParameterCell {
        name,
        value: instance.parameters.get(*name).map_or("–", String::as_str),
    };
    let state = ui::state(
        instance_level(process.state),
        request.label("services-instance", process.state),
    );
    InstanceRow {
        instance,
        link: instance_link(service, &process.address),
        state: mark_if_provisional(request, process, state),
        values: columns.iter().map(cell).collect(),
        weight: weight(request, process.weight.unwrap_or_default(), share),
        share: share.map_or(0.0, |share| share.share),
        action: review
            .with("address", &process.address)
            .with("next", Link::service(&service.id)),
        action_label: request.label("services", action).html(),
    }
}

/// The parameter `columns` has their names, with commas between them; one comma stands for none.
fn columns<'a>(request: &'a PageRequest, traffic: &'a ServiceTraffic) -> Vec<&'a str> {
    let names = traffic.parameters.iter().map(|parameter| parameter.name.as_str());
    match request.value("columns") {
        "" => names.take(USUAL_COLUMNS).collect(),
        chosen => names.filter(|name| chosen.split(',').any(|one| one == *name)).collect(),
    }
}

fn column_choices<'a>(request: &PageRequest, traffic: &'a ServiceTraffic, shown: &[&str]) -> Vec<ColumnChoice<'a>> {
    let mut choices = Vec::new();
    for parameter in &traffic.parameters {
        let name = parameter.name.as_str();
        let is_shown = shown.contains(&name);
        let mut next: Vec<&str> = shown.iter().copied().filter(|other| *other != name).collect();
        if !is_shown {
            next.push(name);
        }
        choices.push(ColumnChoice {
            name,
            link: request.here().with("columns", format!("{},", next.join(","))),
            is_shown,
        });
    }
    choices
}

pub(crate) async fn read_traffic(request: &PageRequest, service: &Service) -> ApiResult<ServiceTraffic> {
    let query = GetTraffic {
        id: service.id.clone(),
        ..GetTraffic::default()
    };
    request.call(&query).await
}

/// The card with the rules of a Dubbo service.
pub(crate) async fn rules_card(request: &PageRequest, service: &Service, traffic: &ServiceTraffic) -> ApiResult<Html> {
    let query = ListRules {
        service: Some(service.id.clone()),
        namespace: Some(service.namespace.clone()),
        ..ListRules::default()
    };
    let list = request.call(&query).await?;
    let context = RuleContext {
        services: std::slice::from_ref(service),
        traffic: Some(traffic),
    };
    let active = list.rules.iter().filter(|rule| rule.state == RuleState::Active);
    let clauses = active.flat_map(|rule| &rule.clauses).chain(&traffic.url_rules);
    Ok(Html::of(&RulesTemplate {
        request,
        active: clauses.filter(|clause| clause.enabled).count(),
        rows: rule_rows(request, &list.rules, context),
        new_rule: rule_template_link(request, service),
    }))
}

pub(super) async fn show(request: &PageRequest, service: &Service) -> ApiResult<Html> {
    let query = ListInstances {
        id: service.id.clone(),
        q: request.text("q"),
        sort: request.text("sort"),
        page: request.parsed("page")?,
        ..ListInstances::default()
    };
    let list = request.call(&query).await?;
    let traffic = read_traffic(request, service).await?;
    let is_interface = service.kind == ServiceKind::Interface;
    let mut rules = Html::default();
    if is_interface {
        rules = rules_card(request, service, &traffic).await?;
    }
    let sites = policy::card(request, service).await?;
    let columns = columns(request, &traffic);
    let instances = list.instances.iter();
    let rows = Vec::from_iter(instances.map(|instance| row(request, service, instance, &traffic, &columns)));
    Ok(Html::of(&SummaryTemplate {
        request,
        service,
        page: Link::service(&service.id),
        graph: graph::show(request, service, &traffic),
        column_choices: column_choices(request, &traffic, &columns),
        columns,
        has_filter: service.providers >= MIN_FILTERED || query.q.is_some(),
        has_reports: list.instances.iter().any(|instance| instance.calls.calls.is_some()),
        is_interface,
        rows,
        share_conditions: &traffic.share_conditions,
        cautions: &traffic.cautions,
        pager: request.pager(&list.page),
        sites,
        rules,
    }))
}
