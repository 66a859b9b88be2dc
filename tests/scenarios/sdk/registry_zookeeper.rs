//! The contract suite for our ZooKeeper backend, with the server under test and with a server without
//! persistent watches.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use orana_core::{BoxFuture, ServiceUrl};
use orana_discovery::{
    RegistryError,
    backend::{BACKENDS, RegistryBackend},
    suite::{self, RegistryTestClient, RegistryUnderTest, ScenarioResult, TestCapability, TestLogin},
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::servers::shared_server::{self, OldZooKeeper, RestartableServer, SESSION_TIMEOUT, SharedServer, TICK};
use orana_tests::{run_scenario, tier};

#[tier(interop, upstream, endurance)]
fn the_back_end_passes_the_contract_suite() {
    run_scenario("registry-suite", 0, |scenario| {
        run_contract_suite(shared_server::start_subject(scenario)?)
    });
}

/// ZooKeeper 3.5 has no persistent watches. It replies with an error and closes the connection.
#[tier(interop, upstream, endurance)]
fn the_back_end_passes_the_contract_suite_without_persistent_watches() {
    run_scenario("registry-suite-old", 1, |scenario| {
        run_contract_suite(OldZooKeeper::launch(scenario)?)
    });
}

fn run_contract_suite<S: RestartableServer>(server: S) -> Result<()> {
    let server = ServerUnderTest(SharedServer::new(server));
    let mut failures = Vec::new();
    for scenario in suite::selected_scenarios() {
        // A runtime for each scenario isolates its clients.
        let outcome = run(async { Ok(scenario.run(&server).await) })?;
        eprintln!("    {}: {outcome}", scenario.name);
        if !matches!(outcome, ScenarioResult::Passed(_)) {
            failures.push(format!("{}: {outcome}", scenario.name));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// The server under test for the contract suite.
struct ServerUnderTest<S>(SharedServer<S>);

/// A client behind a proxy.
struct ProxiedClient {
    backend: Arc<dyn RegistryBackend>,
    proxy: TcpProxy,
}

impl<S: RestartableServer> RegistryUnderTest for ServerUnderTest<S> {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let proxy = self.0.proxy().expect("a proxy");
        let (user, group) = match login {
            TestLogin::Anonymous => ("", "dubbo"),
            TestLogin::Owner => ("ann:secret@", "owned"),
            TestLogin::WrongCredentials => ("ann:guess@", "owned"),
        };
        let url = format!(
            "zookeeper://{user}{}?group={group}&session={}",
            proxy.address(),
            SESSION_TIMEOUT.as_millis()
        );
        let backend = connect(&url)?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, _: TestCapability) -> bool {
        true
    }

    fn expiry_time(&self) -> Duration {
        SESSION_TIMEOUT + 2 * TICK
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.0.restart() })
    }

    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.0.wipe() })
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
        Box::pin(async {
            shared_server::expire_session(&self.proxy).await;
            Ok(())
        })
    }

    fn crash(&self) {
        self.proxy.cut();
    }
}

fn connect(url: &str) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "zookeeper")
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
