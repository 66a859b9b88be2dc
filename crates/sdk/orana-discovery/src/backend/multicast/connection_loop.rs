//! The session of a group member: owns the sockets, passes received datagrams to [`GroupMember`] and sends
//! what it returns. The decisions are made in [`GroupMember`].

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_core::ServiceUrl;
use orana_wire::multicast::MAX_RECEIVED_BYTES;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::group_member::GroupMember;
use super::probe::ProbeTarget;
use super::send_queue::{OutgoingDatagram, Recipient};
use super::settings::MulticastSettings;
use super::sockets::{GroupSockets, InterfaceStatus};
use crate::backend::reconnect_loop::{CloseSignal, ResponseSender, SessionError, SessionProtocol, SessionPublisher};
use crate::backend::{ReadySender, SnapshotSender};
use crate::query::ServiceQuery;

/// While this many changes are unsent, further requests of the program wait.
const MAX_UNSENT_CHANGES: usize = 1024;

/// Maximum number of datagrams that are received before other work gets its turn.
const MAX_RECEIVE_BATCH: usize = 64;

/// Interval at which the network interface is checked, and queries without a receiver are removed.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Delay before a datagram is sent again after the send buffer was full.
const FULL_BUFFER_DELAY: Duration = Duration::from_millis(5);

/// The longest delay before the sockets are opened again.
const MAX_REOPEN_DELAY: Duration = Duration::from_secs(5);

/// Maximum number of ports that are probed in parallel.
const MAX_CONCURRENT_PROBES: usize = 16;

/// A request of the program.
pub(super) enum MulticastRequest {
    Register(ServiceUrl, ResponseSender<()>),
    Unregister(ServiceUrl, ResponseSender<()>),
    Watch(ServiceQuery, SnapshotSender, ReadySender),
}

/// The state that outlives the sockets.
pub(super) struct MulticastProtocol {
    settings: Arc<MulticastSettings>,
    member: GroupMember,
    /// The address of the network interface that was used last.
    previous_host: Option<IpAddr>,
}

/// A pair of sockets in use.
struct MulticastSession<'p> {
    settings: &'p MulticastSettings,
    member: &'p mut GroupMember,
    sockets: GroupSockets,
    /// A datagram for which the send buffer was full, and when to retry.
    unsent: Option<(OutgoingDatagram, Instant)>,
    next_check: Instant,
    next_probe: Instant,
    probe_targets: VecDeque<ProbeTarget>,
    probes: JoinSet<(ProbeTarget, Instant, bool)>,
}

impl MulticastProtocol {
    pub(super) fn new(settings: Arc<MulticastSettings>) -> MulticastProtocol {
        MulticastProtocol {
            member: GroupMember::new(Arc::clone(&settings), Instant::now(), fastrand::f64()),
            settings,
            previous_host: None,
        }
    }
}

impl SessionProtocol for MulticastProtocol {
    type Connection = GroupSockets;
    type Client = ();
    type Request = MulticastRequest;

    fn max_retry_delay(&self) -> Duration {
        MAX_REOPEN_DELAY
    }

    async fn connect(&mut self) -> Result<GroupSockets, SessionError> {
        let sockets = GroupSockets::open(&self.settings, self.previous_host).map_err(SessionError::Unreachable)?;
        self.previous_host = Some(sockets.host);
        Ok(sockets)
    }

    async fn serve(
        &mut self,
        sockets: GroupSockets,
        mut requests: mpsc::Receiver<MulticastRequest>,
        publisher: &SessionPublisher<(), MulticastRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        // The epoch continues: our registrations are still valid, and the subscriptions are repeated.
        self.member.rejoin();
        publisher.set_connected((), 1);
        let now = Instant::now();
        let mut session = MulticastSession {
            settings: &self.settings,
            member: &mut self.member,
            sockets,
            unsent: None,
            next_check: now + CHECK_INTERVAL,
            next_probe: now + self.settings.probe_interval,
            probe_targets: VecDeque::new(),
            probes: JoinSet::new(),
        };
        let end = session.run(&mut requests, closing).await;
        self.previous_host = Some(session.sockets.host);
        self.member.disconnect();
        SessionError::Unreachable(match end {
            Ok(()) => "the session is closed".to_owned(),
            Err(error) => format!("cannot reach the multicast group: {error}"),
        })
    }
}

impl MulticastSession<'_> {
    /// Handles requests, datagrams and timers until the sockets fail, or until `closing` is set and
    /// everything is sent.
    async fn run(
        &mut self,
        requests: &mut mpsc::Receiver<MulticastRequest>,
        closing: &mut CloseSignal,
    ) -> io::Result<()> {
        let mut buffer = vec![0; MAX_RECEIVED_BYTES + 1];
        let mut leaving = false;
        loop {
            let now = Instant::now();
            self.member.tick(now, fastrand::f64());
            self.send_due(now)?;
            if leaving && self.member.is_idle() && self.unsent.is_none() {
                return Ok(());
            }
            self.member.notify_subscribers(now);
            if self.next_check <= now {
                self.next_check = now + CHECK_INTERVAL;
                self.member.remove_closed();
                self.check_interface()?;
            }
            self.start_probes(now);
            let wake = self.next_wakeup();
            let accepts_requests = !leaving && self.member.unsent_changes() < MAX_UNSENT_CHANGES;
            tokio::select! {
                () = closing.wait(), if !leaving => {
                    self.member.leave();
                    leaving = true;
                }
                Some(request) = requests.recv(), if accepts_requests => self.handle_request(request),
                ready = self.sockets.receiver.readable() => {
                    ready?;
                    self.receive(&mut buffer)?;
                }
                Some(probed) = self.probes.join_next() => {
                    if let Ok((target, since, true)) = probed {
                        tracing::info!(
                            address = &*self.settings.address,
                            provider = %format_args!("{}:{}", target.host, target.port),
                            "the provider's port is closed; removing it from the lists"
                        );
                        self.member.remove_target(&target, since);
                    }
                }
                () = sleep_until(wake) => {}
            }
        }
    }

    fn handle_request(&mut self, request: MulticastRequest) {
        let now = Instant::now();
        match request {
            MulticastRequest::Register(url, reply) => self.member.register(&url, reply, now),
            MulticastRequest::Unregister(url, reply) => self.member.unregister(&url, reply),
            MulticastRequest::Watch(query, sender, ready) => {
                self.member.subscribe(query, sender, ready, self.sockets.host, now);
            }
        }
    }

    /// Sends the datagrams that are due.
    fn send_due(&mut self, now: Instant) -> io::Result<()> {
        loop {
            let datagram = match self.unsent.take_if(|(_, until)| *until <= now) {
                Some((datagram, _)) => datagram,
                None if self.unsent.is_some() => return Ok(()),
                None => match self.member.next_datagram(now) {
                    Some(datagram) => datagram,
                    None => return Ok(()),
                },
            };
            let result = match datagram.message.to {
                Recipient::Group => self.sockets.send_to_group(&datagram.bytes),
                Recipient::Host(host) => self.sockets.send_to_host(host, &datagram.bytes),
            };
            match result {
                Ok(()) => {}
                Err(error) if is_buffer_full(&error) => {
                    self.unsent = Some((datagram, now + FULL_BUFFER_DELAY));
                    return Ok(());
                }
                // An unreachable host does not affect the group.
                Err(error) if datagram.message.to != Recipient::Group => {
                    tracing::debug!(address = &*self.settings.address, to = ?datagram.message.to, %error, "cannot send response");
                }
                Err(error) => return Err(error),
            }
            self.member.record_sent(datagram, now);
        }
    }

    /// Receives a limited number of datagrams.
    fn receive(&mut self, buffer: &mut [u8]) -> io::Result<()> {
        let now = Instant::now();
        for _ in 0..MAX_RECEIVE_BATCH {
            let (length, from) = match self.sockets.receiver.try_recv_from(buffer) {
                Ok(received) => received,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) => return Err(error),
            };
            if self.sockets.is_echo(from) {
                continue;
            }
            let datagram = buffer.get(..length).unwrap_or_default();
            let is_local = self.sockets.is_local(from.ip());
            if let Some(warning) = self.member.receive(datagram, from, is_local, now) {
                tracing::warn!(
                    address = &*self.settings.address,
                    sender = %from,
                    reason = warning.reason,
                    suppressed = warning.suppressed,
                    "invalid datagram; further ones of this sender are not logged for a minute"
                );
            }
        }
        Ok(())
    }

    /// Joins the group again if another network interface has to be used now.
    fn check_interface(&mut self) -> io::Result<()> {
        match self.sockets.interface_status(self.settings) {
            InterfaceStatus::Current => {}
            InterfaceStatus::Changed => {
                let (address, from) = (&*self.settings.address, self.sockets.host);
                tracing::info!(address, %from, "joining the multicast group through another network interface");
                self.sockets = GroupSockets::open(self.settings, Some(from)).map_err(io::Error::other)?;
                self.member.rejoin();
                // Probes without a network prove nothing.
                (self.probe_targets, self.probes) = Default::default();
            }
            InterfaceStatus::Unavailable(reason) => return Err(io::Error::other(reason)),
        }
        Ok(())
    }

    /// Probes ports, a few at a time.
    fn start_probes(&mut self, now: Instant) {
        if self.next_probe <= now {
            self.next_probe = now + self.settings.probe_interval;
            // An unfinished round continues.
            if self.probe_targets.is_empty() && self.probes.is_empty() {
                self.probe_targets.extend(self.member.probe_targets());
            }
        }
        while self.probes.len() < MAX_CONCURRENT_PROBES
            && let Some(target) = self.probe_targets.pop_front()
        {
            self.probes.spawn(async move {
                let since = Instant::now();
                let dead = target.is_dead().await;
                (target, since, dead)
            });
        }
    }

    fn next_wakeup(&self) -> Instant {
        let next = match &self.unsent {
            // Nothing else can be sent until the buffer has room.
            Some((_, until)) => Some(*until),
            None => self.member.next_deadline(),
        };
        next.into_iter()
            .fold(self.next_check.min(self.next_probe), Instant::min)
    }
}

/// Whether a datagram was rejected only because the send buffer is full.
fn is_buffer_full(error: &io::Error) -> bool {
    #[cfg(unix)]
    let full = rustix::io::Errno::NOBUFS.raw_os_error();
    // `WSAENOBUFS`.
    #[cfg(windows)]
    let full = 10055;
    error.kind() == ErrorKind::WouldBlock || error.raw_os_error() == Some(full)
}
