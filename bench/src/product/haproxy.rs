//! HAProxy as the single Nacos address of a cluster, with the balancing and the checks of `orana init --behind-proxy`.

use std::fmt::Write;
use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Context, Result};
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::ports::{free_address, grpc_address};
use super::process::{POLL_INTERVAL, ProductProcess};

/// What a member behind the load balancer needs.
pub(crate) const MEMBER_OPTIONS: [&str; 2] = ["--trusted-proxies=127.0.0.1/32", "--plain-logins=nacos,http"];

const SETTINGS_FILE: &str = "haproxy.cfg";
const DEFAULTS: &str = "\
defaults
    mode tcp
    timeout connect 2s
    timeout check 2s
    timeout client 3m
    timeout server 3m
    retries 3
    option redispatch 1
    balance roundrobin
    option httpchk GET /health/ready
    default-server inter 1s fastinter 250ms fall 2 rise 1 on-marked-down shutdown-sessions send-proxy-v2
";

/// A running load balancer. Dropping it kills it.
pub(super) struct Haproxy {
    /// The address for HTTP, which clients are configured with.
    pub(super) address: SocketAddr,
    _process: ProductProcess,
}

/// The addresses of one member.
pub(super) struct Backend {
    pub(super) nacos: SocketAddr,
    /// For the health check.
    pub(super) http: SocketAddr,
}

impl Haproxy {
    /// Waits until it accepts connections.
    pub(super) async fn start(members: &[Backend]) -> Result<Haproxy> {
        let address = free_address()?;
        let mut settings = DEFAULTS.to_owned();
        add_listener(&mut settings, address, members, |member| member.nacos)?;
        add_listener(&mut settings, grpc_address(address), members, |member| {
            grpc_address(member.nacos)
        })?;
        let mut command = Command::new("haproxy");
        command.args(["-db", "-f", SETTINGS_FILE]);
        let mut process = ProductProcess::new(command)?;
        fs::write(process.home().join(SETTINGS_FILE), settings)?;
        process.spawn().context("install the package `haproxy`")?;
        while TcpStream::connect(grpc_address(address)).await.is_err() {
            process.check_starting()?;
            sleep(POLL_INTERVAL).await;
        }
        Ok(Haproxy {
            address,
            _process: process,
        })
    }
}

fn add_listener(
    settings: &mut String,
    address: SocketAddr,
    members: &[Backend],
    target: impl Fn(&Backend) -> SocketAddr,
) -> Result<()> {
    writeln!(settings, "listen port-{}\n    bind {address}", address.port())?;
    for (number, member) in members.iter().enumerate() {
        let (target, check) = (target(member), member.http.port());
        writeln!(settings, "    server member-{number} {target} check port {check}")?;
    }
    Ok(())
}
