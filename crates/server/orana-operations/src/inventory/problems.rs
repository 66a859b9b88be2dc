//! Decides what needs an operator.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orana_api::configs::{ConfigName, RuleState, RuleSummary};
use orana_api::drains::Drain;
use orana_api::events::{EventEntry, EventKind, EventOrigin};
use orana_api::overview::{ErrorShares, OpenProblem, OpenProblemKind};
use orana_api::services::ServiceState;
use orana_api::{Message, Side, message};
use orana_catalog::{CorruptRecord, Health, Instance, Service, UnhealthyCause};
use orana_core::Timestamp;

use super::service_health::ServiceHealth;
use crate::monitor::jumps::ErrorJump;

pub(super) const MAX_PROBLEMS_OF_A_KIND: usize = 12;
/// An expiry is a problem for this long.
const RECENT_PERIOD: Duration = Duration::from_mins(30);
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
    pub(super) error_jumps: Vec<ErrorJump>,
    /// Each with its start.
    pub(super) canary_releases: Vec<(ConfigName, Timestamp)>,
    pub(super) rules: Vec<RuleSummary>,
    pub(super) drains: Vec<Drain>,
    pub(super) corrupt: Vec<CorruptRecord>,
}

/// The most urgent kind comes first.
pub(super) fn find_problems(sources: &ProblemSources<'_>) -> Vec<OpenProblem> {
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
    let kinds: [Vec<OpenProblem>; 11] = [
        faults,
        of_failing_services(sources),
        sources.error_jumps.iter().map(of_error_jump).collect(),
        remote_only,
        degraded,
        sources.corrupt.iter().map(of_corrupt_record).collect(),
        of_expiries(sources),
        sources.rules.iter().filter_map(of_rule).collect(),
        sources.drains.iter().map(of_drain).collect(),
        sources.canary_releases.iter().map(of_canary_release).collect(),
        hint,
    ];
    kinds
        .into_iter()
        .flat_map(|kind| kind.into_iter().take(MAX_PROBLEMS_OF_A_KIND))
        .collect()
}

fn of_service(kind: OpenProblemKind, service_health: &ServiceHealth) -> OpenProblem {
    let service = &service_health.service;
    OpenProblem {
        namespaces: vec![service.id.namespace.to_string()],
        called_by: service_health.called_by.iter().map(ToString::to_string).collect(),
        total: Some(service.provider_count()),
        ..OpenProblem::new(kind, &service.id.to_string())
    }
}

/// The service with the most consumers comes first.
fn of_failing_services(sources: &ProblemSources<'_>) -> Vec<OpenProblem> {
    let mut failing: Vec<&ServiceHealth> = sources
        .services
        .iter()
        .map(Arc::as_ref)
        .filter(|one| one.is_failing())
        .collect();
    failing.sort_by_key(|service_health| Reverse(service_health.consumers));
    failing.truncate(MAX_PROBLEMS_OF_A_KIND);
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
        OpenProblem {
            count: Some(service_health.consumers),
            at: last_departure(service, &sources.departures),
            cause: service.providers().find_map(|provider| fault_of(provider, sources.now)),
            ..of_service(kind, service_health)
        }
    };
    failing.into_iter().map(describe).collect()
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
    let at = last_departure(service, &sources.departures);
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
            at: last_departure(service, &sources.departures),
            cause: Some(cause),
            ..of_service(OpenProblemKind::Degraded, service_health)
        })
    };
    let degraded = sources
        .services
        .iter()
        .map(Arc::as_ref)
        .filter(|one| one.state == ServiceState::Degraded);
    degraded.filter_map(describe).take(MAX_PROBLEMS_OF_A_KIND).collect()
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
fn last_departure(service: &Service, departures: &[EventEntry]) -> Option<Timestamp> {
    let key = service.id.key();
    let name = key.as_ref().map_or(&*service.id.name, |key| key.interface());
    let is_own = |entry: &&EventEntry| {
        let is_named = entry.service == name || service.mapped_applications.contains(&entry.service);
        let is_local = entry.origin != EventOrigin::OtherSite;
        is_named && is_local && entry.side == Side::Provider && entry.namespace == *service.id.namespace
    };
    let failing = service.providers().filter(|one| !one.is_serving() && !one.is_remote());
    let changes = failing.map(|provider| provider.primary().changed_at);
    changes
        .chain(departures.iter().find(is_own).map(|entry| entry.at))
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

fn of_canary_release((config, since): &(ConfigName, Timestamp)) -> OpenProblem {
    OpenProblem {
        namespaces: vec![config.namespace.clone()],
        at: Some(*since),
        config: Some(config.clone()),
        ..OpenProblem::new(OpenProblemKind::CanaryRelease, &config.data_id)
    }
}

/// One problem for each host, with its newest event.
fn of_expiries(sources: &ProblemSources<'_>) -> Vec<OpenProblem> {
    let mut by_host: BTreeMap<String, Vec<&EventEntry>> = BTreeMap::new();
    let is_recent_expiry = |entry: &&EventEntry| {
        // A minority holds back each client that it does not hear. Its problem is the missing majority.
        let is_preserved = entry.event == EventKind::SelfPreservation && entry.origin != EventOrigin::Provisional;
        let is_expiry = entry.event == EventKind::Expired || is_preserved;
        let is_local_provider = entry.side == Side::Provider && entry.origin != EventOrigin::OtherSite;
        is_expiry && is_local_provider && entry.at >= sources.now - RECENT_PERIOD
    };
    for entry in sources.departures.iter().filter(is_recent_expiry) {
        let host = orana_state::Address::parse(&entry.address).host.into_owned();
        by_host.entry(host).or_default().push(entry);
    }
    let describe = |(host, entries): (&String, &Vec<&EventEntry>)| {
        let newest = entries.first()?;
        let kind = if newest.event == EventKind::SelfPreservation {
            OpenProblemKind::SelfPreservation
        } else {
            OpenProblemKind::Expired
        };
        let namespaces: BTreeSet<String> = entries.iter().map(|entry| entry.namespace.clone()).collect();
        Some(OpenProblem {
            namespaces: Vec::from_iter(namespaces),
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

    use super::*;
    use crate::fixture::snapshot_of;
    use crate::governance::dry_run::RuleEvaluation;

    fn expiry(address: &str, side: Side, event: EventKind) -> EventEntry {
        EventEntry {
            revision: 1,
            at: Timestamp::from_millis(1),
            event,
            origin: EventOrigin::Cluster,
            address: address.to_owned(),
            namespace: "public".to_owned(),
            service: "a.B".to_owned(),
            side,
            user: None,
            protocol: None,
            client: None,
        }
    }

    #[test]
    fn problems_come_in_the_order_of_their_urgency() {
        let snapshot = snapshot_of(&[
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
            services: &Vec::from_iter(snapshot.services.iter().map(service_health)),
            departures: vec![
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
        let problems = find_problems(&sources);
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
