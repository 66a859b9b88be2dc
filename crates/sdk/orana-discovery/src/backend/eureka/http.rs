//! The HTTP requests to one Eureka server: headers, compression, and why a request failed.

use std::io::Read;

use bytes::Bytes;
use flate2::read::GzDecoder;
use http::header::{ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use http::{Method, Request, Response, StatusCode};
use orana_api::client::{HttpClient, HttpError, HttpSettings, excerpt};

use super::settings::EurekaSettings;
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;
use crate::error::RegistryErrorKind;

/// Sends requests with the headers of Eureka.
pub(super) struct EurekaHttpClient {
    client: HttpClient,
    authorization: Option<String>,
    max_response_bytes: usize,
}

/// Why there is no usable response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct EurekaFailure {
    pub(super) kind: RegistryErrorKind,
    pub(super) reason: String,
}

impl EurekaFailure {
    pub(super) fn new(kind: RegistryErrorKind, reason: impl Into<String>) -> EurekaFailure {
        EurekaFailure {
            kind,
            reason: reason.into(),
        }
    }

    /// The failure for an unexpected response.
    pub(super) fn from_response(response: &Response<Bytes>) -> EurekaFailure {
        let status = response.status();
        let (kind, hint) = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                (RegistryErrorKind::Refused, "check user and password".to_owned())
            }
            status if status.is_redirection() => (
                RegistryErrorKind::Failed,
                "redirections are not followed; set the address of the target server".to_owned(),
            ),
            _ => (RegistryErrorKind::Failed, excerpt(response.body())),
        };
        match hint.as_str() {
            "" => EurekaFailure::new(kind, format!("status {status}")),
            hint => EurekaFailure::new(kind, format!("status {status}: {hint}")),
        }
    }

    /// Whether further requests would fail as well.
    pub(super) fn ends_connection(&self) -> bool {
        use RegistryErrorKind::{Refused, TimedOut, Unreachable};
        matches!(self.kind, Unreachable | TimedOut | Refused)
    }
}

impl From<EurekaFailure> for SessionError {
    fn from(EurekaFailure { kind, reason }: EurekaFailure) -> SessionError {
        match kind {
            RegistryErrorKind::Refused => SessionError::Refused(reason),
            _ => SessionError::Unreachable(reason),
        }
    }
}

impl From<HttpError> for EurekaFailure {
    fn from(error: HttpError) -> EurekaFailure {
        let (kind, hint) = match &error {
            HttpError::Invalid(_) => (RegistryErrorKind::Invalid, ""),
            HttpError::NotConnected(_) | HttpError::Closed(_) => (RegistryErrorKind::Unreachable, ""),
            HttpError::TimedOut(_) => (RegistryErrorKind::TimedOut, ""),
            HttpError::TooLong(_) => (RegistryErrorKind::Failed, ", the value of `fetch-limit`"),
        };
        EurekaFailure::new(kind, format!("{error}{hint}"))
    }
}

impl EurekaHttpClient {
    pub(super) fn new(settings: &EurekaSettings) -> EurekaHttpClient {
        EurekaHttpClient {
            client: HttpClient::new(HttpSettings::new(settings.server_timeout, settings.max_response_bytes)),
            authorization: settings.authorization.clone(),
            max_response_bytes: settings.max_response_bytes,
        }
    }

    /// Sends a request to one server. `path` includes the query, and `body` is a JSON document.
    pub(super) async fn send(
        &self,
        server: &ServerAddress,
        method: &Method,
        path: &str,
        body: Option<Bytes>,
    ) -> Result<Response<Bytes>, EurekaFailure> {
        let mut builder = Request::builder()
            .method(method)
            .uri(format!("http://{server}{path}"))
            .header(ACCEPT, "application/json")
            .header(ACCEPT_ENCODING, "gzip")
            // Eureka's rate limiter exempts clients with this name.
            .header("DiscoveryIdentity-Name", "DefaultClient");
        if let Some(authorization) = &self.authorization {
            builder = builder.header(AUTHORIZATION, authorization);
        }
        if body.is_some() {
            builder = builder.header(CONTENT_TYPE, "application/json");
        }
        let request = builder.body(body.unwrap_or_default());
        let request = request.map_err(|error| {
            let reason = format!("cannot build the request: {error}");
            EurekaFailure::new(RegistryErrorKind::Invalid, reason)
        })?;
        let (head, body) = self.client.send(request).await?.into_parts();
        let encoding = head
            .headers
            .get(CONTENT_ENCODING)
            .map_or(&b""[..], |value| value.as_bytes());
        let body = match encoding {
            b"" | b"identity" => body,
            b"gzip" | b"x-gzip" => self.decompress(&body)?,
            other => {
                let reason = format!("unexpected content encoding `{}`", String::from_utf8_lossy(other));
                return Err(EurekaFailure::new(RegistryErrorKind::Failed, reason));
            }
        };
        Ok(Response::from_parts(head, body))
    }

    fn decompress(&self, compressed: &[u8]) -> Result<Bytes, EurekaFailure> {
        let mut body = Vec::new();
        let bound = u64::try_from(self.max_response_bytes).unwrap_or(u64::MAX);
        let read = GzDecoder::new(compressed)
            .take(bound.saturating_add(1))
            .read_to_end(&mut body);
        read.map_err(|error| {
            let reason = format!("cannot decompress the response: {error}");
            EurekaFailure::new(RegistryErrorKind::Failed, reason)
        })?;
        if body.len() > self.max_response_bytes {
            return Err(HttpError::TooLong(self.max_response_bytes).into());
        }
        Ok(body.into())
    }
}
