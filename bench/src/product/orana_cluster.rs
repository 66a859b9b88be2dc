//! One or more members of Orana for Nacos clients, and optionally a load balancer in front of them.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures_util::future::try_join_all;
use hyper::header::{AUTHORIZATION, HeaderValue};
use orana_api::accounts::{AddUser, LogIn, Role};
use orana_api::client::{ApiClient, HttpSettings};
use orana_api::status::GetStatus;
use tokio::time::{sleep, timeout};

use super::haproxy::{Backend, Haproxy};
use super::ports::free_address;
use super::process::{POLL_INTERVAL, ProductProcess};

/// The password of all accounts.
pub(crate) const PASSWORD: &str = "only-for-the-benchmark";

const PASSWORD_FILE: &str = "administrator-password";
const API_TIMEOUT: Duration = Duration::from_secs(30);
const STOP_TIMEOUT: Duration = Duration::from_secs(90);
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// A running cluster. Dropping it kills all members.
pub(crate) struct OranaCluster {
    members: Vec<Member>,
    load_balancer: Option<Box<Haproxy>>,
}

struct Member {
    nacos: SocketAddr,
    http: SocketAddr,
    process: ProductProcess,
}

impl OranaCluster {
    /// Starts members without data, and waits until all are ready. `options` are added to each command line.
    pub(crate) async fn start(binary: &Path, member_count: usize, options: &[String]) -> Result<OranaCluster> {
        let peers: Vec<_> = (0..member_count).map(|_| free_address()).collect::<Result<_>>()?;
        let peer_list = peers.iter().map(SocketAddr::to_string).collect::<Vec<_>>().join(",");
        let mut members = Vec::new();
        for peer in peers {
            let mut member_options = options.to_vec();
            if member_count > 1 {
                member_options.extend([format!("--peer={peer}"), format!("--peers={peer_list}")]);
            }
            members.push(Member::new(binary, &member_options)?);
        }
        let mut cluster = OranaCluster {
            members,
            load_balancer: None,
        };
        cluster.spawn_stopped_members()?;
        cluster.wait_until_ready().await?;
        Ok(cluster)
    }

    /// The members must have been started with [`MEMBER_OPTIONS`](super::haproxy::MEMBER_OPTIONS).
    pub(crate) async fn start_load_balancer(&mut self) -> Result<()> {
        let backend = |&Member { nacos, http, .. }| Backend { nacos, http };
        let backends = Vec::from_iter(self.members.iter().map(backend));
        self.load_balancer = Some(Box::new(Haproxy::start(&backends).await?));
        Ok(())
    }

    /// The addresses that clients are configured with.
    pub(crate) fn nacos_addresses(&self) -> Vec<SocketAddr> {
        match &self.load_balancer {
            Some(haproxy) => vec![haproxy.address],
            None => self.members.iter().map(|member| member.nacos).collect(),
        }
    }

    /// The processes of the members that are running.
    pub(crate) fn process_ids(&self) -> Vec<u32> {
        self.members
            .iter()
            .filter_map(|member| member.process.id().ok())
            .collect()
    }

    /// Creates accounts for applications, each with [`PASSWORD`].
    pub(crate) async fn add_client_accounts(&self, names: &[String]) -> Result<()> {
        let api = self.administrator().await?;
        for name in names {
            let user = AddUser {
                name: name.clone(),
                password: PASSWORD.into(),
                role: Some(Role::Client),
                ..AddUser::default()
            };
            api.send(&user).await?;
        }
        Ok(())
    }

    /// A client of the first member.
    pub(crate) async fn administrator(&self) -> Result<ApiClient> {
        self.members.first().context("no member")?.log_in().await
    }

    /// The Nacos address of the leader.
    pub(crate) async fn find_leader(&self) -> Result<SocketAddr> {
        for member in &self.members {
            if member.log_in().await?.send(&GetStatus {}).await?.role == "leader" {
                return Ok(member.nacos);
            }
        }
        bail!("the cluster has no leader")
    }

    /// Kills the member with this Nacos address. Its data stays.
    pub(crate) fn kill(&mut self, nacos: SocketAddr) -> Result<()> {
        let member = self.members.iter_mut().find(|member| member.nacos == nacos);
        member.context("no such member")?.process.kill()
    }

    /// Shuts all members down at the same time. Their data stays.
    pub(crate) async fn stop(&mut self) -> Result<()> {
        let stopping = try_join_all(self.members.iter_mut().map(|member| member.process.stop()));
        let stopped = timeout(STOP_TIMEOUT, stopping).await;
        stopped.with_context(|| format!("a member is still running {STOP_TIMEOUT:?} after SIGTERM"))??;
        Ok(())
    }

    /// Starts the members that are not running, and does not wait for them. Prints their process IDs for a profiler.
    pub(crate) fn spawn_stopped_members(&mut self) -> Result<()> {
        for Member { nacos, http, process } in &mut self.members {
            if process.id().is_err() {
                process.spawn()?;
                let (id, home) = (process.id()?, process.home().display());
                eprintln!("server pid {id}: nacos {nacos}, http {http}, log and data in {home}");
            }
        }
        Ok(())
    }

    /// Waits until the administrator can log in at each member.
    pub(crate) async fn wait_until_ready(&mut self) -> Result<()> {
        for member in &mut self.members {
            // Repeated failed logins would be delayed, so the log has to show the start first.
            while !member.process.log()?.contains("ready ") {
                member.process.check_starting()?;
                sleep(POLL_INTERVAL).await;
            }
            while let Err(error) = member.log_in().await {
                member.process.check_starting().context(error)?;
                sleep(10 * POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    /// Fails if a member has exited.
    pub(crate) fn check_running(&mut self) -> Result<()> {
        self.members
            .iter_mut()
            .try_for_each(|member| member.process.check_running())
    }
}

impl Member {
    fn new(binary: &Path, options: &[String]) -> Result<Member> {
        let (nacos, http) = (free_address()?, free_address()?);
        let mut command = Command::new(binary);
        command.args(["server", "--data=data", "--zookeeper=off", "--eureka=off"]);
        command.args([format!("--nacos={nacos}"), format!("--http={http}")]);
        command.arg(format!("--first-administrator-password-file={PASSWORD_FILE}"));
        command.args(options);
        let process = ProductProcess::new(command)?;
        fs::write(process.home().join(PASSWORD_FILE), PASSWORD)?;
        Ok(Member { nacos, http, process })
    }

    /// A client of this member's API for the administrator.
    async fn log_in(&self) -> Result<ApiClient> {
        let settings = HttpSettings::new(API_TIMEOUT, MAX_RESPONSE_BYTES);
        let api = ApiClient::new(format!("http://{}", self.http), settings);
        let login = LogIn {
            name: "admin".to_owned(),
            password: PASSWORD.into(),
        };
        let token = api.send(&login).await?.session_token;
        Ok(api.with_header(
            AUTHORIZATION,
            HeaderValue::from_str(&format!("Bearer {}", token.expose()))?,
        ))
    }
}
