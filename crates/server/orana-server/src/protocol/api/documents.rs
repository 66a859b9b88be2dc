//! `/v1/documents`: the texts that Dubbo keeps beside its registrations: configurations, rules, mappings and
//! metadata. They are nodes of the tree, and their ACLs apply as for an anonymous ZooKeeper client. The
//! catalog writes those that are configurations.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use orana_access::{Caller, Role};
use orana_api::ContentBytes;
use orana_api::instances::StoredDocument;
use orana_catalog::{
    AttributePatch, Author, CatalogError, Config, ConfigId, ConfigPatch, ConfigPlan, ConfigWrite, MAX_CONFIG_BYTES,
};
use orana_core::audit::AuditEvent;
use orana_member::MemberHandle;
use orana_state::audit::AuditNote;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{AclEntry, CommandAction, NodeLifetime, Permission, RejectionReason, State, WriteOp, path};
use serde::Deserialize;

use super::instance_server::{InstanceServer, PathName, decode_path};
use crate::http::{ApiError, read_limited_body};

/// Limits the number of directories that one request creates.
const MAX_LEVELS: usize = 16;
/// The version of a document that does not exist.
const ABSENT: i32 = -1;
/// In commands, the version that matches every node.
const ANY_VERSION: i32 = -1;

/// The parameters of a `PUT`.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct WriteCondition {
    /// The write is rejected unless the document has this version.
    version: Option<i32>,
}

/// Whether a directory of a registry has documents, and is no interface.
pub(super) fn is_document_directory(name: &str) -> bool {
    matches!(name, "config" | "mapping" | "metadata")
}

/// Checks the path of a document. `field` is the part of the request that names it.
pub(super) fn document_path(caller: &Caller, field: &str, text: &str) -> Result<Arc<str>, ApiError> {
    let path = format!("/{}", text.trim_start_matches('/'));
    caller.check_reading(PUBLIC_NAMESPACE, &path)?;
    let mut directories = path::parent(&path).split('/').skip(2);
    let is_document = directories.any(is_document_directory);
    if is_document && path::is_valid(&path) && path.matches('/').count() <= MAX_LEVELS {
        return Ok(path.into());
    }
    Err(ApiError::field(
        field,
        "expected a path below `/ROOT/config`, `/ROOT/mapping` or `/ROOT/metadata`",
    ))
}

/// The configuration that a document is.
pub(super) fn config_at(state: &State, path: &str) -> Option<ConfigId> {
    ConfigId::of_path(path).filter(|id| path.starts_with("/dubbo/config/") && id.history_path(state) == path)
}

/// The command that has last changed a document; 0 if it does not exist.
pub(super) fn revision(member: &MemberHandle, path: &str) -> i64 {
    member.read(|state| state.node(path).map_or(0, |node| node.stat().mzxid.0))
}

pub(super) fn read(member: &MemberHandle, path: &str) -> StoredDocument {
    member.read(|state| {
        let node = state.node(path).filter(|node| node.permits(Permission::Read, &[]));
        StoredDocument {
            path: path.to_owned(),
            version: node.map_or(ABSENT, |node| node.stat().version),
            text: node.map(|node| node.data().unwrap_or_default().to_vec().into()),
        }
    })
}

/// Reads a document.
#[utoipa::path(
    get,
    path = "/v1/documents/{*path}",
    operation_id = "get_document",
    params(("path" = String, Path)),
    responses((status = 200, description = "The document.", body = StoredDocument)),
)]
pub(super) async fn get(server: InstanceServer, path: PathName) -> Result<Json<StoredDocument>, ApiError> {
    let path = document_path(&server.caller, "path", &decode_path(path)?)?;
    Ok(Json(read(server.member(), &path)))
}

/// Writes a document.
#[utoipa::path(
    put,
    path = "/v1/documents/{*path}",
    operation_id = "put_document",
    params(("path" = String, Path), WriteCondition),
    request_body(content = String, content_type = "text/plain"),
    responses((status = 204, description = "The document was written.")),
)]
pub(super) async fn put(
    server: InstanceServer,
    path: PathName,
    query: Result<Query<WriteCondition>, QueryRejection>,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let data = read_limited_body(body, MAX_CONFIG_BYTES).await?.to_vec();
    let path = writable_path(&server.caller, path)?;
    let expected = query?.version;
    match server.member().read(|state| config_at(state, &path)) {
        Some(id) => write_config(&server, id, &path, Some(data.into()), expected).await?,
        None => write_node(&server, path, data, expected).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Deletes a document.
#[utoipa::path(
    delete,
    path = "/v1/documents/{*path}",
    operation_id = "delete_document",
    params(("path" = String, Path)),
    responses((status = 204, description = "The document was deleted.")),
)]
pub(super) async fn delete(server: InstanceServer, path: PathName) -> Result<StatusCode, ApiError> {
    let path = writable_path(&server.caller, path)?;
    match server.member().read(|state| config_at(state, &path)) {
        Some(id) => write_config(&server, id, &path, None, None).await?,
        None => delete_node(&server, path).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Writes or deletes the text of a configuration. Its attributes stay.
async fn write_config(
    server: &InstanceServer,
    id: ConfigId,
    path: &str,
    text: Option<ContentBytes>,
    expected: Option<i32>,
) -> Result<(), ApiError> {
    server.catch_up().await?;
    let author = Author::Client(&server.caller);
    let event = if text.is_some() {
        AuditEvent::ConfigPublished(id.to_name())
    } else {
        AuditEvent::ConfigsDeleted(vec![id.to_name()])
    };
    let note = AuditNote::new(event, None);
    let mut plan = ConfigPlan::default();
    {
        let state = server.member().clone_state();
        let config = Config::read(&state, &id).map_err(CatalogError::from)?;
        let write = ConfigWrite {
            id,
            audience: None,
            version: text.map(|text| ConfigPatch::of_content(text).apply(config.version())),
            named: Some(AttributePatch::default()),
            expected: expected.map(|_| config.changed),
        };
        plan.add(&state, &[], author, &write)?;
        let version = state.node(path).map_or(ABSENT, |node| node.stat().version);
        if expected.is_some_and(|expected| expected != version) {
            return Err(changed_by_another_client());
        }
        if write.version.is_none() && version == ABSENT {
            return Err(ApiError::not_found(format!("there is no document `{path}`")));
        }
    }
    if plan.is_empty() {
        return Ok(());
    }
    match server.catalog().commit(author, note, plan).await {
        Err(CatalogError::Replaced(_)) => Err(changed_by_another_client()),
        committed => Ok(committed.map(drop)?),
    }
}

async fn write_node(
    server: &InstanceServer,
    path: Arc<str>,
    data: Vec<u8>,
    expected: Option<i32>,
) -> Result<(), ApiError> {
    let mut written = Err(RejectionReason::NodeExists);
    if expected.map_or_else(|| revision(server.member(), &path) == 0, |version| version == ABSENT) {
        let create = WriteOp::CreateWithParents {
            path: path.clone(),
            data: Some(data.clone()),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        };
        written = server.propose(CommandAction::Write(create)).await?;
    }
    if written == Err(RejectionReason::NodeExists) && expected != Some(ABSENT) {
        let set = WriteOp::SetData {
            path,
            data: Some(data),
            version: expected.unwrap_or(ANY_VERSION),
        };
        written = server.propose(CommandAction::Write(set)).await?;
    }
    match written {
        Ok(_) => Ok(()),
        Err(RejectionReason::NodeExists | RejectionReason::NoNode | RejectionReason::BadVersion) => {
            Err(changed_by_another_client())
        }
        Err(reason) => Err(reason.into()),
    }
}

async fn delete_node(server: &InstanceServer, path: Arc<str>) -> Result<(), ApiError> {
    let delete = WriteOp::Delete {
        path: path.clone(),
        version: ANY_VERSION,
    };
    let mut deleted = server.propose(CommandAction::Write(delete)).await?;
    // Other documents lie below it. For Dubbo, an empty text does not exist.
    if deleted == Err(RejectionReason::NotEmpty) {
        let clear = WriteOp::SetData {
            path,
            data: None,
            version: ANY_VERSION,
        };
        deleted = server.propose(CommandAction::Write(clear)).await?;
    }
    Ok(deleted.map(drop)?)
}

fn changed_by_another_client() -> ApiError {
    ApiError::new(
        StatusCode::PRECONDITION_FAILED,
        "another client has changed the document; read it again",
    )
}

/// Applications write their mappings and metadata. Rules and configurations need an operator.
fn writable_path(caller: &Caller, path: PathName) -> Result<Arc<str>, ApiError> {
    let path = document_path(caller, "path", &decode_path(path)?)?;
    let role = if path.contains("/config/") {
        Role::Operator
    } else {
        Role::Client
    };
    caller
        .assume(role, "write", &path)?
        .check_path(PUBLIC_NAMESPACE, &path)?;
    Ok(path)
}
