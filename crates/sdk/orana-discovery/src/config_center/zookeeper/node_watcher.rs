//! Watches one node until the receiver is dropped or the session ends: sets a watch, reads the data,
//! sends it, and waits for the next event.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join;
use tokio::time::sleep;
use zookeeper_client::{Error, OneshotWatcher, Stat};

use crate::backend::ReadySender;
use crate::backend::reconnect_loop::with_jitter;
use crate::backend::zookeeper::node_session::{NodeConnection, NodeWatchRequest};
use crate::backend::zookeeper::settings::ZooKeeperSettings;
use crate::config_center::{ConfigSender, ConfigUpdate};
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay before a failed read is repeated.
const READ_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Without an event, a text is watched and read again after about this time.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);

/// A request to start a watch.
pub(super) struct ZooKeeperConfigWatchRequest {
    pub(super) path: String,
    pub(super) sender: ConfigSender,
    pub(super) ready: ReadySender,
}

/// Watches a node.
struct ConfigNodeWatcher(NodeConnection);

impl NodeWatchRequest for ZooKeeperConfigWatchRequest {
    async fn run(self, mut connection: NodeConnection) {
        let ZooKeeperConfigWatchRequest { path, sender, ready } = self;
        connection.watched_bytes.set(path.len());
        let mut watcher = ConfigNodeWatcher(connection);
        tokio::select! {
            () = watcher.watch_node(&path, &sender, ready) => {}
            () = sender.closed() => {}
        }
    }

    fn fail(self, error: RegistryError) {
        // The caller may have stopped waiting.
        let _ = self.ready.send(Err(error));
    }
}

impl ConfigNodeWatcher {
    async fn watch_node(&mut self, path: &str, sender: &ConfigSender, ready: ReadySender) {
        let mut ready = Some(ready);
        // Kept until the next watch is set. Otherwise the client could treat the new watch as unused.
        let mut event = None;
        while self.0.connected.wait_for(|connected| *connected).await.is_ok() {
            let error = match self.watch_and_read(path).await {
                Ok((watcher, update)) => {
                    let event = event.insert(watcher.changed().boxed());
                    sender.send(update);
                    if let Some(ready) = ready.take() {
                        // The caller may have stopped waiting.
                        let _ = ready.send(Ok(()));
                    }
                    tokio::select! {
                        _ = event => {}
                        _ = self.0.connected.changed() => {}
                        () = sleep(with_jitter(REFRESH_INTERVAL)) => {}
                    }
                    continue;
                }
                Err(error) => error,
            };
            if let Some(ready) = ready.take() {
                let _ = ready.send(Err(error));
                return;
            }
            if error.kind() == RegistryErrorKind::Refused {
                sender.send(Err(error));
                return;
            }
            tracing::debug!(%error, "read failed, retrying");
            tokio::select! {
                () = sleep(with_jitter(READ_RETRY_DELAY)) => {}
                _ = self.0.connected.changed() => {}
            }
        }
    }

    /// Sets a watch and reads the data behind it. The watch reports the next creation, change or deletion.
    async fn watch_and_read(&self, path: &str) -> Result<(OneshotWatcher, ConfigUpdate), RegistryError> {
        // The client sends a request when its future is created. So the watch is set first, and both
        // take one round trip.
        let watch = self.0.client.check_and_watch_stat(path);
        let (watch, data) = join(watch, self.0.client.get_data(path)).await;
        let (_, watcher) = watch.map_err(|error| self.0.settings.request_error("cannot read", path, error))?;
        Ok((watcher, read_text(&self.0.settings, path, data)?))
    }
}

/// Interprets the response to a read. Empty data means no text: the node is a parent, or an operator has
/// cleared the rule.
///
/// # Errors
/// The read has failed. Data that is no text is an invalid update instead.
pub(super) fn read_text(
    settings: &ZooKeeperSettings,
    path: &str,
    response: Result<(Vec<u8>, Stat), Error>,
) -> Result<ConfigUpdate, RegistryError> {
    let data = match response {
        Ok((data, _)) => data,
        Err(Error::NoNode) => Vec::new(),
        Err(error) => return Err(settings.request_error("cannot read", path, error)),
    };
    Ok(match String::from_utf8(data) {
        Ok(text) => Ok((!text.is_empty()).then(|| text.into())),
        Err(error) => {
            let message = format!("the data is not valid UTF-8: {}", error.utf8_error());
            let address = Arc::clone(&settings.address);
            Err(RegistryError::new(RegistryErrorKind::Failed, address, message).with_path(path))
        }
    })
}
