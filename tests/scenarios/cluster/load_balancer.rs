//! Nacos gRPC clients that lose their connections, and drains that run while members restart or fail.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::HOST;
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::scenario::eventually;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};

const PROVIDERS: u16 = 12;
/// Shorter than the reconnect window.
const CRASH_TIME: Duration = Duration::from_secs(15);
/// Several times as long as a member needs to remove a crashed client, or to end a drain.
const SETTLE_TIME: Duration = Duration::from_secs(4);
/// How often nacos-sdk-python 3 repeats the registrations of a lost connection.
const PYTHON_REDO_INTERVAL: Duration = Duration::from_secs(30);
/// Longer than the reconnect window, and much shorter than self-preservation.
const MAX_WAIT: Duration = Duration::from_secs(60);
const SETTINGS: &[(&str, &str)] = &[("drain-apply-other", "100ms")];

fn change(connection: &NacosConnection, operation: RegisterOp, port: u16) -> Result<()> {
    let service = NacosServiceKey {
        namespace: "public".to_owned(),
        service_name: "shop".to_owned(),
        group_name: "DEFAULT_GROUP".to_owned(),
    };
    let instance = Instance::new(HOST, port, BTreeMap::new());
    connection
        .call(&InstanceRequest::new(service, operation, instance))
        .map(drop)
}

/// Registers an instance over a new connection to `grpc_port`.
fn provide(grpc_port: u16, port: u16) -> Result<NacosConnection> {
    let connection = NacosConnection::open_at(grpc_port)?;
    change(&connection, RegisterOp::RegisterInstance, port)?;
    Ok(connection)
}

fn ensure_healthy(member: ProtocolPorts, expected: u16) -> Result<()> {
    let hosts = member.nacos_list("shop")?;
    let healthy = hosts.iter().filter(|host| host["healthy"] == true).count();
    ensure!(
        hosts.len() == healthy && healthy == usize::from(expected),
        "{healthy} of {} are healthy instead of {expected}",
        hosts.len()
    );
    Ok(())
}

fn ensure_stays_healthy(member: ProtocolPorts, expected: u16) -> Result<()> {
    let since = Instant::now();
    while since.elapsed() < SETTLE_TIME {
        ensure_healthy(member, expected)?;
        thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

#[tier(basic)]
fn instances_outlast_a_proxy_restart_but_not_a_crash() {
    run_scenario("proxy-restart", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let member = cluster.ports[0];
        let proxy = TcpProxy::new(member.nacos + GRPC_PORT_OFFSET)?;
        let provide_all = || -> Result<Vec<_>> {
            let ports = 1..=PROVIDERS;
            ports.map(|port| provide(proxy.address().port(), port)).collect()
        };
        let _before = provide_all()?;

        proxy.cut();
        ensure_stays_healthy(member, PROVIDERS)?;
        proxy.restore();
        let mut providers = provide_all()?;

        let leaving = providers.pop().context("a provider")?;
        change(&leaving, RegisterOp::DeregisterInstance, PROVIDERS)?;
        ensure_healthy(member, PROVIDERS - 1)?;
        providers.pop();
        eventually(CRASH_TIME, || ensure_healthy(member, PROVIDERS - 2))
    });
}

#[tier(interop)]
fn providers_that_were_killed_together_leave_after_the_reconnect_window() {
    run_scenario("mass-kill", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let member = cluster.ports[0];
        let grpc_port = member.nacos + GRPC_PORT_OFFSET;
        let _survivor = provide(grpc_port, PROVIDERS + 1)?;
        let killed: Result<Vec<_>> = (1..=PROVIDERS).map(|port| provide(grpc_port, port)).collect();
        drop(killed?);
        // The member cannot tell them from clients behind a restarted proxy, which may register again this late.
        thread::sleep(PYTHON_REDO_INTERVAL);
        ensure_stays_healthy(member, PROVIDERS + 1)?;
        eventually(MAX_WAIT, || ensure_healthy(member, 1))
    });
}

#[tier(basic)]
fn a_reconnect_does_not_end_a_drain_but_a_new_process_does() {
    run_scenario("drain-reconnect", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, SETTINGS)?;
        let (followers, leader) = cluster.members.roles()?;
        let leader = cluster.ports[leader];
        let grpc_port = leader.nacos + GRPC_PORT_OFFSET;
        let _other = provide(grpc_port, 2)?;
        let _first = provide(cluster.ports[followers[0]].nacos + GRPC_PORT_OFFSET, 1)?;
        AdminClient::new(leader.http).command(&format!("drain {HOST}:1 --until-exit"))?;

        cluster.members.terminate(followers[0])?;
        let reconnected = provide(grpc_port, 1)?;
        ensure_stays_healthy(leader, 1)?;

        change(&reconnected, RegisterOp::DeregisterInstance, 1)?;
        let _successor = provide(grpc_port, 1)?;
        eventually(MAX_WAIT, || ensure_healthy(leader, 2))
    });
}

#[tier(interop)]
fn a_drain_outlasts_a_restart_and_waits_for_the_clients_that_poll() {
    run_scenario("drain-restart", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, SETTINGS)?;
        let api = AdminClient::new(cluster.ports[0].http);
        let instance = serde_json::json!({"service": "shop", "address": "127.0.0.1:1", "ttl": "1h"});
        api.expect(201, "POST /v1/instances", instance)?;
        cluster.members.terminate(0)?;
        thread::scope(|scope| {
            let draining = scope.spawn(|| api.command("drain 127.0.0.1:1 --force --wait"));
            thread::sleep(SETTLE_TIME);
            cluster.members.restart(&[0])?;
            let status = eventually(MAX_WAIT, || api.get("drains/127.0.0.1:1?wait=5s"))?;
            let awaited = status["members_missing_clients"].as_array().context("a list")?;
            ensure!(status["safe"] == false && awaited.len() == 1, "{status}");
            let printed = draining.join().expect("the command does not panic")?;
            ensure!(printed.contains("safe to stop"), "{printed}");
            Ok(())
        })
    });
}

#[tier(basic)]
fn a_drain_lets_a_client_with_udp_pushes_poll_again() {
    const TWO_POLLS_MS: i64 = 13_000;
    run_scenario("drain-udp", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, SETTINGS)?;
        let api = AdminClient::new(cluster.ports[0].http);
        let nacos = AdminClient::new(cluster.ports[0].nacos).with("User-Agent: Nacos-Java-Client:v1.4.8");
        let poll = || nacos.expect(200, "GET /nacos/v1/ns/instance/list?serviceName=shop&udpPort=9", "");
        let instance = serde_json::json!({"service": "shop", "address": "127.0.0.1:1", "ttl": "1h"});
        api.expect(201, "POST /v1/instances", instance)?;
        poll()?;
        api.command("drain 127.0.0.1:1 --force")?;
        poll()?;

        let status = eventually(MAX_WAIT, || {
            let status = api.get("drains/127.0.0.1:1?wait=5s")?;
            ensure!(status["safe"] == true, "{status}");
            Ok(status)
        })?;
        let time = |field| {
            status[field]
                .as_i64()
                .with_context(|| format!("no `{field}` in {status}"))
        };
        ensure!(time("safe_at")? - time("at")? > TWO_POLLS_MS, "{status}");
        Ok(())
    });
}

#[tier(basic)]
fn a_drain_waits_for_the_clients_that_have_not_seen_a_deregistration() {
    check_drain_after_deregistration("drain-deregistered", None);
}

#[tier(basic)]
fn a_drain_waits_for_eureka_clients_if_only_a_disabled_instance_remains() {
    check_drain_after_deregistration("drain-deregistered-disabled", Some("port=2&enabled=false"));
}

/// `remaining` holds the Nacos parameters of an instance that stays registered.
fn check_drain_after_deregistration(name: &str, remaining: Option<&str>) {
    run_scenario(name, 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[SETTINGS, &[("drain-apply-dubbo", "100ms")]].concat())?;
        let ports = cluster.ports[0];
        let [api, nacos, eureka] = [ports.http, ports.nacos, ports.eureka].map(AdminClient::new);
        let poll = || {
            nacos.expect(200, "GET /nacos/v1/ns/instance/list?serviceName=shop&udpPort=0", "")?;
            eureka.expect(200, "GET /eureka/apps", "")
        };
        let instance = "/nacos/v1/ns/instance?serviceName=shop&ip=127.0.0.1&port=1";
        nacos.expect(200, &format!("POST {instance}"), "")?;
        if let Some(parameters) = remaining {
            let line = format!("POST /nacos/v1/ns/instance?serviceName=shop&ip=127.0.0.1&{parameters}");
            nacos.expect(200, &line, "")?;
        }
        poll()?;
        // The drain does not change the list, so a stream never gets the drain's revision.
        let mut stream = TcpStream::connect(("127.0.0.1", ports.http))?;
        stream.write_all(b"GET /v1/events?topics=service:shop HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
        nacos.expect(200, &format!("DELETE {instance}"), "")?;

        api.command("drain 127.0.0.1:1 --force")?;
        let wait_for = |safe, notified| {
            let expected = serde_json::json!({"safe": safe, "consumers": {"total": 3, "notified": notified}});
            eventually(MAX_WAIT, || {
                ensure_fields(&api.get("drains/127.0.0.1:1")?, expected.clone())
            })
        };
        wait_for(false, 1)?;
        poll()?;
        wait_for(true, 3)
    });
}

#[tier(interop)]
fn a_dead_member_leaves_a_drain_unverified() {
    run_scenario("drain-unverified", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, SETTINGS)?;
        let (followers, leader) = cluster.members.roles()?;
        let api = AdminClient::new(cluster.ports[leader].http);
        cluster.members.kill(&followers[..1])?;
        let _provider = provide(cluster.ports[leader].nacos + GRPC_PORT_OFFSET, 1)?;

        let printed = api.command("drain 127.0.0.1:1 --force --wait")?;
        ensure!(
            printed.contains("unverified") && printed.contains("is not responding"),
            "{printed}"
        );
        ensure!(!printed.contains("safe"), "{printed}");
        let strict = api.command("drain 127.0.0.1:1 --force --wait --strict");
        ensure!(strict.is_err_and(|error| error.to_string().contains("unverified")));
        Ok(())
    });
}
