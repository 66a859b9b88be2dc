//! The test environment: providers, a consumer, a registry, a config center, and a recorder for
//! warnings.

use std::collections::BTreeSet;
use std::io::Write;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana::{Application, Client, ErrorCode, Export, Provider, Reference, Value};
use orana_discovery::backend::{MemoryBackend, MemoryRegistry};
use orana_discovery::config_center::MemoryConfigCenter;
use tokio::sync::{Mutex, MutexGuard};
use tracing::subscriber::DefaultGuard;
use tracing_subscriber::fmt::MakeWriter;

/// The key of the service's conditions.
pub(crate) const CONDITIONS: &str = "org.example.Stock::.condition-router";
/// The key of the service's overrides.
pub(crate) const CONFIGURATORS: &str = "org.example.Stock::.configurators";
/// The key of the tags of the providing application.
pub(crate) const TAGS: &str = "stock.tag-router";

/// Time limit for every step, long enough for a debug build on a busy host.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(60);

#[orana::service(interface = "org.example.Stock")]
pub(crate) trait Stock {
    /// The name of the provider.
    async fn find(&self, item: String) -> orana::Result<String>;
}

/// A provider that returns its own name.
pub(crate) struct Shelf(&'static str);

impl Stock for Shelf {
    async fn find(&self, _item: String) -> orana::Result<String> {
        Ok(self.0.to_owned())
    }
}

/// The tests measure the memory of the process, so they run one after the other.
static ALONE: Mutex<()> = Mutex::const_new(());

/// Three providers of the application `stock`, and a consumer of the application `shop`.
pub(crate) struct Stage {
    pub(crate) stock: StockClient,
    pub(crate) rules: MemoryConfigCenter,
    pub(crate) registry: MemoryBackend,
    _providers: Vec<Provider>,
    _alone: MutexGuard<'static, ()>,
}

impl Stage {
    /// Creates an environment without rules. `name` must be unique.
    pub(crate) async fn set(name: &str) -> Stage {
        Stage::set_under(name, &["east", "north", "west"]).await
    }

    /// Creates an environment whose rules already exist and let calls reach exactly these providers.
    pub(crate) async fn set_under(name: &str, reached: &[&str]) -> Stage {
        let alone = ALONE.lock().await;
        let url = format!("memory://{name}:1");
        let center = MemoryRegistry::named(name);
        let rules = MemoryConfigCenter::named(name);
        let mut providers = Vec::new();
        for region in ["east", "west", "north"] {
            let provider = Application::new("stock").registry(&url).unwrap().provider();
            let export = Export::from(StockService::new(Shelf(region))).parameter("region", region);
            let provider = provider.listen("127.0.0.1:0").parameter("warmup", 1).export(export);
            providers.push(provider.start().await.unwrap());
        }
        let consumer = Application::new("shop").registry(&url).unwrap().consumer();
        let stock = consumer
            .refer::<StockClient>()
            .retries(0)
            .timeout(STEP_TIMEOUT)
            .await
            .unwrap();
        let stage = Stage {
            stock,
            rules,
            registry: center.connect(),
            _providers: providers,
            _alone: alone,
        };
        stage.becomes(reached).await;
        stage
    }

    pub(crate) fn reference(&self) -> &Reference {
        self.stock.reference()
    }

    /// Writes a document.
    pub(crate) fn write(&self, key: &str, text: &str) {
        self.rules.put("dubbo", key, text).unwrap();
    }

    /// Deletes a document.
    pub(crate) fn erase(&self, key: &str) {
        self.rules.delete("dubbo", key).unwrap();
    }

    /// Repeats the calls until exactly these providers answer.
    pub(crate) async fn becomes(&self, expected: &[&str]) {
        let expected: BTreeSet<String> = expected.iter().map(|name| (*name).to_owned()).collect();
        let start = Instant::now();
        loop {
            let seen = reached(self.reference()).await;
            if seen.as_ref() == Ok(&expected) {
                return;
            }
            assert!(start.elapsed() < STEP_TIMEOUT, "expected {expected:?}, saw {seen:?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Checks that exactly these providers answer, now and a little later.
    pub(crate) async fn stays(&self, expected: &[&str]) {
        for _ in 0..3 {
            let seen = reached(self.reference()).await.unwrap();
            assert!(seen.iter().eq(expected), "expected {expected:?}, saw {seen:?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// The providers that answer many calls, or the code of the first error.
pub(crate) async fn reached(reference: &Reference) -> Result<BTreeSet<String>, ErrorCode> {
    let mut reached = BTreeSet::new();
    for _ in 0..40 {
        let response = reference.call("find", &["java.lang.String"], &[Value::from("x")]).await;
        let response = response.map_err(|error| error.code())?;
        reached.insert(response.as_text().unwrap().to_owned());
    }
    Ok(reached)
}

/// Records the warnings of this thread until it is dropped.
pub(crate) struct Warnings {
    log: LogBuffer,
    _guard: DefaultGuard,
    /// With only one dispatcher, `tracing` lets the thread of another test disable a call site for all.
    _second: tracing::Dispatch,
}

#[derive(Clone, Default)]
struct LogBuffer(Arc<parking_lot::Mutex<Vec<String>>>);

impl Warnings {
    /// Starts recording.
    pub(crate) fn listen() -> Warnings {
        let log = LogBuffer::default();
        let subscriber = tracing_subscriber::fmt()
            .with_max_level(tracing::Level::WARN)
            .with_ansi(false)
            .with_writer(log.clone())
            .finish();
        Warnings {
            log,
            _second: tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new()),
            _guard: tracing::subscriber::set_default(subscriber),
        }
    }

    /// Removes and returns the recorded warnings.
    pub(crate) fn take(&self) -> Vec<String> {
        std::mem::take(&mut *self.log.0.lock())
    }

    /// The number of recorded warnings.
    pub(crate) fn count(&self) -> usize {
        self.log.0.lock().len()
    }

    /// Waits for a warning. Returns all warnings up to shortly after it.
    pub(crate) async fn next(&self) -> Vec<String> {
        let start = Instant::now();
        while self.count() == 0 {
            assert!(start.elapsed() < STEP_TIMEOUT, "no warning was logged");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
        self.take()
    }
}

impl Write for LogBuffer {
    /// The subscriber writes each event in one call.
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let line = String::from_utf8_lossy(bytes).into_owned();
        // The providers of this process also read the overrides and log their own warnings.
        if !line.contains(" orana::provider") {
            self.0.lock().push(line);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for LogBuffer {
    type Writer = LogBuffer;

    fn make_writer(&'a self) -> LogBuffer {
        self.clone()
    }
}

/// Resident memory of this process, in MiB.
pub(crate) fn resident_mib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap();
    let kib = line.split_whitespace().next().unwrap();
    kib.parse::<u64>().unwrap() / 1024
}
