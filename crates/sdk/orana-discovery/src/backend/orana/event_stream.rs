//! Server-sent events: the changes of all lists that a session follows, in one response.

use orana_api::client::ResponseBody;
use orana_core::Revision;

/// Maximum size of an event: a list of 100,000 providers.
const MAX_EVENT_BYTES: usize = 64 << 20;

/// A response whose body never ends.
pub(super) struct EventStream {
    body: ResponseBody,
    decoder: EventDecoder,
}

/// An event.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ServerEvent {
    pub(super) topic: String,
    /// The revision of the list.
    pub(super) id: Revision,
    /// A JSON document.
    pub(super) data: Vec<u8>,
}

impl EventStream {
    pub(super) fn new(body: ResponseBody) -> EventStream {
        EventStream {
            body,
            decoder: EventDecoder::default(),
        }
    }

    /// Waits for the next event. The error tells why the stream has ended. Cancel safe.
    pub(super) async fn next(&mut self) -> Result<ServerEvent, String> {
        loop {
            if let Some(event) = self.decoder.next_event() {
                return Ok(event);
            }
            let part = self.body.next_part().await.map_err(|error| error.to_string())?;
            self.decoder
                .push(&part.ok_or("the server has closed the connection")?)?;
        }
    }
}

/// Splits the body into events.
#[derive(Default)]
struct EventDecoder {
    buffer: Vec<u8>,
    /// The part of the buffer that contains no end of an event.
    searched: usize,
}

impl EventDecoder {
    fn push(&mut self, part: &[u8]) -> Result<(), String> {
        self.buffer.extend_from_slice(part);
        if self.buffer.len() > MAX_EVENT_BYTES {
            return Err(format!("an event exceeds {MAX_EVENT_BYTES} bytes"));
        }
        Ok(())
    }

    /// Skips blocks without data, such as comments.
    fn next_event(&mut self) -> Option<ServerEvent> {
        loop {
            let rest = self.buffer.get(self.searched..)?;
            let Some(end) = rest.windows(2).position(|bytes| bytes == b"\n\n") else {
                self.searched = self.buffer.len().saturating_sub(1);
                return None;
            };
            let block: Vec<u8> = self.buffer.drain(..self.searched + end + 2).collect();
            self.searched = 0;
            let (mut topic, mut id, mut data) = (String::new(), 0, None);
            for line in block.split(|byte| *byte == b'\n') {
                if let Some(text) = line.strip_prefix(b"id: ") {
                    id = std::str::from_utf8(text)
                        .ok()
                        .and_then(|id| id.parse().ok())
                        .unwrap_or(0);
                } else if let Some(text) = line.strip_prefix(b"event: ") {
                    topic = String::from_utf8_lossy(text).into_owned();
                } else if let Some(text) = line.strip_prefix(b"data: ") {
                    data = Some(text.to_vec());
                }
            }
            if let Some(data) = data {
                return Some(ServerEvent {
                    topic,
                    id: Revision(id),
                    data,
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_can_arrive_in_any_parts() {
        let text = b"retry: 1000\n\n:\n\nevent: t\nid: 7\ndata: {\"a\":1}\n\nevent: t\nid: 8\ndata: {}\n\n";
        for size in 1..text.len() {
            let (mut decoder, mut events) = (EventDecoder::default(), Vec::new());
            for part in text.chunks(size) {
                decoder.push(part).unwrap();
                events.extend(std::iter::from_fn(|| decoder.next_event()));
            }
            let event = |id, data: &str| ServerEvent {
                topic: "t".into(),
                id,
                data: data.into(),
            };
            assert_eq!(
                events,
                [event(Revision(7), "{\"a\":1}"), event(Revision(8), "{}")],
                "{size}"
            );
        }
    }
}
