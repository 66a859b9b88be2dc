//! Reads the messages of a request or a response. Data is taken from the connection only when a message is
//! wanted, so that a slow reader stops its peer.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use h2::{Reason, RecvStream};
use http::HeaderMap;
use orana_core::{GrpcStatus, RpcError, RpcErrorCode};
use orana_wire::triple::{MessageDecoder, MessageError};

use super::compression::MessageEncoding;
use crate::supervision::{BufferClaim, MessageDirection, SupervisedCall, count_message};

/// The messages that one side of a call receives.
pub(super) struct IncomingMessages {
    body: RecvStream,
    decoder: MessageDecoder,
    compression: MessageEncoding,
    /// Maximum size of a message in bytes.
    limit: usize,
    budget: BudgetShare,
}

/// Limits the bytes of incomplete messages on one connection, because flow control has to let long messages
/// pass.
#[derive(Clone, Debug)]
pub(super) struct ReceiveBudget {
    used: Arc<AtomicUsize>,
    limit: usize,
    /// The call that uses this clone, if a supervisor counts its bytes, too.
    supervised: Option<SupervisedCall>,
}

/// The part that one stream uses.
struct BudgetShare {
    budget: ReceiveBudget,
    used: usize,
    claim: Option<Box<dyn BufferClaim>>,
}

impl IncomingMessages {
    pub(super) fn new(
        body: RecvStream,
        compression: MessageEncoding,
        limit: usize,
        budget: ReceiveBudget,
    ) -> IncomingMessages {
        IncomingMessages {
            body,
            decoder: MessageDecoder::new(limit),
            compression,
            limit,
            budget: BudgetShare::new(budget),
        }
    }

    /// The next message. `None` at the end of the stream.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, RpcError> {
        std::future::poll_fn(|cx| self.poll_next(cx)).await
    }

    fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, RpcError>> {
        loop {
            if let Some(message) = self.decoder.next().map_err(invalid_message)? {
                self.budget.release();
                let body = if message.compressed {
                    self.compression.decompress(&message.body, self.limit)?
                } else {
                    message.body
                };
                let call = self.budget.budget.supervised.as_ref();
                return Poll::Ready(Ok(Some(count_message(call, MessageDirection::Incoming, body))));
            }
            match ready!(self.body.poll_data(cx)) {
                Some(Ok(part)) => {
                    self.budget.add(part.len())?;
                    // Fails only after the end of the stream.
                    let _ = self.body.flow_control().release_capacity(part.len());
                    self.decoder.push(part);
                }
                // The peer needs no more messages from this side, but has sent all of its own.
                Some(Err(error)) if error.reason() == Some(Reason::NO_ERROR) => return Poll::Ready(Ok(None)),
                Some(Err(error)) => return Poll::Ready(Err(stream_error(error))),
                None => {
                    self.decoder.finish().map_err(invalid_message)?;
                    return Poll::Ready(Ok(None));
                }
            }
        }
    }

    /// The only message of the stream.
    pub(super) async fn only(&mut self) -> Result<Bytes, RpcError> {
        let invalid = |message| RpcError::from_status(GrpcStatus::INTERNAL, message);
        let message = self.next().await?.ok_or_else(|| invalid("there is no message"))?;
        match self.next().await? {
            None => Ok(message),
            Some(_) => Err(invalid("there is more than one message")),
        }
    }

    /// The trailers after the last message.
    pub(super) async fn trailers(&mut self) -> Result<HeaderMap, RpcError> {
        let trailers = std::future::poll_fn(|cx| self.body.poll_trailers(cx)).await;
        Ok(trailers.map_err(stream_error)?.unwrap_or_default())
    }
}

/// Reads a whole body without messages.
pub(super) async fn read_body(mut body: RecvStream, limit: usize, budget: ReceiveBudget) -> Result<Bytes, RpcError> {
    let mut share = BudgetShare::new(budget);
    let mut whole = BytesMut::new();
    while let Some(part) = body.data().await {
        let part = part.map_err(stream_error)?;
        share.add(part.len())?;
        let _ = body.flow_control().release_capacity(part.len());
        if whole.len() + part.len() > limit {
            let message = format!("the request has more than {limit} bytes; set `payload`");
            return Err(RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, message));
        }
        whole.extend_from_slice(&part);
    }
    Ok(whole.freeze())
}

impl ReceiveBudget {
    pub(super) fn new(limit: usize) -> ReceiveBudget {
        ReceiveBudget {
            used: Arc::default(),
            limit,
            supervised: None,
        }
    }

    /// The same budget, for one call.
    pub(super) fn for_call(&self, supervised: SupervisedCall) -> ReceiveBudget {
        ReceiveBudget {
            supervised: Some(supervised),
            ..self.clone()
        }
    }
}

impl BudgetShare {
    fn new(budget: ReceiveBudget) -> BudgetShare {
        let call = budget.supervised.as_ref();
        BudgetShare {
            claim: call.map(|call| call.claim(MessageDirection::Incoming, 0)),
            used: 0,
            budget,
        }
    }

    fn add(&mut self, bytes: usize) -> Result<(), RpcError> {
        self.used += bytes;
        if let Some(claim) = &mut self.claim {
            claim.set(self.used);
        }
        let used = self.budget.used.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if used <= self.budget.limit {
            return Ok(());
        }
        let message = format!(
            "{used} bytes of incomplete messages arrived on this connection, the limit is {}",
            self.budget.limit
        );
        Err(RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, message))
    }

    fn release(&mut self) {
        if let Some(claim) = &mut self.claim {
            claim.set(0);
        }
        let used = std::mem::take(&mut self.used);
        self.budget.used.fetch_sub(used, Ordering::Relaxed);
    }
}

impl Drop for BudgetShare {
    fn drop(&mut self) {
        self.release();
    }
}

fn invalid_message(error: MessageError) -> RpcError {
    match error {
        MessageError::TooLong { .. } => {
            RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, format!("{error}; set `payload`"))
        }
        error => RpcError::from_status(GrpcStatus::INTERNAL, error.to_string()),
    }
}

/// The error for a stream that the peer or the connection has ended.
pub(super) fn stream_error(error: h2::Error) -> RpcError {
    let message = format!("the connection failed during the call: {error}");
    let failed = match error.reason() {
        _ if error.is_go_away() && error.is_remote() && error.reason() == Some(Reason::NO_ERROR) => {
            RpcError::new(RpcErrorCode::Network, "the peer has closed the connection with GOAWAY")
        }
        _ if error.is_io() || error.is_go_away() => RpcError::new(RpcErrorCode::Network, message),
        Some(Reason::CANCEL) => RpcError::from_status(GrpcStatus::CANCELLED, "the peer cancelled the call"),
        Some(Reason::ENHANCE_YOUR_CALM) => RpcError::from_status(GrpcStatus::RESOURCE_EXHAUSTED, message),
        _ => RpcError::new(RpcErrorCode::Network, message),
    };
    failed.with_source(error)
}
