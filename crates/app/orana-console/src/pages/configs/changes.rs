//! The audit log as sentences, one change with its differences, and its undo.

mod notice;
mod preview;
mod sentence;

use askama::Template;
use orana_api::changes::{AuditEntry, ChangeDetails, GetChange, ListAudit, UndoChange};

pub(crate) use self::notice::notice;
pub(crate) use self::preview::Preview;
use self::sentence::undo_link;
pub(crate) use self::sentence::{author, sentence, summary};
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult, Review, ReviewWidth};
use crate::request::PageRequest;
use crate::ui;

/// The choices for the earliest time.
const PERIODS: [&str; 4] = ["1h", "24h", "7d", "30d"];

#[derive(Template)]
#[template(path = "configs/changes/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    rows: Vec<ChangeRow<'a>>,
}

struct ChangeRow<'a> {
    entry: &'a AuditEntry,
    sentence: Html,
    /// The reason of the author, or that of the rejection.
    reason: Html,
    page: Link,
    undo: Option<Link>,
}

#[derive(Template)]
#[template(path = "configs/changes/log.html")]
struct LogTemplate<'a> {
    request: &'a PageRequest,
    periods: &'a [&'a str],
    list: Html,
    older: Option<Link>,
    export: Link,
}

#[derive(Template)]
#[template(path = "configs/changes/change.html")]
struct ChangeTemplate<'a> {
    request: &'a PageRequest,
    change: &'a ChangeDetails,
    row: ChangeRow<'a>,
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    match path {
        [] => show_log(request).await,
        [id] => show_change(request, id).await,
        [id, "undo"] => review_undo(request, id).await,
        _ => PageResponse::not_found(),
    }
}

/// The page of a change, in its namespace.
fn change_link(request: &PageRequest, entry: &AuditEntry) -> Link {
    let namespace = match &entry.namespaces[..] {
        [only] if request.namespaces.iter().any(|known| known.id == *only) => only,
        _ => &request.namespace,
    };
    Link::new("/changes").segment(&entry.id).in_namespace(namespace)
}

impl<'a> ChangeRow<'a> {
    fn new(request: &PageRequest, entry: &'a AuditEntry) -> ChangeRow<'a> {
        ChangeRow {
            entry,
            sentence: sentence(request, entry),
            reason: sentence::reason(request, entry),
            page: change_link(request, entry),
            undo: undo_link(request, entry),
        }
    }
}

/// `<ul class="list changes">` with one sentence for each entry.
pub(crate) fn list(request: &PageRequest, entries: &[AuditEntry]) -> Html {
    let rows = entries.iter().map(|entry| ChangeRow::new(request, entry)).collect();
    Html::of(&ListTemplate { request, rows })
}

async fn show_log(request: &PageRequest) -> PageResult {
    let query = ListAudit {
        q: request.text("q"),
        namespace: (request.value("scope") != "all").then(|| request.namespace.clone()),
        // A search finds everything.
        routine: request.value("q").is_empty().then_some(false),
        from: request.parsed("from")?,
        before: request.parsed("before")?,
        ..ListAudit::default()
    };
    let log = request.call(&query).await?;
    let template = LogTemplate {
        request,
        periods: &PERIODS,
        list: if log.entries.is_empty() {
            Html::default()
        } else {
            list(request, &log.entries)
        },
        older: log.next.map(|next| request.here().with("before", next)),
        export: Link::new("/v1/audit")
            .with("format", "csv")
            .with("q", request.value("q"))
            .with("from", request.value("from"))
            .with("namespace", query.namespace.unwrap_or_default()),
    };
    Page::new(request.say("section-changes"), &template).show()
}

impl ChangeTemplate<'_> {
    fn difference(&self, unified: &str) -> Html {
        let request = self.request;
        request.diff_table(unified, request.say("changes-before"), request.say("changes-after"))
    }
}

async fn show_change(request: &PageRequest, id: &str) -> PageResult {
    let change = request.call(&GetChange { id: id.to_owned() }).await?;
    let template = ChangeTemplate {
        request,
        change: &change,
        row: ChangeRow::new(request, &change.entry),
    };
    Page::new(request.say("changes-one"), &template).show()
}

async fn review_undo(request: &PageRequest, id: &str) -> PageResult {
    let change = request.call_quietly(&GetChange { id: id.to_owned() }).await?;
    let undo = |dry_run| UndoChange {
        id: id.to_owned(),
        dry_run,
        reason: request.text("reason"),
    };
    let mut preview = Preview::of(request, request.call_quietly(&undo(true)).await).await?;
    // An undo leaves a canary release open.
    preview.receivers.retain(|listener| !listener.canary);
    let page = change_link(request, &change.entry);
    // The link may come from a page of another namespace.
    let badges = change.entry.namespaces.iter().map(|id| request.namespace_badge(id));
    let title = request.say("changes-undo-title");
    let review = Review {
        title: title.markup("namespaces", Html::join(badges, " ")).html(),
        concerns_server: true,
        subtitle: sentence(request, &change.entry),
        confirm: Some(request.say("undo").html()),
        back: page.clone(),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    let next = request.text("next").unwrap_or_else(|| page.to_string());
    preview
        .conclude(request, review, &undo(false), |undone| undone.id, &next)
        .await
}
