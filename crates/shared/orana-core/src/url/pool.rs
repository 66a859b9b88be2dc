//! Interns the parts that URLs have in common.
//!
//! Invariant: all live URLs from one pool with equal shared parts point to the same [`SharedUrlParts`]. A
//! hundred providers of one interface then need the memory of one URL plus a hundred addresses.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use hashbrown::HashTable;

use super::shared_parts::SharedUrlParts;
use super::{NormalizedParts, ServiceUrl, UrlError, parse};

/// An interning pool for URLs. Pools are independent, and URLs may outlive their pool.
#[derive(Default)]
pub struct UrlPool {
    shared: Mutex<SharedPartsTable>,
}

#[derive(Default)]
struct SharedPartsTable {
    table: HashTable<Arc<SharedUrlParts>>,
    /// Table size at which unused entries are removed.
    sweep_at: usize,
}

impl UrlPool {
    /// An empty pool.
    pub fn new() -> UrlPool {
        UrlPool::default()
    }

    /// [`ServiceUrl::parse`] with interning.
    pub fn parse(&self, text: &str) -> Result<ServiceUrl, UrlError> {
        Ok(self.build(&parse::parse_parts(text)?))
    }

    /// [`ServiceUrl::from_node_name`] with interning.
    pub fn from_node_name(&self, name: &str) -> Result<ServiceUrl, UrlError> {
        self.parse(&parse::decode_node_name(name)?)
    }

    /// Returns an equal URL that uses the shared parts of this pool.
    pub fn intern(&self, url: &ServiceUrl) -> ServiceUrl {
        let current = &url.0.shared;
        let is_current = |shared: &Arc<SharedUrlParts>| Arc::ptr_eq(shared, current);
        // Most URLs come from this pool and need no conversion.
        if self.lock().table.find(current.digest, is_current).is_some() {
            return url.clone();
        }
        let parts = url.parts();
        let shared = self.find_or_insert(current.digest, &parts, || Arc::clone(&url.0.shared));
        if Arc::ptr_eq(&shared, &url.0.shared) {
            return url.clone();
        }
        ServiceUrl::with_shared_parts(shared, &parts)
    }

    /// The number of interned entries, including unused ones that are not removed yet.
    pub fn shared_parts_count(&self) -> usize {
        self.lock().table.len()
    }

    fn build(&self, parts: &NormalizedParts<'_>) -> ServiceUrl {
        let shared = self.find_or_insert(SharedUrlParts::digest_of(parts), parts, || {
            Arc::new(SharedUrlParts::new(parts))
        });
        ServiceUrl::with_shared_parts(shared, parts)
    }

    fn find_or_insert(
        &self,
        digest: u64,
        parts: &NormalizedParts<'_>,
        new: impl FnOnce() -> Arc<SharedUrlParts>,
    ) -> Arc<SharedUrlParts> {
        let mut table = self.lock();
        if let Some(shared) = table.table.find(digest, |shared| shared.matches(parts)) {
            return Arc::clone(shared);
        }
        let shared = new();
        table.insert(Arc::clone(&shared));
        shared
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, SharedPartsTable> {
        // The table stays consistent if a thread panics, because its entries are immutable.
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SharedPartsTable {
    /// Number of unused entries tolerated before a sweep.
    const SWEEP_MARGIN: usize = 64;

    fn insert(&mut self, shared: Arc<SharedUrlParts>) {
        if self.table.len() >= self.sweep_at {
            self.table.retain(|shared| Arc::strong_count(shared) > 1);
            self.sweep_at = 2 * self.table.len() + SharedPartsTable::SWEEP_MARGIN;
            self.table.shrink_to(self.sweep_at, |shared| shared.digest);
        }
        self.table.insert_unique(shared.digest, shared, |shared| shared.digest);
    }
}

impl fmt::Debug for UrlPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UrlPool")
            .field("entries", &self.shared_parts_count())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn urls_that_differ_only_in_instance_values_share_the_other_parts() {
        let pool = UrlPool::new();
        let one = pool.parse("dubbo://h1:1/i?a=1&pid=7&timestamp=2").unwrap();
        let two = pool.parse("dubbo://h2:2/i?a=1&pid=8&timestamp=3").unwrap();
        assert!(Arc::ptr_eq(&one.0.shared, &two.0.shared));
        assert_ne!(one, two);
        assert_eq!(two.full_text(), "dubbo://h2:2/i?a=1&pid=8&timestamp=3");
        let other = pool.parse("dubbo://h1:1/i?a=2&pid=7&timestamp=2").unwrap();
        assert_eq!(pool.shared_parts_count(), 2);
        assert_ne!(one, other);
    }

    #[test]
    fn an_interned_url_equals_the_original() {
        let pool = UrlPool::new();
        let foreign = ServiceUrl::parse("dubbo://h:1/i?a=1").unwrap();
        let interned = pool.intern(&foreign);
        let other = pool.intern(&ServiceUrl::parse("dubbo://g:1/i?a=1").unwrap());
        assert_eq!(interned, foreign);
        assert!(Arc::ptr_eq(&interned.0.shared, &other.0.shared));
        assert!(
            Arc::ptr_eq(&pool.intern(&interned).0, &interned.0),
            "it is interned already"
        );
    }

    #[test]
    fn a_pool_rejects_invalid_urls() {
        let pool = UrlPool::new();
        assert_eq!(pool.parse("").unwrap_err(), UrlError::Empty);
        assert!(pool.from_node_name("a%").is_err());
        assert_eq!(pool.shared_parts_count(), 0);
    }

    proptest! {
        #[test]
        fn interning_does_not_change_urls(
            texts in proptest::collection::vec("[ab]://[gh](:1)?/i?\\?(a=[12])?&(timestamp=[12]?)?&(pid=[12])?", 0..20)
        ) {
            let pool = UrlPool::new();
            let alone: Vec<_> = texts.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect();
            let pooled: Vec<_> = texts.iter().map(|text| pool.parse(text).unwrap()).collect();
            prop_assert_eq!(&alone, &pooled);
            for (one, two) in alone.iter().flat_map(|one| pooled.iter().map(move |two| (one, two))) {
                prop_assert_eq!(one == two, one.full_text() == two.full_text());
                let same = one.0.shared.matches(&two.parts());
                prop_assert_eq!(same, one.0.shared == two.0.shared);
            }
            let distinct: HashSet<_> = alone.iter().chain(&pooled).collect();
            let texts: HashSet<_> = alone.iter().map(ServiceUrl::full_text).collect();
            prop_assert_eq!(distinct.len(), texts.len());
        }
    }
}
