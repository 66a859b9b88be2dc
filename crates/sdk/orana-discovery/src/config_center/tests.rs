//! The policy of a config center with simulated failures and a paused clock.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;
use tokio::time::{Instant, advance, timeout};

use super::*;
use crate::error::RegistryErrorKind;
use crate::notification::Freshness;

const LONG: Duration = Duration::from_secs(3600);

fn center(name: &str, parameters: &str) -> (MemoryConfigCenter, ConfigCenter) {
    let switches = MemoryConfigCenter::named(name);
    let url = ServiceUrl::parse(&format!("memory://{name}?{parameters}")).unwrap();
    (switches, ConfigCenter::builder(&url).build().unwrap())
}

async fn changed(subscription: &mut ConfigSubscription) -> ConfigValue {
    let told = timeout(LONG, subscription.changed()).await;
    told.expect("no notification").expect("the center was closed")
}

/// Lets the driver finish all work that needs no time.
async fn settle() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

/// A product that never connects and reports no error.
struct Unresponsive(watch::Sender<ConnectionStatus>);

impl ConfigBackend for Unresponsive {
    fn get<'a>(&'a self, _: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn publish<'a>(&'a self, _: &'a ConfigKey, _: &'a str) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn replace<'a>(
        &'a self,
        _: &'a ConfigKey,
        _: Option<&'a str>,
        _: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn remove<'a>(&'a self, _: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn watch<'a>(&'a self, _: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.0.subscribe()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

fn silent(parameters: &str, status: ConnectionStatus) -> ConfigCenter {
    let url = ServiceUrl::parse(&format!("silent://h:1?{parameters}")).unwrap();
    let builder = ConfigCenter::builder(&url);
    let builder = builder.backend("silent", move |_| {
        Ok(Arc::new(Unresponsive(watch::Sender::new(status.clone()))))
    });
    builder.build().unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_checked_subscription_waits_for_the_first_value_until_the_timeout() {
    for status in [ConnectionStatus::Connecting, ConnectionStatus::Connected { epoch: 1 }] {
        let center = silent("timeout=7000", status);
        let start = Instant::now();
        let error = center.subscribe(DEFAULT_GROUP, "a").await.err().unwrap();
        assert!(
            (7.0..7.1).contains(&start.elapsed().as_secs_f64()),
            "{:?}",
            start.elapsed()
        );
        assert!(error.retryable(), "{error}");
        assert_eq!(error.path(), Some("dubbo/a"));
    }
}

#[tokio::test(start_paused = true)]
async fn unchecked_subscriptions_wait_once_for_an_unresponsive_center() {
    let center = silent("check=false", ConnectionStatus::Connecting);
    let start = Instant::now();
    let mut subscriptions = Vec::new();
    for nth in 0..100 {
        subscriptions.push(center.subscribe(DEFAULT_GROUP, &nth.to_string()).await.unwrap());
    }
    assert!(start.elapsed() < Duration::from_secs(1), "{:?}", start.elapsed());
    assert!(
        subscriptions
            .iter()
            .all(|subscription| !subscription.current().is_known())
    );
}

#[tokio::test(start_paused = true)]
async fn a_request_without_a_response_times_out() {
    let center = silent("timeout=7000", ConnectionStatus::Connected { epoch: 1 });
    let start = Instant::now();
    for outcome in [
        center.get(DEFAULT_GROUP, "a").await.map(drop),
        center.publish(DEFAULT_GROUP, "a", "text").await,
        center.remove(DEFAULT_GROUP, "a").await,
    ] {
        assert_eq!(outcome.unwrap_err().kind(), RegistryErrorKind::TimedOut);
    }
    assert!(
        (21.0..21.1).contains(&start.elapsed().as_secs_f64()),
        "{:?}",
        start.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_retried_after_the_period_and_not_before() {
    let (switches, center) = center("config-retry", "check=false&retry.period=10000");
    switches.put(DEFAULT_GROUP, "a", "text").unwrap();
    switches.fail_requests(3);
    let mut subscription = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    assert!(!subscription.current().is_known());
    let start = Instant::now();
    assert_eq!(changed(&mut subscription).await.text.as_deref(), Some("text"));
    assert_eq!(switches.requests(), 4);
    let took = start.elapsed().as_secs_f64();
    assert!((24.0..36.1).contains(&took), "{took}");
}

#[tokio::test(start_paused = true)]
async fn a_rejected_client_sends_no_requests_until_it_is_accepted() {
    let (switches, center) = center("config-refused", "check=false&retry.period=100");
    switches.reject(Some("wrong password"));
    let mut subscription = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    advance(LONG).await;
    settle().await;
    assert_eq!(switches.requests(), 0);
    let error = center.get(DEFAULT_GROUP, "a").await.unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::Rejected);
    assert!(error.to_string().contains("wrong password"), "{error}");
    switches.put(DEFAULT_GROUP, "a", "text").unwrap();
    switches.reject(None);
    assert_eq!(changed(&mut subscription).await.text.as_deref(), Some("text"));
}

#[tokio::test(start_paused = true)]
async fn known_texts_remain_during_an_outage_and_are_stale_since_its_start() {
    let (switches, center) = center("config-outage", "");
    switches.put(DEFAULT_GROUP, "a", "before").unwrap();
    let mut subscription = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    let start = Instant::now();
    switches.disconnect();
    settle().await;
    advance(LONG).await;
    settle().await;
    let stale = subscription.current();
    assert_eq!(stale.text.as_deref(), Some("before"));
    assert_eq!(stale.freshness, Freshness::Stale { since: start });
    // A later subscriber shares the watch and does not wait.
    let late = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    assert_eq!(late.current(), stale);
    switches.put(DEFAULT_GROUP, "a", "after").unwrap();
    switches.lose_sessions();
    settle().await;
    assert_eq!(subscription.current(), stale);
    switches.reconnect();
    let update = changed(&mut subscription).await;
    assert_eq!(
        (update.text.as_deref(), update.freshness),
        (Some("after"), Freshness::Fresh)
    );
}

#[tokio::test(start_paused = true)]
async fn a_change_of_freshness_causes_no_notification() {
    let (switches, center) = center("config-quiet", "");
    switches.put(DEFAULT_GROUP, "a", "text").unwrap();
    let mut subscription = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    for lose in [false, true] {
        switches.disconnect();
        settle().await;
        assert!(matches!(subscription.current().freshness, Freshness::Stale { .. }));
        if lose {
            switches.lose_sessions();
        }
        switches.reconnect();
        settle().await;
        assert_eq!(subscription.current().freshness, Freshness::Fresh);
    }
    assert!(timeout(LONG, subscription.changed()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn subscribers_of_a_key_share_a_watch_and_the_last_one_ends_it() {
    let (switches, center) = center("config-shared", "");
    let first = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    let second = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    let third = second.clone();
    assert_eq!((switches.watches(), switches.requests()), (1, 1));
    drop((first, second));
    settle().await;
    assert_eq!(switches.watches(), 1);
    drop(third);
    settle().await;
    assert_eq!(switches.watches(), 0);
    assert!(center.is_settled());
}

#[tokio::test(start_paused = true)]
async fn a_failed_or_cancelled_subscription_leaves_no_watch() {
    let (switches, center) = center("config-failed", "timeout=1000&retry.period=100");
    switches.fail_requests(usize::MAX);
    let error = center.subscribe(DEFAULT_GROUP, "a").await.err().unwrap();
    assert_eq!(error.kind(), RegistryErrorKind::Failed);
    let abandoned = timeout(Duration::ZERO, center.subscribe(DEFAULT_GROUP, "b")).await;
    assert!(abandoned.is_err());
    let requests = switches.requests();
    advance(LONG).await;
    settle().await;
    assert!(
        switches.requests() <= requests + 1,
        "{} after {requests}",
        switches.requests()
    );
}

#[tokio::test(start_paused = true)]
async fn the_last_handle_closes_the_session() {
    let (switches, center) = center("config-last", "");
    let subscription = center.subscribe(DEFAULT_GROUP, "a").await.unwrap();
    drop(center);
    settle().await;
    assert_eq!(switches.sessions(), 1);
    drop(subscription);
    settle().await;
    assert_eq!(switches.sessions(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_program_has_one_center_per_address() {
    let centers = ConfigCenterFactory::default();
    let url = |text: &str| ServiceUrl::parse(text).unwrap();
    let one = centers.get(&url("memory://config-one?check=false")).unwrap();
    let same = centers.get(&url("memory://config-one?timeout=1")).unwrap();
    let other = centers.get(&url("memory://config-other")).unwrap();
    assert!(!same.settings().check && other.settings().check);
    assert_eq!(centers.in_use().len(), 2);
    assert_eq!(MemoryConfigCenter::named("config-one").sessions(), 1);
    drop((one, same));
    assert_eq!(centers.in_use().len(), 1);
}

#[tokio::test]
async fn an_unknown_scheme_is_reported_with_the_supported_ones() {
    let url = ServiceUrl::parse("apollo://h:1").unwrap();
    let error = ConfigCenter::builder(&url).build().err().unwrap();
    assert_eq!(error.kind(), RegistryErrorKind::Invalid);
    assert!(
        error.to_string().contains("`memory`, `nacos`, `orana`, `zookeeper`"),
        "{error}"
    );
}

#[test]
fn a_registry_is_also_a_config_center_if_supported_and_not_disabled() {
    let of = |text: &str| ConfigCenter::url_from_registry(&ServiceUrl::parse(text).unwrap());
    assert_eq!(of("zookeeper://h:2181").unwrap().protocol(), Some("zookeeper"));
    assert_eq!(of("memory://name").unwrap().protocol(), Some("memory"));
    assert_eq!(of("multicast://224.5.6.7:1234"), None);
    assert_eq!(of("zookeeper://h:2181?use-as-config-center=false"), None);
}

#[tokio::test(start_paused = true)]
async fn the_number_of_keys_is_limited() {
    let center = silent("check=false&timeout=0", ConnectionStatus::Connecting);
    let mut held = Vec::new();
    let error = loop {
        match center.subscribe(DEFAULT_GROUP, &held.len().to_string()).await {
            Ok(subscription) => held.push(subscription),
            Err(error) => break error,
        }
    };
    assert_eq!((held.len(), error.kind()), (16_384, RegistryErrorKind::Invalid));
    held.pop();
    assert!(center.subscribe(DEFAULT_GROUP, "another").await.is_ok());
}
