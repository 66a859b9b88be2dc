//! Kafka keeps the zxids of its nodes as epochs, and elects a controller with an ephemeral node.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::scenario::eventually;
use orana_tests::servers::kafka::{BrokerSetup, KafkaBroker, KafkaClient};
use orana_tests::servers::zookeeper_data::{
    ensure_same_tree, export_directory, import_directory, list_tree, with_long_sessions, zookeeper_release,
};
use orana_tests::{ServerProduct, ServerSetup, TreeClient, run_scenario, tier};

/// Longer than Kafka's default, so that a busy host starts a server in time.
const SESSION_TIMEOUT: Duration = Duration::from_secs(120);

#[tier(interop)]
fn kafka_loses_no_record_and_keeps_its_controller_during_the_move_in_and_back() {
    run_scenario("zookeeper-data-kafka", 4, |scenario| {
        let zookeeper = with_long_sessions(zookeeper_release("3.8")?);
        let mut original = scenario.start_server(zookeeper.clone())?;
        let port = original.port();
        let address = original.address();
        let setup = |id| BrokerSetup {
            id,
            zookeeper: address.clone(),
            session_timeout: SESSION_TIMEOUT,
        };
        let first = KafkaBroker::start(scenario, &setup(1))?;
        let mut client = KafkaClient::start(scenario, &first.address())?;
        client.create_topic("orders", 2, 1)?;
        client.start_producing("orders")?;
        client.wait_for_more_records(20)?;
        let epochs = list_epochs(port)?;

        original.terminate()?;
        let data = scenario.dir().join("imported");
        import_directory(&original.data(), &data, &[])?;
        let orana = with_long_sessions(ServerSetup::new(ServerProduct::Orana));
        let mut orana = scenario.start_server(orana.data(&data).port(port))?;
        // Replicas get in sync only if the controller and both brokers agree on their epochs.
        let _second = KafkaBroker::start(scenario, &setup(2))?;
        client.wait_for_cluster(1, &[1, 2])?;
        client.create_topic("after-the-move", 2, 2)?;
        client.wait_for_more_records(20)?;
        ensure_same_tree(&list_epochs(port)?, &epochs)?;
        let session_in_orana = TreeClient::new(&address)?.owner("/brokers/ids/2")?;

        orana.terminate()?;
        let returned = scenario.dir().join("returned");
        export_directory(&data, &returned, &[])?;
        let _successor = scenario.start_server(zookeeper.data(&returned).port(port))?;
        let tree = TreeClient::new(&address)?;
        eventually(SESSION_TIMEOUT, || {
            let session = tree.owner("/brokers/ids/2")?;
            let is_new = session.is_some() && session != session_in_orana;
            ensure!(is_new, "the second broker has no new session");
            Ok(())
        })?;
        client.wait_for_cluster(1, &[1, 2])?;
        client.create_topic("after-the-return", 2, 2)?;
        client.wait_for_more_records(20)?;
        ensure_same_tree(&list_epochs(port)?, &epochs)?;

        let produced = client.stop_producing()?;
        let consumed = client.read_all("orders")?;
        let is_complete = produced.failed == 0 && consumed.missing == 0 && consumed.repeated == 0;
        ensure!(is_complete, "{produced:?}, {consumed:?}");
        Ok(())
    });
}

/// The nodes that change when the first broker loses its session or its role.
fn list_epochs(port: u16) -> Result<Vec<String>> {
    let mut lines = Vec::new();
    for path in ["/brokers/ids/1", "/controller", "/controller_epoch"] {
        lines.extend(list_tree(port, path)?);
    }
    Ok(lines)
}
