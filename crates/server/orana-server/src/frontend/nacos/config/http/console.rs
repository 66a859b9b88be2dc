//! The requests about configurations that only consoles and scripts send.

use std::collections::{BTreeMap, BTreeSet};

use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};

use super::{ApiVersion, failure, kind_of, success, tenant};
use crate::frontend::nacos::config::error::ConfigError;
use crate::frontend::nacos::config::http_request::ConfigRequest;
use crate::frontend::nacos::config::releases::ConfigClient;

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
    let id = match request.config_id() {
        Ok(id) => id,
        Err(error) => return failure(ApiVersion::V1, &error),
    };
    let listeners = request
        .server
        .api
        .config_listeners([&id.namespace, &id.group, &id.data_id])
        .await;
    let releases = request.server.configs.read(&id);
    let mut checksums = BTreeMap::<String, String>::new();
    for listener in listeners {
        let client = ConfigClient {
            address: listener.address.ip().to_canonical().to_string(),
            tag: String::new(),
        };
        let release = releases.select(&client).filter(|_| listener.current);
        let known = checksums.entry(client.address.clone());
        match release {
            Some((_, text)) => _ = known.or_insert_with(|| text.md5()),
            None => known.or_default().clear(),
        }
    }
    // Nacos spells the field like this.
    axum::Json(json!({"collectStatus": 200, "lisentersGroupkeyStatus": checksums})).into_response()
}

/// `GET /v1/cs/configs/catalog`
pub(super) async fn attributes(request: ConfigRequest) -> Response {
    wrap_v1(request.config_id().map(|id| {
        let releases = request.server.configs.read(&id);
        releases
            .select(&ConfigClient::default())
            .map_or(Value::Null, |(_, text)| {
                json!({
                    "createTime": text.created_at,
                    "modifyTime": text.modified_at,
                    "desc": text.attributes.description,
                    "use": text.attributes.usage,
                    "effect": text.attributes.effect,
                    "type": kind_of(text),
                    "schema": text.attributes.schema,
                    "configTags": text.attributes.config_tags,
                })
            })
    }))
}

pub(super) async fn list_v1(request: ConfigRequest) -> Response {
    axum::Json(list(&request).await).into_response()
}

pub(super) async fn list_v2(request: ConfigRequest) -> Response {
    success(list(&request).await)
}

/// All configurations of a namespace, without their contents.
async fn list(request: &ConfigRequest) -> Vec<Value> {
    let configs = request
        .server
        .configs
        .list(Some(request.text(&["tenant", "namespaceId"])))
        .await;
    let rows = configs.iter().map(|(id, text)| {
        json!({
            "id": text.id.to_string(),
            "dataId": id.data_id,
            "group": id.group,
            "tenant": tenant(id),
            "appName": text.attributes.application,
            "type": kind_of(text),
            "lastModified": text.modified_at,
        })
    });
    rows.collect()
}

/// `DELETE /v1/cs/configs?delType=ids&ids=1,2`. An unknown id is no error.
pub(super) async fn remove_by_ids(request: ConfigRequest) -> Response {
    let removed = async {
        let ids = request.text(&["ids"]).split(',').map(|id| id.trim().parse::<i64>());
        let invalid = |_| ConfigError::Invalid("Param 'ids' is illegal, it must be a list of numbers.".to_owned());
        let ids: BTreeSet<_> = ids.collect::<Result<_, _>>().map_err(invalid)?;
        let mut configs = request.server.configs.list(None).await;
        configs.retain(|(_, text)| ids.contains(&text.id));
        // One transaction of a ZooKeeper client gives all its nodes the same id.
        if configs.iter().map(|(_, text)| text.id).collect::<BTreeSet<_>>().len() < configs.len() {
            let reason = "several configurations have one of these ids; remove them by `dataId` and `group`";
            return Err(ConfigError::Invalid(reason.to_owned()));
        }
        for (id, _) in &configs {
            request.server.configs.remove(id, &request.author()).await?;
        }
        Ok(true.into())
    };
    wrap_v1(removed.await)
}
