//! To be written.

use orana_api::journal::JournalEntry;

use crate::html::Html;
use crate::request::PageRequest;

/// `<ol class="timeline">` with one sentence for each entry.
pub(super) fn timeline(_request: &PageRequest, _entries: &[JournalEntry]) -> Html {
    Html::default()
}
