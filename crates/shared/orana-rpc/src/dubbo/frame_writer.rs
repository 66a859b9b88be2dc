//! The write side of a connection: a shared buffer for outgoing frames.
//!
//! Normally the connection task writes all queued frames with one system call. A sender with
//! [`FlushMode::Now`] writes directly if the queue is empty, which saves waking that task.

use std::io;
use std::net::Shutdown;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use orana_tls::StreamWriteHalf;
use parking_lot::{Mutex, MutexGuard};
use tokio::net::TcpStream;

use super::task_waker::TaskWaker;

/// Buffers with a larger capacity are not reused.
const MAX_SPARE_BUFFER: usize = 256 << 10;

/// The write half of a connection.
#[derive(Debug)]
pub(super) struct FrameWriter {
    socket: StreamWriteHalf,
    queue: Mutex<WriteQueue>,
    /// Maximum number of queued bytes.
    limit: usize,
    /// Wakes the task that calls [`FrameWriter::poll_flush`].
    task_waker: TaskWaker,
}

#[derive(Debug, Default)]
struct WriteQueue {
    /// Complete frames that are not written yet.
    waiting: BytesMut,
    /// The rest of partially written frames.
    partial: BytesMut,
    /// An empty buffer for reuse.
    spare: BytesMut,
    /// A thread is writing to the socket. It checks the queue again afterwards.
    writing: bool,
    /// The task must be woken after the current write, even if the queue is empty.
    flush_waiting: bool,
    /// Total number of bytes written to the socket.
    sent: u64,
    /// No more frames are accepted.
    closed: bool,
}

/// When a frame is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FlushMode {
    /// At once. Use it if no other frames are likely to follow.
    Now,
    /// Soon, together with other frames.
    Batched,
    /// With the next flush by the caller, which is the connection task.
    Deferred,
}

/// Why a frame was not queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteRejected {
    /// The connection is closed or closing.
    Closed,
    /// The queue is full because the peer does not read.
    Full,
}

impl FrameWriter {
    /// Creates a writer. `limit` is the maximum number of queued bytes.
    pub(super) fn new(socket: StreamWriteHalf, limit: usize) -> FrameWriter {
        FrameWriter {
            socket,
            limit,
            queue: Mutex::default(),
            task_waker: TaskWaker::default(),
        }
    }

    /// The waker of the connection task.
    pub(super) fn task_waker(&self) -> &TaskWaker {
        &self.task_waker
    }

    /// Appends the frames that `put` writes to the buffer. They must be complete.
    pub(super) fn write<T>(
        &self,
        flush_mode: FlushMode,
        put: impl FnOnce(&mut BytesMut) -> T,
    ) -> Result<T, WriteRejected> {
        let mut queue = self.queue.lock();
        if queue.closed {
            return Err(WriteRejected::Closed);
        }
        if queue.len() > self.limit {
            return Err(WriteRejected::Full);
        }
        let before = queue.waiting.len();
        let put = put(&mut queue.waiting);
        if queue.waiting.len() == before || queue.writing || flush_mode == FlushMode::Deferred {
            return Ok(put);
        }
        let alone = before == 0 && queue.partial.is_empty();
        if flush_mode == FlushMode::Now && alone {
            let frames = queue.take_waiting();
            let (_, mut queue) = self.write_unlocked(queue, frames);
            if queue.is_empty() && !std::mem::take(&mut queue.flush_waiting) {
                return Ok(put);
            }
        } else {
            drop(queue);
        }
        // The task also detects write errors and handles them.
        self.task_waker.wake();
        Ok(put)
    }

    /// Number of queued bytes.
    pub(super) fn len(&self) -> usize {
        self.queue.lock().len()
    }

    /// Total number of bytes written to the socket. A change between two calls shows that the peer reads.
    pub(super) fn sent(&self) -> u64 {
        self.queue.lock().sent
    }

    /// Writes until the queue is empty or the socket is full. Only for the task behind
    /// [`FrameWriter::task_waker`].
    pub(super) fn poll_flush(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            let mut queue = self.queue.lock();
            if queue.writing {
                // The writing thread wakes this task.
                queue.flush_waiting = true;
                return Poll::Pending;
            }
            let frames = match queue.partial.is_empty() {
                true if queue.waiting.is_empty() => return Poll::Ready(Ok(())),
                true => queue.take_waiting(),
                false => std::mem::take(&mut queue.partial),
            };
            let (written, queue) = self.write_unlocked(queue, frames);
            drop(queue);
            match written {
                Ok(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    let socket: &TcpStream = self.socket.as_ref();
                    ready!(socket.poll_write_ready(cx))?;
                }
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
    }

    /// Writes `frames` while the queue is unlocked, and puts the rest back.
    fn write_unlocked<'q>(
        &'q self,
        mut queue: MutexGuard<'q, WriteQueue>,
        mut frames: BytesMut,
    ) -> (io::Result<usize>, MutexGuard<'q, WriteQueue>) {
        queue.writing = true;
        drop(queue);
        let result = self.socket.try_write(&frames);
        let written = *result.as_ref().unwrap_or(&0);
        frames.advance(written);
        let mut queue = self.queue.lock();
        queue.writing = false;
        queue.sent += written as u64;
        queue.put_back(frames);
        (result, queue)
    }

    /// Rejects further frames and drops the queued ones.
    pub(super) fn close(&self) {
        *self.queue.lock() = WriteQueue {
            closed: true,
            ..WriteQueue::default()
        };
    }

    /// Does the same and shuts the socket down in both directions. Other owners of the socket do not keep it
    /// open.
    pub(super) fn abort(&self) {
        self.close();
        let socket: &TcpStream = self.socket.as_ref();
        #[cfg(unix)]
        let handle = std::os::fd::AsFd::as_fd(socket);
        #[cfg(windows)]
        let handle = std::os::windows::io::AsSocket::as_socket(socket);
        if let Ok(socket) = handle.try_clone_to_owned() {
            // Fails only if the socket is closed already.
            let _ = std::net::TcpStream::from(socket).shutdown(Shutdown::Both);
        }
    }
}

impl WriteQueue {
    fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.partial.is_empty()
    }

    fn len(&self) -> usize {
        self.waiting.len() + self.partial.len()
    }

    fn take_waiting(&mut self) -> BytesMut {
        let spare = std::mem::take(&mut self.spare);
        std::mem::replace(&mut self.waiting, spare)
    }

    /// Takes back the buffer after a write, with the unwritten rest.
    fn put_back(&mut self, mut frames: BytesMut) {
        if !frames.is_empty() {
            if !self.closed {
                self.partial = frames;
            }
        } else if frames.capacity() <= MAX_SPARE_BUFFER {
            frames.clear();
            // `clear` leaves the capacity that `advance` removed; reclaim the whole block.
            let _ = frames.try_reclaim(MAX_SPARE_BUFFER.min(1024));
            self.spare = frames;
        }
    }
}
