//! The head of a request: service, method and parameter types. One Hessian value for each argument and the
//! map of attachments follow in the same stream.

use super::descriptor::{DescriptorError, ParameterDescriptor};
use super::version::PROTOCOL_VERSION;
use crate::hessian::{DecodeError, Decoder, Encoder};

/// Why the head of a request could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HeadDecodeError {
    /// The body contains other values than expected.
    #[error(transparent)]
    Malformed(#[from] DecodeError),
    /// The parameter types are invalid.
    #[error(transparent)]
    Descriptor(#[from] DescriptorError),
}

/// The method that a request calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvocationHead {
    /// The protocol version of the caller. It decides whether the response may contain attachments.
    pub protocol_version: String,
    /// The interface. The attachment `path` is more precise, if present.
    pub path: String,
    /// The version of the service. `0.0.0` and an empty text mean no version.
    pub version: String,
    /// The method.
    pub method: String,
    /// The parameter types.
    pub descriptor: ParameterDescriptor,
}

impl InvocationHead {
    /// Creates the head of a request in our protocol version. A service without a version is `0.0.0` on
    /// the wire.
    pub fn new(path: &str, version: Option<&str>, method: &str, descriptor: ParameterDescriptor) -> Self {
        InvocationHead {
            protocol_version: PROTOCOL_VERSION.to_owned(),
            path: path.to_owned(),
            version: version.unwrap_or("0.0.0").to_owned(),
            method: method.to_owned(),
            descriptor,
        }
    }

    /// Reads the head. The decoder is then positioned at the first argument.
    pub fn read(input: &mut Decoder<'_>) -> Result<Self, HeadDecodeError> {
        let mut text = || -> Result<String, DecodeError> {
            if input.null()? {
                return Ok(String::new());
            }
            Ok(input.text()?.into_owned())
        };
        Ok(InvocationHead {
            protocol_version: text()?,
            path: text()?,
            version: text()?,
            method: text()?,
            descriptor: ParameterDescriptor::parse(&text()?)?,
        })
    }

    /// Appends the head. One value for each parameter must follow, then the attachments.
    pub fn write(&self, out: &mut Encoder<'_>) {
        out.text(&self.protocol_version);
        out.text(&self.path);
        out.text(&self.version);
        out.text(&self.method);
        out.text(self.descriptor.as_str());
    }
}
