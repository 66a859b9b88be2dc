//! The namespaces that were created, for consoles.

use orana_catalog::{CatalogError, Namespace, NamespaceLabel};
use orana_state::registration::PUBLIC_NAMESPACE;
use serde_json::{Value, json};

use super::answer::{Answer, Answered, NamingRequest};
use crate::frontend::nacos::naming::{NamingError, check_namespace};

/// The number that consoles show.
const QUOTA: u32 = 200;

/// Version 1 has an envelope of its own, and further questions at the same path.
pub(super) async fn list_v1(request: NamingRequest) -> Answered {
    let parameters = &request.parameters;
    if parameters.flag(&["checkNamespaceIdExist"]) == Some(true) {
        let id = parameters.text("customNamespaceId");
        let exists = created(&request)?.iter().any(|namespace| namespace.id == id);
        return Ok(Answer::Json(exists.into()));
    }
    if parameters.text("show") == "all" {
        return get(request).await;
    }
    let namespaces = namespaces(&request, "")?;
    Ok(Answer::Json(json!({"code": 200, "message": null, "data": namespaces})))
}

pub(super) async fn list_v2(request: NamingRequest) -> Answered {
    Ok(Answer::Json(namespaces(&request, "")?.into()))
}

/// Version 3 calls the public namespace by its name.
pub(super) async fn list_v3(request: NamingRequest) -> Answered {
    Ok(Answer::Json(namespaces(&request, PUBLIC_NAMESPACE)?.into()))
}

pub(super) async fn get(request: NamingRequest) -> Answered {
    let id = request.parameters.text("namespaceId");
    let found = namespaces(&request, "")?
        .into_iter()
        .find(|namespace| namespace["namespace"] == id);
    found
        .map(Answer::Json)
        .ok_or_else(|| NamingError::UnknownNamespace(id.to_owned()))
}

fn created(request: &NamingRequest) -> Result<Vec<Namespace>, NamingError> {
    Ok(request.catalog().member().read(Namespace::created)?)
}

fn namespaces(request: &NamingRequest, public_id: &str) -> Result<Vec<Value>, NamingError> {
    let mut namespaces = vec![namespace(public_id, PUBLIC_NAMESPACE, Value::Null, 0)];
    for Namespace { id, label } in created(request)? {
        let label = label.unwrap_or_default();
        namespaces.push(namespace(&id, &label.name, label.description.into(), 2));
    }
    Ok(namespaces)
}

fn namespace(id: &str, name: &str, description: Value, kind: u8) -> Value {
    json!({
        "namespace": id,
        "namespaceShowName": name,
        "namespaceDesc": description,
        "quota": QUOTA,
        "configCount": 0,
        "type": kind,
    })
}

/// Version 1 answers `false` if the namespace exists, version 2 an error.
pub(super) async fn create(request: NamingRequest) -> Answered {
    let parameters = &request.parameters;
    let name = parameters.required("namespaceName")?;
    let id = match parameters
        .find(&["customNamespaceId", "namespaceId"])
        .unwrap_or_default()
        .trim()
    {
        "" => format!("{:032x}", rand::random::<u128>()),
        id => check_namespace(id)?.to_owned(),
    };
    let label = NamespaceLabel {
        name: name.to_owned(),
        description: parameters.text("namespaceDesc").to_owned(),
    };
    match request.catalog().create_namespace(&request.caller, &id, &label).await {
        Ok(()) => Ok(Answer::Json(true.into())),
        Err(CatalogError::Conflict(_)) => Err(NamingError::NamespaceExists(id)),
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn create_v1(request: NamingRequest) -> Answered {
    match create(request).await {
        Err(NamingError::NamespaceExists(_)) => Ok(Answer::Json(false.into())),
        result => result,
    }
}

pub(super) async fn update(request: NamingRequest) -> Answered {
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
    let label = NamespaceLabel {
        name: name.to_owned(),
        description: parameters.text("namespaceDesc").to_owned(),
    };
    request
        .catalog()
        .label_namespace(&request.caller, check_namespace(id)?, &label)
        .await?;
    Ok(Answer::Json(true.into()))
}

/// The services and configurations of the namespace stay.
pub(super) async fn delete(request: NamingRequest) -> Answered {
    let id = check_namespace(request.parameters.required("namespaceId")?)?;
    request.catalog().delete_namespace(&request.caller, id).await?;
    Ok(Answer::Json(true.into()))
}
