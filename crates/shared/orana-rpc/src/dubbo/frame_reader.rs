//! Reads frames from a connection and detects peers that stop in the middle of a frame.

use std::io;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use orana_tls::StreamReadHalf;
use orana_wire::dubbo::header::HEADER_BYTES;
use orana_wire::dubbo::{FrameDecoder, FrameError, FrameHeader, FrameStep};
use tokio::io::AsyncReadExt;
use tokio::time::Instant;

/// Minimum and maximum number of bytes per read.
const MIN_READ_BUFFER: usize = 8 << 10;
const MAX_READ_BUFFER: usize = 128 << 10;

/// Time after which a frame slower than [`MIN_BYTES_PER_SECOND`] counts as stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const MIN_BYTES_PER_SECOND: f64 = 1024.0;

/// The read half of a connection.
#[derive(Debug)]
pub(super) struct FrameReader {
    socket: StreamReadHalf,
    buffer: BytesMut,
    frames: FrameDecoder,
    /// Number of bytes for the next read.
    read_size: usize,
    /// Missing bytes of the current frame, 0 if unknown.
    missing_bytes: usize,
    /// The start of the current partial frame, and the number of bytes received since then.
    incomplete: Option<(Instant, usize)>,
}

/// A received frame.
#[derive(Debug)]
pub(super) enum IncomingFrame {
    /// A complete frame.
    Complete(FrameHeader, Bytes),
    /// A frame with a body over the limit. The body is skipped.
    Oversized(FrameHeader),
}

impl FrameReader {
    /// Creates a reader. `limit` is the maximum size of a body in bytes.
    pub(super) fn new(socket: StreamReadHalf, limit: usize) -> FrameReader {
        FrameReader {
            socket,
            buffer: BytesMut::new(),
            frames: FrameDecoder::new(limit),
            read_size: MIN_READ_BUFFER,
            missing_bytes: 0,
            incomplete: None,
        }
    }

    /// Reads available bytes. 0 bytes mean the end of the stream.
    pub(super) fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        // The announced length is not trusted: the buffer grows only as data arrives.
        let room = self
            .read_size
            .max(self.missing_bytes.min(self.buffer.len().max(MIN_READ_BUFFER)));
        if self.buffer.capacity() - self.buffer.len() < room.min(MIN_READ_BUFFER) {
            self.buffer.reserve(room);
        }
        let space = self.buffer.capacity() - self.buffer.len();
        let read = pin!(self.socket.read_buf(&mut self.buffer)).poll(cx);
        if let Poll::Ready(Ok(read)) = read {
            self.read_size = match read {
                read if read == space => (self.read_size * 2).min(MAX_READ_BUFFER),
                read if read < self.read_size / 4 => (self.read_size / 2).max(MIN_READ_BUFFER),
                _ => self.read_size,
            };
            if let Some((_, come)) = &mut self.incomplete {
                *come += read;
            }
        }
        read
    }

    /// Returns the next complete frame.
    pub(super) fn next_frame(&mut self, now: impl FnOnce() -> Instant) -> Result<Option<IncomingFrame>, FrameError> {
        let incoming = match self.frames.next(&self.buffer)? {
            FrameStep::More { consumed } => {
                self.buffer.advance(consumed);
                self.missing_bytes = self.missing();
                if self.buffer.is_empty() && !self.frames.is_skipping() {
                    self.incomplete = None;
                } else if self.incomplete.is_none() {
                    self.incomplete = Some((now(), 0));
                }
                return Ok(None);
            }
            FrameStep::Frame { header, consumed, .. } => {
                let mut frame = self.buffer.split_to(consumed);
                // Otherwise an idle connection keeps the memory of its longest frame.
                if consumed > MAX_READ_BUFFER {
                    self.buffer = BytesMut::from(&self.buffer[..]);
                }
                frame.advance(consumed - usize::try_from(header.length).unwrap_or(usize::MAX).min(consumed));
                IncomingFrame::Complete(header, frame.freeze())
            }
            FrameStep::Oversized { header, consumed } => {
                self.buffer.advance(consumed);
                IncomingFrame::Oversized(header)
            }
        };
        self.incomplete = None;
        Ok(Some(incoming))
    }

    /// Number of missing bytes of the current frame.
    fn missing(&self) -> usize {
        let header = self.buffer.first_chunk::<HEADER_BYTES>();
        let Some(length) = header.and_then(|header| header.last_chunk::<4>()) else {
            return 0;
        };
        let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(0);
        HEADER_BYTES.saturating_add(length).saturating_sub(self.buffer.len())
    }

    /// Restarts the stall timer of a partial frame. Called if reading was paused, because the delay is then
    /// not caused by the peer.
    pub(super) fn reset_stall_timer(&mut self, now: Instant) {
        if self.incomplete.is_some() {
            self.incomplete = Some((now, 0));
        }
    }

    /// Number of received bytes that were not returned yet.
    pub(super) fn buffered_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// Whether a frame has arrived only in part.
    pub(super) fn has_partial_frame(&self) -> bool {
        self.incomplete.is_some()
    }

    /// Whether the rest of a partial frame arrives too slowly.
    pub(super) fn is_stalled(&self, now: Instant) -> bool {
        self.incomplete.is_some_and(|(since, come)| {
            let elapsed = now.saturating_duration_since(since);
            #[allow(clippy::cast_precision_loss, reason = "a rough measure")]
            let slow = (come as f64) < elapsed.as_secs_f64() * MIN_BYTES_PER_SECOND;
            elapsed > STALL_TIMEOUT && slow
        })
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    #[tokio::test]
    async fn a_frame_without_progress_is_stalled() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut peer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (socket, _writer) = listener.accept().await.unwrap().0.into_split();
        let mut reader = FrameReader::new(StreamReadHalf::Plain(socket), 1 << 20);
        let start = Instant::now();
        let mut send = async |bytes: &[u8], second: u64| {
            peer.write_all(bytes).await.unwrap();
            std::future::poll_fn(|cx| reader.poll_read(cx)).await.unwrap();
            let now = start + Duration::from_secs(second);
            let complete = reader.next_frame(|| now).unwrap().is_some();
            (complete, reader.is_stalled(now))
        };
        let frame = [
            0xda, 0xbb, 0x22, 20, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 3, 0x4e, 0x4e, 0x4e,
        ];
        assert_eq!(send(&frame, 0).await, (true, false));
        assert_eq!(send(&frame[..5], 100).await, (false, false));
        assert_eq!(send(&frame[5..6], 129).await, (false, false));
        assert_eq!(send(&frame[6..7], 131).await, (false, true));
        // A complete frame resets the timer.
        assert_eq!(send(&frame[7..], 132).await, (true, false));
        // A large frame may take long if it makes progress.
        let long = [&frame[..12], &[0, 1, 0, 0][..], &[0; 1024]].concat();
        assert_eq!(send(&long, 200).await, (false, false));
        for second in 201..=240 {
            assert_eq!(send(&[0; 1024], second).await, (false, false), "{second}");
        }
    }
}
