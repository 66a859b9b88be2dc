//! Starts the applications. Each one gets a host with a new address, like a pod, and knows only the proxy.

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use anyhow::Result;

use super::checks::CALL_TIMEOUT;
use super::cluster::{OperatorCli, PROXY};
use super::history::ProviderId;
use super::plan::Stack;
use crate::clients::admin_client::PASSWORD;
use crate::host::network::{NetworkHost, ProgramOnHost};
use crate::host::paths;
use crate::interop::{dubbo::DubboRelease, nacos_config_client};
use crate::sdk::programs::BuiltBinary;
use crate::{GoProgram, InteropProcess, InteropProgram, JavaProgram, TestScenario};

/// The config that the listener watches. Its content is a version number.
pub(super) const CONFIG_ID: &str = "chaos-version";
/// The account of the Curator application and the config listener. Each stack has an account with its own name.
pub(super) const WORKER_USER: &str = "worker";

/// Limit for the start of an application while others start as well.
const START_TIMEOUT: Duration = Duration::from_secs(180);
const FIRST_ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 0, 2, 1);
const FIRST_PORT: u16 = 20_001;

const SPRING: JavaProgram = JavaProgram {
    project: "springcalls",
    main: "org.orana.interop.SpringCalls",
    with_sources_of: &[],
};
const SLOW_STARTER: JavaProgram = JavaProgram {
    project: "springactuator",
    main: "org.orana.interop.SlowStarter",
    with_sources_of: &[],
};
const DIVIDER: JavaProgram = JavaProgram {
    project: "dubboactuator",
    main: "org.orana.interop.Divider",
    with_sources_of: &[],
};
/// Each application has a host of its own.
pub(super) const DIVIDER_HTTP_PORT: u16 = 8080;
const GATEWAY: JavaProgram = JavaProgram {
    project: "gateway",
    main: "org.orana.interop.GatewayApplication",
    with_sources_of: &[],
};
const CURATOR: JavaProgram = JavaProgram {
    project: "curator5",
    main: "orana.curator5.SteadyWorker",
    with_sources_of: &["stage"],
};
const CONFIG_LISTENER: JavaProgram = nacos_config_client::JAVA_2;
const COMPETITORS: GoProgram = GoProgram {
    project: "linearizability",
};

/// The files through which a test breaks a dependency of all providers.
pub(super) struct FaultFiles {
    /// While it exists, their health checks fail.
    pub(super) outage: PathBuf,
    /// It has the percentage of their calls that fail.
    pub(super) failures: PathBuf,
}

/// Starts applications.
pub(super) struct Launcher<'s> {
    scenario: &'s TestScenario,
    started: AtomicU16,
}

/// A running application. Dropping it kills it and removes its host.
pub(super) struct Application {
    pub(super) process: InteropProcess,
    /// Only a provider listens on the port.
    pub(super) address: SocketAddrV4,
    _host: NetworkHost,
}

/// Builds the applications, which needs the network of the host.
///
/// # Errors
/// If Maven or Go fails.
pub fn build_programs() -> Result<()> {
    for program in [&SPRING, DubboRelease::Java33.program(), &CURATOR, &CONFIG_LISTENER] {
        program.command(&paths::target())?;
    }
    COMPETITORS.command(&paths::target()).map(drop)
}

/// Like [`build_programs`], for the applications of [`releases`](super::releases) and
/// [`rust_service`](super::rust_service).
///
/// # Errors
/// If Maven fails.
pub fn build_release_programs() -> Result<()> {
    for program in [&SPRING, &SLOW_STARTER, &DIVIDER, &GATEWAY] {
        program.command(&paths::target())?;
    }
    BuiltBinary::example("config").map(drop)
}

impl<'s> Launcher<'s> {
    /// Creates the accounts of the applications.
    pub(super) fn new(scenario: &'s TestScenario, cli: &OperatorCli) -> Result<Launcher<'s>> {
        let stacks = Stack::ALL.map(|stack| stack.to_string());
        for user in stacks.iter().map(String::as_str).chain([WORKER_USER]) {
            cli.run(PROXY, &["user", "create", user, "--role", "client"], PASSWORD)?;
        }
        Ok(Launcher {
            scenario,
            started: AtomicU16::new(0),
        })
    }

    pub(super) fn start_provider(&self, stack: Stack) -> Result<Application> {
        self.start_named_provider(stack, &stack.to_string())
    }

    /// A service in Nacos that answers `GET /port` with its port.
    pub(super) fn start_spring_service(&self, name: &str) -> Result<Application> {
        self.start_named_provider(Stack::Alibaba, name)
    }

    fn start_named_provider(&self, stack: Stack, name: &str) -> Result<Application> {
        self.start(program_of(stack), &format!("{stack}-provider"), |address| {
            let role = [
                "provider".to_owned(),
                format!("name={name}"),
                format!("port={}", address.port()),
            ];
            [role.into(), settings_of(stack, *address.ip())].concat()
        })
    }

    /// Spring Cloud Gateway, which finds `service` in Nacos and sends it all requests.
    pub(super) fn start_gateway(&self, service: &str) -> Result<Application> {
        self.start(&GATEWAY, "gateway", |address| {
            let route = "--spring.cloud.gateway.server.webflux.routes[0]";
            vec![
                "--spring.application.name=gateway".to_owned(),
                format!("--server.port={}", address.port()),
                format!("--spring.cloud.nacos.server-addr={PROXY}:8848"),
                format!("--spring.cloud.nacos.username={}", Stack::Alibaba),
                format!("--spring.cloud.nacos.password={PASSWORD}"),
                "--spring.cloud.zookeeper.enabled=false".to_owned(),
                "--eureka.client.enabled=false".to_owned(),
                format!("{route}.id={service}"),
                format!("{route}.uri=lb://{service}"),
                format!("{route}.predicates[0]=Path=/**"),
            ]
        })
    }

    /// A provider for the consumer of [`Stack::Alibaba`], with health endpoints. Returns when it has registered, which is
    /// `start_time` before it can answer calls.
    pub(super) fn start_slow_provider(
        &self,
        config: &str,
        start_time: Duration,
        files: &FaultFiles,
    ) -> Result<Application> {
        let stack = Stack::Alibaba;
        self.start(&SLOW_STARTER, "slow-provider", |address| {
            vec![
                format!("spring.application.name={stack}"),
                format!("server.port={}", address.port()),
                format!("spring.config.import=nacos:{config}"),
                format!("spring.cloud.nacos.server-addr={PROXY}:8848"),
                format!("spring.cloud.nacos.username={stack}"),
                format!("spring.cloud.nacos.password={PASSWORD}"),
                "management.endpoint.health.probes.enabled=true".to_owned(),
                format!("start.time={}s", start_time.as_secs()),
                "management.endpoints.web.exposure.include=health,metrics".to_owned(),
                format!("outage.file={}", files.outage.display()),
                format!("failure.file={}", files.failures.display()),
            ]
        })
    }

    /// A Dubbo `provider` or `consumer` in Spring Boot, whose application is named like `config`.
    pub(super) fn start_divider(&self, role: &str, config: &str, files: &FaultFiles) -> Result<Application> {
        match role {
            "provider" => self.start_slow_divider(&Stack::Alibaba.to_string(), config, Duration::ZERO, files),
            _ => self.start_named_divider(
                role,
                role,
                &["spring.cloud.nacos.config.enabled=false".to_owned()],
                files,
            ),
        }
    }

    /// A Dubbo provider. Returns when it has registered, which is `start_time` before it can answer calls.
    pub(super) fn start_slow_divider(
        &self,
        name: &str,
        config: &str,
        start_time: Duration,
        files: &FaultFiles,
    ) -> Result<Application> {
        let settings = [
            format!("spring.config.import=nacos:{config}"),
            format!("start.time={}s", start_time.as_secs()),
        ];
        self.start_named_divider("provider", name, &settings, files)
    }

    fn start_named_divider(
        &self,
        role: &str,
        name: &str,
        settings: &[String],
        files: &FaultFiles,
    ) -> Result<Application> {
        let stack = Stack::Alibaba;
        self.start(&DIVIDER, &format!("divider-{role}"), |address| {
            let shared = [
                format!("role={role}"),
                format!("spring.application.name={name}"),
                format!("server.port={DIVIDER_HTTP_PORT}"),
                format!("spring.cloud.nacos.server-addr={PROXY}:8848"),
                format!("spring.cloud.nacos.username={stack}"),
                format!("spring.cloud.nacos.password={PASSWORD}"),
                format!("dubbo.registry.address=nacos://{PROXY}:8848?username={stack}&password={PASSWORD}"),
                "dubbo.protocol.name=dubbo".to_owned(),
                format!("dubbo.protocol.port={}", address.port()),
                "dubbo.metrics.enable-rpc=true".to_owned(),
                "dubbo.metrics.use-global-registry=true".to_owned(),
                "management.endpoints.web.exposure.include=health,prometheus".to_owned(),
                "management.endpoint.health.probes.enabled=true".to_owned(),
                format!("failure.file={}", files.failures.display()),
            ];
            [&shared[..], settings].concat()
        })
    }

    /// Returns after the first successful call. The consumer then reports each call.
    pub(super) fn start_consumer(&self, stack: Stack) -> Result<Application> {
        let name = format!("{stack}-consumer");
        self.start(program_of(stack), &name, |address| {
            let role = ["consumer", &format!("name={name}"), "rate=10", "trace=on"].map(str::to_owned);
            [role.into(), settings_of(stack, *address.ip())].concat()
        })
    }

    /// The Curator application, which competes for a lock and creates znodes.
    pub(super) fn start_worker(&self) -> Result<Application> {
        self.start(&CURATOR, "curator", |_| {
            vec![format!("{PROXY}:2181"), format!("{WORKER_USER}:{PASSWORD}")]
        })
    }

    pub(super) fn start_config_listener(&self) -> Result<Application> {
        let mut listener = self.start(&CONFIG_LISTENER, "config-listener", |_| {
            vec![
                format!("{PROXY}:8848"),
                format!("username={WORKER_USER}"),
                format!("password={PASSWORD}"),
            ]
        })?;
        let listen = format!("LISTEN {CONFIG_ID} DEFAULT_GROUP");
        listener.process.request(&listen, "LISTENING", START_TIMEOUT)?;
        Ok(listener)
    }

    /// The Go clients that compete for a znode and a config with compare-and-set.
    pub(super) fn start_competitors(&self, cli: &OperatorCli) -> Result<Application> {
        cli.run(
            PROXY,
            &["config", "put", "chaos-register", "--file", "-", "--yes"],
            "first",
        )?;
        self.start(&COMPETITORS, "competitors", |_| {
            vec![PROXY.to_string(), WORKER_USER.to_owned(), PASSWORD.to_owned()]
        })
    }

    /// The address of the next application that starts.
    pub(super) fn next_address(&self) -> SocketAddrV4 {
        address_of(self.started.load(Ordering::Relaxed))
    }

    fn start(
        &self,
        program: &dyn InteropProgram,
        role: &str,
        arguments: impl FnOnce(SocketAddrV4) -> Vec<String>,
    ) -> Result<Application> {
        let address = address_of(self.started.fetch_add(1, Ordering::Relaxed));
        let host = NetworkHost::join_switch(*address.ip())?;
        let on_host = ProgramOnHost { host: &host, program };
        let name = format!("{role}-{}", address.port());
        let mut process = self.scenario.start_program(&on_host, &name, &arguments(address))?;
        process.wait_for("READY", START_TIMEOUT)?;
        Ok(Application {
            process,
            address,
            _host: host,
        })
    }
}

impl Application {
    pub(super) fn provider_id(&self) -> ProviderId {
        self.address.port()
    }
}

fn address_of(number: u16) -> SocketAddrV4 {
    let ip = Ipv4Addr::from_bits(FIRST_ADDRESS.to_bits() + u32::from(number));
    SocketAddrV4::new(ip, FIRST_PORT + number)
}

fn program_of(stack: Stack) -> &'static dyn InteropProgram {
    match stack {
        Stack::Alibaba | Stack::Netflix => &SPRING,
        Stack::Dubbo => DubboRelease::Java33.program(),
    }
}

/// The settings that providers and consumers share. `removal_time` in `checks.rs` depends on the intervals.
fn settings_of(stack: Stack, ip: Ipv4Addr) -> Vec<String> {
    let mut settings = match stack {
        Stack::Alibaba => vec![
            format!("registry=nacos://{PROXY}:8848"),
            format!("spring.cloud.nacos.username={stack}"),
            format!("spring.cloud.nacos.password={PASSWORD}"),
        ],
        // With Eureka's default intervals, each episode would take minutes.
        Stack::Netflix => vec![
            format!("registry=eureka://{stack}:{PASSWORD}@{PROXY}:8761"),
            "eureka.client.registry-fetch-interval-seconds=5".to_owned(),
            "eureka.instance.lease-renewal-interval-in-seconds=5".to_owned(),
            "eureka.instance.lease-expiration-duration-in-seconds=20".to_owned(),
        ],
        Stack::Dubbo => vec![
            format!("registry=zookeeper://{stack}:{PASSWORD}@{PROXY}:2181"),
            format!("timeout={}", CALL_TIMEOUT.as_millis()),
        ],
    };
    settings.push(format!("host={ip}"));
    if stack != Stack::Dubbo {
        settings.push(format!("service={stack}"));
        settings.push("spring.cloud.loadbalancer.cache.ttl=3s".to_owned());
    }
    settings
}
