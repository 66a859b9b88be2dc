//! A hand-written peer that sends bytes and reads frames.

use bytes::{Bytes, BytesMut};
use orana_wire::dubbo::{FrameDecoder, FrameDirection, FrameHeader, FrameStep, ResponseStatus};
use orana_wire::hessian::Encoder;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::shop::{INTERFACE, WAIT_LIMIT};

/// One end of a raw connection.
pub(crate) struct Wire {
    socket: TcpStream,
    held: BytesMut,
}

impl Wire {
    pub(crate) fn new(socket: TcpStream) -> Wire {
        Wire {
            socket,
            held: BytesMut::new(),
        }
    }

    pub(crate) async fn connect(port: u16) -> Wire {
        Wire::new(TcpStream::connect(("127.0.0.1", port)).await.unwrap())
    }

    pub(crate) async fn send(&mut self, bytes: &[u8]) {
        self.socket.write_all(bytes).await.unwrap();
    }

    /// The next frame, or `None` at the end of the stream.
    pub(crate) async fn frame(&mut self) -> Option<(FrameHeader, Bytes)> {
        let read = async {
            loop {
                let mut frames = FrameDecoder::new(64 << 20);
                if let FrameStep::Frame { header, body, consumed } = frames.next(&self.held).unwrap() {
                    let body = Bytes::copy_from_slice(body);
                    let _ = self.held.split_to(consumed);
                    return Some((header, body));
                }
                match self.socket.read_buf(&mut self.held).await {
                    Ok(0) | Err(_) => return None,
                    Ok(_) => {}
                }
            }
        };
        tokio::time::timeout(WAIT_LIMIT, read)
            .await
            .expect("a frame or the end")
    }

    /// The next response: id, status and text.
    pub(crate) async fn answer(&mut self) -> Option<(i64, ResponseStatus, String)> {
        let (header, body) = self.frame().await?;
        let FrameDirection::Response { status } = header.direction else {
            panic!("{header:?} is not a response");
        };
        let text = orana_wire::dubbo::response::error_text(&header, &body).unwrap_or_default();
        Some((header.id, status, text))
    }
}

/// A request to the shop with one text argument.
pub(crate) fn request(id: i64, method: &str, text: &str) -> BytesMut {
    let mut out = BytesMut::new();
    let header = FrameHeader::request(id, true);
    orana_wire::dubbo::frame::put_frame(&header, &mut out, |out| {
        put_head(out, method, "Ljava/lang/String;");
        out.text(text);
        out.start_map(None);
        out.end_map();
    });
    out
}

/// A request for a text of `letters` characters. If `pause` is not 0, the response is delayed by that number
/// of milliseconds.
pub(crate) fn request_large(id: i64, letters: i32, pause: i64) -> BytesMut {
    let mut out = BytesMut::new();
    let header = FrameHeader::request(id, true);
    orana_wire::dubbo::frame::put_frame(&header, &mut out, |out| {
        put_head(out, "large", if pause == 0 { "I" } else { "IJ" });
        out.int(letters);
        if pause != 0 {
            out.long(pause);
        }
        out.start_map(None);
        out.end_map();
    });
    out
}

/// A request with the remaining time of the caller in milliseconds.
pub(crate) fn request_with_budget(
    id: i64,
    method: &str,
    descriptor: &str,
    argument: impl FnOnce(&mut Encoder<'_>),
    millis: i32,
) -> BytesMut {
    let mut out = BytesMut::new();
    let header = FrameHeader::request(id, true);
    orana_wire::dubbo::frame::put_frame(&header, &mut out, |out| {
        put_head(out, method, descriptor);
        argument(out);
        out.start_map(None);
        out.text("_TO");
        out.int(millis);
        out.end_map();
    });
    out
}

pub(crate) fn put_head(out: &mut Encoder<'_>, method: &str, descriptor: &str) {
    for text in ["2.0.2", INTERFACE, "0.0.0", method, descriptor] {
        out.text(text);
    }
}

/// A successful response.
pub(crate) fn value(id: i64, text: &str) -> BytesMut {
    let mut out = BytesMut::new();
    let header = FrameHeader::response(id, ResponseStatus::OK);
    orana_wire::dubbo::frame::put_frame(&header, &mut out, |out| {
        out.int(1);
        out.text(text);
    });
    out
}
