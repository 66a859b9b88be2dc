//! The port for ZooKeeper clients. Serves the admitted connections, and closes them when the server stops.

use std::sync::Arc;
use std::time::Duration;

use orana_core::BoxFuture;
use orana_transport::admission::ClientListener;
use tokio::sync::watch;

use crate::adapter::ZooKeeperAdapter;
use crate::connection_task;

/// Maximum time for which a stopping member serves clients that make no pause.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Accepts connections until `stopping` becomes true, then lets busy clients finish, and waits up to `timeout` for
/// all connections to close.
#[inline(never)]
pub fn serve(
    listener: ClientListener,
    adapter: Arc<ZooKeeperAdapter>,
    stopping: watch::Receiver<bool>,
    timeout: Duration,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let serving = adapter.clone();
        let serve = move |connection| connection_task::serve(connection, serving.clone());
        let mut connections = listener.accept_until(stopping, serve).await;
        // The clients of a single server have no other place to continue.
        let drain_timeout = if adapter.member.has_other_members() {
            DRAIN_TIMEOUT
        } else {
            Duration::ZERO
        };
        adapter.stop(drain_timeout);
        let all = async { while connections.join_next().await.is_some() {} };
        if tokio::time::timeout(drain_timeout + timeout, all).await.is_err() {
            tracing::warn!("some ZooKeeper connections did not close in time; they are aborted");
        }
    })
}
