//! Instances and metadata in Nacos, as Dubbo stores them:
//!
//! - an application is a naming service, and its instances have the metadata of Dubbo's instances
//! - a metadata document is the configuration `APPLICATION` in the group of its revision
//! - a mapping is the configuration `INTERFACE` in the group `mapping`
//!
//! Nacos separates naming and configuration, so there are two connections.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, FuturesUnordered, StreamExt};
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::{ApplicationNames, MetadataInfo, ServiceInstance};
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp, ServiceInfo, SubscribeServiceRequest};
use orana_wire::nacos::setup::ConnectionPurpose;
use orana_wire::nacos::{Instance, ServerPush, ServiceName};
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;

use super::DefinitionRecord;
use super::instance_store::{InstanceFormat, InstanceList, InstanceStore, InstanceStream, NameStream, newest_values};
use super::metadata_report::{MappingRecord, MetadataReport, parse_document};
use super::spring_metadata::{self, ZONE_KEY};
use crate::backend::ConnectionStatus;
use crate::backend::nacos::connection::{NacosConnection, NacosSessionEnd};
use crate::backend::nacos::connection_loop::{self, NacosSessionHandler};
use crate::backend::nacos::error::NacosRequestError;
use crate::backend::nacos::grpc_client::NacosGrpcClient;
use crate::backend::nacos::list_order::{ListDelivery, ListOrder};
use crate::backend::nacos::naming_client;
use crate::backend::nacos::settings::NacosSettings;
use crate::backend::reconnect_loop::{ResponseSender, SessionHandle};
use crate::config_center::nacos::NacosConfigBackend;
use crate::config_center::{ConfigBackend, ConfigKey};
use crate::error::RegistryError;

/// The group of all mappings.
const MAPPING_GROUP: &str = "mapping";

/// The delay before a written mapping is read again. r-nacos ignores the condition of a write, so another
/// application can have replaced it.
const CONFIRMATION_DELAY: Duration = Duration::from_millis(100);

/// A Nacos server or cluster.
pub(super) struct NacosDiscovery {
    settings: Arc<NacosSettings>,
    format: InstanceFormat,
    naming: SessionHandle<NacosGrpcClient, InstanceWatchRequest>,
    /// Plain services need no second connection.
    config: Option<NacosConfigBackend>,
    /// The identifier of the registered instance of each application.
    registered: Mutex<BTreeMap<String, String>>,
}

/// A request to watch the instances of an application.
struct InstanceWatchRequest {
    application: Arc<str>,
    response: ResponseSender<watch::Receiver<Arc<InstanceList>>>,
}

/// Watches the instances of applications in each session. A subscription lasts as long as the session.
struct InstanceWatchHandler {
    format: InstanceFormat,
    settings: Arc<NacosSettings>,
}

/// An application with its newest list.
#[derive(Default)]
struct WatchedApplication {
    list: watch::Sender<Arc<InstanceList>>,
    order: ListOrder,
    is_rereading: bool,
}

impl NacosDiscovery {
    /// Starts to connect to the servers of `url`.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the invalid parameter.
    pub(super) fn connect(url: &ServiceUrl, format: InstanceFormat) -> Result<NacosDiscovery, RegistryError> {
        let settings = Arc::new(NacosSettings::from_url(url)?);
        let handler = InstanceWatchHandler {
            format,
            settings: Arc::clone(&settings),
        };
        Ok(NacosDiscovery {
            naming: connection_loop::start(&settings, handler),
            config: (format == InstanceFormat::Dubbo)
                .then(|| NacosConfigBackend::connect(url))
                .transpose()?,
            registered: Mutex::default(),
            format,
            settings,
        })
    }

    /// The address, without credentials.
    pub(super) fn address(&self) -> Arc<str> {
        Arc::clone(&self.settings.address)
    }

    fn config(&self) -> Result<&NacosConfigBackend, RegistryError> {
        let missing = || {
            self.settings
                .invalid_error("plain services have no metadata report".to_owned())
        };
        self.config.as_ref().ok_or_else(missing)
    }

    fn key(&self, group: &str, key: &str) -> Result<ConfigKey, RegistryError> {
        ConfigKey::new(group, key).map_err(|error| self.settings.invalid_error(error))
    }

    async fn change_instance(&self, instance: &ServiceInstance, operation: RegisterOp) -> Result<(), RegistryError> {
        let action = match operation {
            RegisterOp::DeregisterInstance => "cannot unregister",
            RegisterOp::RegisterInstance | RegisterOp::BatchRegisterInstance => "cannot register",
        };
        let record = to_nacos(instance.clone(), self.format);
        let application = &instance.application;
        let change = async |client: NacosGrpcClient| {
            let request = InstanceRequest::new(self.settings.service_location(application), operation, record);
            let changed = client.call(&request).await;
            let error =
                |failure: NacosRequestError| self.settings.request_error(action, application.as_str(), &failure);
            changed.map(drop).map_err(error)
        };
        self.naming.with_client(action, change).await
    }
}

impl InstanceStore for NacosDiscovery {
    fn put<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.change_instance(instance, RegisterOp::RegisterInstance).await?;
            let mut registered = self.registered.lock();
            registered.insert(instance.application.clone(), instance.id());
            Ok(())
        })
    }

    fn remove<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            // The server has replaced an earlier instance of this connection, and a request to remove it
            // would remove its successor.
            let is_replaced = |id: &String| *id != instance.id();
            if self
                .registered
                .lock()
                .get(&instance.application)
                .is_some_and(is_replaced)
            {
                return Ok(());
            }
            self.change_instance(instance, RegisterOp::DeregisterInstance).await?;
            self.registered.lock().remove(&instance.application);
            Ok(())
        })
    }

    fn watch<'a>(&'a self, application: &'a str) -> BoxFuture<'a, Result<InstanceStream, RegistryError>> {
        Box::pin(async {
            let application = application.into();
            let request = |response| InstanceWatchRequest { application, response };
            Ok(newest_values(self.naming.send("cannot watch", request).await?))
        })
    }

    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>> {
        Box::pin(async {
            let list = async |client: NacosGrpcClient| {
                let names = list_applications(&client).await;
                let error = |failure: NacosRequestError| {
                    self.settings
                        .request_error("cannot list the applications", "*", &failure)
                };
                names.map(|names| (names, client)).map_err(error)
            };
            let (names, client) = self.naming.with_client("cannot list the applications", list).await?;
            let interval = self.settings.lookup_interval;
            // The server does not push names. A request fails when the session has ended.
            let later = stream::unfold(client, move |client| async move {
                sleep(interval).await;
                Some((list_applications(&client).await.ok()?, client))
            });
            Ok(stream::iter([names]).chain(later).boxed())
        })
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.naming.has_kept_data(period)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.naming.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.naming.close())
    }
}

impl MetadataReport for NacosDiscovery {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let key = self.key(&document.revision, &document.app)?;
            self.config()?.publish(&key, &document.to_json()).await
        })
    }

    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.config()?
                .publish(&self.key("dubbo", &definition.key)?, &definition.json)
                .await
        })
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        Box::pin(async move {
            let text = self.config()?.get(&self.key(revision, application)?).await?;
            let parse = |text: Arc<str>| {
                let path = format!("{application}, {revision}");
                parse_document(&text, &self.settings.address, path)
            };
            text.map(parse).transpose()
        })
    }

    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>> {
        Box::pin(async {
            let text = self.config()?.get(&self.key(MAPPING_GROUP, interface)?).await?;
            Ok(MappingRecord { text, version: 0 })
        })
    }

    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(async move {
            let key = self.key(MAPPING_GROUP, interface)?;
            if !self.config()?.replace(&key, before.text.as_deref(), text).await? {
                return Ok(false);
            }
            sleep(CONFIRMATION_DELAY).await;
            let current = self.config()?.get(&key).await?.unwrap_or_default();
            let current = ApplicationNames::parse(&current);
            Ok(ApplicationNames::parse(text).iter().all(|name| current.contains(name)))
        })
    }

    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>> {
        Box::pin(async {
            let receiver = self.config()?.watch(&self.key(MAPPING_GROUP, interface)?).await?;
            let names = stream::unfold(receiver, |mut receiver| async {
                loop {
                    // A text that cannot be used now does not change the mapping.
                    if let Ok(text) = receiver.recv().await? {
                        let names = ApplicationNames::parse(text.as_deref().unwrap_or_default());
                        return Some((Arc::new(names), receiver));
                    }
                }
            });
            Ok(names.boxed())
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(config) = &self.config {
                config.close().await;
            }
        })
    }
}

impl NacosSessionHandler for InstanceWatchHandler {
    const PURPOSE: ConnectionPurpose = ConnectionPurpose::Naming;
    type SessionRequest = InstanceWatchRequest;

    async fn serve(
        &self,
        mut connection: NacosConnection,
        mut requests: mpsc::Receiver<InstanceWatchRequest>,
    ) -> NacosSessionEnd {
        let mut applications: HashMap<Arc<str>, WatchedApplication> = HashMap::new();
        let mut subscriptions = FuturesUnordered::new();
        let mut rereads = FuturesUnordered::new();
        loop {
            let updated: Arc<str> = tokio::select! {
                biased;
                push = connection.next_push() => match push {
                    Ok(ServerPush::Service(info)) => {
                        if let Some(application) = applications.get_mut(info.plain_name()) {
                            application.apply(ListDelivery::Push, &info, self.format);
                        }
                        info.plain_name().into()
                    }
                    Ok(_) => continue,
                    Err(end) => return end,
                },
                request = requests.recv() => {
                    let Some(request) = request else { return NacosSessionEnd::Closed };
                    // A push can overtake the response.
                    let watched = applications.entry(Arc::clone(&request.application)).or_default();
                    // A list without watches is not read again until the next one starts.
                    let is_reread = !watched.is_rereading && watched.order.take_reread();
                    let location = self.settings.service_location(&request.application);
                    let subscription = subscribe(connection.client.clone(), location);
                    subscriptions.push(async move { (request, is_reread, subscription.await) });
                    continue;
                },
                Some((request, is_reread, subscribed)) = subscriptions.next() => {
                    let InstanceWatchRequest { application, response } = request;
                    let watched = applications.entry(Arc::clone(&application)).or_default();
                    let result = match subscribed {
                        Ok(info) => {
                            watched.apply(ListDelivery::Response, &info, self.format);
                            Ok(watched.list.subscribe())
                        }
                        Err(failure) => {
                            if let Err(end) = failure.check_connection() {
                                return end;
                            }
                            if is_reread {
                                watched.order.read_failed();
                            }
                            Err(self.settings.request_error("cannot watch", Arc::clone(&application), &failure))
                        }
                    };
                    // The caller may have stopped waiting.
                    let _ = response.send(result);
                    application
                }
                Some((application, reread)) = rereads.next() => {
                    if let Some(watched) = applications.get_mut(&application) {
                        watched.is_rereading = false;
                        match reread {
                            Ok(info) => watched.apply(ListDelivery::Response, &info, self.format),
                            Err(_) => watched.end_watches(),
                        }
                    }
                    application
                }
            };
            if let Some(watched) = applications.get_mut(&updated)
                && !watched.is_rereading
                && !watched.list.is_closed()
                && watched.order.take_reread()
            {
                watched.is_rereading = true;
                let reread = subscribe(connection.client.clone(), self.settings.service_location(&updated));
                rereads.push(async move { (updated, reread.await) });
            }
        }
    }
}

impl WatchedApplication {
    /// Ends the watches after a failed read. Their owners start them again, and report an error that lasts.
    fn end_watches(&mut self) {
        let list = Arc::clone(&self.list.borrow());
        self.list = watch::Sender::new(list);
        self.order.read_failed();
    }

    /// Applies a list unless it is older than the known one.
    fn apply(&mut self, delivery: ListDelivery, info: &ServiceInfo, format: InstanceFormat) {
        let Some(hosts) = &info.hosts else { return };
        // Dubbo's consumers check their connections themselves.
        let is_listed =
            |instance: &&Instance| instance.enabled && (instance.healthy || format == InstanceFormat::Dubbo);
        let instances = hosts
            .instances
            .iter()
            .filter(is_listed)
            .map(|instance| from_nacos(info.plain_name(), instance, format));
        let mut list: InstanceList = instances.collect();
        for _ in 0..hosts.skipped {
            list.skipped.add(|| format!("{}: invalid instance", info.plain_name()));
        }
        let differs = **self.list.borrow() != list;
        if self.order.accept(delivery, info.last_ref_time, differs) && differs {
            self.list.send_replace(Arc::new(list));
        }
    }
}

/// Nacos has fields for the weight and the zone of a plain instance.
fn to_nacos(mut instance: ServiceInstance, format: InstanceFormat) -> Instance {
    let mut record = Instance::new(&instance.host, instance.port, BTreeMap::new());
    if format == InstanceFormat::Plain {
        record.weight = spring_metadata::export_weight(&mut instance);
        if let Some(zone) = instance.metadata.get(ZONE_KEY) {
            record.cluster_name.clone_from(zone);
        }
    }
    record.metadata = instance.metadata;
    record
}

fn from_nacos(application: &str, record: &Instance, format: InstanceFormat) -> ServiceInstance {
    let mut instance = ServiceInstance::new(application, &record.ip, record.port);
    instance.metadata.clone_from(&record.metadata);
    if format == InstanceFormat::Plain {
        spring_metadata::import_weight(&mut instance, record.weight);
        if !matches!(record.cluster_name.as_str(), "" | "DEFAULT") {
            let zone = instance.metadata.entry(ZONE_KEY.to_owned());
            zone.or_insert_with(|| record.cluster_name.clone());
        }
    }
    instance
}

async fn subscribe(client: NacosGrpcClient, location: NacosServiceKey) -> Result<ServiceInfo, NacosRequestError> {
    let response = client
        .call(&SubscribeServiceRequest::new(location, true, String::new()))
        .await;
    response.and_then(|response| naming_client::complete_list(response.service_info))
}

/// The names of all services that are not Dubbo interfaces.
async fn list_applications(client: &NacosGrpcClient) -> Result<Arc<ApplicationNames>, NacosRequestError> {
    let mut applications = ApplicationNames::default();
    for name in naming_client::list_names(client).await? {
        if ServiceName::parse(&name).is_none() {
            applications.add(&name);
        }
    }
    Ok(Arc::new(applications))
}
