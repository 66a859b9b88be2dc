//! Opens the connections of an [`HttpClient`](super::HttpClient): TCP, then a proxy's tunnel and TLS where needed.
//!
//! reqwest would do this too, but only with its TLS features. Cargo would enable those for every program that uses the SDK,
//! and that program's own `reqwest::Client::new()` would then panic for lack of a crypto provider.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use http::uri::Scheme;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use orana_tls::TlsClient;
use tokio::io::{AsyncRead, AsyncWrite};
use tower_service::Service;

type ConnectError = Box<dyn Error + Send + Sync>;

/// Finds peers that have vanished without closing an idle connection.
const TCP_KEEPALIVE: Duration = Duration::from_secs(15);

#[derive(Clone)]
pub(super) struct Connector {
    /// `None` trusts no server. Plain HTTP must work without a crypto provider.
    pub(super) tls: Option<TlsClient>,
    pub(super) proxy: Option<Intercept>,
    /// For all steps together.
    pub(super) timeout: Duration,
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Socket for S {}

pub(super) struct OpenConnection {
    socket: TokioIo<Box<dyn Socket>>,
    /// Whether the peer is a proxy that needs the whole URL of each request.
    is_proxy: bool,
}

impl Connector {
    async fn open(&self, server: Uri) -> Result<OpenConnection, ConnectError> {
        let Some(proxy) = &self.proxy else {
            return self.open_direct(&server).await;
        };
        if server.scheme() != Some(&Scheme::HTTPS) {
            let connection = self.open_direct(proxy.uri()).await?;
            return Ok(OpenConnection {
                is_proxy: true,
                ..connection
            });
        }
        let direct = Connector {
            proxy: None,
            ..self.clone()
        };
        let mut tunnel = Tunnel::new(proxy.uri().clone(), direct);
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        let connection = tunnel.call(server.clone()).await?;
        self.secure(&server, connection.socket.into_inner()).await
    }

    async fn open_direct(&self, server: &Uri) -> Result<OpenConnection, ConnectError> {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(TCP_KEEPALIVE));
        // It is divided among the addresses of a host.
        tcp.set_connect_timeout(Some(self.timeout));
        let stream = tcp.call(server.clone()).await?.into_inner();
        self.secure(server, Box::new(stream)).await
    }

    /// Adds TLS if the scheme asks for it.
    async fn secure(&self, server: &Uri, mut socket: Box<dyn Socket>) -> Result<OpenConnection, ConnectError> {
        if server.scheme() == Some(&Scheme::HTTPS) {
            let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
            let tls = self.tls.clone().map_or_else(TlsClient::without_ca_certificates, Ok)?;
            socket = Box::new(tls.connect(host, socket).await?);
        }
        Ok(OpenConnection {
            socket: TokioIo::new(socket),
            is_proxy: false,
        })
    }
}

impl Service<Uri> for Connector {
    type Response = OpenConnection;
    type Error = ConnectError;
    type Future = Pin<Box<dyn Future<Output = Result<OpenConnection, ConnectError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, server: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async move {
            let opened = tokio::time::timeout(connector.timeout, connector.open(server)).await;
            opened.unwrap_or_else(|_| Err("the connection attempt timed out".into()))
        })
    }
}

impl Connection for OpenConnection {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_proxy)
    }
}

impl Read for OpenConnection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(cx, buffer)
    }
}

impl Write for OpenConnection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
