//! Runs one call of a service within its context and converts panics into errors.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context as TaskContext, Poll, Waker, ready};
use std::time::Instant;

use orana_core::{Attachments, BoxFuture, Invocation, RpcError, RpcErrorCode, RpcReply};

use crate::context::Context;
use crate::exception;
use crate::exporter::ExportEntry;
use crate::generic::{self, GenericMode};
use crate::service::CallPlacement;

/// A received call of a service method.
#[derive(Debug)]
pub(crate) struct MethodCall {
    pub(crate) export: Arc<ExportEntry>,
    /// The index of the method.
    pub(crate) method: usize,
    pub(crate) invocation: Invocation,
    /// The format of the result, if this is a generic call.
    pub(crate) generic: Option<GenericMode>,
}

/// The result of a call and the response attachments.
pub(crate) type RequestOutcome = (Result<RpcReply, RpcError>, Attachments);

/// A running call.
///
/// A panic of the service becomes the response to this call, except in programs built with `panic = "abort"`.
pub(crate) struct RequestTask {
    call: BoxFuture<'static, Result<RpcReply, RpcError>>,
    context: Context,
    placement: CallPlacement,
    generic: Option<GenericMode>,
    /// Maximum size of a response body in bytes.
    max_payload: usize,
}

impl RequestTask {
    /// Creates the task of a call. `context` creates its context. Nothing runs before the first poll.
    pub(crate) fn new(
        call: MethodCall,
        limit: usize,
        context: impl FnOnce(Invocation, &Arc<ExportEntry>) -> Context,
    ) -> RequestTask {
        let context = context(call.invocation, &call.export);
        let definition = call.export.definition.methods.get(call.method);
        RequestTask {
            placement: definition.map(|method| method.placement).unwrap_or_default(),
            call: Box::pin(invoke_export(call.export, context.clone())),
            context,
            generic: call.generic,
            max_payload: limit,
        }
    }

    pub(crate) fn placement(&self) -> CallPlacement {
        self.placement
    }

    /// Runs the call, unless its deadline has passed.
    pub(crate) async fn run(self) -> RequestOutcome {
        if self.placement == CallPlacement::BlockingPool {
            return self.run_on_blocking_pool().await;
        }
        match self.expired(Instant::now()) {
            Some(expired) => expired,
            None => self.await,
        }
    }

    /// Returns the response to a call whose deadline passed before it started.
    pub(crate) fn expired(&self, now: Instant) -> Option<RequestOutcome> {
        let deadline = self.context.deadline().filter(|deadline| *deadline <= now)?;
        let late = now.saturating_duration_since(deadline);
        let message = format!("not started: the deadline of the call passed {late:.0?} ago");
        let error = RpcError::new(RpcErrorCode::TimeoutTerminate, message);
        Some((
            Err(error.with_invocation(self.context.invocation())),
            Attachments::new(),
        ))
    }

    /// Runs a call that is likely to block its thread. The part up to the first `await` runs on the blocking
    /// thread pool, because a blocked worker thread of the runtime can delay all sockets.
    async fn run_on_blocking_pool(mut self) -> RequestOutcome {
        let first_poll = tokio::task::spawn_blocking(move || {
            if let Some(expired) = self.expired(Instant::now()) {
                return (Poll::Ready(expired), self);
            }
            // The waker is not needed: a pending call is polled again at once and then registers its real
            // waker.
            let polled = Pin::new(&mut self).poll(&mut TaskContext::from_waker(Waker::noop()));
            (polled, self)
        });
        match first_poll.await {
            Ok((Poll::Ready(outcome), _)) => outcome,
            Ok((Poll::Pending, task)) => task.await,
            Err(error) => {
                let rejected = RpcError::new(RpcErrorCode::Unknown, "the provider is shutting down").with_source(error);
                (Err(rejected), Attachments::new())
            }
        }
    }
}

async fn invoke_export(export: Arc<ExportEntry>, context: Context) -> Result<RpcReply, RpcError> {
    let call = export.invoker.invoke(context.invocation());
    context.clone().scope(call).await
}

impl Future for RequestTask {
    type Output = RequestOutcome;

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<RequestOutcome> {
        let this = &mut *self;
        let result = ready!(poll_catching_panic(&mut this.call, &this.context, cx));
        let result = match (result, this.generic) {
            (Ok(reply), Some(kind)) => generic::encode_generic_result(reply, kind, this.max_payload),
            (Err(error), Some(_)) => Err(exception::to_generic_exception(error)),
            (result, None) => result,
        };
        Poll::Ready((result, this.context.take_response_attachments()))
    }
}

/// Polls a call and converts a panic into an error.
pub(crate) fn poll_catching_panic(
    call: &mut BoxFuture<'static, Result<RpcReply, RpcError>>,
    context: &Context,
    cx: &mut TaskContext<'_>,
) -> Poll<Result<RpcReply, RpcError>> {
    match catch_unwind(AssertUnwindSafe(|| call.as_mut().poll(cx))) {
        Ok(polled) => polled,
        Err(panic) => Poll::Ready(Err(panic_error(&*panic, context))),
    }
}

/// The error for the caller of a service that panicked.
pub(crate) fn panic_error(panic: &(dyn Any + Send), context: &Context) -> RpcError {
    let words = panic_message(panic);
    tracing::error!(call = %context.invocation().method(), words, "service panicked");
    RpcError::java_exception("java.lang.RuntimeException", format!("the service panicked: {words}"))
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("unknown panic payload")
}
