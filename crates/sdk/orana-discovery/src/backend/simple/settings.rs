//! Settings of the `dubbo://` registry, parsed from its URL.

use std::sync::Arc;
use std::time::Duration;

use orana_core::ServiceUrl;
use orana_tls::TlsClientFiles;
use orana_wire::dubbo::JavaPackage;

use crate::backend::parameter_reader::ParameterReader;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls::parse_tls;
use crate::error::RegistryError;

/// Settings of one registry. They do not change while the backend runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SimpleSettings {
    /// The registry's addresses without duplicates, in configured order.
    pub(super) servers: Vec<ServerAddress>,
    /// The same addresses for log messages and errors: `host:port,host:port`.
    pub(super) address: Arc<str>,
    /// The Java package of the registry's interfaces. `None`: detect it on connect.
    pub(super) java_package: Option<JavaPackage>,
    /// The longest delay between two connection attempts.
    pub(super) max_retry_delay: Duration,
    pub(super) request_timeout: Duration,
    /// The files for TLS; `None` for plain text.
    pub(super) tls: Option<TlsClientFiles>,
    connect_timeout: Duration,
    heartbeat_interval: Duration,
    max_callbacks: usize,
    max_payload: usize,
    token: Option<RedactedToken>,
}

/// A secret that `Debug` does not print.
#[derive(Clone, PartialEq, Eq)]
struct RedactedToken(Box<str>);

impl SimpleSettings {
    /// Parses the URL of a registry.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the name of the invalid parameter.
    pub(super) fn from_url(url: &ServiceUrl) -> Result<SimpleSettings, RegistryError> {
        let parameters = ParameterReader::new(
            url,
            super::ENTRY.description,
            url.parameter("backup").unwrap_or_default(),
        )?;
        let package = match parameters.get("package") {
            None => None,
            Some("apache") => Some(JavaPackage::Apache),
            Some("alibaba") => Some(JavaPackage::Alibaba),
            Some(other) => {
                let what = format!("unknown `package={other}`; supported: `apache`, `alibaba`");
                return Err(parameters.invalid(what));
            }
        };
        Ok(SimpleSettings {
            java_package: package,
            max_retry_delay: parameters.duration("reconnect.period")?,
            request_timeout: parameters.duration("timeout")?,
            tls: parse_tls(&parameters)?,
            connect_timeout: parameters.duration("connect.timeout")?,
            heartbeat_interval: parameters.duration("heartbeat")?,
            max_callbacks: parameters.positive("callbacks")?,
            max_payload: parameters.positive("payload")?,
            token: parameters.get("token").map(|token| RedactedToken(token.into())),
            address: parameters.address,
            servers: parameters.servers,
        })
    }

    /// The URL of the `RegistryService` at one address.
    pub(super) fn service_url(&self, server: &ServerAddress, package: JavaPackage) -> ServiceUrl {
        let interface = package.registry_service();
        let url = ServiceUrl::builder("dubbo", &server.host)
            .port(server.port)
            .path(interface)
            .set("interface", interface)
            .set("timeout", self.request_timeout.as_millis())
            .set("connect.timeout", self.connect_timeout.as_millis())
            .set("heartbeat", self.heartbeat_interval.as_millis())
            .set("callbacks", self.max_callbacks)
            .set("payload", self.max_payload)
            .set("subscribe.1.callback", true)
            .set("unsubscribe.1.callback", false);
        match &self.token {
            Some(RedactedToken(token)) => url.set("token", token).build(),
            None => url.build(),
        }
    }
}

impl std::fmt::Debug for RedactedToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("…")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RegistryErrorKind;

    fn settings(text: &str) -> Result<SimpleSettings, RegistryError> {
        SimpleSettings::from_url(&ServiceUrl::parse(text).unwrap())
    }

    #[test]
    fn an_address_without_parameters_uses_dubbos_defaults() {
        let plain = settings("dubbo://10.0.0.1?backup=b,c:9091").unwrap();
        assert_eq!(&*plain.address, "10.0.0.1:9090,b:9090,c:9091");
        assert_eq!(
            (plain.java_package, plain.max_retry_delay),
            (None, Duration::from_secs(3))
        );
        let service = plain.service_url(&plain.servers[2], JavaPackage::Alibaba);
        assert_eq!(service.interface(), Some("com.alibaba.dubbo.registry.RegistryService"));
        for (key, value) in [
            ("timeout", "10000"),
            ("callbacks", "10000"),
            ("connect.timeout", "10000"),
        ] {
            assert_eq!(service.parameter(key), Some(value), "{key}");
        }
    }

    #[test]
    fn errors_name_the_invalid_parameter_and_debug_hides_the_token() {
        for (text, part) in [
            ("dubbo://a?timeout=0", "`timeout=0`"),
            ("dubbo://a?callbacks=many", "callbacks"),
            ("dubbo://a?reconnect.period=soon", "reconnect.period"),
            ("dubbo://a?package=javax", "package=javax"),
            ("dubbo://a?backup=b:none", "b:none"),
        ] {
            let error = settings(text).unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{text}");
            assert!(error.to_string().contains(part), "{text}: {error}");
        }
        let secret = settings("dubbo://a?token=s3cret").unwrap();
        assert!(!format!("{secret:?}").contains("s3cret"));
        let service = secret.service_url(&secret.servers[0], JavaPackage::Apache);
        assert_eq!(service.parameter("token"), Some("s3cret"));
    }
}
