//! The configuration service over HTTP: the first API with plain texts, the second and third one with JSON.

mod admin;
mod console;
mod history;
mod long_poll;
mod transfer;

use std::sync::Arc;

use axum::Router;
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use orana_catalog::{Audience, ConfigId, Release, StoredVersion};
use orana_core::Timestamp;
use orana_wire::nacos::archive::ArchiveForm;
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::{ConfigPublication, content_md5};
use serde::Serialize;
use serde_json::{Value, json};

use super::http_request::ConfigRequest;
use super::search::{ConfigPage, ConfigSearch, numeric_id};
use super::{ConfigError, find_release, format_of};
use crate::NacosAdapter;
use crate::features::NacosFeatures;

/// The version of the API, which decides the form of an answer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ApiVersion {
    /// Plain texts.
    V1,
    /// `{"code":0,"message":"success","data":…}`.
    V2,
    /// The same envelope. The admin API has other names for many fields.
    V3,
}

/// The parameters that belong to a text. Some clients send them as headers.
const ATTRIBUTES: [&str; 11] = [
    "appName",
    "betaIps",
    "config_tags",
    "desc",
    "effect",
    "encryptedDataKey",
    "schema",
    "src_user",
    "tag",
    "type",
    "use",
];

/// The paths below `/nacos`.
pub(crate) fn routes(features: &Arc<dyn NacosFeatures>) -> Router<Arc<NacosAdapter>> {
    let shared = features.clone();
    let write = move |request: ConfigRequest| publish_or_transfer(shared.clone(), request);
    let v1 = get(get_or_search).post(write).delete(remove_v1);
    Router::new()
        .route("/nacos/v1/cs/configs", v1)
        .route(
            "/nacos/v1/cs/configs/listener",
            post(long_poll::listen).get(console::listeners),
        )
        .route("/nacos/v1/cs/configs/catalog", get(console::attributes))
        .route("/nacos/v1/cs/history/configs", get(console::list_v1))
        .route("/nacos/v2/cs/history/configs", get(console::list_v2))
        .route("/nacos/v2/cs/config", get(get_v2).post(publish_v2).delete(remove_v2))
        .route("/nacos/v2/cs/config/searchDetail", get(search_v2))
        .route("/nacos/v3/client/cs/config", get(get_v3))
        .merge(history::routes())
        .merge(admin::routes(features))
}

fn success(data: impl Serialize) -> Response {
    axum::Json(json!({"code": 0, "message": "success", "data": data})).into_response()
}

fn failure(version: ApiVersion, error: &ConfigError) -> Response {
    let status = error.status();
    match version {
        ApiVersion::V1 => (status, format!("{error}\n")).into_response(),
        ApiVersion::V2 | ApiVersion::V3 => {
            let body = json!({"code": error.code(), "message": error.to_string(), "data": error.to_string()});
            (status, axum::Json(body)).into_response()
        }
    }
}

/// The name of the result for clients that changed something.
fn done(version: ApiVersion, result: Result<(), ConfigError>) -> Response {
    match (result, version) {
        (Err(error), _) => failure(version, &error),
        (Ok(()), ApiVersion::V1) => axum::Json(true).into_response(),
        (Ok(()), ApiVersion::V2 | ApiVersion::V3) => success(true),
    }
}

/// `GET /v1/cs/configs` reads one text, unless a parameter selects another function.
async fn get_or_search(request: ConfigRequest) -> Response {
    let is_set = |name: &str| request.text(&[name]) == "true";
    let found = if is_set("exportV2") {
        Box::pin(transfer::export(&request, ArchiveForm::New)).await
    } else if is_set("export") {
        Box::pin(transfer::export(&request, ArchiveForm::Old)).await
    } else if !matches!(request.text(&["search"]), "" | "false") {
        search(&request).await.map(|page| axum::Json(page).into_response())
    } else if request.text(&["show"]) == "all" {
        console::show_all(&request)
    } else if is_set("beta") {
        get_beta(&request)
    } else {
        return get_text(&request).await;
    };
    found.unwrap_or_else(|error| failure(ApiVersion::V1, &error))
}

/// The text that a client gets.
async fn get_text(request: &ConfigRequest) -> Response {
    let config = match request.current_config().await {
        Ok(config) => config,
        Err(error) => return failure(ApiVersion::V1, &error),
    };
    let release = find_release(&config, &request.client(), request.text(&["tag"]));
    let Some(release) = release else {
        return (StatusCode::NOT_FOUND, "config data not exist\n").into_response();
    };
    // Nacos names this type for all texts.
    let content_type = [(header::CONTENT_TYPE, "text/plain;charset=UTF-8")];
    let content = release.stored.version.content.as_bytes().to_vec();
    (release_headers(release), content_type, content).into_response()
}

/// What versions 1 and 2 tell about a release besides its content.
fn release_headers(release: Release<'_>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    let mut set = |name: &'static str, value: &str| {
        if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
            headers.insert(HeaderName::from_static(name), value);
        }
    };
    let version = &release.stored.version;
    set("content-md5", &content_md5(&version.content));
    set("config-type", format_of(version));
    set("last-modified", &http_date(release.stored.modified_at));
    if !version.data_key.is_empty() {
        set("encrypted-data-key", &version.data_key);
    }
    match release.audience {
        None => {}
        Some(Audience::Addresses(_) | Audience::Label(_) | Audience::Stage(_)) => set("isbeta", "true"),
        Some(Audience::Tag(tag)) => set("vipserver-tag", tag),
    }
    headers
}

fn get_beta(request: &ConfigRequest) -> Result<Response, ConfigError> {
    let config = request.config()?;
    let data = config.releases().find_map(|release| {
        let Some(Audience::Addresses(addresses)) = release.audience else {
            return None;
        };
        let mut item = describe(&config.id, release.stored);
        item.as_object_mut()?
            .insert("betaIps".into(), addresses.join(",").into());
        Some(item)
    });
    Ok(axum::Json(json!({"code": 200, "message": "query beta ok", "data": data})).into_response())
}

async fn get_v2(request: ConfigRequest) -> Response {
    let config = match request.current_config().await {
        Ok(config) => config,
        Err(error) => return failure(ApiVersion::V2, &error),
    };
    let release = find_release(&config, &request.client(), request.text(&["tag"]));
    match release {
        Some(release) => (release_headers(release), success(&release.stored.version.content)).into_response(),
        None => not_found(),
    }
}

fn not_found() -> Response {
    let body = json!({"code": 20004, "message": "resource not found", "data": "config data not exist"});
    (StatusCode::NOT_FOUND, axum::Json(body)).into_response()
}

async fn get_v3(request: ConfigRequest) -> Response {
    let config = match request.current_config().await {
        Ok(config) => config,
        Err(error) => return failure(ApiVersion::V2, &error),
    };
    let Some(release) = config.release_for(&request.client()) else {
        // Unlike the admin API, the client API reports a missing config only in its code.
        return (StatusCode::OK, not_found()).into_response();
    };
    let version = &release.stored.version;
    success(json!({
        "content": version.content,
        "contentType": format_of(version),
        "md5": content_md5(&version.content),
        "lastModified": release.stored.modified_at,
        "encryptedDataKey": version.data_key,
        "beta": matches!(release.audience, Some(Audience::Addresses(_))),
        "resultCode": 200,
        "errorCode": 0,
        "success": true,
    }))
}

/// The search that the parameters describe, in the words of any version.
fn requested_search(request: &ConfigRequest) -> Result<ConfigSearch, ConfigError> {
    let text = |names: &[&str]| request.text(names).to_owned();
    Ok(ConfigSearch {
        tenant: text(&["tenant", "namespaceId"]),
        group: text(&["group", "groupName"]),
        data_id: text(&["dataId"]),
        application: text(&["appName"]),
        config_tags: text(&["config_tags", "configTags"]),
        formats: text(&["types", "type"]),
        content: text(&["config_detail", "configDetail"]),
        numbers: request.numeric_ids()?,
        has_wildcards: request.text(&["search"]) != "accurate",
        page: request.number("pageNo", 1)?,
        size: request.number("pageSize", 100)?,
    })
}

fn describe_page(page: &ConfigPage, describe: fn(&ConfigId, &StoredVersion) -> Value) -> Value {
    let items = page.items.iter().map(|(id, stored)| describe(id, stored));
    json!({
        "totalCount": page.total,
        "pageNumber": page.page,
        "pagesAvailable": page.pages,
        "pageItems": items.collect::<Vec<_>>(),
    })
}

async fn search(request: &ConfigRequest) -> Result<Value, ConfigError> {
    let page = requested_search(request)?
        .run(request.catalog(), &request.caller)
        .await?;
    Ok(describe_page(&page, describe))
}

/// `base` with the fields of `more`. Both are objects.
fn extended(mut base: Value, more: Value) -> Value {
    if let (Value::Object(base), Value::Object(more)) = (&mut base, more) {
        base.extend(more);
    }
    base
}

/// As in Nacos, the page has no envelope.
async fn search_v2(request: ConfigRequest) -> Response {
    match search(&request).await {
        Ok(page) => axum::Json(page).into_response(),
        Err(error) => failure(ApiVersion::V2, &error),
    }
}

/// A configuration in a list.
fn describe(id: &ConfigId, stored: &StoredVersion) -> Value {
    let version = &stored.version;
    json!({
        "id": numeric_id(id, stored).to_string(),
        "dataId": id.data_id,
        "group": id.group,
        "tenant": tenant(id),
        "content": version.content,
        "md5": content_md5(&version.content),
        "type": format_of(version),
        "appName": version.attributes.application,
        "encryptedDataKey": version.data_key,
        "createTime": stored.created_at,
        "lastModifiedTime": stored.modified_at,
    })
}

/// In lists, Nacos 2.x writes nothing for `public`.
fn tenant(id: &ConfigId) -> &str {
    if id.namespace.is_public() {
        ""
    } else {
        id.namespace.as_str()
    }
}

/// `POST /v1/cs/configs`
async fn publish_or_transfer(features: Arc<dyn NacosFeatures>, request: ConfigRequest) -> Response {
    if request.text(&["import"]) == "true" {
        Box::pin(transfer::import(ApiVersion::V1, features, request)).await
    } else if request.text(&["clone"]) == "true" {
        Box::pin(transfer::clone(ApiVersion::V1, features, request)).await
    } else {
        done(ApiVersion::V1, publish(request).await)
    }
}

async fn publish_v2(request: ConfigRequest) -> Response {
    done(ApiVersion::V2, publish(request).await)
}

async fn publish(request: ConfigRequest) -> Result<(), ConfigError> {
    let id = request.config_id()?;
    let content = request.parameters.find(&["content"]).unwrap_or_default();
    // Nacos reads only the header, and overwrites the config for a caller who meant the field as a condition.
    let replaced_md5 = request.header("casMd5").unwrap_or(request.text(&["casMd5"]));
    let attributes = ATTRIBUTES.iter().filter_map(|name| {
        let newer_name = match *name {
            "config_tags" => "configTags",
            "src_user" => "srcUser",
            same => same,
        };
        let in_form = || request.parameters.find(&[name, newer_name]);
        let value = request.header(name).or_else(in_form)?;
        Some(((*name).to_owned(), value.to_owned()))
    });
    let publication = ConfigPublication {
        key: NacosConfigKey::default(),
        content: content.to_owned(),
        replaced_md5: (!replaced_md5.is_empty()).then(|| replaced_md5.to_owned()),
        attributes: attributes.collect(),
    };
    super::publish(
        request.catalog(),
        &request.caller,
        &id,
        publication,
        request.publisher(),
    )
    .await
}

async fn remove_v1(request: ConfigRequest) -> Response {
    if request.text(&["delType"]) == "ids" {
        return console::wrap_v1(console::remove_by_ids(&request).await.map(|()| true.into()));
    }
    if request.text(&["beta"]) != "true" {
        return done(ApiVersion::V1, remove(&request).await);
    }
    let removed = async {
        let by_address = Some(Audience::Addresses(Vec::new()));
        super::remove(request.catalog(), &request.caller, &request.config_id()?, by_address).await
    };
    match removed.await {
        Ok(()) => axum::Json(json!({"code": 200, "message": "stop beta ok", "data": true})).into_response(),
        Err(error) => failure(ApiVersion::V1, &error),
    }
}

async fn remove_v2(request: ConfigRequest) -> Response {
    done(ApiVersion::V2, remove(&request).await)
}

async fn remove(request: &ConfigRequest) -> Result<(), ConfigError> {
    let id = request.config_id()?;
    let tag = request.text(&["tag"]);
    let audience = (!tag.is_empty()).then(|| Audience::Tag(tag.to_owned()));
    super::remove(request.catalog(), &request.caller, &id, audience).await
}

/// The time of a header.
fn http_date(at: Timestamp) -> String {
    let time = chrono::DateTime::from_timestamp_millis(at.as_millis()).unwrap_or_default();
    time.format("%a, %d %b %Y %H:%M:%S GMT").to_string()
}
