//! Tells clients that a configuration has changed, whichever protocol has changed it.
//!
//! ```text
//!  state change ─▶ observer: marks the configuration ─▶ task: reads it ─▶ its listeners, if a text differs
//! ```
//!
//! The observer runs while the state is locked, so it only marks. Changes that come together are reported
//! together.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ahash::RandomState;
use orana_member::panic_policy::Mutex;
use orana_member::{MemberHandle, PendingWakeups, WatchEvent, WatchEventKind, WatchHandle, WatchKind, WatchObserver};
use orana_state::path;
use orana_state::system::SYSTEM_PREFIX;
use tokio::sync::Notify;

use super::place::{CONFIG_ROOT, ConfigId, ConfigNodes, MAPPING_ROOT, METADATA_ROOT};
use super::record::{CONFIGS, RELEASES};
use super::releases::{ConfigClient, ConfigReleases};
use super::stored_config::StoredConfig;

/// Called after a change. Must not block.
type OnChange = Box<dyn Fn() + Send + Sync>;

/// All listeners of this member.
pub(crate) struct ConfigListeners {
    member: MemberHandle,
    observer: Arc<ConfigObserver>,
    /// Watches the directories of all configurations.
    _watches: WatchHandle,
    next_number: AtomicU64,
}

/// One configuration with its listeners.
struct ListenedConfig {
    id: ConfigId,
    /// Set when the state has changed since the checksums were computed.
    is_stale: AtomicBool,
    checksums: Mutex<KnownChecksums>,
    listeners: Mutex<HashMap<u64, OnChange, RandomState>>,
}

#[derive(Default)]
struct KnownChecksums {
    current: Option<Arc<ConfigReleases<String>>>,
    /// Those that all listeners know, or have been told of.
    reported: Option<Arc<ConfigReleases<String>>>,
}

/// Receives the changes.
#[derive(Default)]
struct ConfigObserver {
    table: Mutex<ListenerTable>,
    changed: Mutex<Vec<Arc<ListenedConfig>>>,
    notify: Notify,
    change_count: AtomicU64,
}

/// Must not be locked while the state is read, because the thread that changes the state locks it, too.
#[derive(Default)]
struct ListenerTable {
    by_id: HashMap<ConfigId, Arc<ListenedConfig>, RandomState>,
    /// By the nodes and records whose changes belong to the configuration.
    by_path: HashMap<String, Arc<ListenedConfig>, RandomState>,
}

/// The directories that contain configurations.
fn watched_roots() -> [String; 5] {
    let system = |area: &str| format!("{SYSTEM_PREFIX}/{area}");
    [
        CONFIG_ROOT.to_owned(),
        MAPPING_ROOT.to_owned(),
        METADATA_ROOT.to_owned(),
        system(CONFIGS),
        system(RELEASES),
    ]
}

/// The paths whose changes belong to a configuration. Its releases are below the last one.
fn watched_paths(id: &ConfigId) -> Vec<String> {
    let record = |area: &str| format!("{SYSTEM_PREFIX}/{area}/{}/{}/{}", id.namespace, id.group, id.data_id);
    let mut paths = match id.nodes() {
        ConfigNodes::Fixed(path) => vec![path],
        ConfigNodes::ByContent { document, other } => vec![document, other],
        ConfigNodes::None => vec![record(CONFIGS)],
    };
    paths.push(record(RELEASES));
    paths
}

impl WatchObserver for ConfigObserver {
    fn notify(&self, event: &WatchEvent<'_>, _wakeups: &mut PendingWakeups) {
        self.change_count.fetch_add(1, Ordering::AcqRel);
        let table = self.table.lock();
        if event.kind == WatchEventKind::ChildrenChanged {
            // The whole state was replaced.
            for config in table.by_id.values() {
                self.mark(config);
            }
            return;
        }
        let paths = [event.path, path::parent(event.path)];
        if let Some(config) = paths.into_iter().find_map(|path| table.by_path.get(path)) {
            self.mark(config);
        }
    }
}

impl ConfigObserver {
    fn mark(&self, config: &Arc<ListenedConfig>) {
        if !config.is_stale.swap(true, Ordering::AcqRel) {
            self.changed.lock().push(config.clone());
            self.notify.notify_one();
        }
    }
}

impl ConfigListeners {
    pub(super) fn new(member: MemberHandle) -> Arc<ConfigListeners> {
        let observer = Arc::new(ConfigObserver::default());
        let watches = member.register_observer(observer.clone());
        for root in watched_roots() {
            watches.add(&root, WatchKind::Recursive);
        }
        // Only this kind reports that a snapshot has replaced the state. No node has this path.
        watches.add(&format!("{SYSTEM_PREFIX}/-"), WatchKind::Persistent);
        Arc::new(ConfigListeners {
            member,
            observer,
            _watches: watches,
            next_number: AtomicU64::new(0),
        })
    }

    /// Calls `on_change` after each change of the configuration, until the returned handle is dropped.
    pub(crate) fn listen(
        self: &Arc<Self>,
        id: &ConfigId,
        on_change: impl Fn() + Send + Sync + 'static,
    ) -> ConfigSubscription {
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let mut table = self.observer.table.lock();
        let config = match table.by_id.get(id) {
            Some(config) => config.clone(),
            None => {
                let config = Arc::new(ListenedConfig {
                    id: id.clone(),
                    is_stale: AtomicBool::new(false),
                    checksums: Mutex::default(),
                    listeners: Mutex::default(),
                });
                table.by_id.insert(id.clone(), config.clone());
                for path in watched_paths(id) {
                    table.by_path.insert(path, config.clone());
                }
                config
            }
        };
        config.listeners.lock().insert(number, Box::new(on_change));
        drop(table);
        ConfigSubscription {
            all: self.clone(),
            config,
            number,
        }
    }

    /// The number of changes of any configuration since the start.
    pub(crate) fn change_count(&self) -> u64 {
        self.observer.change_count.load(Ordering::Acquire)
    }

    /// Reports changes to the listeners. Runs until it is dropped.
    pub(super) async fn run(&self) {
        loop {
            self.observer.notify.notified().await;
            let changed = std::mem::take(&mut *self.observer.changed.lock());
            for config in changed {
                if config.has_news(&self.member) {
                    config.listeners.lock().values().for_each(|on_change| on_change());
                }
            }
        }
    }

    /// Number of configurations with listeners.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.observer.table.lock().by_id.len()
    }
}

impl ListenedConfig {
    fn checksums(&self, member: &MemberHandle) -> Arc<ConfigReleases<String>> {
        let mut known = self.checksums.lock();
        // The flag is reset first: a change during the read sets it again.
        let is_stale = self.is_stale.swap(false, Ordering::AcqRel);
        match &known.current {
            Some(checksums) if !is_stale => checksums.clone(),
            _ => {
                let stored = member.read(|state| StoredConfig::read(state, &self.id));
                let current = Arc::new(stored.releases(&self.id).map(|text| text.md5()));
                known.current = Some(current.clone());
                // The first listener has just asked for them.
                known.reported.get_or_insert_with(|| current.clone());
                current
            }
        }
    }

    /// Whether a text differs from what the listeners know.
    fn has_news(&self, member: &MemberHandle) -> bool {
        let current = self.checksums(member);
        let mut known = self.checksums.lock();
        let is_new = known.reported.as_ref() != Some(&current);
        known.reported = Some(current);
        is_new
    }
}

/// The interest of one client in a configuration. Dropping it ends it.
pub(crate) struct ConfigSubscription {
    all: Arc<ConfigListeners>,
    config: Arc<ListenedConfig>,
    number: u64,
}

impl ConfigSubscription {
    /// The checksum of the text for this client; empty if there is none.
    pub(crate) fn md5(&self, client: &ConfigClient) -> String {
        let checksums = self.config.checksums(&self.all.member);
        checksums.select(client).map_or(String::new(), |(_, md5)| md5.clone())
    }
}

impl Drop for ConfigSubscription {
    fn drop(&mut self) {
        let mut table = self.all.observer.table.lock();
        let mut listeners = self.config.listeners.lock();
        listeners.remove(&self.number);
        if listeners.is_empty() {
            table.by_id.remove(&self.config.id);
            for path in watched_paths(&self.config.id) {
                // Definitions of services with similar names can share a node.
                if table
                    .by_path
                    .get(&path)
                    .is_some_and(|config| Arc::ptr_eq(config, &self.config))
                {
                    table.by_path.remove(&path);
                }
            }
        }
    }
}
