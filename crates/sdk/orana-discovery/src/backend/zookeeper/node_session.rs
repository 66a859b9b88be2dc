//! A session that watches single nodes: runs each watch in a future of one set and reports changes of the
//! connection to all of them. The watches end with the session.

use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::{mpsc, watch};
use zookeeper_client::Client;

use super::connection_loop::ZooKeeperSessionHandler;
use super::session_state::{check_watch_limit, is_connected};
use super::settings::ZooKeeperSettings;
use crate::backend::reconnect_loop::{SessionError, unreachable_error};
use crate::error::RegistryError;

/// A request to watch nodes.
pub(crate) trait NodeWatchRequest: Send + 'static {
    /// Watches the nodes until the receiver is dropped or the nodes cannot be read permanently.
    fn run(self, connection: NodeConnection) -> impl Future<Output = ()> + Send;

    /// The watch cannot start.
    fn fail(self, error: RegistryError);
}

/// The connection, as each watch sees it.
pub(crate) struct NodeConnection {
    pub(crate) settings: Arc<ZooKeeperSettings>,
    pub(crate) client: Client,
    /// Whether the client is connected. After any change, the watches are invalid.
    pub(crate) connected: watch::Receiver<bool>,
    pub(crate) watched_bytes: WatchedBytes,
}

/// The length of the paths that one request watches. A session has a limit for all of them.
pub(crate) struct WatchedBytes {
    total: Arc<AtomicUsize>,
    own: usize,
}

/// Serves the requests of each session.
pub(crate) struct NodeSessionHandler<R> {
    settings: Arc<ZooKeeperSettings>,
    requests: PhantomData<fn(R)>,
}

impl WatchedBytes {
    /// Replaces the length of the watched paths.
    pub(crate) fn set(&mut self, bytes: usize) {
        self.total.fetch_add(bytes, Ordering::Relaxed);
        self.total.fetch_sub(self.own, Ordering::Relaxed);
        self.own = bytes;
    }
}

impl Drop for WatchedBytes {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl<R> NodeSessionHandler<R> {
    pub(crate) fn new(settings: Arc<ZooKeeperSettings>) -> NodeSessionHandler<R> {
        NodeSessionHandler {
            settings,
            requests: PhantomData,
        }
    }
}

impl<R: NodeWatchRequest> ZooKeeperSessionHandler for NodeSessionHandler<R> {
    type WatchRequest = R;

    async fn serve(
        &self,
        client: Client,
        mut requests: mpsc::Receiver<R>,
        mut on_connection: impl FnMut(bool) + Send,
    ) -> SessionError {
        let mut states = client.state_watcher();
        let connected = watch::Sender::new(is_connected(states.peek_state()) == Ok(true));
        if *connected.borrow() {
            on_connection(true);
        }
        let mut watchers = FuturesUnordered::new();
        let watched_bytes = Arc::new(AtomicUsize::new(0));
        loop {
            tokio::select! {
                biased;
                state = states.changed() => {
                    let is_up = match is_connected(state) {
                        Ok(is_up) => is_up,
                        Err(end) => return end,
                    };
                    // Sent even if the disconnect was not noticed: all watches from before it are invalid.
                    connected.send_replace(is_up);
                    on_connection(is_up);
                    if !is_up && let Err(end) = check_watch_limit(watched_bytes.load(Ordering::Relaxed)) {
                        return end;
                    }
                }
                Some(request) = requests.recv() => match *connected.borrow() {
                    true => watchers.push(request.run(NodeConnection {
                        settings: Arc::clone(&self.settings),
                        client: client.clone(),
                        connected: connected.subscribe(),
                        watched_bytes: WatchedBytes {
                            total: Arc::clone(&watched_bytes),
                            own: 0,
                        },
                    })),
                    false => request.fail(unreachable_error(&self.settings.address, "connection lost")),
                },
                Some(()) = watchers.next() => {}
            }
        }
    }
}
