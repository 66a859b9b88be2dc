//! A Redis server from the Debian package, on loopback, with its own settings. Tests can also send
//! commands to it directly.

use std::{fs, path::PathBuf, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};
use redis::{Cmd, ConnectionLike, Value, cmd};

use crate::host::process::{ChildProcess, LogFile};
use crate::servers::shared_server::RestartableServer;
use crate::{TestScenario, scenario::eventually};

/// Limit for its start on a busy host.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Limit for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// The number of slots in a cluster.
const SLOTS: usize = 16_384;

/// A server. Dropping it kills it.
#[derive(Debug)]
pub struct RedisProcess {
    port: u16,
    home: PathBuf,
    log: LogFile,
    settings: String,
    password: Option<String>,
    is_sentinel: bool,
    process: Option<ChildProcess>,
}

impl RedisProcess {
    /// Starts a server without persistence. `name` distinguishes the servers of a scenario.
    pub fn start(scenario: &TestScenario, name: &str) -> Result<RedisProcess> {
        RedisProcess::start_with(scenario, name, "save \"\"\nappendonly no\n", None)
    }

    /// Starts a server that writes every acknowledged change to disk.
    pub fn start_durable(scenario: &TestScenario, name: &str, settings: &str) -> Result<RedisProcess> {
        let settings = format!("save \"\"\nappendonly yes\nappendfsync always\n{settings}");
        RedisProcess::start_with(scenario, name, &settings, None)
    }

    /// Starts a server with these lines in its configuration file. [`RedisProcess::request`] uses
    /// `password`.
    pub fn start_with(
        scenario: &TestScenario,
        name: &str,
        settings: &str,
        password: Option<&str>,
    ) -> Result<RedisProcess> {
        let mut redis = RedisProcess::new(scenario, name, settings)?;
        redis.password = password.map(str::to_owned);
        RestartableServer::start(&mut redis)?;
        Ok(redis)
    }

    /// Starts a sentinel with these lines in its configuration file. [`RedisProcess::request`] uses `password`.
    pub fn start_sentinel(
        scenario: &TestScenario,
        name: &str,
        settings: &str,
        password: Option<&str>,
    ) -> Result<RedisProcess> {
        let mut sentinel = RedisProcess::new(scenario, name, settings)?;
        sentinel.password = password.map(str::to_owned);
        sentinel.is_sentinel = true;
        RestartableServer::start(&mut sentinel)?;
        Ok(sentinel)
    }

    /// Starts a cluster of durable masters, one for each of `settings`, with equal shares of the slots.
    pub fn start_cluster(scenario: &TestScenario, settings: &[impl AsRef<str>]) -> Result<Vec<RedisProcess>> {
        let masters = settings.len();
        let mut nodes: Vec<RedisProcess> = Vec::new();
        for (index, settings) in settings.iter().enumerate() {
            let node = RedisProcess::start_node(scenario, &format!("node-{index}"), settings.as_ref(), nodes.first())?;
            let slots = [index * SLOTS / masters, (index + 1) * SLOTS / masters - 1];
            node.request_all(&[cmd("CLUSTER").arg("ADDSLOTSRANGE").arg(&slots[..]).take()])?;
            nodes.push(node);
        }
        for node in &nodes {
            node.wait_for_cluster()?;
        }
        Ok(nodes)
    }

    /// Starts a node of a cluster without slots, and introduces it to `member`.
    pub fn start_node(
        scenario: &TestScenario,
        name: &str,
        settings: &str,
        member: Option<&RedisProcess>,
    ) -> Result<RedisProcess> {
        let bus_port = scenario.reserve_port()?;
        let settings = format!("cluster-enabled yes\ncluster-port {bus_port}\n{settings}");
        let node = RedisProcess::start_durable(scenario, name, &settings)?;
        if let Some(member) = member {
            let ports = [node.port, bus_port];
            member.request_all(&[cmd("CLUSTER").arg("MEET").arg("127.0.0.1").arg(&ports[..]).take()])?;
        }
        Ok(node)
    }

    /// Waits until this node knows a master for each slot, and serves its own.
    pub fn wait_for_cluster(&self) -> Result<()> {
        eventually(START_TIMEOUT, || {
            let report = self.text("CLUSTER", ["INFO"])?;
            ensure!(report.contains("cluster_state:ok"), "{report}");
            Ok(())
        })
    }

    fn new(scenario: &TestScenario, name: &str, settings: &str) -> Result<RedisProcess> {
        Ok(RedisProcess {
            port: scenario.reserve_port()?,
            home: scenario.dir().join(name),
            log: LogFile::new(scenario.dir().join(format!("{name}.log"))),
            settings: settings.to_owned(),
            password: None,
            is_sentinel: false,
            process: None,
        })
    }

    /// `HOST:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The process, to signal it.
    pub fn process(&mut self) -> Result<&mut ChildProcess> {
        self.process.as_mut().context("the server is not running")
    }

    /// Sends one command on a new connection.
    pub fn request<A: AsRef<[u8]>>(&self, name: &str, arguments: impl IntoIterator<Item = A>) -> Result<Value> {
        let mut command = cmd(name);
        for argument in arguments {
            command.arg(argument.as_ref());
        }
        self.request_all(&[command])?.pop().context("no reply")
    }

    /// Sends one command whose reply is a text.
    pub fn text<A: AsRef<[u8]>>(&self, name: &str, arguments: impl IntoIterator<Item = A>) -> Result<String> {
        Ok(redis::from_redis_value(self.request(name, arguments)?)?)
    }

    /// Sends several commands on a new connection. Fails if the server replies with an error.
    pub fn request_all(&self, commands: &[Cmd]) -> Result<Vec<Value>> {
        let mut connection = redis::Client::open(("127.0.0.1", self.port))?.get_connection()?;
        connection.set_read_timeout(Some(REPLY_TIMEOUT))?;
        if let Some(password) = &self.password {
            cmd("AUTH").arg(password).exec(&mut connection)?;
        }
        let packed: Vec<u8> = commands.iter().flat_map(Cmd::get_packed_command).collect();
        let replies = connection.req_packed_commands(&packed, 0, commands.len())?;
        replies.into_iter().map(|reply| Ok(reply.extract_error()?)).collect()
    }

    /// Fields and values of a hash.
    pub fn hash(&self, key: &str) -> Result<Vec<(String, String)>> {
        Ok(redis::from_redis_value(self.request("HGETALL", [key])?)?)
    }

    /// How often a command was called.
    pub fn command_calls(&self, command: &str) -> Result<u64> {
        // `cmdstat_set:calls=6,usec=…`
        let line = self.line(&format!("cmdstat_{command}"))?;
        let calls = line.strip_prefix("calls=").and_then(|rest| rest.split(',').next());
        Ok(calls.with_context(|| format!("`{line}`"))?.parse()?)
    }

    /// A number of the report `INFO`.
    pub fn info(&self, name: &str) -> Result<u64> {
        Ok(self.line(name)?.trim().parse()?)
    }

    fn line(&self, name: &str) -> Result<String> {
        let report = self.text("INFO", ["everything"])?;
        let line = report
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let line = line.with_context(|| format!("`{name}` is not in the report"))?;
        Ok(line.trim().to_owned())
    }
}

impl RestartableServer for RedisProcess {
    fn port(&self) -> u16 {
        self.port
    }

    fn kill(&mut self) -> Result<()> {
        self.process.take().context("the server is not running")?.kill()
    }

    fn start(&mut self) -> Result<()> {
        fs::create_dir_all(self.data())?;
        let file = self.home.join("redis.conf");
        let (port, data) = (self.port, self.data());
        fs::write(
            &file,
            format!(
                "port {port}\nbind 127.0.0.1\ndaemonize no\ndir {}\n{}",
                data.display(),
                self.settings
            ),
        )?;
        let mut command = Command::new("redis-server");
        command.arg(&file).current_dir(&self.home);
        if self.is_sentinel {
            command.arg("--sentinel");
        }
        command.stdout(self.log.open()?).stderr(self.log.open()?);
        self.process = Some(ChildProcess::start(&mut command, "redis-server")?);
        eventually(START_TIMEOUT, || self.request("PING", [""; 0]).map(drop))
    }

    fn data(&self) -> PathBuf {
        self.home.join("data")
    }
}
