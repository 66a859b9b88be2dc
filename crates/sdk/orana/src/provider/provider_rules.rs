//! All overrides that are in force for one service of a provider, and the URL that results from them.
//! Pure state: receives changes and does no I/O.

use orana_core::ServiceUrl;
use orana_routing::configurator::{OverrideContext, ServiceSide};

use crate::governance::{ActiveOverrides, RuleChange, UrlRules, new_notes};

/// The overrides that can apply to one service.
#[derive(Default)]
pub(super) struct ProviderRules {
    /// Rules that each registry lists as URLs (2.6), by registry index.
    registry_rules: Vec<UrlRules>,
    overrides: ActiveOverrides,
}

impl ProviderRules {
    /// Applies the current content of a document. Returns new warnings.
    pub(super) fn update(&mut self, change: &RuleChange) -> Vec<String> {
        let mut notes = self.overrides.update(change);
        notes.extend(self.rebuild());
        notes
    }

    /// Applies the rules that the registry with this index lists. Returns new warnings.
    pub(super) fn update_urls(&mut self, registry: usize, urls: &[ServiceUrl]) -> Vec<String> {
        if self.registry_rules.len() <= registry {
            self.registry_rules.resize_with(registry + 1, UrlRules::default);
        }
        let Some(rules) = self.registry_rules.get_mut(registry) else {
            return Vec::new();
        };
        let before = std::mem::replace(rules, UrlRules::parse(urls));
        let mut notes = new_notes(&rules.notes, &before.notes);
        notes.extend(self.rebuild());
        notes
    }

    /// The URL with all overrides applied. Always computed from the original URL, so that a removed rule
    /// leaves no trace.
    pub(super) fn apply(&self, original: &ServiceUrl) -> ServiceUrl {
        let context = OverrideContext {
            side: ServiceSide::Provider,
            local_host: original.host().unwrap_or_default(),
        };
        self.overrides.configurators.apply(original, &context)
    }

    /// Rebuilds the overrides. Returns those that have become invalid since the last call.
    fn rebuild(&mut self) -> Vec<String> {
        let of_registries = self.registry_rules.iter().flat_map(|rules| &rules.overrides);
        self.overrides
            .rebuild(|configurators| configurators.add_layer(of_registries))
    }
}

#[cfg(test)]
mod tests;
