//! Raw connections for malformed input, optionally from separate loopback addresses: the log of the
//! server identifies clients by address.

use std::{
    io::{ErrorKind, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, bail};
use bytes::BytesMut;
use orana_wire::zookeeper::{ConnectRequest, frame::next_frame};
use tokio::{net::TcpSocket, runtime::Runtime};

use crate::clients::raw_client::SessionKey;

/// Opens connections from any loopback address.
#[derive(Debug)]
pub struct RawConnector {
    runtime: Runtime,
    port: u16,
}

/// One connection.
#[derive(Debug)]
pub struct RawConnection {
    stream: TcpStream,
}

impl RawConnector {
    /// Connects to the server on `port` of 127.0.0.1.
    pub fn new(port: u16) -> Result<RawConnector> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        Ok(RawConnector { runtime, port })
    }

    /// Opens a connection from this address.
    pub fn connect_from(&self, address: Ipv4Addr) -> Result<RawConnection> {
        let to = SocketAddr::from((Ipv4Addr::LOCALHOST, self.port));
        let stream = self.runtime.block_on(async {
            let socket = TcpSocket::new_v4()?;
            socket.bind(SocketAddr::from((address, 0)))?;
            socket.connect(to).await?.into_std()
        });
        let stream = stream.with_context(|| format!("no connection from {address}"))?;
        stream.set_nonblocking(false)?;
        Ok(RawConnection { stream })
    }
}

impl RawConnection {
    /// The socket, for other protocols.
    pub fn into_stream(self) -> TcpStream {
        self.stream
    }

    /// Sends bytes. A connection that the server has already closed is not an error.
    pub fn send(&mut self, bytes: &[u8]) -> Result<()> {
        match self.stream.write_all(bytes) {
            Err(error) if !is_disconnect(error.kind()) => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Opens a session and returns its credentials.
    pub fn open_session(&mut self, timeout_ms: i32) -> Result<SessionKey> {
        self.send(&connect_request(timeout_ms, None))?;
        let body = self.read_frame(Duration::from_secs(10))?;
        let response = orana_wire::zookeeper::ConnectResponse::decode(&body)?;
        Ok(SessionKey {
            id: response.session_id,
            password: response.password,
        })
    }

    /// The body of the next frame.
    pub fn read_frame(&mut self, timeout: Duration) -> Result<Vec<u8>> {
        self.stream.set_read_timeout(Some(timeout))?;
        let mut length = [0; 4];
        self.stream.read_exact(&mut length).context("no frame")?;
        let mut body = vec![0; usize::try_from(i32::from_be_bytes(length))?];
        self.stream.read_exact(&mut body).context("incomplete frame")?;
        Ok(body)
    }

    /// Sends bytes and reads concurrently until the server closes the connection. Returns the received
    /// frames.
    pub fn exchange(&mut self, bytes: &[u8], timeout: Duration) -> Result<Vec<Vec<u8>>> {
        let mut writer = RawConnection {
            stream: self.stream.try_clone()?,
        };
        thread::scope(|scope| {
            let sent = scope.spawn(move || writer.send(bytes));
            let frames = self.read_until_closed(timeout)?;
            sent.join().map_err(|_| anyhow!("the writing thread panicked"))??;
            Ok(frames)
        })
    }

    /// Waits until the server closes the connection. Returns the received frames.
    pub fn read_until_closed(&mut self, timeout: Duration) -> Result<Vec<Vec<u8>>> {
        let deadline = Instant::now() + timeout;
        let mut bytes = Vec::new();
        let mut chunk = vec![0; 256 * 1024];
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                bail!("the server has not closed the connection within {timeout:?}");
            }
            self.stream.set_read_timeout(Some(left))?;
            match self.stream.read(&mut chunk) {
                Ok(0) => break,
                Ok(count) => bytes.extend_from_slice(chunk.get(..count).unwrap_or_default()),
                Err(error) if is_disconnect(error.kind()) => break,
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let mut frames = Vec::new();
        let mut rest = bytes.as_slice();
        while let Some((body, used)) = next_frame(rest, usize::MAX)? {
            frames.push(body.to_vec());
            rest = rest.get(used..).unwrap_or_default();
        }
        Ok(frames)
    }
}

fn is_disconnect(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::ConnectionReset | ErrorKind::BrokenPipe | ErrorKind::ConnectionAborted | ErrorKind::UnexpectedEof
    )
}

/// An encoded connect request.
pub fn connect_request(timeout_ms: i32, session: Option<SessionKey>) -> BytesMut {
    let mut bytes = BytesMut::new();
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: 0,
        timeout_ms,
        session_id: session.map_or(0, |key| key.id),
        password: Some(session.as_ref().map_or(&[0; 16], |key| &key.password)),
        read_only: Some(false),
    }
    .encode(&mut bytes);
    bytes
}

/// A length field and these bytes, whatever their number is.
pub fn frame(length: i32, body: &[u8]) -> Vec<u8> {
    [&length.to_be_bytes(), body].concat()
}

/// A complete frame with header and record.
pub fn request(xid: i32, op: i32, record: &[u8]) -> Vec<u8> {
    let length = i32::try_from(8 + record.len()).unwrap_or(i32::MAX);
    frame(length, &[&xid.to_be_bytes(), &op.to_be_bytes(), record].concat())
}

/// Raises the limit of open files of this process to its maximum.
pub fn allow_many_descriptors(wanted: u64) -> Result<()> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    if limit.maximum.is_some_and(|maximum| maximum < wanted) {
        bail!("{wanted} descriptors are needed, the limit is {:?}", limit.maximum);
    }
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: limit.maximum,
            maximum: limit.maximum,
        },
    )?;
    Ok(())
}
