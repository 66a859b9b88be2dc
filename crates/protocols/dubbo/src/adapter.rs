//! State shared by all `dubbo://` connections: the member, limits, counters and the session table.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use orana_access::{AccessControl, Caller, ProtocolKind};
use orana_catalog::{
    ClientCollector, ClientLabel, ClientScope, ClientSubscriptions, ListProgress, Subscriber, SubscriberIndex,
    SubscriberSource, SubscriptionTarget,
};
use orana_core::registry::tree;
use orana_core::{ClientThrottle, Revision, ServiceSelector};
use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;
use orana_rpc::dubbo::CallerConnection;
use orana_state::ServiceDirectory;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::client_session::ClientSession;
use crate::layout::RegistrationNode;
use crate::path_owners::PathOwners;
use crate::publisher::ListPublisher;
use crate::settings::DubboSettings;
use crate::stats::DubboCounters;

/// The Dubbo protocol adapter, one for each listening address.
pub struct DubboAdapter {
    pub(crate) member: MemberHandle,
    pub(crate) access: Arc<AccessControl>,
    pub(crate) config: Arc<DubboSettings>,
    /// The counters for the metrics.
    pub stats: DubboCounters,
    /// Holds the current result of each subscribed query.
    pub publisher: ListPublisher,
    pub(crate) path_owners: PathOwners,
    stopping: watch::Sender<bool>,
    sessions: Mutex<HashMap<u64, Arc<ClientSession>, ahash::RandomState>>,
    /// The ids of session and subscription, by the interface that the subscription names.
    pub(crate) subscribed_sessions: Mutex<SubscriberIndex<Arc<str>, (u64, u64)>>,
    /// One task for each session.
    tasks: Mutex<JoinSet<()>>,
    /// Limits log lines about clients, by address.
    log_throttle: Mutex<ClientThrottle>,
    id_counter: AtomicU64,
}

impl DubboAdapter {
    /// Creates the protocol adapter of this member.
    pub fn new(member: MemberHandle, config: Arc<DubboSettings>, access: Arc<AccessControl>) -> Arc<DubboAdapter> {
        Arc::new(DubboAdapter {
            publisher: ListPublisher::new(member.clone()),
            member,
            config,
            stats: DubboCounters::default(),
            access,
            path_owners: PathOwners::default(),
            stopping: watch::Sender::new(false),
            sessions: Mutex::default(),
            subscribed_sessions: Mutex::default(),
            tasks: Mutex::default(),
            log_throttle: Mutex::new(ClientThrottle::for_log()),
            id_counter: AtomicU64::new(1),
        })
    }

    /// Returns a new unique id.
    pub(crate) fn next_id(&self) -> u64 {
        self.id_counter.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns another session that has registered the node at `path`, with its registration.
    pub(crate) fn other_owner(&self, path: &str) -> Option<(Arc<ClientSession>, RegistrationNode)> {
        self.path_owners.owners(path).into_iter().find_map(|number| {
            let other = self.sessions.lock().get(&number).cloned()?;
            let node = other.registration(path)?;
            Some((other, node))
        })
    }

    /// Returns the session of a connection. The first request creates it.
    pub(crate) fn session(self: &Arc<Self>, connection: &CallerConnection, caller: &Caller) -> Arc<ClientSession> {
        let mut sessions = self.sessions.lock();
        let number = connection.id();
        if let Some(known) = sessions.get(&number) {
            return known.clone();
        }
        let session = ClientSession::new(
            self.clone(),
            number,
            connection.address(),
            caller.account().map(|_| caller.name()),
        );
        sessions.insert(number, session.clone());
        drop(sessions);
        let (running, connection) = (session.clone(), connection.clone());
        let caller = caller.clone();
        let mut tasks = self.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(async move {
            let closed = async {
                tokio::select! {
                    _ = connection.closed() => {}
                    () = crate::access::account_changed(&caller) => connection.close(),
                }
                connection.is_unresponsive()
            };
            running.run(closed, || connection.take_was_heard()).await;
            connection.close();
        });
        session
    }

    /// Ends all sessions but keeps their registrations: the applications reconnect after a restart.
    pub(crate) async fn close(&self, timeout: Duration) {
        self.stopping.send_replace(true);
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        let all = async { while tasks.join_next().await.is_some() {} };
        if tokio::time::timeout(timeout, all).await.is_err() {
            tracing::warn!("some `dubbo://` sessions did not close in time; they are aborted");
        }
    }

    pub(crate) fn remove_session(&self, number: u64) {
        self.sessions.lock().remove(&number);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        *self.stopping.borrow()
    }

    /// Returns when the server stops.
    pub(crate) async fn stopped(&self) {
        // `self` owns the sender, so this cannot fail.
        let _ = self.stopping.subscribe().wait_for(|stop| *stop).await;
    }

    /// Logs an error of a client, rate-limited per client address and in total.
    pub(crate) fn log_client_error(&self, peer: std::net::SocketAddr, what: std::fmt::Arguments<'_>) {
        let admitted = self.log_throttle.lock().admit(peer.ip(), Instant::now());
        if let Some(withheld) = admitted {
            tracing::warn!(%peer, withheld, "{what}");
        }
    }

    /// The sessions that subscribe to one of these interfaces, or to all interfaces.
    fn sessions_subscribed_to<'i>(&self, interfaces: impl Iterator<Item = &'i str>) -> Vec<Arc<ClientSession>> {
        let mut ids = BTreeSet::new();
        for interface in interfaces.chain([ServiceSelector::ANY]) {
            let index = self.subscribed_sessions.lock();
            ids.extend(index.get(&interface.into()).map(|(session, _)| *session));
        }
        let sessions = self.sessions.lock();
        ids.iter().filter_map(|id| sessions.get(id)).cloned().collect()
    }

    /// Number of open sessions.
    pub fn session_count(&self) -> usize {
        self.sessions.lock().len()
    }
}

impl SubscriberSource for DubboAdapter {
    fn collect_clients(&self, collector: &mut ClientCollector<'_>) {
        // These clients have no label that names their application.
        if matches!(collector.scope(), ClientScope::Applications(_)) {
            return;
        }
        let sessions = Vec::from_iter(self.sessions.lock().values().cloned());
        for session in sessions {
            let (lease, subscriptions) = session.subscriptions();
            let mut client = collector.client(ProtocolKind::Dubbo, session.peer);
            client.set_connection(session.connected_at, lease);
            for subscription in subscriptions {
                client.add_subscription(|| {
                    let query = &subscription.query;
                    let categories = query.categories();
                    // A provider subscribes only to the rules of its interface.
                    let providers = categories.iter().find(|category| ***category == *"providers");
                    let category = providers.or(categories.first()).map_or("", |category| category);
                    let path = crate::layout::category_path(query.interface(), category);
                    let revision = subscription.is_delivering().then_some(0);
                    (SubscriptionTarget::Node(Arc::from(&*path)), revision.map(Revision))
                });
            }
        }
    }

    /// A subscriber has the present list once it has answered all notifications.
    fn subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        let mut positions: HashMap<String, Vec<usize>> = HashMap::new();
        for (position, directory) in directories.iter().enumerate() {
            if directory.namespace.is_public()
                && let Some(interface) = tree::interface_in_path(tree::DEFAULT_ROOT, &directory.path)
            {
                positions.entry(interface.to_string()).or_default().push(position);
            }
        }
        let mut found = Vec::new();
        for session in self.sessions_subscribed_to(positions.keys().map(String::as_str)) {
            let (lease, subscriptions) = session.subscriptions();
            for subscription in subscriptions {
                let query = &subscription.query;
                let wants_providers = query.categories().iter().any(|category| **category == *"providers");
                let directories: Vec<usize> = if query.is_wildcard() {
                    positions.values().flatten().copied().collect()
                } else {
                    positions.get(&**query.interface()).cloned().unwrap_or_default()
                };
                if !wants_providers || directories.is_empty() {
                    continue;
                }
                found.push(ClientSubscriptions {
                    subscriber: Subscriber {
                        protocol: ProtocolKind::Dubbo,
                        address: session.peer,
                        account: None,
                        label: ClientLabel::default(),
                        progress: if subscription.is_delivering() {
                            ListProgress::Through(Revision::ZERO)
                        } else {
                            ListProgress::Current
                        },
                        lease,
                        service: None,
                        selector: query.selector(),
                    },
                    directories,
                    poll_age: None,
                });
            }
        }
        found
    }
}
