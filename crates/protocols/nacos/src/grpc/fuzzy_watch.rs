//! Tells clients of Nacos 3 which services or configurations match a pattern.
//!
//! ```text
//!  request or round ─▶ list the names ─▶ WatchedKeys ─▶ PushQueue ─▶ next difference
//! ```
//!
//! A message is made only when the connection can send it, so a slow client has no backlog.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_core::NamespaceId;
use orana_member::Reservation;
use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_wire::nacos::server_response::{NoFields, encode_failure, encode_success};
use orana_wire::nacos::{FuzzyNotice, FuzzyPattern, FuzzyTarget, FuzzyWatchRequest, MAX_FUZZY_MATCHES, Payload};

use super::NacosGrpcAdapter;
use super::client_connection::ClientConnection;
use super::push_queue::Push;
use super::request::{BAD_REQUEST, FAILURE, RequestContext};
use super::response::PushMessage;
use crate::config::config_ids;
use crate::naming::NamingError;

/// Maximum number of patterns of one connection.
const MAX_PATTERNS: usize = 20;
/// For the memory of the names that match a pattern.
const TYPICAL_NAME_BYTES: usize = 40;
/// After these codes, the client calls a listener for limits, and asks again.
const TOO_MANY_PATTERNS: i64 = 50310;
const TOO_MANY_MATCHES: i64 = 50311;
/// Minimum time between two rounds.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a long round, in multiples of its time.
const PAUSE_PER_ROUND: u32 = 10;

/// One pattern of one connection.
pub(super) struct FuzzyWatch {
    pattern: FuzzyPattern,
    keys: Mutex<WatchedKeys>,
    _reservation: Reservation,
}

#[derive(Default)]
struct WatchedKeys {
    /// The client sees only the names that its account may read.
    caller: Option<Caller>,
    /// The keys that were sent to the client.
    known: BTreeSet<Arc<str>>,
    /// The keys that the client should know.
    matching: BTreeSet<Arc<str>>,
    /// The [`current_revision`] before `matching` was read; `None` until the first request has read it.
    revision: Option<u64>,
    is_initializing: bool,
}

/// A service or a configuration.
struct ListedName {
    group: Arc<str>,
    name: Arc<str>,
    access_path: AccessPath,
}

/// Namespace and path for the scopes of accounts.
type AccessPath = (NamespaceId, Arc<str>);
/// The names that match a pattern, by their keys.
type MatchingNames = BTreeMap<Arc<str>, AccessPath>;

impl FuzzyWatch {
    pub(super) fn caller(&self) -> Option<Caller> {
        self.keys.lock().caller.clone()
    }

    fn is_older(&self, revision: u64) -> bool {
        self.keys.lock().revision.is_some_and(|own| own < revision)
    }

    /// The next message; `None` if the client knows everything.
    pub(super) fn next_message(&self) -> Option<PushMessage> {
        let notice = self.keys.lock().next_notice()?;
        let (kind, module, fields) = self.pattern.encode(&notice);
        Some(PushMessage::new(kind, module, fields))
    }
}

impl WatchedKeys {
    /// Replaces the matching keys. Returns false if there are too many; those that the client knows stay.
    fn update(&mut self, names: &MatchingNames, revision: u64) -> bool {
        let is_visible =
            |(namespace, path): &AccessPath| self.caller.as_ref().is_some_and(|caller| caller.sees(namespace, path));
        let known = self.known.iter().filter_map(|key| names.get_key_value(key));
        let others = names.iter().filter(|(key, _)| !self.known.contains(*key));
        let mut visible = known.chain(others).filter(|(_, path)| is_visible(path));
        self.matching = visible
            .by_ref()
            .take(MAX_FUZZY_MATCHES)
            .map(|(key, _)| key.clone())
            .collect();
        self.revision = Some(revision);
        visible.next().is_none()
    }

    /// Continues with the keys in a request. Returns as [`WatchedKeys::update`].
    fn restart(&mut self, caller: &Caller, request: &FuzzyWatchRequest, names: &MatchingNames, revision: u64) -> bool {
        let received = request.known.iter().map(|key| key.as_str().into()).collect();
        let sent = std::mem::replace(&mut self.known, received);
        self.caller = Some(caller.clone());
        self.is_initializing = request.is_initializing;
        let is_complete = self.update(names, revision);
        // The client may receive these keys after it has sent its own.
        let removed = sent.difference(&self.matching).take(MAX_FUZZY_MATCHES);
        self.known.extend(removed.cloned());
        is_complete
    }

    fn next_notice(&mut self) -> Option<FuzzyNotice<Arc<str>>> {
        if let Some(removed) = self.known.extract_if(.., |key| !self.matching.contains(key)).next() {
            return Some(FuzzyNotice::Removed(removed));
        }
        let count = if self.is_initializing { MAX_FUZZY_MATCHES } else { 1 };
        let mut added: Vec<_> = self.matching.difference(&self.known).take(count).cloned().collect();
        self.known.extend(added.iter().cloned());
        match self.is_initializing {
            false => added.pop().map(FuzzyNotice::Added),
            true if added.is_empty() => {
                self.is_initializing = false;
                Some(FuzzyNotice::Initialized)
            }
            true => Some(FuzzyNotice::Initial(added)),
        }
    }
}

impl PartialEq for FuzzyWatch {
    fn eq(&self, other: &FuzzyWatch) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for FuzzyWatch {}

impl Hash for FuzzyWatch {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::ptr::hash(self, state);
    }
}

/// Starts, repeats or ends a watch.
pub(super) async fn respond(context: &RequestContext<'_>, request: FuzzyWatchRequest) -> Payload {
    let FuzzyWatchRequest { pattern, .. } = &request;
    let kind = context.response_kind;
    let Some([namespace, ..]) = pattern.parts() else {
        return encode_failure(
            kind,
            FAILURE,
            BAD_REQUEST,
            "`groupKeyPattern` must be NAMESPACE>>GROUP>>NAME",
        );
    };
    let RequestContext {
        adapter, connection, ..
    } = context;
    let watch = {
        let mut watches = connection.fuzzy_watches.lock();
        if request.is_cancelled {
            // The Java client fails on a list for a pattern that it has canceled.
            if let Some(watch) = watches.remove(pattern) {
                *watch.keys.lock() = WatchedKeys::default();
                connection.pushes.remove(&Push::Fuzzy(watch));
            }
            return encode_success(kind, NoFields {});
        }
        if watches.len() >= MAX_PATTERNS && !watches.contains_key(pattern) {
            let message = format!("one connection can watch {MAX_PATTERNS} patterns");
            return encode_failure(kind, FAILURE, TOO_MANY_PATTERNS, &message);
        }
        let reservation = match connection
            .share
            .reserve_subscription(MAX_FUZZY_MATCHES * TYPICAL_NAME_BYTES)
        {
            Ok(reservation) => reservation,
            Err(error) => return encode_failure(kind, FAILURE, TOO_MANY_PATTERNS, &error.to_string()),
        };
        let new = || {
            Arc::new(FuzzyWatch {
                pattern: pattern.clone(),
                keys: Mutex::default(),
                _reservation: reservation,
            })
        };
        watches.entry(pattern.clone()).or_insert_with(new).clone()
    };
    let listing = async {
        let revision = current_revision(adapter, pattern.target);
        let listed = list_names(adapter, pattern.target, namespace).await?;
        Ok::<_, NamingError>((select(pattern, listed).await, revision))
    };
    let (names, revision) = match context.caller.run_large_request(listing).await {
        Ok(Ok(found)) => found,
        Ok(Err(error)) => return encode_failure(kind, FAILURE, FAILURE, &error.to_string()),
        Err(error) => return encode_failure(kind, FAILURE, FAILURE, &error.to_string()),
    };
    let mut is_complete = true;
    change_watch(connection, watch, |keys| {
        is_complete = keys.restart(&context.caller, &request, &names, revision)
    });
    if is_complete {
        encode_success(kind, NoFields {})
    } else {
        let message = format!("only {MAX_FUZZY_MATCHES} of the matching names are reported");
        encode_failure(kind, FAILURE, TOO_MANY_MATCHES, &message)
    }
}

/// Updates all watches after changes of the state. Runs until it is dropped.
pub(super) async fn watch_changes(adapter: &NacosGrpcAdapter) {
    let mut pause = ROUND_INTERVAL;
    loop {
        tokio::time::sleep(pause).await;
        let start = Instant::now();
        update_watches(adapter).await;
        pause = ROUND_INTERVAL.max(start.elapsed() * PAUSE_PER_ROUND);
    }
}

/// Lists each namespace once, and compares its names once with each pattern.
pub(super) async fn update_watches(adapter: &NacosGrpcAdapter) {
    for target in [FuzzyTarget::Services, FuzzyTarget::Configs] {
        let revision = current_revision(adapter, target);
        let mut stale: HashMap<_, HashMap<_, Vec<_>>> = HashMap::new();
        for connection in adapter.connections.all() {
            for (pattern, watch) in connection.fuzzy_watches.lock().iter() {
                let is_stale = pattern.target == target && watch.is_older(revision);
                if let Some([namespace, ..]) = pattern.parts().filter(|_| is_stale) {
                    let patterns = stale.entry(namespace.to_owned()).or_default();
                    let watches = patterns.entry(pattern.clone()).or_default();
                    watches.push((watch.clone(), connection.clone()));
                }
            }
        }
        for (namespace, patterns) in stale {
            // Fails only if the server stops.
            let Ok(listed) = list_names(adapter, target, &namespace).await else {
                return;
            };
            for (pattern, watches) in patterns {
                let names = select(&pattern, listed.clone()).await;
                for (watch, connection) in watches {
                    // A request may have read a newer list in the meantime.
                    if watch.is_older(revision) {
                        change_watch(&connection, watch, |keys| _ = keys.update(&names, revision));
                    }
                    tokio::task::yield_now().await;
                }
            }
        }
    }
}

/// Changes the keys of a watch and queues its messages, unless the client has canceled it in the meantime.
fn change_watch(connection: &ClientConnection, watch: Arc<FuzzyWatch>, change: impl FnOnce(&mut WatchedKeys)) {
    let watches = connection.fuzzy_watches.lock();
    if watches.get(&watch.pattern) == Some(&watch) {
        change(&mut watch.keys.lock());
        connection.pushes.push(Push::Fuzzy(watch));
    }
}

/// A number that grows with each change that can add or remove a name.
fn current_revision(adapter: &NacosGrpcAdapter, target: FuzzyTarget) -> u64 {
    match target {
        FuzzyTarget::Services => adapter.catalog.generation(),
        FuzzyTarget::Configs => adapter.catalog.config_change_count(),
    }
}

async fn select(pattern: &FuzzyPattern, names: Arc<[ListedName]>) -> MatchingNames {
    let pattern = pattern.clone();
    let matching = move |listed: &ListedName| {
        Some((
            pattern.key(&listed.group, &listed.name)?.into(),
            listed.access_path.clone(),
        ))
    };
    let selected = spawn_blocking(move || names.iter().filter_map(matching).collect());
    // Fails only if the server stops.
    selected.await.unwrap_or_default()
}

async fn list_names(
    adapter: &NacosGrpcAdapter,
    target: FuzzyTarget,
    namespace: &str,
) -> Result<Arc<[ListedName]>, NamingError> {
    match target {
        FuzzyTarget::Services => {
            let services = adapter.naming.unrestricted_services(namespace).await?.into_iter();
            let listed = services.map(|service| ListedName {
                access_path: (service.directory().namespace.clone(), service.directory().path.clone()),
                group: service.group,
                name: service.name,
            });
            Ok(listed.collect())
        }
        FuzzyTarget::Configs => {
            let namespace = namespace.to_owned();
            let ids = adapter
                .catalog
                .blocking(move |catalog| config_ids(&catalog.member().clone_state(), Some(&namespace)));
            let listed = ids.await?.into_iter().map(|id| ListedName {
                access_path: (id.namespace.clone(), id.path().into()),
                group: id.group,
                name: id.data_id,
            });
            Ok(listed.collect())
        }
    }
}
