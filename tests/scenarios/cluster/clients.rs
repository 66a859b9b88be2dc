//! The recipes of Curator and kazoo's own test suite with a cluster of three. The connect strings name all
//! members, so the clients are connected to different ones.

use std::time::Duration;

use orana_tests::interop::{interop_suite::InteropSuite, program::InteropProgram};
use orana_tests::{JavaProgram, PythonProgram, ServerProduct, TestCluster, run_scenario, tier};

const TICK: Duration = Duration::from_secs(2);

#[tier(interop, upstream)]
fn every_curator_recipe_works_with_three_members() {
    let program = JavaProgram {
        project: "curator5",
        main: "orana.curator5.Main",
        with_sources_of: &["stage"],
    };
    run_suite("cluster-curator", &program, 35, 1);
}

#[tier(endurance, upstream)]
fn the_test_suite_of_kazoo_passes_with_three_members() {
    run_suite("cluster-kazoo-suite", &kazoo("suite.py"), 239, 0);
}

#[tier(interop, upstream)]
fn kazoo_recipes_work_with_three_members() {
    run_suite("cluster-kazoo-recipes", &kazoo("recipes.py"), 20, 0);
}

fn kazoo(script: &'static str) -> PythonProgram {
    PythonProgram {
        project: "kazoo",
        script,
    }
}

fn run_suite(name: &str, program: &dyn InteropProgram, scenarios: usize, jvms: usize) {
    let suite = InteropSuite {
        program,
        scenarios,
        timeout: Duration::from_secs(480),
    };
    run_scenario(name, jvms, |scenario| {
        let product = ServerProduct::under_test();
        suite.run_with(scenario, TestCluster::start(scenario, product, 3, TICK)?)
    });
}
