//! Special provider lists: empty lists, missing lists, and settings of the providers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana::{Application, Client, ErrorCode, Reference};
use orana_core::{BoxFuture, Category, ServiceUrl};
use orana_discovery::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver, SnapshotSender};
use orana_discovery::{RegistryError, ServiceQuery, ServiceSnapshot};
use orana_routing::DirectoryState;
use parking_lot::Mutex;

use super::fleet::{Fleet, STEP_TIMEOUT, StockClient, becomes, find};
use super::network::{call, reference, urls};

/// A registry that sends the snapshots of the test.
#[derive(Clone)]
struct Scripted {
    first: ServiceSnapshot,
    feed: Arc<Mutex<Option<SnapshotSender>>>,
    link: tokio::sync::watch::Sender<ConnectionStatus>,
}

impl Scripted {
    fn send(&self, snapshot: ServiceSnapshot) {
        assert!(
            self.feed.lock().as_ref().unwrap().send(snapshot),
            "the receiver is closed"
        );
    }
}

impl RegistryBackend for Scripted {
    fn register<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { Ok(()) })
    }

    fn unregister<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { Ok(()) })
    }

    fn watch<'a>(&'a self, _: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        let (feed, watching) = SnapshotReceiver::channel();
        feed.send(self.first.clone());
        *self.feed.lock() = Some(feed);
        Box::pin(async { Ok(watching) })
    }

    fn lookup<'a>(&'a self, _: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async { Ok(vec![self.first.clone()]) })
    }

    fn connection_status(&self) -> tokio::sync::watch::Receiver<ConnectionStatus> {
        self.link.subscribe()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

fn snapshot() -> ServiceSnapshot {
    ServiceSnapshot::new("org.example.Stock")
}

/// Waits until exactly these addresses are available.
async fn callable(reference: &Reference, expected: &[&str]) {
    let expected: BTreeSet<String> = expected.iter().map(|address| (*address).to_owned()).collect();
    let start = Instant::now();
    loop {
        let seen: BTreeSet<String> = reference.addresses().into_iter().collect();
        if seen == expected {
            return;
        }
        assert!(start.elapsed() < STEP_TIMEOUT, "expected {expected:?}, saw {seen:?}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

#[tokio::test]
async fn a_missing_list_keeps_the_providers_and_an_empty_list_removes_them() {
    let fleet = Fleet::of("scripted-behind", &[("a", &[]), ("b", &[])]).await;
    let urls_of = |provider: &orana::Provider| provider.urls().to_vec();
    let provided: Vec<ServiceUrl> = fleet.providers.iter().flat_map(urls_of).collect();
    let addresses: Vec<String> = provided.iter().map(|url| url.address()).collect();
    let (a, b) = (&*addresses[0], &*addresses[1]);
    let scripted = Scripted {
        first: snapshot()
            .with(Category::Providers, provided.clone())
            .with(Category::Configurators, Vec::new())
            .with(Category::Routers, Vec::new()),
        feed: Arc::default(),
        link: tokio::sync::watch::Sender::new(ConnectionStatus::Connected { epoch: 1 }),
    };
    let backend = scripted.clone();
    let shop = Application::new("shop")
        .registry_backend("scripted", move |_| Ok(backend.clone()))
        .registry("scripted://here:1")
        .unwrap();
    let stock = shop.consumer().refer::<StockClient>().retries(0).await.unwrap();
    let stock = stock.reference();
    callable(stock, &[a, b]).await;

    // Dubbo's `[]`. The rules that are sent afterwards show that it has been processed.
    let all_providers = "override://0.0.0.0/org.example.Stock?category=configurators&seen=1";
    scripted.send(snapshot());
    scripted.send(snapshot().with(Category::Configurators, vec![ServiceUrl::parse(all_providers).unwrap()]));
    let start = Instant::now();
    while !stock.providers().iter().all(|url| url.parameter("seen").is_some()) {
        assert!(start.elapsed() < STEP_TIMEOUT, "the rule has not arrived");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    callable(stock, &[a, b]).await;
    becomes(stock, Ok(&["a", "b"])).await;

    scripted.send(snapshot().with(Category::Providers, provided[..1].to_vec()));
    callable(stock, &[a]).await;
    becomes(stock, Ok(&["a"])).await;

    // Dubbo's `empty://`.
    scripted.send(snapshot().with(Category::Providers, Vec::new()));
    becomes(stock, Err(ErrorCode::NoProvider)).await;
    let message = find(stock, "x").await.unwrap_err().to_string();
    assert!(
        message.contains("no provider available") && message.contains("none is registered"),
        "{message}"
    );
}

#[tokio::test]
async fn an_empty_url_removes_all_providers() {
    let (_, invoker) = reference("retries=0", &["dubbo://h:1/i"]).await;
    let directory = invoker.directory();
    directory.notify(urls(&["empty://0.0.0.0/i?category=providers"]));
    while directory.state() != DirectoryState::Forbidden {
        tokio::task::yield_now().await;
    }
    assert_eq!(call(&invoker, "say", "x").await, Err(ErrorCode::NoProvider));
}

#[tokio::test]
async fn load_balancer_and_retries_of_a_provider_are_defaults_and_its_mock_is_ignored() {
    let provider = "loadbalance=roundrobin&retries=0&mock=force:return+null";
    let providers = [1, 2].map(|port| format!("dubbo://h:{port}/i?{provider}"));
    let providers: Vec<&str> = providers.iter().map(String::as_str).collect();
    let (network, invoker) = reference("", &providers).await;
    for _ in 0..6 {
        call(&invoker, "say", "x").await.unwrap();
    }
    assert_eq!(network.called(), [1, 2, 1, 2, 1, 2]);
    assert_eq!(
        invoker.directory().list().unwrap().endpoints()[0]
            .url()
            .parameter("mock"),
        None
    );
    network.fail(&[1, 2]);
    call(&invoker, "say", "x").await.unwrap_err();
    assert_eq!(network.called().len(), 1, "as in Dubbo 2.x");
    let (network, invoker) = reference("retries=1&loadbalance=roundrobin", &providers).await;
    network.fail(&[1, 2]);
    call(&invoker, "say", "x").await.unwrap_err();
    assert_eq!(network.called(), [1, 2], "the setting of the consumer wins");
}
