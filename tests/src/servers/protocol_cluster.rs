//! Orana with the protocol adapters for all clients, as one server or as a cluster, and the list that each protocol
//! shows.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::clients::http;
use crate::servers::nacos_server::GRPC_PORT_OFFSET;
use crate::{ServerProduct, ServerSetup, TestCluster, TestScenario};

/// The servers and their ports.
pub struct ProtocolCluster {
    /// Kills and restarts members.
    pub members: TestCluster,
    /// The ports of each member.
    pub ports: Vec<ProtocolPorts>,
}

/// The ports of one member on 127.0.0.1.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "each field has the name of its setting")]
pub struct ProtocolPorts {
    pub zookeeper: u16,
    pub dubbo: u16,
    pub http: u16,
    pub nacos: u16,
    pub eureka: u16,
}

impl ProtocolCluster {
    /// Starts `count` members with further `settings`.
    pub fn start(scenario: &TestScenario, count: usize, settings: &[(&str, &str)]) -> Result<ProtocolCluster> {
        ProtocolCluster::start_with(scenario, count, |_, mut setup| {
            for (key, value) in settings {
                setup = setup.setting(ServerProduct::Orana, key, value);
            }
            setup
        })
    }

    /// Starts `count` members. `configure` changes the setup of the member with a number.
    pub fn start_with(
        scenario: &TestScenario,
        count: usize,
        configure: impl Fn(usize, ServerSetup) -> ServerSetup,
    ) -> Result<ProtocolCluster> {
        let reserve = |_| {
            Ok(ProtocolPorts {
                zookeeper: scenario.reserve_port()?,
                dubbo: scenario.reserve_port()?,
                http: 0,
                nacos: scenario.reserve_port_pair(GRPC_PORT_OFFSET)?,
                eureka: scenario.reserve_port()?,
            })
        };
        let mut ports: Vec<_> = (0..count).map(reserve).collect::<Result<_>>()?;
        let (orana, tick) = (ServerProduct::Orana, Duration::from_secs(1));
        let adjust = |number: usize, mut setup: ServerSetup| {
            let ports = ports[number];
            let declared = (count > 1).then_some(("client-address", ports.zookeeper));
            for (key, port) in [("dubbo", ports.dubbo), ("nacos", ports.nacos), ("eureka", ports.eureka)]
                .into_iter()
                .chain(declared)
            {
                setup = setup.setting(orana, key, &format!("127.0.0.1:{port}"));
            }
            configure(number, setup.port(ports.zookeeper))
        };
        let mut members = match count {
            1 => TestCluster::of_one(scenario.start_server(adjust(0, ServerSetup::new(orana).tick(tick)))?),
            _ => TestCluster::start_with(scenario, orana, count, tick, adjust)?,
        };
        for (number, ports) in ports.iter_mut().enumerate() {
            ports.http = members.server(number).admin().port();
        }
        Ok(ProtocolCluster { members, ports })
    }

    /// One port of all members: `127.0.0.1:PORT,127.0.0.1:PORT`.
    pub fn addresses(&self, port: fn(&ProtocolPorts) -> u16) -> String {
        let addresses: Vec<_> = self
            .ports
            .iter()
            .map(|ports| format!("127.0.0.1:{}", port(ports)))
            .collect();
        addresses.join(",")
    }

    /// The address of a Dubbo registry with all members.
    pub fn registry(&self, scheme: &str, port: fn(&ProtocolPorts) -> u16) -> String {
        format!("{scheme}://{}", self.addresses(port).replacen(',', "?backup=", 1))
    }
}

impl ProtocolPorts {
    /// The instances of a service in the HTTP API.
    pub fn http_list(&self, service: &str) -> Result<Vec<Value>> {
        read_list(self.http, &format!("/v1/instances/{service}"), "/instances")
    }

    /// The instances that Nacos clients get.
    pub fn nacos_list(&self, service: &str) -> Result<Vec<Value>> {
        read_list(
            self.nacos,
            &format!("/nacos/v1/ns/instance/list?serviceName={service}"),
            "/hosts",
        )
    }

    /// The instances that Eureka clients get.
    pub fn eureka_list(&self, service: &str) -> Result<Vec<Value>> {
        read_list(
            self.eureka,
            &format!("/eureka/apps/{}", service.to_uppercase()),
            "/application/instance",
        )
    }
}

fn read_list(port: u16, path: &str, pointer: &str) -> Result<Vec<Value>> {
    let (status, body) = http::request(port, "GET", path, "Accept: application/json\r\n", "")?;
    // Eureka has no empty applications.
    if status == 404 && path.starts_with("/eureka") {
        return Ok(Vec::new());
    }
    ensure!(status == 200, "{path}: {status} {body}");
    let list = serde_json::from_str::<Value>(&body)?
        .pointer_mut(pointer)
        .map(Value::take);
    Ok(serde_json::from_value(list.unwrap_or_default())?)
}
