//! Clients and helpers for the scenarios.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{Category, ServiceUrl};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::{RegistryTestClient, RegistryUnderTest, TestLogin};
use crate::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// The default maximum time until a change is visible.
pub(crate) const DEFAULT_NOTIFICATION_TIME: Duration = Duration::from_secs(1);

/// The maximum time for operations that need new connections.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a scenario has failed.
pub(crate) type CheckError = Box<dyn std::error::Error + Send + Sync>;

pub(crate) type CheckResult<T = ()> = Result<T, CheckError>;

/// A connected client with its backend.
pub(super) struct RegistryClient {
    pub(super) client: Arc<dyn RegistryTestClient>,
    pub(super) backend: Arc<dyn RegistryBackend>,
}

/// A watch and all lists received so far.
pub(super) struct SnapshotCollector {
    receiver: SnapshotReceiver,
    /// The newest lists of each interface.
    pub(super) known: HashMap<Arc<str>, ServiceSnapshot>,
}

/// How long to wait for a state that must be reached eventually. Other load on the host can delay it.
pub(super) fn wait_limit(product: &dyn RegistryUnderTest) -> Duration {
    CONNECT_TIMEOUT.max(product.notification_time())
}

pub(super) fn url(text: &str) -> CheckResult<ServiceUrl> {
    ServiceUrl::parse(text).map_err(|error| format!("`{text}`: {error}").into())
}

/// A provider of an interface. The port identifies it.
pub(super) fn provider(interface: &str, port: usize) -> CheckResult<ServiceUrl> {
    url(&format!(
        "dubbo://127.0.0.1:{port}/{interface}?interface={interface}&side=provider"
    ))
}

/// A query for an interface with all categories.
pub(super) fn query_all_categories(interface: &str) -> CheckResult<ServiceQuery> {
    parse_query(&format!("admin://127.0.0.1/{interface}?category=*"))
}

pub(super) fn parse_query(text: &str) -> CheckResult<ServiceQuery> {
    Ok(ServiceQuery::from_url(&url(text)?)?)
}

pub(crate) fn ensure(condition: bool, otherwise: impl FnOnce() -> String) -> CheckResult {
    if condition { Ok(()) } else { Err(otherwise().into()) }
}

/// Repeats a request until it succeeds, while connections are opened.
pub(crate) async fn retry<T, F: Future<Output = CheckResult<T>>>(request: impl Fn() -> F) -> CheckResult<T> {
    let deadline = Instant::now() + CONNECT_TIMEOUT;
    loop {
        match request().await {
            Err(_) if Instant::now() < deadline => sleep(Duration::from_millis(50)).await,
            outcome => return outcome,
        }
    }
}

/// Waits for a connection with a later epoch than `before`, and returns the epoch.
pub(crate) async fn wait_connected(mut status: watch::Receiver<ConnectionStatus>, before: u64) -> CheckResult<u64> {
    let is_later = |status: &ConnectionStatus| status.epoch().is_some_and(|epoch| epoch > before);
    let connected = timeout(CONNECT_TIMEOUT, status.wait_for(is_later)).await;
    let epoch = connected.map(|status| status.map(|status| status.epoch()));
    match epoch {
        Ok(epoch) => Ok(epoch?.ok_or("connected without an epoch")?),
        Err(_) => Err(format!(
            "no epoch after {before} within {CONNECT_TIMEOUT:?}: {:?}",
            *status.borrow()
        )
        .into()),
    }
}

/// Waits until a disconnect is detected.
pub(crate) async fn wait_disconnected(mut status: watch::Receiver<ConnectionStatus>) -> CheckResult {
    let disconnected = status.wait_for(|status| !status.is_connected());
    match timeout(CONNECT_TIMEOUT, disconnected).await {
        Ok(_) => Ok(()),
        Err(_) => Err(format!("still connected {CONNECT_TIMEOUT:?} after the disconnect").into()),
    }
}

impl RegistryClient {
    pub(super) async fn connect(product: &dyn RegistryUnderTest, login: TestLogin) -> CheckResult<RegistryClient> {
        let client = product.connect(login)?;
        let client = RegistryClient {
            backend: client.backend(),
            client,
        };
        client.epoch().await?;
        Ok(client)
    }

    /// Waits for a connection and returns the epoch.
    pub(super) async fn epoch(&self) -> CheckResult<u64> {
        wait_connected(self.backend.connection_status(), 0).await
    }

    pub(super) async fn wait_disconnected(&self) -> CheckResult {
        wait_disconnected(self.backend.connection_status()).await
    }

    pub(super) async fn register(&self, url: &ServiceUrl) -> CheckResult {
        Ok(self.backend.register(url).await?)
    }

    pub(super) async fn register_with_retry(&self, url: &ServiceUrl) -> CheckResult {
        retry(|| self.register(url)).await
    }

    pub(super) async fn unregister(&self, url: &ServiceUrl) -> CheckResult {
        Ok(self.backend.unregister(url).await?)
    }

    pub(super) async fn watch(&self, query: &ServiceQuery) -> CheckResult<SnapshotCollector> {
        let receiver = self.backend.watch(query).await?;
        let mut reader = SnapshotCollector {
            receiver,
            known: HashMap::new(),
        };
        reader.apply_pending();
        Ok(reader)
    }

    /// Watches all categories, with retries while connections are opened.
    pub(super) async fn watch_with_retry(&self, interface: &str) -> CheckResult<SnapshotCollector> {
        let query = query_all_categories(interface)?;
        retry(|| self.watch(&query)).await
    }

    /// Starts watches until the first lists are as expected. Some registries notify other clients with a
    /// delay. Returns the last watch after the time limit, and at once a watch that lacks its first snapshot.
    pub(super) async fn watch_until(
        &self,
        query: &ServiceQuery,
        limit: Duration,
        expected: impl Fn(&SnapshotCollector) -> bool,
    ) -> CheckResult<SnapshotCollector> {
        let deadline = Instant::now() + limit;
        loop {
            let reader = self.watch(query).await?;
            // A watch of all interfaces has no snapshot while the client knows no interface.
            let lacks_snapshot = reader.known.is_empty() && !query.any_interface();
            if lacks_snapshot || expected(&reader) || Instant::now() > deadline {
                return Ok(reader);
            }
            drop(reader);
            sleep(Duration::from_millis(50)).await;
        }
    }
}

impl SnapshotCollector {
    /// Applies all pending snapshots.
    pub(super) fn apply_pending(&mut self) {
        while let Some(snapshot) = self.receiver.try_recv() {
            self.apply(snapshot);
        }
    }

    /// Waits for the next snapshot; `None` if the watch has ended.
    pub(super) async fn next_snapshot(&mut self, limit: Duration) -> CheckResult<Option<ServiceSnapshot>> {
        match timeout(limit, self.receiver.recv()).await {
            Ok(Some(snapshot)) => {
                self.apply(snapshot.clone());
                Ok(Some(snapshot))
            }
            Ok(None) => Ok(None),
            Err(_) => Err(format!("no snapshot within {limit:?}").into()),
        }
    }

    fn apply(&mut self, snapshot: ServiceSnapshot) {
        match self.known.get_mut(&snapshot.interface) {
            Some(known) => known.merge(snapshot),
            None => drop(self.known.insert(Arc::clone(&snapshot.interface), snapshot)),
        }
    }

    /// The newest list of a category; `None` if unknown.
    pub(super) fn list(&self, interface: &str, category: Category) -> Option<&Arc<[ServiceUrl]>> {
        self.known.get(interface)?.get(category)
    }

    /// The ports of the providers in ascending order; `None` if unknown.
    pub(super) fn ports(&self, interface: &str) -> Option<Vec<u16>> {
        let providers = self.list(interface, Category::Providers)?.iter();
        let mut ports: Vec<u16> = providers.filter_map(ServiceUrl::port).collect();
        ports.sort_unstable();
        Some(ports)
    }

    /// Waits until the lists are as expected. `difference` describes lists that are not.
    pub(super) async fn wait_until(
        &mut self,
        limit: Duration,
        is_expected: impl Fn(&SnapshotCollector) -> bool,
        difference: impl Fn(&SnapshotCollector) -> String,
    ) -> CheckResult {
        let deadline = Instant::now() + limit;
        loop {
            self.apply_pending();
            if is_expected(self) {
                return Ok(());
            }
            let left = deadline.saturating_duration_since(Instant::now());
            match self.next_snapshot(left).await {
                Ok(Some(_)) => {}
                Ok(None) => return Err(format!("the watch ended with {}", difference(self)).into()),
                Err(_) => return Err(format!("{} after {limit:?}", difference(self)).into()),
            }
        }
    }

    /// Waits until the providers have exactly these ports.
    pub(super) async fn wait_for_ports(&mut self, interface: &str, ports: &[u16], limit: Duration) -> CheckResult {
        let mut expected = ports.to_vec();
        expected.sort_unstable();
        let is_expected = |lists: &SnapshotCollector| lists.ports(interface).as_ref() == Some(&expected);
        let difference = |lists: &SnapshotCollector| describe_difference(lists.ports(interface), &expected);
        self.wait_until(limit, is_expected, difference).await
    }

    /// Waits until a list has the given length.
    pub(super) async fn wait_for_length(
        &mut self,
        interface: &str,
        category: Category,
        length: usize,
        limit: Duration,
    ) -> CheckResult {
        let actual = |lists: &SnapshotCollector| lists.list(interface, category).map(|list| list.len());
        let difference = |lists: &SnapshotCollector| format!("{category}: {:?} instead of {length}", actual(lists));
        self.wait_until(limit, |lists| actual(lists) == Some(length), difference)
            .await
    }

    /// Waits until the watch has ended.
    pub(super) async fn wait_for_end(&mut self, limit: Duration) -> CheckResult {
        let ended = async { while self.receiver.recv().await.is_some() {} };
        let ended = timeout(limit, ended).await;
        ended.map_err(|_| format!("the watch has not ended within {limit:?}").into())
    }
}

/// Describes how a list differs from the expected one. Long lists are shortened.
fn describe_difference(actual: Option<Vec<u16>>, expected: &[u16]) -> String {
    const READABLE: usize = 20;
    let Some(actual) = actual else {
        return "no list".to_owned();
    };
    if actual.len().max(expected.len()) <= READABLE {
        return format!("{actual:?} instead of {expected:?}");
    }
    let missing: Vec<_> = expected.iter().filter(|port| !actual.contains(port)).collect();
    let some = missing.get(..READABLE).unwrap_or(&missing);
    format!(
        "{} instead of {} ports; of {} that are missing the first are {some:?}",
        actual.len(),
        expected.len(),
        missing.len()
    )
}
