//! The review before an edit or canary content is published to all clients.

use askama::Template;
use orana_api::configs::PutConfig;
use orana_api::rollouts::{ChangeRollout, RolloutAction, RolloutPolicy, RolloutResult, StartRollout};
use orana_api::{MessageCode, Problem, ProblemCode, TextList, message};

use super::changes::{self, Preview};
use super::content::is_checked;
use super::editor::{ATTRIBUTE_FIELDS, Edit};
use super::rollouts::{namespace_policy, policy_fields, posted_policy};
use super::{OpenConfig, merge, type_name};
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};
use crate::words::Sentence;

/// The times after which the server can undo a change by itself.
const REVERT_DELAYS: [&str; 4] = ["5m", "30m", "2h", "24h"];

#[derive(Template)]
#[template(path = "configs/publish.html")]
enum PublishPart<'a> {
    #[template(block = "merged")]
    Merged {
        request: &'a PageRequest,
        heading: Sentence,
    },
    #[template(block = "revert")]
    Revert {
        request: &'a PageRequest,
        delays: &'a [&'a str],
    },
    #[template(block = "footer")]
    Footer {
        request: &'a PageRequest,
        config: &'a OpenConfig<'a>,
        offers_canary: bool,
        /// The last part of the path that publishes in the other way: `now` or `staged`.
        other_way: Option<&'a str>,
        is_merged: bool,
    },
}

impl OpenConfig<'_> {
    /// Of a review.
    pub(super) fn subtitle(&self) -> Html {
        let sentence = self.request.say("configs-review-hint");
        sentence.with("group", &self.name.group).html()
    }

    pub(super) fn published_meanwhile(&self) -> Sentence {
        let Some(stored) = &self.stored else {
            return self.request.say("configs-deleted-meanwhile");
        };
        let current = &stored.summary.current;
        let sentence = self.request.say("configs-published-meanwhile");
        let sentence = sentence.with("user", changes::author(&current.user, &current.client));
        sentence.with("version", current.version.unwrap_or_default())
    }

    /// The user has to see merged content before it is published.
    fn hold_back_merged(&self, preview: &mut Preview) {
        let (request, heading) = (self.request, self.published_meanwhile());
        preview.preface = Html::of(&PublishPart::Merged { request, heading });
        preview.is_preserved = true;
    }

    /// A confirmation holds for the version that the review has shown, which its field `etag` names.
    pub(super) fn hold_back_if_changed(&self, preview: &mut Preview) {
        if self.request.is_confirmed() && self.request.value("etag") != self.etag() {
            preview.is_preserved = true;
            preview.add_check(Level::Warn, self.published_meanwhile());
        }
    }
}

/// The difference only shows the text.
fn check_attributes(config: &OpenConfig<'_>, write: &PutConfig, preview: &mut Preview) {
    let request = config.request;
    let stored = config.stored.as_ref().map(|stored| &stored.summary.current.attributes);
    let stored = stored.cloned().unwrap_or_default();
    let tags = write.tags.as_deref().map(|tags| TextList::split(tags).0.join(", "));
    for (name, old, new) in [
        ("type", "", write.format.as_deref().map(type_name)),
        ("application", stored.application.as_str(), write.application.as_deref()),
        ("tags", stored.tags.join(", ").as_str(), tags.as_deref()),
        ("description", stored.description.as_str(), write.description.as_deref()),
    ] {
        let sentence = match new {
            Some(new) if new == old => continue,
            Some("") => request.say("configs-check-cleared"),
            Some(new) => request.say("configs-check-attribute").with("value", new),
            None => continue,
        };
        preview.add_check(Level::Info, sentence.markup("name", request.label("configs", name)));
    }
}

fn add_checks(config: &OpenConfig<'_>, write: &PutConfig, preview: &mut Preview, has_warnings: bool) {
    let request = config.request;
    let syntax = write.format.as_deref().unwrap_or(config.syntax());
    if is_checked(syntax) && !has_warnings {
        preview.add_check(
            Level::Ok,
            request.say("configs-check-valid").with("syntax", type_name(syntax)),
        );
    }
    if let Some(version) = config
        .version
        .filter(|_| config.stored.is_some() && !preview.is_preserved)
    {
        preview.add_check(Level::Ok, request.say("configs-check-newest").with("version", version));
    }
    match config.canary_content() {
        Some(canary) if write.content == canary => preview.add_check(Level::Ok, request.say("configs-check-is-canary")),
        // The dry run reports this.
        Some(_) => {}
        None => preview.add_check(Level::Ok, request.say("configs-check-no-canary")),
    }
    check_attributes(config, write, preview);
}

/// The promotion that replaces `write`, if that would publish exactly the canary release. Unlike a plain write, a
/// promotion carries the data key and the attributes of the release.
fn as_promotion(config: &OpenConfig<'_>, write: &PutConfig) -> Option<ChangeRollout> {
    let release = config.release().filter(|release| release.is_manual)?;
    let edits_attributes = ATTRIBUTE_FIELDS
        .iter()
        .any(|name| config.request.form.get(name).is_some());
    if edits_attributes || write.content != config.canary_content()? {
        return None;
    }
    Some(ChangeRollout {
        config: config.path(),
        action: RolloutAction::Promote,
        id: Some(release.revision),
        time_only: false,
        if_match: write.if_match.clone(),
        force: write.force,
        dry_run: write.dry_run,
        revert_after: write.revert_after,
        reason: write.reason.clone(),
    })
}

/// `is_merged` says that the user has not seen this text yet.
async fn review(config: &OpenConfig<'_>, edit: &Edit, is_merged: bool) -> PageResult {
    let request = config.request;
    let write = PutConfig {
        if_match: Some(edit.etag.clone()).filter(|etag| !etag.is_empty()),
        if_none_match: edit.etag.is_empty().then(|| "*".to_owned()),
        revert_after: request.parsed("revert_after")?,
        reason: request.text("reason"),
        // The review asks for confirmation if a rule is invalid.
        force: true,
        ..edit.to_write(config)
    };
    let dry_run = PutConfig {
        dry_run: true,
        ..write.clone()
    };
    if let Some(policy) = rollout_policy(config).await? {
        return review_rollout(config, edit, write, policy, is_merged).await;
    }
    let promotion = as_promotion(config, &write);
    let mut tried = match as_promotion(config, &dry_run) {
        Some(dry_run) => request.call_quietly(&dry_run).await.map(|result| result.change),
        None => request.call_quietly(&dry_run).await.map(|written| written.change),
    };
    let is_canary_content = config.canary_content() == Some(edit.content.as_str());
    if is_canary_content
        && promotion.is_none()
        && let Ok(change) = &mut tried
    {
        // Nothing is lost, which a check of its own says.
        change
            .validation_warnings
            .retain(|warning| warning.code != MessageCode::EndsCanaryRelease);
    }
    let has_warnings = tried.as_ref().is_ok_and(|change| {
        let mut codes = change.validation_warnings.iter().map(|warning| warning.code);
        codes.any(|code| code.is_content_error() || code == MessageCode::SyntaxNotChecked)
    });
    let mut preview = Preview::of(request, tried).await?;
    if is_merged {
        config.hold_back_merged(&mut preview);
    }
    if is_canary_content {
        preview.receivers.retain(|listener| !listener.canary);
    }
    add_checks(config, &write, &mut preview, has_warnings);

    let is_possible = preview.problem.is_none() && !preview.is_empty && request.may_operate();
    let mut fields = vec![edit.fields(request), request.posted_fields(&ATTRIBUTE_FIELDS)];
    fields.extend(
        promotion
            .iter()
            .filter_map(|promotion| promotion.id)
            .map(|id| request.hidden_field("rollout_id", id)),
    );
    if is_possible {
        let delays = &REVERT_DELAYS;
        fields.push(Html::of(&PublishPart::Revert { request, delays }));
    }
    let has_nacos_clients = preview
        .receivers
        .iter()
        .any(|listener| listener.reported_address.is_some());
    let can_stage = is_possible && has_nacos_clients && config.canary_content().is_none();
    let confirm = match preview.receivers.len() {
        0 => request.say("configs-publish"),
        count => request.say("configs-publish-to").count(count),
    };
    let review = Review {
        title: request
            .say("configs-publish-title")
            .with("key", &config.name.data_id)
            .html(),
        subtitle: config.subtitle(),
        body: Html::join(fields, ""),
        footer: Html::of(&PublishPart::Footer {
            request,
            config,
            offers_canary: can_stage,
            other_way: can_stage.then_some("staged"),
            is_merged,
        }),
        confirm: Some(confirm.html()),
        back: config.link_to("edit"),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    let next = config.link().to_string();
    if let Some(promotion) = &promotion {
        return preview
            .conclude(request, review, promotion, |result| result.change.id, &next)
            .await;
    }
    preview
        .conclude(request, review, &write, |written| written.change.id, &next)
        .await
}

/// The policy with which the review starts; `None` for a direct publish.
async fn rollout_policy(config: &OpenConfig<'_>) -> ApiResult<Option<RolloutPolicy>> {
    let request = config.request;
    let way = request.path.rsplit_once("/publish/").map(|(_, way)| way);
    let is_default = !config.is_rule() && !request.path.ends_with("/rollout/publish");
    if way == Some("now") || (way != Some("staged") && !is_default) {
        return Ok(None);
    }
    let policy = namespace_policy(request, &config.name.namespace).await?;
    Ok(policy.or((way == Some("staged")).then(RolloutPolicy::default)))
}

async fn review_rollout(
    config: &OpenConfig<'_>,
    edit: &Edit,
    write: PutConfig,
    default_policy: RolloutPolicy,
    is_merged: bool,
) -> PageResult {
    let request = config.request;
    let start = StartRollout {
        config: write.config.clone(),
        content: edit.content.clone(),
        format: write.format.clone(),
        description: write.description.clone(),
        tags: write.tags.clone(),
        application: write.application.clone(),
        if_match: write.if_match.clone(),
        if_none_match: write.if_none_match.clone(),
        audience: None,
        policy: posted_policy(request)?,
        force: write.force,
        dry_run: false,
        reason: write.reason.clone(),
    };
    let mut dry_run = StartRollout {
        dry_run: true,
        ..start.clone()
    };
    let mut tried = request.call_quietly(&dry_run).await;
    // The form must stay, so that the operator can choose to advance on time alone.
    let cause = tried.as_ref().err().and_then(|problem| problem.cause.clone());
    let blindness = cause.filter(|cause| cause.code == MessageCode::RolloutBlind);
    if blindness.is_some() {
        dry_run.policy.time_only = Some(true);
        tried = request.call_quietly(&dry_run).await;
    }
    let planned = tried.as_ref().ok().and_then(|started| started.rollout.clone());
    let mut preview = Preview::of(request, tried.map(|started| started.change)).await?;
    if is_merged {
        config.hold_back_merged(&mut preview);
    }
    if let Some(cause) = blindness {
        preview.is_preserved = true;
        preview.add_warnings(request, &[*cause]);
    }
    check_attributes(config, &write, &mut preview);
    let mut fields = vec![edit.fields(request), request.posted_fields(&ATTRIBUTE_FIELDS)];
    if let Some(rollout) = &planned {
        let sizes = Vec::from_iter(rollout.stages.iter().map(|stage| stage.instances.to_string()));
        preview.add_check(
            Level::Ok,
            request.say("rollouts-plan").with("stages", sizes.join(" → ")),
        );
    }
    let is_direct = planned.is_none() && preview.problem.is_none();
    if !is_direct {
        fields.push(policy_fields(request, &start.policy.clone().or(default_policy)));
    }
    let (title, confirm, next) = if is_direct {
        ("configs-publish-title", "configs-publish", config.link())
    } else {
        ("rollouts-title-start", "rollouts-start", config.link_to("rollout"))
    };
    let review = Review {
        title: request.say(title).with("key", &config.name.data_id).html(),
        subtitle: config.subtitle(),
        body: Html::join(fields, ""),
        footer: Html::of(&PublishPart::Footer {
            request,
            config,
            offers_canary: false,
            other_way: (!is_direct && request.may_operate()).then_some("now"),
            is_merged,
        }),
        confirm: Some(request.say(confirm).html()),
        back: config.link_to("edit"),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    let id_of = |started: RolloutResult| started.change.id;
    preview
        .conclude(request, review, &start, id_of, &next.to_string())
        .await
}

/// The text of the editor.
pub(super) async fn review_edit(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let Some(edit) = Edit::posted(config) else {
        return PageResponse::redirect(config.link_to("edit"));
    };
    if !request.is_confirmed() {
        // Cancel leads back to the draft. The editor itself says why a text cannot be one.
        let _ = edit.save(config).await;
    }
    merge_and_review(config, edit).await
}

/// Merges the text with what others have published since its base.
async fn merge_and_review(config: &OpenConfig<'_>, mut edit: Edit) -> PageResult {
    let request = config.request;
    let is_merged = edit.etag != config.etag();
    if is_merged && config.stored.is_some() {
        let base = merge::base_text(config, &edit.etag).await?;
        let parts = merge::merge(&base, &edit.content, &config.content());
        let has_choices = request.value("merged_with") == config.etag();
        let choice = |number: usize| {
            if has_choices {
                request.value(&format!("conflict-{number}"))
            } else {
                ""
            }
        };
        match merge::join(&parts, choice) {
            Some(content) => edit.content = content,
            None => return merge::ask(config, &edit, &parts),
        }
    }
    config.etag().clone_into(&mut edit.etag);
    review(config, &edit, is_merged).await
}

/// The text of the open canary release.
pub(super) async fn review_canary(config: &OpenConfig<'_>) -> PageResult {
    if let Some(reviewed) = config.request.form.get("rollout_id") {
        let is_unchanged = config
            .release()
            .is_some_and(|release| release.revision.to_string() == reviewed);
        // The stored content is used, because a form does not preserve line endings.
        let Some(mut edit) = Edit::of_canary_release(config).filter(|_| is_unchanged) else {
            let cause = message!(
                RolloutEnded,
                "this rollout of `{data_id}` has ended, or was replaced",
                data_id = config.name.data_id
            );
            return Err(Problem::new(ProblemCode::Conflict, cause).into());
        };
        config.request.value("etag").clone_into(&mut edit.etag);
        return merge_and_review(config, edit).await;
    }
    if Edit::posted(config).is_some() {
        return review_edit(config).await;
    }
    // A confirmation comes with the text that the review has shown.
    let Some(edit) = Edit::of_canary_release(config).filter(|_| !config.request.is_confirmed()) else {
        return PageResponse::redirect(config.link_to("rollout"));
    };
    merge_and_review(config, edit).await
}
