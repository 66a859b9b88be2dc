//! The spans of calls, in a program with its own subscriber and tracer. The scenarios `sdk::traces` cover the
//! exporter and Java.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::{Router, middleware, routing};
use futures_util::{StreamExt, stream};
use opentelemetry::trace::{SpanId, SpanKind, Status, TracerProvider};
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{SdkTracerProvider, SpanData, SpanExporter};
use orana::testing::{MockService, TestRegistry};
use orana::{Application, Client, Context, Error, Export, Protocol, Provider, Stream};
use parking_lot::Mutex;
use tower::ServiceExt;
use tracing::subscriber::{DefaultGuard, NoSubscriber};
use tracing::{Dispatch, Instrument, info_span};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

use crate::WAIT_LIMIT;

const TRACE: &str = "4bf90000000000000000000000004736";
const CALLER: &str = "00f00000000002b7";
const FIND: &str = "org.example.Front/find";
const COUNT: &str = "org.example.Back/count";

#[orana::service(interface = "org.example.Front")]
trait Front {
    async fn find(&self, item: String) -> orana::Result<i32>;
}

#[orana::service(interface = "org.example.Feed")]
trait Feed {
    async fn list(&self, item: String) -> orana::Result<impl Stream<Item = orana::Result<String>>>;
}

#[orana::service(interface = "org.example.Back")]
trait Back {
    async fn count(&self, item: String) -> orana::Result<i32>;
}

/// Serves `Front` with calls to `Back`.
struct Relay(BackClient);

impl Front for Relay {
    async fn find(&self, item: String) -> orana::Result<i32> {
        let back = self.0.clone();
        if item == "spawned" {
            let call = Context::current().unwrap().scope(async move { back.count(item).await });
            return tokio::spawn(call).await.unwrap();
        }
        back.count(item).instrument(info_span!("look up")).await
    }
}

/// Sends one message and fails.
struct ShortFeed;

impl Feed for ShortFeed {
    async fn list(&self, item: String) -> orana::Result<impl Stream<Item = orana::Result<String>> + Send + 'static> {
        let messages = [Ok(item), Err(Error::java_exception("org.example.Trouble", "no more"))];
        Ok(stream::iter(messages).inspect(|_| drop(info_span!("produce"))))
    }
}

/// The spans that have ended.
#[derive(Clone, Debug, Default)]
struct EndedSpans(Arc<Mutex<Vec<SpanData>>>);

impl SpanExporter for EndedSpans {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        self.0.lock().extend(batch);
        Ok(())
    }
}

impl EndedSpans {
    async fn wait_for(&self, count: usize) -> Vec<SpanData> {
        let waiting = async {
            while self.0.lock().len() < count {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let _ = tokio::time::timeout(WAIT_LIMIT, waiting).await;
        let spans = self.0.lock().clone();
        assert_eq!(spans.len(), count, "{spans:#?}");
        spans
    }
}

/// A client, the service `Front`, and a mock of `Back`, all on the thread of the test.
struct Chain {
    app: Application,
    front: FrontClient,
    back: MockService,
    spans: EndedSpans,
    providers: [Provider; 2],
    _subscriber: DefaultGuard,
    /// With only one dispatcher, `tracing` lets the thread of another test disable a span for all.
    _second: Dispatch,
}

impl Chain {
    /// `targets` selects the spans of the subscriber. `setup` changes each application.
    async fn start(protocol: Protocol, targets: &str, setup: fn(Application) -> Application) -> Chain {
        let spans = EndedSpans::default();
        let tracers = SdkTracerProvider::builder().with_simple_exporter(spans.clone()).build();
        let layer = tracing_opentelemetry::layer().with_tracer(tracers.tracer("test"));
        let layer = layer.with_filter(targets.parse::<Targets>().unwrap());
        let second = Dispatch::new(NoSubscriber::new());
        let subscriber = tracing::subscriber::set_default(tracing_subscriber::registry().with(layer));

        let registry = TestRegistry::new();
        let app = setup(registry.application("shop"));
        let consumer = app.consumer().timeout(WAIT_LIMIT);
        let serve = async |service: Export| {
            let provider = app.provider().listen("127.0.0.1:0").protocol(protocol);
            provider.export(service).start().await.unwrap()
        };
        let back = MockService::of::<BackClient>();
        back.on("count").returns(3);
        let of_back = serve(Export::from(&back)).await;
        let relay = Relay(consumer.refer::<BackClient>().await.unwrap());
        let of_front = serve(FrontService::new(relay).into()).await;
        Chain {
            front: consumer.refer::<FrontClient>().await.unwrap(),
            app,
            back,
            spans,
            providers: [of_front, of_back],
            _subscriber: subscriber,
            _second: second,
        }
    }

    async fn traced(protocol: Protocol) -> Chain {
        Chain::start(protocol, "info", Application::trace_calls).await
    }

    /// Calls `Front` with these attachments.
    async fn find_with(&self, attachments: &[(&str, &str)]) {
        let mut front = self.front.clone();
        for (name, text) in attachments {
            front = front.with(|calls| calls.attachment(name, text));
        }
        front.find("tea".into()).await.unwrap();
    }

    fn received_by_back(&self, attachment: &str) -> Option<String> {
        self.back.calls()[0].attachment(attachment).map(str::to_owned)
    }
}

fn traceparent(flags: &str) -> String {
    format!("00-{TRACE}-{CALLER}-{flags}")
}

/// The names and kinds of the spans that descend from `parent` in one line, all in one trace.
fn line_below(mut parent: SpanId, spans: &[SpanData]) -> Vec<(&str, SpanKind)> {
    let mut line = Vec::new();
    while let Some(span) = spans.iter().find(|span| span.parent_span_id == parent) {
        assert_eq!(span.span_context.trace_id(), spans[0].span_context.trace_id());
        line.push((&*span.name, span.span_kind.clone()));
        parent = span.span_context.span_id();
    }
    line
}

fn find_span<'a>(spans: &'a [SpanData], name: &str, kind: &SpanKind) -> &'a SpanData {
    let found = spans.iter().find(|span| span.name == name && span.span_kind == *kind);
    found.unwrap()
}

/// Empty if the span lacks it.
fn attribute(span: &SpanData, key: &str) -> String {
    let found = span.attributes.iter().find(|pair| pair.key.as_str() == key);
    found.map(|pair| pair.value.to_string()).unwrap_or_default()
}

#[tokio::test]
async fn spans_of_the_program_are_parents_and_children_of_calls() {
    for protocol in [Protocol::Dubbo, Protocol::Triple] {
        let chain = Chain::traced(protocol).await;
        let call = chain.front.find("tea".into());
        call.instrument(info_span!("checkout")).await.unwrap();

        let spans = chain.spans.wait_for(6).await;
        let expected = [
            ("checkout", SpanKind::Internal),
            (FIND, SpanKind::Client),
            (FIND, SpanKind::Server),
            ("look up", SpanKind::Internal),
            (COUNT, SpanKind::Client),
            (COUNT, SpanKind::Server),
        ];
        assert_eq!(line_below(SpanId::INVALID, &spans), expected, "{protocol:?}");
        for kind in [SpanKind::Client, SpanKind::Server] {
            let span = find_span(&spans, FIND, &kind);
            assert_eq!(span.status, Status::Unset);
            assert_eq!(attribute(span, "rpc.system.name"), "dubbo");
            assert_eq!(attribute(span, "rpc.method"), FIND);
            assert_eq!(attribute(span, "rpc.status_code"), "OK");
            assert_eq!(attribute(span, "network.peer.address"), "127.0.0.1");
        }
        let port = attribute(find_span(&spans, FIND, &SpanKind::Client), "network.peer.port");
        assert_eq!(port, chain.providers[0].address().port().to_string());
        assert_eq!(chain.received_by_back("tracestate"), None);
    }
}

#[tokio::test]
async fn an_exception_marks_the_spans_of_both_sides() {
    let chain = Chain::traced(Protocol::Dubbo).await;
    chain.back.on("count").throws("org.example.SoldOut", "no tea");
    chain.front.find("tea".into()).await.unwrap_err();
    let spans = chain.spans.wait_for(5).await;
    for kind in [SpanKind::Client, SpanKind::Server] {
        let span = find_span(&spans, COUNT, &kind);
        assert_eq!(span.status, Status::error("org.example.SoldOut: no tea"));
        assert_eq!(attribute(span, "error.type"), "org.example.SoldOut");
    }
}

#[tokio::test]
async fn the_span_of_a_stream_lasts_until_its_last_message() {
    let chain = Chain::traced(Protocol::Triple).await;
    let provider = chain.app.provider().listen("tri://127.0.0.1:0");
    let _provider = provider.export(FeedService::new(ShortFeed)).start().await.unwrap();
    let consumer = chain.app.consumer().timeout(WAIT_LIMIT);
    let feed = consumer.refer::<FeedClient>().await.unwrap();
    let messages: Vec<_> = feed.list("tea".into()).await.unwrap().collect().await;
    assert!(matches!(messages[..], [Ok(_), Err(_)]), "{messages:?}");

    let spans = chain.spans.wait_for(4).await;
    let list = "org.example.Feed/list";
    let expected = [
        (list, SpanKind::Client),
        (list, SpanKind::Server),
        ("produce", SpanKind::Internal),
    ];
    assert_eq!(line_below(SpanId::INVALID, &spans), expected);
    for kind in [SpanKind::Client, SpanKind::Server] {
        assert!(matches!(find_span(&spans, list, &kind).status, Status::Error { .. }));
    }
}

#[tokio::test]
async fn a_task_in_the_scope_of_a_served_call_stays_in_its_trace() {
    let chain = Chain::traced(Protocol::Dubbo).await;
    chain.front.find("spawned".into()).await.unwrap();
    let spans = chain.spans.wait_for(4).await;
    let trace = spans[0].span_context.trace_id();
    assert!(spans.iter().all(|span| span.span_context.trace_id() == trace));
}

#[tokio::test]
async fn an_unsampled_trace_travels_with_its_state_and_baggage_and_has_no_spans() {
    let chain = Chain::traced(Protocol::Triple).await;
    let parent = traceparent("00");
    let attachments = [("traceparent", &*parent), ("tracestate", "a=b"), ("baggage", "c=d")];
    chain.find_with(&attachments).await;
    let received = chain.received_by_back("traceparent").unwrap();
    assert!(received.contains(TRACE) && received.ends_with("-00"), "{received}");
    assert_eq!(chain.received_by_back("tracestate").unwrap(), "a=b");
    assert_eq!(chain.received_by_back("baggage").unwrap(), "c=d");
    chain.spans.wait_for(0).await;
}

#[tokio::test]
async fn an_invalid_traceparent_starts_a_new_trace() {
    let chain = Chain::traced(Protocol::Dubbo).await;
    chain.find_with(&[("traceparent", "00-nonsense")]).await;
    assert_eq!(line_below(SpanId::INVALID, &chain.spans.wait_for(5).await).len(), 5);
}

#[tokio::test]
async fn a_trace_holds_together_if_the_subscriber_ignores_the_spans_of_calls() {
    let chain = Chain::start(Protocol::Dubbo, "info,dubbo.trace=off", Application::trace_calls).await;
    chain.find_with(&[("traceparent", &traceparent("01"))]).await;
    let spans = chain.spans.wait_for(1).await;
    assert_eq!(spans[0].parent_span_id.to_string(), CALLER);
    let own = format!("00-{TRACE}-{}-01", spans[0].span_context.span_id());
    assert_eq!(chain.received_by_back("traceparent"), Some(own));
}

#[tokio::test]
async fn a_service_without_traces_passes_the_context_on_unchanged() {
    for protocol in [Protocol::Dubbo, Protocol::Triple] {
        let chain = Chain::start(protocol, "off", |app| app).await;
        let parent = traceparent("01");
        let attachments = [("traceparent", &*parent), ("tracestate", "a=b"), ("baggage", "c=d")];
        chain.find_with(&attachments).await;
        for (name, text) in attachments {
            assert_eq!(chain.received_by_back(name).as_deref(), Some(text), "{protocol:?}");
        }
    }
}

#[tokio::test]
async fn the_trace_of_an_http_request_continues_into_calls() {
    let chain = Chain::traced(Protocol::Dubbo).await;
    let front = chain.front.clone();
    let handler = move || async move { front.find("tea".into()).await.unwrap().to_string() };
    let router = Router::new()
        .route("/items/{id}", routing::get(handler))
        .layer(middleware::from_fn(orana::telemetry::trace_request));
    let request = Request::builder()
        .uri("/items/7")
        .header("traceparent", traceparent("01"));
    router.oneshot(request.body(Body::empty()).unwrap()).await.unwrap();

    let spans = chain.spans.wait_for(6).await;
    let line = line_below(SpanId::from_hex(CALLER).unwrap(), &spans);
    assert_eq!(line.len(), 6);
    assert_eq!(
        line[..2],
        [("GET /items/{id}", SpanKind::Server), (FIND, SpanKind::Client)]
    );
    let request = find_span(&spans, "GET /items/{id}", &SpanKind::Server);
    assert_eq!(attribute(request, "http.response.status_code"), "200");
}
