//! The services that gRPC clients have subscribed to. Each list is encoded once per change and filter, and
//! all subscribers share the message.
//!
//! A new subscriber gets the list as a message, too. When the Java client subscribes again on a new connection, it
//! drops the response (`RedoScheduledTask`), and would miss each change during its absence. An empty
//! list waits: after a loss of data, a consumer can be back before its providers, and its old list is still right.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::RandomState;
use bytes::Bytes;
use orana_access::Caller;
use orana_catalog::{CatalogError, ServiceId};
use orana_member::panic_policy::Mutex;
use orana_member::simulation::{Bug, has_bug};
use orana_member::{ClientShare, Reservation};
use orana_wire::nacos::server_response::EncodedService;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep_until};

use super::push_queue::{Push, PushMessage, PushQueue};
use crate::protocol::nacos::naming::{
    InstanceFilter, NameStyle, NamingError, NamingService, NamingSubscription, with_time,
};

/// Minimum time between two messages about a service. Further changes are merged. The first one is sent at
/// once.
const MERGE_INTERVAL: Duration = Duration::from_millis(200);
/// How long after its first subscription a service without instances is pushed as empty. Clients reconnect and
/// register again within that time.
pub(super) const EMPTY_LIST_DELAY: Duration = Duration::from_secs(15);

/// At a message above 10 MiB, the Java client ends its stream, and so its own registrations. The rest is for the other
/// fields.
const MAX_LIST_BYTES: usize = (10 << 20) - (16 << 10);

/// A service and the clusters that a client wants.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct TopicId {
    pub(super) service: ServiceId,
    /// Separated by commas; empty for all.
    pub(super) clusters: String,
}

/// The latest message about a service.
pub(super) struct ServiceTopic {
    pub(super) id: TopicId,
    latest: Mutex<PushMessage>,
}

/// All topics with their subscribers.
pub(super) struct ServiceTopics {
    naming: Arc<NamingService>,
    topics: Mutex<HashMap<TopicId, TopicEntry, RandomState>>,
    next_number: AtomicU64,
}

struct TopicEntry {
    subscribers: HashMap<u64, Arc<PushQueue>, RandomState>,
    /// The subscribers that have got no message yet.
    newcomers: Vec<u64>,
    has_newcomers: Arc<Notify>,
    /// Follows the service.
    task: AbortHandle,
}

/// Ends the subscription of one client when it is dropped.
pub(super) struct TopicSubscription {
    topics: Arc<ServiceTopics>,
    id: TopicId,
    number: u64,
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

impl ServiceTopic {
    pub(super) fn message(&self) -> PushMessage {
        self.latest.lock().clone()
    }
}

impl PartialEq for ServiceTopic {
    fn eq(&self, other: &ServiceTopic) -> bool {
        self.id == other.id
    }
}

impl Eq for ServiceTopic {}

impl Hash for ServiceTopic {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id.hash(state);
    }
}

impl ServiceTopics {
    pub(super) fn new(naming: Arc<NamingService>) -> Arc<ServiceTopics> {
        Arc::new(ServiceTopics {
            naming,
            topics: Mutex::default(),
            next_number: AtomicU64::new(0),
        })
    }

    /// Sends a message to `queue` at first, and after each change.
    pub(super) fn subscribe(
        self: &Arc<Self>,
        caller: &Caller,
        share: &ClientShare,
        id: &TopicId,
        queue: Arc<PushQueue>,
    ) -> Result<TopicSubscription, NamingError> {
        let name_bytes = id.service.directory().path.len() + id.clusters.len();
        let reservation = share.reserve_subscription(name_bytes).map_err(CatalogError::from)?;
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let mut topics = self.topics.lock();
        let entry = match topics.entry(id.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let changes = self.naming.subscribe(caller, share, &id.service)?;
                let has_newcomers = Arc::<Notify>::default();
                let task = tokio::spawn(watch(Arc::downgrade(self), id.clone(), changes, has_newcomers.clone()));
                new.insert(TopicEntry {
                    subscribers: HashMap::default(),
                    newcomers: Vec::new(),
                    has_newcomers,
                    task: task.abort_handle(),
                })
            }
        };
        entry.subscribers.insert(number, queue);
        entry.newcomers.push(number);
        entry.has_newcomers.notify_one();
        Ok(TopicSubscription {
            topics: self.clone(),
            id: id.clone(),
            number,
            _reservation: reservation,
        })
    }

    fn publish(&self, topic: &Arc<ServiceTopic>, changed_at: std::time::Instant) {
        if let Some(entry) = self.topics.lock().get_mut(&topic.id) {
            entry.newcomers.clear();
            for queue in entry.subscribers.values() {
                queue.push_change(Push::Service(topic.clone()), changed_at);
            }
        }
    }

    /// `topic` is `None` if the list cannot be sent.
    fn welcome(&self, id: &TopicId, topic: Option<&Arc<ServiceTopic>>) {
        let mut topics = self.topics.lock();
        let Some(entry) = topics.get_mut(id) else { return };
        for number in std::mem::take(&mut entry.newcomers) {
            if let Some((queue, topic)) = entry.subscribers.get(&number).zip(topic) {
                queue.push(Push::Service(topic.clone()));
            }
        }
    }
}

/// The list as a field of a message, or the reason why clients cannot get it.
pub(super) fn encode_list<'l>(service: &ServiceId, list: &'l [u8]) -> Result<EncodedService<'l>, String> {
    if list.len() > MAX_LIST_BYTES {
        return Err(format!(
            "the list of `{service}` has {} bytes, and Nacos clients accept {MAX_LIST_BYTES}; reduce the metadata of its \
             instances",
            list.len()
        ));
    }
    EncodedService::new(list).map_err(|error| format!("the list of `{service}` is not valid JSON: {error}"))
}

/// Sends the list of a service to new subscribers, and to all after its changes.
async fn watch(topics: Weak<ServiceTopics>, id: TopicId, mut changes: NamingSubscription, has_newcomers: Arc<Notify>) {
    let filter = id.filter();
    let mut topic: Option<Arc<ServiceTopic>> = None;
    let mut previous: Option<Bytes> = None;
    let mut next_message = Instant::now();
    let empty_list_from = Instant::now() + EMPTY_LIST_DELAY;
    let mut has_waiting_newcomers = false;
    loop {
        let has_changed = tokio::select! {
            biased;
            () = changes.changed() => true,
            () = has_newcomers.notified() => false,
            () = sleep_until(empty_list_from), if has_waiting_newcomers => false,
        };
        let changed_at = std::time::Instant::now();
        if has_changed {
            sleep_until(next_message).await;
            next_message = Instant::now() + MERGE_INTERVAL;
        }
        let Some(topics) = topics.upgrade() else { return };
        let (list, time) = changes.current_without_time(&filter, NameStyle::Plain);
        if has_bug(Bug::LostPush) && previous.as_ref().is_some_and(|previous| list.len() < previous.len()) {
            continue;
        }
        // The reading for a newcomer can contain a change that has not woken this task yet.
        let is_news = has_changed || previous.as_ref().is_some_and(|previous| *previous != list);
        previous = Some(list.clone());
        has_waiting_newcomers = !is_news && Instant::now() < empty_list_from && has_no_hosts(&list);
        if has_waiting_newcomers {
            continue;
        }
        // A newcomer needs a new message, too, because its previous member may have sent a later time than the last one.
        let message = match encode_list(&id.service, &with_time(&list, time)) {
            Ok(fields) => PushMessage::new("NotifySubscriberRequest", "naming", fields),
            Err(error) => {
                tracing::error!("{error}; its subscribers keep their previous list");
                topics.welcome(&id, None);
                continue;
            }
        };
        let topic = topic.get_or_insert_with(|| {
            Arc::new(ServiceTopic {
                id: id.clone(),
                latest: Mutex::new(message.clone()),
            })
        });
        *topic.latest.lock() = message;
        if is_news {
            topics.publish(topic, changed_at);
        } else {
            topics.welcome(&id, Some(topic));
        }
    }
}

/// Within a text of the list, the quotes would be escaped.
fn has_no_hosts(list: &[u8]) -> bool {
    const NO_HOSTS: &[u8] = br#""hosts":[]"#;
    list.windows(NO_HOSTS.len()).any(|bytes| bytes == NO_HOSTS)
}

impl Drop for TopicSubscription {
    fn drop(&mut self) {
        let mut topics = self.topics.topics.lock();
        if let Some(topic) = topics.get_mut(&self.id) {
            topic.subscribers.remove(&self.number);
            if topic.subscribers.is_empty() {
                topics.remove(&self.id);
            }
        }
    }
}

impl Drop for TopicEntry {
    fn drop(&mut self) {
        self.task.abort();
    }
}
