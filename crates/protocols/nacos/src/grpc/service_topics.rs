//! The index of the services that gRPC clients subscribe to. Drains and the console read from it what each subscriber holds.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ahash::RandomState;
use orana_access::Caller;
use orana_catalog::{Catalog, CatalogError, ServiceId};
use orana_member::Reservation;
use orana_member::panic_policy::Mutex;
use orana_state::ServiceDirectory;
use orana_transport::scheduler::Scheduler;
use tokio::task::AbortHandle;

use super::client_connection::ClientConnection;
use super::service_topic::ServiceTopic;
use super::topic_publisher::TopicPublisher;
use crate::naming::{InstanceFilter, NamingError, NamingService};

/// A service and the clusters that a client wants.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct TopicId {
    pub(super) service: ServiceId,
    /// Separated by commas; empty for all.
    pub(super) clusters: String,
}

type TopicsOfDirectory = HashMap<Arc<TopicId>, TopicEntry, RandomState>;

/// All topics with subscribers.
pub(super) struct ServiceTopics {
    catalog: Arc<Catalog>,
    naming: Arc<NamingService>,
    scheduler: Arc<Scheduler>,
    by_directory: Mutex<HashMap<ServiceDirectory, TopicsOfDirectory, RandomState>>,
    next_number: AtomicU64,
}

struct TopicEntry {
    topic: Arc<ServiceTopic>,
    /// Runs its [`TopicPublisher`].
    task: AbortHandle,
}

/// Ends the subscription of one client when it is dropped.
pub(super) struct TopicSubscription {
    topics: Arc<ServiceTopics>,
    pub(super) topic: Arc<ServiceTopic>,
    pub(super) number: u64,
    _reservation: Reservation,
}

impl TopicId {
    pub(super) fn filter(&self) -> InstanceFilter {
        InstanceFilter {
            clusters: self.clusters.clone(),
            healthy_only: false,
        }
    }
}

impl ServiceTopics {
    pub(super) fn new(catalog: Arc<Catalog>, naming: Arc<NamingService>, scheduler: Arc<Scheduler>) -> Arc<Self> {
        Arc::new(ServiceTopics {
            catalog,
            naming,
            scheduler,
            by_directory: Mutex::default(),
            next_number: AtomicU64::new(0),
        })
    }

    /// The client gets a push soon, and another one after each change that it can see.
    pub(super) fn subscribe(
        self: &Arc<Self>,
        caller: &Caller,
        connection: &Arc<ClientConnection>,
        id: &TopicId,
    ) -> Result<TopicSubscription, NamingError> {
        let directory = id.service.directory();
        let reservation = connection
            .share
            .reserve_subscription(directory.path.len() + id.clusters.len());
        let reservation = reservation.map_err(CatalogError::from)?;
        let mut by_directory = self.by_directory.lock();
        let topic = match by_directory.get(directory).and_then(|topics| topics.get(id)) {
            Some(entry) => entry.topic.clone(),
            None => {
                let changes = self.naming.subscribe(caller, &connection.share, &id.service)?;
                let topic = ServiceTopic::new(id.clone(), self.scheduler.clone());
                let publisher = TopicPublisher::new(topic.clone(), changes, self.catalog.clone());
                let entry = TopicEntry {
                    topic: topic.clone(),
                    task: tokio::spawn(publisher.run()).abort_handle(),
                };
                let topics = by_directory.entry(directory.clone()).or_default();
                topics.insert(topic.id.clone(), entry);
                topic
            }
        };
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        topic.add_subscriber(number, Arc::downgrade(connection), connection.pushes.encoding);
        Ok(TopicSubscription {
            topics: self.clone(),
            topic,
            number,
            _reservation: reservation,
        })
    }

    /// The topics of the services in a directory.
    pub(super) fn of_directory(&self, directory: &ServiceDirectory) -> Vec<Arc<ServiceTopic>> {
        let by_directory = self.by_directory.lock();
        let entries = by_directory.get(directory).into_iter().flat_map(HashMap::values);
        entries.map(|entry| entry.topic.clone()).collect()
    }
}

impl Drop for TopicSubscription {
    fn drop(&mut self) {
        let mut by_directory = self.topics.by_directory.lock();
        if self.topic.remove_subscriber(self.number) > 0 {
            return;
        }
        let directory = self.topic.id.service.directory();
        if let Some(topics) = by_directory.get_mut(directory) {
            topics.remove(&self.topic.id);
            if topics.is_empty() {
                by_directory.remove(directory);
            }
        }
    }
}

impl Drop for TopicEntry {
    fn drop(&mut self) {
        self.task.abort();
    }
}
