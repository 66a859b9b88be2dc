//! The unmodified Python client kazoo: its own test suite, and our scenarios for features that the
//! suite does not cover (`tests/interop/python/kazoo`).

use std::time::Duration;

use orana_tests::interop::interop_suite::InteropSuite;
use orana_tests::{PythonProgram, ServerProduct, ServerSetup, run_scenario, tier};

#[tier(endurance, upstream)]
fn the_test_suite_of_kazoo_passes() {
    run_script("suite.py", "kazoo-suite", 238);
}

#[tier(quick, upstream)]
fn kazoo_recipes_work_with_lost_connections_and_sessions() {
    run_script("recipes.py", "kazoo-recipes", 20);
}

fn run_script(script: &'static str, name: &str, scenarios: usize) {
    let program = PythonProgram {
        project: "kazoo",
        script,
    };
    let stage = InteropSuite {
        program: &program,
        scenarios,
        timeout: Duration::from_secs(240),
    };
    run_scenario(name, 0, |scenario| {
        stage.run(scenario, ServerSetup::new(ServerProduct::under_test()))
    });
}
