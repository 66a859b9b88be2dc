//! Our Eureka backend with other applications: a Spring Cloud and a Python application see our
//! registrations, all follow the status that an operator sets, and two processes of the SDK call each
//! other.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use orana_core::{Category, ServiceUrl};
use orana_discovery::{
    ServiceQuery,
    backend::{BACKENDS, RegistryBackend},
};
use orana_tests::clients::cli_check::{self, ExpectedService};
use orana_tests::servers::eureka::EurekaServer;
use orana_tests::{
    InteropProcess, JavaProgram, PythonProgram, TestScenario, run_scenario, scenario::eventually,
    sdk::programs::BuiltBinary, tier,
};
use tokio::runtime::Runtime;

const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
const REACTION_TIMEOUT: Duration = Duration::from_secs(60);
const INTERVALS: &str = "lease-renewal-interval=1000&lease-expiration-duration=5000&registry-fetch-interval=200";
const SERVICE: &str = "com.example.shop.Orders";

#[tier(interop)]
fn a_spring_cloud_application_sees_our_provider_and_an_operator_disables_it() {
    run_scenario("eureka-peers", 2, |scenario| {
        let server = EurekaServer::launch(scenario, &[])?;
        let (runtime, backend) = connect_backend(&server)?;
        let provider = provider(20880)?;
        runtime.block_on(backend.register(&provider))?;
        let mut start_spring = start_spring(scenario, &server)?;

        let seen = wait_for_instance(&mut start_spring, "shop", "127.0.0.1 20880 UP")?;
        ensure!(seen.contains("dubbo.url.0=dubbo%3A%2F%2F127.0.0.1%3A20880"), "{seen}");
        ensure!(
            seen.contains("management.port=20880") && seen.contains("zone=east"),
            "{seen}"
        );
        wait_for_instance(&mut start_spring, "spring", "127.0.0.1")?;
        // The Spring Cloud application is an instance without Dubbo services, which is not an error.
        let everything = ServiceQuery::from_url(&ServiceUrl::parse("admin://h/*?category=*")?)?;
        let all = runtime.block_on(backend.lookup(&everything))?;
        ensure!(all.len() == 1 && all[0].skipped.count == 0, "{all:?}");

        let instance = "apps/SHOP/127.0.0.1:shop:20880";
        server.request("PUT", &format!("{instance}/status?value=OUT_OF_SERVICE"), "")?;
        wait_for_instance(&mut start_spring, "shop", "127.0.0.1 20880 OUT_OF_SERVICE")?;
        wait_for_providers(&runtime, &backend, &[])?;
        // Another registration must not reset the status.
        let other =
            ServiceUrl::parse("dubbo://127.0.0.1:20880/com.example.shop.Bills?interface=com.example.shop.Bills")?;
        runtime.block_on(backend.register(&other))?;
        std::thread::sleep(Duration::from_secs(3));
        wait_for_providers(&runtime, &backend, &[])?;
        server.request("DELETE", &format!("{instance}/status"), "")?;
        wait_for_instance(&mut start_spring, "shop", "127.0.0.1 20880 UP")?;
        wait_for_providers(&runtime, &backend, &[20880])?;

        runtime.block_on(backend.close());
        eventually(REACTION_TIMEOUT, || {
            let count = start_spring.request("shop", "END", WAIT_TIMEOUT)?;
            ensure!(count == "0", "{count} instances remain");
            Ok(())
        })
    });
}

#[tier(interop)]
fn a_python_application_discovers_our_provider() {
    run_scenario("eureka-python", 1, |scenario| {
        let server = EurekaServer::launch(scenario, &[])?;
        let (runtime, backend) = connect_backend(&server)?;
        runtime.block_on(backend.register(&provider(20881)?))?;
        let program = PythonProgram {
            project: "eureka",
            script: "discovers.py",
        };
        let arguments = [server.service_url(), scenario.reserve_port()?.to_string()];
        let mut python = scenario.start_program(&program, "python", &arguments)?;
        python.wait_for("READY", WAIT_TIMEOUT)?;
        for (name, address) in [("shop", "127.0.0.1:20881"), ("python", "127.0.0.1:")] {
            eventually(REACTION_TIMEOUT, || {
                let found = python.request(name, "FOUND", WAIT_TIMEOUT)?;
                ensure!(found.starts_with(address), "{name}: `{found}`");
                Ok(())
            })?;
        }
        runtime.block_on(backend.close());
        Ok(())
    });
}

#[tier(interop)]
fn two_processes_of_the_sdk_call_each_other() {
    run_scenario("eureka-sdk", 1, |scenario| {
        let server = EurekaServer::launch(scenario, &[])?;
        let registry = format!("eureka://{}?{INTERVALS}", server.address());
        let port = scenario.reserve_port()?.to_string();
        let flags = [
            "--registry",
            &registry,
            "--application",
            "rust-provider",
            "--port",
            &port,
        ];
        let mut provider = scenario.start_program(&BuiltBinary::example("provider")?, "provider", &flags)?;
        provider.wait_for("READY", WAIT_TIMEOUT)?;
        let flags = [
            "--registry",
            &registry,
            "--application",
            "rust-consumer",
            "--calls",
            "3",
        ];
        let mut consumer = scenario.start_program(&BuiltBinary::example("consumer")?, "consumer", &flags)?;
        let output = consumer.finish(WAIT_TIMEOUT)?;
        ensure!(
            output == ["READY", "Hello Rust 1", "Hello Rust 2", "Hello Rust 3"],
            "{output:?}"
        );
        let expected_service = ExpectedService {
            registry: &registry,
            service: "org.example.peer.Greeter",
            ports: &[port.parse()?],
            call: ("sayHello", r#"["Ada"]"#),
        };
        cli_check::check_cli(expected_service, scenario.dir())?;
        let status = provider.process().terminate(REACTION_TIMEOUT)?;
        ensure!(status.success(), "the provider ended with {status}");
        // The server may cache a page for a second. An instance that does not deregister would be
        // listed for ten seconds.
        eventually(Duration::from_secs(4), || {
            let left = server.request("GET", "apps/", "")?;
            ensure!(
                !left.contains("RUST-PROVIDER"),
                "the provider has not deregistered: {left}"
            );
            Ok(())
        })
    });
}

fn connect_backend(server: &EurekaServer) -> Result<(Runtime, Arc<dyn RegistryBackend>)> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let entered = runtime.enter();
    let url = format!("eureka://{}?application=shop&zone=east&{INTERVALS}", server.address());
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "eureka")
        .context("no eureka")?;
    let backend = (row.connect)(&ServiceUrl::parse(&url)?)?;
    drop(entered);
    Ok((runtime, backend))
}

fn provider(port: u16) -> Result<ServiceUrl> {
    let text = format!("dubbo://127.0.0.1:{port}/{SERVICE}?interface={SERVICE}&side=provider");
    Ok(ServiceUrl::parse(&text)?)
}

fn start_spring(scenario: &TestScenario, server: &EurekaServer) -> Result<InteropProcess> {
    let program = JavaProgram {
        project: "eurekaclient",
        main: "org.orana.interop.EurekaApplication",
        with_sources_of: &[],
    };
    let arguments = [
        format!("--server.port={}", scenario.reserve_port()?),
        format!("--eureka.client.service-url.defaultZone={}", server.service_url()),
        "--spring.application.name=spring".to_owned(),
        "--spring.main.banner-mode=off".to_owned(),
        "--eureka.instance.hostname=127.0.0.1".to_owned(),
        "--eureka.instance.lease-renewal-interval-in-seconds=1".to_owned(),
        "--eureka.client.registry-fetch-interval-seconds=1".to_owned(),
        // Lists instances that are out of service as well.
        "--eureka.client.filter-only-up-instances=false".to_owned(),
    ];
    let mut start_spring = scenario.start_program(&program, "spring", &arguments)?;
    start_spring.wait_for("READY", WAIT_TIMEOUT)?;
    Ok(start_spring)
}

/// Asks the Spring Cloud application until it lists an instance that starts with `start`.
fn wait_for_instance(start_spring: &mut InteropProcess, application: &str, start: &str) -> Result<String> {
    eventually(REACTION_TIMEOUT, || {
        start_spring.send_line(application)?;
        let mut seen = Vec::new();
        loop {
            let line = start_spring.wait_until(WAIT_TIMEOUT, |line| Some(line.to_owned()))?;
            if line.starts_with("END ") {
                break;
            }
            seen.extend(line.strip_prefix("INSTANCE ").map(str::to_owned));
        }
        let found = seen.iter().find(|instance| instance.starts_with(start)).cloned();
        found.with_context(|| format!("`{start}` is not among {seen:?}"))
    })
}

/// Waits until our backend has providers with these ports.
fn wait_for_providers(runtime: &Runtime, backend: &Arc<dyn RegistryBackend>, wanted: &[u16]) -> Result<()> {
    let query = ServiceQuery::from_url(&ServiceUrl::parse(&format!("consumer://h/{SERVICE}"))?)?;
    eventually(REACTION_TIMEOUT, || {
        let snapshots = runtime.block_on(backend.lookup(&query))?;
        let providers = snapshots.first().and_then(|snapshot| snapshot.get(Category::Providers));
        let ports: Vec<_> = providers
            .into_iter()
            .flat_map(|list| list.iter())
            .filter_map(ServiceUrl::port)
            .collect();
        ensure!(ports == wanted, "{ports:?} instead of {wanted:?}");
        Ok(())
    })
}
