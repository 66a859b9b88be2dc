//! Finds the page of a path. Most pages have the path of their resource in the API.

mod addresses;
mod applications;
mod centre;
mod changes;
mod configurations;
mod editor;
mod intents;
mod login;
mod monitor;
mod now;
mod service;
mod services;
mod test_call;

use orana_api::configs::ConfigPath;
use orana_api::{Problem, ProblemCode};

use crate::blocks::PageResult;
use crate::request::{PageRequest, decode_segment};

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
    let segments = request.path.split('/').skip(1).map(decode_segment);
    let segments = segments.collect::<Result<Vec<_>, _>>()?;
    match segments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [""] => now::overview(request).await,
        ["search"] => now::search(request).await,
        ["services"] => services::list(request).await,
        ["services", id] if !id.is_empty() => service::show(request, id).await,
        ["applications"] => applications::list(request).await,
        ["applications", name] if !name.is_empty() => applications::show(request, name).await,
        ["addresses"] if !request.value("host").is_empty() => addresses::show(request, request.value("host")).await,
        ["addresses", host] if !host.is_empty() => addresses::show(request, host).await,
        ["rules"] => configurations::list_rules(request).await,
        ["rules", key] if !key.is_empty() => configurations::show(request, ConfigPath::Rule(key.to_owned())).await,
        ["configs"] => configurations::list(request).await,
        ["configs", namespace, group, key] => {
            configurations::show(request, ConfigPath::new(namespace, group, key)).await
        }
        ["change"] => intents::plan(request).await,
        ["changes", id] if !id.is_empty() => changes::show(request, id).await,
        ["monitor"] => monitor::show(request).await,
        ["centre"] => centre::show(request).await,
        ["login" | "setup"] => login::show(request).await,
        _ => Err(Problem::new(ProblemCode::NotFound, "there is no such page").into()),
    }
}
