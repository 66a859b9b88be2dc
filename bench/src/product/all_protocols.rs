//! Orana with the protocols for ZooKeeper, Nacos, Eureka and its own API.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use anyhow::Result;
use tokio::time::sleep;

use super::ports::free_address;
use super::process::{POLL_INTERVAL, ProductProcess};
use crate::paths;

/// A running server with the address of each protocol. Dropping it kills it.
pub(crate) struct AllProtocols {
    pub(crate) zookeeper: SocketAddr,
    pub(crate) nacos: SocketAddr,
    pub(crate) eureka: SocketAddr,
    pub(crate) http: SocketAddr,
    pub(crate) process: ProductProcess,
}

impl AllProtocols {
    /// Starts a server without data, and waits until it is ready.
    pub(crate) async fn start() -> Result<AllProtocols> {
        AllProtocols::start_with(&[]).await
    }

    /// Like [`AllProtocols::start`], with further options.
    pub(crate) async fn start_with(options: &[String]) -> Result<AllProtocols> {
        let zookeeper = free_address()?;
        let nacos = free_address()?;
        let eureka = free_address()?;
        let http = free_address()?;
        let mut command = Command::new(paths::orana_binary()?);
        command.args(["server", "--data=data", &format!("--zookeeper={zookeeper}")]);
        command.args([
            format!("--nacos={nacos}"),
            format!("--eureka={eureka}"),
            format!("--http={http}"),
        ]);
        command.args(options);
        let mut process = ProductProcess::new(command)?;
        process.spawn()?;
        while !process.log()?.contains("ready zookeeper=") {
            process.check_starting()?;
            sleep(POLL_INTERVAL).await;
        }
        Ok(AllProtocols {
            zookeeper,
            nacos,
            eureka,
            http,
            process,
        })
    }

    /// The secret with which the first administrator is created. The server writes it soon after its start.
    pub(crate) async fn setup_secret(&mut self) -> Result<String> {
        loop {
            match fs::read_to_string(self.process.home().join("data/setup-secret")) {
                Ok(secret) if !secret.is_empty() => return Ok(secret),
                _ => self.process.check_starting()?,
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
