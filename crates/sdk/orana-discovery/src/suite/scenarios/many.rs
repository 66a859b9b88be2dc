//! Many providers of one service, many services, and several processes at one address.

use std::sync::Arc;

use futures_util::future::join_all;
use orana_core::{Category, ServiceUrl};
use tokio::time::sleep;

use super::super::client::{
    CheckResult, RegistryClient, SnapshotCollector, ensure, parse_query, provider, query_all_categories, url,
    wait_limit,
};
use super::super::{RegistryUnderTest, TestCapability, TestLogin};
use super::two_clients;

/// The number of providers, and of processes that register them.
const PROVIDERS: (usize, usize) = (2000, 8);

/// The same unless the environment variable `SUITE` is `long`.
const FEWER_PROVIDERS: (usize, usize) = (400, 8);

/// The number of services of one process.
const SERVICES: usize = 500;

pub(super) async fn providers(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Many";
    let subscriber = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    let is_long = std::env::var("SUITE").is_ok_and(|form| form == "long");
    let (count, registrants) = if is_long { PROVIDERS } else { FEWER_PROVIDERS };
    let mut parties = Vec::new();
    for _ in 0..registrants {
        parties.push(RegistryClient::connect(product, TestLogin::Anonymous).await?);
    }
    let mut all = Vec::new();
    for port in 1..=count {
        all.push(provider(I, port)?);
    }
    let shares = all.chunks(count / registrants).zip(&parties);
    let registering = shares.flat_map(|(urls, client)| urls.iter().map(|url| client.register(url)));
    for registered in join_all(registering).await {
        registered?;
    }
    let mut ports = Vec::new();
    for url in &all {
        ports.extend(url.port());
    }
    collector.wait_for_ports(I, &ports, wait_limit(product)).await?;
    let late = subscriber.watch(&query_all_categories(I)?).await?;
    ensure(late.ports(I).map(|ports| ports.len()) == Some(count), || {
        "a later watch does not have them".into()
    })?;
    // One provider disappears, the others remain.
    if let (Some(gone), Some(client)) = (all.first(), parties.first()) {
        client.unregister(gone).await?;
        ports.retain(|port| Some(*port) != gone.port());
    }
    collector.wait_for_ports(I, &ports, wait_limit(product)).await?;
    // A process disappears with all its URLs.
    if let Some(client) = parties.pop() {
        client.backend.close().await;
        ports.retain(|port| usize::from(*port) <= count - count / registrants);
    }
    // Closing takes a few seconds. On a busy host, the rest expires.
    collector
        .wait_for_ports(I, &ports, wait_limit(product) + product.expiry_time())
        .await
}

pub(super) async fn services(product: &dyn RegistryUnderTest) -> CheckResult {
    let (registrant, subscriber) = two_clients(product).await?;
    let interfaces: Vec<String> = (1..=SERVICES)
        .map(|nth| format!("com.example.suite.services.S{nth}"))
        .collect();
    let every = parse_query("admin://h/*?interface=*&group=*&version=*&classifier=*&enabled=*&category=providers")?;
    let mut collector = subscriber.watch(&every).await?;
    let mut urls = Vec::new();
    for (port, interface) in (1..).zip(&interfaces) {
        urls.push(provider(interface, port)?);
    }
    for registered in join_all(urls.iter().map(|url| registrant.register(url))).await {
        registered?;
    }
    let missing = |lists: &SnapshotCollector| {
        let lists = |url: &ServiceUrl| lists.list(url.interface().unwrap_or_default(), Category::Providers);
        let is_listed = |list: &Arc<[ServiceUrl]>, url: &ServiceUrl| {
            let mut listed = list.iter().map(ServiceUrl::provider_id);
            listed.any(|listed| listed == url.provider_id())
        };
        let is_missing = |url: &&ServiceUrl| lists(url).is_none_or(|list| !is_listed(list, url));
        urls.iter().filter(is_missing).count()
    };
    let difference = |lists: &SnapshotCollector| format!("{} of {SERVICES} missing", missing(lists));
    collector
        .wait_until(wait_limit(product), |lists| missing(lists) == 0, difference)
        .await?;
    // A consumer of many services has one watch for each.
    let questions: Vec<_> = interfaces
        .iter()
        .map(|interface| query_all_categories(interface))
        .collect::<Result<_, _>>()?;
    let mut readers = Vec::new();
    for collector in join_all(questions.iter().map(|question| subscriber.watch(question))).await {
        readers.push(collector?);
    }
    for ((collector, interface), url) in readers.iter_mut().zip(&interfaces).zip(&urls) {
        collector
            .wait_for_ports(interface, url.port().as_slice(), wait_limit(product))
            .await?;
    }
    // Each watch reports the changes of its own service.
    if let (Some(collector), Some(interface), Some(url)) = (readers.last_mut(), interfaces.last(), urls.last()) {
        registrant.unregister(url).await?;
        collector.wait_for_ports(interface, &[], wait_limit(product)).await?;
    }
    Ok(())
}

/// Two processes at the same address: a restart that overlaps with the old process, or a configuration
/// error.
pub(super) async fn same_address(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.SameAddress";
    let watcher = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    let mut collector = watcher.watch(&query_all_categories(I)?).await?;
    let own = |nth: u32| {
        url(&format!(
            "dubbo://127.0.0.1:1/{I}?interface={I}&pid={nth}&side=provider"
        ))
    };

    // Different URLs are separate entries, and each process removes only its own.
    let (one, other) = two_clients(product).await?;
    one.register(&own(1)?).await?;
    other.register(&own(2)?).await?;
    collector
        .wait_for_length(I, Category::Providers, 2, wait_limit(product))
        .await?;
    other.backend.close().await;
    collector
        .wait_for_length(I, Category::Providers, 1, wait_limit(product))
        .await?;
    ensure_stable(product, &mut collector, I, &own(1)?).await?;
    let third = RegistryClient::connect(product, TestLogin::Anonymous).await?;
    third.register(&own(3)?).await?;
    collector
        .wait_for_length(I, Category::Providers, 2, wait_limit(product))
        .await?;
    if product.supports(TestCapability::ClientCrash) {
        let RegistryClient { client, backend } = one;
        drop(backend);
        client.crash();
        let limit = product.expiry_time() + wait_limit(product);
        collector.wait_for_length(I, Category::Providers, 1, limit).await?;
    } else {
        one.unregister(&own(1)?).await?;
        collector
            .wait_for_length(I, Category::Providers, 1, wait_limit(product))
            .await?;
    }
    ensure_stable(product, &mut collector, I, &own(3)?).await?;

    // With equal URLs, the second process takes over the entry, and it remains when the first one
    // leaves. If clients are identified by random numbers, two can be equal, but not twice in a row.
    let mut last = third;
    for is_second in [false, true] {
        let successor = RegistryClient::connect(product, TestLogin::Anonymous).await?;
        successor.register(&own(3)?).await?;
        last.backend.close().await;
        last = successor;
        match ensure_stable(product, &mut collector, I, &own(3)?).await {
            Err(why) if is_second => return Err(why),
            Err(_) => {}
            Ok(()) => break,
        }
    }
    last.unregister(&own(3)?).await?;
    collector.wait_for_ports(I, &[], wait_limit(product)).await
}

/// Ensures that a URL is the only provider for some time.
async fn ensure_stable(
    product: &dyn RegistryUnderTest,
    collector: &mut SnapshotCollector,
    interface: &str,
    url: &ServiceUrl,
) -> CheckResult {
    sleep(product.notification_time() / 4).await;
    collector.apply_pending();
    let there = collector.list(interface, Category::Providers);
    ensure(there.is_some_and(|list| **list == *std::slice::from_ref(url)), || {
        format!("{there:?} instead of `{url}` alone")
    })
}
