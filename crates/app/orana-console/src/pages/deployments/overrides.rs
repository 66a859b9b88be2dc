//! The small reviews of an instance: enable, disable, its health check, and its removal.

use askama::Template;
use orana_api::instance_details::{InstanceDetails, RemoveInstance};
use orana_api::services::{ChangeInstance, HealthCheck};
use orana_api::{Problem, ProblemCode, message};

use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::pages::diagnostics::instances::{change_of, facts, link_of};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, service_name};
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "deployments/instances/effect.html")]
struct EffectTemplate<'a> {
    request: &'a PageRequest,
    effect: Sentence,
    is_last: bool,
}

#[derive(Template)]
#[template(path = "deployments/instances/check_fields.html")]
struct CheckTemplate<'a> {
    request: &'a PageRequest,
    /// `tcp`, `http` or `none`.
    kind: &'a str,
    path: &'a str,
}

impl CheckTemplate<'_> {
    fn is(&self, kind: &str) -> bool {
        self.kind == kind
    }
}

/// The fields `check` and `path`, with the posted values or else those of `present`.
pub(super) fn check_fields(request: &PageRequest, present: Option<&HealthCheck>) -> Html {
    let (kind, path) = match present {
        _ if !request.action().is_empty() => (request.value("check"), request.value("path")),
        Some(HealthCheck::Tcp) => ("tcp", ""),
        Some(HealthCheck::Http { path }) => ("http", path.as_str()),
        Some(HealthCheck::None) | None => ("none", ""),
    };
    Html::of(&CheckTemplate { request, kind, path })
}

pub(super) fn posted_check(request: &PageRequest) -> Option<HealthCheck> {
    match request.value("check") {
        "tcp" => Some(HealthCheck::Tcp),
        "http" => Some(HealthCheck::Http {
            path: request.value("path").trim().to_owned(),
        }),
        "none" => Some(HealthCheck::None),
        _ => None,
    }
}

fn is_last(details: &InstanceDetails) -> bool {
    details.may_be_called && details.others_serving == 0
}

/// The last instance leaves the lists only if the user has ticked the warning.
fn check_consent(request: &PageRequest, details: &InstanceDetails) -> ApiResult<()> {
    if is_last(details) && !request.flag("force") {
        let cause = message!(
            LastInstanceUnconfirmed,
            "consumers would have no provider; confirm the warning to continue"
        );
        return Err(Problem::new(ProblemCode::LastInstance, cause).into());
    }
    Ok(())
}

/// What remains if the instance leaves the lists.
fn effect_of_leaving(request: &PageRequest, details: &InstanceDetails) -> Html {
    let before = details.others_serving + usize::from(details.process.serving);
    let effect = request
        .say("instances-remaining")
        .number("before", before)
        .number("after", details.others_serving);
    Html::of(&EffectTemplate {
        request,
        effect: effect.with("service", service_name(&details.service)),
        is_last: is_last(details),
    })
}

fn small_review(details: &InstanceDetails, title: Sentence, subtitle: Sentence, button: Sentence) -> Review {
    Review {
        title: title.with("address", &details.process.address).html(),
        subtitle: subtitle.html(),
        asks_reason: true,
        confirm: Some(button.html()),
        back: link_of(details),
        width: ReviewWidth::Narrow,
        ..Review::default()
    }
}

async fn send_switch(request: &PageRequest, details: &InstanceDetails, enabled: bool) -> ApiResult<()> {
    if !enabled {
        check_consent(request, details)?;
    }
    let change = ChangeInstance {
        enabled: Some(enabled),
        ..change_of(request, details)
    };
    request.call(&change).await.map(drop)
}

pub(crate) async fn switch(request: &PageRequest, details: &InstanceDetails, enabled: bool) -> PageResult {
    let mut review = if enabled {
        small_review(
            details,
            request.say("instances-enable-title"),
            request.say("instances-enable-subtitle"),
            request.say("instances-enable"),
        )
    } else {
        Review {
            body: effect_of_leaving(request, details),
            ..small_review(
                details,
                request.say("instances-disable-title"),
                request.say("instances-disable-subtitle"),
                request.say("instances-disable"),
            )
        }
    };
    if request.is_confirmed() {
        match send_switch(request, details, enabled).await {
            Ok(()) => return PageResponse::redirect(link_of(details).with("saved", true)),
            Err(problem) => review.problem = Some(problem),
        }
    }
    review.show(request)
}

pub(crate) async fn change_check(request: &PageRequest, details: &InstanceDetails) -> PageResult {
    let present = facts::check_name(request, details.check.as_ref());
    let subtitle = request.say("instances-check-subtitle").markup("check", present);
    let mut review = small_review(
        details,
        request.say("instances-check-title"),
        subtitle,
        request.say("instances-save"),
    );
    review.body = check_fields(request, details.check.as_ref());
    review.width = ReviewWidth::Medium;
    if request.is_confirmed() {
        let change = ChangeInstance {
            check: posted_check(request),
            ..change_of(request, details)
        };
        match request.call(&change).await {
            Ok(_) => return PageResponse::redirect(link_of(details)),
            Err(problem) => review.problem = Some(problem),
        }
    }
    review.show(request)
}

async fn send_removal(request: &PageRequest, details: &InstanceDetails) -> ApiResult<()> {
    check_consent(request, details)?;
    let removal = RemoveInstance {
        id: details.service.clone(),
        address: details.process.address.clone(),
        reason: request.text("reason"),
        ..RemoveInstance::default()
    };
    request.call(&removal).await.map(drop)
}

pub(crate) async fn remove(request: &PageRequest, details: &InstanceDetails) -> PageResult {
    let mut review = small_review(
        details,
        request.say("instances-delete-title"),
        request.say("instances-delete-subtitle"),
        request.say("delete"),
    );
    review.body = effect_of_leaving(request, details);
    review.is_destructive = true;
    if request.is_confirmed() {
        match send_removal(request, details).await {
            Ok(()) => return PageResponse::redirect(Link::service(&details.service)),
            Err(problem) => review.problem = Some(problem),
        }
    }
    review.show(request)
}
