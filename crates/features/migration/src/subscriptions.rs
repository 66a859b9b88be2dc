//! Lets Nacos push its changes, where it has gRPC. A push only says what to read next, so a lost one delays the mirror until
//! the next scan, and does no other harm.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use orana_catalog::ConfigId;
use orana_core::{NamespaceId, ServiceUrl};
use orana_discovery::backend::{NacosChangeFeed, NacosSubscriber};
use orana_wire::nacos::ServerPush;
use orana_wire::nacos::config::{ConfigBatchListenRequest, ConfigListenContext, NacosConfigKey};
use orana_wire::nacos::naming::{NacosServiceKey, SubscribeServiceRequest};
use orana_wire::nacos::setup::ConnectionPurpose;
use tokio::time::sleep;

use crate::leader::Leader;
use crate::nacos_api::tenant;

const RECONNECT_DELAY: Duration = Duration::from_secs(5);
const NEW_KEYS_INTERVAL: Duration = Duration::from_millis(500);
/// The Java client's limit for one request.
const MAX_KEYS_PER_REQUEST: usize = 3_000;

impl Leader {
    /// Runs until it is dropped.
    pub(crate) async fn subscribe(&self) {
        loop {
            let Some(url) = self.migration.link().ok().and_then(|link| link.grpc_url.clone()) else {
                sleep(NEW_KEYS_INTERVAL).await;
                continue;
            };
            let Err(error) = self.follow(&url).await;
            self.observed.lock().is_subscribed = false;
            tracing::debug!(error, "cannot subscribe to Nacos, so the mirror polls");
            sleep(RECONNECT_DELAY).await;
        }
    }

    async fn follow(&self, url: &ServiceUrl) -> Result<Infallible, String> {
        let (services, service_subscriber) = NacosChangeFeed::open(url, ConnectionPurpose::Naming).await?;
        let (configs, config_subscriber) = NacosChangeFeed::open(url, ConnectionPurpose::Config).await?;
        self.observed.lock().is_subscribed = true;
        tokio::select! {
            end = self.receive(services) => end,
            end = self.receive(configs) => end,
            end = self.subscribe_to_services(service_subscriber) => end,
            end = self.listen_to_configs(config_subscriber) => end,
        }
    }

    async fn receive(&self, mut feed: NacosChangeFeed) -> Result<Infallible, String> {
        loop {
            match feed.next().await? {
                // It names no namespace.
                ServerPush::Service(list) => {
                    let name = format!("{}@@{}", list.group_name, list.plain_name());
                    self.observed.lock().pushed_services.insert(name);
                }
                ServerPush::Text(key) => self.note_changed_config(&key),
                _ => {}
            }
        }
    }

    fn note_changed_config(&self, key: &NacosConfigKey) {
        let id = NamespaceId::parse(&key.tenant)
            .ok()
            .and_then(|namespace| ConfigId::new(&namespace, &key.group, &key.data_id).ok());
        let mut observed = self.observed.lock();
        let id = id.filter(|id| observed.configs.as_ref().is_some_and(|known| known.contains_key(id)));
        observed.pushed_configs.extend(id);
    }

    async fn subscribe_to_services(&self, subscriber: NacosSubscriber) -> Result<Infallible, String> {
        let mut subscribed = BTreeSet::new();
        loop {
            let wanted = BTreeSet::from_iter(self.observed.lock().services.keys().cloned());
            for id in wanted.symmetric_difference(&subscribed) {
                let service = NacosServiceKey {
                    namespace: id.namespace.to_string(),
                    service_name: id.name.to_string(),
                    group_name: id.group.to_string(),
                };
                let request = SubscribeServiceRequest::new(service, wanted.contains(id), String::new());
                subscriber.call(&request).await?;
            }
            subscribed = wanted;
            sleep(NEW_KEYS_INTERVAL).await;
        }
    }

    async fn listen_to_configs(&self, subscriber: NacosSubscriber) -> Result<Infallible, String> {
        let mut listened = BTreeSet::new();
        loop {
            let mut contexts = Vec::new();
            for (id, md5) in self.observed.lock().configs.iter().flatten() {
                if !listened.contains(id) {
                    listened.insert(id.clone());
                    let key = NacosConfigKey {
                        data_id: id.data_id.to_string(),
                        group: id.group.to_string(),
                        tenant: tenant(&id.namespace).to_owned(),
                    };
                    contexts.push(ConfigListenContext {
                        key,
                        md5: md5.clone().unwrap_or_default(),
                    });
                }
            }
            for batch in contexts.chunks(MAX_KEYS_PER_REQUEST) {
                let request = ConfigBatchListenRequest::new(true, batch.to_vec());
                subscriber
                    .call(&request)
                    .await?
                    .changed_configs
                    .iter()
                    .for_each(|key| self.note_changed_config(key));
            }
            sleep(NEW_KEYS_INTERVAL).await;
        }
    }
}
