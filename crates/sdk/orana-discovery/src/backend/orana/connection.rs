//! The HTTP/2 connection to one server. All requests of a session and its stream of events share it.

use std::time::Duration;

use http::{StatusCode, header};
use orana_api::client::{ApiClient, ClientError, ClientFailure, ConnectionMode, HttpError, HttpSettings};
use orana_tls::TlsClient;

use super::settings::OranaSettings;
use crate::backend::server_address::ServerAddress;
use crate::error::RegistryErrorKind;

/// Time in which a server must accept a connection and answer the first request.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 << 20;
/// A silent server is given up after twice this time at the latest.
const MAX_PING_INTERVAL: Duration = Duration::from_secs(10);
/// Of a rejected request. A member cannot tell apart the clients of one host that ask for a lease, so another one can
/// take the turn of this one.
const MAX_ATTEMPTS: usize = 4;

/// A connection. It opens with the first request, and closes with its last clone and its last response.
#[derive(Clone)]
pub(super) struct ApiConnection {
    pub(super) server: ServerAddress,
    pub(super) api: ApiClient,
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

impl ApiConnection {
    /// Reads the files for TLS, so that each new connection uses renewed certificates.
    pub(super) fn new(server: &ServerAddress, settings: &OranaSettings) -> Result<ApiConnection, RequestFailure> {
        let tls = settings.tls.as_ref().map(TlsClient::load).transpose();
        let tls = tls.map_err(|error| RequestFailure::new(RegistryErrorKind::Unreachable, error.to_string()))?;
        let scheme = if tls.is_some() { "https" } else { "http" };
        // A short session needs no pings, because its renewals come sooner.
        let ping_interval = MAX_PING_INTERVAL.min(settings.session_timeout / 2);
        let http = HttpSettings {
            // The session limits the time of each request, together with the wait for a connection.
            timeout: Duration::MAX,
            connect_timeout: CONNECT_TIMEOUT,
            max_response_bytes: MAX_RESPONSE_BYTES,
            tls,
            connections: ConnectionMode::Multiplexed { ping_interval },
            proxy: None,
        };
        let mut api = ApiClient::new(format!("{scheme}://{server}"), http).in_namespace(&settings.namespace);
        if let Some(authorization) = &settings.authorization {
            api = api.with_header(header::AUTHORIZATION, authorization.clone());
        }
        Ok(ApiConnection {
            server: server.clone(),
            api,
        })
    }
}

impl RequestFailure {
    pub(super) fn new(kind: RegistryErrorKind, reason: impl Into<String>) -> RequestFailure {
        RequestFailure {
            kind,
            reason: reason.into(),
            status: None,
            retry_after: None,
        }
    }

    fn is_unavailable(&self) -> bool {
        self.status == Some(StatusCode::SERVICE_UNAVAILABLE)
    }

    pub(super) fn is_forbidden(&self) -> bool {
        self.status == Some(StatusCode::FORBIDDEN)
    }

    pub(super) fn is_not_found(&self) -> bool {
        self.status == Some(StatusCode::NOT_FOUND)
    }
}

/// Sends a request, and again if the server is unavailable. A member without quorum rejects a registration
/// once. The session moves to the majority when that member ends its stream of events, if it can reach it.
pub(super) async fn repeat_if_rejected<T, F: Future<Output = Result<T, ClientError>>>(
    request: impl Fn() -> F,
) -> Result<T, RequestFailure> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        match request().await.map_err(RequestFailure::from) {
            Err(failure) if failure.is_unavailable() && failure.retry_after.is_none() && attempts < MAX_ATTEMPTS => {}
            result => return result,
        }
    }
}

impl From<ClientError> for RequestFailure {
    /// The reason leaves out the URL, because a `RegistryError` names server and subject itself.
    fn from(error: ClientError) -> RequestFailure {
        RequestFailure {
            kind: match &error.failure {
                ClientFailure::Http(HttpError::Invalid(_)) => RegistryErrorKind::Invalid,
                ClientFailure::Http(_) => RegistryErrorKind::Unreachable,
                ClientFailure::Rejected(rejection) => kind_of_status(rejection.status),
                ClientFailure::Undecodable(_) => RegistryErrorKind::Failed,
            },
            reason: error.failure.to_string(),
            status: error.status(),
            retry_after: error.rejection().and_then(|rejection| rejection.retry_after),
        }
    }
}

fn kind_of_status(status: StatusCode) -> RegistryErrorKind {
    match status {
        StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE | StatusCode::UNPROCESSABLE_ENTITY => {
            RegistryErrorKind::Invalid
        }
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::MISDIRECTED_REQUEST => {
            RegistryErrorKind::Rejected
        }
        StatusCode::SERVICE_UNAVAILABLE => RegistryErrorKind::Unreachable,
        _ => RegistryErrorKind::Failed,
    }
}
