//! A connection to another member: the handshake, then calls whose responses may arrive in any order.

use std::collections::HashMap;
use std::fmt::Display;
use std::io::{Error, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncWriteExt, BufReader, BufWriter, ReadHalf, WriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use super::call_error::CallError;
use super::frame::{Frame, FrameKind};
use super::handshake::{HandshakeRejection, PeerHello};
use super::transport::{PeerStream, PeerTransport};

/// Maximum number of calls without a response. Further calls wait.
const MAX_PENDING_CALLS: usize = 1024;
/// The method with which a member repeats its statement about itself.
pub(super) const HELLO_METHOD: u8 = 0;
/// Maximum size of a handshake message.
pub(super) const MAX_HANDSHAKE_BYTES: usize = 4 << 10;
/// Maximum size of a message: the largest command, and the entries that are sent together with it.
pub(super) const MAX_MESSAGE_BYTES: usize = 128 << 20;
/// Size of the buffers for small messages.
pub(super) const BUFFER_BYTES: usize = 64 << 10;

/// Why a call to another member failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PeerError {
    /// No connection to the address.
    #[error("cannot connect to {address}: {reason}")]
    Unreachable {
        /// The address.
        address: String,
        /// The error of the system.
        reason: String,
        /// Whether the host answered that nothing listens at the address.
        is_refused: bool,
    },
    /// One of the members rejects the other.
    #[error("rejected: {0}")]
    Rejected(#[from] HandshakeRejection),
    /// The connection ended before the response.
    #[error("the connection closed before the response")]
    Disconnected,
    /// No response in time.
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    /// The other member could not execute the call.
    #[error("the member responded: {0}")]
    Failed(CallError),
    /// This member could not prepare the request or decode the response.
    #[error(transparent)]
    Local(#[from] CallError),
}

impl PeerError {
    /// Whether the host has answered that nothing listens at the address.
    pub fn is_refused_by_system(&self) -> bool {
        matches!(self, PeerError::Unreachable { is_refused: true, .. })
    }
}

/// How a connection ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConnectionEnd {
    /// The other member stops.
    Goodbye,
    /// The other host closed the connection without a goodbye, usually because the process exited.
    Closed,
    /// The other member stopped responding.
    TimedOut,
    /// Reading or writing failed, or the other member violated the protocol.
    Broken {
        /// The message of the underlying error, for display only.
        detail: String,
    },
    /// This member dropped the connection.
    Dropped,
}

impl ConnectionEnd {
    fn broken(error: impl Display) -> ConnectionEnd {
        ConnectionEnd::Broken {
            detail: error.to_string(),
        }
    }

    /// Whether the other host has ended the connection. After a timeout or a reset, the network may have.
    pub(super) fn is_orderly(&self) -> bool {
        matches!(self, ConnectionEnd::Goodbye | ConnectionEnd::Closed)
    }
}

/// A connection to another member. Dropping it closes it.
pub struct PeerConnection {
    peer: PeerHello,
    calls: mpsc::Sender<OutgoingCall>,
    pending_limit: Arc<Semaphore>,
    ended: watch::Receiver<Option<ConnectionEnd>>,
    task: JoinHandle<()>,
}

struct OutgoingCall {
    method: u8,
    body: Vec<u8>,
    caller: PendingCall,
}

struct PendingCall {
    response: oneshot::Sender<Result<Vec<u8>, PeerError>>,
    _permit: OwnedSemaphorePermit,
}

type PendingCalls = Mutex<HashMap<u64, PendingCall>>;

impl PeerConnection {
    /// Connects to `address` and exchanges the handshake.
    ///
    /// # Errors
    /// [`PeerError::Unreachable`], [`PeerError::Rejected`], or [`PeerError::TimedOut`] if both together take
    /// longer than `timeout`.
    pub async fn open(
        transport: &dyn PeerTransport,
        address: &str,
        hello: &PeerHello,
        timeout: Duration,
    ) -> Result<PeerConnection, PeerError> {
        let opening = async {
            let unreachable = |error: Error| PeerError::Unreachable {
                address: address.to_owned(),
                reason: error.to_string(),
                is_refused: error.kind() == ErrorKind::ConnectionRefused,
            };
            let mut stream = transport.dial(address).await.map_err(unreachable)?;
            let peer = exchange_hello(&mut stream, hello).await.map_err(unreachable)??;
            hello.check(&peer)?;
            Ok(PeerConnection::start(stream, peer))
        };
        let opened = tokio::time::timeout(timeout, opening).await;
        opened.unwrap_or(Err(PeerError::TimedOut(timeout)))
    }

    fn start(stream: Box<dyn PeerStream>, peer: PeerHello) -> PeerConnection {
        let (calls, outgoing) = mpsc::channel(MAX_PENDING_CALLS);
        let (ending, ended) = watch::channel(None);
        let task = tokio::spawn(async move {
            let (reader, writer) = tokio::io::split(stream);
            let pending = PendingCalls::default();
            let end = tokio::select! {
                end = read_responses(reader, &pending) => end,
                end = write_calls(writer, outgoing, &pending) => end,
            };
            ending.send_replace(Some(end));
        });
        PeerConnection {
            peer,
            calls,
            pending_limit: Arc::new(Semaphore::new(MAX_PENDING_CALLS)),
            ended,
            task,
        }
    }

    /// The statement of the other member about itself.
    pub fn peer(&self) -> &PeerHello {
        &self.peer
    }

    /// Repeats the statement of this member about itself. If the other member rejects it now, it closes the
    /// connection.
    ///
    /// # Errors
    /// [`PeerError`]
    pub async fn renew_hello(&self, hello: &PeerHello, timeout: Duration) -> Result<(), PeerError> {
        let body = postcard::to_vec(hello).map_err(CallError::invalid_message)?;
        self.call(HELLO_METHOD, body, timeout).await.map(drop)
    }

    /// Calls a method of the other member and returns its result.
    ///
    /// # Errors
    /// [`PeerError`]. After [`PeerError::Disconnected`] and [`PeerError::TimedOut`] it is unknown whether the
    /// method was executed.
    pub async fn call(&self, method: u8, body: Vec<u8>, timeout: Duration) -> Result<Vec<u8>, PeerError> {
        let calling = async { self.send(method, body).await?.await };
        let called = tokio::time::timeout(timeout, calling).await;
        called.unwrap_or(Err(PeerError::TimedOut(timeout)))
    }

    /// Sends a call and returns the future of its result. The other member receives calls in the order in
    /// which this function returns. Waits while too many calls have no response.
    ///
    /// # Errors
    /// [`PeerError::Disconnected`] if the connection has ended.
    pub async fn send(
        &self,
        method: u8,
        body: Vec<u8>,
    ) -> Result<impl Future<Output = Result<Vec<u8>, PeerError>> + Send + use<>, PeerError> {
        let permit = self.pending_limit.clone().acquire_owned().await;
        let (response, result) = oneshot::channel();
        let caller = PendingCall {
            response,
            _permit: permit.map_err(|_| PeerError::Disconnected)?,
        };
        let call = OutgoingCall { method, body, caller };
        self.calls.send(call).await.map_err(|_| PeerError::Disconnected)?;
        Ok(async move { result.await.unwrap_or(Err(PeerError::Disconnected)) })
    }

    /// Waits until the connection has ended.
    pub async fn ended(&self) -> ConnectionEnd {
        let mut ended = self.ended.clone();
        match ended.wait_for(Option::is_some).await.as_deref() {
            Ok(Some(end)) => end.clone(),
            _ => ConnectionEnd::Dropped,
        }
    }
}

impl Drop for PeerConnection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn exchange_hello(
    stream: &mut Box<dyn PeerStream>,
    hello: &PeerHello,
) -> std::io::Result<Result<PeerHello, HandshakeRejection>> {
    let request = Frame {
        kind: FrameKind::Request,
        method: HELLO_METHOD,
        number: 0,
        body: postcard::to_vec(hello).map_err(Error::other)?,
    };
    request.write(stream).await?;
    stream.flush().await?;
    let Some(response) = Frame::read(stream, MAX_HANDSHAKE_BYTES).await? else {
        return Err(ErrorKind::UnexpectedEof.into());
    };
    let invalid = |error| Error::new(ErrorKind::InvalidData, format!("no valid handshake: {error}"));
    Ok(if response.kind == FrameKind::Response {
        Ok(postcard::from_bytes(&response.body).map_err(invalid)?)
    } else {
        Err(postcard::from_bytes(&response.body).map_err(invalid)?)
    })
}

async fn read_responses(reader: ReadHalf<Box<dyn PeerStream>>, pending: &PendingCalls) -> ConnectionEnd {
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, reader);
    loop {
        let frame = match Frame::read(&mut reader, MAX_MESSAGE_BYTES).await {
            Ok(Some(frame)) => frame,
            Ok(None) => return ConnectionEnd::Closed,
            // With TLS, a process that was killed ends its connections without the usual message.
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                return ConnectionEnd::Closed;
            }
            Err(error) => return ConnectionEnd::broken(error),
        };
        let result = match frame.kind {
            FrameKind::Response => Ok(frame.body),
            FrameKind::Failure => match postcard::from_bytes(&frame.body) {
                Ok(error) => Err(PeerError::Failed(error)),
                Err(error) => Err(PeerError::Local(CallError::invalid_message(error))),
            },
            FrameKind::Goodbye => return ConnectionEnd::Goodbye,
            FrameKind::Request => return ConnectionEnd::broken("received a request instead of a response"),
        };
        let caller = pending.lock().remove(&frame.number);
        if let Some(caller) = caller {
            // The caller may have stopped waiting.
            let _ = caller.response.send(result);
        }
    }
}

async fn write_calls(
    writer: WriteHalf<Box<dyn PeerStream>>,
    mut outgoing: mpsc::Receiver<OutgoingCall>,
    pending: &PendingCalls,
) -> ConnectionEnd {
    let mut writer = BufWriter::with_capacity(BUFFER_BYTES, writer);
    let mut number = 0;
    let writing = async {
        while let Some(call) = outgoing.recv().await {
            number += 1;
            pending.lock().insert(number, call.caller);
            let frame = Frame {
                kind: FrameKind::Request,
                method: call.method,
                number,
                body: call.body,
            };
            frame.write(&mut writer).await?;
            if outgoing.is_empty() {
                writer.flush().await?;
            }
        }
        Ok::<(), Error>(())
    };
    match writing.await {
        Ok(()) => ConnectionEnd::Dropped,
        Err(error) => ConnectionEnd::broken(error),
    }
}
