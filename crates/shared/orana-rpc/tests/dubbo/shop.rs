//! The test service and helper functions for calling it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use orana_core::{
    BoxFuture, CallOptions, Connector, EncodedArguments, Invocation, Invoker, RpcError, RpcReply, ServiceKey,
    ServiceMethod, ServiceUrl,
};
use orana_rpc::dubbo::{ClientOptions, DubboConnector, RpcServer, ServerOptions, ShutdownReport};
use orana_rpc::{
    CallPlacement, Context, ExportGuard, MethodDefinition, Service, ServiceDefinition, decode_arguments, decode_reply,
    encode_arguments, encode_reply,
};
use orana_wire::hessian::{ToHessian, Value};

pub(crate) const INTERFACE: &str = "org.example.Shop";
pub(crate) const TEXT: &str = "Ljava/lang/String;";

/// The limit for anything that a test waits for. Only a fault reaches it, even on a busy host.
pub(crate) const WAIT_LIMIT: Duration = Duration::from_secs(60);

/// A service with one method for each behavior.
pub(crate) struct Shop {
    definition: ServiceDefinition,
    /// Number of calls of `note`, a one-way method.
    pub(crate) notes: Arc<AtomicUsize>,
    /// Number of completed calls of `pause`.
    pub(crate) paused: Arc<AtomicUsize>,
    /// Number of completed calls of `megabyte`.
    pub(crate) megabytes: Arc<AtomicUsize>,
    megabyte: RpcReply,
}

impl Shop {
    pub(crate) fn new() -> Shop {
        let text = "java.lang.String";
        let method = |name: &'static str, parameters: &[&'static str], returns: &'static str| {
            MethodDefinition::new(name, parameters.iter().copied(), returns)
        };
        Shop {
            definition: ServiceDefinition::new(
                INTERFACE,
                vec![
                    method("echo", &[text], text),
                    method("echo", &["int"], text),
                    method("pause", &["long"], "void"),
                    method("throw", &[text, text], "void"),
                    method("fail", &[], "void"),
                    method("panic", &[], "void"),
                    method("context", &[text], text),
                    method("note", &[text], "void"),
                    method("large", &["int"], text),
                    method("large", &["int", "long"], text),
                    method("megabyte", &[text], text),
                    method("value", &["java.lang.Object"], "java.lang.Object"),
                    method("block_inline", &["long"], "void").with_placement(CallPlacement::ConnectionTask),
                    method("task", &[], text),
                    method("task_inline", &[], text).with_placement(CallPlacement::ConnectionTask),
                    method("block_until_noted", &[], "boolean").with_placement(CallPlacement::BlockingPool),
                ],
            ),
            notes: Arc::default(),
            paused: Arc::default(),
            megabytes: Arc::default(),
            megabyte: encode_reply(&"x".repeat(1 << 20)).unwrap(),
        }
    }
}

impl Service for Shop {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, number: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let method = &self.definition.methods[number];
            let mut arguments = decode_arguments(arguments, Some(method));
            match &*method.name {
                "echo" if *method.descriptor == *TEXT => encode_reply(&arguments.next::<String>()?),
                "echo" => encode_reply(&format!("int {}", arguments.next::<i32>()?)),
                "pause" => {
                    tokio::time::sleep(Duration::from_millis(arguments.next()?)).await;
                    self.paused.fetch_add(1, Ordering::Relaxed);
                    encode_reply(&())
                }
                "throw" => Err(RpcError::java_exception(
                    arguments.next::<String>()?,
                    arguments.next::<String>()?,
                )),
                "fail" => Err(RpcError::new(orana_core::RpcErrorCode::Validation, "not like this")),
                "panic" => panic!("over budget"),
                "context" => {
                    let context = Context::current().expect("a call is being served");
                    let wanted: String = arguments.next()?;
                    tokio::task::yield_now().await;
                    context.set_response_attachment("seen", context.attachments().get(&wanted).unwrap_or("nothing"));
                    let caller = context.caller().expect("the call came over a connection");
                    encode_reply(&format!(
                        "{} {} {}",
                        caller.ip(),
                        context.application().unwrap_or("-"),
                        context.deadline().is_some()
                    ))
                }
                "note" => {
                    arguments.next::<String>()?;
                    self.notes.fetch_add(1, Ordering::Relaxed);
                    encode_reply(&())
                }
                "large" => {
                    let length = arguments.next::<i32>()?.unsigned_abs() as usize;
                    if *method.descriptor == *"IJ" {
                        tokio::time::sleep(Duration::from_millis(arguments.next()?)).await;
                    }
                    encode_reply(&"x".repeat(length))
                }
                // Created in advance, so that the call takes no time.
                "megabyte" => {
                    self.megabytes.fetch_add(1, Ordering::Relaxed);
                    Ok(self.megabyte.clone())
                }
                "value" => match arguments.next::<Value>()? {
                    // A hundred nested lists, each containing the next one twice.
                    Value::Text(text) if &*text == "dense" => {
                        encode_reply(&(0..100).fold(Value::list([]), |inner, _| Value::list([inner.clone(), inner])))
                    }
                    value => encode_reply(&value),
                },
                "task" | "task_inline" => encode_reply(&tokio::task::id().to_string()),
                "block_until_noted" => {
                    let start = Instant::now();
                    while self.notes.load(Ordering::Relaxed) == 0 && start.elapsed() < WAIT_LIMIT {
                        std::thread::sleep(Duration::from_millis(5));
                    }
                    encode_reply(&(self.notes.load(Ordering::Relaxed) > 0))
                }
                "block_inline" => {
                    std::thread::sleep(Duration::from_millis(arguments.next()?));
                    encode_reply(&())
                }
                other => panic!("no method {other}"),
            }
        })
    }
}

/// A server that exports one shop.
pub(crate) struct Served {
    pub(crate) server: RpcServer,
    pub(crate) exported: ExportGuard,
    pub(crate) notes: Arc<AtomicUsize>,
    pub(crate) paused: Arc<AtomicUsize>,
    pub(crate) megabytes: Arc<AtomicUsize>,
}

pub(crate) async fn serve() -> Served {
    serve_with(ServerOptions::default(), "").await
}

pub(crate) async fn serve_with(options: ServerOptions, parameters: &str) -> Served {
    let server = RpcServer::bind("127.0.0.1:0", options).await.unwrap();
    let shop = Shop::new();
    let (notes, paused) = (Arc::clone(&shop.notes), Arc::clone(&shop.paused));
    let megabytes = Arc::clone(&shop.megabytes);
    let url = url(server.local_addr().port(), parameters);
    let exported = server.serve(url, Arc::new(shop)).unwrap();
    Served {
        server,
        exported,
        notes,
        paused,
        megabytes,
    }
}

impl Served {
    pub(crate) fn port(&self) -> u16 {
        self.server.local_addr().port()
    }

    /// An invoker of the shop with a separate connector.
    pub(crate) async fn invoker(&self, parameters: &str) -> Arc<dyn Invoker> {
        connect(self.port(), parameters).await.unwrap()
    }
}

/// The URL of the shop. Unless `parameters` have a `timeout`, a call may take a minute.
pub(crate) fn url(port: u16, parameters: &str) -> ServiceUrl {
    ServiceUrl::parse(&format!(
        "dubbo://127.0.0.1:{port}/{INTERFACE}?interface={INTERFACE}&default.timeout=60000&{parameters}"
    ))
    .unwrap()
}

pub(crate) async fn connect(port: u16, parameters: &str) -> Result<Arc<dyn Invoker>, RpcError> {
    connect_with(ClientOptions::default(), port, parameters).await
}

pub(crate) async fn connect_with(
    options: ClientOptions,
    port: u16,
    parameters: &str,
) -> Result<Arc<dyn Invoker>, RpcError> {
    DubboConnector::new(options).connect(&url(port, parameters)).await
}

pub(crate) fn method(name: &str, descriptor: &str) -> Arc<ServiceMethod> {
    Arc::new(ServiceMethod::new(ServiceKey::parse(INTERFACE), name, descriptor))
}

pub(crate) fn call(name: &str, descriptor: &str, arguments: &[&dyn Argument]) -> Invocation {
    let encoded = encode_arguments(|push| arguments.iter().try_for_each(|argument| argument.push(push)));
    Invocation::new(method(name, descriptor), encoded.unwrap())
}

pub(crate) fn with_options(mut invocation: Invocation, options: CallOptions) -> Invocation {
    invocation.options = options;
    invocation
}

/// An argument of any type, as a trait object.
pub(crate) trait Argument {
    fn push(&self, out: &mut orana_rpc::ArgumentEncoder<'_, '_>) -> Result<(), orana_wire::hessian::EncodeError>;
}

impl<T: ToHessian> Argument for T {
    fn push(&self, out: &mut orana_rpc::ArgumentEncoder<'_, '_>) -> Result<(), orana_wire::hessian::EncodeError> {
        out.push(self)
    }
}

pub(crate) async fn echo(invoker: &dyn Invoker, text: &str) -> Result<String, RpcError> {
    let invocation = call("echo", TEXT, &[&text]);
    decode_reply(&invoker.invoke(&invocation).await?)
}

pub(crate) async fn pause(invoker: &dyn Invoker, millis: i64) -> Result<(), RpcError> {
    let invocation = with_options(
        call("pause", "J", &[&millis]),
        CallOptions {
            timeout: Some(Duration::from_secs(60)),
            ..CallOptions::default()
        },
    );
    decode_reply(&invoker.invoke(&invocation).await?)
}

/// Stops a server that has no reason to wait, with a time for its calls that is longer than any test.
pub(crate) async fn stop(server: RpcServer) -> ShutdownReport {
    let stopped = tokio::time::timeout(WAIT_LIMIT, server.stop(Duration::from_secs(3600))).await;
    stopped.expect("the shutdown must not wait without reason")
}

/// Waits until the condition holds.
pub(crate) async fn until(what: &str, mut is: impl FnMut() -> bool) {
    until_async(what, async || is()).await;
}

/// Waits until the condition holds.
pub(crate) async fn until_async(what: &str, mut is: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !is().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let waited = tokio::time::timeout(WAIT_LIMIT, waiting).await;
    assert!(waited.is_ok(), "timeout while waiting until {what}");
}
