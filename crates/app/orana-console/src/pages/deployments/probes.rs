//! The probe policies of a namespace, and the dialogs that set and delete one.

use askama::Template;
use orana_api::probes::{ListProbePolicies, ProbePolicy, ProbeSettings, SetProbePolicy};

use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult, Review, ReviewWidth};
use crate::request::PageRequest;
use crate::ui;

#[derive(Template)]
#[template(path = "deployments/probes/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    policies: Vec<ProbePolicy>,
}

#[derive(Template)]
#[template(path = "deployments/probes/fields.html")]
struct FieldsTemplate<'a> {
    request: &'a PageRequest,
    settings: &'a ProbeSettings,
}

impl ListTemplate<'_> {
    fn dialog(&self, policy: &ProbePolicy, action: &str) -> Link {
        let link = self.request.link("/probes").segment(action);
        link.with("service", policy.service.as_deref().unwrap_or_default())
    }
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    let namespace = Some(request.namespace.clone());
    let policies = request.call(&ListProbePolicies { namespace }).await?.policies;
    match *path {
        [] => {
            let page = Page::new(request.say("probes"), &ListTemplate { request, policies });
            page.below(request.link("/services"), request.say("section-services"))
                .show()
        }
        [action @ ("set" | "delete")] => {
            let stored = policies
                .into_iter()
                .find(|policy| policy.service == request.text("service"));
            review(
                request,
                action,
                stored.map(|policy| policy.settings).unwrap_or_default(),
            )
            .await
        }
        _ => PageResponse::not_found(),
    }
}

async fn review(request: &PageRequest, action: &str, mut settings: ProbeSettings) -> PageResult {
    let is_deletion = action == "delete";
    let mut problem = None;
    if request.is_confirmed() {
        settings = ProbeSettings {
            port: request.parsed("port")?,
            path: request.text("path"),
            readiness_path: request.text("readiness_path"),
            account: request.text("account"),
        };
        let change = SetProbePolicy {
            namespace: request.namespace.clone(),
            service: request.text("service"),
            settings: (!is_deletion).then(|| settings.clone()),
            credentials: request.text("credentials").map(Into::into),
        };
        // A recorded call would show the credentials on the page.
        match request.call_quietly(&change).await {
            Ok(_) => return PageResponse::redirect(request.link("/probes")),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let body = if is_deletion {
        request.hidden_field("service", request.value("service"))
    } else {
        let settings = &settings;
        Html::of(&FieldsTemplate { request, settings })
    };
    let review = Review {
        title: request.label("probes", action).html(),
        subtitle: request.label("probes-hint", action).html(),
        body,
        problem,
        confirm: Some(request.label("probes", action).html()),
        is_destructive: is_deletion,
        back: request.link("/probes"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}
