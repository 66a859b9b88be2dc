//! Real clients of different registries share one Orana. `MEMBERS` is the size of the cluster (default: 3).

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::interop::dubbo::{self, DubboApplication, DubboRelease, SERVICE};
use orana_tests::interop::nacos_sdk::{GO, JAVA_1, JAVA_2, JAVA_3, NODE, NacosSdk, PYTHON, PYTHON_HTTP};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{
    InteropProcess, InteropProgram, JavaProgram, NodeProgram, PythonProgram, TestScenario, TreeClient, run_scenario,
    tier,
};

const TIMEOUT: Duration = Duration::from_secs(90);

#[tier(interop)]
fn dubbo_and_spring_instances_with_one_name_do_not_mix() {
    with_cluster("kinds", 4, |scenario, cluster| {
        let registry = cluster.registry("zookeeper", |ports| ports.zookeeper);
        let dubbo = DubboApplication::new(scenario, DubboRelease::Java33, registry)
            .argument("mode=instance")
            .argument("rate=200");
        let provider = dubbo.start_provider("shop")?;
        let _web_port = start_spring(scenario, cluster, "eurekaclient", "shop")?;
        let _provider = provider.ready()?;
        let consumer = dubbo.start_consumer("dubbo-consumer")?;
        let mut spring = start_spring(scenario, cluster, "eurekaclient", "spring-consumer")?;
        let mut consumer = consumer.ready()?;
        let calls = spring.request("CALL shop 1000", "CALLED", TIMEOUT)?;
        ensure!(calls.ends_with("1000"), "successful calls of Spring: {calls}");
        let mut calls = 0;
        eventually(TIMEOUT, || {
            calls += consumer.count()?.ok;
            ensure!(calls >= 1000);
            Ok(())
        })?;
        eprintln!("    Spring: 1000 calls; Dubbo: {}", consumer.ensure_no_failures()?);
        Ok(())
    });
}

#[tier(interop)]
fn dubbo_instances_of_nacos_and_of_zookeeper_serve_the_consumers_of_both() {
    with_cluster("application-instances", 4, |scenario, cluster| {
        let applications = [
            ("zookeeper", cluster.registry("zookeeper", |ports| ports.zookeeper)),
            ("nacos", cluster.registry("nacos", |ports| ports.nacos)),
        ]
        .map(|(name, registry)| {
            (
                name,
                DubboApplication::new(scenario, DubboRelease::Java33, registry).argument("mode=instance"),
            )
        });
        let mut providers = Vec::new();
        for (name, application) in &applications {
            providers.push(application.start_provider(&format!("shop-of-{name}"))?.ready()?);
        }
        let tree = TreeClient::new(cluster.members.server(0).address())?;
        ensure!(
            dubbo::registered_ports(&tree).unwrap_or_default().is_empty(),
            "an interface is registered"
        );
        let ports: Vec<u16> = providers.iter().map(|provider| provider.port).collect();
        for (name, application) in &applications {
            application
                .start_consumer(&format!("of-{name}"))?
                .ready()?
                .wait_answered_by(&ports)?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn a_provider_with_two_registries_stays_when_either_one_is_disabled() {
    with_cluster("registered-twice", 3, |scenario, cluster| {
        let registries = [
            cluster.registry("zookeeper", |ports| ports.zookeeper),
            cluster.registry("nacos", |ports| ports.nacos),
        ];
        let application =
            |registry: &str| DubboApplication::new(scenario, DubboRelease::Java33, registry).argument("mode=interface");
        let mut provider = application(&registries.join("|")).start_provider("shop")?.ready()?;
        let consumers = [
            application(&registries[0]).start_consumer("of-zookeeper")?,
            application(&registries[1]).start_consumer("of-nacos")?,
        ];
        let mut consumers: Vec<_> = consumers
            .into_iter()
            .map(|consumer| consumer.ready())
            .collect::<Result<_>>()?;
        let (ports, tree) = (cluster.ports[0], TreeClient::new(cluster.members.server(0).address())?);
        for (command, enabled) in [
            ("OFF zookeeper", &["nacos"][..]),
            // The newer registration is listed. The Nacos client registers again if a rebalancing moves it.
            ("ON zookeeper", &["zookeeper", "nacos"]),
            ("OFF nacos", &["zookeeper"]),
        ] {
            provider.peer.request(command, "SWITCHED", TIMEOUT)?;
            // Dubbo applies a new list within 5 s.
            sleep(Duration::from_secs(6));
            let listed = ports.http_list(&format!("%2Fdubbo%2F{SERVICE}%2Fproviders"))?;
            ensure!(
                listed.len() == 1 && enabled.iter().any(|name| listed[0]["registered_through"] == *name),
                "after {command}: {listed:?}"
            );
            ensure!(dubbo::registered_ports(&tree)? == [provider.port]);
            ensure!(ports.nacos_list(&format!("providers:{SERVICE}::"))?.len() == 1);
        }
        consumers
            .iter_mut()
            .try_for_each(|consumer| consumer.ensure_no_failures().map(drop))?;
        provider.peer.request("OFF zookeeper", "SWITCHED", TIMEOUT)?;
        dubbo::wait_registered(&tree, &[], Duration::from_secs(5)).map(drop)
    });
}

#[tier(releases)]
fn all_lines_of_dubbo_use_nacos_as_registry_config_center_and_metadata_report() {
    with_cluster("dubbo-on-nacos", 4, |scenario, cluster| {
        let releases = [DubboRelease::Java33, DubboRelease::Java27, DubboRelease::Go];
        let registry = cluster.registry("nacos", |ports| ports.nacos);
        let application = |release| DubboApplication::new(scenario, release, &registry).argument("mode=interface");
        let (mut providers, mut consumers) = (Vec::new(), Vec::new());
        for (number, release) in releases.into_iter().enumerate() {
            providers.push(
                application(release)
                    .start_provider(&format!("provider-{number}"))?
                    .ready()?,
            );
        }
        let ports: Vec<_> = providers.iter().map(|provider| provider.port).collect();
        for (number, release) in releases.into_iter().enumerate() {
            let mut consumer = application(release)
                .start_consumer(&format!("consumer-{number}"))?
                .ready()?;
            consumer.wait_answered_by(&ports).context(release)?;
            consumer.take_totals()?;
            consumers.push(consumer);
        }
        let tree = TreeClient::new(cluster.members.server(0).address())?;
        let definitions = tree.children(&format!("/dubbo/metadata/{SERVICE}/provider"))?;
        ensure!(definitions.len() >= 2, "service definitions: {definitions:?}");

        let route = |cluster: &mut ProtocolCluster, consumers: &mut [dubbo::ConsumerProcess], port| {
            let rule = format!(
                "configVersion: v3.0\nscope: service\nkey: {SERVICE}\nforce: true\nenabled: true\nruntime: true\n\
                 conditions: ['=> port = {port}']"
            );
            publish(cluster, "dubbo", &format!("{SERVICE}::.condition-router"), &rule)?;
            consumers
                .iter_mut()
                .try_for_each(|consumer| consumer.wait_answered_by(&[port]).map(drop))
        };
        route(cluster, &mut consumers, ports[0])?;
        kill_each_member(cluster, &[(&format!("%2Fdubbo%2F{SERVICE}%2Fproviders"), 3)])?;
        // After a reconnect, the Nacos client of dubbo-go (2.2.2) listens again only after five minutes.
        route(cluster, &mut consumers[..2], ports[1])?;
        consumers
            .iter_mut()
            .try_for_each(|consumer| consumer.ensure_no_failures().map(drop))
    });
}

#[tier(interop)]
fn no_instance_of_any_client_disappears_while_members_are_killed() {
    with_cluster("all-clients", 4, |scenario, cluster| {
        let nacos = cluster.addresses(|ports| ports.nacos);
        let programs: [&dyn InteropProgram; 7] = [&JAVA_1, &JAVA_2, &JAVA_3, &GO, &PYTHON, &PYTHON_HTTP, &NODE];
        let mut sdks = Vec::new();
        for (program, port) in programs.into_iter().zip(1..) {
            let mut sdk = NacosSdk::start(
                scenario,
                program,
                &format!("nacos-{port}"),
                &nacos,
                Some(("ann", "secret")),
            )?;
            sdk.register("shop", port, &[])?;
            sdk.subscribe("shop")?;
            sdks.push(sdk);
        }
        let urls = eureka_urls(cluster);
        let mut others = [
            scenario.start_program(
                &PythonProgram {
                    project: "eureka",
                    script: "application.py",
                },
                "python",
                &[&*urls, "1"],
            )?,
            scenario.start_program(
                &NodeProgram {
                    project: "eureka",
                    script: "application.js",
                },
                "node",
                &[&*urls, "2"],
            )?,
        ];
        others
            .iter_mut()
            .try_for_each(|peer| peer.wait_for("READY", TIMEOUT).map(drop))?;
        let mut spring = start_spring(scenario, cluster, "eurekaclient", "spring")?;
        let _older = start_spring(scenario, cluster, "eurekaclient2021", "spring")?;
        publish(cluster, "DEFAULT_GROUP", "alibaba.properties", "greeting=first")?;
        let mut alibaba = start_alibaba(scenario, &nacos)?;
        ensure!(
            alibaba
                .request("PROPERTY greeting", "VALUE", TIMEOUT)?
                .ends_with("first")
        );

        kill_each_member(
            cluster,
            &[("shop", 7), ("spring", 2), ("python", 1), ("node", 1), ("alibaba", 1)],
        )?;
        sdks[6].deregister("shop", 7)?;
        cluster.members.server(0).http_request(
            "POST",
            "/v1/instances",
            r#"{"service":"shop","address":"127.0.0.1:8","ttl":"1h"}"#,
        )?;
        sdks.iter_mut()
            .try_for_each(|sdk| sdk.wait_for_ports("shop", &[1, 2, 3, 4, 5, 6, 8]))?;
        publish(cluster, "DEFAULT_GROUP", "alibaba.properties", "greeting=second")?;
        eventually(TIMEOUT, || {
            ensure!(
                alibaba
                    .request("PROPERTY greeting", "VALUE", TIMEOUT)?
                    .ends_with("second")
            );
            Ok(())
        })?;
        ensure!(spring.request("CALL alibaba 100", "CALLED", TIMEOUT)?.ends_with("100"));
        ensure!(alibaba.request("CALL spring 100", "CALLED", TIMEOUT)?.ends_with("100"));
        Ok(())
    });
}

fn with_cluster(name: &str, jvms: usize, test: fn(&TestScenario, &mut ProtocolCluster) -> Result<()>) {
    run_scenario(name, jvms, |scenario| {
        let members = std::env::var("MEMBERS").map_or(Ok(3), |text| text.parse())?;
        // Otherwise instances would stay although their clients do not return.
        test(
            scenario,
            &mut ProtocolCluster::start(scenario, members, &[("mass-expiry-hold", "0s")])?,
        )
    });
}

/// Kills and restarts each member, and waits for longer than any lease. The running members must list the
/// given number of instances all the time.
fn kill_each_member(cluster: &mut ProtocolCluster, services: &[(&str, usize)]) -> Result<()> {
    let observe = |cluster: &ProtocolCluster, seconds| {
        let end = Instant::now() + Duration::from_secs(seconds);
        while Instant::now() < end {
            for member in cluster.members.running() {
                for (service, count) in services {
                    let list = cluster.ports[member].http_list(service)?;
                    ensure!(list.len() == *count, "member {member} lists for `{service}`: {list:?}");
                }
            }
            sleep(Duration::from_millis(200));
        }
        Ok(())
    };
    eventually(TIMEOUT, || observe(cluster, 1))?;
    for member in 0..cluster.ports.len() {
        cluster.members.kill(&[member])?;
        observe(cluster, 4)?;
        cluster.members.restart(&[member])?;
    }
    observe(cluster, 33)
}

fn publish(cluster: &ProtocolCluster, group: &str, key: &str, text: &str) -> Result<()> {
    let form = format!(
        "group={group}&dataId={key}&content={}",
        orana_core::percent::encode(text)
    );
    ensure!(
        http::request(
            cluster.ports[0].nacos,
            "POST",
            "/nacos/v1/cs/configs",
            http::FORM,
            &form
        )?
        .0 == 200
    );
    Ok(())
}

fn eureka_urls(cluster: &ProtocolCluster) -> String {
    format!(
        "http://{}/eureka/",
        cluster.addresses(|ports| ports.eureka).replace(',', "/eureka/,http://")
    )
}

fn start_spring(
    scenario: &TestScenario,
    cluster: &ProtocolCluster,
    project: &'static str,
    name: &str,
) -> Result<InteropProcess> {
    let program = JavaProgram {
        project,
        main: "org.orana.interop.EurekaApplication",
        with_sources_of: &["eurekaclient"],
    };
    let settings = [
        &format!("eureka.client.service-url.defaultZone={}", eureka_urls(cluster)),
        "eureka.instance.hostname=127.0.0.1",
        "eureka.instance.lease-renewal-interval-in-seconds=2",
        "eureka.instance.lease-expiration-duration-in-seconds=10",
        "eureka.client.registry-fetch-interval-seconds=1",
        "serve=true",
    ];
    start_boot(scenario, &program, name, &settings)
}

fn start_alibaba(scenario: &TestScenario, nacos: &str) -> Result<InteropProcess> {
    let program = JavaProgram {
        project: "alibaba",
        main: "org.orana.interop.AlibabaApplication",
        with_sources_of: &[],
    };
    let settings = [
        &format!("spring.cloud.nacos.server-addr={nacos}"),
        "spring.cloud.nacos.discovery.ip=127.0.0.1",
        "spring.config.import=nacos:alibaba.properties",
        "server.address=127.0.0.1",
    ];
    start_boot(scenario, &program, "alibaba", &settings)
}

fn start_boot(scenario: &TestScenario, program: &JavaProgram, name: &str, settings: &[&str]) -> Result<InteropProcess> {
    let port = scenario.reserve_port()?;
    let mut arguments = vec![
        format!("--server.port={port}"),
        format!("--spring.application.name={name}"),
    ];
    arguments.extend(settings.iter().map(|setting| format!("--{setting}")));
    let mut peer = scenario.start_program(program, &format!("{name}-{port}"), &arguments)?;
    peer.wait_for("READY", TIMEOUT)?;
    Ok(peer)
}
