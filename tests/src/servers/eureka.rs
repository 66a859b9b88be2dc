//! A server for Eureka clients: that of Spring Cloud with short intervals, or Orana. And direct HTTP requests
//! to it, as an operator or another application would send them.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::clients::admin_client::{AdminClient, PASSWORD, USER};
use crate::host::process::LogFile;
use crate::servers::shared_server::RestartableServer;
use crate::{
    InteropProcess, InteropProgram, JavaProgram, ServerProduct, ServerSetup, TestScenario, TestServer,
    scenario::eventually,
};

/// How often the server removes expired leases.
pub const EVICTION_INTERVAL: Duration = Duration::from_millis(500);

/// Limit for the start of a server while others start as well.
const START_TIMEOUT: Duration = Duration::from_secs(90);

/// User and password of the server. Requests without credentials are accepted as well.
pub const CREDENTIALS: &str = "ann:secret";

const PROGRAM: JavaProgram = JavaProgram {
    project: "eureka",
    main: "org.orana.interop.EurekaServer",
    with_sources_of: &[],
};

/// A server for Eureka clients.
pub struct EurekaServer {
    port: u16,
    process: EurekaProcess,
    /// `USER:PASSWORD`, if the server requires a login.
    login: Option<String>,
}

enum EurekaProcess {
    /// As a Java program, it needs a JVM permit of the scenario.
    Spring(SpringServer),
    Orana(Box<TestServer>),
}

/// The server of Spring Cloud.
struct SpringServer {
    dir: PathBuf,
    port: u16,
    extra_arguments: Vec<String>,
    peer: Option<InteropProcess>,
}

impl EurekaServer {
    /// Starts the server of Spring Cloud with short caches and leases, and without self-preservation. With
    /// its default settings, it needs minutes to react.
    pub fn launch(scenario: &TestScenario, more: &[&str]) -> Result<EurekaServer> {
        let port = scenario.reserve_port()?;
        let mut server = SpringServer {
            dir: scenario.dir().to_owned(),
            port,
            extra_arguments: more.iter().map(|argument| (*argument).to_owned()).collect(),
            peer: None,
        };
        server.start()?;
        Ok(EurekaServer {
            port,
            process: EurekaProcess::Spring(server),
            login: None,
        })
    }

    /// Starts Orana.
    pub fn launch_orana(scenario: &TestScenario) -> Result<EurekaServer> {
        let port = scenario.reserve_port()?;
        let setup = ServerSetup::new(ServerProduct::Orana);
        let setup = setup.setting(ServerProduct::Orana, "eureka", &format!("127.0.0.1:{port}"));
        Ok(EurekaServer {
            port,
            process: EurekaProcess::Orana(Box::new(scenario.start_server(setup)?)),
            login: None,
        })
    }

    /// Starts the server that the tier tests: Orana, or the original, that of Spring Cloud.
    pub fn launch_subject(scenario: &TestScenario) -> Result<EurekaServer> {
        match ServerProduct::under_test() {
            ServerProduct::Orana => EurekaServer::launch_orana(scenario),
            ServerProduct::Zookeeper => EurekaServer::launch(scenario, &[]),
        }
    }

    /// Turns auth on for Orana's Eureka port. From then on, the service URL and all requests carry credentials. The
    /// upstream server stays open.
    pub fn require_login(&mut self) -> Result<()> {
        if let EurekaProcess::Orana(server) = &mut self.process {
            AdminClient::set_up_with_user(server)?;
            server.terminate()?;
            server.change_setting("anonymous", "http");
            server.restart()?;
            self.login = Some(format!("{USER}:{PASSWORD}"));
        }
        Ok(())
    }

    /// The port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Orana, to use its other protocols.
    pub fn orana(&self) -> Option<&TestServer> {
        match &self.process {
            EurekaProcess::Orana(server) => Some(server),
            EurekaProcess::Spring(_) => None,
        }
    }

    /// Orana, to look at its process.
    pub fn orana_mut(&mut self) -> Option<&mut TestServer> {
        match &mut self.process {
            EurekaProcess::Orana(server) => Some(server),
            EurekaProcess::Spring(_) => None,
        }
    }

    /// `host:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The URL for clients of Spring and Netflix.
    pub fn service_url(&self) -> String {
        match &self.login {
            Some(login) => format!("http://{login}@{}/eureka/", self.address()),
            None => service_url(self.port),
        }
    }

    /// Sends a request as an operator would. `body` is JSON. Returns the body of the response, which
    /// must have a status of 20x.
    pub fn request(&self, method: &str, path: &str, body: &str) -> Result<String> {
        request(self.port, method, path, &self.authorization(), body)
    }

    /// Sends a request. `headers` are lines that end with `\r\n`. Returns the status and the body.
    pub fn send(&self, method: &str, path: &str, headers: &str, body: &str) -> Result<(u16, String)> {
        send(self.port, method, path, &(self.authorization() + headers), body)
    }

    /// The header line with the credentials; empty for an open server.
    fn authorization(&self) -> String {
        let header = |login| format!("Authorization: Basic {}\r\n", STANDARD.encode(login));
        self.login.as_ref().map(header).unwrap_or_default()
    }
}

fn service_url(port: u16) -> String {
    format!("http://127.0.0.1:{port}/eureka/")
}

fn request(port: u16, method: &str, path: &str, headers: &str, body: &str) -> Result<String> {
    let headers = format!("{headers}Accept: application/json\r\nContent-Type: application/json\r\n");
    let (status, body) = send(port, method, path, &headers, body)?;
    ensure!(status / 10 == 20, "{method} {path}: {status} {body}");
    Ok(body)
}

fn send(port: u16, method: &str, path: &str, headers: &str, body: &str) -> Result<(u16, String)> {
    crate::clients::http::request(port, method, &format!("/eureka/{path}"), headers, body)
}

impl RestartableServer for EurekaServer {
    fn port(&self) -> u16 {
        self.port
    }

    fn kill(&mut self) -> Result<()> {
        match &mut self.process {
            EurekaProcess::Spring(server) => server
                .peer
                .take()
                .context("the server is not running")?
                .process()
                .kill(),
            EurekaProcess::Orana(server) => server.kill(),
        }
    }

    fn data(&self) -> PathBuf {
        match &self.process {
            EurekaProcess::Spring(server) => server.home(),
            EurekaProcess::Orana(server) => server.data(),
        }
    }

    fn start(&mut self) -> Result<()> {
        match &mut self.process {
            EurekaProcess::Spring(server) => server.start(),
            EurekaProcess::Orana(server) => server.restart().map(drop),
        }
    }
}

impl SpringServer {
    /// Eureka stores nothing on disk. The directory only holds its logs.
    fn home(&self) -> PathBuf {
        self.dir.join(format!("eureka-{}", self.port))
    }

    fn start(&mut self) -> Result<()> {
        let home = self.home();
        fs::create_dir_all(&home)?;
        let mut command = PROGRAM.command(&home)?;
        command.current_dir(&home);
        command.arg(format!("--server.port={}", self.port));
        // The server finds itself among its peers by its host name. By default it would look for a peer
        // at port 8761.
        command.arg("--eureka.instance.hostname=127.0.0.1");
        command.arg(format!(
            "--eureka.client.service-url.defaultZone={}",
            service_url(self.port)
        ));
        command.arg(format!(
            "--eureka.server.eviction-interval-timer-in-ms={}",
            EVICTION_INTERVAL.as_millis()
        ));
        command.args([
            "--server.address=127.0.0.1",
            "--spring.application.name=eureka",
            "--spring.main.banner-mode=off",
            "--spring.security.user.name=ann",
            "--spring.security.user.password=secret",
            "--eureka.client.register-with-eureka=false",
            "--eureka.client.fetch-registry=false",
            "--eureka.server.enable-self-preservation=false",
            "--eureka.server.use-read-only-response-cache=false",
            "--eureka.server.response-cache-auto-expiration-in-seconds=1",
            // Removes all expired leases at once instead of 15 per cent.
            "--eureka.server.renewal-percent-threshold=0",
            "--eureka.server.retention-time-in-m-s-in-delta-queue=4000",
            "--eureka.server.delta-retention-timer-interval-in-ms=1000",
        ]);
        command.args(&self.extra_arguments);
        let log = LogFile::new(self.dir.join(format!("eureka-{}.log", self.port)));
        let mut peer = InteropProcess::start(command, "eureka", log)?;
        peer.wait_for("READY", START_TIMEOUT)?;
        self.peer = Some(peer);
        // The requests of this file have no TLS, so such a scenario waits with its own client.
        if self
            .extra_arguments
            .iter()
            .any(|argument| argument.starts_with("--server.ssl."))
        {
            return Ok(());
        }
        eventually(START_TIMEOUT, || request(self.port, "GET", "apps/", "", "").map(drop))
    }
}
