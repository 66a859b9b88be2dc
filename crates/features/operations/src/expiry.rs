//! Ends the things that have a time: drains, temporary changes, and records that are no longer needed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_api::ProblemCode;
use orana_catalog::{Author, CatalogError, ConfigPlan};
use orana_core::Timestamp;
use orana_core::audit::AuditEvent;
use orana_kernel::record_change;
use orana_state::audit::AuditNote;
use orana_state::system::RecordRef;
use orana_state::{Area, Command, CommandAction, RecordWrite, State, Zxid};
use orana_transport::{ApiError, ApiResult};

use crate::Operations;
use crate::configs::{drafts, plan_undo};
use crate::deployments::{DrainRecord, drain_id, end_of_drain};

const INTERVAL: Duration = Duration::from_millis(500);
const ROUNDS_PER_MINUTE: u64 = 120;
/// Limits the writes that clean up after the readiness gates of one namespace.
const DEPARTURES_PER_MINUTE: usize = 500;

/// A record whose data are the time at which it is due.
pub(crate) struct Timer {
    /// The command that has created it.
    pub(crate) created: Zxid,
    pub(crate) due_at: Timestamp,
    pub(crate) removal: RecordWrite,
}

impl Timer {
    /// The write of a new timer.
    pub(crate) fn start(area: Area, name: &str, due_at: Timestamp) -> RecordWrite {
        RecordWrite::new(area, &[name], Some(due_at.to_string().into())).expecting(Zxid(0))
    }

    /// A timer that cannot be read is never due.
    pub(crate) fn all(state: &State, area: Area) -> Vec<Timer> {
        let decode = |record: RecordRef<'_>| Timer {
            created: record.created,
            due_at: String::from_utf8_lossy(record.data).parse().unwrap_or(Timestamp::MAX),
            removal: RecordWrite::new(area, &[record.name], None),
        };
        state.records(area, &[]).map(decode).collect()
    }
}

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

    fn due_timers(&self, area: Area, now: Timestamp) -> Vec<Timer> {
        let mut timers = self.member.read(|state| Timer::all(state, area));
        timers.retain(|timer| timer.due_at <= now);
        timers
    }

    fn remove_old_records(&self, now: Timestamp) {
        let mut removals = self.member.read(|state| drafts::old_drafts(state, now));
        removals.extend(
            self.member
                .read(|state| state.expired_departures(now, DEPARTURES_PER_MINUTE)),
        );
        let expired_keys = self.due_timers(Area::IdempotencyKeys, now);
        removals.extend(expired_keys.into_iter().map(|timer| timer.removal));
        for removal in removals {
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
        for timer in self.due_timers(Area::Reverts, now) {
            match self.revert(&timer).await {
                Ok(()) => {}
                Err(error) if error.code() == ProblemCode::Unavailable => return Err(error),
                Err(error) => self.give_up_revert(timer, &error).await?,
            }
        }
        Ok(())
    }

    async fn revert(&self, timer: &Timer) -> ApiResult<()> {
        let mut plan = ConfigPlan::default();
        let (event, account) = {
            let view = self.catalog.unrestricted_view().await?;
            let state = view.state().clone();
            let undo = plan_undo(&view, timer.created, AuditEvent::ChangeReverted)?;
            undo.add_to(&mut plan, &view)?;
            (
                undo.event,
                state
                    .audit_entry(timer.created)
                    .map(|entry| entry.user)
                    .unwrap_or_default(),
            )
        };
        let note = AuditNote::new(event, Some("its duration has elapsed"));
        match self.catalog.commit(Author::ServerFor(&account), note, plan).await {
            // A text has just changed. The next round plans the revert again.
            Ok(_) | Err(CatalogError::Replaced(_)) => Ok(()),
            // It is tried again, but one account's lack of space must not hold up the reverts of the others.
            Err(CatalogError::Unavailable(error)) if error.is_out_of_space() => {
                tracing::debug!(change = timer.created.0, %error, "cannot revert a temporary change yet");
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Removes the timer, with the reason in the audit log.
    async fn give_up_revert(&self, timer: Timer, error: &ApiError) -> ApiResult<()> {
        let id = timer.created.0;
        tracing::warn!(change = id, reason = %error, "a temporary change was not reverted");
        let mut change = record_change([timer.removal]);
        let event = AuditEvent::RevertFailed { revision: id };
        change.note = Some(AuditNote::new(event, Some(&error.to_string())));
        self.member
            .propose(Command::of_server(CommandAction::Audited(change.into())))
            .await?;
        Ok(())
    }
}
