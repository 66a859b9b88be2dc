//! Translates between HTTP and the requests and answers of the API.

use std::sync::Arc;

use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_access::Caller;
use serde_json::{Map, Value};
use tokio::sync::Semaphore;

use crate::export::ExportFormat;
use crate::routes::{ApiRoute, HEADER_FIELDS};
use crate::{AdminApi, ApiError, ApiRequest, parse_form};

/// With this prefix, a browser accepts the cookie only from this host and over TLS.
fn cookie_name(is_encrypted: bool) -> &'static str {
    if is_encrypted {
        "__Host-orana-session"
    } else {
        "orana-session"
    }
}

/// The ticket in the cookie of a request.
pub fn session_cookie(headers: &HeaderMap, is_encrypted: bool) -> Option<&str> {
    let mut cookies = headers
        .get_all(header::COOKIE)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(';'));
    cookies.find_map(|cookie| cookie.trim().strip_prefix(cookie_name(is_encrypted))?.strip_prefix('='))
}

/// Sets the cookie to the `ticket` in an answer of `/v1/session`. An empty ticket removes it.
pub fn set_session_cookie(response: &mut Response, session: &Value, is_encrypted: bool) {
    let Some(ticket) = session["ticket"].as_str() else {
        return;
    };
    let (seconds, secure) = (
        if ticket.is_empty() { 0 } else { 12 * 3600 },
        if is_encrypted { "; Secure" } else { "" },
    );
    let cookie = format!(
        "{}={ticket}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}",
        cookie_name(is_encrypted)
    );
    if let Ok(cookie) = HeaderValue::try_from(cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
}

fn read_request(route: &ApiRoute, caller: Caller, head: &Parts, body: &[u8]) -> Result<ApiRequest, ApiError> {
    let header = |name: &str| {
        head.headers
            .get(name)
            .map(|value| String::from_utf8_lossy(value.as_bytes()))
    };
    let mut fields: Map<_, _> = HEADER_FIELDS
        .iter()
        .filter_map(|(name, field)| Some(((*field).to_owned(), header(name)?.into())))
        .collect();
    if route.fields().any(|name| name == "ticket") {
        let bearer = header("authorization").and_then(|value| value.strip_prefix("Bearer ").map(str::to_owned));
        fields.insert(
            "ticket".into(),
            bearer
                .as_deref()
                .or(session_cookie(&head.headers, caller.origin().is_encrypted))
                .into(),
        );
    }
    let mut request = ApiRequest::new(caller, fields.into());
    let invalid =
        |error: &dyn std::fmt::Display| ApiError::new(StatusCode::BAD_REQUEST, format!("invalid body: {error}"));
    if route.fields().any(|name| name == "text") {
        request.fields.insert(
            "text".into(),
            std::str::from_utf8(body).map_err(|error| invalid(&error))?.into(),
        );
    } else if !body.is_empty() {
        request.extend(serde_json::from_slice(body).map_err(|error| invalid(&error))?);
    }
    request.extend(parse_form(head.uri.query().unwrap_or_default())?);
    Ok(request)
}

impl AdminApi {
    /// Whether a client without any role may send this request.
    pub fn is_public(method: &str, path: &str) -> bool {
        ApiRoute::find(method, path).is_ok_and(|route| route.role.is_none())
    }

    /// Answers a request below `/v1/`.
    pub async fn serve(self: &Arc<Self>, caller: Caller, head: &Parts, body: &[u8]) -> Response {
        let mut response = self.respond(caller, head, body).await.unwrap_or_else(|error| {
            let allowed = error.extensions["allow"]
                .as_str()
                .map(|methods| [(header::ALLOW, methods.to_owned())]);
            (allowed, error.with("instance", head.uri.path())).into_response()
        });
        let headers = [
            (header::CACHE_CONTROL, "no-store"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        response
            .headers_mut()
            .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
        response
    }

    async fn respond(self: &Arc<Self>, caller: Caller, head: &Parts, body: &[u8]) -> Result<Response, ApiError> {
        let (method, path) = (
            if head.method == "HEAD" {
                "GET"
            } else {
                head.method.as_str()
            },
            head.uri.path(),
        );
        let (route, is_encrypted) = (ApiRoute::find(method, path)?, caller.origin().is_encrypted);
        let mut request = read_request(route, caller, head, body)?;
        let accepted = head.headers.get(header::ACCEPT).and_then(|types| types.to_str().ok());
        let format = ExportFormat::choose(request.text("format").as_deref(), accepted.unwrap_or_default())?;
        request.wants_all_rows = format.is_some();
        // An export can take hundreds of megabytes.
        static EXPORTS: Semaphore = Semaphore::const_new(1);
        let is_export = format.is_some() && route.fields().any(|name| name == "format");
        let permit = if is_export { EXPORTS.acquire().await.ok() } else { None };
        let mut answer = self.call(method, path, request).await?;
        if let Some((format, rows)) = format.zip(answer.as_array_mut()) {
            let rows = std::mem::take(rows);
            return self
                .blocking(move |_| {
                    let _permit = permit;
                    format.respond(&rows)
                })
                .await;
        }
        let tag = answer["etag"].as_str();
        let etag = tag.map(|tag| [(header::ETAG, tag.to_owned())]);
        if method == "GET"
            && tag
                .zip(head.headers.get(header::IF_NONE_MATCH))
                .is_some_and(|(tag, known)| known == tag)
        {
            return Ok((StatusCode::NOT_MODIFIED, etag, ()).into_response());
        }
        let status = match (answer["dry_run"] == true, answer["created"] == true) {
            (true, _) => StatusCode::OK,
            (_, true) => StatusCode::CREATED,
            _ => route.status(),
        };
        let mut response = (status, etag, axum::Json(&answer)).into_response();
        set_session_cookie(&mut response, &answer, is_encrypted);
        Ok(response)
    }
}
