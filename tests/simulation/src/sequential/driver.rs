//! Performs operations with the requests of real clients. Single requests go to a random member.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use orana_zookeeper::{NodeAccess, NodeOptions, ReplyError, ZooKeeperClient};
use serde_json::json;
use tokio::time::sleep;

use super::generator::CONNECTED_CLIENTS;
use super::model::{Channel, Client, FullName, InstanceId, Model, Operation, description_of, text_of};
use super::names::InstanceHost;
use super::requests::Requests;
use super::restarts::Restarts;
use super::retry_for;
use crate::clients::http::{encode, request};
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::route::Route;
use crate::clients::text;
use crate::clients::zookeeper::CuratorClient;
use crate::model::disturbances::RECOVERY;
use crate::os::host::current_ip;

/// Longer than the world lasts, so that clients without a connection need no heartbeats.
const LONG_LEASE: Duration = Duration::from_secs(3_600);
const SHORT_LEASE: Duration = Duration::from_secs(1);

pub(super) struct OperationDriver {
    requests: Requests,
    host: InstanceHost,
    restarts: Restarts,
    sessions: BTreeMap<usize, CuratorClient>,
    connections: BTreeMap<usize, NacosGrpcClient>,
    /// The paths of the shared leases of `/v1` clients.
    leases: BTreeMap<usize, String>,
}

impl OperationDriver {
    pub(super) async fn connect(route: Route, host: InstanceHost, restarts: Restarts) -> Result<OperationDriver> {
        let mut driver = OperationDriver {
            requests: Requests::new(route),
            host,
            restarts,
            sessions: BTreeMap::new(),
            connections: BTreeMap::new(),
            leases: BTreeMap::new(),
        };
        for client in CONNECTED_CLIENTS {
            driver.replace_client(client).await?;
        }
        Ok(driver)
    }

    /// `model` has the state before the operation.
    pub(super) async fn perform(&mut self, operation: Operation, model: &Model) -> Result<()> {
        self.requests = Requests::new(self.random_route());
        match operation {
            Operation::Register { instance, client, mark } => self.register(instance, client, mark, LONG_LEASE).await?,
            Operation::Expire { instance, client, mark } => {
                self.register(instance, client, mark, SHORT_LEASE).await?;
                sleep(SHORT_LEASE).await;
            }
            Operation::Deregister { instance, client } => self.deregister(instance, client).await?,
            Operation::EndClient(client) => self.replace_client(client).await?,
            Operation::SetEnabled {
                instance,
                is_enabled,
                channel,
            } => self.set_enabled(instance, is_enabled, channel).await?,
            Operation::SetWeight { instance, weight } => {
                self.nacos_instance("PATCH", instance, &[("weight", &weight.to_string())])
                    .await?;
            }
            Operation::Drain { port } => {
                let drain = json!({"address": self.host.any_address(port), "for": "12h", "force": true});
                self.requests.api.send_json("POST", "/v1/drains", drain).await?;
            }
            Operation::EndDrain { port } => {
                let path = format!("/v1/drains/{}", encode(&self.host.any_address(port)));
                self.requests.api.call("DELETE", &path).await?;
            }
            Operation::Publish {
                config,
                channel,
                mark,
                has_description,
            } => {
                let description = has_description.then(|| description_of(mark));
                self.publish(config, channel, text_of(mark), description).await?;
            }
            Operation::Delete { config, channel } => self.delete(config, channel).await?,
            Operation::Undo { config } => self.undo(config).await?,
            Operation::StartCanary {
                config,
                channel,
                mark,
                includes_reader,
            } => {
                self.start_canary(config, channel, text_of(mark), includes_reader)
                    .await?;
            }
            Operation::EndCanary { config, channel } => self.end_canary(config, channel).await?,
            Operation::PromoteCanary { config } => {
                let path = config.config_path() + "/rollout";
                let promotion = json!({"action": "promote", "if_match": "*"});
                self.requests.api.send_json("PATCH", &path, promotion).await?;
            }
            Operation::Restart => self.restart(model).await?,
        }
        Ok(())
    }

    fn random_route(&self) -> Route {
        let mut route = self.requests.route.clone();
        route.pick_random_server();
        route
    }

    async fn session(&mut self, number: usize) -> Result<ZooKeeperClient> {
        Ok(self.sessions.get_mut(&number).context("a session")?.connect().await?)
    }

    /// Ends the previous session, connection or lease of the client.
    async fn replace_client(&mut self, client: Client) -> Result<()> {
        let route = self.random_route();
        match client {
            Client::ZooKeeper(number) => {
                if let Some(previous) = self.sessions.insert(number, CuratorClient::new(route)) {
                    previous.close().await;
                }
            }
            Client::NacosGrpc(number) => {
                self.connections.insert(number, NacosGrpcClient::new(route));
            }
            Client::Http(number) => {
                let lease = json!({"ttl": format!("{LONG_LEASE:?}")});
                let granted = self.requests.api.send_json("POST", "/v1/leases", lease).await?.json();
                if let Some(previous) = self.leases.insert(number, text(&granted["lease"]).to_owned()) {
                    self.requests.api.call("DELETE", &previous).await?;
                }
            }
            Client::NacosHttp | Client::Eureka => bail!("{client:?} has no connection"),
        }
        Ok(())
    }

    /// `lease` applies to clients without a connection.
    async fn register(&mut self, instance: InstanceId, client: Client, mark: usize, lease: Duration) -> Result<()> {
        let mut metadata = json!({"mark": mark.to_string()});
        let name = instance.service.name;
        let host = self.host.any_spelling();
        match client {
            Client::ZooKeeper(number) => {
                let class = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";
                let data = json!({
                    "name": name,
                    "id": instance.zookeeper_id(number),
                    "address": host,
                    "port": instance.port,
                    "payload": {"@class": class, "metadata": metadata},
                });
                let session = self.session(number).await?;
                write_node(&session, &instance.zookeeper_path(number), &data.to_string(), true).await?;
            }
            Client::NacosGrpc(number) => self.send_over_grpc(number, "registerInstance", instance, mark).await?,
            Client::NacosHttp => {
                metadata["preserved.heart.beat.interval"] = "500".into();
                metadata["preserved.heart.beat.timeout"] = lease.as_millis().to_string().into();
                metadata["preserved.ip.delete.timeout"] = lease.as_millis().to_string().into();
                self.nacos_instance("POST", instance, &[("metadata", &metadata.to_string())])
                    .await?;
            }
            Client::Eureka => {
                let registration = json!({"instance": {
                    "instanceId": instance.eureka_id(),
                    "app": name.to_uppercase(),
                    "vipAddress": name,
                    "hostName": host,
                    "ipAddr": host,
                    "status": "UP",
                    "port": {"$": instance.port, "@enabled": "true"},
                    "dataCenterInfo": {"name": "MyOwn"},
                    "leaseInfo": {"durationInSecs": lease.as_secs()},
                    "metadata": metadata,
                }});
                let path = instance.service.eureka_path();
                self.requests.eureka.send_json("POST", &path, registration).await?;
            }
            Client::Http(number) => {
                let registration = json!({
                    "service": name,
                    "address": self.host.any_address(instance.port),
                    "metadata": metadata,
                    "lease": self.leases[&number],
                });
                let api = &mut self.requests.api;
                api.send_json("POST", "/v1/instances", registration).await?;
            }
        }
        Ok(())
    }

    async fn deregister(&mut self, instance: InstanceId, client: Client) -> Result<()> {
        match client {
            Client::ZooKeeper(number) => {
                let session = self.session(number).await?;
                session.delete(&instance.zookeeper_path(number)).await?;
            }
            Client::NacosGrpc(number) => self.send_over_grpc(number, "deregisterInstance", instance, 0).await?,
            Client::NacosHttp => self.nacos_instance("DELETE", instance, &[]).await?,
            Client::Eureka => {
                self.requests.eureka.call("DELETE", &instance.eureka_path()).await?;
            }
            Client::Http(number) => {
                let path = format!(
                    "{}/{}?keep-lease=true&lease={}",
                    instance.service.http_path(),
                    encode(&self.host.any_address(instance.port)),
                    encode(&self.leases[&number]),
                );
                self.requests.api.call("DELETE", &path).await?;
            }
        }
        Ok(())
    }

    async fn send_over_grpc(&mut self, number: usize, action: &str, id: InstanceId, mark: usize) -> Result<()> {
        let request = json!({
            "namespace": id.service.namespace,
            "groupName": id.service.group,
            "serviceName": id.service.name,
            "type": action,
            "instance": {"ip": self.host.any_spelling(), "port": id.port, "metadata": {"mark": mark.to_string()}},
        });
        let connection = self.connections.get_mut(&number).context("a connection")?;
        connection.call("InstanceRequest", request).await?;
        Ok(())
    }

    async fn nacos_instance(&mut self, method: &str, id: InstanceId, more: &[(&'static str, &str)]) -> Result<()> {
        let host = self.host.any_spelling();
        let port = id.port.to_string();
        let fields = [
            &id.service.service_fields()[..],
            &[("ip", &host), ("port", &port)],
            more,
        ]
        .concat();
        self.requests.nacos(method, "ns/instance", &fields).await?;
        Ok(())
    }

    async fn set_enabled(&mut self, instance: InstanceId, is_enabled: bool, channel: Channel) -> Result<()> {
        match channel {
            Channel::Nacos => {
                self.nacos_instance("PATCH", instance, &[("enabled", &is_enabled.to_string())])
                    .await?;
            }
            Channel::Eureka => {
                let (method, status) = if is_enabled {
                    ("DELETE", "UP")
                } else {
                    ("PUT", "OUT_OF_SERVICE")
                };
                let path = format!("{}/status?value={status}", instance.eureka_path());
                self.requests.eureka.call(method, &path).await?;
            }
            _ => {
                let address = encode(&self.host.any_address(instance.port));
                let path = format!("{}/instances/{address}", instance.service.service_path());
                let change = json!({"enabled": is_enabled});
                self.requests.api.send_json("PUT", &path, change).await?;
            }
        }
        Ok(())
    }

    async fn publish(
        &mut self,
        config: FullName,
        channel: Channel,
        content: String,
        description: Option<String>,
    ) -> Result<()> {
        match channel {
            Channel::ZooKeeper => write_node(&self.session(0).await?, &config.config_node(), &content, false).await?,
            Channel::Document => {
                let publication = request("PUT", &config.document_path(), &[], content);
                self.requests.api.send(publication).await?;
            }
            Channel::Nacos => {
                let mut fields = config.config_fields();
                fields.push(("content", &content));
                fields.extend(description.as_deref().map(|description| ("desc", description)));
                self.requests.nacos("POST", "cs/configs", &fields).await?;
            }
            _ => {
                let mut path = config.config_path();
                let present = self.requests.get(&path).await?;
                let condition = match present["etag"].as_str() {
                    Some(etag) => ("if-match", etag),
                    None => ("if-none-match", "*"),
                };
                if let Some(description) = description {
                    path += &format!("?description={}", encode(&description));
                }
                let publication = request("PUT", &path, &[condition], content);
                self.requests.api.send(publication).await?;
            }
        }
        Ok(())
    }

    async fn delete(&mut self, config: FullName, channel: Channel) -> Result<()> {
        let requests = &mut self.requests;
        match channel {
            Channel::ZooKeeper => self.session(0).await?.delete(&config.config_node()).await?,
            Channel::Document => _ = requests.api.call("DELETE", &config.document_path()).await?,
            Channel::Nacos => _ = requests.nacos("DELETE", "cs/configs", &config.config_fields()).await?,
            _ => _ = requests.api.call("DELETE", &config.config_path()).await?,
        }
        Ok(())
    }

    async fn undo(&mut self, config: FullName) -> Result<()> {
        let history = self.requests.get(&(config.config_path() + "/versions")).await?;
        let change = history["versions"][0]["id"].as_str();
        let path = format!("/v1/changes/{}/undo", change.context("the latest version has no ID")?);
        self.requests.api.send_json("POST", &path, json!({})).await?;
        Ok(())
    }

    async fn start_canary(
        &mut self,
        config: FullName,
        channel: Channel,
        content: String,
        includes_reader: bool,
    ) -> Result<()> {
        let address = if includes_reader {
            current_ip().to_string()
        } else {
            "192.0.2.1".to_owned()
        };
        if channel == Channel::Nacos {
            let mut fields = config.config_fields();
            fields.push(("content", &content));
            self.requests
                .nacos_with_headers("POST", "cs/configs", &[("betaIps", &address)], &fields)
                .await?;
        } else {
            let start = json!({"content": content, "audience": {"addresses": [address]}});
            self.requests
                .api
                .send_json("POST", &(config.config_path() + "/rollout"), start)
                .await?;
        }
        Ok(())
    }

    async fn end_canary(&mut self, config: FullName, channel: Channel) -> Result<()> {
        if channel == Channel::Nacos {
            let mut fields = config.config_fields();
            fields.push(("beta", "true"));
            self.requests.nacos("DELETE", "cs/configs", &fields).await?;
        } else {
            let path = config.config_path() + "/rollout";
            self.requests
                .api
                .send_json("PATCH", &path, json!({"action": "abort"}))
                .await?;
        }
        Ok(())
    }

    /// The clients of the member return as real ones do: sessions are resumed, and Nacos clients register again.
    async fn restart(&mut self, model: &Model) -> Result<()> {
        self.restarts.restart_member().await;
        for session in self.sessions.values_mut() {
            retry_for(RECOVERY, async || Ok(session.connect().await?.stat("/").await?)).await?;
        }
        retry_for(RECOVERY, async || {
            Ok(self.requests.api.call("GET", "/health/writable").await?)
        })
        .await?;
        for client in CONNECTED_CLIENTS {
            if let Client::NacosGrpc(number) = client
                && self.connections.get_mut(&number).is_some_and(|one| !one.is_connected())
            {
                retry_for(RECOVERY, async || self.redo_registrations(client, model).await).await?;
            }
        }
        Ok(())
    }

    async fn redo_registrations(&mut self, client: Client, model: &Model) -> Result<()> {
        for (instance, _, mark) in model.registrations().filter(|(_, owner, _)| *owner == client) {
            self.register(instance, client, mark, LONG_LEASE).await?;
        }
        Ok(())
    }
}

/// Creates a node and its parents, or sets its data.
async fn write_node(session: &ZooKeeperClient, path: &str, data: &str, is_ephemeral: bool) -> Result<()> {
    let access = NodeAccess::Anyone;
    session.create_parents(path, access).await?;
    let options = NodeOptions { is_ephemeral, access };
    match session.create(path, data.as_bytes(), options).await {
        Err(ReplyError::NodeExists) => session.set_data(path, data.as_bytes(), None).await?,
        created => created?,
    }
    Ok(())
}
