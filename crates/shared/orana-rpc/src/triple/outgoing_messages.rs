//! Sends messages as fast as the peer reads them.

use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use h2::{Reason, SendStream};
use orana_core::{MessageStream, RpcError};
use tokio::time::timeout;

use super::send_budget::SendBudget;

/// A single message up to this size is passed to the connection at once.
const SMALL_MESSAGE: usize = 64 << 10;

/// Sends the only message of a request or response. A long one is sent in parts as the peer reads them.
///
/// # Errors
/// The stream has ended, the peer has read nothing for `max_wait`, or the message exceeds `budget`.
pub(super) async fn send_only_message(
    stream: &mut SendStream<Bytes>,
    message: Bytes,
    end: bool,
    max_wait: Duration,
    budget: Option<&SendBudget>,
) -> Result<(), h2::Error> {
    match message.len() > SMALL_MESSAGE {
        true => send_in_window(stream, message, end, max_wait, budget).await,
        false => stream.send_data(message, end),
    }
}

/// Why a stream of messages was not sent completely.
#[derive(Debug)]
pub(super) enum SendFailure {
    /// The source of the messages failed, or a message cannot be sent.
    Source(RpcError),
    /// The peer or the connection has ended the stream.
    Stream(h2::Error),
}

/// Sends all messages, each when the peer has room for it.
pub(super) async fn send_messages(
    stream: &mut SendStream<Bytes>,
    mut messages: MessageStream,
    encode: impl Fn(Bytes) -> Result<Bytes, RpcError>,
    max_wait: Duration,
    budget: Option<&SendBudget>,
) -> Result<(), SendFailure> {
    loop {
        let next = tokio::select! {
            next = messages.next() => next,
            reason = poll_fn(|cx| stream.poll_reset(cx)) => {
                return Err(SendFailure::Stream(reason.map_or_else(|error| error, h2::Error::from)));
            }
        };
        let Some(message) = next else {
            return Ok(());
        };
        let message = message.and_then(&encode).map_err(SendFailure::Source)?;
        let sent = send_in_window(stream, message, false, max_wait, budget).await;
        sent.map_err(SendFailure::Stream)?;
    }
}

/// Sends bytes within the window of the peer.
async fn send_in_window(
    stream: &mut SendStream<Bytes>,
    mut bytes: Bytes,
    end: bool,
    max_wait: Duration,
    budget: Option<&SendBudget>,
) -> Result<(), h2::Error> {
    // Each part keeps the whole message in memory. The number of streams limits the short messages.
    let permit = budget
        .filter(|_| bytes.len() > SMALL_MESSAGE)
        .map(|budget| budget.try_acquire(bytes.len()));
    if matches!(permit, Some(None)) {
        stream.send_reset(Reason::ENHANCE_YOUR_CALM);
        return Err(Reason::ENHANCE_YOUR_CALM.into());
    }
    while !bytes.is_empty() {
        stream.reserve_capacity(bytes.len());
        while stream.capacity() == 0 {
            match timeout(max_wait, poll_fn(|cx| stream.poll_capacity(cx))).await {
                Ok(Some(capacity)) => drop(capacity?),
                Ok(None) => return Err(Reason::CANCEL.into()),
                Err(_) => {
                    stream.send_reset(Reason::CANCEL);
                    return Err(Reason::CANCEL.into());
                }
            }
        }
        let part = bytes.split_to(stream.capacity().min(bytes.len()));
        stream.send_data(part, end && bytes.is_empty())?;
    }
    Ok(())
}
