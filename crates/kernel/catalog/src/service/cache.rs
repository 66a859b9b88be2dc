//! Keeps the services of the previous view. A service is rebuilt only if one of its listings has changed, so the cost of a
//! view depends on the changes since the previous one.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use ahash::RandomState;
use orana_core::{Category, ServiceSelector};
use orana_state::{ServiceDirectory, State};

use super::{Service, application_directory};
use crate::Listing;
use crate::service::{
    ListingsByDirectory, ServiceSources, ServiceTable, any_interface_directory, is_redundant, mapped_directories,
    sibling,
};

/// The services of the previous view, and what they were built from.
#[derive(Default)]
pub(crate) struct ServiceCache {
    /// The listings that belong to services.
    listings: ListingsByDirectory,
    /// For the directory of an application: those of the interfaces that Dubbo 3 maps to it.
    mapped_interfaces: HashMap<ServiceDirectory, BTreeSet<ServiceDirectory>, RandomState>,
    by_directory: HashMap<ServiceDirectory, Vec<Arc<Service>>, RandomState>,
    /// For the directory of an interface: its services for the latest caller that could not read all mapped applications.
    restricted: HashMap<ServiceDirectory, Vec<Arc<Service>>, RandomState>,
    /// The services with the interface `*`, including the redundant ones that `table` leaves out.
    any_interface: Vec<Arc<Service>>,
    table: Arc<ServiceTable>,
}

/// The present listing of a directory; `None` if the directory is gone.
type ListingChange = (ServiceDirectory, Option<Arc<Listing>>);

impl ServiceCache {
    /// The services of the last update.
    pub(crate) fn table(&self) -> Arc<ServiceTable> {
        self.table.clone()
    }

    /// A client that may write an interface can map it to any application. So the interfaces that a caller `sees` are built
    /// again from only the applications that it sees, and then reveal nothing about the others.
    pub(crate) fn table_without_hidden_applications(
        &mut self,
        state: &State,
        sees: impl Fn(&str, &str) -> bool,
    ) -> Arc<ServiceTable> {
        let mut affected = BTreeSet::new();
        for (application, interfaces) in &self.mapped_interfaces {
            if !sees(&application.namespace, &application.path) {
                affected.extend(interfaces.iter().filter(|one| sees(&one.namespace, &one.path)));
            }
        }
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for listing in affected
            .into_iter()
            .filter_map(|directory| self.listings.get(directory))
        {
            let directory = &listing.directory;
            let mut hidden = listing.mapped_applications.clone();
            hidden.retain(|name| !sees(&directory.namespace, &application_directory(name).path));
            let restricted = self.restricted.entry(directory.clone()).or_default();
            if restricted
                .first()
                .is_none_or(|service| service.hidden_applications != hidden)
            {
                *restricted = ServiceSources::find(directory, &self.listings)
                    .without(&hidden)
                    .build(state);
            }
            added.extend_from_slice(restricted);
            removed.extend(self.by_directory.get(directory).into_iter().flatten().cloned());
        }
        let mut table = self.table.clone();
        if !added.is_empty() {
            Arc::make_mut(&mut table).replace(&removed, added);
        }
        table
    }

    /// The changes after which the cache has exactly these listings.
    pub(crate) fn changes_to(&self, listings: Vec<Arc<Listing>>) -> Vec<ListingChange> {
        let mut changes: HashMap<ServiceDirectory, Option<Arc<Listing>>, RandomState> = HashMap::default();
        for directory in self.listings.keys() {
            changes.insert(directory.clone(), None);
        }
        for listing in listings {
            changes.insert(listing.directory.clone(), Some(listing));
        }
        changes.into_iter().collect()
    }

    pub(crate) fn apply(&mut self, state: &State, changes: Vec<ListingChange>) {
        let mut outdated = BTreeSet::new();
        for (directory, listing) in changes {
            if self.replace_listing(&directory, listing.filter(|listing| listing.is_indexed)) {
                outdated.extend(self.built_from(directory));
            }
        }
        if !outdated.is_empty() {
            self.rebuild(state, outdated);
        }
    }

    /// Returns whether the listing differs from the previous one.
    fn replace_listing(&mut self, directory: &ServiceDirectory, listing: Option<Arc<Listing>>) -> bool {
        let serial = |listing: &Arc<Listing>| listing.serial;
        if self.listings.get(directory).map(serial) == listing.as_ref().map(serial) {
            return false;
        }
        let previous = self.listings.remove(directory);
        for application in previous.iter().flat_map(|previous| mapped_directories(previous)) {
            if let Some(interfaces) = self.mapped_interfaces.get_mut(&application) {
                interfaces.remove(directory);
                if interfaces.is_empty() {
                    self.mapped_interfaces.remove(&application);
                }
            }
        }
        if let Some(listing) = listing {
            for application in mapped_directories(&listing) {
                let interfaces = self.mapped_interfaces.entry(application).or_default();
                interfaces.insert(directory.clone());
            }
            self.listings.insert(directory.clone(), listing);
        }
        true
    }

    /// The directories of the services that are built from the listing of `source`.
    fn built_from(&self, source: ServiceDirectory) -> Vec<ServiceDirectory> {
        let mut directories = Vec::from_iter(self.mapped_interfaces.get(&source).into_iter().flatten().cloned());
        if any_interface_directory(&source).as_ref() == Some(&source) {
            let of_namespace = |other: &&ServiceDirectory| other.namespace == source.namespace;
            directories.extend(self.by_directory.keys().filter(of_namespace).cloned());
        }
        directories.push(sibling(&source, Category::Providers).unwrap_or(source));
        directories
    }

    fn rebuild(&mut self, state: &State, directories: BTreeSet<ServiceDirectory>) {
        let is_any_interface = |service: &Arc<Service>| service.id.interface() == ServiceSelector::ANY;
        self.any_interface
            .retain(|service| !directories.contains(service.id.directory()));
        let mut removed = Vec::new();
        let mut added = Vec::new();
        for directory in directories {
            self.restricted.remove(&directory);
            removed.extend(self.by_directory.remove(&directory).unwrap_or_default());
            let sources = ServiceSources::find(&directory, &self.listings);
            if sources.has_services() {
                let services = sources.build(state);
                added.extend(services.iter().cloned());
                self.by_directory.insert(directory, services);
            }
        }

        // Any other service can make a wildcard (`*`) service redundant, so all wildcard services are reevaluated.
        self.any_interface
            .extend(added.extract_if(.., |service| is_any_interface(service)));
        removed.extend_from_slice(self.table.named(ServiceSelector::ANY));
        let built = self.by_directory.values().flatten();
        let needed = self
            .any_interface
            .iter()
            .filter(|service| !is_redundant(service, built.clone()));
        added.extend(needed.cloned());
        Arc::make_mut(&mut self.table).replace(&removed, added);
    }
}

#[cfg(test)]
mod tests {
    use orana_core::registry::tree;
    use orana_state::ClientProtocol;

    use super::*;
    use crate::fixture::Fixture;
    use crate::view::UnrestrictedView;

    /// Each service as `ID PROVIDERS/SERVING/CONSUMERS`.
    fn summary(fixture: &Fixture) -> Vec<String> {
        let view = UnrestrictedView::of_state(fixture.state.clone());
        let describe = |service: &Arc<Service>| {
            let consumers = service.consumers(&[]).len();
            format!(
                "{} {}/{}/{consumers}",
                service.id,
                service.provider_count(),
                service.serving
            )
        };
        view.services().map(describe).collect()
    }

    #[test]
    fn a_change_rebuilds_exactly_the_services_that_are_made_of_its_directory() {
        let mut fixture = Fixture::default();
        let mut cache = ServiceCache::default();
        let mut update = |fixture: &Fixture, paths: &[&str]| {
            let before = cache.table.sorted.clone();
            let read = |path: &&str| (ServiceDirectory::public(path), Some(Arc::new(fixture.listing(path))));
            cache.apply(&fixture.state, paths.iter().map(read).collect());

            let facts = |services: &[Arc<Service>]| {
                let of_one = |one: &Arc<Service>| (one.id.clone(), one.provider_count(), one.called_by.clone());
                Vec::from_iter(services.iter().map(of_one))
            };
            let from_scratch = UnrestrictedView::of_state(fixture.state.clone());
            assert_eq!(facts(&cache.table.sorted), facts(&from_scratch.table.sorted));
            assert_eq!(cache.table.counts, from_scratch.service_counts());
            let is_new = |service: &&Arc<Service>| !before.iter().any(|old| Arc::ptr_eq(old, service));
            let rebuilt = cache.table.sorted.iter().filter(is_new);
            Vec::from_iter(rebuilt.map(|service| service.id.to_string()))
        };

        let any = ServiceDirectory::public(&tree::category_path("/dubbo", "*", "consumers"));
        let consumer = orana_core::ServiceUrl::parse("consumer://h/*?interface=*&application=web&category=consumers");
        fixture.create(&format!("{}/{}", any.path, consumer.unwrap().to_node_name()), "");
        assert_eq!(update(&fixture, &[&any.path]), ["*::"]);

        fixture.create("/services/other", "");
        fixture.create_url("providers", "dubbo://h:1/a.B");
        fixture.create("/dubbo/mapping/a.B", "shop");
        let rebuilt = update(&fixture, &["/services/other", "/dubbo/a.B/providers"]);
        assert_eq!(rebuilt, ["a.B::", "other"]);

        fixture.register(ClientProtocol::Nacos, "one", 2, |_| {});
        assert_eq!(update(&fixture, &["/services/shop"]), ["a.B::", "shop"]);

        fixture.create_url("consumers", "consumer://h/a.B?application=cart&category=consumers");
        assert_eq!(update(&fixture, &["/dubbo/a.B/consumers"]), ["a.B::"]);
        assert_eq!(cache.table.involving("cart").count(), 1);

        cache.apply(&fixture.state, cache.changes_to(Vec::new()));
        assert!(cache.table.sorted.is_empty() && cache.table.counts.is_empty() && cache.mapped_interfaces.is_empty());
    }

    #[test]
    fn each_version_of_an_interface_is_a_service() {
        let mut fixture = Fixture::default();
        fixture.create_url("providers", "dubbo://h:1/a.B?version=1");
        fixture.create_url("providers", "dubbo://h:2/a.B?version=1&enabled=false");
        fixture.create_url("consumers", "consumer://h/a.B?version=2&category=consumers");
        fixture.create("/services/empty", "");
        fixture.create("/locks/a/lock-1", "");
        assert_eq!(summary(&fixture), ["a.B:1: 2/1/0", "a.B:2: 0/0/1", "empty 0/0/0"]);
    }

    #[test]
    fn the_instances_of_a_mapped_application_provide_what_their_metadata_say() {
        let mut fixture = Fixture::default();
        fixture.create("/dubbo/mapping/a.B", "shop");
        fixture.register(ClientProtocol::Nacos, "h:1", 1, |record| {
            record.metadata.insert("dubbo.metadata.revision".into(), "7a".into());
        });
        assert_eq!(summary(&fixture), ["a.B:: 1/1/0", "shop 1/1/0"]);
        let services = r#"{"a.B:1:dubbo":{"name":"a.B","version":"1","protocol":"dubbo","path":"a.B"}}"#;
        let document = format!(r#"{{"app":"shop","revision":"7a","services":{services}}}"#);
        fixture.create("/dubbo/metadata/shop/7a", &document);
        fixture.create_url("consumers", "consumer://h/a.B?version=1&category=consumers");
        fixture.create_url("consumers", "consumer://h/a.B?version=2&category=consumers");
        assert_eq!(summary(&fixture), ["a.B:1: 1/1/1", "a.B:2: 0/0/1", "shop 1/1/0"]);
    }
}
