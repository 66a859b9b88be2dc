//! The naming client of a process: its registration, its subscriptions, and their redo after a reconnect.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::setup::ConnectionPurpose;
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::applications::client::{
    ClientContext, ClientIdentity, ClientListener, ConnectionId, InstanceSet, ListMessage, RpcClient, ServerMessage,
};
use crate::applications::expected::ExpectedLists;
use crate::applications::plan::{self, ProcessPlan, ServiceId};

/// The pause between two runs of the Java client's `RedoScheduledTask`.
const REDO_DELAY: Duration = Duration::from_secs(3);

pub(crate) struct NamingClient {
    pub(crate) rpc: Arc<RpcClient>,
    service: ServiceId,
    ip: Ipv4Addr,
    registration: Mutex<RedoState>,
    subscriptions: Arc<Subscriptions>,
}

/// How far a registration or a subscription has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RedoState {
    NotRequested,
    Requested,
    Confirmed(ConnectionId),
}

struct Subscriptions {
    entries: Vec<Subscription>,
    expected: Arc<ExpectedLists>,
}

struct Subscription {
    service: ServiceId,
    name: String,
    state: Mutex<SubscriptionState>,
}

struct SubscriptionState {
    redo: RedoState,
    list: Option<Arc<InstanceSet>>,
    /// Set after a reconnect, until a push confirms or replaces the list.
    awaits_push: bool,
    pushes: usize,
}

impl NamingClient {
    pub(super) fn new(
        plan: &ProcessPlan,
        context: &Arc<ClientContext>,
        identity: &Arc<ClientIdentity>,
        expected: &Arc<ExpectedLists>,
    ) -> NamingClient {
        let subscriptions = Arc::new(Subscriptions {
            entries: plan.subscriptions.iter().copied().map(Subscription::new).collect(),
            expected: Arc::clone(expected),
        });
        NamingClient {
            rpc: RpcClient::new(context, identity, ConnectionPurpose::Naming, subscriptions.clone()),
            service: plan.service,
            ip: plan.ip,
            registration: Mutex::new(RedoState::NotRequested),
            subscriptions,
        }
    }

    /// Returns whether the server has confirmed the registration.
    pub(super) async fn register(&self) -> bool {
        *self.registration.lock() = RedoState::Requested;
        let request = plan::instance_request(&self.service.name(), RegisterOp::RegisterInstance, self.ip, 0);
        let Ok(response) = self.rpc.request(&request).await else {
            return false;
        };
        *self.registration.lock() = RedoState::Confirmed(response.connection);
        true
    }

    /// The last request of a process that shuts down.
    pub(crate) async fn deregister(&self) {
        let request = plan::instance_request(&self.service.name(), RegisterOp::DeregisterInstance, self.ip, 0);
        // A failure is counted as an incident, and the process exits anyway.
        let _ = self.rpc.request(&request).await;
    }

    pub(super) async fn subscribe_all(&self) {
        for subscription in &self.subscriptions.entries {
            subscription.state.lock().redo = RedoState::Requested;
            if let Some(ServerMessage::List(response)) = self.subscribe(subscription).await {
                // A push that has overtaken the response is at least as new.
                let first_list = Arc::clone(&response.instances);
                subscription.state.lock().list.get_or_insert(first_list);
            }
        }
    }

    /// Repeats every request that the latest connection has not confirmed, one at a time. Never returns.
    pub(super) async fn keep_redoing(&self) {
        loop {
            sleep(REDO_DELAY).await;
            let registration = *self.registration.lock();
            if self.needs_redo(registration) {
                self.register().await;
            }
            for subscription in &self.subscriptions.entries {
                let redo = subscription.state.lock().redo;
                if self.needs_redo(redo) {
                    // The Java client drops this response, and relies on the push that follows.
                    self.subscribe(subscription).await;
                }
            }
        }
    }

    pub(crate) fn is_registered(&self) -> bool {
        let registration = *self.registration.lock();
        self.is_confirmed(registration)
    }

    pub(super) fn is_subscribed(&self) -> bool {
        self.subscriptions.entries.iter().all(|subscription| {
            let redo = subscription.state.lock().redo;
            self.is_confirmed(redo)
        })
    }

    pub(crate) fn has_right_lists(&self) -> bool {
        let Subscriptions { entries, expected } = &*self.subscriptions;
        entries.iter().all(|subscription| {
            let state = subscription.state.lock();
            let is_right = |list: &Arc<InstanceSet>| expected.is_right(subscription.service, list);
            !state.awaits_push && state.list.as_ref().is_some_and(is_right)
        })
    }

    /// The number of pushes since the process started.
    pub(crate) fn pushes(&self) -> usize {
        let entries = self.subscriptions.entries.iter();
        entries.map(|subscription| subscription.state.lock().pushes).sum()
    }

    async fn subscribe(&self, subscription: &Subscription) -> Option<ServerMessage> {
        let request = plan::subscribe_request(&subscription.name);
        let response = self.rpc.request(&request).await.ok()?;
        subscription.state.lock().redo = RedoState::Confirmed(response.connection);
        Some(response.message)
    }

    fn needs_redo(&self, state: RedoState) -> bool {
        let is_due = |latest| state != RedoState::NotRequested && state != RedoState::Confirmed(latest);
        self.rpc.latest_connection().is_some_and(is_due)
    }

    fn is_confirmed(&self, state: RedoState) -> bool {
        let connection = self.rpc.healthy_connection();
        connection.is_some_and(|open| state == RedoState::Confirmed(open.id))
    }
}

impl ClientListener for Subscriptions {
    fn on_connected(&self) {
        for subscription in &self.entries {
            let mut state = subscription.state.lock();
            state.awaits_push = state.list.is_some();
        }
    }

    fn on_list_push(&self, push: &ListMessage) {
        let Some(subscription) = self.entries.iter().find(|entry| entry.name == push.service) else {
            return;
        };
        let mut state = subscription.state.lock();
        state.pushes += 1;
        state.awaits_push = false;
        if let Some(old) = state.list.replace(Arc::clone(&push.instances)) {
            self.expected
                .note_replacement(subscription.service, &old, &push.instances);
        }
    }
}

impl Subscription {
    fn new(service: ServiceId) -> Subscription {
        let state = SubscriptionState {
            redo: RedoState::NotRequested,
            list: None,
            awaits_push: false,
            pushes: 0,
        };
        Subscription {
            service,
            name: service.name(),
            state: Mutex::new(state),
        }
    }
}
