//! A TCP proxy between a client and a local server that a test can disconnect and reconnect.

use std::{
    io,
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, PoisonError},
    thread::{self, JoinHandle},
    time::Duration,
};

use anyhow::Result;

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
    connected: bool,
    ended: bool,
    connections: Vec<(TcpStream, TcpStream)>,
}

impl TcpProxy {
    /// A proxy to the server on `port`.
    pub fn new(port: u16) -> Result<TcpProxy> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let address = listener.local_addr()?;
        let state = Arc::new(Mutex::new(CableState {
            connected: true,
            ended: false,
            connections: Vec::new(),
        }));
        let shared = Arc::clone(&state);
        let listens = thread::Builder::new()
            .name(format!("proxy {}", address.port()))
            .spawn(move || accept(&listener, port, &shared))?;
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
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.connected = false;
        for (client, server) in state.connections.drain(..) {
            hang_up(&client);
            hang_up(&server);
        }
    }

    /// Accepts connections again.
    pub fn restore(&self) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).connected = true;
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

fn accept(listener: &TcpListener, port: u16, shared: &Mutex<CableState>) {
    for client in listener.incoming().map_while(Result::ok) {
        let mut state = shared.lock().unwrap_or_else(PoisonError::into_inner);
        if state.ended {
            return;
        }
        // If the server is down, the client sees the end of its connection, as without a proxy.
        if state.connected
            && let Ok(pair) = join(client, port)
        {
            state.connections.push(pair);
        }
    }
}

/// Connects to the server and copies data in both directions until either end closes.
fn join(client: TcpStream, port: u16) -> io::Result<(TcpStream, TcpStream)> {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    copy(client.try_clone()?, server.try_clone()?);
    copy(server.try_clone()?, client.try_clone()?);
    Ok((client, server))
}

fn copy(mut from: TcpStream, mut to: TcpStream) {
    thread::spawn(move || {
        // An error also ends the connection.
        let _ = io::copy(&mut from, &mut to);
        hang_up(&from);
        hang_up(&to);
    });
}

fn hang_up(stream: &TcpStream) {
    // The other side may have closed the connection already.
    let _ = stream.shutdown(Shutdown::Both);
}
