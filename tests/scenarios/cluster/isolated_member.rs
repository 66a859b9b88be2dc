//! What a member may and may not do while it does not belong to a quorum.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::protocol_clients::ProtocolClients;
use orana_tests::faults::peer_network::PeerNetwork;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};

const MAX_WAIT: Duration = Duration::from_secs(45);

fn wait_for_status(port: u16, path: &str, status: u16) -> Result<()> {
    let api = AdminClient::new(port);
    eventually(MAX_WAIT, || api.expect(status, &format!("GET {path}"), "").map(drop))
}

#[tier(basic)]
fn an_old_config_is_served_only_to_a_starting_client_that_keeps_asking() {
    run_scenario("isolated-config-reads", 0, |scenario| {
        let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let isolated = ProtocolClients::new(cluster.ports[followers[0]])?;
        let quorum = ProtocolClients::new(cluster.ports[leader])?;
        let key = [("dataId", "app.yaml"), ("group", "G")];
        let publish = |content| quorum.nacos("POST cs/configs", &[key[0], key[1], ("content", content)]);
        let read = || Ok(isolated.try_nacos("GET cs/configs", "", &key)?.0);
        let statuses = || (0..3).map(|_| read()).collect::<Result<Vec<_>>>();
        publish("1")?;
        ensure!(statuses()? == [200; 3]);

        network.drop_packets_of(followers[0])?;
        wait_for_status(isolated.ports.http, "/health/writable", 503)?;
        publish("2")?;
        ensure!(statuses()? == [503, 503, 200]);

        let listened = "app.yaml\u{2}G\u{2}c81e728d9d4c2f636f067f89cc14862c\u{1}";
        isolated.nacos("POST cs/configs/listener", &[("Listening-Configs", listened)])?;
        ensure!(statuses()? == [503; 3]);
        Ok(())
    });
}

#[tier(basic)]
fn a_quota_holds_without_quorum() {
    run_scenario("isolated-quota", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[("namespace-quotas", "dev=1MiB")])?;
        cluster.members.terminate(1)?;
        cluster.members.terminate(2)?;
        let member = ProtocolClients::new(cluster.ports[0])?;
        let metadata = format!(
            r#"{{"note": "{}", "preserved.ip.delete.timeout": "600000"}}"#,
            "a".repeat(50_000)
        );
        let register = |namespace: &str, port: usize| {
            let port = port.to_string();
            let instance = [
                ("namespaceId", namespace),
                ("serviceName", "shop"),
                ("ip", "127.0.0.1"),
                ("port", &port),
            ];
            member.nacos(
                "POST ns/instance",
                &[&instance[..], &[("metadata", &metadata)]].concat(),
            )
        };
        eventually(MAX_WAIT, || register("prod", 1))?;

        // The member measures the namespaces every second.
        let mut accepted = 0;
        for round in 0..3 {
            accepted += (1..=30)
                .filter(|port| register("dev", 100 * round + port).is_ok())
                .count();
            thread::sleep(Duration::from_millis(1_500));
        }
        ensure!(
            (15..=30).contains(&accepted),
            "{accepted} instances of 50 KB were accepted"
        );
        register("prod", 2).map(drop)
    });
}

#[tier(quick)]
fn each_disk_can_be_replaced_as_soon_as_the_previous_member_is_ready() {
    run_scenario("replace-disks", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        for member in 0..3 {
            cluster.members.wipe(member)?;
            wait_for_status(cluster.ports[member].http, "/health/ready", 200)?;
        }
        wait_for_status(cluster.ports[0].http, "/health/writable", 200)
    });
}
