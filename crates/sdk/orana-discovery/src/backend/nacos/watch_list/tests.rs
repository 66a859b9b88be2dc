//! The notifications of subscribers.

use orana_core::Category;
use orana_wire::nacos::Instance;
use orana_wire::nacos::naming::ServiceHosts;

use tokio::sync::oneshot;

use super::ListDelivery::Push;
use super::*;
use crate::backend::SnapshotReceiver;
use crate::error::RegistryErrorKind;
use crate::snapshot::ServiceSnapshot;

struct Party {
    watching: SnapshotReceiver,
    ready: oneshot::Receiver<Result<(), RegistryError>>,
}

impl Party {
    fn is_ready(&mut self) -> bool {
        matches!(self.ready.try_recv(), Ok(Ok(())))
    }

    fn told(&mut self) -> Option<ServiceSnapshot> {
        self.watching.try_recv()
    }
}

fn enter(list: &mut NacosWatchList, text: &str, listing: u64) -> (Party, NacosWatchDelta) {
    let query = ServiceQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap();
    let (feed, watching) = SnapshotReceiver::channel();
    let (sender, ready) = oneshot::channel();
    let delta = list.add_subscriber(query, feed, sender, listing);
    (Party { watching, ready }, delta)
}

fn info(at: i64, urls: &[&str]) -> ServiceInfo {
    let instances = urls
        .iter()
        .map(|url| Instance::from_url(&ServiceUrl::parse(url).unwrap()))
        .collect();
    ServiceInfo {
        last_ref_time: at,
        hosts: Some(ServiceHosts { instances, skipped: 0 }),
        ..ServiceInfo::default()
    }
}

fn ports(snapshot: &ServiceSnapshot, category: Category) -> Option<Vec<u16>> {
    Some(snapshot.get(category)?.iter().filter_map(ServiceUrl::port).collect())
}

fn names(texts: &[&str]) -> Vec<ServiceName> {
    texts.iter().map(|text| ServiceName::parse(text).unwrap()).collect()
}

fn services(delta: &[Arc<str>]) -> Vec<&str> {
    delta.iter().map(|service| &**service).collect()
}

fn list() -> NacosWatchList {
    NacosWatchList::new(Arc::default())
}

#[test]
fn a_subscriber_is_notified_when_all_categories_are_known_and_then_of_changes() {
    let mut list = list();
    let (mut party, delta) = enter(&mut list, "consumer://h/com.a.B?category=providers,routers", 1);
    assert_eq!(services(&delta.start), ["providers:com.a.B::", "routers:com.a.B::"]);
    list.apply_list(Push, "providers:com.a.B::", &info(1, &["dubbo://h:1/com.a.B"]));
    list.notify();
    assert!(party.told().is_none() && !party.is_ready());
    list.apply_list(Push, "routers:com.a.B::", &info(1, &[]));
    list.notify();
    assert!(party.is_ready());
    let first = party.told().unwrap();
    assert_eq!(ports(&first, Category::Providers), Some(vec![1]));
    assert_eq!(ports(&first, Category::Routers), Some(vec![]));

    list.apply_list(Push, "providers:com.a.B::", &info(2, &["dubbo://h:2/com.a.B"]));
    list.notify();
    let next = party.told().unwrap();
    assert_eq!(ports(&next, Category::Providers), Some(vec![2]));
    assert_eq!(next.get(Category::Routers), None);
    // An older list, a list without instances and an equal list cause no notification.
    list.apply_list(Push, "providers:com.a.B::", &info(1, &["dubbo://h:1/com.a.B"]));
    list.apply_list(
        Push,
        "providers:com.a.B::",
        &ServiceInfo {
            last_ref_time: 9,
            ..ServiceInfo::default()
        },
    );
    list.apply_list(Push, "providers:com.a.B::", &info(3, &["dubbo://h:2/com.a.B"]));
    list.apply_list(Push, "providers:com.a.C::", &info(3, &["dubbo://h:2/com.a.C"]));
    list.notify();
    assert!(party.told().is_none());
}

#[test]
fn a_service_has_one_subscription_until_its_last_subscriber_is_removed() {
    let mut list = list();
    let (one, first) = enter(&mut list, "consumer://h/com.a.B", 1);
    let (mut other, second) = enter(&mut list, "consumer://h/com.a.B?enabled=*", 1);
    assert_eq!((first.start.len(), second.start.len()), (1, 0));
    list.apply_list(
        Push,
        "providers:com.a.B::",
        &info(1, &["dubbo://h:1/com.a.B?enabled=false", "dubbo://h:2/com.a.B"]),
    );
    list.notify();
    assert_eq!(ports(&other.told().unwrap(), Category::Providers), Some(vec![1, 2]));
    drop(one);
    assert_eq!(list.remove_closed(), NacosWatchDelta::default());
    // A later subscriber is notified immediately.
    let (mut late, delta) = enter(&mut list, "consumer://h/com.a.B", 1);
    assert_eq!(delta, NacosWatchDelta::default());
    list.notify();
    assert!(late.is_ready());
    assert_eq!(ports(&late.told().unwrap(), Category::Providers), Some(vec![1, 2]));
    drop((other, late));
    assert_eq!(services(&list.remove_closed().stop), ["providers:com.a.B::"]);
    assert!(!list.is_watched("providers:com.a.B::"));
}

#[test]
fn a_subscriber_of_all_interfaces_is_notified_of_new_and_removed_ones() {
    let mut list = list();
    let (mut party, delta) = enter(&mut list, "admin://h/*?category=providers,routers&group=*&version=*", 2);
    assert!(delta.start.is_empty() && list.needs_names());
    let old = names(&["providers:com.a.A::"]);
    assert_eq!(
        list.apply_names(&old, 1),
        NacosWatchDelta::default(),
        "a listing from before the subscription"
    );
    let both = names(&[
        "providers:com.a.A::",
        "providers:com.a.B:1:g",
        "routers:com.a.B::",
        "consumers:com.a.B::",
    ]);
    let delta = list.apply_names(&both, 2);
    let mut begun = services(&delta.start);
    begun.sort_unstable();
    assert_eq!(
        begun,
        ["providers:com.a.A::", "providers:com.a.B:1:g", "routers:com.a.B::"]
    );
    for service in begun {
        assert!(!party.is_ready());
        list.apply_list(Push, service, &info(1, &[]));
        list.notify();
    }
    assert!(party.is_ready());
    let mut told = [party.told().unwrap().interface, party.told().unwrap().interface];
    told.sort();
    assert_eq!(told.each_ref().map(|name| &**name), ["com.a.A", "com.a.B"]);

    let delta = list.apply_names(&names(&["providers:com.a.A::"]), 3);
    assert_eq!(delta.stop.len(), 2);
    list.notify();
    assert_eq!(party.told(), None, "it was already empty");
    let delta = list.apply_names(&names(&["providers:com.a.A::", "routers:com.a.B::"]), 4);
    assert_eq!(services(&delta.start), ["routers:com.a.B::"]);
    list.apply_list(Push, "routers:com.a.B::", &info(1, &[]));
    list.notify();
    let again = party.told().unwrap();
    assert_eq!(&*again.interface, "com.a.B");
    assert!(again.get(Category::Providers).is_some_and(|urls| urls.is_empty()));
}

#[test]
fn an_interface_without_remaining_services_is_reported_as_empty() {
    let mut list = list();
    let (mut party, _) = enter(&mut list, "admin://h/*?group=*", 1);
    let _ = list.apply_names(&names(&["providers:com.a.A::"]), 1);
    list.apply_list(Push, "providers:com.a.A::", &info(1, &["dubbo://h:1/com.a.A"]));
    list.notify();
    assert_eq!(ports(&party.told().unwrap(), Category::Providers), Some(vec![1]));
    let _ = list.apply_names(&[], 2);
    list.notify();
    assert_eq!(ports(&party.told().unwrap(), Category::Providers), Some(vec![]));
}

#[test]
fn the_groups_of_an_interface_form_one_list_without_duplicates() {
    let mut list = list();
    let (mut party, _) = enter(&mut list, "consumer://h/com.a.B?group=*", 1);
    let _ = list.apply_names(
        &names(&["providers:com.a.B::a", "providers:com.a.B::b", "providers:com.a.B:1:b"]),
        1,
    );
    let url = "dubbo://h:1/com.a.B?group=a";
    list.apply_list(Push, "providers:com.a.B::a", &info(1, &[url]));
    list.apply_list(
        Push,
        "providers:com.a.B::b",
        &info(1, &["dubbo://h:2/com.a.B?group=b", url]),
    );
    list.notify();
    assert_eq!(ports(&party.told().unwrap(), Category::Providers), Some(vec![1, 2]));
}

#[test]
fn an_interface_without_any_service_is_empty_when_the_names_are_known() {
    let mut list = list();
    let (mut party, _) = enter(&mut list, "consumer://h/com.a.B?version=*", 1);
    list.notify();
    assert!(party.told().is_none() && !party.is_ready());
    let _ = list.apply_names(&[], 1);
    list.notify();
    assert!(party.is_ready());
    assert_eq!(ports(&party.told().unwrap(), Category::Providers), Some(vec![]));
}

#[test]
fn a_service_that_cannot_be_read_fails_only_its_direct_subscribers() {
    let mut list = list();
    let error = RegistryError::new(RegistryErrorKind::Rejected, "h:1", "no");
    let (mut strict, _) = enter(&mut list, "consumer://h/com.a.B", 1);
    let (mut tolerant, _) = enter(&mut list, "admin://h/*", 1);
    let _ = list.apply_names(&names(&["providers:com.a.B::"]), 1);
    let delta = list.service_rejected("providers:com.a.B::", &error);
    assert_eq!(services(&delta.stop), ["providers:com.a.B::"]);
    list.notify();
    assert!(matches!(strict.ready.try_recv(), Ok(Err(_))));
    assert!(tolerant.is_ready());

    let (mut waiting, _) = enter(&mut list, "admin://h/*", 5);
    let _ = list.names_failed(&error);
    assert!(matches!(waiting.ready.try_recv(), Ok(Err(_))));
    assert!(list.needs_names(), "the other subscriber remains");
}
