//! Real Nacos clients that are configured with something other than a plain list of servers.

use std::time::Duration;

use anyhow::ensure;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, USER};
use orana_tests::interop::nacos_sdk::{JAVA_1, JAVA_2, NacosSdk};
use orana_tests::scenario::eventually;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};

/// Clients refresh their server list every 30 seconds.
const TIMEOUT: Duration = Duration::from_secs(150);

#[tier(interop)]
fn java_clients_log_in_and_register_below_a_custom_context_path() {
    run_scenario("nacos-context-path-clients", 1, |scenario| {
        for (program, context_path) in [(JAVA_1, "/"), (JAVA_2, "/registry")] {
            let settings = [("nacos-context-path", context_path), ("anonymous", "none")];
            let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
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

#[tier(interop)]
fn clients_with_an_endpoint_move_to_a_member_that_joined_later() {
    run_scenario("nacos-endpoint", 2, |scenario| {
        let ProtocolCluster { mut members, ports } = ProtocolCluster::start(scenario, 2, &[])?;
        // The HTTP port, because it stays open when the Nacos ports are closed below.
        let endpoint = AdminClient::new(ports[0].http);
        eventually(TIMEOUT, || {
            let list = endpoint.expect(200, "GET /nacos/serverlist", "")?;
            ensure!(list.as_str().is_some_and(|list| list.lines().count() == 2), "{list}");
            Ok(())
        })?;
        let no_server_address = String::new();
        let arguments = [
            no_server_address,
            "endpoint=127.0.0.1".to_owned(),
            format!("endpointPort={}", endpoint.port),
        ];
        let mut clients = Vec::new();
        for (program, port) in [(JAVA_1, 1), (JAVA_2, 2)] {
            let mut client = NacosSdk::start_with(scenario, &program, program.project, &arguments)?;
            client.register("shop", port, &[])?;
            clients.push(client);
        }

        let joined = members.join(scenario, 0)?;
        let client_address = members.server(joined).address();
        members.server(joined).change_setting("client-address", &client_address);
        let new_address = format!("127.0.0.1:{}", scenario.reserve_port_pair(GRPC_PORT_OFFSET)?);
        for (number, nacos) in [(joined, new_address.as_str()), (0, "off"), (1, "off")] {
            members.terminate(number)?;
            members.server(number).change_setting("nacos", nacos);
            members.restart(&[number])?;
        }

        for (client, port) in clients.iter_mut().zip(1..) {
            eventually(TIMEOUT, || client.register("cart", port, &[]))?;
            ensure!(client.selected_ports("cart")?.contains(&port));
        }
        Ok(())
    });
}
