//! The newest release of the Java client of Nacos, with authentication on. The other scenarios run up to 3.0.3.

use std::time::Duration;

use anyhow::ensure;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::interop::nacos_config_client::{self, NacosConfigClient};
use orana_tests::interop::nacos_sdk::{self, NacosSdk};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{JavaProgram, run_scenario, tier};

const NAMING: JavaProgram = JavaProgram {
    project: "nacos32",
    ..nacos_sdk::JAVA_3
};
const CONFIG: JavaProgram = JavaProgram {
    project: "nacos32",
    ..nacos_config_client::JAVA_3
};

#[tier(interop)]
fn the_client_logs_in_and_follows_instances_and_configs() {
    run_scenario("nacos32", 2, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[("anonymous", "none")])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let data = cluster.members.server(0).data();
        eventually(Duration::from_secs(60), || api.set_up(&data))?;
        let address = cluster.addresses(|ports| ports.nacos);

        let mut naming = NacosSdk::start(scenario, &NAMING, "naming", &address, Some(("root", PASSWORD)))?;
        naming.subscribe("shop")?;
        naming.register("shop", 80, &[("zone", "east")])?;
        naming.wait_for_ports("shop", &[80])?;
        ensure!(naming.metadata("shop", 80, "zone")? == "east");
        naming.deregister("shop", 80)?;
        naming.wait_for_ports("shop", &[])?;

        let password = format!("password={PASSWORD}");
        let mut config =
            NacosConfigClient::start(scenario, &CONFIG, "config", &address, &["username=root", &password])?;
        config.wait_until_ready()?;
        config.listen("shop.yaml", "G")?;
        for content in ["first", "second"] {
            config.publish("shop.yaml", "G", content)?;
            config.wait_for_change("shop.yaml", "G", content)?;
            ensure!(config.get("shop.yaml", "G")? == content);
        }
        Ok(())
    });
}
