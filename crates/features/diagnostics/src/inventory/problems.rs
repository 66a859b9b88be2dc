//! Decides what needs an operator. `problem_report.rs` collects the sources.

mod accounts;
mod losses;
mod mutes;
mod rejections;
mod summary;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orana_api::configs::{ConfigName, RuleState, RuleSummary};
use orana_api::drains::Drain;
use orana_api::events::{EventEntry, EventKind, EventOrigin};
use orana_api::overview::{ErrorShares, OpenProblem, OpenProblemKind};
use orana_api::rollouts::{Rollout, RolloutState};
use orana_api::services::ServiceState;
use orana_api::timeline::MemberEvent;
use orana_api::{Message, Side, message};
use orana_catalog::{CorruptRecord, DisabledCause, Health, Instance, Records, Service, ServiceId, UnhealthyCause};
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::fair_share::truncate_each;
use orana_state::Address;
use orana_state::audit::AuditEntry;
use orana_traffic::ErrorJump;
use ring::digest;

use self::losses::{Crashes, member_hint, of_reconnects};
use super::service_health::ServiceHealth;

pub(crate) use self::accounts::ProblemAccounts;
pub(super) use self::accounts::provider_account;
pub(super) use self::losses::{CRASH_PERIOD, join_losses, provider_ids};
pub(super) use self::mutes::parse_service_id;
pub(super) use self::rejections::{REJECTION_PERIOD, is_of_application};
pub(crate) use self::summary::summarize;

/// In each namespace, whose accounts share them. The console shows fewer.
pub(super) const MAX_PROBLEMS_OF_A_KIND: usize = 200;
/// An expiry is a problem for this long.
pub(super) const RECENT_PERIOD: Duration = Duration::from_mins(30);
/// After this time without a local instance, a service counts as moved to another site.
const MOVE_PERIOD: Duration = Duration::from_hours(24);

/// What the caller may see of the registry.
#[derive(Default)]
pub(super) struct ProblemSources<'a> {
    pub(super) now: Timestamp,
    /// Those of the members and of the cluster.
    pub(super) of_server: Vec<OpenProblem>,
    pub(super) services: &'a [Arc<ServiceHealth>],
    /// The latest events after which an instance took no calls, the newest one first.
    pub(super) departures: Vec<EventEntry>,
    /// The same for lost connections and leases, as far back as [`CRASH_PERIOD`].
    pub(super) crashes: Vec<EventEntry>,
    /// The same for expired and preserved leases, as far back as [`RECENT_PERIOD`].
    pub(super) expiries: Vec<EventEntry>,
    /// The latest removals from the services in `crashes`.
    pub(super) removals: Vec<EventEntry>,
    pub(super) member_events: Vec<MemberEvent>,
    /// Those that a survey of the clients has found, and stray namespaces.
    pub(super) of_clients: Vec<OpenProblem>,
    /// Those of the removed services for which the survey has found subscribers.
    pub(super) awaited: Vec<OpenProblem>,
    /// The recent rejections of applications, the newest one first.
    pub(super) rejections: Vec<AuditEntry>,
    pub(super) error_jumps: Vec<ErrorJump>,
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
pub(super) fn find_problems(sources: &ProblemSources<'_>) -> (Vec<OpenProblem>, usize) {
    let is_hint = |problem: &OpenProblem| {
        use OpenProblemKind::{BackupFailed, CertificateExpiry, NoAdministrator};
        matches!(problem.kind, BackupFailed | CertificateExpiry | NoAdministrator)
    };
    let (hint, faults) = sources.of_server.iter().cloned().partition(is_hint);
    let remote_only: Vec<OpenProblem> = sources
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
    for problem in failing.iter_mut().filter(|problem| !problem.services.is_empty()) {
        let hint = |at| member_hint(at, &sources.member_events, &sources.of_server);
        problem.hint = problem.at.and_then(hint);
    }
    let of_clients = move_near_matches(&sources.of_clients, &mut failing);
    let reconnects = of_reconnects(sources);
    let down = failing.iter().filter(|problem| !problem.services.is_empty());
    let explained = down.flat_map(|problem| crashes.addresses_of(&problem.subject));
    let explained = BTreeSet::from_iter(explained.chain(reconnects.iter().map(|problem| &*problem.subject)));
    let expiries = of_expiries(sources, &explained);
    let kinds: [Vec<OpenProblem>; 15] = [
        faults,
        failing,
        of_clients,
        sources.error_jumps.iter().map(of_error_jump).collect(),
        remote_only,
        degraded,
        sources.corrupt.iter().map(of_corrupt_record).collect(),
        rejections::of_rejections(&sources.rejections),
        reconnects,
        sources.rollouts.iter().map(of_rollout).collect(),
        expiries,
        sources.rules.iter().filter_map(of_rule).collect(),
        sources.drains.iter().map(of_drain).collect(),
        sources.canary_releases.iter().map(of_canary_release).collect(),
        hint,
    ];
    let mut problems = kinds.concat();
    omitted += truncate_each(
        &mut problems,
        MAX_PROBLEMS_OF_A_KIND,
        |one| (one.kind, one.namespaces.clone()),
        |one| sources.accounts.of_problem(one),
    );
    (problems, omitted)
}

/// Gives each problem its ID, its summary and its mute.
pub(crate) fn complete_problems(mut problems: Vec<OpenProblem>, records: &Records, now: Timestamp) -> Vec<OpenProblem> {
    for problem in &mut problems {
        // A crashed instance first stops serving and is then removed. That is one outage, with one mute and one recovery.
        let kind = match problem.kind {
            OpenProblemKind::NoneServing => OpenProblemKind::NoProvider,
            other => other,
        };
        let mut identity = vec![kind.to_string(), problem.subject.clone()];
        identity.push(problem.application.clone().unwrap_or_default());
        identity.push(
            problem
                .config
                .as_ref()
                .map(|name| name.group.clone())
                .unwrap_or_default(),
        );
        identity.extend(problem.namespaces.iter().map(NamespaceId::to_string));
        problem.id = short_hash(&identity);
        problem.summary = summarize(problem);
        problem.mute = mutes::find_mute(records, problem, now);
    }
    problems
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
fn move_near_matches(of_clients: &[OpenProblem], failing: &mut [OpenProblem]) -> Vec<OpenProblem> {
    let mut remaining = Vec::new();
    for problem in of_clients {
        let is_same = |other: &&mut OpenProblem| {
            (problem.kind, other.kind) == (OpenProblemKind::UnresolvedSubscription, OpenProblemKind::NoProvider)
                && other.subject == problem.subject
        };
        match failing.iter_mut().find(is_same) {
            Some(other) if other.near_match.is_none() => {
                other.near_match.clone_from(&problem.near_match);
                other.clients.clone_from(&problem.clients);
            }
            Some(_) => {}
            None => remaining.push(problem.clone()),
        }
    }
    remaining
}

/// The survey can be a few seconds old, so a service may have returned since.
fn of_awaited_services(sources: &ProblemSources<'_>, crashes: &Crashes<'_>) -> Vec<OpenProblem> {
    let is_removed = |problem: &&OpenProblem| {
        let id = parse_service_id(&problem.subject);
        sources.services.iter().all(|health| health.service.id != id)
    };
    let explain = |problem: &OpenProblem| crashes.explain(problem.clone(), std::slice::from_ref(&problem.subject));
    sources.awaited.iter().filter(is_removed).map(explain).collect()
}

/// The services without consumers whose last instance has crashed. Some have been removed since.
fn of_crashed_services(sources: &ProblemSources<'_>, crashes: &Crashes<'_>) -> Vec<OpenProblem> {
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
        let problem = OpenProblem {
            count: Some(0),
            total: Some(0),
            ..OpenProblem::new(OpenProblemKind::NoProvider, id)
        };
        crashes.explain(problem, &[id.to_owned()])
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
    let is_retired = |problem: &OpenProblem| problem.mute.as_ref().is_some_and(|mute| mute.until.is_none());
    let down = crashed.into_iter().filter(|problem| !is_retired(problem));
    down.map(|problem| problem.subject).collect()
}

/// A service that nobody calls may be drained or starting, as it is during a deployment.
fn is_out_on_purpose(health: &ServiceHealth, now: Timestamp) -> bool {
    let mut providers = health.service.providers();
    health.consumers == 0 && providers.all(|one| matches!(one.health(now), Health::Starting(_) | Health::Drained))
}

fn of_service(kind: OpenProblemKind, service_health: &ServiceHealth) -> OpenProblem {
    let service = &service_health.service;
    OpenProblem {
        namespaces: vec![service.id.namespace.clone()],
        called_by: service_health.called_by.iter().map(ToString::to_string).collect(),
        total: Some(service.provider_count()),
        ..OpenProblem::new(kind, &service.id.to_string())
    }
}

/// The service with the most consumers comes first. Also returns the number of omitted ones.
fn of_failing_services(sources: &ProblemSources<'_>, crashes: &Crashes<'_>) -> (Vec<OpenProblem>, usize) {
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
        if let Some(rule) = service_health.blocked_by() {
            return OpenProblem {
                count: Some(rule.count),
                reason: Some(rule.rule.clone()),
                at: rule.at,
                by: rule.by.clone(),
                blocked_by: Some(rule),
                ..of_service(OpenProblemKind::Blocked, service_health)
            };
        }
        let kind = if service.provider_count() > 0 {
            OpenProblemKind::NoneServing
        } else {
            OpenProblemKind::NoProvider
        };
        let problem = OpenProblem {
            count: Some(service_health.consumers),
            at: last_departure(service, sources),
            cause: why_none_serves(service, sources.now),
            ..of_service(kind, service_health)
        };
        match kind {
            OpenProblemKind::NoProvider => crashes.explain(problem, &sources.provider_ids(service)),
            _ => problem,
        }
    };
    (failing.into_iter().map(describe).collect(), omitted)
}

/// A service that has always lived at another site is no problem.
fn of_remote_only(service_health: &ServiceHealth, sources: &ProblemSources<'_>) -> Option<OpenProblem> {
    let service = &service_health.service;
    if service_health.is_failing() || !service.providers().any(Instance::is_remote) {
        return None;
    }
    if service.providers().any(Instance::serves_locally) {
        return None;
    }
    let mut local = service.providers().filter(|provider| !provider.is_remote()).peekable();
    let at = last_departure(service, sources);
    if local.peek().is_none() && at.is_none_or(|at| at < sources.now - MOVE_PERIOD) {
        return None;
    }
    let serving = service.providers().filter(|one| one.is_remote() && one.is_serving());
    let sites: Vec<String> = serving.filter_map(Instance::site).collect();
    let count = Some(sites.len()).filter(|count| *count > 0)?;
    Some(OpenProblem {
        count: Some(count),
        at,
        reason: Some(Vec::from_iter(BTreeSet::from_iter(sites)).join(", ")),
        cause: local.find_map(|provider| fault_of(provider, sources.now)),
        ..of_service(OpenProblemKind::RemoteOnly, service_health)
    })
}

/// An instance that starts, or that an operator has taken out, is no problem.
fn of_degraded_services(sources: &ProblemSources<'_>) -> Vec<OpenProblem> {
    let describe = |service_health: &ServiceHealth| {
        let service = &service_health.service;
        let cause = service
            .providers()
            .find_map(|provider| fault_of(provider, sources.now))?;
        Some(OpenProblem {
            count: Some(service_health.serving),
            at: last_departure(service, sources),
            cause: Some(cause),
            ..of_service(OpenProblemKind::Degraded, service_health)
        })
    };
    let degraded = sources
        .services
        .iter()
        .map(Arc::as_ref)
        .filter(|one| one.state == ServiceState::Degraded);
    degraded.filter_map(describe).collect()
}

/// The reason of one instance of a service in which none is serving. A fault comes before what is intended.
pub(super) fn why_none_serves(service: &Service, now: Timestamp) -> Option<Message> {
    let fault = service.providers().find_map(|provider| fault_of(provider, now));
    fault.or_else(|| service.providers().find_map(|provider| intended_absence(provider, now)))
}

fn intended_absence(instance: &Instance, now: Timestamp) -> Option<Message> {
    let address = &instance.address;
    Some(match instance.health(now) {
        Health::Disabled(DisabledCause::Registered) => message!(
            FaultDisabledByClient,
            "{address} has registered itself as disabled or out of service",
            address = address
        ),
        Health::Disabled(DisabledCause::Operator { by, .. }) => message!(
            FaultDisabledByOperator,
            "{address} was disabled by {user}",
            address = address,
            user = by
        ),
        Health::Disabled(DisabledCause::ZeroWeight { .. }) => {
            message!(FaultZeroWeight, "{address} has the weight 0", address = address)
        }
        Health::Drained => message!(FaultDrained, "{address} is drained", address = address),
        Health::Starting(_) => message!(FaultStarting, "{address} is still starting", address = address),
        _ => return None,
    })
}

/// Why an instance is not serving, unless that is intended.
fn fault_of(instance: &Instance, now: Timestamp) -> Option<Message> {
    let address = &instance.address;
    Some(match instance.health(now) {
        Health::Up | Health::Starting(_) | Health::Disabled(_) | Health::Drained => return None,
        Health::Suspect | Health::Unhealthy(UnhealthyCause::MissedHeartbeats) => {
            message!(
                FaultMissedHeartbeats,
                "{address} has stopped sending heartbeats",
                address = address
            )
        }
        Health::Disconnected | Health::Hidden => {
            message!(
                FaultDisconnected,
                "{address} has lost its connection to the registry",
                address = address
            )
        }
        Health::Unhealthy(UnhealthyCause::Reported) => {
            message!(FaultReported, "{address} reports that it is down", address = address)
        }
        Health::Unhealthy(UnhealthyCause::FailedCheck(_)) => {
            message!(FaultCheck, "{address} is failing its health check", address = address)
        }
    })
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

fn of_error_jump(jump: &ErrorJump) -> OpenProblem {
    OpenProblem {
        namespaces: vec![jump.namespace.clone()],
        at: Some(jump.since),
        errors: Some(ErrorShares {
            present: jump.error_share,
            usual: jump.usual_share,
            method: jump.method.clone(),
        }),
        ..OpenProblem::new(OpenProblemKind::ErrorJump, &jump.service)
    }
}

fn of_rollout(rollout: &Rollout) -> OpenProblem {
    let kind = match rollout.state {
        RolloutState::Paused => OpenProblemKind::RolloutPaused,
        _ => OpenProblemKind::RolloutRolledBack,
    };
    OpenProblem {
        namespaces: vec![rollout.config.namespace.clone()],
        at: Some(rollout.since),
        by: Some(rollout.by.clone()),
        cause: rollout.cause.clone(),
        config: Some(rollout.config.clone()),
        ..OpenProblem::new(kind, &rollout.config.data_id)
    }
}

fn of_canary_release((config, since): &(ConfigName, Timestamp)) -> OpenProblem {
    OpenProblem {
        namespaces: vec![config.namespace.clone()],
        at: Some(*since),
        config: Some(config.clone()),
        ..OpenProblem::new(OpenProblemKind::CanaryRelease, &config.data_id)
    }
}

/// One problem for each host and namespace, with its newest event. Other problems cover the addresses in `explained`.
fn of_expiries(sources: &ProblemSources<'_>, explained: &BTreeSet<&str>) -> Vec<OpenProblem> {
    let mut by_host: BTreeMap<(String, &str), Vec<&EventEntry>> = BTreeMap::new();
    let is_recent_expiry = |entry: &&EventEntry| {
        // Without quorum, every client that renews elsewhere becomes a suspect. The real problem is the lost quorum.
        let is_preserved = entry.event == EventKind::SelfPreservation && entry.origin != EventOrigin::Provisional;
        let is_expiry = entry.event == EventKind::Expired || is_preserved;
        let is_local_provider = entry.side == Side::Provider && entry.origin != EventOrigin::OtherSite;
        let is_recent = entry.at >= sources.now - RECENT_PERIOD;
        is_expiry && is_local_provider && is_recent && !explained.contains(&*entry.address)
    };
    for entry in sources.expiries.iter().filter(is_recent_expiry) {
        let host = Address::parse(&entry.address).host.into_owned();
        by_host.entry((host, &entry.namespace)).or_default().push(entry);
    }
    let describe = |((host, _), entries): (&(String, &str), &Vec<&EventEntry>)| {
        let newest = entries.first()?;
        let kind = if newest.event == EventKind::SelfPreservation {
            OpenProblemKind::SelfPreservation
        } else {
            OpenProblemKind::Expired
        };
        Some(OpenProblem {
            namespaces: vec![newest.namespace.clone()],
            count: Some(entries.len()),
            at: Some(newest.at),
            ..OpenProblem::new(kind, host)
        })
    };
    by_host.iter().filter_map(describe).collect()
}

fn of_rule(rule: &RuleSummary) -> Option<OpenProblem> {
    let kind = match rule.state {
        RuleState::Active | RuleState::Disabled => return None,
        RuleState::NoMatch => OpenProblemKind::NoMatch,
        RuleState::Invalid => OpenProblemKind::Invalid,
        RuleState::Misplaced => OpenProblemKind::Misplaced,
    };
    Some(OpenProblem {
        namespaces: vec![rule.config.name.namespace.clone()],
        at: rule.config.current.at,
        by: rule.config.current.user.clone(),
        config: Some(rule.config.name.clone()),
        ..OpenProblem::new(kind, &rule.config.name.data_id)
    })
}

fn of_drain(drain: &Drain) -> OpenProblem {
    OpenProblem {
        namespaces: drain.namespaces.clone(),
        count: Some(drain.services),
        at: Some(drain.at),
        until: drain.until,
        by: Some(drain.by.clone()),
        reason: Some(drain.reason.clone()).filter(|reason| !reason.is_empty()),
        ..OpenProblem::new(OpenProblemKind::Drained, &drain.address)
    }
}

fn of_corrupt_record(record: &CorruptRecord) -> OpenProblem {
    OpenProblem {
        reason: Some(record.reason.clone()),
        ..OpenProblem::new(OpenProblemKind::Undecodable, &record.name)
    }
}

#[cfg(test)]
mod tests {

    use orana_core::{NamespaceId, Revision};
    use orana_kernel::fixture::view_of;
    use orana_traffic::RuleEvaluation;

    use super::*;

    fn expiry(address: &str, side: Side, event: EventKind) -> EventEntry {
        EventEntry {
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
    fn summaries(events: &[EventEntry], member_events: Vec<MemberEvent>) -> Vec<String> {
        let crashes = events.iter().filter(|entry| entry.event != EventKind::Removed);
        let sources = ProblemSources {
            now: Timestamp::from_secs(200),
            departures: events.to_vec(),
            expiries: events.to_vec(),
            removals: events.to_vec(),
            crashes: crashes.cloned().collect(),
            member_events,
            ..ProblemSources::default()
        };
        let problems = join_losses(find_problems(&sources).0, &sources);
        problems.iter().map(summary::summarize).collect()
    }

    #[test]
    fn a_crash_is_one_problem_and_a_clean_shutdown_is_none() {
        use EventKind::{Closed, Expired, Removed};
        let pay_is_down = "pay has no instances (consumers: 0); its last instance, a:1, stopped without deregistering";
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
                &["2 services are down after losing their instances at the same time: pay, ship"],
            ),
            (
                vec![event(99, "ship", "b:1", Closed), event(1, "pay", "a:1", Closed)],
                &[pay_is_down, &pay_is_down.replace("pay", "ship").replace("a:1", "b:1")],
            ),
        ] {
            assert_eq!(summaries(&events, Vec::new()), expected, "{events:?}");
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
    fn a_loss_after_the_crash_of_a_member_names_that_member() {
        let restart = MemberEvent {
            at: Timestamp::from_secs(70),
            member: "m:7711".to_owned(),
            event: orana_api::timeline::MemberEventKind::StartedAfterCrash,
        };
        for (second, has_hint) in [(10, false), (100, true)] {
            let found = summaries(
                &[event(second, "pay", "a:1", EventKind::Expired)],
                vec![restart.clone()],
            );
            assert_eq!(found[0].contains("member m:7711 restarted"), has_hint, "{found:?}");
        }
    }

    #[test]
    fn an_instance_that_is_lost_three_times_keeps_reconnecting() {
        for (seconds, expected) in [(&[20, 10][..], 0), (&[20, 20, 20], 0), (&[30, 20, 10], 1)] {
            let events = seconds
                .iter()
                .map(|second| event(*second, "pay", "a:1", EventKind::Disconnected));
            assert_eq!(
                summaries(&Vec::from_iter(events), Vec::new()).len(),
                expected,
                "{seconds:?}"
            );
        }
    }

    #[test]
    fn problems_beyond_the_limit_are_counted() {
        let sources = ProblemSources {
            of_clients: vec![OpenProblem::new(OpenProblemKind::StaleClient, "pay"); MAX_PROBLEMS_OF_A_KIND + 3],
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
                OpenProblem::new(OpenProblemKind::NoAdministrator, "m:7711"),
                OpenProblem::new(OpenProblemKind::Unreachable, "m:7711"),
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
        let found = problems
            .iter()
            .map(|problem| (problem.kind, &*problem.subject, problem.count));
        let expected = [
            (OpenProblemKind::Unreachable, "m:7711", None),
            (OpenProblemKind::NoProvider, "a.Missing::", Some(2)),
            (OpenProblemKind::Blocked, "a.Routed::", Some(1)),
            (OpenProblemKind::NoneServing, "a.Off::", Some(0)),
            (OpenProblemKind::Undecodable, "drains/h", None),
            (OpenProblemKind::SelfPreservation, "h", Some(2)),
            (OpenProblemKind::NoAdministrator, "m:7711", None),
        ];
        assert_eq!(Vec::from_iter(found), expected);
    }
}
