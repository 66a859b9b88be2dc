//! Performs operations with the requests of real clients. Each connected client stays at one member; single
//! requests go to any.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_api::changes::UndoChange;
use orana_api::configs::{DeleteConfig, EndCanaryRelease, GetConfig, ListVersions, PutConfig, StartCanaryRelease};
use orana_api::drains::{EndDrain, StartDrain};
use orana_api::encode_segment;
use orana_api::services::ChangeInstance;
use orana_tests::Tier;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::clients::raw_client::{ConnectOptions, RawClient};
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};
use serde_json::json;

use super::generator::CONNECTED_CLIENTS;
use super::model::{Channel, Client, FullName, InstanceId, Model, Operation, description_of, text_of};

const SESSION_TIMEOUT_MS: i32 = 120_000;
const TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct OperationDriver {
    cluster: ProtocolCluster,
    pub members: Vec<ProtocolClients>,
    sessions: BTreeMap<usize, RawClient>,
    connections: BTreeMap<usize, NacosConnection>,
    leases: BTreeMap<usize, String>,
    /// The member for single requests.
    turn: usize,
}

impl OperationDriver {
    pub(super) fn new(cluster: ProtocolCluster) -> Result<OperationDriver> {
        let mut driver = OperationDriver {
            members: cluster
                .ports
                .iter()
                .map(|ports| ProtocolClients::new(*ports))
                .collect::<Result<_>>()?,
            cluster,
            sessions: BTreeMap::new(),
            connections: BTreeMap::new(),
            leases: BTreeMap::new(),
            turn: 0,
        };
        for client in CONNECTED_CLIENTS {
            driver.connect(client)?;
        }
        Ok(driver)
    }

    /// `model` has the state before the operation.
    pub(super) fn perform(&mut self, operation: Operation, model: &Model) -> Result<()> {
        self.turn = (self.turn + 1) % self.members.len();
        for session in self.sessions.values_mut() {
            session.call(&requests::exists("/"))?;
        }
        match operation {
            Operation::Register { instance, client, mark } => self.register(instance, client, mark, 3600),
            Operation::Expire { instance, client, mark } => self.register(instance, client, mark, 1),
            Operation::Deregister { instance, client } => self.deregister(instance, client),
            Operation::EndClient(client) => self.connect(client),
            Operation::Switch {
                instance,
                is_on,
                channel,
            } => self.switch(instance, is_on, channel),
            Operation::SetWeight { instance, weight } => {
                self.nacos_instance("PATCH", instance, &[("weight", &weight.to_string())])
            }
            Operation::Drain { port } => {
                let request = StartDrain {
                    address: format!("{HOST}:{port}"),
                    duration: Some("12h".parse()?),
                    force: true,
                    ..StartDrain::default()
                };
                self.member().operate(&request).map(drop)
            }
            Operation::EndDrain { port } => {
                let address = format!("{HOST}:{port}");
                self.member()
                    .operate(&EndDrain {
                        address,
                        ..EndDrain::default()
                    })
                    .map(drop)
            }
            Operation::Publish { config, channel, mark } => self.publish(config, channel, mark),
            Operation::Delete { config, channel } => self.delete(config, channel),
            Operation::Undo { config } => self.undo(config),
            Operation::StartCanary {
                config,
                channel,
                mark,
                includes_reader,
            } => self.start_canary(config, channel, mark, if includes_reader { HOST } else { "127.0.0.9" }),
            Operation::EndCanary { config, channel } => self.end_canary(config, channel),
            Operation::Restart { member } => self.restart(member, model),
        }
    }

    fn member(&self) -> &ProtocolClients {
        &self.members[self.turn]
    }

    fn home_of(&self, number: usize) -> usize {
        number % self.members.len()
    }

    fn session(&mut self, number: usize) -> Result<&mut RawClient> {
        self.sessions.get_mut(&number).context("a session")
    }

    /// Ends the previous session, connection or lease of the client.
    fn connect(&mut self, client: Client) -> Result<()> {
        match client {
            Client::ZooKeeper(number) => {
                let session =
                    RawClient::connect(self.members[self.home_of(number)].ports.zookeeper, SESSION_TIMEOUT_MS)?;
                if let Some(previous) = self.sessions.insert(number, session) {
                    previous.close()?;
                }
            }
            Client::NacosGrpc(number) => {
                let connection = NacosConnection::open(self.members[self.home_of(number + 1)].ports.nacos)?;
                self.connections.insert(number, connection);
            }
            Client::Http(number) => {
                let granted = self.member().http("POST /v1/leases", r#"{"ttl":"60m"}"#)?;
                let lease = granted["lease"].as_str().context("a lease")?.to_owned();
                if let Some(previous) = self.leases.insert(number, lease) {
                    self.member().http(&format!("DELETE {previous}"), "")?;
                }
            }
            Client::NacosHttp | Client::Eureka => bail!("{client:?} has no connection"),
        }
        Ok(())
    }

    /// `seconds` is the lease of a client without a connection.
    fn register(&mut self, instance: InstanceId, client: Client, mark: usize, seconds: u64) -> Result<()> {
        let metadata = json!({"mark": mark.to_string()});
        match client {
            Client::ZooKeeper(number) => {
                let id = format!("zookeeper{number}-{}", instance.port);
                let data = json!({
                    "name": instance.service.name, "id": id, "address": HOST, "port": instance.port,
                    "payload": {"@class": "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance", "metadata": metadata},
                });
                let path = format!("{}/{id}", instance.service.directory());
                write_node(self.session(number)?, &path, &data.to_string(), NodeMode::Ephemeral)
            }
            Client::NacosGrpc(number) => self.send_over_grpc(number, RegisterOp::RegisterInstance, instance, mark),
            Client::NacosHttp => {
                let millis = (seconds * 1000).to_string();
                let metadata = json!({
                    "mark": mark.to_string(),
                    "preserved.heart.beat.interval": "500",
                    "preserved.heart.beat.timeout": millis,
                    "preserved.ip.delete.timeout": millis,
                });
                self.nacos_instance("POST", instance, &[("metadata", &metadata.to_string())])
            }
            Client::Eureka => {
                let mut registered = eureka_instance(instance.service.name, instance.port);
                registered["metadata"] = metadata;
                registered["leaseInfo"]["durationInSecs"] = seconds.into();
                self.member().register_in_eureka(&registered)
            }
            Client::Http(number) => {
                let request = json!({
                    "service": instance.service.name, "address": instance.address(), "metadata": metadata,
                    "lease": self.leases[&number],
                });
                self.member().http("POST /v1/instances", &request.to_string()).map(drop)
            }
        }
    }

    fn deregister(&mut self, instance: InstanceId, client: Client) -> Result<()> {
        match client {
            Client::ZooKeeper(number) => {
                let path = format!("{}/zookeeper{number}-{}", instance.service.directory(), instance.port);
                ensure!(
                    self.session(number)?.call(&requests::delete(&path))?.is_ok(),
                    "deleting {path}"
                );
                Ok(())
            }
            Client::NacosGrpc(number) => self.send_over_grpc(number, RegisterOp::DeregisterInstance, instance, 0),
            Client::NacosHttp => self.nacos_instance("DELETE", instance, &[]),
            Client::Eureka => self
                .member()
                .eureka(&format!("DELETE {}", instance.eureka_path()), "")
                .map(drop),
            Client::Http(number) => {
                let path = format!("{}/{}", instance.service.http_path(), instance.address());
                let lease = encode_segment(&self.leases[&number]);
                self.member()
                    .http(&format!("DELETE {path}?keep-lease=true&lease={lease}"), "")
                    .map(drop)
            }
        }
    }

    fn send_over_grpc(&self, number: usize, action: RegisterOp, id: InstanceId, mark: usize) -> Result<()> {
        let service = NacosServiceKey {
            namespace: id.service.namespace.into(),
            group_name: id.service.group.into(),
            service_name: id.service.name.into(),
        };
        let instance = Instance::new(HOST, id.port, BTreeMap::from([("mark".to_owned(), mark.to_string())]));
        self.connections[&number]
            .call(&InstanceRequest::new(service, action, instance))
            .map(drop)
    }

    fn nacos_instance(&self, method: &str, instance: InstanceId, more: &[(&str, &str)]) -> Result<()> {
        let port = instance.port.to_string();
        let fields = [
            &instance.service.service_fields(),
            &[("ip", HOST), ("port", &port)][..],
            more,
        ]
        .concat();
        self.member().nacos(&format!("{method} ns/instance"), &fields).map(drop)
    }

    fn switch(&self, instance: InstanceId, is_on: bool, channel: Channel) -> Result<()> {
        let path = instance.eureka_path();
        match channel {
            Channel::Nacos => self.nacos_instance("PATCH", instance, &[("enabled", &is_on.to_string())]),
            Channel::Eureka if is_on => self
                .member()
                .eureka(&format!("DELETE {path}/status?value=UP"), "")
                .map(drop),
            Channel::Eureka => self
                .member()
                .eureka(&format!("PUT {path}/status?value=OUT_OF_SERVICE"), "")
                .map(drop),
            _ => {
                let request = ChangeInstance {
                    id: instance.service.service_id(),
                    address: instance.address(),
                    enabled: Some(is_on),
                    ..ChangeInstance::default()
                };
                self.member().operate(&request).map(drop)
            }
        }
    }

    fn publish(&mut self, config: FullName, channel: Channel, mark: usize) -> Result<()> {
        let content = text_of(mark);
        let description = description_of(mark);
        match channel {
            Channel::ZooKeeper => write_node(self.session(0)?, &config.config_node(), &content, NodeMode::Persistent),
            Channel::Document => self
                .member()
                .http(&format!("PUT /v1/documents{}", config.config_node()), &content)
                .map(drop),
            Channel::Nacos => {
                let fields = [
                    config.config_fields(),
                    vec![("content", &content), ("desc", &description)],
                ]
                .concat();
                self.member().nacos("POST cs/configs", &fields).map(drop)
            }
            _ => {
                let present = self.member().find(&GetConfig {
                    config: config.config_path(),
                })?;
                let request = PutConfig {
                    if_none_match: present.is_none().then(|| "*".to_owned()),
                    if_match: present.map(|present| present.etag),
                    config: config.config_path(),
                    content: content.into(),
                    description: Some(description),
                    ..PutConfig::default()
                };
                self.member().operate(&request).map(drop)
            }
        }
    }

    fn delete(&mut self, config: FullName, channel: Channel) -> Result<()> {
        let node = config.config_node();
        match channel {
            Channel::ZooKeeper => ensure!(
                self.session(0)?.call(&requests::delete(&node))?.is_ok(),
                "deleting {node}"
            ),
            Channel::Document => _ = self.member().http(&format!("DELETE /v1/documents{node}"), "")?,
            Channel::Nacos => _ = self.member().nacos("DELETE cs/configs", &config.config_fields())?,
            _ => {
                _ = self.member().operate(&DeleteConfig {
                    config: config.config_path(),
                    ..DeleteConfig::default()
                })?
            }
        }
        Ok(())
    }

    fn undo(&self, config: FullName) -> Result<()> {
        let history = self.member().operate(&ListVersions {
            config: config.config_path(),
            ..ListVersions::default()
        })?;
        let id = history.versions.first().and_then(|latest| latest.id.clone());
        let id = id.context("the latest version names no change")?;
        self.member()
            .operate(&UndoChange {
                id,
                ..UndoChange::default()
            })
            .map(drop)
    }

    fn start_canary(&self, config: FullName, channel: Channel, mark: usize, addresses: &str) -> Result<()> {
        let content = text_of(mark);
        if channel == Channel::Nacos {
            let fields = [config.config_fields(), vec![("content", &content)]].concat();
            let response = self
                .member()
                .try_nacos("POST cs/configs", &format!("betaIps: {addresses}\r\n"), &fields)?;
            ensure!(response.0 == 200, "{response:?}");
            return Ok(());
        }
        let request = StartCanaryRelease {
            config: config.config_path(),
            content,
            addresses: addresses.to_owned(),
            ..StartCanaryRelease::default()
        };
        self.member().operate(&request).map(drop)
    }

    fn end_canary(&self, config: FullName, channel: Channel) -> Result<()> {
        if channel == Channel::Nacos {
            let fields = [config.config_fields(), vec![("beta", "true")]].concat();
            return self.member().nacos("DELETE cs/configs", &fields).map(drop);
        }
        self.member()
            .operate(&EndCanaryRelease {
                config: config.config_path(),
                reason: None,
            })
            .map(drop)
    }

    /// The clients of the member return as real ones do: sessions are resumed, and Nacos clients register again.
    fn restart(&mut self, member: usize, model: &Model) -> Result<()> {
        if Tier::current() == Tier::Basic {
            self.cluster.members.terminate(member)?;
        } else {
            self.cluster.members.kill(&[member])?;
        }
        self.cluster.members.restart(&[member])?;
        for clients in &self.members {
            eventually(TIMEOUT, || clients.http("GET /health/writable", ""))?;
        }
        for number in 0..self.sessions.len() {
            let port = self.members[self.home_of(number)].ports.zookeeper;
            let session = self.session(number)?;
            let resumption = ConnectOptions::resume(SESSION_TIMEOUT_MS, session.session());
            *session = eventually(TIMEOUT, || Ok(RawClient::open(port, &resumption)?))?;
        }
        for number in 0..self.connections.len() {
            if self.home_of(number + 1) != member {
                continue;
            }
            let client = Client::NacosGrpc(number);
            self.connect(client)?;
            for (instance, _, mark) in model.registrations().filter(|(_, owner, _)| *owner == client) {
                self.send_over_grpc(number, RegisterOp::RegisterInstance, instance, mark)?;
            }
        }
        Ok(())
    }
}

/// Creates a node and its parents, or sets its data.
fn write_node(session: &mut RawClient, path: &str, data: &str, mode: NodeMode) -> Result<()> {
    for (end, _) in path.match_indices('/').skip(1) {
        session.call(&requests::create(&path[..end], b"", NodeMode::Persistent))?;
    }
    if !session.call(&requests::create(path, data.as_bytes(), mode))?.is_ok() {
        let reply = session.call(&requests::set_data(path, data.as_bytes()))?;
        ensure!(reply.is_ok(), "writing {path}: {reply:?}");
    }
    Ok(())
}
