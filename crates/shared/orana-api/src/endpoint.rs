//! Connects a request with its method, its path and its response. Client and server both follow this one
//! declaration.

use std::collections::BTreeMap;

use http::Method;
use orana_core::NamespaceId;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{ContentBytes, Problem};

/// The decoded values of the placeholders in a path, by name.
pub type PathValues = BTreeMap<String, String>;

/// Where the fields of a request travel, except those in its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestInput {
    /// In the query. There is no body.
    Query,
    /// In a JSON object in the body. There is no query.
    Json,
    /// In the query. The body is the text of a configuration.
    Text,
}

/// A request of an operator.
///
/// Its serialized form has the fields of the query or of the JSON body. The server also reads the fields
/// `reason`, `if_match`, `if_none_match` and `idempotency_key` from the headers `Orana-Reason`, `If-Match`,
/// `If-None-Match` and `Idempotency-Key`.
pub trait Endpoint: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The body of a success. The body of a failure is a [`Problem`].
    type Response: Serialize + DeserializeOwned + Send + 'static;
    /// The method.
    const METHOD: Method;
    /// The path, with `{name}` for a field.
    const PATH: &'static str;
    /// Where the other fields travel.
    const INPUT: RequestInput;

    /// The fields in the path.
    fn path_values(&self) -> PathValues;

    /// Sets the fields in the path.
    ///
    /// # Errors
    /// If a value has the wrong form.
    fn set_path_values(&mut self, values: &PathValues) -> Result<(), Box<Problem>>;

    /// The body of a request with [`RequestInput::Text`].
    fn text(&self) -> &[u8] {
        &[]
    }

    /// Sets the body of a request with [`RequestInput::Text`].
    ///
    /// # Errors
    /// If the request only takes UTF-8, and the body is something else.
    fn set_text(&mut self, _body: Vec<u8>) -> Result<(), Box<Problem>> {
        Ok(())
    }

    /// Whether the request only shows its effect. Viewers may send such a request.
    fn is_dry_run(&self) -> bool {
        false
    }

    /// The encoded path, without the query.
    fn path(&self) -> String {
        fill_path(Self::PATH, &self.path_values())
    }

    /// The request as a client sends it.
    ///
    /// # Errors
    /// If a field cannot be serialized.
    fn encode(&self) -> Result<EncodedRequest, EncodeError> {
        // The condition is a constant, so only one of the two serializers is compiled for each request type.
        if const { matches!(Self::INPUT, RequestInput::Json) } {
            let body = serde_json::to_vec(self).map_err(EncodeError::new)?;
            Ok(EncodedRequest::with_json(Self::METHOD, self.path(), body))
        } else {
            let query = serde_urlencoded::to_string(self).map_err(EncodeError::new)?;
            let text = (Self::INPUT == RequestInput::Text).then_some(self.text());
            Ok(EncodedRequest::with_query(Self::METHOD, self.path(), &query, text))
        }
    }
}

/// Fills in the placeholders of a path. `endpoint!` supplies a value for each.
fn fill_path(template: &str, values: &PathValues) -> String {
    let segments = template.split('/').map(|segment| {
        let placeholder = segment.strip_prefix('{').and_then(|name| name.strip_suffix('}'));
        let value = placeholder.and_then(|name| values.get(name));
        value.map_or_else(|| segment.to_owned(), |value| encode_segment(value))
    });
    segments.collect::<Vec<_>>().join("/")
}

/// A request that is ready to be sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodedRequest {
    /// The method.
    pub method: Method,
    /// Path and query.
    pub target: String,
    /// `None` if there is no body.
    pub content_type: Option<&'static str>,
    /// The body.
    pub body: Vec<u8>,
}

impl EncodedRequest {
    fn with_json(method: Method, path: String, body: Vec<u8>) -> EncodedRequest {
        EncodedRequest {
            method,
            target: path,
            content_type: Some("application/json"),
            body,
        }
    }

    fn with_query(method: Method, path: String, query: &str, text: Option<&[u8]>) -> EncodedRequest {
        EncodedRequest {
            method,
            target: if query.is_empty() {
                path
            } else {
                format!("{path}?{query}")
            },
            content_type: text.map(|body| match str::from_utf8(body) {
                Ok(_) => "text/plain; charset=utf-8",
                Err(_) => "application/octet-stream",
            }),
            body: text.unwrap_or_default().into(),
        }
    }
}

/// A request could not be serialized.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot encode the request: {0}")]
pub struct EncodeError(String);

impl EncodeError {
    fn new(cause: impl std::fmt::Display) -> EncodeError {
        EncodeError(cause.to_string())
    }
}

/// A field of a request that is its whole body.
pub(crate) trait BodyField: Sized {
    fn from_body(body: Vec<u8>) -> Result<Self, Box<Problem>>;
}

impl BodyField for ContentBytes {
    fn from_body(body: Vec<u8>) -> Result<ContentBytes, Box<Problem>> {
        Ok(body.into())
    }
}

impl BodyField for String {
    fn from_body(body: Vec<u8>) -> Result<String, Box<Problem>> {
        String::from_utf8(body).map_err(|_| Problem::field("content", "this request only accepts UTF-8").into())
    }
}

/// A field of a request that travels in its path.
pub trait PathField: Sized {
    /// Adds the field `name` to the values of a path.
    fn write(&self, name: &str, values: &mut PathValues);

    /// Reads the field `name`.
    ///
    /// # Errors
    /// If the value is missing or has the wrong form.
    fn read(name: &str, values: &PathValues) -> Result<Self, Box<Problem>>;
}

impl PathField for String {
    fn write(&self, name: &str, values: &mut PathValues) {
        values.insert(name.to_owned(), self.clone());
    }

    fn read(name: &str, values: &PathValues) -> Result<String, Box<Problem>> {
        let value = values.get(name).cloned();
        value.ok_or_else(|| Problem::field(name, "this field is required").into())
    }
}

impl PathField for NamespaceId {
    fn write(&self, name: &str, values: &mut PathValues) {
        values.insert(name.to_owned(), self.to_string());
    }

    fn read(name: &str, values: &PathValues) -> Result<NamespaceId, Box<Problem>> {
        String::read(name, values).map(|id| NamespaceId::from_stored(&id))
    }
}

impl PathField for u64 {
    fn write(&self, name: &str, values: &mut PathValues) {
        values.insert(name.to_owned(), self.to_string());
    }

    fn read(name: &str, values: &PathValues) -> Result<u64, Box<Problem>> {
        let number = String::read(name, values)?.parse();
        number.map_err(|_| Problem::field(name, "expected a whole number").into())
    }
}

/// Encodes a name as one segment of a path.
pub fn encode_segment(name: &str) -> String {
    let mut segment = String::with_capacity(name.len());
    for byte in name.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' | b':' | b'@' => {
                segment.push(char::from(byte));
            }
            _ => segment.push_str(&format!("%{byte:02X}")),
        }
    }
    segment
}

/// Implements [`Endpoint`]. `path` names the fields in the path, `text` the field in the body, and `dry_run`
/// the flag for a dry run. Those of the first two kinds have `#[serde(skip)]`.
macro_rules! endpoint {
    (
        $request:ident => $response:ty, $method:ident $path:literal, $input:ident
        $(, path($($field:ident),+))? $(, text($text:ident))? $(, dry_run($dry_run:ident))?
    ) => {
        impl $crate::Endpoint for $request {
            type Response = $response;
            const METHOD: http::Method = http::Method::$method;
            const PATH: &'static str = $path;
            const INPUT: $crate::RequestInput = $crate::RequestInput::$input;

            fn path_values(&self) -> $crate::PathValues {
                #[allow(unused_mut, reason = "some paths have no fields")]
                let mut values = $crate::PathValues::new();
                $($($crate::PathField::write(&self.$field, stringify!($field), &mut values);)+)?
                values
            }

            fn set_path_values(&mut self, _values: &$crate::PathValues) -> Result<(), Box<$crate::Problem>> {
                $($(self.$field = $crate::PathField::read(stringify!($field), _values)?;)+)?
                Ok(())
            }

            $(
                fn text(&self) -> &[u8] {
                    self.$text.as_bytes()
                }

                fn set_text(&mut self, body: Vec<u8>) -> Result<(), Box<$crate::Problem>> {
                    self.$text = $crate::endpoint::BodyField::from_body(body)?;
                    Ok(())
                }
            )?

            $(
                fn is_dry_run(&self) -> bool {
                    self.$dry_run
                }
            )?
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configs::{ConfigName, PutConfig};
    use crate::drains::StartDrain;
    use crate::services::ListInstances;

    #[test]
    fn names_are_encoded_as_one_segment() {
        assert_eq!(encode_segment("10.0.0.5:8080"), "10.0.0.5:8080");
        assert_eq!(encode_segment("a b/c+%ä"), "a%20b%2Fc%2B%25%C3%A4");
    }

    #[test]
    fn each_field_travels_in_its_place() {
        let list = ListInstances {
            id: "a/b".into(),
            size: Some(5),
            ..ListInstances::default()
        };
        assert_eq!(list.encode().unwrap().target, "/v1/services/a%2Fb/instances?size=5");

        let drain = StartDrain {
            address: "h:1".into(),
            ..StartDrain::default()
        };
        let encoded = drain.encode().unwrap();
        assert_eq!(encoded.target, "/v1/drains");
        assert_eq!(serde_json::from_slice::<StartDrain>(&encoded.body).unwrap(), drain);

        let put = PutConfig {
            config: ConfigName::new("dev", "G", "a b"),
            content: "a: 1".into(),
            dry_run: true,
            ..PutConfig::default()
        };
        let encoded = put.encode().unwrap();
        assert_eq!(encoded.target, "/v1/configs/dev/G/a%20b?dry_run=true");
        assert_eq!(encoded.body, b"a: 1");
    }
}
