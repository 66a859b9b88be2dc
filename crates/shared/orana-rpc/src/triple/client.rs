//! The client of the protocol `tri://`: one [`Invoker`] per provider URL. The services of an address share a
//! connection.

use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::AHashMap;
use orana_core::{BoxFuture, Connector, Invoker, RpcError, RpcErrorCode, ServiceUrl};
use parking_lot::Mutex;

use super::channel::{self, TripleChannel};
use super::compression::MessageEncoding;
use super::invoker::TripleInvoker;
use crate::dubbo::ClientOptions;
use crate::method_cache::MethodCache;
use crate::provider_tls::{ProviderTls, SSL_ENABLED, check_plain_text};

/// The port for provider URLs without a port.
pub(super) const DEFAULT_PORT: u16 = 50051;

/// Creates invokers for `tri://` providers and gRPC servers (the client side of
/// `org.apache.dubbo.rpc.protocol.tri.TripleProtocol`).
///
/// Supported URL parameters: `timeout`, also per method, `lazy`, `connect.timeout`, `heartbeat`, `payload`,
/// `compressor`, `token`, `group`, `version`, `ssl-enabled`.
#[derive(Debug, Default)]
pub struct TripleConnector {
    options: ClientOptions,
    tls: Option<ProviderTls>,
    /// The open connections. An entry is dropped with the last invoker that uses it.
    channels: Mutex<AHashMap<Arc<str>, Weak<TripleChannel>>>,
}

impl TripleConnector {
    /// Creates a connector.
    pub fn new(options: ClientOptions) -> TripleConnector {
        TripleConnector {
            options,
            tls: None,
            channels: Mutex::default(),
        }
    }

    /// Encrypts all connections.
    #[must_use]
    pub fn with_tls(mut self, tls: ProviderTls) -> TripleConnector {
        self.tls = Some(ProviderTls {
            client: tls.client.with_http2(),
            ..tls
        });
        self
    }

    fn channel(&self, address: &Arc<str>, url: &ServiceUrl) -> Arc<TripleChannel> {
        let mut channels = self.channels.lock();
        channels.retain(|_, channel| channel.strong_count() > 0);
        if let Some(channel) = channels.get(address).and_then(Weak::upgrade) {
            return channel;
        }
        let options = ClientOptions {
            connect_timeout: url.millis_or("connect.timeout", self.options.connect_timeout),
            heartbeat_interval: match url.millis_or("heartbeat", self.options.heartbeat_interval) {
                // As in Java, 0 disables the heartbeat. One day is practically never.
                Duration::ZERO => Duration::from_secs(86_400),
                heartbeat => heartbeat,
            },
            ..self.options.clone()
        };
        let channel = Arc::new(channel::start(
            Arc::clone(address),
            url.flag_or("lazy", false),
            options,
            self.tls.clone(),
        ));
        channels.insert(Arc::clone(address), Arc::downgrade(&channel));
        channel
    }

    fn invoker(&self, url: &ServiceUrl) -> Result<Arc<TripleInvoker>, RpcError> {
        let invalid = |message: String| {
            let service = url.interface().unwrap_or_default();
            RpcError::new(RpcErrorCode::Validation, message).with_subject(service)
        };
        let host = url.host().filter(|host| !host.is_empty());
        let host = host.ok_or_else(|| invalid("the url of the provider has no host".to_owned()))?;
        let port = url.port().unwrap_or(DEFAULT_PORT);
        let address: Arc<str> = match host.contains(':') && !host.starts_with('[') {
            true => format!("[{host}]:{port}").into(),
            false => format!("{host}:{port}").into(),
        };
        // The parameter also selects the scheme of the requests.
        let request_url = match self.tls {
            Some(_) => url.edit().set(SSL_ENABLED, true).build(),
            None => {
                let service = url.interface().unwrap_or_default();
                check_plain_text(url).map_err(|error| error.with_subject(service).with_address(&address))?;
                url.clone()
            }
        };
        let compressor = url.parameter("compressor").unwrap_or_default();
        let compression = MessageEncoding::from_name(compressor)
            .ok_or_else(|| invalid(format!("compressor `{compressor}` is not supported; use `gzip`")))?;
        Ok(Arc::new(TripleInvoker {
            channel: self.channel(&address, url),
            address,
            url: url.clone(),
            methods: MethodCache::new(&request_url),
            compression,
            max_payload: url.number_or("payload", self.options.max_payload),
            // A provider that reads nothing for this time does not answer pings either, or ignores the
            // request.
            max_wait: self.options.heartbeat_interval * 3,
        }))
    }
}

impl Connector for TripleConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move {
            let invoker = self.invoker(url)?;
            if !url.flag_or("lazy", false) {
                let connected = invoker.channel.connect().await;
                connected.map_err(|error| invoker.complete(error, None))?;
            }
            Ok(invoker as Arc<dyn Invoker>)
        })
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        let invoker = self.invoker(url).ok()?;
        invoker.is_available().then_some(invoker as Arc<dyn Invoker>)
    }

    fn supports(&self, protocol: &str) -> bool {
        matches!(protocol, "tri" | "grpc")
    }
}
