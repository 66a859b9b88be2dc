//! The catalog's index: a [`Listing`] for each service directory, and for each directory that a client subscribes to. A
//! change only marks its listing as stale. The next reader, or the background task, rereads it, so each directory is
//! read once per change, however many clients ask for it.

mod list_cache;
mod listing;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use ahash::RandomState;
use orana_access::Caller;
use orana_core::registry::tree;
use orana_core::{Category, NamespaceId};
use orana_member::panic_policy::{Mutex, RwLock, WriteGuard};
use orana_member::{ClientShare, MemberHandle, Reservation};
use orana_state::{ServiceDirectory, State, path};
use tokio::sync::watch;

use crate::config::ConfigId;
use crate::feed::ChangeFeed;
use crate::service::{ServiceSettings, application_directory};
use crate::{Catalog, CatalogError};

pub(crate) use list_cache::ListCache;
pub use listing::{IgnoredEntry, InstanceGroup, Listing};

/// A larger directory is read from a copy of the state, so that writes do not wait.
const MAX_LOCKED_ENTRIES: usize = 500;
/// If more directories change between two views, the next view compares all of them.
const MAX_CHANGED_DIRECTORIES: usize = 10_000;

pub(crate) struct DirectoryIndex {
    member: MemberHandle,
    feed: Arc<ChangeFeed>,
    table: RwLock<IndexTable>,
    /// Locked while the state is searched for directories, so that other readers wait for the result.
    search: Mutex<()>,
}

type EntriesByPath = HashMap<Arc<str>, Arc<IndexEntry>, RandomState>;

/// Never locked while the state is read.
#[derive(Default)]
struct IndexTable {
    /// By namespace and path.
    entries: HashMap<NamespaceId, EntriesByPath, RandomState>,
    /// The paths of the applications that all clients see, keyed by uppercase name.
    by_capitals: HashMap<String, BTreeSet<Arc<str>>, RandomState>,
    /// The entries that the background task must look at.
    due: Vec<Arc<IndexEntry>>,
    /// The directories that have changed since the last view; `None` stands for all.
    changed: Option<HashSet<ServiceDirectory, RandomState>>,
    /// Counts the changes.
    generation: u64,
    /// Counts the replacements of the whole state.
    replacements: u64,
    /// The value of `replacements` at the last search of the state.
    searched: Option<u64>,
}

struct IndexEntry {
    directory: ServiceDirectory,
    /// Set when the state has changed since `listing` was read.
    is_stale: AtomicBool,
    /// Whether the entry is in [`IndexTable::due`].
    is_due: AtomicBool,
    /// Whether a subscription created the entry and no instance has registered since.
    is_only_watched: AtomicBool,
    listing: Mutex<Option<Arc<Listing>>>,
    /// Exists once a client has subscribed to the directory.
    changes: std::sync::OnceLock<watch::Sender<()>>,
}

/// A subscription to one directory.
pub struct ListingSubscription {
    catalog: Arc<Catalog>,
    entry: Arc<IndexEntry>,
    changes: watch::Receiver<()>,
    _reservation: Reservation,
}

impl Catalog {
    /// The present instances in a directory.
    ///
    /// # Errors
    /// If the directory is outside the caller's scopes.
    pub fn listing(&self, caller: &Caller, directory: &ServiceDirectory) -> Result<Arc<Listing>, CatalogError> {
        caller.check_reading(&directory.namespace, &directory.path)?;
        Ok(self.index.listing(directory))
    }

    /// As [`Catalog::listing`], for a request thread. `None` if the directory is large and has to be read first.
    ///
    /// # Errors
    /// The same.
    pub fn ready_listing(
        &self,
        caller: &Caller,
        directory: &ServiceDirectory,
    ) -> Result<Option<Arc<Listing>>, CatalogError> {
        caller.check_reading(&directory.namespace, &directory.path)?;
        if let Some(listing) = self.index.entry(directory).and_then(|entry| entry.fresh_listing()) {
            return Ok(Some(listing));
        }
        let is_small = self.member.read_instances(|state| is_small(state, directory));
        Ok(is_small.then(|| self.index.listing(directory)))
    }

    /// Subscribes to the instances in a directory.
    ///
    /// # Errors
    /// If the directory is outside the caller's scopes, or the client has reached its share.
    pub fn subscribe(
        self: &Arc<Self>,
        caller: &Caller,
        share: &ClientShare,
        directory: &ServiceDirectory,
    ) -> Result<ListingSubscription, CatalogError> {
        caller.check_reading(&directory.namespace, &directory.path)?;
        let reservation = share.reserve_subscription(directory.namespace.len() + directory.path.len())?;
        let mut table = self.index.synchronized();
        let entry = match table.get(&directory.namespace, &directory.path) {
            Some(entry) => entry,
            None => {
                let entry = table.add(directory.clone());
                entry.is_only_watched.store(true, Ordering::Relaxed);
                entry
            }
        };
        Ok(ListingSubscription {
            catalog: self.clone(),
            changes: entry.changes.get_or_init(|| watch::Sender::new(())).subscribe(),
            entry,
            _reservation: reservation,
        })
    }

    /// The [`Listing::serial`] of the present listing of a directory.
    pub fn listing_serial(&self, directory: &ServiceDirectory) -> u64 {
        self.index.listing(directory).serial
    }

    /// Grows with each change of a service.
    pub fn generation(&self) -> u64 {
        self.index.synchronized().generation
    }

    /// How often a snapshot or fork has replaced this member's state. A replacement reports no individual changes.
    pub fn replacements(&self) -> u64 {
        self.index.synchronized().replacements
    }

    /// The directories of the applications in the namespace `public` whose name is `name`, apart from the case.
    pub fn applications_named(&self, name: &str) -> Vec<ServiceDirectory> {
        let table = self.index.complete();
        let paths = table.by_capitals.get(&name.to_uppercase()).into_iter().flatten();
        paths.map(|path| ServiceDirectory::public(path)).collect()
    }

    /// The listings of all applications in the namespace `public` without a group. The caller of this function checks
    /// the scopes of its clients. Blocks.
    pub fn application_listings(&self) -> Vec<Arc<Listing>> {
        self.index.listings(is_public_application)
    }
}

impl ListingSubscription {
    /// The present instances. Changes after this call complete [`ListingSubscription::changed`].
    pub fn listing(&mut self) -> Arc<Listing> {
        self.mark_unchanged();
        self.entry.read(&self.catalog.member)
    }

    /// Lets only later changes complete [`ListingSubscription::changed`]. The caller reads the directory next.
    pub fn mark_unchanged(&mut self) {
        self.catalog.index.apply_marks();
        self.changes.mark_unchanged();
    }

    /// Waits for a change, which may not affect this client's list. Cancel safe.
    pub async fn changed(&mut self) {
        // The sender exists as long as `entry`.
        let _ = self.changes.changed().await;
    }
}

impl Drop for ListingSubscription {
    /// Removes a nonexistent service from the index when its last subscriber leaves.
    fn drop(&mut self) {
        let is_only_watched = || self.entry.is_only_watched.load(Ordering::Relaxed);
        if !is_only_watched() {
            return;
        }
        let mut table = self.catalog.index.synchronized();
        if is_only_watched()
            && self
                .entry
                .changes
                .get()
                .is_some_and(|changes| changes.receiver_count() == 1)
        {
            table.remove(&self.entry);
        }
    }
}

impl DirectoryIndex {
    pub(crate) fn new(member: MemberHandle, feed: Arc<ChangeFeed>) -> DirectoryIndex {
        DirectoryIndex {
            member,
            feed,
            table: RwLock::default(),
            search: Mutex::default(),
        }
    }

    pub(crate) fn listing(&self, directory: &ServiceDirectory) -> Arc<Listing> {
        match self.entry(directory) {
            Some(entry) => entry.read(&self.member),
            None => Arc::new(read_listing(&self.member, directory, None)),
        }
    }

    /// Readers exclude each other only if there are changes to apply.
    fn entry(&self, directory: &ServiceDirectory) -> Option<Arc<IndexEntry>> {
        let table = self.table.read();
        // Marks leave the feed only under the write lock, so none can be on its way to the table.
        if !self.feed.is_marked() && table.searched == Some(table.replacements) {
            return table.get(&directory.namespace, &directory.path);
        }
        drop(table);
        self.complete().get(&directory.namespace, &directory.path)
    }

    /// The present listings of the wanted directories, in no order. Blocks.
    pub(crate) fn listings(&self, is_wanted: impl Fn(&ServiceDirectory) -> bool) -> Vec<Arc<Listing>> {
        let entries = self.complete().all();
        let wanted = entries.iter().filter(|entry| is_wanted(&entry.directory));
        wanted.map(|entry| entry.read(&self.member)).collect()
    }

    /// The directories that have changed since the previous call, or `None` if any of them may have changed.
    pub(crate) fn take_changed(&self) -> Option<HashSet<ServiceDirectory, RandomState>> {
        self.complete().changed.replace(HashSet::default())
    }

    /// The present listing of a directory, if the index has it.
    pub(crate) fn known_listing(&self, directory: &ServiceDirectory) -> Option<Arc<Listing>> {
        let entry = self.table.read().get(&directory.namespace, &directory.path)?;
        Some(entry.read(&self.member))
    }

    /// The listings as they were last read. Blocks.
    pub(crate) fn recent_listings(&self) -> Vec<Arc<Listing>> {
        let entries = self.complete().all();
        entries
            .iter()
            .filter_map(|entry| entry.listing.lock().clone())
            .collect()
    }

    /// Makes the listings of changed directories stale, and wakes their subscribers.
    pub(crate) fn apply_marks(&self) {
        drop(self.synchronized());
    }

    pub(crate) fn is_current(&self) -> bool {
        let table = self.synchronized();
        table.due.is_empty() && table.searched == Some(table.replacements)
    }

    /// Reads stale listings until `deadline`, and forgets the directories that are no longer needed. Blocks.
    pub(crate) fn update(&self, deadline: Option<Instant>) {
        let mut due = std::mem::take(&mut self.complete().due).into_iter();
        for entry in due.by_ref() {
            entry.is_due.store(false, Ordering::Release);
            if !entry.read(&self.member).is_indexed {
                self.synchronized().remove_unused(&entry);
            }
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                break;
            }
        }
        self.table.write().due.splice(..0, due);
    }

    /// Lets the background task look at the directories whose subscribers may have gone.
    pub(crate) fn review_watched(&self) {
        let mut table = self.synchronized();
        for entry in table.all() {
            if entry.changes.get().is_some_and(|changes| changes.receiver_count() == 0) {
                table.make_due(&entry);
            }
        }
    }

    /// The table with all changes up to now.
    fn synchronized(&self) -> WriteGuard<'_, IndexTable> {
        let mut table = self.table.write();
        // Hold the lock, so that no reader finds the queue empty before its marks have taken effect.
        let marks = self.feed.take_marks();
        if marks.has_all {
            table.replacements += 1;
            table.all().iter().for_each(|entry| table.make_stale(entry));
        }
        for mark in marks.iter() {
            let entry = match table.get(mark.namespace, mark.path) {
                Some(entry) => entry,
                None if mark.is_service => table.insert(ServiceDirectory::from_stored(mark.namespace, mark.path)),
                None => continue,
            };
            if mark.is_service {
                entry.is_only_watched.store(false, Ordering::Relaxed);
            }
            table.make_stale(&entry);
        }
        table
    }

    /// The table with the directories of all services. After a start, the first call searches the state.
    fn complete(&self) -> WriteGuard<'_, IndexTable> {
        let table = self.synchronized();
        if table.searched == Some(table.replacements) {
            return table;
        }
        drop(table);
        let _search = self.search.lock();
        let table = self.synchronized();
        let replacements = table.replacements;
        if table.searched == Some(replacements) {
            return table;
        }
        drop(table);
        let directories = service_directories(&self.member.read_instances(State::clone));
        let mut table = self.synchronized();
        for directory in directories {
            match table.get(&directory.namespace, &directory.path) {
                Some(entry) => entry.is_only_watched.store(false, Ordering::Relaxed),
                None => _ = table.insert(directory),
            }
        }
        table.searched = Some(replacements);
        table
    }
}

impl IndexTable {
    fn get(&self, namespace: &str, path: &str) -> Option<Arc<IndexEntry>> {
        self.entries.get(namespace)?.get(path).cloned()
    }

    fn all(&self) -> Vec<Arc<IndexEntry>> {
        self.entries.values().flat_map(HashMap::values).cloned().collect()
    }

    /// Adds an entry that the background task reads.
    fn insert(&mut self, directory: ServiceDirectory) -> Arc<IndexEntry> {
        let entry = self.add(directory);
        self.make_due(&entry);
        entry
    }

    fn add(&mut self, directory: ServiceDirectory) -> Arc<IndexEntry> {
        self.note_change(&directory);
        if let Some(name) = name_in_capitals(&directory) {
            self.by_capitals.entry(name).or_default().insert(directory.path.clone());
        }
        let entry = Arc::new(IndexEntry {
            directory: directory.clone(),
            is_stale: AtomicBool::new(true),
            is_due: AtomicBool::new(false),
            is_only_watched: AtomicBool::new(false),
            listing: Mutex::default(),
            changes: std::sync::OnceLock::new(),
        });
        let of_namespace = self.entries.entry(directory.namespace).or_default();
        of_namespace.insert(directory.path, entry.clone());
        entry
    }

    /// Removes the entry of a directory without a service, unless it has subscribers or has changed again.
    fn remove_unused(&mut self, entry: &Arc<IndexEntry>) {
        let is_watched = entry.changes.get().is_some_and(|changes| changes.receiver_count() > 0);
        if !is_watched && !entry.is_due.load(Ordering::Acquire) {
            self.remove(entry);
        }
    }

    fn remove(&mut self, entry: &Arc<IndexEntry>) {
        let directory = &entry.directory;
        // The directory may have a newer entry.
        if self
            .get(&directory.namespace, &directory.path)
            .is_none_or(|present| !Arc::ptr_eq(&present, entry))
        {
            return;
        }
        self.note_change(directory);
        if let Some(of_namespace) = self.entries.get_mut(&directory.namespace) {
            of_namespace.remove(&directory.path);
            if of_namespace.is_empty() {
                self.entries.remove(&directory.namespace);
            }
        }
        if let Some(name) = name_in_capitals(directory)
            && let Some(paths) = self.by_capitals.get_mut(&name)
        {
            paths.remove(&directory.path);
            if paths.is_empty() {
                self.by_capitals.remove(&name);
            }
        }
    }

    fn make_stale(&mut self, entry: &Arc<IndexEntry>) {
        self.generation += 1;
        self.note_change(&entry.directory);
        self.make_due(entry);
        entry.is_stale.store(true, Ordering::Release);
        if let Some(changes) = entry.changes.get() {
            changes.send_replace(());
        }
    }

    fn note_change(&mut self, directory: &ServiceDirectory) {
        match &mut self.changed {
            Some(changed) if changed.len() < MAX_CHANGED_DIRECTORIES => _ = changed.insert(directory.clone()),
            _ => self.changed = None,
        }
    }

    fn make_due(&mut self, entry: &Arc<IndexEntry>) {
        if !entry.is_due.swap(true, Ordering::AcqRel) {
            self.due.push(entry.clone());
        }
    }
}

impl IndexEntry {
    /// `None` if the listing is stale, or another thread may be reading the directory.
    fn fresh_listing(&self) -> Option<Arc<Listing>> {
        let current = self.listing.try_lock()?;
        current.clone().filter(|_| !self.is_stale.load(Ordering::Acquire))
    }

    fn read(&self, member: &MemberHandle) -> Arc<Listing> {
        let mut current = self.listing.lock();
        // The flag is reset first: a change during the read sets it again.
        let is_stale = self.is_stale.swap(false, Ordering::AcqRel);
        match &*current {
            Some(listing) if !is_stale => listing.clone(),
            previous => {
                let listing = Arc::new(read_listing(member, &self.directory, previous.as_deref()));
                *current = Some(listing.clone());
                listing
            }
        }
    }
}

fn read_listing(member: &MemberHandle, directory: &ServiceDirectory, previous: Option<&Listing>) -> Listing {
    let read = |state: &State| Listing::read(state, directory, previous);
    let of_small = member.read_instances(|state| is_small(state, directory).then(|| read(state)));
    of_small.unwrap_or_else(|| read(&member.read_instances(State::clone)))
}

fn is_small(state: &State, directory: &ServiceDirectory) -> bool {
    state.entry_count(directory) <= MAX_LOCKED_ENTRIES
}

/// The directories that have instances, settings or a site policy of a service, or a mapping of Dubbo 3.
pub(crate) fn service_directories(state: &State) -> Vec<ServiceDirectory> {
    let mut directories = state.service_directories();
    directories.extend(ServiceSettings::services(state).map(|service| service.directory().clone()));
    directories.extend(state.directories_with_site_policies());
    for mapping in ConfigId::mappings(state) {
        let providers = mapping
            .mapped_interface()
            .map(|interface| tree::category_path(tree::DEFAULT_ROOT, &interface, Category::Providers.name()));
        directories.extend(providers.map(|path| ServiceDirectory::new(&mapping.namespace, &path)));
    }
    directories
}

fn is_public_application(directory: &ServiceDirectory) -> bool {
    directory.namespace.is_public() && tree::is_application_directory(&directory.path)
}

fn name_in_capitals(directory: &ServiceDirectory) -> Option<String> {
    let (_, name) = path::split(&directory.path)?;
    (*directory == application_directory(name)).then(|| name.to_uppercase())
}
