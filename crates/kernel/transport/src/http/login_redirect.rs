//! Sends a browser to `https://` before its user types a password that the server would reject without TLS.

use axum::extract::Request;
use axum::http::header;
use axum::http::uri::Authority;

use super::{PathPrefix, is_read};

/// The same page with TLS, if the request is for a page that asks for a password. One port serves both schemes, so
/// the host must name its port; without one, the browser would go to port 443.
pub(super) fn encrypted_page(request: &Request, prefix: &PathPrefix) -> Option<String> {
    if !is_read(request.method()) || !matches!(request.uri().path(), "/login" | "/setup") {
        return None;
    }
    let host = Authority::try_from(request.headers().get(header::HOST)?.as_bytes()).ok()?;
    let page = request.uri().path_and_query()?;
    Some(format!(
        "https://{}:{}{}{page}",
        host.host(),
        host.port_u16()?,
        prefix.0
    ))
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    #[test]
    fn only_the_pages_with_a_password_lead_to_tls() {
        let cases = [
            (
                "GET",
                "/login?next=%2F",
                "a:7710",
                Some("https://a:7710/o/login?next=%2F"),
            ),
            ("GET", "/setup", "[::1]:7710", Some("https://[::1]:7710/o/setup")),
            ("GET", "/login", "a", None),
            ("POST", "/login", "a:7710", None),
            ("GET", "/health/ready", "a:7710", None),
        ];
        for (method, path, host, expected) in cases {
            let request = Request::builder().method(method).uri(path).header(header::HOST, host);
            let page = encrypted_page(&request.body(Body::empty()).unwrap(), &PathPrefix("/o".into()));
            assert_eq!(page.as_deref(), expected, "{method} {path}");
        }
    }
}
