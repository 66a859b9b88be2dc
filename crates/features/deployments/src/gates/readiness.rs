//! Tells whether the instances at an address are serving and known to their consumers: the counterpart of a drain's progress.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use orana_access::{Caller, ProtocolKind};
use orana_api::findings::Finding;
use orana_api::gates::{GetReadiness, Readiness};
use orana_catalog::{Instance, ProbeOwner, Service, ServiceKind, View};
use orana_core::{Revision, Timestamp};
use orana_kernel::events::EventQuery;
use orana_kernel::health_endpoint::{ProbeKind, health_probe};
use orana_kernel::lookup::{may_read_details, parse_address};
use orana_member::wall_time;
use orana_state::AccountId;
use orana_transport::ApiResult;

use super::opener::is_not_ready;
use crate::Deployments;

const MAX_REASONS: usize = 10;
const MAX_PROBED_SIBLINGS: usize = 5;
/// The default interval at which Eureka clients poll, and so the longest time that a list takes to reach them.
pub const EUREKA_POLL_TIME: Duration = Duration::from_secs(30);
/// The same for Nacos clients over HTTP.
const NACOS_POLL_TIME: Duration = Duration::from_secs(10);

/// How many consumers of some instances have a list with them.
pub struct ConsumerProgress {
    /// The number of consumers that the responding members know.
    pub total: usize,
    /// The number of those that have all lists.
    pub notified: usize,
    /// Whether further consumers are expected to reconnect.
    pub has_missing_clients: bool,
    /// The members whose consumers are unknown.
    pub unresponsive_members: Vec<String>,
    apply_time: Duration,
    has_eureka_clients: bool,
}

impl Deployments {
    /// Asks all members which consumers of these instances have lists that include the revision `needed`.
    pub async fn consumer_progress(&self, found: &[(&Arc<Service>, &Instance)], needed: Revision) -> ConsumerProgress {
        let services = Vec::from_iter(found.iter().map(|(service, _)| service.as_ref()));
        let report = self.kernel.subscribers(services, needed).await;
        let mut is_notified = BTreeMap::new();
        let mut apply_time = Duration::ZERO;
        for ((service, instance), subscribers) in found.iter().zip(&report.by_directory) {
            for subscriber in subscribers.iter().filter(|one| one.subscribes_to(&service.id)) {
                if subscriber.protocol == ProtocolKind::Eureka && !instance.may_be_in_eureka_lists() {
                    continue;
                }
                *is_notified.entry(subscriber.client()).or_insert(true) &=
                    subscriber.progress.includes(needed.min(service.revision));
                apply_time = apply_time.max(self.apply_times.of(service, instance));
            }
        }
        let mut subscribers = report.by_directory.iter().flatten();
        ConsumerProgress {
            total: is_notified.len(),
            notified: is_notified.values().filter(|is_notified| **is_notified).count(),
            has_missing_clients: report.members_missing_clients.iter().any(|(_, delay)| !delay.is_zero()),
            apply_time,
            has_eureka_clients: subscribers.any(|one| one.protocol == ProtocolKind::Eureka),
            unresponsive_members: report.unresponsive_members,
        }
    }

    /// The gate fails open, so a listed instance may not be ready. A deployment must not drain its predecessor yet.
    async fn failing_probes(&self, caller: &Caller, view: &View, found: &[(&Arc<Service>, &Instance)]) -> Vec<String> {
        let mut probes = BTreeMap::new();
        for (service, instance) in found {
            let is_interface = service.kind == ServiceKind::Interface;
            let application = if is_interface { &**instance.application() } else { "" };
            if probes.len() < MAX_REASONS
                && !instance.is_persistent()
                && view
                    .gate_policy(service, application)
                    .is_some_and(|policy| policy.has_probe)
                && let Some(probe) = health_probe(view.records(), service, instance, ProbeKind::Readiness)
            {
                probes.insert(probe, &service.id);
            }
        }
        let account = caller.account_name().as_deref().map(AccountId::new);
        let outcomes = Vec::from_iter(
            probes
                .iter()
                .map(|(probe, id)| self.kernel.probe(ProbeOwner::new(account, &id.namespace), probe)),
        );
        let outcomes = join_all(outcomes).await;
        let failing = probes
            .iter()
            .zip(outcomes)
            .filter(|(_, outcome)| is_not_ready(*outcome));
        failing
            .map(|((probe, id), outcome)| {
                format!(
                    "{id}: listed, but its readiness probe fails ({})",
                    probe.report(outcome)
                )
            })
            .collect()
    }

    /// Tries each address once, and its siblings only if that fails.
    async fn add_reachability(&self, caller: &Caller, found: &[(&Arc<Service>, &Instance)], readiness: &mut Readiness) {
        let by_address = BTreeMap::from_iter(found.iter().map(|(service, one)| (&one.address, (*service, *one))));
        for (service, instance) in by_address.into_values().take(MAX_REASONS) {
            if let Finding::InstancesReachable { .. } =
                self.kernel.test_reachability(caller, service, &[instance]).await
            {
                continue;
            }
            let siblings = service
                .providers()
                .filter(|one| one.serves_locally() && one.address != instance.address);
            let tried = Vec::from_iter(std::iter::once(instance).chain(siblings.take(MAX_PROBED_SIBLINGS)));
            let finding = self.kernel.test_reachability(caller, service, &tried).await;
            match &finding {
                Finding::InstancesUnreachable { addresses, .. }
                    if addresses.contains(&instance.address.to_string()) =>
                {
                    readiness.not_serving.push(orana_wording::describe(&finding));
                }
                _ => readiness.is_reachability_unknown = true,
            }
        }
    }

    /// The event log has the end of a hold or a drain, and every other change of an instance.
    async fn is_unchanged_since(
        &self,
        caller: &Caller,
        found: &[(&Arc<Service>, &Instance)],
        since: Timestamp,
    ) -> bool {
        let mut registrations = found.iter().flat_map(|(_, instance)| &instance.registrations);
        let addresses = BTreeSet::from_iter(found.iter().map(|(_, instance)| instance.address.to_string()));
        let query = EventQuery {
            subjects: Vec::from_iter(addresses),
            from: Some(since),
            limit: 1,
            ..EventQuery::default()
        };
        registrations.all(|one| one.registered_at < since) && self.kernel.search_events(caller, query).await.is_empty()
    }

    /// Tells whether the instances at an address are serving, and how many of their consumers have a list with them.
    pub async fn get_readiness(self: &Arc<Self>, caller: &Caller, request: GetReadiness) -> ApiResult<Readiness> {
        let address = parse_address("address", &request.address)?;
        let view = self.kernel.view(caller).await?;
        let registered = view.registered_address(&address, request.namespace.as_ref());
        let addresses = Vec::from_iter(registered.into_iter().chain([address]));
        let mut found = Vec::from_iter(addresses.iter().flat_map(|address| view.instances_at(address)));
        found.retain(|(service, instance)| {
            let is_wanted = request
                .namespace
                .as_ref()
                .is_none_or(|wanted| *wanted == service.id.namespace);
            is_wanted && !instance.is_remote() && may_read_details(service, caller)
        });
        let not_serving = found.iter().filter(|(_, instance)| !instance.is_serving());
        let reasons =
            not_serving.map(|(service, instance)| format!("{}: {}", service.id, instance.health(wall_time())));
        let mut readiness = Readiness {
            revision: view.revision,
            instances: found.len(),
            not_serving: reasons.take(MAX_REASONS).collect(),
            is_reachability_unknown: false,
            consumers: 0,
            notified: 0,
            apply_ms: 0,
            is_settled: false,
            missing_clients: false,
            unresponsive_members: Vec::new(),
        };
        if readiness.not_serving.is_empty() {
            readiness.not_serving = self.failing_probes(caller, &view, &found).await;
        }
        if request.probe && readiness.not_serving.is_empty() {
            self.add_reachability(caller, &found, &mut readiness).await;
        }
        if found.is_empty() || !readiness.not_serving.is_empty() {
            return Ok(readiness);
        }

        let needed = request
            .revision
            .map_or(view.revision, |wanted| wanted.min(view.revision));
        let progress = self.consumer_progress(&found, needed).await;
        readiness.consumers = progress.total;
        readiness.notified = progress.notified;
        readiness.apply_ms = progress.apply_time.as_millis() as u64;
        if request.revision.is_none() && progress.total > 0 {
            let delivery_time = if progress.has_eureka_clients {
                EUREKA_POLL_TIME
            } else {
                NACOS_POLL_TIME
            };
            readiness.is_settled = self
                .is_unchanged_since(caller, &found, wall_time() - delivery_time - progress.apply_time)
                .await;
        }
        readiness.missing_clients = progress.has_missing_clients;
        readiness.unresponsive_members = progress.unresponsive_members;
        Ok(readiness)
    }
}
