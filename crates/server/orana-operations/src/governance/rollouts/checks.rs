//! One round of checks: finds the listeners of a rollout's config and their health endpoints, probes them, and records the
//! results. A config connection names no instance, so the IP address that it reports is the only link between the two.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use futures_util::future::join_all;
use orana_api::rollouts::{CheckResult, CheckSpan, Rollout, RolloutPolicy, WatchedInstance};
use orana_catalog::{Audience, Config, ConfigListener, HttpProbe, ProbeOutcome, Snapshot, StageAudience};
use orana_core::Timestamp;
use orana_member::simulation::{Bug, has_bug};
use orana_member::wall_time;

use super::decision::{Checks, RECONNECT_TIME};
use super::record::RolloutRecord;
use super::stages::extend_plan;
use crate::Operations;
use crate::health_endpoint::{EndpointOverrides, health_probe};
use crate::monitor::prometheus;

/// In a query, this stands for the addresses of the canaries or of the baseline.
pub(super) const HOSTS_PLACEHOLDER: &str = "$hosts";
const MIN_SAMPLE_SIZE: usize = 50;
const MAX_PROBES_PER_HOST: usize = 4;
const MAX_SPANS: usize = 12;

/// The listeners of a config.
#[derive(Default)]
pub(super) struct StageableListeners {
    /// The IP addresses of those that can get a canary release.
    pub(super) hosts: BTreeSet<String>,
    /// The part of `hosts` with a listener that lacks the content meant for it.
    behind: BTreeSet<String>,
    /// The part of `behind` with a listener that has rejected that content.
    rejecting: BTreeSet<String>,
    /// The application names that they report.
    pub(super) applications: BTreeSet<String>,
    /// The number of those that get the change only when the rollout completes.
    pub(super) unstageable: usize,
}

/// What is registered at one host.
pub(super) struct HostEndpoints {
    /// The position of its first service in [`RolloutRecord::services`].
    service_group: usize,
    is_serving: bool,
    probes: BTreeSet<HttpProbe>,
}

/// The health endpoints of each host.
pub(super) type Endpoints = BTreeMap<String, HostEndpoints>;

pub(super) fn overrides_of(policy: &RolloutPolicy) -> EndpointOverrides<'_> {
    EndpointOverrides {
        port: policy.health_port,
        path: policy.health_path.as_deref(),
    }
}

/// A drained instance is left out, because it is about to stop and may report that as a failure.
pub(super) fn find_endpoints(
    snapshot: &Snapshot,
    record: &RolloutRecord,
    is_wanted: impl Fn(&str) -> bool,
) -> Endpoints {
    let mut endpoints = Endpoints::new();
    for (service_group, directory) in record.services.iter().enumerate() {
        for instance in snapshot
            .in_directory(directory)
            .flat_map(|service| service.instances.iter())
        {
            if is_wanted(&instance.address.host)
                && !instance.is_drained
                && !instance.is_remote()
                && let Some(probe) = health_probe(instance, overrides_of(&record.rollout.policy), "")
            {
                let of_host = endpoints
                    .entry(instance.address.host.to_string())
                    .or_insert(HostEndpoints {
                        service_group,
                        is_serving: false,
                        probes: BTreeSet::new(),
                    });
                of_host.is_serving |= instance.is_serving();
                if of_host.probes.len() < MAX_PROBES_PER_HOST {
                    of_host.probes.insert(probe);
                }
            }
        }
    }
    endpoints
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

/// The result for a host, from those of its endpoints.
fn result_of(instance: &WatchedInstance, probed: &[CheckResult], listeners: &StageableListeners) -> CheckResult {
    let most_telling = probed
        .iter()
        .min_by_key(|result| (!result.is_failure(), **result != CheckResult::Passed));
    let result = most_telling.copied().unwrap_or(CheckResult::NoEndpoint);
    let is_canary = instance.canary_since.is_some();
    if listeners.rejecting.contains(&instance.host) {
        CheckResult::Rejected
    } else if result.is_failure() || (result == CheckResult::Passed && !is_canary) {
        // These results count even while the config connection is down, as it is when a member fails.
        result
    } else if !listeners.hosts.contains(&instance.host) {
        CheckResult::Gone
    } else if is_canary && listeners.behind.contains(&instance.host) {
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

/// The unwatched hosts, in the order in which they join the sample. The services take turns, because a change to a shared
/// config may break only one of them. Hosts that cannot be probed come last.
fn sample_order(watched: &[WatchedInstance], listening: &BTreeSet<String>, endpoints: &Endpoints) -> Vec<String> {
    let mut turns: BTreeMap<Option<usize>, usize> = BTreeMap::new();
    for instance in watched {
        *turns.entry(instance.service_group).or_default() += 1;
    }
    let watched = BTreeSet::from_iter(watched.iter().map(|one| one.host.clone()));
    let mut others = Vec::from_iter(listening.difference(&watched));
    others.sort_by_key(|host| !endpoints.get(*host).is_some_and(|found| found.is_serving));
    let mut ranked = Vec::new();
    for host in others {
        let group = endpoints.get(host).map(|found| found.service_group);
        let turn = turns.entry(group).or_default();
        ranked.push((group.is_none(), *turn, host));
        *turn += 1;
    }
    ranked.sort();
    ranked.into_iter().map(|(.., host)| host.clone()).collect()
}

/// Any account that may read a config can claim any address. If a listener really connects from that address, the
/// listeners that only claim it are ignored, so that they cannot fail or stall a canary.
fn without_impostors(mut listeners: Vec<ConfigListener>) -> Vec<ConfigListener> {
    let claimed = |listener: &ConfigListener| listener.client.as_ref()?.address.parse::<IpAddr>().ok();
    let is_verified = |listener: &ConfigListener| claimed(listener) == Some(listener.address.ip().to_canonical());
    let verified = BTreeSet::from_iter(listeners.iter().filter(|one| is_verified(one)).map(claimed));
    listeners.retain(|one| is_verified(one) || !verified.contains(&claimed(one)));
    listeners
}

/// Brackets keep a dot literal in any kind of PromQL string. The hosts are IP addresses, so nothing else needs escaping.
fn query_for(query: &str, hosts: &[&str]) -> String {
    query.replace(HOSTS_PLACEHOLDER, &format!("({})", hosts.join("|").replace('.', "[.]")))
}

impl Operations {
    pub(super) async fn stageable_listeners(&self, config: &Config) -> StageableListeners {
        let mut found = StageableListeners::default();
        for listener in without_impostors(self.catalog.config_listeners(&config.id).await) {
            let Some(client) = listener
                .client
                .filter(|client| client.address.parse::<IpAddr>().is_ok())
            else {
                found.unstageable += 1;
                continue;
            };
            let audience = config.release_for(&client).and_then(|release| release.audience);
            // Such a client does not get the config's regular content, either now or later.
            if audience.is_some_and(|audience| !matches!(audience, Audience::Stage(_))) {
                continue;
            }
            if !listener.is_current {
                found.behind.insert(client.address.clone());
            }
            if listener.rejection.is_some() {
                found.rejecting.insert(client.address.clone());
            }
            found.applications.extend(listener.label.application);
            found.hosts.insert(client.address);
        }
        found
    }

    /// Checks the watched instances and runs the query. `audience` is `None` once the rollout has ended.
    pub(super) async fn run_checks(
        &self,
        snapshot: &Snapshot,
        record: &mut RolloutRecord,
        audience: Option<&StageAudience>,
        listeners: &StageableListeners,
    ) {
        if audience.is_some() {
            extend_plan(&mut record.rollout, listeners.hosts.len());
            forget_lost_baseline(&mut record.rollout, wall_time());
        }
        // A full sample needs no further endpoints, which saves decoding thousands of instances.
        let watched = BTreeSet::from_iter(record.rollout.instances.iter().map(|one| one.host.as_str()));
        let vacancies = sample_size(record).saturating_sub(watched.len());
        let endpoints = find_endpoints(snapshot, record, |host| vacancies > 0 || watched.contains(host));
        let rollout = &mut record.rollout;
        if let Some(audience) = audience.filter(|_| vacancies > 0) {
            let hosts = sample_order(&rollout.instances, &listeners.hosts, &endpoints);
            rollout
                .instances
                .extend(hosts.into_iter().take(vacancies).map(|host| WatchedInstance {
                    canary_since: audience.includes(&host).then(wall_time),
                    host,
                    service_group: None,
                    is_serving: false,
                    was_healthy: false,
                    checks: Vec::new(),
                }));
        }
        for instance in &mut rollout.instances {
            if let Some(found) = endpoints.get(&instance.host) {
                instance.service_group = Some(found.service_group);
                instance.is_serving = found.is_serving;
            }
        }
        let namespace = &rollout.config.namespace;
        let probes = rollout.instances.iter().map(|instance| {
            let targets = endpoints
                .get(&instance.host)
                .into_iter()
                .flat_map(|found| &found.probes);
            join_all(targets.map(|target| self.catalog.probe(namespace, target)))
        });
        let (outcomes, of_canaries, of_baseline) = tokio::join!(
            join_all(probes),
            self.run_query(rollout, true),
            self.run_query(rollout, false)
        );

        let now = wall_time();
        for (instance, outcomes) in rollout.instances.iter_mut().zip(outcomes) {
            let result = result_of(instance, &Vec::from_iter(outcomes.into_iter().map(classify)), listeners);
            instance.was_healthy |= result == CheckResult::Passed;
            append(&mut instance.checks, result, now);
        }
        if let Some((of_canaries, of_baseline)) = of_canaries.zip(of_baseline) {
            append(&mut rollout.canary_query, of_canaries, now);
            append(&mut rollout.baseline_query, of_baseline, now);
        }
    }

    /// `None` if the rollout has no query.
    async fn run_query(&self, rollout: &Rollout, of_canaries: bool) -> Option<CheckResult> {
        let query = rollout.policy.query.as_ref()?;
        let group = rollout
            .instances
            .iter()
            .filter(|one| one.canary_since.is_some() == of_canaries);
        let hosts = Vec::from_iter(group.map(|one| one.host.as_str()));
        let Some(server) = self.config.prometheus.as_ref().filter(|_| !hosts.is_empty()) else {
            return Some(CheckResult::Inconclusive);
        };
        Some(
            match prometheus::largest_value(server.expose(), &query_for(query, &hosts)).await {
                Ok(Some(value)) if value > rollout.policy.query_max.unwrap_or_default() => CheckResult::Failed,
                Ok(Some(_)) => CheckResult::Passed,
                Ok(None) => CheckResult::Inconclusive,
                Err(_) => CheckResult::Unreachable,
            },
        )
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
            (&[Passed][..], true, false, [Passed, Passed]),
            (&[Passed], true, true, [NotDelivered, Passed]),
            (&[Passed], false, false, [Gone, Passed]),
            (&[Passed, Failed], false, false, [Failed, Failed]),
            (&[Inconclusive, Passed], true, false, [Passed, Passed]),
            (&[], true, false, [NoEndpoint, NoEndpoint]),
            (&[], false, false, [Gone, Gone]),
        ] {
            let hosts_if = |condition| {
                rollout
                    .instances
                    .iter()
                    .filter(move |_| condition)
                    .map(|one| one.host.clone())
            };
            let listeners = StageableListeners {
                hosts: hosts_if(is_listening).collect(),
                behind: hosts_if(is_behind).collect(),
                ..StageableListeners::default()
            };
            let results = rollout.instances.iter().map(|one| result_of(one, probed, &listeners));
            assert_eq!(Vec::from_iter(results), expected, "{probed:?}");
        }
    }

    #[test]
    fn services_take_turns_in_the_sample() {
        let listening = BTreeSet::from(["a-job", "cart1", "cart2", "cart3", "pay1", "pay2"].map(str::to_owned));
        let endpoints = listening.iter().skip(1).map(|host| {
            let found = HostEndpoints {
                service_group: usize::from(host.starts_with("pay")),
                is_serving: host != "cart1",
                probes: BTreeSet::new(),
            };
            (host.clone(), found)
        });
        let order = sample_order(&[], &listening, &endpoints.collect());
        assert_eq!(order.join(" "), "cart2 pay1 cart3 pay2 cart1 a-job");
    }

    #[test]
    fn a_listener_cannot_speak_for_a_host_that_has_its_own_connection() {
        let listener = |(source, claimed): (u8, u8)| ConfigListener {
            protocol: orana_access::ProtocolKind::Http,
            address: ([10, 0, 0, source], 1).into(),
            label: Default::default(),
            is_current: true,
            rejection: None,
            client: Some(orana_catalog::ConfigClient {
                address: format!("10.0.0.{claimed}"),
                ..Default::default()
            }),
        };
        let (canary, impostor, behind_nat) = ((1, 1), (2, 1), (3, 4));
        let kept = without_impostors([canary, impostor, behind_nat].map(listener).into());
        let sources = Vec::from_iter(kept.iter().map(|one| one.address.ip().to_string()));
        assert_eq!(sources, ["10.0.0.1", "10.0.0.3"]);
    }

    #[test]
    fn a_query_gets_the_hosts_as_a_regular_expression() {
        let query = query_for(r#"up{instance=~"$hosts:.*"}"#, &["10.0.0.1", "10.0.0.2"]);
        assert_eq!(query, r#"up{instance=~"(10[.]0[.]0[.]1|10[.]0[.]0[.]2):.*"}"#);
    }
}
