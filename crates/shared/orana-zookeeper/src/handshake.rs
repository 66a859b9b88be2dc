//! Opens a connection: TCP, TLS, the session, and the logins.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use orana_tls::{FailureCause, TlsClient};
use orana_wire::zookeeper::connect::PASSWORD_BYTES;
use orana_wire::zookeeper::header::PING_XID;
use orana_wire::zookeeper::record::RecordReader;
use orana_wire::zookeeper::request::AuthRequest;
use orana_wire::zookeeper::{ClientRequest, ConnectRequest, ConnectResponse, ReplyHeader};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::connection_task::{FrameReader, ServerSocket, ServerStream};
use crate::error::ConnectionError;

/// The pauses after which a client should ask for a new session again if it got [`ConnectionError::ClosedByServer`]. An
/// isolated Orana member serves only clients that ask three times over two seconds.
pub const SESSION_RETRY_DELAYS: [Duration; 2] = [Duration::from_millis(1100); 2];

/// The xid of a login.
const AUTH_XID: i32 = -4;

/// The maximum length of a reply during the handshake. The first bytes of HTTP or TLS read as a longer one.
const MAX_HANDSHAKE_BYTES: usize = 1024;

/// How to connect. It has no `Debug`, because the logins contain passwords.
#[derive(Clone)]
pub struct ConnectionOptions {
    /// `None` for plain text.
    pub tls: Option<TlsClient>,
    /// `user:password` of each digest login, in the order in which they are sent.
    pub logins: Vec<String>,
    /// The requested session timeout. The server can grant another one.
    pub session_timeout: Duration,
    /// The time for the TCP connection together with the TLS handshake.
    pub connect_timeout: Duration,
    /// After this time without a byte from the server, the connection counts as lost.
    pub idle_timeout: Duration,
    /// Whether the owner continues the session at another server. The silence is then also limited to two fifths
    /// of the granted session timeout, which leaves time for that.
    pub fails_over: bool,
    /// A longer reply ends the connection.
    pub max_reply_bytes: usize,
}

/// What another connection needs to continue a session.
#[derive(Clone, Copy)]
pub struct ResumableSession {
    /// The id, which ephemeral nodes name as their owner.
    pub id: i64,
    /// The granted session timeout.
    pub timeout: Duration,
    /// The last transaction that the session has seen. A server that lacks it closes the connection.
    pub last_zxid: i64,
    password: [u8; PASSWORD_BYTES],
    /// ZooKeeper 3.4 closes the connection at a request to remove watches, so the session asks only once.
    pub(crate) can_remove_watches: bool,
}

/// Connects to `address`, which is `HOST:PORT`, and opens a session or continues `resumed`.
pub(crate) async fn open(
    address: &str,
    options: &ConnectionOptions,
    resumed: Option<&ResumableSession>,
) -> Result<(ServerSocket, ResumableSession), ConnectionError> {
    let connected = timeout(options.connect_timeout, connect(address, options.tls.as_ref())).await;
    let stream = connected.map_err(|_| ConnectionError::Unresponsive(options.connect_timeout))??;
    let (reader, writer) = tokio::io::split(stream);
    let mut socket = ServerSocket {
        reader: FrameReader::new(reader, MAX_HANDSHAKE_BYTES, options.idle_timeout),
        writer,
    };
    let session = request_session(&mut socket, options.session_timeout, resumed).await?;
    for (index, login) in options.logins.iter().enumerate() {
        let request = ClientRequest::Auth(AuthRequest {
            kind: 0,
            scheme: Some("digest".into()),
            auth: Some(login.as_bytes()),
        });
        if request_code(&mut socket, AUTH_XID, &request).await? != 0 {
            return Err(ConnectionError::LoginRejected(index));
        }
    }
    // A server that requires a login says so only in its reply to another request.
    let code = request_code(&mut socket, PING_XID, &ClientRequest::Ping).await?;
    if let Some(rejection) = ConnectionError::from_code(code) {
        return Err(rejection);
    }
    socket.reader.max_frame_bytes = options.max_reply_bytes;
    if options.fails_over {
        socket.reader.idle_timeout = options.idle_timeout.min(session.timeout * 2 / 5);
    }
    Ok((socket, session))
}

async fn connect(address: &str, tls: Option<&TlsClient>) -> Result<Box<dyn ServerStream>, ConnectionError> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let Some(tls) = tls else {
        return Ok(Box::new(stream));
    };
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    match tls.connect(host.trim_matches(['[', ']']), stream).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(error) => Err(ConnectionError::Io(FailureCause {
            message: format!("the TLS handshake failed: {error}"),
            ..FailureCause::of(&error)
        })),
    }
}

async fn request_session(
    socket: &mut ServerSocket,
    session_timeout: Duration,
    resumed: Option<&ResumableSession>,
) -> Result<ResumableSession, ConnectionError> {
    let last_zxid = resumed.map_or(0, |session| session.last_zxid);
    let password = resumed.map_or([0; PASSWORD_BYTES], |session| session.password);
    let request = ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: last_zxid,
        timeout_ms: i32::try_from(session_timeout.as_millis()).unwrap_or(i32::MAX),
        session_id: resumed.map_or(0, |session| session.id),
        password: Some(&password),
        read_only: Some(false),
    };
    let mut frame = BytesMut::new();
    request.encode(&mut frame);
    let reply = match exchange(socket, &frame).await {
        Err(ConnectionError::InvalidFrame(_)) => return Err(ConnectionError::OtherProtocol),
        reply => reply?,
    };
    let response = ConnectResponse::decode(&reply).map_err(|_| ConnectionError::OtherProtocol)?;
    if response.is_rejected() {
        return Err(ConnectionError::SessionRejected);
    }
    Ok(ResumableSession {
        id: response.session_id,
        timeout: Duration::from_millis(u64::from(response.timeout_ms.unsigned_abs())),
        last_zxid,
        password: response.password,
        can_remove_watches: resumed.is_none_or(|session| session.can_remove_watches),
    })
}

/// Sends a request and returns the code of its reply. The connection has no watch yet, so no event comes first.
async fn request_code(
    socket: &mut ServerSocket,
    xid: i32,
    request: &ClientRequest<'_>,
) -> Result<i32, ConnectionError> {
    let mut frame = BytesMut::new();
    request.encode(xid, &mut frame);
    let reply = exchange(socket, &frame).await?;
    match RecordReader::new(&reply).read::<ReplyHeader>() {
        Ok(header) => Ok(header.err),
        Err(error) => Err(ConnectionError::InvalidFrame(error.to_string().into())),
    }
}

async fn exchange(socket: &mut ServerSocket, frame: &[u8]) -> Result<Bytes, ConnectionError> {
    socket.writer.write_all(frame).await?;
    socket.writer.flush().await?;
    socket.reader.next().await
}
