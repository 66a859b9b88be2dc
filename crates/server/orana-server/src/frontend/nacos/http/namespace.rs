//! Namespaces. Clients can use one that was never created; these records only give it a name for consoles.

use std::sync::Arc;

use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{CommandAction, RecordWrite, RefusalReason, Zxid};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::answer::{Answer, Answered, NamingRequest};
use crate::frontend::nacos::naming::{NamingError, check_namespace, propose};

/// The area of the records.
const AREA: &str = "namespaces";
/// The number that consoles show.
const QUOTA: u32 = 200;

/// What is known about a namespace.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct NamespaceRecord {
    name: String,
    description: String,
}

/// Version 1 has an envelope of its own, and further questions at the same path.
pub(super) async fn list_v1(request: NamingRequest) -> Answered {
    let parameters = &request.parameters;
    if parameters.flag(&["checkNamespaceIdExist"]) == Some(true) {
        let id = parameters.text("customNamespaceId");
        let exists = request.server.member.read(|state| state.record(&[AREA, id]).is_some());
        return Ok(Answer::Json(exists.into()));
    }
    if parameters.text("show") == "all" {
        return get(request).await;
    }
    let namespaces = namespaces(&request, "");
    Ok(Answer::Json(json!({"code": 200, "message": null, "data": namespaces})))
}

pub(super) async fn list_v2(request: NamingRequest) -> Answered {
    Ok(Answer::Json(namespaces(&request, "").into()))
}

/// Version 3 calls the public namespace by its name.
pub(super) async fn list_v3(request: NamingRequest) -> Answered {
    Ok(Answer::Json(namespaces(&request, PUBLIC_NAMESPACE).into()))
}

pub(super) async fn get(request: NamingRequest) -> Answered {
    let id = request.parameters.text("namespaceId");
    let found = namespaces(&request, "")
        .into_iter()
        .find(|namespace| namespace["namespace"] == id);
    found
        .map(Answer::Json)
        .ok_or_else(|| NamingError::UnknownNamespace(id.to_owned()))
}

fn namespaces(request: &NamingRequest, public_id: &str) -> Vec<Value> {
    let mut namespaces = vec![namespace(public_id, PUBLIC_NAMESPACE, Value::Null, 0)];
    request.server.member.read(|state| {
        for record in state.records(&[AREA]) {
            let stored: NamespaceRecord = serde_json::from_slice(record.data).unwrap_or_default();
            namespaces.push(namespace(record.name, &stored.name, stored.description.into(), 2));
        }
    });
    namespaces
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
        "" => random_id()?,
        id => check_namespace(id)?.to_owned(),
    };
    if id == PUBLIC_NAMESPACE {
        return Err(NamingError::NamespaceExists(id));
    }
    let record = NamespaceRecord {
        name: name.to_owned(),
        description: parameters.text("namespaceDesc").to_owned(),
    };
    match write(&request, &id, Some(&record), Some(Zxid(0))).await {
        Err(NamingError::Refused(RefusalReason::BadVersion)) => Err(NamingError::NamespaceExists(id)),
        result => result,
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
    let record = NamespaceRecord {
        name: name.to_owned(),
        description: parameters.text("namespaceDesc").to_owned(),
    };
    write(&request, check_namespace(id)?, Some(&record), None).await
}

/// The services and configurations of the namespace stay.
pub(super) async fn delete(request: NamingRequest) -> Answered {
    let id = check_namespace(request.parameters.required("namespaceId")?)?;
    match write(&request, id, None, None).await {
        Err(NamingError::Refused(RefusalReason::NoNode)) => Ok(Answer::Json(true.into())),
        result => result,
    }
}

async fn write(
    request: &NamingRequest,
    id: &str,
    record: Option<&NamespaceRecord>,
    expected: Option<Zxid>,
) -> Answered {
    let data = record.map(serde_json::to_vec).transpose();
    let write = RecordWrite {
        names: [AREA, id].map(Arc::from).into(),
        data: data.map_err(|error| NamingError::InvalidParameter(error.to_string()))?,
        expected,
    };
    propose(&request.server.member, CommandAction::WriteRecord(write)).await?;
    Ok(Answer::Json(true.into()))
}

fn random_id() -> Result<String, NamingError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(NamingError::NoRandomness)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}
