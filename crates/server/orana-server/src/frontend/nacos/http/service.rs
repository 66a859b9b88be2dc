//! Services that clients create, their settings, and the lists of services for clients and consoles.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::answer::{Answer, Answered, NamingRequest};
use super::instance::metadata;
use crate::frontend::nacos::naming::{
    ClusterSettings, DEFAULT_CLUSTER, NamedInstance, NamingError, ServiceId, ServiceMetadata, ServiceSettings,
    check_group, instance_id,
};

/// Of the v2 API.
const MAX_PAGE_SIZE: u64 = 500;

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

fn json_parameter(request: &NamingRequest, name: &'static str) -> Result<Option<Value>, NamingError> {
    match request.parameters.text(name) {
        "" => Ok(None),
        text => match serde_json::from_str(text) {
            Ok(value) => Ok(Some(value)),
            Err(error) => Err(NamingError::illegal(name, &error.to_string())),
        },
    }
}

fn has_instances(request: &NamingRequest, service: &ServiceId) -> bool {
    request
        .naming()
        .with_instances(service, |instances, _| !instances.is_empty())
}

pub(super) async fn create(request: NamingRequest) -> Answered {
    let (service, created) = (request.service()?, service_metadata(&request)?);
    let has_instances = has_instances(&request, &service);
    let creating = request.naming().change_settings(&service, |settings| {
        if has_instances || settings.service.is_some() {
            return Err(NamingError::ServiceExists(service.to_string()));
        }
        settings.service = Some(created.clone());
        Ok(())
    });
    creating.await?;
    Ok(Answer::Done)
}

pub(super) async fn delete(request: NamingRequest) -> Answered {
    let service = request.service()?;
    if has_instances(&request, &service) {
        return Err(NamingError::ServiceInUse(service.to_string()));
    }
    let deleting = request.naming().change_settings(&service, |settings| {
        if settings.service.is_none() {
            return Err(NamingError::UnknownService(service.to_string()));
        }
        *settings = ServiceSettings::default();
        Ok(())
    });
    deleting.await?;
    Ok(Answer::Done)
}

pub(super) async fn update(request: NamingRequest) -> Answered {
    let (service, changed) = (request.service()?, service_metadata(&request)?);
    request.parameters.required("protectThreshold")?;
    let has_instances = has_instances(&request, &service);
    let updating = request.naming().change_settings(&service, |settings| {
        if !has_instances && settings.service.is_none() {
            return Err(NamingError::UnknownService(service.to_string()));
        }
        settings.service = Some(changed.clone());
        Ok(())
    });
    updating.await?;
    Ok(Answer::Done)
}

/// `PUT /v1/ns/cluster`: how the persistent instances of a cluster are checked.
pub(super) async fn update_cluster(request: NamingRequest) -> Answered {
    let service = request.service()?;
    let cluster = request.parameters.required("clusterName")?.to_owned();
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
    let updating = request.naming().change_settings(&service, |settings| {
        settings.clusters.insert(cluster.clone(), changed.clone());
        Ok(())
    });
    updating.await?;
    Ok(Answer::Done)
}

pub(super) async fn get(request: NamingRequest) -> Answered {
    let service = request.service()?;
    request.naming().with_instances(&service, |instances, settings| {
        if instances.is_empty() && settings.service.is_none() {
            return Err(NamingError::UnknownService(service.to_string()));
        }
        let created = settings.service.clone().unwrap_or_default();
        Ok(Answer::Json(json!({
            "namespaceId": &*service.namespace,
            "groupName": &*service.group,
            "name": &*service.name,
            "protectThreshold": created.protect_threshold,
            "metadata": created.metadata,
            "selector": selector(&created),
            "clusters": clusters(&service, &instances, settings),
        })))
    })
}

fn selector(settings: &ServiceMetadata) -> Value {
    let none = || json!({"type": "none", "contextType": "NONE"});
    settings.selector.clone().unwrap_or_else(none)
}

/// The clusters that have instances or settings.
fn clusters(service: &ServiceId, instances: &[NamedInstance<'_>], settings: &ServiceSettings) -> Vec<Value> {
    let present = instances.iter().map(|instance| &*instance.cluster);
    let names: BTreeSet<&str> = present.chain(settings.clusters.keys().map(String::as_str)).collect();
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
pub(super) async fn list(request: NamingRequest) -> Answered {
    let number = |name| {
        request
            .parameters
            .number::<i64>(name)?
            .ok_or(NamingError::MissingParameter(name))
    };
    let [page, size] = [number("pageNo")?, number("pageSize")?].map(|number| u64::try_from(number).unwrap_or(0));
    let group = request.parameters.text("groupName");
    check_group(group)?;
    let page = request.naming().services(request.namespace(), group, page, size).await;
    Ok(Answer::Json(json!({"count": page.count, "doms": page.names})))
}

/// `GET /v2/ns/service/list`
pub(super) async fn list_v2(request: NamingRequest) -> Answered {
    let number = |name, default| Ok::<_, NamingError>(request.parameters.number::<u64>(name)?.unwrap_or(default));
    let (page, size) = (number("pageNo", 1)?, number("pageSize", 20)?.min(MAX_PAGE_SIZE));
    let group = request.parameters.text("groupName");
    check_group(group)?;
    let page = request.naming().services(request.namespace(), group, page, size).await;
    Ok(Answer::Json(json!({"count": page.count, "services": page.names})))
}

/// `GET /v1/ns/service/names`: the names of all groups, by namespace.
pub(super) async fn names(request: NamingRequest) -> Answered {
    let expression = request.parameters.text("expr").to_owned();
    let services = request.naming().all_services(request.namespace(), None).await;
    let names = services.iter().map(ServiceId::grouped_name);
    let names: Vec<String> = names.filter(|name| name.contains(&expression)).collect();
    let namespace = match request.namespace() {
        "" => "public",
        namespace => namespace,
    };
    // Since 2.2.1, the list has another name by mistake.
    let services = json!({namespace: names});
    Ok(Answer::Json(
        json!({"count": names.len(), "services": services, "META-INF/services": services}),
    ))
}

pub(super) async fn selector_types(_request: NamingRequest) -> Answered {
    Ok(Answer::Json(
        json!({"code": 200, "message": null, "data": ["none", "label"]}),
    ))
}

/// `GET /v1/ns/catalog/services`: services with counts, for consoles.
pub(super) async fn catalog(request: NamingRequest) -> Answered {
    let parameters = &request.parameters;
    let contains = |name: &str, parameter: &str| {
        let wanted = parameters.text(parameter).to_lowercase();
        name.to_lowercase().contains(&wanted)
    };
    let mut services = request.naming().all_services(request.namespace(), None).await;
    services
        .retain(|service| contains(&service.name, "serviceNameParam") && contains(&service.group, "groupNameParam"));
    let with_instances = parameters.flag(&["withInstances"]) == Some(true);
    let only_used = parameters.flag(&["hasIpCount"]) == Some(true);
    if only_used {
        services.retain(|service| has_instances(&request, service));
    }
    let count = services.len();
    let number = |name, default| Ok::<_, NamingError>(parameters.number::<u64>(name)?.unwrap_or(default));
    let (page, size) = (number("pageNo", 1)?, number("pageSize", 20)?.min(MAX_PAGE_SIZE));
    let start = page.saturating_sub(1).saturating_mul(size);
    let [start, size] = [start, size].map(|number| usize::try_from(number).unwrap_or(usize::MAX));
    let page = services.iter().skip(start).take(size);
    let naming = request.naming();
    if with_instances {
        let described = page.map(|service| {
            naming.with_instances(service, |instances, settings| {
                let mut clusters = BTreeMap::<&str, Vec<Value>>::new();
                for instance in &instances {
                    clusters
                        .entry(&instance.cluster)
                        .or_default()
                        .push(instance_json(service, instance));
                }
                let clusters = clusters
                    .into_iter()
                    .map(|(name, hosts)| (name.to_owned(), json!({"hosts": hosts})));
                json!({
                    "serviceName": &*service.name,
                    "groupName": &*service.group,
                    "clusterMap": clusters.collect::<serde_json::Map<_, _>>(),
                    "metadata": settings.service.clone().unwrap_or_default().metadata,
                })
            })
        });
        return Ok(Answer::Json(described.collect()));
    }
    let summaries = page.map(|service| {
        naming.with_instances(service, |instances, settings| {
            let clusters: BTreeSet<&str> = instances.iter().map(|instance| &*instance.cluster).collect();
            let healthy = instances.iter().filter(|instance| instance.healthy).count();
            // Far fewer than 2^52 instances.
            #[allow(clippy::cast_precision_loss)]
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
        })
    });
    Ok(Answer::Json(
        json!({"count": count, "serviceList": summaries.collect::<Vec<_>>()}),
    ))
}

/// `GET /v1/ns/catalog/service`
pub(super) async fn catalog_service(request: NamingRequest) -> Answered {
    let service = request.service()?;
    request.naming().with_instances(&service, |instances, settings| {
        if instances.is_empty() && settings.service.is_none() {
            return Err(NamingError::UnknownService(service.to_string()));
        }
        let created = settings.service.clone().unwrap_or_default();
        Ok(Answer::Json(json!({
            "service": {
                "name": &*service.name,
                "groupName": &*service.group,
                "protectThreshold": created.protect_threshold,
                "selector": selector(&created),
                "metadata": created.metadata,
            },
            "clusters": clusters(&service, &instances, settings),
        })))
    })
}

/// `GET /v1/ns/catalog/instances`: the instances of a cluster, also disabled ones.
pub(super) async fn catalog_instances(request: NamingRequest) -> Answered {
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
    Ok(Answer::Json(request.naming().with_instances(
        &service,
        |instances, _| {
            let of_cluster: Vec<_> = instances
                .iter()
                .filter(|instance| instance.cluster == cluster)
                .collect();
            let page = of_cluster.iter().skip(start).take(size);
            let list: Vec<Value> = page.map(|instance| instance_json(&service, instance)).collect();
            json!({"list": list, "count": of_cluster.len()})
        },
    )))
}

fn instance_json(service: &ServiceId, instance: &NamedInstance<'_>) -> Value {
    let grouped_name = service.grouped_name();
    json!({
        "instanceId": instance_id(instance, &grouped_name),
        "ip": instance.ip,
        "port": instance.port,
        "weight": instance.weight,
        "healthy": instance.healthy,
        "enabled": instance.enabled,
        "ephemeral": instance.ephemeral,
        "clusterName": instance.cluster,
        "serviceName": grouped_name,
        "metadata": instance.metadata,
    })
}
