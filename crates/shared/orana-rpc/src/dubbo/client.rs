//! The client of the protocol `dubbo://`: one [`Invoker`] per provider URL. The services of an address share
//! connections.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::AHashMap;
use orana_core::{
    BoxFuture, ConnectionState, Connector, Invocation, Invoker, MethodKind, RpcError, RpcErrorCode, RpcReply,
    ServiceKey, ServiceUrl, ValueEncoding,
};
use orana_wire::dubbo::frame::DEFAULT_MAX_BODY_BYTES;
use parking_lot::Mutex;
use tokio::time::timeout_at;

use super::dubbo_connection::DubboConnection;
use super::exchange::{TimeBudget, call_provider};
use super::prepared_method::PreparedMethod;
use super::provider_connection::{ProviderConnection, network_error};
use super::reconnect::{self, ConnectionOptions, ReconnectingConnection};
use crate::method_cache::MethodCache;
use crate::provider_tls::{ProviderTls, check_plain_text};

/// The port for provider URLs without a port.
const DEFAULT_PORT: u16 = 20880;

/// Maximum number of connections to one address. A higher value in a URL is reduced to this limit.
const MAX_CONNECTIONS: usize = 64;

/// Defaults for all providers. Parameters of a provider URL take precedence.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ClientOptions {
    /// Maximum number of calls that wait for a response on one connection. Further calls fail with
    /// [`LimitExceeded`](RpcErrorCode::LimitExceeded).
    pub max_pending_requests: usize,
    /// Maximum number of unsent bytes on one connection. Beyond it, calls fail with
    /// [`LimitExceeded`](RpcErrorCode::LimitExceeded).
    pub max_queued_bytes: usize,
    /// Timeout of a connection attempt (URL parameter `connect.timeout`).
    pub connect_timeout: Duration,
    /// Idle time after which the client sends a heartbeat (URL parameter `heartbeat`).
    pub heartbeat_interval: Duration,
    /// Number of connections that the services of one address share (URL parameter `shareconnections`).
    pub shared_connections: usize,
    /// Maximum size of a request or response in bytes (URL parameter `payload`).
    pub max_payload: usize,
    /// Number of consecutive timeouts after which the connection counts as lost although the provider answers
    /// heartbeats. After the reconnect, a single call tests whether the provider responds.
    pub max_unanswered: u32,
    /// Minimum age of the oldest of these calls.
    pub min_unanswered_time: Duration,
}

/// Creates invokers for `dubbo://` providers (the client side of
/// `org.apache.dubbo.rpc.protocol.dubbo.DubboProtocol`).
///
/// Supported URL parameters: `timeout` and `return`, also per method, `connections`, `shareconnections`,
/// `lazy`, `connect.timeout`, `heartbeat`, `heartbeat.timeout`, `reconnect`, `payload`, `token`, `group`,
/// `version`, `enable-timeout-countdown`, `callbacks`, `ssl-enabled`.
///
/// Pass a callback argument in [`Invocation::callbacks`] and encode the argument itself as null. Callbacks of
/// one connection run one at a time on the connection task, in the order of their arrival. A slow callback
/// delays the next ones.
#[derive(Debug, Default)]
pub struct DubboConnector {
    options: ClientOptions,
    tls: Option<ProviderTls>,
    /// The open connections. An entry is dropped with the last invoker that uses it.
    connections: Mutex<AHashMap<ConnectionKey, Weak<[ReconnectingConnection]>>>,
}

/// Identifies a set of connections. Provider URLs with equal keys share connections, so a URL change that
/// keeps the key also keeps the connections.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ConnectionKey {
    options: ConnectionOptions,
    count: usize,
    /// The service with exclusive connections. `None` if all services of the address share them.
    owner: Option<ServiceKey>,
}

/// One service at one provider (`DubboInvoker`).
struct DubboInvoker {
    address: Arc<str>,
    connections: Arc<[ReconnectingConnection]>,
    next: AtomicUsize,
    methods: MethodCache<PreparedMethod>,
    /// Maximum number of callbacks of one interface that the provider may hold per connection.
    max_callbacks: usize,
}

impl Default for ClientOptions {
    fn default() -> ClientOptions {
        ClientOptions {
            max_pending_requests: 65_536,
            max_queued_bytes: 64 << 20,
            connect_timeout: Duration::from_secs(3),
            heartbeat_interval: Duration::from_secs(60),
            shared_connections: 1,
            max_payload: DEFAULT_MAX_BODY_BYTES,
            max_unanswered: 10,
            min_unanswered_time: Duration::from_secs(5),
        }
    }
}

impl DubboConnector {
    /// Creates a connector.
    pub fn new(options: ClientOptions) -> DubboConnector {
        DubboConnector {
            options,
            tls: None,
            connections: Mutex::default(),
        }
    }

    /// Encrypts all connections.
    #[must_use]
    pub fn with_tls(mut self, tls: ProviderTls) -> DubboConnector {
        self.tls = Some(tls);
        self
    }

    /// Opens an exclusive connection that does not reconnect.
    pub async fn open(&self, url: &ServiceUrl) -> Result<DubboConnection, RpcError> {
        let options = self.connection_options(url)?;
        let address = Arc::clone(&options.address);
        let opened = DubboConnection::open(url, options, self.tls.as_ref()).await;
        opened.map_err(|error| error.with_subject(subject(url)).with_address(&address))
    }

    /// Derives the connection options from a provider URL.
    fn connection_options(&self, url: &ServiceUrl) -> Result<ConnectionOptions, RpcError> {
        let wrong = |message: String| RpcError::new(RpcErrorCode::Unknown, message).with_subject(subject(url));
        let millis = |key, default: Duration| {
            let value = url.try_millis(key).map_err(|error| wrong(error.to_string()))?;
            Ok::<_, RpcError>(value.unwrap_or(default))
        };
        let host = url.host().filter(|host| !host.is_empty());
        let host = host.ok_or_else(|| wrong("the url of the provider has no host".to_owned()))?;
        let port = url.port().unwrap_or(DEFAULT_PORT);
        let bare_ipv6 = host.contains(':') && !host.starts_with('[');
        let address = match bare_ipv6 {
            true => format!("[{host}]:{port}"),
            false => format!("{host}:{port}"),
        };
        if self.tls.is_none() {
            check_plain_text(url).map_err(|error| error.with_subject(subject(url)).with_address(&address))?;
        }
        let heartbeat = match millis("heartbeat", self.options.heartbeat_interval)? {
            // As in Java, 0 disables the heartbeat. One day is practically never.
            Duration::ZERO => Duration::from_secs(86_400),
            heartbeat => heartbeat,
        };
        let silence = millis("heartbeat.timeout", heartbeat * 3)?;
        if silence < heartbeat * 2 {
            let message = "the parameter `heartbeat.timeout` must be at least twice the heartbeat interval";
            return Err(wrong(message.to_owned()));
        }
        let payload = url
            .try_number::<i64>("payload")
            .map_err(|error| wrong(error.to_string()))?;
        Ok(ConnectionOptions {
            address: address.into(),
            lazy: url.flag_or("lazy", false),
            reconnect: url.flag_or("reconnect", true),
            heartbeat_timeout: silence,
            client: ClientOptions {
                connect_timeout: match millis("connect.timeout", self.options.connect_timeout)? {
                    Duration::ZERO => self.options.connect_timeout,
                    connect => connect,
                },
                max_payload: match payload {
                    None => self.options.max_payload,
                    Some(limit) => usize::try_from(limit)
                        .ok()
                        .filter(|limit| *limit > 0)
                        .unwrap_or(i32::MAX as usize),
                },
                heartbeat_interval: heartbeat,
                ..self.options.clone()
            },
        })
    }

    /// The key of the connections for a provider URL: exclusive or shared, see the parameter `connections`.
    fn connection_key(&self, url: &ServiceUrl, options: ConnectionOptions) -> ConnectionKey {
        let exclusive = url.number_or("connections", 0_usize);
        let (count, owner) = match exclusive {
            0 => (url.number_or("shareconnections", self.options.shared_connections), None),
            exclusive => {
                let interface = url.interface().unwrap_or_default();
                let owner = ServiceKey::new(interface, url.parameter("group"), url.parameter("version"));
                (exclusive, Some(owner))
            }
        };
        ConnectionKey {
            options,
            count: count.clamp(1, MAX_CONNECTIONS),
            owner,
        }
    }

    /// Returns the existing connections with this key, or creates them.
    fn connections_for(&self, key: ConnectionKey) -> Arc<[ReconnectingConnection]> {
        let mut open = self.connections.lock();
        open.retain(|_, connections| connections.strong_count() > 0);
        if let Some(connections) = open.get(&key).and_then(Weak::upgrade) {
            return connections;
        }
        let connections: Arc<[ReconnectingConnection]> = (0..key.count)
            .map(|_| reconnect::start(key.options.clone(), self.tls.clone()))
            .collect();
        open.insert(key, Arc::downgrade(&connections));
        connections
    }
}

impl Connector for DubboConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move {
            let options = self.connection_options(url)?;
            let (address, lazy) = (Arc::clone(&options.address), options.lazy);
            let connections = self.connections_for(self.connection_key(url, options));
            if !lazy {
                for connection in &*connections {
                    connection
                        .connect()
                        .await
                        .map_err(|error| error.with_subject(subject(url)).with_address(&address))?;
                }
            }
            Ok(DubboInvoker::create(connections, address, url))
        })
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        let options = self.connection_options(url).ok()?;
        let address = Arc::clone(&options.address);
        let key = self.connection_key(url, options);
        let connections = self.connections.lock().get(&key).and_then(Weak::upgrade)?;
        let all_up = connections.iter().all(is_available);
        all_up.then(|| DubboInvoker::create(connections, address, url))
    }

    fn supports(&self, protocol: &str) -> bool {
        protocol == "dubbo"
    }
}

fn is_available(connection: &ReconnectingConnection) -> bool {
    connection.is_available(ProviderConnection::is_available)
}

/// The service in errors.
fn subject(url: &ServiceUrl) -> &str {
    url.interface().unwrap_or("a service without a name")
}

// -------------------------------------------------------------------------------------------------

impl Invoker for DubboInvoker {
    fn url(&self) -> &ServiceUrl {
        self.methods.url()
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let result = self.call(invocation).await;
            result.map_err(|error| error.with_invocation(invocation).with_address(&self.address))
        })
    }

    fn is_available(&self) -> bool {
        self.connections.iter().any(is_available)
    }

    fn connection_state(&self) -> ConnectionState {
        let states = self.connections.iter().map(ReconnectingConnection::connection_state);
        let best = states.min_by_key(|state| match state {
            ConnectionState::Open => 0,
            ConnectionState::Connecting(_) => 1,
            ConnectionState::Down => 2,
        });
        best.unwrap_or(ConnectionState::Down)
    }
}

impl DubboInvoker {
    fn create(connections: Arc<[ReconnectingConnection]>, address: Arc<str>, url: &ServiceUrl) -> Arc<dyn Invoker> {
        Arc::new(DubboInvoker {
            address,
            connections,
            next: AtomicUsize::new(0),
            methods: MethodCache::new(url),
            max_callbacks: url.number_or("callbacks", 1),
        })
    }

    async fn call(&self, invocation: &Invocation) -> Result<RpcReply, RpcError> {
        let is_protobuf = invocation.arguments().encoding() == ValueEncoding::Protobuf;
        if is_protobuf || invocation.method().kind != MethodKind::Unary {
            let message = "dubbo:// has no protobuf messages and streams; the provider must offer tri://";
            return Err(RpcError::new(RpcErrorCode::Validation, message));
        }
        let prepared = self
            .methods
            .get_or_prepare(invocation.method(), &invocation.effective_method_name());
        let slot = self.next_connection().ok_or_else(|| network_error("not connected"))?;
        let connection = slot.for_call(&invocation.options, prepared.timeout).await?;
        let budget = TimeBudget::new(&invocation.options, prepared.timeout)?;
        let outcome = call_provider(&connection, &prepared, invocation, budget, self.max_callbacks).await;
        if outcome.as_ref().is_err_and(RpcError::is_unsent) {
            // The task of the connection is just recording its end, on which the next step of the call depends.
            let _ = Box::pin(timeout_at(budget.deadline, slot.closed(&connection))).await;
        }
        outcome
    }

    /// Selects the connection of the next call in round-robin order. Unavailable connections are used only if
    /// no other is available.
    fn next_connection(&self) -> Option<&ReconnectingConnection> {
        let count = self.connections.len();
        let start = match count {
            1 => 0,
            _ => self.next.fetch_add(1, Ordering::Relaxed),
        };
        let connections =
            || (0..count).filter_map(move |offset| self.connections.get(start.wrapping_add(offset) % count));
        let available = connections().find(|connection| count == 1 || is_available(connection));
        let open = || connections().find(|connection| matches!(connection.connection_state(), ConnectionState::Open));
        available.or_else(open).or_else(|| connections().next())
    }
}
