//! Curator 5, the version that Dubbo 3.3 depends on. Each recipe must work, also when a connection or
//! session is lost and when the server is killed. The scenarios are in `tests/peers/java/curator5`.

use std::time::Duration;

use orana_tests::{JavaProgram, ServerProduct, ServerSetup, peer_suite::PeerSuite, run_scenario, tier};

#[tier(quick, originals)]
fn every_curator_recipe_works_during_failures() {
    let program = JavaProgram {
        project: "curator5",
        main: "orana.curator5.Main",
        with_sources_of: &["stage"],
    };
    let stage = PeerSuite {
        program: &program,
        scenarios: 35,
        timeout: Duration::from_secs(240),
    };
    run_scenario("curator", 1, |scenario| {
        stage.run(scenario, ServerSetup::new(ServerProduct::under_test()))
    });
}
