//! Starts a Spring application that has the discovery clients of all three registries, with one of them enabled.

use anyhow::Result;
use orana_tests::clients::protocol_clients::HOST;
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_tests::{InteropProcess, JavaProgram, TestScenario};

use super::MAX_WAIT;

/// The discovery client of an application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DiscoveryClient {
    Zookeeper,
    Nacos,
    Eureka,
}

/// A running web application. It is registered under the name of its project.
pub(super) struct SpringApplication {
    pub(super) port: u16,
    pub(super) peer: InteropProcess,
}

impl DiscoveryClient {
    /// Where the registry and the application are, and that the client looks for changes each second.
    pub(super) fn settings(self, ports: ProtocolPorts) -> Vec<String> {
        let mut settings = match self {
            DiscoveryClient::Zookeeper => vec![
                format!("spring.cloud.zookeeper.connect-string={HOST}:{}", ports.zookeeper),
                format!("spring.cloud.zookeeper.discovery.instance-host={HOST}"),
            ],
            DiscoveryClient::Nacos => vec![
                format!("spring.cloud.nacos.server-addr={HOST}:{}", ports.nacos),
                format!("spring.cloud.nacos.discovery.ip={HOST}"),
                "spring.cloud.nacos.discovery.heart-beat.enabled=true".to_owned(),
                "spring.cloud.nacos.discovery.watch-delay=1000".to_owned(),
            ],
            DiscoveryClient::Eureka => vec![
                format!(
                    "eureka.client.service-url.defaultZone=http://{HOST}:{}/eureka/",
                    ports.eureka
                ),
                format!("eureka.instance.hostname={HOST}"),
                "eureka.client.registry-fetch-interval-seconds=1".to_owned(),
            ],
        };
        for (client, switch) in [
            (DiscoveryClient::Zookeeper, "spring.cloud.zookeeper.enabled"),
            (DiscoveryClient::Nacos, "spring.cloud.nacos.discovery.enabled"),
            (DiscoveryClient::Eureka, "eureka.client.enabled"),
        ] {
            settings.push(format!("{switch}={}", client == self));
        }
        settings
    }
}

impl SpringApplication {
    pub(super) fn start(
        scenario: &TestScenario,
        program: &JavaProgram,
        discovery: &[String],
        settings: &[&str],
    ) -> Result<SpringApplication> {
        let port = scenario.reserve_port()?;
        let mut arguments = vec![
            format!("--server.address={HOST}"),
            format!("--server.port={port}"),
            format!("--spring.application.name={}", program.project),
        ];
        let settings = discovery.iter().map(String::as_str).chain(settings.iter().copied());
        arguments.extend(settings.map(|setting| format!("--{setting}")));
        let mut peer = scenario.start_program(program, program.project, &arguments)?;
        peer.wait_for("READY", MAX_WAIT)?;
        Ok(SpringApplication { port, peer })
    }
}
