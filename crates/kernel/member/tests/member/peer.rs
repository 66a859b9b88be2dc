//! Connections between members over TCP: handshake, calls, limits, and how a connection ends.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use orana_member::peer::{
    CallError, CallResult, ClusterId, ConnectionEnd, ConnectionPurpose, HandshakeRejection, MemberId, PROTOCOL_VERSION,
    PeerConnection, PeerError, PeerHello, PeerLinks, PeerService, TcpTransport, serve,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

const TIMEOUT: Duration = crate::WAIT_LIMIT;

const ECHO: u8 = 1;
const FAIL: u8 = 2;
const NEVER: u8 = 3;
const ORDER: u8 = 4;

fn hello(member: u64, cluster: Option<u64>) -> PeerHello {
    PeerHello {
        protocol: PROTOCOL_VERSION,
        log_format: 1,
        used_log_format: 1,
        cluster: cluster.map(ClusterId),
        member: MemberId(member),
        incarnation: member + 100,
        binary_version: "test".into(),
        purpose: Some(ConnectionPurpose::Control),
    }
}

struct TestService {
    hello: PeerHello,
    /// Number of `ORDER` calls so far.
    arrived: AtomicU64,
}

impl PeerService for TestService {
    fn hello(&self) -> PeerHello {
        self.hello.clone()
    }

    fn call(
        self: Arc<Self>,
        _from: &PeerHello,
        method: u8,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = CallResult> + Send + 'static>> {
        let position = if method == ORDER {
            self.arrived.fetch_add(1, Ordering::Relaxed)
        } else {
            0
        };
        Box::pin(async move {
            match method {
                ECHO => Ok(body),
                FAIL => Err(CallError::UnknownMethod(FAIL)),
                ORDER => Ok(position.to_be_bytes().to_vec()),
                _ => std::future::pending().await,
            }
        })
    }
}

struct TestPeer {
    address: String,
    stop: watch::Sender<bool>,
    serving: JoinHandle<()>,
}

async fn start(hello: PeerHello) -> TestPeer {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (stop, stopping) = watch::channel(false);
    let service = Arc::new(TestService {
        hello,
        arrived: AtomicU64::new(0),
    });
    let serving = tokio::spawn(serve(Box::new(listener), service, stopping));
    TestPeer { address, stop, serving }
}

async fn connect(peer: &TestPeer, hello: &PeerHello) -> Result<PeerConnection, PeerError> {
    PeerConnection::open(&TcpTransport, &peer.address, hello, TIMEOUT).await
}

#[tokio::test]
async fn calls_return_results_failures_and_time_outs() {
    let peer = start(hello(1, Some(7))).await;
    let connection = connect(&peer, &hello(2, None)).await.unwrap();
    assert_eq!(connection.peer().member, MemberId(1));
    let large = vec![42; 3 << 20];
    let unanswered = connection.call(NEVER, Vec::new(), Duration::from_millis(50));
    let echoed = connection.call(ECHO, large.clone(), TIMEOUT);
    let (unanswered, echoed) = tokio::join!(unanswered, echoed);
    assert!(matches!(unanswered, Err(PeerError::TimedOut(_))), "{unanswered:?}");
    assert_eq!(echoed.unwrap(), large);
    let failed = connection.call(FAIL, Vec::new(), TIMEOUT).await.unwrap_err();
    assert_eq!(failed, PeerError::Failed(CallError::UnknownMethod(FAIL)));
}

#[tokio::test]
async fn the_address_in_the_own_list_is_dialed_before_the_reported_one() {
    // Two servers stand for two ways to one member.
    let way = |name: &str| {
        start(PeerHello {
            binary_version: name.into(),
            ..hello(1, Some(7))
        })
    };
    let (listed, reported) = (way("listed").await, way("reported").await);
    let links = PeerLinks::new(Arc::new(TcpTransport), hello(2, Some(7)), &[listed.address]);
    links.set_members(&[(MemberId(1), reported.address.clone())].into());
    let dial = async || {
        let connection = links.open(MemberId(1), ConnectionPurpose::Snapshot).await.unwrap();
        connection.peer().binary_version.clone()
    };
    assert_eq!(dial().await, "listed");
    listed.stop.send_replace(true);
    listed.serving.await.unwrap();
    assert_eq!(dial().await, "reported");
}

#[tokio::test]
async fn the_error_for_a_stopped_member_names_its_own_address() {
    let own = hello(2, Some(7));
    let (stopped, itself) = (start(hello(1, Some(7))).await, start(own.clone()).await);
    let third = start(hello(3, Some(7))).await;
    stopped.stop.send_replace(true);
    stopped.serving.await.unwrap();
    let listed = [stopped.address.clone(), itself.address.clone(), third.address.clone()];
    let links = PeerLinks::new(Arc::new(TcpTransport), own, &listed);
    links.set_members(&[(MemberId(1), stopped.address.clone())].into());
    let dialed = links.open(MemberId(1), ConnectionPurpose::Snapshot).await;
    let error = dialed.map(drop).unwrap_err();
    assert!(error.is_refused_by_system(), "{error}");
    assert!(error.to_string().contains(&stopped.address), "{error}");
}

#[tokio::test]
async fn calls_arrive_in_order() {
    let peer = start(hello(1, None)).await;
    let connection = connect(&peer, &hello(2, None)).await.unwrap();
    let mut results = Vec::new();
    for _ in 0..500 {
        results.push(connection.send(ORDER, Vec::new()).await.unwrap());
    }
    for (expected, position) in results.into_iter().enumerate() {
        assert_eq!(position.await.unwrap(), (expected as u64).to_be_bytes());
    }
}

#[tokio::test]
async fn members_of_other_clusters_and_versions_are_rejected_with_the_reason() {
    let peer = start(hello(1, Some(7))).await;
    let rejection = connect(&peer, &hello(2, Some(8))).await.map(|_| ()).unwrap_err();
    let text = rejection.to_string();
    assert!(
        text.contains("0000000000000007") && text.contains("0000000000000008"),
        "{text}"
    );
    let newer = PeerHello {
        protocol: PROTOCOL_VERSION + 1,
        ..hello(2, None)
    };
    let rejection = connect(&peer, &newer).await.map(|_| ()).unwrap_err();
    assert!(
        matches!(rejection, PeerError::Rejected(HandshakeRejection::Protocol { .. })),
        "{rejection}"
    );
    let upgraded = PeerHello {
        log_format: 2,
        used_log_format: 2,
        ..hello(2, Some(7))
    };
    let rejection = connect(&peer, &upgraded).await.map(|_| ()).unwrap_err();
    assert!(
        matches!(
            rejection,
            PeerError::Rejected(HandshakeRejection::LogFormat { used: 2, readable: 1 })
        ),
        "{rejection}"
    );
    let itself = connect(&peer, &hello(1, Some(7))).await.map(|_| ()).unwrap_err();
    assert!(
        matches!(itself, PeerError::Rejected(HandshakeRejection::Itself)),
        "{itself}"
    );
}

#[tokio::test]
async fn a_member_that_has_joined_another_cluster_since_is_disconnected() {
    let peer = start(hello(1, Some(7))).await;
    let connection = connect(&peer, &hello(2, None)).await.unwrap();
    connection.renew_hello(&hello(2, Some(8)), TIMEOUT).await.unwrap();
    let ended = tokio::time::timeout(TIMEOUT, connection.ended()).await;
    assert!(
        matches!(ended, Ok(ConnectionEnd::Closed | ConnectionEnd::Broken { .. })),
        "{ended:?}"
    );
}

#[tokio::test]
async fn an_orderly_stop_differs_from_a_lost_process() {
    let peer = start(hello(1, None)).await;
    let connection = connect(&peer, &hello(2, None)).await.unwrap();
    let unanswered = connection.call(NEVER, Vec::new(), TIMEOUT);
    let stopped = async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        peer.stop.send_replace(true);
    };
    let (unanswered, ()) = tokio::join!(unanswered, stopped);
    assert!(matches!(unanswered, Err(PeerError::Disconnected)), "{unanswered:?}");
    assert_eq!(connection.ended().await, ConnectionEnd::Goodbye);

    let peer = start(hello(1, None)).await;
    let connection = connect(&peer, &hello(2, None)).await.unwrap();
    peer.serving.abort();
    assert!(matches!(
        connection.ended().await,
        ConnectionEnd::Closed | ConnectionEnd::Broken { .. }
    ));
    let _ = peer.serving.await;
    let caller = hello(2, None);
    let rejected = PeerConnection::open(&TcpTransport, &peer.address, &caller, TIMEOUT).await;
    let rejected = rejected.map(|_| ()).unwrap_err();
    assert!(
        matches!(rejected, PeerError::Unreachable { is_refused: true, .. }),
        "{rejected}"
    );
}

#[tokio::test]
async fn invalid_bytes_end_only_their_own_connection() {
    let peer = start(hello(1, None)).await;
    let connection = connect(&peer, &hello(2, None)).await.unwrap();
    for garbage in [
        &b"GET / HTTP/1.1\r\n\r\n"[..],
        &[0; 64],
        &[0, 0, 0, 11, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9],
    ] {
        let mut stream = TcpStream::connect(&peer.address).await.unwrap();
        stream.write_all(garbage).await.unwrap();
        let mut rest = Vec::new();
        let closed = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut rest)).await;
        assert!(closed.is_ok(), "the connection stays open after {garbage:?}");
    }
    assert_eq!(connection.call(ECHO, vec![1], TIMEOUT).await.unwrap(), [1]);
}

#[tokio::test]
async fn late_calls_of_a_process_are_not_executed_after_its_successor_has_connected() {
    let peer = start(hello(1, None)).await;
    let previous = connect(&peer, &hello(2, None)).await.unwrap();
    let other = connect(&peer, &hello(3, None)).await.unwrap();
    let restarted = PeerHello {
        incarnation: 1,
        ..hello(2, None)
    };
    let first = connect(&peer, &restarted).await.unwrap();
    let second = connect(&peer, &restarted).await.unwrap();
    let late = previous.call(ORDER, Vec::new(), TIMEOUT).await;
    assert!(matches!(late, Err(PeerError::Disconnected)), "{late:?}");
    for (position, connection) in (0_u64..).zip([first, second, other]) {
        let response = connection.call(ORDER, Vec::new(), TIMEOUT).await.unwrap();
        assert_eq!(response, position.to_be_bytes());
    }
}

#[tokio::test]
async fn an_older_peer_is_rejected_with_advice_to_export_its_data() {
    let older = PeerHello {
        protocol: PROTOCOL_VERSION - 1,
        ..hello(1, Some(7))
    };
    let current = hello(2, Some(7));
    for (server, client) in [(&older, &current), (&current, &older)] {
        let peer = start(server.clone()).await;
        let error = connect(&peer, client).await.map(drop).unwrap_err().to_string();
        for expected in ["is not compatible", "export the data", "`orana import "] {
            assert!(error.contains(expected), "{error}");
        }
    }
}

#[tokio::test]
async fn a_silent_member_is_disconnected_unless_it_waits_for_a_response() {
    let peer = start(hello(1, None)).await;
    let silent = connect(&peer, &hello(2, None)).await.unwrap();
    let waiting = connect(&peer, &hello(3, None)).await.unwrap();
    let _ = waiting.call(NEVER, Vec::new(), Duration::from_millis(1)).await;
    waiting.call(ECHO, Vec::new(), TIMEOUT).await.unwrap();

    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(61)).await;
    tokio::time::resume();

    tokio::time::timeout(TIMEOUT, silent.ended()).await.unwrap();
    waiting.call(ECHO, Vec::new(), TIMEOUT).await.unwrap();
}
