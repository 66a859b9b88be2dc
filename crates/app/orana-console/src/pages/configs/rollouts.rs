//! The rollouts of a namespace, and the policy that makes them its default.

use askama::Template;
use orana_api::rollouts::{
    DEFAULT_PERCENT, DeleteRolloutPolicy, ListRolloutPolicies, ListRollouts, Rollout, RolloutPolicy, RolloutState,
    SetRolloutPolicy,
};
use orana_core::NamespaceId;

use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};

#[derive(Template)]
#[template(path = "configs/rollouts/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    rollouts: Vec<Rollout>,
    policy: Option<RolloutPolicy>,
}

#[derive(Template)]
#[template(path = "configs/rollouts/fields.html")]
struct FieldsTemplate<'a> {
    request: &'a PageRequest,
    policy: &'a RolloutPolicy,
}

pub(super) fn level_of(state: RolloutState) -> Level {
    match state {
        RolloutState::Running => Level::Info,
        RolloutState::Paused | RolloutState::RolledBack => Level::Warn,
        RolloutState::Completed => Level::Ok,
        RolloutState::Aborted | RolloutState::Superseded => Level::Idle,
    }
}

/// The form fields that [`posted_policy`] reads.
pub(super) fn policy_fields(request: &PageRequest, policy: &RolloutPolicy) -> Html {
    Html::of(&FieldsTemplate { request, policy })
}

/// Empty if the form has no such fields. A query can only be set with the CLI or the API.
pub(super) fn posted_policy(request: &PageRequest) -> ApiResult<RolloutPolicy> {
    let has_fields = request.form.get("bake").is_some();
    Ok(RolloutPolicy {
        percent: request.parsed("percent")?,
        bake: request.parsed("bake")?,
        time_only: has_fields.then(|| request.flag("time_only")),
        rollback_without_baseline: has_fields.then(|| request.flag("rollback_without_baseline")),
        ..RolloutPolicy::default()
    })
}

pub(super) async fn namespace_policy(
    request: &PageRequest,
    namespace: &NamespaceId,
) -> ApiResult<Option<RolloutPolicy>> {
    let mut policies = request
        .call_quietly(&ListRolloutPolicies {})
        .await?
        .policies
        .into_iter();
    Ok(policies.find(|one| one.namespace == *namespace).map(|one| one.policy))
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    let policy = namespace_policy(request, &request.namespace).await?;
    match path {
        [] => {
            let namespace = Some(request.namespace.clone());
            let rollouts = request.call(&ListRollouts { namespace }).await?.rollouts;
            let page = Page::new(
                request.say("rollouts"),
                &ListTemplate {
                    request,
                    rollouts,
                    policy,
                },
            );
            page.below(request.link("/configs"), request.say("section-configs"))
                .show()
        }
        ["policy"] => review_policy(request, "set", policy.unwrap_or_default()).await,
        ["policy", "delete"] => review_policy(request, "delete", RolloutPolicy::default()).await,
        _ => PageResponse::not_found(),
    }
}

async fn review_policy(request: &PageRequest, action: &str, mut policy: RolloutPolicy) -> PageResult {
    let mut problem = None;
    if request.is_confirmed() {
        let namespace = request.namespace.clone();
        policy = RolloutPolicy {
            query: policy.query,
            query_max: policy.query_max,
            ..posted_policy(request)?
        };
        let written = if action == "delete" {
            request.call(&DeleteRolloutPolicy { namespace }).await
        } else {
            let policy = policy.clone();
            request.call(&SetRolloutPolicy { namespace, policy }).await
        };
        match written {
            Ok(_) => return PageResponse::redirect(request.link("/rollouts")),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let review = Review {
        title: request.label("rollouts-policy", action).html(),
        subtitle: request.label("rollouts-policy-hint", action).html(),
        body: if action == "delete" {
            Html::default()
        } else {
            policy_fields(request, &policy)
        },
        problem,
        confirm: Some(request.label("rollouts-policy", action).html()),
        is_destructive: action == "delete",
        back: request.link("/rollouts"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}
