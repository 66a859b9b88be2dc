//! The other members are known to be down. So no client is rejected or disconnected.

use std::collections::BTreeSet;
use std::net::UdpSocket;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TreeClient, run_scenario, tier};

use super::client::{ALL, ClientGroup, LeasedClient, OVER_HTTP, Protocol, Reply, repeat_during};
use super::{LONG_LEASE, MAX_WAIT, ensure_listed, listed, stop, wait_for_list, wait_for_merge, wait_for_outage};

/// Lasts while a member stops.
const SHORT_LEASE: Duration = Duration::from_secs(8);
const READ_INTERVAL: Duration = Duration::from_millis(20);
/// A member that starts is not known to be down any more, and the majority may be with it.
const WHILE_MEMBERS_START: &[Reply] = &[Reply::Done, Reply::Rejected];

fn nodes(member: ProtocolPorts) -> Result<usize> {
    let tree = TreeClient::new(format!("127.0.0.1:{}", member.zookeeper))?;
    Ok(tree.children("/services/shop")?.len())
}

fn suspects(member: ProtocolPorts, service: &str) -> Result<usize> {
    let list = member.http_list(service)?;
    Ok(list.iter().filter(|instance| instance["suspect"] == true).count())
}

#[tier(basic)]
fn the_last_member_serves_all_protocols_and_merges_without_a_gap() {
    run_scenario("provisional-down", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let group = |base, period| ClientGroup::new(ALL, "shop", base, period, survivor).registered();
        let mut old = group(10, LONG_LEASE)?;
        let mut deregistering = group(20, LONG_LEASE)?;
        let mut leaving = group(30, LONG_LEASE)?;
        let nodes_before = nodes(survivor)?;

        stop(&mut cluster, &[1, 2])?;
        let mut new = group(40, SHORT_LEASE)?;
        let expected = &old.ports() | &new.ports();
        new.renew_during(&[Reply::Done], || {
            deregistering.expect(LeasedClient::deregister, &[Reply::Done])?;
            ensure_listed(survivor, "shop", &(&expected | &leaving.ports()))?;
            leaving.expect(LeasedClient::leave, &[Reply::Done])?;
            wait_for_list(survivor, "shop", &expected)?;
            // A client that is shed is gone by then, and an instance that is not renewed has expired.
            old.renew_during(&[Reply::Done], || {
                wait_for_outage(&mut cluster, 0)?;
                thread::sleep(SHORT_LEASE / 2 + Duration::from_secs(1));
                Ok(())
            })?;
            group(50, LONG_LEASE)?.expect(LeasedClient::leave, &[Reply::Done])?;
            wait_for_list(survivor, "shop", &expected)?;
            ensure!(
                nodes(survivor)? == nodes_before,
                "ZooKeeper clients see provisional changes"
            );

            Ok(())
        })?;

        new.renew_during(WHILE_MEMBERS_START, || {
            let read = || ensure_listed(survivor, "shop", &expected);
            repeat_during(READ_INTERVAL, read, || {
                cluster.members.restart(&[1, 2])?;
                wait_for_merge(&mut cluster, "shop", &expected)?;
                for member in &cluster.ports {
                    eventually(MAX_WAIT, || {
                        ensure!(nodes(*member)? == expected.len(), "ZooKeeper clients have another list");
                        Ok(())
                    })?;
                }
                thread::sleep(Duration::from_secs(2));
                Ok(())
            })
        })?;

        // They are ordinary instances now, which any member renews and removes. The short leases go first.
        for group in [&mut new, &mut old] {
            group.move_to(cluster.ports[1]);
            group.expect(LeasedClient::renew, &[Reply::Done])?;
            group.expect(LeasedClient::leave, &[Reply::Done])?;
        }
        wait_for_list(cluster.ports[2], "shop", &BTreeSet::new())
    });
}

#[tier(basic)]
fn a_renewal_at_the_moment_of_a_merge_finds_its_instance() {
    run_scenario("provisional-renewals", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        stop(&mut cluster, &[2])?;
        // The moment is short, so there are several merges.
        for service in ["shop", "cart", "mail"] {
            stop(&mut cluster, &[1])?;
            wait_for_outage(&mut cluster, 0)?;
            let mut clients = ClientGroup::new(OVER_HTTP, service, 10, LONG_LEASE, survivor).registered()?;
            let expected = clients.ports();
            clients.renew_without_pause_during(WHILE_MEMBERS_START, || {
                cluster.members.restart(&[1])?;
                wait_for_merge(&mut cluster, service, &expected)
            })?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn unheard_instances_are_suspects_until_half_are_known_to_live() {
    run_scenario("provisional-suspects", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let group = |protocols, service, base, period| {
            ClientGroup::new(protocols, service, base, period, survivor).registered()
        };
        stop(&mut cluster, &[1])?;
        let unheard = group(OVER_HTTP, "shop", 10, SHORT_LEASE)?;
        let mut late = group(OVER_HTTP, "cart", 10, SHORT_LEASE)?;
        stop(&mut cluster, &[2])?;
        // An earlier registration can wait in the log, and gets a whole lease when quorum is restored.
        wait_for_outage(&mut cluster, 0)?;
        let expiring = group(OVER_HTTP, "mail", 10, SHORT_LEASE)?;
        ensure_listed(survivor, "mail", &expiring.ports())?;

        eventually(MAX_WAIT, || {
            ensure!(suspects(survivor, "shop")? == 6 && suspects(survivor, "cart")? == 6);
            Ok(())
        })?;
        wait_for_list(survivor, "mail", &BTreeSet::new())?;
        late.expect(LeasedClient::renew, &[Reply::Done])?;
        ensure!(suspects(survivor, "cart")? == 0, "a renewal has not ended a suspicion");

        let late_ports = late.ports();
        late.renew_during(WHILE_MEMBERS_START, || {
            let five = group(&OVER_HTTP[..5], "shop", 20, LONG_LEASE)?;
            // The member has looked at its suspects several times by then.
            thread::sleep(Duration::from_secs(1));
            ensure_listed(survivor, "shop", &(&unheard.ports() | &five.ports()))?;
            let sixth = group(&[Protocol::Http], "shop", 30, LONG_LEASE)?;
            let living = &five.ports() | &sixth.ports();
            wait_for_list(survivor, "shop", &living)?;

            let read = || ensure_listed(survivor, "shop", &living);
            repeat_during(READ_INTERVAL, read, || {
                cluster.members.restart(&[1, 2])?;
                wait_for_merge(&mut cluster, "shop", &living)
            })?;
            wait_for_merge(&mut cluster, "cart", &late_ports)
        })?;
        wait_for_merge(&mut cluster, "mail", &BTreeSet::new())
    });
}

#[tier(basic)]
fn clients_register_again_after_a_restart_of_the_last_member() {
    run_scenario("provisional-restart", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        stop(&mut cluster, &[1, 2])?;
        let mut clients = ClientGroup::new(ALL, "shop", 10, LONG_LEASE, survivor).registered()?;
        stop(&mut cluster, &[0])?;
        cluster.members.restart(&[0])?;

        ensure!(listed(survivor, "shop")?.is_empty());
        clients.expect(LeasedClient::renew, &[Reply::Unknown])?;
        clients.expect(LeasedClient::register, &[Reply::Done])?;
        ensure_listed(survivor, "shop", &clients.ports())?;
        cluster.members.restart(&[1])?;
        wait_for_merge(&mut cluster, "shop", &clients.ports())
    });
}

#[tier(basic)]
fn two_of_five_members_share_their_registrations() {
    run_scenario("provisional-five", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 5, &[])?;
        let first = cluster.ports[0];
        let second = cluster.ports[1];
        stop(&mut cluster, &[2, 3, 4])?;
        let mut staying = ClientGroup::new(ALL, "shop", 10, LONG_LEASE, second).registered()?;
        let mut leaving = ClientGroup::new(OVER_HTTP, "shop", 20, LONG_LEASE, second).registered()?;
        let mut moving = ClientGroup::new(OVER_HTTP, "shop", 30, SHORT_LEASE, first).registered()?;
        let expected = &staying.ports() | &moving.ports();
        let all = &expected | &leaving.ports();
        moving.renew_during(&[Reply::Done], || {
            wait_for_list(first, "shop", &all)?;
            wait_for_list(second, "shop", &all)
        })?;

        moving.move_to(second);
        leaving.move_to(first);
        moving.renew_during(&[Reply::Done], || {
            leaving.expect(LeasedClient::leave, &[Reply::Done])?;
            wait_for_list(second, "shop", &expected)?;
            // The first member hears of these renewals from the second one.
            thread::sleep(SHORT_LEASE + Duration::from_secs(1));
            ensure_listed(first, "shop", &expected)
        })?;
        moving.renew_during(WHILE_MEMBERS_START, || {
            cluster.members.restart(&[2])?;
            wait_for_merge(&mut cluster, "shop", &expected)
        })?;
        staying.expect(LeasedClient::renew, &[Reply::Done])
    });
}

#[tier(basic)]
fn a_new_nacos_connection_replaces_the_registrations_of_its_previous_one() {
    run_scenario("provisional-previous", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let connect = |member| ClientGroup::new(&[Protocol::NacosGrpc], "shop", 10, LONG_LEASE, member).registered();
        let survivor = cluster.ports[0];
        let previous = connect(cluster.ports[1])?;
        wait_for_list(survivor, "shop", &previous.ports())?;
        stop(&mut cluster, &[1, 2])?;

        let mut moved = connect(survivor)?;
        // The member removes the former registration a moment later.
        thread::sleep(Duration::from_secs(2));
        moved.expect(LeasedClient::deregister, &[Reply::Done])?;
        ensure_listed(survivor, "shop", &BTreeSet::new())
    });
}

#[tier(basic)]
fn nacos_1x_clients_get_provisional_lists_only_by_polling() {
    run_scenario("provisional-udp", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let is_pushed = |service, timeout| -> Result<bool> {
            let socket = UdpSocket::bind("127.0.0.1:0")?;
            socket.set_read_timeout(Some(timeout))?;
            let port = socket.local_addr()?.port();
            let poll = format!("/nacos/v1/ns/instance/list?serviceName={service}&udpPort={port}");
            let (status, body) = http::request(
                survivor.nacos,
                "GET",
                &poll,
                "User-Agent: Nacos-Java-Client:v1.4.8\r\n",
                "",
            )?;
            ensure!(status == 200, "{body}");
            let providers = ClientGroup::new(ALL, service, 10, LONG_LEASE, survivor).registered()?;
            wait_for_list(survivor, service, &providers.ports())?;
            Ok(socket.recv(&mut [0; 4096]).is_ok())
        };
        ensure!(is_pushed("shop", MAX_WAIT)?, "a member with quorum does not push");

        stop(&mut cluster, &[1, 2])?;
        wait_for_outage(&mut cluster, 0)?;
        ensure!(
            !is_pushed("cart", Duration::from_secs(3))?,
            "a member without quorum pushes"
        );
        Ok(())
    });
}
