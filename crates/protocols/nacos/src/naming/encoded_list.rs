//! The JSON of a service as one client gets it: the part that all readers share, and an end with the time of this reading.
//!
//! Clients ignore a list whose `lastRefTime` is lower than that of their previous one, which another member may have
//! sent. So that field must be the time of the reading, and not that of the last change.

use std::sync::Arc;

use bytes::Bytes;
use memchr::memmem;
use orana_catalog::{Catalog, Listing};
use orana_core::Timestamp;
use orana_transport::gzip;
use xxhash_rust::xxh3::xxh3_64;

const TIME_FIELD: &[u8] = br#""lastRefTime":"#;

/// One reading of a service, as the JSON object `ServiceInfo`.
#[derive(Clone)]
pub(crate) struct EncodedList {
    catalog: Arc<Catalog>,
    /// Identifies service and filter in the catalog's cache.
    cache_name: String,
    /// The [`Listing::serial`] that it was made from.
    pub(crate) serial: u64,
    /// The whole list with the time 0.
    timeless: Bytes,
    content_hash: u64,
    /// The shared part, once it is compressed.
    deflated: Option<Bytes>,
    /// The position of the time in `timeless`.
    time_at: usize,
    /// The time, and the fields after it.
    end: Vec<u8>,
}

impl EncodedList {
    /// What the catalog caches of a list with the time 0: the JSON, and then its hash.
    pub(super) fn cache_entry(mut timeless: Vec<u8>) -> Vec<u8> {
        timeless.extend(xxh3_64(&timeless).to_le_bytes());
        timeless
    }

    /// `cached` is the [`EncodedList::cache_entry`] of `listing` in this `format`.
    pub(super) fn new(catalog: Arc<Catalog>, listing: &Listing, format: &str, cached: &Bytes, time: Timestamp) -> Self {
        let directory = &listing.directory;
        let (timeless, hash) = cached.split_last_chunk().unwrap_or((&[], &[0; _]));
        let (time_at, end) = split_at_time(timeless, time);
        EncodedList {
            catalog,
            cache_name: ["deflated ", &directory.namespace, &directory.path, "\0", format].concat(),
            serial: listing.serial,
            timeless: cached.slice_ref(timeless),
            content_hash: u64::from_le_bytes(*hash),
            deflated: None,
            time_at,
            end,
        }
    }

    /// Compresses the instances now, so that [`EncodedList::gzip_between`] is cheap. Blocks.
    pub(super) fn compress(&mut self) {
        self.deflated = Some(self.deflated());
    }

    /// As [`EncodedList::compress`], if the cache has the result. Returns whether it has.
    pub(super) fn find_compressed(&mut self) -> bool {
        self.deflated = self.catalog.cached_document(&self.cache_name, self.content_hash);
        self.deflated.is_some()
    }

    /// The instances are compressed once for each content.
    fn deflated(&self) -> Bytes {
        let deflate = || gzip::deflate_part(self.parts()[0]);
        let cached = || {
            self.catalog
                .encoded_document(&self.cache_name, self.content_hash, deflate)
        };
        self.deflated.clone().unwrap_or_else(cached)
    }

    pub(crate) fn len(&self) -> usize {
        self.time_at + self.end.len()
    }

    /// The JSON in two parts, of which the first is shared.
    pub(crate) fn parts(&self) -> [&[u8]; 2] {
        [self.timeless.get(..self.time_at).unwrap_or_default(), &self.end]
    }

    pub(crate) fn to_bytes(&self) -> Bytes {
        self.parts().concat().into()
    }

    /// Equal for two readings that differ only in their time.
    pub(crate) fn content_hash(&self) -> u64 {
        self.content_hash
    }

    /// Within a text of the list, the quotes would be escaped.
    pub(crate) fn has_no_hosts(&self) -> bool {
        memmem::find(&self.timeless, br#""hosts":[]"#).is_some()
    }

    /// The JSON between `head` and `tail`, in the format gzip.
    pub(crate) fn gzip_between(&self, head: &[u8], tail: &[u8]) -> Vec<u8> {
        let [shared, end] = self.parts();
        gzip::join(head, shared, &self.deflated(), &[end, tail].concat())
    }
}

/// Returns the position of the time 0 in a list, and the rest of the list with `time` in its place.
fn split_at_time(list: &[u8], time: Timestamp) -> (usize, Vec<u8>) {
    // From the end, because the metadata of an instance can have the same key.
    let position = memmem::rfind(list, TIME_FIELD).map_or(0, |field| field + TIME_FIELD.len());
    match list.get(position..) {
        Some([b'0', rest @ ..]) => (position, [time.to_string().as_bytes(), rest].concat()),
        _ => (list.len(), Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_time_of_the_list_is_set_and_not_a_metadata_entry_with_its_name() {
        let list = br#"{"hosts":[{"metadata":{"lastRefTime":"0"}}],"lastRefTime":0,"valid":true}"#;
        let (position, end) = split_at_time(list, Timestamp::from_secs(7));
        let expected = br#"{"hosts":[{"metadata":{"lastRefTime":"0"}}],"lastRefTime":7000,"valid":true}"#;
        assert_eq!([&list[..position], &end].concat(), expected);
    }
}
