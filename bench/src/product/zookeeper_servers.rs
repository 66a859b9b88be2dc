//! Orana or Apache ZooKeeper for ZooKeeper's clients: one server, or the members of a cluster.
//!
//! Both products are ready when they grant a session. Nothing depends on their logs, so any build of Orana will do.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::BytesMut;
use orana_wire::zookeeper::{ConnectRequest, ConnectResponse};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use zookeeper_client::Client;

use super::ports::free_address;
use super::process::{POLL_INTERVAL, ProductProcess};
use super::{Product, orana_command, output_of, version_in};

/// Debian's ZooKeeper. Its manifest names all dependencies except the backend for its log.
const ZOOKEEPER_CLASS_PATH: &str = "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar";

/// The longest timeout that both products grant by default.
const SESSION_TIMEOUT: Duration = Duration::from_secs(40);

/// Running servers. Dropping them kills them.
pub(crate) struct ZookeeperServers {
    members: Vec<RunningMember>,
}

struct RunningMember {
    client_address: SocketAddr,
    process: ProductProcess,
}

struct MemberAddresses {
    client: SocketAddr,
    /// For the other members.
    peer: SocketAddr,
    /// Only ZooKeeper uses it.
    election: SocketAddr,
}

impl ZookeeperServers {
    /// Starts servers without data, and waits until all are ready.
    pub(crate) async fn start(product: Product, member_count: usize) -> Result<ZookeeperServers> {
        let mut cluster = Vec::new();
        for _ in 0..member_count {
            cluster.push(MemberAddresses {
                client: free_address()?,
                peer: free_address()?,
                election: free_address()?,
            });
        }
        let mut members = Vec::new();
        for (index, addresses) in cluster.iter().enumerate() {
            let process = match product {
                Product::Orana => orana_process(index, &cluster)?,
                Product::Upstream => zookeeper_process(index, &cluster)?,
            };
            members.push(RunningMember {
                client_address: addresses.client,
                process,
            });
        }
        let mut servers = ZookeeperServers { members };
        servers.launch().await?;
        Ok(servers)
    }

    /// Stops all servers and starts them with their data. Returns how long the start took.
    pub(crate) async fn restart(&mut self) -> Result<Duration> {
        for member in &mut self.members {
            member.process.stop().await?;
        }
        let started_at = Instant::now();
        self.launch().await?;
        Ok(started_at.elapsed())
    }

    pub(crate) fn process_ids(&self) -> Result<Vec<u32>> {
        self.members.iter().map(|member| member.process.id()).collect()
    }

    /// Opens a session at the first member.
    pub(crate) async fn open_session(&self) -> Result<Client> {
        self.members.first().context("no member")?.open_session().await
    }

    /// Opens sessions at the members in turn.
    pub(crate) async fn open_sessions(&self, count: usize) -> Result<Vec<Client>> {
        let mut sessions = Vec::new();
        for member in self.members.iter().cycle().take(count) {
            sessions.push(member.open_session().await?);
        }
        Ok(sessions)
    }

    async fn launch(&mut self) -> Result<()> {
        for member in &mut self.members {
            member.process.spawn()?;
        }
        for member in &mut self.members {
            member.wait_until_ready().await?;
        }
        Ok(())
    }
}

impl RunningMember {
    async fn open_session(&self) -> Result<Client> {
        let connector = Client::connector().with_session_timeout(SESSION_TIMEOUT);
        let session = connector.connect(&self.client_address.to_string()).await;
        session.context("cannot open a session")
    }

    /// Waits for the first session. The attempts overlap, because a starting ZooKeeper can accept a connection
    /// and never answer on it.
    async fn wait_until_ready(&mut self) -> Result<()> {
        let mut attempts = JoinSet::new();
        let mut interval = tokio::time::interval(POLL_INTERVAL);
        loop {
            tokio::select! {
                _ = interval.tick() => {
                    self.process.check_starting()?;
                    attempts.spawn(request_session(self.client_address));
                }
                Some(attempt) = attempts.join_next() => {
                    if attempt?.is_ok() {
                        return Ok(());
                    }
                }
            }
        }
    }
}

/// The version of the installed ZooKeeper.
pub(super) fn zookeeper_version() -> Result<String> {
    let mut command = Command::new("java");
    command.args(["-cp", ZOOKEEPER_CLASS_PATH]);
    command.arg("org.apache.zookeeper.version.VersionInfoMain");
    version_in(&output_of(&mut command).context("no ZooKeeper; install Debian's package `zookeeper`")?)
}

/// One attempt to open a session. A client library would add its pauses between attempts to the start time.
async fn request_session(address: SocketAddr) -> Result<()> {
    let request = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: 0,
        timeout_ms: 4_000,
        session_id: 0,
        password: Some(&[0; 16]),
        read_only: Some(false),
    };
    let mut frame = BytesMut::new();
    request.encode(&mut frame);
    let mut stream = TcpStream::connect(address).await?;
    stream.write_all(&frame).await?;
    let length = stream.read_u32().await?;
    let mut body = Vec::new();
    stream.take(length.into()).read_to_end(&mut body).await?;
    ensure!(!ConnectResponse::decode(&body)?.is_rejected(), "the session is refused");
    Ok(())
}

fn orana_process(index: usize, cluster: &[MemberAddresses]) -> Result<ProductProcess> {
    let mut command = orana_command(cluster[index].client)?;
    command.arg("--nacos=off");
    if cluster.len() > 1 {
        let peers: Vec<_> = cluster.iter().map(|member| member.peer.to_string()).collect();
        command.arg(format!("--peer={}", cluster[index].peer));
        command.arg(format!("--peers={}", peers.join(",")));
    }
    ProductProcess::new(command)
}

fn zookeeper_process(index: usize, cluster: &[MemberAddresses]) -> Result<ProductProcess> {
    let mut command = Command::new("java");
    // The heap is that of `zkServer.sh`. Java chooses garbage collector and compiler.
    command.args(["-Xmx1000m", "-Dzookeeper.jmx.log4j.disable=true"]);
    command.args(["-cp", ZOOKEEPER_CLASS_PATH]);
    command.args(["org.apache.zookeeper.server.quorum.QuorumPeerMain", "./zoo.cfg"]);
    let process = ProductProcess::new(command)?;
    let data = process.home().join("data");
    fs::create_dir(&data)?;

    // The times are those of Debian's configuration file.
    let mut settings = vec![
        "tickTime=2000".to_owned(),
        "initLimit=10".to_owned(),
        "syncLimit=5".to_owned(),
        "maxClientCnxns=0".to_owned(),
        "admin.enableServer=false".to_owned(),
        format!("clientPortAddress={}", cluster[index].client.ip()),
        format!("clientPort={}", cluster[index].client.port()),
        format!("dataDir={}", data.display()),
    ];
    if cluster.len() > 1 {
        for (id, member) in (1..).zip(cluster) {
            settings.push(format!("server.{id}={}:{}", member.peer, member.election.port()));
        }
        fs::write(data.join("myid"), (index + 1).to_string())?;
    }
    fs::write(process.home().join("zoo.cfg"), settings.join("\n"))?;
    Ok(process)
}
