//! The watches of the backend and the last known content of their keys, in a [`WatchList`]. Replies go in,
//! snapshots come out. It knows no connection.
//!
//! Which channels are subscribed follows from the keys, so the deltas of the list are ignored.

use std::sync::Arc;

use orana_core::UrlPool;
use orana_wire::redis::parse_category_key;
use redis::Value;

use super::category_list::RedisCategoryList;
use super::settings::RedisSettings;
use crate::backend::watch_list::{SourceList, SourceLocation, WatchList};
use crate::backend::{ReadySender, SnapshotSender};
use crate::error::RegistryError;
use crate::query::ServiceQuery;

/// Maximum number of keys. A watch of all interfaces of a larger registry does not see the rest.
pub(super) const MAX_KEYS: usize = 400_000;

/// All watches and the lists that they need.
pub(super) struct RedisWatchList {
    settings: Arc<RedisSettings>,
    pool: Arc<UrlPool>,
    hashes: WatchList<Arc<str>, RedisCategoryList>,
}

impl RedisWatchList {
    pub(super) fn new(settings: Arc<RedisSettings>, pool: Arc<UrlPool>) -> RedisWatchList {
        RedisWatchList {
            settings,
            pool,
            hashes: WatchList::default(),
        }
    }

    /// An empty watch list for the same registry.
    pub(super) fn new_empty(&self) -> RedisWatchList {
        RedisWatchList::new(Arc::clone(&self.settings), Arc::clone(&self.pool))
    }

    /// Adds a watch and returns its keys, unless it is for all interfaces.
    pub(super) fn add_subscriber(
        &mut self,
        query: ServiceQuery,
        sender: SnapshotSender,
        ready: ReadySender,
    ) -> Vec<Arc<str>> {
        if query.any_interface() {
            self.hashes.add_subscriber(query, sender, ready, Some(0));
            return Vec::new();
        }
        let (interface, categories) = (Arc::clone(query.interface()), query.categories().to_vec());
        let id = self.hashes.add_subscriber(query, sender, ready, None);
        let mut keys = Vec::new();
        for category in categories {
            let key = self.settings.key(&interface, category);
            let location = (Arc::clone(&key), Arc::clone(&interface), category);
            self.hashes
                .watch(id, location, new_list(&self.pool), &mut Default::default());
            keys.push(key);
        }
        keys
    }

    /// Whether there is a watch of all interfaces.
    pub(super) fn watches_all_interfaces(&self) -> bool {
        self.hashes.needs_names()
    }

    pub(super) fn keys(&self) -> Vec<Arc<str>> {
        self.hashes.keys().cloned().collect()
    }

    /// Applies the complete result of a search for keys to the watches of all interfaces.
    pub(super) fn apply_search(&mut self, found: &[Arc<str>]) {
        let found: Vec<_> = found.iter().filter_map(|key| self.location(key)).collect();
        let select = |query: &ServiceQuery| {
            let wanted = found
                .iter()
                .filter(|(_, _, category)| query.categories().contains(category));
            wanted.cloned().collect()
        };
        let _ = self.hashes.apply_listing(0, select, new_list(&self.pool));
    }

    /// Ends the watches of all interfaces: with `all`, or only those without a result.
    pub(super) fn search_failed(&mut self, error: &RegistryError, all: bool) {
        let _ = self.hashes.listing_failed(error, all);
    }

    /// The key that belongs to a channel, if a watch needs it.
    pub(super) fn key_for_channel(&mut self, channel: &[u8]) -> Option<Arc<str>> {
        let location = self.location(std::str::from_utf8(channel).ok()?)?;
        let key = Arc::clone(&location.0);
        if self.hashes.keys().len() < MAX_KEYS || self.hashes.is_watched(&key) {
            let _ = self.hashes.source_found(location, new_list(&self.pool));
        }
        self.hashes.is_watched(&key).then_some(key)
    }

    /// The keys with an entry that has expired at the server's time `now`.
    pub(super) fn expired_keys(&self, now: i64) -> Vec<Arc<str>> {
        let expired = |list: &RedisCategoryList| list.next_expiry().is_some_and(|time| time < now);
        let lists = self.hashes.lists().filter(|(_, list)| expired(list));
        lists.map(|(key, _)| Arc::clone(key)).collect()
    }

    /// The server's time at which the next entry expires.
    pub(super) fn next_expiry(&self) -> Option<i64> {
        self.hashes.lists().filter_map(|(_, list)| list.next_expiry()).min()
    }

    /// Applies the content of a key at the server's time `now`. [`RedisWatchList::notify`] reports a
    /// change, with `report` also an unchanged list.
    ///
    /// # Errors
    /// The server's error text if it did not return the content.
    pub(super) fn apply_reply(&mut self, key: &Arc<str>, reply: &Value, now: i64, report: bool) -> Result<(), String> {
        let is_new = !self.is_known(key);
        let Some(list) = self.hashes.list_mut(key) else {
            return Ok(());
        };
        if list.update(reply, now)? || is_new || report {
            self.hashes.list_read(key, true);
        }
        Ok(())
    }

    /// Whether a key was read before.
    pub(super) fn is_known(&self, key: &Arc<str>) -> bool {
        self.hashes.known_list(key).is_some()
    }

    /// A key cannot be watched. Ends the watches of its interface. Those of all interfaces continue without
    /// it.
    pub(super) fn key_rejected(&mut self, key: &Arc<str>, error: &RegistryError) {
        let _ = self.hashes.source_rejected(key, error);
    }

    /// Notifies the watches of all changes since the last call.
    pub(super) fn notify(&mut self) {
        self.hashes.notify();
    }

    /// Removes watches without a receiver, and keys without a watch or content.
    pub(super) fn remove_unused(&mut self) {
        let _ = self.hashes.remove_closed();
        if self.watches_all_interfaces() {
            let lists = self.hashes.lists().filter(|(_, list)| list.exists());
            let present: Vec<_> = lists.map(|(key, _)| Arc::clone(key)).collect();
            self.apply_search(&present);
        }
    }

    fn location(&self, key: &str) -> Option<SourceLocation<Arc<str>>> {
        let (interface, category) = parse_category_key(&self.settings.root, key.as_bytes())?;
        Some((self.settings.key(interface, category), interface.into(), category))
    }
}

fn new_list(pool: &Arc<UrlPool>) -> impl Fn() -> RedisCategoryList {
    || RedisCategoryList::new(Arc::clone(pool))
}

#[cfg(test)]
mod tests {
    use orana_core::{Category, ServiceUrl};
    use tokio::sync::oneshot;

    use super::*;
    use crate::backend::SnapshotReceiver;
    use crate::error::RegistryErrorKind;

    type ReadyReceiver = oneshot::Receiver<Result<(), RegistryError>>;

    fn list() -> RedisWatchList {
        let settings = RedisSettings::from_url(&ServiceUrl::parse("redis://h").unwrap()).unwrap();
        RedisWatchList::new(Arc::new(settings), Arc::default())
    }

    fn watch(list: &mut RedisWatchList, query: &str) -> (Vec<Arc<str>>, SnapshotReceiver, ReadyReceiver) {
        let query = ServiceQuery::from_url(&ServiceUrl::parse(query).unwrap()).unwrap();
        let (sender, receiver) = SnapshotReceiver::channel();
        let (ready, result) = oneshot::channel();
        (list.add_subscriber(query, sender, ready), receiver, result)
    }

    fn hash(ports: &[u16]) -> Value {
        let entry = |port: &u16| {
            let url = format!("dubbo://10.0.0.1:{port}/a.B");
            [
                Value::BulkString(url.into_bytes()),
                Value::BulkString((port * 100).to_string().into_bytes()),
            ]
        };
        Value::Array(ports.iter().flat_map(entry).collect())
    }

    fn read(list: &mut RedisWatchList, key: &str, ports: &[u16]) {
        list.apply_reply(&key.into(), &hash(ports), 0, false).unwrap();
    }

    #[test]
    fn the_first_snapshot_has_all_categories_of_the_query() {
        let mut list = list();
        let (keys, mut receiver, mut ready) = watch(&mut list, "consumer://h/a.B?category=providers,routers");
        assert_eq!(
            keys,
            [Arc::from("/dubbo/a.B/providers"), Arc::from("/dubbo/a.B/routers")]
        );
        read(&mut list, "/dubbo/a.B/providers", &[1, 2]);
        list.notify();
        assert!(receiver.try_recv().is_none() && ready.try_recv().is_err());
        read(&mut list, "/dubbo/a.B/routers", &[]);
        list.notify();
        let first = receiver.try_recv().unwrap();
        assert_eq!(first.get(Category::Providers).unwrap().len(), 2);
        assert_eq!(first.get(Category::Routers).unwrap().len(), 0);
        assert_eq!(first.get(Category::Consumers), None);
        assert_eq!(ready.try_recv().unwrap(), Ok(()));
    }

    #[test]
    fn a_change_is_sent_to_the_watches_of_its_key() {
        let mut list = list();
        let (_, mut one, _ready) = watch(&mut list, "consumer://h/a.B");
        let (_, mut other, _ready) = watch(&mut list, "consumer://h/a.C");
        let (_, mut all, mut found) = watch(&mut list, "admin://h/*?category=*&group=*&version=*");
        list.apply_search(&[]);
        read(&mut list, "/dubbo/a.B/providers", &[]);
        read(&mut list, "/dubbo/a.C/providers", &[]);
        list.notify();
        assert!(one.try_recv().is_some() && other.try_recv().is_some() && all.try_recv().is_none());
        assert_eq!(found.try_recv().unwrap(), Ok(()));

        assert_eq!(list.key_for_channel(b"/dubbo/a.D/metadata"), None);
        let key = list.key_for_channel(b"/dubbo/a.B/providers").unwrap();
        read(&mut list, &key, &[1]);
        list.notify();
        assert_eq!(one.try_recv().unwrap().get(Category::Providers).unwrap().len(), 1);
        assert_eq!(&*all.try_recv().unwrap().interface, "a.B");
        assert!(other.try_recv().is_none());
        // An unchanged list is reported after an outage.
        list.apply_reply(&key, &hash(&[1]), 0, true).unwrap();
        list.notify();
        assert!(one.try_recv().is_some() && other.try_recv().is_none());
    }

    #[test]
    fn keys_without_a_watch_or_content_are_removed() {
        let mut list = list();
        let (_, one, _ready) = watch(&mut list, "consumer://h/a.B");
        assert!(list.key_for_channel(b"/dubbo/a.B/routers").is_none());
        let (_, all, _ready) = watch(&mut list, "admin://h/*?category=*&group=*&version=*");
        list.apply_search(&["/dubbo/a.C/providers".into(), "/dubbo/a.D/providers".into()]);
        read(&mut list, "/dubbo/a.C/providers", &[1]);
        read(&mut list, "/dubbo/a.D/providers", &[]);
        drop(one);
        list.remove_unused();
        assert_eq!(list.keys(), [Arc::from("/dubbo/a.C/providers")]);
        drop(all);
        list.remove_unused();
        assert!(list.keys().is_empty() && list.key_for_channel(b"/dubbo/a.B/providers").is_none());
    }

    #[test]
    fn a_key_that_cannot_be_read_fails_only_the_watches_of_its_interface() {
        let mut list = list();
        let (keys, _one, mut rejected) = watch(&mut list, "consumer://h/a.B");
        let (_, mut all, mut found) = watch(&mut list, "admin://h/*?category=*&group=*&version=*");
        list.apply_search(&["/dubbo/a.B/providers".into(), "/dubbo/a.C/providers".into()]);
        read(&mut list, "/dubbo/a.C/providers", &[1]);
        let error = RegistryError::new(RegistryErrorKind::Rejected, "h", "no permission");
        list.key_rejected(&keys[0], &error);
        list.notify();
        assert_eq!(rejected.try_recv().unwrap(), Err(error));
        assert_eq!(found.try_recv().unwrap(), Ok(()));
        assert_eq!(&*all.try_recv().unwrap().interface, "a.C");
    }

    #[test]
    fn a_key_expires_with_its_first_entry_independently_of_other_keys() {
        let mut list = list();
        let (keys, _receiver, _ready) = watch(&mut list, "consumer://h/a.B?category=providers,routers");
        read(&mut list, &keys[0], &[1, 3]);
        read(&mut list, &keys[1], &[2]);
        assert_eq!(list.next_expiry(), Some(100));
        assert!(list.expired_keys(100).is_empty());
        assert_eq!(list.expired_keys(101), [Arc::clone(&keys[0])]);
        list.apply_reply(&keys[0], &hash(&[3]), 101, false).unwrap();
        assert_eq!(list.next_expiry(), Some(200));
    }
}
