//! Failures are reported and have no lasting effect.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::ConfigCenterUnderTest;
use super::client::{ConfigClient, GROUP, key, subscribe, wait_for_end, wait_for_text};
use crate::backend::ConnectionStatus;
use crate::error::RegistryErrorKind;
use crate::notification::Freshness;
use crate::suite::TestLogin;
use crate::suite::client::{CONNECT_TIMEOUT, CheckResult, DEFAULT_NOTIFICATION_TIME, ensure, wait_connected};

pub(super) async fn invalid(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let center = ConfigClient::connect(product, TestLogin::Anonymous).await?.center()?;
    for (group, key) in [
        ("", "a"),
        (GROUP, ""),
        (GROUP, "../../../zookeeper/quota"),
        (GROUP, "a\0b"),
    ] {
        for outcome in [
            center.subscribe(group, key).await.map(drop),
            center.get(group, key).await.map(drop),
            center.publish(group, key, "text").await,
            center.remove(group, key).await,
        ] {
            match outcome {
                Err(error) if error.kind() == RegistryErrorKind::Invalid => {}
                other => return Err(format!("`{group}` `{key}`: {other:?}").into()),
            }
        }
    }
    Ok(())
}

pub(super) async fn closed(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let party = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let center = party.center()?;
    let mut watching = party.backend.watch(&key("closed")?).await?;
    let mut subscription = subscribe(&center, "closed").await?;
    center.close().await;
    center.close().await;
    wait_for_end(&mut watching, CONNECT_TIMEOUT).await?;
    let told = timeout(CONNECT_TIMEOUT, subscription.changed())
        .await
        .map_err(|_| "the subscription goes on")?;
    ensure(told.is_none(), || format!("{told:?}"))?;
    for outcome in [
        center.get(GROUP, "closed").await.map(drop),
        center.subscribe(GROUP, "closed").await.map(drop),
        party.backend.publish(&key("closed")?, "text").await,
    ] {
        match outcome {
            Err(error) if error.kind() == RegistryErrorKind::Closed && !error.retryable() => {}
            other => return Err(format!("after the close: {other:?}").into()),
        }
    }
    Ok(())
}

pub(super) async fn credentials(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "owned.configurators";
    let owner = ConfigClient::connect(product, TestLogin::Owner).await?;
    owner.publish(K, "mine").await?;
    ensure(owner.get(K).await?.as_deref() == Some("mine"), || {
        "the owner does not see its own text".into()
    })?;

    let client = product.connect(TestLogin::WrongCredentials)?;
    let stranger = ConfigClient {
        backend: client.backend(),
        client,
    };
    let start = Instant::now();
    let center = stranger.center()?;
    for (what, error) in [
        ("publishing", stranger.backend.publish(&key(K)?, "theirs").await.err()),
        ("watching", stranger.backend.watch(&key(K)?).await.err()),
        ("reading", stranger.backend.get(&key(K)?).await.err()),
        ("removing", stranger.backend.remove(&key(K)?).await.err()),
        ("subscribing", center.subscribe(GROUP, K).await.err()),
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
    // Without `check`, the center has no value, and its status does not alternate.
    let unchecked = stranger.center_with(|settings| settings.check = false)?;
    let waiting = subscribe(&unchecked, K).await?;
    let mut link = stranger.backend.connection_status();
    let mut changes = 0;
    while let Ok(Ok(())) = timeout(DEFAULT_NOTIFICATION_TIME * 2, link.changed()).await {
        changes += 1;
        ensure(changes < 5, || format!("the link keeps changing: {:?}", *link.borrow()))?;
    }
    ensure(!waiting.current().is_known(), || format!("{:?}", waiting.current()))?;
    let link = stranger.backend.connection_status().borrow().clone();
    ensure(
        matches!(
            link,
            ConnectionStatus::Connected { .. } | ConnectionStatus::Rejected { .. }
        ),
        || format!("the link is {link:?}"),
    )
}

pub(super) async fn unreachable(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let party = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    party.client.disconnect();
    party.wait_disconnected().await?;
    let name = key("unreachable")?;
    let outcomes = [
        party.backend.publish(&name, "text").await,
        party.backend.watch(&name).await.map(drop),
        party.backend.get(&name).await.map(drop),
        party.backend.remove(&name).await,
    ];
    for outcome in outcomes {
        match outcome {
            Err(error) if error.kind() == RegistryErrorKind::Unreachable && error.retryable() => {}
            other => return Err(format!("during the disconnect: {other:?}").into()),
        }
    }
    party.client.reconnect();
    party.epoch().await?;
    party.publish("unreachable", "text").await?;
    party.remove("unreachable").await
}

pub(super) async fn disconnect(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let writer = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let reader = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let center = reader.center()?;
    for (name, text) in [
        ("disconnect.changed", "before"),
        ("disconnect.gone", "before"),
        ("disconnect.same", "before"),
    ] {
        writer.publish(name, text).await?;
    }
    writer.remove("disconnect.made").await?;
    let mut changed = subscribe(&center, "disconnect.changed").await?;
    let mut gone = subscribe(&center, "disconnect.gone").await?;
    let mut made = subscribe(&center, "disconnect.made").await?;
    let mut same = subscribe(&center, "disconnect.same").await?;
    let before = reader.epoch().await?;

    reader.client.disconnect();
    reader.wait_disconnected().await?;
    let stale = async {
        while !matches!(changed.current().freshness, Freshness::Stale { .. }) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(CONNECT_TIMEOUT, stale)
        .await
        .map_err(|_| "what is known is not stale")?;
    ensure(changed.current().text.as_deref() == Some("before"), || {
        format!("{:?}", changed.current())
    })?;
    // Changes that the client misses, if only this client is disconnected.
    let meanwhile = [
        writer.publish("disconnect.changed", "after").await,
        writer.remove("disconnect.gone").await,
        writer.publish("disconnect.made", "after").await,
    ];
    reader.client.reconnect();
    let after = reader.epoch().await?;
    ensure(after == before, || {
        format!("a short disconnect changed the epoch from {before} to {after}")
    })?;
    if meanwhile.iter().any(Result::is_err) {
        writer.epoch().await?;
        writer.publish("disconnect.changed", "after").await?;
        writer.remove("disconnect.gone").await?;
        writer.publish("disconnect.made", "after").await?;
    }
    wait_for_text(&mut changed, Some("after"), CONNECT_TIMEOUT).await?;
    wait_for_text(&mut gone, None, CONNECT_TIMEOUT).await?;
    wait_for_text(&mut made, Some("after"), CONNECT_TIMEOUT).await?;
    let quiet = timeout(Duration::from_millis(50), same.changed()).await;
    ensure(quiet.is_err(), || "notified without a change".into())?;
    ensure(same.current().freshness == Freshness::Fresh, || {
        format!("{:?}", same.current())
    })?;
    // The watches are still active.
    for (subscription, name) in [(&mut changed, "disconnect.changed"), (&mut gone, "disconnect.gone")] {
        writer.publish(name, "later").await?;
        wait_for_text(subscription, Some("later"), CONNECT_TIMEOUT).await?;
    }
    for name in [
        "disconnect.changed",
        "disconnect.gone",
        "disconnect.made",
        "disconnect.same",
    ] {
        writer.remove(name).await?;
    }
    Ok(())
}

pub(super) async fn expired(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let writer = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let reader = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let center = reader.center()?;
    writer.publish("expired", "before").await?;
    let mut watching = reader.backend.watch(&key("expired")?).await?;
    let mut subscription = subscribe(&center, "expired").await?;
    let mut absent = subscribe(&center, "expired.absent").await?;
    let before = reader.epoch().await?;
    let (expired, written) = tokio::join!(
        reader.client.expire_session(),
        writer.publish_with_retry("expired", "after")
    );
    expired?;
    written?;
    wait_for_end(&mut watching, CONNECT_TIMEOUT).await?;
    wait_connected(reader.backend.connection_status(), before).await?;
    wait_for_text(&mut subscription, Some("after"), CONNECT_TIMEOUT).await?;
    // The new watches are active.
    let settled = async {
        while !center.is_settled() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(CONNECT_TIMEOUT, settled)
        .await
        .map_err(|_| "not everything is watched again")?;
    writer.publish_with_retry("expired.absent", "made").await?;
    wait_for_text(&mut absent, Some("made"), CONNECT_TIMEOUT).await?;
    writer.remove("expired").await?;
    writer.remove("expired.absent").await?;
    wait_for_text(&mut subscription, None, CONNECT_TIMEOUT).await?;
    wait_for_text(&mut absent, None, CONNECT_TIMEOUT).await.map(drop)
}

pub(super) async fn restart(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let writer = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let reader = ConfigClient::connect(product, TestLogin::Anonymous).await?;
    let center = reader.center()?;
    writer.publish("restart", "before").await?;
    let mut subscription = subscribe(&center, "restart").await?;
    let mut absent = subscribe(&center, "restart.absent").await?;
    product.restart().await?;
    ensure(subscription.current().text.as_deref() == Some("before"), || {
        format!("the restart cost the text: {:?}", subscription.current())
    })?;
    writer.publish_with_retry("restart", "after").await?;
    wait_for_text(&mut subscription, Some("after"), CONNECT_TIMEOUT).await?;
    writer.publish_with_retry("restart.absent", "made").await?;
    wait_for_text(&mut absent, Some("made"), CONNECT_TIMEOUT).await?;
    writer.publish("restart", "later").await?;
    wait_for_text(&mut subscription, Some("later"), CONNECT_TIMEOUT).await?;
    writer.remove("restart").await?;
    writer.remove("restart.absent").await?;
    wait_for_text(&mut subscription, None, CONNECT_TIMEOUT).await.map(drop)
}
