//! The unmodified Go client `github.com/go-zookeeper/zk`: requests, watches, lock and four-letter
//! words, with lost connections, an expired session and a killed server. The scenarios are in
//! `tests/peers/go/zk`.

use std::time::Duration;

use orana_tests::{GoProgram, ServerProduct, ServerSetup, peer_suite::PeerSuite, run_scenario, tier};

#[tier(quick, originals)]
fn the_go_client_works() {
    let stage = PeerSuite {
        program: &GoProgram { project: "zk" },
        scenarios: 13,
        timeout: Duration::from_secs(120),
    };
    run_scenario("go-zk", 0, |scenario| {
        stage.run(scenario, ServerSetup::new(ServerProduct::under_test()))
    });
}
