//! Accepts connections of other members and executes their calls.

use std::io::{Error, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::io::{AsyncWriteExt, BufReader, BufWriter, ReadHalf};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use super::call_error::CallError;
use super::connection::{BUFFER_BYTES, HELLO_METHOD, MAX_HANDSHAKE_BYTES, MAX_MESSAGE_BYTES};
use super::frame::{Frame, FrameKind};
use super::handshake::{HandshakeRejection, PeerHello};
use super::incarnations::{IncarnationTable, PeerIncarnation};
use super::pending_handshakes::{MAX_PENDING_HANDSHAKES, PendingHandshakes};
use super::transport::{IncomingStream, PeerListener, PeerStream};
use super::warning_limiter::WarningLimiter;

/// Time in which a new connection must complete the handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay after a failed `accept`, for example when no file descriptors are left.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);
/// Interval at which the server checks whether the other member may stay connected.
const MEMBER_CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// A connection without calls is closed after this time. A live member renews its handshake every two seconds, but the
/// close of one that gave up during a partition never arrives.
const MAX_IDLE_TIME: Duration = Duration::from_secs(60);
/// Caps peer connections. A cluster of nine needs fewer than 40, and non-members never get past the handshake.
const MAX_CONNECTIONS: usize = 192 + MAX_PENDING_HANDSHAKES;
/// Maximum number of calls of one connection that are executed at the same time.
const MAX_CONCURRENT_CALLS: usize = 256;

/// The result of a call: the response, or the reason why there is none.
pub type CallResult = Result<Vec<u8>, CallError>;

/// Executes the calls of other members.
pub trait PeerService: Send + Sync + 'static {
    /// This member's handshake message.
    fn hello(&self) -> PeerHello;

    /// Decides whether another member may connect, and whether it may stay connected.
    ///
    /// # Errors
    /// The reason for a rejection. The other member receives it when it connects.
    fn admit(&self, other: &PeerHello) -> Result<(), HandshakeRejection> {
        self.hello().check(other)
    }

    /// Starts a call. Invoked in the order of arrival; the returned futures run concurrently. So work that
    /// depends on the order belongs before the future.
    fn call(
        self: Arc<Self>,
        from: &PeerHello,
        method: u8,
        body: Vec<u8>,
    ) -> Pin<Box<dyn Future<Output = CallResult> + Send + 'static>>;
}

/// Serves the connections of `listener` until `stopping` becomes true. Then it tells all members that it is shutting
/// down.
pub async fn serve(
    mut listener: Box<dyn PeerListener>,
    service: Arc<dyn PeerService>,
    mut stopping: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    let warnings = Arc::new(WarningLimiter::default());
    let incarnations = Arc::new(IncarnationTable::default());
    let mut pending = PendingHandshakes::default();
    loop {
        // Let a member that has just connected start its handshake before a connection flood evicts it.
        if pending.is_full() {
            tokio::task::yield_now().await;
        }
        let accepted = tokio::select! {
            biased;
            () = wait_for_stop(&mut stopping) => break,
            Some(_) = connections.join_next(), if !connections.is_empty() => continue,
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => accepted,
        };
        match accepted {
            Ok((stream, address)) => {
                let (service, warnings, stopping) = (service.clone(), warnings.clone(), stopping.clone());
                let incarnations = incarnations.clone();
                connections.spawn(serve_connection(
                    stream,
                    pending.insert(&address),
                    address,
                    service,
                    warnings,
                    incarnations,
                    stopping,
                ));
            }
            Err(error) => {
                if warnings.admit("", 0, Instant::now()) {
                    tracing::warn!(%error, "cannot accept the connection of a member; retrying");
                }
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
    drop((listener, pending));
    while connections.join_next().await.is_some() {}
}

/// Returns when the member stops.
async fn wait_for_stop(stopping: &mut watch::Receiver<bool>) {
    let _ = stopping.wait_for(|stop| *stop).await;
}

async fn serve_connection(
    incoming: IncomingStream,
    displaced: oneshot::Receiver<()>,
    address: String,
    service: Arc<dyn PeerService>,
    warnings: Arc<WarningLimiter>,
    incarnations: Arc<IncarnationTable>,
    stopping: watch::Receiver<bool>,
) {
    let admit = |number| warnings.admit(&address, number, Instant::now());
    let handshake = async {
        let mut stream = incoming.await?;
        let peer = receive_hello(&mut stream, &*service, &incarnations).await?;
        Ok::<_, Error>(peer.map(|peer| (stream, peer)))
    };
    let outcome = tokio::select! {
        biased;
        outcome = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake) => outcome.ok(),
        _ = displaced => None,
    };
    let (stream, (peer, incarnation)) = match outcome {
        Some(Ok(Ok(connected))) => connected,
        Some(Ok(Err(rejection))) => {
            if rejection != HandshakeRejection::Itself && admit(rejection.member().map_or(0, |member| member.0)) {
                tracing::warn!(%address, "rejected the connection of a member: {rejection}");
            }
            return;
        }
        Some(Err(error)) => {
            // A member that exits can close its connections at any time.
            if !is_closed(&error) && admit(0) {
                tracing::warn!(%address, %error, "a connection to the peer port has failed");
            }
            return;
        }
        None => {
            if admit(0) {
                tracing::warn!(%address, "a connection to the peer port sent no handshake");
            }
            return;
        }
    };
    let member = peer.member;
    if incarnation.is_duplicate() && admit(member.0) {
        tracing::warn!(
            %address,
            %member,
            "two processes run as the same member and displace each other: a data directory was copied; stop both, \
             remove the member, and start it with an empty data directory"
        );
    }
    if let Err(error) = execute_calls(stream, peer, &incarnation, &service, stopping).await {
        tracing::debug!(%address, %member, %error, "a member has disconnected");
    }
}

fn is_closed(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::BrokenPipe | ErrorKind::ConnectionReset | ErrorKind::UnexpectedEof
    )
}

/// Receives the other member's handshake message and responds to it.
async fn receive_hello(
    stream: &mut Box<dyn PeerStream>,
    service: &dyn PeerService,
    incarnations: &IncarnationTable,
) -> std::io::Result<Result<(PeerHello, Arc<PeerIncarnation>), HandshakeRejection>> {
    let Some(request) = Frame::read(stream, MAX_HANDSHAKE_BYTES).await? else {
        return Err(ErrorKind::UnexpectedEof.into());
    };
    let peer: PeerHello = postcard::from_bytes(&request.body)
        .map_err(|error| Error::new(ErrorKind::InvalidData, format!("no valid handshake: {error}")))?;
    let admitted = service.admit(&peer).map(|()| incarnations.record(&peer));
    let (kind, body) = match &admitted {
        Ok(_) => (FrameKind::Response, postcard::to_vec(&service.hello())),
        Err(rejection) => (FrameKind::Failure, postcard::to_vec(rejection)),
    };
    let response = Frame {
        kind,
        method: 0,
        number: 0,
        body: body.map_err(Error::other)?,
    };
    response.write(stream).await?;
    stream.flush().await?;
    Ok(admitted.map(|incarnation| (peer, incarnation)))
}

async fn execute_calls(
    stream: Box<dyn PeerStream>,
    mut peer: PeerHello,
    incarnation: &PeerIncarnation,
    service: &Arc<dyn PeerService>,
    mut stopping: watch::Receiver<bool>,
) -> std::io::Result<()> {
    let (reader, writer) = tokio::io::split(stream);
    let (received, mut requests) = mpsc::channel(1);
    let mut writer = BufWriter::with_capacity(BUFFER_BYTES, writer);
    let executing = async {
        let mut running = FuturesUnordered::new();
        let mut checks = tokio::time::interval(MEMBER_CHECK_INTERVAL);
        let mut was_rejected = false;
        let mut active_at = tokio::time::Instant::now();
        loop {
            let (number, result) = tokio::select! {
                biased;
                Some(done) = running.next(), if !running.is_empty() => done,
                request = requests.recv(), if running.len() < MAX_CONCURRENT_CALLS => {
                    let Some(Frame { method, number, body, .. }) = request else { return Ok(()) };
                    if incarnation.is_superseded() {
                        return Err(Error::other("another process of the member has connected"));
                    }
                    let result: Pin<Box<dyn Future<Output = CallResult> + Send>> = if method == HELLO_METHOD {
                        let renewed = postcard::from_bytes(&body).map(|renewed| peer = renewed);
                        let renewed = renewed.map(|()| Vec::new()).map_err(CallError::invalid_message);
                        Box::pin(std::future::ready(renewed))
                    } else {
                        service.clone().call(&peer, method, body)
                    };
                    running.push(async move { (number, result.await) });
                    continue;
                }
                now = checks.tick() => {
                    if running.is_empty() && now > active_at + MAX_IDLE_TIME {
                        return Err(Error::new(ErrorKind::TimedOut, "the member has sent nothing for a minute"));
                    }
                    let is_rejected = service.admit(&peer).is_err();
                    // A member that has just joined may be known here a moment later.
                    if is_rejected && was_rejected {
                        return Ok(());
                    }
                    was_rejected = is_rejected;
                    continue;
                }
                () = wait_for_stop(&mut stopping) => {
                    let goodbye = Frame { kind: FrameKind::Goodbye, method: 0, number: 0, body: Vec::new() };
                    goodbye.write(&mut writer).await?;
                    return writer.flush().await;
                }
            };
            active_at = tokio::time::Instant::now();
            let (kind, body) = match result {
                Ok(body) => (FrameKind::Response, body),
                Err(error) => (FrameKind::Failure, postcard::to_vec(&error).map_err(Error::other)?),
            };
            let response = Frame {
                kind,
                method: 0,
                number,
                body,
            };
            response.write(&mut writer).await?;
            writer.flush().await?;
        }
    };
    tokio::select! {
        read = read_requests(reader, received) => read,
        executed = executing => executed,
    }
}

/// Reads requests until the stream ends. Waits while too many calls are executed.
async fn read_requests(reader: ReadHalf<Box<dyn PeerStream>>, requests: mpsc::Sender<Frame>) -> std::io::Result<()> {
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, reader);
    while let Some(frame) = Frame::read(&mut reader, MAX_MESSAGE_BYTES).await? {
        if frame.kind != FrameKind::Request {
            let found = format!("received a {:?} instead of a request", frame.kind);
            return Err(Error::new(ErrorKind::InvalidData, found));
        }
        if requests.send(frame).await.is_err() {
            break;
        }
    }
    Ok(())
}
