//! Binds the addresses of the settings. Waits for an address that a previous process still holds, and does
//! without a default port that another program uses.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Frontend;
use orana_rpc::dubbo::ReservedPort;
use orana_tls::{TlsIdentity, TlsPolicy};
use tokio::net::{TcpListener, TcpSocket};

use super::ServerError;
use super::certificates::tls_policy;
use crate::config::ServerConfig;
use crate::frontend::{dubbo, nacos};

/// Time to wait for addresses that are in use. The system frees the addresses of a killed process only when
/// the process has ended, which takes a second if it has much memory and many connections.
const BIND_TIMEOUT: Duration = Duration::from_secs(5);
const BIND_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Maximum number of connections that wait to be accepted.
pub(super) const ACCEPT_BACKLOG: u32 = 4096;

type BoundHttpPort = (TcpListener, BoundAddress);
type BoundRpcPort = (ReservedPort, BoundAddress);

/// The ports for clients that are switched on.
pub(super) struct BoundPorts {
    pub(super) http: Vec<(Frontend, BoundHttpPort)>,
    pub(super) http_tls: Option<Arc<TlsPolicy>>,
    pub(super) reserved: ReservedPorts,
}

/// These do not listen yet: clients are refused until the server can serve them.
pub(super) struct ReservedPorts {
    pub(super) zookeeper: Option<(TcpSocket, BoundAddress)>,
    pub(super) zookeeper_tls: Option<Arc<TlsPolicy>>,
    pub(super) dubbo: Option<BoundRpcPort>,
    pub(super) monitor: Option<BoundRpcPort>,
    pub(super) nacos_grpc: Option<BoundRpcPort>,
}

impl BoundPorts {
    pub(super) async fn bind(
        config: &ServerConfig,
        identity: Option<&Arc<TlsIdentity>>,
    ) -> Result<BoundPorts, ServerError> {
        let zookeeper_tls = tls_policy(config.zookeeper_tls, identity, config)?;
        let dubbo_tls = tls_policy(config.dubbo_tls, identity, config)?;
        let http_tls = tls_policy(config.http_tls, identity, config)?;
        let reserve_dubbo = async |address| dubbo::DubboListener::reserve(address, config, dubbo_tls.clone()).await;

        let zookeeper = bind("zookeeper", config.zookeeper, async |address| bind_socket(address)).await?;
        let dubbo = bind("dubbo", config.dubbo, &reserve_dubbo).await?;
        let monitor = bind("monitor", config.monitor, &reserve_dubbo).await?;
        let (nacos, nacos_grpc) = bind_nacos(config, http_tls.clone()).await?.unzip();
        let eureka = bind_http(config, "eureka", config.eureka).await?;
        let api = bind_http(config, "http", config.http).await?;
        let http = [
            (Frontend::Http, api),
            (Frontend::Nacos, nacos),
            (Frontend::Eureka, eureka),
        ];
        Ok(BoundPorts {
            http: http
                .into_iter()
                .filter_map(|(frontend, port)| Some((frontend, port?)))
                .collect(),
            http_tls,
            reserved: ReservedPorts {
                zookeeper,
                zookeeper_tls,
                dubbo,
                monitor,
                nacos_grpc,
            },
        })
    }
}

/// Listens for HTTP clients. Returns nothing if the address is a default that another process uses.
async fn bind_http(
    config: &ServerConfig,
    key: &'static str,
    address: Option<SocketAddr>,
) -> Result<Option<(TcpListener, BoundAddress)>, ServerError> {
    let listen = |address| bind_socket(address)?.listen(ACCEPT_BACKLOG);
    if let Some(address) = address.filter(|_| config.optional_ports.contains(&key)) {
        return match listen(address) {
            Ok(listener) => Ok(Some((listener, BoundAddress { key, address }))),
            Err(error) => {
                warn_of_missing_port(key, address, &error);
                Ok(None)
            }
        };
    }
    bind(key, address, async |address| listen(address)).await
}

fn warn_of_missing_port(key: &str, address: SocketAddr, error: &io::Error) {
    tracing::warn!(
        %address,
        %error,
        "this server starts without its port for {key} clients; set `{key}` to another address, or to `off`"
    );
}

/// Listens for Nacos clients over HTTP and reserves the port for those over gRPC. Clients derive one from the
/// other, so the front-end has both or none.
async fn bind_nacos(
    config: &ServerConfig,
    tls: Option<Arc<TlsPolicy>>,
) -> Result<Option<(BoundHttpPort, BoundRpcPort)>, ServerError> {
    let Some((listener, bound)) = bind_http(config, "nacos", config.nacos).await? else {
        return Ok(None);
    };
    let address = listener.local_addr().map_err(|source| bound.error(source))?;
    let grpc_address = nacos::grpc::grpc_address(address).map_err(|source| bound.error(source))?;
    let reserve = async |address| nacos::grpc::NacosGrpcListener::reserve(address, config, tls.clone()).await;
    let port = if config.optional_ports.contains(&"nacos") {
        match reserve(grpc_address).await {
            Ok(port) => Some((
                port,
                BoundAddress {
                    key: "nacos",
                    address: grpc_address,
                },
            )),
            Err(error) => {
                warn_of_missing_port("nacos", grpc_address, &error);
                None
            }
        }
    } else {
        bind("nacos", Some(grpc_address), reserve).await?
    };
    Ok(port.map(|port| ((listener, bound), port)))
}

/// A setting with an address that was bound, for errors that occur later.
pub(super) struct BoundAddress {
    key: &'static str,
    pub(super) address: SocketAddr,
}

impl BoundAddress {
    pub(super) fn error(&self, source: io::Error) -> ServerError {
        ServerError::Bind {
            key: self.key,
            address: self.address,
            source,
        }
    }
}

/// Binds the address of a setting, if it is not `off`. Waits up to [`BIND_TIMEOUT`] while it is in use.
pub(super) async fn bind<T>(
    key: &'static str,
    address: Option<SocketAddr>,
    attempt: impl AsyncFn(SocketAddr) -> io::Result<T>,
) -> Result<Option<(T, BoundAddress)>, ServerError> {
    let Some(address) = address else { return Ok(None) };
    let bound = BoundAddress { key, address };
    let deadline = Instant::now() + BIND_TIMEOUT;
    let mut logged = false;
    loop {
        match attempt(address).await {
            Ok(socket) => return Ok(Some((socket, bound))),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && Instant::now() < deadline => {}
            Err(error) => return Err(bound.error(error)),
        }
        if !std::mem::replace(&mut logged, true) {
            tracing::info!(key, %address, timeout = ?BIND_TIMEOUT, "waiting for an address that another process uses");
        }
        tokio::time::sleep(BIND_RETRY_DELAY).await;
    }
}

/// Binds a socket. `SO_REUSEADDR` allows a restart while connections of the previous process are in
/// `TIME_WAIT`.
pub(super) fn bind_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()?
    } else {
        TcpSocket::new_v6()?
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}
