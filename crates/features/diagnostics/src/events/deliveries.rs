//! Records how each change reached the clients of this member.
//!
//! Pushes are not instrumented. Instead, the member samples the same subscriber revisions that drains wait for, at growing
//! intervals and with a small share of one core. A change that does not fit into that budget gets no record.
//!
//! Clients that poll are left out: behind a load balancer, no member sees all their requests.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_api::timeline::Delivery;
use orana_catalog::{ClientLabel, Config, ConfigId, ConfigListener, ServiceId};
use orana_core::Revision;
use orana_kernel::events::{DeliveryRecord, service_id};
use orana_kernel::fair_share::{Charge, QueueShares, take_turns, truncate_fairly};
use orana_kernel::{Blocking, SystemCaller};
use orana_member::panic_policy::Mutex;
use orana_member::wall_time;
use orana_state::{AccountId, ChangeOrigin, InstanceChange, InstanceObserver, ServiceDirectory};

/// How often the tracker looks for changes that are due for a sample.
const ROUND_INTERVAL: Duration = Duration::from_millis(50);
/// Of the changes between two rounds.
const MAX_NEW_CHANGES: usize = 512;
const MAX_TRACKED_CHANGES: usize = 4_096;
const MAX_SAMPLES_PER_ROUND: usize = 32;
/// The pause after a round is this many times as long as the round.
const PAUSE_FACTOR: u32 = 19;
const MAX_SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
/// A ZooKeeper watch or a long poll is absent between a notification and the client's next request.
const MIN_CONFIG_TRACKING: Duration = Duration::from_millis(500);
const LATE_AFTER: Duration = Duration::from_secs(2);
const MAX_TRACKING: Duration = Duration::from_secs(40);

/// Follows each change until all clients of this member have it, and then writes the outcome to the event log.
#[derive(Default)]
pub(crate) struct DeliveryTracker {
    new_changes: Mutex<(Vec<TrackedChange>, QueueShares)>,
    sampler: Mutex<Sampler>,
}

#[derive(Default)]
struct Sampler {
    changes: Vec<TrackedChange>,
    resumes_at: Option<Instant>,
}

#[derive(PartialEq)]
enum ChangedSubject {
    Service(ServiceId),
    Config(ConfigId),
}

struct TrackedChange {
    revision: Revision,
    account: Option<AccountId>,
    subject: ChangedSubject,
    started_at: Instant,
    next_sample_at: Instant,
    progress: Progress,
}

/// One subscription at one moment.
struct Receiver {
    /// `None` if it has the change.
    lagging_client: Option<String>,
}

#[derive(Default)]
struct Progress {
    delivery: Delivery,
    late: BTreeSet<String>,
}

impl Receiver {
    /// `None` for a client that keeps no connection.
    fn new(has_change: bool, label: &ClientLabel, address: std::net::SocketAddr) -> Option<Receiver> {
        let name = || match &label.application {
            Some(application) => format!("{application}@{}", address.ip()),
            None => address.ip().to_string(),
        };
        (address.port() != 0).then(|| Receiver {
            lagging_client: (!has_change).then(name),
        })
    }
}

impl Progress {
    /// Adds the sample that was taken `age` after the change. Returns whether no further sample is needed.
    fn add_sample(&mut self, receivers: Vec<Receiver>, age: Duration) -> bool {
        let delivery = &mut self.delivery;
        let notified = receivers.iter().filter(|one| one.lagging_client.is_none()).count();
        if notified > delivery.notified {
            delivery.notified = notified;
            delivery.within_ms = age.as_millis() as u64;
        }
        delivery.missed = receivers.len() - notified;
        let lagging = receivers.into_iter().filter_map(|one| one.lagging_client);
        let late = Vec::from_iter(lagging.filter(|_| age >= LATE_AFTER));
        delivery.late = delivery.late.max(late.len());
        let room = Delivery::MAX_LATE_CLIENTS.saturating_sub(self.late.len());
        self.late.extend(late.into_iter().take(room));
        age >= MAX_TRACKING || delivery.missed == 0
    }
}

/// Whether the change at `revision` wrote the release that this listener gets. A canary keeps its content through a regular
/// publish, and the other listeners keep theirs through a canary release. Nobody counts for a stopped canary release,
/// because its audience is no longer known.
fn is_affected(config: &Config, listener: &ConfigListener, revision: Revision) -> bool {
    let audience = listener
        .client
        .as_ref()
        .and_then(|client| config.release_for(client)?.audience);
    match audience.and_then(|audience| config.canary_like(audience)) {
        Some(canary) => canary.changed >= revision,
        None => config.changed >= revision || (config.current.is_none() && config.canary.is_empty()),
    }
}

impl TrackedChange {
    fn charge(&self) -> Charge<'_> {
        match &self.subject {
            ChangedSubject::Service(id) => Charge::one(self.account, &id.namespace),
            ChangedSubject::Config(id) => Charge::one(self.account, &id.namespace),
        }
    }

    fn receivers(&self, system: &SystemCaller) -> Vec<Receiver> {
        match &self.subject {
            ChangedSubject::Service(id) => {
                let found = system.catalog().own_subscribers(std::slice::from_ref(id.directory()));
                let subscribers = found
                    .iter()
                    .map(|one| &one.subscriber)
                    .filter(|one| one.subscribes_to(id));
                subscribers
                    .filter_map(|one| Receiver::new(one.progress.includes(self.revision), &one.label, one.address))
                    .collect()
            }
            ChangedSubject::Config(id) => {
                let Ok(config) = system.member().read(|state| Config::read(state, id)) else {
                    return Vec::new();
                };
                let listeners = system.catalog().own_listeners(id).into_iter();
                listeners
                    .filter(|one| is_affected(&config, one, self.revision))
                    .filter_map(|one| Receiver::new(one.is_current, &one.label, one.address))
                    .collect()
            }
        }
    }

    /// Returns whether the delivery is over.
    fn sample(&mut self, system: &SystemCaller) -> bool {
        let receivers = self.receivers(system);
        let now = Instant::now();
        let age = now.saturating_duration_since(self.started_at);
        self.next_sample_at = now + age.min(MAX_SAMPLE_INTERVAL);
        let may_grow = matches!(self.subject, ChangedSubject::Config(_)) && age < MIN_CONFIG_TRACKING;
        self.progress.add_sample(receivers, age) && !may_grow
    }

    /// `None` if nobody had subscribed.
    fn into_record(self) -> Option<DeliveryRecord> {
        let Progress { mut delivery, late } = self.progress;
        delivery.late_clients = Vec::from_iter(late);
        let (namespace, path, service_id) = match &self.subject {
            ChangedSubject::Service(id) => {
                let ServiceDirectory { namespace, path } = id.directory();
                (namespace.clone(), path.to_string(), Some(id.to_string()))
            }
            ChangedSubject::Config(id) => (id.namespace.clone(), id.path(), None),
        };
        (delivery.notified + delivery.missed > 0).then_some(DeliveryRecord {
            revision: self.revision,
            at: wall_time(),
            namespace,
            path,
            service_id,
            config: match self.subject {
                ChangedSubject::Config(id) => Some(id),
                ChangedSubject::Service(_) => None,
            },
            delivery,
            account: self.account,
        })
    }
}

impl InstanceObserver for DeliveryTracker {
    fn instance_changed(&self, change: &InstanceChange<'_>) {
        if change.origin != ChangeOrigin::Provisional && orana_state::drain::applies_to(change.directory) {
            self.track(change.zxid, change.account, || {
                let id = service_id(change.namespace, change.directory, change.variant);
                Some(ChangedSubject::Service(id))
            });
        }
    }

    fn path_changed(&self, path: &str, revision: Revision, account: Option<AccountId>) {
        self.track(revision, account, || {
            ConfigId::of_change(path).map(ChangedSubject::Config)
        });
    }
}

impl DeliveryTracker {
    /// Called while the state is locked. Under load, it returns before `subject` allocates anything.
    fn track(&self, revision: Revision, account: Option<AccountId>, subject: impl FnOnce() -> Option<ChangedSubject>) {
        let (changes, shares) = &mut *self.new_changes.lock();
        let Some(subject) = shares.has_room(account, MAX_NEW_CHANGES).then(subject).flatten() else {
            return;
        };
        let mut of_command = changes.iter().rev().take_while(|change| change.revision == revision);
        if !of_command.any(|change| change.subject == subject) {
            let now = Instant::now();
            shares.add(account, 1);
            changes.push(TrackedChange {
                revision,
                account,
                subject,
                started_at: now,
                next_sample_at: now,
                progress: Progress::default(),
            });
        }
    }

    pub(crate) async fn run(self: Arc<Self>, system: SystemCaller) {
        loop {
            tokio::time::sleep(ROUND_INTERVAL).await;
            if !self.is_due(Instant::now()) {
                continue;
            }
            let system = system.clone();
            let round = self.blocking(move |tracker| {
                tracker.sample(&system);
                Ok(())
            });
            if let Err(error) = round.await {
                tracing::warn!(%error, "cannot track the delivery of changes");
            }
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        let sampler = self.sampler.lock();
        let has_work =
            !self.new_changes.lock().0.is_empty() || sampler.changes.iter().any(|one| one.next_sample_at <= now);
        has_work && sampler.resumes_at.is_none_or(|at| at <= now)
    }

    /// Samples the changes that are due, and records those whose delivery is over. Blocks.
    pub(crate) fn sample(&self, system: &SystemCaller) {
        let started_at = Instant::now();
        let mut changes = std::mem::take(&mut self.sampler.lock().changes);
        changes.extend(std::mem::take(&mut *self.new_changes.lock()).0);
        truncate_fairly(&mut changes, MAX_TRACKED_CHANGES, TrackedChange::charge);
        changes.sort_by_key(|change| change.next_sample_at);
        let due = changes.partition_point(|change| change.next_sample_at <= started_at);
        let later = changes.split_off(due);
        changes = take_turns(changes, TrackedChange::charge);
        changes.extend(later);
        let finished = changes.extract_if(..due.min(MAX_SAMPLES_PER_ROUND), |change| change.sample(system));
        let records = Vec::from_iter(finished.filter_map(TrackedChange::into_record));
        *self.sampler.lock() = Sampler {
            changes,
            resumes_at: Some(Instant::now() + started_at.elapsed() * PAUSE_FACTOR),
        };
        records.into_iter().for_each(|record| system.record_delivery(record));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each sample is its age in milliseconds and the receivers: `+` has the change, and a name lacks it.
    fn deliver(samples: &[(u64, &str)]) -> (Delivery, Vec<String>) {
        let mut progress = Progress::default();
        for (position, (age, receivers)) in samples.iter().enumerate() {
            let receivers = receivers.split(' ').map(|name| Receiver {
                lagging_client: (name != "+").then(|| name.to_owned()),
            });
            let is_over = progress.add_sample(receivers.collect(), Duration::from_millis(*age));
            assert_eq!(is_over, position + 1 == samples.len(), "{age}");
        }
        (progress.delivery, Vec::from_iter(progress.late))
    }

    #[test]
    fn a_flood_of_changes_does_not_displace_the_delivery_of_another_account() {
        let deliveries = DeliveryTracker::default();
        for revision in 1..=1_000 {
            let account = AccountId::new(if revision == 1_000 { "ann" } else { "eve" });
            deliveries.path_changed("/dubbo/config/G/pay", Revision(revision), Some(account));
        }
        let (tracked, _) = &*deliveries.new_changes.lock();
        assert!(tracked.len() < 1_000);
        assert_eq!(tracked.last().map(|change| change.revision), Some(Revision(1_000)));
    }

    #[test]
    fn a_slow_client_is_late() {
        let (delivery, late) = deliver(&[(50, "+ slow other"), (3_000, "+ slow +"), (30_000, "+ + +")]);
        assert_eq!((delivery.notified, delivery.within_ms, delivery.missed), (3, 30_000, 0));
        assert_eq!((delivery.late, late), (1, vec!["slow".to_owned()]));
    }

    #[test]
    fn a_client_that_never_gets_the_change_does_not_count_for_the_time() {
        let (delivery, late) = deliver(&[(50, "+ stuck"), (40_000, "+ stuck")]);
        assert_eq!((delivery.notified, delivery.within_ms, delivery.missed), (1, 50, 1));
        assert_eq!(late, ["stuck"]);
    }
}
