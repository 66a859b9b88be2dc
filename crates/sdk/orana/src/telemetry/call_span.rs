//! The `tracing` span of a call on each side, with the attributes of OpenTelemetry's conventions for RPC.
//!
//! The subscriber gives spans their ids, samples and exports them. One span covers all attempts of a call, and
//! the messages of its response stream.

use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Poll, ready};

use futures_util::{StreamExt, stream};
use opentelemetry::Context;
use opentelemetry::context::FutureExt;
use orana_core::{Filter, GrpcStatus, Invocation, Invoker, MessageStream, ReplyFuture, RpcError, RpcReply};
use orana_routing::filter::TraceFilters;
use tracing::field::{Empty, display};
use tracing::{Instrument, Span};
use tracing_opentelemetry::OpenTelemetrySpanExt;

use super::TraceExporter;
use super::propagation::{AttachmentReader, extract, has_trace, inject};

#[derive(Clone, Copy, PartialEq, Eq)]
enum CallSide {
    Client,
    Server,
}

struct TraceFilter {
    side: CallSide,
    /// Its drop sends the last spans, which must not happen before the last call.
    _exporter: Option<Arc<TraceExporter>>,
}

pub(super) fn filters(exporter: Option<&Arc<TraceExporter>>) -> TraceFilters {
    let filter = |side| -> Arc<dyn Filter> {
        Arc::new(TraceFilter {
            side,
            _exporter: exporter.cloned(),
        })
    };
    TraceFilters {
        consumer: filter(CallSide::Client),
        provider: filter(CallSide::Server),
    }
}

impl Filter for TraceFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        match self.side {
            CallSide::Client => Box::pin(make_call(next, invocation)),
            CallSide::Server => Box::pin(serve_call(next, invocation)),
        }
    }
}

async fn make_call(next: &dyn Invoker, invocation: &Invocation) -> Result<RpcReply, RpcError> {
    let span = call_span("client", invocation);
    let context = start_below(&span, parent_of_call(invocation));
    let mut call = invocation.clone();
    inject(&context, &mut call.attachments);
    let result = async { next.invoke(&call).await }.instrument(span.clone()).await;
    let provider = match &result {
        Ok(reply) => reply.provider().map(|address| &**address),
        Err(error) => error.address(),
    };
    record_peer(&span, provider.and_then(|address| address.parse().ok()));
    finish(span, result)
}

async fn serve_call(next: &dyn Invoker, invocation: &Invocation) -> Result<RpcReply, RpcError> {
    let span = call_span("server", invocation);
    let parent = extract(&Context::new(), &AttachmentReader(&invocation.attachments));
    let context = start_below(&span, parent);
    record_peer(&span, orana_rpc::Context::current().and_then(|call| call.caller()));
    // The context also reaches the spans of the service if the subscriber ignores this span.
    let call = async { next.invoke(invocation).await }.with_context(context);
    let result = call.instrument(span.clone()).await;
    finish(span, result)
}

fn call_span(kind: &'static str, invocation: &Invocation) -> Span {
    let interface = invocation.service().interface();
    let method = format!("{interface}/{}", invocation.effective_method_name());
    tracing::info_span!(
        target: "dubbo.trace",
        "dubbo.call",
        otel.name = method,
        otel.kind = kind,
        otel.status_description = Empty,
        rpc.system.name = "dubbo",
        rpc.method = method,
        rpc.status_code = Empty,
        "error.type" = Empty,
        network.peer.address = Empty,
        network.peer.port = Empty,
    )
}

/// The context in which the program makes a call.
fn parent_of_call(invocation: &Invocation) -> Context {
    let current = Context::current();
    if has_trace(&current) {
        return current;
    }
    // A layer can be told not to make the context of the entered span current.
    let of_span = Span::current().context();
    if has_trace(&of_span) {
        return of_span;
    }
    // A task outside of all spans can still have the attachments of a served call.
    extract(&current, &AttachmentReader(&invocation.attachments))
}

/// Makes `span` a child of `parent`. Returns the context for the children of `span`, which is `parent` itself if
/// the subscriber does not export `span`.
pub(super) fn start_below(span: &Span, parent: Context) -> Context {
    if span.set_parent(parent.clone()).is_err() {
        return parent;
    }
    let own = span.context();
    if has_trace(&own) { own } else { parent }
}

fn record_peer(span: &Span, peer: Option<SocketAddr>) {
    if let Some(peer) = peer {
        span.record("network.peer.address", display(peer.ip()));
        span.record("network.peer.port", i64::from(peer.port()));
    }
}

/// Ends the span, or hands it to the stream of the reply.
fn finish(span: Span, result: Result<RpcReply, RpcError>) -> Result<RpcReply, RpcError> {
    let reply = result.inspect_err(|error| record_failure(&span, error))?;
    let Some(messages) = reply.take_messages() else {
        record_success(&span);
        return Ok(reply);
    };
    let traced = RpcReply::stream(reply.encoding(), in_span(messages, span));
    let traced = traced.with_attachments(reply.separate_attachments().clone());
    Ok(match reply.provider() {
        Some(provider) => traced.with_provider(provider),
        None => traced,
    })
}

fn in_span(mut messages: MessageStream, span: Span) -> MessageStream {
    MessageStream::new(stream::poll_fn(move |task| {
        let _entered = span.enter();
        let next = ready!(messages.poll_next_unpin(task));
        match &next {
            Some(Ok(_)) => {}
            Some(Err(error)) => record_failure(&span, error),
            None => record_success(&span),
        }
        Poll::Ready(next)
    }))
}

fn record_success(span: &Span) {
    span.record("rpc.status_code", display(GrpcStatus::OK));
}

fn record_failure(span: &Span, error: &RpcError) {
    let kind = error.exception().map_or(error.code().name(), |thrown| &*thrown.class);
    span.record("rpc.status_code", display(error.status()));
    span.record("error.type", kind);
    // A description sets the status of the span to "error".
    span.record("otel.status_description", error.message());
}
