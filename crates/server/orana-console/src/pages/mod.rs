//! Finds the page of a path. Most pages have the path of their resource in the API.

mod addresses;
mod applications;
mod centre;
mod changes;
mod login;
mod monitor;
mod now;
mod service;
mod services;
mod texts;

use orana_operations::ApiError;

use crate::blocks::PageResult;
use crate::request::PageRequest;

/// The entry of the navigation to which a path belongs; `None` if it is no page.
pub(crate) fn section_of(path: &str) -> Option<&str> {
    Some(match path.split('/').nth(1)? {
        "" => "now",
        "change" => "rules",
        "changes" => "centre",
        "addresses" | "search" | "login" | "setup" => "",
        name @ ("services" | "applications" | "rules" | "configs" | "monitor" | "centre") => name,
        _ => return None,
    })
}

pub(crate) async fn open(request: &PageRequest<'_>) -> PageResult {
    match request.path.split('/').skip(1).collect::<Vec<_>>()[..] {
        [""] => now::overview(request).await,
        ["search"] => now::search(request).await,
        ["services"] => services::list(request).await,
        ["services", _] => service::show(request).await,
        ["applications"] => applications::list(request).await,
        ["applications", _] => applications::show(request).await,
        ["addresses"] | ["addresses", _] => addresses::show(request).await,
        ["rules"] => texts::list_rules(request).await,
        ["configs"] => texts::list_configs(request).await,
        ["rules", _] | ["configs", _, _, _] => texts::show(request).await,
        ["change"] => changes::plan(request).await,
        ["changes", _] => changes::show(request).await,
        ["monitor"] => monitor::show(request).await,
        ["centre"] => centre::show(request).await,
        ["login" | "setup"] => login::show(request).await,
        _ => Err(ApiError::not_found("there is no such page")),
    }
}
