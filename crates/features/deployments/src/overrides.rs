//! What an operator lays over a registered instance: its state, weight, metadata and health check.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::message;
use orana_api::services::{self as api, ChangeInstance};
use orana_catalog::{Instance, Service, SettingChange};
use orana_kernel::lookup::{ServiceRef, find_service, owner_of, parse_address, provider_at};
use orana_state::setting::{CheckMethod, HealthCheck};
use orana_transport::{ApiError, ApiResult, shorten};

use crate::Deployments;

/// In the unit of the catalog, where 100 is the default.
const MAX_WEIGHT: f64 = 1_000_000.0;

const MAX_CHECK_PATH_BYTES: usize = 1_000;

/// An instance as it was before an operator changed it.
pub struct OverriddenInstance {
    /// The service that the request named.
    pub service: Arc<Service>,
    /// Its provider at the requested address.
    pub provider: Instance,
}

/// Only its own site can change or remove an instance.
pub(crate) fn reject_remote(provider: &Instance) -> ApiResult<()> {
    let Some(site) = provider.site() else {
        return Ok(());
    };
    Err(ApiError::conflict(message!(
        RemoteInstance,
        "`{address}` is registered at the site `{site}`; change it there, or drain its address here",
        address = provider.address,
        site = site
    )))
}

/// `weight_unit` is the weight in the catalog that operators call 1.
pub(crate) fn setting_change(request: &ChangeInstance, weight_unit: f64) -> ApiResult<SettingChange> {
    let weight = request.weight.map(|weight| weight * weight_unit);
    if weight.is_some_and(|weight| !(0.0..=MAX_WEIGHT).contains(&weight)) {
        let cause = message!(
            InvalidWeight,
            "expected a number from 0 to {limit}",
            limit = MAX_WEIGHT / weight_unit
        );
        return Err(ApiError::invalid("weight", cause));
    }
    let method = match &request.check {
        None => None,
        Some(api::HealthCheck::None) => Some(CheckMethod::Manual),
        Some(api::HealthCheck::Tcp) => Some(CheckMethod::Tcp),
        Some(api::HealthCheck::Http { path }) => {
            if !path.starts_with('/')
                || path.len() > MAX_CHECK_PATH_BYTES
                || !path.bytes().all(|byte| byte.is_ascii_graphic())
            {
                let cause = message!(InvalidCheckPath, "expected a path such as `/health`");
                return Err(ApiError::invalid("check", cause));
            }
            Some(CheckMethod::Http {
                path: path.clone(),
                headers: Vec::new(),
            })
        }
    };
    let mut change = SettingChange {
        enabled: request.enabled,
        opens_gate: request.enabled == Some(true),
        weight,
        check: method.map(|method| Some(HealthCheck { method, port: None })),
        reason: shorten(&request.reason.as_deref().unwrap_or_default()),
        ..SettingChange::default()
    };
    for (key, value) in request.metadata.clone().unwrap_or_default() {
        if key.is_empty() {
            let cause = message!(EmptyMetadataKey, "a metadata key cannot be empty");
            return Err(ApiError::invalid("metadata", cause));
        }
        match value {
            Some(value) => _ = change.added_metadata.insert(key, value),
            None => _ = change.removed_metadata.insert(key),
        }
    }
    Ok(change)
}

impl Deployments {
    /// Enables or disables an instance, or sets its weight, metadata or health check.
    ///
    /// # Errors
    /// If there is no such instance, the caller may not change it, or its consumers would ignore the change.
    pub async fn override_instance(&self, caller: &Caller, request: &ChangeInstance) -> ApiResult<OverriddenInstance> {
        let address = parse_address("address", &request.address)?;
        let wanted = ServiceRef::new(&request.id, &request.namespace, &request.group).for_change();
        let service = find_service(&self.kernel.view(caller).await?, caller, wanted)?;
        let provider = provider_at(&service, &address)?;
        reject_remote(provider)?;
        let owner = owner_of(&service, provider);
        let mut change = setting_change(request, provider.weight_unit())?;
        let sets_parameters = change.weight.is_some() || change.metadata.is_some() || !change.added_metadata.is_empty();
        if sets_parameters && service.id.key().is_some() {
            return Err(ApiError::conflict(message!(
                DubboParameters,
                "Dubbo consumers take weight and parameters from the URL of a provider and from rules; use \
                 `orana rule set weight`, or write a rule",
            )));
        }
        // A Nacos script can set weight 0 for a Dubbo provider, and no rule lifts that.
        let has_zero_weight = provider
            .setting
            .as_ref()
            .is_some_and(|setting| setting.weight == Some(0.0));
        if service.id.key().is_some() && request.enabled == Some(true) && has_zero_weight {
            change.weight = Some(provider.primary().record(&address).weight);
        }
        self.kernel
            .change_setting(caller, &owner, &provider.key(), &change)
            .await?;
        let provider = provider.clone();
        Ok(OverriddenInstance { service, provider })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_weight_is_in_the_unit_of_the_instance() {
        for (weight, unit, expected) in [
            (2.5, 100.0, Some(250.0)),
            (50.0, 1.0, Some(50.0)),
            (-1.0, 1.0, None),
            (10_001.0, 100.0, None),
        ] {
            let request = ChangeInstance {
                weight: Some(weight),
                ..ChangeInstance::default()
            };
            assert_eq!(
                setting_change(&request, unit).ok().and_then(|change| change.weight),
                expected,
                "{weight}"
            );
        }
    }
}
