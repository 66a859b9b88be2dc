//! The parameters of a request. Clients put them into the query, into a form in the body, or into both.

use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use orana_core::percent;

use crate::frontend::nacos::naming::NamingError;

/// Time in which a client must send the body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of parameters.
const MAX_PARAMETERS: usize = 200;

/// The parameters and headers of a request.
#[derive(Debug, Default)]
pub(crate) struct RequestParameters {
    /// The positions of each name and value in `decoded`.
    values: Vec<[Range<u32>; 2]>,
    decoded: String,
    pub(crate) headers: HeaderMap,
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
    pub(super) fn of_query(head: Parts) -> Result<RequestParameters, NamingError> {
        let mut parameters = RequestParameters {
            values: Vec::with_capacity(8),
            decoded: String::new(),
            headers: head.headers,
        };
        parameters.add(head.uri.query().unwrap_or_default())?;
        Ok(parameters)
    }

    async fn add_form(&mut self, body: Body, max_bytes: usize) -> Result<(), NamingError> {
        let content_type = self.header(header::CONTENT_TYPE);
        if ["application/json", "multipart/"]
            .iter()
            .any(|other| content_type.starts_with(other))
        {
            return Ok(());
        }
        let invalid = |reason: String| NamingError::InvalidParameter(format!("cannot read the body: {reason}"));
        let body = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, max_bytes)).await;
        let body = body.map_err(|_| invalid("it did not arrive in time".to_owned()))?;
        let body = body.map_err(|error| invalid(error.to_string()))?;
        self.add(std::str::from_utf8(&body).map_err(|error| invalid(error.to_string()))?)
    }

    /// Splits and decodes in one pass, because names and values are short.
    fn add(&mut self, encoded: &str) -> Result<(), NamingError> {
        let mut decoded = std::mem::take(&mut self.decoded).into_bytes();
        decoded.reserve(encoded.len() + 1);
        // Query and body are far below 4 GiB.
        let (mut start, mut equals, mut bytes) = (decoded.len() as u32, None, encoded.bytes());
        loop {
            let (next, at) = (bytes.next(), decoded.len() as u32);
            // The separators stay, so that no character can begin in one text and end in the next one.
            decoded.push(match next {
                Some(b'%') => {
                    let mut digit = || char::from(bytes.next()?).to_digit(16);
                    let (high, low) = digit().zip(digit()).ok_or_else(|| encoding_error(encoded))?;
                    (high * 16 + low) as u8
                }
                Some(b'+') => b' ',
                Some(b'=') => {
                    equals.get_or_insert(at);
                    b'='
                }
                Some(b'&') | None => {
                    if self.values.len() == MAX_PARAMETERS && at > start {
                        return Err(NamingError::InvalidParameter("too many params".to_owned()));
                    }
                    match equals.take() {
                        Some(equals) => self.values.push([start..equals, equals + 1..at]),
                        None if at > start => self.values.push([start..at, at..at]),
                        None => {}
                    }
                    start = at + 1;
                    b'&'
                }
                Some(plain) => plain,
            });
            if next.is_none() {
                break;
            }
        }
        self.decoded = String::from_utf8(decoded).map_err(|_| encoding_error(encoded))?;
        Ok(())
    }

    /// The first value with one of these names; `None` if there is none.
    pub(crate) fn find(&self, names: &[&str]) -> Option<&str> {
        let text = |range: &Range<u32>| self.decoded.get(range.start as usize..range.end as usize);
        for name in names {
            for [key, value] in &self.values {
                if (key.end - key.start) as usize == name.len() && text(key) == Some(name) {
                    return text(value);
                }
            }
        }
        None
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

    /// A header as text; empty if it is missing.
    pub(crate) fn header(&self, name: impl header::AsHeaderName) -> &str {
        let value = self.headers.get(name).and_then(|value| value.to_str().ok());
        value.unwrap_or_default()
    }
}

/// Names the first parameter that cannot be decoded.
fn encoding_error(encoded: &str) -> NamingError {
    let pair = encoded.split('&').find(|pair| percent::decode(pair).is_err());
    let name = pair.and_then(|pair| pair.split('=').next()).unwrap_or_default();
    NamingError::InvalidParameter(format!("Param '{name}' is not encoded correctly"))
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

    proptest::proptest! {
        #[test]
        fn each_name_and_value_is_decoded_alone(query in "([aé=&+%]|%26|%3D|%C3|%A9){0,12}") {
            let pairs = query.split('&').filter(|pair| !pair.is_empty());
            let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
            let decode = |text| percent::decode(text).ok().map(String::from);
            let expected: Option<Vec<_>> = pairs.map(|(name, value)| Some([decode(name)?, decode(value)?])).collect();
            let mut parameters = RequestParameters::default();
            let found = parameters.add(&query).ok().map(|()| {
                let text = |range: Range<u32>| parameters.decoded[range.start as usize..range.end as usize].to_owned();
                parameters.values.iter().map(|pair| pair.clone().map(text)).collect()
            });
            proptest::prop_assert_eq!(found, expected);
        }
    }

    #[tokio::test]
    async fn other_bodies_are_ignored() {
        let parameters = read("a=1", "application/json", "a=2&b=3").await.expect("parameters");
        assert_eq!((parameters.text("a"), parameters.find(&["b"])), ("1", None));
    }
}
