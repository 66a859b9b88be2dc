//! Rollouts. An automatic one is canary content whose audience grows, plus a record of its progress. `manual_stage.rs` has
//! the one whose audience an operator chooses.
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
mod manual_stage;
mod neighbors;
mod policy;
mod record;
mod recovery;
mod request_counts;
mod stages;
mod start;
mod transition;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::rollouts::{
    ChangeRollout, GetRollout, ListRollouts, Rollout, RolloutAction, RolloutDetails, RolloutList, RolloutResult,
    RolloutState,
};
use orana_api::{ProblemCode, message};
use orana_catalog::{Access, ConfigId, View, text_of};
use orana_core::NamespaceId;
use orana_kernel::Blocking;
use orana_kernel::masking::{mask_text, sees_config_secrets};
use orana_transport::{ApiError, ApiResult};
use orana_wire::nacos::content_md5;

use self::manual_stage::check_promotion;
use self::record::{OpenRollout, stored_rollouts};
use self::transition::{Transition, describe_step, plan_transition};
use crate::Configs;
use crate::planned_change::ChangeOptions;
use crate::versions::unified_diff;

pub(crate) use self::record::rollout_state;
pub use self::record::stopped_rollouts;

const MAX_LISTED: usize = 1_000;
/// The leader may record a check while an operator's action is on its way, and a pipeline may start many rollouts at once.
const MAX_ATTEMPTS: usize = 32;

fn open(view: &View, id: &ConfigId) -> ApiResult<OpenRollout> {
    OpenRollout::latest(view, id)?.ok_or_else(|| {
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
            "this rollout of `{data_id}` has ended, or was replaced",
            data_id = rollout.config.data_id
        )));
    }
    let publishes = matches!(request.action, RolloutAction::Promote);
    if !publishes && (request.revert_after.is_some() || request.if_match.is_some()) {
        return Err(ApiError::field(
            "action",
            "only `promote` takes `revert_after` or `if_match`",
        ));
    }
    Ok(match request.action {
        RolloutAction::Pause | RolloutAction::Resume if rollout.audience.is_some() => {
            return Err(ApiError::conflict(message!(
                RolloutIsManual,
                "the rollout of `{data_id}` has a manual stage, which can only be promoted or aborted",
                data_id = rollout.config.data_id
            )));
        }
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
fn contents(view: &View, open: &OpenRollout) -> ApiResult<Option<[String; 2]>> {
    let (id, record) = (&open.config.id, &open.record);
    if let Some(release) = open.release().filter(|_| record.rollout.state.is_active()) {
        return Ok(Some(
            [open.config.version(), Some(&release.stored.version)].map(|one| text_of(one).into_owned()),
        ));
    }
    let mut changes = view.canary_history(id)?.into_iter();
    let own = changes
        .find(|change| change.zxid > record.rollout.id && content_md5(&change.version.content) == record.content_md5);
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
            && let Some([before, after]) = contents(&view, &open)?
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
            stored.sort_by_key(|(_, record)| Reverse(record.changed));
            // A Nacos beta release has no record.
            let released = view.configs_with_canary_release(namespace.map(NamespaceId::as_str));
            let mut ids = Vec::from_iter(released.into_iter().chain(stored.into_iter().map(|(id, _)| id)));
            let mut seen = BTreeSet::new();
            ids.retain(|id| view.shows_content(caller, id) && seen.insert(id.clone()));
            let mut rollouts = Vec::new();
            for id in ids.iter().take(MAX_LISTED) {
                let Some(open) = OpenRollout::latest(&view, id)? else {
                    continue;
                };
                rollouts.push(Rollout {
                    instances: Vec::new(),
                    ..open.current()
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
    pub async fn change_rollout(self: &Arc<Self>, caller: &Caller, request: ChangeRollout) -> ApiResult<RolloutResult> {
        self.retry_on_conflict(|| Box::pin(self.try_change_rollout(caller, &request)))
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

    async fn try_change_rollout(
        self: &Arc<Self>,
        caller: &Caller,
        request: &ChangeRollout,
    ) -> ApiResult<RolloutResult> {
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
        let is_promotion = transition == Transition::Complete;
        if let Some(release) = open.release().filter(|_| is_promotion) {
            check_promotion(&open.config, release, request.if_match.as_deref(), caller)?;
        }
        let is_manual = open.record.rollout.audience.is_some();
        let mut receivers = Vec::new();
        if is_manual && !is_promotion {
            receivers = self.describe_listeners(caller, &open.config).await;
            receivers.retain(|listener| listener.canary);
        }
        let mut change = plan_transition(view.records(), &mut open, transition, &listeners);
        // The content of an automatic rollout was reviewed at its start, but a Nacos client may have written a manual one.
        change.allows_invalid_rules = request.force || !is_manual;
        let mut rollout = open.record.rollout;
        let reason = request.reason.clone().unwrap_or_else(|| describe_step(&rollout));
        let options = ChangeOptions::new(request.dry_run, request.revert_after, Some(reason));
        let change = self.publish(view, caller, change, &options).await?;
        if is_manual
            && is_promotion
            && !request.dry_run
            && let Err(error) = self.discard_draft(caller, &id).await
        {
            tracing::debug!(%error, "a rollout is promoted, but its draft could not be deleted");
        }
        rollout.revision = change.revision;
        Ok(RolloutResult {
            change,
            rollout: Some(rollout),
            receivers,
        })
    }
}
