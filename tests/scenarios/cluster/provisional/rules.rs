//! What holds without quorum as it does with one, and what a member rejects then.

use std::collections::BTreeSet;

use anyhow::{Context, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::clients::http::{self, FORM};
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

use super::client::{ALL, ClientGroup, LeasedClient, OVER_HTTP, Reply};
use super::{LONG_LEASE, MAX_WAIT, ensure_listed, stop, wait_for_merge, wait_for_outage};

fn instance(service: &str, port: u16) -> Value {
    json!({"service": service, "id": port.to_string(), "address": format!("{HOST}:{port}"), "ttl": "10m"})
}

#[tier(basic)]
fn drains_and_settings_hold_and_all_other_writes_are_rejected() {
    run_scenario("provisional-rules", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let survivor = cluster.ports[0];
        let api = AdminClient::new(survivor.http);
        let clients = ProtocolClients::new(survivor)?;
        let mut drained = ClientGroup::new(ALL, "shop", 10, LONG_LEASE, survivor).registered()?;
        let mut weighted = ClientGroup::new(ALL, "shop", 20, LONG_LEASE, survivor).registered()?;
        for port in drained.ports() {
            api.expect(201, "POST /v1/drains", json!({"address": format!("{HOST}:{port}")}))?;
        }
        for port in weighted.ports() {
            let port = port.to_string();
            let fields = [("serviceName", "shop"), ("ip", HOST), ("port", &port), ("weight", "3")];
            clients.nacos("PATCH ns/instance", &fields)?;
        }
        let persistent = |id: &str| json!({"service": "db", "id": id, "address": "127.0.0.1:1", "persistent": true});
        api.expect(201, "POST /v1/instances", persistent("old"))?;
        let mut session = RawClient::connect(survivor.zookeeper, 20_000)?;
        stop(&mut cluster, &[1, 2])?;
        wait_for_outage(&mut cluster, 0)?;

        // The applications restart.
        for group in [&mut drained, &mut weighted] {
            group.expect(LeasedClient::deregister, &[Reply::Done])?;
            group.expect(LeasedClient::register, &[Reply::Done])?;
        }
        ensure_listed(survivor, "shop", &weighted.ports())?;
        let hosts = survivor.nacos_list("shop")?;
        ensure!(hosts.iter().all(|host| host["weight"] == 3.0), "{hosts:?}");

        let created = session.call(&requests::create("/lock", b"", NodeMode::Ephemeral));
        ensure!(
            !created.is_ok_and(|reply| reply.is_ok()),
            "a ZooKeeper client has written"
        );
        for (line, body) in [
            ("POST /v1/instances", persistent("new").to_string()),
            ("DELETE /v1/instances/db/old", String::new()),
            ("PUT /v1/configs/public/G/shop.yaml?if_none_match=*", "a: 1".to_owned()),
            (
                "PUT /v1/documents/dubbo/config/dubbo/shop.tag-router",
                "force: false".to_owned(),
            ),
            ("POST /v1/drains", json!({"address": "127.0.0.1:21"}).to_string()),
        ] {
            api.expect(503, line, body)?;
        }
        let stored = [
            ("serviceName", "db"),
            ("ip", HOST),
            ("port", "2"),
            ("ephemeral", "false"),
        ];
        for (line, fields) in [
            ("POST ns/instance", &stored[..]),
            ("DELETE ns/instance", &stored),
            (
                "PATCH ns/instance",
                &[("serviceName", "shop"), ("ip", HOST), ("port", "21"), ("weight", "2")],
            ),
            ("POST cs/configs", &[("dataId", "a"), ("group", "G"), ("content", "1")]),
        ] {
            let (status, body) = clients.try_nacos(line, "", fields)?;
            ensure!(status >= 500, "{line}: {status} {body}");
        }
        let line = "PUT apps/SHOP/127.0.0.1:shop:24/status?value=OUT_OF_SERVICE";
        ensure!(clients.try_eureka(line, "")?.0 == 503);

        cluster.members.restart(&[1, 2])?;
        wait_for_merge(&mut cluster, "shop", &weighted.ports())?;
        wait_for_merge(&mut cluster, "db", &BTreeSet::from([1]))
    });
}

#[tier(basic)]
fn logins_permissions_and_limits_hold() {
    run_scenario("provisional-permissions", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[("anonymous", "none"), ("max-state-bytes", "1MiB")])?;
        let survivor = cluster.ports[0];
        let anonymous = AdminClient::new(survivor.http);
        let data = cluster.members.server(0).data();
        let root = eventually(MAX_WAIT, || anonymous.set_up(&data))?;
        let user = json!({"name": "ann", "password": PASSWORD, "role": "client", "scopes": ["shop"]});
        root.expect(201, "POST /v1/users", user)?;
        let token = json!({"name": "shop", "role": "client", "scopes": ["shop", "read:*"]});
        let shop = root.with_bearer(&root.expect(201, "POST /v1/service-accounts", token)?["token"]);
        stop(&mut cluster, &[1, 2])?;
        wait_for_outage(&mut cluster, 0)?;

        anonymous.expect(401, "POST /v1/instances", instance("shop", 1))?;
        shop.expect(201, "POST /v1/instances", instance("shop", 1))?;
        shop.expect(403, "POST /v1/instances", instance("cart", 1))?;
        root.expect(201, "POST /v1/instances", instance("cart", 1))?;
        shop.expect(403, "DELETE /v1/instances/cart/1", "")?;
        shop.expect(403, "DELETE /v1/instances/cart/unknown", "")?;
        shop.expect(403, "DELETE /v1/instances/shop/1?force=true", "")?;
        root.expect(
            503,
            "POST /v1/users",
            json!({"name": "bob", "password": PASSWORD, "role": "client"}),
        )?;

        let form = format!("username=ann&password={PASSWORD}");
        let (status, login) = http::request(survivor.nacos, "POST", "/nacos/v1/auth/login", FORM, &form)?;
        ensure!(status == 200, "{login}");
        let login: Value = serde_json::from_str(&login)?;
        let session_token = login["accessToken"].as_str().context("a token")?;
        let nacos = AdminClient::new(survivor.nacos).with(&format!("accessToken: {session_token}"));
        let register = |service| format!("POST /nacos/v1/ns/instance?serviceName={service}&ip={HOST}&port=2");
        nacos.expect(200, &register("shop"), "")?;
        nacos.expect(403, &register("cart"), "")?;

        // Only its client can end a lease.
        let lease = shop.expect(201, "POST /v1/leases", json!({"ttl": "10m"}))?;
        let lease = lease["lease"].as_str().context("a lease")?;
        let (id, _secret) = lease.split_once('-').context("a secret")?;
        shop.expect(404, &format!("DELETE {id}-1"), "")?;
        shop.expect(204, &format!("PUT {lease}"), "")?;

        for _ in 1..500 {
            shop.expect(201, "POST /v1/leases", json!({"ttl": "10m"}))?;
        }
        ensure!(
            shop.expect(503, "POST /v1/leases", "")?
                .to_string()
                .contains("500 leases")
        );
        for port in 100..200 {
            let mut large = instance("shop", port);
            large["metadata"] = json!({"text": "x".repeat(50_000)});
            let (status, response) = shop.request("POST /v1/instances", large)?;
            if status != 201 {
                ensure!(response.to_string().contains("max-state-bytes"), "{status} {response}");
                return shop.expect(204, "DELETE /v1/instances/shop/1", "").map(drop);
            }
        }
        anyhow::bail!("provisional registrations have no limit")
    });
}

#[tier(basic)]
fn the_setting_ends_provisional_registrations() {
    run_scenario("provisional-off", 0, |scenario| {
        let settings = [("provisional-registrations", "off"), ("write-timeout", "5s")];
        let mut cluster = ProtocolCluster::start(scenario, 3, &settings)?;
        let survivor = cluster.ports[0];
        let mut old = ClientGroup::new(OVER_HTTP, "shop", 10, LONG_LEASE, survivor).registered()?;
        stop(&mut cluster, &[1, 2])?;
        wait_for_outage(&mut cluster, 0)?;

        let rejections = [Reply::Rejected; 2];
        ClientGroup::new(OVER_HTTP, "shop", 20, LONG_LEASE, survivor).expect(LeasedClient::register, &rejections)?;
        let mut connected = ClientGroup::new(&ALL[OVER_HTTP.len()..], "shop", 20, LONG_LEASE, survivor);
        connected.expect(LeasedClient::register, &rejections)?;
        old.expect(LeasedClient::renew, &rejections)?;
        old.expect(LeasedClient::leave, &[Reply::Rejected])?;
        ensure_listed(survivor, "shop", &old.ports())?;

        // The client of a rejected registration is disconnected once, so that it registers again.
        cluster.members.restart(&[1, 2])?;
        eventually(MAX_WAIT, || connected.expect(LeasedClient::renew, &[Reply::Unknown]))
    });
}
