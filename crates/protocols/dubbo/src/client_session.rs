//! The session of one `dubbo://` connection: its registrations, its subscriptions and the lease that owns
//! its nodes.
//!
//! ```text
//!  connection opens   ─▶ a task renews the lease and delivers provider lists
//!  connection closes  ─▶ subscriptions end ─▶ (grace period) ─▶ the lease is revoked with all its nodes
//!  lease is lost      ─▶ grant a new lease and register everything again
//!  server stops       ─▶ the lease stays, so that registrations survive the restart
//!  member is isolated ─▶ the lease stays until the application is back at another member
//! ```

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{self, Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_core::{RpcError, ServiceUrl, Timestamp};
use orana_member::panic_policy::Mutex;
use orana_member::{ClientShare, LeaseDeadline, LeaseHolder, PendingWakeups, TrackedConnection};
use orana_state::{LeaseId, NodeLifetime};
use tokio::sync::{Notify, RwLock, Semaphore};

use crate::adapter::DubboAdapter;
use crate::layout::RegistrationNode;
use crate::query::SubscriptionQuery;
use crate::registrar::{RegisterError, RegistrationWriter};
use crate::subscription::{ClientSubscription, DeliveryQueue, NotifyListener};
use crate::{exception, notifier};

/// Maximum time for the first delivery before `subscribe` returns. Clients wait 10 s for the reply.
const FIRST_NOTIFY_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent deliveries to one subscriber. Each list can take megabytes.
const MAX_CONCURRENT_NOTIFIES: usize = 32;
/// Delay before failed registrations are retried.
const REGISTER_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The session of one connection.
pub(crate) struct ClientSession {
    weak_self: Weak<ClientSession>,
    /// Unique within the protocol adapter.
    pub(crate) id: u64,
    pub(crate) peer: SocketAddr,
    pub(crate) connected_at: Timestamp,
    pub(crate) adapter: Arc<DubboAdapter>,
    registrar: RegistrationWriter,
    /// Not locked while the member's state is read, because the thread that applies commands also locks
    /// it.
    state: Mutex<SessionState>,
    /// Shared locks cover the time from checking that a URL is still registered until its node is
    /// written. `unregister` takes the exclusive lock, so no removed URL is written afterwards.
    write_lock: RwLock<()>,
    pub(crate) deliveries: Arc<DeliveryQueue>,
    /// Limits concurrent deliveries.
    pub(crate) notify_permits: Semaphore,
    lease_lost: AtomicBool,
    /// The application must continue at another member.
    must_move: AtomicBool,
    tracked: TrackedConnection,
    share: ClientShare,
    wakeup: Notify,
}

#[derive(Default)]
struct SessionState {
    closed: bool,
    lease: Option<ConnectionLease>,
    /// Registrations by path.
    registered: BTreeMap<Arc<str>, RegistrationNode>,
    /// Subscriptions by the text of the subscriber URL and the id of its callback.
    subscriptions: HashMap<(String, i32), Arc<ClientSubscription>>,
}

struct ConnectionLease {
    id: LeaseId,
    deadline: Arc<LeaseDeadline>,
}

impl ClientSession {
    /// The lease and the subscriptions of the client.
    pub(crate) fn subscriptions(&self) -> (Option<LeaseId>, Vec<Arc<ClientSubscription>>) {
        let state = self.state.lock();
        (
            state.lease.as_ref().map(|lease| lease.id),
            state.subscriptions.values().cloned().collect(),
        )
    }

    pub(crate) fn new(
        adapter: Arc<DubboAdapter>,
        number: u64,
        peer: SocketAddr,
        account: Option<&str>,
    ) -> Arc<ClientSession> {
        Arc::new_cyclic(|me| ClientSession {
            weak_self: me.clone(),
            id: number,
            peer,
            connected_at: orana_member::wall_time(),
            tracked: track_connection(&adapter, peer, me.clone()),
            share: adapter.member.subscription_budget().share(peer.ip()),
            registrar: RegistrationWriter::new(adapter.member.clone(), peer.ip(), account),
            adapter,
            state: Mutex::default(),
            write_lock: RwLock::default(),
            deliveries: Arc::default(),
            notify_permits: Semaphore::new(MAX_CONCURRENT_NOTIFIES),
            lease_lost: AtomicBool::new(false),
            must_move: AtomicBool::new(false),
            wakeup: Notify::new(),
        })
    }

    /// Registers a URL until it is unregistered or the session ends.
    pub(crate) async fn register(&self, url: &ServiceUrl) -> Result<(), RpcError> {
        let node = RegistrationNode::from_url(url)?;
        let limit = self.adapter.config.max_urls;
        let fresh = {
            let mut state = self.state.lock();
            if state.closed {
                return Err(exception::connection_closed());
            }
            let known = state.registered.contains_key(&node.path);
            if !known && state.registered.len() >= limit {
                return Err(exception::limit_reached("registrations", "dubbo-max-urls", limit));
            }
            state.registered.insert(node.path.clone(), node.clone()).is_none()
        };
        if fresh {
            self.adapter.stats.registrations.fetch_add(1, Relaxed);
            self.adapter.path_owners.insert(&node.path, self.id);
        }
        let written = self.write_registration(&node).await;
        if written.is_err() && self.adapter.member.has_lost_quorum() {
            self.tracked.note_rejected_write();
        }
        if written.is_err() && fresh {
            // The outcome may be unknown. In that case the node is removed with the lease.
            self.forget_registration(&node.path);
        }
        Ok(written?)
    }

    /// Unregisters a URL. An unknown URL is no error.
    pub(crate) async fn unregister(&self, url: &ServiceUrl) -> Result<(), RpcError> {
        let node = RegistrationNode::from_url(url)?;
        Ok(self.remove_registration(&node.path).await?)
    }

    /// Delivers all matching URLs to the subscriber, now and after each change. Returns after the first
    /// delivery.
    pub(crate) async fn subscribe(
        &self,
        url: &ServiceUrl,
        id: i32,
        listener: Box<dyn NotifyListener>,
    ) -> Result<(), RpcError> {
        let query = SubscriptionQuery::from_url(url)?;
        let key = (url.full_text(), id);
        let reservation = self
            .share
            .reserve_subscription(key.0.len())
            .map_err(exception::over_share)?;
        let limit = self.adapter.config.max_urls;
        let (subscription, before) = {
            let mut state = self.state.lock();
            if state.closed {
                return Err(exception::connection_closed());
            }
            if state.subscriptions.len() >= limit && !state.subscriptions.contains_key(&key) {
                return Err(exception::limit_reached("subscriptions", "dubbo-max-urls", limit));
            }
            let number = self.adapter.next_id();
            let subscription =
                ClientSubscription::new(number, query.clone(), listener, self.deliveries.clone(), reservation);
            let before = state.subscriptions.insert(key, subscription.clone());
            // With the lock of the session, so that its end cannot remove the entry before it exists.
            let mut index = self.adapter.subscribed_sessions.lock();
            index.insert(query.interface().clone(), (self.id, number));
            (subscription, before)
        };
        self.adapter.stats.subscriptions.fetch_add(1, Relaxed);
        if let Some(before) = before {
            self.drop_subscription(&before);
        }
        self.adapter.publisher.subscribe(&query, &subscription);
        if self.state.lock().closed {
            // The session ended meanwhile and may have missed this subscription.
            self.adapter.publisher.unsubscribe(&query, subscription.id);
        }
        // A wildcard subscription receives one list per interface, and its client does not wait for all
        // of them.
        if !query.is_wildcard()
            && tokio::time::timeout(FIRST_NOTIFY_TIMEOUT, subscription.notified())
                .await
                .is_err()
        {
            tracing::debug!(peer = %self.peer, "the first provider list was not delivered within 5 s; retrying");
        }
        Ok(())
    }

    /// Removes a subscription.
    pub(crate) async fn unsubscribe(&self, url: &ServiceUrl, id: i32) -> Result<(), RpcError> {
        let key = (url.full_text(), id);
        let subscription = self.state.lock().subscriptions.remove(&key);
        if let Some(subscription) = subscription {
            self.drop_subscription(&subscription);
        }
        // If the subscriber registered itself with the same text, its registration is removed as well.
        if let Ok(node) = RegistrationNode::from_url(url)
            && self.registration(&node.path).is_some()
        {
            self.remove_registration(&node.path).await?;
        }
        Ok(())
    }

    /// Runs the session until `closed` completes, with true if the client has stopped sending heartbeats. `was_heard`
    /// says whether the client has sent anything since the previous call.
    pub(crate) async fn run(self: Arc<Self>, closed: impl Future<Output = bool>, was_heard: impl Fn() -> bool) {
        let (mut is_unresponsive, mut last_contact_at) = (false, Instant::now());
        let mut notifiers = tokio::task::JoinSet::new();
        let mut tick = tokio::time::interval(self.adapter.config.transport.dubbo_session_timeout / 20);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let stopped = self.adapter.stopped();
        tokio::pin!(closed, stopped);
        loop {
            tokio::select! {
                silent = &mut closed => {
                    is_unresponsive = silent;
                    break;
                }
                () = &mut stopped => break,
                _ = tick.tick() => {
                    // Applications that only subscribe have no lease that would end.
                    if self.adapter.member.removal().is_some() {
                        self.must_move.store(true, Ordering::Release);
                        break;
                    }
                    if was_heard() {
                        last_contact_at = Instant::now();
                        self.renew();
                        self.register_again().await;
                    }
                }
                () = self.wakeup.notified() => {
                    if self.must_move.load(Ordering::Acquire) {
                        break;
                    }
                    // If the lease has ended because the client is silent, the client must speak first.
                    if last_contact_at.elapsed() < self.adapter.config.transport.dubbo_session_timeout {
                        self.register_again().await;
                    }
                }
                Some(_) = notifiers.join_next(), if !notifiers.is_empty() => {}
                due = self.deliveries.next_batch() => {
                    for subscription in due {
                        notifiers.spawn(notifier::deliver(Arc::clone(&self), subscription));
                    }
                }
            }
        }
        notifiers.abort_all();
        self.close(is_unresponsive).await;
    }

    /// Renews the lease.
    fn renew(&self) {
        let deadline = self.state.lock().lease.as_ref().map(|lease| lease.deadline.clone());
        if let Some(deadline) = deadline {
            deadline.touch(Instant::now());
        }
    }

    /// The lease was lost although the connection is alive. Registers everything again under a new lease.
    async fn register_again(&self) {
        if !self.lease_lost.swap(false, Ordering::AcqRel) {
            return;
        }
        let nodes: Vec<RegistrationNode> = {
            let mut state = self.state.lock();
            // Keeps a new lease that an earlier attempt was granted. Replacing it would write all nodes
            // again, and the end of the abandoned lease would restart this process.
            if state.lease.as_ref().is_some_and(|lease| lease.deadline.is_revoking()) {
                state.lease = None;
            }
            state.registered.values().cloned().collect()
        };
        tracing::warn!(
            peer = %self.peer,
            count = nodes.len(),
            "the lease of a `dubbo://` connection was lost; registering its URLs again"
        );
        for node in nodes.iter().filter(|node| node.lifetime == NodeLifetime::Ephemeral) {
            // There may be thousands of registrations, and nothing else renews the lease meanwhile.
            self.renew();
            if let Err(error) = self.write_registration(node).await {
                tracing::warn!(peer = %self.peer, %error, "cannot register again; retrying in 1 s");
                self.lease_lost.store(true, Ordering::Release);
                tokio::time::sleep(REGISTER_RETRY_DELAY).await;
                return self.wakeup.notify_one();
            }
        }
    }

    /// Writes the node of a registration, unless it was removed meanwhile.
    async fn write_registration(&self, node: &RegistrationNode) -> Result<(), RegisterError> {
        let _writing = self.write_lock.read().await;
        if self.registration(&node.path).is_none() {
            return Ok(());
        }
        let lease = match node.lifetime {
            NodeLifetime::Ephemeral => Some(self.get_or_grant_lease().await?),
            _ => None,
        };
        self.registrar.register(node, lease).await
    }

    async fn get_or_grant_lease(&self) -> Result<LeaseId, RegisterError> {
        if let Some(lease) = &self.state.lock().lease {
            return Ok(lease.id);
        }
        let fresh = self
            .registrar
            .grant(self.adapter.config.transport.dubbo_session_timeout)
            .await?;
        let deadline = self.adapter.member.lease_deadline(fresh);
        let (lease, superfluous) = {
            let mut state = self.state.lock();
            match (&state.lease, &deadline) {
                (Some(known), _) => (Ok(known.id), true),
                (None, Some(deadline)) if !state.closed => {
                    state.lease = Some(ConnectionLease {
                        id: fresh,
                        deadline: deadline.clone(),
                    });
                    (Ok(fresh), false)
                }
                _ => (Err(orana_member::MemberError::Stopping.into()), true),
            }
        };
        if superfluous {
            self.registrar.revoke(fresh).await?;
        } else if let Some(deadline) = deadline {
            deadline.attach(self.weak_self.clone());
        }
        lease
    }

    /// Removes the registration at `path`, unless another session has registered the same node.
    async fn remove_registration(&self, path: &Arc<str>) -> Result<(), RegisterError> {
        let mine = self.forget_registration(path);
        drop(self.write_lock.write().await);
        match self.adapter.other_owner(path) {
            Some((other, node)) => {
                if mine.is_some() {
                    other.write_registration(&node).await?;
                }
                Ok(())
            }
            None => self.registrar.remove(path).await,
        }
    }

    fn forget_registration(&self, path: &Arc<str>) -> Option<RegistrationNode> {
        let node = self.state.lock().registered.remove(path)?;
        self.adapter.stats.registrations.fetch_sub(1, Relaxed);
        self.adapter.path_owners.remove(path, self.id);
        Some(node)
    }

    /// The registration of this session at `path`.
    pub(crate) fn registration(&self, path: &str) -> Option<RegistrationNode> {
        self.state.lock().registered.get(path).cloned()
    }

    fn drop_subscription(&self, subscription: &ClientSubscription) {
        self.adapter.stats.subscriptions.fetch_sub(1, Relaxed);
        subscription.end();
        let (interface, entry) = (subscription.query.interface(), (self.id, subscription.id));
        self.adapter.subscribed_sessions.lock().remove(interface, &entry);
        self.adapter.publisher.unsubscribe(&subscription.query, subscription.id);
    }

    async fn close(&self, is_unresponsive: bool) {
        self.tracked.note_closed();
        let subscriptions = {
            let mut state = self.state.lock();
            state.closed = true;
            std::mem::take(&mut state.subscriptions)
        };
        for subscription in subscriptions.values() {
            self.drop_subscription(subscription);
        }
        tokio::select! {
            () = self.keep_registrations(self.adapter.config.grace) => {}
            () = self.adapter.stopped() => {}
        }
        let (lease, registered) = {
            let mut state = self.state.lock();
            (state.lease.take(), std::mem::take(&mut state.registered))
        };
        self.adapter.remove_session(self.id);
        self.adapter
            .stats
            .registrations
            .fetch_sub(registered.len() as u64, Relaxed);
        let stop = self.adapter.is_stopping() || self.must_move.load(Ordering::Acquire);
        for path in registered.keys() {
            self.adapter.path_owners.remove(path, self.id);
            if let Some((other, node)) = self.adapter.other_owner(path).filter(|_| !stop)
                && let Err(error) = other.write_registration(&node).await
            {
                tracing::warn!(
                    peer = %other.peer,
                    %error,
                    "cannot transfer a registration of a closed connection to another one"
                );
            }
        }
        // The lease of an unresponsive client expires, unless self-preservation keeps it.
        if let Some(lease) = lease.filter(|_| !stop && !is_unresponsive)
            && let Err(error) = self.registrar.revoke(lease.id).await
        {
            // Without renewals, the lease expires.
            tracing::warn!(
                peer = %self.peer,
                lease = %lease.id,
                %error,
                "cannot revoke the lease of a closed connection; its registrations remain until it expires"
            );
        }
    }

    /// Renews the lease for `time`.
    async fn keep_registrations(&self, time: Duration) {
        let end = Instant::now() + time;
        while let left = end.saturating_duration_since(Instant::now())
            && !left.is_zero()
        {
            self.renew();
            tokio::time::sleep(left.min(self.adapter.config.transport.dubbo_session_timeout / 3)).await;
        }
    }
}

fn track_connection(adapter: &DubboAdapter, peer: SocketAddr, session: Weak<ClientSession>) -> TrackedConnection {
    let period = Some(adapter.config.transport.dubbo_session_timeout);
    adapter
        .member
        .track_connection(("dubbo", peer.ip()), period, None, move || {
            if let Some(session) = session.upgrade() {
                session.isolated();
            }
        })
}

impl LeaseHolder for ClientSession {
    fn isolated(&self) {
        self.must_move.store(true, Ordering::Release);
        self.wakeup.notify_one();
    }

    fn revoked(&self, _: &mut PendingWakeups) {
        self.lease_lost.store(true, Ordering::Release);
        self.wakeup.notify_one();
    }

    fn replaced(&self) {
        // No other client knows the secret of the lease. If one attached to it anyway, the lease would
        // now belong to that client.
        self.state.lock().lease = None;
        self.lease_lost.store(true, Ordering::Release);
        self.wakeup.notify_one();
    }
}
