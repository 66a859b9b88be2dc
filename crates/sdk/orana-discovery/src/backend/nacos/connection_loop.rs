//! The protocol of a session with Nacos: connects to any of its servers and serves the session. A session
//! is a connection: when it closes, the server removes its registrations and subscriptions.

use std::sync::Arc;

use orana_wire::nacos::setup::ConnectionPurpose;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::access_token::AccessToken;
use super::connection::{NacosConnection, NacosSessionEnd};
use super::grpc_client::NacosGrpcClient;
use super::settings::NacosSettings;
use crate::backend::data_history::DataHistory;
use crate::backend::reconnect_loop::{CloseSignal, SessionError, SessionHandle, SessionProtocol, SessionPublisher};

/// Processes the requests of a session.
pub(crate) trait NacosSessionHandler: Send + Sync + 'static {
    /// The purpose of the connection, sent to the server.
    const PURPOSE: ConnectionPurpose;
    /// The type of the requests.
    type SessionRequest: Send + 'static;

    /// Serves requests until the connection ends.
    fn serve(
        &self,
        connection: NacosConnection,
        requests: mpsc::Receiver<Self::SessionRequest>,
    ) -> impl Future<Output = NacosSessionEnd> + Send;
}

struct NacosProtocol<H> {
    settings: Arc<NacosSettings>,
    handler: H,
    epoch: u64,
    history: DataHistory,
    /// The index of the server to try first.
    server_index: usize,
    /// Of the latest session.
    token: AccessToken,
}

/// Starts to connect. `handler` processes the requests of each session. Must be called in a tokio runtime.
pub(crate) fn start<H: NacosSessionHandler>(
    settings: &Arc<NacosSettings>,
    handler: H,
) -> SessionHandle<NacosGrpcClient, H::SessionRequest> {
    let protocol = NacosProtocol {
        settings: Arc::clone(settings),
        handler,
        epoch: 0,
        token: AccessToken::default(),
        history: DataHistory::default(),
        // A random first server distributes the clients.
        server_index: fastrand::usize(..settings.servers.len().max(1)),
    };
    let (session, connection_loop) =
        SessionHandle::new(Arc::clone(&settings.address), settings.request_timeout, protocol);
    tokio::spawn(connection_loop);
    session
}

impl<H: NacosSessionHandler> SessionProtocol for NacosProtocol<H> {
    type Connection = NacosConnection;
    type Client = NacosGrpcClient;
    type Request = H::SessionRequest;

    fn data_history(&self) -> DataHistory {
        self.history.clone()
    }

    async fn connect(&mut self) -> Result<NacosConnection, SessionError> {
        connect_any::<H>(&self.settings, &mut self.server_index, &self.token).await
    }

    async fn serve(
        &mut self,
        connection: NacosConnection,
        requests: mpsc::Receiver<H::SessionRequest>,
        publisher: &SessionPublisher<NacosGrpcClient, H::SessionRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        self.epoch += 1;
        self.history
            .record_connection(connection.cluster.clone(), Instant::now());
        let (registry, server) = (&*self.settings.address, &connection.client.server);
        tracing::info!(registry, %server, epoch = self.epoch, "session started");
        publisher.set_connected(connection.client.clone(), self.epoch);
        self.token = connection.client.token.clone();
        let end = tokio::select! {
            end = self.handler.serve(connection, requests) => end,
            () = closing.wait() => NacosSessionEnd::Closed,
        };
        self.server_index = next_server(&self.settings, self.server_index, &end);
        SessionError::Unreachable(end.to_string())
    }
}

/// Tries each server once, beginning at index `turn`. On success, `turn` is the index of the connected
/// server.
async fn connect_any<S: NacosSessionHandler>(
    settings: &Arc<NacosSettings>,
    turn: &mut usize,
    token: &AccessToken,
) -> Result<NacosConnection, SessionError> {
    let count = settings.servers.len();
    let mut reasons = Vec::new();
    let mut rejection = None;
    for step in 0..count {
        let index = (*turn + step) % count.max(1);
        let Some(server) = settings.servers.get(index) else {
            continue;
        };
        match NacosConnection::open(settings, S::PURPOSE, server, token.carry_over()).await {
            Ok(connection) => {
                *turn = index;
                return Ok(connection);
            }
            Err(SessionError::Rejected(reason)) => rejection = Some(reason),
            Err(SessionError::Unreachable(reason)) => reasons.push(reason),
        }
    }
    Err(match rejection {
        Some(reason) => SessionError::Rejected(reason),
        None => SessionError::Unreachable(reasons.join("; ")),
    })
}

/// The index of the next server after a session: the redirect target if it is configured, otherwise the
/// next one.
fn next_server(settings: &NacosSettings, turn: usize, end: &NacosSessionEnd) -> usize {
    let named = match end {
        NacosSessionEnd::Redirected(Some(server)) => {
            settings.servers.iter().position(|known| known.to_string() == *server)
        }
        _ => None,
    };
    named.unwrap_or((turn + 1) % settings.servers.len().max(1))
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;

    #[test]
    fn the_next_server_is_the_redirect_target_if_it_is_configured() {
        let url = ServiceUrl::parse("nacos://a:1?backup=b:2,c:3").unwrap();
        let settings = NacosSettings::from_url(&url).unwrap();
        let lost = NacosSessionEnd::Lost("cut".into());
        assert_eq!(next_server(&settings, 0, &lost), 1);
        assert_eq!(next_server(&settings, 2, &lost), 0);
        assert_eq!(
            next_server(&settings, 0, &NacosSessionEnd::Redirected(Some("c:3".into()))),
            2
        );
        assert_eq!(
            next_server(&settings, 0, &NacosSessionEnd::Redirected(Some("evil:3".into()))),
            1
        );
        assert_eq!(next_server(&settings, 0, &NacosSessionEnd::Redirected(None)), 1);
    }
}
