//! The client with providers that violate the protocol.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use orana_core::{CallOptions, Connector, Invoker, RpcError, RpcErrorCode, ServiceUrl};
use orana_rpc::dubbo::{ClientOptions, DubboConnector};
use orana_wire::dubbo::event::{put_heartbeat, put_heartbeat_response, put_read_only};
use orana_wire::dubbo::{FrameDirection, FrameHeader, ResponseStatus};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::shop;
use super::wire::{self, Wire};

/// A hand-written provider.
struct Provider {
    listener: TcpListener,
    port: u16,
}

impl Provider {
    async fn new() -> Provider {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        Provider { listener, port }
    }

    async fn invoker(&self, parameters: &str) -> (Arc<dyn Invoker>, Wire) {
        let (invoker, accepted) = tokio::join!(shop::connect(self.port, parameters), self.listener.accept());
        (invoker.unwrap(), Wire::new(accepted.unwrap().0))
    }
}

fn echo(invoker: &Arc<dyn Invoker>) -> JoinHandle<Result<String, RpcError>> {
    let invoker = Arc::clone(invoker);
    tokio::spawn(async move { shop::echo(&*invoker, "x").await })
}

/// For a call that must not time out, on an invoker whose other calls must.
fn echo_with_long_timeout(invoker: &Arc<dyn Invoker>) -> JoinHandle<Result<String, RpcError>> {
    let invoker = Arc::clone(invoker);
    let options = CallOptions {
        timeout: Some(shop::WAIT_LIMIT),
        ..CallOptions::default()
    };
    let call = shop::with_options(shop::call("echo", shop::TEXT, &[&"x"]), options);
    tokio::spawn(async move { orana_rpc::decode_reply(&invoker.invoke(&call).await?) })
}

/// Reads a heartbeat and answers it.
async fn handle_heartbeat(wire: &mut Wire) {
    let (heartbeat, body) = wire.frame().await.unwrap();
    assert!(heartbeat.event, "not a heartbeat: {heartbeat:?}");
    let mut response = BytesMut::new();
    put_heartbeat_response(&heartbeat, &body, &mut response);
    wire.send(&response).await;
}

#[tokio::test]
async fn an_invalid_frame_fails_the_call_and_closes_the_connection() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000").await;
    let waiting = echo(&invoker);
    wire.frame().await.unwrap();
    wire.send(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    assert_eq!(
        error.message(),
        "invalid data from the provider: not a dubbo frame: unexpected first byte 0x48"
    );
    assert!(wire.frame().await.is_none());
    // The client reconnects and requires a message before the next call.
    let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
    let (heartbeat, _) = wire.frame().await.unwrap();
    assert!(heartbeat.event && !invoker.is_available());
}

#[tokio::test]
async fn a_response_with_an_unknown_id_is_ignored() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000").await;
    let waiting = echo(&invoker);
    let (header, _) = wire.frame().await.unwrap();
    for id in [header.id + 1, header.id ^ (1 << 40), -1, 0] {
        wire.send(&wire::value(id, "wrong")).await;
    }
    wire.send(&wire::value(header.id, "right")).await;
    wire.send(&wire::value(header.id, "again")).await;
    assert_eq!(waiting.await.unwrap().unwrap(), "right");
    let waiting = echo(&invoker);
    let (header, _) = wire.frame().await.unwrap();
    wire.send(&wire::value(header.id, "next")).await;
    assert_eq!(waiting.await.unwrap().unwrap(), "next");
}

#[tokio::test]
async fn a_truncated_response_fails_the_call_at_once() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000").await;
    let waiting = echo(&invoker);
    let (header, _) = wire.frame().await.unwrap();
    let response = wire::value(header.id, "half");
    wire.send(&response[..response.len() - 1]).await;
    drop(wire);
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
}

#[tokio::test]
async fn a_length_of_two_gigabytes_fails_the_call_at_once() {
    for length in [[0x7f, 0xff, 0xff, 0xff], [0x80, 0, 0, 0]] {
        let provider = Provider::new().await;
        let (invoker, mut wire) = provider.invoker("timeout=60000").await;
        let waiting = echo(&invoker);
        let (header, _) = wire.frame().await.unwrap();
        let mut response = wire::value(header.id, "x");
        response[12..16].copy_from_slice(&length);
        wire.send(&response).await;
        let error = waiting.await.unwrap().unwrap_err();
        assert!(
            error.message().starts_with("invalid data from the provider: body"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_response_in_another_serialization_fails_only_its_call() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000").await;
    let waiting = echo(&invoker);
    let (header, _) = wire.frame().await.unwrap();
    let mut response = wire::value(header.id, "x");
    response[2] = 21;
    wire.send(&response).await;
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Serialization);
    // An error in fastjson2, as sent by Java 3.2, can be read.
    let waiting = echo(&invoker);
    let (header, _) = wire.frame().await.unwrap();
    let mut rejection = BytesMut::from(&[0xda, 0xbb, 23, 70][..]);
    rejection.extend_from_slice(&header.id.to_be_bytes());
    rejection.extend_from_slice(&[0, 0, 0, 6, 0, 0, 0, 2, 0x4a, b'R']);
    wire.send(&rejection).await;
    let error = waiting.await.unwrap().unwrap_err();
    assert!(error.message().starts_with("rejected with SERVICE_ERROR"), "{error}");
}

#[tokio::test]
async fn an_invalid_response_body_fails_only_its_call() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000").await;
    for (body, words) in [
        (&b"\x91\x02x"[..], "the result is not a `String`"),
        (b"", "invalid response"),
        (b"\x99", "unknown result kind 9"),
        (b"x", "invalid response"),
    ] {
        let waiting = echo(&invoker);
        let (header, _) = wire.frame().await.unwrap();
        let mut response = BytesMut::from(&[0xda, 0xbb, 2, 20][..]);
        response.extend_from_slice(&header.id.to_be_bytes());
        response.extend_from_slice(&u32::try_from(body.len()).unwrap().to_be_bytes());
        response.extend_from_slice(body);
        wire.send(&response).await;
        let error = waiting.await.unwrap().unwrap_err();
        assert_eq!(error.code(), RpcErrorCode::Serialization, "{error}");
        assert!(error.message().contains(words), "{error}");
    }
}

#[tokio::test]
async fn requests_of_a_provider_are_answered() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000").await;
    let mut bytes = BytesMut::new();
    put_heartbeat(5, &mut bytes);
    bytes.extend_from_slice(&wire::request(6, "callback", "x"));
    wire.send(&bytes).await;
    let (header, _) = wire.frame().await.unwrap();
    assert!(header.event && header.id == 5);
    let (id, status, text) = wire.answer().await.unwrap();
    assert_eq!((id, status), (6, ResponseStatus::SERVICE_ERROR));
    assert!(text.contains("no callback org.example.Shop. is given"), "{text}");
    assert!(invoker.is_available());
    // An undecodable callback request does not end the connection.
    let mut broken = wire::request(7, "callback", "x");
    let body = orana_wire::dubbo::header::HEADER_BYTES;
    broken[body..].fill(0x43);
    wire.send(&broken).await;
    let (id, status, text) = wire.answer().await.unwrap();
    assert_eq!((id, status), (7, ResponseStatus::BAD_REQUEST), "{text}");
    // Many requests may arrive at once.
    let many = wire::request(8, "callback", "x").repeat(10_000);
    wire.send(&many).await;
    for _ in 0..10_000 {
        assert_eq!(wire.answer().await.unwrap().0, 8);
    }
    assert!(invoker.is_available());
}

#[tokio::test]
async fn read_only_events_of_all_peers_are_understood() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("").await;
    let mut bytes = BytesMut::new();
    put_read_only(1, true, &mut bytes);
    wire.send(&bytes).await;
    shop::until("the event has arrived", || !invoker.is_available()).await;
    // The event `W` in fastjson2, as sent by Java 3.2.
    let mut bytes = BytesMut::from(&[0xda, 0xbb, 0xb7, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 6][..]);
    bytes.extend_from_slice(&[0, 0, 0, 2, 0x4a, b'W']);
    wire.send(&bytes).await;
    shop::until("the second event has arrived", || invoker.is_available()).await;
}

#[tokio::test]
async fn an_idle_connection_is_lost_only_without_heartbeat_answers() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("heartbeat=100&heartbeat.timeout=1500").await;
    // Longer than `heartbeat.timeout`.
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(2) {
        let (header, body) = wire.frame().await.unwrap();
        assert!(header.event && header.direction == FrameDirection::Request { two_way: true });
        let mut response = BytesMut::new();
        put_heartbeat_response(&header, &body, &mut response);
        wire.send(&response).await;
        assert!(invoker.is_available());
    }
    let silent = Instant::now();
    let waiting = echo(&invoker);
    // Heartbeats continue until the client gives the connection up.
    while wire.frame().await.is_some() {}
    assert!(silent.elapsed() >= Duration::from_millis(200), "{:?}", silent.elapsed());
    let error = waiting.await.unwrap().unwrap_err();
    assert!(!invoker.is_available());
    assert!(error.message().starts_with("no data from the provider"), "{error}");
    // The client reconnects and requires a message before the next call.
    let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
    let (heartbeat, body) = wire.frame().await.unwrap();
    assert!(heartbeat.event && !invoker.is_available());
    let mut response = BytesMut::new();
    put_heartbeat_response(&heartbeat, &body, &mut response);
    wire.send(&response).await;
    shop::until("it is available again", || invoker.is_available()).await;
}

/// The kernel accepts connections even if the process hangs.
#[tokio::test]
async fn a_silent_provider_is_unavailable_until_it_sends_a_message() {
    let provider = Provider::new().await;
    let (invoker, _first) = provider.invoker("timeout=50&heartbeat=100&heartbeat.timeout=200").await;
    echo(&invoker).await.unwrap().unwrap_err();
    for _ in 0..2 {
        let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
        while let Some((header, _)) = wire.frame().await {
            assert!(header.event, "no call may be sent");
            assert!(!invoker.is_available());
        }
    }
    let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
    let (heartbeat, body) = wire.frame().await.unwrap();
    let mut response = BytesMut::new();
    put_heartbeat_response(&heartbeat, &body, &mut response);
    wire.send(&response).await;
    shop::until("it is available", || invoker.is_available()).await;
}

#[tokio::test]
async fn a_silent_provider_is_detected_long_before_the_next_heartbeat() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=100").await;
    let error = echo(&invoker).await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Timeout);
    shop::until("the provider is suspect", || !invoker.is_available()).await;
    let (request, _) = wire.frame().await.unwrap();
    assert!(!request.event);
    let (heartbeat, body) = wire.frame().await.unwrap();
    assert!(heartbeat.event);
    // A message restores the connection.
    let mut response = BytesMut::new();
    put_heartbeat_response(&heartbeat, &body, &mut response);
    wire.send(&response).await;
    shop::until("the provider is available again", || invoker.is_available()).await;
    // Silence does not.
    let waiting = {
        let invoker = Arc::clone(&invoker);
        tokio::spawn(async move { shop::pause(&*invoker, 1).await })
    };
    echo(&invoker).await.unwrap().unwrap_err();
    let error = waiting.await.unwrap().unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    assert_eq!(
        error.message(),
        "the provider responded to neither heartbeats nor calls"
    );
}

#[tokio::test]
async fn a_provider_that_closes_connections_is_retried_with_delays() {
    let provider = Provider::new().await;
    let (invoker, wire) = provider.invoker("").await;
    drop(wire);
    let start = Instant::now();
    for _ in 0..3 {
        drop(provider.listener.accept().await.unwrap());
    }
    assert!(start.elapsed() >= Duration::from_millis(100), "{:?}", start.elapsed());
    let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
    handle_heartbeat(&mut wire).await;
    shop::until("it is available", || invoker.is_available()).await;
    let waiting = echo(&invoker);
    let (header, _): (FrameHeader, _) = wire.frame().await.unwrap();
    wire.send(&wire::value(header.id, "at last")).await;
    assert_eq!(waiting.await.unwrap().unwrap(), "at last");
}

/// Like a provider whose threads are all blocked.
#[tokio::test]
async fn a_provider_that_answers_only_heartbeats_gets_single_calls_with_delays() {
    let provider = Provider::new().await;
    let mut options = ClientOptions::default();
    options.max_unanswered = 3;
    options.min_unanswered_time = Duration::from_millis(100);
    let connector = DubboConnector::new(options);
    let url = format!("dubbo://127.0.0.1:{}/{}?timeout=50", provider.port, shop::INTERFACE);
    let url = ServiceUrl::parse(&url).unwrap();
    let (invoker, accepted) = tokio::join!(connector.connect(&url), provider.listener.accept());
    let invoker = invoker.unwrap();
    let mut wire = Wire::new(accepted.unwrap().0);
    let mut calls = 0;
    while calls < 3 {
        shop::until("it is available", || invoker.is_available()).await;
        echo(&invoker).await.unwrap().unwrap_err();
        calls += 1;
        let (request, _) = wire.frame().await.unwrap();
        assert!(!request.event);
        if calls < 3 {
            handle_heartbeat(&mut wire).await;
        }
    }
    assert!(wire.frame().await.is_none(), "the connection must be closed");
    assert!(!invoker.is_available());
    let error = echo(&invoker).await.unwrap().unwrap_err();
    assert_eq!(
        error.message(),
        "the provider responds to heartbeats but not to calls, 3 timeouts in a row"
    );
    // A single call shows that the provider still does not respond.
    let given_up = Instant::now();
    let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
    assert!(
        given_up.elapsed() >= Duration::from_millis(900),
        "{:?}",
        given_up.elapsed()
    );
    assert!(!invoker.is_available());
    handle_heartbeat(&mut wire).await;
    shop::until("it is available", || invoker.is_available()).await;
    let waiting = echo(&invoker);
    let (request, _) = wire.frame().await.unwrap();
    assert!(!request.event && !invoker.is_available(), "only one call is allowed");
    waiting.await.unwrap().unwrap_err();
    handle_heartbeat(&mut wire).await;
    assert!(wire.frame().await.is_none(), "the connection must be closed");
    // The next single call gets a response.
    let mut wire = Wire::new(provider.listener.accept().await.unwrap().0);
    handle_heartbeat(&mut wire).await;
    shop::until("it is available", || invoker.is_available()).await;
    let waiting = echo_with_long_timeout(&invoker);
    let (request, _) = wire.frame().await.unwrap();
    wire.send(&wire::value(request.id, "at last")).await;
    assert_eq!(waiting.await.unwrap().unwrap(), "at last");
    let waiting = echo_with_long_timeout(&invoker);
    let _ = wire.frame().await.unwrap();
    assert!(invoker.is_available(), "the provider must be fully available again");
    drop(waiting);
}

#[tokio::test]
async fn unexpected_responses_do_not_prove_that_a_provider_is_alive() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=50").await;
    let waiting = echo(&invoker);
    let (request, _) = wire.frame().await.unwrap();
    wire.send(&wire::value(request.id + 100, "x")).await;
    waiting.await.unwrap().unwrap_err();
    for connection in 0..2 {
        while let Some((header, _)) = wire.frame().await {
            assert!(header.event && !invoker.is_available(), "in connection {connection}");
            wire.send(&wire::value(header.id + 100, "x")).await;
        }
        wire = Wire::new(provider.listener.accept().await.unwrap().0);
    }
    assert!(!invoker.is_available());
}

#[tokio::test]
async fn a_partial_response_is_not_a_message_until_it_is_complete() {
    let provider = Provider::new().await;
    let (invoker, mut wire) = provider.invoker("timeout=60000&echo.timeout=50").await;
    echo(&invoker).await.unwrap().unwrap_err();
    wire.frame().await.unwrap();
    let (heartbeat, body) = wire.frame().await.unwrap();
    assert!(heartbeat.event);
    let mut response = BytesMut::new();
    put_heartbeat_response(&heartbeat, &body, &mut response);
    let (first, rest) = response.split_at(response.len() - 1);
    wire.send(first).await;
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(!invoker.is_available());
    wire.send(rest).await;
    shop::until("it is available", || invoker.is_available()).await;
}
