//! The HTTP client of the back-ends: sends one HTTP/1.1 request to one server, with a timeout and a size
//! limit. It does not interpret the content.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::{Request, Response};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::time::timeout;

/// Timeout for opening a connection. The response may take longer.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// How long an idle connection is kept. Servers keep theirs longer.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum length of a response in our error texts.
const MAX_EXCERPT_CHARS: usize = 200;

/// The client with its connection pool.
pub struct HttpClient {
    client: Client<HttpConnector, Full<Bytes>>,
    request_timeout: Duration,
    max_response_bytes: usize,
}

/// Why there is no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// The server accepts no connection.
    #[error("{0}")]
    NotConnected(String),
    /// The connection closed before the response was complete.
    #[error("{0}")]
    Closed(String),
    /// The response took too long.
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    /// The response exceeds this number of bytes.
    #[error("the response exceeds {0} bytes")]
    TooLong(usize),
}

impl HttpClient {
    /// A client for plain HTTP with these limits for each request.
    pub fn new(request_timeout: Duration, max_response_bytes: usize) -> HttpClient {
        let mut connector = HttpConnector::new();
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT.min(request_timeout)));
        connector.set_nodelay(true);
        HttpClient {
            client: Client::builder(TokioExecutor::new())
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(IDLE_TIMEOUT)
                .build(connector),
            request_timeout,
            max_response_bytes,
        }
    }

    /// Sends a request to the server in its URI. Must be idempotent, because it may be sent twice.
    pub async fn send(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>, HttpError> {
        let exchange = async {
            match self.exchange(request.clone()).await {
                // The server may have closed an idle connection at the moment when it was used.
                Err(HttpError::Closed(_)) => self.exchange(request).await,
                other => other,
            }
        };
        let response = timeout(self.request_timeout, exchange).await;
        response.unwrap_or(Err(HttpError::TimedOut(self.request_timeout)))
    }

    async fn exchange(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>, HttpError> {
        let response = self.client.request(request).await;
        let response = response.map_err(|error| match error.is_connect() {
            true => HttpError::NotConnected(error_chain(&error)),
            false => HttpError::Closed(error_chain(&error)),
        })?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, self.max_response_bytes).collect().await;
        let body = body.map_err(|error| match error.is::<LengthLimitError>() {
            true => HttpError::TooLong(self.max_response_bytes),
            false => HttpError::Closed(error_chain(&*error)),
        })?;
        Ok(Response::from_parts(head, body.to_bytes()))
    }
}

/// The beginning of a response, on one line.
pub fn excerpt(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    text.chars().take(MAX_EXCERPT_CHARS).collect()
}

/// An error with all its sources, because the outermost one says little.
pub(super) fn error_chain(error: &(dyn std::error::Error + 'static)) -> String {
    let below = std::iter::successors(error.source(), |error| error.source());
    let texts = std::iter::once(error.to_string()).chain(below.map(ToString::to_string));
    texts.collect::<Vec<_>>().join(": ")
}
