//! The services that clients read or watch, with their current instances. Each service is read once per
//! change, however many clients ask for it.
//!
//! ```text
//!  change of the state ─▶ observer: marks the service ─▶ catalog task: tells the subscribers ─▶ they read it
//! ```
//!
//! The observer runs while the state is locked, so it only marks. Changes that come together are reported
//! together.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::RandomState;
use orana_member::panic_policy::Mutex;
use orana_member::{MemberHandle, PendingWakeups, WatchEvent, WatchHandle, WatchKind, WatchObserver};
use orana_state::{path, registration};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::{ServiceInstances, ServicePath};

/// Time after which a service that nothing reads is forgotten.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of services that are remembered without a subscriber. Further ones are read for each
/// request.
const MAX_IDLE_SERVICES: usize = 100_000;

/// The services in use.
pub(crate) struct InstanceCatalog {
    member: MemberHandle,
    observer: Arc<CatalogObserver>,
    watches: WatchHandle,
    services: Mutex<HashMap<ServicePath, Arc<WatchedService>, RandomState>>,
}

/// One service.
struct WatchedService {
    path: ServicePath,
    /// Set when the state has changed since `current` was read.
    is_stale: AtomicBool,
    current: Mutex<Option<Arc<ServiceInstances>>>,
    /// Counts the changes.
    changes: watch::Sender<u64>,
    last_used: Mutex<Instant>,
}

/// Receives the changes.
#[derive(Default)]
struct CatalogObserver {
    /// By the directories whose changes belong to it: the one in the tree, and the one with the
    /// registrations.
    by_directory: Mutex<HashMap<Arc<str>, Weak<WatchedService>, RandomState>>,
    changed: Mutex<Vec<Arc<WatchedService>>>,
    notify: Notify,
}

impl WatchObserver for CatalogObserver {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        let by_directory = self.by_directory.lock();
        let service = [event.path, path::parent(event.path)]
            .into_iter()
            .find_map(|directory| by_directory.get(directory)?.upgrade());
        drop(by_directory);
        if let Some(service) = service
            && !service.is_stale.swap(true, Ordering::AcqRel)
        {
            self.changed.lock().push(service);
            self.notify.notify_one();
        }
    }
}

impl InstanceCatalog {
    /// The caller must run [`InstanceCatalog::run`].
    pub(crate) fn new(member: MemberHandle) -> Arc<InstanceCatalog> {
        let observer = Arc::new(CatalogObserver::default());
        Arc::new(InstanceCatalog {
            watches: member.register_observer(observer.clone()),
            member,
            observer,
            services: Mutex::default(),
        })
    }

    /// The current instances of a service.
    pub(crate) fn instances(&self, path: &ServicePath) -> Arc<ServiceInstances> {
        match self.service(path) {
            Some(service) => service.read(&self.member),
            None => Arc::new(self.member.read(|state| ServiceInstances::read(state, path))),
        }
    }

    /// Follows the instances of a service. `None` if the server watches too many services.
    pub(crate) fn subscribe(self: &Arc<Self>, path: &ServicePath) -> Option<ServiceSubscription> {
        let service = self.service(path)?;
        Some(ServiceSubscription {
            changes: service.changes.subscribe(),
            service,
            catalog: self.clone(),
        })
    }

    /// Tells subscribers of changes, and forgets services that are not used. Runs until the server stops.
    pub(crate) async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let mut sweep = tokio::time::interval(IDLE_TIMEOUT / 2);
        loop {
            tokio::select! {
                () = self.observer.notify.notified() => {
                    let changed = std::mem::take(&mut *self.observer.changed.lock());
                    for service in changed {
                        service.changes.send_modify(|changes| *changes += 1);
                    }
                }
                now = sweep.tick() => self.forget_idle(now),
                _ = stopping.wait_for(|stopping| *stopping) => return,
            }
        }
    }

    fn service(&self, path: &ServicePath) -> Option<Arc<WatchedService>> {
        let mut services = self.services.lock();
        if let Some(service) = services.get(path) {
            *service.last_used.lock() = Instant::now();
            return Some(service.clone());
        }
        if services.len() >= MAX_IDLE_SERVICES {
            return None;
        }
        let service = Arc::new(WatchedService {
            path: path.clone(),
            is_stale: AtomicBool::new(false),
            current: Mutex::default(),
            changes: watch::Sender::new(0),
            last_used: Mutex::new(Instant::now()),
        });
        for directory in watched_directories(path) {
            let weak = Arc::downgrade(&service);
            self.observer.by_directory.lock().insert(directory.clone(), weak);
            // Before the first read, so that no change is missed.
            self.watches.add(&directory, WatchKind::Recursive);
            // Also reports that this member has received a snapshot.
            self.watches.add(&directory, WatchKind::Persistent);
        }
        services.insert(path.clone(), service.clone());
        Some(service)
    }

    fn forget_idle(&self, now: Instant) {
        self.services.lock().retain(|path, service| {
            let is_used = service.changes.receiver_count() > 0
                || now.saturating_duration_since(*service.last_used.lock()) < IDLE_TIMEOUT;
            if !is_used {
                for directory in watched_directories(path) {
                    self.watches.remove(&directory, None);
                    self.observer.by_directory.lock().remove(&directory);
                }
            }
            is_used
        });
    }
}

/// The directories whose changes belong to a service.
fn watched_directories(path: &ServicePath) -> impl Iterator<Item = Arc<str>> {
    let registrations = registration::change_directory(&path.namespace, &path.directory);
    let is_public = *path.namespace == *registration::PUBLIC_NAMESPACE;
    let tree = is_public.then(|| path.directory.clone());
    tree.into_iter().chain([registrations.into()])
}

impl WatchedService {
    fn read(&self, member: &MemberHandle) -> Arc<ServiceInstances> {
        let mut current = self.current.lock();
        // The flag is reset first: a change during the read sets it again.
        let is_stale = self.is_stale.swap(false, Ordering::AcqRel);
        match &*current {
            Some(instances) if !is_stale => instances.clone(),
            _ => {
                let instances = Arc::new(member.read(|state| ServiceInstances::read(state, &self.path)));
                *current = Some(instances.clone());
                instances
            }
        }
    }
}

/// Follows one service.
pub(crate) struct ServiceSubscription {
    service: Arc<WatchedService>,
    changes: watch::Receiver<u64>,
    catalog: Arc<InstanceCatalog>,
}

impl ServiceSubscription {
    /// The current instances. Changes after this call complete [`ServiceSubscription::changed`].
    pub(crate) fn instances(&mut self) -> Arc<ServiceInstances> {
        self.changes.mark_unchanged();
        self.service.read(&self.catalog.member)
    }

    /// Waits for a change. It can be one that this protocol does not see.
    pub(crate) async fn changed(&mut self) {
        // The sender exists as long as `service`.
        let _ = self.changes.changed().await;
    }
}
