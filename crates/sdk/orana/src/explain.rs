//! Explains where the calls of a reference go and why, with the same code that real calls use. Begin with
//! [`Reference::explain`].

use std::sync::Arc;

use orana_core::registry::selects_several_groups;
use orana_core::{
    BoxFuture, Connector, Invocation, Invoker, RpcError, RpcErrorCode, RpcReply, ServiceMethod, ServiceUrl,
};
use orana_routing::EpochMillis;
use orana_routing::cluster::{self, preferred_registry, registry_shares};
use orana_routing::explain::ExplainRequest;
pub use orana_routing::explain::{ExplainStage, ExplainedCandidate, Explanation, SourcedValue};
use orana_rpc::encode_values;
use orana_wire::hessian::Value;

use crate::Result;
pub use crate::governance::{RegistrySnapshot, SampleCall};
use crate::reference::Reference;
use crate::registry_invoker::RegistryInvoker;
use crate::registry_mode::RegistryMode;

/// A connector that opens no connections: every listed provider counts as reachable.
/// The inner connector decides which protocols are supported.
pub(crate) struct OfflineConnector(pub(crate) Arc<dyn Connector>);

/// An invoker without a connection. Its calls fail.
struct OfflineInvoker(ServiceUrl);

impl Connector for OfflineConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>>> {
        Box::pin(async { Ok(Arc::new(OfflineInvoker(url.clone())) as Arc<dyn Invoker>) })
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        Some(Arc::new(OfflineInvoker(url.clone())))
    }

    fn supports(&self, protocol: &str) -> bool {
        self.0.supports(protocol)
    }
}

impl Invoker for OfflineInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.0
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply>> {
        let message = "this consumer only explains and opens no connections";
        Box::pin(async move { Err(RpcError::new(RpcErrorCode::Network, message).with_invocation(invocation)) })
    }
}

impl Reference {
    /// Explains which provider a call of `method` with these arguments would reach now: the providers
    /// that remain after each rule, and the probability of each. The attachments, timeout and target of
    /// this reference are taken into account. No call is made.
    ///
    /// With several registries, each has its own stages, marked with its address. The values come from
    /// the registry that gets most of the calls. Merged registries have one common list.
    ///
    /// ```no_run
    /// # async fn run(greeter: impl orana::Client) -> orana::Result<()> {
    /// let calls = greeter.reference().clone().attachment("dubbo.tag", "gray");
    /// println!("{}", calls.explain("sayHello", &["Ada".into()])?);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The arguments cannot be encoded, or the reference has no registry.
    pub fn explain(&self, method: &str, arguments: &[Value]) -> Result<Explanation> {
        let bound = &self.state;
        let encoded = encode_values(arguments)?;
        let defined = bound.definition.methods.iter().find(|defined| defined.name == method);
        let known = bound.methods.iter().find(|known| &*known.name == method);
        let method = match known {
            Some(known) => Arc::clone(known),
            None => Arc::new(ServiceMethod::new(Arc::clone(&bound.service), method, "")),
        };
        let invocation = self.invocation(method, encoded, defined);
        let asking = ExplainRequest {
            invocation: &invocation,
            now: EpochMillis::now(),
            cluster: match invocation.options.once {
                true => SourcedValue::new("failfast".to_owned(), "the method is marked `once`"),
                false => self.cluster(),
            },
            setting_origin: &|key| bound.settings.get(key).map(|setting| setting.origin.to_string()),
            opens_connections: bound.connects,
        };
        let explanations: Vec<Explanation> = bound
            .registry_invokers
            .iter()
            .map(|registry_invoker| {
                let mut explanation = registry_invoker.invoker.explain(&asking);
                explanation.notes.extend(registry_invoker.skipped_entries());
                explanation
            })
            .collect();
        merge_explanations(explanations, &self.shares(&invocation), bound.registry_mode).ok_or_else(|| {
            RpcError::new(RpcErrorCode::Registry, "the reference has no registry to call through")
                .with_invocation(&invocation)
        })
    }

    /// Waits until the provider list of each registry has been processed: a provider is available, all
    /// have been tried, or the list is empty.
    pub async fn settled(&self) {
        for registry_invoker in &self.state.registry_invokers {
            registry_invoker.directory().settled().await;
        }
    }

    /// The share of calls that each registry gets.
    fn shares(&self, invocation: &Invocation) -> Vec<f64> {
        let registry_invokers = &self.state.registry_invokers;
        match self.state.registry_mode {
            RegistryMode::ZoneAware | RegistryMode::Merge => {
                registry_shares(self.url(), &availability(registry_invokers, self.url()), invocation)
            }
            RegistryMode::Prefer => {
                let states = registry_invokers.iter().map(|registry_invoker| {
                    (
                        registry_invoker.reachability()(),
                        registry_invoker.invoker.is_available(),
                    )
                });
                let chosen = preferred_registry(states);
                let share = |position| if position == chosen { 1.0 } else { 0.0 };
                (0..registry_invokers.len()).map(share).collect()
            }
        }
    }

    /// The cluster strategy of this reference, with its origin.
    fn cluster(&self) -> SourcedValue<String> {
        let bound = &self.state;
        if bound.service.group().is_some_and(selects_several_groups) {
            return SourcedValue::new("mergeable".to_owned(), "several groups are requested");
        }
        // `zone-aware` selects among registries, not among providers.
        let of_providers = |cluster: &str| !RegistryMode::is_zone_aware(cluster);
        match bound
            .settings
            .get("cluster")
            .filter(|setting| of_providers(&setting.value))
        {
            Some(setting) => SourcedValue::new(setting.value.clone(), setting.origin.to_string()),
            None => SourcedValue::with_default(cluster::DEFAULT.to_owned()),
        }
    }
}

/// The URL of each registry, and whether a provider is available there.
fn availability<'a>(registry_invokers: &'a [RegistryInvoker], own: &'a ServiceUrl) -> Vec<(&'a ServiceUrl, bool)> {
    let one = |registry_invoker: &'a RegistryInvoker| {
        (
            registry_invoker.registry_url.as_ref().unwrap_or(own),
            registry_invoker.invoker.is_available(),
        )
    };
    registry_invokers.iter().map(one).collect()
}

/// Merges the explanations of several registries, weighted by their shares of the calls. `None` without
/// explanations.
fn merge_explanations(explanations: Vec<Explanation>, shares: &[f64], mode: RegistryMode) -> Option<Explanation> {
    if explanations.len() <= 1 {
        return explanations.into_iter().next();
    }
    let most = shares.iter().copied().fold(0.0, f64::max);
    let leading = shares.iter().position(|share| *share == most).unwrap_or(0);
    let mut whole = explanations.get(leading)?.clone();
    whole.registered = explanations.iter().map(|one| one.registered).sum();
    whole.stages.clear();
    whole.candidates.clear();
    let mut registries = vec![format!("the registries are combined by `{mode}`")];
    for (one, share) in explanations.into_iter().zip(shares) {
        registries.push(format!(
            "{:.1} % of the calls go through registry {}",
            share * 100.0,
            one.registry
        ));
        whole.stages.extend(one.stages.into_iter().map(|mut stage| {
            stage.rule = format!("{} (registry {})", stage.rule, one.registry);
            stage
        }));
        for mut candidate in one.candidates {
            candidate.probability = candidate.probability.map(|own| own * share);
            // Several registries can list the same provider.
            match whole
                .candidates
                .iter_mut()
                .find(|known| known.address == candidate.address)
            {
                Some(known) => known.probability = known.probability.zip(candidate.probability).map(|(a, b)| a + b),
                None => whole.candidates.push(candidate),
            }
        }
        let new_notes = one.notes.into_iter().filter(|note| !whole.notes.contains(note));
        registries.extend(new_notes.collect::<Vec<_>>());
    }
    whole.notes.extend(registries);
    if !whole.candidates.is_empty() {
        whole.no_provider_reason = None;
    }
    Some(whole)
}
