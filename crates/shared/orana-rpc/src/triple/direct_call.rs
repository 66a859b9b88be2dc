//! One gRPC call whose messages the program reads and writes as bytes.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::{Request, Uri};
use orana_core::{Attachments, BoxFuture, MessageStream, RpcError, RpcReply, ValueEncoding};
use tokio::time::{Instant, sleep_until, timeout};

use super::compression::MessageEncoding;
use super::direct_connection::ConnectionResources;
use super::incoming_messages::IncomingMessages;
use super::message_format::{MessageFormat, WrapperKind};
use super::request::{read_compression, read_timeout, request_stream};
use super::request_handler::incomplete_request;
use super::response::{ResponseSender, send_status};
use super::served_messages::time_is_over;
use crate::supervision::{CallPermit, SupervisedCall};

/// An admitted call. Its request messages come without their five-byte prefix. Its response messages must have theirs,
/// so that many calls can share one message without a copy.
pub struct DirectCall {
    uri: Uri,
    permit: CallPermit,
    deadline: Option<Instant>,
    messages: IncomingMessages,
    sender: ResponseSender,
    resources: Arc<ConnectionResources>,
}

impl DirectCall {
    /// Sends the rejection if there is no call.
    pub(super) fn read(
        request: Request<RecvStream>,
        respond: SendResponse<Bytes>,
        supervised: SupervisedCall,
        resources: Arc<ConnectionResources>,
    ) -> Option<DirectCall> {
        let (head, body) = request.into_parts();
        let compression = match read_compression(&head.headers) {
            Ok(compression) => compression,
            Err(error) => {
                log_failure(send_status(respond, &error, &Attachments::new()));
                return None;
            }
        };
        let limits = resources.limits;
        let budget = resources.receive_budget.for_call(supervised.clone());
        let format = MessageFormat {
            wrapper: WrapperKind::Framed,
            compression: match MessageEncoding::is_gzip_accepted(&head.headers) {
                true => MessageEncoding::Gzip,
                false => MessageEncoding::Identity,
            },
            limit: limits.max_message_bytes,
        };
        Some(DirectCall {
            uri: head.uri,
            permit: Arc::clone(&supervised.permit),
            deadline: read_timeout(&head.headers).and_then(|timeout| Instant::now().checked_add(timeout)),
            messages: IncomingMessages::new(body, compression, limits.max_message_bytes, budget),
            sender: ResponseSender {
                respond,
                headers: Attachments::new(),
                format,
                max_wait: limits.idle_timeout,
                budget: Arc::clone(&resources.send_budget),
                supervised: Some(supervised),
            },
            resources,
        })
    }

    /// `/SERVICE/METHOD`.
    pub fn path(&self) -> &str {
        self.uri.path()
    }

    /// What the supervisor has returned for this call.
    pub fn permit(&self) -> &CallPermit {
        &self.permit
    }

    /// Whether response messages may be compressed with gzip.
    pub fn accepts_gzip(&self) -> bool {
        self.sender.format.compression == MessageEncoding::Gzip
    }

    /// Ends the call with the status of `error`.
    pub fn reject(self, error: &RpcError) {
        log_failure(self.sender.send_error(error, &Attachments::new()));
    }

    /// Reads the only request message, and sends what `respond` makes of it. `respond` does not start after the
    /// caller's deadline. Once it has started, it is completed.
    pub fn serve_unary<F>(self, respond: impl FnOnce(Bytes) -> F + Send + 'static) -> BoxFuture<'static, ()>
    where
        F: Future<Output = Result<Bytes, RpcError>> + Send,
    {
        let DirectCall {
            deadline,
            mut messages,
            sender,
            resources,
            ..
        } = self;
        Box::pin(async move {
            let received = async {
                if resources.send_budget.is_low() {
                    Box::pin(resources.send_budget.wait_for_room()).await;
                }
                messages.only().await
            };
            let received = timeout(resources.limits.idle_timeout, received).await;
            let response = match received.unwrap_or_else(|_| Err(incomplete_request())) {
                Ok(_) if deadline.is_some_and(|deadline| deadline <= Instant::now()) => Err(time_is_over()),
                Ok(request) => {
                    resources.handled_bytes.fetch_add(request.len(), Relaxed);
                    respond(request).await
                }
                Err(error) => Err(error),
            };
            let response_bytes = response.as_ref().map_or(0, Bytes::len);
            resources.handled_bytes.fetch_add(response_bytes, Relaxed);
            log_failure(
                sender
                    .send_result(response.map(RpcReply::protobuf), &Attachments::new())
                    .await,
            );
        })
    }

    /// Sends the stream that `respond` makes of the request messages. That stream is dropped when the caller cancels
    /// the call, stops reading, or reaches its deadline.
    pub fn serve_stream(self, respond: impl FnOnce(MessageStream) -> MessageStream) -> BoxFuture<'static, ()> {
        let DirectCall {
            deadline,
            messages,
            sender,
            ..
        } = self;
        let mut responses = respond(request_stream(messages, ValueEncoding::Protobuf));
        if let Some(deadline) = deadline {
            responses = end_at(responses, deadline);
        }
        Box::pin(async move { log_failure(sender.send_stream(responses, Attachments::new).await) })
    }
}

fn end_at(messages: MessageStream, deadline: Instant) -> MessageStream {
    MessageStream::new(futures_util::stream::unfold(messages, move |mut messages| async move {
        let next = tokio::select! {
            biased;
            () = sleep_until(deadline) => Err(time_is_over()),
            next = messages.next() => next?,
        };
        Some((next, messages))
    }))
}

fn log_failure(sent: Result<(), h2::Error>) {
    if let Err(error) = sent {
        tracing::debug!(%error, "the response was not sent");
    }
}
