//! What all changes share: the dry run beside the form, the table of changes, and one change with its undo.

use orana_api::Endpoint;
use orana_api::changes::{ApplyIntent, AuditEntry, ChangeEffect, ChangeResult, ConfigWrite, GetChange, UndoChange};
use orana_api::configs::{PutConfig, WrittenConfig};

use crate::blocks::{PageBlock, PageContent, PageResult, notice};
use crate::cells::{Cell, InlineItem, author, configuration_link, path_of, short_name, state, text, time};
use crate::forms::FormBuilder;
use crate::request::{ApiResult, PageRequest};
use crate::tables::DataTable;
use crate::words::{ConsoleWords, fill};

/// A request for a change that can be tried first.
pub(super) trait ChangeRequest: Endpoint {
    fn to_dry_run(&self) -> Self;

    fn change(response: Self::Response) -> ChangeResult;
}

impl ChangeRequest for ApplyIntent {
    fn to_dry_run(&self) -> ApplyIntent {
        ApplyIntent {
            dry_run: true,
            ..self.clone()
        }
    }

    fn change(response: ChangeResult) -> ChangeResult {
        response
    }
}

impl ChangeRequest for PutConfig {
    fn to_dry_run(&self) -> PutConfig {
        PutConfig {
            dry_run: true,
            ..self.clone()
        }
    }

    fn change(response: WrittenConfig) -> ChangeResult {
        response.change
    }
}

/// Makes the dry run, and then the change if that is the action. A change that leaves a consumer without a
/// provider needs `name` in the field `confirm`. The result has an `id` if the change was made.
pub(super) async fn submit<C: ChangeRequest>(
    request: &PageRequest<'_>,
    change: &C,
    name: &str,
) -> ApiResult<ChangeResult> {
    let tried = C::change(request.call(&change.to_dry_run()).await?);
    let is_confirmed = !needs_confirmation(&tried) || request.value("confirm") == name;
    if request.action() == "dry_run" || !is_confirmed {
        request.record(change);
        return Ok(tried);
    }
    request.call(change).await.map(C::change)
}

fn needs_confirmation(tried: &ChangeResult) -> bool {
    tried
        .effect
        .as_ref()
        .is_some_and(|effect| effect.consumers.without_provider > 0)
}

/// A form with the buttons to try and to publish.
pub(super) fn form<'a>(request: &'a PageRequest<'a>) -> FormBuilder<'a> {
    if request.may_operate() {
        FormBuilder::action(request, "", labels!(request.words; dry_run, publish))
    } else {
        FormBuilder::action(request, "", labels!(request.words; dry_run))
    }
}

/// Completes the form, and puts the result of its dry run beside it.
pub(super) fn beside_effect(
    request: &PageRequest<'_>,
    form: FormBuilder<'_>,
    tried: Option<&ChangeResult>,
    name: &str,
) -> PageBlock {
    let words = request.words;
    let delays = [
        ("", words.never),
        ("5m", "5 min"),
        ("30m", "30 min"),
        ("2h", "2 h"),
        ("24h", "24 h"),
    ];
    let mut form = form
        .text("reason", words.reason, "")
        .select("revert_after", words.revert_after, &delays);
    let Some(tried) = tried else {
        return form.into();
    };
    if needs_confirmation(tried) {
        form = form.text("confirm", &fill(words.confirm, &[&name]), "");
    }
    let mut blocks = vec![PageBlock::Heading(words.effect.into())];
    if let Some(effect) = &tried.effect {
        blocks.extend(effect_notices(words, effect));
    }
    blocks.extend(tried.warnings.iter().map(|warning| notice("warn", warning)));
    blocks.extend(differences(words, &tried.writes));
    PageBlock::Group("columns", vec![form.into(), PageBlock::Group("card", blocks)])
}

fn effect_notices(words: &ConsoleWords, effect: &ChangeEffect) -> Vec<PageBlock> {
    let ChangeEffect {
        instances, consumers, ..
    } = effect;
    let remaining = fill(words.remain, &[&instances.of, &instances.remain]);
    let affected = fill(words.affected, &[&consumers.affected, &consumers.judged]);
    let mut notices = vec![notice("idle", &format!("{remaining} {affected}"))];
    if consumers.without_provider > 0 {
        let stranded = fill(words.stranded, &[&consumers.without_provider]);
        notices.push(notice("down", &format!("{stranded} ({})", consumers.names.join(", "))));
    }
    for part in &effect.not_judged {
        notices.push(notice(
            "warn",
            &format!("{} {} ({})", words.not_judged, part.count, part.why),
        ));
    }
    notices
}

fn differences(words: &ConsoleWords, writes: &[ConfigWrite]) -> Vec<PageBlock> {
    if writes.is_empty() {
        return vec![notice("idle", words.no_difference)];
    }
    let blocks = |write: &ConfigWrite| {
        [
            PageBlock::Line(vec![configuration_link(&write.name)]),
            PageBlock::Diff(write.diff.clone()),
        ]
    };
    writes.iter().flat_map(blocks).collect()
}

pub(super) fn table(request: &PageRequest<'_>, entries: &[AuditEntry]) -> DataTable {
    let words = request.words;
    let rows = entries.iter().map(|entry| {
        // Only a change of configurations has a page.
        let subject = if entry.texts.is_empty() {
            Cell::from(&entry.subject)
        } else {
            Cell::from(InlineItem::Link(
                path_of("changes", &entry.id),
                short_name(&entry.subject),
            ))
        };
        row!(words, entry.id;
            subject: subject,
            namespace: &entry.namespaces,
            action: &entry.action,
            change: &entry.change,
            user: author(&entry.user, &entry.frontend, &entry.client),
            reason: &entry.reason,
            result: state(words, entry.result),
            at: time(entry.at),
        )
    });
    DataTable::new(request, words.changes, rows)
}

pub(super) async fn show(request: &PageRequest<'_>, id: &str) -> PageResult {
    let words = request.words;
    let change = request.call(&GetChange { id: id.to_owned() }).await?;
    let entry = &change.entry;
    let mut page = PageContent::new(&format!(
        "{}: {}",
        words.label(&entry.action),
        short_name(&entry.subject)
    ));
    page.summary = vec![state(words, entry.result), time(entry.at)];
    page.summary.extend(author(&entry.user, &entry.frontend, &entry.client));
    page.summary.extend(Cell::from(&entry.reason).into_items("reason"));
    let undo = UndoChange {
        id: id.to_owned(),
        ..UndoChange::default()
    };
    if request.action() == "undo" {
        match request.call(&undo).await {
            Ok(undone) => return PageContent::redirect(path_of("changes", undone.id.as_deref().unwrap_or(id))),
            Err(problem) => page.fail(&problem),
        }
    } else {
        request.record(&undo);
    }
    if request.may_operate() {
        page.actions
            .push(InlineItem::Post(request.path.to_owned(), "undo", words.undo));
    }
    if let Some(revert_at) = change.revert_at {
        page.add(PageBlock::Notice("warn", vec![text(words.revert_at), time(revert_at)]));
    }
    page.add(PageBlock::Group("card", differences(words, &change.writes)));
    Ok(page)
}
