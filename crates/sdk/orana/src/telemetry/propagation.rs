//! Carries the context of a trace in the attachments of a call. The propagators know the formats.

use std::sync::LazyLock;

use opentelemetry::propagation::{Extractor, Injector, TextMapCompositePropagator, TextMapPropagator};
use opentelemetry::trace::TraceContextExt;
use opentelemetry::{Context, global};
use opentelemetry_sdk::propagation::{BaggagePropagator, TraceContextPropagator};
use orana_core::Attachments;

/// The default of the specification. The default of the crate `opentelemetry` sends nothing, which would cut
/// each trace at the edge of the process.
static W3C: LazyLock<TextMapCompositePropagator> = LazyLock::new(|| {
    TextMapCompositePropagator::new(vec![
        Box::new(TraceContextPropagator::new()),
        Box::new(BaggagePropagator::new()),
    ])
});

/// Lets a propagator read attachments.
pub(super) struct AttachmentReader<'a>(pub(super) &'a Attachments);

struct AttachmentWriter<'a>(&'a mut Attachments);

/// Whether the context belongs to a trace, also to one that is not sampled.
pub(super) fn has_trace(context: &Context) -> bool {
    context.span().span_context().is_valid()
}

/// `base` with the trace and the baggage that `carrier` has.
pub(super) fn extract(base: &Context, carrier: &dyn Extractor) -> Context {
    with_propagator(|propagator| propagator.extract_with_context(base, carrier))
}

/// Writes the trace and the baggage of `context` over those in `attachments`.
pub(super) fn inject(context: &Context, attachments: &mut Attachments) {
    let mut writer = AttachmentWriter(attachments);
    with_propagator(|propagator| propagator.inject_context(context, &mut writer));
}

fn with_propagator<T>(mut action: impl FnMut(&dyn TextMapPropagator) -> T) -> T {
    global::get_text_map_propagator(|of_program| {
        if of_program.fields().next().is_some() {
            action(of_program)
        } else {
            action(&*W3C)
        }
    })
}

impl Extractor for AttachmentReader<'_> {
    /// Ignores case as HTTP does, because `dubbo://` keeps the spelling of the sender.
    fn get(&self, key: &str) -> Option<&str> {
        let found = self.0.iter().find(|(name, _)| name.eq_ignore_ascii_case(key));
        found.map(|(_, text)| text)
    }

    fn keys(&self) -> Vec<&str> {
        self.0.iter().map(|(name, _)| name).collect()
    }
}

impl Injector for AttachmentWriter<'_> {
    fn set(&mut self, key: &str, value: String) {
        // Most traces have an empty `tracestate`.
        if value.is_empty() {
            self.0.remove(key);
        } else {
            self.0.set(key, value);
        }
    }
}
