//! The behavior of a working registry and its handles.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, Category, ServiceUrl};
use orana_discovery::backend::{
    ConnectionStatus, MemoryBackend, MemoryRegistry, RegistryBackend, RegistryBackends, SnapshotReceiver,
};
use orana_discovery::{
    Freshness, ListStatus, Registry, RegistryError, RegistryErrorKind, RegistryFactory, ServiceQuery, ServiceSnapshot,
};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::fixture::*;

const SOON: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn the_first_notification_is_available_when_subscribe_returns() {
    let (_center, registry) = registry("first_notification", "");
    let _registration = registry.register(&provider(1)).await.unwrap();
    let subscription = registry.subscribe(&consumer()).await.unwrap();
    let mut subscription = subscription;
    assert!(
        tokio::time::timeout(SOON, subscription.changed()).await.is_err(),
        "reported once"
    );
    let first = subscription.current();
    assert_eq!((ports(&first), first.freshness), (vec![1], Freshness::Fresh));
    // It is known that there are no rules.
    let rules = first.list(Category::Routers).unwrap();
    assert!(rules.urls.is_empty());
    assert_eq!(rules.status, ListStatus::Listed);
    assert_eq!(first.list(Category::Consumers), None);
}

#[tokio::test(start_paused = true)]
async fn subscribers_are_notified_until_the_registry_is_closed() {
    let (_center, registry) = registry("told_until_closed", "");
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    assert_eq!(ports(&subscription.current()), [0; 0]);
    let registration = registry.register(&provider(1)).await.unwrap();
    wait_for_ports(&mut subscription, &[1]).await;
    registration.unregister().await.unwrap();
    wait_for_ports(&mut subscription, &[]).await;
    registry.close().await;
    while subscription.changed().await.is_some() {}
    let error = registry.register(&provider(1)).await.err().expect("an error");
    assert_eq!(error.kind(), RegistryErrorKind::Closed);
}

#[tokio::test(start_paused = true)]
async fn dropping_the_last_registration_of_a_url_unregisters_it() {
    let (server, registry) = registry("somebody_else", "");
    let one = registry.register(&provider(1)).await.unwrap();
    let two = registry.register(&provider(1)).await.unwrap();
    one.unregister().await.unwrap();
    assert_eq!(registered(&server), [1]);
    drop(two);
    within(SOON, "withdrawn", || registered(&server).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn the_last_handle_closes_the_connection_and_removes_dynamic_urls() {
    let (server, registry) = registry("last_handle", "");
    let registration = registry.register(&provider(1)).await.unwrap();
    let persistent = registry
        .register(&url("dubbo://h:2/com.a.B?dynamic=false"))
        .await
        .unwrap();
    registry
        .register(&url("dubbo://h:3/com.a.B?dynamic=false"))
        .await
        .unwrap()
        .detach();
    drop(registry);
    sleep(SOON).await;
    assert_eq!(registered(&server), [1, 2, 3]);
    drop((registration, persistent));
    within(SOON, "only the detached url remains", || registered(&server) == [3]).await;
    assert_eq!(server.sessions(), 0);
}

#[tokio::test(start_paused = true)]
async fn the_watch_ends_with_the_last_subscription() {
    let (server, registry) = registry("last_subscription", "");
    let one = registry.subscribe(&consumer()).await.unwrap();
    let two = registry.subscribe(&consumer()).await.unwrap();
    assert_eq!(server.watches(), 1);
    drop(one);
    sleep(SOON).await;
    assert_eq!(server.watches(), 1);
    drop(two);
    within(SOON, "the watch has ended", || server.watches() == 0).await;
    within(SOON, "the consumer is unregistered", || {
        server.list(INTERFACE, Category::Consumers).is_empty()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_consumer_is_registered_unless_its_url_disables_that() {
    let (server, registry) = registry("seen_by_others", "");
    let quiet = consumer().edit().set("register", "false").build();
    let _quiet = registry.subscribe(&quiet).await.unwrap();
    sleep(SOON).await;
    assert!(server.list(INTERFACE, Category::Consumers).is_empty());
    let _seen = registry.subscribe(&consumer()).await.unwrap();
    within(SOON, "seen", || !server.list(INTERFACE, Category::Consumers).is_empty()).await;
    let own = &server.list(INTERFACE, Category::Consumers)[0];
    assert_eq!(own.parameter("category"), Some("consumers"));
    assert_eq!(own.parameter("check"), Some("false"));
}

#[tokio::test(start_paused = true)]
async fn a_subscription_can_be_for_all_interfaces() {
    let (_center, registry) = registry("every_interface", "");
    let all = url("admin://127.0.0.1/*?interface=*&group=*&version=*&classifier=*&enabled=*&category=*&check=false");
    let mut subscription = registry.subscribe(&all).await.unwrap();
    assert_eq!(subscription.freshness(), Freshness::Fresh);
    assert!(subscription.current().services.is_empty());
    let _one = registry.register(&provider(1)).await.unwrap();
    let _two = registry
        .register(&url("dubbo://h:2/com.a.C?group=g&version=2"))
        .await
        .unwrap();
    let wait = async {
        while subscription.current().urls().count() != 2 {
            subscription.changed().await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_secs(5), wait)
        .await
        .expect("both interfaces are known");
    let names: Vec<_> = subscription
        .current()
        .services
        .iter()
        .map(|service| service.interface.to_string())
        .collect();
    assert_eq!(names, ["com.a.B", "com.a.C"]);
}

#[tokio::test(start_paused = true)]
async fn a_single_change_is_reported_immediately_and_a_burst_after_the_merge_window() {
    let (_center, registry) = registry("window", "delay-notification=1000");
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    sleep(Duration::from_secs(5)).await;
    let begun = Instant::now();
    let mut held = Vec::new();
    for port in 1..=50 {
        held.push(registry.register(&provider(port)).await.unwrap());
    }
    subscription.changed().await.unwrap();
    assert!(begun.elapsed() < SOON);
    let mut notifications = 1;
    while ports(&subscription.current()).len() < 50 {
        subscription.changed().await.unwrap();
        notifications += 1;
    }
    assert!(begun.elapsed() < Duration::from_millis(1100), "{:?}", begun.elapsed());
    assert!(notifications <= 2, "{notifications}");
}

#[tokio::test(start_paused = true)]
async fn a_lookup_uses_the_last_known_list_during_an_outage() {
    let (server, registry) = registry("lookup", "");
    let _one = registry.register(&provider(1)).await.unwrap();
    let query = ServiceQuery::from_url(&consumer()).unwrap();
    let found = registry.lookup(&query).await.unwrap();
    assert_eq!(found, [provider(1)]);
    assert_eq!(server.watches(), 0);
    let subscription = registry.subscribe(&consumer()).await.unwrap();
    server.disconnect();
    assert_eq!(registry.lookup(&query).await.unwrap(), [provider(1)]);
    drop(subscription);
    assert_eq!(
        registry.lookup(&query).await.unwrap_err().kind(),
        RegistryErrorKind::Unreachable
    );
}

#[tokio::test(start_paused = true)]
async fn registries_at_one_address_are_shared_while_in_use() {
    let server = MemoryRegistry::named("at_one_address");
    let registries = RegistryFactory::default();
    let one = registries.get(&url("memory://at_one_address?timeout=1")).unwrap();
    let two = registries.get(&url("memory://at_one_address?application=x")).unwrap();
    let other = registries.get(&url("memory://at_one_address?group=g")).unwrap();
    assert_eq!(server.sessions(), 2);
    let registration = one.register(&provider(1)).await.unwrap();
    drop((one, two, other));
    within(SOON, "unused registries are closed", || server.sessions() == 1).await;
    assert_eq!(registries.in_use().len(), 1);
    drop(registration);
    within(SOON, "unused registries are closed", || server.sessions() == 0).await;
    let closed = registries.get(&url("memory://at_one_address")).unwrap();
    closed.close().await;
    let again = registries.get(&url("memory://at_one_address")).unwrap();
    again.register(&provider(1)).await.unwrap().unregister().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn an_unknown_scheme_is_reported_with_the_supported_ones() {
    let error = Registry::builder(&url("etcd://h:2379"))
        .build()
        .err()
        .expect("an error");
    assert_eq!(error.kind(), RegistryErrorKind::Invalid);
    let text = error.to_string();
    assert!(
        text.contains("`etcd`") && text.contains("`memory`") && text.contains("h:2379"),
        "{text}"
    );
}

/// A backend of another crate that never responds.
struct Unresponsive(watch::Sender<ConnectionStatus>);

impl RegistryBackend for Unresponsive {
    fn register<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn unregister<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { panic!("backend failure") })
    }

    fn watch<'a>(&'a self, _: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn lookup<'a>(&'a self, _: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.0.subscribe()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }
}

#[tokio::test(start_paused = true)]
async fn an_external_back_end_is_one_line_and_has_timeouts() {
    let registry = Registry::builder(&url("silent://h:1?timeout=2000"))
        .backend("silent", |_| {
            Ok(Arc::new(Unresponsive(watch::Sender::new(
                ConnectionStatus::Connected { epoch: 1 },
            ))))
        })
        .build()
        .unwrap();
    let begun = Instant::now();
    let error = registry.register(&provider(1)).await.err().expect("an error");
    assert!(
        matches!(
            error.kind(),
            RegistryErrorKind::TimedOut | RegistryErrorKind::Unreachable
        ),
        "{error}"
    );
    let error = registry
        .lookup(&ServiceQuery::from_url(&consumer()).unwrap())
        .await
        .unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::TimedOut);
    assert!(registry.subscribe(&consumer()).await.is_err());
    registry.close().await;
    assert!(begun.elapsed() < Duration::from_secs(15), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_program_can_replace_a_built_in_back_end() {
    let server = MemoryRegistry::named("replaced");
    let table = RegistryBackends::built_in().with("zookeeper", |url| {
        assert_eq!(url.host(), Some("h"));
        let backend: MemoryBackend = MemoryRegistry::named("replaced").connect();
        Ok(Arc::new(backend))
    });
    let registry = RegistryFactory::new(table).get(&url("zookeeper://h:2181")).unwrap();
    let _registration = registry.register(&provider(1)).await.unwrap();
    assert_eq!(registered(&server), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_thousand_services_are_registered_and_watched_together() {
    let (server, registry) = registry("a_thousand", "");
    let mut registrations = Vec::new();
    let mut subscriptions = Vec::new();
    for service in 0..1000 {
        registrations.push(
            registry
                .register(&url(&format!("dubbo://h:1/com.a.S{service}")))
                .await
                .unwrap(),
        );
        let consumer = url(&format!("consumer://h/com.a.S{service}"));
        subscriptions.push(registry.subscribe(&consumer).await.unwrap());
    }
    assert!(
        subscriptions
            .iter()
            .all(|subscription| ports(&subscription.current()) == [1])
    );
    within(Duration::from_secs(5), "settled", || registry.is_settled()).await;
    // Everything is registered again in a new session, but not all at the same time.
    server.lose_data();
    assert!(server.list("com.a.S7", Category::Providers).is_empty());
    let again = || {
        (0..1000).all(|service| {
            !server
                .list(&format!("com.a.S{service}"), Category::Providers)
                .is_empty()
        })
    };
    within(Duration::from_secs(5), "registered again", again).await;
    within(Duration::from_secs(5), "watched again", || {
        server.watches() == 1000 && registry.is_settled()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_program_can_wait_until_registries_without_users_are_closed() {
    let server = MemoryRegistry::named("last_user");
    let registries = RegistryFactory::default();
    let _used = registries.get(&url("memory://last_user")).unwrap();
    drop(registries.get(&url("memory://last_user?group=g")).unwrap());
    assert_eq!(server.sessions(), 2);
    registries.wait_unused_closed().await;
    assert_eq!(server.sessions(), 1);
}
