//! Configurators: overrides that an operator applies to the URLs of providers and consumers
//! (`Configurator`).
//!
//! ```text
//!   URLs of the registry ────────┐
//!   document of the application ─┼─▶ Configurators ─▶ OverrideIndex ─▶ configure(url)
//!   document of the service ─────┘  (later ones win)       └─▶ effects(url), for explanations
//! ```
//!
//! Overrides are always applied to the original URL, so a removed rule leaves nothing behind. All
//! functions are pure. `orana-wire` parses the rules, and the callers handle changes of rules and URLs.

mod compiled_override;
mod effect;
mod match_block;
mod override_index;
mod override_match;
#[cfg(test)]
mod tests;
mod url_overlay;

use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_core::rule::{OverrideRule, RuleError};

use self::compiled_override::{AddressTexts, CompiledOverride};
pub use self::effect::{OverrideEffect, ParameterChange};
pub use self::override_index::OverrideIndex;

/// The side that a URL is used on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ServiceSide {
    /// The caller.
    Consumer,
    /// The provider of the service.
    Provider,
}

/// The process for which overrides are applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverrideContext<'a> {
    /// The side that uses the URL. The URL's own parameter `side` is ignored: a provider URL merged by a
    /// consumer belongs to the consumer.
    pub side: ServiceSide,
    /// The address that this process registers. Rules for single consumers are compared with it.
    pub local_host: &'a str,
}

/// All overrides in the order in which they are applied. Immutable; rebuilt when a rule changes.
#[derive(Clone, Debug, Default)]
pub struct Configurators {
    overrides: Vec<Arc<CompiledOverride>>,
}

/// Returns why a value has no effect for a key, or `None` if it is valid or the key is unknown.
pub type SettingCheck = fn(key: &str, value: &str) -> Option<String>;

/// Applies overrides to URLs: to the consumer URL and to provider URLs from the consumer's view
/// (`Configurator`).
pub trait Configurator: Send + Sync + 'static {
    /// Returns the URL with all matching overrides applied, or the same URL if none matches.
    fn configure(&self, url: &ServiceUrl) -> ServiceUrl;

    /// Describes for each rule, in order, how it changes the URL or why it does not apply. Used for
    /// explanations. Must return the same number of effects for every URL; an empty list if effects are
    /// not known.
    fn effects(&self, _url: &ServiceUrl) -> Vec<OverrideEffect> {
        Vec::new()
    }
}

impl ServiceSide {
    /// The value of the parameter `side`.
    pub fn name(self) -> &'static str {
        match self {
            ServiceSide::Consumer => "consumer",
            ServiceSide::Provider => "provider",
        }
    }
}

impl Configurators {
    /// Adds the rules of one document, or of all override URLs in a registry, in their order. They override
    /// what was added before. Consumers and providers use the order of Dubbo: URLs of the registry, the
    /// document of their own application, the document of the service.
    ///
    /// The overrides of one call are sorted together: by host, then by priority, then in their original
    /// order. An override without parameters does nothing. Dubbo 2.6 took it as a command to forget the
    /// overrides listed before it, but no registry guarantees an order. Dubbo 2.7 and 3 ignore it too.
    pub fn add_layer<'a>(&mut self, rules: impl IntoIterator<Item = &'a OverrideRule>) {
        let mut overrides: Vec<_> = rules.into_iter().flat_map(|rule| &rule.overrides).collect();
        // A stable sort, so that equal overrides keep their order.
        overrides.sort_by(|one, two| (&one.host, one.priority).cmp(&(&two.host, two.priority)));
        // Overrides from one configuration item have the same list, which can be long, so they share it.
        let mut last: Option<(&[Arc<str>], Arc<AddressTexts>)> = None;
        for rule in overrides {
            let providers = rule.provider_addresses.as_deref().filter(|texts| !texts.is_empty());
            let providers = providers.map(|texts| match &last {
                Some((previous, compiled)) if *previous == texts => Arc::clone(compiled),
                _ => Arc::clone(&last.insert((texts, Arc::new(texts.iter().cloned().collect()))).1),
            });
            self.overrides.push(Arc::new(CompiledOverride::new(rule, providers)));
        }
    }

    /// Returns true if there are no overrides.
    pub fn is_empty(&self) -> bool {
        self.overrides.is_empty()
    }

    /// Problems to log as warnings: overrides that never apply because a part of them is invalid, and
    /// values that `check` rejects ([`check_setting`](crate::cluster::check_setting)).
    pub fn problems(&self, check: SettingCheck) -> Vec<RuleError> {
        self.overrides.iter().flat_map(|rule| rule.problems(check)).collect()
    }

    /// Returns `url` with all matching overrides applied. For many URLs, use
    /// [`index_for`](Configurators::index_for).
    pub fn apply(&self, url: &ServiceUrl, context: &OverrideContext<'_>) -> ServiceUrl {
        self.index_for(context).configure(url)
    }

    /// Builds an index for one process, so that each URL is only compared with the overrides that can
    /// match it.
    pub fn index_for(&self, context: &OverrideContext<'_>) -> OverrideIndex {
        OverrideIndex::new(&self.overrides, context)
    }
}
