//! One client: what it has told about itself, its subscriptions, and the lease of its instances.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use ahash::RandomState;
use orana_catalog::{ClientFingerprint, ClientLabel, ConfigClient, ConfigId, ConfigSubscription};
use orana_core::Address;
use orana_member::panic_policy::Mutex;
use orana_member::{ClientShare, LeaseHolder, MemberHandle, PendingWakeups, TrackedConnection};
use orana_wire::nacos::{ConnectionSetup, FuzzyPattern};

use super::connection_lease::{ConnectionLease, LeaseError};
use super::fuzzy_watch::FuzzyWatch;
use super::push_queue::{Push, PushQueue};
use super::service_topics::{TopicId, TopicSubscription};

/// Time without a message after which the client is asked for a sign of life.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time in which it must answer.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// Time in which a client that was asked to move closes its connection.
const MOVE_TIMEOUT: Duration = Duration::from_secs(30);
/// The labels from the settings of an application start like this.
const LABEL_PREFIX: &str = "app_";
/// Of a key with its value.
const MAX_LABEL_BYTES: usize = 256;

/// An open connection after its setup.
pub(super) struct ClientConnection {
    pub(super) peer: SocketAddr,
    /// The address that the client has named, or else that of the connection.
    pub(super) address: String,
    pub(super) setup: ConnectionSetup,
    /// The labels that a canary release can select, as `KEY=VALUE`.
    canary_labels: Arc<[String]>,
    /// The tag of the latest request to listen to configurations.
    pub(super) config_tag: Mutex<String>,
    pub(super) pushes: Arc<PushQueue>,
    /// Dropping an entry ends the interest.
    pub(super) configs: Mutex<HashMap<ConfigId, ConfigSubscription, RandomState>>,
    /// Dropping an entry ends the subscription.
    pub(super) services: Mutex<HashMap<TopicId, TopicSubscription, RandomState>>,
    pub(super) fuzzy_watches: Mutex<HashMap<FuzzyPattern, Arc<FuzzyWatch>, RandomState>>,
    /// The sender of the latest request with a token.
    pub(super) caller: Mutex<Option<orana_access::Caller>>,
    pub(super) tracked: TrackedConnection,
    /// For its subscriptions, listeners and patterns.
    pub(super) share: ClientShare,
    pub(super) connected_at: Instant,
    /// When the client was asked to move to another member.
    asked_to_move: Mutex<Option<Instant>>,
    lease: ConnectionLease,
    liveness: Mutex<Liveness>,
    /// The client registers its instances on another connection, which replaces them.
    keeps_instances: AtomicBool,
}

struct Liveness {
    last_contact_at: Instant,
    detection_sent: bool,
    /// When [`ClientConnection::probe`] sent a request that the client has not responded to.
    probed_at: Option<tokio::time::Instant>,
}

impl ClientConnection {
    /// Pushes must end when the account has lost its rights.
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
        member: MemberHandle,
        peer: SocketAddr,
        address: &str,
        setup: ConnectionSetup,
        pushes: Arc<PushQueue>,
    ) -> Arc<ClientConnection> {
        let label = |name| setup.labels.get(name).cloned();
        let client = ("nacos-grpc", peer.ip(), label("module"), label("AppName"));
        Arc::new_cyclic(|connection| ClientConnection {
            tracked: track_connection(&member, client, connection.clone()),
            share: member.subscription_budget().share(peer.ip()),
            connected_at: Instant::now(),
            asked_to_move: Mutex::default(),
            peer,
            address: match address {
                "" => peer.ip().to_canonical().to_string(),
                address => address.to_owned(),
            },
            canary_labels: canary_labels(&setup),
            config_tag: Mutex::default(),
            setup,
            pushes,
            configs: Mutex::default(),
            caller: Mutex::default(),
            services: Mutex::default(),
            fuzzy_watches: Mutex::default(),
            lease: ConnectionLease::new(member),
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
    pub(super) async fn get_or_grant_lease(self: &Arc<Self>) -> Result<orana_state::LeaseId, LeaseError> {
        self.lease.get_or_grant(self, self.fingerprint()).await
    }

    /// The lease, if the client has registered an instance.
    pub(super) fn lease(&self) -> Option<orana_state::LeaseId> {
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
        // The lease expires a moment later, unless many clients have fallen silent together.
        if silence >= IDLE_TIMEOUT + DETECTION_TIMEOUT {
            self.send_elsewhere();
        }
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
        self.pushes.push(Push::Reset);
        true
    }

    /// The connection has ended.
    pub(super) fn close(&self, server_stops: bool) {
        self.configs.lock().clear();
        self.services.lock().clear();
        let has_moved = self.asked_to_move.lock().is_some_and(|at| at.elapsed() < MOVE_TIMEOUT);
        self.lease
            .close(server_stops || has_moved || self.keeps_instances.load(Ordering::Acquire));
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
    connection: Weak<ClientConnection>,
) -> TrackedConnection {
    member.track_connection(client, None, move || {
        if let Some(connection) = connection.upgrade() {
            connection.send_elsewhere();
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
