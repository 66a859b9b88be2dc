//! The test suite for backends: every product must pass the same scenarios.
//!
//! A test implements [`RegistryUnderTest`], which creates clients and simulates failures. Each scenario
//! checks one property. A test declares which capabilities the product has; scenarios that need a
//! missing one are reported as unsupported.

pub(crate) mod client;
#[cfg(test)]
mod memory;
mod scenarios;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};

use self::client::CheckResult;
use crate::backend::RegistryBackend;
use crate::error::RegistryError;

pub use scenarios::{LONG_SCENARIOS, SCENARIOS, selected_scenarios};

/// A registry product under test.
pub trait RegistryUnderTest: Send + Sync {
    /// Creates a client with its own session. All clients with the same login see each other.
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError>;

    /// Whether the product has a capability. Scenarios that need a missing one are skipped.
    fn supports(&self, capability: TestCapability) -> bool;

    /// The maximum time until a crashed client disappears from the lists.
    fn expiry_time(&self) -> Duration;

    /// The maximum time until a change is visible, on a busy host. One second, unless the product
    /// must be polled.
    fn notification_time(&self) -> Duration {
        client::DEFAULT_NOTIFICATION_TIME
    }

    /// The maximum time until everything is registered again after
    /// [`RegistryUnderTest::delete_all_data`], if the clients are alive.
    fn recovery_time(&self) -> Duration {
        client::CONNECT_TIMEOUT
    }

    /// Whether the product can store a URL. If not, the backend must reject it as invalid, and the test
    /// states the reason.
    fn accepts_url(&self, url: &ServiceUrl) -> bool {
        let _ = url;
        true
    }

    /// Deletes all registrations, like a server with a new disk. Clients may stay connected.
    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("not implemented for this product".into()) })
    }

    /// Kills the server and starts it again with its data.
    fn restart(&self) -> BoxFuture<'_, Result<(), String>>;
}

/// A client of the product, and the failures that can happen to it.
pub trait RegistryTestClient: Send + Sync {
    /// The backend.
    fn backend(&self) -> Arc<dyn RegistryBackend>;

    /// Disconnects the client, and possibly others, until [`RegistryTestClient::reconnect`].
    fn disconnect(&self);

    /// Ends the disconnect.
    fn reconnect(&self);

    /// Lets the session expire. Returns when the client is connected again or reconnecting.
    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>>;

    /// Simulates a crash: the client stops, but its session is still open on the server.
    fn crash(&self);
}

/// The login of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestLogin {
    /// No credentials.
    Anonymous,
    /// Credentials for a private part of the registry.
    Owner,
    /// Wrong credentials for the same part.
    WrongCredentials,
}

/// A capability that a product may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TestCapability {
    /// Clients can be disconnected and reconnected, with or without the session.
    Reconnect,
    /// Clients can be disconnected and reconnected within a session.
    SessionResume,
    /// A session can expire while the client is running.
    SessionExpiry,
    /// The server can be restarted.
    ServerRestart,
    /// Authentication.
    Credentials,
    /// A client can crash without immediate detection by the product.
    ClientCrash,
    /// `dynamic=false`: registrations without a session.
    PersistentUrls,
    /// The data can be deleted while the product is running.
    DataLoss,
    /// Several URLs of one service at the same address. Some products identify an entry by its address.
    UrlsAtOneAddress,
}

/// A scenario. `F` is a function that runs it with a registry or a config center.
pub struct Scenario<F> {
    /// The property that it checks.
    pub name: &'static str,
    /// The required capabilities.
    pub needs: &'static [TestCapability],
    pub(crate) run: F,
}

/// A scenario for registries.
pub type RegistryScenario = Scenario<for<'p> fn(&'p dyn RegistryUnderTest) -> BoxFuture<'p, CheckResult>>;

/// The result of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScenarioResult {
    /// The property holds.
    Passed(Duration),
    /// The property is violated, with details.
    Failed(String),
    /// The product lacks a capability.
    Unsupported(TestCapability),
}

/// Timeout of a scenario on a busy host, without the time that it waits for expiry.
pub(crate) const SCENARIO_TIMEOUT: Duration = Duration::from_secs(90);

impl RegistryScenario {
    /// Runs the scenario.
    pub async fn run(&self, product: &dyn RegistryUnderTest) -> ScenarioResult {
        let limit = SCENARIO_TIMEOUT + product.expiry_time() * scenarios::OUTAGE_FACTOR;
        let supports = |capability| product.supports(capability);
        self.run_within(limit, supports, || (self.run)(product)).await
    }
}

impl<F> Scenario<F> {
    pub(crate) const fn new(name: &'static str, needs: &'static [TestCapability], run: F) -> Scenario<F> {
        Scenario { name, needs, run }
    }

    /// Runs the scenario if the product has all required capabilities.
    pub(crate) async fn run_within<'p>(
        &self,
        limit: Duration,
        supports: impl Fn(TestCapability) -> bool,
        run: impl FnOnce() -> BoxFuture<'p, CheckResult>,
    ) -> ScenarioResult {
        if let Some(missing) = self.needs.iter().find(|capability| !supports(**capability)) {
            return ScenarioResult::Unsupported(*missing);
        }
        let start = tokio::time::Instant::now();
        match tokio::time::timeout(limit, run()).await {
            Ok(Ok(())) => ScenarioResult::Passed(start.elapsed()),
            Ok(Err(reason)) => ScenarioResult::Failed(reason.to_string()),
            Err(_) => ScenarioResult::Failed(format!("timeout after {limit:?}")),
        }
    }
}

impl fmt::Display for ScenarioResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ScenarioResult::Passed(took) => write!(f, "passed in {:.3} s", took.as_secs_f64()),
            ScenarioResult::Failed(reason) => write!(f, "failed: {reason}"),
            ScenarioResult::Unsupported(capability) => write!(f, "unsupported: the product has no {capability:?}"),
        }
    }
}
