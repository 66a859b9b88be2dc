//! The requests of a session, for the registry, the config center and application-level discovery.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use orana_api::client::{ClientError, Deregistration};
use orana_api::instances::{InstanceRequest, StoredDocument};
use orana_core::registry::tree;
use orana_core::{BoxFuture, ServiceUrl, UrlPool};
use tokio::sync::watch;

use super::connection::{RequestFailure, repeat_if_rejected};
use super::connection_loop::{OranaClient, OranaProtocol};
use super::settings::OranaSettings;
use super::subscriptions::{SubscribeRequest, TopicListener};
use super::unconfirmed::LeaseChange;
use crate::backend::child_list::ChildList;
use crate::backend::reconnect_loop::SessionHandle;
use crate::backend::{ConnectionStatus, SnapshotReceiver};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Number of interfaces that a lookup reads at the same time.
const MAX_CONCURRENT_READS: usize = 64;

/// A client of a server or cluster. Dropping it removes its dynamic registrations.
pub(crate) struct OranaSession {
    pub(crate) settings: Arc<OranaSettings>,
    handle: SessionHandle<OranaClient, SubscribeRequest>,
}

impl OranaSession {
    /// Starts to connect to the servers of `url`.
    pub(crate) fn start(url: &ServiceUrl) -> Result<OranaSession, RegistryError> {
        let settings = Arc::new(OranaSettings::from_url(url)?);
        let protocol = OranaProtocol::new(Arc::clone(&settings));
        let (handle, connection_loop) =
            SessionHandle::new(Arc::clone(&settings.address), settings.request_timeout, protocol);
        tokio::spawn(connection_loop);
        Ok(OranaSession { settings, handle })
    }

    /// Registers an instance. Unless it is persistent, the lease of the session owns it.
    pub(crate) async fn register(&self, request: &InstanceRequest) -> Result<(), RegistryError> {
        let register = async |client: OranaClient| {
            if request.persistent {
                return repeat_if_rejected(|| client.connection.api.register(request))
                    .await
                    .map(drop);
            }
            let mut request = Box::new(request.clone());
            request.lease = Some(client.get_or_grant_lease(&self.settings).await?);
            match client.change(LeaseChange::Register(request)).await {
                // The lease has expired, and the loop is about to start a new session.
                Err(failure) if failure.is_not_found() => {
                    Err(RequestFailure::new(RegistryErrorKind::Unreachable, failure.reason))
                }
                registered => registered,
            }
        };
        self.request("cannot register", &request.service, register).await
    }

    /// Removes the registration of this session. Those of other clients for the same instance stay.
    pub(crate) async fn unregister(&self, service: &str, id: &str, is_persistent: bool) -> Result<(), RegistryError> {
        let unregister = async |client: OranaClient| {
            if is_persistent {
                let request = Deregistration {
                    service,
                    id,
                    lease: None,
                    keeps_lease: true,
                };
                return ignore_not_found(client.connection.api.deregister(request).await).map_err(RequestFailure::from);
            }
            if client.lease().is_none() {
                // This session has registered nothing, and the registrations of earlier ones have expired.
                return Ok(());
            }
            let change = LeaseChange::Deregister {
                service: service.to_owned(),
                id: id.to_owned(),
            };
            client.change(change).await
        };
        self.request("cannot unregister", service, unregister).await
    }

    pub(crate) async fn document(&self, path: &str) -> Result<StoredDocument, RegistryError> {
        let read = async |client: OranaClient| client.connection.api.document(path).await;
        self.request("cannot read", path, read).await
    }

    /// Writes a document. Returns false if it does not have the `version` any more.
    pub(crate) async fn put_document(
        &self,
        path: &str,
        text: &str,
        version: Option<i32>,
    ) -> Result<bool, RegistryError> {
        let write = async |client: OranaClient| client.connection.api.put_document(path, text, version).await;
        self.request("cannot publish", path, write).await
    }

    pub(crate) async fn remove_document(&self, path: &str) -> Result<(), RegistryError> {
        let remove = async |client: OranaClient| ignore_not_found(client.connection.api.remove_document(path).await);
        self.request("cannot remove", path, remove).await
    }

    /// Follows the lists of a query. Returns when the first ones are known.
    pub(super) async fn watch(&self, query: &ServiceQuery) -> Result<SnapshotReceiver, RegistryError> {
        let (sender, receiver) = SnapshotReceiver::channel();
        let request = |ready| SubscribeRequest::Query(query.clone(), sender, ready);
        self.handle.send("cannot subscribe", request).await?;
        Ok(receiver)
    }

    /// Reads the lists of a query once.
    pub(super) async fn look_up(&self, query: &ServiceQuery) -> Result<Vec<ServiceSnapshot>, RegistryError> {
        let mut interfaces = vec![query.interface().to_string()];
        if query.any_interface() {
            let read = async |client: OranaClient| client.connection.api.interfaces(&self.settings.root).await;
            interfaces = self.request("cannot look up", "*", read).await?.interfaces;
        }
        let pool = Arc::new(UrlPool::new());
        let reads = stream::iter(interfaces).map(|interface| self.read_interface(interface, query, &pool));
        let snapshots: Vec<_> = reads.buffered(MAX_CONCURRENT_READS).try_collect().await?;
        Ok(snapshots.into_iter().flatten().collect())
    }

    /// Returns `None` for another node beside the interfaces.
    async fn read_interface(
        &self,
        interface: String,
        query: &ServiceQuery,
        pool: &Arc<UrlPool>,
    ) -> Result<Option<ServiceSnapshot>, RegistryError> {
        let (mut snapshot, mut exists) = (ServiceSnapshot::new(interface.as_str()), !query.any_interface());
        for category in query.categories() {
            let directory = tree::category_path(&self.settings.root, &interface, category.name());
            let read = async |client: OranaClient| client.connection.api.instances(&directory).await;
            let list = self.request("cannot look up", &directory, read).await?;
            exists |= list.known;
            let mut urls = ChildList::new(Arc::clone(pool));
            urls.replace_all(list.instances.iter().map(|instance| instance.id.as_str()));
            urls.add_skipped(&mut snapshot.skipped, || directory);
            snapshot.set(*category, urls.urls());
        }
        Ok(exists.then_some(snapshot))
    }

    /// Follows a topic. Returns when the listener has received its first event.
    pub(crate) async fn listen(&self, topic: String, listener: Box<dyn TopicListener>) -> Result<(), RegistryError> {
        self.handle
            .send("cannot watch", |ready| SubscribeRequest::Topic(topic, listener, ready))
            .await
    }

    pub(crate) fn has_kept_data(&self, period: Duration) -> bool {
        self.handle.has_kept_data(period)
    }

    pub(crate) fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.handle.connection_status()
    }

    pub(crate) fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.handle.close())
    }

    async fn request<T, E: Into<RequestFailure>, F: Future<Output = Result<T, E>>>(
        &self,
        action: &str,
        subject: &str,
        request: impl FnOnce(OranaClient) -> F,
    ) -> Result<T, RegistryError> {
        let result = self
            .handle
            .with_client(action, |client| async { Ok(request(client).await) })
            .await?;
        result.map_err(|failure| self.settings.request_error(action, subject, &failure.into()))
    }
}

fn ignore_not_found(removed: Result<(), ClientError>) -> Result<(), ClientError> {
    match removed {
        Err(error) if error.is_not_found() => Ok(()),
        removed => removed,
    }
}
