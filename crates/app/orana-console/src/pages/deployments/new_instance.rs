//! The review that adds a persistent instance, to an existing service or to a new one.

use askama::Template;
use orana_api::instance_details::{AddInstance, InstanceDetails};
use orana_api::services::HealthCheck;
use orana_api::{Problem, message};

use super::metadata_form::MetadataForm;
use super::overrides::{check_fields, posted_check};
use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review};
use crate::pages::diagnostics::instances::link_of;
use crate::request::{ApiResult, PageRequest};
use crate::ui::service_name;

#[derive(Template)]
#[template(path = "deployments/instances/new.html")]
struct NewTemplate<'a> {
    request: &'a PageRequest,
    asks_service: bool,
    check: Html,
    metadata: Html,
}

async fn add(request: &PageRequest, service: Option<&str>, metadata: &MetadataForm<'_>) -> ApiResult<InstanceDetails> {
    let id = service.unwrap_or(request.value("service").trim());
    if id.is_empty() {
        return Err(Problem::invalid("service", message!(MissingField, "this field is required")).into());
    }
    let pairs = metadata.changes().into_iter();
    let instance = AddInstance {
        id: id.to_owned(),
        namespace: Some(request.namespace.clone()),
        group: request.text("group"),
        address: request.value("address").to_owned(),
        weight: request.parsed("weight")?,
        cluster: request.text("cluster"),
        metadata: Some(pairs.filter_map(|(key, value)| Some((key, value?))).collect()),
        check: posted_check(request),
        reason: request.text("reason"),
    };
    request.call(&instance).await
}

/// Without `service`, the form asks for its name.
pub(crate) async fn review(request: &PageRequest, service: Option<&str>) -> PageResult {
    let metadata = MetadataForm::read(request, &[]);
    let mut problem = None;
    if request.is_confirmed() {
        match add(request, service, &metadata).await {
            Ok(added) => return PageResponse::redirect(link_of(&added).with("saved", true)),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let title = match service {
        Some(id) => request.say("instances-new-title-of").with("service", service_name(id)),
        None => request.say("instances-new-title"),
    };
    let body = NewTemplate {
        request,
        asks_service: service.is_none(),
        check: check_fields(request, Some(&HealthCheck::Tcp)),
        metadata: metadata.html(request),
    };
    Review {
        title: title.html(),
        subtitle: request.say("instances-new-subtitle").html(),
        body: Html::of(&body),
        problem,
        asks_reason: true,
        confirm: Some(request.say("instances-add").html()),
        back: service.map_or_else(|| request.link("/services"), Link::service),
        ..Review::default()
    }
    .show(request)
}
