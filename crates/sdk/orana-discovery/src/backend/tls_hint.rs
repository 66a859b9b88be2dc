//! What to change in the URL of a registry when TLS is the reason of a failed connection.

use orana_tls::{FailureCause, HandshakeFailure};

const ENABLE_TLS: &str = "if the port requires TLS, add `ssl-enabled=true`";
const DISABLE_TLS: &str = "the port does not respond with TLS: enable TLS on the server, or remove `ssl-enabled=true`";
const NAME_CA: &str = "set `ssl-ca` to the CA that has signed the certificate of the server";
const NAME_HOST: &str = "use a host name that the certificate of the server contains";
const NAME_CERTIFICATE: &str =
    "if the server requires a client certificate, set `ssl-certificate` and `ssl-key` to one that it trusts";
/// A server resets a connection if it closes it with unread data, and its reason is then lost.
const AFTER_RESET: &str = "if the port has no TLS, remove `ssl-enabled=true`; if the server requires a client \
                           certificate, set `ssl-certificate` and `ssl-key` to one that it trusts";

/// Appends advice to the cause of a failed connection, if the cause points to TLS.
pub(super) fn with_tls_hint(cause: &FailureCause, has_tls: bool) -> String {
    match hint(cause.kind, has_tls) {
        Some(hint) => format!("{cause}; {hint}"),
        None => cause.to_string(),
    }
}

/// The same for a request that has got no response.
#[cfg(any(feature = "eureka", feature = "nacos"))]
pub(super) fn describe_http_error(error: &orana_api::client::HttpError, has_tls: bool) -> String {
    use orana_api::client::HttpError::{Closed, NotConnected};
    match error {
        NotConnected(cause) | Closed(cause) => with_tls_hint(cause, has_tls),
        other => other.to_string(),
    }
}

/// The same for a server that has closed a connection before its first response. Its reason is often lost.
#[cfg(any(feature = "nacos", feature = "redis", feature = "zookeeper"))]
pub(super) fn with_hint_after_close(cause: &str, has_tls: bool) -> String {
    format!("{cause}; {}", if has_tls { NAME_CERTIFICATE } else { ENABLE_TLS })
}

/// The reason with advice, if a response says that the port requires TLS, as Tomcat, nginx and Orana do.
#[cfg(any(feature = "eureka", feature = "nacos"))]
pub(super) fn demands_tls(response: &http::Response<bytes::Bytes>) -> Option<String> {
    if response.status() != http::StatusCode::BAD_REQUEST {
        return None;
    }
    let text = orana_api::client::excerpt(response.body());
    let is_demand = text.contains("requires TLS") || text.contains("HTTPS port");
    is_demand.then(|| "the port requires TLS; add `ssl-enabled=true`".to_owned())
}

fn hint(failure: HandshakeFailure, has_tls: bool) -> Option<&'static str> {
    match (failure, has_tls) {
        // The server has answered with an alert.
        (HandshakeFailure::OtherProtocol, false) => Some(ENABLE_TLS),
        (_, false) | (HandshakeFailure::InvalidCertificate | HandshakeFailure::Other, _) => None,
        (HandshakeFailure::OtherProtocol, true) => Some(DISABLE_TLS),
        (HandshakeFailure::UnknownCa, true) => Some(NAME_CA),
        (HandshakeFailure::WrongName, true) => Some(NAME_HOST),
        (HandshakeFailure::Rejected, true) => Some(NAME_CERTIFICATE),
        (HandshakeFailure::Closed, true) => Some(AFTER_RESET),
    }
}
