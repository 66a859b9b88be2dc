//! All registrations of a host or a process.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::applications::{AddressDetails, AddressRegistration, GetAddress};
use orana_kernel::lookup::{may_read_details, parse_address, registrations_at, services_in};
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_transport::ApiResult;

use super::processes::describe_process;
use crate::Diagnostics;

impl Diagnostics {
    /// Shows all registrations of a host or a process, and its drains.
    pub async fn get_address(self: &Arc<Self>, caller: &Caller, request: GetAddress) -> ApiResult<AddressDetails> {
        let address = parse_address("host", &request.host)?;
        let view = self.kernel.view(caller).await?;
        let words = SearchWords::new(request.q.as_deref());
        let mut services = services_in(&view, request.namespace.as_ref());
        services.retain(|service| {
            registrations_at(service, &address).next().is_some()
                && may_read_details(service, caller)
                && words.occur_in(&service.id.to_string())
        });
        let standings = self
            .shared_health(caller, &self.features.traffic.rule_index(&view).await?, services)
            .await?;
        let drains = self
            .features
            .deployments
            .drains_at(caller, &view, &address, request.namespace.as_ref())
            .await?;

        let mut found = Vec::new();
        for service_health in &standings {
            found.extend(
                registrations_at(&service_health.service, &address)
                    .map(|(side, instance)| (service_health, side, instance)),
            );
        }
        let now = wall_time();
        let selected = self
            .kernel
            .pages(&request)
            .describing(&found, |(service_health, side, instance)| {
                let lease = instance.primary().lease;
                let remaining = lease.and_then(|lease| self.kernel.lease_remaining(lease));
                AddressRegistration {
                    process: describe_process(
                        view.records(),
                        instance,
                        *side,
                        service_health.disabling_rule(instance),
                        now,
                    ),
                    service: service_health.service.id.to_string(),
                    namespace: service_health.service.id.namespace.clone(),
                    expires_in_ms: remaining.map(|time| time.as_millis() as u64),
                }
            })?;
        Ok(AddressDetails {
            page: selected.page,
            address: address.to_string(),
            drains,
            registrations: selected.rows,
        })
    }
}

#[cfg(test)]
mod tests {
    use orana_kernel::lookup::parse_address;

    #[test]
    fn an_address_is_a_host_with_or_without_a_port() {
        for text in ["10.0.0.1", " web-1.example:80 ", "[::1]:80", "fd00::4"] {
            assert!(parse_address("address", text).is_ok(), "{text}");
        }
        for text in ["", "h:0", "h:0 ", "h:99999", "a b", "a/b"] {
            assert!(parse_address("address", text).is_err(), "{text}");
        }
    }
}
