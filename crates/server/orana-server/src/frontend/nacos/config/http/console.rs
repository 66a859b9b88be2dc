//! The requests about configurations that only consoles and scripts send.

use std::collections::{BTreeMap, BTreeSet};

use axum::response::{IntoResponse, Response};
use orana_catalog::ConfigClient;
use orana_wire::nacos::content_md5;
use serde_json::{Value, json};

use super::{ApiVersion, failure, success, tenant};
use crate::frontend::nacos::config::http_request::ConfigRequest;
use crate::frontend::nacos::config::{ConfigError, format_of, remove, search};

/// The envelope of some answers of version 1.
fn wrap_v1(data: Result<Value, ConfigError>) -> Response {
    match data {
        Ok(data) => axum::Json(json!({"code": 200, "message": null, "data": data})).into_response(),
        Err(error) => failure(ApiVersion::V1, &error),
    }
}

/// `GET /v1/cs/configs/listener`: the clients of all members. The checksum of an address is empty if one of
/// its clients has not acknowledged the latest change.
pub(super) async fn listeners(request: ConfigRequest) -> Response {
    let config = match request.config() {
        Ok(config) => config,
        Err(error) => return failure(ApiVersion::V1, &error),
    };
    let listeners = request.catalog().config_listeners(&config.id).await;
    let mut checksums = BTreeMap::<String, String>::new();
    for listener in listeners {
        let client = listener.client.unwrap_or_else(|| ConfigClient {
            address: listener.address.ip().to_canonical().to_string(),
            ..ConfigClient::default()
        });
        let release = config.release_for(&client).filter(|_| listener.is_current);
        let known = checksums.entry(client.address.clone());
        match release {
            Some(release) => _ = known.or_insert_with(|| content_md5(&release.stored.version.text)),
            None => known.or_default().clear(),
        }
    }
    // Nacos spells the field like this.
    axum::Json(json!({"collectStatus": 200, "lisentersGroupkeyStatus": checksums})).into_response()
}

/// `GET /v1/cs/configs/catalog`
pub(super) async fn attributes(request: ConfigRequest) -> Response {
    wrap_v1(request.config().map(|config| {
        let release = config.release_for(&ConfigClient::default());
        release.map_or(Value::Null, |release| {
            let attributes = &release.stored.version.attributes;
            json!({
                "createTime": release.stored.created_at,
                "modifyTime": release.stored.modified_at,
                "desc": attributes.description,
                "use": attributes.usage,
                "effect": attributes.effect,
                "type": format_of(&release.stored.version),
                "schema": attributes.schema,
                "configTags": attributes.tags,
            })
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
            "id": stored.created.0.to_string(),
            "dataId": id.key,
            "group": id.group,
            "tenant": tenant(id),
            "appName": stored.version.attributes.application,
            "type": format_of(&stored.version),
            "lastModified": stored.modified_at,
        })
    });
    Ok(rows.collect())
}

/// `DELETE /v1/cs/configs?delType=ids&ids=1,2`. An unknown id is no error.
pub(super) async fn remove_by_ids(request: ConfigRequest) -> Response {
    let removed = async {
        let ids = request.text(&["ids"]).split(',').map(|id| id.trim().parse::<i64>());
        let invalid = |_| ConfigError::Invalid("Param 'ids' is illegal, it must be a list of numbers.".to_owned());
        let ids: BTreeSet<_> = ids.collect::<Result<_, _>>().map_err(invalid)?;
        let mut configs = search::list(request.catalog(), &request.caller, None).await?;
        configs.retain(|(_, stored)| ids.contains(&stored.created.0));
        // One transaction of a ZooKeeper client gives all its nodes the same id.
        if configs
            .iter()
            .map(|(_, stored)| stored.created)
            .collect::<BTreeSet<_>>()
            .len()
            < configs.len()
        {
            let reason = "several configurations have one of these ids; remove them by `dataId` and `group`";
            return Err(ConfigError::Invalid(reason.to_owned()));
        }
        for (id, _) in &configs {
            remove(request.catalog(), &request.caller, id, None).await?;
        }
        Ok(true.into())
    };
    wrap_v1(removed.await)
}
