//! All instances as Eureka clients see them, with the changes of the last minutes. It is read from the state,
//! so each member of a cluster has the same one.
//!
//! Clients fetch the changes, apply them to their copy, and compare its hash with that of the registry. So a
//! list of changes may contain more than the client has missed, but never less. After a start, the deletions
//! of the last minutes are unknown. Clients that have missed one notice it by the hash, because all instances
//! that were added or changed since are listed.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ahash::RandomState;
use orana_member::MemberHandle;
use orana_state::ClientProtocol;
use orana_wire::eureka::{ActionType, ApplicationsHead, DocumentFormat, InstanceDetail, InstanceInfo, hash_code};

use super::instance_record::to_listed;
use super::service_index::{ChangedServices, ServiceIndex};
use crate::instances::ServiceInstances;

/// How long the list of changes contains a change. Clients that poll less often fetch everything.
const CHANGE_RETENTION: Duration = Duration::from_secs(180);

/// The applications at one moment.
#[derive(Clone, Default)]
pub(super) struct ApplicationList {
    /// [`ServiceIndex::generation`] before the list was read.
    generation: Option<u64>,
    /// By name in upper case.
    applications: BTreeMap<Arc<str>, Arc<Application>>,
    /// Instances that were removed, by application.
    removed: BTreeMap<Arc<str>, Vec<RemovedInstance>>,
    /// The last change of the state that the list reflects.
    revision: i64,
}

/// One application with its instances.
pub(super) struct Application {
    name: Arc<str>,
    instances: Vec<ListedInstance>,
    encoded: [OnceLock<String>; 4],
}

struct ListedInstance {
    info: InstanceInfo,
    action: ActionType,
    /// Milliseconds since 1970.
    changed_at: i64,
}

#[derive(Clone)]
struct RemovedInstance {
    info: Arc<InstanceInfo>,
    /// Milliseconds since 1970.
    removed_at: i64,
}

impl ApplicationList {
    /// Whether nothing has changed since the list was read.
    pub(super) fn is_current(&self, index: &ServiceIndex) -> bool {
        self.generation == Some(index.generation())
    }

    /// Reads the services that have changed. `now` is in milliseconds since 1970.
    pub(super) fn update(&mut self, member: &MemberHandle, index: &ServiceIndex, now: i64) {
        // Before the first read, so that no change is missed.
        let generation = index.generation();
        let ChangedServices { all, names } = index.take_changed();
        let mut changed: BTreeSet<String> = names.iter().map(|name| name.to_uppercase()).collect();
        if all {
            changed.extend(index.all_names().iter().map(|name| name.to_uppercase()));
            changed.extend(self.applications.keys().map(|name| name.to_string()));
        }
        let is_first = self.generation.is_none();
        for name in changed {
            let mut instances = Vec::new();
            for service in index.services(&name) {
                let read = member.read(|state| ServiceInstances::read(state, &service));
                self.revision = self.revision.max(read.revision);
                let visible = read.visible_to(ClientProtocol::Eureka);
                instances.extend(visible.map(|instance| to_listed(&name, service.service(), instance)));
            }
            self.replace(&name, instances, now, is_first);
        }
        self.generation = Some(generation);
        self.forget_removed(now);
    }

    /// Replaces the instances of an application. In the `first` list, the state knows when they have changed.
    fn replace(&mut self, name: &str, instances: Vec<InstanceInfo>, now: i64, is_first: bool) {
        let previous = self.applications.remove(name);
        let mut known: HashMap<&str, &ListedInstance, RandomState> = HashMap::default();
        let previous_instances = previous.iter().flat_map(|application| &application.instances);
        known.extend(previous_instances.map(|listed| (listed.info.instance_id.as_str(), listed)));
        let mut seen = BTreeSet::new();
        let mut listed = Vec::with_capacity(instances.len());
        for info in instances {
            // Clients identify instances by their ids. The first one was registered through Eureka.
            if !seen.insert(info.instance_id.clone()) {
                continue;
            }
            let (action, changed_at) = match known.remove(info.instance_id.as_str()) {
                Some(previous) if previous.info == info => (previous.action, previous.changed_at),
                Some(_) => (ActionType::Modified, now),
                None if is_first => (ActionType::Added, info.last_updated.cast_signed()),
                None => (ActionType::Added, now),
            };
            listed.push(ListedInstance {
                info,
                action,
                changed_at,
            });
        }
        let name: Arc<str> = name.into();
        let removed = self.removed.entry(name.clone()).or_default();
        removed.retain(|removed| !seen.contains(&removed.info.instance_id));
        removed.extend(known.into_values().map(|gone| RemovedInstance {
            info: Arc::new(gone.info.clone()),
            removed_at: now,
        }));
        if !listed.is_empty() {
            let application = Application {
                name: name.clone(),
                instances: listed,
                encoded: Default::default(),
            };
            self.applications.insert(name, Arc::new(application));
        }
    }

    fn forget_removed(&mut self, now: i64) {
        let since = retained_since(now);
        self.removed.retain(|_, removed| {
            removed.retain(|removed| removed.removed_at >= since);
            !removed.is_empty()
        });
    }

    /// One application by its name in upper case.
    pub(super) fn application(&self, name: &str) -> Option<&Application> {
        self.applications.get(name).map(|application| &**application)
    }

    /// The instances with this id in all applications.
    pub(super) fn instances_with_id(&self, id: &str) -> impl Iterator<Item = &InstanceInfo> {
        let applications = self.applications.values();
        applications.filter_map(move |application| application.instance(id))
    }

    /// The instances that callers find under a name, as a document.
    pub(super) fn encode_vip(
        &self,
        name: &str,
        is_secure: bool,
        format: DocumentFormat,
        detail: InstanceDetail,
    ) -> String {
        let has_name = |instance: &InstanceInfo| {
            let names = match is_secure {
                true => &instance.secure_vip_address,
                false => &instance.vip_address,
            };
            let mut names = names.iter().flat_map(|names| names.split(','));
            names.any(|vip| vip.trim().to_uppercase() == name.to_uppercase())
        };
        self.encode_selected(&has_name, format, detail)
    }

    /// Some of the instances, as a document.
    pub(super) fn encode_selected(
        &self,
        is_wanted: &dyn Fn(&InstanceInfo) -> bool,
        format: DocumentFormat,
        detail: InstanceDetail,
    ) -> String {
        let mut statuses = Vec::new();
        let mut applications = Vec::new();
        for application in self.applications.values() {
            let found: Vec<_> = application.infos().filter(|instance| is_wanted(instance)).collect();
            if !found.is_empty() {
                statuses.extend(found.iter().map(|instance| instance.status));
                let found = found.into_iter().map(|instance| (instance, instance.action));
                applications.push(format.encode_application(detail, &application.name, found));
            }
        }
        let hash_code = hash_code(statuses.into_iter());
        format.applications(self.head(&hash_code), applications.iter().map(String::as_str))
    }

    /// All applications, as a document.
    pub(super) fn encode_all(&self, format: DocumentFormat, detail: InstanceDetail) -> String {
        let applications = self.applications.values();
        let encoded = applications.map(|application| application.encoded(format, detail));
        format.applications(self.head(&self.hash_code()), encoded)
    }

    /// The instances that have changed, as a document.
    pub(super) fn encode_changes(&self, format: DocumentFormat, detail: InstanceDetail, now: i64) -> String {
        let since = retained_since(now);
        let names: BTreeSet<&Arc<str>> = self.applications.keys().chain(self.removed.keys()).collect();
        let encoded = names.into_iter().filter_map(|name| {
            let instances = self.applications.get(name).into_iter().flat_map(|list| &list.instances);
            let changed = instances.filter(|instance| instance.changed_at >= since);
            let changed = changed.map(|instance| (&instance.info, instance.action));
            // Java clients add an application that they do not know with all its entries, deleted ones
            // included, at the first entry that was not deleted. They remove only those that follow.
            let removed = self.removed.get(name).into_iter().flatten();
            let removed = removed.map(|removed| (&*removed.info, ActionType::Deleted));
            let mut entries = changed.chain(removed).peekable();
            entries.peek()?;
            Some(format.encode_application(detail, name, entries))
        });
        let encoded: Vec<String> = encoded.collect();
        format.applications(self.head(&self.hash_code()), encoded.iter().map(String::as_str))
    }

    fn head<'a>(&self, hash_code: &'a str) -> ApplicationsHead<'a> {
        ApplicationsHead {
            version: self.revision,
            hash_code,
        }
    }

    /// Clients compute the same from all instances that they got, whatever their status.
    fn hash_code(&self) -> String {
        let instances = self.applications.values().flat_map(|application| application.infos());
        hash_code(instances.map(|instance| instance.status))
    }
}

fn retained_since(now: i64) -> i64 {
    now.saturating_sub_unsigned(CHANGE_RETENTION.as_millis() as u64)
}

impl Application {
    /// The instance with this id.
    pub(super) fn instance(&self, id: &str) -> Option<&InstanceInfo> {
        self.infos().find(|instance| instance.instance_id == id)
    }

    /// The application as a part of a document.
    pub(super) fn encoded(&self, format: DocumentFormat, detail: InstanceDetail) -> &str {
        let encode = || {
            let instances = self.instances.iter().map(|listed| (&listed.info, listed.action));
            format.encode_application(detail, &self.name, instances)
        };
        let index = 2 * usize::from(format == DocumentFormat::Xml) + usize::from(detail == InstanceDetail::Compact);
        match self.encoded.get(index) {
            Some(encoded) => encoded.get_or_init(encode),
            None => "",
        }
    }

    fn infos(&self) -> impl Iterator<Item = &InstanceInfo> {
        self.instances.iter().map(|listed| &listed.info)
    }
}
