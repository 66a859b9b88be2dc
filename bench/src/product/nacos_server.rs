//! Orana, r-nacos or the Java server for the clients of Nacos.
//!
//! All products are ready when they listen for gRPC and store a configuration: then they have elected themselves.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{env, path};

use anyhow::{Context, Result, bail};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::ports::{free_address, grpc_address};
use super::process::{POLL_INTERVAL, ProductProcess};
use super::{Product, orana_command_of, output_of, version_in};
use crate::nacos_client::NacosClient;
use crate::paths;

/// A thread of r-nacos can panic in a race at its start. On a busy host this happens in one start of three.
const START_ATTEMPTS: usize = 10;

/// A server that is starting can leave a request unanswered.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A program that serves the clients of Nacos.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NacosProduct {
    /// This binary of Orana.
    Orana(PathBuf),
    Rnacos,
    /// This `nacos-server.jar`.
    Java(PathBuf),
}

/// A running server. Dropping it kills it.
pub(crate) struct NacosServer {
    /// The address for HTTP, which clients are configured with.
    pub(crate) address: SocketAddr,
    pub(crate) process: ProductProcess,
}

impl NacosProduct {
    /// The first jar in `NACOS_JAR`, if that is set.
    pub(crate) fn java() -> Option<NacosProduct> {
        let jars = env::var_os("NACOS_JAR")?;
        env::split_paths(&jars).next().map(NacosProduct::Java)
    }
}

impl NacosServer {
    /// Starts one side of a comparison with r-nacos.
    pub(crate) async fn start(product: Product) -> Result<NacosServer> {
        NacosServer::start_product(&match product {
            Product::Orana => NacosProduct::Orana(paths::orana_binary()?),
            Product::Upstream => NacosProduct::Rnacos,
        })
        .await
    }

    /// Starts a server without data or authentication, and waits until it is ready.
    pub(crate) async fn start_product(product: &NacosProduct) -> Result<NacosServer> {
        for _ in 0..START_ATTEMPTS {
            let address = free_address()?;
            let command = match product {
                NacosProduct::Orana(binary) => orana_for_nacos_command(binary, address)?,
                NacosProduct::Rnacos => rnacos_command(address)?,
                NacosProduct::Java(jar) => java_command(jar, address)?,
            };
            let mut process = ProductProcess::new(command)?;
            process.spawn()?;
            loop {
                let is_ready = matches!(timeout(PROBE_TIMEOUT, probe(address)).await, Ok(Ok(())));
                if *product == NacosProduct::Rnacos && process.log()?.contains("panicked at") {
                    break;
                }
                // The Java server listens for gRPC early, but refuses clients until it has started.
                let is_java = matches!(product, NacosProduct::Java(_));
                if is_ready && (!is_java || process.log()?.contains("started successfully")) {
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

/// Standalone with its embedded database, and with the heap that its own start script gives such a server.
fn java_command(jar: &Path, address: SocketAddr) -> Result<Command> {
    let mut command = Command::new("java");
    command.args(["-Xms512m", "-Xmx512m", "-Dnacos.standalone=true"]);
    command.args(["-Dnacos.deployment.type=server", "-Dnacos.home=."]);
    for package in ["java.lang", "java.lang.reflect", "java.util"] {
        command.arg(format!("--add-opens=java.base/{package}=ALL-UNNAMED"));
    }
    command.arg("-jar").arg(path::absolute(jar)?);
    let (ip, port) = (address.ip().to_string(), address.port().to_string());
    // Nacos 3 does not start without an identity and a key, even if it uses neither.
    let key = "A".repeat(44);
    for (setting, value) in [
        ("server.port", port.as_str()),
        ("nacos.server.main.port", &port),
        ("server.address", &ip),
        ("nacos.inetutils.ip-address", &ip),
        ("nacos.remote.grpc.listen.ip", &ip),
        ("nacos.core.auth.enabled", "false"),
        ("nacos.core.auth.admin.enabled", "false"),
        ("nacos.core.auth.server.identity.key", "identity"),
        ("nacos.core.auth.server.identity.value", "bench"),
        ("nacos.core.auth.plugin.nacos.token.secret.key", &key),
    ] {
        command.arg(format!("--{setting}={value}"));
    }
    Ok(command)
}

fn orana_for_nacos_command(binary: &Path, address: SocketAddr) -> Result<Command> {
    let mut command = orana_command_of(&path::absolute(binary)?, free_address()?)?;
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
