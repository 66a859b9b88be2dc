//! Checks that a client ends up with the server's list, whatever the delays and the server's clock.

use std::collections::VecDeque;

use proptest::prelude::*;

use super::ListDelivery::{Push, Response};
use super::*;

#[test]
fn only_a_doubtful_list_with_other_instances_causes_a_reread() {
    for case @ (delivery, timestamp, differs, is_accepted, rereads) in [
        (Push, 11, true, true, false),
        (Push, 10, true, true, false),
        (Push, 9, false, false, false),
        (Push, 9, true, false, true),
        (Response, 11, false, true, false),
        (Response, 11, true, true, true),
        (Response, 9, true, false, true),
    ] {
        let mut order = ListOrder::default();
        assert!(order.accept(Push, 10, true));
        assert_eq!(order.accept(delivery, timestamp, differs), is_accepted, "{case:?}");
        assert_eq!(order.take_reread(), rereads, "{case:?}");
        assert_eq!(order.accept(Push, 1, true), rereads, "{case:?}");
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct StampedList {
    /// Stands for a set of instances.
    content: u8,
    timestamp: i64,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Change(StampedList),
    DeliverPush,
    /// Delivers the request or the response that is in flight.
    AdvanceRead,
    FailRead,
}

#[derive(Default)]
enum Read {
    #[default]
    Requested,
    Answered(StampedList),
    Finished,
}

/// A server that pushes every change in order, and a client that has just asked it for the list.
#[derive(Default)]
struct Subscription {
    server: StampedList,
    pushes: VecDeque<StampedList>,
    read: Read,
    order: ListOrder,
    client: Option<u8>,
}

impl Subscription {
    fn step(&mut self, event: Event) {
        match event {
            Event::Change(list) => {
                self.server = list;
                self.pushes.push_back(list);
            }
            Event::DeliverPush => {
                if let Some(list) = self.pushes.pop_front() {
                    self.receive(Push, list);
                }
            }
            Event::AdvanceRead => match std::mem::replace(&mut self.read, Read::Finished) {
                Read::Requested => self.read = Read::Answered(self.server),
                Read::Answered(list) => self.receive(Response, list),
                Read::Finished => {}
            },
            Event::FailRead => {
                if !matches!(std::mem::replace(&mut self.read, Read::Finished), Read::Finished) {
                    self.order.read_failed();
                }
            }
        }
        if matches!(self.read, Read::Finished) && self.order.take_reread() {
            self.read = Read::Requested;
        }
    }

    fn receive(&mut self, delivery: ListDelivery, list: StampedList) {
        let differs = self.client != Some(list.content);
        if self.order.accept(delivery, list.timestamp, differs) {
            self.client = Some(list.content);
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (0..3u8, -3..3i64).prop_map(|(content, timestamp)| Event::Change(StampedList { content, timestamp })),
        Just(Event::DeliverPush),
        Just(Event::AdvanceRead),
        Just(Event::FailRead),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(5000))]

    #[test]
    fn the_client_converges_within_two_reads_of_the_last_push(events in prop::collection::vec(event(), 0..30)) {
        let mut subscription = Subscription::default();
        for event in events {
            subscription.step(event);
        }
        while !subscription.pushes.is_empty() {
            subscription.step(Event::DeliverPush);
        }
        for _ in 0..4 {
            subscription.step(Event::AdvanceRead);
        }
        prop_assert!(matches!(subscription.read, Read::Finished));
        prop_assert_eq!(subscription.client, Some(subscription.server.content));
    }
}
