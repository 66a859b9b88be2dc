//! The settings of the server: validated values, each with its origin.
//!
//! Precedence, lowest first: defaults, `orana.toml`, `ORANA_…` variables, flags. Loading is a pure
//! function of [`ConfigSources`]. The caller reads the file, the environment and the command line.

mod error;
mod key;
pub(crate) mod memory;
mod network;
mod print;
mod source;
#[cfg(test)]
mod tests;
mod value;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use orana_access::{AccessPolicy, AnonymousPolicy, ProtocolKind, SsoSettings};
use orana_backups::BackupSettings;
use orana_core::Secret;
use orana_protocol_dubbo::DubboSettings;
use orana_protocol_zookeeper::{FourLetterWords, ZooKeeperSettings};
use orana_tls::ClientAuthentication;
use orana_transport::admission::{TransportSettings, is_loopback};
use orana_transport::http::DEFAULT_NACOS_CONTEXT_PATH;
use orana_transport::units::format_duration;
use tracing::level_filters::LevelFilter;

use self::key::SettingField;

pub use self::error::ServerConfigError;
pub use self::key::{KEYS, SettingKey};
pub use self::network::GrpcAddress;
pub use self::source::{ConfigFile, ConfigSources, SettingOrigin};
pub use self::value::{LogFormat, SessionBound, TlsMode};

/// The settings of one server. The `doc` text of each entry of [`KEYS`] is the reference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerConfig {
    /// Development mode: a single member without accounts or authentication.
    pub dev: bool,
    /// Address for ZooKeeper clients; `None` if the protocol adapter is off.
    pub zookeeper: Option<SocketAddr>,
    /// Address for applications that use a `dubbo://` registry; `None` if the protocol adapter is off.
    pub dubbo: Option<SocketAddr>,
    /// Address of the HTTP API; `None` if it is off.
    pub http: Option<SocketAddr>,
    /// Address for Nacos clients; `None` if the protocol adapter is off.
    pub nacos: Option<SocketAddr>,
    /// The second address for Nacos clients, which serves only gRPC.
    pub nacos_grpc: GrpcAddress,
    /// The path of the Nacos HTTP API on the Nacos port: `/`, or a path without a trailing slash.
    pub nacos_context_path: String,
    /// Whether the Nacos port also serves the console and the HTTP API. Development mode implies it.
    pub console_on_nacos_port: bool,
    /// An additional address for the console and the HTTP API, in place of the console port of Nacos 3.
    pub nacos_console: Option<SocketAddr>,
    /// Address for Eureka clients; `None` if the protocol adapter is off.
    pub eureka: Option<SocketAddr>,
    /// The settings above whose address is a default that another process may use. The server then starts
    /// without this protocol adapter.
    pub optional_ports: Vec<&'static str>,
    /// Host names under which browsers may reach an HTTP address, in lowercase.
    pub host_names: Vec<String>,
    /// The path below which console and API are mounted, such as `/orana`; empty for none.
    pub http_prefix: String,
    /// Address for the other members of a cluster; `None` for a cluster of one.
    pub peer: Option<SocketAddr>,
    /// The peer addresses of all members, this one included.
    pub peers: Vec<String>,
    /// The peer address of a member whose cluster this one joins.
    pub join: Option<String>,
    /// The address that the other members are told; `None` for the entry of `peers` that leads to this
    /// member.
    pub peer_address: Option<String>,
    /// The address under which clients reach the ZooKeeper port of this member; `None` keeps it from them.
    pub client_address: Option<String>,
    /// For tests of upgrades: the log format that this member claims to read; 0 for the real one.
    pub test_upgrade_format: usize,
    /// Directory with the certificates of this member.
    pub certificates: Option<PathBuf>,
    /// The configs of a new server: a SQL dump, a ZIP file, a flat directory, or one with `NAMESPACE/GROUP/DATA_ID`.
    pub load_configs: Option<PathBuf>,
    /// Whether ZooKeeper clients use TLS.
    pub zookeeper_tls: TlsMode,
    /// Whether applications that use a `dubbo://` registry use TLS.
    pub dubbo_tls: TlsMode,
    /// Whether clients of the HTTP API use TLS.
    pub http_tls: TlsMode,
    /// Whether clients that use TLS need a certificate.
    pub client_certificates: ClientAuthentication,
    /// Maximum time for which a write waits for a quorum.
    pub write_timeout: Duration,
    /// The data directory.
    pub data: PathBuf,
    /// Directory for scheduled backups; `None` if there are none.
    pub backup_directory: Option<PathBuf>,
    /// Time between two scheduled backups.
    pub backup_interval: Duration,
    /// Number of scheduled backups that this member keeps.
    pub backup_keep: usize,
    /// Public keys of age for which scheduled backups are encrypted; empty for no encryption.
    pub backup_recipients: Vec<String>,
    /// File with the password of the user `admin`, which a server without an administrator creates.
    pub first_administrator_password_file: Option<PathBuf>,
    /// Lowest severity that is logged.
    pub log_level: LevelFilter,
    /// Format of log lines.
    pub log_format: LogFormat,
    /// The protocol adapters that serve clients without an account. `None` for those that listen on loopback.
    pub anonymous: Option<Vec<ProtocolKind>>,
    /// The protocol adapters that accept passwords and tokens without TLS on addresses other than loopback.
    pub plain_logins: Vec<ProtocolKind>,
    /// The identity providers for single sign-on.
    pub sso: SsoSettings,
    /// The networks that the health checks of remote clients may reach; empty for all ordinary addresses.
    pub health_check_networks: Vec<ipnet::IpNet>,
    /// For tests: the clients of loopback ports have the permissions of remote ones.
    pub test_remote_clients: bool,
    /// Address of Dubbo's `MonitorService`.
    pub monitor: Option<SocketAddr>,
    /// Base URL of a Prometheus server with the metrics of Dubbo 3 applications. It can contain a password.
    pub prometheus: Option<Secret>,
    /// `in-cluster` or a kubeconfig, for the Kubernetes cluster whose pods the server follows.
    pub kubernetes: Option<PathBuf>,
    /// Time that a Dubbo consumer needs to use a list without a drained instance.
    pub drain_apply_dubbo: Duration,
    /// The same for other consumers.
    pub drain_apply_other: Duration,
    /// Maximum size of the event log of instances.
    pub event_log_bytes: usize,
    /// Interval at which session expiry is checked.
    pub tick_time: Duration,
    /// Shortest session timeout; [`ServerConfig::min_session_timeout`] converts it to a duration.
    pub min_session: SessionBound,
    /// Longest session timeout; [`ServerConfig::max_session_timeout`] converts it to a duration.
    pub max_session: SessionBound,
    /// Minimum number of clients that miss heartbeats at the same time for a mass expiry.
    pub mass_expiry_clients: usize,
    /// Percentage of the instances of a service that must remain after a removal on suspicion.
    pub min_remaining_percent: usize,
    /// Time after which a service without instances, subscribers and settings is removed. Zero keeps it.
    pub empty_service_timeout: Duration,
    /// How long self-preservation keeps suspect instances listed.
    pub mass_expiry_hold: Duration,
    /// Time after which the instances of a lost connection are hidden; zero if they stay until their lease ends.
    pub lost_connection_grace: Duration,
    /// Whether a member without quorum registers leased instances in its memory.
    pub provisional_registrations: bool,
    /// Whether a member serves without quorum although its binary, settings or certificates have changed.
    pub start_without_quorum: bool,
    /// The name of this cluster among the sites that follow one another.
    pub site: Option<String>,
    /// Size of the state from which new data is rejected; zero for a quarter of the memory.
    pub max_state_bytes: usize,
    /// The same for single namespaces.
    pub namespace_quotas: orana_member::NamespaceQuotas,
    /// Memory for the watches and subscriptions of all clients; zero for a quarter of the memory.
    pub max_subscription_bytes: usize,
    /// The limits of all client ports.
    pub transport: TransportSettings,
    /// How long registrations of a `dubbo://` application remain after its connection has closed.
    pub dubbo_grace: Duration,
    /// The most registrations of one `dubbo://` connection, and the most subscriptions.
    pub dubbo_max_urls: usize,
    /// Whether missing directories of a Dubbo registry are created with the first ephemeral node below them.
    pub dubbo_directories: bool,
    /// How long the changes of a busy service may be held back to coalesce them; zero disables this.
    pub max_push_delay: Duration,
    /// Interval at which empty container nodes and expired TTL nodes are deleted.
    pub reap_interval: Duration,
    /// Enabled four-letter words.
    pub four_letter_words: FourLetterWords,
    /// Those of them that remote clients get.
    pub remote_four_letter_words: FourLetterWords,
    /// Free space on the file system of the data directory below which writes are rejected.
    pub disk_reserve: usize,
    /// Size of the log at which a snapshot is taken.
    pub snapshot_log_bytes: usize,
    /// Number of log entries at which a snapshot is taken.
    pub snapshot_log_entries: usize,
    /// Whether the superuser may change the members of the cluster with ZooKeeper's `reconfig`.
    pub reconfig: bool,
    /// `user:base64(sha1(user:password))` of the superuser, which passes every access check.
    pub super_digest: Option<Secret>,
}

/// The settings with the origin of each value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadedConfig {
    /// The effective values.
    pub config: ServerConfig,
    /// One origin per entry of [`KEYS`], in the same order.
    origins: Vec<SettingOrigin>,
    /// One [`ServerConfigError::UnknownKey`] per ignored variable.
    unknown_variables: Vec<ServerConfigError>,
}

impl ServerConfig {
    pub(crate) fn state_limits(&self) -> orana_member::StateLimits {
        orana_member::StateLimits {
            max_bytes: memory::or_quarter(self.max_state_bytes) as u64,
            namespace_quotas: self.namespace_quotas.clone(),
        }
    }

    pub(crate) fn subscription_limit(&self) -> usize {
        memory::or_quarter(self.max_subscription_bytes)
    }

    pub(crate) fn zookeeper_settings(&self) -> ZooKeeperSettings {
        ZooKeeperSettings {
            transport: self.transport.clone(),
            data: self.data.clone(),
            write_timeout: self.write_timeout,
            tick_time: self.tick_time,
            min_session_timeout: self.min_session_timeout(),
            max_session_timeout: self.max_session_timeout(),
            dubbo_directories: self.dubbo_directories,
            four_letter_words: self.four_letter_words.clone(),
            remote_four_letter_words: self.remote_four_letter_words.clone(),
            reconfig: self.reconfig,
            super_digest: self.super_digest.clone(),
        }
    }

    pub(crate) fn dubbo_settings(&self) -> DubboSettings {
        DubboSettings {
            transport: self.transport.clone(),
            grace: self.dubbo_grace,
            max_urls: self.dubbo_max_urls,
        }
    }

    /// `None` if no backups are scheduled.
    pub(crate) fn backup_settings(&self) -> Option<BackupSettings> {
        Some(BackupSettings {
            directory: self.backup_directory.clone()?,
            interval: self.backup_interval,
            keep: self.backup_keep,
            recipients: self.backup_recipients.clone(),
            reserve_bytes: self.disk_reserve as u64,
        })
    }

    /// The settings of the catalog.
    pub(crate) fn catalog(&self) -> orana_catalog::CatalogConfig {
        orana_catalog::CatalogConfig {
            empty_service_timeout: self.empty_service_timeout,
            health_check_networks: self.health_check_networks.as_slice().into(),
            site: self.site.clone(),
        }
    }

    /// Merges `sources` with the defaults and validates the result.
    pub fn load(sources: &ConfigSources) -> Result<LoadedConfig, ServerConfigError> {
        let mut config = ServerConfig::default();
        let mut origins = vec![SettingOrigin::Default; KEYS.len()];
        let (given, unknown_variables) = sources.settings()?;
        for (key, origin) in KEYS.iter().zip(&mut origins) {
            // The layer with the highest precedence wins. Overridden values are not validated.
            let Some(setting) = given.iter().rev().find(|setting| setting.key.name == key.name) else {
                continue;
            };
            key.parse(&mut config, &setting.text)
                .map_err(|expected| ServerConfigError::InvalidValue {
                    key: key.name,
                    origin: setting.origin.clone(),
                    given: match key.field {
                        // A wrong recipient may be the secret key.
                        SettingField::SuperDigest(_) | SettingField::Recipients(_) => "(not shown)".to_owned(),
                        SettingField::HttpUrl(_) if setting.text.contains('@') => "(not shown)".to_owned(),
                        _ => setting.text.clone(),
                    },
                    expected,
                })?;
            *origin = setting.origin.clone();
            config.optional_ports.retain(|optional| *optional != key.name);
        }
        let loaded = LoadedConfig {
            config,
            origins,
            unknown_variables,
        };
        loaded.check()?;
        Ok(loaded)
    }

    /// Shortest session timeout.
    pub fn min_session_timeout(&self) -> Duration {
        self.min_session.to_duration(self.tick_time)
    }

    /// Longest session timeout.
    pub fn max_session_timeout(&self) -> Duration {
        self.max_session.to_duration(self.tick_time)
    }

    /// The name of a setting that rules out development mode, because it configures a cluster or authentication.
    pub fn setting_that_excludes_dev(&self) -> Option<&'static str> {
        let settings = [
            ("join", self.join.is_some()),
            ("peers", !self.peers.is_empty()),
            ("peer", self.peer.is_some()),
            ("anonymous", self.anonymous.is_some()),
            ("oidc-issuer", self.sso.oidc.is_enabled()),
            ("ldap-url", self.sso.ldap.is_enabled()),
            (
                "first-administrator-password-file",
                self.first_administrator_password_file.is_some(),
            ),
        ];
        settings.into_iter().find_map(|(key, is_set)| is_set.then_some(key))
    }

    /// The settings of the access control.
    pub(crate) fn access_policy(&self) -> AccessPolicy {
        AccessPolicy {
            anonymous: self.anonymous_policy(),
            plain_logins: self.plain_logins.clone(),
            sso: self.sso.clone(),
            has_only_remote_clients: self.test_remote_clients,
        }
    }

    /// The protocol adapters that serve clients without an account.
    pub(crate) fn anonymous_policy(&self) -> AnonymousPolicy {
        if let Some(named) = &self.anonymous {
            return AnonymousPolicy {
                on_loopback: named.clone(),
                elsewhere: named.clone(),
                is_development: false,
            };
        }
        // A required certificate authenticates a client, too.
        let is_open = |protocol: &ProtocolKind| {
            self.client_certificates == ClientAuthentication::Required && self.port_of(*protocol).1 != TlsMode::Off
        };
        AnonymousPolicy {
            on_loopback: ProtocolKind::ALL.into(),
            elsewhere: ProtocolKind::ALL.into_iter().filter(is_open).collect(),
            is_development: self.dev,
        }
    }

    /// The address of a protocol adapter, and its use of TLS.
    pub(crate) fn port_of(&self, protocol: ProtocolKind) -> (Option<SocketAddr>, TlsMode) {
        match protocol {
            ProtocolKind::ZooKeeper => (self.zookeeper, self.zookeeper_tls),
            ProtocolKind::Dubbo => (self.dubbo, self.dubbo_tls),
            ProtocolKind::Http => (self.http, self.http_tls),
            ProtocolKind::Nacos => (self.nacos, self.http_tls),
            ProtocolKind::Eureka => (self.eureka, self.http_tls),
        }
    }

    /// Whether a protocol adapter takes passwords and tokens only over TLS, also from its own host.
    pub fn needs_tls_for_logins(&self, protocol: &str) -> bool {
        let mut ports = self.client_ports();
        let is_remote =
            self.test_remote_clients || ports.any(|(name, address, _)| name == protocol && !is_loopback(address));
        is_remote && !self.plain_logins.iter().any(|plain| plain.name() == protocol)
    }

    /// Describes the ports that are open to all hosts, and those that no client can use.
    pub fn access_warnings(&self) -> Vec<String> {
        let describe = |protocol: ProtocolKind| {
            let ((address, tls), key) = (self.port_of(protocol), protocol.name());
            let address = address.filter(|address| !is_loopback(*address))?;
            let problem = match (self.anonymous_policy().role(protocol, false), tls) {
                (Some(_), _) if tls == TlsMode::Off || self.client_certificates == ClientAuthentication::Off => {
                    "other hosts can connect, and clients are not authenticated".to_owned()
                }
                (None, _)
                    if protocol == ProtocolKind::Dubbo && self.client_certificates == ClientAuthentication::Off =>
                {
                    "its clients have no passwords and are all rejected; add `dubbo` to `anonymous`".to_owned()
                }
                // With TLS, the self-check tells whether applications make use of it.
                _ if self.plain_logins.contains(&protocol)
                    && (tls == TlsMode::Off || protocol == ProtocolKind::Http) =>
                {
                    "`plain-logins` lets clients send passwords without TLS".to_owned()
                }
                (None, TlsMode::Off) => format!(
                    "clients need a user, and passwords need TLS; enable TLS, set `plain-logins`, or add `{key}` to \
                     `anonymous`"
                ),
                _ => return None,
            };
            Some(format!("`{key}` is `{address}`: {problem}"))
        };
        ProtocolKind::ALL.into_iter().filter_map(describe).collect()
    }

    /// The listening addresses for clients, with the key and the use of TLS of each.
    fn client_ports(&self) -> impl Iterator<Item = (&'static str, SocketAddr, TlsMode)> {
        ProtocolKind::ALL
            .into_iter()
            .filter_map(|protocol| Some((protocol.name(), self.port_of(protocol).0?, self.port_of(protocol).1)))
    }
}

impl Default for ServerConfig {
    fn default() -> ServerConfig {
        let mass_expiry = orana_member::MassExpiryConfig::default();
        ServerConfig {
            dev: false,
            zookeeper: Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 2181))),
            dubbo: None,
            http: Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 7710))),
            nacos: Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 8848))),
            nacos_grpc: GrpcAddress::Derived,
            nacos_context_path: DEFAULT_NACOS_CONTEXT_PATH.to_owned(),
            console_on_nacos_port: false,
            nacos_console: None,
            eureka: Some(SocketAddr::from((Ipv4Addr::LOCALHOST, 8761))),
            optional_ports: vec!["nacos", "eureka"],
            host_names: Vec::new(),
            http_prefix: String::new(),
            peer: None,
            peers: Vec::new(),
            join: None,
            peer_address: None,
            client_address: None,
            test_upgrade_format: 0,
            certificates: None,
            load_configs: None,
            zookeeper_tls: TlsMode::Off,
            dubbo_tls: TlsMode::Off,
            http_tls: TlsMode::Off,
            client_certificates: ClientAuthentication::Off,
            write_timeout: Duration::from_secs(10),
            data: "./orana-data".into(),
            backup_directory: None,
            // One week.
            backup_interval: Duration::from_secs(6 * 3600),
            backup_keep: 28,
            backup_recipients: Vec::new(),
            first_administrator_password_file: None,
            sso: SsoSettings::default(),
            log_level: LevelFilter::INFO,
            log_format: LogFormat::Text,
            anonymous: None,
            plain_logins: Vec::new(),
            health_check_networks: Vec::new(),
            test_remote_clients: false,
            monitor: None,
            prometheus: None,
            kubernetes: None,
            // Dubbo 3 delays a notification by up to 5 s, and Spring's load balancer caches a list for 35 s.
            drain_apply_dubbo: Duration::from_secs(5),
            drain_apply_other: Duration::from_secs(35),
            event_log_bytes: 64 << 20,
            tick_time: Duration::from_secs(2),
            min_session: SessionBound::Ticks(2),
            max_session: SessionBound::Ticks(20),
            mass_expiry_clients: mass_expiry.min_clients,
            min_remaining_percent: mass_expiry.min_remaining_percent,
            empty_service_timeout: Duration::from_secs(600),
            mass_expiry_hold: mass_expiry.hold,
            lost_connection_grace: Duration::from_secs(3),
            provisional_registrations: true,
            start_without_quorum: false,
            site: None,
            max_state_bytes: 0,
            namespace_quotas: orana_member::NamespaceQuotas::default(),
            max_subscription_bytes: 0,
            transport: TransportSettings::default(),
            dubbo_grace: Duration::ZERO,
            // Dubbo's client-side default (`callbacks`).
            dubbo_max_urls: 10_000,
            dubbo_directories: true,
            max_push_delay: Duration::from_secs(1),
            reap_interval: Duration::from_secs(60),
            four_letter_words: value::read_only_words(),
            // The others show paths, sessions, the addresses of clients, or the host.
            remote_four_letter_words: ["isro", "mntr", "ruok", "srvr"].into(),
            disk_reserve: 256 << 20,
            snapshot_log_bytes: 64 << 20,
            snapshot_log_entries: 200_000,
            reconfig: false,
            super_digest: None,
        }
    }
}

impl LoadedConfig {
    /// Returns the origin of the value of `key`.
    pub fn origin(&self, key: &str) -> Option<&SettingOrigin> {
        self.rows().find(|(row, _)| row.name == key).map(|(_, origin)| origin)
    }

    /// Warnings for the operator about values that have no effect.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.unknown_variables
            .iter()
            .map(|unknown| format!("ignored an {unknown}"))
    }

    /// All keys with their origins, in the order of [`KEYS`].
    fn rows(&self) -> impl Iterator<Item = (&'static SettingKey, &SettingOrigin)> {
        KEYS.iter().zip(&self.origins)
    }

    /// An operator who has changed one of these settings expects backups.
    fn backup_setting_without_directory(&self) -> Option<&'static str> {
        let defaults = ServerConfig::default();
        let config = &self.config;
        if config.backup_directory.is_some() {
            None
        } else if config.backup_interval != defaults.backup_interval {
            Some("backup-interval")
        } else if config.backup_keep != defaults.backup_keep {
            Some("backup-keep")
        } else {
            (!config.backup_recipients.is_empty()).then_some("backup-recipient")
        }
    }

    /// Checks that depend on more than one value.
    fn check(&self) -> Result<(), ServerConfigError> {
        let config = &self.config;
        let (min, max) = (config.min_session_timeout(), config.max_session_timeout());
        let encrypted_port = config.client_ports().find(|(.., tls)| *tls != TlsMode::Off);
        let problem = if config.dev
            && let Some(key) = config.setting_that_excludes_dev()
        {
            format!(
                "`dev` cannot be combined with `{key}`: development mode runs a single member without \
                 authentication; remove one of the two settings"
            )
        } else if config.monitor.is_some_and(|address| {
            config
                .anonymous_policy()
                .role(ProtocolKind::Dubbo, is_loopback(address))
                .is_none()
        }) {
            "applications send no password to `monitor`; add `dubbo` to `anonymous`".to_owned()
        } else if config.monitor.is_some_and(|address| address.ip().is_unspecified()) && config.client_address.is_none()
        {
            "`monitor` listens on all addresses; set `client-address`, so that applications learn the host".to_owned()
        } else if config.nacos.is_none() && matches!(config.nacos_grpc, GrpcAddress::At(_)) {
            "`nacos-grpc` needs `nacos`, because Nacos clients use both ports".to_owned()
        } else if config.client_ports().next().is_none() {
            "`zookeeper`, `dubbo`, `http`, `nacos` and `eureka` are all `off`; enable at least one of them".to_owned()
        } else if config.peer.is_none() && (!config.peers.is_empty() || config.join.is_some()) {
            "`peers` and `join` need `peer`, the address where this member listens for the others".to_owned()
        } else if config.peer.is_none() && config.monitor.is_none() && config.client_address.is_some() {
            "`client-address` needs `peer`: it tells clients the members of a cluster".to_owned()
        } else if let Some(address) = config
            .client_address
            .as_ref()
            .filter(|address| value::is_wildcard(address))
        {
            format!("`client-address` is `{address}`; clients need the name or address of this host")
        } else if config.peer.is_some_and(|peer| peer.ip().is_unspecified())
            && config.peers.is_empty()
            && config.peer_address.is_none()
            && config.certificates.is_some()
        {
            "`peer` does not name this host; set `peers`, the addresses of all members, or `peer-address`".to_owned()
        } else if let Some(peer) = config.peer
            && !peer.ip().to_canonical().is_loopback()
            && config.certificates.is_none()
        {
            format!(
                "`peer` is `{peer}`, which other hosts can reach, but `certificates` is not set; \
                 `orana certificate create` creates them"
            )
        } else if let (Some((key, ..)), None) = (encrypted_port, &config.certificates) {
            format!(
                "`{key}-tls` needs `certificates`, the directory with the certificate that clients see; \
                 `orana certificate create` creates them"
            )
        } else if encrypted_port.is_none() && config.client_certificates == ClientAuthentication::Required {
            "`client-certificates = required` needs a port with TLS; set `zookeeper-tls`, `dubbo-tls` or `http-tls` to \
             `required`"
                .to_owned()
        } else if let Some(key) = self.backup_setting_without_directory() {
            format!("`{key}` needs `backup-directory`; without it, no backup is scheduled")
        } else if let Err(problem) = config.sso.oidc.validate().and(config.sso.ldap.validate()) {
            problem.to_owned()
        } else if min > max {
            let (min, max) = (format_duration(min), format_duration(max));
            format!("`min-session-timeout` ({min}) must not exceed `max-session-timeout` ({max})")
        } else if config.min_remaining_percent > 100 {
            format!(
                "`min-remaining-percent` ({}) must not exceed 100",
                config.min_remaining_percent
            )
        } else {
            return Ok(());
        };
        Err(ServerConfigError::Contradiction(problem))
    }
}
