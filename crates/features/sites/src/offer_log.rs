//! An in-memory log of what this member offers to other sites: the latest change to each instance, and the recent
//! removals. All followers read the same log, each from its own cursor.
//!
//! A cursor is valid only in the log that issued it. So a follower starts over after a restart, a restore or a change
//! of member, and cannot miss a removal.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::Arc;

use orana_catalog::{DirectoryOffer, Listing, OfferedEntry, REVISION_KEY, ServiceId, has_document};
use orana_core::registry::tree;
use orana_state::{InstanceKind, ServiceDirectory, State, path};

/// A follower that has missed more removals than this starts again.
const MAX_REMOVALS: usize = 20_000;

/// The changes of the offered instances.
#[derive(Default)]
pub(crate) struct OfferLog {
    /// Randomly keyed, so that cursors from another log are recognized.
    hasher: RandomState,
    changes: BTreeMap<u64, OfferChange>,
    /// The position of the latest change.
    end: u64,
    /// The positions of the removals, the oldest one first.
    removals: VecDeque<u64>,
    /// The position of the latest removal that was dropped.
    forgotten: u64,
    directories: HashMap<ServiceDirectory, DirectoryRecord>,
    /// The interfaces that are mapped to each application, by its namespace and name.
    mappings: HashMap<(String, String), Vec<String>>,
    /// A hash of the listings from which `mappings` was made.
    mapping_sources: u64,
}

/// An instance that was added to the offer, changed or removed.
pub(crate) struct OfferChange {
    pub(crate) directory: ServiceDirectory,
    pub(crate) entry: OfferedEntry,
    pub(crate) is_removal: bool,
    /// The revision of a Dubbo 3 instance whose metadata document was missing. Documents are only sent along with
    /// instances, so the instance is offered again when its document arrives.
    undocumented: Option<String>,
}

#[derive(Default)]
struct DirectoryRecord {
    /// The serial of the listing that was read last.
    listing: Option<u64>,
    /// The position of each offered instance, by the hash of its name.
    positions: HashMap<u64, u64>,
    has_dubbo_application: bool,
    interfaces: Vec<String>,
    skipped: usize,
}

/// How far a follower has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OfferCursor {
    /// A hash that identifies the log and the part of it that the follower sees.
    view: u64,
    /// The end of the log when the follower started reading. Earlier removals do not concern the follower.
    began: u64,
    pub(crate) position: u64,
}

impl fmt::Display for OfferCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.view, self.began, self.position)
    }
}

/// The revision in which a Dubbo 3 instance names its document.
fn revision_of(entry: &OfferedEntry) -> Option<String> {
    if entry.kind() != InstanceKind::DubboApplication {
        return None;
    }
    entry.record().metadata.remove(REVISION_KEY)
}

impl OfferLog {
    /// The cursor before all instances. `view` is everything that decides which of them the follower sees.
    pub(crate) fn begin(&self, view: impl Hash) -> OfferCursor {
        OfferCursor {
            view: self.hasher.hash_one(view),
            began: self.end,
            position: 0,
        }
    }

    /// `None` if the follower must start again.
    pub(crate) fn resume(&self, view: impl Hash, text: &str) -> Option<OfferCursor> {
        let mut numbers = text.split('-').map(str::parse::<u64>);
        let cursor = OfferCursor {
            view: numbers.next()?.ok()?,
            began: numbers.next()?.ok()?,
            position: numbers.next()?.ok()?,
        };
        let is_own = cursor.view == self.hasher.hash_one(view) && cursor.position <= self.end;
        (is_own && cursor.position.max(cursor.began) >= self.forgotten).then_some(cursor)
    }

    /// The changes that the follower lacks, each with its position.
    pub(crate) fn after(&self, cursor: OfferCursor) -> impl Iterator<Item = (u64, &OfferChange)> {
        let later = self.changes.range(cursor.position + 1..);
        later.filter_map(move |(position, change)| {
            let is_void = change.is_removal && (*position <= cursor.began || self.has_returned(change));
            (!is_void).then_some((*position, change))
        })
    }

    fn has_returned(&self, removal: &OfferChange) -> bool {
        let record = self.directories.get(&removal.directory);
        record.is_some_and(|record| {
            record
                .positions
                .contains_key(&self.hasher.hash_one(removal.entry.name()))
        })
    }

    /// The position of the latest change.
    pub(crate) fn end(&self) -> u64 {
        self.end
    }

    /// The interfaces that are mapped to the Dubbo 3 application in a directory.
    pub(crate) fn interfaces(&self, directory: &ServiceDirectory) -> &[String] {
        self.directories.get(directory).map_or(&[], |record| &record.interfaces)
    }

    /// The instances that cannot be offered, in the directories that a follower sees.
    pub(crate) fn skipped(&self, is_visible: impl Fn(&ServiceDirectory) -> bool) -> usize {
        let all = self.directories.iter();
        let counted = all.filter(|(directory, record)| record.skipped > 0 && is_visible(directory));
        counted.map(|(_, record)| record.skipped).sum()
    }

    /// Appends what has changed. `listings` are all that exist, and `state` is not older than they are.
    pub(crate) fn update(&mut self, state: &State, listings: &[Arc<Listing>]) {
        let has_new_mappings = self.update_mappings(listings);
        let mut previous = std::mem::take(&mut self.directories);
        self.directories.reserve(listings.len());
        for listing in listings {
            let mut record = previous.remove(&listing.directory).unwrap_or_default();
            if record.listing != Some(listing.serial) || (has_new_mappings && record.has_dubbo_application) {
                self.update_directory(state, &mut record, listing);
            }
            self.directories.insert(listing.directory.clone(), record);
        }
        for record in previous.into_values() {
            record
                .positions
                .into_values()
                .for_each(|position| self.remove(position));
        }
    }

    fn update_mappings(&mut self, listings: &[Arc<Listing>]) -> bool {
        let mapped = || listings.iter().filter(|one| !one.mapped_applications.is_empty());
        let sources = mapped().fold(0, |sum, listing| sum ^ self.hasher.hash_one(listing.serial));
        if std::mem::replace(&mut self.mapping_sources, sources) == sources {
            return false;
        }
        let mut mappings: HashMap<(String, String), Vec<String>> = HashMap::new();
        for listing in mapped() {
            let directory = &listing.directory;
            let interface = tree::interface_in_path(tree::DEFAULT_ROOT, path::parent(&directory.path));
            for application in &listing.mapped_applications {
                let key = (directory.namespace.to_string(), application.clone());
                mappings.entry(key).or_default().extend(interface.clone());
            }
        }
        mappings.values_mut().for_each(|interfaces| interfaces.sort());
        let has_changed = mappings != self.mappings;
        self.mappings = mappings;
        has_changed
    }

    fn update_directory(&mut self, state: &State, record: &mut DirectoryRecord, listing: &Listing) {
        let offer = DirectoryOffer::of(listing);
        record.listing = Some(listing.serial);
        record.skipped = offer.skipped;
        let mut kinds = offer.entries.iter().map(OfferedEntry::kind);
        record.has_dubbo_application = kinds.any(|kind| kind == InstanceKind::DubboApplication);
        let mut interfaces = Vec::new();
        if record.has_dubbo_application {
            let id = ServiceId::of_directory(&listing.directory, None);
            let mapped = self.mappings.get(&(id.namespace.to_string(), id.name.to_string()));
            interfaces = mapped.cloned().unwrap_or_default();
        }
        // Mappings are only sent along with instances, so a changed mapping marks the instances as changed.
        let has_new_interfaces = interfaces != record.interfaces;
        record.interfaces = interfaces;

        // Most instances share one revision.
        let mut documented: HashMap<String, bool> = HashMap::new();
        let mut lacks_document = |revision: &String| {
            let known = documented.entry(revision.clone());
            !*known.or_insert_with(|| has_document(state, &listing.directory, revision))
        };
        let mut previous = std::mem::take(&mut record.positions);
        for entry in offer.entries {
            let key = self.hasher.hash_one(entry.name());
            if record.positions.contains_key(&key) {
                continue;
            }
            let known = previous.remove(&key);
            let offered = known.and_then(|position| self.changes.get(&position));
            let is_current = offered.is_some_and(|change| {
                change.entry == entry && change.undocumented.as_ref().is_none_or(&mut lacks_document)
            });
            let position = match known.filter(|_| is_current && !has_new_interfaces) {
                Some(position) => position,
                None => {
                    if let Some(outdated) = known {
                        self.changes.remove(&outdated);
                    }
                    self.append(OfferChange {
                        directory: listing.directory.clone(),
                        undocumented: revision_of(&entry).filter(&mut lacks_document),
                        entry,
                        is_removal: false,
                    })
                }
            };
            record.positions.insert(key, position);
        }
        // After the new instances, so that the list of a follower is never empty in between.
        previous.into_values().for_each(|position| self.remove(position));
    }

    fn append(&mut self, change: OfferChange) -> u64 {
        self.end += 1;
        self.changes.insert(self.end, change);
        self.end
    }

    fn remove(&mut self, position: u64) {
        let Some(mut change) = self.changes.remove(&position) else {
            return;
        };
        change.is_removal = true;
        let position = self.append(change);
        self.removals.push_back(position);
        if self.removals.len() > MAX_REMOVALS
            && let Some(oldest) = self.removals.pop_front()
        {
            self.changes.remove(&oldest);
            self.forgotten = oldest;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use orana_kernel::fixture::view_of;

    fn listings(hosts: &[&str]) -> Vec<Arc<Listing>> {
        let urls: Vec<String> = hosts.iter().map(|host| format!("dubbo://{host}:1/a.B")).collect();
        let state = view_of(&urls.iter().map(String::as_str).collect::<Vec<_>>())
            .state()
            .clone();
        let directory = ServiceDirectory::public("/dubbo/a.B/providers");
        vec![Arc::new(Listing::read(&state, &directory, None))]
    }

    /// Reads to the end. A removal has a `-` before its host.
    fn read(log: &OfferLog, cursor: &mut OfferCursor) -> Vec<String> {
        let describe = |(_, change): (u64, &OfferChange)| {
            let sign = if change.is_removal { "-" } else { "" };
            format!("{sign}{}", change.entry.record().host)
        };
        let changes = log.after(*cursor).map(describe).collect();
        cursor.position = log.end();
        changes
    }

    #[test]
    fn a_follower_gets_only_what_has_changed_and_new_instances_first() {
        let mut log = OfferLog::default();
        log.update(&State::default(), &listings(&["a", "b"]));
        let mut cursor = log.begin(());
        assert_eq!(read(&log, &mut cursor), ["a", "b"]);
        log.update(&State::default(), &listings(&["a", "b"]));
        assert!(read(&log, &mut cursor).is_empty());
        log.update(&State::default(), &listings(&["a", "c"]));
        assert_eq!(read(&log, &mut cursor), ["c", "-b"]);
        assert_eq!(read(&log, &mut log.begin(())), ["a", "c"]);
    }

    #[test]
    fn a_vanished_directory_is_removed_and_a_returned_instance_is_not() {
        let mut log = OfferLog::default();
        log.update(&State::default(), &listings(&["a", "b"]));
        let mut cursor = log.begin(());
        read(&log, &mut cursor);
        log.update(&State::default(), &[]);
        log.update(&State::default(), &listings(&["a"]));
        assert_eq!(read(&log, &mut cursor), ["-b", "a"]);
    }

    #[test]
    fn a_cursor_ends_with_its_log_its_view_and_the_removals_that_it_needs() {
        let mut log = OfferLog::default();
        let one = listings(&["a"]);
        log.update(&State::default(), &one);
        let cursor = log.begin("view").to_string();
        assert!(log.resume("view", &cursor).is_some());
        assert!(log.resume("other view", &cursor).is_none());
        assert!(log.resume("view", "").is_none());
        assert!(OfferLog::default().resume("view", &cursor).is_none());
        for _ in 0..=MAX_REMOVALS {
            log.update(&State::default(), &[]);
            log.update(&State::default(), &one);
        }
        assert!(log.resume("view", &cursor).is_none());
        assert!(log.resume("view", &log.begin("view").to_string()).is_some());
        assert_eq!(log.changes.len(), MAX_REMOVALS + 1);
    }
}
