//! A map from names to values with a maximum size. Filters use it to keep a value per method.
//!
//! Reads take no lock. Names may come from the network, so their number and length are limited.

use std::fmt;
use std::sync::{Arc, OnceLock};

use ahash::AHashMap;
use arc_swap::ArcSwap;
use parking_lot::Mutex;

/// Maximum number of names with a value of their own. All further names share one value.
pub(crate) const MAX_NAMES: usize = 1_024;

/// Maximum length of a name in bytes. Longer names use the shared value.
const MAX_NAME_LENGTH: usize = 256;

/// Name of the shared value.
pub(crate) const OTHERS: &str = "(others)";

/// Entries are never removed. An insertion copies the map, so that reads need no lock.
pub(crate) struct BoundedMap<T> {
    by_name: ArcSwap<AHashMap<Box<str>, Arc<T>>>,
    overflow: OnceLock<Arc<T>>,
    insert_lock: Mutex<()>,
}

impl<T> BoundedMap<T> {
    pub(crate) fn new() -> BoundedMap<T> {
        BoundedMap {
            by_name: ArcSwap::default(),
            overflow: OnceLock::new(),
            insert_lock: Mutex::new(()),
        }
    }

    /// Returns the value of `name`. If there is none, creates it with `make`, which receives the name,
    /// or [`OTHERS`] for the shared value.
    pub(crate) fn get_or_insert_with(&self, name: &str, make: impl FnOnce(&str) -> T) -> Arc<T> {
        let values = self.by_name.load();
        if let Some(values) = values.get(name) {
            return Arc::clone(values);
        }
        if values.len() >= MAX_NAMES || name.len() > MAX_NAME_LENGTH || name == OTHERS {
            return Arc::clone(self.overflow.get_or_init(|| Arc::new(make(OTHERS))));
        }
        drop(values);
        self.insert(name, make)
    }

    /// Returns the value of `name` if it has one of its own.
    pub(crate) fn get(&self, name: &str) -> Option<Arc<T>> {
        self.by_name.load().get(name).cloned()
    }

    #[cold]
    fn insert(&self, name: &str, make: impl FnOnce(&str) -> T) -> Arc<T> {
        let _guard = self.insert_lock.lock();
        let values = self.by_name.load_full();
        if let Some(values) = values.get(name) {
            return Arc::clone(values);
        }
        if values.len() >= MAX_NAMES {
            return Arc::clone(self.overflow.get_or_init(|| Arc::new(make(OTHERS))));
        }
        let value = Arc::new(make(name));
        let mut grown = AHashMap::clone(&values);
        grown.insert(name.into(), Arc::clone(&value));
        self.by_name.store(Arc::new(grown));
        value
    }

    /// All names with their values.
    pub(crate) fn entries(&self) -> Vec<(Box<str>, Arc<T>)> {
        let by_name = self.by_name.load();
        let own = by_name.iter().map(|(name, value)| (name.clone(), Arc::clone(value)));
        let others = self.overflow.get().map(|others| (OTHERS.into(), Arc::clone(others)));
        own.chain(others).collect()
    }
}

impl<T> fmt::Debug for BoundedMap<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.by_name.load().keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn names_above_the_maximum_share_one_value() {
        let map = BoundedMap::new();
        let number = |name: &str| String::clone(&map.get_or_insert_with(name, |name| name.to_owned()));
        for index in 0..MAX_NAMES {
            let name = format!("m{index}");
            assert_eq!(number(&name), name);
        }
        assert_eq!(number("one more"), OTHERS);
        assert_eq!(number("another"), OTHERS);
        assert_eq!((number("m0").as_str(), number(OTHERS).as_str()), ("m0", OTHERS));
        assert_eq!(map.entries().len(), MAX_NAMES + 1);
    }

    #[test]
    fn a_long_name_uses_the_shared_value() {
        let map = BoundedMap::new();
        let long = "x".repeat(MAX_NAME_LENGTH + 1);
        assert_eq!(*map.get_or_insert_with(&long, |name| name.to_owned()), OTHERS);
    }

    #[test]
    fn concurrent_insertions_of_a_name_create_one_value() {
        let (map, made) = (BoundedMap::new(), AtomicUsize::new(0));
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for index in 0..100 {
                        map.get_or_insert_with(&format!("m{index}"), |_| made.fetch_add(1, Ordering::Relaxed));
                    }
                });
            }
        });
        assert_eq!(made.load(Ordering::Relaxed), 100);
    }
}
