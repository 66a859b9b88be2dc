//! Real Nacos clients that are configured with something other than a plain list of servers.

use anyhow::ensure;
use orana_tests::admin_client::{AdminClient, PASSWORD, USER};
use orana_tests::frontends::FrontendCluster;
use orana_tests::nacos_sdk::{JAVA_1, JAVA_2, NacosSdk};
use orana_tests::{run_scenario, tier};

#[tier(peers)]
fn java_clients_log_in_and_register_below_a_custom_context_path() {
    run_scenario("nacos-context-path-clients", 1, |scenario| {
        for (program, context_path) in [(JAVA_1, "/"), (JAVA_2, "/registry")] {
            let settings = [("nacos-context-path", context_path), ("anonymous", "none")];
            let mut cluster = FrontendCluster::start(scenario, 1, &settings)?;
            AdminClient::set_up_with_user(cluster.members.server(0))?;
            let arguments = [
                cluster.addresses(|ports| ports.nacos),
                format!("contextPath={context_path}"),
                format!("username={USER}"),
                format!("password={PASSWORD}"),
            ];
            let mut client = NacosSdk::start_with(scenario, &program, program.project, &arguments)?;
            client.register("shop", 80, &[])?;
            ensure!(client.selected_ports("shop")? == [80]);
        }
        Ok(())
    });
}
