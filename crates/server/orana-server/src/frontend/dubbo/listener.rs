//! The listening socket of the Dubbo front-end. Exports the registry service under both of its names.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_rpc::ExportGuard;
use orana_rpc::dubbo::{ReservedPort, RpcServer, ServerOptions};
use orana_tls::TlsPolicy;
use orana_wire::dubbo::url::JavaPackage;
use tokio::sync::watch;

use super::frontend::DubboFrontend;
use super::service::RegistryService;
use crate::config::ServerConfig;

/// A bound listening socket.
pub struct DubboListener {
    server: RpcServer,
    exported: Vec<ExportGuard>,
    frontend: Arc<DubboFrontend>,
}

impl DubboListener {
    /// Binds the address. Clients are refused until [`DubboListener::open`]. `tls` is the use of TLS, if
    /// there is any.
    ///
    /// # Errors
    /// The error of the operating system, for example if the address is in use.
    pub async fn reserve(
        address: SocketAddr,
        config: &ServerConfig,
        tls: Option<Arc<TlsPolicy>>,
    ) -> io::Result<ReservedPort> {
        let mut options = ServerOptions::default();
        options.max_connections = config.max_connections;
        options.max_queued_bytes = config.max_out_queue_bytes;
        // Dubbo clients send heartbeats only once a minute.
        options.heartbeat_interval = Some(config.dubbo_session_timeout / 3);
        options.tls = tls;
        RpcServer::reserve(address, options).await
    }

    /// Exports the registry service and starts accepting connections.
    ///
    /// # Errors
    /// Another process has started listening on the port in the meantime.
    pub fn open(port: ReservedPort, frontend: Arc<DubboFrontend>) -> io::Result<DubboListener> {
        let server = port.open()?;
        let mut exported = Vec::new();
        for package in JavaPackage::ALL {
            let service = RegistryService::new(frontend.clone(), package);
            let url = service.url(server.local_addr().port());
            let service = server.serve(url, Arc::new(service)).map_err(io::Error::other)?;
            exported.push(service);
        }
        Ok(DubboListener {
            server,
            exported,
            frontend,
        })
    }

    /// The bound address. If port 0 was requested, it has the port that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.server.local_addr()
    }

    /// Serves until `stopping` becomes true, then closes all connections within about `timeout`.
    pub async fn run(self, mut stopping: watch::Receiver<bool>, timeout: Duration) {
        tokio::select! {
            () = self.frontend.publisher.run() => {}
            _ = stopping.wait_for(|stop| *stop) => {}
        }
        self.frontend.close(timeout).await;
        self.server.stop(timeout).await;
        drop(self.exported);
    }
}
