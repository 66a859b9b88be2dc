//! Settings of a Nacos connection, read from the URL of a registry: servers, credentials, namespace and
//! group.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_core::ServiceUrl;
use orana_tls::{TlsClient, TlsClientFiles, TlsError};

use crate::backend::parameter_reader::ParameterReader;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls::parse_tls;
use crate::error::RegistryError;
use crate::settings::credentials;

/// The settings of one Nacos connection.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct NacosSettings {
    /// The servers in their order, without duplicates.
    pub(crate) servers: Vec<ServerAddress>,
    /// The servers as `host:port,host:port`, without credentials.
    pub(crate) address: Arc<str>,
    /// The namespace. Never empty.
    pub(crate) namespace: Arc<str>,
    /// The Nacos group of the services.
    pub(crate) group: Arc<str>,
    /// User and password.
    pub(crate) credentials: Option<(Box<str>, Box<str>)>,
    /// The timeout of a request.
    pub(crate) request_timeout: Duration,
    /// How often new services are looked up for subscribers of `*`.
    pub(crate) lookup_interval: Duration,
    /// Whether consumers are registered.
    pub(crate) register_consumers: bool,
    /// The name of the application in the server's lists.
    pub(super) application: Box<str>,
    /// The labels of a connection that describe the application, with the names of the Java client.
    pub(super) labels: Vec<(String, String)>,
    /// The source address of connections; the system chooses if it is absent.
    pub(super) local_address: Option<IpAddr>,
    /// The files for TLS, which gRPC and HTTP share; `None` for plain text.
    pub(super) tls: Option<TlsClientFiles>,
    context_path: Box<str>,
    grpc_offset: i32,
}

impl NacosSettings {
    /// Parses the URL of a registry.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the invalid part.
    pub(crate) fn from_url(url: &ServiceUrl) -> Result<NacosSettings, RegistryError> {
        let parameters = ParameterReader::new(url, super::DESCRIPTION, url.parameter("backup").unwrap_or_default())?;
        let grpc_offset = parameters.number("grpc-port-offset")?;
        let mut servers = parameters.servers.iter();
        if let Some(server) = servers.find(|server| grpc_port(server, grpc_offset).is_none()) {
            let message = format!("invalid gRPC port for `{server}` with offset {grpc_offset}");
            return Err(parameters.invalid(message));
        }
        let mut labels = vec![("AppName".to_owned(), parameters.text("app-name").to_owned())];
        for label in url.list("labels") {
            let invalid = || parameters.invalid(format!("invalid label `{label}`: expected KEY=VALUE"));
            let (key, value) = label.split_once('=').ok_or_else(invalid)?;
            labels.push((format!("app_{key}"), value.to_owned()));
        }
        let local_address = parameters.get("local-address").map(str::parse).transpose();
        let invalid = |_| parameters.invalid("invalid `local-address`: expected an IP address".to_owned());
        let local_address = local_address.map_err(invalid)?;
        let (user, password) = credentials(url);
        Ok(NacosSettings {
            namespace: parameters.text("namespace").into(),
            group: parameters.text("group").into(),
            credentials: (!user.is_empty()).then(|| (user.into(), password.into())),
            request_timeout: parameters.duration("timeout")?,
            lookup_interval: parameters.duration("lookup-interval")?,
            register_consumers: parameters.flag("register-consumer-url"),
            context_path: parameters.text("contextPath").trim_matches('/').into(),
            application: parameters.text("app-name").into(),
            labels,
            local_address,
            tls: parse_tls(&parameters)?,
            grpc_offset,
            address: parameters.address,
            servers: parameters.servers,
        })
    }

    /// The gRPC port of a server; 0 for an unknown server.
    pub(super) fn grpc_port(&self, server: &ServerAddress) -> u16 {
        grpc_port(server, self.grpc_offset).unwrap_or_default()
    }

    /// Reads the files for TLS, so that each new connection uses renewed certificates.
    pub(super) fn load_tls(&self) -> Result<Option<TlsClient>, TlsError> {
        self.tls.as_ref().map(TlsClient::load).transpose()
    }

    /// `SCHEME://HOST:PORT` of a port for HTTP or gRPC.
    pub(super) fn origin(&self, address: &ServerAddress) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{address}")
    }

    /// A path of the HTTP API: `/nacos/v1/…`.
    pub(super) fn http_path(&self, path: &str) -> String {
        match &*self.context_path {
            "" => format!("/{path}"),
            context => format!("/{context}/{path}"),
        }
    }

    /// The user name, for messages.
    pub(crate) fn user(&self) -> Option<&str> {
        self.credentials.as_ref().map(|(user, _)| &**user)
    }
}

fn grpc_port(server: &ServerAddress, offset: i32) -> Option<u16> {
    let port = i32::from(server.port).checked_add(offset)?;
    u16::try_from(port).ok().filter(|port| *port != 0)
}

/// Omits the password, because the result is logged.
impl fmt::Debug for NacosSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Settings")
            .field("address", &self.address)
            .field("namespace", &self.namespace)
            .field("group", &self.group)
            .field("user", &self.user())
            .field("request_timeout", &self.request_timeout)
            .field("lookup", &self.lookup_interval)
            .field("consumers", &self.register_consumers)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RegistryErrorKind;

    fn settings(text: &str) -> NacosSettings {
        NacosSettings::from_url(&ServiceUrl::parse(text).unwrap()).unwrap()
    }

    #[test]
    fn an_address_without_parameters_gives_the_defaults() {
        let plain = settings("nacos://10.0.0.1");
        assert_eq!(&*plain.address, "10.0.0.1:8848");
        assert_eq!((&*plain.namespace, &*plain.group), ("public", "DEFAULT_GROUP"));
        assert_eq!(plain.credentials, None);
        assert_eq!(plain.grpc_port(&plain.servers[0]), 9848);
        assert_eq!(plain.http_path("v1/auth/login"), "/nacos/v1/auth/login");
        assert!(plain.register_consumers);
    }

    #[test]
    fn parameters_replace_the_defaults() {
        let text = "nacos://ann:secret@a:1?backup=b:2,c&namespace=ns&group=G&contextPath=/x/&register-consumer-url=false\
                    &lookup-interval=100&grpc-port-offset=-1";
        let given = NacosSettings::from_url(&ServiceUrl::parse(&text.replace("a:1?", "a:10?")).unwrap()).unwrap();
        assert_eq!(&*given.address, "a:10,b:2,c:8848");
        assert_eq!((&*given.namespace, &*given.group), ("ns", "G"));
        assert_eq!(given.user(), Some("ann"));
        assert_eq!(given.http_path("v1"), "/x/v1");
        assert_eq!(
            (given.lookup_interval, given.register_consumers),
            (Duration::from_millis(100), false)
        );
        assert_eq!(given.grpc_port(&given.servers[0]), 9);
        assert!(!format!("{given:?}").contains("secret"));
        let parameters = settings("nacos://a?username=ann&password=secret");
        assert_eq!(parameters.credentials, given.credentials);
    }

    #[test]
    fn labels_have_the_names_of_the_java_client() {
        let labels = settings("nacos://a?app-name=shop&labels=zone=canary").labels;
        let labels: Vec<_> = labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        assert_eq!(labels, ["AppName=shop", "app_zone=canary"]);
    }

    #[test]
    fn an_invalid_parameter_is_named_in_the_error() {
        for (text, part) in [
            ("nacos://a?timeout=soon", "value `soon` of parameter `timeout`"),
            ("nacos://a?lookup-interval=0", "lookup-interval=0"),
            ("nacos://a?backup=b:none", "b:none"),
            ("nacos://a:65000", "a:65000"),
            ("nacos://a?grpc-port-offset=-8848", "gRPC"),
            ("nacos://a?labels=zone=a,canary", "`canary`"),
            ("nacos://a?local-address=eth0", "`local-address`"),
            ("nacos://a?ssl-ca=ca.pem", "`ssl-enabled=true`"),
            ("nacos:///x", "``"),
        ] {
            let error = NacosSettings::from_url(&ServiceUrl::parse(text).unwrap()).unwrap_err();
            assert_eq!(error.kind(), RegistryErrorKind::Invalid, "{text}");
            assert!(error.to_string().contains(part), "{text}: {error}");
        }
    }
}
