//! Servers that a contract suite can kill and restart, proxies between them and their clients, and an
//! old server without persistent watches.

use std::{
    fs,
    net::{Ipv4Addr, TcpStream},
    path::PathBuf,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use anyhow::{Context, Result};

use crate::faults::tcp_proxy::TcpProxy;
use crate::host::process::LogFile;
use crate::interop::program;
use crate::servers::test_server::ServerProduct;
use crate::{InteropProcess, JavaProgram, ServerSetup, TestScenario, TestServer, scenario::eventually};

/// The tick of the servers. Sessions last from 2 to 20 ticks.
pub const TICK: Duration = Duration::from_secs(1);

/// The session timeout of clients.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(4);

/// A server that can be killed and restarted.
pub trait RestartableServer: Send {
    /// Its port on 127.0.0.1.
    fn port(&self) -> u16;
    /// `kill -9`.
    fn kill(&mut self) -> Result<()>;
    /// Starts the server, with its previous data.
    fn start(&mut self) -> Result<()>;
    /// Its data directory.
    fn data(&self) -> PathBuf;
}

/// Apache ZooKeeper 3.5.9, a dependency of Dubbo 2.7. It has no persistent watches: it replies with an
/// error and closes the connection.
pub struct OldZooKeeper<'d> {
    scenario: &'d TestScenario,
    port: u16,
    peer: Option<InteropProcess>,
}

/// A server that several clients of a suite share.
pub struct SharedServer<S>(Mutex<S>);

/// The server under test, with short sessions.
pub fn start_subject(scenario: &TestScenario) -> Result<TestServer> {
    scenario.start_server(
        ServerSetup::new(ServerProduct::under_test())
            .tick(TICK)
            .without_mass_expiry_hold(),
    )
}

impl<'d> OldZooKeeper<'d> {
    /// Starts the server. As a Java program it needs a JVM permit of the scenario.
    pub fn launch(scenario: &'d TestScenario) -> Result<OldZooKeeper<'d>> {
        let mut old = OldZooKeeper {
            scenario,
            port: scenario.reserve_port()?,
            peer: None,
        };
        old.start()?;
        Ok(old)
    }

    fn home(&self) -> PathBuf {
        self.scenario.dir().join("old")
    }
}

impl<S: RestartableServer> SharedServer<S> {
    /// Shares a server.
    pub fn new(server: S) -> SharedServer<S> {
        SharedServer(Mutex::new(server))
    }

    /// A new proxy to the server.
    pub fn proxy(&self) -> Result<TcpProxy> {
        TcpProxy::new(self.lock().port())
    }

    /// Kills and restarts the server. Needs a multi-threaded runtime.
    ///
    /// # Errors
    /// The message of the failure.
    pub fn restart(&self) -> Result<(), String> {
        tokio::task::block_in_place(|| {
            let mut server = self.lock();
            server.kill()?;
            server.start()
        })
        .map_err(|error: anyhow::Error| format!("{error:#}"))
    }

    /// Kills the server, deletes its data and restarts it. Needs a multi-threaded runtime.
    ///
    /// # Errors
    /// The message of the failure.
    pub fn wipe(&self) -> Result<(), String> {
        tokio::task::block_in_place(|| {
            let mut server = self.lock();
            server.kill()?;
            fs::remove_dir_all(server.data()).context("cannot delete the data")?;
            server.start()
        })
        .map_err(|error: anyhow::Error| format!("{error:#}"))
    }

    /// Runs a short function with the server.
    pub fn with_server<T>(&self, what: impl FnOnce(&S) -> T) -> T {
        what(&self.lock())
    }

    fn lock(&self) -> MutexGuard<'_, S> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Disconnects a proxy until the session of its client has expired.
pub async fn expire_session(proxy: &TcpProxy) {
    proxy.cut();
    tokio::time::sleep(SESSION_TIMEOUT + 2 * TICK).await;
    proxy.restore();
}

impl RestartableServer for TestServer {
    fn port(&self) -> u16 {
        TestServer::port(self)
    }

    fn kill(&mut self) -> Result<()> {
        TestServer::kill(self)
    }

    fn start(&mut self) -> Result<()> {
        self.restart().map(drop)
    }

    fn data(&self) -> PathBuf {
        TestServer::data(self)
    }
}

impl RestartableServer for OldZooKeeper<'_> {
    fn port(&self) -> u16 {
        self.port
    }

    fn kill(&mut self) -> Result<()> {
        self.peer.take().context("the server is not running")?.process().kill()
    }

    fn start(&mut self) -> Result<()> {
        let home = self.home();
        fs::create_dir_all(&home)?;
        let config = home.join("zoo.cfg");
        let (port, tick) = (self.port, TICK.as_millis());
        fs::write(
            &config,
            format!(
                "tickTime={tick}\nclientPort={port}\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\n\
                 admin.enableServer=false\n4lw.commands.whitelist=*\ndataDir={}\n",
                home.join("data").display()
            ),
        )?;
        let brought = JavaProgram {
            project: "dubbo27",
            main: "",
            with_sources_of: &["dubbo33"],
        };
        let mut command = program::java(&home);
        command.arg("-Dzookeeper.jmx.log4j.disable=true");
        command.args([
            "-cp",
            &brought.class_path()?,
            "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        ]);
        command.arg(config).current_dir(&home);
        self.peer = Some(InteropProcess::start(
            command,
            "old",
            LogFile::new(self.scenario.dir().join("old.log")),
        )?);
        eventually(Duration::from_secs(30), || {
            Ok(TcpStream::connect((Ipv4Addr::LOCALHOST, port)).map(drop)?)
        })
    }

    fn data(&self) -> PathBuf {
        self.home().join("data")
    }
}
