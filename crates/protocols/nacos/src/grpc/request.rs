//! Answers the requests of gRPC clients.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_access::{AccessDenied, Caller, ClientOrigin, Role};
use orana_catalog::ConfigClient;
use orana_core::registry::CLUSTER_ID_HEADER;
use orana_member::panic_policy::isolate_future;
use orana_transport::http::NacosCredentials;
use orana_transport::scheduler::{MIN_REJECTION_TIME, Overloaded, RequestPriority, RunningWrite, Scheduler};
use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::server_response::{NoFields, encode_failure, encode_success};
use orana_wire::nacos::{ClientRequest, ClientRequestError, Payload};
use serde::Serialize;
use tokio::time::{Instant, sleep_until};

use super::channel::ClientChannel;
use super::client_connection::ClientConnection;
use super::response::Response;
use super::{NacosGrpcAdapter, config_request, fuzzy_watch, naming_request};

/// Codes in responses of the type `ErrorResponse`. Clients connect again after the first two.
const SERVER_NOT_READY: i64 = 300;
const UNREGISTERED: i64 = 301;
const NO_HANDLER: i64 = 302;
pub(super) const BAD_REQUEST: i64 = 400;
/// After this code, the client logs in again.
const NO_RIGHT: i64 = 403;

/// The result code of most failures.
pub(super) const FAILURE: i64 = 500;
/// More subscriptions than one connection may have, or more requests than the server can answer.
pub(super) const OVER_LIMIT: i64 = 503;

/// A request with its client.
pub(super) struct RequestContext<'r> {
    pub(super) adapter: &'r Arc<NacosGrpcAdapter>,
    pub(super) connection: &'r Arc<ClientConnection>,
    pub(super) caller: Caller,
    /// For releases of configurations.
    pub(super) client: ConfigClient,
    /// The class of the response.
    pub(super) response_kind: &'static str,
}

/// The first answer of the server.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ServerCheck {
    connection_id: String,
    support_ability_negotiation: bool,
}

pub(crate) fn connection_id(peer: SocketAddr) -> String {
    format!("{}_{}", peer.ip().to_canonical(), peer.port())
}

/// Answers a request. Behind a trusted proxy, each request of a channel can have another `origin`.
pub(super) async fn respond(channel: &ClientChannel, origin: ClientOrigin, payload: &Payload) -> Response {
    let adapter = &channel.adapter;
    let error = |code, message: &str| Response::from(encode_failure("ErrorResponse", FAILURE, code, message));
    let response_kind = ClientRequest::response_kind(payload.kind());
    if let Some(removal) = adapter.member.removal() {
        return error(SERVER_NOT_READY, &removal);
    }
    let request = match ClientRequest::read(payload) {
        Ok(ClientRequest::ServerCheck) => {
            let fields = ServerCheck {
                connection_id: connection_id(channel.peer),
                support_ability_negotiation: true,
            };
            let mut response = encode_success("ServerCheckResponse", fields);
            if let Some(metadata) = &mut response.metadata {
                let id = adapter.member.cluster_id_for_clients();
                metadata.headers.insert(CLUSTER_ID_HEADER.to_owned(), id);
            }
            return response.into();
        }
        Err(unknown @ ClientRequestError::UnknownKind(_)) => return error(NO_HANDLER, &unknown.to_string()),
        request => request,
    };
    let Some(connection) = channel.connection.lock().clone() else {
        return error(UNREGISTERED, "Connection is unregistered.");
    };
    connection.hear();
    let request = match request {
        Ok(ClientRequest::HealthCheck) => return encode_success("HealthCheckResponse", NoFields {}).into(),
        Ok(request) => request,
        Err(invalid) => return encode_failure(response_kind, FAILURE, BAD_REQUEST, &invalid.to_string()).into(),
    };
    let caller = match admit(channel, origin, payload, &request).await {
        Ok(caller) => caller,
        Err(denial) => return refuse(&connection, &request, response_kind, &denial).into(),
    };
    if caller.account().is_some() {
        *connection.caller.lock() = Some(caller.clone());
    }
    // After the login, so that strangers take no place in a queue.
    let _running_write = match wait_for_turn(&adapter.scheduler, &connection, &request).await {
        Ok(running_write) => running_write,
        // The Java client repeats a request only after a response of this class (`RpcClient.request`).
        Err(overloaded) => return error(OVER_LIMIT, &overloaded.to_string()),
    };
    let context = RequestContext {
        adapter,
        connection: &connection,
        caller,
        client: connection.config_client(header(payload, "Vipserver-Tag")),
        response_kind,
    };
    if !only_reads(&request) {
        let is_leased = matches!(
            request,
            ClientRequest::ChangeInstances {
                is_persistent: false,
                ..
            }
        );
        let needs_quorum = !(is_leased && adapter.member.minorities_may_register());
        let response = dispatch(&context, request).await;
        if needs_quorum && adapter.member.has_lost_quorum() {
            connection.tracked.note_rejected_write();
        }
        return response;
    }
    let response = isolate_future("a read of a Nacos client", dispatch(&context, request)).await;
    response.unwrap_or_else(|panicked| error(FAILURE, &panicked.to_string()))
}

/// The response to a request whose credentials or role were not accepted.
fn refuse(connection: &ClientConnection, request: &ClientRequest, kind: &str, denial: &AccessDenied) -> Payload {
    let is_lasting = matches!(denial, AccessDenied::Forbidden(_) | AccessDenied::PlainText(_));
    let is_sent_once_per_connection = matches!(
        request,
        ClientRequest::ChangeInstances { .. }
            | ClientRequest::SubscribeService { .. }
            | ClientRequest::ListenToConfigs { .. }
    );
    if !is_lasting && is_sent_once_per_connection && !connection.retries_failed_requests() {
        connection.note_lost_request();
    }
    match denial {
        // The Java client repeats the request after this class, and then tries another member.
        AccessDenied::Unavailable(_) | AccessDenied::TooManyAttempts => {
            encode_failure("ErrorResponse", FAILURE, FAILURE, &denial.to_string())
        }
        _ => encode_failure(kind, FAILURE, NO_RIGHT, &denial.to_string()),
    }
}

async fn dispatch(context: &RequestContext<'_>, request: ClientRequest) -> Response {
    if let ClientRequest::FuzzyWatch(request) = request {
        return Box::pin(fuzzy_watch::respond(context, request)).await.into();
    }
    match config_request::respond(context, request).await {
        Ok(response) => response,
        Err(request) => naming_request::respond(context, *request).await,
    }
}

/// `None` for a request that never waits.
fn priority(request: &ClientRequest, is_resubscribing: bool) -> Option<RequestPriority> {
    match request {
        ClientRequest::ChangeInstances {
            operation: RegisterOp::DeregisterInstance,
            ..
        }
        | ClientRequest::SubscribeService { subscribe: false, .. }
        | ClientRequest::ListenToConfigs { listen: false, .. } => None,
        // A client deregisters part of a batch by registering the rest.
        ClientRequest::ChangeInstances {
            operation: RegisterOp::BatchRegisterInstance,
            ..
        } => None,
        // A write that waited here could overtake the one that its client has sent after a timeout.
        ClientRequest::ChangeInstances { .. }
        | ClientRequest::QueryConfig { .. }
        | ClientRequest::PublishConfig(_)
        | ClientRequest::RemoveConfig { .. } => Some(RequestPriority::Startup),
        ClientRequest::SubscribeService { .. } if is_resubscribing => Some(RequestPriority::Resubscription),
        _ => Some(RequestPriority::Normal),
    }
}

/// Waits until a request may start. Fails only for a client that retries.
async fn wait_for_turn<'s>(
    scheduler: &'s Scheduler,
    connection: &ClientConnection,
    request: &ClientRequest,
) -> Result<Option<RunningWrite<'s>>, Overloaded> {
    let Some(priority) = priority(request, connection.is_resubscribing()) else {
        return Ok(None);
    };
    let arrived_at = Instant::now();
    let turn = scheduler.wait_for_turn(priority).await;
    let turn = turn.and_then(|()| (!only_reads(request)).then(|| scheduler.start_write()).transpose());
    match turn {
        Ok(running_write) => Ok(running_write),
        Err(Overloaded) if !connection.retries_failed_requests() => Ok(None),
        Err(Overloaded) => {
            scheduler.record_shed(priority);
            sleep_until(arrived_at + MIN_REJECTION_TIME).await;
            Err(Overloaded)
        }
    }
}

fn only_reads(request: &ClientRequest) -> bool {
    matches!(
        request,
        ClientRequest::QueryConfig { .. }
            | ClientRequest::ListenToConfigs { .. }
            | ClientRequest::QueryService { .. }
            | ClientRequest::SubscribeService { .. }
            | ClientRequest::ListServices { .. }
            | ClientRequest::FuzzyWatch(_)
    )
}

/// Authenticates a request and checks its role. The handlers check the scopes.
async fn admit(
    channel: &ClientChannel,
    mut origin: ClientOrigin,
    payload: &Payload,
    request: &ClientRequest,
) -> Result<Caller, AccessDenied> {
    let access = &channel.adapter.access;
    let headers = payload.metadata.iter().flat_map(|metadata| &metadata.headers);
    let found = NacosCredentials::from_headers(headers.map(|(name, value)| (name.as_str(), value.as_bytes())));
    // Clients can log in over HTTPS and still use plain gRPC, so a token is accepted wherever such a login is
    // possible. A password gets no such exception.
    origin.is_encrypted |= found.has_token() && channel.adapter.offers_tls;
    let credentials = found.select();
    let caller = match credentials.filter(|credentials| !access.ignores(origin, credentials)) {
        Some(credentials) => {
            access
                .authenticate_again(&channel.last_token, origin, credentials)
                .await?
        }
        None => access.identify(origin, channel.certificate_name.as_deref()),
    };
    if only_reads(request) {
        caller.require(Role::Reader, "read", "gRPC")?;
    } else {
        caller.require(Role::Client, "write", "gRPC")?;
    }
    if let Some(client) = &channel.admitted {
        client.note_login();
    }
    Ok(caller)
}

/// Empty if the request lacks it.
fn header(payload: &Payload, wanted: &str) -> String {
    let mut headers = payload.metadata.iter().flat_map(|metadata| &metadata.headers);
    headers
        .find(|(name, _)| name.eq_ignore_ascii_case(wanted))
        .map(|(_, value)| value.clone())
        .unwrap_or_default()
}
