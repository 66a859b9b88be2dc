//! Tests of the test infrastructure: a server can be started, killed, paused and restarted with its
//! data.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TreeClient, run_scenario, tier};

#[tier(interop, upstream)]
fn the_server_under_test_keeps_its_data_after_a_kill() {
    run_scenario("fixture-subject", 0, keeps_its_data);
}

#[tier(interop, upstream)]
fn the_original_zookeeper_can_always_be_started() {
    run_scenario("fixture-original", 0, |scenario| {
        let server =
            scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper).tick(Duration::from_millis(500)))?;
        ensure!(server.four_letter_word("ruok")? == "imok");
        Ok(())
    });
}

fn keeps_its_data(scenario: &TestScenario) -> Result<()> {
    let mut server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    tree.put("/a/b", "kept")?;
    server.kill()?;
    ensure!(tree.data("/a/b").is_err(), "a killed server answered");
    server.restart()?;
    ensure!(tree.data("/a/b")?.as_deref() == Some(b"kept"), "the data is lost");
    ensure!(tree.children("/a")? == ["b"]);
    ensure!(tree.owner("/a/b")? == Some(0));
    server.process()?.pause()?;
    server.process()?.resume()?;
    tree.delete("/a/b")?;
    ensure!(tree.data("/a/b")?.is_none());
    ensure!(
        server.terminate()?.code().is_some_and(|code| code == 0 || code == 143),
        "the server did not shut down orderly on SIGTERM"
    );
    Ok(())
}
