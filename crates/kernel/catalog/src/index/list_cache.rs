//! Encoded lists, which many clients read. The cache has a bounded size and keeps the lists that are read most.

use bytes::Bytes;
use orana_member::panic_policy::RwLock;
use quick_cache::unsync::Cache;
use quick_cache::{Equivalent, Weighter};

use super::Listing;
use crate::Catalog;

/// The memory of an entry besides its key and its list.
const ENTRY_BYTES: usize = 128;

pub(crate) struct ListCache(RwLock<Cache<ListKey, CachedList, BySize>>);

#[derive(Hash, PartialEq, Eq)]
struct ListKey(String);

struct CachedList {
    /// A newer list replaces an older one, so that a service that changes often does not fill the cache.
    serial: u64,
    bytes: Bytes,
}

#[derive(Clone)]
struct BySize;

impl Weighter<ListKey, CachedList> for BySize {
    fn weight(&self, key: &ListKey, list: &CachedList) -> u64 {
        (ENTRY_BYTES + key.0.len() + list.bytes.len()) as u64
    }
}

impl Equivalent<ListKey> for str {
    fn equivalent(&self, key: &ListKey) -> bool {
        *self == key.0
    }
}

impl ListCache {
    pub(crate) fn new(max_bytes: usize) -> ListCache {
        ListCache(RwLock::new(Cache::with_weighter(max_bytes as u64, BySize)))
    }

    fn get(&self, key: &str, serial: u64) -> Option<Bytes> {
        let lists = self.0.read();
        let list = lists.get(key).filter(|list| list.serial == serial)?;
        Some(list.bytes.clone())
    }

    fn get_or_encode(&self, key: &str, serial: u64, encode: impl FnOnce() -> Vec<u8>) -> Bytes {
        if let Some(bytes) = self.get(key, serial) {
            return bytes;
        }
        // Without spare capacity, which the cache would not count.
        let bytes = Bytes::from(encode().into_boxed_slice());
        let list = CachedList {
            serial,
            bytes: bytes.clone(),
        };
        self.0.write().insert(ListKey(key.to_owned()), list);
        bytes
    }
}

impl Catalog {
    /// An encoding of a listing. `encode` is called unless the cache has it. `format` names the protocol and all
    /// else that the encoding depends on.
    pub fn encoded(&self, listing: &Listing, format: &str, encode: impl FnOnce() -> Vec<u8>) -> Bytes {
        self.lists
            .get_or_encode(&key_of(listing, format), listing.serial, encode)
    }

    /// The result of an earlier [`Catalog::encoded`], if the cache still has it.
    pub fn cached(&self, listing: &Listing, format: &str) -> Option<Bytes> {
        self.lists.get(&key_of(listing, format), listing.serial)
    }

    /// As [`Catalog::encoded`], for a document that is not made from one listing. `serial` differs whenever the document does.
    pub fn encoded_document(&self, name: &str, serial: u64, encode: impl FnOnce() -> Vec<u8>) -> Bytes {
        self.lists.get_or_encode(name, serial, encode)
    }

    /// The result of an earlier [`Catalog::encoded_document`], if the cache still has it.
    pub fn cached_document(&self, name: &str, serial: u64) -> Option<Bytes> {
        self.lists.get(name, serial)
    }
}

fn key_of(listing: &Listing, format: &str) -> String {
    let directory = &listing.directory;
    [directory.namespace.as_str(), &directory.path, "\0", format].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_encoded_once_for_each_change_and_the_size_is_bounded() {
        let cache = ListCache::new(100_000);
        assert_eq!(cache.get_or_encode("shop", 1, || b"a".to_vec()), "a");
        assert_eq!(cache.get_or_encode("shop", 1, || b"b".to_vec()), "a");
        assert_eq!(cache.get_or_encode("shop", 2, || b"c".to_vec()), "c");
        for service in 0..1000 {
            cache.get_or_encode(&service.to_string(), 1, || vec![0; 1000]);
        }
        assert_eq!(cache.get_or_encode("large", 1, || vec![0; 200_000]).len(), 200_000);
        assert!(cache.0.read().weight() <= 100_000);
    }
}
