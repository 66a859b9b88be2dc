//! Staged rollouts and the readiness gate, with stand-ins for Spring applications. `cluster::chaos` has real ones.

mod gates;
mod rollouts;

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp};

const TIMEOUT: Duration = Duration::from_secs(90);
const SERVICE: &str = "order";
const SETTINGS: &[(&str, &str)] = &[("health-check-networks", "127.0.0.0/8"), ("drain-apply-other", "100ms")];
/// In place of a status: the endpoint accepts connections and never responds.
const HANGS: u16 = 0;

/// `monitor:secret` for basic authentication.
const AUTHORIZATION: &str = "Basic bW9uaXRvcjpzZWNyZXQ=";

/// An instance of `order` on its own loopback address.
struct Pod {
    address: SocketAddr,
    actuator: Arc<Mutex<Actuator>>,
    naming: NacosConnection,
}

/// What the HTTP port of a pod responds.
#[derive(Default)]
struct Actuator {
    status: u16,
    /// Whether it is below the context path `/shop`, and needs [`AUTHORIZATION`].
    is_protected: bool,
    has_seen_credentials: bool,
    /// The requests that have succeeded and failed, if it exposes them.
    counters: Option<[u64; 2]>,
}

impl Actuator {
    fn respond(&mut self, request: &str) -> (u16, String) {
        let path = request.split(' ').nth(1).unwrap_or_default();
        self.has_seen_credentials |= request.contains(AUTHORIZATION);
        let line = |status, count| format!("http_server_requests_seconds_count{{status=\"{status}\"}} {count}\n");
        match self.counters {
            _ if self.is_protected && !path.starts_with("/shop/") => (404, String::new()),
            _ if self.is_protected && !request.contains(AUTHORIZATION) => (401, String::new()),
            Some([ok, failed]) if path.ends_with("/prometheus") => (200, line(200, ok) + &line(500, failed)),
            _ => (self.status, String::new()),
        }
    }
}

fn serve(listener: &TcpListener, actuator: &Mutex<Actuator>) {
    let mut hanging = Vec::new();
    for mut client in listener.incoming().flatten() {
        let mut request = [0; 1_024];
        let length = client.read(&mut request).unwrap_or_default();
        match actuator
            .lock()
            .unwrap()
            .respond(&String::from_utf8_lossy(&request[..length]))
        {
            (HANGS, _) => hanging.push(client),
            (status, body) => {
                _ = write!(
                    client,
                    "HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{body}",
                    body.len()
                )
            }
        }
    }
}

fn service_key() -> NacosServiceKey {
    NacosServiceKey {
        namespace: "public".to_owned(),
        service_name: SERVICE.to_owned(),
        group_name: "DEFAULT_GROUP".to_owned(),
    }
}

impl Pod {
    fn start(ports: ProtocolPorts, number: u8, status: u16) -> Result<Pod> {
        Pod::start_with(
            ports,
            number,
            Actuator {
                status,
                ..Actuator::default()
            },
        )
    }

    fn start_with(ports: ProtocolPorts, number: u8, actuator: Actuator) -> Result<Pod> {
        let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 56, number), 0))?;
        let address = listener.local_addr()?;
        let pod = Pod {
            address,
            actuator: Arc::new(actuator.into()),
            naming: NacosConnection::open_as(ports.nacos, &address.ip().to_string(), &[])?,
        };
        let actuator = pod.actuator.clone();
        thread::spawn(move || serve(&listener, &actuator));
        pod.send(RegisterOp::RegisterInstance)?;
        Ok(pod)
    }

    fn answer_with(&self, status: u16) {
        self.actuator.lock().unwrap().status = status;
    }

    fn send(&self, operation: RegisterOp) -> Result<()> {
        let instance = Instance::new(&self.address.ip().to_string(), self.address.port(), BTreeMap::new());
        self.naming
            .call(&InstanceRequest::new(service_key(), operation, instance))
            .map(drop)
    }
}

fn ensure_has(text: &str, parts: &[&str]) -> Result<()> {
    let missing = Vec::from_iter(parts.iter().filter(|part| !text.contains(**part)));
    ensure!(missing.is_empty(), "{missing:?} is missing from: {text}");
    Ok(())
}

fn ensure_shows(ports: ProtocolPorts, path: &str, parts: &[&str]) -> Result<()> {
    ensure_has(&http::request(ports.http, "GET", path, "", "")?.1, parts)
}

/// Fails unless `result` is an error with all these parts.
fn ensure_fails(result: Result<String>, parts: &[&str]) -> Result<()> {
    match result {
        Ok(output) => anyhow::bail!("expected an error with {parts:?}, but got: {output}"),
        Err(error) => ensure_has(&error.to_string(), parts),
    }
}

/// Sends a form of the console, and returns the status and the page.
fn submit(ports: ProtocolPorts, path: &str, form: &str) -> Result<(u16, String)> {
    let headers = "Content-Type: application/x-www-form-urlencoded\r\nSec-Fetch-Site: same-origin\r\n";
    http::request(ports.http, "POST", path, headers, form)
}
