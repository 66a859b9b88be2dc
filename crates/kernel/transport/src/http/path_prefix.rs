//! Mounts console and API below the path in `http-prefix`. The routes do not know of it: a request loses the prefix,
//! and the redirects and cookies of its response get it. Paths without the prefix work, too, for probes, and for
//! proxies that remove it.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::header::{COOKIE, Entry, LOCATION, SET_COOKIE};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Uri};

/// A browser accepts a cookie whose name begins with the first only for the path `/`. The second allows any path,
/// and still needs TLS.
const COOKIE_OF_HOST: &str = "__Host-orana-";
const COOKIE_OF_PATH: &str = "__Secure-orana-";

/// A path without a slash at its end; empty if there is no prefix.
#[derive(Clone, Default)]
pub struct PathPrefix(pub Arc<str>);

impl PathPrefix {
    pub(super) fn remove_from(&self, request: &mut Request) {
        if self.0.is_empty() {
            return;
        }
        if let Some(uri) = self.strip(request.uri()) {
            *request.uri_mut() = uri;
        }
        rewrite(request.headers_mut(), COOKIE, |cookies| {
            cookies.replace(COOKIE_OF_PATH, COOKIE_OF_HOST)
        });
    }

    fn strip(&self, uri: &Uri) -> Option<Uri> {
        let rest = uri.path_and_query()?.as_str().strip_prefix(&*self.0)?;
        let target = match rest.bytes().next() {
            Some(b'/') => rest.to_owned(),
            Some(b'?') | None => format!("/{rest}"),
            Some(_) => return None,
        };
        let mut parts = uri.clone().into_parts();
        parts.path_and_query = Some(target.parse().ok()?);
        Uri::from_parts(parts).ok()
    }

    pub(super) fn add_to(&self, response: &mut HeaderMap) {
        let prefix = &*self.0;
        if prefix.is_empty() {
            return;
        }
        rewrite(response, LOCATION, |target| match target.strip_prefix('/') {
            Some(path) => format!("{prefix}/{path}"),
            None => target.to_owned(),
        });
        // The other applications of the host must not get the session token.
        rewrite(response, SET_COOKIE, |cookie| {
            let cookie = cookie.replacen(COOKIE_OF_HOST, COOKIE_OF_PATH, 1);
            cookie.replacen("; Path=/", &format!("; Path={prefix}"), 1)
        });
    }
}

fn rewrite(headers: &mut HeaderMap, name: HeaderName, change: impl Fn(&str) -> String) {
    let Entry::Occupied(mut entry) = headers.entry(name) else {
        return;
    };
    for value in entry.iter_mut() {
        if let Ok(changed) = HeaderValue::try_from(change(&String::from_utf8_lossy(value.as_bytes())).into_bytes()) {
            *value = changed;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_segments_are_a_prefix() {
        for (target, expected) in [
            ("/orana/v1/status?a=b", Some("/v1/status?a=b")),
            ("/orana", Some("/")),
            ("/orana?lang=zh", Some("/?lang=zh")),
            ("http://host/orana/login", Some("http://host/login")),
            ("/oranav1/status", None),
            ("/health/live", None),
        ] {
            let stripped = PathPrefix("/orana".into()).strip(&target.parse().unwrap());
            assert_eq!(stripped.map(|uri| uri.to_string()).as_deref(), expected);
        }
    }
}
