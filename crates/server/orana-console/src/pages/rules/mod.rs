//! To be written.

use orana_api::changes::ChangeEffect;

use crate::html::Html;
use crate::page::{PageAnswer, PageResult};
use crate::request::PageRequest;

pub(super) async fn open(_request: &PageRequest, _path: &[&str]) -> PageResult {
    PageAnswer::not_found()
}

/// The form of an intent, such as a new time-out.
pub(super) async fn intent(_request: &PageRequest) -> PageResult {
    PageAnswer::not_found()
}

/// The before-and-after table of a change of rules, with a check box that is required if it cuts consumers off.
pub(super) fn effect(_request: &PageRequest, _effect: &ChangeEffect) -> Html {
    Html::default()
}
