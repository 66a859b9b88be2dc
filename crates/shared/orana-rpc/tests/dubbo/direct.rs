//! gRPC calls that share the task of their connection.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use h2::RecvStream;
use h2::client::{ResponseFuture, SendRequest};
use h2::server::SendResponse;
use http::{HeaderMap, Request};
use orana_core::BoxFuture;
use orana_rpc::supervision::{BufferClaim, CallPermit, ConnectionSupervisor, MessageDirection};
use orana_rpc::triple::{DirectCall, DirectLimits, serve_direct};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinHandle;

const LIMITS: DirectLimits = DirectLimits {
    max_message_bytes: 100,
    max_queued_bytes: 1_000,
    idle_timeout: Duration::from_secs(60),
};

#[derive(Debug)]
struct Unlimited;

impl BufferClaim for Unlimited {
    fn set(&mut self, _: usize) {}
}

impl ConnectionSupervisor for Unlimited {
    fn admit_call(self: Arc<Self>, _: Option<&HeaderMap>) -> Result<CallPermit, String> {
        Ok(self)
    }

    fn claim(&self, _: MessageDirection) -> Box<dyn BufferClaim> {
        Box::new(Unlimited)
    }

    fn note_input(&self) {}

    fn serve_plain(&self, _: Request<RecvStream>, _: SendResponse<Bytes>) -> BoxFuture<'static, ()> {
        unreachable!("the tests send only gRPC calls")
    }

    fn poll_closed(&self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Pending
    }
}

/// Records each request message when its call ends. The call with the message `wait` ends after `release`.
#[derive(Default)]
struct Recorder {
    ended: Mutex<Vec<Bytes>>,
    release: Notify,
}

struct Connection {
    recorder: Arc<Recorder>,
    sender: SendRequest<Bytes>,
    client: JoinHandle<Result<(), h2::Error>>,
    server: JoinHandle<()>,
}

impl Connection {
    async fn open() -> Connection {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (stream, peer) = listener.accept().await.unwrap();
        let recorder = Arc::<Recorder>::default();
        let shared = recorder.clone();
        let serve = move |call: DirectCall| {
            let recorder = shared.clone();
            call.serve_unary(|message| async move {
                if message == "wait" {
                    recorder.release.notified().await;
                }
                recorder.ended.lock().push(message);
                Ok(framed(""))
            })
        };
        let never = Box::pin(std::future::pending());
        let server = tokio::spawn(serve_direct(
            stream.into(),
            peer,
            LIMITS,
            Arc::new(Unlimited),
            never,
            serve,
        ));
        // By default, `h2` takes hundreds of short responses that are not read yet for an attack.
        let handshake = h2::client::Builder::new().data_frame_budget(1 << 20).handshake(socket);
        let (sender, client) = handshake.await.unwrap();
        Connection {
            recorder,
            sender,
            client: tokio::spawn(client),
            server,
        }
    }

    fn send(&self, message: &str, header: Option<(&str, &str)>) -> ResponseFuture {
        let mut request = Request::post("http://test/Test/call").header("content-type", "application/grpc");
        if let Some((name, value)) = header {
            request = request.header(name, value);
        }
        let (response, mut body) = self
            .sender
            .clone()
            .send_request(request.body(()).unwrap(), false)
            .unwrap();
        body.send_data(framed(message), true).unwrap();
        response
    }
}

fn framed(message: &str) -> Bytes {
    let length = (message.len() as u32).to_be_bytes();
    [&[0][..], &length, message.as_bytes()].concat().into()
}

async fn status(response: ResponseFuture) -> String {
    let (head, mut body) = response.await.unwrap().into_parts();
    while let Some(part) = body.data().await {
        part.unwrap();
    }
    let trailers = body.trailers().await.unwrap().unwrap_or(head.headers);
    trailers["grpc-status"].to_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_start_in_order_and_one_that_waits_delays_no_other() {
    let connection = Connection::open().await;
    let messages = Vec::from_iter((0..500).map(|number| number.to_string()));

    let waiting = connection.send("wait", None);
    let responses = Vec::from_iter(messages.iter().map(|message| connection.send(message, None)));

    for response in responses {
        assert_eq!(status(response).await, "0");
    }
    assert_eq!(*connection.recorder.ended.lock(), messages);
    connection.recorder.release.notify_one();
    assert_eq!(status(waiting).await, "0");
}

#[tokio::test]
async fn a_started_call_is_completed_after_its_caller_has_left() {
    let mut connection = Connection::open().await;
    let waiting = connection.send("wait", None);
    status(connection.send("later", None)).await;

    drop(waiting);
    connection.client.abort();

    let ended = tokio::time::timeout(Duration::from_millis(200), &mut connection.server).await;
    assert!(ended.is_err(), "the connection's future has dropped a running call");
    connection.recorder.release.notify_one();
    connection.server.await.unwrap();
    assert_eq!(*connection.recorder.ended.lock(), ["later", "wait"]);
}

#[tokio::test]
async fn a_bad_request_fails_alone_and_is_not_started() {
    let connection = Connection::open().await;
    let too_long = "x".repeat(LIMITS.max_message_bytes + 1);
    for (message, header, expected) in [
        (too_long.as_str(), None, "8"),
        ("late", Some(("grpc-timeout", "0n")), "4"),
        ("unreadable", Some(("grpc-encoding", "snappy")), "12"),
        ("good", None, "0"),
    ] {
        assert_eq!(status(connection.send(message, header)).await, expected, "{message}");
    }
    assert_eq!(*connection.recorder.ended.lock(), ["good"]);
}
