//! The reads of services and instances in the admin API of version 3. Its writes are those of version 2.

use std::collections::BTreeMap;

use orana_catalog::{ServiceId, ServiceSettings};
use serde_json::{Value, json};

use super::instance::{instance, is_same};
use super::response::{HandlerResult, NamingRequest, Reply};
use super::service::{
    cluster_names, instance_json, is_ephemeral, read, read_existing, read_listed, select_page, service_summary,
};
use crate::naming::{NamedInstance, NamingError};

/// The object `ServiceDetailInfo`, with the clusters that have instances or settings.
fn service_details(service: &ServiceId, instances: &[NamedInstance], settings: &ServiceSettings) -> Value {
    let mut clusters = BTreeMap::new();
    for name in cluster_names(instances, settings) {
        let cluster = settings.clusters.get(name).cloned().unwrap_or_default();
        let hosts = instances.iter().filter(|instance| instance.cluster == name);
        let described = json!({
            "clusterName": name,
            "healthChecker": cluster.health_checker,
            "healthyCheckPort": cluster.check_port,
            "useInstancePortForCheck": cluster.use_instance_port,
            "metadata": cluster.metadata,
            "hosts": hosts.map(|instance| instance_json(service, instance)).collect::<Value>(),
        });
        clusters.insert(name, described);
    }
    let created = settings.service.clone().unwrap_or_default();
    json!({
        "namespaceId": &*service.namespace,
        "groupName": &*service.group,
        "serviceName": &*service.name,
        "protectThreshold": created.protect_threshold,
        "metadata": created.metadata,
        "selector": created.selector.unwrap_or_default(),
        "ephemeral": is_ephemeral(instances, settings),
        "clusterMap": clusters,
    })
}

pub(super) async fn get_service(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let (instances, settings) = read_existing(&request, &service)?;
    Ok(Reply::Json(service_details(&service, &instances, &settings)))
}

pub(super) async fn list_services(request: NamingRequest) -> HandlerResult {
    let page = select_page(&request).await?;
    let with_instances = request.parameters.flag(&["withInstances"]) == Some(true);
    let describe = if with_instances {
        service_details
    } else {
        service_summary
    };
    let mut items = Vec::new();
    for service in &page.rows {
        let (instances, settings) = read(&request, service)?;
        items.push(describe(service, &instances, &settings));
    }
    Ok(Reply::Json(page.describe(items)))
}

pub(super) async fn selector_types(_request: NamingRequest) -> HandlerResult {
    Ok(Reply::Json(json!(["none", "label"])))
}

pub(super) async fn get_instance(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let wanted = instance(&request.parameters)?;
    let instances = request.instances(&service)?;
    match instances.iter().find(|named| is_same(named, &wanted)) {
        Some(found) => Ok(Reply::Json(instance_json(&service, found))),
        None => Err(NamingError::NotFound("no matched ip found!".to_owned())),
    }
}

/// Unlike the list for applications, it has the disabled instances, and no protection changes their health.
pub(super) async fn list_instances(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let cluster = request.parameters.text("clusterName");
    let only_healthy = request.parameters.flag(&["healthyOnly"]) == Some(true);
    let (mut instances, _) = read_listed(&request, &service)?;
    instances.retain(|instance| cluster.is_empty() || instance.cluster == cluster);
    instances.retain(|instance| instance.healthy || !only_healthy);
    let rows = instances.iter().map(|instance| instance_json(&service, instance));
    Ok(Reply::Json(rows.collect()))
}
