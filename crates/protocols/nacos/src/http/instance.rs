//! Registers, renews, changes and lists instances.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use axum::http::header;
use orana_catalog::{ClientLabel, DEFAULT_CLUSTER, ListRead, NACOS_WEIGHT_UNIT, Requester, ServiceId, SettingChange};
use orana_state::Address;
use orana_wire::nacos::Instance;
use serde_json::{Value, json};

use super::parameters::RequestParameters;
use super::response::{HandlerResult, NamingRequest, Reply};
use crate::naming::{
    HeartbeatSchedule, InstanceFilter, NameStyle, NamedInstance, NamingError, instance_id, service_id,
};

/// The answers to a beat.
const BEAT_ACCEPTED: u32 = 10200;
const BEAT_UNKNOWN: u32 = 20404;
/// Of the v3 API.
const INSTANCE_NOT_FOUND: u32 = 21003;

pub(super) async fn register(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let instance = instance(&request.parameters)?;
    request.naming().register(&request.caller, &service, instance).await?;
    Ok(Reply::Done)
}

pub(super) async fn deregister(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let instance = instance(&request.parameters)?;
    request
        .naming()
        .deregister(&request.caller, &service, &instance, Requester::NacosHttp)
        .await?;
    Ok(Reply::Done)
}

/// Version 3: a beat is a registration with another parameter.
pub(super) async fn register_or_renew(request: NamingRequest) -> HandlerResult {
    if request.parameters.flag(&["heartBeat"]) != Some(true) {
        return register(request).await;
    }
    let service = request.service()?;
    let instance = instance(&request.parameters)?;
    Ok(match request.naming().renew(&request.caller, &service, &instance)? {
        Some(_) => Reply::Done,
        None => Reply::Code(INSTANCE_NOT_FOUND, "instance not found"),
    })
}

/// `PUT …/instance/beat`. The first beats contain all data of the instance, and register it if it is unknown.
pub(super) async fn beat(request: NamingRequest) -> HandlerResult {
    let parameters = &request.parameters;
    let complete = match parameters.text("beat") {
        "" => None,
        beat => Some(beat),
    };
    let (name, instance): (Cow<'_, str>, _) = match complete {
        Some(beat) => {
            let invalid = |error: serde_json::Error| NamingError::illegal("beat", &error.to_string());
            let instance: Instance = serde_json::from_str(beat).map_err(invalid)?;
            let fields: Value = serde_json::from_str(beat).map_err(invalid)?;
            let name = match parameters.text("serviceName") {
                "" => fields
                    .get("serviceName")
                    .and_then(Value::as_str)
                    .unwrap_or_default()
                    .to_owned()
                    .into(),
                name => name.into(),
            };
            (name, instance)
        }
        None => (parameters.text("serviceName").into(), instance(parameters)?),
    };
    if name.is_empty() {
        return Err(NamingError::MissingParameter("serviceName"));
    }
    let service = request.service_named(&name)?;
    let (code, interval_ms) = match request.naming().renew(&request.caller, &service, &instance)? {
        Some(interval_ms) => (BEAT_ACCEPTED, interval_ms),
        None if complete.is_some() => {
            let interval_ms = HeartbeatSchedule::of_metadata(&instance.metadata)?.interval_ms;
            request.naming().register(&request.caller, &service, instance).await?;
            (BEAT_ACCEPTED, interval_ms)
        }
        None => (BEAT_UNKNOWN, 5000),
    };
    Ok(Reply::Json(
        json!({"clientBeatInterval": interval_ms, "code": code, "lightBeatEnabled": true}),
    ))
}

/// The object `ServiceInfo`. As in Nacos, it is never compressed: the C++ client offers gzip but cannot decode it.
pub(super) async fn list(request: NamingRequest) -> HandlerResult {
    let (service, filter, style) = list_query(&request)?;
    let list = request
        .naming()
        .query(&request.caller, &service, &filter, style)
        .await?;
    Ok(Reply::Encoded(list.to_bytes()))
}

/// Reads the request for a list, and subscribes its client to pushes if it asks for them.
fn list_query(request: &NamingRequest) -> Result<(ServiceId, InstanceFilter, NameStyle), NamingError> {
    let service = request.service()?;
    let filter = filter(&request.parameters);
    let port = request.parameters.number("udpPort")?.unwrap_or(0);
    let agent = request.parameters.header(header::USER_AGENT);
    // Client libraries poll their lists, unlike a script.
    if request.parameters.find(&["udpPort", "clientIP"]).is_some() {
        let read = ListRead {
            caller: &request.caller,
            port,
            polls: true,
            service: Some(&service.name),
            directory: Some(service.directory()),
            revision: request.catalog().revision(),
            lease: None,
        };
        let label = || ClientLabel::new(request.parameters.text("app"), agent);
        request.catalog().list_reads.record(&read, Instant::now(), label);
    }
    let gets_pushes = request
        .adapter
        .udp_pushes
        .subscribe(&request.caller, &service, &filter, port, agent);
    let style = if gets_pushes {
        NameStyle::GroupedWithPushes
    } else {
        NameStyle::Grouped
    };
    Ok((service, filter, style))
}

/// Version 3: an array of instances.
pub(super) async fn list_array(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let filter = filter(&request.parameters);
    let info = request
        .naming()
        .query(&request.caller, &service, &filter, NameStyle::Grouped)
        .await?;
    let mut info: Value =
        serde_json::from_slice(&info.to_bytes()).map_err(|error| NamingError::Failed(error.to_string()))?;
    Ok(Reply::Json(info.get_mut("hosts").map(Value::take).unwrap_or_default()))
}

fn filter(parameters: &RequestParameters) -> InstanceFilter {
    InstanceFilter {
        clusters: parameters
            .find(&["clusters", "clusterName"])
            .unwrap_or_default()
            .to_owned(),
        healthy_only: parameters.flag(&["healthyOnly"]).unwrap_or(false),
    }
}

pub(super) async fn get(request: NamingRequest) -> HandlerResult {
    describe_instance(&request, "service")
}

/// `GET /v2/ns/instance`
pub(super) async fn get_v2(request: NamingRequest) -> HandlerResult {
    describe_instance(&request, "serviceName")
}

/// The API versions differ only in `service_field`, the key of the service name.
fn describe_instance(request: &NamingRequest, service_field: &str) -> HandlerResult {
    let service = request.service()?;
    let wanted = instance(&request.parameters)?;
    let cluster = cluster_or_default(&wanted.cluster_name);
    let instances = request.instances(&service)?;
    let mut of_cluster = instances
        .iter()
        .filter(|instance| instance.cluster == cluster)
        .peekable();
    if of_cluster.peek().is_none() {
        let what = format!(
            "no ips found for cluster {cluster} in service {}",
            service.grouped_name()
        );
        return Err(NamingError::NotFound(what));
    }
    let found = of_cluster.find(|instance| instance.address() == wanted.address());
    let found = found.ok_or_else(|| NamingError::NotFound("no matched ip found!".to_owned()))?;
    Ok(Reply::Json(json!({
        service_field: service.grouped_name(),
        "ip": found.ip,
        "port": found.port,
        "clusterName": found.cluster,
        "weight": found.weight,
        "healthy": found.healthy,
        // Nacos lacks this field; `orana import` compares it.
        "enabled": found.enabled,
        "instanceId": instance_id(found, &service.grouped_name()),
        "metadata": found.metadata,
    })))
}

/// `PUT`: an operator replaces weight, state and metadata. Missing ones have their defaults.
pub(super) async fn update(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let instance = instance(&request.parameters)?;
    if !request.service_exists(&service)? {
        return Err(NamingError::InstanceOfUnknownService(service.grouped_name()));
    }
    let change = SettingChange {
        enabled: Some(instance.enabled),
        weight: Some(instance.weight * NACOS_WEIGHT_UNIT),
        metadata: Some(instance.metadata),
        ..SettingChange::default()
    };
    change_instance(&request, &service, &instance.ip, instance.port, &change).await?;
    Ok(Reply::Done)
}

/// `PATCH`: only the fields that the request contains.
pub(super) async fn patch(request: NamingRequest) -> HandlerResult {
    let service = request.service()?;
    let instance = instance(&request.parameters)?;
    if !request
        .instances(&service)?
        .iter()
        .any(|named| is_same(named, &instance))
    {
        return Err(NamingError::NotFound("no matched ip found!".to_owned()));
    }
    let has = |names: &[&str]| request.parameters.find(names).is_some();
    let change = SettingChange {
        enabled: has(&["enabled", "enable"]).then_some(instance.enabled),
        weight: has(&["weight"]).then_some(instance.weight * NACOS_WEIGHT_UNIT),
        metadata: has(&["metadata"]).then_some(instance.metadata),
        ..SettingChange::default()
    };
    change_instance(&request, &service, &instance.ip, instance.port, &change).await?;
    Ok(Reply::Done)
}

/// `PUT …/metadata/batch`: adds metadata to several instances.
pub(super) async fn add_metadata(request: NamingRequest) -> HandlerResult {
    let change = SettingChange {
        added_metadata: metadata(request.parameters.required("metadata")?)?,
        ..SettingChange::default()
    };
    change_selected(&request, &change).await
}

/// `DELETE …/metadata/batch`: removes metadata that were added.
pub(super) async fn remove_metadata(request: NamingRequest) -> HandlerResult {
    let change = SettingChange {
        removed_metadata: metadata(request.parameters.required("metadata")?)?
            .into_keys()
            .collect(),
        ..SettingChange::default()
    };
    change_selected(&request, &change).await
}

async fn change_selected(request: &NamingRequest, change: &SettingChange) -> HandlerResult {
    let service = request.service()?;
    let mut selected = request.instances(&service)?;
    let list = request.parameters.text("instances");
    if !list.is_empty() {
        let wanted: Vec<Instance> =
            serde_json::from_str(list).map_err(|error| NamingError::illegal("instances", &error.to_string()))?;
        let wanted = wanted
            .iter()
            .map(|one| (one.address(), cluster_or_default(&one.cluster_name)));
        let wanted: BTreeSet<_> = wanted.collect();
        selected.retain(|named| wanted.contains(&(named.address(), &*named.cluster)));
    }
    match request.parameters.text("consistencyType") {
        "ephemeral" => selected.retain(|named| named.ephemeral),
        "persist" => selected.retain(|named| !named.ephemeral),
        _ => {}
    }
    let mut updated = Vec::new();
    for named in &selected {
        change_instance(request, &service, &named.ip, named.port, change).await?;
        let consistency = if named.ephemeral { "ephemeral" } else { "persist" };
        updated.push(format!(
            "{}:{}:unknown:{}:{consistency}",
            named.ip, named.port, named.cluster
        ));
    }
    Ok(Reply::Json(json!({"updated": updated})))
}

/// `GET …/statuses?key=[NAMESPACE##]GROUP@@NAME`
pub(super) async fn statuses(request: NamingRequest) -> HandlerResult {
    let key = request.parameters.required("key")?;
    let (namespace, name) = key.split_once("##").unwrap_or((request.namespace(), key));
    let instances = request.instances(&service_id(namespace, "", name)?)?;
    let status = |instance: &NamedInstance| format!("{}:{}_{}", instance.ip, instance.port, instance.healthy);
    Ok(Reply::Json(
        json!({"ips": instances.iter().map(status).collect::<Vec<_>>()}),
    ))
}

pub(super) async fn change_instance(
    request: &NamingRequest,
    service: &ServiceId,
    ip: &str,
    port: u16,
    change: &SettingChange,
) -> Result<(), NamingError> {
    if ip.len() > 128 || ip.contains(char::is_whitespace) {
        return Err(NamingError::illegal(
            "ip",
            "illegal characters should not appear in the param.",
        ));
    }
    let instance = service.instance_key(&Address::new(ip, port));
    request
        .catalog()
        .change_setting(&request.caller, service, &instance, change)
        .await?;
    Ok(())
}

pub(super) fn is_same(named: &NamedInstance, wanted: &Instance) -> bool {
    named.address() == wanted.address() && named.cluster == cluster_or_default(&wanted.cluster_name)
}

fn cluster_or_default(cluster: &str) -> &str {
    match cluster.trim() {
        "" => DEFAULT_CLUSTER,
        cluster => cluster,
    }
}

/// The instance that the parameters describe.
pub(super) fn instance(parameters: &RequestParameters) -> Result<Instance, NamingError> {
    let ip = parameters.required("ip")?;
    let port = parameters
        .number("port")?
        .ok_or(NamingError::MissingParameter("port"))?;
    let metadata = match parameters.text("metadata") {
        "" => BTreeMap::new(),
        text => metadata(text)?,
    };
    let weight: f64 = parameters.number("weight")?.unwrap_or(1.0);
    if !(0.0..=10_000.0).contains(&weight) {
        return Err(NamingError::InvalidWeight);
    }
    Ok(Instance {
        // Keeps the brackets that `Instance::new` removes.
        ip: ip.to_owned(),
        weight,
        enabled: parameters.strict_flag(&["enabled", "enable"])?.unwrap_or(true),
        healthy: parameters.strict_flag(&["healthy"])?.unwrap_or(true),
        ephemeral: parameters.flag(&["ephemeral"]).unwrap_or(true),
        cluster_name: parameters
            .find(&["clusterName", "cluster"])
            .unwrap_or_default()
            .to_owned(),
        ..Instance::new(ip, port, metadata)
    })
}

/// Reads metadata: a JSON object, or `KEY=VALUE,KEY=VALUE`.
pub(super) fn metadata(text: &str) -> Result<BTreeMap<String, String>, NamingError> {
    if let Ok(texts) = serde_json::from_str(text) {
        return Ok(texts);
    }
    if let Ok(fields) = serde_json::from_str::<BTreeMap<String, Value>>(text) {
        let value = |value| match value {
            Value::String(text) => text,
            Value::Null => String::new(),
            other => other.to_string(),
        };
        return Ok(fields.into_iter().map(|(key, field)| (key, value(field))).collect());
    }
    let pairs = text.split(',').map(|pair| {
        let (key, value) = pair.split_once('=')?;
        (!value.contains('=')).then(|| (key.to_owned(), value.to_owned()))
    });
    let pairs: Option<BTreeMap<String, String>> = pairs.collect();
    pairs.ok_or_else(|| NamingError::InvalidParameter(format!("metadata format incorrect:{text}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_have_two_forms() {
        let entries = |text: &str| {
            let entries = metadata(text).ok()?.into_iter();
            Some(
                entries
                    .map(|(key, value)| format!("{key}:{value}"))
                    .collect::<Vec<_>>()
                    .join(" "),
            )
        };
        assert_eq!(
            entries(r#"{"a":"1","b":2,"c":true}"#).as_deref(),
            Some("a:1 b:2 c:true")
        );
        assert_eq!(entries("a=1,b=").as_deref(), Some("a:1 b:"));
        for wrong in ["a", "a=b=c", "{", "[1]"] {
            assert_eq!(entries(wrong), None, "{wrong}");
        }
    }
}
