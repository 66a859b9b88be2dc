//! The channel for updates of one key. It keeps only the newest update: a slow reader costs one pending
//! update and never misses the last one.

use futures_util::FutureExt;
use tokio::sync::watch;

use super::ConfigContent;
use crate::error::RegistryError;

/// How often a backend rereads a key whose last update was provisional. The server reports only changes, so it would
/// never confirm content that was up to date after all.
#[cfg(any(feature = "nacos", feature = "orana", feature = "zookeeper"))]
pub(crate) const CONFIRM_INTERVAL: std::time::Duration = std::time::Duration::from_secs(5);

/// An update of a key: its content, or an error if the content cannot be used.
pub type ConfigUpdate = Result<ConfigContent, RegistryError>;

/// The receiver. Dropping it ends the watch.
pub struct ConfigReceiver {
    updates: watch::Receiver<Option<(ConfigUpdate, bool)>>,
    /// Whether the update that was returned last comes from a member without quorum.
    pub(super) is_provisional: bool,
}

/// The sender, held by the backend. After it is dropped, the receiver gets the pending update and then
/// the end of the stream.
pub struct ConfigSender {
    updates: watch::Sender<Option<(ConfigUpdate, bool)>>,
}

impl ConfigReceiver {
    /// Creates a channel.
    pub fn channel() -> (ConfigSender, ConfigReceiver) {
        let (sender, receiver) = watch::channel(None);
        (
            ConfigSender { updates: sender },
            ConfigReceiver {
                updates: receiver,
                is_provisional: false,
            },
        )
    }

    /// Returns the next update, or `None` if the watch has ended and must be started again. Cancel safe.
    pub async fn recv(&mut self) -> Option<ConfigUpdate> {
        self.updates.changed().await.ok()?;
        let (update, is_provisional) = self.updates.borrow_and_update().clone()?;
        self.is_provisional = is_provisional;
        Some(update)
    }

    /// Returns the next update if one is pending.
    pub fn try_recv(&mut self) -> Option<ConfigUpdate> {
        self.recv().now_or_never().flatten()
    }
}

impl ConfigSender {
    /// Sends an update. It replaces a pending one. Returns `false` if the receiver was dropped.
    pub fn send(&self, update: ConfigUpdate) -> bool {
        self.send_marked(update, false)
    }

    /// As [`ConfigSender::send`], for an update that may come from a member without quorum.
    pub(super) fn send_marked(&self, update: ConfigUpdate, is_provisional: bool) -> bool {
        self.updates.send(Some((update, is_provisional))).is_ok()
    }

    /// Whether the receiver was dropped.
    pub fn is_closed(&self) -> bool {
        self.updates.is_closed()
    }

    /// Waits until the receiver is dropped.
    pub async fn closed(&self) {
        self.updates.closed().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(update: Option<ConfigUpdate>) -> Option<String> {
        update?.unwrap().map(|text| text.to_string())
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_newest_update_and_then_the_end() {
        let (sender, mut receiver) = ConfigReceiver::channel();
        assert!(receiver.try_recv().is_none());
        assert!(sender.send(Ok(Some("one".into()))));
        assert!(sender.send(Ok(Some("two".into()))));
        assert_eq!(text(receiver.try_recv()).as_deref(), Some("two"));
        assert!(receiver.try_recv().is_none());
        sender.send(Ok(Some("three".into())));
        drop(sender);
        assert_eq!(text(receiver.recv().await).as_deref(), Some("three"));
        assert!(receiver.recv().await.is_none());
        assert!(receiver.try_recv().is_none());
    }

    #[tokio::test]
    async fn the_sender_notices_that_the_receiver_was_dropped() {
        let (sender, receiver) = ConfigReceiver::channel();
        assert!(!sender.is_closed());
        drop(receiver);
        sender.closed().await;
        assert!(sender.is_closed() && !sender.send(Ok(None)));
    }
}
