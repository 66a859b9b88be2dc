//! The messages of one gRPC call to a Nacos server, in both directions, and the status at its end.

use bytes::{Bytes, BytesMut};
use h2::client::ResponseFuture;
use h2::{RecvStream, SendStream};
use http::{HeaderMap, StatusCode};
use orana_core::GrpcStatus;
use orana_wire::nacos::{MAX_MESSAGE_BYTES, Payload, ResponseError};
use orana_wire::triple::{MessageDecoder, PREFIX_BYTES, decode_status_message, status_of_http, write_message};

use super::error::NacosRequestError;

/// The maximum number of messages in a row for which the server has no room. One acknowledgement is sent for
/// each service, and all services can change at once.
const MAX_BLOCKED_MESSAGES: usize = 16_384;

/// A running call. Dropping it cancels the call.
pub(super) struct GrpcCall {
    request: SendStream<Bytes>,
    /// Counts up to [`MAX_BLOCKED_MESSAGES`].
    blocked_messages: usize,
    response_head: ResponseFuture,
    /// `None` until the head has arrived.
    response: Option<RecvStream>,
    decoder: MessageDecoder,
}

impl GrpcCall {
    pub(super) fn new(request: SendStream<Bytes>, response_head: ResponseFuture) -> GrpcCall {
        GrpcCall {
            request,
            blocked_messages: 0,
            response_head,
            response: None,
            decoder: MessageDecoder::new(MAX_MESSAGE_BYTES),
        }
    }

    /// Sends the only message of a unary call, and returns the response.
    pub(super) async fn exchange(mut self, request: &Payload) -> Result<Payload, NacosRequestError> {
        // If the server has ended the call already, the response contains the reason.
        let _ = self.request.send_data(encode(request)?, true);
        match self.receive().await? {
            Some(response) if self.receive().await?.is_none() => Ok(response),
            _ => Err(malformed("the server has not sent exactly one response")),
        }
    }

    /// Queues a message of a stream.
    ///
    /// # Errors
    /// The stream has ended, or the server does not read it.
    pub(super) fn send(&mut self, message: &Payload) -> Result<(), NacosRequestError> {
        let message = encode(message)?;
        self.request.reserve_capacity(message.len());
        self.blocked_messages = match self.request.capacity() {
            0 => self.blocked_messages + 1,
            _ => 0,
        };
        if self.blocked_messages > MAX_BLOCKED_MESSAGES {
            return Err(NacosRequestError::Lost(
                "the server does not read acknowledgements".into(),
            ));
        }
        let sent = self.request.send_data(message, false);
        sent.map_err(|_| NacosRequestError::Lost("the stream is closed".into()))
    }

    /// The next message of the server; `None` if it has ended the call with success. Cancel safe. Must not
    /// be called after the end or an error.
    pub(super) async fn receive(&mut self) -> Result<Option<Payload>, NacosRequestError> {
        let response = match &mut self.response {
            Some(response) => response,
            missing => {
                let (head, body) = (&mut self.response_head).await?.into_parts();
                if let Some(status) = read_status(&head.headers) {
                    return status.map(|()| None);
                }
                if head.status != StatusCode::OK {
                    let status = status_of_http(head.status.as_u16());
                    return Err(status_error(status, format!("HTTP status {}", head.status)));
                }
                missing.insert(body)
            }
        };
        loop {
            if let Some(message) = self.decoder.next().map_err(malformed)? {
                return match message.compressed {
                    true => Err(malformed("a message is compressed, which the client has not offered")),
                    false => Payload::read(&message.body).map(Some).map_err(malformed),
                };
            }
            let Some(part) = response.data().await.transpose()? else {
                let status = response.trailers().await?.as_ref().and_then(read_status);
                status.ok_or_else(|| NacosRequestError::Lost("the response has ended without a status".into()))??;
                return self.decoder.finish().map(|()| None).map_err(malformed);
            };
            response.flow_control().release_capacity(part.len())?;
            self.decoder.push(part);
        }
    }
}

impl From<h2::Error> for NacosRequestError {
    fn from(error: h2::Error) -> NacosRequestError {
        NacosRequestError::Lost(error.to_string())
    }
}

fn encode(message: &Payload) -> Result<Bytes, NacosRequestError> {
    let body = message.write();
    let mut bytes = BytesMut::with_capacity(PREFIX_BYTES + body.len());
    write_message(&mut bytes, false, |bytes| match body.len() {
        ..=MAX_MESSAGE_BYTES => {
            bytes.extend_from_slice(&body);
            Ok(())
        }
        size => Err(malformed(format!(
            "the request has {size} bytes, the limit is {MAX_MESSAGE_BYTES}"
        ))),
    })?;
    Ok(bytes.freeze())
}

/// The end of a call, if the headers or trailers of the response contain it.
fn read_status(headers: &HeaderMap) -> Option<Result<(), NacosRequestError>> {
    let code = headers.get("grpc-status")?;
    if code == "0" {
        return Some(Ok(()));
    }
    let code = code.to_str().ok().and_then(|code| code.parse().ok());
    let status = code.map_or(GrpcStatus::UNKNOWN, GrpcStatus);
    let text = match headers.get("grpc-message").filter(|text| !text.is_empty()) {
        Some(text) => decode_status_message(text.as_bytes()).chars().take(200).collect(),
        None => format!("gRPC status {status}"),
    };
    Some(Err(status_error(status, text)))
}

/// Converts a gRPC status that comes from the transport, or from a server that is not Nacos.
fn status_error(status: GrpcStatus, message: String) -> NacosRequestError {
    const ABORTED: GrpcStatus = GrpcStatus(10);
    match status {
        GrpcStatus::UNAVAILABLE | GrpcStatus::CANCELLED | GrpcStatus::UNKNOWN | ABORTED => {
            NacosRequestError::Lost(message)
        }
        GrpcStatus::DEADLINE_EXCEEDED => NacosRequestError::TimedOut,
        GrpcStatus::PERMISSION_DENIED | GrpcStatus::UNAUTHENTICATED => {
            NacosRequestError::Fault(ResponseError::Refused { code: 403, message })
        }
        _ => malformed(message),
    }
}

fn malformed(reason: impl ToString) -> NacosRequestError {
    NacosRequestError::Fault(ResponseError::Malformed(reason.to_string()))
}
