//! Decides what needs an operator. `problem_report.rs` collects the sources.

mod accounts;
mod losses;
mod mutes;
mod rejections;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orana_access::ProtocolKind;
use orana_api::Side;
use orana_api::configs::{ConfigName, RuleState, RuleSummary};
use orana_api::drains::Drain;
use orana_api::events::{EventEntry, EventKind, EventOrigin};
use orana_api::findings::{Finding, FindingKind, ReportedFinding, Severity, Subject};
use orana_api::rollouts::{Rollout, RolloutState};
use orana_api::services::{BlockingRule, ServiceState};
use orana_catalog::{CorruptRecord, Health, Instance, Records, Service, ServiceId, ServiceKind};
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::fair_share::truncate_each;
use orana_kernel::findings::reasons_for_absence;
use orana_state::Address;
use orana_state::audit::AuditEntry;
use orana_state::pod::PodPhase;
use orana_state::setting::INHERITED_DISABLE_TIME;
use orana_traffic::ErrorJump;
use orana_wording::summarize;
use ring::digest;

use self::losses::{Crashes, of_reconnects, pod_cause};
use super::service_health::ServiceHealth;

pub(crate) use self::accounts::ProblemAccounts;
pub(super) use self::accounts::provider_account;
pub(super) use self::losses::{CRASH_PERIOD, join_losses, provider_ids};
pub(crate) use self::mutes::parse_service_id;
pub(crate) use self::rejections::{REJECTION_PERIOD, is_of_application};

/// In each namespace, whose accounts share them. The console shows fewer.
pub(super) const MAX_PROBLEMS_OF_A_KIND: usize = 200;
/// An expiry is a problem for this long.
pub(super) const RECENT_PERIOD: Duration = Duration::from_mins(30);
/// A drain until exit is part of a deployment, unless it lasts longer than this.
const STOP_PERIOD: Duration = Duration::from_mins(10);
/// Two applications provide a service for up to this time while it moves from one to the other.
const OVERLAP_PERIOD: Duration = Duration::from_mins(10);
/// After this time without a local instance, a service counts as moved to another site.
const MOVE_PERIOD: Duration = Duration::from_hours(24);

/// What the caller may see of the registry.
#[derive(Default)]
pub(super) struct ProblemSources<'a> {
    pub(super) now: Timestamp,
    /// Those of the members and of the cluster.
    pub(super) of_server: Vec<ReportedFinding>,
    pub(super) services: &'a [Arc<ServiceHealth>],
    /// The latest events after which an instance took no calls, the newest one first.
    pub(super) departures: Vec<EventEntry>,
    /// The same for lost connections and leases, as far back as [`CRASH_PERIOD`].
    pub(super) crashes: Vec<EventEntry>,
    /// The same for expired and preserved leases, as far back as [`RECENT_PERIOD`].
    pub(super) expiries: Vec<EventEntry>,
    /// The latest removals from the services in `crashes`.
    pub(super) removals: Vec<EventEntry>,
    /// Those that a survey of the clients has found, and stray namespaces.
    pub(super) of_clients: Vec<ReportedFinding>,
    /// Those of the manifests of Kubernetes workloads.
    pub(super) of_workloads: Vec<ReportedFinding>,
    /// Those of the removed services for which the survey has found subscribers.
    pub(super) awaited: Vec<ReportedFinding>,
    /// Those of accounts whose clients do not get past the login.
    pub(super) of_accounts: Vec<ReportedFinding>,
    /// The recent rejections of applications, the newest one first.
    pub(super) rejections: Vec<AuditEntry>,
    pub(super) error_jumps: Vec<ErrorJump>,
    /// The number of unhealthy instances that the protect threshold of a service keeps in use, if there are any.
    pub(super) listed_as_healthy: BTreeMap<&'a ServiceId, usize>,
    /// Each with its start.
    pub(super) canary_releases: Vec<(ConfigName, Timestamp)>,
    /// Those that are paused, or were just rolled back.
    pub(super) rollouts: Vec<Rollout>,
    pub(super) rules: Vec<RuleSummary>,
    pub(super) drains: Vec<Drain>,
    pub(super) corrupt: Vec<CorruptRecord>,
    pub(super) accounts: ProblemAccounts,
}

impl ProblemSources<'_> {
    fn provider_ids(&self, service: &Service) -> Vec<String> {
        let is_running = |id: &ServiceId| {
            let mut services = self.services.iter().map(|health| &health.service);
            services.any(|other| other.id == *id && other.provider_count() > 0)
        };
        provider_ids(service, is_running)
    }
}

/// The most urgent kind comes first. Also returns the number of problems beyond [`MAX_PROBLEMS_OF_A_KIND`].
pub(super) fn find_problems(sources: &ProblemSources<'_>) -> (Vec<ReportedFinding>, usize) {
    let is_hint = |problem: &ReportedFinding| {
        use FindingKind::{BackupFailed, CertificateExpiry, NoAdministrator};
        matches!(problem.kind(), BackupFailed | CertificateExpiry | NoAdministrator)
    };
    let (hint, faults) = sources.of_server.iter().cloned().partition(is_hint);
    let remote_only: Vec<ReportedFinding> = sources
        .services
        .iter()
        .filter_map(|one| of_remote_only(one, sources))
        .collect();
    let mut degraded = of_degraded_services(sources);
    degraded.retain(|problem| remote_only.iter().all(|other| other.subject != problem.subject));
    let crashes = Crashes::new(sources);
    let (mut failing, mut omitted) = of_failing_services(sources, &crashes);
    failing.extend(of_awaited_services(sources, &crashes));
    failing.extend(of_crashed_services(sources, &crashes));
    for problem in failing.iter_mut().chain(&mut degraded) {
        let account = sources.accounts.of_problem(problem);
        rejections::add_revocation(problem, account, &sources.of_accounts);
    }
    let of_clients = move_near_matches(&sources.of_clients, &mut failing);
    let reconnects = of_reconnects(sources);
    let down = failing.iter().filter(|problem| problem.crashed_instances().is_some());
    let explained = down.flat_map(|problem| crashes.addresses_of(&problem.subject));
    let explained = BTreeSet::from_iter(explained.chain(reconnects.iter().map(|problem| &*problem.subject)));
    let expiries = of_expiries(sources, &explained);
    let is_deploying = |drain: &Drain| drain.until_exit && sources.now < drain.at + STOP_PERIOD;
    let drains = sources.drains.iter().filter(|drain| !is_deploying(drain));
    let kinds: [Vec<ReportedFinding>; 20] = [
        faults,
        sources.of_accounts.clone(),
        failing,
        of_clients,
        sources.error_jumps.iter().map(of_error_jump).collect(),
        remote_only,
        degraded,
        sources
            .services
            .iter()
            .flat_map(|health| of_settings(&health.service, sources.now))
            .collect(),
        sources
            .services
            .iter()
            .filter_map(|one| of_unreadable_entry(one))
            .collect(),
        sources.corrupt.iter().map(of_corrupt_record).collect(),
        rejections::of_rejections(&sources.rejections, &sources.of_accounts),
        reconnects,
        sources.rollouts.iter().map(of_rollout).collect(),
        expiries,
        sources.rules.iter().filter_map(of_rule).collect(),
        sources
            .services
            .iter()
            .filter_map(|one| of_conflicting_rules(one, sources.now))
            .collect(),
        sources.of_workloads.clone(),
        drains.map(of_drain).collect(),
        sources.canary_releases.iter().map(of_canary_release).collect(),
        hint,
    ];
    let mut problems = kinds.concat();
    omitted += truncate_each(
        &mut problems,
        MAX_PROBLEMS_OF_A_KIND,
        |one| (one.kind(), one.namespaces.clone()),
        |one| sources.accounts.of_problem(one),
    );
    (problems, omitted)
}

/// Gives each problem its ID, its summary and its mute.
pub(crate) fn complete_problems(
    problems: Vec<ReportedFinding>,
    records: &Records,
    now: Timestamp,
) -> Vec<ReportedFinding> {
    let complete = |mut problem: ReportedFinding| {
        problem.id = id_of(&problem);
        problem.mute = mutes::find_mute(records, &problem, now);
        summarize(problem)
    };
    problems.into_iter().map(complete).collect()
}

fn id_of(problem: &ReportedFinding) -> String {
    // A crashed instance first stops serving and is then removed. That is one outage, with one mute and one recovery.
    let kind = match problem.kind() {
        FindingKind::NoneServing => FindingKind::NoProvider,
        other => other,
    };
    let group = match problem.finding.subject() {
        Some(Subject::Config(config)) => config.group.as_str(),
        _ => "",
    };
    let application = problem.finding.application().unwrap_or_default();
    let mut identity = vec![
        kind.to_string(),
        problem.subject.clone(),
        application.to_owned(),
        group.to_owned(),
    ];
    identity.extend(problem.namespaces.iter().map(NamespaceId::to_string));
    short_hash(&identity)
}

/// 16 hexadecimal digits. Clients choose the names in a problem, and must not be able to give it the ID of another one.
pub(crate) fn short_hash(parts: &[String]) -> String {
    let mut hash = digest::Context::new(&digest::SHA256);
    for part in parts {
        hash.update(&(part.len() as u64).to_be_bytes());
        hash.update(part.as_bytes());
    }
    hash.finish().as_ref()[..8]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

/// A wrong name can also leave a service with consumers and no provider. That is one problem, which gets the near match.
/// Returns the other problems of clients.
fn move_near_matches(of_clients: &[ReportedFinding], failing: &mut [ReportedFinding]) -> Vec<ReportedFinding> {
    let mut remaining = Vec::new();
    for problem in of_clients {
        let is_same = |other: &&mut ReportedFinding| {
            (problem.kind(), other.kind()) == (FindingKind::UnresolvedSubscription, FindingKind::NoProvider)
                && other.subject == problem.subject
        };
        match failing.iter_mut().find(is_same) {
            Some(other) if other.clients.is_empty() => {
                other.causes.extend(problem.causes.iter().cloned());
                other.clients.clone_from(&problem.clients);
            }
            Some(_) => {}
            None => remaining.push(problem.clone()),
        }
    }
    remaining
}

/// The survey can be a few seconds old, so a service may have returned since.
fn of_awaited_services(sources: &ProblemSources<'_>, crashes: &Crashes<'_>) -> Vec<ReportedFinding> {
    let is_removed = |problem: &&ReportedFinding| {
        let id = parse_service_id(&problem.subject);
        sources.services.iter().all(|health| health.service.id != id)
    };
    let explain = |problem: &ReportedFinding| crashes.explain(problem.clone(), std::slice::from_ref(&problem.subject));
    sources.awaited.iter().filter(is_removed).map(explain).collect()
}

/// The services without consumers whose last instance has crashed. Some have been removed since.
fn of_crashed_services(sources: &ProblemSources<'_>, crashes: &Crashes<'_>) -> Vec<ReportedFinding> {
    let mut ids = BTreeSet::from_iter(crashes.service_ids());
    for problem in &sources.awaited {
        ids.remove(problem.subject.as_str());
    }
    for health in sources
        .services
        .iter()
        .filter(|health| health.state != ServiceState::Unused)
    {
        if !ids.is_empty() {
            ids.remove(health.service.id.to_string().as_str());
        }
    }
    let describe = |id: &str| {
        let finding = Finding::NoProvider {
            service: id.to_owned(),
            consumers: 0,
            is_removed: false,
        };
        crashes.explain(finding.into(), &[id.to_owned()])
    };
    ids.into_iter().map(describe).collect()
}

/// The IDs of the services without consumers whose last instance has crashed, except for retired ones.
pub(super) fn crashed_service_ids(sources: &ProblemSources<'_>, records: &Records) -> BTreeSet<String> {
    let crashed = complete_problems(
        of_crashed_services(sources, &Crashes::new(sources)),
        records,
        sources.now,
    );
    let is_retired = |problem: &ReportedFinding| problem.mute.as_ref().is_some_and(|mute| mute.until.is_none());
    let down = crashed.into_iter().filter(|problem| !is_retired(problem));
    down.map(|problem| problem.subject).collect()
}

/// A service that nobody calls may be drained or starting, as it is during a deployment.
fn is_out_on_purpose(health: &ServiceHealth, now: Timestamp) -> bool {
    let mut providers = health.service.providers();
    let is_intended = |one: &Instance| match one.health(now) {
        Health::Pod { phase, .. } => phase != PodPhase::Failing,
        other => matches!(other, Health::Starting(_) | Health::Drained),
    };
    health.consumers == 0 && providers.all(is_intended)
}

/// `rule` is the one that blocks the most consumers of the service.
fn of_blocking_rule(id: &ServiceId, rule: BlockingRule) -> ReportedFinding {
    let names = rule.callers.iter().map(|caller| [&caller.application, &caller.host]);
    let callers =
        BTreeSet::from_iter(names.filter_map(|names| names.into_iter().find(|name| !name.is_empty()).cloned()));
    let (at, by) = (rule.at, rule.by.clone());
    let finding = Finding::Blocked {
        service: id.to_string(),
        rule: rule.rule.replace('`', "'"),
        consumers: rule.count,
        callers: callers.into_iter().collect(),
        blocked_by: Box::new(rule),
    };
    ReportedFinding {
        at,
        by,
        ..ReportedFinding::new(finding, &id.namespace)
    }
}

/// The problem of a service whose instances are not all serving, with their reasons and the time of the last departure.
fn of_absences(finding: Finding, service: &Service, sources: &ProblemSources<'_>) -> ReportedFinding {
    let mut causes = reasons_for_absence(service.providers());
    let absent = service.providers().filter(|one| !one.is_serving());
    let mut outages = absent.filter_map(|one| one.setting.as_ref()?.pod.as_ref());
    causes.extend(outages.find_map(|binding| pod_cause(&sources.crashes, &binding.pod.name, sources.now)));
    let still_called = sources.listed_as_healthy.get(&service.id);
    causes.extend(still_called.map(|&instances| Finding::ProtectThresholdReached { instances }));
    ReportedFinding {
        causes,
        at: last_departure(service, sources),
        ..ReportedFinding::new(finding, &service.id.namespace)
    }
}

/// The service with the most consumers comes first. Also returns the number of omitted ones.
fn of_failing_services(sources: &ProblemSources<'_>, crashes: &Crashes<'_>) -> (Vec<ReportedFinding>, usize) {
    let mut failing: Vec<&ServiceHealth> = sources
        .services
        .iter()
        .map(Arc::as_ref)
        .filter(|one| one.is_failing() && !is_out_on_purpose(one, sources.now))
        .collect();
    failing.sort_by_key(|service_health| Reverse(service_health.consumers));
    let omitted = truncate_each(
        &mut failing,
        MAX_PROBLEMS_OF_A_KIND,
        |one| one.service.id.namespace.clone(),
        |one| {
            sources
                .accounts
                .of_subject(&one.service.id.namespace, &one.service.id.to_string())
        },
    );
    let describe = |service_health: &ServiceHealth| {
        let service = &service_health.service;
        let (id, consumers) = (service.id.to_string(), service_health.consumers);
        if let Some(rule) = service_health.blocked_by() {
            return of_blocking_rule(&service.id, rule);
        }
        if service.provider_count() > 0 {
            return of_absences(Finding::NoneServing { service: id, consumers }, service, sources);
        }
        let finding = Finding::NoProvider {
            service: id,
            consumers,
            is_removed: false,
        };
        crashes.explain(of_absences(finding, service, sources), &sources.provider_ids(service))
    };
    (failing.into_iter().map(describe).collect(), omitted)
}

/// A service that has always lived at another site is no problem.
fn of_remote_only(service_health: &ServiceHealth, sources: &ProblemSources<'_>) -> Option<ReportedFinding> {
    let service = &service_health.service;
    if service_health.is_failing() || !service.providers().any(Instance::is_remote) {
        return None;
    }
    if service.providers().any(Instance::serves_locally) {
        return None;
    }
    let has_moved = || last_departure(service, sources).is_none_or(|at| at < sources.now - MOVE_PERIOD);
    if service.providers().all(Instance::is_remote) && has_moved() {
        return None;
    }
    let serving = service.providers().filter(|one| one.is_remote() && one.is_serving());
    let sites = BTreeSet::from_iter(serving.filter_map(Instance::site));
    if sites.is_empty() {
        return None;
    }
    let finding = Finding::RemoteOnly {
        service: service.id.to_string(),
        sites: sites.into_iter().collect(),
    };
    Some(of_absences(finding, service, sources))
}

/// An instance that starts, or that an operator has taken out, is no problem.
fn of_degraded_services(sources: &ProblemSources<'_>) -> Vec<ReportedFinding> {
    let describe = |health: &Arc<ServiceHealth>| {
        let service = &health.service;
        let finding = Finding::Degraded {
            service: service.id.to_string(),
            serving: health.serving,
            total: service.provider_count(),
        };
        of_absences(finding, service, sources)
    };
    let services = sources.services.iter();
    let degraded = services.filter(|one| one.state == ServiceState::Degraded && has_fault(one.service.providers()));
    degraded.map(describe).collect()
}

/// The instances that a gate has given up on, and those with a disable that nobody has meant for their process.
fn of_settings(service: &Service, now: Timestamp) -> Vec<ReportedFinding> {
    let (mut timed_out, mut inherited) = (Vec::new(), Vec::new());
    for provider in service.providers() {
        let Some(setting) = &provider.setting else { continue };
        if let Some(hold) = setting
            .hold
            .as_ref()
            .filter(|hold| !hold.is_in_effect() && provider.is_serving())
        {
            timed_out.push((hold.since, provider));
        }
        let is_lasting = |at: &Timestamp| *at + INHERITED_DISABLE_TIME <= now && setting.disable_ends_at().is_none();
        inherited.extend(setting.inherited_at.filter(is_lasting).map(|at| (at, provider)));
    }
    let report = |affected: &[(Timestamp, &Instance)], finding: fn(String, String, usize) -> Finding| {
        let (at, first) = affected.first()?;
        let finding = finding(service.id.to_string(), first.address.to_string(), affected.len());
        Some(ReportedFinding {
            at: Some(*at),
            ..ReportedFinding::new(finding, &service.id.namespace)
        })
    };
    let problems = [
        report(&timed_out, |service, address, instances| Finding::GateTimedOut {
            service,
            address,
            instances,
        }),
        report(&inherited, |service, address, instances| Finding::InheritedDisable {
            service,
            address,
            instances,
        }),
    ];
    problems.into_iter().flatten().collect()
}

/// Other software keeps its own formats in such directories, so the service must also have a real instance.
fn of_unreadable_entry(health: &ServiceHealth) -> Option<ReportedFinding> {
    let service = &health.service;
    let finding = Finding::UnreadableEntry {
        entry: service.ignored.first()?.name.replace('`', "'"),
        service: service.id.to_string(),
    };
    let is_read_by_curator = service.kind != ServiceKind::Interface
        && service.provider_count() > 0
        && health
            .subscribers
            .iter()
            .any(|one| one.protocol == ProtocolKind::ZooKeeper);
    is_read_by_curator.then(|| ReportedFinding::new(finding, &service.id.namespace))
}

fn of_conflicting_rules(health: &ServiceHealth, now: Timestamp) -> Option<ReportedFinding> {
    let service = &health.service;
    // An unconfirmed application may provide only another version of the interface.
    let mapped = service.mapped_providers.iter().filter(|one| one.is_confirmed);
    let confirmed = service.instances.iter().chain(mapped.map(|one| one.instance()));
    let has_stayed = |application: &&String| {
        let mut own = confirmed.clone().filter(|one| **one.application() == ***application);
        own.any(|one| one.primary().started_at + OVERLAP_PERIOD <= now)
    };
    let groups = health.conflicting_applications().iter();
    let mut lasting = groups.filter_map(|applications| applications.iter().find(has_stayed).cloned());
    let finding = Finding::ConflictingRules {
        application: lasting.next()?,
        other: lasting.next()?,
        service: service.id.to_string(),
    };
    Some(ReportedFinding::new(finding, &service.id.namespace))
}

fn has_fault<'i>(instances: impl Iterator<Item = &'i Instance>) -> bool {
    let reasons = reasons_for_absence(instances);
    reasons.iter().any(|reason| reason.severity() != Severity::Info)
}

/// When the latest instance stopped serving. A change of its status or its setting is no departure in the
/// event log, but its registration has the time.
fn last_departure(service: &Service, sources: &ProblemSources<'_>) -> Option<Timestamp> {
    let ids = sources.provider_ids(service);
    let is_own = |entry: &&EventEntry| {
        entry.origin != EventOrigin::OtherSite && entry.side == Side::Provider && ids.contains(&entry.service_id)
    };
    let failing = service.providers().filter(|one| !one.is_serving() && !one.is_remote());
    let changes = failing.map(|provider| provider.primary().changed_at);
    changes
        .chain(sources.departures.iter().find(is_own).map(|entry| entry.at))
        .max()
}

fn of_error_jump(jump: &ErrorJump) -> ReportedFinding {
    let finding = Finding::ErrorJump {
        service: jump.service.clone(),
        error_share: jump.error_share,
        usual_share: jump.usual_share,
        method: jump.method.clone(),
    };
    ReportedFinding {
        at: Some(jump.since),
        ..ReportedFinding::new(finding, &jump.namespace)
    }
}

fn of_rollout(rollout: &Rollout) -> ReportedFinding {
    let config = rollout.config.clone();
    let finding = match (rollout.state, rollout.unrecovered.clone()) {
        (RolloutState::Paused, _) => Finding::RolloutPaused { config },
        (_, Some(hosts)) if !hosts.is_empty() => Finding::CanaryNotRecovered { config, hosts },
        _ => Finding::RolloutRolledBack { config },
    };
    ReportedFinding {
        at: Some(rollout.since),
        by: Some(rollout.by.clone()),
        causes: Vec::from_iter(rollout.cause.clone().map(|message| Finding::Note { message })),
        ..ReportedFinding::new(finding, &rollout.config.namespace)
    }
}

fn of_canary_release((config, since): &(ConfigName, Timestamp)) -> ReportedFinding {
    ReportedFinding {
        at: Some(*since),
        ..ReportedFinding::new(Finding::CanaryRelease { config: config.clone() }, &config.namespace)
    }
}

/// The ID of the service and the address of each instance that has expired, and is registered again without a fault.
fn returned_instances(sources: &ProblemSources<'_>) -> BTreeSet<(String, String)> {
    let names = BTreeSet::from_iter(sources.expiries.iter().map(|entry| entry.service_id.as_str()));
    let mut returned = BTreeSet::new();
    for health in sources.services.iter().filter(|_| !names.is_empty()) {
        let id = health.service.id.to_string();
        if names.contains(id.as_str()) {
            let well = health
                .service
                .providers()
                .filter(|one| !has_fault(std::iter::once(*one)));
            returned.extend(well.map(|provider| (id.clone(), provider.address.to_string())));
        }
    }
    returned
}

/// One problem for each host and namespace, with its newest event. Other problems cover the addresses in `explained`.
fn of_expiries(sources: &ProblemSources<'_>, explained: &BTreeSet<&str>) -> Vec<ReportedFinding> {
    let returned = returned_instances(sources);
    let mut by_host: BTreeMap<(String, &str), Vec<&EventEntry>> = BTreeMap::new();
    let is_recent_expiry = |entry: &&EventEntry| {
        // Without quorum, every client that renews elsewhere becomes a suspect. The real problem is the lost quorum.
        let is_preserved = entry.event == EventKind::SelfPreservation && entry.origin != EventOrigin::Provisional;
        let is_expiry = entry.event == EventKind::Expired || is_preserved;
        let is_local_provider = entry.side == Side::Provider && entry.origin != EventOrigin::OtherSite;
        let is_recent = entry.at >= sources.now - RECENT_PERIOD;
        let has_returned = returned.contains(&(entry.service_id.clone(), entry.address.clone()));
        is_expiry && is_local_provider && is_recent && !has_returned && !explained.contains(&*entry.address)
    };
    for entry in sources.expiries.iter().filter(is_recent_expiry) {
        let host = Address::parse(&entry.address).host.into_owned();
        by_host.entry((host, &entry.namespace)).or_default().push(entry);
    }
    let describe = |((host, _), entries): (&(String, &str), &Vec<&EventEntry>)| {
        let newest = entries.first()?;
        let (host, registrations) = (host.clone(), entries.len());
        let finding = match newest.event {
            EventKind::SelfPreservation => Finding::SelfPreservation { host, registrations },
            _ => Finding::Expired { host, registrations },
        };
        Some(ReportedFinding {
            at: Some(newest.at),
            ..ReportedFinding::new(finding, &newest.namespace)
        })
    };
    by_host.iter().filter_map(describe).collect()
}

fn of_rule(rule: &RuleSummary) -> Option<ReportedFinding> {
    let config = rule.config.name.clone();
    let finding = match rule.state {
        RuleState::Active | RuleState::Disabled => return None,
        RuleState::NoMatch => Finding::NoMatch { config },
        RuleState::Invalid => Finding::Invalid { config },
        RuleState::Misplaced => Finding::Misplaced { config },
    };
    Some(ReportedFinding {
        at: rule.config.current.at,
        by: rule.config.current.user.clone(),
        ..ReportedFinding::new(finding, &rule.config.name.namespace)
    })
}

fn of_drain(drain: &Drain) -> ReportedFinding {
    let finding = Finding::Drained {
        address: drain.address.clone(),
        reason: Some(drain.reason.clone()).filter(|reason| !reason.is_empty()),
        ends_at: drain.until,
    };
    ReportedFinding {
        namespaces: drain.namespaces.clone(),
        at: Some(drain.at),
        by: Some(drain.by.clone()),
        ..finding.into()
    }
}

fn of_corrupt_record(record: &CorruptRecord) -> ReportedFinding {
    let (record, reason) = (record.name.clone(), record.reason.clone());
    Finding::Undecodable { record, reason }.into()
}

#[cfg(test)]
mod tests {

    use orana_core::{NamespaceId, Revision};
    use orana_kernel::fixture::view_of;
    use orana_traffic::RuleEvaluation;

    use super::*;

    fn expiry(address: &str, side: Side, event: EventKind) -> EventEntry {
        EventEntry {
            pod: None,
            revision: Revision(1),
            at: Timestamp::from_millis(1),
            event,
            origin: EventOrigin::Cluster,
            address: address.to_owned(),
            namespace: NamespaceId::public(),
            service: "a.B".to_owned(),
            service_id: "a.B::".to_owned(),
            side,
            user: None,
            protocol: None,
            client: None,
        }
    }

    /// An event of a provider of a plain service.
    fn event(second: i64, service: &str, address: &str, event: EventKind) -> EventEntry {
        EventEntry {
            at: Timestamp::from_secs(second),
            service_id: service.to_owned(),
            ..expiry(address, Side::Provider, event)
        }
    }

    /// The summaries for a registry in which no instance is left. `events` start with the newest one.
    fn summaries(events: &[EventEntry]) -> Vec<String> {
        let crashes = events.iter().filter(|entry| entry.event != EventKind::Removed);
        let sources = ProblemSources {
            now: Timestamp::from_secs(200),
            departures: events.to_vec(),
            expiries: events.to_vec(),
            removals: events.to_vec(),
            crashes: crashes.cloned().collect(),
            ..ProblemSources::default()
        };
        let problems = join_losses(find_problems(&sources).0, &sources);
        problems.into_iter().map(|one| summarize(one).summary).collect()
    }

    #[test]
    fn a_crash_is_one_problem_and_a_clean_shutdown_is_none() {
        use EventKind::{Closed, Expired, Removed};
        let pay_is_down = "pay has no instances. Its last instance, a:1, stopped without deregistering.";
        let both_are_down = "2 services are down. At about the same time, 2 instances stopped without deregistering, \
            leaving none for pay, ship. Check whether they share a host or a network, and whether they can reach the cluster.";
        let closed_by_client = EventEntry {
            protocol: Some("zookeeper".to_owned()),
            ..event(1, "pay", "a:1", Closed)
        };
        for (events, expected) in [
            (vec![event(1, "pay", "a:1", Removed)], &[][..]),
            (vec![closed_by_client], &[]),
            (
                vec![event(9, "pay", "b:1", Removed), event(1, "pay", "a:1", Closed)],
                &[],
            ),
            (
                vec![event(9, "pay", "a:1", Expired), event(1, "pay", "b:1", Removed)],
                &[pay_is_down],
            ),
            (
                vec![event(9, "ship", "b:1", Expired), event(1, "pay", "a:1", Expired)],
                &[both_are_down],
            ),
            (
                vec![event(99, "ship", "b:1", Closed), event(1, "pay", "a:1", Closed)],
                &[pay_is_down, &pay_is_down.replace("pay", "ship").replace("a:1", "b:1")],
            ),
        ] {
            assert_eq!(summaries(&events), expected, "{events:?}");
        }
    }

    #[test]
    fn later_departures_do_not_displace_an_expiry() {
        let sources = ProblemSources {
            departures: vec![event(9, "ship", "b:1", EventKind::Removed)],
            expiries: vec![
                event(1, "pay", "a:1", EventKind::Expired),
                event(1, "pay", "c:1", EventKind::SelfPreservation),
            ],
            ..ProblemSources::default()
        };
        assert_eq!(of_expiries(&sources, &BTreeSet::new()).len(), 2);
    }

    #[test]
    fn an_expiry_is_no_problem_once_its_instance_has_returned() {
        let view = view_of(&["dubbo://h:1/a.B"]);
        let health =
            |service: &Arc<Service>| ServiceHealth::new(service.clone(), Vec::new(), Vec::new(), Arc::default());
        for (address, expected) in [("h:1", 0), ("h:2", 1)] {
            let sources = ProblemSources {
                services: &Vec::from_iter(view.services().map(health).map(Arc::new)),
                expiries: vec![expiry(address, Side::Provider, EventKind::Expired)],
                ..ProblemSources::default()
            };
            assert_eq!(find_problems(&sources).0.len(), expected, "{address}");
        }
    }

    #[test]
    fn an_instance_that_is_lost_three_times_keeps_reconnecting() {
        for (seconds, expected) in [(&[20, 10][..], 0), (&[20, 20, 20], 0), (&[30, 20, 10], 1)] {
            let events = seconds
                .iter()
                .map(|second| event(*second, "pay", "a:1", EventKind::Disconnected));
            assert_eq!(summaries(&Vec::from_iter(events)).len(), expected, "{seconds:?}");
        }
    }

    #[test]
    fn problems_beyond_the_limit_are_counted() {
        let sources = ProblemSources {
            of_clients: vec![Finding::FewMembers {}.into(); MAX_PROBLEMS_OF_A_KIND + 3],
            ..ProblemSources::default()
        };
        let (problems, omitted) = find_problems(&sources);
        assert_eq!((problems.len(), omitted), (MAX_PROBLEMS_OF_A_KIND, 3));
    }

    #[test]
    fn the_crashes_of_one_account_do_not_hide_that_of_another_in_its_namespace() {
        let mut sources = ProblemSources::default();
        let flood = (0..MAX_PROBLEMS_OF_A_KIND).map(|number| ("eve", format!("a{number}")));
        for (account, service) in flood.chain([("ann", "pay".to_owned())]) {
            sources.crashes.push(event(1, &service, "a:1", EventKind::Expired));
            sources.accounts.add(
                &NamespaceId::public(),
                service,
                Some(orana_state::AccountId::new(account)),
            );
        }
        let (problems, omitted) = find_problems(&sources);
        assert_eq!((&*problems.last().unwrap().subject, omitted), ("pay", 1));
    }

    #[test]
    fn problems_come_in_the_order_of_their_urgency() {
        let view = view_of(&[
            "dubbo://h:1/a.Fine",
            "dubbo://h:1/a.Off?enabled=false",
            "dubbo://h:1/a.Routed",
            "consumer://c1/a.Routed?category=consumers",
            "consumer://c1/a.Missing?category=consumers",
            "consumer://c2/a.Missing?category=consumers",
        ]);
        let service_health = |service: &Arc<orana_catalog::Service>| {
            let mut decision = RuleEvaluation::default();
            if service.id.to_string() == "a.Routed::" {
                decision
                    .blocked
                    .insert("a route".to_owned(), BTreeSet::from(["web@c1".to_owned()]));
            }
            Arc::new(ServiceHealth::new(
                service.clone(),
                Vec::new(),
                Vec::new(),
                decision.into(),
            ))
        };
        let sources = ProblemSources {
            of_server: vec![
                Finding::NoAdministrator {
                    member: "m:7711".to_owned(),
                }
                .into(),
                Finding::Unreachable {
                    member: "m:7711".to_owned(),
                }
                .into(),
            ],
            services: &Vec::from_iter(view.services().map(service_health)),
            expiries: vec![
                expiry("h:1", Side::Provider, EventKind::SelfPreservation),
                expiry("h:2", Side::Provider, EventKind::Expired),
                expiry("c1", Side::Consumer, EventKind::Expired),
            ],
            corrupt: vec![CorruptRecord {
                name: "drains/h".to_owned(),
                reason: String::new(),
            }],
            ..ProblemSources::default()
        };
        let (problems, _) = find_problems(&sources);
        let found = problems.iter().map(|problem| {
            (
                problem.kind(),
                &*problem.subject,
                problem.finding.consumers_without_provider(),
            )
        });
        let expected = [
            (FindingKind::Unreachable, "m:7711", None),
            (FindingKind::NoProvider, "a.Missing::", Some(2)),
            (FindingKind::Blocked, "a.Routed::", Some(1)),
            (FindingKind::NoneServing, "a.Off::", Some(0)),
            (FindingKind::Undecodable, "drains/h", None),
            (FindingKind::SelfPreservation, "h", None),
            (FindingKind::NoAdministrator, "m:7711", None),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }

    #[test]
    fn conflicting_rules_are_a_problem_once_both_applications_have_stayed() {
        let view = view_of(&[
            "dubbo://h:1/a.B?application=old&timestamp=1000",
            "dubbo://h:2/a.B?application=new&timestamp=60000",
        ]);
        let evaluation = RuleEvaluation {
            conflicting_applications: vec![vec!["new".to_owned()], vec!["old".to_owned()]],
            ..RuleEvaluation::default()
        };
        let service = view.services().next().unwrap().clone();
        let health = ServiceHealth::new(service, Vec::new(), Vec::new(), evaluation.into());
        for (minutes, expected) in [(10, false), (11, true)] {
            let problem = of_conflicting_rules(&health, Timestamp::from_secs(minutes * 60));
            assert_eq!(problem.is_some(), expected, "{minutes}");
        }
    }

    #[test]
    fn the_drain_of_a_deployment_is_no_problem_unless_it_lasts() {
        for (until_exit, minutes, expected) in [(false, 0, 1), (true, 9, 0), (true, 10, 1)] {
            let drain = serde_json::json!({
                "id": "a:1", "address": "a:1", "namespaces": [], "revision": 1, "at": 0, "until_exit": until_exit,
                "by": "ann", "reason": "", "services": 1,
            });
            let sources = ProblemSources {
                now: Timestamp::from_secs(minutes * 60),
                drains: vec![serde_json::from_value(drain).unwrap()],
                ..ProblemSources::default()
            };
            assert_eq!(find_problems(&sources).0.len(), expected, "{until_exit} {minutes}");
        }
    }
}
