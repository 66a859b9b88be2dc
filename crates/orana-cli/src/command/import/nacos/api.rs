//! The HTTP API of Nacos 1 and 2, which r-nacos and Orana serve as well.

use bytes::Bytes;
use http::{HeaderValue, Method, header};
use orana_api::client::{ApiClient, ClientError};
use orana_core::{ServiceUrl, percent};
use serde::de::DeserializeOwned;

use super::answers::{
    ConfigurationPage, InstanceRow, InstanceRows, Login, NamespaceList, NamespaceRow, ServiceDetails, ServicePage,
    ServiceRow,
};
use crate::client_failure::foreign_failure;
use crate::command::import::pipelined_session::credentials;
use crate::failure::{CommandError, FailureKind};
use crate::server_args::{CHANGE_TIMEOUT, ServerArgs};

pub(super) const CONFIGS: &str = "/nacos/v1/cs/configs";
pub(super) const NAMESPACES: &str = "/nacos/v1/console/namespaces";

const FORM: HeaderValue = HeaderValue::from_static("application/x-www-form-urlencoded");
/// Services in one answer.
const SERVICE_PAGE_SIZE: usize = 500;

pub(super) type Fields<'a> = [(&'a str, &'a str)];

pub(super) struct NacosApi {
    client: ApiClient,
    /// Belongs to the user in the address.
    token: Option<String>,
    /// The advice in an error depends on the product.
    to_error: fn(ClientError) -> CommandError,
}

impl NacosApi {
    /// Orana itself.
    pub(super) fn of_server(server: &ServerArgs) -> Result<NacosApi, CommandError> {
        Ok(NacosApi {
            client: server.api(CHANGE_TIMEOUT)?.with_header(header::CONTENT_TYPE, FORM),
            token: None,
            to_error: CommandError::from,
        })
    }

    /// Another product. Logs in if the address has a user.
    pub(super) async fn log_in(client: &ApiClient, url: &ServiceUrl) -> Result<NacosApi, CommandError> {
        let mut api = NacosApi {
            client: client.clone().with_header(header::CONTENT_TYPE, FORM),
            token: None,
            to_error: foreign_failure,
        };
        if let Some((user, password)) = credentials(url) {
            let fields = [("username", user.as_str()), ("password", password.as_str())];
            let answer = api.send(Method::POST, "/nacos/v1/auth/login", &fields).await?;
            // A server without users may answer with anything.
            let login: Login = serde_json::from_slice(&answer).unwrap_or_default();
            api.token = Some(login.access_token);
        }
        Ok(api)
    }

    fn encode(&self, fields: &Fields<'_>) -> String {
        let token = self.token.as_ref().map(|token| ("accessToken", token.as_str()));
        let fields = fields.iter().copied().chain(token);
        let pairs = fields.map(|(name, value)| format!("{name}={}", percent::encode(value)));
        pairs.collect::<Vec<_>>().join("&")
    }

    /// Reads an answer. `None` if the status is 404.
    pub(super) async fn find(&self, path: &str, fields: &Fields<'_>) -> Result<Option<Bytes>, CommandError> {
        let target = format!("{path}?{}", self.encode(fields));
        match self.client.exchange(Method::GET, &target, Bytes::new()).await {
            Ok(response) => Ok(Some(response.into_body())),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err((self.to_error)(error)),
        }
    }

    /// Reads a JSON document.
    pub(super) async fn get<T: DeserializeOwned>(&self, path: &str, fields: &Fields<'_>) -> Result<T, CommandError> {
        let body = self.find(path, fields).await?;
        decode(path, &body.ok_or_else(|| unexpected(path, "not found"))?)
    }

    /// Sends a change.
    pub(super) async fn send(&self, method: Method, path: &str, fields: &Fields<'_>) -> Result<Bytes, CommandError> {
        let form = self.encode(fields);
        // Servers do not read a form in the body of a DELETE.
        let response = if method == Method::DELETE {
            let target = format!("{path}?{form}");
            self.client.exchange(method, &target, Bytes::new()).await
        } else {
            self.client.exchange(method, path, form.into()).await
        };
        Ok(response.map_err(self.to_error)?.into_body())
    }

    pub(super) async fn namespaces(&self) -> Result<Vec<NamespaceRow>, CommandError> {
        Ok(self.get::<NamespaceList>(NAMESPACES, &[]).await?.data)
    }

    /// A page of configurations, counted from 1.
    pub(super) async fn search(
        &self,
        namespace: &str,
        page: usize,
        size: usize,
    ) -> Result<ConfigurationPage, CommandError> {
        let page = page.to_string();
        let size = size.to_string();
        let mut fields = vec![
            ("search", "accurate"),
            ("pageNo", page.as_str()),
            ("pageSize", size.as_str()),
            ("tenant", namespace),
        ];
        // r-nacos looks for names that are empty, and Nacos requires them.
        if let Ok(found) = self.get::<ConfigurationPage>(CONFIGS, &fields).await
            && found.page_items.is_some()
        {
            return Ok(found);
        }
        fields.extend([("dataId", ""), ("group", "")]);
        self.get(CONFIGS, &fields).await
    }

    /// The names of the clusters of a service. Empty if the server does not report them, like r-nacos.
    pub(super) async fn clusters(&self, namespace: &str, service: &str) -> Result<Vec<String>, CommandError> {
        let fields = [("namespaceId", namespace), ("serviceName", service)];
        match self
            .get::<ServiceDetails>("/nacos/v1/ns/catalog/service", &fields)
            .await
        {
            Ok(found) => Ok(found.clusters.into_iter().map(|cluster| cluster.name).collect()),
            Err(error @ CommandError::Message(FailureKind::Unreachable, _)) => Err(error),
            // The status for an unknown service depends on the version.
            Err(_) => Ok(Vec::new()),
        }
    }

    /// The instances of `GROUP@@NAME` that clients get, healthy or not.
    pub(super) async fn instances(&self, namespace: &str, service: &str) -> Result<Vec<InstanceRow>, CommandError> {
        let fields = [
            ("serviceName", service),
            ("namespaceId", namespace),
            ("healthyOnly", "false"),
        ];
        Ok(self
            .get::<InstanceRows>("/nacos/v1/ns/instance/list", &fields)
            .await?
            .hosts)
    }

    /// The instances that the list of a service leaves out. `count` is the number of all its instances.
    pub(super) async fn disabled_instances(
        &self,
        namespace: &str,
        service: &str,
        count: usize,
    ) -> Result<Vec<InstanceRow>, CommandError> {
        let mut disabled = Vec::new();
        let size = count.to_string();
        for cluster in self.clusters(namespace, service).await? {
            let fields = [
                ("namespaceId", namespace),
                ("serviceName", service),
                ("clusterName", &cluster),
                ("pageNo", "1"),
                ("pageSize", &size),
            ];
            let found: InstanceRows = self.get("/nacos/v1/ns/catalog/instances", &fields).await?;
            let is_disabled = |row: &InstanceRow| matches!(row, InstanceRow::Valid(instance) if !instance.enabled);
            disabled.extend(found.hosts.into_iter().filter(is_disabled));
        }
        Ok(disabled)
    }

    /// The services of a namespace.
    pub(super) async fn services(&self, namespace: &str) -> Result<Vec<ServiceRow>, CommandError> {
        let mut services = Vec::new();
        let size = SERVICE_PAGE_SIZE.to_string();
        for page in 1_u32.. {
            let page = page.to_string();
            let fields = [("pageNo", &*page), ("pageSize", &*size), ("namespaceId", namespace)];
            let found: ServicePage = self.get("/nacos/v1/ns/catalog/services", &fields).await?;
            let is_empty = found.service_list.is_empty();
            services.extend(found.service_list);
            if is_empty || services.len() >= found.count.unwrap_or_default() {
                break;
            }
        }
        Ok(services)
    }
}

/// Decodes the answer to a request for `path`.
pub(super) fn decode<T: DeserializeOwned>(path: &str, body: &[u8]) -> Result<T, CommandError> {
    serde_json::from_slice(body).map_err(|error| unexpected(path, error))
}

fn unexpected(path: &str, reason: impl std::fmt::Display) -> CommandError {
    let message = format!("the server does not answer like Nacos 1 or 2: `{path}`: {reason}");
    CommandError::new(FailureKind::Failed, message)
}
