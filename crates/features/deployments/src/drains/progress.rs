//! Determines when every subscriber has a list without the drained instance, and when a drain is over.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use orana_access::{Caller, ProtocolKind};
use orana_api::drains::{DrainConsumers, DrainState, DrainStatus, MissingConsumer};
use orana_api::site_drains::{FollowerDrain, FollowerDrainState};
use orana_catalog::{
    Exception, ListAudience, ListProgress, Subscriber, SubscriberReport, View, describe_protocol_kind,
};
use orana_core::{Revision, Timestamp};
use orana_kernel::SystemCaller;
use orana_kernel::paging::MAX_LISTED;
use orana_member::panic_policy::Mutex;
use orana_member::simulation::{Bug, has_bug};
use orana_member::wall_time;
use orana_state::{Address, ServiceDirectory, State};
use orana_transport::ApiResult;

use super::DrainRecord;
use super::forecast::serving_providers;
use super::process_exit::{AddressObservation, ProcessWatch};
use super::target::DrainTarget;
use crate::Deployments;

/// How long a drain waits for a member that does not respond. By then, the clients that can reach another member have
/// moved. The slowest ones are Eureka clients, which need two polls.
const MAX_MEMBER_WAIT: Duration = Duration::from_secs(70);
/// How long a Nacos 1.x client can keep a list that it got over UDP. It polls within 10 seconds, but Java's
/// `HostReactor.UpdateTask` ignores the first response after a push and polls again 3 seconds later. The rest is for
/// the two requests.
const UDP_LIST_LIFETIME: Duration = Duration::from_secs(15);

/// This member's observations of each drain, keyed by the zxid that created the drain.
#[derive(Default)]
pub(crate) struct DrainObservations(Mutex<HashMap<Revision, DrainTimes>>);

#[derive(Default)]
pub(super) struct DrainTimes {
    /// When all subscribers have, or will have, the new list. Set once every member has confirmed its known
    /// subscribers, with extra time for clients that were reconnecting. A later outage does not reset it, because
    /// clients keep their lists.
    notified: Option<Notification>,
    /// Since when some member has failed to confirm that.
    unconfirmed_since: Option<Timestamp>,
    /// When all members were first seen to have applied the drain. None of them pushes an older list after that.
    applied_everywhere_at: Option<Timestamp>,
    /// The members whose clients had yet to reconnect or poll when `notified` was set.
    awaited_members: Vec<String>,
    /// The first revision of each list that this member has seen since the drain started. It no longer has the address.
    clean_revisions: BTreeMap<ServiceDirectory, Revision>,
    process: ProcessWatch,
}

#[derive(Clone, Copy)]
struct Notification {
    at: Timestamp,
    /// False if the drain has only stopped waiting for a member or a site.
    is_verified: bool,
}

pub(super) struct DrainProgress {
    subscribers: usize,
    /// The subscribers with an old list.
    behind: Vec<Arc<Subscriber>>,
    unresponsive_members: Vec<String>,
    members_missing_clients: Vec<String>,
    followers: Vec<FollowerDrain>,
    pub(super) state: DrainState,
    /// Whether all members and sites have confirmed the state.
    pub(super) is_verified: bool,
    has_nacos_subscribers: bool,
    /// The time at which the wait ends.
    safe_at: Option<Timestamp>,
}

/// The last change of each awaited directory that exists.
pub(super) fn list_revisions(state: &State, drain: &DrainRecord) -> BTreeMap<ServiceDirectory, Revision> {
    let directories = drain.awaited_directories();
    directories
        .filter_map(|directory| Some((directory.clone(), state.directory_changed(directory)?)))
        .collect()
}

/// The oldest list of each client. A client that follows several services is notified once it has all of their lists.
fn oldest_lists(by_directory: Vec<Vec<Arc<Subscriber>>>) -> Vec<Arc<Subscriber>> {
    let mut by_client: BTreeMap<_, Arc<Subscriber>> = BTreeMap::new();
    for subscriber in by_directory.into_iter().flatten() {
        let oldest = by_client
            .entry(subscriber.client())
            .or_insert_with(|| subscriber.clone());
        if subscriber.progress < oldest.progress {
            *oldest = subscriber;
        }
    }
    by_client.into_values().collect()
}

impl DrainTimes {
    /// Counts subscribers as notified if their list is older than the drain but already lacks the address. A stream
    /// reports the revision of its list, so it would never catch up with a drain that has not changed that list.
    /// Removes the subscribers whose lists can never have had the address.
    pub(super) fn accept_clean_lists(
        &mut self,
        drain: &DrainRecord,
        list_revisions: BTreeMap<ServiceDirectory, Revision>,
        report: &mut SubscriberReport,
    ) {
        for (directory, revision) in list_revisions {
            self.clean_revisions.entry(directory).or_insert(revision);
        }
        for (directory, subscribers) in drain.awaited_directories().zip(&mut report.by_directory) {
            if drain.skips_eureka {
                subscribers.retain(|subscriber| subscriber.protocol != ProtocolKind::Eureka);
            }
            let is_deleted = drain.deleted_directories.contains(directory);
            let clean = self.clean_revisions.get(directory).unwrap_or(&drain.revision);
            for subscriber in subscribers
                .iter_mut()
                .filter(|one| !one.progress.includes(drain.revision))
            {
                if is_deleted || subscriber.progress.includes(*clean) {
                    Arc::make_mut(subscriber).progress = ListProgress::Through(drain.revision);
                }
            }
        }
    }

    pub(super) fn progress(
        &mut self,
        drain: &DrainRecord,
        mut report: SubscriberReport,
        followers: Vec<FollowerDrain>,
        now: Timestamp,
    ) -> DrainProgress {
        let mut behind = oldest_lists(std::mem::take(&mut report.by_directory));
        let subscribers = behind.len();
        behind.retain(|subscriber| !subscriber.progress.includes(drain.revision) && !has_bug(Bug::HastyDrain));
        let is_open = |follower: &FollowerDrain| {
            matches!(
                follower.state,
                FollowerDrainState::Notifying | FollowerDrainState::NoResponse
            )
        };
        self.note_members(&report, !behind.is_empty() || followers.iter().any(is_open), now);

        let notified = self.notified.filter(|notified| notified.at <= now);
        let safe_at = notified.map(|notified| notified.at + drain.apply_time());
        let is_verified = notified.is_some_and(|notified| notified.is_verified)
            && followers.iter().all(|one| one.state == FollowerDrainState::Notified);
        let state = match safe_at {
            None => DrainState::Notifying,
            Some(safe_at) if now < safe_at => DrainState::Applying,
            Some(_) if is_verified => DrainState::Safe,
            Some(_) => DrainState::Unverified,
        };
        if notified.is_some() {
            self.awaited_members.clear();
        }
        DrainProgress {
            subscribers,
            behind,
            unresponsive_members: report.unresponsive_members,
            members_missing_clients: self.awaited_members.clone(),
            followers,
            state,
            is_verified,
            has_nacos_subscribers: false,
            safe_at,
        }
    }

    /// `is_pending` is true while a subscriber or a site is known to have the old list.
    fn note_members(&mut self, report: &SubscriberReport, is_pending: bool, now: Timestamp) {
        if is_pending {
            self.notified = None;
        }
        // Missing clients cannot be expected to return while an overloaded member rejects them.
        self.notified
            .take_if(|notified| notified.at > now && report.has_overloaded_member);
        if self.notified.is_some_and(|notified| notified.is_verified) {
            return;
        }
        if report.unresponsive_members.is_empty() {
            self.unconfirmed_since = None;
            let missing = &report.members_missing_clients;
            let mut delay = missing.iter().map(|(_, delay)| *delay).max().unwrap_or_default();
            let mut awaited = BTreeSet::from_iter(missing.iter().map(|(member, _)| member));
            // A member that was behind may have pushed an old list after a client's last poll, and the push that
            // corrects it can be lost.
            let udp_delay = UDP_LIST_LIFETIME.saturating_sub(now - *self.applied_everywhere_at.get_or_insert(now));
            if !is_pending && !udp_delay.is_zero() && !report.members_with_udp_clients.is_empty() {
                delay = delay.max(udp_delay);
                awaited.extend(&report.members_with_udp_clients);
            }
            self.awaited_members = awaited.into_iter().cloned().collect();
            self.notified = (!is_pending).then_some(Notification {
                at: now + delay,
                is_verified: true,
            });
        } else if now - *self.unconfirmed_since.get_or_insert(now) >= MAX_MEMBER_WAIT && !is_pending {
            self.notified.get_or_insert(Notification {
                at: now,
                is_verified: false,
            });
        }
    }
}

fn application_of(view: &View, drain: &DrainRecord, subscriber: &Subscriber) -> Option<String> {
    let mut directories = drain.awaited_directories();
    directories.find_map(|directory| view.subscriber_application(subscriber, &directory.namespace))
}

/// The sites that take over the drained services that have no local provider left, sorted.
fn sites_taking_over(view: &View, drain: &DrainRecord) -> Vec<String> {
    let directories = BTreeSet::from_iter(&drain.directories);
    let mut sites = BTreeSet::new();
    for service in view.services() {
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

impl Deployments {
    /// Asks all members for the subscribers of the drained services, and for the reports of other sites.
    pub(super) async fn observe_drain(&self, drain: &DrainRecord) -> DrainProgress {
        let directories = Vec::from_iter(drain.awaited_directories().cloned());
        let mut report = self
            .kernel
            .unfiltered_subscribers(Exception::DrainProgress, &directories, drain.revision)
            .await;
        let revisions = list_revisions(&self.kernel.unfiltered_state(Exception::DrainProgress), drain);
        let followers = self.observe_followers(drain).await;
        let mut progress = {
            let mut observations = self.drains.0.lock();
            let times = observations.entry(drain.revision).or_default();
            times.accept_clean_lists(drain, revisions, &mut report);
            times.progress(drain, report, followers, wall_time())
        };
        if progress.state == DrainState::Safe && Box::pin(self.may_have_nacos_subscribers(&directories)).await {
            progress.state = DrainState::Unverified;
            progress.is_verified = false;
            progress.has_nacos_subscribers = true;
        }
        progress
    }

    async fn may_have_nacos_subscribers(&self, directories: &[ServiceDirectory]) -> bool {
        if !self.migration.is_mirroring() {
            return false;
        }
        let Ok(view) = self.kernel.unrestricted_view(Exception::DrainProgress).await else {
            return true;
        };
        let services = directories.iter().flat_map(|directory| view.in_directory(directory));
        let ids = services.map(|service| service.id.clone()).collect();
        self.migration.may_have_subscribers(ids).await
    }

    /// The subscribers at this site.
    pub(super) async fn describe_consumers(
        &self,
        drain: &DrainRecord,
        progress: &DrainProgress,
    ) -> ApiResult<DrainConsumers> {
        let mut missing = Vec::new();
        if !progress.behind.is_empty() {
            let view = self.kernel.unrestricted_view(Exception::DrainProgress).await?;
            missing.extend(
                progress
                    .behind
                    .iter()
                    .take(MAX_LISTED)
                    .map(|subscriber| MissingConsumer {
                        client: subscriber.address.ip().to_canonical().to_string(),
                        protocol: describe_protocol_kind(subscriber.protocol),
                        application: application_of(&view, drain, subscriber),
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
    ) -> ApiResult<DrainStatus> {
        let mut consumers = self.describe_consumers(drain, &progress).await?;
        for follower in &progress.followers {
            consumers.total += follower.consumers.total;
            consumers.notified += follower.consumers.notified;
            consumers.missing.extend_from_slice(&follower.consumers.missing);
        }
        consumers.missing.truncate(MAX_LISTED);
        // The address may have belonged to another team a moment ago.
        let mut followers = progress.followers;
        let mut former = drain.former_directories.iter();
        if !former.all(|directory| caller.sees(&directory.namespace, &directory.path)) {
            consumers.missing.clear();
            for follower in &mut followers {
                follower.consumers.missing.clear();
                follower.without_provider.clear();
            }
        }
        let mut taken_over_by = Vec::new();
        if self.sites.has_links() {
            taken_over_by = sites_taking_over(&self.kernel.view(caller).await?, drain);
        }
        let mut serves_elsewhere = Vec::new();
        if drain.namespace.is_some() || drain.owner.is_some() {
            let view = self.kernel.view(caller).await?;
            serves_elsewhere = DrainTarget::of_record(drain).serves_elsewhere(&view);
        }
        let state = progress.state;
        // A server without other members has no peer address.
        let missing = progress.members_missing_clients.iter();
        let members_missing_clients = missing.map(|address| self.kernel.members().name_of(address)).collect();
        Ok(DrainStatus {
            drain: drain.describe(),
            state,
            safe: state == DrainState::Safe,
            safe_at: progress.safe_at,
            consumers,
            followers,
            taken_over_by,
            has_nacos_subscribers: progress.has_nacos_subscribers,
            unresponsive_members: progress.unresponsive_members,
            members_missing_clients,
            serves_elsewhere,
            calls_last_minute: self.traffic.calls_at(&drain.address).await,
        })
    }

    /// Observes the drains that no client asks about, and forgets those that have ended.
    pub(crate) async fn observe_drains(&self, drains: &[DrainRecord]) {
        let is_running = |revision: &Revision| drains.iter().any(|drain| drain.revision == *revision);
        self.drains.0.lock().retain(|revision, _| is_running(revision));
        for drain in drains {
            let is_notified = self
                .drains
                .0
                .lock()
                .get(&drain.revision)
                .is_some_and(|times| times.notified.is_some());
            if !is_notified {
                self.observe_drain(drain).await;
            }
        }
    }

    /// The reason why a drain is over. `now` is the [expiry time](orana_member::MemberHandle::expiry_time).
    pub(crate) async fn drain_end_reason(
        &self,
        system: &SystemCaller,
        drain: &DrainRecord,
        now: Timestamp,
    ) -> ApiResult<Option<&'static str>> {
        if drain.until.is_some_and(|until| until <= now) {
            return Ok(Some("its duration has elapsed"));
        }
        if drain.processes.is_empty() {
            return Ok(None);
        }
        let view = system.view().await?;
        let address = Address::parse(&drain.address);
        let running = view
            .instances_at(&address)
            .filter(|(service, _)| drain.holds_for(service.id.directory()))
            .flat_map(|(_, instance)| &instance.registrations)
            .map(|registration| (registration.evidence(), registration.registered_at));
        let observation = AddressObservation {
            running: running.collect(),
            revision: view.revision,
            last_deregistration: self.deregistrations.last_at(&address),
        };
        let mut observations = self.drains.0.lock();
        let process = &mut observations.entry(drain.revision).or_default().process;
        Ok(process.observe(drain, &observation, wall_time()))
    }
}

#[cfg(test)]
mod tests {
    use orana_access::ProtocolKind;

    use super::*;

    fn drain() -> DrainRecord {
        DrainRecord {
            revision: Revision(10),
            apply_ms: 500,
            ..DrainRecord::default()
        }
    }

    /// One client that has these revisions of the drained services.
    fn report(revisions: &[Revision], unresponsive_members: usize) -> SubscriberReport {
        let subscriber = |revision: &Revision| Subscriber {
            protocol: ProtocolKind::Nacos,
            address: ([10, 0, 0, 1], 1).into(),
            account: None,
            label: Default::default(),
            progress: ListProgress::Through(*revision),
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
            ..SubscriberReport::default()
        }
    }

    /// Each step has the time in milliseconds, the revisions, the number of unresponsive members and the expected state.
    fn check(steps: &[(i64, [i64; 2], usize, DrainState)]) {
        let mut times = DrainTimes::default();
        for (now, revisions, unresponsive_members, expected) in steps {
            let report = report(&revisions.map(Revision), *unresponsive_members);
            let progress = times.progress(&drain(), report, Vec::new(), Timestamp::from_millis(*now));
            assert_eq!((progress.state, progress.subscribers), (*expected, 1), "at {now}");
        }
    }

    #[test]
    fn a_drain_is_safe_some_time_after_all_subscribers_have_all_lists() {
        check(&[
            (0, [10, 9], 0, DrainState::Notifying),
            (100, [10, 10], 0, DrainState::Applying),
            (599, [10, 11], 0, DrainState::Applying),
            (600, [10, 11], 0, DrainState::Safe),
            (700, [10, 11], 1, DrainState::Safe),
            (800, [9, 11], 0, DrainState::Notifying),
        ]);
    }

    #[test]
    fn a_list_without_the_address_stays_good_enough_when_its_service_changes_again() {
        let directory = ServiceDirectory::public("/services/shop");
        for (held, changes, is_deleted, is_notified) in [
            (7, [Some(7), Some(12), None], false, true),
            (6, [Some(7), Some(12), None], false, false),
            (7, [None, None, Some(12)], false, false),
            (6, [None, None, Some(12)], true, true),
        ] {
            let drain = DrainRecord {
                former_directories: [directory.clone()].into(),
                deleted_directories: BTreeSet::from_iter(is_deleted.then(|| directory.clone())),
                ..drain()
            };
            let mut times = DrainTimes::default();
            for changed in changes {
                let mut report = report(&[Revision(held)], 0);
                let revisions = BTreeMap::from_iter(changed.map(|revision| (directory.clone(), Revision(revision))));
                times.accept_clean_lists(&drain, revisions, &mut report);
                let progress = times.progress(&drain, report, Vec::new(), Timestamp::UNIX_EPOCH);
                assert_eq!(
                    progress.behind.is_empty(),
                    is_notified,
                    "{held} after {changed:?} of {changes:?}"
                );
            }
        }
    }

    #[test]
    fn an_unreachable_member_makes_a_drain_unverified_until_it_returns() {
        check(&[
            (0, [10, 10], 1, DrainState::Notifying),
            (69_999, [10, 10], 1, DrainState::Notifying),
            (70_000, [10, 10], 1, DrainState::Applying),
            (70_500, [10, 10], 1, DrainState::Unverified),
            (80_000, [10, 9], 1, DrainState::Notifying),
            (90_000, [10, 10], 0, DrainState::Applying),
            (90_500, [10, 10], 0, DrainState::Safe),
        ]);
    }

    #[test]
    fn a_drain_waits_for_the_clients_that_were_missing_and_not_for_later_ones() {
        let mut times = DrainTimes::default();
        for (second, expected) in [
            (0, DrainState::Notifying),
            (39, DrainState::Notifying),
            (40, DrainState::Applying),
            (41, DrainState::Safe),
        ] {
            let report = SubscriberReport {
                members_missing_clients: vec![("b:7711".to_owned(), Duration::from_secs(40))],
                ..report(&[], 0)
            };
            let progress = times.progress(&drain(), report, Vec::new(), Timestamp::from_secs(second));
            assert_eq!(progress.state, expected, "at {second} s");
            assert_eq!(progress.members_missing_clients.is_empty(), second >= 40);
        }
    }

    #[test]
    fn udp_clients_get_time_to_poll_after_the_last_member_has_caught_up() {
        // The second in which the client polls the new list, the last member catches up, and the wait ends.
        for (polled, caught_up, notified) in [(0, 0, 15), (9, 0, 15), (1, 20, 35), (18, 0, 18)] {
            let mut times = DrainTimes::default();
            for second in 0..=notified {
                let revision = if second < polled { 9 } else { 10 };
                let report = SubscriberReport {
                    members_with_udp_clients: vec!["b:7711".to_owned()],
                    ..report(&[Revision(revision)], usize::from(second < caught_up))
                };
                let progress = times.progress(&drain(), report, Vec::new(), Timestamp::from_secs(second));
                let case = format!("poll at {polled} s, now {second} s");
                assert_eq!(progress.state == DrainState::Notifying, second < notified, "{case}");
                let names_member = (polled.max(caught_up)..notified).contains(&second);
                assert_eq!(progress.members_missing_clients == ["b:7711"], names_member, "{case}");
            }
        }
    }

    #[test]
    fn the_wait_for_missing_clients_starts_when_an_overload_ends() {
        let mut times = DrainTimes::default();
        for second in 0..=130 {
            let report = SubscriberReport {
                members_missing_clients: vec![("b:7711".to_owned(), Duration::from_secs(28))],
                has_overloaded_member: second <= 100,
                ..report(&[], 0)
            };
            let progress = times.progress(&drain(), report, Vec::new(), Timestamp::from_secs(second));
            assert_eq!(progress.state == DrainState::Safe, second > 128, "at {second} s");
        }
    }

    #[test]
    fn only_a_confirmation_from_each_follower_makes_a_drain_safe() {
        for (state, expected) in [
            (FollowerDrainState::Notifying, DrainState::Notifying),
            (FollowerDrainState::NoResponse, DrainState::Notifying),
            (FollowerDrainState::Notified, DrainState::Safe),
            (FollowerDrainState::Unverified, DrainState::Unverified),
            (FollowerDrainState::Expired, DrainState::Unverified),
        ] {
            let follower = FollowerDrain {
                site: "west".to_owned(),
                state,
                consumers: DrainConsumers::default(),
                waits_until: Timestamp::UNIX_EPOCH,
                without_provider: Vec::new(),
            };
            let mut times = DrainTimes::default();
            let [_, later] = [0, 1].map(|second| {
                let followers = vec![follower.clone()];
                times.progress(&drain(), report(&[], 0), followers, Timestamp::from_secs(second))
            });
            assert_eq!(later.state, expected, "{state}");
        }
    }
}
