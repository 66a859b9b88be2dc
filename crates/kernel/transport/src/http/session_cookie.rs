//! The cookie with a session token in the console.

use axum::http::{HeaderMap, header};
use axum_extra::extract::CookieJar;
use axum_extra::extract::cookie::{Cookie, SameSite};
use orana_api::accounts::session_cookie_name;

const LIFETIME: time::Duration = time::Duration::hours(12);

/// The session token in the cookie of a request.
pub(crate) fn session_cookie(headers: &HeaderMap, is_encrypted: bool) -> Option<String> {
    let cookies = CookieJar::from_headers(headers);
    Some(cookies.get(session_cookie_name(is_encrypted))?.value().to_owned())
}

/// The session token in the header `Authorization`, or else in the cookie.
pub(crate) fn session_token(headers: &HeaderMap, is_encrypted: bool) -> Option<String> {
    let authorization = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let bearer = authorization.and_then(|value| value.strip_prefix("Bearer "));
    bearer
        .map(str::to_owned)
        .or_else(|| session_cookie(headers, is_encrypted))
}

/// The part of a response that sets the cookie. An empty session token removes it.
pub(crate) fn set_session_cookie(session_token: String, is_encrypted: bool) -> CookieJar {
    let lifetime = if session_token.is_empty() {
        time::Duration::ZERO
    } else {
        LIFETIME
    };
    let cookie = Cookie::build((session_cookie_name(is_encrypted), session_token))
        .path("/")
        .max_age(lifetime)
        .http_only(true)
        .same_site(SameSite::Lax)
        .secure(is_encrypted);
    CookieJar::new().add(cookie)
}
