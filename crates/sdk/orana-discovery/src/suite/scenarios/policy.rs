//! The backend together with the policy: registration and subscription through [`Registry`], as in
//! programs.

use std::sync::Arc;
use std::time::Duration;

use orana_core::{Category, ServiceUrl};
use tokio::time::{Instant, sleep, timeout};

use super::super::client::{
    CONNECT_TIMEOUT, CheckResult, RegistryClient, ensure, provider, query_all_categories, url, wait_limit,
};
use super::super::{RegistryUnderTest, TestCapability, TestLogin};
use super::two_clients;
use crate::provider_cache::OnEmpty;
use crate::reconciler::RetryPolicy;
use crate::registry::Registry;
use crate::settings::RegistrySettings;
use crate::subscription::Subscription;

/// The longest outage, in session timeouts.
pub(in super::super) const OUTAGE_FACTOR: u32 = 3;

/// The product loses all data while the clients stay connected. Everything must be registered again
/// within the recovery time.
pub(super) async fn data_loss(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Wipe";
    let (registrant, subscriber) = two_clients(product).await?;
    let (registrant, subscriber) = (registry_of(&registrant)?, registry_of(&subscriber)?);
    let dynamic = !product.supports(TestCapability::PersistentUrls);
    let kept = url(&format!("dubbo://127.0.0.1:9/{I}?dynamic={dynamic}&interface={I}"))?;
    let mut held = vec![registrant.register(&kept).await?];
    for port in 1..=3 {
        let registration = registrant.register(&provider(I, port)?).await;
        held.push(registration?);
    }
    let mut subscription = subscribe(&subscriber, I).await?;
    wait_for_providers(&mut subscription, &[1, 2, 3, 9], wait_limit(product)).await?;

    product.delete_all_data().await?;
    let late = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    late.register_with_retry(&provider(I, 4)?).await?;
    // A new subscriber has no cached list, so it sees the real data.
    let mut collector = late.watch_with_retry(I).await?;
    let all = [1, 2, 3, 4, 9];
    collector.wait_for_ports(I, &all, product.recovery_time()).await?;
    wait_for_providers(&mut subscription, &all, wait_limit(product)).await?;
    // Changes still work.
    let gone = held.pop().ok_or("nothing is registered")?;
    gone.unregister().await?;
    collector.wait_for_ports(I, &[1, 2, 4, 9], wait_limit(product)).await?;
    wait_for_providers(&mut subscription, &[1, 2, 4, 9], wait_limit(product)).await?;
    let kept = held.swap_remove(0);
    Ok(kept.unregister().await?)
}

/// Another client unregisters the URL of a running program. Either the product ignores that, or the program
/// registers the URL again.
pub(super) async fn foreign_removal(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Removed";
    let (registrant, other) = two_clients(product).await?;
    let registrant = registry_of(&registrant)?;
    let _removed = registrant.register(&provider(I, 1)?).await?;
    let _kept = registrant.register(&provider(I, 2)?).await?;
    let mut collector = other.watch_with_retry(I).await?;
    collector.wait_for_ports(I, &[1, 2], wait_limit(product)).await?;

    other.unregister(&provider(I, 1)?).await?;
    // A list with this URL is newer than the removal.
    other.register(&provider(I, 3)?).await?;
    collector.wait_for_ports(I, &[1, 2, 3], product.recovery_time()).await
}

/// The network fails for much longer than a session. Afterwards the desired state must be restored.
pub(super) async fn outage(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Outage";
    let (one, other) = two_clients(product).await?;
    let (registrant, subscriber) = (registry_of(&one)?, registry_of(&other)?);
    let registration = registrant.register(&provider(I, 1)?).await;
    let _registration = registration?;
    let mut subscription = subscribe(&subscriber, I).await?;
    wait_for_providers(&mut subscription, &[1], wait_limit(product)).await?;

    one.client.disconnect();
    other.client.disconnect();
    one.wait_disconnected().await?;
    other.wait_disconnected().await?;
    sleep(product.expiry_time().max(product.notification_time()) * OUTAGE_FACTOR).await;
    // An outage must not remove known providers.
    ensure(ports(&subscription) == [1], || {
        format!("without a connection {:?} are left", ports(&subscription))
    })?;
    one.client.reconnect();
    other.client.reconnect();
    one.epoch().await?;
    other.epoch().await?;
    let late = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    late.register_with_retry(&provider(I, 2)?).await?;
    let mut collector = late.watch_with_retry(I).await?;
    collector.wait_for_ports(I, &[1, 2], product.recovery_time()).await?;
    wait_for_providers(&mut subscription, &[1, 2], CONNECT_TIMEOUT).await
}

/// A registry with the backend of a client. It accepts all lists immediately, so the cache hides
/// nothing.
fn registry_of(client: &RegistryClient) -> CheckResult<Registry> {
    let backend = Arc::clone(&client.backend);
    let settings = RegistrySettings {
        check: true,
        timeout: CONNECT_TIMEOUT,
        retry: RetryPolicy {
            period: Duration::from_millis(200),
            times: None,
        },
        merge_window: Duration::ZERO,
        on_empty: OnEmpty::Trust,
        recovery_grace: Duration::ZERO,
        cache: None,
    };
    let registry = Registry::builder(&url("suite://contract")?)
        .backend("suite", move |_| Ok(Arc::clone(&backend)))
        .settings(settings);
    Ok(registry.build()?)
}

async fn subscribe(registry: &Registry, interface: &str) -> CheckResult<Subscription> {
    let subscriber = query_all_categories(interface)?
        .to_url()
        .edit()
        .set("register", "false")
        .build();
    Ok(registry.subscribe(&subscriber).await?)
}

fn ports(subscription: &Subscription) -> Vec<u16> {
    let current = subscription.current();
    let providers = current.list(Category::Providers).map(|list| &list.urls);
    let mut ports: Vec<u16> = providers
        .into_iter()
        .flat_map(|urls| urls.iter())
        .filter_map(ServiceUrl::port)
        .collect();
    ports.sort_unstable();
    ports
}

/// Waits until the providers have exactly these sorted ports.
async fn wait_for_providers(subscription: &mut Subscription, wanted: &[u16], limit: Duration) -> CheckResult {
    let deadline = Instant::now() + limit;
    while ports(subscription) != wanted {
        let left = deadline.saturating_duration_since(Instant::now());
        match timeout(left, subscription.changed()).await {
            Ok(Some(_)) => {}
            Ok(None) => return Err("the subscription ended".into()),
            Err(_) => {
                let actual = ports(subscription);
                return Err(format!("{actual:?} instead of {wanted:?} after {limit:?}").into());
            }
        }
    }
    Ok(())
}
