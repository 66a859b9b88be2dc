//! Original clients of Nacos use `orana server`. They see each other, and the clients of other protocols.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::interop::{
    dubbo::{DubboApplication, DubboRelease},
    nacos_sdk::{GO, JAVA_1, JAVA_2, JAVA_3, NacosSdk, PYTHON, PYTHON_HTTP},
    program::InteropProgram,
};
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, TestServer, TreeClient, run_scenario, scenario::eventually, tier,
};

/// Clients derive the gRPC port from the HTTP port.
const GRPC_PORT_OFFSET: u16 = 1000;

/// An instance that is unhealthy after 3 s without a beat and removed after 6 s.
const FAST_BEATS: [(&str, &str); 3] = [
    ("preserved.heart.beat.interval", "1000"),
    ("preserved.heart.beat.timeout", "3000"),
    ("preserved.ip.delete.timeout", "6000"),
];

#[tier(quick)]
fn clients_of_all_versions_see_each_other() {
    run_scenario("nacos-clients", 2, |scenario| {
        let (mut server, address) = start_server(scenario)?;
        let mut java1 = NacosSdk::start(scenario, &JAVA_1, "java1", &address, None)?;
        let mut java3 = NacosSdk::start(scenario, &JAVA_3, "java3", &address, None)?;
        let mut python = NacosSdk::start(scenario, &PYTHON_HTTP, "python", &address, None)?;
        let [by_java1, by_java3, by_python] = [
            scenario.reserve_port()?,
            scenario.reserve_port()?,
            scenario.reserve_port()?,
        ];
        for sdk in [&mut java1, &mut java3, &mut python] {
            sdk.subscribe("shop")?;
        }
        let start = Instant::now();
        java1.register("shop", by_java1, &FAST_BEATS)?;
        java3.register("shop", by_java3, &[("zone", "a")])?;
        python.register("shop", by_python, &FAST_BEATS)?;
        let all = [by_java1, by_java3, by_python];
        for sdk in [&mut java1, &mut java3, &mut python] {
            sdk.wait_for_ports("shop", &all)?;
            eprintln!(
                "    {} has all instances after {:.1?}",
                sdk.peer().name(),
                start.elapsed()
            );
            let zone = sdk.metadata("shop", by_java3, "zone")?;
            ensure!(zone == "a", "{}: the metadata are `{zone}`", sdk.peer().name());
        }
        let tree = TreeClient::new(server.address())?;
        let nodes = tree.children("/services/shop")?;
        ensure!(nodes.len() == 3, "ZooKeeper clients see {nodes:?}");

        // The instances outlast the server.
        server.kill()?;
        server.restart()?;
        let after_restart = python.selected_ports("shop")?;
        ensure!(
            after_restart.len() == 3,
            "after a restart there are only {after_restart:?}"
        );

        // A client that dies is unhealthy first. A client that deregisters is gone at once.
        let start = Instant::now();
        java1.peer().process().kill()?;
        python.wait_for_ports("shop", &[by_java3, by_python])?;
        eprintln!("    the killed client is unhealthy after {:.1?}", start.elapsed());
        eventually(Duration::from_secs(15), || {
            let nodes = tree.children("/services/shop")?;
            ensure!(nodes.len() == 2, "the killed client is still there: {nodes:?}");
            Ok(())
        })?;
        eprintln!("    and removed after {:.1?}", start.elapsed());
        python.deregister("shop", by_python)?;
        java3.wait_for_ports("shop", &[by_java3])
    });
}

#[tier(interop)]
fn each_grpc_client_reads_large_lists_in_the_encoding_that_it_accepts() {
    const METADATA_BYTES: usize = 30_000;
    run_scenario("nacos-compression", 2, |scenario| {
        let (server, address) = start_server(scenario)?;
        let http_port = server.admin().port();
        let pushed_bytes = || -> Result<usize> {
            let (_, metrics) = http::request(http_port, "GET", "/metrics", "", "")?;
            let value = metrics
                .lines()
                .find_map(|line| line.strip_prefix("orana_nacos_pushed_bytes_total "));
            Ok(value.context("no metric for pushed bytes")?.parse()?)
        };
        let java32 = orana_tests::JavaProgram {
            project: "nacos32",
            ..JAVA_3
        };
        let programs: [(&str, &dyn InteropProgram, bool); 5] = [
            ("java2", &JAVA_2, true),
            ("java3", &JAVA_3, true),
            ("java32", &java32, true),
            ("go", &GO, false),
            ("python", &PYTHON, true),
        ];
        let routes = "r".repeat(METADATA_BYTES);
        for (name, program, accepts_gzip) in programs {
            let register = |port: u16| {
                let instance = format!("serviceName={name}&ip=127.0.0.1&port={port}&metadata=routes%3D{routes}");
                let (status, body) =
                    http::request(http_port, "POST", &format!("/nacos/v1/ns/instance?{instance}"), "", "")?;
                ensure!(status == 200, "{body}");
                Ok(())
            };
            let mut sdk = NacosSdk::start(scenario, program, name, &address, None)?;
            register(1)?;
            let before = pushed_bytes()?;
            sdk.subscribe(name)?;
            ensure!(sdk.selected_ports(name)? == [1], "{name} cannot read the response");

            register(2)?;

            sdk.wait_for_ports(name, &[1, 2])?;
            ensure!(
                sdk.metadata(name, 2, "routes")? == routes,
                "{name} cannot read the push"
            );
            let bytes = pushed_bytes()? - before;
            ensure!((bytes < METADATA_BYTES) == accepts_gzip, "{name} has got {bytes} bytes");
            sdk.peer().process().kill()?;
        }
        Ok(())
    });
}

#[tier(releases)]
fn dubbo_applications_meet_across_registries() {
    run_scenario("nacos-and-zookeeper", 4, |scenario| {
        let (server, address) = start_server(scenario)?;
        let registries = [
            format!("nacos://{address}"),
            format!("zookeeper://{}", server.address()),
        ];
        let applications = registries.map(|registry| DubboApplication::new(scenario, DubboRelease::Java33, registry));
        let providers: Vec<_> = applications
            .iter()
            .zip(["nacos-provider", "zookeeper-provider"])
            .map(|(application, name)| application.start_provider(name))
            .collect::<Result<_>>()?;
        let consumers: Vec<_> = applications
            .iter()
            .zip(["nacos-consumer", "zookeeper-consumer"])
            .map(|(application, name)| application.start_consumer(name))
            .collect::<Result<_>>()?;
        let providers: Vec<_> = providers
            .into_iter()
            .map(|starting| starting.ready())
            .collect::<Result<_>>()?;
        let ports: Vec<u16> = providers.iter().map(|provider| provider.port).collect();
        for consumer in consumers {
            let mut consumer = consumer.ready()?;
            let name = consumer.peer.name().to_owned();
            consumer.wait_answered_by(&ports).with_context(|| name)?;
        }
        Ok(())
    });
}

/// Starts Orana and returns its address for Nacos clients.
fn start_server(scenario: &TestScenario) -> Result<(TestServer, String)> {
    let address = format!("127.0.0.1:{}", scenario.reserve_port_pair(GRPC_PORT_OFFSET)?);
    let setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "nacos", &address);
    Ok((scenario.start_server(setup)?, address))
}
