//! Clients of each protocol at one site: they register instances, and read the lists.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use orana_api::encode_segment;
use orana_core::{ServiceUrl, percent};
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::clients::tree::instance_metadata;
use orana_tests::scenario::eventually;
use orana_tests::servers::test_sites::{SITE_TIMEOUT, TestLink, TestSite};
use orana_tests::{TestScenario, run_scenario};
use orana_wire::dubbo::JavaPackage;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp, ServiceInfo, ServiceQueryRequest};
use orana_wire::zookeeper::{OpCode, ServerReply};
use serde_json::{Value, json};

/// The port of the instances in east.
pub(super) const LOCAL: u16 = 1001;
/// The port of those in west.
pub(super) const REMOTE: u16 = 2001;

/// The sessions send no pings.
pub(super) const SESSION_TIMEOUT_MS: i32 = 600_000;
const SETTINGS: [(&str, &str); 2] = [("mass-expiry-hold", "0s"), ("max-session-timeout", "600s")];
const SPRING_CLASS: &str = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Channel {
    ZooKeeper,
    NacosGrpc,
    NacosHttp,
    Eureka,
    Http,
    Dubbo,
}

/// An application, or a version and group of an interface.
#[derive(Clone, Debug)]
pub(super) struct TestService {
    name: String,
    variant: Option<(&'static str, &'static str)>,
}

/// An instance that a client would call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ListRow {
    pub port: u16,
    pub zone: Option<String>,
    pub site: Option<String>,
}

pub(super) struct SiteClients {
    pub requests: ProtocolClients,
    pub session: RawClient,
    pub connection: NacosConnection,
    pub dubbo: DubboRegistryClient,
}

/// East follows west.
pub(super) struct TwoSites {
    pub east: TestSite,
    pub west: TestSite,
    pub link: TestLink,
    pub local: SiteClients,
    pub remote: SiteClients,
}

pub(super) fn run_with_two_sites(name: &str, test: impl FnOnce(&mut TwoSites) -> Result<()>) {
    run_scenario(name, 0, |scenario| test(&mut TwoSites::start(scenario, &[])?));
}

impl TwoSites {
    pub(super) fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<TwoSites> {
        let settings = [&SETTINGS[..], settings].concat();
        let east = TestSite::start_with(scenario, "east", 1, &settings)?;
        let west = TestSite::start_with(scenario, "west", 1, &settings)?;
        Ok(TwoSites {
            link: east.follow(&west)?,
            local: SiteClients::connect(&east)?,
            remote: SiteClients::connect(&west)?,
            east,
            west,
        })
    }

    /// Registers an instance in west, and waits until the clients of east have it.
    pub(super) fn register_remote(&mut self, service: &TestService, channel: Channel) -> Result<()> {
        self.remote.register(service, channel, REMOTE)?;
        self.local.wait_for_ports(service, &[REMOTE])
    }
}

impl TestService {
    pub(super) fn application(name: &str) -> TestService {
        TestService {
            name: name.to_lowercase(),
            variant: None,
        }
    }

    pub(super) fn interface(name: &str, version: &'static str, group: &'static str) -> TestService {
        TestService {
            name: format!("org.shop.{name}"),
            variant: Some((version, group)),
        }
    }

    /// The protocols through which clients register and read it.
    pub(super) fn channels(&self) -> [Channel; 5] {
        use Channel::{Dubbo, Eureka, Http, NacosGrpc, NacosHttp, ZooKeeper};
        match self.variant {
            Some(_) => [ZooKeeper, NacosGrpc, NacosHttp, Http, Dubbo],
            None => [ZooKeeper, NacosGrpc, NacosHttp, Http, Eureka],
        }
    }

    /// Its id for operators.
    pub(super) fn id(&self) -> String {
        match self.variant {
            Some((version, group)) => format!("{}:{version}:{group}", self.name),
            None => self.name.clone(),
        }
    }

    pub(super) fn directory(&self) -> String {
        match self.variant {
            Some(_) => format!("/dubbo/{}/providers", self.name),
            None => format!("/services/{}", self.name),
        }
    }

    pub(super) fn nacos_key(&self) -> NacosServiceKey {
        NacosServiceKey {
            namespace: "public".to_owned(),
            group_name: "DEFAULT_GROUP".to_owned(),
            service_name: match self.variant {
                Some(_) => format!("providers:{}", self.id()),
                None => self.id(),
            },
        }
    }

    /// The URL with which a consumer asks `dubbo://`.
    pub(super) fn consumer_url(&self) -> String {
        format!(
            "consumer://{HOST}/{}?{}&category=providers",
            self.name,
            self.parameters()
        )
    }

    fn parameters(&self) -> String {
        let (version, group) = self.variant.unwrap_or_default();
        format!("interface={}&version={version}&group={group}", self.name)
    }

    fn provider_url(&self, port: u16) -> String {
        let parameters = self.parameters();
        format!(
            "dubbo://{HOST}:{port}/{}?application=shop&methods=find&{parameters}",
            self.name
        )
    }

    fn node(&self, port: u16) -> String {
        match self.variant {
            Some(_) => format!("{}/{}", self.directory(), percent::encode(&self.provider_url(port))),
            None => format!("{}/node-{port}", self.directory()),
        }
    }

    fn http_path(&self) -> String {
        match self.variant {
            Some(_) => format!("/v1/instances/{}", encode_segment(&self.directory())),
            None => format!("/v1/instances/{}", self.name),
        }
    }

    /// `None` for another version or group.
    fn row_of_url(&self, url: &ServiceUrl) -> Option<ListRow> {
        let variant = url.parameter("version").zip(url.parameter("group"));
        (variant == self.variant).then(|| ListRow {
            port: url.port().unwrap_or_default(),
            zone: url.parameter("zone").map(str::to_owned),
            site: url.parameter("orana.site").map(str::to_owned),
        })
    }
}

impl ListRow {
    pub(super) fn local() -> ListRow {
        ListRow {
            port: LOCAL,
            zone: None,
            site: None,
        }
    }

    pub(super) fn remote() -> ListRow {
        ListRow {
            port: REMOTE,
            zone: Some("west".to_owned()),
            site: Some("west".to_owned()),
        }
    }

    fn new(port: &Value, zone: &Value, metadata: &Value) -> ListRow {
        let port = port.as_str().map_or(port.to_string(), str::to_owned);
        ListRow {
            port: port.rsplit(':').next().and_then(|last| last.parse().ok()).unwrap_or(0),
            zone: zone.as_str().filter(|zone| *zone != "DEFAULT").map(str::to_owned),
            site: metadata["orana.site"].as_str().map(str::to_owned),
        }
    }
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The instances in a document of Eureka with several applications.
pub(super) fn eureka_instances(document: &Value) -> impl Iterator<Item = &Value> {
    items(&document["applications"]["application"]).flat_map(|application| items(&application["instance"]))
}

/// What a Nacos client selects from a list.
pub(super) fn nacos_rows(list: ServiceInfo) -> Vec<ListRow> {
    let hosts = list.hosts.into_iter().flat_map(|hosts| hosts.instances);
    let usable = hosts.filter(|host| host.healthy && host.enabled);
    let row = |host: Instance| ListRow::new(&json!(host.port), &json!(host.cluster_name), &json!(host.metadata));
    usable.map(row).collect()
}

impl SiteClients {
    pub(super) fn connect(site: &TestSite) -> Result<SiteClients> {
        let ports = site.ports();
        Ok(SiteClients {
            requests: site.clients()?,
            session: RawClient::connect(ports.zookeeper, SESSION_TIMEOUT_MS)?,
            connection: NacosConnection::open(ports.nacos)?,
            dubbo: DubboRegistryClient::connect(ports.dubbo, JavaPackage::Apache)?,
        })
    }

    pub(super) fn register(&mut self, service: &TestService, channel: Channel, port: u16) -> Result<()> {
        match channel {
            Channel::ZooKeeper => {
                let payload = json!({"@class": SPRING_CLASS, "name": service.name, "metadata": {}});
                self.create_node(service, port, &payload)
            }
            Channel::NacosGrpc => self.send_over_grpc(service, RegisterOp::RegisterInstance, port),
            Channel::NacosHttp => {
                let metadata =
                    json!({"preserved.heart.beat.timeout": "600000", "preserved.ip.delete.timeout": "600000"});
                self.nacos_instance("POST", service, port, &[("metadata", &metadata.to_string())])
            }
            Channel::Eureka => self.requests.register_in_eureka(&eureka_instance(&service.name, port)),
            Channel::Http => {
                let mut request = json!({"service": service.name, "address": format!("{HOST}:{port}"), "ttl": "60m"});
                if service.variant.is_some() {
                    request = json!({"service": service.directory(), "id": percent::encode(&service.provider_url(port)), "ttl": "60m"});
                }
                self.requests.http("POST /v1/instances", &request.to_string()).map(drop)
            }
            Channel::Dubbo => self.dubbo.register(&service.provider_url(port)),
        }
    }

    pub(super) fn deregister(&mut self, service: &TestService, channel: Channel, port: u16) -> Result<()> {
        match channel {
            Channel::ZooKeeper => {
                let reply = self.session.call(&requests::delete(&service.node(port)))?;
                ensure!(reply.is_ok(), "{reply:?}");
                Ok(())
            }
            Channel::NacosGrpc => self.send_over_grpc(service, RegisterOp::DeregisterInstance, port),
            Channel::NacosHttp => self.nacos_instance("DELETE", service, port, &[]),
            Channel::Eureka => {
                let line = format!("DELETE apps/{}/eureka-{port}", service.name);
                self.requests.eureka(&line, "").map(drop)
            }
            Channel::Http => {
                let list = self.requests.http(&format!("GET {}", service.http_path()), "")?;
                let own = items(&list["instances"]).find(|one| one["address"] == format!("{HOST}:{port}"));
                let id = own.and_then(|own| own["id"].as_str()).context("no such instance")?;
                let line = format!("DELETE {}/{}", service.http_path(), encode_segment(id));
                self.requests.http(&line, "").map(drop)
            }
            Channel::Dubbo => self.dubbo.unregister(&service.provider_url(port)),
        }
    }

    /// Registers an instance as Curator does.
    pub(super) fn create_node(&mut self, service: &TestService, port: u16, payload: &Value) -> Result<()> {
        let path = service.node(port);
        for (end, _) in path.match_indices('/').skip(1) {
            self.session
                .call(&requests::create(&path[..end], b"", NodeMode::Persistent))?;
        }
        let data = json!({
            "name": service.name, "id": format!("node-{port}"), "address": HOST, "port": port, "payload": payload,
            "registrationTimeUTC": 1,
        });
        let data = data.to_string();
        let reply = self
            .session
            .call(&requests::create(&path, data.as_bytes(), NodeMode::Ephemeral))?;
        ensure!(reply.is_ok(), "creating {path}: {reply:?}");
        Ok(())
    }

    pub(super) fn nacos_instance(
        &self,
        method: &str,
        service: &TestService,
        port: u16,
        more: &[(&str, &str)],
    ) -> Result<()> {
        let name = service.nacos_key().service_name;
        let port = port.to_string();
        let fields = [&[("serviceName", &*name), ("ip", HOST), ("port", &*port)][..], more].concat();
        self.requests.nacos(&format!("{method} ns/instance"), &fields).map(drop)
    }

    fn send_over_grpc(&self, service: &TestService, operation: RegisterOp, port: u16) -> Result<()> {
        let instance = Instance::new(HOST, port, BTreeMap::new());
        let request = InstanceRequest::new(service.nacos_key(), operation, instance);
        self.connection.call(&request).map(drop)
    }

    /// The names of the nodes in the directory of a service.
    pub(super) fn node_names(&mut self, service: &TestService) -> Result<Vec<String>> {
        let reply = self.session.call(&requests::get_children(&service.directory()))?;
        if !reply.is_ok() {
            return Ok(Vec::new());
        }
        let ServerReply::Children(names) = reply.reply(OpCode::GetChildren)? else {
            bail!("no list: {reply:?}");
        };
        Ok(names.iter().map(ToString::to_string).collect())
    }

    /// The data of the nodes of an application.
    pub(super) fn nodes(&mut self, service: &TestService) -> Result<Vec<Value>> {
        let mut nodes = Vec::new();
        for name in self.node_names(service)? {
            let path = format!("{}/{name}", service.directory());
            let reply = self.session.call(&requests::get_data(&path))?;
            ensure!(reply.is_ok(), "reading {path}: {reply:?}");
            let ServerReply::Data(data, _) = reply.reply(OpCode::GetData)? else {
                bail!("no data: {reply:?}");
            };
            nodes.push(serde_json::from_slice(data.unwrap_or_default())?);
        }
        Ok(nodes)
    }

    /// The instances that a client of this protocol would call, in no order.
    pub(super) fn read(&mut self, service: &TestService, channel: Channel) -> Result<Vec<ListRow>> {
        let of_metadata = |port: &Value, metadata: &Value| ListRow::new(port, &metadata["zone"], metadata);
        let of_name = |name: &str| service.row_of_url(&ServiceUrl::from_node_name(name).ok()?);
        Ok(match channel {
            Channel::ZooKeeper if service.variant.is_some() => {
                let names = self.node_names(service)?;
                names.iter().filter_map(|name| of_name(name)).collect()
            }
            Channel::ZooKeeper => {
                let mut nodes = self.nodes(service)?;
                let suits_spring = |payload: &Value| payload.is_null() || payload["@class"] == SPRING_CLASS;
                nodes.retain(|node| suits_spring(&node["payload"]) && node["address"] == HOST);
                let row = |node: &Value| of_metadata(&node["port"], instance_metadata(node));
                nodes.iter().map(row).collect()
            }
            Channel::NacosGrpc => {
                let query = ServiceQueryRequest::new(service.nacos_key(), String::new(), false, 0);
                nacos_rows(self.connection.call(&query)?.service_info.context("no list")?)
            }
            Channel::NacosHttp => {
                let name = service.nacos_key().service_name;
                let list = self.requests.nacos("GET ns/instance/list", &[("serviceName", &name)])?;
                nacos_rows(serde_json::from_value(list)?)
            }
            Channel::Eureka => {
                let [all, of_vip] = ["apps".to_owned(), format!("vips/{}", service.name)].map(|path| {
                    let document = self.requests.eureka(&format!("GET {path}"), "")?;
                    let up = eureka_instances(&document).filter(|one| one["status"] == "UP");
                    let own = up.filter(|one| one["vipAddress"] == service.name);
                    anyhow::Ok(Vec::from_iter(
                        own.map(|one| of_metadata(&one["port"]["$"], &one["metadata"])),
                    ))
                });
                let all = all?;
                ensure!(all == of_vip?, "the list of the virtual address differs from {all:?}");
                all
            }
            Channel::Http => {
                let list = self.requests.http(&format!("GET {}", service.http_path()), "")?;
                let row = |one: &Value| match service.variant {
                    Some(_) => of_name(one["id"].as_str()?),
                    None => Some(of_metadata(&one["address"], &one["metadata"])),
                };
                let healthy = items(&list["instances"]).filter(|one| one["healthy"] == true);
                healthy.filter_map(row).collect()
            }
            Channel::Dubbo => {
                let urls = self.dubbo.lookup(&service.consumer_url())?;
                urls.iter().filter_map(|url| service.row_of_url(url)).collect()
            }
        })
    }

    /// Waits until `is_expected` holds for the sorted list of each protocol.
    pub(super) fn wait_for(&mut self, service: &TestService, is_expected: impl Fn(&[ListRow]) -> bool) -> Result<()> {
        for channel in service.channels() {
            eventually(SITE_TIMEOUT, || {
                let mut rows = self.read(service, channel)?;
                rows.sort();
                ensure!(is_expected(&rows), "{channel:?} lists {rows:?} for {service:?}");
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Waits until each protocol lists these sorted ports.
    pub(super) fn wait_for_ports(&mut self, service: &TestService, ports: &[u16]) -> Result<()> {
        let waited = self.wait_for(service, |rows| rows.iter().map(|row| &row.port).eq(ports));
        waited.with_context(|| format!("expected {ports:?}"))
    }
}
