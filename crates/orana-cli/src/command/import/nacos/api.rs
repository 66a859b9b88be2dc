//! The HTTP API of Nacos 1 and 2, which r-nacos and Orana serve as well.

use bytes::Bytes;
use hyper::{Method, StatusCode, header};
use orana_core::{ServiceUrl, percent};
use serde_json::Value;

use crate::admin_client::{AdminClient, CHANGE_TIMEOUT, refusal};
use crate::command::import::pipelined_session::credentials;
use crate::failure::{CommandError, FailureKind};

const FORM: &str = "application/x-www-form-urlencoded";
/// Services in one answer.
const SERVICE_PAGE_SIZE: usize = 500;

pub(super) type Fields<'a> = [(&'a str, &'a str)];

pub(super) struct NacosApi<'a> {
    client: &'a AdminClient,
    /// Belongs to the user in the address.
    token: Option<String>,
}

/// A text in a JSON object; empty if it is missing.
pub(super) fn text<'v>(object: &'v Value, name: &str) -> &'v str {
    object.get(name).and_then(Value::as_str).unwrap_or_default()
}

impl NacosApi<'_> {
    /// Orana itself.
    pub(super) fn of_server(client: &AdminClient) -> NacosApi<'_> {
        NacosApi { client, token: None }
    }

    /// Logs in if the address has a user.
    pub(super) async fn log_in<'a>(client: &'a AdminClient, url: &ServiceUrl) -> Result<NacosApi<'a>, CommandError> {
        let mut api = NacosApi { client, token: None };
        if let Some((user, password)) = credentials(url) {
            let fields = [("username", user.as_str()), ("password", password.as_str())];
            let answer = api.send(Method::POST, "/nacos/v1/auth/login", &fields).await?;
            let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
            api.token = Some(text(&answer, "accessToken").to_owned());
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
        let request = self
            .client
            .request_with(Method::GET, &target, &[], Bytes::new(), CHANGE_TIMEOUT);
        match request.await? {
            (StatusCode::NOT_FOUND, _) => Ok(None),
            (status, body) if status.is_success() => Ok(Some(body)),
            (status, body) => Err(refusal(path, status, &body)),
        }
    }

    /// Reads a JSON document.
    pub(super) async fn get(&self, path: &str, fields: &Fields<'_>) -> Result<Value, CommandError> {
        let body = self.find(path, fields).await?;
        let body = body.ok_or_else(|| self.unexpected(path))?;
        serde_json::from_slice(&body).map_err(|_| self.unexpected(path))
    }

    /// Sends a change.
    pub(super) async fn send(&self, method: Method, path: &str, fields: &Fields<'_>) -> Result<Bytes, CommandError> {
        let headers = [(header::CONTENT_TYPE, FORM)];
        let encoded = self.encode(fields);
        // Servers do not read a form in the body of a DELETE.
        let (target, body) = match method == Method::DELETE {
            true => (format!("{path}?{encoded}"), String::new()),
            false => (path.to_owned(), encoded),
        };
        let request = self
            .client
            .request_with(method, &target, &headers, body.into(), CHANGE_TIMEOUT);
        match request.await? {
            (status, body) if status.is_success() => Ok(body),
            (status, body) => Err(refusal(path, status, &body)),
        }
    }

    pub(super) fn unexpected(&self, what: &str) -> CommandError {
        let message = format!("the server does not answer like Nacos 1 or 2: `{what}`");
        CommandError::new(FailureKind::Failed, message)
    }

    /// A page of configurations.
    pub(super) async fn search(&self, namespace: &str, page: usize, size: usize) -> Result<Value, CommandError> {
        let path = "/nacos/v1/cs/configs";
        let (page, size) = (page.to_string(), size.to_string());
        let mut fields = vec![
            ("search", "accurate"),
            ("pageNo", page.as_str()),
            ("pageSize", size.as_str()),
            ("tenant", namespace),
        ];
        // r-nacos looks for names that are empty, and Nacos requires them.
        let all = self.find(path, &fields).await;
        if let Ok(Some(body)) = &all
            && let Ok(found) = serde_json::from_slice::<Value>(body)
            && found.get("pageItems").is_some()
        {
            return Ok(found);
        }
        fields.extend([("dataId", ""), ("group", "")]);
        self.get(path, &fields).await
    }

    /// The names of the clusters of a service. Empty if the server does not report them, like r-nacos.
    pub(super) async fn clusters(&self, namespace: &str, service: &str) -> Result<Vec<String>, CommandError> {
        let fields = [("namespaceId", namespace), ("serviceName", service)];
        let found = match self.find("/nacos/v1/ns/catalog/service", &fields).await {
            Err(error @ CommandError::Message(FailureKind::Unreachable, _)) => return Err(error),
            // The status for an unknown service depends on the version.
            found => found.ok().flatten().unwrap_or_default(),
        };
        let found: Value = serde_json::from_slice(&found).unwrap_or_default();
        let clusters = found.get("clusters").and_then(Value::as_array).into_iter().flatten();
        Ok(clusters.map(|cluster| text(cluster, "name").to_owned()).collect())
    }

    /// The instances that the list of a service leaves out. `count` is the number of all its instances.
    pub(super) async fn disabled_instances(
        &self,
        namespace: &str,
        service: &str,
        count: u64,
    ) -> Result<Vec<Value>, CommandError> {
        let (mut disabled, size) = (Vec::new(), count.to_string());
        for cluster in self.clusters(namespace, service).await? {
            let fields = [
                ("namespaceId", namespace),
                ("serviceName", service),
                ("clusterName", &cluster),
                ("pageNo", "1"),
                ("pageSize", &size),
            ];
            let found = self.get("/nacos/v1/ns/catalog/instances", &fields).await?;
            let all = found.get("list").and_then(Value::as_array).into_iter().flatten();
            disabled.extend(
                all.filter(|one| one.get("enabled") == Some(&Value::Bool(false)))
                    .cloned(),
            );
        }
        Ok(disabled)
    }

    /// The services of a namespace as `GROUP@@NAME`, each with the number of its instances.
    pub(super) async fn services(&self, namespace: &str) -> Result<Vec<(String, u64)>, CommandError> {
        let mut services = Vec::new();
        for page in 1_u32.. {
            let (number, size) = (page.to_string(), SERVICE_PAGE_SIZE.to_string());
            let fields = [
                ("pageNo", number.as_str()),
                ("pageSize", size.as_str()),
                ("namespaceId", namespace),
            ];
            let found = self.get("/nacos/v1/ns/catalog/services", &fields).await?;
            let rows = found.get("serviceList").and_then(Value::as_array);
            let rows = rows.ok_or_else(|| self.unexpected("the list of services"))?;
            services.extend(rows.iter().map(|row| {
                let name = format!("{}@@{}", text(row, "groupName"), text(row, "name"));
                (name, row.get("ipCount").and_then(Value::as_u64).unwrap_or_default())
            }));
            let count = found.get("count").and_then(Value::as_u64).unwrap_or_default();
            if rows.is_empty() || services.len() as u64 >= count {
                break;
            }
        }
        Ok(services)
    }
}
