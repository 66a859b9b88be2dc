//! Prunes Dubbo's metadata revisions, and warns before one that is in use is deleted. The catalog decides what is in
//! use. That takes all instances, because the caller's scopes may hide the ones that would break.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_access::Caller;
use orana_api::changes::ChangeResult;
use orana_api::configs::DeleteConfigs;
use orana_api::{Message, TimeSpan, message};
use orana_catalog::{ConfigId, MAX_CONFIG_BYTES, View};
use orana_core::audit::AuditEvent;
use orana_kernel::Blocking;
use orana_member::wall_time;
use orana_transport::{ApiError, ApiResult, parse_namespace};

use crate::Configs;
use crate::editing::MAX_DELETIONS;
use crate::planned_change::{ChangeOptions, PlannedChange, PlannedWrite};
use crate::versions::content_size;

/// The deletions of as many of the `unused` revisions as fit into one change, among those that the caller may delete.
fn plan_pruning(view: &View, caller: &Caller, unused: &[ConfigId]) -> ApiResult<Vec<PlannedWrite>> {
    let permitted = unused.iter().filter(|id| view.shows_content(caller, id));
    let mut writes = Vec::new();
    let mut bytes = 0;
    for id in permitted.take(MAX_DELETIONS) {
        let config = view.config(id)?;
        bytes += content_size(config.version());
        if bytes > MAX_CONFIG_BYTES {
            break;
        }
        writes.push(PlannedWrite::new(&config, None));
    }
    Ok(writes)
}

impl Configs {
    pub(crate) async fn prune_revisions(
        self: &Arc<Self>,
        caller: &Caller,
        request: DeleteConfigs,
        min_age: TimeSpan,
    ) -> ApiResult<ChangeResult> {
        if !request.configs.is_empty() {
            let reason = "specify either `configs` or `unused_revisions_older_than`";
            return Err(ApiError::field("configs", reason));
        }
        let namespace = parse_namespace("namespace", &request.namespace)?;
        if !caller.may_use_namespace(&namespace) {
            return Err(caller.reject_foreign(&namespace).into());
        }
        let unused = self
            .kernel
            .unused_revisions(caller, namespace, wall_time() - min_age.0)
            .await?;
        let view = self.kernel.view(caller).await?;
        let (searched, planner) = (view.clone(), caller.clone());
        let writes = self
            .run_job(caller, move |_, _| plan_pruning(&searched, &planner, &unused))
            .await?;
        let event = AuditEvent::ConfigsDeleted(writes.iter().map(|write| write.id.to_name()).collect());
        let options = ChangeOptions::new(request.dry_run, None, request.reason);
        self.publish(view, caller, PlannedChange::new(event, writes), &options)
            .await
    }

    /// A warning for each revision that `writes` delete while an instance names it.
    pub(crate) async fn warn_of_used_revisions(self: &Arc<Self>, writes: &[PlannedWrite]) -> ApiResult<Vec<Message>> {
        let deletions = writes
            .iter()
            .filter(|write| write.after.is_none() && write.id.may_be_metadata_document());
        let deleted = BTreeSet::from_iter(deletions.map(|write| write.id.clone()));
        if deleted.is_empty() {
            return Ok(Vec::new());
        }
        let warn = |id: ConfigId| {
            message!(
                RevisionInUse,
                "instances of `{application}` use the metadata revision `{revision}`; without it, consumers that start \
                     later cannot call them",
                application = id.data_id,
                revision = id.group
            )
        };
        Ok(self
            .kernel
            .revisions_in_use(deleted)
            .await?
            .into_iter()
            .map(warn)
            .collect())
    }
}
