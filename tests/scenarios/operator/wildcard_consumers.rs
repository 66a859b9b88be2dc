//! A Dubbo consumer with `group=*`, `group=a,b` or `version=*` is a consumer of each service that it matches.

use std::time::Duration;

use anyhow::Result;
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, keep_alive, register_all, registration_path};
use orana_tests::clients::http;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_wire::dubbo::JavaPackage;
use serde_json::{Value, json};

const STOCK: &str = "org.example.Stock";
const TIMEOUT: Duration = Duration::from_secs(20);

/// Registers a provider at `HOST:PORT`, or a consumer at `HOST`, through ZooKeeper.
fn register(ports: ProtocolPorts, address: &str, parameters: &str) -> Result<()> {
    let node = registration_path(STOCK, address, &format!("{parameters}&release=3.3.6"));
    let mut owner = RawClient::connect(ports.zookeeper, 20_000)?;
    register_all(&mut owner, &[node])?;
    keep_alive(owner);
    Ok(())
}

fn wait_for(api: &AdminClient, path: &str, expected: Value) -> Result<()> {
    eventually(TIMEOUT, || ensure_fields(&api.get(path)?, expected.clone()))
}

#[tier(basic)]
fn a_wildcard_consumer_is_a_consumer_of_each_matching_service() {
    run_scenario("wildcard-consumers", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = &AdminClient::new(ports.http);

        register(ports, "10.0.1.1", "application=web&group=*&version=1")?;
        wait_for(
            api,
            "services?sort=worst",
            json!({"totals": {"services": 1, "problems": 1}}),
        )?;

        register(ports, "10.0.0.1:20880", "application=stock&group=a&version=1")?;
        register(ports, "10.0.0.2:20880", "application=stock&group=c&version=1")?;
        register(ports, "10.0.0.3:20880", "application=stock&group=a&version=2")?;
        register(ports, "10.0.1.2", "application=cart&group=a,b&version=1")?;
        let nacos = AdminClient::new(ports.nacos).with(http::FORM.trim());
        let name = format!("consumers:{STOCK}:*:a");
        let metadata = json!({
            "application": "batch", "release": "3.3.6",
            "preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000",
        });
        let form = format!(
            "serviceName={name}&ip=10.0.1.3&port=0&metadata={}",
            percent::encode(&metadata.to_string())
        );
        nacos.expect(200, "POST /nacos/v1/ns/instance", form)?;

        for (service, callers) in [
            ("1:a", vec!["batch", "cart", "web"]),
            ("1:c", vec!["web"]),
            ("2:a", vec!["batch"]),
        ] {
            let expected = json!({"state": "ok", "consumers": callers.len(), "called_by": callers});
            wait_for(api, &format!("services/{STOCK}:{service}"), expected)?;
        }
        wait_for(
            api,
            "services?sort=worst",
            json!({"totals": {"services": 3, "problems": 0}}),
        )?;
        let names = nacos.expect(200, "GET /nacos/v1/ns/service/list?pageNo=1&pageSize=10", "")?;
        ensure_fields(&names, json!({"count": 4, "doms": [name]}))?;
        let explain = format!("services/{STOCK}:1:c/explain?method=find");
        wait_for(api, &explain, json!({"as": "web@10.0.1.1", "registered": 1}))?;

        let route = json!({
            "template": "route", "service": format!("{STOCK}:1:a"),
            "when": "application=web", "then": "region=north", "force": true,
        });
        let change = api.expect(200, "POST /v1/changes?dry_run", route)?;
        let expected = json!({"evaluated": 3, "affected": 1, "names": ["web@10.0.1.1"]});
        ensure_fields(&change["effect"]["consumers"], expected)
    });
}

#[tier(basic)]
fn a_subscriber_of_all_interfaces_counts_for_the_services_that_it_selects() {
    run_scenario("wildcard-subscribers", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = &AdminClient::new(ports.http);
        register(ports, "10.0.0.1:20880", "application=stock&group=a")?;
        register(ports, "10.0.0.2:20880", "application=stock&group=c")?;

        let mut gateway = DubboRegistryClient::connect(ports.dubbo, JavaPackage::Apache)?;
        gateway.subscribe("consumer://127.0.0.1?interface=*&group=a,b&category=providers", 1)?;
        wait_for(api, &format!("services/{STOCK}::a"), json!({"consumers": 1}))?;
        ensure_fields(&api.get(&format!("services/{STOCK}::c"))?, json!({"consumers": 0}))
    });
}

#[tier(basic)]
fn a_drain_waits_for_a_subscriber_of_all_interfaces() {
    run_scenario("wildcard-drain", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let api = &AdminClient::new(ports.http);
        register(ports, "10.0.0.1:20881", "application=stock")?;
        register(ports, "10.0.0.2:20882", "application=stock")?;
        let mut gateway = DubboRegistryClient::connect(ports.dubbo, JavaPackage::Apache)?;
        gateway.subscribe("consumer://127.0.0.1?interface=*&category=providers", 1)?;
        gateway.wait_notification(TIMEOUT, |list| list.ports() == [20881, 20882])?;

        // The gateway acknowledges a notification only when the test reads it.
        api.expect(201, "POST /v1/drains", json!({"address": "10.0.0.1"}))?;
        let waiting = json!({"safe": false, "consumers": {"total": 1, "notified": 0}});
        wait_for(api, "drains/10.0.0.1", waiting)?;
        gateway.wait_notification(TIMEOUT, |list| list.ports() == [20882])?;
        wait_for(api, "drains/10.0.0.1", json!({"consumers": {"notified": 1}}))
    });
}
