//! The drain of the whole site: its review, and the page with its progress.

use askama::Template;
use orana_api::ProblemCode;
use orana_api::drains::{DrainStatus, GetDrain};
use orana_api::site_drains::{PreviewSiteDrain, StartSiteDrain, WHOLE_SITE};

use super::drain::{DurationOption, durations, effect_table, takes_last_provider};
use super::drain_progress::drain_cards;
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult, Review};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

#[derive(Template)]
#[template(path = "deployments/drain_site.html")]
struct ReviewTemplate<'a> {
    request: &'a PageRequest,
    effect: Html,
    /// Whether the user must accept that consumers lose their last provider.
    is_last: bool,
    durations: Vec<DurationOption>,
}

#[derive(Template)]
#[template(path = "deployments/whole_site.html")]
struct ProgressTemplate<'a> {
    request: &'a PageRequest,
    is_drained: bool,
    cards: Html,
}

fn progress_link(request: &PageRequest) -> Link {
    request.link("/addresses").segment(WHOLE_SITE)
}

async fn find_drain(request: &PageRequest) -> ApiResult<Option<DrainStatus>> {
    let query = GetDrain {
        address: WHOLE_SITE.to_owned(),
        ..GetDrain::default()
    };
    match request.call_quietly(&query).await {
        Ok(status) => Ok(Some(status)),
        Err(problem) if problem.code == ProblemCode::NotFound => Ok(None),
        Err(problem) => Err(problem),
    }
}

pub(crate) async fn show(request: &PageRequest) -> PageResult {
    let drain = find_drain(request).await?;
    let template = ProgressTemplate {
        request,
        is_drained: drain.is_some(),
        cards: drain_cards(request, drain.as_slice(), &progress_link(request)),
    };
    Page::new(request.say("drains-site-page"), &template).show()
}

async fn start(request: &PageRequest, name: &str) -> ApiResult<()> {
    let drain = StartSiteDrain {
        name: name.to_owned(),
        duration: request.parsed("for")?,
        force: request.flag("force"),
        wait: None,
        reason: request.text("reason"),
    };
    request.call(&drain).await.map(drop)
}

pub(crate) async fn review(request: &PageRequest, name: &str) -> PageResult {
    let preview = request.call(&PreviewSiteDrain { name: name.to_owned() }).await?;
    let mut problem = None;
    if request.is_confirmed() {
        match start(request, name).await {
            Ok(()) => return PageResponse::redirect(progress_link(request)),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let mut durations = durations(request);
    durations.retain(|option| option.value != "exit");
    let body = ReviewTemplate {
        request,
        effect: effect_table(request, &preview),
        is_last: takes_last_provider(&preview),
        durations,
    };
    Review {
        title: request.say("drains-site-title").with("site", name).html(),
        concerns_server: true,
        subtitle: request.say("drains-site-subtitle").html(),
        body: Html::of(&body),
        problem,
        asks_reason: true,
        confirm: Some(request.say("drains-drain").html()),
        is_destructive: true,
        back: request.link("/cluster"),
        ..Review::default()
    }
    .show(request)
}
