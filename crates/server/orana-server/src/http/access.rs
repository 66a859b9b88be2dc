//! Authenticates each request on an HTTP port and checks its role, before any route sees it. A path that this
//! file does not know needs a role, so a new route is closed by default. The handlers check the patterns,
//! because only they know the service.

use std::sync::Arc;

use axum::http::{HeaderMap, Method, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_access::{AccessControl, AccessDenied, Caller, ClientOrigin, Credentials, Frontend, Role};
use orana_operations::{AdminApi, ApiError, session_cookie};

use crate::frontend::nacos;

/// A `POST` that only waits for changes.
const NACOS_LONG_POLL: &str = "/nacos/v1/cs/configs/listener";

pub(crate) fn current_caller() -> Result<Caller, AccessDenied> {
    Caller::current().ok_or(AccessDenied::Anonymous(Role::Viewer))
}

pub(super) fn frontend_of(path: &str) -> Frontend {
    match path {
        _ if path.starts_with("/nacos/") => Frontend::Nacos,
        _ if path.starts_with("/eureka/") => Frontend::Eureka,
        _ => Frontend::Http,
    }
}

fn is_read(method: &Method) -> bool {
    method == Method::GET || method == Method::HEAD
}

/// Whether a request changes no data.
pub(super) fn only_reads(method: &Method, path: &str) -> bool {
    is_read(method) || path == NACOS_LONG_POLL
}

/// The role that a request needs, and whether it concerns all services.
fn requirement(frontend: Frontend, method: &Method, path: &str) -> Option<(Role, bool)> {
    let by_method = if is_read(method) { Role::Viewer } else { Role::Client };
    Some(
        match (
            frontend,
            path.strip_prefix("/v1/").and_then(|rest| rest.split('/').next()),
        ) {
            (Frontend::Nacos, _) if nacos::is_public(path) => return None,
            (Frontend::Nacos, _) if path == NACOS_LONG_POLL => (Role::Viewer, false),
            (Frontend::Nacos, _) if !is_read(method) && path.contains("/console/") => (Role::Operator, true),
            (Frontend::Nacos | Frontend::Eureka, _) | (_, Some("instances" | "leases" | "documents")) => {
                (by_method, false)
            }
            (_, Some("imports")) => (Role::Operator, true),
            // These check further rights themselves.
            (_, Some(_)) if AdminApi::is_public(method.as_str(), path) => return None,
            (_, None) if path.starts_with("/health/") || orana_console::is_public(path) => return None,
            _ => (Role::Viewer, false),
        },
    )
}

fn credentials(frontend: Frontend, uri: &Uri, headers: &HeaderMap) -> Option<Credentials> {
    if frontend == Frontend::Nacos {
        let in_query = || {
            uri.query()
                .filter(|query| query.contains("accessToken="))?
                .split('&')
                .find_map(|pair| pair.strip_prefix("accessToken="))
        };
        let in_header = headers
            .get(const { header::HeaderName::from_static("accesstoken") })
            .and_then(|value| value.to_str().ok());
        if let Some(token) = in_header.or_else(in_query).filter(|token| !token.is_empty()) {
            return Some(Credentials::Bearer(token.to_owned()));
        }
    }
    let (scheme, value) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let basic = scheme
        .eq_ignore_ascii_case("basic")
        .then(|| String::from_utf8(STANDARD.decode(value.trim()).ok()?).ok())
        .flatten();
    Some(match basic.as_ref().and_then(|text| text.split_once(':')) {
        Some((name, password)) => Credentials::Password(name.to_owned(), password.to_owned()),
        None => Credentials::Bearer(value.trim().to_owned()),
    })
}

/// The guard has compared `Origin` with the host.
fn is_from_own_page(headers: &HeaderMap) -> bool {
    headers
        .get("sec-fetch-site")
        .map_or(headers.contains_key(header::ORIGIN), |site| {
            site == "same-origin" || site == "none"
        })
}

/// Identifies the client of a request, and checks that it has the role that the path needs.
pub(super) async fn admit(
    access: &Arc<AccessControl>,
    connection: ClientOrigin,
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<Caller, AccessDenied> {
    let path = uri.path();
    let frontend = frontend_of(path);
    let origin = ClientOrigin { frontend, ..connection };
    let required = requirement(frontend, method, path);
    let mut caller = None;
    if let Some(credentials) = credentials(frontend, uri, headers) {
        match access.authenticate(origin, credentials).await {
            Ok(known) => caller = Some(known),
            Err(denial) if required.is_some() => return Err(denial),
            // An old token must not prevent a new login.
            Err(_) => {}
        }
    } else if frontend == Frontend::Http
        && let Some(ticket) = session_cookie(headers, origin.is_encrypted)
        && let Ok(known) = access
            .authenticate(origin, Credentials::Bearer(ticket.to_owned()))
            .await
    {
        if !is_read(method) && !is_from_own_page(headers) {
            let reason = "a change with a session cookie must come from a page of this server; scripts use a token";
            return Err(known.refuse(method.as_str(), path, AccessDenied::Forbidden(reason.into())));
        }
        caller = Some(known);
    }
    let caller = caller.unwrap_or_else(|| access.anonymous(origin));
    if let Some((role, concerns_all)) = required {
        caller.require(role, method.as_str(), path)?;
        if concerns_all {
            caller.check_path("*", "/")?;
        }
    }
    Ok(caller)
}

/// The refusal in the form that the client understands.
pub(super) fn refusal(denial: AccessDenied, uri: &Uri) -> Response {
    match (frontend_of(uri.path()), denial) {
        // After this status, Nacos clients log in again.
        (Frontend::Nacos, denial) => (StatusCode::FORBIDDEN, denial.to_string()).into_response(),
        (_, AccessDenied::Anonymous(_)) if orana_console::is_page(uri.path()) => orana_console::ask_for_login(uri),
        (_, denial) => ApiError::from(denial).with("instance", uri.path()).into_response(),
    }
}
