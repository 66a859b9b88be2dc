//! The protocol of the client: reads the registry at intervals, renews leases, handles requests, and
//! cancels all instances on shutdown.
//!
//! At most two HTTP operations run at a time: a read of the registry and a batch of changes and renewals.
//! Requests that arrive meanwhile are queued and then handled together. A hundred services that are
//! registered at once need one HTTP request, and so do a hundred subscriptions.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use orana_core::ServiceUrl;
use orana_wire::eureka::Applications;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout};

use super::api::EurekaApi;
use super::http::EurekaFailure;
use super::layout::InstanceKey;
use super::lease_requests::{self, LeaseResults};
use super::registrar::{EurekaChange, InstanceRegistrar, LeaseRequest, LeaseResult};
use super::registry_replica::RegistryReplica;
use super::settings::EurekaSettings;
use crate::backend::SnapshotSender;
use crate::backend::data_history::DataHistory;
use crate::backend::reconnect_loop::{CloseSignal, ResponseSender, SessionError, SessionProtocol, SessionPublisher};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Timeout for canceling all instances on shutdown. A running change gets the same time before that.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of requests that are queued here. Further ones stay in the channel.
const MAX_QUEUED_REQUESTS: usize = 1024;

/// Maximum number of changes, and of renewals, in one batch.
const MAX_BATCH_INSTANCES: usize = 128;

/// A request of the backend.
pub(super) enum EurekaRequest {
    Change(ChangeRequest),
    Watch(WatchRequest),
}

type ChangeRequest = (EurekaChange, ServiceUrl, ResponseSender<()>);

/// Answered with a response of the server that was requested after it.
type WatchRequest = (ServiceQuery, SnapshotSender, ResponseSender<()>);

/// The instances with changes in progress, and the callers that wait for them.
type ChangeBatch = BTreeMap<InstanceKey, Vec<ResponseSender<()>>>;

/// What the server returned: the full registry or the latest changes.
enum FetchedRegistry {
    Full(Applications),
    Delta(Applications),
}

/// The state that outlives a connection.
pub(super) struct EurekaProtocol {
    settings: Arc<EurekaSettings>,
    api: Arc<EurekaApi>,
    registrar: InstanceRegistrar,
    replica: RegistryReplica,
    watches: Vec<(ServiceQuery, SnapshotSender)>,
}

impl EurekaProtocol {
    pub(super) fn new(settings: Arc<EurekaSettings>) -> EurekaProtocol {
        let owner = Arc::from(format!("{:016x}", fastrand::u64(..)));
        EurekaProtocol {
            api: Arc::new(EurekaApi::new(Arc::clone(&settings))),
            registrar: InstanceRegistrar::new(Arc::clone(&settings), Arc::clone(&owner)),
            replica: RegistryReplica::new(owner),
            watches: Vec::new(),
            settings,
        }
    }

    /// Applies changes and returns the requests that they need.
    fn start_changes(
        &mut self,
        changes: impl Iterator<Item = ChangeRequest>,
        batch: &mut ChangeBatch,
    ) -> Vec<(InstanceKey, LeaseRequest)> {
        for (change, url, reply) in changes {
            match self.registrar.apply_change(change, &url) {
                Ok(Some(key)) => batch.entry(key).or_default().push(reply),
                Ok(None) => drop(reply.send(Ok(()))),
                Err(error) => drop(reply.send(Err(error))),
            }
        }
        let mut requests = Vec::new();
        batch.retain(|key, replies| {
            match self.registrar.request_for(key) {
                Ok(request) => requests.extend(request.map(|request| (key.clone(), request))),
                Err(error) => {
                    self.registrar.roll_back(key);
                    for reply in replies.drain(..) {
                        let _ = reply.send(Err(error.clone()));
                    }
                }
            }
            !replies.is_empty()
        });
        requests
    }

    /// The requests that renew leases.
    fn renewals<'k>(&self, keys: impl Iterator<Item = &'k InstanceKey>) -> Vec<(InstanceKey, LeaseRequest)> {
        let requests = keys.filter_map(|key| Some((key.clone(), self.registrar.renewal_for(key)?)));
        requests.collect()
    }

    /// Applies the results of changes and renewals.
    ///
    /// # Errors
    /// The connection is lost.
    fn apply_results(&mut self, results: LeaseResults, batch: &mut ChangeBatch) -> Result<(), EurekaFailure> {
        let mut connection_failure = None;
        for (key, result) in results {
            let replies = batch.remove(&key);
            let result = match result {
                Ok(result) => {
                    if let LeaseResult::Cancelled(id) = &result {
                        self.replica.hide_own(id);
                    }
                    self.registrar.apply_result(&key, result);
                    Ok(())
                }
                Err(failure) => {
                    if replies.is_some() {
                        self.registrar.mark_uncertain(&key);
                    } else if !failure.closes_connection() {
                        tracing::warn!(
                            registry = &*self.settings.address,
                            application = &*key.application,
                            host = &*key.host,
                            port = key.port,
                            reason = failure.reason,
                            "cannot renew lease; retrying at the next renewal"
                        );
                    }
                    let reason = format!("cannot change the registration: {}", failure.reason);
                    let error = self.settings.error(failure.kind, reason);
                    connection_failure = connection_failure.or(failure.closes_connection().then_some(failure));
                    Err(error)
                }
            };
            self.replica.show_own(&key, &self.registrar);
            for reply in replies.into_iter().flatten() {
                let _ = reply.send(result.clone());
            }
        }
        connection_failure.map_or(Ok(()), Err)
    }

    fn start_watch(&mut self, (query, sender, reply): WatchRequest) {
        for snapshot in self.replica.snapshots(&query) {
            sender.send(snapshot);
        }
        self.watches.push((query, sender));
        let _ = reply.send(Ok(()));
    }

    /// Sends the changed lists to the watches.
    fn notify_watches(&mut self) {
        let watches = &mut self.watches;
        watches.retain(|(_, sender)| !sender.is_closed());
        self.replica.take_changes(|interface, index, data_lost| {
            for (query, sender) in watches.iter() {
                if query.any_interface() || query.interface() == interface {
                    let snapshot = index.snapshot(interface, query);
                    sender.send(ServiceSnapshot { data_lost, ..snapshot });
                }
            }
        });
    }

    /// Handles requests until the connection is lost or `closing` is set.
    async fn run_session(
        &mut self,
        requests: &mut mpsc::Receiver<EurekaRequest>,
        closing: &mut CloseSignal,
        batch: &mut ChangeBatch,
    ) -> Result<(), EurekaFailure> {
        let mut fetch_started = Instant::now();
        let mut next_fetch = fetch_started + self.settings.fetch_interval;
        let mut next_renewal = fetch_started + self.settings.renewal_interval;
        let mut due = VecDeque::new();
        let (mut changes, mut watches, mut fetching_watches) = (VecDeque::new(), Vec::new(), Vec::new());
        // Each contains at most one operation.
        let (mut writes, mut fetches) = (FuturesUnordered::new(), FuturesUnordered::new());
        loop {
            if writes.is_empty() {
                let next_changes = changes.drain(..changes.len().min(MAX_BATCH_INSTANCES));
                let mut next_requests = self.start_changes(next_changes, batch);
                let renewals: Vec<_> = due.drain(..due.len().min(MAX_BATCH_INSTANCES)).collect();
                next_requests.extend(self.renewals(renewals.iter().filter(|key| !batch.contains_key(key))));
                if !next_requests.is_empty() {
                    writes.push(lease_requests::send_all(Arc::clone(&self.api), next_requests));
                }
            }
            let now = Instant::now();
            if fetches.is_empty() && (!watches.is_empty() || now >= next_fetch) {
                fetching_watches.append(&mut watches);
                fetches.push(fetch(Arc::clone(&self.api), self.replica.needs_full_fetch()));
                (fetch_started, next_fetch) = (now, now + self.settings.fetch_interval);
            }
            let room = MAX_QUEUED_REQUESTS.saturating_sub(changes.len() + watches.len() + fetching_watches.len());
            let mut received = Vec::new();
            tokio::select! {
                () = closing.wait() => {
                    // The result of a running change should be known before all instances are canceled.
                    return match timeout(SHUTDOWN_TIMEOUT, writes.next()).await {
                        Ok(Some(results)) => self.apply_results(results, batch),
                        _ => Ok(()),
                    };
                }
                Some(results) = writes.next() => {
                    self.apply_results(results, batch)?;
                    self.notify_watches();
                }
                Some(fetched) = fetches.next() => {
                    due.extend(match fetched? {
                        FetchedRegistry::Full(registry) => self.replica.apply_full(registry, &mut self.registrar),
                        FetchedRegistry::Delta(delta) => self.replica.apply_delta(delta, &mut self.registrar),
                    });
                    if self.replica.is_in_sync() {
                        self.notify_watches();
                        fetching_watches.drain(..).for_each(|watch| self.start_watch(watch));
                        // Wait at least as long as the last read took, so that a slow server is not under
                        // constant load.
                        next_fetch = next_fetch.max(Instant::now() + fetch_started.elapsed());
                    } else {
                        next_fetch = fetch_started;
                    }
                }
                _ = requests.recv_many(&mut received, room), if room > 0 => {
                    for request in received {
                        match request {
                            EurekaRequest::Change(change) => changes.push_back(change),
                            EurekaRequest::Watch(watch) => watches.push(watch),
                        }
                    }
                }
                () = sleep_until(next_fetch), if fetches.is_empty() => {}
                () = sleep_until(next_renewal) => {
                    next_renewal = Instant::now() + self.settings.renewal_interval;
                    // Finish the previous round first, however long it takes.
                    if due.is_empty() {
                        due = self.registrar.instance_keys().cloned().collect();
                    }
                }
            }
        }
    }
}

impl SessionProtocol for EurekaProtocol {
    type Connection = ();
    type Client = ();
    type Request = EurekaRequest;

    fn data_history(&self) -> DataHistory {
        self.api.history.clone()
    }

    /// Connects: reads the registry, then registers all our instances again. In this order, the client is
    /// connected as soon as other clients see its instances.
    async fn connect(&mut self) -> Result<(), SessionError> {
        loop {
            let registry = self.api.fetch_all().await?;
            let renewals = self.renewals(self.registrar.instance_keys());
            let results = lease_requests::send_all(Arc::clone(&self.api), renewals).await;
            self.apply_results(results, &mut ChangeBatch::new())?;
            let moved = self.replica.apply_full(registry, &mut self.registrar);
            self.notify_watches();
            if moved.is_empty() {
                return Ok(());
            }
        }
    }

    async fn serve(
        &mut self,
        (): (),
        mut requests: mpsc::Receiver<EurekaRequest>,
        publisher: &SessionPublisher<(), EurekaRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        publisher.set_connected((), 1);
        let mut batch = ChangeBatch::new();
        let end = self.run_session(&mut requests, closing, &mut batch).await;
        // Nothing is known about these.
        batch.keys().for_each(|key| self.registrar.mark_uncertain(key));
        match end {
            Ok(()) => SessionError::Unreachable("the session is closed".into()),
            Err(failure) => failure.into(),
        }
    }

    /// Cancels all instances.
    async fn close(&mut self) {
        self.watches.clear();
        let cancel = lease_requests::send_all(Arc::clone(&self.api), self.registrar.cancel_all());
        if timeout(SHUTDOWN_TIMEOUT, cancel).await.is_err() {
            tracing::warn!(
                registry = &*self.settings.address,
                "cannot cancel all instances in time; they remain until their leases expire"
            );
        }
    }
}

/// Reads the latest changes if the server supports deltas, otherwise the full registry.
async fn fetch(api: Arc<EurekaApi>, full: bool) -> Result<FetchedRegistry, EurekaFailure> {
    if !full && let Some(delta) = api.fetch_delta().await? {
        return Ok(FetchedRegistry::Delta(delta));
    }
    Ok(FetchedRegistry::Full(api.fetch_all().await?))
}
