//! The operations of Eureka's REST API. Each one is sent to one server after the other until a server
//! returns a valid response.

use std::sync::Arc;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Response, StatusCode};
use orana_core::percent;
use orana_core::registry::CLUSTER_ID_HEADER;
use orana_wire::eureka::{
    AppInstanceKey, Applications, InstanceInfo, decode_application, decode_applications, decode_instance,
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::http::{EurekaFailure, EurekaHttpClient};
use super::server_selector::ServerSelector;
use super::settings::EurekaSettings;
use crate::backend::data_history::DataHistory;
use crate::error::RegistryErrorKind;

/// Responses above this size are decoded on a blocking thread.
const MIN_BLOCKING_DECODE_BYTES: usize = 1 << 20;

/// The client for the servers of one Eureka registry.
pub(super) struct EurekaApi {
    settings: Arc<EurekaSettings>,
    http: EurekaHttpClient,
    selector: Mutex<ServerSelector>,
    /// Eureka has no sessions, so each valid response counts as a connection.
    pub(super) history: DataHistory,
}

impl EurekaApi {
    pub(super) fn new(settings: Arc<EurekaSettings>) -> EurekaApi {
        EurekaApi {
            http: EurekaHttpClient::new(Arc::clone(&settings)),
            selector: Mutex::new(ServerSelector::new(settings.servers.len())),
            history: DataHistory::default(),
            settings,
        }
    }

    /// Reads the full registry.
    pub(super) async fn fetch_all(&self) -> Result<Applications, EurekaFailure> {
        self.request(Method::GET, "apps/", None, decode_registry).await
    }

    /// Reads the latest changes. `None` if the server has deltas disabled.
    pub(super) async fn fetch_delta(&self) -> Result<Option<Applications>, EurekaFailure> {
        self.request(Method::GET, "apps/delta", None, |response| match response.status() {
            StatusCode::FORBIDDEN | StatusCode::NOT_FOUND => Ok(None),
            _ => decode_registry(response).map(Some),
        })
        .await
    }

    /// Reads the instances of one application.
    pub(super) async fn fetch_application(&self, name: &str) -> Result<Applications, EurekaFailure> {
        let path = format!("apps/{}", percent_encoded(&name.to_uppercase()));
        self.request(Method::GET, &path, None, |response| match exists(&response)? {
            true => {
                decode_application(response.body()).map_err(|reason| decode_failure(&response, &reason.to_string()))
            }
            false => Ok(Applications::default()),
        })
        .await
    }

    /// Reads one instance, bypassing the server's caches.
    pub(super) async fn fetch_instance(&self, id: &AppInstanceKey) -> Result<Option<InstanceInfo>, EurekaFailure> {
        self.request(Method::GET, &instance_path(id), None, |response| {
            match exists(&response)? {
                true => decode_instance(response.body())
                    .map(Some)
                    .map_err(|reason| decode_failure(&response, &reason.to_string())),
                false => Ok(None),
            }
        })
        .await
    }

    pub(super) async fn register(&self, instance: &InstanceInfo) -> Result<(), EurekaFailure> {
        let path = format!("apps/{}", percent_encoded(&instance.app));
        let body = Bytes::from(instance.to_json());
        self.request(Method::POST, &path, Some(body), |response| check_success(&response))
            .await
    }

    /// Renews a lease. Returns `false` if the server does not know the instance, or only an older state.
    pub(super) async fn renew(&self, instance: &InstanceInfo) -> Result<bool, EurekaFailure> {
        let path = format!(
            "{}?status={}&lastDirtyTimestamp={}",
            instance_path(&AppInstanceKey::of(instance)),
            instance.status.name(),
            instance.last_dirty
        );
        self.request(Method::PUT, &path, None, |response| exists(&response))
            .await
    }

    pub(super) async fn cancel(&self, id: &AppInstanceKey) -> Result<(), EurekaFailure> {
        self.request(Method::DELETE, &instance_path(id), None, |response| {
            exists(&response).map(drop)
        })
        .await
    }

    /// Sends a request to one server after the other and returns the first valid response. `body` is a JSON
    /// document.
    async fn request<T: Send + 'static>(
        &self,
        method: Method,
        path: &str,
        body: Option<Bytes>,
        read: fn(Response<Bytes>) -> Result<T, EurekaFailure>,
    ) -> Result<T, EurekaFailure> {
        let path = format!("{}/{path}", self.settings.context_path);
        let candidates = self.selector.lock().candidates(Instant::now());
        let mut failures = Vec::new();
        for index in candidates {
            let Some(server) = self.settings.servers.get(index) else {
                continue;
            };
            let response = self.http.send(server, &method, &path, body.clone()).await;
            let cluster = response.as_ref().ok().and_then(cluster_id);
            let result = match response {
                Ok(response) if response.body().len() > MIN_BLOCKING_DECODE_BYTES => {
                    tokio::task::spawn_blocking(move || read(response))
                        .await
                        .unwrap_or_else(|error| Err(EurekaFailure::new(RegistryErrorKind::Failed, error.to_string())))
                }
                Ok(response) => read(response),
                Err(failure) => Err(failure),
            };
            match result {
                Ok(result) => {
                    self.selector.lock().record_success(index, Instant::now());
                    self.history.record_connection(cluster, Instant::now());
                    return Ok(result);
                }
                Err(failure) => failures.push(EurekaFailure {
                    reason: format!("{server}: {}", failure.reason),
                    ..failure
                }),
            }
        }
        Err(combine_failures(&failures))
    }
}

/// Combines the failures of several servers into one. Its kind is the most temporary one.
fn combine_failures(failures: &[EurekaFailure]) -> EurekaFailure {
    use RegistryErrorKind::{Failed, Rejected, TimedOut, Unreachable};
    let reasons: Vec<_> = failures.iter().map(|failure| failure.reason.as_str()).collect();
    let kind = [Unreachable, TimedOut, Failed, Rejected]
        .into_iter()
        .find(|kind| failures.iter().any(|failure| failure.kind == *kind));
    EurekaFailure::new(
        kind.or(failures.first().map(|failure| failure.kind)).unwrap_or(Failed),
        reasons.join("; "),
    )
}

fn cluster_id(response: &Response<Bytes>) -> Option<String> {
    Some(response.headers().get(CLUSTER_ID_HEADER)?.to_str().ok()?.to_owned())
}

fn check_success(response: &Response<Bytes>) -> Result<(), EurekaFailure> {
    match response.status().is_success() {
        true => Ok(()),
        false => Err(EurekaFailure::from_response(response)),
    }
}

/// Whether the server knows the instance of the request.
fn exists(response: &Response<Bytes>) -> Result<bool, EurekaFailure> {
    match response.status() {
        StatusCode::NOT_FOUND => Ok(false),
        _ => check_success(response).map(|()| true),
    }
}

fn decode_registry(response: Response<Bytes>) -> Result<Applications, EurekaFailure> {
    check_success(&response)?;
    decode_applications(response.body()).map_err(|reason| decode_failure(&response, &reason.to_string()))
}

fn decode_failure(response: &Response<Bytes>, reason: &str) -> EurekaFailure {
    let content_type = response.headers().get(CONTENT_TYPE);
    let reason = match content_type.and_then(|value| value.to_str().ok()) {
        None | Some("") => format!("invalid response: {reason}"),
        Some(kind) => format!("invalid response of type `{kind}`: {reason}"),
    };
    EurekaFailure::new(RegistryErrorKind::Failed, reason)
}

fn instance_path(id: &AppInstanceKey) -> String {
    format!("apps/{}/{}", percent_encoded(&id.app), percent_encoded(&id.id))
}

/// Encodes a path segment, in which `+` is a literal plus and a space must be `%20`.
fn percent_encoded(text: &str) -> String {
    percent::encode(text).replace('+', "%20")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_combined_failure_names_every_server_and_has_the_most_temporary_kind() {
        let of = |kind, reason: &str| EurekaFailure::new(kind, reason);
        let failure = combine_failures(&[
            of(RegistryErrorKind::Rejected, "a: no"),
            of(RegistryErrorKind::Unreachable, "b: no connection"),
        ]);
        assert_eq!(failure, of(RegistryErrorKind::Unreachable, "a: no; b: no connection"));
        assert_eq!(
            combine_failures(&[of(RegistryErrorKind::Rejected, "a")]).kind,
            RegistryErrorKind::Rejected
        );
    }

    #[test]
    fn names_are_encoded_as_path_segments() {
        let index = AppInstanceKey {
            app: "A SHOP".into(),
            id: "h:a_shop:1".into(),
        };
        assert_eq!(instance_path(&index), "apps/A%20SHOP/h%3Aa_shop%3A1");
    }
}
