//! Instances and metadata in Apache ZooKeeper and compatible servers, in the nodes of Dubbo:
//!
//! - `/services/APPLICATION/HOST:PORT`: an instance, ephemeral, as Curator's service discovery writes it
//! - `/dubbo/metadata/APPLICATION/REVISION`: a metadata document
//! - `/dubbo/mapping/INTERFACE`: the names of the applications, separated by commas
//!
//! As in Dubbo, the parameter `group` replaces both `services` and `dubbo`.
//!
//! All watches fire once. They are set before the data is read, and set again with each further read. So
//! every change is read, at the latest together with the next one.

mod instance_nodes;
mod watches;

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::stream::BoxStream;
use orana_core::registry::tree;
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::{MetadataInfo, ServiceInstance};
use orana_zookeeper::{ReplyError, ZooKeeperClient};
use tokio::sync::watch;

use self::watches::{DiscoveryWatchKind, DiscoveryWatchRequest};
use super::DefinitionRecord;
use super::instance_store::{InstanceFormat, InstanceStore, InstanceStream, NameStream, newest_values};
use super::metadata_report::{MappingRecord, MetadataReport, parse_document};
use crate::backend::ConnectionStatus;
use crate::backend::reconnect_loop::SessionHandle;
use crate::backend::zookeeper::connection_loop;
use crate::backend::zookeeper::node_session::NodeSessionHandler;
use crate::backend::zookeeper::removal_watch;
use crate::backend::zookeeper::request::create;
use crate::backend::zookeeper::settings::ZooKeeperSettings;
use crate::error::{RegistryError, RegistryErrorKind};

/// Maximum size of a metadata document. ZooKeeper closes the connection if a request has more than 1 MiB.
const MAX_DOCUMENT_BYTES: usize = 1_000_000;

/// A ZooKeeper server or ensemble. One session serves both traits.
pub(super) struct ZooKeeperDiscovery {
    format: InstanceFormat,
    settings: Arc<ZooKeeperSettings>,
    /// The parent of all applications with their instances.
    instances_root: Arc<str>,
    /// The parent of `mapping` and `metadata`.
    metadata_root: Arc<str>,
    session: SessionHandle<ZooKeeperClient, DiscoveryWatchRequest>,
}

impl ZooKeeperDiscovery {
    /// Starts to connect to the servers of `url`.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the invalid parameter.
    pub(super) fn connect(url: &ServiceUrl, format: InstanceFormat) -> Result<ZooKeeperDiscovery, RegistryError> {
        let directory = |key| url.parameter(key).filter(|name| !name.is_empty());
        let group = directory("group");
        let instances = directory("rootPath").or(group).unwrap_or("services");
        let settings = Arc::new(ZooKeeperSettings::with_directory(url, instances)?);
        let metadata = ZooKeeperSettings::with_directory(url, group.unwrap_or("dubbo"))?;
        Ok(ZooKeeperDiscovery {
            format,
            instances_root: Arc::clone(&settings.root),
            metadata_root: metadata.root,
            session: connection_loop::start(&settings, NodeSessionHandler::new(Arc::clone(&settings)))?,
            settings,
        })
    }

    /// The address, without credentials.
    pub(super) fn address(&self) -> Arc<str> {
        Arc::clone(&self.settings.address)
    }

    /// A path below one of the roots. The names come from other programs, too.
    fn path(&self, root: &str, names: &[&str]) -> Result<String, RegistryError> {
        let mut path = root.to_owned();
        for name in names {
            if !tree::is_node_name(name) || name.contains('/') {
                let message = format!("`{}` is not a valid name of a node", name.escape_debug());
                return Err(self.error(RegistryErrorKind::Invalid, message));
            }
            path.push('/');
            path.push_str(name);
        }
        Ok(path)
    }

    fn error(&self, kind: RegistryErrorKind, message: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(kind, self.address(), message)
    }

    /// Creates or updates a node.
    async fn write(&self, client: &ZooKeeperClient, path: &str, data: &[u8], own: bool) -> Result<(), RegistryError> {
        match create(client, &self.settings, path, data, own).await {
            Ok(true) => Ok(()),
            Ok(false) => {
                let message = "cannot write: another client keeps creating and removing the same node";
                Err(self.error(RegistryErrorKind::Failed, message).with_path(path))
            }
            Err(error) => Err(self.settings.request_error("cannot write", path, error)),
        }
    }

    /// Returns when the node does not exist. A node with an invalid name was never written.
    async fn wait_deleted(&self, root: &str, names: &[&str]) {
        match self.path(root, names) {
            Ok(path) => removal_watch::wait_deleted(&self.session, &path).await,
            Err(_) => std::future::pending().await,
        }
    }

    /// Starts a watch. `kind` has the sender of `receiver`.
    async fn start_watch<T: Clone + Send + Sync + 'static>(
        &self,
        kind: DiscoveryWatchKind,
        path: String,
        receiver: watch::Receiver<T>,
    ) -> Result<BoxStream<'static, T>, RegistryError> {
        let request = |ready| DiscoveryWatchRequest { path, kind, ready };
        self.session.send("cannot watch", request).await?;
        Ok(newest_values(receiver))
    }
}

impl InstanceStore for ZooKeeperDiscovery {
    fn put<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot register", async |client: ZooKeeperClient| {
                    let path = self.path(&self.instances_root, &[&instance.application, &instance.id()])?;
                    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
                    let now = i64::try_from(now.as_millis()).unwrap_or_default();
                    let record = match self.format {
                        InstanceFormat::Dubbo => instance.to_curator_json(now),
                        InstanceFormat::Plain => super::spring_metadata::to_node(instance, now),
                    };
                    self.write(&client, &path, record.as_bytes(), true).await
                }),
        )
    }

    fn remove<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot unregister", async |client: ZooKeeperClient| {
                    let path = self.path(&self.instances_root, &[&instance.application, &instance.id()])?;
                    let removed = async {
                        match client.stat(&path).await? {
                            // Another process may have taken over the address.
                            Some(stat) if stat.ephemeral_owner == client.session().id => client.delete(&path).await,
                            _ => Ok(()),
                        }
                    };
                    match removed.await {
                        Ok(()) | Err(ReplyError::NoNode) => Ok(()),
                        Err(error) => Err(self.settings.request_error("cannot unregister", &path, error)),
                    }
                }),
        )
    }

    fn wait_removed<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, ()> {
        Box::pin(async {
            let id = instance.id();
            self.wait_deleted(&self.instances_root, &[&instance.application, &id])
                .await;
        })
    }

    fn watch<'a>(&'a self, application: &'a str) -> BoxFuture<'a, Result<InstanceStream, RegistryError>> {
        Box::pin(async {
            let path = self.path(&self.instances_root, &[application])?;
            let (sender, receiver) = watch::channel(Arc::default());
            self.start_watch(DiscoveryWatchKind::Instances(self.format, sender), path, receiver)
                .await
        })
    }

    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>> {
        Box::pin(async {
            let path = match &*self.instances_root {
                "" => "/",
                root => root,
            };
            let (sender, receiver) = watch::channel(Arc::default());
            self.start_watch(DiscoveryWatchKind::Applications(sender), path.to_owned(), receiver)
                .await
        })
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.session.has_kept_data(period)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}

impl MetadataReport for ZooKeeperDiscovery {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(self.session.with_client("cannot publish", async |client: ZooKeeperClient| {
            let path = self.path(&self.metadata_root, &["metadata", &document.app, &document.revision])?;
            let text = document.to_json();
            if text.len() > MAX_DOCUMENT_BYTES {
                let bytes = text.len();
                let message = format!(
                    "the metadata document has {bytes} bytes, the limit of ZooKeeper is {MAX_DOCUMENT_BYTES}; use `metadata-type=local`"
                );
                return Err(self.error(RegistryErrorKind::Invalid, message).with_path(path));
            }
            self.write(&client, &path, text.as_bytes(), false).await
        }))
    }

    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot publish", async |client: ZooKeeperClient| {
                    let path = format!("{}/metadata/{}", self.metadata_root, definition.path);
                    self.write(&client, &path, definition.json.as_bytes(), false).await
                }),
        )
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot read", async |client: ZooKeeperClient| {
                    let path = self.path(&self.metadata_root, &["metadata", application, revision])?;
                    let data = match client.data(&path).await {
                        Ok((data, _)) => data,
                        Err(ReplyError::NoNode) => return Ok(None),
                        Err(error) => return Err(self.settings.request_error("cannot read", &path, error)),
                    };
                    parse_document(&String::from_utf8_lossy(&data), &self.settings.address, path).map(Some)
                }),
        )
    }

    fn wait_document_removed<'a>(&'a self, application: &'a str, revision: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.wait_deleted(&self.metadata_root, &["metadata", application, revision])
                .await;
        })
    }

    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot read", async |client: ZooKeeperClient| {
                    let path = self.path(&self.metadata_root, &["mapping", interface])?;
                    match client.data(&path).await {
                        Ok((data, stat)) => Ok(MappingRecord {
                            text: Some(String::from_utf8_lossy(&data).into()),
                            version: stat.version,
                        }),
                        Err(ReplyError::NoNode) => Ok(MappingRecord::default()),
                        Err(error) => Err(self.settings.request_error("cannot read", &path, error)),
                    }
                }),
        )
    }

    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot publish", async |client: ZooKeeperClient| {
                    let path = self.path(&self.metadata_root, &["mapping", interface])?;
                    let options = self.settings.persistent_node();
                    let written = match before.text {
                        Some(_) => client.set_data(&path, text.as_bytes(), Some(before.version)).await,
                        None => {
                            let created = client.create(&path, text.as_bytes(), options).await;
                            if created == Err(ReplyError::NoNode) {
                                let made = client.create_parents(&path, options.access).await;
                                made.map_err(|error| {
                                    self.settings.request_error("cannot create the parent", &path, error)
                                })?;
                                client.create(&path, text.as_bytes(), options).await
                            } else {
                                created
                            }
                        }
                    };
                    match written {
                        Ok(()) => Ok(true),
                        Err(ReplyError::BadVersion | ReplyError::NodeExists | ReplyError::NoNode) => Ok(false),
                        Err(error) => Err(self.settings.request_error("cannot publish", &path, error)),
                    }
                }),
        )
    }

    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>> {
        Box::pin(async {
            let path = self.path(&self.metadata_root, &["mapping", interface])?;
            let (sender, receiver) = watch::channel(Arc::default());
            self.start_watch(DiscoveryWatchKind::Mapping(sender), path, receiver)
                .await
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}
