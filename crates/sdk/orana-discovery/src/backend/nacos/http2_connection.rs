//! One HTTP/2 connection to the gRPC port of a server, with or without TLS, on which tonic makes its calls.
//!
//! Nacos identifies a client by its connection. tonic's own `Channel` does not fit, because it replaces a
//! lost connection silently.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use http::{Request, Response, StatusCode};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper::rt::Executor;
use hyper_util::rt::TokioIo;
use orana_core::BoxFuture;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tokio::task::JoinSet;
use tonic::body::Body;
use tower_service::Service;

use super::settings::NacosSettings;
use crate::backend::server_address::ServerAddress;

/// The maximum size of the headers of a response.
const MAX_HEADER_BYTES: u32 = 16 << 10;

/// The window for unread data of one call, in bytes.
const STREAM_WINDOW: u32 = 2 << 20;

/// The window for unread data of all calls, in bytes.
const CONNECTION_WINDOW: u32 = 8 << 20;

/// The connection. It closes with its last clone, also if the server no longer reads.
#[derive(Clone)]
pub(super) struct Http2Connection {
    requests: SendRequest<Body>,
    /// They read and write the socket, and send the bodies of requests.
    _tasks: Arc<Mutex<JoinSet<()>>>,
}

/// Gives the tasks of hyper to their connection.
#[derive(Clone)]
struct ConnectionExecutor(Weak<Mutex<JoinSet<()>>>);

impl Http2Connection {
    pub(super) async fn open(settings: &NacosSettings, address: &ServerAddress) -> io::Result<Http2Connection> {
        let tls = settings.load_tls().map_err(io::Error::other)?;
        let socket = match settings.local_address {
            Some(from) => connect_from(from, address).await?,
            None => TcpStream::connect((&*address.host, address.port)).await?,
        };
        socket.set_nodelay(true)?;
        match tls {
            Some(tls) => {
                let encrypted = tls.with_http2().connect(&address.host, socket).await?;
                Http2Connection::handshake(encrypted).await
            }
            None => Http2Connection::handshake(socket).await,
        }
    }

    async fn handshake<S>(socket: S) -> io::Result<Http2Connection>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let tasks = Arc::new(Mutex::new(JoinSet::new()));
        let executor = ConnectionExecutor(Arc::downgrade(&tasks));
        // No HTTP/2 pings: servers close the connection after too many, and Nacos has its own health check.
        let mut builder = Builder::new(executor.clone());
        builder
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_header_list_size(MAX_HEADER_BYTES);
        let handshake = builder.handshake::<_, Body>(TokioIo::new(socket));
        let (requests, connection) = handshake.await.map_err(io::Error::other)?;
        // The calls report its error.
        executor.execute(async move { drop(connection.await) });
        Ok(Http2Connection {
            requests,
            _tasks: tasks,
        })
    }
}

impl Service<Request<Body>> for Http2Connection {
    type Response = Response<Body>;
    type Error = hyper::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, hyper::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), hyper::Error>> {
        self.requests.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let response = self.requests.send_request(request);
        Box::pin(async move {
            let response = response.await?;
            if response.status() == StatusCode::OK {
                return Ok(response.map(Body::new));
            }
            // tonic would decode the error page of a proxy as a message, and not report the status.
            Ok(response.map(|_| Body::empty()))
        })
    }
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for ConnectionExecutor {
    fn execute(&self, task: F) {
        let Some(tasks) = self.0.upgrade() else {
            return;
        };
        let mut tasks = tasks.lock();
        // The set keeps each finished task until its result is taken.
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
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
