//! Authenticates each request on an HTTP port and checks its role, before any route sees it.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_access::{AccessControl, AccessDenied, Caller, ClientOrigin, Credentials, ProtocolKind, SITE_KEY_PREFIX};
use orana_api::site_offer::SITE_KEY_PATHS;

use super::request_body::peek_body;
use super::session_cookie::session_cookie;
use super::{MAX_FORM_WITH_CREDENTIALS_BYTES, NacosCredentials, PathAccess};
use crate::ApiError;

/// Whether the method changes nothing.
pub fn is_read(method: &Method) -> bool {
    method == Method::GET || method == Method::HEAD
}

/// The key of a link is valid for these requests only.
fn is_of_site(method: &Method, path: &str) -> bool {
    method == Method::POST && SITE_KEY_PATHS.contains(&path)
}

/// Finds the credentials of a request. If they can only be in a Nacos form, the body is buffered, and `on_buffered`
/// is called with its size in bytes as it grows.
pub(super) async fn find_credentials(
    protocol: ProtocolKind,
    required: PathAccess,
    request: &mut Request,
    on_buffered: impl FnMut(usize),
) -> Result<Option<Credentials>, ApiError> {
    let in_header = authorization(request.headers());
    if protocol != ProtocolKind::Nacos {
        return Ok(in_header);
    }
    let mut found = NacosCredentials::from_head(request);
    // The login route checks its own password. Checking it here as well would count each wrong guess twice.
    if !found.has_token() && (in_header.is_some() || required == PathAccess::Public) {
        return Ok(in_header);
    }
    if !found.is_complete()
        && let Some(form) = peek_body(request.body_mut(), MAX_FORM_WITH_CREDENTIALS_BYTES, on_buffered).await?
    {
        found.add_form(request.headers(), form).await;
    }
    Ok(found.select())
}

fn authorization(headers: &HeaderMap) -> Option<Credentials> {
    let (scheme, value) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let basic = scheme
        .eq_ignore_ascii_case("basic")
        .then(|| String::from_utf8(STANDARD.decode(value.trim()).ok()?).ok())
        .flatten();
    Some(match basic.as_ref().and_then(|text| text.split_once(':')) {
        Some((name, password)) => Credentials::Password(name.to_owned(), password.into()),
        None => Credentials::Bearer(value.trim().into()),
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

/// Identifies the client of a request, and checks that it has the role that the path needs. `certificate` is the
/// name in its certificate.
pub(super) async fn admit(
    access: &Arc<AccessControl>,
    origin: ClientOrigin,
    certificate: Option<&str>,
    required: PathAccess,
    credentials: Option<Credentials>,
    head: &Parts,
) -> Result<Caller, AccessDenied> {
    let Parts {
        method, uri, headers, ..
    } = head;
    let path = uri.path();
    let protocol = origin.protocol;
    let mut caller = None;
    if let Some(credentials) = credentials {
        let authenticated = match credentials {
            Credentials::Bearer(key) if key.expose().starts_with(SITE_KEY_PREFIX) && is_of_site(method, path) => {
                access.authenticate_site(origin, key.expose())
            }
            credentials => access.authenticate(origin, credentials).await,
        };
        match authenticated {
            Ok(known) => caller = Some(known),
            Err(denial) if required != PathAccess::Public => return Err(denial),
            // An old token must not prevent a new login.
            Err(_) => {}
        }
    } else if protocol == ProtocolKind::Http
        && let Some(session_token) = session_cookie(headers, origin.is_encrypted)
        && let Ok(known) = access
            .authenticate(origin, Credentials::Bearer(session_token.into()))
            .await
    {
        if !is_read(method) && !is_from_own_page(headers) {
            let reason = "a change with a session cookie must come from a page of this server; scripts use a token";
            return Err(known.reject(method.as_str(), path, AccessDenied::Forbidden(reason.into())));
        }
        caller = Some(known);
    }
    // Ineffective credentials must not let a client certificate escape the limits of its user.
    let caller = caller.filter(|caller| caller.account().is_some());
    let caller = caller.unwrap_or_else(|| access.identify(origin, certificate));
    match required {
        PathAccess::Role(role) => caller.assume(role, method.as_str(), path),
        PathAccess::Public | PathAccess::CheckedByRoute => Ok(caller),
    }
}
