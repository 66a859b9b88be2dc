//! Instances of plain services in Eureka, as Spring Cloud applications register and read them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_util::stream::{self, StreamExt};
use orana_core::{BoxFuture, ServiceUrl};
use orana_wire::discovery::ServiceInstance;
use orana_wire::eureka::{AppInstanceKey, InstanceInfo, InstanceStatus};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::api::EurekaApi;
use super::http::EurekaFailure;
use super::layout::InstanceKey;
use super::settings::EurekaSettings;
use crate::backend::ConnectionStatus;
use crate::backend::reconnect_loop::with_jitter;
use crate::discovery::spring_metadata::{self, ZONE_KEY};
use crate::discovery::{InstanceList, InstanceStore, InstanceStream, NameStream};
use crate::error::{RegistryError, RegistryErrorKind};

/// Eureka has no sessions, so there is one epoch.
const CONNECTED: ConnectionStatus = ConnectionStatus::Connected { epoch: 1 };
/// How often an unreachable registry is tried, unless it is read more often anyway.
const PROBE_INTERVAL: Duration = Duration::from_secs(3);

/// The servers of one registry.
pub(crate) struct EurekaInstances {
    settings: Arc<EurekaSettings>,
    api: Arc<EurekaApi>,
    /// A failed request sets it to disconnected, and the probe back.
    status: watch::Sender<ConnectionStatus>,
    _probe: JoinSet<()>,
    /// The task that renews the lease of each registered instance.
    renewals: Mutex<BTreeMap<AppInstanceKey, JoinSet<()>>>,
}

impl EurekaInstances {
    pub(crate) fn connect(url: &ServiceUrl) -> Result<EurekaInstances, RegistryError> {
        let settings = Arc::new(EurekaSettings::from_url(url)?);
        let api = Arc::new(EurekaApi::new(Arc::clone(&settings)));
        let status = watch::Sender::new(ConnectionStatus::Connecting);
        let mut probe = JoinSet::new();
        let interval = PROBE_INTERVAL.min(settings.fetch_interval);
        probe.spawn(probe_while_disconnected(Arc::clone(&api), status.clone(), interval));
        Ok(EurekaInstances {
            api,
            settings,
            status,
            _probe: probe,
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
        report_failure(&self.status, &failure);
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
            let status = self.status.clone();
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
                        report_failure(&status, &failure);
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
            let mut poller = ListPoller {
                api: Arc::clone(&self.api),
                status: self.status.clone(),
                service: service.to_owned(),
                had_instances: false,
            };
            let first = poller.fetch().await.map_err(|failure| self.error(service, failure))?;
            let interval = self.settings.fetch_interval;
            let later = stream::unfold(poller, move |mut poller| async move {
                loop {
                    sleep(interval).await;
                    match poller.fetch().await {
                        Ok(list) => return Some((list, poller)),
                        // The registry then subscribes again, and shows the rejection in its status.
                        Err(failure) if failure.kind == RegistryErrorKind::Rejected => return None,
                        Err(failure) => report_failure(&poller.status, &failure),
                    }
                }
            });
            Ok(stream::iter([first]).chain(later).boxed())
        })
    }

    fn recovery_time(&self) -> Option<Duration> {
        Some(self.settings.recovery_time())
    }

    fn watch_applications(&self) -> BoxFuture<'_, Result<NameStream, RegistryError>> {
        Box::pin(async {
            Err(self
                .settings
                .error(RegistryErrorKind::Unsupported, "Eureka lists no Dubbo applications"))
        })
    }

    fn has_kept_data(&self, period: Duration) -> bool {
        self.api.history.has_kept_data(period, Instant::now())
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

/// A rejection is an answer, and leaves the status as it is.
fn report_failure(status: &watch::Sender<ConnectionStatus>, failure: &EurekaFailure) {
    if !matches!(failure.kind, RegistryErrorKind::Rejected | RegistryErrorKind::Invalid) {
        let reason = failure.reason.as_str().into();
        status.send_replace(ConnectionStatus::Disconnected { reason });
    }
}

/// Asks for an instance that does not exist, which is the cheapest request that all servers answer.
async fn probe_while_disconnected(api: Arc<EurekaApi>, status: watch::Sender<ConnectionStatus>, interval: Duration) {
    let unknown = AppInstanceKey {
        app: "ORANA".into(),
        id: "probe".into(),
    };
    let mut changes = status.subscribe();
    loop {
        match api.fetch_instance(&unknown).await {
            Err(failure) if failure.kind != RegistryErrorKind::Rejected => report_failure(&status, &failure),
            _ => drop(status.send_replace(CONNECTED)),
        }
        // This task has a sender, so the channel stays open.
        let _ = changes.wait_for(|status| !status.is_connected()).await;
        sleep(with_jitter(interval)).await;
    }
}

/// Reads the list of one service.
struct ListPoller {
    api: Arc<EurekaApi>,
    status: watch::Sender<ConnectionStatus>,
    service: String,
    had_instances: bool,
}

impl ListPoller {
    async fn fetch(&mut self) -> Result<Arc<InstanceList>, EurekaFailure> {
        let instances = self.api.fetch_application(&self.service).await?.instances;
        let data_lost = self.had_instances && instances.is_empty() && !self.has_recent_changes().await?;
        self.had_instances = !instances.is_empty();
        Ok(Arc::new(InstanceList {
            data_lost,
            ..to_list(&self.service, instances)
        }))
    }

    /// A server lists its removals for three minutes. One that has restarted between two polls knows of none.
    async fn has_recent_changes(&self) -> Result<bool, EurekaFailure> {
        let is_own = |change: &InstanceInfo| change.app.eq_ignore_ascii_case(&self.service);
        let delta = self.api.fetch_delta().await?;
        Ok(delta.is_none_or(|delta| delta.instances.iter().any(is_own)))
    }
}

/// The instances that are up.
fn to_list(service: &str, instances: Vec<InstanceInfo>) -> InstanceList {
    let up = instances
        .into_iter()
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
    up.collect()
}
