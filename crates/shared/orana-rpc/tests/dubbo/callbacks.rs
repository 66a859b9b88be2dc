//! Callback arguments.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{
    BoxFuture, CallbackArgument, CallbackListener, Connector, EncodedArguments, Invocation, Invoker, RpcError,
    RpcErrorCode, RpcReply, ServiceKey, ServiceMethod, ServiceUrl,
};
use orana_rpc::dubbo::{Callback, CallerConnection, DubboConnector, RpcServer, ServerOptions};
use orana_rpc::{
    Context, ExportGuard, LocalInvoker, MethodDefinition, Service, ServiceDefinition, decode_arguments, decode_reply,
    encode_arguments, encode_reply,
};
use orana_tls::TlsPolicy;
use orana_wire::dubbo::{FrameDirection, FrameHeader, InvocationHead, ResponseStatus};
use orana_wire::hessian::{Decoder, Value};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::shop::INTERFACE;
use super::shop::WAIT_LIMIT;
use super::tls::MutualTls;
use super::wire::{Wire, put_head, value};

const LISTENER: &str = "org.example.Listener";
const WATCH: &str = "Ljava/lang/String;Lorg/example/Listener;";

/// A service that keeps the callbacks of its callers.
struct Teller {
    definition: ServiceDefinition,
    kept: Arc<Mutex<Vec<Callback>>>,
    connections: Arc<Mutex<Vec<CallerConnection>>>,
}

struct Served {
    server: RpcServer,
    _exported: ExportGuard,
    kept: Arc<Mutex<Vec<Callback>>>,
    connections: Arc<Mutex<Vec<CallerConnection>>>,
}

impl Service for Teller {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, number: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let mut arguments = decode_arguments(arguments, Some(&self.definition.methods[number]));
            let first: String = arguments.next()?;
            let context = Context::current().unwrap();
            self.connections.lock().push(context.connection().unwrap().clone());
            let callback = context.callback(1)?;
            match (number, callback) {
                (0, Some(callback)) => {
                    assert!(matches!(arguments.next::<Value>()?, Value::Null));
                    // Like a registry, the service calls back before it responds.
                    let told = tell(&callback, &first).await?;
                    self.kept.lock().push(callback);
                    encode_reply(&told)
                }
                (0, None) => encode_reply("no callback"),
                (_, callback) => {
                    self.kept.lock().retain(|kept| Some(kept) != callback.as_ref());
                    encode_reply(&())
                }
            }
        })
    }
}

async fn tell(callback: &Callback, words: &str) -> Result<String, RpcError> {
    let method = ServiceMethod::new(ServiceKey::parse(callback.interface()), "told", "Ljava/lang/String;");
    let arguments = encode_arguments(|arguments| arguments.push(words))?;
    let response = callback.invoke(&Invocation::new(Arc::new(method), arguments)).await?;
    decode_reply(&response)
}

async fn serve(parameters: &str) -> Served {
    serve_with_tls(parameters, None).await
}

async fn serve_with_tls(parameters: &str, tls: Option<TlsPolicy>) -> Served {
    let kept = Arc::new(Mutex::default());
    let connections = Arc::new(Mutex::default());
    let teller = Teller {
        definition: ServiceDefinition::new(
            INTERFACE,
            vec![
                MethodDefinition::new("watch", ["java.lang.String", LISTENER], "java.lang.String"),
                MethodDefinition::new("forget", ["java.lang.String", LISTENER], "void"),
            ],
        ),
        kept: Arc::clone(&kept),
        connections: Arc::clone(&connections),
    };
    let reserved = RpcServer::reserve("127.0.0.1:0", ServerOptions::default()).await;
    let server = reserved.unwrap().with_tls(tls).open().unwrap();
    let port = server.local_addr().port();
    let callbacks = "watch.1.callback=true&forget.1.callback=false";
    let url = format!("dubbo://127.0.0.1:{port}/{INTERFACE}?{callbacks}&default.timeout=60000{parameters}");
    let exported = server
        .serve(ServiceUrl::parse(&url).unwrap(), Arc::new(teller))
        .unwrap();
    Served {
        server,
        _exported: exported,
        kept,
        connections,
    }
}

/// A call with a callback argument, encoded as by Java.
fn call(id: i64, method: &str, words: &str, instance: &str) -> bytes::BytesMut {
    let mut out = bytes::BytesMut::new();
    orana_wire::dubbo::frame::put_frame(&FrameHeader::request(id, true), &mut out, |out| {
        put_head(out, method, WATCH);
        out.text(words);
        out.null();
        out.start_map(None);
        out.text("sys_callback_arg-1");
        out.text(instance);
        out.end_map();
    });
    out
}

/// The next callback request: its id, the callback id and the argument.
async fn called(wire: &mut Wire) -> (i64, String, String) {
    let (header, body) = wire.frame().await.unwrap();
    assert_eq!(header.direction, FrameDirection::Request { two_way: true });
    let mut input = Decoder::new(&body);
    let head = InvocationHead::read(&mut input).unwrap();
    assert_eq!((&*head.path, &*head.method), (LISTENER, "told"));
    let argument = input.text().unwrap().into_owned();
    let attachments = input.value().unwrap();
    assert_eq!(attachments.get("path").and_then(Value::as_text), Some(LISTENER));
    let instance = attachments.get("callback.service.instid").and_then(Value::as_text);
    (header.id, instance.unwrap().to_owned(), argument)
}

async fn until(what: impl Fn() -> bool) {
    let wait = async {
        while !what() {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(WAIT_LIMIT, wait).await.expect("condition not reached in time");
}

#[tokio::test]
async fn a_service_calls_back_over_the_same_connection() {
    let served = serve("").await;
    let mut wire = Wire::connect(served.server.local_addr().port()).await;
    wire.send(&call(7, "watch", "hello", "-42")).await;
    let (id, instance, words) = called(&mut wire).await;
    assert_eq!((instance.as_str(), words.as_str()), ("-42", "hello"));
    wire.send(&value(id, "heard")).await;
    let (header, _) = wire.frame().await.unwrap();
    assert_eq!(
        (header.id, header.direction),
        (
            7,
            FrameDirection::Response {
                status: ResponseStatus::OK
            }
        )
    );
    // The service can use the callback until it drops it.
    let callback = served.kept.lock()[0].clone();
    assert_eq!((callback.id(), callback.interface()), (-42, LISTENER));
    let told = tokio::spawn(async move { tell(&callback, "more").await });
    let (id, _, words) = called(&mut wire).await;
    assert_eq!(words, "more");
    wire.send(&value(id, "yes")).await;
    assert_eq!(told.await.unwrap().unwrap(), "yes");
}

#[tokio::test]
async fn callbacks_fail_after_the_caller_has_disconnected() {
    let served = serve("").await;
    let mut wire = Wire::connect(served.server.local_addr().port()).await;
    wire.send(&call(7, "watch", "hello", "1")).await;
    let (id, ..) = called(&mut wire).await;
    wire.send(&value(id, "heard")).await;
    wire.frame().await.unwrap();
    let callback = served.kept.lock()[0].clone();
    let connection = served.connections.lock()[0].clone();
    assert!(connection.is_open() && callback.is_available());
    let waiting = tokio::spawn({
        let callback = callback.clone();
        async move { tell(&callback, "more").await }
    });
    called(&mut wire).await;
    drop(wire);
    timeout(WAIT_LIMIT, connection.closed()).await.unwrap();
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network, "{error}");
    let error = tell(&callback, "anybody?").await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network, "{error}");
    assert!(!callback.is_available());
}

#[tokio::test]
async fn closing_a_server_ends_the_callbacks_of_its_services() {
    let served = serve("").await;
    let mut wire = Wire::connect(served.server.local_addr().port()).await;
    wire.send(&call(7, "watch", "hello", "1")).await;
    let (id, ..) = called(&mut wire).await;
    wire.send(&value(id, "heard")).await;
    wire.frame().await.unwrap();
    let connection = served.connections.lock()[0].clone();
    // The service can also close the connection.
    connection.close();
    timeout(WAIT_LIMIT, connection.closed()).await.unwrap();
    assert!(
        wire.frame().await.is_none(),
        "callbacks must not keep the connection open"
    );
    assert_eq!(served.kept.lock().len(), 1);
}

#[tokio::test]
async fn the_number_of_callbacks_per_connection_is_limited() {
    let served = serve("&callbacks=2").await;
    let port = served.server.local_addr().port();
    let mut wire = Wire::connect(port).await;
    for instance in ["1", "2"] {
        wire.send(&call(7, "watch", "hello", instance)).await;
        let (id, ..) = called(&mut wire).await;
        wire.send(&value(id, "heard")).await;
        wire.frame().await.unwrap();
    }
    // The same id gives the same callback.
    wire.send(&call(8, "watch", "hello", "2")).await;
    let (id, ..) = called(&mut wire).await;
    wire.send(&value(id, "heard")).await;
    wire.frame().await.unwrap();
    wire.send(&call(9, "watch", "hello", "3")).await;
    let (header, body) = wire.frame().await.unwrap();
    assert_eq!(header.id, 9, "expected a rejection, not a callback");
    assert!(body.windows(9).any(|part| part == b"callbacks"), "{body:?}");
    assert_eq!(served.connections.lock()[0].callbacks(LISTENER), 2);
    wire.send(&call(10, "forget", "hello", "2")).await;
    wire.frame().await.unwrap();
    until(|| served.connections.lock()[0].callbacks(LISTENER) == 1).await;
    wire.send(&call(11, "watch", "hello", "3")).await;
    called(&mut wire).await;
    // Another connection has its own callbacks.
    let mut other = Wire::connect(port).await;
    other.send(&call(1, "watch", "hello", "1")).await;
    called(&mut other).await;
}

#[tokio::test]
async fn a_callback_without_a_response_times_out() {
    let served = serve("&timeout=50").await;
    let mut wire = Wire::connect(served.server.local_addr().port()).await;
    wire.send(&call(7, "watch", "hello", "1")).await;
    called(&mut wire).await;
    let (header, body) = wire.frame().await.unwrap();
    assert_eq!(header.id, 7);
    assert!(String::from_utf8_lossy(&body).contains("no response within 50ms"));
    // Unexpected and invalid responses are ignored.
    wire.send(&value(77, "what?")).await;
    wire.send(&call(8, "watch", "x", "not a number")).await;
    let (header, body) = wire.frame().await.unwrap();
    assert_eq!(header.id, 8);
    assert!(String::from_utf8_lossy(&body).contains("no callback"));
}

// -------------------------------------------------------------------------------------------------

/// Records its calls and responds after a delay.
struct Ear {
    definition: ServiceDefinition,
    heard: Arc<Mutex<Vec<String>>>,
    slow: Duration,
}

impl Service for Ear {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, _: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let words: String = decode_arguments(arguments, None).next()?;
            assert_ne!(words, "panic");
            tokio::time::sleep(self.slow).await;
            self.heard.lock().push(words.clone());
            encode_reply(&format!("heard {words}"))
        })
    }
}

fn ear(slow: Duration) -> (CallbackListener, Arc<Mutex<Vec<String>>>) {
    let heard = Arc::new(Mutex::default());
    let ear = Ear {
        definition: ServiceDefinition::new(
            LISTENER,
            vec![MethodDefinition::new("told", ["java.lang.String"], "java.lang.String")],
        ),
        heard: Arc::clone(&heard),
        slow,
    };
    let url = ServiceUrl::builder("dubbo", "127.0.0.1").path(LISTENER).build();
    (
        CallbackListener::new(LISTENER, Arc::new(LocalInvoker::new(url, Arc::new(ear)))),
        heard,
    )
}

fn asking(method: &str, words: &str, argument: CallbackArgument) -> Invocation {
    let arguments = encode_arguments(|arguments| {
        arguments.push(words)?;
        arguments.push(&Value::Null)
    });
    let method = ServiceMethod::new(ServiceKey::parse(INTERFACE), method, WATCH);
    let mut call = Invocation::new(Arc::new(method), arguments.unwrap());
    call.callbacks.push(argument);
    call.options.timeout = Some(Duration::from_secs(20));
    call
}

fn url(served: &Served, parameters: &str) -> ServiceUrl {
    let port = served.server.local_addr().port();
    ServiceUrl::parse(&format!("dubbo://127.0.0.1:{port}/{INTERFACE}{parameters}")).unwrap()
}

#[tokio::test]
async fn callbacks_use_the_encrypted_connection() {
    let tls = MutualTls::create();
    let served = serve_with_tls("", Some(tls.server)).await;
    let connector = DubboConnector::default().with_tls(tls.client);
    let provider = connector.connect(&url(&served, "")).await.unwrap();
    let (listener, _) = ear(Duration::ZERO);
    let response = provider
        .invoke(&asking("watch", "hello", listener.register_as(1)))
        .await;
    assert_eq!(decode_reply::<String>(&response.unwrap()).unwrap(), "heard hello");
    let callback = served.kept.lock()[0].clone();
    assert_eq!(tell(&callback, "later").await.unwrap(), "heard later");
}

#[tokio::test]
async fn callbacks_arrive_before_the_response_and_in_order() {
    let served = serve("&timeout=20000").await;
    let provider = DubboConnector::default().connect(&url(&served, "")).await.unwrap();
    let (listener, heard) = ear(Duration::from_millis(1));
    let response = provider
        .invoke(&asking("watch", "hello", listener.register_as(1)))
        .await;
    assert_eq!(decode_reply::<String>(&response.unwrap()).unwrap(), "heard hello");
    let callback = served.kept.lock()[0].clone();
    let words: Vec<String> = (0..50).map(|number| number.to_string()).collect();
    let mut tells: Vec<BoxFuture<'_, _>> = Vec::new();
    for words in &words {
        tells.push(Box::pin(tell(&callback, words)));
    }
    let mut told = Vec::new();
    // All calls start at the same time, in this order.
    std::future::poll_fn(|cx| {
        tells.retain_mut(|tell| match tell.as_mut().poll(cx) {
            std::task::Poll::Ready(response) => {
                told.push(response.unwrap());
                false
            }
            std::task::Poll::Pending => true,
        });
        match tells.is_empty() {
            true => std::task::Poll::Ready(()),
            false => std::task::Poll::Pending,
        }
    })
    .await;
    assert_eq!(heard.lock()[1..], words);
    assert_eq!(told.len(), 50);
    // An unregistered callback is not called any more.
    provider
        .invoke(&asking("forget", "x", listener.unregister_as(1)))
        .await
        .unwrap();
    assert!(served.kept.lock().is_empty());
    let error = tell(&callback, "still there?").await.unwrap_err();
    assert!(error.to_string().contains("no callback"), "{error}");
}

#[tokio::test]
async fn a_dropped_or_panicking_callback_affects_only_its_own_calls() {
    let served = serve("&callbacks=10&timeout=20000").await;
    let provider = DubboConnector::default()
        .connect(&url(&served, "?callbacks=10"))
        .await
        .unwrap();
    let (gone, _) = ear(Duration::ZERO);
    let (listener, heard) = ear(Duration::ZERO);
    for listener in [&gone, &listener] {
        provider
            .invoke(&asking("watch", "hello", listener.register_as(1)))
            .await
            .unwrap();
    }
    drop(gone);
    let first = served.kept.lock()[0].clone();
    let second = served.kept.lock()[1].clone();
    let error = tell(&first, "x").await.unwrap_err();
    assert!(error.to_string().contains("no callback"), "{error}");
    let error = tell(&second, "panic").await.unwrap_err();
    assert!(error.to_string().contains("panicked"), "{error}");
    assert_eq!(tell(&second, "x").await.unwrap(), "heard x");
    assert_eq!(*heard.lock(), ["hello", "x"]);
}

#[tokio::test]
async fn the_url_limits_the_callbacks_of_a_consumer() {
    let served = serve("&callbacks=10&timeout=20000").await;
    let provider = DubboConnector::default().connect(&url(&served, "")).await.unwrap();
    let (first, second) = (ear(Duration::ZERO).0, ear(Duration::ZERO).0);
    for _ in 0..2 {
        provider
            .invoke(&asking("watch", "hello", first.register_as(1)))
            .await
            .unwrap();
    }
    let error = provider
        .invoke(&asking("watch", "hello", second.register_as(1)))
        .await
        .unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::LimitExceeded, "{error}");
    drop(first);
    provider
        .invoke(&asking("watch", "hello", second.register_as(1)))
        .await
        .unwrap();
}

#[tokio::test]
async fn a_single_connection_reports_its_end_and_does_not_reconnect() {
    let served = serve("").await;
    let connector = DubboConnector::default();
    let provider = connector.open(&url(&served, "")).await.unwrap();
    let (listener, _) = ear(Duration::ZERO);
    provider
        .invoke(&asking("watch", "hello", listener.register_as(1)))
        .await
        .unwrap();
    assert!(provider.is_available());
    let port = served.server.local_addr().port();
    drop(served);
    let reason = timeout(WAIT_LIMIT, provider.closed()).await.unwrap();
    assert_eq!(reason.code(), RpcErrorCode::Network, "{reason}");
    let _again = RpcServer::bind(("127.0.0.1", port), ServerOptions::default())
        .await
        .unwrap();
    let error = provider
        .invoke(&asking("watch", "hello", listener.register_as(1)))
        .await
        .unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network, "{error}");
    assert!(!provider.is_available());
    // Dropping the connection closes it.
    let served = serve("").await;
    let provider = connector.open(&url(&served, "")).await.unwrap();
    provider
        .invoke(&asking("watch", "hello", listener.register_as(1)))
        .await
        .unwrap();
    let connection = served.connections.lock()[0].clone();
    drop(provider);
    timeout(WAIT_LIMIT, connection.closed()).await.unwrap();
    let unreachable = ServiceUrl::parse("dubbo://127.0.0.1:1/x").unwrap();
    assert_eq!(
        connector.open(&unreachable).await.unwrap_err().code(),
        RpcErrorCode::Network
    );
}
