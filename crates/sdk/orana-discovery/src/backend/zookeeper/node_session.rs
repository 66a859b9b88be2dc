//! A session that watches single nodes: runs each watch in a future of one set. The watches end with the session.

use std::convert::Infallible;
use std::marker::PhantomData;
use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::mpsc;

use super::connection_loop::{SessionConnection, ZooKeeperSessionHandler};
use super::settings::ZooKeeperSettings;
use crate::backend::reconnect_loop::unreachable_error;
use crate::error::RegistryError;

/// A request to watch nodes.
pub(crate) trait NodeWatchRequest: Send + 'static {
    /// Watches the nodes until the receiver is dropped or the nodes cannot be read permanently.
    fn run(self, settings: &ZooKeeperSettings, connection: SessionConnection) -> impl Future<Output = ()> + Send;

    /// The watch cannot start.
    fn fail(self, error: RegistryError);
}

/// Serves the requests of each session.
pub(crate) struct NodeSessionHandler<R> {
    settings: Arc<ZooKeeperSettings>,
    requests: PhantomData<fn(R)>,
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

    async fn serve(&self, connection: SessionConnection, mut requests: mpsc::Receiver<R>) -> Infallible {
        let mut watchers = FuturesUnordered::new();
        loop {
            tokio::select! {
                Some(request) = requests.recv() => {
                    if connection.current().is_some() {
                        watchers.push(request.run(&self.settings, connection.clone()));
                    } else {
                        request.fail(unreachable_error(&self.settings.address, "connection lost"));
                    }
                }
                Some(()) = watchers.next() => {}
                else => std::future::pending().await,
            }
        }
    }
}
