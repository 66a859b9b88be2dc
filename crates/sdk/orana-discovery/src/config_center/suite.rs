//! The test suite for config centers: every product must pass the same scenarios, with its
//! backend alone and with the policy above it. Works like [`crate::suite`].

mod client;
mod failures;
#[cfg(test)]
mod memory;
mod texts;

use std::sync::Arc;

use orana_core::BoxFuture;

use super::ConfigBackend;
use crate::error::RegistryError;
use crate::suite::client::CheckResult;
use crate::suite::{SCENARIO_TIMEOUT, Scenario, ScenarioResult, TestCapability, TestLogin};

/// A config center under test.
pub trait ConfigCenterUnderTest: Send + Sync {
    /// Creates a client with its own session. All clients with the same login see each other's texts.
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn ConfigTestClient>, RegistryError>;

    /// Whether the product has a capability. Scenarios that need a missing one are skipped.
    fn supports(&self, notion: TestCapability) -> bool;

    /// Kills the server and starts it again with its data.
    fn restart(&self) -> BoxFuture<'_, Result<(), String>>;
}

/// A client of the product, and the failures that can happen to it.
pub trait ConfigTestClient: Send + Sync {
    /// The backend.
    fn backend(&self) -> Arc<dyn ConfigBackend>;

    /// Disconnects the client, and possibly others, until [`ConfigTestClient::reconnect`].
    fn disconnect(&self);

    /// Ends the disconnect.
    fn reconnect(&self);

    /// Lets the session expire. Returns when the client is connected again or reconnecting.
    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>>;
}

/// A scenario for config centers.
pub type ConfigScenario = Scenario<for<'p> fn(&'p dyn ConfigCenterUnderTest) -> BoxFuture<'p, CheckResult>>;

impl ConfigScenario {
    /// Runs the scenario.
    pub async fn run(&self, product: &dyn ConfigCenterUnderTest) -> ScenarioResult {
        let supports = |capability| product.supports(capability);
        self.run_within(SCENARIO_TIMEOUT, supports, || (self.run)(product))
            .await
    }
}

/// All scenarios. Those that simulate failures are last.
pub const SCENARIOS: &[ConfigScenario] = &[
    Scenario::new(
        "creation, change and removal of a text are visible within a second",
        &[],
        |p| Box::pin(texts::seen(p)),
    ),
    Scenario::new(
        "the first value is available when a watch starts, even if there is no text",
        &[],
        |p| Box::pin(texts::first_word(p)),
    ),
    Scenario::new("a single read returns the same text as a watch", &[], |p| {
        Box::pin(texts::lookup(p))
    }),
    Scenario::new("an empty text counts as absent", &[], |p| Box::pin(texts::empty(p))),
    Scenario::new("two hundred keys are watched independently", &[], |p| {
        Box::pin(texts::many(p))
    }),
    Scenario::new(
        "after a burst of changes the last one is visible, and none after a newer one",
        &[],
        |p| Box::pin(texts::burst(p)),
    ),
    Scenario::new("a long text is preserved", &[], |p| Box::pin(texts::long(p))),
    Scenario::new(
        "a text above the maximum length is reported and the previous one stays",
        &[],
        |p| Box::pin(texts::over_the_limit(p)),
    ),
    Scenario::new("special characters are preserved", &[], |p| {
        Box::pin(texts::special_characters(p))
    }),
    Scenario::new("a key can be below another key", &[], |p| Box::pin(texts::below(p))),
    Scenario::new("a dropped subscription ends its watch", &[], |p| {
        Box::pin(texts::unsubscribed(p))
    }),
    Scenario::new("an invalid key is rejected", &[], |p| Box::pin(failures::invalid(p))),
    Scenario::new("a closed center reports that it is closed", &[], |p| {
        Box::pin(failures::closed(p))
    }),
    Scenario::new(
        "wrong credentials cause a clear error and no busy loop",
        &[TestCapability::Credentials],
        |p| Box::pin(failures::credentials(p)),
    ),
    Scenario::new(
        "without a connection a request fails immediately as unreachable",
        &[TestCapability::Reconnect],
        |p| Box::pin(failures::unreachable(p)),
    ),
    Scenario::new(
        "during a disconnect known texts are stale, and changes are visible after the reconnect",
        &[TestCapability::SessionResume],
        |p| Box::pin(failures::disconnect(p)),
    ),
    Scenario::new(
        "an expired session ends the watches, and the next one restores the texts",
        &[TestCapability::SessionExpiry],
        |p| Box::pin(failures::expired(p)),
    ),
    Scenario::new(
        "a restarted server works as before",
        &[TestCapability::ServerRestart],
        |p| Box::pin(failures::restart(p)),
    ),
];
