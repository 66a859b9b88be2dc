//! Import, export and clone of configurations, and the comparison of two namespaces.
//!
//! An import and a clone have two steps: where from or where to, and then the plan of `plan.rs`. Only a form with the
//! field `planned-at` has seen the plan, so only such a form writes.

mod comparison;
mod export;
mod plan;

use askama::Template;
use orana_api::Problem;
use orana_api::transfers::{CloneConfigs, ConflictPolicy, ImportConfigs, TransferPlan};
use orana_core::{PUBLIC_NAMESPACE, Revision};

use self::plan::PlanReview;
use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};

#[derive(Template)]
#[template(path = "configs/transfer/upload.html")]
struct UploadTemplate<'a> {
    request: &'a PageRequest,
}

#[derive(Template)]
#[template(path = "configs/transfer/target.html")]
struct TargetTemplate<'a> {
    request: &'a PageRequest,
}

/// What the operator has decided after seeing the plan.
#[derive(Clone, Copy)]
struct Decision {
    policy: ConflictPolicy,
    planned_at: Revision,
}

impl UploadTemplate<'_> {
    fn command(&self) -> Html {
        let request = self.request;
        request.snippet(format_args!("orana config import DIR -n {}", request.namespace))
    }
}

impl TargetTemplate<'_> {
    fn selection(&self) -> Html {
        self.request.posted_fields(&["config"])
    }

    /// The choice of the user, or else the first other namespace.
    fn is_chosen(&self, id: &str) -> bool {
        let request = self.request;
        let other = request.namespaces.iter().find(|other| other.id != request.namespace);
        request
            .namespace_in("to")
            .or(other.map(|other| other.id.clone()))
            .as_deref()
            == Some(id)
    }
}

impl Decision {
    fn of(request: &PageRequest) -> ApiResult<Option<Decision>> {
        let policy = request.term("policy")?.unwrap_or_default();
        match request.parsed("planned-at")? {
            Some(planned_at) if request.is_confirmed() => Ok(Some(Decision { policy, planned_at })),
            _ => Ok(None),
        }
    }
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    match path {
        ["import"] => import(request).await,
        ["clone"] => clone(request).await,
        ["export"] => export::show(request).await,
        ["compare"] => comparison::show(request).await,
        _ => PageResponse::not_found(),
    }
}

/// The configurations that the user has selected in the list, each as `GROUP/DATA_ID`.
fn selected_configs(request: &PageRequest) -> Vec<String> {
    request.values("config").into_iter().map(str::to_owned).collect()
}

fn show_result(namespace: &str, done: &TransferPlan) -> PageResult {
    let change = done.change.id.as_deref().unwrap_or_default();
    PageResponse::redirect(Link::new("/configs").in_namespace(namespace).with("change", change))
}

/// The step before the plan.
fn first_step(request: &PageRequest, title: Html, problem: Option<Box<Problem>>) -> Review {
    Review {
        title,
        concerns_server: true,
        problem,
        confirm: Some(request.say("transfer-preview").html()),
        back: request.link("/configs"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    }
}

async fn import(request: &PageRequest) -> PageResult {
    let badge = request.namespace_badge(&request.namespace);
    let title = request.say("import-title").markup("namespace", badge).html();
    let ask_for_file = |problem| {
        let review = Review {
            subtitle: request.say("import-hint").html(),
            body: Html::of(&UploadTemplate { request }),
            uploads: true,
            ..first_step(request, title.clone(), problem)
        };
        review.show(request)
    };
    let Some(archive) = request.form.get("archive") else {
        return ask_for_file(None);
    };
    // These calls are not shown as commands, because they have the whole file.
    let mut import = ImportConfigs {
        namespace: request.namespace.clone(),
        all_namespaces: request.namespace == PUBLIC_NAMESPACE,
        archive: Some(archive.to_owned()),
        reason: request.text("reason"),
        ..ImportConfigs::default()
    };
    let mut problem = None;
    if let Some(decision) = Decision::of(request)? {
        import.policy = decision.policy;
        import.planned_at = Some(decision.planned_at);
        match request.call_quietly(&import).await {
            Ok(done) => {
                // A SQL dump may have nothing for the current namespace.
                let first = done.configs.first().map(|config| &config.name.namespace);
                return show_result(first.unwrap_or(&request.namespace), &done);
            }
            Err(rejection) => problem = Some(rejection),
        }
    }
    let dry_run = ImportConfigs {
        policy: ConflictPolicy::Overwrite,
        planned_at: None,
        dry_run: true,
        ..import
    };
    let plan = match request.call_quietly(&dry_run).await {
        Ok(plan) => plan,
        Err(rejection) => return ask_for_file(Some(rejection)),
    };
    let stays_here = plan
        .configs
        .iter()
        .all(|config| config.name.namespace == request.namespace);
    let review = PlanReview {
        title: if stays_here {
            title
        } else {
            request.say("import-dump-title").html()
        },
        source: Html::text(request.value("archive-name")),
        passed_on: request.posted_fields(&["archive", "archive-name"]),
        problem,
    };
    review.show(request, &plan)
}

async fn clone(request: &PageRequest) -> PageResult {
    let configs = selected_configs(request);
    let source = request.namespace_badge(&request.namespace);
    let ask_for_target = |problem| {
        let title = request.say("clone-title").markup("namespace", &source).html();
        let hint = match configs.len() {
            0 => request.say("clone-hint-all"),
            count => request.say("clone-hint").count(count),
        };
        let review = Review {
            subtitle: hint.html(),
            body: Html::of(&TargetTemplate { request }),
            ..first_step(request, title, problem)
        };
        review.show(request)
    };
    let Some(to) = request.namespace_in("to") else {
        return ask_for_target(None);
    };
    let mut clone = CloneConfigs {
        namespace: request.namespace.clone(),
        configs: configs.clone(),
        to: to.clone(),
        to_group: request.text("to-group").map(|group| group.trim().to_owned()),
        reason: request.text("reason"),
        ..CloneConfigs::default()
    };
    let mut problem = None;
    if let Some(decision) = Decision::of(request)? {
        clone.policy = decision.policy;
        clone.planned_at = Some(decision.planned_at);
        match request.call(&clone).await {
            Ok(done) => return show_result(&to, &done),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let dry_run = CloneConfigs {
        policy: ConflictPolicy::Overwrite,
        planned_at: None,
        dry_run: true,
        ..clone
    };
    let plan = match request.call(&dry_run).await {
        Ok(plan) => plan,
        Err(rejection) => return ask_for_target(Some(rejection)),
    };
    let title = request.say("clone-plan-title").markup("from", &source);
    let review = PlanReview {
        title: title.markup("to", request.namespace_badge(&to)).html(),
        source: Html::text(request.namespace_name(&request.namespace)),
        passed_on: request.posted_fields(&["config", "to", "to-group"]),
        problem,
    };
    review.show(request, &plan)
}
