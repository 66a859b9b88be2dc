//! Says how a rule leaves consumers without a provider.

use std::collections::BTreeSet;

use orana_api::rules::{ConsumerName, RuleAction};
use orana_api::services::BlockingRule;

use super::sentences::condition_text;
use crate::html::Html;
use crate::request::PageRequest;

/// The applications of the consumers, or the hosts of those without one.
fn callers(consumers: &[ConsumerName]) -> String {
    let names = consumers.iter().map(ConsumerName::label);
    Vec::from_iter(names.collect::<BTreeSet<&str>>()).join(", ")
}

pub(super) fn cause(request: &PageRequest, rule: &BlockingRule) -> Html {
    let action = rule.clause.as_ref().map(|clause| &clause.action);
    let author = if rule.by.is_some() { "by" } else { "anonymous" };
    let sentence = match action {
        Some(RuleAction::Route { then, .. }) if then.is_empty() => request.label("rules-blocks-rejection", author),
        Some(RuleAction::Route { then, .. }) => {
            let sentence = match (&rule.other_values, then.first()) {
                (Some(_), Some(wanted)) => request.label("rules-blocks-value", author).with("key", &wanted.key),
                _ => request.label("rules-blocks-route", author),
            };
            sentence.with("target", condition_text(then))
        }
        Some(RuleAction::Set { .. }) => request.label("rules-blocks-disabled", author),
        Some(RuleAction::Tag { .. }) => request.label("rules-blocks-tag", author),
        _ => request.label("rules-blocks-other", author),
    };
    let sentence = sentence.with("user", rule.by.as_deref().unwrap_or_default());
    sentence.with("callers", callers(&rule.callers)).html()
}
