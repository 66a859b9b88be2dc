//! Calls, their results and their errors.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use orana_core::{CallOptions, Invocation, RpcError, RpcErrorCode, ServiceUrl};
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_rpc::{decode_reply, encode_arguments, reply_attachments};
use orana_wire::hessian::java::Throwable;
use orana_wire::hessian::{Value, from_bytes};

use super::shop::{self, INTERFACE, Shop, TEXT, call};

#[tokio::test]
async fn a_call_returns_its_result() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    assert_eq!(shop::echo(&*invoker, "hi").await.unwrap(), "hi");
    let long = "ü😀".repeat(100_000);
    assert_eq!(shop::echo(&*invoker, &long).await.unwrap(), long);
    let response = invoker.invoke(&call("pause", "J", &[&0_i64])).await.unwrap();
    decode_reply::<()>(&response).unwrap();
}

#[tokio::test]
async fn overloads_are_selected_by_types_or_by_arguments() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let response = async |descriptor, argument: &dyn shop::Argument| {
        let response = invoker.invoke(&call("echo", descriptor, &[argument])).await;
        decode_reply::<String>(&response.unwrap()).unwrap()
    };
    assert_eq!(response(TEXT, &"x").await, "x");
    assert_eq!(response("I", &7).await, "int 7");
    assert_eq!(response("Ljava/lang/Integer;", &7).await, "int 7");
    assert_eq!(response("Ljava/lang/Object;", &"x").await, "x");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_of_one_connection_do_not_wait_for_each_other() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let endless: Vec<_> = (0..100)
        .map(|_| {
            let invoker = Arc::clone(&invoker);
            tokio::spawn(async move { shop::pause(&*invoker, 3_600_000).await })
        })
        .collect();
    shop::until("all these calls run", || served.server.calls() == endless.len()).await;
    let calls: Vec<_> = (0..300)
        .map(|number| {
            let invoker = Arc::clone(&invoker);
            tokio::spawn(async move {
                if number % 3 == 0 {
                    return shop::pause(&*invoker, 200).await;
                }
                let text = format!("number {number}");
                assert_eq!(shop::echo(&*invoker, &text).await?, text);
                Ok(())
            })
        })
        .collect();
    for call in calls {
        call.await.unwrap().unwrap();
    }
    assert_eq!(served.paused.load(Ordering::Relaxed), 100);
    assert_eq!(served.server.connections(), 1);
}

#[tokio::test]
async fn an_exception_has_class_message_and_the_fields_that_java_needs() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let thrown = call(
        "throw",
        "Ljava/lang/String;Ljava/lang/String;",
        &[&"org.shop.SoldOut", &"none left"],
    );
    let error = invoker.invoke(&thrown).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Business);
    let exception = error.exception().unwrap();
    assert_eq!(
        (&*exception.class, exception.message.as_deref()),
        ("org.shop.SoldOut", Some("none left"))
    );
    let object: Value = from_bytes(exception.object.as_ref().unwrap()).unwrap();
    let mut fields: Vec<&str> = object
        .as_object()
        .unwrap()
        .class
        .fields
        .iter()
        .map(|field| &**field)
        .collect();
    fields.sort_unstable();
    assert_eq!(fields, ["cause", "detailMessage", "stackTrace", "suppressedExceptions"]);
}

#[tokio::test]
async fn other_errors_arrive_as_rpc_exception_with_their_code() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let error = invoker.invoke(&call("fail", "", &[])).await.unwrap_err();
    let exception = error.exception().unwrap();
    assert_eq!(&*exception.class, "org.apache.dubbo.rpc.RpcException");
    let object: Throwable = from_bytes(exception.object.as_ref().unwrap()).unwrap();
    assert_eq!(object.get("code").unwrap().as_integer(), Some(12));
    assert!(object.message.unwrap().contains("not like this"));
    assert!(!error.retryable());
}

#[tokio::test]
async fn a_panic_fails_only_its_own_call() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let others = tokio::spawn({
        let invoker = Arc::clone(&invoker);
        async move { shop::pause(&*invoker, 100).await }
    });
    let error = invoker.invoke(&call("panic", "", &[])).await.unwrap_err();
    assert_eq!(
        error.message(),
        "java.lang.RuntimeException: the service panicked: over budget"
    );
    others.await.unwrap().unwrap();
    assert_eq!(shop::echo(&*invoker, "hi").await.unwrap(), "hi");
    assert_eq!(served.server.connections(), 1);
}

#[tokio::test]
async fn invalid_arguments_are_reported_and_the_method_is_not_called() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let error = invoker.invoke(&call("note", "I", &[&vec![7]])).await.unwrap_err();
    let words = "rejected with BAD_REQUEST: `org.example.Shop.note`";
    assert!(
        error.message().starts_with("rejected with BAD_REQUEST: `note`"),
        "{words} {error}"
    );
    assert!(
        error
            .message()
            .contains("argument 1 of type `java.lang.String` is invalid"),
        "{error}"
    );
    assert_eq!(served.notes.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn unknown_services_and_methods_have_the_same_statuses_as_in_java() {
    let served = shop::serve_with(ServerOptions::default(), "group=g&version=1.0").await;
    let rejected = async |parameters: &str, method: &str| {
        let invoker = served.invoker(parameters).await;
        invoker.invoke(&call(method, TEXT, &[&"x"])).await.unwrap_err()
    };
    let error = rejected("group=other&version=1.0", "echo").await;
    assert!(
        error
            .message()
            .starts_with("rejected with SERVICE_ERROR: Not found exported service"),
        "{error}"
    );
    assert!(error.message().contains("g/org.example.Shop:1.0"), "{error}");
    let error = rejected("group=g&version=1.0&interface=org.example.Shop", "sell").await;
    assert!(
        error
            .message()
            .starts_with("rejected with BAD_REQUEST: Service not found"),
        "{error}"
    );
    assert_eq!(error.code(), RpcErrorCode::Network);
    let invoker = served.invoker("group=g&version=1.0").await;
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
    drop(served.exported);
    let error = shop::echo(&*invoker, "x").await.unwrap_err();
    assert!(
        error
            .message()
            .starts_with("rejected with BAD_REQUEST: Service not found"),
        "{error}"
    );
    assert_eq!(error.subject(), Some("org.example.Shop.echo"));
    assert_eq!(
        error.address(),
        Some(&*format!("127.0.0.1:{}", served.server.local_addr().port()))
    );
}

#[tokio::test]
async fn one_port_serves_several_services_and_no_version_equals_version_zero() {
    let server = RpcServer::bind("127.0.0.1:0", ServerOptions::default()).await.unwrap();
    let port = server.local_addr().port();
    let export = |parameters: &str| server.serve(shop::url(port, parameters), Arc::new(Shop::new()));
    let plain = export("version=0.0.0").unwrap();
    let grouped = export("group=g").unwrap();
    assert_eq!(plain.key().to_string(), INTERFACE);
    let error = export("").unwrap_err();
    assert!(error.to_string().contains("exported on this port already"), "{error}");
    for parameters in ["", "version=0.0.0", "group=g", "version=*"] {
        let invoker = shop::connect(port, parameters).await.unwrap();
        assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x", "{parameters}");
    }
    drop(grouped);
    assert_eq!(server.exporter().keys(), [plain.key().clone()]);
    let again = export("group=g").unwrap();
    assert_eq!(server.exporter().keys().len(), 2);
    drop(again);
}

#[tokio::test]
async fn attachments_are_sent_in_both_directions_and_the_context_has_the_caller() {
    let served = shop::serve().await;
    let invoker = served.invoker("enable-timeout-countdown=true").await;
    let mut invocation = call("context", TEXT, &[&"color"]);
    invocation.attachments.set("color", "grün");
    invocation.attachments.set("remote.application", "web");
    let response = invoker.invoke(&invocation).await.unwrap();
    assert_eq!(decode_reply::<String>(&response).unwrap(), "127.0.0.1 web true");
    assert_eq!(reply_attachments(&response).get("seen"), Some("grün"));
    assert_eq!(reply_attachments(&response).get("dubbo"), Some("2.0.2"));
    // Response attachments do not carry over to the next call.
    let response = invoker.invoke(&call("context", TEXT, &[&"color"])).await.unwrap();
    assert_eq!(reply_attachments(&response).get("seen"), Some("nothing"));
    let invoker = served.invoker("").await;
    let response = invoker.invoke(&call("context", TEXT, &[&"color"])).await.unwrap();
    assert_eq!(decode_reply::<String>(&response).unwrap(), "127.0.0.1 - false");
}

#[tokio::test]
async fn the_context_hides_attachments_of_the_protocol() {
    let served = shop::serve_with(ServerOptions::default(), "token=s3cret").await;
    let invoker = served.invoker("token=s3cret&enable-timeout-countdown=true").await;
    for name in ["token", "path", "interface", "version", "timeout", "_TO"] {
        let response = invoker.invoke(&call("context", TEXT, &[&name])).await.unwrap();
        assert_eq!(reply_attachments(&response).get("seen"), Some("nothing"), "{name}");
    }
}

#[tokio::test]
async fn a_one_way_call_runs_and_does_not_wait() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let one_way = CallOptions {
        one_way: true,
        ..CallOptions::default()
    };
    let note = shop::with_options(call("note", TEXT, &[&"x"]), one_way);
    for _ in 0..3 {
        invoker.invoke(&note).await.unwrap();
    }
    let configured = served.invoker("note.return=false").await;
    configured.invoke(&call("note", TEXT, &[&"x"])).await.unwrap();
    // Errors of a one-way call are not reported.
    let wrong = call("echo", "J", &[&true]);
    let wrong = shop::with_options(wrong, note.options.clone());
    configured.invoke(&wrong).await.unwrap();
    shop::until("all notes have arrived", || served.notes.load(Ordering::Relaxed) == 4).await;
    assert_eq!(shop::echo(&*configured, "x").await.unwrap(), "x");
}

#[tokio::test]
async fn a_wrong_token_is_rejected() {
    let served = shop::serve_with(ServerOptions::default(), "token=secret").await;
    let right = served.invoker("token=secret").await;
    assert_eq!(shop::echo(&*right, "x").await.unwrap(), "x");
    for parameters in ["token=guess", ""] {
        let error = shop::echo(&*served.invoker(parameters).await, "x").await.unwrap_err();
        assert!(
            error
                .message()
                .starts_with("rejected with SERVICE_ERROR: Invalid token!"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn the_path_can_differ_from_the_interface() {
    let server = RpcServer::bind("127.0.0.1:0", ServerOptions::default()).await.unwrap();
    let port = server.local_addr().port();
    let url = ServiceUrl::parse(&format!(
        "dubbo://127.0.0.1:{port}/shop/{INTERFACE}?interface={INTERFACE}"
    ))
    .unwrap();
    let _exported = server.serve(url.clone(), Arc::new(Shop::new())).unwrap();
    let connector = orana_rpc::dubbo::DubboConnector::default();
    let invoker = orana_core::Connector::connect(&connector, &url).await.unwrap();
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
}

#[tokio::test]
async fn a_rejection_by_a_filter_is_not_an_exception_of_the_service() {
    struct Reject;
    impl orana_core::Filter for Reject {
        fn invoke<'a>(
            &'a self,
            _next: &'a dyn orana_core::Invoker,
            _invocation: &'a Invocation,
        ) -> orana_core::BoxFuture<'a, Result<orana_core::RpcReply, RpcError>> {
            Box::pin(async { Err(RpcError::new(RpcErrorCode::LimitExceeded, "too many")) })
        }
    }
    let server = RpcServer::bind("127.0.0.1:0", ServerOptions::default()).await.unwrap();
    let port = server.local_addr().port();
    let shop = Arc::new(Shop::new());
    let definition = orana_rpc::Service::definition(&*shop).clone();
    let local = Arc::new(orana_rpc::LocalInvoker::new(shop::url(port, ""), shop));
    let _exported = server
        .exporter()
        .export(definition, orana_core::build_filter_chain(&[Arc::new(Reject)], local))
        .unwrap();
    let error = shop::echo(&*shop::connect(port, "").await.unwrap(), "x")
        .await
        .unwrap_err();
    assert_eq!(
        error.message(),
        "rejected with SERVICE_ERROR: too many [limit-exceeded]"
    );
    assert!(error.retryable());
}

#[tokio::test]
async fn untyped_calls_accept_any_arguments() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let value = Value::list([Value::Int(1), Value::map([("a", Value::from("b"))]), Value::Null]);
    let method = shop::method("value", "Ljava/lang/Object;");
    let arguments = encode_arguments(|arguments| arguments.push(&value)).unwrap();
    let invocation = Invocation::new(method, arguments);
    let response: Value = decode_reply(&invoker.invoke(&invocation).await.unwrap()).unwrap();
    assert_eq!(
        response.as_list().unwrap().items[1].get("a").unwrap().as_text(),
        Some("b")
    );
    let none = encode_arguments(|arguments| arguments.push(&Value::Null)).unwrap();
    let invocation = Invocation::new(shop::method("value", "Ljava/lang/Object;"), none);
    let response: Option<Value> = decode_reply(&invoker.invoke(&invocation).await.unwrap()).unwrap();
    assert!(response.is_none());
}
