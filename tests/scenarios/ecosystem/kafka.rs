//! Kafka in ZooKeeper mode.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::scenario::eventually;
use orana_tests::servers::kafka::{BrokerSetup, KafkaBroker, KafkaClient};
use orana_tests::{TreeClient, run_scenario, tier};

use super::MAX_WAIT;
use super::background_instances::SharedServer;

/// Kafka's default.
const SESSION_TIMEOUT: Duration = Duration::from_secs(18);

#[tier(interop, upstream)]
fn no_record_is_lost_when_the_controller_and_then_the_registry_are_killed() {
    run_scenario("kafka", 3, |scenario| {
        let mut server = SharedServer::start(scenario)?;
        let tree = TreeClient::new(server.address())?;
        let setup = |id| BrokerSetup {
            id,
            zookeeper: format!("{}/kafka", server.address()),
            session_timeout: SESSION_TIMEOUT,
        };
        let mut first = KafkaBroker::start(scenario, &setup(1))?;
        let second = KafkaBroker::start(scenario, &setup(2))?;
        let mut client = KafkaClient::start(scenario, &[first.address(), second.address()].join(","))?;
        client.wait_for_cluster(1, &[1, 2])?;
        client.create_topic("orders", 3, 2)?;
        client.start_producing("orders")?;
        client.wait_for_more_records(20)?;

        first.peer().process().kill()?;
        client.wait_for_cluster(2, &[2])?;
        client.wait_for_more_records(20)?;
        first.restart(scenario)?;
        client.wait_for_cluster(2, &[1, 2])?;
        client.wait_for_replicas("orders", 2)?;

        let sessions = owning_sessions(&tree)?;
        server.kill_and_restart()?;
        // The controller learns of both changes through its watches.
        client.create_topic("refunds", 2, 2)?;
        client.delete_topic("refunds")?;
        eventually(MAX_WAIT, || {
            let topics = tree.children("/kafka/brokers/topics")?;
            ensure!(topics == ["orders"] && client.topics()? == ["orders"], "{topics:?}");
            Ok(())
        })?;
        ensure!(owning_sessions(&tree)? == sessions, "a broker has lost its session");

        client.wait_for_more_records(20)?;
        let produced = client.stop_producing()?;
        let consumed = client.read_all("orders")?;
        ensure!(produced.failed == 0, "{produced:?}");
        ensure!(consumed.missing == 0 && consumed.repeated == 0, "{consumed:?}");
        eprintln!("    {produced:?}, {consumed:?}");
        server.ensure_background_instances_undisturbed()
    });
}

/// The sessions of the controller and of both brokers.
fn owning_sessions(tree: &TreeClient) -> Result<Vec<i64>> {
    let paths = ["/kafka/controller", "/kafka/brokers/ids/1", "/kafka/brokers/ids/2"];
    let owner = |path: &str| tree.owner(path)?.with_context(|| format!("no node `{path}`"));
    paths.into_iter().map(owner).collect()
}
