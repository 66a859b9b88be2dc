//! The state machine of a group member: it decides what to do about requests of the program, received
//! datagrams and elapsed time. It reads no clock and does no I/O. The caller fetches the datagrams to
//! send and the updates for subscribers.

#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use orana_core::{LogThrottle, ServiceUrl};
use orana_wire::multicast::{self, DatagramEncodeError, RegistryCommand, RegistryMessage, encode};
use tokio::time::Instant;

use super::probe::ProbeTarget;
use super::query_state::{BudgetExceeded, QueryState, UrlBudget};
use super::registrations::MulticastRegistrations;
use super::send_queue::{GroupMessage, OutgoingDatagram, Recipient, SendQueue};
use super::settings::MulticastSettings;
use crate::backend::reconnect_loop::ResponseSender;
use crate::backend::{ReadySender, SnapshotSender};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;

/// Every live registrant responds to subscriptions. A registrant that was silent for this many rounds is
/// removed.
const MAX_UNRESPONSIVE_ROUNDS: u32 = 3;

/// A subscription is not repeated while all its entries were received recently, but at least once in
/// this many rounds. There may be registrants whose datagrams were all lost.
const MAX_ROUNDS_BETWEEN_REQUESTS: u32 = 4;

/// Maximum number of addresses that are probed in one round.
const MAX_PROBE_TARGETS: usize = 10_000;

/// The state of one member.
pub(super) struct GroupMember {
    settings: Arc<MulticastSettings>,
    registrations: MulticastRegistrations,
    send_queue: SendQueue,
    watches: Vec<MulticastWatch>,
    budget: UrlBudget,
    /// Limits warnings about invalid datagrams, by sender.
    log_throttle: LogThrottle<IpAddr>,
    next_round: Option<Instant>,
}

/// A query and its subscriber.
struct MulticastWatch {
    query: QueryState,
    sender: SnapshotSender,
    /// The caller that waits for the first lists.
    ready: Option<ReadySender>,
}

/// An invalid datagram that should be logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DatagramWarning {
    pub(super) reason: String,
    /// Number of invalid datagrams of this sender that were not logged since the last warning.
    pub(super) suppressed: u64,
}

impl GroupMember {
    /// A member that has received nothing yet. `chance` (0 to 1) spreads the rounds of members that
    /// start at the same time.
    pub(super) fn new(settings: Arc<MulticastSettings>, now: Instant, chance: f64) -> GroupMember {
        let first_round = |repeat: Duration| now + repeat.mul_f64((1.0 + chance) / 2.0);
        GroupMember {
            registrations: MulticastRegistrations::default(),
            send_queue: SendQueue::new(now),
            watches: Vec::new(),
            budget: UrlBudget::default(),
            log_throttle: LogThrottle::default(),
            next_round: settings.repeat_interval.map(first_round),
            settings,
        }
    }

    /// Registers a URL. `reply` is answered when the change is sent.
    pub(super) fn register(&mut self, url: &ServiceUrl, reply: ResponseSender<()>, now: Instant) {
        let bytes = match encode(RegistryCommand::Register, url) {
            Ok(datagram) => datagram.len(),
            Err(error) => return drop(reply.send(Err(self.encode_error(url, &error)))),
        };
        self.registrations.insert(url.clone());
        for watch in &mut self.watches {
            // If the limit is reached, the list has enough other entries.
            let _ = watch.query.insert(url, bytes, now, &mut self.budget);
        }
        self.send_queue
            .push_change(RegistryCommand::Register, url.clone(), Some(reply));
    }

    /// Unregisters a URL, even if another member registered it. `reply` is answered when the change is sent.
    pub(super) fn unregister(&mut self, url: &ServiceUrl, reply: ResponseSender<()>) {
        if let Err(error) = encode(RegistryCommand::Unregister, url) {
            return drop(reply.send(Err(self.encode_error(url, &error))));
        }
        self.registrations.remove(url);
        for watch in &mut self.watches {
            watch.query.remove(url, &mut self.budget);
        }
        self.send_queue
            .push_change(RegistryCommand::Unregister, url.clone(), Some(reply));
    }

    /// Starts to collect the results of a query. `ready` is answered when the first lists are complete.
    /// `host` is our address.
    pub(super) fn subscribe(
        &mut self,
        query: ServiceQuery,
        sender: SnapshotSender,
        ready: ReadySender,
        host: IpAddr,
        now: Instant,
    ) {
        let host = match host {
            IpAddr::V6(ip) => format!("[{ip}]"),
            IpAddr::V4(ip) => ip.to_string(),
        };
        let subscriber = query.to_url().edit().host(&host).set("side", "consumer");
        let subscriber = subscriber.set("unicast", self.settings.unicast).build();
        if let Err(error) = encode(RegistryCommand::Unsubscribe, &subscriber) {
            return drop(ready.send(Err(self.encode_error(&subscriber, &error))));
        }
        let mut query = QueryState::new(query, subscriber.clone(), self.settings.response_timeout);
        for url in self.registrations.registered() {
            let bytes = encode(RegistryCommand::Register, url).map_or(0, |datagram| datagram.len());
            let _ = query.insert(url, bytes, now, &mut self.budget);
        }
        let ready = Some(ready);
        self.watches.push(MulticastWatch { query, sender, ready });
        self.send_queue
            .push_change(RegistryCommand::Subscribe, subscriber, None);
    }

    /// Ends the watches whose receiver was dropped.
    pub(super) fn remove_closed(&mut self) {
        for mut watch in self.watches.extract_if(.., |watch| watch.sender.is_closed()) {
            watch.query.remove_where(&mut self.budget, |_, _| true);
            self.send_queue
                .push_change(RegistryCommand::Unsubscribe, watch.query.subscriber, None);
        }
    }

    fn encode_error(&self, url: &ServiceUrl, error: &DatagramEncodeError) -> RegistryError {
        let message = format!("the url cannot be sent to a multicast group: {error}");
        RegistryError::new(RegistryErrorKind::Invalid, Arc::clone(&self.settings.address), message)
            .with_path(url.to_string())
    }

    /// Handles a datagram of another member; `is_local` is set if it runs on this host. Returns a warning if
    /// the datagram is invalid and should be logged.
    pub(super) fn receive(
        &mut self,
        datagram: &[u8],
        from: SocketAddr,
        is_local: bool,
        now: Instant,
    ) -> Option<DatagramWarning> {
        match multicast::decode_command(datagram) {
            // Most datagrams are irrelevant for most members.
            Ok(RegistryCommand::Register) if self.watches.is_empty() => return None,
            Ok(RegistryCommand::Unsubscribe) => return None,
            _ => {}
        }
        let handled = match multicast::decode(datagram) {
            Ok(RegistryMessage { command, url }) => match command {
                RegistryCommand::Register => self.receive_register(&url, datagram.len(), now),
                RegistryCommand::Unregister => {
                    self.receive_unregister(&url);
                    Ok(())
                }
                RegistryCommand::Subscribe => {
                    self.receive_subscribe(&url, from.ip(), is_local);
                    Ok(())
                }
                RegistryCommand::Unsubscribe => Ok(()),
            }
            .map_err(|BudgetExceeded| "the sender registers more urls than the limit allows".to_owned()),
            Err(error) => Err(error.to_string()),
        };
        let reason = handled.err()?;
        let suppressed = self.log_throttle.admit(from.ip(), now.into_std())?;
        Some(DatagramWarning { reason, suppressed })
    }

    fn receive_register(&mut self, url: &ServiceUrl, bytes: usize, now: Instant) -> Result<(), BudgetExceeded> {
        let mut result = Ok(());
        for watch in &mut self.watches {
            result = result.and(watch.query.insert(url, bytes, now, &mut self.budget));
        }
        result
    }

    fn receive_unregister(&mut self, url: &ServiceUrl) {
        if self.registrations.contains(url) {
            // Another member considers us dead, or has registered the same text and leaves. We are still
            // alive, so the others should list this URL again.
            self.send_queue.push_repeat(RegistryCommand::Register, url.clone());
            return;
        }
        for watch in &mut self.watches {
            watch.query.remove(url, &mut self.budget);
        }
    }

    fn receive_subscribe(&mut self, subscriber: &ServiceUrl, from: IpAddr, is_local: bool) {
        // An invalid query has no results. Dubbo also subscribes to categories that do not exist.
        let Ok(query) = ServiceQuery::from_url(subscriber) else {
            return;
        };
        // Only one of several processes on a host receives a datagram that is sent to the host.
        let to = match subscriber.flag_or("unicast", true) && !is_local {
            true => Recipient::Host(from),
            false => Recipient::Group,
        };
        for url in self.registrations.registered().filter(|url| query.matches(url)) {
            self.send_queue.push_response(url.clone(), to);
        }
    }

    /// Does everything that is due at `now`.
    pub(super) fn tick(&mut self, now: Instant, chance: f64) {
        for (command, url) in self.registrations.take_due(now) {
            self.send_queue.push_repeat(command, url);
        }
        for MulticastWatch { query, .. } in &mut self.watches {
            if query.take_retry(now) {
                self.send_queue
                    .push_change(RegistryCommand::Subscribe, query.subscriber.clone(), None);
            }
        }
        if let (Some(round), Some(repeat)) = (self.next_round, self.settings.repeat_interval)
            && round <= now
        {
            self.start_round(repeat, now);
            self.next_round = Some(now + repeat.mul_f64(0.9 + chance / 5.0));
        }
    }

    /// Repeats all registrations, and the subscriptions with entries that were not received recently.
    /// Removes entries that have been silent for too long.
    fn start_round(&mut self, repeat: Duration, now: Instant) {
        for url in self.registrations.registered() {
            self.send_queue.push_repeat(RegistryCommand::Register, url.clone());
        }
        let registrations = &self.registrations;
        let queries = self.watches.iter_mut().map(|watch| &mut watch.query);
        for query in queries.filter(|query| query.is_ready()) {
            if self.settings.remove_dead {
                query.remove_where(&mut self.budget, |url, received| {
                    let is_unresponsive = received.missed_rounds >= MAX_UNRESPONSIVE_ROUNDS;
                    received.missed_rounds = received.missed_rounds.saturating_add(1);
                    is_unresponsive && url.flag_or("dynamic", true) && !registrations.contains(url)
                });
            }
            let lately = |at| now.duration_since(at) < repeat * 3 / 4;
            query.rounds_since_request += 1;
            if query.rounds_since_request >= MAX_ROUNDS_BETWEEN_REQUESTS
                || query
                    .entries()
                    .any(|(url, at)| !lately(at) && !registrations.contains(url))
            {
                query.rounds_since_request = 0;
                self.send_queue
                    .push_repeat(RegistryCommand::Subscribe, query.subscriber.clone());
            }
        }
    }

    /// Repeats everything after the sockets were opened again, because datagrams were lost meanwhile.
    pub(super) fn rejoin(&mut self) {
        for url in self.registrations.registered() {
            self.send_queue.push_repeat(RegistryCommand::Register, url.clone());
        }
        for watch in &self.watches {
            self.send_queue
                .push_repeat(RegistryCommand::Subscribe, watch.query.subscriber.clone());
        }
    }

    /// Fails all callers that wait, because the sockets are closed.
    pub(super) fn disconnect(&mut self) {
        self.send_queue.clear_changes();
        for mut watch in self.watches.extract_if(.., |watch| watch.ready.is_some()) {
            watch.query.remove_where(&mut self.budget, |_, _| true);
        }
    }

    /// Leaves the group. Every unregistration is sent twice, because there is no later round. The second
    /// copy is sent at the slow rate that every receiver can follow.
    pub(super) fn leave(&mut self) {
        for url in self.registrations.close() {
            self.send_queue
                .push_change(RegistryCommand::Unregister, url.clone(), None);
            self.send_queue.push_repeat(RegistryCommand::Unregister, url);
        }
        for watch in self.watches.drain(..) {
            self.send_queue
                .push_change(RegistryCommand::Unsubscribe, watch.query.subscriber, None);
        }
    }

    /// The next datagram that may be sent now.
    pub(super) fn next_datagram(&mut self, now: Instant) -> Option<OutgoingDatagram> {
        self.send_queue.next_datagram(&self.registrations, now)
    }

    /// Records that a datagram was sent, and answers its caller.
    pub(super) fn record_sent(&mut self, datagram: OutgoingDatagram, now: Instant) {
        let GroupMessage { command, url, .. } = datagram.message;
        if command == RegistryCommand::Subscribe {
            let queries = self.watches.iter_mut().map(|watch| &mut watch.query);
            let queries = queries.filter(|query| query.subscriber == url);
            queries.for_each(|query| query.record_sent(now));
        }
        if datagram.is_change {
            self.registrations.record_sent(command, url, now);
        }
        if let Some(reply) = datagram.reply {
            let _ = reply.send(Ok(()));
        }
    }

    /// Number of changes that are not sent yet.
    pub(super) fn unsent_changes(&self) -> usize {
        self.send_queue.unsent_changes()
    }

    /// Whether everything is sent.
    pub(super) fn is_idle(&self) -> bool {
        self.send_queue.next_send().is_none()
    }

    /// Sends new results to the subscribers: all lists the first time, then those that have changed.
    pub(super) fn notify_subscribers(&mut self, now: Instant) {
        for MulticastWatch { query, sender, ready } in &mut self.watches {
            let is_first = query.complete_initial(now);
            let snapshots = match is_first {
                true => query.snapshots(),
                false => query.take_changes(),
            };
            for snapshot in snapshots {
                sender.send(snapshot);
            }
            if is_first && let Some(ready) = ready.take() {
                let _ = ready.send(Ok(()));
            }
        }
    }

    /// When the next timer expires.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let queries = self.watches.iter().filter_map(|watch| watch.query.next_deadline());
        let others = [
            self.registrations.next_repeat(),
            self.send_queue.next_send(),
            self.next_round,
        ];
        queries.chain(others.into_iter().flatten()).min()
    }

    /// The addresses of providers that should be probed.
    pub(super) fn probe_targets(&self) -> HashSet<ProbeTarget> {
        if !self.settings.remove_dead {
            return HashSet::new();
        }
        let entries = self.watches.iter().flat_map(|watch| watch.query.entries());
        let others = entries.filter(|(url, _)| !self.registrations.contains(url));
        others
            .filter_map(|(url, _)| ProbeTarget::from_url(url))
            .take(MAX_PROBE_TARGETS)
            .collect()
    }

    /// Removes a provider whose port was found closed by a probe that started at `since`. If it was
    /// received after that, another process uses the address now. A member that subscribes to all
    /// interfaces also sends the unregistration, as Dubbo's admin console does; other members only
    /// remove the provider from their own lists.
    pub(super) fn remove_target(&mut self, target: &ProbeTarget, since: Instant) {
        let registrations = &self.registrations;
        let mut removed = HashSet::new();
        for MulticastWatch { query, .. } in &mut self.watches {
            let gone = query.remove_where(&mut self.budget, |url, received| {
                received.received_at < since
                    && ProbeTarget::from_url(url).as_ref() == Some(target)
                    && !registrations.contains(url)
            });
            if query.query.any_interface() {
                removed.extend(gone);
            }
        }
        for url in removed {
            self.send_queue.push_change(RegistryCommand::Unregister, url, None);
        }
    }
}
