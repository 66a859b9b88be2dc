//! The suite with the registry in memory.

use std::sync::Arc;
use std::time::Duration;

use orana_core::BoxFuture;
use parking_lot::Mutex;

use super::{
    LONG_SCENARIOS, RegistryTestClient, RegistryUnderTest, SCENARIOS, ScenarioResult, TestCapability, TestLogin,
};
use crate::backend::{MemoryBackend, MemoryRegistry, RegistryBackend};
use crate::error::RegistryError;

#[tokio::test(start_paused = true)]
async fn the_memory_registry_passes_the_suite() {
    let product = MemoryUnderTest(MemoryRegistry::named("the contract"));
    let mut foreign = Vec::new();
    // Nothing is slow here.
    for scenario in SCENARIOS.iter().chain(LONG_SCENARIOS) {
        let outcome = scenario.run(&product).await;
        eprintln!("{}: {outcome}", scenario.name);
        match outcome {
            ScenarioResult::Passed(_) => {}
            ScenarioResult::Unsupported(notion) => foreign.push(notion),
            ScenarioResult::Failed(why) => panic!("{}: {why}", scenario.name),
        }
    }
    assert_eq!(foreign, [TestCapability::ServerRestart]);
}

struct MemoryUnderTest(MemoryRegistry);

struct MemoryTestClient {
    registry: MemoryRegistry,
    backend: Mutex<Option<Arc<MemoryBackend>>>,
    /// It was told that it is not let in; that ends with it.
    rejected: bool,
}

impl RegistryUnderTest for MemoryUnderTest {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let rejected = login == TestLogin::WrongCredentials;
        if rejected {
            self.0.reject(Some("wrong password"));
        }
        Ok(Arc::new(MemoryTestClient {
            registry: self.0.clone(),
            backend: Mutex::new(Some(Arc::new(self.0.connect()))),
            rejected,
        }))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        // Without a server there is nothing to restart.
        notion != TestCapability::ServerRestart
    }

    fn expiry_time(&self) -> Duration {
        Duration::ZERO
    }

    fn recovery_time(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.0.lose_data();
            Ok(())
        })
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("there is no server".into()) })
    }
}

impl RegistryTestClient for MemoryTestClient {
    fn backend(&self) -> Arc<dyn RegistryBackend> {
        self.backend.lock().clone().expect("the client has not crashed")
    }

    fn disconnect(&self) {
        self.registry.disconnect();
    }

    fn reconnect(&self) {
        self.registry.reconnect();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.registry.lose_sessions();
            Ok(())
        })
    }

    fn crash(&self) {
        self.backend.lock().take();
    }
}

impl Drop for MemoryTestClient {
    fn drop(&mut self) {
        if self.rejected {
            self.registry.reject(None);
        }
    }
}
