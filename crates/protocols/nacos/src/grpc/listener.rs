//! The gRPC services with their own port. The port for Nacos clients over HTTP passes its gRPC connections here, too.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_member::supervisor::Supervisor;
use orana_rpc::ExportGuard;
use orana_rpc::dubbo::{ConnectionServer, RpcServer, ServerOptions};
use orana_transport::admission::{ClientListener, RpcSupervisor};
use orana_wire::nacos::MAX_MESSAGE_BYTES;
use tokio::sync::watch;

use super::NacosGrpcAdapter;
use super::rpc_service::{RequestService, StreamService, service_url};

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
pub fn grpc_address(http: SocketAddr) -> io::Result<SocketAddr> {
    let port = http.port().checked_add(PORT_OFFSET);
    let port = port.ok_or_else(|| {
        let message = format!(
            "gRPC clients need the port that is {PORT_OFFSET} higher; choose one below 64536, or set `nacos-grpc`"
        );
        io::Error::new(io::ErrorKind::InvalidInput, message)
    })?;
    Ok(SocketAddr::new(http.ip(), port))
}

/// The exported services.
pub struct NacosGrpcListener {
    server: RpcServer,
    _exported: [ExportGuard; 2],
    adapter: Arc<NacosGrpcAdapter>,
}

impl NacosGrpcListener {
    /// Exports the services. `address` is that of the port `nacos`.
    pub fn open(address: SocketAddr, adapter: Arc<NacosGrpcAdapter>) -> io::Result<NacosGrpcListener> {
        let mut options = ServerOptions::default();
        options.http = true;
        // The admission bounds the calls.
        options.max_calls = usize::MAX;
        options.max_payload = MAX_MESSAGE_BYTES + HEADER_BYTES;
        options.max_queued_bytes = 2 * options.max_payload;
        options.idle_timeout = IDLE_TIMEOUT;
        let server = RpcServer::without_port(address, options)?;
        let port = server.local_addr().port();
        let requests = Arc::new(RequestService::new(adapter.clone()));
        let streams = Arc::new(StreamService::new(adapter.clone()));
        let exported = [
            server.serve(service_url(&*requests, port), requests),
            server.serve(service_url(&*streams, port), streams),
        ];
        let [requests, streams] = exported.map(|exported| exported.map_err(io::Error::other));
        Ok(NacosGrpcListener {
            server,
            _exported: [requests?, streams?],
            adapter,
        })
    }

    /// Serves the connections of other ports.
    pub fn connection_server(&self) -> ConnectionServer {
        self.server.connection_server()
    }

    /// Serves until `tasks` stops, then closes all connections within about `timeout`. `listener` is the
    /// own port, if there is one.
    pub fn spawn_tasks(self, listener: Option<ClientListener>, tasks: &Supervisor, timeout: Duration) {
        let adapter = self.adapter.clone();
        tasks.spawn_critical("nacos-keepalive", async move { adapter.connections.supervise().await });
        tasks.spawn_restarting("nacos-fuzzy-watch", &self.adapter, |adapter| async move {
            super::fuzzy_watch::watch_changes(&adapter).await;
        });
        tasks.spawn_restarting("nacos-rebalancing", &self.adapter, |adapter| async move {
            super::rebalancing::move_surplus(&adapter).await;
        });
        tasks.spawn_restarting("nacos-reconnect-cleanup", &self.adapter, |adapter| async move {
            super::previous_connections::remove_repeated_registrations(&adapter).await;
        });
        tasks.spawn_graceful("nacos-grpc-listener", self.run(listener, tasks.stopping(), timeout));
    }

    async fn run(self, listener: Option<ClientListener>, stopping: watch::Receiver<bool>, timeout: Duration) {
        let server = self.connection_server();
        let serve = move |connection| RpcSupervisor::serve_grpc(&server, connection, None);
        let accepting = async { Some(listener?.accept_until(stopping.clone(), serve).await) };
        let (_connections, ()) = tokio::join!(accepting, self.disconnect_at_shutdown(stopping.clone()));
        self.server.stop(timeout).await;
    }

    async fn disconnect_at_shutdown(&self, mut stopping: watch::Receiver<bool>) {
        // An error means that the server has stopped, too.
        let _ = stopping.wait_for(|stop| *stop).await;
        self.adapter.connections.stop();
    }
}
