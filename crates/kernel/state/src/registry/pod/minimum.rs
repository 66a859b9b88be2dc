//! Keeps instances of pods that are out of service in the lists while their service cannot do without them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{PodOutage, PodPhase};
use crate::registry::gate::{DEFAULT_MIN_SERVING_PERCENT, can_hold, peer_group};
use crate::registry::process::application_of;
use crate::registry::setting::InstanceKey;
use crate::registry::status::{Liveness, OperatorOverrides, PodStanding, serving_status};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::TreeChange;

/// An instance that would get calls if it were not for its pod.
#[derive(Clone, Copy, Debug)]
struct Reserve {
    phase: PodPhase,
    /// Whether its client renews its lease.
    is_alive: bool,
}

/// The positions of the reserves that stay listed beside `serving` other instances. Earlier reserves are preferred.
///
/// A pod that has never been ready fails its calls, so it is listed only if nothing else can serve them. Otherwise, scaling
/// from one pod to ten would list two pods that are still starting.
fn needed(reserves: &[Reserve], serving: usize, min_serving_percent: u8) -> Vec<usize> {
    let matching = |is_wanted: fn(Reserve) -> bool| (0..reserves.len()).filter(move |at| is_wanted(reserves[*at]));
    let mut listed = Vec::new();
    if serving == 0 {
        let still_working = matching(|one| match one.phase {
            PodPhase::Terminating { is_ready } => is_ready,
            phase => phase == PodPhase::Stranded && !one.is_alive,
        });
        listed.extend(still_working.take(1));
    }
    let mut unready = Vec::from_iter(matching(|one| one.phase == PodPhase::Failing));
    if serving + listed.len() == 0 {
        unready.extend(matching(|one| one.phase == PodPhase::Starting));
    }
    for (released, position) in unready.iter().enumerate() {
        if can_hold(serving + listed.len(), unready.len() - released, min_serving_percent) {
            break;
        }
        listed.push(*position);
    }
    if serving + listed.len() == 0 {
        listed.extend(matching(|one| one.phase.is_ending() && one.is_alive).take(1));
    }
    listed
}

impl State {
    /// Updates [`PodOutage::is_needed`] in a directory whose instances have changed.
    pub(crate) fn list_needed_pods(&mut self, directory: &ServiceDirectory, changes: &mut Vec<TreeChange>) {
        let mut by_group: BTreeMap<String, Vec<(InstanceKey, PodOutage)>> = BTreeMap::new();
        for (instance, outage) in self.pod_outages(directory) {
            let group = by_group.entry(outage.peer_group.clone()).or_default();
            group.push((instance, outage));
        }
        for (group, mut outages) in by_group {
            // A listed instance stays listed. Of terminating pods, the latest one has the most time left.
            outages.sort_by_key(|(_, outage)| Reverse((outage.is_needed, outage.since)));
            let needed = self.needed_instances(directory, &group, &outages);
            for (instance, outage) in outages {
                let is_needed = needed.contains(&instance);
                if is_needed != outage.is_needed {
                    self.set_pod_outage(directory, &instance, Some(PodOutage { is_needed, ..outage }), changes);
                }
            }
        }
    }

    fn needed_instances(
        &self,
        directory: &ServiceDirectory,
        group: &str,
        outages: &[(InstanceKey, PodOutage)],
    ) -> Vec<InstanceKey> {
        let percent = self.min_serving_percent(directory);
        let is_enough = |serving| can_hold(serving, outages.len(), percent);
        let serving = self.count_serving_peers(directory, group, is_enough);
        if is_enough(serving) {
            return Vec::new();
        }
        let is_alive = self.callable_instances(directory, group);
        let (instances, reserves): (Vec<_>, Vec<_>) = outages
            .iter()
            .filter_map(|(instance, outage)| {
                let reserve = Reserve {
                    phase: outage.phase,
                    is_alive: *is_alive.get(instance)?,
                };
                Some((instance, reserve))
            })
            .unzip();
        let positions = needed(&reserves, serving, percent).into_iter();
        positions.map(|position| instances[position].clone()).collect()
    }

    /// That of the service's readiness gate, if it has one.
    fn min_serving_percent(&self, directory: &ServiceDirectory) -> u8 {
        let first = self.instances(directory).next();
        let application = first
            .as_ref()
            .map_or("", |one| application_of(&directory.path, &one.name));
        let policy = self.gate_policy(directory, application);
        policy.map_or(DEFAULT_MIN_SERVING_PERCENT, |(_, policy)| policy.min_serving_percent)
    }

    /// The instances of a peer group that would get calls if it were not for their pods, each with whether it is alive.
    fn callable_instances(&self, directory: &ServiceDirectory, group: &str) -> BTreeMap<InstanceKey, bool> {
        let mut is_alive = BTreeMap::new();
        for entry in self.instances(directory) {
            let (Some(class), Some(address)) = (entry.class(), entry.address(&directory.path)) else {
                continue;
            };
            let overrides = OperatorOverrides {
                pod: PodStanding::InService,
                ..self.overrides(&directory.namespace, &directory.path, entry.version.slot)
            };
            if serving_status(class.facts, entry.liveness(), overrides).is_callable()
                && peer_group(class.kind, &entry.name, entry.protocol, entry.data) == group
            {
                let instance = InstanceKey::of_entry(&directory.path, &entry.name, &address);
                *is_alive.entry(instance).or_default() |= entry.liveness() == Liveness::Alive;
            }
        }
        is_alive
    }
}

#[cfg(test)]
mod tests {
    use super::PodPhase::{Failing, Gone, Starting, Stranded};
    use super::*;

    const SLEEPING: PodPhase = PodPhase::Terminating { is_ready: true };
    const STOPPING: PodPhase = PodPhase::Terminating { is_ready: false };

    #[test]
    fn a_service_keeps_the_instances_that_are_most_likely_to_work() {
        let cases: [(&[PodPhase], usize, &[usize]); 11] = [
            (&[SLEEPING, Failing, Starting, Gone], 1, &[]),
            (&[Starting, SLEEPING, SLEEPING], 0, &[1]),
            (&[Starting; 9], 1, &[]),
            (&[Starting; 8], 0, &[0, 1]),
            (&[Failing; 3], 1, &[]),
            (&[Failing; 7], 1, &[0]),
            (&[Failing; 8], 0, &[0, 1]),
            (&[Starting, Failing], 0, &[1]),
            (&[Gone, STOPPING, Starting], 0, &[2]),
            (&[Gone, Gone], 0, &[0]),
            (&[STOPPING], 0, &[0]),
        ];
        for (phases, serving, expected) in cases {
            let reserves = Vec::from_iter(phases.iter().map(|&phase| Reserve { phase, is_alive: true }));
            assert_eq!(needed(&reserves, serving, 25), expected, "{phases:?} beside {serving}");
        }
    }

    #[test]
    fn a_last_instance_that_is_gone_stays_only_while_it_renews() {
        for (phase, is_listed) in [(Gone, false), (STOPPING, false), (SLEEPING, true), (Stranded, true)] {
            let silent = Reserve { phase, is_alive: false };
            assert_eq!(!needed(&[silent], 0, 25).is_empty(), is_listed, "{phase:?}");
        }
    }
}
