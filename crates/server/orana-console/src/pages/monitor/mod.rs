//! To be written.

use orana_api::monitor::Series;

use crate::html::Html;
use crate::page::{PageAnswer, PageResult};
use crate::request::PageRequest;

pub(super) async fn open(_request: &PageRequest, _path: &[&str]) -> PageResult {
    PageAnswer::not_found()
}

/// A card with the charts of calls, errors and times. Empty if there are no calls.
pub(super) fn call_charts(_request: &PageRequest, _series: &Series) -> Html {
    Html::default()
}
