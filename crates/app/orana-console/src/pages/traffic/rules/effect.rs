//! What a change of rules does: before and after for each caller, and its warnings.

use askama::Template;
use orana_api::MessageCode;
use orana_api::changes::{ChangeEffect, ChangeResult};
use orana_api::rules::{CallSettings, CallerEffect};

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui::{self, Level, short_name};

/// The check box with which a user accepts a warning.
const ACCEPTANCE: &str = "accept";

#[derive(Template)]
#[template(path = "traffic/rules/effect.html")]
struct EffectTemplate<'a> {
    request: &'a PageRequest,
    effect: &'a ChangeEffect,
    rows: Vec<CallerRow>,
    cuts_off: bool,
}

#[derive(Template)]
#[template(path = "traffic/rules/outcome.html")]
struct OutcomeTemplate<'a> {
    request: &'a PageRequest,
    table: Html,
    validation_warnings: Vec<Html>,
    asks_for_method: bool,
}

struct CallerRow {
    name: Html,
    details: Html,
    before: Html,
    /// Empty if nothing changes.
    after: Html,
}

fn cuts_off(effect: &ChangeEffect) -> bool {
    let loses_providers = |row: &CallerEffect| row.before.providers > 0 && row.after.providers == 0;
    effect.consumers.without_provider > 0 || effect.callers.iter().any(loses_providers)
}

fn names_unknown_method(result: &ChangeResult) -> bool {
    result
        .validation_warnings
        .iter()
        .any(|warning| warning.code == MessageCode::UnknownMethod)
}

/// Whether the change has no warning that needs a tick, or the user has given it.
pub(super) fn is_accepted(request: &PageRequest, tried: &ChangeResult) -> bool {
    let is_risky = names_unknown_method(tried) || tried.effect.as_ref().is_some_and(cuts_off);
    !is_risky || request.form.get(ACCEPTANCE).is_some()
}

/// The providers of `shown`, and those of its settings that differ from `other`.
fn describe(request: &PageRequest, shown: &CallSettings, other: &CallSettings) -> Html {
    if shown.providers == 0 {
        return ui::state(Level::Down, request.say("rules-no-provider"));
    }
    let mut parts = vec![ui::state(
        Level::Ok,
        request.say("rules-providers").count(shown.providers),
    )];
    // Without a provider, a consumer has only its own settings.
    if other.providers == 0 {
        return Html::join(parts, "");
    }
    if shown.timeout_ms != other.timeout_ms {
        let timeout = ui::millis(shown.timeout_ms);
        parts.push(request.say("rules-effect-timeout").with("value", timeout).html());
    }
    if shown.retries != other.retries {
        parts.push(request.say("rules-effect-retries").count(shown.retries).html());
    }
    if shown.balancer != other.balancer {
        parts.push(ui::code(&shown.balancer));
    }
    Html::join(parts, " · ")
}

fn caller_row(request: &PageRequest, row: &CallerEffect, effect: &ChangeEffect) -> CallerRow {
    let mut details = Vec::new();
    if row.consumers > 0 {
        details.push(request.say("services-consumer-count").count(row.consumers).html());
    }
    if effect.services > 1 {
        details.push(Html::text(short_name(&row.service)));
    }
    details.extend(row.method.iter().map(ui::code));
    let mut after = Html::default();
    if row.changes {
        after = describe(request, &row.after, &row.before);
    }
    if row.changes && row.before == row.after {
        after = Html::join([after, request.say("rules-effect-spread").html()], " · ");
    }
    CallerRow {
        name: match (row.consumers, row.application.as_str()) {
            (0, _) => request.say("rules-any-caller").html(),
            (_, "") => request.say("services-unnamed").html(),
            (_, application) => Html::text(application),
        },
        details: Html::join(details, " · "),
        before: describe(request, &row.before, &row.after),
        after,
    }
}

pub(super) fn table(request: &PageRequest, effect: &ChangeEffect) -> Html {
    let rows = effect.callers.iter().map(|row| caller_row(request, row, effect));
    Html::of(&EffectTemplate {
        request,
        effect,
        rows: rows.collect(),
        cuts_off: cuts_off(effect),
    })
}

/// The warnings and the table of a dry run.
pub(super) fn outcome(request: &PageRequest, tried: &ChangeResult) -> Html {
    let mut validation_warnings: Vec<Html> = tried
        .validation_warnings
        .iter()
        .map(|one| request.message(one))
        .collect();
    if tried.writes.is_empty() {
        validation_warnings.push(request.say("rules-nothing-changes").html());
    }
    let effect = tried.effect.as_ref();
    Html::of(&OutcomeTemplate {
        request,
        table: effect.map(|effect| table(request, effect)).unwrap_or_default(),
        validation_warnings,
        asks_for_method: names_unknown_method(tried) && !effect.is_some_and(cuts_off),
    })
}
