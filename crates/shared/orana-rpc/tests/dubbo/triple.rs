//! Calls over `tri://`, on the port that also serves `dubbo://`.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use orana_core::{CallOptions, ConnectionState, Connector, Invoker, RpcError, RpcErrorCode, ServiceUrl};
use orana_rpc::dubbo::ServerOptions;
use orana_rpc::triple::TripleConnector;
use orana_rpc::{decode_reply, generic_invocation, reply_attachments};
use orana_wire::hessian::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::shop::{self, INTERFACE, Served, TEXT, call};

async fn serve(limit: impl FnOnce(&mut ServerOptions)) -> Served {
    let mut options = ServerOptions::default();
    options.http = true;
    limit(&mut options);
    shop::serve_with(options, "").await
}

async fn connect(port: u16, parameters: &str) -> Result<Arc<dyn Invoker>, RpcError> {
    // Debug builds on busy hosts are slow.
    let url = format!("tri://127.0.0.1:{port}/{INTERFACE}?timeout=60000&{parameters}");
    TripleConnector::default()
        .connect(&ServiceUrl::parse(&url).unwrap())
        .await
}

#[tokio::test]
async fn both_protocols_are_served_on_one_port() {
    let served = serve(|_| {}).await;
    let triple = connect(served.port(), "").await.unwrap();
    let dubbo = served.invoker("timeout=60000").await;
    let long = "ü😀".repeat(100_000);
    for text in ["hi", &long] {
        assert_eq!(shop::echo(&*triple, text).await.unwrap(), text);
        assert_eq!(shop::echo(&*dubbo, text).await.unwrap(), text);
    }
    let zipped = connect(served.port(), "compressor=gzip").await.unwrap();
    assert_eq!(shop::echo(&*zipped, &long).await.unwrap(), long);
}

#[tokio::test]
async fn overloads_generic_calls_and_objects_work_as_with_dubbo() {
    let served = serve(|_| {}).await;
    let invoker = connect(served.port(), "").await.unwrap();
    let response = invoker.invoke(&call("echo", "I", &[&7])).await.unwrap();
    assert_eq!(decode_reply::<String>(&response).unwrap(), "int 7");
    let item = Value::object("demo.Item", [("name", Value::from("x"))]);
    let response = invoker
        .invoke(&call("value", "Ljava/lang/Object;", &[&item]))
        .await
        .unwrap();
    assert_eq!(
        decode_reply::<Value>(&response).unwrap().get("name").unwrap().as_text(),
        Some("x")
    );
    let service = orana_core::ServiceKey::parse(INTERFACE);
    let generic = generic_invocation(service, "echo", Some(&["int"]), &[Value::from(3)]).unwrap();
    let response = invoker.invoke(&generic).await.unwrap();
    assert_eq!(decode_reply::<String>(&response).unwrap(), "int 3");
}

#[tokio::test]
async fn exceptions_and_errors_reach_the_caller() {
    let served = serve(|_| {}).await;
    let invoker = connect(served.port(), "").await.unwrap();
    let thrown = call("throw", &TEXT.repeat(2), &[&"demo.SoldOut", &"none left, 100 %"]);
    let error = invoker.invoke(&thrown).await.unwrap_err();
    let exception = error.exception().unwrap();
    assert_eq!(
        (&*exception.class, exception.message.as_deref()),
        ("demo.SoldOut", Some("none left, 100 %"))
    );
    let error = invoker.invoke(&call("panic", "", &[])).await.unwrap_err();
    assert!(error.to_string().contains("over budget"), "{error}");
    let error = invoker.invoke(&call("nothing", "", &[])).await.unwrap_err();
    assert!(error.to_string().contains("no method `nothing`"), "{error}");
    let other = ServiceUrl::parse(&format!("tri://127.0.0.1:{}/demo.Other", served.port())).unwrap();
    let other = TripleConnector::default().connect(&other).await.unwrap();
    let error = other.invoke(&call("echo", TEXT, &[&"x"])).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::MethodNotFound);
    assert!(error.to_string().contains("`demo.Other` not found"), "{error}");
}

#[tokio::test]
async fn attachments_deadlines_and_timeouts_are_passed_on() {
    let served = serve(|_| {}).await;
    let invoker = connect(served.port(), "pause.timeout=100").await.unwrap();
    let mut invocation = call("context", TEXT, &[&"userId"]);
    invocation.attachments.set("userId", "Zoë");
    let response = invoker.invoke(&invocation).await.unwrap();
    assert_eq!(reply_attachments(&response).get("seen"), Some("Zoë"));
    assert_eq!(decode_reply::<String>(&response).unwrap(), "127.0.0.1 - true");
    let error = invoker
        .invoke(&call("pause", "J", &[&3_600_000_i64]))
        .await
        .unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Timeout);
    let late = CallOptions {
        deadline: Some(Instant::now()),
        ..CallOptions::default()
    };
    let error = invoker
        .invoke(&shop::with_options(call("pause", "J", &[&1_i64]), late))
        .await
        .unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::TimeoutTerminate);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_graceful_stop_loses_no_call_and_callers_connect_again() {
    let served = serve(|_| {}).await;
    let port = served.port();
    let invoker = connect(port, "").await.unwrap();
    let running: Vec<_> = (0..50)
        .map(|_| {
            let invoker = Arc::clone(&invoker);
            tokio::spawn(async move { shop::pause(&*invoker, 300).await })
        })
        .collect();
    let paused = Arc::clone(&served.paused);
    shop::until("the calls are running", || served.server.calls() == 50).await;
    let report = served.server.stop(Duration::from_secs(10)).await;
    assert_eq!((report.unfinished, paused.load(Ordering::Relaxed)), (0, 50));
    for call in running {
        call.await.unwrap().unwrap();
    }
    shop::until("the connection is lost", || !invoker.is_available()).await;
    let mut options = ServerOptions::default();
    options.http = true;
    let server = orana_rpc::dubbo::RpcServer::bind(("127.0.0.1", port), options)
        .await
        .unwrap();
    let _exported = server.serve(shop::url(port, ""), Arc::new(shop::Shop::new())).unwrap();
    shop::until("the connection is back", || invoker.is_available()).await;
    assert_eq!(shop::echo(&*invoker, "again").await.unwrap(), "again");
}

#[tokio::test]
async fn messages_over_the_limit_are_rejected_and_the_connection_stays() {
    let served = serve(|options| options.max_payload = 10_000).await;
    let invoker = connect(served.port(), "").await.unwrap();
    let error = shop::echo(&*invoker, &"x".repeat(20_000)).await.unwrap_err();
    assert!(error.to_string().contains("the limit is 10000"), "{error}");
    let error = invoker.invoke(&call("large", "I", &[&20_000])).await.unwrap_err();
    assert!(error.to_string().contains("the limit is 10000"), "{error}");
    let small = connect(served.port(), "payload=100").await.unwrap();
    let error = shop::echo(&*small, &"x".repeat(200)).await.unwrap_err();
    assert!(error.to_string().contains("the limit is 100"), "{error}");
    assert_eq!(shop::echo(&*invoker, "hi").await.unwrap(), "hi");
}

#[tokio::test]
async fn invalid_callers_affect_only_themselves() {
    let served = serve(|_| {}).await;
    let invoker = connect(served.port(), "").await.unwrap();
    for invalid in [
        &b"PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n"[..],
        b"PRI nonsense",
        b"PRx",
        b"\xff\xff\xff\xff",
    ] {
        let mut socket = TcpStream::connect(("127.0.0.1", served.port())).await.unwrap();
        socket.write_all(invalid).await.unwrap();
        socket.shutdown().await.unwrap();
        let mut response = Vec::new();
        let closed = tokio::time::timeout(shop::WAIT_LIMIT, socket.read_to_end(&mut response)).await;
        assert!(closed.is_ok(), "the connection stays open after {invalid:?}");
    }
    assert_eq!(shop::echo(&*invoker, "hi").await.unwrap(), "hi");
    shop::until("all connections but one are closed", || {
        served.server.connections() == 1
    })
    .await;
}

#[tokio::test]
async fn finished_calls_do_not_count_against_the_limit_of_a_busy_connection() {
    let served = serve(|_| {}).await;
    let invoker = connect(served.port(), "").await.unwrap();
    let mut callers = tokio::task::JoinSet::new();
    for _ in 0..1000 {
        let invoker = Arc::clone(&invoker);
        callers.spawn(async move {
            for _ in 0..12 {
                shop::pause(&*invoker, 1).await.unwrap();
            }
        });
    }
    callers.join_all().await;
}

#[tokio::test]
async fn a_peer_that_closes_each_connection_without_serving_counts_as_down() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let accepted = Arc::new(std::sync::Mutex::new(Vec::new()));
    let times = Arc::clone(&accepted);
    tokio::spawn(async move {
        loop {
            let mut connection = h2::server::handshake(listener.accept().await.unwrap().0).await.unwrap();
            times.lock().unwrap().push(Instant::now());
            // The consumer's ping is answered meanwhile.
            let _ = tokio::time::timeout(Duration::from_millis(20), connection.accept()).await;
            connection.graceful_shutdown();
            while connection.accept().await.is_some() {}
        }
    });
    let invoker = connect(port, "").await.unwrap();
    let is_down = || matches!(invoker.connection_state(), ConnectionState::Down);
    shop::until("it is down", is_down).await;
    shop::until("it has connected six times", || accepted.lock().unwrap().len() >= 6).await;
    let accepted = accepted.lock().unwrap();
    // Only the first reconnect has no delay. The others are 0.1, 0.2, 0.4 and 0.8 seconds.
    assert!(accepted[5] - accepted[0] >= Duration::from_millis(1400));
}
