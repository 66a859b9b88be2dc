//! The execution of a naming session: maintains subscriptions, sends registrations and lists the names
//! of services. The decisions are made in [`NacosWatchList`] and [`InstanceRegistrations`].
//!
//! One task handles all services. Its running operations are futures of one set. It ends with the
//! connection.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};
use orana_core::{BoxFuture, UrlPool};
use orana_wire::nacos::naming::{ServiceInfo, SubscribeServiceRequest};
use orana_wire::nacos::setup::ConnectionPurpose;
use orana_wire::nacos::{ServerPush, ServiceName};
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until};

use super::connection::{NacosConnection, NacosSessionEnd};
use super::connection_loop::NacosSessionHandler;
use super::error::NacosRequestError;
use super::list_order::ListDelivery;
use super::naming_client;
use super::registrations::{InstanceRegistrations, RegistrationBatch, RegistrationChange};
use super::settings::NacosSettings;
use super::watch_list::{NacosWatchDelta, NacosWatchList};
use crate::backend::{ReadySender, SnapshotSender};
use crate::query::ServiceQuery;

/// How often closed subscribers are removed.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(1);

/// The delay before a failed read of a subscribed service is retried.
const REREAD_DELAY: Duration = Duration::from_secs(3);

/// The maximum number of events processed before subscribers are notified. A burst causes one
/// notification, a single change is reported immediately.
const MAX_BATCH: usize = 1024;

/// The requests of the backend.
pub(super) enum NacosSessionRequest {
    /// Starts a watch.
    Watch {
        query: ServiceQuery,
        sender: SnapshotSender,
        ready: ReadySender,
    },
    /// Registers or unregisters an instance that ends with the connection.
    Change {
        service: Arc<str>,
        change: RegistrationChange<ReadySender>,
    },
}

/// Watches the services of a registry and registers instances in each session.
pub(super) struct NacosNamingHandler {
    pub(super) settings: Arc<NacosSettings>,
    pub(super) pool: Arc<UrlPool>,
}

struct NacosNamingSession {
    settings: Arc<NacosSettings>,
    connection: NacosConnection,
    watch_list: NacosWatchList,
    /// The state of the subscription of each service.
    subscriptions: HashMap<Arc<str>, NacosSubscriptionState>,
    registrations: InstanceRegistrations<ReadySender>,
    /// Whether the server adds registrations instead of replacing them; `None` if unknown.
    server_adds: Option<bool>,
    names: ServiceNameListing,
    tasks: FuturesUnordered<BoxFuture<'static, NamingTaskResult>>,
    warned: bool,
}

/// At most one request per service runs at a time, so the last one determines the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NacosSubscriptionState {
    /// The subscription is being started.
    Subscribing,
    /// The last subscriber left while the subscription was being started. Pushes may have been dropped since, so
    /// the response is too old for a new subscriber.
    Abandoned,
    /// The subscription is active.
    Subscribed,
    /// The subscription is being ended.
    Unsubscribing,
}

/// The state of the listing of names.
struct ServiceNameListing {
    /// The number of the last listing.
    number: u64,
    in_flight: bool,
    /// Whether a subscriber was added since that listing started.
    repeat: bool,
    next_at: Instant,
}

/// The result of a finished operation.
enum NamingTaskResult {
    Subscribed(Arc<str>, Result<ServiceInfo, NacosRequestError>),
    RereadDue(Arc<str>),
    Unsubscribed(Arc<str>, Result<(), NacosRequestError>),
    Listed(Result<Vec<ServiceName>, NacosRequestError>),
    BatchSent(RegistrationBatch<ReadySender>, Result<Option<bool>, NacosRequestError>),
}

impl NacosSessionHandler for NacosNamingHandler {
    const PURPOSE: ConnectionPurpose = ConnectionPurpose::Naming;
    type SessionRequest = NacosSessionRequest;

    async fn serve(
        &self,
        connection: NacosConnection,
        requests: mpsc::Receiver<NacosSessionRequest>,
    ) -> NacosSessionEnd {
        let session = NacosNamingSession {
            settings: Arc::clone(&self.settings),
            connection,
            watch_list: NacosWatchList::new(Arc::clone(&self.pool)),
            subscriptions: HashMap::new(),
            registrations: InstanceRegistrations::new(),
            server_adds: None,
            names: ServiceNameListing {
                number: 0,
                in_flight: false,
                repeat: false,
                next_at: Instant::now() + self.settings.lookup_interval,
            },
            tasks: FuturesUnordered::new(),
            warned: false,
        };
        match session.serve(requests).await {
            Ok(never) => match never {},
            Err(end) => end,
        }
    }
}

impl NacosNamingSession {
    async fn serve(
        mut self,
        mut requests: mpsc::Receiver<NacosSessionRequest>,
    ) -> Result<std::convert::Infallible, NacosSessionEnd> {
        let mut timer = interval(MAINTENANCE_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let can_list_names = self.watch_list.needs_names() && !self.names.in_flight;
            tokio::select! {
                biased;
                push = self.connection.next_push() => self.handle_push(push?),
                request = requests.recv() => self.handle_request(request.ok_or(NacosSessionEnd::Closed)?),
                Some(result) = self.tasks.next() => self.task_finished(result)?,
                () = sleep_until(self.names.next_at), if can_list_names => self.list_names(),
                _ = timer.tick() => {
                    let delta = self.watch_list.remove_closed();
                    self.apply_delta(delta);
                }
            }
            for _ in 0..MAX_BATCH {
                let request = requests.try_recv().ok();
                let result = self.tasks.next().now_or_never().flatten();
                if request.is_none() && result.is_none() {
                    break;
                }
                if let Some(request) = request {
                    self.handle_request(request);
                }
                if let Some(result) = result {
                    self.task_finished(result)?;
                }
            }
            self.watch_list.notify();
        }
    }

    fn handle_request(&mut self, request: NacosSessionRequest) {
        match request {
            NacosSessionRequest::Watch { query, sender, ready } => {
                let delta = self
                    .watch_list
                    .add_subscriber(query, sender, ready, self.names.number + 1);
                self.apply_delta(delta);
                if self.watch_list.needs_names() {
                    self.list_names();
                }
            }
            NacosSessionRequest::Change { service, change } => {
                self.registrations.queue(&service, change);
                self.send_next_batch(&service);
            }
        }
    }

    fn handle_push(&mut self, push: ServerPush) {
        let ServerPush::Service(info) = push else {
            return;
        };
        let service = info.plain_name();
        let ours = info.group_name.is_empty() || *info.group_name == *self.settings.group;
        if ours && self.watch_list.is_watched(service) {
            self.watch_list.apply_list(ListDelivery::Push, service, &info);
            self.update_subscription(&Arc::from(service));
            return;
        }
        // A last push can arrive after the end of a subscription.
        if ours && self.subscriptions.contains_key(service) {
            return;
        }
        let (registry, group) = (&*self.settings.address, &*info.group_name);
        if std::mem::replace(&mut self.warned, true) {
            tracing::debug!(
                registry,
                service,
                group,
                "unexpected push for a service without a subscription"
            );
        } else {
            tracing::warn!(
                registry,
                service,
                group,
                "unexpected push for a service without a subscription, further ones are logged at debug level"
            );
        }
    }

    /// Starts to list the names, or repeats the listing after the running one.
    fn list_names(&mut self) {
        if self.names.in_flight {
            self.names.repeat = true;
            return;
        }
        self.names.in_flight = true;
        self.names.repeat = false;
        self.names.number += 1;
        let client = self.connection.client.clone();
        self.tasks.push(Box::pin(async move {
            NamingTaskResult::Listed(naming_client::list_services(&client).await)
        }));
    }

    /// Starts and stops subscriptions.
    fn apply_delta(&mut self, delta: NacosWatchDelta) {
        for service in delta.start.into_iter().chain(delta.stop) {
            self.update_subscription(&service);
        }
    }

    /// Takes the next step from the current to the desired state of a subscription.
    fn update_subscription(&mut self, service: &Arc<str>) {
        let is_watched = self.watch_list.is_watched(service);
        let subscribes = match (self.subscriptions.get(service), is_watched) {
            (None, true) => true,
            (Some(NacosSubscriptionState::Subscribed), true) if self.watch_list.take_reread(service) => true,
            (Some(NacosSubscriptionState::Subscribed), false) => false,
            (Some(NacosSubscriptionState::Subscribing), false) => {
                self.subscriptions
                    .insert(Arc::clone(service), NacosSubscriptionState::Abandoned);
                return;
            }
            // The state is correct, or the end of the running request leads here again.
            _ => return,
        };
        let step = match subscribes {
            true => NacosSubscriptionState::Subscribing,
            false => NacosSubscriptionState::Unsubscribing,
        };
        self.subscriptions.insert(Arc::clone(service), step);
        let (client, service) = (self.connection.client.clone(), Arc::clone(service));
        self.tasks.push(Box::pin(async move {
            let request =
                SubscribeServiceRequest::new(client.settings.service_location(&service), subscribes, String::new());
            let response = client.call(&request).await;
            match subscribes {
                true => {
                    let info = response.and_then(|response| naming_client::complete_list(response.service_info));
                    NamingTaskResult::Subscribed(service, info)
                }
                false => NamingTaskResult::Unsubscribed(service, response.map(drop)),
            }
        }));
    }

    /// Marks a subscription as active. Without a usable `response`, the service is read again.
    fn subscribed(&mut self, service: &Arc<str>, response: Option<&ServiceInfo>) {
        let previous = self
            .subscriptions
            .insert(Arc::clone(service), NacosSubscriptionState::Subscribed);
        match response {
            Some(info) if previous != Some(NacosSubscriptionState::Abandoned) => {
                self.watch_list.apply_list(ListDelivery::Response, service, info);
            }
            _ => self.watch_list.read_failed(service),
        }
        self.update_subscription(service);
    }

    fn subscription_failed(&mut self, service: Arc<str>, failure: &NacosRequestError) {
        let error = self
            .settings
            .request_error("cannot subscribe", Arc::clone(&service), failure);
        // A busy server must not cost subscribers the providers that they already have.
        if error.retryable() && self.watch_list.has_list(&service) {
            tracing::warn!(%error, "cannot read the service again; keeping its last list and retrying");
            self.tasks.push(Box::pin(async move {
                sleep(REREAD_DELAY).await;
                NamingTaskResult::RereadDue(service)
            }));
            return;
        }
        // The subscription may exist on the server. Subscribing again has the same effect.
        self.subscriptions.remove(&service);
        let delta = self.watch_list.service_rejected(&service, &error);
        self.apply_delta(delta);
    }

    /// Sends the next batch of registrations of a service.
    fn send_next_batch(&mut self, service: &Arc<str>) {
        while let Some(batch) = self.registrations.next_batch(service) {
            if batch.has_changes() {
                let (client, adds) = (self.connection.client.clone(), self.server_adds);
                self.tasks.push(Box::pin(async move {
                    let made = naming_client::send_batch(&client, &batch, adds).await;
                    NamingTaskResult::BatchSent(batch, made)
                }));
                return;
            }
            for waiter in self.registrations.batch_succeeded(batch) {
                // The caller may have stopped waiting.
                let _ = waiter.send(Ok(()));
            }
        }
    }

    /// Handles the result of an operation. A lost connection ends the session.
    fn task_finished(&mut self, result: NamingTaskResult) -> Result<(), NacosSessionEnd> {
        match result {
            NamingTaskResult::Subscribed(service, Ok(info)) => self.subscribed(&service, Some(&info)),
            NamingTaskResult::Subscribed(service, Err(failure)) => {
                failure.check_connection()?;
                self.subscription_failed(service, &failure);
            }
            NamingTaskResult::RereadDue(service) => self.subscribed(&service, None),
            NamingTaskResult::Unsubscribed(service, result) => {
                if let Err(failure) = result {
                    failure.check_connection()?;
                }
                self.subscriptions.remove(&service);
                self.update_subscription(&service);
            }
            NamingTaskResult::Listed(result) => self.names_listed(result)?,
            NamingTaskResult::BatchSent(batch, result) => {
                let service = Arc::clone(&batch.service);
                match result {
                    Ok(adds) => {
                        self.server_adds = adds;
                        for waiter in self.registrations.batch_succeeded(batch) {
                            let _ = waiter.send(Ok(()));
                        }
                    }
                    Err(failure) => {
                        failure.check_connection()?;
                        if failure.may_have_succeeded() {
                            self.registrations.mark_uncertain(&batch);
                        }
                        if let Some(waiter) = self.registrations.batch_failed(batch) {
                            let what = "cannot register";
                            let error = self.settings.request_error(what, Arc::clone(&service), &failure);
                            let _ = waiter.send(Err(error));
                        }
                    }
                }
                self.send_next_batch(&service);
            }
        }
        Ok(())
    }

    fn names_listed(&mut self, result: Result<Vec<ServiceName>, NacosRequestError>) -> Result<(), NacosSessionEnd> {
        self.names.in_flight = false;
        self.names.next_at = Instant::now() + self.settings.lookup_interval;
        let delta = match result {
            Ok(names) => self.watch_list.apply_names(&names, self.names.number),
            Err(failure) => {
                failure.check_connection()?;
                let error = self.settings.request_error("cannot list the services", "*", &failure);
                tracing::debug!(%error, "cannot list services, retrying later");
                self.watch_list.names_failed(&error)
            }
        };
        self.apply_delta(delta);
        if self.names.repeat {
            self.list_names();
        }
        Ok(())
    }
}
