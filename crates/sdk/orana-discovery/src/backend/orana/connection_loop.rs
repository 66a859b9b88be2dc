//! Sessions and their connections. A session continues at the next member when its connection is lost, until
//! a member says that its lease has expired.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use orana_api::client::Deregistration;
use orana_api::instances::HttpMemberList;
use orana_core::Backoff;
use serde_json::json;
use tokio::sync::{Notify, OnceCell, mpsc};
use tokio::time::{Instant, interval, interval_at, sleep, timeout};

use super::connection::{ApiConnection, CONNECT_TIMEOUT, RequestFailure, repeat_if_rejected};
use super::event_stream::EventStream;
use super::lease_inventory::LeaseInventory;
use super::settings::OranaSettings;
use super::subscriptions::{SessionSubscriptions, SubscribeRequest};
use super::unconfirmed::{LeaseChange, UnconfirmedChanges};
use crate::backend::data_history::DataHistory;
use crate::backend::reconnect_loop::{
    CloseSignal, REJECTED_RETRY_DELAY, SessionError, SessionProtocol, SessionPublisher, connect_first, with_jitter,
};
use crate::backend::server_address::ServerAddress;
use crate::config_center::CONFIRM_INTERVAL;
use crate::error::RegistryErrorKind;

/// How often closed subscribers are removed, and failed repetitions are tried again.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);
/// Delay between attempts to continue a session.
const RESUME_DELAY: Duration = Duration::from_millis(200);
/// Time to end the session when the registry is closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of subscribers that are added together.
const MAX_BATCH: usize = 1024;

/// Opens sessions.
pub(super) struct OranaProtocol {
    settings: Arc<OranaSettings>,
    epoch: u64,
    /// The configured servers, then the other members that the cluster has named.
    servers: Vec<ServerAddress>,
    /// The index of the server to try first.
    next_server: usize,
    history: DataHistory,
}

/// The current connection of a session.
#[derive(Clone)]
pub(super) struct OranaClient {
    pub(super) connection: ApiConnection,
    /// Counts the connections of the session.
    number: u64,
    lease: Arc<LazyLease>,
}

/// The lease of a session. The first registration requests it, so a client that only reads needs no quorum.
#[derive(Default)]
struct LazyLease {
    path: OnceCell<String>,
    granted: Notify,
    unconfirmed: UnconfirmedChanges,
    inventory: LeaseInventory,
}

impl OranaClient {
    /// The path of the lease.
    pub(super) async fn get_or_grant_lease(&self, settings: &OranaSettings) -> Result<String, RequestFailure> {
        let is_new = !self.lease.path.initialized();
        let grant = || async {
            // The timeout of the registration ends the attempts.
            loop {
                match repeat_if_rejected(|| self.connection.api.grant_lease(settings.session_timeout)).await {
                    Err(RequestFailure {
                        kind: RegistryErrorKind::Unreachable,
                        retry_after: Some(delay),
                        ..
                    }) => sleep(with_jitter(delay)).await,
                    granted => return granted.map(|granted| granted.lease),
                }
            }
        };
        let path = self.lease.path.get_or_try_init(grant).await?;
        if is_new {
            self.lease.granted.notify_one();
        }
        Ok(path.clone())
    }

    /// The path of the lease, if the session has one.
    pub(super) fn lease(&self) -> Option<&str> {
        self.lease.path.get().map(String::as_str)
    }

    /// Changes an instance of the lease, and remembers that until a quorum has it.
    pub(super) async fn change(&self, change: LeaseChange) -> Result<(), RequestFailure> {
        let unconfirmed = &self.lease.unconfirmed;
        self.lease.inventory.begin(&change);
        let can_be_overtaken = unconfirmed.can_be_overtaken(&change, self.number);
        self.send(&change).await?;
        self.lease.inventory.acknowledge(&change);
        unconfirmed.insert(change, (!can_be_overtaken).then_some(self.number));
        Ok(())
    }

    async fn send(&self, change: &LeaseChange) -> Result<(), RequestFailure> {
        let api = &self.connection.api;
        match change {
            LeaseChange::Register(request) => repeat_if_rejected(|| api.register(request)).await.map(drop),
            LeaseChange::Deregister { service, id } => {
                let request = Deregistration {
                    service,
                    id,
                    lease: self.lease(),
                    keeps_lease: true,
                };
                match api.deregister(request).await {
                    Err(error) if error.is_not_found() => Ok(()),
                    removed => Ok(removed?),
                }
            }
        }
    }

    /// Repeats the unconfirmed changes of earlier connections. `limit` is the time for each one.
    async fn repeat_unconfirmed(&self, limit: Duration) -> Result<Infallible, RequestFailure> {
        let unconfirmed = &self.lease.unconfirmed;
        loop {
            for change in unconfirmed.due(self.number) {
                match within(limit, self.send(&change)).await {
                    Ok(()) => unconfirmed.mark_repeated(&change, self.number),
                    Err(failure)
                        if matches!(failure.kind, RegistryErrorKind::Invalid | RegistryErrorKind::Rejected) =>
                    {
                        tracing::warn!(?change, reason = failure.reason, "the server rejects a repeated change");
                        unconfirmed.remove(&change);
                    }
                    // The renewals find out whether the connection or the lease is lost.
                    Err(failure) => tracing::debug!(?change, reason = failure.reason, "cannot repeat a change yet"),
                }
            }
            sleep(with_jitter(MAINTENANCE_INTERVAL)).await;
        }
    }

    /// Renews the lease, if there is one, and reads the members with the same request.
    async fn renew(&self) -> Result<HttpMemberList, RequestFailure> {
        let api = &self.connection.api;
        if let Some(lease) = self.lease() {
            let unconfirmed = &self.lease.unconfirmed;
            let acknowledged = unconfirmed.acknowledged(self.number);
            let version = self.lease.inventory.version();
            let renewal = api.renew_lease(lease).await?;
            if !renewal.is_provisional {
                for change in &acknowledged {
                    unconfirmed.remove(change);
                }
                if let Some(owned) = renewal.instances {
                    self.restore_removed(version, owned);
                }
            }
            if let Some(members) = renewal.members {
                return Ok(members);
            }
        }
        Ok(api.members().await?)
    }

    /// Repeats the registrations if the lease owns fewer instances than it did at `version` of its inventory.
    fn restore_removed(&self, version: u64, owned: usize) {
        let lease = &self.lease;
        let count = lease
            .inventory
            .restore(version, owned, &lease.unconfirmed, Instant::now());
        if count > 0 {
            tracing::warn!(
                registry = %self.connection.server,
                count,
                "another client has removed a registration of this application; registering it again"
            );
        }
    }

    /// Opens a stream for all topics. The server refuses it if one of them is invalid or forbidden. That topic is dropped,
    /// so that it does not take the others with it.
    async fn subscribe(&self, subscriptions: &mut SessionSubscriptions) -> Result<EventStream, RequestFailure> {
        let target = subscriptions.settings().events_target(self.lease());
        let is_refusal =
            |failure: &RequestFailure| failure.kind == RegistryErrorKind::Invalid || failure.is_forbidden();
        let suspects = match self.open_events(&target, subscriptions.start_stream()).await {
            // A permission can also be taken away later.
            Err(failure) if failure.is_forbidden() => subscriptions.topics(),
            Err(failure) if is_refusal(&failure) => subscriptions.unread_topics(),
            opened => return opened,
        };
        let without_lease = subscriptions.settings().events_target(None);
        for topic in suspects {
            let alone = json!({ &topic: null }).to_string().into();
            if let Err(failure) = self.open_events(&without_lease, alone).await
                && is_refusal(&failure)
            {
                subscriptions.reject(&topic, &failure);
            }
        }
        self.open_events(&target, subscriptions.start_stream()).await
    }

    /// `topics` is a JSON object with the known revision of each topic.
    async fn open_events(&self, target: &str, topics: Vec<u8>) -> Result<EventStream, RequestFailure> {
        let body = self.connection.api.stream(Method::POST, target, topics.into()).await?;
        Ok(EventStream::new(body))
    }
}

impl OranaProtocol {
    pub(super) fn new(settings: Arc<OranaSettings>) -> OranaProtocol {
        OranaProtocol {
            servers: settings.servers.clone(),
            settings,
            epoch: 0,
            next_server: 0,
            history: DataHistory::default(),
        }
    }

    fn set_members(&mut self, list: &HttpMemberList) {
        let configured = &self.settings.servers;
        let members = list.members.iter().filter_map(|member| ServerAddress::parse(member, 0));
        self.servers.clone_from(configured);
        self.servers
            .extend(members.filter(|member| !configured.contains(member)));
    }

    /// Serves a session until it has expired.
    async fn serve_session(
        &mut self,
        client: &mut OranaClient,
        mut requests: mpsc::Receiver<SubscribeRequest>,
        publisher: &SessionPublisher<OranaClient, SubscribeRequest>,
    ) {
        let mut subscriptions = SessionSubscriptions::new(Arc::clone(&self.settings));
        let request_timeout = self.settings.request_timeout;
        loop {
            let (current, epoch) = (client.clone(), self.epoch);
            let on_connected = move || publisher.set_connected(current, epoch);
            let Err(failure) = tokio::select! {
                failed = serve_events(client, &mut subscriptions, &mut requests, on_connected) => failed,
                failed = self.keep_session(client) => failed,
                failed = client.repeat_unconfirmed(request_timeout) => failed,
            };
            if failure.is_not_found() {
                // This server may be the majority that a minority has sent the client to.
                let own = self
                    .servers
                    .iter()
                    .position(|server| *server == client.connection.server);
                self.next_server = own.unwrap_or(self.next_server);
                return;
            }
            tracing::info!(registry = %client.connection.server, reason = failure.reason, "connection lost; the session continues");
            publisher.set_disconnected(failure.reason);
            client.number += 1;
            let mut after_rejection = Backoff::new(RESUME_DELAY, REJECTED_RETRY_DELAY);
            client.connection = loop {
                sleep(with_jitter(RESUME_DELAY)).await;
                match self.connect().await {
                    Ok(connection) => break connection,
                    Err(SessionError::Rejected(reason)) => {
                        tracing::error!(
                            registry = &*self.settings.address,
                            reason,
                            "the server rejects the client"
                        );
                        publisher.set_rejected(reason);
                        sleep(with_jitter(after_rejection.next_delay())).await;
                    }
                    Err(SessionError::Unreachable(reason)) => publisher.set_disconnected(reason),
                }
            };
        }
    }

    /// Renews the lease and follows the members, until that fails.
    async fn keep_session(&mut self, client: &OranaClient) -> Result<Infallible, RequestFailure> {
        let renewal_interval = self.settings.session_timeout / 3;
        loop {
            let renewed = within(renewal_interval, client.renew()).await;
            // A member without quorum still serves lists, and the others may have none either.
            if renewed
                .as_ref()
                .is_err_and(|failure| failure.status.is_some() && !failure.is_not_found())
            {
                let pause = renewal_interval / 3;
                tokio::join!(sleep(pause), self.skip_unresponsive_servers(pause));
            }
            self.set_members(&renewed?);
            sleep(renewal_interval).await;
        }
    }

    /// Makes the next connection start at a server that answers within `limit`. A client on the side of a minority
    /// would otherwise wait for each other member, without a connection, after each rejected renewal.
    async fn skip_unresponsive_servers(&mut self, limit: Duration) {
        let settings = &*self.settings;
        let answers = |server| async move {
            let request = async { Ok(ApiConnection::new(server, settings)?.api.members().await?) };
            within(limit, request).await.is_ok()
        };
        let answered = join_all(self.servers.iter().map(answers)).await;
        let mut candidates = answered
            .iter()
            .enumerate()
            .cycle()
            .skip(self.next_server)
            .take(answered.len());
        if let Some((index, _)) = candidates.find(|(_, has_responded)| **has_responded) {
            self.next_server = index;
        }
    }
}

impl SessionProtocol for OranaProtocol {
    type Connection = ApiConnection;
    type Client = OranaClient;
    type Request = SubscribeRequest;

    fn data_history(&self) -> DataHistory {
        self.history.clone()
    }

    async fn connect(&mut self) -> Result<ApiConnection, SessionError> {
        let settings = &*self.settings;
        let open = |server| async move {
            let opened = within(CONNECT_TIMEOUT.min(settings.request_timeout), async {
                let connection = ApiConnection::new(server, settings)?;
                Ok((connection.api.members().await?, connection))
            });
            opened.await.map_err(|failure| match failure.kind {
                RegistryErrorKind::Rejected => SessionError::Rejected(failure.reason),
                _ => SessionError::Unreachable(failure.reason),
            })
        };
        let servers = self
            .servers
            .iter()
            .enumerate()
            .cycle()
            .skip(self.next_server)
            .take(self.servers.len());
        let (index, (members, connection)) = connect_first(servers, open).await?;
        self.next_server = index + 1;
        self.set_members(&members);
        self.history.record_connection(members.cluster, Instant::now());
        Ok(connection)
    }

    async fn serve(
        &mut self,
        connection: ApiConnection,
        requests: mpsc::Receiver<SubscribeRequest>,
        publisher: &SessionPublisher<OranaClient, SubscribeRequest>,
        closing: &mut CloseSignal,
    ) -> SessionError {
        self.epoch += 1;
        tracing::info!(registry = %connection.server, epoch = self.epoch, "session started");
        let mut client = OranaClient {
            connection,
            number: 0,
            lease: Arc::default(),
        };
        let reason = tokio::select! {
            () = Box::pin(self.serve_session(&mut client, requests, publisher)) => "the session has expired",
            () = closing.wait() => "the session is closed",
        };
        publisher.set_disconnected(reason);
        // If this fails, the registrations remain until the lease expires.
        if let Some(lease) = client.lease() {
            let _ = timeout(CLOSE_TIMEOUT, client.connection.api.end_lease(lease)).await;
        }
        SessionError::Unreachable(reason.to_owned())
    }
}

async fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, RequestFailure>>,
) -> Result<T, RequestFailure> {
    let no_response = |_| {
        Err(RequestFailure::new(
            RegistryErrorKind::TimedOut,
            format!("no response within {limit:?}"),
        ))
    };
    timeout(limit, request).await.unwrap_or_else(no_response)
}

/// Applies events and adds subscribers until the connection is lost.
async fn serve_events(
    client: &OranaClient,
    subscriptions: &mut SessionSubscriptions,
    requests: &mut mpsc::Receiver<SubscribeRequest>,
    on_connected: impl FnOnce(),
) -> Result<Infallible, RequestFailure> {
    let lost = |reason| RequestFailure::new(RegistryErrorKind::Unreachable, reason);
    subscriptions.reread_provisional();
    let mut events = client.subscribe(subscriptions).await?;
    on_connected();
    let mut maintenance = interval(MAINTENANCE_INTERVAL);
    let mut confirmation = interval_at(Instant::now() + CONFIRM_INTERVAL, CONFIRM_INTERVAL);
    loop {
        let mut has_new_lease = false;
        tokio::select! {
            event = events.next() => {
                let applied = subscriptions.apply(&event.map_err(lost)?);
                applied.map_err(|error| lost(format!("unexpected event: {error}")))?;
            }
            Some(request) = requests.recv() => {
                subscriptions.add(request);
                // Each new stream costs a request, so subscribers that come together share it.
                for request in std::iter::from_fn(|| requests.try_recv().ok()).take(MAX_BATCH) {
                    subscriptions.add(request);
                }
            }
            () = client.lease.granted.notified() => has_new_lease = true,
            _ = maintenance.tick() => {
                subscriptions.remove_closed();
                subscriptions.review_rejections();
            }
            _ = confirmation.tick() => subscriptions.reread_provisional(),
        }
        subscriptions.notify();
        if has_new_lease || subscriptions.needs_new_stream() {
            events = client.subscribe(subscriptions).await?;
        }
    }
}
