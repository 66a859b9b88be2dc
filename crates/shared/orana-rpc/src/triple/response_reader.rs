//! Reads the response to a call: one message, or a stream of them, and the status at the end.

use bytes::Bytes;
use h2::RecvStream;
use h2::client::ResponseFuture;
use http::{HeaderMap, Response};
use orana_core::{
    Attachments, GrpcStatus, ReplyLayout, RpcError, RpcErrorCode, RpcReply, StreamAttachments, ValueEncoding,
};
use orana_wire::triple;

use super::channel::network_error;
use super::compression::MessageEncoding;
use super::incoming_messages::{IncomingMessages, ReceiveBudget, stream_error};
use super::message_format::unwrap_response;
use super::request::{header_text, read_attachments};
use crate::exception::decode_exception;

/// A response whose head has arrived.
pub(super) struct ResponseReader {
    headers: HeaderMap,
    messages: IncomingMessages,
    encoding: ValueEncoding,
}

/// The response to a call with a stream of response messages.
pub(super) enum ResponseSource {
    /// The head has not arrived yet.
    Head(ResponseFuture),
    /// The messages are arriving.
    Body(Box<ResponseReader>),
}

impl ResponseReader {
    /// Reads the head of a response.
    pub(super) fn new(
        response: Response<RecvStream>,
        encoding: ValueEncoding,
        limit: usize,
    ) -> Result<ResponseReader, RpcError> {
        let (head, body) = response.into_parts();
        let header = |name| header_text(&head.headers, name);
        if header("grpc-status").is_some() {
            check_status(&head.headers)?;
        }
        if !header("content-type").is_some_and(|kind| kind.starts_with("application/grpc")) {
            let message = format!("the provider responded with HTTP {} and no gRPC response", head.status);
            return Err(RpcError::from_status(
                triple::status_of_http(head.status.as_u16()),
                message,
            ));
        }
        let compression = header("grpc-encoding").unwrap_or_default();
        let compression = MessageEncoding::from_name(compression).ok_or_else(|| {
            let message = format!("the response has the unknown encoding `{compression}`");
            RpcError::new(RpcErrorCode::Serialization, message)
        })?;
        Ok(ResponseReader {
            messages: IncomingMessages::new(body, compression, limit, ReceiveBudget::new(usize::MAX)),
            headers: head.headers,
            encoding,
        })
    }

    /// Reads a response with one message.
    pub(super) async fn only_message(mut self) -> Result<RpcReply, RpcError> {
        let invalid = |message| RpcError::new(RpcErrorCode::Serialization, format!("invalid response: {message}"));
        let message = self.messages.next().await?;
        if message.is_some() && self.messages.next().await?.is_some() {
            return Err(invalid("it has more than one message"));
        }
        let trailers = self.finish().await?;
        let message = message.ok_or_else(|| invalid("it has no message"))?;
        let reply = match self.encoding {
            ValueEncoding::Protobuf => RpcReply::protobuf(message),
            ValueEncoding::Hessian => {
                let value = unwrap_response(message)?;
                if let Some(code) = header_text(&self.headers, "tri-exception-code").filter(|code| *code != "0") {
                    return Err(exception(value, code));
                }
                match &value[..] {
                    b"N" => RpcReply::null(),
                    _ => RpcReply::new(ReplyLayout::Value, value),
                }
            }
        };
        // gRPC servers can send metadata before and after the message.
        let mut attachments = read_attachments(&self.headers);
        for (name, value) in read_attachments(&trailers).iter() {
            attachments.set(name, value);
        }
        Ok(reply.with_attachments(attachments))
    }

    /// Reads the status after the last message.
    async fn finish(&mut self) -> Result<HeaderMap, RpcError> {
        let trailers = self.messages.trailers().await?;
        if header_text(&self.headers, "grpc-status").is_none() {
            check_status(&trailers)?;
        }
        Ok(trailers)
    }
}

impl ResponseSource {
    /// The attachments that have arrived.
    pub(super) fn attachments(&self) -> Attachments {
        match self {
            ResponseSource::Head(_) => Attachments::new(),
            ResponseSource::Body(reader) => read_attachments(&reader.headers),
        }
    }

    /// The next message. `None` after the last one, if the status is OK. Adds the attachments that arrive to
    /// `collected`.
    pub(super) async fn next(
        &mut self,
        encoding: ValueEncoding,
        limit: usize,
        collected: &StreamAttachments,
    ) -> Result<Option<Bytes>, RpcError> {
        if let ResponseSource::Head(response) = self {
            let response = response.await.map_err(stream_error)?;
            *self = ResponseSource::Body(Box::new(ResponseReader::new(response, encoding, limit)?));
            collected.extend(&self.attachments());
        }
        let ResponseSource::Body(reader) = self else {
            return Ok(None);
        };
        let Some(message) = reader.messages.next().await? else {
            collected.extend(&read_attachments(&reader.finish().await?));
            return Ok(None);
        };
        match encoding {
            ValueEncoding::Protobuf => Ok(Some(message)),
            ValueEncoding::Hessian => unwrap_response(message).map(Some),
        }
    }
}

/// The exception that a Java method has thrown, with its status unless it has none of its own.
fn exception(object: Bytes, code: &str) -> RpcError {
    let error = decode_exception(object);
    match code.parse().map(GrpcStatus) {
        Ok(status) if status != GrpcStatus::INVALID_ARGUMENT => error.with_status(status),
        _ => error,
    }
}

/// Returns the error that the headers `grpc-status` and `grpc-message` describe.
fn check_status(headers: &HeaderMap) -> Result<(), RpcError> {
    let status = header_text(headers, "grpc-status");
    let Some(status) = status.and_then(|status| status.trim().parse().ok()).map(GrpcStatus) else {
        return Err(network_error("the provider ended the response without a status"));
    };
    if status == GrpcStatus::OK {
        return Ok(());
    }
    let message = headers.get("grpc-message");
    let message = message.map(|value| triple::decode_status_message(value.as_bytes()));
    Err(RpcError::from_status(status, message.unwrap_or_default()))
}
