//! `/v1/documents`: the texts that Dubbo keeps beside its registrations: configurations, rules, mappings and
//! metadata. In the namespace `public` they are nodes of the tree, and their ACLs apply as for an anonymous ZooKeeper
//! client. In other namespaces they are the configs that Nacos clients see.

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
    Publication,
};
use orana_core::Revision;
use orana_core::audit::AuditEvent;
use orana_state::audit::AuditNote;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{AclEntry, CommandAction, NodeLifetime, Permission, RejectionReason, State, WriteOp, path};
use orana_transport::ApiError;
use orana_transport::http::read_limited_body;
use orana_wire::nacos::content_md5;
use serde::Deserialize;

use crate::instance_server::{InstanceServer, NamespaceQuery, PathName, decode_path};

/// Limits the number of directories that one request creates.
const MAX_LEVELS: usize = 16;
/// The version of a document that does not exist.
const ABSENT: i32 = -1;
/// In commands, the version that matches every node.
const ANY_VERSION: i32 = -1;

/// The parameters of a `PUT`.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct WriteCondition {
    /// The write is rejected unless the document has this version.
    version: Option<i32>,
}

/// Whether a directory of a registry has documents, and is no interface.
pub(crate) fn is_document_directory(name: &str) -> bool {
    matches!(name, "config" | "mapping" | "metadata")
}

/// A document that a request names.
pub(crate) struct Document {
    pub(crate) path: Arc<str>,
    /// The config that it is. Outside `public`, every document is one, as it is for Dubbo with Nacos.
    pub(crate) config: Option<ConfigId>,
}

impl Document {
    /// Checks the path, and that the caller may read it. `field` is the part of the request that names it.
    pub(crate) fn find(server: &InstanceServer, field: &str, text: &str) -> Result<Document, ApiError> {
        let path: Arc<str> = format!("/{}", text.trim_start_matches('/')).into();
        let namespace = server.namespace()?;
        if !namespace.is_public() {
            let expected = "outside `public`, expected `/dubbo/config/GROUP/DATA_ID`, `/dubbo/mapping/INTERFACE` or \
                            `/dubbo/metadata/APPLICATION/REVISION`";
            let names = ConfigId::of_path(&path).filter(|_| path.starts_with("/dubbo/"));
            let names = names.ok_or_else(|| ApiError::field(field, expected))?;
            let id = ConfigId::new(&namespace, &names.group, &names.data_id)?;
            server.caller.check_reading(&namespace, &id.path())?;
            return Ok(Document { path, config: Some(id) });
        }
        server.caller.check_reading(PUBLIC_NAMESPACE, &path)?;
        let is_document = path::parent(&path).split('/').skip(2).any(is_document_directory);
        if !is_document || !path::is_valid(&path) || path.matches('/').count() > MAX_LEVELS {
            let expected = "expected a path below `/ROOT/config`, `/ROOT/mapping` or `/ROOT/metadata`";
            return Err(ApiError::field(field, expected));
        }
        let is_its_node = |id: &ConfigId| server.member().read(|state| id.history_path(state)) == *path;
        let config = ConfigId::of_path(&path).filter(|id| path.starts_with("/dubbo/config/") && is_its_node(id));
        Ok(Document { path, config })
    }

    /// The config, unless the document is a node.
    fn record(&self) -> Option<&ConfigId> {
        self.config.as_ref().filter(|id| !id.namespace.is_public())
    }

    /// Its path in the tree, if it has one.
    pub(crate) fn node(&self) -> Option<&str> {
        self.record().is_none().then_some(&self.path)
    }

    /// The command that has last changed it; 0 if it does not exist.
    pub(crate) fn revision(&self, state: &State) -> Revision {
        match self.record() {
            Some(id) => id.record_changed(state).unwrap_or(Revision::ZERO),
            None => state.node(&self.path).map_or(Revision::ZERO, |node| node.stat().mzxid),
        }
    }

    /// The version for all clients.
    pub(crate) fn read(&self, state: &State) -> StoredDocument {
        let stored = match self.record() {
            Some(id) => Config::read(state, id).ok().and_then(|config| {
                // A record does not count its changes, but its latest command identifies a version just as well.
                let version = (config.changed.0 & i64::from(i32::MAX)) as i32;
                Some((version, config.current?.version.content))
            }),
            None => {
                let node = state.node(&self.path);
                node.filter(|node| node.permits(Permission::Read, &[]))
                    .map(|node| (node.stat().version, node.data().unwrap_or_default().to_vec().into()))
            }
        };
        let (version, text) = stored.unzip();
        StoredDocument {
            path: self.path.to_string(),
            version: version.unwrap_or(ABSENT),
            text,
            provisional: false,
        }
    }

    /// Applications write their mappings and metadata. Rules and configs need an operator.
    fn check_writing(&self, caller: &Caller) -> Result<(), ApiError> {
        let (namespace, path, is_config) = match self.record() {
            Some(id) => {
                let is_metadata = self.path.starts_with("/dubbo/metadata/") && id.may_be_metadata_document();
                (&*id.namespace, id.path(), !id.is_generated() && !is_metadata)
            }
            None => (PUBLIC_NAMESPACE, self.path.to_string(), self.path.contains("/config/")),
        };
        let role = if is_config { Role::Operator } else { Role::Client };
        Ok(caller.assume(role, "write", &path)?.check_path(namespace, &path)?)
    }
}

/// Reads a document.
#[utoipa::path(
    get,
    path = "/v1/documents/{*path}",
    operation_id = "get_document",
    params(("path" = String, Path), NamespaceQuery),
    responses((status = 200, description = "The document.", body = StoredDocument)),
)]
pub(crate) async fn get(server: InstanceServer, path: PathName) -> Result<Json<StoredDocument>, ApiError> {
    let document = Document::find(&server, "path", &decode_path(path)?)?;
    Ok(Json(server.member().read(|state| document.read(state))))
}

/// Writes a document.
#[utoipa::path(
    put,
    path = "/v1/documents/{*path}",
    operation_id = "put_document",
    params(("path" = String, Path), NamespaceQuery, WriteCondition),
    request_body(content = String, content_type = "text/plain"),
    responses((status = 204, description = "The document was written.")),
)]
pub(crate) async fn put(
    server: InstanceServer,
    path: PathName,
    query: Result<Query<WriteCondition>, QueryRejection>,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let data = read_limited_body(body, MAX_CONFIG_BYTES).await?.to_vec();
    let document = Document::find(&server, "path", &decode_path(path)?)?;
    document.check_writing(&server.caller)?;
    let expected = query?.version;
    match &document.config {
        Some(id) if document.node().is_none() => write_record(&server, &document, id, data.into(), expected).await?,
        Some(id) => write_config(&server, id.clone(), &document.path, Some(data.into()), expected).await?,
        None => write_node(&server, document.path, data, expected).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Deletes a document.
#[utoipa::path(
    delete,
    path = "/v1/documents/{*path}",
    operation_id = "delete_document",
    params(("path" = String, Path), NamespaceQuery),
    responses((status = 204, description = "The document was deleted.")),
)]
pub(crate) async fn delete(server: InstanceServer, path: PathName) -> Result<StatusCode, ApiError> {
    let document = Document::find(&server, "path", &decode_path(path)?)?;
    document.check_writing(&server.caller)?;
    match &document.config {
        Some(id) if document.node().is_none() => {
            server.catalog().catch_up().await?;
            if server.member().read(|state| document.revision(state)) == Revision::ZERO {
                return Err(ApiError::not_found(format!("there is no document `{}`", document.path)));
            }
            write_record(&server, &document, id, ContentBytes::default(), None).await?;
        }
        Some(id) => write_config(&server, id.clone(), &document.path, None, None).await?,
        None => delete_node(&server, document.path).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Writes a document outside `public`, as a Nacos client would. Empty content deletes it.
async fn write_record(
    server: &InstanceServer,
    document: &Document,
    id: &ConfigId,
    content: ContentBytes,
    expected: Option<i32>,
) -> Result<(), ApiError> {
    let mut replaced_md5 = None;
    if let Some(expected) = expected {
        server.catalog().catch_up().await?;
        let present = server.member().read(|state| document.read(state));
        if present.version != expected {
            return Err(changed_by_another_client());
        }
        replaced_md5 = Some(content_md5(&present.text.unwrap_or_default()));
    }
    let publication = Publication {
        audience: None,
        patch: (!content.is_empty()).then(|| ConfigPatch::of_content(content)),
        replaced_md5,
    };
    match server.catalog().publish(&server.caller, id, &publication).await {
        Err(CatalogError::Replaced(_)) => Err(changed_by_another_client()),
        published => Ok(published?),
    }
}

/// Writes or deletes the text of a configuration. Its attributes stay.
async fn write_config(
    server: &InstanceServer,
    id: ConfigId,
    path: &str,
    text: Option<ContentBytes>,
    expected: Option<i32>,
) -> Result<(), ApiError> {
    server.catalog().catch_up().await?;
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
    let is_missing = || server.member().read(|state| state.node(&path).is_none());
    if expected.map_or_else(is_missing, |version| version == ABSENT) {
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
    ApiError::of_status(
        StatusCode::PRECONDITION_FAILED,
        "another client has changed the document; read it again",
    )
}
