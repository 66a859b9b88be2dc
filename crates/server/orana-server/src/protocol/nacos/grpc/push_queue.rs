//! The requests of the server that one client has not acknowledged yet. Each one is about a thing that can
//! change again, such as a service, and only its newest state is sent. So a client that reads slowly needs no
//! more memory than one entry per subscription.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use ahash::RandomState;
use bytes::Bytes;
use orana_member::panic_policy::Mutex;
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::server_response::{NoFields, encode_push};
use serde::Serialize;

use super::fuzzy_watch::FuzzyWatch;
use super::service_topics::{ServiceTopic, TopicId};
use crate::traffic::TrafficCounters;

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
    Config(NacosConfigKey),
    /// The instances of a service.
    Service(Arc<ServiceTopic>),
    /// The names that have begun or ceased to match a pattern.
    Fuzzy(Arc<FuzzyWatch>),
}

/// An encoded request with its id.
#[derive(Clone, Debug)]
pub(super) struct PushMessage {
    pub(super) id: u64,
    pub(super) message: Bytes,
}

/// The queue of one connection.
#[derive(Default)]
pub(super) struct PushQueue {
    state: Mutex<QueueState>,
    traffic: Arc<TrafficCounters>,
}

/// The subjects whose latest change a client has not acknowledged.
#[derive(Default)]
pub(super) struct UnacknowledgedPushes {
    pub(super) topics: HashSet<TopicId, RandomState>,
    pub(super) config_keys: HashSet<String, RandomState>,
}

#[derive(Default)]
struct QueueState {
    waiting: VecDeque<Push>,
    /// The entries of `waiting`, with the time of their cause.
    queued: HashMap<Push, Instant, RandomState>,
    /// Requests without an acknowledgment, by id.
    sent: HashMap<u64, (Push, Instant), RandomState>,
    /// Since the last acknowledgment.
    failures: u32,
    is_closed: bool,
    waker: Option<Waker>,
}

impl PushMessage {
    /// Encodes a request. Its id is unique in this process, so that one message can have many receivers.
    pub(super) fn new(kind: &str, module: &'static str, fields: impl Serialize) -> PushMessage {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        PushMessage {
            id,
            message: encode_push(kind, module, &id.to_string(), fields).write().into(),
        }
    }
}

impl Push {
    /// `None` if there is nothing to tell.
    fn encode(&self) -> Option<PushMessage> {
        #[derive(Serialize)]
        #[serde(rename_all = "camelCase")]
        struct Abilities {
            ability_table: HashMap<&'static str, bool>,
        }
        Some(match self {
            Push::Abilities => {
                let ability_table = HashMap::from([("supportPersistentInstanceByGrpc", true), ("fuzzyWatch", true)]);
                PushMessage::new("SetupAckRequest", "internal", Abilities { ability_table })
            }
            Push::Detection => PushMessage::new("ClientDetectionRequest", "internal", NoFields {}),
            Push::Reset => PushMessage::new("ConnectResetRequest", "internal", NoFields {}),
            Push::Config(key) => PushMessage::new("ConfigChangeNotifyRequest", "config", key),
            Push::Service(topic) => topic.message(),
            Push::Fuzzy(watch) => watch.next_message()?,
        })
    }
}

impl PushQueue {
    pub(super) fn new(traffic: Arc<TrafficCounters>) -> PushQueue {
        PushQueue {
            state: Mutex::default(),
            traffic,
        }
    }

    pub(super) fn unacknowledged(&self) -> UnacknowledgedPushes {
        let state = self.state.lock();
        let mut found = UnacknowledgedPushes::default();
        for push in state.waiting.iter().chain(state.sent.values().map(|(push, _)| push)) {
            match push {
                Push::Service(topic) => _ = found.topics.insert(topic.id.clone()),
                Push::Config(key) => _ = found.config_keys.insert(String::from(&*key.data_id)),
                _ => {}
            }
        }
        found
    }

    pub(super) fn has_unacknowledged(&self, is_wanted: impl Fn(&Push) -> bool) -> bool {
        let state = self.state.lock();
        state
            .waiting
            .iter()
            .chain(state.sent.values().map(|(push, _)| push))
            .any(is_wanted)
    }

    /// Queues a request, unless it is waiting already.
    pub(super) fn push(&self, push: Push) {
        self.push_change(push, Instant::now());
    }

    /// Like [`PushQueue::push`], for a change at an earlier time.
    pub(super) fn push_change(&self, push: Push, changed_at: Instant) {
        self.state.lock().push(push, changed_at);
    }

    /// Removes a request that is no longer needed.
    pub(super) fn remove(&self, push: &Push) {
        let mut state = self.state.lock();
        state.queued.remove(push);
        state.waiting.retain(|waiting| waiting != push);
        state.sent.retain(|_, (sent, _)| sent != push);
    }

    /// Ends the stream of the client after the queued requests.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.wake();
    }

    /// The next request. `None` after [`PushQueue::close`].
    pub(super) fn poll_next(&self, context: &mut Context<'_>, now: Instant) -> Poll<Option<Bytes>> {
        let (next, PushMessage { id, message }) = loop {
            let mut state = self.state.lock();
            let Some(next) = state.waiting.pop_front() else {
                if state.is_closed {
                    return Poll::Ready(None);
                }
                state.waker = Some(context.waker().clone());
                return Poll::Pending;
            };
            let changed_at = state.queued.remove(&next).unwrap_or(now);
            // The instances of a service may have to be encoded first.
            drop(state);
            if let Some(message) = next.encode() {
                if matches!(next, Push::Config(_) | Push::Service(_) | Push::Fuzzy(_)) {
                    self.traffic.record_push(now.saturating_duration_since(changed_at));
                }
                break (next, message);
            }
        };
        let mut state = self.state.lock();
        match next {
            Push::Fuzzy(_) => state.push(next.clone(), now),
            Push::Service(_) => _ = self.traffic.sent_lists.fetch_add(1, Ordering::Relaxed),
            _ => {}
        }
        // An older request about the same thing needs no acknowledgment any more.
        if !state.sent.is_empty() {
            state.sent.retain(|_, (sent, _)| *sent != next);
        }
        state.sent.insert(id, (next, now + ACKNOWLEDGE_TIMEOUT));
        Poll::Ready(Some(message))
    }

    /// The client has answered a request.
    pub(super) fn acknowledge(&self, id: &str, is_success: bool) {
        let mut state = self.state.lock();
        let Some((push, _)) = id.parse().ok().and_then(|id: u64| state.sent.remove(&id)) else {
            return;
        };
        if is_success && matches!(push, Push::Service(_)) {
            self.traffic.acknowledged_lists.fetch_add(1, Ordering::Relaxed);
        }
        if is_success {
            state.failures = 0
        } else {
            state.repeat(push)
        }
    }

    /// Repeats the requests that were not acknowledged in time.
    pub(super) fn repeat_overdue(&self, now: Instant) {
        let mut state = self.state.lock();
        if state.sent.values().all(|(_, deadline)| *deadline > now) {
            return;
        }
        let sent = std::mem::take(&mut state.sent);
        for (id, (push, deadline)) in sent {
            if deadline > now {
                drop(state.sent.insert(id, (push, deadline)))
            } else {
                state.repeat(push)
            }
        }
    }
}

impl QueueState {
    fn push(&mut self, push: Push, changed_at: Instant) {
        // A watch queues itself again, so a closed stream would not end.
        let is_endless = self.is_closed && matches!(push, Push::Fuzzy(_));
        if !is_endless && let Entry::Vacant(entry) = self.queued.entry(push.clone()) {
            entry.insert(changed_at);
            self.waiting.push_back(push);
            self.wake();
        }
    }

    fn repeat(&mut self, push: Push) {
        self.failures += 1;
        if self.failures > MAX_FAILURES {
            self.is_closed = true;
            return self.wake();
        }
        // A client that does not answer the first two is recognized by its silence. Not all clients know the third.
        if !matches!(push, Push::Abilities | Push::Detection | Push::Reset) {
            self.push(push, Instant::now());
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
    use orana_wire::nacos::{Payload, PushRequest};

    use super::*;

    fn config(data_id: &str) -> Push {
        Push::Config(NacosConfigKey {
            data_id: data_id.into(),
            group: "g".into(),
            tenant: String::new(),
        })
    }

    /// The ids of all requests that are ready.
    fn sent(queue: &PushQueue, now: Instant) -> Vec<String> {
        let mut context = Context::from_waker(Waker::noop());
        let mut ids = Vec::new();
        while let Poll::Ready(Some(message)) = queue.poll_next(&mut context, now) {
            let payload = Payload::read(&message).expect("a payload");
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
        let (queue, start) = (PushQueue::default(), Instant::now());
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
        let (queue, mut now) = (PushQueue::default(), Instant::now());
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
