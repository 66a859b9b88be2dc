//! The badge for an instance that registered while the cluster had no quorum.

use askama::Template;
use orana_api::processes::Process;

use crate::html::Html;
use crate::request::PageRequest;

#[derive(Template)]
#[template(path = "ui/provisional.html")]
struct ProvisionalTemplate<'a> {
    request: &'a PageRequest,
}

/// Puts a badge behind the state of an instance that only members without quorum know.
pub(crate) fn mark_if_provisional(request: &PageRequest, process: &Process, state: Html) -> Html {
    if process.provisional {
        Html::join([state, Html::of(&ProvisionalTemplate { request })], " ")
    } else {
        state
    }
}
