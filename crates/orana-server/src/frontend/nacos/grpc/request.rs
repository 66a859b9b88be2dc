//! Answers the requests of gRPC clients.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_wire::nacos::server_response::{NoFields, encode_failure, encode_success};
use orana_wire::nacos::{ClientRequest, ClientRequestError, Payload};
use serde::Serialize;

use super::client_connection::ClientConnection;
use super::{NacosGrpcFrontend, config_request, naming_request};
use crate::frontend::nacos::config::ConfigClient;

/// Codes in responses of the type `ErrorResponse`. Clients connect again after the first two.
const SERVER_NOT_READY: i64 = 300;
const UNREGISTERED: i64 = 301;
const NO_HANDLER: i64 = 302;
const BAD_REQUEST: i64 = 400;

/// The result code of most failures.
pub(super) const FAILURE: i64 = 500;
/// More subscriptions than one connection may have.
pub(super) const OVER_LIMIT: i64 = 503;

/// A request with its client.
pub(super) struct RequestContext<'r> {
    pub(super) frontend: &'r Arc<NacosGrpcFrontend>,
    pub(super) connection: &'r Arc<ClientConnection>,
    /// For releases of configurations.
    pub(super) client: ConfigClient,
}

/// The first answer of the server.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ServerCheck {
    connection_id: String,
    support_ability_negotiation: bool,
}

/// Answers a request of the client at `peer`.
pub(super) async fn answer(frontend: &Arc<NacosGrpcFrontend>, peer: SocketAddr, payload: &Payload) -> Payload {
    let error = |code, message: &str| {
        let result = if code == BAD_REQUEST { BAD_REQUEST } else { FAILURE };
        encode_failure("ErrorResponse", result, code, message)
    };
    if let Some(removal) = frontend.member.removal() {
        return error(SERVER_NOT_READY, &removal);
    }
    let request = match ClientRequest::read(payload) {
        Ok(ClientRequest::ServerCheck) => {
            let fields = ServerCheck {
                connection_id: format!("{}_{}", peer.ip().to_canonical(), peer.port()),
                support_ability_negotiation: true,
            };
            return encode_success("ServerCheckResponse", fields);
        }
        Err(unknown @ ClientRequestError::UnknownKind(_)) => return error(NO_HANDLER, &unknown.to_string()),
        request => request,
    };
    let Some(connection) = frontend.connections.get(peer) else {
        return error(UNREGISTERED, "Connection is unregistered.");
    };
    connection.hear();
    let context = RequestContext {
        frontend,
        connection: &connection,
        client: ConfigClient {
            address: connection.address.clone(),
            tag: client_tag(payload),
        },
    };
    match request {
        Ok(ClientRequest::HealthCheck) => encode_success("HealthCheckResponse", NoFields {}),
        Ok(request) => match config_request::answer(&context, request).await {
            Ok(answer) => answer,
            Err(request) => naming_request::answer(&context, *request).await,
        },
        Err(invalid) => error(BAD_REQUEST, &invalid.to_string()),
    }
}

/// The tag from the settings of the client, which selects a release.
fn client_tag(payload: &Payload) -> String {
    let headers = payload.metadata.iter().flat_map(|metadata| &metadata.headers);
    let mut tags = headers.filter(|(name, _)| name.eq_ignore_ascii_case("Vipserver-Tag"));
    tags.next().map(|(_, tag)| tag.clone()).unwrap_or_default()
}
