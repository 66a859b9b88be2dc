//! Reads the audit log.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_state::audit::AuditEntry;
use serde_json::{Value, json};

use crate::governance::{ChangedLines, TextPlace};
use crate::paging::{MAX_PAGE_SIZE, merge};
use crate::request::SearchWords;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult};

/// After this time, a search no longer looks at the changed lines.
const CONTENT_SEARCH_TIME: Duration = Duration::from_secs(3);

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

/// The rows of a list, each with its old and new values.
pub(crate) fn describe_all(api: &AdminApi, request: &ApiRequest, entries: &[AuditEntry]) -> Value {
    let state = api.member.clone_state();
    let row = |entry: &AuditEntry| {
        let change = ChangedLines::read(&state, entry, request).summary();
        merge(describe(entry), json!({"change": change}))
    };
    entries.iter().map(row).collect()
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

/// The newest entries that match the fields `q`, `from`, `to` and `before`. `q` ignores hyphens, because the
/// console writes "time-out" where Dubbo writes `timeout`.
pub(crate) async fn search(
    api: &Arc<AdminApi>,
    request: &ApiRequest,
    limit: usize,
    is_wanted: impl Fn(&AuditEntry) -> bool + Send + 'static,
) -> Result<Vec<AuditEntry>, ApiError> {
    let (from, to, before) = (
        request.time("from")?,
        request.time("to")?,
        request.number("before", 0..=i64::MAX)?,
    );
    let words = SearchWords::new(&request.text("q").unwrap_or_default().replace('-', ""));
    let request = request.clone();
    api.blocking(move |api| {
        let (state, deadline) = (api.member.clone_state(), Instant::now() + CONTENT_SEARCH_TIME);
        let has_words = |entry: &AuditEntry| {
            let (note, texts) = (&entry.note, entry.texts.join(" "));
            let text = [
                &*entry.user,
                &entry.address,
                &note.action,
                &note.subject,
                &note.reason,
                &texts,
            ]
            .join(" ");
            words.occur_in(&text.replace('-', ""))
                || (!texts.is_empty() && Instant::now() < deadline && {
                    let lines = ChangedLines::read(&state, entry, &request).search_text();
                    words.occur_in(&format!("{text} {lines}").replace('-', ""))
                })
        };
        let matches = |entry: &AuditEntry| {
            before.is_none_or(|before| entry.zxid.0 < before)
                && to.is_none_or(|to| entry.at <= to)
                && is_wanted(entry)
                && is_visible(entry, &request)
                && has_words(entry)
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
    let (next, reader) = (entries.get(size - 1).map(|last| last.zxid.0), request.clone());
    let rows = api.blocking(move |api| describe_all(api, &reader, &entries)).await?;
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
