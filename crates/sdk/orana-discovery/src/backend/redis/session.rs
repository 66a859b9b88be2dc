//! Serves one connection: handles requests, processes Pub/Sub messages, reads changed and expired lists,
//! and renews registrations.
//!
//! One task does all of this in sequence. This keeps the lists in order: a list that is reported later
//! was also requested later, and the server replies in order.

mod pubsub;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::{mpsc, oneshot};
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep_until, timeout};

use super::clock::ServerClock;
use super::command_client::{RedisChange, RedisCommandClient};
use super::connection::RedisConnection;
use super::failure::RedisConnectionError;
use super::mirror::MirrorSet;
use super::registrations::RedisRegistrations;
use super::settings::RedisSettings;
use super::subscription::{PubSubCommand, RedisSubscription};
use super::watch_list::RedisWatchList;
use crate::backend::reconnect_loop::{CloseSignal, ResponseSender};
use crate::backend::{ReadySender, SnapshotReceiver, SnapshotSender};
use crate::query::ServiceQuery;
use crate::snapshot::ServiceSnapshot;

/// Maximum number of requests that are handled together.
const MAX_BATCH_REQUESTS: usize = 128;

/// Maximum number of queued messages that are processed before the changed keys are read.
const MAX_DRAINED_MESSAGES: usize = 4096;

/// Delay between an expiry and the read of the list, because the client knows the server's clock only
/// approximately.
const EXPIRY_READ_DELAY: Duration = Duration::from_millis(5);

/// Minimum time between two reads because of expiries.
const MIN_EXPIRY_READ_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum time between two pings. A short session timeout makes it shorter.
const MAX_PING_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout for removing the registrations on shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// A request of the backend.
pub(super) enum RedisRequest {
    Write(RedisChange, ResponseSender<()>),
    Watch(RedisWatchRequest),
    Lookup(ServiceQuery, ResponseSender<Vec<ServiceSnapshot>>),
}

/// A watch that is about to start.
type RedisWatchRequest = (ServiceQuery, SnapshotSender, ReadySender);

/// Both connections to Redis, ready for use.
pub(super) struct ServerConnections {
    /// Index of the server in the settings.
    pub(super) server_index: usize,
    pub(super) commands: RedisConnection,
    pub(super) pubsub: RedisSubscription,
    pub(super) clock: ServerClock,
}

/// State that outlives a connection.
pub(super) struct RedisSessionState {
    pub(super) settings: Arc<RedisSettings>,
    pub(super) watch_list: RedisWatchList,
    pub(super) registrations: RedisRegistrations,
    /// When all registrations were last known to exist.
    pub(super) renewed_at: Instant,
}

/// Why the session on a connection ended.
pub(super) enum RedisSessionEnd {
    /// The backend was closed.
    Closed,
    /// The server has none of our registrations any more.
    DataLost,
}

/// A connection that is in use.
pub(super) struct RedisSession<'k> {
    state: &'k mut RedisSessionState,
    client: RedisCommandClient,
    pubsub: RedisSubscription,
    /// The subscribed channels.
    channels: BTreeSet<Arc<str>>,
    all_channels: bool,
    /// Keys that have to be read again.
    stale_keys: BTreeSet<Arc<str>>,
    mirrors: MirrorSet,
}

impl<'k> RedisSession<'k> {
    pub(super) fn new(state: &'k mut RedisSessionState, connections: ServerConnections) -> RedisSession<'k> {
        let settings = Arc::clone(&state.settings);
        RedisSession {
            mirrors: MirrorSet::start(connections.server_index, &settings, &state.registrations),
            client: RedisCommandClient::new(settings, connections.commands, connections.clock),
            pubsub: connections.pubsub,
            state,
            channels: BTreeSet::new(),
            all_channels: false,
            stale_keys: BTreeSet::new(),
        }
    }

    /// Restores the state after a reconnect: renews the registrations, subscribes to the channels and
    /// reads all lists. Returns `false` if the server has none of our registrations any more.
    pub(super) async fn resume(&mut self) -> Result<bool, RedisConnectionError> {
        if !self.renew_registrations().await? {
            return Ok(false);
        }
        self.update_channels().await?;
        // Notify even without a change: the subscribers know about the outage and learn that the lists
        // are current again.
        self.client.read_all(&mut self.state.watch_list, true).await?;
        self.state.watch_list.notify();
        Ok(true)
    }

    /// Serves requests until the connection breaks or the backend is closed.
    pub(super) async fn serve(
        &mut self,
        requests: &mut mpsc::Receiver<RedisRequest>,
        closing: &mut CloseSignal,
    ) -> Result<RedisSessionEnd, RedisConnectionError> {
        let ping_interval = (self.state.settings.session_timeout / 8).min(MAX_PING_INTERVAL);
        let mut next_ping = Instant::now() + ping_interval;
        let mut next_renewal = self.state.renewed_at + self.state.settings.renewal_interval();
        let mut next_expiry_read = Instant::now();
        loop {
            let expiry = self.state.watch_list.next_expiry();
            let expiry =
                expiry.map(|time| (self.client.clock().instant_at(time) + EXPIRY_READ_DELAY).max(next_expiry_read));
            let wake = expiry.into_iter().fold(next_ping.min(next_renewal), Instant::min);
            let mut received = Vec::new();
            tokio::select! {
                () = closing.wait() => return self.close().await,
                _ = requests.recv_many(&mut received, MAX_BATCH_REQUESTS) => self.handle_requests(received).await?,
                message = self.pubsub.next_message() => self.handle_message(&message?),
                error = self.client.closed() => return Err(error),
                () = sleep_until(wake) => {}
            }
            let now = Instant::now();
            if expiry.is_some_and(|expiry| expiry <= now) {
                let time = self.client.clock().time_at(now);
                self.stale_keys.extend(self.state.watch_list.expired_keys(time));
                next_expiry_read = now + MIN_EXPIRY_READ_INTERVAL;
            }
            if !self.refresh_stale_keys().await? {
                // Reading fails, for example because access is denied. Do not retry at every expiry.
                next_expiry_read = now + self.state.settings.renewal_interval();
            }
            if next_renewal <= now {
                if !self.run_maintenance().await? {
                    return Ok(RedisSessionEnd::DataLost);
                }
                next_renewal = self.state.renewed_at + self.state.settings.renewal_interval();
            }
            if next_ping <= now {
                self.send_pings().await?;
                next_ping = Instant::now() + ping_interval;
            }
        }
    }

    /// Handles requests in their order.
    async fn handle_requests(&mut self, requests: Vec<RedisRequest>) -> Result<(), RedisConnectionError> {
        let (mut changes, mut replies, mut watches) = (Vec::new(), Vec::new(), Vec::new());
        for request in requests {
            match request {
                RedisRequest::Write(change, reply) => {
                    self.start_watches(&mut watches).await?;
                    changes.push(change);
                    replies.push(reply);
                }
                RedisRequest::Watch(watch) => {
                    self.write_changes(&mut changes, &mut replies).await?;
                    watches.push(watch);
                }
                RedisRequest::Lookup(query, reply) => {
                    self.write_changes(&mut changes, &mut replies).await?;
                    self.start_watches(&mut watches).await?;
                    self.look_up(query, reply).await?;
                }
            }
        }
        self.write_changes(&mut changes, &mut replies).await?;
        self.start_watches(&mut watches).await
    }

    async fn write_changes(
        &mut self,
        changes: &mut Vec<RedisChange>,
        replies: &mut Vec<ResponseSender<()>>,
    ) -> Result<(), RedisConnectionError> {
        if changes.is_empty() {
            return Ok(());
        }
        let changes = std::mem::take(changes);
        let results = self
            .client
            .apply_changes(&changes, &mut self.state.registrations)
            .await?;
        for ((reply, result), change) in replies.drain(..).zip(results).zip(changes) {
            if result.is_ok() {
                self.mirrors.send(change, &self.state.registrations);
            }
            // The caller may have stopped waiting.
            let _ = reply.send(result);
        }
        Ok(())
    }

    /// Starts watches, which share one read, because a program may start hundreds of them. Subscribes
    /// before it reads, so that every later change is announced.
    async fn start_watches(&mut self, watches: &mut Vec<RedisWatchRequest>) -> Result<(), RedisConnectionError> {
        if watches.is_empty() {
            return Ok(());
        }
        let needs_search = watches.iter().any(|(query, ..)| query.any_interface());
        let list = &mut self.state.watch_list;
        let keys = watches
            .drain(..)
            .flat_map(|(query, sender, ready)| list.add_subscriber(query, sender, ready));
        let keys: BTreeSet<_> = keys.collect();
        self.update_channels().await?;
        let list = &mut self.state.watch_list;
        if needs_search {
            self.client.read_all(list, false).await?;
        } else {
            let keys: Vec<_> = keys.into_iter().collect();
            self.client.read_keys(&keys, list, false).await?;
        }
        list.notify();
        Ok(())
    }

    /// Reads the result of a query without subscribing.
    async fn look_up(
        &mut self,
        query: ServiceQuery,
        reply: ResponseSender<Vec<ServiceSnapshot>>,
    ) -> Result<(), RedisConnectionError> {
        let mut list = self.state.watch_list.new_empty();
        let (sender, receiver) = SnapshotReceiver::channel();
        let (ready, mut result) = oneshot::channel();
        list.add_subscriber(query, sender, ready);
        self.client.read_all(&mut list, false).await?;
        list.notify();
        if let Ok(result) = result.try_recv() {
            // The caller may have stopped waiting.
            let _ = reply.send(result.map(|()| receiver.into_pending()));
        }
        Ok(())
    }

    /// Reads the stale keys and notifies the watches of changes. Returns whether all keys could be read.
    async fn refresh_stale_keys(&mut self) -> Result<bool, RedisConnectionError> {
        if self.stale_keys.is_empty() {
            return Ok(true);
        }
        // The read below covers all messages that have arrived by now.
        for _ in 0..MAX_DRAINED_MESSAGES {
            match unconstrained(self.pubsub.next_message()).now_or_never() {
                Some(message) => self.handle_message(&message?),
                None => break,
            }
        }
        let keys: Vec<_> = std::mem::take(&mut self.stale_keys).into_iter().collect();
        let failures = self.client.read_keys(&keys, &mut self.state.watch_list, false).await?;
        if let Some(error) = failures.first() {
            tracing::warn!(%error, "cannot read a list; keeping its last known content");
        }
        self.state.watch_list.notify();
        Ok(failures.is_empty())
    }

    /// Runs at every renewal interval. Returns `false` if the server has none of our registrations any
    /// more.
    async fn run_maintenance(&mut self) -> Result<bool, RedisConnectionError> {
        if !self.renew_registrations().await? {
            return Ok(false);
        }
        self.state.watch_list.remove_unused();
        self.update_channels().await?;
        if self.all_channels {
            let removed = self.client.remove_expired().await?;
            if removed > 0 {
                let registry = &*self.state.settings.address;
                tracing::info!(registry, removed, "removed expired entries");
            }
        }
        Ok(true)
    }

    async fn renew_registrations(&mut self) -> Result<bool, RedisConnectionError> {
        let started = Instant::now();
        let plan = self.client.renew(&mut self.state.registrations, true).await?;
        if plan.lost_everything() {
            return Ok(false);
        }
        if plan.missing > 0 {
            let (registry, count) = (&*self.state.settings.address, plan.missing);
            tracing::warn!(
                registry,
                count,
                "another client had removed some of our registrations; they are registered again"
            );
        }
        self.state.renewed_at = started;
        Ok(true)
    }

    /// Pings the server on both connections.
    async fn send_pings(&mut self) -> Result<(), RedisConnectionError> {
        self.client.ping().await?;
        // A rejection is a sign of life, too.
        self.pubsub.send(PubSubCommand::Ping).await.map(drop)
    }

    /// Removes our registrations.
    async fn close(&mut self) -> Result<RedisSessionEnd, RedisConnectionError> {
        let mirrors = self.mirrors.unregister_all();
        let remaining = async { tokio::join!(self.client.remove_own(&self.state.registrations), mirrors) };
        match timeout(SHUTDOWN_TIMEOUT, remaining).await {
            Ok((remaining, ())) => remaining?,
            Err(_) => {
                let registry = &*self.state.settings.address;
                tracing::warn!(registry, "cannot remove the registrations in time; they will expire");
            }
        }
        Ok(RedisSessionEnd::Closed)
    }
}
