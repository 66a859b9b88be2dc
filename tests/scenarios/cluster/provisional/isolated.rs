//! One member is isolated, and the others have quorum. Its clients are sent there first.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::ensure;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::http;
use orana_tests::faults::peer_network::PeerNetwork;
use orana_tests::scenario::eventually;
use orana_tests::{ServerSetup, run_scenario, tier};
use serde_json::json;

use super::client::Reply::{Done, Rejected, Unknown};
use super::client::{ClientGroup, LeasedClient, OVER_HTTP, Protocol, Request};
use super::{LONG_LEASE, MAX_WAIT, ensure_listed, listed, wait_for_list, wait_for_merge, wait_for_rejections};

/// Lasts while the proxies begin to drop packets. A member keeps no connection so long that it must send away.
const SHORT_LEASE: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[tier(basic)]
fn each_client_is_shed_and_served_when_it_returns() {
    run_scenario("provisional-cut", 0, |scenario| {
        let (mut cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let cut = cluster.ports[followers[0]];
        let quorum = cluster.ports[leader];
        let mut old = ClientGroup::new(OVER_HTTP, "shop", 10, LONG_LEASE, cut).registered()?;
        let mut connected = ClientGroup::new(&[Protocol::NacosGrpc], "cart", 10, LONG_LEASE, cut).registered()?;
        network.drop_packets_of(followers[0])?;
        wait_for_rejections(cut)?;

        let mut new = ClientGroup::new(OVER_HTTP, "shop", 20, LONG_LEASE, cut);
        new.expect(LeasedClient::register, &[Done])?;
        for group in [&mut old, &mut new] {
            group.expect(LeasedClient::renew, &[Rejected, Done, Rejected, Done])?;
        }
        ensure_listed(cut, "shop", &(&old.ports() | &new.ports()))?;
        ensure_listed(quorum, "shop", &old.ports())?;
        old.expect(LeasedClient::leave, &[Done])?;
        old.expect(LeasedClient::renew, &[Rejected, Unknown])?;

        // The member answers a client that has a later list from the majority, but not with an older one.
        ClientGroup::new(&[Protocol::Http], "mail", 10, LONG_LEASE, quorum).registered()?;
        let (_, list) = http::request(quorum.http, "GET", "/v1/instances/mail", "", "")?;
        let revision = &serde_json::from_str::<serde_json::Value>(&list)?["revision"];
        let poll = || {
            http::request(
                cut.http,
                "GET",
                &format!("/v1/instances/mail?revision={revision}"),
                "",
                "",
            )
        };
        ensure!([poll()?.0, poll()?.0] == [503, 304]);

        eventually(MAX_WAIT, || connected.expect(LeasedClient::renew, &[Unknown]))?;
        let mut returned = ClientGroup::new(&[Protocol::NacosGrpc], "shop", 20, LONG_LEASE, cut).registered()?;
        let expected = &new.ports() | &returned.ports();
        // This client does not reconnect when it is shed again, and its instance must stay all the same.
        returned.renew_during(&[Done, Unknown], || {
            // These instances outlive their lease by a renewal that is rejected.
            let mut rare = ClientGroup::new(OVER_HTTP, "pay", 10, SHORT_LEASE, cut);
            let renew_at = Instant::now() + SHORT_LEASE * 5 / 8;
            rare.expect(LeasedClient::register, &[Done])?;
            let expired_at = Instant::now() + SHORT_LEASE * 9 / 8;
            thread::sleep(renew_at.saturating_duration_since(Instant::now()));
            rare.expect(LeasedClient::renew, &[Rejected])?;
            thread::sleep(expired_at.saturating_duration_since(Instant::now()));
            ensure_listed(cut, "pay", &rare.ports())?;
            network.repair();
            wait_for_merge(&mut cluster, "shop", &expected)
        })?;
        new.expect(LeasedClient::renew, &[Done, Done])
    });
}

#[tier(basic)]
fn a_deregistration_on_the_other_side_ends_what_an_earlier_connection_has_registered() {
    run_scenario("provisional-other-side", 0, |scenario| {
        let (mut cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let (cut, quorum) = (cluster.ports[followers[0]], cluster.ports[leader]);
        let client = |base, member| ClientGroup::new(&[Protocol::NacosGrpc], "shop", base, LONG_LEASE, member);
        network.drop_packets_of(followers[0])?;
        wait_for_rejections(cut)?;

        // The first connection of each client stays open, as it can behind a load balancer.
        let _left_at_cut = client(10, cut).registered()?;
        client(10, quorum).expect(LeasedClient::deregister, &[Done])?;
        let _left_at_quorum = client(20, quorum).registered()?;
        client(20, cut).expect(LeasedClient::deregister, &[Done])?;
        let staying = client(30, cut).registered()?;

        network.repair();
        wait_for_merge(&mut cluster, "shop", &staying.ports())
    });
}

#[tier(basic)]
fn the_last_action_of_each_client_decides_after_a_cut() {
    run_scenario("provisional-conflicts", 0, |scenario| {
        let (mut cluster, network) = PeerNetwork::start_with_setup(scenario, ServerSetup::without_mass_expiry_hold)?;
        let (followers, leader) = cluster.members.roles()?;
        let cut = cluster.ports[followers[0]];
        let quorum = cluster.ports[leader];
        // The spelling of an application is not part of the request that ends a Eureka instance.
        let group = |base, period| ClientGroup::new(OVER_HTTP, "myShop", base, period, cut);
        let mut ended_here = group(10, LONG_LEASE).registered()?;
        let mut ended_there = group(20, LONG_LEASE).registered()?;
        let mut registered_again = group(30, LONG_LEASE).registered()?;
        let _renewed_nowhere = group(40, SHORT_LEASE).registered()?;
        let mut renewed_here = group(50, SHORT_LEASE).registered()?;
        let expected = &registered_again.ports() | &renewed_here.ports();

        renewed_here.renew_during(&[Done, Rejected], || {
            network.drop_packets_of(followers[0])?;
            wait_for_rejections(cut)?;
            ended_here.expect(LeasedClient::leave, &[Done])?;

            ended_there.expect(LeasedClient::renew, &[Rejected, Done])?;
            ended_there.move_to(quorum);
            ended_there.expect(LeasedClient::leave, &[Done])?;

            registered_again.expect(LeasedClient::deregister, &[Done])?;
            registered_again.move_to(quorum);
            registered_again.expect(LeasedClient::register, &[Done])?;

            // The majority has never seen these instances, and one of their services.
            let endings: [(u16, Request); 2] = [(60, LeasedClient::deregister), (70, LeasedClient::leave)];
            for service in ["myShop", "myCart"] {
                for (base, ending) in endings {
                    let mut unknown = ClientGroup::new(OVER_HTTP, service, base, LONG_LEASE, cut);
                    unknown.expect(LeasedClient::register, &[Done])?;
                    unknown.move_to(quorum);
                    unknown.send(ending)?;
                }
            }

            wait_for_list(quorum, "myShop", &(&ended_here.ports() | &registered_again.ports()))?;
            ensure!(listed(cut, "myCart")?.len() == 12);
            network.repair();
            wait_for_merge(&mut cluster, "myShop", &expected)?;
            wait_for_merge(&mut cluster, "myCart", &BTreeSet::new())
        })?;
        renewed_here.move_to(quorum);
        renewed_here.expect(LeasedClient::renew, &[Done])
    });
}

#[tier(basic)]
fn a_client_whose_last_poll_reached_the_isolated_member_is_behind() {
    run_scenario("provisional-last-poll", 0, |scenario| {
        let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let (isolated, majority) = (cluster.ports[followers[0]], cluster.ports[leader]);
        let api = AdminClient::new(majority.http);
        let poll = |port| {
            let request = "GET /nacos/v1/ns/instance/list?namespaceId=dev&serviceName=shop&udpPort=0";
            eventually(MAX_WAIT, || AdminClient::new(port).expect(200, request, ""))
        };
        let ensure_behind = |behind: u64| {
            let drain = json!({"unresponsive_members": [], "consumers": {"total": 1, "notified": 1 - behind}});
            ensure_fields(&api.get("drains/127.0.0.1:1")?, drain)?;
            let clients = json!({"unresponsive_members": [], "clients": [{"behind": behind}]});
            ensure_fields(&api.get("clients?protocol=nacos")?, clients)
        };
        for address in ["127.0.0.1:1", "127.0.0.1:2"] {
            let instance = json!({"service": "shop", "address": address, "ttl": "1h"});
            api.expect(201, "POST /v1/instances?namespace=dev", instance)?;
        }
        network.drop_packets_of(followers[0])?;
        wait_for_rejections(isolated)?;
        api.expect(201, "POST /v1/drains", json!({"address": "127.0.0.1:1"}))?;

        poll(majority.nacos)?;
        thread::sleep(POLL_INTERVAL);
        poll(isolated.nacos)?;
        network.repair();
        // The first poll must not expire while this waits.
        eventually(Duration::from_secs(30), || ensure_behind(1))?;

        poll(majority.nacos)?;
        eventually(MAX_WAIT, || ensure_behind(0))
    });
}
