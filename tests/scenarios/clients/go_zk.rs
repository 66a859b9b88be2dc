//! The unmodified Go client `github.com/go-zookeeper/zk`: requests, watches, lock and four-letter
//! words, with lost connections, an expired session and a killed server. The scenarios are in
//! `tests/interop/go/zk`.

use std::time::Duration;

use orana_tests::interop::interop_suite::InteropSuite;
use orana_tests::{GoProgram, ServerProduct, ServerSetup, run_scenario, tier};

#[tier(quick, upstream)]
fn the_go_client_works() {
    let stage = InteropSuite {
        program: &GoProgram { project: "zk" },
        scenarios: 13,
        timeout: Duration::from_secs(120),
    };
    run_scenario("go-zk", 0, |scenario| {
        stage.run(scenario, ServerSetup::new(ServerProduct::under_test()))
    });
}
