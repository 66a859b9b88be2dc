//! A client of the HTTP API of Nacos 1, on one persistent connection.
//!
//! Instances have numbers. Each service has [`INSTANCES_PER_SERVICE`] consecutive ones.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HOST};
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::net::TcpStream;

pub(crate) const INSTANCES_PER_SERVICE: usize = 50;

const INSTANCE_PORT: u16 = 8080;

/// `{"zone":"east","version":"1.0"}`, encoded for a query.
const METADATA: &str = "%7B%22zone%22%3A%22east%22%2C%22version%22%3A%221.0%22%7D";

/// The code with which a server answers the heartbeat of an instance that it knows.
const BEAT_ACCEPTED: u32 = 10_200;

pub(crate) struct NacosClient {
    address: String,
    sender: SendRequest<Empty<Bytes>>,
}

#[derive(Deserialize)]
struct BeatResponse {
    code: u32,
}

#[derive(Deserialize)]
struct ListResponse {
    hosts: Vec<ListedInstance>,
}

#[derive(Deserialize)]
struct ListedInstance {
    ip: Ipv4Addr,
}

impl NacosClient {
    pub(crate) async fn connect(address: SocketAddr) -> Result<NacosClient> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // An error of the connection also fails its next request.
        tokio::spawn(connection);
        Ok(NacosClient {
            address: address.to_string(),
            sender,
        })
    }

    /// Registers an ephemeral instance.
    pub(crate) async fn register(&mut self, instance: usize) -> Result<()> {
        let target = format!("/nacos/v1/ns/instance?{}&metadata={METADATA}", instance_query(instance));
        let body = self.request(Method::POST, &target).await?;
        ensure!(body == "ok", "a registration is answered with {body:?}");
        Ok(())
    }

    /// Sends the heartbeat of a registered instance.
    pub(crate) async fn beat(&mut self, instance: usize) -> Result<()> {
        let target = format!("/nacos/v1/ns/instance/beat?{}", instance_query(instance));
        let body = self.request(Method::PUT, &target).await?;
        let response: BeatResponse = serde_json::from_slice(&body)?;
        ensure!(response.code == BEAT_ACCEPTED, "a heartbeat is answered with {body:?}");
        Ok(())
    }

    /// The list of a service, in JSON.
    pub(crate) async fn list(&mut self, service: usize) -> Result<Bytes> {
        // The products have different defaults for `healthyOnly`.
        let target = format!(
            "/nacos/v1/ns/instance/list?serviceName={}&healthyOnly=false",
            service_name(service)
        );
        self.request(Method::GET, &target).await
    }

    /// Fails unless the services have exactly the instances `0..count`.
    pub(crate) async fn check_stored(&mut self, count: usize) -> Result<()> {
        let instances: Vec<_> = (0..count).map(instance_ip).collect();
        for (service, expected) in instances.chunks(INSTANCES_PER_SERVICE).enumerate() {
            let response: ListResponse = serde_json::from_slice(&self.list(service).await?)?;
            let mut listed: Vec<_> = response.hosts.iter().map(|instance| instance.ip).collect();
            listed.sort_unstable();
            ensure!(listed == expected, "service {service} has the instances {listed:?}");
        }
        Ok(())
    }

    /// Fails unless the server stores a configuration and returns it.
    pub(crate) async fn check_config_is_stored(&mut self) -> Result<()> {
        let target = "/nacos/v1/cs/configs?group=bench&dataId=ready";
        self.request(Method::POST, &format!("{target}&content=yes")).await?;
        let content = self.request(Method::GET, target).await?;
        ensure!(content == "yes", "the configuration is {content:?}");
        Ok(())
    }

    async fn request(&mut self, method: Method, target: &str) -> Result<Bytes> {
        let request = Request::builder()
            .method(method)
            .uri(target)
            .header(HOST, &self.address)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(CONTENT_LENGTH, 0)
            .body(Empty::new())?;
        self.sender.ready().await.context("the connection has ended")?;
        let response = self.sender.send_request(request).await?;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        ensure!(status.is_success(), "{target} is answered with {status}: {body:?}");
        Ok(body)
    }
}

pub(crate) fn service_name(service: usize) -> String {
    format!("service-{service}")
}

/// The address of an instance, as `HOST:PORT`. Nothing listens there, and nothing connects to it.
pub(crate) fn instance_address(instance: usize) -> String {
    format!("{}:{INSTANCE_PORT}", instance_ip(instance))
}

fn instance_ip(instance: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + instance as u32)
}

fn instance_query(instance: usize) -> String {
    let service = service_name(instance / INSTANCES_PER_SERVICE);
    let ip = instance_ip(instance);
    format!("serviceName=DEFAULT_GROUP%40%40{service}&ip={ip}&port={INSTANCE_PORT}")
}
