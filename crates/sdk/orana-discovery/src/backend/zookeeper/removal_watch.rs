//! Notices that a node of this program was deleted.
//!
//! The event is no proof: `orana server` reports a drained node as deleted although it exists, and another process
//! with the same address replaces the node. Only the read after the event decides. So a drain causes no write, and
//! two processes do not take a node from each other.

use std::time::Duration;

use orana_core::Backoff;
use orana_zookeeper::{ReplyError, ZooKeeperClient};
use tokio::time::sleep;

use crate::backend::ConnectionStatus;
use crate::backend::reconnect_loop::{SessionHandle, with_jitter};

/// The delays after failed reads. The node can belong to another user by now.
const READ_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));

/// Returns when the node does not exist.
pub(crate) async fn wait_deleted<R: Send + 'static>(session: &SessionHandle<ZooKeeperClient, R>, path: &str) {
    let mut status = session.connection_status();
    let mut backoff = READ_BACKOFF;
    while status.wait_for(ConnectionStatus::is_connected).await.is_ok() {
        let read = |client: ZooKeeperClient| async move { Ok(client.watch_data(path).await) };
        match session.with_client("cannot watch", read).await {
            Ok(Ok((data, watch))) => {
                drop(data);
                backoff.reset();
                watch.changed().await;
            }
            Ok(Err(ReplyError::NoNode)) => return,
            Ok(Err(_)) | Err(_) => sleep(with_jitter(backoff.next_delay())).await,
        }
    }
    // The backend is closed.
    std::future::pending().await
}
