//! The requests about configurations that only consoles and scripts send.

use std::collections::BTreeMap;

use axum::response::{IntoResponse, Response};
use orana_catalog::{Config, ConfigClient, StoredVersion, latest_change};
use orana_wire::nacos::content_md5;
use serde_json::{Value, json};

use super::{ApiVersion, describe, extended, failure, success, tenant};
use crate::config::http_request::ConfigRequest;
use crate::config::{ConfigError, format_of, remove, search};

/// The envelope of some answers of version 1.
pub(super) fn wrap_v1(data: Result<Value, ConfigError>) -> Response {
    match data {
        Ok(data) => axum::Json(json!({"code": 200, "message": null, "data": data})).into_response(),
        Err(error) => failure(ApiVersion::V1, &error),
    }
}

/// `GET /v1/cs/configs/listener`
pub(super) async fn listeners(request: ConfigRequest) -> Response {
    match listener_checksums(&request).await {
        // Nacos spells the field like this.
        Ok(checksums) => {
            axum::Json(json!({"collectStatus": 200, "lisentersGroupkeyStatus": checksums})).into_response()
        }
        Err(error) => failure(ApiVersion::V1, &error),
    }
}

/// The clients of all members. The checksum of an address is empty if one of its clients has not acknowledged the
/// latest change.
pub(super) async fn listener_checksums(request: &ConfigRequest) -> Result<BTreeMap<String, String>, ConfigError> {
    let config = request.config()?;
    let found = request.catalog().listeners(std::slice::from_ref(&config.id)).await;
    let mut checksums = BTreeMap::<String, String>::new();
    for listener in found.by_config.into_iter().flatten() {
        let client = listener.client.unwrap_or_else(|| ConfigClient {
            address: listener.address.ip().to_canonical().to_string(),
            ..ConfigClient::default()
        });
        let release = config.release_for(&client).filter(|_| listener.is_current);
        let known = checksums.entry(client.address.clone());
        match release {
            Some(release) => _ = known.or_insert_with(|| content_md5(&release.stored.version.content)),
            None => known.or_default().clear(),
        }
    }
    Ok(checksums)
}

/// The version for all clients, whichever one the client of the request would get.
pub(super) fn published(config: &Config) -> Option<&StoredVersion> {
    let release = config.releases().find(|release| release.audience.is_none())?;
    Some(release.stored)
}

/// The attributes that the lists leave out, and the author of the latest version.
pub(super) fn details(request: &ConfigRequest, config: &Config, stored: &StoredVersion) -> Value {
    let latest = request
        .catalog()
        .member()
        .read(|state| latest_change(state, &config.id));
    let audit = latest.ok().flatten().and_then(|change| change.audit);
    let attributes = &stored.version.attributes;
    let user = audit.as_ref().map(|audit| &audit.user).filter(|user| !user.is_empty());
    json!({
        "content": stored.version.content,
        "encryptedDataKey": stored.version.data_key,
        "desc": attributes.description,
        "configTags": attributes.tags,
        "use": attributes.usage,
        "effect": attributes.effect,
        "schema": attributes.schema,
        "modifyTime": stored.modified_at,
        "createUser": user.unwrap_or(&attributes.claimed_user),
        "createIp": audit.as_ref().map(|audit| &audit.address),
    })
}

/// `GET /v1/cs/configs?show=all`. For an unknown configuration, Nacos answers with an empty body.
pub(super) fn show_all(request: &ConfigRequest) -> Result<Response, ConfigError> {
    let config = request.config()?;
    let Some(stored) = published(&config) else {
        return Ok(().into_response());
    };
    let all = extended(describe(&config.id, stored), details(request, &config, stored));
    Ok(axum::Json(all).into_response())
}

/// `GET /v1/cs/configs/catalog`
pub(super) async fn attributes(request: ConfigRequest) -> Response {
    wrap_v1(request.config().map(|config| {
        published(&config).map_or(Value::Null, |stored| {
            let more = json!({"createTime": stored.created_at, "type": format_of(&stored.version)});
            extended(details(&request, &config, stored), more)
        })
    }))
}

pub(super) async fn list_v1(request: ConfigRequest) -> Response {
    match list(&request).await {
        Ok(rows) => axum::Json(rows).into_response(),
        Err(error) => failure(ApiVersion::V1, &error),
    }
}

pub(super) async fn list_v2(request: ConfigRequest) -> Response {
    match list(&request).await {
        Ok(rows) => success(rows),
        Err(error) => failure(ApiVersion::V2, &error),
    }
}

/// All configurations of a namespace, without their contents.
async fn list(request: &ConfigRequest) -> Result<Vec<Value>, ConfigError> {
    let namespace = Some(request.text(&["tenant", "namespaceId"]));
    let configs = search::list(request.catalog(), &request.caller, namespace).await?;
    let rows = configs.iter().map(|(id, stored)| {
        json!({
            "id": search::numeric_id(id, stored).to_string(),
            "dataId": id.data_id,
            "group": id.group,
            "tenant": tenant(id),
            "appName": stored.version.attributes.application,
            "type": format_of(&stored.version),
            "lastModified": stored.modified_at,
        })
    });
    Ok(rows.collect())
}

/// Removes the configurations with the numbers in `ids`. An unknown number is no error.
pub(super) async fn remove_by_ids(request: &ConfigRequest) -> Result<(), ConfigError> {
    let numbers = request.numeric_ids()?;
    if numbers.is_empty() {
        return Err(ConfigError::Missing("ids"));
    }
    let mut configs = search::list(request.catalog(), &request.caller, None).await?;
    configs.retain(|(id, stored)| numbers.contains(&search::numeric_id(id, stored)));
    for (id, _) in &configs {
        remove(request.catalog(), &request.caller, id, None).await?;
    }
    Ok(())
}
