//! Puts a problem into words: what is wrong, its cause, and the action that fixes it.

use std::collections::BTreeMap;

use askama::Template;
use orana_api::overview::{OpenProblem, OpenProblemKind as Kind};
use orana_api::problems::{AffectedService, ProblemSeverity};

use crate::html::Html;
use crate::link::Link;
use crate::pages::diagnostics::clients;
use crate::pages::traffic::rules;
use crate::request::PageRequest;
use crate::ui::{self, Level, short_name};
use crate::words::Sentence;

/// Further callers are left out of a sentence.
const MAX_CALLERS: usize = 2;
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

pub(super) struct ProblemRow<'a> {
    pub(super) problem: &'a OpenProblem,
    pub(super) level: Level,
    pub(super) icon: &'static str,
    /// The name of the service, the member or the configuration.
    pub(super) subject: Html,
    pub(super) page: Link,
    pub(super) state: Html,
    pub(super) cause: Html,
    /// The heading of the page if this is the worst problem; `None` if calls and writes do not suffer.
    pub(super) headline: Option<Html>,
    pub(super) action: ProblemAction,
}

pub(super) struct ProblemAction {
    pub(super) label: Html,
    pub(super) target: Link,
    /// Whether it opens the review of a change.
    pub(super) is_change: bool,
}

pub(in crate::pages) fn level_of(kind: Kind) -> Level {
    match kind.severity() {
        ProblemSeverity::Critical => Level::Down,
        ProblemSeverity::Warning => Level::Warn,
        ProblemSeverity::Info => Level::Info,
    }
}

/// The card with these problems, the worst one first and the muted ones folded. Empty if there are none.
pub(in crate::pages) fn card<'a>(request: &'a PageRequest, problems: impl Iterator<Item = &'a OpenProblem>) -> Html {
    render_card(request, problems, |problem| ProblemRow::new(request, problem))
}

/// Like [`card`], for the page of the affected client. There, the next step is to open what the client probably meant.
pub(in crate::pages) fn card_of_client(request: &PageRequest, problems: &[OpenProblem]) -> Html {
    render_card(request, problems.iter(), |problem| {
        let mut row = ProblemRow::new(request, problem);
        if let Some(meant) = &problem.near_match {
            row.action.label = request.say("clients-open").with("name", short_name(&meant.name)).html();
            row.action.target = clients::near_match_page(meant);
        }
        row
    })
}

fn render_card<'a>(
    request: &'a PageRequest,
    problems: impl Iterator<Item = &'a OpenProblem>,
    describe: impl Fn(&'a OpenProblem) -> ProblemRow<'a>,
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
pub(super) fn keep_first_of_each_kind(problems: &mut Vec<&OpenProblem>) -> usize {
    let mut counts = BTreeMap::new();
    let is_surplus = |problem: &mut &OpenProblem| {
        let count = counts.entry(problem.kind).or_insert(0);
        *count += 1;
        *count > MAX_SHOWN_OF_A_KIND
    };
    problems.extract_if(.., is_surplus).count()
}

/// The services without instances that a problem is about, each with the number of its consumers.
pub(super) fn down_services(problem: &OpenProblem) -> Vec<(&str, usize)> {
    if problem.kind == Kind::NoProvider {
        return vec![(&problem.subject, problem.count.unwrap_or_default())];
    }
    let down = problem.services.iter().filter(|service| service.serving == 0);
    down.map(|service| (service.id.as_str(), service.consumers)).collect()
}

impl ProblemsTemplate<'_> {
    fn shown_services<'r>(&self, row: &ProblemRow<'r>) -> &'r [AffectedService] {
        let services = &row.problem.services;
        &services[..services.len().min(MAX_SHOWN_SERVICES)]
    }

    fn level(&self, service: &AffectedService) -> Level {
        if service.serving == 0 { Level::Down } else { Level::Warn }
    }

    fn health(&self, service: &AffectedService) -> Html {
        ui::health(&[(Level::Ok, service.serving), (Level::Down, service.lost)])
    }

    fn dialog(&self, row: &ProblemRow<'_>, action: &str) -> Link {
        let namespace = row.problem.namespaces.first().unwrap_or(&self.request.namespace);
        let link = Link::new("/problems").segment(&row.problem.id).segment(action);
        link.in_namespace(namespace)
    }

    fn manual_hint(&self, row: &ProblemRow<'_>) -> Html {
        self.request.manual_for_problem(row.problem.kind)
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

fn icon_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Blocked | Kind::NoProvider | Kind::NoneServing | Kind::UnresolvedSubscription => "block",
        Kind::InstancesLost => "server",
        Kind::ConfigNotFound => "file",
        Kind::StaleClient | Kind::ClientReconnecting | Kind::AddressConflict => "clients",
        Kind::ErrorJump => "rise",
        Kind::Unreachable | Kind::ReadOnly | Kind::NoQuorum | Kind::SlowDisk | Kind::StorageNearLimit => "cluster",
        Kind::Invalid | Kind::NoMatch | Kind::Misplaced => "rules",
        Kind::CanaryRelease | Kind::RolloutPaused => "canary",
        Kind::RolloutRolledBack => "undo",
        Kind::RemoteOnly => "site",
        Kind::NoAdministrator | Kind::CertificateExpiry | Kind::ClientRejected => "key",
        _ => "alert",
    }
}

fn concerns_service(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::NoProvider | Kind::NoneServing | Kind::Blocked | Kind::Degraded | Kind::ErrorJump | Kind::RemoteOnly
    )
}

/// Whether calls or writes are affected, so that the problem can become the heading of the page.
fn has_headline(kind: Kind) -> bool {
    match kind {
        Kind::NoProvider
        | Kind::NoneServing
        | Kind::Blocked
        | Kind::Degraded
        | Kind::ErrorJump
        | Kind::RemoteOnly
        | Kind::Unreachable
        | Kind::ReadOnly
        | Kind::NoQuorum
        | Kind::SlowDisk
        | Kind::InstancesLost
        | Kind::UnresolvedSubscription
        | Kind::ConfigNotFound
        | Kind::StorageNearLimit => true,
        Kind::Expired
        | Kind::SelfPreservation
        | Kind::Invalid
        | Kind::NoMatch
        | Kind::Misplaced
        | Kind::Drained
        | Kind::Undecodable
        | Kind::CanaryRelease
        | Kind::RolloutPaused
        | Kind::RolloutRolledBack
        | Kind::CertificateExpiry
        | Kind::NoAdministrator
        | Kind::BackupFailed
        | Kind::WebhookFailing
        | Kind::TaskFailed
        | Kind::ClockSkew
        | Kind::StateOutvoted
        | Kind::StateDisputed
        | Kind::StaleClient
        | Kind::ClientRejected
        | Kind::ClientReconnecting
        | Kind::AddressConflict
        | Kind::StrayNamespace
        | Kind::SiteLinkDown => false,
    }
}

impl<'a> ProblemRow<'a> {
    /// The sentences are `problem-KIND`, `problem-cause-KIND`, `problem-verdict-KIND` and `problem-action-KIND`.
    pub(super) fn new(request: &PageRequest, problem: &'a OpenProblem) -> ProblemRow<'a> {
        let kind = problem.kind;
        let subject = match kind {
            Kind::NoAdministrator => request.say("section-access").html(),
            Kind::NoQuorum | Kind::StorageNearLimit => request.say("section-cluster").html(),
            Kind::InstancesLost => request
                .say("problem-lost-together")
                .count(problem.count.unwrap_or_default())
                .html(),
            Kind::UnresolvedSubscription | Kind::ConfigNotFound => {
                let name = match kind {
                    Kind::ConfigNotFound => problem.subject.clone(),
                    _ => short_name(&problem.subject),
                };
                let sentence = match &problem.application {
                    Some(application) => request.say("problem-cannot-find").with("application", application),
                    None => request.say("problem-client-cannot-find"),
                };
                sentence.with("name", name).html()
            }
            _ if concerns_service(kind) => Html::text(short_name(&problem.subject)),
            _ => Html::text(&problem.subject),
        };
        let term = match kind {
            Kind::NoQuorum if problem.count.is_some() => "provisional".to_owned(),
            _ => kind.to_string(),
        };
        let say = |part: &str| with_facts(request.label(part, &term), problem, &subject).html();
        let cause = match (&problem.blocked_by, &problem.cause) {
            (Some(rule), _) => rules::blocking_cause(request, rule),
            (None, Some(cause)) => request.message(cause),
            (None, None) => say("problem-cause"),
        };
        let page = page_of(request, problem);
        ProblemRow {
            problem,
            level: level_of(kind),
            icon: icon_of(kind),
            state: say("problem"),
            cause,
            headline: has_headline(kind).then(|| say("problem-headline")),
            action: undo_of(request, problem).unwrap_or_else(|| ProblemAction {
                label: if is_lost(problem) {
                    request.say("problem-action-instances-lost").html()
                } else {
                    say("problem-action")
                },
                target: page.clone(),
                is_change: false,
            }),
            subject,
            page,
        }
    }
}

/// Gives a sentence all arguments that a problem can have.
fn with_facts(sentence: Sentence, problem: &OpenProblem, subject: &Html) -> Sentence {
    let callers = callers_of(problem);
    let errors = problem.errors.as_ref();
    let method = errors.and_then(|errors| errors.method.as_deref());
    let count = problem.count.unwrap_or_default();
    sentence
        .markup("subject", subject)
        .count(count)
        .with("duration", ui::millis(count))
        .number("total", problem.total.unwrap_or_default())
        .number("named", callers.len())
        .with("callers", callers.join(", "))
        .with("share", ui::percent(errors.map_or(0.0, |errors| errors.present)))
        .with("usual", ui::percent(errors.map_or(0.0, |errors| errors.usual)))
        .with("reason", problem.reason.as_deref().unwrap_or_default().replace('`', ""))
        .with("method", method.unwrap_or("none"))
        .markup("until", ui::time(problem.until.unwrap_or_default()))
}

/// The applications that suffer: of a blocked service only those that its rule cuts off.
fn callers_of(problem: &OpenProblem) -> Vec<&str> {
    let mut callers: Vec<&str> = match &problem.blocked_by {
        Some(rule) => rule.callers.iter().map(|caller| caller.application.as_str()).collect(),
        None => problem.called_by.iter().map(String::as_str).collect(),
    };
    callers.retain(|name| !name.is_empty());
    callers.dedup();
    if callers.len() > MAX_CALLERS {
        callers.clear();
    }
    callers
}

/// Whether a service has been removed, or has crashed without consumers and soon will be. Its events remain.
fn is_lost(problem: &OpenProblem) -> bool {
    let is_removed = problem.kind == Kind::NoProvider && problem.total.is_none();
    is_removed || (!problem.services.is_empty() && problem.count == Some(0))
}

fn page_of(request: &PageRequest, problem: &OpenProblem) -> Link {
    let subject = &problem.subject;
    match (problem.kind, &problem.config) {
        _ if is_lost(problem) => request.link("/events").with("q", subject),
        (Kind::InstancesLost, _) => request.link("/events").with("problems", true),
        (Kind::ClientReconnecting, _) => request.link("/events").with("q", subject),
        (Kind::ClientRejected, _) => request.link("/changes").with("scope", "all").with("q", subject),
        (Kind::StrayNamespace, _) => Link::new("/services").in_namespace(subject),
        (Kind::AddressConflict, _) => request.link("/clients").with("q", subject),
        (Kind::UnresolvedSubscription | Kind::ConfigNotFound | Kind::StaleClient, _) => problem
            .clients
            .iter()
            .take(1)
            .fold(request.link("/clients"), Link::segment),
        (Kind::CanaryRelease, Some(config)) => Link::config(config).segment("canary"),
        (Kind::RolloutPaused | Kind::RolloutRolledBack, Some(config)) => Link::config(config).segment("rollout"),
        (_, Some(config)) => Link::config(config),
        (Kind::ErrorJump, _) => request.link("/monitor").with("service", subject).with("by", "method"),
        (Kind::Expired | Kind::SelfPreservation | Kind::Drained, _) => request.link("/addresses").segment(subject),
        (Kind::WebhookFailing, _) => request.link("/webhooks"),
        (Kind::NoAdministrator, _) => Link::new("/setup").with("next", request.here()),
        (kind, _) if concerns_service(kind) => Link::service(subject),
        _ => request.link("/cluster"),
    }
}

fn undo_of(request: &PageRequest, problem: &OpenProblem) -> Option<ProblemAction> {
    let change = problem.blocked_by.as_ref()?.change.as_ref()?;
    let review = request.link("/changes").segment(change).segment("undo");
    request.may_operate().then(|| ProblemAction {
        label: request.say("problem-undo-rule").html(),
        target: review.with("next", request.here()),
        is_change: true,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::term_tests::assert_labeled_if;

    #[test]
    fn every_problem_has_its_texts_in_both_languages() {
        // The overview lists drains separately.
        assert_labeled_if(&["problem", "problem-cause", "problem-action"], |kind: Kind| {
            kind != Kind::Drained
        });
        assert_labeled_if(&["problem-headline"], has_headline);
    }
}
