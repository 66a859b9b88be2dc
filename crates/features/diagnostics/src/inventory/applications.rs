//! The services, grouped by the applications that provide and call them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use ahash::RandomState;
use orana_access::Caller;
use orana_api::applications::{
    Application, ApplicationDetails, ApplicationGraph, ApplicationInstance, ApplicationList, GetApplication,
    GetApplicationGraph, ListApplications, Neighbor,
};
use orana_api::{Side, message};
use orana_catalog::{Instance, Service, ServiceKind};
use orana_core::NamespaceId;
use orana_kernel::Blocking;
use orana_kernel::lookup::{may_read_details, services_in};
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_traffic::{CallRates, CallTotals, GroupBy};
use orana_transport::{ApiError, ApiResult};

use super::processes::describe_process;
use super::service_health::ServiceHealth;
use crate::Diagnostics;

/// An application in one namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ApplicationKey<'s> {
    pub(super) name: &'s str,
    pub(super) namespace: &'s NamespaceId,
}

/// What the services say about an application.
#[derive(Default)]
pub(super) struct ApplicationSummary<'s> {
    /// By host and port.
    providers: HashMap<(&'s str, u16), &'s Instance, RandomState>,
    /// By host and process id, because a consumer has no port.
    consumers: HashMap<(&'s str, u32), &'s Instance, RandomState>,
    services_provided: usize,
    services_called: usize,
    pub(super) releases: BTreeSet<&'s str>,
}

impl<'s> ApplicationSummary<'s> {
    /// Each process once: the addresses of providers, and the consumers on other hosts. Every count of
    /// instances comes from here. Those of other sites do not count.
    pub(super) fn processes(&self) -> Vec<(Side, &'s Instance)> {
        let hosts: HashSet<&str, RandomState> = self.providers.keys().map(|(host, _)| *host).collect();
        let only_consuming = self.consumers.iter().filter(|((host, _), _)| !hosts.contains(host));
        let providers = self.providers.values().map(|instance| (Side::Provider, *instance));
        providers
            .chain(only_consuming.map(|(_, instance)| (Side::Consumer, *instance)))
            .collect()
    }

    fn add(&mut self, side: Side, instance: &'s Instance) {
        let host = &*instance.address.host;
        match side {
            Side::Provider => self.providers.entry((host, instance.address.port)).or_insert(instance),
            Side::Consumer => self.consumers.entry((host, instance.process_id())).or_insert(instance),
        };
        if !instance.release().is_empty() {
            self.releases.insert(instance.release());
        }
    }
}

pub(super) fn summarize<'s>(
    services: impl IntoIterator<Item = &'s Arc<Service>>,
) -> BTreeMap<ApplicationKey<'s>, ApplicationSummary<'s>> {
    summarize_some(services, |_| true)
}

/// The processes of one namespace.
#[derive(Default)]
pub(super) struct InstanceCounts {
    pub(super) total: usize,
    /// Those that serve at least one service, or only call services.
    pub(super) serving: usize,
}

/// By namespace.
pub(super) fn count_instances(services: &[Arc<ServiceHealth>]) -> BTreeMap<&str, InstanceCounts> {
    let mut serving: HashSet<_, RandomState> = HashSet::default();
    for health in services {
        let providers = health.service.providers();
        let providers = providers.filter(|one| one.is_serving() && health.disabling_rule(one).is_none());
        serving.extend(providers.map(|provider| (&*health.service.id.namespace, &provider.address)));
    }
    let mut by_namespace: BTreeMap<&str, InstanceCounts> = BTreeMap::new();
    for (key, application) in summarize(services.iter().map(|health| &health.service)) {
        let counts = by_namespace.entry(key.namespace).or_default();
        for (side, instance) in application.processes() {
            counts.total += 1;
            counts.serving +=
                usize::from(side == Side::Consumer || serving.contains(&(key.namespace, &instance.address)));
        }
    }
    by_namespace
}

/// Only the applications whose name is wanted.
fn summarize_some<'s>(
    services: impl IntoIterator<Item = &'s Arc<Service>>,
    is_wanted: impl Fn(&str) -> bool,
) -> BTreeMap<ApplicationKey<'s>, ApplicationSummary<'s>> {
    let mut applications: BTreeMap<ApplicationKey<'s>, ApplicationSummary<'s>> = BTreeMap::new();
    for service in services {
        let key = |name: &'s str| ApplicationKey {
            name,
            namespace: &service.id.namespace,
        };
        for (side, instances) in [
            (Side::Provider, &service.instances),
            (Side::Consumer, &service.registered_consumers),
        ] {
            for run in instances.chunk_by(|one, other| one.application() == other.application()) {
                let Some(name) = run
                    .first()
                    .map(Instance::application)
                    .filter(|name| !name.is_empty() && is_wanted(name))
                else {
                    continue;
                };
                let summary = applications.entry(key(name)).or_default();
                let local = run.iter().filter(|instance| !instance.is_remote());
                local.for_each(|instance| summary.add(side, instance));
            }
        }
        // The instances of a Dubbo 3 application are no service of their own.
        if service.kind != ServiceKind::Application {
            for name in service.provided_by.iter().filter(|name| is_wanted(name)) {
                applications.entry(key(name)).or_default().services_provided += 1;
            }
            for name in service.called_by.iter().filter(|name| is_wanted(name)) {
                applications.entry(key(name)).or_default().services_called += 1;
            }
        }
    }
    applications
}

fn texts<'a>(items: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    BTreeSet::from_iter(items).into_iter().map(str::to_owned).collect()
}

/// The services between an application and one of its neighbors.
#[derive(Default)]
struct GraphEdge {
    services: usize,
    calls: Option<CallTotals>,
}

/// The applications on the other side of the services that `name` provides or calls, the busiest one first.
fn neighbors(standings: &[Arc<ServiceHealth>], name: &str, own_side: Side, rates: &CallRates) -> Vec<Neighbor> {
    let mut edges: BTreeMap<&str, GraphEdge> = BTreeMap::new();
    for service_health in standings {
        let (own, others) = match own_side {
            Side::Provider => (&service_health.service.provided_by, &service_health.called_by),
            Side::Consumer => (&service_health.called_by, &service_health.service.provided_by),
        };
        if !own.contains(name) {
            continue;
        }
        for neighbor in others {
            let edge = edges.entry(neighbor).or_default();
            edge.services += 1;
            let calling = if own_side == Side::Provider { &**neighbor } else { name };
            if let Some(calls) = rates.get(
                &service_health.service.id.namespace,
                &format!("{calling} {}", service_health.service.id.short_name()),
            ) {
                edge.calls.get_or_insert_default().add(calls);
            }
        }
    }
    let describe = |(name, edge): (&str, GraphEdge)| Neighbor {
        name: name.to_owned(),
        services: edge.services,
        calls: edge.calls.map(|calls| calls.describe(1)).unwrap_or_default(),
    };
    let mut neighbors: Vec<Neighbor> = edges.into_iter().map(describe).collect();
    neighbors.sort_by_key(|neighbor| Reverse((neighbor.calls.calls, neighbor.services)));
    neighbors
}

impl Diagnostics {
    /// Lists the applications of each namespace.
    pub async fn list_applications(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListApplications,
    ) -> ApiResult<ApplicationList> {
        let services = services_in(&self.kernel.view(caller).await?, request.namespace.as_ref());
        let rates = CallRates::read(&self.features.traffic, GroupBy::Application).await;
        self.run_job(caller, move |this, _| {
            let words = SearchWords::new(request.q.as_deref());
            let mut found = Vec::from_iter(summarize(&services));
            found.retain(|(key, summary)| {
                words.occur_in(key.name) || summary.releases.iter().any(|release| words.occur_in(release))
            });
            let selected = this
                .kernel
                .pages(&request)
                .describing(&found, |(key, summary)| Application {
                    name: key.name.to_owned(),
                    namespace: NamespaceId::from_stored(key.namespace),
                    instances: summary.processes().len(),
                    services_provided: summary.services_provided,
                    services_called: summary.services_called,
                    releases: texts(summary.releases.iter().copied()),
                    calls: rates.in_namespace(key.namespace, key.name),
                })?;
            Ok(ApplicationList {
                page: selected.page,
                applications: selected.rows,
                releases: texts(found.iter().flat_map(|(_, summary)| &summary.releases).copied()),
            })
        })
        .await
    }

    /// Shows one application with its instances.
    pub async fn get_application(
        self: &Arc<Self>,
        caller: &Caller,
        request: GetApplication,
    ) -> ApiResult<ApplicationDetails> {
        let standings = self
            .standings_of_application(caller, &request.name, request.namespace.as_ref())
            .await?;
        let rates = CallRates::read(&self.features.traffic, GroupBy::Host).await;
        let mut key_conflicts = Vec::new();
        let namespaces = BTreeSet::from_iter(standings.iter().map(|one| one.service.id.namespace.clone()));
        for namespace in namespaces.iter().filter(|_| !caller.is_guest()) {
            key_conflicts
                .extend(Box::pin(self.features.configs.key_conflicts_of(caller, namespace, &request.name)).await?);
        }
        self.run_job(caller, move |this, caller| {
            let name = request.name.as_str();
            let services = standings.iter().map(|service_health| &service_health.service);
            let readable = services.filter(|service| may_read_details(service, caller));
            let summaries = summarize_some(readable, |other| other == name);

            let words = SearchWords::new(request.q.as_deref());
            let mut processes = Vec::new();
            for (key, summary) in &summaries {
                processes.extend(
                    summary
                        .processes()
                        .into_iter()
                        .map(|(side, instance)| (key.namespace, side, instance)),
                );
            }
            processes.retain(|(.., instance)| words.occur_in(&instance.address.to_string()));
            processes.sort_by_cached_key(|(namespace, _, instance)| {
                (*namespace, instance.address.to_string(), instance.process_id())
            });
            let (now, records) = (wall_time(), this.kernel.records(caller));
            let selected = this
                .kernel
                .pages(&request)
                .describing(&processes, |(namespace, side, instance)| {
                    let mut of_namespace = standings
                        .iter()
                        .filter(|service_health| service_health.service.id.namespace == **namespace);
                    let rule = of_namespace.find_map(|service_health| service_health.disabling_rule(instance));
                    ApplicationInstance {
                        process: describe_process(&records, instance, *side, rule, now),
                        namespace: NamespaceId::from_stored(namespace),
                        calls: rates.of(&instance.address.to_string()),
                    }
                })?;

            let ids = |is_wanted: &dyn Fn(&ServiceHealth) -> bool| {
                let wanted = standings.iter().filter(|service_health| is_wanted(service_health));
                wanted
                    .map(|service_health| service_health.service.id.to_string())
                    .collect()
            };
            Ok(ApplicationDetails {
                page: selected.page,
                name: name.to_owned(),
                namespaces: Vec::from_iter(namespaces),
                provides: ids(&|service_health| service_health.service.provided_by.contains(name)),
                calls: ids(&|service_health| service_health.called_by.contains(name)),
                releases: texts(summaries.values().flat_map(|summary| &summary.releases).copied()),
                key_conflicts,
                instances: selected.rows,
            })
        })
        .await
    }

    /// Shows the callers of an application, and the applications that it calls.
    pub async fn application_graph(
        self: &Arc<Self>,
        caller: &Caller,
        request: GetApplicationGraph,
    ) -> ApiResult<ApplicationGraph> {
        let standings = self
            .standings_of_application(caller, &request.name, request.namespace.as_ref())
            .await?;
        let rates = CallRates::read(&self.features.traffic, GroupBy::CallerAndService).await;
        Ok(ApplicationGraph {
            callers: neighbors(&standings, &request.name, Side::Provider, &rates),
            called: neighbors(&standings, &request.name, Side::Consumer, &rates),
            revision: self.kernel.revision(),
            name: request.name,
        })
    }

    /// The services that an application provides, calls or follows.
    async fn standings_of_application(
        self: &Arc<Self>,
        caller: &Caller,
        name: &str,
        namespace: Option<&NamespaceId>,
    ) -> ApiResult<Vec<Arc<ServiceHealth>>> {
        let view = self.kernel.view(caller).await?;
        let book = self.features.traffic.rule_index(&view).await?;
        let services = self.services_around(&view, name, namespace).await;
        let mut standings = self.shared_health(caller, &book, services).await?;
        standings.retain(|service_health| service_health.involves(name));
        if standings.is_empty() {
            return Err(ApiError::not_found(message!(
                NoSuchApplication,
                "no process of the application `{name}` is registered",
                name = name
            )));
        }
        Ok(standings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use orana_kernel::fixture::view_of;

    #[test]
    fn each_process_counts_once_whichever_services_it_has() {
        let view = view_of(&[
            "dubbo://10.0.0.1:1/a.B?application=shop&release=3.3.6",
            "dubbo://10.0.0.1:1/a.C?application=shop",
            "dubbo://10.0.0.2:1/a.C?application=shop",
            "dubbo://10.0.0.3:1/a.D?application=shop",
            "consumer://10.0.0.1/a.D?application=shop&category=consumers&pid=1",
            "consumer://10.0.1.1/a.B?application=web&category=consumers&pid=1&timestamp=1",
            "consumer://10.0.1.1/a.B?application=web&category=consumers&pid=1&timestamp=2",
            "consumer://10.0.1.1/a.C?application=web&category=consumers&pid=2",
        ]);
        let summaries = summarize(view.services());
        let counts = summaries.iter().map(|(key, summary)| {
            (
                key.name,
                summary.processes().len(),
                summary.services_provided,
                summary.services_called,
            )
        });
        assert_eq!(Vec::from_iter(counts), [("shop", 3, 3, 1), ("web", 2, 0, 2)]);
    }
}
