//! The card of problems: what is wrong, its cause, and the page on which to go on.

use std::collections::BTreeMap;

use askama::Template;
use orana_api::clients::ClientDetails;
use orana_api::findings::{AffectedService, Finding, ReportedFinding, Subject};

use crate::html::Html;
use crate::link::Link;
use crate::pages::diagnostics::clients;
use crate::pages::traffic::rules;
use crate::request::PageRequest;
use crate::ui::{self, Level, short_name};

const MAX_SHOWN_SERVICES: usize = 9;
const MAX_SHOWN_OF_A_KIND: usize = 12;

#[derive(Template)]
#[template(path = "diagnostics/overview/problems.html")]
struct ProblemsTemplate<'a> {
    request: &'a PageRequest,
    open: Vec<ProblemRow<'a>>,
    muted: Vec<ProblemRow<'a>>,
    /// The number of open problems without a row.
    hidden: usize,
}

struct ProblemRow<'a> {
    problem: &'a ReportedFinding,
    level: Level,
    statement: Html,
    details: Html,
    destination: Destination,
    /// The review that undoes the rule which has caused the problem.
    undo: Option<Link>,
}

/// The page on which an operator goes on.
struct Destination {
    icon: &'static str,
    link: Link,
    label: Html,
}

/// The card with these problems, the worst one first and the muted ones folded. Empty if there are none.
pub(in crate::pages) fn card<'a>(
    request: &'a PageRequest,
    problems: impl Iterator<Item = &'a ReportedFinding>,
) -> Html {
    render_card(request, problems, |problem| ProblemRow::new(request, problem))
}

/// Like [`card`], for the page of the affected client. There, the next step is to open what the client probably meant.
pub(in crate::pages) fn card_of_client(request: &PageRequest, details: &ClientDetails) -> Html {
    render_card(request, details.problems.iter(), |problem| {
        let mut row = ProblemRow::new(request, problem);
        let mut near_matches = details.uses.iter().filter_map(|used| used.near_match.as_ref());
        if let Some(meant) = near_matches.find(|meant| meant.differences == problem.causes) {
            row.destination.label = request.say("clients-open").with("name", short_name(&meant.name)).html();
            row.destination.link = clients::near_match_page(meant);
        }
        row
    })
}

fn render_card<'a>(
    request: &'a PageRequest,
    problems: impl Iterator<Item = &'a ReportedFinding>,
    describe: impl Fn(&'a ReportedFinding) -> ProblemRow<'a>,
) -> Html {
    let (muted, mut open): (Vec<_>, Vec<_>) = problems.partition(|problem| problem.mute.is_some());
    let hidden = keep_first_of_each_kind(&mut open);
    let [muted, mut open] = [muted, open].map(|list| Vec::from_iter(list.into_iter().map(&describe)));
    open.sort_by_key(|row| row.level);
    if open.is_empty() && muted.is_empty() {
        return Html::default();
    }
    Html::of(&ProblemsTemplate {
        request,
        open,
        muted,
        hidden,
    })
}

/// Returns the number of the removed problems.
pub(super) fn keep_first_of_each_kind(problems: &mut Vec<&ReportedFinding>) -> usize {
    let mut counts = BTreeMap::new();
    let is_surplus = |problem: &mut &ReportedFinding| {
        let count = counts.entry(problem.kind()).or_insert(0);
        *count += 1;
        *count > MAX_SHOWN_OF_A_KIND
    };
    problems.extract_if(.., is_surplus).count()
}

impl ProblemsTemplate<'_> {
    fn shown_services<'r>(&self, row: &ProblemRow<'r>) -> &'r [AffectedService] {
        match &row.problem.finding {
            Finding::InstancesLost { services, .. } => &services[..services.len().min(MAX_SHOWN_SERVICES)],
            _ => &[],
        }
    }

    /// The badges of the namespaces of a problem, unless the page is about the only one.
    fn namespaces(&self, row: &ProblemRow<'_>) -> Html {
        let namespaces = &row.problem.namespaces;
        let others = namespaces
            .iter()
            .filter(|id| **id != self.request.namespace || super::covers_all(self.request));
        Html::join(others.map(|id| self.request.namespace_badge(id)), " ")
    }

    fn events(&self, row: &ProblemRow<'_>, service: &AffectedService) -> Link {
        page_in_namespace(self.request, row.problem, "/events").with("q", &service.id)
    }

    fn may_mute(&self, row: &ProblemRow<'_>) -> bool {
        let namespace = row.problem.namespaces.first();
        namespace.map_or(self.request.may_operate(), |id| self.request.may_operate_in(id))
    }

    fn level(&self, service: &AffectedService) -> Level {
        if service.serving == 0 { Level::Down } else { Level::Warn }
    }

    fn health(&self, service: &AffectedService) -> Html {
        ui::health(&[(Level::Ok, service.serving), (Level::Down, service.lost)])
    }

    fn dialog(&self, row: &ProblemRow<'_>, action: &str) -> Link {
        let problems = page_in_namespace(self.request, row.problem, "/problems");
        problems.segment(&row.problem.id).segment(action)
    }

    fn manual_hint(&self, row: &ProblemRow<'_>) -> Html {
        self.request.manual_for_problem(row.problem.kind())
    }

    fn mute_note(&self, row: &ProblemRow<'_>) -> Html {
        let Some(mute) = &row.problem.mute else {
            return Html::default();
        };
        let note = match mute.until {
            Some(until) => self.request.say("mute-by").markup("until", ui::time(until)),
            None => self.request.say("retire-by"),
        };
        let parts = [note.with("user", &mute.by).html()];
        Html::join(parts.into_iter().chain(mute.reason.iter().map(Html::text)), " · ")
    }
}

impl<'a> ProblemRow<'a> {
    fn new(request: &PageRequest, problem: &'a ReportedFinding) -> ProblemRow<'a> {
        let mut row = ProblemRow {
            problem,
            level: problem.severity.into(),
            statement: request.statement(&problem.finding),
            details: request.finding_details(problem),
            destination: destination(request, problem),
            undo: None,
        };
        if let Finding::Blocked { blocked_by, .. } = &problem.finding {
            row.details = rules::blocking_cause(request, blocked_by);
            let changes = page_in_namespace(request, problem, "/changes");
            let change = blocked_by.change.as_ref();
            row.undo = change.map(|id| changes.segment(id).segment("undo").with("next", request.here()));
        }
        row
    }
}

fn page_in_namespace(request: &PageRequest, problem: &ReportedFinding, path: &str) -> Link {
    Link::new(path).in_namespace(problem.namespaces.first().unwrap_or(&request.namespace))
}

/// Whether a service has been removed, or has crashed without consumers and soon will be. Its events remain.
fn is_lost(problem: &ReportedFinding) -> bool {
    matches!(problem.finding, Finding::NoProvider { is_removed, consumers, .. }
        if is_removed || (consumers == 0 && problem.crashed_instances().is_some()))
}

fn destination(request: &PageRequest, problem: &ReportedFinding) -> Destination {
    let page = |path| page_in_namespace(request, problem, path);
    let search = |path| page(path).with("q", &problem.subject);
    let client = || problem.clients.iter().take(1).fold(page("/clients"), Link::segment);
    let (icon, action, link) = match (&problem.finding, problem.finding.subject()) {
        _ if is_lost(problem) => ("block", "events", search("/events")),
        (Finding::InstancesLost { .. }, _) => ("server", "events", page("/events").with("problems", true)),
        (Finding::Blocked { service, .. }, _) => ("block", "rule", Link::service(service)),
        (Finding::ErrorJump { service, .. }, _) => (
            "rise",
            "calls",
            page("/monitor").with("service", service).with("by", "method"),
        ),
        (Finding::UnresolvedSubscription { .. } | Finding::ConfigNotFound { .. } | Finding::StaleClient { .. }, _) => {
            ("clients", "client", client())
        }
        (Finding::AddressConflict { .. }, _) => ("clients", "client", search("/clients")),
        (Finding::ClientReconnecting { .. }, _) => ("clients", "events", search("/events")),
        (Finding::StrayNamespace { name, .. }, _) => ("alert", "services", Link::new("/services").in_namespace(name)),
        (Finding::CanaryRelease { config }, _) => ("canary", "release", Link::config(config).segment("rollout")),
        (
            Finding::RolloutPaused { config }
            | Finding::RolloutRolledBack { config }
            | Finding::CanaryNotRecovered { config, .. },
            _,
        ) => ("canary", "rollout", Link::config(config).segment("rollout")),
        (Finding::WebhookFailing { .. }, _) => ("alert", "webhooks", page("/webhooks")),
        (Finding::NoAdministrator { .. }, _) => ("key", "setup", Link::new("/setup").with("next", request.here())),
        (_, Some(Subject::Service(id))) => ("alert", "service", Link::service(id)),
        (_, Some(Subject::Config(config))) => ("file", "config", Link::config(config)),
        (_, Some(Subject::Address(address))) => ("server", "host", page("/addresses").segment(address)),
        (_, Some(Subject::Client(_))) => ("key", "audit", search("/changes").with("scope", "all")),
        (_, Some(Subject::Member(_) | Subject::Other(_)) | None) => ("cluster", "cluster", page("/cluster")),
    };
    let label = request.label("problem-action", action).html();
    Destination { icon, link, label }
}
