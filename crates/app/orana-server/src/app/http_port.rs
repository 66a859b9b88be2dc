//! The ports with HTTP. Except for the Nacos port, they respond from the start, so that probes can tell a slow start
//! from a dead process.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use orana_access::ProtocolKind;
use orana_member::StartProgress;
use orana_tls::TlsIdentity;
use orana_transport::admission::is_loopback;
use orana_transport::http::{HttpSite, NacosContextPath, PathPrefix, RequestGuard};
use tokio::sync::watch;

use crate::config::{ServerConfig, TlsMode};

/// An open port.
pub(super) struct HttpPort {
    /// The protocol adapter whose setting names the address.
    pub(super) protocol: ProtocolKind,
    pub(super) address: SocketAddr,
    /// Whether the port serves the console and the HTTP API, along with the Nacos and Eureka paths.
    pub(super) has_console: bool,
    requires_tls: bool,
    pub(super) site: Arc<HttpSite>,
}

impl HttpPort {
    pub(super) fn new(
        protocol_kind: ProtocolKind,
        address: SocketAddr,
        config: &ServerConfig,
        identity: Option<Arc<TlsIdentity>>,
        starting: watch::Receiver<StartProgress>,
        stopping: watch::Receiver<bool>,
    ) -> HttpPort {
        let has_console = match protocol_kind {
            ProtocolKind::Nacos => config.dev || config.console_on_nacos_port,
            other => other == ProtocolKind::Http,
        };
        let protocols = match protocol_kind {
            ProtocolKind::Nacos if !has_console => vec![&orana_protocol_nacos::PROTOCOL],
            ProtocolKind::Eureka => vec![&orana_protocol_eureka::PROTOCOL],
            _ => vec![
                &orana_protocol_nacos::PROTOCOL,
                &orana_protocol_eureka::PROTOCOL,
                &super::http_api::PROTOCOL,
            ],
        };
        let prefix = match protocol_kind {
            ProtocolKind::Http => PathPrefix(config.http_prefix.as_str().into()),
            _ => PathPrefix::default(),
        };
        let anonymous = config.anonymous_policy();
        let is_open = is_loopback(address)
            || protocols
                .iter()
                .any(|protocol| anonymous.role(protocol.kind, false).is_some());
        let site = Arc::new(HttpSite {
            protocols,
            guard: RequestGuard::new(is_open, config.host_names.clone(), identity, orana_console::is_page),
            prefix,
            grpc: OnceLock::new(),
            nacos_context_path: NacosContextPath::new(&config.nacos_context_path)
                .filter(|_| protocol_kind == ProtocolKind::Nacos),
            routes: OnceLock::new(),
            starting,
            stopping,
        });
        HttpPort {
            protocol: protocol_kind,
            address,
            has_console,
            requires_tls: config.http_tls == TlsMode::Required,
            site,
        }
    }

    /// The URL that opens the console from the server's own host; `None` if this port does not serve it.
    pub(super) fn console_url(&self) -> Option<String> {
        let scheme = if self.requires_tls { "https" } else { "http" };
        let authority = if self.address.ip().is_unspecified() {
            format!("localhost:{}", self.address.port())
        } else {
            self.address.to_string()
        };
        let path = if self.protocol == ProtocolKind::Nacos {
            "/nacos"
        } else {
            "/"
        };
        self.has_console.then(|| format!("{scheme}://{authority}{path}"))
    }

    pub(super) fn address_of(ports: &[HttpPort], protocol: ProtocolKind) -> Option<SocketAddr> {
        let port = ports.iter().find(|port| port.protocol == protocol)?;
        Some(port.address)
    }
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderMap, HeaderValue, header};

    use super::*;
    use crate::config::ConfigSources;

    #[test]
    fn dns_rebinding_is_rejected_on_every_port_that_serves_anonymous_clients() {
        let rebound = HeaderMap::from_iter([
            (header::HOST, HeaderValue::from_static("evil.example.com")),
            (header::USER_AGENT, HeaderValue::from_static("Mozilla/5.0")),
        ]);
        let all = [ProtocolKind::Http, ProtocolKind::Nacos, ProtocolKind::Eureka];
        let cases: [(&str, &str, &str, &[ProtocolKind]); 7] = [
            ("127.0.0.1:1", "anonymous", "loopback", &all),
            ("[::1]:1", "anonymous", "loopback", &all),
            ("[::ffff:127.0.0.1]:1", "anonymous", "loopback", &all),
            ("0.0.0.0:1", "dev", "true", &all),
            (
                "0.0.0.0:1",
                "anonymous",
                "nacos",
                &[ProtocolKind::Http, ProtocolKind::Nacos],
            ),
            (
                "10.0.0.5:1",
                "anonymous",
                "eureka",
                &[ProtocolKind::Http, ProtocolKind::Eureka],
            ),
            ("0.0.0.0:1", "anonymous", "loopback", &[]),
        ];
        for (address, key, value, protected) in cases {
            let sources = ConfigSources {
                flags: vec![(key.to_owned(), value.to_owned())],
                ..ConfigSources::default()
            };
            let config = ServerConfig::load(&sources).unwrap().config;
            for protocol in all {
                let (_, starting) = watch::channel(StartProgress::default());
                let (_, stopping) = watch::channel(false);
                let port = HttpPort::new(protocol, address.parse().unwrap(), &config, None, starting, stopping);
                let is_rejected = port.site.guard.check(&rebound).is_err();
                assert_eq!(
                    is_rejected,
                    protected.contains(&protocol),
                    "{protocol:?} at {address}, {key}={value}"
                );
            }
        }
    }
}
