//! A client for the admin HTTP API of a server.

use std::error::Error;
use std::fmt::Display;
use std::time::Duration;

use base64::Engine;
use bytes::Bytes;
use clap::Args;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::HeaderName;
use hyper::{Method, Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use orana_api::Problem;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::failure::{CommandError, FailureKind};
use crate::registry::block_on;
use crate::tls_args::TlsArgs;

/// Time-out for a question.
pub(crate) const QUESTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Time-out for a change. The server reports earlier that no majority has confirmed it.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Time-out for each part of a download. The server waits up to ten seconds for a majority before the first
/// one.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 << 20;

const JSON: &[(HeaderName, &str)] = &[(header::CONTENT_TYPE, "application/json")];

/// Arguments that select the server.
#[derive(Args)]
pub(crate) struct AdminClient {
    /// HTTP address of the server, or https://HOST:PORT. ORANA_HTTP sets the default
    #[arg(
        long = "http",
        global = true,
        value_name = "HOST:PORT",
        default_value_t = default_address()
    )]
    admin: String,
    /// Token for a server that requires users
    #[arg(long, global = true, env = "ORANA_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// User for a server that requires users. The password comes from ORANA_PASSWORD or from the terminal
    #[arg(long, global = true, value_name = "NAME", env = "ORANA_USER")]
    user: Option<String>,
    #[arg(skip)]
    basic_credentials: std::sync::OnceLock<String>,
    #[command(flatten)]
    tls: TlsArgs,
    /// Whether the server is another product.
    #[arg(skip)]
    is_foreign: bool,
}

/// A connection with TLS or without it.
trait ServerStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ServerStream for T {}

/// clap would treat the variable like an option, which conflicts with others.
fn default_address() -> String {
    std::env::var("ORANA_HTTP").unwrap_or_else(|_| "127.0.0.1:7710".to_owned())
}

impl AdminClient {
    /// A client for the HTTP port of another product: `HOST:PORT`, or `https://HOST:PORT`.
    pub(crate) fn foreign(address: String) -> AdminClient {
        AdminClient {
            admin: address,
            token: None,
            user: None,
            basic_credentials: Default::default(),
            tls: TlsArgs::default(),
            is_foreign: true,
        }
    }

    /// The arguments for TLS, for other ports of the same server.
    pub(crate) fn tls(&self) -> &TlsArgs {
        &self.tls
    }

    /// Gets the JSON document at `path`.
    pub(crate) fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, CommandError> {
        self.exchange(Method::GET, path, Bytes::new(), QUESTION_TIMEOUT)
    }

    /// Sends a change and returns the JSON document that the server answers with.
    pub(crate) fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T, CommandError> {
        let body = serde_json::to_vec(body).map_err(|error| CommandError::new(FailureKind::Failed, error))?;
        self.exchange(Method::POST, path, body.into(), CHANGE_TIMEOUT)
    }

    /// Gets the bytes at `path` and passes them on in parts, so that they need little memory.
    pub(crate) fn download(
        &self,
        path: &str,
        mut receive: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let url = self.url(path);
        block_on(async {
            let request = self.send(Method::GET, &url, JSON, Bytes::new());
            let response = self.limit(DOWNLOAD_TIMEOUT, request).await?;
            let status = response.status();
            if !status.is_success() {
                let body = self.limit(DOWNLOAD_TIMEOUT, self.read_body(response)).await?;
                return Err(refusal(&url, status, &body));
            }
            let mut body = response.into_body();
            while let Some(frame) = self.limit(DOWNLOAD_TIMEOUT, async { Ok(body.frame().await) }).await? {
                let frame = frame.map_err(|error| self.failure(FailureKind::Failed, error))?;
                if let Ok(part) = frame.into_data() {
                    receive(&part)?;
                }
            }
            Ok(())
        })
    }

    fn exchange<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        limit: Duration,
    ) -> Result<T, CommandError> {
        let (status, body) = block_on(self.request(method, path, body, limit))?;
        self.decode(path, status, &body)
    }

    /// Sends a request and returns the status and the body of the response.
    pub(crate) async fn request(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        limit: Duration,
    ) -> Result<(StatusCode, Bytes), CommandError> {
        self.request_with(method, path, JSON, body, limit).await
    }

    /// The same with other headers than the one for JSON.
    pub(crate) async fn request_with(
        &self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: Bytes,
        limit: Duration,
    ) -> Result<(StatusCode, Bytes), CommandError> {
        let url = self.url(path);
        let exchange = async {
            let response = self.send(method, &url, headers, body).await?;
            Ok((response.status(), self.read_body(response).await?))
        };
        self.limit(limit, exchange).await
    }

    /// Decodes the JSON document of a response, or the error.
    pub(crate) fn decode<T: DeserializeOwned>(
        &self,
        path: &str,
        status: StatusCode,
        body: &[u8],
    ) -> Result<T, CommandError> {
        let url = self.url(path);
        if !status.is_success() {
            return Err(refusal(&url, status, body));
        }
        serde_json::from_slice(body).map_err(|error| {
            let message = format!("unexpected response from `{url}`: {error}");
            CommandError::new(FailureKind::Failed, message)
        })
    }

    fn authorization(&self, uri: &Uri) -> Result<Option<String>, CommandError> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let is_private = uri.scheme_str() == Some("https")
            || host == "localhost"
            || host.parse().is_ok_and(|ip: std::net::IpAddr| ip.is_loopback());
        Ok(Some(match (&self.user, &self.token, self.basic_credentials.get()) {
            (None, None, _) => return Ok(None),
            _ if !is_private => {
                return Err(self.failure(FailureKind::Usage, "passwords and tokens are sent over `https://` only"));
            }
            (_, _, Some(known)) => known.clone(),
            (None, Some(token), _) => format!("Bearer {token}"),
            (Some(user), ..) => {
                let password = std::env::var("ORANA_PASSWORD")
                    .or_else(|_| crate::password::ask(&format!("Password of {user}")))?;
                let encoded = base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}"));
                self.basic_credentials
                    .get_or_init(|| format!("Basic {encoded}"))
                    .clone()
            }
        }))
    }

    fn url(&self, path: &str) -> String {
        let scheme = match self.admin.contains("://") {
            true => "",
            false if self.tls.is_on() => "https://",
            false => "http://",
        };
        format!("{scheme}{}{path}", self.admin.trim_end_matches('/'))
    }

    /// Fails if the server does not respond in time.
    async fn limit<T>(
        &self,
        limit: Duration,
        work: impl Future<Output = Result<T, CommandError>>,
    ) -> Result<T, CommandError> {
        timeout(limit, work).await.unwrap_or_else(|_| {
            let why = format!("no response within {} s", limit.as_secs());
            Err(self.failure(FailureKind::Unreachable, why))
        })
    }

    async fn send(
        &self,
        method: Method,
        url: &str,
        headers: &[(HeaderName, &str)],
        body: Bytes,
    ) -> Result<Response<Incoming>, CommandError> {
        let uri: Uri = url.parse().map_err(|error| self.failure(FailureKind::Usage, error))?;
        let target = uri.path_and_query().map_or("/", |target| target.as_str());
        let host = uri.authority().map_or("", |authority| authority.as_str());
        let mut request = Request::builder().method(method).uri(target).header(header::HOST, host);
        if let Some(credentials) = self.authorization(&uri)? {
            request = request.header(header::AUTHORIZATION, credentials);
        }
        for (name, value) in headers {
            request = request.header(name, *value);
        }
        let request = request
            .body(Full::new(body))
            .map_err(|error| self.failure(FailureKind::Usage, error))?;
        let unreachable = |error: hyper::Error| {
            let causes = std::iter::successors(error.source(), |&error| error.source());
            self.unreachable(causes.last().map_or(error.to_string(), ToString::to_string))
        };
        let stream = TokioIo::new(self.connect(&uri).await?);
        let (mut sender, connection) = http1::handshake(stream).await.map_err(unreachable)?;
        // Ends with the response.
        let connection = tokio::spawn(connection);
        match sender.send_request(request).await {
            // The connection ended before the request was sent, and knows the reason.
            Err(error) if error.is_canceled() => match connection.await {
                Ok(Err(reason)) => Err(unreachable(reason)),
                _ => Err(unreachable(error)),
            },
            response => response.map_err(unreachable),
        }
    }

    async fn connect(&self, uri: &Uri) -> Result<Box<dyn ServerStream>, CommandError> {
        let is_encrypted = uri.scheme_str() == Some("https");
        if !is_encrypted && self.tls.is_on() {
            let why = "the arguments for TLS need `https://`";
            return Err(self.failure(FailureKind::Usage, why));
        }
        if !is_encrypted && uri.scheme_str() != Some("http") {
            let why = "expected `HOST:PORT` or `https://HOST:PORT`";
            return Err(self.failure(FailureKind::Usage, why));
        }
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = uri.port_u16().unwrap_or(if is_encrypted { 443 } else { 80 });
        let stream = TcpStream::connect((host, port)).await;
        let stream = stream.map_err(|error| self.unreachable(error))?;
        if !is_encrypted {
            return Ok(Box::new(stream));
        }
        let encrypted = self.tls.client()?.connect(host, stream).await;
        let failed = |error| {
            self.failure(
                FailureKind::Unreachable,
                format_args!("the TLS handshake failed: {error}"),
            )
        };
        Ok(Box::new(encrypted.map_err(failed)?))
    }

    fn unreachable(&self, cause: impl Display) -> CommandError {
        if self.is_foreign {
            return self.failure(FailureKind::Unreachable, cause);
        }
        let why = format_args!("{cause}; check that `orana server` is running there");
        self.failure(FailureKind::Unreachable, why)
    }

    async fn read_body(&self, response: Response<Incoming>) -> Result<Bytes, CommandError> {
        let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await;
        let body = body.map_err(|error| self.failure(FailureKind::Failed, error))?;
        Ok(body.to_bytes())
    }

    fn failure(&self, kind: FailureKind, why: impl Display) -> CommandError {
        if self.is_foreign {
            return CommandError::new(kind, format_args!("cannot reach `{}`: {why}", self.admin));
        }
        CommandError::new(
            kind,
            format_args!("cannot reach the admin API at `{}`: {why}", self.admin),
        )
    }
}

/// The error for a status other than success.
pub(crate) fn refusal(url: &str, status: StatusCode, body: &[u8]) -> CommandError {
    if let Ok(problem) = serde_json::from_slice::<Problem>(body) {
        let kind = match status {
            StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY => FailureKind::Usage,
            StatusCode::NOT_FOUND => FailureKind::NotFound,
            StatusCode::UNAUTHORIZED => {
                return CommandError::new(
                    FailureKind::Forbidden,
                    problem.detail + "; use `--user NAME` or ORANA_TOKEN",
                );
            }
            StatusCode::FORBIDDEN | StatusCode::TOO_MANY_REQUESTS => FailureKind::Forbidden,
            StatusCode::SERVICE_UNAVAILABLE => FailureKind::Unreachable,
            _ => FailureKind::Failed,
        };
        return CommandError::new(kind, problem.detail);
    }
    let text = String::from_utf8_lossy(body);
    let kind = match status {
        // The reason is about the cluster, not about the request.
        StatusCode::CONFLICT => return CommandError::new(FailureKind::Failed, text.trim()),
        StatusCode::NOT_FOUND => FailureKind::NotFound,
        StatusCode::FORBIDDEN => FailureKind::Forbidden,
        _ => FailureKind::Failed,
    };
    CommandError::new(kind, format_args!("`{url}` returned {status}: {}", text.trim()))
}
