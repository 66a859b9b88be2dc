//! The ports with HTTP. They answer from the first moment, so that probes can tell a slow start from a dead process.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use orana_access::Frontend;
use orana_member::StartProgress;
use orana_tls::TlsIdentity;
use tokio::sync::watch;

use crate::config::ServerConfig;
use crate::frontend::{api, eureka, nacos};
use crate::http::{HttpSite, NacosContextPath, PathPrefix, RequestGuard};

/// An open port.
pub(super) struct HttpPort {
    /// The front-end whose setting names the address.
    pub(super) frontend: Frontend,
    pub(super) address: SocketAddr,
    pub(super) site: Arc<HttpSite>,
}

impl HttpPort {
    pub(super) fn new(
        frontend: Frontend,
        address: SocketAddr,
        config: &ServerConfig,
        identity: Option<Arc<TlsIdentity>>,
        starting: watch::Receiver<StartProgress>,
        stopping: watch::Receiver<bool>,
    ) -> HttpPort {
        let protocols = match frontend {
            Frontend::Nacos => vec![&nacos::PROTOCOL],
            Frontend::Eureka => vec![&eureka::PROTOCOL],
            _ => vec![&nacos::PROTOCOL, &eureka::PROTOCOL, &api::PROTOCOL],
        };
        let prefix = match frontend {
            Frontend::Http => PathPrefix(config.http_prefix.as_str().into()),
            _ => PathPrefix::default(),
        };
        let site = Arc::new(HttpSite {
            protocols,
            guard: RequestGuard::new(address, config.host_names.clone(), identity),
            prefix,
            grpc: OnceLock::new(),
            nacos_context_path: NacosContextPath::new(&config.nacos_context_path)
                .filter(|_| frontend == Frontend::Nacos),
            routes: OnceLock::new(),
            starting,
            stopping,
        });
        HttpPort {
            frontend,
            address,
            site,
        }
    }

    pub(super) fn address_of(ports: &[HttpPort], frontend: Frontend) -> Option<SocketAddr> {
        let port = ports.iter().find(|port| port.frontend == frontend)?;
        Some(port.address)
    }
}
