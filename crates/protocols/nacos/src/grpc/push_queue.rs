//! The requests of the server that one client has not acknowledged yet. Each one is about a thing that can
//! change again, such as a service, and only its newest state is sent. So a client that reads slowly needs no
//! more memory than one entry per subscription.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use ahash::RandomState;
use bytes::Bytes;
use orana_member::panic_policy::Mutex;
use orana_transport::scheduler::PushSlot;
use orana_transport::traffic::TrafficCounters;
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::server_response::NoFields;
use serde::Serialize;

use super::fuzzy_watch::FuzzyWatch;
use super::response::{AcceptedEncoding, PushMessage};
use super::service_topic::ServiceTopic;

/// The server's part of Nacos' `AbilityKey`. With `false`, the Java client refuses a call at once. With a missing key, it
/// sends the request, and takes the `ErrorResponse` for a broken connection.
const ABILITIES: [(&str, bool); 5] = [
    ("supportPersistentInstanceByGrpc", true),
    ("fuzzyWatch", true),
    ("lock", false),
    ("mcp", false),
    ("agent", false),
];
/// Time in which a client acknowledges a request.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of requests in a row without an acknowledgment after which the connection is closed.
const MAX_FAILURES: u32 = 50;

/// A request to send.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Push {
    /// The abilities of this server.
    Abilities,
    /// Asks a silent client for a sign of life.
    Detection,
    /// Asks the client to connect to another member.
    Reset,
    /// A configuration has changed. The key is as the client has written it.
    Config(Arc<NacosConfigKey>),
    /// The instances of a service, for the subscriber with this number.
    Service(Arc<ServiceTopic>, u64),
    /// The names that have begun or ceased to match a pattern.
    Fuzzy(Arc<FuzzyWatch>),
}

/// The queue of one connection.
pub(super) struct PushQueue {
    pub(super) encoding: AcceptedEncoding,
    state: Mutex<QueueState>,
    traffic: Arc<TrafficCounters>,
}

#[derive(Default)]
struct QueueState {
    waiting: VecDeque<Push>,
    /// The entries of `waiting`.
    queued: HashMap<Push, QueuedPush, RandomState>,
    /// Requests without an acknowledgment, in the order of sending. Clients answer in about that order.
    sent: VecDeque<SentPush>,
    /// Since the last acknowledgment.
    failures: u32,
    is_closed: bool,
    waker: Option<Waker>,
}

struct QueuedPush {
    queued_at: Instant,
    _slot: Option<PushSlot>,
}

struct SentPush {
    id: u64,
    push: Push,
    deadline: Instant,
}

impl PartialEq for ServiceTopic {
    fn eq(&self, other: &ServiceTopic) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for ServiceTopic {}

impl Hash for ServiceTopic {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::hash(self, state);
    }
}

impl Push {
    /// The message, and the time of the change that it reports. `None` if there is nothing to tell.
    fn encode(&self, queued_at: Instant) -> Option<(PushMessage, Instant)> {
        #[derive(Serialize)]
        #[serde(rename_all = "camelCase")]
        struct Abilities {
            ability_table: BTreeMap<&'static str, bool>,
        }
        let message = match self {
            Push::Abilities => {
                let ability_table = BTreeMap::from(ABILITIES);
                PushMessage::new("SetupAckRequest", "internal", Abilities { ability_table })
            }
            Push::Detection => PushMessage::new("ClientDetectionRequest", "internal", NoFields {}),
            Push::Reset => PushMessage::new("ConnectResetRequest", "internal", NoFields {}),
            Push::Config(key) => PushMessage::new("ConfigChangeNotifyRequest", "config", key.as_ref()),
            Push::Service(topic, subscriber) => return topic.take_message(*subscriber),
            Push::Fuzzy(watch) => watch.next_message()?,
        };
        Some((message, queued_at))
    }
}

impl PushQueue {
    pub(super) fn new(traffic: Arc<TrafficCounters>, encoding: AcceptedEncoding) -> PushQueue {
        PushQueue {
            encoding,
            state: Mutex::default(),
            traffic,
        }
    }

    /// Queues a request, unless it is waiting already. For requests that go to one client only.
    pub(super) fn push(&self, push: Push) {
        self.state.lock().push(push, None);
    }

    /// As [`PushQueue::push`], for a request that the scheduler has released. It keeps its slot until it is written.
    pub(super) fn push_in_slot(&self, push: Push, slot: PushSlot) {
        self.state.lock().push(push, Some(slot));
    }

    /// Removes a request that is no longer needed.
    pub(super) fn remove(&self, push: &Push) {
        let mut state = self.state.lock();
        if state.queued.remove(push).is_some() {
            state.waiting.retain(|waiting| waiting != push);
        }
        state.sent.retain(|sent| sent.push != *push);
    }

    /// Ends the stream of the client after the queued requests.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.wake();
    }

    /// The next request. `None` after [`PushQueue::close`].
    pub(super) fn poll_next(&self, context: &mut Context<'_>, now: Instant) -> Poll<Option<Bytes>> {
        loop {
            let mut state = self.state.lock();
            let Some((push, queued)) = state.pop() else {
                if state.is_closed {
                    return Poll::Ready(None);
                }
                state.waker = Some(context.waker().clone());
                return Poll::Pending;
            };
            // The instances of a service may have to be compressed first.
            drop(state);
            let Some((PushMessage { id, message }, caused_at)) = push.encode(queued.queued_at) else {
                continue;
            };
            if matches!(push, Push::Config(_) | Push::Service(..) | Push::Fuzzy(_)) {
                self.traffic.record_push(now.saturating_duration_since(caused_at));
            }
            let mut state = self.state.lock();
            if matches!(push, Push::Service(..)) {
                self.traffic.sent_lists.fetch_add(1, Ordering::Relaxed);
                self.traffic
                    .sent_list_bytes
                    .fetch_add(message.len() as u64, Ordering::Relaxed);
            } else {
                // An older request about the same thing needs no acknowledgment any more.
                state.sent.retain(|sent| sent.push != push);
            }
            if matches!(push, Push::Fuzzy(_)) {
                state.push(push.clone(), None);
            }
            state.sent.push_back(SentPush {
                id,
                push,
                deadline: now + ACKNOWLEDGE_TIMEOUT,
            });
            return Poll::Ready(Some(message));
        }
    }

    /// The client has answered a request.
    pub(super) fn acknowledge(&self, id: &str, is_success: bool) {
        let Ok(id) = id.parse::<u64>() else { return };
        let mut state = self.state.lock();
        let position = state.sent.iter().position(|sent| sent.id == id);
        let Some(answered) = position.and_then(|position| state.sent.remove(position)) else {
            return;
        };
        if is_success {
            state.failures = 0;
        }
        drop(state);
        if !is_success {
            self.repeat(answered.push);
        } else if let Push::Service(topic, subscriber) = answered.push {
            self.traffic.acknowledged_lists.fetch_add(1, Ordering::Relaxed);
            topic.note_outcome(subscriber, true);
        }
    }

    /// Repeats the requests that were not acknowledged in time.
    pub(super) fn repeat_overdue(&self, now: Instant) {
        let mut state = self.state.lock();
        let overdue = state.sent.partition_point(|sent| sent.deadline <= now);
        let overdue = Vec::from_iter(state.sent.drain(..overdue));
        state.release_unused_memory();
        drop(state);
        overdue.into_iter().for_each(|sent| self.repeat(sent.push));
    }

    fn repeat(&self, push: Push) {
        let mut state = self.state.lock();
        state.failures += 1;
        if state.failures > MAX_FAILURES {
            state.is_closed = true;
            return state.wake();
        }
        match push {
            // A client that does not answer the first two is recognized by its silence. Not all clients know the third.
            Push::Abilities | Push::Detection | Push::Reset => {}
            Push::Config(_) | Push::Fuzzy(_) => state.push(push, None),
            Push::Service(topic, subscriber) => {
                drop(state);
                topic.note_outcome(subscriber, false);
            }
        }
    }
}

impl QueueState {
    fn push(&mut self, push: Push, slot: Option<PushSlot>) {
        // A watch queues itself again, so a closed stream would not end.
        let is_endless = self.is_closed && matches!(push, Push::Fuzzy(_));
        if !is_endless && let Entry::Vacant(entry) = self.queued.entry(push.clone()) {
            let queued_at = Instant::now();
            entry.insert(QueuedPush { queued_at, _slot: slot });
            self.waiting.push_back(push);
            self.wake();
        }
    }

    fn pop(&mut self) -> Option<(Push, QueuedPush)> {
        let next = self.waiting.pop_front()?;
        self.queued.remove_entry(&next)
    }

    /// Most connections are idle most of the time.
    fn release_unused_memory(&mut self) {
        if self.waiting.is_empty() && self.sent.is_empty() {
            self.waiting.shrink_to_fit();
            self.queued.shrink_to_fit();
            self.sent.shrink_to_fit();
        }
    }

    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_wire::nacos::PushRequest;

    use super::super::response::unframe;
    use super::*;

    fn config(data_id: &str) -> Push {
        Push::Config(Arc::new(NacosConfigKey {
            data_id: data_id.into(),
            group: "g".into(),
            tenant: String::new(),
        }))
    }

    /// The ids of all requests that are ready.
    fn sent(queue: &PushQueue, now: Instant) -> Vec<String> {
        let mut context = Context::from_waker(Waker::noop());
        let mut ids = Vec::new();
        while let Poll::Ready(Some(message)) = queue.poll_next(&mut context, now) {
            let payload = unframe(&message);
            ids.push(
                PushRequest::read(&payload)
                    .expect("a request")
                    .expect("a request")
                    .request_id,
            );
        }
        ids
    }

    #[test]
    fn a_request_is_repeated_until_it_is_acknowledged() {
        let (queue, start) = (
            PushQueue::new(Arc::default(), AcceptedEncoding::Identity),
            Instant::now(),
        );
        queue.push(config("a"));
        queue.push(config("a"));
        queue.push(config("b"));
        let first = sent(&queue, start);
        assert_eq!(first.len(), 2, "equal requests are sent once");
        queue.acknowledge(&first[0], true);
        queue.repeat_overdue(start + ACKNOWLEDGE_TIMEOUT / 2);
        assert!(sent(&queue, start).is_empty());
        queue.repeat_overdue(start + ACKNOWLEDGE_TIMEOUT);
        let again = sent(&queue, start);
        assert_eq!(again.len(), 1);
        queue.acknowledge(&first[1], true);
        queue.acknowledge(&again[0], false);
        assert_eq!(sent(&queue, start).len(), 1, "the client has refused it");
    }

    #[test]
    fn a_client_that_never_acknowledges_is_disconnected() {
        let (queue, mut now) = (
            PushQueue::new(Arc::default(), AcceptedEncoding::Identity),
            Instant::now(),
        );
        queue.push(config("a"));
        for _ in 0..MAX_FAILURES {
            assert_eq!(sent(&queue, now).len(), 1);
            now += ACKNOWLEDGE_TIMEOUT;
            queue.repeat_overdue(now);
        }
        sent(&queue, now);
        queue.repeat_overdue(now + ACKNOWLEDGE_TIMEOUT);
        let mut context = Context::from_waker(Waker::noop());
        assert!(matches!(queue.poll_next(&mut context, now), Poll::Ready(None)));
    }
}
