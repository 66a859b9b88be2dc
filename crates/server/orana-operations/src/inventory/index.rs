//! The index of all services. A write only marks its directory. The background task, or the next request,
//! reads the marked directories again.

use std::cell::{LazyCell, OnceCell};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use ahash::RandomState;
use orana_core::registry::tree;
use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{ServiceDirectory, State};

use super::mapping::MappedInstance;
use super::registration::{name_of_directory, sibling};
use super::summary::{MAPPINGS, ServiceSummary};

/// A larger directory is read from a copy of the state, so that writes do not wait.
const MAX_LOCKED_INSTANCES: usize = 500;
/// Above this size, the writer itself empties the queue of marks.
const MAX_QUEUED_BYTES: usize = 4 << 20;

#[derive(Default)]
pub(crate) struct ServiceIndex {
    is_complete: AtomicBool,
    /// A look-up in `marked` would miss the processor's cache and cost a write 5 % of its time.
    queued: Mutex<MarkQueue>,
    /// By a hash, so that marking a marked directory allocates nothing.
    marked: Mutex<HashMap<u64, ServiceDirectory, RandomState>>,
    services: Mutex<BTreeMap<IndexKey, IndexedDirectory>>,
}

/// The latest marks, in the order of the writes.
#[derive(Default)]
struct MarkQueue {
    /// Namespace and path of each mark.
    names: String,
    lengths: Vec<[usize; 2]>,
}

#[derive(Default)]
struct IndexedDirectory {
    services: Vec<Arc<ServiceSummary>>,
    /// Of an interface: its services with the mapped providers. Kept until one of the applications changes.
    joined: OnceCell<Vec<Arc<ServiceSummary>>>,
    /// Of an application: its instances, once an interface has needed them.
    instances: OnceCell<Vec<MappedInstance>>,
}

impl IndexedDirectory {
    fn mapped_applications(&self) -> &[String] {
        self.services.first().map_or(&[], |first| &first.mapped_applications)
    }
}

/// The name first, for the order of the list.
type IndexKey = (String, ServiceDirectory);

fn index_key(marked: ServiceDirectory) -> IndexKey {
    let directory = match marked
        .path
        .strip_prefix(MAPPINGS)
        .and_then(|rest| rest.strip_prefix('/'))
    {
        Some(interface) => ServiceDirectory::new(
            PUBLIC_NAMESPACE,
            &tree::category_path(tree::DEFAULT_ROOT, interface, "providers"),
        ),
        None => sibling(&marked, "providers").unwrap_or(marked),
    };
    (name_of_directory(&directory.path).to_owned(), directory)
}

impl ServiceIndex {
    pub(crate) fn mark(&self, namespace: &str, path: &str) {
        let mut queued = self.queued.lock();
        queued.names.extend([namespace, path]);
        queued.lengths.push([namespace.len(), path.len()]);
        if queued.names.len() > MAX_QUEUED_BYTES {
            // With the lock, so that an update cannot miss these marks.
            self.insert_marks(&std::mem::take(&mut *queued));
        }
    }

    fn insert_marks(&self, queued: &MarkQueue) {
        let (mut marked, mut rest) = (self.marked.lock(), queued.names.as_str());
        for lengths in &queued.lengths {
            let [namespace, path] = lengths.map(|length| {
                let name;
                (name, rest) = rest.split_at(length);
                name
            });
            let hash = marked.hasher().hash_one((namespace, path));
            marked
                .entry(hash)
                .or_insert_with(|| ServiceDirectory::new(namespace, path));
        }
    }

    pub(crate) fn mark_all(&self) {
        self.is_complete.store(false, Ordering::Release);
    }

    pub(crate) fn is_stale(&self) -> bool {
        let has_queued = !self.queued.lock().lengths.is_empty();
        has_queued || !self.is_complete.load(Ordering::Acquire) || !self.marked.lock().is_empty()
    }

    /// Reads the directories that are marked now, but stops after `deadline`. Blocks.
    pub(crate) fn update(&self, member: &MemberHandle, deadline: Option<Instant>) {
        let mut services = self.services.lock();
        if !self.is_complete.swap(true, Ordering::AcqRel) {
            let state = member.clone_state();
            services.clear();
            state
                .service_directories()
                .iter()
                .for_each(|directory| self.mark(&directory.namespace, &directory.path));
            for mapping in state.node(MAPPINGS).iter().flat_map(|mappings| mappings.children()) {
                self.mark(PUBLIC_NAMESPACE, &format!("{MAPPINGS}/{}", mapping.name()));
            }
        }
        let queued = std::mem::take(&mut *self.queued.lock());
        self.insert_marks(&queued);
        let hashes: Vec<u64> = self.marked.lock().keys().copied().collect();
        let mut applications = HashSet::with_hasher(RandomState::new());
        for key in hashes
            .iter()
            .filter_map(|hash| self.marked.lock().remove(hash))
            .map(index_key)
        {
            let previous = services.remove(&key).unwrap_or_default().services;
            applications.extend(key.1.path.strip_prefix("/services/").map(str::to_owned));
            let read = |state: &State| ServiceSummary::read_all(state, &key.1, &previous);
            let of_small = member.read(|state| {
                state
                    .instances(&key.1)
                    .nth(MAX_LOCKED_INSTANCES)
                    .is_none()
                    .then(|| read(state))
            });
            let rows = of_small.unwrap_or_else(|| read(&member.clone_state()));
            if !rows.is_empty() {
                let directory = IndexedDirectory {
                    services: rows,
                    ..IndexedDirectory::default()
                };
                services.insert(key, directory);
            }
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                break;
            }
        }
        if !applications.is_empty() {
            for directory in services.values_mut() {
                if directory
                    .mapped_applications()
                    .iter()
                    .any(|name| applications.contains(name))
                {
                    directory.joined.take();
                }
            }
        }
    }

    /// All services, sorted by name. Blocks.
    pub(crate) fn services(&self, member: &MemberHandle) -> Vec<Arc<ServiceSummary>> {
        self.update(member, None);
        let (directories, state) = (self.services.lock(), LazyCell::new(|| member.clone_state()));
        let mut services = Vec::with_capacity(directories.len());
        for directory in directories.values() {
            let join = || {
                let mut instances: Vec<&MappedInstance> = Vec::new();
                for name in directory.mapped_applications() {
                    let key = index_key(ServiceDirectory::new(PUBLIC_NAMESPACE, &format!("/services/{name}")));
                    if let Some(application) = directories.get(&key) {
                        instances.extend(
                            application
                                .instances
                                .get_or_init(|| MappedInstance::read_all(&state, &key.1)),
                        );
                    }
                }
                ServiceSummary::join(&directory.services, &instances)
            };
            services.extend_from_slice(match directory.mapped_applications() {
                [] => &directory.services,
                _ => directory.joined.get_or_init(join),
            });
        }
        services
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_queue_of_marks_is_bounded_and_loses_no_directory() {
        let (index, name) = (ServiceIndex::default(), "a".repeat(1000));
        for number in 0..2 * MAX_QUEUED_BYTES / name.len() {
            index.mark("public", &format!("/services/{name}{}", number % 7));
            assert!(index.queued.lock().names.len() <= MAX_QUEUED_BYTES);
        }
        let marked = index.marked.lock();
        assert_eq!(marked.len(), 7);
        assert!(
            marked
                .values()
                .all(|directory| directory.path.starts_with("/services/a"))
        );
    }
}
