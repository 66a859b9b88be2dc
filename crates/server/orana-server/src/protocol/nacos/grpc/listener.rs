//! The gRPC services with their own port. The port for Nacos clients over HTTP passes its gRPC connections here, too.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_rpc::ExportGuard;
use orana_rpc::dubbo::{ConnectionServer, RpcServer, ServerOptions};
use orana_wire::nacos::MAX_MESSAGE_BYTES;
use tokio::sync::watch;

use super::NacosGrpcAdapter;
use super::rpc_service::{RequestService, StreamService, service_url};
use crate::admission::{ClientListener, RpcSupervisor};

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
        let message = format!(
            "gRPC clients need the port that is {PORT_OFFSET} higher; choose one below 64536, or set `nacos-grpc`"
        );
        io::Error::new(io::ErrorKind::InvalidInput, message)
    })?;
    Ok(SocketAddr::new(http.ip(), port))
}

/// The exported services.
pub(crate) struct NacosGrpcListener {
    server: RpcServer,
    _exported: [ExportGuard; 2],
    adapter: Arc<NacosGrpcAdapter>,
}

impl NacosGrpcListener {
    /// Exports the services. `address` is that of the port `nacos`.
    pub(crate) fn open(address: SocketAddr, adapter: Arc<NacosGrpcAdapter>) -> io::Result<NacosGrpcListener> {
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
    pub(crate) fn connection_server(&self) -> ConnectionServer {
        self.server.connection_server()
    }

    /// Serves until `stopping` becomes true, then closes all connections within about `timeout`. `listener` is the
    /// own port, if there is one.
    pub(crate) async fn run(
        self,
        listener: Option<ClientListener>,
        stopping: watch::Receiver<bool>,
        timeout: Duration,
    ) {
        let server = self.connection_server();
        let serve = move |connection| RpcSupervisor::serve_grpc(&server, connection, None);
        let accepting = async { Some(listener?.accept_until(stopping.clone(), serve).await) };
        let (_connections, ()) = tokio::join!(accepting, self.maintain(stopping.clone()));
        self.server.stop(timeout).await;
    }

    async fn maintain(&self, mut stopping: watch::Receiver<bool>) {
        tokio::select! {
            () = self.adapter.connections.supervise() => {}
            () = super::fuzzy_watch::watch_changes(&self.adapter) => {}
            () = super::rebalancing::move_surplus(&self.adapter) => {}
            () = super::previous_connections::remove_repeated_registrations(&self.adapter) => {}
            _ = stopping.wait_for(|stop| *stop) => {}
        }
        self.adapter.connections.stop();
    }
}
