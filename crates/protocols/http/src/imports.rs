//! `/v1/imports`: what `orana import` needs besides the ports of the clients: copies of live registrations in
//! another registry, and a checkpoint of what it has written, which this server does not interpret.

use axum::Json;
use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use orana_api::imports::{CopyRequest, CopyResponse, RegistrationCopy, RejectedCopy};
use orana_catalog::{Author, CatalogError, NewRegistration, copied_node_details, read_tree_node};
use orana_core::NamespaceId;
use orana_state::{
    Area, ClientProtocol, CommandAction, LeaseId, RecordWrite, RegistrationKey, RegistrationOwner, RejectionReason,
    path,
};
use orana_transport::ApiError;
use orana_transport::http::{read_body, read_limited_body};
use orana_transport::routing::BinaryBody;
use orana_wire::eureka::{DocumentFormat, InstanceInfo, decode_registration};
use orana_wire::nacos::Instance;
use serde::Deserialize;

use crate::instance_server::{InstanceServer, PathName, decode_path};
use crate::shared_lease::LeaseToken;

const MAX_CHECKPOINT_BYTES: usize = 4 << 20;
const MAX_SOURCE_CHARS: usize = 1000;

/// How the protocol adapters of other protocols make a registration of an instance in another registry.
pub struct CopyTranslators {
    /// Takes namespace and service.
    pub nacos: fn(&str, &str, Instance, LeaseId) -> Result<NewRegistration, String>,
    /// Translates a Eureka instance.
    pub eureka: fn(&InstanceInfo, LeaseId) -> NewRegistration,
}

/// What has become of one copy.
enum CopyOutcome {
    Registered,
    /// Its client has registered the instance here.
    NotNeeded,
    Rejected(String),
}

/// Registers and removes copies of the instances in another registry.
#[utoipa::path(
    post,
    path = "/v1/imports/copies",
    operation_id = "copy_registrations",
    request_body = CopyRequest,
    responses((status = 200, description = "The result.", body = CopyResponse)),
)]
pub(crate) async fn copy(server: InstanceServer, body: Body) -> Result<Json<CopyResponse>, ApiError> {
    let request: CopyRequest = serde_json::from_slice(&read_body(body).await?).map_err(|error| {
        let detail = format!("the body is not a list of copies: {error}");
        ApiError::of_status(StatusCode::BAD_REQUEST, detail)
    })?;
    let lease = LeaseToken::from_field(&request.lease)?.find(&server).await?;
    let removed = request.removed.iter();
    let removed = removed.filter_map(|copy| server.api.translators.translate(copy, lease).ok());
    let author = Author::Client(&server.caller);
    for removal in join_all(removed.map(|copy| server.catalog().deregister(author, copy.key, false))).await {
        removal?;
    }
    let mut response = CopyResponse::default();
    let outcomes = join_all(request.copies.iter().map(|copy| register_copy(&server, copy, lease))).await;
    for (copy, outcome) in request.copies.iter().zip(outcomes) {
        match outcome? {
            CopyOutcome::Registered => response.copied += 1,
            CopyOutcome::NotNeeded => {}
            CopyOutcome::Rejected(reason) => response.rejected.push(RejectedCopy {
                name: copy.name(),
                reason,
            }),
        }
    }
    Ok(Json(response))
}

async fn register_copy(
    server: &InstanceServer,
    copy: &RegistrationCopy,
    lease: LeaseId,
) -> Result<CopyOutcome, CatalogError> {
    let registration = match server.api.translators.translate(copy, lease) {
        Ok(registration) => registration,
        Err(reason) => return Ok(CopyOutcome::Rejected(reason)),
    };
    match server.catalog().register(&server.caller, registration).await {
        Ok(_) => Ok(CopyOutcome::Registered),
        Err(CatalogError::Rejected(RejectionReason::NodeExists)) => Ok(CopyOutcome::NotNeeded),
        Err(error @ (CatalogError::Rejected(_) | CatalogError::Protected(_))) => {
            Ok(CopyOutcome::Rejected(error.to_string()))
        }
        Err(error) => Err(error),
    }
}

impl CopyTranslators {
    /// The copy as a registration here, or the reason why there can be none.
    fn translate(&self, copy: &RegistrationCopy, lease: LeaseId) -> Result<NewRegistration, String> {
        match copy {
            RegistrationCopy::ZooKeeper { path, data } => node_registration(path, data, lease)
                .ok_or_else(|| "the node is not a registration of an instance".to_owned()),
            RegistrationCopy::Nacos {
                namespace,
                service,
                instance,
            } => {
                let instance = Instance::deserialize(instance).map_err(|error| error.to_string())?;
                (self.nacos)(namespace, service, instance, lease)
            }
            RegistrationCopy::Eureka { registration, .. } => {
                let instance = decode_registration(DocumentFormat::Json, registration.as_bytes());
                Ok((self.eureka)(&instance.map_err(|error| error.to_string())?, lease))
            }
        }
    }
}

fn node_registration(node: &str, data: &str, lease: LeaseId) -> Option<NewRegistration> {
    let (directory, name) = path::split(node)?;
    let (kind, mut record) = read_tree_node(directory, name, Some(data.as_bytes()))?;
    record.details = Some(copied_node_details(data));
    Some(NewRegistration {
        key: RegistrationKey {
            namespace: NamespaceId::public(),
            directory: directory.into(),
            name: name.into(),
            protocol: ClientProtocol::Import,
            client: None,
        },
        kind,
        record,
        owner: RegistrationOwner::Lease(lease),
    })
}

fn checkpoint_source(source: PathName) -> Result<String, ApiError> {
    let source = decode_path(source)?;
    if source.is_empty() || source.chars().count() > MAX_SOURCE_CHARS {
        return Err(ApiError::field("source", "expected the address of a registry"));
    }
    Ok(source)
}

/// Reads what `orana import` has noted about a registry.
#[utoipa::path(
    get,
    path = "/v1/imports/checkpoints/{source}",
    operation_id = "read_import_checkpoint",
    params(("source" = String, Path)),
    responses(
        (status = 200, description = "The checkpoint.", body = BinaryBody, content_type = "application/octet-stream"),
    ),
)]
pub(crate) async fn read_checkpoint(server: InstanceServer, source: PathName) -> Result<Response, ApiError> {
    let source = checkpoint_source(source)?;
    server.catalog().catch_up().await?;
    let checkpoint = server.member().read(|state| {
        state
            .record(Area::Imports, &[&source])
            .map(|record| record.data.to_vec())
    });
    let checkpoint = checkpoint.ok_or_else(|| {
        let detail = format!("nothing was imported from `{source}`");
        ApiError::of_status(StatusCode::NOT_FOUND, detail)
    })?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], checkpoint).into_response())
}

/// Replaces the checkpoint of an import. An empty body removes it.
#[utoipa::path(
    put,
    path = "/v1/imports/checkpoints/{source}",
    operation_id = "write_import_checkpoint",
    params(("source" = String, Path)),
    request_body(content = BinaryBody, content_type = "application/octet-stream"),
    responses((status = 204, description = "The checkpoint was written.")),
)]
pub(crate) async fn write_checkpoint(
    server: InstanceServer,
    source: PathName,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let source = checkpoint_source(source)?;
    let checkpoint = read_limited_body(body, MAX_CHECKPOINT_BYTES).await?;
    let write = RecordWrite {
        area: Area::Imports,
        key: vec![source.into()],
        data: (!checkpoint.is_empty()).then(|| checkpoint.to_vec()),
        expected: None,
    };
    match server.propose(CommandAction::WriteRecord(write)).await? {
        Ok(_) | Err(RejectionReason::NoNode) => Ok(StatusCode::NO_CONTENT),
        Err(reason) => Err(reason.into()),
    }
}
