//! Functions for methods with protobuf messages and for streams. The code that `#[orana::service]` generates
//! uses them; services that implement [`Service`](crate::Service) themselves can do the same.
//!
//! | kind of the method | request | response |
//! |---|---|---|
//! | unary | [`encode_message`], [`decode_message`] | [`encode_message_reply`], [`decode_message_reply`] |
//! | streaming | [`protobuf_requests`], [`request_stream`] | [`protobuf_responses`], [`response_messages`] |
//!
//! The messages of a stream are bytes. [`encode_protobuf_stream`] and [`decode_protobuf_stream`] convert them
//! for protobuf types, [`encode_hessian_stream`] and [`decode_hessian_stream`] for Java types.

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use orana_core::{EncodedArguments, GrpcStatus, MessageStream, RpcError, RpcErrorCode, RpcReply, ValueEncoding};
use orana_wire::hessian::{Encoder, FromHessian, ToHessian, from_bytes};
use prost::Message;

use crate::encode_buffer;

/// Encodes the argument of a method with protobuf messages.
pub fn encode_message(message: &impl Message) -> EncodedArguments {
    EncodedArguments::protobuf(message.encode_to_vec().into())
}

/// Decodes the argument of a method with protobuf messages.
///
/// # Errors
/// The argument is not a message of this type.
pub fn decode_message<M: Message + Default>(arguments: &EncodedArguments) -> Result<M, RpcError> {
    decode(arguments.bytes().clone())
}

/// Encodes the result of a method with protobuf messages.
pub fn encode_message_reply(message: &impl Message) -> RpcReply {
    RpcReply::protobuf(message.encode_to_vec().into())
}

/// Decodes the result of a method with protobuf messages.
///
/// # Errors
/// The result is not a message of this type.
pub fn decode_message_reply<M: Message + Default>(reply: &RpcReply) -> Result<M, RpcError> {
    decode(reply.bytes().clone())
}

/// The stream of request messages that a call of a method with [`MethodKind`](orana_core::MethodKind)
/// `ClientStream` or `BidirectionalStream` carries.
///
/// # Errors
/// The call has plain arguments, or an earlier attempt has read messages.
pub fn request_stream(arguments: &EncodedArguments) -> Result<MessageStream, RpcError> {
    arguments.messages().unwrap_or_else(|| {
        Err(RpcError::new(
            RpcErrorCode::Validation,
            "the call has no stream of messages",
        ))
    })
}

/// The stream of response messages.
///
/// # Errors
/// The reply has a single value, or its messages were taken already.
pub fn response_messages(reply: &RpcReply) -> Result<MessageStream, RpcError> {
    reply
        .take_messages()
        .ok_or_else(|| RpcError::new(RpcErrorCode::Validation, "the reply has no stream of messages"))
}

/// Encodes a stream of protobuf messages.
pub fn encode_protobuf_stream<M: Message>(
    messages: impl Stream<Item = Result<M, RpcError>> + Send + 'static,
) -> MessageStream {
    MessageStream::new(messages.map(|message| message.map(|message| Bytes::from(message.encode_to_vec()))))
}

/// Decodes a stream of protobuf messages.
pub fn decode_protobuf_stream<M: Message + Default>(
    messages: MessageStream,
) -> impl Stream<Item = Result<M, RpcError>> + Send + Unpin {
    messages.map(|message| decode(message?))
}

/// Encodes a stream of Java values.
pub fn encode_hessian_stream<T: ToHessian>(
    messages: impl Stream<Item = Result<T, RpcError>> + Send + 'static,
) -> MessageStream {
    let encode = |value: T| {
        encode_buffer::encode_bytes(|out| value.to_hessian(&mut Encoder::new(out))).map_err(|error| {
            let message = format!("cannot encode a message: {error}");
            RpcError::new(RpcErrorCode::Serialization, message).with_source(error)
        })
    };
    MessageStream::new(messages.map(move |message| message.and_then(encode)))
}

/// Decodes a stream of Java values.
pub fn decode_hessian_stream<T: FromHessian>(
    messages: MessageStream,
) -> impl Stream<Item = Result<T, RpcError>> + Send + Unpin {
    messages.map(|message| {
        from_bytes(&message?).map_err(|error| {
            let message = format!("cannot decode a message: {error}");
            RpcError::new(RpcErrorCode::Serialization, message).with_source(error)
        })
    })
}

/// Creates the arguments of a call from protobuf messages.
pub fn protobuf_requests<M: Message>(
    messages: impl Stream<Item = Result<M, RpcError>> + Send + 'static,
) -> EncodedArguments {
    EncodedArguments::stream(ValueEncoding::Protobuf, encode_protobuf_stream(messages))
}

/// Creates the reply of a service from protobuf messages.
pub fn protobuf_responses<M: Message>(messages: impl Stream<Item = Result<M, RpcError>> + Send + 'static) -> RpcReply {
    RpcReply::stream(ValueEncoding::Protobuf, encode_protobuf_stream(messages))
}

fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, RpcError> {
    M::decode(bytes).map_err(|error| {
        let message = format!("cannot decode a protobuf message: {error}");
        RpcError::from_status(GrpcStatus::INTERNAL, message).with_source(error)
    })
}
