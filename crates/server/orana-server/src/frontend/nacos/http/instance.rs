//! Registers, renews, changes and lists instances.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{SystemTime, UNIX_EPOCH};

use axum::http::header;
use axum::response::Response;
use orana_wire::nacos::Instance;
use serde_json::{Value, json};

use super::answer::{Answer, Answered, NamingRequest, compressed, plain};
use super::parameters::RequestParameters;
use crate::frontend::gzip;
use crate::frontend::nacos::naming::{
    BeatSchedule, DEFAULT_CLUSTER, InstanceFilter, InstanceOverride, NameStyle, NamedInstance, NamingError, ServiceId,
    ServiceSettings, instance_id, override_key,
};

/// The answers to a beat.
const BEAT_ACCEPTED: u32 = 10200;
const BEAT_UNKNOWN: u32 = 20404;
/// Of the v3 API.
const INSTANCE_NOT_FOUND: u32 = 21003;

/// What operators have changed is forgotten this time after its instance, in milliseconds.
const OVERRIDE_MS: i64 = 60_000;

pub(super) async fn register(request: NamingRequest) -> Answered {
    let service = request.service()?;
    let instance = instance(&request.parameters)?;
    request.naming().register(&service, instance).await?;
    Ok(Answer::Done)
}

pub(super) async fn deregister(request: NamingRequest) -> Answered {
    let (service, instance) = (request.service()?, instance(&request.parameters)?);
    request.naming().deregister(&service, &instance).await?;
    Ok(Answer::Done)
}

/// Version 3: a beat is a registration with another parameter.
pub(super) async fn register_or_renew(request: NamingRequest) -> Answered {
    if request.parameters.flag(&["heartBeat"]) != Some(true) {
        return register(request).await;
    }
    let (service, instance) = (request.service()?, instance(&request.parameters)?);
    Ok(match request.naming().renew(&service, &instance) {
        Some(_) => Answer::Done,
        None => Answer::Code(INSTANCE_NOT_FOUND, "instance not found"),
    })
}

/// `PUT …/instance/beat`. The first beats contain all data of the instance, and register it if it is unknown.
pub(super) async fn beat(request: NamingRequest) -> Answered {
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
    let (code, interval_ms) = match request.naming().renew(&service, &instance) {
        Some(interval_ms) => (BEAT_ACCEPTED, interval_ms),
        None if complete.is_some() => {
            let interval_ms = BeatSchedule::of_metadata(&instance.metadata)?.interval_ms;
            request.naming().register(&service, instance).await?;
            (BEAT_ACCEPTED, interval_ms)
        }
        None => (BEAT_UNKNOWN, 5000),
    };
    Ok(Answer::Json(
        json!({"clientBeatInterval": interval_ms, "code": code, "lightBeatEnabled": true}),
    ))
}

/// The object `ServiceInfo`, compressed if the client accepts that. The Java client does, and a list shrinks
/// to about a twentieth.
pub(super) fn list_v1(request: &NamingRequest) -> Response {
    let (service, filter, style) = match list_query(request) {
        Ok(query) => query,
        Err(error) => return plain(Err(error)),
    };
    if gzip::is_accepted(&request.parameters.headers)
        && let Some(list) = request.naming().query_compressed(&service, &filter, style)
    {
        return compressed(list);
    }
    plain(Ok(Answer::Encoded(request.naming().query(&service, &filter, style))))
}

/// The object `ServiceInfo`.
pub(super) async fn list(request: NamingRequest) -> Answered {
    let (service, filter, style) = list_query(&request)?;
    Ok(Answer::Encoded(request.naming().query(&service, &filter, style)))
}

/// Reads the request for a list, and subscribes its client to pushes if it asks for them.
fn list_query(request: &NamingRequest) -> Result<(ServiceId, InstanceFilter, NameStyle), NamingError> {
    let service = request.service()?;
    let filter = filter(&request.parameters);
    let port = request.parameters.number("udpPort")?.unwrap_or(0);
    let agent = request.parameters.header(header::USER_AGENT);
    // Client libraries poll their lists, unlike a script.
    if request.parameters.find(&["udpPort", "clientIP"]).is_some() {
        let api = &request.server.api;
        api.list_reads.record(
            orana_access::Frontend::Nacos,
            (request.client, 0).into(),
            service.path().names(),
            api.revision(),
            std::time::Instant::now(),
        );
    }
    let pushes = &request.server.udp_pushes;
    let style = match pushes.subscribe(&service, &filter, request.client, port, agent) {
        true => NameStyle::GroupedWithPushes,
        false => NameStyle::Grouped,
    };
    Ok((service, filter, style))
}

/// Version 3: an array of instances.
pub(super) async fn list_array(request: NamingRequest) -> Answered {
    let service = request.service()?;
    let filter = filter(&request.parameters);
    let info = request.naming().query(&service, &filter, NameStyle::Grouped);
    let mut info: Value = serde_json::from_slice(&info).unwrap_or_default();
    Ok(Answer::Json(info.get_mut("hosts").map(Value::take).unwrap_or_default()))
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

pub(super) async fn get(request: NamingRequest) -> Answered {
    let service = request.service()?;
    let wanted = instance(&request.parameters)?;
    let cluster = cluster_or_default(&wanted.cluster_name);
    request.naming().with_instances(&service, |instances, _| {
        let mut of_cluster = instances
            .iter()
            .filter(|instance| instance.cluster == cluster)
            .peekable();
        if of_cluster.peek().is_none() {
            let what = format!("no ips found for cluster {cluster} in service {service}");
            return Err(NamingError::UnknownInstance(what));
        }
        let found = of_cluster.find(|instance| instance.ip == wanted.ip && instance.port == wanted.port);
        let found = found.ok_or_else(|| NamingError::UnknownInstance("no matched ip found!".to_owned()))?;
        Ok(Answer::Json(json!({
            "service": service.grouped_name(),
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
    })
}

/// `PUT`: an operator replaces weight, state and metadata. Missing ones have their defaults.
pub(super) async fn update(request: NamingRequest) -> Answered {
    let (service, instance) = (request.service()?, instance(&request.parameters)?);
    let exists = |instances: &[String], settings: &ServiceSettings| !instances.is_empty() || settings.service.is_some();
    let changed = InstanceOverride {
        weight: Some(instance.weight),
        enabled: Some(instance.enabled),
        metadata: instance.metadata.clone(),
        changed_at: unix_ms(),
    };
    let key = key_of(&instance);
    change_instances(&request, &service, |instances, settings| {
        if !exists(instances, settings) {
            return Err(NamingError::UnknownService(service.to_string()));
        }
        settings.instances.insert(key.clone(), changed.clone());
        Ok(())
    })
    .await?;
    Ok(Answer::Done)
}

/// `PATCH`: only the fields that the request contains.
pub(super) async fn patch(request: NamingRequest) -> Answered {
    let (service, instance) = (request.service()?, instance(&request.parameters)?);
    let has = |names: &[&str]| request.parameters.find(names).is_some();
    let key = key_of(&instance);
    change_instances(&request, &service, |instances, settings| {
        if !instances.contains(&key) {
            return Err(NamingError::UnknownInstance("no matched ip found!".to_owned()));
        }
        let changed = settings.instances.entry(key.clone()).or_default();
        changed.changed_at = unix_ms();
        if has(&["weight"]) {
            changed.weight = Some(instance.weight);
        }
        if has(&["enabled", "enable"]) {
            changed.enabled = Some(instance.enabled);
        }
        if has(&["metadata"]) {
            changed.metadata.clone_from(&instance.metadata);
        }
        Ok(())
    })
    .await?;
    Ok(Answer::Done)
}

/// `PUT …/metadata/batch`: adds metadata to several instances.
pub(super) async fn add_metadata(request: NamingRequest) -> Answered {
    let metadata = metadata(request.parameters.required("metadata")?)?;
    change_metadata(request, |entries| entries.extend(metadata.clone())).await
}

/// `DELETE …/metadata/batch`: removes metadata that were added.
pub(super) async fn remove_metadata(request: NamingRequest) -> Answered {
    let metadata = metadata(request.parameters.required("metadata")?)?;
    change_metadata(request, |entries| entries.retain(|key, _| !metadata.contains_key(key))).await
}

async fn change_metadata(request: NamingRequest, change: impl Fn(&mut BTreeMap<String, String>)) -> Answered {
    let service = request.service()?;
    let wanted: Option<BTreeSet<String>> = match request.parameters.text("instances") {
        "" => None,
        list => {
            let instances: Vec<Instance> =
                serde_json::from_str(list).map_err(|error| NamingError::illegal("instances", &error.to_string()))?;
            Some(instances.iter().map(key_of).collect())
        }
    };
    let ephemeral = match request.parameters.text("consistencyType") {
        "ephemeral" => Some(true),
        "persist" => Some(false),
        _ => None,
    };
    let selected = |instance: &NamedInstance<'_>| {
        ephemeral.is_none_or(|ephemeral| ephemeral == instance.ephemeral)
            && wanted
                .as_ref()
                .is_none_or(|wanted| wanted.contains(&named_key(instance)))
    };
    let selected = request.naming().with_instances(&service, |instances, _| {
        let selected = instances.into_iter().filter(|instance| selected(instance));
        let named = selected.map(|instance| (named_key(&instance), instance.ephemeral));
        named.collect::<Vec<_>>()
    });
    change_instances(&request, &service, |_, settings| {
        for (key, _) in &selected {
            let changed = settings.instances.entry(key.clone()).or_default();
            changed.changed_at = unix_ms();
            change(&mut changed.metadata);
        }
        Ok(())
    })
    .await?;
    let updated = selected.iter().map(|(key, ephemeral)| {
        let (address, cluster) = key.rsplit_once(':').unwrap_or((key, DEFAULT_CLUSTER));
        let consistency = if *ephemeral { "ephemeral" } else { "persist" };
        format!("{address}:unknown:{cluster}:{consistency}")
    });
    Ok(Answer::Json(json!({"updated": updated.collect::<Vec<_>>()})))
}

/// `GET …/statuses?key=[NAMESPACE##]GROUP@@NAME`
pub(super) async fn statuses(request: NamingRequest) -> Answered {
    let key = request.parameters.required("key")?;
    let (namespace, name) = key.split_once("##").unwrap_or((request.namespace(), key));
    let service = ServiceId::new(namespace, "", name)?.permitted()?;
    let ips = request.naming().with_instances(&service, |instances, _| {
        let instances = instances.iter();
        instances
            .map(|instance| format!("{}:{}_{}", instance.ip, instance.port, instance.healthy))
            .collect::<Vec<_>>()
    });
    Ok(Answer::Json(json!({"ips": ips})))
}

/// Changes the settings of a service. `change` gets the keys of its present instances.
async fn change_instances(
    request: &NamingRequest,
    service: &ServiceId,
    mut change: impl FnMut(&[String], &mut ServiceSettings) -> Result<(), NamingError>,
) -> Result<(), NamingError> {
    let naming = request.naming();
    let present = naming.with_instances(service, |instances, _| {
        instances.iter().map(named_key).collect::<Vec<_>>()
    });
    let oldest = unix_ms() - OVERRIDE_MS;
    let changing = naming.change_settings(service, |settings| {
        change(&present, settings)?;
        settings
            .instances
            .retain(|key, changed| changed.changed_at >= oldest || present.contains(key));
        Ok(())
    });
    changing.await
}

fn unix_ms() -> i64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX)
}

fn key_of(instance: &Instance) -> String {
    override_key(&instance.ip, instance.port, cluster_or_default(&instance.cluster_name))
}

fn named_key(instance: &NamedInstance<'_>) -> String {
    override_key(instance.ip, instance.port, &instance.cluster)
}

fn cluster_or_default(cluster: &str) -> &str {
    match cluster.trim() {
        "" => DEFAULT_CLUSTER,
        cluster => cluster,
    }
}

/// The instance that the parameters describe.
fn instance(parameters: &RequestParameters) -> Result<Instance, NamingError> {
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
        let reason = "instance format invalid: The weights range from 0 to 10000";
        return Err(NamingError::InvalidParameter(reason.to_owned()));
    }
    Ok(Instance {
        weight,
        enabled: parameters.flag(&["enabled", "enable"]).unwrap_or(true),
        healthy: parameters.flag(&["healthy"]).unwrap_or(true),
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
