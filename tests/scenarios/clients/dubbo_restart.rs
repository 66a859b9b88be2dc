//! The server is killed and restarted while Dubbo 3.3.6, 2.7.23 and dubbo-go call each other. No call
//! fails, no registration is lost, and later providers are found.

use std::{thread, time::Duration};

use anyhow::{Result, bail, ensure};
use orana_tests::interop::dubbo::{
    ConsumerProcess, DubboApplication, DubboRelease, instance_ports, registered_ports, wait_registered,
};
use orana_tests::{TestScenario, TreeClient, run_scenario, scenario::eventually, tier};

/// Must outlast the restart, which takes ZooKeeper several seconds on a busy host.
const SESSION: Duration = Duration::from_secs(12);

#[tier(interop, upstream)]
fn a_server_restart_loses_no_call_and_no_registration() {
    run_scenario("dubbo-restart", 5, restart_under_load);
}

fn restart_under_load(scenario: &TestScenario) -> Result<()> {
    let mut server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    // Dubbo 3 registers interfaces and applications, to test both.
    let all = [DubboRelease::Java33, DubboRelease::Java27, DubboRelease::Go];
    let address = server.address();
    let application = |dubbo| match dubbo {
        DubboRelease::Java33 => DubboApplication::new(scenario, dubbo, address.as_str())
            .argument("mode=all")
            .argument("session=12000"),
        _ => DubboApplication::new(scenario, dubbo, address.as_str()).without_centers(SESSION),
    };
    let starting = all.map(|dubbo| application(dubbo).start_provider(&format!("provider-{dubbo}")));
    let providers = starting
        .into_iter()
        .map(|starting| starting?.ready())
        .collect::<Result<Vec<_>>>()?;
    let mut ports: Vec<u16> = providers.iter().map(|provider| provider.port).collect();
    wait_registered(&tree, &ports, Duration::from_secs(30))?;
    let starting = all.map(|dubbo| application(dubbo).start_consumer(&format!("consumer-{dubbo}")));
    let mut consumers = starting
        .into_iter()
        .map(|starting| starting?.ready())
        .collect::<Result<Vec<_>>>()?;
    let [java33, others @ ..] = consumers.as_mut_slice() else {
        bail!("no consumers")
    };
    // If a service has an application-level registration, Dubbo 3 ignores interface-level providers.
    java33.wait_answered_by(&ports[..1])?;
    for consumer in others {
        consumer.wait_answered_by(&ports)?;
    }
    for consumer in &mut consumers {
        consumer.take_totals()?;
    }

    server.kill()?;
    thread::sleep(Duration::from_secs(2));
    let took = server.restart()?;
    eprintln!("the server was ready {took:.2?} after its start");
    // Longer than a session lives that is not resumed.
    thread::sleep(SESSION + Duration::from_secs(4));
    ports.sort_unstable();
    let actual = registered_ports(&tree)?;
    ensure!(actual == ports, "{actual:?} are registered instead of {ports:?}");
    let shop = instance_ports(&tree, "provider-java33")?;
    ensure!(shop.len() == 1, "the instances are {shop:?}");
    check_calls(&mut consumers)?;

    let late = application(DubboRelease::Java33).start_provider("late")?.ready()?;
    ports.push(late.port);
    wait_registered(&tree, &ports, Duration::from_secs(30))?;
    eventually(Duration::from_secs(30), || {
        ensure!(
            instance_ports(&tree, "late")? == [late.port],
            "the new provider has no instance"
        );
        Ok(())
    })?;
    let [java33, java27, _] = consumers.as_mut_slice() else {
        bail!("no consumers")
    };
    java33.wait_answered_by(&[providers[0].port, late.port])?;
    // dubbo-go is not checked: v3.3.0 closes its own listener on every reconnect and misses new
    // providers.
    java27.wait_answered_by(&ports)?;
    check_calls(&mut consumers)
}

fn check_calls(consumers: &mut [ConsumerProcess]) -> Result<()> {
    for consumer in consumers {
        let calls = consumer.ensure_no_failures()?;
        eprintln!("{}: {calls}", consumer.peer.name());
    }
    Ok(())
}
