//! Serves connections that the program has accepted itself, under its supervision.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_tls::AcceptedStream;

use super::server::ServerState;
use super::server_connection::ServerConnection;
use crate::supervision::ConnectionSupervisor;
use crate::triple;

/// The services of an [`RpcServer`](super::RpcServer), for single connections. Each method returns when its
/// connection and its calls have ended.
#[derive(Clone)]
pub struct ConnectionServer(pub(super) Arc<ServerState>);

impl ConnectionServer {
    /// Serves `dubbo://` to the caller at `peer`.
    pub fn serve_dubbo(
        &self,
        stream: AcceptedStream,
        peer: SocketAddr,
        supervisor: Arc<dyn ConnectionSupervisor>,
    ) -> impl Future<Output = ()> + Send + use<> {
        ServerConnection::new(Arc::clone(&self.0), stream, peer).supervised_by(supervisor)
    }

    /// Serves gRPC to the caller at `peer`. Other requests go to the supervisor.
    pub fn serve_grpc(
        &self,
        stream: AcceptedStream,
        peer: SocketAddr,
        supervisor: Arc<dyn ConnectionSupervisor>,
    ) -> impl Future<Output = ()> + Send + use<> {
        triple::serve_connection(Arc::clone(&self.0), stream, peer, Some(supervisor))
    }
}
