//! The versions of a configuration, the difference between two of them, and the way back to one.

use askama::Template;
use orana_api::configs::{DiffVersions, ListVersions, RestoreVersion, VersionList, VersionReversal, VersionSummary};

use super::OpenConfig;
use super::changes::{self, Preview};
use crate::html::Html;
use crate::link::Link;
use crate::page::{PageResponse, PageResult, Review, ReviewWidth};
use crate::request::{ApiResult, PageRequest};
use crate::ui;

/// The difference is below the table, and should be in sight.
const PAGE_SIZE: u32 = 10;

#[derive(Template)]
#[template(path = "configs/history.html")]
struct HistoryTemplate<'a> {
    request: &'a PageRequest,
    config: &'a OpenConfig<'a>,
    header: Html,
    list: VersionList,
    comparison: Option<Comparison>,
}

struct Comparison {
    old: u64,
    new: u64,
    /// The difference, or why there is none.
    table: Html,
}

/// What a version has changed.
pub(super) fn describe(request: &PageRequest, version: &VersionSummary) -> Html {
    let sentence = match (version.reversal, &version.change) {
        _ if version.bytes == Some(0) => request.say("configs-deleted"),
        _ if version.version == Some(1) => request.say("configs-first-version"),
        (Some(VersionReversal::Restore), _) => request.say("configs-restored"),
        (Some(VersionReversal::Rollback), Some(text)) => request
            .say("configs-rolled-back")
            .markup("values", changes::summary(request, &version.changed_values, text)),
        (_, Some(text)) => return changes::summary(request, &version.changed_values, text),
        (_, None) => return Html::default(),
    };
    sentence.html()
}

impl HistoryTemplate<'_> {
    fn is_live(&self, version: &VersionSummary) -> bool {
        version.version == self.config.version && version.bytes != Some(0)
    }

    fn is_shown(&self, version: &VersionSummary) -> bool {
        self.comparison.as_ref().map(|comparison| comparison.new) == version.version
    }

    fn can_restore(&self, version: &VersionSummary) -> bool {
        self.request.may_operate() && !self.is_live(version) && version.bytes != Some(0)
    }

    fn changes_of(&self, version: &VersionSummary) -> Link {
        let link = self.request.here().with("with", "");
        link.with("version", version.version.unwrap_or_default())
    }

    /// `None` if the newer side is the live version.
    fn comparison_with_live(&self, comparison: &Comparison) -> Option<Link> {
        let live = self.config.version.filter(|live| *live != comparison.new)?;
        Some(self.request.here().with("with", comparison.new).with("version", live))
    }
}

async fn compare(config: &OpenConfig<'_>, new: u64) -> ApiResult<Comparison> {
    let request = config.request;
    let old = request.parsed("with")?.unwrap_or(new.saturating_sub(1));
    let query = DiffVersions {
        config: config.path(),
        number: new,
        with: Some(old),
    };
    let title = |version: u64| match version {
        0 => request.say("changes-before"),
        _ => request.say("configs-version-number").with("version", version),
    };
    let table = match request.call(&query).await {
        Ok(difference) => request.diff_table(&difference.diff, title(old), title(new)),
        Err(problem) => request.problem_notice(&problem),
    };
    Ok(Comparison { old, new, table })
}

pub(super) async fn show(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let query = ListVersions {
        config: config.path(),
        page: request.parsed("page")?,
        size: Some(PAGE_SIZE),
        ..ListVersions::default()
    };
    let list = request.call(&query).await?;
    let comparison = match request.parsed("version")?.or(config.version) {
        Some(version) => Some(compare(config, version).await?),
        None => None,
    };
    let template = HistoryTemplate {
        request,
        config,
        header: config.header("history", Html::default()),
        list,
        comparison,
    };
    config.page(&template).show()
}

/// Rolls back to the version that the parameter `version` names, or restores a deleted configuration with it.
pub(super) async fn review_restore(config: &OpenConfig<'_>) -> PageResult {
    let request = config.request;
    let Some(number) = request.parsed("version")? else {
        return PageResponse::not_found();
    };
    let restore = |dry_run| RestoreVersion {
        config: config.path(),
        number,
        if_match: None,
        dry_run,
        reason: request.text("reason"),
    };
    let mut preview = Preview::of(request, request.call_quietly(&restore(true)).await).await?;
    config.hold_back_if_changed(&mut preview);
    let (title, confirm) = match config.stored {
        Some(_) => (request.say("configs-roll-back-title"), request.say("configs-roll-back")),
        None => (request.say("configs-restore-title"), request.say("configs-restore")),
    };
    let review = Review {
        title: title.with("key", &config.name.data_id).with("version", number).html(),
        subtitle: config.subtitle(),
        body: request.hidden_field("etag", config.etag()),
        confirm: Some(confirm.html()),
        back: config.link_to("history"),
        width: ReviewWidth::Wide,
        ..Review::default()
    };
    let change = RestoreVersion {
        if_match: request.text("etag"),
        ..restore(false)
    };
    let next = config.link().to_string();
    preview
        .conclude(request, review, &change, |restored| restored.id, &next)
        .await
}
