//! The problems of clients: wrong names, missed changes, and addresses that several hosts claim.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orana_api::clients::ClientUse;
use orana_api::overview::{OpenProblem, OpenProblemKind};
use orana_core::{NamespaceId, Timestamp};

use super::near_match::RequestedName;
use super::survey::{ClientSurvey, STALE_AFTER};
use super::unresolved::Mistake;

/// A starting process asks for its alternative names one after the other.
const STARTUP_TIME: Duration = Duration::from_secs(10);
const MAX_NAMED_CLIENTS: usize = 5;

impl ClientSurvey {
    /// One problem for each cause, however many processes have it. With `only`, just those of that process.
    pub(crate) fn problems(&self, only: Option<usize>, now: Timestamp) -> Vec<OpenProblem> {
        let mut groups = self.of_mistakes(now);
        groups.extend(self.of_wrong_clusters(now));
        groups.extend(self.of_stale_clients(now));
        groups.extend(self.of_address_conflicts(now));
        groups.retain(|(_, processes)| only.is_none_or(|process| processes.contains(&process)));
        let complete = |(problem, processes): (OpenProblem, BTreeSet<usize>)| {
            let first_connections = processes.iter().filter_map(|process| self.connections(*process).next());
            OpenProblem {
                count: problem.count.or(Some(processes.len())),
                clients: first_connections.take(MAX_NAMED_CLIENTS).map(|one| one.id()).collect(),
                ..problem
            }
        };
        groups.into_iter().map(complete).collect()
    }

    /// One problem for each service that was removed after its last instance left, and that has subscribers again.
    pub(crate) fn of_removed_services(&self) -> impl Iterator<Item = OpenProblem> {
        self.awaited.iter().filter_map(|(name, processes)| {
            let RequestedName::Service(id) = name else {
                return None;
            };
            let applications = processes
                .iter()
                .filter_map(|one| self.processes[*one].application.clone());
            Some(OpenProblem {
                at: Some(*self.departures.get(name)?),
                namespaces: vec![id.namespace.clone()],
                count: Some(processes.len()),
                called_by: BTreeSet::from_iter(applications).into_iter().collect(),
                ..OpenProblem::new(OpenProblemKind::NoProvider, &id.to_string())
            })
        })
    }

    /// What a process has lacked for more than a minute.
    pub(super) fn stale_uses(&self, process: usize, now: Timestamp) -> impl Iterator<Item = &ClientUse> {
        self.connections(process)
            .filter(move |client| client.since.is_none_or(|at| at + STALE_AFTER <= now))
            .flat_map(move |client| client.stale_uses(now))
    }

    /// The start of the oldest connection. A client that only sends long polls has none.
    fn started_at(&self, process: usize) -> Option<Timestamp> {
        self.connections(process).filter_map(|client| client.since).min()
    }

    fn of_mistakes(&self, now: Timestamp) -> Vec<(OpenProblem, BTreeSet<usize>)> {
        let mut groups: BTreeMap<_, (&Mistake, BTreeSet<usize>)> = BTreeMap::new();
        for mistake in &self.mistakes {
            if self
                .started_at(mistake.process)
                .is_none_or(|at| at + STARTUP_TIME <= now)
            {
                let key = (&mistake.requested, &self.processes[mistake.process].application);
                let (_, processes) = groups.entry(key).or_insert((mistake, BTreeSet::new()));
                processes.insert(mistake.process);
            }
        }
        let describe = |(mistake, processes): (&Mistake, BTreeSet<usize>)| {
            let problem = match &mistake.requested {
                RequestedName::Service(id) => {
                    OpenProblem::new(OpenProblemKind::UnresolvedSubscription, &id.to_string())
                }
                RequestedName::Config(id) => OpenProblem {
                    config: Some(id.to_name()),
                    ..OpenProblem::new(OpenProblemKind::ConfigNotFound, &id.data_id)
                },
            };
            let mut namespace = mistake.requested.namespace();
            if !self.existing_namespaces.contains(namespace) {
                namespace = mistake.meant.name.namespace();
            }
            let problem = OpenProblem {
                namespaces: vec![NamespaceId::from_stored(namespace)],
                application: self.processes[mistake.process].application.clone(),
                near_match: Some(mistake.meant.describe(&mistake.requested)),
                at: processes.iter().filter_map(|process| self.started_at(*process)).min(),
                ..problem
            };
            (problem, processes)
        };
        groups.into_values().map(describe).collect()
    }

    /// One for each service and application.
    fn of_wrong_clusters(&self, now: Timestamp) -> Vec<(OpenProblem, BTreeSet<usize>)> {
        let mut groups = BTreeMap::new();
        for (position, process) in self.processes.iter().enumerate() {
            if self.started_at(position).is_some_and(|at| at + STARTUP_TIME > now) {
                continue;
            }
            let rows = self
                .connections(position)
                .flat_map(|client| client.uses_of_wrong_clusters());
            // Spring Cloud Alibaba subscribes to its own name and cluster, even if it does not register.
            for row in rows.filter(|row| process.application.as_ref() != Some(&row.name)) {
                let service = row.service.as_ref().unwrap_or(&row.name);
                let (_, processes) = groups.entry((service, &process.application)).or_insert_with(|| {
                    let problem = OpenProblem {
                        namespaces: vec![row.namespace.clone()],
                        application: process.application.clone(),
                        near_match: row.near_match.clone(),
                        at: row.since,
                        ..OpenProblem::new(OpenProblemKind::UnresolvedSubscription, service)
                    };
                    (problem, BTreeSet::new())
                });
                processes.insert(position);
            }
        }
        groups.into_values().collect()
    }

    /// One for each application and namespace. `reason` names what it lacks.
    fn of_stale_clients(&self, now: Timestamp) -> Vec<(OpenProblem, BTreeSet<usize>)> {
        let mut groups: BTreeMap<(&str, &str), (OpenProblem, BTreeSet<usize>)> = BTreeMap::new();
        for (position, process) in self.processes.iter().enumerate() {
            let subject = process.application.as_ref().unwrap_or(&process.host);
            for row in self.stale_uses(position, now) {
                let (_, processes) = groups.entry((subject, &row.namespace)).or_insert_with(|| {
                    let problem = OpenProblem {
                        namespaces: vec![row.namespace.clone()],
                        application: process.application.clone(),
                        reason: Some(row.name.clone()),
                        ..OpenProblem::new(OpenProblemKind::StaleClient, subject)
                    };
                    (problem, BTreeSet::new())
                });
                processes.insert(position);
            }
        }
        groups.into_values().collect()
    }

    /// Containers on different hosts often register the same bridge address, such as `172.17.0.2`. A reconnect also leaves
    /// two connections for a moment, so only established ones of one protocol count.
    fn of_address_conflicts(&self, now: Timestamp) -> Vec<(OpenProblem, BTreeSet<usize>)> {
        let mut claims: BTreeMap<_, BTreeMap<&str, usize>> = BTreeMap::new();
        for position in 0..self.processes.len() {
            for client in self.connections(position) {
                if client.lease.is_none() || client.since.is_none_or(|at| at + STALE_AFTER > now) {
                    continue;
                }
                for (namespace, address) in client.shared_addresses() {
                    let hosts = claims.entry((namespace, address, client.protocol())).or_default();
                    hosts.insert(client.peer_host(), position);
                }
            }
        }
        claims.retain(|_, hosts| hosts.len() > 1);
        let describe = |((namespace, address, _), hosts): ((&str, String, _), BTreeMap<&str, usize>)| {
            let named = Vec::from_iter(hosts.keys().copied().take(MAX_NAMED_CLIENTS));
            let problem = OpenProblem {
                namespaces: vec![NamespaceId::from_stored(namespace)],
                count: Some(hosts.len()),
                reason: Some(named.join(", ")),
                ..OpenProblem::new(OpenProblemKind::AddressConflict, &address)
            };
            (problem, hosts.into_values().collect())
        };
        claims.into_iter().map(describe).collect()
    }
}
