//! `memory://name`: a config center inside the process, shared by name. For tests, for programs
//! that set their own rules, and as the example of a backend. It can simulate the failures of real
//! products.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use orana_core::BoxFuture;
use tokio::sync::watch;

use super::{ConfigBackend, ConfigContent, ConfigKey, ConfigReceiver, ConfigSender};
use crate::backend::{BackendDescription, BackendEntry, ConnectionStatus};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::memory_server::{MemoryClient, MemoryContent, MemoryServer, MemoryServers, MemoryState};

/// The entry in the table of backends.
pub(super) const ENTRY: BackendEntry<dyn ConfigBackend> = BackendEntry {
    scheme: "memory",
    connect: |url| Ok(Arc::new(MemoryConfigBackend::from_url(url)?)),
    check: |_| Ok(()),
    description: BackendDescription {
        product: "a config center in memory, for tests and examples; the host of the URL is its name",
        port: None,
        parameters: &[],
    },
};

/// A config center in memory, with methods that simulate failures.
pub type MemoryConfigCenter = MemoryServer<MemoryTexts>;

/// A client session of a config center in memory.
pub type MemoryConfigBackend = MemoryClient<MemoryTexts>;

/// The texts by key.
#[derive(Default)]
pub struct MemoryTexts(BTreeMap<ConfigKey, Arc<str>>);

impl MemoryContent for MemoryTexts {
    const PRODUCT: &'static str = "config center";

    type Watch = (ConfigKey, ConfigSender);

    fn servers() -> &'static MemoryServers<MemoryTexts> {
        static CENTERS: MemoryServers<MemoryTexts> = LazyLock::new(Default::default);
        &CENTERS
    }

    fn send_all(&self, (key, sender): &(ConfigKey, ConfigSender)) {
        sender.send(Ok(self.0.get(key).cloned()));
    }

    fn is_closed((_, sender): &(ConfigKey, ConfigSender)) -> bool {
        sender.is_closed()
    }
}

impl MemoryServer<MemoryTexts> {
    /// Stores a text as an operator would. Works even during a simulated failure.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the key is invalid.
    pub fn put(&self, group: &str, key: &str, text: &str) -> Result<(), RegistryError> {
        let key = ConfigKey::new(group, key)
            .map_err(|message| RegistryError::new(RegistryErrorKind::Invalid, self.name(), message))?;
        self.with_state(|state| put(state, &key, text));
        Ok(())
    }

    /// Removes a text as an operator would.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the key is invalid.
    pub fn delete(&self, group: &str, key: &str) -> Result<(), RegistryError> {
        self.put(group, key, "")
    }
}

impl ConfigBackend for MemoryConfigBackend {
    fn get<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>> {
        Box::pin(async { self.run_request("read", |state| state.content.0.get(key).cloned()) })
    }

    fn publish<'a>(&'a self, key: &'a ConfigKey, text: &'a str) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { self.run_request("publish", |state| put(state, key, text)) })
    }

    fn replace<'a>(
        &'a self,
        key: &'a ConfigKey,
        before: Option<&'a str>,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(async move {
            self.run_request("publish", |state| {
                let is_unchanged = state.content.0.get(key).map(|present| &**present) == before;
                if is_unchanged {
                    put(state, key, text);
                }
                is_unchanged
            })
        })
    }

    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { self.run_request("remove", |state| put(state, key, "")) })
    }

    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(async {
            let (sender, receiver) = ConfigReceiver::channel();
            self.add_watch("watch", (key.clone(), sender))?;
            Ok(receiver)
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.end_session() })
    }
}

/// Stores a text, or removes it if it is empty. Notifies the connected watches.
fn put(state: &mut MemoryState<MemoryTexts>, key: &ConfigKey, text: &str) {
    match text {
        "" => state.content.0.remove(key),
        text => state.content.0.insert(key.clone(), text.into()),
    };
    state.notify_watches(|texts, watch| match watch.0 == *key {
        true => {
            texts.send_all(watch);
            !watch.1.is_closed()
        }
        false => !watch.1.is_closed(),
    });
}
