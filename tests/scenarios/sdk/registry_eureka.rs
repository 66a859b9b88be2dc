//! The contract suite for our Eureka backend with the Eureka server of Spring Cloud, and with Orana.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use orana_core::{BoxFuture, ServiceUrl};
use orana_discovery::{
    RegistryError,
    backend::{BACKENDS, RegistryBackend},
    suite::{
        RegistryScenario, RegistryTestClient, RegistryUnderTest, ScenarioResult, TestCapability, TestLogin,
        selected_scenarios,
    },
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::servers::{
    eureka::{CREDENTIALS, EVICTION_INTERVAL, EurekaServer},
    shared_server::SharedServer,
};
use orana_tests::{run_scenario, tier};

/// How often clients fetch changes.
const FETCH_INTERVAL: Duration = Duration::from_millis(300);

/// The default lease of Eureka, for scenarios without failures. With a short lease, two thousand
/// instances would need five hundred renewals per second, and would expire on a busy host.
const DEFAULT_LEASE: LeaseTimes = LeaseTimes {
    renewal: Duration::from_secs(30),
    duration: Duration::from_secs(90),
};

/// A lease whose expiry a test can wait for.
const SHORT_LEASE: LeaseTimes = LeaseTimes {
    renewal: Duration::from_secs(4),
    duration: Duration::from_secs(12),
};

/// How long the server may cache a response without the latest change.
const CACHE_TIME: Duration = Duration::from_secs(1);

#[tier(interop, endurance)]
fn the_back_end_passes_the_contract_suite_with_eureka() {
    run_scenario("eureka-suite", 1, |scenario| {
        run_suite(EurekaServer::launch(scenario, &[])?, selected_scenarios())
    });
}

#[tier(interop, endurance)]
fn the_back_end_passes_the_contract_suite_with_orana() {
    run_scenario("eureka-suite-orana", 0, |scenario| {
        // A server repeats its changes in each delta for three minutes. With a shared one, all later clients
        // would parse those of the largest scenario several times per second.
        selected_scenarios().try_for_each(|one| run_suite(EurekaServer::launch_orana(scenario)?, [one]))
    });
}

fn run_suite(server: EurekaServer, scenarios: impl IntoIterator<Item = &'static RegistryScenario>) -> Result<()> {
    let is_orana = server.orana().is_some();
    let server = SharedServer::new(server);
    let mut failures = Vec::new();
    for scenario in scenarios {
        // A runtime for each scenario isolates its clients.
        let lease = if scenario.needs.is_empty() {
            DEFAULT_LEASE
        } else {
            SHORT_LEASE
        };
        let product = EurekaUnderTest {
            server: &server,
            is_orana,
            lease,
        };
        let outcome = run(async { Ok(scenario.run(&product).await) })?;
        eprintln!("    {}: {outcome}", scenario.name);
        match outcome {
            ScenarioResult::Passed(_) => {}
            // Eureka has no persistent registrations. It has leases instead of sessions, and the
            // backend registers again after an expiry, invisibly for its users.
            ScenarioResult::Unsupported(TestCapability::PersistentUrls | TestCapability::SessionExpiry) => {}
            // Orana has no users yet.
            ScenarioResult::Unsupported(TestCapability::Credentials) if is_orana => {}
            outcome => failures.push(format!("{}: {outcome}", scenario.name)),
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// How often clients renew their leases, and how long a lease lasts.
#[derive(Clone, Copy)]
struct LeaseTimes {
    renewal: Duration,
    duration: Duration,
}

/// The server for the contract suite.
struct EurekaUnderTest<'s> {
    server: &'s SharedServer<EurekaServer>,
    is_orana: bool,
    lease: LeaseTimes,
}

/// A client behind a proxy.
struct ProxiedClient {
    backend: Arc<dyn RegistryBackend>,
    proxy: TcpProxy,
}

impl RegistryUnderTest for EurekaUnderTest<'_> {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let proxy = self.server.proxy().expect("a proxy");
        let user = match login {
            TestLogin::Anonymous => String::new(),
            TestLogin::Owner => format!("{CREDENTIALS}@"),
            TestLogin::WrongCredentials => "ann:guess@".to_owned(),
        };
        let backend = connect(&format!(
            "eureka://{user}{}?application=suite&lease-renewal-interval={}&lease-expiration-duration={}&registry-fetch-interval={}",
            proxy.address(),
            self.lease.renewal.as_millis(),
            self.lease.duration.as_millis(),
            FETCH_INTERVAL.as_millis(),
        ))?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        match notion {
            TestCapability::PersistentUrls | TestCapability::SessionExpiry => false,
            TestCapability::Credentials => !self.is_orana,
            _ => true,
        }
    }

    fn expiry_time(&self) -> Duration {
        // After a renewal a lease lasts twice its duration.
        self.lease.renewal + 2 * self.lease.duration + 2 * EVICTION_INTERVAL
    }

    fn notification_time(&self) -> Duration {
        FETCH_INTERVAL + CACHE_TIME + Duration::from_secs(3)
    }

    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            match self.is_orana {
                true => self.server.wipe(),
                // Eureka only stores data in memory.
                false => self.server.restart(),
            }
        })
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.server.restart() })
    }
}

impl RegistryTestClient for ProxiedClient {
    fn backend(&self) -> Arc<dyn RegistryBackend> {
        Arc::clone(&self.backend)
    }

    fn disconnect(&self) {
        self.proxy.cut();
    }

    fn reconnect(&self) {
        self.proxy.restore();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("there are no sessions".into()) })
    }

    fn crash(&self) {
        self.proxy.cut();
    }
}

fn connect(url: &str) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "eureka")
        .expect("the back-end is built in");
    (row.connect)(&ServiceUrl::parse(url).expect("a URL"))
}

fn run<T>(scenario: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("a runtime")?;
    runtime.block_on(scenario)
}
