//! The lists for subscribers: for each interface the instances with URLs of it. An instance is always
//! replaced as a whole. Only interfaces whose lists change are marked.
//!
//! It knows no server and no status. Instances that must not be called are not added.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_wire::eureka::AppInstanceKey;

use super::layout::ServiceEntry;
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// The URLs of all instances, by interface.
#[derive(Default)]
pub(super) struct ServiceIndex {
    /// The URLs of each instance.
    urls_by_instance: HashMap<AppInstanceKey, Arc<[ServiceEntry]>>,
    /// The instances of each interface, in an order that does not depend on the order of registration.
    instances_by_interface: BTreeMap<Arc<str>, BTreeSet<AppInstanceKey>>,
    /// Interfaces whose lists have changed since the last notification.
    changed: BTreeSet<Arc<str>>,
    /// Invalid entries as of the last count.
    skipped: SkippedEntries,
}

impl ServiceIndex {
    /// Sets the URLs of an instance; none if it is gone or must not be called.
    pub(super) fn set_instance(&mut self, id: &AppInstanceKey, urls: Arc<[ServiceEntry]>) {
        let before = match urls.is_empty() {
            true => self.urls_by_instance.remove(id),
            false => self.urls_by_instance.insert(id.clone(), Arc::clone(&urls)),
        };
        let before = before.unwrap_or_default();
        if before == urls {
            return;
        }
        let (old, new): (HashSet<_>, HashSet<_>) = (before.iter().collect(), urls.iter().collect());
        let changed = old.symmetric_difference(&new).map(|entry| Arc::clone(&entry.interface));
        self.changed.extend(changed);
        for entry in &*before {
            if let Some(instances) = self.instances_by_interface.get_mut(&entry.interface) {
                instances.remove(id);
                if instances.is_empty() {
                    self.instances_by_interface.remove(&entry.interface);
                }
            }
        }
        for entry in &*urls {
            let instances = self
                .instances_by_interface
                .entry(Arc::clone(&entry.interface))
                .or_default();
            instances.insert(id.clone());
        }
    }

    /// Sets the invalid entries. They are part of every snapshot, so a change marks all interfaces.
    pub(super) fn set_skipped(&mut self, skipped: SkippedEntries) {
        if self.skipped != skipped {
            self.skipped = skipped;
            self.changed.extend(self.instances_by_interface.keys().cloned());
        }
    }

    /// Returns the interfaces whose lists have changed since the last call.
    pub(super) fn take_changed(&mut self) -> BTreeSet<Arc<str>> {
        std::mem::take(&mut self.changed)
    }

    /// The lists of a query: of its interface, or of all interfaces.
    pub(super) fn snapshots(&self, query: &ServiceQuery) -> Vec<ServiceSnapshot> {
        match query.any_interface() {
            true => self
                .instances_by_interface
                .keys()
                .map(|interface| self.snapshot(interface, query))
                .collect(),
            false => vec![self.snapshot(query.interface(), query)],
        }
    }

    /// The lists of one interface.
    pub(super) fn snapshot(&self, interface: &Arc<str>, query: &ServiceQuery) -> ServiceSnapshot {
        let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
        let instances = self.instances_by_interface.get(interface);
        for category in query.categories() {
            // Two instances may have the same URL while one takes over from the other.
            let mut seen = HashSet::new();
            let all = instances
                .into_iter()
                .flatten()
                .filter_map(|id| self.urls_by_instance.get(id));
            let urls: Arc<[ServiceUrl]> = all
                .flat_map(|urls| urls.iter())
                .filter(|entry| entry.interface == *interface && entry.category == *category)
                .filter(|entry| seen.insert(&entry.url))
                .map(|entry| entry.url.clone())
                .collect();
            snapshot.set(*category, urls);
        }
        snapshot.skipped = self.skipped.clone();
        snapshot
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Category;

    use super::super::layout::service_entry;
    use super::*;

    fn id(id: &str) -> AppInstanceKey {
        AppInstanceKey {
            app: "A".into(),
            id: id.into(),
        }
    }

    fn urls(texts: &[&str]) -> Arc<[ServiceEntry]> {
        let parsed = texts.iter().map(|text| ServiceUrl::parse(text).unwrap());
        parsed.map(|url| service_entry(url).unwrap()).collect()
    }

    fn ports(index: &ServiceIndex, query: &str) -> Vec<u16> {
        let query = ServiceQuery::from_url(&ServiceUrl::parse(query).unwrap()).unwrap();
        let snapshots = index.snapshots(&query);
        let providers = snapshots
            .iter()
            .flat_map(|snapshot| snapshot.get(Category::Providers).unwrap().iter());
        providers.filter_map(ServiceUrl::port).collect()
    }

    fn changed(index: &mut ServiceIndex) -> Vec<String> {
        index
            .take_changed()
            .iter()
            .map(|interface| interface.to_string())
            .collect()
    }

    #[test]
    fn only_changed_interfaces_are_marked() {
        let mut index = ServiceIndex::default();
        index.set_instance(&id("1"), urls(&["dubbo://h:1/a", "dubbo://h:1/b"]));
        index.set_instance(&id("2"), urls(&["dubbo://h:2/b", "dubbo://h:2/b?group=g"]));
        assert_eq!(changed(&mut index), ["a", "b"]);
        assert_eq!(ports(&index, "consumer://h/b"), [1, 2, 2]);
        index.set_instance(&id("2"), urls(&["dubbo://h:2/b", "dubbo://h:2/b?group=g"]));
        assert_eq!(changed(&mut index), Vec::<String>::new());
        index.set_instance(&id("1"), urls(&["dubbo://h:1/a"]));
        assert_eq!(changed(&mut index), ["b"]);
        index.set_instance(&id("2"), urls(&[]));
        assert_eq!(changed(&mut index), ["b"]);
        assert_eq!(ports(&index, "consumer://h/*"), [1]);
        assert_eq!(ports(&index, "consumer://h/b"), [] as [u16; 0]);
    }

    #[test]
    fn a_url_of_two_instances_is_listed_once() {
        let mut index = ServiceIndex::default();
        index.set_instance(&id("1"), urls(&["dubbo://h:1/a"]));
        index.set_instance(&id("2"), urls(&["dubbo://h:1/a"]));
        assert_eq!(ports(&index, "consumer://h/a"), [1]);
        index.set_instance(&id("1"), urls(&[]));
        assert_eq!(ports(&index, "consumer://h/a"), [1]);
    }

    #[test]
    fn a_change_of_skipped_entries_marks_all_interfaces_once() {
        let mut index = ServiceIndex::default();
        index.set_instance(&id("1"), urls(&["dubbo://h:1/a"]));
        index.take_changed();
        let mut skipped = SkippedEntries::default();
        skipped.add(|| "broken".into());
        index.set_skipped(skipped.clone());
        assert_eq!(changed(&mut index), ["a"]);
        index.set_skipped(skipped);
        assert_eq!(changed(&mut index), Vec::<String>::new());
    }
}
