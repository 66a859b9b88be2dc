//! Serves Nacos clients over gRPC. There is one message type with a JSON body, and there are two methods: one
//! for requests of the client, and a stream for requests of the server, which carries the client's
//! acknowledgments. HTTP/2 is that of `orana-rpc`.
//!
//! ```text
//!  RequestService ─▶ request ─▶ config_request, naming_request ─▶ catalog
//!  StreamService  ─▶ ClientStream ◀─ PushQueue ◀─ ServiceTopics, listeners of the catalog, FuzzyWatch, …
//! ```
//!
//! Both methods of a client use one TCP connection, so its address identifies the client. The first instance
//! that a connection registers gets a lease, which owns all of its ephemeral instances:
//!
//! ```text
//!  the connection lives ─▶ the lease is renewed     it ends ─▶ the lease is revoked, unless a proxy may be the cause
//!  the lease is lost    ─▶ the connection is closed, and the client registers everything on a new one
//!  the server stops     ─▶ the lease stays until the client has registered again
//! ```

mod client_connection;
mod client_stream;
mod config_request;
mod connection_lease;
mod connection_table;
mod fuzzy_watch;
mod listener;
mod naming_request;
mod previous_connections;
mod push_queue;
mod rebalancing;
mod request;
mod rpc_service;
mod service_topics;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};

use orana_access::{AccessControl, ProtocolKind};
use orana_catalog::{Catalog, ClientSubscriptions, ConfigId, ConfigListener, ServiceId, Subscriber, SubscriberSource};
use orana_catalog::{ClientCollector, SubscriptionTarget};
use orana_member::{MemberHandle, MemberQueryHandler};
use orana_state::{LeaseId, ServiceDirectory};
use tokio::sync::Semaphore;

use super::naming::NamingService;
use crate::config::ServerConfig;
use crate::traffic::TrafficCounters;
use connection_table::ConnectionTable;
pub(crate) use listener::{NacosGrpcListener, grpc_address};
use previous_connections::PreviousConnections;
use push_queue::Push;
pub(crate) use request::connection_id;
use service_topics::ServiceTopics;

/// Limits how many fuzzy watch requests list the names of a namespace at the same time.
const MAX_CONCURRENT_FUZZY_LISTS: usize = 2;

/// What all connections share.
pub(crate) struct NacosGrpcAdapter {
    member: MemberHandle,
    config: Arc<ServerConfig>,
    access: Arc<AccessControl>,
    catalog: Arc<Catalog>,
    naming: Arc<NamingService>,
    previous: PreviousConnections,
    connections: Arc<ConnectionTable>,
    topics: Arc<ServiceTopics>,
    fuzzy_list_permits: Semaphore,
    /// Of all Nacos clients, also those with HTTP.
    pub(crate) traffic: Arc<TrafficCounters>,
}

/// A client, as the API for consoles describes it.
pub(crate) struct ConnectedClient {
    pub(crate) id: String,
    /// The address that the client has named.
    pub(crate) address: String,
    pub(crate) port: u16,
    pub(crate) version: String,
    pub(crate) application: Option<String>,
    /// Owns its ephemeral instances.
    pub(crate) lease: Option<LeaseId>,
    /// Its subscriptions.
    pub(crate) services: Vec<ServiceId>,
}

impl NacosGrpcAdapter {
    pub(super) fn new(
        catalog: Arc<Catalog>,
        config: Arc<ServerConfig>,
        access: Arc<AccessControl>,
        naming: Arc<NamingService>,
    ) -> Arc<NacosGrpcAdapter> {
        let member = catalog.member().clone();
        let adapter = Arc::new(NacosGrpcAdapter {
            connections: Arc::new(ConnectionTable::new(member.clone())),
            topics: ServiceTopics::new(naming.clone()),
            previous: PreviousConnections::default(),
            fuzzy_list_permits: Semaphore::new(MAX_CONCURRENT_FUZZY_LISTS),
            traffic: Arc::default(),
            member,
            config,
            access,
            catalog,
            naming,
        });
        rebalancing::handle_members(&adapter.connections);
        let weak = Arc::downgrade(&adapter);
        adapter.catalog.add_source(weak.clone() as Weak<dyn SubscriberSource>);
        adapter
            .member
            .set_query_handler(previous_connections::TOPIC, weak as Weak<dyn MemberQueryHandler>);
        adapter
    }

    /// The clients that are connected to this member.
    pub(crate) fn clients(&self) -> Vec<ConnectedClient> {
        let describe = |connection: Arc<client_connection::ClientConnection>| ConnectedClient {
            id: connection_id(connection.peer),
            address: connection.address.clone(),
            port: connection.peer.port(),
            version: connection.setup.client_version.clone(),
            application: connection.setup.labels.get("AppName").cloned(),
            lease: connection.lease(),
            services: connection
                .services
                .lock()
                .keys()
                .map(|topic| topic.service.clone())
                .collect(),
        };
        self.connections.all().into_iter().map(describe).collect()
    }

    /// Number of clients.
    pub(crate) fn connection_count(&self) -> usize {
        self.connections.len()
    }
}

impl SubscriberSource for NacosGrpcAdapter {
    fn collect_clients(&self, collector: &mut ClientCollector<'_>) {
        let now = orana_member::wall_time();
        for connection in self.connections.all() {
            let age = connection.connected_at.elapsed();
            let mut client = collector.client(ProtocolKind::Nacos, connection.peer);
            client.set_connection(now - age, connection.lease());
            client.describe(&connection.label());
            let unacknowledged = connection.pushes.unacknowledged();
            for topic in connection.services.lock().keys() {
                client.add_subscription(|| {
                    let list = SubscriptionTarget::List {
                        directory: topic.service.directory().clone(),
                        service: Some(topic.service.name.clone()),
                    };
                    (list, unacknowledged.topics.contains(topic).then_some(0))
                });
            }
            for id in connection.configs.lock().keys() {
                let is_behind = || unacknowledged.config_keys.contains(&*id.data_id);
                client.add_subscription(|| (SubscriptionTarget::Config(id.clone()), is_behind().then_some(0)));
            }
        }
    }

    /// A subscriber has the present list once it has acknowledged all pushes of it.
    fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        let mut positions: HashMap<&ServiceDirectory, Vec<usize>> = HashMap::new();
        for (position, directory) in directories.iter().enumerate() {
            positions.entry(directory).or_default().push(position);
        }
        let mut found = Vec::new();
        for connection in self.connections.all() {
            let mut watched: BTreeMap<ServiceId, &Vec<usize>> = BTreeMap::new();
            for topic in connection.services.lock().keys() {
                watched.extend(
                    positions
                        .get(topic.service.directory())
                        .map(|at| (topic.service.clone(), at)),
                );
            }
            for (service, directories) in watched {
                let is_of_service = |push: &Push| matches!(push, Push::Service(topic) if topic.id.service == service);
                let is_behind = connection.pushes.has_unacknowledged(is_of_service);
                let subscriber = Subscriber {
                    protocol: ProtocolKind::Nacos,
                    address: connection.peer,
                    label: connection.label(),
                    revision: if is_behind { 0 } else { i64::MAX },
                    lease: connection.lease(),
                    service: Some(service.name.clone()),
                    selector: None,
                };
                found.push(ClientSubscriptions {
                    subscriber,
                    directories: directories.clone(),
                });
            }
        }
        found
    }

    fn listeners(&self, id: &ConfigId) -> Vec<ConfigListener> {
        let connections = self.connections.all();
        let listeners = connections.iter().filter_map(|connection| {
            let configs = connection.configs.lock();
            let subscription = configs.get(id)?;
            let client = connection.config_client(connection.config_tag.lock().clone());
            Some(ConfigListener {
                protocol: ProtocolKind::Nacos,
                address: connection.peer,
                label: connection.label(),
                is_current: subscription.is_current(&client),
                client: Some(client),
            })
        });
        listeners.collect()
    }
}
