//! Nacos clients with gRPC return to a member that was restarted.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana::Application;
use orana::instance::ServiceInstance;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use tokio::runtime::Runtime;

const CLIENTS: u16 = 30;

fn connections(cluster: &ProtocolCluster) -> Result<Vec<u64>> {
    let report = AdminClient::new(cluster.ports[0].http).get("cluster/health")?;
    let members = report["members"].as_array().into_iter().flatten();
    Ok(members
        .map(|member| member["nacos_connections"].as_u64().unwrap_or(0))
        .collect())
}

#[tier(interop)]
fn clients_are_spread_again_after_a_rolling_restart_and_stay_listed() {
    run_scenario("rebalancing", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let runtime = Runtime::new()?;
        let registry = cluster.registry("nacos", |ports| ports.nacos);
        let mut clients = Vec::new();
        for port in 1..=CLIENTS {
            let application = Application::new(&format!("shop-{port}")).registry(&registry)?;
            let instance = ServiceInstance::new("shop", "127.0.0.1", port);
            let registration = runtime.block_on(application.register_instance(&instance))?;
            clients.push((application, registration));
        }
        for member in 0..3 {
            cluster.members.terminate(member)?;
            cluster.members.restart(&[member])?;
        }

        let mut fewest_listed = usize::MAX;
        eventually(Duration::from_secs(180), || -> Result<()> {
            fewest_listed = fewest_listed.min(cluster.ports[0].nacos_list("shop")?.len());
            let spread = connections(&cluster)?;
            // A client that only registers a plain instance has one connection.
            ensure!(spread.iter().all(|count| (8..=12).contains(count)), "{spread:?}");
            Ok(())
        })?;
        ensure!(
            fewest_listed == usize::from(CLIENTS),
            "only {fewest_listed} instances were listed"
        );
        Ok(())
    });
}
