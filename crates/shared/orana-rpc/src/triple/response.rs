//! Writes the response to a Triple request.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use h2::SendStream;
use h2::server::SendResponse;
use http::{HeaderMap, HeaderName, HeaderValue, Response};
use orana_core::{Attachments, GrpcStatus, MessageStream, ReplyLayout, RpcError, RpcReply};
use orana_wire::triple;

use super::message_format::{MessageFormat, WrapperKind};
use super::outgoing_messages::{SendFailure, send_messages, send_only_message};
use super::send_budget::SendBudget;
use crate::exception::encode_exception;
use crate::supervision::{MessageDirection, SupervisedCall, count_message};

const CONTENT_TYPE: HeaderValue = HeaderValue::from_static("application/grpc+proto");
const GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");
const GRPC_MESSAGE: HeaderName = HeaderName::from_static("grpc-message");
const GRPC_ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const EXCEPTION_CODE: HeaderName = HeaderName::from_static("tri-exception-code");

/// The encoding of null.
const NULL: Bytes = Bytes::from_static(b"N");

/// The code of an exception without a status of its own (`CommonConstants.BIZ_EXCEPTION`).
const BUSINESS_EXCEPTION: u8 = 3;

/// Maximum length of the text of a status. Long headers would exceed the limits of clients.
const MAX_STATUS_TEXT: usize = 1024;

/// Sends the response to one request.
pub(super) struct ResponseSender {
    pub(super) respond: SendResponse<Bytes>,
    /// The initial metadata.
    pub(super) headers: Attachments,
    pub(super) format: MessageFormat,
    /// Maximum time in which the caller reads nothing.
    pub(super) max_wait: Duration,
    pub(super) budget: Arc<SendBudget>,
    pub(super) supervised: Option<SupervisedCall>,
}

impl ResponseSender {
    /// Sends the result of a call with a single response message.
    pub(super) async fn send_result(
        mut self,
        result: Result<RpcReply, RpcError>,
        attachments: &Attachments,
    ) -> Result<(), h2::Error> {
        let (value, exception_code) = match result {
            Ok(reply) => (value_of(&reply), None),
            Err(error) => match self.exception(&error) {
                Some((object, code)) => (object, Some(code)),
                None => return self.send_error(&error, attachments),
            },
        };
        let message = match self.encode(value) {
            Ok(message) => message,
            Err(error) => return self.send_error(&error, attachments),
        };
        let mut stream = self.send_head(exception_code)?;
        send_only_message(&mut stream, message, false, self.max_wait, Some(&self.budget)).await?;
        stream.send_trailers(trailers(GrpcStatus::OK, "", attachments))
    }

    /// Sends a stream of messages. `attachments` is called at its end.
    pub(super) async fn send_stream(
        mut self,
        messages: MessageStream,
        attachments: impl FnOnce() -> Attachments,
    ) -> Result<(), h2::Error> {
        let mut stream = self.send_head(None)?;
        let encode = |message| self.encode(message);
        let sent = send_messages(&mut stream, messages, encode, self.max_wait, Some(&self.budget)).await;
        let trailers = match sent {
            Ok(()) => trailers(GrpcStatus::OK, "", &attachments()),
            Err(SendFailure::Source(error)) => trailers(error.status(), status_text(&error), &attachments()),
            Err(SendFailure::Stream(error)) => return Err(error),
        };
        stream.send_trailers(trailers)
    }

    /// Sends the status of an error without a message.
    pub(super) fn send_error(mut self, error: &RpcError, attachments: &Attachments) -> Result<(), h2::Error> {
        if self.headers.is_empty() {
            return send_status(self.respond, error, attachments);
        }
        let mut stream = self.send_head(None)?;
        stream.send_trailers(trailers(error.status(), status_text(error), attachments))
    }

    fn encode(&self, value: Bytes) -> Result<Bytes, RpcError> {
        let message = self.format.encode(value)?;
        Ok(count_message(
            self.supervised.as_ref(),
            MessageDirection::Outgoing,
            message,
        ))
    }

    /// Java methods answer with an exception object, all others with a status.
    fn exception(&self, error: &RpcError) -> Option<(Bytes, u8)> {
        if !matches!(self.format.wrapper, WrapperKind::Response(_)) {
            return None;
        }
        let object = encode_exception(error.exception()?).ok()?;
        let code = match error.status() {
            GrpcStatus::UNKNOWN => BUSINESS_EXCEPTION,
            status => status.0,
        };
        Some((object, code))
    }

    fn send_head(&mut self, exception_code: Option<u8>) -> Result<SendStream<Bytes>, h2::Error> {
        let mut head = Response::new(());
        let headers = head.headers_mut();
        headers.insert(http::header::CONTENT_TYPE, CONTENT_TYPE);
        if let Some(code) = exception_code {
            headers.insert(EXCEPTION_CODE, HeaderValue::from(u16::from(code)));
        }
        if let Some(name) = self.format.compression.header() {
            headers.insert(GRPC_ENCODING, HeaderValue::from_static(name));
        }
        triple::write_attachments(&self.headers, |name, value| insert(headers, name, value));
        self.respond.send_response(head, false)
    }
}

/// Sends the status of an error without a message.
pub(super) fn send_status(
    mut respond: SendResponse<Bytes>,
    error: &RpcError,
    attachments: &Attachments,
) -> Result<(), h2::Error> {
    let mut head = Response::new(());
    *head.headers_mut() = trailers(error.status(), status_text(error), attachments);
    head.headers_mut().insert(http::header::CONTENT_TYPE, CONTENT_TYPE);
    respond.send_response(head, true).map(drop)
}

/// The text of the status for an error: the message of the exception, or of the error itself. The caller
/// knows method and address.
pub(super) fn status_text(error: &RpcError) -> &str {
    let text = match error.exception() {
        Some(exception) => exception.message.as_deref().unwrap_or(&exception.class),
        None => error.message(),
    };
    text.get(..text.floor_char_boundary(MAX_STATUS_TEXT)).unwrap_or(text)
}

/// Adds a header. Values that HTTP does not allow are left out; attachments never have such.
pub(super) fn insert(headers: &mut HeaderMap, name: &str, value: &str) {
    if let (Ok(name), Ok(value)) = (
        HeaderName::from_bytes(name.as_bytes()),
        HeaderValue::from_bytes(value.as_bytes()),
    ) {
        headers.insert(name, value);
    }
}

fn trailers(status: GrpcStatus, message: &str, attachments: &Attachments) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(GRPC_STATUS, HeaderValue::from(u16::from(status.0)));
    if !message.is_empty() {
        insert(
            &mut headers,
            GRPC_MESSAGE.as_str(),
            &triple::encode_status_message(message),
        );
    }
    triple::write_attachments(attachments, |name, value| insert(&mut headers, name, value));
    headers
}

/// The value of a reply without its attachments.
fn value_of(reply: &RpcReply) -> Bytes {
    match reply.layout() {
        ReplyLayout::Null | ReplyLayout::NullWithAttachments => NULL,
        ReplyLayout::Value | ReplyLayout::ValueWithAttachments => reply.bytes().clone(),
    }
}
