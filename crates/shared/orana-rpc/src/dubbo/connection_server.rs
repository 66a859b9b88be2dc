//! Serves connections that the program has accepted itself, under its supervision.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_tls::AcceptedStream;

use super::server::ServerState;
use super::server_connection::ServerConnection;
use crate::supervision::ConnectionSupervisor;

/// The services of an [`RpcServer`](super::RpcServer), for single connections. A future ends with its
/// connection and the calls of that.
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
}
