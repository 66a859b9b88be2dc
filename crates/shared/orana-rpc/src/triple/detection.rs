//! Detects the protocol of a new connection from its first bytes.

use std::time::Duration;

use orana_tls::AcceptedStream;
use tokio::io::AsyncBufReadExt;
use tokio::net::TcpStream;
use tokio::time::sleep;

/// The first bytes of each HTTP/2 connection.
const HTTP2_PREFACE: &[u8; 4] = b"PRI ";

/// The first bytes of the requests of HTTP/1.
const HTTP1_METHODS: [&[u8; 4]; 8] = [b"GET ", b"POST", b"PUT ", b"HEAD", b"DELE", b"OPTI", b"PATC", b"TRAC"];

/// Delay before the first bytes are looked at again, if there are too few.
const RETRY_DELAY: Duration = Duration::from_millis(5);

/// The protocol of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionProtocol {
    /// `dubbo://`, and anything unknown: its connection reports invalid data.
    Dubbo,
    /// HTTP/2: Triple, gRPC and JSON.
    Http2,
    /// HTTP/1.1: JSON.
    Http1,
}

/// Waits for the first bytes and leaves them in the stream. A broken connection counts as `dubbo://`, which
/// reports the error.
pub(crate) async fn detect_protocol(stream: &mut AcceptedStream) -> ConnectionProtocol {
    let detected = match stream {
        AcceptedStream::Plain(socket) => detect_plain(socket).await,
        // No client splits its first four bytes over several records.
        AcceptedStream::Encrypted(stream) => stream.fill_buf().await.ok().and_then(protocol_of),
    };
    detected.unwrap_or(ConnectionProtocol::Dubbo)
}

async fn detect_plain(socket: &TcpStream) -> Option<ConnectionProtocol> {
    let mut first = [0; HTTP2_PREFACE.len()];
    loop {
        let length = socket.peek(&mut first).await.ok()?;
        if let Some(protocol) = protocol_of(first.get(..length)?) {
            return Some(protocol);
        }
        sleep(RETRY_DELAY).await;
    }
}

/// `None` if more bytes are needed.
fn protocol_of(received: &[u8]) -> Option<ConnectionProtocol> {
    if received.starts_with(HTTP2_PREFACE) {
        return Some(ConnectionProtocol::Http2);
    }
    if HTTP1_METHODS.iter().any(|method| received.starts_with(*method)) {
        return Some(ConnectionProtocol::Http1);
    }
    let mut texts = HTTP1_METHODS.iter().chain([&HTTP2_PREFACE]);
    let is_incomplete = !received.is_empty() && texts.any(|text| text.starts_with(received));
    (!is_incomplete).then_some(ConnectionProtocol::Dubbo)
}
