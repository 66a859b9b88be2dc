//! An event loop that drives many connections in one thread, so that the load generator itself uses
//! little processor time. A [`Workload`] creates the requests and evaluates the replies.

use std::{
    os::fd::OwnedFd,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use orana_wire::zookeeper::{WatchedEvent, record::RecordReader};
use rustix::{
    buffer::spare_capacity,
    event::{
        Timespec,
        epoll::{self, CreateFlags, EventData, EventFlags},
    },
    io::Errno,
};

use crate::connection::{Connection, IncomingFrame, READ_SIZE, RequestQueue};

/// Maximum time without any reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(30);

/// Without a pause, the server would wake this process for each socket, which costs both sides more than the
/// rest of the work.
const ARRIVAL_POLL_INTERVAL: Duration = Duration::from_micros(200);

/// A reply to a request of the workload.
pub(crate) struct Reply<'a> {
    /// Index of the connection.
    pub(crate) connection: usize,
    /// When the request was queued.
    pub(crate) requested_at: Instant,
    /// When the reply was read.
    pub(crate) now: Instant,
    /// The reply without its header. The error code in the header was 0.
    pub(crate) body: &'a [u8],
}

/// Creates requests and evaluates replies.
pub(crate) trait Workload {
    /// Handles a reply. Requests queued here are sent before the next connection is read.
    fn reply(&mut self, reply: &Reply<'_>, requests: &mut RequestQueue) -> Result<()>;

    /// Handles a watch event.
    fn event(
        &mut self,
        connection: usize,
        event: &WatchedEvent<'_>,
        requests: &mut RequestQueue,
        now: Instant,
    ) -> Result<()>;

    /// Whether the workload is complete.
    fn done(&self) -> bool;
}

/// Many connections with one event loop.
pub(crate) struct LoadGenerator {
    epoll: OwnedFd,
    connections: Vec<Connection>,
    /// For each connection, whether its socket accepts no more data at the moment.
    blocked: Vec<bool>,
    scratch: Vec<u8>,
}

/// Measures when data arrive at many connections, without reading them. Real clients read on machines of
/// their own. Here, reading would take a third of the processor time from the servers.
pub(crate) struct ArrivalTimer {
    epoll: OwnedFd,
    count: usize,
}

impl ArrivalTimer {
    /// Returns the times of arrival in their order. Each is late by up to [`ARRIVAL_POLL_INTERVAL`].
    pub(crate) fn wait(self) -> Result<Vec<Instant>> {
        let timeout = Timespec::try_from(REPLY_TIMEOUT)?;
        let (mut ready, mut arrivals) = (Vec::with_capacity(self.count), Vec::with_capacity(self.count));
        while arrivals.len() < self.count {
            ready.clear();
            std::thread::sleep(ARRIVAL_POLL_INTERVAL);
            match epoll::wait(&self.epoll, spare_capacity(&mut ready), Some(&timeout)) {
                Ok(count) => ensure!(count > 0, "no data from the server for {REPLY_TIMEOUT:?}"),
                Err(Errno::INTR) => continue,
                Err(error) => return Err(error.into()),
            }
            arrivals.resize(arrivals.len() + ready.len(), Instant::now());
        }
        Ok(arrivals)
    }
}

impl LoadGenerator {
    /// Opens `count` sessions, which are distributed over the servers at `ports`.
    pub(crate) fn open(ports: &[u16], count: usize) -> Result<LoadGenerator> {
        let epoll = epoll::create(CreateFlags::CLOEXEC)?;
        let mut connections = Vec::with_capacity(count);
        for (id, port) in ports.iter().cycle().take(count).enumerate() {
            let connection = Connection::open(*port)?;
            epoll::add(
                &epoll,
                &connection.stream,
                EventData::new_u64(id as u64),
                EventFlags::IN,
            )?;
            connections.push(connection);
        }
        Ok(LoadGenerator {
            epoll,
            blocked: vec![false; count],
            connections,
            scratch: Vec::with_capacity(READ_SIZE),
        })
    }

    /// Prepares to measure when the next data arrive on each of these connections.
    pub(crate) fn arrival_timer(&self, connections: std::ops::Range<usize>) -> Result<ArrivalTimer> {
        let (epoll, count) = (epoll::create(CreateFlags::CLOEXEC)?, connections.len());
        let flags = EventFlags::IN | EventFlags::ONESHOT;
        for connection in &self.connections[connections] {
            epoll::add(&epoll, &connection.stream, EventData::new_u64(0), flags)?;
        }
        Ok(ArrivalTimer { epoll, count })
    }

    /// Bytes received on these connections so far.
    pub(crate) fn received(&self, connections: std::ops::Range<usize>) -> u64 {
        let chosen = self.connections.get(connections).unwrap_or_default();
        chosen.iter().map(|connection| connection.received).sum()
    }

    /// Lets `first` queue requests on each of these connections, and sends them.
    pub(crate) fn queue_requests(
        &mut self,
        connections: std::ops::Range<usize>,
        mut first: impl FnMut(usize, &mut RequestQueue, Instant),
    ) -> Result<()> {
        for id in connections {
            first(id, &mut self.connections[id].requests, Instant::now());
            self.send(id)?;
        }
        Ok(())
    }

    /// Runs the event loop until the workload is complete.
    pub(crate) fn run(&mut self, workload: &mut impl Workload) -> Result<()> {
        let timeout = Timespec::try_from(REPLY_TIMEOUT)?;
        let mut ready = Vec::with_capacity(256);
        while !workload.done() {
            ready.clear();
            match epoll::wait(&self.epoll, spare_capacity(&mut ready), Some(&timeout)) {
                Ok(count) => ensure!(count > 0, "no reply from the server for {REPLY_TIMEOUT:?}"),
                Err(Errno::INTR) => continue,
                Err(error) => return Err(error.into()),
            }
            for event in &ready {
                let id = usize::try_from({ event.data }.u64())?;
                // The struct is packed, so its fields must be copied.
                let flags = event.flags;
                if flags.intersects(EventFlags::IN | EventFlags::ERR | EventFlags::HUP) {
                    self.read_connection(id, workload)?;
                }
                if self.connections[id].requests.has_unsent() {
                    self.send(id)?;
                }
            }
        }
        Ok(())
    }

    /// Closes all sessions and waits until the server has closed the connections.
    pub(crate) fn close(mut self) -> Result<()> {
        for connection in &mut self.connections {
            connection.request_close()?;
        }
        for connection in self.connections {
            connection.wait_closed(&mut self.scratch)?;
        }
        Ok(())
    }

    fn read_connection(&mut self, id: usize, workload: &mut impl Workload) -> Result<()> {
        let mut read_at = None;
        self.connections[id].read(&mut self.scratch, |requests, incoming| {
            let now = *read_at.get_or_insert_with(Instant::now);
            match incoming {
                IncomingFrame::Reply { requested_at, body } => workload.reply(
                    &Reply {
                        connection: id,
                        requested_at,
                        now,
                        body,
                    },
                    requests,
                ),
                IncomingFrame::Event { body } => workload.event(id, &RecordReader::new(body).read()?, requests, now),
            }
        })
    }

    fn send(&mut self, id: usize) -> Result<()> {
        let connection = &mut self.connections[id];
        let blocked = !connection.write()?;
        if blocked != self.blocked[id] {
            self.blocked[id] = blocked;
            let wanted = if blocked {
                EventFlags::IN | EventFlags::OUT
            } else {
                EventFlags::IN
            };
            epoll::modify(&self.epoll, &connection.stream, EventData::new_u64(id as u64), wanted)?;
        }
        Ok(())
    }
}
