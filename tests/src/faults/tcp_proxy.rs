//! A TCP proxy between a client and a local server that a test can delay, disconnect and reconnect.

use std::{
    io::{self, Read, Write},
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, PoisonError, mpsc},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::Result;

/// The largest piece that is read at once.
const CHUNK_BYTES: usize = 64 << 10;
/// The pieces on their way in one direction. The sender waits while there are that many.
const MAX_DELAYED_CHUNKS: usize = 256;

/// A proxy with a listening port. Dropping it closes all its connections.
#[derive(Debug)]
pub struct TcpProxy {
    address: SocketAddr,
    state: Arc<Mutex<CableState>>,
    listens: Option<JoinHandle<()>>,
}

/// Whether the proxy forwards data, and both ends of all its connections.
#[derive(Debug)]
struct CableState {
    /// The servers for new connections.
    ports: Vec<u16>,
    connected: bool,
    ended: bool,
    /// In each direction.
    delay: Duration,
    connections: Vec<(TcpStream, TcpStream)>,
}

impl TcpProxy {
    /// A proxy to the server on `port`.
    pub fn new(port: u16) -> Result<TcpProxy> {
        TcpProxy::to_first_of(vec![port])
    }

    /// A proxy to the first server on `ports` that accepts the connection, like a load balancer.
    pub fn to_first_of(ports: Vec<u16>) -> Result<TcpProxy> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let state = Arc::new(Mutex::new(CableState {
            ports,
            connected: true,
            ended: false,
            delay: Duration::ZERO,
            connections: Vec::new(),
        }));
        let shared = Arc::clone(&state);
        let listens = thread::Builder::new()
            .name(format!("proxy {}", address.port()))
            .spawn(move || accept(&listener, &shared))?;
        Ok(TcpProxy {
            address,
            state,
            listens: Some(listens),
        })
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Closes all connections. New ones are closed at once, until [`TcpProxy::restore`].
    pub fn cut(&self) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).connected = false;
        self.close_connections();
    }

    /// Closes all connections, as an idle timeout would.
    pub fn close_connections(&self) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        for (client, server) in state.connections.drain(..) {
            hang_up(&client);
            hang_up(&server);
        }
    }

    /// Accepts connections and forwards data again.
    pub fn restore(&self) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.connected = true;
    }

    /// New connections go to the server on `port`. Open ones stay.
    pub fn point_at(&self, port: u16) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).ports = vec![port];
    }

    /// All later data takes this time in each direction.
    pub fn set_delay(&self, delay: Duration) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).delay = delay;
    }
}

impl Drop for TcpProxy {
    fn drop(&mut self) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).ended = true;
        self.cut();
        // Wakes the listener, which waits for a connection.
        let woken = TcpStream::connect_timeout(&self.address, Duration::from_secs(1));
        if let (Ok(_), Some(listens)) = (woken, self.listens.take()) {
            let _ = listens.join();
        }
    }
}

fn accept(listener: &TcpListener, shared: &Arc<Mutex<CableState>>) {
    for client in listener.incoming().map_while(Result::ok) {
        let mut state = shared.lock().unwrap_or_else(PoisonError::into_inner);
        if state.ended {
            return;
        }
        // If the server is down, the client sees the end of its connection, as without a proxy.
        if state.connected
            && let Ok(pair) = join(client, &state.ports, shared)
        {
            state.connections.push(pair);
        }
    }
}

/// Connects to the server and copies data in both directions until either end closes.
fn join(client: TcpStream, ports: &[u16], shared: &Arc<Mutex<CableState>>) -> io::Result<(TcpStream, TcpStream)> {
    let addresses: Vec<_> = ports
        .iter()
        .map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port)))
        .collect();
    let server = TcpStream::connect(&addresses[..])?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    copy(client.try_clone()?, server.try_clone()?, shared)?;
    copy(server.try_clone()?, client.try_clone()?, shared)?;
    Ok((client, server))
}

/// One thread reads and another writes, so that the delay does not limit the throughput.
fn copy(from: TcpStream, mut to: TcpStream, shared: &Arc<Mutex<CableState>>) -> io::Result<()> {
    let (sender, chunks) = mpsc::sync_channel(MAX_DELAYED_CHUNKS);
    let mut reader = from.try_clone()?;
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        // An error also ends the connection.
        while let Ok(length @ 1..) = reader.read(&mut buffer) {
            if sender.send((Instant::now(), buffer[..length].to_vec())).is_err() {
                return;
            }
        }
    });
    let shared = Arc::clone(shared);
    thread::spawn(move || {
        for (read_at, chunk) in chunks {
            wait_until_due(&shared, read_at);
            if to.write_all(&chunk).is_err() {
                break;
            }
        }
        hang_up(&from);
        hang_up(&to);
    });
    Ok(())
}

fn wait_until_due(shared: &Mutex<CableState>, read_at: Instant) {
    let delay = shared.lock().unwrap_or_else(PoisonError::into_inner).delay;
    thread::sleep(delay.saturating_sub(read_at.elapsed()));
}

fn hang_up(stream: &TcpStream) {
    // The other side may have closed the connection already.
    let _ = stream.shutdown(Shutdown::Both);
}
