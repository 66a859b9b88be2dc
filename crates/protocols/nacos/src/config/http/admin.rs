//! The admin API of version 3 for configurations, which `nacos-maintainer-client` and `nacos-cli` use.

use std::sync::Arc;

use axum::Router;
use axum::response::Response;
use axum::routing::{delete, get, post, put};
use orana_catalog::{AttributePatch, Audience, ConfigId, ConfigPatch, Publication, StoredVersion};
use orana_wire::nacos::archive::ArchiveForm;
use orana_wire::nacos::content_md5;
use serde_json::{Value, json};

use super::console::{details, listener_checksums, published, remove_by_ids};
use super::{
    ApiVersion, describe_page, done, extended, failure, not_found, publish_v2, remove_v2, requested_search, success,
    transfer,
};
use crate::NacosAdapter;
use crate::config::http_request::ConfigRequest;
use crate::config::{ConfigError, format_of, remove, search};
use crate::features::NacosFeatures;

pub(super) fn routes(features: &Arc<dyn NacosFeatures>) -> Router<Arc<NacosAdapter>> {
    let importer = features.clone();
    let import = move |request: ConfigRequest| transfer::import(ApiVersion::V3, importer.clone(), request);
    let cloner = features.clone();
    let clone = move |request: ConfigRequest| transfer::clone(ApiVersion::V3, cloner.clone(), request);
    Router::new()
        .route(
            "/nacos/v3/admin/cs/config",
            get(get_config).post(publish_v2).delete(remove_v2),
        )
        .route("/nacos/v3/admin/cs/config/list", get(list_page))
        .route("/nacos/v3/admin/cs/config/batch", delete(remove_several))
        .route("/nacos/v3/admin/cs/config/metadata", put(change_attributes))
        .route("/nacos/v3/admin/cs/config/listener", get(listeners))
        .route("/nacos/v3/admin/cs/config/beta", get(get_beta).delete(stop_beta))
        .route("/nacos/v3/admin/cs/config/export", get(export))
        .route("/nacos/v3/admin/cs/config/import", post(import))
        .route("/nacos/v3/admin/cs/config/clone", post(clone))
        .route("/nacos/v3/admin/cs/history/configs", get(list_all))
}

/// `None` stands for a configuration that does not exist.
fn respond(found: Result<Option<Value>, ConfigError>) -> Response {
    match found {
        Ok(Some(data)) => success(data),
        Ok(None) => not_found(),
        Err(error) => failure(ApiVersion::V3, &error),
    }
}

/// The object `ConfigBasicInfo`. It has no checksum if the list was read without texts.
fn summarize(id: &ConfigId, stored: &StoredVersion) -> Value {
    let version = &stored.version;
    json!({
        "id": search::numeric_id(id, stored).to_string(),
        "namespaceId": id.namespace,
        "groupName": id.group,
        "dataId": id.data_id,
        "md5": (!version.content.is_empty()).then(|| content_md5(&version.content)),
        "type": format_of(version),
        "appName": version.attributes.application,
        "desc": version.attributes.description,
        "configTags": version.attributes.tags,
        "createTime": stored.created_at,
        "modifyTime": stored.modified_at,
    })
}

async fn get_config(request: ConfigRequest) -> Response {
    respond(request.config().map(|config| {
        let stored = published(&config)?;
        Some(extended(
            summarize(&config.id, stored),
            details(&request, &config, stored),
        ))
    }))
}

async fn get_beta(request: ConfigRequest) -> Response {
    respond(request.config().map(|config| {
        let (addresses, stored) = config.releases().find_map(|release| match release.audience {
            Some(Audience::Addresses(addresses)) => Some((addresses, release.stored)),
            _ => None,
        })?;
        let rule = json!({"type": "beta", "version": "1.0.0", "expr": addresses.join(","), "priority": i32::MAX});
        let canary = json!({
            "content": stored.version.content,
            "grayName": "beta",
            "grayRule": rule.to_string(),
            "createUser": stored.version.attributes.claimed_user,
        });
        Some(extended(summarize(&config.id, stored), canary))
    }))
}

async fn stop_beta(request: ConfigRequest) -> Response {
    let stopped = async {
        let by_address = Some(Audience::Addresses(Vec::new()));
        remove(request.catalog(), &request.caller, &request.config_id()?, by_address).await
    };
    done(ApiVersion::V3, stopped.await)
}

async fn list_page(request: ConfigRequest) -> Response {
    let page = async {
        requested_search(&request)?
            .run(request.catalog(), &request.caller)
            .await
    };
    respond(page.await.map(|page| Some(describe_page(&page, summarize))))
}

async fn list_all(request: ConfigRequest) -> Response {
    let namespace = Some(request.text(&["namespaceId"]));
    let configs = search::list(request.catalog(), &request.caller, namespace).await;
    respond(configs.map(|configs| Some(configs.iter().map(|(id, stored)| summarize(id, stored)).collect())))
}

async fn listeners(request: ConfigRequest) -> Response {
    let checksums = listener_checksums(&request).await;
    respond(checksums.map(|checksums| Some(json!({"queryType": "config", "listenersStatus": checksums}))))
}

async fn remove_several(request: ConfigRequest) -> Response {
    done(ApiVersion::V3, remove_by_ids(&request).await)
}

/// Changes the description, the tags or both, and keeps the content.
async fn change_attributes(request: ConfigRequest) -> Response {
    let changed = async {
        let config = request.config()?;
        if published(&config).is_none() {
            return Ok(None);
        }
        let named = |name: &str| request.parameters.find(&[name]).map(str::to_owned);
        let attributes = AttributePatch {
            description: named("desc"),
            tags: named("configTags"),
            ..AttributePatch::default()
        };
        if attributes == AttributePatch::default() {
            let reason = "Required parameter 'desc' or 'configTags' is missing; send an empty value to clear it";
            return Err(ConfigError::Invalid(reason.to_owned()));
        }
        let publication = Publication {
            audience: None,
            replaced_md5: None,
            patch: Some(ConfigPatch {
                content: None,
                attributes,
            }),
        };
        let catalog = request.catalog();
        catalog.publish(&request.caller, &config.id, &publication).await?;
        Ok::<_, ConfigError>(Some(Value::Bool(true)))
    };
    respond(changed.await)
}

async fn export(request: ConfigRequest) -> Response {
    let file = transfer::export(&request, ArchiveForm::New).await;
    file.unwrap_or_else(|error| failure(ApiVersion::V3, &error))
}
