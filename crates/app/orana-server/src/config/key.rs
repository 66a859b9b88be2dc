//! The table of settings. The file, the variables, the flags, `--help` and `--print-config` all use it.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use orana_api::sites::{SITE_NAME_RULE, is_site_name};
use orana_core::Secret;
use orana_protocol_zookeeper::FourLetterWords;
use orana_tls::ClientAuthentication;
use orana_transport::units::{format_duration, format_size, parse_duration, parse_size};
use tracing::level_filters::LevelFilter;

use super::ServerConfig;
use super::network::{GrpcAddress, parse_context_path, parse_networks, parse_prefix};
use super::value::*;
use orana_backups::parse_recipients;

/// One setting. Its default is that of the field in [`ServerConfig::default`].
pub struct SettingKey {
    /// Name in the file. The flag is `--name`, the variable `ORANA_NAME`.
    pub name: &'static str,
    /// Description for `--help`.
    pub doc: &'static str,
    /// The field with the value.
    pub(super) field: SettingField,
}

/// Accesses a field of the configuration.
type Field<T> = fn(&mut ServerConfig) -> &mut T;

/// The field of a setting with the limits of its values. The variant decides their notation.
pub(super) enum SettingField {
    Address(Field<Option<SocketAddr>>),
    GrpcAddress(Field<GrpcAddress>),
    Networks(Field<Vec<ipnet::IpNet>>),
    PathPrefix(Field<String>),
    ContextPath(Field<String>),
    /// Any text, with its placeholder in `--help`. It is validated together with related settings.
    Text(Field<String>, &'static str),
    Directory(Field<PathBuf>),
    Flag(Field<bool>),
    Switch(Field<bool>),
    Duration(Field<Duration>, RangeInclusive<Duration>),
    SessionBound(Field<SessionBound>),
    Size(Field<usize>, RangeInclusive<usize>),
    /// The number is the lowest valid one.
    Count(Field<usize>, usize),
    LogLevel(Field<LevelFilter>),
    LogFormat(Field<LogFormat>),
    HostNames(Field<Vec<String>>),
    Protocols(Field<Option<Vec<orana_access::ProtocolKind>>>),
    LoginProtocols(Field<Vec<orana_access::ProtocolKind>>),
    HttpUrl(Field<Option<Secret>>),
    SiteName(Field<Option<String>>),
    PeerAddresses(Field<Vec<String>>),
    PeerAddress(Field<Option<String>>),
    OptionalDirectory(Field<Option<PathBuf>>),
    OptionalFile(Field<Option<PathBuf>>),
    OptionalPath(Field<Option<PathBuf>>),
    Recipients(Field<Vec<String>>),
    TlsMode(Field<TlsMode>),
    ClientAuthentication(Field<ClientAuthentication>),
    FourLetterWords(Field<FourLetterWords>),
    Quotas(Field<orana_member::NamespaceQuotas>),
    SuperDigest(Field<Option<Secret>>),
}

impl SettingKey {
    /// Name of the environment variable for this setting.
    pub fn variable(&self) -> String {
        variable(self.name)
    }

    /// Whether the setting exists only for Orana's own tests. `--help` and `--print-config` do not offer it.
    pub fn is_for_tests(&self) -> bool {
        self.name.starts_with("test-")
    }

    /// The default, in the notation of the configuration file.
    pub fn default(&self) -> String {
        self.format(&mut ServerConfig::default())
    }

    /// Whether the flag without a value means `true`.
    pub fn is_flag(&self) -> bool {
        matches!(self.field, SettingField::Flag(_))
    }

    /// Placeholder for the value in `--help`.
    pub fn placeholder(&self) -> &'static str {
        match self.field {
            SettingField::Address(_) => "ADDR|off",
            SettingField::GrpcAddress(_) => "ADDR|auto|off",
            SettingField::Networks(_) => "CIDR,…",
            SettingField::PathPrefix(_) | SettingField::ContextPath(_) => "PATH",
            SettingField::Directory(_) | SettingField::OptionalDirectory(_) => "DIR",
            SettingField::Text(_, placeholder) => placeholder,
            SettingField::OptionalFile(_) => "FILE",
            SettingField::OptionalPath(_) => "PATH",
            SettingField::Recipients(_) => "KEY,…",
            SettingField::TlsMode(_) => "off|optional|required",
            SettingField::ClientAuthentication(_) => "off|required",
            SettingField::PeerAddresses(_) => "HOST:PORT,…",
            SettingField::PeerAddress(_) => "HOST:PORT",
            SettingField::Protocols(_) | SettingField::LoginProtocols(_) => "PROTOCOL,…",
            SettingField::HttpUrl(_) => "URL",
            SettingField::SiteName(_) => "NAME",
            SettingField::Flag(_) => "true|false",
            SettingField::Switch(_) => "on|off",
            SettingField::Duration(..) => "TIME",
            SettingField::SessionBound(_) => "TIME|N ticks",
            SettingField::Size(..) => "BYTES",
            SettingField::Quotas(_) => "NAMESPACE=BYTES,…",
            SettingField::Count(..) => "N",
            SettingField::LogLevel(_) | SettingField::LogFormat(_) => "WORD",
            SettingField::HostNames(_) | SettingField::FourLetterWords(_) => "WORDS",
            SettingField::SuperDigest(_) => "USER:DIGEST",
        }
    }

    /// Sets the field. The error describes the accepted values.
    pub(super) fn parse(&self, config: &mut ServerConfig, text: &str) -> Result<(), String> {
        match &self.field {
            SettingField::Address(field) => *field(config) = parse_address(text)?,
            SettingField::GrpcAddress(field) => *field(config) = GrpcAddress::parse(text)?,
            SettingField::Networks(field) => *field(config) = parse_networks(text)?,
            SettingField::PathPrefix(field) => *field(config) = parse_prefix(text)?,
            SettingField::ContextPath(field) => *field(config) = parse_context_path(text)?,
            SettingField::Text(field, _) => *field(config) = text.to_owned(),
            SettingField::Directory(_) if text.is_empty() => return Err("a directory".to_owned()),
            SettingField::Directory(field) => *field(config) = text.into(),
            SettingField::Flag(field) => *field(config) = text.parse().map_err(|_| "`true` or `false`")?,
            SettingField::Duration(field, limits) => *field(config) = parse_duration(text, limits)?,
            SettingField::SessionBound(field) => *field(config) = parse_session_bound(text)?,
            SettingField::Size(field, limits) => *field(config) = parse_size(text, limits)?,
            SettingField::Quotas(field) => *field(config) = parse_quotas(text)?,
            SettingField::Count(field, least) => *field(config) = parse_count(text, *least)?,
            SettingField::Switch(field) => *field(config) = parse_word(text, SWITCH_WORDS)?,
            SettingField::LogLevel(field) => *field(config) = parse_word(text, LOG_LEVELS)?,
            SettingField::LogFormat(field) => *field(config) = parse_word(text, LOG_FORMATS)?,
            SettingField::Protocols(field) => *field(config) = parse_protocols(text)?,
            SettingField::LoginProtocols(field) => *field(config) = parse_login_protocols(text)?,
            SettingField::HttpUrl(_) if !text.is_empty() && !text.starts_with("http://") => {
                return Err("a URL such as `http://prometheus:9090`".to_owned());
            }
            SettingField::SiteName(_) if !text.is_empty() && !is_site_name(text) => {
                return Err(format!("a name such as `east`: {SITE_NAME_RULE}"));
            }
            SettingField::HttpUrl(field) => *field(config) = (!text.is_empty()).then(|| text.into()),
            SettingField::SiteName(field) => {
                *field(config) = Some(text.to_owned()).filter(|text| !text.is_empty());
            }
            SettingField::HostNames(field) => *field(config) = parse_host_names(text)?,
            SettingField::PeerAddresses(field) => *field(config) = parse_peer_addresses(text)?,
            SettingField::PeerAddress(field) => *field(config) = parse_peer_addresses(text)?.into_iter().next(),
            SettingField::Recipients(field) => *field(config) = parse_recipients(text)?,
            SettingField::OptionalDirectory(field)
            | SettingField::OptionalFile(field)
            | SettingField::OptionalPath(field) => {
                *field(config) = Some(text).filter(|text| !text.is_empty()).map(PathBuf::from);
            }
            SettingField::TlsMode(field) => *field(config) = parse_word(text, TLS_MODES)?,
            SettingField::ClientAuthentication(field) => {
                *field(config) = parse_word(text, CLIENT_AUTHENTICATIONS)?;
            }
            SettingField::FourLetterWords(field) => *field(config) = parse_words(text)?,
            SettingField::SuperDigest(field) => *field(config) = parse_super_digest(text)?,
        }
        Ok(())
    }

    /// Formats the field so that `parse` accepts the text again. The text includes secrets, which `print.rs` leaves out.
    pub(super) fn format(&self, config: &mut ServerConfig) -> String {
        match &self.field {
            SettingField::Address(field) => field(config).map_or("off".to_owned(), |address| address.to_string()),
            SettingField::GrpcAddress(field) => field(config).to_string(),
            SettingField::Networks(field) => Vec::from_iter(field(config).iter().map(ToString::to_string)).join(","),
            SettingField::PathPrefix(field) | SettingField::ContextPath(field) => field(config).clone(),
            SettingField::Text(field, _) => field(config).clone(),
            SettingField::Directory(field) => field(config).display().to_string(),
            SettingField::Flag(field) => field(config).to_string(),
            SettingField::Duration(field, _) => format_duration(*field(config)),
            SettingField::SessionBound(field) => field(config).to_string(),
            SettingField::Size(field, _) => format_size(*field(config)),
            SettingField::Quotas(field) => format_quotas(field(config)),
            SettingField::Count(field, _) => field(config).to_string(),
            SettingField::LogLevel(field) => format_word(field(config), LOG_LEVELS),
            SettingField::Switch(field) => format_word(field(config), SWITCH_WORDS),
            SettingField::LogFormat(field) => format_word(field(config), LOG_FORMATS),
            SettingField::HostNames(field) | SettingField::PeerAddresses(field) | SettingField::Recipients(field) => {
                field(config).join(",")
            }
            SettingField::LoginProtocols(field) => {
                Vec::from_iter(field(config).iter().map(|protocol| protocol.name())).join(",")
            }
            SettingField::Protocols(field) => match field(config).as_deref() {
                None => "loopback".to_owned(),
                Some([]) => "none".to_owned(),
                Some(named) => named
                    .iter()
                    .map(|protocol| protocol.name())
                    .collect::<Vec<_>>()
                    .join(","),
            },
            SettingField::PeerAddress(field) | SettingField::SiteName(field) => {
                field(config).clone().unwrap_or_default()
            }
            SettingField::OptionalDirectory(field)
            | SettingField::OptionalFile(field)
            | SettingField::OptionalPath(field) => field(config)
                .as_ref()
                .map_or_else(String::new, |directory| directory.display().to_string()),
            SettingField::TlsMode(field) => format_word(field(config), TLS_MODES),
            SettingField::ClientAuthentication(field) => format_word(field(config), CLIENT_AUTHENTICATIONS),
            SettingField::FourLetterWords(field) => format_words(field(config)),
            SettingField::HttpUrl(field) | SettingField::SuperDigest(field) => {
                field(config).as_ref().map_or("", Secret::expose).to_owned()
            }
        }
    }
}

/// Name of the environment variable for the setting `name`.
pub(super) fn variable(name: &str) -> String {
    format!("ORANA_{}", name.to_ascii_uppercase().replace('-', "_"))
}

const ANY_DURATION: RangeInclusive<Duration> = Duration::ZERO..=Duration::MAX;
const POSITIVE: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::MAX;
/// No session lasts longer than seven days.
const SSO_SESSION_LIFETIME: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(7 * 24);
const PUSH_DELAY: RangeInclusive<Duration> = Duration::ZERO..=Duration::from_secs(60);

/// An application that pauses briefly must not lose its registrations.
const MIN_DUBBO_SESSION_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_DUBBO_SESSION_TIMEOUT: Duration = Duration::from_secs(3600);

/// All settings, in the order in which they are printed.
pub const KEYS: &[SettingKey] = &[
    SettingKey {
        name: "dev",
        doc: "Development mode: a single member without authentication, where every client can change everything",
        field: SettingField::Flag(|c| &mut c.dev),
    },
    SettingKey {
        name: "zookeeper",
        doc: "Address for ZooKeeper clients",
        field: SettingField::Address(|c| &mut c.zookeeper),
    },
    SettingKey {
        name: "dubbo",
        doc: "Address for Dubbo applications that use a dubbo:// registry (Dubbo's usual port is 9090)",
        field: SettingField::Address(|c| &mut c.dubbo),
    },
    SettingKey {
        name: "http",
        doc: "Address of the HTTP API (health checks, metrics, status)",
        field: SettingField::Address(|c| &mut c.http),
    },
    SettingKey {
        name: "nacos",
        doc: "Address for Nacos clients over HTTP and gRPC",
        field: SettingField::Address(|c| &mut c.nacos),
    },
    SettingKey {
        name: "nacos-grpc",
        doc: "Second address for Nacos clients, only for gRPC; auto is the port 1,000 higher, where clients expect it",
        field: SettingField::GrpcAddress(|c| &mut c.nacos_grpc),
    },
    SettingKey {
        name: "nacos-context-path",
        doc: "Context path of the Nacos HTTP API on the Nacos port, such as / or /registry; /nacos always works too",
        field: SettingField::ContextPath(|c| &mut c.nacos_context_path),
    },
    SettingKey {
        name: "eureka",
        doc: "Address for Eureka clients",
        field: SettingField::Address(|c| &mut c.eureka),
    },
    SettingKey {
        name: "console-on-nacos-port",
        doc: "Also serve the console and the HTTP API on the Nacos port, like Nacos 2; always on in development mode",
        field: SettingField::Flag(|c| &mut c.console_on_nacos_port),
    },
    SettingKey {
        name: "nacos-console",
        doc: "Additional address for the console and the HTTP API, instead of the console port of Nacos 3 (8080)",
        field: SettingField::Address(|c| &mut c.nacos_console),
    },
    SettingKey {
        name: "host-names",
        doc: "Host names at which browsers may use the HTTP address, besides localhost and those in the certificate",
        field: SettingField::HostNames(|c| &mut c.host_names),
    },
    SettingKey {
        name: "trusted-proxies",
        doc: "Proxies that may name the address and the scheme of their clients, in headers or with the PROXY protocol",
        field: SettingField::Networks(|c| &mut c.transport.trusted_proxies),
    },
    SettingKey {
        name: "http-prefix",
        doc: "Path below which a proxy offers the console and the HTTP API, such as /orana",
        field: SettingField::PathPrefix(|c| &mut c.http_prefix),
    },
    SettingKey {
        name: "peer",
        doc: "Address for the other members of a cluster",
        field: SettingField::Address(|c| &mut c.peer),
    },
    SettingKey {
        name: "peers",
        doc: "Peer addresses of all members of the cluster, this one included; the same list for every member",
        field: SettingField::PeerAddresses(|c| &mut c.peers),
    },
    SettingKey {
        name: "join",
        doc: "Peer address of any member of the cluster that this member joins, instead of `peers`",
        field: SettingField::PeerAddress(|c| &mut c.join),
    },
    SettingKey {
        name: "peer-address",
        doc: "Address that the other members are told; by default the entry of `peers` that leads to this member",
        field: SettingField::PeerAddress(|c| &mut c.peer_address),
    },
    SettingKey {
        name: "client-address",
        doc: "Address under which clients reach the ZooKeeper port of this member; once all members have one, \
         clients learn of new members",
        field: SettingField::PeerAddress(|c| &mut c.client_address),
    },
    SettingKey {
        name: "certificates",
        doc: "Directory with the certificates of this member, see `orana certificate create`",
        field: SettingField::OptionalDirectory(|c| &mut c.certificates),
    },
    SettingKey {
        name: "zookeeper-tls",
        doc: "Whether ZooKeeper clients use TLS: off, optional or required",
        field: SettingField::TlsMode(|c| &mut c.zookeeper_tls),
    },
    SettingKey {
        name: "dubbo-tls",
        doc: "Whether applications on the port `dubbo` use TLS: off, optional or required",
        field: SettingField::TlsMode(|c| &mut c.dubbo_tls),
    },
    SettingKey {
        name: "http-tls",
        doc: "Whether clients of the ports http, nacos and eureka use TLS: off, optional or required",
        field: SettingField::TlsMode(|c| &mut c.http_tls),
    },
    SettingKey {
        name: "client-certificates",
        doc: "Whether clients of ports with TLS need a certificate: off or required. If required, these ports \
         reject plain text",
        field: SettingField::ClientAuthentication(|c| &mut c.client_certificates),
    },
    SettingKey {
        name: "write-timeout",
        doc: "How long a write waits for a quorum before its connection is closed",
        field: SettingField::Duration(|c| &mut c.write_timeout, POSITIVE),
    },
    SettingKey {
        name: "data",
        doc: "Data directory; only one process may use it at a time",
        field: SettingField::Directory(|c| &mut c.data),
    },
    SettingKey {
        name: "backup-directory",
        doc: "Directory into which this member writes scheduled backups; without it there are none",
        field: SettingField::OptionalDirectory(|c| &mut c.backup_directory),
    },
    SettingKey {
        name: "backup-interval",
        doc: "Time between two scheduled backups",
        field: SettingField::Duration(|c| &mut c.backup_interval, Duration::from_secs(1)..=Duration::MAX),
    },
    SettingKey {
        name: "backup-keep",
        doc: "Number of scheduled backups that this member keeps; it deletes no other files",
        field: SettingField::Count(|c| &mut c.backup_keep, 1),
    },
    SettingKey {
        name: "backup-recipient",
        doc: "The age public keys (age1…) for which scheduled backups are encrypted; each can decrypt them",
        field: SettingField::Recipients(|c| &mut c.backup_recipients),
    },
    SettingKey {
        name: "log-level",
        doc: "Lowest severity to log: off, error, warn, info, debug or trace",
        field: SettingField::LogLevel(|c| &mut c.log_level),
    },
    SettingKey {
        name: "log-format",
        doc: "Format of log lines: text or json",
        field: SettingField::LogFormat(|c| &mut c.log_format),
    },
    SettingKey {
        name: "anonymous",
        doc: "Protocols that serve clients without a user: any of zookeeper,nacos,eureka,dubbo,http, or none, \
         or loopback for those on a loopback address",
        field: SettingField::Protocols(|c| &mut c.anonymous),
    },
    SettingKey {
        name: "plain-logins",
        doc: "Protocols that accept passwords and tokens from other hosts without TLS: any of \
         zookeeper,nacos,eureka,http",
        field: SettingField::LoginProtocols(|c| &mut c.plain_logins),
    },
    SettingKey {
        name: "first-administrator-password-file",
        doc: "File with a password. While there is no administrator, startup creates the user admin with it; later \
         starts do not read the file",
        field: SettingField::OptionalFile(|c| &mut c.first_administrator_password_file),
    },
    SettingKey {
        name: "oidc-issuer",
        doc: "Issuer URL of the OpenID Connect provider for single sign-on, exactly as the provider spells it",
        field: SettingField::Text(|c| &mut c.sso.oidc.issuer, "URL"),
    },
    SettingKey {
        name: "oidc-client-id",
        doc: "Client ID of Orana at the OIDC provider",
        field: SettingField::Text(|c| &mut c.sso.oidc.client_id, "ID"),
    },
    SettingKey {
        name: "oidc-client-secret-file",
        doc: "File with the OIDC client secret; a public client has none",
        field: SettingField::OptionalFile(|c| &mut c.sso.oidc.client_secret_file),
    },
    SettingKey {
        name: "oidc-redirect-url",
        doc: "URL at which browsers reach the console, followed by /login/oidc/callback",
        field: SettingField::Text(|c| &mut c.sso.oidc.redirect_url, "URL"),
    },
    SettingKey {
        name: "oidc-scopes",
        doc: "Scopes to request from the OIDC provider",
        field: SettingField::Text(|c| &mut c.sso.oidc.scopes, "WORDS"),
    },
    SettingKey {
        name: "oidc-groups-claim",
        doc: "Claim that lists the groups of a person. Dots select a nested claim, as in realm_access.roles",
        field: SettingField::Text(|c| &mut c.sso.oidc.groups_claim, "CLAIM"),
    },
    SettingKey {
        name: "oidc-ca",
        doc: "CA certificates of the OIDC provider, instead of those of the system",
        field: SettingField::OptionalFile(|c| &mut c.sso.oidc.ca),
    },
    SettingKey {
        name: "ldap-url",
        doc: "LDAP directory for single sign-on: ldaps://HOST, or ldap://HOST for StartTLS",
        field: SettingField::Text(|c| &mut c.sso.ldap.url, "URL"),
    },
    SettingKey {
        name: "ldap-bind-dn",
        doc: "Service account that searches the LDAP directory; without one, searches are anonymous",
        field: SettingField::Text(|c| &mut c.sso.ldap.bind_dn, "DN"),
    },
    SettingKey {
        name: "ldap-bind-password-file",
        doc: "File with the password of the LDAP service account",
        field: SettingField::OptionalFile(|c| &mut c.sso.ldap.bind_password_file),
    },
    SettingKey {
        name: "ldap-user-base",
        doc: "LDAP subtree that contains the people",
        field: SettingField::Text(|c| &mut c.sso.ldap.user_base, "DN"),
    },
    SettingKey {
        name: "ldap-user-filter",
        doc: "LDAP filter that finds a person by the name they type; (sAMAccountName={name}) for Active Directory",
        field: SettingField::Text(|c| &mut c.sso.ldap.user_filter, "FILTER"),
    },
    SettingKey {
        name: "ldap-group-base",
        doc: "LDAP subtree that contains the groups, if it differs from ldap-user-base",
        field: SettingField::Text(|c| &mut c.sso.ldap.group_base, "DN"),
    },
    SettingKey {
        name: "ldap-group-filter",
        doc: "LDAP filter that finds the groups of a person, such as (member={dn}); without one, memberOf is read",
        field: SettingField::Text(|c| &mut c.sso.ldap.group_filter, "FILTER"),
    },
    SettingKey {
        name: "ldap-ca",
        doc: "CA certificates of the LDAP directory, instead of those of the system",
        field: SettingField::OptionalFile(|c| &mut c.sso.ldap.ca),
    },
    SettingKey {
        name: "sso-session-lifetime",
        doc: "Time after an OIDC or LDAP login at which its session and personal tokens expire",
        field: SettingField::Duration(|c| &mut c.sso.session_lifetime, SSO_SESSION_LIFETIME),
    },
    SettingKey {
        name: "health-check-networks",
        doc: "Networks that the probes and test calls of remote clients may reach; if empty, all but loopback and link-local",
        field: SettingField::Networks(|c| &mut c.health_check_networks),
    },
    SettingKey {
        name: "monitor",
        doc: "Address for the statistics of Dubbo applications (Dubbo's usual port is 7070)",
        field: SettingField::Address(|c| &mut c.monitor),
    },
    SettingKey {
        name: "load-configs",
        doc: "A Nacos SQL dump or ZIP file, a flat directory, or a directory with files NAMESPACE/GROUP/DATA_ID. \
         At startup, creates the configurations that the server has never had, and overwrites nothing",
        field: SettingField::OptionalPath(|c| &mut c.load_configs),
    },
    SettingKey {
        name: "prometheus",
        doc: "Prometheus server with the metrics of Dubbo 3, as the source of charts",
        field: SettingField::HttpUrl(|c| &mut c.prometheus),
    },
    SettingKey {
        name: "kubernetes",
        doc: "Kubeconfig of the cluster whose pods the server follows, or `in-cluster` for its own",
        field: SettingField::OptionalPath(|c| &mut c.kubernetes),
    },
    SettingKey {
        name: "drain-apply-dubbo",
        doc: "Time that a Dubbo consumer needs to use a new list; a drain is safe after it",
        field: SettingField::Duration(|c| &mut c.drain_apply_dubbo, Duration::ZERO..=Duration::from_secs(3600)),
    },
    SettingKey {
        name: "drain-apply-other",
        doc: "Time that other consumers, such as Spring Cloud, need to use a new list",
        field: SettingField::Duration(|c| &mut c.drain_apply_other, Duration::ZERO..=Duration::from_secs(3600)),
    },
    SettingKey {
        name: "event-log-bytes",
        doc: "Disk space for the event log, about 90 bytes for each entry",
        field: SettingField::Size(|c| &mut c.event_log_bytes, 0..=1 << 30),
    },
    SettingKey {
        name: "empty-service-timeout",
        doc: "Time after which a service without instances, subscribers and settings is removed; 0 keeps it",
        field: SettingField::Duration(|c| &mut c.empty_service_timeout, ANY_DURATION),
    },
    SettingKey {
        name: "tick-time",
        doc: "Interval at which session expiry is checked; a session expires at most one tick after its timeout",
        field: SettingField::Duration(|c| &mut c.tick_time, POSITIVE),
    },
    SettingKey {
        name: "min-session-timeout",
        doc: "Shortest session timeout; shorter requests are raised to it",
        field: SettingField::SessionBound(|c| &mut c.min_session),
    },
    SettingKey {
        name: "max-session-timeout",
        doc: "Longest session timeout; longer requests are lowered to it",
        field: SettingField::SessionBound(|c| &mut c.max_session),
    },
    SettingKey {
        name: "mass-expiry-clients",
        doc: "Minimum number of clients that must miss heartbeats together to activate self-preservation",
        field: SettingField::Count(|c| &mut c.mass_expiry_clients, 1),
    },
    SettingKey {
        name: "min-remaining-percent",
        doc: "Self-preservation threshold: suspect instances are removed only while this percentage of the service's \
              instances remains",
        field: SettingField::Count(|c| &mut c.min_remaining_percent, 0),
    },
    SettingKey {
        name: "mass-expiry-hold",
        doc: "How long self-preservation keeps suspect instances listed; 0 disables this",
        field: SettingField::Duration(|c| &mut c.mass_expiry_hold, ANY_DURATION),
    },
    SettingKey {
        name: "lost-connection-grace",
        doc: "Time after which the instances of a client whose connection was closed or reset are hidden; 0 disables this",
        field: SettingField::Duration(|c| &mut c.lost_connection_grace, ANY_DURATION),
    },
    SettingKey {
        name: "provisional-registrations",
        doc: "Whether a member without quorum accepts leased instances, and keeps them until quorum is restored",
        field: SettingField::Switch(|c| &mut c.provisional_registrations),
    },
    SettingKey {
        name: "start-without-quorum",
        doc: "Become ready without quorum even if the binary, settings or certificates have changed since this member \
              last had quorum",
        field: SettingField::Flag(|c| &mut c.start_without_quorum),
    },
    SettingKey {
        name: "site",
        doc: "Name of this cluster among the sites that follow one another, such as east; the same at all members",
        field: SettingField::SiteName(|c| &mut c.site),
    },
    SettingKey {
        name: "max-state-bytes",
        doc: "Size of all nodes, instances and configurations at which new data is rejected; 0 means a quarter of the \
              memory",
        field: SettingField::Size(|c| &mut c.max_state_bytes, 0..=usize::MAX),
    },
    SettingKey {
        name: "namespace-quotas",
        doc: "Sizes of namespaces at which their new data is rejected, such as dev=100MiB; * stands for each other one",
        field: SettingField::Quotas(|c| &mut c.namespace_quotas),
    },
    SettingKey {
        name: "max-subscription-bytes",
        doc: "Memory for the watches and subscriptions of all clients; 0 means a quarter of the memory",
        field: SettingField::Size(|c| &mut c.max_subscription_bytes, 0..=usize::MAX),
    },
    SettingKey {
        name: "max-request-bytes",
        doc: "Maximum size of a request; the connection is closed if a request is larger",
        // The frame length is a signed 32-bit number.
        field: SettingField::Size(|c| &mut c.transport.max_request_bytes, 1024..=i32::MAX as usize),
    },
    SettingKey {
        name: "max-connections",
        doc: "Maximum number of connections over all client ports; 0 means one for every 96 KiB of memory. The open \
              file limit can lower it",
        field: SettingField::Count(|c| &mut c.transport.max_connections, 0),
    },
    SettingKey {
        name: "max-connections-per-address",
        doc: "Maximum number of connections from one client address; 0 means three quarters of what the \
         other addresses leave",
        field: SettingField::Count(|c| &mut c.transport.max_connections_per_address, 0),
    },
    SettingKey {
        name: "max-received-bytes",
        doc: "Maximum bytes of incomplete and waiting requests over all ports; beyond it, the connection that has \
         held the most is closed",
        field: SettingField::Size(|c| &mut c.transport.max_received_bytes, 1024..=usize::MAX),
    },
    SettingKey {
        name: "max-out-queue-bytes",
        doc: "Maximum bytes queued for a client that reads too slowly; the connection is closed if more are queued",
        field: SettingField::Size(|c| &mut c.transport.max_out_queue_bytes, 4096..=usize::MAX),
    },
    SettingKey {
        name: "max-unread-bytes",
        doc: "Maximum bytes queued for all clients; if more are queued, the connection with the most is closed",
        field: SettingField::Size(|c| &mut c.transport.max_unread_bytes, 4096..=usize::MAX),
    },
    SettingKey {
        name: "handshake-timeout",
        doc: "Time in which a new connection must complete its TLS handshake, if any, and its first request; \
         it has six times as long for a login",
        field: SettingField::Duration(|c| &mut c.transport.handshake_timeout, POSITIVE),
    },
    SettingKey {
        name: "dubbo-session-timeout",
        doc: "Time after which an unresponsive dubbo:// application is disconnected; also how long its registrations \
         are kept after a server restart or the loss of its member",
        field: SettingField::Duration(
            |c| &mut c.transport.dubbo_session_timeout,
            MIN_DUBBO_SESSION_TIMEOUT..=MAX_DUBBO_SESSION_TIMEOUT,
        ),
    },
    SettingKey {
        name: "dubbo-grace",
        doc: "How long registrations of a dubbo:// application remain after it disconnects; 0 removes them immediately",
        field: SettingField::Duration(|c| &mut c.dubbo_grace, Duration::ZERO..=MAX_DUBBO_SESSION_TIMEOUT),
    },
    SettingKey {
        name: "dubbo-max-urls",
        doc: "Maximum number of registrations per dubbo:// connection, and of subscriptions; more are rejected",
        field: SettingField::Count(|c| &mut c.dubbo_max_urls, 1),
    },
    SettingKey {
        name: "dubbo-directories",
        doc: "Create missing parent directories for ephemeral nodes of Dubbo on the ZooKeeper port; false \
         behaves like ZooKeeper",
        field: SettingField::Flag(|c| &mut c.dubbo_directories),
    },
    SettingKey {
        name: "max-push-delay",
        doc: "How long changes of a busy service may be held back to coalesce them, for ZooKeeper, Nacos and Eureka \
              clients; the first change is never delayed, and 0 turns coalescing off",
        field: SettingField::Duration(|c| &mut c.max_push_delay, PUSH_DELAY),
    },
    SettingKey {
        name: "four-letter-words",
        doc: "Enabled four-letter words: a comma-separated list, or read-only, * (all) or none",
        field: SettingField::FourLetterWords(|c| &mut c.four_letter_words),
    },
    SettingKey {
        name: "remote-four-letter-words",
        doc: "Those of the enabled four-letter words that a port answers if other hosts reach it, or if it needs a \
              user",
        field: SettingField::FourLetterWords(|c| &mut c.remote_four_letter_words),
    },
    SettingKey {
        name: "disk-reserve",
        doc: "Free disk space below which writes are rejected; reads still work",
        field: SettingField::Size(|c| &mut c.disk_reserve, 0..=usize::MAX),
    },
    SettingKey {
        name: "reconfig",
        doc: "Allow the superuser to change the members of the cluster with ZooKeeper's operation reconfig",
        field: SettingField::Flag(|c| &mut c.reconfig),
    },
    SettingKey {
        name: "super-digest",
        doc: "Superuser that passes every access check, as user:base64(sha1(user:password)); none by default",
        field: SettingField::SuperDigest(|c| &mut c.super_digest),
    },
    SettingKey {
        name: "test-remote-clients",
        doc: "Only for tests: the clients of loopback ports have the permissions of remote ones",
        field: SettingField::Flag(|c| &mut c.test_remote_clients),
    },
    SettingKey {
        name: "test-upgrade-format",
        doc: "Only for tests of upgrades: the log format that this member claims to read; 0 is the real one",
        field: SettingField::Count(|c| &mut c.test_upgrade_format, 0),
    },
    SettingKey {
        name: "test-snapshot-log-bytes",
        doc: "Only for tests: size of the log at which a snapshot is taken and the log is truncated",
        field: SettingField::Size(|c| &mut c.snapshot_log_bytes, 1024..=usize::MAX),
    },
    SettingKey {
        name: "test-snapshot-log-entries",
        doc: "Only for tests: number of log entries at which a snapshot is taken and the log is truncated",
        field: SettingField::Count(|c| &mut c.snapshot_log_entries, 1),
    },
    SettingKey {
        name: "test-reap-interval",
        doc: "Only for tests: interval at which empty container nodes and expired TTL nodes are deleted",
        field: SettingField::Duration(|c| &mut c.reap_interval, ANY_DURATION),
    },
    SettingKey {
        name: "test-max-requests-per-connection",
        doc: "Only for tests: maximum number of outstanding requests per connection; reading pauses at this limit",
        field: SettingField::Count(|c| &mut c.transport.max_requests_per_connection, 1),
    },
];
