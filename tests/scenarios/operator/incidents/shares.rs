//! The shares of calls that Orana shows, compared with the calls of real consumers.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::traffic::{GetTraffic, ServiceTraffic};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::protocol_clients::ProtocolClients;
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, SERVICE};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{JavaProgram, run_scenario, tier};

use super::{TIMEOUT, problems};

const SPRING: JavaProgram = JavaProgram {
    project: "springcalls",
    main: "org.orana.interop.SpringCalls",
    with_sources_of: &[],
};
const SAMPLE_TIME: Duration = Duration::from_secs(4);
const MIN_CALLS: u64 = 60;
/// All consumers here take turns, so only the ends of a sample deviate.
const TOLERANCE: f64 = 0.04;

/// Waits until the provider at `port` is shown with a small share, and returns that.
fn small_share(operator: &ProtocolClients, service: &str, port: u16) -> Result<(f64, ServiceTraffic)> {
    let query = GetTraffic {
        id: service.to_owned(),
        ..GetTraffic::default()
    };
    eventually(TIMEOUT, || {
        let traffic = operator.operate(&query)?;
        let mut shares = traffic.shares.iter();
        let shown = shares.find(|one| one.address == format!("127.0.0.1:{port}"));
        let share = shown.context("the provider is not listed")?.share;
        ensure!(share > 0.0 && share < 0.2, "{traffic:?}");
        Ok((share, traffic))
    })
}

fn wait_for_share(consumer: &mut ConsumerProcess, port: u16, expected: f64) -> Result<()> {
    eventually(TIMEOUT, || {
        let calls = consumer.count_for(SAMPLE_TIME)?;
        let share = calls.by.get(&port).copied().unwrap_or(0) as f64 / calls.ok as f64;
        ensure!(
            calls.ok >= MIN_CALLS && (share - expected).abs() <= TOLERANCE,
            "{}: expected a share of {expected:.2} for {port}: {calls}",
            consumer.peer.name()
        );
        Ok(())
    })
}

#[tier(interop)]
fn spring_follows_the_shown_shares_only_under_the_shown_condition() {
    run_scenario("shares-spring", 5, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("dev", "true")])?;
        let (ports, operator) = (cluster.ports[0], ProtocolClients::new(cluster.ports[0])?);
        let through = |registry: String| {
            DubboApplication::from_program(scenario, &SPRING, registry)
                .argument("spring.cloud.loadbalancer.cache.ttl=1s")
                .argument("eureka.client.registry-fetch-interval-seconds=1")
        };
        let nacos = through(cluster.registry("nacos", |ports| ports.nacos));
        let eureka = through(cluster.registry("eureka", |ports| ports.eureka));
        let shop = nacos.clone().argument("name=shop");
        let (heavy, light) = (shop.start_provider("heavy")?, shop.start_provider("light")?);
        let (_heavy, light) = (heavy.ready()?, light.ready()?);
        let weighted = "spring.cloud.loadbalancer.configurations=weighted";
        let default = nacos.start_consumer("default")?;
        let weighted = [
            nacos.argument(weighted).start_consumer("weighted-nacos")?,
            eureka.argument(weighted).start_consumer("weighted-eureka")?,
        ];

        AdminClient::new(ports.http).command(&format!("instance update shop 127.0.0.1:{} --weight 0.1", light.port))?;
        let (share, traffic) = small_share(&operator, "shop", light.port)?;
        ensure!(traffic.share_conditions.len() == 1, "{traffic:?}");
        let mut running = Vec::new();
        for consumer in weighted {
            let mut consumer = consumer.ready()?;
            wait_for_share(&mut consumer, light.port, share)?;
            running.push(consumer);
        }
        let mut default = default.ready()?;
        wait_for_share(&mut default, light.port, 0.5)?;
        let found = problems(&operator)?;
        ensure!(found.is_empty(), "a healthy system has problems: {found:?}");
        Ok(())
    });
}

#[tier(interop)]
fn dubbo_follows_the_shown_shares_and_a_deployment_is_no_problem() {
    run_scenario("shares-dubbo", 5, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("dev", "true")])?;
        let operator = ProtocolClients::new(cluster.ports[0])?;
        let through =
            |release| DubboApplication::new(scenario, release, cluster.registry("nacos", |ports| ports.nacos));
        let shop = through(DubboRelease::Java33).argument("name=shop").argument("mode=all");
        let heavy = shop.start_provider("heavy")?;
        let light = shop
            .clone()
            .argument("dubbo.provider.weight=10")
            .start_provider("light")?;
        let (mut heavy, light) = (heavy.ready()?, light.ready()?);
        let current = through(DubboRelease::Java33).start_consumer("current")?;
        let old = through(DubboRelease::Java27).start_consumer("old")?;
        let mut consumers = [current.ready()?, old.ready()?];

        let (share, _) = small_share(&operator, &format!("{SERVICE}::"), light.port)?;
        for consumer in &mut consumers {
            wait_for_share(consumer, light.port, share)?;
        }

        let ensure_no_problem = || {
            let found = problems(&operator)?;
            ensure!(found.is_empty(), "a healthy system has problems: {found:?}");
            Ok(())
        };
        let successor = shop.start_provider("successor")?.ready()?;
        ensure_no_problem()?;
        heavy.peer.stop(TIMEOUT)?;
        ensure_no_problem()?;
        for consumer in &mut consumers {
            consumer.wait_answered_by(&[light.port, successor.port])?;
        }
        ensure_no_problem()
    });
}
