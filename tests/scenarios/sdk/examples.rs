//! The programs `provider` and `consumer` in `tests/examples` work together with Dubbo 3.3.6.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::{
    InteropProcess, TestScenario, run_scenario,
    sdk::programs::{BuiltBinary, ProgramKind},
    tier,
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

#[tier(interop, upstream)]
fn java_calls_the_example_provider_which_shuts_down_orderly() {
    run_scenario("sdk-example-provider", 1, |scenario| {
        let registry = scenario.start_default_server()?;
        let (registry, port) = (
            format!("zookeeper://{}", registry.address()),
            scenario.reserve_port()?.to_string(),
        );
        let example = BuiltBinary::example("provider")?;
        let flags = [
            "--registry",
            &registry,
            "--application",
            "rust-provider",
            "--port",
            &port,
        ];
        let mut provider = scenario.start_program(&example, "provider", &flags)?;
        ensure!(
            provider.wait_for("READY", WAIT_TIMEOUT)?.is_empty(),
            "unexpected output after READY"
        );
        let flags = words(&format!(
            "--registry {registry} --application java --name Rust --calls 5 --rate 10"
        ));
        let mut consumer = ProgramKind::Java33.start(scenario, &example, "greeter-consumer", &flags)?;
        for _ in 0..5 {
            consumer.wait_for("Hello Rust", WAIT_TIMEOUT)?;
        }
        let calls = consumer.wait_for("CALLS", WAIT_TIMEOUT)?;
        ensure!(calls == "ok=5 failed=0", "{calls}");
        let status = provider.process().terminate(Duration::from_secs(20))?;
        ensure!(status.success(), "the provider ended with {status}");
        Ok(())
    });
}

#[tier(interop, upstream)]
fn the_example_consumer_calls_java_through_the_registry() {
    run_scenario("sdk-example-consumer", 1, |scenario| {
        let registry = scenario.start_default_server()?;
        let registry = format!("zookeeper://{}", registry.address());
        let port = scenario.reserve_port()?;
        let consumer = BuiltBinary::example("consumer")?;
        let flags = words(&format!("--registry {registry} --application java --port {port}"));
        let mut provider = ProgramKind::Java33.start(scenario, &consumer, "greeter-provider", &flags)?;
        provider.wait_for("READY", WAIT_TIMEOUT)?;
        let flags = format!("--registry {registry} --application rust-consumer --calls 3");
        let output = run_example(scenario, &consumer, "consumer", &flags)?;
        ensure!(
            output == ["READY", "Hello Rust 1", "Hello Rust 2", "Hello Rust 3"],
            "{output:?}"
        );
        Ok(())
    });
}

fn run_example(scenario: &TestScenario, program: &BuiltBinary, name: &str, flags: &str) -> Result<Vec<String>> {
    let mut peer: InteropProcess = scenario.start_program(program, name, &words(flags))?;
    peer.finish(WAIT_TIMEOUT)
}

fn words(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}
