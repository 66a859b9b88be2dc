//! `/v1/cluster`: lists the members of the cluster and changes them. A refused change has status 409 and the
//! reason.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Json, Router, middleware, routing};
use orana_node::membership::ChangeRequest;
use orana_node::peer::MemberId;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{AdminState, RequestGuard};
use crate::app::RunningServer;

/// The body of a change. `replacement` belongs to `replace` only.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ChangeBody {
    member: String,
    replacement: Option<String>,
}

/// The routes below `/v1/cluster`.
pub(super) fn routes(guard: RequestGuard) -> Router<AdminState> {
    Router::new()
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
    if name == "add" {
        return Err("a member adds itself; start it with an empty data directory, `--peer` and `--join`".to_owned());
    }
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
            ("add", r#"{"member":"1"}"#),
            ("replace", r#"{"member":"1"}"#),
            ("remove", r#"{"member":"1","replacement":"2"}"#),
        ] {
            assert!(parse(name, body).is_err(), "{name}");
        }
    }
}
