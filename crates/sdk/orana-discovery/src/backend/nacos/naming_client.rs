//! The requests of the naming service: query, list, register. None waits for a connection.

use std::collections::HashSet;
use std::sync::Arc;

use futures_util::future::try_join_all;
use http::Method;
use orana_core::{ServiceUrl, UrlPool};
use orana_wire::nacos::naming::{
    BatchInstanceRequest, InstanceRequest, NacosServiceKey, PersistentInstanceRequest, RegisterOp, ServiceInfo,
    ServiceListRequest, ServiceQueryRequest,
};
use orana_wire::nacos::{Instance, ResponseError, ResultStatus, ServiceName};

use super::error::NacosRequestError;
use super::form_request;
use super::grpc_client::NacosGrpcClient;
use super::instance_list::InstanceList;
use super::registrations::RegistrationBatch;
use super::service_selection::{ServiceSelection, matches_query, select_services};
use super::settings::NacosSettings;
use crate::error::RegistryError;
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;
use orana_api::client::excerpt;

/// The number of service names per request.
const PAGE_SIZE: u32 = 500;

/// The maximum number of requests for names.
const MAX_PAGES: u32 = 1000;

impl NacosSettings {
    /// The identification of a service in a request.
    pub(crate) fn service_location(&self, service: &str) -> NacosServiceKey {
        NacosServiceKey {
            namespace: self.namespace.to_string(),
            service_name: service.to_owned(),
            group_name: self.group.to_string(),
        }
    }
}

/// Reads the instances of a service.
pub(super) async fn query_service(client: &NacosGrpcClient, service: &str) -> Result<ServiceInfo, NacosRequestError> {
    let request = ServiceQueryRequest::new(client.settings.service_location(service), String::new(), false, 0);
    complete_list(client.call(&request).await?.service_info)
}

/// Returns the list of a response, or an error if it is missing.
pub(crate) fn complete_list(info: Option<ServiceInfo>) -> Result<ServiceInfo, NacosRequestError> {
    let complete = info.filter(|info| info.hosts.is_some());
    complete.ok_or_else(|| NacosRequestError::Fault(ResponseError::Malformed("the response contains no list".into())))
}

/// The names of all Dubbo services in the configured group.
pub(super) async fn list_services(client: &NacosGrpcClient) -> Result<Vec<ServiceName>, NacosRequestError> {
    let names = list_names(client).await?;
    Ok(names.iter().filter_map(|name| ServiceName::parse(name)).collect())
}

/// The names of all services in the configured group.
pub(crate) async fn list_names(client: &NacosGrpcClient) -> Result<HashSet<String>, NacosRequestError> {
    let mut names = HashSet::new();
    for page in 1..=MAX_PAGES {
        let request = ServiceListRequest::new(client.settings.service_location(""), page, PAGE_SIZE);
        let response = client.call(&request).await?;
        let of_page = response.service_names;
        let is_last = of_page.is_empty();
        names.extend(of_page);
        if is_last || usize::try_from(response.count).unwrap_or_default() <= names.len() {
            break;
        }
    }
    Ok(names)
}

/// Reads the result of a query once. All lists are requested concurrently.
pub(super) async fn look_up(
    client: &NacosGrpcClient,
    pool: &UrlPool,
    query: &ServiceQuery,
) -> Result<Vec<ServiceSnapshot>, RegistryError> {
    const WHAT: &str = "cannot look up";
    let services = match select_services(query) {
        ServiceSelection::Named(names) => names,
        ServiceSelection::Matching => {
            let names = list_services(client).await;
            let names = names.map_err(|failure| client.settings.request_error(WHAT, "*", &failure))?;
            names.into_iter().filter(|name| matches_query(query, name)).collect()
        }
    };
    let requests = services.into_iter().map(|service| async move {
        let name = service.to_string();
        match query_service(client, &name).await {
            Ok(info) => Ok((service, InstanceList::from_service(&info, pool, &name))),
            Err(failure) => Err(client.settings.request_error(WHAT, name, &failure)),
        }
    });
    let mut snapshots: Vec<ServiceSnapshot> = match query.any_interface() {
        true => Vec::new(),
        false => vec![empty(query, query.interface())],
    };
    for (service, list) in try_join_all(requests).await? {
        let snapshot = match snapshots
            .iter_mut()
            .find(|snapshot| *snapshot.interface == *service.interface)
        {
            Some(snapshot) => snapshot,
            None => {
                snapshots.push(empty(query, &Arc::from(&*service.interface)));
                match snapshots.last_mut() {
                    Some(snapshot) => snapshot,
                    None => continue,
                }
            }
        };
        let mut urls: Vec<ServiceUrl> = snapshot
            .get(service.category)
            .map(|urls| urls.to_vec())
            .unwrap_or_default();
        for url in &*list.urls {
            if !urls.contains(url) {
                urls.push(url.clone());
            }
        }
        snapshot.set(service.category, urls.into());
        list.add_skipped(&mut snapshot.skipped);
    }
    Ok(snapshots)
}

/// A snapshot in which all requested categories are empty.
fn empty(query: &ServiceQuery, interface: &Arc<str>) -> ServiceSnapshot {
    let mut snapshot = ServiceSnapshot::new(Arc::clone(interface));
    for category in query.categories() {
        snapshot.set(*category, Arc::default());
    }
    snapshot
}

/// Sends a batch of registration changes of this connection.
///
/// `adds` tells whether the server adds instances to the existing ones or replaces them; `None` if
/// unknown. Returns the updated knowledge.
pub(super) async fn send_batch<W>(
    client: &NacosGrpcClient,
    batch: &RegistrationBatch<W>,
    mut adds: Option<bool>,
) -> Result<Option<bool>, NacosRequestError> {
    let after = &batch.after;
    let service_id = || client.settings.service_location(&batch.service);
    let single = async |op, url: &ServiceUrl| {
        let request = InstanceRequest::new(service_id(), op, Instance::from_url(url));
        client.call(&request).await.map(drop)
    };
    let removed: Vec<_> = batch.removed().collect();
    let added: Vec<_> = batch.added().collect();
    if !after.is_empty() && (!added.is_empty() || adds != Some(true)) {
        let instances_to_send: Vec<&ServiceUrl> = match adds {
            Some(true) => added,
            _ => after.iter().collect(),
        };
        match (instances_to_send.as_slice(), adds) {
            // The server replaces the instances, or there is nothing to remove.
            ([only], known) if known.is_some() || removed.is_empty() => {
                single(RegisterOp::RegisterInstance, only).await?
            }
            (instances_to_send, _) => {
                let instances = instances_to_send.iter().map(|url| Instance::from_url(url)).collect();
                let request = BatchInstanceRequest::new(service_id(), RegisterOp::BatchRegisterInstance, instances);
                match (client.call(&request).await, instances_to_send) {
                    (Ok(response), _) => adds = Some(response.kept_existing()),
                    // Servers before 2.1.1 support only one instance per connection and service.
                    (Err(failure), [only]) if failure.is_unknown_request() => {
                        single(RegisterOp::RegisterInstance, only).await?;
                        adds = Some(false);
                    }
                    (Err(failure), _) => return Err(failure),
                }
            }
        }
    }
    if adds == Some(true) || after.is_empty() {
        let address = |url: &ServiceUrl| {
            let Instance { ip, port, .. } = Instance::from_url(url);
            (ip, port)
        };
        let remaining: HashSet<_> = after.iter().map(address).collect();
        let to_remove = removed.into_iter().filter(|url| !remaining.contains(&address(url)));
        // A server that replaces removes all instances at the first request. The others have no effect
        // there.
        try_join_all(to_remove.map(|url| single(RegisterOp::DeregisterInstance, url))).await?;
    }
    Ok(adds)
}

/// Registers or removes a persistent instance: over gRPC if supported, otherwise over HTTP.
pub(super) async fn change_persistent(
    client: &NacosGrpcClient,
    service: &str,
    op: RegisterOp,
    url: &ServiceUrl,
) -> Result<(), NacosRequestError> {
    let settings = &client.settings;
    let instance = Instance::from_url(url);
    if client.grpc_persistence {
        let request = PersistentInstanceRequest::new(settings.service_location(service), op, instance);
        return client.call(&request).await.map(drop);
    }
    let method = match op {
        RegisterOp::DeregisterInstance => Method::DELETE,
        RegisterOp::RegisterInstance | RegisterOp::BatchRegisterInstance => Method::POST,
    };
    let metadata = serde_json::to_string(&instance.metadata)
        .map_err(|error| NacosRequestError::Fault(ResponseError::Malformed(error.to_string())))?;
    client.token.replace_unconfirmed(settings, &client.server).await?;
    let (port, token) = (instance.port.to_string(), client.token.text());
    let mut fields = vec![
        ("namespaceId", &*settings.namespace),
        ("groupName", &*settings.group),
        ("serviceName", service),
        ("ip", &instance.ip),
        ("port", &port),
        ("ephemeral", "false"),
    ];
    if method == Method::POST {
        fields.extend([
            ("enabled", "true"),
            ("healthy", "true"),
            ("weight", "1.0"),
            ("metadata", &metadata),
        ]);
    }
    if !token.is_empty() {
        fields.push(("accessToken", &token));
    }
    let response = form_request::send(settings, &client.server, method, "v1/ns/instance", &fields)
        .await
        .map_err(|why| NacosRequestError::Fault(ResponseError::Malformed(format!("over HTTP: {why}"))))?;
    let code = match response.status().as_u16() {
        200 => return Ok(()),
        404 | 405 | 410 | 501 => ResultStatus::NO_HANDLER,
        status => i64::from(status),
    };
    let message = excerpt(response.body());
    Err(NacosRequestError::Fault(ResponseError::Rejected { code, message }))
}
