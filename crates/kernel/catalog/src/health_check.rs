//! Checks persistent instances, whose clients send no renewals. The reachable members share the instances. A
//! member connects to each of its instances, or sends a request over HTTP, and writes changes to the log.
//!
//! ```text
//!  refused ─▶ unhealthy at once      no answer, or an answer again ─▶ counts from the third time on
//! ```
//!
//! An instance has the check of its setting. Without one, an instance of a Nacos client has that of its cluster.

mod authors;
mod on_demand;
mod probe;
mod reach;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use ahash::RandomState;
use orana_member::supervisor::Subtasks;
use orana_state::setting::{CheckMethod, CheckOutcome, HealthCheck, InstanceKey, SettingWrite};
use orana_state::{AccountId, ClientProtocol, RejectionReason, ServiceDirectory};
use tokio::time::Instant;

pub(crate) use self::on_demand::ProbeSlots;
pub use self::on_demand::{HttpProbe, ProbeOutcome, ProbeOwner};
use self::probe::CheckResult;
pub(crate) use self::probe::Lookups;
use self::reach::AllowedTargets;
use crate::{Author, Catalog, CatalogError, DEFAULT_CLUSTER, EntryRole, Instance, Listing, ServiceId};

/// Time between two looks at the instances that are due.
const TICK: Duration = Duration::from_millis(500);
/// Time between two searches for persistent instances.
const SEARCH_INTERVAL: Duration = Duration::from_secs(3);
/// Results in a row after which the health changes.
const NECESSARY_RESULTS: u32 = 3;
/// Checks at the same time. The others wait.
const MAX_RUNNING_CHECKS: usize = 256;
/// Time between two checks of an instance while its health changes.
const SHORT_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two checks of a healthy instance.
const HEALTHY_INTERVAL: Duration = Duration::from_secs(5);
/// Maximum time between two checks of an instance that stays unhealthy.
const MAX_INTERVAL: Duration = Duration::from_secs(15);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct CheckTarget {
    directory: ServiceDirectory,
    instance: InstanceKey,
}

/// An instance that this member checks.
struct CheckedInstance {
    check: HealthCheck,
    reach: AllowedTargets,
    /// Has a share of the running checks: a remote client, or else the service.
    client: Arc<str>,
    is_healthy: bool,
    schedule: CheckSchedule,
}

/// When an instance is checked next, and what the last checks said.
#[derive(Clone, Debug)]
struct CheckSchedule {
    due: Instant,
    last: Option<CheckResult>,
    /// Number of results like the last one.
    repeated: u32,
    is_running: bool,
}

type CheckedInstances = HashMap<CheckTarget, CheckedInstance, RandomState>;

impl CheckSchedule {
    fn new(now: Instant) -> CheckSchedule {
        CheckSchedule {
            due: now + jitter(SHORT_INTERVAL),
            last: None,
            repeated: 0,
            is_running: false,
        }
    }

    /// Plans the next check. Returns the new health, if it is certain and differs from `is_healthy`.
    fn record(&mut self, result: CheckResult, is_healthy: bool, now: Instant) -> Option<bool> {
        self.is_running = false;
        if result == CheckResult::Postponed {
            self.due = now + jitter(SHORT_INTERVAL);
            return None;
        }
        let found_healthy = result == CheckResult::Healthy;
        let is_repeated = self
            .last
            .is_some_and(|last| (last == CheckResult::Healthy) == found_healthy);
        self.repeated = if is_repeated {
            self.repeated.saturating_add(1)
        } else {
            1
        };
        self.last = Some(result);
        let interval = if found_healthy != is_healthy {
            SHORT_INTERVAL
        } else if found_healthy {
            HEALTHY_INTERVAL
        } else {
            (SHORT_INTERVAL * self.repeated.min(100)).min(MAX_INTERVAL)
        };
        self.due = now + jitter(interval);
        let is_certain =
            matches!(result, CheckResult::Refused | CheckResult::OutOfReach) || self.repeated >= NECESSARY_RESULTS;
        (is_certain && found_healthy != is_healthy).then_some(found_healthy)
    }
}

/// Spreads the checks: 75 to 125 % of the interval.
fn jitter(interval: Duration) -> Duration {
    orana_core::jitter(interval, 0.75..1.25, fastrand::f64())
}

impl Catalog {
    /// Checks this member's share of the persistent instances. Runs until it is dropped.
    pub(crate) async fn check_instances(self: &Arc<Self>) {
        let mut instances = CheckedInstances::default();
        let mut checks: Subtasks<(CheckTarget, CheckResult)> = Subtasks::default();
        let mut next_search = Instant::now();
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                now = tick.tick() => {
                    if !self.member.has_quorum() || self.check_outbound().is_err() {
                        instances.clear();
                    } else if now >= next_search {
                        next_search = now + SEARCH_INTERVAL;
                        instances = self.own_share(instances).await;
                    }
                    start_due_checks(&mut instances, &mut checks, &self.lookups, now);
                }
                Some((target, result)) = checks.join_next() => {
                    let Some(instance) = instances.get_mut(&target) else { continue };
                    if let Some(is_healthy) = instance.schedule.record(result, instance.is_healthy, Instant::now())
                        && self.report_health(&target, &instance.check, result).await
                    {
                        instance.is_healthy = is_healthy;
                    }
                }
            }
        }
    }

    /// The instances that this member checks. All members compute the same distribution.
    async fn own_share(self: &Arc<Self>, mut previous: CheckedInstances) -> CheckedInstances {
        let found = self.blocking(|catalog| {
            let mut found = CheckedInstances::default();
            for listing in catalog.index.recent_listings() {
                if listing.has_persistent {
                    catalog.find_checked(&catalog.index.listing(&listing.directory), &mut found);
                }
            }
            found
        });
        let mut share = found.await.unwrap_or_default();
        if share.is_empty() {
            return share;
        }
        let mut report = self.member.cluster_report().await;
        let own = report.member;
        report
            .members
            .retain(|one| one.member == own || one.is_reachable == Some(true));
        let position = report.members.iter().filter(|one| one.member < own).count();
        share.retain(|target, instance| {
            if let Some(known) = previous.remove(target) {
                instance.schedule = known.schedule;
            }
            let address = target.instance.address();
            let host: usize = address.host.bytes().map(usize::from).sum();
            (host + usize::from(address.port)) % report.members.len().max(1) == position
        });
        share
    }

    fn find_checked(&self, listing: &Listing, found: &mut CheckedInstances) {
        let author = self
            .member
            .read(|state| authors::remote_author(state, &listing.directory));
        let (client, reach) = match author {
            Some(client) => (
                client.into(),
                AllowedTargets::Networks(self.config.health_check_networks.clone()),
            ),
            None => (listing.directory.path.clone(), AllowedTargets::Everywhere),
        };
        for group in listing.groups.iter().filter(|group| group.role == EntryRole::Provider) {
            let service = ServiceId::of_directory(&listing.directory, group.key.as_ref());
            for instance in group.instances.iter() {
                let check = self.health_check(&service, instance);
                let Some(check) = check.filter(|check| check.method != CheckMethod::Manual) else {
                    continue;
                };
                let target = CheckTarget {
                    directory: listing.directory.clone(),
                    instance: instance.key(),
                };
                let checked = CheckedInstance {
                    check,
                    reach: reach.clone(),
                    client: client.clone(),
                    is_healthy: instance.is_persistent_healthy(),
                    schedule: CheckSchedule::new(Instant::now()),
                };
                found.insert(target, checked);
            }
        }
    }

    /// The check of an instance; `None` if it is not persistent or has none.
    pub fn health_check(&self, service: &ServiceId, instance: &Instance) -> Option<HealthCheck> {
        let mut persistent = instance
            .registrations
            .iter()
            .filter(|one| one.lease.is_none())
            .peekable();
        persistent.peek()?;
        if let Some(check) = instance.setting.as_ref().and_then(|setting| setting.check.clone()) {
            return Some(check);
        }
        let of_nacos = persistent.find(|one| one.protocol == Some(ClientProtocol::Nacos))?;
        let cluster = of_nacos.record(&instance.address).zone;
        // The settings of the service say why, whenever a client reads them.
        let mut settings = self.service_settings(service).ok()?;
        let cluster = settings.clusters.remove(cluster.as_deref().unwrap_or(DEFAULT_CLUSTER));
        Some(cluster.unwrap_or_default().health_check())
    }

    /// Returns whether the result was written.
    async fn report_health(&self, target: &CheckTarget, check: &HealthCheck, result: CheckResult) -> bool {
        let address = target.instance.address();
        let is_healthy = result == CheckResult::Healthy;
        let mut description = probe::describe(check, &address);
        if result == CheckResult::OutOfReach {
            description += ", which is not allowed for remote clients; add the address to `health-check-networks`";
        }
        let written = async {
            let (mut setting, expected) = self.read_setting(&target.directory, &target.instance)?;
            setting.checked = Some(CheckOutcome {
                is_healthy,
                check: description,
            });
            let write = SettingWrite {
                directory: target.directory.clone(),
                instance: target.instance.clone(),
                setting,
                expected,
                note: None,
            };
            // A result takes about as much memory as its instance, so the client that asked for the check pays for it.
            let client = self
                .member
                .read(|state| authors::remote_author(state, &target.directory));
            let author = client.as_deref().map_or(Author::Server, Author::ServerFor);
            self.write_setting(author, write).await
        };
        match written.await {
            Ok(_) => {
                tracing::info!(service = %target.directory.path, %address, is_healthy, "health check of an instance");
                true
            }
            // An operator has just changed the setting.
            Err(CatalogError::Rejected(RejectionReason::BadVersion)) => false,
            // The member has logged this once, instead of for each instance.
            Err(CatalogError::Unavailable(error)) if error.is_out_of_space() => false,
            Err(error) => {
                tracing::warn!(%error, %address, "cannot write the result of a health check; trying again");
                false
            }
        }
    }
}

fn start_due_checks(
    instances: &mut CheckedInstances,
    checks: &mut Subtasks<(CheckTarget, CheckResult)>,
    lookups: &Arc<Lookups>,
    now: Instant,
) {
    for target in select_due(instances, MAX_RUNNING_CHECKS.saturating_sub(checks.count()), now) {
        let Some(instance) = instances.get_mut(&target) else {
            continue;
        };
        instance.schedule.is_running = true;
        let check = instance.check.clone();
        let reach = instance.reach.clone();
        let lookups = lookups.clone();
        let owner = ProbeOwner::Account(AccountId::new(&instance.client));
        checks.spawn(async move {
            let result = probe::run(&check, &target.instance.address(), &reach, &lookups, owner).await;
            (target, result)
        });
    }
}

/// The checks for `free` slots. The clients take turns, and none gets more slots than stay free, so a client with many
/// slow instances leaves room for the others.
fn select_due(instances: &CheckedInstances, free: usize, now: Instant) -> Vec<CheckTarget> {
    let mut slots: HashMap<&str, usize> = HashMap::new();
    let mut due = Vec::new();
    for (target, instance) in instances {
        if instance.schedule.is_running {
            *slots.entry(&instance.client).or_default() += 1;
        } else if instance.schedule.due <= now {
            due.push((target, instance));
        }
    }
    due.sort_by_key(|(_, instance)| instance.schedule.due);
    let mut turns = Vec::with_capacity(due.len());
    for (target, instance) in due {
        let used = slots.entry(&instance.client).or_default();
        turns.push((*used, target));
        *used += 1;
    }
    turns.sort_by_key(|(used, _)| *used);
    let fitting = turns
        .into_iter()
        .enumerate()
        .take_while(|(started, (used, _))| started + used < free);
    fitting.map(|(_, (_, target))| target.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_with_many_instances_leaves_slots_for_the_others() {
        let start = Instant::now();
        let instance = |client: &str, port: u16, due: Instant| {
            let target = CheckTarget {
                directory: ServiceDirectory::public(&format!("/services/{client}")),
                instance: InstanceKey::of_address(&orana_state::Address::parse(&format!("h:{port}"))),
            };
            let checked = CheckedInstance {
                check: HealthCheck {
                    method: CheckMethod::Tcp,
                    port: None,
                },
                reach: AllowedTargets::Everywhere,
                client: client.into(),
                is_healthy: true,
                schedule: CheckSchedule {
                    due,
                    ..CheckSchedule::new(start)
                },
            };
            (target, checked)
        };
        let mut instances: CheckedInstances = (1..5000).map(|port| instance("flood", port, start)).collect();
        let first = select_due(&instances, MAX_RUNNING_CHECKS, start);
        assert_eq!(first.len(), MAX_RUNNING_CHECKS / 2);
        for target in &first {
            instances.get_mut(target).unwrap().schedule.is_running = true;
        }
        instances.extend((1..=10).map(|port| instance("shop", port, start + TICK)));
        let second = select_due(&instances, MAX_RUNNING_CHECKS / 2, start + TICK);
        assert_eq!(second.len(), 10);
        assert!(second.iter().all(|target| target.directory.path.ends_with("shop")));
    }

    #[test]
    fn the_health_changes_when_the_result_is_certain() {
        use CheckResult::{Healthy, Refused, Unhealthy};
        let now = Instant::now();
        let mut schedule = CheckSchedule::new(now);
        assert_eq!(schedule.record(Unhealthy, true, now), None);
        assert_eq!(schedule.record(Unhealthy, true, now), None);
        assert_eq!(schedule.record(Unhealthy, true, now), Some(false));
        assert_eq!(schedule.record(Healthy, false, now), None);
        assert_eq!(schedule.record(Unhealthy, false, now), None);
        assert_eq!(schedule.record(Refused, true, now), Some(false));
        for _ in 0..100 {
            schedule.record(Refused, false, now);
        }
        let delay = schedule.due.duration_since(now);
        assert!(delay > HEALTHY_INTERVAL && delay < MAX_INTERVAL * 2, "{delay:?}");
    }
}
