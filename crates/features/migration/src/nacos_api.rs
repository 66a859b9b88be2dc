//! The HTTP API with which Orana manages a Nacos server: version 1, which Nacos 1 and 2, r-nacos and Orana serve, or the
//! admin API of Nacos 3.
//!
//! ```text
//!  this file: version, login, requests ─▶ responses.rs ─▶ inventory.rs: what a server has ─▶ document.rs: one of these
//! ```
//!
//! A migration also uses `configs.rs`, `naming.rs`, `nodes.rs` and `users.rs`.

mod configs;
mod document;
mod inventory;
mod naming;
mod nodes;
mod responses;
mod users;

use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode, header};
use orana_api::client::{ApiClient, ClientError};
use orana_core::percent;
use orana_wire::nacos::LoginToken;
use serde::de::DeserializeOwned;

pub(crate) use self::configs::tenant;
pub use self::document::{DocumentId, DocumentTimes, NacosDocument};
pub use self::inventory::{ConfigPages, ListedConfig, ListedService};
pub(crate) use self::naming::{NacosService, ServiceCounts};
pub(crate) use self::nodes::{NacosConnection, ServerState};
use self::responses::Envelope;
pub(crate) use self::users::{NacosPermission, NacosUser};

/// Documents that are read or written at the same time.
pub const CONCURRENCY: usize = 16;

const FORM: HeaderValue = HeaderValue::from_static("application/x-www-form-urlencoded");
const LOGIN_V1: &str = "/nacos/v1/auth/login";
const LOGIN_V3: &str = "/nacos/v3/auth/user/login";
const NAMESPACES_V1: &str = "/nacos/v1/console/namespaces";
const NAMESPACE_LIST_V3: &str = "/nacos/v3/admin/core/namespace/list";

/// The parameters of a request.
type Fields = Vec<(&'static str, String)>;

/// The paths and shapes that a server accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApiVersion {
    /// Below `/nacos/v1`.
    V1,
    /// Below `/nacos/v3`.
    V3,
}

/// A session with one server.
#[derive(Clone)]
pub struct NacosApi {
    client: ApiClient,
    version: ApiVersion,
    login: Option<LoginToken>,
    /// If not, no request is tried that only r-nacos accepts. Nacos would log an error for each one.
    pub(crate) may_be_rnacos: bool,
    /// The advice in an error depends on the product.
    to_error: fn(ClientError) -> NacosError,
}

/// Why a request has failed.
#[derive(Debug, thiserror::Error)]
pub enum NacosError {
    /// Another product has rejected the request, or has not responded.
    #[error(transparent)]
    Request(ClientError),
    /// The same for Orana.
    #[error(transparent)]
    Orana(ClientError),
    /// The login has failed.
    #[error("Nacos rejects the username or password")]
    WrongPassword,
    /// The user may not list namespaces.
    #[error("Nacos needs the username and password of an administrator")]
    NoAdministrator,
    /// The response is a refusal, or makes no sense.
    #[error("{0}")]
    Failed(String),
}

impl NacosError {
    /// Whether the server has not responded, so that the failure says nothing about the request.
    pub fn is_unreachable(&self) -> bool {
        matches!(self, NacosError::Request(error) | NacosError::Orana(error) if error.status().is_none())
    }

    /// Whether the server has no such path, service or cluster. The status depends on the release, but the words do not.
    fn is_not_found(&self) -> bool {
        self.mentions("not found")
    }

    /// Whether the server's response contains `text`.
    fn mentions(&self, text: &str) -> bool {
        match self {
            NacosError::Request(error) | NacosError::Orana(error) => error
                .rejection()
                .is_some_and(|rejection| String::from_utf8_lossy(&rejection.body).contains(text)),
            other => other.to_string().contains(text),
        }
    }
}

fn fields<const N: usize>(pairs: [(&'static str, &str); N]) -> Fields {
    pairs
        .into_iter()
        .map(|(name, value)| (name, value.to_owned()))
        .collect()
}

fn is_denial(error: &ClientError) -> bool {
    matches!(error.status(), Some(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN))
}

/// Of the rejections of one question in both versions, the one of the version that the server has.
fn relevant_rejection(v1: ClientError, v3: ClientError) -> ClientError {
    let is_gone = matches!(v1.status(), Some(StatusCode::NOT_FOUND | StatusCode::GONE));
    if is_gone || is_denial(&v3) { v3 } else { v1 }
}

impl NacosApi {
    /// Orana itself, which has both versions. `client` has the credentials.
    pub fn of_orana(client: ApiClient, version: ApiVersion) -> NacosApi {
        NacosApi {
            client: client.with_header(header::CONTENT_TYPE, FORM),
            version,
            login: None,
            may_be_rnacos: true,
            to_error: NacosError::Orana,
        }
    }

    /// Another product. Logs in with a username and password, and finds out which version the server has.
    ///
    /// # Errors
    /// If the server does not respond, or the user is no administrator.
    pub async fn connect(client: ApiClient, user: Option<(&str, &str)>) -> Result<NacosApi, NacosError> {
        let mut api = NacosApi {
            to_error: NacosError::Request,
            ..NacosApi::of_orana(client, ApiVersion::V1)
        };
        let denied = |error: ClientError, denial: NacosError| {
            if is_denial(&error) {
                denial
            } else {
                NacosError::Request(error)
            }
        };
        if let Some((name, password)) = user {
            let account = fields([("username", name), ("password", password)]);
            let answered = api.ask_both(Method::POST, [LOGIN_V1, LOGIN_V3], &account).await;
            let (_, response) = answered.map_err(|error| match denied(error, NacosError::WrongPassword) {
                // Nacos 3.0 responds with status 500.
                error if error.mentions("Handle API Compatibility failed") => NacosError::WrongPassword,
                error => error,
            })?;
            // A server without users may answer with anything.
            api.login = LoginToken::read(&response).ok();
        }
        let paths = [NAMESPACES_V1, NAMESPACE_LIST_V3];
        let answered = api.ask_both(Method::GET, paths, &Fields::new()).await;
        (api.version, _) = answered.map_err(|error| denied(error, NacosError::NoAdministrator))?;
        Ok(api)
    }

    /// The token of this session.
    pub(crate) fn login(&self) -> Option<&LoginToken> {
        self.login.as_ref()
    }

    /// The same session at another node. All nodes accept the same token.
    pub(crate) fn at(&self, client: ApiClient) -> NacosApi {
        NacosApi {
            client: client.with_header(header::CONTENT_TYPE, FORM),
            ..self.clone()
        }
    }

    /// The one of these paths that the server has.
    fn path(&self, v1: &'static str, v3: &'static str) -> &'static str {
        if self.version == ApiVersion::V1 { v1 } else { v3 }
    }

    /// Reads a document that only version 3 puts into an envelope.
    async fn get_either<T: DeserializeOwned>(&self, path: &str, fields: &Fields) -> Result<T, NacosError> {
        match self.version {
            ApiVersion::V1 => self.get(path, fields).await,
            ApiVersion::V3 => self.get_data(path, fields).await,
        }
    }

    /// Nacos 3 rejects most paths of version 1, with a status that depends on the path and on its release.
    async fn ask_both(
        &self,
        method: Method,
        [v1, v3]: [&str; 2],
        fields: &Fields,
    ) -> Result<(ApiVersion, Bytes), ClientError> {
        let rejection = match self.exchange(method.clone(), v1, fields).await {
            Ok(response) => return Ok((ApiVersion::V1, response)),
            // A second attempt with a wrong password would count as another failed login.
            Err(error) if error.status().is_none() || (is_denial(&error) && method == Method::POST) => {
                return Err(error);
            }
            Err(rejection) => rejection,
        };
        match self.exchange(method, v3, fields).await {
            Ok(response) => Ok((ApiVersion::V3, response)),
            Err(error) => Err(relevant_rejection(rejection, error)),
        }
    }

    async fn exchange(&self, method: Method, path: &str, fields: &Fields) -> Result<Bytes, ClientError> {
        let encode = |name: &str, value: &str| format!("{name}={}", percent::encode(value));
        let mut query: Vec<String> = self
            .login
            .iter()
            .map(|login| encode("accessToken", &login.token))
            .collect();
        let mut form: Vec<String> = fields.iter().map(|(name, value)| encode(name, value)).collect();
        // Servers do not read a form in the body of these.
        if method == Method::GET || method == Method::DELETE || method == Method::PATCH {
            query.append(&mut form);
        }
        let target = format!("{path}?{}", query.join("&"));
        let body = Bytes::from(form.join("&"));
        match self.client.exchange(method, target.trim_end_matches('?'), body).await {
            Ok(response) => Ok(response.into_body()),
            Err(mut error) => {
                // Messages show the address, and must not show the token.
                error.url.truncate(error.url.find('?').unwrap_or(error.url.len()));
                Err(error)
            }
        }
    }

    /// Reads an answer. `None` if the status is 404.
    async fn find(&self, path: &str, fields: &Fields) -> Result<Option<Bytes>, NacosError> {
        match self.exchange(Method::GET, path, fields).await {
            Ok(body) => Ok(Some(body)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err((self.to_error)(error)),
        }
    }

    /// Reads a JSON document.
    async fn get<T: DeserializeOwned>(&self, path: &str, fields: &Fields) -> Result<T, NacosError> {
        let body = self.find(path, fields).await?;
        decode(path, &body.ok_or_else(|| unexpected(path, "not found"))?)
    }

    /// Reads the `data` of an answer of version 3.
    async fn get_data<T: DeserializeOwned>(&self, path: &str, fields: &Fields) -> Result<T, NacosError> {
        let envelope: Envelope<T> = self.get(path, fields).await?;
        envelope.into_data().map_err(|reason| unexpected(path, reason))
    }

    /// Sends a change.
    async fn send(&self, method: Method, path: &str, fields: &Fields) -> Result<(), NacosError> {
        let response = self.exchange(method, path, fields).await.map_err(self.to_error)?;
        responses::check_change(&response).map_err(NacosError::Failed)
    }
}

/// Decodes the answer to a request for `path`.
fn decode<T: DeserializeOwned>(path: &str, body: &[u8]) -> Result<T, NacosError> {
    serde_json::from_slice(body).map_err(|error| unexpected(path, error))
}

fn unexpected(path: &str, reason: impl std::fmt::Display) -> NacosError {
    let message = format!("the server does not respond like Nacos: `{path}`: {reason}");
    NacosError::Failed(message)
}
