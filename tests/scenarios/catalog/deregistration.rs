//! A client can always withdraw its own registration, and never that of another connection or protocol.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::RegisterOp::{BatchRegisterInstance, DeregisterInstance, RegisterInstance};
use orana_wire::nacos::naming::{BatchInstanceRequest, InstanceRequest, PersistentInstanceRequest, RegisterOp};

use super::addresses::shop;
use super::instances::with_server;

/// Shorter than the lease of a connection, so that an expiry cannot pass for a deregistration.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a Nacos SDK waits for a response.
const SDK_TIMEOUT: Duration = Duration::from_secs(3);
const HTTP_APIS: [&str; 3] = ["v1", "v2", "v3/client"];

fn instance(port: u16) -> Instance {
    Instance::new(HOST, port, BTreeMap::new())
}

fn connect(member: ProtocolPorts, client_host: &str) -> Result<NacosConnection> {
    NacosConnection::open_as(member.nacos, client_host, &[])
}

fn send(connection: &NacosConnection, operation: RegisterOp, port: u16) -> Result<()> {
    connection
        .call(&InstanceRequest::new(shop(), operation, instance(port)))
        .map(drop)
}

fn send_persistent(connection: &NacosConnection, operation: RegisterOp, port: u16) -> Result<()> {
    connection
        .call(&PersistentInstanceRequest::new(shop(), operation, instance(port)))
        .map(drop)
}

fn send_batch(connection: &NacosConnection, ports: &[u16]) -> Result<()> {
    let instances: Vec<Instance> = ports.iter().copied().map(instance).collect();
    connection
        .call(&BatchInstanceRequest::new(shop(), BatchRegisterInstance, instances))
        .map(drop)
}

fn send_http(member: ProtocolPorts, method: &str, api: &str, port: u16) -> Result<()> {
    let path = format!("/nacos/{api}/ns/instance?serviceName=shop&ip={HOST}&port={port}");
    let (status, body) = http::request(member.nacos, method, &path, "", "")?;
    ensure!(status == 200, "{method} {path}: {status} {body}");
    Ok(())
}

fn ensure_names_drain(result: Result<()>) -> Result<()> {
    let text = format!("{result:?}");
    ensure!(text.contains("orana drain"), "{text}");
    Ok(())
}

fn wait_for_ports(member: ProtocolPorts, expected: &[u64]) -> Result<()> {
    eventually(TIMEOUT, || {
        let hosts = member.nacos_list("shop")?;
        let mut ports: Vec<u64> = hosts.iter().filter_map(|host| host["port"].as_u64()).collect();
        ports.sort_unstable();
        ensure!(ports == expected, "{ports:?} instead of {expected:?}");
        Ok(())
    })
}

#[tier(basic)]
fn the_default_flag_removes_a_persistent_instance() {
    with_server("deregister-persistent", |_, clients| {
        let member = clients.ports;
        let connection = connect(member, "10.0.0.1")?;
        for api in HTTP_APIS {
            send_persistent(&connection, RegisterInstance, 1)?;
            send_http(member, "DELETE", api, 1)?;
            wait_for_ports(member, &[])?;
        }
        send_persistent(&connection, RegisterInstance, 1)?;
        send(&connection, DeregisterInstance, 1)?;
        wait_for_ports(member, &[])?;

        // A client that has its own lease at the address means that lease, also the second time.
        send_persistent(&connection, RegisterInstance, 2)?;
        send(&connection, RegisterInstance, 2)?;
        send(&connection, DeregisterInstance, 2)?;
        send(&connection, DeregisterInstance, 2)?;
        wait_for_ports(member, &[2])
    });
}

#[tier(basic)]
fn the_lease_of_another_client_stays_and_the_error_names_drain() {
    with_server("deregister-foreign", |_, clients| {
        let member = clients.ports;
        let owner = connect(member, "10.0.0.1")?;
        let neighbor = connect(member, "10.0.0.1")?;
        send(&owner, RegisterInstance, 1)?;
        clients.register_in_eureka(&eureka_instance("shop", 2))?;
        for port in [1, 2] {
            ensure_names_drain(send(&neighbor, DeregisterInstance, port))?;
            ensure_names_drain(send_persistent(&neighbor, DeregisterInstance, port))?;
            for api in HTTP_APIS {
                ensure_names_drain(send_http(member, "DELETE", api, port))?;
            }
        }
        ensure_names_drain(clients.eureka(&format!("DELETE apps/SHOP/{HOST}:1"), "").map(drop))?;
        ensure_names_drain(clients.http("DELETE /v1/instances/shop/eureka-2", "").map(drop))?;
        send(&neighbor, DeregisterInstance, 3)?;
        wait_for_ports(member, &[1, 2])
    });
}

#[tier(basic)]
fn a_repeated_deregistration_succeeds_at_any_member_while_another_client_holds_the_address() {
    run_scenario("deregister-repeated", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let first = cluster.ports[0];
        ProtocolClients::new(first)?.register_in_eureka(&eureka_instance("shop", 1))?;
        send_http(first, "POST", "v1", 1)?;
        let connection = connect(first, "10.0.0.1")?;
        send(&connection, RegisterInstance, 1)?;
        send(&connection, DeregisterInstance, 1)?;

        let closing = connect(first, "10.0.0.2")?;
        send_batch(&closing, &[1, 2])?;
        drop(closing);
        wait_for_ports(first, &[1])?;

        for member in cluster.ports.iter().copied() {
            send_http(member, "DELETE", "v1", 1)?;
            send(&connect(member, "10.0.0.1")?, DeregisterInstance, 1)?;
            send(&connect(member, "10.0.0.2")?, DeregisterInstance, 1)?;
        }
        wait_for_ports(first, &[1])
    });
}

#[tier(basic)]
fn a_reconnected_client_withdraws_its_registrations_without_quorum() {
    run_scenario("deregister-reconnected", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let single = connect(cluster.ports[1], "10.0.0.1")?;
        let batch = connect(cluster.ports[1], "10.0.0.2")?;
        send(&single, RegisterInstance, 1)?;
        send_batch(&batch, &[2, 3])?;
        wait_for_ports(survivor, &[1, 2, 3])?;
        cluster.members.terminate(1)?;
        cluster.members.terminate(2)?;

        let batch = connect(survivor, "10.0.0.2")?;
        send_batch(&batch, &[2])?;
        ensure_names_drain(send(&connect(survivor, "10.0.0.9")?, DeregisterInstance, 1))?;
        send(&connect(survivor, "10.0.0.1")?, DeregisterInstance, 1)?;
        wait_for_ports(survivor, &[2])
    });
}

#[tier(quick)]
fn an_unresponsive_follower_does_not_make_a_deregistration_time_out() {
    run_scenario("deregister-unresponsive", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (followers, leader) = cluster.members.roles()?;
        let member = cluster.ports[leader];
        let owner = connect(member, "10.0.0.1")?;
        let neighbor = connect(member, "10.0.0.1")?;
        send(&owner, RegisterInstance, 1)?;
        cluster.members.pause(followers[0])?;

        // This request probes the owner and then searches the histories of all members.
        let started = Instant::now();
        let response = send(&neighbor, DeregisterInstance, 1);
        let elapsed = started.elapsed();
        cluster.members.resume(followers[0])?;
        ensure!(elapsed < SDK_TIMEOUT, "{elapsed:?}");
        ensure_names_drain(response)
    });
}

#[tier(quick)]
fn a_deregistration_that_depends_on_a_late_member_fails_and_removes_nothing() {
    run_scenario("deregister-late", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (followers, leader) = cluster.members.roles()?;
        let [member, late] = [leader, followers[0]].map(|number| cluster.ports[number]);
        let connection = connect(late, "10.0.0.1")?;
        send_persistent(&connection, RegisterInstance, 1)?;
        send(&connection, RegisterInstance, 1)?;
        send(&connection, DeregisterInstance, 1)?;
        let batch = connect(late, "10.0.0.2")?;
        send_batch(&batch, &[2, 3])?;
        wait_for_ports(member, &[1, 2, 3])?;

        // Only the paused member knows that the first request is a repetition, and that the batch has a connection.
        let repeating = connect(member, "10.0.0.1")?;
        let reconnected = connect(member, "10.0.0.2")?;
        cluster.members.pause(followers[0])?;
        let responses = thread::scope(|scope| {
            let repeated = scope.spawn(|| send(&repeating, DeregisterInstance, 1));
            [send_batch(&reconnected, &[2]), repeated.join().unwrap()]
        });
        cluster.members.resume(followers[0])?;
        for response in responses {
            ensure!(format!("{response:?}").contains("send it again"), "{response:?}");
        }
        eventually(TIMEOUT, || send(&repeating, DeregisterInstance, 1))?;
        drop(batch);
        eventually(TIMEOUT, || send_batch(&reconnected, &[2]))?;
        wait_for_ports(member, &[1, 2])
    });
}

#[tier(basic)]
fn a_connection_that_names_another_instance_keeps_its_own() {
    run_scenario("deregister-named", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let member = cluster.ports[0];
        let connection = connect(member, "10.0.0.1")?;
        let other = connect(member, "10.0.0.2")?;
        send(&connection, RegisterInstance, 1)?;
        send(&other, RegisterInstance, 2)?;
        send_persistent(&other, RegisterInstance, 3)?;
        ensure_names_drain(send(&connection, DeregisterInstance, 2))?;
        send(&connection, DeregisterInstance, 3)?;
        wait_for_ports(member, &[1, 2])?;

        // As in Nacos, an unknown address stands for the connection's own registration.
        send(&connection, DeregisterInstance, 4)?;
        wait_for_ports(member, &[2])
    });
}
