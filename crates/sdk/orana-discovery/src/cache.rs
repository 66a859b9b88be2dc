//! The cache file with the last known lists. The format is that of Dubbo.

mod disk;
mod file;
pub mod properties;

pub(crate) use disk::DiskCache;
pub use file::{CacheError, CacheFile, CachedLists};

use orana_core::{ServiceUrl, UrlPool};

use crate::snapshot::SkippedEntries;

/// Parses the URLs in the value of one entry. Returns the valid URLs and counts the invalid ones.
pub fn urls_of_entry(key: &str, value: &str) -> (Vec<ServiceUrl>, SkippedEntries) {
    let mut skipped = SkippedEntries::default();
    let urls = file::parse_urls(key, value, &UrlPool::new(), &mut skipped);
    (urls, skipped)
}
