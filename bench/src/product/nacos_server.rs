//! Orana or r-nacos for the clients of Nacos.
//!
//! Both products are ready when they listen for gRPC and store a configuration: then they have elected themselves.

use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;
use std::{env, path};

use anyhow::{Context, Result, bail};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::ports::{free_address, grpc_address};
use super::process::{POLL_INTERVAL, ProductProcess};
use super::{Product, orana_command, output_of, version_in};
use crate::nacos_client::NacosClient;

/// A thread of r-nacos can panic in a race at its start. On a busy host this happens in one start of three.
const START_ATTEMPTS: usize = 10;

/// A server that is starting can leave a request unanswered.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A running server. Dropping it kills it.
pub(crate) struct NacosServer {
    /// The address for HTTP, which clients are configured with.
    pub(crate) address: SocketAddr,
    pub(crate) process: ProductProcess,
}

impl NacosServer {
    /// Starts a server without data, and waits until it is ready.
    pub(crate) async fn start(product: Product) -> Result<NacosServer> {
        for _ in 0..START_ATTEMPTS {
            let address = free_address()?;
            let command = match product {
                Product::Orana => orana_for_nacos_command(address)?,
                Product::Upstream => rnacos_command(address)?,
            };
            let mut process = ProductProcess::new(command)?;
            process.spawn()?;
            loop {
                let is_ready = matches!(timeout(PROBE_TIMEOUT, probe(address)).await, Ok(Ok(())));
                if product == Product::Upstream && process.log()?.contains("panicked at") {
                    break;
                }
                if is_ready {
                    return Ok(NacosServer { address, process });
                }
                process.check_starting()?;
                sleep(POLL_INTERVAL).await;
            }
        }
        bail!("r-nacos has panicked in each of {START_ATTEMPTS} starts")
    }
}

/// The version of the r-nacos that `RNACOS_BIN` names.
pub(super) fn rnacos_version() -> Result<String> {
    version_in(&output_of(rnacos_binary()?.arg("--version"))?)
}

async fn probe(address: SocketAddr) -> Result<()> {
    TcpStream::connect(grpc_address(address)).await?;
    NacosClient::connect(address).await?.check_config_is_stored().await
}

fn orana_for_nacos_command(address: SocketAddr) -> Result<Command> {
    let mut command = orana_command(free_address()?)?;
    command.arg(format!("--nacos={address}"));
    Ok(command)
}

fn rnacos_command(address: SocketAddr) -> Result<Command> {
    let grpc = grpc_address(address);
    let mut command = rnacos_binary()?;
    command
        .env("RNACOS_SDK_HOST", address.ip().to_string())
        .env("RNACOS_HTTP_PORT", address.port().to_string())
        .env("RNACOS_GRPC_PORT", grpc.port().to_string())
        .env("RNACOS_RAFT_NODE_ADDR", grpc.to_string())
        .env("RNACOS_HTTP_CONSOLE_PORT", "0")
        .env("RNACOS_DATA_DIR", "data")
        // By default r-nacos logs each request, which Orana does not.
        .env("RUST_LOG", "warn");
    Ok(command)
}

fn rnacos_binary() -> Result<Command> {
    let program = env::var_os("RNACOS_BIN").context("no r-nacos; `cargo xtask bench` builds it and sets RNACOS_BIN")?;
    Ok(Command::new(path::absolute(program)?))
}
