//! Outages of the registry and of providers while a Rust consumer calls Rust providers 500 times per
//! second without retries. Most outages must not fail any call. The others may only fail the calls that
//! were in flight until the outage was noticed.

use std::{
    env, fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use orana_tests::interop::dubbo::wait_registered;
use orana_tests::{
    TestScenario, run_scenario,
    scenario::eventually,
    scenario_size,
    sdk::programs::BuiltBinary,
    sdk_drill::{
        BlackholeProxy,
        outage::{self, CALLS_PER_SECOND, OutageDrill, SESSION_TIMEOUT},
    },
    tier,
};

/// The timeout of calls in drills with unresponsive providers.
const TIMEOUT: Duration = Duration::from_secs(1);

/// After this time the first call to an unresponsive provider has timed out, and so have all calls
/// before the reaction.
const DETECTION_TIME: Duration = Duration::from_millis(2_500);

/// Maximum number of failed calls if one of two providers becomes unresponsive: its calls until the
/// first timeout, with a tolerance for a busy host.
const MAX_FAILED_CALLS: u64 = CALLS_PER_SECOND as u64 / 2 * 8 / 5;

#[tier(interop, upstream, endurance)]
fn a_registry_restart_fails_no_call_and_loses_no_registration() {
    run_drill("sdk-registry-killed", 2, &[], |_, drill| {
        let outage_time = outage_time()?;
        drill.registry.kill()?;
        thread::sleep(outage_time);
        drill.check_calls(&format!("registry down for {outage_time:?}"), 0)?;
        drill.registry.restart()?;
        // Longer than a session lives that is not resumed.
        thread::sleep(SESSION_TIMEOUT + Duration::from_secs(3));
        drill.wait_registered()?;
        drill.check_calls("registry back", 0)?;
        drill.add_provider()?;
        drill.check_calls("new provider", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn all_providers_register_again_after_the_registry_lost_its_data_and_stay_in_use() {
    run_drill("sdk-registry-emptied", 2, &[], |scenario, drill| {
        drill.registry.kill()?;
        let port = drill.registry.port();
        drill.registry = scenario.start_server(outage::registry_setup()?.port(port))?;
        let back = Instant::now();
        let took = drill.wait_registered()?;
        eprintln!("    registered again {took:.2?} after the start of the empty registry");
        // The consumer has received a list of the new registry by then.
        let ports = drill.ports();
        while back.elapsed() < Duration::from_secs(5) {
            let calls = drill.consumer.count_for(Duration::from_millis(500))?;
            let by: Vec<u16> = calls.by.keys().copied().collect();
            ensure!(
                ports.iter().all(|port| by.contains(port)),
                "only {by:?} of {ports:?} are called"
            );
        }
        drill.add_provider()?;
        drill.check_calls("registry emptied", 0).map(drop)
    });
}

/// The registry is down, so the consumer is not notified of the return.
#[tier(interop, upstream)]
fn restarted_providers_are_called_again_without_a_registry() {
    run_drill("sdk-all-away", 2, &["check=off"], |_, drill| {
        drill.registry.kill()?;
        drill.kill_provider(0)?;
        drill.kill_provider(1)?;
        thread::sleep(outage_time()? + Duration::from_secs(5));
        let calls = drill.check_calls("no provider", u64::MAX)?;
        ensure!(calls.failed > 0, "a call has succeeded: {calls}");
        drill.restart_provider(0)?;
        drill.restart_provider(1)?;
        let start = Instant::now();
        drill.wait_all_respond()?;
        let took = start.elapsed();
        eprintln!("    all providers are called {took:.1?} after they were ready");
        drill.reset_calls()?;
        drill.registry.restart()?;
        drill.wait_registered()?;
        thread::sleep(SESSION_TIMEOUT + Duration::from_secs(1));
        drill.wait_registered()?;
        drill.wait_all_respond()?;
        drill.check_calls("registry back", 0).map(drop)
    });
}

#[tier(interop, upstream, endurance)]
fn dropped_packets_to_the_registry_fail_no_call() {
    run_scenario("sdk-registry-cut", 0, |scenario| {
        let rust_program = rust_program();
        let registry = scenario.start_server(outage::registry_setup()?)?;
        let direct = outage::applications(scenario, &rust_program, &registry);
        let path = BlackholeProxy::new(registry.port())?;
        let proxied = outage::applications_at(scenario, &rust_program, &format!("127.0.0.1:{}", path.port()));
        let starting = [
            direct.start_provider("provider-1")?,
            proxied.start_provider("provider-2")?,
        ];
        let providers = starting.into_iter().map(|starting| starting.ready());
        let providers = providers.collect::<Result<Vec<_>>>()?;
        let mut drill = OutageDrill::with_providers(registry, proxied, providers)?;

        path.drop_packets()?;
        let first = drill.provider(0)?.port;
        let took = wait_registered(&drill.tree()?, &[first], SESSION_TIMEOUT + Duration::from_secs(10))?;
        eprintln!("    unregistered {took:.1?} after the first dropped packet");
        thread::sleep(Duration::from_secs(3));
        drill.check_calls("registry unreachable", 0)?;
        path.forward_packets();
        let took = drill.wait_registered()?;
        eprintln!("    registered again {took:.1?} after packets passed");
        drill.wait_all_respond()?;
        drill.application = direct;
        drill.add_provider()?;
        drill.check_calls("registry reachable", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn a_consumer_that_starts_without_a_registry_uses_its_cached_providers() {
    run_drill("sdk-registry-away", 2, &[], |scenario, drill| {
        let ports = drill.ports();
        eventually(Duration::from_secs(30), || {
            check_cache(&scenario.dir().join("consumer-home/.dubbo"), &ports)
        })?;
        drill.registry.kill()?;
        drill.consumer.peer.stop(Duration::from_secs(20))?;
        drill.consumer = drill.application.start_consumer("consumer")?.ready()?;
        drill.reset_calls()?;
        drill.wait_all_respond()?;
        drill.check_calls("registry still down", 0)?;
        drill.registry.restart()?;
        drill.add_provider()?;
        drill.check_calls("registry back", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn a_killed_provider_fails_only_its_calls_in_flight() {
    run_drill("sdk-provider-killed", 2, &[], |_, drill| {
        drill.consumer.set_delay(Duration::from_millis(20))?;
        thread::sleep(Duration::from_secs(1));
        drill.kill_provider(1)?;
        thread::sleep(Duration::from_secs(1));
        // The calls of a fifth of a second at the share of the provider.
        drill.check_calls("provider killed", u64::from(CALLS_PER_SECOND / 2 / 5))?;
        // The registration expires later than the provider ends.
        thread::sleep(SESSION_TIMEOUT + Duration::from_secs(2));
        drill.check_calls("provider unregistered", 0)?;
        drill.restart_provider(1)?;
        drill.wait_all_respond()?;
        drill.check_calls("provider back", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn a_stopped_provider_fails_no_call() {
    run_drill("sdk-provider-stopped", 2, &[], |_, drill| {
        drill.consumer.set_delay(Duration::from_millis(50))?;
        thread::sleep(Duration::from_secs(1));
        drill.stop_provider(1)?;
        drill.providers.pop();
        drill.wait_all_respond()?;
        drill.check_calls("provider stopped", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn a_rolling_restart_fails_no_call() {
    run_drill("sdk-providers-restarted", 3, &[], |_, drill| {
        drill.consumer.set_delay(Duration::from_millis(30))?;
        thread::sleep(Duration::from_secs(1));
        for place in 0..3 {
            drill.stop_provider(place)?;
            drill.restart_provider(place)?;
            drill.wait_all_respond()?;
        }
        drill.check_calls("all providers restarted", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn dropped_packets_to_a_provider_fail_only_calls_until_the_first_timeout() {
    run_scenario("sdk-provider-cut", 0, |scenario| {
        let rust_program = rust_program();
        let registry = scenario.start_server(outage::registry_setup()?)?;
        let application = outage::applications(scenario, &rust_program, &registry)
            .argument(format!("timeout={}", TIMEOUT.as_millis()))
            .argument("heartbeat=1000");
        let direct = application.start_provider("provider-1")?.ready()?;
        let port = scenario.reserve_port()?;
        let path = BlackholeProxy::new(port)?;
        let proxied = application.clone().argument(format!("seen={}", path.port()));
        let mut proxied_provider = proxied.start_provider_at("provider-2", port)?.ready()?;
        proxied_provider.port = path.port();
        let mut drill = OutageDrill::with_providers(registry, application, vec![direct, proxied_provider])?;

        path.drop_packets()?;
        thread::sleep(DETECTION_TIME);
        drill.check_calls("packets lost", MAX_FAILED_CALLS)?;
        // Long enough for heartbeats, the end of the connection and reconnect attempts.
        thread::sleep(Duration::from_secs(10));
        drill.check_calls("packets still lost", 0)?;
        path.forward_packets();
        drill.wait_all_respond()?;
        drill.check_calls("packets pass", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn a_provider_that_was_paused_beyond_its_session_registers_again_at_once() {
    let timeout = format!("timeout={}", TIMEOUT.as_millis());
    run_drill("sdk-provider-paused", 2, &[&timeout], |_, drill| {
        drill.provider(1)?.peer.process().pause()?;
        let tree = drill.tree()?;
        let first = drill.provider(0)?.port;
        let took = wait_registered(&tree, &[first], SESSION_TIMEOUT + Duration::from_secs(10))?;
        eprintln!("    unregistered {took:.1?} after the pause began");
        drill.check_calls("provider paused", MAX_FAILED_CALLS)?;
        thread::sleep(Duration::from_secs(3));
        drill.check_calls("provider expired", 0)?;
        drill.provider(1)?.peer.process().resume()?;
        let took = drill.wait_registered()?;
        eprintln!("    registered again {took:.2?} after the pause");
        // Less than the retry delay of five seconds.
        ensure!(
            took < Duration::from_millis(4_500),
            "registered again only after {took:.1?}"
        );
        drill.wait_all_respond()?;
        drill.check_calls("provider back", 0).map(drop)
    });
}

/// With a long session, so that only the consumer can notice the outage.
#[tier(interop, upstream)]
fn a_paused_provider_gets_no_calls_until_it_responds() {
    let timeout = format!("timeout={}", TIMEOUT.as_millis());
    run_drill("sdk-provider-silent", 2, &[&timeout, "session=20000"], |_, drill| {
        drill.provider(1)?.peer.process().pause()?;
        thread::sleep(DETECTION_TIME);
        drill.check_calls("provider paused", MAX_FAILED_CALLS)?;
        // The connection is closed and opened again, because the kernel still accepts connections for
        // the paused process.
        thread::sleep(Duration::from_secs(10));
        drill.check_calls("provider still paused", 0)?;
        drill.wait_registered()?;
        drill.provider(1)?.peer.process().resume()?;
        drill.wait_all_respond()?;
        drill.check_calls("provider back", 0).map(drop)
    });
}

#[tier(interop, upstream)]
fn a_consumer_recovers_when_all_providers_return() {
    run_drill("sdk-providers-away", 2, &[], |_, drill| {
        drill.kill_provider(0)?;
        drill.kill_provider(1)?;
        // At first the providers are listed and unreachable, then the list is empty.
        thread::sleep(SESSION_TIMEOUT + Duration::from_secs(4));
        let calls = drill.check_calls("no provider", u64::MAX)?;
        ensure!(calls.failed > 0, "a call has succeeded: {calls}");
        drill.restart_provider(0)?;
        drill.restart_provider(1)?;
        let start = Instant::now();
        drill.wait_all_respond()?;
        eprintln!(
            "    all providers are called {:.1?} after they were ready",
            start.elapsed()
        );
        drill.check_calls("providers come back", u64::MAX)?;
        thread::sleep(Duration::from_secs(2));
        drill.check_calls("providers back", 0).map(drop)
    });
}

/// Runs a drill with this number of providers and a consumer.
fn run_drill(
    name: &str,
    providers: usize,
    parameters: &[&str],
    test: impl FnOnce(&TestScenario, &mut OutageDrill<'_>) -> Result<()>,
) {
    run_scenario(name, 0, |scenario| {
        let rust_program = rust_program();
        test(
            scenario,
            &mut OutageDrill::start(scenario, &rust_program, providers, parameters)?,
        )
    });
}

/// How long the registry is down: `PAUSE`, in seconds.
fn outage_time() -> Result<Duration> {
    Ok(Duration::from_secs(scenario_size("PAUSE", 3, 300)?.try_into()?))
}

fn rust_program() -> BuiltBinary {
    BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into())
}

/// Whether the files of a directory contain all these ports.
fn check_cache(dir: &Path, ports: &[u16]) -> Result<()> {
    let mut text = String::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            text.push_str(&String::from_utf8_lossy(&fs::read(entry.path())?));
        }
    }
    for port in ports {
        ensure!(
            text.contains(&port.to_string()),
            "the cache file does not contain the provider at {port}"
        );
    }
    Ok(())
}
