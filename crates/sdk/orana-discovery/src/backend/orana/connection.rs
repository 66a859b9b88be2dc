//! One HTTP/2 connection to one server. All requests of a session and its stream of events share it.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http2;
use hyper::{Method, Request, Response, StatusCode, header};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use orana_api::Problem;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::settings::OranaSettings;
use crate::backend::http_client::{error_chain, excerpt};
use crate::backend::server_address::ServerAddress;
use crate::backend::tls;
use crate::error::RegistryErrorKind;

/// Maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 << 20;
/// A silent server is given up after twice this time at the latest.
const MAX_PING_INTERVAL: Duration = Duration::from_secs(10);

/// A connection. It closes with its last clone and its last response.
#[derive(Clone)]
pub(super) struct ApiConnection {
    pub(super) server: ServerAddress,
    sender: http2::SendRequest<Full<Bytes>>,
    authorization: Option<header::HeaderValue>,
}

/// Why a request failed.
#[derive(Debug)]
pub(super) struct RequestFailure {
    pub(super) kind: RegistryErrorKind,
    pub(super) reason: String,
    /// The status of the response, if there was one.
    pub(super) status: Option<StatusCode>,
    /// When a busy server wants the request again.
    pub(super) retry_after: Option<Duration>,
}

/// A socket with or without TLS.
trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for S {}

impl RequestFailure {
    pub(super) fn new(kind: RegistryErrorKind, reason: impl Into<String>) -> RequestFailure {
        RequestFailure {
            kind,
            reason: reason.into(),
            status: None,
            retry_after: None,
        }
    }

    fn unreachable(error: impl std::error::Error + 'static) -> RequestFailure {
        RequestFailure::new(RegistryErrorKind::Unreachable, error_chain(&error))
    }

    fn from_response(status: StatusCode, body: &[u8]) -> RequestFailure {
        let detail = serde_json::from_slice::<Problem>(body).map_or_else(|_| excerpt(body), |problem| problem.detail);
        RequestFailure {
            kind: match status {
                StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY => {
                    RegistryErrorKind::Invalid
                }
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::MISDIRECTED_REQUEST => {
                    RegistryErrorKind::Refused
                }
                StatusCode::SERVICE_UNAVAILABLE => RegistryErrorKind::Unreachable,
                _ => RegistryErrorKind::Failed,
            },
            reason: format!("status {status}: {detail}"),
            status: Some(status),
            retry_after: None,
        }
    }

    pub(super) fn is_not_found(&self) -> bool {
        self.status == Some(StatusCode::NOT_FOUND)
    }
}

impl ApiConnection {
    pub(super) async fn connect(
        server: &ServerAddress,
        settings: &OranaSettings,
    ) -> Result<ApiConnection, RequestFailure> {
        let stream: Box<dyn ByteStream> = match &settings.tls {
            Some(files) => Box::new(tls::connect(server, files).await.map_err(RequestFailure::unreachable)?),
            None => {
                let stream = TcpStream::connect((&*server.host, server.port)).await;
                Box::new(
                    stream
                        .and_then(|stream| stream.set_nodelay(true).map(|()| stream))
                        .map_err(RequestFailure::unreachable)?,
                )
            }
        };
        // A short session needs no pings, because its renewals come sooner.
        let ping_interval = MAX_PING_INTERVAL.min(settings.session_timeout / 2);
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .keep_alive_interval(ping_interval)
            .keep_alive_timeout(ping_interval);
        let (sender, connection) = builder
            .handshake(TokioIo::new(stream))
            .await
            .map_err(RequestFailure::unreachable)?;
        // The requests report its errors.
        tokio::spawn(connection);
        Ok(ApiConnection {
            server: server.clone(),
            authorization: settings.authorization.clone(),
            sender,
        })
    }

    /// Sends a request and returns the body of the response. Any status except success is a failure.
    pub(super) async fn send(&self, method: Method, path: &str, body: Vec<u8>) -> Result<Incoming, RequestFailure> {
        self.exchange(method, path, body).await.map(Response::into_body)
    }

    /// Like [`ApiConnection::send`], with the head of the response.
    pub(super) async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Vec<u8>,
    ) -> Result<Response<Incoming>, RequestFailure> {
        let request = Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.server));
        let request = self
            .authorization
            .iter()
            .fold(request, |request, value| request.header(header::AUTHORIZATION, value));
        let request = request.body(Full::from(body));
        let request = request.map_err(|error| RequestFailure::new(RegistryErrorKind::Invalid, error.to_string()))?;
        let response = self.sender.clone().send_request(request).await;
        let response = response.map_err(RequestFailure::unreachable)?;
        if response.status().is_success() {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let seconds = head
            .headers
            .get(header::RETRY_AFTER)
            .and_then(|hint| hint.to_str().ok()?.parse::<u8>().ok());
        Err(RequestFailure {
            retry_after: seconds.map(|seconds| Duration::from_secs(seconds.max(1).into())),
            ..RequestFailure::from_response(head.status, &collect(body).await?)
        })
    }

    /// Sends a request and decodes the JSON of the response.
    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Vec<u8>,
    ) -> Result<T, RequestFailure> {
        let body = collect(self.send(method, path, body).await?).await?;
        serde_json::from_slice(&body)
            .map_err(|error| RequestFailure::new(RegistryErrorKind::Failed, format!("unexpected response: {error}")))
    }

    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, RequestFailure> {
        self.call(Method::GET, path, Vec::new()).await
    }
}

async fn collect(body: Incoming) -> Result<Bytes, RequestFailure> {
    match Limited::new(body, MAX_RESPONSE_BYTES).collect().await {
        Ok(body) => Ok(body.to_bytes()),
        Err(error) => Err(RequestFailure::new(
            RegistryErrorKind::Unreachable,
            error_chain(&*error),
        )),
    }
}
