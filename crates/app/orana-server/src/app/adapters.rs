//! Starts the catalog, the protocol adapters and the features, and connects them.
//! Each protocol adapter exists even if its port is disabled.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use axum::Router;
use orana_access::{AccessControl, ProtocolKind};
use orana_api::cluster::MemberLoad;
use orana_backups::BackupScheduler;
use orana_catalog::Catalog;
use orana_core::Timestamp;
use orana_diagnostics::{ClientPort, ProtocolReport, ProtocolTraffic};
use orana_member::MemberHandle;
use orana_member::supervisor::{Supervisor, TaskHealth, TaskMonitor};
use orana_protocol_dubbo::DubboAdapter;
use orana_protocol_eureka::EurekaAdapter;
use orana_protocol_http::{CopyTranslators, InstanceApi, StatusReader};
use orana_protocol_nacos::{NacosAdapter, NacosFeatures};
use orana_protocol_zookeeper::ZooKeeperAdapter;
use orana_tls::TlsIdentity;
use orana_transport::admission::{Admission, PortKind, is_loopback};
use orana_transport::http::{ConsoleAddress, HttpSite, PathPrefix, SiteRoutes};
use orana_transport::routing::ApiRouter;
use orana_transport::traffic::HttpTraffic;

use super::features::{RunningFeatures, start_kernel};
use super::http_port::HttpPort;
use super::{console, metrics, status};
use crate::config::{ServerConfig, TlsMode};

pub(super) struct Adapters {
    pub(super) connected: ConnectedAdapters,
    pub(super) features: Arc<RunningFeatures>,
    pub(super) access: Arc<AccessControl>,
    eureka: Arc<EurekaAdapter>,
    instances: Arc<InstanceApi>,
    catalog: Arc<Catalog>,
    config: Arc<ServerConfig>,
    console_port: Option<SocketAddr>,
}

/// The protocol adapters whose clients keep a connection.
#[derive(Clone)]
pub(super) struct ConnectedAdapters {
    pub(super) member: MemberHandle,
    pub(super) admission: Arc<Admission>,
    pub(super) zookeeper: Arc<ZooKeeperAdapter>,
    pub(super) dubbo: Arc<DubboAdapter>,
    pub(super) nacos: Arc<NacosAdapter>,
    pub(super) identity: Option<Arc<TlsIdentity>>,
    pub(super) backups: Option<Arc<BackupScheduler>>,
    http_traffic: HttpTraffic,
    task_monitor: TaskMonitor,
}

impl Adapters {
    /// `tasks` gets their background work, which ends when the server stops.
    pub(super) fn start(
        member: &MemberHandle,
        config: &Arc<ServerConfig>,
        admission: Arc<Admission>,
        identity: Option<Arc<TlsIdentity>>,
        http_ports: &[HttpPort],
        tasks: &Supervisor,
    ) -> Adapters {
        let access = AccessControl::new(member.clone(), config.access_policy());
        let catalog = Catalog::new(member.clone(), config.catalog());
        catalog.spawn_tasks(tasks);
        let scheduler = admission.scheduler.clone();
        scheduler.spawn_tasks(member.clone(), tasks);

        let zookeeper = ZooKeeperAdapter::new(catalog.clone(), Arc::new(config.zookeeper_settings()), access.clone());
        catalog.add_source(Arc::downgrade(&zookeeper) as _);
        // Critical, because revoked accounts would otherwise keep their sessions.
        tasks.spawn_critical(
            "zookeeper-account-checks",
            zookeeper.clone().disconnect_changed_accounts(),
        );
        let dubbo = DubboAdapter::new(member.clone(), Arc::new(config.dubbo_settings()), access.clone());
        catalog.add_source(Arc::downgrade(&dubbo) as _);
        let offers_tls = config.http_tls != TlsMode::Off;
        let nacos = NacosAdapter::start(catalog.clone(), access.clone(), offers_tls, scheduler, tasks);
        let eureka = EurekaAdapter::start(catalog.clone(), tasks);
        let ports = client_ports(config, http_ports);
        let (kernel, system) = start_kernel(&catalog, &access, config, &ports, tasks);
        let backups = config
            .backup_settings()
            .map(|settings| BackupScheduler::start(settings, &system, tasks));
        let connected = ConnectedAdapters {
            task_monitor: tasks.monitor().clone(),
            backups,
            http_traffic: HttpTraffic {
                nacos: nacos.grpc.traffic.clone(),
                eureka: Arc::default(),
                api: Arc::default(),
            },
            identity,
            member: member.clone(),
            admission,
            zookeeper,
            dubbo,
            nacos,
        };
        member.set_connection_counter(connected.connection_counter());

        let features = Arc::new(RunningFeatures::start(
            kernel,
            system,
            &access,
            config,
            ports,
            connected.clone(),
            tasks,
        ));
        let instances = InstanceApi::new(
            catalog.clone(),
            features.clone(),
            CopyTranslators {
                nacos: orana_protocol_nacos::imported_registration,
                eureka: orana_protocol_eureka::imported_registration,
            },
            connected.http_traffic.api.clone(),
            tasks.stopping(),
        );
        Adapters {
            connected,
            features,
            access,
            eureka,
            instances,
            catalog,
            config: config.clone(),
            console_port: HttpPort::address_of(http_ports, ProtocolKind::Http),
        }
    }

    /// The routes of the port of a protocol adapter. That of the HTTP API has the paths of Nacos and Eureka, too.
    pub(super) fn routes(&self, port: &HttpPort) -> SiteRoutes {
        let features: Arc<dyn NacosFeatures> = self.features.clone();
        let router = match port.protocol {
            ProtocolKind::Nacos if !port.has_console => self.connected.nacos.routes(&features),
            ProtocolKind::Eureka => self.eureka.routes(),
            _ => self
                .api_routes(&port.site)
                .merge(self.connected.nacos.routes(&features))
                .merge(self.eureka.routes()),
        };
        SiteRoutes {
            member: self.connected.member.clone(),
            access: self.access.clone(),
            router,
            traffic: self.connected.http_traffic.clone(),
            console: self.console_address(port),
            offers_tls: self.config.http_tls != TlsMode::Off,
        }
    }

    /// `/v1`, the health checks, the metrics and the console.
    fn api_routes(&self, site: &HttpSite) -> Router {
        let connected = self.connected.clone();
        let read_status: StatusReader = Arc::new(move || status::read(&connected));
        let api =
            ApiRouter::new(site.guard.clone()).mount(orana_protocol_http::routes(&self.instances, &read_status), None);
        let api = self.features.mount(api).finish();

        let (connected, catalog, access) = (self.connected.clone(), self.catalog.clone(), self.access.clone());
        let sites = self.features.sites.clone();
        let render_metrics = move || metrics::render(&connected, &catalog, &access, &sites.followed_links());
        orana_protocol_http::probe_routes(self.connected.member.clone(), Arc::new(render_metrics))
            .merge(api.clone())
            .fallback_service(console::pages(api, self.catalog.clone(), site.prefix.clone()))
    }

    fn console_address(&self, from: &HttpPort) -> ConsoleAddress {
        match self.console_port {
            _ if from.has_console => ConsoleAddress::Here,
            Some(address) => ConsoleAddress::Port {
                address,
                has_tls: self.config.http_tls != TlsMode::Off,
                prefix: PathPrefix(self.config.http_prefix.as_str().into()),
            },
            None => ConsoleAddress::Off,
        }
    }
}

impl ConnectedAdapters {
    /// It has weak references, because the protocol adapters use the member.
    fn connection_counter(&self) -> impl Fn() -> usize + Send + Sync + use<> {
        let zookeeper = Arc::downgrade(&self.zookeeper);
        let dubbo = Arc::downgrade(&self.dubbo);
        let nacos = Arc::downgrade(&self.nacos.grpc);
        move || {
            zookeeper.upgrade().map_or(0, |adapter| adapter.connection_count())
                + dubbo.upgrade().map_or(0, |adapter| adapter.session_count())
                + nacos.upgrade().map_or(0, |adapter| adapter.connection_count())
        }
    }

    /// The totals of one protocol adapter, for `/metrics` and for the charts of the console.
    pub(super) fn traffic(&self, protocol: ProtocolKind) -> ProtocolTraffic {
        let zookeeper = &self.zookeeper.stats;
        let dubbo = &self.dubbo.stats;
        match protocol {
            ProtocolKind::ZooKeeper => ProtocolTraffic {
                requests: zookeeper.received.load(Relaxed),
                errors: zookeeper.errors.load(Relaxed),
                pushes: zookeeper.events.load(Relaxed),
                push_delays: zookeeper.event_delays.counts(),
            },
            ProtocolKind::Dubbo => ProtocolTraffic {
                requests: dubbo.requests.load(Relaxed),
                errors: dubbo.rejected.load(Relaxed),
                pushes: dubbo.pushes.load(Relaxed),
                push_delays: dubbo.push_delays.counts(),
            },
            ProtocolKind::Nacos | ProtocolKind::Eureka | ProtocolKind::Http => {
                let counters = self.http_traffic.of(protocol);
                let push_delays = counters.pushes.counts();
                ProtocolTraffic {
                    requests: counters.requests.load(Relaxed),
                    errors: counters.errors.load(Relaxed),
                    pushes: push_delays.count(),
                    push_delays,
                }
            }
        }
    }

    /// The open connections on the ports of a protocol adapter.
    pub(super) fn connections(&self, protocol: ProtocolKind) -> usize {
        let ports: &[PortKind] = match protocol {
            ProtocolKind::ZooKeeper => &[PortKind::ZooKeeper],
            ProtocolKind::Nacos => &[PortKind::Nacos, PortKind::NacosGrpc],
            ProtocolKind::Eureka => &[PortKind::Eureka],
            ProtocolKind::Dubbo => &[PortKind::Dubbo],
            ProtocolKind::Http => &[PortKind::Http],
        };
        ports.iter().map(|port| self.admission.connections(*port)).sum()
    }

    /// The health of the restarting tasks of the member and of the rest of the server.
    pub(super) fn task_health(&self) -> Vec<TaskHealth> {
        let now = tokio::time::Instant::now();
        [self.member.task_monitor().health(now), self.task_monitor.health(now)].concat()
    }

    pub(super) fn report(&self) -> ProtocolReport {
        ProtocolReport {
            load: self.load(),
            traffic: ProtocolKind::ALL.map(|protocol| self.traffic(protocol)),
        }
    }

    fn load(&self) -> MemberLoad {
        let expiry = self.identity.as_ref().and_then(|identity| identity.expiry().earliest());
        let zookeeper = &self.zookeeper.stats;
        let dubbo = &self.dubbo.stats;
        let (_, average, slowest) = zookeeper.latency.millis();
        let failing = self.task_health().into_iter().filter(|health| health.is_failing);
        MemberLoad {
            zookeeper_connections: Some(self.zookeeper.connection_count()),
            nacos_connections: Some(self.nacos.grpc.connection_count()),
            dubbo_connections: Some(self.dubbo.session_count()),
            requests: Some(zookeeper.received.load(Relaxed) + dubbo.requests.load(Relaxed)),
            pushes: Some(zookeeper.events.load(Relaxed) + dubbo.pushes.load(Relaxed)),
            average_ms: Some(average),
            slowest_ms: Some(slowest as f64),
            certificate_expires_at: expiry.map(Timestamp::from_secs),
            backup_failure: self.backups.as_ref().and_then(|backups| backups.failure()),
            failing_tasks: Some(failing.map(|health| health.task.to_owned()).collect()),
            ..MemberLoad::default()
        }
    }
}

/// `http_ports` are the ports that are really open, because a default port can be in use.
fn client_ports(config: &ServerConfig, http_ports: &[HttpPort]) -> Vec<ClientPort> {
    let port = |protocol: ProtocolKind| {
        let (configured, tls) = config.port_of(protocol);
        let address = match protocol {
            ProtocolKind::ZooKeeper | ProtocolKind::Dubbo => configured?,
            // A port with the console serves all HTTP protocols. The most exposed address counts.
            _ => {
                let serving = http_ports
                    .iter()
                    .filter(|port| port.protocol == protocol || port.has_console);
                serving
                    .min_by_key(|port| (is_loopback(port.address), port.protocol != protocol))?
                    .address
            }
        };
        Some(ClientPort {
            protocol,
            address,
            has_tls: tls != TlsMode::Off,
            anonymous: config.anonymous_policy().role(protocol, is_loopback(address)),
        })
    };
    ProtocolKind::ALL.into_iter().filter_map(port).collect()
}
