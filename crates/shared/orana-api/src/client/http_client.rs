//! Sends one request to one server, with a timeout and a limit of size. It does not interpret the content.
//!
//! Redirections are not followed and proxies of the environment are not used, so that credentials reach only
//! the server that the user has named.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::uri::Scheme;
use http::{HeaderValue, Request, Response, Uri, header};
use http_body_util::Full;
use hyper_util::client::legacy::{self, Client};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use orana_core::Secret;
use orana_tls::TlsClient;

use super::body::ResponseBody;
use super::connector::Connector;
use super::error::{HttpError, find_source};

/// The `User-Agent` of all requests.
pub const USER_AGENT: &str = concat!("orana/", env!("CARGO_PKG_VERSION"));

/// Timeout for opening a connection, unless the settings have another. The response may take longer.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// How long a pool keeps an idle connection. Servers keep theirs longer.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// Connections that one request tries, if each ends before the request is written.
const MAX_CONNECTIONS: usize = 3;

/// The limits of a client, and how it connects.
#[derive(Clone, Debug)]
pub struct HttpSettings {
    /// Time for a request with its whole response.
    pub timeout: Duration,
    /// Time for opening a connection, with the TLS handshake.
    pub connect_timeout: Duration,
    /// Maximum size of the body of a response that is read at once.
    pub max_response_bytes: usize,
    /// The certificates for `https://`. Without them no server is trusted.
    pub tls: Option<TlsClient>,
    /// How requests share connections.
    pub connections: ConnectionMode,
    /// The URL of an HTTP proxy for all requests. It can contain a password.
    pub proxy: Option<Secret>,
}

/// How requests share connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionMode {
    /// HTTP/1.1 with a new connection for each request. No request is sent twice.
    OnePerRequest,
    /// HTTP/1.1 with idle connections. A server may close one at the moment when it is used, and the request
    /// is then sent again. So all requests must be idempotent.
    Pooled,
    /// One HTTP/2 connection for all requests and streams.
    Multiplexed {
        /// Time between pings while a response is open. A silent server is given up after twice this time.
        ping_interval: Duration,
    },
}

/// A client with its connections. They close with its last clone and its last response.
#[derive(Clone, Debug)]
pub struct HttpClient {
    /// If the client could not be built, each request reports the reason.
    pool: Result<ConnectionPool, HttpError>,
    settings: HttpSettings,
}

#[derive(Clone, Debug)]
struct ConnectionPool {
    client: Client<Connector, Full<Bytes>>,
    /// For a proxy that sees the requests. A tunnel has its own.
    proxy_authorization: Option<HeaderValue>,
}

impl HttpSettings {
    /// Settings for plain HTTP/1.1 with a pool of connections.
    pub fn new(timeout: Duration, max_response_bytes: usize) -> HttpSettings {
        HttpSettings {
            timeout,
            connect_timeout: CONNECT_TIMEOUT.min(timeout),
            max_response_bytes,
            tls: None,
            connections: ConnectionMode::Pooled,
            proxy: None,
        }
    }
}

impl HttpClient {
    /// Creates a client. The first request opens a connection.
    pub fn new(settings: HttpSettings) -> HttpClient {
        HttpClient {
            pool: ConnectionPool::new(&settings),
            settings,
        }
    }

    /// As [`HttpClient::send`], but asks for a response in gzip. The limit of size also applies after decompression.
    ///
    /// # Errors
    /// As [`HttpClient::send`].
    #[cfg(feature = "gzip")]
    pub async fn send_accepting_gzip(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let gzip = HeaderValue::from_static("gzip");
        request.headers_mut().insert(header::ACCEPT_ENCODING, gzip.clone());
        let (mut head, body) = self.send(request).await?.into_parts();
        let is_compressed = head.headers.get(header::CONTENT_ENCODING) == Some(&gzip);
        if is_compressed {
            head.headers.remove(header::CONTENT_ENCODING);
        }
        if body.is_empty() || !is_compressed {
            return Ok(Response::from_parts(head, body));
        }
        let limit = self.settings.max_response_bytes;
        let decoded = tokio::task::spawn_blocking(move || decompress(&body, limit)).await;
        Ok(Response::from_parts(head, decoded.map_err(HttpError::invalid)??))
    }

    /// The settings with which the client was created.
    pub fn settings(&self) -> &HttpSettings {
        &self.settings
    }

    /// Sends a request to the server in its URI, and reads the whole response.
    ///
    /// # Errors
    /// [`HttpError`] if there is no complete response. Its status is never an error.
    pub async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let may_repeat = self.settings.connections == ConnectionMode::Pooled;
        let exchange = async {
            match self.exchange(request.clone()).await {
                Err(HttpError::Closed(_)) if may_repeat => self.exchange(request).await,
                response => response,
            }
        };
        within(self.settings.timeout, Box::pin(exchange)).await
    }

    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (head, body) = self.open(request).await?.into_parts();
        let body = body.collect(self.settings.max_response_bytes).await?;
        Ok(Response::from_parts(head, body))
    }

    /// Returns as soon as the head of the response has arrived. The caller limits time and size.
    pub(super) async fn open(&self, mut request: Request<Bytes>) -> Result<Response<ResponseBody>, HttpError> {
        let pool = self.pool.as_ref().map_err(HttpError::clone)?;
        check_uri(request.uri())?;
        let is_plain = request.uri().scheme() == Some(&Scheme::HTTP);
        let headers = request.headers_mut();
        for (name, default) in [(header::USER_AGENT, USER_AGENT), (header::ACCEPT, "*/*")] {
            headers.entry(name).or_insert(HeaderValue::from_static(default));
        }
        if let Some(credentials) = pool.proxy_authorization.clone().filter(|_| is_plain) {
            headers.insert(header::PROXY_AUTHORIZATION, credentials);
        }
        let mut connections = 1;
        loop {
            match pool.client.request(request.clone().map(Full::new)).await {
                Ok(response) => return Ok(response.map(ResponseBody::new)),
                // Such an error lacks the reason, for example that the server requires a client certificate.
                Err(error) if was_never_processed(&error) && connections < MAX_CONNECTIONS => connections += 1,
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl ConnectionPool {
    fn new(settings: &HttpSettings) -> Result<ConnectionPool, HttpError> {
        let tls = settings.tls.clone();
        let proxy = settings.proxy.as_ref().map(parse_proxy).transpose()?;
        let proxy_authorization = proxy.as_ref().and_then(Intercept::basic_auth).cloned();
        let mut builder = Client::builder(TokioExecutor::new());
        builder.timer(TokioTimer::new()).pool_timer(TokioTimer::new());
        match settings.connections {
            ConnectionMode::OnePerRequest => builder.pool_max_idle_per_host(0),
            ConnectionMode::Pooled => builder.pool_idle_timeout(IDLE_TIMEOUT),
            ConnectionMode::Multiplexed { ping_interval } => builder
                .http2_only(true)
                .pool_idle_timeout(None)
                .http2_keep_alive_interval(ping_interval)
                .http2_keep_alive_timeout(ping_interval),
        };
        let timeout = settings.connect_timeout;
        Ok(ConnectionPool {
            client: builder.build(Connector { tls, proxy, timeout }),
            proxy_authorization,
        })
    }
}

/// The value of the header `Authorization` for a user and a password. `Debug` does not show it.
#[allow(clippy::expect_used, reason = "no input can cause the failure")]
pub fn basic_authorization(user: &str, password: &str) -> HeaderValue {
    let text = format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")));
    let mut value = HeaderValue::try_from(text).expect("a header accepts all characters of Base64");
    value.set_sensitive(true);
    value
}

/// Whether the request was not written, or the server says that it has not looked at it (RFC 9113, section 8.7).
fn was_never_processed(error: &legacy::Error) -> bool {
    let is_refusal = |error: &h2::Error| match error.reason() {
        Some(h2::Reason::NO_ERROR) => error.is_remote() && error.is_go_away(),
        Some(h2::Reason::REFUSED_STREAM) => error.is_remote() && error.is_reset(),
        _ => false,
    };
    find_source(error).is_some_and(hyper::Error::is_canceled) || find_source(error).is_some_and(is_refusal)
}

fn parse_proxy(url: &Secret) -> Result<Intercept, HttpError> {
    let matcher = Matcher::builder().all(url.expose()).build_lossy();
    let proxy = matcher.intercept(&Uri::from_static("http://server"));
    proxy
        .filter(|proxy| is_http(proxy.uri()))
        .ok_or_else(|| HttpError::invalid("the proxy is not an `http://` or `https://` URL"))
}

#[cfg(feature = "gzip")]
fn decompress(body: &[u8], max_bytes: usize) -> Result<Bytes, HttpError> {
    use std::io::Read;

    let mut decoder = flate2::read::GzDecoder::new(body).take((max_bytes as u64).saturating_add(1));
    let mut content = Vec::new();
    match decoder.read_to_end(&mut content) {
        Ok(bytes) if bytes > max_bytes => Err(HttpError::TooLong(max_bytes)),
        Ok(_) => Ok(content.into()),
        Err(error) => Err(HttpError::Closed(orana_tls::FailureCause::other(error.to_string()))),
    }
}

fn is_http(uri: &Uri) -> bool {
    matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some_and(|host| !host.is_empty())
}

fn check_uri(uri: &Uri) -> Result<(), HttpError> {
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    let port = authority.rsplit_once(':').map(|(_, port)| port);
    // `Uri` takes an invalid port for none, and the request would go to the default port.
    let has_invalid_port = uri.port().is_none() && port.is_some_and(|port| !port.contains([']', '@']));
    if !is_http(uri) || has_invalid_port {
        return Err(HttpError::invalid("expected `http://HOST:PORT` or `https://HOST:PORT`"));
    }
    check_path(uri.path())
}

/// A proxy resolves the segments `.` and `..`, also if they are escaped. The request would then change another
/// thing than the one that it names.
fn check_path(path: &str) -> Result<(), HttpError> {
    let is_relative = |segment: &str| matches!(&*segment.to_ascii_lowercase().replace("%2e", "."), "." | "..");
    if path.split('/').any(is_relative) {
        return Err(HttpError::Invalid("`.` and `..` cannot be names in a path".to_owned()));
    }
    Ok(())
}

pub(super) async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, HttpError>>,
) -> Result<T, HttpError> {
    let finished = tokio::time::timeout(limit, work).await;
    finished.unwrap_or(Err(HttpError::TimedOut(limit)))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    const OK: &str = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";
    const MAX_WAIT: Duration = Duration::from_secs(60);

    /// Answers one request on each connection with the next text, and closes the connection.
    async fn scripted_server(responses: &'static [&'static str]) -> Request<Bytes> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/a", listener.local_addr().unwrap());
        tokio::spawn(async move {
            for response in responses {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap());
                }
                stream.write_all(response.as_bytes()).await.unwrap();
            }
        });
        Request::get(url).body(Bytes::new()).unwrap()
    }

    fn client(max_response_bytes: usize, connections: ConnectionMode) -> HttpClient {
        HttpClient::new(HttpSettings {
            connections,
            ..HttpSettings::new(MAX_WAIT, max_response_bytes)
        })
    }

    #[tokio::test]
    async fn a_response_above_the_limit_is_an_error() {
        let request = scripted_server(&[OK, OK]).await;
        let fitting = client(5, ConnectionMode::Pooled).send(request.clone()).await;
        assert_eq!(fitting.unwrap().body(), "hello");
        let too_long = client(4, ConnectionMode::Pooled).send(request).await;
        assert_eq!(too_long.unwrap_err(), HttpError::TooLong(4));
    }

    #[tokio::test]
    async fn only_a_pool_sends_a_request_again() {
        let request = scripted_server(&["", OK, "", OK]).await;
        assert!(client(5, ConnectionMode::Pooled).send(request.clone()).await.is_ok());
        let closed = client(5, ConnectionMode::OnePerRequest).send(request).await;
        assert!(matches!(closed, Err(HttpError::Closed(_))), "{closed:?}");
    }

    #[tokio::test]
    async fn a_redirection_is_not_followed() {
        let request = scripted_server(&["HTTP/1.1 302 Found\r\nLocation: /b\r\nContent-Length: 0\r\n\r\n", OK]).await;
        let response = client(5, ConnectionMode::Pooled).send(request).await;
        assert_eq!(response.unwrap().status(), 302);
    }

    #[tokio::test]
    async fn a_proxy_gets_the_whole_url_or_a_tunnel_request_with_its_credentials() {
        for (url, expected) in [
            ("http://hooks.example/a", "GET http://hooks.example/a HTTP/1.1"),
            ("https://hooks.example/a", "CONNECT hooks.example:443 HTTP/1.1"),
        ] {
            let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let client = HttpClient::new(HttpSettings {
                proxy: Some(format!("http://me:pw@{}", proxy.local_addr().unwrap()).into()),
                ..HttpSettings::new(MAX_WAIT, 5)
            });
            let read_head = async {
                let (mut stream, _) = proxy.accept().await.unwrap();
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap().into());
                }
                head
            };
            let request = Request::get(url).body(Bytes::new()).unwrap();
            let head = tokio::select! {
                head = read_head => head,
                response = client.send(request) => panic!("{response:?}"),
            };
            assert!(head.starts_with(expected) && head.contains("Basic bWU6cHc="), "{head}");
        }
    }

    #[tokio::test]
    async fn a_silent_server_is_given_up() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let request = Request::get(format!("http://{}/", listener.local_addr().unwrap()));
        let limit = Duration::from_millis(50);
        let client = HttpClient::new(HttpSettings {
            connect_timeout: MAX_WAIT,
            ..HttpSettings::new(limit, 5)
        });
        let response = client.send(request.body(Bytes::new()).unwrap()).await;
        assert_eq!(response.unwrap_err(), HttpError::TimedOut(limit));
    }

    #[test]
    fn a_name_cannot_lead_to_another_path() {
        for (path, is_valid) in [
            ("/v1/users/..", false),
            ("/v1/users/%2E%2e/tokens", false),
            ("/v1/users/.", false),
            ("/v1/users/...", true),
            ("/v1/documents/%2Fa%2F..%2Fb", true),
        ] {
            assert_eq!(check_path(path).is_ok(), is_valid, "{path}");
        }
    }
}
