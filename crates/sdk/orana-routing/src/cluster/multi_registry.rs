//! Combines references to one service from several registries.

use std::sync::Arc;

use orana_core::{ConnectionState, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, ServiceUrl};

/// A reference of one registry.
pub struct RegistryReference {
    /// The registry URL with the parameters `preferred`, `zone` and `weight`.
    pub registry: ServiceUrl,
    /// Calls the providers of this registry.
    pub invoker: Arc<dyn Invoker>,
    /// Whether the registry is reachable. Otherwise its provider list may be outdated.
    pub is_reachable: Box<dyn Fn() -> bool + Send + Sync>,
    /// Whether the registry lists providers, even if none of them can be called.
    pub has_providers: Box<dyn Fn() -> bool + Send + Sync>,
}

/// Returns `selected`, unless it has no available provider and another registry is about to have one, or it lists no
/// provider and another one does. A call must not fail with "none is registered" then.
pub(super) fn with_providers(registries: &[RegistryReference], selected: usize) -> usize {
    if registries
        .get(selected)
        .is_some_and(|reference| reference.invoker.is_available())
    {
        return selected;
    }
    let is_promising = |reference: &RegistryReference| match reference.invoker.connection_state() {
        ConnectionState::Connecting(_) => true,
        ConnectionState::Open | ConnectionState::Down => reference.invoker.is_available(),
    };
    if let Some(promising) = registries.iter().position(is_promising) {
        return promising;
    }
    let has_providers = |reference: &RegistryReference| (reference.has_providers)();
    if registries.get(selected).is_some_and(has_providers) {
        return selected;
    }
    registries.iter().position(has_providers).unwrap_or(selected)
}

/// Selects the registry for a call of the consumer, by its index.
pub type RegistrySelector = fn(&ServiceUrl, &[RegistryReference], &Invocation) -> Result<usize, RpcError>;

/// Sends each call to one of several registries.
pub struct MultiRegistryInvoker {
    consumer: ServiceUrl,
    registries: Vec<RegistryReference>,
    select: RegistrySelector,
}

impl MultiRegistryInvoker {
    /// Creates an invoker for the service in the URL `consumer`.
    pub fn new(
        consumer: ServiceUrl,
        registries: Vec<RegistryReference>,
        select: RegistrySelector,
    ) -> MultiRegistryInvoker {
        MultiRegistryInvoker {
            consumer,
            registries,
            select,
        }
    }
}

impl Invoker for MultiRegistryInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.consumer
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let selected = (self.select)(&self.consumer, &self.registries, invocation).and_then(|index| {
            let no_registry = || RpcError::new(RpcErrorCode::Unknown, "the reference has no registry");
            self.registries.get(index).ok_or_else(no_registry)
        });
        match selected {
            Ok(reference) => reference.invoker.invoke(invocation),
            Err(error) => Box::pin(async move { Err(error.with_invocation(invocation)) }),
        }
    }

    fn is_available(&self) -> bool {
        self.registries.iter().any(|reference| reference.invoker.is_available())
    }
}
