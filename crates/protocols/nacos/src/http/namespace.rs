//! The namespaces that were created, for consoles.

use std::collections::HashMap;

use orana_catalog::{CatalogError, ConfigId, Namespace, NamespaceLabel};
use orana_core::NamespaceId;
use orana_state::registration::PUBLIC_NAMESPACE;
use serde_json::{Value, json};

use super::response::{HandlerResult, NamingRequest, Reply};
use crate::naming::{NamingError, namespace_id};

/// The number that consoles show.
const QUOTA: u32 = 200;
/// The type of the namespace `public`.
const GLOBAL_TYPE: u8 = 0;

/// What the API versions spell differently.
#[derive(Clone, Copy)]
struct NamespaceStyle {
    public_id: &'static str,
    /// The type of all other namespaces.
    custom_type: u8,
}

const BEFORE_V3: NamespaceStyle = NamespaceStyle {
    public_id: "",
    custom_type: 2,
};
const V3: NamespaceStyle = NamespaceStyle {
    public_id: PUBLIC_NAMESPACE,
    custom_type: 1,
};

/// Version 1 has an envelope of its own, and further questions at the same path.
pub(super) async fn list_v1(request: NamingRequest) -> HandlerResult {
    let parameters = &request.parameters;
    if parameters.flag(&["checkNamespaceIdExist"]) == Some(true) {
        let id = parameters.text("customNamespaceId");
        let exists = created(&request)?.iter().any(|namespace| namespace.id == id);
        return Ok(Reply::Json(exists.into()));
    }
    if parameters.text("show") == "all" {
        return get(request).await;
    }
    let namespaces = namespaces(&request, BEFORE_V3).await?;
    Ok(Reply::Json(json!({"code": 200, "message": null, "data": namespaces})))
}

pub(super) async fn list_v2(request: NamingRequest) -> HandlerResult {
    Ok(Reply::Json(namespaces(&request, BEFORE_V3).await?.into()))
}

pub(super) async fn list_v3(request: NamingRequest) -> HandlerResult {
    Ok(Reply::Json(namespaces(&request, V3).await?.into()))
}

pub(super) async fn get(request: NamingRequest) -> HandlerResult {
    find(&request, BEFORE_V3).await
}

pub(super) async fn get_v3(request: NamingRequest) -> HandlerResult {
    find(&request, V3).await
}

/// `GET /v3/admin/core/namespace/check`: 1 or 0.
pub(super) async fn count_created(request: NamingRequest) -> HandlerResult {
    let id = request.parameters.required("namespaceId")?;
    let exists = id == PUBLIC_NAMESPACE || created(&request)?.iter().any(|namespace| namespace.id == id);
    Ok(Reply::Json(u8::from(exists).into()))
}

async fn find(request: &NamingRequest, style: NamespaceStyle) -> HandlerResult {
    let id = match request.namespace() {
        "" | PUBLIC_NAMESPACE => style.public_id,
        id => id,
    };
    let all = namespaces(request, style).await?;
    let found = all.into_iter().find(|namespace| namespace["namespace"] == id);
    found
        .map(Reply::Json)
        .ok_or_else(|| NamingError::UnknownNamespace(id.to_owned()))
}

/// The namespaces that were created, as far as the caller may use them.
fn created(request: &NamingRequest) -> Result<Vec<Namespace>, NamingError> {
    let mut namespaces = request.catalog().member().read(Namespace::created)?;
    namespaces.retain(|namespace| request.caller.may_use_namespace(&namespace.id));
    Ok(namespaces)
}

async fn namespaces(request: &NamingRequest, style: NamespaceStyle) -> Result<Vec<Value>, NamingError> {
    let counts = request.catalog().run_search(&request.caller, |state, caller| {
        let mut counts: HashMap<NamespaceId, usize> = HashMap::new();
        let configs = ConfigId::all(state, None);
        for config in configs.into_iter().filter(|config| config.is_visible(&[], caller)) {
            *counts.entry(config.namespace).or_default() += 1;
        }
        Ok(counts)
    });
    let counts = counts.await?;
    let describe = |id: &NamespaceId, name: &str, description: Option<&str>| {
        let is_public = id.is_public();
        json!({
            "namespace": if is_public { style.public_id } else { id.as_str() },
            "namespaceShowName": name,
            "namespaceDesc": description,
            "quota": QUOTA,
            "configCount": counts.get(id).unwrap_or(&0),
            "type": if is_public { GLOBAL_TYPE } else { style.custom_type },
        })
    };
    let mut namespaces = vec![describe(&NamespaceId::public(), PUBLIC_NAMESPACE, None)];
    for Namespace { id, label } in created(request)? {
        let label = label.unwrap_or_default();
        let name = if label.name.is_empty() {
            id.as_str()
        } else {
            &label.name
        };
        let row = describe(&id, name, Some(&label.description));
        match namespaces.first_mut() {
            Some(public) if id.is_public() => *public = row,
            _ => namespaces.push(row),
        }
    }
    Ok(namespaces)
}

fn checked_label(name: &str, description: &str) -> Result<NamespaceLabel, NamingError> {
    for (parameter, text, limit) in [
        ("namespaceName", name, NamespaceLabel::MAX_NAME_CHARS),
        ("namespaceDesc", description, NamespaceLabel::MAX_DESCRIPTION_CHARS),
    ] {
        if text.chars().count() > limit || text.contains(char::is_control) {
            let reason = format!("it must be one line of at most {limit} characters.");
            return Err(NamingError::illegal(parameter, &reason));
        }
    }
    Ok(NamespaceLabel {
        name: name.to_owned(),
        description: description.to_owned(),
    })
}

/// Version 1 answers `false` if the namespace exists, version 2 an error.
pub(super) async fn create(request: NamingRequest) -> HandlerResult {
    let parameters = &request.parameters;
    let name = parameters.required("namespaceName")?;
    let id = match parameters
        .find(&["customNamespaceId", "namespaceId"])
        .unwrap_or_default()
        .trim()
    {
        "" => namespace_id(&format!("{:032x}", rand::random::<u128>()))?,
        id => namespace_id(id)?,
    };
    let label = checked_label(name, parameters.text("namespaceDesc"))?;
    match request.catalog().create_namespace(&request.caller, &id, &label).await {
        Ok(()) => Ok(Reply::Json(true.into())),
        Err(CatalogError::Conflict(_)) => Err(NamingError::NamespaceTaken(id.to_string())),
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn create_v1(request: NamingRequest) -> HandlerResult {
    match create(request).await {
        Err(NamingError::NamespaceTaken(_)) => Ok(Reply::Json(false.into())),
        result => result,
    }
}

pub(super) async fn create_v3(request: NamingRequest) -> HandlerResult {
    create(request).await.map_err(|error| match error {
        NamingError::NamespaceTaken(id) => NamingError::NamespaceExists(id),
        other => other,
    })
}

pub(super) async fn update(request: NamingRequest) -> HandlerResult {
    let parameters = &request.parameters;
    let id = parameters
        .find(&["namespace", "namespaceId"])
        .unwrap_or_default()
        .trim();
    let name = parameters
        .find(&["namespaceShowName", "namespaceName"])
        .unwrap_or_default()
        .trim();
    if id.is_empty() || name.is_empty() {
        return Err(NamingError::MissingParameter(if id.is_empty() {
            "namespace"
        } else {
            "namespaceShowName"
        }));
    }
    let label = checked_label(name, parameters.text("namespaceDesc"))?;
    let id = namespace_id(id)?;
    request.caller.check_path("*", "/")?;
    // Labeling a misspelled ID would create a namespace.
    if !id.is_public() && !created(&request)?.iter().any(|namespace| namespace.id == id) {
        return Ok(Reply::Json(false.into()));
    }
    request.catalog().label_namespace(&request.caller, &id, &label).await?;
    Ok(Reply::Json(true.into()))
}

/// The services and configurations of the namespace stay.
pub(super) async fn delete(request: NamingRequest) -> HandlerResult {
    let id = namespace_id(request.parameters.required("namespaceId")?)?;
    request.catalog().delete_namespace(&request.caller, &id).await?;
    Ok(Reply::Json(true.into()))
}
