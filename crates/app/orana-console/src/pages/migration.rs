//! The migration from Nacos: its stage, the comparison of both sides, and a dialog for each step.

use askama::Template;
use orana_api::migration::{
    AdvanceMigration, CheckMigration, GetMigration, MigrationCheck, MigrationStage, MigrationStatus, MigrationStep,
    NacosSource, StartMigration,
};
use orana_core::{NamespaceId, Secret};

use crate::html::Html;
use crate::page::{Page, PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

#[derive(Template)]
#[template(path = "migration/status.html")]
struct StatusTemplate<'a> {
    request: &'a PageRequest,
    steps: &'static [MigrationStep],
    status: MigrationStatus,
}

#[derive(Template)]
#[template(path = "migration/source.html")]
struct SourceTemplate<'a> {
    request: &'a PageRequest,
    check: Option<MigrationCheck>,
}

#[derive(Template)]
#[template(path = "migration/step.html")]
struct StepTemplate<'a> {
    request: &'a PageRequest,
    step: MigrationStep,
}

fn steps_at(stage: Option<MigrationStage>) -> &'static [MigrationStep] {
    match stage {
        None => &[],
        Some(MigrationStage::OneWay) => &[MigrationStep::TwoWay, MigrationStep::Finish, MigrationStep::Cleanup],
        Some(MigrationStage::TwoWay) => &[MigrationStep::Move, MigrationStep::Finish, MigrationStep::Rollback],
        Some(MigrationStage::Finished) => &[MigrationStep::Cleanup],
    }
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    match *path {
        [] => {
            let status = request.call(&GetMigration {}).await?;
            let steps = steps_at(status.stage);
            Page::new(
                request.say("section-migration"),
                &StatusTemplate { request, steps, status },
            )
            .show()
        }
        ["start"] => start(request).await,
        [step] => match orana_api::parse_term(step) {
            Ok(step) => advance(request, step).await,
            Err(_) => PageResponse::not_found(),
        },
        _ => PageResponse::not_found(),
    }
}

fn source_of(request: &PageRequest) -> NacosSource {
    let words = |field| request.value(field).split([',', ' ']).filter(|word| !word.is_empty());
    NacosSource {
        nodes: words("nodes").map(str::to_owned).collect(),
        username: request.text("username"),
        password: request.text("password").map(Secret::from),
        token_key: request.text("token_key").map(Secret::from),
        allow_published_key: request.flag("allow_published_key"),
        ca: request.text("ca"),
        namespaces: words("namespaces").map(NamespaceId::from_stored).collect(),
    }
}

async fn start(request: &PageRequest) -> PageResult {
    let source = source_of(request);
    let outcome = if request.is_confirmed() {
        match request.call_quietly(&StartMigration { source }).await {
            Ok(_) => return PageResponse::redirect(request.link("/migration")),
            Err(problem) => Err(problem),
        }
    } else if request.action() == "check" {
        request
            .call_quietly(&CheckMigration { source: Some(source) })
            .await
            .map(Some)
    } else {
        Ok(None)
    };
    let (check, problem) = outcome.map_or_else(|problem| (None, Some(problem)), |check| (check, None));
    let review = Review {
        title: request.say("migration-start").html(),
        concerns_server: true,
        subtitle: request.say("migration-start-hint").html(),
        body: Html::of(&SourceTemplate { request, check }),
        problem,
        confirm: Some(request.say("migration-start").html()),
        back: request.link("/migration"),
        ..Review::default()
    };
    review.show(request)
}

async fn send_step(request: &PageRequest, step: MigrationStep) -> ApiResult<()> {
    let advance = AdvanceMigration {
        step,
        percent: request.parsed("percent")?.unwrap_or_default(),
        address: request.text("address"),
        force: request.flag("force"),
    };
    request.call(&advance).await.map(drop)
}

async fn advance(request: &PageRequest, step: MigrationStep) -> PageResult {
    let mut problem = None;
    if request.is_confirmed() {
        match send_step(request, step).await {
            Ok(()) => return PageResponse::redirect(request.link("/migration")),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let review = Review {
        title: request.label("migration-step", step).html(),
        concerns_server: true,
        subtitle: request.label("migration-step-hint", step).html(),
        body: Html::of(&StepTemplate { request, step }),
        problem,
        confirm: Some(request.label("migration-step", step).html()),
        is_destructive: matches!(step, MigrationStep::Finish | MigrationStep::Cleanup),
        back: request.link("/migration"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}
