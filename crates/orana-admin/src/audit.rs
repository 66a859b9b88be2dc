//! Reads the audit log.

use std::sync::Arc;

use orana_state::audit::AuditEntry;
use serde_json::{Value, json};

use crate::governance::TextPlace;
use crate::paging::MAX_PAGE_SIZE;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

pub(crate) fn describe(entry: &AuditEntry) -> Value {
    let present = |text: &str| Value::from(Some(text).filter(|text| !text.is_empty()));
    json!({
        "id": entry.zxid.0.to_string(),
        "revision": entry.zxid.0,
        "at": entry.at,
        "user": present(&entry.user),
        "frontend": present(&entry.frontend),
        "client": present(&entry.address),
        "session": entry.session.map(|session| session.to_string()),
        "action": entry.note.action,
        "subject": entry.note.subject,
        "reason": present(&entry.note.reason),
        "result": if entry.note.is_refusal { "refused" } else { "done" },
        "texts": entry.texts.iter().filter_map(|path| TextPlace::of_path(path)).collect::<Vec<_>>(),
    })
}

/// An account with patterns sees its own entries, and those about texts that it may read.
pub(crate) fn is_visible(entry: &AuditEntry, request: &ApiRequest) -> bool {
    let sees = |path: &Arc<str>| {
        TextPlace::of_path(path).is_some_and(|place| request.caller.sees(&place.namespace, &place.tree_path()))
    };
    request.caller.patterns().is_none()
        || entry.user == orana_state::audit::describe_client(request.caller.identities())[0]
        || (!entry.texts.is_empty() && entry.texts.iter().all(sees))
}

/// The newest entries that match the fields `q`, `from`, `to` and `before`.
pub(crate) async fn search(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    limit: usize,
    is_wanted: fn(&AuditEntry) -> bool,
) -> Result<Vec<AuditEntry>, ApiError> {
    let (from, to, before) = (
        request.time("from")?,
        request.time("to")?,
        request.number("before", 0..=i64::MAX)?,
    );
    let (words, request) = (request.search(), request.clone());
    api.blocking(move |api| {
        let state = api.member.clone_state();
        let matches = |entry: &AuditEntry| {
            let note = &entry.note;
            before.is_none_or(|before| entry.zxid.0 < before)
                && to.is_none_or(|to| entry.at <= to)
                && is_wanted(entry)
                && is_visible(entry, &request)
                && words.occur_in(
                    &[
                        &*entry.user,
                        &entry.address,
                        &note.action,
                        &note.subject,
                        &note.reason,
                        &entry.texts.join(" "),
                    ]
                    .join(" "),
                )
        };
        state
            .audit_log()
            .take_while(|entry| from <= Some(entry.at))
            .filter(matches)
            .take(limit)
            .collect()
    })
    .await
}

/// The log is never counted. `next` is the value of `before` for the following page.
async fn page(api: &Arc<AdminApi>, request: &ApiRequest, name: &str, is_wanted: fn(&AuditEntry) -> bool) -> ApiResult {
    let size = request.number("size", 1..=MAX_PAGE_SIZE)?.unwrap_or(50) as usize;
    let entries = search(
        api,
        request,
        if request.wants_all_rows { usize::MAX } else { size },
        is_wanted,
    )
    .await?;
    let (rows, next): (Value, _) = (
        entries.iter().map(describe).collect(),
        entries.get(size - 1).map(|last| last.zxid.0),
    );
    Ok(if request.wants_all_rows {
        rows
    } else {
        json!({"revision": api.revision(), "next": next, name: rows})
    })
}

pub(crate) async fn list(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    page(api, request, "entries", |_| true).await
}

pub(crate) async fn changes(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    page(api, request, "changes", |entry| !entry.texts.is_empty()).await
}
