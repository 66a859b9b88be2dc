//! One subscription and its pending lists. For each interface, only the newest list is kept.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use orana_core::{BoxFuture, RpcError};
use orana_member::Reservation;
use orana_member::panic_policy::Mutex;
use tokio::sync::{Notify, watch};

use crate::notify_list::NotifyList;
use crate::query::SubscriptionQuery;

/// The subscriber (Dubbo's `NotifyListener`).
pub(crate) trait NotifyListener: Send + Sync {
    /// Delivers a list and returns when the subscriber has accepted it.
    fn notify<'a>(&'a self, list: &'a NotifyList) -> BoxFuture<'a, Result<(), RpcError>>;

    /// Whether the subscriber is still connected. It never becomes true again.
    fn is_connected(&self) -> bool;
}

/// A subscription of one connection.
pub(crate) struct ClientSubscription {
    /// Unique within the protocol adapter.
    pub(crate) id: u64,
    pub(crate) query: SubscriptionQuery,
    pub(crate) listener: Box<dyn NotifyListener>,
    pending: Mutex<PendingLists>,
    /// The subscription has ended.
    ended: AtomicBool,
    /// True after the first delivery.
    notified_tx: watch::Sender<bool>,
    deliveries: Arc<DeliveryQueue>,
    _reservation: Reservation,
}

#[derive(Default)]
struct PendingLists {
    due: BTreeMap<Arc<str>, Arc<NotifyList>>,
    /// A task is delivering lists to the subscriber.
    delivering: bool,
    /// When the oldest list that no delivery has taken was queued.
    since: Option<Instant>,
    /// For wildcard subscriptions: the interfaces for which the subscriber has received a list.
    known_interfaces: HashSet<Arc<str>>,
}

/// The subscriptions of a connection with pending lists. Each one is in the queue at most once.
#[derive(Default)]
pub(crate) struct DeliveryQueue {
    due: Mutex<Vec<Arc<ClientSubscription>>>,
    wakeup: Notify,
}

impl ClientSubscription {
    pub(crate) fn is_delivering(&self) -> bool {
        self.pending.lock().delivering
    }

    /// Creates a subscription without pending lists.
    pub(crate) fn new(
        number: u64,
        query: SubscriptionQuery,
        listener: Box<dyn NotifyListener>,
        deliveries: Arc<DeliveryQueue>,
        reservation: Reservation,
    ) -> Arc<ClientSubscription> {
        Arc::new(ClientSubscription {
            id: number,
            query,
            listener,
            pending: Mutex::default(),
            ended: AtomicBool::new(false),
            notified_tx: watch::Sender::new(false),
            deliveries,
            _reservation: reservation,
        })
    }

    /// Queues a list and replaces an older pending list of the same interface.
    pub(crate) fn enqueue(self: &Arc<Self>, list: &Arc<NotifyList>) {
        let mut pending = self.pending.lock();
        // Only the interfaces of the registry itself produce a list without URLs. Dubbo 2.7 fails on an
        // empty list, so delivery would be retried forever, and the application would wait for it.
        if list.urls().is_empty() {
            pending.due.remove(&list.interface_node);
            return self.mark_notified();
        }
        if self.query.is_wildcard() && !pending.known_interfaces.contains(&list.interface_node) {
            // A wildcard subscriber does not need to know that an unknown interface is empty.
            if list.registered().is_empty() {
                return;
            }
            pending.known_interfaces.insert(list.interface_node.clone());
        }
        pending.due.insert(list.interface_node.clone(), list.clone());
        pending.since.get_or_insert_with(Instant::now);
        if !std::mem::replace(&mut pending.delivering, true) {
            drop(pending);
            self.deliveries.push(self.clone());
        }
    }

    /// Takes the next pending list. `None` ends the delivery task.
    pub(crate) fn next_list(&self) -> Option<Arc<NotifyList>> {
        let mut pending = self.pending.lock();
        let next = if self.ended.load(Ordering::Acquire) {
            None
        } else {
            pending.due.pop_first()
        };
        pending.delivering = next.is_some();
        next.map(|(_, list)| list)
    }

    /// When the oldest list since the previous call was queued.
    pub(crate) fn take_queue_time(&self) -> Option<Instant> {
        self.pending.lock().since.take()
    }

    /// Queues an undelivered list again, unless a newer one is pending.
    pub(crate) fn requeue(&self, list: Arc<NotifyList>) {
        self.pending
            .lock()
            .due
            .entry(list.interface_node.clone())
            .or_insert(list);
    }

    /// The interface was removed. If it returns, it counts as new.
    pub(crate) fn forget_interface(&self, service: &str) {
        self.pending.lock().known_interfaces.remove(service);
    }

    /// Records a delivery.
    pub(crate) fn mark_notified(&self) {
        self.notified_tx.send_replace(true);
    }

    /// Returns after the first delivery.
    pub(crate) async fn notified(&self) {
        // `self` owns the sender, so this cannot fail.
        let _ = self.notified_tx.subscribe().wait_for(|notified| *notified).await;
    }

    /// Ends the subscription and drops its pending lists.
    pub(crate) fn end(&self) {
        self.ended.store(true, Ordering::Release);
        self.pending.lock().due.clear();
    }
}

impl DeliveryQueue {
    fn push(&self, subscription: Arc<ClientSubscription>) {
        self.due.lock().push(subscription);
        self.wakeup.notify_one();
    }

    /// Takes all subscriptions with pending lists. Waits until there is at least one.
    pub(crate) async fn next_batch(&self) -> Vec<Arc<ClientSubscription>> {
        loop {
            let due = std::mem::take(&mut *self.due.lock());
            if !due.is_empty() {
                return due;
            }
            self.wakeup.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;

    struct SilentListener;

    impl NotifyListener for SilentListener {
        fn notify<'a>(&'a self, _: &'a NotifyList) -> BoxFuture<'a, Result<(), RpcError>> {
            Box::pin(async { Ok(()) })
        }

        fn is_connected(&self) -> bool {
            true
        }
    }

    fn subscription(text: &str) -> (Arc<ClientSubscription>, Arc<DeliveryQueue>) {
        let share = orana_member::SubscriptionBudget::new(usize::MAX).share([127, 0, 0, 1].into());
        let reservation = share.reserve_subscription(0).expect("no limit");
        let query = SubscriptionQuery::from_url(&ServiceUrl::parse(text).unwrap()).unwrap();
        let deliveries = Arc::new(DeliveryQueue::default());
        (
            ClientSubscription::new(1, query, Box::new(SilentListener), deliveries.clone(), reservation),
            deliveries,
        )
    }

    fn list(service: &str, ports: &[u16]) -> Arc<NotifyList> {
        let url = |port: &u16| ServiceUrl::parse(&format!("dubbo://h:{port}/{service}")).unwrap();
        let empty = ServiceUrl::parse(&format!("empty://h/{service}")).unwrap();
        let empty = if ports.is_empty() { vec![empty] } else { Vec::new() };
        Arc::new(NotifyList::new(service.into(), ports.iter().map(url).collect(), empty))
    }

    #[tokio::test]
    async fn a_slow_subscriber_receives_only_the_newest_list() {
        let (subscription, deliveries) = subscription("consumer://h/a.B");
        for count in 0..100 {
            subscription.enqueue(&list("a.B", &vec![1; count]));
        }
        assert_eq!(deliveries.next_batch().await.len(), 1);
        assert_eq!(subscription.next_list().unwrap().registered().len(), 99);
        assert!(subscription.next_list().is_none());
        subscription.enqueue(&list("a.B", &[]));
        assert_eq!(deliveries.next_batch().await.len(), 1);
        assert!(subscription.next_list().unwrap().registered().is_empty());
    }

    #[test]
    fn an_undelivered_list_is_retried_unless_a_newer_one_is_pending() {
        let (subscription, _round) = subscription("consumer://h/a.B");
        subscription.enqueue(&list("a.B", &[1]));
        let first = subscription.next_list().unwrap();
        subscription.requeue(first.clone());
        assert_eq!(subscription.next_list().unwrap(), first);
        subscription.enqueue(&list("a.B", &[1, 2]));
        subscription.requeue(first);
        assert_eq!(subscription.next_list().unwrap().registered().len(), 2);
    }

    #[test]
    fn a_wildcard_subscriber_receives_no_empty_list_of_an_unknown_interface() {
        let (subscription, _round) = subscription("admin://h?interface=*");
        subscription.enqueue(&list("a.B", &[]));
        assert!(subscription.next_list().is_none());
        subscription.enqueue(&list("a.B", &[1]));
        subscription.enqueue(&list("a.C", &[1]));
        assert!(subscription.next_list().is_some() && subscription.next_list().is_some());
        subscription.enqueue(&list("a.B", &[]));
        assert!(subscription.next_list().unwrap().registered().is_empty());
        subscription.forget_interface("a.B");
        subscription.enqueue(&list("a.B", &[]));
        assert!(subscription.next_list().is_none());
    }

    #[tokio::test]
    async fn a_list_without_urls_is_not_delivered_but_counts_as_notified() {
        let (subscription, _round) = subscription("consumer://h/a.B");
        subscription.enqueue(&list("a.B", &[1]));
        subscription.enqueue(&Arc::new(NotifyList::new("a.B".into(), Vec::new(), Vec::new())));
        assert!(subscription.next_list().is_none());
        subscription.notified().await;
    }

    #[test]
    fn an_ended_subscription_delivers_nothing() {
        let (subscription, _round) = subscription("consumer://h/a.B");
        subscription.enqueue(&list("a.B", &[1]));
        subscription.end();
        assert!(subscription.next_list().is_none());
    }
}
