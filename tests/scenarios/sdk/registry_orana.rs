//! The SDK with `orana://`: the contract suites of registries and config centers, members of a
//! cluster, and instances of plain services through all protocols.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::Application;
use orana::instance::{InstanceWatch, ServiceInstance};
use orana_core::{BoxFuture, ServiceUrl};
use orana_discovery::RegistryError;
use orana_discovery::backend::{BACKENDS, BackendEntry, RegistryBackend};
use orana_discovery::config_center::suite::{ConfigCenterUnderTest, ConfigTestClient, SCENARIOS};
use orana_discovery::config_center::{CONFIG_BACKENDS, ConfigBackend};
use orana_discovery::suite::{self, RegistryTestClient, RegistryUnderTest, ScenarioResult, TestCapability, TestLogin};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::{http, requests};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::servers::shared_server::{self, RestartableServer, SESSION_TIMEOUT, SharedServer, TICK};
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TestServer, run_scenario, tier};
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(20);

#[tier(interop, endurance)]
fn the_back_end_passes_the_contract_suite() {
    run_scenario("orana-suite", 0, |scenario| {
        let server = ServerUnderTest::start(scenario)?;
        check_results(
            suite::selected_scenarios().map(|case| Ok((case.name, Runtime::new()?.block_on(case.run(&server))))),
        )
    });
}

#[tier(interop)]
fn the_config_center_passes_the_contract_suite() {
    run_scenario("orana-config-suite", 0, |scenario| {
        let server = ServerUnderTest::start(scenario)?;
        check_results(
            SCENARIOS
                .iter()
                .map(|case| Ok((case.name, Runtime::new()?.block_on(case.run(&server))))),
        )
    });
}

#[tier(interop)]
fn a_new_client_of_a_busy_member_is_told_when_to_return() {
    run_scenario("orana-admission", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(
            scenario,
            3,
            &[("max-received-bytes", "4096"), ("max-request-bytes", "2048")],
        )?;
        let (followers, leader) = cluster.members.roles()?;
        let (ports, runtime) = (cluster.ports[leader], Runtime::new()?);
        let mut writer = RawClient::connect(ports.zookeeper, 20_000)?;
        writer.call(&requests::set_data("/", b""))?;
        followers
            .iter()
            .try_for_each(|follower| cluster.members.pause(*follower))?;
        for _ in 0..3 {
            writer.send(&requests::set_data("/", &[0; 1_500]))?;
        }
        std::thread::sleep(Duration::from_secs(1));
        let rejection = http::exchange(ports.http, "POST /v1/leases HTTP/1.0\r\nContent-Length: 0\r\n\r\n")?;
        ensure!(
            rejection.contains(" 503 ") && rejection.contains("retry-after: "),
            "{rejection}"
        );
        let application =
            Application::new("web").registry(&format!("orana://127.0.0.1:{}?timeout=20000", ports.http))?;
        let registration = runtime.spawn(async move {
            application
                .register_instance(&ServiceInstance::new("shop", "127.0.0.1", 1))
                .await
                .map(drop)
        });
        std::thread::sleep(Duration::from_millis(500));
        ensure!(!registration.is_finished(), "the client has given up");
        followers
            .iter()
            .try_for_each(|follower| cluster.members.resume(*follower))?;
        Ok(runtime.block_on(registration)??)
    });
}

#[tier(interop)]
fn a_plain_instance_is_seen_through_all_protocols_and_returns_after_a_loss_of_data() {
    run_scenario("plain-instances", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let registries = [
            cluster.registry("orana", |ports| ports.http),
            cluster.registry("zookeeper", |ports| ports.zookeeper) + "?session=4000",
            cluster.registry("nacos", |ports| ports.nacos),
            cluster.registry("eureka", |ports| ports.eureka)
                + "?registry-fetch-interval=200&lease-renewal-interval=1000",
        ];
        let (runtime, mut watches, mut registrations) = (Runtime::new()?, Vec::new(), Vec::new());
        for (registry, port) in registries.iter().zip(1..) {
            let application = Application::new("web").registry(registry)?;
            let instance = ServiceInstance::new("shop", "127.0.0.1", port).with_zone("east");
            watches.push(runtime.block_on(application.instances("shop"))?);
            registrations.push(runtime.block_on(application.register_instance(&instance))?);
        }
        for (watch, registry) in watches.iter().zip(&registries) {
            wait_for_ports(watch, &[1, 2, 3, 4]).context(registry.clone())?;
            ensure!(watch.current().iter().all(|instance| instance.zone() == Some("east")));
        }
        cluster.members.wipe(0)?;
        let mut ports = vec![1, 2, 3, 4];
        eventually(TIMEOUT, || {
            ensure!(cluster.ports[0].http_list("shop")?.len() == 4);
            Ok(())
        })?;
        while let Some(registration) = registrations.pop() {
            ports.pop();
            runtime.block_on(registration.unregister());
            watches.iter().try_for_each(|watch| wait_for_ports(watch, &ports))?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_client_that_knows_one_member_continues_at_the_others() {
    run_scenario("orana-members", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        eventually(TIMEOUT, || {
            let members = cluster.members.server(0).http_request("GET", "/v1/members", "")?;
            ensure!(members.matches("127.0.0.1").count() == 3, "{members}");
            Ok(())
        })?;
        let runtime = Runtime::new()?;
        let at = |member: usize| {
            Application::new("web")
                .registry(&format!(
                    "orana://127.0.0.1:{}?session=4000",
                    cluster.ports[member].http
                ))
                .unwrap()
        };
        let (first, last) = (at(0), at(2));
        let _first = runtime.block_on(first.register_instance(&ServiceInstance::new("shop", "::1", 1)))?;
        let watch = runtime.block_on(first.instances("shop"))?;
        // An invalid name is an error for its caller alone.
        ensure!(runtime.block_on(first.instances("a/b")).is_err());
        eventually(TIMEOUT, || {
            (cluster.ports[1].http_list("shop")?.len() == 1)
                .then_some(())
                .context("not listed")
        })?;

        cluster.members.kill(&[0])?;
        for _ in 0..60 {
            std::thread::sleep(Duration::from_millis(100));
            ensure!(
                cluster.ports[1].http_list("shop")?.len() == 1,
                "the session has expired"
            );
        }
        let _second = runtime.block_on(last.register_instance(&ServiceInstance::new("shop", "::1", 2)))?;
        wait_for_ports(&watch, &[1, 2])?;

        // A new client reads without quorum.
        cluster.members.kill(&[1])?;
        wait_for_ports(&runtime.block_on(last.instances("shop"))?, &[1, 2])
    });
}

fn wait_for_ports(watch: &InstanceWatch, expected: &[u16]) -> Result<()> {
    eventually(TIMEOUT, || {
        let ports: Vec<_> = watch.current().iter().map(ServiceInstance::port).collect();
        ensure!(ports == expected, "{ports:?} instead of {expected:?}");
        Ok(())
    })
}

fn check_results(results: impl Iterator<Item = Result<(&'static str, ScenarioResult)>>) -> Result<()> {
    let mut failures = Vec::new();
    for result in results {
        let (name, outcome) = result?;
        eprintln!("    {name}: {outcome}");
        if matches!(outcome, ScenarioResult::Failed(_)) {
            failures.push(format!("{name}: {outcome}"));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// The HTTP port of a server.
struct HttpServer(TestServer);

impl RestartableServer for HttpServer {
    fn port(&self) -> u16 {
        self.0.admin().port()
    }

    fn kill(&mut self) -> Result<()> {
        self.0.kill()
    }

    fn start(&mut self) -> Result<()> {
        self.0.restart().map(drop)
    }

    fn data(&self) -> PathBuf {
        self.0.data()
    }
}

struct ServerUnderTest(SharedServer<HttpServer>);

struct ProxiedClient<B: ?Sized> {
    backend: Arc<B>,
    proxy: TcpProxy,
}

impl ServerUnderTest {
    fn start(scenario: &TestScenario) -> Result<ServerUnderTest> {
        let server = scenario.start_server(
            ServerSetup::new(ServerProduct::Orana)
                .tick(TICK)
                .without_mass_expiry_hold(),
        )?;
        Ok(ServerUnderTest(SharedServer::new(HttpServer(server))))
    }

    fn client<B: ?Sized>(&self, table: &[BackendEntry<B>]) -> Result<Arc<ProxiedClient<B>>, RegistryError> {
        let proxy = self.0.proxy().expect("a proxy");
        let url = format!("orana://{}?session={}", proxy.address(), SESSION_TIMEOUT.as_millis());
        let entry = table
            .iter()
            .find(|entry| entry.scheme == "orana")
            .expect("the back-end is built in");
        let backend = (entry.connect)(&ServiceUrl::parse(&url).expect("a URL"))?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }
}

impl RegistryUnderTest for ServerUnderTest {
    fn connect(&self, _: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        Ok(self.client(BACKENDS)?)
    }

    fn supports(&self, capability: TestCapability) -> bool {
        capability != TestCapability::Credentials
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

impl ConfigCenterUnderTest for ServerUnderTest {
    fn connect(&self, _: TestLogin) -> Result<Arc<dyn ConfigTestClient>, RegistryError> {
        Ok(self.client(CONFIG_BACKENDS)?)
    }

    /// A client that registers nothing has no lease that could expire.
    fn supports(&self, capability: TestCapability) -> bool {
        !matches!(capability, TestCapability::Credentials | TestCapability::SessionExpiry)
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.0.restart() })
    }
}

impl RegistryTestClient for ProxiedClient<dyn RegistryBackend> {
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

impl ConfigTestClient for ProxiedClient<dyn ConfigBackend> {
    fn backend(&self) -> Arc<dyn ConfigBackend> {
        Arc::clone(&self.backend)
    }

    fn disconnect(&self) {
        self.proxy.cut();
    }

    fn reconnect(&self) {
        self.proxy.restore();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("the client has no lease".to_owned()) })
    }
}
