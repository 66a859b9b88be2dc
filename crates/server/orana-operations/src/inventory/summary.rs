//! The row of a service in the index. It takes 16 bytes for each instance.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock};

use ahash::RandomState;
use orana_access::{AccessDenied, Caller};
use orana_core::registry::tree;
use orana_core::{ServiceKey, ServiceUrl, percent};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{
    InstanceAddress, InstanceKind, InstanceRecord, InstanceRef, Permission, ServiceDirectory, State, drain,
};
use orana_wire::discovery::ApplicationNames;

use super::mapping::MappedInstance;
use super::registration::{
    RegisteredProcess, ServiceKind, name_of_directory, read_consumers, read_directory, release_of, sibling, state_of,
};

pub(super) const MAPPINGS: &str = "/dubbo/mapping";
/// Clients choose the names. Further groups of a service count for its last one.
const MAX_GROUPS: usize = 1_000;
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

#[derive(Clone)]
pub(crate) struct ServiceSummary {
    /// `INTERFACE:VERSION:GROUP` or the name. `@REGISTRY-GROUP@NAMESPACE` follows unless both are the
    /// default.
    pub(crate) id: String,
    pub(crate) key: ServiceKey,
    pub(crate) kind: ServiceKind,
    /// The directory of the providers.
    pub(crate) directory: ServiceDirectory,
    pub(crate) taking_calls: usize,
    pub(crate) groups: Vec<ProcessGroup>,
    /// The applications that Dubbo 3 maps the interface to.
    pub(crate) mapped_applications: Vec<String>,
    /// Host hash and port of the providers that have registered only their application, sorted.
    pub(crate) mapped_providers: Vec<(u32, u16)>,
    /// The part of `taking_calls` for which the mapping is the only evidence.
    pub(crate) unconfirmed: usize,
    /// Id and applications, in lower case.
    pub(super) search_text: String,
    entries: Vec<IndexEntry>,
    /// One bit for each host, so that a search skips the entries of most services.
    host_filter: [u64; 16],
}

/// The processes of one application and Dubbo version on one side of a service.
#[derive(Clone)]
pub(crate) struct ProcessGroup {
    pub(crate) application: Arc<str>,
    pub(crate) release: Arc<str>,
    pub(crate) is_consumer: bool,
    pub(crate) count: usize,
}

#[derive(Clone, Copy)]
struct IndexEntry {
    /// Of the registration, so that an unchanged one is not parsed again.
    hash: u64,
    host_hash: u32,
    port: u16,
    group: u16,
}

pub(super) fn host_hash(address: &InstanceAddress<'_>) -> u32 {
    HASHER.hash_one(&address.host) as u32
}

/// A parameter of an encoded URL, without the cost of decoding all others.
fn encoded_parameter<'a>(name: &'a str, key: &str) -> Option<&'a str> {
    let mut places = name.match_indices(key).map(|(at, _)| name.split_at(at));
    let (_, pair) = places.find(|(before, _)| before.ends_with("%26") || before.ends_with("%3F"))?;
    pair.strip_prefix(key)?.split("%26").next()
}

fn classify(
    state: &State,
    directory: &str,
    name: &str,
    instance: &InstanceRef<'_>,
) -> Option<(ServiceKey, ServiceKind, ProcessGroup)> {
    let group = |application: &str, release: &str| ProcessGroup {
        application: application.into(),
        release: release.into(),
        is_consumer: !drain::applies_to(directory),
        count: 0,
    };
    if tree::category_of_directory(directory).is_none() {
        // A plain instance has no release, so its URL is not needed.
        if instance.protocol.is_some() && InstanceRecord::decode_kind(instance.data)? == InstanceKind::Plain {
            return Some((ServiceKey::new(name, None, None), ServiceKind::Plain, group(name, "")));
        }
        let process = RegisteredProcess::read(state, directory, instance)?;
        return Some((
            ServiceKey::new(name, None, None),
            process.kind,
            group(name, process.release()),
        ));
    }
    // A node whose name is no valid URL is counted as well.
    let key = ServiceUrl::service_key_of_node(&instance.name).ok().flatten();
    let key = ServiceKey::new(
        name,
        key.as_ref().and_then(ServiceKey::group),
        key.as_ref().and_then(ServiceKey::version),
    );
    let [application, release, protocol] =
        ["application%3D", "release%3D", "dubbo%3D"].map(|key| encoded_parameter(&instance.name, key));
    let [application, release] = [application.unwrap_or_default(), release_of(release, protocol)]
        .map(|text| percent::decode(text).unwrap_or_default());
    Some((key, ServiceKind::Interface, group(&application, &release)))
}

impl ServiceSummary {
    fn new(directory: &ServiceDirectory, key: &ServiceKey, kind: ServiceKind) -> ServiceSummary {
        let (mut id, levels) = match kind {
            ServiceKind::Interface => (rule_id(key), 3),
            _ => (key.interface().to_owned(), 2),
        };
        let root = directory
            .path
            .rsplitn(levels, '/')
            .last()
            .unwrap_or_default()
            .trim_start_matches('/');
        if !matches!(root, "dubbo" | "services") || *directory.namespace != *PUBLIC_NAMESPACE {
            id += &format!("@{root}@{}", directory.namespace);
        }
        ServiceSummary {
            id,
            key: key.clone(),
            kind,
            directory: directory.clone(),
            taking_calls: 0,
            groups: Vec::new(),
            mapped_applications: Vec::new(),
            mapped_providers: Vec::new(),
            unconfirmed: 0,
            search_text: String::new(),
            entries: Vec::new(),
            host_filter: [0; 16],
        }
    }

    /// The services with the providers in `directory`: one for each group and version.
    pub(super) fn read_all(
        state: &State,
        directory: &ServiceDirectory,
        previous: &[Arc<ServiceSummary>],
    ) -> Vec<Arc<ServiceSummary>> {
        let (consumers, encoded) = (sibling(directory, "consumers"), name_of_directory(&directory.path));
        let name = percent::decode(encoded)
            .ok()
            .filter(|_| consumers.is_some())
            .unwrap_or(encoded.into());
        let mut known = HashMap::with_capacity_and_hasher(
            previous.iter().map(|service| service.entries.len()).sum(),
            RandomState::new(),
        );
        known.extend(previous.iter().flat_map(|service| {
            service
                .entries
                .iter()
                .map(move |entry| (entry.hash, (service, entry.group)))
        }));
        let mut services: Vec<ServiceSummary> = Vec::new();
        for listed in [directory].into_iter().chain(&consumers) {
            for instance in state.instances(listed) {
                let (hash, parsed);
                hash = HASHER.hash_one((
                    listed == directory,
                    if consumers.is_some() {
                        instance.name.as_bytes()
                    } else {
                        instance.data
                    },
                ));
                let (key, kind, group) = match known.get(&hash) {
                    Some((service, group)) => (&service.key, service.kind, &service.groups[usize::from(*group)]),
                    None => {
                        parsed = classify(state, &listed.path, &name, &instance);
                        let Some((key, kind, group)) = &parsed else { continue };
                        (key, *kind, group)
                    }
                };
                let position = services
                    .binary_search_by(|service| service.key.cmp(key))
                    .unwrap_or_else(|position| {
                        services.insert(position, ServiceSummary::new(directory, key, kind));
                        position
                    });
                let address = instance.address(&listed.path).unwrap_or(InstanceAddress::parse(""));
                services[position].taking_calls +=
                    usize::from(!group.is_consumer && state_of(state, &instance, &address) == "ok");
                services[position].add(group, hash, &address);
            }
        }
        let in_tree = |path: &str| state.node(path).filter(|_| *directory.namespace == *PUBLIC_NAMESPACE);
        let mapping = (consumers.is_some() && directory.path.starts_with("/dubbo/"))
            .then(|| in_tree(&format!("{MAPPINGS}/{name}"))?.data())
            .flatten()
            .unwrap_or_default();
        let mapping = ApplicationNames::parse(&String::from_utf8_lossy(mapping));
        if services.is_empty()
            && (!mapping.is_empty()
                || [directory]
                    .into_iter()
                    .chain(&consumers)
                    .any(|listed| in_tree(&listed.path).is_some()))
        {
            let kind = if consumers.is_some() {
                ServiceKind::Interface
            } else {
                ServiceKind::Plain
            };
            services.push(ServiceSummary::new(
                directory,
                &ServiceKey::new(&name, None, None),
                kind,
            ));
        }
        let finish = |mut service: ServiceSummary| {
            service.mapped_applications = mapping.iter().take(MAX_GROUPS).map(str::to_owned).collect();
            service.search_text = [&*service.id]
                .into_iter()
                .chain(service.applications(false))
                .chain(mapping.iter())
                .collect::<Vec<_>>()
                .join(" ")
                .to_lowercase();
            service.entries.shrink_to_fit();
            Arc::new(service)
        };
        services.into_iter().map(finish).collect()
    }

    /// The services of one interface, with the providers among `instances`. An instance that has registered
    /// the interface itself provides only the groups and versions that it has registered.
    pub(super) fn join(services: &[Arc<ServiceSummary>], instances: &[&MappedInstance]) -> Vec<Arc<ServiceSummary>> {
        let mut registered = BTreeSet::new();
        for service in services {
            let entries = service.entries.iter();
            let providers = entries.filter(|entry| !service.groups[usize::from(entry.group)].is_consumer);
            registered.extend(providers.map(|entry| (entry.host_hash, entry.port)));
        }
        let mut instances = instances.to_vec();
        instances.retain(|instance| {
            let mut addresses = instance.ports.iter().map(|port| (instance.address.0, *port));
            !addresses.any(|address| registered.contains(&address))
        });
        instances.sort_by_key(|instance| instance.address);
        let join = |service: &Arc<ServiceSummary>| {
            let (mut joined, applications) = (service.clone(), service.applications(false));
            // A row that only the mapping has created stands for all groups and versions.
            let is_provided = |keys: &BTreeSet<ServiceKey>| match service.entries.is_empty() {
                true => keys.iter().any(|key| key.interface() == service.key.interface()),
                false => keys.contains(&service.key),
            };
            for instance in &instances {
                if instance.services.as_deref().is_none_or(is_provided) {
                    let is_confirmed =
                        instance.services.is_some() || applications.contains(&*instance.group.application);
                    let joined = Arc::make_mut(&mut joined);
                    joined.count(&instance.group);
                    joined.mapped_providers.push(instance.address);
                    joined.taking_calls += usize::from(instance.takes_calls);
                    joined.unconfirmed += usize::from(instance.takes_calls && !is_confirmed);
                }
            }
            joined
        };
        services.iter().map(join).collect()
    }

    /// Counts a process, and returns the position of its group.
    fn count(&mut self, group: &ProcessGroup) -> usize {
        let is_same = |known: &ProcessGroup| {
            (known.is_consumer, &known.application, &known.release)
                == (group.is_consumer, &group.application, &group.release)
        };
        let position = self.groups.iter().position(is_same).unwrap_or_else(|| {
            self.groups
                .extend((self.groups.len() < MAX_GROUPS).then(|| ProcessGroup {
                    count: 0,
                    ..group.clone()
                }));
            self.groups.len() - 1
        });
        self.groups[position].count += 1;
        position
    }

    fn add(&mut self, group: &ProcessGroup, hash: u64, address: &InstanceAddress<'_>) {
        let (position, host_hash) = (self.count(group), host_hash(address));
        self.host_filter[host_hash as usize / 64 % 16] |= 1 << (host_hash % 64);
        self.entries.push(IndexEntry {
            hash,
            host_hash,
            port: address.port,
            group: position as u16,
        });
    }

    pub(crate) fn providers(&self) -> usize {
        self.groups
            .iter()
            .filter(|group| !group.is_consumer)
            .map(|group| group.count)
            .sum()
    }

    pub(crate) fn consumers(&self) -> usize {
        self.groups
            .iter()
            .filter(|group| group.is_consumer)
            .map(|group| group.count)
            .sum()
    }

    pub(crate) fn applications(&self, of_consumers: bool) -> BTreeSet<&str> {
        let groups = self.groups.iter().filter(|group| group.is_consumer == of_consumers);
        groups
            .map(|group| &*group.application)
            .filter(|name| !name.is_empty())
            .collect()
    }

    pub(crate) fn involves(&self, application: &str) -> bool {
        self.groups.iter().any(|group| *group.application == *application)
    }

    pub(crate) fn state(&self) -> &'static str {
        match (self.providers(), self.taking_calls) {
            (0, _) if self.consumers() == 0 => "unused",
            (0, _) => "no_provider",
            (_, 0) => "only_drained",
            _ if self.kind == ServiceKind::Interface && self.consumers() == 0 => "no_consumer",
            (_, taking_calls) if taking_calls == self.unconfirmed => "unknown",
            _ => "ok",
        }
    }

    /// Can be true for another host, once in billions of comparisons.
    pub(crate) fn may_have(&self, address: &InstanceAddress<'_>) -> bool {
        let host_hash = host_hash(address);
        self.host_filter[host_hash as usize / 64 % 16] & (1 << (host_hash % 64)) != 0
            && self
                .entries
                .iter()
                .any(|entry| entry.host_hash == host_hash && (address.port == 0 || entry.port == address.port))
    }

    /// Like [`may_have`](Self::may_have), for the providers that have registered only their application.
    pub(crate) fn may_have_mapped(&self, address: &InstanceAddress<'_>) -> bool {
        let (host, providers) = (host_hash(address), &self.mapped_providers);
        let from_host = providers
            .iter()
            .skip(providers.partition_point(|(other, _)| *other < host));
        from_host
            .take_while(|(other, _)| *other == host)
            .any(|(_, port)| address.port == 0 || *port == address.port)
    }

    /// Adds the addresses of the service to `seen`, and returns whether one of them is new.
    pub(crate) fn has_new_addresses(&self, seen: &mut std::collections::HashSet<(u32, u16), RandomState>) -> bool {
        self.entries
            .iter()
            .filter(|entry| seen.insert((entry.host_hash, entry.port)))
            .count()
            > 0
    }

    /// The patterns of an account can name the service, or all applications that provide it.
    pub(crate) fn is_visible(&self, caller: &Caller) -> bool {
        let namespace = &self.directory.namespace;
        caller.sees(namespace, &self.directory.path) || {
            let applications = self.applications(false);
            !self.id.contains('@')
                && !applications.is_empty()
                && applications
                    .iter()
                    .all(|name| caller.sees(namespace, &format!("/services/{name}")))
        }
    }

    pub(crate) fn check_change(&self, caller: &Caller) -> Result<(), AccessDenied> {
        if self.is_visible(caller) {
            Ok(())
        } else {
            caller.check_path(&self.directory.namespace, &self.directory.path)
        }
    }

    /// Whether an access list hides the registrations from ZooKeeper clients without a password.
    pub(crate) fn is_protected(&self, state: &State) -> bool {
        state
            .node(&self.directory.path)
            .is_some_and(|node| !node.permits(Permission::Read, &[]))
    }

    /// `INTERFACE:VERSION:GROUP`, the beginning of the keys of its rules.
    pub(crate) fn rule_id(&self) -> String {
        rule_id(&self.key)
    }

    pub(crate) fn contains(&self, url: &ServiceUrl) -> bool {
        self.kind != ServiceKind::Interface
            || url
                .service_key()
                .is_some_and(|key| (key.group(), key.version()) == (self.key.group(), self.key.version()))
    }

    pub(crate) fn read_providers(&self, state: &State) -> Vec<RegisteredProcess> {
        let mut providers = read_directory(state, &self.directory);
        providers.retain(|provider| self.contains(&provider.url));
        let applications = self.mapped_applications.iter();
        for name in applications.filter(|_| !self.mapped_providers.is_empty()) {
            let instances = read_directory(
                state,
                &ServiceDirectory::new(PUBLIC_NAMESPACE, &format!("/services/{name}")),
            );
            providers.extend(
                instances
                    .into_iter()
                    .filter(|instance| {
                        instance.kind == ServiceKind::Application && self.may_have_mapped(&instance.address)
                    })
                    .map(|instance| RegisteredProcess {
                        url: self.name_in(&instance.url),
                        ..instance
                    }),
            );
        }
        providers
    }

    pub(crate) fn read_consumers(&self, state: &State) -> Vec<RegisteredProcess> {
        read_consumers(state, &self.directory)
            .into_iter()
            .filter(|consumer| self.contains(&consumer.url))
            .collect()
    }

    /// The URL with the interface, group and version of this service.
    pub(crate) fn name_in(&self, url: &ServiceUrl) -> ServiceUrl {
        let parts = [
            ("interface", Some(self.key.interface())),
            ("group", self.key.group()),
            ("version", self.key.version()),
        ];
        url.edit()
            .path(self.key.interface())
            .extend(parts.into_iter().filter_map(|(name, value)| Some((name, value?))))
            .build()
    }
}

fn rule_id(key: &ServiceKey) -> String {
    [
        key.interface(),
        key.version().unwrap_or_default(),
        key.group().unwrap_or_default(),
    ]
    .join(":")
}
