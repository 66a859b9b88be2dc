//! Both directions with Spring Cloud 2025.0, through each of its three discovery clients.

use std::time::Duration;

use anyhow::{Context, ensure};
use orana::Application;
use orana_tests::interop::dubbo::DubboApplication;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{JavaProgram, TestScenario, run_scenario, tier};
use tokio::runtime::Runtime;

use super::shop::{AxumShop, ensure_shares, registry, wait_for_ports};

const SPRING: JavaProgram = JavaProgram {
    project: "springcalls",
    main: "org.orana.interop.SpringCalls",
    with_sources_of: &[],
};

/// Spring's own intervals would make each step take minutes.
const SHORT_INTERVALS: [&str; 2] = [
    "spring.cloud.loadbalancer.cache.ttl=1s",
    "eureka.client.registry-fetch-interval-seconds=1",
];
/// Many times the sum of these intervals.
const DRAIN_TIME: Duration = Duration::from_secs(15);

/// Enough for a random choice to come near the weights.
const COUNTED_CALLS: u64 = 300;

#[tier(interop)]
fn spring_calls_axum_through_nacos() {
    spring_calls_axum("nacos", "spring.cloud.loadbalancer.nacos.enabled=true");
}

#[tier(interop)]
fn spring_calls_axum_through_eureka() {
    spring_calls_axum("eureka", "spring.cloud.loadbalancer.configurations=weighted");
}

#[tier(interop)]
fn spring_calls_axum_through_zookeeper() {
    spring_calls_axum("zookeeper", "shop.weighted=true");
}

#[tier(interop)]
fn rust_calls_spring_through_nacos() {
    rust_calls_spring(
        "nacos",
        "spring.cloud.nacos.discovery.weight",
        "spring.cloud.nacos.discovery.cluster-name",
    );
}

#[tier(interop)]
fn rust_calls_spring_through_eureka() {
    rust_calls_spring(
        "eureka",
        "eureka.instance.metadata-map.weight",
        "eureka.instance.metadata-map.zone",
    );
}

#[tier(interop)]
fn rust_calls_spring_through_zookeeper() {
    rust_calls_spring(
        "zookeeper",
        "spring.cloud.zookeeper.discovery.metadata.weight",
        "spring.cloud.zookeeper.discovery.metadata.zone",
    );
}

fn spring<'s>(scenario: &'s TestScenario, ports: ProtocolPorts, scheme: &str) -> DubboApplication<'s> {
    let application = DubboApplication::from_program(scenario, &SPRING, registry(ports, scheme));
    SHORT_INTERVALS
        .into_iter()
        .fold(application, DubboApplication::argument)
}

/// One instance registers as Spring would, and one through `orana://`. The caller has no retries.
fn spring_calls_axum(scheme: &str, use_weights: &str) {
    run_scenario(&format!("spring-calls-axum-{scheme}"), 1, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let runtime = Runtime::new()?;
        let native = Application::new("shop").registry(&registry(ports, scheme))?;
        let mut heavy = AxumShop::start(&runtime, &native, |server| server.weight(6.0).drain_time(DRAIN_TIME))?;
        let over_http = Application::new("shop").registry(&registry(ports, "orana"))?;
        let light = AxumShop::start(&runtime, &over_http, |server| server.weight(2.0))?;

        let caller = spring(scenario, ports, scheme).argument(use_weights);
        let mut caller = caller.start_consumer("caller")?.ready()?;
        caller.wait_answered_by(&[light.port, heavy.port])?;
        caller.ensure_no_failures()?;
        let mut counted = 0;
        while counted < COUNTED_CALLS {
            std::thread::sleep(Duration::from_millis(500));
            let calls = caller.count()?;
            counted += calls.ok + calls.failed;
        }
        let calls = caller.ensure_no_failures()?;
        let percent = 100 * calls.by.get(&heavy.port).unwrap_or(&0) / calls.ok;
        ensure!(percent.abs_diff(75) <= 10, "{} is the heavy one: {calls}", heavy.port);

        heavy.begin_stop();
        heavy.wait_for_end(&runtime)??;
        caller.wait_answered_by(&[light.port])?;
        caller.ensure_no_failures().map(drop)
    });
}

fn rust_calls_spring(scheme: &str, weight_property: &str, zone_property: &str) {
    run_scenario(&format!("rust-calls-spring-{scheme}"), 2, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let provider = spring(scenario, ports, scheme).argument("name=shop");
        let provider = provider.argument(format!("{zone_property}=east"));
        let light = provider.start_provider("light")?.ready()?;
        let weighted = provider.argument(format!("{weight_property}=3"));
        let heavy = weighted.start_provider("heavy")?.ready()?;

        let runtime = Runtime::new()?;
        for reader in [scheme, "orana"] {
            let app = Application::new("web").registry(&registry(ports, reader))?;
            let shop = runtime.block_on(app.instances("shop"))?;
            wait_for_ports(&shop, &[light.port, heavy.port]).context(reader.to_owned())?;
            ensure!(shop.choose()?.zone() == Some("east"), "{reader}: {shop:?}");
            ensure_shares(&runtime, &shop, &[(light.port, 25), (heavy.port, 75)]).context(reader.to_owned())?;
        }
        Ok(())
    });
}
