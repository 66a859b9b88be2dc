//! The editor with its draft, and the question for the name of a new configuration.

use askama::Template;
use orana_api::configs::{
    ConfigAttributes, ConfigName, DeleteDraft, GetDraft, GetVersion, ListConfigs, PutConfig, PutDraft,
};
use orana_api::{Message, MessageCode, Problem, ProblemCode, message};
use orana_core::Timestamp;

use super::content::{self, MAX_COLORED_BYTES};
use super::line_endings::restore_line_endings;
use super::{Choice, OpenConfig, TYPES, type_name};
use crate::html::Html;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level};

/// The fields of the editor besides those of an [`Edit`].
pub(super) const ATTRIBUTE_FIELDS: [&str; 4] = ["type", "application", "tags", "description"];
const DEFAULT_GROUP: &str = "DEFAULT_GROUP";

/// A text that is not published yet.
pub(super) struct Edit {
    pub(super) content: String,
    /// The entity tag of the version on which it is based; empty for a new configuration.
    pub(super) etag: String,
    /// Whether it began with the canary content or with an old version. It then must not replace the user's draft.
    pub(super) is_beside_draft: bool,
}

#[derive(Template)]
#[template(path = "configs/editor.html")]
struct EditorTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    header: Html,
    edit: Edit,
    is_plain: bool,
    attributes: ConfigAttributes,
    types: Vec<Choice>,
    other_editors: Vec<String>,
    draft_status: Html,
    syntax_status: Html,
    panel: Html,
}

#[derive(Template)]
#[template(path = "configs/editor-parts.html")]
enum EditorPart<'a> {
    #[template(block = "actions")]
    Actions {
        request: &'a PageRequest,
        config: &'a OpenConfig<'a>,
        is_canary: bool,
        is_beside_draft: bool,
    },
    #[template(block = "status")]
    Status { draft: Html, syntax: Html, is_saved: bool },
    #[template(block = "name")]
    Name {
        request: &'a PageRequest,
        group: &'a str,
        groups: Vec<String>,
    },
}

/// Checks that content survives a round trip through a form. `utf8` is `None` for content in another encoding.
/// Browsers also replace NUL with U+FFFD when they parse a page.
pub(super) fn editable_text(utf8: Option<&str>) -> ApiResult<&str> {
    utf8.filter(|content| !content.contains('\0')).ok_or_else(|| {
        let cause = message!(
            ContentReadOnly,
            "this content is not UTF-8 text, so a browser would corrupt it; use `orana config edit`"
        );
        Problem::new(ProblemCode::Conflict, cause).into()
    })
}

impl Edit {
    /// The edit that a form has sent; `None` if it has sent no text.
    pub(super) fn posted(config: &OpenConfig<'_>) -> Option<Edit> {
        let request = config.request;
        Some(Edit {
            content: restore_line_endings(request.form.get("content")?, &config.content()),
            etag: request.value("etag").to_owned(),
            is_beside_draft: request.flag("beside_draft"),
        })
    }

    /// The text of the open canary release. Its base is the version that was live when the release started.
    pub(super) fn of_canary_release(config: &OpenConfig<'_>) -> Option<Edit> {
        Some(Edit {
            content: config.canary_content()?.to_owned(),
            etag: config.release()?.base_etag.clone(),
            is_beside_draft: true,
        })
    }

    /// Passes it on to the next step.
    pub(super) fn fields(&self, request: &PageRequest) -> Html {
        let fields = [
            request.hidden_field("content", &self.content),
            request.hidden_field("etag", &self.etag),
            request.hidden_field("beside_draft", self.is_beside_draft),
        ];
        Html::join(fields, "")
    }

    /// The write of this text with the attributes of the form. It has no precondition yet.
    pub(super) fn to_write(&self, config: &OpenConfig<'_>) -> PutConfig {
        let posted = |name: &str| config.request.form.get(name).map(|value| value.trim().to_owned());
        // A type that only follows from the key stays unnamed, so that the same text is no change.
        let is_other_type = |format: &String| config.stored.is_none() || format != config.syntax();
        PutConfig {
            config: config.path(),
            content: self.content.as_str().into(),
            format: posted("type").filter(is_other_type),
            description: posted("description"),
            tags: posted("tags"),
            application: posted("application"),
            ..PutConfig::default()
        }
    }

    /// Keeps it as the user's draft. The present text needs none. Returns whether there is a draft now.
    pub(super) async fn save(&self, config: &OpenConfig<'_>) -> ApiResult<bool> {
        let request = config.request;
        if self.is_beside_draft || !request.may_operate() {
            return Ok(false);
        }
        if self.content.is_empty() || self.content == config.content() {
            request.call_quietly(&DeleteDraft { config: config.path() }).await?;
            return Ok(false);
        }
        let draft = PutDraft {
            config: config.path(),
            content: self.content.clone(),
            based_on: Some(self.etag.clone()).filter(|etag| !etag.is_empty()),
        };
        request.call_quietly(&draft).await.map(|_| true)
    }
}

impl EditorTemplate<'_> {
    fn syntax(&self) -> &str {
        &self.attributes.format
    }
}

/// The warnings of a dry run, or its rejection.
async fn find_errors(config: &OpenConfig<'_>, edit: &Edit) -> Html {
    let request = config.request;
    let write = PutConfig {
        dry_run: true,
        ..edit.to_write(config)
    };
    let syntax = write.format.as_deref().unwrap_or(config.syntax());
    let mut validation_warnings = match &config.stored {
        _ if edit.content.is_empty() => return Html::default(),
        // A dry run does not look at a text that stays the same.
        Some(stored) if stored.content == edit.content.as_str() && write.format.is_none() => {
            stored.validation_warnings.clone()
        }
        _ => match request.call_quietly(&write).await {
            Ok(tried) => tried.change.validation_warnings,
            Err(problem) => vec![problem.cause.map_or(Message::from(problem.detail), |cause| *cause)],
        },
    };
    // That is no fault of the text. The review says it.
    validation_warnings.retain(|warning| warning.code != MessageCode::EndsCanaryRelease);
    content::syntax_status(request, syntax, &validation_warnings)
}

/// `saved` has the time of the draft.
fn draft_status(request: &PageRequest, saved: ApiResult<Option<Timestamp>>) -> Html {
    match saved {
        Ok(Some(at)) => ui::state(
            Level::Info,
            request.say("configs-draft-saved").markup("time", ui::time(at)),
        ),
        Ok(None) => ui::state(Level::Idle, request.say("configs-no-draft")),
        Err(problem) => {
            let sentence = request.say("configs-draft-unsaved");
            ui::state(Level::Warn, sentence.markup("reason", request.problem_text(&problem)))
        }
    }
}

/// For the script: saves the draft and checks its syntax.
pub(super) async fn check(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let Some(edit) = Edit::posted(config) else {
        return PageResponse::not_found();
    };
    let syntax = find_errors(config, &edit).await;
    let saved = edit.save(config).await;
    Ok(PageResponse::Fragment(Html::of(&EditorPart::Status {
        is_saved: matches!(saved, Ok(true)) || edit.content == config.content(),
        draft: draft_status(request, saved.map(|is_draft| is_draft.then_some(request.now))),
        syntax,
    })))
}

/// The canary content, the content of a rollout or the old version that the URL names.
async fn other_edit(config: &OpenConfig<'_>) -> ApiResult<Option<Edit>> {
    let request = config.request;
    if request.flag("canary") {
        return Ok(Edit::of_canary_release(config));
    }
    if request.flag("rollout") {
        let content = super::rollout::read(config, true).await?.content;
        return Ok(content.map(|content| Edit {
            content,
            etag: config.etag().to_owned(),
            is_beside_draft: true,
        }));
    }
    let Some(number) = request.parsed("version")? else {
        return Ok(None);
    };
    let query = GetVersion {
        config: config.path(),
        number,
    };
    Ok(Some(Edit {
        content: editable_text(request.call(&query).await?.content.as_utf8())?.to_owned(),
        etag: config.etag().to_owned(),
        is_beside_draft: true,
    }))
}

/// What the form has sent, or else what the configuration has.
fn shown_attributes(config: &OpenConfig<'_>) -> ConfigAttributes {
    let stored = config.stored.as_ref().map(|stored| &stored.summary.current.attributes);
    let stored = stored.cloned().unwrap_or_default();
    let shown = |name: &str, stored: &str| config.request.form.get(name).unwrap_or(stored).to_owned();
    ConfigAttributes {
        format: shown("type", config.syntax()),
        description: shown("description", &stored.description),
        tags: vec![shown("tags", &stored.tags.join(", "))],
        application: shown("application", &stored.application),
    }
}

fn type_choices(chosen: &str) -> Vec<Choice> {
    let mut types: Vec<&str> = TYPES.iter().map(|(known, _)| *known).collect();
    if !types.contains(&chosen) {
        types.push(chosen);
    }
    let choice = |format: &str| Choice {
        value: format.to_owned(),
        label: type_name(format).to_owned(),
        is_chosen: format == chosen,
    };
    types.into_iter().map(choice).collect()
}

/// Starts with the text of the form or the URL, or else with the user's draft, or else with the present text.
pub(super) async fn show(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    if request.action() == "discard" {
        request.call(&DeleteDraft { config: config.path() }).await?;
        return PageResponse::redirect(match config.stored {
            Some(_) => config.link(),
            None => request.link("/configs"),
        });
    }
    let drafts = request.call_quietly(&GetDraft { config: config.path() }).await?;
    let mut edit = Edit {
        content: config.content().into_owned(),
        etag: config.etag().to_owned(),
        is_beside_draft: false,
    };
    let mut saved = Ok(None);
    if let Some(posted) = Edit::posted(config) {
        edit = posted;
        saved = edit.save(config).await.map(|is_draft| is_draft.then_some(request.now));
    } else if let Some(other) = other_edit(config).await? {
        edit = other;
    } else if let Some(draft) = drafts.draft {
        edit.content = draft.content;
        edit.etag = draft.based_on.unwrap_or_default();
        saved = Ok(Some(draft.at));
    }
    let syntax_status = find_errors(config, &edit).await;
    let panel = content::panel(config).await?;
    let actions = Html::of(&EditorPart::Actions {
        request,
        config,
        is_canary: request.flag("canary"),
        is_beside_draft: edit.is_beside_draft,
    });
    let attributes = shown_attributes(config);
    let template = EditorTemplate {
        request,
        config,
        header: config.header("", actions),
        is_plain: edit.content.len() > MAX_COLORED_BYTES,
        edit,
        types: type_choices(&attributes.format),
        attributes,
        other_editors: drafts.editors,
        draft_status: draft_status(request, saved),
        syntax_status,
        panel,
    };
    config.page(&template).filling_window().show()
}

/// The editor of the configuration that the form names, if that name is free.
async fn open_new(request: &PageRequest) -> PageResult {
    let name = ConfigName {
        namespace: request.namespace.clone(),
        group: request.value("group").trim().to_owned(),
        data_id: request.value("data_id").trim().to_owned(),
    };
    for (field, value) in [("data_id", &name.data_id), ("group", &name.group)] {
        if matches!(value.as_str(), "" | "." | "..") || value.contains('/') {
            let cause = message!(ConfigNameInvalid, "a name must not be empty or contain a slash");
            return Err(Problem::invalid(field, cause).into());
        }
    }
    let config = OpenConfig::read(request, name).await?;
    if config.stored.is_some() {
        let cause = message!(
            ConfigExists,
            "`{data_id}` already exists in this group",
            data_id = config.name.data_id
        );
        return Err(Problem::new(ProblemCode::Conflict, cause).into());
    }
    PageResponse::redirect(config.link_to("edit"))
}

pub(super) async fn ask_for_name(request: &PageRequest) -> PageResult {
    let mut problem = None;
    if request.is_confirmed() {
        match open_new(request).await {
            Ok(redirect) => return Ok(redirect),
            Err(rejection) => problem = Some(rejection),
        }
    }
    let query = ListConfigs {
        namespace: Some(request.namespace.clone()),
        details: Some(true),
        size: Some(1),
        ..ListConfigs::default()
    };
    let groups = request.call_quietly(&query).await?.details.unwrap_or_default().groups;
    let group = request.form.get("group").unwrap_or(DEFAULT_GROUP);
    let review = Review {
        title: request.say("configs-new-title").html(),
        subtitle: request.say("configs-new-hint").html(),
        body: Html::of(&EditorPart::Name { request, group, groups }),
        problem,
        confirm: Some(request.say("configs-to-editor").html()),
        back: request.link("/configs"),
        width: ReviewWidth::Narrow,
        ..Review::default()
    };
    review.show(request)
}
