//! Detects the protocol of a new connection from its first bytes.

use std::time::Duration;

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

/// Waits for the first bytes and leaves them in the socket. A broken connection counts as `dubbo://`, which
/// reports the error.
pub(crate) async fn detect_protocol(socket: &TcpStream) -> ConnectionProtocol {
    let mut first = [0; HTTP2_PREFACE.len()];
    loop {
        let Ok(length) = socket.peek(&mut first).await else {
            return ConnectionProtocol::Dubbo;
        };
        let received = first.get(..length).unwrap_or_default();
        if received == HTTP2_PREFACE {
            return ConnectionProtocol::Http2;
        }
        if HTTP1_METHODS.iter().any(|method| received == *method) {
            return ConnectionProtocol::Http1;
        }
        let mut texts = HTTP1_METHODS.iter().chain([&HTTP2_PREFACE]);
        let is_incomplete = received.len() < HTTP2_PREFACE.len() && texts.any(|text| text.starts_with(received));
        if received.is_empty() || !is_incomplete {
            return ConnectionProtocol::Dubbo;
        }
        sleep(RETRY_DELAY).await;
    }
}
