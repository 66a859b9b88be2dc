//! A test environment with providers that count their calls, a consumer, a registry and a config
//! center.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use orana::{Application, Error, ErrorCode, Export, Provider, Reference, Value};
use orana_core::ServiceUrl;
use orana_discovery::backend::{MemoryBackend, MemoryRegistry, RegistryBackend};
use orana_discovery::config_center::MemoryConfigCenter;

/// Time limit for every step, long enough for a debug build on a busy host.
pub(crate) const STEP_TIMEOUT: Duration = crate::WAIT_LIMIT;

#[orana::service(interface = "org.example.Stock")]
pub(crate) trait Stock {
    /// The name of the provider. Throws an exception for the item `trouble`.
    async fn find(&self, item: String) -> orana::Result<Option<String>>;
    /// Like `find`.
    async fn count(&self, item: String) -> orana::Result<Option<String>>;
}

/// A provider that returns its own name and counts its calls.
pub(crate) struct Shelf {
    name: &'static str,
    calls: Arc<AtomicUsize>,
}

impl Shelf {
    fn answer(&self, item: &str) -> orana::Result<Option<String>> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        match item {
            "trouble" => Err(Error::java_exception("org.example.Trouble", "there")),
            _ => Ok(Some(self.name.to_owned())),
        }
    }
}

impl Stock for Shelf {
    async fn find(&self, item: String) -> orana::Result<Option<String>> {
        self.answer(&item)
    }

    async fn count(&self, item: String) -> orana::Result<Option<String>> {
        self.answer(&item)
    }
}

/// Providers of the application `stock`, and the objects that a consumer needs.
pub(crate) struct Fleet {
    pub(crate) registry_url: String,
    pub(crate) registry: MemoryBackend,
    pub(crate) documents: MemoryConfigCenter,
    pub(crate) providers: Vec<Provider>,
    calls: Arc<AtomicUsize>,
    _center: MemoryRegistry,
}

impl Fleet {
    /// Creates an environment without providers. `name` must be unique.
    pub(crate) fn empty(name: &str) -> Fleet {
        let center = MemoryRegistry::named(name);
        Fleet {
            registry_url: format!("memory://{name}"),
            registry: center.connect(),
            documents: MemoryConfigCenter::named(name),
            providers: Vec::new(),
            calls: Arc::default(),
            _center: center,
        }
    }

    /// Creates a provider for each name, with its parameters.
    pub(crate) async fn of(name: &str, shelves: &[(&'static str, &[(&str, &str)])]) -> Fleet {
        let mut fleet = Fleet::empty(name);
        for (shelf, parameters) in shelves {
            let export = Export::from(StockService::new(fleet.shelf(shelf)));
            let export = parameters
                .iter()
                .fold(export.parameter("warmup", 1), |export, (key, value)| {
                    export.parameter(key, value)
                });
            let provider = Application::new("stock")
                .registry(&fleet.registry_url)
                .unwrap()
                .provider();
            let provider = provider.listen("127.0.0.1:0").export(export).start().await.unwrap();
            fleet.providers.push(provider);
        }
        fleet
    }

    pub(crate) fn shelf(&self, name: &'static str) -> Shelf {
        Shelf {
            name,
            calls: Arc::clone(&self.calls),
        }
    }

    /// The consuming application.
    pub(crate) fn shop(&self) -> Application {
        Application::new("shop").registry(&self.registry_url).unwrap()
    }

    /// A reference with these parameters, by default without retries.
    pub(crate) async fn refer(&self, parameters: &[(&str, &str)]) -> StockClient {
        let refer = self.shop().consumer().refer::<StockClient>().retries(0);
        let refer = parameters
            .iter()
            .fold(refer, |refer, (key, value)| refer.parameter(key, value));
        refer.await.unwrap()
    }

    /// Writes a document with the group that Dubbo reads.
    pub(crate) fn write(&self, key: &str, text: &str) {
        self.documents.put("dubbo", key, text).unwrap();
    }

    /// Registers a URL.
    pub(crate) async fn register(&self, url: &str) {
        self.registry.register(&ServiceUrl::parse(url).unwrap()).await.unwrap();
    }

    /// The number of calls that the providers have received.
    pub(crate) fn calls(&self) -> usize {
        self.calls.load(Ordering::Relaxed)
    }
}

/// Calls `find` once.
pub(crate) async fn find(reference: &Reference, item: &str) -> orana::Result<String> {
    let response = reference
        .call("find", &["java.lang.String"], &[Value::from(item)])
        .await?;
    Ok(response.as_text().unwrap_or("null").to_owned())
}

/// The providers that answer many calls, or the code of the first error.
pub(crate) async fn reached(reference: &Reference) -> Result<BTreeSet<String>, ErrorCode> {
    let mut reached = BTreeSet::new();
    for _ in 0..40 {
        reached.insert(find(reference, "x").await.map_err(|error| error.code())?);
    }
    Ok(reached)
}

/// Repeats the calls until the result is as expected.
pub(crate) async fn becomes(reference: &Reference, expected: Result<&[&str], ErrorCode>) {
    let expected = expected.map(|names| names.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>());
    let start = Instant::now();
    loop {
        let seen = reached(reference).await;
        if seen == expected {
            return;
        }
        assert!(start.elapsed() < STEP_TIMEOUT, "expected {expected:?}, saw {seen:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}
