//! The routes of all protocol adapters to each kind of data.

use std::collections::BTreeMap;

use anyhow::Result;
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_wire::dubbo::JavaPackage;
use orana_wire::nacos::Instance;
use orana_wire::nacos::config::{ConfigPublishRequest, ConfigQueryRequest, ConfigRemoveRequest, NacosConfigKey};
use orana_wire::nacos::naming::{
    InstanceRequest, NacosServiceKey, RegisterOp, ServiceQueryRequest, SubscribeServiceRequest,
};
use orana_wire::zookeeper::request::PathAndVersion;
use orana_wire::zookeeper::{ClientRequest, MultiOp};

use self::Route::{Dubbo, Events, Grpc, Http, ZooKeeper};
use super::client::PermissionsClient;
use super::fixture::TIMEOUT;
use super::subject::Subject;
use super::subject::SubjectKind::{self, Config, Instance as App, Metadata, Provider, Rule};

/// A request. Texts are templates for [`Subject::fill`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Route {
    /// `METHOD PATH`, and the body. The path selects the port.
    Http(&'static str, &'static str),
    /// The first event of a topic.
    Events(&'static str),
    ZooKeeper(ZooKeeperCall),
    Grpc(GrpcCall),
    /// A method of the registry service.
    Dubbo(&'static str),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ZooKeeperCall {
    GetData,
    GetChildren,
    MultiRead,
    SetData,
    Delete,
    MultiDelete,
    CreateSibling,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum GrpcCall {
    QueryConfig,
    PublishConfig,
    RemoveConfig,
    QueryService,
    Subscribe,
    Register,
}

const fn get(line: &'static str) -> Route {
    Http(line, "")
}

/// Each answer contains the secret of the subject.
#[rustfmt::skip]
pub(super) const READS: &[(SubjectKind, Route)] = &[
    (Config, ZooKeeper(ZooKeeperCall::GetData)),
    (Config, ZooKeeper(ZooKeeperCall::MultiRead)),
    (Config, Grpc(GrpcCall::QueryConfig)),
    (Config, get("GET /nacos/v1/cs/configs?group=G&dataId={name}")),
    (Config, get("GET /nacos/v1/cs/configs?group=G&dataId={name}&show=all")),
    (Config, get("GET /nacos/v1/cs/configs?search=blur&group=&dataId=*{name}*&pageNo=1&pageSize=50")),
    (Config, get("GET /nacos/v2/cs/config?group=G&dataId={name}")),
    (Config, get("GET /nacos/v3/client/cs/config?groupName=G&dataId={name}")),
    (Config, get("GET /nacos/v3/admin/cs/config?groupName=G&dataId={name}")),
    (Config, get("GET /v1/configs/public/G/{name}")),
    (Config, get("GET /v1/configs/public/G/{name}/versions/1")),
    (Config, get("GET /v1/documents{node}")),
    (Config, get("GET /v1/audit?q={name}")),
    (Config, get("GET /v1/audit?configs=true&q={name}")),
    (Config, Events("document:{node}")),
    (Config, get("GET /v1/tree/node?path={node}")),
    (Config, get("GET /tree?path={node}")),
    (Rule, ZooKeeper(ZooKeeperCall::GetData)),
    (Rule, Grpc(GrpcCall::QueryConfig)),
    (Rule, get("GET /nacos/v1/cs/configs?group=dubbo&dataId={name}.tag-router")),
    (Rule, get("GET /v1/configs/public/dubbo/{name}.tag-router")),
    (Rule, get("GET /v1/rules?q={name}")),
    (Rule, get("GET /v1/documents{node}")),
    (Rule, get("GET /v1/tree/node?path={node}")),
    (Metadata, ZooKeeper(ZooKeeperCall::GetData)),
    (Metadata, get("GET /nacos/v1/cs/configs?group=1f&dataId={name}")),
    (Metadata, get("GET /v1/documents{node}")),
    (Metadata, get("GET /v1/tree/node?path={node}")),
    (App, ZooKeeper(ZooKeeperCall::GetChildren)),
    (App, ZooKeeper(ZooKeeperCall::GetData)),
    (App, Grpc(GrpcCall::QueryService)),
    (App, Grpc(GrpcCall::Subscribe)),
    (App, get("GET /nacos/v1/ns/instance/list?serviceName={name}")),
    (App, get("GET /nacos/v2/ns/instance/list?serviceName={name}")),
    (App, get("GET /nacos/v1/ns/catalog/instances?serviceName={name}&clusterName=DEFAULT&pageNo=1&pageSize=9")),
    (App, get("GET /nacos/v3/admin/ns/instance/list?serviceName={name}")),
    (App, get("GET /nacos/v3/admin/ns/service?serviceName={name}")),
    (App, get("GET /eureka/apps")),
    (App, get("GET /eureka/apps/delta")),
    (App, get("GET /eureka/apps/{name}")),
    (App, get("GET /eureka/vips/{name}")),
    (App, get("GET /v1/instances/{name}")),
    (App, get("GET /v1/services/{name}/instances")),
    (App, get("GET /v1/services/{name}/instances/{escaped-host}:80")),
    (App, get("GET /v1/instance-events?subject={name}")),
    (App, Events("service:{name}")),
    (App, get("GET /v1/tree/children?path={directory}")),
    (Provider, ZooKeeper(ZooKeeperCall::GetChildren)),
    (Provider, Dubbo("lookup")),
    (Provider, Dubbo("subscribe")),
    (Provider, Grpc(GrpcCall::QueryService)),
    (Provider, get("GET /nacos/v1/ns/instance/list?serviceName=providers:{name}::")),
    (Provider, get("GET /v1/instances/{directory}")),
    (Provider, get("GET /v1/tree/children?path={directory}")),
    (Provider, get("GET /v1/services/{name}::/instances")),
    (Provider, get("GET /v1/services/{name}::/traffic")),
    (Provider, get("GET /v1/instance-events?subject={name}")),
];

const EUREKA_INSTANCE: &str = r#"{"instance": {"app": "{name}", "vipAddress": "{name}", "hostName": "a",
    "ipAddr": "10.8.0.1", "dataCenterInfo": {"name": "MyOwn"}}}"#;

/// Each request changes the fingerprint of the subject.
#[rustfmt::skip]
pub(super) const WRITES: &[(SubjectKind, Route)] = &[
    (Config, ZooKeeper(ZooKeeperCall::SetData)),
    (Config, ZooKeeper(ZooKeeperCall::Delete)),
    (Config, ZooKeeper(ZooKeeperCall::MultiDelete)),
    (Config, Grpc(GrpcCall::PublishConfig)),
    (Config, Grpc(GrpcCall::RemoveConfig)),
    (Config, Http("POST /nacos/v1/cs/configs", "group=G&dataId={name}&content=forged")),
    (Config, Http("POST /nacos/v2/cs/config", "group=G&dataId={name}&content=forged")),
    (Config, get("DELETE /nacos/v1/cs/configs?group=G&dataId={name}")),
    (Config, Http("POST /nacos/v3/admin/cs/config", "groupName=G&dataId={name}&content=forged")),
    (Config, Http("POST /v1/transfers/import", r#"{"namespace": "public", "policy": "overwrite", "files": [{"path": "G/{name}", "content": "forged"}]}"#)),
    (Config, Http("PUT /v1/configs/public/G/{name}", "forged")),
    (Config, Http("POST /v1/configs/public/G/{name}/rollout", r#"{"content": "forged", "audience": {"addresses": ["10.8.0.1"]}}"#)),
    (Config, Http("POST /v1/configs/public/G/{name}/rollout", r#"{"content": "forged", "audience": {"label": "zone=a"}}"#)),
    (Config, get("DELETE /v1/configs/public/G/{name}")),
    (Config, Http("POST /v1/configs/delete", r#"{"namespace": "public", "configs": ["G/{name}"]}"#)),
    (Config, Http("PUT /v1/documents{node}", "forged")),
    (Config, get("DELETE /v1/documents{node}")),
    (Rule, ZooKeeper(ZooKeeperCall::SetData)),
    (Rule, Http("POST /nacos/v1/cs/configs", "group=dubbo&dataId={name}.tag-router&content={encoded-rule}")),
    (Rule, Http("PUT /v1/configs/public/dubbo/{name}.tag-router", "{rule}")),
    (Rule, get("DELETE /v1/configs/public/dubbo/{name}.tag-router")),
    (Rule, Http("POST /v1/rules/{name}.tag-router/switch", r#"{"enabled": false}"#)),
    (Metadata, ZooKeeper(ZooKeeperCall::SetData)),
    (Metadata, Http("POST /nacos/v1/cs/configs", "group=1f&dataId={name}&content={encoded-metadata}")),
    (Metadata, Http("PUT /v1/documents{node}", "forged")),
    (App, ZooKeeper(ZooKeeperCall::CreateSibling)),
    (App, ZooKeeper(ZooKeeperCall::Delete)),
    (App, Grpc(GrpcCall::Register)),
    (App, Http("POST /nacos/v1/ns/instance", "serviceName={name}&ip=10.8.0.1&port=80")),
    (App, get("PUT /nacos/v1/ns/instance?serviceName={name}&ip={host}&port=80&enabled=false")),
    (App, Http("POST /eureka/apps/{name}", EUREKA_INSTANCE)),
    (App, get("PUT /eureka/apps/{name}/{host}:80/status?value=OUT_OF_SERVICE")),
    (App, Http("POST /v1/instances", r#"{"service": "{name}", "address": "10.8.0.1:80"}"#)),
    (App, Http("PUT /v1/services/{name}/instances/{host}:80", r#"{"enabled": false}"#)),
    (App, Http("POST /v1/services/{name}/instances", r#"{"address": "10.8.0.1:80"}"#)),
    (App, Http("POST /v1/drains", r#"{"address": "{host}:80", "force": true}"#)),
    (Provider, ZooKeeper(ZooKeeperCall::CreateSibling)),
    (Provider, Dubbo("register")),
    (Provider, Grpc(GrpcCall::Register)),
    (Provider, Http("POST /v1/instances", r#"{"service": "/dubbo/{name}/providers", "id": "{encoded-url}", "address": "10.8.0.1:80"}"#)),
    (Provider, Http("POST /v1/drains", r#"{"address": "{host}:80", "force": true}"#)),
];

/// The connections of one client. They stay open, so that its registrations stay.
pub(super) struct RouteClient {
    pub(super) client: PermissionsClient,
    session: RawClient,
    grpc: NacosConnection,
    dubbo: DubboRegistryClient,
}

impl RouteClient {
    pub(super) fn connect(client: PermissionsClient) -> Result<RouteClient> {
        Ok(RouteClient {
            session: client.zookeeper()?,
            grpc: client.grpc()?,
            dubbo: DubboRegistryClient::connect(client.ports.dubbo, JavaPackage::Apache)?,
            client,
        })
    }

    /// The answer as text, also if it is a rejection.
    pub(super) fn send(&mut self, route: Route, subject: &Subject) -> Result<String> {
        match route {
            Http(line, body) => self.send_http(&subject.fill(line), &subject.fill(body)),
            Events(topic) => {
                let mut lines = self
                    .client
                    .stream(&subject.fill(&format!("/v1/events?deltas=true&topics={topic}")))?;
                Ok(lines.find(|line| line.contains('{')).unwrap_or_default())
            }
            ZooKeeper(call) => self.send_zookeeper(call, subject),
            Grpc(call) => Ok(self.send_grpc(call, subject)),
            Dubbo(method) => Ok(self.send_dubbo(method, subject)),
        }
    }

    pub(super) fn send_http(&self, line: &str, body: &str) -> Result<String> {
        let ports = self.client.ports;
        let client = match line.split('/').nth(1) {
            Some("nacos") => self.client.http(ports.nacos).with(http::FORM.trim()),
            Some("eureka") => self.client.http(ports.eureka).with(http::JSON.trim()),
            _ if line.starts_with("GET") => self.client.api(),
            _ => self.client.api().with("If-Match: *"),
        };
        let (status, response) = client.request(line, body)?;
        Ok(format!("{status} {response}"))
    }

    fn send_zookeeper(&mut self, call: ZooKeeperCall, subject: &Subject) -> Result<String> {
        let node = &*subject.node;
        let sibling = format!("{}/{}", subject.directory(), subject.fill("{encoded-url}"));
        let request = match call {
            ZooKeeperCall::GetData => requests::get_data(node),
            ZooKeeperCall::GetChildren => requests::get_children(subject.directory()),
            ZooKeeperCall::MultiRead => ClientRequest::MultiRead(vec![MultiOp::GetData(requests::without_watch(node))]),
            ZooKeeperCall::SetData => requests::set_data(node, b"forged"),
            ZooKeeperCall::Delete => requests::delete(node),
            ZooKeeperCall::MultiDelete => ClientRequest::Multi(vec![MultiOp::Delete(PathAndVersion {
                path: Some(node.into()),
                version: -1,
            })]),
            ZooKeeperCall::CreateSibling => requests::create(&sibling, b"", NodeMode::Ephemeral),
        };
        let reply = self.session.call(&request)?;
        // The header of the only result of a multi-read is its type, a flag and its error code.
        let code = match (call, reply.body.get(5..9)) {
            (ZooKeeperCall::MultiRead, Some(code)) => i32::from_be_bytes(code.try_into()?),
            _ => reply.header.err,
        };
        Ok(format!("{code} {}", String::from_utf8_lossy(&reply.body)))
    }

    fn send_grpc(&self, call: GrpcCall, subject: &Subject) -> String {
        let (group, key) = if subject.kind == Rule {
            ("dubbo", "{name}.tag-router")
        } else {
            ("G", "{name}")
        };
        let config = NacosConfigKey {
            data_id: subject.fill(key),
            group: group.to_owned(),
            tenant: String::new(),
        };
        let service = NacosServiceKey {
            namespace: "public".to_owned(),
            service_name: subject.fill(if subject.kind == Provider {
                "providers:{name}::"
            } else {
                "{name}"
            }),
            group_name: "DEFAULT_GROUP".to_owned(),
        };
        let grpc = &self.grpc;
        match call {
            GrpcCall::QueryConfig => show(grpc.call(&ConfigQueryRequest::new(config))),
            GrpcCall::PublishConfig => show(grpc.call(&ConfigPublishRequest::new(config, "forged"))),
            GrpcCall::RemoveConfig => show(grpc.call(&ConfigRemoveRequest::new(config))),
            GrpcCall::QueryService => show(grpc.call(&ServiceQueryRequest::new(service, String::new(), false, 0))),
            GrpcCall::Subscribe => show(grpc.call(&SubscribeServiceRequest::new(service, true, String::new()))),
            GrpcCall::Register => {
                let metadata = [
                    ("protocol", "dubbo"),
                    ("path", &subject.name),
                    ("interface", &subject.name),
                ];
                let metadata = BTreeMap::from(metadata.map(|(name, value)| (name.to_owned(), value.to_owned())));
                let instance = Instance::new("10.8.0.1", 80, metadata);
                show(grpc.call(&InstanceRequest::new(service, RegisterOp::RegisterInstance, instance)))
            }
        }
    }

    fn send_dubbo(&mut self, method: &str, subject: &Subject) -> String {
        let query = subject.fill("consumer://10.8.0.1/{name}?category=providers");
        match method {
            "lookup" => show(self.dubbo.lookup(&query)),
            "register" => show(self.dubbo.register(&subject.fill("{url}"))),
            _ => {
                self.dubbo.clear_notifications();
                let subscribed = self.dubbo.subscribe(&query, 1);
                show(subscribed.and_then(|()| self.dubbo.next_notification(TIMEOUT)))
            }
        }
    }
}

fn show(response: Result<impl std::fmt::Debug>) -> String {
    response.map_or_else(|rejection| rejection.to_string(), |response| format!("{response:?}"))
}
