//! Connects to each provider with the protocol in its URL.

use std::sync::Arc;

use orana_core::{BoxFuture, Connector, Invoker, RpcError, ServiceUrl};

use crate::dubbo::DubboConnector;
use crate::provider_tls::ProviderTls;
use crate::triple::TripleConnector;

/// The connector for `dubbo://` and `tri://`.
#[derive(Default)]
pub struct ProtocolConnector {
    dubbo: DubboConnector,
    triple: TripleConnector,
}

impl ProtocolConnector {
    /// A connector that encrypts all connections of both protocols.
    pub fn with_tls(tls: ProviderTls) -> ProtocolConnector {
        ProtocolConnector {
            dubbo: DubboConnector::default().with_tls(tls.clone()),
            triple: TripleConnector::default().with_tls(tls),
        }
    }

    fn select(&self, protocol: Option<&str>) -> &dyn Connector {
        match protocol.is_some_and(|protocol| self.triple.supports(protocol)) {
            true => &self.triple,
            false => &self.dubbo,
        }
    }
}

impl Connector for ProtocolConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        self.select(url.protocol()).connect(url)
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        self.select(url.protocol()).connect_if_open(url)
    }

    fn supports(&self, protocol: &str) -> bool {
        self.select(Some(protocol)).supports(protocol)
    }
}
