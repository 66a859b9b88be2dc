//! The reviews before one configuration or several are deleted.

use askama::Template;
use orana_api::configs::{DeleteConfig, DeleteConfigs};

use super::OpenConfig;
use super::changes::Preview;
use crate::html::Html;
use crate::page::{PageResult, Review};
use crate::request::PageRequest;
use crate::ui;

#[derive(Template)]
#[template(path = "configs/deletion.html")]
enum DeletionPart<'a> {
    #[template(block = "listeners")]
    Listeners { request: &'a PageRequest, count: usize },
    #[template(block = "name")]
    Name {
        request: &'a PageRequest,
        key: &'a str,
        is_wrong: bool,
    },
}

/// A configuration with listeners is only deleted if the user types its name.
pub(super) async fn review_one(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let data_id = &config.name.data_id;
    let deletion = |dry_run| DeleteConfig {
        config: config.path(),
        if_match: None,
        dry_run,
        revert_after: None,
        reason: request.text("reason"),
    };
    let mut preview = Preview::of(request, request.call_quietly(&deletion(true)).await).await?;
    config.hold_back_if_changed(&mut preview);
    if config.canary_content().is_some() {
        preview.is_empty = false;
    }
    let mut fields = vec![request.hidden_field("etag", config.etag())];
    let count = config.stored.as_ref().map_or(0, |stored| stored.listeners.len());
    if count > 0 {
        let is_wrong = request.is_confirmed() && request.value("data_id").trim() != data_id;
        preview.is_preserved |= is_wrong;
        preview.preface = Html::of(&DeletionPart::Listeners { request, count });
        fields.push(Html::of(&DeletionPart::Name {
            request,
            key: data_id,
            is_wrong,
        }));
    }
    let review = Review {
        title: request.say("configs-delete-title").with("key", data_id).html(),
        subtitle: request.say("configs-delete-hint").html(),
        body: Html::join(fields, ""),
        confirm: Some(request.say("delete").html()),
        is_destructive: true,
        back: config.link(),
        ..Review::default()
    };
    let change = DeleteConfig {
        if_match: request.text("etag"),
        ..deletion(false)
    };
    let next = request
        .link(if config.is_rule() { "/rules" } else { "/configs" })
        .to_string();
    preview
        .conclude(request, review, &change, |deleted| deleted.id, &next)
        .await
}

/// The parameter `config` names each one as `GROUP/DATA_ID`.
pub(super) async fn review_several(request: &PageRequest) -> PageResult {
    let names: Vec<String> = request.values("config").into_iter().map(str::to_owned).collect();
    let deletion = |dry_run| DeleteConfigs {
        namespace: request.namespace.clone(),
        configs: names.clone(),
        unused_revisions_older_than: None,
        dry_run,
        reason: request.text("reason"),
    };
    let mut preview = Preview::of(request, request.call_quietly(&deletion(true)).await).await?;
    // A configuration of which only a canary release is left has no write.
    preview.is_empty = false;
    if !preview.receivers.is_empty() {
        preview.warning = Some(request.say("configs-delete-accept").count(preview.receivers.len()));
    }
    let list = request.link("/configs");
    let next = list.to_string();
    let review = Review {
        title: request.say("configs-delete-several").count(names.len()).html(),
        subtitle: request.say("configs-delete-hint").html(),
        confirm: Some(request.say("delete").html()),
        is_destructive: true,
        back: list,
        ..Review::default()
    };
    preview
        .conclude(request, review, &deletion(false), |deleted| deleted.id, &next)
        .await
}
