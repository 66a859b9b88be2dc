//! The review before a rule is enabled or disabled.

use orana_api::rules::SwitchRule;

use super::effect::{is_accepted, outcome};
use super::rows::subject_name;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review};
use crate::request::PageRequest;

pub(super) async fn review(request: &PageRequest, key: &str) -> PageResult {
    let mut switch = SwitchRule {
        data_id: key.to_owned(),
        namespace: Some(request.namespace.clone()),
        enabled: request.flag("enabled"),
        dry_run: true,
        reason: request.text("reason"),
    };
    let position = if switch.enabled { "on" } else { "off" };
    let back = match request.text("service") {
        Some(id) => Link::service(id),
        None => request.link("/rules"),
    };
    let mut review = Review {
        title: request.label("rules-switch-title", position).html(),
        subtitle: subject_name(request, key),
        asks_reason: true,
        back: back.clone(),
        ..Review::default()
    };
    let tried = match request.call(&switch).await {
        Ok(tried) => tried,
        Err(problem) => {
            review.problem = Some(problem);
            return review.show(request);
        }
    };
    if request.is_confirmed() && is_accepted(request, &tried) {
        switch.dry_run = false;
        match request.call(&switch).await {
            Ok(made) => return PageResponse::redirect(back.with("change", made.id.unwrap_or_default())),
            Err(problem) => review.problem = Some(problem),
        }
    }
    review.body = outcome(request, &tried);
    if request.may_operate() {
        review.confirm = Some(request.label("rules-switch", position).html());
    }
    review.show(request)
}
