//! `/v1/imports`: what `orana import` needs besides the ports of the clients: copies of live registrations in
//! another registry, and a journal of what it has written, which this server does not interpret.

use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router, routing};
use futures_util::future::join_all;
use orana_api::imports::{CopyRequest, CopyResponse, RefusedCopy, RegistrationCopy};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{
    ClientProtocol, CommandAction, LeaseId, RecordWrite, RefusalReason, Registration, RegistrationKey,
    RegistrationOwner, path,
};
use orana_wire::eureka::{DocumentFormat, decode_registration};
use orana_wire::nacos::Instance;
use serde::Deserialize;

use super::instances::{InstanceServer, PathName, decode_path};
use super::shared_lease::LeaseToken;
use crate::app::RunningServer;
use crate::frontend::nacos::naming::{NamingService, ServiceId};
use crate::http::{ApiError, HttpState, read_body, read_limited_body};
use crate::instances::{copied_node_details, read_tree_node};

/// The area of the journals in the system part of the state.
const AREA: &str = "imports";
const MAX_JOURNAL_BYTES: usize = 4 << 20;
const MAX_SOURCE_CHARS: usize = 1000;

/// The routes for imports.
pub(super) fn routes() -> Router<HttpState> {
    Router::new().route("/v1/imports/copies", routing::post(copy)).route(
        "/v1/imports/journals/{source}",
        routing::get(read_journal).put(write_journal),
    )
}

/// `POST /v1/imports/copies`
async fn copy(server: InstanceServer, running: RunningServer, body: Body) -> Result<Json<CopyResponse>, ApiError> {
    let request: CopyRequest = serde_json::from_slice(&read_body(body).await?).map_err(|error| {
        let detail = format!("the body is no list of copies: {error}");
        ApiError::new(StatusCode::BAD_REQUEST, detail)
    })?;
    let lease = LeaseToken::from_path(&request.lease)
        .ok_or_else(|| ApiError::field("lease", "expected the path of a lease from `POST /v1/leases`"))?;
    let lease = lease.find(&server).await?;
    let removed = request.removed.iter();
    let removed = removed.filter_map(|copy| registration(&running, copy, lease).ok());
    let removals = removed.map(|registration| {
        server.propose(CommandAction::Deregister {
            key: registration.key,
            ends_lease: false,
        })
    });
    for removed in join_all(removals).await {
        match removed? {
            // Its client has registered the instance here.
            Ok(_) | Err(RefusalReason::NoNode) => {}
            Err(reason) => return Err(reason.into()),
        }
    }
    let mut response = CopyResponse::default();
    let registered = join_all(request.copies.iter().map(async |copy| {
        Ok::<_, ApiError>(match registration(&running, copy, lease) {
            Ok(registration) => match server.propose(CommandAction::Register(registration)).await? {
                Ok(_) => Ok(true),
                // Its client has registered it here.
                Err(RefusalReason::NodeExists) => Ok(false),
                Err(reason) => Err(reason.to_string()),
            },
            Err(reason) => Err(reason),
        })
    }));
    for (copy, registered) in request.copies.iter().zip(registered.await) {
        match registered? {
            Ok(is_copied) => response.copied += usize::from(is_copied),
            Err(reason) => response.refused.push(RefusedCopy {
                name: copy.name(),
                reason,
            }),
        }
    }
    Ok(Json(response))
}

/// The copy as a registration here, or the reason why there can be none.
fn registration(server: &RunningServer, copy: &RegistrationCopy, lease: LeaseId) -> Result<Registration, String> {
    match copy {
        RegistrationCopy::ZooKeeper { path, data } => {
            node_registration(path, data, lease).ok_or_else(|| "the node is no registration of an instance".to_owned())
        }
        RegistrationCopy::Nacos {
            namespace,
            service,
            instance,
        } => {
            let instance = Instance::deserialize(instance).map_err(|error| error.to_string())?;
            let service = ServiceId::new(namespace, "", service).map_err(|error| error.to_string())?;
            NamingService::copy(&service, &instance, lease).map_err(|error| error.to_string())
        }
        RegistrationCopy::Eureka { registration, .. } => {
            let instance = decode_registration(DocumentFormat::Json, registration.as_bytes());
            let instance = instance.map_err(|error| error.to_string())?;
            Ok(server.eureka.copy(&instance, lease))
        }
    }
}

fn node_registration(node: &str, data: &str, lease: LeaseId) -> Option<Registration> {
    let (directory, name) = path::split(node)?;
    let (kind, mut record) = read_tree_node(directory, name, Some(data.as_bytes()))?;
    record.details = Some(copied_node_details(data));
    Some(Registration {
        key: RegistrationKey {
            namespace: PUBLIC_NAMESPACE.into(),
            directory: directory.into(),
            name: name.into(),
            protocol: ClientProtocol::Import,
        },
        kind,
        record: record.encode(),
        owner: RegistrationOwner::Lease(lease),
    })
}

fn journal_source(source: PathName) -> Result<String, ApiError> {
    let source = decode_path(source)?;
    match source.is_empty() || source.chars().count() > MAX_SOURCE_CHARS {
        true => Err(ApiError::field("source", "expected the address of a registry")),
        false => Ok(source),
    }
}

/// `GET /v1/imports/journals/{source}`
async fn read_journal(server: InstanceServer, source: PathName) -> Result<Response, ApiError> {
    let source = journal_source(source)?;
    // Another member may have written it a moment ago.
    if server.member.has_other_members() {
        server.member.catch_up().await?;
    }
    let journal = server
        .member
        .read(|state| state.record(&[AREA, &source]).map(|record| record.data.to_vec()));
    let journal = journal.ok_or_else(|| {
        let detail = format!("nothing was imported from `{source}`");
        ApiError::new(StatusCode::NOT_FOUND, detail)
    })?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream")], journal).into_response())
}

/// `PUT /v1/imports/journals/{source}`. An empty body removes the journal.
async fn write_journal(server: InstanceServer, source: PathName, body: Body) -> Result<StatusCode, ApiError> {
    let source = journal_source(source)?;
    let journal = read_limited_body(body, MAX_JOURNAL_BYTES).await?;
    let write = RecordWrite {
        names: vec![AREA.into(), source.into()],
        data: (!journal.is_empty()).then(|| journal.to_vec()),
        expected: None,
    };
    match server.propose(CommandAction::WriteRecord(write)).await? {
        Ok(_) | Err(RefusalReason::NoNode) => Ok(StatusCode::NO_CONTENT),
        Err(reason) => Err(reason.into()),
    }
}
