//! Unpublished texts, one for each author and configuration. Other users learn only the authors of recent
//! drafts, so that two operators do not edit one text without knowing.

use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::configs::{DeleteDraft, Draft, DraftStatus, GetDraft, PutDraft};
use orana_api::{Written, message};
use orana_catalog::{Access, ConfigId, CorruptRecord, FeatureRecord, Records, View};
use orana_core::Timestamp;
use orana_member::wall_time;
use orana_state::system::RecordRef;
use orana_state::{Area, CommandAction, Record, RecordWrite};
use orana_transport::{ApiError, ApiResult};
use serde::{Deserialize, Serialize};

use crate::Configs;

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

impl FeatureRecord for DraftRecord {
    /// Readers of a config learn who is editing it. The handlers decode only the caller's own draft.
    fn is_visible(records: &Records, caller: &Caller, key: &[&str], _: &[u8]) -> bool {
        let Some((path, author)) = key.first().and_then(|name| name.rsplit_once('\n')) else {
            return false;
        };
        author == author_of(caller) || ConfigId::of_path(path).is_some_and(|id| records.shows_config(&id))
    }
}

/// Anonymous authors differ by their address.
fn author_of(caller: &Caller) -> String {
    match caller.account() {
        Some(_) => caller.name().to_owned(),
        None => format!("anonymous ({})", caller.name()),
    }
}

/// The key of a draft: the path of the config, a newline, and the author.
fn record_name(records: &Records, id: &ConfigId, author: &str) -> String {
    format!("{}\n{author}", records.history_path(id))
}

fn decode(record: RecordRef<'_>) -> Result<Draft, CorruptRecord> {
    let stored = DraftRecord::from_bytes(&[record.name], record.data)?;
    Ok(Draft {
        content: stored.content,
        based_on: stored.based_on,
        at: record.changed_at,
    })
}

/// Replacing a draft needs no room.
fn check_room(records: &Records, name: &str) -> ApiResult<()> {
    let all = records.count_all::<DraftRecord>() - usize::from(records.entry::<DraftRecord>(&[name]).is_some());
    let is_own = |other: &str| other != name && other.lines().last() == name.lines().last();
    let own = records
        .entries::<DraftRecord>()
        .filter(|draft| is_own(draft.name))
        .count();
    if all >= MAX_DRAFTS || own >= MAX_DRAFTS_OF_AUTHOR {
        return Err(ApiError::conflict(message!(
            TooManyDrafts,
            "you have {own} of {all} drafts; publish or discard some",
            own = own,
            all = all
        )));
    }
    Ok(())
}

pub(crate) fn has_draft(view: &View, id: &ConfigId, caller: &Caller) -> bool {
    let name = record_name(view.records(), id, &author_of(caller));
    view.records().entry::<DraftRecord>(&[&name]).is_some()
}

/// The removals of the drafts that were left alone for too long.
pub(crate) fn old_drafts(records: &Records, now: Timestamp) -> Vec<RecordWrite> {
    let old = records
        .entries::<DraftRecord>()
        .filter(|draft| now - draft.changed_at > RETENTION);
    old.map(|draft| DraftRecord::delete(&[draft.name]).expecting(draft.changed))
        .collect()
}

impl Configs {
    /// Shows the caller's draft of a configuration, and its other editors.
    pub async fn get_draft(self: &Arc<Self>, caller: &Caller, request: GetDraft) -> ApiResult<DraftStatus> {
        let (view, id) = self.open_config(caller, &request.config, Access::Read).await?;
        let own = record_name(view.records(), &id, &author_of(caller));
        let prefix = record_name(view.records(), &id, "");
        let now = wall_time();
        let recent = view
            .records()
            .entries::<DraftRecord>()
            .filter(|draft| draft.name != own && now - draft.changed_at < EDITING_PERIOD);
        Ok(DraftStatus {
            editors: recent
                .filter_map(|draft| draft.name.strip_prefix(&prefix))
                .map(str::to_owned)
                .collect(),
            draft: view.records().entry::<DraftRecord>(&[&own]).map(decode).transpose()?,
        })
    }

    /// Saves a draft.
    pub async fn put_draft(self: &Arc<Self>, caller: &Caller, request: PutDraft) -> ApiResult<Written> {
        let (view, id) = self.open_config(caller, &request.config, Access::Write).await?;
        let name = record_name(view.records(), &id, &author_of(caller));
        drop(view);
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
        let turn = self.draft_saves.acquire(caller.name().to_owned()).await;
        let _permit = turn.map_err(ApiError::internal)?;
        check_room(&self.kernel.records(caller), &name)?;
        let write = RecordWrite::new(Area::Drafts, &[&name], Some(data));
        let revision = self
            .kernel
            .commit_unaudited(caller, CommandAction::WriteRecord(write))
            .await??;
        Ok(Written { revision })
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
    pub(crate) async fn discard_draft(&self, caller: &Caller, id: &ConfigId) -> ApiResult<()> {
        let records = self.kernel.records(caller);
        let name = record_name(&records, id, &author_of(caller));
        if records.entry::<DraftRecord>(&[&name]).is_some() {
            let deletion = CommandAction::WriteRecord(DraftRecord::delete(&[&name]));
            // The state rejects the deletion only if another request was faster.
            let _ = self.kernel.commit_unaudited(caller, deletion).await?;
        }
        Ok(())
    }
}
