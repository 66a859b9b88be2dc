//! Failures are reported and have no lasting effect.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::super::client::{
    CONNECT_TIMEOUT, CheckResult, RegistryClient, ensure, provider, query_all_categories, url, wait_connected,
    wait_limit,
};
use super::super::{RegistryUnderTest, TestCapability, TestLogin};
use super::two_clients;
use crate::backend::ConnectionStatus;
use crate::error::RegistryErrorKind;

/// The tolerance for time limits that are measured only once.
const MEASUREMENT_TOLERANCE: Duration = Duration::from_secs(2);

pub(super) async fn invalid(product: &dyn RegistryUnderTest) -> CheckResult {
    let client = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    for text in [
        "dubbo://127.0.0.1:1",
        "dubbo://127.0.0.1:1/com.example.suite.I?category=mine",
    ] {
        match client.backend.register(&url(text)?).await {
            Err(error) if error.kind() == RegistryErrorKind::Invalid => {}
            other => return Err(format!("`{text}`: {other:?}").into()),
        }
    }
    Ok(())
}

pub(super) async fn closed(product: &dyn RegistryUnderTest) -> CheckResult {
    let client = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    let mut collector = client.watch(&query_all_categories("com.example.suite.Closed")?).await?;
    client.backend.close().await;
    client.backend.close().await;
    collector.wait_for_end(CONNECT_TIMEOUT).await?;
    match client.backend.register(&provider("com.example.suite.Closed", 1)?).await {
        Err(error) if error.kind() == RegistryErrorKind::Closed && !error.retryable() => Ok(()),
        other => Err(format!("after the close: {other:?}").into()),
    }
}

pub(super) async fn credentials(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Credentials";
    let owner = RegistryClient::connect(product, TestLogin::Owner).await?;
    owner.register(&provider(I, 1)?).await?;
    ensure(
        owner.watch(&query_all_categories(I)?).await?.ports(I) == Some(vec![1]),
        || "the owner does not see its own url".into(),
    )?;

    let stranger = product.connect(TestLogin::WrongCredentials)?;
    let backend = stranger.backend();
    let start = Instant::now();
    for (what, error) in [
        ("registering", backend.register(&provider(I, 2)?).await.err()),
        ("subscribing", backend.watch(&query_all_categories(I)?).await.err()),
        ("looking up", backend.lookup(&query_all_categories(I)?).await.err()),
    ] {
        let error = error.ok_or_else(|| format!("{what} was allowed"))?;
        ensure(
            error.kind() == RegistryErrorKind::Rejected && !error.retryable(),
            || format!("{what}: {error} ({:?})", error.kind()),
        )?;
    }
    ensure(start.elapsed() < CONNECT_TIMEOUT / 2, || {
        format!("it took {:?} to be refused", start.elapsed())
    })?;
    let mut status = backend.connection_status();
    status.mark_unchanged();
    let mut changes = 0;
    // A rejected client keeps retrying with backoff, so only the changes within a fixed time count.
    let end = Instant::now() + product.notification_time() * 2;
    while let Ok(Ok(())) = timeout(end.saturating_duration_since(Instant::now()), status.changed()).await {
        changes += 1;
        ensure(changes < 5, || {
            format!("the link keeps changing: {:?}", *status.borrow())
        })?;
    }
    let status = backend.connection_status().borrow().clone();
    ensure(
        matches!(
            status,
            ConnectionStatus::Connected { .. } | ConnectionStatus::Rejected { .. }
        ),
        || format!("the link is {status:?}"),
    )
}

pub(super) async fn disconnect(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Cut";
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    registrant.register(&provider(I, 1)?).await?;
    subscriber.register(&provider(I, 2)?).await?;
    collector.wait_for_ports(I, &[1, 2], wait_limit(product)).await?;
    let before = subscriber.epoch().await?;

    subscriber.client.disconnect();
    subscriber.wait_disconnected().await?;
    // A change that the client misses, if only this client is disconnected.
    let meanwhile = registrant.backend.register(&provider(I, 3)?).await;
    let gone = registrant.backend.unregister(&provider(I, 1)?).await;
    subscriber.client.reconnect();
    let after = subscriber.epoch().await?;
    ensure(after == before, || {
        format!("a short disconnect changed the epoch from {before} to {after}")
    })?;
    registrant.epoch().await?;
    if meanwhile.is_err() {
        registrant.register(&provider(I, 3)?).await?;
    }
    if gone.is_err() {
        registrant.unregister(&provider(I, 1)?).await?;
    }
    collector.wait_for_ports(I, &[2, 3], CONNECT_TIMEOUT).await?;
    // The watch is still active.
    registrant.register(&provider(I, 4)?).await?;
    collector.wait_for_ports(I, &[2, 3, 4], wait_limit(product)).await
}

pub(super) async fn unreachable(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Unreachable";
    let client = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    client.client.disconnect();
    client.wait_disconnected().await?;
    let rejected = client.backend.register(&provider(I, 1)?).await;
    let unseen = client.backend.watch(&query_all_categories(I)?).await.map(drop);
    for outcome in [rejected, unseen] {
        match outcome {
            Err(error) if error.kind() == RegistryErrorKind::Unreachable && error.retryable() => {}
            other => return Err(format!("during the disconnect: {other:?}").into()),
        }
    }
    client.client.reconnect();
    client.epoch().await?;
    client.register(&provider(I, 1)?).await
}

pub(super) async fn expired(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Expired";
    let (registrant, subscriber) = two_clients(product).await?;
    registrant.register(&provider(I, 1)?).await?;
    let mut collector = registrant.watch(&query_all_categories(I)?).await?;
    let before = registrant.epoch().await?;
    registrant.client.expire_session().await?;
    collector.wait_for_end(CONNECT_TIMEOUT).await?;
    wait_connected(registrant.backend.connection_status(), before).await?;

    subscriber.epoch().await?;
    let mut other = subscriber.watch_with_retry(I).await?;
    other
        .wait_for_ports(I, &[], product.expiry_time() + wait_limit(product))
        .await?;
    registrant.register(&provider(I, 1)?).await?;
    let mut collector = registrant.watch(&query_all_categories(I)?).await?;
    collector.wait_for_ports(I, &[1], wait_limit(product)).await?;
    other.wait_for_ports(I, &[1], wait_limit(product)).await
}

pub(super) async fn crash(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Death";
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    registrant.register(&provider(I, 1)?).await?;
    subscriber.register(&provider(I, 2)?).await?;
    collector.wait_for_ports(I, &[1, 2], wait_limit(product)).await?;
    let RegistryClient { client, backend } = registrant;
    drop(backend);
    client.crash();
    collector
        .wait_for_ports(
            I,
            &[2],
            product.expiry_time() + product.notification_time() + MEASUREMENT_TOLERANCE,
        )
        .await
}

pub(super) async fn restart(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Restart";
    let (registrant, subscriber) = two_clients(product).await?;
    let persistent = product.supports(TestCapability::PersistentUrls);
    let stays = url(&format!(
        "dubbo://127.0.0.1:9/{I}?dynamic={}&interface={I}",
        !persistent
    ))?;
    registrant.register(&stays).await?;
    registrant.register(&provider(I, 1)?).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    collector.wait_for_ports(I, &[1, 9], wait_limit(product)).await?;
    let before = (registrant.epoch().await?, subscriber.epoch().await?);

    product.restart().await?;
    // The session may have survived. In a new one, register everything again, as the policy does.
    registrant.register_with_retry(&stays).await?;
    if registrant.epoch().await? != before.0 {
        registrant.register(&provider(I, 1)?).await?;
    }
    let other = subscriber.watch_with_retry(I).await?;
    if subscriber.epoch().await? != before.1 {
        collector.wait_for_end(CONNECT_TIMEOUT).await?;
        collector = other;
    }
    collector.wait_for_ports(I, &[1, 9], CONNECT_TIMEOUT).await?;
    registrant.register(&provider(I, 2)?).await?;
    let message = collector.wait_for_ports(I, &[1, 2, 9], wait_limit(product)).await;
    registrant.unregister(&stays).await?;
    message
}
