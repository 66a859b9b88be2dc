//! The task that follows the progress of all drains, and ends those whose time or process is over.

use std::sync::Arc;

use orana_core::audit::AuditEvent;
use orana_kernel::SystemCaller;
use orana_kernel::intervals::EXPIRY_INTERVAL;
use orana_state::CommandAction;
use orana_state::audit::AuditNote;
use orana_transport::ApiResult;

use super::{DrainRecord, drain_id, end_of_drain};
use crate::Deployments;

impl Deployments {
    /// Each member keeps its own observations. Only the leader writes.
    pub(crate) async fn follow_drains(self: Arc<Self>, system: SystemCaller) {
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            let records = system.records();
            let (drains, revision) = (DrainRecord::all(&records).drains, records.revision());
            drop(records);
            self.deregistrations.prune(&drains, revision);
            if self.kernel.members().is_in_charge()
                && let Err(error) = self.end_finished_drains(&system, &drains).await
            {
                tracing::debug!(%error, "cannot end a drain; retrying");
            }
            self.observe_drains(&drains).await;
        }
    }

    async fn end_finished_drains(&self, system: &SystemCaller, drains: &[DrainRecord]) -> ApiResult<()> {
        let now = system.member().expiry_time();
        for drain in drains {
            if let Some(reason) = self.drain_end_reason(system, drain, now).await? {
                let removal = DrainRecord::removal(&drain.id()).expecting(drain.changed);
                let mut change = end_of_drain(&system.view().await?, &drain.id(), removal);
                change.note = Some(AuditNote::new(
                    AuditEvent::DrainEnded(drain_id(&drain.id())),
                    Some(reason),
                ));
                // A rejection means that an operator has just changed or ended the drain.
                system.propose(CommandAction::Audited(change.into())).await?;
            }
        }
        Ok(())
    }
}
