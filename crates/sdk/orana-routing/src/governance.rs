//! The governance rules of one consumer: URL overrides and the router chain.

use std::fmt;
use std::sync::Arc;

use orana_core::ServiceUrl;

use crate::configurator::{Configurator, OverrideEffect};
use crate::router::RouterChain;

/// The rules of one consumer. A change replaces the whole value.
#[derive(Clone, Default)]
pub struct GovernanceRules {
    /// Applied to the consumer URL and to each merged provider URL; `None` if there are no overrides.
    pub configurator: Option<Arc<dyn Configurator>>,
    /// Notes about overrides that cannot take effect. Explanations show them in the stage
    /// `configurator`.
    pub notes: Arc<[String]>,
    /// The routers that every call passes.
    pub routers: Arc<RouterChain>,
}

impl GovernanceRules {
    /// Returns the URL with overrides applied.
    pub(crate) fn configure(&self, url: ServiceUrl) -> ServiceUrl {
        match &self.configurator {
            Some(configurator) => configurator.configure(&url),
            None => url,
        }
    }

    /// Describes what each override changes in `url`, for explanations.
    pub(crate) fn effects(&self, url: &ServiceUrl) -> Vec<OverrideEffect> {
        self.configurator
            .iter()
            .flat_map(|configurator| configurator.effects(url))
            .collect()
    }

    /// Returns true if `other` has the same configurator, so that URLs do not change.
    pub(crate) fn same_configurator_as(&self, other: &GovernanceRules) -> bool {
        match (&self.configurator, &other.configurator) {
            (None, None) => true,
            (Some(one), Some(other)) => Arc::ptr_eq(one, other),
            _ => false,
        }
    }
}

impl fmt::Debug for GovernanceRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GovernanceRules")
            .field("configures", &self.configurator.is_some())
            .field("routers", &self.routers)
            .finish()
    }
}
