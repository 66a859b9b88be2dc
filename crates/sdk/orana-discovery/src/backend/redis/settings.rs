//! Settings of the `redis://` registry, parsed from its URL.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{Category, ServiceUrl};
use orana_tls::TlsClient;
use orana_wire::redis::category_key;

use crate::backend::parameter_reader::ParameterReader;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls::{TLS_PARAMETERS, parse_tls};
use crate::backend::{BackendDescription, parameter, service_location};
use crate::error::RegistryError;
use crate::settings::credentials;

/// The description in `orana registries`.
pub(super) const DESCRIPTION: BackendDescription = BackendDescription {
    product: "Redis 3.0 and later, as Dubbo 2.5 to 2.7 use it",
    port: Some(6379),
    parameters: &[
        parameter(
            "backup",
            "",
            "additional servers, sentinels or nodes, HOST:PORT, separated by commas",
        ),
        parameter(
            "cluster",
            "failover",
            "with several servers: failover uses the first available one, replicate registers at all of them",
        ),
        parameter(
            "db.index",
            "0",
            "index of the database; the path of the URL works as well, redis://HOST/1",
        ),
        parameter("group", "dubbo", "prefix of all keys"),
        parameter("master.name", "Sentinel-master", "name of the master at the sentinels"),
        parameter(
            "password",
            "",
            "password of the user, or of the server if it has no users",
        ),
        parameter(
            "reconnect.period",
            "3000 ms",
            "longest delay between two connection attempts",
        ),
        parameter(
            "redis-client",
            "mono",
            "what the addresses are: mono for servers, sentinel for sentinels, cluster for nodes of Redis Cluster",
        ),
        parameter(
            "session",
            "60000 ms",
            "time after which a registration expires; it is renewed after half of this time",
        ),
        TLS_PARAMETERS[0],
        TLS_PARAMETERS[1],
        TLS_PARAMETERS[2],
        TLS_PARAMETERS[3],
        parameter("username", "", "user of the access control list, since Redis 6"),
    ],
};

/// Settings of one Redis registry. They do not change while the backend runs.
pub(crate) struct RedisSettings {
    /// The servers without duplicates, in configured order.
    pub(crate) servers: Vec<ServerAddress>,
    /// The servers for log messages and errors: `host:port,host:port`, without credentials.
    pub(crate) address: Arc<str>,
    /// The prefix of every key, with a slash on both sides.
    pub(crate) root: Arc<str>,
    /// Credentials for `AUTH`.
    pub(super) credentials: Option<RedisCredentials>,
    /// Index of the database.
    pub(super) database: u32,
    /// What the servers are.
    pub(crate) topology: RedisTopology,
    /// `None` without TLS.
    pub(super) tls: Option<TlsClient>,
    /// Time after which a registration expires if it is not renewed.
    pub(super) session_timeout: Duration,
    /// Timeout of one request.
    pub(crate) request_timeout: Duration,
    /// The longest delay between two connection attempts.
    pub(super) max_retry_delay: Duration,
}

/// Credentials for `AUTH`.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct RedisCredentials {
    /// A user of the access control list. `None` for the password of the default user.
    pub(super) user: Option<Box<str>>,
    pub(super) password: Box<str>,
}

/// What the servers of the URL are, and how several of them are used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RedisTopology {
    /// The servers replicate each other. The client uses the first one that is available.
    Failover,
    /// The servers are independent. The client writes its registrations to each of them.
    Replicate,
    /// The servers are sentinels. The client uses the master that they name.
    Sentinel { master_name: Arc<str> },
    /// The servers are some nodes of a Redis Cluster.
    Cluster,
}

impl RedisSettings {
    /// Parses the URL of a registry. [`DESCRIPTION`] lists the parameters.
    ///
    /// # Errors
    /// A parameter is invalid, or a file for TLS cannot be read.
    pub(crate) fn from_url(url: &ServiceUrl) -> Result<RedisSettings, RegistryError> {
        let parameters = ParameterReader::new(url, DESCRIPTION, url.parameter("backup").unwrap_or_default())?;
        let invalid = |message: String| parameters.invalid(message);
        let topology = parse_topology(&parameters).map_err(invalid)?;
        let database = parse_database(url).map_err(invalid)?;
        if topology == RedisTopology::Cluster && database != 0 {
            return Err(invalid(format!("Redis Cluster has only database 0, not {database}")));
        }
        let tls_files = parse_tls(&parameters)?;
        let tls = tls_files.as_ref().map(TlsClient::load).transpose();
        let tls = tls.map_err(|error| invalid(error.to_string()))?;
        let group = parameters.text("group").trim_matches('/');
        if group.contains('\0') {
            return Err(invalid("`group` must not contain a NUL character".into()));
        }
        let credentials = match credentials(url) {
            (user, password) if password.is_empty() => match user.is_empty() {
                true => None,
                false => return Err(invalid(format!("user `{user}` has no password"))),
            },
            (user, password) => Some(RedisCredentials {
                user: (!user.is_empty()).then(|| user.into()),
                password: password.into(),
            }),
        };
        Ok(RedisSettings {
            root: match group {
                "" => "/".into(),
                group => format!("/{group}/").into(),
            },
            database,
            credentials,
            topology,
            tls,
            session_timeout: parameters.duration("session")?,
            request_timeout: parameters.duration("timeout")?,
            max_retry_delay: parameters.duration("reconnect.period")?,
            address: parameters.address,
            servers: parameters.servers,
        })
    }

    /// Parses the URL of a metadata report, for which Dubbo has two more parameters: `cluster=true` and
    /// `database`.
    ///
    /// # Errors
    /// As for a registry.
    #[cfg(feature = "service-discovery-registry")]
    pub(crate) fn from_report_url(url: &ServiceUrl) -> Result<RedisSettings, RegistryError> {
        let mut translated = match url.parameter("cluster") {
            Some("true") => url.edit().remove("cluster").set("redis-client", "cluster"),
            Some("false") => url.edit().remove("cluster"),
            _ => url.edit(),
        };
        if let Some(database) = url.parameter("database") {
            translated = translated.set("db.index", database);
        }
        RedisSettings::from_url(&translated.build())
    }

    /// How often registrations are renewed.
    pub(super) fn renewal_interval(&self) -> Duration {
        self.session_timeout / 2
    }

    /// The key of the hash that a URL belongs to.
    ///
    /// # Errors
    /// The URL has no interface or an unknown category.
    pub(super) fn key_for_url(&self, url: &ServiceUrl) -> Result<Arc<str>, RegistryError> {
        let (interface, category) = service_location(url, &self.address)?;
        Ok(self.key(interface, category))
    }

    /// The key of a category.
    pub(super) fn key(&self, interface: &str, category: Category) -> Arc<str> {
        category_key(&self.root, interface, category).into()
    }
}

fn parse_topology(parameters: &ParameterReader<'_>) -> Result<RedisTopology, String> {
    let client = parameters.text("redis-client");
    if client != "sentinel" && parameters.get("master.name").is_some() {
        return Err("`master.name` needs `redis-client=sentinel`".into());
    }
    match (client, parameters.text("cluster")) {
        ("mono", "failover") => Ok(RedisTopology::Failover),
        ("mono", "replicate") => Ok(RedisTopology::Replicate),
        ("sentinel", "failover") => Ok(RedisTopology::Sentinel {
            master_name: parameters.text("master.name").into(),
        }),
        ("cluster", "failover") => Ok(RedisTopology::Cluster),
        ("sentinel" | "cluster", "replicate") => Err(format!(
            "`cluster=replicate` is for independent servers; remove it or `redis-client={client}`"
        )),
        ("mono" | "sentinel" | "cluster", other) => Err(format!(
            "unknown `cluster={other}`; supported: `failover`, `replicate`; Redis Cluster is `redis-client=cluster`"
        )),
        _ => Err(format!(
            "unknown `redis-client={client}`; supported: `mono`, `sentinel`, `cluster`"
        )),
    }
}

/// The index of the database, from the path or from `db.index`.
fn parse_database(url: &ServiceUrl) -> Result<u32, String> {
    let number = |text: &str| {
        text.parse::<u32>()
            .map_err(|_| format!("`{text}` is not the index of a database"))
    };
    // Dubbo writes the name of its registry interface into the path.
    let path = url.path().filter(|path| !path.contains("RegistryService"));
    let path = path.filter(|path| !path.is_empty()).map(number).transpose()?;
    let parameter = url.parameter("db.index").filter(|text| !text.is_empty());
    match (path, parameter.map(number).transpose()?) {
        (Some(path), Some(parameter)) if path != parameter => Err(format!(
            "the path selects database {path}, but `db.index` is {parameter}"
        )),
        (path, parameter) => Ok(path.or(parameter).unwrap_or(0)),
    }
}

/// Omits the password, because the settings are logged.
impl fmt::Debug for RedisSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisSettings")
            .field("address", &self.address)
            .field("root", &self.root)
            .field("credentials", &self.credentials)
            .field("database", &self.database)
            .field("topology", &self.topology)
            .field("session", &self.session_timeout)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for RedisCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisCredentials")
            .field("user", &self.user)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RegistryErrorKind;

    fn read(text: &str) -> Result<RedisSettings, RegistryError> {
        RedisSettings::from_url(&ServiceUrl::parse(text).unwrap())
    }

    fn settings(text: &str) -> RedisSettings {
        read(text).unwrap()
    }

    #[test]
    fn an_address_without_parameters_uses_dubbos_defaults() {
        let plain = settings("redis://10.0.0.1");
        assert_eq!(&*plain.address, "10.0.0.1:6379");
        assert_eq!(&*plain.root, "/dubbo/");
        assert_eq!((plain.credentials, plain.database), (None, 0));
        assert_eq!(plain.topology, RedisTopology::Failover);
        assert_eq!(
            (plain.session_timeout, plain.max_retry_delay),
            (Duration::from_secs(60), Duration::from_secs(3))
        );
    }

    #[test]
    fn keys_start_with_the_group_between_slashes() {
        for (group, root) in [
            ("shop", "/shop/"),
            ("/shop/", "/shop/"),
            ("a/b", "/a/b/"),
            ("/", "/"),
            ("", "/dubbo/"),
        ] {
            assert_eq!(&*settings(&format!("redis://a?group={group}")).root, root);
        }
        let url = ServiceUrl::parse("dubbo://h:1/greeting?interface=com.a.B$C&category=routers").unwrap();
        assert_eq!(
            &*settings("redis://a").key_for_url(&url).unwrap(),
            "/dubbo/com.a.B$C/routers"
        );
    }

    #[test]
    fn the_database_comes_from_the_path_or_a_parameter() {
        assert_eq!(settings("redis://a/3").database, 3);
        assert_eq!(settings("redis://a?db.index=4").database, 4);
        assert_eq!(settings("redis://a/4?db.index=4").database, 4);
        assert_eq!(
            settings("redis://a/org.apache.dubbo.registry.RegistryService").database,
            0
        );
    }

    #[test]
    fn debug_output_hides_the_password() {
        for text in ["redis://ann:secret@a", "redis://a?username=ann&password=secret"] {
            let with = settings(text);
            let credentials = with.credentials.clone().unwrap();
            assert_eq!(
                (credentials.user.as_deref(), &*credentials.password),
                (Some("ann"), "secret")
            );
            let shown = format!("{with:?}");
            assert!(shown.contains("ann") && !shown.contains("secret"), "{shown}");
        }
        assert_eq!(settings("redis://a?password=secret").credentials.unwrap().user, None);
    }

    #[test]
    fn errors_name_the_invalid_parameter() {
        for (text, part) in [
            ("redis://a?session=soon", "`session`"),
            ("redis://a?session=0", "session=0"),
            ("redis://a?backup=b:none", "b:none"),
            ("redis://a?cluster=broadcast", "`cluster=broadcast`"),
            ("redis://a?db.index=first", "`first`"),
            ("redis://a/1?db.index=2", "database 1"),
            ("redis://a/shop", "`shop`"),
            ("redis://a?username=ann", "`ann`"),
            ("redis://a?redis-client=jedis", "`redis-client=jedis`"),
            ("redis://a?master.name=shop", "`redis-client=sentinel`"),
            (
                "redis://a?redis-client=sentinel&cluster=replicate",
                "`cluster=replicate`",
            ),
            ("redis://a/1?redis-client=cluster", "database 0"),
            ("redis://a?ssl-ca=ca.pem", "`ssl-enabled=true`"),
            ("redis://a?ssl-enabled=true&ssl-ca=/missing/ca.pem", "/missing/ca.pem"),
        ] {
            let error = read(text).unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{text}");
            assert!(error.to_string().contains(part), "{text}: {error}");
        }
    }

    #[test]
    fn dubbos_parameters_select_sentinel_and_cluster() {
        let sentinel = |name: &str| RedisTopology::Sentinel {
            master_name: name.into(),
        };
        for (parameters, topology) in [
            ("redis-client=sentinel", sentinel("Sentinel-master")),
            ("redis-client=sentinel&master.name=shop", sentinel("shop")),
            ("redis-client=cluster&backup=b,c", RedisTopology::Cluster),
        ] {
            assert_eq!(settings(&format!("redis://a?{parameters}")).topology, topology);
        }
        let report = |text: &str| RedisSettings::from_report_url(&ServiceUrl::parse(text).unwrap()).unwrap();
        assert_eq!(report("redis://a?cluster=true").topology, RedisTopology::Cluster);
        assert_eq!(report("redis://a?cluster=false&database=2").database, 2);
    }

    #[test]
    fn a_url_without_interface_or_known_category_is_rejected() {
        for text in ["dubbo://h:1", "dubbo://h:1/i?category=mine"] {
            let error = settings("redis://a")
                .key_for_url(&ServiceUrl::parse(text).unwrap())
                .unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{text}");
        }
    }
}
