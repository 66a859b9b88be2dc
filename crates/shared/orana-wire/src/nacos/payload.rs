//! The only message of the gRPC service: a type name, headers and a JSON body. Written by hand after
//! the three messages in `nacos_grpc_service.proto`, which has no package.

use std::collections::HashMap;
use std::fmt;

use bytes::Bytes;

/// A message in either direction.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Payload {
    /// Type name and headers.
    #[prost(message, optional, tag = "2")]
    pub metadata: Option<Metadata>,
    /// The body.
    #[prost(message, optional, tag = "3")]
    pub body: Option<Any>,
}

/// Describes the body.
#[derive(Clone, PartialEq, prost::Message)]
#[prost(skip_debug)]
pub struct Metadata {
    /// Simple name of the Java class of the body, for example `InstanceRequest` or `ErrorResponse`.
    #[prost(string, tag = "3")]
    pub kind: String,
    /// Request headers, including the user's access token.
    #[prost(map = "string, string", tag = "7")]
    pub headers: HashMap<String, String>,
    /// The sender's own address.
    #[prost(string, tag = "8")]
    pub client_ip: String,
}

/// `google.protobuf.Any`; only the value is used.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Any {
    /// Unused; Nacos leaves it empty.
    #[prost(string, tag = "1")]
    pub type_url: String,
    /// JSON in UTF-8.
    #[prost(bytes = "bytes", tag = "2")]
    pub value: Bytes,
}

impl Payload {
    /// Creates a message. `kind` is the type name of the body.
    pub fn new(kind: &str, body: impl Into<Bytes>, headers: HashMap<String, String>) -> Payload {
        Payload {
            metadata: Some(Metadata {
                kind: kind.to_owned(),
                headers,
                client_ip: String::new(),
            }),
            body: Some(Any {
                type_url: String::new(),
                value: body.into(),
            }),
        }
    }

    /// Decodes a message.
    ///
    /// # Errors
    /// The bytes are not a message, or there are more than [`super::MAX_MESSAGE_BYTES`].
    pub fn read(bytes: &[u8]) -> Result<Payload, String> {
        if bytes.len() > super::MAX_MESSAGE_BYTES {
            return Err(format!("message too large: {} bytes", bytes.len()));
        }
        prost::Message::decode(bytes).map_err(|error| error.to_string())
    }

    /// Encodes the message.
    pub fn write(&self) -> Vec<u8> {
        prost::Message::encode_to_vec(self)
    }

    /// The size of the encoded message in bytes.
    pub fn encoded_size(&self) -> usize {
        prost::Message::encoded_len(self)
    }

    /// The type name; empty if it is missing.
    pub fn kind(&self) -> &str {
        self.metadata
            .as_ref()
            .map(|metadata| &*metadata.kind)
            .unwrap_or_default()
    }

    /// The body; empty if it is missing.
    pub fn body(&self) -> &[u8] {
        self.body.as_ref().map(|body| &*body.value).unwrap_or_default()
    }
}

/// Shows only the names of the headers, since one of them is the access token.
impl fmt::Debug for Metadata {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metadata")
            .field("kind", &self.kind)
            .field("headers", &self.headers.keys())
            .field("client_ip", &self.client_ip)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The same message as encoded by another implementation (r-nacos).
    #[test]
    fn the_field_numbers_match_nacos() {
        let headers = HashMap::from([("k".to_owned(), "v".to_owned())]);
        let mut payload = Payload::new("T", "{}", headers);
        if let Some(metadata) = &mut payload.metadata {
            metadata.client_ip = "1.1.1.1".into();
        }
        let bytes = payload.write();
        let expected = b"\x12\x14\x1a\x01T\x3a\x06\x0a\x01k\x12\x01v\x42\x071.1.1.1\x1a\x04\x12\x02{}";
        assert_eq!(bytes, expected);
        assert_eq!(Payload::read(&bytes).unwrap(), payload);
    }

    #[test]
    fn a_token_is_not_shown() {
        let headers = HashMap::from([("accessToken".to_owned(), "secret".to_owned())]);
        let shown = format!("{:?}", Payload::new("T", "{}", headers));
        assert!(shown.contains("accessToken") && !shown.contains("secret"), "{shown}");
    }

    #[test]
    fn missing_fields_are_empty() {
        let payload = Payload::read(b"").unwrap();
        assert_eq!((payload.kind(), payload.body()), ("", &b""[..]));
    }
}
