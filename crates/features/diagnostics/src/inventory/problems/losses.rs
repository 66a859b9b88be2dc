//! Finds the services whose instances crashed, and joins those that crashed together into one problem.
//!
//! The event log is the only source, so every member comes to the same result, also after a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orana_api::Side;
use orana_api::events::{EventEntry, EventKind, EventOrigin};
use orana_api::findings::{AffectedService, Finding, FindingKind, ReportedFinding};
use orana_api::processes::Pod;
use orana_catalog::{Service, ServiceId};
use orana_core::{NamespaceId, Timestamp};
use orana_state::Address;

use super::ProblemSources;
use crate::events::is_crash;

/// A crashed service without consumers is a problem for this long.
pub(in crate::inventory) const CRASH_PERIOD: Duration = Duration::from_hours(1);
/// The leases of one host expire within this time of each other, because their last heartbeats differ.
const SAME_CAUSE_WINDOW: Duration = Duration::from_secs(15);
const RECONNECT_PERIOD: Duration = Duration::from_mins(10);
const MIN_RECONNECTS: usize = 3;

/// A kill explains what happens to its pod for this long. Kubernetes waits up to five minutes before it restarts a container.
const POD_CAUSE_PERIOD: Duration = Duration::from_mins(6);

/// The recent crashes of providers.
pub(super) struct Crashes<'s> {
    /// By the ID of their service. Each list starts with the newest one.
    by_service: BTreeMap<&'s str, Vec<&'s EventEntry>>,
    losses: &'s [EventEntry],
}

/// The out-of-memory kill or the eviction of a pod at about this time. Kubernetes may report it after the crash.
pub(super) fn pod_cause(losses: &[EventEntry], pod: &str, at: Timestamp) -> Option<Finding> {
    let mut recent = losses.iter().filter(|entry| entry.at.abs_diff(at) <= POD_CAUSE_PERIOD);
    recent.find_map(|entry| {
        let Pod { name, node, .. } = entry.pod.as_ref().filter(|other| other.name == pod)?.clone();
        match entry.event {
            EventKind::PodOutOfMemory => Some(Finding::PodOutOfMemory { pod: name }),
            EventKind::PodEvicted => Some(Finding::PodEvicted { pod: name, node }),
            _ => None,
        }
    })
}

fn is_local_provider(entry: &EventEntry) -> bool {
    entry.side == Side::Provider && entry.origin != EventOrigin::OtherSite
}

fn count_addresses<'e>(entries: impl Iterator<Item = &'e &'e EventEntry>) -> usize {
    BTreeSet::from_iter(entries.map(|entry| &entry.address)).len()
}

/// The IDs under which the event log has the former providers of a service. A mapped application that is still running
/// provides other versions of the interface, so its departures say nothing about this one.
pub(in crate::inventory) fn provider_ids(service: &Service, is_running: impl Fn(&ServiceId) -> bool) -> Vec<String> {
    let ServiceId { namespace, group, .. } = &service.id;
    let mapped = service.mapped_applications.iter();
    let mapped = mapped.map(|application| ServiceId::new(namespace, group, application));
    let mapped = mapped.filter(|id| service.provider_count() > 0 || !is_running(id));
    let ids = std::iter::once(service.id.clone()).chain(mapped);
    ids.map(|id| id.to_string()).collect()
}

impl<'s> Crashes<'s> {
    /// Leaves out the services whose last instance has since been stopped cleanly.
    pub(super) fn new(sources: &'s ProblemSources<'_>) -> Crashes<'s> {
        let mut by_service: BTreeMap<&str, Vec<&EventEntry>> = BTreeMap::new();
        for entry in sources
            .crashes
            .iter()
            .filter(|one| is_local_provider(one) && is_crash(one))
        {
            by_service.entry(&entry.service_id).or_default().push(entry);
        }
        for entry in sources.removals.iter().filter(|one| is_local_provider(one)) {
            let is_clean = matches!(entry.event, EventKind::Removed | EventKind::Closed) && !is_crash(entry);
            let newest = by_service.get(&*entry.service_id).and_then(|crashes| crashes.first());
            if is_clean && newest.is_some_and(|crash| crash.at < entry.at) {
                by_service.remove(&*entry.service_id);
            }
        }
        Crashes {
            by_service,
            losses: &sources.crashes,
        }
    }

    pub(super) fn service_ids(&self) -> impl Iterator<Item = &'s str> {
        self.by_service.keys().copied()
    }

    pub(super) fn addresses_of(&self, id: &str) -> impl Iterator<Item = &'s str> {
        self.by_service
            .get(id)
            .into_iter()
            .flatten()
            .map(|entry| &*entry.address)
    }

    /// Adds to the problem of a service without instances that its last ones crashed, if they did.
    pub(super) fn explain(&self, mut problem: ReportedFinding, provider_ids: &[String]) -> ReportedFinding {
        let crashes = provider_ids
            .iter()
            .filter_map(|id| self.by_service.get(id.as_str()))
            .flatten();
        let Some(last) = crashes.clone().max_by_key(|entry| entry.at) else {
            return problem;
        };
        problem.namespaces = vec![last.namespace.clone()];
        problem.at = Some(last.at);
        problem.causes.push(Finding::LastInstanceCrashed {
            address: last.address.clone(),
            instances: count_addresses(crashes.filter(|entry| entry.at + SAME_CAUSE_WINDOW >= last.at)),
        });
        let pod = last.pod.as_ref();
        problem
            .causes
            .extend(pod.and_then(|pod| pod_cause(self.losses, &pod.name, last.at)));
        problem
    }
}

/// Replaces the problems of services that crashed together, and those of their hosts, with one problem.
pub(in crate::inventory) fn join_losses(
    problems: Vec<ReportedFinding>,
    sources: &ProblemSources<'_>,
) -> Vec<ReportedFinding> {
    let mut losses = Vec::from_iter(problems.iter().filter(|problem| problem.crashed_instances().is_some()));
    losses.sort_by_key(|problem| (&problem.namespaces, problem.at, &problem.subject));
    let together = losses
        .chunk_by(|one, next| one.namespaces == next.namespaces && next.at <= one.at.map(|at| at + SAME_CAUSE_WINDOW));
    let mut joined = Vec::new();
    let mut replaced = BTreeSet::new();
    for group in together.filter(|group| group.len() > 1) {
        let (problem, hosts) = of_group(group, sources);
        replaced.extend(
            hosts
                .into_iter()
                .map(|host| (FindingKind::Expired, host, group[0].namespaces.clone())),
        );
        replaced.extend(
            group
                .iter()
                .map(|one| (one.kind(), one.subject.clone(), one.namespaces.clone())),
        );
        joined.push(problem);
    }
    let is_of_server = |problem: &ReportedFinding| sources.of_server.iter().any(|one| one.kind() == problem.kind());
    let mut remaining = problems;
    remaining
        .retain(|problem| !replaced.contains(&(problem.kind(), problem.subject.clone(), problem.namespaces.clone())));
    let position = remaining.iter().take_while(|problem| is_of_server(problem)).count();
    remaining.splice(position..position, joined);
    remaining
}

/// Returns the problem and the hosts of the lost instances. `group` is sorted by time.
fn of_group(group: &[&ReportedFinding], sources: &ProblemSources<'_>) -> (ReportedFinding, BTreeSet<String>) {
    let (first, last) = (group[0], group[group.len() - 1]);
    let period = first.at.map(|at| at - SAME_CAUSE_WINDOW)..=last.at.map(|at| at + SAME_CAUSE_WINDOW);
    let crashes = sources.crashes.iter().filter(|entry| {
        is_local_provider(entry)
            && is_crash(entry)
            && first.namespaces.contains(&entry.namespace)
            && period.contains(&Some(entry.at))
    });
    let crashes = Vec::from_iter(crashes);
    let mut services = Vec::from_iter(group.iter().map(|problem| AffectedService {
        id: problem.subject.clone(),
        lost: problem.crashed_instances().unwrap_or_default(),
        serving: 0,
        consumers: problem.finding.consumers_without_provider().unwrap_or_default(),
    }));
    let crashed = BTreeSet::from_iter(crashes.iter().map(|entry| &entry.service_id));
    for health in sources.services.iter().filter(|health| health.serving > 0) {
        let id = health.service.id.to_string();
        if crashed.contains(&id) {
            services.push(AffectedService {
                lost: count_addresses(crashes.iter().filter(|entry| entry.service_id == id)),
                id,
                serving: health.serving,
                consumers: health.consumers,
            });
        }
    }
    let finding = Finding::InstancesLost {
        first_service: first.subject.clone(),
        instances: count_addresses(crashes.iter()),
        down: group.iter().map(|problem| problem.subject.clone()).collect(),
        services,
    };
    let problem = ReportedFinding {
        namespaces: first.namespaces.clone(),
        at: first.at,
        ..finding.into()
    };
    let hosts = crashes
        .iter()
        .map(|entry| Address::parse(&entry.address).host.into_owned());
    (problem, hosts.collect())
}

/// One problem for each instance that keeps losing its connection or its lease.
pub(super) fn of_reconnects(sources: &ProblemSources<'_>) -> Vec<ReportedFinding> {
    // One incident can have several kinds of events, and one event for each service of the process.
    let mut incidents: BTreeMap<(&str, &str), BTreeMap<EventKind, BTreeSet<Timestamp>>> = BTreeMap::new();
    for entry in sources.crashes.iter().filter(|entry| is_local_provider(entry)) {
        if entry.at + RECONNECT_PERIOD >= sources.now && (is_crash(entry) || entry.event == EventKind::Disconnected) {
            let of_instance = incidents.entry((&entry.namespace, &entry.address)).or_default();
            let second = Timestamp::from_secs(entry.at.as_secs());
            of_instance.entry(entry.event).or_default().insert(second);
        }
    }
    let problems = incidents.into_iter().filter_map(|((namespace, address), by_kind)| {
        let times = by_kind.into_values().max_by_key(BTreeSet::len)?;
        let finding = Finding::ClientReconnecting {
            address: address.to_owned(),
            times: times.len(),
        };
        (times.len() >= MIN_RECONNECTS).then(|| ReportedFinding {
            at: times.first().copied(),
            ..ReportedFinding::new(finding, &NamespaceId::from_stored(namespace))
        })
    });
    problems.collect()
}
