//! `prefer`: registries in a fixed order. A later registry is only used while all earlier ones are down
//! or have no provider.

use orana_core::{Invocation, RpcError, ServiceUrl};

use super::RegistryReference;
use super::multi_registry::with_providers;

/// Selects the registry with [`preferred_registry`].
pub fn select_by_preference(
    _: &ServiceUrl,
    registries: &[RegistryReference],
    _: &Invocation,
) -> Result<usize, RpcError> {
    let states = registries.iter();
    let states = states.map(|reference| ((reference.is_reachable)(), reference.invoker.is_available()));
    Ok(with_providers(registries, preferred_registry(states)))
}

/// Returns the index of the registry to use. Each item of `registries` tells whether the registry is
/// reachable and whether it has an available provider. The first registry with both wins, then the first
/// with a provider, since an old list is better than none. Otherwise the first one is used, whose error
/// explains why no provider is available.
pub fn preferred_registry(registries: impl Iterator<Item = (bool, bool)> + Clone) -> usize {
    let mut all = registries.clone();
    let mut with_provider = registries;
    let first = all.position(|(is_reachable, has_provider)| is_reachable && has_provider);
    first
        .or_else(|| with_provider.position(|(_, has_provider)| has_provider))
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(states: &[(bool, bool)]) -> usize {
        preferred_registry(states.iter().copied())
    }

    #[test]
    fn a_later_registry_is_used_only_while_earlier_ones_are_down_or_have_no_provider() {
        assert_eq!(chosen(&[(true, true), (true, true)]), 0);
        assert_eq!(chosen(&[(true, false), (true, true)]), 1);
        assert_eq!(chosen(&[(false, true), (true, true)]), 1);
        assert_eq!(chosen(&[(false, true), (true, false)]), 0);
        assert_eq!(chosen(&[(false, false), (false, true)]), 1);
        assert_eq!(chosen(&[(true, false), (true, false)]), 0);
        assert_eq!(chosen(&[]), 0);
    }
}
