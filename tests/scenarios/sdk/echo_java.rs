//! The methods that every provider has, `$echo`, `$invoke` and `$invokeAsync`, between Dubbo Java 3.3.6 and the SDK. A
//! Java provider shows what is right.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::{Application, Value};
use orana_tests::interop::interop_process::InteropProcess;
use orana_tests::interop::program::JavaProgram;
use orana_tests::{TestScenario, run_scenario, tier};
use tokio::runtime::Runtime;

pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(180);

pub(super) const GREETER_PROVIDER: JavaProgram = dubbo_33("org.example.peer.GreeterProvider");
const BUILT_IN_CALLS: JavaProgram = dubbo_33("org.example.peer.BuiltInCalls");

/// The number of calls that the Java program makes to each provider.
const CASES: usize = 15;

/// Whether the call with this name must succeed.
type CaseFilter = fn(&str) -> bool;

#[orana::service(interface = "org.example.peer.Greeter")]
pub(super) trait Greeter {
    async fn say_hello(&self, name: String) -> orana::Result<String>;
}

pub(super) struct Polite;

impl Greeter for Polite {
    async fn say_hello(&self, name: String) -> orana::Result<String> {
        Ok(format!("Hello {name}"))
    }
}

pub(super) const fn dubbo_33(main: &'static str) -> JavaProgram {
    JavaProgram {
        project: "dubbo33",
        main,
        with_sources_of: &[],
    }
}

#[tier(interop)]
fn tokens_and_limits_apply_to_the_built_in_methods_as_in_java() {
    run_scenario("echo-from-java", 3, |scenario| {
        let runtime = Runtime::new()?;
        let start = |key: &str, value: &str| {
            let provider = Application::new("greeter").provider().listen("127.0.0.1:0");
            let provider = provider.parameter(key, value).parameter("tps.interval", 600_000);
            runtime.block_on(provider.export(GreeterService::new(Polite)).start())
        };
        let open = start("weight", "100")?;
        let with_token = start("token", "secret")?;
        let with_limit = start("tps", "1")?;
        let (_java, java_with_token) = start_java_provider(scenario, "dubbo", &["--dubbo.provider.token", "secret"])?;
        let (_triple, triple_with_token) = start_java_provider(scenario, "tri", &["--dubbo.provider.token", "secret"])?;

        let expected: [(String, CaseFilter); 7] = [
            (format!("dubbo://{}", open.address()), |_| true),
            (format!("tri://{}", open.address()), |_| true),
            (java_with_token, is_plain_echo),
            (format!("dubbo://{}", with_token.address()), is_plain_echo),
            (triple_with_token, |_| false),
            (format!("tri://{}", with_token.address()), |_| false),
            // Only the first real call is within the limit.
            (format!("dubbo://{}", with_limit.address()), |case| {
                case.contains("$echo") || case == "sayHello"
            }),
        ];
        let addresses: Vec<&str> = expected.iter().map(|(address, _)| address.as_str()).collect();
        let flags = ["--addresses", &addresses.join(","), "--timeout", "60000"];
        let lines = scenario
            .start_program(&BUILT_IN_CALLS, "consumer", &flags)?
            .finish(WAIT_TIMEOUT)?;
        for (address, succeeds) in &expected {
            let prefix = format!("{address} ");
            let results: Vec<&str> = lines.iter().filter_map(|line| line.strip_prefix(&prefix)).collect();
            ensure!(results.len() == CASES, "{address}: {results:?}");
            for result in results {
                let (case, outcome) = result.split_once(' ').context("a case without an outcome")?;
                let wanted = if succeeds(case) { "ok" } else { "refused" };
                ensure!(outcome.starts_with(wanted), "{address} {case}: {outcome}");
            }
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_generic_caller_gets_the_echo_of_a_java_provider() {
    run_scenario("echo-of-java", 1, |scenario| {
        let runtime = Runtime::new()?;
        for protocol in ["dubbo", "tri"] {
            let (_java, address) = start_java_provider(scenario, protocol, &[])?;
            runtime.block_on(async {
                let consumer = Application::new("caller").consumer().timeout(WAIT_TIMEOUT);
                let greeter = consumer.refer_to("org.example.peer.Greeter").direct(&address).await?;
                for value in [Value::from("ok"), Value::Null, Value::Long(1 << 40)] {
                    let echoed = greeter
                        .call_generic("$echo", None, std::slice::from_ref(&value))
                        .await?;
                    ensure!(echoed == value, "{address}: {echoed:?}");
                }
                anyhow::Ok(())
            })?;
        }
        Ok(())
    });
}

fn is_plain_echo(case: &str) -> bool {
    case.starts_with("$echo.")
}

/// Returns the process and its URL.
fn start_java_provider(scenario: &TestScenario, protocol: &str, more: &[&str]) -> Result<(InteropProcess, String)> {
    let port = scenario.reserve_port()?.to_string();
    let flags = [&["--protocol", protocol, "--port", &port][..], more].concat();
    let mut provider = scenario.start_program(&GREETER_PROVIDER, &format!("provider-{protocol}"), &flags)?;
    provider.wait_for("READY", WAIT_TIMEOUT)?;
    Ok((provider, format!("{protocol}://127.0.0.1:{port}")))
}
