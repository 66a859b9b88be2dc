//! To be written.

use crate::page::{PageAnswer, PageResult};
use crate::request::PageRequest;

pub(super) async fn open(_request: &PageRequest, _path: &[&str]) -> PageResult {
    PageAnswer::not_found()
}
