//! Registers the providers of a fleet through one protocol, and reads their lists through the same one.
//!
//! A process of the SDK keeps a session with its connection. The clients of HTTP ask for leases that outlast the
//! run, so they need no heartbeats.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use hyper::Method;
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderValue};
use orana_api::client::{ApiClient, HttpSettings};
use orana_api::instances::InstanceRequest;
use orana_core::{ServiceUrl, percent};
use orana_discovery::{Registration, Registry, ServiceQuery};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::providers::{Fleet, PORT, Provider};
use crate::product::all_protocols::AllProtocols;

const LEASE: Duration = Duration::from_secs(3_600);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(180);
/// Eureka sends the whole fleet in one answer.
const MAX_RESPONSE_BYTES: usize = 1 << 30;

/// A way into the server.
#[derive(Clone, Copy)]
pub(super) enum Protocol {
    ZooKeeper,
    NacosGrpc,
    NacosHttp,
    Eureka,
    /// `/v1/instances` as the SDK uses it: the id of an instance is its URL.
    ApiWithUrls,
    /// `/v1/instances` as any other application uses it.
    ApiWithMetadata,
}

/// The clients of one protocol of one server.
pub(super) struct FleetClient {
    protocol: Protocol,
    address: SocketAddr,
    http: ApiClient,
}

/// The session of a process. Its providers are registered until it is dropped.
pub(super) struct ProcessSession {
    _registrations: Vec<Registration>,
    _registry: Registry,
}

#[derive(Deserialize)]
struct NacosList {
    hosts: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
struct EurekaRegistry {
    applications: EurekaApplications,
}

#[derive(Deserialize)]
struct EurekaApplications {
    application: Vec<EurekaApplication>,
}

#[derive(Deserialize)]
struct EurekaApplication {
    instance: Vec<IgnoredAny>,
}

impl Protocol {
    pub(super) const ALL: [Protocol; 6] = [
        Protocol::ZooKeeper,
        Protocol::NacosGrpc,
        Protocol::NacosHttp,
        Protocol::Eureka,
        Protocol::ApiWithUrls,
        Protocol::ApiWithMetadata,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Protocol::ZooKeeper => "ZooKeeper",
            Protocol::NacosGrpc => "Nacos, gRPC",
            Protocol::NacosHttp => "Nacos, HTTP",
            Protocol::Eureka => "Eureka",
            Protocol::ApiWithUrls => "`/v1/instances`, URLs of the SDK",
            Protocol::ApiWithMetadata => "`/v1/instances`, metadata",
        }
    }
}

impl FleetClient {
    pub(super) fn new(protocol: Protocol, server: &AllProtocols) -> FleetClient {
        let address = match protocol {
            Protocol::ZooKeeper => server.zookeeper,
            Protocol::NacosGrpc | Protocol::NacosHttp => server.nacos,
            Protocol::Eureka => server.eureka,
            Protocol::ApiWithUrls | Protocol::ApiWithMetadata => server.http,
        };
        let http = ApiClient::new(
            format!("http://{address}"),
            HttpSettings::new(REQUEST_TIMEOUT, MAX_RESPONSE_BYTES),
        );
        let http = http.with_header(ACCEPT, HeaderValue::from_static("application/json"));
        FleetClient {
            protocol,
            address,
            http,
        }
    }

    /// Registers the providers of one process.
    pub(super) async fn start_process(&self, providers: Vec<Provider>) -> Result<Option<ProcessSession>> {
        match self.protocol {
            Protocol::ZooKeeper => return self.open_session("zookeeper", providers).await.map(Some),
            Protocol::NacosGrpc => return self.open_session("nacos", providers).await.map(Some),
            Protocol::ApiWithUrls => return self.open_session("orana", providers).await.map(Some),
            Protocol::NacosHttp => self.register_in_nacos(providers).await?,
            Protocol::Eureka => self.register_in_eureka(providers).await?,
            Protocol::ApiWithMetadata => self.register_with_metadata(providers).await?,
        }
        Ok(None)
    }

    /// Fails unless the lists have all providers.
    pub(super) async fn read_all_lists(&self, fleet: Fleet) -> Result<()> {
        let mut listed = 0;
        match self.protocol {
            Protocol::ZooKeeper => listed = self.look_up_all("zookeeper", fleet).await?,
            Protocol::NacosGrpc => listed = self.look_up_all("nacos", fleet).await?,
            Protocol::ApiWithUrls => listed = self.look_up_all("orana", fleet).await?,
            Protocol::NacosHttp => {
                for interface in fleet.interface_names() {
                    let target = format!("/nacos/v1/ns/instance/list?serviceName=providers:{interface}::");
                    listed += self.http.get::<NacosList>(&target).await?.hosts.len();
                }
            }
            Protocol::Eureka => {
                let registry: EurekaRegistry = self.http.get("/eureka/apps").await?;
                listed = registry
                    .applications
                    .application
                    .iter()
                    .map(|one| one.instance.len())
                    .sum();
            }
            Protocol::ApiWithMetadata => {
                for interface in fleet.interface_names() {
                    listed += self.http.instances(&interface).await?.instances.len();
                }
            }
        }
        ensure!(
            listed == fleet.provider_count(),
            "the lists have {listed} of {} providers",
            fleet.provider_count()
        );
        Ok(())
    }

    fn connect(&self, scheme: &str) -> Result<Registry> {
        let url = format!(
            "{scheme}://{}?file-cache=false&timeout=60000&session=60000",
            self.address
        );
        Ok(Registry::builder(&ServiceUrl::parse(&url)?).build()?)
    }

    async fn open_session(&self, scheme: &str, providers: Vec<Provider>) -> Result<ProcessSession> {
        let registry = self.connect(scheme)?;
        let mut registrations = Vec::new();
        for provider in providers {
            registrations.push(registry.register(&provider.to_url()).await?);
        }
        Ok(ProcessSession {
            _registrations: registrations,
            _registry: registry,
        })
    }

    async fn look_up_all(&self, scheme: &str, fleet: Fleet) -> Result<usize> {
        let registry = self.connect(scheme)?;
        let mut listed = 0;
        for interface in fleet.interface_names() {
            let consumer = ServiceUrl::parse(&format!(
                "consumer://127.0.0.1/{interface}?interface={interface}&category=providers"
            ))?;
            listed += registry.lookup(&ServiceQuery::from_url(&consumer)?).await?.len();
        }
        registry.close().await;
        Ok(listed)
    }

    async fn register_in_nacos(&self, providers: Vec<Provider>) -> Result<()> {
        let form = HeaderValue::from_static("application/x-www-form-urlencoded");
        let http = self.http.clone().with_header(CONTENT_TYPE, form);
        for Provider {
            interface,
            host,
            mut parameters,
        } in providers
        {
            let lease = LEASE.as_millis().to_string();
            let added = [
                ("protocol", "dubbo"),
                ("path", &interface),
                ("category", "providers"),
                ("preserved.heart.beat.timeout", &lease),
                ("preserved.ip.delete.timeout", &lease),
            ];
            parameters.extend(added.map(|(name, value)| (name.to_owned(), value.to_owned())));
            let metadata = serde_json::to_string(&parameters)?;
            let body = format!(
                "serviceName=providers:{interface}::&ip={host}&port={PORT}&metadata={}",
                percent::encode(&metadata)
            );
            http.exchange(Method::POST, "/nacos/v1/ns/instance", body.into())
                .await?;
        }
        Ok(())
    }

    async fn register_in_eureka(&self, providers: Vec<Provider>) -> Result<()> {
        for Provider {
            interface,
            host,
            parameters,
        } in providers
        {
            let application = interface.to_uppercase();
            let registration = json!({"instance": {
                "instanceId": format!("{host}:{PORT}"), "app": application, "vipAddress": interface,
                "hostName": host, "ipAddr": host, "port": {"$": PORT, "@enabled": "true"}, "status": "UP",
                "dataCenterInfo": {"name": "MyOwn"}, "leaseInfo": {"durationInSecs": LEASE.as_secs()},
                "metadata": parameters,
            }});
            let body = Bytes::from(registration.to_string());
            self.http
                .exchange(Method::POST, &format!("/eureka/apps/{application}"), body)
                .await?;
        }
        Ok(())
    }

    async fn register_with_metadata(&self, providers: Vec<Provider>) -> Result<()> {
        let granted = self.http.grant_lease(LEASE).await.context("no lease")?;
        for Provider {
            interface,
            host,
            parameters,
        } in providers
        {
            let request = InstanceRequest {
                service: interface,
                address: Some(format!("{host}:{PORT}")),
                metadata: parameters,
                lease: Some(granted.lease.clone()),
                ..InstanceRequest::default()
            };
            self.http.register(&request).await?;
        }
        Ok(())
    }
}
