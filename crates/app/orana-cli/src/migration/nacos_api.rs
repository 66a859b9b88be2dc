//! The HTTP API with which `orana import` and `orana export` manage a Nacos server: version 1, which Nacos 1 and 2,
//! r-nacos and Orana serve, or the admin API of Nacos 3.
//!
//! ```text
//!  this file: version, login, requests ─▶ responses.rs ─▶ inventory.rs: what a server has ─▶ document.rs: one of these
//! ```

mod document;
mod inventory;
mod responses;

use bytes::Bytes;
use http::{HeaderValue, Method, StatusCode, header};
use orana_api::client::{ApiClient, ClientError};
use orana_core::{Secret, ServiceUrl, percent};
use serde::de::DeserializeOwned;

pub(crate) use self::document::{DocumentId, DocumentTimes, NacosDocument};
pub(crate) use self::inventory::{ConfigPages, ListedConfig};
use self::responses::{Envelope, Login};
use crate::args::server_args::{CHANGE_TIMEOUT, ServerArgs, registry_client};
use crate::discovery::registry::credentials;
use crate::failure::client_failure::foreign_failure;
use crate::failure::{CommandError, FailureKind};

/// Documents that are read or written at the same time.
pub(crate) const CONCURRENCY: usize = 16;

const DEFAULT_PORT: u16 = 8848;
/// The parameters that an address may have.
const ADDRESS_PARAMETERS: [&str; 7] = [
    "backup",
    "password",
    "ssl-ca",
    "ssl-certificate",
    "ssl-enabled",
    "ssl-key",
    "username",
];
const FORM: HeaderValue = HeaderValue::from_static("application/x-www-form-urlencoded");
const LOGIN_V1: &str = "/nacos/v1/auth/login";
const LOGIN_V3: &str = "/nacos/v3/auth/user/login";
const NAMESPACES_V1: &str = "/nacos/v1/console/namespaces";
const NAMESPACE_LIST_V3: &str = "/nacos/v3/admin/core/namespace/list";

/// The parameters of a request.
type Fields = Vec<(&'static str, String)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ApiVersion {
    V1,
    V3,
}

pub(crate) struct NacosApi {
    client: ApiClient,
    version: ApiVersion,
    /// Belongs to the user in the address.
    token: Option<Secret>,
    /// The advice in an error depends on the product.
    to_error: fn(ClientError) -> CommandError,
}

/// `HOST:PORT` of an address `nacos://…`.
pub(crate) fn server_address(url: &ServiceUrl) -> String {
    let host = url.host().unwrap_or_default();
    format!("{host}:{}", url.port().unwrap_or(DEFAULT_PORT))
}

/// Rejects the parts of an address that would be ignored. The address of a Dubbo application selects a namespace, and
/// a command that passes over that would copy or delete in all of them. `selection` is the option that does it here.
pub(crate) fn check_address(url: &ServiceUrl, selection: &str) -> Result<(), CommandError> {
    let usage = |message: String| Err(CommandError::new(FailureKind::Usage, message));
    let mut keys = url.parameters().map(|(key, _)| key);
    if let Some(key) = keys.find(|key| !ADDRESS_PARAMETERS.contains(key)) {
        return usage(format!(
            "the address of Nacos must not have the parameter `{key}`; `{selection}` selects a namespace"
        ));
    }
    if url
        .path()
        .is_some_and(|path| !["", "nacos"].contains(&path.trim_matches('/')))
    {
        return usage(format!(
            "the address of Nacos can have no other path than `/nacos`; `{selection}` selects a namespace"
        ));
    }
    Ok(())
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
    /// Orana itself, which has both versions.
    pub(crate) fn of_server(server: &ServerArgs, version: ApiVersion) -> Result<NacosApi, CommandError> {
        Ok(NacosApi {
            client: server.api(CHANGE_TIMEOUT)?.with_header(header::CONTENT_TYPE, FORM),
            version,
            token: None,
            to_error: CommandError::from,
        })
    }

    /// Another product. Logs in if the address has a user, and finds out which version the server has.
    pub(crate) async fn connect(url: &ServiceUrl) -> Result<NacosApi, CommandError> {
        let address = server_address(url);
        let mut api = NacosApi {
            client: registry_client(url, &address)?.with_header(header::CONTENT_TYPE, FORM),
            version: ApiVersion::V1,
            token: None,
            to_error: foreign_failure,
        };
        let denied = |error: ClientError, message: &str| {
            if is_denial(&error) {
                CommandError::new(FailureKind::Forbidden, format_args!("`{address}` {message}"))
            } else {
                foreign_failure(error)
            }
        };
        if let Some((user, password)) = credentials(url) {
            let account = fields([("username", &user), ("password", &password)]);
            let answered = api.ask_both(Method::POST, [LOGIN_V1, LOGIN_V3], &account).await;
            let (_, response) = answered.map_err(|error| denied(error, "rejects the username or password"))?;
            // A server without users may answer with anything.
            let login: Login = serde_json::from_slice(&response).unwrap_or_default();
            api.token = Some(login.access_token);
        }
        let paths = [NAMESPACES_V1, NAMESPACE_LIST_V3];
        let answered = api.ask_both(Method::GET, paths, &Fields::new()).await;
        let hint = "needs a user with the role of an administrator; give it in the address, as in \
                      `nacos://USER:PASSWORD@HOST`";
        let (version, _) = answered.map_err(|error| denied(error, hint))?;
        api.version = version;
        Ok(api)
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
            .token
            .iter()
            .map(|token| encode("accessToken", token.expose()))
            .collect();
        let mut form: Vec<String> = fields.iter().map(|(name, value)| encode(name, value)).collect();
        // Servers do not read a form in the body of these.
        if method == Method::GET || method == Method::DELETE {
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
    async fn find(&self, path: &str, fields: &Fields) -> Result<Option<Bytes>, CommandError> {
        match self.exchange(Method::GET, path, fields).await {
            Ok(body) => Ok(Some(body)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err((self.to_error)(error)),
        }
    }

    /// Reads a JSON document.
    async fn get<T: DeserializeOwned>(&self, path: &str, fields: &Fields) -> Result<T, CommandError> {
        let body = self.find(path, fields).await?;
        decode(path, &body.ok_or_else(|| unexpected(path, "not found"))?)
    }

    /// Reads the `data` of an answer of version 3.
    async fn get_data<T: DeserializeOwned>(&self, path: &str, fields: &Fields) -> Result<T, CommandError> {
        let envelope: Envelope<T> = self.get(path, fields).await?;
        envelope.into_data().map_err(|reason| unexpected(path, reason))
    }

    /// Sends a change.
    async fn send(&self, method: Method, path: &str, fields: &Fields) -> Result<(), CommandError> {
        let response = self.exchange(method, path, fields).await.map_err(self.to_error)?;
        responses::check_change(&response).map_err(|reason| CommandError::new(FailureKind::Failed, reason))
    }
}

/// Decodes the answer to a request for `path`.
fn decode<T: DeserializeOwned>(path: &str, body: &[u8]) -> Result<T, CommandError> {
    serde_json::from_slice(body).map_err(|error| unexpected(path, error))
}

fn unexpected(path: &str, reason: impl std::fmt::Display) -> CommandError {
    let message = format!("the server does not respond like Nacos: `{path}`: {reason}");
    CommandError::new(FailureKind::Failed, message)
}
