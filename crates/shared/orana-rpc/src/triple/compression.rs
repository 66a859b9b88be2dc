//! Compression of messages: `gzip` and `identity`.

use std::io::{Read, Write};

use bytes::Bytes;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use orana_core::{GrpcStatus, RpcError, RpcErrorCode};

/// An encoding of the header `grpc-encoding`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum MessageEncoding {
    /// No compression.
    #[default]
    Identity,
    /// Gzip.
    Gzip,
}

impl MessageEncoding {
    /// The encodings that this side can read, for the header `grpc-accept-encoding`.
    pub(super) const ACCEPTED: &str = "gzip";

    /// The encoding with this name. `None` if it is not supported.
    pub(super) fn from_name(name: &str) -> Option<MessageEncoding> {
        match name.trim() {
            "" | "identity" => Some(MessageEncoding::Identity),
            "gzip" => Some(MessageEncoding::Gzip),
            _ => None,
        }
    }

    /// Whether a request names gzip in its header `grpc-accept-encoding`.
    pub(super) fn is_gzip_accepted(headers: &http::HeaderMap) -> bool {
        let values = headers.get_all("grpc-accept-encoding").into_iter();
        let mut names = values
            .filter_map(|value| value.to_str().ok())
            .flat_map(|value| value.split(','));
        names.any(|name| name.trim() == "gzip")
    }

    /// The name in headers, unless messages are not compressed.
    pub(super) fn header(self) -> Option<&'static str> {
        match self {
            MessageEncoding::Identity => None,
            MessageEncoding::Gzip => Some("gzip"),
        }
    }

    /// Compresses `body`.
    pub(super) fn compress(self, body: Bytes) -> Bytes {
        match self {
            MessageEncoding::Identity => body,
            MessageEncoding::Gzip => {
                let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
                // Writing to a vector cannot fail.
                let _ = encoder.write_all(&body);
                encoder.finish().unwrap_or_default().into()
            }
        }
    }

    /// Decompresses `body` to at most `limit` bytes.
    pub(super) fn decompress(self, body: &Bytes, limit: usize) -> Result<Bytes, RpcError> {
        let rejected = |message: String| RpcError::new(RpcErrorCode::Serialization, message);
        match self {
            MessageEncoding::Identity => Err(rejected(
                "a message is compressed, but the header `grpc-encoding` is missing".to_owned(),
            )),
            MessageEncoding::Gzip => {
                let mut plain = Vec::new();
                let most = u64::try_from(limit).unwrap_or(u64::MAX).saturating_add(1);
                let read = GzDecoder::new(&body[..]).take(most).read_to_end(&mut plain);
                read.map_err(|error| rejected(format!("cannot decompress a message: {error}")))?;
                if plain.len() > limit {
                    let message = format!("a message has more than {limit} bytes when it is decompressed");
                    return Err(RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, message));
                }
                Ok(plain.into())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_survive_compression_and_the_limit_holds_after_it() {
        let text = Bytes::from(vec![b'x'; 100_000]);
        let packed = MessageEncoding::Gzip.compress(text.clone());
        assert!(packed.len() < 1000);
        assert_eq!(MessageEncoding::Gzip.decompress(&packed, 100_000).unwrap(), text);
        let error = MessageEncoding::Gzip.decompress(&packed, 99_999).unwrap_err();
        assert!(error.message().contains("more than 99999 bytes"), "{error}");
        assert!(MessageEncoding::Gzip.decompress(&text, 10).is_err());
        assert!(MessageEncoding::Identity.decompress(&packed, 10).is_err());
        assert_eq!(MessageEncoding::from_name("snappy"), None);
    }
}
