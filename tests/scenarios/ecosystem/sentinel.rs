//! The data sources of Sentinel, from which applications take their flow rules.
//!
//! The source for ZooKeeper starts before its node exists. At its start it reads its cache, which is still empty,
//! while another thread fills it. The empty result can then replace the rules that have just arrived.

use anyhow::{Result, ensure};
use orana_tests::clients::protocol_clients::HOST;
use orana_tests::scenario::eventually;
use orana_tests::{InteropProcess, JavaProgram, TestScenario, TreeClient, run_scenario, tier};
use serde_json::json;

use super::MAX_WAIT;
use super::background_instances::{BackgroundInstances, SharedServer};

const APPLICATION: JavaProgram = JavaProgram {
    project: "sentinel",
    main: "org.orana.interop.GuardedApplication",
    with_sources_of: &[],
};
const RESOURCES: [&str; 3] = ["order", "pay", "refund"];

#[tier(interop, upstream)]
fn the_zookeeper_source_follows_its_node_across_a_restart() {
    run_scenario("sentinel-zookeeper", 1, |scenario| {
        let mut server = SharedServer::start(scenario)?;
        let tree = TreeClient::new(server.address())?;
        let path = "/sentinel_rule_config/shop";
        let mut application = start(scenario, &["zookeeper", &server.address(), path])?;
        tree.put(path, &rules_that_block("order"))?;
        wait_until_blocked(&mut application, &["order"])?;

        server.kill_and_restart()?;
        tree.put(path, &rules_that_block("pay"))?;
        wait_until_blocked(&mut application, &["pay"])?;
        tree.delete(path)?;
        wait_until_blocked(&mut application, &[])?;
        server.ensure_background_instances_undisturbed()
    });
}

#[tier(interop)]
fn the_sources_for_nacos_and_zookeeper_follow_one_config() {
    run_scenario("sentinel-nacos", 2, |scenario| {
        let (mut server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let group = "SENTINEL_GROUP";
        let key = "shop-flow-rules";
        let path = format!("/dubbo/config/{group}/{key}");
        let ports = background_instances.clients.ports;
        let of_zookeeper = start(scenario, &["zookeeper", &format!("{HOST}:{}", ports.zookeeper), &path])?;
        background_instances.publish(group, key, &rules_that_block("order"))?;
        let of_nacos = start(scenario, &["nacos", &format!("{HOST}:{}", ports.nacos), group, key])?;
        let mut applications = [of_zookeeper, of_nacos];
        let mut wait_for_both = |blocked: &[&str]| {
            (applications.iter_mut()).try_for_each(|application| wait_until_blocked(application, blocked))
        };
        wait_for_both(&["order"])?;
        background_instances.tree.put(&path, &rules_that_block("pay"))?;
        wait_for_both(&["pay"])?;

        server.kill(&[0])?;
        server.restart(&[0])?;
        background_instances.publish(group, key, &rules_that_block("refund"))?;
        wait_for_both(&["refund"])?;
        (background_instances.clients).nacos("DELETE cs/configs", &[("group", group), ("dataId", key)])?;
        wait_for_both(&[])?;
        background_instances.ensure_undisturbed()
    });
}

/// Starts an application with a data source. The first argument also names the peer.
fn start(scenario: &TestScenario, source: &[&str]) -> Result<InteropProcess> {
    let mut application = scenario.start_program(&APPLICATION, &format!("source-{}", source[0]), source)?;
    application.wait_for("READY", MAX_WAIT)?;
    Ok(application)
}

/// Flow rules that allow no call of one resource.
fn rules_that_block(resource: &str) -> String {
    json!([{"resource": resource, "count": 0}]).to_string()
}

fn wait_until_blocked(application: &mut InteropProcess, expected: &[&str]) -> Result<()> {
    eventually(MAX_WAIT, || {
        let mut blocked = Vec::new();
        for resource in RESOURCES {
            if application.request(resource, "CALL ", MAX_WAIT)? == "blocked" {
                blocked.push(resource);
            }
        }
        ensure!(blocked == expected, "{} blocks {blocked:?}", application.name());
        Ok(())
    })
}
