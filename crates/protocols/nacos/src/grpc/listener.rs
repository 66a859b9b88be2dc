//! The gRPC services with their own port. The port for Nacos clients over HTTP passes its gRPC connections here, too.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_member::supervisor::Supervisor;
use orana_rpc::triple::DirectLimits;
use orana_transport::admission::{ClientListener, GrpcServer, RpcSupervisor};
use orana_wire::nacos::MAX_MESSAGE_BYTES;
use tokio::sync::watch;

use super::NacosGrpcAdapter;
use super::channel::ClientChannel;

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

/// Serves the gRPC connections of all ports.
pub struct NacosGrpcListener {
    server: Arc<GrpcServer>,
    closing: watch::Sender<bool>,
    adapter: Arc<NacosGrpcAdapter>,
}

impl NacosGrpcListener {
    /// Accepts no connection before [`NacosGrpcListener::spawn_tasks`].
    pub fn new(adapter: Arc<NacosGrpcAdapter>) -> NacosGrpcListener {
        let max_message_bytes = MAX_MESSAGE_BYTES + HEADER_BYTES;
        let closing = watch::Sender::new(false);
        let served = adapter.clone();
        let server = Arc::new(GrpcServer {
            limits: DirectLimits {
                max_message_bytes,
                max_queued_bytes: 2 * max_message_bytes,
                idle_timeout: IDLE_TIMEOUT,
            },
            connect: Box::new(move |opened| ClientChannel::open(served.clone(), opened)),
            closing: closing.subscribe(),
        });
        NacosGrpcListener {
            server,
            closing,
            adapter,
        }
    }

    /// Serves the connections of other ports.
    pub fn server(&self) -> Arc<GrpcServer> {
        self.server.clone()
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
        let server = self.server();
        let serve = move |connection| RpcSupervisor::serve_grpc(&server, connection, None);
        let serving = async {
            if let Some(listener) = listener {
                listener.serve_until(stopping.clone(), timeout, serve).await;
            }
        };
        tokio::join!(serving, self.disconnect_at_shutdown(stopping.clone()));
    }

    async fn disconnect_at_shutdown(&self, mut stopping: watch::Receiver<bool>) {
        // An error means that the server has stopped, too.
        let _ = stopping.wait_for(|stop| *stop).await;
        // In this order, because a client that left before the first step would lose its instances.
        self.adapter.connections.stop();
        self.closing.send_replace(true);
    }
}
