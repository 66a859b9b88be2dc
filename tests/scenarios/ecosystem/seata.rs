//! The sources through which Seata's clients find their coordinators and their configuration. No coordinator runs.

use anyhow::Result;
use orana_tests::clients::protocol_clients::{HOST, eureka_instance};
use orana_tests::{InteropProcess, JavaProgram, TestScenario, TreeClient, run_scenario, tier};
use serde_json::json;

use super::background_instances::{BackgroundInstances, SharedServer};
use super::{MAX_WAIT, wait_for_response};

const SOURCES: JavaProgram = JavaProgram {
    project: "seata",
    main: "org.orana.interop.SeataSources",
    with_sources_of: &[],
};
const LOOKUP: &str = "LOOKUP orders";
const READ_RETRIES: &str = "CONFIG client.tm.commitRetryCount";

#[tier(interop, upstream)]
fn coordinators_and_config_are_found_through_zookeeper() {
    run_scenario("seata-zookeeper", 2, |scenario| {
        let mut server = SharedServer::start(scenario)?;
        let tree = TreeClient::new(server.address())?;
        tree.put("/seata/seata.properties", &properties("default", 1))?;
        let mut settings = vec!["registry.zk.cluster=default".to_owned()];
        for source in ["registry", "config"] {
            settings.extend([
                format!("{source}.type=zk"),
                format!("{source}.zk.serverAddr={}", server.address()),
                format!("{source}.zk.sessionTimeout=20000"),
                format!("{source}.zk.connectTimeout=20000"),
            ]);
        }
        let (mut coordinator, mut client) = start_both(scenario, &settings)?;
        wait_for_response(&mut client, LOOKUP, "[8091]")?;
        wait_for_response(&mut client, READ_RETRIES, "1")?;

        server.kill_and_restart()?;
        tree.put("/seata/seata.properties", &properties("default", 2))?;
        wait_for_response(&mut client, READ_RETRIES, "2")?;
        wait_for_response(&mut coordinator, "REGISTER 8092", "")?;
        wait_for_response(&mut client, LOOKUP, "[8091, 8092]")?;
        wait_for_response(&mut coordinator, "UNREGISTER 8091", "")?;
        wait_for_response(&mut client, LOOKUP, "[8092]")?;
        server.ensure_background_instances_undisturbed()
    });
}

#[tier(interop)]
fn coordinators_and_config_are_found_through_nacos() {
    run_scenario("seata-nacos", 2, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        background_instances.publish("SEATA_GROUP", "seata.properties", &properties("default", 1))?;
        let mut settings = nacos_source("registry", &background_instances);
        settings.extend(nacos_source("config", &background_instances));
        let (mut coordinator, mut client) = start_both(scenario, &settings)?;
        wait_for_response(&mut client, LOOKUP, "[8091]")?;
        wait_for_response(&mut client, READ_RETRIES, "1")?;

        // The client asks for the cluster `default`, which other protocols call a zone.
        for (port, zone) in [(8093, "other"), (8092, "default")] {
            let mut instance = eureka_instance("seata-server", port);
            instance["metadata"] = json!({"zone": zone});
            background_instances.clients.register_in_eureka(&instance)?;
        }
        wait_for_response(&mut client, LOOKUP, "[8091, 8092]")?;
        wait_for_response(&mut coordinator, "UNREGISTER 8091", "")?;
        wait_for_response(&mut client, LOOKUP, "[8092]")?;

        let node = "/dubbo/config/SEATA_GROUP/seata.properties";
        background_instances.tree.put(node, &properties("default", 2))?;
        wait_for_response(&mut client, READ_RETRIES, "2")?;
        background_instances.ensure_undisturbed()
    });
}

#[tier(interop)]
fn coordinators_are_found_through_eureka() {
    run_scenario("seata-eureka", 2, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        // Eureka keeps no configuration. The cluster of a transaction group is the name of an application.
        background_instances.publish("SEATA_GROUP", "seata.properties", &properties("seata-server", 1))?;
        let mut settings = nacos_source("config", &background_instances);
        settings.extend([
            "registry.type=eureka".to_owned(),
            "registry.eureka.application=seata-server".to_owned(),
            format!(
                "registry.eureka.serviceUrl=http://{HOST}:{}/eureka",
                background_instances.clients.ports.eureka
            ),
        ]);
        let (mut coordinator, mut client) = start_both(scenario, &settings)?;
        wait_for_response(&mut client, LOOKUP, "[8091]")?;

        background_instances.register_in_nacos("seata-server", 8092, json!({}), &[("clusterName", "default")])?;
        wait_for_response(&mut client, LOOKUP, "[8091, 8092]")?;
        wait_for_response(&mut coordinator, "UNREGISTER 8091", "")?;
        wait_for_response(&mut client, LOOKUP, "[8092]")?;
        background_instances.ensure_undisturbed()
    });
}

/// A configuration that gives the transaction group `orders` to a cluster of coordinators.
fn properties(cluster: &str, retries: u32) -> String {
    format!("service.vgroupMapping.orders={cluster}\nclient.tm.commitRetryCount={retries}\n")
}

/// The settings that make Nacos the source `registry` or `config`.
fn nacos_source(source: &str, background_instances: &BackgroundInstances) -> Vec<String> {
    vec![
        format!("{source}.type=nacos"),
        format!(
            "{source}.nacos.serverAddr={HOST}:{}",
            background_instances.clients.ports.nacos
        ),
    ]
}

/// Starts a coordinator, which registers the port 8091, and a client.
fn start_both(scenario: &TestScenario, settings: &[String]) -> Result<(InteropProcess, InteropProcess)> {
    let mut coordinator = scenario.start_program(&SOURCES, "coordinator", settings)?;
    let client = scenario.start_program(&SOURCES, "client", settings)?;
    coordinator.request("REGISTER 8091", "OK ", MAX_WAIT)?;
    Ok((coordinator, client))
}
