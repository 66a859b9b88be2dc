//! Serves Nacos clients over gRPC. There is one message type with a JSON body, and there are two methods: one
//! for requests of the client, and a stream for requests of the server, which carries the client's
//! acknowledgments. HTTP/2 is that of `orana-rpc`.
//!
//! ```text
//!  ClientChannel ─┬─▶ request ─▶ config_request, naming_request ─▶ catalog
//!                 └─▶ ClientStream ◀─ PushQueue ◀─ Scheduler ◀─ ServiceTopic, listeners of the catalog
//! ```
//!
//! Both methods of a client use one TCP connection, which identifies the client. The first instance
//! that a connection registers gets a lease, which owns all of its ephemeral instances:
//!
//! ```text
//!  the connection lives ─▶ the lease is renewed     it ends ─▶ the lease is revoked, unless a proxy may be the cause
//!  the lease is lost    ─▶ the connection is closed, and the client registers everything on a new one
//!  the server stops     ─▶ the lease stays until the client has registered again
//! ```

mod channel;
mod client_connection;
mod client_stream;
mod config_request;
mod connection_lease;
mod connection_table;
mod cursor;
mod fuzzy_watch;
mod listener;
mod naming_request;
mod previous_connections;
mod push_queue;
mod rebalancing;
mod request;
mod response;
mod service_topic;
mod service_topics;
#[cfg(test)]
mod tests;
mod topic_publisher;
mod write_order;

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, Weak};

use orana_access::{AccessControl, ProtocolKind};
use orana_catalog::{
    Catalog, ClientCollector, ClientSubscriptions, ListProgress, ServiceId, Subscriber, SubscriberSource,
    SubscriptionTarget,
};
use orana_core::Revision;
use orana_member::MemberHandle;
use orana_state::{LeaseId, ServiceDirectory};
use orana_transport::scheduler::Scheduler;
use orana_transport::traffic::TrafficCounters;

use crate::naming::NamingService;
use connection_table::ConnectionTable;
use previous_connections::PreviousConnections;
use service_topics::ServiceTopics;

pub use listener::{NacosGrpcListener, grpc_address};
pub(crate) use request::connection_id;
#[cfg(test)]
pub(crate) use tests::origin_without_port;

/// What all connections share.
pub struct NacosGrpcAdapter {
    member: MemberHandle,
    /// Whether clients can log in over HTTPS.
    offers_tls: bool,
    access: Arc<AccessControl>,
    catalog: Arc<Catalog>,
    naming: Arc<NamingService>,
    scheduler: Arc<Scheduler>,
    previous: PreviousConnections,
    connections: Arc<ConnectionTable>,
    topics: Arc<ServiceTopics>,
    /// Of all Nacos clients, also those with HTTP.
    pub traffic: Arc<TrafficCounters>,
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
    pub(crate) fn new(
        catalog: Arc<Catalog>,
        offers_tls: bool,
        access: Arc<AccessControl>,
        naming: Arc<NamingService>,
        scheduler: Arc<Scheduler>,
    ) -> Arc<NacosGrpcAdapter> {
        let member = catalog.member().clone();
        let adapter = Arc::new(NacosGrpcAdapter {
            connections: Arc::new(ConnectionTable::new(member.clone())),
            topics: ServiceTopics::new(catalog.clone(), naming.clone(), scheduler.clone()),
            previous: PreviousConnections::default(),
            traffic: Arc::default(),
            member,
            offers_tls,
            access,
            catalog,
            naming,
            scheduler,
        });
        rebalancing::answer_members(&adapter.connections);
        previous_connections::answer_members(&adapter);
        adapter
            .catalog
            .add_source(Arc::downgrade(&adapter) as Weak<dyn SubscriberSource>);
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

    /// The application of each connection; empty for one that names none.
    pub fn applications(&self) -> Vec<String> {
        let connections = self.connections.all().into_iter();
        let names = connections.map(|connection| connection.setup.labels.get("AppName").cloned());
        names.map(Option::unwrap_or_default).collect()
    }

    /// Asks up to `count` clients to connect again, and returns the lease of each. Closes the connections that have ignored an
    /// earlier request. Their instances stay listed meanwhile.
    pub fn ask_to_reconnect(&self, count: usize) -> Vec<Option<LeaseId>> {
        let now = std::time::Instant::now();
        let mut connections = self.connections.all();
        connections
            .extract_if(.., |connection| connection.has_ignored_move(now))
            .for_each(|connection| connection.send_elsewhere());
        connections
            .iter()
            .filter(|connection| connection.ask_to_move(now))
            .take(count)
            .map(|connection| connection.lease())
            .collect()
    }

    /// Number of clients.
    pub fn connection_count(&self) -> usize {
        self.connections.len()
    }
}

impl SubscriberSource for NacosGrpcAdapter {
    fn collect_clients(&self, collector: &mut ClientCollector<'_>) {
        let now = orana_member::wall_time();
        let mut serials = HashMap::new();
        for connection in self.connections.all() {
            let age = connection.connected_at.elapsed();
            let mut client = collector.client(ProtocolKind::Nacos, connection.peer);
            client.set_connection(now - age, connection.lease());
            client.describe(&connection.label());
            if !client.wants_all() {
                let services = connection.services.lock().len();
                client.count(services + connection.configs.lock().len());
                continue;
            }
            client.set_login(
                connection
                    .caller
                    .lock()
                    .as_ref()
                    .and_then(|caller| caller.account_name()),
            );
            for subscription in connection.services.lock().values() {
                client.add_subscription(|| {
                    let topic = &subscription.topic;
                    let directory = topic.id.service.directory();
                    let serial = serials.entry(directory.clone());
                    let serial = *serial.or_insert_with(|| self.catalog.listing_serial(directory));
                    let list = SubscriptionTarget::List {
                        directory: directory.clone(),
                        service: Some(topic.id.service.name.clone()),
                        clusters: topic.id.clusters.clone(),
                    };
                    (list, topic.revision_of(subscription.number, serial))
                });
                client.set_receipt(subscription.topic.receipt_of(subscription.number));
            }
            let config_client = connection.config_client(connection.config_tag.lock().clone());
            client.set_reported_host(&config_client.address);
            for subscription in connection.configs.lock().values() {
                let id = subscription.config_id();
                let is_behind = || !subscription.is_current(&config_client);
                client.add_subscription(|| {
                    (
                        SubscriptionTarget::Config(id.clone()),
                        is_behind().then_some(Revision::ZERO),
                    )
                });
                client.set_receipt(subscription.receipt());
            }
        }
    }

    /// A subscriber holds a list once it has acknowledged its push.
    fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        let mut found = Vec::new();
        for (position, directory) in directories.iter().enumerate() {
            // A client that subscribes to several sets of clusters is as far behind as the oldest of its lists.
            let mut by_client: BTreeMap<(SocketAddr, Arc<str>), Subscriber> = BTreeMap::new();
            for topic in self.topics.of_directory(directory) {
                let name = &topic.id.service.name;
                for (connection, revision) in topic.subscribers(self.catalog.listing_serial(directory)) {
                    let Some(connection) = connection.upgrade() else {
                        continue;
                    };
                    let entry = by_client.entry((connection.peer, name.clone()));
                    let subscriber = entry.or_insert_with(|| Subscriber {
                        protocol: ProtocolKind::Nacos,
                        address: connection.peer,
                        account: None,
                        label: connection.label(),
                        progress: ListProgress::Current,
                        lease: connection.lease(),
                        service: Some(name.clone()),
                        selector: None,
                    });
                    let progress = revision.map_or(ListProgress::Current, ListProgress::Through);
                    subscriber.progress = subscriber.progress.min(progress);
                }
            }
            found.extend(by_client.into_values().map(|subscriber| ClientSubscriptions {
                subscriber,
                directories: vec![position],
                poll_age: None,
            }));
        }
        found
    }
}
