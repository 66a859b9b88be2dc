//! Ends the things that have a time: drains, temporary changes, and records that are no longer needed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_access::ENDED_SESSIONS;
use orana_member::unix_ms;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::{Command, CommandAction, RecordWrite, RefusalReason, Zxid, drain};

use crate::api::record_change;
use crate::drains::DrainRecord;
use crate::governance::{changes, drafts};
use crate::{AdminApi, ApiError};

/// The changes that are undone automatically. The change itself has created the record.
pub(crate) const REVERTS: &str = "reverts";
/// The `Idempotency-Key`s of recent changes. The change itself has created the record.
pub(crate) const REQUESTS: &str = "requests";
const INTERVAL: Duration = Duration::from_millis(500);
const ROUNDS_PER_MINUTE: u64 = 120;

/// A new record that is due at this time, in milliseconds since 1970.
pub(crate) fn timed_record(area: &str, name: &str, due_at: i64) -> RecordWrite {
    RecordWrite::new(&[area, name], Some(due_at.to_string().into())).expecting(Zxid(0))
}

/// The removal of each record that is due, and the command that has created it.
fn due_records(api: &AdminApi, area: &str, now: i64) -> Vec<(RecordWrite, Zxid)> {
    api.member.read(|state| {
        let due = state.records(&[area]).filter(|record| {
            String::from_utf8_lossy(record.data)
                .parse()
                .is_ok_and(|at: i64| at <= now)
        });
        due.map(|record| (RecordWrite::new(&[area, record.name], None), record.created))
            .collect()
    })
}

pub(crate) async fn run(api: &Arc<AdminApi>) {
    for round in 1u64.. {
        tokio::time::sleep(INTERVAL).await;
        let (drains, now) = (DrainRecord::all(api), unix_ms());
        let is_in_charge = api.member.is_leader() && api.member.has_majority();
        if is_in_charge && let Err(error) = end_changes(api, &drains, now).await {
            tracing::debug!(
                reason = error.detail,
                "cannot end a drain or a temporary change; retrying"
            );
        }
        api.drains.update(api, &drains).await;
        if round.is_multiple_of(ROUNDS_PER_MINUTE) {
            api.list_reads.prune(Instant::now());
            let _ = api.blocking(move |api| api.statistics.maintain(now)).await;
            if is_in_charge {
                drafts::remove_old(api, now);
            }
            for (removal, _) in [REQUESTS, ENDED_SESSIONS]
                .into_iter()
                .filter(|_| is_in_charge)
                .flat_map(|area| due_records(api, area, now))
            {
                api.member
                    .submit_and_forget(Command::of_server(CommandAction::WriteRecord(removal)));
            }
        }
    }
}

async fn end_changes(api: &Arc<AdminApi>, drains: &[DrainRecord], now: i64) -> Result<(), ApiError> {
    let note = |action: &str, subject: &str, reason: &str, is_refusal| AuditNote {
        action: action.into(),
        subject: subject.into(),
        reason: reason.into(),
        is_refusal,
    };
    for drain in drains {
        if let Some(reason) = drain.end_reason(api, now).await? {
            let removal = RecordWrite::new(&[drain::AREA, &drain.address], None).expecting(drain.changed);
            let change = drain.to_change(api, vec![removal]).await?;
            commit(api, change, note("end drain", &drain.address, reason, false)).await?;
        }
    }
    for (removal, id) in due_records(api, REVERTS, now) {
        let failure = match changes::reversal(api, id) {
            Ok((subject, mut change)) => {
                change.records.push(removal.clone());
                match commit(api, change, note("revert", &subject, "its time is over", false)).await? {
                    // A text has just changed. The next round plans the revert again.
                    Some(RefusalReason::BadVersion) => None,
                    refusal => refusal.map(ApiError::from),
                }
            }
            Err(error) => Some(error),
        };
        match failure {
            Some(error) if error.status.is_server_error() => return Err(error),
            Some(error) => {
                tracing::warn!(
                    change = id.0,
                    reason = error.detail,
                    "a temporary change was not reverted"
                );
                commit(
                    api,
                    record_change([removal]),
                    note("revert", &id.0.to_string(), &error.detail, true),
                )
                .await?;
            }
            None => {}
        }
    }
    Ok(())
}

async fn commit(api: &AdminApi, change: AuditedChange, note: AuditNote) -> Result<Option<RefusalReason>, ApiError> {
    let action = CommandAction::Audited(Box::new(AuditedChange { note, ..change }));
    Ok(api.member.propose(Command::of_server(action)).await?.result.err())
}
