//! `/v1/cluster`: lists the members of the cluster and changes them. A refused change has status 409 and the
//! reason.

use std::net::IpAddr;
use std::time::Duration;

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Json, Router, middleware, routing};
use orana_member::membership::{ChangeRequest, MemberRole};
use orana_member::peer::MemberId;
use orana_member::{ClusterReport, MemberSummary};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::app::RunningServer;
use crate::http::{ApiError, HttpState, RequestGuard};

/// Maximum time for which `add` waits until a learner has received the data.
const VOTE_TIMEOUT: Duration = Duration::from_secs(20);
const VOTE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The body of a change. `replacement` belongs to `replace` only.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChangeBody {
    member: String,
    replacement: Option<String>,
}

/// The body of `add`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AdditionBody {
    /// The address under which the others reach the new member.
    address: String,
}

/// The routes below `/v1/cluster`.
pub(super) fn routes(guard: RequestGuard) -> Router<HttpState> {
    Router::new()
        .route("/v1/cluster/add", routing::post(add))
        .route("/v1/cluster/{change}", routing::post(change))
        .route_layer(middleware::from_fn_with_state(guard, RequestGuard::filter_changes))
        .route("/v1/cluster", routing::get(list))
}

/// The document. Ids are hexadecimal text. New versions add fields but never remove or rename them.
async fn list(server: RunningServer) -> Json<Value> {
    let report = server.member.cluster_report().await;
    let members = report.members.iter().map(|member| {
        json!({
            "id": member.member.to_string(),
            "role": member.role,
            "address": member.addresses.peer,
            // `null` if its operator has declared none.
            "client_address": member.addresses.client,
            // `null` if the leader did not answer.
            "reachable": member.is_reachable,
            "lag": member.lag,
            "version": member.version,
            // `null` if the member did not answer.
            "connections": member.load.map(|load| load.connections),
            "disk": member.load.map(|load| json!({
                "free": load.free_bytes,
                "writes_refused": load.refuses_writes,
                "failed": load.has_disk_failed,
            })),
        })
    });
    Json(json!({
        // `null` for a server that was never a member of a cluster.
        "cluster": report.cluster.map(|cluster| cluster.to_string()),
        "member": report.member.to_string(),
        "leader": report.leader.map(|leader| leader.to_string()),
        "members": members.collect::<Vec<_>>(),
        // The reason, if this member was removed from the cluster. The other fields are then out of date.
        "removal": report.removal,
    }))
}

/// Gives the member at an address its vote. A server joins by itself, so if none runs there, the answer is
/// 202 with the command line that starts it.
async fn add(server: RunningServer, Json(AdditionBody { address }): Json<AdditionBody>) -> Response {
    let Some(parts) = split_address(&address) else {
        let problem = "expected HOST:PORT, for example `orana-4.example.com:7711`";
        return ApiError::field("address", problem).into_response();
    };
    let report = server.member.cluster_report().await;
    let at_address = report.members.iter().filter(|one| one.addresses.peer == address);
    // A member with a wiped disk shares the address with its lost predecessor for a moment.
    let added = match at_address.max_by_key(|one| one.role == MemberRole::Learner) {
        Some(one) if one.role == MemberRole::Learner => wait_for_vote(&server, one.member).await,
        Some(one) if one.is_reachable == Some(false) => Err(format!(
            "member {} at {address} is not reachable; start it, or remove it before you add another one",
            one.member
        )),
        Some(_) => Ok(()),
        None => match joining_command(&report, &address, parts) {
            Some(command) => return (StatusCode::ACCEPTED, Json(json!({"command": command}))).into_response(),
            None => Err("this server has no address for other members; restart it with `--peer` and `--peers`".into()),
        },
    };
    match added {
        Ok(()) => list(server).await.into_response(),
        Err(reason) => (StatusCode::CONFLICT, format!("{reason}\n")).into_response(),
    }
}

/// The leader promotes each learner that has the data, and knows whether it replaces a lost member.
async fn wait_for_vote(server: &RunningServer, learner: MemberId) -> Result<(), String> {
    let votes = |one: &MemberSummary| one.member == learner && one.role != MemberRole::Learner;
    let waiting = async {
        while !server.member.cluster_report().await.members.iter().any(votes) {
            tokio::time::sleep(VOTE_CHECK_INTERVAL).await;
        }
    };
    tokio::time::timeout(VOTE_TIMEOUT, waiting).await.map_err(|_| {
        format!(
            "member {learner} has no vote after {VOTE_TIMEOUT:?}; `orana cluster` shows whether it receives the log"
        )
    })
}

/// Host and port. The host becomes a part of a command line, so it has no special characters.
fn split_address(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
    (!host.is_empty() && host.bytes().all(is_plain)).then_some((host, port.parse().ok()?))
}

/// The command line of a new member. `None` if no present member has an address.
fn joining_command(report: &ClusterReport, address: &str, (host, port): (&str, u16)) -> Option<String> {
    let members = report.members.iter();
    let known = members.filter(|one| !one.addresses.peer.is_empty() && one.is_reachable != Some(false));
    let known = &known.max_by_key(|one| report.leader == Some(one.member))?.addresses;
    let listening = match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) if ip.is_loopback() => format!("--peer {address}"),
        _ if host == "localhost" => format!("--peer 127.0.0.1:{port}"),
        Ok(IpAddr::V6(_)) => format!("--peer [::]:{port} --certificates DIRECTORY"),
        _ => format!("--peer 0.0.0.0:{port} --certificates DIRECTORY"),
    };
    // Clients no longer learn the members if one of them has no address for clients.
    let client_port = known.client.as_ref().and_then(|client| client.rsplit_once(':'));
    let for_clients = client_port.map_or_else(String::new, |(_, port)| format!(" --client-address {host}:{port}"));
    Some(format!(
        "orana server {listening} --peer-address {address}{for_clients} --join {}",
        known.peer
    ))
}

/// Makes a change and answers with the members after it.
async fn change(server: RunningServer, Path(name): Path<String>, Json(body): Json<ChangeBody>) -> Response {
    let change = match parse_change(&name, &body) {
        Ok(Some(change)) => change,
        Ok(None) => return StatusCode::NOT_FOUND.into_response(),
        Err(problem) => return (StatusCode::BAD_REQUEST, format!("{problem}\n")).into_response(),
    };
    match server.member.change_members(change).await {
        Ok(()) => list(server).await.into_response(),
        Err(reason) => (StatusCode::CONFLICT, format!("{reason}\n")).into_response(),
    }
}

/// Returns `None` if there is no change with this name.
fn parse_change(name: &str, body: &ChangeBody) -> Result<Option<ChangeRequest>, String> {
    let id = |text: &str| {
        let digits = Some(text).filter(|text| text.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let id = digits.and_then(|text| u64::from_str_radix(text, 16).ok());
        id.map(MemberId)
            .ok_or(format!("`{}` is no id of a member", text.escape_debug()))
    };
    let member = id(&body.member)?;
    let replacement = body.replacement.as_deref().map(id).transpose()?;
    Ok(Some(match (name, replacement) {
        ("replace", Some(replacement)) => ChangeRequest::Replace(member, replacement),
        ("replace", None) => return Err("`replacement` is missing".to_owned()),
        ("remove", None) => ChangeRequest::Remove(member),
        ("transfer", None) => ChangeRequest::Transfer(member),
        ("promote", None) => ChangeRequest::Promote(member),
        ("remove" | "transfer" | "promote", Some(_)) => return Err("`replacement` belongs to `replace`".to_owned()),
        _ => return Ok(None),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(name: &str, body: &str) -> Result<Option<ChangeRequest>, String> {
        parse_change(name, &serde_json::from_str(body).expect("a body"))
    }

    #[test]
    fn the_command_line_of_a_new_member_fits_its_address() {
        let member = |id, peer: &str| MemberSummary {
            member: MemberId(id),
            role: MemberRole::Follower,
            addresses: orana_member::membership::MemberAddresses {
                peer: peer.to_owned(),
                client: None,
            },
            is_reachable: Some(true),
            lag: None,
            version: None,
            load: None,
        };
        let mut report = ClusterReport {
            cluster: None,
            member: MemberId(1),
            leader: Some(MemberId(2)),
            members: vec![member(1, ""), member(2, "b:7711"), member(3, "c:7711")],
            removal: None,
        };
        let command = |report: &ClusterReport, address| joining_command(report, address, split_address(address)?);
        for (address, options) in [
            ("d:7711", "--peer 0.0.0.0:7711 --certificates DIRECTORY"),
            ("[fd00::4]:9", "--peer [::]:9 --certificates DIRECTORY"),
            ("127.0.0.1:9", "--peer 127.0.0.1:9"),
            ("localhost:9", "--peer 127.0.0.1:9"),
        ] {
            let expected = format!("orana server {options} --peer-address {address} --join b:7711");
            assert_eq!(command(&report, address), Some(expected));
        }
        report.members[1].addresses.client = Some("clients-b:2182".to_owned());
        let line = command(&report, "d:7711").unwrap();
        assert!(line.ends_with(" --client-address d:2182 --join b:7711"), "{line}");
        for address in ["d", "d:", ":7711", "d; rm:1"] {
            assert_eq!(command(&report, address), None, "{address}");
        }
    }

    #[test]
    fn members_are_named_by_hexadecimal_ids() {
        let (one, two) = (MemberId(0xa1), MemberId(u64::MAX));
        assert_eq!(
            parse("remove", r#"{"member":"a1"}"#),
            Ok(Some(ChangeRequest::Remove(one)))
        );
        assert_eq!(
            parse("replace", r#"{"member":"A1","replacement":"ffffffffffffffff"}"#),
            Ok(Some(ChangeRequest::Replace(one, two)))
        );
        assert_eq!(parse("rename", r#"{"member":"a1"}"#), Ok(None));
        for id in ["", "+1", "0x1", "g", "10000000000000000"] {
            assert!(parse("remove", &format!(r#"{{"member":"{id}"}}"#)).is_err(), "{id}");
        }
        for (name, body) in [
            ("replace", r#"{"member":"1"}"#),
            ("remove", r#"{"member":"1","replacement":"2"}"#),
        ] {
            assert!(parse(name, body).is_err(), "{name}");
        }
    }
}
