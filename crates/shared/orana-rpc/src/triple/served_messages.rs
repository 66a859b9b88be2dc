//! The response messages of a running call: produced within its context, until its time is over.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::task::{Context as TaskContext, Poll};

use bytes::Bytes;
use futures_util::Stream;
use orana_core::{GrpcStatus, MessageStream, RpcError};
use tokio::time::{Instant, Sleep, sleep_until};

use crate::context::Context;
use crate::request_task::panic_error;

/// The stream of a service, which can use [`Context::current`] and can panic.
pub(super) struct ServedMessages {
    messages: MessageStream,
    context: Context,
    deadline: Option<Pin<Box<Sleep>>>,
}

impl ServedMessages {
    pub(super) fn new(messages: MessageStream, context: Context) -> ServedMessages {
        let deadline = context
            .deadline()
            .map(|deadline| Box::pin(sleep_until(Instant::from_std(deadline))));
        ServedMessages {
            messages,
            context,
            deadline,
        }
    }
}

impl Stream for ServedMessages {
    type Item = Result<Bytes, RpcError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        if this
            .deadline
            .as_mut()
            .is_some_and(|deadline| deadline.as_mut().poll(cx).is_ready())
        {
            return Poll::Ready(Some(Err(time_is_over())));
        }
        let messages = &mut this.messages;
        let polled = this
            .context
            .enter(|| catch_unwind(AssertUnwindSafe(|| Pin::new(messages).poll_next(cx))));
        polled.unwrap_or_else(|panic| Poll::Ready(Some(Err(panic_error(&*panic, &this.context)))))
    }
}

/// The status of a call that did not end in time.
pub(super) fn time_is_over() -> RpcError {
    RpcError::from_status(GrpcStatus::DEADLINE_EXCEEDED, "the call deadline was exceeded")
}
