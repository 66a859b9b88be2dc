//! Starts and stops the server in a fixed order.
//!
//! ```text
//!  start:  file descriptor limit ─▶ bind all addresses ─▶ serve `/health` ─▶ member (store, log, state)
//!          ─▶ accept clients ─▶ `ready` line
//!  stop:   hand over the leadership ─▶ stop accepting ─▶ close connections ─▶ finish accepted writes
//!          ─▶ close the store
//! ```

mod ports;

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use orana_access::{AccessControl, Frontend};
use orana_member::peer::{PeerTransport, TcpTransport};
use orana_member::{
    ClusterConfig, EventWindows, MassExpiryConfig, MemberConfig, MemberHandle, StartError, StartProgress,
};
use orana_operations::{AdminApi, AdminConfig, ClientPort};
use orana_tls::{TlsError, TlsIdentity, TlsPolicy};
use tokio::sync::watch;

use self::ports::{ACCEPT_BACKLOG, bind, bind_http, bind_nacos, bind_socket};
use crate::config::{ServerConfig, TlsMode, is_loopback};
use crate::frontend::{ConnectedFrontends, api, dubbo, eureka, nacos, zookeeper};
use crate::http;
use crate::instances::InstanceCatalog;
use crate::peer_transport::{TlsPeerListener, TlsTransport};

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
    /// The member could not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// A fault of the program. After a failure of the disk, the server runs on.
    #[error(
        "server stopped because of a fault in its Raft engine: {0}; acknowledged writes are safe; restart the server"
    )]
    Failed(String),
}

/// Shared by all requests.
#[derive(Clone)]
pub(crate) struct RunningServer(Arc<ServerParts>);

impl std::ops::Deref for RunningServer {
    type Target = ServerParts;

    fn deref(&self) -> &ServerParts {
        &self.0
    }
}

/// The member and its front-ends. Each front-end exists even if it is switched off.
pub(crate) struct ServerParts {
    pub(crate) member: MemberHandle,
    pub(crate) access: Arc<AccessControl>,
    /// The API for operators.
    pub(crate) api: Arc<AdminApi>,
    pub(crate) zookeeper: Arc<zookeeper::ZooKeeperFrontend>,
    pub(crate) dubbo: Arc<dubbo::DubboFrontend>,
    /// The instances that other protocols register and read.
    pub(crate) instances: Arc<InstanceCatalog>,
    pub(crate) eureka: Arc<eureka::EurekaFrontend>,
    /// The instances as Nacos clients see them.
    pub(crate) naming: Arc<nacos::naming::NamingService>,
    pub(crate) nacos_grpc: Arc<nacos::grpc::NacosGrpcFrontend>,
    pub(crate) udp_pushes: Arc<nacos::UdpPushes>,
    /// The configurations of Nacos clients.
    pub(crate) configs: Arc<nacos::config::ConfigService>,
}

/// Runs the server until `shutdown` completes or the member fails. Calls `on_ready` with the line `ready …`, which
/// names the addresses, once the server accepts connections.
///
/// # Errors
/// If the server cannot start, or if its member fails.
pub async fn run(
    config: ServerConfig,
    shutdown: impl Future<Output = ()>,
    on_ready: impl FnOnce(&str),
) -> Result<(), ServerError> {
    let started = Instant::now();
    let config = Arc::new(config);
    let mut shutdown = pin!(shutdown);
    raise_descriptor_limit();
    let mut member_runtime = MemberRuntime::default();
    let (stop, stopping) = watch::channel(false);
    let mut tasks = tokio::task::JoinSet::new();

    let identity = load_identity(&config, &mut tasks, stopping.clone())?;
    let tls = |mode| tls_policy(mode, identity.as_ref(), &config);
    let (zookeeper_tls, dubbo_tls) = (tls(config.zookeeper_tls)?, tls(config.dubbo_tls)?);
    // Before the data directory is touched, so that an address in use is the only error. A bound socket does
    // not listen yet: clients are refused until the server can serve them.
    let zookeeper_socket = bind("zookeeper", config.zookeeper, async |address| bind_socket(address)).await?;
    let dubbo_port = bind("dubbo", config.dubbo, async |address| {
        dubbo::DubboListener::reserve(address, &config, dubbo_tls.clone()).await
    });
    let dubbo_port = dubbo_port.await?;
    let monitor_port = bind("monitor", config.monitor, async |address| {
        dubbo::DubboListener::reserve(address, &config, dubbo_tls.clone()).await
    });
    let monitor_port = monitor_port.await?;
    let http_listener = bind("http", config.http, async |address| {
        bind_socket(address)?.listen(ACCEPT_BACKLOG)
    });
    let http_tls = tls(config.http_tls)?;
    let (nacos_listener, nacos_grpc_port) = bind_nacos(&config, http_tls.clone()).await?.unzip();
    let eureka_listener = bind_http(&config, "eureka", config.eureka).await?;
    let cluster = cluster_config(&config, identity.as_ref()).await?;
    let (progress, starting) = watch::channel(StartProgress::default());
    let lifecycle = Arc::new(http::ServerLifecycle {
        running: OnceLock::new(),
        starting,
        stopping: stopping.clone(),
    });
    let mut http_ports = Vec::new();
    for (key, listener) in [
        ("http", http_listener.await?),
        ("nacos", nacos_listener),
        ("eureka", eureka_listener),
    ] {
        let Some((listener, bound)) = listener else { continue };
        let address = listener.local_addr().map_err(|source| bound.error(source))?;
        http_ports.push((key, address));
        let guard = http::RequestGuard::new(address, config.host_names.clone());
        let routes = match key {
            "nacos" => nacos::routes(),
            "eureka" => eureka::routes(),
            _ => api::routes(&guard).merge(nacos::routes()).merge(eureka::routes()),
        };
        let listener = http::HttpListener::new(listener, http_tls.clone());
        tasks.spawn(http::serve(
            listener,
            routes,
            lifecycle.clone(),
            guard,
            SHUTDOWN_TIMEOUT,
        ));
    }

    let member = tokio::select! {
        member = member_runtime.start_member(member_config(&config), cluster, progress) => member?,
        () = &mut shutdown => return Ok(()),
    };
    let instances = InstanceCatalog::new(member.clone());
    let naming = nacos::naming::NamingService::new(member.clone(), instances.clone());
    let (udp_pushes, udp_push_task) = nacos::UdpPushes::new(naming.clone());
    tasks.spawn(udp_push_task.run(stopping.clone()));
    let (access, configs) = (
        AccessControl::new(member.clone(), config.anonymous_policy()),
        nacos::config::ConfigService::new(member.clone()),
    );
    let connected = ConnectedFrontends {
        zookeeper: zookeeper::ZooKeeperFrontend::new(member.clone(), config.clone(), access.clone()),
        dubbo: dubbo::DubboFrontend::new(member.clone(), config.clone(), access.clone()),
        nacos: nacos::grpc::NacosGrpcFrontend::new(
            member.clone(),
            config.clone(),
            access.clone(),
            naming.clone(),
            configs.clone(),
        ),
    };
    let nacos_grpc = connected.nacos.clone();
    let server = RunningServer(Arc::new(ServerParts {
        zookeeper: connected.zookeeper.clone(),
        dubbo: connected.dubbo.clone(),
        api: AdminApi::new(
            member.clone(),
            access.clone(),
            admin_config(&config, &http_ports),
            Box::new(connected),
            stopping.clone(),
        ),
        eureka: eureka::EurekaFrontend::new(member.clone()),
        naming,
        nacos_grpc: nacos_grpc.clone(),
        udp_pushes,
        instances,
        configs,
        access,
        member,
    }));
    tasks.spawn(server.api.clone().run());
    tasks.spawn(server.zookeeper.clone().disconnect_changed_accounts(stopping.clone()));
    tasks.spawn(server.instances.clone().run(stopping.clone()));
    tasks.spawn(server.naming.clone().check_instances(stopping.clone()));
    tasks.spawn(server.eureka.clone().run(stopping.clone()));
    tasks.spawn(server.configs.clone().run(stopping.clone()));
    // Weak, because the front-ends use the member.
    let frontends = (
        Arc::downgrade(&server.zookeeper),
        Arc::downgrade(&server.dubbo),
        Arc::downgrade(&nacos_grpc),
    );
    server.member.set_connection_counter(move || {
        let zookeeper = frontends.0.upgrade().map_or(0, |frontend| frontend.connection_count());
        let dubbo = frontends.1.upgrade().map_or(0, |frontend| frontend.session_count());
        zookeeper + dubbo + frontends.2.upgrade().map_or(0, |frontend| frontend.connection_count())
    });
    let mut zookeeper = String::from("off");
    if let Some((socket, bound)) = zookeeper_socket {
        let listener = socket.listen(ACCEPT_BACKLOG).map_err(|source| bound.error(source))?;
        zookeeper = listener.local_addr().map_err(|source| bound.error(source))?.to_string();
        let listener = zookeeper::ZooKeeperListener::new(listener, server.zookeeper.clone(), zookeeper_tls);
        tasks.spawn(listener.run(stopping.clone(), SHUTDOWN_TIMEOUT));
    }
    let port_of = |wanted| {
        http_ports
            .iter()
            .find(|(key, _)| *key == wanted)
            .map(|(_, address)| address)
    };
    let http = port_of("http").map_or("off".to_owned(), ToString::to_string);
    let client_host = config
        .client_address
        .as_deref()
        .and_then(|address| address.rsplit_once(':'));
    let announced = client_host
        .zip(port_of("http"))
        .map(|((host, _), http)| format!("{host}:{}", http.port()));
    tasks.spawn(api::announce_address(
        server.member.clone(),
        announced,
        stopping.clone(),
    ));
    // Only present when the front-end is on, so that scripts that parse the `ready` line without it keep
    // working.
    let mut others = String::new();
    for key in ["nacos", "eureka"] {
        others += &port_of(key).map_or(String::new(), |address| format!(" {key}={address}"));
    }
    if let Some((port, bound)) = dubbo_port {
        let listener = dubbo::DubboListener::open(port, server.dubbo.clone()).map_err(|source| bound.error(source))?;
        others += &format!(" dubbo={}", listener.address());
        tasks.spawn(listener.run(stopping.clone(), SHUTDOWN_TIMEOUT));
    }
    if let Some((port, bound)) = monitor_port {
        let monitor = port.open().map_err(|source| bound.error(source))?;
        others += &format!(" monitor={}", monitor.local_addr());
        let host = client_host.map_or(bound.address.ip().to_string(), |(host, _)| host.to_owned());
        tasks.spawn(
            orana_operations::serve_monitor(server.api.clone(), monitor, &host)
                .map_err(|source| bound.error(source))?,
        );
    }
    if let Some((port, bound)) = nacos_grpc_port {
        let listener = nacos::grpc::NacosGrpcListener::open(port, nacos_grpc).map_err(|source| bound.error(source))?;
        tasks.spawn(listener.run(stopping.clone(), SHUTDOWN_TIMEOUT));
    }
    let member = server.member.clone();
    // Set once, because this is the only place.
    let _ = lifecycle.running.set(server);
    // A member that was removed serves no clients; the log and `srvr` give the reason.
    if member.removal().is_none() {
        let ms = started.elapsed().as_millis();
        on_ready(&format!("ready zookeeper={zookeeper} http={http}{others} in {ms}ms"));
    }

    let failed = tokio::select! {
        () = shutdown => None,
        reason = member.wait_for_failure() => Some(reason),
    };
    if failed.is_none() {
        member.hand_over(SHUTDOWN_TIMEOUT).await;
    }
    let _ = stop.send(true);
    if let Some(reason) = failed {
        tracing::error!(%reason, "server stops because of a fault in its Raft engine");
        return Err(ServerError::Failed(reason));
    }
    while tasks.join_next().await.is_some() {}
    member.stop(SHUTDOWN_TIMEOUT).await;
    Ok(())
}

/// The thread for the engine of a cluster and its peer connections. Heartbeats must not wait behind the
/// requests of clients. A cluster of one has no heartbeats, and no such thread.
#[derive(Default)]
struct MemberRuntime(Option<tokio::runtime::Runtime>);

impl MemberRuntime {
    async fn start_member(
        &mut self,
        config: MemberConfig,
        cluster: Option<ClusterConfig>,
        progress: watch::Sender<StartProgress>,
    ) -> Result<MemberHandle, StartError> {
        let Some(cluster) = cluster else {
            return MemberHandle::start(config, progress).await;
        };
        // A second worker would move the entries and the tree between the caches of two processors. During a
        // long command, the node passes the other tasks to a new thread.
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder
            .worker_threads(1)
            .thread_name("orana-member")
            .enable_all()
            .build();
        let runtime = self.0.insert(runtime.map_err(StartError::Threads)?);
        let started = runtime
            .spawn(MemberHandle::start_member(config, cluster, progress))
            .await;
        started.map_err(|error| StartError::Raft(error.to_string()))?
    }
}

impl Drop for MemberRuntime {
    fn drop(&mut self) {
        // A task of another runtime must not wait for threads.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Loads the certificates, if there are any, and keeps them up to date until the server stops.
fn load_identity(
    config: &ServerConfig,
    tasks: &mut tokio::task::JoinSet<()>,
    mut stopping: watch::Receiver<bool>,
) -> Result<Option<Arc<TlsIdentity>>, TlsError> {
    let Some(directory) = &config.certificates else {
        return Ok(None);
    };
    let identity = Arc::new(TlsIdentity::load(directory)?);
    let reloading = identity.clone();
    tasks.spawn(async move {
        tokio::select! {
            () = reloading.reload_changes() => {}
            _ = stopping.wait_for(|stopping| *stopping) => {}
        }
    });
    Ok(Some(identity))
}

/// How a port for clients uses TLS; `None` if it does not.
fn tls_policy(
    mode: TlsMode,
    identity: Option<&Arc<TlsIdentity>>,
    config: &ServerConfig,
) -> Result<Option<Arc<TlsPolicy>>, ServerError> {
    match (mode, identity) {
        (TlsMode::Off, _) => Ok(None),
        (_, None) => Err(ServerError::NoCertificates),
        (mode, Some(identity)) => Ok(Some(Arc::new(TlsPolicy {
            identity: identity.clone(),
            accepts_plain_text: mode == TlsMode::Optional,
            authentication: config.client_certificates,
            timeout: config.handshake_timeout,
        }))),
    }
}

/// Reserves the port for the other members of a cluster, if there are any.
async fn cluster_config(
    config: &ServerConfig,
    identity: Option<&Arc<TlsIdentity>>,
) -> Result<Option<ClusterConfig>, ServerError> {
    let Some((socket, _)) = bind("peer", config.peer, async |address| bind_socket(address)).await? else {
        return Ok(None);
    };
    let bound = socket.local_addr().ok().filter(|_| config.peers.is_empty());
    let identity = identity.cloned();
    let transport: Arc<dyn PeerTransport> = match &identity {
        Some(identity) => Arc::new(TlsTransport(identity.clone())),
        None => Arc::new(TcpTransport),
    };
    Ok(Some(ClusterConfig {
        listen: Box::new(|| {
            let listener = socket.listen(ACCEPT_BACKLOG)?;
            Ok(match identity {
                Some(identity) => Box::new(TlsPeerListener { listener, identity }),
                None => Box::new(listener),
            })
        }),
        transport,
        peers: config.peers.clone(),
        join: config.join.clone(),
        peer_address: config.peer_address.clone().or(bound.map(|address| address.to_string())),
        client_address: config.client_address.clone(),
        claimed_log_format: u32::try_from(config.test_upgrade_format)
            .ok()
            .filter(|format| *format > 0),
    }))
}

/// `http_ports` are the ports that are really open, because a default port can be in use.
fn admin_config(config: &ServerConfig, http_ports: &[(&str, SocketAddr)]) -> AdminConfig {
    let port = |frontend: Frontend| {
        let (configured, tls) = config.port_of(frontend);
        let bound = |wanted: Frontend| {
            http_ports
                .iter()
                .find(|(key, _)| *key == wanted.name())
                .map(|(_, address)| *address)
        };
        let address = match frontend {
            Frontend::ZooKeeper | Frontend::Dubbo => configured?,
            // The HTTP port has the paths of Nacos and Eureka, too. The more open address counts.
            _ => [frontend, Frontend::Http]
                .into_iter()
                .filter_map(bound)
                .min_by_key(|address| is_loopback(*address))?,
        };
        Some(ClientPort {
            frontend,
            address,
            has_tls: tls != TlsMode::Off,
            anonymous: config.anonymous_policy().role(frontend, is_loopback(address)),
        })
    };
    AdminConfig {
        directory: config.data.clone(),
        ports: Frontend::ALL.into_iter().filter_map(port).collect(),
        dubbo_apply_time: config.drain_apply_dubbo,
        plain_apply_time: config.drain_apply_other,
        monitor: config.monitor,
        journal_bytes: config.journal_bytes,
        prometheus: config.prometheus.clone(),
    }
}

fn member_config(config: &ServerConfig) -> MemberConfig {
    MemberConfig {
        dir: config.data.clone(),
        // The shortest session must get several confirmations from the leader within its time-out.
        tick: config.tick_time.min(config.min_session_timeout() / 2),
        event_windows: EventWindows {
            normal: config.event_window,
            storm: config.event_storm_window,
        },
        max_outstanding_bytes: config.max_outstanding_bytes,
        disk_reserve: config.disk_reserve as u64,
        snapshot_log_bytes: config.snapshot_log_bytes as u64,
        snapshot_log_entries: config.snapshot_log_entries as u64,
        write_timeout: config.write_timeout,
        reap_interval: config.reap_interval,
        mass_expiry: MassExpiryConfig {
            min_clients: config.mass_expiry_clients,
            percent: config.mass_expiry_percent,
            interval: config.mass_expiry_interval,
            hold: config.mass_expiry_hold,
            describe_client: crate::frontend::describe_client,
        },
        lost_connection_grace: config.lost_connection_grace,
        maintenance_runtime: Some(tokio::runtime::Handle::current()),
    }
}

/// Raises the soft limit of open files to the hard limit: each connection needs a file descriptor.
fn raise_descriptor_limit() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    if limit.current != limit.maximum
        && let Err(error) = setrlimit(
            Resource::Nofile,
            Rlimit {
                current: limit.maximum,
                maximum: limit.maximum,
            },
        )
    {
        tracing::warn!(%error, "cannot raise the limit of open files");
    }
}
