//! The suite with the config center in memory.

use std::sync::Arc;

use orana_core::BoxFuture;

use super::{ConfigCenterUnderTest, ConfigTestClient, SCENARIOS};
use crate::config_center::{ConfigBackend, MemoryConfigBackend, MemoryConfigCenter};
use crate::error::RegistryError;
use crate::suite::{ScenarioResult, TestCapability, TestLogin};

#[tokio::test(start_paused = true)]
async fn the_center_inside_the_process_keeps_the_contract() {
    let product = Inside(MemoryConfigCenter::named("the contract of config centers"));
    let mut foreign = Vec::new();
    for scenario in SCENARIOS {
        match scenario.run(&product).await {
            ScenarioResult::Passed(_) => {}
            ScenarioResult::Unsupported(notion) => foreign.push(notion),
            ScenarioResult::Failed(why) => panic!("{}: {why}", scenario.name),
        }
    }
    assert_eq!(foreign, [TestCapability::ServerRestart]);
}

struct Inside(MemoryConfigCenter);

struct Member {
    center: MemoryConfigCenter,
    backend: Arc<MemoryConfigBackend>,
    /// This client caused the rejection of all clients. Dropping it ends that.
    rejected: bool,
}

impl ConfigCenterUnderTest for Inside {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn ConfigTestClient>, RegistryError> {
        let rejected = login == TestLogin::WrongCredentials;
        if rejected {
            self.0.reject(Some("wrong password"));
        }
        Ok(Arc::new(Member {
            center: self.0.clone(),
            backend: Arc::new(self.0.connect()),
            rejected,
        }))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        // There is no server to restart.
        notion != TestCapability::ServerRestart
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("there is no server".into()) })
    }
}

impl ConfigTestClient for Member {
    fn backend(&self) -> Arc<dyn ConfigBackend> {
        Arc::clone(&self.backend) as Arc<dyn ConfigBackend>
    }

    fn disconnect(&self) {
        self.center.disconnect();
    }

    fn reconnect(&self) {
        self.center.reconnect();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.center.lose_sessions();
            Ok(())
        })
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if self.rejected {
            self.center.reject(None);
        }
    }
}
