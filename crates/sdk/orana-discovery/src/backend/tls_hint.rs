//! What to change in the URL of a registry when TLS is the reason of a failed connection.
//!
//! The HTTP client and tonic pass the errors of rustls on as text, so this file matches their words.

use orana_tls::TlsClientFiles;

const ENABLE_TLS: &str = "if the port requires TLS, add `ssl-enabled=true`";
const DISABLE_TLS: &str = "the port does not respond with TLS: enable TLS on the server, or remove `ssl-enabled=true`";
const NAME_CA: &str = "set `ssl-ca` to the CA that has signed the certificate of the server";
const NAME_HOST: &str = "use a host name that the certificate of the server contains";
const NAME_CERTIFICATE: &str =
    "if the server requires a client certificate, set `ssl-certificate` and `ssl-key` to one that it trusts";
/// A server resets a connection if it closes it with unread data, and its reason is then lost.
const AFTER_RESET: &str = "if the port has no TLS, remove `ssl-enabled=true`; if the server requires a client \
                           certificate, set `ssl-certificate` and `ssl-key` to one that it trusts";

/// The words in a cause, and the advice for a client with TLS. The first match counts.
const HINT_WITH_TLS: [(&str, &str); 10] = [
    ("corrupt message", DISABLE_TLS),
    ("handshake eof", DISABLE_TLS),
    ("peer certificate: UnknownIssuer", NAME_CA),
    ("peer certificate: BadSignature", NAME_CA),
    ("not valid for name", NAME_HOST),
    ("alert: CertificateRequired", NAME_CERTIFICATE),
    ("alert: BadCertificate", NAME_CERTIFICATE),
    ("alert: CertificateUnknown", NAME_CERTIFICATE),
    ("alert: UnknownCA", NAME_CERTIFICATE),
    ("Connection reset", AFTER_RESET),
];

/// Appends advice to the cause of a failed connection, if the cause points to TLS. `tls` is `None` for a
/// client without TLS.
pub(super) fn with_tls_hint(cause: &str, tls: Option<&TlsClientFiles>) -> String {
    match hint(cause, tls) {
        Some(hint) => format!("{cause}; {hint}"),
        None => cause.to_owned(),
    }
}

/// The same for a server that has closed a connection before its first response. Its reason is often lost.
#[cfg(any(feature = "nacos", feature = "redis", feature = "zookeeper"))]
pub(super) fn with_hint_after_close(cause: &str, tls: Option<&TlsClientFiles>) -> String {
    let guess = if tls.is_some() { NAME_CERTIFICATE } else { ENABLE_TLS };
    format!("{cause}; {}", hint(cause, tls).unwrap_or(guess))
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

fn hint(cause: &str, tls: Option<&TlsClientFiles>) -> Option<&'static str> {
    if tls.is_none() {
        // The server has answered with an alert.
        return cause.contains("invalid HTTP version").then_some(ENABLE_TLS);
    }
    let mut rows = HINT_WITH_TLS.into_iter();
    rows.find(|(words, _)| cause.contains(words)).map(|(_, hint)| hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cause_that_points_to_tls_gets_a_hint() {
        let files = TlsClientFiles::default();
        for (cause, tls, expected) in [
            ("Connection refused (os error 111)", None, None),
            ("Connection refused (os error 111)", Some(&files), None),
            ("invalid HTTP version parsed", None, Some(ENABLE_TLS)),
            ("invalid HTTP version parsed", Some(&files), None),
            ("Connection reset by peer", Some(&files), Some(AFTER_RESET)),
            ("tls handshake eof", Some(&files), Some(DISABLE_TLS)),
            ("invalid peer certificate: UnknownIssuer", Some(&files), Some(NAME_CA)),
            (
                "received fatal alert: BadCertificate",
                Some(&files),
                Some(NAME_CERTIFICATE),
            ),
        ] {
            assert_eq!(hint(cause, tls), expected, "{cause}");
        }
    }
}
