//! One service with its newest push and the cursors of its subscribers.
//!
//! ```text
//!  TopicPublisher ─▶ ServiceTopic ─▶ Scheduler ─▶ PushQueue ─▶ client
//!                        ▲                                       │
//!                        └─────────── acknowledgment ────────────┘
//! ```

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::sync::{Arc, Weak};
use std::time::Instant;

use orana_catalog::DeliveryReceipt;
use orana_core::Revision;
use orana_member::panic_policy::Mutex;
use orana_member::{PushCost, wall_time};
use orana_transport::scheduler::{PushKey, PushSlot, Scheduler};
use tokio::sync::Notify;
use xxhash_rust::xxh3::Xxh3DefaultBuilder;

use super::client_connection::ClientConnection;
use super::cursor::{Cursor, ListVersion};
use super::push_queue::Push;
use super::response::{AcceptedEncoding, ListMessage, PushMessage};
use super::service_topics::TopicId;

/// A service that clients subscribe to.
pub(super) struct ServiceTopic {
    pub(super) id: Arc<TopicId>,
    /// Its lane in the scheduler. All topics of a service share it, so that a client gains no turns by inventing filters.
    lane: u64,
    scheduler: Arc<Scheduler>,
    pub(super) has_newcomers: Notify,
    /// Never locked together with a push queue.
    state: Mutex<TopicState>,
}

#[derive(Default)]
struct TopicState {
    latest: Option<Arc<PublishedList>>,
    subscribers: BTreeMap<u64, TopicSubscriber>,
    /// The subscribers that the publisher has not seen yet.
    newcomers: Vec<u64>,
    /// Set if the latest reading was too large to send.
    has_skipped_list: bool,
}

struct TopicSubscriber {
    connection: Weak<ClientConnection>,
    encoding: AcceptedEncoding,
    cursor: Cursor,
}

/// One reading of the service, as a push for all subscribers.
pub(super) struct PublishedList {
    pub(super) version: ListVersion,
    /// The [`orana_catalog::Listing::serial`] that it was made from.
    pub(super) serial: u64,
    pub(super) push_id: u64,
    pub(super) message: ListMessage,
    /// When the publisher learned of the change or the new subscriber.
    pub(super) caused_at: Instant,
}

impl ServiceTopic {
    pub(super) fn new(id: TopicId, scheduler: Arc<Scheduler>) -> Arc<ServiceTopic> {
        Arc::new(ServiceTopic {
            lane: Xxh3DefaultBuilder::new().hash_one(&id.service),
            id: Arc::new(id),
            scheduler,
            has_newcomers: Notify::new(),
            state: Mutex::default(),
        })
    }

    pub(super) fn add_subscriber(&self, number: u64, connection: Weak<ClientConnection>, encoding: AcceptedEncoding) {
        let subscriber = TopicSubscriber {
            connection,
            encoding,
            cursor: Cursor::default(),
        };
        let mut state = self.state.lock();
        state.subscribers.insert(number, subscriber);
        state.newcomers.push(number);
        self.has_newcomers.notify_one();
    }

    /// Returns the number of remaining subscribers.
    pub(super) fn remove_subscriber(&self, number: u64) -> usize {
        let mut state = self.state.lock();
        state.subscribers.remove(&number);
        self.scheduler.cancel_push(self.push_key(number));
        state.subscribers.len()
    }

    /// Treats all subscribers as newcomers, so that they get the next list even if it has not changed.
    pub(super) fn reset_subscribers(&self) {
        let mut state = self.state.lock();
        for subscriber in state.subscribers.values_mut() {
            subscriber.cursor.request_repeat();
        }
        state.newcomers = state.subscribers.keys().copied().collect();
    }

    /// The subscribers that were added since the last call.
    pub(super) fn take_newcomers(&self) -> Vec<u64> {
        std::mem::take(&mut self.state.lock().newcomers)
    }

    /// Makes `list` the newest one, and schedules it for the subscribers that need it. These include `newcomers`, which
    /// have subscribed before it was read. Returns the cost of telling all subscribers, if the content has changed.
    pub(super) fn publish(self: &Arc<Self>, list: PublishedList, newcomers: &[u64]) -> Option<PushCost> {
        let list = Arc::new(list);
        let mut state = self.state.lock();
        let previous = state.latest.replace(list.clone());
        for number in newcomers {
            if let Some(subscriber) = state.subscribers.get_mut(number) {
                subscriber.cursor.activate();
                self.schedule_if_needed(*number, &subscriber.cursor, list.version);
            }
        }
        let is_unchanged = previous.is_none_or(|previous| previous.version.content == list.version.content);
        if !std::mem::take(&mut state.has_skipped_list) && is_unchanged {
            return None;
        }
        let mut cost = PushCost::default();
        for (number, subscriber) in &state.subscribers {
            self.schedule_if_needed(*number, &subscriber.cursor, list.version);
            cost = cost + PushCost::of_sending(1, list.message.estimated_bytes(subscriber.encoding));
        }
        Some(cost)
    }

    /// Lets `newcomers` get the next list that is published, because the present one cannot be sent.
    pub(super) fn skip_list(&self, newcomers: &[u64]) {
        let mut state = self.state.lock();
        state.has_skipped_list = true;
        for number in newcomers {
            if let Some(subscriber) = state.subscribers.get_mut(number) {
                subscriber.cursor.activate();
            }
        }
    }

    /// The newest list for a subscriber whose stream can send it now, with the time of its cause. `None` if the
    /// subscription has ended.
    pub(super) fn take_message(&self, number: u64) -> Option<(PushMessage, Instant)> {
        let mut state = self.state.lock();
        let list = state.latest.clone()?;
        let subscriber = state.subscribers.get_mut(&number)?;
        subscriber.cursor.note_sent(list.version);
        let encoding = subscriber.encoding;
        // The list may have to be compressed first.
        drop(state);
        let message = PushMessage {
            id: list.push_id,
            message: list.message.frame(encoding),
        };
        Some((message, list.caused_at))
    }

    /// A push was acknowledged, or else refused or not answered in time. The subscriber is ready for the next one.
    pub(super) fn note_outcome(self: &Arc<Self>, number: u64, is_acknowledged: bool) {
        let mut state = self.state.lock();
        let latest = state.latest_version();
        if let Some((subscriber, latest)) = state.subscribers.get_mut(&number).zip(latest) {
            subscriber.cursor.note_outcome(is_acknowledged, wall_time());
            self.schedule_if_needed(number, &subscriber.cursor, latest);
        }
    }

    /// Each subscriber with its [`Cursor::revision`]. `serial` is that of the present listing of the service.
    pub(super) fn subscribers(&self, serial: u64) -> Vec<(Weak<ClientConnection>, Option<Revision>)> {
        let state = self.state.lock();
        let subscribers = state.subscribers.values();
        subscribers
            .map(|subscriber| (subscriber.connection.clone(), state.revision_of(subscriber, serial)))
            .collect()
    }

    /// As [`ServiceTopic::subscribers`], for one of them.
    pub(super) fn revision_of(&self, number: u64, serial: u64) -> Option<Revision> {
        let state = self.state.lock();
        state.revision_of(state.subscribers.get(&number)?, serial)
    }

    pub(super) fn receipt_of(&self, number: u64) -> DeliveryReceipt {
        let state = self.state.lock();
        let subscriber = state.subscribers.get(&number);
        subscriber.map(|one| one.cursor.receipt()).unwrap_or_default()
    }

    /// See [`Cursor::agrees_with`].
    pub(super) fn agrees_with(&self, number: u64, content: u64) -> bool {
        let state = self.state.lock();
        state
            .subscribers
            .get(&number)
            .is_none_or(|subscriber| subscriber.cursor.agrees_with(content))
    }

    fn schedule_if_needed(self: &Arc<Self>, number: u64, cursor: &Cursor, latest: ListVersion) {
        if cursor.needs(latest) {
            let topic = self.clone();
            let send = move |slot| topic.queue_push(number, slot);
            self.scheduler.schedule_push(self.push_key(number), send);
        }
    }

    /// The scheduler has given the subscriber a slot.
    fn queue_push(self: Arc<Self>, number: u64, slot: PushSlot) {
        let connection = self.state.lock().claim_push(number);
        if let Some(connection) = connection {
            connection.pushes.push_in_slot(Push::Service(self, number), slot);
        }
    }

    fn push_key(&self, subscriber: u64) -> PushKey {
        PushKey {
            topic: self.lane,
            subscriber,
        }
    }
}

impl TopicState {
    fn latest_version(&self) -> Option<ListVersion> {
        self.latest.as_ref().map(|list| list.version)
    }

    fn revision_of(&self, subscriber: &TopicSubscriber, serial: u64) -> Option<Revision> {
        let is_fresh = self.latest.as_ref().is_some_and(|list| list.serial == serial);
        subscriber.cursor.revision(self.latest_version(), is_fresh)
    }

    /// The connection of a subscriber, unless the list has changed back while it waited for its slot.
    fn claim_push(&mut self, number: u64) -> Option<Arc<ClientConnection>> {
        let latest = self.latest_version()?;
        let subscriber = self.subscribers.get_mut(&number)?;
        if !subscriber.cursor.needs(latest) {
            return None;
        }
        subscriber.cursor.note_queued(wall_time());
        subscriber.connection.upgrade()
    }
}
