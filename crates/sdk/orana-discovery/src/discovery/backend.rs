//! Application-level discovery as a registry backend: the same URLs go in and come out as with a registry
//! that lists every interface.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, Category, Connector, ServiceUrl};
use orana_wire::discovery::StorageType;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::discovery_loop::{DiscoveryLoop, DiscoveryRequest};
use super::document_cache::DocumentCache;
use super::document_reader::DocumentReader;
use super::instance_store::InstanceStore;
use super::metadata_report::MetadataReport;
use super::publisher::Publisher;
use crate::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver, service_location};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The number of queued requests. Further callers wait.
const REQUEST_QUEUE_LENGTH: usize = 256;

/// What an [`ApplicationBackend`] consists of.
pub struct ApplicationBackendParts {
    /// The address of the registry, without credentials.
    pub address: Arc<str>,
    /// The application of provider URLs without the parameter `application`.
    pub application: Option<Arc<str>>,
    /// Where the metadata documents of this process are, unless a provider URL says it (`metadata-type`).
    pub storage: StorageType,
    /// The directory in which metadata documents are cached.
    pub document_cache: Option<std::path::PathBuf>,
    /// The instances.
    pub instances: Arc<dyn InstanceStore>,
    /// The mappings and documents.
    pub report: Arc<dyn MetadataReport>,
    /// The protocols in which the metadata services of instances can be called.
    pub connectors: Vec<Arc<dyn Connector>>,
}

/// Registers one instance for all services of an application, and finds providers through the instances of
/// their applications.
pub struct ApplicationBackend {
    address: Arc<str>,
    application: Option<Arc<str>>,
    instances: Arc<dyn InstanceStore>,
    report: Arc<dyn MetadataReport>,
    publisher: Arc<Publisher>,
    requests: mpsc::Sender<DiscoveryRequest>,
    /// The tasks of both sides. `None` once the backend is closed.
    tasks: Mutex<Option<JoinSet<()>>>,
}

impl ApplicationBackend {
    /// Starts the tasks. Must be called in a tokio runtime.
    pub fn start(parts: ApplicationBackendParts) -> ApplicationBackend {
        let ApplicationBackendParts {
            address,
            application,
            storage,
            instances,
            report,
            connectors,
            document_cache,
        } = parts;
        let (publisher, publishing) = Publisher::new(
            Arc::clone(&address),
            Arc::clone(&instances),
            Arc::clone(&report),
            storage,
        );
        let reader = DocumentReader {
            cache: document_cache.map(DocumentCache),
            report: Arc::clone(&report),
            connectors,
        };
        let (requests, receiver) = mpsc::channel(REQUEST_QUEUE_LENGTH);
        let discovery_loop = DiscoveryLoop::new(Arc::clone(&address), Arc::clone(&instances), reader);
        let mut tasks = JoinSet::new();
        tasks.spawn(publishing);
        tasks.spawn(discovery_loop.run(receiver));
        ApplicationBackend {
            address,
            application,
            instances,
            report,
            publisher,
            requests,
            tasks: Mutex::new(Some(tasks)),
        }
    }

    /// The application of a provider URL. `None` if the URL describes a consumer, which has no record here.
    fn application_of<'u>(&'u self, url: &'u ServiceUrl) -> Result<Option<&'u str>, RegistryError> {
        let error = |kind, message: &str| {
            let error = RegistryError::new(kind, Arc::clone(&self.address), message);
            Err(error.with_path(url.to_string()))
        };
        match service_location(url, &self.address)? {
            (_, Category::Consumers) => return Ok(None),
            (_, Category::Providers) => {}
            _ => {
                let message = "the instances of applications have no rules; publish them in the config center";
                return error(RegistryErrorKind::Unsupported, message);
            }
        }
        if url.port().is_none() || url.host().is_none_or(str::is_empty) {
            return error(
                RegistryErrorKind::Invalid,
                "the url of a provider needs a host and a port",
            );
        }
        let named = url.parameter("application").filter(|name| !name.is_empty());
        match named.or(self.application.as_deref()) {
            Some(application) if !application.contains([',', '/']) => Ok(Some(application)),
            Some(_) => error(
                RegistryErrorKind::Invalid,
                "the name of the application contains `,` or `/`",
            ),
            None => error(RegistryErrorKind::Invalid, "the url has no parameter `application`"),
        }
    }

    /// Fails at once if a request would have to wait for a connection.
    async fn check_connected(&self) -> Result<(), RegistryError> {
        let error = |kind, reason: &str| Err(RegistryError::new(kind, Arc::clone(&self.address), reason));
        if self.tasks.lock().is_none() {
            return error(RegistryErrorKind::Closed, "the registry was closed by this application");
        }
        let mut status = self.instances.connection_status();
        let known = status.wait_for(|status| *status != ConnectionStatus::Connecting).await;
        match known.as_deref() {
            Ok(ConnectionStatus::Rejected { reason }) => error(RegistryErrorKind::Rejected, reason),
            Ok(ConnectionStatus::Disconnected { reason }) => {
                error(RegistryErrorKind::Unreachable, &format!("not connected: {reason}"))
            }
            Ok(_) => Ok(()),
            Err(_) => error(RegistryErrorKind::Unreachable, "not connected: the session is closed"),
        }
    }
}

impl RegistryBackend for ApplicationBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            match self.application_of(url)? {
                Some(application) => self.publisher.add(application, url).await,
                None => Ok(()),
            }
        })
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            match self.application_of(url)? {
                Some(application) => self.publisher.remove(application, url).await,
                None => Ok(()),
            }
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            self.check_connected().await?;
            let (sender, receiver) = SnapshotReceiver::channel();
            let (ready, response) = oneshot::channel();
            let query = query.clone();
            let ended = || {
                let message = "the session ended before the first list arrived";
                RegistryError::new(RegistryErrorKind::Unreachable, Arc::clone(&self.address), message)
            };
            let request = DiscoveryRequest { query, sender, ready };
            self.requests.send(request).await.map_err(|_| ended())?;
            response.await.map_err(|_| ended())??;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async {
            let snapshots = self.watch(query).await?.into_pending();
            let is_unknown = |snapshot: &&ServiceSnapshot| {
                let providers = snapshot.get(Category::Providers);
                snapshot.skipped.count > 0 && providers.is_some_and(|urls| urls.is_empty())
            };
            // An empty list would mean that there are no providers.
            if let Some(unknown) = snapshots.iter().find(is_unknown)
                && !query.any_interface()
            {
                let reason = unknown.skipped.first.as_deref().unwrap_or_default();
                let message = format!("no readable provider: {reason}");
                let error = RegistryError::new(RegistryErrorKind::Failed, Arc::clone(&self.address), message);
                return Err(error.with_path(Arc::clone(query.interface())));
            }
            Ok(snapshots)
        })
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.instances.has_kept_data(period)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.instances.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let tasks = self.tasks.lock().take();
            if let Some(mut tasks) = tasks {
                tasks.shutdown().await;
            }
            self.instances.close().await;
            self.report.close().await;
        })
    }
}
