//! Links the spans of calls with the spans that the program exports. The program implements the adapter
//! for its exporter.

use tracing::Span;

use super::traceparent::TraceParent;

/// Translates between `tracing` spans and the ids under which the program exports them.
///
/// An exporter assigns its own ids to spans. The spans of two processes form one trace only if these
/// ids travel with the call. A program that exports spans sets an implementation in
/// [`FilterContext::span_ids`](crate::filter::FilterContext::span_ids), together with
/// [`FilterContext::tracing`](crate::filter::FilterContext::tracing). For OpenTelemetry:
///
/// ```text
/// use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceFlags, TraceId, TraceState};
/// use orana::telemetry::FilterContext;
/// use orana::cluster::telemetry::{SpanIds, TraceParent, TraceSettings};
/// use tracing_opentelemetry::OpenTelemetrySpanExt;
///
/// struct OpenTelemetry;
///
/// impl SpanIds for OpenTelemetry {
///     fn set_parent(&self, span: &tracing::Span, parent: TraceParent) {
///         let (trace, caller) = (TraceId::from(parent.trace()), SpanId::from(parent.span()));
///         let parent = SpanContext::new(trace, caller, TraceFlags::SAMPLED, true, TraceState::NONE);
///         let _ = span.set_parent(opentelemetry::Context::new().with_remote_span_context(parent));
///     }
///
///     fn trace_parent(&self, span: &tracing::Span) -> Option<TraceParent> {
///         let context = span.context();
///         let own = context.span().span_context().clone();
///         let (trace, id) = (own.trace_id().to_bytes(), own.span_id().to_bytes());
///         let (trace, id) = (u128::from_be_bytes(trace), u64::from_be_bytes(id));
///         own.is_valid().then(|| TraceParent::root(trace, id, own.is_sampled()))
///     }
/// }
///
/// let context = FilterContext {
///     tracing: Some(TraceSettings::default()),
///     span_ids: Some(std::sync::Arc::new(OpenTelemetry)),
///     ..FilterContext::default()
/// };
/// let app = orana::Application::new("shop").filter_context(context);
/// ```
pub trait SpanIds: Send + Sync + 'static {
    /// Makes `parent` the parent of the new span `span`, which has not been entered yet. `parent` is
    /// sampled and usually belongs to another process, so the subscriber cannot know it.
    fn set_parent(&self, span: &Span, parent: TraceParent);

    /// Returns the context that a call inside of `span` sends as its parent. `None` if the subscriber
    /// does not know the span.
    fn trace_parent(&self, span: &Span) -> Option<TraceParent>;
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;
    use std::fmt;
    use std::sync::Arc;

    use orana_core::{Filter, Invocation, RpcReply, build_filter_chain};
    use parking_lot::Mutex;
    use tracing::field::{Field, Visit};
    use tracing::span::{Attributes, Id, Record};
    use tracing::{Instrument, Subscriber};
    use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
    use tracing_subscriber::registry::LookupSpan;

    use super::super::trace::{CallTracer, ClientTraceFilter, ServerTraceFilter};
    use super::super::{TRACEPARENT, TraceSettings};
    use super::*;
    use crate::testing::invokers::{answering_with, call};

    /// Exports spans under its own ids, like the OpenTelemetry layer.
    #[derive(Clone, Default)]
    struct Exporter(Arc<Mutex<HashMap<u64, Exported>>>);

    #[derive(Clone, Debug)]
    struct Exported {
        own: TraceParent,
        parent: Option<u64>,
        /// Value of the field `span_id`.
        span_id_field: String,
    }

    impl Visit for Exported {
        fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
            if field.name() == "span_id" {
                self.span_id_field += &format!("{value:?}");
            }
        }
    }

    impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Exporter {
        fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
            let mut spans = self.0.lock();
            let around = context.span(id).unwrap().parent();
            let around = around.map(|around| spans[&around.id().into_u64()].own);
            let drawn = 0xe000 + spans.len() as u64;
            let mut span = Exported {
                own: around.map_or(TraceParent::root(drawn.into(), drawn, true), |around| {
                    around.child(drawn)
                }),
                parent: around.map(TraceParent::span),
                span_id_field: String::new(),
            };
            attributes.record(&mut span);
            spans.insert(id.into_u64(), span);
        }

        fn on_record(&self, id: &Id, values: &Record<'_>, _: Context<'_, S>) {
            values.record(self.0.lock().get_mut(&id.into_u64()).unwrap());
        }
    }

    impl SpanIds for Exporter {
        fn set_parent(&self, span: &Span, parent: TraceParent) {
            let Some(id) = span.id() else { return };
            let mut spans = self.0.lock();
            let known = spans.get_mut(&id.into_u64()).unwrap();
            known.own = parent.child(known.own.span());
            known.parent = Some(parent.span());
        }

        fn trace_parent(&self, span: &Span) -> Option<TraceParent> {
            Some(self.0.lock().get(&span.id()?.into_u64())?.own)
        }
    }

    impl Exporter {
        fn tracing(&self) -> CallTracer {
            CallTracer::new(TraceSettings::default(), Some(Arc::new(self.clone())))
        }

        /// The span that was exported with this id.
        fn exported(&self, span: u64) -> Exported {
            let spans = self.0.lock();
            spans.values().find(|known| known.own.span() == span).unwrap().clone()
        }
    }

    /// Sends `call` through `filter` inside of the span `around`. Returns the received `traceparent`
    /// and the current trace context inside of the service.
    async fn through(
        filter: impl Filter,
        call: &Invocation,
        around: Span,
    ) -> (Option<TraceParent>, Option<TraceParent>) {
        let seen = Arc::new(Mutex::new((None, None)));
        let inside = Arc::clone(&seen);
        let service = answering_with(move |call| {
            let sent = call.attachments.get(TRACEPARENT).and_then(TraceParent::parse);
            *inside.lock() = (sent, TraceParent::current());
            Ok(RpcReply::null())
        });
        let chain = build_filter_chain(&[Arc::new(filter)], Arc::new(service));
        chain.invoke(call).instrument(around).await.unwrap();
        *seen.lock()
    }

    #[tokio::test]
    async fn the_exported_provider_span_is_a_child_of_the_consumer_span() {
        let exporter = Exporter::default();
        // With only one dispatcher, `tracing` lets the thread of another test disable a call site for all.
        let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
        let _taking = tracing::subscriber::set_default(tracing_subscriber::registry().with(exporter.clone()));
        let page = tracing::info_span!("page");
        let around = exporter.trace_parent(&page).unwrap();

        let (sent, _) = through(ClientTraceFilter(exporter.tracing()), &call("say"), page).await;
        let sent = sent.unwrap();
        let made = exporter.exported(sent.span());
        assert_eq!((made.own, made.parent), (sent, Some(around.span())));
        assert_eq!(
            sent.trace(),
            around.trace(),
            "the span of the program started the trace"
        );

        let mut say = call("say");
        say.attachments.set(TRACEPARENT, sent.to_string());
        let (_, current) = through(ServerTraceFilter(exporter.tracing()), &say, Span::none()).await;
        let current = current.unwrap();
        let served = exporter.exported(current.span());
        assert_eq!((served.own, served.parent), (current, Some(sent.span())));
        assert_eq!(current.trace(), sent.trace());
        for span in [made, served] {
            assert_eq!(
                span.span_id_field,
                format!("{:016x}", span.own.span()),
                "the field contains the exported id"
            );
        }
    }

    #[tokio::test]
    async fn a_span_that_is_not_exported_is_skipped_as_parent() {
        let caller = TraceParent::root(1, 2, true);
        let mut say = call("say");
        say.attachments.set(TRACEPARENT, caller.to_string());
        let (sent, _) = through(ClientTraceFilter(Exporter::default().tracing()), &say, Span::none()).await;
        assert_eq!(sent, Some(caller));
    }
}
