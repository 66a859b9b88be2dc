//! Finds the credentials of a Nacos request without checking them. Like Nacos, it looks for `accessToken`, `username`
//! and `password` in the headers, the query and the form.

use std::borrow::Cow;
use std::convert::Infallible;

use axum::extract::Request;
use axum::http::{HeaderMap, header};
use bytes::Bytes;
use orana_access::Credentials;
use orana_core::percent;

/// The largest form that is searched for credentials. The Node.js client puts them after the content of a config, so
/// the whole form is buffered before its sender is known. This is Tomcat's default limit for forms.
pub const MAX_FORM_WITH_CREDENTIALS_BYTES: usize = 2 << 20;

/// No valid credential is this long, even percent-encoded. The copies of a value are outside the memory budgets.
const MAX_VALUE_BYTES: usize = 16 << 10;
/// The routes reject a form with more fields, so parsing the rest would only let strangers waste CPU time.
const MAX_PARTS: usize = 200;

/// The first non-empty value of each field. Seata's script sends empty values when it has no user.
///
/// It does not implement `Debug`, so that it cannot end up in a log.
#[derive(Default)]
pub struct NacosCredentials {
    token: String,
    username: String,
    password: String,
}

impl NacosCredentials {
    /// Reads the headers of an HTTP request or of a gRPC payload.
    pub fn from_headers<'h>(headers: impl Iterator<Item = (&'h str, &'h [u8])>) -> NacosCredentials {
        let mut found = NacosCredentials::default();
        for (name, value) in headers {
            if let Some(field) = found.missing_field(name.as_bytes()) {
                *field = bounded_text(value).into_owned();
            }
        }
        found
    }

    /// Reads the headers and the query.
    pub(super) fn from_head(request: &Request) -> NacosCredentials {
        let headers = request.headers().iter();
        let mut found = NacosCredentials::from_headers(headers.map(|(name, value)| (name.as_str(), value.as_bytes())));
        found.add_urlencoded(request.uri().query().unwrap_or_default().as_bytes());
        found
    }

    /// Reads a request body. As in the routes, every body that is not JSON counts as a form.
    pub(super) async fn add_form(&mut self, headers: &HeaderMap, body: Bytes) {
        let content_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let content_type = content_type.unwrap_or_default();
        if content_type.starts_with("multipart/") {
            // The route reports a malformed form, if the caller is allowed to get that far.
            let _ = Box::pin(self.add_multipart(content_type, body)).await;
        } else if !content_type.starts_with("application/json") {
            self.add_urlencoded(&body);
        }
    }

    /// Whether the request has an access token.
    pub fn has_token(&self) -> bool {
        !self.token.is_empty()
    }

    /// Whether the request has a token, or both a username and a password.
    pub(super) fn is_complete(&self) -> bool {
        self.has_token() || !(self.username.is_empty() || self.password.is_empty())
    }

    /// The credentials to check; `None` for an anonymous request. A token takes precedence, even an invalid one.
    pub fn select(self) -> Option<Credentials> {
        if self.has_token() {
            Some(Credentials::Bearer(self.token.into()))
        } else if self.is_complete() {
            Some(Credentials::Password(self.username, self.password.into()))
        } else {
            None
        }
    }

    /// Decodes only the credentials, because the other fields can be large or malformed.
    fn add_urlencoded(&mut self, encoded: &[u8]) {
        for pair in encoded.split(|byte| *byte == b'&') {
            let mut halves = pair.splitn(2, |byte| *byte == b'=');
            if let Some(field) = halves.next().and_then(|name| self.missing_field(name)) {
                let value = bounded_text(halves.next().unwrap_or_default());
                // Scripts forget to encode a `%`. The route explains that better than "wrong password" would.
                *field = percent::decode(&value).map_or_else(|_| value.to_string(), Cow::into_owned);
            }
        }
    }

    async fn add_multipart(&mut self, content_type: &str, body: Bytes) -> multer::Result<()> {
        let whole = futures_util::stream::iter([Ok::<_, Infallible>(body)]);
        let mut parts = multer::Multipart::new(whole, multer::parse_boundary(content_type)?);
        for _ in 0..MAX_PARTS {
            let Some(part) = parts.next_field().await? else {
                break;
            };
            if let Some(field) = self.missing_field(part.name().unwrap_or_default().as_bytes()) {
                *field = bounded_text(&part.bytes().await?).into_owned();
            }
        }
        Ok(())
    }

    /// The field called `name`, unless it already has a value.
    fn missing_field(&mut self, name: &[u8]) -> Option<&mut String> {
        let field = if name.eq_ignore_ascii_case(b"accessToken") {
            &mut self.token
        } else if name.eq_ignore_ascii_case(b"username") {
            &mut self.username
        } else if name.eq_ignore_ascii_case(b"password") {
            &mut self.password
        } else {
            return None;
        };
        field.is_empty().then_some(field)
    }
}

/// Truncates an oversized value instead of dropping it, so that it fails like any other wrong credential.
fn bounded_text(value: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(value.get(..MAX_VALUE_BYTES).unwrap_or(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MULTIPART: &str = "multipart/form-data; boundary=b";

    fn part(name: &str, value: &str) -> String {
        format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
    }

    #[tokio::test]
    async fn oversized_values_are_not_copied_in_full() {
        let huge = "a".repeat(1 << 20);
        let mut found = NacosCredentials::from_headers([("accessToken", huge.as_bytes())].into_iter());
        found.add_urlencoded(format!("username={huge}").as_bytes());
        let form = part("password", &huge) + "--b--";
        found.add_multipart(MULTIPART, form.into()).await.unwrap();
        for value in [found.token, found.username, found.password] {
            assert_eq!(value.len(), MAX_VALUE_BYTES);
        }
    }

    #[tokio::test]
    async fn the_search_stops_at_the_limit_for_parts() {
        for (others, is_found) in [(MAX_PARTS - 1, true), (MAX_PARTS, false)] {
            let form = format!("{}{}--b--", part("other", "a").repeat(others), part("accessToken", "a"));
            let mut found = NacosCredentials::default();
            found.add_multipart(MULTIPART, form.into()).await.unwrap();
            assert_eq!(found.has_token(), is_found);
        }
    }
}
