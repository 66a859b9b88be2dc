//! The providers and consumers of one service, and the settings of a provider.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::processes::{Consumer, ServiceInstance};
use orana_api::services::{
    ChangeInstance, CompareInstances, Comparison, ConsumerList, ListConsumers, ListInstances, ParameterDifference,
    ServiceInstanceList,
};
use orana_api::{Side, TextList, message};
use orana_catalog::{Instance, Records, Service};
use orana_core::Timestamp;
use orana_deployments::OverriddenInstance;
use orana_kernel::Blocking;
use orana_kernel::lookup::{ServiceRef, find_service, owner_of, provider_at};
use orana_kernel::masking::sees_service_secrets;
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_state::Address;
use orana_traffic::{CallRates, GroupBy};
use orana_transport::{ApiError, ApiResult};

use super::parse_address;
use super::processes::{describe_consumer, describe_process, parameters};
use super::service_health::ServiceHealth;
use crate::Diagnostics;

const COMPARED_INSTANCES: RangeInclusive<usize> = 2..=8;
/// These differ between all processes.
const UNCOMPARED_PARAMETERS: [&str; 2] = ["pid", "timestamp"];
fn describe(
    records: &Records,
    service: &Service,
    provider: &Instance,
    disabling_rule: Option<&str>,
    caller: &Caller,
    rates: &CallRates,
    now: Timestamp,
) -> ServiceInstance {
    ServiceInstance {
        process: describe_process(records, provider, Side::Provider, disabling_rule, now),
        called_address: service.called_address(provider).to_string(),
        namespace: service.id.namespace.clone(),
        parameters: parameters(service, provider, sees_service_secrets(caller, service)),
        calls: rates.of(&provider.address.to_string()),
    }
}

fn compare(addresses: Vec<String>, sides: &[BTreeMap<String, String>]) -> Comparison {
    let mut keys: BTreeSet<&String> = sides.iter().flat_map(BTreeMap::keys).collect();
    keys.retain(|key| !UNCOMPARED_PARAMETERS.contains(&key.as_str()));
    let mut differences = Vec::new();
    for key in &keys {
        let values: Vec<Option<String>> = sides.iter().map(|side| side.get(*key).cloned()).collect();
        if values.iter().any(|value| Some(value) != values.first()) {
            differences.push(ParameterDifference {
                key: (*key).clone(),
                values,
            });
        }
    }
    Comparison {
        addresses,
        equal: keys.len() - differences.len(),
        differences,
    }
}

impl Diagnostics {
    /// Lists the providers of a service. Those that are not serving come first.
    pub async fn list_instances(
        self: &Arc<Self>,
        caller: &Caller,
        request: ListInstances,
    ) -> ApiResult<ServiceInstanceList> {
        let service_health = self
            .find_service_health(caller, ServiceRef::new(&request.id, &request.namespace, &request.group))
            .await?;
        let rates = CallRates::read(&self.features.traffic, GroupBy::Host).await;
        self.run_job(caller, move |this, caller| {
            let words = SearchWords::new(request.q.as_deref());
            let mut providers: Vec<&Instance> = service_health.service.providers().collect();
            let records = this.kernel.records(caller);
            providers.retain(|provider| {
                let pod = || records.pod_identity_of(provider).unwrap_or_default();
                words.is_empty()
                    || words.occur_in(&format!("{} {} {}", provider.address, provider.application(), pod()))
            });
            providers.sort_by_cached_key(|provider| {
                let is_serving = provider.is_serving() && service_health.disabling_rule(provider).is_none();
                (is_serving, provider.address.host.len(), provider.address.to_string())
            });
            let now = wall_time();
            let selected = this.kernel.pages(&request).describing(&providers, |provider| {
                let rule = service_health.disabling_rule(provider);
                describe(&records, &service_health.service, provider, rule, caller, &rates, now)
            })?;
            Ok(ServiceInstanceList {
                page: selected.page,
                instances: selected.rows,
            })
        })
        .await
    }

    /// Lists the registered consumers, then the other subscribers, such as gateways and Spring clients.
    pub async fn list_consumers(self: &Arc<Self>, caller: &Caller, request: ListConsumers) -> ApiResult<ConsumerList> {
        let view = self.kernel.view(caller).await?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group);
        let service_health = self
            .current_health(caller, &view, find_service(&view, caller, wanted)?)
            .await?;
        let service = &service_health.service;
        let words = SearchWords::new(request.q.as_deref());
        let has_words = |row: &Consumer| {
            let known =
                [&row.application, &row.release, &row.client_version].map(|text| text.as_deref().unwrap_or_default());
            words.occur_in(&format!(
                "{} {} {}",
                row.address,
                row.registered_through,
                known.join(" ")
            ))
        };
        let consumers = service.consumers(&service_health.subscribers).into_iter();
        let rows = consumers.filter_map(|consumer| describe_consumer(service, consumer));
        let selected = self
            .kernel
            .pages(&request)
            .of(&Vec::from_iter(rows.filter(|row| words.is_empty() || has_words(row))))?;
        Ok(ConsumerList {
            page: selected.page,
            consumers: selected.rows,
        })
    }

    /// Shows the parameters in which instances differ.
    pub async fn compare_instances(
        self: &Arc<Self>,
        caller: &Caller,
        request: CompareInstances,
    ) -> ApiResult<Comparison> {
        let view = self.kernel.view(caller).await?;
        let service = find_service(
            &view,
            caller,
            ServiceRef::new(&request.id, &request.namespace, &request.group),
        )?;
        let TextList(addresses) = TextList::split(&request.addresses);
        if !COMPARED_INSTANCES.contains(&addresses.len()) {
            return Err(ApiError::invalid(
                "addresses",
                message!(ComparedInstances, "select 2 to 8 instances"),
            ));
        }
        let mut sides = Vec::new();
        for address in &addresses {
            let provider = provider_at(&service, &Address::parse(address))?;
            sides.push(parameters(&service, provider, sees_service_secrets(caller, &service)));
        }
        Ok(compare(addresses, &sides))
    }

    /// Switches an instance off or on, or sets its weight, metadata or health check.
    pub async fn change_instance(
        self: &Arc<Self>,
        caller: &Caller,
        request: ChangeInstance,
    ) -> ApiResult<ServiceInstance> {
        let address = parse_address("address", &request.address)?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group).for_change();
        let OverriddenInstance { service, provider } =
            self.features.deployments.override_instance(caller, &request).await?;

        let rates = CallRates::read(&self.features.traffic, GroupBy::Host).await;
        let view = self.kernel.view(caller).await?;
        if let Ok(current) = find_service(&view, caller, wanted) {
            let health = self.service_health(caller, &view, current).await?;
            if let Ok(changed) = provider_at(&health.service, &address) {
                let rule = health.disabling_rule(changed);
                return Ok(describe(
                    view.records(),
                    &health.service,
                    changed,
                    rule,
                    caller,
                    &rates,
                    wall_time(),
                ));
            }
        }
        // The instance has deregistered in the meantime. The change applies when it returns, so this is not an error.
        let changed = view.with_current_setting(&owner_of(&service, &provider), &provider);
        Ok(describe(
            view.records(),
            &service,
            &changed,
            None,
            caller,
            &rates,
            wall_time(),
        ))
    }

    async fn find_service_health(
        self: &Arc<Self>,
        caller: &Caller,
        wanted: ServiceRef<'_>,
    ) -> ApiResult<Arc<ServiceHealth>> {
        let view = self.kernel.view(caller).await?;
        let service = find_service(&view, caller, wanted)?;
        self.service_health(caller, &view, service).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comparison_leaves_out_what_always_differs() {
        let side = |pairs: &[(&str, &str)]| {
            pairs
                .iter()
                .map(|(key, value)| (key.to_string(), value.to_string()))
                .collect()
        };
        let sides = [
            side(&[("pid", "1"), ("same", "x"), ("zone", "a")]),
            side(&[("pid", "2"), ("same", "x")]),
        ];
        let comparison = compare(Vec::new(), &sides);
        let expected = ParameterDifference {
            key: "zone".into(),
            values: vec![Some("a".into()), None],
        };
        assert_eq!((comparison.equal, comparison.differences), (1, vec![expected]));
    }
}
