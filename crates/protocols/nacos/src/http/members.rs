//! Lists the members by their Nacos addresses: the address server for clients, and the node lists for tools.

use axum::http::header;
use axum::response::{IntoResponse, Response};
use orana_state::Address;
use orana_transport::member_addresses::{self, AdvertisedPort, http_address};
use serde_json::{Value, json};

use super::operator::NACOS_VERSION;
use super::response::{HandlerResult, NamingRequest, Reply, plain};
use crate::naming::NamingError;

/// The values of Nacos' `NodeState`. Our members are only ever `UP` or `DOWN`.
const NODE_STATES: [&str; 5] = ["STARTING", "UP", "SUSPICIOUS", "DOWN", "ISOLATION"];

struct NacosMember {
    /// `HOST:PORT`
    address: String,
    state: &'static str,
}

impl NacosMember {
    /// This member, at the address that the client has used. That also works through a container's port mapping.
    fn responding_to(request: &NamingRequest) -> Result<NacosMember, NamingError> {
        match request.parameters.header(header::HOST) {
            "" => Err(NamingError::InvalidParameter(
                "this request needs a `Host` header".to_owned(),
            )),
            host => Ok(NacosMember {
                address: host.to_owned(),
                state: "UP",
            }),
        }
    }

    fn to_json(&self) -> Value {
        let Address { host, port, .. } = Address::parse(&self.address);
        json!({
            "ip": host,
            "port": port,
            "address": self.address,
            "state": self.state,
            "extendInfo": {"version": NACOS_VERSION},
        })
    }
}

/// `GET /serverlist`: one `HOST:PORT` per line.
///
/// Unreachable members stay listed. Clients fail over by themselves, and an isolated member must not take the other
/// addresses away from them.
pub(super) async fn server_list(request: NamingRequest) -> Response {
    let mut addresses = member_addresses::addresses(request.catalog().member(), AdvertisedPort::Nacos);
    if addresses.is_empty() {
        match NacosMember::responding_to(&request) {
            Ok(member) => addresses.push(member.address),
            Err(error) => return plain(Err(error)),
        }
    }
    (addresses.join("\n") + "\n").into_response()
}

/// `GET /v1/core/cluster/self`
pub(super) async fn own_v1(request: NamingRequest) -> HandlerResult {
    Ok(envelope_v1(NacosMember::responding_to(&request)?.to_json()))
}

/// `GET /v2/core/cluster/node/self`, and the same in version 3.
pub(super) async fn own(request: NamingRequest) -> HandlerResult {
    Ok(Reply::Json(NacosMember::responding_to(&request)?.to_json()))
}

/// `GET /v1/core/cluster/nodes`
pub(super) async fn list_v1(request: NamingRequest) -> HandlerResult {
    let members = find_members(&request, request.parameters.text("keyword")).await?;
    Ok(envelope_v1(members.iter().map(NacosMember::to_json).collect()))
}

/// `GET /v2/core/cluster/node/list`, and the same in version 3.
pub(super) async fn list(request: NamingRequest) -> HandlerResult {
    let state = request.parameters.text("state").to_ascii_uppercase();
    if !state.is_empty() && !NODE_STATES.contains(&state.as_str()) {
        let reason = format!("it must be one of {}.", NODE_STATES.join(", "));
        return Err(NamingError::illegal("state", &reason));
    }
    let mut members = find_members(&request, request.parameters.text("address")).await?;
    members.retain(|member| state.is_empty() || member.state == state);
    Ok(Reply::Json(members.iter().map(NacosMember::to_json).collect()))
}

/// The members whose address starts with `prefix`. If none advertises an address, only this member is known.
async fn find_members(request: &NamingRequest, prefix: &str) -> Result<Vec<NacosMember>, NamingError> {
    let local = request.catalog().member();
    let mut members = Vec::new();
    for summary in local.cluster_report().await.members {
        let state = if summary.load.is_some() { "UP" } else { "DOWN" };
        let address = local.read(|replicated| http_address(replicated, summary.member, AdvertisedPort::Nacos));
        members.extend(address.map(|address| NacosMember { address, state }));
    }
    if members.is_empty() {
        members.push(NacosMember::responding_to(request)?);
    }
    members.retain(|member| member.address.starts_with(prefix));
    Ok(members)
}

fn envelope_v1(data: Value) -> Reply {
    Reply::Json(json!({"code": 200, "message": null, "data": data}))
}
