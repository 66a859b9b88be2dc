//! The history of configurations.

use std::sync::Arc;

use axum::Router;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use orana_catalog::ConfigId;
use orana_wire::nacos::content_md5;
use serde_json::{Value, json};

use super::{ApiVersion, failure, success, tenant};
use crate::frontend::nacos::NacosFrontend;
use crate::frontend::nacos::config::error::ConfigError;
use crate::frontend::nacos::config::history::{NacosHistoryEntry, entries};
use crate::frontend::nacos::config::http_request::ConfigRequest;

pub(super) fn routes() -> Router<Arc<NacosFrontend>> {
    Router::new()
        .route("/nacos/v1/cs/history", get(list_or_get_v1))
        .route("/nacos/v1/cs/history/previous", get(previous_v1))
        .route("/nacos/v2/cs/history/list", get(list_v2))
        .route("/nacos/v2/cs/history", get(entry_v2))
        .route("/nacos/v2/cs/history/previous", get(previous_v2))
}

async fn list_or_get_v1(request: ConfigRequest) -> Response {
    let found = match request.text(&["nid"]) {
        "" => list(&request),
        _ => entry(&request, "nid", |number, wanted| number == wanted),
    };
    answer(ApiVersion::V1, found)
}

async fn previous_v1(request: ConfigRequest) -> Response {
    let found = entry(&request, "id", |number, wanted| number < wanted);
    answer(ApiVersion::V1, found)
}

async fn list_v2(request: ConfigRequest) -> Response {
    answer(ApiVersion::V2, list(&request))
}

async fn entry_v2(request: ConfigRequest) -> Response {
    let found = entry(&request, "nid", |number, wanted| number == wanted);
    answer(ApiVersion::V2, found)
}

async fn previous_v2(request: ConfigRequest) -> Response {
    let found = entry(&request, "id", |number, wanted| number < wanted);
    answer(ApiVersion::V2, found)
}

fn answer(version: ApiVersion, found: Result<Value, ConfigError>) -> Response {
    match (found, version) {
        (Ok(found), ApiVersion::V1) => axum::Json(found).into_response(),
        (Ok(found), ApiVersion::V2) => success(found),
        (Err(error), _) => failure(version, &error),
    }
}

fn list(request: &ConfigRequest) -> Result<Value, ConfigError> {
    let id = request.config_id()?;
    let page = request.number("pageNo", 1)?.max(1);
    let size = request.number("pageSize", 100)?.clamp(1, 500);
    let history = request.catalog().config_history(&request.caller, &id)?;
    let entries = entries(&history);
    let items = entries.iter().skip((page - 1).saturating_mul(size)).take(size);
    Ok(json!({
        "totalCount": entries.len(),
        "pageNumber": page,
        "pagesAvailable": entries.len().div_ceil(size),
        "pageItems": items.map(|entry| describe(&id, entry, false)).collect::<Vec<_>>(),
    }))
}

/// The latest entry whose number matches the parameter.
fn entry(request: &ConfigRequest, name: &str, matches: fn(i64, i64) -> bool) -> Result<Value, ConfigError> {
    let id = request.config_id()?;
    let wanted: i64 = request
        .text(&[name])
        .parse()
        .map_err(|_| ConfigError::Invalid(format!("Required parameter '{name}' is missing")))?;
    let history = request.catalog().config_history(&request.caller, &id)?;
    let entries = entries(&history);
    let found = entries.iter().find(|entry| matches(entry.number, wanted));
    Ok(found.map_or(Value::Null, |entry| describe(&id, entry, true)))
}

fn describe(id: &ConfigId, entry: &NacosHistoryEntry<'_>, with_content: bool) -> Value {
    let version = entry.version;
    let time = chrono::DateTime::from_timestamp_millis(entry.at).unwrap_or_default();
    let time = time.format("%Y-%m-%dT%H:%M:%S%.3f+0000").to_string();
    json!({
        "id": entry.number.to_string(),
        "lastId": -1,
        "dataId": id.key,
        "group": id.group,
        "tenant": tenant(id),
        "appName": version.attributes.application,
        "md5": content_md5(&version.text),
        "content": with_content.then_some(&version.text),
        "srcIp": entry.address,
        "srcUser": entry.user,
        "opType": entry.operation,
        "createdTime": time,
        "lastModifiedTime": time,
        "encryptedDataKey": version.attributes.encrypted_data_key,
    })
}
