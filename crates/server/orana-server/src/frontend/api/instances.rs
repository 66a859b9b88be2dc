//! `/v1/instances`: registers, renews and removes instances, for scripts and for languages without a client.
//! `docs/http.md` describes the requests. Clients on other machines may send them, if the port is open to
//! them.

use std::sync::Arc;
use std::time::Instant;

use axum::body::Body;
use axum::extract::path::ErrorKind;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{FromRequestParts, Path, Query};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router, routing};
use orana_api::encode_segment;
use orana_api::instances::{InstanceRequest, RegisteredInstance};
use orana_core::ServiceUrl;
use orana_member::MemberHandle;
use orana_state::{
    ClientProtocol, CommandAction, CommandEffect, RefusalReason, Registration, RegistrationKey, RegistrationOwner,
};
use serde::Deserialize;
use tokio::sync::watch;

use super::new_instance::{InstanceOwner, NewInstance, check_name, service_path};
use super::{documents, events, instance_list, interfaces, members, shared_lease};
use crate::config::format_duration;
use crate::http::{ApiError, HttpState, read_body};
use crate::instances::InstanceCatalog;

/// The routes for instances.
pub(super) fn routes() -> Router<HttpState> {
    Router::new()
        .route("/v1/instances", routing::post(register))
        .route("/v1/instances/{service}", routing::get(instance_list::list))
        .route("/v1/instances/{service}/{id}", routing::delete(deregister))
        .route("/v1/instances/{service}/{id}/lease", routing::put(renew))
        .route("/v1/interfaces", routing::get(interfaces::list))
        .route(
            "/v1/events",
            routing::get(events::follow_topics).post(events::follow_revisions),
        )
        .merge(shared_lease::routes())
        .merge(documents::routes())
        .route("/v1/members", routing::get(members::list))
        .method_not_allowed_fallback(async || {
            let detail = "this path does not support the method; the header `Allow` lists the supported ones";
            ApiError::new(StatusCode::METHOD_NOT_ALLOWED, detail)
        })
}

/// What the requests use of the server. It answers them while it runs and is a member of its cluster.
pub(super) struct InstanceServer {
    pub(super) member: MemberHandle,
    pub(super) api: Arc<orana_operations::AdminApi>,
    pub(super) caller: orana_access::Caller,
    pub(super) client: std::net::SocketAddr,
    pub(super) catalog: Arc<InstanceCatalog>,
    pub(super) stopping: watch::Receiver<bool>,
}

impl FromRequestParts<HttpState> for InstanceServer {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &HttpState) -> Result<InstanceServer, ApiError> {
        let running = state.running_server().map_err(ApiError::unavailable)?;
        let connection = parts
            .extensions
            .get::<axum::extract::ConnectInfo<crate::http::HttpConnection>>();
        match running.member.removal() {
            Some(removal) => Err(ApiError::unavailable(removal)),
            None => Ok(InstanceServer {
                member: running.member.clone(),
                api: running.api.clone(),
                caller: crate::http::current_caller()?,
                client: connection
                    .ok_or_else(|| ApiError::unavailable("the connection has ended"))?
                    .client,
                catalog: running.instances.clone(),
                stopping: state.stopping.clone(),
            }),
        }
    }
}

impl InstanceServer {
    /// Records that the client has the list of this revision. `port` is 0 if it polls.
    pub(super) fn record_read(&self, port: u16, path: &crate::instances::ServicePath, revision: i64) {
        self.api.list_reads.record(
            orana_access::Frontend::Http,
            (self.client.ip(), port).into(),
            path.names(),
            revision,
            Instant::now(),
        );
    }

    pub(super) async fn propose(
        &self,
        action: CommandAction,
    ) -> Result<Result<CommandEffect, RefusalReason>, ApiError> {
        self.member.wait_for_capacity().await;
        let command = orana_access::Caller::current_command(action);
        Ok(self.member.propose(command).await?.result)
    }

    /// Only a leader with a majority receives renewals from this member.
    pub(super) fn check_majority(&self) -> Result<(), ApiError> {
        match self.member.has_majority() {
            true => Ok(()),
            false => Err(ApiError::unavailable(
                "no majority of the members is connected, so the leader does not learn of the renewal; send it to \
                 another member",
            )),
        }
    }

    /// Returns false if this member does not know the instance.
    fn renew(&self, key: &RegistrationKey) -> bool {
        let lease = self.member.read(|state| state.registration(key)?.lease);
        lease.is_some_and(|lease| self.member.renew_lease(lease, Instant::now()))
    }
}

/// The URLs in these categories are rules. Dubbo takes the category from the URL itself, whichever directory
/// has it (`UrlUtils.isConfigurator`).
fn check_rule_rights(server: &InstanceServer, directory: &str, name: &str) -> Result<(), ApiError> {
    let is_provider = |url: ServiceUrl| {
        !matches!(url.protocol(), Some("override" | "route"))
            && matches!(url.parameter("category"), None | Some("" | "providers"))
    };
    let is_rule = match directory.rsplit_once('/') {
        Some((_, "configurators" | "routers")) => true,
        Some((parent, "providers")) => {
            parent != "/services" && !ServiceUrl::from_node_name(name).is_ok_and(is_provider)
        }
        _ => false,
    };
    if is_rule {
        server
            .caller
            .require(orana_access::Role::Operator, "write", directory)?;
    }
    Ok(())
}

/// `POST /v1/instances`
async fn register(server: InstanceServer, body: Body) -> Result<Response, ApiError> {
    let instance = NewInstance::new(InstanceRequest::decode(&read_body(body).await?)?)?;
    check_rule_rights(&server, &instance.service.directory, &instance.id)?;
    let names = [&*instance.service_name, &instance.id].map(encode_segment);
    let location = format!("/v1/instances/{}", names.join("/"));
    let (owner, lease, ttl) = match instance.owner {
        InstanceOwner::Ttl(ttl) => {
            let owner = RegistrationOwner::OwnLease {
                period_ms: ttl.as_millis() as u32,
                secret: rand::random(),
            };
            (owner, Some(format!("{location}/lease")), Some(format_duration(ttl)))
        }
        InstanceOwner::SharedLease(path, token) => {
            (RegistrationOwner::Lease(token.find(&server).await?), Some(path), None)
        }
        InstanceOwner::Persistent => (RegistrationOwner::Persistent, None, None),
    };
    let registration = Registration {
        key: instance.service.key(ClientProtocol::Http, &instance.id),
        kind: instance.kind,
        record: instance.record.encode(),
        owner,
    };
    let effect = server.propose(CommandAction::Register(registration)).await??;
    let status = match effect {
        CommandEffect::Registered { is_new: true, .. } => StatusCode::CREATED,
        _ => StatusCode::OK,
    };
    let answer = RegisteredInstance {
        id: instance.id,
        lease,
        ttl,
    };
    Ok((status, [(header::LOCATION, location)], Json(answer)).into_response())
}

/// `PUT /v1/instances/{service}/{id}/lease`
async fn renew(server: InstanceServer, path: InstancePath) -> Result<StatusCode, ApiError> {
    let key = instance_key(path)?;
    server.check_majority()?;
    if server.renew(&key) {
        return Ok(StatusCode::NO_CONTENT);
    }
    // Another member may have registered the instance a moment ago.
    if server.member.has_other_members() {
        server.member.catch_up().await?;
        if server.renew(&key) {
            return Ok(StatusCode::NO_CONTENT);
        }
    }
    Err(not_registered(&key, "register it again"))
}

/// The parameters of a `DELETE`.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct DeregisterQuery {
    /// Whether the client will use the lease for other instances.
    #[serde(default)]
    keep_lease: bool,
}

/// `DELETE /v1/instances/{service}/{id}`
async fn deregister(
    server: InstanceServer,
    path: InstancePath,
    query: Result<Query<DeregisterQuery>, QueryRejection>,
) -> Result<StatusCode, ApiError> {
    let key = instance_key(path)?;
    check_rule_rights(&server, &key.directory, &key.name)?;
    let Query(query) = query?;
    let action = CommandAction::Deregister {
        key: key.clone(),
        ends_lease: !query.keep_lease,
    };
    match server.propose(action).await? {
        Ok(_) => Ok(StatusCode::NO_CONTENT),
        Err(RefusalReason::NoNode) => Err(not_registered(&key, "nothing was removed")),
        Err(reason) => Err(reason.into()),
    }
}

fn not_registered(key: &RegistrationKey, consequence: &str) -> ApiError {
    let service = key.directory.rsplit('/').next().unwrap_or_default();
    let detail = format!(
        "service `{service}` has no instance `{}` that was registered over HTTP; {consequence}",
        key.name
    );
    ApiError::new(StatusCode::NOT_FOUND, detail)
}

/// The service and the id in the path of a request.
type InstancePath = Result<Path<(String, String)>, PathRejection>;

fn instance_key(path: InstancePath) -> Result<RegistrationKey, ApiError> {
    let (service, id) = decode_path(path)?;
    // The ids in directories of Dubbo are URLs, which can be longer.
    if !service.starts_with('/') {
        check_name("id", &id)?;
    }
    Ok(service_path("service", &service)?.key(ClientProtocol::Http, &id))
}

/// The service in the path of a request.
pub(super) type PathName = Result<Path<String>, PathRejection>;

/// The names in the path of a request.
pub(super) fn decode_path<T>(path: Result<Path<T>, PathRejection>) -> Result<T, ApiError> {
    path.map(|Path(names)| names).map_err(|rejection| match &rejection {
        PathRejection::FailedToDeserializePathParams(error) => match error.kind() {
            ErrorKind::InvalidUtf8InPathParam { key } => ApiError::field(key, "the decoded name is not valid UTF-8"),
            _ => ApiError::new(rejection.status(), rejection.body_text()),
        },
        _ => ApiError::new(rejection.status(), rejection.body_text()),
    })
}
