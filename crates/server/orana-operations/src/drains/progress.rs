//! Finds out when all subscribers have the list without a drained instance, and when a drain is over.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::drains::{DrainConsumers, DrainState, DrainStatus, MissingConsumer};
use orana_api::site_drains::{FollowerDrain, FollowerDrainState};
use orana_catalog::{LinkRecord, ListAudience, Snapshot, Subscriber, SubscriberReport};
use orana_core::Timestamp;
use orana_member::panic_policy::Mutex;
use orana_member::simulation::{Bug, has_bug};
use orana_member::wall_time;
use orana_state::{Address, Zxid};

use super::DrainRecord;
use super::forecast::serving_providers;
use super::target::DrainTarget;
use crate::governance::dry_run::MAX_LISTED;
use crate::inventory::describe_protocol_kind;
use crate::{OperationResult, Operations};

/// After this time, the clients of a member that does not answer have moved to another one. The slowest ones are
/// Eureka clients, which need two polls.
const MOVE_TIME: Duration = Duration::from_secs(70);
/// After this time, a process without registrations does not reconnect any more.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// What this member has seen of each drain, by the command that has created it.
#[derive(Default)]
pub(crate) struct DrainObservations(Mutex<HashMap<Zxid, DrainTimes>>);

#[derive(Default)]
pub(super) struct DrainTimes {
    /// Since when all subscribers have the new list.
    notified_at: Option<Timestamp>,
    /// Since when each of these members does not answer.
    unresponsive_since: BTreeMap<String, Timestamp>,
    /// When the drained process was last registered.
    process_seen_at: Option<Timestamp>,
}

pub(super) struct DrainProgress {
    subscribers: usize,
    /// The subscribers with an old list.
    behind: Vec<Arc<Subscriber>>,
    unresponsive_members: Vec<String>,
    followers: Vec<FollowerDrain>,
    /// The time from which a stop is safe.
    safe_at: Option<Timestamp>,
}

impl DrainProgress {
    pub(super) fn is_safe(&self, now: Timestamp) -> bool {
        self.state(now) == DrainState::Safe
    }

    /// Whether all subscribers have the new list.
    pub(super) fn is_notified(&self) -> bool {
        self.safe_at.is_some()
    }

    fn state(&self, now: Timestamp) -> DrainState {
        match self.safe_at {
            None => DrainState::Notifying,
            Some(safe_at) if now < safe_at => DrainState::Applying,
            Some(_) => DrainState::Safe,
        }
    }
}

impl DrainTimes {
    /// Whether a member that does not answer may still have clients.
    fn may_have_unknown_clients(&mut self, unresponsive_members: &[String], now: Timestamp) -> bool {
        self.unresponsive_since
            .retain(|member, _| unresponsive_members.contains(member));
        for member in unresponsive_members {
            self.unresponsive_since.entry(member.clone()).or_insert(now);
        }
        self.unresponsive_since.values().any(|since| now - *since < MOVE_TIME)
    }

    /// Without quorum, the clients of the silent members need not move.
    pub(super) fn progress(
        &mut self,
        drain: &DrainRecord,
        report: SubscriberReport,
        followers: Vec<FollowerDrain>,
        has_quorum: bool,
        now: Timestamp,
    ) -> DrainProgress {
        if !has_quorum {
            self.unresponsive_since.clear();
        }
        // A client that follows several services is told once it has all of their lists.
        let mut by_client: BTreeMap<_, Arc<Subscriber>> = BTreeMap::new();
        for subscriber in report.by_directory.into_iter().flatten() {
            let oldest = by_client
                .entry(subscriber.client())
                .or_insert_with(|| subscriber.clone());
            if subscriber.revision < oldest.revision {
                *oldest = subscriber;
            }
        }
        let subscribers = by_client.len();
        let behind: Vec<_> = by_client
            .into_values()
            .filter(|subscriber| subscriber.revision < drain.created.0 && !has_bug(Bug::HastyDrain))
            .collect();
        let may_have_others = self.may_have_unknown_clients(&report.unresponsive_members, now);
        let are_followers_done = followers.iter().all(|follower| {
            matches!(
                follower.state,
                FollowerDrainState::Notified | FollowerDrainState::Expired
            )
        });
        self.notified_at = if behind.is_empty() && !may_have_others && are_followers_done {
            self.notified_at.or(Some(now))
        } else {
            None
        };
        DrainProgress {
            subscribers,
            behind,
            unresponsive_members: report.unresponsive_members,
            followers,
            safe_at: self.notified_at.map(|notified_at| notified_at + drain.apply_time()),
        }
    }

    /// `running` has the start times of the processes that are registered at the address.
    fn has_process_exited(&mut self, drain: &DrainRecord, running: &[Timestamp], now: Timestamp) -> bool {
        if running.iter().any(|started_at| drain.processes.contains(started_at)) {
            self.process_seen_at = Some(now);
            return false;
        }
        let seen_at = *self.process_seen_at.get_or_insert(now);
        !running.is_empty() || now - seen_at > RECONNECT_TIMEOUT
    }
}

/// The application of a subscriber: what it has said itself, or that of the consumer with its lease.
fn application_of(snapshot: &Snapshot, drain: &DrainRecord, subscriber: &Subscriber) -> Option<String> {
    let services = snapshot
        .services
        .iter()
        .filter(|service| drain.directories.contains(service.id.directory()));
    let mut consumers = services.flat_map(|service| service.registered_consumers.iter());
    let registered = subscriber.lease.and_then(|lease| {
        consumers.find(|consumer| {
            consumer
                .registrations
                .iter()
                .any(|registration| registration.lease == Some(lease))
        })
    });
    let name = registered.map(|consumer| consumer.application().to_string());
    name.or_else(|| subscriber.label.application.clone())
}

/// The sites that get the calls of those services of a drain that have no local provider. Sorted.
fn sites_taking_over(snapshot: &Snapshot, drain: &DrainRecord) -> Vec<String> {
    let directories = BTreeSet::from_iter(&drain.directories);
    let mut sites = BTreeSet::new();
    for service in snapshot.services.iter() {
        let is_affected = directories.contains(service.id.directory())
            && service.instances.iter().any(|instance| instance.is_drained);
        if !is_affected {
            continue;
        }
        for audience in ListAudience::all_of(service.kind) {
            let providers = Vec::from_iter(serving_providers(service, audience));
            let drained = service.instances.iter().filter(|instance| instance.is_drained);
            let mut registrations = drained.flat_map(|instance| &instance.registrations);
            if registrations.any(|one| one.kind == audience.kind) && providers.iter().all(|one| one.is_remote()) {
                sites.extend(providers.iter().filter_map(|copy| copy.site()));
            }
        }
    }
    Vec::from_iter(sites)
}

impl Operations {
    /// Asks all members for the subscribers of the drained services, and for the reports of other sites.
    pub(super) async fn observe_drain(&self, drain: &DrainRecord) -> DrainProgress {
        let report = self.catalog.subscribers(&drain.directories, drain.created.0).await;
        let followers = self.observe_followers(drain).await;
        let mut observations = self.drains.0.lock();
        observations.entry(drain.created).or_default().progress(
            drain,
            report,
            followers,
            self.member.has_quorum(),
            wall_time(),
        )
    }

    /// The subscribers at this site.
    pub(super) async fn describe_consumers(
        &self,
        drain: &DrainRecord,
        progress: &DrainProgress,
    ) -> OperationResult<DrainConsumers> {
        let mut missing = Vec::new();
        if !progress.behind.is_empty() {
            let snapshot = self.catalog.snapshot().await?;
            missing.extend(
                progress
                    .behind
                    .iter()
                    .take(MAX_LISTED)
                    .map(|subscriber| MissingConsumer {
                        client: subscriber.address.ip().to_canonical().to_string(),
                        protocol: describe_protocol_kind(subscriber.protocol),
                        application: application_of(&snapshot, drain, subscriber),
                        site: None,
                    }),
            );
        }
        Ok(DrainConsumers {
            total: progress.subscribers,
            notified: progress.subscribers - progress.behind.len(),
            missing,
        })
    }

    pub(super) async fn describe_progress(
        &self,
        caller: &Caller,
        drain: &DrainRecord,
        progress: DrainProgress,
    ) -> OperationResult<DrainStatus> {
        let mut consumers = self.describe_consumers(drain, &progress).await?;
        for follower in &progress.followers {
            consumers.total += follower.consumers.total;
            consumers.notified += follower.consumers.notified;
            consumers.missing.extend_from_slice(&follower.consumers.missing);
        }
        consumers.missing.truncate(MAX_LISTED);
        let mut taken_over_by = Vec::new();
        if !self.member.read(LinkRecord::names).is_empty() {
            taken_over_by = sites_taking_over(&self.catalog.snapshot().await?, drain);
        }
        let mut serves_elsewhere = Vec::new();
        if drain.namespace.is_some() {
            let snapshot = self.catalog.snapshot().await?;
            serves_elsewhere = DrainTarget::parse(&drain.id(), None)?.serves_elsewhere(&snapshot, caller);
        }
        let state = progress.state(wall_time());
        Ok(DrainStatus {
            drain: drain.describe(),
            state,
            safe: state == DrainState::Safe,
            safe_at: progress.safe_at,
            consumers,
            followers: progress.followers,
            taken_over_by,
            unresponsive_members: progress.unresponsive_members,
            serves_elsewhere,
            calls_last_minute: self.calls_at(&drain.address).await,
        })
    }

    /// Observes the drains that no client asks about, and forgets those that have ended.
    pub(crate) async fn observe_drains(&self, drains: &[DrainRecord]) {
        let is_running = |created: &Zxid| drains.iter().any(|drain| drain.created == *created);
        self.drains.0.lock().retain(|created, _| is_running(created));
        for drain in drains {
            let is_notified = self
                .drains
                .0
                .lock()
                .get(&drain.created)
                .is_some_and(|times| times.notified_at.is_some());
            if !is_notified {
                self.observe_drain(drain).await;
            }
        }
    }

    /// The reason why a drain is over at the time `now`.
    pub(crate) async fn drain_end_reason(
        &self,
        drain: &DrainRecord,
        now: Timestamp,
    ) -> OperationResult<Option<&'static str>> {
        if drain.until.is_some_and(|until| until <= now) {
            return Ok(Some("its duration has elapsed"));
        }
        if drain.processes.is_empty() {
            return Ok(None);
        }
        let snapshot = self.catalog.snapshot().await?;
        let address = Address::parse(&drain.address);
        let registrations = snapshot
            .instances_at(&address)
            .filter(|(service, _)| drain.holds_in(&service.id.namespace))
            .flat_map(|(_, instance)| &instance.registrations);
        let running: Vec<Timestamp> = registrations.map(|registration| registration.started_at).collect();
        let mut observations = self.drains.0.lock();
        let has_ended = observations
            .entry(drain.created)
            .or_default()
            .has_process_exited(drain, &running, now);
        Ok(has_ended.then_some("the process has exited"))
    }
}

#[cfg(test)]
mod tests {
    use orana_access::ProtocolKind;

    use super::*;

    fn drain() -> DrainRecord {
        DrainRecord {
            created: Zxid(10),
            apply_ms: 500,
            processes: [Timestamp::from_millis(7)].into(),
            ..DrainRecord::default()
        }
    }

    /// One client that has these revisions of the drained services.
    fn report(revisions: &[i64], unresponsive_members: usize) -> SubscriberReport {
        let subscriber = |revision: &i64| Subscriber {
            protocol: ProtocolKind::Nacos,
            address: ([10, 0, 0, 1], 1).into(),
            label: Default::default(),
            revision: *revision,
            lease: None,
            service: None,
            selector: None,
        };
        SubscriberReport {
            by_directory: revisions
                .iter()
                .map(|revision| vec![subscriber(revision).into()])
                .collect(),
            unresponsive_members: vec!["10.0.0.9:7711".to_owned(); unresponsive_members],
        }
    }

    #[test]
    fn a_drain_is_safe_some_time_after_all_subscribers_have_all_lists() {
        let mut times = DrainTimes::default();
        for (now, revisions, unresponsive_members, expected) in [
            (0, [10, 9], 0, DrainState::Notifying),
            (100, [10, 10], 0, DrainState::Applying),
            (599, [10, 11], 0, DrainState::Applying),
            (600, [10, 11], 0, DrainState::Safe),
            (700, [10, 11], 1, DrainState::Notifying),
            (70_699, [10, 11], 1, DrainState::Notifying),
            (70_700, [10, 11], 1, DrainState::Applying),
            (71_200, [10, 11], 1, DrainState::Safe),
        ] {
            let now = Timestamp::from_millis(now);
            let progress = times.progress(
                &drain(),
                report(&revisions, unresponsive_members),
                Vec::new(),
                true,
                now,
            );
            assert_eq!((progress.state(now), progress.subscribers), (expected, 1), "at {now}");
        }
    }

    #[test]
    fn a_member_without_quorum_never_says_that_a_stop_is_safe() {
        let mut times = DrainTimes::default();
        for now in [0, 100_000, 200_000].map(Timestamp::from_millis) {
            let progress = times.progress(&drain(), report(&[], 2), Vec::new(), false, now);
            assert_eq!(progress.state(now), DrainState::Notifying);
        }
    }

    #[test]
    fn a_drain_waits_for_each_follower_that_may_still_show_the_instance() {
        for (state, expected) in [
            (FollowerDrainState::Notifying, DrainState::Notifying),
            (FollowerDrainState::NoResponse, DrainState::Notifying),
            (FollowerDrainState::Notified, DrainState::Applying),
            (FollowerDrainState::Expired, DrainState::Applying),
        ] {
            let follower = FollowerDrain {
                site: "west".to_owned(),
                state,
                consumers: DrainConsumers::default(),
                waits_until: Timestamp::UNIX_EPOCH,
                without_provider: Vec::new(),
            };
            let progress =
                DrainTimes::default().progress(&drain(), report(&[], 0), vec![follower], true, Timestamp::UNIX_EPOCH);
            assert_eq!(progress.state(Timestamp::UNIX_EPOCH), expected, "{state}");
        }
    }

    #[test]
    fn a_process_has_ended_when_another_one_registers_or_it_stays_away() {
        let mut times = DrainTimes::default();
        for (now, running, expected) in [
            (0, &[7][..], false),
            (1, &[7, 8], false),
            (60_001, &[], false),
            (60_002, &[], true),
            (2, &[8], true),
        ] {
            let now = Timestamp::from_millis(now);
            let running: Vec<Timestamp> = running.iter().copied().map(Timestamp::from_millis).collect();
            assert_eq!(times.has_process_exited(&drain(), &running, now), expected, "at {now}");
        }
    }
}
