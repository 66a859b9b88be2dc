//! Tells consoles which clients exist, and which services they register and subscribe to.
//!
//! A gRPC client of this member has the id of its connection, and one of another member the id of its lease.
//! An instance without a connection is a client of its own: `IP:PORT#EPHEMERAL`.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use orana_access::ProtocolKind;
use orana_catalog::{ServiceId, Subscriber};
use orana_core::{Address, Revision};
use orana_state::LeaseId;
use serde_json::{Value, json};

use super::paging::ListPage;
use super::response::{HandlerResult, NamingRequest, Reply};
use crate::grpc::{ConnectedClient, connection_id};
use crate::naming::{NamingError, PublishedInstance};

/// The ids of the connections of this member by their leases.
struct ConnectionIds(HashMap<LeaseId, String>);

impl ConnectionIds {
    fn new(clients: &[ConnectedClient]) -> ConnectionIds {
        ConnectionIds(
            clients
                .iter()
                .filter_map(|client| Some((client.lease?, client.id.clone())))
                .collect(),
        )
    }

    fn client_of(&self, instance: &PublishedInstance) -> String {
        match instance.connection {
            Some(lease) => self.0.get(&lease).cloned().unwrap_or_else(|| lease.to_string()),
            None => format!("{}:{}#{}", instance.ip, instance.port, instance.is_ephemeral),
        }
    }
}

/// The connections of this member, and a value for each selected instance and the id of its client. The answer concerns
/// all services, so an account with scopes is rejected.
async fn select_instances<T: Send + 'static>(
    request: &NamingRequest,
    select: impl Fn(String, PublishedInstance) -> Option<T> + Send + 'static,
) -> Result<(Vec<ConnectedClient>, Vec<T>), NamingError> {
    request.caller.check_path("*", "/")?;
    let clients = request.adapter.grpc.clients();
    let ids = ConnectionIds::new(&clients);
    let view = request.catalog().view(&request.caller).await?;
    let selected = request.caller.run_job(move || {
        let services = view.services();
        let instances = services.flat_map(|service| PublishedInstance::of_service(&service.id, &service.instances));
        instances
            .filter_map(|instance| select(ids.client_of(&instance), instance))
            .collect()
    });
    Ok((clients, selected.await.map_err(orana_catalog::CatalogError::from)?))
}

/// The connection and the instances of the client with the id in the request.
async fn find_client(
    request: &NamingRequest,
) -> Result<(Option<ConnectedClient>, Vec<PublishedInstance>), NamingError> {
    let wanted = request.parameters.required("clientId")?;
    let owned = wanted.to_owned();
    let (clients, instances) = select_instances(request, move |id, instance| (id == owned).then_some(instance)).await?;
    match clients.into_iter().find(|client| client.id == wanted) {
        None if instances.is_empty() => Err(NamingError::NotFound(format!("clientId [ {wanted} ] not exist"))),
        client => Ok((client, instances)),
    }
}

/// `GET /v2/ns/client/list`
pub(super) async fn list(request: NamingRequest) -> HandlerResult {
    let (clients, publishers) = select_instances(&request, |id, _| Some(id)).await?;
    let ids: BTreeSet<_> = clients.into_iter().map(|client| client.id).chain(publishers).collect();
    Ok(Reply::Json(json!(ids)))
}

/// `GET /v2/ns/client`
pub(super) async fn get(request: NamingRequest) -> HandlerResult {
    let (client, instances) = find_client(&request).await?;
    let id = request.parameters.text("clientId");
    Ok(Reply::Json(match (client, instances.first()) {
        (Some(client), _) => json!({
            "clientId": id,
            "ephemeral": true,
            "clientType": "connection",
            "connectType": "GRPC",
            "appName": client.application,
            "version": client.version,
            "clientIp": client.address,
            "clientPort": client.port.to_string(),
        }),
        (None, instance) => instance.map_or(Value::Null, |instance| {
            json!({
                "clientId": id,
                "ephemeral": instance.is_ephemeral,
                "clientType": if instance.connection.is_some() { "connection" } else { "ipPort" },
                "clientIp": instance.ip,
                "clientPort": instance.port.to_string(),
            })
        }),
    }))
}

fn service_row(service: &ServiceId, field: &str, value: Value) -> Value {
    json!({"namespace": service.namespace, "group": service.group, "serviceName": service.name, field: value})
}

/// `GET /v2/ns/client/publish/list`
pub(super) async fn published(request: NamingRequest) -> HandlerResult {
    let (_, instances) = find_client(&request).await?;
    let rows = instances.iter().map(|instance| {
        let address = json!({"ip": instance.ip, "port": instance.port, "cluster": instance.cluster});
        service_row(&instance.service, "registeredInstance", address)
    });
    Ok(Reply::Json(rows.collect()))
}

/// `GET /v2/ns/client/subscribe/list`
pub(super) async fn subscribed(request: NamingRequest) -> HandlerResult {
    let (client, _) = find_client(&request).await?;
    let rows = client.iter().flat_map(|client| {
        let subscriber = json!({"app": client.application, "agent": client.version, "addr": client.address});
        let services = client.services.iter();
        services.map(move |service| service_row(service, "subscriberInfo", subscriber.clone()))
    });
    Ok(Reply::Json(rows.collect()))
}

/// Whether an address has the `ip` and the `port` of the request, as far as it names them.
fn address_filter(request: &NamingRequest) -> Result<impl Fn(&str, u16) -> bool, NamingError> {
    let (wanted_ip, wanted_port) = (request.parameters.text("ip"), request.parameters.number::<u16>("port")?);
    Ok(move |ip: &str, port| {
        (wanted_ip.is_empty() || Address::new(wanted_ip, port) == Address::new(ip, port))
            && wanted_port.is_none_or(|wanted| wanted == port)
    })
}

/// `GET /v2/ns/client/service/publisher/list`
pub(super) async fn publishers(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let is_wanted = address_filter(&request)?;
    let ids = ConnectionIds::new(&request.adapter.grpc.clients());
    let listing = request.catalog().listing(&request.caller, service.directory())?;
    let instances = PublishedInstance::of_service(&service, listing.instances_of(service.key()));
    let rows = instances
        .iter()
        .filter(|instance| is_wanted(&instance.ip, instance.port))
        .map(|instance| {
            let id = ids.client_of(instance);
            json!({"clientId": id, "ip": instance.ip, "port": instance.port, "cluster": instance.cluster})
        });
    Ok(Reply::Json(rows.collect()))
}

/// The Nacos clients of all members that follow a service.
async fn nacos_subscribers(request: &NamingRequest, service: &ServiceId) -> Vec<Arc<Subscriber>> {
    let report = request
        .catalog()
        .subscribers(std::slice::from_ref(service.directory()), Revision::ZERO)
        .await;
    let subscribers = report.by_directory.into_iter().flatten();
    subscribers
        .filter(|subscriber| subscriber.protocol == ProtocolKind::Nacos && subscriber.subscribes_to(service))
        .collect()
}

/// `GET /v2/ns/client/service/subscriber/list`
pub(super) async fn subscribers_v2(request: NamingRequest) -> HandlerResult {
    let subscribers = nacos_subscribers(&request, &request.service()?).await;
    let is_wanted = address_filter(&request)?;
    let rows = subscribers.iter().filter_map(|subscriber| {
        let address = subscriber.address;
        let ip = address.ip().to_canonical().to_string();
        let port = address.port();
        is_wanted(&ip, port).then(|| json!({"clientId": connection_id(address), "ip": ip, "port": port}))
    });
    Ok(Reply::Json(rows.collect()))
}

/// `GET /v1/ns/service/subscribers`
pub(super) async fn subscribers_v1(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let page: usize = request.parameters.number("pageNo")?.unwrap_or(1);
    let size = request.parameters.number("pageSize")?.unwrap_or(1000);
    let subscribers = nacos_subscribers(&request, &service).await;
    let of_page = subscribers
        .iter()
        .skip(page.saturating_sub(1).saturating_mul(size))
        .take(size);
    let rows = of_page.map(|subscriber| {
        let Subscriber { address, label, .. } = &**subscriber;
        json!({
            "addrStr": address.to_string(),
            "ip": address.ip().to_canonical().to_string(),
            "port": address.port(),
            "agent": label.version.as_deref().unwrap_or("unknown"),
            "app": label.application.as_deref().unwrap_or("unknown"),
            "namespaceId": service.namespace,
            "serviceName": service.grouped_name(),
            "cluster": "",
        })
    });
    Ok(Reply::Json(
        json!({"subscribers": rows.collect::<Value>(), "count": subscribers.len()}),
    ))
}

/// `GET /v3/admin/ns/service/subscribers`
pub(super) async fn subscribers_v3(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let page = ListPage::select(nacos_subscribers(&request, &service).await, &request.parameters, 100)?;
    let items = page.rows.iter().map(|subscriber| {
        let Subscriber { address, label, .. } = &**subscriber;
        json!({
            "namespaceId": service.namespace,
            "groupName": service.group,
            "serviceName": service.name,
            "ip": address.ip().to_canonical().to_string(),
            "port": address.port(),
            "agent": label.version.as_deref().unwrap_or("unknown"),
            "appName": label.application.as_deref().unwrap_or("unknown"),
        })
    });
    Ok(Reply::Json(page.describe(items.collect())))
}
