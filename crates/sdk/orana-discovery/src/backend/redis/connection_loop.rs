//! The protocol of a session with Redis: decides whether the current epoch continues, and serves requests.

use std::sync::Arc;
use std::time::Duration;

use orana_core::UrlPool;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::connection::connect;
use super::failure::RedisConnectionError;
use super::registrations::RedisRegistrations;
use super::session::{RedisRequest, RedisSession, RedisSessionEnd, RedisSessionState, ServerConnections};
use super::settings::{RedisSettings, RedisTopology};
use super::watch_list::RedisWatchList;
use crate::backend::reconnect_loop::{CloseSignal, SessionError, SessionProtocol, SessionPublisher};

/// The state that outlives a connection.
pub(super) struct RedisProtocol {
    settings: Arc<RedisSettings>,
    state: RedisSessionState,
    epoch: u64,
}

impl RedisProtocol {
    pub(super) fn new(settings: Arc<RedisSettings>) -> RedisProtocol {
        let state = RedisSessionState {
            watch_list: RedisWatchList::new(Arc::clone(&settings), Arc::new(UrlPool::new())),
            settings: Arc::clone(&settings),
            registrations: RedisRegistrations::new(settings.session_timeout),
            renewed_at: Instant::now(),
        };
        RedisProtocol {
            settings,
            state,
            epoch: 1,
        }
    }

    /// Starts a new epoch: the client has to register and subscribe again.
    fn start_epoch(&mut self) {
        self.epoch += 1;
        self.state.watch_list = self.state.watch_list.new_empty();
        self.state.registrations.clear();
        self.state.renewed_at = Instant::now();
    }
}

impl SessionProtocol for RedisProtocol {
    type Connection = ServerConnections;
    type Client = ();
    type Request = RedisRequest;

    fn max_retry_delay(&self) -> Duration {
        self.settings.max_retry_delay
    }

    async fn connect(&mut self) -> Result<ServerConnections, SessionError> {
        let (server_index, (commands, clock)) = connect(&self.settings, self.settings.servers.len()).await?;
        Ok(ServerConnections {
            server_index,
            pubsub: commands.open_subscription().await?,
            commands,
            clock,
        })
    }

    async fn serve(
        &mut self,
        connections: ServerConnections,
        mut requests: mpsc::Receiver<RedisRequest>,
        publisher: &SessionPublisher<(), RedisRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        let (registry, server_index) = (&*Arc::clone(&self.settings.address), connections.server_index);
        if self.state.renewed_at.elapsed() >= self.settings.session_timeout {
            // All our registrations have expired.
            self.start_epoch();
        }
        let epoch = self.epoch;
        let mut session = RedisSession::new(&mut self.state, connections);
        let resumed = tokio::select! {
            resumed = session.resume() => resumed,
            () = closing.wait() => return SessionError::Unreachable("the session is closed".into()),
        };
        let end = match resumed {
            Ok(true) => {
                publisher.set_connected((), epoch);
                tracing::info!(registry, epoch, server_index, "connected");
                tokio::select! {
                    ended = session.serve(&mut requests, closing) => ended,
                    () = wait_for_preferred_server(&self.settings, server_index) => {
                        Err(RedisConnectionError::new("a preferred server is available again"))
                    }
                }
            }
            Ok(false) => Ok(RedisSessionEnd::DataLost),
            Err(error) => Err(error),
        };
        drop(session);
        SessionError::Unreachable(match end {
            Ok(RedisSessionEnd::Closed) => "the session is closed".to_owned(),
            Ok(RedisSessionEnd::DataLost) => {
                self.start_epoch();
                tracing::warn!(
                    registry,
                    "the server has none of our registrations anymore; registering again"
                );
                "the server has lost our registrations".to_owned()
            }
            Err(RedisConnectionError(reason)) => reason.to_string(),
        })
    }
}

/// Returns when a server that is listed before `server_index` is available again. All clients must use the
/// same server, because a registration at one server is not visible at another.
async fn wait_for_preferred_server(settings: &Arc<RedisSettings>, server_index: usize) {
    // All sentinels, and all nodes of a cluster, lead to the same data.
    let has_order = matches!(settings.topology, RedisTopology::Failover | RedisTopology::Replicate);
    if server_index == 0 || !has_order {
        return std::future::pending().await;
    }
    loop {
        sleep(settings.renewal_interval()).await;
        if connect(settings, server_index).await.is_ok() {
            return;
        }
    }
}
