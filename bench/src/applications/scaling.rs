//! `cargo xtask bench scaling`: the CPU time of one operation on a server with 1, 10 and 100 times the data.
//!
//! A row should stay flat. One that grows shows an operation that visits data which it does not concern.

use std::fmt::Write;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use orana_wire::nacos::NacosRequest;
use orana_wire::nacos::config::{ConfigPublishRequest, ConfigQueryRequest};
use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::setup::ConnectionPurpose;
use tokio::time::sleep;
use zookeeper_client::{Acls, Client, CreateMode};

use super::client::{ClientContext, ClientIdentity, Patience, StandaloneClient};
use super::plan;
use crate::product::all_protocols::AllProtocols;
use crate::report::{grouped_digits, three_digits};
use crate::{host, load};

const FACTORS: [usize; 3] = [1, 10, 100];
const CALLERS: usize = 32;
const FIRST_IP: Ipv4Addr = Ipv4Addr::new(127, 4, 0, 1);
const LARGE_SERVICE: &str = "large";
const RESPONSE_LIMIT: Duration = Duration::from_secs(60);
/// Lets the server's background work catch up with the data.
const SETTLE_TIME: Duration = Duration::from_secs(3);

/// The size of a run.
#[derive(Args)]
pub(crate) struct ScalingArguments {
    /// The smallest number of services, of configs, and of instances in one large service
    #[arg(long, value_name = "N", default_value_t = 500)]
    size: usize,
    /// The number of operations of each kind
    #[arg(long, value_name = "N", default_value_t = 4_000)]
    operations: usize,
}

#[derive(Clone, Copy)]
enum Operation {
    /// Prepares the data: one service, one config, and one instance of the large service.
    AddData,
    QueryService,
    QueryConfig,
    UpdateConfig,
    UpdateInstance,
    UpdateInLargeService,
    RegisterNewService,
    CreateZooKeeperApplication,
}

/// The operations that add data come last.
const ROWS: [(&str, Operation); 7] = [
    ("query a service", Operation::QueryService),
    ("query a config", Operation::QueryConfig),
    ("update a config", Operation::UpdateConfig),
    (
        "update an instance of a connection with all services",
        Operation::UpdateInstance,
    ),
    (
        "update an instance of the large service",
        Operation::UpdateInLargeService,
    ),
    (
        "register the first instance of a service",
        Operation::RegisterNewService,
    ),
    (
        "create an application over ZooKeeper",
        Operation::CreateZooKeeperApplication,
    ),
];

#[derive(Clone)]
struct OperationSender {
    operation: Operation,
    /// Has registered all small services.
    gateway: Arc<StandaloneClient>,
    /// Only this caller uses it.
    own: Arc<StandaloneClient>,
    own_ip: Ipv4Addr,
    session: Client,
    size: usize,
}

/// Returns a table in Markdown.
pub(crate) async fn run(arguments: &ScalingArguments) -> Result<String> {
    let sizes = FACTORS.map(|factor| factor * arguments.size);
    let mut columns = Vec::new();
    for size in sizes {
        eprintln!("scaling: {size}");
        let costs = measure(size, arguments.operations).await;
        columns.push(costs.with_context(|| format!("at the size {size}"))?);
    }
    let sizes = sizes.map(grouped_digits).join(" | ");
    let mut table = format!("| Server CPU, µs | {sizes} |\n|---|--:|--:|--:|");
    for (row, (title, _)) in ROWS.iter().enumerate() {
        write!(table, "\n| {title} |")?;
        for costs in &columns {
            write!(table, " {} |", three_digits(costs[row]))?;
        }
    }
    Ok(table)
}

/// The cost of each row on a new server, in microseconds.
async fn measure(size: usize, operations: usize) -> Result<Vec<f64>> {
    let server = AllProtocols::start().await?;
    let context = ClientContext::new(vec![server.nacos], Patience::JavaDefaults, 2 * CALLERS);
    let connect = async |ip| {
        let identity = ClientIdentity {
            ip,
            application: "scaling".to_owned(),
            credentials: None,
        };
        let client = StandaloneClient::connect(&context, identity, ConnectionPurpose::Naming).await;
        client.map(Arc::new)
    };
    let gateway = connect(FIRST_IP).await?;
    let session = Client::connect(&server.zookeeper.to_string()).await?;
    let persistent = CreateMode::Persistent.with_acls(Acls::anyone_all());
    session
        .mkdir(&format!("/services/{LARGE_SERVICE}"), &persistent)
        .await?;
    let mut senders = Vec::new();
    for number in 1..=CALLERS {
        let own_ip = plan::nth_ip(FIRST_IP, number);
        senders.push(OperationSender {
            operation: Operation::AddData,
            gateway: gateway.clone(),
            own: connect(own_ip).await?,
            own_ip,
            session: session.clone(),
            size,
        });
    }
    load::send(senders.clone(), size).await?;

    let process = [server.process.id()?];
    let mut costs = Vec::new();
    for (title, operation) in ROWS {
        senders.iter_mut().for_each(|sender| sender.operation = operation);
        sleep(SETTLE_TIME).await;
        let before = host::cpu_time(&process)?;
        load::send(senders.clone(), operations).await.context(title)?;
        let used = host::cpu_time(&process)? - before;
        costs.push(used.as_secs_f64() * 1e6 / operations as f64);
    }
    Ok(costs)
}

impl load::Caller for OperationSender {
    async fn call(&mut self, number: usize) -> Result<()> {
        let name = format!("app-{}", number % self.size);
        let key = plan::config_key(&name);
        let register =
            |service: &str, ip, revision| plan::instance_request(service, RegisterOp::RegisterInstance, ip, revision);
        match self.operation {
            Operation::AddData => {
                send(&self.gateway, &register(&name, FIRST_IP, 0)).await?;
                send(&self.own, &ConfigPublishRequest::new(key, "first")).await?;
                self.add_to_large_service(number).await
            }
            Operation::QueryService => send(&self.own, &plan::query_request(&name)).await,
            Operation::QueryConfig => send(&self.own, &ConfigQueryRequest::new(key)).await,
            Operation::UpdateConfig => send(&self.own, &ConfigPublishRequest::new(key, &number.to_string())).await,
            Operation::UpdateInstance => send(&self.gateway, &register(&name, FIRST_IP, number + 1)).await,
            Operation::UpdateInLargeService => send(&self.own, &register(LARGE_SERVICE, self.own_ip, number)).await,
            Operation::RegisterNewService => send(&self.own, &register(&format!("new-{number}"), self.own_ip, 0)).await,
            Operation::CreateZooKeeperApplication => {
                let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
                self.session
                    .create(&format!("/services/zk-{number}"), b"", &options)
                    .await?;
                Ok(())
            }
        }
    }
}

impl OperationSender {
    /// As Spring Cloud ZooKeeper does. A Nacos connection could register only one instance of a service at a time.
    async fn add_to_large_service(&self, number: usize) -> Result<()> {
        let id = number.to_string();
        let instance = serde_json::json!({
            "name": LARGE_SERVICE,
            "id": id,
            "address": plan::nth_ip(Ipv4Addr::new(127, 8, 0, 1), number),
            "port": 8080,
            "registrationTimeUTC": 1,
        });
        let options = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
        let path = format!("/services/{LARGE_SERVICE}/{id}");
        self.session
            .create(&path, instance.to_string().as_bytes(), &options)
            .await?;
        Ok(())
    }
}

async fn send<R: NacosRequest>(client: &StandaloneClient, request: &R) -> Result<()> {
    let response = client.rpc.request_once(request, RESPONSE_LIMIT).await;
    response
        .map(drop)
        .map_err(|error| anyhow!("{} failed: {error:?}", R::KIND))
}

#[cfg(test)]
mod interop {
    use super::*;

    #[tokio::test]
    #[ignore = "tier 2: cargo xtask interop"]
    async fn a_tiny_server_has_a_cost_for_each_operation() {
        assert_eq!(measure(10, 50).await.unwrap().len(), ROWS.len());
    }
}
