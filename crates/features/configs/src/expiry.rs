//! Reverts temporary changes when their time is over, and deletes old drafts and idempotency keys.

use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::ProblemCode;
use orana_catalog::{Author, CatalogError, ConfigPlan, FeatureRecord, Records};
use orana_core::audit::AuditEvent;
use orana_core::{Revision, Timestamp};
use orana_kernel::intervals::{CLEANUP_INTERVAL, EXPIRY_INTERVAL};
use orana_kernel::{SystemCaller, record_change};
use orana_state::audit::AuditNote;
use orana_state::system::RecordRef;
use orana_state::{Area, CommandAction, Record, RecordWrite};
use orana_transport::{ApiError, ApiResult, shorten};
use serde::{Deserialize, Serialize};

use crate::Configs;
use crate::drafts::old_drafts;
use crate::undo::plan_undo;

const IDEMPOTENCY_PERIOD: Duration = Duration::from_hours(24);

/// Marks the change that created this record as temporary. Its name is random.
#[derive(Serialize, Deserialize)]
pub(crate) struct RevertTimer {
    pub(crate) due_at: Timestamp,
}

/// A [`RevertTimer`] as it is stored.
pub(crate) struct DueRevert {
    /// The change to revert.
    pub(crate) created: Revision,
    pub(crate) due_at: Timestamp,
    pub(crate) removal: RecordWrite,
}

/// Remembers that the change that created this record has used an `Idempotency-Key`. Its name is `USER KEY`.
#[derive(Serialize, Deserialize)]
pub(crate) struct IdempotencyKey {}

impl Record for RevertTimer {
    const AREA: Area = Area::Reverts;
    const VERSION: u8 = 1;
}

impl FeatureRecord for RevertTimer {
    /// A timer holds only a revision and a time.
    fn is_visible(_: &Records, _: &Caller, _: &[&str], _: &[u8]) -> bool {
        true
    }
}

impl Record for IdempotencyKey {
    const AREA: Area = Area::IdempotencyKeys;
    const VERSION: u8 = 1;
}

impl FeatureRecord for IdempotencyKey {
    fn is_visible(_: &Records, caller: &Caller, key: &[&str], _: &[u8]) -> bool {
        key.iter()
            .all(|name| name.starts_with(&IdempotencyKey::name(caller, "")))
    }
}

impl IdempotencyKey {
    pub(crate) fn name(caller: &Caller, key: &str) -> String {
        let user = caller.account().map_or("", |_| caller.name());
        shorten(&format!("{user} {key}"))
    }
}

impl DueRevert {
    /// Leaves out a timer that cannot be read, so its change stays.
    pub(crate) fn all(records: &Records) -> Vec<DueRevert> {
        let decode = |record: RecordRef<'_>| {
            Some(DueRevert {
                created: record.created,
                due_at: RevertTimer::from_bytes(&[record.name], record.data).ok()?.due_at,
                removal: RevertTimer::delete(&[record.name]),
            })
        };
        records.entries::<RevertTimer>().filter_map(decode).collect()
    }
}

impl Configs {
    /// Only the leader writes.
    pub(crate) async fn expire(self: Arc<Self>, system: SystemCaller) {
        let mut cleaned_at = tokio::time::Instant::now();
        loop {
            tokio::time::sleep(EXPIRY_INTERVAL).await;
            if !self.kernel.members().is_in_charge() {
                continue;
            }
            let now = system.member().expiry_time();
            if let Err(error) = revert_due_changes(&system, now).await {
                tracing::debug!(%error, "cannot revert a temporary change; retrying");
            }
            if cleaned_at.elapsed() >= CLEANUP_INTERVAL {
                cleaned_at = tokio::time::Instant::now();
                for removal in old_records(&system.records(), now) {
                    system.submit(CommandAction::WriteRecord(removal));
                }
            }
        }
    }
}

fn old_records(records: &Records, now: Timestamp) -> Vec<RecordWrite> {
    let keys = records.entries::<IdempotencyKey>();
    let old_keys = keys.filter(|key| now - key.created_at >= IDEMPOTENCY_PERIOD);
    let mut removals = old_drafts(records, now);
    removals.extend(old_keys.map(|key| IdempotencyKey::delete(&[key.name])));
    removals
}

async fn revert_due_changes(system: &SystemCaller, now: Timestamp) -> ApiResult<()> {
    let mut timers = DueRevert::all(&system.records());
    timers.retain(|timer| timer.due_at <= now);
    for timer in timers {
        match revert(system, &timer).await {
            Ok(()) => {}
            Err(error) if error.code() == ProblemCode::Unavailable => return Err(error),
            Err(error) => give_up_revert(system, timer, &error).await?,
        }
    }
    Ok(())
}

async fn revert(system: &SystemCaller, timer: &DueRevert) -> ApiResult<()> {
    let mut plan = ConfigPlan::default();
    let (event, account) = {
        let view = system.view().await?;

        let undo = plan_undo(&view, timer.created, AuditEvent::ChangeReverted)?;
        undo.add_to(&mut plan, &view)?;
        (
            undo.event,
            view.state()
                .audit_entry(timer.created)
                .map(|entry| entry.user)
                .unwrap_or_default(),
        )
    };
    let note = AuditNote::new(event, Some("its duration has elapsed"));
    match system.catalog().commit(Author::ServerFor(&account), note, plan).await {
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
async fn give_up_revert(system: &SystemCaller, timer: DueRevert, error: &ApiError) -> ApiResult<()> {
    let id = timer.created;
    tracing::warn!(change = %id, reason = %error, "a temporary change was not reverted");
    let mut change = record_change([timer.removal]);
    let event = AuditEvent::RevertFailed { revision: id };
    change.note = Some(AuditNote::new(event, Some(&error.to_string())));
    system.propose(CommandAction::Audited(change.into())).await?;
    Ok(())
}
