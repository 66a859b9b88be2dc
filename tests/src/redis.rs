//! A Redis server from the Debian package, on loopback, with its own settings. Tests can also send
//! commands to it directly.

use std::{
    fs,
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    path::PathBuf,
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, bail};
use bytes::BytesMut;
use orana_wire::redis::{self, RedisReply, ReplyDecoder, ReplyLimits};

use crate::{
    TestScenario,
    process::{ChildProcess, LogFile},
    scenario::eventually,
    shared_server::RestartableServer,
};

/// Limit for its start on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Limit for a reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// A server. Dropping it kills it.
#[derive(Debug)]
pub struct RedisProcess {
    port: u16,
    home: PathBuf,
    log: LogFile,
    settings: String,
    password: Option<String>,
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
        let mut redis = RedisProcess {
            port: scenario.reserve_port()?,
            home: scenario.dir().join(name),
            log: LogFile::new(scenario.dir().join(format!("{name}.log"))),
            settings: settings.to_owned(),
            password: password.map(str::to_owned),
            process: None,
        };
        RestartableServer::start(&mut redis)?;
        Ok(redis)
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
    pub fn request<A: AsRef<[u8]>>(
        &self,
        name: &'static str,
        arguments: impl IntoIterator<Item = A>,
    ) -> Result<RedisReply> {
        let mut replies = self.request_all(&[redis::RedisCommand::new(name).with_all(arguments)])?;
        replies.pop().context("no reply")
    }

    /// Sends several commands on a new connection. Fails if the server replies with an error.
    pub fn request_all(&self, commands: &[redis::RedisCommand]) -> Result<Vec<RedisReply>> {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))?;
        stream.set_read_timeout(Some(REPLY_TIMEOUT))?;
        let mut out = BytesMut::new();
        if let Some(password) = &self.password {
            redis::RedisCommand::new("AUTH").with(password).encode(&mut out);
        }
        let silent = usize::from(self.password.is_some());
        commands.iter().for_each(|command| command.encode(&mut out));
        stream.write_all(&out)?;
        let mut decoder = ReplyDecoder::new(ReplyLimits::default());
        let mut input = BytesMut::new();
        let mut replies = Vec::new();
        let mut chunk = [0; 4096];
        while replies.len() < silent + commands.len() {
            match decoder.next(&mut input)? {
                Some(RedisReply::Error(output)) => bail!("{output}"),
                Some(reply) => replies.push(reply),
                None => match stream.read(&mut chunk)? {
                    0 => bail!("the server has closed the connection"),
                    read => input.extend_from_slice(&chunk[..read]),
                },
            }
        }
        replies.drain(..silent);
        Ok(replies)
    }

    /// Fields and values of a hash.
    pub fn hash(&self, key: &str) -> Result<Vec<(String, String)>> {
        let RedisReply::Array(fields) = self.request("HGETALL", [key])? else {
            bail!("`{key}` is not a hash");
        };
        let text = |reply: &RedisReply| match reply {
            RedisReply::Text(text) => Ok(String::from_utf8(text.to_vec())?),
            other => bail!("{other:?} is not text"),
        };
        fields
            .chunks_exact(2)
            .map(|pair| Ok((text(&pair[0])?, text(&pair[1])?)))
            .collect()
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
        let RedisReply::Text(report) = self.request("INFO", ["everything"])? else {
            bail!("`INFO` did not return text");
        };
        let report = String::from_utf8(report.to_vec())?;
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
        command.stdout(self.log.open()?).stderr(self.log.open()?);
        self.process = Some(ChildProcess::start(&mut command, "redis-server")?);
        eventually(START_TIMEOUT, || self.request("PING", [""; 0]).map(drop))
    }

    fn data(&self) -> PathBuf {
        self.home.join("data")
    }
}
