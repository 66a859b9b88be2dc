//! A bounded FIFO queue of messages without duplicates.

use std::collections::{HashMap, HashSet, VecDeque};
use std::net::IpAddr;

use super::send_queue::{GroupMessage, Recipient};

/// Maximum number of messages. Further messages are dropped: a response will be requested again, and a
/// repetition follows in the next round.
const MAX_MESSAGES: usize = 16_384;

/// Maximum number of hosts with responses of their own. Responses to further hosts are sent to the
/// group.
const MAX_HOSTS: usize = 64;

#[derive(Debug, Default)]
pub(super) struct DedupQueue {
    order: VecDeque<GroupMessage>,
    /// The messages in `order` that are not removed.
    waiting: HashSet<GroupMessage>,
    /// Number of messages for each host.
    hosts: HashMap<IpAddr, usize>,
}

impl DedupQueue {
    /// Adds a message at the end, unless it is queued already.
    pub(super) fn push(&mut self, mut message: GroupMessage) {
        if !self.has_room_for(message.to) {
            message.to = Recipient::Group;
        }
        if self.order.len() < MAX_MESSAGES && self.waiting.insert(message.clone()) {
            if let Recipient::Host(host) = message.to {
                *self.hosts.entry(host).or_default() += 1;
            }
            self.order.push_back(message);
        }
    }

    /// Takes the first message.
    pub(super) fn pop(&mut self) -> Option<GroupMessage> {
        loop {
            let message = self.order.pop_front()?;
            if self.remove(&message) {
                return Some(message);
            }
        }
    }

    /// Removes a message. Returns whether it was queued.
    pub(super) fn remove(&mut self, message: &GroupMessage) -> bool {
        let was_queued = self.waiting.remove(message);
        if was_queued
            && let Recipient::Host(host) = message.to
            && let Some(count) = self.hosts.get_mut(&host)
        {
            *count -= 1;
            if *count == 0 {
                self.hosts.remove(&host);
            }
        }
        was_queued
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    fn has_room_for(&self, to: Recipient) -> bool {
        match to {
            Recipient::Group => true,
            Recipient::Host(host) => self.hosts.contains_key(&host) || self.hosts.len() < MAX_HOSTS,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use orana_core::ServiceUrl;
    use orana_wire::multicast::RegistryCommand;

    use super::*;

    fn message(port: u32, to: Recipient) -> GroupMessage {
        GroupMessage {
            command: RegistryCommand::Register,
            url: ServiceUrl::parse(&format!("dubbo://h:{port}/a")).unwrap(),
            to,
        }
    }

    #[test]
    fn the_numbers_of_messages_and_hosts_are_bounded() {
        let mut queue = DedupQueue::default();
        for host in 0..1000 {
            queue.push(message(1, Recipient::Host(Ipv4Addr::from(host).into())));
        }
        assert_eq!((queue.waiting.len(), queue.hosts.len()), (MAX_HOSTS + 1, MAX_HOSTS));
        for port in 1..=20_000 {
            queue.push(message(port, Recipient::Group));
        }
        assert_eq!(queue.order.len(), MAX_MESSAGES);
        while queue.pop().is_some() {}
        assert!(queue.is_empty() && queue.hosts.is_empty());
    }

    #[test]
    fn removed_messages_are_skipped() {
        let mut queue = DedupQueue::default();
        (1..=3).for_each(|port| queue.push(message(port, Recipient::Group)));
        assert!(queue.remove(&message(1, Recipient::Group)));
        assert!(!queue.remove(&message(1, Recipient::Group)));
        let rest: Vec<_> = std::iter::from_fn(|| queue.pop())
            .map(|message| message.url.port())
            .collect();
        assert_eq!(rest, [Some(2), Some(3)]);
    }
}
