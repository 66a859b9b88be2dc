//! Finds the services in the tree that belong to an application of Eureka, and remembers which ones have
//! changed.
//!
//! Names of applications are in upper case and compared without case: `SHOP` is `/services/shop`. A service
//! whose name is not in lower case, such as `/services/OrderService`, belongs to an application as well.
//! There are few of them, so this module remembers them by application.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Once};

use ahash::RandomState;
use orana_member::panic_policy::Mutex;
use orana_member::{MemberHandle, PendingWakeups, WatchEvent, WatchEventKind, WatchHandle, WatchKind, WatchObserver};
use orana_state::State;
use orana_state::registration::{PUBLIC_NAMESPACE, change_directory};

use crate::instances::{SERVICES_ROOT, ServicePath};

/// The services by application.
pub(super) struct ServiceIndex {
    member: MemberHandle,
    observer: Arc<ServiceObserver>,
    watches: WatchHandle,
    is_watching: Once,
}

/// Services that have changed.
#[derive(Debug, Default, PartialEq)]
pub(super) struct ChangedServices {
    /// Any service may have changed.
    pub(super) all: bool,
    pub(super) names: HashSet<Arc<str>, RandomState>,
}

/// Receives the changes of all services while the state is locked.
#[derive(Default)]
struct ServiceObserver {
    /// Counts the changes.
    generation: AtomicU64,
    observed: Mutex<ObservedServices>,
}

#[derive(Default)]
struct ObservedServices {
    /// Names that are not in lower case, by application.
    irregular_names: HashMap<String, BTreeSet<Arc<str>>, RandomState>,
    /// How often the state was replaced as a whole, for example by a snapshot.
    replacements: u64,
    /// The value of `replacements` when the state was last searched for names; `None` before that.
    searched: Option<u64>,
    /// `None` while nothing needs them.
    changed: Option<ChangedServices>,
}

impl ObservedServices {
    fn add_name(&mut self, name: &str) {
        let app = name.to_uppercase();
        if app.to_lowercase() != name {
            self.irregular_names.entry(app).or_default().insert(name.into());
        }
    }
}

impl WatchObserver for ServiceObserver {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        let mut observed = self.observed.lock();
        match service_name(event.path) {
            Some(name) => {
                if let Some(changed) = &mut observed.changed
                    && !changed.names.contains(name)
                {
                    changed.names.insert(name.into());
                }
                if event.kind == WatchEventKind::Created {
                    observed.add_name(name);
                }
            }
            None => {
                observed.replacements += 1;
                if let Some(changed) = &mut observed.changed {
                    changed.all = true;
                }
            }
        }
        self.generation.fetch_add(1, Ordering::AcqRel);
    }
}

/// The service to which a path in the tree belongs, or one of the registrations.
fn service_name(path: &str) -> Option<&str> {
    // The path of registrations ends with the path of their service in the tree.
    let (_, below) = path.split_once(SERVICES_ROOT)?;
    below.strip_prefix('/')?.split('/').next()
}

impl ServiceIndex {
    pub(super) fn new(member: MemberHandle) -> ServiceIndex {
        let observer = Arc::new(ServiceObserver::default());
        ServiceIndex {
            watches: member.register_observer(observer.clone()),
            member,
            observer,
            is_watching: Once::new(),
        }
    }

    /// Changes with each change of a service.
    pub(super) fn generation(&self) -> u64 {
        // Watches cost time at each change of the tree, so a server without Eureka clients has none.
        self.is_watching.call_once(|| {
            let registrations = change_directory(PUBLIC_NAMESPACE, SERVICES_ROOT);
            self.watches.add(SERVICES_ROOT, WatchKind::Recursive);
            self.watches.add(&registrations, WatchKind::Recursive);
            // Reports only that this member has received a snapshot, because this directory itself never
            // changes.
            self.watches.add(&registrations, WatchKind::Persistent);
        });
        self.observer.generation.load(Ordering::Acquire)
    }

    /// Returns the services that have changed since the previous call. At first, these are all.
    pub(super) fn take_changed(&self) -> ChangedServices {
        let mut observed = self.observer.observed.lock();
        let changed = observed.changed.replace(ChangedServices::default());
        changed.unwrap_or(ChangedServices {
            all: true,
            ..ChangedServices::default()
        })
    }

    /// Forgets changes until the next call of [`ServiceIndex::take_changed`].
    pub(super) fn ignore_changes(&self) {
        self.observer.observed.lock().changed = None;
    }

    /// The names of all services.
    pub(super) fn all_names(&self) -> BTreeSet<String> {
        self.member.read(service_names)
    }

    /// The services that belong to an application, whether they exist or not. The first one has the name in
    /// lower case.
    pub(super) fn services(&self, app: &str) -> Vec<ServicePath> {
        self.generation();
        let mut observed = self.observer.observed.lock();
        let current = Some(observed.replacements);
        if observed.searched != current {
            // The observer needs the lock while the state is locked.
            drop(observed);
            let names = self.all_names();
            observed = self.observer.observed.lock();
            names.iter().for_each(|name| observed.add_name(name));
            observed.searched = current;
        }
        let irregular = observed.irregular_names.get(app).into_iter().flatten();
        let regular: Arc<str> = app.to_lowercase().into();
        let names = [&regular].into_iter().chain(irregular);
        names.map(|name| ServicePath::public(name)).collect()
    }

    /// Where a new instance of an application is registered: with the instances of other protocols.
    pub(super) fn service_for(&self, app: &str) -> ServicePath {
        let mut services = self.services(app);
        let existing = self.member.read(|state| {
            let exists = |service: &ServicePath| {
                state.node(&service.directory).is_some()
                    || state
                        .registrations_changed(&service.namespace, &service.directory)
                        .is_some()
            };
            services.iter().position(exists)
        });
        services.swap_remove(existing.unwrap_or(0))
    }
}

fn service_names(state: &State) -> BTreeSet<String> {
    let in_tree = state.node(SERVICES_ROOT).into_iter().flat_map(|root| root.children());
    let registered = state.registration_directories(PUBLIC_NAMESPACE);
    let registered = registered.filter_map(|path| {
        let name = path.strip_prefix(SERVICES_ROOT)?.strip_prefix('/')?;
        (!name.contains('/')).then(|| name.to_owned())
    });
    in_tree.map(|node| node.name().into_owned()).chain(registered).collect()
}

#[cfg(test)]
mod tests {
    use orana_state::Zxid;

    use super::*;

    fn event(path: &str) -> WatchEvent<'_> {
        WatchEvent {
            zxid: Zxid(1),
            kind: WatchEventKind::Created,
            path,
            acl: None,
            hold_until: None,
        }
    }

    #[test]
    fn each_change_belongs_to_a_service() {
        let observer = ServiceObserver::default();
        observer.observed.lock().changed = Some(ChangedServices::default());
        let registration = format!("{}/ep a1", change_directory(PUBLIC_NAMESPACE, "/services/Order"));
        for path in ["/services/shop/a1", "/services/shop", &registration] {
            observer.notify(&event(path), &mut PendingWakeups::default());
        }
        let mut observed = observer.observed.lock();
        assert_eq!(observed.irregular_names.len(), 1);
        assert!(observed.irregular_names["ORDER"].contains("Order"));
        let changed = observed.changed.replace(ChangedServices::default()).expect("changes");
        assert_eq!((changed.all, changed.names.len()), (false, 2));
        drop(observed);
        // The state was replaced.
        observer.notify(&event("/services"), &mut PendingWakeups::default());
        assert!(
            observer
                .observed
                .lock()
                .changed
                .as_ref()
                .is_some_and(|changed| changed.all)
        );
        assert_eq!(observer.generation.load(Ordering::Relaxed), 4);
    }
}
