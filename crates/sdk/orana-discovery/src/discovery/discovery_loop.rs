//! The task that serves the subscribers: watches sources and reads documents. The [`ProviderIndex`] makes the
//! decisions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{self, AbortHandle, BoxStream, FuturesUnordered, SelectAll, StreamExt};
use orana_wire::discovery::MetadataInfo;
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};

use super::application_state::DocumentRequest;
use super::document_reader::{DocumentError, DocumentReader};
use super::instance_store::InstanceStore;
use super::provider_index::{DiscoverySource, ProviderIndex};
use super::source_watcher::{SourceUpdate, SourceWatcher, WatchState};
use crate::backend::{ReadySender, SnapshotSender};
use crate::query::ServiceQuery;

/// How often closed subscribers and idle sources are removed.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum number of documents that are read at the same time.
const MAX_CONCURRENT_READS: usize = 128;

/// The maximum number of updates processed before subscribers are notified. A burst causes one notification.
const MAX_BATCH: usize = 1024;

/// A request to start a subscription.
pub(super) struct DiscoveryRequest {
    pub(super) query: ServiceQuery,
    pub(super) sender: SnapshotSender,
    pub(super) ready: ReadySender,
}

/// The watches and reads that are running.
pub(super) struct DiscoveryLoop {
    address: Arc<str>,
    instances: Arc<dyn InstanceStore>,
    reader: Arc<DocumentReader>,
    index: ProviderIndex,
    watchers: HashMap<DiscoverySource, AbortHandle>,
    updates: SelectAll<BoxStream<'static, (DiscoverySource, SourceUpdate)>>,
    /// At most one for each application and revision.
    reads: FuturesUnordered<BoxFuture<'static, (DocumentRequest, Result<MetadataInfo, DocumentError>)>>,
}

impl DiscoveryLoop {
    pub(super) fn new(address: Arc<str>, instances: Arc<dyn InstanceStore>, reader: DocumentReader) -> DiscoveryLoop {
        DiscoveryLoop {
            index: ProviderIndex::new(),
            address,
            instances,
            reader: Arc::new(reader),
            watchers: HashMap::new(),
            updates: SelectAll::new(),
            reads: FuturesUnordered::new(),
        }
    }

    /// Serves requests until their sender is dropped.
    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<DiscoveryRequest>) {
        let mut timer = interval(MAINTENANCE_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let attempt = self.index.next_attempt().filter(|_| self.free_reads() > 0);
            let wake = attempt.into_iter().chain(self.index.next_grace_end()).min();
            tokio::select! {
                request = requests.recv() => match request {
                    Some(request) => self.index.add_subscriber(request.query, request.sender, request.ready),
                    None => return,
                },
                Some((source, update)) = self.updates.next() => self.apply_update(source, update),
                Some((request, result)) = self.reads.next() => self.document_read(&request, result),
                () = sleep_until(wake.unwrap_or_else(Instant::now)), if wake.is_some() => {}
                _ = timer.tick() => {}
            }
            for _ in 0..MAX_BATCH {
                if let Some(Some((source, update))) = self.updates.next().now_or_never() {
                    self.apply_update(source, update);
                } else if let Some(Some((request, result))) = self.reads.next().now_or_never() {
                    self.document_read(&request, result);
                } else {
                    break;
                }
            }
            self.start_due_work();
            self.index.notify(Instant::now());
        }
    }

    /// The number of documents that can be read now.
    fn free_reads(&self) -> usize {
        MAX_CONCURRENT_READS.saturating_sub(self.reads.len())
    }

    fn apply_update(&mut self, source: DiscoverySource, update: SourceUpdate) {
        match (update, &source) {
            (SourceUpdate::Instances(list), DiscoverySource::Instances(application)) => {
                if let Some(instance) = self.index.set_instances(application, list, Instant::now()) {
                    let (registry, application) = (&*self.address, &**application);
                    tracing::warn!(
                        registry,
                        application,
                        instance,
                        "instances without a revision are not called"
                    );
                }
            }
            (SourceUpdate::Names(names), _) => self.index.set_names(source, &names),
            (SourceUpdate::Failed(error), _) => {
                tracing::debug!(registry = &*self.address, ?source, %error, "source not readable, retrying");
                self.index.source_failed(&source, &error);
            }
            (SourceUpdate::Ended | SourceUpdate::Instances(_), _) => self.restart_session(),
        }
    }

    /// Ends all subscriptions and watches every source again in the next session.
    fn restart_session(&mut self) {
        self.index.session_closed();
        self.watchers.drain().for_each(|(_, watcher)| watcher.abort());
        self.updates = SelectAll::new();
        let sources: Vec<_> = self.index.sources().cloned().collect();
        sources.into_iter().for_each(|source| self.start_watcher(source));
    }

    /// Starts and stops watches, and reads the documents that are due.
    fn start_due_work(&mut self) {
        let now = Instant::now();
        let delta = self.index.update_sources(now);
        for source in delta.stop {
            if let Some(watcher) = self.watchers.remove(&source) {
                watcher.abort();
            }
        }
        delta.start.into_iter().for_each(|source| self.start_watcher(source));
        for request in self.index.start_reads(now, fastrand::usize(..), self.free_reads()) {
            let reader = Arc::clone(&self.reader);
            let connectors = self.index.connectors(&request.application);
            let reading = async move {
                let document = reader.read(&request.instance, &request.revision, &connectors).await;
                (request, document)
            };
            self.reads.push(reading.boxed());
        }
    }

    fn start_watcher(&mut self, source: DiscoverySource) {
        let watcher = SourceWatcher {
            source: source.clone(),
            instances: Arc::clone(&self.instances),
            report: Arc::clone(&self.reader.report),
            status: self.instances.connection_status(),
            state: WatchState::New,
        };
        let updates = stream::unfold(watcher, |mut watcher| async {
            let update = watcher.next_update().await;
            Some(((watcher.source.clone(), update), watcher))
        });
        let (updates, handle) = stream::abortable(updates);
        self.updates.push(updates.boxed());
        self.watchers.insert(source, handle);
    }

    fn document_read(&mut self, request: &DocumentRequest, result: Result<MetadataInfo, DocumentError>) {
        let result = result.map_err(|error| error.to_string());
        let reason = result.as_ref().err().cloned().unwrap_or_default();
        let failed = self
            .index
            .document_read(request, result, Instant::now(), fastrand::f64());
        let (registry, application, revision) = (&*self.address, &*request.application, &*request.revision);
        match failed {
            None => {}
            Some((instances, 1)) => tracing::warn!(
                registry,
                application,
                revision,
                instances,
                reason,
                "cannot read the services of these instances, retrying; an instance is called only if an earlier revision of it is known"
            ),
            Some((instances, failures)) => tracing::debug!(
                registry,
                application,
                revision,
                instances,
                failures,
                reason,
                "the services of these instances are still unknown"
            ),
        }
    }
}
