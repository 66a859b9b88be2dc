//! The order of registry operations when the URL of a service changes.

use std::time::Duration;

use orana_core::Category;
use orana_discovery::RegistryFactory;
use orana_discovery::backend::MemoryRegistry;
use tokio::time::timeout;

use super::*;

fn url(weight: u32) -> ServiceUrl {
    let text = format!("dubbo://10.0.0.1:20880/demo.Hi?interface=demo.Hi&side=provider&weight={weight}");
    ServiceUrl::parse(&text).unwrap()
}

struct Fixture {
    center: MemoryRegistry,
    registry: Registry,
    desired: watch::Sender<ServiceUrl>,
    task: tokio::task::JoinHandle<Registration>,
}

/// A registrar that holds a service of weight 1.
async fn fixture(name: &str) -> Fixture {
    let center = MemoryRegistry::named(name);
    let registries = RegistryFactory::default();
    let address = ServiceUrl::parse(&format!("memory://{name}:1")).unwrap();
    let registry = registries.get(&address).unwrap();
    let registration = registry.register(&url(1)).await.unwrap();
    let (desired, receiver) = watch::channel(url(1));
    let task = tokio::spawn(maintain(registry.clone(), registration, receiver));
    Fixture {
        center,
        registry,
        desired,
        task,
    }
}

impl Fixture {
    fn weights(&self) -> Vec<String> {
        let listed = self.center.list("demo.Hi", Category::Providers);
        let weights = listed.iter().filter_map(|url| url.parameter("weight"));
        weights.map(str::to_owned).collect()
    }

    /// Lets all tasks run until they wait for time to pass.
    async fn settle(&self) {
        for _ in 0..1000 {
            tokio::task::yield_now().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_new_url_is_there_before_the_old_one_goes() {
    let fixture = fixture("registrar-order").await;
    let consumer = ServiceUrl::parse("consumer://10.0.0.9/demo.Hi?side=consumer").unwrap();
    let mut list = fixture.registry.subscribe(&consumer).await.unwrap();
    fixture.desired.send_replace(url(2));
    let mut seen = Vec::new();
    while seen.last().is_none_or(|last| *last != ["2"]) {
        let notification = timeout(Duration::from_secs(60), list.changed()).await.unwrap().unwrap();
        let weights = notification.providers().unwrap().iter();
        let mut weights: Vec<String> = weights.map(|url| url.parameter("weight").unwrap().to_owned()).collect();
        weights.sort_unstable();
        assert!(!weights.is_empty(), "the service was missing: {seen:?}");
        seen.push(weights);
    }
    assert_eq!(fixture.weights(), ["2"]);
}

#[tokio::test(start_paused = true)]
async fn the_old_url_stays_until_a_registry_that_fails_takes_the_new_one() {
    let fixture = fixture("registrar-retry").await;
    fixture.center.fail_requests(2);
    fixture.desired.send_replace(url(2));
    fixture.settle().await;
    assert_eq!(fixture.weights(), ["1"]);
    // Two attempts later; `retry.period` is five seconds.
    tokio::time::sleep(Duration::from_secs(20)).await;
    fixture.settle().await;
    assert_eq!(fixture.weights(), ["2"]);
}

#[tokio::test(start_paused = true)]
async fn only_the_newest_url_is_registered_after_an_outage() {
    let fixture = fixture("registrar-outage").await;
    fixture.center.disconnect();
    for weight in [2, 3, 4] {
        fixture.desired.send_replace(url(weight));
        fixture.settle().await;
    }
    fixture.center.reconnect();
    tokio::time::sleep(Duration::from_secs(20)).await;
    fixture.settle().await;
    assert_eq!(fixture.weights(), ["4"]);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_is_undone_during_an_outage_leaves_the_old_url_registered() {
    let fixture = fixture("registrar-back").await;
    fixture.center.disconnect();
    fixture.desired.send_replace(url(2));
    fixture.settle().await;
    fixture.desired.send_replace(url(1));
    fixture.settle().await;
    fixture.center.reconnect();
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(fixture.weights(), ["1"]);
    assert!(!fixture.task.is_finished());
}

#[tokio::test(start_paused = true)]
async fn it_ends_with_the_sender_and_returns_the_current_registration() {
    let fixture = fixture("registrar-end").await;
    fixture.desired.send_replace(url(2));
    tokio::time::sleep(Duration::from_secs(1)).await;
    drop(fixture.desired);
    let registration = timeout(Duration::from_secs(1), fixture.task).await.unwrap().unwrap();
    assert_eq!(registration.url(), &url(2));
    registration.unregister().await.unwrap();
    assert!(fixture.center.list("demo.Hi", Category::Providers).is_empty());
}
