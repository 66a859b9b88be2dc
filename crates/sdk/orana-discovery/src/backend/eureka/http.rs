//! The HTTP requests to one Eureka server: headers, TLS, and why a request failed.

use std::sync::Arc;

use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use http::{Method, Request, Response, StatusCode};
use orana_api::client::{HttpClient, HttpError, HttpSettings, excerpt};
use orana_tls::TlsClient;
use parking_lot::Mutex;

use super::settings::EurekaSettings;
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls_hint::{demands_tls, describe_http_error};
use crate::error::RegistryErrorKind;

/// Sends requests with the headers of Eureka.
pub(super) struct EurekaHttpClient {
    settings: Arc<EurekaSettings>,
    /// `None` before the first request, and after a failed connection with TLS: the next request reads the
    /// certificates again, which may have been renewed.
    client: Mutex<Option<HttpClient>>,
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
                (RegistryErrorKind::Rejected, "check user and password".to_owned())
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
    pub(super) fn closes_connection(&self) -> bool {
        use RegistryErrorKind::{Rejected, TimedOut, Unreachable};
        matches!(self.kind, Unreachable | TimedOut | Rejected)
    }
}

impl From<EurekaFailure> for SessionError {
    fn from(EurekaFailure { kind, reason }: EurekaFailure) -> SessionError {
        match kind {
            RegistryErrorKind::Rejected => SessionError::Rejected(reason),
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
    pub(super) fn new(settings: Arc<EurekaSettings>) -> EurekaHttpClient {
        EurekaHttpClient {
            settings,
            client: Mutex::default(),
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
        let scheme = if self.settings.tls.is_some() { "https" } else { "http" };
        let mut builder = Request::builder()
            .method(method)
            .uri(format!("{scheme}://{server}{path}"))
            .header(ACCEPT, "application/json")
            // Eureka's rate limiter exempts clients with this name.
            .header("DiscoveryIdentity-Name", "DefaultClient");
        if let Some(authorization) = &self.settings.authorization {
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
        let client = self.client()?;
        let response = client
            .send_accepting_gzip(request)
            .await
            .map_err(|error| self.failure(error))?;
        if let Some(reason) = demands_tls(&response) {
            return Err(EurekaFailure::new(RegistryErrorKind::Unreachable, reason));
        }
        // The client removes this header from a response that it has decompressed.
        match response.headers().get(CONTENT_ENCODING) {
            Some(encoding) if encoding != "identity" => {
                let reason = format!("unexpected content encoding `{}`", excerpt(encoding.as_bytes()));
                Err(EurekaFailure::new(RegistryErrorKind::Failed, reason))
            }
            _ => Ok(response),
        }
    }

    fn client(&self) -> Result<HttpClient, EurekaFailure> {
        let mut current = self.client.lock();
        if let Some(client) = &*current {
            return Ok(client.clone());
        }
        let tls = self.settings.tls.as_ref().map(TlsClient::load).transpose();
        let tls = tls.map_err(|error| EurekaFailure::new(RegistryErrorKind::Unreachable, error.to_string()))?;
        let client = HttpClient::new(HttpSettings {
            tls,
            ..HttpSettings::new(self.settings.server_timeout, self.settings.max_response_bytes)
        });
        Ok(current.insert(client).clone())
    }

    /// Describes a failed request, and drops a client whose certificates may be the cause.
    fn failure(&self, error: HttpError) -> EurekaFailure {
        let mut failure = EurekaFailure::from(error.clone());
        if failure.kind == RegistryErrorKind::Unreachable {
            failure.reason = describe_http_error(&error, self.settings.tls.is_some());
            if self.settings.tls.is_some() {
                *self.client.lock() = None;
            }
        }
        failure
    }
}
