//! The newest release of Dubbo Java, with auth on. The other scenarios run 3.3.6.

use orana_tests::clients::admin_client::{AdminClient, PASSWORD, USER};
use orana_tests::interop::dubbo::DubboApplication;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{JavaProgram, run_scenario, tier};

const DUBBO_337: JavaProgram = JavaProgram {
    project: "dubbo337",
    main: "org.orana.interop.DubboApplication",
    with_sources_of: &["dubbo33"],
};

#[tier(interop)]
fn a_consumer_calls_providers_that_register_through_zookeeper_and_nacos() {
    for mode in ["interface", "instance"] {
        run_scenario(&format!("dubbo337-{mode}"), 3, |scenario| {
            let mut cluster = ProtocolCluster::start(scenario, 1, &[("anonymous", "none")])?;
            AdminClient::set_up_with_user(cluster.members.server(0))?;
            let ports = cluster.ports[0];
            let zookeeper = format!("zookeeper://{USER}:{PASSWORD}@127.0.0.1:{}", ports.zookeeper);
            let nacos = format!("nacos://127.0.0.1:{}?username={USER}&password={PASSWORD}", ports.nacos);
            // Each protocol serves the consumer in one of the modes.
            let registries = if mode == "interface" {
                [zookeeper, nacos]
            } else {
                [nacos, zookeeper]
            };
            let [own, other] = registries.map(|registry| {
                DubboApplication::from_program(scenario, &DUBBO_337, registry).argument(format!("mode={mode}"))
            });

            let first = own.start_provider("first")?.ready()?;
            let mut consumer = own.start_consumer("consumer")?.ready()?;
            let second = other.start_provider("second")?.ready()?;
            consumer.wait_answered_by(&[first.port, second.port]).map(drop)
        });
    }
}
