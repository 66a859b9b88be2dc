//! Rules as sentences, the forms that write them, and their effect.

mod blocking;
mod choices;
mod effect;
mod list;
mod rows;
mod rule_template;
mod sentences;
mod switch;

pub(crate) use self::rows::{RuleContext, edit_link, rule_rows};
pub(crate) use self::sentences::{change_sentence, clause_sentence, code_list};
use orana_api::changes::ChangeEffect;
use orana_api::services::BlockingRule;

use crate::html::Html;
use crate::page::{PageResponse, PageResult};
use crate::request::PageRequest;

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    match path {
        [] => list::show(request).await,
        [key, "switch"] => switch::review(request, key).await,
        _ => PageResponse::not_found(),
    }
}

/// The form of a rule template, such as a new timeout.
pub(crate) async fn rule_template(request: &PageRequest) -> PageResult {
    rule_template::review(request).await
}

/// The before-and-after table of a change of rules, with a check box that is required if it cuts consumers off.
pub(crate) fn effect(request: &PageRequest, effect: &ChangeEffect) -> Html {
    effect::table(request, effect)
}

/// Says how a rule leaves consumers without a provider.
pub(crate) fn blocking_cause(request: &PageRequest, rule: &BlockingRule) -> Html {
    blocking::cause(request, rule)
}
