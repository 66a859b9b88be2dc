//! The registered processes, in the form of Prometheus' `http_sd_configs`.
//!
//! ```text
//!  instances that the caller may read ─┬─▶ processes.rs: port and path of the metrics ─┬─▶ labels.rs ─▶ groups
//!                                      └─▶ nacos.rs: the registered address ───────────┘
//! ```
//!
//! A list takes one pass over the instances, and decodes one registration of each process.

mod labels;
mod nacos;
mod processes;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::monitor::{ListPrometheusTargets, PrometheusTargetList, PrometheusTargets};
use orana_api::processes::InstanceState;
use orana_catalog::{Instance, Service, describe_health};
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::Blocking;
use orana_kernel::lookup::{may_read_details, services_in};
use orana_member::wall_time;
use orana_transport::ApiResult;

use crate::Traffic;
use labels::LabelSet;

/// The services that a caller may read.
struct ReadableServices {
    services: Vec<Arc<Service>>,
    overrides_acls: bool,
    now: Timestamp,
}

/// An instance, or a registered consumer.
#[derive(Clone, Copy)]
struct ServiceEntry<'s> {
    service: &'s Service,
    instance: &'s Instance,
    /// `None` for a consumer.
    state: Option<InstanceState>,
}

impl ReadableServices {
    /// Without the entries whose host no URL can contain: a client must not add a path to its target. Each site
    /// scrapes its own instances.
    fn entries(&self) -> impl Iterator<Item = ServiceEntry<'_>> {
        let entries = self.services.iter().flat_map(|service| self.entries_of(service));
        entries.filter(|entry| {
            let is_readable = self.overrides_acls || !entry.instance.is_protected();
            is_readable && !entry.instance.is_remote() && is_host(&entry.instance.address.host)
        })
    }

    fn entries_of<'s>(&self, service: &'s Service) -> impl Iterator<Item = ServiceEntry<'s>> + use<'s> {
        let now = self.now;
        let providers = service.instances.iter().map(move |instance| ServiceEntry {
            service,
            instance,
            state: Some(describe_health(&instance.health(now))),
        });
        let consumers = service.registered_consumers.iter().map(move |instance| ServiceEntry {
            service,
            instance,
            state: None,
        });
        providers.chain(consumers)
    }
}

impl ServiceEntry<'_> {
    fn is_of_interface(&self) -> bool {
        self.service.id.key().is_some()
    }
}

fn is_host(text: &str) -> bool {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '-' | '_' | ':');
    !text.is_empty() && text.chars().all(is_legal)
}

/// A process has the best state of its instances, so that one disabled interface of fifty does not describe it.
fn better_state(one: Option<InstanceState>, other: Option<InstanceState>) -> Option<InstanceState> {
    one.into_iter().chain(other).min_by_key(|state| match state {
        InstanceState::Up => 0,
        InstanceState::Starting => 1,
        InstanceState::Suspect => 2,
        InstanceState::Unhealthy => 3,
        InstanceState::Disabled => 4,
        InstanceState::Drained => 5,
        InstanceState::Terminating => 6,
    })
}

/// Joins the addresses with equal labels, which makes the answer short.
fn group_by_labels(targets: impl Iterator<Item = (String, LabelSet)>) -> PrometheusTargetList {
    let mut groups: BTreeMap<LabelSet, Vec<String>> = BTreeMap::new();
    for (address, labels) in targets {
        groups.entry(labels).or_default().push(address);
    }
    let groups = groups.into_iter().map(|(labels, mut targets)| {
        targets.sort_unstable();
        PrometheusTargets {
            targets,
            labels: labels.into_map(),
        }
    });
    PrometheusTargetList(groups.collect())
}

impl Traffic {
    /// Lists the processes of all applications, each with the port and the path of its metrics.
    pub async fn prometheus_targets(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListPrometheusTargets,
    ) -> ApiResult<PrometheusTargetList> {
        let namespace = request.namespace.clone();
        let list = move |readable: &ReadableServices| processes::list_targets(readable, &request);
        self.list_targets(caller, namespace, list).await
    }

    /// Lists the registered addresses with the labels of Nacos: all, or those of a namespace, or of the services
    /// with one name in it.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn nacos_prometheus_targets(
        self: &Arc<Self>,
        caller: &Caller,
        namespace: Option<NamespaceId>,
        service: Option<String>,
    ) -> ApiResult<PrometheusTargetList> {
        let list = move |readable: &ReadableServices| nacos::list_targets(readable, service.as_deref());
        self.list_targets(caller, namespace, list).await
    }

    async fn list_targets(
        self: &Arc<Self>,
        caller: &Caller,
        namespace: Option<NamespaceId>,
        list: impl FnOnce(&ReadableServices) -> PrometheusTargetList + Send + 'static,
    ) -> ApiResult<PrometheusTargetList> {
        let view = self.kernel.view(caller).await?;
        self.run_job(caller, move |_, caller| {
            let mut services = services_in(&view, namespace.as_ref());
            services.retain(|service| may_read_details(service, caller));
            Ok(list(&ReadableServices {
                services,
                overrides_acls: caller.overrides_acls(),
                now: wall_time(),
            }))
        })
        .await
    }
}
