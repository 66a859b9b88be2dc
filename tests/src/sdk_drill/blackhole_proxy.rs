//! A proxy to a local server that can drop every packet. Neither end is notified and no connection is
//! rejected. As with TCP, data that was sent arrives once packets pass again. (`tcp_proxy` closes
//! connections instead.)

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tokio::net::TcpSocket;

/// Length of the accept queue. When it is full, the kernel drops connection requests.
const BACKLOG: u32 = 1;

/// A local connection that takes longer will not succeed.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

/// A proxy with a listening port. Dropping it closes all its connections.
#[derive(Debug)]
pub struct BlackholeProxy {
    address: SocketAddr,
    gate: Arc<PacketGate>,
    accepts: Option<JoinHandle<()>>,
    /// Connections that fill the accept queue while packets are dropped, so that the kernel drops new
    /// connection requests.
    fillers: Mutex<Vec<TcpStream>>,
}

/// Blocks all traffic while packets are dropped.
#[derive(Debug)]
struct PacketGate {
    state: Mutex<ProxyState>,
    changed: Condvar,
}

#[derive(Debug)]
struct ProxyState {
    flow: PacketFlow,
    /// Whether the listener has noticed that packets are dropped and accepts no connections.
    closed: bool,
    open: Vec<TcpStream>,
    /// The number of open connections on which the server has responded.
    established: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PacketFlow {
    Passes,
    Lost,
    /// As `Lost`, but the listener has closed.
    Rejected,
    Ended,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TrafficDirection {
    ToServer,
    ToClient,
}

impl BlackholeProxy {
    /// A proxy to the server on `port`.
    pub fn new(port: u16) -> Result<BlackholeProxy> {
        let listener = listener()?;
        let address = listener.local_addr()?;
        let gate = Arc::new(PacketGate {
            state: Mutex::new(ProxyState {
                flow: PacketFlow::Passes,
                closed: false,
                open: Vec::new(),
                established: 0,
            }),
            changed: Condvar::new(),
        });
        let shared = Arc::clone(&gate);
        let accepts = thread::Builder::new()
            .name(format!("proxy {}", address.port()))
            .spawn(move || accept(&listener, port, &shared))?;
        Ok(BlackholeProxy {
            address,
            gate,
            accepts: Some(accepts),
            fillers: Mutex::default(),
        })
    }

    /// The port for clients.
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// The number of open connections on which the server has responded.
    pub fn established_connections(&self) -> usize {
        self.gate.lock().established
    }

    /// Drops every packet from now on, including connection requests.
    pub fn drop_packets(&self) -> Result<()> {
        self.gate.set(PacketFlow::Lost);
        let mut fillers = self.fillers.lock().unwrap_or_else(PoisonError::into_inner);
        for _ in 0..BACKLOG + 16 {
            // Until then the listener may accept one of the fillers, which makes room for another
            // connection.
            let closed = self.gate.lock().closed;
            match TcpStream::connect_timeout(&self.address, CONNECT_TIMEOUT) {
                Ok(filler) => fillers.push(filler),
                Err(error) if error.kind() == io::ErrorKind::TimedOut && closed => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::TimedOut => {}
                Err(error) => return Err(error).context("cannot fill the accept queue"),
            }
        }
        bail!("the proxy still accepts connections")
    }

    /// Drops the packets of open connections, and refuses new ones for good.
    pub fn reject_packets(&self) {
        self.gate.set(PacketFlow::Rejected);
        // Wakes the listener. It may have closed already.
        let _ = TcpStream::connect_timeout(&self.address, CONNECT_TIMEOUT);
    }

    /// Forwards packets again.
    pub fn forward_packets(&self) {
        self.fillers.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.gate.set(PacketFlow::Passes);
    }
}

impl Drop for BlackholeProxy {
    fn drop(&mut self) {
        self.fillers.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.gate.set(PacketFlow::Ended);
        let open = std::mem::take(&mut self.gate.lock().open);
        open.iter().for_each(hang_up);
        // Wakes the listener, which waits for a connection.
        let woken = TcpStream::connect_timeout(&self.address, Duration::from_secs(1));
        if let (Ok(_), Some(accepts)) = (woken, self.accepts.take()) {
            let _ = accepts.join();
        }
    }
}

impl PacketGate {
    fn lock(&self) -> std::sync::MutexGuard<'_, ProxyState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, flow: PacketFlow) {
        self.lock().flow = flow;
        self.changed.notify_all();
    }

    /// Waits until packets pass. Returns false if the proxy has ended.
    fn wait_open(&self) -> bool {
        let state = self.lock();
        let state = self.changed.wait_while(state, |state| {
            matches!(state.flow, PacketFlow::Lost | PacketFlow::Rejected)
        });
        state.unwrap_or_else(PoisonError::into_inner).flow == PacketFlow::Passes
    }
}

/// The listeners of the standard library have longer accept queues.
fn listener() -> Result<TcpListener> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let listener = runtime.block_on(async {
        let socket = TcpSocket::new_v4()?;
        socket.bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))?;
        socket.listen(BACKLOG)?.into_std()
    })?;
    listener.set_nonblocking(false)?;
    Ok(listener)
}

fn accept(listener: &TcpListener, port: u16, gate: &Arc<PacketGate>) {
    for client in listener.incoming().map_while(io::Result::ok) {
        gate.lock().closed = true;
        let is_rejected = gate.lock().flow == PacketFlow::Rejected;
        if is_rejected || !gate.wait_open() {
            return;
        }
        gate.lock().closed = false;
        // If the server is down, the client sees the end of its connection.
        if let Ok(pair) = join(&client, port, gate) {
            gate.lock().open.extend(pair);
        }
    }
}

/// Connects to the server and copies data in both directions until either end closes.
fn join(client: &TcpStream, port: u16, gate: &Arc<PacketGate>) -> io::Result<[TcpStream; 2]> {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    carry(
        client.try_clone()?,
        server.try_clone()?,
        TrafficDirection::ToServer,
        Arc::clone(gate),
    );
    carry(
        server.try_clone()?,
        client.try_clone()?,
        TrafficDirection::ToClient,
        Arc::clone(gate),
    );
    Ok([client.try_clone()?, server])
}

fn carry(mut from: TcpStream, mut to: TcpStream, direction: TrafficDirection, gate: Arc<PacketGate>) {
    thread::spawn(move || {
        let mut bytes = vec![0; 64 << 10];
        let mut is_counted = false;
        loop {
            let read = from.read(&mut bytes);
            // Data or an end that arrived before the drop must wait as well.
            if !gate.wait_open() {
                break;
            }
            match read.map(|count| bytes.get(..count).unwrap_or_default()) {
                Ok(some) if !some.is_empty() && to.write_all(some).is_ok() => {}
                _ => break,
            }
            if direction == TrafficDirection::ToClient && !is_counted {
                is_counted = true;
                gate.lock().established += 1;
            }
        }
        gate.lock().established -= usize::from(is_counted);
        hang_up(&from);
        hang_up(&to);
    });
}

fn hang_up(stream: &TcpStream) {
    // The other side may have closed the connection already.
    let _ = stream.shutdown(Shutdown::Both);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_packet_arrives_once_packets_pass_and_no_client_connects_meanwhile() {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let path = BlackholeProxy::new(server.local_addr().unwrap().port()).unwrap();
        let mut client = TcpStream::connect(path.address).unwrap();
        let (mut served, _) = server.accept().unwrap();
        served.set_read_timeout(Some(Duration::from_millis(200))).unwrap();

        path.drop_packets().unwrap();
        client.write_all(b"hello").unwrap();
        let mut came = [0; 5];
        assert!(served.read(&mut came).is_err(), "nothing arrives");
        assert!(TcpStream::connect_timeout(&path.address, CONNECT_TIMEOUT).is_err());

        path.forward_packets();
        served.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        served.read_exact(&mut came).unwrap();
        assert_eq!(&came, b"hello");
        assert!(TcpStream::connect_timeout(&path.address, Duration::from_secs(10)).is_ok());
    }
}
