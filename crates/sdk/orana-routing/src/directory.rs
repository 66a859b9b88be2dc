//! The providers of one service from the view of a consumer (`RegistryDirectory`, `StaticDirectory`).
//!
//! ```text
//!   notify ─▶ task: ProviderSet ─▶ Connector connects ─▶ ProviderSet ─▶ publishes a list ─▶ list()
//! ```
//!
//! Calls read the published list with one atomic load and never wait for an update. One task owns the
//! rest; it ends with the directory.

mod connect_queue;
mod previous_list;
mod provider_set;
mod provider_table;
mod skipped_entries;
mod task;
mod version;

use std::sync::Arc;
use std::time::Duration;

use orana_core::registry::selects_several_groups;
use orana_core::{BoxFuture, ConnectionState, Connector, RpcError, RpcErrorCode, ServiceUrl};
use tokio::sync::watch;
use tokio::task::AbortHandle;

pub(crate) use self::version::EndpointListGuard;
use self::version::{DirectoryVersion, VersionCell};
use crate::endpoint::Endpoint;
use crate::filter;
use crate::governance::GovernanceRules;

/// Options of a directory.
#[derive(Clone, Debug)]
pub struct DirectoryOptions {
    /// Maximum number of connections that are opened at the same time.
    pub max_concurrent_connects: usize,
    /// Delay before the first retry of a failed connection. It doubles with each further failure.
    pub retry_delay: Duration,
    /// Upper limit of the retry delay.
    pub max_retry_delay: Duration,
    /// The context for the filters of each provider.
    pub filters: filter::FilterContext,
}

/// What a directory knows about its providers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectoryState {
    /// No list has arrived.
    Waiting,
    /// A list has arrived.
    Listed,
    /// The registry lists providers, but all are disabled or have a protocol that the consumer does not use.
    Unusable,
    /// The registry lists no provider.
    Forbidden,
    /// The directory was closed.
    Destroyed,
}

/// The providers of one service.
pub struct Directory {
    consumer: ServiceUrl,
    /// The source of the lists, for error messages.
    origin: Box<str>,
    /// Where providers are looked up, for the error that there are none.
    scope: Box<str>,
    has_several_groups: bool,
    connector: Arc<dyn Connector>,
    published: Arc<VersionCell>,
    updates: watch::Sender<DirectoryUpdate>,
    /// See [`Directory::settled`].
    is_settled: watch::Receiver<bool>,
    /// `None` if the directory never changes.
    task: Option<AbortHandle>,
}

/// The providers that a registry lists.
#[derive(Clone, Debug, Default)]
pub struct ProviderList {
    /// An empty list means that the service has no provider.
    pub providers: Arc<[ServiceUrl]>,
    /// Why the list may lack providers, such as an instance whose metadata cannot be read. It is a part of the error while no
    /// provider can be called.
    pub awaited: Option<Arc<str>>,
    /// Whether a first attempt to read rules or metadata is running, after which the list may have more providers. Calls
    /// without a provider wait for that.
    pub is_being_read: bool,
}

/// The newest input of the directory task.
#[derive(Clone, Debug, Default)]
struct DirectoryUpdate {
    /// The newest list of the registry, if there is one.
    providers: Option<Arc<[ServiceUrl]>>,
    /// Why the list may lack providers.
    awaited: Option<Arc<str>>,
    /// While the list is being read: the one from before.
    last_complete: Option<Arc<[ServiceUrl]>>,
    /// The rules that apply to the list.
    governance: GovernanceRules,
}

/// The newest input of a directory and the list that calls see, for explanations. The input can be
/// slightly newer than the list.
pub(crate) struct DirectorySnapshot {
    /// The list of the registry; `None` before the first one.
    pub(crate) providers: Option<Arc<[ServiceUrl]>>,
    /// The rules that apply to the list.
    pub(crate) governance: GovernanceRules,
    /// The list that calls use.
    pub(crate) list: EndpointListGuard,
}

impl Default for DirectoryOptions {
    fn default() -> DirectoryOptions {
        DirectoryOptions {
            max_concurrent_connects: 64,
            retry_delay: Duration::from_secs(1),
            max_retry_delay: Duration::from_secs(10),
            filters: filter::FilterContext::default(),
        }
    }
}

impl Directory {
    /// Creates a directory for the service in the URL `consumer`. `connector` calls its providers.
    /// `origin` is the address of the registry, for messages. Must be called within a tokio runtime.
    pub fn new(
        consumer: ServiceUrl,
        origin: &str,
        connector: Arc<dyn Connector>,
        options: DirectoryOptions,
    ) -> Directory {
        let cell = Arc::new(VersionCell::new(&consumer));
        if let Some((metrics, service)) = options.filters.metrics.as_ref().zip(consumer.service_key()) {
            let cell = Arc::downgrade(&cell);
            metrics.watch_directory(service, origin, move || Some(cell.upgrade()?.load().provider_counts()));
        }
        let (updates, update_receiver) = watch::channel(DirectoryUpdate::default());
        let (settled_sender, is_settled) = watch::channel(false);
        let task = tokio::spawn(task::run(
            provider_set::ProviderSet::new(consumer.clone(), Arc::clone(&connector), options.clone()),
            connect_queue::ConnectQueue::new(Arc::clone(&connector), options.max_concurrent_connects),
            update_receiver,
            Arc::clone(&cell),
            settled_sender,
        ));
        Directory {
            has_several_groups: consumer.parameter("group").is_some_and(selects_several_groups),
            origin: origin.into(),
            scope: origin.into(),
            consumer,
            connector,
            published: cell,
            updates,
            is_settled,
            task: Some(task.abort_handle()),
        }
    }

    /// Creates a directory that never changes, for a dry run. It needs no runtime, and has only the providers for which
    /// [`Connector::connect_if_open`] returns an invoker.
    #[doc(hidden)]
    pub fn frozen(
        consumer: ServiceUrl,
        origin: &str,
        connector: Arc<dyn Connector>,
        providers: Arc<[ServiceUrl]>,
        governance: GovernanceRules,
    ) -> Directory {
        let options = DirectoryOptions::default();
        let mut provider_set = provider_set::ProviderSet::new(consumer.clone(), Arc::clone(&connector), options);
        provider_set.set_governance(governance.clone());
        provider_set.apply_list(&providers);
        let published = Arc::new(VersionCell::new(&consumer));
        let list = Arc::new(provider_set.build_list());
        published.publish(provider_set.version(list, None));
        Directory {
            has_several_groups: consumer.parameter("group").is_some_and(selects_several_groups),
            origin: origin.into(),
            scope: origin.into(),
            consumer,
            connector,
            published,
            updates: watch::Sender::new(DirectoryUpdate {
                providers: Some(providers),
                awaited: None,
                last_complete: None,
                governance,
            }),
            is_settled: watch::channel(true).1,
            task: None,
        }
    }

    /// Names the namespace and the group of the registry in the error that there is no provider.
    #[must_use]
    pub fn with_scope(mut self, scope: &str) -> Directory {
        self.scope = scope.into();
        self
    }

    /// Creates a directory with a fixed list of providers.
    pub fn fixed(consumer: ServiceUrl, providers: Arc<[ServiceUrl]>, connector: Arc<dyn Connector>) -> Directory {
        let directory = Directory::new(consumer, "fixed list", connector, DirectoryOptions::default());
        directory.notify(providers);
        directory
    }

    /// The consumer URL.
    pub fn consumer(&self) -> &ServiceUrl {
        &self.consumer
    }

    /// The consumer URL with overrides applied. It holds the consumer's current settings.
    pub fn configured_consumer(&self) -> ServiceUrl {
        self.published.load().consumer.clone()
    }

    /// Sets the complete list of providers. An empty list means that the service has no provider. If
    /// several lists arrive quickly, only the newest one is applied.
    pub fn notify(&self, providers: Arc<[ServiceUrl]>) {
        let list = ProviderList {
            providers,
            ..ProviderList::default()
        };
        self.update(list, None);
    }

    /// Like [`Directory::notify`], for a list that may lack providers. New `rules` take effect together with it, so no call
    /// sees one without the other.
    pub fn update(&self, list: ProviderList, rules: Option<GovernanceRules>) {
        self.updates.send_modify(|update| {
            let previous = update.providers.replace(list.providers).unwrap_or_default();
            let last_complete = update.last_complete.take().unwrap_or(previous);
            update.last_complete = list.is_being_read.then_some(last_complete);
            update.awaited = list.awaited;
            if let Some(rules) = rules {
                update.governance = rules;
            }
        });
    }

    /// Replaces the rules. Providers whose URL does not change keep their connection. Where connections
    /// are shared, an unchanged address is enough.
    pub fn set_governance(&self, governance: GovernanceRules) {
        self.updates.send_modify(|update| update.governance = governance);
    }

    /// Returns the current endpoints.
    ///
    /// # Errors
    /// [`RpcErrorCode::NoProvider`] if no list has arrived or the registry lists no provider;
    /// [`RpcErrorCode::NoInvokerAfterFilter`] if no provider is usable; also an error if the directory is destroyed.
    pub fn list(&self) -> Result<EndpointListGuard, RpcError> {
        let version = self.published.load();
        match version.state {
            DirectoryState::Listed => Ok(EndpointListGuard(version)),
            _ => Err(self.unavailable_error(&version)),
        }
    }

    /// The current state.
    pub fn state(&self) -> DirectoryState {
        self.published.load().state
    }

    /// Whether the registry lists providers, even if none of them can be called.
    pub fn has_providers(&self) -> bool {
        let version = self.published.load();
        matches!(version.state, DirectoryState::Listed | DirectoryState::Unusable) || version.is_being_read
    }

    /// Waits until all providers of the list have been tried, but at most half a second after the first one
    /// is connected.
    pub async fn settled(&self) {
        let mut is_settled = self.is_settled.clone();
        // The sender is only dropped with the directory. Then there is nothing to wait for.
        let _ = is_settled.wait_for(|is_settled| *is_settled).await;
    }

    /// Closes the directory for good. Running calls may finish on their connections; [`Directory::list`]
    /// returns an error from now on.
    pub fn destroy(&self) {
        self.task.iter().for_each(AbortHandle::abort);
        self.published.destroy();
    }

    /// The source of the lists.
    pub(crate) fn origin(&self) -> &str {
        &self.origin
    }

    /// Returns true if the consumer requests more than one group.
    pub(crate) fn has_several_groups(&self) -> bool {
        self.has_several_groups
    }

    /// The newest version, in any state. Its list is empty unless [`Directory::list`] succeeds.
    pub(crate) fn version(&self) -> EndpointListGuard {
        EndpointListGuard(self.published.load())
    }

    /// The events after which a call may find an available provider, if `on_route` are its endpoints in `version`. `None` if
    /// it has one already, or has nothing to wait for.
    pub(crate) fn awaited_events(
        &self,
        version: &EndpointListGuard,
        on_route: &[Arc<Endpoint>],
    ) -> Option<Vec<BoxFuture<'static, ()>>> {
        let mut events = Vec::new();
        for endpoint in on_route {
            if let ConnectionState::Connecting(attempt) = endpoint.invoker().connection_state() {
                events.push(attempt);
            }
        }
        // This comes second, so that a connection that opens meanwhile is not missed.
        if on_route.iter().any(|endpoint| endpoint.is_available()) {
            return None;
        }
        let has_first_list = version.0.state == DirectoryState::Waiting && self.updates.borrow().providers.is_some();
        if events.is_empty() && !version.0.is_being_read && !has_first_list {
            return None;
        }
        let mut is_settled = self.is_settled.clone();
        if (has_first_list || version.is_unconnected()) && !*is_settled.borrow() {
            // Otherwise all waiting calls would go to the provider that connects first.
            return Some(vec![Box::pin(async move {
                let _ = is_settled.wait_for(|is_settled| *is_settled).await;
            })]);
        }
        events.push(self.published.replaced(version));
        Some(events)
    }

    /// The error for a call that finds a list without any connected provider.
    pub(crate) fn unreachable_error(&self) -> RpcError {
        let version = self.published.load();
        let failure = version.obstacle.as_ref().map(|failure| format!(" ({failure})"));
        let message = format!(
            "no provider available: {} registered at {}, none can be reached{}; retrying in the background; check that the \
             providers run and that their addresses are correct",
            version.list.listed(),
            self.origin,
            failure.unwrap_or_default()
        );
        RpcError::new(RpcErrorCode::Network, message)
    }

    /// Returns the current state, even if calls find no list.
    pub(crate) fn snapshot(&self) -> DirectorySnapshot {
        let list = EndpointListGuard(self.published.load());
        let update = self.updates.borrow();
        DirectorySnapshot {
            providers: update.providers.clone(),
            governance: update.governance.clone(),
            list,
        }
    }

    /// The connector that opens connections to providers.
    pub(crate) fn connector(&self) -> &dyn Connector {
        &*self.connector
    }

    fn unavailable_error(&self, version: &DirectoryVersion) -> RpcError {
        let update = self.updates.borrow();
        let (origin, scope) = (&self.origin, &self.scope);
        let (code, message) = match (version.state, &update.awaited) {
            (DirectoryState::Destroyed, _) => (RpcErrorCode::Unknown, "the reference is closed".to_owned()),
            (DirectoryState::Unusable, _) => (
                RpcErrorCode::NoInvokerAfterFilter,
                format!(
                    "no provider available: {} registered, 0 usable (registry {origin}); {}",
                    update.providers.as_ref().map_or(0, |list| list.len()),
                    version.obstacle.as_deref().unwrap_or_default()
                ),
            ),
            (DirectoryState::Waiting, _) => (
                RpcErrorCode::NoProvider,
                format!(
                    "no provider known: no provider list received from {origin} yet; check that the registry can be reached"
                ),
            ),
            (DirectoryState::Listed | DirectoryState::Forbidden, Some(awaited)) => (
                RpcErrorCode::NoProvider,
                format!("no provider available: none is known in {scope}; {awaited}"),
            ),
            (DirectoryState::Listed | DirectoryState::Forbidden, None) => (
                RpcErrorCode::NoProvider,
                format!(
                    "no provider available: none is registered in {scope}; check that a provider runs with the same interface, \
                     group and version"
                ),
            ),
        };
        RpcError::new(code, message)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        self.task.iter().for_each(AbortHandle::abort);
    }
}

#[cfg(test)]
mod tests;
