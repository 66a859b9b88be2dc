//! Starts and stops the server in a fixed order.
//!
//! ```text
//!  start:  file descriptor limit ─▶ bind all addresses ─▶ serve `/health` ─▶ member (store, log, state)
//!          ─▶ accept clients ─▶ `ready` line
//!  stop:   hand over the leadership ─▶ stop accepting ─▶ close connections ─▶ finish accepted writes
//!          ─▶ close the store
//! ```

mod adapters;
mod bridges;
mod certificates;
mod console;
mod development;
mod features;
mod fingerprint;
mod first_administrator;
mod http_api;
mod http_port;
mod member;
mod metrics;
mod ports;
mod preload;
mod ready_report;
mod status;

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::LocalBoxFuture;
use orana_access::ProtocolKind;
use orana_api::status::PortStatus;
use orana_kubernetes::PodApi;
use orana_member::supervisor::Supervisor;
use orana_member::{MemberFailure, MemberHandle, StartError, StartProgress};
use orana_protocol_nacos::NacosGrpcListener;
use orana_tls::TlsError;
use orana_traffic::serve_monitor;
use orana_transport::admission::{Admission, ClientListener, HostCapacity, RpcSupervisor};
use orana_transport::http;
use orana_transport::member_addresses::{AdvertisedPort, announce_address};
use tokio::sync::watch;

use self::adapters::Adapters;
use self::certificates::load_identity;
use self::http_port::HttpPort;
use self::member::{MemberRuntime, cluster_config, member_config};
use self::ports::{BoundPorts, ReservedPorts, ReservedSocket};
use self::ready_report::NamedPort;
use crate::config::{ServerConfig, TlsMode, memory};

pub use self::development::has_accounts;
pub use self::ready_report::ReadyReport;

/// Maximum time for connections to close, and then again for accepted writes to finish.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Why the server did not start, or stopped by itself.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ServerError {
    /// An address could not be bound.
    #[error("cannot listen on `{address}` (setting `{key}`): {source}; check that no other server uses this address")]
    Bind {
        /// The setting that names the address.
        key: &'static str,
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The certificates cannot be used.
    #[error(transparent)]
    Certificates(#[from] TlsError),
    /// A port needs certificates.
    #[error("a port with TLS needs certificates; set `certificates`")]
    NoCertificates,
    /// The directory of `load-configs` cannot be used.
    #[error("cannot load the configurations of `load-configs`: {0}")]
    LoadConfigs(String),
    /// The setting `kubernetes` cannot be used.
    #[error("cannot follow pods (setting `kubernetes`): {0}")]
    Kubernetes(String),
    /// The administrator of `first-administrator-password-file` cannot be created.
    #[error("cannot create the first administrator with the password in `{}`: {reason}", file.display())]
    FirstAdministrator {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
    /// Development mode would expose this data directory, which is protected by accounts.
    #[error(
        "development mode cannot open `{}` because it has users or tokens; start without `--dev`, or choose another \
         directory with `--data`",
        .0.display()
    )]
    AccountsInDevelopment(PathBuf),
    /// The member could not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// A bug. A disk failure does not stop the server.
    #[error("server stopped because of a bug: {0}; acknowledged writes are safe; restart the server")]
    Failed(MemberFailure),
    /// An operator has requested a resync, which happens at the next start.
    #[error("server stopped for a resync; start it again to fetch the state of the cluster")]
    Resync,
}

/// Runs the server until `shutdown` completes or the member fails. Calls `on_ready` with the bound addresses
/// once the server accepts connections.
///
/// # Errors
/// If the server cannot start, or if its Raft engine or a critical task fails.
pub async fn run(
    config: ServerConfig,
    shutdown: impl Future<Output = ()>,
    on_ready: impl FnOnce(&ReadyReport),
) -> Result<(), ServerError> {
    run_with_pod_api(config, None, shutdown, on_ready).await
}

/// Like [`run`]. If there is a `pod_api`, the server follows its pods in place of those of the setting `kubernetes`.
///
/// # Errors
/// As for [`run`].
pub async fn run_with_pod_api(
    config: ServerConfig,
    pod_api: Option<Arc<dyn PodApi>>,
    shutdown: impl Future<Output = ()>,
    on_ready: impl FnOnce(&ReadyReport),
) -> Result<(), ServerError> {
    boxed_run(config, pod_api, Box::pin(shutdown), Box::new(on_ready)).await
}

type ReadyCallback<'a> = Box<dyn FnOnce(&ReadyReport) + 'a>;

/// An `async fn` is compiled in the crate that polls it, together with all tasks that it spawns. Boxing the future here
/// compiles the server once, and at this crate's optimization level instead of the caller's.
#[inline(never)]
fn boxed_run<'a>(
    config: ServerConfig,
    pod_api: Option<Arc<dyn PodApi>>,
    shutdown: LocalBoxFuture<'a, ()>,
    on_ready: ReadyCallback<'a>,
) -> LocalBoxFuture<'a, Result<(), ServerError>> {
    Box::pin(run_until_shutdown(config, pod_api, shutdown, on_ready))
}

async fn run_until_shutdown(
    config: ServerConfig,
    mut pod_api: Option<Arc<dyn PodApi>>,
    mut shutdown: LocalBoxFuture<'_, ()>,
    on_ready: ReadyCallback<'_>,
) -> Result<(), ServerError> {
    let started = Instant::now();
    let config = Arc::new(config);
    let host = HostCapacity {
        open_files: raise_descriptor_limit(),
        memory_bytes: memory::usable_bytes(),
    };
    let admission = Admission::new(&config.transport, host);
    let mut member_runtime = MemberRuntime::default();
    let tasks = Supervisor::default();

    // Before the data directory is touched, so that an address in use is the only error.
    let preloaded = preload::read_files(&config)?;
    if let Some(setting) = config.kubernetes.as_ref().filter(|_| pod_api.is_none()) {
        pod_api = Some(
            Box::pin(orana_kubernetes::connect(setting))
                .await
                .map_err(ServerError::Kubernetes)?,
        );
    }
    let identity = load_identity(&config, &tasks)?;
    let ports = BoundPorts::bind(&config, identity.as_ref(), &admission).await?;
    if config.dev {
        development::check_data_directory(&config.data)?;
    }
    tasks.spawn_restarting("login-timeouts", &admission, Admission::run);
    let cluster = cluster_config(&config, identity.as_ref()).await?;
    let (progress, starting) = watch::channel(StartProgress::default());
    let new_http_port = |protocol, address| {
        HttpPort::new(
            protocol,
            address,
            &config,
            identity.clone(),
            starting.clone(),
            tasks.stopping(),
        )
    };
    let mut http_ports = Vec::new();
    for (protocol, listener) in ports.http {
        let port = new_http_port(protocol, listener.address());
        serve_http(listener, &port, &tasks);
        http_ports.push(port);
    }
    if let Some(nacos) = &ports.reserved.nacos {
        // The `ready` line names the Nacos port right after that of the HTTP API.
        let has_api = config.http.is_some()
            && http_ports
                .first()
                .is_some_and(|port| port.protocol == ProtocolKind::Http);
        http_ports.insert(
            usize::from(has_api),
            new_http_port(ProtocolKind::Nacos, nacos.bound.address),
        );
    }

    let member = tokio::select! {
        member = member_runtime.start_member(member_config(&config), cluster, progress) => member?,
        failure = tasks.monitor().wait_for_failure() => return Err(ServerError::Failed(MemberFailure::Task(failure))),
        () = &mut shutdown => return Ok(()),
    };
    let adapters = Adapters::start(&member, &config, admission, identity, &http_ports, &tasks);
    adapters.features.follow_pods(pod_api, &tasks);
    let (system, accounts) = (&adapters.features.system, &adapters.features.accounts);
    if let Some(file) = &config.first_administrator_password_file {
        if member.has_other_members() {
            let creating = first_administrator::create_in_background(system.clone(), accounts.clone(), file.clone());
            tasks.spawn_once("first-administrator", creating);
        } else {
            tokio::select! {
                created = Box::pin(first_administrator::create(system, accounts, file)) => created?,
                error = stop_on_failure(&member, &tasks) => return Err(error),
                () = &mut shutdown => return Ok(()),
            }
        }
    }
    if member.has_other_members() {
        tasks.spawn_once(
            "config-preload",
            preload::load_in_background(
                adapters.features.configs.clone(),
                adapters.features.system.clone(),
                preloaded,
            ),
        );
    } else {
        // Before the `ready` line, so that the first client of a test finds them.
        tokio::select! {
            biased;
            loaded = Box::pin(preload::load(adapters.features.configs.clone(), adapters.features.system.clone(), preloaded)) => loaded?,
            error = stop_on_failure(&member, &tasks) => return Err(error),
            () = &mut shutdown => return Ok(()),
        }
    }
    let addresses = accept_clients(ports.reserved, &http_ports, &adapters, &config, &tasks)?;
    if config.dev {
        development::log_banner(&config.data, &http_ports);
    }
    // A member that was removed serves no clients; the log and `srvr` give the reason.
    if member.removal().is_none() {
        on_ready(&ReadyReport {
            addresses,
            startup_time: started.elapsed(),
        });
    }

    let outcome = tokio::select! {
        biased;
        error = stop_on_failure(&member, &tasks) => return Err(error),
        () = shutdown => Ok(()),
        () = member.wait_for_resync() => Err(ServerError::Resync),
    };
    shut_down(&member, &tasks).await;
    outcome
}

/// Waits until the Raft engine or a critical task fails, then tells the server's tasks to stop. Every step that waits
/// for a write must race against this, because it would retry forever on a failed member.
async fn stop_on_failure(member: &MemberHandle, tasks: &Supervisor) -> ServerError {
    let failure = tokio::select! {
        biased;
        failure = member.wait_for_failure() => failure,
        failure = tasks.monitor().wait_for_failure() => MemberFailure::Task(failure),
    };
    tasks.signal_stop();
    tracing::error!(%failure, "server is stopping because of a bug");
    ServerError::Failed(failure)
}

/// Opens the reserved ports, and gives the HTTP ports their routes. Returns the addresses for the `ready` line.
fn accept_clients(
    ports: ReservedPorts,
    http_ports: &[HttpPort],
    adapters: &Adapters,
    config: &ServerConfig,
    tasks: &Supervisor,
) -> Result<Vec<NamedPort>, ServerError> {
    let connected = &adapters.connected;
    let client_address = config
        .client_address
        .as_deref()
        .and_then(|address| address.rsplit_once(':'));
    let client_host = client_address.map(|(host, _)| host);

    // Scripts expect the first two entries of the line in any case.
    let mut addresses = Vec::new();
    if let Some(port) = ports.zookeeper {
        let listener = port.listen()?;
        addresses.push(("zookeeper", Some(listener.address())));
        let protocol = connected.zookeeper.clone();
        protocol.port.get_or_init(|| PortStatus {
            port: listener.address().port(),
            tls: config.zookeeper_tls != TlsMode::Off,
        });
        tasks.spawn_graceful(
            "zookeeper-listener",
            orana_protocol_zookeeper::serve(listener, protocol, tasks.stopping(), SHUTDOWN_TIMEOUT),
        );
    } else {
        addresses.push(("zookeeper", None));
    }
    let api_address = HttpPort::address_of(http_ports, ProtocolKind::Http);
    if api_address.is_none() {
        addresses.push(("http", None));
    }
    for port in http_ports {
        let is_additional = port.protocol == ProtocolKind::Http && api_address != Some(port.address);
        let name = if is_additional {
            "nacos-console"
        } else {
            port.protocol.name()
        };
        addresses.push((name, Some(port.address)));
    }
    if let Some(port) = ports.dubbo {
        let bound = port.bound;
        let listener = port.listen()?;
        addresses.push(("dubbo", Some(listener.address())));
        let registry = orana_protocol_dubbo::DubboListener::open(listener, connected.dubbo.clone());
        let registry = registry.map_err(|source| bound.error(source))?;
        registry.spawn_tasks(tasks, SHUTDOWN_TIMEOUT);
    }
    if let Some(port) = ports.monitor {
        let bound = port.bound;
        let listener = port.listen()?;
        addresses.push(("monitor", Some(listener.address())));
        let monitor =
            orana_protocol_dubbo::rpc_server(&listener, &config.transport).map_err(|source| bound.error(source))?;
        let access = adapters.access.clone();
        let accepting =
            RpcSupervisor::serve_dubbo_port(listener, monitor.connection_server(), access, tasks.stopping());
        let host = client_host.map_or(bound.address.ip().to_string(), str::to_owned);
        let service = serve_monitor(
            adapters.features.traffic.clone(),
            adapters.features.system.clone(),
            monitor,
            &host,
        );
        let service = service.map_err(|source| bound.error(source))?;
        tasks.spawn_graceful(
            "monitor-listener",
            async move { drop(tokio::join!(accepting, service)) },
        );
    }
    let nacos_port = http_ports.iter().find(|port| port.protocol == ProtocolKind::Nacos);
    let nacos_listener = ports.nacos.map(ReservedSocket::listen).transpose()?;
    if let Some(port) = nacos_port {
        let grpc = NacosGrpcListener::new(connected.nacos.grpc.clone());
        port.site.grpc.get_or_init(|| grpc.server());
        let listener = ports.nacos_grpc.map(ReservedSocket::listen).transpose()?;
        grpc.spawn_tasks(listener, tasks, SHUTDOWN_TIMEOUT);
    }
    // Last, because a port with routes reports that the server is ready.
    let routes = Vec::from_iter(http_ports.iter().map(|port| (port, adapters.routes(port))));
    for (port, routes) in routes.into_iter().rev() {
        port.site.routes.get_or_init(|| routes);
    }
    if let Some((listener, port)) = nacos_listener.zip(nacos_port) {
        serve_http(listener, port, tasks);
    }

    let nacos_address = HttpPort::address_of(http_ports, ProtocolKind::Nacos);
    for (port, bound) in [
        (AdvertisedPort::Api, api_address),
        (AdvertisedPort::Nacos, nacos_address),
    ] {
        let announced = client_host
            .zip(bound)
            .map(|(host, bound)| format!("{host}:{}", bound.port()));
        tasks.spawn_once(
            "client-address-announcement",
            announce_address(connected.member.clone(), port, announced),
        );
    }
    Ok(addresses)
}

fn serve_http(listener: ClientListener, port: &HttpPort, tasks: &Supervisor) {
    tasks.spawn_graceful(
        "http-listener",
        http::serve(listener, port.site.clone(), SHUTDOWN_TIMEOUT),
    );
}

async fn shut_down(member: &MemberHandle, tasks: &Supervisor) {
    member.hand_over(SHUTDOWN_TIMEOUT).await;
    tasks.stop().await;
    member.stop(SHUTDOWN_TIMEOUT).await;
}

/// Raises the soft limit of open files to the hard limit: each connection needs a file descriptor. Returns the
/// limit that is then in force, if there is one.
fn raise_descriptor_limit() -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    /// macOS reports no hard limit, but some of its versions reject more than this.
    const OPEN_MAX: u64 = 10_240;
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.unwrap_or(OPEN_MAX);
    if limit.current.is_some_and(|current| current < wanted)
        && let Err(error) = setrlimit(
            Resource::Nofile,
            Rlimit {
                current: Some(wanted),
                maximum: limit.maximum,
            },
        )
    {
        tracing::warn!(%error, "cannot raise the open file limit");
    }
    getrlimit(Resource::Nofile).current
}
