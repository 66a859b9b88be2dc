//! The task of a connection: writes the queued requests and the pings, and reads frames. It does not know what
//! they mean.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use orana_wire::zookeeper::frame::{LENGTH_BYTES, next_frame};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};

use crate::connection_state::SharedConnection;
use crate::error::ConnectionError;

/// The least room for one read. The buffer grows with the bytes that arrive, not with an announced length.
const READ_BYTES: usize = 16 << 10;

/// After a longer frame, the reader gives up its buffer.
const MAX_IDLE_BUFFER_BYTES: usize = 1 << 20;

/// A server can grant a session timeout of a millisecond.
const MIN_PING_INTERVAL: Duration = Duration::from_millis(10);

/// A socket with TLS or without it.
pub(crate) trait ServerStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ServerStream for T {}

/// Both directions of a socket.
pub(crate) struct ServerSocket {
    pub(crate) reader: FrameReader,
    pub(crate) writer: WriteHalf<Box<dyn ServerStream>>,
}

/// Splits what the server sends into frames.
pub(crate) struct FrameReader {
    stream: ReadHalf<Box<dyn ServerStream>>,
    input: BytesMut,
    pub(crate) max_frame_bytes: usize,
    pub(crate) idle_timeout: Duration,
}

/// Ends the requests and watches also if the task is aborted, or its runtime shuts down.
struct EndOnDrop(Arc<SharedConnection>);

impl FrameReader {
    pub(crate) fn new(
        stream: ReadHalf<Box<dyn ServerStream>>,
        max_frame_bytes: usize,
        idle_timeout: Duration,
    ) -> FrameReader {
        FrameReader {
            stream,
            input: BytesMut::new(),
            max_frame_bytes,
            idle_timeout,
        }
    }

    /// The body of the next frame.
    pub(crate) async fn next(&mut self) -> Result<Bytes, ConnectionError> {
        loop {
            let frame = next_frame(&self.input, self.max_frame_bytes);
            let frame = frame.map_err(|error| ConnectionError::InvalidFrame(error.to_string().into()))?;
            if let Some((_, length)) = frame {
                let frame = self.input.split_to(length).freeze();
                if length > MAX_IDLE_BUFFER_BYTES {
                    self.input = BytesMut::from(&*self.input);
                }
                return Ok(frame.slice(LENGTH_BYTES..));
            }
            self.input.reserve(READ_BYTES);
            let read = timeout(self.idle_timeout, self.stream.read_buf(&mut self.input)).await;
            if read.map_err(|_| ConnectionError::Unresponsive(self.idle_timeout))?? == 0 {
                return Err(ConnectionError::ClosedByServer);
            }
        }
    }
}

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        self.0.end(ConnectionError::Dropped);
    }
}

/// Serves the socket until it fails.
pub(crate) fn serve(
    socket: ServerSocket,
    connection: Arc<SharedConnection>,
    session_timeout: Duration,
) -> impl Future<Output = ()> + Send {
    let owner = EndOnDrop(connection);
    let ServerSocket { reader, writer } = socket;
    let ping_interval = (reader.idle_timeout.min(session_timeout) / 3).max(MIN_PING_INTERVAL);
    async move {
        let connection = &*owner.0;
        let Err(reason) = tokio::select! {
            // The last reply of a server says more than a failed write.
            biased;
            failed = read_frames(reader, connection) => failed,
            failed = write_requests(writer, connection, ping_interval) => failed,
        };
        connection.end(reason);
    }
}

async fn read_frames(mut reader: FrameReader, connection: &SharedConnection) -> Result<Infallible, ConnectionError> {
    loop {
        connection.receive(&reader.next().await?)?;
    }
}

async fn write_requests(
    mut writer: WriteHalf<Box<dyn ServerStream>>,
    connection: &SharedConnection,
    ping_interval: Duration,
) -> Result<Infallible, ConnectionError> {
    let mut pings = interval_at(Instant::now() + ping_interval, ping_interval);
    pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = connection.has_output.notified() => {}
            _ = pings.tick() => connection.ping(),
        }
        let output = connection.take_output();
        writer.write_all(&output).await?;
        writer.flush().await?;
    }
}
