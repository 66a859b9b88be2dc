//! Curator 5, the version that Dubbo 3.3 depends on. Each recipe must work, also when a connection or
//! session is lost and when the server is killed. The scenarios are in `tests/interop/java/curator5`.

use std::time::Duration;

use anyhow::ensure;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::interop::interop_suite::InteropSuite;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{JavaProgram, ServerProduct, ServerSetup, run_scenario, tier};

#[tier(quick, upstream)]
fn every_curator_recipe_works_during_failures() {
    let program = JavaProgram {
        project: "curator5",
        main: "orana.curator5.Main",
        with_sources_of: &["stage"],
    };
    let stage = InteropSuite {
        program: &program,
        scenarios: 35,
        timeout: Duration::from_secs(240),
    };
    run_scenario("curator", 1, |scenario| {
        stage.run(scenario, ServerSetup::new(ServerProduct::under_test()))
    });
}

#[tier(quick)]
fn curator_without_spring_finds_the_instances_of_other_protocols() {
    let program = JavaProgram {
        project: "curator5",
        main: "orana.curator5.DiscoveryReader",
        with_sources_of: &["stage"],
    };
    run_scenario("curator-discovery", 1, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let clients = ProtocolClients::new(cluster.ports[0])?;
        let instance = r#"{"service":"search","address":"127.0.0.1:1","ttl":"1h","metadata":{"zone":"a"}}"#;
        clients.http("POST /v1/instances", instance)?;
        clients.register_in_eureka(&eureka_instance("search", 2))?;

        let address = format!("{HOST}:{}", clients.ports.zookeeper);
        let mut reader = scenario.start_program(&program, "reader", &[address.as_str(), "search"])?;
        for payload in ["Void", "String", "Map", "Details"] {
            let found = reader.wait_for(payload, Duration::from_secs(90))?;
            ensure!(
                found.trim() == "[http://127.0.0.1:1, http://127.0.0.1:2]",
                "{payload}: {found}"
            );
        }
        Ok(())
    });
}
