//! Spring Cloud Gateway, with a route to `lb://shop` and with the routes that its locator makes for all services.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::{JavaProgram, run_scenario, tier};
use serde_json::Value;

use super::MAX_WAIT;
use super::background_instances::{BackgroundInstances, Protocol};
use super::spring::{DiscoveryClient, SpringApplication};

const GATEWAY: JavaProgram = JavaProgram {
    project: "gateway",
    main: "org.orana.interop.GatewayApplication",
    with_sources_of: &[],
};
const GATEWAY_2026: JavaProgram = JavaProgram {
    project: "gateway2026",
    with_sources_of: &["gateway"],
    ..GATEWAY
};
const SETTINGS: [&str; 6] = [
    "spring.cloud.gateway.server.webflux.routes[0].id=store",
    "spring.cloud.gateway.server.webflux.routes[0].uri=lb://shop",
    "spring.cloud.gateway.server.webflux.routes[0].predicates[0]=Path=/store/**",
    "spring.cloud.gateway.server.webflux.discovery.locator.enabled=true",
    "spring.cloud.gateway.server.webflux.discovery.locator.lower-case-service-id=true",
    "spring.cloud.loadbalancer.cache.ttl=1s",
];
/// Enough for the round robin to reach each instance several times.
const REQUESTS: usize = 16;

#[tier(interop)]
fn a_gateway_on_zookeeper_calls_the_instances_of_all_protocols() {
    route_through_a_gateway(
        "gateway-zookeeper",
        &GATEWAY,
        DiscoveryClient::Zookeeper,
        Protocol::Nacos,
    );
}

#[tier(interop)]
fn a_gateway_on_nacos_calls_the_instances_of_all_protocols() {
    route_through_a_gateway("gateway-nacos", &GATEWAY, DiscoveryClient::Nacos, Protocol::Eureka);
}

#[tier(interop)]
fn a_gateway_on_eureka_calls_the_instances_of_all_protocols() {
    route_through_a_gateway("gateway-eureka", &GATEWAY, DiscoveryClient::Eureka, Protocol::Zookeeper);
}

#[tier(interop)]
fn a_gateway_of_spring_cloud_2026_works_on_zookeeper() {
    route_through_a_gateway(
        "gateway2026-zookeeper",
        &GATEWAY_2026,
        DiscoveryClient::Zookeeper,
        Protocol::Nacos,
    );
}

#[tier(interop)]
fn a_gateway_of_spring_cloud_2026_works_on_nacos() {
    route_through_a_gateway(
        "gateway2026-nacos",
        &GATEWAY_2026,
        DiscoveryClient::Nacos,
        Protocol::Eureka,
    );
}

#[tier(interop)]
fn a_gateway_of_spring_cloud_2026_works_on_eureka() {
    route_through_a_gateway(
        "gateway2026-eureka",
        &GATEWAY_2026,
        DiscoveryClient::Eureka,
        Protocol::Zookeeper,
    );
}

fn route_through_a_gateway(name: &str, program: &JavaProgram, client: DiscoveryClient, other_protocol: Protocol) {
    run_scenario(name, 1, |scenario| {
        let (_server, background_instances) = BackgroundInstances::with_server(scenario)?;
        let discovery = client.settings(background_instances.clients.ports);
        let gateway = SpringApplication::start(scenario, program, &discovery, &SETTINGS)?;
        wait_until_answered_by(&gateway, "/store/basket", &background_instances.shop)?;
        wait_until_answered_by(&gateway, "/shop/basket", &background_instances.shop)?;

        let search = background_instances.add("search", other_protocol)?;
        wait_until_answered_by(&gateway, "/search/books", &[search])?;

        for port in &background_instances.shop[1..] {
            background_instances.disable("shop", *port)?;
        }
        wait_until_answered_by(&gateway, "/store/basket", &background_instances.shop[..1])
    });
}

/// Waits until a series of requests succeeds, and reaches exactly the instances with these sorted ports.
fn wait_until_answered_by(gateway: &SpringApplication, path: &str, expected: &[u16]) -> Result<()> {
    eventually(MAX_WAIT, || {
        let mut ports = BTreeSet::new();
        for _ in 0..REQUESTS {
            let (status, body) = http::request(gateway.port, "GET", path, "", "")?;
            ensure!(status == 200, "{path}: {status} {body}");
            let port = serde_json::from_str::<Value>(&body)?["port"].as_u64();
            ports.insert(u16::try_from(port.context("an answer without a port")?)?);
        }
        ensure!(ports.iter().eq(expected), "{path} reaches {ports:?}, not {expected:?}");
        Ok(())
    })
}
