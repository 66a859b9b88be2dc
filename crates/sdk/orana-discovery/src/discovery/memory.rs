//! Instances and metadata in memory, for tests and for programs that contain provider and consumer. It can
//! simulate the failures of real products.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use orana_core::BoxFuture;
use orana_wire::discovery::{ApplicationNames, MetadataInfo, ServiceInstance};
use tokio::sync::watch;

use super::DefinitionRecord;
use super::instance_store::{InstanceList, InstanceStore, InstanceStream, NameStream, newest_values};
use super::metadata_report::{MappingRecord, MetadataReport};
use crate::backend::ConnectionStatus;
use crate::error::RegistryError;
use crate::memory_server::{MemoryClient, MemoryContent, MemoryServer, MemoryServers, MemoryState};

/// A server in memory for instances and metadata, with methods that simulate failures.
pub type MemoryDiscovery = MemoryServer<DiscoveryRecords>;

/// A client session of a [`MemoryDiscovery`]. It is both an [`InstanceStore`] and a [`MetadataReport`].
pub type MemoryDiscoveryClient = MemoryClient<DiscoveryRecords>;

/// The records of a [`MemoryDiscovery`].
#[derive(Default)]
pub struct DiscoveryRecords {
    /// The instances by application.
    instances: BTreeMap<Arc<str>, InstancesByAddress>,
    mappings: BTreeMap<Arc<str>, MappingRecord>,
    documents: BTreeMap<(String, String), MetadataInfo>,
    /// The successful writes in their order.
    #[cfg(test)]
    pub(super) writes: Vec<String>,
}

/// Each instance with the session of its owner.
type InstancesByAddress = BTreeMap<String, (Arc<ServiceInstance>, u64)>;

/// A watch of a session.
pub enum DiscoveryWatch {
    /// The instances of an application.
    Instances(Arc<str>, watch::Sender<Arc<InstanceList>>),
    /// The names of all applications.
    Applications(watch::Sender<Arc<ApplicationNames>>),
    /// The mapping of an interface.
    Mapping(Arc<str>, watch::Sender<Arc<ApplicationNames>>),
}

impl MemoryContent for DiscoveryRecords {
    const PRODUCT: &'static str = "registry of applications";

    type Watch = DiscoveryWatch;

    fn servers() -> &'static MemoryServers<DiscoveryRecords> {
        static SERVERS: MemoryServers<DiscoveryRecords> = LazyLock::new(Default::default);
        &SERVERS
    }

    fn send_all(&self, watch: &DiscoveryWatch) {
        match watch {
            DiscoveryWatch::Instances(application, sender) => replace(sender, self.instances_of(application)),
            DiscoveryWatch::Applications(sender) => replace(sender, self.applications()),
            DiscoveryWatch::Mapping(interface, sender) => replace(sender, self.names_of(interface)),
        }
    }

    fn is_closed(watch: &DiscoveryWatch) -> bool {
        match watch {
            DiscoveryWatch::Instances(_, sender) => sender.is_closed(),
            DiscoveryWatch::Applications(sender) | DiscoveryWatch::Mapping(_, sender) => sender.is_closed(),
        }
    }

    fn sessions_closed(state: &mut MemoryState<DiscoveryRecords>) {
        let mut instances = std::mem::take(&mut state.content.instances);
        for of_application in instances.values_mut() {
            of_application.retain(|_, (_, owner)| state.has_session(*owner));
        }
        state.content.instances = instances;
        notify(state, |_| true);
    }
}

impl DiscoveryRecords {
    fn instances_of(&self, application: &str) -> Arc<InstanceList> {
        let instances = self.instances.get(application).into_iter().flat_map(BTreeMap::values);
        Arc::new(InstanceList {
            instances: instances.map(|(instance, _)| Arc::clone(instance)).collect(),
            ..InstanceList::default()
        })
    }

    fn applications(&self) -> Arc<ApplicationNames> {
        let mut names = ApplicationNames::default();
        for name in self.instances.keys() {
            names.add(name);
        }
        Arc::new(names)
    }

    fn names_of(&self, interface: &str) -> Arc<ApplicationNames> {
        let text = self.mappings.get(interface).and_then(|record| record.text.as_deref());
        Arc::new(ApplicationNames::parse(text.unwrap_or_default()))
    }

    fn record(&mut self, write: impl FnOnce() -> String) {
        #[cfg(test)]
        self.writes.push(write());
        #[cfg(not(test))]
        let _ = write;
    }
}

/// Publishes a value if it has changed.
fn replace<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|known| {
        let changed = *known != value;
        *known = value;
        changed
    });
}

fn notify(state: &mut MemoryState<DiscoveryRecords>, concerns: impl Fn(&DiscoveryWatch) -> bool) {
    state.notify_watches(|records, watch| {
        if concerns(watch) {
            records.send_all(watch);
        }
        !DiscoveryRecords::is_closed(watch)
    });
}

impl InstanceStore for MemoryDiscoveryClient {
    fn put<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.run_request("register the instance", |state| {
                let application: Arc<str> = instance.application.as_str().into();
                let is_new = !state.content.instances.contains_key(&application);
                let instances = state.content.instances.entry(Arc::clone(&application)).or_default();
                instances.insert(instance.id(), (Arc::new(instance.clone()), self.session));
                state.content.record(|| format!("instance {}", instance.id()));
                notify(state, |watch| match watch {
                    DiscoveryWatch::Instances(name, _) => *name == application,
                    DiscoveryWatch::Applications(_) => is_new,
                    DiscoveryWatch::Mapping(..) => false,
                });
            })
        })
    }

    fn remove<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.run_request("remove the instance", |state| {
                let Some(instances) = state.content.instances.get_mut(&*instance.application) else {
                    return;
                };
                // Another process may have taken over the address.
                if instances
                    .get(&instance.id())
                    .is_some_and(|(_, owner)| *owner == self.session)
                {
                    instances.remove(&instance.id());
                    state.content.record(|| format!("no instance {}", instance.id()));
                    let application = &instance.application;
                    notify(
                        state,
                        |watch| matches!(watch, DiscoveryWatch::Instances(name, _) if **name == **application),
                    );
                }
            })
        })
    }

    fn watch<'a>(&'a self, application: &'a str) -> BoxFuture<'a, Result<InstanceStream, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = watch::channel(Arc::default());
            self.add_watch(
                "watch the instances",
                DiscoveryWatch::Instances(application.into(), sender),
            )?;
            Ok(newest_values(receiver))
        })
    }

    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = watch::channel(Arc::default());
            self.add_watch("watch the applications", DiscoveryWatch::Applications(sender))?;
            Ok(newest_values(receiver))
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.end_session() })
    }
}

impl MetadataReport for MemoryDiscoveryClient {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.run_request("publish the document", |state| {
                let key = (document.app.clone(), document.revision.clone());
                state.content.documents.insert(key, document.clone());
                state.content.record(|| format!("document of {}", document.app));
            })
        })
    }

    fn put_definition<'a>(&'a self, definition: &'a DefinitionRecord) -> BoxFuture<'a, Result<(), RegistryError>> {
        // No console can read the memory of this process.
        Box::pin(async {
            self.run_request("publish the definition", |state| {
                state.content.record(|| format!("definition of {}", definition.key))
            })
        })
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        Box::pin(async {
            let key = (application.to_owned(), revision.to_owned());
            self.run_request("read the document", |state| state.content.documents.get(&key).cloned())
        })
    }

    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>> {
        Box::pin(async {
            let read = |state: &mut MemoryState<DiscoveryRecords>| state.content.mappings.get(interface).cloned();
            Ok(self.run_request("read the mapping", read)?.unwrap_or_default())
        })
    }

    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(async move {
            self.run_request("change the mapping", |state| {
                let record = state.content.mappings.entry(interface.into()).or_default();
                if record != before {
                    return false;
                }
                *record = MappingRecord {
                    text: Some(text.into()),
                    version: before.version + 1,
                };
                state.content.record(|| format!("mapping of {interface}"));
                notify(
                    state,
                    |watch| matches!(watch, DiscoveryWatch::Mapping(name, _) if **name == *interface),
                );
                true
            })
        })
    }

    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = watch::channel(Arc::default());
            self.add_watch("watch the mapping", DiscoveryWatch::Mapping(interface.into(), sender))?;
            Ok(newest_values(receiver))
        })
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.end_session() })
    }
}
