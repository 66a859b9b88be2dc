//! Random operations through all protocol adapters and the API. After each one, the lists of all protocols, the counts
//! of the API and the histories must equal a simple model, at every member.
//!
//! ```text
//!  generator.rs ─▶ Operation ─┬─▶ driver.rs ─▶ server ─▶ views.rs
//!                             └─▶ model.rs ────────────▶ views.rs
//! ```
//!
//! `SEED` repeats a run, and `STEPS` is its length.

mod driver;
mod generator;
mod model;
mod names;
mod views;

use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result};
use orana_tests::differential::rng::SeededRng;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, run_scenario, scenario_size, tier};

use self::driver::OperationDriver;
use self::generator::OperationGenerator;
use self::model::Model;
use self::views::MemberViews;

/// Leases must expire, and followers must apply the log.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(12);
/// Clients leave in crowds here, and the test sends no pings while a member restarts.
const SETTINGS: [(&str, &str); 2] = [("mass-expiry-hold", "0s"), ("max-session-timeout", "120s")];

#[tier(basic)]
fn all_views_agree_after_each_operation() {
    run_scenario("agreement", 0, |scenario| {
        run(scenario, 1, scenario_size("SEED", 1, 1)?)
    });
}

#[tier(kills)]
fn all_views_of_three_members_agree_although_members_are_killed() {
    run_scenario("agreement-cluster", 0, |scenario| {
        let new_seed = SystemTime::UNIX_EPOCH.elapsed()?.as_secs() as usize;
        run(scenario, 3, scenario_size("SEED", 1, new_seed)?)
    });
}

fn run(scenario: &TestScenario, members: usize, seed: usize) -> Result<()> {
    let mut driver = OperationDriver::new(ProtocolCluster::start(scenario, members, &SETTINGS)?)?;
    // Operators cannot write to a namespace that nobody has created or used.
    driver.members[0].http("POST /v1/namespaces?id=dev", "")?;
    let mut generator = OperationGenerator {
        rng: SeededRng::new(seed as u64),
        members,
    };
    let mut model = Model::default();
    for step in 1..=scenario_size("STEPS", 200, 2000)? {
        let now = Instant::now();
        let operation = generator.next(&model, step, now);
        eprintln!("{step}: {operation:?}");
        let place = || format!("SEED={seed}, step {step}: {operation:?}");
        driver.perform(operation, &model).with_context(place)?;
        model.apply(operation, now);
        for member in &driver.members {
            eventually(AGREEMENT_TIMEOUT, || MemberViews::check(member, &model)).with_context(place)?;
        }
    }
    Ok(())
}
