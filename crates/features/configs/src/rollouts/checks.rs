//! One round of checks: finds the health endpoints of a rollout's participants, probes and scrapes them, and records the
//! results. A config connection names no instance, so its account and the IP address that it reports are the only link
//! between the two.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use orana_api::probes::ProbeReport;
use orana_api::rollouts::{CheckResult, CheckSpan, Evidence, RequestCounts, Rollout, WatchedInstance, WatchedRequests};
use orana_catalog::{HttpProbe, ProbeOutcome, ProbeOwner, StageAudience, View};
use orana_core::Timestamp;
use orana_kernel::fair_share::turn_order;
use orana_kernel::health_endpoint::{ProbeKind, health_probe};
use orana_member::simulation::{Bug, has_bug};
use orana_member::wall_time;
use orana_state::AccountId;
use tokio::time::timeout;

use super::decision::{Checks, RECONNECT_TIME};
use super::error_ratio::{MIN_REQUESTS, count_interval, take_interval};
use super::listeners::{ListenerReport, Participant, StageableListeners};
use super::record::RolloutRecord;
use super::recovery::is_followed;
use super::request_counts::{MetricsSource, metrics_sources};
use super::stages::extend_plan;
use crate::Configs;

/// In a query, this stands for the addresses of the canaries or of the baseline.
pub(super) const HOSTS_PLACEHOLDER: &str = "$hosts";
const MIN_SAMPLE_SIZE: usize = 50;
const MAX_PROBES_PER_HOST: usize = 4;
const MAX_SOURCES_PER_HOST: usize = 8;
const MAX_SPANS: usize = 12;
/// Every second round.
pub(super) const SCRAPE_INTERVAL: Duration = Duration::from_millis(3_500);
/// While no instance has had request counts.
const SEARCH_INTERVAL: Duration = Duration::from_secs(30);
/// The scrapes that take longer wait for the next round, so that they do not hold up the health checks.
const SCRAPE_TIME: Duration = Duration::from_secs(3);

/// What one participant has registered at its host.
struct HostEndpoints {
    /// The position of its first service in [`RolloutRecord::services`].
    service_group: usize,
    is_serving: bool,
    probes: BTreeSet<HttpProbe>,
    metrics: Vec<MetricsSource>,
}

/// The health endpoints of each participant.
type Endpoints = BTreeMap<Participant, HostEndpoints>;

/// A drained instance is left out, because it is about to stop and may report that as a failure.
fn find_endpoints(view: &View, record: &RolloutRecord, wanted: &BTreeSet<Participant>) -> Endpoints {
    let mut endpoints = Endpoints::new();
    for (service_group, directory) in record.services.iter().enumerate() {
        let services = view.in_directory(directory);
        for (service, instance) in services.flat_map(|service| service.instances.iter().map(move |one| (service, one)))
        {
            if instance.is_drained || instance.is_remote() {
                continue;
            }
            for participant in Participant::running(wanted, view, directory, instance) {
                let probe = health_probe(view.records(), service, instance, ProbeKind::Health);
                let sources = metrics_sources(service, instance, probe.as_ref());
                if sources.is_empty() {
                    continue;
                }
                let of_host = endpoints.entry(participant.clone()).or_insert(HostEndpoints {
                    service_group,
                    is_serving: false,
                    probes: BTreeSet::new(),
                    metrics: Vec::new(),
                });
                of_host.is_serving |= instance.is_serving();
                if of_host.probes.len() < MAX_PROBES_PER_HOST {
                    of_host.probes.extend(probe);
                }
                for source in sources {
                    if of_host.metrics.len() < MAX_SOURCES_PER_HOST && !of_host.metrics.contains(&source) {
                        of_host.metrics.push(source);
                    }
                }
            }
        }
    }
    endpoints
}

fn owner_of(rollout: &Rollout, instance: &WatchedInstance) -> ProbeOwner {
    ProbeOwner::new(
        instance.account.as_deref().map(AccountId::new),
        &rollout.config.namespace,
    )
}

fn classify(outcome: ProbeOutcome) -> CheckResult {
    match outcome {
        ProbeOutcome::Status(200..300) => CheckResult::Passed,
        ProbeOutcome::Status(_) if has_bug(Bug::BlindRollout) => CheckResult::Passed,
        ProbeOutcome::Status(500..) => CheckResult::Failed,
        ProbeOutcome::Status(_) | ProbeOutcome::NotHttp => CheckResult::Inconclusive,
        ProbeOutcome::TimedOut => CheckResult::TimedOut,
        ProbeOutcome::Refused | ProbeOutcome::Unreachable => CheckResult::Unreachable,
        ProbeOutcome::NotAllowed => CheckResult::NotAllowed,
    }
}

/// The result for a participant, from that of its most telling probe. `report` is `None` if it no longer listens.
fn result_of(instance: &WatchedInstance, probed: CheckResult, report: Option<&ListenerReport>) -> CheckResult {
    let is_counted = instance
        .requests
        .as_ref()
        .is_some_and(|requests| requests.latest.is_some());
    let result = match probed {
        CheckResult::NoEndpoint | CheckResult::Inconclusive if is_counted => CheckResult::Counted,
        other => other,
    };
    let is_canary = instance.canary_since.is_some();
    if report.is_some_and(|report| report.has_rejected) {
        CheckResult::Rejected
    } else if result.is_failure() || (result.is_passing() && !is_canary) {
        // These results count even while the config connection is down, as it is when a member fails.
        result
    } else if report.is_none() {
        CheckResult::Gone
    } else if is_canary && report.is_some_and(|report| report.is_behind) {
        CheckResult::NotDelivered
    } else {
        result
    }
}

fn append(checks: &mut Vec<CheckSpan>, result: CheckResult, now: Timestamp) {
    if checks.last().is_none_or(|last| last.result != result) {
        checks.push(CheckSpan { since: now, result });
        checks.drain(..checks.len().saturating_sub(MAX_SPANS));
    }
}

/// Each service needs a canary and a baseline.
fn sample_size(record: &RolloutRecord) -> usize {
    MIN_SAMPLE_SIZE.max(2 * record.services.len())
}

fn forget_lost_baseline(rollout: &mut Rollout, now: Timestamp) {
    rollout.instances.retain(|one| {
        let gone_for = Checks(&one.checks).lasted(|result| result == CheckResult::Gone, now);
        one.canary_since.is_some() || gone_for < Some(RECONNECT_TIME)
    });
}

/// The unwatched participants, in the order in which they join the sample. Services and accounts take turns, because a
/// change to a shared config may break only one of them. Participants that cannot be probed come last.
fn sample_order<'p>(
    watched: &[WatchedInstance],
    listening: impl Iterator<Item = &'p Participant>,
    endpoints: &Endpoints,
) -> Vec<&'p Participant> {
    let watched = BTreeSet::from_iter(watched.iter().map(Participant::of));
    let group_of = |one: &Participant| endpoints.get(one).map(|found| found.service_group);
    let is_serving = |one: &Participant| endpoints.get(one).is_some_and(|found| found.is_serving);
    let mut all = Vec::from_iter(listening);
    // The watched ones have had their turns.
    all.sort_by_key(|one| (!watched.contains(one), !is_serving(one)));
    let owner_and_size = |position: usize| ((group_of(all[position]), &all[position].account), 1);
    let turns = turn_order(0..all.len(), owner_and_size).map(|position| all[position]);
    let mut unwatched = Vec::from_iter(turns.filter(|one| !watched.contains(one)));
    unwatched.sort_by_key(|one| group_of(one).is_none());
    unwatched
}

fn is_scrape_due(instance: &WatchedInstance, probed: CheckResult, interval: Duration, now: Timestamp) -> bool {
    !matches!(
        probed,
        CheckResult::TimedOut | CheckResult::Unreachable | CheckResult::NotAllowed
    ) && instance.scraped_at.is_none_or(|at| now - at >= interval)
}

/// Stores a reading of an instance's counters, and returns the requests since the previous one.
fn record_reading(
    instance: &mut WatchedInstance,
    reading: Option<(String, RequestCounts)>,
    now: Timestamp,
) -> Option<RequestCounts> {
    instance.scraped_at = Some(now);
    let Some((url, counters)) = reading else {
        instance.requests.as_mut()?.latest = None;
        return None;
    };
    let is_canary = instance.canary_since.is_some();
    let requests = instance.requests.get_or_insert_with(|| WatchedRequests {
        // The counters of a canary may already include requests with the new content.
        before: if is_canary { RequestCounts::default() } else { counters },
        ..WatchedRequests::default()
    });
    if requests.url != url {
        (requests.url, requests.counters) = (url, counters);
    }
    requests.read_at = Some(now);
    Some(take_interval(requests, counters))
}

pub(super) fn evidence_of(rollout: &Rollout) -> Evidence {
    let mut canaries = rollout.instances.iter().filter(|one| one.canary_since.is_some());
    let mut spans = canaries
        .clone()
        .flat_map(|one| &one.checks)
        .chain(&rollout.canary_query);
    let has_health = spans.any(|span| span.result == CheckResult::Passed || span.result.is_failure());
    match (rollout.canary_requests.requests >= MIN_REQUESTS, has_health) {
        (true, true) => Evidence::ErrorsAndHealth,
        (true, false) => Evidence::Errors,
        (false, true) if canaries.any(|one| one.requests.is_some()) => Evidence::HealthWithoutTraffic,
        (false, true) => Evidence::Health,
        (false, false) => Evidence::Nothing,
    }
}

/// Brackets keep a dot literal in any kind of PromQL string. The hosts are IP addresses, so nothing else needs escaping.
fn query_for(query: &str, hosts: &[&str]) -> String {
    query.replace(HOSTS_PLACEHOLDER, &format!("({})", hosts.join("|").replace('.', "[.]")))
}

impl Configs {
    /// Checks the watched instances and runs the query. `audience` is `None` once the rollout has ended.
    pub(super) async fn run_checks(
        self: &Arc<Self>,
        view: &View,
        record: &mut RolloutRecord,
        audience: Option<&StageAudience>,
        listeners: &StageableListeners,
    ) {
        if audience.is_some() {
            extend_plan(&mut record.rollout, listeners.hosts.len());
            forget_lost_baseline(&mut record.rollout, wall_time());
        }
        // A full sample needs no further endpoints, which saves decoding thousands of instances.
        let started_at = wall_time();
        let followed = record
            .rollout
            .instances
            .iter()
            .filter(|one| is_followed(&record.rollout, one, started_at));
        let followed = BTreeSet::from_iter(followed.map(Participant::of));
        let mut wanted = followed.clone();
        let vacancies = audience.map_or(0, |_| sample_size(record).saturating_sub(wanted.len()));
        if vacancies > 0 {
            wanted.extend(listeners.participants());
        }
        let endpoints = find_endpoints(view, record, &wanted);
        let rollout = &mut record.rollout;
        if let Some(audience) = audience.filter(|_| vacancies > 0) {
            let unwatched = sample_order(&rollout.instances, listeners.reports.keys(), &endpoints);
            rollout
                .instances
                .extend(unwatched.into_iter().take(vacancies).map(|one| WatchedInstance {
                    canary_since: audience.includes(&one.host).then(wall_time),
                    host: one.host.clone(),
                    account: one.account.clone(),
                    ..WatchedInstance::default()
                }));
        }
        for instance in &mut rollout.instances {
            if let Some(found) = endpoints.get(&Participant::of(instance)) {
                instance.service_group = Some(found.service_group);
                instance.is_serving = found.is_serving;
            }
        }
        let probes = rollout
            .instances
            .iter()
            .map(|instance| self.probe_instance(rollout, instance, &endpoints));
        let (probed, of_canaries, of_baseline) = tokio::join!(
            join_all(probes),
            self.run_query(rollout, true),
            self.run_query(rollout, false)
        );
        let results = Vec::from_iter(probed.iter().map(|(result, _)| *result));
        self.count_requests(rollout, &results, &endpoints).await;

        let now = wall_time();
        for (instance, (probed, probe)) in rollout.instances.iter_mut().zip(probed) {
            if audience.is_none() && !followed.contains(&Participant::of(instance)) {
                continue;
            }
            let result = result_of(instance, probed, listeners.reports.get(&Participant::of(instance)));
            instance.was_healthy |= result.is_passing();
            instance.probe = probe;
            append(&mut instance.checks, result, now);
        }
        if let Some((of_canaries, of_baseline)) = of_canaries.zip(of_baseline) {
            append(&mut rollout.canary_query, of_canaries, now);
            append(&mut rollout.baseline_query, of_baseline, now);
        }
        if audience.is_some() {
            rollout.judged_by = evidence_of(rollout);
        }
    }

    /// The most telling result among the instance's endpoints.
    async fn probe_instance(
        &self,
        rollout: &Rollout,
        instance: &WatchedInstance,
        endpoints: &Endpoints,
    ) -> (CheckResult, Option<ProbeReport>) {
        let targets = endpoints
            .get(&Participant::of(instance))
            .into_iter()
            .flat_map(|found| &found.probes);
        let probes = targets.map(|target| async move {
            let outcome = self.kernel.probe(owner_of(rollout, instance), target).await;
            (classify(outcome), Some(target.report(outcome)))
        });
        let results = join_all(probes).await.into_iter();
        let most_telling = results.min_by_key(|(result, _)| (!result.is_failure(), !result.is_passing()));
        most_telling.unwrap_or((CheckResult::NoEndpoint, None))
    }

    /// Scrapes the instances that are due. `probed` has the result of each instance's probe.
    async fn count_requests(self: &Arc<Self>, rollout: &mut Rollout, probed: &[CheckResult], endpoints: &Endpoints) {
        let now = wall_time();
        let instances = &rollout.instances;
        let has_counts = instances.iter().any(|one| one.requests.is_some());
        let interval = if has_counts { SCRAPE_INTERVAL } else { SEARCH_INTERVAL };
        let mut due = Vec::from_iter(
            (0..instances.len()).filter(|&one| is_scrape_due(&instances[one], probed[one], interval, now)),
        );
        // A slow instance must not always keep the same others from their turn.
        let offset = now.as_millis().unsigned_abs() as usize % due.len().max(1);
        due.rotate_left(offset);
        due.sort_by_key(|&position| instances[position].canary_since.is_none());
        let scrapes = due.into_iter().filter_map(|position| {
            let instance = &instances[position];
            let sources = &endpoints.get(&Participant::of(instance))?.metrics;
            let scrape = self.scrape_instance(owner_of(rollout, instance), instance, sources);
            Some(timeout(SCRAPE_TIME, scrape).map(move |reading| (position, reading)))
        });
        for (position, reading) in join_all(Vec::from_iter(scrapes)).await {
            let Ok(reading) = reading else { continue };
            let instance = &mut rollout.instances[position];
            let interval = record_reading(instance, reading, now).filter(|_| rollout.state.is_active());
            if let Some((requests, interval)) = instance.requests.as_mut().zip(interval) {
                count_interval(requests, interval);
                if instance.canary_since.is_some() {
                    rollout.canary_requests = rollout.canary_requests + interval;
                }
            }
        }
    }

    /// The URL and the counters of the instance's known source. Without one, prefers a source that has counted requests.
    async fn scrape_instance(
        self: &Arc<Self>,
        owner: ProbeOwner,
        instance: &WatchedInstance,
        sources: &[MetricsSource],
    ) -> Option<(String, RequestCounts)> {
        let url = instance.requests.as_ref().map(|requests| &requests.url);
        let known = sources.iter().find(|source| Some(&source.target.url()) == url);
        let mut idle = None;
        for source in known.map_or(sources, std::slice::from_ref) {
            match self.read_counters(&owner, source).await {
                Some(counters) if counters.requests > 0 => return Some((source.target.url(), counters)),
                Some(counters) => idle = idle.or(Some((source.target.url(), counters))),
                None => {}
            }
        }
        idle
    }

    /// `None` if the rollout has no query.
    async fn run_query(&self, rollout: &Rollout, of_canaries: bool) -> Option<CheckResult> {
        let query = rollout.policy.query.as_ref()?;
        let group = rollout
            .instances
            .iter()
            .filter(|one| one.canary_since.is_some() == of_canaries);
        let hosts = Vec::from_iter(group.map(|one| one.host.as_str()));
        if hosts.is_empty() {
            return Some(CheckResult::Inconclusive);
        }
        Some(match self.traffic.query_prometheus(&query_for(query, &hosts)).await {
            Ok(Some(value)) if value > rollout.policy.query_max.unwrap_or_default() => CheckResult::Failed,
            Ok(Some(_)) => CheckResult::Passed,
            Ok(None) => CheckResult::Inconclusive,
            Err(_) => CheckResult::Unreachable,
        })
    }
}

#[cfg(test)]
mod tests {
    use CheckResult::{Failed, Gone, Inconclusive, NoEndpoint, NotDelivered, Passed};

    use super::super::decision::tests::rollout;
    use super::*;

    #[test]
    fn a_canary_passes_only_while_it_has_the_new_content() {
        let rollout = rollout(&["0:passed"], &["0:passed"]);
        for (probed, is_listening, is_behind, expected) in [
            (Passed, true, false, [Passed, Passed]),
            (Passed, true, true, [NotDelivered, Passed]),
            (Passed, false, false, [Gone, Passed]),
            (Failed, false, false, [Failed, Failed]),
            (Inconclusive, true, false, [Inconclusive, Inconclusive]),
            (NoEndpoint, true, false, [NoEndpoint, NoEndpoint]),
            (NoEndpoint, false, false, [Gone, Gone]),
        ] {
            let report = is_listening.then(|| ListenerReport {
                is_behind,
                ..ListenerReport::default()
            });
            let results = rollout
                .instances
                .iter()
                .map(|one| result_of(one, probed, report.as_ref()));
            assert_eq!(Vec::from_iter(results), expected, "{probed:?}");
        }
    }

    #[test]
    fn services_take_turns_in_the_sample() {
        let listening = ["a-job", "cart1", "cart2", "cart3", "pay1", "pay2"].map(|host| Participant {
            host: host.to_owned(),
            account: None,
        });
        let endpoints = listening.iter().skip(1).map(|one| {
            let found = HostEndpoints {
                service_group: usize::from(one.host.starts_with("pay")),
                is_serving: one.host != "cart1",
                probes: BTreeSet::new(),
                metrics: Vec::new(),
            };
            (one.clone(), found)
        });
        let order = sample_order(&[], listening.iter(), &endpoints.collect());
        let order = Vec::from_iter(order.iter().map(|one| one.host.as_str()));
        assert_eq!(order.join(" "), "cart2 pay1 cart3 pay2 cart1 a-job");
    }

    #[test]
    fn a_query_gets_the_hosts_as_a_regular_expression() {
        let query = query_for(r#"up{instance=~"$hosts:.*"}"#, &["10.0.0.1", "10.0.0.2"]);
        assert_eq!(query, r#"up{instance=~"(10[.]0[.]0[.]1|10[.]0[.]0[.]2):.*"}"#);
    }
}
