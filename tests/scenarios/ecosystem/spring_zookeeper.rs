//! An application with the discovery and the configuration of Spring Cloud Zookeeper.

use anyhow::{Result, ensure};
use orana_tests::clients::protocol_clients::{HOST, eureka_instance};
use orana_tests::scenario::eventually;
use orana_tests::{JavaProgram, TreeClient, run_scenario, tier};
use serde_json::json;

use super::background_instances::{BackgroundInstances, DUBBO_APPLICATION, SharedServer};
use super::spring::{DiscoveryClient, SpringApplication};
use super::{MAX_WAIT, wait_for_response};

const APPLICATION: JavaProgram = JavaProgram {
    project: "springzookeeper",
    main: "org.orana.interop.ZookeeperApplication",
    with_sources_of: &[],
};

#[tier(interop)]
fn it_finds_the_instances_of_all_protocols_and_their_clients_find_it() {
    run_scenario("spring-zookeeper-discovery", 1, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let discovery = DiscoveryClient::Zookeeper.settings(background_instances.clients.ports);
        let settings = ["spring.cloud.zookeeper.config.enabled=false"];
        let mut spring = SpringApplication::start(scenario, &APPLICATION, &discovery, &settings)?;

        background_instances.register_in_nacos("search", 1, json!({"zone": "a"}), &[])?;
        let mut secure = eureka_instance("search", 2);
        secure["securePort"] = json!({"$": 443, "@enabled": "true"});
        secure["metadata"] = json!({"zone": "b"});
        background_instances.clients.register_in_eureka(&secure)?;
        let plain = r#"{"service":"search","address":"127.0.0.1:3","ttl":"1h"}"#;
        background_instances.clients.http("POST /v1/instances", plain)?;
        let expected = "[http://127.0.0.1:1 a, http://127.0.0.1:3 null, https://127.0.0.1:443 b]";
        wait_for_response(&mut spring.peer, "FIND search", expected)?;
        let find_dubbo = format!("FIND {DUBBO_APPLICATION}");
        wait_for_response(&mut spring.peer, &find_dubbo, "[http://127.0.0.1:1 null]")?;

        wait_until_listed(&background_instances, 1, "UP")?;
        wait_for_response(&mut spring.peer, "STATUS OUT_OF_SERVICE", "")?;
        wait_until_listed(&background_instances, 0, "OUT_OF_SERVICE")?;
        wait_for_response(&mut spring.peer, "STATUS UP", "")?;
        wait_until_listed(&background_instances, 1, "UP")
    });
}

#[tier(interop)]
fn it_finds_instances_without_their_metadata_if_it_does_not_register() {
    run_scenario("spring-zookeeper-unregistered", 1, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let discovery = DiscoveryClient::Zookeeper.settings(background_instances.clients.ports);
        let settings = [
            "spring.cloud.zookeeper.config.enabled=false",
            "spring.cloud.zookeeper.discovery.register=false",
        ];
        let mut spring = SpringApplication::start(scenario, &APPLICATION, &discovery, &settings)?;
        background_instances.register_in_nacos("search", 1, json!({"zone": "a"}), &[])?;
        wait_for_response(&mut spring.peer, "FIND search", "[http://127.0.0.1:1 null]")
    });
}

#[tier(interop, upstream)]
fn it_follows_its_config_and_stays_registered_across_a_restart() {
    run_scenario("spring-zookeeper-configuration", 1, |scenario| {
        let mut server = SharedServer::start(scenario)?;
        let tree = TreeClient::new(server.address())?;
        tree.put("/config/application/greeting", "for all")?;
        tree.put("/config/springzookeeper/limit", "1")?;
        let discovery = [
            format!("spring.cloud.zookeeper.connect-string={}", server.address()),
            format!("spring.cloud.zookeeper.discovery.instance-host={HOST}"),
        ];
        let settings = ["spring.config.import=zookeeper:"];
        let mut spring = SpringApplication::start(scenario, &APPLICATION, &discovery, &settings)?;
        wait_for_response(&mut spring.peer, "PROPERTY greeting", "for all")?;
        wait_for_response(&mut spring.peer, "PROPERTY limit", "1")?;
        tree.put("/config/springzookeeper/limit", "2")?;
        wait_for_response(&mut spring.peer, "PROPERTY limit", "2")?;

        server.kill_and_restart()?;
        tree.put("/config/springzookeeper/greeting", "for one")?;
        wait_for_response(&mut spring.peer, "PROPERTY greeting", "for one")?;
        let itself = format!("[http://{HOST}:{} null]", spring.port);
        wait_for_response(&mut spring.peer, "FIND springzookeeper", &itself)?;
        server.ensure_background_instances_undisturbed()
    });
}

/// Waits for what Nacos clients and Eureka clients learn of the application.
fn wait_until_listed(
    background_instances: &BackgroundInstances,
    nacos_instances: usize,
    eureka_status: &str,
) -> Result<()> {
    let ports = background_instances.clients.ports;
    eventually(MAX_WAIT, || {
        let nacos = ports.nacos_list(APPLICATION.project)?;
        ensure!(nacos.len() == nacos_instances, "Nacos lists {nacos:?}");
        let eureka = ports.eureka_list(APPLICATION.project)?;
        ensure!(
            eureka.len() == 1 && eureka[0]["status"] == eureka_status,
            "Eureka lists {eureka:?}"
        );
        Ok(())
    })
}
