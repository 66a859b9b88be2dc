//! The result of reading one service from a registry: a complete list for each category.

use std::sync::Arc;

use orana_core::{Category, ServiceUrl};

use crate::error::RegistryError;

/// The lists of one interface, as read from a registry.
///
/// Each list is complete: a missing URL is not registered. An empty list means that the category is
/// known to be empty. A missing category means that the snapshot says nothing about it, and the previous
/// list stays valid.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceSnapshot {
    /// The interface, never `*`.
    pub interface: Arc<str>,
    /// Categories with their complete lists, without duplicates, in the order of the registry.
    pub categories: Vec<(Category, Arc<[ServiceUrl]>)>,
    /// Invalid entries of the registry.
    #[doc(hidden)]
    pub skipped: SkippedEntries,
    /// Why the client may not read the service. The snapshot has no lists then. Only a lookup of `*` sets
    /// this, every other request fails.
    #[doc(hidden)]
    pub rejected: Option<RegistryError>,
    /// The source of the lists.
    #[doc(hidden)]
    pub origin: SnapshotOrigin,
    /// Whether the registry may have lost data since the last snapshot, although neither connection nor
    /// session ended. Missing providers may be alive and register again.
    #[doc(hidden)]
    pub data_lost: bool,
}

/// Entries of a registry that are no valid URLs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SkippedEntries {
    /// The number of invalid entries.
    pub count: usize,
    /// The location of the first one, and why it is invalid.
    pub first: Option<Arc<str>>,
    /// Whether the first attempt to read the metadata of an instance is still running, so that more providers may follow.
    pub is_being_read: bool,
}

/// The source of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SnapshotOrigin {
    /// The registry.
    Registry,
    /// The cache file.
    Disk,
}

impl ServiceSnapshot {
    /// A snapshot of `interface` without lists.
    pub fn new(interface: impl Into<Arc<str>>) -> ServiceSnapshot {
        ServiceSnapshot {
            interface: interface.into(),
            categories: Vec::new(),
            skipped: SkippedEntries::default(),
            rejected: None,
            origin: SnapshotOrigin::Registry,
            data_lost: false,
        }
    }

    /// Adds the complete list of a category.
    pub fn with(mut self, category: Category, urls: impl Into<Arc<[ServiceUrl]>>) -> ServiceSnapshot {
        self.set(category, urls.into());
        self
    }

    /// Replaces the list of a category.
    pub fn set(&mut self, category: Category, urls: Arc<[ServiceUrl]>) {
        match self.categories.iter_mut().find(|(known, _)| *known == category) {
            Some((_, list)) => *list = urls,
            None => self.categories.push((category, urls)),
        }
    }

    /// The list of a category; `None` if the snapshot says nothing about it.
    pub fn get(&self, category: Category) -> Option<&Arc<[ServiceUrl]>> {
        let (_, list) = self.categories.iter().find(|(known, _)| *known == category)?;
        Some(list)
    }

    /// Applies a later snapshot of the same interface. Only the categories that it contains are
    /// replaced.
    pub fn merge(&mut self, later: ServiceSnapshot) {
        for (category, urls) in later.categories {
            self.set(category, urls);
        }
        self.skipped = later.skipped;
        self.rejected = later.rejected;
        self.origin = later.origin;
        self.data_lost |= later.data_lost;
    }
}

impl SkippedEntries {
    /// Counts an invalid entry. `reason` is called only for the first one.
    pub fn add(&mut self, reason: impl FnOnce() -> String) {
        if self.count == 0 {
            self.first = Some(reason().into());
        }
        self.count += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(texts: &[&str]) -> Arc<[ServiceUrl]> {
        texts.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect()
    }

    #[test]
    fn a_later_snapshot_replaces_only_the_categories_that_it_contains() {
        let mut known = ServiceSnapshot::new("com.a.B")
            .with(Category::Providers, list(&["dubbo://a:1/com.a.B"]))
            .with(Category::Routers, list(&[]));
        known.merge(ServiceSnapshot::new("com.a.B").with(Category::Providers, list(&[])));
        assert_eq!(known.get(Category::Providers), Some(&list(&[])));
        assert_eq!(known.get(Category::Routers), Some(&list(&[])));
        assert_eq!(known.get(Category::Configurators), None);
    }
}
