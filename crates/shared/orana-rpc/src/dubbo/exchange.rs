//! Sends a request on an open connection and interprets its response. Calls and callbacks do the same in
//! opposite directions.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{CallOptions, Invocation, RpcError, RpcErrorCode, RpcReply};
use orana_wire::dubbo::event::put_heartbeat_response;
use orana_wire::dubbo::frame::oversized_body_message;
use orana_wire::dubbo::{ControlEvent, FrameHeader};
use tokio::time::Instant;

use super::frame_writer::{FlushMode, FrameWriter, WriteRejected};
use super::pending_requests::{PendingRequest, PendingRequests, ResponseFailure, ResponseFrame};
use super::prepared_method::PreparedMethod;
use super::provider_connection::{ProviderConnection, network_error};
use super::response_decoder;
use crate::context::CALLBACK_ARGUMENT;

/// Effectively infinite.
pub(super) const NO_DEADLINE: Duration = Duration::from_secs(1 << 30);

/// The time left for an attempt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeBudget {
    pub(crate) remaining: Duration,
    pub(crate) started: Instant,
    pub(crate) deadline: Instant,
}

/// The parts of a connection that send requests.
pub(super) struct RequestSender<'c> {
    pub(super) writer: &'c FrameWriter,
    pub(super) pending: &'c Arc<PendingRequests>,
    /// Maximum size of a body in bytes.
    pub(super) max_payload: usize,
}

impl TimeBudget {
    /// The budget of an attempt that starts now: the timeout of the call or the `configured` one, limited by
    /// the deadline.
    pub(crate) fn new(options: &CallOptions, configured: Duration) -> Result<TimeBudget, RpcError> {
        let started = Instant::now();
        let mut remaining = options.timeout.unwrap_or(configured);
        if let Some(deadline) = options.deadline {
            let whole = Instant::from_std(deadline).saturating_duration_since(started);
            if whole.is_zero() {
                let message = "the deadline of the call passed before this attempt";
                return Err(RpcError::new(RpcErrorCode::TimeoutTerminate, message));
            }
            remaining = remaining.min(whole);
        }
        Ok(TimeBudget {
            remaining,
            started,
            deadline: started.checked_add(remaining).unwrap_or(started + NO_DEADLINE),
        })
    }
}

impl RequestSender<'_> {
    /// Queues a request that is answered until the deadline of `budget`. Returns `None` if no response is
    /// expected.
    pub(super) fn send(
        &self,
        prepared: &PreparedMethod,
        invocation: &Invocation,
        budget: TimeBudget,
    ) -> Result<Option<PendingRequest>, RpcError> {
        let pending = match invocation.options.one_way || prepared.one_way {
            true => None,
            false => Some(self.pending.insert(budget.started, budget.deadline)?),
        };
        // A request is sent at once if no other is likely to follow. The process may exit after a one-way call.
        let is_only_request = match &pending {
            Some(pending) => pending.is_only_request,
            None => self.pending.count() == 0,
        };
        let flush_mode = match is_only_request {
            true => FlushMode::Now,
            false => FlushMode::Batched,
        };
        // One-way requests have no response, so the id is irrelevant.
        let header = FrameHeader::request(pending.as_ref().map_or(0, PendingRequest::id), pending.is_some());
        let written = self.writer.write(flush_mode, |out| {
            prepared.write_request(&header, invocation, budget.remaining, self.max_payload, out)
        });
        match written {
            Ok(Ok(())) => {}
            Ok(Err(length)) => {
                let length = u32::try_from(length).unwrap_or(u32::MAX);
                return Err(oversized_error(length, self.max_payload));
            }
            Err(WriteRejected::Closed) => return Err(network_error("the connection was closed").with_unsent(true)),
            Err(WriteRejected::Full) => {
                let message = format!("the peer does not read: {} bytes are unsent", self.writer.len());
                return Err(RpcError::new(RpcErrorCode::LimitExceeded, message));
            }
        }
        if pending.as_ref().is_some_and(|pending| pending.moves_next_check) {
            self.writer.task_waker().wake();
        }
        Ok(pending)
    }
}

/// Converts the result of waiting for a response of at most `max_payload` bytes.
pub(super) fn decode_outcome(
    outcome: Result<ResponseFrame, ResponseFailure>,
    budget: TimeBudget,
    max_payload: usize,
) -> Result<RpcReply, RpcError> {
    match outcome {
        Ok(response) => response_decoder::decode_response(response),
        Err(ResponseFailure::TimedOut) => {
            let message = format!("no response within {:?}", budget.remaining);
            Err(RpcError::new(RpcErrorCode::Timeout, message))
        }
        Err(ResponseFailure::Oversized(header)) => Err(oversized_error(header.length, max_payload)),
        Err(ResponseFailure::ConnectionLost(reason)) => Err(reason),
    }
}

fn oversized_error(length: u32, max_payload: usize) -> RpcError {
    let message = oversized_body_message(length, max_payload);
    RpcError::new(RpcErrorCode::Serialization, message)
}

/// Calls a provider and waits for the response, if one is expected. `callbacks` is the maximum number of
/// callbacks of one interface that the provider may hold.
pub(super) async fn call_provider(
    connection: &ProviderConnection,
    prepared: &PreparedMethod,
    invocation: &Invocation,
    budget: TimeBudget,
    callbacks: usize,
) -> Result<RpcReply, RpcError> {
    let numbered;
    let invocation = match invocation.callbacks.is_empty() {
        true => invocation,
        false => {
            // Register callbacks first, because the provider may use them before it responds.
            connection.listeners.update(&invocation.callbacks, callbacks)?;
            numbered = with_callback_ids(invocation);
            &numbered
        }
    };
    let sender = RequestSender {
        writer: &connection.writer,
        pending: &connection.calls,
        max_payload: connection.options.max_payload,
    };
    match sender.send(prepared, invocation, budget)? {
        Some(pending) => decode_outcome(pending.await, budget, sender.max_payload),
        None => Ok(RpcReply::null()),
    }
}

/// Adds the attachments with the ids of the callback arguments.
fn with_callback_ids(invocation: &Invocation) -> Invocation {
    let mut invocation = invocation.clone();
    for argument in std::mem::take(&mut invocation.callbacks) {
        let name = format!("{CALLBACK_ARGUMENT}{}", argument.index);
        let number = argument.listener.id().to_string();
        invocation.attachments.set(name, number);
    }
    invocation
}

/// Answers a heartbeat. Returns the received event.
pub(super) fn handle_event(writer: &FrameWriter, header: &FrameHeader, body: &[u8]) -> ControlEvent {
    let event = ControlEvent::read(header, body);
    if header.needs_response() && matches!(event, ControlEvent::Heartbeat | ControlEvent::Other) {
        let put = |out: &mut _| put_heartbeat_response(header, body, out);
        let _ = writer.write(FlushMode::Deferred, put);
    }
    event
}
