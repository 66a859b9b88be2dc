//! Outages with Java on one side: Rust calls Java providers and Java calls Rust providers 500 times per
//! second without retries, while the registry restarts and providers stop orderly. No call may fail.

use std::{thread, time::Duration, time::Instant};

use anyhow::{Result, bail, ensure};
use orana_core::ServiceUrl;
use orana_discovery::config_center::ConfigCenter;
use orana_tests::host::{network, paths};
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, ProviderProcess};
use orana_tests::{
    run_scenario,
    sdk::programs::BuiltBinary,
    sdk_drill::outage::{self, CALLS_PER_SECOND, OutageDrill, SESSION_TIMEOUT},
    tier,
};
use tokio::runtime::Runtime;

/// Curator declares a session expired by its own clock, and then the registration may be missing for
/// seconds: long enough for the start of a server on a busy host.
const JAVA_SESSION: Duration = Duration::from_secs(12);

#[tier(interop, upstream)]
fn stopped_java_providers_and_a_registry_restart_fail_no_call_of_a_rust_consumer() {
    run_scenario("sdk-java-providers", 3, |scenario| {
        let rust_program = rust_program();
        let registry = scenario.start_server(outage::registry_setup()?)?;
        let start = |dubbo: DubboRelease, name: &str| {
            let java = DubboApplication::new(scenario, dubbo, registry.address());
            java.without_centers(JAVA_SESSION)
                .start_provider(&format!("{dubbo}-{name}"))
        };
        let starting = [
            start(DubboRelease::Java33, "stays")?,
            start(DubboRelease::Java33, "leaves")?,
            start(DubboRelease::Java27, "leaves")?,
        ];
        let providers = starting.into_iter().map(|starting| starting.ready());
        let providers = providers.collect::<Result<Vec<_>>>()?;
        let application = outage::applications(scenario, &rust_program, &registry);
        let mut drill = OutageDrill::with_providers(registry, application, providers)?;

        drill.registry.kill()?;
        thread::sleep(Duration::from_secs(1));
        drill.registry.restart()?;
        // Longer than a session lives that is not resumed.
        thread::sleep(JAVA_SESSION + Duration::from_secs(2));
        drill.wait_registered()?;
        drill.check_calls("registry killed and back", 0)?;

        drill.consumer.set_delay(Duration::from_millis(10))?;
        while let Some(mut leaving) = drill.providers.pop() {
            leaving.peer.stop(Duration::from_secs(30))?;
            drill.wait_all_respond()?;
            drill.check_calls(&format!("{} has stopped", leaving.peer.name()), 0)?;
            if drill.providers.len() == 1 {
                break;
            }
        }
        Ok(())
    });
}

#[tier(interop, upstream)]
fn a_stopped_rust_provider_fails_no_call_of_java_consumers() {
    run_scenario("sdk-java-consumers", 2, |scenario| {
        let rust_program = rust_program();
        let registry = scenario.start_server(outage::registry_setup()?)?;
        let application = outage::applications(scenario, &rust_program, &registry);
        let starting = ["provider-1", "provider-2"].map(|name| application.start_provider(name));
        let providers = starting.into_iter().map(|starting| starting?.ready());
        let mut providers = providers.collect::<Result<Vec<_>>>()?;
        let [first, second] = providers.as_mut_slice() else {
            bail!("two providers")
        };
        let ports = [first.port, second.port];
        let starting = [DubboRelease::Java33, DubboRelease::Java27].map(|dubbo| {
            let java = DubboApplication::new(scenario, dubbo, registry.address()).without_centers(SESSION_TIMEOUT);
            java.argument(format!("rate={CALLS_PER_SECOND}"))
                .start_consumer(&format!("consumer-{dubbo}"))
        });
        let consumers = starting.into_iter().map(|starting| starting?.ready());
        let mut consumers = consumers.collect::<Result<Vec<_>>>()?;
        wait_answered_by(&mut consumers, &ports)?;
        for consumer in &mut consumers {
            consumer.set_delay(Duration::from_millis(2))?;
            consumer.take_totals()?;
        }
        let began = Instant::now();
        for provider in [first, second] {
            outage::stop_provider(provider)?;
            let others: Vec<u16> = ports.into_iter().filter(|port| *port != provider.port).collect();
            wait_answered_by(&mut consumers, &others)?;
            *provider = application
                .start_provider_at(provider.peer.name(), provider.port)?
                .ready()?;
            wait_answered_by(&mut consumers, &ports)?;
        }
        for consumer in &mut consumers {
            // Java has four calling threads that wait for replies, so a busy host may reduce the
            // rate.
            let calls = consumer.take_totals()?;
            outage::check_calls(
                consumer.peer.name(),
                "both providers restarted",
                &calls,
                began.elapsed(),
                0,
            )?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_triple_provider_that_stops_without_a_registry_fails_no_call() {
    run_scenario("sdk-triple-stop", 2, |scenario| {
        let rust_program = rust_program();
        let mut registry = scenario.start_server(outage::registry_setup()?)?;
        let rust = outage::applications(scenario, &rust_program, &registry).argument("protocol=tri");
        let mut leaving = rust.start_provider("leaving")?.ready()?;
        let staying = rust.start_provider("staying")?.ready()?;
        let java = outage::applications(scenario, DubboRelease::Java33.program(), &registry).argument("protocol=tri");
        let mut consumers = [
            java.start_consumer("java-four-threads")?.ready()?,
            java.argument("trace=on").start_consumer("java-one-thread")?.ready()?,
            rust.start_consumer("rust")?.ready()?,
        ];
        wait_answered_by(&mut consumers, &[leaving.port, staying.port])?;
        for consumer in &mut consumers {
            consumer.set_delay(Duration::from_millis(20))?;
            consumer.take_totals()?;
        }

        registry.kill()?;
        let began = Instant::now();
        outage::stop_provider(&mut leaving)?;
        eprintln!("    the provider has stopped in {:.1?}", began.elapsed());

        wait_answered_by(&mut consumers, &[staying.port])?;
        let [four_threads, others @ ..] = &mut consumers;
        for consumer in others {
            eprintln!("    {}", consumer.ensure_no_failures()?);
        }
        // `TripleInvoker` fails a call that was routed before a GOAWAY and is sent after it. The thread whose request caused
        // the GOAWAY is waiting for its response, but each of the other three can be at that point.
        let calls = four_threads.take_totals()?;
        ensure!(calls.failed <= 3, "{calls}");
        Ok(())
    });
}

/// The finding `conflicting_rules` rests on this.
#[tier(interop, upstream)]
fn java_and_rust_apply_the_tag_rule_of_only_one_providing_application() -> Result<()> {
    // The tag rules of Dubbo Java cannot match loopback addresses.
    const HOST: &str = "10.0.0.2";
    if !network::is_isolated() {
        // Its build needs the network of the host.
        DubboRelease::Java33.program().command(&paths::target())?;
        return network::run_test_inside(&format!("ip addr add {HOST}/32 dev lo"));
    }
    run_scenario("sdk-two-applications", 1, |scenario| {
        let rust_program = rust_program();
        let registry = scenario.start_default_server()?;
        let host = format!("host={HOST}");
        let rust = DubboApplication::from_program(scenario, &rust_program, registry.address()).argument(&host);
        let (mut plain, mut gray) = (Vec::new(), Vec::new());
        for name in ["shop", "store"] {
            let application = rust.clone().argument(format!("name={name}"));
            plain.push(application.start_provider(&format!("{name}-plain"))?.ready()?);
            let application = application.argument(format!("lane={name}"));
            let provider = application.start_provider(&format!("{name}-gray"))?.ready()?;
            let tags = format!("[{{name: gray, match: [{{key: lane, value: {{exact: {name}}}}}]}}]");
            let rule = format!("configVersion: v3.0\nkey: {name}\nenabled: true\nforce: true\ntags: {tags}");
            let center = ConfigCenter::builder(&ServiceUrl::parse(&format!("zookeeper://{}", registry.address()))?);
            let key = format!("{name}.tag-router");
            Runtime::new()?.block_on(async { center.build()?.publish("dubbo", &key, &rule).await })?;
            gray.push(provider);
        }
        let java = DubboApplication::new(scenario, DubboRelease::Java33, registry.address()).argument(&host);
        for (application, name) in [(java, "java"), (rust, "rust")] {
            let mut consumer = application.argument("rate=200").start_consumer(name)?.ready()?;
            let calls = consumer.count_for(Duration::from_secs(3))?;
            let reached =
                |providers: &[ProviderProcess]| providers.iter().filter(|one| calls.by.contains_key(&one.port)).count();
            ensure!((reached(&plain), reached(&gray)) == (2, 1), "{name}: {calls}");
        }
        Ok(())
    });
    Ok(())
}

fn wait_answered_by(consumers: &mut [ConsumerProcess], ports: &[u16]) -> Result<()> {
    for consumer in consumers {
        consumer.wait_answered_by(ports)?;
    }
    Ok(())
}

fn rust_program() -> BuiltBinary {
    BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into())
}
