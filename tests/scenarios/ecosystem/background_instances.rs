//! What the registry holds before a neighbor arrives: the web service `shop` with an instance of each protocol,
//! and a Dubbo application with its interface.

use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use anyhow::{Result, ensure};
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use orana_core::ServiceUrl;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{ServerProduct, ServerSetup, TestCluster, TestScenario, TreeClient};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

/// The Dubbo application, which is registered through Nacos.
pub(super) const DUBBO_APPLICATION: &str = "accounts";
const DUBBO_PROVIDER: &str = "dubbo://127.0.0.1:1/org.example.Accounts?interface=org.example.Accounts&version=1.0";

/// A protocol through which an instance is registered.
#[derive(Clone, Copy, Debug)]
pub(super) enum Protocol {
    Zookeeper,
    Nacos,
    Eureka,
    Http,
}

/// The registered instances, and the web servers behind them.
pub(super) struct BackgroundInstances {
    pub(super) clients: ProtocolClients,
    pub(super) tree: TreeClient,
    /// The sorted ports of the instances of `shop`.
    pub(super) shop: Vec<u16>,
    web_servers: Runtime,
}

/// One server for a neighbor that speaks ZooKeeper's protocol: Orana with its residents, or the original.
pub(super) struct SharedServer {
    members: TestCluster,
    background_instances: Option<BackgroundInstances>,
}

impl BackgroundInstances {
    /// Starts one Orana and registers the residents.
    pub(super) fn with_server(scenario: &TestScenario) -> Result<(TestCluster, BackgroundInstances)> {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let background_instances = BackgroundInstances::register(cluster.ports[0])?;
        Ok((cluster.members, background_instances))
    }

    pub(super) fn register(ports: ProtocolPorts) -> Result<BackgroundInstances> {
        let mut background_instances = BackgroundInstances {
            clients: ProtocolClients::new(ports)?,
            tree: TreeClient::new(format!("{HOST}:{}", ports.zookeeper))?,
            shop: Vec::new(),
            web_servers: Builder::new_multi_thread().worker_threads(1).enable_all().build()?,
        };
        for protocol in [Protocol::Zookeeper, Protocol::Nacos, Protocol::Eureka, Protocol::Http] {
            let port = background_instances.add("shop", protocol)?;
            background_instances.shop.push(port);
        }
        background_instances.shop.sort_unstable();

        let dubbo = json!({
            "dubbo.metadata.revision": "1",
            "dubbo.endpoints": r#"[{"port":1,"protocol":"dubbo"}]"#,
        });
        background_instances.register_in_nacos(DUBBO_APPLICATION, 1, dubbo, &[])?;
        let provider = ServiceUrl::parse(DUBBO_PROVIDER)?.to_node_name();
        let path = format!("/dubbo/org.example.Accounts/providers/{provider}");
        background_instances.tree.put(&path, HOST)?;
        Ok(background_instances)
    }

    /// Starts a web server, registers it as an instance of `service`, and returns its port.
    pub(super) fn add(&self, service: &str, protocol: Protocol) -> Result<u16> {
        let port = self.start_web_server()?;
        match protocol {
            Protocol::Zookeeper => {
                let node = spring_node(service, port, "UP");
                self.tree.put(&format!("/services/{service}/spring-{port}"), &node)?;
            }
            Protocol::Nacos => self.register_in_nacos(service, port, json!({}), &[])?,
            Protocol::Eureka => {
                let mut instance = eureka_instance(service, port);
                instance["healthCheckUrl"] = json!(format!("http://{HOST}:{port}/actuator/health"));
                self.clients.register_in_eureka(&instance)?;
            }
            Protocol::Http => {
                let instance = json!({"service": service, "address": format!("{HOST}:{port}"), "ttl": "1h"});
                self.clients.http("POST /v1/instances", &instance.to_string())?;
            }
        }
        Ok(port)
    }

    /// Registers an instance that needs no beats for an hour. `more` are further fields of the request.
    pub(super) fn register_in_nacos(
        &self,
        service: &str,
        port: u16,
        mut metadata: Value,
        more: &[(&str, &str)],
    ) -> Result<()> {
        for key in ["preserved.heart.beat.timeout", "preserved.ip.delete.timeout"] {
            metadata[key] = json!("3600000");
        }
        let port = port.to_string();
        let metadata = metadata.to_string();
        let fields = [
            ("serviceName", service),
            ("ip", HOST),
            ("port", &port),
            ("metadata", &metadata),
        ];
        self.clients.nacos("POST ns/instance", &[&fields[..], more].concat())?;
        Ok(())
    }

    /// Switches an instance off, as an operator does.
    pub(super) fn disable(&self, service: &str, port: u16) -> Result<()> {
        let port = port.to_string();
        let fields = [
            ("serviceName", service),
            ("ip", HOST),
            ("port", &port),
            ("enabled", "false"),
        ];
        self.clients.nacos("PUT ns/instance", &fields).map(drop)
    }

    /// Publishes a configuration through Nacos.
    pub(super) fn publish(&self, group: &str, key: &str, text: &str) -> Result<()> {
        let fields = [("group", group), ("dataId", key), ("content", text)];
        self.clients.nacos("POST cs/configs", &fields).map(drop)
    }

    /// Fails if the clients of a protocol miss an instance of `shop`.
    pub(super) fn ensure_undisturbed(&self) -> Result<()> {
        let ports = self.clients.ports;
        let counts = [
            self.tree.children("/services/shop")?.len(),
            ports.nacos_list("shop")?.len(),
            ports.eureka_list("shop")?.len(),
            ports.http_list("shop")?.len(),
        ];
        ensure!(counts == [self.shop.len(); 4], "instances of `shop`: {counts:?}");
        Ok(())
    }

    /// The server answers each request with a good health and its port.
    fn start_web_server(&self) -> Result<u16> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let port = listener.local_addr()?.port();
        let response = move || async move {
            let body = json!({"status": "UP", "port": port}).to_string();
            ([(CONTENT_TYPE, "application/json")], body)
        };
        self.web_servers.spawn(async move {
            let listener = tokio::net::TcpListener::from_std(listener)?;
            axum::serve(listener, Router::new().fallback(response)).await
        });
        Ok(port)
    }
}

/// The data of the node that Spring Cloud Zookeeper writes for an instance.
pub(super) fn spring_node(service: &str, port: u16, status: &str) -> String {
    let uri_parts = [
        ("scheme", true),
        ("://", false),
        ("address", true),
        (":", false),
        ("port", true),
    ];
    let uri_parts = uri_parts.map(|(value, variable)| json!({"value": value, "variable": variable}));
    let node = json!({
        "name": service,
        "id": format!("spring-{port}"),
        "address": HOST,
        "port": port,
        "payload": {
            "@class": "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance",
            "id": service,
            "name": service,
            "metadata": {"instance_status": status},
        },
        "registrationTimeUTC": 1,
        "serviceType": "DYNAMIC",
        "uriSpec": {"parts": uri_parts},
    });
    node.to_string()
}

impl SharedServer {
    /// Starts the server that the tier tests. Its sessions last up to 20 seconds.
    pub(super) fn start(scenario: &TestScenario) -> Result<SharedServer> {
        if ServerProduct::under_test() == ServerProduct::Zookeeper {
            let setup = ServerSetup::new(ServerProduct::Zookeeper).tick(Duration::from_secs(1));
            return Ok(SharedServer {
                members: TestCluster::of_one(scenario.start_server(setup)?),
                background_instances: None,
            });
        }
        let (members, background_instances) = BackgroundInstances::with_server(scenario)?;
        Ok(SharedServer {
            members,
            background_instances: Some(background_instances),
        })
    }

    pub(super) fn address(&self) -> String {
        self.members.addresses().join(",")
    }

    pub(super) fn kill_and_restart(&mut self) -> Result<()> {
        self.members.kill(&[0])?;
        self.members.restart(&[0])
    }

    pub(super) fn ensure_background_instances_undisturbed(&self) -> Result<()> {
        self.background_instances
            .as_ref()
            .map_or(Ok(()), BackgroundInstances::ensure_undisturbed)
    }
}
