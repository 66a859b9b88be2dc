//! Watches one node until the receiver is dropped or the session ends: sets a watch, reads the data,
//! sends it, and waits for the next event.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use orana_wire::zookeeper::request::SYNC_IF_QUORUM_PATH;
use orana_wire::zookeeper::{ErrorCode, Stat};
use orana_zookeeper::{OneShotWatch, ReplyError, ZooKeeperClient};
use tokio::time::{sleep, timeout};

use crate::backend::ReadySender;
use crate::backend::reconnect_loop::with_jitter;
use crate::backend::zookeeper::connection_loop::SessionConnection;
use crate::backend::zookeeper::node_session::NodeWatchRequest;
use crate::backend::zookeeper::settings::ZooKeeperSettings;
use crate::config_center::{CONFIRM_INTERVAL, ConfigSender, ConfigUpdate};
use crate::error::{RegistryError, RegistryErrorKind};

/// The delay before a failed read is repeated.
const READ_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Without an event, the watch is renewed and the content reread at roughly this interval.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);

/// A request to start a watch.
pub(super) struct ZooKeeperConfigWatchRequest {
    pub(super) path: String,
    pub(super) sender: ConfigSender,
    pub(super) ready: ReadySender,
}

impl NodeWatchRequest for ZooKeeperConfigWatchRequest {
    async fn run(self, settings: &ZooKeeperSettings, connection: SessionConnection) {
        let ZooKeeperConfigWatchRequest { path, sender, ready } = self;
        tokio::select! {
            () = watch_node(settings, connection, &path, &sender, ready) => {}
            () = sender.closed() => {}
        }
    }

    fn fail(self, error: RegistryError) {
        // The caller may have stopped waiting.
        let _ = self.ready.send(Err(error));
    }
}

async fn watch_node(
    settings: &ZooKeeperSettings,
    mut connection: SessionConnection,
    path: &str,
    sender: &ConfigSender,
    ready: ReadySender,
) {
    let mut ready = Some(ready);
    let mut is_provisional = true;
    loop {
        let client = connection.client().await;
        let sync = async { is_provisional && !catch_up(&client).await };
        let (may_lag, read) = join(sync, watch_and_read(settings, &client, path)).await;
        let error = match read {
            Ok((watch, update)) => {
                is_provisional = may_lag;
                sender.send_marked(update, is_provisional);
                if let Some(ready) = ready.take() {
                    // The caller may have stopped waiting.
                    let _ = ready.send(Ok(()));
                }
                let interval = if is_provisional {
                    CONFIRM_INTERVAL
                } else {
                    REFRESH_INTERVAL
                };
                // The watch also fires at the end of its connection.
                let _ = timeout(with_jitter(interval), watch.changed()).await;
                continue;
            }
            Err(error) => error,
        };
        if let Some(ready) = ready.take() {
            let _ = ready.send(Err(error));
            return;
        }
        if error.kind() == RegistryErrorKind::Rejected {
            sender.send(Err(error));
            return;
        }
        tracing::debug!(%error, "read failed, retrying");
        sleep(with_jitter(READ_RETRY_DELAY)).await;
    }
}

/// Returns false if the server has no quorum. A lost connection or a missing role also fails the read that follows.
async fn catch_up(client: &ZooKeeperClient) -> bool {
    client.sync(SYNC_IF_QUORUM_PATH).await != Err(ReplyError::Other(ErrorCode::OperationTimeout))
}

/// Sets a watch and then reads the data. The watch reports the next creation, change or deletion.
async fn watch_and_read(
    settings: &ZooKeeperSettings,
    client: &ZooKeeperClient,
    path: &str,
) -> Result<(OneShotWatch, ConfigUpdate), RegistryError> {
    // `join` polls in this order. So the watch is set first, and both take one round trip.
    let (watch, data) = join(client.watch_stat(path), client.data(path)).await;
    let (_, watch) = watch.map_err(|error| settings.request_error("cannot read", path, error))?;
    Ok((watch, read_text(settings, path, data)?))
}

/// Interprets the response to a read. Empty data means no text: the node is a parent, or an operator has
/// cleared the rule.
///
/// # Errors
/// The read has failed. Data that is no text is an invalid update instead.
pub(super) fn read_text(
    settings: &ZooKeeperSettings,
    path: &str,
    response: Result<(Vec<u8>, Stat), ReplyError>,
) -> Result<ConfigUpdate, RegistryError> {
    let data = match response {
        Ok((data, _)) => data,
        Err(ReplyError::NoNode) => Vec::new(),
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
