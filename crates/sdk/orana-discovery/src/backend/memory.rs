//! `memory://name`: a registry inside the process, shared by name. For tests, for programs that contain
//! provider and consumer, and as the example of a backend. It can simulate the failures of real
//! registries.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use orana_core::{BoxFuture, Category, ServiceUrl};
use tokio::sync::watch;

use super::{BackendDescription, BackendEntry, ConnectionStatus, RegistryBackend, SnapshotReceiver, SnapshotSender};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::memory_server::{MemoryClient, MemoryContent, MemoryServer, MemoryServers, MemoryState};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The entry in the table of backends.
pub(super) const ENTRY: BackendEntry = BackendEntry {
    scheme: "memory",
    connect: |url| Ok(Arc::new(MemoryBackend::from_url(url)?)),
    check: |_| Ok(()),
    description: BackendDescription {
        product: "a registry in memory, for tests and examples; the host of the URL is its name",
        port: None,
        parameters: &[],
    },
};

/// A registry in memory, with methods that simulate failures.
pub type MemoryRegistry = MemoryServer<MemoryServices>;

/// A client session of a registry in memory.
pub type MemoryBackend = MemoryClient<MemoryServices>;

/// The registered URLs by interface and category.
#[derive(Default)]
pub struct MemoryServices(BTreeMap<Arc<str>, [Vec<RegisteredEntry>; 4]>);

struct RegisteredEntry {
    url: ServiceUrl,
    /// The session of the owner; `None` for a persistent URL.
    owner: Option<u64>,
    /// Closes when the entry is removed.
    lifetime: watch::Sender<()>,
}

impl MemoryContent for MemoryServices {
    const PRODUCT: &'static str = "registry";

    type Watch = (ServiceQuery, SnapshotSender);

    fn servers() -> &'static MemoryServers<MemoryServices> {
        static REGISTRIES: MemoryServers<MemoryServices> = LazyLock::new(Default::default);
        &REGISTRIES
    }

    fn send_all(&self, (query, sender): &(ServiceQuery, SnapshotSender)) {
        for snapshot in self.snapshots(query) {
            sender.send(snapshot);
        }
    }

    fn is_closed((_, sender): &(ServiceQuery, SnapshotSender)) -> bool {
        sender.is_closed()
    }

    fn sessions_closed(state: &mut MemoryState<MemoryServices>) {
        let mut services = std::mem::take(&mut state.content);
        let changed = services.remove_entries(|entry| entry.owner.is_some_and(|owner| !state.has_session(owner)));
        state.content = services;
        notify_watches(state, &changed);
    }
}

impl MemoryServer<MemoryServices> {
    /// The registered URLs of an interface in a category.
    pub fn list(&self, interface: &str, category: Category) -> Vec<ServiceUrl> {
        self.with_state(|state| state.content.list(interface, category).to_vec())
    }
}

impl RegistryBackend for MemoryBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let Some((interface, category)) = url.interface().map(Arc::from).zip(url.category()) else {
                let message = "the url has no interface or an unknown category";
                return Err(self
                    .error(RegistryErrorKind::Invalid, message)
                    .with_path(url.to_string()));
            };
            self.run_request("register", |state| {
                let owner = url.flag_or("dynamic", true).then_some(self.session);
                let service = state.content.0.entry(Arc::clone(&interface)).or_default();
                let Some(entries) = service.get_mut(category as usize) else {
                    return;
                };
                match entries.iter_mut().find(|entry| entry.url == *url) {
                    Some(entry) => entry.owner = owner,
                    None => {
                        entries.push(RegisteredEntry {
                            url: url.clone(),
                            owner,
                            lifetime: watch::Sender::new(()),
                        });
                        notify_watches(state, &[(interface, category)]);
                    }
                }
            })
        })
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.run_request("unregister", |state| {
                let changed = state.content.remove_entries(|entry| entry.url == *url);
                notify_watches(state, &changed);
            })
        })
    }

    fn wait_removed<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, ()> {
        Box::pin(async {
            if let Some(mut lifetime) = self.read_state(|state| state.content.lifetime(url)) {
                let _ = lifetime.changed().await;
            }
            if !self.read_state(|state| state.has_session(self.session)) {
                // The URL has ended with its session.
                std::future::pending::<()>().await;
            }
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = SnapshotReceiver::channel();
            self.add_watch("subscribe", (query.clone(), sender))?;
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async { self.run_request("look up", |state| state.content.snapshots(query)) })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.end_session() })
    }
}

impl MemoryServices {
    fn lifetime(&self, url: &ServiceUrl) -> Option<watch::Receiver<()>> {
        let entries = self.0.get(url.interface()?)?.get(url.category()? as usize)?;
        let entry = entries.iter().find(|entry| entry.url == *url)?;
        Some(entry.lifetime.subscribe())
    }

    /// Removes entries. Returns the changed lists.
    fn remove_entries(&mut self, predicate: impl Fn(&RegisteredEntry) -> bool) -> Vec<(Arc<str>, Category)> {
        let mut changed = Vec::new();
        for (interface, lists) in &mut self.0 {
            for (category, entries) in Category::ALL.into_iter().zip(lists) {
                let before = entries.len();
                entries.retain(|entry| !predicate(entry));
                if entries.len() != before {
                    changed.push((Arc::clone(interface), category));
                }
            }
        }
        changed
    }

    fn snapshots(&self, query: &ServiceQuery) -> Vec<ServiceSnapshot> {
        let of = |interface: &Arc<str>| {
            let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
            for category in query.categories() {
                snapshot.set(*category, self.list(interface, *category));
            }
            snapshot
        };
        match query.any_interface() {
            true => self.0.keys().map(of).collect(),
            false => vec![of(query.interface())],
        }
    }

    fn list(&self, interface: &str, category: Category) -> Arc<[ServiceUrl]> {
        let entries = self.0.get(interface).and_then(|lists| lists.get(category as usize));
        entries.into_iter().flatten().map(|entry| entry.url.clone()).collect()
    }
}

/// Sends the changed lists to their watches.
fn notify_watches(state: &mut MemoryState<MemoryServices>, changed: &[(Arc<str>, Category)]) {
    for (interface, category) in changed {
        state.notify_watches(|services, (query, sender)| {
            let interested = query.any_interface() || query.interface() == interface;
            if interested && query.categories().contains(category) {
                let list = services.list(interface, *category);
                sender.send(ServiceSnapshot::new(Arc::clone(interface)).with(*category, list))
            } else {
                !sender.is_closed()
            }
        });
    }
}
