//! The readiness gates of a namespace with the instances that they hold, and the dialogs that set and delete one.

use askama::Template;
use orana_api::gates::{DeleteGate, Gate, GateSettings, ListGates, SetGate};

use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui;
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "deployments/gates/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    gates: Vec<Gate>,
}

#[derive(Template)]
#[template(path = "deployments/gates/fields.html")]
struct FieldsTemplate<'a> {
    request: &'a PageRequest,
    settings: &'a GateSettings,
}

/// The term for how a gate decides, as the field `mode` has it.
fn mode_of(settings: &GateSettings) -> &'static str {
    match (settings.enabled, settings.probe) {
        (Some(false), _) => "exempt",
        (_, Some(false)) => "delay",
        _ => "probe",
    }
}

impl ListTemplate<'_> {
    fn summary(&self, gate: &Gate) -> Sentence {
        let settings = &gate.settings;
        let sentence = self.request.label("gates-summary", mode_of(settings));
        sentence
            .with("delay", settings.delay.unwrap_or_default())
            .with("wait", settings.max_wait.unwrap_or_default())
    }

    fn dialog(&self, gate: &Gate, action: &str) -> Link {
        let link = self.request.link("/gates").segment(action);
        link.with("service", gate.service.as_deref().unwrap_or_default())
    }
}

fn posted_settings(request: &PageRequest) -> ApiResult<GateSettings> {
    Ok(GateSettings {
        enabled: Some(request.value("mode") != "exempt"),
        probe: Some(request.value("mode") == "probe"),
        delay: request.parsed("delay")?,
        max_wait: request.parsed("max_wait")?,
        min_serving_percent: request.parsed("min_serving_percent")?,
    })
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    let namespace = Some(request.namespace.clone());
    let gates = request.call(&ListGates { namespace }).await?.gates;
    match *path {
        [] => {
            let page = Page::new(request.say("gates"), &ListTemplate { request, gates });
            page.below(request.link("/services"), request.say("section-services"))
                .show()
        }
        [action @ ("set" | "delete")] => {
            let stored = gates.into_iter().find(|gate| gate.service == request.text("service"));
            review(request, action, stored.map(|gate| gate.settings).unwrap_or_default()).await
        }
        _ => PageResponse::not_found(),
    }
}

async fn review(request: &PageRequest, action: &str, mut settings: GateSettings) -> PageResult {
    let mut problem = None;
    if request.is_confirmed() {
        let (namespace, service) = (request.namespace.clone(), request.text("service"));
        let written = if action == "delete" {
            request.call(&DeleteGate { namespace, service }).await.map(drop)
        } else {
            settings = posted_settings(request)?;
            let settings = settings.clone();
            request
                .call(&SetGate {
                    namespace,
                    service,
                    settings,
                })
                .await
                .map(drop)
        };
        match written {
            Ok(()) => return PageResponse::redirect(request.link("/gates")),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let body = if action == "delete" {
        request.hidden_field("service", request.value("service"))
    } else {
        let settings = &settings;
        Html::of(&FieldsTemplate { request, settings })
    };
    let review = Review {
        title: request.label("gates", action).html(),
        subtitle: request.label("gates-hint", action).html(),
        body,
        problem,
        confirm: Some(request.label("gates", action).html()),
        is_destructive: action == "delete",
        back: request.link("/gates"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}
