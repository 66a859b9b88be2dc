//! Keeps the rollouts of one namespace off each other's canaries, because the failure of a shared canary would be blamed
//! on both changes.
//!
//! A rollout chooses other hosts while it can. If a stage needs the canary of a running rollout, it waits: for an older
//! rollout until that one ends, and for a younger one until its stage has baked. So the oldest rollout never waits for long.

use std::collections::BTreeSet;

use orana_access::Caller;
use orana_api::rollouts::{Rollout, RolloutState};
use orana_api::{Message, message};
use orana_catalog::{FeatureRecord, Records, StageAudience};
use orana_core::{Revision, Timestamp};
use orana_state::{Area, Record, RecordWrite};
use serde::{Deserialize, Serialize};

use super::listeners::Participant;
use super::record::active_rollouts;

/// Written with each choice of canaries. Of two members that choose at the same time, one then has to choose again.
#[derive(Serialize, Deserialize)]
struct ChoiceRecord(Revision);

impl Record for ChoiceRecord {
    const AREA: Area = Area::CanaryChoices;
    const VERSION: u8 = 1;
}

impl FeatureRecord for ChoiceRecord {
    fn is_visible(_: &Records, caller: &Caller, key: &[&str], _: &[u8]) -> bool {
        key.iter().all(|namespace| caller.may_use_namespace(namespace))
    }
}

/// The instances of one rollout that are canaries of others, by host.
#[derive(Default)]
pub(super) struct Neighbors {
    /// They are no baseline.
    taken: BTreeSet<String>,
    /// The addresses of manual stages. Their records do not know when a direct publish has ended them.
    manual: BTreeSet<String>,
    /// A stage that needs one of these waits.
    blocking: BTreeSet<String>,
}

pub(super) fn waiting_cause() -> Message {
    message!(
        RolloutWaiting,
        "it is waiting for the rollout of another config, whose canaries it would share"
    )
}

/// Makes a command fail if another one has chosen canaries in the namespace since `records` were read.
pub(super) fn claim_choice(records: &Records, namespace: &str) -> RecordWrite {
    let latest = records.entry::<ChoiceRecord>(&[namespace]);
    let write = ChoiceRecord(records.revision()).put(&[namespace]);
    write.expecting(latest.map_or(Revision::ZERO, |record| record.changed))
}

impl Neighbors {
    pub(super) fn read(records: &Records, own: &Rollout, now: Timestamp) -> Neighbors {
        let mut others = active_rollouts(records, &own.config.namespace);
        others.retain(|other| other.config != own.config);
        Neighbors::among(&others, own, now)
    }

    fn among(others: &[Rollout], own: &Rollout, now: Timestamp) -> Neighbors {
        let participants = BTreeSet::from_iter(own.instances.iter().map(Participant::of));
        let age = |rollout: &Rollout| (rollout.id, rollout.config.group.clone(), rollout.config.data_id.clone());
        let mut neighbors = Neighbors::default();
        for other in others {
            neighbors
                .manual
                .extend(other.audience.iter().flat_map(|audience| audience.addresses.clone()));
            let bake = other.policy.bake_time().0.min(own.policy.bake_time().0);
            let is_baking = other.stage_started_at().is_some_and(|start| now < start + bake);
            let is_blocking = other.state == RolloutState::Running && (is_baking || age(other) < age(own));
            for canary in other.instances.iter().filter(|one| one.canary_since.is_some()) {
                if participants.contains(&Participant::of(canary)) {
                    neighbors.taken.insert(canary.host.clone());
                    neighbors.blocking.extend(is_blocking.then(|| canary.host.clone()));
                }
            }
        }
        neighbors
    }

    /// Whether a host should be chosen last.
    pub(super) fn avoid(&self, host: &str) -> bool {
        self.taken.contains(host) || self.manual.contains(host)
    }

    /// Takes the canaries of other rollouts out of the baseline, for the rest of the stage.
    pub(super) fn mark(&self, rollout: &mut Rollout) {
        for instance in &mut rollout.instances {
            instance.is_other_canary |= self.taken.contains(&instance.host);
        }
    }

    /// Whether the audience must not grow from `before` to `after` yet.
    pub(super) fn block(&self, before: &StageAudience, after: &StageAudience) -> bool {
        self.blocking
            .iter()
            .any(|host| after.includes(host) && !before.includes(host))
    }
}

#[cfg(test)]
mod tests {
    use super::super::decision::tests::{at, rollout};
    use super::*;

    #[test]
    fn a_stage_waits_for_an_older_rollout_and_for_the_bake_time_of_a_younger_one() {
        for (id, state, account, seconds, expected) in [
            (0, RolloutState::Running, None, 500, (true, true)),
            (9, RolloutState::Running, None, 99, (true, true)),
            (9, RolloutState::Running, None, 100, (true, false)),
            (0, RolloutState::Paused, None, 0, (true, false)),
            (0, RolloutState::Running, Some("bank"), 0, (false, false)),
        ] {
            let own = rollout(&["0:passed"], &["0:passed"]);
            let mut other = own.clone();
            (other.id, other.state) = (Revision(id), state);
            other.instances[0].account = account.map(str::to_owned);
            let neighbors = Neighbors::among(&[other], &own, at(seconds));
            let found = (neighbors.taken.contains("c0"), neighbors.blocking.contains("c0"));
            assert_eq!(found, expected, "{id} {state} at {seconds}");
        }
    }
}
