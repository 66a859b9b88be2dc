//! A small blocking ZooKeeper client for commands that send one request. It neither pings nor reconnects,
//! because it ends before its session could expire.

use std::io::{self, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};

use bytes::BytesMut;
use orana_wire::zookeeper::record::{RecordReader, WireError};
use orana_wire::zookeeper::{ClientRequest, ConnectRequest, ConnectResponse, ErrorCode, ReplyHeader, ServerReply};

use crate::failure::{CommandError, FailureKind};
use crate::server_args::SILENCE_TIMEOUT;
use crate::tls_args::TlsArgs;

/// The session of a command that was killed ends after this time.
const SESSION_TIMEOUT_MS: i32 = 10_000;

/// Maximum length of a frame. It is far above any real reply, but below each length that starts with an
/// ASCII letter, so text of another protocol is detected immediately.
const MAX_FRAME_BYTES: u64 = 1 << 30;

/// A ZooKeeper server.
pub(crate) struct ZooKeeperClient<'a> {
    /// `HOST:PORT`.
    pub(crate) address: String,
    pub(crate) tls: &'a TlsArgs,
}

impl ZooKeeperClient<'_> {
    /// Opens a session, sends the request about `path` and closes the session. `read` extracts the result from the
    /// reply.
    pub(crate) fn send_request<T>(
        &self,
        path: &str,
        request: &ClientRequest<'_>,
        read: impl FnOnce(ServerReply<'_>) -> Option<T>,
    ) -> Result<T, CommandError> {
        let mut session = ZooKeeperSession::open(&self.address, self.tls)?;
        let mut frame = BytesMut::new();
        request.encode(1, &mut frame);
        let reply = session.exchange(&frame)?;
        let mut reader = RecordReader::new(&reply);
        let header: ReplyHeader = reader.read().map_err(|error| session.protocol_error(&error))?;
        if header.err != 0 {
            return Err(server_error(header.err, path));
        }
        let reply = ServerReply::decode(request.op(), reader.rest());
        let result = read(reply.map_err(|error| session.protocol_error(&error))?);
        // Without this request, the server keeps the session until it expires.
        frame.clear();
        ClientRequest::CloseSession.encode(2, &mut frame);
        let _ = session.exchange(&frame);
        result.ok_or_else(|| CommandError::new(FailureKind::Failed, "unexpected reply type from the server"))
    }
}

/// An open session.
struct ZooKeeperSession<'a> {
    address: &'a str,
    stream: Box<dyn BlockingStream>,
}

/// A connection with TLS or without it.
trait BlockingStream: Read + Write {}

impl<T: Read + Write> BlockingStream for T {}

impl ZooKeeperSession<'_> {
    /// Connects to the first reachable address of `address` and opens a session.
    fn open<'a>(address: &'a str, tls: &TlsArgs) -> Result<ZooKeeperSession<'a>, CommandError> {
        let unreachable = |error: io::Error| {
            let message = format!("cannot connect to `{address}`: {error}");
            CommandError::new(FailureKind::Unreachable, message)
        };
        let candidates = address.to_socket_addrs().map_err(|error| match error.kind() {
            io::ErrorKind::InvalidInput => {
                let message = format!("invalid address `{address}`: expected `HOST:PORT`: {error}");
                CommandError::new(FailureKind::Usage, message)
            }
            _ => unreachable(error),
        })?;
        let mut connection = Err(io::Error::other("the host name has no address"));
        for candidate in candidates {
            connection = TcpStream::connect_timeout(&candidate, SILENCE_TIMEOUT);
            if connection.is_ok() {
                break;
            }
        }
        let stream = connection.map_err(unreachable)?;
        let timeouts = stream.set_read_timeout(Some(SILENCE_TIMEOUT));
        timeouts
            .and_then(|()| stream.set_write_timeout(Some(SILENCE_TIMEOUT)))
            .map_err(unreachable)?;
        let stream: Box<dyn BlockingStream> = if let Some(tls) = tls.client_for(address)? {
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
            let connected = tls.connect_blocking(host.trim_matches(['[', ']']), stream);
            let failed = |error| {
                let message = format_args!("the TLS handshake with `{address}` failed: {error}");
                CommandError::new(FailureKind::Unreachable, message)
            };
            Box::new(connected.map_err(failed)?)
        } else {
            Box::new(stream)
        };
        let mut session = ZooKeeperSession { address, stream };
        let mut hello = BytesMut::new();
        ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: 0,
            timeout_ms: SESSION_TIMEOUT_MS,
            session_id: 0,
            password: Some(&[0; 16]),
            read_only: Some(false),
        }
        .encode(&mut hello);
        let reply = session.exchange(&hello)?;
        match ConnectResponse::decode(&reply) {
            Ok(response) if !response.is_refused() => Ok(session),
            Ok(_) => {
                let message = format!("`{address}` refused to open a session");
                Err(CommandError::new(FailureKind::Unreachable, message))
            }
            Err(error) => Err(session.protocol_error(&error)),
        }
    }

    /// Sends a frame and returns the body of the reply. No request sets a watch, so no event comes first.
    fn exchange(&mut self, frame: &[u8]) -> Result<Vec<u8>, CommandError> {
        let address = self.address;
        let (kind, message) = match exchange(&mut *self.stream, frame) {
            Ok(reply) => return Ok(reply),
            Err(error) => match error.kind() {
                // Errors of TLS have a cause.
                io::ErrorKind::InvalidData if error.get_ref().is_none() => {
                    (FailureKind::Failed, format!("`{address}` is not a ZooKeeper server"))
                }
                io::ErrorKind::UnexpectedEof => {
                    let message = format!("`{address}` closed the connection without a reply");
                    (FailureKind::Unreachable, message)
                }
                io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => {
                    let message = format!("no reply from `{address}` within {SILENCE_TIMEOUT:?}");
                    (FailureKind::Unreachable, message)
                }
                _ => (
                    FailureKind::Unreachable,
                    format!("connection to `{address}` failed: {error}"),
                ),
            },
        };
        Err(CommandError::new(kind, message))
    }

    fn protocol_error(&self, error: &WireError) -> CommandError {
        let message = format_args!("invalid reply from `{}`: {error}", self.address);
        CommandError::new(FailureKind::Failed, message)
    }
}

/// Sends a frame and reads the body of the next one.
fn exchange(stream: &mut dyn BlockingStream, frame: &[u8]) -> io::Result<Vec<u8>> {
    stream.write_all(frame)?;
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u64::from(u32::from_be_bytes(length));
    if length > MAX_FRAME_BYTES {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut body = Vec::new();
    if stream.take(length).read_to_end(&mut body)? as u64 == length {
        Ok(body)
    } else {
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

/// Converts an error code of the server.
fn server_error(number: i32, path: &str) -> CommandError {
    let (kind, message) = match ErrorCode::from_i32(number) {
        Some(ErrorCode::NoNode) => (FailureKind::NotFound, format!("node `{path}` does not exist")),
        Some(ErrorCode::NoAuth) => (FailureKind::Forbidden, format!("no permission to read `{path}`")),
        Some(ErrorCode::BadArguments) => (FailureKind::Usage, format!("invalid path `{path}`")),
        Some(code) => (FailureKind::Failed, format!("the server returned an error: {code}")),
        None => {
            let message = format!("the server returned the unknown error code {number}");
            (FailureKind::Failed, message)
        }
    };
    CommandError::new(kind, message)
}
