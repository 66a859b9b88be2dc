//! What the neighbors need of the translation between protocols, checked without them.

use anyhow::{Context, Result, bail, ensure};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::{OpCode, ServerReply};
use serde_json::Value;

use super::background_instances::{BackgroundInstances, DUBBO_APPLICATION, spring_node};

const SESSION_MS: i32 = 20_000;

#[tier(basic)]
fn eureka_clients_get_a_health_url_for_each_instance() {
    run_scenario("health-urls", 0, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        background_instances.ensure_undisturbed()?;
        for instance in background_instances.clients.ports.eureka_list("shop")? {
            let expected = format!("http://127.0.0.1:{}/actuator/health", instance["port"]["$"]);
            ensure!(instance["healthCheckUrl"] == expected, "{instance}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_status_of_spring_cloud_zookeeper_reaches_the_other_protocols() {
    run_scenario("spring-status", 0, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let ports = background_instances.clients.ports;
        for (status, is_serving) in [
            ("UP", true),
            ("OUT_OF_SERVICE", false),
            ("up", true),
            ("DOWN", false),
            ("", true),
        ] {
            background_instances
                .tree
                .put("/services/search/spring-1", &spring_node("search", 1, status))?;
            ensure!(
                ports.nacos_list("search")?.len() == usize::from(is_serving),
                "Nacos for `{status}`"
            );
            let eureka = ports.eureka_list("search")?;
            ensure!((eureka[0]["status"] == "UP") == is_serving, "Eureka for `{status}`");
            ensure!(background_instances.tree.children("/services/search")? == ["spring-1"]);
        }
        Ok(())
    });
}

#[tier(basic)]
fn dubbo_and_spring_each_read_a_dubbo_instance_of_nacos_with_their_own_class() {
    run_scenario("payload-of-the-reader", 0, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let port = background_instances.clients.ports.zookeeper;
        let mut dubbo = RawClient::connect(port, SESSION_MS)?;
        let mut spring = RawClient::connect(port, SESSION_MS)?;
        let own_node = spring_node("shop", 1, "UP");
        let register = requests::create("/services/shop/spring-1", own_node.as_bytes(), NodeMode::Ephemeral);
        ensure!(spring.call(&register)?.is_ok());
        let path = format!("/services/{DUBBO_APPLICATION}/127.0.0.1:1");

        let payload = read_payload(&mut spring, &path)?;
        ensure!(payload["@class"] == "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance");
        ensure!(payload["metadata"]["instance_status"] == "OUT_OF_SERVICE", "{payload}");

        let payload = read_payload(&mut dubbo, &path)?;
        ensure!(payload["@class"] == "org.apache.dubbo.registry.zookeeper.ZookeeperInstance");
        ensure!(payload["metadata"]["instance_status"].is_null(), "{payload}");
        Ok(())
    });
}

#[tier(basic)]
fn only_a_session_of_spring_gets_the_payload_class_of_spring() {
    run_scenario("payload-of-plain-instances", 0, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let instance = r#"{"service":"search","id":"a","address":"h:1","ttl":"1h","metadata":{"zone":"a"}}"#;
        background_instances.clients.http("POST /v1/instances", instance)?;
        let mut reader = RawClient::connect(background_instances.clients.ports.zookeeper, SESSION_MS)?;
        ensure!(read_payload(&mut reader, "/services/search/a")?.is_null());

        let own_node = spring_node("shop", 1, "UP");
        let register = requests::create("/services/shop/spring-1", own_node.as_bytes(), NodeMode::Ephemeral);
        ensure!(reader.call(&register)?.is_ok());
        let payload = read_payload(&mut reader, "/services/search/a")?;
        ensure!(payload["@class"] == "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance");
        ensure!(payload["metadata"]["zone"] == "a", "{payload}");
        Ok(())
    });
}

fn read_payload(client: &mut RawClient, path: &str) -> Result<Value> {
    let reply = client.call(&requests::get_data(path))?;
    let ServerReply::Data(data, stat) = reply.reply(OpCode::GetData)? else {
        bail!("no data at `{path}`");
    };
    let data = data.context("an empty node")?;
    ensure!(usize::try_from(stat.data_length)? == data.len(), "{stat:?}");
    Ok(serde_json::from_slice::<Value>(data)?["payload"].take())
}
