//! Writes the output of a response queue to the socket. Only the holder of its lock writes, so the order
//! is kept: usually the connection task, sometimes a fan-out thread that sends the same event to many
//! clients.

use std::collections::VecDeque;
use std::io::{IoSlice, Result};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use bytes::Buf;
use orana_member::panic_policy::Mutex;
use orana_tls::StreamWriteHalf;

use crate::response_queue::{OutputChunk, ResponseQueue};
use crate::stats::ZooKeeperCounters;

/// Maximum slices per system call.
const MAX_SLICES: usize = 64;

/// Maximum bytes that a fan-out thread writes. More is left to the connection task, because there are
/// many tasks and few fan-out threads.
const MAX_DIRECT_WRITE_BYTES: usize = 16 * 1024;

pub(crate) struct SocketWriter {
    /// `None` after the connection has closed.
    socket: Option<StreamWriteHalf>,
    /// Output taken from the queue but not yet accepted by the socket.
    unsent: VecDeque<OutputChunk>,
    /// Written bytes of the first chunk, if it is not shared. They count until its memory is free.
    written_of_first: usize,
    /// When the socket last accepted output.
    progress: Instant,
}

impl SocketWriter {
    pub(crate) fn new(socket: StreamWriteHalf, now: Instant) -> SocketWriter {
        SocketWriter {
            socket: Some(socket),
            unsent: VecDeque::new(),
            written_of_first: 0,
            progress: now,
        }
    }

    /// Takes all sendable output from the queue.
    pub(crate) fn load_output(&mut self, queue: &mut ResponseQueue, stats: &ZooKeeperCounters) {
        queue.wakeup_pending = false;
        queue.drain_output(&mut self.unsent);
        let sent = std::mem::take(&mut queue.sent);
        if sent > 0 {
            stats.sent.fetch_add(sent, Relaxed);
            stats
                .response_sizes
                .lock()
                .merge(std::mem::take(&mut queue.response_sizes));
        }
        if queue.errors > 0 {
            stats.errors.fetch_add(std::mem::take(&mut queue.errors), Relaxed);
        }
        if let Some(since) = queue.events_since.take() {
            stats.event_delays.record(since.elapsed());
        }
    }

    /// Writes as much as the socket accepts.
    ///
    /// # Errors
    /// The connection is broken.
    pub(crate) fn write(&mut self, queue: &Mutex<ResponseQueue>, stats: &ZooKeeperCounters) -> Result<()> {
        let Some(socket) = &self.socket else { return Ok(()) };
        while let Some(first) = self.unsent.front() {
            let result = if self.unsent.len() == 1 {
                // The usual case is one event or a few small replies. A plain write is cheaper than a
                // vectored write.
                socket.try_write(&first.bytes)
            } else {
                let mut slices = [IoSlice::new(&[]); MAX_SLICES];
                let mut filled = 0;
                for (slice, chunk) in slices.iter_mut().zip(&self.unsent) {
                    *slice = IoSlice::new(&chunk.bytes);
                    filled += 1;
                }
                socket.try_write_vectored(slices.get(..filled).unwrap_or_default())
            };
            let written = match result {
                Ok(written) => written,
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error),
            };
            self.progress = Instant::now();
            stats.bytes_sent.fetch_add(written as u64, Relaxed);
            let own = drop_written(&mut self.unsent, &mut self.written_of_first, written);
            queue.lock().mark_written(written, own);
        }
        Ok(())
    }

    /// Sends the queued output from a fan-out thread, if this is the only pending work and the socket
    /// accepts all of it. Returns false if the connection task must be woken.
    pub(crate) fn write_directly(&mut self, queue: &Mutex<ResponseQueue>, stats: &ZooKeeperCounters) -> bool {
        if self.socket.is_none() {
            return true;
        }
        if !self.is_drained() {
            return false;
        }
        {
            let mut queue = queue.lock();
            if !queue.wakeup_pending {
                // The connection task has already written the output.
                return true;
            }
            if !queue.has_only_output(MAX_DIRECT_WRITE_BYTES) {
                return false;
            }
            self.load_output(&mut queue, stats);
        }
        self.write(queue, stats).is_ok() && self.is_drained()
    }

    /// Whether the socket has accepted all output.
    pub(crate) fn is_drained(&self) -> bool {
        self.unsent.is_empty()
    }

    /// When the socket last accepted output.
    pub(crate) fn last_progress(&self) -> Instant {
        self.progress
    }

    /// Drops the remaining output. With `end_stream`, the client sees the end of the stream after all
    /// written output. Otherwise the socket closes when its read half is dropped.
    pub(crate) fn close(&mut self, end_stream: bool) {
        self.unsent = VecDeque::new();
        if let Some(socket) = self.socket.take()
            && !end_stream
        {
            // This skips the shutdown of the write half that dropping it would cause.
            socket.forget();
        }
    }
}

/// Removes written bytes and returns how many unshared bytes that has freed.
fn drop_written(unsent: &mut VecDeque<OutputChunk>, written_of_first: &mut usize, mut written: usize) -> usize {
    let mut own = 0;
    while written > 0 {
        let Some(first) = unsent.front_mut() else { break };
        let part = first.bytes.len().min(written);
        *written_of_first += if first.shared { 0 } else { part };
        written -= part;
        if part < first.bytes.len() {
            first.bytes.advance(part);
        } else {
            unsent.pop_front();
            own += std::mem::take(written_of_first);
        }
    }
    own
}

#[cfg(test)]
mod tests;
