//! To be written.

use orana_api::changes::AuditEntry;

use crate::html::Html;
use crate::page::{PageAnswer, PageResult};
use crate::request::PageRequest;

pub(super) async fn open(_request: &PageRequest, _path: &[&str]) -> PageResult {
    PageAnswer::not_found()
}

/// Confirms the change that the parameter `change` names, with its undo. Empty if there is none.
pub(crate) async fn notice(_request: &PageRequest) -> Html {
    Html::default()
}

/// `<ul class="list changes">` with one sentence for each entry.
pub(super) fn list(_request: &PageRequest, _entries: &[AuditEntry]) -> Html {
    Html::default()
}
