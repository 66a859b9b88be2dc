//! Binds the addresses of the settings. Waits for an address that a previous process still holds, and does
//! without a default port that another program uses.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::ProtocolKind;
use orana_protocol_nacos::grpc_address;
use orana_tls::{TlsIdentity, TlsPolicy};
use orana_transport::admission::{Admission, ClientListener, PortKind};
use tokio::net::TcpSocket;

use super::ServerError;
use super::certificates::tls_policy;
use crate::config::{GrpcAddress, ServerConfig};

/// Time to wait for addresses that are in use. The system frees the addresses of a killed process only when
/// the process has ended, which takes a second if it has much memory and many connections.
const BIND_TIMEOUT: Duration = Duration::from_secs(5);
const BIND_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Maximum number of connections that wait to be accepted.
pub(super) const ACCEPT_BACKLOG: u32 = 4096;

/// The ports for clients that are enabled.
pub(super) struct BoundPorts {
    pub(super) http: Vec<(ProtocolKind, ClientListener)>,
    pub(super) reserved: ReservedPorts,
}

/// These do not listen yet: clients are rejected until the server can serve them.
pub(super) struct ReservedPorts {
    pub(super) zookeeper: Option<ReservedSocket>,
    pub(super) dubbo: Option<ReservedSocket>,
    pub(super) monitor: Option<ReservedSocket>,
    /// A Nacos client whose first login fails registers without a token, and its application exits. A load balancer
    /// that has not noticed a restart retries a refused connection at another member, but not an error response.
    pub(super) nacos: Option<ReservedSocket>,
    pub(super) nacos_grpc: Option<ReservedSocket>,
}

/// A bound socket that does not listen yet.
pub(super) struct ReservedSocket {
    socket: TcpSocket,
    kind: PortKind,
    tls: Option<Arc<TlsPolicy>>,
    admission: Arc<Admission>,
    pub(super) bound: BoundAddress,
}

/// Binds the ports that share one use of TLS.
struct PortBinder<'a> {
    config: &'a ServerConfig,
    admission: &'a Arc<Admission>,
    tls: Option<Arc<TlsPolicy>>,
}

impl BoundPorts {
    pub(super) async fn bind(
        config: &ServerConfig,
        identity: Option<&Arc<TlsIdentity>>,
        admission: &Arc<Admission>,
    ) -> Result<BoundPorts, ServerError> {
        let binder = |mode| tls_policy(mode, identity, config).map(|tls| PortBinder { config, admission, tls });
        let for_zookeeper = binder(config.zookeeper_tls)?;
        let for_dubbo = binder(config.dubbo_tls)?;
        let for_http = binder(config.http_tls)?;

        let zookeeper = for_zookeeper.reserve(PortKind::ZooKeeper, config.zookeeper).await?;
        let dubbo = for_dubbo.reserve(PortKind::Dubbo, config.dubbo).await?;
        let monitor = for_dubbo.reserve(PortKind::Monitor, config.monitor).await?;
        let (nacos, nacos_grpc) = for_http.reserve_nacos().await?;
        let eureka = for_http.listen(PortKind::Eureka, config.eureka).await?;
        let api = for_http.listen(PortKind::Http, config.http).await?;
        let console = for_http
            .listen_as("nacos-console", PortKind::Http, config.nacos_console)
            .await?;
        let http = [
            (ProtocolKind::Http, api),
            (ProtocolKind::Eureka, eureka),
            (ProtocolKind::Http, console),
        ];
        Ok(BoundPorts {
            http: http
                .into_iter()
                .filter_map(|(protocol, port)| Some((protocol, port?)))
                .collect(),
            reserved: ReservedPorts {
                zookeeper,
                dubbo,
                monitor,
                nacos,
                nacos_grpc,
            },
        })
    }
}

impl ReservedSocket {
    /// Fails if another process has started listening on the port in the meantime.
    pub(super) fn listen(self) -> Result<ClientListener, ServerError> {
        // Accepted connections inherit the option, and a restart needs it on those that are in `TIME_WAIT`.
        self.socket
            .set_reuseaddr(true)
            .and_then(|()| self.socket.listen(ACCEPT_BACKLOG))
            .and_then(|socket| ClientListener::new(self.admission, self.kind, socket, self.tls))
            .map_err(|source| self.bound.error(source))
    }
}

impl PortBinder<'_> {
    async fn reserve(
        &self,
        kind: PortKind,
        address: Option<SocketAddr>,
    ) -> Result<Option<ReservedSocket>, ServerError> {
        let bound = bind(kind.setting(), address, async |address| bind_socket(address)).await?;
        Ok(bound.map(|(socket, bound)| self.reserved(kind, socket, bound)))
    }

    fn reserved(&self, kind: PortKind, socket: TcpSocket, bound: BoundAddress) -> ReservedSocket {
        ReservedSocket {
            socket,
            kind,
            tls: self.tls.clone(),
            admission: self.admission.clone(),
            bound,
        }
    }

    /// Listens for HTTP clients. Returns nothing if the address is a default that another process uses.
    async fn listen(&self, kind: PortKind, address: Option<SocketAddr>) -> Result<Option<ClientListener>, ServerError> {
        self.listen_as(kind.setting(), kind, address).await
    }

    /// Like [`PortBinder::listen`], for the address in the setting `key`.
    async fn listen_as(
        &self,
        key: &'static str,
        kind: PortKind,
        address: Option<SocketAddr>,
    ) -> Result<Option<ClientListener>, ServerError> {
        let listen = |address| {
            let socket = bind_socket(address)?.listen(ACCEPT_BACKLOG)?;
            ClientListener::new(self.admission.clone(), kind, socket, self.tls.clone())
        };
        if let Some(address) = address.filter(|_| self.config.optional_ports.contains(&key)) {
            let listening = listen(address).inspect_err(|error| warn_of_missing_port(key, address, error));
            return Ok(listening.ok());
        }
        let bound = bind(key, address, async |address| listen(address)).await?;
        Ok(bound.map(|(listener, _)| listener))
    }

    /// Reserves the Nacos ports for HTTP and gRPC. Clients derive one from the other, so by default the protocol
    /// adapter has both or none.
    async fn reserve_nacos(&self) -> Result<(Option<ReservedSocket>, Option<ReservedSocket>), ServerError> {
        let Some(address) = self.config.nacos else {
            return Ok((None, None));
        };
        let Some(mut http) = self.reserve_for_nacos(PortKind::Nacos, address).await? else {
            return Ok((None, None));
        };
        // The system has chosen the port if the setting has port 0.
        http.bound.address = http.socket.local_addr().map_err(|source| http.bound.error(source))?;
        let grpc = match self.config.nacos_grpc {
            GrpcAddress::Off => None,
            GrpcAddress::At(address) => self.reserve(PortKind::NacosGrpc, Some(address)).await?,
            GrpcAddress::Derived => {
                let address = grpc_address(http.bound.address).map_err(|source| http.bound.error(source))?;
                let Some(derived) = self.reserve_for_nacos(PortKind::NacosGrpc, address).await? else {
                    return Ok((None, None));
                };
                Some(derived)
            }
        };
        Ok((Some(http), grpc))
    }

    /// Reserves an address that follows from the setting `nacos`. Returns nothing if that setting has its default, and
    /// another process uses the address.
    async fn reserve_for_nacos(
        &self,
        kind: PortKind,
        address: SocketAddr,
    ) -> Result<Option<ReservedSocket>, ServerError> {
        let key = PortKind::Nacos.setting();
        let bound = if self.config.optional_ports.contains(&key) {
            let socket = bind_exclusively(address).inspect_err(|error| warn_of_missing_port(key, address, error));
            socket.ok().map(|socket| (socket, BoundAddress { key, address }))
        } else {
            bind(key, Some(address), async |address| bind_exclusively(address)).await?
        };
        Ok(bound.map(|(socket, bound)| self.reserved(kind, socket, bound)))
    }
}

fn warn_of_missing_port(key: &str, address: SocketAddr, error: &io::Error) {
    tracing::warn!(
        %address,
        %error,
        "this server starts without its port for {key} clients; set `{key}` to another address, or to `off`"
    );
}

/// A setting with an address that was bound, for errors that occur later.
#[derive(Clone, Copy)]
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
    let socket = new_socket(address)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    Ok(socket)
}

/// Binds without `SO_REUSEADDR` unless connections in `TIME_WAIT` require it. With that option, Linux lets a second
/// server on this host bind the address until the first one listens.
fn bind_exclusively(address: SocketAddr) -> io::Result<TcpSocket> {
    let socket = new_socket(address)?;
    match socket.bind(address) {
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => bind_socket(address),
        bound => bound.map(|()| socket),
    }
}

fn new_socket(address: SocketAddr) -> io::Result<TcpSocket> {
    if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;
    use crate::config::ConfigSources;
    use orana_transport::admission::HostCapacity;

    #[tokio::test]
    async fn the_nacos_port_is_reserved_but_refuses_connections_until_the_server_opens_it() {
        let disabled = ["zookeeper", "dubbo", "monitor", "nacos-grpc", "eureka", "http"];
        let mut flags = Vec::from_iter(disabled.map(|key| (key.to_owned(), "off".to_owned())));
        flags.push(("nacos".to_owned(), "127.0.0.1:0".to_owned()));
        let sources = ConfigSources {
            flags,
            ..ConfigSources::default()
        };
        let config = ServerConfig::load(&sources).unwrap().config;
        let admission = Admission::new(
            &config.transport,
            HostCapacity {
                open_files: None,
                memory_bytes: 1 << 30,
            },
        );
        let ports = BoundPorts::bind(&config, None, &admission).await.unwrap();
        let nacos = ports.reserved.nacos.unwrap();
        let address = nacos.bound.address;

        let error = TcpStream::connect(address).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        assert_eq!(bind_exclusively(address).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        let _listener = nacos.listen().unwrap();
        TcpStream::connect(address).await.unwrap();
    }
}
