//! Builds the services of one directory from its listing, its consumers, and the applications that Dubbo 3 maps it to.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ahash::RandomState;
use orana_core::registry::tree;
use orana_core::{Category, Revision, ServiceKey, ServiceSelector};
use orana_state::{ServiceDirectory, State};
use orana_wire::discovery::InstanceEndpoint;
use smallvec::SmallVec;

use super::consumers::{ConsumerGroup, any_interface_directory, distinct_processes};
use super::{
    MappedProvider, Service, ServiceId, ServiceKind, ServiceSettings, application_directory, interface_of, sibling,
};
use crate::config::{ServicePort, provided_services};
use crate::instance::to_service_instance;
use crate::{EntryRole, Instance, InstanceGroup, Listing};

static NEXT_SERIAL: AtomicU64 = AtomicU64::new(0);

pub(crate) type ListingsByDirectory = HashMap<ServiceDirectory, Arc<Listing>, RandomState>;

/// An instance of a Dubbo 3 application, as far as the interfaces of the application need it.
#[derive(Debug)]
pub(crate) struct ApplicationProvider {
    position: usize,
    /// The protocols that it lists, each with its port.
    endpoints: Vec<InstanceEndpoint>,
    /// `None` if the metadata document of its revision is not in the registry.
    services: Option<Arc<BTreeMap<ServiceKey, Vec<ServicePort>>>>,
}

impl ApplicationProvider {
    /// The ports at which consumers call a service. Without a metadata document, that can be any of its ports.
    fn ports_of(&self, key: &ServiceKey, own_port: u16) -> SmallVec<u16, 2> {
        let Some(offers) = self.services.as_ref().and_then(|services| services.get(key)) else {
            let listed = self.endpoints.iter().map(|endpoint| endpoint.port);
            return std::iter::once(own_port)
                .chain(listed.filter(|port| *port != own_port))
                .collect();
        };
        let port_of = |offer: &ServicePort| {
            let endpoint = self.endpoints.iter().find(|one| one.protocol == offer.protocol);
            offer.port.or(endpoint.map(|one| one.port)).unwrap_or(own_port)
        };
        offers.iter().map(port_of).collect()
    }
}

/// The listings that the services of one directory are made of.
pub(crate) struct ServiceSources<'l> {
    directory: &'l ServiceDirectory,
    own: Option<&'l Listing>,
    consumers: Option<&'l Listing>,
    /// The consumers with `interface=*`.
    any_interface_consumers: Option<&'l Listing>,
    applications: Vec<&'l Listing>,
    hidden_applications: &'l [String],
}

/// What the applications that Dubbo 3 maps to an interface provide.
#[derive(Default)]
struct MappedKeys {
    /// The groups and versions of the interface in their metadata documents.
    known: BTreeSet<ServiceKey>,
    /// Whether an instance has no metadata document, so that it may provide any group and version.
    has_unknown: bool,
}

/// Why a service is listed, which decides the consumers that it gets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyOrigin {
    /// A provider, a consumer or a setting names exactly this service.
    Named,
    /// Only the directory or the mapping exists. The service stands for all versions and groups.
    Placeholder,
    /// The key is a selector that matches no service. It is listed to show that its consumers have no provider.
    UnmatchedSelector,
}

/// The directories of the applications that Dubbo 3 maps an interface to.
pub(crate) fn mapped_directories(providers: &Listing) -> impl Iterator<Item = ServiceDirectory> {
    let namespace = &providers.directory.namespace;
    let names = providers.mapped_applications.iter();
    names.map(|name| ServiceDirectory::new(namespace, &application_directory(name).path))
}

impl<'l> ServiceSources<'l> {
    pub(crate) fn find(directory: &'l ServiceDirectory, listings: &'l ListingsByDirectory) -> ServiceSources<'l> {
        let listing = |directory: ServiceDirectory| listings.get(&directory).map(Arc::as_ref);
        let own = listings.get(directory).map(Arc::as_ref);
        ServiceSources {
            directory,
            own,
            consumers: sibling(directory, Category::Consumers).and_then(listing),
            any_interface_consumers: any_interface_directory(directory).and_then(listing),
            applications: own
                .into_iter()
                .flat_map(mapped_directories)
                .filter_map(listing)
                .collect(),
            hidden_applications: &[],
        }
    }

    /// Leaves out these mapped applications, as if they had never registered.
    pub(crate) fn without(mut self, hidden_applications: &'l [String]) -> ServiceSources<'l> {
        let paths = BTreeSet::from_iter(hidden_applications.iter().map(|name| application_directory(name).path));
        self.applications
            .retain(|listing| !paths.contains(&listing.directory.path));
        self.hidden_applications = hidden_applications;
        self
    }

    pub(crate) fn has_services(&self) -> bool {
        self.own.is_some() || self.consumers.is_some()
    }

    /// One service for an application, and one for each version and group of an interface.
    pub(crate) fn build(&self, state: &State) -> Vec<Arc<Service>> {
        let with_settings = ServiceSettings::services_in(state, self.directory);
        let own_groups = self.own.map_or(&[][..], |own| &own.groups);
        let own_consumers = self.consumers.map(ConsumerGroup::all_in).unwrap_or_default();
        let mut all_consumers = own_consumers.clone();
        all_consumers.extend(self.any_interface_consumers.into_iter().flat_map(ConsumerGroup::all_in));
        let all_consumers: Arc<[ConsumerGroup]> = all_consumers.into();
        let mapped = if all_consumers.iter().all(|group| group.selector.is_exact()) {
            MappedKeys::default()
        } else {
            self.mapped_keys(state)
        };
        let configured = with_settings.iter().map(|service| service.key().cloned());
        let keys = self.service_keys(state, configured.collect(), &own_consumers, &mapped);
        let build = |(key, origin): (Option<ServiceKey>, KeyOrigin)| {
            let is_placeholder = origin == KeyOrigin::Placeholder;
            let id = ServiceId::of_directory(self.directory, key.as_ref());
            let instances = instances_of(own_groups, key.as_ref());
            let mapped_providers = self.mapped_providers(state, key.as_ref(), is_placeholder, &instances);
            // A consumer of all interfaces must not turn every empty directory into a problem.
            let mut consumer_groups = if instances.is_empty() && mapped_providers.is_empty() {
                own_consumers.clone()
            } else {
                all_consumers.to_vec()
            };
            consumer_groups.retain(|group| selects(&group.selector, key.as_ref(), origin, &mapped));
            let registered_consumers = distinct_processes(&consumer_groups);
            let ignored = self
                .own
                .iter()
                .chain(&self.consumers)
                .flat_map(|listing| listing.ignored.iter());
            let mut service = Service {
                kind: self.kind(&instances),
                serial: NEXT_SERIAL.fetch_add(1, Ordering::Relaxed),
                revision: self.own.map_or(Revision::ZERO, |own| own.revision),
                mapped_providers,
                mapped_applications: self.own.map_or(Vec::new(), |own| own.mapped_applications.clone()),
                hidden_applications: self.hidden_applications.to_vec(),
                ignored: ignored.cloned().collect(),
                is_protected: self
                    .own
                    .iter()
                    .chain(&self.applications)
                    .any(|listing| listing.is_protected),
                has_settings: with_settings.contains(&id),
                serving: 0,
                unconfirmed: 0,
                provided_by: BTreeSet::new(),
                called_by: applications_of(registered_consumers.iter()),
                neighbors: all_consumers.clone(),
                id,
                instances,
                registered_consumers,
                consumer_groups,
            };
            service.count_providers();
            Arc::new(service)
        };
        keys.into_iter().map(build).collect()
    }

    /// Decides which services the directory has. `configured` has the keys of the services with settings.
    fn service_keys(
        &self,
        state: &State,
        configured: BTreeSet<Option<ServiceKey>>,
        consumers: &[ConsumerGroup],
        mapped: &MappedKeys,
    ) -> BTreeMap<Option<ServiceKey>, KeyOrigin> {
        let mut named = configured;
        let groups = self.own.iter().flat_map(|own| &own.groups);
        let providers = groups.filter(|group| group.role != EntryRole::Rule);
        named.extend(providers.map(|group| group.key.clone()));
        for ConsumerGroup { selector, .. } in consumers {
            if selector.is_exact() {
                named.insert(Some(selector.as_key().clone()));
            } else {
                let matching = mapped.known.iter().filter(|key| selector.matches(key));
                named.extend(matching.cloned().map(Some));
            }
        }
        let has_placeholder = named.is_empty() && (consumers.is_empty() || mapped.has_unknown);
        // Under the policy `local`, a service can be without instances. Operators must still find it.
        named.extend(state.site_policies(self.directory).into_iter().map(|(key, _)| key));

        let mut keys: BTreeMap<_, _> = named.into_iter().map(|key| (key, KeyOrigin::Named)).collect();
        if has_placeholder && (keys.is_empty() || !self.applications.is_empty()) {
            keys.insert(interface_of(self.directory), KeyOrigin::Placeholder);
        }
        for ConsumerGroup { selector, .. } in consumers {
            let is_matched = selector.is_exact()
                || keys
                    .iter()
                    .any(|(key, origin)| selects(selector, key.as_ref(), *origin, mapped));
            if !is_matched {
                keys.insert(Some(selector.as_key().clone()), KeyOrigin::UnmatchedSelector);
            }
        }
        keys
    }

    fn mapped_keys(&self, state: &State) -> MappedKeys {
        let mut mapped = MappedKeys::default();
        let Some(interface) = interface_of(self.directory) else {
            return mapped;
        };
        for listing in &self.applications {
            let read = || read_providers(state, &listing.directory, listing.instances_of(None));
            for provider in listing.providers.get_or_init(read) {
                let Some(services) = &provider.services else {
                    mapped.has_unknown = true;
                    continue;
                };
                let keys = services.keys().filter(|key| key.interface() == interface.interface());
                mapped.known.extend(keys.cloned());
            }
        }
        mapped
    }

    fn kind(&self, instances: &[Instance]) -> ServiceKind {
        if tree::category_of_directory(&self.directory.path).is_some() {
            ServiceKind::Interface
        } else if instances.iter().any(Instance::is_dubbo_application) {
            ServiceKind::Application
        } else {
            ServiceKind::Plain
        }
    }

    /// The mapping names no group and no version. Only the metadata document of an instance does. An instance
    /// that has registered the interface itself provides only the groups and versions that it has registered.
    fn mapped_providers(
        &self,
        state: &State,
        key: Option<&ServiceKey>,
        is_placeholder: bool,
        registered: &[Instance],
    ) -> Vec<MappedProvider> {
        let Some(key) = key.filter(|_| !self.applications.is_empty()) else {
            return Vec::new();
        };
        let of_interface = self.own.iter().flat_map(|own| own.instances());
        let of_interface: HashSet<(&str, u16), RandomState> = of_interface
            .map(|instance| (&*instance.address.host, instance.address.port))
            .collect();
        let is_provided = |keys: &BTreeMap<ServiceKey, _>| {
            keys.contains_key(key) || (is_placeholder && keys.keys().any(|other| other.interface() == key.interface()))
        };
        let registering = applications_of(registered.iter());
        let mut mapped = Vec::new();
        for listing in &self.applications {
            let instances = instances_of(&listing.groups, None);
            let providers = listing
                .providers
                .get_or_init(|| read_providers(state, &listing.directory, &instances));
            for provider in providers {
                let instance = &instances[provider.position];
                let ports = provider.ports_of(key, instance.address.port);
                let listed = provider.endpoints.iter().map(|endpoint| endpoint.port);
                let all_ports = listed.chain(ports.iter().copied()).chain([instance.address.port]);
                let mut addresses = all_ports.map(|port| (&*instance.address.host, port));
                let has_registered = addresses.any(|address| of_interface.contains(&address));
                if !has_registered && provider.services.as_deref().is_none_or(is_provided) {
                    mapped.push(MappedProvider {
                        instances: instances.clone(),
                        position: provider.position,
                        ports,
                        is_confirmed: provider.services.is_some() || registering.contains(instance.application()),
                    });
                }
            }
        }
        mapped
    }
}

impl Service {
    fn count_providers(&mut self) {
        self.provided_by = applications_of(self.providers());
        self.serving = self.providers().filter(|provider| provider.is_serving()).count();
        let unconfirmed = self.mapped_providers.iter().filter(|mapped| !mapped.is_confirmed);
        self.unconfirmed = unconfirmed.filter(|mapped| mapped.instance().is_serving()).count();
    }
}

/// Whether the consumers with `selector` belong to the service with `key`.
fn selects(selector: &ServiceSelector, key: Option<&ServiceKey>, origin: KeyOrigin, mapped: &MappedKeys) -> bool {
    match origin {
        KeyOrigin::Named => key.is_some_and(|key| selector.matches(key)),
        KeyOrigin::Placeholder => mapped.has_unknown || mapped.known.iter().any(|key| selector.matches(key)),
        KeyOrigin::UnmatchedSelector => key == Some(selector.as_key()),
    }
}

fn instances_of(groups: &[InstanceGroup], key: Option<&ServiceKey>) -> Arc<[Instance]> {
    let mut groups = groups.iter();
    let group = groups.find(|group| group.role != EntryRole::Rule && group.key.as_ref() == key);
    group.map_or_else(Arc::default, |group| group.instances.clone())
}

fn applications_of<'i>(instances: impl Iterator<Item = &'i Instance>) -> BTreeSet<Arc<str>> {
    let mut names = BTreeSet::new();
    for name in instances.map(Instance::application) {
        if !name.is_empty() && !names.contains(name) {
            names.insert(name.clone());
        }
    }
    names
}

fn read_providers(state: &State, directory: &ServiceDirectory, instances: &[Instance]) -> Vec<ApplicationProvider> {
    let mut by_revision = BTreeMap::new();
    let mut providers = Vec::new();
    for (position, instance) in instances.iter().enumerate() {
        if !instance.is_dubbo_application() {
            continue;
        }
        let described = to_service_instance(instance.application(), instance.record());
        let revision = described.revision().unwrap_or_default().to_owned();
        let services = by_revision.entry(revision).or_insert_with_key(|revision| {
            provided_services(state, &directory.namespace, &described.application, revision).map(Arc::new)
        });
        providers.push(ApplicationProvider {
            position,
            endpoints: described.endpoints(),
            services: services.clone(),
        });
    }
    providers
}
