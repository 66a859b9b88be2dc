//! The settings and resources that a group of clients shares, and the identity of each client.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Error, Result, anyhow};
use parking_lot::Mutex;
use rustix::io::Errno;
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::counters::{Counters, Incident};
use super::decoder::MessageDecoder;

/// The Java client's timeout for a request, a health check and a server check.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

const IMPATIENT_TIMEOUT: Duration = Duration::from_secs(2);

/// Shared by a group of clients.
pub(crate) struct ClientContext {
    /// The HTTP addresses of the members, as applications are configured with them.
    pub(super) servers: Vec<SocketAddr>,
    pub(super) patience: Patience,
    pub(super) decoder: MessageDecoder,
    pub(super) counters: Mutex<Counters>,
    /// A reconnecting client holds two sockets. Real processes each have their own limit of open files; here a
    /// client waits for a permit instead of failing.
    sockets: Arc<Semaphore>,
    /// The first error that makes the run invalid.
    fatal_error: Mutex<Option<Error>>,
}

/// How a client reacts to a slow server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Patience {
    /// After a timeout, the client keeps its connection if a health check succeeds.
    JavaDefaults,
    /// The timeout is shorter, and the client reconnects after each one.
    Impatient,
}

/// How a client appears to the server.
pub(crate) struct ClientIdentity {
    pub(crate) ip: Ipv4Addr,
    pub(crate) application: String,
    /// `None` for a server without authentication.
    pub(crate) credentials: Option<Credentials>,
}

/// An account of the server.
#[derive(Clone)]
pub(crate) struct Credentials {
    pub(crate) user: String,
    pub(crate) password: String,
}

impl ClientContext {
    pub(crate) fn new(servers: Vec<SocketAddr>, patience: Patience, max_sockets: usize) -> Arc<ClientContext> {
        Arc::new(ClientContext {
            servers,
            patience,
            decoder: MessageDecoder::default(),
            counters: Mutex::default(),
            sockets: Arc::new(Semaphore::new(max_sockets)),
            fatal_error: Mutex::default(),
        })
    }

    pub(crate) fn record(&self, incident: Incident) {
        *self.counters.lock().incidents.entry(incident).or_default() += 1;
    }

    /// Returns the counters, and starts new ones.
    pub(crate) fn take_counters(&self) -> Counters {
        std::mem::take(&mut *self.counters.lock())
    }

    /// Invalidates the run: the server has sent a malformed message, or the load generator is out of resources.
    pub(crate) fn fail(&self, error: Error) {
        self.fatal_error.lock().get_or_insert(error);
    }

    /// Fails if a client has invalidated the run.
    pub(crate) fn check(&self) -> Result<()> {
        self.fatal_error.lock().take().map_or(Ok(()), Err)
    }

    /// Waits until another socket may be opened. The permit must live as long as the socket.
    pub(super) async fn reserve_socket(&self) -> OwnedSemaphorePermit {
        if self.sockets.available_permits() == 0 {
            self.record(Incident::SocketWait);
        }
        let permit = Arc::clone(&self.sockets).acquire_owned().await;
        permit.expect("the semaphore is never closed")
    }

    /// Opens a TCP connection. A server on another host sees the address of this host instead of `source`.
    pub(super) async fn connect(&self, source: Ipv4Addr, server: SocketAddr) -> io::Result<TcpStream> {
        let connected = connect_from(source, server).await;
        if let Err(error) = &connected
            && is_local_shortage(error)
        {
            self.fail(anyhow!("the load generator cannot open a socket: {error}"));
        }
        connected
    }
}

impl Patience {
    pub(super) fn timeout(self) -> Duration {
        match self {
            Patience::JavaDefaults => REQUEST_TIMEOUT,
            Patience::Impatient => IMPATIENT_TIMEOUT,
        }
    }
}

async fn connect_from(source: Ipv4Addr, server: SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    if server.ip().is_loopback() {
        socket.bind(SocketAddr::from((source, 0)))?;
    }
    let stream = socket.connect(server).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn is_local_shortage(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::AddrInUse | ErrorKind::AddrNotAvailable)
        || matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}
