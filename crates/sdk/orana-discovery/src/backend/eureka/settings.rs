//! Settings of the `eureka://` registry, parsed from its URL.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use orana_api::client::basic_authorization;
use orana_core::ServiceUrl;
use orana_tls::TlsClientFiles;

use crate::backend::parameter_reader::ParameterReader;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls::parse_tls;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::settings::credentials;

/// Refresh interval of the cache from which a server replies. Its responses may be this old.
const SERVER_CACHE_INTERVAL: Duration = Duration::from_secs(30);

/// Application name of services without one, as in Spring Cloud.
const UNKNOWN_APPLICATION: &str = "unknown";

/// Settings of one Eureka registry. They do not change while the backend runs.
#[derive(Clone)]
pub(super) struct EurekaSettings {
    /// The servers in the order in which they are tried: those of the own zone first.
    pub(super) servers: Vec<ServerAddress>,
    /// The servers for log messages and errors, without credentials.
    pub(super) address: Arc<str>,
    /// The path before `/apps`: empty, or with a leading and without a trailing slash.
    pub(super) context_path: String,
    /// The value of the `Authorization` header.
    pub(super) authorization: Option<HeaderValue>,
    /// The files for TLS; `None` for plain text.
    pub(super) tls: Option<TlsClientFiles>,
    /// The application name for all services. `None`: each service has its own.
    application: Option<String>,
    /// The zone of the registered instances.
    pub(super) zone: Option<String>,
    /// Interval of lease renewals.
    pub(super) renewal_interval: Duration,
    /// The lease time that is sent to the server.
    pub(super) lease_duration: Duration,
    /// Interval between two reads of the registry.
    pub(super) fetch_interval: Duration,
    /// Timeout of one request to one server.
    pub(super) server_timeout: Duration,
    /// Maximum size of a response in bytes.
    pub(super) max_response_bytes: usize,
}

impl EurekaSettings {
    /// Parses the URL of a registry.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the name of the invalid parameter.
    pub(super) fn from_url(url: &ServiceUrl) -> Result<EurekaSettings, RegistryError> {
        let backup = url.parameter("backup").unwrap_or_default();
        let parameters = ParameterReader::new(url, super::ENTRY.description, backup)?;
        let invalid = |message: String| parameters.invalid(message);
        // An ignored `ssl=true` would send the password in plain text.
        if url.flag_or("ssl", false) {
            return Err(parameters.invalid("unknown parameter `ssl`; use `ssl-enabled=true`"));
        }
        let (own_zone, zones) = (parameters.get("zone"), parameters.get("availability-zones"));
        let servers = order_by_zone(parameters.servers.clone(), own_zone, zones).map_err(invalid)?;
        let (user, password) = credentials(url);
        let has_credentials = !user.is_empty() || !password.is_empty();
        Ok(EurekaSettings {
            servers,
            context_path: parse_context_path(url).map_err(invalid)?,
            authorization: has_credentials.then(|| basic_authorization(&user, &password)),
            tls: parse_tls(&parameters)?,
            application: parameters.get("application").map(str::to_owned),
            zone: own_zone.map(str::to_owned),
            renewal_interval: parameters.duration("lease-renewal-interval")?,
            lease_duration: parameters.duration("lease-expiration-duration")?,
            fetch_interval: parameters.duration("registry-fetch-interval")?,
            // Half of the timeout, so that a second server can be tried if the first one does not respond.
            server_timeout: parameters.duration("timeout")? / 2,
            max_response_bytes: parameters.number("fetch-limit")?,
            address: parameters.address,
        })
    }

    /// How long it takes until all live instances are listed again after the server has lost its data:
    /// they register again at their next renewal, then the server refreshes its cache, then this client
    /// reads the registry.
    pub(super) fn recovery_time(&self) -> Duration {
        self.renewal_interval + SERVER_CACHE_INTERVAL + self.fetch_interval
    }

    /// The application name of a service.
    pub(super) fn application_for<'a>(&'a self, url: &'a ServiceUrl) -> &'a str {
        let own = url.parameter("application").filter(|name| !name.is_empty());
        self.application.as_deref().or(own).unwrap_or(UNKNOWN_APPLICATION)
    }

    /// Creates an error with the address of this registry.
    pub(super) fn error(&self, kind: RegistryErrorKind, what: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(kind, Arc::clone(&self.address), what)
    }
}

/// Rounds up to whole seconds, the unit of Eureka; at least one.
pub(super) fn whole_seconds(time: Duration) -> u64 {
    time.as_millis().div_ceil(1000).try_into().unwrap_or(u64::MAX)
}

/// Moves the servers of the own zone to the front and keeps the order otherwise. `zones` has one entry
/// for each server.
fn order_by_zone(
    servers: Vec<ServerAddress>,
    own: Option<&str>,
    zones: Option<&str>,
) -> Result<Vec<ServerAddress>, String> {
    let Some(zones) = zones else { return Ok(servers) };
    let zones: Vec<_> = zones.split(',').map(str::trim).collect();
    if zones.len() != servers.len() {
        return Err(format!(
            "`availability-zones` has {} zones for {} servers; list one zone for each server, in the same order",
            zones.len(),
            servers.len()
        ));
    }
    let Some(own) = own else { return Ok(servers) };
    let (near, far): (Vec<_>, Vec<_>) = servers.into_iter().zip(zones).partition(|(_, zone)| *zone == own);
    Ok(near.into_iter().chain(far).map(|(server, _)| server).collect())
}

fn parse_context_path(url: &ServiceUrl) -> Result<String, String> {
    // Dubbo writes the name of its registry interface into the path.
    let path = url.path().filter(|path| !path.contains("RegistryService"));
    let text = path.or_else(|| url.parameter("context-path")).unwrap_or("eureka");
    let plain = |c: char| c.is_ascii_alphanumeric() || "-._~/".contains(c);
    if !text.chars().all(plain) {
        return Err(format!("`{text}` is not a valid path of a Eureka server"));
    }
    let names = text.split('/').filter(|name| !name.is_empty());
    Ok(names.map(|name| format!("/{name}")).collect())
}

/// Omits the credentials, because the settings are logged.
impl fmt::Debug for EurekaSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings")
            .field("address", &self.address)
            .field("context", &self.context_path)
            .field("zone", &self.zone)
            .field("fetch", &self.fetch_interval)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<EurekaSettings, RegistryError> {
        EurekaSettings::from_url(&ServiceUrl::parse(text).unwrap())
    }

    fn order(text: &str) -> String {
        crate::backend::server_address::join_servers(&read(text).unwrap().servers)
    }

    #[test]
    fn an_address_without_parameters_uses_spring_clouds_defaults() {
        let plain = read("eureka://10.0.0.1").unwrap();
        assert_eq!((&*plain.address, &*plain.context_path), ("10.0.0.1:8761", "/eureka"));
        assert_eq!(
            (plain.renewal_interval, plain.lease_duration, plain.fetch_interval),
            (
                Duration::from_secs(30),
                Duration::from_secs(90),
                Duration::from_secs(30)
            )
        );
        assert_eq!(plain.recovery_time(), Duration::from_secs(90));
        assert_eq!(
            (plain.max_response_bytes, plain.server_timeout),
            (64 << 20, Duration::from_secs(5))
        );
        assert_eq!(plain.authorization, None);
    }

    #[test]
    fn the_context_path_comes_from_the_path_or_a_parameter() {
        let context = |text| read(text).unwrap().context_path;
        assert_eq!(context("eureka://a/eureka/v2/"), "/eureka/v2");
        assert_eq!(context("eureka://a?context-path=/"), "");
        assert_eq!(context("eureka://a?context-path=my/registry"), "/my/registry");
        assert_eq!(
            context("eureka://a/org.apache.dubbo.registry.RegistryService"),
            "/eureka"
        );
    }

    #[test]
    fn servers_of_the_own_zone_come_first() {
        let zones = "backup=b,c,d&availability-zones=east,west,east,west";
        assert_eq!(order(&format!("eureka://a?{zones}")), "a:8761,b:8761,c:8761,d:8761");
        assert_eq!(
            order(&format!("eureka://a?{zones}&zone=west")),
            "b:8761,d:8761,a:8761,c:8761"
        );
        assert_eq!(order("eureka://a?backup=b&zone=west"), "a:8761,b:8761");
    }

    #[test]
    fn debug_output_hides_the_credentials() {
        for text in ["eureka://ann:secret@a", "eureka://a?username=ann&password=secret"] {
            let with = read(text).unwrap();
            assert_eq!(with.authorization.as_ref().unwrap(), "Basic YW5uOnNlY3JldA==");
            let shown = format!("{with:?}");
            assert!(!shown.contains("secret") && !shown.contains("YW5u"), "{shown}");
        }
    }

    #[test]
    fn the_application_name_comes_from_the_registry_or_the_service() {
        let service = ServiceUrl::parse("dubbo://h:1/i?application=shop").unwrap();
        assert_eq!(read("eureka://a").unwrap().application_for(&service), "shop");
        assert_eq!(
            read("eureka://a?application=mall").unwrap().application_for(&service),
            "mall"
        );
        let nameless = ServiceUrl::parse("dubbo://h:1/i").unwrap();
        assert_eq!(read("eureka://a").unwrap().application_for(&nameless), "unknown");
    }

    #[test]
    fn errors_name_the_invalid_parameter() {
        use RegistryErrorKind::Invalid;
        for (text, kind, part) in [
            (
                "eureka://a?registry-fetch-interval=soon",
                Invalid,
                "`registry-fetch-interval`",
            ),
            (
                "eureka://a?lease-renewal-interval=0",
                Invalid,
                "lease-renewal-interval=0",
            ),
            ("eureka://a?fetch-limit=much", Invalid, "fetch-limit"),
            (
                "eureka://a?backup=b&availability-zones=x",
                Invalid,
                "1 zones for 2 servers",
            ),
            ("eureka://a?context-path=a?b", Invalid, "a?b"),
            ("eureka://a?ssl=true", Invalid, "`ssl-enabled=true`"),
            ("eureka://a?ssl-ca=ca.pem", Invalid, "`ssl-enabled=true`"),
            ("eureka://a?backup=https://b", Invalid, "https://b"),
            ("eureka://a?backup=b:none", Invalid, "b:none"),
        ] {
            let error = read(text).unwrap_err();
            assert_eq!(error.kind(), kind, "{text}");
            assert!(error.to_string().contains(part), "{text}: {error}");
        }
    }

    #[test]
    fn durations_are_rounded_up_to_whole_seconds() {
        assert_eq!(whole_seconds(Duration::from_millis(1)), 1);
        assert_eq!(whole_seconds(Duration::from_millis(2500)), 3);
    }
}
