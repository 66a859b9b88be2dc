//! How a value becomes a message: protobuf methods send it unchanged, all others in a wrapper message.

use bytes::{Bytes, BytesMut};
use orana_core::{GrpcStatus, RpcError};
use orana_wire::triple::{self, RequestWrapper, ResponseWrapper};
use prost::Message;

use super::compression::MessageEncoding;

/// The form of the messages that one side of a call sends.
#[derive(Clone, Debug)]
pub(super) struct MessageFormat {
    pub(super) wrapper: WrapperKind,
    pub(super) compression: MessageEncoding,
    /// Maximum size of a message in bytes.
    pub(super) limit: usize,
}

/// The wrapper of each value.
#[derive(Clone, Debug)]
pub(super) enum WrapperKind {
    /// The value is a protobuf message.
    None,
    /// The value is a complete message with its prefix, and is compressed if that prefix says so.
    Framed,
    /// `TripleRequestWrapper`, with the classes of the parameters.
    Request(Vec<String>),
    /// `TripleResponseWrapper`, with the class of the result.
    Response(String),
}

impl MessageFormat {
    /// Encodes a message with one value.
    pub(super) fn encode(&self, value: Bytes) -> Result<Bytes, RpcError> {
        match &self.wrapper {
            WrapperKind::None => self.frame(value.len(), |out| out.extend_from_slice(&value)),
            WrapperKind::Framed => Ok(value),
            WrapperKind::Request(_) => self.encode_arguments(vec![value]),
            WrapperKind::Response(class) => self.encode_message(&ResponseWrapper {
                serialize_type: "hessian4".to_owned(),
                data: value,
                r#type: class.clone(),
            }),
        }
    }

    /// Encodes a request with the arguments of a Java method.
    pub(super) fn encode_arguments(&self, arguments: Vec<Bytes>) -> Result<Bytes, RpcError> {
        let classes = match &self.wrapper {
            WrapperKind::Request(classes) => classes.clone(),
            WrapperKind::None | WrapperKind::Framed | WrapperKind::Response(_) => Vec::new(),
        };
        self.encode_message(&RequestWrapper::hessian(arguments, classes))
    }

    fn encode_message(&self, message: &impl Message) -> Result<Bytes, RpcError> {
        self.frame(message.encoded_len(), |out| message.encode_raw(out))
    }

    /// Adds the prefix to a message of `length` bytes, and compresses it.
    fn frame(&self, length: usize, write: impl FnOnce(&mut BytesMut)) -> Result<Bytes, RpcError> {
        if length > self.limit {
            let message = format!(
                "a message has {length} bytes, the limit is {}; set `payload`",
                self.limit
            );
            return Err(RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, message));
        }
        let is_compressed = self.compression != MessageEncoding::Identity;
        let mut out = BytesMut::with_capacity(triple::PREFIX_BYTES + if is_compressed { 0 } else { length });
        triple::write_message(&mut out, is_compressed, |out| {
            if is_compressed {
                let mut plain = BytesMut::with_capacity(length);
                write(&mut plain);
                out.extend_from_slice(&self.compression.compress(plain.freeze()));
            } else {
                write(out);
            }
            Ok::<_, RpcError>(())
        })?;
        Ok(out.freeze())
    }
}

/// Takes the only value out of a `TripleRequestWrapper`, in a stream of Java values.
pub(super) fn unwrap_request(message: Bytes) -> Result<Bytes, RpcError> {
    let wrapper = decode_request(message)?;
    match <[Bytes; 1]>::try_from(wrapper.args) {
        Ok([value]) => Ok(value),
        Err(values) => {
            let message = format!("a message of a stream has {} values instead of one", values.len());
            Err(RpcError::from_status(GrpcStatus::INTERNAL, message))
        }
    }
}

/// Decodes a `TripleRequestWrapper` with values in Hessian.
pub(super) fn decode_request(message: Bytes) -> Result<RequestWrapper, RpcError> {
    let wrapper = RequestWrapper::decode(message).map_err(|error| {
        let message = format!("the message is not a `TripleRequestWrapper`: {error}");
        RpcError::from_status(GrpcStatus::INTERNAL, message)
    })?;
    if triple::serialization_is_hessian(&wrapper.serialize_type) {
        return Ok(wrapper);
    }
    let message = format!(
        "serialization `{}` is not supported; use `hessian4`",
        wrapper.serialize_type
    );
    Err(RpcError::from_status(GrpcStatus::UNIMPLEMENTED, message))
}

/// Takes the value out of a `TripleResponseWrapper`.
pub(super) fn unwrap_response(message: Bytes) -> Result<Bytes, RpcError> {
    let wrapper = ResponseWrapper::decode(message).map_err(|error| {
        let message = format!("the message is not a `TripleResponseWrapper`: {error}");
        RpcError::from_status(GrpcStatus::INTERNAL, message)
    })?;
    Ok(wrapper.data)
}
