//! Moves a rollout to its next state. One audited command changes its record and its canary release together, and is
//! rejected if either has changed since they were read.

use orana_api::rollouts::{Rollout, RolloutState};
use orana_api::{Message, message};
use orana_catalog::{Audience, CanaryRelease, Config, ConfigWrite, Records, StageAudience};
use orana_core::audit::{AuditEvent, RolloutStep};
use orana_member::wall_time;

use super::listeners::{Participant, StageableListeners};
use super::manual_stage::promotion_write;
use super::neighbors::{Neighbors, claim_choice};
use super::record::OpenRollout;
use super::stages::{enter_stage, next_stage};
use crate::planned_change::PlannedChange;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Transition {
    Advance,
    Pause(Message),
    Resume,
    Complete,
    RollBack(Message),
    Abort,
    /// Records that another write has ended the rollout.
    Supersede,
}

impl Transition {
    /// What follows the current stage.
    pub(super) fn next_stage(rollout: &Rollout) -> Transition {
        if rollout.stage + 1 < rollout.stages.len() || rollout.stage_started_at().is_none() {
            Transition::Advance
        } else {
            Transition::Complete
        }
    }

    /// `None` for the completion, which has an audit event of its own because it can be undone.
    fn step(&self) -> Option<RolloutStep> {
        Some(match self {
            Transition::Advance => RolloutStep::Advanced,
            Transition::Pause(_) => RolloutStep::Paused,
            Transition::Resume => RolloutStep::Resumed,
            Transition::RollBack(_) => RolloutStep::RolledBack,
            Transition::Abort => RolloutStep::Aborted,
            Transition::Supersede => RolloutStep::Superseded,
            Transition::Complete => return None,
        })
    }
}

/// Gives the release another audience, or removes it.
fn rewrite(config: &Config, release: &CanaryRelease, audience: Option<StageAudience>) -> ConfigWrite {
    ConfigWrite {
        id: config.id.clone(),
        version: audience.as_ref().map(|_| release.stored.version.clone()),
        audience: Some(audience.map_or_else(|| release.audience.clone(), Audience::Stage)),
        named: Some(release.named.clone()),
        expected: Some(release.changed),
    }
}

/// Updates the record in `open`, and returns the writes. One command publishes the content and removes the release, so the
/// canaries never fall back to the previous content in between.
pub(super) fn plan_transition(
    records: &Records,
    open: &mut OpenRollout,
    transition: Transition,
    listeners: &StageableListeners,
) -> PlannedChange {
    let now = wall_time();
    let current = open.current();
    let release = open.release().cloned();
    let config = &open.config;
    let rollout = &mut open.record.rollout;
    let event = match transition.step() {
        Some(step) => AuditEvent::RolloutChanged {
            config: config.id.to_name(),
            step,
        },
        None => AuditEvent::RolloutCompleted(config.id.to_name()),
    };
    let mut change = PlannedChange::new(event, Vec::new());
    match (&transition, config.staged()) {
        (Transition::Pause(_), _) => {}
        (Transition::Advance | Transition::Resume, Some((release, previous))) => {
            // Another account may still listen at the host of a participant that has left.
            rollout
                .instances
                .retain(|one| listeners.reports.contains_key(&Participant::of(one)));
            let neighbors = Neighbors::read(records, rollout, now);
            let mut audience = previous.clone();
            if transition == Transition::Advance {
                (*rollout, audience) = next_stage(rollout, previous, &listeners.hosts, &neighbors, now);
            } else {
                enter_stage(rollout, &mut audience, &listeners.hosts, &neighbors, now);
            }
            change.records.push(claim_choice(records, &config.id.namespace));
            if audience != *previous {
                change.canary_writes.push(rewrite(config, release, Some(audience)));
            }
        }
        _ => match &release {
            Some(release) => {
                // A Nacos client may have added a release by address to one by label.
                change.end_canary_release(config);
                for ending in change
                    .canary_writes
                    .iter_mut()
                    .filter(|one| one.audience.as_ref() == Some(&release.audience))
                {
                    ending.expected = Some(release.changed);
                }
                if transition == Transition::Complete {
                    change.promoted = Some(release.audience.clone());
                    change.writes.push(promotion_write(config, release));
                }
            }
            None => {
                let leftover = config.overtaken.iter();
                change
                    .canary_writes
                    .extend(leftover.map(|release| rewrite(config, release, None)));
            }
        },
    }
    (rollout.state, rollout.cause) = match transition {
        Transition::Advance | Transition::Resume => (RolloutState::Running, None),
        Transition::Pause(cause) => (RolloutState::Paused, Some(cause)),
        Transition::Complete => (RolloutState::Completed, None),
        Transition::RollBack(cause) => (RolloutState::RolledBack, Some(cause)),
        Transition::Abort => (
            RolloutState::Aborted,
            Some(message!(RolloutAborted, "an operator aborted it")),
        ),
        Transition::Supersede => (current.state, current.cause),
    };
    rollout.since = now;
    change.records.push(open.write());
    change
}

/// The reason in the audit log for a step without one. History and webhooks show no other details.
pub(super) fn describe_step(rollout: &Rollout) -> String {
    match (&rollout.cause, rollout.state, rollout.stages.get(rollout.stage)) {
        (Some(cause), ..) => cause.text.clone(),
        (None, RolloutState::Running, Some(stage)) => format!(
            "stage {} of {}, instances: {}",
            rollout.stage + 1,
            rollout.stages.len(),
            stage.instances
        ),
        _ => match &rollout.reason {
            Some(reason) => format!("rollout by {}: {reason}", rollout.by),
            None => format!("rollout by {}", rollout.by),
        },
    }
}
