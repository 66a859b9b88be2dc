//! Spring Boot Admin, which walks all services and asks each instance for its health.

use anyhow::{Result, ensure};
use orana_tests::clients::http;
use orana_tests::clients::protocol_clients::HOST;
use orana_tests::scenario::eventually;
use orana_tests::{JavaProgram, run_scenario, tier};
use serde_json::Value;

use super::MAX_WAIT;
use super::background_instances::{BackgroundInstances, Protocol};
use super::spring::{DiscoveryClient, SpringApplication};

const ADMIN: JavaProgram = JavaProgram {
    project: "bootadmin",
    main: "org.orana.interop.AdminApplication",
    with_sources_of: &[],
};
/// What a Dubbo application writes through ZooKeeper. Spring cannot read it, so the manual says to ignore the service.
const DUBBO_NODE: &str = r#"{"name":"billing","id":"127.0.0.1:2","address":"127.0.0.1","port":2,
    "payload":{"@class":"org.apache.dubbo.registry.zookeeper.ZookeeperInstance","metadata":{}}}"#;

#[tier(interop)]
fn boot_admin_on_zookeeper_monitors_the_instances_of_all_protocols() {
    monitor_instances("boot-admin-zookeeper", DiscoveryClient::Zookeeper, Protocol::Eureka);
}

#[tier(interop)]
fn boot_admin_on_nacos_monitors_the_instances_of_all_protocols() {
    monitor_instances("boot-admin-nacos", DiscoveryClient::Nacos, Protocol::Zookeeper);
}

#[tier(interop)]
fn boot_admin_on_eureka_monitors_the_instances_of_all_protocols() {
    monitor_instances("boot-admin-eureka", DiscoveryClient::Eureka, Protocol::Nacos);
}

fn monitor_instances(name: &str, client: DiscoveryClient, other_protocol: Protocol) {
    run_scenario(name, 1, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let discovery = client.settings(background_instances.clients.ports);
        background_instances
            .tree
            .put("/services/billing/127.0.0.1:2", DUBBO_NODE)?;
        let settings = ["spring.boot.admin.discovery.ignored-services=billing"];
        let admin = SpringApplication::start(scenario, &ADMIN, &discovery, &settings)?;
        wait_until_up(&admin, "shop", &background_instances.shop)?;

        let search = background_instances.add("search", other_protocol)?;
        wait_until_up(&admin, "search", &[search])?;

        background_instances.disable("shop", background_instances.shop[0])?;
        wait_until_up(&admin, "shop", &background_instances.shop[1..])
    });
}

/// Waits until exactly the instances with these ports are monitored, and have answered that they are up.
fn wait_until_up(admin: &SpringApplication, service: &str, ports: &[u16]) -> Result<()> {
    let mut expected: Vec<String> = (ports.iter())
        .map(|port| format!("http://{HOST}:{port}/actuator/health UP"))
        .collect();
    expected.sort();
    eventually(MAX_WAIT, || {
        let (status, body) = http::request(admin.port, "GET", "/instances", "Accept: application/json\r\n", "")?;
        ensure!(status == 200, "{status} {body}");
        let mut monitored = Vec::new();
        for instance in serde_json::from_str::<Vec<Value>>(&body)? {
            let text = |pointer| instance.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
            if text("/registration/name").eq_ignore_ascii_case(service) {
                monitored.push([text("/registration/healthUrl"), text("/statusInfo/status")].join(" "));
            }
        }
        monitored.sort();
        ensure!(monitored == expected, "{monitored:?}, not {expected:?}");
        Ok(())
    })
}
