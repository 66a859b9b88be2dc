//! Publishes the provider URLs of this process. Changes that come together are published together.
//!
//! A consumer must find everything that a record refers to. So the order is: mapping of each interface,
//! metadata document, instance. A record that leaves the registry afterwards is written again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered, StreamExt, TryStreamExt};
use orana_core::ServiceUrl;
use orana_wire::discovery::{MetadataInfo, ServiceInstance, StorageType};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

use super::DefinitionRecord;
use super::instance_store::InstanceStore;
use super::metadata_report::{MetadataReport, add_to_mapping};
use super::publication::Publication;
use super::published_documents;
use super::record_guard::{GuardedRecords, MissingRecord};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::restore_backoff::RestoreBackoff;

/// How long a change waits for others.
const MERGE_TIME: Duration = Duration::from_millis(10);

/// How often the wait is repeated while changes keep arriving.
const MAX_MERGE_ROUNDS: usize = 50;

/// The number of mappings that are written at the same time.
const MAX_CONCURRENT_MAPPINGS: usize = 16;

/// The time between two attempts to write service definitions while the registry cannot write.
const DEFINITION_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The desired state, shared by the callers and the task.
pub(super) struct Publisher {
    address: Arc<str>,
    desired: Mutex<DesiredServices>,
    /// Wakes the task.
    changed: Notify,
    progress: watch::Receiver<PublishProgress>,
}

#[derive(Default)]
struct DesiredServices {
    /// The provider URLs by application, in the order of their registration.
    applications: BTreeMap<Arc<str>, Vec<ServiceUrl>>,
    /// The number of requests so far.
    requests: u64,
}

/// The result of the last round.
#[derive(Default)]
struct PublishProgress {
    /// The requests that it includes.
    requests: u64,
    errors: BTreeMap<Arc<str>, RegistryError>,
}

/// The task.
struct PublishLoop {
    publisher: Arc<Publisher>,
    instances: Arc<dyn InstanceStore>,
    report: Arc<dyn MetadataReport>,
    default_storage: StorageType,
    progress: watch::Sender<PublishProgress>,
    published: BTreeMap<Arc<str>, PublishedRecords>,
    removals: RestoreBackoff,
}

/// What the registry contains, as far as this process has written it.
#[derive(Default)]
struct PublishedRecords {
    /// The services whose definitions were written.
    defined: Vec<ServiceUrl>,
    /// Whether the registry was unavailable for a definition. No caller learns that, so none repeats its request.
    lacks_definitions: bool,
    /// The session in which the records were written. A new session writes all of them again.
    epoch: Option<u64>,
    instance: Option<ServiceInstance>,
    /// Instances at earlier addresses, which are removed after the current one was written.
    replaced: Vec<ServiceInstance>,
    interfaces: BTreeSet<Arc<str>>,
    /// The revision of the last document in the metadata report.
    document: Option<String>,
    /// The last complete publication. It stays after a failed restoration, which is therefore repeated.
    guarded: Option<GuardedRecords>,
}

impl Publisher {
    /// Returns the publisher and its task, which the caller must spawn.
    pub(super) fn new(
        address: Arc<str>,
        instances: Arc<dyn InstanceStore>,
        report: Arc<dyn MetadataReport>,
        default_storage: StorageType,
    ) -> (Arc<Publisher>, impl Future<Output = ()> + Send + 'static) {
        let (progress_sender, progress) = watch::channel(PublishProgress::default());
        let publisher = Arc::new(Publisher {
            address,
            desired: Mutex::default(),
            changed: Notify::new(),
            progress,
        });
        let publish_loop = PublishLoop {
            publisher: Arc::clone(&publisher),
            instances,
            report,
            default_storage,
            progress: progress_sender,
            published: BTreeMap::new(),
            removals: RestoreBackoff::default(),
        };
        (publisher, publish_loop.run())
    }

    /// Publishes a provider URL with all others of the application. Repeating it restores lost records.
    pub(super) async fn add(&self, application: &str, url: &ServiceUrl) -> Result<(), RegistryError> {
        let add = |urls: &mut Vec<ServiceUrl>| {
            if !urls.contains(url) {
                urls.push(url.clone());
            }
        };
        self.change(application, add).await
    }

    /// Removes a provider URL. The last one removes the instance.
    pub(super) async fn remove(&self, application: &str, url: &ServiceUrl) -> Result<(), RegistryError> {
        self.change(application, |urls| urls.retain(|known| known != url)).await
    }

    /// Changes the URLs of an application and waits until the result is published.
    async fn change(&self, application: &str, change: impl FnOnce(&mut Vec<ServiceUrl>)) -> Result<(), RegistryError> {
        let number = {
            let mut desired = self.desired.lock();
            change(desired.applications.entry(application.into()).or_default());
            desired.requests += 1;
            desired.requests
        };
        self.changed.notify_one();
        let mut progress = self.progress.clone();
        match progress.wait_for(|progress| progress.requests >= number).await {
            Ok(progress) => progress.errors.get(application).cloned().map_or(Ok(()), Err),
            Err(_) => {
                let message = "the registry was closed by this application";
                Err(RegistryError::new(
                    RegistryErrorKind::Closed,
                    Arc::clone(&self.address),
                    message,
                ))
            }
        }
    }
}

impl PublishLoop {
    async fn run(mut self) {
        loop {
            self.wait_for_round().await;
            // Each revision with only a part of the services costs all consumers one more document.
            for _ in 0..MAX_MERGE_ROUNDS {
                let before = self.publisher.desired.lock().requests;
                sleep(MERGE_TIME).await;
                if self.publisher.desired.lock().requests == before {
                    break;
                }
            }
            let (applications, requests) = {
                let desired = self.publisher.desired.lock();
                (desired.applications.clone(), desired.requests)
            };
            let mut errors = BTreeMap::new();
            for (application, urls) in applications {
                if let Err(error) = self.publish(&application, &urls).await {
                    errors.insert(application, error);
                }
            }
            self.progress.send_replace(PublishProgress { requests, errors });
        }
    }

    /// Waits for a change, for a missing record, or for the next attempt to write definitions.
    async fn wait_for_round(&mut self) {
        let lacks_definitions = self.published.values().any(|records| records.lacks_definitions);
        let (application, record) = tokio::select! {
            () = self.publisher.changed.notified() => return,
            () = sleep(DEFINITION_RETRY_DELAY), if lacks_definitions => return,
            Some(missing) = wait_missing(&self.published, &*self.instances, &*self.report) => missing,
        };
        // No caller learns why a restoration has failed.
        if let Some(error) = self.progress.borrow().errors.get(&application) {
            tracing::warn!(%error, application = &*application, "the last publication of this application has failed");
        }
        let delay = self.removals.next_delay(Instant::now(), fastrand::f64());
        tracing::warn!(
            registry = &*self.publisher.address,
            application = &*application,
            "the registry has lost {record} of this application; publishing it again in {delay:.1?}"
        );
        if let Some(published) = self.published.get_mut(&application) {
            // Whatever has removed one record may have removed the others, too.
            published.forget_metadata();
            if record == MissingRecord::Instance {
                published.epoch = None;
            }
        }
        // A caller does not wait for the delay.
        tokio::select! {
            () = self.publisher.changed.notified() => {}
            () = sleep(delay) => {}
        }
    }

    /// Writes the records that differ from the published ones.
    async fn publish(&mut self, application: &Arc<str>, urls: &[ServiceUrl]) -> Result<(), RegistryError> {
        let epoch = self.instances.connection_status().borrow().epoch();
        let published = self.published.entry(Arc::clone(application)).or_default();
        if published.epoch != epoch {
            published.forget_metadata();
        }
        let previous = published.instance.clone();
        let Some(publication) = Publication::new(application, urls, previous.as_ref(), self.default_storage) else {
            published.lacks_definitions = false;
            published.guarded = None;
            published.replaced.extend(published.instance.take());
            return published.remove_replaced(&*self.instances).await;
        };
        let Publication {
            instance,
            document,
            interfaces,
            hidden,
        } = publication;
        let address = &self.publisher.address;
        let new: Vec<_> = interfaces.difference(&published.interfaces).cloned().collect();
        let mappings = stream::iter(new).map(|interface| async {
            add_to_mapping(&*self.report, address, &interface, application).await?;
            Ok::<_, RegistryError>(interface)
        });
        let mapped: Vec<_> = mappings.buffer_unordered(MAX_CONCURRENT_MAPPINGS).try_collect().await?;
        published.interfaces.extend(mapped);
        published_documents::publish(Arc::clone(&document));
        if instance.storage_type() == StorageType::Remote && published.document.as_ref() != Some(&document.revision) {
            store_document(&*self.report, &document).await?;
            published.document = Some(document.revision.clone());
        }
        if epoch.is_none() || published.epoch != epoch || previous.as_ref() != Some(&instance) {
            for url in &hidden {
                tracing::warn!(
                    registry = &**address,
                    %url,
                    "this port is invisible in the registry: an application has one port for each service and protocol"
                );
            }
            // A request can take effect even if it fails, so the instance counts as written from here on.
            published.epoch = None;
            published.replaced.extend(previous);
            published.replaced.retain(|replaced| replaced.id() != instance.id());
            published.instance = Some(instance.clone());
            self.instances.put(&instance).await?;
            published.epoch = epoch;
        }
        published.guarded = Some(GuardedRecords {
            instance,
            epoch,
            interfaces: interfaces.into_iter().collect(),
            revision: document.revision.clone(),
        });
        published.define(&*self.report, application, urls).await;
        // Consumers have seen both addresses in between, with the same services.
        published.remove_replaced(&*self.instances).await
    }
}

/// The first record that the registry lacks, with its application. `None` if nothing is published.
async fn wait_missing(
    published: &BTreeMap<Arc<str>, PublishedRecords>,
    instances: &dyn InstanceStore,
    report: &dyn MetadataReport,
) -> Option<(Arc<str>, MissingRecord)> {
    let mut watches = FuturesUnordered::new();
    for (application, records) in published {
        if let Some(guarded) = &records.guarded {
            watches.push(async move { (Arc::clone(application), guarded.wait_missing(instances, report).await) });
        }
    }
    watches.next().await
}

/// A registry that cannot write may have the document from an earlier start of the application.
async fn store_document(report: &dyn MetadataReport, document: &MetadataInfo) -> Result<(), RegistryError> {
    let Err(error) = report.put_document(document).await else {
        return Ok(());
    };
    if is_temporary(&error) && matches!(report.document(&document.app, &document.revision).await, Ok(Some(_))) {
        return Ok(());
    }
    Err(error)
}

fn is_temporary(error: &RegistryError) -> bool {
    matches!(
        error.kind(),
        RegistryErrorKind::Unreachable | RegistryErrorKind::TimedOut
    )
}

impl PublishedRecords {
    /// Makes the next round check the mappings, and write the document and the definitions.
    fn forget_metadata(&mut self) {
        self.interfaces.clear();
        self.document = None;
        self.defined.clear();
    }

    /// Writes the definitions of new services.
    async fn define(&mut self, report: &dyn MetadataReport, application: &str, urls: &[ServiceUrl]) {
        let new = urls.iter().filter(|url| !self.defined.contains(url));
        let definitions: Vec<_> = new.filter_map(|url| DefinitionRecord::new(application, url)).collect();
        let write = |definition: DefinitionRecord| async move { report.put_definition(&definition).await };
        let writes = stream::iter(definitions).map(write);
        let results: Vec<_> = writes.buffer_unordered(MAX_CONCURRENT_MAPPINGS).collect().await;
        let errors: Vec<RegistryError> = results.into_iter().filter_map(Result::err).collect();
        if !self.lacks_definitions {
            for error in &errors {
                tracing::warn!(%error, "cannot publish a service definition; only consoles need it");
            }
        }
        self.lacks_definitions = errors.iter().any(is_temporary);
        if !self.lacks_definitions {
            self.defined = urls.to_vec();
        }
    }

    async fn remove_replaced(&mut self, instances: &dyn InstanceStore) -> Result<(), RegistryError> {
        while let Some(replaced) = self.replaced.last() {
            instances.remove(replaced).await?;
            self.replaced.pop();
        }
        Ok(())
    }
}
