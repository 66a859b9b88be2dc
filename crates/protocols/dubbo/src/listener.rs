//! The listening socket of the Dubbo protocol adapter. Exports the registry service under both of its names.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use orana_member::supervisor::Supervisor;
use orana_rpc::ExportGuard;
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_transport::admission::{ClientListener, RpcSupervisor, TransportSettings};
use orana_wire::dubbo::url::JavaPackage;
use tokio::sync::watch;

use crate::adapter::DubboAdapter;
use crate::service::RegistryService;

/// The port with its services.
pub struct DubboListener {
    listener: ClientListener,
    server: RpcServer,
    exported: Vec<ExportGuard>,
    adapter: Arc<DubboAdapter>,
}

/// The server for the connections of a port with `dubbo://`.
pub fn rpc_server(listener: &ClientListener, config: &TransportSettings) -> io::Result<RpcServer> {
    let mut options = ServerOptions::default();
    options.max_queued_bytes = config.max_out_queue_bytes;
    // Dubbo clients send heartbeats only once a minute.
    options.heartbeat_interval = Some(config.dubbo_session_timeout / 3);
    RpcServer::without_port(listener.address(), options)
}

impl DubboListener {
    /// Exports the registry service.
    pub fn open(listener: ClientListener, adapter: Arc<DubboAdapter>) -> io::Result<DubboListener> {
        let server = rpc_server(&listener, &adapter.config.transport)?;
        let mut exported = Vec::new();
        for package in JavaPackage::ALL {
            let service = RegistryService::new(adapter.clone(), package);
            let url = service.url(server.local_addr().port());
            let service = server.serve(url, Arc::new(service)).map_err(io::Error::other)?;
            exported.push(service);
        }
        Ok(DubboListener {
            listener,
            server,
            exported,
            adapter,
        })
    }

    /// Serves until `tasks` stops, then closes all connections within about `timeout`.
    pub fn spawn_tasks(self, tasks: &Supervisor, timeout: Duration) {
        let adapter = self.adapter.clone();
        tasks.spawn_critical("dubbo-publisher", async move { adapter.publisher.run().await });
        tasks.spawn_graceful("dubbo-listener", self.run(tasks.stopping(), timeout));
    }

    async fn run(self, stopping: watch::Receiver<bool>, timeout: Duration) {
        let server = self.server.connection_server();
        let access = self.adapter.access.clone();
        let _connections = RpcSupervisor::serve_dubbo_port(self.listener, server, access, stopping).await;
        self.adapter.close(timeout).await;
        self.server.stop(timeout).await;
        drop(self.exported);
    }
}
