//! `cargo xtask bench requests`: the CPU time that a server spends on one Nacos gRPC request of each kind.
//!
//! Each server is one member without authentication or TLS. The servers take turns, so that a change of the host's speed
//! affects all of them. `applications --peer` has the other two costs: a cold start, and the memory per process.

use std::fmt::Write;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use orana_wire::nacos::config::{ConfigPublishRequest, ConfigQueryRequest, NacosConfigKey};
use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::setup::{ConnectionPurpose, HealthCheckRequest};
use tokio::time::sleep;

use super::client::{ClientContext, ClientIdentity, Patience, ServerMessage, StandaloneClient};
use super::plan;
use crate::product::nacos_server::{NacosProduct, NacosServer};
use crate::report::three_digits;
use crate::result::RoundSummary;
use crate::{host, load, paths};

const CLIENTS: usize = 64;
const FIRST_CLIENT_IP: Ipv4Addr = Ipv4Addr::new(127, 0, 3, 1);
const READ_SERVICE: &str = "read";
const READ_INSTANCES: usize = 10;
const SMALL_CONFIG_BYTES: usize = 2_000;
const LARGE_CONFIG_BYTES: usize = 100_000;
/// The compiler of the Java server needs them.
const WARM_UP_ROUNDS: usize = 3;
const RESPONSE_LIMIT: Duration = Duration::from_secs(30);
/// The peers apply a write some time after their response.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// The servers and the size of a run.
#[derive(Args)]
pub(crate) struct RequestArguments {
    /// Another build of Orana to compare with
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// Measure neither r-nacos nor the Java server
    #[arg(long)]
    without_peers: bool,
    /// The number of requests in a round
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    requests: usize,
    /// The number of rounds, of which the table has the median
    #[arg(long, value_name = "N", default_value_t = 5)]
    rounds: usize,
}

#[derive(Clone, Copy)]
enum RequestKind {
    HealthCheck,
    ServiceQuery,
    ConfigQuery { bytes: usize },
    Registration,
}

const ROWS: [(&str, RequestKind); 5] = [
    ("health check", RequestKind::HealthCheck),
    ("service query, 10 instances", RequestKind::ServiceQuery),
    (
        "config query, 2 KB",
        RequestKind::ConfigQuery {
            bytes: SMALL_CONFIG_BYTES,
        },
    ),
    (
        "config query, 100 KB",
        RequestKind::ConfigQuery {
            bytes: LARGE_CONFIG_BYTES,
        },
    ),
    ("register or deregister", RequestKind::Registration),
];

/// A server with its clients, and the data that they read.
struct MeasuredServer {
    name: &'static str,
    clients: Vec<Arc<StandaloneClient>>,
    server: NacosServer,
}

struct RequestSender {
    client: Arc<StandaloneClient>,
    ip: Ipv4Addr,
    kind: RequestKind,
    is_registered: bool,
}

/// Returns a table in Markdown.
pub(crate) async fn run(arguments: &RequestArguments) -> Result<String> {
    let mut products = vec![("Orana", NacosProduct::Orana(paths::orana_binary()?))];
    products.extend(
        arguments
            .baseline
            .clone()
            .map(|binary| ("baseline", NacosProduct::Orana(binary))),
    );
    if !arguments.without_peers {
        products.push(("r-nacos", NacosProduct::Rnacos));
        products.extend(NacosProduct::java().map(|java| ("Nacos", java)));
    }
    let mut servers = Vec::new();
    for (name, product) in products {
        let server = MeasuredServer::start(name, &product).await;
        servers.push(server.with_context(|| format!("with {name}"))?);
    }
    let names = Vec::from_iter(servers.iter().map(|server| server.name));
    let mut table = format!(
        "| Server CPU, µs | {} |\n|---|{}",
        names.join(" | "),
        "--:|".repeat(names.len())
    );
    for (title, kind) in ROWS {
        let mut costs = vec![Vec::new(); servers.len()];
        for _ in 0..arguments.rounds {
            for (server, costs) in servers.iter().zip(&mut costs) {
                let cost = server.measure(kind, arguments.requests).await;
                costs.push(cost.with_context(|| format!("{title} with {}", server.name))?);
            }
        }
        write!(table, "\n| {title} |")?;
        for costs in costs {
            write!(table, " {} |", three_digits(RoundSummary::of(&costs)?.median))?;
        }
    }
    Ok(table)
}

impl MeasuredServer {
    async fn start(name: &'static str, product: &NacosProduct) -> Result<MeasuredServer> {
        let server = NacosServer::start_product(product).await?;
        let context = ClientContext::new(vec![server.address], Patience::JavaDefaults, 2 * CLIENTS);
        let mut clients = Vec::new();
        for number in 0..CLIENTS {
            let ip = plan::nth_ip(FIRST_CLIENT_IP, number);
            let identity = ClientIdentity {
                ip,
                application: "requests".to_owned(),
                credentials: None,
            };
            let client = StandaloneClient::connect(&context, identity, ConnectionPurpose::Naming).await?;
            if number < READ_INSTANCES {
                let registration = plan::instance_request(READ_SERVICE, RegisterOp::RegisterInstance, ip, 0);
                client.require(&registration).await?;
            }
            clients.push(Arc::new(client));
        }
        for bytes in [SMALL_CONFIG_BYTES, LARGE_CONFIG_BYTES] {
            let key = config_key(bytes);
            let content = String::from_iter(plan::config_content(&key).chars().cycle().take(bytes));
            clients[0].require(&ConfigPublishRequest::new(key, &content)).await?;
        }
        sleep(SETTLE_TIME).await;
        let measured = MeasuredServer { name, clients, server };
        if matches!(product, NacosProduct::Java(_)) {
            for (_, kind) in ROWS.repeat(WARM_UP_ROUNDS) {
                measured.measure(kind, 20_000).await?;
            }
        }
        Ok(measured)
    }

    /// The server's CPU time per request, in microseconds.
    async fn measure(&self, kind: RequestKind, requests: usize) -> Result<f64> {
        let senders = self.clients.iter().enumerate().map(|(number, client)| RequestSender {
            client: client.clone(),
            ip: plan::nth_ip(FIRST_CLIENT_IP, number),
            kind,
            is_registered: false,
        });
        let process = [self.server.process.id()?];
        let before = host::cpu_time(&process)?;
        load::send(senders.collect(), requests).await?;
        let used = host::cpu_time(&process)? - before;
        Ok(used.as_secs_f64() * 1e6 / requests as f64)
    }
}

impl load::Caller for RequestSender {
    async fn call(&mut self, number: usize) -> Result<()> {
        let rpc = &self.client.rpc;
        let response = match self.kind {
            RequestKind::HealthCheck => rpc.request_once(&HealthCheckRequest {}, RESPONSE_LIMIT).await,
            RequestKind::ServiceQuery => {
                rpc.request_once(&plan::query_request(READ_SERVICE), RESPONSE_LIMIT)
                    .await
            }
            RequestKind::ConfigQuery { bytes } => {
                let request = ConfigQueryRequest::new(config_key(bytes));
                rpc.request_once(&request, RESPONSE_LIMIT).await
            }
            RequestKind::Registration => {
                self.is_registered = !self.is_registered;
                let operation = match self.is_registered {
                    true => RegisterOp::RegisterInstance,
                    false => RegisterOp::DeregisterInstance,
                };
                let request = plan::instance_request(&format!("written-{}", self.ip), operation, self.ip, number);
                rpc.request_once(&request, RESPONSE_LIMIT).await
            }
        };
        let is_complete = match (self.kind, response.map_err(|error| anyhow!("{error:?}"))?.message) {
            (RequestKind::ServiceQuery, ServerMessage::List(list)) => list.instances.digest != 0,
            (RequestKind::ConfigQuery { bytes }, ServerMessage::Other(payload)) => payload.body().len() > bytes,
            (RequestKind::HealthCheck | RequestKind::Registration, ServerMessage::Other(_)) => true,
            _ => false,
        };
        ensure!(is_complete, "the response lacks its data");
        Ok(())
    }
}

fn config_key(bytes: usize) -> NacosConfigKey {
    plan::config_key(&format!("bytes-{bytes}"))
}

#[cfg(test)]
mod interop {
    use super::*;

    #[tokio::test]
    #[ignore = "tier 2: cargo xtask interop"]
    async fn a_tiny_run_reports_each_kind_of_request() {
        let arguments = RequestArguments {
            baseline: None,
            without_peers: true,
            requests: 200,
            rounds: 1,
        };
        let table = run(&arguments).await.unwrap();
        assert!(ROWS.iter().all(|(title, _)| table.contains(title)), "{table}");
    }
}
