//! Serves Nacos clients over gRPC. There is one message type with a JSON body, and there are two methods: one
//! for requests of the client, and a stream for requests of the server, which carries the client's
//! acknowledgements. HTTP/2 is that of `orana-rpc`.
//!
//! ```text
//!  RequestService ─▶ request ─▶ config_request, naming_request ─▶ ConfigService, NamingService
//!  StreamService  ─▶ ClientStream ◀─ PushQueue ◀─ ServiceTopics, ConfigListeners, FuzzyWatch, …
//! ```
//!
//! Both methods of a client use one TCP connection, so its address identifies the client. The first instance
//! that a connection registers gets a lease, which owns all of its ephemeral instances:
//!
//! ```text
//!  the connection lives ─▶ the lease is renewed     it ends     ─▶ the lease is revoked, as with Nacos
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
mod push_queue;
mod request;
mod rpc_service;
mod service_topics;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use orana_access::{AccessControl, Frontend};
use orana_member::MemberHandle;
use orana_operations::{ConfigListener, ServiceSubscriber};
use orana_state::{LeaseId, ServiceDirectory};

use super::config::{ConfigId, ConfigService};
use super::naming::{NamingService, ServiceId};
use crate::config::ServerConfig;
use connection_table::ConnectionTable;
pub(crate) use listener::{NacosGrpcListener, grpc_address};
pub(crate) use push_queue::push_counts;
pub(crate) use request::connection_id;
use service_topics::ServiceTopics;

/// What all connections share.
pub(crate) struct NacosGrpcFrontend {
    member: MemberHandle,
    config: Arc<ServerConfig>,
    access: Arc<AccessControl>,
    configs: Arc<ConfigService>,
    naming: Arc<NamingService>,
    connections: ConnectionTable,
    topics: Arc<ServiceTopics>,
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

impl NacosGrpcFrontend {
    pub(crate) fn new(
        member: MemberHandle,
        config: Arc<ServerConfig>,
        access: Arc<AccessControl>,
        naming: Arc<NamingService>,
        configs: Arc<ConfigService>,
    ) -> Arc<NacosGrpcFrontend> {
        Arc::new(NacosGrpcFrontend {
            connections: ConnectionTable::new(member.clone()),
            topics: ServiceTopics::new(naming.clone()),
            member,
            config,
            access,
            configs,
            naming,
        })
    }

    /// A subscriber has the present list once it has acknowledged all pushes of it.
    pub(crate) fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ServiceSubscriber> {
        let places: std::collections::BTreeSet<_> = directories
            .iter()
            .map(|directory| [&*directory.namespace, &*directory.path])
            .collect();
        let is_wanted = |topic: &service_topics::TopicId| places.contains(&topic.service.path().names());
        let connections = self
            .connections
            .all()
            .into_iter()
            .filter(|connection| connection.services.lock().keys().any(is_wanted));
        connections
            .map(|connection| {
                let is_behind = connection.pushes.has_unacknowledged(
                    |push| matches!(push, push_queue::Push::Service(topic) if is_wanted(&topic.id)),
                );
                ServiceSubscriber {
                    frontend: Frontend::Nacos,
                    address: connection.peer,
                    revision: if is_behind { 0 } else { i64::MAX },
                    lease: connection.lease(),
                }
            })
            .collect()
    }

    pub(crate) fn config_listeners(&self, id: &ConfigId) -> Vec<ConfigListener> {
        let is_wanted =
            |push: &push_queue::Push| matches!(push, push_queue::Push::Config(key) if *key.data_id == *id.data_id);
        let connections = self
            .connections
            .all()
            .into_iter()
            .filter(|connection| connection.configs.lock().contains_key(id));
        connections
            .map(|connection| ConfigListener {
                frontend: Frontend::Nacos,
                address: connection.peer,
                current: !connection.pushes.has_unacknowledged(is_wanted),
            })
            .collect()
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
