//! Services that clients create, their settings, and the lists of services for clients and consoles.

use std::collections::{BTreeMap, BTreeSet};

use orana_catalog::{
    CatalogError, ClusterSettings, DEFAULT_CLUSTER, ServiceId, ServiceMetadata, ServiceSettings, is_cluster_name,
};
use orana_core::NamespaceId;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::instance::metadata;
use super::paging::ListPage;
use super::response::{HandlerResult, NamingRequest, Reply};
use crate::naming::{NamedInstance, NamingError, check_group, instance_id};

/// The settings in the parameters of a request.
fn service_metadata(request: &NamingRequest) -> Result<ServiceMetadata, NamingError> {
    let parameters = &request.parameters;
    Ok(ServiceMetadata {
        protect_threshold: parameters.number("protectThreshold")?.unwrap_or(0.0),
        metadata: match parameters.text("metadata") {
            "" => BTreeMap::new(),
            text => metadata(text)?,
        },
        selector: json_parameter(request, "selector")?,
    })
}

fn json_parameter<T: DeserializeOwned>(request: &NamingRequest, name: &'static str) -> Result<Option<T>, NamingError> {
    match request.parameters.text(name) {
        "" => Ok(None),
        text => match serde_json::from_str(text) {
            Ok(value) => Ok(Some(value)),
            Err(error) => Err(NamingError::illegal(name, &error.to_string())),
        },
    }
}

/// The instances and the settings of a service.
pub(super) fn read(
    request: &NamingRequest,
    service: &ServiceId,
) -> Result<(Vec<NamedInstance>, ServiceSettings), NamingError> {
    Ok((
        request.instances(service)?,
        request.catalog().service_settings(service)?,
    ))
}

/// As [`read`], for a service that must exist.
pub(super) fn read_existing(
    request: &NamingRequest,
    service: &ServiceId,
) -> Result<(Vec<NamedInstance>, ServiceSettings), NamingError> {
    if !request.service_exists(service)? {
        return Err(NamingError::UnknownService(service.grouped_name()));
    }
    read(request, service)
}

/// As [`read_existing`], for the lists of consoles, which report an unknown service with status 404.
pub(super) fn read_listed(
    request: &NamingRequest,
    service: &ServiceId,
) -> Result<(Vec<NamedInstance>, ServiceSettings), NamingError> {
    read_existing(request, service).map_err(|error| match error {
        NamingError::UnknownService(_) => NamingError::NotFound(error.to_string()),
        other => other,
    })
}

async fn change_settings(
    request: &NamingRequest,
    service: &ServiceId,
    change: impl FnMut(&mut ServiceSettings) -> Result<(), NamingError>,
) -> HandlerResult {
    request
        .catalog()
        .change_service_settings(&request.caller, service, change)
        .await?;
    Ok(Reply::Done)
}

pub(super) async fn create(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let created = service_metadata(&request)?;
    let has_instances = !request.instances(&service)?.is_empty();
    change_settings(&request, &service, |settings| {
        if has_instances || settings.service.is_some() {
            return Err(NamingError::ServiceExists(service.grouped_name()));
        }
        settings.service = Some(created.clone());
        Ok(())
    })
    .await
}

pub(super) async fn delete(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    if !request.instances(&service)?.is_empty() {
        return Err(NamingError::ServiceInUse(service.grouped_name()));
    }
    match request.catalog().remove_service(&request.caller, &service, "").await {
        Ok(_) => Ok(Reply::Done),
        Err(CatalogError::NotFound(_)) => Err(NamingError::UnknownService(service.grouped_name())),
        Err(CatalogError::Conflict(reason)) => Err(NamingError::ServiceKept(reason)),
        Err(error) => Err(error.into()),
    }
}

/// Only version 1 requires the threshold.
pub(super) async fn update_v1(request: NamingRequest) -> HandlerResult {
    request.parameters.required("protectThreshold")?;
    update(request).await
}

pub(super) async fn update(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let changed = service_metadata(&request)?;
    read_existing(&request, &service)?;
    change_settings(&request, &service, |settings| {
        settings.service = Some(changed.clone());
        Ok(())
    })
    .await
}

/// `PUT /v1/ns/cluster`: how the persistent instances of a cluster are checked.
pub(super) async fn update_cluster(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let cluster = request.parameters.required("clusterName")?.to_owned();
    if !is_cluster_name(&cluster) {
        return Err(NamingError::illegal(
            "clusterName",
            "illegal characters should not appear in the param.",
        ));
    }
    let defaults = ClusterSettings::default();
    let changed = ClusterSettings {
        health_checker: json_parameter(&request, "healthChecker")?.unwrap_or(defaults.health_checker),
        check_port: request.parameters.number("checkPort")?.unwrap_or(defaults.check_port),
        use_instance_port: request
            .parameters
            .flag(&["useInstancePort4Check"])
            .unwrap_or(defaults.use_instance_port),
        metadata: match request.parameters.text("metadata") {
            "" => BTreeMap::new(),
            text => metadata(text)?,
        },
    };
    read_existing(&request, &service)?;
    change_settings(&request, &service, |settings| {
        settings.clusters.insert(cluster.clone(), changed.clone());
        Ok(())
    })
    .await
}

pub(super) async fn get(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let (instances, settings) = read_existing(&request, &service)?;
    let created = settings.service.clone().unwrap_or_default();
    Ok(Reply::Json(json!({
        "namespaceId": &*service.namespace,
        "groupName": &*service.group,
        "name": &*service.name,
        "protectThreshold": created.protect_threshold,
        "metadata": created.metadata,
        "selector": created.selector.unwrap_or_default(),
        "clusters": clusters(&service, &instances, &settings),
    })))
}

/// `GET /v2/ns/service`
pub(super) async fn get_v2(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let (instances, settings) = read_existing(&request, &service)?;
    let mut clusters = BTreeMap::new();
    for name in cluster_names(&instances, &settings) {
        let cluster = settings.clusters.get(name).cloned().unwrap_or_default();
        let described = json!({
            "clusterName": name,
            "healthChecker": cluster.health_checker,
            "metadata": cluster.metadata,
            "hosts": null,
        });
        clusters.insert(name, described);
    }
    let created = settings.service.clone().unwrap_or_default();
    Ok(Reply::Json(json!({
        "namespace": &*service.namespace,
        "groupName": &*service.group,
        "serviceName": &*service.name,
        "protectThreshold": created.protect_threshold,
        "metadata": created.metadata,
        "selector": created.selector.unwrap_or_default(),
        "ephemeral": is_ephemeral(&instances, &settings),
        "clusterMap": clusters,
    })))
}

/// A service of this server can have instances of both kinds. Without instances, only a created one is persistent.
pub(super) fn is_ephemeral(instances: &[NamedInstance], settings: &ServiceSettings) -> bool {
    instances.iter().any(|instance| instance.ephemeral) || (instances.is_empty() && settings.service.is_none())
}

/// The clusters that have instances or settings.
pub(super) fn cluster_names<'s>(instances: &'s [NamedInstance], settings: &'s ServiceSettings) -> BTreeSet<&'s str> {
    let present = instances.iter().map(|instance| &*instance.cluster);
    present.chain(settings.clusters.keys().map(String::as_str)).collect()
}

fn clusters(service: &ServiceId, instances: &[NamedInstance], settings: &ServiceSettings) -> Vec<Value> {
    let names = cluster_names(instances, settings);
    let cluster = |name: &str| {
        let settings = settings.clusters.get(name).cloned().unwrap_or_default();
        json!({
            "serviceName": service.grouped_name(),
            "name": name,
            "healthChecker": settings.health_checker,
            "defaultPort": 80,
            "defaultCheckPort": settings.check_port,
            "useIPPort4Check": settings.use_instance_port,
            "metadata": settings.metadata,
        })
    };
    names.into_iter().map(cluster).collect()
}

/// `GET /v1/ns/service/list`
pub(super) async fn list(request: NamingRequest) -> HandlerResult {
    let number = |name| {
        request
            .parameters
            .number::<i64>(name)?
            .ok_or(NamingError::MissingParameter(name))
    };
    let [page, size] = [number("pageNo")?, number("pageSize")?].map(|number| u64::try_from(number).unwrap_or(0));
    let group = request.parameters.text("groupName");
    check_group(group)?;
    let page = request
        .naming()
        .services(&request.caller, request.namespace(), group, page, size)
        .await?;
    Ok(Reply::Json(json!({"count": page.count, "doms": page.names})))
}

/// `GET /v2/ns/service/list`
pub(super) async fn list_v2(request: NamingRequest) -> HandlerResult {
    let number = |name, default| Ok::<_, NamingError>(request.parameters.number::<u64>(name)?.unwrap_or(default));
    let (page, size) = (number("pageNo", 1)?, number("pageSize", 20)?);
    let group = request.parameters.text("groupName");
    check_group(group)?;
    let page = request
        .naming()
        .services(&request.caller, request.namespace(), group, page, size)
        .await?;
    Ok(Reply::Json(json!({"count": page.count, "services": page.names})))
}

/// `GET /v1/ns/service/names`: the names of all groups, by namespace.
pub(super) async fn names(request: NamingRequest) -> HandlerResult {
    let expression = request.parameters.text("expr").to_owned();
    let services = request.all_services().await?;
    let names = services.iter().map(ServiceId::grouped_name);
    let names: Vec<String> = names.filter(|name| name.contains(&expression)).collect();
    let namespace = NamespaceId::name_or_public(request.namespace());
    // Since 2.2.1, the list has another name by mistake.
    let services = json!({namespace: names});
    Ok(Reply::Json(
        json!({"count": names.len(), "services": services, "META-INF/services": services}),
    ))
}

pub(super) async fn selector_types(_request: NamingRequest) -> HandlerResult {
    Ok(Reply::Json(
        json!({"code": 200, "message": null, "data": ["none", "label"]}),
    ))
}

/// The page of services that a console asks for.
pub(super) async fn select_page(request: &NamingRequest) -> Result<ListPage<ServiceId>, NamingError> {
    let parameters = &request.parameters;
    let contains = |name: &str, parameter: &str| {
        let wanted = parameters.text(parameter).to_lowercase();
        name.to_lowercase().contains(&wanted)
    };
    let mut services = request.all_services().await?;
    services
        .retain(|service| contains(&service.name, "serviceNameParam") && contains(&service.group, "groupNameParam"));
    if parameters.flag(&["hasIpCount", "ignoreEmptyService"]) == Some(true) {
        services.retain(|service| request.instances(service).is_ok_and(|instances| !instances.is_empty()));
    }
    ListPage::select(services, parameters, 20)
}

/// `GET /v1/ns/catalog/services`: services with counts, for consoles.
pub(super) async fn catalog(request: NamingRequest) -> HandlerResult {
    let page = select_page(&request).await?;
    let with_instances = request.parameters.flag(&["withInstances"]) == Some(true);
    let mut rows = Vec::new();
    for service in &page.rows {
        let (instances, settings) = read(&request, service)?;
        rows.push(if with_instances {
            service_with_instances(service, &instances, settings)
        } else {
            service_summary(service, &instances, &settings)
        });
    }
    if with_instances {
        return Ok(Reply::Json(rows.into()));
    }
    Ok(Reply::Json(json!({"count": page.total, "serviceList": rows})))
}

fn service_with_instances(service: &ServiceId, instances: &[NamedInstance], settings: ServiceSettings) -> Value {
    let mut clusters = BTreeMap::<&str, Vec<Value>>::new();
    for instance in instances {
        clusters
            .entry(&instance.cluster)
            .or_default()
            .push(instance_json(service, instance));
    }
    let clusters = clusters
        .into_iter()
        .map(|(name, hosts)| (name, json!({"hosts": hosts})));
    let created = settings.service.unwrap_or_default();
    json!({
        "serviceName": &*service.name,
        "groupName": &*service.group,
        "clusterMap": clusters.collect::<BTreeMap<_, _>>(),
        "protectThreshold": created.protect_threshold,
        "metadata": created.metadata,
    })
}

pub(super) fn service_summary(service: &ServiceId, instances: &[NamedInstance], settings: &ServiceSettings) -> Value {
    let clusters: BTreeSet<&str> = instances.iter().map(|instance| &*instance.cluster).collect();
    let healthy = instances.iter().filter(|instance| instance.healthy).count();
    let share = healthy as f64 / instances.len().max(1) as f64;
    let threshold = settings.service.as_ref().map(|settings| settings.protect_threshold);
    let is_protected = !instances.is_empty() && threshold.is_some_and(|threshold| share <= threshold);
    json!({
        "name": &*service.name,
        "groupName": &*service.group,
        "clusterCount": clusters.len(),
        "ipCount": instances.len(),
        "healthyInstanceCount": healthy,
        "triggerFlag": is_protected.to_string(),
    })
}

/// `GET /v1/ns/catalog/service`
pub(super) async fn catalog_service(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let (instances, settings) = read_listed(&request, &service)?;
    let created = settings.service.clone().unwrap_or_default();
    Ok(Reply::Json(json!({
        "service": {
            "name": &*service.name,
            "groupName": &*service.group,
            "protectThreshold": created.protect_threshold,
            "selector": created.selector.unwrap_or_default(),
            "metadata": created.metadata,
        },
        "clusters": clusters(&service, &instances, &settings),
    })))
}

/// `GET /v1/ns/catalog/instances`: the instances of a cluster, also disabled ones.
pub(super) async fn catalog_instances(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let parameters = &request.parameters;
    let cluster = match parameters.text("clusterName") {
        "" => DEFAULT_CLUSTER,
        cluster => cluster,
    };
    let number = |name, default| Ok::<_, NamingError>(parameters.number::<u64>(name)?.unwrap_or(default));
    let (page, size) = (number("pageNo", 1)?, number("pageSize", 20)?);
    let start = page.saturating_sub(1).saturating_mul(size);
    let [start, size] = [start, size].map(|number| usize::try_from(number).unwrap_or(usize::MAX));
    let (mut instances, _) = read_listed(&request, &service)?;
    instances.retain(|instance| instance.cluster == cluster);
    let page = instances.iter().skip(start).take(size);
    let list: Vec<Value> = page.map(|instance| instance_json(&service, instance)).collect();
    Ok(Reply::Json(json!({"list": list, "count": instances.len()})))
}

pub(super) fn instance_json(service: &ServiceId, instance: &NamedInstance) -> Value {
    let grouped_name = service.grouped_name();
    json!({
        "instanceId": instance_id(instance, &grouped_name),
        "ip": instance.ip,
        "port": instance.port,
        "weight": instance.weight,
        "healthy": instance.healthy,
        // The catalog of version 1 has this name for the health.
        "valid": instance.healthy,
        "enabled": instance.enabled,
        "ephemeral": instance.ephemeral,
        "clusterName": instance.cluster,
        "serviceName": grouped_name,
        "metadata": instance.metadata,
    })
}
