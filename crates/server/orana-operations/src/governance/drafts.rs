//! Unpublished texts, one for each author and key. Other users learn only the authors of recent drafts, so
//! that two operators do not edit one text without knowing.

use std::sync::Arc;

use orana_member::unix_ms;
use orana_state::audit::describe_client;
use orana_state::{Command, CommandAction, RecordWrite};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::TextPlace;
use super::changes::check_access;
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

/// The name of a record is the path of the text, a line end, and the author.
const AREA: &str = "drafts";
const MAX_DRAFTS: usize = 500;
const MAX_DRAFTS_OF_AUTHOR: usize = 20;
const MAX_DRAFT_BYTES: usize = 128 << 10;
const RETENTION_MS: i64 = 30 * 86_400_000;
/// The author of a younger draft counts as editing. The console saves a draft while the user types.
const EDITING_MS: i64 = 5 * 60_000;

/// Anonymous authors differ by their address.
fn record_name(request: &ApiRequest, place: &TextPlace) -> String {
    let [user, _, client] = describe_client(request.caller.identities());
    let author = if user.is_empty() {
        &format!("anonymous ({client})")
    } else {
        user
    };
    format!("{}\n{author}", place.history_path())
}

async fn writable_place(api: &Arc<AdminApi>, request: &ApiRequest) -> Result<TextPlace, ApiError> {
    let place = TextPlace::of_request(request)?;
    check_access(api, request, &place, true).await.map(|()| place)
}

fn write(name: &str, data: Option<Vec<u8>>) -> Command {
    Command::of_server(CommandAction::WriteRecord(RecordWrite::new(&[AREA, name], data)))
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let place = TextPlace::of_request(request)?;
    check_access(api, request, &place, false).await?;
    let (own, prefix, now) = (record_name(request, &place), place.history_path() + "\n", unix_ms());
    Ok(api.member.read(|state| {
        let others = state
            .records(&[AREA])
            .filter(|draft| draft.name != own && now - draft.changed_at < EDITING_MS);
        let editors: Value = others.filter_map(|draft| draft.name.strip_prefix(&prefix)).collect();
        let draft = state.record(&[AREA, &own]).map(|draft| {
            merge(
                serde_json::from_slice(draft.data).unwrap_or_default(),
                json!({"at": draft.changed_at}),
            )
        });
        json!({"draft": draft, "editors": editors})
    }))
}

pub(crate) async fn put(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let name = record_name(request, &writable_place(api, request).await?);
    let data = json!({"text": request.required("text")?, "based_on": request.text("based_on")}).to_string();
    if data.len() > MAX_DRAFT_BYTES {
        return Err(ApiError::field(
            "text",
            format_args!("a draft has at most {MAX_DRAFT_BYTES} bytes"),
        ));
    }
    // Concurrent saves would all pass the limits before the first one is applied.
    static SAVES: Semaphore = Semaphore::const_new(1);
    let _permit = SAVES.acquire().await.map_err(ApiError::internal)?;
    let (all, own) = api.member.read(|state| {
        let others = || state.record_names(&[AREA]).filter(|other| *other != name);
        (
            others().count(),
            others()
                .filter(|other| other.lines().last() == name.lines().last())
                .count(),
        )
    });
    if all >= MAX_DRAFTS || own >= MAX_DRAFTS_OF_AUTHOR {
        return Err(ApiError::conflict(format!(
            "you have {own} of {all} drafts; publish or discard some"
        )));
    }
    let outcome = api.member.propose(write(&name, Some(data.into()))).await?;
    Ok(outcome.result.map(|_| json!({"revision": outcome.zxid.0}))?)
}

pub(crate) async fn delete(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    discard(api, request, &writable_place(api, request).await?).await?;
    Ok(json!({"revision": api.revision()}))
}

/// Removes the draft of the client, if it has one.
pub(super) async fn discard(api: &AdminApi, request: &ApiRequest, place: &TextPlace) -> Result<(), ApiError> {
    let name = record_name(request, place);
    if api.member.read(|state| state.record(&[AREA, &name]).is_some()) {
        api.member.propose(write(&name, None)).await?;
    }
    Ok(())
}

pub(crate) fn remove_old(api: &AdminApi, now: i64) {
    let removals: Vec<_> = api.member.read(|state| {
        let old = state
            .records(&[AREA])
            .filter(|draft| now - draft.changed_at > RETENTION_MS);
        old.map(|draft| RecordWrite::new(&[AREA, draft.name], None).expecting(draft.changed))
            .collect()
    });
    removals.into_iter().for_each(|removal| {
        api.member
            .submit_and_forget(Command::of_server(CommandAction::WriteRecord(removal)))
    });
}
