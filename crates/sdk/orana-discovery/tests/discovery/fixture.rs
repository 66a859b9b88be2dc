//! A registry in memory, a provider and a consumer, as used by most tests.

use std::time::Duration;

use orana_core::{Category, ServiceUrl};
use orana_discovery::backend::MemoryRegistry;
use orana_discovery::{Notification, Registry, Subscription};

pub(crate) const INTERFACE: &str = "com.a.B";

pub(crate) fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).expect("a url")
}

pub(crate) fn provider(port: u16) -> ServiceUrl {
    url(&format!(
        "dubbo://127.0.0.1:{port}/{INTERFACE}?side=provider&timestamp=1"
    ))
}

pub(crate) fn consumer() -> ServiceUrl {
    url(&format!(
        "consumer://127.0.0.1/{INTERFACE}?category=providers,configurators,routers&side=consumer"
    ))
}

/// A registry with this name and parameters, and the memory registry behind it.
pub(crate) fn registry(name: &str, parameters: &str) -> (MemoryRegistry, Registry) {
    let server = MemoryRegistry::named(name);
    let registry = Registry::builder(&url(&format!("memory://{name}?{parameters}")))
        .build()
        .expect("a registry");
    (server, registry)
}

/// The ports of the known providers.
pub(crate) fn ports(notification: &Notification) -> Vec<u16> {
    let providers = notification.providers().expect("providers are known");
    providers.iter().map(|url| url.port().expect("a port")).collect()
}

/// The ports of the registered providers.
pub(crate) fn registered(server: &MemoryRegistry) -> Vec<u16> {
    let list = server.list(INTERFACE, Category::Providers);
    list.iter().map(|url| url.port().expect("a port")).collect()
}

/// Waits for a condition, at most for `limit`.
pub(crate) async fn within(limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let start = tokio::time::Instant::now();
    while !condition() {
        assert!(start.elapsed() < limit, "not within {limit:?}: {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Waits until the subscriber has exactly these ports.
pub(crate) async fn wait_for_ports(subscription: &mut Subscription, expected: &[u16]) {
    let wait = async {
        while subscription.current().providers().is_none() || ports(&subscription.current()) != expected {
            subscription.changed().await.expect("the registry is open");
        }
    };
    if tokio::time::timeout(Duration::from_secs(30), wait).await.is_err() {
        panic!("expected {expected:?}, got {:?}", subscription.current());
    }
}
