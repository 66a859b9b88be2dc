//! Tests the state machine datagram by datagram.

use std::time::Duration;

use orana_core::Category;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::*;
use crate::backend::SnapshotReceiver;
use crate::snapshot::ServiceSnapshot;

const A: &str = "dubbo://10.0.0.1:20880/com.a.A?interface=com.a.A";

struct TestMember {
    member: GroupMember,
    /// The subscriptions in their order.
    receivers: Vec<SnapshotReceiver>,
    now: Instant,
}

impl TestMember {
    fn new(parameters: &str) -> TestMember {
        let url = url(&format!(
            "multicast://224.5.6.7:1234?answers=200&repeat=10000&{parameters}"
        ));
        let now = Instant::now();
        TestMember {
            member: GroupMember::new(Arc::new(MulticastSettings::from_url(&url).unwrap()), now, 0.5),
            receivers: Vec::new(),
            now,
        }
    }

    fn advance(&mut self, time: Duration) {
        self.now += time;
        self.member.tick(self.now, 0.5);
    }

    /// Receives a datagram of another host.
    fn receive(&mut self, text: &str) -> Option<DatagramWarning> {
        let from = "10.0.0.9:1234".parse().unwrap();
        self.member.receive(text.as_bytes(), from, false, self.now)
    }

    fn register(&mut self, url: &ServiceUrl) -> oneshot::Receiver<Result<(), RegistryError>> {
        let (reply, result) = oneshot::channel();
        self.member.register(url, reply, self.now);
        result
    }

    /// Returns the index of the subscription.
    fn subscribe(&mut self, subscriber: &str) -> usize {
        let query = ServiceQuery::from_url(&url(subscriber)).unwrap();
        let (sender, receiver) = SnapshotReceiver::channel();
        let host = "10.0.0.2".parse().unwrap();
        self.member
            .subscribe(query, sender, oneshot::channel().0, host, self.now);
        assert!(self.commands().contains(&"subscribe 0".to_owned()));
        self.receivers.push(receiver);
        self.receivers.len() - 1
    }

    /// Everything that is sent by now, as `command port`, with its recipient.
    fn sent(&mut self) -> Vec<(String, Recipient)> {
        let mut sent = Vec::new();
        while let Some(datagram) = self.member.next_datagram(self.now) {
            let port = datagram.message.url.port().unwrap_or_default();
            sent.push((format!("{} {port}", datagram.message.command), datagram.message.to));
            self.member.record_sent(datagram, self.now);
        }
        sent
    }

    fn commands(&mut self) -> Vec<String> {
        self.sent().into_iter().map(|(what, _)| what).collect()
    }

    /// The new snapshots of each subscription.
    fn snapshots(&mut self) -> Vec<(usize, Vec<ServiceSnapshot>)> {
        self.member.notify_subscribers(self.now);
        let each = self.receivers.iter_mut().enumerate();
        each.map(|(id, receiver)| (id, std::iter::from_fn(|| receiver.try_recv()).collect::<Vec<_>>()))
            .filter(|(_, snapshots)| !snapshots.is_empty())
            .collect()
    }

    /// The provider ports in the new snapshots, by subscription.
    fn updates(&mut self) -> Vec<(usize, Vec<u16>)> {
        let ports = |snapshots: Vec<ServiceSnapshot>| {
            let lists = snapshots
                .iter()
                .filter_map(|snapshot| snapshot.get(Category::Providers));
            lists
                .flat_map(|list| list.iter().filter_map(ServiceUrl::port))
                .collect()
        };
        self.snapshots()
            .into_iter()
            .map(|(id, snapshots)| (id, ports(snapshots)))
            .collect()
    }
}

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).unwrap()
}

const RESPONSE_TIMEOUT: Duration = Duration::from_millis(200);
const ROUND: Duration = Duration::from_secs(10);

#[test]
fn registrants_respond_to_subscriptions() {
    let mut test = TestMember::new("");
    drop(test.register(&url(A)));
    assert_eq!(test.sent(), [("register 20880".to_owned(), Recipient::Group)]);
    test.receive("subscribe consumer://10.0.0.9/com.a.A?category=providers&interface=com.a.A\n");
    let host = Recipient::Host("10.0.0.9".parse().unwrap());
    assert_eq!(test.sent(), [("register 20880".to_owned(), host)]);
    test.receive("subscribe consumer://10.0.0.9/com.a.A?category=providers&interface=com.a.A&unicast=false\n");
    assert_eq!(test.sent(), [("register 20880".to_owned(), Recipient::Group)]);
    test.receive("subscribe admin://10.0.0.9/*?category=*&group=*&interface=*&unicast=false&version=*\n");
    assert_eq!(test.sent().len(), 1);
    for nothing in [
        "com.a.B",
        "com.a.A?version=2",
        "com.a.A?category=routers",
        "com.a.A?category=mine",
    ] {
        test.receive(&format!("subscribe consumer://10.0.0.9/{nothing}\n"));
        assert!(test.sent().is_empty(), "{nothing}");
    }
}

#[test]
fn a_subscriber_on_this_host_gets_the_response_through_the_group() {
    let mut test = TestMember::new("");
    drop(test.register(&url(A)));
    test.sent();
    let subscribe = b"subscribe consumer://10.0.0.1/com.a.A?unicast=true\n";
    let from = "10.0.0.1:1234".parse().unwrap();
    test.member.receive(subscribe, from, true, test.now);
    assert_eq!(test.sent(), [("register 20880".to_owned(), Recipient::Group)]);
}

#[test]
fn responses_are_collected_and_changes_reported() {
    let mut test = TestMember::new("");
    let id = test.subscribe("consumer://10.0.0.2/com.a.A?category=providers");
    test.receive(&format!("register {A}\n"));
    test.receive("register dubbo://10.0.0.1:1/com.a.Other\n");
    assert!(test.updates().is_empty(), "still waiting for responses");
    test.advance(RESPONSE_TIMEOUT);
    assert_eq!(test.updates(), [(id, vec![20880])]);
    test.receive(&format!("register {A}\n"));
    assert!(test.updates().is_empty(), "nothing has changed");
    test.receive(&format!("unregister {A}\n"));
    assert_eq!(test.updates(), [(id, vec![])]);
}

#[test]
fn a_subscription_without_response_is_sent_twice() {
    let mut test = TestMember::new("");
    let id = test.subscribe("consumer://10.0.0.2/com.a.A");
    test.advance(RESPONSE_TIMEOUT / 2);
    test.advance(RESPONSE_TIMEOUT / 2);
    assert_eq!(test.commands(), ["subscribe 0"], "in addition to the first one");
    assert_eq!(test.updates(), [(id, vec![])]);
}

#[test]
fn our_registrations_are_in_our_lists_and_others_cannot_remove_them() {
    let mut test = TestMember::new("");
    drop(test.register(&url(A)));
    let id = test.subscribe("consumer://10.0.0.2/com.a.A");
    test.sent();
    test.advance(RESPONSE_TIMEOUT);
    assert_eq!(test.updates(), [(id, vec![20880])]);
    test.receive(&format!("unregister {A}\n"));
    assert!(test.updates().is_empty());
    assert_eq!(
        test.commands()[0],
        "register 20880",
        "the registration is announced again"
    );
    test.advance(ROUND * 10);
    assert!(test.member.probe_targets().is_empty() && test.updates().is_empty());
    test.member.unregister(&url(A), oneshot::channel().0);
    assert_eq!(test.updates(), [(id, vec![])]);
}

#[test]
fn lost_datagrams_are_made_up_for_by_repetition() {
    let mut test = TestMember::new("");
    drop(test.register(&url(A)));
    let mut sent = 0;
    for _ in 0..60 {
        test.advance(Duration::from_millis(100));
        sent += test.sent().len();
    }
    assert_eq!(sent, 4, "a registration is sent and repeated");
    test.advance(ROUND * 2);
    assert_eq!(test.commands(), ["register 20880"], "and again in each round");
    test.member.unregister(&url(A), oneshot::channel().0);
    let mut commands = test.commands();
    for _ in 0..60 {
        test.advance(Duration::from_millis(100));
        commands.extend(test.commands());
    }
    assert_eq!(commands, ["unregister 20880"; 4]);
}

#[test]
fn unresponsive_registrants_are_removed_and_persistent_urls_stay() {
    let mut test = TestMember::new("");
    let id = test.subscribe("admin://10.0.0.2/com.a.A?category=*");
    test.receive("register consumer://10.0.0.3/com.a.A?category=consumers\n");
    test.receive("register override://10.0.0.3/com.a.A?category=configurators&dynamic=false\n");
    test.advance(RESPONSE_TIMEOUT * 2);
    assert_eq!(test.updates().len(), 1);
    let mut subscribed = 0;
    for _ in 0..3 {
        // The time does not matter: the process may have been suspended.
        test.advance(ROUND * 100);
        subscribed += test
            .commands()
            .iter()
            .filter(|sent| sent.starts_with("subscribe"))
            .count();
        assert!(test.updates().is_empty(), "it may still respond");
    }
    assert_eq!(subscribed, 3);
    test.advance(ROUND);
    let updates = test.snapshots();
    let [(changed, snapshots)] = updates.as_slice() else {
        panic!("{updates:?}")
    };
    assert_eq!(*changed, id);
    assert!(snapshots[0].get(Category::Consumers).unwrap().is_empty());
    assert_eq!(snapshots[0].get(Category::Configurators).unwrap().len(), 1);
}

#[test]
fn a_subscription_is_not_repeated_while_its_entries_are_received() {
    let mut test = TestMember::new("");
    test.subscribe("consumer://10.0.0.2/com.a.A");
    test.advance(RESPONSE_TIMEOUT);
    test.updates();
    test.sent();
    let mut subscribed = 0;
    for _ in 0..8 {
        test.advance(ROUND / 2);
        test.receive(&format!("register {A}\n"));
        test.advance(ROUND / 2);
        subscribed += test.commands().len();
    }
    assert!((1..=3).contains(&subscribed), "subscribed {subscribed} times");
    assert_eq!(test.updates().len(), 1);
}

#[test]
fn a_provider_with_a_closed_port_is_removed_and_the_console_unregisters_it() {
    let mut test = TestMember::new("");
    let one = test.subscribe("consumer://10.0.0.2/com.a.A");
    test.receive(&format!("register {A}\n"));
    test.advance(RESPONSE_TIMEOUT);
    test.updates();
    test.sent();
    let target = test.member.probe_targets().into_iter().next().unwrap();
    test.member.remove_target(&target, test.now - Duration::from_secs(1));
    assert!(test.updates().is_empty(), "it was received after the probe had started");
    test.member.remove_target(&target, test.now);
    assert_eq!(test.updates(), [(one, vec![])]);
    assert!(test.sent().is_empty(), "other members may still reach it");

    let all = test.subscribe("admin://10.0.0.2/*");
    test.receive(&format!("register {A}\n"));
    test.advance(RESPONSE_TIMEOUT);
    test.updates();
    test.sent();
    test.member.remove_target(&target, test.now);
    let updated: Vec<_> = test.updates().into_iter().map(|(id, ..)| id).collect();
    assert_eq!(updated, [one, all]);
    assert_eq!(test.commands(), ["unregister 20880"]);
}

#[test]
fn nothing_is_removed_if_cleaning_is_disabled() {
    let mut test = TestMember::new("clean=false");
    test.subscribe("consumer://10.0.0.2/com.a.A");
    test.receive(&format!("register {A}\n"));
    test.advance(RESPONSE_TIMEOUT);
    test.updates();
    (0..10).for_each(|_| test.advance(ROUND));
    assert!(test.updates().is_empty() && test.member.probe_targets().is_empty());
}

#[test]
fn invalid_datagrams_are_logged_once_and_change_nothing() {
    let mut test = TestMember::new("");
    test.subscribe("consumer://10.0.0.2/com.a.A");
    test.advance(RESPONSE_TIMEOUT);
    test.updates();
    let warning = test.receive("M-SEARCH * HTTP/1.1").unwrap();
    assert_eq!(warning.suppressed, 0);
    for text in [
        "",
        "register",
        "register empty://h/com.a.A",
        "register dubbo://h:99999/com.a.A",
        "\0\0",
    ] {
        assert_eq!(test.receive(text), None, "{text:?}");
    }
    assert!(test.updates().is_empty());
    test.advance(Duration::from_secs(61));
    assert_eq!(test.receive("noise").unwrap().suppressed, 5);
}

#[test]
fn a_url_that_is_too_long_for_a_datagram_is_rejected_with_its_length() {
    let mut test = TestMember::new("");
    let long = url(&format!("dubbo://10.0.0.1:1/com.a.A?k={}", "v".repeat(2100)));
    let error = test.register(&long).try_recv().unwrap().unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::Invalid);
    assert!(error.to_string().contains("the datagram would have 21"), "{error}");
    assert!(test.sent().is_empty());
}

#[test]
fn a_leaving_member_unregisters_twice() {
    let mut test = TestMember::new("");
    drop(test.register(&url(A)));
    test.subscribe("consumer://10.0.0.2/com.a.A");
    test.sent();
    test.member.leave();
    assert_eq!(
        test.commands(),
        ["unregister 20880", "unsubscribe 0", "unregister 20880"]
    );
    assert!(test.member.is_idle());
}

#[test]
fn everything_is_repeated_after_the_sockets_were_reopened() {
    let mut test = TestMember::new("");
    drop(test.register(&url(A)));
    test.subscribe("consumer://10.0.0.2/com.a.A");
    test.sent();
    test.member.rejoin();
    assert_eq!(test.commands(), ["register 20880", "subscribe 0"]);
}

#[test]
fn callers_that_wait_fail_when_the_sockets_are_closed() {
    let mut test = TestMember::new("");
    let mut registered = test.register(&url(A));
    assert!(registered.try_recv().is_err_and(|error| error == TryRecvError::Empty));
    test.subscribe("consumer://10.0.0.2/com.a.A");
    assert_eq!(registered.try_recv().unwrap(), Ok(()), "the change was sent");
    let mut registered = test.register(&url("dubbo://10.0.0.1:1/com.a.A"));
    test.member.disconnect();
    assert_eq!(registered.try_recv().unwrap_err(), TryRecvError::Closed);
    assert!(test.receivers[0].try_recv().is_none() && test.sent().is_empty());
}
