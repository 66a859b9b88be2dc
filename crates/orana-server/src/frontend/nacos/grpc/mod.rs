//! Serves Nacos clients over gRPC. There is one message type with a JSON body, and there are two methods: one
//! for requests of the client, and a stream for requests of the server, which carries the client's
//! acknowledgements. HTTP/2 is that of `orana-rpc`.
//!
//! ```text
//!  RequestService ─▶ request ─▶ config_request, naming_request ─▶ ConfigService, NamingService
//!  StreamService  ─▶ ClientStream ◀─ PushQueue ◀─ ServiceTopics, ConfigListeners, ConnectionTable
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
mod listener;
mod naming_request;
mod push_queue;
mod request;
mod rpc_service;
mod service_topics;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use orana_node::NodeHandle;

use super::config::ConfigService;
use super::naming::NamingService;
use crate::app::RunningServer;
use connection_table::ConnectionTable;
pub(crate) use listener::{NacosGrpcListener, grpc_address};
use service_topics::ServiceTopics;

/// What all connections share.
pub(crate) struct NacosGrpcFrontend {
    member: NodeHandle,
    configs: Arc<ConfigService>,
    naming: Arc<NamingService>,
    connections: ConnectionTable,
    topics: Arc<ServiceTopics>,
}

impl NacosGrpcFrontend {
    pub(crate) fn new(server: &RunningServer) -> Arc<NacosGrpcFrontend> {
        Arc::new(NacosGrpcFrontend {
            member: server.member.clone(),
            configs: server.configs.clone(),
            naming: server.naming.clone(),
            connections: ConnectionTable::new(server.member.clone()),
            topics: ServiceTopics::new(server.naming.clone()),
        })
    }

    /// Number of clients.
    pub(crate) fn connection_count(&self) -> usize {
        self.connections.len()
    }
}
