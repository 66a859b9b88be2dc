//! The HTTP requests to a Nacos server: logins, and requests that not all servers support over gRPC.

use std::time::Duration;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Request, Response};
use orana_api::client::{HttpClient, HttpSettings};

use super::settings::NacosSettings;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls_hint::{demands_tls, describe_http_error};

/// The maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;

/// Timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends a request to a path below the context path. The fields are sent as a form.
///
/// # Errors
/// A description of the problem: no connection, no HTTP response, or a port that requires TLS.
pub(super) async fn send(
    settings: &NacosSettings,
    server: &ServerAddress,
    method: Method,
    path: &str,
    fields: &[(&str, &str)],
) -> Result<Response<Bytes>, String> {
    let path = settings.http_path(path);
    let form = serde_urlencoded::to_string(fields).map_err(|error| error.to_string())?;
    // DELETE and GET have their parameters in the query string. All servers accept that.
    let (target, body) = match method {
        Method::DELETE | Method::GET if !form.is_empty() => (format!("{path}?{form}"), String::new()),
        _ => (path, form),
    };
    let request = Request::builder()
        .method(method)
        .uri(format!("{}{target}", settings.origin(server)))
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(Bytes::from(body))
        .map_err(|error| error.to_string())?;
    // Requests are rare, so no connection is kept.
    let client = HttpClient::new(HttpSettings {
        tls: settings.load_tls().map_err(|error| error.to_string())?,
        ..HttpSettings::new(REQUEST_TIMEOUT, MAX_RESPONSE_BYTES)
    });
    let response = client.send(request).await;
    let response = response.map_err(|error| describe_http_error(&error, settings.tls.is_some()))?;
    match demands_tls(&response) {
        Some(reason) => Err(reason),
        None => Ok(response),
    }
}
