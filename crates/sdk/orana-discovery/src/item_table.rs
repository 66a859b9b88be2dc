//! The items of the desired state with their users. Equal requests share one item.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::AbortHandle;

use crate::error::RegistryError;
use crate::reconciler::ItemId;

/// The progress of an item of the desired state.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ItemProgress {
    /// Not tried yet in this session.
    Pending,
    /// The item has its desired state.
    Settled,
    /// The last attempt failed. Another one follows if `will_retry`.
    Failed { error: RegistryError, will_retry: bool },
    /// The item was released and is gone.
    Gone,
}

/// Items by id and by key.
pub(crate) struct ItemTable<K, V> {
    entries: HashMap<ItemId, ItemEntry<K, V>>,
    ids: HashMap<K, ItemId>,
}

/// An item with what its users must know.
pub(crate) struct SharedItem<K, V> {
    pub(crate) key: K,
    pub(crate) value: V,
    pub(crate) progress: watch::Sender<ItemProgress>,
}

type ItemRef<K, V> = Arc<SharedItem<K, V>>;

struct ItemEntry<K, V> {
    item: ItemRef<K, V>,
    users: usize,
    /// The task that reads the watch, or waits for the removal of the registration.
    reader: Option<AbortHandle>,
}

impl<K: Clone + Eq + Hash, V> ItemTable<K, V> {
    /// Adds a user to the item with this key, if there is one. Also returns its number of users.
    pub(crate) fn join(&mut self, key: &K) -> Option<(ItemId, ItemRef<K, V>, usize)> {
        let id = *self.ids.get(key)?;
        let entry = self.entries.get_mut(&id)?;
        entry.users += 1;
        Some((id, Arc::clone(&entry.item), entry.users))
    }

    /// Adds an item with one user.
    pub(crate) fn insert(&mut self, id: ItemId, key: K, value: V) -> ItemRef<K, V> {
        self.ids.insert(key.clone(), id);
        let progress = watch::Sender::new(ItemProgress::Pending);
        let item = Arc::new(SharedItem { key, value, progress });
        let entry = ItemEntry {
            item: Arc::clone(&item),
            users: 1,
            reader: None,
        };
        self.entries.insert(id, entry);
        item
    }

    /// Removes a user. Returns the item if it has no other user.
    pub(crate) fn leave(&mut self, id: ItemId) -> Option<ItemRef<K, V>> {
        let entry = self.entries.get_mut(&id)?;
        entry.users = entry.users.saturating_sub(1);
        (entry.users == 0).then(|| Arc::clone(&entry.item))
    }

    /// Removes an item that has left the desired state.
    pub(crate) fn remove(&mut self, id: ItemId) {
        if let Some(ItemEntry { item, reader, .. }) = self.entries.remove(&id) {
            self.ids.remove(&item.key);
            item.progress.send_replace(ItemProgress::Gone);
            reader.iter().for_each(AbortHandle::abort);
        }
    }

    /// Replaces the task that follows an item.
    pub(crate) fn set_reader(&mut self, id: ItemId, reader: AbortHandle) {
        if let Some(entry) = self.entries.get_mut(&id)
            && let Some(before) = entry.reader.replace(reader)
        {
            before.abort();
        }
    }

    pub(crate) fn get(&self, id: ItemId) -> Option<&Arc<SharedItem<K, V>>> {
        Some(&self.entries.get(&id)?.item)
    }

    pub(crate) fn find(&self, key: &K) -> Option<&Arc<SharedItem<K, V>>> {
        self.get(*self.ids.get(key)?)
    }

    pub(crate) fn items(&self) -> impl ExactSizeIterator<Item = &Arc<SharedItem<K, V>>> {
        self.entries.values().map(|entry| &entry.item)
    }
}

impl<K, V> Default for ItemTable<K, V> {
    fn default() -> ItemTable<K, V> {
        ItemTable {
            entries: HashMap::new(),
            ids: HashMap::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RegistryErrorKind;

    #[test]
    fn failures_are_equal_if_their_errors_are() {
        let failed = |kind, what: &str, again| {
            let error = RegistryError::new(kind, "zookeeper://h:1", what);
            ItemProgress::Failed {
                error,
                will_retry: again,
            }
        };
        use RegistryErrorKind::{Rejected, TimedOut};
        let before = failed(Rejected, "no permission", true);
        assert_eq!(before, failed(Rejected, "no permission", true));
        assert_ne!(before, failed(Rejected, "no permission", false));
        assert_ne!(before, failed(Rejected, "not authenticated", true));
        assert_ne!(before, failed(TimedOut, "no permission", true));
    }
}
