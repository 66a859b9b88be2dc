//! Notifies clients that a config has changed, whichever protocol changed it.
//!
//! ```text
//!  feed: marks the configuration ─▶ task: reads it ─▶ its listeners, if the content differs
//! ```

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ahash::RandomState;
use orana_access::{Caller, ProtocolKind};
use orana_core::Revision;
use orana_member::panic_policy::Mutex;
use orana_member::{ClientShare, MemberHandle, Reservation, wall_time};
use orana_wire::nacos::content_md5;
use tokio::sync::Notify;

use super::{Audience, Config, ConfigClient, ConfigId, select};
use crate::{Catalog, CatalogError, ClientCollector, ConfigListener, DeliveryReceipt, SubscriptionTarget};

const MD5_DIGITS: usize = 32;

/// The checksum of each version that clients can get.
type Checksums = Vec<(Option<Audience>, String)>;

/// The configurations with listeners at this member.
#[derive(Default)]
pub(crate) struct ConfigWatches {
    table: Mutex<WatchTable>,
    changed: Mutex<Vec<Arc<WatchedConfig>>>,
    has_changes: Notify,
    change_count: AtomicU64,
    next_number: AtomicU64,
}

/// Must not be locked while the state is read, because the thread that changes the state locks it, too.
#[derive(Default)]
struct WatchTable {
    by_id: HashMap<ConfigId, Arc<WatchedConfig>, RandomState>,
    /// Keyed by the paths at which a change affects the config. Service definitions can share a node.
    by_path: HashMap<String, Vec<Arc<WatchedConfig>>, RandomState>,
}

/// One configuration with its listeners.
struct WatchedConfig {
    id: ConfigId,
    /// Set when the state has changed since the checksums were computed.
    is_stale: AtomicBool,
    checksums: Mutex<KnownChecksums>,
    watchers: Mutex<HashMap<u64, Watcher, RandomState>>,
}

struct Watcher {
    /// Must not block.
    on_change: Box<dyn Fn() + Send + Sync>,
    source: Arc<dyn ListenerSource>,
    receipt: DeliveryReceipt,
}

/// Describes the clients behind one [`ConfigSubscription`]. It is called without any lock of the catalog.
pub trait ListenerSource: Send + Sync {
    /// Its clients, as listeners of this configuration.
    fn listeners(&self, config: &ConfigId) -> Vec<ConfigListener>;

    /// Whether a [`SubscriberSource`](crate::SubscriberSource) already lists these subscriptions among those of its
    /// clients.
    fn is_listed_by_adapter(&self) -> bool {
        false
    }
}

impl ListenerSource for ConfigListener {
    fn listeners(&self, _: &ConfigId) -> Vec<ConfigListener> {
        vec![self.clone()]
    }
}

#[derive(Default)]
struct KnownChecksums {
    current: Option<Arc<Checksums>>,
    /// The number of the version in `current` that is for all clients.
    version: Option<u64>,
    /// The checksums that all listeners have, or have been notified of.
    reported: Option<Arc<Checksums>>,
}

/// One client's subscription to a config. Dropping it unsubscribes the client.
pub struct ConfigSubscription {
    catalog: Arc<Catalog>,
    config: Arc<WatchedConfig>,
    number: u64,
    /// The checksum of the content that the client last reported or read.
    known_md5: String,
    _reservation: Reservation,
}

impl ConfigWatches {
    /// Called while the state is locked.
    pub(crate) fn mark(&self, changed: &str) {
        self.change_count.fetch_add(1, Ordering::AcqRel);
        let table = self.table.lock();
        for path in [changed, ConfigId::watched_parent(changed)] {
            let configs = table.by_path.get(path).into_iter().flatten();
            configs.for_each(|config| self.make_stale(config));
        }
    }

    pub(crate) fn mark_all(&self) {
        self.change_count.fetch_add(1, Ordering::AcqRel);
        self.table
            .lock()
            .by_id
            .values()
            .for_each(|config| self.make_stale(config));
    }

    /// Adds the clients that no protocol adapter describes.
    pub(crate) fn collect_clients(&self, collector: &mut ClientCollector<'_>) {
        let configs = Vec::from_iter(self.table.lock().by_id.values().cloned());
        for config in configs {
            let sources = config.sources(|source| !source.is_listed_by_adapter());
            for listener in sources.iter().flat_map(|source| source.listeners(&config.id)) {
                let mut client = collector.http_client(listener.protocol, listener.address, listener.account);
                client.describe(&listener.label);
                let revision = (!listener.is_current).then_some(0);
                client.add_subscription(|| (SubscriptionTarget::Config(config.id.clone()), revision.map(Revision)));
                if let Some(reason) = &listener.rejection {
                    client.add_rejection(reason);
                }
                if let Some(reported) = listener.client.filter(|_| listener.protocol == ProtocolKind::Http) {
                    client.set_reported_host(&reported.address);
                }
            }
        }
    }

    fn make_stale(&self, config: &Arc<WatchedConfig>) {
        if !config.is_stale.swap(true, Ordering::AcqRel) {
            self.changed.lock().push(config.clone());
            self.has_changes.notify_one();
        }
    }

    pub(crate) fn listeners(&self, id: &ConfigId) -> Vec<ConfigListener> {
        let Some(config) = self.table.lock().by_id.get(id).cloned() else {
            return Vec::new();
        };
        let sources = config.sources(|_| true);
        sources.iter().flat_map(|source| source.listeners(id)).collect()
    }
}

impl Catalog {
    /// Calls `on_change`, which must not block, whenever the content of the config or one of its releases changes.
    /// Until the returned handle is dropped, operators see the listeners that `source` describes.
    ///
    /// # Errors
    /// If the config is outside the caller's scopes, or the client has used up its subscription budget.
    pub fn listen(
        self: &Arc<Self>,
        caller: &Caller,
        share: &ClientShare,
        id: &ConfigId,
        source: Arc<dyn ListenerSource>,
        on_change: impl Fn() + Send + Sync + 'static,
    ) -> Result<ConfigSubscription, CatalogError> {
        caller.check_reading(&id.namespace, &id.path())?;
        let reservation = share.reserve_subscription(id.namespace.len() + id.group.len() + id.data_id.len())?;
        let watches = &self.feed.configs;
        let number = watches.next_number.fetch_add(1, Ordering::Relaxed);
        let mut table = watches.table.lock();
        let config = match table.by_id.get(id) {
            Some(config) => config.clone(),
            None => table.insert(id),
        };
        let on_change = Box::new(on_change);
        config.watchers.lock().insert(
            number,
            Watcher {
                on_change,
                source,
                receipt: DeliveryReceipt::default(),
            },
        );
        drop(table);
        // Listeners are notified of anything that differs from this first read.
        config.checksums(&self.member);
        Ok(ConfigSubscription {
            catalog: self.clone(),
            config,
            number,
            known_md5: String::new(),
            _reservation: reservation,
        })
    }

    /// The number of changes of any configuration since the start.
    pub fn config_change_count(&self) -> u64 {
        self.feed.configs.change_count.load(Ordering::Acquire)
    }

    /// A copy of the state, with the value of [`Catalog::config_change_count`] that belongs to it. Two copies with the
    /// same count have the same configurations.
    pub fn state_with_config_count(&self) -> (orana_state::State, u64) {
        // The count grows while the state is locked.
        self.member.read(|state| (state.clone(), self.config_change_count()))
    }

    /// The number of configurations with listeners at this member.
    pub fn listened_config_count(&self) -> usize {
        self.feed.configs.table.lock().by_id.len()
    }

    /// Reports changes to the listeners. Runs until it is dropped.
    pub(crate) async fn watch_configs(&self) {
        let watches = &self.feed.configs;
        loop {
            watches.has_changes.notified().await;
            let changed = std::mem::take(&mut *watches.changed.lock());
            for config in changed {
                if config.has_news(&self.member) {
                    let now = wall_time();
                    for watcher in config.watchers.lock().values_mut() {
                        watcher.receipt.pending_since.get_or_insert(now);
                        (watcher.on_change)();
                    }
                }
            }
        }
    }
}

impl WatchTable {
    fn insert(&mut self, id: &ConfigId) -> Arc<WatchedConfig> {
        let config = Arc::new(WatchedConfig {
            id: id.clone(),
            is_stale: AtomicBool::new(false),
            checksums: Mutex::default(),
            watchers: Mutex::default(),
        });
        self.by_id.insert(id.clone(), config.clone());
        for path in id.watched_paths() {
            self.by_path.entry(path).or_default().push(config.clone());
        }
        config
    }

    fn remove(&mut self, id: &ConfigId) {
        self.by_id.remove(id);
        for path in id.watched_paths() {
            if let Some(configs) = self.by_path.get_mut(&path) {
                configs.retain(|config| config.id != *id);
                if configs.is_empty() {
                    self.by_path.remove(&path);
                }
            }
        }
    }
}

impl WatchedConfig {
    fn sources(&self, is_wanted: impl Fn(&dyn ListenerSource) -> bool) -> Vec<Arc<dyn ListenerSource>> {
        let watchers = self.watchers.lock();
        let sources = watchers.values().map(|watcher| &watcher.source);
        sources.filter(|source| is_wanted(source.as_ref())).cloned().collect()
    }

    fn checksums(&self, member: &MemberHandle) -> Arc<Checksums> {
        let mut known = self.checksums.lock();
        // The flag is reset first: a change during the read sets it again.
        let is_stale = self.is_stale.swap(false, Ordering::AcqRel);
        if let Some(checksums) = known.current.as_ref().filter(|_| !is_stale) {
            return checksums.clone();
        }
        let (config, version) = member.read(|state| {
            let newest = state.versions(&self.id.history_path(state)).next();
            (Config::read(state, &self.id), newest.map(|newest| newest.number))
        });
        let current = match config {
            Ok(config) => {
                known.version = version;
                let releases = config.releases();
                let checksums =
                    releases.map(|release| (release.audience.cloned(), content_md5(&release.stored.version.content)));
                Arc::new(checksums.collect())
            }
            Err(error) => {
                // An empty checksum would tell the listeners that the configuration was deleted.
                tracing::error!(%error, "listeners keep their version of a configuration");
                known.current.clone().unwrap_or_default()
            }
        };
        known.current = Some(current.clone());
        known.reported.get_or_insert_with(|| current.clone());
        current
    }

    /// Whether some clients would get the content with this checksum now, and its version number. A canary release has none.
    fn identify(&self, md5: &str, member: &MemberHandle) -> (bool, Option<u64>) {
        self.checksums(member);
        let known = self.checksums.lock();
        let mut releases = known.current.iter().flat_map(|checksums| checksums.iter());
        match releases.clone().find(|(audience, _)| audience.is_none()) {
            Some((_, for_all)) if for_all == md5 => (true, known.version),
            None if md5.is_empty() => (true, None),
            _ => (releases.any(|(_, canary)| canary == md5), None),
        }
    }

    /// Whether any content has changed since the listeners were last notified.
    fn has_news(&self, member: &MemberHandle) -> bool {
        let current = self.checksums(member);
        let mut known = self.checksums.lock();
        let is_new = known.reported.as_ref() != Some(&current);
        known.reported = Some(current);
        is_new
    }
}

impl ConfigSubscription {
    /// The config that the client listens to.
    pub fn config_id(&self) -> &ConfigId {
        &self.config.id
    }

    /// The checksum of the content that this client gets; empty if there is none.
    pub fn md5(&self, client: &ConfigClient) -> String {
        let checksums = self.config.checksums(&self.catalog.member);
        let entries = checksums.iter().map(|(audience, md5)| (audience.as_ref(), md5));
        select(entries, client).cloned().unwrap_or_default()
    }

    /// Records the checksum of the content that the client has reported or just read.
    pub fn note_md5(&mut self, md5: &str) {
        // A longer value is not a checksum, and must not be kept.
        let md5 = if md5.len() <= MD5_DIGITS { md5 } else { "?" };
        let (is_served, version) = self.config.identify(md5, &self.catalog.member);
        if let Some(watcher) = self.config.watchers.lock().get_mut(&self.number) {
            if md5 != self.known_md5 {
                watcher.receipt = DeliveryReceipt {
                    version,
                    received_at: (is_served && !md5.is_empty()).then(wall_time),
                    pending_since: None,
                };
            } else if is_served {
                // The notification was about the release of other clients.
                watcher.receipt.pending_since = None;
            }
        }
        md5.clone_into(&mut self.known_md5);
    }

    /// What the client holds according to [`ConfigSubscription::note_md5`].
    pub fn receipt(&self) -> DeliveryReceipt {
        let watchers = self.config.watchers.lock();
        watchers
            .get(&self.number)
            .map(|watcher| watcher.receipt)
            .unwrap_or_default()
    }

    /// Calls the listener as if the configuration had just changed.
    pub fn notify(&self) {
        if let Some(watcher) = self.config.watchers.lock().get(&self.number) {
            (watcher.on_change)();
        }
    }

    /// Whether the client has the content that it would get now.
    pub fn is_current(&self, client: &ConfigClient) -> bool {
        self.known_md5 == self.md5(client)
    }
}

impl Drop for ConfigSubscription {
    fn drop(&mut self) {
        let mut table = self.catalog.feed.configs.table.lock();
        let mut watchers = self.config.watchers.lock();
        watchers.remove(&self.number);
        if watchers.is_empty() {
            table.remove(&self.config.id);
        }
    }
}
