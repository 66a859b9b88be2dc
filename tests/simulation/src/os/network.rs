//! Simulated TCP, with random latency and one-way partitions.
//!
//! The socket of a process is really one end of a Unix socket pair, so reads, writes and `epoll` need no simulation.
//! The network holds the other end, the *wire*, and decides when the bytes reach the peer's wire. As with TCP, a
//! partition delays data but does not lose it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use super::clock::now;
use super::poller::Poller;
use super::random::{millis, one_in, random};

const FIRST_EPHEMERAL_PORT: usize = 32_768;

/// An index into [`Network::sockets`].
pub(super) type SocketId = usize;

/// Blocks traffic until it is dropped.
#[must_use]
pub(crate) struct Partition(Vec<(IpAddr, IpAddr)>);

#[derive(Default)]
pub(super) struct Network {
    pub(super) sockets: Vec<Socket>,
    /// Descriptors are reused, but inodes are not.
    by_inode: BTreeMap<u64, SocketId>,
    /// Processes may share a port. The newest listener that is still open gets the connection.
    listeners: BTreeMap<SocketAddr, Vec<SocketId>>,
    /// The number of partitions that block each pair of sender and receiver.
    blocked: BTreeMap<(IpAddr, IpAddr), usize>,
    /// When each socket that has segments in flight delivers the first of them.
    deliveries: BTreeSet<(Duration, SocketId)>,
    poller: Poller,
}

pub(super) struct Socket {
    host: Ipv4Addr,
    pub(super) local: SocketAddr,
    pub(super) remote: Option<SocketAddr>,
    pub(super) is_refused: bool,
    /// `None` once the socket is closed.
    wire: Option<UnixStream>,
    peer: Option<SocketId>,
    /// Sent segments with their earliest arrival.
    in_flight: VecDeque<(Duration, Segment)>,
    has_sent_fin: bool,
    has_received_fin: bool,
    /// The connections that a listener has not accepted yet.
    backlog: VecDeque<(SocketId, UnixStream)>,
}

enum Segment {
    /// Stands for the whole handshake.
    Syn,
    Data(Vec<u8>),
    Fin,
    Reset,
}

thread_local! {
    pub(super) static NETWORK: RefCell<Network> = RefCell::default();
}

impl Partition {
    /// The receivers get nothing from the senders.
    pub(crate) fn one_way(senders: &[Ipv4Addr], receivers: &[Ipv4Addr]) -> Partition {
        let mut pairs = Vec::new();
        for &sender in senders {
            let others = receivers.iter().filter(|receiver| **receiver != sender);
            pairs.extend(others.map(|&receiver| (sender.into(), receiver.into())));
        }
        NETWORK.with_borrow_mut(|network| {
            for pair in &pairs {
                *network.blocked.entry(*pair).or_default() += 1;
            }
        });
        Partition(pairs)
    }

    pub(crate) fn between(one_side: &[Ipv4Addr], other_side: &[Ipv4Addr]) -> Partition {
        let mut partition = Partition::one_way(one_side, other_side);
        partition.0.append(&mut Partition::one_way(other_side, one_side).0);
        partition
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        NETWORK.with_borrow_mut(|network| {
            for pair in &self.0 {
                *network.blocked.entry(*pair).or_default() -= 1;
            }
        });
    }
}

/// A second address of the host `10.a.b.c`, namely `127.a.b.c`. Members use it for each other, because a peer port on
/// any other network requires TLS.
pub(crate) fn loopback_alias(host: Ipv4Addr) -> Ipv4Addr {
    let [_, a, b, c] = host.octets();
    Ipv4Addr::new(127, a, b, c)
}

fn host_of(address: SocketAddr) -> IpAddr {
    match address.ip() {
        IpAddr::V4(alias) if alias.is_loopback() => {
            let [_, a, b, c] = alias.octets();
            Ipv4Addr::new(10, a, b, c).into()
        }
        ip => ip,
    }
}

fn latency() -> Duration {
    let microseconds = if one_in(100) { 5_000..50_000 } else { 100..2_000 };
    Duration::from_micros(random(microseconds))
}

// What `socket_calls.rs` asks for.
impl Network {
    /// Returns a new socket and the end for the process.
    pub(super) fn open(&mut self, host: Ipv4Addr) -> io::Result<(SocketId, UnixStream)> {
        let (end, wire) = UnixStream::pair()?;
        end.set_nonblocking(true)?;
        wire.set_nonblocking(true)?;
        let id = self.sockets.len();
        self.by_inode.insert(rustix::fs::fstat(end.as_fd())?.st_ino, id);
        let port = FIRST_EPHEMERAL_PORT + id % FIRST_EPHEMERAL_PORT;
        self.sockets.push(Socket {
            host,
            local: SocketAddr::from((host, port as u16)),
            remote: None,
            is_refused: false,
            wire: Some(wire),
            peer: None,
            in_flight: VecDeque::new(),
            has_sent_fin: false,
            has_received_fin: false,
            backlog: VecDeque::new(),
        });
        Ok((id, end))
    }

    pub(super) fn find(&self, descriptor: BorrowedFd<'_>) -> Option<SocketId> {
        self.by_inode.get(&rustix::fs::fstat(descriptor).ok()?.st_ino).copied()
    }

    pub(super) fn listen(&mut self, id: SocketId) {
        self.listeners.entry(self.sockets[id].local).or_default().push(id);
        self.watch(id);
    }

    /// A listener has one unread byte for each waiting connection, which makes it readable.
    pub(super) fn accept(&mut self, id: SocketId, end: BorrowedFd<'_>) -> Option<(SocketId, UnixStream)> {
        rustix::io::read(end, &mut [0_u8]).ok()?;
        self.sockets[id].backlog.pop_front()
    }

    /// A connecting socket must not be writable, so its buffer is filled until the handshake is over.
    pub(super) fn connect(&mut self, id: SocketId, end: BorrowedFd<'_>, remote: SocketAddr) {
        static FILLER: [u8; 1 << 16] = [0; 1 << 16];
        while rustix::io::write(end, &FILLER).is_ok() {}
        self.sockets[id].remote = Some(remote);
        self.send(id, Segment::Syn);
    }
}

// Transmission.
impl Network {
    fn watch(&self, id: SocketId) {
        if let Some(wire) = &self.sockets[id].wire {
            self.poller.add(wire.as_raw_fd(), id);
        }
    }

    fn send(&mut self, id: SocketId, segment: Segment) {
        let arrival = now() + latency();
        let in_flight = &mut self.sockets[id].in_flight;
        if in_flight.is_empty() {
            self.deliveries.insert((arrival, id));
        }
        in_flight.push_back((arrival, segment));
    }

    fn collect(&mut self, id: SocketId) {
        let (data, is_at_end) = self.sockets[id].read_wire();
        if !data.is_empty() {
            self.send(id, Segment::Data(data));
        }
        if is_at_end {
            self.send_fin(id);
        }
    }

    fn send_fin(&mut self, id: SocketId) {
        let socket = &mut self.sockets[id];
        socket.backlog.clear();
        if socket.has_received_fin || socket.peer.is_none() {
            socket.wire = None;
        }
        if !std::mem::replace(&mut socket.has_sent_fin, true) && socket.peer.is_some() {
            self.send(id, Segment::Fin);
        }
    }

    fn deliver(&mut self, id: SocketId) {
        while let Some((arrival, segment)) = self.sockets[id].in_flight.pop_front() {
            let undelivered = if arrival > now() {
                Some((arrival, segment))
            } else {
                let retransmitted = self.receive(id, segment);
                retransmitted.map(|segment| (now() + millis(20..200), segment))
            };
            if let Some((next_attempt, segment)) = undelivered {
                self.sockets[id].in_flight.push_front((next_attempt, segment));
                self.deliveries.insert((next_attempt, id));
                return;
            }
        }
    }

    fn is_blocked(&self, from: SocketAddr, to: SocketAddr) -> bool {
        self.blocked
            .get(&(host_of(from), host_of(to)))
            .is_some_and(|count| *count > 0)
    }

    /// Hands a segment to the peer of `sender`. Returns what must be retransmitted.
    fn receive(&mut self, sender: SocketId, segment: Segment) -> Option<Segment> {
        let (from, to) = (self.sockets[sender].local, self.sockets[sender].remote?);
        if self.is_blocked(from, to) {
            return Some(segment);
        }
        let Some(receiver) = self.sockets[sender].peer else {
            if self.is_blocked(to, from) {
                return Some(segment);
            }
            self.complete_handshake(sender, to);
            return None;
        };
        let socket = &mut self.sockets[receiver];
        match segment {
            Segment::Syn => {}
            Segment::Data(data) => match socket.write_wire(&data) {
                Ok(count) if count == data.len() => {}
                Ok(count) => return Some(Segment::Data(data[count..].to_vec())),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Some(Segment::Data(data)),
                Err(_) => {
                    socket.wire = None;
                    self.send(receiver, Segment::Reset);
                }
            },
            Segment::Fin if !socket.has_sent_fin => {
                socket.has_received_fin = true;
                socket.wire.as_ref()?.shutdown(Shutdown::Write).ok()?;
            }
            Segment::Fin | Segment::Reset => socket.wire = None,
        }
        None
    }

    fn complete_handshake(&mut self, client: SocketId, address: SocketAddr) {
        let (_filler, has_given_up) = self.sockets[client].read_wire();
        let listeners = self.listeners.get(&address).filter(|_| !has_given_up);
        let mut newest_first = listeners.into_iter().flatten().rev().copied();
        let Some(listener) = newest_first.find(|listener| self.sockets[*listener].write_wire(&[0]).is_ok()) else {
            self.sockets[client].is_refused = true;
            self.sockets[client].wire = None;
            return;
        };
        let (server, end) = self.open(self.sockets[listener].host).expect("a socket pair");
        self.sockets[server].local = address;
        self.sockets[server].remote = Some(self.sockets[client].local);
        self.sockets[server].peer = Some(client);
        self.sockets[client].peer = Some(server);
        self.sockets[listener].backlog.push_back((server, end));
        self.watch(client);
        self.watch(server);
    }
}

impl Socket {
    /// Returns what the process has written, and whether it has closed the socket for writing.
    fn read_wire(&mut self) -> (Vec<u8>, bool) {
        let mut data = Vec::with_capacity(512);
        let result = self.wire.as_mut().map(|wire| wire.read_to_end(&mut data));
        let is_open = matches!(result, Some(Err(error)) if error.kind() == ErrorKind::WouldBlock);
        (data, !is_open)
    }

    fn write_wire(&mut self, data: &[u8]) -> io::Result<usize> {
        self.wire.as_mut().ok_or(ErrorKind::BrokenPipe)?.write(data)
    }
}

/// Picks up what the processes have written.
pub(super) fn collect_sent() {
    NETWORK.with_borrow_mut(|network| {
        for id in network.poller.take_ready() {
            network.collect(id);
        }
    });
}

pub(super) fn deliver_due() {
    NETWORK.with_borrow_mut(|network| {
        while let Some(&(_, id)) = network.deliveries.first().filter(|(time, _)| *time <= now()) {
            network.deliveries.pop_first();
            network.deliver(id);
        }
    });
}

pub(super) fn next_event() -> Option<Duration> {
    NETWORK.with_borrow(|network| network.deliveries.first().map(|(time, _)| *time))
}

/// Does what the kernel does when a process exits.
pub(super) fn close_sockets_of(host: Ipv4Addr) {
    NETWORK.with_borrow_mut(|network| {
        for id in 0..network.sockets.len() {
            if network.sockets[id].host == host && network.sockets[id].wire.take().is_some() {
                network.send_fin(id);
            }
        }
    });
}
