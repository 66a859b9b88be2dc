//! `/v1/documents`: the texts that Dubbo keeps beside its registrations: configurations, rules, mappings and
//! metadata. They are nodes of the tree, and their access lists apply as for an anonymous ZooKeeper client.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use axum::{Json, Router, routing};
use orana_access::{Caller, Role};
use orana_api::instances::StoredDocument;
use orana_member::MemberHandle;
use orana_state::{AclEntry, CommandAction, NodeLifetime, Permission, RefusalReason, WriteOp, path};
use serde::Deserialize;

use super::instances::{InstanceServer, PathName, decode_path};
use crate::http::{ApiError, HttpState, read_limited_body};

/// ZooKeeper clients cannot read a larger node.
const MAX_DOCUMENT_BYTES: usize = 1_000_000;
/// Limits the number of directories that one request creates.
const MAX_LEVELS: usize = 16;
/// The version of a document that does not exist.
const ABSENT: i32 = -1;
/// In commands, the version that matches every node.
const ANY_VERSION: i32 = -1;

pub(super) fn routes() -> Router<HttpState> {
    Router::new().route("/v1/documents/{*path}", routing::get(get).put(put).delete(delete))
}

/// Checks the path of a document. `field` is the part of the request that names it.
pub(super) fn document_path(field: &str, text: &str) -> Result<Arc<str>, ApiError> {
    let path = format!("/{}", text.trim_start_matches('/'));
    Caller::check_current(|caller| caller.check_reading("public", &path))?;
    let mut directories = path::parent(&path).split('/').skip(2);
    let is_document = directories.any(|name| matches!(name, "config" | "mapping" | "metadata"));
    match is_document && path::is_valid(&path) && path.matches('/').count() <= MAX_LEVELS {
        true => Ok(path.into()),
        false => Err(ApiError::field(
            field,
            "expected a path below `/ROOT/config`, `/ROOT/mapping` or `/ROOT/metadata`",
        )),
    }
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
            text: node.map(|node| String::from_utf8_lossy(node.data().unwrap_or_default()).into_owned()),
        }
    })
}

async fn get(server: InstanceServer, path: PathName) -> Result<Json<StoredDocument>, ApiError> {
    Ok(Json(read(&server.member, &document_path("path", &decode_path(path)?)?)))
}

/// The parameters of a `PUT`.
#[derive(Deserialize)]
struct WriteCondition {
    /// The write is refused unless the document has this version.
    version: Option<i32>,
}

async fn put(
    server: InstanceServer,
    path: PathName,
    query: Result<Query<WriteCondition>, QueryRejection>,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let data = Some(read_limited_body(body, MAX_DOCUMENT_BYTES).await?.to_vec());
    let (path, expected) = (writable_path(path)?, query?.version);
    let create = || {
        CommandAction::Write(WriteOp::CreateWithParents {
            path: path.clone(),
            data: data.clone(),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        })
    };
    let mut written = Err(RefusalReason::NodeExists);
    if expected.map_or_else(|| revision(&server.member, &path) == 0, |version| version == ABSENT) {
        written = server.propose(create()).await?;
    }
    if written == Err(RefusalReason::NodeExists) && expected != Some(ABSENT) {
        let version = expected.unwrap_or(ANY_VERSION);
        written = server
            .propose(CommandAction::Write(WriteOp::SetData { path, data, version }))
            .await?;
    }
    match written {
        Ok(_) => Ok(StatusCode::NO_CONTENT),
        Err(RefusalReason::NodeExists | RefusalReason::NoNode | RefusalReason::BadVersion) => Err(ApiError::new(
            StatusCode::PRECONDITION_FAILED,
            "another client has changed the document; read it again",
        )),
        Err(reason) => Err(reason.into()),
    }
}

async fn delete(server: InstanceServer, path: PathName) -> Result<StatusCode, ApiError> {
    let (path, version) = (writable_path(path)?, ANY_VERSION);
    let delete = WriteOp::Delete {
        path: path.clone(),
        version,
    };
    match server.propose(CommandAction::Write(delete)).await? {
        // Other documents lie below it. For Dubbo, an empty text does not exist.
        Err(RefusalReason::NotEmpty) => {
            server
                .propose(CommandAction::Write(WriteOp::SetData {
                    path,
                    data: None,
                    version,
                }))
                .await??
        }
        deleted => deleted?,
    };
    Ok(StatusCode::NO_CONTENT)
}

/// Applications write their mappings and metadata. Rules and configurations need an operator.
fn writable_path(path: PathName) -> Result<Arc<str>, ApiError> {
    let path = document_path("path", &decode_path(path)?)?;
    let role = if path.contains("/config/") {
        Role::Operator
    } else {
        Role::Client
    };
    Caller::check_current(|caller| {
        caller
            .require(role, "write", &path)
            .and_then(|()| caller.check_path("public", &path))
    })?;
    Ok(path)
}
