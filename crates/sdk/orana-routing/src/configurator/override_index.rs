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
use crate::work_budget::{spend, spend_on_url};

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
        spend(overrides.len() * size_of::<Vec<usize>>());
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
        if !spend(self.any_host.len()) {
            return url.clone();
        }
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
            if spend(rule.work()) && rule.check_in_scope::<()>(&overlay, &self.context()).is_ok() {
                rule.apply(&mut overlay, |_, _, _| {});
            }
        }
        let configured = overlay.into_url();
        if !configured.ptr_eq(url) {
            spend_on_url(&configured);
        }
        configured
    }

    fn effects(&self, url: &ServiceUrl) -> Vec<OverrideEffect> {
        let mut overlay = UrlOverlay::new(url, self.side);
        let effect = |rule: &Arc<CompiledOverride>| {
            let effect = OverrideEffect::new(rule, &mut overlay, &self.context());
            // The reason can quote a long parameter of the provider.
            spend(
                effect
                    .mismatch
                    .as_ref()
                    .map_or(0, |reason| reason.len().saturating_sub(100)),
            );
            effect
        };
        let affordable = self.overrides.iter().take_while(|rule| spend(rule.work()));
        affordable.map(effect).collect()
    }
}
