//! The OpenAPI document: it changes only on purpose, and public tools can work with it
//! (`tests/interop/python/openapi`).

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, keep_alive, register_all, registration_path};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::host::paths;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{PythonProgram, TestScenario, run_scenario, tier};
use serde_json::json;

const SNAPSHOT: &str = "docs/reference/openapi.json";
const TIMEOUT: Duration = Duration::from_secs(900);

#[tier(basic)]
fn the_document_equals_its_snapshot() {
    run_scenario("openapi-snapshot", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let document = AdminClient::new(cluster.ports[0].http).get("openapi.json")?;
        let served = serde_json::to_string_pretty(&document)? + "\n";
        let file = paths::repository().join(SNAPSHOT);
        if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
            std::fs::write(&file, &served)?;
        }
        ensure!(
            std::fs::read_to_string(&file)? == served,
            "the API has changed; run `UPDATE_SNAPSHOTS=1 cargo test openapi`, and review the change of {SNAPSHOT}"
        );
        Ok(())
    });
}

#[tier(interop)]
fn a_generated_client_lists_services_and_drains_an_instance() {
    run_scenario("openapi-client", 0, |scenario| {
        run_script(scenario, "generated_client.py")
    });
}

#[tier(interop)]
fn schemathesis_finds_no_failure_and_no_response_outside_its_schema() {
    run_scenario("openapi-schemathesis", 0, |scenario| run_script(scenario, "fuzz.py"));
}

/// Fills a server with something of each kind, and runs a script with its URL and the session token of an
/// administrator.
fn run_script(scenario: &TestScenario, script: &'static str) -> Result<()> {
    let mut cluster = ProtocolCluster::start(scenario, 1, &[("drain-apply-other", "100ms")])?;
    let ports = cluster.ports[0];
    let root = AdminClient::new(ports.http).set_up(&cluster.members.server(0).data())?;
    for address in ["127.0.0.2:80", "127.0.0.3:80"] {
        root.expect(
            201,
            "POST /v1/instances",
            json!({"service": "shop", "address": address, "ttl": "1h"}),
        )?;
    }
    let mut owner = RawClient::connect(ports.zookeeper, 20_000)?;
    let nodes = ["127.0.0.4:1", "127.0.0.5:1", "127.0.0.6"]
        .map(|address| registration_path("a.Stock", address, "application=stock&release=3.3.6"));
    register_all(&mut owner, &nodes)?;
    keep_alive(owner);
    root.expect(
        201,
        "POST /v1/changes",
        json!({"template": "retries", "service": "a.Stock", "retries": 1}),
    )?;
    root.with("If-None-Match: *")
        .expect(201, "PUT /v1/configs/public/G/shop.yaml?tags=a", "a: 1")?;
    let token = root.expect(
        201,
        "POST /v1/service-accounts",
        json!({"name": "script", "role": "admin"}),
    )?;

    let program = PythonProgram {
        project: "openapi",
        script,
    };
    let arguments = [
        format!("http://127.0.0.1:{}", ports.http),
        token["token"].as_str().unwrap_or_default().to_owned(),
    ];
    let mut peer = scenario.start_program(&program, "peer", &arguments)?;
    let outcome = peer.wait_until(TIMEOUT, |line| line.strip_prefix("RESULT ").map(str::to_owned))?;
    ensure!(outcome == "ok", "{script}: {outcome}");
    Ok(())
}
