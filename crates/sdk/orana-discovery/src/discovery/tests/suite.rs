//! The contract suite of backends. A client of the suite registers services at many addresses, which are
//! many processes here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::StorageType;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::start_process;
use crate::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver};
use crate::discovery::{ApplicationBackend, MemoryDiscovery};
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;
use crate::suite::{RegistryTestClient, RegistryUnderTest, SCENARIOS, ScenarioResult, TestCapability, TestLogin};

/// Scenarios that need what application-level discovery does not have.
const FOREIGN: [(&str, &str); 3] = [
    ("lists are complete after every change", "rules are not in the registry"),
    (
        "the first lists are available when a watch starts, including empty ones",
        "consumers are not registered",
    ),
    (
        "special characters are preserved",
        "a document has no credentials and no `pid`",
    ),
];

struct DiscoveryUnderTest {
    server: MemoryDiscovery,
}

struct DiscoveryTestClient {
    server: MemoryDiscovery,
    backend: Mutex<Option<Arc<Processes>>>,
}

/// One process for each address, and one for subscriptions.
struct Processes {
    server: MemoryDiscovery,
    subscriber: Arc<ApplicationBackend>,
    providers: Mutex<BTreeMap<String, Arc<ApplicationBackend>>>,
}

/// All processes of the suite are this one, and its metadata service does not keep thousands of revisions. So
/// the documents are in the registry.
fn process(server: &MemoryDiscovery) -> ApplicationBackend {
    start_process(server, &Arc::default(), StorageType::Remote)
}

#[tokio::test(start_paused = true)]
async fn application_level_discovery_passes_the_suite() {
    let product = DiscoveryUnderTest {
        server: MemoryDiscovery::named("discovery suite"),
    };
    let mut failures = Vec::new();
    for scenario in SCENARIOS {
        if FOREIGN.iter().any(|(name, _)| *name == scenario.name) {
            continue;
        }
        let result = scenario.run(&product).await;
        eprintln!("{}: {result}", scenario.name);
        if let ScenarioResult::Failed(reason) = result {
            failures.push(format!("{}: {reason}", scenario.name));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

impl RegistryUnderTest for DiscoveryUnderTest {
    fn connect(&self, _: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let processes = Processes {
            server: self.server.clone(),
            subscriber: Arc::new(process(&self.server)),
            providers: Mutex::default(),
        };
        Ok(Arc::new(DiscoveryTestClient {
            server: self.server.clone(),
            backend: Mutex::new(Some(Arc::new(processes))),
        }))
    }

    fn supports(&self, capability: TestCapability) -> bool {
        use TestCapability::{Credentials, PersistentUrls, ServerRestart, UrlsAtOneAddress};
        !matches!(
            capability,
            Credentials | PersistentUrls | ServerRestart | UrlsAtOneAddress
        )
    }

    fn expiry_time(&self) -> Duration {
        Duration::ZERO
    }

    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.server.lose_data();
            Ok(())
        })
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("there is no server".into()) })
    }
}

impl RegistryTestClient for DiscoveryTestClient {
    fn backend(&self) -> Arc<dyn RegistryBackend> {
        self.backend.lock().clone().expect("the client has not crashed")
    }

    fn disconnect(&self) {
        self.server.disconnect();
    }

    fn reconnect(&self) {
        self.server.reconnect();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.server.lose_sessions();
            Ok(())
        })
    }

    fn crash(&self) {
        self.backend.lock().take();
    }
}

impl Processes {
    /// The process of an address, with the URL as it registers it.
    fn provider(&self, url: &ServiceUrl) -> (Arc<ApplicationBackend>, ServiceUrl) {
        let is_closed = self.subscriber.connection_status().has_changed().is_err();
        let provider = match is_closed {
            true => Arc::clone(&self.subscriber),
            false => {
                let mut providers = self.providers.lock();
                let provider = providers.entry(url.address());
                Arc::clone(provider.or_insert_with(|| Arc::new(process(&self.server))))
            }
        };
        (provider, url.edit().set_if_absent("application", "suite").build())
    }
}

impl RegistryBackend for Processes {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let (provider, url) = self.provider(url);
            provider.register(&url).await
        })
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let (provider, url) = self.provider(url);
            provider.unregister(&url).await
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        self.subscriber.watch(query)
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        self.subscriber.lookup(query)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.subscriber.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            let providers: Vec<_> = self.providers.lock().values().cloned().collect();
            for provider in providers {
                provider.close().await;
            }
            self.subscriber.close().await;
        })
    }
}
