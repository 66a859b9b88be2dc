//! The outgoing messages of a member, by priority: changes and subscriptions of the program, then
//! responses, then repetitions. Changes have their own rate limit. Responses and repetitions that are
//! outdated when their turn comes are dropped.

use std::collections::VecDeque;
use std::net::IpAddr;

use orana_core::ServiceUrl;
use orana_wire::multicast::{RegistryCommand, encode};
use tokio::time::Instant;

use super::dedup_queue::DedupQueue;
use super::rate_limit::SendRateLimit;
use super::registrations::MulticastRegistrations;
use crate::backend::reconnect_loop::ResponseSender;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Recipient {
    /// All members of the group.
    Group,
    /// The member that receives the group's port on this host. If several processes share the port, only
    /// one of them gets the datagram.
    Host(IpAddr),
}

/// A queued message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct GroupMessage {
    pub(super) command: RegistryCommand,
    /// The URL that the command is about.
    pub(super) url: ServiceUrl,
    pub(super) to: Recipient,
}

/// A message that may be sent now.
#[derive(Debug)]
pub(super) struct OutgoingDatagram {
    pub(super) message: GroupMessage,
    /// The encoded datagram.
    pub(super) bytes: Box<[u8]>,
    /// Whether it is a change or subscription of the program, not a response or repetition.
    pub(super) is_change: bool,
    /// The caller that waits until the message is sent.
    pub(super) reply: Option<ResponseSender<()>>,
}

/// All queued messages.
#[derive(Debug)]
pub(super) struct SendQueue {
    changes: VecDeque<(GroupMessage, Option<ResponseSender<()>>)>,
    /// Subscribers wait for them for a short time only.
    responses: DedupQueue,
    repeats: DedupQueue,
    change_rate: SendRateLimit,
    repeat_rate: SendRateLimit,
}

impl SendQueue {
    pub(super) fn new(now: Instant) -> SendQueue {
        SendQueue {
            changes: VecDeque::new(),
            responses: DedupQueue::default(),
            repeats: DedupQueue::default(),
            change_rate: SendRateLimit::for_changes(now),
            repeat_rate: SendRateLimit::for_repeats(now),
        }
    }

    /// Adds a change or subscription of the program.
    pub(super) fn push_change(&mut self, command: RegistryCommand, url: ServiceUrl, reply: Option<ResponseSender<()>>) {
        let to = Recipient::Group;
        self.changes.push_back((GroupMessage { command, url, to }, reply));
    }

    /// Drops all changes, which fails their callers.
    pub(super) fn clear_changes(&mut self) {
        self.changes.clear();
    }

    /// Adds a registration as response to a subscription.
    pub(super) fn push_response(&mut self, url: ServiceUrl, to: Recipient) {
        let command = RegistryCommand::Register;
        let message = GroupMessage { command, url, to };
        // A response to the group makes the next repetition unnecessary.
        self.repeats.remove(&message);
        self.responses.push(message);
    }

    /// Adds a message with the lowest priority.
    pub(super) fn push_repeat(&mut self, command: RegistryCommand, url: ServiceUrl) {
        let to = Recipient::Group;
        self.repeats.push(GroupMessage { command, url, to });
    }

    /// Number of changes that are not sent yet.
    pub(super) fn unsent_changes(&self) -> usize {
        self.changes.len()
    }

    /// When the next message may be sent, if there is one.
    pub(super) fn next_send(&self) -> Option<Instant> {
        let next_change = (!self.changes.is_empty()).then(|| self.change_rate.next_send());
        let has_repeats = !self.responses.is_empty() || !self.repeats.is_empty();
        let next_repeat = has_repeats.then(|| self.repeat_rate.next_send());
        next_change.into_iter().chain(next_repeat).min()
    }

    /// Returns the next message that may be sent now.
    pub(super) fn next_datagram(
        &mut self,
        registrations: &MulticastRegistrations,
        now: Instant,
    ) -> Option<OutgoingDatagram> {
        loop {
            let (message, reply, is_change) = if self.change_rate.next_send() <= now
                && let Some((message, reply)) = self.changes.pop_front()
            {
                (message, reply, true)
            } else if self.repeat_rate.next_send() <= now {
                (self.responses.pop().or_else(|| self.repeats.pop())?, None, false)
            } else {
                return None;
            };
            if !is_change && !registrations.is_current(message.command, &message.url) {
                continue;
            }
            // URLs that cannot be encoded were rejected before.
            let Ok(datagram) = encode(message.command, &message.url) else {
                continue;
            };
            let rate = match is_change {
                true => &mut self.change_rate,
                false => &mut self.repeat_rate,
            };
            rate.record_sent(now);
            return Some(OutgoingDatagram {
                message,
                bytes: datagram,
                is_change,
                reply,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn url(port: u32) -> ServiceUrl {
        ServiceUrl::parse(&format!("dubbo://h:{port}/a")).unwrap()
    }

    fn ports(queue: &mut SendQueue, registrations: &MulticastRegistrations, now: Instant) -> Vec<Option<u16>> {
        std::iter::from_fn(|| queue.next_datagram(registrations, now))
            .map(|datagram| datagram.message.url.port())
            .collect()
    }

    #[test]
    fn changes_precede_responses_and_repetitions_and_duplicates_are_dropped() {
        let (now, mut registrations) = (Instant::now(), MulticastRegistrations::default());
        let mut queue = SendQueue::new(now);
        for port in [1, 3] {
            registrations.insert(url(port));
            queue.push_repeat(RegistryCommand::Register, url(port));
        }
        queue.push_response(url(3), Recipient::Group);
        queue.push_response(url(3), Recipient::Group);
        queue.push_change(RegistryCommand::Register, url(2), None);
        assert_eq!(ports(&mut queue, &registrations, now), [Some(2), Some(3), Some(1)]);
        queue.push_response(url(1), Recipient::Group);
        assert_eq!(ports(&mut queue, &registrations, now), [Some(1)]);
    }

    #[test]
    fn an_outdated_response_is_dropped() {
        let (now, mut registrations) = (Instant::now(), MulticastRegistrations::default());
        let mut queue = SendQueue::new(now);
        registrations.insert(url(1));
        queue.push_response(url(1), Recipient::Group);
        queue.push_repeat(RegistryCommand::Unregister, url(1));
        registrations.remove(&url(1));
        queue.push_change(RegistryCommand::Unregister, url(1), None);
        let commands: Vec<_> = std::iter::from_fn(|| queue.next_datagram(&registrations, now))
            .map(|datagram| datagram.message.command)
            .collect();
        assert_eq!(commands, [RegistryCommand::Unregister; 2]);
    }

    #[test]
    fn repetitions_are_rate_limited_and_delay_neither_changes_nor_responses() {
        let (now, mut registrations) = (Instant::now(), MulticastRegistrations::default());
        let mut queue = SendQueue::new(now);
        for port in 1..=1_000 {
            registrations.insert(url(port));
            queue.push_repeat(RegistryCommand::Register, url(port));
        }
        let at_once = ports(&mut queue, &registrations, now).len();
        assert!(at_once < 100, "{at_once}");
        let soon = queue.next_send().unwrap();
        assert!(soon > now && soon < now + Duration::from_millis(10));
        queue.push_change(RegistryCommand::Register, url(7_000), None);
        assert_eq!(ports(&mut queue, &registrations, now), [Some(7_000)]);
        queue.push_response(url(1_000), Recipient::Group);
        assert_eq!(ports(&mut queue, &registrations, soon), [Some(1_000)]);
    }
}
