//! Staged rollouts. A rollout is a canary release whose audience grows, plus a record of its progress.
//!
//! ```text
//!  start.rs ─▶ record.rs ◀─ controller.rs, at the leader: checks.rs ─▶ decision.rs ─▶ transition.rs, with stages.rs
//!                                                            an operator's action ──┘
//!
//!  checks.rs reads counters with request_counts.rs, and decision.rs compares them with error_ratio.rs.
//! ```
//!
//! All evidence is in the replicated record, so a new leader continues where the previous one stopped.

mod checks;
mod controller;
mod decision;
mod error_ratio;
mod listeners;
mod neighbors;
mod policy;
mod record;
mod recovery;
mod request_counts;
mod stages;
mod start;
mod transition;

use std::cmp::Reverse;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::rollouts::{
    ChangeRollout, GetRollout, ListRollouts, Rollout, RolloutAction, RolloutDetails, RolloutList, RolloutState,
};
use orana_api::{ProblemCode, message};
use orana_catalog::{Access, Audience, ConfigId, View, text_of};
use orana_kernel::Blocking;
use orana_kernel::masking::{mask_text, sees_config_secrets};
use orana_transport::{ApiError, ApiResult};

use self::record::{OpenRollout, RolloutRecord, stored_rollouts};
use self::transition::{PlannedTransition, Transition};
use crate::Configs;
use crate::versions::unified_diff;

pub(crate) use self::record::rollout_state;
pub use self::record::stopped_rollouts;

const MAX_LISTED: usize = 1_000;
/// The leader may record a check while an operator's action is on its way, and a pipeline may start many rollouts at once.
const MAX_ATTEMPTS: usize = 32;

fn open(view: &View, id: &ConfigId) -> ApiResult<OpenRollout> {
    OpenRollout::read(view, id)?.ok_or_else(|| {
        ApiError::not_found(message!(
            UnknownRollout,
            "`{data_id}` has had no rollout in the past week",
            data_id = id.display_data_id()
        ))
    })
}

fn requested_transition(rollout: &Rollout, request: &ChangeRollout) -> ApiResult<Transition> {
    if !rollout.state.is_active() || request.id.is_some_and(|id| id != rollout.id) {
        return Err(ApiError::conflict(message!(
            RolloutEnded,
            "this rollout of `{data_id}` has ended",
            data_id = rollout.config.data_id
        )));
    }
    Ok(match request.action {
        RolloutAction::Pause => Transition::Pause(message!(RolloutPausedByOperator, "an operator paused it")),
        RolloutAction::Resume if rollout.state != RolloutState::Paused => {
            return Err(ApiError::conflict(message!(
                RolloutNotPaused,
                "the rollout of `{data_id}` is not paused",
                data_id = rollout.config.data_id
            )));
        }
        RolloutAction::Resume => Transition::Resume,
        RolloutAction::Advance => Transition::next_stage(rollout),
        RolloutAction::Promote => Transition::Complete,
        RolloutAction::Abort => Transition::Abort,
    })
}

/// The content before the rollout and its new content, if the history still has the latter.
fn contents(view: &View, id: &ConfigId, record: &RolloutRecord) -> ApiResult<Option<[String; 2]>> {
    let mut changes = view.canary_history(id)?.into_iter();
    let own = changes.find(|change| matches!(change.audience, Audience::Stage(_)) && change.zxid > record.rollout.id);
    let base = view
        .history(id)?
        .into_iter()
        .find(|entry| entry.zxid <= record.rollout.id);
    let before = text_of(base.as_ref().and_then(|entry| entry.version.as_ref())).into_owned();
    Ok(own.map(|change| [before, change.version.content.display().into_owned()]))
}

impl Configs {
    /// Shows the latest rollout of a config.
    pub async fn get_rollout(self: &Arc<Self>, caller: &Caller, request: GetRollout) -> ApiResult<RolloutDetails> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let open = open(&view, &id)?;
        let mut details = RolloutDetails {
            rollout: open.current(),
            content: None,
            diff: None,
        };
        if request.content
            && let Some([before, after]) = contents(&view, &id, &open.record)?
        {
            let sees_secrets = sees_config_secrets(caller, &id);
            let comparing = self.run_job(caller, move |_, _| {
                details.diff = Some(unified_diff(&before, &after, sees_secrets));
                details.content = Some(mask_text(&after, sees_secrets).into_owned());
                Ok(details)
            });
            return comparing.await;
        }
        Ok(details)
    }

    /// Lists the rollouts that are in progress or have ended in the past week.
    pub async fn list_rollouts(self: &Arc<Self>, caller: &Caller, request: ListRollouts) -> ApiResult<RolloutList> {
        let view = self.kernel.view(caller).await?;
        self.run_job(caller, move |_, caller| {
            let namespace = request.namespace.as_ref();
            let mut stored = stored_rollouts(view.records(), namespace);
            stored.retain(|(id, _)| view.shows_content(caller, id));
            stored.sort_by_key(|(_, record)| Reverse(record.changed));
            let mut rollouts = Vec::new();
            for (id, _) in stored.iter().take(MAX_LISTED) {
                rollouts.push(Rollout {
                    instances: Vec::new(),
                    ..open(&view, id)?.current()
                });
            }
            rollouts.sort_by_key(|rollout| (!rollout.state.is_active(), Reverse(rollout.id)));
            Ok(RolloutList {
                revision: view.revision,
                rollouts,
            })
        })
        .await
    }

    /// Pauses, resumes, advances, promotes or aborts a rollout.
    pub async fn change_rollout(self: &Arc<Self>, caller: &Caller, request: ChangeRollout) -> ApiResult<Rollout> {
        self.retry_on_conflict(|| self.try_change_rollout(caller, &request))
            .await
    }

    /// Repeats an operator's action that lost to a write of the controller, which also updates ended rollouts.
    async fn retry_on_conflict<T, F>(&self, attempt: impl Fn() -> F) -> ApiResult<T>
    where
        F: Future<Output = ApiResult<T>>,
    {
        let mut attempts = 1;
        loop {
            match attempt().await {
                Err(error) if error.code() == ProblemCode::PreconditionFailed && attempts < MAX_ATTEMPTS => {
                    attempts += 1;
                    self.kernel.catch_up().await?;
                }
                result => return result,
            }
        }
    }

    async fn try_change_rollout(self: &Arc<Self>, caller: &Caller, request: &ChangeRollout) -> ApiResult<Rollout> {
        let (view, id) = self.open_config(caller, &request.config, Access::Write).await?;
        let mut open = open(&view, &id)?;
        let transition = requested_transition(&open.current(), request)?;
        if request.time_only {
            open.record.rollout.policy.time_only = Some(true);
        }
        let mut listeners = listeners::StageableListeners::default();
        if matches!(transition, Transition::Resume | Transition::Advance) {
            listeners = self.stageable_listeners(&view, &open).await;
            if let Some(late_member) = listeners.late_member.take() {
                return Err(late_member.into());
            }
        }
        let planned = PlannedTransition::new(&view, open, transition, &listeners, request.reason.as_deref())?;
        let revision = self.kernel.commit_configs(caller, planned.note, planned.plan).await?;
        Ok(Rollout {
            revision,
            ..planned.rollout
        })
    }
}
