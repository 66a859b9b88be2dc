//! The history of configurations.

use std::sync::Arc;

use axum::Router;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use orana_catalog::{ConfigId, Version};
use orana_wire::nacos::content_md5;
use serde_json::{Value, json};

use super::{ApiVersion, failure, success, tenant};
use crate::NacosAdapter;
use crate::config::error::ConfigError;
use crate::config::format_of;
use crate::config::history::{NacosHistoryEntry, entries_with_canaries};
use crate::config::http_request::ConfigRequest;
use crate::config::search::numeric_id;

/// Describes an entry, with or without its text.
type EntryWriter = fn(&ConfigId, &NacosHistoryEntry<'_>, bool) -> Value;

pub(super) fn routes() -> Router<Arc<NacosAdapter>> {
    Router::new()
        .route("/nacos/v1/cs/history", get(list_or_get_v1))
        .route("/nacos/v1/cs/history/previous", get(previous_v1))
        .route("/nacos/v2/cs/history/list", get(list_v2))
        .route("/nacos/v2/cs/history", get(entry_v2))
        .route("/nacos/v2/cs/history/previous", get(previous_v2))
        .route("/nacos/v3/admin/cs/history/list", get(list_v3))
        .route("/nacos/v3/admin/cs/history", get(entry_v3))
        .route("/nacos/v3/admin/cs/history/previous", get(previous_v3))
}

async fn list_or_get_v1(request: ConfigRequest) -> Response {
    let found = match request.text(&["nid"]) {
        "" => list(&request, describe),
        _ => entry(&request, describe, "nid", |entry, wanted| entry.number == wanted),
    };
    respond(ApiVersion::V1, found)
}

async fn previous_v1(request: ConfigRequest) -> Response {
    let found = previous(&request, describe);
    respond(ApiVersion::V1, found)
}

async fn list_v2(request: ConfigRequest) -> Response {
    respond(ApiVersion::V2, list(&request, describe))
}

async fn entry_v2(request: ConfigRequest) -> Response {
    let found = entry(&request, describe, "nid", |entry, wanted| entry.number == wanted);
    respond(ApiVersion::V2, found)
}

async fn previous_v2(request: ConfigRequest) -> Response {
    let found = previous(&request, describe);
    respond(ApiVersion::V2, found)
}

async fn list_v3(request: ConfigRequest) -> Response {
    respond(ApiVersion::V3, list(&request, describe_v3))
}

async fn entry_v3(request: ConfigRequest) -> Response {
    let found = entry(&request, describe_v3, "nid", |entry, wanted| entry.number == wanted);
    respond(ApiVersion::V3, found)
}

async fn previous_v3(request: ConfigRequest) -> Response {
    let found = previous(&request, describe_v3);
    respond(ApiVersion::V3, found)
}

fn respond(version: ApiVersion, found: Result<Value, ConfigError>) -> Response {
    match (found, version) {
        // Each version has its own way to say that there is no such entry.
        (Ok(Value::Null), ApiVersion::V1) => ().into_response(),
        (Ok(Value::Null), ApiVersion::V3) => failure(
            version,
            &ConfigError::Invalid("there is no such history entry".to_owned()),
        ),
        (Ok(found), ApiVersion::V1) => axum::Json(found).into_response(),
        (Ok(found), ApiVersion::V2 | ApiVersion::V3) => success(found),
        (Err(error), _) => failure(version, &error),
    }
}

fn list(request: &ConfigRequest, describe: EntryWriter) -> Result<Value, ConfigError> {
    let id = request.config_id()?;
    let page = request.number("pageNo", 1)?.max(1);
    let size = request.number("pageSize", 100)?.max(1);
    let history = request.catalog().config_history(&request.caller, &id)?;
    let canaries = request.catalog().canary_history(&request.caller, &id)?;
    let entries = entries_with_canaries(&history, &canaries);
    let items = entries.iter().skip((page - 1).saturating_mul(size)).take(size);
    Ok(json!({
        "totalCount": entries.len(),
        "pageNumber": page,
        "pagesAvailable": entries.len().div_ceil(size),
        "pageItems": items.map(|entry| describe(&id, entry, false)).collect::<Vec<_>>(),
    }))
}

/// Nacos sends the number of the configuration as `id`, and gets the latest entry. The number of an entry gets the
/// entry before it. Canary releases are skipped, because tools roll back to the result.
fn previous(request: &ConfigRequest, describe: EntryWriter) -> Result<Value, ConfigError> {
    let config = request.config()?;
    let own_number = config
        .current
        .as_ref()
        .map(|stored| numeric_id(&config.id, stored).to_string());
    if own_number.as_deref() == Some(request.text(&["id"])) {
        return entry(request, describe, "id", |entry, _| entry.gray_name.is_none());
    }
    entry(request, describe, "id", |entry, wanted| {
        entry.gray_name.is_none() && entry.number < wanted
    })
}

/// The latest entry whose number matches the parameter.
fn entry(
    request: &ConfigRequest,
    describe: EntryWriter,
    name: &'static str,
    matches: fn(&NacosHistoryEntry<'_>, i64) -> bool,
) -> Result<Value, ConfigError> {
    let id = request.config_id()?;
    let wanted: i64 = match request.text(&[name]) {
        "" => return Err(ConfigError::Missing(name)),
        text => text
            .parse()
            .map_err(|_| ConfigError::Invalid(format!("Param '{name}' is illegal, it must be a number.")))?,
    };
    let history = request.catalog().config_history(&request.caller, &id)?;
    let canaries = request.catalog().canary_history(&request.caller, &id)?;
    let entries = entries_with_canaries(&history, &canaries);
    let found = entries.iter().find(|entry| matches(entry, wanted));
    Ok(found.map_or(Value::Null, |entry| describe(&id, entry, true)))
}

/// The field `extInfo`, a JSON object in a string. Tools restore these attributes with a rollback.
fn extra_attributes(version: &Version) -> String {
    let attributes = &version.attributes;
    json!({"type": format_of(version), "c_desc": attributes.description, "config_tags": attributes.tags}).to_string()
}

fn describe(id: &ConfigId, entry: &NacosHistoryEntry<'_>, with_content: bool) -> Value {
    let version = entry.version;
    let time = chrono::DateTime::from_timestamp_millis(entry.at.as_millis()).unwrap_or_default();
    let time = time.format("%Y-%m-%dT%H:%M:%S%.3f+0000").to_string();
    json!({
        "id": entry.number.to_string(),
        "lastId": -1,
        "dataId": id.data_id,
        "group": id.group,
        "tenant": tenant(id),
        "appName": version.attributes.application,
        "md5": content_md5(&version.content),
        "content": version.content.as_utf8().filter(|_| with_content),
        "srcIp": entry.address,
        "srcUser": entry.user,
        "opType": entry.operation,
        "publishType": entry.publish_type(),
        "grayName": entry.gray_name.unwrap_or_default(),
        "extInfo": extra_attributes(version),
        "createdTime": time,
        "lastModifiedTime": time,
        "encryptedDataKey": version.data_key,
    })
}

fn describe_v3(id: &ConfigId, entry: &NacosHistoryEntry<'_>, with_content: bool) -> Value {
    let version = entry.version;
    json!({
        "id": entry.number.to_string(),
        "namespaceId": id.namespace,
        "groupName": id.group,
        "dataId": id.data_id,
        "md5": content_md5(&version.content),
        "type": format_of(version),
        "appName": version.attributes.application,
        "content": version.content.as_utf8().filter(|_| with_content),
        "encryptedDataKey": version.data_key,
        "srcIp": entry.address,
        "srcUser": entry.user,
        "opType": entry.operation,
        "publishType": entry.publish_type(),
        "grayName": entry.gray_name.unwrap_or_default(),
        "extInfo": extra_attributes(version),
        "createTime": entry.at,
        "modifyTime": entry.at,
    })
}
