//! Dubbo Java 3.3.6, 2.7.23 and dubbo-go with interface-level registration. They call each other and
//! notice new and killed providers.

use std::{thread, time::Duration};

use anyhow::{Result, ensure};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, registered_ports, wait_registered};
use orana_tests::{TestScenario, TreeClient, run_scenario, tier};

const SESSION: Duration = Duration::from_secs(6);

/// Tolerance for the expiry of a session: the server has a tick of two seconds, and the host may be
/// busy.
const EXPIRY_TOLERANCE: Duration = Duration::from_secs(5);

#[tier(quick, upstream)]
fn a_dubbo_33_consumer_follows_its_providers() {
    run_scenario("dubbo33-follows", 3, |scenario| {
        check_providers(scenario, DubboRelease::Java33)
    });
}

#[tier(releases, upstream)]
fn a_dubbo_27_consumer_follows_its_providers() {
    run_scenario("dubbo27-follows", 3, |scenario| {
        check_providers(scenario, DubboRelease::Java27)
    });
}

#[tier(releases, upstream)]
fn dubbo_33_and_27_and_go_call_each_other() {
    run_scenario("dubbo-each-other", 4, check_all_pairs);
}

/// Calls succeed, a second provider is used, and a killed provider disappears when its session has
/// expired, but not before.
fn check_providers(scenario: &TestScenario, dubbo: DubboRelease) -> Result<()> {
    let server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    let application = DubboApplication::new(scenario, dubbo, server.address()).without_centers(SESSION);

    let first = application.start_provider("first")?;
    let consumer = application.start_consumer("consumer")?;
    let first = first.ready()?;
    let mut consumer = consumer.ready()?;
    let calls = consumer.count_for(Duration::from_secs(1))?;
    ensure!(
        calls.failed == 0 && calls.by.keys().eq([&first.port]),
        "with one provider: {calls}"
    );

    let mut second = application.start_provider("second")?.ready()?;
    wait_registered(&tree, &[first.port, second.port], Duration::from_secs(30))?;
    consumer.wait_answered_by(&[first.port, second.port])?;

    second.peer.process().kill()?;
    thread::sleep(SESSION / 3);
    ensure!(
        registered_ports(&tree)?.contains(&second.port),
        "the killed provider was gone before its session ended"
    );
    wait_registered(&tree, &[first.port], SESSION + EXPIRY_TOLERANCE)?;
    consumer.wait_answered_by(&[first.port])?;
    Ok(())
}

/// Each consumer calls the providers of all three implementations.
fn check_all_pairs(scenario: &TestScenario) -> Result<()> {
    let server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    let all = [DubboRelease::Java33, DubboRelease::Java27, DubboRelease::Go];
    let application = |dubbo| DubboApplication::new(scenario, dubbo, server.address()).without_centers(SESSION);

    let starting = all.map(|dubbo| application(dubbo).start_provider(&format!("provider-{dubbo}")));
    let providers = starting
        .into_iter()
        .map(|starting| starting?.ready())
        .collect::<Result<Vec<_>>>()?;
    let ports: Vec<u16> = providers.iter().map(|provider| provider.port).collect();
    wait_registered(&tree, &ports, Duration::from_secs(30))?;

    let starting = all.map(|dubbo| application(dubbo).start_consumer(&format!("consumer-{dubbo}")));
    let consumers = starting
        .into_iter()
        .map(|starting| starting?.ready())
        .collect::<Result<Vec<_>>>()?;
    for mut consumer in consumers {
        consumer.wait_answered_by(&ports)?;
        consumer.take_totals()?;
        thread::sleep(Duration::from_secs(1));
        let calls = consumer.ensure_no_failures()?;
        let fewest = calls.by.values().min().copied().unwrap_or(0);
        ensure!(
            calls.by.len() == 3 && fewest * 4 > calls.ok / 3,
            "{} does not balance its calls: {calls}",
            consumer.peer.name()
        );
    }
    Ok(())
}
