//! The length-prefixed messages of gRPC on an HTTP/2 stream.

use bytes::{BufMut, Bytes};
use h2::RecvStream;
use orana_wire::nacos::Payload;

/// A compression flag and a length of four bytes.
const PREFIX_BYTES: usize = 5;

/// A message as it arrived. It stays in pieces, because most large messages are only hashed.
pub(super) struct RawMessage {
    pub(super) is_compressed: bool,
    pub(super) chunks: Vec<Bytes>,
}

/// Splits the body of a response into messages.
pub(super) struct MessageReader {
    body: RecvStream,
    unread: Bytes,
}

impl RawMessage {
    pub(super) fn wire_bytes(&self) -> usize {
        PREFIX_BYTES + self.chunks.iter().map(Bytes::len).sum::<usize>()
    }
}

impl MessageReader {
    pub(super) fn new(body: RecvStream) -> MessageReader {
        MessageReader {
            body,
            unread: Bytes::new(),
        }
    }

    /// `None` when the stream has ended or failed; the Java client treats both alike.
    pub(super) async fn next(&mut self) -> Option<RawMessage> {
        let prefix = self.take(PREFIX_BYTES).await?.concat();
        let (flag, length) = prefix.split_first()?;
        let length = u32::from_be_bytes(length.try_into().ok()?);
        Some(RawMessage {
            is_compressed: *flag != 0,
            chunks: self.take(length as usize).await?,
        })
    }

    /// Waits for the end of the stream. Dropping the reader earlier would reset the stream.
    pub(super) async fn finish(mut self) {
        while let Some(Ok(_)) = self.body.data().await {}
    }

    async fn take(&mut self, mut length: usize) -> Option<Vec<Bytes>> {
        let mut chunks = Vec::new();
        while length > 0 {
            if self.unread.is_empty() {
                self.unread = self.body.data().await?.ok()?;
                self.body.flow_control().release_capacity(self.unread.len()).ok()?;
            }
            let chunk = self.unread.split_to(length.min(self.unread.len()));
            length -= chunk.len();
            chunks.push(chunk);
        }
        Some(chunks)
    }
}

/// Encodes a message with its prefix. The Java client does not compress what it sends.
pub(super) fn frame(payload: &Payload) -> Bytes {
    let length = payload.encoded_size();
    let mut framed = Vec::with_capacity(PREFIX_BYTES + length);
    framed.put_u8(0);
    framed.put_u32(length as u32);
    framed.extend(payload.write());
    framed.into()
}
