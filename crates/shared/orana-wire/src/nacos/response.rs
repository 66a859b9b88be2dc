//! Common parts of all messages: the type of the response to each request, the status, and errors.

use std::collections::HashMap;
use std::fmt;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::payload::Payload;
use crate::lenient_json::{integer, text};

/// A request and the type of its response.
pub trait NacosRequest: Serialize {
    /// Simple name of the Java class.
    const KIND: &'static str;
    /// The response type.
    type Response: NacosResponse;
}

/// A response without its status.
pub trait NacosResponse: DeserializeOwned {
    /// Simple name of the Java class.
    const KIND: &'static str;
}

/// The status fields that each response contains.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ResultStatus {
    /// 200 for success, otherwise 500.
    #[serde(deserialize_with = "integer")]
    pub result_code: i64,
    /// The reason of a failure.
    #[serde(deserialize_with = "integer")]
    pub error_code: i64,
    /// The error message.
    #[serde(deserialize_with = "text")]
    pub message: String,
}

/// Why there is no usable response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResponseError {
    /// The server rejected the request.
    Rejected {
        /// The server's code.
        code: i64,
        /// The server's message, truncated to a readable length.
        message: String,
    },
    /// The payload is not a valid response to this request.
    Malformed(String),
}

impl ResultStatus {
    /// Success.
    pub const OK: i64 = 200;
    /// The connection was not set up, or the server no longer knows it.
    pub const UNREGISTERED: i64 = 301;
    /// The server does not support this request.
    pub const NO_HANDLER: i64 = 302;
    /// Permission denied.
    pub const DENIED: i64 = 403;
    /// The configuration does not exist.
    pub const NOT_FOUND: i64 = 300;
}

/// Maximum number of characters of a server's message.
const MAX_MESSAGE_CHARS: usize = 500;

/// Encodes a request.
///
/// # Errors
/// The request cannot be written as JSON. This does not happen for the requests of this crate.
pub fn encode_request<R: NacosRequest>(request: &R, headers: HashMap<String, String>) -> Result<Payload, String> {
    let body = serde_json::to_vec(request).map_err(|error| format!("cannot write {}: {error}", R::KIND))?;
    Ok(Payload::new(R::KIND, body, headers))
}

/// Decodes a response. A rejection is an error, whichever class carries it.
///
/// # Errors
/// The server rejected the request, or the payload is not a response to it.
pub fn decode_response<A: NacosResponse>(payload: &Payload) -> Result<A, ResponseError> {
    let kind = payload.kind();
    let malformed = |error: serde_json::Error| {
        ResponseError::Malformed(format!("cannot decode the body of {}: {error}", truncate(kind, 64)))
    };
    if kind != A::KIND && kind != "ErrorResponse" {
        let kind = truncate(kind, 64);
        let text = format!("the response is a `{kind}` instead of a {}", A::KIND);
        return Err(ResponseError::Malformed(text));
    }
    let status: ResultStatus = serde_json::from_slice(payload.body()).map_err(malformed)?;
    if kind == A::KIND && status.result_code == ResultStatus::OK {
        return serde_json::from_slice(payload.body()).map_err(malformed);
    }
    Err(ResponseError::Rejected {
        code: match status.error_code {
            0 => status.result_code,
            code => code,
        },
        message: truncate(&status.message, MAX_MESSAGE_CHARS),
    })
}

/// Truncates a text to `limit` characters.
pub(super) fn truncate(text: &str, limit: usize) -> String {
    match text.char_indices().nth(limit) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
        None => text.to_owned(),
    }
}

impl fmt::Display for ResponseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResponseError::Rejected { code, message } if message.is_empty() => write!(f, "code {code}"),
            ResponseError::Rejected { code, message } => write!(f, "{message} (code {code})"),
            ResponseError::Malformed(what) => f.write_str(what),
        }
    }
}

impl std::error::Error for ResponseError {}

/// Declares request types of a module. The arguments of the constructor are the fields of the message.
macro_rules! requests {
    ($module:literal; $(
        #[$doc:meta]
        $name:ident -> $response:ident {
            $($(#[$meta:meta])* $field:ident: $type:ty,)*
        }
    )*) => {$(
        #[$doc]
        #[derive(Clone, Debug, serde::Serialize)]
        #[serde(tag = "module", rename = $module, rename_all = "camelCase")]
        pub struct $name {
            headers: std::collections::BTreeMap<(), ()>,
            $($(#[$meta])* $field: $type,)*
        }

        impl $name {
            #[$doc]
            pub fn new($($field: $type,)*) -> Self {
                let headers = std::collections::BTreeMap::new();
                $name { headers, $($field,)* }
            }
        }

        impl crate::nacos::NacosRequest for $name {
            const KIND: &'static str = stringify!($name);
            type Response = $response;
        }
    )*};
}
pub(super) use requests;

/// Declares response types with the fields of each type.
macro_rules! responses {
    ($(
        #[$doc:meta]
        $name:ident {
            $($(#[$meta:meta])* $field:ident: $type:ty,)*
        }
    )*) => {$(
        #[$doc]
        #[derive(Clone, Debug, Default, PartialEq, serde::Deserialize)]
        #[serde(rename_all = "camelCase", default)]
        pub struct $name {
            $($(#[$meta])* pub $field: $type,)*
        }

        impl crate::nacos::NacosResponse for $name {
            const KIND: &'static str = stringify!($name);
        }
    )*};
}
pub(super) use responses;

#[cfg(test)]
mod tests {
    use super::super::setup::HealthCheckResponse;
    use super::*;

    fn read(kind: &str, body: &str) -> Result<HealthCheckResponse, ResponseError> {
        decode_response(&Payload::new(kind, body.to_owned(), HashMap::new()))
    }

    #[test]
    fn a_response_must_have_the_expected_class_and_report_success() {
        read("HealthCheckResponse", "{\"resultCode\":200,\"message\":null}").unwrap();
        read("HealthCheckResponse", "{\"resultCode\":\"200\",\"more\":[1]}").unwrap();
        assert!(matches!(
            read("InstanceResponse", "{}"),
            Err(ResponseError::Malformed(_))
        ));
        assert!(matches!(
            read("HealthCheckResponse", "<html>"),
            Err(ResponseError::Malformed(_))
        ));
        assert!(matches!(read("ErrorResponse", ""), Err(ResponseError::Malformed(_))));
    }

    #[test]
    fn a_rejection_keeps_its_code_in_any_class() {
        for kind in ["ErrorResponse", "HealthCheckResponse"] {
            let body = "{\"resultCode\":500,\"errorCode\":403,\"message\":\"unknown user!\"}";
            let error = read(kind, body).unwrap_err();
            assert_eq!(error.to_string(), "unknown user! (code 403)");
        }
        let long = format!("{{\"resultCode\":500,\"message\":\"{}\"}}", "ä".repeat(5000));
        assert!(read("ErrorResponse", &long).unwrap_err().to_string().len() < 1100);
    }
}
