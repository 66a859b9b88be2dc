//! The overrides for one process, indexed by the host of a URL. A thousand rules for single providers
//! cost each provider no more than one rule for all.

use std::sync::Arc;

use ahash::AHashMap;
use orana_core::ServiceUrl;

use super::compiled_override::CompiledOverride;
use super::override_match::HostScope;
use super::url_overlay::UrlOverlay;
use super::{Configurator, OverrideContext, OverrideEffect, ServiceSide};
use crate::address_match::strip_brackets;

/// The overrides of some [`Configurators`](super::Configurators) that can apply in one process.
#[derive(Clone, Debug)]
pub struct OverrideIndex {
    side: ServiceSide,
    local_host: Box<str>,
    /// All overrides in their order, including those that never apply here. Explanations need them.
    overrides: Box<[Arc<CompiledOverride>]>,
    /// Positions of the overrides that do not depend on the host of the URL.
    pub(super) any_host: Vec<usize>,
    pub(super) by_host: AHashMap<Box<str>, Vec<usize>>,
}

impl OverrideIndex {
    pub(super) fn new(overrides: &[Arc<CompiledOverride>], context: &OverrideContext<'_>) -> OverrideIndex {
        let mut index = OverrideIndex {
            side: context.side,
            local_host: context.local_host.into(),
            overrides: overrides.into(),
            any_host: Vec::new(),
            by_host: AHashMap::new(),
        };
        for (position, rule) in overrides.iter().enumerate() {
            match rule.host_scope::<()>(context) {
                Ok(HostScope::AnyHost) => index.any_host.push(position),
                Ok(HostScope::Host(host)) => index.by_host.entry(host.into()).or_default().push(position),
                Err(()) => {}
            }
        }
        index
    }

    fn context(&self) -> OverrideContext<'_> {
        OverrideContext {
            side: self.side,
            local_host: &self.local_host,
        }
    }
}

impl Configurator for OverrideIndex {
    fn configure(&self, url: &ServiceUrl) -> ServiceUrl {
        let mut overlay = UrlOverlay::new(url, self.side);
        let of_host = url.host().and_then(|host| self.by_host.get(strip_brackets(host)));
        let mut positions: Vec<usize> = self
            .any_host
            .iter()
            .chain(of_host.into_iter().flatten())
            .copied()
            .collect();
        positions.sort_unstable();
        for rule in positions
            .into_iter()
            .filter_map(|position| self.overrides.get(position))
        {
            if rule.check_in_scope::<()>(&overlay, &self.context()).is_ok() {
                rule.apply(&mut overlay, |_, _, _| {});
            }
        }
        overlay.into_url()
    }

    fn effects(&self, url: &ServiceUrl) -> Vec<OverrideEffect> {
        let mut overlay = UrlOverlay::new(url, self.side);
        let effect = |rule: &Arc<CompiledOverride>| OverrideEffect::new(rule, &mut overlay, &self.context());
        self.overrides.iter().map(effect).collect()
    }
}
