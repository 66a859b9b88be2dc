//! The backends: each implements the protocol of one registry product behind [`RegistryBackend`].
//!
//! A backend does not retry requests, cache results or judge them; [`Registry`](crate::Registry) does.
//! It only maintains its connection and its watches.

#[cfg(any(feature = "orana", feature = "zookeeper"))]
mod child_list;
mod connection_status;
mod data_history;
mod description;
#[cfg(feature = "eureka")]
pub(crate) mod eureka;
mod memory;
#[cfg(feature = "multicast")]
mod multicast;
#[cfg(feature = "nacos")]
pub(crate) mod nacos;
#[cfg(feature = "orana")]
pub(crate) mod orana;
mod parameter_reader;
pub(crate) mod reconnect_loop;
#[cfg(feature = "redis")]
pub(crate) mod redis;
pub(crate) mod server_address;
#[cfg(feature = "dubbo")]
mod simple;
mod snapshot_channel;
mod table;
#[cfg(any(
    feature = "dubbo",
    feature = "eureka",
    feature = "nacos",
    feature = "orana",
    feature = "redis",
    feature = "zookeeper"
))]
pub(crate) mod tls;
#[cfg(any(feature = "eureka", feature = "nacos", feature = "redis", feature = "zookeeper"))]
mod tls_hint;
#[cfg(any(feature = "nacos", feature = "orana", feature = "redis", feature = "zookeeper"))]
mod watch_list;
#[cfg(feature = "zookeeper")]
pub(crate) mod zookeeper;

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, Category, ServiceUrl};

use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

#[cfg(feature = "nacos")]
#[doc(hidden)]
pub use self::nacos::change_feed::{NacosChangeFeed, NacosSubscriber};
#[cfg(feature = "redis")]
pub use self::redis::cleaner::clean_redis;
pub use connection_status::ConnectionStatus;
pub use description::{BackendDescription, COMMON_PARAMETERS, UrlParameter, parameter};
pub use memory::{MemoryBackend, MemoryRegistry};
pub(crate) use snapshot_channel::ReadySender;
pub use snapshot_channel::{SnapshotReceiver, SnapshotSender};
pub use table::{BackendTable, RegistryBackends};

/// The protocol of one registry product.
///
/// Snapshots contain the complete lists of an interface. [`Registry`](crate::Registry) selects the URLs
/// whose group, version and so on match the query.
pub trait RegistryBackend: Send + Sync + 'static {
    /// Registers a URL. Repeating it has no effect. With `dynamic=false` the URL remains until it is
    /// unregistered, otherwise until the session of this backend ends.
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Removes a URL, identified by its complete text. A missing URL is no error.
    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Returns when the registry lacks a dynamic URL that this backend has registered, for example because an
    /// operator has deleted it. The caller then registers it again. A URL that a drain hides is not missing.
    ///
    /// By default it never returns. That fits a product in which no other client can remove a URL, and a backend
    /// that restores its URLs by itself.
    fn wait_removed<'a>(&'a self, _url: &'a ServiceUrl) -> BoxFuture<'a, ()> {
        Box::pin(std::future::pending())
    }

    /// Watches a query. Returns when the channel contains the first complete lists of all categories.
    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>>;

    /// Reads the result of a query once. Returns one snapshot per interface: exactly one, unless the
    /// query is for `*`.
    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>>;

    /// How long it takes after a loss of data in the product until all live providers are visible again.
    /// `None` if the default of `recovery-grace` is enough; otherwise the value replaces that default.
    fn recovery_time(&self) -> Option<Duration> {
        None
    }

    /// Whether the product is known to have kept its data across all reconnects within the last `period`.
    #[doc(hidden)]
    fn has_kept_data(&self, _period: Duration) -> bool {
        false
    }

    /// The connection status. The channel closes with the backend.
    fn connection_status(&self) -> tokio::sync::watch::Receiver<ConnectionStatus>;

    /// Ends the session immediately, which removes all dynamic URLs. Later requests fail with
    /// [`RegistryErrorKind::Closed`].
    fn close(&self) -> BoxFuture<'_, ()>;
}

/// The interface and category under which subscribers find a registered URL. `address` is that of the
/// registry.
///
/// # Errors
/// [`RegistryErrorKind::Invalid`] if the URL has no interface or an unknown category.
pub(crate) fn service_location<'u>(
    url: &'u ServiceUrl,
    address: &Arc<str>,
) -> Result<(&'u str, Category), RegistryError> {
    let invalid = |message: String| {
        RegistryError::new(RegistryErrorKind::Invalid, Arc::clone(address), message).with_path(url.to_string())
    };
    let interface = url.interface().filter(|interface| !interface.is_empty());
    let interface = interface.ok_or_else(|| invalid("the url has no interface".into()))?;
    let category = url.category().ok_or_else(|| {
        let named = url.parameter("category").unwrap_or_default();
        invalid(format!("unknown category `{named}`"))
    })?;
    Ok((interface, category))
}

/// Creates a backend for the URL of a registry. It returns without waiting for the connection; see
/// [`RegistryBackend::connection_status`]. Called in a tokio runtime.
pub type ConnectFn<B = dyn RegistryBackend> = fn(&ServiceUrl) -> Result<Arc<B>, RegistryError>;

/// Checks the servers and the parameters of a URL as [`ConnectFn`] does, without a connection or a runtime.
pub type CheckFn = fn(&ServiceUrl) -> Result<(), RegistryError>;

/// A URL scheme and its backend.
pub struct BackendEntry<B: ?Sized + 'static = dyn RegistryBackend> {
    /// The scheme: `zookeeper`, `memory`, …
    pub scheme: &'static str,
    /// Creates the backend.
    pub connect: ConnectFn<B>,
    /// Checks an address.
    pub check: CheckFn,
    /// The help text.
    pub description: BackendDescription,
}

/// The built-in backends: those whose cargo feature is enabled.
pub const BACKENDS: &[BackendEntry] = &[
    #[cfg(feature = "eureka")]
    eureka::ENTRY,
    memory::ENTRY,
    #[cfg(feature = "multicast")]
    multicast::ENTRY,
    #[cfg(feature = "nacos")]
    nacos::ENTRY,
    #[cfg(feature = "orana")]
    orana::ENTRY,
    #[cfg(feature = "redis")]
    redis::ENTRY,
    #[cfg(feature = "service-discovery-registry")]
    crate::discovery::ENTRY,
    #[cfg(feature = "dubbo")]
    simple::ENTRY,
    #[cfg(feature = "zookeeper")]
    zookeeper::ENTRY,
];
