//! The configurations that long polls wait for. The instances of one application send equal polls, which can name
//! thousands of configurations each, so equal polls share one set of keys and subscriptions.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use ahash::RandomState;
use orana_access::Caller;
use orana_catalog::{Catalog, ConfigClient, ConfigId, ConfigListener, ConfigSubscription, ListenerSource};
use orana_member::panic_policy::Mutex;
use orana_wire::nacos::config::{ConfigListenContext, NacosConfigKey};
use tokio::sync::watch;

use super::{ConfigError, audit_skipped_key, config_id_of_key, listened_config};

/// The sets of all open polls.
#[derive(Default)]
pub(crate) struct LongPolls {
    /// By the hash of their keys and checksums, which clients cannot predict.
    sets: Mutex<HashMap<u64, Weak<PolledSet>, RandomState>>,
    hasher: RandomState,
    next_number: AtomicU64,
}

/// One open poll.
pub(super) struct LongPoll {
    set: Arc<PolledSet>,
    number: u64,
    changes: watch::Receiver<Option<Instant>>,
}

struct PolledSet {
    polls: Arc<LongPolls>,
    hash: u64,
    configs: Vec<PolledConfig>,
    pollers: Arc<Pollers>,
}

/// A configuration with the version of the clients.
struct PolledConfig {
    context: ConfigListenContext,
    subscription: ConfigSubscription,
}

/// The clients that wait for a set.
#[derive(Default)]
struct Pollers {
    listeners: Mutex<BTreeMap<u64, ConfigListener>>,
    /// The time of the latest change.
    changes: watch::Sender<Option<Instant>>,
}

impl LongPolls {
    /// Starts a poll of `listener` for those of `contexts` that the caller may listen to.
    ///
    /// # Errors
    /// If the client has reached its share of subscriptions.
    pub(super) fn open(
        self: &Arc<Self>,
        catalog: &Arc<Catalog>,
        caller: &Caller,
        mut contexts: Vec<ConfigListenContext>,
        listener: ConfigListener,
    ) -> Result<LongPoll, ConfigError> {
        // Clients list their keys in the order of a hash table.
        contexts.sort_by(|one, other| sort_key(one).cmp(&sort_key(other)));
        // This precedes the lookup, because another account may have made the set.
        let is_skipped = |context: &mut ConfigListenContext| listened_config(caller, &context.key).is_none();
        if let Some(skipped) = contexts.extract_if(.., is_skipped).last() {
            audit_skipped_key(caller, &skipped.key);
        }
        let hash = self.hasher.hash_one(Vec::from_iter(contexts.iter().map(sort_key)));
        let known = self.sets.lock().get(&hash).and_then(Weak::upgrade);
        let set = match known.filter(|set| set.has(&contexts)) {
            Some(set) => set,
            None => self.subscribe(catalog, caller, contexts, hash)?,
        };
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        set.pollers.listeners.lock().insert(number, listener);
        Ok(LongPoll {
            changes: set.pollers.changes.subscribe(),
            set,
            number,
        })
    }

    fn subscribe(
        self: &Arc<Self>,
        catalog: &Arc<Catalog>,
        caller: &Caller,
        contexts: Vec<ConfigListenContext>,
        hash: u64,
    ) -> Result<Arc<PolledSet>, ConfigError> {
        let share = catalog.member().subscription_budget().share(caller.origin().address);
        let pollers = Arc::<Pollers>::default();
        let mut configs = Vec::with_capacity(contexts.len());
        for context in contexts {
            let id = config_id_of_key(&context.key)?;
            let notified = pollers.clone();
            let on_change = move || _ = notified.changes.send_replace(Some(Instant::now()));
            let subscription = catalog.listen(caller, &share, &id, pollers.clone(), on_change)?;
            configs.push(PolledConfig { context, subscription });
        }
        let set = Arc::new(PolledSet {
            polls: self.clone(),
            hash,
            configs,
            pollers,
        });
        self.sets.lock().insert(hash, Arc::downgrade(&set));
        Ok(set)
    }
}

fn sort_key(context: &ConfigListenContext) -> [&str; 4] {
    let key = &context.key;
    [&key.tenant, &key.group, &key.data_id, &context.md5]
}

impl LongPoll {
    /// The keys whose content for this client differs from the one that it has named.
    pub(super) fn changed_keys(&self, client: &ConfigClient) -> Vec<&NacosConfigKey> {
        let configs = self.set.configs.iter();
        let changed = configs.filter(|polled| polled.subscription.md5(client) != polled.context.md5);
        changed.map(|polled| &polled.context.key).collect()
    }

    pub(super) fn first_key(&self) -> Option<&NacosConfigKey> {
        self.set.configs.first().map(|polled| &polled.context.key)
    }

    /// Has the time of each change of any configuration since the poll began.
    pub(super) fn changes(&self) -> watch::Receiver<Option<Instant>> {
        self.changes.clone()
    }
}

impl Drop for LongPoll {
    fn drop(&mut self) {
        self.set.pollers.listeners.lock().remove(&self.number);
    }
}

impl PolledSet {
    fn has(&self, contexts: &[ConfigListenContext]) -> bool {
        let own = self.configs.iter().map(|polled| sort_key(&polled.context));
        own.eq(contexts.iter().map(sort_key))
    }
}

impl Drop for PolledSet {
    fn drop(&mut self) {
        let mut sets = self.polls.sets.lock();
        // Two first polls can make a set each.
        if sets.get(&self.hash).is_some_and(|set| set.strong_count() == 0) {
            sets.remove(&self.hash);
        }
    }
}

impl ListenerSource for Pollers {
    fn listeners(&self, _: &ConfigId) -> Vec<ConfigListener> {
        self.listeners.lock().values().cloned().collect()
    }
}
