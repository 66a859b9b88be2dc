//! The unmodified ZooKeeper clients for Java, 3.8 and 3.9: every method, watches, sessions, and a
//! restart of the server. The scenarios are in `tests/interop/java/zkclient` (both versions) and
//! `tests/interop/java/zk39`.

use std::time::Duration;

use orana_tests::interop::interop_suite::InteropSuite;
use orana_tests::{JavaProgram, ServerProduct, ServerSetup, run_scenario, tier};

const COMMON_SCENARIOS: usize = 51;
const SCENARIOS_SINCE_3_9: usize = 5;

#[tier(interop, upstream)]
fn every_method_of_the_3_8_client_works() {
    run_scenarios("zk38", "orana.zk38.Main", COMMON_SCENARIOS);
}

#[tier(quick, upstream)]
fn every_method_of_the_3_9_client_works() {
    run_scenarios("zk39", "orana.zk39.Main", COMMON_SCENARIOS + SCENARIOS_SINCE_3_9);
}

fn run_scenarios(project: &'static str, main: &'static str, scenarios: usize) {
    let program = JavaProgram {
        project,
        main,
        with_sources_of: &["stage", "zkclient"],
    };
    let stage = InteropSuite {
        program: &program,
        scenarios,
        timeout: Duration::from_secs(240),
    };
    run_scenario(project, 1, |scenario| {
        stage.run(scenario, ServerSetup::new(ServerProduct::under_test()))
    });
}
