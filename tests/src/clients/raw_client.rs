//! A small blocking ZooKeeper client on top of the codec. It returns every frame unchanged, keeps
//! replies and events in order, and never retries. For tests and measurements; applications need a
//! client that reconnects.

use std::{
    collections::VecDeque,
    fmt,
    io::{ErrorKind, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use bytes::{Bytes, BytesMut};
use orana_wire::zookeeper::{
    ClientRequest, ConnectRequest, ConnectResponse, EventKind, OpCode, ReplyHeader, ServerReply, WatchedEvent,
    WireError,
    frame::{FrameLengthError, LENGTH_BYTES, next_frame},
    header::NOTIFICATION_XID,
    record::RecordReader,
};

/// Limit of [`RawClient::call`] and of the handshake.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Number of bytes per read from the socket.
const READ_SIZE: usize = 64 * 1024;

/// Why no usable reply arrived.
#[derive(Debug)]
pub enum RawError {
    /// The server closed the connection.
    Closed,
    /// The server sent nothing for this long.
    Silent(Duration),
    /// The server rejected the session: it replied to the handshake with a session id of 0.
    Rejected,
    /// The socket failed in another way.
    Socket(std::io::Error),
    /// The received data is not a frame.
    Frame(FrameLengthError),
    /// The received frame does not hold the expected record.
    Record(WireError),
    /// A reply to another request than the expected one.
    OutOfOrder {
        /// The expected number.
        expected: i32,
        /// The received number.
        found: i32,
    },
}

/// The credentials of a session, needed to resume it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SessionKey {
    /// The session id.
    pub id: i64,
    /// The password.
    pub password: [u8; 16],
}

/// The contents of a connect request.
#[derive(Debug, Clone, Copy)]
pub struct ConnectOptions {
    /// The requested session timeout.
    pub timeout_ms: i32,
    /// The session to resume, or `None` for a new one.
    pub session: Option<SessionKey>,
    /// The newest transaction that the client claims to have seen.
    pub last_zxid: i64,
    /// The `readOnly` byte, or `None` to omit it.
    pub read_only: Option<bool>,
}

/// A received watch event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawEvent {
    /// The transaction in the header. Servers before 3.9 send -1.
    pub zxid: i64,
    /// The kind of event.
    pub kind: EventKind,
    /// The path.
    pub path: String,
}

/// A received reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawReply {
    /// Number of the request, transaction of the server, and error.
    pub header: ReplyHeader,
    /// The data after the header.
    pub body: Bytes,
}

/// A received frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReceivedFrame {
    /// A reply to a request.
    Reply(RawReply),
    /// A watch event.
    Event(RawEvent),
}

/// A connection with a session.
#[derive(Debug)]
pub struct RawClient {
    stream: TcpStream,
    inbox: BytesMut,
    outbox: BytesMut,
    events: VecDeque<RawEvent>,
    last_xid: i32,
    connected: ConnectResponse,
}

impl std::error::Error for RawError {}

impl fmt::Display for RawError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RawError::Closed => write!(out, "the server closed the connection"),
            RawError::Silent(time) => write!(out, "no response within {time:?}"),
            RawError::Rejected => write!(out, "the server refused the session"),
            RawError::Socket(error) => write!(out, "{error}"),
            RawError::Frame(error) => write!(out, "{error}"),
            RawError::Record(error) => write!(out, "{error}"),
            RawError::OutOfOrder { expected, found } => write!(out, "reply {found} instead of {expected}"),
        }
    }
}

impl From<std::io::Error> for RawError {
    fn from(error: std::io::Error) -> Self {
        match error.kind() {
            ErrorKind::UnexpectedEof
            | ErrorKind::ConnectionReset
            | ErrorKind::ConnectionAborted
            | ErrorKind::BrokenPipe => RawError::Closed,
            _ => RawError::Socket(error),
        }
    }
}

impl From<WireError> for RawError {
    fn from(error: WireError) -> Self {
        RawError::Record(error)
    }
}

impl ConnectOptions {
    /// Opens a new session with this timeout, as current clients do.
    pub fn new(timeout_ms: i32) -> ConnectOptions {
        ConnectOptions {
            timeout_ms,
            session: None,
            last_zxid: 0,
            read_only: Some(false),
        }
    }

    /// Resumes the session `key`.
    pub fn resume(timeout_ms: i32, key: SessionKey) -> ConnectOptions {
        ConnectOptions {
            session: Some(key),
            ..ConnectOptions::new(timeout_ms)
        }
    }

    /// As a client that has seen this transaction.
    pub fn last_seen(self, last_zxid: i64) -> ConnectOptions {
        ConnectOptions { last_zxid, ..self }
    }
}

impl RawReply {
    /// Decodes the body as the reply to `op`. Only valid if the error is 0.
    pub fn reply(&self, op: OpCode) -> Result<ServerReply<'_>, RawError> {
        Ok(ServerReply::decode(op, &self.body)?)
    }

    /// Whether the request succeeded.
    pub fn is_ok(&self) -> bool {
        self.header.err == 0
    }
}

impl RawClient {
    /// Connects to 127.0.0.1 and opens a new session.
    pub fn connect(port: u16, timeout_ms: i32) -> Result<RawClient, RawError> {
        RawClient::open(port, &ConnectOptions::new(timeout_ms))
    }

    /// Connects to 127.0.0.1. Fails if the server rejects the session.
    pub fn open(port: u16, opening: &ConnectOptions) -> Result<RawClient, RawError> {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let stream = TcpStream::connect_timeout(&address, WAIT_TIMEOUT)?;
        stream.set_nodelay(true)?;
        let mut client = RawClient {
            stream,
            inbox: BytesMut::new(),
            outbox: BytesMut::new(),
            events: VecDeque::new(),
            last_xid: 0,
            connected: ConnectResponse::rejected(None),
        };
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: opening.last_zxid,
            timeout_ms: opening.timeout_ms,
            session_id: opening.session.map_or(0, |key| key.id),
            password: Some(opening.session.as_ref().map_or(&[0; 16], |key| &key.password)),
            read_only: opening.read_only,
        };
        request.encode(&mut client.outbox);
        client.flush()?;
        client.connected = ConnectResponse::decode(&client.frame(WAIT_TIMEOUT)?)?;
        if client.connected.is_rejected() {
            return Err(RawError::Rejected);
        }
        Ok(client)
    }

    /// The reply to the connect request.
    pub fn connected(&self) -> &ConnectResponse {
        &self.connected
    }

    /// The credentials of this session.
    pub fn session(&self) -> SessionKey {
        SessionKey {
            id: self.connected.session_id,
            password: self.connected.password,
        }
    }

    /// The socket, for tests that wait for many sockets at once.
    pub fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// Adds a request with the next number to the send buffer. Does not send it.
    pub fn queue(&mut self, request: &ClientRequest<'_>) -> i32 {
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        request.encode(self.last_xid, &mut self.outbox);
        self.last_xid
    }

    /// Adds any bytes to the send buffer.
    pub fn queue_bytes(&mut self, bytes: &[u8]) {
        self.outbox.extend_from_slice(bytes);
    }

    /// Sends the buffered data.
    pub fn flush(&mut self) -> Result<(), RawError> {
        let outbox = self.outbox.split();
        self.stream.write_all(&outbox)?;
        Ok(())
    }

    /// Sends a request and returns its number.
    pub fn send(&mut self, request: &ClientRequest<'_>) -> Result<i32, RawError> {
        let xid = self.queue(request);
        self.flush()?;
        Ok(xid)
    }

    /// Sends a request and waits for its reply. Earlier events are kept for
    /// [`next_event`](Self::next_event).
    pub fn call(&mut self, request: &ClientRequest<'_>) -> Result<RawReply, RawError> {
        let expected = self.send(request)?;
        loop {
            match self.receive(WAIT_TIMEOUT)? {
                ReceivedFrame::Event(event) => self.events.push_back(event),
                // The reply to a ping has a reserved number.
                ReceivedFrame::Reply(response)
                    if response.header.xid == expected || matches!(request, ClientRequest::Ping) =>
                {
                    return Ok(response);
                }
                ReceivedFrame::Reply(response) => {
                    return Err(RawError::OutOfOrder {
                        expected,
                        found: response.header.xid,
                    });
                }
            }
        }
    }

    /// Receives the next frame of any kind.
    pub fn receive(&mut self, timeout: Duration) -> Result<ReceivedFrame, RawError> {
        let mut body = self.frame(timeout)?;
        let mut reader = RecordReader::new(&body);
        let header: ReplyHeader = reader.read()?;
        if header.xid == NOTIFICATION_XID {
            let event: WatchedEvent<'_> = reader.read()?;
            let path = event.path.into_owned();
            return Ok(ReceivedFrame::Event(RawEvent {
                zxid: header.zxid,
                kind: event.kind,
                path,
            }));
        }
        let body = body.split_off(body.len() - reader.rest().len());
        Ok(ReceivedFrame::Reply(RawReply { header, body }))
    }

    /// The next event. Events that [`call`](Self::call) has kept come first.
    pub fn next_event(&mut self, timeout: Duration) -> Result<RawEvent, RawError> {
        if let Some(event) = self.events.pop_front() {
            return Ok(event);
        }
        match self.receive(timeout)? {
            ReceivedFrame::Event(event) => Ok(event),
            ReceivedFrame::Reply(response) => Err(RawError::OutOfOrder {
                expected: NOTIFICATION_XID,
                found: response.header.xid,
            }),
        }
    }

    /// Closes the session and waits until the server has closed the connection.
    pub fn close(mut self) -> Result<(), RawError> {
        self.send(&ClientRequest::CloseSession)?;
        loop {
            match self.receive(WAIT_TIMEOUT) {
                Ok(_) => {}
                Err(RawError::Closed) => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    /// Receives the body of the next frame.
    fn frame(&mut self, timeout: Duration) -> Result<Bytes, RawError> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some((body, consumed)) = next_frame(&self.inbox, usize::MAX).map_err(RawError::Frame)? {
                debug_assert_eq!(consumed, body.len() + LENGTH_BYTES);
                return Ok(self.inbox.split_to(consumed).freeze().slice(LENGTH_BYTES..));
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(RawError::Silent(timeout));
            }
            self.stream.set_read_timeout(Some(left))?;
            let before = self.inbox.len();
            self.inbox.resize(before + READ_SIZE, 0);
            let read = self.stream.read(&mut self.inbox[before..]);
            self.inbox.truncate(before + *read.as_ref().unwrap_or(&0));
            match read {
                Ok(0) => return Err(RawError::Closed),
                Ok(_) => {}
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}
