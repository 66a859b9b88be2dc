//! Groups the URLs of a registry by interface and category. Pure functions without I/O.
//!
//! Registries push in two ways. Some push everything that a subscriber asked for, so a missing URL is
//! not registered. Others push one category at a time, or an `empty://` URL for an empty one, so a
//! missing category has not changed. The listed URLs are valid in both cases. A missing category counts
//! as empty if it was empty before; otherwise the subscription sends a `lookup`, whose response is
//! always complete.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use orana_core::{Category, ServiceUrl};

use super::registry_service::DecodedUrls;
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// What a callback says about one interface.
#[derive(Debug, Default, PartialEq)]
pub(super) struct PushedLists {
    /// The lists by category. A category with an empty list was reported as empty.
    pub(super) lists: BTreeMap<Category, Vec<ServiceUrl>>,
    /// Invalid entries.
    pub(super) skipped: SkippedEntries,
}

/// Converts the response of a `lookup` into snapshots: exactly one, unless `query` asks for all
/// interfaces.
pub(super) fn lookup_snapshots(query: &ServiceQuery, listed: DecodedUrls) -> Vec<ServiceSnapshot> {
    let DecodedUrls { urls, mut skipped } = listed;
    let urls = deduplicate(urls);
    let mut interfaces: BTreeMap<Arc<str>, BTreeMap<Category, Vec<ServiceUrl>>> = BTreeMap::new();
    if !query.any_interface() {
        interfaces.insert(Arc::clone(query.interface()), BTreeMap::new());
    }
    for url in urls {
        if let Some((interface, category)) = classify(query, &url, &mut skipped) {
            let lists = match interfaces.get_mut(interface) {
                Some(lists) => lists,
                None => interfaces.entry(interface.into()).or_default(),
            };
            lists.entry(category).or_default().push(url);
        }
    }
    let mut snapshots: Vec<ServiceSnapshot> = interfaces
        .into_iter()
        .map(|(interface, mut lists)| {
            let snapshot = ServiceSnapshot::new(interface);
            query.categories().iter().fold(snapshot, |snapshot, category| {
                snapshot.with(*category, lists.remove(category).unwrap_or_default())
            })
        })
        .collect();
    if let Some(first) = snapshots.first_mut() {
        first.skipped = skipped;
    }
    snapshots
}

/// Reads a callback for a query of one interface.
pub(super) fn pushed_lists(query: &ServiceQuery, listed: DecodedUrls) -> PushedLists {
    let DecodedUrls { urls, mut skipped } = listed;
    let urls = deduplicate(urls);
    let mut lists: BTreeMap<Category, Vec<ServiceUrl>> = BTreeMap::new();
    for url in urls {
        if url.is_empty_marker() {
            let named = url
                .category_name()
                .split(',')
                .filter_map(|name| Category::from_name(name.trim()));
            for category in named.filter(|category| query.categories().contains(category)) {
                lists.entry(category).or_default();
            }
        } else if let Some((_, category)) = classify(query, &url, &mut skipped) {
            lists.entry(category).or_default().push(url);
        }
    }
    PushedLists { lists, skipped }
}

/// Removes duplicates. Two clients of the registry may have registered the same URL.
fn deduplicate(mut urls: Vec<ServiceUrl>) -> Vec<ServiceUrl> {
    let mut seen = HashSet::new();
    urls.retain(|url| seen.insert(url.clone()));
    urls
}

/// The interface and category of a URL, or `None` if the query does not ask for it. URLs of a foreign
/// interface are counted as skipped.
fn classify<'u>(
    query: &ServiceQuery,
    url: &'u ServiceUrl,
    skipped: &mut SkippedEntries,
) -> Option<(&'u str, Category)> {
    let interface = url.interface().unwrap_or_default();
    if interface.is_empty() || interface == "*" {
        if !url.is_empty_marker() {
            skipped.add(|| "a url has no interface".to_owned());
        }
        return None;
    }
    if !query.any_interface() && interface != &**query.interface() {
        skipped.add(|| format!("a url belongs to `{interface}`, which is not subscribed"));
        return None;
    }
    let category = url.category()?;
    (!url.is_empty_marker() && query.matches(url)).then_some((interface, category))
}

#[cfg(test)]
mod tests {
    use orana_wire::hessian::{self, Value};

    use super::*;

    fn query(text: &str) -> ServiceQuery {
        ServiceQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    fn listed(texts: &[&str]) -> DecodedUrls {
        DecodedUrls {
            urls: texts.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect(),
            skipped: SkippedEntries::default(),
        }
    }

    #[test]
    fn a_lookup_covers_every_category_of_the_query() {
        let query = query("consumer://h/a.B?category=providers,routers");
        let snapshots = lookup_snapshots(
            &query,
            listed(&["dubbo://h:1/a.B", "override://h/a.B?category=configurators"]),
        );
        assert_eq!(snapshots.len(), 1);
        assert_eq!(snapshots[0].get(Category::Providers).unwrap().len(), 1);
        assert_eq!(snapshots[0].get(Category::Routers).unwrap().len(), 0);
        assert_eq!(snapshots[0].get(Category::Configurators), None);
        assert_eq!(snapshots[0].skipped.count, 0);
    }

    #[test]
    fn a_lookup_of_all_interfaces_returns_one_snapshot_for_each() {
        let query = query("admin://h/*?category=*&group=*&version=*");
        let snapshots = lookup_snapshots(
            &query,
            listed(&["dubbo://h:1/a.B", "dubbo://h:1/a.C?group=g", "dubbo://h:2/a.B"]),
        );
        let ports: Vec<_> = snapshots
            .iter()
            .map(|snapshot| (&*snapshot.interface, snapshot.get(Category::Providers).unwrap().len()))
            .collect();
        assert_eq!(ports, [("a.B", 2), ("a.C", 1)]);
    }

    #[test]
    fn a_callback_covers_listed_categories_and_those_marked_as_empty() {
        let query = query("consumer://h/a.B?category=providers,configurators,routers");
        let told = pushed_lists(
            &query,
            listed(&[
                "dubbo://h:1/a.B",
                "empty://h/a.B?category=configurators",
                "dubbo://h:1/a.B?group=g",
            ]),
        );
        assert_eq!(told.lists[&Category::Providers].len(), 1);
        assert_eq!(told.lists[&Category::Configurators].len(), 0);
        assert!(!told.lists.contains_key(&Category::Routers));
        assert_eq!(told.skipped.count, 0);
    }

    #[test]
    fn foreign_urls_and_invalid_entries_are_counted_as_skipped() {
        let good = ServiceUrl::parse("dubbo://h:1/a.B").unwrap();
        let other = ServiceUrl::parse("dubbo://h:1/a.Other").unwrap();
        let package = orana_wire::dubbo::JavaPackage::Apache;
        let value = |url| hessian::to_value(&orana_wire::dubbo::url::UrlObject { url, package }).unwrap();
        let list = Value::list([value(&other), Value::from("noise"), value(&good)]);
        let listed = hessian::from_bytes(&hessian::to_bytes(&list).unwrap()).unwrap();
        let told = pushed_lists(&query("consumer://h/a.B"), listed);
        assert_eq!(told.lists[&Category::Providers], [good]);
        assert_eq!(told.skipped.count, 2);
        assert_eq!(
            told.skipped.first.as_deref(),
            Some("entry 2 of the list: expected a url object, found a string")
        );
    }

    #[test]
    fn duplicate_urls_are_listed_once() {
        let snapshots = lookup_snapshots(
            &query("consumer://h/a.B"),
            listed(&["dubbo://h:1/a.B", "dubbo://h:1/a.B"]),
        );
        assert_eq!(snapshots[0].get(Category::Providers).unwrap().len(), 1);
    }
}
