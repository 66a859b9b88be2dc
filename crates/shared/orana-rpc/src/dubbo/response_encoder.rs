//! Encodes the result of a call with the same result kinds and statuses as a Java provider.

use bytes::{BufMut, Bytes, BytesMut};
use orana_core::{Attachments, Exception, ReplyLayout, RpcError, RpcErrorCode, RpcReply};
use orana_wire::dubbo::frame::{finish_frame, oversized_body_message, start_frame};
use orana_wire::dubbo::response::put_error;
use orana_wire::dubbo::version::PROTOCOL_VERSION;
use orana_wire::dubbo::{FrameHeader, ResponseStatus};
use orana_wire::hessian::{Decoder, Encoder};

use super::frame_writer::{FlushMode, FrameWriter, WriteRejected};
use crate::arguments::ArgumentError;
use crate::exception;
use crate::json::JsonTooLong;
use crate::reply::{reply_attachments, write_attachments};
use crate::request_task::RequestOutcome;

/// How to encode the response to a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResponseOptions {
    /// The id of the request.
    pub(super) id: i64,
    /// Whether the caller expects a response.
    pub(super) two_way: bool,
    /// Whether the caller supports attachments.
    pub(super) with_attachments: bool,
    /// Maximum size of a body in bytes.
    pub(super) max_payload: usize,
}

/// Writes the response with `attachments` to a connection, if the caller expects one.
pub(super) fn respond(
    writer: &FrameWriter,
    response_options: ResponseOptions,
    (result, attachments): &RequestOutcome,
    flush_mode: FlushMode,
) -> Result<(), WriteRejected> {
    if response_options.two_way {
        let put = |out: &mut _| write_response(response_options, result, attachments, out);
        return writer.write(flush_mode, put);
    }
    if let Err(error) = result {
        tracing::debug!(%error, "one-way call failed");
    }
    Ok(())
}

fn write_response(
    response_options: ResponseOptions,
    result: &Result<RpcReply, RpcError>,
    attachments: &Attachments,
    out: &mut BytesMut,
) {
    match result {
        Ok(reply) => write_reply(response_options, reply, attachments, out),
        Err(error) => match error.exception() {
            Some(exception) => write_exception(response_options, exception, attachments, out),
            None => put_error(response_options.id, error_status(error), &error.to_string(), out),
        },
    }
}

/// The status for a call that was rejected or not completed.
fn error_status(error: &RpcError) -> ResponseStatus {
    let source = std::error::Error::source(error);
    match error.code() {
        _ if source.is_some_and(|source| source.is::<ArgumentError>()) => ResponseStatus::BAD_REQUEST,
        // Like any other response over the limit.
        _ if source.is_some_and(|source| source.is::<JsonTooLong>()) => ResponseStatus::SERIALIZATION_ERROR,
        RpcErrorCode::MethodNotFound => ResponseStatus::BAD_REQUEST,
        RpcErrorCode::Serialization => ResponseStatus::BAD_RESPONSE,
        RpcErrorCode::TimeoutTerminate => ResponseStatus::SERVER_TIMEOUT,
        _ => ResponseStatus::SERVICE_ERROR,
    }
}

fn write_reply(response_options: ResponseOptions, reply: &RpcReply, attachments: &Attachments, out: &mut BytesMut) {
    let bytes = reply.bytes();
    let (with_value, with_map) = match reply.layout() {
        ReplyLayout::Null => (false, false),
        ReplyLayout::NullWithAttachments => (false, true),
        ReplyLayout::Value => (true, false),
        ReplyLayout::ValueWithAttachments => (true, true),
    };
    // The encoded attachments of the result are reused if nothing is added to them.
    if with_map && response_options.with_attachments && attachments.is_empty() {
        let kind = if with_value { 4 } else { 5 };
        return write_result(response_options, kind, bytes, None, out);
    }
    let value = match (with_value, with_map) {
        (false, _) => &[][..],
        (true, false) => bytes,
        (true, true) => value_without_attachments(bytes),
    };
    let kind = if with_value { 1 } else { 2 };
    if !with_map && reply.separate_attachments().is_empty() {
        return write_result(response_options, kind, value, Some(attachments), out);
    }
    let mut all = reply_attachments(reply);
    for (name, text) in attachments.iter() {
        all.set(name, text);
    }
    write_result(response_options, kind, value, Some(&all), out);
}

fn value_without_attachments(bytes: &Bytes) -> &[u8] {
    let mut input = Decoder::new(bytes);
    match input.skip() {
        Ok(()) => bytes.get(..bytes.len() - input.rest().len()).unwrap_or(bytes),
        Err(_) => bytes,
    }
}

fn write_exception(
    response_options: ResponseOptions,
    thrown: &Exception,
    attachments: &Attachments,
    out: &mut BytesMut,
) {
    match exception::encode_exception(thrown) {
        Ok(object) => write_result(response_options, 0, &object, Some(attachments), out),
        Err(error) => put_error(
            response_options.id,
            ResponseStatus::BAD_RESPONSE,
            &error.to_string(),
            out,
        ),
    }
}

/// Appends a result. `kind` is the result kind without attachments; if `attachments` is `None`, `bytes`
/// already contain them.
fn write_result(
    response_options: ResponseOptions,
    kind: i32,
    bytes: &[u8],
    attachments: Option<&Attachments>,
    out: &mut BytesMut,
) {
    out.reserve(64 + bytes.len());
    let frame = start_frame(&FrameHeader::response(response_options.id, ResponseStatus::OK), out);
    let attachments = attachments.filter(|_| response_options.with_attachments);
    Encoder::new(out).int(if attachments.is_some() { kind + 3 } else { kind });
    out.put_slice(bytes);
    if let Some(attachments) = attachments {
        let own = attachments.iter().filter(|(name, _)| *name != "dubbo");
        write_attachments(own.chain([("dubbo", PROTOCOL_VERSION)]), &mut Encoder::new(out));
    }
    if let Err(length) = finish_frame(out, frame, response_options.max_payload) {
        let text = oversized_body_message(u32::try_from(length).unwrap_or(u32::MAX), response_options.max_payload);
        put_error(response_options.id, ResponseStatus::SERIALIZATION_ERROR, &text, out);
    }
}
