//! The consumers and subscribers of a service.

use askama::Template;
use orana_api::processes::{Consumer, ListState};
use orana_api::services::{ListConsumers, Service, ServiceKind};

use crate::html::Html;
use crate::link::Link;
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};

#[derive(Template)]
#[template(path = "diagnostics/services/consumers.html")]
struct ConsumersTemplate<'a> {
    request: &'a PageRequest,
    rows: Vec<ConsumerRow<'a>>,
    pager: Html,
}

struct ConsumerRow<'a> {
    consumer: &'a Consumer,
    key: String,
    host: Link,
    application: Html,
    /// The version of Dubbo and that of the client of the registry.
    versions: String,
    list: Html,
    explain: Option<Link>,
}

fn row<'a>(request: &PageRequest, service: &Service, consumer: &'a Consumer) -> ConsumerRow<'a> {
    let application = consumer.application.as_deref();
    let key = format!("{}@{}", application.unwrap_or_default(), consumer.address);
    let release = consumer.release.as_ref().map(|release| format!("Dubbo {release}"));
    let can_explain = service.kind == ServiceKind::Interface && application.is_some();
    ConsumerRow {
        consumer,
        host: request.link("/addresses").segment(&consumer.address),
        application: match application {
            // An application that only subscribes has no page.
            Some(name) if consumer.registered => ui::link(request.link("/applications").segment(name), name),
            Some(name) => Html::text(name),
            None => request.say("services-unnamed").html(),
        },
        versions: Vec::from_iter(release.into_iter().chain(consumer.client_version.clone())).join(" · "),
        list: match consumer.list {
            Some(ListState::Current) => ui::state(Level::Ok, request.say("services-list-current")),
            Some(ListState::Behind) => ui::state(Level::Info, request.say("services-list-behind")),
            None => ui::state(Level::Idle, request.say("services-list-unknown")),
        },
        explain: can_explain.then(|| Link::service(&service.id).segment("routing").with("as", &key)),
        key,
    }
}

pub(super) async fn show(request: &PageRequest, service: &Service) -> ApiResult<Html> {
    let query = ListConsumers {
        id: service.id.clone(),
        q: request.text("q"),
        page: request.parsed("page")?,
        ..ListConsumers::default()
    };
    let list = request.call(&query).await?;
    let rows = list.consumers.iter().map(|consumer| row(request, service, consumer));
    Ok(Html::of(&ConsumersTemplate {
        request,
        rows: rows.collect(),
        pager: request.pager(&list.page),
    }))
}
