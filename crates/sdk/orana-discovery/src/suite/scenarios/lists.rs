//! Lists are complete, ordered and visible to all subscribers.

use std::time::Duration;

use orana_core::{Category, ServiceUrl};
use tokio::time::{Instant, sleep};

use super::super::client::{
    CONNECT_TIMEOUT, CheckResult, SnapshotCollector, ensure, parse_query, provider, query_all_categories, url,
    wait_limit,
};
use super::super::{RegistryUnderTest, TestCapability};
use super::two_clients;
use crate::query::ServiceQuery;

pub(super) async fn seen(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Seen";
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    let url = provider(I, 1)?;
    registrant.register(&url).await?;
    collector.wait_for_ports(I, &[1], wait_limit(product)).await?;
    registrant.unregister(&url).await?;
    collector.wait_for_ports(I, &[], wait_limit(product)).await?;
    // Unregistering twice is no error.
    registrant.unregister(&url).await
}

pub(super) async fn first_lists(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.First";
    let (registrant, subscriber) = two_clients(product).await?;
    let collector = subscriber.watch(&query_all_categories(I)?).await?;
    let known = collector
        .known
        .get(I)
        .ok_or("no snapshot for an interface without registrations")?;
    for category in Category::ALL {
        let list = known.get(category).ok_or_else(|| format!("no list for {category}"))?;
        ensure(list.is_empty(), || {
            format!("{category} without registrations: {list:?}")
        })?;
    }
    registrant.register(&provider(I, 1)?).await?;
    let consumer = url(&format!("consumer://127.0.0.1/{I}?category=consumers&check=false"))?;
    registrant.register(&consumer).await?;
    let query = parse_query(&format!("consumer://h/{I}?category=providers,routers"))?;
    let registered = |collector: &SnapshotCollector| collector.ports(I) == Some(vec![1]);
    let collector = subscriber.watch_until(&query, wait_limit(product), registered).await?;
    let known = collector.known.get(I).ok_or("no snapshot when the watch started")?;
    ensure(collector.ports(I) == Some(vec![1]), || {
        format!("when the watch started: {known:?}")
    })?;
    ensure(known.get(Category::Routers).is_some_and(|list| list.is_empty()), || {
        format!("the empty category is unknown: {known:?}")
    })?;
    ensure(known.get(Category::Consumers).is_none(), || {
        format!("consumers were not requested: {known:?}")
    })
}

pub(super) async fn complete(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Complete";
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    let mut wanted = Vec::new();
    for port in 1..=20 {
        registrant.register(&provider(I, port)?).await?;
        wanted.push(u16::try_from(port)?);
        collector.wait_for_ports(I, &wanted, wait_limit(product)).await?;
    }
    for port in (1..=20).step_by(3) {
        registrant.unregister(&provider(I, port)?).await?;
        wanted.retain(|actual| usize::from(*actual) != port);
        collector.wait_for_ports(I, &wanted, wait_limit(product)).await?;
    }
    let dynamic = !product.supports(TestCapability::PersistentUrls);
    let rule = url(&format!(
        "override://0.0.0.0/{I}?category=configurators&dynamic={dynamic}&timeout=7"
    ))?;
    registrant.register(&rule).await?;
    let told = collector
        .wait_for_length(I, Category::Configurators, 1, wait_limit(product))
        .await;
    registrant.unregister(&rule).await?;
    told?;
    collector
        .wait_for_length(I, Category::Configurators, 0, wait_limit(product))
        .await?;
    collector.wait_for_ports(I, &wanted, wait_limit(product)).await
}

/// A client registers URLs in order and then unregisters all but the last in order. A subscriber must
/// see only states that existed, each later than the previous one.
pub(super) async fn order(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Order";
    const COUNT: usize = 200;
    const STEPS: usize = 2 * COUNT - 1;
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    let writer = async {
        for port in 1..=COUNT {
            registrant.register(&provider(I, port)?).await?;
            tokio::task::yield_now().await;
        }
        for port in 1..COUNT {
            registrant.unregister(&provider(I, port)?).await?;
            tokio::task::yield_now().await;
        }
        Ok(())
    };
    let listener = async {
        let mut step = 0;
        while step < STEPS {
            collector
                .next_snapshot(CONNECT_TIMEOUT)
                .await?
                .ok_or("the watch ended")?;
            let ports = collector.ports(I).unwrap_or_default().into_iter();
            let ports: Vec<usize> = ports.map(usize::from).collect();
            // After n registrations the ports are 1..=n, after n unregistrations n+1..=COUNT.
            let first = ports.first().copied().unwrap_or(1);
            let end = first + ports.len();
            let existed = ports.iter().copied().eq(first..end) && (first == 1 || end == COUNT + 1);
            ensure(existed, || format!("no state that ever was: {ports:?}"))?;
            let now = if first == 1 { ports.len() } else { COUNT + first - 1 };
            ensure(now >= step, || format!("state {now} was reported after state {step}"))?;
            step = now;
        }
        Ok(())
    };
    let (written, listened): (CheckResult, CheckResult) = tokio::join!(writer, listener);
    written.and(listened)
}

pub(super) async fn duplicates(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Duplicates";
    let (one, other) = two_clients(product).await?;
    let same = provider(I, 1)?;
    for _ in 0..3 {
        one.register(&same).await?;
    }
    let mut collector = other.watch(&query_all_categories(I)?).await?;
    collector
        .wait_for_length(I, Category::Providers, 1, wait_limit(product))
        .await?;
    // Another client registers the same URL. It remains listed without a gap and belongs to the second
    // client from then on.
    other.register(&same).await?;
    one.backend.close().await;
    sleep(product.notification_time() / 2).await;
    collector.wait_for_ports(I, &[1], wait_limit(product)).await
}

pub(super) async fn variants(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Variants";
    let (one, other) = two_clients(product).await?;
    let same = provider(I, 1)?;
    let variant = url(&format!(
        "dubbo://127.0.0.1:1/{I}?interface={I}&side=provider&timestamp=2"
    ))?;
    for url in [&same, &variant] {
        one.register(url).await?;
    }
    let mut collector = other.watch(&query_all_categories(I)?).await?;
    collector
        .wait_for_length(I, Category::Providers, 2, wait_limit(product))
        .await?;
    one.unregister(&variant).await?;
    collector
        .wait_for_length(I, Category::Providers, 1, wait_limit(product))
        .await?;
    other.register(&variant).await?;
    collector
        .wait_for_length(I, Category::Providers, 2, wait_limit(product))
        .await?;
    one.unregister(&same).await?;
    collector
        .wait_for_length(I, Category::Providers, 1, wait_limit(product))
        .await
}

pub(super) async fn dynamic(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Dynamic";
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    registrant.register(&provider(I, 1)?).await?;
    subscriber.register(&provider(I, 2)?).await?;
    collector.wait_for_ports(I, &[1, 2], wait_limit(product)).await?;
    registrant.backend.close().await;
    collector.wait_for_ports(I, &[2], wait_limit(product)).await
}

pub(super) async fn persistent(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Persistent";
    let (registrant, subscriber) = two_clients(product).await?;
    let mut collector = subscriber.watch(&query_all_categories(I)?).await?;
    let stays = url(&format!("dubbo://127.0.0.1:1/{I}?dynamic=false&interface={I}"))?;
    registrant.register(&stays).await?;
    registrant.register(&provider(I, 2)?).await?;
    collector.wait_for_ports(I, &[1, 2], wait_limit(product)).await?;
    registrant.backend.close().await;
    let told = collector.wait_for_ports(I, &[1], wait_limit(product)).await;
    subscriber.unregister(&stays).await?;
    told?;
    collector.wait_for_ports(I, &[], wait_limit(product)).await
}

pub(super) async fn lookup(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Lookup";
    let (registrant, subscriber) = two_clients(product).await?;
    let snapshots = |query| async {
        let query: ServiceQuery = query?;
        CheckResult::Ok(subscriber.backend.lookup(&query).await?)
    };
    let unregistered = snapshots(query_all_categories(I)).await?;
    let empty = unregistered
        .first()
        .and_then(|snapshot| snapshot.get(Category::Providers));
    ensure(empty.is_some_and(|list| list.is_empty()), || {
        format!("without registrations: {unregistered:?}")
    })?;
    for port in 1..=3 {
        registrant.register(&provider(I, port)?).await?;
    }
    // Some registries notify other clients with a delay.
    let deadline = Instant::now() + wait_limit(product);
    loop {
        let three = snapshots(query_all_categories(I)).await?;
        let ports = three
            .first()
            .and_then(|snapshot| snapshot.get(Category::Providers))
            .map(|list| list.len());
        if ports == Some(3) {
            break;
        }
        ensure(Instant::now() < deadline, || format!("of three: {three:?}"))?;
        sleep(Duration::from_millis(50)).await;
    }
    let every = snapshots(parse_query("admin://h/*?category=*&group=*&version=*&classifier=*")).await?;
    ensure(
        every.iter().filter(|snapshot| &*snapshot.interface == I).count() == 1,
        || {
            format!(
                "of every interface: {:?}",
                every.iter().map(|snapshot| &snapshot.interface).collect::<Vec<_>>()
            )
        },
    )
}

pub(super) async fn every_interface(product: &dyn RegistryUnderTest) -> CheckResult {
    const OLD: &str = "com.example.suite.every.Old";
    const NEW: &str = "com.example.suite.every.New";
    let (registrant, subscriber) = two_clients(product).await?;
    registrant.register(&provider(OLD, 1)?).await?;
    let query = parse_query("admin://h/*?interface=*&group=*&version=*&classifier=*&enabled=*&category=*")?;
    let registered = |collector: &SnapshotCollector| collector.ports(OLD) == Some(vec![1]);
    let mut collector = subscriber.watch_until(&query, wait_limit(product), registered).await?;
    ensure(collector.ports(OLD) == Some(vec![1]), || {
        format!("before the watch began: {:?}", collector.ports(OLD))
    })?;
    let grouped = url(&format!(
        "dubbo://127.0.0.1:2/{NEW}?group=g&interface={NEW}&version=2.0"
    ))?;
    registrant.register(&grouped).await?;
    collector.wait_for_ports(NEW, &[2], wait_limit(product)).await?;
    registrant.register(&provider(OLD, 3)?).await?;
    collector.wait_for_ports(OLD, &[1, 3], wait_limit(product)).await?;
    registrant.unregister(&grouped).await?;
    collector.wait_for_ports(NEW, &[], wait_limit(product)).await
}

pub(super) async fn choice(product: &dyn RegistryUnderTest) -> CheckResult {
    const I: &str = "com.example.suite.Choice";
    let (registrant, subscriber) = two_clients(product).await?;
    for (port, more) in [
        (1, ""),
        (2, "&group=a"),
        (3, "&group=b&version=1.0"),
        (4, "&enabled=false"),
        (5, "&classifier=x"),
    ] {
        registrant
            .register(&url(&format!("dubbo://127.0.0.1:{port}/{I}?interface={I}{more}"))?)
            .await?;
    }
    for (wanted, ports) in [
        ("", &[1, 5][..]),
        ("&group=a", &[2]),
        ("&group=a,b&version=1.0", &[3]),
        ("&group=*&version=*", &[1, 2, 3, 5]),
        ("&classifier=x", &[5]),
        ("&group=*&version=*&enabled=*&classifier=*", &[1, 2, 3, 4, 5]),
    ] {
        let query = parse_query(&format!("consumer://h/{I}?category=providers{wanted}"))?;
        // A backend may leave the filtering to the policy, so check the combined result.
        let chosen = |collector: &SnapshotCollector| {
            let list = collector.list(I, Category::Providers)?;
            let admitted = list.iter().filter(|url| query.accepts(url));
            let mut actual: Vec<u16> = admitted.filter_map(ServiceUrl::port).collect();
            actual.sort_unstable();
            Some(actual)
        };
        let expected = |collector: &SnapshotCollector| chosen(collector).as_deref() == Some(ports);
        let collector = subscriber.watch_until(&query, wait_limit(product), expected).await?;
        ensure(expected(&collector), || {
            format!("`{wanted}` chooses {:?} instead of {ports:?}", chosen(&collector))
        })?;
    }
    Ok(())
}
