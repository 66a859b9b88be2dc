//! Settings of a connection, read from the URL of a registry.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::header::HeaderValue;
use orana_api::client::basic_authorization;
use orana_core::registry::tree;
use orana_core::{NamespaceId, ServiceUrl, percent};
use orana_tls::TlsClientFiles;

use super::connection::RequestFailure;
use crate::backend::parameter_reader::ParameterReader;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls::parse_tls;
use crate::error::RegistryError;

/// The settings of one connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OranaSettings {
    /// The servers in their order, without duplicates.
    pub(crate) servers: Vec<ServerAddress>,
    /// The servers as `host:port,host:port`.
    pub(crate) address: Arc<str>,
    /// The parent of all interfaces: `/dubbo`.
    pub(crate) root: Arc<str>,
    pub(crate) namespace: NamespaceId,
    /// The name under which operators see the client.
    pub(super) application: Option<String>,
    /// The address by which canary releases select the client; `None` for that of its connection.
    pub(super) client_address: Option<IpAddr>,
    /// The period of the lease.
    pub(crate) session_timeout: Duration,
    /// The timeout of a request.
    pub(crate) request_timeout: Duration,
    /// The files for TLS; `None` for plain text.
    pub(super) tls: Option<TlsClientFiles>,
    /// User and password, or a token in place of the password. `Debug` does not show it.
    pub(super) authorization: Option<HeaderValue>,
}

impl OranaSettings {
    /// Parses the URL of a registry.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the invalid part.
    pub(crate) fn from_url(url: &ServiceUrl) -> Result<OranaSettings, RegistryError> {
        let parameters = ParameterReader::new(url, super::DESCRIPTION, url.parameter("backup").unwrap_or_default())?;
        let group = match parameters.text("group") {
            // The name that Nacos clients and the console have for the default.
            "DEFAULT_GROUP" => tree::DEFAULT_ROOT,
            group => group,
        };
        let group = group.trim_matches('/');
        if !group.split('/').all(tree::is_node_name) {
            return Err(parameters.invalid(format!("invalid `group={group}`: expected the name of a node")));
        }
        let (user, password) = crate::settings::credentials(url);
        let mut authorization = if password.is_empty() {
            None
        } else if user.is_empty() {
            HeaderValue::try_from(format!("Bearer {password}")).ok()
        } else {
            Some(basic_authorization(&user, &password))
        };
        authorization.iter_mut().for_each(|value| value.set_sensitive(true));
        let namespace = NamespaceId::parse(parameters.text("namespace"));
        let client_address = parameters.get("client-address").map(str::parse).transpose();
        Ok(OranaSettings {
            namespace: namespace.map_err(|error| parameters.invalid(format!("invalid `namespace`: {error}")))?,
            application: parameters.get("application").map(str::to_owned),
            client_address: client_address
                .map_err(|_| parameters.invalid("invalid `client-address`: expected an IP address"))?,
            authorization,
            root: format!("/{group}").into(),
            session_timeout: parameters.duration("session")?,
            request_timeout: parameters.duration("timeout")?,
            tls: parse_tls(&parameters)?,
            address: parameters.address,
            servers: parameters.servers,
        })
    }

    /// The parent of `config`, `mapping` and `metadata`. Outside `public`, all groups share them, as they do in Nacos.
    pub(crate) fn document_root(&self) -> &str {
        if self.namespace.is_public() {
            &self.root
        } else {
            tree::DEFAULT_ROOT
        }
    }

    /// The path and the query of the session's stream of events.
    pub(super) fn events_target(&self, lease: Option<&str>) -> String {
        let address = self.client_address.map(|address| address.to_string());
        let parameters = [
            ("namespace", (!self.namespace.is_public()).then_some(&*self.namespace)),
            ("application", self.application.as_deref()),
            ("address", address.as_deref()),
            ("lease", lease),
        ];
        let mut target = "/v1/events?deltas=true".to_owned();
        for (name, value) in parameters {
            target.extend(value.map(|value| format!("&{name}={}", percent::encode(value))));
        }
        target
    }

    /// `action` is `cannot …`.
    pub(super) fn request_error(&self, action: &str, subject: &str, failure: &RequestFailure) -> RegistryError {
        let message = format!("{action}: {}", failure.reason);
        RegistryError::new(failure.kind, Arc::clone(&self.address), message).with_path(subject)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_group_is_the_root_node() {
        let root = |text: &str| {
            let settings = OranaSettings::from_url(&ServiceUrl::parse(text).unwrap());
            settings.map(|settings| settings.root.to_string()).ok()
        };
        assert_eq!(root("orana://h").as_deref(), Some("/dubbo"));
        assert_eq!(root("orana://h?group=DEFAULT_GROUP").as_deref(), Some("/dubbo"));
        assert_eq!(root("orana://h?group=/a/b").as_deref(), Some("/a/b"));
        assert_eq!(root("orana://h?group=/"), None);
        assert_eq!(root("orana://h?group=a/.."), None);
    }
}
