//! The review that sets weight and metadata of an instance, with their values before and after.

use askama::Template;
use orana_api::instance_details::InstanceDetails;
use orana_api::services::ChangeInstance;

use super::metadata_form::MetadataForm;
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review};
use crate::pages::diagnostics::instances::{change_of, link_of};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

#[derive(Template)]
#[template(path = "deployments/instances/edit.html")]
struct EditTemplate<'a> {
    request: &'a PageRequest,
    weight: &'a str,
    weight_hint: Html,
    metadata: Html,
    rows: Vec<ChangedValue>,
}

#[derive(Template)]
#[template(path = "deployments/instances/edit_buttons.html")]
struct ButtonsTemplate<'a> {
    request: &'a PageRequest,
}

struct ChangedValue {
    name: Html,
    before: Option<String>,
    after: Option<String>,
}

/// From 0 to 1.
fn share(weight: f64, weight_of_others: f64) -> f64 {
    if weight > 0.0 {
        weight / (weight + weight_of_others)
    } else {
        0.0
    }
}

fn changed_values(
    request: &PageRequest,
    details: &InstanceDetails,
    weight: Option<f64>,
    metadata: &MetadataForm<'_>,
) -> Vec<ChangedValue> {
    let mut rows = Vec::new();
    if let Some((before, after)) = details.process.weight.zip(weight) {
        rows.push(ChangedValue {
            name: request.say("instances-weight").html(),
            before: Some(before.to_string()),
            after: Some(after.to_string()),
        });
        rows.push(ChangedValue {
            name: request.say("instances-share").html(),
            before: Some(ui::percent(share(before, details.weight_of_others))),
            after: Some(ui::percent(share(after, details.weight_of_others))),
        });
    }
    for (key, after) in metadata.changes() {
        rows.push(ChangedValue {
            name: ui::code(&key),
            before: metadata.entry(&key).map(|entry| entry.value.clone()),
            after,
        });
    }
    rows
}

/// `None` if the weight stays as it is.
fn new_weight(request: &PageRequest, details: &InstanceDetails) -> ApiResult<Option<f64>> {
    let weight = if request.action() == "reset" {
        Some(details.registered_weight)
    } else {
        request.parsed("weight")?
    };
    Ok(weight.filter(|weight| Some(*weight) != details.process.weight))
}

async fn save(request: &PageRequest, details: &InstanceDetails, metadata: &MetadataForm<'_>) -> ApiResult<()> {
    let change = ChangeInstance {
        weight: new_weight(request, details)?,
        metadata: Some(metadata.changes()),
        ..change_of(request, details)
    };
    request.call(&change).await.map(drop)
}

pub(crate) async fn review(request: &PageRequest, details: &InstanceDetails) -> PageResult {
    let metadata = MetadataForm::read(request, &details.metadata);
    let mut problem = None;
    if request.is_confirmed() {
        match save(request, details, &metadata).await {
            Ok(()) => return PageResponse::redirect(link_of(details).with("saved", true)),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let present = details.process.weight.unwrap_or_default();
    let shown = match request.action() {
        "" => present.to_string(),
        "reset" => details.registered_weight.to_string(),
        _ => request.value("weight").to_owned(),
    };
    let hint = request
        .say("instances-weight-hint")
        .with("default", details.default_weight);
    // A weight that cannot be read is reported when the user saves it.
    let weight = new_weight(request, details).unwrap_or_default();
    let body = EditTemplate {
        request,
        weight: &shown,
        weight_hint: hint.with("weight", present).html(),
        metadata: metadata.html(request),
        rows: changed_values(request, details, weight, &metadata),
    };
    Review {
        title: request
            .say("instances-edit-title")
            .with("address", &details.process.address)
            .html(),
        subtitle: request.say("instances-edit-subtitle").html(),
        body: Html::of(&body),
        problem,
        asks_reason: true,
        footer: Html::of(&ButtonsTemplate { request }),
        confirm: Some(request.say("instances-save").html()),
        back: link_of(details),
        ..Review::default()
    }
    .show(request)
}
