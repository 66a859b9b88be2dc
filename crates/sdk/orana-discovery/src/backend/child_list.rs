//! The children of one category, updated by complete lists and by single changes.
//!
//! A change is idempotent: for each name only the last change counts. So changes can be applied to a
//! list that already contains some of them; the module documentation of `zookeeper` explains why this is
//! correct. Names are not stored, because they need as much memory as the URLs. A child is found by a
//! keyed 128-bit hash of its name.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use indexmap::IndexMap;
use orana_core::registry::EMPTY_PROTOCOL;
use orana_core::{ServiceUrl, UrlPool};

use crate::snapshot::SkippedEntries;

/// The children of a category, in the order of their first appearance.
pub(super) struct ChildList {
    /// The URL of each child; `None` if it is invalid.
    children: IndexMap<NameHash, Option<ServiceUrl>>,
    /// Why the invalid children are invalid. There are few, so the reasons are not stored with the URLs.
    invalid: BTreeMap<NameHash, Arc<str>>,
    hashers: [RandomState; 2],
    /// Shares common parts of the URLs.
    pool: Arc<UrlPool>,
    /// The result of the last [`ChildList::urls`]; reset by every change.
    urls: Option<Arc<[ServiceUrl]>>,
}

/// A change reported by a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChildChange<'a> {
    /// The child exists now.
    Added(&'a str),
    /// The child no longer exists.
    Removed(&'a str),
    /// The category node and all its children no longer exist.
    ParentRemoved,
}

/// Not `u128`, because its alignment would enlarge each entry.
type NameHash = [u64; 2];

impl ChildList {
    /// An empty list.
    pub(super) fn new(pool: Arc<UrlPool>) -> ChildList {
        ChildList {
            children: IndexMap::new(),
            invalid: BTreeMap::new(),
            hashers: [RandomState::new(), RandomState::new()],
            pool,
            urls: None,
        }
    }

    /// The number of children, including invalid ones.
    pub(super) fn len(&self) -> usize {
        self.children.len()
    }

    /// Replaces the list. Known children keep their position and URL, new ones are appended. Returns
    /// whether the list has changed.
    pub(super) fn replace_all<'n>(&mut self, names: impl IntoIterator<Item = &'n str>) -> bool {
        let mut changed = false;
        let mut named = HashSet::new();
        for name in names {
            let hash = self.hash(name);
            named.insert(hash);
            changed |= self.insert(hash, name);
        }
        let before = self.children.len();
        self.children.retain(|hash, _| named.contains(hash));
        self.invalid.retain(|hash, _| named.contains(hash));
        changed |= self.children.len() != before;
        // Doubling leaves spare capacity that a list of providers seldom needs.
        self.children.shrink_to_fit();
        self.invalidate_if(changed)
    }

    /// Applies a change. Returns whether the list has changed.
    pub(super) fn apply(&mut self, change: ChildChange<'_>) -> bool {
        let changed = match change {
            ChildChange::Added(name) => self.insert(self.hash(name), name),
            ChildChange::Removed(name) => {
                let hash = self.hash(name);
                self.invalid.remove(&hash);
                self.children.shift_remove(&hash).is_some()
            }
            ChildChange::ParentRemoved => {
                let held = !self.children.is_empty();
                self.children.clear();
                self.invalid.clear();
                held
            }
        };
        self.invalidate_if(changed)
    }

    /// The URLs, without duplicates.
    pub(super) fn urls(&mut self) -> Arc<[ServiceUrl]> {
        if let Some(urls) = &self.urls {
            return Arc::clone(urls);
        }
        // One URL can exist under two differently escaped names.
        let mut seen = HashSet::with_capacity(self.children.len());
        let urls: Arc<[ServiceUrl]> = self
            .children
            .values()
            .flatten()
            .filter(|url| seen.insert(*url))
            .cloned()
            .collect();
        self.urls = Some(Arc::clone(&urls));
        urls
    }

    /// Adds the invalid children to `skipped`. `path` returns the path of this category.
    pub(super) fn add_skipped(&self, skipped: &mut SkippedEntries, path: impl FnOnce() -> String) {
        if skipped.first.is_none()
            && let Some((hash, _)) = self.children.iter().find(|(_, url)| url.is_none())
            && let Some(reason) = self.invalid.get(hash)
        {
            skipped.first = Some(format!("{}: {reason}", path()).into());
        }
        skipped.count += self.invalid.len();
    }

    fn insert(&mut self, hash: NameHash, name: &str) -> bool {
        if self.children.contains_key(&hash) {
            return false;
        }
        let url = parse_child(name, &self.pool).map_err(|reason| self.invalid.insert(hash, reason.into()));
        self.children.insert(hash, url.ok()).is_none()
    }

    fn invalidate_if(&mut self, changed: bool) -> bool {
        if changed {
            self.urls = None;
        }
        changed
    }

    fn hash(&self, name: &str) -> NameHash {
        self.hashers.each_ref().map(|hasher| hasher.hash_one(name))
    }
}

/// Parses the name of a node as a URL. The error contains the beginning of the name and the reason.
fn parse_child(name: &str, pool: &UrlPool) -> Result<ServiceUrl, String> {
    let invalid_name = |reason: &dyn std::fmt::Display| {
        let end = name.char_indices().nth(80).map_or(name.len(), |(at, _)| at);
        let shown = name.get(..end).unwrap_or(name);
        format!("`{shown}{}`: {reason}", if end < name.len() { "…" } else { "" })
    };
    let url = pool.from_node_name(name).map_err(|error| invalid_name(&error))?;
    match url.protocol() {
        None => Err(invalid_name(&"no protocol")),
        // `empty://` clears a list in a notification. As a registered URL it can only be a mistake.
        Some(EMPTY_PROTOCOL) => Err(invalid_name(&"`empty://` urls cannot be registered")),
        Some(_) => Ok(url),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use orana_core::percent;
    use proptest::prelude::*;

    use super::*;

    fn name(port: u16) -> String {
        percent::encode(&format!("dubbo://10.0.0.1:{port}/com.a.B?side=provider")).into_owned()
    }

    fn ports(list: &mut ChildList) -> Vec<u16> {
        list.urls().iter().filter_map(ServiceUrl::port).collect()
    }

    #[test]
    fn known_children_keep_their_position_and_url_when_the_list_is_replaced() {
        let mut list = ChildList::new(Arc::default());
        let [a, b, c, d] = [1, 2, 3, 4].map(name);
        assert!(list.replace_all([&*a, &*b, &*c]));
        let first = list.urls();
        assert!(list.replace_all([&*d, &*c, &*a]));
        assert_eq!(ports(&mut list), [1, 3, 4]);
        assert!(!list.replace_all([&*a, &*c, &*d]), "a different order is no change");
        let after = list.urls();
        assert_eq!(after[0], first[0]);
        assert!(Arc::ptr_eq(&after, &list.urls()), "an unchanged list is not rebuilt");
    }

    #[test]
    fn a_url_with_two_differently_escaped_nodes_is_listed_once_until_both_are_gone() {
        let mut list = ChildList::new(Arc::default());
        let java = "dubbo%3A%2F%2Fh%3A1%2Fi%3Fmethods%3D*";
        let go = "dubbo%3A%2F%2Fh%3A1%2Fi%3Fmethods%3D%2A";
        list.replace_all([java, go]);
        assert_eq!(ports(&mut list), [1]);
        list.apply(ChildChange::Removed(java));
        assert_eq!(ports(&mut list), [1]);
        list.apply(ChildChange::Removed(go));
        assert_eq!(ports(&mut list), [0u16; 0]);
    }

    #[test]
    fn invalid_children_are_skipped_and_counted_with_a_reason() {
        let mut list = ChildList::new(Arc::default());
        let long = "x".repeat(1024 * 1024);
        let good = name(1);
        list.replace_all([
            "config",
            "dubbo%3A%2F%2Fh%zz",
            "empty%3A%2F%2Fh%2Fi",
            &*long,
            "",
            &*good,
        ]);
        assert_eq!(ports(&mut list), [1]);
        let skipped = |list: &ChildList| {
            let mut skipped = SkippedEntries::default();
            list.add_skipped(&mut skipped, || "/i".into());
            skipped
        };
        assert_eq!(skipped(&list).count, 5);
        assert_eq!(skipped(&list).first.as_deref(), Some("/i: `config`: no protocol"));
        list.replace_all([&*long]);
        let reason = skipped(&list).first.unwrap();
        assert!(reason.len() < 400 && reason.contains("1048576"), "{reason}");
    }

    #[test]
    fn removing_the_category_node_removes_all_children() {
        let mut list = ChildList::new(Arc::default());
        list.replace_all([&*name(1)]);
        assert!(list.apply(ChildChange::ParentRemoved));
        assert!(!list.apply(ChildChange::ParentRemoved));
        assert_eq!(list.len(), 0);
    }

    proptest! {
        /// The property described in the module documentation: the watch is set before the list is read.
        /// The list may contain any part of the changes since then. Applying all of them in order gives
        /// the correct state.
        #[test]
        fn applying_all_changes_since_the_watch_was_set_to_any_later_list_gives_the_correct_state(
            before in proptest::collection::btree_set(1u16..12, 0..12),
            steps in proptest::collection::vec((1u16..12, any::<bool>()), 0..40),
            read_after in any::<prop::sample::Index>(),
        ) {
            // A watch reports only effective changes.
            let mut truth = before.clone();
            let mut reported = Vec::new();
            let mut states = vec![truth.clone()];
            for (port, comes) in steps {
                if if comes { truth.insert(port) } else { truth.remove(&port) } {
                    reported.push((port, comes));
                    states.push(truth.clone());
                }
            }
            let read = &states[read_after.index(states.len())];
            let mut list = ChildList::new(Arc::default());
            let names: Vec<_> = read.iter().map(|port| name(*port)).collect();
            list.replace_all(names.iter().map(String::as_str));
            for (port, comes) in reported {
                let name = name(port);
                list.apply(if comes { ChildChange::Added(&name) } else { ChildChange::Removed(&name) });
            }
            prop_assert_eq!(ports(&mut list).into_iter().collect::<BTreeSet<_>>(), truth);
        }
    }
}
