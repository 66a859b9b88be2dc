//! The channel for the snapshots of a watch. For each interface it keeps only the newest state: a slow
//! reader costs one pending snapshot per interface and never misses the last change.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::error::RegistryError;
use crate::snapshot::ServiceSnapshot;

/// The receiver. Dropping it ends the watch.
pub struct SnapshotReceiver {
    pending: Arc<SnapshotChannel>,
}

/// The sender, held by the backend. After it is dropped, the receiver gets the pending snapshots and
/// then the end of the stream.
pub struct SnapshotSender {
    pending: Arc<SnapshotChannel>,
}

/// Reports that the first snapshots of a watch are in its channel, or why the watch failed.
pub(crate) type ReadySender = oneshot::Sender<Result<(), RegistryError>>;

struct SnapshotChannel {
    state: Mutex<PendingSnapshots>,
    /// Wakes the receiver: there is a new snapshot, or the sender was dropped.
    changed: Notify,
    /// Wakes [`SnapshotSender::closed`].
    receiver_closed: Notify,
}

#[derive(Default)]
struct PendingSnapshots {
    /// Interfaces in the order of their first unread snapshot, without duplicates. Bounded by the number
    /// of watched interfaces.
    order: VecDeque<Arc<str>>,
    snapshots: HashMap<Arc<str>, ServiceSnapshot>,
    sender_dropped: bool,
    receiver_dropped: bool,
}

impl SnapshotReceiver {
    /// Creates a channel.
    pub fn channel() -> (SnapshotSender, SnapshotReceiver) {
        let pending = Arc::new(SnapshotChannel {
            state: Mutex::default(),
            changed: Notify::new(),
            receiver_closed: Notify::new(),
        });
        (
            SnapshotSender {
                pending: Arc::clone(&pending),
            },
            SnapshotReceiver { pending },
        )
    }

    /// Returns the next snapshot, or `None` if the watch has ended and must be started again. Cancel
    /// safe.
    pub async fn recv(&mut self) -> Option<ServiceSnapshot> {
        loop {
            {
                let mut state = self.pending.state.lock();
                if let Some(snapshot) = state.pop() {
                    return Some(snapshot);
                }
                if state.sender_dropped {
                    return None;
                }
            }
            // `Notify` stores one permit, so a change between the lock and this line is not missed.
            self.pending.changed.notified().await;
        }
    }

    /// Returns the next snapshot if one is pending.
    pub fn try_recv(&mut self) -> Option<ServiceSnapshot> {
        self.pending.state.lock().pop()
    }

    /// Ends the watch and returns the pending snapshots. After the start of a watch these are its first
    /// lists.
    pub(crate) fn into_pending(mut self) -> Vec<ServiceSnapshot> {
        std::iter::from_fn(|| self.try_recv()).collect()
    }
}

impl SnapshotSender {
    /// Sends a snapshot. It is merged with the pending snapshot of the same interface. Returns `false`
    /// if the receiver was dropped.
    pub fn send(&self, snapshot: ServiceSnapshot) -> bool {
        {
            let mut state = self.pending.state.lock();
            if state.receiver_dropped {
                return false;
            }
            match state.snapshots.get_mut(&snapshot.interface) {
                Some(unread) => unread.merge(snapshot),
                None => {
                    state.order.push_back(Arc::clone(&snapshot.interface));
                    state.snapshots.insert(Arc::clone(&snapshot.interface), snapshot);
                }
            }
        }
        self.pending.changed.notify_one();
        true
    }

    /// Whether the receiver was dropped.
    pub fn is_closed(&self) -> bool {
        self.pending.state.lock().receiver_dropped
    }

    /// Waits until the receiver is dropped.
    pub async fn closed(&self) {
        while !self.is_closed() {
            self.pending.receiver_closed.notified().await;
        }
    }
}

impl PendingSnapshots {
    fn pop(&mut self) -> Option<ServiceSnapshot> {
        let interface = self.order.pop_front()?;
        let snapshot = self.snapshots.remove(&interface);
        if self.order.is_empty() {
            // Most channels are idle for hours now, so release the memory.
            self.order.shrink_to_fit();
            self.snapshots.shrink_to_fit();
        }
        snapshot
    }
}

impl Drop for SnapshotReceiver {
    fn drop(&mut self) {
        let unread = {
            let mut state = self.pending.state.lock();
            state.receiver_dropped = true;
            state.order.clear();
            std::mem::take(&mut state.snapshots)
        };
        drop(unread);
        self.pending.receiver_closed.notify_one();
    }
}

impl Drop for SnapshotSender {
    fn drop(&mut self) {
        self.pending.state.lock().sender_dropped = true;
        self.pending.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use orana_core::{Category, ServiceUrl};

    use super::*;

    fn snapshot(interface: &str, category: Category, urls: &[&str]) -> ServiceSnapshot {
        let urls: Vec<_> = urls.iter().map(|url| ServiceUrl::parse(url).unwrap()).collect();
        ServiceSnapshot::new(interface).with(category, urls)
    }

    #[tokio::test]
    async fn a_slow_reader_gets_the_newest_state_of_each_interface_and_all_its_categories() {
        let (sender, mut receiver) = SnapshotReceiver::channel();
        assert!(sender.send(snapshot("a", Category::Providers, &["dubbo://h:1/a"])));
        assert!(sender.send(snapshot("b", Category::Providers, &[])));
        assert!(sender.send(snapshot("a", Category::Routers, &[])));
        assert!(sender.send(snapshot("a", Category::Providers, &["dubbo://h:2/a"])));

        let first = receiver.recv().await.unwrap();
        assert_eq!(first.get(Category::Providers).unwrap()[0].port(), Some(2));
        assert!(first.get(Category::Routers).is_some());
        assert_eq!(&*receiver.recv().await.unwrap().interface, "b");
        assert_eq!(receiver.try_recv(), None);
    }

    #[tokio::test]
    async fn the_stream_ends_after_the_pending_snapshots() {
        let (sender, mut receiver) = SnapshotReceiver::channel();
        sender.send(snapshot("a", Category::Providers, &[]));
        drop(sender);
        assert!(receiver.recv().await.is_some());
        assert!(receiver.recv().await.is_none());
        assert!(receiver.recv().await.is_none());
    }

    #[tokio::test]
    async fn the_sender_notices_that_the_receiver_was_dropped() {
        let (sender, receiver) = SnapshotReceiver::channel();
        let task = tokio::spawn(async move {
            sender.closed().await;
            sender.send(snapshot("a", Category::Providers, &[]))
        });
        tokio::task::yield_now().await;
        drop(receiver);
        assert!(!task.await.unwrap());
    }
}
