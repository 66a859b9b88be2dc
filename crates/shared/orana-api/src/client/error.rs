//! Why a request has failed: no response, a rejection, or a response that cannot be decoded.

use std::error::Error;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use http::{Response, StatusCode, header};
use hyper_util::client::legacy;
use orana_tls::{FailureCause, HandshakeFailure};

use crate::Problem;

/// Maximum length of a response in the text of an error.
const MAX_EXCERPT_CHARS: usize = 200;

/// Why there is no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HttpError {
    /// The request was not sent, because its address, its path or a header is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The server accepts no connection, or the TLS handshake has failed.
    #[error("{0}")]
    NotConnected(FailureCause),
    /// The connection closed before the response was complete.
    #[error("{0}")]
    Closed(FailureCause),
    /// The response took too long.
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    /// The response exceeds this number of bytes.
    #[error("the response exceeds {0} bytes")]
    TooLong(usize),
}

/// A request to the API that has failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("`{url}`: {failure}")]
pub struct ClientError {
    /// The server and the path. The query is left out, because it can contain secrets.
    pub url: String,
    /// What has happened.
    pub failure: ClientFailure,
}

/// What has happened to a request.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientFailure {
    /// There is no complete response.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The status is not one of success.
    #[error("{0}")]
    Rejected(Box<Rejection>),
    /// The body is not the expected document.
    #[error("unexpected response: {0}")]
    Undecodable(String),
}

/// A response whose status is not one of success.
#[derive(Clone, Debug)]
pub struct Rejection {
    /// The status.
    pub status: StatusCode,
    /// The body, if it is a problem. A proxy or another product sends something else.
    pub problem: Option<Problem>,
    /// The body as it was sent.
    pub body: Bytes,
    /// When a busy server wants the request again: after 1 to 255 seconds.
    pub retry_after: Option<Duration>,
}

impl HttpError {
    pub(super) fn invalid(error: impl fmt::Display) -> HttpError {
        HttpError::Invalid(error.to_string())
    }
}

impl From<legacy::Error> for HttpError {
    fn from(error: legacy::Error) -> HttpError {
        let mut cause = FailureCause::of(&error);
        if error.is_connect() {
            return HttpError::NotConnected(cause);
        }
        if find_source(&error).is_some_and(hyper::Error::is_parse) {
            cause.kind = HandshakeFailure::OtherProtocol;
        }
        HttpError::Closed(cause)
    }
}

/// The first error of this type among the sources of `error`.
pub(super) fn find_source<'e, E: Error + 'static>(error: &'e (dyn Error + 'static)) -> Option<&'e E> {
    let mut sources = std::iter::successors(error.source(), |&error| error.source());
    sources.find_map(|source| source.downcast_ref())
}

impl ClientError {
    /// The response, if the server has rejected the request.
    pub fn rejection(&self) -> Option<&Rejection> {
        match &self.failure {
            ClientFailure::Rejected(rejection) => Some(rejection),
            ClientFailure::Http(_) | ClientFailure::Undecodable(_) => None,
        }
    }

    /// The status, if the server has rejected the request.
    pub fn status(&self) -> Option<StatusCode> {
        self.rejection().map(|rejection| rejection.status)
    }

    /// Whether the request was not sent, because its address, its path or a header is invalid.
    pub fn is_invalid(&self) -> bool {
        matches!(self.failure, ClientFailure::Http(HttpError::Invalid(_)))
    }

    /// Whether the server says that the subject of the request does not exist.
    pub fn is_not_found(&self) -> bool {
        self.status() == Some(StatusCode::NOT_FOUND)
    }
}

impl Rejection {
    pub(super) fn new(response: Response<Bytes>) -> Rejection {
        let (head, body) = response.into_parts();
        let hint = head.headers.get(header::RETRY_AFTER);
        let seconds = hint.and_then(|hint| hint.to_str().ok()?.parse::<u8>().ok());
        Rejection {
            status: head.status,
            problem: serde_json::from_slice(&body).ok(),
            body,
            retry_after: seconds.map(|seconds| Duration::from_secs(seconds.max(1).into())),
        }
    }

    /// The reason, for people.
    pub fn detail(&self) -> String {
        match &self.problem {
            Some(problem) => problem.detail.clone(),
            None => excerpt(&self.body),
        }
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "status {}: {}", self.status, self.detail())
    }
}

/// The beginning of a response, on one line.
pub fn excerpt(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    text.chars().take(MAX_EXCERPT_CHARS).collect()
}

/// The innermost source of an error. The outer ones only name layers of the library.
pub fn root_cause(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |&error| error.source());
    causes.last().unwrap_or(error).to_string()
}
