//! One client: what it has told about itself, its subscriptions, and the lease of its instances.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use ahash::RandomState;
use orana_access::Caller;
use orana_catalog::{ClientLabel, ConfigClient, ConfigSubscription};
use orana_core::Address;
use orana_member::panic_policy::Mutex;
use orana_member::simulation::{Bug, has_bug};
use orana_member::{
    ClientShare, ConnectionLoss, LeaseHolder, LostLease, MemberHandle, PendingWakeups, TrackedConnection,
};
use orana_state::{ClientFingerprint, LeaseId};
use orana_transport::scheduler::{PushKey, Scheduler};
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::{ConnectionSetup, FuzzyPattern};
use xxhash_rust::xxh3::Xxh3DefaultBuilder;

use super::NacosGrpcAdapter;
use super::connection_lease::{ConnectionLease, LeaseError};
use super::fuzzy_watch::FuzzyWatch;
use super::push_queue::{Push, PushQueue};
use super::service_topics::{TopicId, TopicSubscription};
use super::write_order::WriteOrder;
use crate::config::audit_skipped_key;

/// Time without a message after which the client is asked for a sign of life.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time in which it must answer.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// Time in which a client that was asked to move closes its connection.
const MOVE_TIMEOUT: Duration = Duration::from_secs(30);
/// A client that obeys a request to move has left by then, unless it is very busy.
const USUAL_MOVE_TIME: Duration = Duration::from_secs(5);
/// Time after which a shed client is disconnected if it has ignored the request to move.
const SHED_TIMEOUT: Duration = Duration::from_secs(3);
/// Time after which a client with a lost request is asked to reconnect. This paces a client whose password stays wrong.
const LOST_REQUEST_DELAY: Duration = Duration::from_secs(15);
/// A skipped key is audited this often, because only a rejection that repeats is reported as a problem.
const SKIPPED_KEY_AUDIT_INTERVAL: Duration = Duration::from_secs(40);
/// A client has repeated its subscriptions within this time after it reconnected, even under overload.
const RESUBSCRIPTION_TIME: Duration = Duration::from_secs(60);
/// A client's second reconnect completes within this time, even if it first tries two members that do not respond.
const FAILOVER_TIME: Duration = Duration::from_secs(10);
/// The labels from the settings of an application start like this.
const LABEL_PREFIX: &str = "app_";
/// Of a key with its value.
const MAX_LABEL_BYTES: usize = 256;

/// The services that one client subscribes to.
pub(super) type Subscriptions = HashMap<Arc<TopicId>, TopicSubscription, RandomState>;

/// An open connection after its setup.
pub(super) struct ClientConnection {
    member: MemberHandle,
    scheduler: Arc<Scheduler>,
    pub(super) peer: SocketAddr,
    proxy: Option<IpAddr>,
    /// The address that the client has named, or else that of the connection.
    pub(super) address: String,
    pub(super) setup: ConnectionSetup,
    /// The labels that a canary release can select, as `KEY=VALUE`.
    canary_labels: Arc<[String]>,
    /// The tag of the latest request to listen to configurations.
    pub(super) config_tag: Mutex<String>,
    pub(super) pushes: Arc<PushQueue>,
    /// By the key as the client spells it, because the client ignores a notification with another spelling, such as the
    /// tenant `public` for an empty one. Dropping an entry ends the interest.
    pub(super) configs: Mutex<HashMap<Arc<NacosConfigKey>, ConfigSubscription, RandomState>>,
    /// One of the keys that the client listens to in vain.
    skipped_key: Mutex<Option<Box<SkippedKey>>>,
    /// Dropping an entry ends the subscription.
    pub(super) services: Mutex<Subscriptions>,
    pub(super) fuzzy_watches: Mutex<HashMap<FuzzyPattern, Arc<FuzzyWatch>, RandomState>>,
    /// The sender of the latest request with a token.
    pub(super) caller: Mutex<Option<Caller>>,
    pub(super) tracked: TrackedConnection,
    /// For its subscriptions, listeners and patterns.
    pub(super) share: ClientShare,
    pub(super) connected_at: Instant,
    /// When the client was asked to move to another member.
    asked_to_move: Mutex<Option<Instant>>,
    shed_at: Mutex<Option<Instant>>,
    /// The time of the first [`ClientConnection::note_lost_request`].
    lost_request_at: Mutex<Option<Instant>>,
    /// Set if the client was not told of a config that differs, because this member could not confirm its own version.
    pub(super) has_withheld_changes: AtomicBool,
    /// Set if the client has ended its stream, as it does when it shuts down.
    has_closed_stream: AtomicBool,
    /// Set if the client has repeated a registration of its previous connection.
    has_reconnected: AtomicBool,
    /// Set once an ephemeral registration has had its turn, even if it was then refused.
    has_started_registration: AtomicBool,
    pub(super) lease: ConnectionLease,
    pub(super) writes: WriteOrder,
    liveness: Mutex<Liveness>,
    /// The client registers its instances on another connection, which replaces them.
    keeps_instances: AtomicBool,
}

/// A key that its listener may not read. The client believes that it listens, and does not ask again for minutes.
struct SkippedKey {
    key: NacosConfigKey,
    caller: Caller,
    audited_at: Instant,
}

struct Liveness {
    last_contact_at: Instant,
    detection_sent: bool,
    /// When [`ClientConnection::probe`] sent a request that the client has not responded to.
    probed_at: Option<tokio::time::Instant>,
}

impl ClientConnection {
    /// Pushes must end when the account has lost its permissions.
    pub(super) fn has_changed_account(&self) -> bool {
        let mut callers: Vec<_> = self
            .fuzzy_watches
            .lock()
            .values()
            .filter_map(|watch| watch.caller())
            .collect();
        callers.extend(self.caller.lock().clone());
        callers.iter().any(|caller| !caller.is_current())
    }

    pub(super) fn new(
        adapter: &NacosGrpcAdapter,
        peer: SocketAddr,
        proxy: Option<IpAddr>,
        address: &str,
        setup: ConnectionSetup,
        pushes: Arc<PushQueue>,
    ) -> Arc<ClientConnection> {
        let member = adapter.member.clone();
        let label = |name| setup.labels.get(name).cloned();
        let client = ("nacos-grpc", peer.ip(), label("module"), label("AppName"));
        Arc::new_cyclic(|connection| ClientConnection {
            tracked: track_connection(&member, client, proxy, connection.clone()),
            share: member.subscription_budget().share(peer.ip()),
            connected_at: Instant::now(),
            asked_to_move: Mutex::default(),
            shed_at: Mutex::default(),
            lost_request_at: Mutex::default(),
            has_withheld_changes: AtomicBool::new(false),
            has_closed_stream: AtomicBool::new(false),
            peer,
            proxy,
            address: match address {
                "" => peer.ip().to_canonical().to_string(),
                address => address.to_owned(),
            },
            canary_labels: canary_labels(&setup),
            config_tag: Mutex::default(),
            setup,
            pushes,
            configs: Mutex::default(),
            skipped_key: Mutex::default(),
            caller: Mutex::default(),
            services: Mutex::default(),
            fuzzy_watches: Mutex::default(),
            lease: ConnectionLease::new(member.clone()),
            writes: WriteOrder::default(),
            has_reconnected: AtomicBool::new(false),
            has_started_registration: AtomicBool::new(false),
            scheduler: adapter.scheduler.clone(),
            member,
            liveness: Mutex::new(Liveness {
                last_contact_at: Instant::now(),
                detection_sent: false,
                probed_at: None,
            }),
            keeps_instances: AtomicBool::new(false),
        })
    }

    /// What the client has said about itself.
    pub(super) fn label(&self) -> ClientLabel {
        let application = self.setup.labels.get("AppName").map_or("", String::as_str);
        ClientLabel::new(application, &self.setup.client_version)
    }

    /// The client, as far as it decides which release of a configuration it gets.
    pub(super) fn config_client(&self, tag: String) -> ConfigClient {
        ConfigClient {
            address: Address::new(self.address.as_str(), 0).host.into_owned(),
            tag,
            labels: self.canary_labels.clone(),
        }
    }

    /// The client has sent a message.
    pub(super) fn hear(&self) {
        self.lease.renew(Instant::now());
        *self.liveness.lock() = Liveness {
            last_contact_at: Instant::now(),
            detection_sent: false,
            probed_at: None,
        };
    }

    /// Recognizes the client on its next connection. Two processes of one application on one host share it.
    pub(super) fn fingerprint(&self) -> ClientFingerprint {
        let application = self.setup.labels.get("AppName").map_or("", String::as_str);
        ClientFingerprint::new(&self.address, application)
    }

    /// Whether the client repeats a request that was shed or refused. The other SDKs register and subscribe only once after a
    /// reconnect, and would lose that registration or subscription for good.
    pub(super) fn retries_failed_requests(&self) -> bool {
        self.setup.client_version.starts_with("Nacos-Java-Client")
    }

    /// A registration or subscription was refused for a reason that can pass, such as an invalid token. The client sends
    /// it again only on a new connection, so [`ClientConnection::supervise`] asks it to reconnect.
    pub(super) fn note_lost_request(&self) {
        self.lost_request_at.lock().get_or_insert_with(Instant::now);
    }

    pub(super) fn note_started_registration(&self) {
        self.has_started_registration.store(true, Ordering::Relaxed);
    }

    pub(super) fn has_started_registration(&self) -> bool {
        self.has_started_registration.load(Ordering::Relaxed)
    }

    pub(super) fn note_reconnect(&self) {
        self.has_reconnected.store(true, Ordering::Relaxed);
    }

    /// Whether the client may be about to replace this connection. The Java `RpcClient` reconnects twice if both its health
    /// check and its stream have failed, and can repeat its registrations in between.
    fn is_failing_over(&self) -> bool {
        self.has_reconnected.load(Ordering::Relaxed) && self.connected_at.elapsed() < FAILOVER_TIME
    }

    /// Whether its subscriptions most likely repeat those of its previous connection. The protocol does not say so, but
    /// the SDKs repeat their registrations first.
    pub(super) fn is_resubscribing(&self) -> bool {
        self.has_reconnected.load(Ordering::Relaxed) && self.connected_at.elapsed() < RESUBSCRIPTION_TIME
    }

    /// Asks the client for a sign of life, unless such a probe is already pending.
    pub(super) fn probe(&self) {
        let mut liveness = self.liveness.lock();
        if liveness.probed_at.is_none() {
            liveness.probed_at = Some(tokio::time::Instant::now());
            self.pushes.push(Push::Detection);
        }
    }

    /// How long a probe has waited for a response; `None` if no probe is pending.
    pub(super) fn probe_age(&self) -> Option<Duration> {
        self.liveness.lock().probed_at.map(|at| at.elapsed())
    }

    /// The lease for ephemeral instances.
    pub(super) async fn get_or_grant_lease(self: &Arc<Self>) -> Result<LeaseId, LeaseError> {
        self.lease.get_or_grant(self, self.fingerprint()).await
    }

    /// The lease, if the client has registered an instance.
    pub(super) fn lease(&self) -> Option<LeaseId> {
        self.lease.current()
    }

    /// Called every second: repeats requests, and closes the connection of a dead client.
    pub(super) fn supervise(&self, now: Instant) {
        self.pushes.repeat_overdue(now);
        let silence = {
            let mut liveness = self.liveness.lock();
            let silence = now.saturating_duration_since(liveness.last_contact_at);
            if silence >= IDLE_TIMEOUT && !std::mem::replace(&mut liveness.detection_sent, true) {
                self.pushes.push(Push::Detection);
            }
            silence
        };
        let lost_at = self
            .lost_request_at
            .lock()
            .take_if(|at| now >= *at + LOST_REQUEST_DELAY);
        if lost_at.is_some() {
            self.shed(now);
        }
        let is_overdue = self.shed_at.lock().is_some_and(|at| now >= at + SHED_TIMEOUT);
        // The lease of an unresponsive client expires a moment later, unless self-preservation keeps it.
        if is_overdue || silence >= IDLE_TIMEOUT + DETECTION_TIMEOUT {
            self.send_elsewhere();
        }
        if let Some(skipped) = &mut *self.skipped_key.lock()
            && now >= skipped.audited_at + SKIPPED_KEY_AUDIT_INTERVAL
        {
            skipped.audited_at = now;
            audit_skipped_key(&skipped.caller, &skipped.key);
        }
        if self.has_withheld_changes.load(Ordering::Relaxed) && self.member.has_quorum() {
            self.has_withheld_changes.store(false, Ordering::Relaxed);
            self.notify_outdated_listeners();
        }
    }

    /// The client has asked to listen to a key that is not served.
    pub(super) fn note_skipped_key(&self, caller: &Caller, key: NacosConfigKey) {
        self.skipped_key.lock().get_or_insert_with(|| {
            audit_skipped_key(caller, &key);
            Box::new(SkippedKey {
                key,
                caller: caller.clone(),
                audited_at: Instant::now(),
            })
        });
    }

    pub(super) fn stop_listening(&self, key: &NacosConfigKey) {
        self.configs.lock().remove(key);
        self.skipped_key.lock().take_if(|skipped| skipped.key == *key);
    }

    /// The client responds to each notice by listening again, which makes this member catch up.
    fn notify_outdated_listeners(&self) {
        let client = self.config_client(self.config_tag.lock().clone());
        let configs = self.configs.lock();
        let outdated = configs.values().filter(|one| !one.is_current(&client));
        outdated.for_each(ConfigSubscription::notify);
    }

    /// Tells the client that a config has changed, or does so once this member has quorum.
    pub(super) fn notify_listener(&self, key: &Arc<NacosConfigKey>) {
        if self.member.has_other_members() && !self.member.has_quorum() {
            self.has_withheld_changes.store(true, Ordering::Relaxed);
            return;
        }
        let hasher = Xxh3DefaultBuilder::new();
        let push_key = PushKey {
            topic: hasher.hash_one(key),
            subscriber: hasher.hash_one((self.peer, self.connected_at)),
        };
        let pushes = self.pushes.clone();
        let push = Push::Config(key.clone());
        self.scheduler
            .schedule_push(push_key, move |slot| pushes.push_in_slot(push, slot));
    }

    /// A client that is asked to move connects first and disconnects afterward, so none of its requests fails.
    fn shed(&self, now: Instant) {
        self.ask_to_move(now);
        *self.shed_at.lock() = Some(now);
    }

    /// Closes the connection. The client connects again, here or elsewhere, and registers its instances
    /// there.
    pub(super) fn send_elsewhere(&self) {
        self.keeps_instances.store(true, Ordering::Release);
        self.pushes.close();
    }

    /// Asks the client to connect to its next member. It closes this connection after it has the new one. Returns
    /// false if it was asked before.
    pub(super) fn ask_to_move(&self, now: Instant) -> bool {
        let mut asked = self.asked_to_move.lock();
        if asked.is_some() {
            return false;
        }
        *asked = Some(now);
        self.tracked.note_move(now);
        self.pushes.push(Push::Reset);
        true
    }

    /// The Go client acknowledges a request to move that names no address, and stays.
    pub(super) fn has_ignored_move(&self, now: Instant) -> bool {
        self.asked_to_move.lock().is_some_and(|at| at + USUAL_MOVE_TIME <= now)
    }

    pub(super) fn note_stream_closed(&self) {
        self.has_closed_stream.store(true, Ordering::Relaxed);
    }

    /// The connection has ended. If this server is the cause, its instances stay until the lease expires.
    pub(super) fn close(&self, server_stops: bool) {
        self.tracked.note_closed();
        self.configs.lock().clear();
        self.services.lock().clear();
        let has_moved = self.asked_to_move.lock().is_some_and(|at| at.elapsed() < MOVE_TIMEOUT);
        let mut lease = self.lease.close();
        if server_stops || has_moved || self.keeps_instances.load(Ordering::Acquire) {
            return;
        }
        let is_unused = |lease: &mut LeaseId| {
            self.member
                .read_instances(|state| state.lease(*lease).is_some_and(|lease| lease.owned == 0))
        };
        // The client has deregistered its instances.
        let unused = lease.take_if(is_unused);
        if let Some(unused) = unused {
            self.member.revoke_instance_lease(unused);
        }
        let may_be_replaced = lease.is_some() && self.is_failing_over() && !has_bug(Bug::MistakenReconnect);
        if may_be_replaced {
            // Drains wait for the client to subscribe again.
            self.tracked.note_move(Instant::now());
        }
        let loss = ConnectionLoss {
            host: self.peer.ip(),
            proxy: self.proxy,
            is_clean: unused.is_some() || self.has_closed_stream.load(Ordering::Relaxed),
            may_be_replaced,
            lease: lease.map(LostLease::Bound),
        };
        self.member.report_lost_connection(loss, Instant::now());
    }
}

fn canary_labels(setup: &ConnectionSetup) -> Arc<[String]> {
    let own = setup.labels.iter().filter_map(|(key, value)| {
        let key = key.strip_prefix(LABEL_PREFIX)?;
        (key.len() + value.len() <= MAX_LABEL_BYTES).then(|| format!("{key}={value}"))
    });
    own.collect()
}

fn track_connection(
    member: &MemberHandle,
    client: impl std::hash::Hash,
    proxy: Option<IpAddr>,
    connection: Weak<ClientConnection>,
) -> TrackedConnection {
    member.track_connection(client, None, proxy, move || {
        if let Some(connection) = connection.upgrade() {
            connection.shed(Instant::now());
        }
    })
}

impl LeaseHolder for ClientConnection {
    fn isolated(&self) {
        self.send_elsewhere();
    }

    fn revoked(&self, _: &mut PendingWakeups) {
        self.send_elsewhere();
    }

    fn replaced(&self) {
        self.send_elsewhere();
    }
}
