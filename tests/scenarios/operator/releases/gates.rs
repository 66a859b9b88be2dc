//! The readiness gate and `orana instance wait`.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::naming::{RegisterOp, SubscribeServiceRequest};

use super::{
    Actuator, HANGS, Pod, SERVICE, SETTINGS, TIMEOUT, ensure_fails, ensure_has, ensure_shows, service_key, submit,
};

/// The lengths of the lists that Nacos, Eureka and `/v1` clients get must all be `expected`.
fn ensure_listed(ports: ProtocolPorts, expected: usize) -> Result<()> {
    let lists = [
        ports.nacos_list(SERVICE)?,
        ports.eureka_list(SERVICE)?,
        ports.http_list(SERVICE)?,
    ];
    ensure!(
        lists.iter().all(|list| list.len() == expected),
        "expected {expected} instances: {lists:?}"
    );
    Ok(())
}

#[tier(basic)]
fn a_new_process_is_listed_once_it_is_ready_and_stays_listed_when_it_registers_again() {
    run_scenario("gate", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, SETTINGS)?;
        let (ports, cli) = (cluster.ports[0], AdminClient::new(cluster.ports[0].http));
        ensure_fails(
            cli.command("gate set order --delay 10m --max-wait 1m"),
            &["settings.delay"],
        )?;
        let _first = Pod::start(ports, 1, 200)?;
        ensure_has(
            &cli.command("gate set odrer -o json")?,
            &[r#""is_unknown_service": true"#],
        )?;
        ensure_has(&cli.command("gate set ORDER")?, &["the readiness gate of `order`"])?;
        let _hanging = Pod::start(ports, 2, HANGS)?;
        let new = Pod::start(ports, 3, 503)?;

        let wait = format!("instance wait {}", new.address);
        eventually(TIMEOUT, || {
            ensure_fails(
                cli.command(&format!("{wait} --timeout 1s")),
                &["its readiness probe fails"],
            )
        })?;
        ensure_listed(ports, 1)?;
        ensure_has(&cli.command("gates")?, &[SERVICE, &new.address.to_string()])?;
        ensure_shows(ports, "/gates", &[&new.address.to_string()])?;
        ensure_shows(
            ports,
            &format!("/instances/order/{}", new.address),
            &["Starting", "waiting for its readiness probe"],
        )?;
        ensure_has(&cli.command("instance list order")?, &["starting"])?;

        // The lists that this test has read make it a consumer, which has to read them again.
        new.answer_with(200);
        thread::scope(|scope| {
            let waiting = scope.spawn(|| cli.command(&wait));
            eventually(TIMEOUT, || ensure_listed(ports, 2))?;
            while !waiting.is_finished() {
                ensure_listed(ports, 2)?;
            }
            ensure_has(&waiting.join().expect("no panic")?, &["is serving"])
        })?;

        new.answer_with(503);
        new.send(RegisterOp::DeregisterInstance)?;
        new.send(RegisterOp::RegisterInstance)?;
        eventually(TIMEOUT, || ensure_listed(ports, 2))?;
        cli.command("gate delete order")?;
        eventually(TIMEOUT, || ensure_listed(ports, 3))?;
        ensure_fails(cli.command("gate delete order"), &["has no readiness gate"])
    });
}

#[tier(basic)]
fn the_gate_uses_the_path_and_the_credentials_of_the_probe_policy() {
    run_scenario("gate-protected", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, SETTINGS)?;
        let (ports, cli) = (cluster.ports[0], AdminClient::new(cluster.ports[0].http));
        let protected = |status| Actuator {
            status,
            is_protected: true,
            ..Actuator::default()
        };
        let _first = Pod::start_with(ports, 1, protected(200))?;
        ensure_has(
            &cli.command("gate set order --delay 0s -o json")?,
            &["/actuator/health/readiness", r#""status": 404"#],
        )?;
        let form = "do=confirm&service=order&path=/shop/actuator/health&credentials=monitor:secret&account=(anonymous)";
        let (status, page) = submit(ports, "/probes/set", form)?;
        ensure!(status == 303, "{status} {page}");

        let new = Pod::start_with(ports, 2, protected(503))?;
        eventually(TIMEOUT, || {
            ensure_has(&cli.command("instance list order")?, &["readiness probe fails"])
        })?;
        ensure_listed(ports, 1)?;
        new.answer_with(200);
        eventually(TIMEOUT, || ensure_listed(ports, 2))?;
        cli.command("probe delete order")?;
        ensure_fails(cli.command("probe delete order"), &["has no probe policy"])
    });
}

#[tier(basic)]
fn a_wait_ends_at_once_only_if_the_instance_has_been_listed_for_a_while() {
    run_scenario("gate-settled", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, SETTINGS)?;
        let (ports, cli) = (cluster.ports[0], AdminClient::new(cluster.ports[0].http));
        let old = Pod::start(ports, 1, 200)?;
        cli.command("gate set order")?;
        old.naming
            .call(&SubscribeServiceRequest::new(service_key(), true, String::new()))?;
        let held = Pod::start(ports, 2, 503)?;
        let is_settled = |pod: &Pod| {
            let readiness = cli.get(&format!("addresses/{}/readiness", pod.address))?;
            ensure!(readiness["consumers"] == 1, "{readiness}");
            anyhow::Ok(readiness["is_settled"] == true)
        };
        eventually(TIMEOUT, || is_settled(&old)?.then_some(()).context("not settled"))?;
        thread::sleep(Duration::from_secs(1));

        // It has been registered for as long, but is new to its consumers. Its sibling's list changes too.
        held.answer_with(200);
        ensure!(!eventually(TIMEOUT, || is_settled(&held))? && is_settled(&old)?);
        Ok(())
    });
}

#[tier(basic)]
fn the_gate_fails_open() {
    run_scenario("gate-open", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, SETTINGS)?;
        let (ports, cli) = (cluster.ports[0], AdminClient::new(cluster.ports[0].http));
        let (status, page) = submit(ports, "/gates/set", "do=confirm&mode=probe&delay=1s&max_wait=3s")?;
        ensure!(status == 303, "{status} {page}");
        let old = [
            Pod::start(ports, 1, 200)?,
            Pod::start(ports, 2, 404)?,
            Pod::start(ports, 3, 503)?,
        ];
        eventually(TIMEOUT, || ensure_listed(ports, 3))?;
        let timed_out = format!("{} serves order, although it has never passed", old[2].address);
        ensure_has(&cli.command("problems")?, &[&timed_out])?;
        old[2].answer_with(200);
        eventually(TIMEOUT, || {
            ensure!(!cli.command("problems")?.contains("gate_timed_out"));
            Ok(())
        })?;

        cli.command("gate set --max-wait 1h --min-serving-percent 0")?;
        let new = [
            Pod::start(ports, 4, 503)?,
            Pod::start(ports, 5, 503)?,
            Pod::start(ports, 6, 503)?,
        ];
        old.iter()
            .try_for_each(|pod| pod.send(RegisterOp::DeregisterInstance))?;
        eventually(TIMEOUT, || ensure_listed(ports, 1))?;
        eventually(TIMEOUT, || {
            let waited = cli.command(&format!("instance wait {} --timeout 1s", new[0].address));
            ensure_fails(waited, &["listed, but its readiness probe fails"])
        })?;

        cli.command(&format!("instance update order {} --enabled true", new[1].address))?;
        eventually(TIMEOUT, || ensure_listed(ports, 2))?;
        [1, 2]
            .into_iter()
            .try_for_each(|member| cluster.members.terminate(member))?;
        eventually(TIMEOUT, || ensure_listed(ports, 3))
    });
}
