//! One connection of the load generator. It sends all queued requests together and never blocks; the
//! event loop is in [`crate::load_generator`].

use std::{collections::VecDeque, net::TcpStream, time::Instant};

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, BytesMut};
use orana_tests::raw_client::RawClient;
use orana_wire::zookeeper::{
    ClientRequest, ReplyHeader, frame::next_frame, header::NOTIFICATION_XID, record::RecordReader,
};
use rustix::{buffer::spare_capacity, io::Errno};

/// Session timeout: the maximum that servers grant by default, since the load generator sends no pings.
pub(crate) const SESSION_TIMEOUT_MS: i32 = 40_000;

/// Maximum number of bytes per read.
pub(crate) const READ_SIZE: usize = 256 << 10;

/// A connection with a session.
pub(crate) struct Connection {
    pub(crate) stream: TcpStream,
    pub(crate) requests: RequestQueue,
    /// The start of an incomplete frame.
    partial: Vec<u8>,
    /// Total number of bytes received.
    pub(crate) received: u64,
}

/// Requests to send, and requests without a reply.
#[derive(Default)]
pub(crate) struct RequestQueue {
    output: BytesMut,
    last_xid: i32,
    unanswered: VecDeque<(i32, Instant)>,
}

/// A frame from the server.
pub(crate) enum IncomingFrame<'a> {
    /// The reply to the oldest request. Its error code was 0.
    Reply { requested_at: Instant, body: &'a [u8] },
    /// A watch event.
    Event { body: &'a [u8] },
}

impl Connection {
    /// Opens a session on 127.0.0.1.
    pub(crate) fn open(port: u16) -> Result<Connection> {
        let client = RawClient::connect(port, SESSION_TIMEOUT_MS).context("cannot open a session")?;
        let stream = client.stream().try_clone()?;
        stream.set_nonblocking(true)?;
        Ok(Connection {
            stream,
            requests: RequestQueue::default(),
            partial: Vec::new(),
            received: 0,
        })
    }

    /// Reads the available data once and passes on each complete frame. All connections share the buffer
    /// `scratch`, so it stays in the processor cache.
    pub(crate) fn read(
        &mut self,
        scratch: &mut Vec<u8>,
        mut take: impl FnMut(&mut RequestQueue, IncomingFrame<'_>) -> Result<()>,
    ) -> Result<()> {
        scratch.clear();
        scratch.append(&mut self.partial);
        scratch.reserve(READ_SIZE);
        match rustix::io::read(&self.stream, spare_capacity(scratch)) {
            Ok(0) => bail!("the server closed a connection"),
            Ok(count) => self.received += count as u64,
            // No new data. The partial frame is stored again below.
            Err(Errno::AGAIN | Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        let mut rest = &scratch[..];
        while let Some((frame, consumed)) = next_frame(rest, usize::MAX)? {
            let incoming = self.requests.incoming(frame)?;
            take(&mut self.requests, incoming)?;
            rest = &rest[consumed..];
        }
        self.partial.extend_from_slice(rest);
        Ok(())
    }

    /// Sends as much as the socket accepts. Returns false if data is left.
    pub(crate) fn write(&mut self) -> Result<bool> {
        while self.requests.output.has_remaining() {
            match rustix::io::write(&self.stream, &self.requests.output) {
                Ok(count) => self.requests.output.advance(count),
                Err(Errno::AGAIN) => return Ok(false),
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(true)
    }

    /// Requests the end of the session.
    pub(crate) fn request_close(&mut self) -> Result<()> {
        self.stream.set_nonblocking(false)?;
        self.requests.queue(&ClientRequest::CloseSession, Instant::now());
        ensure!(self.write()?, "a blocking socket accepted only a part of the data");
        Ok(())
    }

    /// Waits until the server has closed the connection.
    pub(crate) fn wait_closed(self, scratch: &mut Vec<u8>) -> Result<()> {
        loop {
            scratch.clear();
            match rustix::io::read(&self.stream, spare_capacity(scratch)) {
                Ok(0) | Err(Errno::CONNRESET) => return Ok(()),
                Ok(_) | Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl RequestQueue {
    /// Queues a request with the next xid. The event loop sends it.
    pub(crate) fn queue(&mut self, request: &ClientRequest<'_>, now: Instant) {
        self.last_xid += 1;
        request.encode(self.last_xid, &mut self.output);
        self.unanswered.push_back((self.last_xid, now));
    }

    /// Whether there is data to send.
    pub(crate) fn has_unsent(&self) -> bool {
        !self.output.is_empty()
    }

    fn incoming<'a>(&mut self, frame: &'a [u8]) -> Result<IncomingFrame<'a>> {
        let mut reader = RecordReader::new(frame);
        let header: ReplyHeader = reader.read()?;
        let body = reader.rest();
        if header.xid == NOTIFICATION_XID {
            return Ok(IncomingFrame::Event { body });
        }
        let (xid, requested_at) = self.unanswered.pop_front().context("a reply without a request")?;
        ensure!(header.xid == xid, "reply has xid {} instead of {xid}", header.xid);
        ensure!(header.err == 0, "request {xid} failed with error {}", header.err);
        Ok(IncomingFrame::Reply { requested_at, body })
    }
}
