//! Staged rollouts and the readiness gate, with stand-ins for Spring applications. `cluster::chaos` has real ones.

mod gates;
mod rollouts;

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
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

/// An instance of `order` on its own loopback address, whose HTTP port answers every request with one status.
struct Pod {
    address: SocketAddr,
    status: Arc<AtomicU16>,
    naming: NacosConnection,
}

fn serve_status(listener: &TcpListener, status: &Arc<AtomicU16>) {
    let mut hanging = Vec::new();
    for mut client in listener.incoming().flatten() {
        match status.load(Ordering::Relaxed) {
            HANGS => hanging.push(client),
            status => {
                let _ = client.read(&mut [0; 1_024]);
                let _ = write!(client, "HTTP/1.1 {status} -\r\ncontent-length: 0\r\n\r\n");
            }
        }
    }
}

impl Pod {
    fn start(ports: ProtocolPorts, number: u8, status: u16) -> Result<Pod> {
        let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 56, number), 0))?;
        let address = listener.local_addr()?;
        let pod = Pod {
            address,
            status: Arc::new(status.into()),
            naming: NacosConnection::open_as(ports.nacos, &address.ip().to_string(), &[])?,
        };
        let status = pod.status.clone();
        thread::spawn(move || serve_status(&listener, &status));
        pod.send(RegisterOp::RegisterInstance)?;
        Ok(pod)
    }

    fn answer_with(&self, status: u16) {
        self.status.store(status, Ordering::Relaxed);
    }

    fn send(&self, operation: RegisterOp) -> Result<()> {
        let service = NacosServiceKey {
            namespace: "public".to_owned(),
            service_name: SERVICE.to_owned(),
            group_name: "DEFAULT_GROUP".to_owned(),
        };
        let instance = Instance::new(&self.address.ip().to_string(), self.address.port(), BTreeMap::new());
        self.naming
            .call(&InstanceRequest::new(service, operation, instance))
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
