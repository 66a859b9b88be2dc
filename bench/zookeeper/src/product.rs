//! The compared servers: how they are started, and when they are ready. Each runs as its users start it.
//! By default, both flush their log to disk before they reply.

use std::{
    env, fmt, fs,
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use bytes::BytesMut;
use orana_tests::{
    paths,
    ports::{self, PortClaim},
    process::{ChildProcess, LogFile},
};
use orana_wire::zookeeper::{
    ConnectRequest, ConnectResponse,
    frame::{DEFAULT_MAX_FRAME_BYTES, next_frame},
};
use tempfile::TempDir;

/// Maximum time until a server is ready.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Interval between connection attempts while no attempt has succeeded. During its start, ZooKeeper can
/// accept a connection and never answer on it.
const CONNECT_INTERVAL: Duration = Duration::from_millis(25);

/// Maximum time until a member tells its role.
const ROLE_TIMEOUT: Duration = Duration::from_secs(1);

/// A server to measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Product {
    /// Apache ZooKeeper from Debian's package.
    Zookeeper,
    /// `orana server`.
    Orana,
    /// The null server of this program, which shows the cost of load generator and kernel.
    Null,
}

/// A product and its servers: a single one, or the members of a cluster. Dropping it kills the servers and
/// deletes their data.
#[derive(Debug)]
pub struct MeasuredProduct {
    /// The limit of ZooKeeper's heap; by default that of its start script.
    pub heap_megabytes: u32,
    product: Product,
    is_quick: bool,
    members: Vec<Member>,
}

/// A server with its ports and data.
#[derive(Debug)]
struct Member {
    /// For clients, for the admin API, and two for the other members.
    ports: [PortClaim; 4],
    home: TempDir,
    process: Option<ChildProcess>,
}

/// The servers of a product that run now.
#[derive(Debug)]
pub struct RunningServers {
    /// The client ports on 127.0.0.1.
    pub ports: Vec<u16>,
    /// The process ids.
    pub processes: Vec<u32>,
    /// Time from the start of the processes to the first session at the last server.
    pub ready: Duration,
}

impl fmt::Display for Product {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Product::Zookeeper => "zookeeper",
            Product::Orana => "orana",
            Product::Null => "null server",
        })
    }
}

impl Member {
    fn new() -> Result<Member> {
        Ok(Member {
            ports: [ports::claim()?, ports::claim()?, ports::claim()?, ports::claim()?],
            home: new_home()?,
            process: None,
        })
    }

    fn port(&self) -> u16 {
        self.ports[0].number()
    }

    /// Waits for the first session after a start.
    fn wait_until_ready(&mut self, product: Product, started_at: Instant) -> Result<()> {
        let port = self.port();
        let log = LogFile::new(self.home.path().join("log"));
        let process = self.process.as_mut().context("the server is not running")?;
        let mut attempts = Vec::new();
        let mut last_attempt = None;
        while !has_session(&mut attempts)? {
            if let Some(status) = process.exit_status()? {
                bail!("{product} exited with {status} during its start:\n{}", log.tail(30));
            }
            ensure!(
                started_at.elapsed() < START_TIMEOUT,
                "{product} is not ready after {START_TIMEOUT:?}:\n{}",
                log.tail(30)
            );
            if last_attempt.is_none_or(|at: Instant| at.elapsed() > CONNECT_INTERVAL)
                && let Ok(stream) = request_session(port)
            {
                attempts.push((stream, Vec::new()));
                last_attempt = Some(Instant::now());
            }
            thread::sleep(Duration::from_micros(500));
        }
        Ok(())
    }
}

impl MeasuredProduct {
    /// Reserves ports and data directories for this number of servers. Does not start them.
    ///
    /// # Errors
    /// If there are no free ports, or the target directory is not writable.
    pub fn new(product: Product, members: usize, is_quick: bool) -> Result<MeasuredProduct> {
        Ok(MeasuredProduct {
            heap_megabytes: 1000,
            product,
            is_quick,
            members: (0..members).map(|_| Member::new()).collect::<Result<_>>()?,
        })
    }

    /// The product.
    pub fn product(&self) -> Product {
        self.product
    }

    /// Whether benchmarks shall repeat less and use less data.
    pub fn is_quick(&self) -> bool {
        self.is_quick
    }

    /// The running servers. Starts all that do not run.
    ///
    /// # Errors
    /// If a server does not get ready. The message contains the end of its log.
    pub fn running(&mut self) -> Result<RunningServers> {
        let started_at = Instant::now();
        let stopped = self.members.iter().enumerate();
        let stopped: Vec<usize> = stopped
            .filter(|(_, member)| member.process.is_none())
            .map(|(number, _)| number)
            .collect();
        for number in &stopped {
            self.spawn(*number)?;
        }
        for number in &stopped {
            self.members[*number].wait_until_ready(self.product, started_at)?;
        }
        let processes = self.members.iter().filter_map(|member| member.process.as_ref());
        Ok(RunningServers {
            ports: self.members.iter().map(Member::port).collect(),
            processes: processes.map(ChildProcess::id).collect(),
            ready: started_at.elapsed(),
        })
    }

    /// Starts the servers with empty data directories.
    pub(crate) fn start_fresh(&mut self) -> Result<RunningServers> {
        for number in 0..self.members.len() {
            self.wipe(number)?;
        }
        self.running()
    }

    /// Stops the servers with SIGTERM and starts them again with the same data.
    pub(crate) fn restart(&mut self) -> Result<RunningServers> {
        for member in &mut self.members {
            let mut process = member.process.take().context("the server is not running")?;
            process.terminate(Duration::from_secs(20))?;
        }
        self.running()
    }

    /// The process of a member.
    ///
    /// # Errors
    /// If it is not running.
    pub fn process(&mut self, number: usize) -> Result<&mut ChildProcess> {
        let process = self.members[number].process.as_mut();
        process.context("the server is not running")
    }

    /// Kills a member. [`MeasuredProduct::running`] starts it again.
    ///
    /// # Errors
    /// If it is not running.
    pub fn kill(&mut self, number: usize) -> Result<()> {
        let process = self.members[number].process.take();
        process.context("the server is not running")?.kill()
    }

    /// Kills a member and deletes its data.
    ///
    /// # Errors
    /// If its data cannot be replaced.
    pub fn wipe(&mut self, number: usize) -> Result<()> {
        let member = &mut self.members[number];
        member.process = None;
        member.home = new_home()?;
        Ok(())
    }

    /// The role of each member, as it reports it: `leader`, `follower` or `observer`. `None` for a member
    /// that does not answer.
    pub fn roles(&self) -> Vec<Option<String>> {
        let role = |member: &Member| {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, member.port())).ok()?;
            stream.set_read_timeout(Some(ROLE_TIMEOUT)).ok()?;
            stream.write_all(b"srvr").ok()?;
            let mut answer = String::new();
            stream.read_to_string(&mut answer).ok()?;
            let role = answer.lines().find_map(|line| line.strip_prefix("Mode: "))?;
            Some(role.to_owned())
        };
        self.members.iter().map(role).collect()
    }

    fn spawn(&mut self, number: usize) -> Result<()> {
        let member = &self.members[number];
        let mut command = match self.product {
            Product::Zookeeper => self.zookeeper(number)?,
            Product::Orana => self.orana(number)?,
            Product::Null => {
                let mut command = Command::new(env::current_exe()?);
                command.args(["null-server", &member.port().to_string()]);
                command
            }
        };
        let log = LogFile::new(member.home.path().join("log"));
        command
            .stdin(Stdio::null())
            .stdout(log.open()?)
            .stderr(log.open()?)
            .current_dir(&member.home);
        let process = ChildProcess::start(&mut command, self.product.to_string())?;
        self.members[number].process = Some(process);
        Ok(())
    }

    fn orana(&self, number: usize) -> Result<Command> {
        let [port, admin, peer, _] = &self.members[number].ports;
        let mut command = Command::new(paths::orana_binary()?);
        // The server rejects unknown variables with its prefix.
        command.env_remove("ORANA_BIN").arg("server").arg("--data").arg("data");
        command.args(["--zookeeper", &format!("127.0.0.1:{}", port.number())]);
        command.args(["--nacos", "off", "--eureka", "off"]);
        command.args(["--http", &format!("127.0.0.1:{}", admin.number())]);
        if self.members.len() > 1 {
            let peers = self.members.iter().map(|member| member.ports[2].number());
            let peers: Vec<_> = peers.map(|peer| format!("127.0.0.1:{peer}")).collect();
            command.args(["--peer", &format!("127.0.0.1:{}", peer.number())]);
            command.args(["--peers", &peers.join(",")]);
        }
        Ok(command)
    }

    fn zookeeper(&self, number: usize) -> Result<Command> {
        let jar = Path::new("/usr/share/java/zookeeper.jar");
        let missing = || {
            format!(
                "`{}` is missing; install it with `apt-get install zookeeper`",
                jar.display()
            )
        };
        ensure!(jar.exists(), missing());
        let member = &self.members[number];
        let (config, data) = (member.home.path().join("zoo.cfg"), member.home.path().join("data"));
        let mut text = format!("dataDir={}\ntickTime=2000\n", data.display());
        text.push_str("clientPortAddress=127.0.0.1\nmaxClientCnxns=0\nadmin.enableServer=false\n");
        text.push_str(&format!("clientPort={}\n", member.port()));
        if self.members.len() > 1 {
            // The limits of Debian's configuration file.
            text.push_str("initLimit=10\nsyncLimit=5\n");
            for (id, member) in (1..).zip(&self.members) {
                let [_, _, peer, election] = &member.ports;
                let (peer, election) = (peer.number(), election.number());
                text.push_str(&format!("server.{id}=127.0.0.1:{peer}:{election}\n"));
            }
            fs::create_dir_all(&data)?;
            fs::write(data.join("myid"), (number + 1).to_string())?;
        }
        fs::write(&config, text)?;
        let mut command = Command::new("java");
        // Java chooses garbage collector and compiler.
        command.args([
            &format!("-Xmx{}m", self.heap_megabytes),
            "-Dzookeeper.jmx.log4j.disable=true",
        ]);
        command.args(["-cp", "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar"]);
        command
            .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain")
            .arg(config);
        Ok(command)
    }
}

/// An empty directory on a real disk; `/tmp` can be in memory.
fn new_home() -> Result<TempDir> {
    Ok(TempDir::new_in(paths::output_directory("bench")?)?)
}

/// Connects and requests a session. Does not wait for the reply.
fn request_session(port: u16) -> Result<TcpStream> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let mut stream = TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
    let mut request = BytesMut::new();
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: 0,
        timeout_ms: 4_000,
        session_id: 0,
        password: Some(&[0; 16]),
        read_only: Some(false),
    }
    .encode(&mut request);
    stream.write_all(&request)?;
    stream.set_nonblocking(true)?;
    Ok(stream)
}

/// Whether the server has granted a session on one of these connections.
fn has_session(attempts: &mut Vec<(TcpStream, Vec<u8>)>) -> Result<bool> {
    let mut found = false;
    attempts.retain_mut(|(stream, input)| {
        let mut chunk = [0; 256];
        match stream.read(&mut chunk) {
            Ok(0) => false,
            Ok(count) => {
                input.extend_from_slice(&chunk[..count]);
                let frame = next_frame(input, DEFAULT_MAX_FRAME_BYTES).ok().flatten();
                let response = frame.and_then(|(body, _)| ConnectResponse::decode(body).ok());
                found |= response.is_some_and(|response| !response.is_refused());
                true
            }
            Err(error) => error.kind() == std::io::ErrorKind::WouldBlock,
        }
    });
    Ok(found)
}
