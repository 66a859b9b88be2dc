//! The gRPC transport to one server: requests and a bidirectional stream on a single HTTP/2 connection.
//! Nacos identifies a client by its connection. Knows only the message envelope.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::client::SendRequest;
use http::header::{CONTENT_TYPE, HeaderValue, TE};
use http::{Request, Uri};
use orana_wire::nacos::{NacosRequest, ResponseError, decode_response, encode_request};
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::access_token::AccessToken;
use super::error::NacosRequestError;
use super::grpc_call::GrpcCall;
use super::settings::NacosSettings;
use crate::backend::server_address::ServerAddress;

/// Timeout for the connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum number of concurrent requests. Further ones wait.
const MAX_CONCURRENT_REQUESTS: usize = 64;

/// The maximum size of the headers of a response.
const MAX_HEADER_BYTES: u32 = 16 << 10;

/// The HTTP/2 windows for unread data: per stream and for the connection.
const FLOW_CONTROL_WINDOWS: (u32, u32) = (2 * 1024 * 1024, 8 * 1024 * 1024);

/// The methods of the two gRPC services, which have no package name.
const UNARY: &str = "/Request/request";
const STREAM: &str = "/BiRequestStream/requestBiStream";

/// Sends requests on a connection. Cheap to clone.
#[derive(Clone)]
pub(crate) struct NacosGrpcClient {
    connection: Arc<Http2Connection>,
    pub(super) settings: Arc<NacosSettings>,
    /// The server.
    pub(super) server: ServerAddress,
    /// The access token.
    pub(super) token: AccessToken,
    /// Whether the server supports persistent instances over gRPC.
    pub(super) grpc_persistence: bool,
}

/// The connection closes with its last client.
struct Http2Connection {
    requests: SendRequest<Bytes>,
    unary: Uri,
    stream: Uri,
    permits: Semaphore,
    /// Reads and writes the socket. The calls report its error.
    _task: JoinSet<Result<(), h2::Error>>,
}

impl Http2Connection {
    async fn open(
        address: &ServerAddress,
        from: Option<IpAddr>,
    ) -> Result<Http2Connection, Box<dyn std::error::Error + Send + Sync>> {
        let uri = |method| Uri::try_from(format!("http://{address}{method}"));
        let (unary, stream) = (uri(UNARY)?, uri(STREAM)?);
        let socket = match from {
            Some(from) => connect_from(from, address).await?,
            None => TcpStream::connect((&*address.host, address.port)).await?,
        };
        socket.set_nodelay(true)?;
        // No HTTP/2 pings: servers close the connection after too many, and Nacos has its own health
        // check.
        let handshake = h2::client::Builder::new()
            .initial_window_size(FLOW_CONTROL_WINDOWS.0)
            .initial_connection_window_size(FLOW_CONTROL_WINDOWS.1)
            .max_header_list_size(MAX_HEADER_BYTES)
            .enable_push(false)
            .handshake(socket);
        let (requests, connection) = handshake.await?;
        Ok(Http2Connection {
            requests,
            unary,
            stream,
            permits: Semaphore::new(MAX_CONCURRENT_REQUESTS),
            _task: [connection].into_iter().collect(),
        })
    }

    async fn start_call(&self, method: &Uri) -> Result<GrpcCall, NacosRequestError> {
        let mut request = Request::new(());
        (*request.method_mut(), *request.uri_mut()) = (http::Method::POST, method.clone());
        let headers = [(CONTENT_TYPE, "application/grpc"), (TE, "trailers")];
        request
            .headers_mut()
            .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        let (response, body) = self.requests.clone().ready().await?.send_request(request, false)?;
        Ok(GrpcCall::new(body, response))
    }
}

async fn connect_from(from: IpAddr, server: &ServerAddress) -> io::Result<TcpStream> {
    let mut addresses = lookup_host((&*server.host, server.port)).await?;
    let address = addresses.find(|address| address.is_ipv4() == from.is_ipv4());
    let address = address.ok_or_else(|| io::Error::other(format!("it has no address that {from} can reach")))?;
    let socket = match from {
        IpAddr::V4(_) => TcpSocket::new_v4()?,
        IpAddr::V6(_) => TcpSocket::new_v6()?,
    };
    socket.bind((from, 0).into())?;
    socket.connect(address).await
}

impl NacosGrpcClient {
    /// Connects to a server.
    ///
    /// # Errors
    /// A description of the problem.
    pub(super) async fn connect(
        settings: &Arc<NacosSettings>,
        server: &ServerAddress,
        token: &AccessToken,
    ) -> Result<NacosGrpcClient, String> {
        let at = ServerAddress {
            host: server.host.clone(),
            port: settings.grpc_port(server),
        };
        let connection = match timeout(CONNECT_TIMEOUT, Http2Connection::open(&at, settings.local_address)).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) => return Err(format!("cannot connect to {at} (gRPC): {error}")),
            Err(_) => return Err(format!("cannot connect to {at} (gRPC): timeout")),
        };
        Ok(NacosGrpcClient {
            connection: Arc::new(connection),
            settings: Arc::clone(settings),
            server: server.clone(),
            token: token.clone(),
            grpc_persistence: false,
        })
    }

    /// Sends a request with the default timeout.
    pub(crate) async fn call<R: NacosRequest>(&self, request: &R) -> Result<R::Response, NacosRequestError> {
        self.call_with_timeout(request, self.settings.request_timeout).await
    }

    /// Sends a request with a timeout.
    pub(super) async fn call_with_timeout<R: NacosRequest>(
        &self,
        message: &R,
        limit: Duration,
    ) -> Result<R::Response, NacosRequestError> {
        let payload = encode_request(message, self.token.headers())
            .map_err(|what| NacosRequestError::Fault(ResponseError::Malformed(what)))?;
        let calling = async {
            // The semaphore is never closed.
            let _permit = self.connection.permits.acquire().await;
            let call = self.connection.start_call(&self.connection.unary).await?;
            call.exchange(&payload).await
        };
        match timeout(limit, calling).await {
            Ok(response) => Ok(decode_response(&response?)?),
            Err(_) => Err(NacosRequestError::TimedOut),
        }
    }

    /// Opens the stream. The server can be silent for a long time and does not confirm it.
    pub(super) async fn open_stream(&self) -> Result<GrpcCall, NacosRequestError> {
        self.connection.start_call(&self.connection.stream).await
    }
}
