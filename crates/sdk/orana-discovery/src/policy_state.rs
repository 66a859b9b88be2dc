//! What a registry and a config center have in common: the state shared by their handles and
//! their driver. A [`ProductPolicy`] adds what differs.

use std::fmt::Display;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, LogThrottle, ServiceUrl};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use crate::backend::ConnectionStatus;
use crate::driver::{self, TaskOutput};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::item_table::{ItemProgress, ItemTable, SharedItem};
use crate::outage_log::failure_throttle;
use crate::reconciler::{ItemId, ItemKind, ReconcileAction, ReconcileStep, Reconciler, RetryPolicy};
use crate::weak_cache::IsOpen;

/// What differs between a registry and a config center.
pub(crate) trait ProductPolicy: Sized + Send + Sync + 'static {
    /// `registry` or `configuration center`.
    const PRODUCT: &'static str;

    /// The maximum number of concurrent requests.
    const MAX_CONCURRENT_REQUESTS: usize;

    /// The maximum number of watches.
    const MAX_WATCHES: usize;

    /// Identifies a watch. Equal subscriptions share one watch.
    type Query: Clone + Eq + Hash + Send + Sync;

    /// The known result of a watch.
    type Watched: Send + Sync;

    /// The timeout of a request.
    fn timeout(&self) -> Duration;

    /// Runs a watch until it ends. Reports its start with [`driver::step_finished`].
    fn watch(
        shared: Arc<PolicyState<Self>>,
        watch: Arc<WatchItem<Self>>,
        step: ReconcileStep,
    ) -> impl Future<Output = TaskOutput> + Send + 'static;

    /// The name of a watch for the log.
    fn watch_name(watch: &WatchItem<Self>) -> &dyn Display;

    /// A watch has ended and will be started again.
    fn watch_ended(_watched: &Self::Watched, _now: Instant) {}

    /// The connection was lost, or is up in session `epoch`.
    fn connection_changed(watched: &Self::Watched, epoch: Option<u64>, same_session: bool, now: Instant);

    /// Registers or unregisters a URL. A config center has no registrations.
    fn change_registration<'a>(
        &'a self,
        _url: &'a ServiceUrl,
        _action: ReconcileAction,
    ) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns when the product lacks a registered URL.
    fn wait_removed<'a>(&'a self, _url: &'a ServiceUrl) -> BoxFuture<'a, ()> {
        Box::pin(std::future::pending())
    }

    /// Runs beside the driver until it stops.
    fn run_background(_shared: Arc<PolicyState<Self>>) -> impl Future<Output = ()> + Send + 'static {
        std::future::ready(())
    }

    /// Saves what must outlive the program, after the driver has stopped its tasks.
    fn flush(_shared: &PolicyState<Self>) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Closes the backend.
    fn close(&self) -> BoxFuture<'_, ()>;
}

/// A watch of the desired state, shared by its subscribers.
pub(crate) type WatchItem<P> = SharedItem<<P as ProductPolicy>::Query, <P as ProductPolicy>::Watched>;

pub(crate) struct PolicyState<P: ProductPolicy> {
    /// The address without credentials.
    pub(crate) address: Arc<str>,
    pub(crate) policy: P,
    pub(crate) connection_status: watch::Receiver<ConnectionStatus>,
    pub(crate) state: Mutex<DesiredState<P>>,
    /// Wakes the driver after a change of the desired state.
    pub(crate) wakeup: Notify,
    /// Set when the driver has stopped.
    pub(crate) driver_stopped: watch::Sender<bool>,
}

pub(crate) struct DesiredState<P: ProductPolicy> {
    pub(crate) reconciler: Reconciler,
    pub(crate) registrations: ItemTable<ServiceUrl, ()>,
    pub(crate) watches: ItemTable<P::Query, P::Watched>,
    /// When the connection was lost. Initially the start of the driver. `None` while connected.
    pub(crate) disconnected_since: Option<Instant>,
    /// The newest session so far.
    pub(crate) session: Option<u64>,
    pub(crate) closing: bool,
    log_throttle: LogThrottle,
}

/// Stops the driver when the last reference is dropped.
pub(crate) struct PolicyHandle<P: ProductPolicy> {
    pub(crate) shared: Arc<PolicyState<P>>,
}

/// Keeps a watch in the desired state. Dropping it unsubscribes.
pub(crate) struct WatchGuard<P: ProductPolicy> {
    pub(crate) handle: Arc<PolicyHandle<P>>,
    id: ItemId,
}

impl<P: ProductPolicy> PolicyHandle<P> {
    /// Starts the driver for the product at `url`. Must be called in a tokio runtime.
    pub(crate) fn start(
        url: &ServiceUrl,
        policy: P,
        connection_status: watch::Receiver<ConnectionStatus>,
    ) -> Arc<PolicyHandle<P>> {
        let scheme = url.protocol().unwrap_or_default();
        let shared = Arc::new(PolicyState {
            address: format!("{scheme}://{}", url.address()).into(),
            policy,
            connection_status,
            state: Mutex::new(DesiredState {
                reconciler: Reconciler::new(P::MAX_CONCURRENT_REQUESTS),
                registrations: ItemTable::default(),
                watches: ItemTable::default(),
                disconnected_since: Some(Instant::now()),
                session: None,
                closing: false,
                log_throttle: failure_throttle(),
            }),
            wakeup: Notify::new(),
            driver_stopped: watch::Sender::new(false),
        });
        tokio::spawn(driver::run(Arc::clone(&shared)));
        Arc::new(PolicyHandle { shared })
    }

    /// Adds a watch to the desired state, or joins the subscribers of an equal one.
    pub(crate) fn subscribe(
        self: &Arc<Self>,
        query: P::Query,
        retry: RetryPolicy,
        new: impl FnOnce() -> P::Watched,
    ) -> Result<(WatchGuard<P>, Arc<WatchItem<P>>), RegistryError> {
        let mut state = self.shared.lock_open()?;
        let (id, watch) = match state.watches.join(&query) {
            Some((id, watch, _)) => (id, watch),
            None if state.watches.items().len() >= P::MAX_WATCHES => {
                let message = format!("too many subscriptions, maximum {}", P::MAX_WATCHES);
                return Err(self.shared.error(RegistryErrorKind::Invalid, message));
            }
            None => {
                let id = state.reconciler.add(ItemKind::Watch, retry, Instant::now());
                self.shared.wakeup.notify_one();
                (id, state.watches.insert(id, query, new()))
            }
        };
        let handle = Arc::clone(self);
        Ok((WatchGuard { handle, id }, watch))
    }

    /// Stops the driver and waits until it has closed the backend.
    pub(crate) async fn close(&self) {
        let mut stopped = self.shared.driver_stopped.subscribe();
        self.request_close();
        // The driver sends `true` when it stops.
        let _ = stopped.wait_for(|stopped| *stopped).await;
    }

    fn request_close(&self) {
        self.shared.state.lock().closing = true;
        self.shared.wakeup.notify_one();
    }
}

impl<P: ProductPolicy> IsOpen for PolicyHandle<P> {
    fn is_open(&self) -> bool {
        !self.shared.state.lock().closing
    }
}

impl<P: ProductPolicy> Drop for PolicyHandle<P> {
    fn drop(&mut self) {
        self.request_close();
    }
}

impl<P: ProductPolicy> Drop for WatchGuard<P> {
    /// Drops one subscriber. The last one ends the watch, even without a connection, because the receiver
    /// of the watch is dropped.
    fn drop(&mut self) {
        let mut state = self.handle.shared.state.lock();
        if state.watches.leave(self.id).is_some() {
            state.reconciler.release(self.id, Instant::now());
            state.watches.remove(self.id);
            self.handle.shared.wakeup.notify_one();
        }
    }
}

impl<P: ProductPolicy> DesiredState<P> {
    /// The name of an item for the log, and its progress.
    pub(crate) fn progress(&self, id: ItemId) -> Option<(&dyn Display, &watch::Sender<ItemProgress>)> {
        if let Some(registration) = self.registrations.get(id) {
            return Some((&registration.key, &registration.progress));
        }
        let watch = self.watches.get(id)?;
        Some((P::watch_name(watch), &watch.progress))
    }

    /// Removes an item that the reconciler has removed.
    pub(crate) fn remove(&mut self, id: ItemId) {
        self.registrations.remove(id);
        self.watches.remove(id);
    }
}

impl<P: ProductPolicy> PolicyState<P> {
    /// Locks the desired state.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Closed`] if the product was closed.
    pub(crate) fn lock_open(&self) -> Result<MutexGuard<'_, DesiredState<P>>, RegistryError> {
        let state = self.state.lock();
        match state.closing {
            true => Err(self.closed_error()),
            false => Ok(state),
        }
    }

    pub(crate) fn error(&self, kind: RegistryErrorKind, message: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(kind, Arc::clone(&self.address), message)
    }

    /// Logs a failure. Repeated failures are logged at debug level.
    pub(crate) fn log_failure(&self, message: &str, item: &dyn Display, reason: &dyn Display) {
        let admitted = self.state.lock().log_throttle.admit((), Instant::now().into_std());
        if let Some(suppressed) = admitted {
            let address = &*self.address;
            tracing::warn!(%item, address, %reason, suppressed, "{message}");
        } else {
            tracing::debug!(%item, %reason, "{message}");
        }
    }
}
