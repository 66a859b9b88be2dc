//! Published texts are visible to subscribers.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::ConfigCenterUnderTest;
use super::client::{ConfigClient, GROUP, key, subscribe, wait_for_text};
use crate::notification::Freshness;
use crate::suite::TestLogin;
use crate::suite::client::{CONNECT_TIMEOUT, CheckResult, ensure};

pub(super) async fn seen(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "seen.tag-router";
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center()?;
    let mut subscription = subscribe(&center, K).await?;
    let first = subscription.current();
    ensure(first.text.is_none() && first.freshness == Freshness::Fresh, || {
        format!("before anything was published: {first:?}")
    })?;
    for text in [Some("one"), Some("two"), None] {
        match text {
            Some(text) => writer.publish(K, text).await?,
            None => writer.remove(K).await?,
        }
        wait_for_text(&mut subscription, text, CONNECT_TIMEOUT).await?;
    }
    writer.remove(K).await?;
    writer.publish(K, "three").await?;
    wait_for_text(&mut subscription, Some("three"), CONNECT_TIMEOUT).await?;
    // A later subscriber shares the known value.
    let other = subscribe(&center, K).await?;
    ensure(other.current().text.as_deref() == Some("three"), || {
        format!("a second subscriber: {:?}", other.current())
    })?;
    writer.remove(K).await
}

pub(super) async fn first_word(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let (writer, reader) = two_clients(product).await?;
    writer.publish("first.there", "text").await?;
    for (name, expected) in [("first.there", Some("text")), ("first.absent", None)] {
        let mut watching = reader.backend.watch(&key(name)?).await?;
        let word = watching.try_recv().ok_or("no first value")??;
        ensure(word.as_deref() == expected, || format!("{name}: {word:?}"))?;
        ensure(watching.try_recv().is_none(), || format!("{name}: reported twice"))?;
    }
    writer.remove("first.there").await
}

pub(super) async fn lookup(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center()?;
    let get = async |name: &str| CheckResult::Ok(center.get(GROUP, name).await?);
    ensure(get("read").await?.is_none(), || "before it was published".into())?;
    writer.publish("read", "a=b\n").await?;
    ensure(get("read").await?.as_deref() == Some("a=b\n"), || {
        "after it was published".into()
    })?;
    center.publish(GROUP, "read", "c=d").await?;
    ensure(writer.get("read").await?.as_deref() == Some("c=d"), || {
        "after it was changed".into()
    })?;
    center.remove(GROUP, "read").await?;
    ensure(writer.get("read").await?.is_none(), || "after it was removed".into())
}

pub(super) async fn empty(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "empty.condition-router";
    let (writer, reader) = two_clients(product).await?;
    writer.publish(K, "text").await?;
    let mut subscription = subscribe(&reader.center()?, K).await?;
    writer.publish(K, "").await?;
    wait_for_text(&mut subscription, None, CONNECT_TIMEOUT).await?;
    ensure(writer.get(K).await?.is_none(), || "it can still be read".into())?;
    writer.remove(K).await
}

pub(super) async fn many(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const KEYS: usize = 200;
    let name = |nth: usize| format!("com.example.many.Service{nth}::.configurators");
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center()?;
    let mut subscriptions = Vec::new();
    for nth in 0..KEYS {
        subscriptions.push(subscribe(&center, &name(nth)).await?);
    }
    for nth in 0..KEYS {
        writer.publish(&name(nth), &nth.to_string()).await?;
    }
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    for (nth, subscription) in subscriptions.iter_mut().enumerate() {
        let left = deadline.saturating_duration_since(Instant::now());
        wait_for_text(subscription, Some(&nth.to_string()), left).await?;
    }
    writer.publish(&name(77), "changed").await?;
    let [subscription, other] = subscriptions.get_disjoint_mut([77, 78])?;
    wait_for_text(subscription, Some("changed"), CONNECT_TIMEOUT).await?;
    ensure(
        timeout(Duration::from_millis(50), other.changed()).await.is_err(),
        || "another key was reported too".into(),
    )?;
    for nth in 0..KEYS {
        writer.remove(&name(nth)).await?;
    }
    for subscription in &mut subscriptions {
        wait_for_text(subscription, None, CONNECT_TIMEOUT).await?;
    }
    Ok(())
}

pub(super) async fn burst(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "storm.configurators";
    const CHANGES: u32 = 300;
    let (writer, reader) = two_clients(product).await?;
    let mut subscription = subscribe(&reader.center()?, K).await?;
    let written = async {
        for change in 1..=CHANGES {
            writer.publish(K, &change.to_string()).await?;
        }
        CheckResult::Ok(())
    };
    let read = async {
        let mut last = 0;
        while last < CHANGES {
            let told = timeout(CONNECT_TIMEOUT, subscription.changed()).await;
            let value = told.map_err(|_| format!("nothing after {last}"))?.ok_or("closed")?;
            let change = value.text.as_deref().unwrap_or("0").parse()?;
            ensure(change > last, || format!("{change} after {last}"))?;
            last = change;
        }
        CheckResult::Ok(())
    };
    let (written, read) = tokio::join!(written, read);
    written.and(read)?;
    writer.remove(K).await
}

pub(super) async fn long(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "long.condition-router";
    let (writer, reader) = two_clients(product).await?;
    let mut subscription = subscribe(&reader.center()?, K).await?;
    // Just below the limit of ZooKeeper.
    let text: String = ('a'..='z').cycle().take(1_000_000).collect();
    writer.publish(K, &text).await?;
    wait_for_text(&mut subscription, Some(&text), CONNECT_TIMEOUT).await?;
    writer.remove(K).await
}

pub(super) async fn over_the_limit(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "limit.tag-router";
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center_with(|settings| settings.max_length = 1000)?;
    writer.publish(K, "short").await?;
    let mut subscription = subscribe(&center, K).await?;
    let over = "x".repeat(1001);
    writer.publish(K, &over).await?;
    let told = timeout(CONNECT_TIMEOUT, subscription.changed()).await;
    let value = told.map_err(|_| "it was not reported")?.ok_or("closed")?;
    ensure(
        value.text.as_deref() == Some("short") && value.problem.is_some(),
        || format!("{value:?}"),
    )?;
    for outcome in [
        center.get(GROUP, K).await.map(drop),
        center.publish(GROUP, K, &over).await,
    ] {
        let error = outcome.err().ok_or("the text was accepted")?;
        ensure(error.to_string().contains("1001 bytes"), || error.to_string())?;
    }
    writer.publish(K, &"y".repeat(1000)).await?;
    let value = wait_for_text(&mut subscription, Some(&"y".repeat(1000)), CONNECT_TIMEOUT).await?;
    ensure(value.problem.is_none(), || format!("{:?}", value.problem))?;
    writer.remove(K).await
}

pub(super) async fn special_characters(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const TEXT: &str = "\u{feff}größe: 100%\r\n\t# 測試 \u{1f600} \\ \" ' : {} \u{7f}\n\n";
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center()?;
    for name in [
        "com.example.odd.I:1.0.0:g1.condition-router",
        "com.example.odd.I$Inner::.tag-router",
        "a b  c",
        "50% + 50%2F?&=#;,@",
        "größe-測試",
        "shop/dubbo.properties",
        "-",
        "...",
    ] {
        let mut subscription = subscribe(&center, name).await?;
        writer.publish(name, TEXT).await?;
        wait_for_text(&mut subscription, Some(TEXT), CONNECT_TIMEOUT).await?;
        writer.remove(name).await?;
        wait_for_text(&mut subscription, None, CONNECT_TIMEOUT).await?;
    }
    Ok(())
}

pub(super) async fn below(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center()?;
    let mut above = subscribe(&center, "above").await?;
    let mut below = subscribe(&center, "above/below").await?;
    writer.publish("above/below", "two").await?;
    wait_for_text(&mut below, Some("two"), CONNECT_TIMEOUT).await?;
    wait_for_text(&mut above, None, CONNECT_TIMEOUT).await?;
    writer.publish("above", "one").await?;
    wait_for_text(&mut above, Some("one"), CONNECT_TIMEOUT).await?;
    writer.remove("above").await?;
    wait_for_text(&mut above, None, CONNECT_TIMEOUT).await?;
    ensure(below.current().text.as_deref() == Some("two"), || {
        "the other key was removed too".into()
    })?;
    writer.remove("above/below").await
}

pub(super) async fn unsubscribed(product: &dyn ConfigCenterUnderTest) -> CheckResult {
    const K: &str = "unsubscribed.migration";
    let (writer, reader) = two_clients(product).await?;
    let center = reader.center()?;
    for round in 0..20 {
        let text = round.to_string();
        let mut subscription = subscribe(&center, K).await?;
        writer.publish(K, &text).await?;
        wait_for_text(&mut subscription, Some(&text), CONNECT_TIMEOUT).await?;
        drop(subscription);
        ensure(center.is_settled(), || "a watch is still active".into())?;
    }
    writer.remove(K).await
}

/// A writing and a reading client.
async fn two_clients(product: &dyn ConfigCenterUnderTest) -> CheckResult<(ConfigClient, ConfigClient)> {
    Ok((
        ConfigClient::connect(product, TestLogin::Anonymous).await?,
        ConfigClient::connect(product, TestLogin::Anonymous).await?,
    ))
}
