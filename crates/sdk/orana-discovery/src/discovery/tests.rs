//! Providers and consumers over instances and metadata in memory, with simulated time.

mod suite;

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use orana_core::{BoxFuture, Category, Connector, Invoker, RpcError, ServiceUrl};
use orana_rpc::LocalInvoker;
use orana_wire::discovery::{ApplicationNames, MetadataInfo, StorageType};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::metadata_report::add_to_mapping;
use super::{
    ApplicationBackend, ApplicationBackendParts, MappingRecord, MemoryDiscovery, MemoryDiscoveryClient, MetadataReport,
    MetadataService, NameStream,
};
use crate::backend::{RegistryBackend, SnapshotReceiver};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Calls the metadata service of this process, whatever the address.
#[derive(Default)]
pub(super) struct TestConnector {
    calls: AtomicUsize,
    /// The ports that do not answer.
    hanging: Mutex<HashSet<u16>>,
}

impl Connector for TestConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async {
            self.calls.fetch_add(1, Ordering::Relaxed);
            if url.port().is_some_and(|port| self.hanging.lock().contains(&port)) {
                return std::future::pending().await;
            }
            let service = MetadataService::new(url.parameter("group").unwrap_or_default());
            Ok(Arc::new(LocalInvoker::new(url.clone(), Arc::new(service))) as Arc<dyn Invoker>)
        })
    }

    fn supports(&self, protocol: &str) -> bool {
        protocol == "dubbo"
    }
}

/// A process with its own session.
fn process(server: &MemoryDiscovery, connector: &Arc<TestConnector>) -> ApplicationBackend {
    start_process(server, connector, StorageType::Local)
}

fn start_process(server: &MemoryDiscovery, connector: &Arc<TestConnector>, storage: StorageType) -> ApplicationBackend {
    let client = Arc::new(server.connect());
    ApplicationBackend::start(ApplicationBackendParts {
        document_cache: None,
        address: server.name(),
        application: None,
        storage,
        instances: Arc::clone(&client) as _,
        report: client,
        connectors: vec![Arc::clone(connector) as _],
    })
}

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).unwrap()
}

fn query(text: &str) -> ServiceQuery {
    ServiceQuery::from_url(&url(text)).unwrap()
}

fn providers(snapshot: &ServiceSnapshot) -> Vec<String> {
    let urls = snapshot.get(Category::Providers).unwrap().iter();
    let timeout = |url: &ServiceUrl| url.parameter("timeout").unwrap_or_default().to_owned();
    urls.map(|url| format!("{} {}", url.port().unwrap(), timeout(url)).trim().to_owned())
        .collect()
}

/// Waits for a further list that is as expected.
async fn wait_for(receiver: &mut SnapshotReceiver, expected: &[&str]) {
    let mut last = Vec::new();
    let waiting = async {
        loop {
            last = providers(&receiver.recv().await.unwrap());
            if last == expected {
                break;
            }
        }
    };
    if timeout(Duration::from_secs(60), waiting).await.is_err() {
        panic!("{last:?} instead of {expected:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn everything_that_an_instance_refers_to_is_published_before_it() {
    let server = MemoryDiscovery::named("discovery order");
    let shop = process(&server, &Arc::default());
    let urls =
        ["a.One", "a.Two"].map(|name| url(&format!("dubbo://h:1/{name}?application=order&metadata-type=remote")));
    for result in join_all(urls.iter().map(|url| shop.register(url))).await {
        result.unwrap();
    }
    // Both changes were published together.
    let take = || server.with_state(|state| std::mem::take(&mut state.content.writes));
    let mut writes = take();
    writes[..2].sort_unstable();
    assert_eq!(
        writes,
        [
            "mapping of a.One",
            "mapping of a.Two",
            "document of order",
            "instance h:1"
        ]
    );
    shop.register(&urls[0]).await.unwrap();
    assert_eq!(take(), Vec::<String>::new());
    shop.unregister(&urls[0]).await.unwrap();
    assert_eq!(take(), ["document of order", "instance h:1"]);
    shop.unregister(&urls[1]).await.unwrap();
    assert_eq!(take(), ["no instance h:1"]);
}

#[tokio::test(start_paused = true)]
async fn a_consumer_follows_the_services_of_an_application() {
    let server = MemoryDiscovery::named("discovery consumer");
    let connector = Arc::new(TestConnector::default());
    let (one, two, consumer) = (
        process(&server, &connector),
        process(&server, &connector),
        process(&server, &connector),
    );
    let of = |port: u16, rest: &str| url(&format!("dubbo://h:{port}/a.Greeter?application=follow{rest}"));
    let mut greeters = consumer.watch(&query("consumer://c/a.Greeter")).await.unwrap();
    assert_eq!(providers(&greeters.recv().await.unwrap()), Vec::<String>::new());

    one.register(&of(1, "")).await.unwrap();
    wait_for(&mut greeters, &["1"]).await;
    two.register(&of(2, "")).await.unwrap();
    wait_for(&mut greeters, &["1", "2"]).await;
    // Further subscribers use the same instances and documents.
    let mut named = consumer
        .watch(&query("consumer://c/a.Greeter?provided-by=follow"))
        .await
        .unwrap();
    assert_eq!(providers(&named.recv().await.unwrap()), ["1", "2"]);
    let every = consumer.lookup(&query("admin://c/*")).await.unwrap();
    assert_eq!(
        every.iter().map(|snapshot| &*snapshot.interface).collect::<Vec<_>>(),
        ["a.Greeter"]
    );
    // The two ports are two revisions.
    assert_eq!(connector.calls.load(Ordering::Relaxed), 2, "each revision is read once");

    // A changed service is a new revision.
    two.register(&of(2, "&timeout=5")).await.unwrap();
    two.unregister(&of(2, "")).await.unwrap();
    wait_for(&mut greeters, &["1", "2 5"]).await;
    one.close().await;
    wait_for(&mut greeters, &["2 5"]).await;
    two.unregister(&of(2, "&timeout=5")).await.unwrap();
    wait_for(&mut greeters, &[]).await;
}

#[tokio::test(start_paused = true)]
async fn a_hanging_metadata_service_delays_only_new_services() {
    let server = MemoryDiscovery::named("discovery hang");
    let connector = Arc::new(TestConnector::default());
    let (shop, consumer) = (process(&server, &connector), process(&server, &connector));
    let of = |rest: &str| url(&format!("dubbo://h:1/a.Greeter?application=hang{rest}"));
    shop.register(&of("")).await.unwrap();
    let mut greeters = consumer.watch(&query("consumer://c/a.Greeter")).await.unwrap();
    wait_for(&mut greeters, &["1"]).await;

    connector.hanging.lock().insert(1);
    shop.register(&of("&timeout=5")).await.unwrap();
    sleep(Duration::from_secs(300)).await;
    while let Some(snapshot) = greeters.try_recv() {
        assert_eq!(providers(&snapshot), ["1"]);
        let reason = "1 instances of `hang` wait for revision";
        assert!(snapshot.skipped.first.unwrap().starts_with(reason));
    }
    // A new consumer learns why it has no providers.
    let newcomer = process(&server, &connector);
    let mut watched = newcomer.watch(&query("consumer://c/a.Greeter")).await.unwrap();
    let first = watched.recv().await.unwrap();
    assert!(providers(&first).is_empty() && first.skipped.count == 1, "{first:?}");
    let error = newcomer.lookup(&query("consumer://c/a.Greeter")).await.unwrap_err();
    assert!(
        error.retryable() && error.to_string().contains("no readable provider"),
        "{error}"
    );

    connector.hanging.lock().clear();
    let start = Instant::now();
    wait_for(&mut greeters, &["1 5"]).await;
    assert!(start.elapsed() < Duration::from_secs(15), "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn the_only_instance_is_dropped_although_its_successor_cannot_be_read() {
    let server = MemoryDiscovery::named("discovery successor");
    let connector = Arc::new(TestConnector::default());
    let [old, new, consumer] = [(); 3].map(|()| process(&server, &connector));
    let of = |port: u16| url(&format!("dubbo://h:{port}/a.Greeter?application=successor"));
    old.register(&of(1)).await.unwrap();
    let mut greeters = consumer.watch(&query("consumer://c/a.Greeter")).await.unwrap();
    wait_for(&mut greeters, &["1"]).await;

    connector.hanging.lock().insert(2);
    new.register(&of(2)).await.unwrap();
    old.close().await;
    sleep(Duration::from_secs(60)).await;
    let last = std::iter::from_fn(|| greeters.try_recv()).last().unwrap();
    assert_eq!(providers(&last), Vec::<String>::new());
    let awaited = last.skipped.first.unwrap();
    assert!(
        awaited.contains("wait for revision") && awaited.contains("h:2"),
        "{awaited}"
    );

    connector.hanging.lock().clear();
    wait_for(&mut greeters, &["2"]).await;
}

#[tokio::test(start_paused = true)]
async fn a_removed_address_leaves_at_once_and_the_list_says_that_its_successor_is_being_read() {
    let server = MemoryDiscovery::named("discovery handover");
    let connector = Arc::new(TestConnector::default());
    let [old, new, consumer] = [(); 3].map(|()| process(&server, &connector));
    let of = |port: u16| url(&format!("dubbo://h:{port}/a.Greeter?application=handover"));
    old.register(&of(1)).await.unwrap();
    let mut greeters = consumer.watch(&query("consumer://c/a.Greeter")).await.unwrap();
    wait_for(&mut greeters, &["1"]).await;

    connector.hanging.lock().insert(2);
    new.register(&of(2)).await.unwrap();
    old.close().await;
    let removed_at = Instant::now();
    let mut latest = greeters.recv().await.unwrap();
    while !providers(&latest).is_empty() {
        latest = greeters.recv().await.unwrap();
    }
    assert!(latest.skipped.is_being_read && removed_at.elapsed().as_millis() < 100);
    assert!(
        !greeters.recv().await.unwrap().skipped.is_being_read,
        "the read has failed"
    );
}

#[tokio::test(start_paused = true)]
async fn a_new_consumer_starts_without_an_instance_that_hangs() {
    let server = MemoryDiscovery::named("discovery grace");
    let connector = Arc::new(TestConnector::default());
    let [good, hanging, consumer] = [(); 3].map(|()| process(&server, &connector));
    let of = |port: u16| url(&format!("dubbo://h:{port}/a.Greeter?application=grace"));
    good.register(&of(1)).await.unwrap();
    hanging.register(&of(2)).await.unwrap();
    connector.hanging.lock().insert(2);
    let start = Instant::now();
    let mut greeters = consumer.watch(&query("consumer://c/a.Greeter")).await.unwrap();
    assert!(start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
    let first = greeters.recv().await.unwrap();
    assert_eq!(providers(&first), ["1"]);
    assert!(first.skipped.first.unwrap().contains("wait for revision"));
    connector.hanging.lock().clear();
    wait_for(&mut greeters, &["1", "2"]).await;
}

#[tokio::test(start_paused = true)]
async fn rules_and_incomplete_urls_are_rejected_and_consumers_need_no_record() {
    let shop = process(&MemoryDiscovery::named("discovery invalid"), &Arc::default());
    for (text, kind) in [
        (
            "override://0.0.0.0/a.B?category=configurators",
            RegistryErrorKind::Unsupported,
        ),
        ("dubbo://h:1/a.B", RegistryErrorKind::Invalid),
        ("dubbo://h/a.B?application=shop", RegistryErrorKind::Invalid),
        ("dubbo://h:1/a.B?application=a,b", RegistryErrorKind::Invalid),
    ] {
        let error = shop.register(&url(text)).await.unwrap_err();
        assert_eq!(error.kind(), kind, "{text}: {error}");
    }
    shop.register(&url("consumer://c/a.B?category=consumers"))
        .await
        .unwrap();
}

/// A report in which other requests can run between the read and the write of a mapping.
struct SlowReport(MemoryDiscoveryClient);

impl MetadataReport for SlowReport {
    fn put_document<'a>(&'a self, document: &'a MetadataInfo) -> BoxFuture<'a, Result<(), RegistryError>> {
        self.0.put_document(document)
    }

    fn put_definition<'a>(
        &'a self,
        definition: &'a super::DefinitionRecord,
    ) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { unreachable!("no test describes {}", definition.key) })
    }

    fn document<'a>(
        &'a self,
        application: &'a str,
        revision: &'a str,
    ) -> BoxFuture<'a, Result<Option<MetadataInfo>, RegistryError>> {
        self.0.document(application, revision)
    }

    fn mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<MappingRecord, RegistryError>> {
        Box::pin(async {
            let record = self.0.mapping(interface).await;
            sleep(Duration::from_millis(1)).await;
            record
        })
    }

    fn replace_mapping<'a>(
        &'a self,
        interface: &'a str,
        before: &'a MappingRecord,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        self.0.replace_mapping(interface, before, text)
    }

    fn watch_mapping<'a>(&'a self, interface: &'a str) -> BoxFuture<'a, Result<NameStream, RegistryError>> {
        self.0.watch_mapping(interface)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        MetadataReport::close(&self.0)
    }
}

#[tokio::test(start_paused = true)]
async fn a_lossy_view_of_a_mapping_is_not_written_back() {
    let server = MemoryDiscovery::named("discovery lossy mapping");
    let report = server.connect();
    add_to_mapping(&report, &"m".into(), "a.Greeter", "caf\u{fffd}")
        .await
        .unwrap();
    assert!(add_to_mapping(&report, &"m".into(), "a.Greeter", "b").await.is_err());
    let mapping = report.mapping("a.Greeter").await.unwrap();
    assert_eq!(mapping.text.as_deref(), Some("caf\u{fffd}"));
}

#[tokio::test(start_paused = true)]
async fn applications_that_map_an_interface_at_the_same_time_are_all_listed() {
    let server = MemoryDiscovery::named("discovery mapping");
    let applications = ["a", "b", "c", "d", "e"];
    let add = |name: &'static str| {
        let report = SlowReport(server.connect());
        async move { add_to_mapping(&report, &"m".into(), "a.Greeter", name).await }
    };
    for result in join_all(applications.map(add)).await {
        result.unwrap();
    }
    let text = server.connect().mapping("a.Greeter").await.unwrap().text.unwrap();
    let names = ApplicationNames::parse(&text);
    assert!(applications.iter().all(|name| names.contains(name)), "{text}");
}
