//! Takes the requests of gRPC clients through their login and their turn, and passes them to their handlers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_access::{AccessDenied, Caller, ClientOrigin, Role};
use orana_catalog::ConfigClient;
use orana_core::registry::CLUSTER_ID_HEADER;
use orana_member::panic_policy::isolate_future;
use orana_transport::admission::AdmittedClient;
use orana_transport::http::NacosCredentials;
use orana_transport::scheduler::{Overloaded, RequestPriority, Turn, TurnRequest};
use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::server_response::{NoFields, encode_failure, encode_success};
use orana_wire::nacos::{ClientRequest, ClientRequestError, Payload, RequestClass, RequestWork};
use serde::Serialize;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::channel::ClientChannel;
use super::client_connection::ClientConnection;
use super::response::Response;
use super::write_order::written_subject;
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

/// A write waits no longer than this for earlier writes and for its turn, which bounds how late it can take effect. It is also
/// how long the Java client waits for a response.
const MAX_WRITE_WAIT: Duration = Duration::from_secs(3);
/// The stream, one request, and one that has timed out. The SDKs wait for each response before they send their next request.
const USUAL_OPEN_REQUESTS: usize = 3;

/// A request with its client.
pub(super) struct RequestContext<'r> {
    pub(super) adapter: &'r Arc<NacosGrpcAdapter>,
    pub(super) connection: &'r Arc<ClientConnection>,
    pub(super) caller: Caller,
    payload: &'r Payload,
    /// The class of the response.
    pub(super) response_kind: &'static str,
}

/// A request of a connected client, before its login.
#[derive(Clone, Copy)]
struct ClientCall<'r> {
    channel: &'r ClientChannel,
    connection: &'r Arc<ClientConnection>,
    origin: ClientOrigin,
    payload: &'r Payload,
    class: &'static RequestClass,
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
    if let Some(removal) = adapter.member.removal() {
        return error_response(SERVER_NOT_READY, &removal);
    }
    let request = match ClientRequest::read(payload) {
        Ok(ClientRequest::ServerCheck) => return check_server(channel).into(),
        Err(unknown @ ClientRequestError::UnknownKind(_)) => return error_response(NO_HANDLER, &unknown.to_string()),
        request => request,
    };
    let Some(connection) = channel.connection.lock().clone() else {
        return error_response(UNREGISTERED, "Connection is unregistered.");
    };
    connection.hear();
    let Some(class) = RequestClass::named(payload.kind()) else {
        return encode_success("HealthCheckResponse", NoFields {}).into();
    };
    let request = match request {
        Ok(request) => request,
        Err(invalid) => return encode_failure(class.response, FAILURE, BAD_REQUEST, &invalid.to_string()).into(),
    };
    let call = ClientCall {
        channel,
        connection: &connection,
        origin,
        payload,
        class,
    };
    match class.work {
        RequestWork::Lookup | RequestWork::Search => call.read(request).await,
        // Boxed, so that the futures of cheap reads stay small.
        RequestWork::Write => Box::pin(call.write(request)).await,
    }
}

fn error_response(code: i64, message: &str) -> Response {
    encode_failure("ErrorResponse", FAILURE, code, message).into()
}

fn check_server(channel: &ClientChannel) -> Payload {
    let fields = ServerCheck {
        connection_id: connection_id(channel.peer),
        support_ability_negotiation: true,
    };
    let mut response = encode_success("ServerCheckResponse", fields);
    if let Some(metadata) = &mut response.metadata {
        let id = channel.adapter.member.cluster_id_for_clients();
        metadata.headers.insert(CLUSTER_ID_HEADER.to_owned(), id);
    }
    response
}

impl<'r> ClientCall<'r> {
    async fn read(&self, request: ClientRequest) -> Response {
        let caller = match self.log_in(Role::Reader, "read").await {
            Ok(caller) => caller,
            Err(denial) => return refuse(self.connection, &request, self.class.response, &denial).into(),
        };
        if let Err(overloaded) = self.wait_for_turn(&request, &caller).await {
            return shed(overloaded);
        }
        let response = isolate_future("a read of a Nacos client", dispatch(&self.context(caller), request)).await;
        response.unwrap_or_else(|panicked| error_response(FAILURE, &panicked.to_string()))
    }

    async fn write(&self, request: ClientRequest) -> Response {
        let start_deadline = Instant::now() + MAX_WRITE_WAIT;
        let is_urgent = priority(&request, false).is_none();
        // The handler rejects a write without a valid subject, so its order does not matter.
        let subject = written_subject(&request).unwrap_or_default();
        let place = self.connection.writes.enter(subject, is_urgent);
        let scheduler = &self.channel.adapter.scheduler;
        // Under overload, a line would otherwise grow until each write starts after its client has given up.
        if !is_urgent && place.is_in_backlog && self.is_expendable() && scheduler.is_busy() {
            scheduler.record_shed();
            return shed(Overloaded);
        }
        let Ok(_first) = timeout_at(start_deadline, place.wait_until_first()).await else {
            return self.refuse_late_write(&request);
        };
        let caller = match self.log_in(Role::Client, "write").await {
            Ok(caller) => caller,
            Err(denial) => return refuse(self.connection, &request, self.class.response, &denial).into(),
        };
        let turn = tokio::select! {
            biased;
            turn = self.wait_for_turn(&request, &caller) => turn,
            () = place.hurried() => Ok(Turn::default()),
            () = sleep_until(start_deadline) => Ok(Turn::default()),
        };
        let _turn = match turn {
            Ok(turn) => turn,
            Err(overloaded) => return shed(overloaded),
        };
        if !is_urgent && self.is_abandoned(start_deadline) {
            return self.refuse_late_write(&request);
        }
        if is_leased(&request) {
            self.connection.note_started_registration();
        }
        let member = &self.channel.adapter.member;
        let needs_quorum = !(is_leased(&request) && member.minorities_may_register());
        let response = dispatch(&self.context(caller), request).await;
        if needs_quorum && member.has_lost_quorum() {
            self.connection.tracked.note_rejected_write();
        }
        response
    }

    /// Authenticates the request and checks its role. The handlers check the scopes.
    async fn log_in(&self, role: Role, action: &str) -> Result<Caller, AccessDenied> {
        let ClientCall {
            channel, mut origin, ..
        } = *self;
        let access = &channel.adapter.access;
        let headers = self.payload.metadata.iter().flat_map(|metadata| &metadata.headers);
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
        caller.require(role, action, "gRPC")?;
        if let Some(client) = &channel.admitted {
            client.note_login();
        }
        if caller.account().is_some() {
            *self.connection.caller.lock() = Some(caller.clone());
        }
        Ok(caller)
    }

    /// Waits until a request may start. Fails only for a client that retries. It needs the caller, so strangers take no
    /// place in a queue.
    async fn wait_for_turn(&self, request: &ClientRequest, caller: &Caller) -> Result<Turn, Overloaded> {
        let connection = self.connection;
        let is_resubscribing = connection.is_resubscribing();
        let Some(priority) = priority(request, is_resubscribing) else {
            return Ok(Turn::default());
        };
        // Only the result of the first registration shows whether the client has reconnected.
        let is_first_registration = is_leased(request) && !connection.has_started_registration();
        let scheduler = &self.channel.adapter.scheduler;
        let turn = scheduler.wait_for_turn(TurnRequest {
            is_recovery: is_resubscribing || is_first_registration,
            is_expendable: self.is_expendable(),
            ..TurnRequest::new(priority, caller)
        });
        match turn.await {
            Err(Overloaded) if !connection.retries_failed_requests() => Ok(Turn::default()),
            turn => turn.inspect_err(|_| scheduler.record_shed()),
        }
    }

    /// Whether the client has stopped waiting for a write that has not started. It may have sent a later one on another
    /// connection, which this one must not overwrite.
    fn is_abandoned(&self, start_deadline: Instant) -> bool {
        let has_timed_out = self.connection.retries_failed_requests() && Instant::now() >= start_deadline;
        has_timed_out || self.channel.connection.lock().is_none()
    }

    fn refuse_late_write(&self, request: &ClientRequest) -> Response {
        if is_leased(request) && !self.connection.retries_failed_requests() {
            self.connection.note_lost_request();
        }
        error_response(
            FAILURE,
            "the write has waited too long and was not started; send it again",
        )
    }

    /// See [`TurnRequest::is_expendable`].
    fn is_expendable(&self) -> bool {
        let is_flooding = |client: &Arc<AdmittedClient>| client.open_requests() > USUAL_OPEN_REQUESTS;
        self.channel.admitted.as_ref().is_some_and(is_flooding) && self.connection.retries_failed_requests()
    }

    fn context(&self, caller: Caller) -> RequestContext<'r> {
        RequestContext {
            adapter: &self.channel.adapter,
            connection: self.connection,
            caller,
            payload: self.payload,
            response_kind: self.class.response,
        }
    }
}

impl RequestContext<'_> {
    /// The client, as far as it decides which release of a configuration it gets.
    pub(super) fn config_client(&self) -> ConfigClient {
        self.connection.config_client(header(self.payload, "Vipserver-Tag"))
    }
}

/// The Java client repeats a request only after a response of this class (`RpcClient.request`).
fn shed(overloaded: Overloaded) -> Response {
    error_response(OVER_LIMIT, &overloaded.to_string())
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

/// Whether the request changes instances that live as long as their connection.
fn is_leased(request: &ClientRequest) -> bool {
    matches!(
        request,
        ClientRequest::ChangeInstances {
            is_persistent: false,
            ..
        }
    )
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
        ClientRequest::ChangeInstances { .. }
        | ClientRequest::PublishConfig(_)
        | ClientRequest::RemoveConfig { .. } => Some(RequestPriority::Write),
        ClientRequest::QueryConfig { .. } => Some(RequestPriority::Startup),
        ClientRequest::SubscribeService { .. } if is_resubscribing => Some(RequestPriority::Resubscription),
        _ => Some(RequestPriority::Normal),
    }
}

/// Empty if the request lacks it.
fn header(payload: &Payload, wanted: &str) -> String {
    let mut headers = payload.metadata.iter().flat_map(|metadata| &metadata.headers);
    headers
        .find(|(name, _)| name.eq_ignore_ascii_case(wanted))
        .map(|(_, value)| value.clone())
        .unwrap_or_default()
}
