//! A server under test: Orana, or the original Apache ZooKeeper from the Debian package `zookeeper`. The tier
//! chooses the default, and a scenario can start either one. In tier 1, Orana runs in the process of the test.

use std::{
    fmt, fs,
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_server::config::{ConfigFile, ConfigSources};

use crate::Tier;
use crate::host::{
    paths,
    process::{ChildProcess, LogFile},
};
use crate::interop::program;
use crate::servers::embedded_server::EmbeddedServer;

/// Limit for the start of a server on a busy host.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The implementation of a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServerProduct {
    /// `orana server`.
    Orana,
    /// Apache ZooKeeper.
    Zookeeper,
}

/// The configuration of a server.
#[derive(Debug, Clone)]
pub struct ServerSetup {
    /// The implementation.
    pub product: ServerProduct,
    /// The client port. `None` chooses a free port.
    pub port: Option<u16>,
    data: Option<PathBuf>,
    settings: Vec<(ServerProduct, String, String)>,
    /// The number of a ZooKeeper server in its ensemble.
    ensemble_id: Option<usize>,
    /// The jars of another ZooKeeper than Debian's.
    class_path: Option<String>,
    /// Another build of Orana than the one under test.
    binary: Option<PathBuf>,
}

/// A server with its data. Dropping it kills it.
#[derive(Debug)]
pub struct TestServer {
    setup: ServerSetup,
    port: u16,
    admin: u16,
    home: PathBuf,
    log: LogFile,
    process: Option<ChildProcess>,
    /// In place of `process`, in tier 1.
    embedded: Option<EmbeddedServer>,
}

impl ServerProduct {
    /// The implementation that the running tier tests.
    pub fn under_test() -> ServerProduct {
        if Tier::current() == Tier::Upstream {
            ServerProduct::Zookeeper
        } else {
            ServerProduct::Orana
        }
    }
}

impl fmt::Display for ServerProduct {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ServerProduct::Orana => "orana",
            ServerProduct::Zookeeper => "zookeeper",
        })
    }
}

impl ServerSetup {
    /// Default settings.
    pub fn new(product: ServerProduct) -> ServerSetup {
        ServerSetup {
            product,
            port: None,
            data: None,
            settings: Vec::new(),
            ensemble_id: None,
            class_path: None,
            binary: None,
        }
    }

    /// Starts the ZooKeeper in these jars instead of Debian's.
    pub fn class_path(mut self, class_path: String) -> ServerSetup {
        self.class_path = Some(class_path);
        self
    }

    /// Starts this build of Orana instead of the one under test.
    pub fn binary(mut self, binary: &Path) -> ServerSetup {
        self.binary = Some(binary.to_owned());
        self
    }

    /// Sets the number of a ZooKeeper server in its ensemble. The settings `server.1`, `server.2`, … name
    /// all servers.
    pub fn ensemble_id(mut self, id: usize) -> ServerSetup {
        self.ensemble_id = Some(id);
        self
    }

    /// Sets the port, for instance to that of a stopped server.
    pub fn port(mut self, port: u16) -> ServerSetup {
        self.port = Some(port);
        self
    }

    /// Sets the data directory, for instance to one on a small disk.
    pub fn data(mut self, dir: &Path) -> ServerSetup {
        self.data = Some(dir.to_owned());
        self
    }

    /// Lets all silent clients expire. The cases of a contract suite abandon many clients on one server.
    pub fn without_mass_expiry_hold(self) -> ServerSetup {
        self.setting(ServerProduct::Orana, "mass-expiry-hold", "0s")
    }

    /// Sets the tick. Sessions last from 2 to 20 ticks.
    pub fn tick(self, tick: Duration) -> ServerSetup {
        let millis = tick.as_millis();
        self.setting(ServerProduct::Orana, "tick-time", &format!("{millis}ms"))
            .setting(ServerProduct::Zookeeper, "tickTime", &millis.to_string())
    }

    /// Sets a line of the configuration file if the server has this implementation.
    pub fn setting(mut self, product: ServerProduct, key: &str, value: &str) -> ServerSetup {
        self.settings.retain(|(of, known, _)| (*of, &**known) != (product, key));
        self.settings.push((product, key.to_owned(), value.to_owned()));
        self
    }

    fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        let own = self.settings.iter().filter(|(product, ..)| *product == self.product);
        own.map(|(_, key, value)| (key.as_str(), value.as_str()))
    }
}

impl TestServer {
    /// Starts a server with data and log below `dir`, and waits until it is ready. `setup` must have a
    /// port.
    pub fn start(setup: ServerSetup, admin: u16, dir: &Path) -> Result<TestServer> {
        let port = setup.port.context("a server needs a port")?;
        // A later server on the same port must not find the data of the previous one.
        let name = (1..)
            .map(|nth| format!("{}-{port}-{nth}", setup.product))
            .find(|name| !dir.join(name).exists());
        let name = name.context("a name")?;
        let home = dir.join(&name);
        fs::create_dir_all(&home)?;
        let log = LogFile::new(dir.join(format!("{name}.log")));
        let mut subject = TestServer {
            setup,
            port,
            admin,
            home,
            log,
            process: None,
            embedded: None,
        };
        subject.restart()?;
        Ok(subject)
    }

    /// The implementation.
    pub fn product(&self) -> ServerProduct {
        self.setup.product
    }

    /// The client port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The address for clients: `127.0.0.1:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The address of the admin API (Orana only; ZooKeeper does not listen there).
    pub fn admin(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.admin))
    }

    /// The data directory.
    pub fn data(&self) -> PathBuf {
        self.setup.data.clone().unwrap_or_else(|| self.home.join("data"))
    }

    /// The log of all its starts.
    pub fn log(&self) -> &LogFile {
        &self.log
    }

    /// Sets the build of Orana for the next start.
    pub fn change_binary(&mut self, binary: &Path) {
        self.setup.binary = Some(binary.to_owned());
    }

    /// Adds a line to the configuration of the next start, or replaces it.
    pub fn change_setting(&mut self, key: &str, value: &str) {
        let product = self.setup.product;
        self.setup
            .settings
            .retain(|(other, name, _)| *other != product || name != key);
        self.setup.settings.push((product, key.to_owned(), value.to_owned()));
    }

    /// The process. Fails while the server is stopped.
    pub fn process(&mut self) -> Result<&mut ChildProcess> {
        ensure!(
            self.embedded.is_none(),
            "a scenario that needs the server's process belongs to tier 2"
        );
        self.process.as_mut().context("the server is not running")
    }

    /// How the server has ended by itself; `None` while it runs. Fails while it is stopped.
    pub fn exit_status(&mut self) -> Result<Option<ExitStatus>> {
        if self.embedded.is_some() {
            return Ok(None);
        }
        self.process()?.exit_status()
    }

    /// `kill -9`.
    pub fn kill(&mut self) -> Result<()> {
        self.process()?.kill()?;
        self.process = None;
        Ok(())
    }

    /// Sends SIGTERM and waits for the end.
    pub fn terminate(&mut self) -> Result<ExitStatus> {
        if let Some(mut embedded) = self.embedded.take() {
            return embedded.stop().map(|()| ExitStatus::default());
        }
        self.process
            .take()
            .context("the server is not running")?
            .terminate(Duration::from_secs(20))
    }

    /// Waits until the server ends by itself.
    pub fn wait(&mut self, timeout: Duration) -> Result<ExitStatus> {
        let status = self.process()?.wait(timeout)?;
        self.process = None;
        Ok(status)
    }

    /// Starts the stopped server and kills it after this time, whether it is ready or not.
    pub fn start_and_kill(&mut self, after: Duration) -> Result<()> {
        ensure!(self.process.is_none(), "the server is running already");
        let mut process = self.spawn()?;
        thread::sleep(after);
        if let Some(status) = process.exit_status()? {
            bail!(
                "{} ended with {status} during its start:\n{}",
                self.setup.product,
                self.log.tail(30)
            );
        }
        process.kill()
    }

    fn spawn(&self) -> Result<ChildProcess> {
        let mut command = match self.setup.product {
            ServerProduct::Orana => self.orana()?,
            ServerProduct::Zookeeper => self.zookeeper()?,
        };
        command
            .stdin(Stdio::null())
            .stdout(self.log.open()?)
            .stderr(self.log.open()?)
            .current_dir(&self.home);
        ChildProcess::start(&mut command, self.setup.product.to_string())
    }

    /// Starts the stopped server on the same port with the same data. Returns the time until it was
    /// ready.
    pub fn restart(&mut self) -> Result<Duration> {
        ensure!(self.process.is_none(), "the server is running already");
        let before = self.log.length();
        let start = Instant::now();
        if Tier::current() == Tier::Basic {
            ensure!(
                self.setup.product == ServerProduct::Orana,
                "tier 1 needs no other product"
            );
            self.embedded = Some(EmbeddedServer::start(&self.orana_config(), &self.log)?);
            return Ok(start.elapsed());
        }
        let mut process = self.spawn()?;
        while !self.is_ready(before) {
            if let Some(status) = process.exit_status()? {
                bail!(
                    "{} ended with {status} during its start:\n{}",
                    self.setup.product,
                    self.log.tail(30)
                );
            }
            if start.elapsed() > START_TIMEOUT {
                bail!(
                    "{} is not ready after {START_TIMEOUT:?}:\n{}",
                    self.setup.product,
                    self.log.tail(30)
                );
            }
            thread::sleep(Duration::from_millis(10));
        }
        self.process = Some(process);
        Ok(start.elapsed())
    }

    fn is_ready(&self, log_before: usize) -> bool {
        match self.setup.product {
            ServerProduct::Orana => self
                .log
                .text_from(log_before)
                .lines()
                .any(|line| line.contains("ready zookeeper=")),
            // During its start, ZooKeeper may accept a connection and never reply.
            ServerProduct::Zookeeper => self
                .asked("srvr", Duration::from_millis(500))
                .is_ok_and(|text| text.contains("Mode: ")),
        }
    }

    /// Sends a four-letter word and returns the reply.
    pub fn four_letter_word(&self, word: &str) -> Result<String> {
        self.asked(word, Duration::from_secs(5))
    }

    /// The document `/v1/status` (Orana only).
    pub fn status(&self) -> Result<serde_json::Value> {
        Ok(serde_json::from_str(&self.http_request("GET", "/v1/status", "")?)?)
    }

    /// Sends a request with a JSON body to the HTTP API (Orana only). Returns the body of the response, which
    /// must have a status of 20x.
    pub fn http_request(&self, method: &str, path: &str, body: &str) -> Result<String> {
        let timeout = Duration::from_secs(30);
        let mut stream = TcpStream::connect_timeout(&self.admin(), timeout)?;
        stream.set_read_timeout(Some(timeout))?;
        write!(
            stream,
            "{method} {path} HTTP/1.0\r\nHost: {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.admin(),
            body.len()
        )?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let (head, body) = response.split_once("\r\n\r\n").context("a response without a header")?;
        ensure!(
            head.starts_with("HTTP/1.0 20") || head.starts_with("HTTP/1.1 20"),
            "{method} {path}: {response}"
        );
        Ok(body.to_owned())
    }

    /// The term of the server, if it leads a cluster.
    pub fn leading_term(&self) -> Result<Option<u64>> {
        if self.product() == ServerProduct::Orana {
            let status = self.status()?;
            return Ok(status["term"].as_u64().filter(|_| status["role"] == "leader"));
        }
        let text = self.four_letter_word("srvr")?;
        if !text.contains("Mode: leader") {
            return Ok(None);
        }
        let zxid = text.lines().find_map(|line| line.strip_prefix("Zxid: 0x"));
        // The first half of a zxid is the term.
        Ok(Some(u64::from_str_radix(zxid.context("no zxid")?, 16)? >> 32))
    }

    fn asked(&self, word: &str, timeout: Duration) -> Result<String> {
        let mut stream = TcpStream::connect_timeout(&SocketAddr::from((Ipv4Addr::LOCALHOST, self.port)), timeout)?;
        stream.set_read_timeout(Some(timeout))?;
        stream.write_all(word.as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    }

    fn orana_config(&self) -> ConfigSources {
        let mut text = String::new();
        if !self.setup.settings().any(|(key, _)| key == "test-reap-interval") {
            // Every second instead of every minute, as for ZooKeeper below.
            text.push_str("test-reap-interval = \"1s\"\n");
        }
        // The default ports belong to no test.
        for key in ["nacos", "eureka"] {
            if !self.setup.settings().any(|(set, _)| set == key) {
                text.push_str(&format!("{key} = \"off\"\n"));
            }
        }
        for (key, value) in self.setup.settings() {
            let bare = value == "true" || value == "false" || value.parse::<i64>().is_ok() || value.starts_with('[');
            let value = if bare { value.to_owned() } else { format!("\"{value}\"") };
            text.push_str(&format!("{key} = {value}\n"));
        }
        let flags = [
            ("data", self.data().display().to_string()),
            ("zookeeper", self.address()),
            ("http", self.admin().to_string()),
            ("log-level", "info".to_owned()),
        ];
        ConfigSources {
            file: Some(ConfigFile {
                path: self.home.join("orana.toml"),
                text,
            }),
            variables: Vec::new(),
            flags: flags.map(|(name, value)| (name.to_owned(), value)).into(),
        }
    }

    fn orana(&self) -> Result<Command> {
        let config = self.orana_config();
        let mut command = Command::new(self.setup.binary.clone().map_or_else(paths::orana_binary, Ok)?);
        // This variable is for the tests. The server warns of unknown variables with its prefix.
        command.env_remove("ORANA_BIN").arg("server");
        if let Some(file) = config.file {
            fs::write(&file.path, file.text)?;
            command.arg("--config").arg(file.path);
        }
        for (name, value) in config.flags {
            command.arg(format!("--{name}")).arg(value);
        }
        Ok(command)
    }

    fn zookeeper(&self) -> Result<Command> {
        let jar = Path::new("/usr/share/java/zookeeper.jar");
        ensure!(jar.exists(), "no {}; run `apt-get install zookeeper`", jar.display());
        let mut text = format!(
            "dataDir={}\nclientPort={}\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\n4lw.commands.whitelist=*\n",
            self.data().display(),
            self.port
        );
        text.push_str("admin.enableServer=false\n");
        if !self.setup.settings().any(|(key, _)| key == "tickTime") {
            text.push_str("tickTime=2000\n");
        }
        for (key, value) in self.setup.settings() {
            text.push_str(&format!("{key}={value}\n"));
        }
        let config = self.home.join("zoo.cfg");
        fs::write(&config, text)?;
        if let Some(id) = self.setup.ensemble_id {
            fs::create_dir_all(self.data())?;
            fs::write(self.data().join("myid"), id.to_string())?;
        }
        let mut command = program::java(&self.home);
        command.arg("-Dzookeeper.extendedTypesEnabled=true");
        command.arg("-Dzookeeper.jmx.log4j.disable=true");
        // Checks containers and nodes with a time to live every second instead of every minute.
        command.arg("-Dznode.container.checkIntervalMs=1000");
        // The manifest of the jar names all dependencies except the logging backend.
        let of_debian = "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar";
        command.args(["-cp", self.setup.class_path.as_deref().unwrap_or(of_debian)]);
        command
            .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain")
            .arg(config);
        Ok(command)
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        let ended = self
            .process
            .as_mut()
            .and_then(|process| process.exit_status().ok().flatten());
        if let Some(status) = ended {
            eprintln!(
                "{} on port {} had ended by itself with {status}",
                self.setup.product, self.port
            );
        }
    }
}
