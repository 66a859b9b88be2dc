//! The watch list without a server.

use orana_core::Category;
use tokio::sync::oneshot;

use super::*;
use crate::backend::SnapshotReceiver;
use crate::error::RegistryErrorKind;

struct Harness {
    list: ZooKeeperWatchList,
}

/// The receiving side of a watch.
struct Reading {
    watching: SnapshotReceiver,
    ready: oneshot::Receiver<Result<(), RegistryError>>,
}

impl Harness {
    fn new() -> Harness {
        let settings = ZooKeeperSettings::from_url(&ServiceUrl::parse("zookeeper://z").unwrap()).unwrap();
        Harness {
            list: ZooKeeperWatchList::new(Arc::new(settings), Arc::default()),
        }
    }

    fn enter(&mut self, query: &str) -> (Reading, ZooKeeperWatchDelta) {
        let query = ServiceQuery::from_url(&ServiceUrl::parse(query).unwrap()).unwrap();
        let (feed, watching) = SnapshotReceiver::channel();
        let (sender, ready) = oneshot::channel();
        let delta = self.list.add_subscriber(query, feed, sender);
        self.list.notify();
        (Reading { watching, ready }, delta)
    }

    /// Applies the list of a path and notifies subscribers.
    fn read(&mut self, location: &WatchedPath, names: Option<&[&str]>) -> ZooKeeperWatchDelta {
        let names: Option<Vec<_>> = names.map(|names| names.iter().map(|name| (*name).to_owned()).collect());
        let delta = self.list.apply_list(location, names.as_deref());
        self.list.notify();
        delta
    }
}

impl Reading {
    fn is_ready(&mut self) -> bool {
        matches!(self.ready.try_recv(), Ok(Ok(())))
    }

    fn ports(&mut self, category: Category) -> Option<Vec<u16>> {
        let snapshot = self.watching.try_recv()?;
        Some(snapshot.get(category)?.iter().filter_map(ServiceUrl::port).collect())
    }
}

fn of(interface: &str, category: Category) -> WatchedPath {
    WatchedPath::Category(interface.into(), category)
}

fn name(port: u16) -> String {
    format!("dubbo%3A%2F%2Fh%3A{port}%2Fi")
}

use Category::{Providers, Routers};

#[test]
fn the_first_notification_contains_all_categories() {
    let mut harness = Harness::new();
    let (mut reading, delta) = harness.enter("consumer://h/i?category=providers,routers");
    assert_eq!(delta.start, [of("i", Providers), of("i", Routers)]);
    let _ = harness.read(&of("i", Providers), Some(&[&name(1)]));
    assert!(!reading.is_ready());
    assert_eq!(reading.watching.try_recv(), None);
    let _ = harness.read(&of("i", Routers), None);
    assert!(reading.is_ready());
    let snapshot = reading.watching.try_recv().unwrap();
    assert_eq!(snapshot.get(Providers).unwrap().len(), 1);
    assert_eq!(snapshot.get(Routers).unwrap().len(), 0);
}

#[test]
fn a_second_subscriber_shares_the_watch_and_is_notified_immediately() {
    let mut harness = Harness::new();
    let (first, _) = harness.enter("consumer://h/i");
    let _ = harness.read(&of("i", Providers), Some(&[&name(1)]));
    let (mut second, delta) = harness.enter("consumer://h/i?group=*");
    assert_eq!(delta, ZooKeeperWatchDelta::default());
    assert!(second.is_ready());
    assert_eq!(second.ports(Providers), Some(vec![1]));
    drop(first);
    assert_eq!(
        harness.list.remove_closed(),
        ZooKeeperWatchDelta::default(),
        "the other subscriber remains"
    );
    drop(second);
    assert_eq!(harness.list.remove_closed().stop, [of("i", Providers)]);
    assert_eq!(harness.list.category_paths().len(), 0);
}

#[test]
fn a_change_is_reported_if_the_list_has_changed_and_a_complete_list_always() {
    let mut harness = Harness::new();
    let (mut reading, _) = harness.enter("consumer://h/i");
    let _ = harness.read(&of("i", Providers), Some(&[]));
    assert_eq!(reading.ports(Providers), Some(vec![]));
    for ports in [Some(vec![1]), None] {
        harness
            .list
            .apply_change(&of("i", Providers), ChildChange::Added(&name(1)));
        harness.list.notify();
        assert_eq!(reading.ports(Providers), ports);
    }
    harness
        .list
        .apply_change(&of("i", Providers), ChildChange::ParentRemoved);
    harness.list.notify();
    assert_eq!(reading.ports(Providers), Some(vec![]));
    // A complete list is reported even if unchanged, because it is fresh.
    let _ = harness.read(&of("i", Providers), Some(&[]));
    assert_eq!(reading.ports(Providers), Some(vec![]));
}

#[test]
fn a_subscriber_of_all_interfaces_receives_existing_and_new_ones() {
    let mut harness = Harness::new();
    let (mut reading, delta) = harness.enter("admin://h/*?category=providers&group=*");
    assert_eq!(delta.start, [WatchedPath::Root]);
    let delta = harness.read(&WatchedPath::Root, Some(&["i", "config", "bad%zz", ".."]));
    assert_eq!(delta.start, [of("i", Providers), of("config", Providers)]);
    assert!(!reading.is_ready());
    let _ = harness.read(&of("config", Providers), None);
    let _ = harness.read(&of("i", Providers), Some(&[&name(1)]));
    assert!(reading.is_ready());
    assert_eq!(reading.ports(Providers), Some(vec![1]));
    assert_eq!(
        reading.watching.try_recv(),
        None,
        "a node without category nodes is no interface"
    );

    let delta = harness.read(&WatchedPath::Root, Some(&["config", "j"]));
    assert_eq!(
        (delta.start, delta.stop),
        (vec![of("j", Providers)], vec![of("i", Providers)])
    );
    assert_eq!(reading.ports(Providers), Some(vec![]));
    let _ = harness.read(&of("j", Providers), None);
    assert_eq!(reading.watching.try_recv(), None);
    harness.list.path_created(&of("j", Providers));
    harness
        .list
        .apply_change(&of("j", Providers), ChildChange::Added(&name(2)));
    harness.list.notify();
    assert_eq!(reading.ports(Providers), Some(vec![2]));
}

#[test]
fn a_subscriber_of_all_interfaces_is_notified_of_removed_ones() {
    let mut harness = Harness::new();
    let (mut reading, _) = harness.enter("consumer://h/*");
    let _ = harness.read(&WatchedPath::Root, Some(&["i"]));
    let _ = harness.read(&of("i", Providers), Some(&[&name(1)]));
    assert_eq!(reading.ports(Providers), Some(vec![1]));
    // All nodes were removed during a disconnect, and the response for the root arrives first.
    let _ = harness.read(&WatchedPath::Root, Some(&[]));
    assert_eq!(reading.ports(Providers), Some(vec![]));
    let _ = harness.read(&WatchedPath::Root, Some(&[]));
    assert_eq!(reading.ports(Providers), None, "reported only once");
}

#[test]
fn an_unreadable_path_fails_its_direct_subscribers_but_not_those_of_all_interfaces() {
    let mut harness = Harness::new();
    let (mut one, _) = harness.enter("consumer://h/i");
    let (mut every, _) = harness.enter("admin://h/*?category=providers,routers");
    let _ = harness.read(&WatchedPath::Root, Some(&["i"]));
    let error = RegistryError::new(RegistryErrorKind::Rejected, "z", "no");
    let delta = harness.list.path_rejected(&of("i", Providers), &error);
    assert_eq!(delta.stop, [of("i", Providers)]);
    assert!(matches!(one.ready.try_recv(), Ok(Err(error)) if error.kind() == RegistryErrorKind::Rejected));
    let _ = harness.read(&of("i", Routers), Some(&[]));
    assert!(every.is_ready());
    let snapshot = every.watching.try_recv().unwrap();
    assert_eq!(
        (snapshot.get(Providers), snapshot.get(Routers).unwrap().len()),
        (None, 0)
    );
}

#[test]
fn a_disconnect_fails_only_subscribers_that_wait_for_their_first_lists() {
    let mut harness = Harness::new();
    let (mut settled, _) = harness.enter("consumer://h/i");
    let _ = harness.read(&of("i", Providers), Some(&[]));
    assert!(settled.is_ready());
    let (mut waiting, _) = harness.enter("consumer://h/j");
    let error = RegistryError::new(RegistryErrorKind::Unreachable, "z", "cut");
    assert_eq!(harness.list.fail_waiting(&error).stop, [of("j", Providers)]);
    assert!(matches!(waiting.ready.try_recv(), Ok(Err(_))));
    assert!(harness.list.category_paths().eq([&of("i", Providers)]));
}
