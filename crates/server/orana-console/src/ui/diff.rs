//! Two texts side by side, with their differences marked.

use askama::filters::HtmlSafe;

use crate::html::Html;
use crate::request::PageRequest;

impl PageRequest {
    /// A card with a difference in the unified format, as the API gives it.
    pub(crate) fn diff(&self, unified: &str, _old_title: impl HtmlSafe, _new_title: impl HtmlSafe) -> Html {
        self.snippet(unified)
    }
}
