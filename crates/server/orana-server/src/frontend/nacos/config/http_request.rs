//! An HTTP request to the configuration service.

use std::net::IpAddr;

use axum::extract::{ConnectInfo, FromRequest, FromRequestParts, Request};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::error::ConfigError;
use super::place::ConfigId;
use super::releases::ConfigClient;
use super::service::{ConfigAuthor, MAX_CONTENT_BYTES};
use crate::app::RunningServer;
use crate::frontend::nacos::http::{RequestParameters, running_server};
use crate::http::{HttpConnection, HttpState};

/// A form has up to three bytes for each one of a text.
const MAX_FORM_BYTES: usize = 3 * MAX_CONTENT_BYTES + (64 << 10);

/// Requests above this size wait until few enough others are in memory.
const LARGE_FORM_BYTES: u64 = 1 << 20;
static LARGE_FORMS: Semaphore = Semaphore::const_new(16);

/// Parameters and client of a request.
pub(super) struct ConfigRequest {
    pub(super) server: RunningServer,
    pub(super) parameters: RequestParameters,
    client: IpAddr,
    _permit: Option<SemaphorePermit<'static>>,
}

impl ConfigRequest {
    /// The first of these parameters that is not empty.
    pub(super) fn text(&self, names: &[&str]) -> &str {
        let mut texts = names.iter().map(|name| self.parameters.text(name));
        texts.find(|text| !text.is_empty()).unwrap_or_default()
    }

    /// A number; `default` if it is missing.
    pub(super) fn number(&self, name: &str, default: usize) -> Result<usize, ConfigError> {
        match self.parameters.text(name) {
            "" => Ok(default),
            text => text
                .parse()
                .map_err(|_| ConfigError::Invalid(format!("Param '{name}' is illegal, it must be a number."))),
        }
    }

    /// A header, unless it is empty.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        Some(self.parameters.header(name).trim()).filter(|value| !value.is_empty())
    }

    /// The configuration that the request names. Newer APIs use other names for tenant and group.
    pub(super) fn config_id(&self) -> Result<ConfigId, ConfigError> {
        ConfigId::new(
            self.text(&["tenant", "namespaceId"]),
            self.text(&["group", "groupName"]),
            self.text(&["dataId"]),
        )?
        .readable()
    }

    pub(super) fn author(&self) -> ConfigAuthor {
        ConfigAuthor {
            user: self.text(&["src_user"]).to_owned(),
            address: self.client().address,
        }
    }

    pub(super) fn client(&self) -> ConfigClient {
        ConfigClient {
            address: self.client.to_canonical().to_string(),
            tag: self.header("Vipserver-Tag").unwrap_or_default().to_owned(),
        }
    }
}

impl FromRequest<HttpState> for ConfigRequest {
    type Rejection = Response;

    async fn from_request(request: Request, state: &HttpState) -> Result<ConfigRequest, Response> {
        let server = running_server(state).map_err(IntoResponse::into_response)?;
        let (mut parts, body) = request.into_parts();
        let connection = ConnectInfo::<HttpConnection>::from_request_parts(&mut parts, state).await;
        let ConnectInfo(connection) = connection.map_err(IntoResponse::into_response)?;
        let length = parts.headers.get(header::CONTENT_LENGTH);
        let length = length.and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
        let is_large = match length {
            Some(length) => length > LARGE_FORM_BYTES,
            None => parts.headers.contains_key(header::TRANSFER_ENCODING),
        };
        let permit = match is_large {
            // The semaphore is never closed.
            true => LARGE_FORMS.acquire().await.ok(),
            false => None,
        };
        let parameters = RequestParameters::read(Request::from_parts(parts, body), MAX_FORM_BYTES).await;
        let parameters = parameters.map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()).into_response())?;
        Ok(ConfigRequest {
            server,
            parameters,
            client: connection.client.ip(),
            _permit: permit,
        })
    }
}
