//! Serves one gRPC request: reads it, runs the call, and sends the response.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::request::Parts;
use http::{Request, Response, StatusCode};
use orana_core::{
    Attachments, MessageStream, MethodKind, ReplyLayout, RpcError, RpcErrorCode, RpcReply, ValueEncoding,
};
use orana_wire::triple;
use tokio::time::{sleep_until, timeout};

use super::compression::MessageEncoding;
use super::incoming_messages::{IncomingMessages, ReceiveBudget, read_body};
use super::message_format::{MessageFormat, WrapperKind};
use super::outgoing_messages::{SendFailure, send_messages, send_only_message};
use super::plain_http::{self, JsonBody};
use super::request::{RequestHead, TripleTarget};
use super::response::{ResponseSender, send_status};
use super::send_budget::SendBudget;
use super::served_messages::{ServedMessages, time_is_over};
use super::server_connection::{ArrivingRequest, CertificateName};
use crate::context::Context;
use crate::dubbo::server::ServerState;
use crate::request_task::{MethodCall, RequestTask};

/// Serves a request: gRPC, or JSON.
pub(super) async fn handle_request(
    arriving: ArrivingRequest,
    peer: SocketAddr,
    request: Request<RecvStream>,
    respond: SendResponse<Bytes>,
    budget: ReceiveBudget,
    send_budget: Arc<SendBudget>,
) {
    let shared = Arc::clone(arriving.shared());
    let (mut parts, body) = request.into_parts();
    if !is_grpc(&parts.headers) {
        return Box::pin(handle_plain_request(
            arriving,
            peer,
            &parts,
            body,
            respond,
            budget,
            send_budget,
        ))
        .await;
    }
    let received = async {
        let head = RequestHead::read(&parts, &shared, Instant::now())?;
        if send_budget.is_low() {
            Box::pin(send_budget.wait_for_room()).await;
        }
        let compression = head.compression;
        let mut messages = IncomingMessages::new(body, compression, shared.options.max_payload, budget);
        let target = match head.find_triple_method() {
            Some(method) => head.triple_call(method, messages).await?,
            None => head.java_call(messages.only().await?)?,
        };
        Ok((target, compression))
    };
    // A request may be incomplete for as long as a connection may be silent.
    let received = timeout(shared.options.idle_timeout, received).await;
    let received = received.unwrap_or_else(|_| Err(incomplete_request()));
    let _active = arriving.into_active();
    let sent = match received {
        Ok((TripleTarget::Echo(argument), compression)) => {
            let echo = RpcReply::new(ReplyLayout::Value, argument);
            let wrapper = WrapperKind::Response("java.lang.Object".to_owned());
            let sender = response_sender(respond, &shared, wrapper, compression, send_budget);
            sender.send_result(Ok(echo), &Attachments::new()).await
        }
        Ok((TripleTarget::Call(call), compression)) => {
            let wrapper = response_wrapper(&call);
            let certificate_name = parts.extensions.get::<CertificateName>().map(|name| name.0.clone());
            let context = Context::over_http2(call.invocation.clone(), peer).with_certificate_name(certificate_name);
            // A stream can stay open for days.
            parts.headers = http::HeaderMap::new();
            serve_call(
                *call,
                context,
                response_sender(respond, &shared, wrapper, compression, send_budget),
            )
            .await
        }
        Err(error) => {
            tracing::debug!(%peer, path = parts.uri.path(), %error, "call rejected");
            send_status(respond, &error, &Attachments::new())
        }
    };
    if let Err(error) = sent {
        tracing::debug!(%peer, path = parts.uri.path(), %error, "the response was not sent");
    }
}

/// The status of a request whose message has not arrived within the idle timeout.
pub(super) fn incomplete_request() -> RpcError {
    RpcError::new(RpcErrorCode::Timeout, "the request did not arrive completely in time")
}

/// Whether a request is a gRPC call.
pub(super) fn is_grpc(headers: &http::HeaderMap) -> bool {
    let content_type = headers.get(http::header::CONTENT_TYPE);
    content_type.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc"))
}

/// Serves a request with JSON.
async fn handle_plain_request(
    arriving: ArrivingRequest,
    peer: SocketAddr,
    parts: &Parts,
    body: RecvStream,
    mut respond: SendResponse<Bytes>,
    budget: ReceiveBudget,
    send_budget: Arc<SendBudget>,
) {
    let shared = Arc::clone(arriving.shared());
    let max_wait = shared.options.idle_timeout;
    let received = async {
        send_budget.wait_for_room().await;
        read_body(body, shared.options.max_payload, budget).await
    };
    let received = timeout(max_wait, received).await;
    let _active = arriving.into_active();
    let response = match received {
        Ok(Ok(body)) => plain_http::respond(&shared, peer, parts, body).await,
        Ok(Err(error)) => plain_http::failure(StatusCode::PAYLOAD_TOO_LARGE, error.message()),
        Err(_) => plain_http::failure(StatusCode::REQUEST_TIMEOUT, "the request is incomplete"),
    };
    let (head, body) = response.into_parts();
    let sent = async {
        let mut stream = respond.send_response(Response::from_parts(head, ()), false)?;
        let events = match body {
            JsonBody::Complete(json) => {
                return send_only_message(&mut stream, json, true, max_wait, Some(&send_budget)).await;
            }
            JsonBody::Events(events) => events,
        };
        // A stream can compute for a long time, so it leaves the task of the connection.
        tokio::task::yield_now().await;
        match send_messages(&mut stream, events, Ok, max_wait, Some(&send_budget)).await {
            Err(SendFailure::Stream(error)) => Err(error),
            Ok(()) | Err(SendFailure::Source(_)) => stream.send_data(Bytes::new(), true),
        }
    };
    if let Err(error) = sent.await {
        tracing::debug!(%peer, path = parts.uri.path(), %error, "the response was not sent");
    }
}

fn response_sender(
    respond: SendResponse<Bytes>,
    shared: &ServerState,
    wrapper: WrapperKind,
    compression: MessageEncoding,
    budget: Arc<SendBudget>,
) -> ResponseSender {
    ResponseSender {
        respond,
        headers: Attachments::new(),
        format: MessageFormat {
            wrapper,
            compression,
            limit: shared.options.max_payload,
        },
        max_wait: shared.options.idle_timeout,
        budget,
        supervised: None,
    }
}

fn response_wrapper(call: &MethodCall) -> WrapperKind {
    match call.export.definition.methods.get(call.method) {
        Some(method) if method.encoding == ValueEncoding::Protobuf => WrapperKind::None,
        Some(method) => WrapperKind::Response(triple::class_name(&method.returns).into_owned()),
        None => WrapperKind::Response(String::new()),
    }
}

/// Runs a call and sends its response.
///
/// A call with streams is dropped when the caller cancels it or its time is over. Other calls are completed,
/// as with `dubbo://`, because a method of an existing service may not expect to stop halfway.
async fn serve_call(call: MethodCall, context: Context, mut sender: ResponseSender) -> Result<(), h2::Error> {
    let kind = call.invocation.method().kind;
    let task = RequestTask::new(call, sender.format.limit, |_, _| context.clone());
    if kind == MethodKind::Unary {
        let (result, attachments) = task.run().await;
        sender.headers = context.take_response_headers();
        return sender.send_result(result, &attachments).await;
    }
    // A stream can compute for a long time, so it leaves the task of the connection.
    tokio::task::yield_now().await;
    let expired = async {
        match context.deadline() {
            Some(deadline) => sleep_until(deadline.into()).await,
            None => std::future::pending().await,
        }
    };
    let (result, mut attachments) = tokio::select! {
        outcome = task.run() => outcome,
        () = expired => (Err(time_is_over()), Attachments::new()),
        cancelled = poll_fn(|cx| sender.respond.poll_reset(cx)) => {
            return Err(cancelled.map_or_else(|error| error, h2::Error::from));
        }
    };
    sender.headers = context.take_response_headers();
    match result.and_then(|reply| check_reply(reply, kind)) {
        Ok((_, Some(messages))) => {
            let messages = MessageStream::new(ServedMessages::new(messages, context.clone()));
            // The service can set attachments until the end of the stream.
            let all_attachments = || {
                for (name, value) in context.take_response_attachments().iter() {
                    attachments.set(name, value);
                }
                attachments
            };
            sender.send_stream(messages, all_attachments).await
        }
        Ok((reply, None)) => sender.send_result(Ok(reply), &attachments).await,
        Err(error) => sender.send_error(&error, &attachments),
    }
}

/// Takes the messages out of the reply of a method with a response stream.
fn check_reply(reply: RpcReply, kind: MethodKind) -> Result<(RpcReply, Option<MessageStream>), RpcError> {
    let messages = reply.take_messages();
    if messages.is_some() == kind.has_response_stream() {
        return Ok((reply, messages));
    }
    let message = match kind.has_response_stream() {
        true => "the service returned no stream of messages",
        false => "the service returned a stream instead of a value",
    };
    Err(RpcError::new(RpcErrorCode::Unknown, message))
}
