//! Promotes a canary release. One command publishes the content and removes the release, so the canary's clients
//! never fall back to the old content in between.

use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::ChangeResult;
use orana_api::configs::PromoteCanaryRelease;
use orana_api::{ProblemCode, message};
use orana_catalog::{Access, Config, ConfigPatch};
use orana_core::audit::AuditEvent;
use orana_transport::{ApiError, ApiResult};

use crate::Configs;
use crate::canary::require_release;
use crate::editing::Precondition;
use crate::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use crate::validation::syntax_of;
use crate::versions::etag;

fn plan_promotion(config: &Config, request: &PromoteCanaryRelease, caller: &Caller) -> ApiResult<PlannedChange> {
    let data_id = config.id.display_data_id();
    let release = require_release(config)?;
    if let Some(known) = &request.canary_etag
        && !Precondition::Matches(known).holds(Some(&etag(release.changed)))
    {
        let cause = message!(
            CanaryChanged,
            "the canary release of `{data_id}` has changed; review it again",
            data_id = data_id
        );
        return Err(ApiError::new(ProblemCode::PreconditionFailed, cause));
    }

    let mut patch = ConfigPatch::default();
    if config.current.is_none() && release.named.format.is_none() {
        patch.attributes.format = Some(syntax_of(&data_id, "").to_owned());
    }
    let write = PlannedWrite::new(config, Some(patch.apply(Some(&release.stored.version))));
    if let Some(known) = &request.if_match {
        Precondition::Matches(known).check(&write, caller)?;
    } else if config.changed > release.stored.created {
        return Err(ApiError::conflict(message!(
            CanaryOutdated,
            "`{data_id}` was published again during its canary release; merge both, or send `If-Match` to overwrite it",
            data_id = data_id
        )));
    }

    let mut change = PlannedChange::new(AuditEvent::CanaryPromoted(config.id.to_name()), vec![write]);
    change.allows_invalid_rules = request.force;
    change.promoted = Some(release.audience.clone());
    change.end_canary_release(config);
    for ending in &mut change.canary_writes {
        if ending.audience == change.promoted {
            // After a concurrent update, the promotion would move the canary's clients back to older content.
            ending.expected = Some(release.changed);
        }
    }
    Ok(change)
}

impl Configs {
    /// Publishes the content of the canary release to all clients, and ends the release.
    pub async fn promote_canary_release(
        self: &Arc<Self>,
        caller: &Caller,
        request: PromoteCanaryRelease,
    ) -> ApiResult<ChangeResult> {
        // A viewer may ask for a dry run. `publish` checks the permission to write.
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let change = plan_promotion(&view.config(&id)?, &request, caller)?;
        let options = ChangeOptions::new(request.dry_run, request.revert_after, request.reason);
        let result = self.publish(view, caller, change, &options).await?;
        if !request.dry_run
            && let Err(error) = self.discard_draft(caller, &id).await
        {
            tracing::debug!(%error, "a canary release is promoted, but its draft could not be deleted");
        }
        Ok(result)
    }
}
