//! The state of the server as clients, scripts and consoles ask for it; logins; and the health of instances
//! that an operator decides.

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::{Caller, Credentials, Role, SessionTicket};
use orana_node::unix_ms;
use serde_json::{Value, json};

use super::answer::{Answer, Answered, NamingRequest};
use crate::frontend::nacos::naming::{DEFAULT_CLUSTER, NamingError};

/// The version of Nacos whose behaviour clients can expect.
const NACOS_VERSION: &str = "2.5.1";
/// Lifetime of a token in seconds. Clients log in again before it ends.
const TOKEN_TTL: u32 = 18_000;
/// The server accepts every user, so the token has no secret.
const TOKEN: &str = "AUTH_DISABLED";

/// `GET /v1/ns/operator/metrics`: older clients read `status` before they register.
pub(super) async fn metrics(request: NamingRequest) -> Answered {
    let status = if request.server.member.has_majority() {
        "UP"
    } else {
        "READ_ONLY"
    };
    if request.parameters.flag(&["onlyStatus"]).unwrap_or(true) {
        return Ok(Answer::Json(json!({"status": status})));
    }
    let services = request.naming().all_services("", None).await;
    let count = |service| request.naming().with_instances(service, |instances, _| instances.len());
    let instances: usize = services.iter().map(count).sum();
    Ok(Answer::Json(json!({
        "status": status,
        "serviceCount": services.len(),
        "instanceCount": instances,
    })))
}

/// `GET /v1/ns/health/server`
pub(super) async fn naming_health(request: NamingRequest) -> Answered {
    let count = request.naming().all_services("", None).await.len();
    let message = format!("Hello! I am Nacos-Naming and healthy! total services: {count}, local port:0");
    Ok(Answer::Json(json!({"msg": message})))
}

/// `GET /v1/ns/health/checkers`
pub(super) async fn checkers(_request: NamingRequest) -> Answered {
    Ok(Answer::Json(json!({
        "TCP": {"type": "TCP"},
        "HTTP": {"type": "HTTP", "path": "", "headers": "", "expectedResponseCode": 200},
        "NONE": {"type": "NONE"},
    })))
}

/// `PUT /v1/ns/health/instance`: only for persistent instances that the server does not check.
pub(super) async fn set_health(request: NamingRequest) -> Answered {
    let (service, parameters) = (request.service()?, &request.parameters);
    let ip = parameters.required("ip")?;
    let port = parameters
        .number("port")?
        .ok_or(NamingError::MissingParameter("port"))?;
    let cluster = match parameters.text("clusterName") {
        "" => DEFAULT_CLUSTER,
        cluster => cluster,
    };
    let healthy = parameters
        .flag(&["healthy", "valid"])
        .ok_or(NamingError::MissingParameter("healthy"))?;
    let settings = request.naming().settings(&service);
    let checker = settings
        .clusters
        .get(cluster)
        .and_then(|cluster| cluster.health_checker.get("type"));
    if checker != Some(&Value::from("NONE")) {
        let reason = format!("health check is still working, service: {service}");
        return Err(NamingError::InvalidParameter(reason));
    }
    request
        .naming()
        .set_persistent_health(&service, ip, port, healthy)
        .await?;
    Ok(Answer::Done)
}

/// `GET /v1/console/server/state`
pub(super) async fn server_state(request: NamingRequest) -> Answered {
    let mode = if request.server.member.has_other_members() {
        "cluster"
    } else {
        "standalone"
    };
    Ok(Answer::Json(json!({
        "version": NACOS_VERSION,
        "standalone_mode": mode,
        "function_mode": null,
        "auth_enabled": "false",
        "login_page_enabled": "false",
        "startup_mode": mode,
    })))
}

/// The probes of containers.
pub(super) async fn probe(_request: NamingRequest) -> &'static str {
    "OK"
}

/// Logs a user in. If Nacos clients may be anonymous, an unknown user gets a token without effect.
pub(super) async fn login(request: NamingRequest) -> Response {
    let Some(origin) = Caller::current().map(|caller| caller.origin()) else {
        return StatusCode::FORBIDDEN.into_response();
    };
    let [name, password] = ["username", "password"].map(|name| request.parameters.find(&[name]).unwrap_or_default());
    let caller = match request
        .server
        .access
        .authenticate(origin, Credentials::Password(name.into(), password.into()))
        .await
    {
        Ok(caller) => caller,
        Err(denial) => return (StatusCode::FORBIDDEN, denial.to_string()).into_response(),
    };
    let token = caller.account().map_or(TOKEN.to_owned(), |account| {
        SessionTicket::new(account, unix_ms()).sign(account, unix_ms())
    });
    let is_admin = caller.account().is_none_or(|account| account.role == Role::Admin);
    let body = json!({"accessToken": token, "tokenTtl": TOKEN_TTL, "globalAdmin": is_admin, "username": name});
    ([(header::AUTHORIZATION, format!("Bearer {token}"))], axum::Json(body)).into_response()
}

/// A path below `/v1/ns` that does not exist.
pub(super) async fn unknown_path(method: axum::http::Method, uri: axum::http::Uri) -> Response {
    let text = format!("no such api:{method}:{}", uri.path());
    (StatusCode::NOT_IMPLEMENTED, text).into_response()
}
