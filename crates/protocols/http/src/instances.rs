//! `/v1/instances`: registers, renews and removes instances, for scripts and for languages without a client.
//! `docs/guides/http.md` describes the requests.

use std::time::Instant;

use axum::Json;
use axum::body::Body;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::Role;
use orana_api::encode_segment;
use orana_api::instances::{HttpMemberList, InstanceRequest, RegisteredInstance};
use orana_catalog::{
    Catalog, CatalogError, Deregistration, DeregistrationOutcome, DeregistrationTarget, NewRegistration, Requester,
};
use orana_core::Address;
use orana_state::{ClientProtocol, LeaseId, RegistrationKey, RegistrationOwner, ServiceDirectory};
use orana_transport::ApiError;
use orana_transport::http::read_body;
use orana_transport::member_addresses::{self, AdvertisedPort};
use orana_transport::units::format_duration;
use serde::Deserialize;

use crate::instance_server::{InstanceServer, NamespaceQuery, decode_path};
use crate::new_instance::{InstanceOwner, NewInstance, check_name};
use crate::shared_lease::LeaseToken;

/// The service and the id in the path of a request.
type InstancePath = Result<Path<(String, String)>, PathRejection>;

/// The parameters of a `DELETE`.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct DeregisterQuery {
    /// Whether the client will use the lease for other instances.
    #[serde(default)]
    keep_lease: bool,
    /// The path of the shared lease that owns the instance. Required if the instance was registered with one.
    lease: Option<String>,
    /// Removes the instance from the shared leases of all clients, which may register it again. Requires the
    /// `operator` role.
    #[serde(default)]
    force: bool,
}

/// Registers an instance, or updates it.
#[utoipa::path(
    post,
    path = "/v1/instances",
    operation_id = "register_instance",
    params(NamespaceQuery),
    request_body = InstanceRequest,
    responses(
        (status = 200, description = "The instance was updated.", body = RegisteredInstance),
        (status = 201, description = "The instance is new.", body = RegisteredInstance),
    ),
)]
pub(crate) async fn register(server: InstanceServer, body: Body) -> Result<Response, ApiError> {
    let mut instance = NewInstance::new(InstanceRequest::decode(&read_body(body).await?)?)?;
    let namespace = server.namespace()?;
    let query = if namespace.is_public() {
        String::new()
    } else {
        format!("?namespace={namespace}")
    };
    instance.directory.namespace = namespace;
    let names = [&*instance.service_name, &instance.id].map(encode_segment);
    let location = format!("/v1/instances/{}", names.join("/"));
    let mut response = RegisteredInstance {
        id: instance.id,
        lease: None,
        ttl: None,
    };
    // A shared lease identifies a client. Without one, only the ID distinguishes clients.
    let mut client = None;
    let owner = match instance.owner {
        InstanceOwner::Ttl(ttl) => {
            response.lease = Some(format!("{location}/lease{query}"));
            response.ttl = Some(format_duration(ttl));
            RegistrationOwner::OwnLease {
                period_ms: ttl.as_millis() as u32,
                secret: rand::random(),
            }
        }
        InstanceOwner::SharedLease(path, token) => {
            response.lease = Some(path);
            RegistrationOwner::Lease(*client.insert(token.find(&server).await?))
        }
        InstanceOwner::Persistent => RegistrationOwner::Persistent,
    };
    let registration = NewRegistration {
        key: registration_key(instance.directory, &response.id, client),
        kind: instance.kind,
        record: instance.record,
        owner,
    };
    let is_new = server.catalog().register(&server.caller, registration).await?;
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, [(header::LOCATION, location + &query)], Json(response)).into_response())
}

/// Renews the lease of an instance.
#[utoipa::path(
    put,
    path = "/v1/instances/{service}/{id}/lease",
    operation_id = "renew_instance",
    params(("service" = String, Path), ("id" = String, Path), NamespaceQuery),
    responses((status = 204, description = "The lease was renewed.")),
)]
pub(crate) async fn renew(server: InstanceServer, path: InstancePath) -> Result<StatusCode, ApiError> {
    let key = instance_key(&server, path)?;
    server.member().check_renewals()?;
    let catalog = server.catalog();
    let renew = || -> Result<bool, CatalogError> {
        let now = Instant::now();
        if catalog.renew(&key, now)? {
            return Ok(true);
        }
        for alike in catalog.registrations_like(&registered_key(catalog, &key)) {
            if catalog.renew(&alike, now)? {
                return Ok(true);
            }
        }
        Ok(false)
    };
    let mut is_renewed = renew()?;
    if !is_renewed {
        server.member().catch_up_with_instances().await?;
        is_renewed = renew()?;
    }
    catalog.admit_renewal(&server.caller, &key)?;
    if !is_renewed {
        return Err(not_registered(&key, "register it again"));
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Removes an instance that was registered over HTTP.
#[utoipa::path(
    delete,
    path = "/v1/instances/{service}/{id}",
    operation_id = "deregister_instance",
    params(("service" = String, Path), ("id" = String, Path), NamespaceQuery, DeregisterQuery),
    responses((status = 204, description = "The instance was removed.")),
)]
pub(crate) async fn deregister(
    server: InstanceServer,
    path: InstancePath,
    query: Result<Query<DeregisterQuery>, QueryRejection>,
) -> Result<StatusCode, ApiError> {
    let key = instance_key(&server, path)?;
    let Query(query) = query?;
    server.member().catch_up_with_instances().await?;
    let lease = match &query.lease {
        Some(path) => Some(LeaseToken::from_field(path)?.find_to_end(&server).await?),
        None => None,
    };
    let catalog = server.catalog();
    let key = RegistrationKey {
        client: lease,
        ..registered_key(catalog, &key)
    };
    let directory = ServiceDirectory::new(&key.namespace, &key.directory);
    let requester = if query.force {
        let operator = server.caller.assume(Role::Operator, "write", &key.directory)?;
        operator.check_path(&key.namespace, &key.directory)?;
        Requester::ApiOperator
    } else {
        Requester::Api { lease }
    };
    let request = Deregistration {
        requester,
        directory: &directory,
        target: DeregistrationTarget::Id(&key.name),
        expected_keys: vec![key.clone()],
        ends_lease: !query.keep_lease,
    };
    let holders = catalog.find_holders(&server.caller, &request).await?;
    match catalog.withdraw(&server.caller, &request, &holders).await? {
        DeregistrationOutcome::Removed => Ok(StatusCode::NO_CONTENT),
        DeregistrationOutcome::NotRegistered => Err(not_registered(&key, "nothing was removed")),
        // Clients that repeat their own deregistration treat 404 as success.
        DeregistrationOutcome::Rejected(reason) => Err(ApiError::not_found(reason.to_string())),
    }
}

/// Lists the HTTP addresses of the members.
#[utoipa::path(
    get,
    path = "/v1/members",
    operation_id = "list_members",
    responses((status = 200, description = "The members.", body = HttpMemberList)),
)]
pub(crate) async fn list_members(server: InstanceServer) -> Json<HttpMemberList> {
    let member = server.member();
    Json(HttpMemberList {
        members: member_addresses::addresses(member, AdvertisedPort::Api),
        cluster: Some(member.cluster_id_for_clients()),
    })
}

fn not_registered(key: &RegistrationKey, consequence: &str) -> ApiError {
    let service = key.directory.rsplit('/').next().unwrap_or_default();
    ApiError::not_found(format!(
        "service `{service}` has no instance `{}` that was registered over HTTP; {consequence}",
        key.name
    ))
}

fn instance_key(server: &InstanceServer, path: InstancePath) -> Result<RegistrationKey, ApiError> {
    let (service, id) = decode_path(path)?;
    // The IDs in Dubbo directories are URLs, which can be longer.
    if !service.starts_with('/') {
        check_name("id", &id)?;
    }
    let directory = server.service_directory("service", &service)?;
    let key = registration_key(directory, &id, None);
    if !server.caller.may_write(&key.namespace, &key.directory) {
        server.catalog().check_own_registration(&server.caller, &key)?;
    }
    Ok(key)
}

/// The default ID of an instance is its normalized address, which a request may spell differently. An exact match wins.
fn registered_key(catalog: &Catalog, requested: &RegistrationKey) -> RegistrationKey {
    let exists = |key: &RegistrationKey| !catalog.registrations_like(key).is_empty();
    let address = Address::parse(&requested.name);
    if address.port == 0 || exists(requested) {
        return requested.clone();
    }
    let normalized = RegistrationKey {
        name: address.to_string().into(),
        ..requested.clone()
    };
    if exists(&normalized) {
        normalized
    } else {
        requested.clone()
    }
}

fn registration_key(directory: ServiceDirectory, id: &str, client: Option<LeaseId>) -> RegistrationKey {
    RegistrationKey {
        namespace: directory.namespace,
        directory: directory.path,
        name: id.into(),
        protocol: ClientProtocol::Http,
        client,
    }
}
