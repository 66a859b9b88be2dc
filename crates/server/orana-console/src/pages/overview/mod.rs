//! To be written.

use crate::page::{PageAnswer, PageResult};
use crate::request::PageRequest;

pub(super) async fn show(_request: &PageRequest) -> PageResult {
    PageAnswer::not_found()
}

pub(super) async fn counts(_request: &PageRequest) -> PageResult {
    PageAnswer::not_found()
}
