//! Webhook targets with their deliveries, and the dialogs that create, test and delete one.

use askama::Template;
use orana_api::webhooks::{AddWebhook, ListWebhooks, RemoveWebhook, TestWebhook, Webhook, WebhookFormat};
use orana_core::{NamespaceId, Secret};

use crate::html::Html;
use crate::page::{Page, PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

const FORMATS: [WebhookFormat; 5] = [
    WebhookFormat::Slack,
    WebhookFormat::DingTalk,
    WebhookFormat::Feishu,
    WebhookFormat::WeCom,
    WebhookFormat::Standard,
];

#[derive(Template)]
#[template(path = "diagnostics/webhooks/list.html")]
struct ListTemplate<'a> {
    request: &'a PageRequest,
    webhooks: Vec<Webhook>,
}

#[derive(Template)]
#[template(path = "diagnostics/webhooks/fields.html")]
struct FieldsTemplate<'a> {
    request: &'a PageRequest,
    formats: [WebhookFormat; 5],
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    let (action, name) = match *path {
        [] => {
            let webhooks = request.call(&ListWebhooks {}).await?.webhooks;
            return Page::new(request.say("section-webhooks"), &ListTemplate { request, webhooks }).show();
        }
        ["new"] => ("new", request.value("name")),
        [name, action @ ("test" | "delete")] => (action, name),
        _ => return PageResponse::not_found(),
    };
    let mut problem = None;
    if request.is_confirmed() {
        match apply(request, action, name.to_owned()).await {
            Ok(()) => return PageResponse::redirect(request.link("/webhooks")),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let fields = FieldsTemplate {
        request,
        formats: FORMATS,
    };
    let review = Review {
        title: request.label("webhooks-title", action).with("name", name).html(),
        concerns_server: true,
        subtitle: request.label("webhooks-hint", action).html(),
        body: if action == "new" {
            Html::of(&fields)
        } else {
            Html::default()
        },
        problem,
        confirm: Some(request.label("webhooks-confirm", action).html()),
        is_destructive: action == "delete",
        back: request.link("/webhooks"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}

async fn apply(request: &PageRequest, action: &str, name: String) -> ApiResult<()> {
    match action {
        "test" => request.call(&TestWebhook { name }).await.map(drop),
        "delete" => request.call(&RemoveWebhook { name }).await.map(drop),
        _ => {
            let creation = AddWebhook {
                name,
                format: request.term("format")?.unwrap_or_default(),
                url: request.value("url").into(),
                secret: request.text("secret").map(Secret::from),
                proxy: request.text("proxy").map(Secret::from),
                namespaces: request
                    .values("namespaces")
                    .into_iter()
                    .map(NamespaceId::from_stored)
                    .collect(),
                changes: request.flag("changes"),
            };
            request.call_quietly(&creation).await.map(drop)
        }
    }
}
