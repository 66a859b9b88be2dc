//! The HTTP requests to a Nacos server: logins, and requests that not all servers support over gRPC.

use std::time::Duration;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Request, Response};
use orana_api::client::{HttpClient, HttpSettings};
use orana_core::percent;

use crate::backend::server_address::ServerAddress;

/// The maximum size of a response.
const MAX_RESPONSE_BYTES: usize = 64 * 1024;

/// Timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends a request. The fields are sent as a form.
///
/// # Errors
/// A description of the problem: no connection, or no HTTP response.
pub(super) async fn send(
    server: &ServerAddress,
    method: Method,
    path: &str,
    fields: &[(&str, &str)],
) -> Result<Response<Bytes>, String> {
    let form = encode_form(fields);
    // DELETE and GET have their parameters in the query string. All servers accept that.
    let (target, body) = match method {
        Method::DELETE | Method::GET if !form.is_empty() => (format!("{path}?{form}"), String::new()),
        _ => (path.to_owned(), form),
    };
    let request = Request::builder()
        .method(method)
        .uri(format!("http://{server}{target}"))
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(Bytes::from(body))
        .map_err(|error| error.to_string())?;
    // Requests are rare, so no connection is kept.
    let client = HttpClient::new(HttpSettings::new(REQUEST_TIMEOUT, MAX_RESPONSE_BYTES));
    client.send(request).await.map_err(|error| error.to_string())
}

fn encode_form(fields: &[(&str, &str)]) -> String {
    let pair = |(key, value): &(&str, &str)| format!("{key}={}", percent::encode(value));
    fields.iter().map(pair).collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_values_are_escaped() {
        assert_eq!(encode_form(&[("a", "1&2=3"), ("b", "x y%")]), "a=1%262%3D3&b=x+y%25");
    }
}
