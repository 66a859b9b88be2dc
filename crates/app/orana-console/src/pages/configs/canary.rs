//! The rollout page for a manual stage: the choice of its clients, its text, and the reviews of its start and end.

use std::collections::BTreeMap;

use askama::Template;
use orana_api::TextList;
use orana_api::configs::{CanaryRelease, ConfigListener, GetDraft, ListenerCounts};
use orana_api::rollouts::{CanaryAudience, ChangeRollout, RolloutAction, StartRollout};

use super::OpenConfig;
use super::changes::{self, Preview};
use super::editor::Edit;
use super::listeners::MAX_ROWS;
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level, address_of, connection_of};
use crate::words::Sentence;

/// The fields that select the clients.
const AUDIENCE_FIELDS: [&str; 3] = ["by", "address", "label"];

#[derive(Template)]
#[template(path = "configs/canary.html")]
struct CanaryTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    header: Html,
    release: Option<&'a CanaryRelease>,
    /// The text for the chosen clients; `None` if the user has yet to write one.
    edit: Option<Edit>,
    /// Those that can get a canary release.
    listeners: Vec<&'a ConfigListener>,
    /// The number of listeners with each label.
    labels: BTreeMap<&'a str, usize>,
}

#[derive(Template)]
#[template(
    source = r#"<a class="button" href="{{ config.link_to("edit").with("canary", "true") }}">{{ ui::icon("edit") }}{{ config.request.say("configs-canary-edit") }}</a>"#,
    ext = "html"
)]
struct EditButton<'a> {
    config: &'a OpenConfig<'a>,
}

impl OpenConfig<'_> {
    pub(super) fn release(&self) -> Option<&CanaryRelease> {
        self.stored.as_ref()?.canary.as_ref()
    }

    fn listeners(&self) -> &[ConfigListener] {
        self.stored.as_ref().map_or(&[][..], |stored| &stored.listeners)
    }
}

impl CanaryTemplate<'_> {
    fn heading(&self) -> Sentence {
        let counts = ListenerCounts::of(self.config.listeners());
        let sentence = self.request.say("configs-canary-state").count(counts.canary);
        sentence.number("all", counts.total())
    }

    /// A release that reaches nobody tries nothing.
    fn level(&self) -> Level {
        if self.listeners.iter().any(|listener| listener.canary) {
            Level::Info
        } else {
            Level::Warn
        }
    }

    fn origin(&self, release: &CanaryRelease) -> Sentence {
        let sentence = match &release.user {
            Some(_) => self.request.say("configs-canary-started-by"),
            None => self.request.say("configs-canary-started"),
        };
        let sentence = sentence.with("user", changes::author(&release.user, &None));
        sentence.markup("duration", self.request.age(release.since))
    }

    fn difference(&self, edit: &Edit) -> Html {
        let unified = orana_diff::unified_diff(&self.config.content(), &edit.content);
        let title = self.request.say("configs-side-canary");
        self.request.diff_table(&unified, self.config.live_title(), title)
    }

    fn chosen_label(&self) -> &str {
        let label = self.release.and_then(|release| release.label.as_deref());
        label.unwrap_or_default()
    }

    fn is_chosen(&self, listener: &ConfigListener) -> bool {
        self.release
            .is_some_and(|release| release.addresses.contains(&address_of(listener)))
    }

    /// The chosen addresses that have no row, with commas between them.
    fn other_addresses(&self) -> String {
        let chosen = self.release.iter().flat_map(|release| &release.addresses);
        let has_row = |address: &String| self.listeners.iter().any(|listener| address_of(listener) == *address);
        let others: Vec<&str> = chosen.filter(|address| !has_row(address)).map(String::as_str).collect();
        others.join(", ")
    }
}

/// The text that a form has sent, or else that of the open release, or else the user's draft.
async fn canary_edit(config: &OpenConfig<'_>) -> ApiResult<Option<Edit>> {
    if let Some(edit) = Edit::posted(config).or_else(|| Edit::of_canary_release(config)) {
        return Ok(Some(edit));
    }
    let drafts = config.request.call_quietly(&GetDraft { config: config.path() }).await?;
    Ok(drafts.draft.map(|draft| Edit {
        content: draft.content,
        etag: draft.based_on.unwrap_or_default(),
        is_beside_draft: false,
    }))
}

pub(super) async fn show(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let edit = canary_edit(config).await?;
    let release = config.release();
    let selectable = || {
        config
            .listeners()
            .iter()
            .filter(|listener| listener.reported_address.is_some())
    };
    let mut labels = BTreeMap::new();
    for label in selectable().flat_map(|listener| &listener.labels) {
        *labels.entry(label.as_str()).or_default() += 1;
    }
    let mut actions = Html::default();
    if release.is_some() && request.may_operate() {
        actions = Html::of(&EditButton { config });
    }
    let template = CanaryTemplate {
        request,
        config,
        header: config.header("rollout", actions),
        release,
        edit,
        listeners: selectable().take(MAX_ROWS).collect(),
        labels,
    };
    config.page(&template).show()
}

/// For the clients that the form selects, or else for those of the open release.
fn requested_release(config: &OpenConfig<'_>, edit: &Edit) -> StartRollout {
    let request = config.request;
    let mut audience = CanaryAudience::default();
    match (request.value("by"), config.release()) {
        ("label", _) => audience.label = Some(request.value("label").to_owned()),
        ("", Some(release)) => {
            audience.addresses.clone_from(&release.addresses);
            audience.label.clone_from(&release.label);
        }
        _ => audience.addresses = request.list("address").map(|TextList(list)| list).unwrap_or_default(),
    }
    StartRollout {
        config: config.path(),
        content: edit.content.clone(),
        audience: Some(audience),
        reason: request.text("reason"),
        // The review asks for confirmation if a rule is invalid.
        force: true,
        ..StartRollout::default()
    }
}

pub(super) async fn review_start(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let Some(edit) = Edit::posted(config) else {
        return PageResponse::redirect(config.link_to("rollout"));
    };
    let start = requested_release(config, &edit);
    let dry_run = StartRollout {
        dry_run: true,
        ..start.clone()
    };
    let mut preview = Preview::default();
    match request.call_quietly(&dry_run).await {
        Ok(tried) => {
            preview.add_warnings(request, &tried.change.validation_warnings);
            preview.receivers = tried.receivers;
        }
        Err(problem) => preview = Preview::rejected(problem)?,
    }
    let unified = orana_diff::unified_diff(&config.content(), &edit.content);
    let difference = request.diff(&unified, config.live_title(), request.say("configs-side-canary"));
    preview.differences.push(difference);
    if preview.receivers.is_empty() && preview.warning.is_none() {
        preview.warning = Some(request.say("configs-canary-accept-nobody"));
    }
    if edit.etag != config.etag() {
        preview.add_check(Level::Warn, config.published_meanwhile());
    }
    let confirm = match config.release() {
        Some(_) => request.say("configs-canary-change"),
        None => request.say("configs-canary-start"),
    };
    let review = Review {
        title: request
            .say("configs-canary-title")
            .with("key", &config.name.data_id)
            .html(),
        subtitle: request.say("configs-canary-hint").html(),
        body: Html::join([edit.fields(request), request.posted_fields(&AUDIENCE_FIELDS)], ""),
        confirm: Some(confirm.html()),
        back: config.link_to("rollout/audience"),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    // The page of the release is its own confirmation.
    let next = config.link_to("rollout").to_string();
    preview.conclude(request, review, &start, |_| None, &next).await
}

pub(super) async fn review_abort(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let Some(content) = config.canary_content() else {
        return PageResponse::redirect(config.link_to("rollout"));
    };
    let mut preview = Preview::default();
    let unified = orana_diff::unified_diff(content, &config.content());
    let difference = request.diff(&unified, request.say("configs-side-canary"), config.live_title());
    preview.differences.push(difference);
    preview.receivers = config
        .listeners()
        .iter()
        .filter(|listener| listener.canary)
        .cloned()
        .collect();
    let review = Review {
        title: request
            .say("configs-canary-stop-title")
            .with("key", &config.name.data_id)
            .html(),
        subtitle: request.say("configs-canary-stop-hint").html(),
        confirm: request.may_operate().then(|| request.say("configs-canary-stop").html()),
        back: config.link_to("rollout"),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    let end = ChangeRollout {
        config: config.path(),
        action: RolloutAction::Abort,
        reason: request.text("reason"),
        ..ChangeRollout::default()
    };
    let next = config.link_to("listeners").to_string();
    preview
        .conclude(request, review, &end, |result| result.change.id, &next)
        .await
}
