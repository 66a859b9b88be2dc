//! Turns the entries of a directory into instances, whichever protocol wrote them. All readers of instances use this.
//! An entry is parsed once, and keeps sharing its name and data with the state.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use ahash::RandomState;
use indexmap::IndexMap;
use orana_core::registry::tree;
use orana_core::{Category, Revision, ServiceKey};
use orana_state::setting::{InstanceKey, InstanceSetting};
use orana_state::{
    Address, ClientProtocol, EntryVersion, InstanceRef, Permission, ServiceDirectory, State, drain,
    is_service_directory,
};
use smallvec::SmallVec;

use crate::config::mapped_applications;
use crate::instance::{EntryRole, Instance, ListReader, ListedEntry, ProcessFacts, Registration, listed};
use crate::service::{ApplicationProvider, ServiceSettings};

/// Caps how many ignored entries a listing describes.
const MAX_IGNORED_ENTRIES: usize = 100;
const MAX_IGNORED_NAME_BYTES: usize = 300;

static NEXT_SERIAL: AtomicU64 = AtomicU64::new(0);

/// The instances in one directory at one revision. All readers share it.
#[derive(Debug)]
pub struct Listing {
    /// The directory.
    pub directory: ServiceDirectory,
    /// Increases with each change to the instances, and is the same on every member. Neither holds for a listing with
    /// provisional changes; see [`State::revision_of`].
    pub revision: Revision,
    /// Uniquely identifies this listing on this member.
    pub serial: u64,
    /// Whether the directory exists, with or without instances.
    pub is_known: bool,
    /// Whether an ACL hides the directory from ZooKeeper clients without a password.
    pub is_protected: bool,
    /// The instances. A directory of an interface has a group for each version and group of its URLs.
    pub groups: Vec<InstanceGroup>,
    /// The entries that are not valid instances for this directory.
    pub ignored: Arc<[IgnoredEntry]>,
    /// Whether the directory belongs to a service.
    pub(crate) is_indexed: bool,
    /// Whether a registration has no lease, so that the instance may need health checks.
    pub(crate) has_persistent: bool,
    /// For an interface, the applications that Dubbo 3 maps it to.
    pub mapped_applications: Vec<String>,
    /// For an application, the services that its instances provide. Computed when an interface first needs them.
    pub(crate) providers: OnceLock<Vec<ApplicationProvider>>,
}

/// The instances of one service in a [`Listing`].
#[derive(Clone, Debug)]
pub struct InstanceGroup {
    /// Interface, version and group; `None` for an application.
    pub key: Option<ServiceKey>,
    /// What the entries are.
    pub role: EntryRole,
    /// In the order of their first registration, those of ZooKeeper clients first.
    pub instances: Arc<[Instance]>,
}

/// An entry in a service's directory that is not an instance of the service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IgnoredEntry {
    /// The beginning of its name.
    pub name: String,
    /// Why it does not count.
    pub reason: String,
}

/// The registrations with an equal identity are one instance.
#[derive(PartialEq, Eq, Hash)]
struct InstanceIdentity {
    address: Address<'static>,
    /// Consumers have no port, so their application and process id tell them apart.
    process: Option<(Arc<str>, u32)>,
}

type GroupedEntries = IndexMap<InstanceIdentity, SmallVec<Registration, 1>, RandomState>;

/// Collects the entries of a directory.
struct ListingReader<'p> {
    parsed: HashMap<EntryVersion, (&'p Instance, &'p Registration), RandomState>,
    facts: HashSet<Arc<ProcessFacts>, RandomState>,
    groups: BTreeMap<(EntryRole, Option<Arc<ServiceKey>>), GroupedEntries>,
    ignored: Vec<IgnoredEntry>,
}

impl Listing {
    /// Reads a directory. `previous` saves parsing the entries that have not changed.
    pub fn read(state: &State, directory: &ServiceDirectory, previous: Option<&Listing>) -> Listing {
        let changed = state.directory_changed(directory);
        let is_protected = directory.namespace.is_public()
            && (state.node(&directory.path)).is_some_and(|node| !node.permits(Permission::Read, &[]));
        let mut revision = changed.unwrap_or_default();
        let mut has_persistent = false;
        let mut reader = ListingReader::new(previous);
        for entry in state.instances(directory) {
            revision = revision.max(entry.version.changed);
            has_persistent |= entry.lease.is_none();
            reader.add(&directory.path, is_protected, &entry);
        }
        let settings = reader.read_settings(state, directory);
        let groups = reader.build_groups(state, directory, &settings);
        let category = tree::category_of_directory(&directory.path);
        let mapped_applications = match category {
            Some(Category::Providers) => mapped_applications(state, directory),
            _ => Vec::new(),
        };
        let has_service = match category {
            Some(_) => is_service_directory(&directory.path) && changed.is_some(),
            None => {
                let has_registered = state
                    .registrations_changed(&directory.namespace, &directory.path)
                    .is_some();
                let is_application = changed.is_some() && tree::is_application_directory(&directory.path);
                has_registered || is_application || !groups.is_empty()
            }
        };
        Listing {
            directory: directory.clone(),
            revision: state.revision_of(revision),
            serial: NEXT_SERIAL.fetch_add(1, Ordering::Relaxed),
            is_known: changed.is_some(),
            is_protected,
            groups,
            ignored: reader.ignored.into(),
            is_indexed: has_service
                || !mapped_applications.is_empty()
                || !state.site_policies(directory).is_empty()
                || !ServiceSettings::services_in(state, directory).is_empty(),
            has_persistent,
            mapped_applications,
            providers: OnceLock::new(),
        }
    }

    /// The instances of all groups.
    pub fn instances(&self) -> impl Iterator<Item = &Instance> + Clone {
        self.groups.iter().flat_map(|group| group.instances.iter())
    }

    /// The instances of one service. `key` is `None` for an application.
    pub fn instances_of(&self, key: Option<&ServiceKey>) -> &[Instance] {
        let mut groups = self.groups.iter();
        let group = groups.find(|group| group.role != EntryRole::Rule && group.key.as_ref() == key);
        group.map_or(&[], |group| &group.instances)
    }

    /// What a client gets that reads the whole directory.
    pub fn listed(&self, reader: ListReader) -> Vec<ListedEntry<'_>> {
        listed(self.instances(), reader)
    }
}

impl<'p> ListingReader<'p> {
    fn new(previous: Option<&'p Listing>) -> ListingReader<'p> {
        let mut parsed = HashMap::default();
        for instance in previous.into_iter().flat_map(Listing::instances) {
            for registration in &instance.registrations {
                parsed.insert(registration.version, (instance, registration));
            }
        }
        ListingReader {
            parsed,
            facts: HashSet::default(),
            groups: BTreeMap::new(),
            ignored: Vec::new(),
        }
    }

    fn add(&mut self, directory: &str, is_protected: bool, entry: &InstanceRef<'_>) {
        let parsed = match self.parsed.get(&entry.version) {
            Some((instance, registration)) => Ok((instance.address.clone(), (*registration).clone())),
            None => Registration::parse(directory, entry),
        };
        let (address, mut registration) = match parsed {
            Ok(parsed) => parsed,
            Err(reason) => return self.ignore(&entry.name, reason),
        };
        registration.watch_state(entry, is_protected);
        match self.facts.get(&registration.facts) {
            Some(equal) => registration.facts = equal.clone(),
            None => _ = self.facts.insert(registration.facts.clone()),
        }
        let facts = &registration.facts;
        if let Some(reason) = facts.misfiled {
            self.ignore(&entry.name, reason.to_owned());
        }
        let process = (facts.role == EntryRole::Consumer).then(|| (facts.application.clone(), registration.process_id));
        let group = self.groups.entry((facts.role, facts.key.clone())).or_default();
        let identity = InstanceIdentity { address, process };
        group.entry(identity).or_default().push(registration);
    }

    fn ignore(&mut self, name: &str, reason: String) {
        if self.ignored.len() < MAX_IGNORED_ENTRIES {
            let name = name[..name.floor_char_boundary(MAX_IGNORED_NAME_BYTES)].to_owned();
            self.ignored.push(IgnoredEntry { name, reason });
        }
    }

    fn read_settings(
        &mut self,
        state: &State,
        directory: &ServiceDirectory,
    ) -> BTreeMap<InstanceKey, Arc<InstanceSetting>> {
        let mut settings = BTreeMap::new();
        for stored in state.settings(directory) {
            match stored.setting {
                Some(setting) => _ = settings.insert(stored.instance, Arc::new(setting)),
                None => {
                    let reason = "its setting cannot be read and has no effect; a newer version may have written it";
                    self.ignore(&stored.instance.address().to_string(), reason.to_owned());
                }
            }
        }
        settings
    }

    fn build_groups(
        &mut self,
        state: &State,
        directory: &ServiceDirectory,
        settings: &BTreeMap<InstanceKey, Arc<InstanceSetting>>,
    ) -> Vec<InstanceGroup> {
        let has_drains = state.has_drains() && drain::applies_to(&directory.path);
        let mut groups = Vec::with_capacity(self.groups.len());
        for ((role, key), entries) in std::mem::take(&mut self.groups) {
            let instances = entries.into_iter().map(|(identity, registrations)| {
                let mut instance = Instance::new(identity.address, registrations);
                if has_drains && role == EntryRole::Provider {
                    let protocol = instance.is_remote().then_some(ClientProtocol::Site);
                    instance.is_drained =
                        state.is_drained(&directory.namespace, &directory.path, &instance.address, protocol);
                }
                if !settings.is_empty() {
                    instance.setting = settings.get(&instance.key()).cloned();
                }
                instance
            });
            groups.push(InstanceGroup {
                key: key.as_deref().cloned(),
                role,
                instances: instances.collect(),
            });
        }
        groups
    }
}

#[cfg(test)]
mod tests {
    use orana_state::{Area, ClientProtocol, CommandAction, RecordWrite};

    use super::*;
    use crate::fixture::Fixture;

    #[test]
    fn the_clients_of_one_address_are_one_instance() {
        let mut fixture = Fixture::default();
        fixture.create(
            "/services/shop/z",
            r#"{"name":"shop","id":"z","address":"h","port":1,"registrationTimeUTC":1}"#,
        );
        fixture.register(ClientProtocol::Eureka, "e", 1, |_| {});
        fixture.register(ClientProtocol::Nacos, "h:2", 2, |_| {});
        fixture.create("/services/shop/static", r#"{"address":"h","port":3}"#);
        fixture.create("/services/shop/lock", r#"{"address":"h"}"#);
        let listing = fixture.listing("/services/shop");
        let instances = listing
            .instances()
            .map(|instance| (instance.address.port, instance.registrations.len()));
        assert_eq!(instances.collect::<Vec<_>>(), [(1, 2), (3, 1), (2, 1)]);
        assert_eq!(listing.ignored[0].name, "lock");
    }

    #[test]
    fn an_entry_that_is_no_provider_is_shown_with_the_reason() {
        let mut fixture = Fixture::default();
        fixture.create_url("providers", "dubbo://h:1/a.B?version=1&timestamp=1");
        fixture.create_url("providers", "dubbo://h:1/a.B?version=1&timestamp=2");
        fixture.create_url("providers", "override://0.0.0.0/a.B?version=1&timeout=5");
        fixture.create("/dubbo/a.B/providers/dubbo%3A%2F%2Fh%3A2%2Fa.B%3Fx%3D%9d%b", "");
        let listing = fixture.listing("/dubbo/a.B/providers");
        assert_eq!(listing.instances_of(Some(&ServiceKey::parse("a.B:1"))).len(), 1);
        let reasons: Vec<_> = listing.ignored.iter().map(|entry| &entry.reason).collect();
        assert!(
            reasons[0].contains("rule") && reasons[1].contains("not a valid URL"),
            "{reasons:?}"
        );
        assert_eq!(
            listing.listed(ListReader::Http).len(),
            3,
            "as ZooKeeper clients see them"
        );
    }

    #[test]
    fn a_consumer_is_a_process() {
        let mut fixture = Fixture::default();
        for (pid, timestamp) in [(7, 1), (7, 2), (7, 3), (8, 4)] {
            let url = format!("consumer://h/a.B?category=consumers&application=web&pid={pid}&timestamp={timestamp}");
            fixture.create_url("consumers", &url);
        }
        assert_eq!(fixture.listing("/dubbo/a.B/consumers").instances().count(), 2);
    }

    #[test]
    fn a_drain_leaves_a_misfiled_rule_in_the_lists_of_all_protocols() {
        let mut fixture = Fixture::default();
        fixture.create_url("providers", "override://h:1/a.B?timeout=5");
        fixture.apply(CommandAction::WriteRecord(RecordWrite::new(
            Area::Drains,
            &["h"],
            Some(Vec::new()),
        )));
        let path = "/dubbo/a.B/providers";
        assert_eq!(fixture.state.node(path).expect("a directory").children().count(), 1);
        assert_eq!(fixture.listing(path).listed(ListReader::Http).len(), 1);
    }
}
