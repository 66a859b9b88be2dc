//! Runs the same script on the original ZooKeeper and on the server under test. Replies, events and
//! their order must be equal.
//!
//! `DIFFERENTIAL_SEED` and `DIFFERENTIAL_EPISODES` choose another run. The part `upstream` compares two
//! original servers, which proves that the normalization of replies is sufficient.

use std::{env, time::Duration};

use anyhow::{Context, Result, ensure};
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, TestServer,
    differential::{DifferentialRun, goals, script_runner::ScriptRunner},
    run_scenario, scenario_size, tier,
};

#[tier(quick, upstream, endurance)]
fn both_servers_send_the_same_replies_and_events_in_the_same_order() {
    run_scenario("differential", 1, compare);
}

fn compare(scenario: &TestScenario) -> Result<()> {
    let seed = number("DIFFERENTIAL_SEED")?.unwrap_or(1);
    let episodes: u64 = scenario_size("DIFFERENTIAL_EPISODES", 20, 60)?.try_into()?;
    let original = start(scenario, ServerProduct::Zookeeper)?;
    let subject = start(scenario, ServerProduct::under_test())?;
    let sides = (
        ScriptRunner::new("original", original.port())?,
        ScriptRunner::new("subject", subject.port())?,
    );
    let run = DifferentialRun::new(sides.0, sides.1);
    let timeout = Duration::from_secs(420 + 2 * episodes);
    let outcome = run.run(seed, &goals::all(), u32::try_from(episodes)?, timeout)?;
    eprintln!("seed {seed}: {outcome}");
    ensure!(outcome.missing_goals.is_empty(), "the coverage is incomplete");
    ensure!(outcome.differences.is_empty(), "the servers differ, see above");
    Ok(())
}

fn start(scenario: &TestScenario, product: ServerProduct) -> Result<TestServer> {
    let setup = ServerSetup::new(product)
        .tick(Duration::from_secs(1))
        .setting(ServerProduct::Zookeeper, "forceSync", "no")
        .setting(
            ServerProduct::Zookeeper,
            "DigestAuthenticationProvider.superDigest",
            SUPER,
        )
        .setting(ServerProduct::Orana, "super-digest", SUPER);
    scenario.start_server(setup)
}

/// `super:test`.
const SUPER: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

fn number(variable: &str) -> Result<Option<u64>> {
    match env::var(variable) {
        Ok(text) => Ok(Some(text.parse().with_context(|| format!("{variable} is `{text}`"))?)),
        Err(_) => Ok(None),
    }
}
