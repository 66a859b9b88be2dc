//! Disconnects, lost sessions and lost data, on a virtual clock.

use std::time::Duration;

use orana_core::Category;
use orana_discovery::{Freshness, ListStatus, RegistryErrorKind, RetainReason};
use tokio::time::{Instant, sleep};

use crate::fixture::{self, *};

const SOON: Duration = Duration::from_millis(100);
const HOUR: Duration = Duration::from_secs(3600);

#[tokio::test(start_paused = true)]
async fn a_lost_session_is_replaced_immediately() {
    let (server, registry) = registry("made_good_at_once", "");
    let _one = registry.register(&provider(1)).await.unwrap();
    let _two = registry.register(&provider(2)).await.unwrap();
    let subscription = registry.subscribe(&consumer()).await.unwrap();
    assert_eq!(ports(&subscription.current()), [1, 2]);
    for _ in 0..3 {
        server.lose_sessions();
        within(SOON, "everything is registered again", || {
            registered(&server).len() == 2 && server.list(INTERFACE, Category::Consumers).len() == 1
        })
        .await;
        within(SOON, "settled", || registry.is_settled()).await;
    }
    // The watch belongs to the new session.
    let _three = registry.register(&provider(3)).await.unwrap();
    within(SOON, "seen", || ports(&subscription.current()).len() == 3).await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_an_hour_does_not_change_the_lists_of_subscribers() {
    let (server, registry) = registry("lost_for_an_hour", "");
    let (_, other) = fixture::registry("lost_for_an_hour", "");
    let _mine = registry.register(&provider(1)).await.unwrap();
    let theirs = other.register(&provider(2)).await.unwrap();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    wait_for_ports(&mut subscription, &[1, 2]).await;
    server.disconnect();
    let cut = Instant::now();
    sleep(HOUR / 2).await;
    // Changes during the outage are executed later.
    let late = registry
        .register(&url("dubbo://127.0.0.1:3/com.a.B?check=false"))
        .await
        .unwrap();
    drop(theirs);
    server.lose_sessions();
    sleep(HOUR / 2).await;
    assert_eq!(ports(&subscription.current()), [1, 2]);
    match subscription.freshness() {
        Freshness::Stale { since } => assert!(since >= cut && since - cut < SOON),
        other => panic!("{other:?}"),
    }
    server.reconnect();
    within(SOON, "registered again", || registered(&server).len() == 2).await;
    assert!(registered(&server).contains(&1) && registered(&server).contains(&3));
    assert_eq!(subscription.freshness(), Freshness::Fresh);
    drop(late);
    within(SOON, "withdrawn", || registered(&server) == [1]).await;
}

#[tokio::test(start_paused = true)]
async fn consumers_keep_providers_until_they_register_again_after_a_loss_of_data() {
    let (server, providers) = registry("lost_its_data", "");
    let (_, consumers) = registry("lost_its_data", "");
    let live: Vec<_> = [1, 2, 3].map(provider).to_vec();
    let mut registrations = Vec::new();
    for url in &live {
        registrations.push(providers.register(url).await.unwrap());
    }
    let mut subscription = consumers.subscribe(&consumer()).await.unwrap();
    wait_for_ports(&mut subscription, &[1, 2, 3]).await;
    let seen = std::sync::Arc::new(parking_lot::Mutex::new(Vec::new()));
    let log = std::sync::Arc::clone(&seen);
    let mut listening = subscription.clone();
    tokio::spawn(async move {
        while let Some(notification) = listening.changed().await {
            log.lock().push(ports(&notification).len());
        }
    });
    server.lose_data();
    within(SOON, "registered again", || registered(&server).len() == 3).await;
    sleep(Duration::from_secs(60)).await;
    assert!(seen.lock().iter().all(|count| *count == 3), "{:?}", seen.lock());
    let list = subscription.current();
    assert_eq!(list.list(Category::Providers).unwrap().status, ListStatus::Listed);
}

#[tokio::test(start_paused = true)]
async fn a_provider_that_does_not_return_is_removed_after_the_grace_period() {
    let (server, registry) = registry("dropped_after_the_grace", "recovery-grace=15000");
    let (_, dying) = fixture::registry("dropped_after_the_grace", "");
    let _lives = registry.register(&provider(1)).await.unwrap();
    let dies = dying.register(&provider(2)).await.unwrap();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    wait_for_ports(&mut subscription, &[1, 2]).await;
    drop((dies, dying));
    server.disconnect();
    server.lose_data();
    server.reconnect();
    sleep(Duration::from_secs(14)).await;
    assert_eq!(ports(&subscription.current()), [1, 2]);
    let standing = subscription.current().list(Category::Providers).unwrap().status;
    assert!(
        matches!(
            standing,
            ListStatus::Retained {
                reason: RetainReason::NewSession,
                listed: 1,
                ..
            }
        ),
        "{standing:?}"
    );
    sleep(Duration::from_secs(2)).await;
    assert_eq!(ports(&subscription.current()), [1]);
}

#[tokio::test(start_paused = true)]
async fn on_empty_delays_an_empty_list() {
    let (_center, registry) = registry("kept_for_a_while", "on-empty=keep:30000");
    let registration = registry.register(&provider(1)).await.unwrap();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    wait_for_ports(&mut subscription, &[1]).await;
    registration.unregister().await.unwrap();
    sleep(Duration::from_secs(29)).await;
    assert_eq!(ports(&subscription.current()), [1]);
    let standing = subscription.current().list(Category::Providers).unwrap().status;
    assert!(
        matches!(
            standing,
            ListStatus::Retained {
                reason: RetainReason::Empty,
                listed: 0,
                until: Some(_)
            }
        ),
        "{standing:?}"
    );
    sleep(Duration::from_secs(2)).await;
    assert_eq!(ports(&subscription.current()), [0; 0]);
}

/// The registry restarts and keeps the session of the subscriber, but not those of slow providers.
#[tokio::test(start_paused = true)]
async fn providers_are_kept_if_their_sessions_end_after_a_restart_until_they_register_again() {
    let (server, registry) = registry("sessions_end_after", "recovery-grace=15000");
    let (_, other) = fixture::registry("sessions_end_after", "");
    let live = other.register(&provider(1)).await.unwrap();
    let dies = other.register(&provider(2)).await.unwrap();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    wait_for_ports(&mut subscription, &[1, 2]).await;
    server.disconnect();
    sleep(Duration::from_secs(5)).await;
    server.reconnect();
    sleep(Duration::from_secs(3)).await;
    drop((live, dies));
    within(SOON, "gone", || registered(&server).is_empty()).await;
    sleep(Duration::from_secs(3)).await;
    let kept = |listed| {
        let list = subscription.current();
        let standing = list.list(Category::Providers).unwrap().status;
        matches!(standing, ListStatus::Retained { reason: RetainReason::Reconnect, listed: now, .. } if now == listed)
    };
    assert!(kept(0), "{:?}", subscription.current());
    let live = other.register(&provider(1)).await.unwrap();
    within(SOON, "seen", || kept(1)).await;
    assert_eq!(ports(&subscription.current()), [1, 2]);
    sleep(Duration::from_secs(10)).await;
    assert_eq!(ports(&subscription.current()), [1]);
    drop(live);
    within(SOON, "believed", || ports(&subscription.current()).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_short_disconnect_is_not_a_new_session() {
    let (server, registry) = registry("a_short_cut_is_not", "");
    let _one = registry.register(&provider(1)).await.unwrap();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    wait_for_ports(&mut subscription, &[1]).await;
    within(SOON, "settled", || registry.is_settled()).await;
    let before = server.requests();
    server.disconnect();
    sleep(SOON).await;
    server.reconnect();
    sleep(HOUR).await;
    assert_eq!(server.requests(), before);
    assert_eq!(subscription.freshness(), Freshness::Fresh);
}

#[tokio::test(start_paused = true)]
async fn a_checked_registration_times_out_and_is_not_retried() {
    let (server, registry) = registry("fails_in_time", "timeout=3000");
    server.disconnect();
    let begun = Instant::now();
    let error = registry.register(&provider(1)).await.err().expect("an error");
    assert!(begun.elapsed() >= Duration::from_secs(3) && begun.elapsed() < Duration::from_secs(4));
    assert_eq!(error.kind(), RegistryErrorKind::Unreachable);
    assert!(error.to_string().contains("the connection is lost"), "{error}");
    assert!(error.to_string().contains("memory://fails_in_time"), "{error}");
    server.reconnect();
    sleep(HOUR).await;
    assert_eq!(registered(&server), [0; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_checked_registration_waits_for_a_starting_registry() {
    let (server, registry) = registry("just_coming_up", "timeout=10000");
    server.disconnect();
    let fixer = server.clone();
    tokio::spawn(async move {
        sleep(Duration::from_secs(4)).await;
        fixer.reconnect();
    });
    let _registration = registry.register(&provider(1)).await.unwrap();
    assert_eq!(registered(&server), [1]);
}

#[tokio::test(start_paused = true)]
async fn an_unchecked_program_starts_without_its_registry_and_registers_later() {
    let (server, registry) = registry("starts_without", "check=false");
    server.disconnect();
    let begun = Instant::now();
    let _registration = registry.register(&provider(1)).await.unwrap();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    assert!(begun.elapsed() < Duration::from_secs(1));
    assert_eq!(subscription.freshness(), Freshness::NotReady);
    assert_eq!(subscription.current().providers(), None);
    sleep(HOUR).await;
    server.reconnect();
    wait_for_ports(&mut subscription, &[1]).await;
    assert_eq!(subscription.freshness(), Freshness::Fresh);
}

#[tokio::test(start_paused = true)]
async fn a_checked_subscription_without_a_cached_list_times_out() {
    let (server, registry) = registry("nothing_known", "timeout=2000");
    server.disconnect();
    let begun = Instant::now();
    let error = registry.subscribe(&consumer()).await.err().expect("an error");
    assert!(begun.elapsed() < Duration::from_secs(3));
    assert_eq!(error.kind(), RegistryErrorKind::Unreachable);
    // Neither the watch nor the registration of the consumer is created later.
    server.reconnect();
    sleep(HOUR).await;
    assert_eq!(server.watches(), 0);
    assert!(server.list(INTERFACE, Category::Consumers).is_empty());
}

#[tokio::test(start_paused = true)]
async fn wrong_credentials_are_reported_immediately_and_cause_no_busy_loop() {
    let (server, registry) = registry("wrong_credentials", "");
    server.reject(Some("no such user"));
    let begun = Instant::now();
    let error = registry.register(&provider(1)).await.err().expect("an error");
    assert!(begun.elapsed() < SOON);
    assert_eq!(error.kind(), RegistryErrorKind::Rejected);
    assert!(error.to_string().contains("no such user"), "{error}");
    let _kept = registry
        .register(&url("dubbo://h:1/com.a.B?check=false"))
        .await
        .unwrap();
    let before = server.requests();
    sleep(HOUR).await;
    assert!(
        server.requests() - before <= 2 * 3600 / 5,
        "{} requests",
        server.requests() - before
    );
    server.reject(None);
    within(Duration::from_secs(10), "registered", || registered(&server) == [1]).await;
}

#[tokio::test(start_paused = true)]
async fn failed_requests_are_retried_after_the_retry_period() {
    let (server, registry) = registry("tried_again", "check=false&retry.period=5000");
    within(SOON, "connected", || {
        registry.connection_status().borrow().is_connected()
    })
    .await;
    server.fail_requests(3);
    let begun = Instant::now();
    let _registration = registry.register(&provider(1)).await.unwrap();
    assert_eq!(registered(&server), [0; 0]);
    within(Duration::from_secs(20), "registered", || registered(&server) == [1]).await;
    assert!(begun.elapsed() >= Duration::from_secs(12), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_url_of_a_service_limits_its_retries() {
    let (server, registry) = registry("how_often", "check=false");
    within(SOON, "connected", || {
        registry.connection_status().borrow().is_connected()
    })
    .await;
    server.fail_requests(100);
    let impatient = url("dubbo://h:1/com.a.B?retry.times=2&retry.period=1000");
    let _registration = registry.register(&impatient).await.unwrap();
    sleep(HOUR).await;
    assert_eq!(server.requests(), 3);
    // A new session resets the retries.
    server.fail_requests(0);
    server.lose_sessions();
    within(SOON, "registered", || registered(&server) == [1]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_unregistration_is_reported_and_retried() {
    let (server, registry) = registry("done_later", "");
    let registration = registry.register(&provider(1)).await.unwrap();
    server.fail_requests(1);
    assert!(registration.unregister().await.unwrap_err().retryable());
    assert_eq!(registered(&server), [1]);
    within(Duration::from_secs(10), "withdrawn", || registered(&server).is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_subscription_is_retried() {
    let (server, registry) = registry("subscribed_later", "check=false");
    let _provider = registry.register(&provider(1)).await.unwrap();
    server.fail_requests(2);
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    assert_eq!(subscription.freshness(), Freshness::NotReady);
    wait_for_ports(&mut subscription, &[1]).await;
}
