//! Peers that abuse HTTP/2 and gRPC: only they are affected.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use h2::client::SendRequest;
use h2::{Reason, RecvStream};
use http::{Request, Response};
use orana_core::{Connector, Invoker, ServiceUrl};
use orana_rpc::dubbo::ServerOptions;
use orana_rpc::triple::TripleConnector;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::shop::{self, INTERFACE, Served, until};

async fn serve(limit: impl FnOnce(&mut ServerOptions)) -> (Served, Arc<dyn Invoker>) {
    let mut options = ServerOptions::default();
    options.http = true;
    limit(&mut options);
    let served = shop::serve_with(options, "").await;
    let url = format!("tri://127.0.0.1:{}/{INTERFACE}?timeout=60000", served.port());
    let friend = TripleConnector::default()
        .connect(&ServiceUrl::parse(&url).unwrap())
        .await;
    (served, friend.unwrap())
}

/// A connection of a hostile caller, with the window that it offers.
async fn connect(port: u16, window: u32) -> (SendRequest<Bytes>, JoinHandle<()>) {
    let socket = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    let mut builder = h2::client::Builder::new();
    builder
        .initial_window_size(window)
        .max_concurrent_reset_streams(100_000);
    let (sender, connection) = builder.handshake(socket).await.unwrap();
    let task = tokio::spawn(async move { drop(connection.await) });
    (sender, task)
}

fn request(headers: &[(&str, &str)]) -> Request<()> {
    let uri = format!("http://127.0.0.1/{INTERFACE}/echo");
    let request = Request::post(uri).header("content-type", "application/grpc");
    let add = |request: http::request::Builder, (name, value): &(&str, &str)| request.header(*name, *value);
    headers.iter().fold(request, add).body(()).unwrap()
}

async fn answer(sender: &SendRequest<Bytes>, headers: &[(&str, &str)], body: &'static [u8]) -> (String, String) {
    let mut ready = sender.clone().ready().await.unwrap();
    let (response, mut stream) = ready.send_request(request(headers), false).unwrap();
    stream.send_data(Bytes::from_static(body), true).unwrap();
    status(&response.await.unwrap())
}

fn status(response: &Response<RecvStream>) -> (String, String) {
    let header = |name| {
        response
            .headers()
            .get(name)
            .map(|value| value.to_str().unwrap().to_owned())
    };
    (
        header("grpc-status").unwrap_or_default(),
        header("grpc-message").unwrap_or_default(),
    )
}

#[tokio::test]
async fn invalid_messages_are_rejected_with_a_status() {
    let (served, friend) = serve(|_| {}).await;
    let (sender, _connection) = connect(served.port(), 65_535).await;
    for (headers, body, code, text) in [
        (&[][..], &b"\0\xff\xff\xff\xff"[..], "8", "4294967295 bytes"),
        (&[("grpc-encoding", "br")], b"\0\0\0\0\0", "12", "`br`"),
        (&[], b"\x02\0\0\0\0", "13", "unknown flags"),
        (&[], b"\x01\0\0\0\x01x", "13", "grpc-encoding"),
        (&[("grpc-encoding", "gzip")], b"\x01\0\0\0\x01x", "13", "decompress"),
        (&[], b"\0\0\0\0\x05x", "13", "within a message"),
        (&[], b"\0\0\0\0\x01\xff", "13", "TripleRequestWrapper"),
        (&[], b"", "13", "no message"),
    ] {
        let (status, message) = answer(&sender, headers, body).await;
        assert!(status == code && message.contains(text), "{body:?}: {status} {message}");
    }
    assert_eq!(shop::echo(&*friend, "hi").await.unwrap(), "hi");
}

#[tokio::test]
async fn a_caller_that_resets_all_its_requests_affects_only_itself() {
    let (served, friend) = serve(|_| {}).await;
    for _ in 0..5 {
        let (sender, _connection) = connect(served.port(), 65_535).await;
        for _ in 0..5000 {
            let Ok(mut ready) = sender.clone().ready().await else {
                break;
            };
            let Ok((_, mut stream)) = ready.send_request(request(&[]), false) else {
                break;
            };
            stream.send_reset(Reason::CANCEL);
        }
        assert_eq!(shop::echo(&*friend, "hi").await.unwrap(), "hi");
    }
    until("no call is left", || served.server.calls() == 0).await;
}

#[tokio::test]
async fn headers_without_an_end_close_the_connection() {
    let (served, friend) = serve(|_| {}).await;
    let mut socket = TcpStream::connect(("127.0.0.1", served.port())).await.unwrap();
    let mut start = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0".to_vec();
    // HEADERS without END_HEADERS, then many CONTINUATION frames with a literal header of 16 kB.
    start.extend_from_slice(b"\0\0\x01\x01\0\0\0\0\x01\x82");
    socket.write_all(&start).await.unwrap();
    let mut frame = b"\0\x3f\xff\x09\0\0\0\0\x01\0\x01a\x7f\xf9\x7e".to_vec();
    frame.resize(9 + 0x3fff, b'x');
    let mut sent = 0;
    while sent < 2000 && socket.write_all(&frame).await.is_ok() {
        sent += 1;
    }
    assert!(sent < 2000, "32 MB of headers were accepted");
    let mut rest = Vec::new();
    let closed = tokio::time::timeout(shop::WAIT_LIMIT, socket.read_to_end(&mut rest)).await;
    assert!(closed.is_ok());
    assert_eq!(shop::echo(&*friend, "hi").await.unwrap(), "hi");
}

#[tokio::test]
async fn a_caller_without_a_window_keeps_no_calls_after_its_end() {
    let (served, friend) = serve(|_| {}).await;
    let (sender, connection) = connect(served.port(), 1).await;
    let wrapper = b"\0\0\0\0\x1d\x0a\x08hessian4\x12\x04\x03bob\x1a\x0bjava.string";
    let mut waiting = Vec::new();
    for _ in 0..100 {
        let mut ready = sender.clone().ready().await.unwrap();
        let uri = format!("http://127.0.0.1/{INTERFACE}/megabyte");
        let head = Request::post(uri)
            .header("content-type", "application/grpc")
            .body(())
            .unwrap();
        let (response, mut stream) = ready.send_request(head, false).unwrap();
        stream.send_data(Bytes::from_static(wrapper), true).unwrap();
        waiting.push(response);
    }
    until("the calls wait for their caller", || served.server.calls() == 100).await;
    assert_eq!(shop::echo(&*friend, "hi").await.unwrap(), "hi");
    connection.abort();
    until("no call is left", || served.server.calls() == 0).await;
}

#[tokio::test]
async fn incomplete_messages_of_a_connection_have_a_limit() {
    let (served, friend) = serve(|options| options.max_queued_bytes = 1_000_000).await;
    let (sender, _connection) = connect(served.port(), 65_535).await;
    let mut responses = FuturesUnordered::new();
    let mut open = Vec::new();
    for _ in 0..4 {
        let mut ready = sender.clone().ready().await.unwrap();
        let (response, mut stream) = ready.send_request(request(&[]), false).unwrap();
        // The message has 5 MB, of which 400 kB are sent.
        let mut part = vec![0, 0, 0x4c, 0x4b, 0x40];
        part.resize(400_000, 0);
        stream.send_data(part.into(), false).unwrap();
        responses.push(response);
        open.push(stream);
    }
    // At most two of the messages fit.
    for _ in 0..2 {
        let response = tokio::time::timeout(shop::WAIT_LIMIT, responses.next()).await;
        let (status, message) = status(&response.unwrap().unwrap().unwrap());
        assert!(
            status == "8" && message.contains("incomplete messages"),
            "{status} {message}"
        );
    }
    assert_eq!(shop::echo(&*friend, "hi").await.unwrap(), "hi");
    let is_waiting = responses.iter_mut().any(|response| response.now_or_never().is_none());
    assert!(is_waiting, "a message within the limit is not refused");
}

#[tokio::test]
async fn unsent_responses_of_a_connection_have_a_limit() {
    let (served, friend) = serve(|options| options.max_queued_bytes = 4 << 20).await;
    let (sender, _connection) = connect(served.port(), 1).await;
    let mut responses = Vec::new();
    for _ in 0..10 {
        let mut ready = sender.clone().ready().await.unwrap();
        let head = Request::post(format!("http://127.0.0.1/{INTERFACE}/megabyte"));
        let head = head.header("content-type", "application/grpc").body(()).unwrap();
        let (response, mut stream) = ready.send_request(head, false).unwrap();
        let wrapper = b"\0\0\0\0\x1d\x0a\x08hessian4\x12\x04\x03bob\x1a\x0bjava.string";
        stream.send_data(Bytes::from_static(wrapper), true).unwrap();
        responses.push(response);
    }
    until("all calls ran, and three responses wait", || {
        served.megabytes.load(Ordering::Relaxed) == 10 && served.server.calls() == 3
    })
    .await;
    assert_eq!(shop::echo(&*friend, "hi").await.unwrap(), "hi");
}

#[tokio::test]
async fn a_caller_that_reads_gets_more_responses_at_once_than_the_limit_holds() {
    let (_served, friend) = serve(|options| options.max_queued_bytes = 8 << 20).await;
    let call = shop::call("megabyte", shop::TEXT, &[&"x"]);
    for reply in futures_util::future::join_all((0..20).map(|_| friend.invoke(&call))).await {
        reply.unwrap();
    }
}

/// The type and the flags of the next frame. A PING is answered.
async fn read_frame(socket: &mut TcpStream) -> std::io::Result<(u8, u8)> {
    let mut head = [0; 9];
    socket.read_exact(&mut head).await?;
    let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
    let mut payload = vec![0; length as usize];
    socket.read_exact(&mut payload).await?;
    if (head[3], head[4]) == (6, 0) {
        socket.write_all(b"\0\0\x08\x06\x01\0\0\0\0").await?;
        socket.write_all(&payload).await?;
    }
    Ok((head[3], head[4]))
}

#[tokio::test]
async fn calls_that_expire_while_the_provider_pauses_do_not_end_the_connection() {
    let (served, _friend) = serve(|_| {}).await;
    let mut socket = TcpStream::connect(("127.0.0.1", served.port())).await.unwrap();
    let mut frames = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0".to_vec();
    for stream in (1..200).step_by(2) {
        // HEADERS with `POST /`, and RST_STREAM with CANCEL.
        frames.extend([0, 0, 3, 1, 4, 0, 0, 0, stream, 0x83, 0x86, 0x84]);
        frames.extend([0, 0, 4, 3, 0, 0, 0, 0, stream, 0, 0, 0, 8]);
    }
    frames.extend(b"\0\0\x08\x06\0\0\0\0\0pingping");
    socket.write_all(&frames).await.unwrap();
    // The provider answers the PING.
    while read_frame(&mut socket).await.unwrap() != (6, 1) {}
}

#[tokio::test]
async fn a_request_is_not_repeated_after_an_invalid_frame_of_the_provider() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("tri://{}/{INTERFACE}?timeout=60000", listener.local_addr().unwrap());
    let requests = AtomicUsize::new(0);
    let provider = async {
        let mut sockets = Vec::new();
        loop {
            let (mut socket, _) = listener.accept().await.unwrap();
            socket.write_all(b"\0\0\0\x04\0\0\0\0\0").await.unwrap();
            socket.read_exact(&mut [0; 24]).await.unwrap();
            // The request ends with DATA. The answer is DATA without a stream.
            while read_frame(&mut socket).await.unwrap() != (0, 1) {}
            requests.fetch_add(1, Ordering::Relaxed);
            socket.write_all(b"\0\0\x01\0\0\0\0\0\0x").await.unwrap();
            sockets.push(socket);
        }
    };
    let consumer = async {
        let (connector, url) = (TripleConnector::default(), ServiceUrl::parse(&url).unwrap());
        let invoker = connector.connect(&url).await.unwrap();
        shop::echo(&*invoker, "pay").await.unwrap_err()
    };
    tokio::select! {
        () = provider => {}
        error = consumer => assert_eq!(requests.load(Ordering::Relaxed), 1, "{error}"),
    }
}
