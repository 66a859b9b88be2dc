//! `zone-aware`: picks one of several registries (`ZoneAwareClusterInvoker`): the preferred one, else
//! one in the caller's zone, else by weight, else any.

use orana_core::{Invocation, RpcError, RpcErrorCode, ServiceUrl};

use super::RegistryReference;
use super::multi_registry::with_providers;
use crate::call::{call_setting, scale_random};

/// Attachments with the zone of a call, and whether other zones are forbidden.
const ZONE: &str = "registry_zone";
const ZONE_FORCE: &str = "registry_zone_force";

const DEFAULT_WEIGHT: u32 = 100;

/// Selects the registry for a call by preference, zone and weight.
pub fn select_by_zone(
    consumer: &ServiceUrl,
    registries: &[RegistryReference],
    invocation: &Invocation,
) -> Result<usize, RpcError> {
    let states = registries
        .iter()
        .map(|reference| (&reference.registry, reference.invoker.is_available()));
    match eligible_registries(consumer, states.clone(), invocation) {
        EligibleRegistries::One(index) => Ok(with_providers(registries, index)),
        EligibleRegistries::ByWeight(total) => {
            let mut point = scale_random(fastrand::u64(..), total);
            let covers = |weight: u64| {
                let is_chosen = point < weight;
                point = point.saturating_sub(weight);
                is_chosen
            };
            let by_weight = states.clone().map(weight).position(covers);
            // A registry may have lost its providers since the total was computed.
            let any = || states.clone().position(|(_, is_up)| is_up);
            Ok(by_weight.or_else(any).unwrap_or(0))
        }
        EligibleRegistries::NoneInZone(zone) => {
            let has_providers_in_zone = |reference: &RegistryReference| {
                reference.registry.parameter("zone") == Some(zone) && (reference.has_providers)()
            };
            // The error of that registry says why its providers cannot be called.
            if let Some(index) = registries.iter().position(has_providers_in_zone) {
                return Ok(index);
            }
            let message = format!(
                "no registry in zone `{zone}` has an available provider, and `registry_zone_force` forbids other zones"
            );
            Err(RpcError::new(RpcErrorCode::NoInvokerAfterFilter, message))
        }
    }
}

/// The registries that may serve a call.
enum EligibleRegistries<'a> {
    /// Only the registry with this index.
    One(usize),
    /// All with an available provider, by weight. Contains the sum of the weights.
    ByWeight(u64),
    /// None: the call must not leave this zone.
    NoneInZone(&'a str),
}

/// The weight of a registry. 0 if it has no available provider.
fn weight((registry, is_up): (&ServiceUrl, bool)) -> u64 {
    match is_up {
        true => u64::from(registry.number_or("weight", DEFAULT_WEIGHT)),
        false => 0,
    }
}

/// Each item of `registries` is the URL of a registry, and whether it has an available provider.
fn eligible_registries<'a, 'r>(
    consumer: &'a ServiceUrl,
    mut registries: impl Iterator<Item = (&'r ServiceUrl, bool)> + Clone,
    invocation: &'a Invocation,
) -> EligibleRegistries<'a> {
    let find =
        |matches: &dyn Fn(&ServiceUrl) -> bool| registries.clone().position(|(url, is_up)| is_up && matches(url));
    if let Some(preferred) = find(&|url| url.flag_or("preferred", false)) {
        return EligibleRegistries::One(preferred);
    }
    if let Some(zone) = call_setting(invocation, consumer, ZONE) {
        if let Some(same) = find(&|url| url.parameter("zone") == Some(zone)) {
            return EligibleRegistries::One(same);
        }
        if call_setting(invocation, consumer, ZONE_FORCE).is_some_and(|text| text.eq_ignore_ascii_case("true")) {
            return EligibleRegistries::NoneInZone(zone);
        }
    }
    match registries.clone().map(weight).sum() {
        // If no registry has an available provider, the call fails at the first one with the reason.
        0 => EligibleRegistries::One(registries.position(|(_, is_up)| is_up).unwrap_or(0)),
        total => EligibleRegistries::ByWeight(total),
    }
}

/// Returns the share of calls such as `invocation` that each registry receives from
/// [`select_by_zone`], for explanations. `registries` has the URL of each registry and whether it has
/// an available provider. All shares are 0 if the call must not leave a zone without available
/// providers.
pub fn registry_shares(consumer: &ServiceUrl, registries: &[(&ServiceUrl, bool)], invocation: &Invocation) -> Vec<f64> {
    let states = registries.iter().copied();
    let eligible = eligible_registries(consumer, states.clone(), invocation);
    let share = |(index, state)| match eligible {
        EligibleRegistries::One(chosen) => f64::from(u8::from(index == chosen)),
        EligibleRegistries::ByWeight(total) => weight(state) as f64 / total as f64,
        EligibleRegistries::NoneInZone(_) => 0.0,
    };
    states.enumerate().map(share).collect()
}
