//! The network of a world: connections in memory with random delays, which can be cut in each direction. As
//! with TCP, a cut delays data and does not lose it, and the end of a process closes its connections.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{Error, ErrorKind, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::mpsc;
use tokio::time::Sleep;

use super::system::random;
use crate::peer::{IncomingStream, PeerListener, PeerStream, PeerTransport};

/// Interval at which data and connection requests are sent again while the way is cut.
const RETRANSMISSION: Duration = Duration::from_millis(50);

type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

#[derive(Default)]
pub(super) struct Network {
    listeners: Mutex<BTreeMap<String, (usize, mpsc::UnboundedSender<SimulatedStream>)>>,
    /// Pairs of sender and receiver.
    cuts: Mutex<BTreeSet<(usize, usize)>>,
}

impl Network {
    /// Cuts the way from one member to another.
    pub(super) fn partition(&self, from: usize, to: usize) {
        self.cuts.lock().insert((from, to));
    }

    pub(super) fn repair(&self, from: usize, to: usize) {
        self.cuts.lock().remove(&(from, to));
    }

    fn is_partitioned(&self, from: usize, to: usize) -> bool {
        self.cuts.lock().contains(&(from, to))
    }

    /// Accepts the connections to `address` for a member. Replaces its previous listener.
    pub(super) fn listen(&self, address: &str, member: usize) -> SimulatedListener {
        let (sender, incoming) = mpsc::unbounded_channel();
        self.listeners.lock().insert(address.to_owned(), (member, sender));
        SimulatedListener(incoming)
    }
}

fn latency() -> Duration {
    let is_slow = random(0..100) == 0;
    Duration::from_micros(if is_slow {
        random(5_000..50_000)
    } else {
        random(100..2_000)
    })
}

pub(super) struct SimulatedListener(mpsc::UnboundedReceiver<SimulatedStream>);

impl PeerListener for SimulatedListener {
    fn accept(&mut self) -> BoxFuture<'_, Result<(IncomingStream, String)>> {
        Box::pin(async {
            let stream = self.0.recv().await.ok_or(ErrorKind::NotConnected)?;
            let address = format!("member {}", stream.incoming.from);
            let ready: IncomingStream = Box::pin(async { Ok(Box::new(stream) as Box<dyn PeerStream>) });
            Ok((ready, address))
        })
    }
}

/// Connects one member with the others.
pub(super) struct SimulatedTransport {
    pub(super) network: Arc<Network>,
    pub(super) member: usize,
}

impl PeerTransport for SimulatedTransport {
    fn dial<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<Box<dyn PeerStream>>> {
        Box::pin(async move {
            let (network, from) = (&self.network, self.member);
            let known = network.listeners.lock().get(address).cloned();
            let (to, listener) = known.ok_or(ErrorKind::HostUnreachable)?;
            while network.is_partitioned(from, to) || network.is_partitioned(to, from) {
                tokio::time::sleep(RETRANSMISSION).await;
            }
            tokio::time::sleep(latency()).await;
            let ways = [(from, to), (to, from)].map(|(from, to)| {
                Arc::new(Pipe {
                    network: network.clone(),
                    from,
                    to,
                    content: Mutex::default(),
                })
            });
            let [there, back] = ways;
            let accepted = SimulatedStream::new(there.clone(), back.clone());
            // The system accepts connections also while the process is paused.
            listener.send(accepted).map_err(|_| ErrorKind::ConnectionRefused)?;
            Ok(Box::new(SimulatedStream::new(back, there)) as Box<dyn PeerStream>)
        })
    }
}

/// One direction of a connection.
struct Pipe {
    network: Arc<Network>,
    from: usize,
    to: usize,
    content: Mutex<PipeContent>,
}

#[derive(Default)]
struct PipeContent {
    /// Data with the time of their arrival. Empty data mark the end.
    sent: VecDeque<(Instant, Vec<u8>)>,
    reader: Option<Waker>,
    has_no_reader: bool,
}

impl Pipe {
    fn send(&self, data: Vec<u8>) {
        let mut content = self.content.lock();
        let arrival = Instant::now() + latency();
        let arrival = content.sent.back().map_or(arrival, |(last, _)| arrival.max(*last));
        content.sent.push_back((arrival, data));
        if let Some(reader) = content.reader.take() {
            reader.wake();
        }
    }
}

/// One end of a connection. Dropping it closes it.
pub(super) struct SimulatedStream {
    incoming: Arc<Pipe>,
    outgoing: Arc<Pipe>,
    arrival: Option<Pin<Box<Sleep>>>,
}

impl SimulatedStream {
    fn new(incoming: Arc<Pipe>, outgoing: Arc<Pipe>) -> SimulatedStream {
        SimulatedStream {
            incoming,
            outgoing,
            arrival: None,
        }
    }
}

impl Drop for SimulatedStream {
    fn drop(&mut self) {
        self.incoming.content.lock().has_no_reader = true;
        self.outgoing.send(Vec::new());
    }
}

impl AsyncRead for SimulatedStream {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let pipe = self.incoming.clone();
        loop {
            let now = Instant::now();
            let mut content = pipe.content.lock();
            let Some((arrival, data)) = content.sent.front_mut() else {
                content.reader = Some(context.waker().clone());
                return Poll::Pending;
            };
            let arrival = if pipe.network.is_partitioned(pipe.from, pipe.to) {
                now + RETRANSMISSION
            } else {
                *arrival
            };
            if arrival <= now {
                let count = data.len().min(buffer.remaining());
                buffer.put_slice(&data[..count]);
                if count > 0 && count == data.len() {
                    content.sent.pop_front();
                } else {
                    data.drain(..count);
                }
                return Poll::Ready(Ok(()));
            }
            drop(content);
            let arriving = self.arrival.insert(Box::pin(tokio::time::sleep_until(arrival.into())));
            std::task::ready!(arriving.as_mut().poll(context));
        }
    }
}

impl AsyncWrite for SimulatedStream {
    fn poll_write(self: Pin<&mut Self>, _context: &mut Context<'_>, data: &[u8]) -> Poll<Result<usize>> {
        let pipe = &self.outgoing;
        // The system of the other member reports this, unless its way is cut.
        if pipe.content.lock().has_no_reader && !pipe.network.is_partitioned(pipe.to, pipe.from) {
            return Poll::Ready(Err(Error::from(ErrorKind::BrokenPipe)));
        }
        if !data.is_empty() {
            pipe.send(data.to_vec());
        }
        Poll::Ready(Ok(data.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<Result<()>> {
        self.outgoing.send(Vec::new());
        Poll::Ready(Ok(()))
    }
}
