//! Presents the plain instances in an [`InstanceStore`] as the providers of a [`RegistryBackend`]. An instance becomes the
//! URL `http://HOST:PORT/plain:SERVICE?metadata=JSON`, in which all three texts are percent-encoded. Only this process and
//! its cache file see such URLs.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use orana_core::{BoxFuture, Category, ServiceUrl, percent};
use orana_wire::discovery::ServiceInstance as InstanceRecord;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::instance_store::{InstanceList, InstanceStore};
use super::product::connect_plain;
use crate::backend::{ConnectionStatus, RegistryBackend, SnapshotReceiver};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Keeps the entries of the cache file apart from those of Dubbo interfaces.
const INTERFACE_PREFIX: &str = "plain:";
const METADATA: &str = "metadata";

pub(super) struct PlainBackend {
    store: Arc<dyn InstanceStore>,
    address: String,
    /// What the registry may list for this backend.
    registered: Mutex<HashSet<ServiceUrl>>,
}

impl PlainBackend {
    pub(super) fn connect(url: &ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
        Ok(Arc::new(PlainBackend {
            store: connect_plain(url)?,
            address: url.address(),
            registered: Mutex::default(),
        }))
    }

    fn record(&self, url: &ServiceUrl) -> Result<InstanceRecord, RegistryError> {
        from_url(url).ok_or_else(|| self.no_service())
    }

    fn no_service(&self) -> RegistryError {
        RegistryError::new(
            RegistryErrorKind::Invalid,
            &*self.address,
            "the name of the service is empty",
        )
    }
}

impl RegistryBackend for PlainBackend {
    fn register<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let record = self.record(url)?;
            // The registry may apply a request whose response never arrives.
            self.registered.lock().insert(url.clone());
            self.store.put(&record).await
        })
    }

    fn unregister<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            self.store.remove(&self.record(url)?).await?;
            self.registered.lock().remove(url);
            Ok(())
        })
    }

    fn wait_removed<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, ()> {
        Box::pin(async {
            match from_url(url) {
                Some(record) => self.store.wait_removed(&record).await,
                None => std::future::pending().await,
            }
        })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        Box::pin(async {
            let service = service_of(query.interface()).ok_or_else(|| self.no_service())?;
            let mut lists = self.store.watch(&service).await?;
            let (sender, receiver) = SnapshotReceiver::channel();
            if let Some(first) = lists.next().await {
                sender.send(to_snapshot(&service, &first));
            }
            tokio::spawn(async move {
                loop {
                    let list = tokio::select! {
                        list = lists.next() => list,
                        () = sender.closed() => None,
                    };
                    let Some(list) = list else { return };
                    sender.send(to_snapshot(&service, &list));
                }
            });
            Ok(receiver)
        })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async { Ok(self.watch(query).await?.into_pending()) })
    }

    fn recovery_time(&self) -> Option<Duration> {
        self.store.recovery_time()
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.store.has_kept_data(period)
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.store.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            // A registry may treat a closed connection as an accident, and keep the instance for a while.
            let registered = std::mem::take(&mut *self.registered.lock());
            for record in registered.iter().filter_map(from_url) {
                let is_connected = self.connection_status().borrow().is_connected();
                if !is_connected || self.store.remove(&record).await.is_err() {
                    tracing::warn!(
                        service = record.application,
                        address = record.address(),
                        "cannot unregister the instance; it expires with its session"
                    );
                }
            }
            self.store.close().await;
        })
    }
}

fn interface_of(service: &str) -> String {
    format!("{INTERFACE_PREFIX}{}", percent::encode(service))
}

fn service_of(interface: &str) -> Option<String> {
    let service = percent::decode(interface.strip_prefix(INTERFACE_PREFIX)?).ok()?;
    (!service.is_empty()).then(|| service.into_owned())
}

/// Subscribes to the instances of a service, without registering as a consumer.
pub(super) fn subscriber_url(service: &str) -> ServiceUrl {
    let url = ServiceUrl::builder("consumer", "0.0.0.0").path(&interface_of(service));
    url.set("register", false).build()
}

pub(super) fn to_url(record: &InstanceRecord) -> ServiceUrl {
    // A map of strings can always be encoded.
    let metadata = serde_json::to_string(&record.metadata).unwrap_or_default();
    ServiceUrl::builder("http", &percent::encode(&record.host))
        .port(record.port)
        .path(&interface_of(&record.application))
        .set(METADATA, percent::encode(&metadata))
        .build()
}

pub(super) fn from_url(url: &ServiceUrl) -> Option<InstanceRecord> {
    Some(InstanceRecord {
        application: service_of(url.path()?)?,
        host: percent::decode(url.host()?).ok()?.into_owned(),
        port: url.port()?,
        metadata: serde_json::from_str(&percent::decode(url.parameter(METADATA)?).ok()?).ok()?,
    })
}

fn to_snapshot(service: &str, list: &InstanceList) -> ServiceSnapshot {
    let plain = list.instances.iter().filter(|record| !is_dubbo_port(record));
    // The data of a ZooKeeper node can spell the name differently than its path, or lack it.
    let path = interface_of(service);
    let urls = Vec::from_iter(plain.map(|record| to_url(record).edit().path(&path).build()));
    ServiceSnapshot {
        data_lost: list.data_lost,
        ..ServiceSnapshot::new(path).with(Category::Providers, urls)
    }
}

/// Nacos lists the instances of Dubbo 3 under the name of their application, beside its HTTP servers.
fn is_dubbo_port(record: &InstanceRecord) -> bool {
    record.endpoints().iter().any(|endpoint| endpoint.port == record.port)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_instance_survives_the_cache_file(
            service in "[^\0]{1,12}",
            host in "[a-f0-9:.%@/ ]{1,12}",
            port in 1..=u16::MAX,
            metadata in proptest::collection::btree_map(".{0,8}", ".{0,8}", 0..3),
        ) {
            let record = InstanceRecord { application: service, host, port, metadata };
            let (urls, _) = crate::cache::urls_of_entry("key", &to_url(&record).full_text());
            prop_assert_eq!(Vec::from_iter(urls.iter().filter_map(from_url)), [record]);
        }
    }

    #[test]
    fn the_dubbo_port_of_an_application_is_no_plain_instance() {
        let records = [8080, 20880].map(|port| {
            let mut record = InstanceRecord::new("shop", "a", port);
            let endpoints = r#"[{"port":20880,"protocol":"dubbo"}]"#;
            record.metadata.insert("dubbo.endpoints".into(), endpoints.into());
            record
        });
        let snapshot = to_snapshot("shop", &InstanceList::from_iter(records));
        let listed = snapshot
            .get(Category::Providers)
            .unwrap()
            .iter()
            .map(ServiceUrl::address);
        assert_eq!(Vec::from_iter(listed), ["a:8080"]);
    }
}
