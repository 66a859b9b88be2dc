//! The QoS ports of Dubbo 3 processes, in the form of Prometheus' `http_sd_configs`.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use ahash::RandomState;
use orana_access::Caller;
use orana_api::monitor::{ListPrometheusTargets, PrometheusLabels, PrometheusTargetList, PrometheusTargets};
use orana_api::services::DEFAULT_NAMESPACE;
use orana_catalog::Service;
use orana_state::InstanceAddress;

use crate::inventory::visible_services;
use crate::{OperationResult, Operations};

const DEFAULT_QOS_PORT: u16 = 22_222;

/// The targets of each namespace and application.
fn find_targets(services: &[Arc<Service>], default_port: u16) -> BTreeMap<(&str, &str), BTreeSet<String>> {
    let mut by_application: BTreeMap<(&str, &str), BTreeSet<String>> = BTreeMap::new();
    // Most services of an application have the same processes, so few URLs are parsed.
    let mut seen = HashSet::with_hasher(RandomState::new());
    for service in services.iter().filter(|service| !service.is_protected) {
        for process in service.instances.iter().chain(service.registered_consumers.iter()) {
            let address = &process.address;
            if process.release().starts_with('3')
                && seen.insert((&address.host, address.port, process.process_id(), process.application()))
            {
                let target = InstanceAddress {
                    port: process.url().number_or("qos.port", default_port),
                    ..address.clone()
                };
                by_application
                    .entry((&*service.id.namespace, &**process.application()))
                    .or_default()
                    .insert(target.to_string());
            }
        }
    }
    by_application
}

impl Operations {
    /// Lists the QoS ports of Dubbo 3 processes.
    pub async fn prometheus_targets(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListPrometheusTargets,
    ) -> OperationResult<PrometheusTargetList> {
        let services = visible_services(&self.catalog.snapshot().await?, caller, request.namespace.as_deref());
        let path = request.path.unwrap_or_else(|| "/metrics".to_owned());
        self.blocking(move |_| {
            let by_application = find_targets(&services, request.port.unwrap_or(DEFAULT_QOS_PORT));
            let groups = by_application
                .into_iter()
                .map(|((namespace, application), targets)| PrometheusTargets {
                    targets: Vec::from_iter(targets),
                    labels: PrometheusLabels {
                        application: application.to_owned(),
                        orana_namespace: (namespace != DEFAULT_NAMESPACE).then(|| namespace.to_owned()),
                        metrics_path: path.clone(),
                    },
                });
            Ok(PrometheusTargetList(groups.collect()))
        })
        .await
    }
}
