//! Where applications list their instances: the part of application-level discovery that needs a session.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt};
use orana_core::BoxFuture;
use orana_wire::discovery::{ApplicationNames, ServiceInstance};
use tokio::sync::watch;

use crate::backend::ConnectionStatus;
use crate::error::RegistryError;
use crate::snapshot::SkippedEntries;

/// The instances that a store reads and writes. One name can have both kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum InstanceFormat {
    /// Dubbo applications.
    Dubbo,
    /// Any other server. Only healthy instances are listed.
    Plain,
}

/// The instances of an application, as listed at one moment.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InstanceList {
    /// The instances, ordered by address.
    pub instances: Vec<Arc<ServiceInstance>>,
    /// Entries that are not instances of a Dubbo application.
    pub skipped: SkippedEntries,
    /// Whether the registry seems to have lost its data since the previous list, although no connection was lost.
    pub data_lost: bool,
}

impl FromIterator<ServiceInstance> for InstanceList {
    fn from_iter<I: IntoIterator<Item = ServiceInstance>>(instances: I) -> InstanceList {
        let mut instances: Vec<_> = instances.into_iter().map(Arc::new).collect();
        instances.sort_by(|one, other| (&one.host, one.port).cmp(&(&other.host, other.port)));
        InstanceList {
            instances,
            ..InstanceList::default()
        }
    }
}

/// The lists of a watched application, from the current one on. A slow reader gets only the newest. The
/// stream ends with the session. Dropping it ends the watch.
pub type InstanceStream = BoxStream<'static, Arc<InstanceList>>;

/// The names of a watched mapping, or of all applications. The same holds as for an [`InstanceStream`].
pub type NameStream = BoxStream<'static, Arc<ApplicationNames>>;

/// The instances of applications in one registry product.
///
/// Like a [`RegistryBackend`](crate::backend::RegistryBackend), a store does not retry requests. It only
/// maintains its connection and its watches.
pub trait InstanceStore: Send + Sync + 'static {
    /// Lists an instance of this process, or replaces its record. It disappears with the session.
    fn put<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Removes an instance. A missing one is no error.
    fn remove<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>>;

    /// Returns when the registry lacks an instance of this process, as
    /// [`RegistryBackend::wait_removed`](crate::backend::RegistryBackend::wait_removed) does for a URL.
    fn wait_removed<'a>(&'a self, _instance: &'a ServiceInstance) -> BoxFuture<'a, ()> {
        Box::pin(std::future::pending())
    }

    /// Watches the instances of an application, whether it exists or not. Returns when the first list is
    /// known.
    fn watch<'a>(&'a self, application: &'a str) -> BoxFuture<'a, Result<InstanceStream, RegistryError>>;

    /// Watches the names of all applications.
    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>>;

    /// As [`RegistryBackend::recovery_time`](crate::backend::RegistryBackend::recovery_time).
    fn recovery_time(&self) -> Option<Duration> {
        None
    }

    /// As `RegistryBackend::has_kept_data`.
    fn has_kept_data(&self, _period: Duration) -> bool {
        false
    }

    /// The connection status. The channel closes with the store.
    fn connection_status(&self) -> watch::Receiver<ConnectionStatus>;

    /// Ends the session, which removes the instances of this process.
    fn close(&self) -> BoxFuture<'_, ()>;
}

/// The current value of a channel and all later ones.
pub(super) fn newest_values<T: Clone + Send + Sync + 'static>(
    mut receiver: watch::Receiver<T>,
) -> BoxStream<'static, T> {
    receiver.mark_changed();
    let values = stream::unfold(receiver, |mut receiver| async {
        receiver.changed().await.ok()?;
        let value = receiver.borrow_and_update().clone();
        Some((value, receiver))
    });
    values.boxed()
}
