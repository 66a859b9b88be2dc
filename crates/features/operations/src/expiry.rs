//! Ends the things that have a time: drains, temporary changes, and records that are no longer needed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_core::Timestamp;
use orana_core::audit::AuditEvent;
use orana_state::audit::AuditNote;
use orana_state::{Command, CommandAction};
use orana_transport::ApiResult;

use crate::Operations;
use crate::deployments::{DrainRecord, drain_id, end_of_drain};

const INTERVAL: Duration = Duration::from_millis(500);
const ROUNDS_PER_MINUTE: u64 = 120;
/// Limits the writes that clean up after the readiness gates of one namespace.
const DEPARTURES_PER_MINUTE: usize = 500;

impl Operations {
    /// Each member keeps its own observations. Only the leader writes.
    pub(crate) async fn expire(self: &Arc<Self>) {
        for round in 1u64.. {
            tokio::time::sleep(INTERVAL).await;
            let (drains, revision) = self
                .member
                .read(|state| (DrainRecord::unrestricted(state).drains, state.zxid()));
            self.deregistrations.prune(&drains, revision);
            self.revision_clock.record(revision.0, Instant::now());
            let now = self.member.expiry_time();
            let is_in_charge = self.kernel.members().is_in_charge();
            if is_in_charge && let Err(error) = self.end_changes(&drains, now).await {
                tracing::debug!(%error, "cannot end a drain or a temporary change; retrying");
            }
            self.observe_drains(&drains).await;
            if !round.is_multiple_of(ROUNDS_PER_MINUTE) {
                continue;
            }
            if is_in_charge {
                self.remove_old_records(now);
                if let Err(error) = self.remove_ended_mutes(now).await {
                    tracing::debug!(%error, "cannot remove the mutes that have ended; retrying");
                }
            }
        }
    }

    fn remove_old_records(&self, now: Timestamp) {
        for removal in self
            .member
            .read(|state| state.expired_departures(now, DEPARTURES_PER_MINUTE))
        {
            self.member
                .submit_and_forget(Command::of_server(CommandAction::WriteRecord(removal)));
        }
    }

    async fn end_changes(&self, drains: &[DrainRecord], now: Timestamp) -> ApiResult<()> {
        for drain in drains {
            if let Some(reason) = self.drain_end_reason(drain, now).await? {
                let removal = DrainRecord::removal(&drain.id()).expecting(drain.changed);
                let mut change = end_of_drain(&*self.catalog.unrestricted_view().await?, &drain.id(), removal);
                let event = AuditEvent::DrainEnded(drain_id(&drain.id()));
                change.note = Some(AuditNote::new(event, Some(reason)));
                // A rejection means that an operator has just changed or ended the drain.
                self.member
                    .propose(Command::of_server(CommandAction::Audited(change.into())))
                    .await?;
            }
        }
        Ok(())
    }
}
