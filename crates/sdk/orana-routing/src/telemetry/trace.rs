//! Creates a `tracing` span for each call on both sides, and links the spans with the W3C trace context
//! that travels with the call.
//!
//! The subscriber of the program decides what happens to the spans. It can use the fields `otel.kind`,
//! `rpc.system`, `rpc.service`, `rpc.method`, `trace_id`, `span_id` and `parent_span_id`. A subscriber
//! that exports spans under its own ids, such as OpenTelemetry, provides them through [`SpanIds`], and
//! these ids travel instead. The context of an unsampled trace is forwarded, but no spans are created.

use std::sync::Arc;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcReply};
use tracing::{Instrument, Span, field};

use super::span_ids::SpanIds;
use super::traceparent::{TRACEPARENT, TraceParent};
use crate::call_outcome::CallOutcome;

tokio::task_local! {
    static CURRENT: TraceParent;
}

/// How calls are traced.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TraceSettings {
    /// Ratio of new traces that are recorded, from 0 to 1. For traces from other processes, the
    /// decision of their origin applies.
    pub sample_ratio: f64,
}

impl Default for TraceSettings {
    fn default() -> TraceSettings {
        TraceSettings { sample_ratio: 1.0 }
    }
}

impl TraceSettings {
    /// Starts a trace. `dice` is a random number from 0 to 1, which decides whether it is recorded.
    fn new_trace(self, dice: f64) -> TraceParent {
        TraceParent::root(fastrand::u128(1..), fastrand::u64(1..), dice < self.sample_ratio)
    }
}

impl TraceParent {
    /// The trace context of the call that this task serves or makes. `None` outside of a call, and in
    /// tasks that the call spawned.
    pub fn current() -> Option<TraceParent> {
        CURRENT.try_with(|current| *current).ok()
    }
}

/// Traces outgoing calls.
pub(crate) struct ClientTraceFilter(pub(crate) CallTracer);

/// Traces incoming calls.
pub(crate) struct ServerTraceFilter(pub(crate) CallTracer);

/// Creates the spans.
pub(crate) struct CallTracer {
    settings: TraceSettings,
    /// Set if the subscriber exports spans under its own ids.
    span_ids: Option<Arc<dyn SpanIds>>,
}

/// The parent from the attachment `traceparent`.
fn remote_parent(invocation: &Invocation) -> Option<TraceParent> {
    TraceParent::parse(invocation.attachments.get(TRACEPARENT)?)
}

impl CallTracer {
    /// `span_ids` is set if the subscriber exports spans under its own ids.
    pub(crate) fn new(settings: TraceSettings, span_ids: Option<Arc<dyn SpanIds>>) -> CallTracer {
        CallTracer { settings, span_ids }
    }

    /// Starts the span of a call. `around` is its parent if the subscriber knows it as the current span;
    /// otherwise `remote` is its parent, or a new trace starts. Returns the context that travels with the
    /// call, and the span, which is disabled if the trace is not sampled.
    fn start_span(
        &self,
        around: Option<TraceParent>,
        remote: Option<TraceParent>,
        kind: &'static str,
        invocation: &Invocation,
    ) -> (TraceParent, Span) {
        let caller = around.or(remote);
        let mut own = match caller {
            Some(caller) => caller.child(fastrand::u64(1..)),
            None => self.settings.new_trace(fastrand::f64()),
        };
        if !own.is_sampled() {
            return (own, Span::none());
        }
        let span = tracing::info_span!(
            target: "dubbo.trace",
            "dubbo.call",
            otel.kind = kind,
            otel.status_code = field::Empty,
            rpc.system = "dubbo",
            rpc.service = invocation.service().interface(),
            rpc.method = &*invocation.effective_method_name(),
            trace_id = field::Empty,
            span_id = field::Empty,
            parent_span_id = field::Empty,
            error.kind = field::Empty,
        );
        if let Some(ids) = &self.span_ids {
            if let (None, Some(parent)) = (around, remote) {
                ids.set_parent(&span, parent);
            }
            // If the subscriber ignores the span, the callee must become a child of this span's parent.
            own = ids.trace_parent(&span).or(caller).unwrap_or(own);
        }
        span.record("trace_id", field::display(format_args!("{:032x}", own.trace())));
        span.record("span_id", field::display(format_args!("{:016x}", own.span())));
        if let Some(caller) = caller {
            span.record("parent_span_id", field::display(format_args!("{:016x}", caller.span())));
        }
        (own, span)
    }
}

/// Makes the call in its span, and records the result there.
async fn invoke_in_span(
    next: &dyn Invoker,
    invocation: &Invocation,
    own: TraceParent,
    span: Span,
) -> Result<RpcReply, RpcError> {
    let call = async { next.invoke(invocation).await }.instrument(span.clone());
    let result = CURRENT.scope(own, call).await;
    if let Err(error) = &result {
        span.record("otel.status_code", "ERROR");
        span.record("error.kind", field::debug(CallOutcome::from_error(error)));
    }
    result
}

impl Filter for ClientTraceFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        // Inside the future, since an instrumented call has its span only while it is polled.
        Box::pin(async move {
            let around = self
                .0
                .span_ids
                .as_ref()
                .and_then(|ids| ids.trace_parent(&Span::current()));
            // The current call is a closer parent than an attachment, which may have been copied from the
            // surrounding call.
            let remote = TraceParent::current().or_else(|| remote_parent(invocation));
            let (own, span) = self.0.start_span(around, remote, "client", invocation);
            let mut call = invocation.clone();
            call.attachments.set(TRACEPARENT, own.to_string());
            invoke_in_span(next, &call, own, span).await
        })
    }
}

impl Filter for ServerTraceFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async move {
            let (own, span) = self.0.start_span(None, remote_parent(invocation), "server", invocation);
            invoke_in_span(next, invocation, own, span).await
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use orana_core::build_filter_chain;
    use parking_lot::Mutex;

    use super::*;
    use crate::testing::invokers::{answering_with, call};

    fn plain(sampled: f64) -> CallTracer {
        let settings = TraceSettings { sample_ratio: sampled };
        CallTracer::new(settings, None)
    }

    /// Sends `call` through `filter`. Returns the received `traceparent` and the current trace context
    /// inside of the service.
    async fn through(filter: impl Filter, call: &Invocation) -> (Option<TraceParent>, Option<TraceParent>) {
        let seen = Arc::new(Mutex::new((None, None)));
        let inside = Arc::clone(&seen);
        let service = Arc::new(crate::testing::invokers::answering(|| Ok(RpcReply::null())));
        struct RecordingFilter(Arc<Mutex<(Option<TraceParent>, Option<TraceParent>)>>);
        impl Filter for RecordingFilter {
            fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
                Box::pin(async move {
                    *self.0.lock() = (remote_parent(invocation), TraceParent::current());
                    next.invoke(invocation).await
                })
            }
        }
        let chain = build_filter_chain(&[Arc::new(filter), Arc::new(RecordingFilter(inside))], service);
        chain.invoke(call).await.unwrap();
        *seen.lock()
    }

    const TEXT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    #[tokio::test]
    async fn an_outgoing_call_gets_its_own_span_in_the_current_trace() {
        let (sent, current) = through(ClientTraceFilter(plain(1.0)), &call("say")).await;
        let root = sent.unwrap();
        assert_eq!(current, Some(root));
        assert!(root.is_sampled());
        let around = TraceParent::parse(TEXT).unwrap();
        let nested = CURRENT
            .scope(around, through(ClientTraceFilter(plain(1.0)), &call("say")))
            .await;
        let sent = nested.0.unwrap();
        assert_eq!(sent.trace(), around.trace());
        assert_ne!(sent.span(), around.span());
    }

    #[tokio::test]
    async fn an_incoming_call_continues_the_trace_of_the_caller() {
        let mut say = call("say");
        say.attachments.set(TRACEPARENT, TEXT);
        let (_, current) = through(ServerTraceFilter(plain(0.0)), &say).await;
        let (own, caller) = (current.unwrap(), TraceParent::parse(TEXT).unwrap());
        assert_eq!(
            (own.trace(), own.is_sampled()),
            (caller.trace(), true),
            "the caller decides about sampling"
        );
        assert_ne!(own.span(), caller.span());
    }

    #[tokio::test]
    async fn an_unsampled_trace_is_forwarded_but_not_recorded() {
        let mut say = call("say");
        say.attachments.set(TRACEPARENT, TEXT.replace("-01", "-00"));
        let (sent, _) = through(ClientTraceFilter(plain(1.0)), &say).await;
        let sent = sent.unwrap();
        assert!(!sent.is_sampled());
        let (_, span) = plain(1.0).start_span(None, Some(sent), "client", &say);
        assert!(span.is_none());
    }

    #[test]
    fn the_sample_ratio_applies_to_new_traces() {
        let settings = TraceSettings { sample_ratio: 0.25 };
        assert!(settings.new_trace(0.2).is_sampled() && !settings.new_trace(0.3).is_sampled());
    }

    #[tokio::test]
    async fn an_invalid_traceparent_starts_a_new_trace() {
        let mut say = call("say");
        say.attachments.set(TRACEPARENT, "nonsense");
        let (_, current) = through(ServerTraceFilter(plain(1.0)), &say).await;
        assert!(current.unwrap().is_sampled());
        let service = answering_with(|invocation| {
            assert_eq!(invocation.attachments.get(TRACEPARENT), Some("nonsense"));
            Ok(RpcReply::null())
        });
        ServerTraceFilter(plain(1.0)).invoke(&service, &say).await.unwrap();
    }
}
