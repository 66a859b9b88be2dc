//! Unknown, empty and not ready are different, and missing providers are retained for a limited time.

use super::*;

const SECOND: Duration = Duration::from_secs(1);

fn urls(texts: &[&str]) -> Arc<[ServiceUrl]> {
    texts.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect()
}

fn providers(ports: &[u16]) -> Arc<[ServiceUrl]> {
    ports
        .iter()
        .map(|port| ServiceUrl::parse(&format!("dubbo://h:{port}/com.a.B")).unwrap())
        .collect()
}

fn snapshot(ports: &[u16]) -> ServiceSnapshot {
    ServiceSnapshot::new("com.a.B").with(Category::Providers, providers(ports))
}

fn cache(on_empty: OnEmpty, grace: Duration) -> ProviderCache {
    let url = ServiceUrl::parse("consumer://h/com.a.B?category=providers,configurators,routers").unwrap();
    ProviderCache::new(
        ServiceQuery::from_url(&url).unwrap(),
        EmptyListPolicy { on_empty, grace },
    )
}

fn ports(cache: &ProviderCache) -> Vec<u16> {
    let notification = cache.notification();
    let known = notification.providers().expect("a known list");
    known.iter().map(|url| url.port().unwrap()).collect()
}

fn standing(cache: &ProviderCache) -> ListStatus {
    cache.notification().list(Category::Providers).unwrap().status
}

#[test]
fn not_ready_unknown_and_empty_are_different() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, Duration::ZERO);
    assert_eq!(cache.notification(), Notification::not_ready());
    assert!(cache.apply(
        ServiceSnapshot::new("com.a.B").with(Category::Routers, urls(&[])),
        Some(1),
        now
    ));
    let notification = cache.notification();
    assert_eq!(notification.freshness, Freshness::Fresh);
    assert_eq!(notification.providers(), None);
    assert!(cache.apply(snapshot(&[]), Some(1), now));
    assert_eq!(ports(&cache), [0; 0]);
    assert_eq!(standing(&cache), ListStatus::Listed);
}

#[test]
fn subscribers_are_notified_only_of_changes() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, Duration::ZERO);
    assert!(cache.apply(snapshot(&[1, 2]), Some(1), now));
    assert!(!cache.apply(snapshot(&[1, 2]), Some(1), now));
    assert!(!cache.apply(snapshot(&[1, 2]), Some(2), now));
    assert!(cache.apply(snapshot(&[1]), Some(2), now));
}

#[test]
fn on_empty_trust_accepts_an_empty_list_immediately() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, 15 * SECOND);
    cache.apply(snapshot(&[1, 2]), Some(1), now);
    cache.apply(snapshot(&[]), Some(1), now);
    assert_eq!(ports(&cache), [0; 0]);
}

#[test]
fn on_empty_keep_accepts_an_empty_list_after_the_period() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Keep(Some(30 * SECOND)), Duration::ZERO);
    cache.apply(snapshot(&[1, 2]), Some(1), now);
    assert!(cache.apply(snapshot(&[]), Some(1), now));
    let until = Some(now + 30 * SECOND);
    let kept = ListStatus::Retained {
        reason: RetainReason::Empty,
        listed: 0,
        until,
    };
    assert_eq!((ports(&cache), standing(&cache)), (vec![1, 2], kept));
    assert_eq!(cache.deadline(), until);
    // A repeated empty list does not extend the time.
    assert!(!cache.apply(snapshot(&[]), Some(1), now + 20 * SECOND));
    assert!(!cache.expire(now + 29 * SECOND));
    assert!(cache.expire(now + 30 * SECOND));
    assert_eq!((ports(&cache), standing(&cache)), (vec![], ListStatus::Listed));
}

#[test]
fn an_unreadable_successor_ends_the_protection_of_an_empty_list_but_not_that_after_an_outage() {
    let now = Instant::now();
    let mut unreadable = snapshot(&[]);
    unreadable.skipped.add(|| "no protocol".to_owned());
    for (epoch, expected) in [(1, vec![]), (2, vec![1])] {
        let mut cache = cache(OnEmpty::Keep(None), 15 * SECOND);
        cache.apply(snapshot(&[1]), Some(1), now);
        cache.apply(unreadable.clone(), Some(epoch), now);
        assert_eq!(ports(&cache), expected, "session {epoch}");
        cache.expire(now + 15 * SECOND);
        assert_eq!(ports(&cache), [0; 0]);
    }
}

#[test]
fn a_list_that_is_not_empty_is_accepted() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Keep(None), Duration::ZERO);
    cache.apply(snapshot(&[1, 2]), Some(1), now);
    cache.apply(snapshot(&[]), Some(1), now);
    assert_eq!(cache.deadline(), None);
    cache.apply(snapshot(&[3]), Some(1), now);
    assert_eq!((ports(&cache), standing(&cache)), (vec![3], ListStatus::Listed));
}

#[test]
fn providers_missing_in_a_new_session_are_retained_until_they_register_again_or_the_grace_period_ends() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, 15 * SECOND);
    cache.apply(snapshot(&[1, 2, 3]), Some(1), now);
    cache.apply(snapshot(&[]), Some(2), now);
    assert_eq!(ports(&cache), [1, 2, 3]);
    // A provider returns with a new timestamp and is listed once.
    let back = ServiceSnapshot::new("com.a.B").with(Category::Providers, urls(&["dubbo://h:2/com.a.B?timestamp=9"]));
    cache.apply(back, Some(2), now + SECOND);
    assert_eq!(ports(&cache), [2, 1, 3]);
    let kept = ListStatus::Retained {
        reason: RetainReason::NewSession,
        listed: 1,
        until: Some(now + 15 * SECOND),
    };
    assert_eq!(standing(&cache), kept);
    // If it disappears again, it is removed immediately.
    cache.apply(snapshot(&[]), Some(2), now + 2 * SECOND);
    assert_eq!(ports(&cache), [1, 3]);
    cache.apply(snapshot(&[3]), Some(2), now + 3 * SECOND);
    assert!(cache.expire(now + 15 * SECOND));
    assert_eq!((ports(&cache), standing(&cache)), (vec![3], ListStatus::Listed));
}

#[test]
fn providers_that_disappear_after_a_reconnect_are_retained_until_they_register_again_or_the_grace_period_ends() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, 15 * SECOND);
    cache.apply(snapshot(&[1, 2, 3]), Some(1), now);
    cache.connection_lost();
    // The list can arrive before the reconnect is reported.
    cache.apply(snapshot(&[1, 2]), Some(1), now + SECOND);
    cache.connection_restored(true, now + SECOND);
    cache.apply(snapshot(&[]), Some(1), now + 5 * SECOND);
    assert_eq!(ports(&cache), [1, 2, 3]);
    let kept = ListStatus::Retained {
        reason: RetainReason::Reconnect,
        listed: 0,
        until: Some(now + 16 * SECOND),
    };
    assert_eq!(standing(&cache), kept);
    cache.apply(snapshot(&[2]), Some(1), now + 6 * SECOND);
    assert_eq!(ports(&cache), [2, 1, 3]);
    assert!(cache.expire(now + 16 * SECOND));
    assert_eq!((ports(&cache), standing(&cache)), (vec![2], ListStatus::Listed));
    // After the grace period, lists are accepted immediately.
    cache.apply(snapshot(&[]), Some(1), now + 16 * SECOND);
    assert_eq!(ports(&cache), [0; 0]);
}

#[test]
fn providers_lost_without_a_disconnect_are_retained_in_the_same_way() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, 15 * SECOND);
    cache.apply(snapshot(&[1, 2]), Some(1), now);
    let mut less = snapshot(&[2]);
    less.data_lost = true;
    cache.apply(less, Some(1), now + SECOND);
    assert_eq!(ports(&cache), [2, 1]);
    // The next snapshot does not repeat the flag and arrives within the same grace period.
    cache.apply(snapshot(&[]), Some(1), now + 2 * SECOND);
    assert_eq!(ports(&cache), [2, 1]);
    assert!(cache.expire(now + 16 * SECOND));
    assert_eq!(ports(&cache), [0; 0]);
}

#[test]
fn repeated_disconnects_do_not_retain_providers_for_ever() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, 15 * SECOND);
    cache.apply(snapshot(&[1, 2]), Some(1), now);
    for second in 1..=15 {
        cache.connection_lost();
        cache.connection_restored(true, now + second * SECOND);
        cache.apply(snapshot(&[1]), Some(1), now + second * SECOND);
        assert_eq!(ports(&cache), [1, 2], "{second}");
    }
    cache.connection_lost();
    cache.connection_restored(true, now + 16 * SECOND);
    cache.apply(snapshot(&[1]), Some(1), now + 16 * SECOND);
    assert_eq!(ports(&cache), [1]);
}

#[test]
fn without_a_grace_period_lists_are_accepted_immediately_after_a_reconnect() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, Duration::ZERO);
    cache.apply(snapshot(&[1, 2]), Some(1), now);
    cache.connection_lost();
    cache.connection_restored(true, now);
    cache.apply(snapshot(&[1]), Some(1), now);
    assert_eq!(ports(&cache), [1]);
}

#[test]
fn lists_of_rules_are_accepted_immediately() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Keep(None), 15 * SECOND);
    let rules = |texts: &[&str]| ServiceSnapshot::new("com.a.B").with(Category::Configurators, urls(texts));
    cache.apply(
        rules(&["override://0.0.0.0/com.a.B?category=configurators"]),
        Some(1),
        now,
    );
    cache.apply(rules(&[]), Some(2), now);
    let notification = cache.notification();
    assert!(notification.list(Category::Configurators).unwrap().urls.is_empty());
}

#[test]
fn a_list_from_disk_is_replaced_without_a_grace_period() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, 15 * SECOND);
    let mut disk = snapshot(&[1, 2]);
    disk.origin = SnapshotOrigin::Disk;
    assert!(cache.apply(disk, None, now));
    assert_eq!(cache.notification().freshness, Freshness::FromDisk);
    assert!(cache.apply(snapshot(&[2]), Some(1), now));
    assert_eq!(ports(&cache), [2]);
    assert_eq!(cache.notification().freshness, Freshness::Fresh);
}

#[test]
fn the_registry_confirming_a_list_from_disk_causes_a_notification() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, Duration::ZERO);
    let mut disk = snapshot(&[1]);
    disk.origin = SnapshotOrigin::Disk;
    cache.apply(disk, None, now);
    assert!(cache.apply(snapshot(&[1]), Some(1), now));
}

#[test]
fn only_matching_urls_are_listed() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, Duration::ZERO);
    let mixed = urls(&[
        "dubbo://h:1/com.a.B?group=g",
        "dubbo://h:2/com.a.B",
        "dubbo://h:3/com.a.B?enabled=false",
    ]);
    let snapshot = ServiceSnapshot::new("com.a.B")
        .with(Category::Providers, mixed)
        .with(Category::Consumers, urls(&["consumer://h/com.a.B"]));
    cache.apply(snapshot, Some(1), now);
    assert_eq!(ports(&cache), [2]);
    assert_eq!(cache.notification().list(Category::Consumers), None);
}

#[test]
fn of_registrations_that_differ_in_timestamp_and_process_only_the_newest_counts() {
    let now = Instant::now();
    let mut cache = cache(OnEmpty::Trust, Duration::ZERO);
    let list = urls(&[
        "dubbo://h:1/com.a.B?pid=7&timestamp=100&weight=1",
        "dubbo://h:1/com.a.B?pid=8&timestamp=200&weight=1",
        "dubbo://h:1/com.a.B?pid=8&timestamp=200&weight=2",
        "dubbo://h:1/com.a.B?pid=6&timestamp=90&weight=1",
    ]);
    cache.apply(
        ServiceSnapshot::new("com.a.B").with(Category::Providers, list.clone()),
        Some(1),
        now,
    );
    assert_eq!(**cache.notification().providers().unwrap(), list[1..3]);
}

#[test]
fn an_interface_missing_in_a_new_watch_becomes_empty() {
    let now = Instant::now();
    let any = ServiceQuery::from_url(&ServiceUrl::parse("admin://h/*?category=*").unwrap()).unwrap();
    let trust = EmptyListPolicy {
        on_empty: OnEmpty::Trust,
        grace: Duration::ZERO,
    };
    let mut cache = ProviderCache::new(any, trust);
    assert!(cache.complete(1, now));
    assert_eq!(cache.notification().freshness, Freshness::Fresh);
    for interface in ["com.a.A", "com.a.B"] {
        let url = urls(&[&format!("dubbo://h:1/{interface}")]);
        cache.apply(
            ServiceSnapshot::new(interface).with(Category::Providers, url),
            Some(1),
            now,
        );
    }
    cache.apply(snapshot(&[1]), Some(2), now);
    assert!(cache.complete(2, now));
    let notification = cache.notification();
    assert_eq!(notification.services.len(), 2);
    assert!(notification.providers().unwrap().is_empty());
    assert_eq!(notification.urls().count(), 1);
}
