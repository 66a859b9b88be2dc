//! The parameters of a request. Clients put them into the query, into a form in the body, or into both. The form
//! can be a multipart form.

use std::str::FromStr;

use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use bytes::Bytes;
use orana_core::percent;
use orana_transport::http::timeouts::BODY_TIMEOUT;
use orana_wire::nacos::{FormError, FormFields};

use crate::naming::NamingError;

/// The parameters and headers of a request.
#[derive(Debug, Default)]
pub(crate) struct RequestParameters {
    fields: FormFields,
    pub(crate) headers: HeaderMap,
    /// The part `file` of a multipart form, or a body of JSON.
    pub(crate) upload: Bytes,
}

impl RequestParameters {
    /// Reads the query and a form of at most `max_bytes`.
    pub(crate) async fn read(request: Request, max_bytes: usize) -> Result<RequestParameters, NamingError> {
        let (head, body) = request.into_parts();
        let mut parameters = RequestParameters::of_query(head)?;
        if !body.is_end_stream() {
            parameters.add_form(body, max_bytes).await?;
        }
        Ok(parameters)
    }

    /// The parameters of a request without a body.
    fn of_query(mut head: Parts) -> Result<RequestParameters, NamingError> {
        // HTTP/2 has the host in the URI.
        if let Some(host) = head.uri.authority().and_then(|host| host.as_str().parse().ok()) {
            head.headers.insert(header::HOST, host);
        }
        let mut parameters = RequestParameters {
            fields: FormFields::default(),
            headers: head.headers,
            upload: Bytes::new(),
        };
        parameters.fields.add(head.uri.query().unwrap_or_default())?;
        Ok(parameters)
    }

    async fn add_form(&mut self, body: Body, max_bytes: usize) -> Result<(), NamingError> {
        let body = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, max_bytes)).await;
        let body = body.map_err(|_| unreadable("it did not arrive in time"))?;
        let body = body.map_err(unreadable)?;
        let content_type = self.header(header::CONTENT_TYPE);
        if content_type.starts_with("multipart/") {
            let boundary = multer::parse_boundary(content_type).map_err(unreadable)?;
            return Box::pin(self.add_parts(body, boundary)).await;
        }
        if content_type.starts_with("application/json") {
            self.upload = body;
            return Ok(());
        }
        Ok(self.fields.add(std::str::from_utf8(&body).map_err(unreadable)?)?)
    }

    async fn add_parts(&mut self, body: Bytes, boundary: String) -> Result<(), NamingError> {
        let whole = futures_util::stream::iter([Ok::<_, std::convert::Infallible>(body)]);
        let mut parts = multer::Multipart::new(whole, boundary);
        while let Some(part) = parts.next_field().await.map_err(unreadable)? {
            let name = part.name().unwrap_or_default().to_owned();
            let content = part.bytes().await.map_err(unreadable)?;
            // The file has an empty field, so that it counts for the limit of fields.
            let text = if name == "file" {
                self.upload = content;
                ""
            } else {
                std::str::from_utf8(&content).map_err(unreadable)?
            };
            let field = format!("{}={}", percent::encode(&name), percent::encode(text));
            self.fields.add(&field)?;
        }
        Ok(())
    }

    /// The first value with one of these names; `None` if there is none.
    pub(crate) fn find(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.fields.get(name))
    }

    /// The value without blanks around it; empty if it is missing.
    pub(crate) fn text(&self, name: &str) -> &str {
        self.find(&[name]).map_or("", str::trim)
    }

    /// A value that must not be empty.
    pub(crate) fn required(&self, name: &'static str) -> Result<&str, NamingError> {
        match self.text(name) {
            "" => Err(NamingError::MissingParameter(name)),
            value => Ok(value),
        }
    }

    /// A number; `None` if it is missing.
    pub(crate) fn number<T: FromStr>(&self, name: &'static str) -> Result<Option<T>, NamingError> {
        match self.text(name) {
            "" => Ok(None),
            value => match value.parse() {
                Ok(number) => Ok(Some(number)),
                Err(_) => Err(NamingError::illegal(name, "the param should be a number in its range.")),
            },
        }
    }

    /// `None` if it is missing. The words are those that Nacos accepts.
    pub(crate) fn flag(&self, names: &[&str]) -> Option<bool> {
        let value = self.find(names)?.trim().to_ascii_lowercase();
        match &*value {
            "" => None,
            value => Some(matches!(value, "true" | "on" | "yes" | "t" | "y" | "1")),
        }
    }

    /// Like [`RequestParameters::flag`], for a flag that takes an instance out of service if it is false. Nacos reads a
    /// misspelled value as false.
    pub(crate) fn strict_flag(&self, names: &[&str]) -> Result<Option<bool>, NamingError> {
        let is_false = |value: &str| {
            matches!(
                &*value.trim().to_ascii_lowercase(),
                "false" | "off" | "no" | "f" | "n" | "0"
            )
        };
        match self.flag(names) {
            Some(false) if !self.find(names).is_some_and(is_false) => {
                Err(NamingError::illegal(&names.join("/"), "it must be true or false."))
            }
            flag => Ok(flag),
        }
    }

    /// A header as text; empty if it is missing.
    pub(crate) fn header(&self, name: impl header::AsHeaderName) -> &str {
        let value = self.headers.get(name).and_then(|value| value.to_str().ok());
        value.unwrap_or_default()
    }
}

fn unreadable(reason: impl std::fmt::Display) -> NamingError {
    NamingError::InvalidParameter(format!("cannot read the body: {reason}"))
}

impl From<FormError> for NamingError {
    fn from(error: FormError) -> NamingError {
        NamingError::InvalidParameter(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(query: &str, content_type: &str, body: &str) -> Result<RequestParameters, NamingError> {
        let request = Request::builder()
            .uri(format!("/nacos/v1/ns/instance?{query}"))
            .header("content-type", content_type)
            .body(Body::from(body.to_owned()))
            .expect("a request");
        RequestParameters::read(request, 100).await
    }

    #[tokio::test]
    async fn the_query_and_the_form_are_one() {
        let form = "application/x-www-form-urlencoded;charset=UTF-8";
        let read = async |query: &str, body: &str| read(query, form, body).await;
        let parameters = read("ip=1&port=80&enable=TRUE", "ip=2&name=a%20b+c&empty=&x")
            .await
            .expect("parameters");
        assert_eq!((parameters.text("ip"), parameters.text("name")), ("1", "a b c"));
        assert_eq!(parameters.number::<u16>("port").ok(), Some(Some(80)));
        assert_eq!(parameters.flag(&["enabled", "enable"]), Some(true));
        assert!(parameters.required("empty").is_err() && parameters.required("missing").is_err());
        for (query, body) in [
            ("a=%", ""),
            ("", "a=%zz"),
            ("", &*"a".repeat(101)),
            (&"a&".repeat(201), ""),
        ] {
            assert!(read(query, body).await.is_err(), "{query} {body}");
        }
        assert!(
            read("port=x", "")
                .await
                .expect("parameters")
                .number::<u16>("port")
                .is_err()
        );
    }

    #[tokio::test]
    async fn other_bodies_are_ignored() {
        let parameters = read("a=1", "application/json", "a=2&b=3").await.expect("parameters");
        assert_eq!((parameters.text("a"), parameters.find(&["b"])), ("1", None));
    }
}
