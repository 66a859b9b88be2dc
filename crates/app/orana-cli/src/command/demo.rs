//! `orana demo`: a server on free loopback ports with a temporary directory, and a small shop that runs on it.
//!
//! The shop uses the server only as other clients do, over its ports. So all that the console shows of it is true.

mod configs;
mod dubbo_shop;
mod environment;
mod fleet;
mod plain_clients;

use std::fmt::Display;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::pin::pin;

use clap::Args;
use orana_api::TextList;
use orana_api::changes::{ApplyRuleTemplate, RuleTemplateKind};
use orana_api::client::ApiClient;
use orana_server::ReadyReport;
use orana_server::config::{ConfigSources, LogFormat, ServerConfig};
use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tracing::level_filters::LevelFilter;

use self::environment::{Environment, STAGES};
use self::plain_clients::MISCONFIGURED_NAMESPACE;
use crate::args::output_args::OutputArgs;
use crate::args::server_args::foreign_client;
use crate::discovery::registry::block_on;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::{logging, print};

/// Nacos clients expect gRPC at a port that is this much higher than the one in their address.
const GRPC_PORT_OFFSET: u16 = 1000;

/// How often a client tries to start.
const START_ATTEMPTS: usize = 5;

/// The arguments of `orana demo`.
#[derive(Args)]
pub(crate) struct DemoCommand {
    /// Adds a large fleet to production: 3,000 services, 30,000 instances, 2,000 clients and 5,000 configs
    #[arg(long)]
    large: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// Where the server of the demo is.
#[derive(Serialize)]
struct DemoAddresses {
    /// A URL.
    console: String,
    http: SocketAddr,
    nacos: SocketAddr,
    eureka: SocketAddr,
    zookeeper: SocketAddr,
    monitor: SocketAddr,
    /// The data directory.
    data: PathBuf,
}

impl DemoCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        logging::start(LevelFilter::ERROR, LogFormat::Text);
        orana_server::end_process_on_panic();
        super::keep_new_files_private();
        // It outlives the runtime, whose tasks write to it.
        let mut directory = None;
        block_on(async {
            // First, so that no signal can leave the directory behind.
            let ending = exit_signal().map_err(failure)?;
            let created = tempfile::Builder::new().prefix("orana-demo-").tempdir();
            let data = directory.insert(created.map_err(failure)?).path().join("data");
            Box::pin(self.serve(&data, ending)).await
        })?;
        directory.map_or(Ok(()), |directory| directory.close().map_err(failure))
    }

    /// Runs server and shop until `ending` completes, or one of them fails.
    async fn serve(&self, data: &Path, ending: impl Future<Output = ()>) -> Result<(), CommandError> {
        let (send_ready, ready) = oneshot::channel();
        let (stop, stopped) = oneshot::channel::<()>();
        let on_ready = |ready: &ReadyReport| drop(send_ready.send(DemoAddresses::new(ready, data)));
        let stopped = async { stopped.await.unwrap_or_default() };
        let mut server = pin!(orana_server::run(server_config(data)?, stopped, on_ready));
        let shop = async {
            let addresses = ready.await.ok().flatten();
            let addresses = addresses.ok_or_else(|| failure("the server has not opened all its ports"))?;
            self.run_shop(&addresses).await
        };
        let outcome = tokio::select! {
            biased;
            ended = &mut server => return ended.map_err(failure),
            () = ending => Ok(()),
            failed = Box::pin(shop) => failed,
        };
        drop(stop);
        server.await.map_err(failure)?;
        outcome
    }

    /// Returns only if the shop cannot start. Dropping the future stops it.
    async fn run_shop(&self, addresses: &DemoAddresses) -> Result<(), CommandError> {
        let api = foreign_client(&addresses.http.to_string());
        let mut running = Vec::new();
        for stage in &STAGES {
            let environment = Environment::new(stage, addresses);
            configs::publish(&api, stage).await?;
            running.push(tokio::try_join!(
                dubbo_shop::start(&environment),
                plain_clients::start(&environment)
            )?);
        }
        let _fleet = if self.large {
            let production = Environment::new(&STAGES[0], addresses);
            Some(Box::pin(fleet::start(&api, &production)).await?)
        } else {
            None
        };
        misroute_cart(&api).await?;
        if self.output.is_structured() {
            self.output.print_item(addresses)?;
        } else {
            print::text(&addresses.welcome())?;
        }
        std::future::pending().await
    }
}

impl DemoAddresses {
    fn new(ready: &ReadyReport, data: &Path) -> Option<DemoAddresses> {
        let http = ready.address("http")?;
        Some(DemoAddresses {
            console: format!("http://{http}"),
            http,
            nacos: ready.address("nacos")?,
            eureka: ready.address("eureka")?,
            zookeeper: ready.address("zookeeper")?,
            monitor: ready.address("monitor")?,
            data: data.to_owned(),
        })
    }

    fn welcome(&self) -> String {
        let DemoAddresses {
            console,
            http,
            nacos,
            eureka,
            zookeeper,
            ..
        } = self;
        format!(
            "\
A small shop runs on Orana, in three namespaces. Its console:

  {console}

Five things to try:

  1. The cart cannot reach the stock service. The Overview says why, and has the button that fixes it.
  2. Release a change of payment-service.yaml to one of its three listeners, and then to all:
     {console}/configs/public/SHOP/payment-service.yaml/rollout
  3. Call a provider from another terminal:
     orana call com.shop.StockService query '\"tea\"' --server {http}
  4. Find out why one process of payment-service does not get its config:
     {console}/?namespace={MISCONFIGURED_NAMESPACE}
  5. Change page-size from 50 to 5O, choose \"Roll out in stages\", and watch Orana roll it back:
     {console}/configs/public/SHOP/mall-search.yaml/edit

Your own clients can join: Nacos {nacos}, ZooKeeper {zookeeper}, Eureka http://{eureka}/eureka
Ctrl-C stops the demo and removes its data."
        )
    }
}

/// Starts a client again if it fails, as its supervisor would. On a busy host, its first requests can time out.
async fn with_restarts<T, E, F: Future<Output = Result<T, E>>>(start: impl Fn() -> F) -> Result<T, E> {
    let mut attempts = 1;
    loop {
        match Box::pin(start()).await {
            Err(_) if attempts < START_ATTEMPTS => attempts += 1,
            started => return started,
        }
    }
}

/// The problem to find: no provider is in this region.
async fn misroute_cart(api: &ApiClient) -> Result<(), CommandError> {
    let route = ApplyRuleTemplate {
        service: Some(TextList::split("com.shop.StockService::")),
        when: Some("application=cart-service".to_owned()),
        then: Some("region=east-2".to_owned()),
        force: Some(true),
        reason: Some("Move the cart to the new region".to_owned()),
        ..ApplyRuleTemplate::new(RuleTemplateKind::Route)
    };
    api.send(&route).await?;
    Ok(())
}

/// Neither a file nor a variable applies, because these could name the ports and data of a real server.
fn server_config(data: &Path) -> Result<ServerConfig, CommandError> {
    let ports = ["http", "zookeeper", "eureka", "monitor"];
    let mut flags = Vec::from(ports.map(|port| (port.to_owned(), "127.0.0.1:0".to_owned())));
    flags.push(("nacos".to_owned(), format!("127.0.0.1:{}", free_nacos_port()?)));
    flags.push(("data".to_owned(), data.display().to_string()));
    // The shop runs on loopback, and the visitor's own applications in a private network.
    let networks = "127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16";
    flags.push(("health-check-networks".to_owned(), networks.to_owned()));
    let sources = ConfigSources {
        flags,
        ..ConfigSources::default()
    };
    Ok(ServerConfig::load(&sources).map_err(failure)?.config)
}

/// The system cannot choose a pair of ports. These are below those that it assigns, and demos that start together
/// begin at different ones.
fn free_nacos_port() -> Result<u16, CommandError> {
    let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
    let ports = (0..GRPC_PORT_OFFSET).map(|number| 28_000 + number);
    let first = std::process::id() as usize % ports.len();
    let mut ports = ports.cycle().skip(first).take(GRPC_PORT_OFFSET.into());
    let port = ports.find(|port| is_free(*port) && is_free(port + GRPC_PORT_OFFSET));
    port.ok_or_else(|| failure("no pair of ports for Nacos clients is free"))
}

/// Completes at Ctrl-C, at SIGTERM, and when the terminal closes. Further signals do not interrupt the cleanup.
fn exit_signal() -> std::io::Result<impl Future<Output = ()>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    })
}

fn failure(reason: impl Display) -> CommandError {
    CommandError::new(FailureKind::Failed, format!("the demo has failed: {reason}"))
}
