//! Streams of encoded messages: the request messages in [`EncodedArguments`](crate::EncodedArguments), and
//! the response messages in [`RpcReply`](crate::RpcReply).
//!
//! A stream is read where its messages are needed. A reader that stops reading also stops the writer, so that
//! no stream needs an unlimited buffer. Dropping a stream cancels it.

use std::fmt;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_core::Stream;

use crate::attachments::Attachments;
use crate::error::{RpcError, RpcErrorCode};

/// How arguments, results and messages are encoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum ValueEncoding {
    /// Hessian 2, for Java types.
    #[default]
    Hessian,
    /// One protobuf message.
    Protobuf,
}

/// A stream of encoded messages. It ends after its first error.
pub struct MessageStream {
    /// `None` after the end.
    messages: Option<BoxedMessages>,
}

type BoxedMessages = Pin<Box<dyn Stream<Item = Result<Bytes, RpcError>> + Send>>;

/// The request messages of a call. Clones share them, because a call can have several attempts.
///
/// An attempt takes over all messages, unless an earlier one has read some already.
#[derive(Clone)]
pub(crate) struct RequestMessages(Arc<Mutex<RequestSource>>);

struct RequestSource {
    messages: MessageStream,
    /// The number of the attempt that may read.
    attempt: u64,
    /// Whether a message or the end was read.
    is_started: bool,
}

/// The messages for one attempt.
struct AttemptMessages {
    source: RequestMessages,
    attempt: u64,
}

/// The response messages of a call. One of the clones can take them.
#[derive(Clone)]
pub(crate) struct ResponseMessages(Arc<Mutex<Option<MessageStream>>>);

/// The attachments of a response that arrive after the reply: its head can be late, and its trailers follow the last
/// message. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct StreamAttachments(Arc<Mutex<Attachments>>);

impl StreamAttachments {
    /// Adds attachments. They replace earlier ones with the same names.
    pub fn extend(&self, arrived: &Attachments) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        arrived.iter().for_each(|(name, text)| all.set(name, text));
    }

    /// Adds the attachments that have arrived so far to `earlier`.
    pub(crate) fn added_to(&self, mut earlier: Attachments) -> Attachments {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().for_each(|(name, text)| earlier.set(name, text));
        earlier
    }
}

impl MessageStream {
    /// Creates a stream of messages.
    pub fn new(messages: impl Stream<Item = Result<Bytes, RpcError>> + Send + 'static) -> MessageStream {
        MessageStream {
            messages: Some(Box::pin(messages)),
        }
    }

    /// The next message. `None` at the end, and after an error.
    pub async fn next(&mut self) -> Option<Result<Bytes, RpcError>> {
        std::future::poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }
}

impl Stream for MessageStream {
    type Item = Result<Bytes, RpcError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(messages) = &mut self.messages else {
            return Poll::Ready(None);
        };
        let next = messages.as_mut().poll_next(cx);
        if matches!(next, Poll::Ready(None | Some(Err(_)))) {
            // Releases everything that the stream holds.
            self.messages = None;
        }
        next
    }
}

impl RequestMessages {
    pub(crate) fn new(messages: MessageStream) -> RequestMessages {
        RequestMessages(Arc::new(Mutex::new(RequestSource {
            messages,
            attempt: 0,
            is_started: false,
        })))
    }

    /// The messages for a new attempt. An earlier attempt gets no message any more.
    pub(crate) fn open(&self) -> Result<MessageStream, RpcError> {
        let mut source = self.lock();
        if source.is_started {
            let message = "the call cannot be repeated: messages of its stream were sent already";
            return Err(RpcError::new(RpcErrorCode::Validation, message));
        }
        source.attempt += 1;
        Ok(MessageStream::new(AttemptMessages {
            source: self.clone(),
            attempt: source.attempt,
        }))
    }

    pub(crate) fn is_started(&self) -> bool {
        self.lock().is_started
    }

    /// A panic of the stream leaves nothing half done.
    fn lock(&self) -> MutexGuard<'_, RequestSource> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Stream for AttemptMessages {
    type Item = Result<Bytes, RpcError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut source = self.source.lock();
        if source.attempt != self.attempt {
            let message = "another attempt sends the messages of this call";
            return Poll::Ready(Some(Err(RpcError::new(RpcErrorCode::Validation, message))));
        }
        let next = Pin::new(&mut source.messages).poll_next(cx);
        source.is_started |= next.is_ready();
        next
    }
}

impl ResponseMessages {
    pub(crate) fn new(messages: MessageStream) -> ResponseMessages {
        ResponseMessages(Arc::new(Mutex::new(Some(messages))))
    }

    pub(crate) fn take(&self) -> Option<MessageStream> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

impl fmt::Debug for MessageStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MessageStream")
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    /// The texts `a` and `b`, then an error.
    struct Letters(Vec<Result<Bytes, RpcError>>);

    impl Stream for Letters {
        type Item = Result<Bytes, RpcError>;

        fn poll_next(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Self::Item>> {
            Poll::Ready(self.0.pop())
        }
    }

    fn letters() -> MessageStream {
        let failed = RpcError::new(RpcErrorCode::Network, "gone");
        MessageStream::new(Letters(vec![
            Ok("c".into()),
            Err(failed),
            Ok("b".into()),
            Ok("a".into()),
        ]))
    }

    fn next(messages: &mut MessageStream) -> Option<Result<Bytes, RpcError>> {
        match Pin::new(messages).poll_next(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(next) => next,
            Poll::Pending => panic!("the messages are known"),
        }
    }

    #[test]
    fn a_stream_ends_after_its_first_error() {
        let mut messages = letters();
        assert_eq!(next(&mut messages).unwrap().unwrap(), "a");
        assert_eq!(next(&mut messages).unwrap().unwrap(), "b");
        assert!(next(&mut messages).unwrap().is_err());
        assert!(next(&mut messages).is_none());
    }

    #[test]
    fn a_call_can_be_repeated_until_its_first_message_was_read() {
        let request = RequestMessages::new(letters());
        let mut first = request.open().unwrap();
        let mut second = request.open().unwrap();
        assert!(!request.is_started());
        assert!(
            next(&mut first).unwrap().is_err(),
            "the second attempt sends the messages"
        );
        assert_eq!(next(&mut second).unwrap().unwrap(), "a");
        assert!(request.is_started() && request.open().is_err());
        assert_eq!(next(&mut second).unwrap().unwrap(), "b");
    }

    #[test]
    fn the_messages_of_a_response_are_taken_once() {
        let response = ResponseMessages::new(letters());
        assert!(response.clone().take().is_some() && response.take().is_none());
    }
}
