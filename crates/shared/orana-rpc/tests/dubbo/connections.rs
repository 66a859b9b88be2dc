//! Calls while connections are opened and lost.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use orana_core::{CallOptions, Connector, RpcErrorCode};
use orana_rpc::dubbo::{ClientOptions, DubboConnector, RpcServer, ServerOptions};

use tokio::net::TcpStream;

use super::shop::{self, Shop, TEXT, call};

#[tokio::test]
async fn a_late_response_after_a_timeout_is_ignored() {
    let served = shop::serve().await;
    let invoker = served.invoker("pause.timeout=100").await;
    let start = Instant::now();
    let error = invoker.invoke(&call("pause", "J", &[&1000_i64])).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Timeout);
    assert_eq!(error.message(), "no response within 100ms");
    assert!(start.elapsed() >= Duration::from_millis(100));
    // The late response arrives while another call waits.
    shop::pause(&*invoker, 1100).await.unwrap();
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
    assert_eq!(served.server.connections(), 1, "the connection must be kept");
}

#[tokio::test]
async fn the_timeout_of_a_call_is_limited_by_its_deadline() {
    let served = shop::serve().await;
    let invoker = served.invoker("timeout=100&pause.timeout=60000").await;
    invoker.invoke(&call("pause", "J", &[&200_i64])).await.unwrap();
    let short = CallOptions {
        timeout: Some(Duration::from_millis(50)),
        ..CallOptions::default()
    };
    let invocation = shop::with_options(call("pause", "J", &[&30_000_i64]), short);
    assert_eq!(
        invoker.invoke(&invocation).await.unwrap_err().code(),
        RpcErrorCode::Timeout
    );
    let whole = |deadline| CallOptions {
        deadline: Some(deadline),
        ..CallOptions::default()
    };
    let soon = whole(Instant::now() + Duration::from_millis(500));
    let invocation = shop::with_options(call("pause", "J", &[&30_000_i64]), soon);
    assert_eq!(
        invoker.invoke(&invocation).await.unwrap_err().code(),
        RpcErrorCode::Timeout
    );
    let over = whole(Instant::now() - Duration::from_millis(1));
    let invocation = shop::with_options(call("pause", "J", &[&0_i64]), over);
    assert_eq!(
        invoker.invoke(&invocation).await.unwrap_err().code(),
        RpcErrorCode::TimeoutTerminate
    );
}

#[tokio::test]
async fn pending_calls_fail_at_once_when_the_connection_breaks() {
    let served = shop::serve().await;
    let port = served.port();
    let invoker = served.invoker("").await;
    let waiting = tokio::spawn({
        let invoker = Arc::clone(&invoker);
        async move { shop::pause(&*invoker, 60_000).await }
    });
    shop::until("the call is running", || served.server.calls() == 1).await;
    drop(served);
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    assert!(error.retryable());
    shop::until("the loss is detected", || !invoker.is_available()).await;
    let error = shop::echo(&*invoker, "x").await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    assert_eq!(error.address(), Some(&*format!("127.0.0.1:{port}")));

    let server = RpcServer::bind(("127.0.0.1", port), ServerOptions::default())
        .await
        .unwrap();
    let _exported = server.serve(shop::url(port, ""), Arc::new(Shop::new())).unwrap();
    shop::until("the client has reconnected", || invoker.is_available()).await;
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
}

#[tokio::test]
async fn a_connection_error_names_address_and_service() {
    let closed = RpcServer::reserve("127.0.0.1:0", ServerOptions::default())
        .await
        .unwrap();
    let port = closed.local_addr().port();
    let error = shop::connect(port, "").await.err().unwrap();
    assert_eq!(error.code(), RpcErrorCode::Network);
    let text = error.to_string();
    assert!(
        text.starts_with(&format!("`org.example.Shop` at 127.0.0.1:{port}: not connected: ")),
        "{text}"
    );
}

#[tokio::test]
async fn a_lazy_invoker_connects_at_its_first_call() {
    let served = shop::serve().await;
    let invoker = served.invoker("lazy=true").await;
    assert!(invoker.is_available());
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(served.server.connections(), 0);
    assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
    assert_eq!(served.server.connections(), 1);
}

#[tokio::test]
async fn a_lazy_invoker_reports_a_connection_error_at_the_call() {
    let closed = RpcServer::reserve("127.0.0.1:0", ServerOptions::default())
        .await
        .unwrap();
    let port = closed.local_addr().port();
    let invoker = shop::connect(port, "lazy=true").await.unwrap();
    let error = shop::echo(&*invoker, "x").await.unwrap_err();
    assert!(error.message().starts_with("not connected: "), "{error}");
    assert!(!invoker.is_available());
}

#[tokio::test]
async fn services_of_an_address_share_connections_unless_configured_otherwise() {
    let served = shop::serve().await;
    let connector = DubboConnector::new(ClientOptions::default());
    let connect = async |parameters: &str| connector.connect(&shop::url(served.port(), parameters)).await.unwrap();
    let (first, second) = (connect("timeout=1").await, connect("timeout=2").await);
    shop::until("one is open", || served.server.connections() == 1).await;
    let own = connect("connections=3").await;
    shop::until("three more are open", || served.server.connections() == 4).await;
    let shared = connect("shareconnections=2").await;
    shop::until("two more are open", || served.server.connections() == 6).await;
    for invoker in [&own, &shared] {
        for _ in 0..6 {
            assert_eq!(shop::echo(&**invoker, "x").await.unwrap(), "x");
        }
    }
    drop(first);
    drop((own, shared));
    shop::until("only the shared one is left", || served.server.connections() == 1).await;
    drop(second);
    shop::until("none is left", || served.server.connections() == 0).await;
}

#[tokio::test]
async fn exclusive_connections_survive_a_url_change() {
    let served = shop::serve().await;
    let connector = DubboConnector::new(ClientOptions::default());
    let url = |parameters: &str| shop::url(served.port(), parameters);
    let before = connector.connect(&url("connections=3&weight=1")).await.unwrap();
    shop::until("three are open", || served.server.connections() == 3).await;
    let changed = connector.connect_if_open(&url("connections=3&weight=2"));
    let changed = changed.expect("all connections are open");
    drop(before);
    let again = connector.connect(&url("connections=3&weight=3")).await.unwrap();
    assert!(connector.connect_if_open(&url("connections=2&weight=2")).is_none());
    assert!(connector.connect_if_open(&url("connections=3&group=other")).is_none());
    let other = connector.connect(&url("connections=3&group=other")).await.unwrap();
    shop::until("the connections of the other service are open", || {
        served.server.connections() == 6
    })
    .await;
    assert_eq!(shop::echo(&*changed, "x").await.unwrap(), "x");
    drop((changed, again, other));
    shop::until("none is left", || served.server.connections() == 0).await;
}

#[tokio::test]
async fn a_read_only_provider_is_unavailable_until_it_accepts_calls() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    served.server.announce(true);
    shop::until("the announcement has arrived", || !invoker.is_available()).await;
    assert_eq!(
        shop::echo(&*invoker, "x").await.unwrap(),
        "x",
        "calls must still be possible"
    );
    let late = served.invoker("").await;
    shop::until("a later client gets the announcement, too", || !late.is_available()).await;
    served.server.announce(false);
    shop::until("both clients see the end of the read-only mode", || {
        invoker.is_available() && late.is_available()
    })
    .await;
}

#[tokio::test]
async fn one_of_several_connections_is_enough_to_be_available() {
    let served = shop::serve().await;
    let invoker = served.invoker("connections=2").await;
    for _ in 0..10 {
        assert_eq!(shop::echo(&*invoker, "x").await.unwrap(), "x");
    }
    assert!(invoker.is_available());
}

#[tokio::test]
async fn invalid_url_parameters_are_reported_when_connecting() {
    for (parameters, words) in [
        ("heartbeat=abc", "`heartbeat`"),
        ("heartbeat=1000&heartbeat.timeout=1500", "twice the heartbeat"),
        ("payload=many", "`payload`"),
    ] {
        let error = shop::connect(1, parameters).await.err().unwrap();
        assert!(error.to_string().contains(words), "{error}");
    }
}

#[tokio::test]
async fn one_way_calls_are_sent_although_the_invoker_is_dropped() {
    let served = shop::serve().await;
    let invoker = served.invoker("").await;
    let one_way = CallOptions {
        one_way: true,
        ..CallOptions::default()
    };
    // More data than fits into the socket buffers.
    let note = shop::with_options(call("note", TEXT, &[&"x".repeat(1 << 20)]), one_way);
    for _ in 0..16 {
        invoker.invoke(&note).await.unwrap();
    }
    assert_eq!(served.notes.load(Ordering::Relaxed), 0, "nothing is read yet");
    drop(invoker);
    shop::until("all have arrived", || served.notes.load(Ordering::Relaxed) == 16).await;
    shop::until("the connection is closed", || served.server.connections() == 0).await;
}

#[tokio::test]
async fn reconnect_delays_grow_if_the_provider_closes_connections_at_once() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let _invoker = shop::connect(port, "").await.unwrap();
    drop(listener.accept().await.unwrap());
    let start = Instant::now();
    for _ in 0..4 {
        drop(listener.accept().await.unwrap());
    }
    // The delays are at least 0.1, 0.2, 0.4 and 0.8 seconds. Without growth, they would be 0.8 seconds in all.
    assert!(start.elapsed() >= Duration::from_millis(1400), "{:?}", start.elapsed());
}

#[tokio::test]
async fn a_reserved_port_accepts_no_connections_before_it_is_opened() {
    let port = RpcServer::reserve("127.0.0.1:0", ServerOptions::default())
        .await
        .unwrap();
    let address = port.local_addr();
    assert!(
        TcpStream::connect(address).await.is_err(),
        "the port must be bound but not open"
    );
    let server = port.open().unwrap();
    assert_eq!(server.local_addr(), address);
    assert!(TcpStream::connect(address).await.is_ok());
}
