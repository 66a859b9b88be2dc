//! Many providers register while consumers watch their services.
//!
//! As in Dubbo, a consumer reads the whole list again after each event, and so sets its next watch. The time to
//! notify is taken for each pair of consumer and provider: from the request that creates the provider to the
//! first list that contains it.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::task::JoinSet;
use zookeeper_client::{Client, CreateMode, EventType, OneshotWatcher};

use super::Workload;
use crate::latency::LatencyHistogram;
use crate::load::{self, Caller};
use crate::product::Product;
use crate::product::zookeeper_servers::ZookeeperServers;
use crate::provider_tree::{ProviderRegistrar, ProviderTree};
use crate::result::{Metric, Sample};

const SERVICES: usize = 20;
const CONSUMERS: usize = 50;
const REGISTRARS: usize = 8;

/// For each provider, the moment at which its create was requested.
type RequestTimes = Arc<[OnceLock<Instant>]>;

pub(crate) struct RegistrationStorm {
    servers: ZookeeperServers,
    tree: Arc<ProviderTree>,
}

/// Notes the time of each request.
struct TimedRegistrar {
    registrar: ProviderRegistrar,
    requested_at: RequestTimes,
}

/// One consumer that follows one service.
struct ServiceFollower {
    session: Client,
    service: usize,
    tree: Arc<ProviderTree>,
    requested_at: RequestTimes,
}

impl Workload for RegistrationStorm {
    async fn start(product: Product, count: usize) -> Result<RegistrationStorm> {
        let servers = ZookeeperServers::start(product, 1).await?;
        let tree = ProviderTree::new(count, SERVICES);
        tree.create_directories(&servers.open_session().await?).await?;
        Ok(RegistrationStorm { servers, tree })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        let count = self.tree.provider_count();
        let requested_at: RequestTimes = (0..count).map(|_| OnceLock::new()).collect();
        let consumers = self.servers.open_sessions(CONSUMERS).await?;
        let mut followers = self.follow_all_services(&consumers, &requested_at).await?;
        let providers = self.servers.open_sessions(REGISTRARS).await?;
        let timed = |registrar| TimedRegistrar {
            registrar,
            requested_at: Arc::clone(&requested_at),
        };
        let registrars = ProviderRegistrar::for_each(&providers, &self.tree, CreateMode::Ephemeral);

        let started_at = Instant::now();
        load::send(registrars.into_iter().map(timed).collect(), count).await?;
        let mut delays = Vec::new();
        while let Some(finished) = followers.join_next().await {
            delays.extend(finished??);
        }
        let duration = started_at.elapsed();

        drop(consumers);
        drop(providers);
        self.tree.wait_until_empty(&self.servers.open_session().await?).await?;
        let delays = LatencyHistogram::of(delays)?;
        Ok(vec![
            Metric::NotificationP50.sample(delays.percentile_millis(50.0)),
            Metric::NotificationP99.sample(delays.percentile_millis(99.0)),
            Metric::StormDuration.sample(duration.as_secs_f64() * 1e3),
        ])
    }
}

impl RegistrationStorm {
    /// Returns when each consumer has a watch on each service.
    async fn follow_all_services(
        &self,
        consumers: &[Client],
        requested_at: &RequestTimes,
    ) -> Result<JoinSet<Result<Vec<Duration>>>> {
        let mut followers = JoinSet::new();
        for session in consumers {
            for service in 0..SERVICES {
                let (names, watcher) = session.list_and_watch_children(self.tree.directory(service)).await?;
                ensure!(names.is_empty(), "service {service} has providers before the storm");
                let follower = ServiceFollower {
                    session: session.clone(),
                    service,
                    tree: Arc::clone(&self.tree),
                    requested_at: Arc::clone(requested_at),
                };
                followers.spawn(follower.follow(watcher));
            }
        }
        Ok(followers)
    }
}

impl Caller for TimedRegistrar {
    async fn call(&mut self, number: usize) -> Result<()> {
        self.requested_at[number].get_or_init(Instant::now);
        self.registrar.call(number).await
    }
}

impl ServiceFollower {
    /// Follows the service until it has all its providers. Returns the time to notify for each of them.
    async fn follow(self, mut watcher: OneshotWatcher) -> Result<Vec<Duration>> {
        let directory = self.tree.directory(self.service);
        let mut delays = HashMap::new();
        while delays.len() < self.tree.provider_count_of(self.service) {
            let event = watcher.changed().await;
            ensure!(
                event.event_type == EventType::NodeChildrenChanged,
                "unexpected event {event:?}"
            );
            let (names, next_watcher) = self.session.list_and_watch_children(directory).await?;
            let received_at = Instant::now();
            watcher = next_watcher;
            for name in &names {
                let provider = self.tree.identify(self.service, name)?;
                let requested_at = self.requested_at[provider].get();
                let requested_at = requested_at.context("a provider is listed before its registration")?;
                delays.entry(provider).or_insert_with(|| received_at - *requested_at);
            }
            ensure!(names.len() == delays.len(), "{directory} has lost a provider");
        }
        Ok(delays.into_values().collect())
    }
}
