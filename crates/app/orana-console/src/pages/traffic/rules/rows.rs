//! The list of rules as sentences: one row with a switch for each document, and in it one line for each clause.

use askama::Template;
use orana_api::changes::RuleTemplateKind;
use orana_api::configs::{ConfigName, RuleState, RuleSummary};
use orana_api::rules::{RuleAction, RuleClause, RuleMatch, RuleOverride};
use orana_api::services::Service;
use orana_api::traffic::ServiceTraffic;

use super::sentences::{SharedCalls, clause_sentence, condition_text, share_sentence, shared_calls};
use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;
use crate::ui::{self, short_name};

/// The kinds of documents that have the field `enabled`.
const SWITCHABLE_KINDS: [&str; 3] = ["configurators", "condition-router", "tag-router"];
/// Where Dubbo reads these kinds.
const RULE_GROUP: &str = "dubbo";

/// What the page knows of the services that the rules concern.
#[derive(Clone, Copy)]
pub(crate) struct RuleContext<'a> {
    /// Those that rules may block.
    pub(in crate::pages) services: &'a [Service],
    /// Set on the page of a service, which is then the only one.
    pub(in crate::pages) traffic: Option<&'a ServiceTraffic>,
}

#[derive(Template)]
#[template(path = "traffic/rules/rows.html")]
struct RowsTemplate<'a> {
    request: &'a PageRequest,
    rows: Vec<DocumentRow>,
}

#[derive(Default)]
struct DocumentRow {
    is_blocking: bool,
    is_enabled: bool,
    switch: Option<Link>,
    /// What it concerns, without tags.
    name: Html,
    /// The service or application; absent on the page of that service.
    subject: Option<Link>,
    /// Empty while it is in force.
    state: Html,
    text: Option<Link>,
    lines: Vec<ClauseLine>,
}

struct ClauseLine {
    sentence: Html,
    details: Html,
    /// A form, or else the editor of the text.
    edit: Option<Link>,
    has_form: bool,
}

fn route_form(form: Link, when: &[RuleMatch], then: &[RuleMatch], force: bool) -> Option<Link> {
    match when {
        _ if !then.is_empty() => {
            let form = form.with("template", RuleTemplateKind::Route).with("force", force);
            Some(
                form.with("when", condition_text(when))
                    .with("then", condition_text(then)),
            )
        }
        [hosts] if hosts.key == "host" => {
            let list = if hosts.negated { "allow" } else { "deny" };
            Some(
                form.with("template", RuleTemplateKind::Access)
                    .with(list, hosts.values.join(", ")),
            )
        }
        _ => None,
    }
}

fn override_form(form: Link, set: &RuleOverride) -> Option<Link> {
    let [setting] = &set.settings[..] else {
        return None;
    };
    if set.has_conditions || !set.limited_to.is_empty() {
        return None;
    }
    let template = match (setting.name.as_str(), &set.providers[..]) {
        ("disabled", [address]) => {
            return Some(
                form.with("template", RuleTemplateKind::Disable)
                    .with("address", address),
            );
        }
        ("timeout", []) => RuleTemplateKind::Timeout,
        ("retries", []) => RuleTemplateKind::Retries,
        ("loadbalance", []) => RuleTemplateKind::Balance,
        _ => return None,
    };
    let form = form
        .with("template", template)
        .with(&template.to_string(), &setting.value);
    Some(form.with("method", setting.method.as_deref().unwrap_or_default()))
}

fn with_addresses(form: Link, addresses: &[String]) -> Link {
    addresses
        .iter()
        .fold(form, |form, address| form.and("address", address))
}

/// The form with the values of a clause; `None` if no rule template writes such a clause.
fn form_link(request: &PageRequest, clause: &RuleClause, shared: Option<&SharedCalls<'_>>) -> Option<Link> {
    let (subject, _) = clause.key.rsplit_once('.')?;
    let is_of_service = subject.contains(':');
    let scope = if is_of_service { "service" } else { "application" };
    let form = request.link("/change").with(scope, subject);
    if let Some(shared) = shared {
        let form = form
            .with("template", RuleTemplateKind::Share)
            .with("percent", (shared.share * 100.0).round());
        return Some(match &shared.condition {
            Some(condition) => form.with("where", condition),
            None => with_addresses(form, shared.addresses),
        });
    }
    match &clause.action {
        RuleAction::Route { when, then, force } if is_of_service => route_form(form, when, then, *force),
        RuleAction::Set { set } if is_of_service => override_form(form, set),
        RuleAction::Weights { groups } => {
            let group = groups.iter().min_by_key(|group| group.addresses.len())?;
            let form = form
                .with("template", RuleTemplateKind::Weight)
                .with("weight", group.weight);
            Some(with_addresses(form, &group.addresses))
        }
        RuleAction::Tag { name, addresses } if !addresses.is_empty() => Some(with_addresses(
            form.with("template", RuleTemplateKind::Tag).with("tag", name),
            addresses,
        )),
        _ => None,
    }
}

/// The form of a clause, or else the text of its document. `None` for a rule that is a URL.
pub(crate) fn edit_link(request: &PageRequest, clause: &RuleClause) -> Option<Link> {
    let name = ConfigName {
        namespace: request.namespace.clone(),
        group: RULE_GROUP.to_owned(),
        data_id: clause.key.clone(),
    };
    form_link(request, clause, None).or_else(|| (!clause.key.is_empty()).then(|| Link::config(&name)))
}

impl RuleContext<'_> {
    /// The consumers that a clause leaves without a provider; `None` if it blocks no service.
    fn blocked_consumers(&self, clause: &RuleClause) -> Option<usize> {
        let rules = self.services.iter().filter_map(|service| service.blocked_by.as_ref());
        let own = rules.filter(|rule| {
            let blocking = rule.clause.as_ref();
            blocking.is_some_and(|other| other.key == clause.key && other.action == clause.action)
        });
        own.map(|rule| rule.count).reduce(|sum, count| sum + count)
    }

    fn line(&self, request: &PageRequest, clause: &RuleClause, text: Option<&Link>) -> ClauseLine {
        let shared = match (&clause.action, self.traffic) {
            (RuleAction::Weights { groups }, Some(traffic)) => shared_calls(groups, traffic),
            _ => None,
        };
        let mut details = Vec::new();
        if let Some(count) = self.blocked_consumers(clause) {
            details.push(request.say("rules-leaves-consumers").count(count).html());
        }
        if !clause.enabled {
            details.push(request.say("rules-is-disabled").html());
        }
        if clause.key.is_empty() {
            details.push(request.say("rules-registered-by-client").html());
        }
        details.extend(clause.by.iter().map(Html::text));
        details.extend(clause.at.map(ui::time));
        let form = form_link(request, clause, shared.as_ref()).filter(|_| clause.enabled);
        ClauseLine {
            sentence: match &shared {
                Some(shared) => share_sentence(request, shared),
                None => clause_sentence(request, &clause.action),
            },
            details: Html::join(details, " · "),
            has_form: form.is_some(),
            edit: form.or(text.cloned()).filter(|_| request.may_operate()),
        }
    }

    fn row(&self, request: &PageRequest, rule: &RuleSummary) -> DocumentRow {
        let name = &rule.config.name;
        let is_of_service = rule.subject.contains(':');
        let own_service = self.traffic.and(self.services.first());
        let text = (rule.state != RuleState::Misplaced).then(|| Link::config(name));
        let lines = rule
            .clauses
            .iter()
            .map(|clause| self.line(request, clause, text.as_ref()));
        let mut row = DocumentRow {
            is_blocking: rule.clauses.iter().any(|one| self.blocked_consumers(one).is_some()),
            is_enabled: rule.state != RuleState::Disabled,
            name: subject_name(request, &name.data_id),
            lines: lines.collect(),
            ..DocumentRow::default()
        };
        if own_service.is_none() || !is_of_service {
            let section = if is_of_service { "/services" } else { "/applications" };
            row.subject = Some(request.link(section).segment(&rule.subject));
        }
        if !matches!(rule.state, RuleState::Active | RuleState::Disabled) {
            row.state = ui::state(ui::Level::Warn, request.label("rules-state", rule.state));
        }
        let has_switch = !matches!(rule.state, RuleState::Invalid | RuleState::Misplaced);
        if has_switch && request.may_operate() && SWITCHABLE_KINDS.contains(&rule.kind.as_str()) {
            let switch = request.link("/rules").segment(&name.data_id).segment("switch");
            let switch = switch.with("service", own_service.map_or("", |service| service.id.as_str()));
            row.switch = Some(switch.with("enabled", !row.is_enabled));
        }
        row.text = text;
        row
    }
}

/// Such as "Routes of StockService". `key` is that of a document.
pub(super) fn subject_name(request: &PageRequest, key: &str) -> Html {
    let (subject, kind) = key.rsplit_once('.').unwrap_or_default();
    let kind = if SWITCHABLE_KINDS.contains(&kind) {
        kind
    } else {
        "other"
    };
    request
        .label("rules-kind", kind)
        .with("name", short_name(subject))
        .html()
}

/// `<ul class="list rules">`; empty without rules.
pub(crate) fn rule_rows(request: &PageRequest, rules: &[RuleSummary], context: RuleContext<'_>) -> Html {
    let mut rows: Vec<DocumentRow> = rules.iter().map(|rule| context.row(request, rule)).collect();
    for clause in context.traffic.iter().flat_map(|traffic| &traffic.url_rules) {
        rows.push(DocumentRow {
            is_blocking: context.blocked_consumers(clause).is_some(),
            lines: vec![context.line(request, clause, None)],
            ..DocumentRow::default()
        });
    }
    if rows.is_empty() {
        return Html::default();
    }
    rows.sort_by_key(|row| !row.is_blocking);
    Html::of(&RowsTemplate { request, rows })
}
