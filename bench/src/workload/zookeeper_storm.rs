//! Many providers register while consumers watch their services.
//!
//! As in Dubbo, a consumer reads the whole list again after each event, and so sets its next watch. The time to
//! notify is taken for each pair of consumer and provider: from the moment at which the registration is due to the
//! first list that contains it.
//!
//! The registrations follow a schedule. If each waited for the previous one, a slow server would get a milder storm.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use zookeeper_client::{Client, CreateMode, EventType, OneshotWatcher};

use super::{CLIENTS, Workload};
use crate::host;
use crate::latency::LatencyHistogram;
use crate::load::{self, Caller};
use crate::product::Product;
use crate::product::zookeeper_servers::ZookeeperServers;
use crate::provider_tree::{ProviderRegistrar, ProviderTree};
use crate::result::{Metric, Sample};

const SERVICES: usize = 20;
const CONSUMERS: usize = 50;
const REGISTRATION_INTERVAL: Duration = Duration::from_millis(1);

pub(crate) struct RegistrationStorm {
    servers: ZookeeperServers,
    tree: Arc<ProviderTree>,
}

/// When each provider registers.
#[derive(Clone, Copy)]
struct RegistrationSchedule {
    start: Instant,
}

/// Registers no provider before it is due.
struct ScheduledRegistrar {
    registrar: ProviderRegistrar,
    schedule: RegistrationSchedule,
}

/// One consumer that watches one service.
struct ServiceSubscriber {
    session: Client,
    service: usize,
    tree: Arc<ProviderTree>,
    watcher: OneshotWatcher,
}

impl Workload for RegistrationStorm {
    async fn start(product: Product, count: usize) -> Result<RegistrationStorm> {
        let servers = ZookeeperServers::start(product, 1).await?;
        let tree = ProviderTree::new(count, SERVICES);
        tree.create_directories(&servers.open_session().await?).await?;
        Ok(RegistrationStorm { servers, tree })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        let followers = self.watch_all_services().await?;
        let providers = self.servers.open_sessions(CLIENTS).await?;
        let server_processes = self.servers.process_ids()?;

        let cpu_time_before = host::cpu_time(&server_processes)?;
        let delays = self.run_storm(&providers, followers).await?;
        let cpu_time = host::cpu_time(&server_processes)? - cpu_time_before;

        drop(providers);
        self.tree.wait_until_empty(&self.servers.open_session().await?).await?;
        let delays = LatencyHistogram::of(delays)?;
        Ok(vec![
            Metric::NotificationP50.sample(delays.percentile_millis(50.0)),
            Metric::NotificationP99.sample(delays.percentile_millis(99.0)),
            Metric::StormProcessorTime.sample(cpu_time.as_secs_f64() * 1e3),
        ])
    }
}

impl RegistrationStorm {
    /// Opens the sessions of the consumers, and sets a watch on each service in each of them.
    async fn watch_all_services(&self) -> Result<Vec<ServiceSubscriber>> {
        let mut followers = Vec::new();
        for session in self.servers.open_sessions(CONSUMERS).await? {
            for service in 0..SERVICES {
                let (names, watcher) = session.list_and_watch_children(self.tree.directory(service)).await?;
                ensure!(names.is_empty(), "service {service} has providers before the storm");
                followers.push(ServiceSubscriber {
                    session: session.clone(),
                    service,
                    tree: Arc::clone(&self.tree),
                    watcher,
                });
            }
        }
        Ok(followers)
    }

    /// Registers all providers, and returns the times to notify when all followers know them.
    async fn run_storm(&self, providers: &[Client], followers: Vec<ServiceSubscriber>) -> Result<Vec<Duration>> {
        let schedule = RegistrationSchedule { start: Instant::now() };
        let mut following = JoinSet::new();
        for follower in followers {
            following.spawn(follower.follow(schedule));
        }
        let registrars = ProviderRegistrar::for_each(providers, &self.tree, CreateMode::Ephemeral)
            .into_iter()
            .map(|registrar| ScheduledRegistrar { registrar, schedule });
        load::send(registrars.collect(), self.tree.provider_count()).await?;

        let mut delays = Vec::new();
        while let Some(finished) = following.join_next().await {
            delays.extend(finished??);
        }
        Ok(delays)
    }
}

impl RegistrationSchedule {
    fn due_at(self, provider: usize) -> Instant {
        self.start + REGISTRATION_INTERVAL * provider as u32
    }
}

impl Caller for ScheduledRegistrar {
    async fn call(&mut self, number: usize) -> Result<()> {
        sleep_until(self.schedule.due_at(number)).await;
        self.registrar.call(number).await
    }
}

impl ServiceSubscriber {
    /// Follows the service until it has all its providers. Returns the time to notify for each of them.
    async fn follow(mut self, schedule: RegistrationSchedule) -> Result<Vec<Duration>> {
        let directory = self.tree.directory(self.service);
        let mut delays = HashMap::new();
        while delays.len() < self.tree.provider_count_of(self.service) {
            let event = self.watcher.changed().await;
            ensure!(
                event.event_type == EventType::NodeChildrenChanged,
                "unexpected event {event:?}"
            );
            let (names, watcher) = self.session.list_and_watch_children(directory).await?;
            let received_at = Instant::now();
            self.watcher = watcher;
            for name in &names {
                let provider = self.tree.identify(self.service, name)?;
                delays
                    .entry(provider)
                    .or_insert(received_at - schedule.due_at(provider));
            }
            ensure!(names.len() == delays.len(), "{directory} has lost a provider");
        }
        Ok(delays.into_values().collect())
    }
}
