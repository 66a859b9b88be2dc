//! The listening socket for gRPC clients. Reserved before the member starts, so that an address in use is
//! known early; opened when clients can be served.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_rpc::ExportGuard;
use orana_rpc::dubbo::{ReservedPort, RpcServer, ServerOptions};
use orana_wire::nacos::MAX_MESSAGE_BYTES;
use tokio::sync::watch;

use super::NacosGrpcFrontend;
use super::rpc_service::{RequestService, StreamService, service_url};
use crate::config::ServerConfig;

/// Space for the headers of a message beside its body.
const HEADER_BYTES: usize = 64 << 10;
/// Time after which a client that does not answer on the level of HTTP/2 is disconnected. Those that do are
/// asked by the [`ConnectionTable`](super::connection_table::ConnectionTable).
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Clients connect to the port that is this much higher than the one in their settings.
const PORT_OFFSET: u16 = 1000;

/// The address for gRPC clients that belongs to an address for HTTP clients.
///
/// # Errors
/// There is no such port.
pub(crate) fn grpc_address(http: SocketAddr) -> io::Result<SocketAddr> {
    let port = http.port().checked_add(PORT_OFFSET);
    let port = port.ok_or_else(|| {
        let message = format!("gRPC clients need the port that is {PORT_OFFSET} higher; choose a port below 64536");
        io::Error::new(io::ErrorKind::InvalidInput, message)
    })?;
    Ok(SocketAddr::new(http.ip(), port))
}

/// A listening socket.
pub(crate) struct NacosGrpcListener {
    server: RpcServer,
    _exported: [ExportGuard; 2],
    frontend: Arc<NacosGrpcFrontend>,
}

impl NacosGrpcListener {
    /// Binds the address. Clients are refused until [`NacosGrpcListener::open`].
    ///
    /// # Errors
    /// The error of the operating system, for example if the address is in use.
    pub(crate) async fn reserve(
        address: SocketAddr,
        config: &ServerConfig,
        tls: Option<Arc<orana_tls::TlsPolicy>>,
    ) -> io::Result<ReservedPort> {
        let mut options = ServerOptions::default();
        options.http = true;
        options.tls = tls;
        options.max_connections = config.max_connections;
        // Each connection has one call that never ends.
        options.max_calls += config.max_connections;
        options.max_payload = MAX_MESSAGE_BYTES + HEADER_BYTES;
        options.max_queued_bytes = 2 * options.max_payload;
        options.idle_timeout = IDLE_TIMEOUT;
        RpcServer::reserve(address, options).await
    }

    /// Starts accepting connections.
    ///
    /// # Errors
    /// Another process has started listening on the port in the meantime.
    pub(crate) fn open(port: ReservedPort, frontend: Arc<NacosGrpcFrontend>) -> io::Result<NacosGrpcListener> {
        let server = port.open()?;
        let port = server.local_addr().port();
        let requests = Arc::new(RequestService::new(frontend.clone()));
        let streams = Arc::new(StreamService::new(frontend.clone()));
        let exported = [
            server.serve(service_url(&*requests, port), requests),
            server.serve(service_url(&*streams, port), streams),
        ];
        let [requests, streams] = exported.map(|exported| exported.map_err(io::Error::other));
        Ok(NacosGrpcListener {
            server,
            _exported: [requests?, streams?],
            frontend,
        })
    }

    /// Serves until `stopping` becomes true, then closes all connections within about `timeout`.
    pub(crate) async fn run(self, mut stopping: watch::Receiver<bool>, timeout: Duration) {
        tokio::select! {
            () = self.frontend.connections.supervise() => {}
            () = super::fuzzy_watch::follow_changes(&self.frontend) => {}
            () = super::rebalancing::move_surplus(&self.frontend) => {}
            () = super::former_connections::remove_repeated_registrations(&self.frontend) => {}
            _ = stopping.wait_for(|stop| *stop) => {}
        }
        self.frontend.connections.stop();
        self.server.stop(timeout).await;
    }
}
