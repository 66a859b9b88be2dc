//! A server for clients of Nacos: r-nacos, because Nacos itself is in no package registry, or Orana. Tests
//! can also send HTTP requests to it directly.

use std::{
    env, fs,
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    path::PathBuf,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_core::percent;
use orana_server::config::ConfigSources;
use serde_json::Value;

use crate::host::{
    paths,
    process::{ChildProcess, LogFile},
};
use crate::servers::{embedded_server::EmbeddedServer, shared_server::RestartableServer};
use crate::{TestScenario, Tier};

/// Clients derive the gRPC port from the HTTP port.
pub const GRPC_PORT_OFFSET: u16 = 1_000;

/// Limit for its start on a busy host.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Limit from the start until it stores data: it must elect itself first.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of start attempts. On a busy host one start in three fails.
const MAX_START_ATTEMPTS: usize = 10;

/// Limit for a response.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);

/// An implementation of the protocols of Nacos.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NacosProduct {
    /// r-nacos.
    Rnacos,
    /// `orana server` with its port for Nacos clients.
    Orana,
}

impl NacosProduct {
    /// The implementation that the running tier tests.
    pub fn under_test() -> NacosProduct {
        if Tier::current() == Tier::Upstream {
            NacosProduct::Rnacos
        } else {
            NacosProduct::Orana
        }
    }

    fn name(self) -> &'static str {
        match self {
            NacosProduct::Rnacos => "rnacos",
            NacosProduct::Orana => "orana",
        }
    }
}

/// A server with its data. Dropping it kills it.
#[derive(Debug)]
pub struct NacosServer {
    product: NacosProduct,
    port: u16,
    home: PathBuf,
    log: LogFile,
    user: Option<(String, String)>,
    process: Option<ChildProcess>,
    /// In place of `process`, in tier 1.
    embedded: Option<EmbeddedServer>,
}

/// An instance of a service in the responses of the server.
#[derive(Debug, Clone, PartialEq)]
pub struct NacosInstance {
    /// Its address.
    pub ip: String,
    /// Its port.
    pub port: u16,
    /// Whether the server considers it healthy.
    pub healthy: bool,
    /// Whether it is removed with its connection.
    pub ephemeral: bool,
    /// Its metadata.
    pub metadata: Value,
}

impl NacosServer {
    /// Starts the server that the tier tests, without authentication.
    pub fn start(scenario: &TestScenario) -> Result<NacosServer> {
        NacosServer::start_product(scenario, NacosProduct::under_test())
    }

    /// Starts a server without authentication and waits until it stores data.
    pub fn start_product(scenario: &TestScenario, product: NacosProduct) -> Result<NacosServer> {
        NacosServer::launch(scenario, product, None)
    }

    /// Starts r-nacos so that it only accepts this user.
    pub fn start_with_login(scenario: &TestScenario, user: &str, password: &str) -> Result<NacosServer> {
        let user = (user.to_owned(), password.to_owned());
        NacosServer::launch(scenario, NacosProduct::Rnacos, Some(user))
    }

    fn launch(scenario: &TestScenario, product: NacosProduct, user: Option<(String, String)>) -> Result<NacosServer> {
        let port = scenario.reserve_port_pair(GRPC_PORT_OFFSET)?;
        let name = format!("{}-{port}", product.name());
        let mut server = NacosServer {
            product,
            port,
            home: scenario.dir().join(&name),
            log: LogFile::new(scenario.dir().join(format!("{name}.log"))),
            user,
            process: None,
            embedded: None,
        };
        server.start_until_healthy(true)?;
        Ok(server)
    }

    /// The HTTP port on 127.0.0.1, which clients are configured with.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The address for clients: `127.0.0.1:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The gRPC port.
    pub fn grpc_port(&self) -> u16 {
        self.port + GRPC_PORT_OFFSET
    }

    /// The log of all its starts.
    pub fn log(&self) -> &LogFile {
        &self.log
    }

    /// The process. Fails while the server is stopped.
    pub fn process(&mut self) -> Result<&mut ChildProcess> {
        self.process.as_mut().context("the Nacos server is not running")
    }

    /// `kill -9`.
    pub fn kill(&mut self) -> Result<()> {
        self.process.take().context("the Nacos server is not running")?.kill()
    }

    /// Sends SIGTERM and waits for the end.
    pub fn stop(&mut self) -> Result<()> {
        let mut process = self.process.take().context("the Nacos server is not running")?;
        process.terminate(START_TIMEOUT).map(drop)
    }

    /// Starts the stopped server on the same port with the same data, which does not include ephemeral
    /// instances.
    pub fn resume(&mut self) -> Result<()> {
        ensure!(self.process.is_none(), "the Nacos server is running already");
        self.start_until_healthy(!self.data().exists())
    }

    /// Kills the server and starts it with the same data.
    pub fn restart(&mut self) -> Result<()> {
        self.kill()?;
        self.resume()
    }

    /// Kills the server and starts it without data.
    pub fn restart_empty(&mut self) -> Result<()> {
        self.kill()?;
        self.start_until_healthy(true)
    }

    /// Starts the server until it works. One of its threads can panic in a race at the start, mostly
    /// with an empty directory. The server then acknowledges every document and loses it.
    fn start_until_healthy(&mut self, emptied: bool) -> Result<()> {
        let mut last = None;
        for _ in 0..MAX_START_ATTEMPTS {
            if emptied && self.home.exists() {
                fs::remove_dir_all(&self.home)?;
            }
            let before = self.log.length();
            self.start_process()?;
            match self.wait_until_writable(before) {
                Ok(()) => return Ok(()),
                Err(error) => last = Some(error),
            }
            self.kill()?;
        }
        let last = last.context("no start attempt")?;
        Err(last.context(format!(
            "the Nacos server did not work after {MAX_START_ATTEMPTS} starts"
        )))
    }

    /// Starts the process and waits until both ports respond.
    fn start_process(&mut self) -> Result<()> {
        fs::create_dir_all(&self.home)?;
        if Tier::current() == Tier::Basic {
            ensure!(self.product == NacosProduct::Orana, "tier 1 needs no other product");
            let sources = ConfigSources {
                flags: self.orana_flags(),
                ..ConfigSources::default()
            };
            self.embedded = Some(EmbeddedServer::start(&sources, &self.log)?);
            return Ok(());
        }
        let start = Instant::now();
        let mut process = ChildProcess::start(&mut self.command()?, self.product.name())?;
        while let Err(rejection) = self.check_ports() {
            if let Some(status) = process.exit_status()? {
                bail!(
                    "the Nacos server ended with {status} at its start:\n{}",
                    self.log.tail(30)
                );
            }
            if start.elapsed() > START_TIMEOUT {
                bail!(
                    "the Nacos server does not serve after {START_TIMEOUT:?}: {rejection:#}\n{}",
                    self.log.tail(30)
                );
            }
            thread::sleep(Duration::from_millis(20));
        }
        self.process = Some(process);
        Ok(())
    }

    fn command(&self) -> Result<Command> {
        let mut command = match self.product {
            NacosProduct::Rnacos => self.rnacos()?,
            NacosProduct::Orana => self.orana()?,
        };
        command
            // r-nacos reads a file `.env` in its working directory and writes files to its home directory.
            .current_dir(&self.home)
            .env("HOME", &self.home)
            .stdin(Stdio::null())
            .stdout(self.log.open()?)
            .stderr(self.log.open()?);
        Ok(command)
    }

    fn orana_flags(&self) -> Vec<(String, String)> {
        let mut flags = vec![
            ("data".to_owned(), self.data().display().to_string()),
            ("nacos".to_owned(), self.address()),
        ];
        flags.extend(["zookeeper", "http", "eureka"].map(|port| (port.to_owned(), "off".to_owned())));
        flags
    }

    fn orana(&self) -> Result<Command> {
        let mut command = Command::new(paths::orana_binary()?);
        // This variable is for the tests. The server warns of unknown variables with its prefix.
        command.env_remove("ORANA_BIN").arg("server");
        for (name, value) in self.orana_flags() {
            command.arg(format!("--{name}")).arg(value);
        }
        Ok(command)
    }

    fn rnacos(&self) -> Result<Command> {
        let mut command = Command::new(program()?);
        // This variable is for the tests, and the server must not see it.
        command.env_remove("RNACOS_BIN");
        command
            .env("RNACOS_HTTP_PORT", self.port.to_string())
            .env("RNACOS_GRPC_PORT", self.grpc_port().to_string())
            .env("RNACOS_HTTP_CONSOLE_PORT", "0")
            .env("RNACOS_SDK_HOST", "127.0.0.1")
            .env("RNACOS_RAFT_NODE_ADDR", format!("127.0.0.1:{}", self.grpc_port()))
            .env("RNACOS_DATA_DIR", self.data())
            .env("RNACOS_HTTP_WORKERS", "2");
        if let Some((user, password)) = &self.user {
            command
                .env("RNACOS_ENABLE_OPEN_API_AUTH", "true")
                .env("RNACOS_INIT_ADMIN_USERNAME", user)
                .env("RNACOS_INIT_ADMIN_PASSWORD", password);
        }
        Ok(command)
    }

    /// Checks both ports: HTTP with a request, gRPC with the first frame of HTTP/2.
    fn check_ports(&self) -> Result<()> {
        request(self.port, "GET", "/nacos/v1/console/health/liveness", &[])?;
        let mut stream = connect(self.grpc_port())?;
        stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0")?;
        let mut frame = [0; 9];
        stream.read_exact(&mut frame)?;
        ensure!(frame[3] == 4, "no HTTP/2 on the port for gRPC: {frame:?}");
        Ok(())
    }

    /// Writes and reads a document until it succeeds. Fails after [`ELECTION_TIMEOUT`], or if the log
    /// has a panic after byte `log`.
    fn wait_until_writable(&self, log: usize) -> Result<()> {
        let start = Instant::now();
        loop {
            ensure!(
                !self.log.text_from(log).contains("panicked at"),
                "a thread of the server has panicked"
            );
            match self.check_write() {
                Err(_) if start.elapsed() < ELECTION_TIMEOUT => thread::sleep(Duration::from_millis(20)),
                outcome => return outcome,
            }
        }
    }

    fn check_write(&self) -> Result<()> {
        self.publish("rig", "write-check", "yes")?;
        ensure!(
            self.text("rig", "write-check")?.as_deref() == Some("yes"),
            "the document is lost"
        );
        Ok(())
    }

    /// Writes a document of the config center.
    pub fn publish(&self, group: &str, data_id: &str, content: &str) -> Result<()> {
        let fields = [("dataId", data_id), ("group", group), ("content", content)];
        let (status, body) = self.configs("POST", &fields)?;
        ensure!(
            status == 200 && body == "true",
            "cannot write {data_id}: {status} {body}"
        );
        Ok(())
    }

    /// Deletes a document of the config center.
    pub fn remove(&self, group: &str, data_id: &str) -> Result<()> {
        let (status, body) = self.configs("DELETE", &[("dataId", data_id), ("group", group)])?;
        ensure!(
            status == 200 && body == "true",
            "cannot delete {data_id}: {status} {body}"
        );
        Ok(())
    }

    /// Reads a document of the config center. `None` if it does not exist.
    pub fn text(&self, group: &str, data_id: &str) -> Result<Option<String>> {
        match self.configs("GET", &[("dataId", data_id), ("group", group)])? {
            (200, text) => Ok(Some(text)),
            (404, _) => Ok(None),
            (status, body) => bail!("cannot read {data_id}: {status} {body}"),
        }
    }

    fn configs(&self, method: &str, fields: &[(&str, &str)]) -> Result<(u16, String)> {
        self.request(method, "/nacos/v1/cs/configs", fields)
    }

    /// The instances of a service, healthy or not, sorted by port.
    pub fn instances(&self, group: &str, service: &str) -> Result<Vec<NacosInstance>> {
        let fields = [
            ("serviceName", service),
            ("groupName", group),
            // The default of r-nacos is true.
            ("healthyOnly", "false"),
        ];
        let (status, body) = self.request("GET", "/nacos/v1/ns/instance/list", &fields)?;
        ensure!(status == 200, "cannot list {service}: {status} {body}");
        let list: Value = serde_json::from_str(&body)?;
        let hosts = list["hosts"].as_array().map(Vec::as_slice).unwrap_or_default();
        let mut instances = hosts.iter().map(instance).collect::<Result<Vec<_>>>()?;
        instances.sort_by_key(|instance| instance.port);
        Ok(instances)
    }

    /// Sends a request with these parameters. Returns the status and body of the response.
    pub fn request(&self, method: &str, path: &str, fields: &[(&str, &str)]) -> Result<(u16, String)> {
        let token = self.token()?;
        let mut all = fields.to_vec();
        if let Some(token) = &token {
            all.push(("accessToken", token));
        }
        request(self.port, method, path, &all)
    }

    /// Logs in if the server requires it.
    fn token(&self) -> Result<Option<String>> {
        let Some((user, password)) = &self.user else {
            return Ok(None);
        };
        let fields = [("username", user.as_str()), ("password", password)];
        let (status, body) = request(self.port, "POST", "/nacos/v1/auth/login", &fields)?;
        ensure!(status == 200, "r-nacos refuses the login of its user: {status} {body}");
        let response: Value = serde_json::from_str(&body)?;
        let token = response["accessToken"].as_str().context("an access token")?;
        Ok(Some(token.to_owned()))
    }
}

impl RestartableServer for NacosServer {
    fn port(&self) -> u16 {
        self.port
    }

    fn kill(&mut self) -> Result<()> {
        NacosServer::kill(self)
    }

    fn start(&mut self) -> Result<()> {
        self.resume()
    }

    fn data(&self) -> PathBuf {
        self.home.join("data")
    }
}

/// The program that `RNACOS_BIN` names, or the one that was built for the scenarios, or the installed
/// one.
fn program() -> Result<PathBuf> {
    if let Some(path) = env::var_os("RNACOS_BIN") {
        return Ok(path.into());
    }
    let built = paths::target().join("interop/rnacos/bin/rnacos");
    if built.exists() {
        return Ok(built);
    }
    let search = env::var_os("PATH").unwrap_or_default();
    let found = env::split_paths(&search)
        .map(|dir| dir.join("rnacos"))
        .find(|path| path.exists());
    found.with_context(|| {
        format!(
            "no r-nacos at {}; `cargo xtask interop` builds it, or RNACOS_BIN names one",
            built.display()
        )
    })
}

fn instance(host: &Value) -> Result<NacosInstance> {
    let port = host["port"].as_u64().and_then(|port| u16::try_from(port).ok());
    Ok(NacosInstance {
        ip: host["ip"].as_str().context("an instance's ip")?.to_owned(),
        port: port.context("an instance's port")?,
        healthy: host["healthy"].as_bool().context("an instance's health")?,
        ephemeral: host["ephemeral"].as_bool().context("an instance's kind")?,
        metadata: host["metadata"].clone(),
    })
}

/// Sends a request on a new connection. Returns the status and body of the response.
fn request(port: u16, method: &str, path: &str, fields: &[(&str, &str)]) -> Result<(u16, String)> {
    let form: Vec<_> = fields
        .iter()
        .map(|(key, value)| format!("{key}={}", percent::encode(value)))
        .collect();
    let form = form.join("&");
    let (target, body) = match method {
        "POST" | "PUT" => (path.to_owned(), form.as_str()),
        _ => (format!("{path}?{form}"), ""),
    };
    let mut stream = connect(port)?;
    // With HTTP/1.0 the response ends with the connection and is not chunked.
    write!(
        stream,
        "{method} {target} HTTP/1.0\r\nHost: 127.0.0.1:{port}\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    )?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").context("an HTTP response")?;
    let status = head.split_whitespace().nth(1).context("a status")?;
    Ok((status.parse()?, body.to_owned()))
}

fn connect(port: u16) -> Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&SocketAddr::from((Ipv4Addr::LOCALHOST, port)), REPLY_TIMEOUT)?;
    stream.set_read_timeout(Some(REPLY_TIMEOUT))?;
    stream.set_write_timeout(Some(REPLY_TIMEOUT))?;
    Ok(stream)
}
