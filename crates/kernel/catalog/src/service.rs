//! A service as operators see it: its providers, whichever protocol and directory has them, and its consumers.

mod cache;
mod clusters;
mod consumers;
mod id;
mod permissions;
mod removal;
mod settings;
mod sources;
mod table;

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::{Caller, ProtocolKind};
use orana_core::registry::tree;
use orana_core::{Category, Revision, ServiceKey, ServiceUrl, percent};
use orana_state::{Address, ServiceDirectory, path};
use smallvec::SmallVec;

use crate::{IgnoredEntry, Instance, Subscriber};

pub(crate) use cache::ServiceCache;
pub use clusters::{cluster_of_zone, is_cluster_name, selects_cluster};
pub use consumers::ConsumerGroup;
pub(crate) use consumers::{any_interface_directory, is_redundant};
pub use id::{DEFAULT_GROUP, ServiceId, application_directory};
pub(crate) use removal::EmptyServices;
pub use settings::{ClusterSettings, DEFAULT_CLUSTER, HealthChecker, Selector, ServiceMetadata, ServiceSettings};
pub(crate) use sources::{ApplicationProvider, ListingsByDirectory, ServiceSources, mapped_directories};
pub(crate) use table::ServiceTable;

/// How the instances of a service are registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceKind {
    /// As Dubbo URLs below an interface.
    Interface,
    /// As instances of a Dubbo 3 application.
    Application,
    /// As instances of any other application.
    Plain,
}

/// One service at one revision.
#[derive(Clone, Debug)]
pub struct Service {
    /// Its names and its directory.
    pub id: ServiceId,
    /// How its instances are registered.
    pub kind: ServiceKind,
    /// Differs after each change of the service, on this member.
    pub serial: u64,
    /// The last change of its list of instances. The same on every member.
    pub revision: Revision,
    /// The instances in its own directory.
    pub instances: Arc<[Instance]>,
    /// Of an interface: the providers that have registered only their application.
    pub mapped_providers: Vec<MappedProvider>,
    /// Of an interface: the applications that Dubbo 3 maps it to.
    pub mapped_applications: Vec<String>,
    /// The part of `mapped_applications` that the caller may not read. No other field depends on their instances.
    pub hidden_applications: Vec<String>,
    /// Of an interface: the processes that have registered as its consumers.
    pub registered_consumers: Arc<[Instance]>,
    /// The same consumers, by the selector that they have registered.
    pub consumer_groups: Vec<ConsumerGroup>,
    /// The entries in its directories that are neither providers nor consumers.
    pub ignored: Vec<IgnoredEntry>,
    /// Whether an ACL hides its instances from ZooKeeper clients without a password.
    pub is_protected: bool,
    /// Whether it has [`ServiceSettings`].
    pub has_settings: bool,
    /// The number of its providers that are serving, as far as no rule says otherwise.
    pub serving: usize,
    /// The part of `serving` for which the mapping is the only evidence.
    pub unconfirmed: usize,
    /// The applications of its providers.
    pub provided_by: BTreeSet<Arc<str>>,
    /// The applications of its registered consumers.
    pub called_by: BTreeSet<Arc<str>>,
    /// The consumers of all versions and groups of the interface, which follow the same directory.
    neighbors: Arc<[ConsumerGroup]>,
}

/// An instance of an application that provides an interface.
#[derive(Clone, Debug)]
pub struct MappedProvider {
    instances: Arc<[Instance]>,
    position: usize,
    /// Where consumers call this service. The instance is registered under the port of only one of its protocols.
    ports: SmallVec<u16, 2>,
    /// Whether its metadata document names the service, or its application has registered the service.
    pub is_confirmed: bool,
}

/// A process that calls a service or follows its list. At least one of both fields is set.
#[derive(Clone, Copy, Debug)]
pub struct Consumer<'s> {
    /// Its registration as a consumer.
    pub registered: Option<&'s Instance>,
    /// Its subscription.
    pub subscriber: Option<&'s Subscriber>,
}

impl MappedProvider {
    /// The instance of the application.
    pub fn instance(&self) -> &Instance {
        &self.instances[self.position]
    }

    /// Whether consumers call the service at this address.
    pub fn is_called_at(&self, address: &Address<'_>) -> bool {
        self.ports.contains(&address.port) && self.instance().address.host == address.host
    }
}

impl Service {
    /// The instances in its own directory, then the mapped ones.
    pub fn providers(&self) -> impl Iterator<Item = &Instance> + Clone {
        let mapped = self.mapped_providers.iter().map(MappedProvider::instance);
        self.instances.iter().chain(mapped)
    }

    /// The number of [`Service::providers`].
    pub fn provider_count(&self) -> usize {
        self.instances.len() + self.mapped_providers.len()
    }

    /// The address at which consumers call one of its providers.
    pub fn called_address<'p>(&self, provider: &'p Instance) -> Address<'p> {
        let mapped = self
            .mapped_providers
            .iter()
            .find(|one| std::ptr::eq(one.instance(), provider));
        let ports = mapped.map_or(&[][..], |mapped| &mapped.ports);
        match ports.first() {
            Some(port) if !ports.contains(&provider.address.port) => provider.address.with_port(*port),
            _ => provider.address.clone(),
        }
    }

    /// The URL under which consumers know one of its providers.
    pub fn url_of(&self, provider: &Instance) -> ServiceUrl {
        let url = provider.url();
        let Some(key) = self.id.key().filter(|_| provider.is_dubbo_application()) else {
            return url;
        };
        let parts = [
            ("interface", Some(key.interface())),
            ("group", key.group()),
            ("version", key.version()),
        ];
        let parts = parts.into_iter().filter_map(|(name, value)| Some((name, value?)));
        url.edit().path(key.interface()).extend(parts).build()
    }

    /// All consumers, each process once: the registered ones, then the other subscribers, such as gateways and
    /// Spring clients. `subscribers` are those of its directory.
    pub fn consumers<'s>(&'s self, subscribers: &'s [Arc<Subscriber>]) -> Vec<Consumer<'s>> {
        let subscribers = subscribers.iter().map(|subscriber| &**subscriber);
        let subscribers = subscribers.filter(|subscriber| subscriber.subscribes_to(&self.id));
        let has_providers = self.provider_count() > 0;
        let subscribers = subscribers.filter(|subscriber| has_providers || !subscriber.selects_any_interface());
        // With Nacos, a Dubbo provider subscribes to its own interface to get overrides.
        let interface_providers = self
            .instances
            .iter()
            .take_while(|_| self.kind == ServiceKind::Interface);
        let own_leases = BTreeSet::from_iter(interface_providers.filter_map(|one| one.primary().lease));
        let subscribers = subscribers.filter(|subscriber| {
            subscriber.protocol != ProtocolKind::Nacos
                || subscriber.lease.is_none_or(|lease| !own_leases.contains(&lease))
        });
        // Only registered consumers are looked up, and most plain services have thousands of subscribers but none of those.
        let has_registered = !self.neighbors.is_empty();
        let by_client = crate::subscriber::ByClient::new(subscribers.clone().take_while(|_| has_registered));
        let mut consumers: Vec<Consumer<'s>> = Vec::new();
        for instance in self.registered_consumers.iter() {
            consumers.push(Consumer {
                registered: Some(instance),
                subscriber: by_client.find(instance).next(),
            });
        }
        let registered = self.neighbors.iter().flat_map(|group| group.instances.iter());
        let registered = registered.flat_map(|instance| by_client.find(instance));
        let mut counted: BTreeSet<_> = registered.map(Subscriber::client).collect();
        for subscriber in subscribers.filter(|subscriber| counted.insert(subscriber.client())) {
            consumers.push(Consumer {
                registered: None,
                subscriber: Some(subscriber),
            });
        }
        consumers
    }

    /// The keys other than its own under which its consumers have registered, such as `a.B:*`.
    pub fn wildcard_keys(&self) -> impl Iterator<Item = &ServiceKey> {
        let keys = self.consumer_groups.iter().map(|group| group.selector.as_key());
        keys.filter(move |key| Some(*key) != self.id.key())
    }

    /// Whether a process of this application provides or calls the service.
    pub fn involves(&self, application: &str) -> bool {
        self.provided_by.contains(application) || self.called_by.contains(application)
    }

    /// The scopes of an account can name the service, or all applications that provide it.
    pub fn is_visible(&self, caller: &Caller) -> bool {
        self.is_granted(|namespace, path| caller.sees(namespace, path))
    }

    /// Whether every provider that the interface could have is hidden from the caller.
    pub fn has_only_hidden_applications(&self) -> bool {
        let hidden = self.hidden_applications.len();
        hidden > 0 && hidden == self.mapped_applications.len() && self.instances.is_empty()
    }

    /// Like [`Service::is_visible`], for a change.
    pub fn is_writable(&self, caller: &Caller) -> bool {
        self.is_granted(|namespace, path| caller.may_write(namespace, path))
    }

    fn is_granted(&self, permits: impl Fn(&str, &str) -> bool) -> bool {
        let directory = self.id.directory();
        let permits_application = |name: &Arc<str>| permits(&directory.namespace, &application_directory(name).path);
        permits(&directory.namespace, &directory.path)
            || (*self.id.group == *DEFAULT_GROUP
                && self.hidden_applications.is_empty()
                && !self.provided_by.is_empty()
                && self.provided_by.iter().all(permits_application))
    }
}

/// The interface of a directory of providers or consumers, without version and group.
pub(crate) fn interface_of(directory: &ServiceDirectory) -> Option<ServiceKey> {
    tree::category_of_directory(&directory.path)?;
    let (_, name) = path::split(path::parent(&directory.path))?;
    let interface = percent::decode(name).unwrap_or(name.into());
    Some(ServiceKey::new(&interface, None, None))
}

/// Another directory of the same interface; `None` for an application.
pub(crate) fn sibling(directory: &ServiceDirectory, category: Category) -> Option<ServiceDirectory> {
    tree::category_of_directory(&directory.path)?;
    let path = format!("{}/{}", path::parent(&directory.path), category.name());
    Some(ServiceDirectory::new(&directory.namespace, &path))
}
