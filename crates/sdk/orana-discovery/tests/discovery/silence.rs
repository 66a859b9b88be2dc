//! A registry that does not respond or is unreachable for a long time: callers wait only once, and the
//! log does not grow.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};
use orana_discovery::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver};
use orana_discovery::{Freshness, Registry, RegistryError, RegistryErrorKind, ServiceQuery, ServiceSnapshot};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tracing::span;

use crate::fixture::*;

/// The maximum wait of an unchecked request, on the paused clock and with a tolerance.
const MAX_WAIT: Duration = Duration::from_millis(600);
const NO_WAIT: Duration = Duration::from_millis(50);

/// Never responds. The test sets its connection status.
struct UnresponsiveBackend(watch::Sender<ConnectionStatus>);

impl RegistryBackend for UnresponsiveBackend {
    fn register<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(std::future::pending())
    }

    fn unregister<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(std::future::pending())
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
        Box::pin(std::future::ready(()))
    }
}

fn unresponsive_registry(parameters: &str, status: &watch::Sender<ConnectionStatus>) -> Registry {
    let status = status.clone();
    Registry::builder(&url(&format!("mute://h:1?{parameters}")))
        .backend("mute", move |_| Ok(Arc::new(UnresponsiveBackend(status.clone()))))
        .build()
        .expect("a registry")
}

fn consumer_of(number: usize) -> ServiceUrl {
    url(&format!(
        "consumer://127.0.0.1/com.a.B{number}?category=providers,configurators,routers&side=consumer"
    ))
}

#[tokio::test(start_paused = true)]
async fn many_services_together_wait_once_for_an_unresponsive_registry() {
    let registry = unresponsive_registry("check=false", &watch::Sender::new(ConnectionStatus::Connecting));
    let start = Instant::now();
    let mut subscriptions = Vec::new();
    for number in 0..20 {
        let subscription = registry.subscribe(&consumer_of(number)).await.unwrap();
        assert_eq!(subscription.current().freshness, Freshness::NotReady);
        subscriptions.push(subscription);
    }
    let registration = registry.register(&provider(1)).await.unwrap();
    assert!(start.elapsed() < MAX_WAIT, "{:?}", start.elapsed());
    drop((subscriptions, registration));
}

#[tokio::test(start_paused = true)]
async fn cached_services_wait_once_for_an_unresponsive_registry() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    let known: String = (0..20)
        .map(|number| format!("com.a.B{number}=dubbo\\://10.0.0.1\\:20880/com.a.B{number}?side\\=provider\n"))
        .collect();
    fs::write(&file, known).unwrap();
    let registry = unresponsive_registry(
        &format!("file={}", file.display()),
        &watch::Sender::new(ConnectionStatus::Connecting),
    );
    let start = Instant::now();
    let mut subscriptions = Vec::new();
    for number in 0..20 {
        let subscription = registry.subscribe(&consumer_of(number)).await.unwrap();
        assert_eq!(ports(&subscription.current()), [20880]);
        assert_eq!(subscription.current().freshness, Freshness::FromDisk);
        subscriptions.push(subscription);
    }
    assert!(start.elapsed() < MAX_WAIT, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_checked_request_has_its_complete_timeout() {
    let status = watch::Sender::new(ConnectionStatus::Connecting);
    let registry = unresponsive_registry("timeout=3000", &status);
    sleep(Duration::from_secs(10)).await;
    let start = Instant::now();
    let error = registry.subscribe(&consumer()).await.err().expect("an error");
    assert_eq!(error.kind(), RegistryErrorKind::Unreachable);
    assert_eq!(start.elapsed(), Duration::from_secs(3));
}

#[tokio::test(start_paused = true)]
async fn requests_wait_again_after_a_reconnect() {
    let status = watch::Sender::new(ConnectionStatus::Connecting);
    let registry = unresponsive_registry("check=false", &status);
    sleep(Duration::from_secs(10)).await;
    let start = Instant::now();
    let _early = registry.subscribe(&consumer_of(0)).await.unwrap();
    assert!(start.elapsed() < NO_WAIT, "{:?}", start.elapsed());
    status.send_replace(ConnectionStatus::Connected { epoch: 1 });
    let start = Instant::now();
    let _late = registry.subscribe(&consumer_of(1)).await.unwrap();
    assert_eq!(
        start.elapsed(),
        Duration::from_millis(500),
        "the registry may respond now"
    );
}

#[tokio::test(start_paused = true)]
async fn a_long_outage_causes_one_warning() {
    let warnings = Arc::new(AtomicUsize::new(0));
    // With only one dispatcher, `tracing` lets the thread of another test disable a call site for all.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let _log = tracing::subscriber::set_default(Log(Arc::clone(&warnings)));
    let status = watch::Sender::new(ConnectionStatus::Connecting);
    let registry = unresponsive_registry("check=false", &status);
    let _subscription = registry.subscribe(&consumer()).await.unwrap();
    for attempt in 0..1000 {
        let reason = Arc::from(format!("attempt {attempt}: connection refused"));
        status.send_replace(ConnectionStatus::Disconnected { reason });
        sleep(Duration::from_secs(3)).await;
    }
    assert_eq!(warnings.load(Ordering::Relaxed), 1);
    // Connected but without responses: all requests fail repeatedly in the same way.
    status.send_replace(ConnectionStatus::Connected { epoch: 1 });
    sleep(Duration::from_secs(3600)).await;
    let logged = warnings.load(Ordering::Relaxed);
    assert_eq!(logged, 3, "one for the subscription and one for the registration");
    status.send_replace(ConnectionStatus::Disconnected { reason: "reset".into() });
    sleep(Duration::from_secs(1)).await;
    assert_eq!(warnings.load(Ordering::Relaxed), logged + 1);
}

/// Counts warnings.
struct Log(Arc<AtomicUsize>);

impl tracing::Subscriber for Log {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() <= tracing::Level::WARN
    }

    fn event(&self, _: &tracing::Event<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
