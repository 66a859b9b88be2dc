//! Turns the snapshots of a registry into the notifications of one subscription. It remembers the last
//! known lists and decides whether an empty or shorter list is accepted (empty-list protection). Does no
//! I/O; time is an argument.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use orana_core::{Category, ServiceUrl};
use tokio::time::Instant;

use crate::notification::{CategoryList, Freshness, ListStatus, Notification, RetainReason, ServiceLists};
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SnapshotOrigin};

/// How an empty list is handled if there were providers before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnEmpty {
    /// Accept it immediately, as Dubbo does.
    Trust,
    /// Keep the last providers for this time before the empty list is accepted. `None` for ever.
    Keep(Option<Duration>),
}

/// When an empty or shorter list is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EmptyListPolicy {
    pub(crate) on_empty: OnEmpty,
    /// How long missing providers are retained after a new session or a reconnect.
    pub(crate) grace: Duration,
}

/// The last known lists of one subscription.
#[derive(Debug)]
pub(crate) struct ProviderCache {
    query: ServiceQuery,
    policy: EmptyListPolicy,
    /// There is nearly always one entry, but a B-tree node has space for eleven values. The box keeps
    /// that space small.
    services: BTreeMap<Arc<str>, Box<CachedService>>,
    /// The source of the last snapshot; `None` before the first one.
    origin: Option<SnapshotOrigin>,
    /// The newest session seen so far.
    epoch: Option<u64>,
    connection: ConnectionHistory,
    /// Whether the registry is known to have kept its data. A missing provider was then removed on purpose, for example
    /// by a drain, and gets no grace period.
    pub(crate) is_data_kept: bool,
}

/// What has happened to the connection.
#[derive(Debug)]
enum ConnectionHistory {
    /// Disconnected. A snapshot that arrives now is the first after a reconnect that is not reported
    /// yet.
    Lost,
    /// Reconnected in the same session at this time, or the registry lost its data at this time.
    Restored { at: Instant },
    /// Connected since the session began.
    Unbroken,
}

#[derive(Debug)]
struct CachedService {
    /// The session of the last list; `None` for a list from disk.
    epoch: Option<u64>,
    service: Arc<ServiceLists>,
    retained: Option<RetainedProviders>,
}

/// Providers that remain valid although the registry no longer lists them.
#[derive(Debug)]
struct RetainedProviders {
    reason: RetainReason,
    urls: Vec<ServiceUrl>,
    /// The list of the registry.
    listed: Arc<[ServiceUrl]>,
    until: Option<Instant>,
}

impl ProviderCache {
    pub(crate) fn new(query: ServiceQuery, policy: EmptyListPolicy) -> ProviderCache {
        ProviderCache {
            query,
            policy,
            services: BTreeMap::new(),
            origin: None,
            epoch: None,
            connection: ConnectionHistory::Unbroken,
            is_data_kept: false,
        }
    }

    /// The connection is lost.
    pub(crate) fn connection_lost(&mut self) {
        self.connection = ConnectionHistory::Lost;
    }

    /// The connection is up again.
    pub(crate) fn connection_restored(&mut self, same_session: bool, now: Instant) {
        self.connection = match same_session {
            true => ConnectionHistory::Restored { at: now },
            false => ConnectionHistory::Unbroken,
        };
    }

    /// Whether no snapshot has arrived yet.
    pub(crate) fn is_unknown(&self) -> bool {
        self.origin.is_none()
    }

    /// Applies a snapshot that was read in session `epoch`, or from disk if `None`. Returns `true` if
    /// subscribers must be notified.
    pub(crate) fn apply(&mut self, snapshot: ServiceSnapshot, epoch: Option<u64>, now: Instant) -> bool {
        // Snapshots of an old session can arrive after the first ones of a new session.
        if epoch < self.epoch {
            return false;
        }
        self.epoch = epoch;
        if snapshot.data_lost {
            // The effect is the same as after an unnoticed disconnect.
            self.connection = ConnectionHistory::Restored { at: now };
        }
        let mut changed = self.origin != Some(snapshot.origin);
        self.origin = Some(snapshot.origin);
        let cached = self.services.entry(Arc::clone(&snapshot.interface)).or_insert_with(|| {
            changed = true;
            Box::new(CachedService {
                epoch: None,
                service: Arc::new(ServiceLists {
                    interface: Arc::clone(&snapshot.interface),
                    lists: Vec::new(),
                    skipped: Default::default(),
                }),
                retained: None,
            })
        });
        let reason = match (cached.epoch, &self.connection) {
            _ if self.is_data_kept => None,
            (Some(before), _) if Some(before) != epoch => Some((RetainReason::NewSession, now)),
            (Some(_), ConnectionHistory::Lost) => Some((RetainReason::Reconnect, now)),
            (Some(_), ConnectionHistory::Restored { at }) => Some((RetainReason::Reconnect, *at)),
            _ => None,
        };
        let grace = reason
            .map(|(reason, since)| (reason, since + self.policy.grace))
            .filter(|(_, until)| *until > now);
        cached.epoch = epoch;
        // A registry with a new entry that cannot be read is not empty: the providers were replaced.
        let on_empty = if snapshot.skipped.count > cached.service.skipped.count {
            OnEmpty::Trust
        } else {
            self.policy.on_empty
        };
        let mut lists = cached.service.lists.clone();
        for (category, urls) in snapshot.categories {
            if !self.query.categories().contains(&category) {
                continue;
            }
            let mut urls = matching_urls(&self.query, category, urls);
            let before = lists
                .iter()
                .find(|list| list.category == category)
                .map(|list| &list.urls);
            let mut status = ListStatus::Listed;
            if category == Category::Providers {
                let before = before.map_or(&[][..], |list| list);
                cached.retained = retain(cached.retained.take(), before, &urls, grace, on_empty, now);
                if let Some(retained) = &cached.retained {
                    status = retained.status();
                    urls = retained.merged_urls();
                }
            }
            let list = CategoryList { category, urls, status };
            match lists.iter_mut().find(|list| list.category == category) {
                Some(before) if *before == list => {}
                Some(before) => {
                    *before = list;
                    changed = true;
                }
                None => {
                    lists.push(list);
                    changed = true;
                }
            }
        }
        changed |= cached.service.skipped != snapshot.skipped;
        if changed {
            cached.service = Arc::new(ServiceLists {
                interface: snapshot.interface,
                lists,
                skipped: snapshot.skipped,
            });
        }
        changed
    }

    /// All first snapshots of a new watch have arrived. Interfaces without a snapshot are now empty.
    pub(crate) fn complete(&mut self, epoch: u64, now: Instant) -> bool {
        let mut changed = self.origin != Some(SnapshotOrigin::Registry);
        self.origin = Some(SnapshotOrigin::Registry);
        let unlisted: Vec<Arc<str>> = self
            .services
            .iter()
            .filter(|(_, cached)| cached.epoch != Some(epoch))
            .map(|(interface, _)| Arc::clone(interface))
            .collect();
        for interface in unlisted {
            let mut empty = ServiceSnapshot::new(interface);
            for category in self.query.categories() {
                empty.set(*category, Arc::from([]));
            }
            changed |= self.apply(empty, Some(epoch), now);
        }
        changed
    }

    /// When to call [`ProviderCache::expire`].
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.services
            .values()
            .filter_map(|cached| cached.retained.as_ref()?.until)
            .min()
    }

    /// Accepts the list of the registry where the retention time is over. Returns `true` if subscribers
    /// must be notified.
    pub(crate) fn expire(&mut self, now: Instant) -> bool {
        let mut changed = false;
        for cached in self.services.values_mut() {
            let expired = |retained: &mut RetainedProviders| retained.until.is_some_and(|until| until <= now);
            let Some(retained) = cached.retained.take_if(expired) else {
                continue;
            };
            let mut service = ServiceLists::clone(&cached.service);
            for list in &mut service.lists {
                if list.category == Category::Providers {
                    list.urls = Arc::clone(&retained.listed);
                    list.status = ListStatus::Listed;
                }
            }
            cached.service = Arc::new(service);
            changed = true;
        }
        changed
    }

    /// The current notification.
    pub(crate) fn notification(&self) -> Notification {
        Notification {
            services: self
                .services
                .values()
                .map(|cached| Arc::clone(&cached.service))
                .collect(),
            freshness: match self.origin {
                None => Freshness::NotReady,
                Some(SnapshotOrigin::Disk) => Freshness::FromDisk,
                Some(SnapshotOrigin::Registry) => Freshness::Fresh,
            },
        }
    }
}

impl RetainedProviders {
    fn status(&self) -> ListStatus {
        ListStatus::Retained {
            reason: self.reason,
            listed: self.listed.len(),
            until: self.until,
        }
    }

    fn merged_urls(&self) -> Arc<[ServiceUrl]> {
        self.listed.iter().chain(&self.urls).cloned().collect()
    }
}

/// Decides which missing providers are retained when `listed` replaces `before`. `grace` is set if the
/// registry may lack live providers: the reason, and the end of the grace period.
fn retain(
    previous: Option<RetainedProviders>,
    before: &[ServiceUrl],
    listed: &Arc<[ServiceUrl]>,
    grace: Option<(RetainReason, Instant)>,
    on_empty: OnEmpty,
    now: Instant,
) -> Option<RetainedProviders> {
    // Expired providers do not count, even if subscribers are not notified yet.
    let expired = previous
        .as_ref()
        .filter(|previous| previous.until.is_some_and(|until| until <= now));
    let expired = expired.map(|expired| Arc::clone(&expired.listed));
    let before = expired.as_deref().unwrap_or(before);
    let missing = |among: &[ServiceUrl]| -> Vec<ServiceUrl> {
        let present: HashSet<_> = listed.iter().map(ServiceUrl::provider_id).collect();
        among
            .iter()
            .filter(|url| !present.contains(&url.provider_id()))
            .cloned()
            .collect()
    };
    let retained = |reason, urls: Vec<ServiceUrl>, until| {
        (!urls.is_empty()).then(|| RetainedProviders {
            reason,
            urls,
            listed: Arc::clone(listed),
            until,
        })
    };
    let previous = previous.filter(|previous| previous.until.is_none_or(|until| until > now));
    if listed.is_empty()
        && let OnEmpty::Keep(period) = on_empty
    {
        return match previous {
            // The period starts with the first empty list.
            Some(previous) if previous.reason == RetainReason::Empty => {
                retained(RetainReason::Empty, previous.urls, previous.until)
            }
            _ => retained(RetainReason::Empty, before.to_vec(), period.map(|period| now + period)),
        };
    }
    match previous {
        // The period starts with the first cause. Otherwise an unstable connection would retain providers forever.
        Some(previous) if previous.reason != RetainReason::Empty => {
            let among = if grace.is_some() { before } else { &previous.urls };
            retained(previous.reason, missing(among), previous.until)
        }
        _ => grace.and_then(|(reason, until)| retained(reason, missing(before), Some(until))),
    }
}

/// The URLs that match the query. A restarted provider is listed twice until its old session ends, with
/// different timestamps. Only the newest entry counts.
fn matching_urls(query: &ServiceQuery, category: Category, urls: Arc<[ServiceUrl]>) -> Arc<[ServiceUrl]> {
    let outdated = match category {
        Category::Providers => superseded(&urls),
        _ => HashSet::new(),
    };
    let counts = |index: usize, url: &ServiceUrl| !outdated.contains(&index) && query.accepts(url);
    if urls.iter().enumerate().all(|(index, url)| counts(index, url)) {
        return urls;
    }
    let counted = urls.iter().enumerate().filter(|(index, url)| counts(*index, url));
    counted.map(|(_, url)| url.clone()).collect()
}

/// The indices of URLs for which a newer one exists that differs only in `timestamp` and `pid`.
fn superseded(urls: &[ServiceUrl]) -> HashSet<usize> {
    let mut newest: HashMap<_, Vec<usize>> = HashMap::with_capacity(urls.len());
    let mut outdated = HashSet::new();
    for (index, url) in urls.iter().enumerate() {
        let others = newest.entry(url.provider_id()).or_default();
        let same = others.iter_mut().find(|other| {
            urls.get(**other)
                .is_some_and(|other| stable_parameters(other).eq(stable_parameters(url)))
        });
        match same {
            None => others.push(index),
            Some(other) => {
                let written = |index: usize| urls.get(index).and_then(|url| url.number::<u64>("timestamp"));
                let (old, new) = if written(*other) <= written(index) {
                    (*other, index)
                } else {
                    (index, *other)
                };
                outdated.insert(old);
                *other = new;
            }
        }
    }
    outdated
}

fn stable_parameters(url: &ServiceUrl) -> impl Iterator<Item = (&str, &str)> {
    url.parameters().filter(|(key, _)| !matches!(*key, "timestamp" | "pid"))
}
