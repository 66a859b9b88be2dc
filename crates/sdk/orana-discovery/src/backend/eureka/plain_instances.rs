//! Instances of plain services in Eureka, as Spring Cloud applications register and read them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use futures_util::stream::{self, StreamExt};
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::ServiceInstance;
use orana_wire::eureka::{AppInstanceKey, InstanceInfo, InstanceStatus};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::api::EurekaApi;
use super::http::EurekaFailure;
use super::layout::InstanceKey;
use super::settings::EurekaSettings;
use crate::backend::ConnectionStatus;
use crate::discovery::spring_metadata::{self, ZONE_KEY};
use crate::discovery::{InstanceList, InstanceStore, InstanceStream, NameStream};
use crate::error::{RegistryError, RegistryErrorKind};

/// The servers of one registry.
pub(crate) struct EurekaInstances {
    settings: Arc<EurekaSettings>,
    api: Arc<EurekaApi>,
    /// Eureka has no sessions, so there is one epoch.
    status: watch::Sender<ConnectionStatus>,
    /// The task that renews the lease of each registered instance.
    renewals: Mutex<BTreeMap<AppInstanceKey, JoinSet<()>>>,
}

impl EurekaInstances {
    pub(crate) fn connect(url: &ServiceUrl) -> Result<EurekaInstances, RegistryError> {
        let settings = Arc::new(EurekaSettings::from_url(url)?);
        Ok(EurekaInstances {
            api: Arc::new(EurekaApi::new(Arc::clone(&settings))),
            settings,
            status: watch::Sender::new(ConnectionStatus::Connected { epoch: 1 }),
            renewals: Mutex::default(),
        })
    }

    fn record(&self, instance: &ServiceInstance) -> Result<InstanceInfo, RegistryError> {
        let key = InstanceKey {
            application: instance.application.as_str().into(),
            host: instance.host.as_str().into(),
            port: instance.port,
        };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut record = self
            .settings
            .build_instance(&key, &key.instance_id("", false), "", &[])?;
        record.last_dirty = now.as_millis() as u64;
        record.metadata.clone_from(&instance.metadata);
        if let Some(zone) = &self.settings.zone {
            record
                .metadata
                .entry(ZONE_KEY.to_owned())
                .or_insert_with(|| zone.clone());
        }
        if spring_metadata::is_secure(instance) {
            record.secure_port = record.port;
            record.port.enabled = false;
        }
        Ok(record)
    }

    fn error(&self, service: &str, failure: EurekaFailure) -> RegistryError {
        self.settings.error(failure.kind, failure.reason).with_path(service)
    }
}

impl InstanceStore for EurekaInstances {
    fn put<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let (record, api) = (self.record(instance)?, Arc::clone(&self.api));
            api.register(&record)
                .await
                .map_err(|failure| self.error(&record.app, failure))?;
            let (key, interval, mut task) = (
                AppInstanceKey::of(&record),
                self.settings.renewal_interval,
                JoinSet::new(),
            );
            task.spawn(async move {
                loop {
                    sleep(interval).await;
                    let renewed = match api.renew(&record).await {
                        Ok(false) => {
                            super::lease_requests::log_lost(&record);
                            api.register(&record).await
                        }
                        renewed => renewed.map(drop),
                    };
                    if let Err(failure) = renewed {
                        tracing::warn!(
                            instance = record.instance_id,
                            reason = failure.reason,
                            "cannot renew the lease; retrying"
                        );
                    }
                }
            });
            self.renewals.lock().insert(key, task);
            Ok(())
        })
    }

    fn remove<'a>(&'a self, instance: &'a ServiceInstance) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async {
            let key = AppInstanceKey::of(&self.record(instance)?);
            self.renewals.lock().remove(&key);
            self.api
                .cancel(&key)
                .await
                .map_err(|failure| self.error(&key.app, failure))
        })
    }

    fn watch<'a>(&'a self, service: &'a str) -> BoxFuture<'a, Result<InstanceStream, RegistryError>> {
        Box::pin(async move {
            let first = fetch(&self.api, service)
                .await
                .map_err(|failure| self.error(service, failure))?;
            let interval = self.settings.fetch_interval;
            let later = stream::unfold(
                (Arc::clone(&self.api), service.to_owned()),
                move |(api, service)| async move {
                    sleep(interval).await;
                    Some((fetch(&api, &service).await.ok()?, (api, service)))
                },
            );
            Ok(stream::iter([first]).chain(later).boxed())
        })
    }

    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>> {
        Box::pin(async {
            Err(self
                .settings
                .error(RegistryErrorKind::Unsupported, "Eureka lists no Dubbo applications"))
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status.subscribe()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        let registered: Vec<_> = std::mem::take(&mut *self.renewals.lock()).into_keys().collect();
        Box::pin(async move {
            for key in registered {
                // Otherwise the lease expires.
                let _ = self.api.cancel(&key).await;
            }
        })
    }
}

/// The instances that are up.
async fn fetch(api: &EurekaApi, service: &str) -> Result<Arc<InstanceList>, EurekaFailure> {
    let instances = api.fetch_application(service).await?.instances.into_iter();
    let up = instances
        .filter(|instance| instance.status == InstanceStatus::Up)
        .filter_map(|instance| {
            let port = [instance.port, instance.secure_port]
                .into_iter()
                .find(|port| port.enabled)?;
            let mut listed = ServiceInstance::new(service, &instance.host_name, port.number);
            listed.metadata = instance.metadata;
            let tls_port = instance.secure_port.enabled.then_some(instance.secure_port.number);
            spring_metadata::import_tls_port(&mut listed, tls_port);
            Some(listed)
        });
    Ok(Arc::new(up.collect()))
}
