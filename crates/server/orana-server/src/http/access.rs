//! Authenticates each request on an HTTP port and checks its role, before any route sees it.

use std::sync::Arc;

use axum::http::{HeaderMap, Method, Uri, header};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use orana_access::{AccessControl, AccessDenied, Caller, ClientOrigin, Credentials, Frontend, SITE_KEY_PREFIX};
use orana_api::site_offer::SITE_KEY_PATHS;

use super::PathAccess;
use super::session_cookie::session_cookie;

pub(crate) fn is_read(method: &Method) -> bool {
    method == Method::GET || method == Method::HEAD
}

/// The key of a link is valid for these requests only.
fn is_of_site(method: &Method, path: &str) -> bool {
    method == Method::POST && SITE_KEY_PATHS.contains(&path)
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

/// Identifies the client of a request, and checks that it has the role that the path needs. `certificate` is the
/// name in its certificate.
pub(super) async fn admit(
    access: &Arc<AccessControl>,
    origin: ClientOrigin,
    certificate: Option<&str>,
    required: PathAccess,
    method: &Method,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<Caller, AccessDenied> {
    let path = uri.path();
    let frontend = origin.frontend;
    let mut caller = None;
    if let Some(credentials) = credentials(frontend, uri, headers) {
        let authenticated = match credentials {
            Credentials::Bearer(key) if key.starts_with(SITE_KEY_PREFIX) && is_of_site(method, path) => {
                access.authenticate_site(origin, &key)
            }
            credentials => access.authenticate(origin, credentials).await,
        };
        match authenticated {
            Ok(known) => caller = Some(known),
            Err(denial) if required != PathAccess::Public => return Err(denial),
            // An old token must not prevent a new login.
            Err(_) => {}
        }
    } else if frontend == Frontend::Http
        && let Some(ticket) = session_cookie(headers, origin.is_encrypted)
        && let Ok(known) = access.authenticate(origin, Credentials::Bearer(ticket)).await
    {
        if !is_read(method) && !is_from_own_page(headers) {
            let reason = "a change with a session cookie must come from a page of this server; scripts use a token";
            return Err(known.refuse(method.as_str(), path, AccessDenied::Forbidden(reason.into())));
        }
        caller = Some(known);
    }
    // Credentials without effect must not free a certificate from the limits of its user.
    let caller = caller.filter(|caller| caller.account().is_some());
    let caller = caller.unwrap_or_else(|| access.identify(origin, certificate));
    if let PathAccess::Role(role) = required {
        caller.require(role, method.as_str(), path)?;
    }
    Ok(caller)
}
