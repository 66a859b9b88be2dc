//! Unpublished texts, one for each author and configuration. Other users learn only the authors of recent
//! drafts, so that two operators do not edit one text without knowing.

use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::configs::{DeleteDraft, Draft, DraftStatus, GetDraft, PutDraft};
use orana_api::{Written, message};
use orana_catalog::{Access, ConfigId, CorruptRecord};
use orana_core::Timestamp;
use orana_kernel::wait_for_turn;
use orana_member::wall_time;
use orana_state::system::RecordRef;
use orana_state::{Area, Command, CommandAction, Record, RecordWrite, State};
use orana_transport::{ApiError, ApiResult};
use serde::{Deserialize, Serialize};

use crate::Operations;

const MAX_DRAFTS: usize = 500;
const MAX_DRAFTS_OF_AUTHOR: usize = 20;
const MAX_DRAFT_BYTES: usize = 128 << 10;
const RETENTION: Duration = Duration::from_hours(30 * 24);
/// The author of a younger draft counts as editing. The console saves a draft while the user types.
const EDITING_PERIOD: Duration = Duration::from_mins(5);

/// Stored as JSON.
#[derive(Serialize, Deserialize)]
struct DraftRecord {
    content: String,
    based_on: Option<String>,
}

impl Record for DraftRecord {
    const AREA: Area = Area::Drafts;
    const VERSION: u8 = 1;
}

/// Anonymous authors differ by their address.
fn author_of(caller: &Caller) -> String {
    match caller.account() {
        Some(_) => caller.name().to_owned(),
        None => format!("anonymous ({})", caller.name()),
    }
}

/// The key of a draft: the path of the config, a newline, and the author.
fn record_name(state: &State, id: &ConfigId, author: &str) -> String {
    format!("{}\n{author}", id.history_path(state))
}

fn decode(record: RecordRef<'_>) -> Result<Draft, CorruptRecord> {
    let stored = DraftRecord::from_bytes(&[record.name], record.data)?;
    Ok(Draft {
        content: stored.content,
        based_on: stored.based_on,
        at: record.changed_at,
    })
}

fn write(caller: &Caller, name: &str, data: Option<Vec<u8>>) -> Command {
    caller.command(CommandAction::WriteRecord(RecordWrite::new(
        Area::Drafts,
        &[name],
        data,
    )))
}

/// Checks that there is room for the draft with this name.
fn check_room(state: &State, name: &str) -> ApiResult<()> {
    let others: Vec<&str> = state
        .record_names(Area::Drafts, &[])
        .filter(|other| *other != name)
        .collect();
    let own = others
        .iter()
        .filter(|other| other.lines().last() == name.lines().last())
        .count();
    if others.len() >= MAX_DRAFTS || own >= MAX_DRAFTS_OF_AUTHOR {
        return Err(ApiError::conflict(message!(
            TooManyDrafts,
            "you have {own} of {all} drafts; publish or discard some",
            own = own,
            all = others.len()
        )));
    }
    Ok(())
}

pub(super) fn has_draft(state: &State, id: &ConfigId, caller: &Caller) -> bool {
    let name = record_name(state, id, &author_of(caller));
    state.record(Area::Drafts, &[&name]).is_some()
}

/// The removals of the drafts that were left alone for too long.
pub(crate) fn old_drafts(state: &State, now: Timestamp) -> Vec<RecordWrite> {
    let old = state
        .records(Area::Drafts, &[])
        .filter(|draft| now - draft.changed_at > RETENTION);
    old.map(|draft| DraftRecord::delete(&[draft.name]).expecting(draft.changed))
        .collect()
}

impl Operations {
    /// Shows the caller's draft of a configuration, and its other editors.
    pub async fn get_draft(self: &Arc<Self>, caller: &Caller, request: GetDraft) -> ApiResult<DraftStatus> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let state = view.state();
        let own = record_name(state, &id, &author_of(caller));
        let prefix = record_name(state, &id, "");
        let now = wall_time();
        let recent = state
            .records(Area::Drafts, &[])
            .filter(|draft| draft.name != own && now - draft.changed_at < EDITING_PERIOD);
        Ok(DraftStatus {
            editors: recent
                .filter_map(|draft| draft.name.strip_prefix(&prefix))
                .map(str::to_owned)
                .collect(),
            draft: state.record(Area::Drafts, &[&own]).map(decode).transpose()?,
        })
    }

    /// Saves a draft.
    pub async fn put_draft(self: &Arc<Self>, caller: &Caller, request: PutDraft) -> ApiResult<Written> {
        let (_, id) = self.open_config(caller, &request.config, Access::Write).await?;
        if request.content.is_empty() {
            return Err(ApiError::missing("content"));
        }
        let draft = DraftRecord {
            content: request.content,
            based_on: request.based_on,
        };
        let data = draft.to_bytes();
        if data.len() > MAX_DRAFT_BYTES {
            return Err(ApiError::invalid(
                "content",
                message!(
                    DraftTooLarge,
                    "a draft is limited to {count} bytes",
                    count = MAX_DRAFT_BYTES
                ),
            ));
        }
        let _permit = wait_for_turn(&self.limits.draft_saves, caller).await?;
        let name = self.member.read(|state| record_name(state, &id, &author_of(caller)));
        self.member.read(|state| check_room(state, &name))?;
        let outcome = self.member.propose(write(caller, &name, Some(data))).await?;
        outcome.result?;
        Ok(Written {
            revision: outcome.zxid.0,
        })
    }

    /// Discards the caller's draft.
    pub async fn delete_draft(self: &Arc<Self>, caller: &Caller, request: DeleteDraft) -> ApiResult<Written> {
        let (_, id) = self.open_config(caller, &request.config, Access::Write).await?;
        self.discard_draft(caller, &id).await?;
        Ok(Written {
            revision: self.kernel.revision(),
        })
    }

    /// Removes the draft of the caller, if it has one.
    pub(super) async fn discard_draft(&self, caller: &Caller, id: &ConfigId) -> ApiResult<()> {
        let name = self.member.read(|state| record_name(state, id, &author_of(caller)));
        if self.member.read(|state| state.record(Area::Drafts, &[&name]).is_some()) {
            self.member.propose(write(caller, &name, None)).await?;
        }
        Ok(())
    }
}
