//! Plain services, such as HTTP servers: live lists of their instances, and registrations. Both continue
//! after the loss of a session.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use orana_core::ServiceUrl;
use orana_wire::discovery::ServiceInstance as InstanceRecord;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::instance_store::{InstanceStore, InstanceStream};
use super::product::connect_plain;
use super::service_instance::ServiceInstance;
use crate::backend::ConnectionStatus;
use crate::backend::reconnect_loop::with_jitter;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::restore_backoff::RestoreBackoff;
use crate::weak_cache::{IsOpen, WeakCache};

const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long the end of a registration waits for the registry to remove the instance.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the last list replaces an empty one after an outage. The registry may have lost its data, and the
/// instances need time to register again.
const RECOVERY_GRACE: Duration = Duration::from_secs(60);

/// Watches and registers instances. The watches of one registry share a connection.
#[derive(Default)]
pub struct PlainServices {
    stores: WeakCache<SharedStore>,
}

struct SharedStore(Arc<dyn InstanceStore>);

/// The instances that can be called, ordered by address.
type HealthyInstances = Arc<[ServiceInstance]>;

/// Keeps an instance registered until it is dropped.
#[derive(Debug)]
#[must_use = "the instance is unregistered when this is dropped"]
pub struct InstanceRegistration {
    /// One task for each registry. It ends when its sender is dropped.
    tasks: Vec<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl IsOpen for SharedStore {
    fn is_open(&self) -> bool {
        true
    }
}

impl PlainServices {
    /// Follows the instances of a service, whether it exists or not. Returns when the first list is known. The
    /// channel keeps its last list while the registry is unreachable. The watch ends with the last receiver.
    ///
    /// # Errors
    /// The registry is unreachable, rejects the name, or has no plain services.
    pub async fn watch(
        &self,
        registry: &ServiceUrl,
        service: &str,
    ) -> Result<watch::Receiver<HealthyInstances>, RegistryError> {
        let store = self
            .stores
            .get_or_create(registry, || connect_plain(registry).map(SharedStore).map(Arc::new))?;
        let mut lists = store.0.watch(service).await?;
        let first = lists.next().await.unwrap_or_default();
        let (sender, receiver) = watch::channel(to_instances(&first.instances));
        let service = service.to_owned();
        tokio::spawn(async move {
            tokio::select! {
                () = follow(&store, &service, lists, &sender) => {}
                () = sender.closed() => {}
            }
        });
        Ok(receiver)
    }

    /// Registers an instance in each registry, with a session of its own: Nacos keeps one instance of a
    /// service per connection.
    ///
    /// # Errors
    /// One of the registries is unreachable, rejects the instance, or has no plain services.
    pub async fn register(
        registries: &[ServiceUrl],
        instance: &ServiceInstance,
    ) -> Result<InstanceRegistration, RegistryError> {
        let mut tasks = Vec::new();
        for registry in registries {
            let invalid = |reason| RegistryError::new(RegistryErrorKind::Invalid, registry.address(), reason);
            let instance = instance.to_record().map_err(invalid)?;
            let store = connect_plain(registry)?;
            store.put(&instance).await?;
            let (stop, stopped) = oneshot::channel();
            let task = tokio::spawn(async move {
                tokio::select! {
                    () = keep_registered(&*store, &instance) => {}
                    _ = stopped => {}
                }
                // A registry may take a closed connection for an accident, and keep the instance for a while.
                if !matches!(timeout(REMOVE_TIMEOUT, store.remove(&instance)).await, Ok(Ok(()))) {
                    tracing::warn!(
                        service = instance.application,
                        address = instance.address(),
                        "cannot unregister the instance; it expires with its session"
                    );
                }
                store.close().await;
            });
            tasks.push((stop, task));
        }
        Ok(InstanceRegistration { tasks })
    }
}

impl InstanceRegistration {
    /// Removes the instance and waits for the end of its sessions. In an unreachable registry it expires.
    pub async fn unregister(self) {
        let tasks: Vec<_> = self.tasks.into_iter().map(|(_, task)| task).collect();
        futures_util::future::join_all(tasks).await;
    }
}

/// ZooKeeper's list is ordered by the names of its nodes, which Spring Cloud chooses at random.
fn to_instances(records: &[Arc<InstanceRecord>]) -> HealthyInstances {
    let mut records = records.to_vec();
    records.retain(|record| !is_dubbo_port(record));
    records.sort_by(|one, other| (&one.host, one.port).cmp(&(&other.host, other.port)));
    records.into_iter().map(ServiceInstance::from_record).collect()
}

/// Nacos lists the instances of Dubbo 3 under the name of their application, beside its HTTP servers.
fn is_dubbo_port(record: &InstanceRecord) -> bool {
    record.endpoints().iter().any(|endpoint| endpoint.port == record.port)
}

async fn follow(
    store: &SharedStore,
    service: &str,
    mut lists: InstanceStream,
    sender: &watch::Sender<HealthyInstances>,
) {
    let publish = |records: &[Arc<InstanceRecord>]| {
        let instances = to_instances(records);
        if *sender.borrow() != instances {
            sender.send_replace(instances);
        }
    };
    loop {
        while let Some(list) = lists.next().await {
            publish(&list.instances);
        }
        tracing::warn!(
            service,
            "the watch was interrupted; the last list of instances stays in use"
        );
        lists = loop {
            sleep(with_jitter(RETRY_DELAY)).await;
            match store.0.watch(service).await {
                Ok(lists) => break lists.fuse().boxed(),
                Err(error) => tracing::debug!(%error, "cannot watch the instances; retrying"),
            }
        };
        let mut filled = lists
            .by_ref()
            .filter(|list| std::future::ready(!list.instances.is_empty()));
        match timeout(RECOVERY_GRACE, filled.next()).await {
            Ok(Some(list)) => publish(&list.instances),
            Ok(None) => {}
            Err(_) => publish(&[]),
        }
    }
}

/// Registers the instance again in each later session, and if another client removes it.
async fn keep_registered(store: &dyn InstanceStore, instance: &InstanceRecord) {
    let mut status = store.connection_status();
    let mut registered_in = status.borrow().epoch();
    let mut removals = RestoreBackoff::default();
    loop {
        let is_new = |status: &ConnectionStatus| status.is_connected() && status.epoch() != registered_in;
        let is_removed = tokio::select! {
            // An instance that has ended with its session does not count as removed.
            biased;
            is_open = async { status.wait_for(is_new).await.is_ok() } => {
                if !is_open {
                    return;
                }
                false
            }
            () = store.wait_removed(instance) => true,
        };
        if is_removed {
            let delay = removals.next_delay(Instant::now(), fastrand::f64());
            tracing::warn!(
                service = instance.application,
                instance = instance.id(),
                "another client has removed a registration of this application; registering it again in {delay:.1?}"
            );
            sleep(delay).await;
        }
        let epoch = status.borrow().epoch();
        match store.put(instance).await {
            Ok(()) => registered_in = epoch,
            Err(error) => {
                tracing::warn!(%error, "cannot register the instance again; retrying");
                sleep(with_jitter(4 * RETRY_DELAY)).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_ordered_by_address_whatever_the_order_of_the_store() {
        let addresses = [("b", 1), ("a", 10), ("a", 9)];
        let records = addresses.map(|(host, port)| Arc::new(InstanceRecord::new("shop", host, port)));
        let listed: Vec<String> = to_instances(&records).iter().map(ServiceInstance::address).collect();
        assert_eq!(listed, ["a:9", "a:10", "b:1"]);
    }

    #[test]
    fn the_dubbo_port_of_an_application_is_no_plain_instance() {
        let records = [8080, 20880].map(|port| {
            let mut record = InstanceRecord::new("shop", "a", port);
            let endpoints = r#"[{"port":20880,"protocol":"dubbo"}]"#;
            record.metadata.insert("dubbo.endpoints".into(), endpoints.into());
            Arc::new(record)
        });
        let listed: Vec<String> = to_instances(&records).iter().map(ServiceInstance::address).collect();
        assert_eq!(listed, ["a:8080"]);
    }
}
