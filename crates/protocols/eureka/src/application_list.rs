//! All instances as Eureka clients see them, with the changes of the last minutes. It shares the listings of the
//! catalog, and remembers only when each instance has changed.
//!
//! Clients fetch the changes, apply them to their copy, and compare its hash with that of the registry. So a
//! list of changes may contain more than the client has missed, but never less. A new list does not know what
//! was removed before it. All its instances count as new, so a client with a removed one has another hash.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ahash::RandomState;
use bytes::Bytes;
use orana_catalog::{Catalog, ListReader, ListedEntry, Listing};
use orana_core::{Revision, Timestamp};
use orana_state::{ClientProtocol, ServiceDirectory, path};
use orana_wire::eureka::{
    ActionType, ApplicationsHead, DocumentFormat, InstanceDetail, InstanceInfo, InstanceStatus, hash_code,
};

use crate::instance_record::to_listed;

/// How long the list of changes contains a change. Clients that poll less often fetch everything.
const CHANGE_RETENTION: Duration = Duration::from_secs(180);

static NEXT_SERIAL: AtomicU64 = AtomicU64::new(0);

/// Whether a client may see the instances in a directory.
pub(crate) type Visibility<'a> = &'a dyn Fn(&ServiceDirectory) -> bool;

/// The [`Visibility`] of an account without scopes.
pub(crate) fn sees_all(_: &ServiceDirectory) -> bool {
    true
}

/// How a client wants its documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct DocumentStyle {
    pub(crate) format: DocumentFormat,
    pub(crate) detail: InstanceDetail,
}

/// The applications at one moment. A copy is cheap.
#[derive(Clone, Default)]
pub(crate) struct ApplicationList {
    /// [`Catalog::generation`] before the list was read.
    generation: Option<u64>,
    /// By name in capitals.
    applications: Arc<BTreeMap<Arc<str>, Arc<Application>>>,
    /// Instances that were removed, by application.
    removed: Arc<BTreeMap<Arc<str>, Vec<RemovedInstance>>>,
    /// The last change of the state that the list reflects.
    revision: Revision,
}

/// The services whose names differ only in case.
pub(crate) struct Application {
    name: Arc<str>,
    serial: u64,
    listings: Vec<Arc<Listing>>,
    /// One for each of [`Application::entries`].
    changes: Vec<LastChange>,
}

/// One instance of an application.
pub(crate) struct ApplicationEntry<'a> {
    app: &'a str,
    pub(crate) directory: &'a ServiceDirectory,
    pub(crate) listed: ListedEntry<'a>,
}

#[derive(Clone, Copy)]
struct LastChange {
    status: InstanceStatus,
    action: ActionType,
    at: Timestamp,
}

#[derive(Clone)]
struct RemovedInstance {
    info: Arc<InstanceInfo>,
    directory: ServiceDirectory,
    removed_at: Timestamp,
}

impl ApplicationList {
    /// Whether nothing has changed since the list was read.
    pub(crate) fn is_current(&self, catalog: &Catalog) -> bool {
        self.generation == Some(catalog.generation())
    }

    /// Follows the catalog. Blocks.
    pub(crate) fn update(&mut self, catalog: &Catalog, now: Timestamp) {
        // Before the first read, so that no change is missed.
        self.generation = Some(catalog.generation());
        self.replace(catalog.application_listings(), now);
    }

    fn replace(&mut self, listings: Vec<Arc<Listing>>, now: Timestamp) {
        let mut by_name: BTreeMap<String, Vec<Arc<Listing>>> = BTreeMap::new();
        for listing in listings {
            self.revision = self.revision.max(listing.revision);
            if !listing.groups.is_empty() {
                let name = service_name(&listing.directory).to_uppercase();
                by_name.entry(name).or_default().push(listing);
            }
        }
        for name in self.applications.keys() {
            if !by_name.contains_key(&**name) {
                by_name.insert(name.to_string(), Vec::new());
            }
        }
        for (name, mut listings) in by_name {
            listings.sort_by(|one, other| other.directory.path.cmp(&one.directory.path));
            let previous = self.applications.get(&*name).cloned();
            if !previous.as_ref().is_some_and(|previous| previous.is_made_of(&listings)) {
                self.replace_application(name.into(), listings, previous.as_deref(), now);
            }
        }
        let since = now - CHANGE_RETENTION;
        Arc::make_mut(&mut self.removed).retain(|_, removed| {
            removed.retain(|removed| removed.removed_at >= since);
            !removed.is_empty()
        });
    }

    fn replace_application(
        &mut self,
        name: Arc<str>,
        listings: Vec<Arc<Listing>>,
        previous: Option<&Application>,
        now: Timestamp,
    ) {
        let mut application = Application {
            name: name.clone(),
            serial: NEXT_SERIAL.fetch_add(1, Ordering::Relaxed),
            listings,
            changes: Vec::new(),
        };
        let known = previous.into_iter().flat_map(Application::entries_with_changes);
        let mut known: HashMap<_, _, RandomState> = known
            .map(|(entry, change)| (entry.listed.registration.id(), (entry, change)))
            .collect();
        let removed = Arc::make_mut(&mut self.removed).entry(name.clone()).or_default();
        let mut changes = Vec::new();
        for entry in application.entries() {
            let id = entry.listed.registration.id();
            let change = |action| LastChange {
                status: entry.info().status,
                action,
                at: now,
            };
            changes.push(match known.remove(&*id) {
                Some((before, change)) if before.listed == entry.listed => change,
                Some(_) => change(ActionType::Modified),
                None => {
                    removed.retain(|removed| removed.info.instance_id != id);
                    change(ActionType::Added)
                }
            });
        }
        removed.extend(known.into_values().map(|(gone, _)| RemovedInstance {
            info: Arc::new(gone.info()),
            directory: gone.directory.clone(),
            removed_at: now,
        }));
        application.changes = changes;
        let applications = Arc::make_mut(&mut self.applications);
        if application.listings.is_empty() {
            applications.remove(&name);
        } else {
            applications.insert(name, Arc::new(application));
        }
    }

    /// One application by its name in capitals.
    pub(crate) fn application(&self, name: &str) -> Option<&Application> {
        let application = self.applications.get(name)?;
        (!application.changes.is_empty()).then_some(&**application)
    }

    /// The applications with instances.
    pub(crate) fn applications(&self) -> impl Iterator<Item = &Application> {
        let all = self.applications.values().map(|application| &**application);
        all.filter(|application| !application.changes.is_empty())
    }

    /// Some of the instances, as a document. `select` returns the wanted ones.
    pub(crate) fn encode_selected(
        &self,
        style: DocumentStyle,
        select: impl Fn(&ApplicationEntry<'_>) -> Option<InstanceInfo>,
    ) -> String {
        let mut statuses = Vec::new();
        let mut applications = Vec::new();
        for application in self.applications() {
            let found: Vec<_> = application.entries().iter().filter_map(&select).collect();
            if !found.is_empty() {
                statuses.extend(found.iter().map(|instance| instance.status));
                let found = found.iter().map(|instance| (instance, instance.action));
                applications.push(style.format.encode_application(style.detail, &application.name, found));
            }
        }
        let hash_code = hash_code(statuses.into_iter());
        style
            .format
            .applications(self.head(&hash_code), applications.iter().map(String::as_str))
    }

    /// All applications, as a document.
    pub(crate) fn encode_all(&self, catalog: &Catalog, style: DocumentStyle) -> String {
        let parts: Vec<Bytes> = self
            .applications()
            .map(|application| application.encoded(catalog, style))
            .collect();
        style.format.applications(
            self.head(&self.hash_code(&sees_all)),
            parts.iter().map(|part| as_text(part)),
        )
    }

    /// The instances that have changed, as a document. Its hash code, too, covers only what the client `sees`.
    pub(crate) fn encode_changes(&self, style: DocumentStyle, now: Timestamp, sees: Visibility<'_>) -> String {
        let since = now - CHANGE_RETENTION;
        let names: BTreeSet<&Arc<str>> = self.applications.keys().chain(self.removed.keys()).collect();
        let encoded = names.into_iter().filter_map(|name| {
            let changed = self
                .applications
                .get(name)
                .map_or(Vec::new(), |application| application.changed_since(since, sees));
            let changed = changed.iter().map(|(info, action)| (info, *action));
            // Java clients add an application that they do not know with all its entries, deleted ones
            // included, at the first entry that was not deleted. They remove only those that follow.
            let removed = self.removed.get(name).into_iter().flatten();
            let removed = removed.filter(|removed| removed.removed_at >= since && sees(&removed.directory));
            let mut entries = changed
                .chain(removed.map(|removed| (&*removed.info, ActionType::Deleted)))
                .peekable();
            entries.peek()?;
            Some(style.format.encode_application(style.detail, name, entries))
        });
        let encoded: Vec<String> = encoded.collect();
        style
            .format
            .applications(self.head(&self.hash_code(sees)), encoded.iter().map(String::as_str))
    }

    fn head<'a>(&self, hash_code: &'a str) -> ApplicationsHead<'a> {
        ApplicationsHead {
            version: self.revision.0,
            hash_code,
        }
    }

    /// Clients compute the same from all instances that they got, whatever their status.
    fn hash_code(&self, sees: Visibility<'_>) -> String {
        let applications = self.applications.values();
        hash_code(applications.flat_map(|application| application.statuses(sees)))
    }
}

impl Application {
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    fn is_made_of(&self, listings: &[Arc<Listing>]) -> bool {
        let serial = |listing: &Arc<Listing>| listing.serial;
        self.listings.iter().map(serial).eq(listings.iter().map(serial))
    }

    /// Clients identify instances by their ids. Of several with one id, that of a Eureka client counts.
    pub(crate) fn entries(&self) -> Vec<ApplicationEntry<'_>> {
        let mut entries = Vec::new();
        for listing in &self.listings {
            entries.extend(
                listing
                    .listed(ListReader::Eureka)
                    .into_iter()
                    .map(|listed| ApplicationEntry {
                        app: &self.name,
                        directory: &listing.directory,
                        listed,
                    }),
            );
        }
        entries.sort_by_key(|entry| entry.listed.registration.protocol != Some(ClientProtocol::Eureka));
        let mut seen = HashSet::<_, RandomState>::default();
        entries.retain(|entry| seen.insert(entry.listed.registration.id()));
        entries
    }

    /// The instance with this id.
    pub(crate) fn entry(&self, id: &str) -> Option<ApplicationEntry<'_>> {
        self.entries()
            .into_iter()
            .find(|entry| entry.listed.registration.id() == id)
    }

    fn entries_with_changes(&self) -> impl Iterator<Item = (ApplicationEntry<'_>, LastChange)> {
        self.entries().into_iter().zip(self.changes.iter().copied())
    }

    fn statuses(&self, sees: Visibility<'_>) -> Vec<InstanceStatus> {
        // Most clients see all of an application or none of it, which saves listing its entries at each poll.
        let visible = self.listings.iter().filter(|listing| sees(&listing.directory)).count();
        if visible == 0 {
            return Vec::new();
        }
        if visible == self.listings.len() {
            return self.changes.iter().map(|change| change.status).collect();
        }
        let entries = self.entries_with_changes().filter(|(entry, _)| sees(entry.directory));
        entries.map(|(_, change)| change.status).collect()
    }

    fn changed_since(&self, since: Timestamp, sees: Visibility<'_>) -> Vec<(InstanceInfo, ActionType)> {
        if self.changes.iter().all(|change| change.at < since) {
            return Vec::new();
        }
        let changed = self
            .entries_with_changes()
            .filter(|(entry, change)| change.at >= since && sees(entry.directory));
        changed.map(|(entry, change)| (entry.info(), change.action)).collect()
    }

    /// The application as a part of a document.
    pub(crate) fn encoded(&self, catalog: &Catalog, style: DocumentStyle) -> Bytes {
        catalog.encoded_document(&format!("eureka {style:?} {}", self.name), self.serial, || {
            let instances = self.changed_since(Timestamp::MIN, &sees_all);
            let instances = instances.iter().map(|(info, action)| (info, *action));
            style
                .format
                .encode_application(style.detail, &self.name, instances)
                .into_bytes()
        })
    }
}

impl ApplicationEntry<'_> {
    /// The instance in the form of Eureka. It is decoded at each call.
    pub(crate) fn info(&self) -> InstanceInfo {
        to_listed(self.app, service_name(self.directory), &self.listed)
    }
}

/// A part from [`Application::encoded`], which was a text.
pub(crate) fn as_text(part: &[u8]) -> &str {
    str::from_utf8(part).unwrap_or_default()
}

fn service_name(directory: &ServiceDirectory) -> &str {
    path::split(&directory.path).map_or("", |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use orana_catalog::application_directory;
    use orana_state::{Command, CommandAction, InstanceKind, InstanceRecord, Registration, RegistrationOwner, State};

    use super::super::instance_record::registration_key;
    use super::*;

    const MINUTE: Duration = Duration::from_mins(1);

    fn listings(ids: &[&str]) -> Vec<Arc<Listing>> {
        let directory = application_directory("shop");
        let mut state = State::new();
        for id in ids {
            let registration = Registration {
                key: registration_key(&directory, id),
                kind: InstanceKind::Plain,
                record: InstanceRecord::new(id, 80, BTreeMap::new()).encode(),
                owner: RegistrationOwner::Persistent,
            };
            state.apply_command(
                &Command::of_server(CommandAction::Register(registration)),
                &mut Vec::new(),
            );
        }
        vec![Arc::new(Listing::read(&state, &directory, None))]
    }

    fn changes(list: &ApplicationList, now: Timestamp) -> Vec<String> {
        let style = DocumentStyle {
            format: DocumentFormat::Json,
            detail: InstanceDetail::Full,
        };
        let document: serde_json::Value = serde_json::from_str(&list.encode_changes(style, now, &sees_all)).unwrap();
        let instances = document["applications"]["application"][0]["instance"].as_array();
        let describe =
            |one: &serde_json::Value| format!("{} {}", one["actionType"], one["instanceId"]).replace('"', "");
        instances.into_iter().flatten().map(describe).collect()
    }

    #[test]
    fn a_new_list_has_every_instance_in_its_changes_for_three_minutes() {
        let start = Timestamp::UNIX_EPOCH + MINUTE * 1000;
        let mut list = ApplicationList::default();
        list.replace(listings(&["a", "b"]), start);
        assert_eq!(changes(&list, start + MINUTE * 3), ["ADDED a", "ADDED b"]);
        assert_eq!(changes(&list, start + MINUTE * 3 + Duration::from_millis(1)), [""; 0]);

        list.replace(listings(&["a"]), start + MINUTE * 4);
        assert_eq!(changes(&list, start + MINUTE * 7), ["DELETED b"]);
        assert_eq!(changes(&list, start + MINUTE * 7 + Duration::from_millis(1)), [""; 0]);
        list.replace(listings(&["a", "b"]), start + MINUTE * 5);
        assert_eq!(changes(&list, start + MINUTE * 5), ["ADDED b"]);
    }
}
