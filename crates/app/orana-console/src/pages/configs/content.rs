//! The present text of a configuration, and the panel that it shares with the editor.

use askama::Template;
use orana_api::configs::{Config, ConfigListener, DraftStatus, GetDraft, ListVersions, VersionSummary};
use orana_api::{Message, Problem, ProblemCode, message};

use super::{OpenConfig, changes, editor, history, type_name};
use crate::html::Html;
use crate::page::PageResult;
use crate::request::{ApiResult, PageRequest};
use crate::ui::{self, Level, address_of, connection_of};

/// A larger text is shown without colors and line numbers.
pub(super) const MAX_COLORED_BYTES: usize = 200 << 10;
const PANEL_LISTENERS: usize = 5;
const PANEL_VERSIONS: u32 = 3;

#[derive(Template)]
#[template(path = "configs/content.html")]
struct ContentTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    stored: &'a Config,
    header: Html,
    text: &'a str,
    is_plain: bool,
    drafts: DraftStatus,
    status: Html,
    panel: Html,
}

#[derive(Template)]
#[template(path = "configs/missing.html")]
struct DeletedTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    header: Html,
    last_version: u64,
}

#[derive(Template)]
#[template(path = "configs/panel.html")]
struct PanelTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    stored: &'a Config,
    listeners: Vec<&'a ConfigListener>,
    versions: Vec<VersionSummary>,
}

#[derive(Template)]
#[template(
    source = r#"<span class="state {{ level }}" data-line="{{ line }}">{{ text }}</span>"#,
    ext = "html"
)]
struct StatusTemplate<'a> {
    level: Level,
    /// The script marks this line; empty for none.
    line: &'a str,
    text: Html,
}

/// Whether the server checks texts of this syntax.
pub(super) fn is_checked(syntax: &str) -> bool {
    matches!(syntax, "yaml" | "json" | "xml" | "toml" | "properties")
}

/// The first error or warning about the content, or a note that it is valid.
pub(super) fn syntax_status(request: &PageRequest, syntax: &str, validation_warnings: &[Message]) -> Html {
    let error = validation_warnings
        .iter()
        .find_map(|warning| Some((warning, warning.arguments.get("line")?)));
    let (level, line, content) = match (error, validation_warnings.first()) {
        (Some((warning, line)), _) => (Level::Down, line.as_str(), request.message(warning)),
        (None, Some(warning)) => (Level::Warn, "", request.message(warning)),
        (None, None) if is_checked(syntax) => {
            let valid = request.say("configs-valid").with("syntax", type_name(syntax));
            (Level::Ok, "", valid.html())
        }
        (None, None) => (Level::Idle, "", Html::text(type_name(syntax))),
    };
    Html::of(&StatusTemplate {
        level,
        line,
        text: content,
    })
}

/// Listeners, canary release and the latest versions; empty for a configuration that does not exist.
pub(super) async fn panel(config: &OpenConfig<'_>) -> ApiResult<Html> {
    let Some(stored) = &config.stored else {
        return Ok(Html::default());
    };
    let query = ListVersions {
        config: config.path(),
        size: Some(PANEL_VERSIONS),
        ..ListVersions::default()
    };
    let versions = config.request.call_quietly(&query).await?.versions;
    Ok(Html::of(&PanelTemplate {
        request: config.request,
        config,
        stored,
        listeners: stored.listeners.iter().take(PANEL_LISTENERS).collect(),
        versions,
    }))
}

pub(super) async fn show(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let Some(stored) = &config.stored else {
        return show_missing(config).await;
    };
    let drafts = request.call_quietly(&GetDraft { config: config.path() }).await?;
    let panel = panel(config).await?;
    // The mask follows the colon directly, and such a line of YAML would have no key to color.
    let masked = stored
        .masked_content
        .as_ref()
        .map(|masked| masked.display().replace(":******", ": ******"));
    let unmasked = stored.content.display();
    let content: &str = match &masked {
        Some(masked) if !request.flag("secrets") => masked,
        _ => &unmasked,
    };
    let template = ContentTemplate {
        request,
        config,
        stored,
        header: config.header("", Html::default()),
        text: content,
        is_plain: content.len() > MAX_COLORED_BYTES,
        drafts,
        status: syntax_status(request, &stored.syntax, &stored.validation_warnings),
        panel,
    };
    config.page(&template).filling_window().show()
}

/// A deleted configuration can be restored, and one that never existed can be written.
async fn show_missing(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    if let Some(deletion) = config.version {
        let template = DeletedTemplate {
            request,
            config,
            header: config.header("", Html::default()),
            last_version: deletion.saturating_sub(1),
        };
        return config.page(&template).show();
    }
    if request.may_operate() {
        return editor::show(config).await;
    }
    let cause = message!(
        UnknownConfig,
        "there is no configuration `{data_id}` in the group `{group}`",
        data_id = config.name.data_id,
        group = config.name.group
    );
    Err(Problem::new(ProblemCode::NotFound, cause).into())
}
