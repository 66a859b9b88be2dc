//! A view of all services at one moment. A service is rebuilt only if one of its listings has changed, so the cost of a
//! view depends on the changes since the previous one.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use ahash::RandomState;
use orana_access::Caller;
use orana_core::{Category, NamespaceId, ServiceSelector};
use orana_member::simulation::{self, Bug};
use orana_state::{Address, ServiceDirectory, State};

use super::{Service, ServiceId, application_directory};
use crate::service::{
    ListingsByDirectory, ServiceSources, ServiceTable, any_interface_directory, interface_of, is_redundant,
    mapped_directories, sibling,
};
use crate::{
    Access, CanaryChange, Catalog, CatalogError, Config, ConfigId, HistoryEntry, Instance, Listing, check_permissions,
};

/// What the decisions of operators depend on. It keeps a copy of the state, so drop it after the request.
///
/// A handler gets it from [`Catalog::view`], and then finds only the services and configs that its caller may read, so it
/// has no filter to forget. A decision that depends on the data of others has to ask for [`Catalog::unrestricted_view`].
#[derive(Clone)]
pub struct View {
    /// The services contain all changes up to this command.
    pub revision: i64,
    /// The [`Catalog::config_change_count`] of the state.
    pub config_changes: u64,
    state: State,
    table: Arc<ServiceTable>,
    /// `None` if nothing is hidden.
    viewer: Option<Caller>,
}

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

impl Catalog {
    /// The services and configs that the caller may read, with all changes up to this call.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn view(self: &Arc<Self>, caller: &Caller) -> Result<View, CatalogError> {
        if caller.sees_everything() || simulation::has_bug(Bug::UnfilteredView) {
            return self.unrestricted_view().await;
        }
        let caller = caller.clone();
        self.blocking(move |catalog| {
            let mut cache = catalog.services.lock();
            let view = catalog.update_services(&mut cache);
            let sees = |namespace: &str, path: &str| caller.sees(namespace, path);
            View {
                table: cache.table_without_hidden_applications(&view.state, sees),
                viewer: Some(caller),
                ..view
            }
        })
        .await
    }

    /// The data of all accounts, for the server's own tasks.
    ///
    /// # Errors
    /// If the server stops.
    pub async fn unrestricted_view(self: &Arc<Self>) -> Result<View, CatalogError> {
        self.blocking(Catalog::unrestricted_view_blocking).await
    }

    /// As [`Catalog::unrestricted_view`]. Blocks.
    pub fn unrestricted_view_blocking(&self) -> View {
        self.update_services(&mut self.services.lock())
    }

    fn update_services(&self, cache: &mut ServiceCache) -> View {
        let revision = self.revision();
        let changes = match self.index.take_changed() {
            Some(directories) => {
                let read = |directory: ServiceDirectory| {
                    let listing = self.index.known_listing(&directory);
                    (directory, listing)
                };
                directories.into_iter().map(read).collect()
            }
            None => cache.changes_to(self.index.listings(|_| true)),
        };
        let (state, config_changes) = self.state_with_config_count();
        cache.apply(&state, changes);
        cache.view(state, revision, config_changes)
    }
}

impl View {
    /// The view of a state without a catalog, for tests and tools.
    pub fn of_state(state: State) -> View {
        let directories = BTreeSet::from_iter(crate::index::service_directories(&state));
        View::of_directories(state, &directories)
    }

    /// As [`View::of_state`], with only the services in these directories. An interface has the consumers and
    /// the mapped providers of those directories that are among them.
    pub fn of_directories(state: State, directories: &BTreeSet<ServiceDirectory>) -> View {
        let read = |directory| Arc::new(Listing::read(&state, directory, None));
        let listings: Vec<_> = directories.iter().map(read).collect();
        let mut cache = ServiceCache::default();
        cache.apply(&state, cache.changes_to(listings));
        let revision = state.zxid().0;
        cache.view(state, revision, 0)
    }

    /// The state, which is not older than the services. It is not filtered: use it for the details of something that this
    /// view has returned or checked, and for records that check their own visibility. Clippy rejects a call from an
    /// operation that does not say which.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The revision of the configs and records, which can be later than that of the services.
    pub fn config_revision(&self) -> i64 {
        self.state.zxid().0
    }

    fn shows(&self, service: &Service) -> bool {
        self.viewer.as_ref().is_none_or(|caller| service.is_visible(caller))
    }

    /// The services, sorted by name, then by group and namespace.
    pub fn services(&self) -> impl Iterator<Item = &Arc<Service>> + Clone {
        self.table.sorted.iter().filter(|service| self.shows(service))
    }

    /// The services of all namespaces and groups with this name or, for Dubbo, with this interface.
    pub fn named<'s>(&'s self, name: &str) -> impl Iterator<Item = &'s Arc<Service>> + Clone + use<'s> {
        self.table.named(name).iter().filter(|service| self.shows(service))
    }

    /// The services whose instances are in this directory.
    pub fn in_directory<'s>(&'s self, directory: &'s ServiceDirectory) -> impl Iterator<Item = &'s Arc<Service>> {
        let id = ServiceId::of_directory(directory, interface_of(directory).as_ref());
        self.named(id.interface())
            .filter(move |service| service.id.directory() == directory)
    }

    /// The services for which [`Service::involves`] this application holds, in no order.
    pub fn involving<'s>(&'s self, application: &str) -> impl Iterator<Item = &'s Arc<Service>> + use<'s> {
        self.table.involving(application).filter(|service| self.shows(service))
    }

    /// The services that the key of a rule can name. They are enough for [`ConfigId::is_visible`].
    pub fn named_by_rule(&self, rule: &ConfigId) -> Vec<Arc<Service>> {
        let key = rule.dubbo_key();
        let (subject, _) = key.rsplit_once('.').unwrap_or_default();
        let interface = subject.split_once(':').map(|(interface, _)| interface);
        let names = std::iter::once(subject).chain(interface);
        names.flat_map(|name| self.named(name)).cloned().collect()
    }

    /// The number of services in each namespace that has some.
    pub fn service_counts(&self) -> BTreeMap<NamespaceId, usize> {
        let mut counts = self.table.counts.clone();
        let Some(caller) = &self.viewer else {
            return counts;
        };
        // Every console page calls this, so only the namespaces that the caller sees in part are recounted.
        let is_partial =
            |namespace: &&NamespaceId| caller.may_use_namespace(namespace) && !caller.sees_all_below(namespace, "/");
        let partial = BTreeSet::from_iter(self.table.counts.keys().filter(is_partial));
        counts.retain(|namespace, _| caller.sees_all_below(namespace, "/"));
        for service in self.table.sorted.iter().take_while(|_| !partial.is_empty()) {
            if partial.contains(&service.id.namespace) && self.shows(service) {
                *counts.entry(service.id.namespace.clone()).or_default() += 1;
            }
        }
        counts
    }

    /// The providers in their own directories that a drain of `address` covers, in the order of the services.
    pub fn instances_at<'s>(
        &'s self,
        address: &'s Address<'_>,
    ) -> impl Iterator<Item = (&'s Arc<Service>, &'s Instance)> {
        let found = self.table.sorted.iter().flat_map(move |service| {
            let covered = service
                .instances
                .iter()
                .filter(|instance| address.covers(&instance.address));
            covered.map(move |instance| (service, instance))
        });
        found.filter(|(service, _)| self.shows(service))
    }

    /// Whether the caller's scopes include the config, or the service whose rule it is. Nothing is audited.
    pub fn shows_config(&self, id: &ConfigId) -> bool {
        let is_visible = |caller: &Caller| id.is_visible(&[], caller) || id.is_visible(&self.named_by_rule(id), caller);
        self.viewer.as_ref().is_none_or(is_visible)
    }

    /// The configs of one namespace, as in [`ConfigId::all`].
    pub fn config_ids(&self, namespace: &str) -> Vec<ConfigId> {
        let mut ids = ConfigId::all(&self.state, Some(namespace));
        ids.retain(|id| self.shows_config(id));
        ids
    }

    /// Checks the scopes and ACLs of a config, as [`check_permissions`] does.
    ///
    /// # Errors
    /// [`CatalogError::Denied`]. The rejection is audited.
    pub fn check_config(&self, caller: &Caller, id: &ConfigId, access: Access) -> Result<(), CatalogError> {
        check_permissions(&self.state, &self.named_by_rule(id), caller, id, access)
    }

    /// Reads a config, which need not exist.
    ///
    /// # Errors
    /// [`CatalogError::Denied`] if it is outside the caller's scopes, or the error of [`Config::read`].
    pub fn config(&self, id: &ConfigId) -> Result<Config, CatalogError> {
        Ok(Config::read(self.state_for(id)?, id)?)
    }

    /// The versions of a config, as in [`crate::history`].
    ///
    /// # Errors
    /// As for [`View::config`].
    pub fn history(&self, id: &ConfigId) -> Result<Vec<HistoryEntry>, CatalogError> {
        Ok(crate::history(self.state_for(id)?, id)?)
    }

    /// The changes to a config's canary releases, as in [`crate::canary_history`].
    ///
    /// # Errors
    /// As for [`View::config`].
    pub fn canary_history(&self, id: &ConfigId) -> Result<Vec<CanaryChange>, CatalogError> {
        Ok(crate::canary_history(self.state_for(id)?, id)?)
    }

    /// Whether both the scopes and the config's ACL let the caller read its content. Nothing is audited.
    pub fn shows_content(&self, caller: &Caller, id: &ConfigId) -> bool {
        self.shows_config(id) && (caller.overrides_acls() || !id.is_protected(&self.state))
    }

    fn state_for(&self, id: &ConfigId) -> Result<&State, CatalogError> {
        match &self.viewer {
            Some(caller) if !self.shows_config(id) => Err(caller.reject_resource(&id.namespace, &id.path()).into()),
            _ => Ok(&self.state),
        }
    }
}

impl ServiceCache {
    fn view(&self, state: State, revision: i64, config_changes: u64) -> View {
        View {
            state,
            viewer: None,
            revision,
            config_changes,
            table: self.table.clone(),
        }
    }

    /// Whoever may write an interface can map it to any application. So the interfaces that a caller `sees` are built
    /// again from only the applications that it sees, and then reveal nothing about the others.
    fn table_without_hidden_applications(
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
    fn changes_to(&self, listings: Vec<Arc<Listing>>) -> Vec<ListingChange> {
        let mut changes: HashMap<ServiceDirectory, Option<Arc<Listing>>, RandomState> = HashMap::default();
        for directory in self.listings.keys() {
            changes.insert(directory.clone(), None);
        }
        for listing in listings {
            changes.insert(listing.directory.clone(), Some(listing));
        }
        changes.into_iter().collect()
    }

    fn apply(&mut self, state: &State, changes: Vec<ListingChange>) {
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

    /// Each service as `ID PROVIDERS/SERVING/CONSUMERS`.
    fn summary(fixture: &Fixture) -> Vec<String> {
        let view = View::of_state(fixture.state.clone());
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
            let from_scratch = View::of_state(fixture.state.clone());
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
