//! The admin API of Nacos 3, as the real `nacos-maintainer-client` uses it (`tests/interop/java/nacosmaintainer`).

use std::time::Duration;

use anyhow::ensure;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{JavaProgram, run_scenario, tier};
use serde_json::json;

const MAINTAINER: JavaProgram = JavaProgram {
    project: "nacosmaintainer",
    main: "org.orana.interop.NacosMaintainer",
    with_sources_of: &[],
};
const TIMEOUT: Duration = Duration::from_secs(120);

#[tier(interop)]
fn the_maintainer_client_manages_namespaces_configs_services_and_instances() {
    run_scenario("nacos-maintainer", 1, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[("anonymous", "none")])?;
        let ports = cluster.ports[0];
        let root = AdminClient::new(ports.http).set_up(&cluster.members.server(0).data())?;
        let address = format!("127.0.0.1:{}", ports.nacos);
        let mut maintainer = scenario.start_program(&MAINTAINER, "maintainer", &[&*address, "root", PASSWORD])?;
        let outcome = maintainer.wait_for("OUTCOME", TIMEOUT)?;
        ensure!(outcome == "passed", "{outcome}");

        // Operators see what it has left.
        let copy = json!({"content": "a: 2", "format": "yaml", "tags": ["core"], "user": "root", "action": "clone"});
        ensure_fields(&root.get("configs/dev/SHOP/copy.yaml")?, copy)?;
        ensure_fields(&root.get("services/shop/instances?namespace=dev")?, json!({"total": 1}))
    });
}
